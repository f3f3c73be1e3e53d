//! What makes a host's backups grow: a column for each day, and a bar for each folder.
//!
//! Data counts as new if the host's snapshots since just before the period lack it. Other hosts are ignored: that
//! would take long, and reveal other hosts' data to the visitor of a share.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use engine::base::time::Timestamp;
use engine::browse::growth::{GrowthReport, growth};
use engine::browse::path::SnapPath;
use engine::repo::snapshot::Snapshot;
use engine::sys::parallel::lock;
use engine::text::figure::note;
use engine::text::format;

use crate::catalogue::SiteSnapshot;
use crate::pages::layout::{self, link, local_time};
use crate::request::{BrowseLocation, HtmlPage, PageRequest, PortalError};

const DAY_SECONDS: i64 = 86_400;
const PERIODS: [(i64, &str); 3] = [(0, "This snapshot"), (30, "30 days"), (365, "A year")];
const BARS_MAX: usize = 20;

pub(crate) fn page(visit: &PageRequest<'_>) -> Result<HtmlPage, PortalError> {
    let spot = visit.location()?;
    let days = visit.query.text("days").parse::<i64>().unwrap_or(30).clamp(0, 365);
    let end = &spot.shown.snapshot;
    let mut own: Vec<&SiteSnapshot> =
        visit.catalogue.of_host(&spot.shown.host).take_while(|one| one.snapshot.id != end.id).collect();
    // The first backup does not count as growth, and would dwarf the others.
    let begin = own.partition_point(|one| {
        one.snapshot.time.seconds <= end.time.seconds.saturating_sub(days * DAY_SECONDS)
    });
    let begin = if days == 0 { own.len() } else { begin.max(1).min(own.len()) };
    own.push(spot.shown);
    let (before, period) = own.split_at(begin);
    let found = count(visit, before, period)?;
    let choice = |(length, text): (i64, &str)| {
        let current = if length == days { " aria-current=\"true\"" } else { "" };
        format!("<a href=\"{}&amp;days={length}\"{current}>{text}</a>", spot.href("growth"))
    };
    let body = format!(
        "<nav class=\"tabs\" aria-label=\"Period\">{}</nav>{}{}{}{}",
        PERIODS.map(choice).concat(),
        layout::damage_warning(visit, &found.unreadable),
        bars(&spot, &found, days),
        columns(&spot, &found, period),
        note(
            "New data before compression, up to this snapshot. A copied or renamed file adds nothing, and a large file adds only its changed parts."
        ),
    );
    Ok(layout::location_page(visit, &spot, "growth", &body))
}

fn count(
    visit: &PageRequest<'_>,
    before: &[&SiteSnapshot],
    period: &[&SiteSnapshot],
) -> Result<Arc<GrowthReport>, PortalError> {
    let mut jobs = HashSet::new();
    let bases = before.iter().rev().filter(|one| jobs.insert(&one.series));
    let all: Vec<Snapshot> = bases.chain(period).map(|one| one.snapshot.clone()).collect();
    let ids: Vec<u8> = all.iter().flat_map(|one| one.id.0).chain(period.len().to_le_bytes()).collect();
    let key = *blake3::hash(&ids).as_bytes();
    if let Some(known) = lock(&visit.site.growth).get(&key) {
        return Ok(known);
    }
    let found = Arc::new(growth(&visit.reading, &all, &period.iter().map(|one| one.snapshot.id).collect())?);
    if found.unreadable.count + found.missing_chunks == 0 {
        lock(&visit.site.growth).insert(
            key,
            Arc::clone(&found),
            (found.directories.len() + all.len()) as u64,
        );
    }
    Ok(found)
}

fn bars(spot: &BrowseLocation<'_>, found: &GrowthReport, days: i64) -> String {
    let top = if spot.path.is_root() { Vec::new() } else { spot.path.to_bytes() };
    let total = found.directories.get(&top).map_or(0, |added| added.added_bytes);
    let start = [&top[..], b"/"].concat();
    let below = found.directories.range(start.clone()..).take_while(|(path, _)| path.starts_with(&start));
    let inside = below.filter(|(path, _)| !path[start.len()..].contains(&b'/'));
    let mut parts: Vec<(Option<SnapPath>, u64)> =
        inside.map(|(path, added)| (SnapPath::parse(path).ok(), added.added_bytes)).collect();
    let own = total.saturating_sub(parts.iter().map(|(_, bytes)| bytes).sum());
    parts.extend((own > 0).then_some((None, own)));
    parts.sort_by_key(|(_, bytes)| Reverse(*bytes));
    let row = |(path, bytes): (Option<SnapPath>, u64)| {
        let title = path.map(|path| {
            let name = layout::name_below(&path, &spot.path);
            link(&format!("{}&amp;days={days}", spot.at(path).href("growth")), &format!("<b>{name}/</b>"))
        });
        vec![
            title.unwrap_or("Files in this folder".into()),
            format::size(bytes),
            layout::bar("long", bytes, total),
        ]
    };
    format!(
        "<h2>{} added in this folder</h2>{}",
        format::size(total),
        layout::table(&["Folder", "Added", ""], parts.into_iter().take(BARS_MAX).map(row))
    )
}

/// Each column leads to the changes of its day's largest snapshot.
fn columns(spot: &BrowseLocation<'_>, found: &GrowthReport, period: &[&SiteSnapshot]) -> String {
    let day = |time: Timestamp| local_time(time, "%Y-%m-%d");
    let added = |shown: &&SiteSnapshot| found.snapshots.get(&shown.snapshot.id).copied().unwrap_or(0);
    let mut days: HashMap<String, Vec<&SiteSnapshot>> = HashMap::new();
    period.iter().for_each(|shown| days.entry(day(shown.snapshot.time)).or_default().push(shown));
    let mut days: Vec<(String, u64, Vec<&SiteSnapshot>)> =
        days.into_iter().map(|(day, own)| (day, own.iter().map(added).sum(), own)).collect();
    days.sort_by(|one, other| one.0.cmp(&other.0));
    let [(first, ..), .., (last, ..)] = &days[..] else { return String::new() };
    let most = days.iter().map(|(_, bytes, _)| *bytes).max().unwrap_or(0);
    let column = |(day, bytes, own): &(String, u64, Vec<&SiteSnapshot>)| {
        let href =
            spot.in_snapshot(own.iter().copied().max_by_key(added)?).at(SnapPath::default()).href("changes");
        let height = *bytes as f64 * 100.0 / most.max(1) as f64;
        Some(format!(
            "<a href=\"{href}\" title=\"{day}: {}\"><i style=\"height:{height:.1}%\"></i></a>",
            format::size(*bytes)
        ))
    };
    format!(
        "<h2>By day, in all folders</h2><div class=\"panel\"><div class=\"columns\">{}</div>\
         <p class=\"row note\"><span>{first}</span><span>up to {}</span><span>{last}</span></p></div>",
        days.iter().filter_map(column).collect::<String>(),
        format::size(most),
    )
}
