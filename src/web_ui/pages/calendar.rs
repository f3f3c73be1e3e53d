//! A host's snapshots on a calendar. If it is opened from a folder, each day leads to that folder.

use std::collections::{BTreeMap, HashSet};

use chrono::{Datelike as _, Days, Local, NaiveDate, TimeZone as _};
use engine::browse::path::SnapPath;
use engine::text::format;
use engine::text::html::escape;

use crate::catalogue::SiteSnapshot;
use crate::pages::layout::{self, DAY_AND_MINUTE_FORMAT, ROWS_MAX, calendar_href, link, local_time};
use crate::request::{BrowseLocation, HtmlPage, PageRequest, PortalError};

/// Maximum number of months on one page. Months without a snapshot are skipped.
const MONTHS_MAX: usize = 6;

struct SnapshotCalendar<'a> {
    days: BTreeMap<NaiveDate, Vec<&'a SiteSnapshot>>,
    /// The folder from which it was opened.
    location: Option<BrowseLocation<'a>>,
    href: String,
}

pub(crate) fn page<'a>(request: &PageRequest<'a>, host: &'a str) -> Result<HtmlPage, PortalError> {
    let location = request.query.has("s").then(|| request.location()).transpose()?;
    let (snapshots, href) = match &location {
        Some(spot) => (request.catalogue.timeline(spot.site_snapshot, &spot.path), spot.href("calendar")),
        None => (request.catalogue.of_host(host).collect(), calendar_href(host)),
    };
    let path = SnapPath::default();
    let newest =
        snapshots.iter().rfind(|one| one.covers(&path)).or(snapshots.last()).ok_or(PortalError::NotFound)?;
    let current = location.clone().unwrap_or(BrowseLocation { site_snapshot: newest, path });
    let mut calendar = SnapshotCalendar { days: BTreeMap::new(), location, href };
    for site_snapshot in &snapshots {
        let time = Local.timestamp_opt(site_snapshot.snapshot.time.seconds, 0).single().unwrap_or_default();
        calendar.days.entry(time.date_naive()).or_default().push(site_snapshot);
    }
    let day =
        request.query.text("day").parse::<NaiveDate>().ok().and_then(|day| calendar.days.get_key_value(&day));
    let mut jobs = HashSet::new();
    let (heading, listed): (String, Vec<&SiteSnapshot>) = match day {
        Some((day, own)) => (day.format("%A %Y-%m-%d").to_string(), own.iter().rev().copied().collect()),
        None => (
            "Newest".into(),
            snapshots.iter().rev().copied().filter(|one| jobs.insert(&one.series)).take(ROWS_MAX).collect(),
        ),
    };
    let row = |site_snapshot: &SiteSnapshot| {
        let state = warning_tag(site_snapshot)
            .map(|(class, what)| format!("<span class=\"tag {class}\">{what}</span>"))
            .unwrap_or_default();
        let when = link(
            &calendar.href_of(site_snapshot),
            &local_time(site_snapshot.snapshot.time, DAY_AND_MINUTE_FORMAT),
        );
        vec![
            format!("{when} {state}<small>{}</small>", escape(&site_snapshot.label)),
            site_snapshot.snapshot.id.short(),
        ]
    };
    let body = format!(
        "<h2>{heading}</h2>{}<h2>Choose a day</h2>{}",
        layout::table(&["Snapshot", "Id"], listed.into_iter().map(row)),
        calendar.render_months(request.query.text("skip").parse().unwrap_or(0)),
    );
    let host = &current.site_snapshot.host;
    let header = format!(
        "<div class=\"row\">{}{}</div>",
        layout::breadcrumbs(request, host, Some(&current), "folder"),
        layout::search_form(request, &current)
    );
    let title = match request.site.host_path(&current.path) {
        path if path.is_root() => format!("Snapshots of {host}"),
        path => format!("Snapshots of {path} on {host}"),
    };
    Ok(layout::full_page(request, &title, &header, &body))
}

/// The CSS class and label for a snapshot's problem. The more severe class sorts first.
fn warning_tag(site_snapshot: &SiteSnapshot) -> Option<(&'static str, &'static str)> {
    site_snapshot
        .has_mass_change
        .then_some(("bad", "mass change"))
        .or(site_snapshot.is_partial.then_some(("warn", "incomplete")))
}

impl SnapshotCalendar<'_> {
    fn href_of(&self, site_snapshot: &SiteSnapshot) -> String {
        match &self.location {
            Some(spot) => spot.in_snapshot(site_snapshot).href("folder"),
            None => format!("folder?s={}", site_snapshot.snapshot.id),
        }
    }

    /// Renders the months, newest first, skipping the first `skip`.
    fn render_months(&self, skip: usize) -> String {
        let mut month_starts: Vec<NaiveDate> =
            self.days.keys().rev().filter_map(|day| day.with_day(1)).collect();
        month_starts.dedup();
        let skip = skip.min(month_starts.len());
        let page_href = |skip: usize| format!("{}&amp;skip={skip}", self.href);
        let months: String = month_starts[skip..]
            .iter()
            .take(MONTHS_MAX)
            .map(|first| self.render_month(*first, &page_href(skip)))
            .collect();
        let older = (skip + MONTHS_MAX < month_starts.len())
            .then(|| link(&page_href(skip + MONTHS_MAX), "Earlier months"));
        let newer = (skip > 0).then(|| link(&page_href(skip.saturating_sub(MONTHS_MAX)), "Later months"));
        format!(
            "<div class=\"calendar\">{months}</div><p class=\"row\">{}{}</p>",
            older.unwrap_or_default(),
            newer.unwrap_or_default()
        )
    }

    /// `href` is the address of this page.
    fn render_month(&self, first: NaiveDate, href: &str) -> String {
        let cell = |day: NaiveDate| {
            let Some(snapshots) = self.days.get(&day) else { return format!("<td>{}</td>", day.day()) };
            let href =
                if let [only] = snapshots[..] { self.href_of(only) } else { format!("{href}&amp;day={day}") };
            let worst = snapshots.iter().filter_map(|one| warning_tag(one)).min();
            let (class, state) =
                worst.map_or(("good", String::new()), |(class, what)| (class, format!(", {what}")));
            let title = format!(
                "{}: {}{state}",
                day.format("%A %Y-%m-%d"),
                format::pluralize(snapshots.len() as u64, "snapshot", "snapshots")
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
