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

pub(crate) fn page(request: &PageRequest<'_>) -> Result<HtmlPage, PortalError> {
    let location = request.location()?;
    let days = request.query.text("days").parse::<i64>().unwrap_or(30).clamp(0, 365);
    let end = &location.site_snapshot.snapshot;
    let mut snapshots: Vec<&SiteSnapshot> = request
        .catalogue
        .of_host(&location.site_snapshot.host)
        .take_while(|one| one.snapshot.id != end.id)
        .collect();
    // The first backup does not count as growth, and would dwarf the others.
    let begin = snapshots.partition_point(|one| {
        one.snapshot.time.seconds <= end.time.seconds.saturating_sub(days * DAY_SECONDS)
    });
    let begin = if days == 0 { snapshots.len() } else { begin.max(1).min(snapshots.len()) };
    snapshots.push(location.site_snapshot);
    let (before, period) = snapshots.split_at(begin);
    let report = compute_growth(request, before, period)?;
    let period_link = |(length, text): (i64, &str)| {
        let current = if length == days { " aria-current=\"true\"" } else { "" };
        format!("<a href=\"{}&amp;days={length}\"{current}>{text}</a>", location.href("growth"))
    };
    let body = format!(
        "<nav class=\"tabs\" aria-label=\"Period\">{}</nav>{}{}{}{}",
        PERIODS.map(period_link).concat(),
        layout::damage_warning(request, &report.unreadable),
        bars(&location, &report, days),
        columns(&location, &report, period),
        note(
            "New data before compression, up to this snapshot. A copied or renamed file adds nothing, and a large file adds only its changed parts."
        ),
    );
    Ok(layout::location_page(request, &location, "growth", &body))
}

fn compute_growth(
    request: &PageRequest<'_>,
    before: &[&SiteSnapshot],
    period: &[&SiteSnapshot],
) -> Result<Arc<GrowthReport>, PortalError> {
    let mut jobs = HashSet::new();
    let bases = before.iter().rev().filter(|one| jobs.insert(&one.series));
    let all: Vec<Snapshot> = bases.chain(period).map(|one| one.snapshot.clone()).collect();
    let ids: Vec<u8> = all.iter().flat_map(|one| one.id.0).chain(period.len().to_le_bytes()).collect();
    let key = *blake3::hash(&ids).as_bytes();
    if let Some(cached) = lock(&request.site.growth).get(&key) {
        return Ok(cached);
    }
    let report =
        Arc::new(growth(&request.browse_context, &all, &period.iter().map(|one| one.snapshot.id).collect())?);
    if report.unreadable.count + report.missing_chunks == 0 {
        lock(&request.site.growth).insert(
            key,
            Arc::clone(&report),
            (report.directories.len() + all.len()) as u64,
        );
    }
    Ok(report)
}

fn bars(location: &BrowseLocation<'_>, report: &GrowthReport, days: i64) -> String {
    let dir_path = if location.path.is_root() { Vec::new() } else { location.path.to_bytes() };
    let total = report.directories.get(&dir_path).map_or(0, |added| added.added_bytes);
    let prefix = [&dir_path[..], b"/"].concat();
    let descendants =
        report.directories.range(prefix.clone()..).take_while(|(path, _)| path.starts_with(&prefix));
    let children = descendants.filter(|(path, _)| !path[prefix.len()..].contains(&b'/'));
    let mut parts: Vec<(Option<SnapPath>, u64)> =
        children.map(|(path, added)| (SnapPath::parse(path).ok(), added.added_bytes)).collect();
    let direct_bytes = total.saturating_sub(parts.iter().map(|(_, bytes)| bytes).sum());
    parts.extend((direct_bytes > 0).then_some((None, direct_bytes)));
    parts.sort_by_key(|(_, bytes)| Reverse(*bytes));
    let row = |(path, bytes): (Option<SnapPath>, u64)| {
        let title = path.map(|path| {
            let name = layout::name_below(&path, &location.path);
            link(&format!("{}&amp;days={days}", location.at(path).href("growth")), &format!("<b>{name}/</b>"))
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
fn columns(location: &BrowseLocation<'_>, report: &GrowthReport, period: &[&SiteSnapshot]) -> String {
    let day = |time: Timestamp| local_time(time, "%Y-%m-%d");
    let added = |site_snapshot: &&SiteSnapshot| {
        report.snapshots.get(&site_snapshot.snapshot.id).copied().unwrap_or(0)
    };
    let mut days: HashMap<String, Vec<&SiteSnapshot>> = HashMap::new();
    period.iter().for_each(|shown| days.entry(day(shown.snapshot.time)).or_default().push(shown));
    let mut days: Vec<(String, u64, Vec<&SiteSnapshot>)> =
        days.into_iter().map(|(day, own)| (day, own.iter().map(added).sum(), own)).collect();
    days.sort_by(|one, other| one.0.cmp(&other.0));
    let [(first, ..), .., (last, ..)] = &days[..] else { return String::new() };
    let max_bytes = days.iter().map(|(_, bytes, _)| *bytes).max().unwrap_or(0);
    let column = |(day, bytes, snapshots): &(String, u64, Vec<&SiteSnapshot>)| {
        let href = location
            .in_snapshot(snapshots.iter().copied().max_by_key(added)?)
            .at(SnapPath::default())
            .href("changes");
        let height = *bytes as f64 * 100.0 / max_bytes.max(1) as f64;
        Some(format!(
            "<a href=\"{href}\" title=\"{day}: {}\"><i style=\"height:{height:.1}%\"></i></a>",
            format::size(*bytes)
        ))
    };
    format!(
        "<h2>By day, in all folders</h2><div class=\"panel\"><div class=\"columns\">{}</div>\
         <p class=\"row note\"><span>{first}</span><span>up to {}</span><span>{last}</span></p></div>",
        days.iter().filter_map(column).collect::<String>(),
        format::size(max_bytes),
    )
}
