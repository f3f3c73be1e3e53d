//! The page for one file: its state in the chosen snapshot, and each version with the day it was first saved.

use engine::browse::history::{PathVersion, VersionChange, history};
use engine::browse::row::kind_word;
use engine::repo::snapshot::Snapshot;
use engine::repo::tree::EntryKind;
use engine::text::format;
use hyper::StatusCode;

use crate::pages::layout::{self, DAY_AND_MINUTE, MINUTE, ROWS_MAX, link, local_time};
use crate::request::{BrowseLocation, HtmlPage, PageRequest, PathTarget, PortalError};

pub(crate) fn page<'a>(visit: &PageRequest<'a>, spot: &BrowseLocation<'a>) -> Result<HtmlPage, PortalError> {
    let snapshots: Vec<Snapshot> =
        visit.catalogue.of_host(&spot.shown.host).map(|one| one.snapshot.clone()).collect();
    let found = history(&visit.reading, &snapshots, &spot.path)?;
    let mut body = match visit.resolve(spot)? {
        PathTarget::Other(entry) if entry.kind == EntryKind::File => format!(
            "<p class=\"row offer\"><span><b>{}</b>, modified on {}</span>{}</p>{}",
            format::size(entry.size),
            local_time(entry.mtime, DAY_AND_MINUTE),
            layout::download_link(visit, spot),
            entry
                .fault
                .iter()
                .map(|why| layout::warning(&format!("This file is incomplete: {why}.")))
                .collect::<String>(),
        ),
        PathTarget::Other(entry) => format!(
            "<p>In this snapshot it is a {}.</p>",
            link(&spot.at(spot.path.parent()).href("folder"), kind_word(entry.kind))
        ),
        PathTarget::Folder { .. } => {
            format!("<p>In this snapshot it is a {}.</p>", link(&spot.href("folder"), "folder"))
        }
        PathTarget::Missing => "<p>This snapshot does not contain this path.</p>".into(),
    };
    let count = found.versions.len();
    let skip = visit.query.text("skip").parse().unwrap_or(0).min(count);
    let rows =
        found.versions.iter().rev().skip(skip).take(ROWS_MAX).filter_map(|version| row(visit, spot, version));
    let at = |skip: usize| format!("{}&amp;skip={skip}", spot.href("versions"));
    body.push_str(&format!(
        "<h2>Versions</h2>{}{}{}",
        layout::damage_warning(visit, &found.unreadable),
        if count == 0 {
            "<p>No versions were found.</p>".into()
        } else {
            layout::table(&["First saved", "Size", "Modified", ""], rows)
        },
        layout::pager(
            (skip > 0).then(|| at(skip.saturating_sub(ROWS_MAX))),
            (skip + ROWS_MAX < count).then(|| at(skip + ROWS_MAX))
        ),
    ));
    body.push_str(&layout::restore_command(visit, spot));
    let status = if count == 0 { StatusCode::NOT_FOUND } else { StatusCode::OK };
    Ok(HtmlPage { status, ..layout::location_page(visit, spot, "versions", &body) })
}

fn row(visit: &PageRequest<'_>, chosen: &BrowseLocation<'_>, version: &PathVersion) -> Option<Vec<String>> {
    let spot = chosen.in_snapshot(visit.catalogue.get(version.first.0)?);
    let (class, word) = match version.change {
        _ if version.entry.as_ref().is_some_and(|entry| entry.fault.is_some()) => ("warn", "incomplete"),
        VersionChange::New => ("good", "new"),
        VersionChange::Changed => ("dim", "changed"),
        VersionChange::Unchanged => ("dim", "saved again"),
        VersionChange::Gone => ("bad", "deleted"),
        VersionChange::Unreadable => ("warn", "unreadable"),
        VersionChange::Excluded => ("warn", "excluded"),
    };
    let (when, tag) =
        (local_time(version.first.1, DAY_AND_MINUTE), format!("<span class=\"tag {class}\">{word}</span>"));
    let Some(entry) = &version.entry else {
        return Some(vec![format!("{when} {tag}"), String::new(), String::new(), String::new()]);
    };
    let until = (version.snapshots > 1)
        .then(|| format!("<small>unchanged until {}</small>", local_time(version.last.1, DAY_AND_MINUTE)));
    let (page, size, action) = match entry.kind {
        EntryKind::File => ("versions", format::size(entry.size), layout::download_link(visit, &spot)),
        kind => ("folder", kind_word(kind).into(), String::new()),
    };
    Some(vec![
        format!("{} {tag}{}", link(&spot.href(page), &when), until.unwrap_or_default()),
        size,
        local_time(entry.mtime, MINUTE),
        action,
    ])
}
