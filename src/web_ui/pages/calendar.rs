//! A host's snapshots on a calendar. If it is opened from a folder, each day leads to that folder.

use std::collections::{BTreeMap, HashSet};

use chrono::{Datelike as _, Days, Local, NaiveDate, TimeZone as _};
use engine::browse::path::SnapPath;
use engine::text::format;
use engine::text::html::escape;

use crate::catalogue::SiteSnapshot;
use crate::pages::layout::{self, DAY_AND_MINUTE, ROWS_MAX, calendar_href, link, local_time};
use crate::request::{BrowseLocation, HtmlPage, PageRequest, PortalError};

/// Maximum number of months on one page. Months without a snapshot are skipped.
const MONTHS_MAX: usize = 6;

struct SnapshotCalendar<'a> {
    days: BTreeMap<NaiveDate, Vec<&'a SiteSnapshot>>,
    /// The folder from which it was opened.
    spot: Option<BrowseLocation<'a>>,
    href: String,
}

pub(crate) fn page<'a>(visit: &PageRequest<'a>, host: &'a str) -> Result<HtmlPage, PortalError> {
    let spot = visit.query.has("s").then(|| visit.location()).transpose()?;
    let (all, href) = match &spot {
        Some(spot) => (visit.catalogue.timeline(spot.shown, &spot.path), spot.href("calendar")),
        None => (visit.catalogue.of_host(host).collect(), calendar_href(host)),
    };
    let path = SnapPath::default();
    let newest = all.iter().rfind(|one| one.covers(&path)).or(all.last()).ok_or(PortalError::NotFound)?;
    let here = spot.clone().unwrap_or(BrowseLocation { shown: newest, path });
    let mut calendar = SnapshotCalendar { days: BTreeMap::new(), spot, href };
    for shown in &all {
        let time = Local.timestamp_opt(shown.snapshot.time.seconds, 0).single().unwrap_or_default();
        calendar.days.entry(time.date_naive()).or_default().push(shown);
    }
    let day =
        visit.query.text("day").parse::<NaiveDate>().ok().and_then(|day| calendar.days.get_key_value(&day));
    let mut jobs = HashSet::new();
    let (heading, listed): (String, Vec<&SiteSnapshot>) = match day {
        Some((day, own)) => (day.format("%A %Y-%m-%d").to_string(), own.iter().rev().copied().collect()),
        None => (
            "Newest".into(),
            all.iter().rev().copied().filter(|one| jobs.insert(&one.series)).take(ROWS_MAX).collect(),
        ),
    };
    let row = |shown: &SiteSnapshot| {
        let state = warning_tag(shown)
            .map(|(class, what)| format!("<span class=\"tag {class}\">{what}</span>"))
            .unwrap_or_default();
        let when = link(&calendar.href_of(shown), &local_time(shown.snapshot.time, DAY_AND_MINUTE));
        vec![format!("{when} {state}<small>{}</small>", escape(&shown.label)), shown.snapshot.id.short()]
    };
    let body = format!(
        "<h2>{heading}</h2>{}<h2>Choose a day</h2>{}",
        layout::table(&["Snapshot", "Id"], listed.into_iter().map(row)),
        calendar.months(visit.query.text("skip").parse().unwrap_or(0)),
    );
    let host = &here.shown.host;
    let top = format!(
        "<div class=\"row\">{}{}</div>",
        layout::breadcrumbs(visit, host, Some(&here), "folder"),
        layout::search_form(visit, &here)
    );
    let title = match visit.site.host_path(&here.path) {
        path if path.is_root() => format!("Snapshots of {host}"),
        path => format!("Snapshots of {path} on {host}"),
    };
    Ok(layout::full_page(visit, &title, &top, &body))
}

/// The CSS class and label for a snapshot's problem. The more severe class sorts first.
fn warning_tag(shown: &SiteSnapshot) -> Option<(&'static str, &'static str)> {
    shown
        .has_mass_change
        .then_some(("bad", "mass change"))
        .or(shown.is_partial.then_some(("warn", "incomplete")))
}

impl SnapshotCalendar<'_> {
    fn href_of(&self, shown: &SiteSnapshot) -> String {
        match &self.spot {
            Some(spot) => spot.in_snapshot(shown).href("folder"),
            None => format!("folder?s={}", shown.snapshot.id),
        }
    }

    /// Renders the months, newest first, skipping the first `skip`.
    fn months(&self, skip: usize) -> String {
        let mut firsts: Vec<NaiveDate> = self.days.keys().rev().filter_map(|day| day.with_day(1)).collect();
        firsts.dedup();
        let skip = skip.min(firsts.len());
        let at = |skip: usize| format!("{}&amp;skip={skip}", self.href);
        let months: String =
            firsts[skip..].iter().take(MONTHS_MAX).map(|first| self.month(*first, &at(skip))).collect();
        let older =
            (skip + MONTHS_MAX < firsts.len()).then(|| link(&at(skip + MONTHS_MAX), "Earlier months"));
        let newer = (skip > 0).then(|| link(&at(skip.saturating_sub(MONTHS_MAX)), "Later months"));
        format!(
            "<div class=\"calendar\">{months}</div><p class=\"row\">{}{}</p>",
            older.unwrap_or_default(),
            newer.unwrap_or_default()
        )
    }

    /// `href` is the address of this page.
    fn month(&self, first: NaiveDate, href: &str) -> String {
        let cell = |day: NaiveDate| {
            let Some(own) = self.days.get(&day) else { return format!("<td>{}</td>", day.day()) };
            let href =
                if let [only] = own[..] { self.href_of(only) } else { format!("{href}&amp;day={day}") };
            let worst = own.iter().filter_map(|one| warning_tag(one)).min();
            let (class, state) =
                worst.map_or(("good", String::new()), |(class, what)| (class, format!(", {what}")));
            let title = format!(
                "{}: {}{state}",
                day.format("%A %Y-%m-%d"),
                format::counted(own.len() as u64, "snapshot", "snapshots")
            );
            format!("<td><a class=\"{class}\" href=\"{href}\" title=\"{title}\">{}</a></td>", day.day())
        };
        let mut cells = vec!["<td></td>".to_owned(); first.weekday().num_days_from_monday() as usize];
        let days = (0..31).filter_map(|count| first.checked_add_days(Days::new(count)));
        cells.extend(days.filter(|day| day.month() == first.month()).map(cell));
        let weeks: String = cells.chunks(7).map(|week| format!("<tr>{}</tr>\n", week.concat())).collect();
        let names =
            ["Mo", "Tu", "We", "Th", "Fr", "Sa", "Su"].map(|name| format!("<th>{name}</th>")).concat();
        format!(
            "<table><caption>{}</caption><thead><tr>{names}</tr></thead><tbody>{weeks}</tbody></table>",
            first.format("%B %Y")
        )
    }
}
