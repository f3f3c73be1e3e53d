//! Finds names below a folder in all snapshots of its host, because a lost file is not in the newest snapshot.

use std::collections::BTreeMap;

use engine::base::hex;
use engine::base::ids::SnapshotId;
use engine::browse::error::BrowseError;
use engine::browse::find::{FindOptions, find, substring_patterns};
use engine::browse::path::SnapPath;
use engine::browse::row::{EntryRow, decode_path, kind_word};
use engine::repo::snapshot::Snapshot;
use engine::repo::tree::EntryKind;
use engine::text::format;
use hyper::StatusCode;

use crate::pages::layout::{self, DAY_AND_MINUTE, ROWS_MAX, link, local_time, warning};
use crate::request::{BrowseLocation, HtmlPage, PageRequest, PortalError};

const TYPED_MAX_BYTES: usize = 1024;

pub(crate) fn page(visit: &PageRequest<'_>) -> Result<HtmlPage, PortalError> {
    let spot = visit.location()?;
    // If a path was pasted, search for its last component.
    let typed = visit.query.text("q").trim().rsplit('/').find(|name| !name.is_empty());
    let typed = typed
        .filter(|name| name.len() <= TYPED_MAX_BYTES)
        .ok_or(PortalError::Message(StatusCode::BAD_REQUEST, "Enter part of a name."))?;
    let snapshots: Vec<Snapshot> =
        visit.catalogue.of_host(&spot.shown.host).rev().map(|one| one.snapshot.clone()).collect();
    let options = FindOptions {
        patterns: substring_patterns(typed),
        ignore_case: true,
        below: spot.path.clone(),
        skips_repeats: true,
        ..FindOptions::default()
    };
    let mut found: BTreeMap<Vec<u8>, EntryRow> = BTreeMap::new();
    let searched = find(&visit.reading, &snapshots, &options, &mut |row| {
        found.entry(decode_path(&row.path, row.path_base64.as_deref())).or_insert(row);
        if found.len() > ROWS_MAX { Err(BrowseError::Interrupted) } else { Ok(()) }
    });
    let outcome = match searched {
        Ok(report) => format!(
            "{}<p>{} in this folder and below, in {}.</p>",
            layout::damage_warning(visit, &report.unreadable),
            format::counted(found.len() as u64, "match", "matches"),
            format::counted(report.snapshots, "snapshot", "snapshots"),
        ),
        Err(BrowseError::Interrupted) if found.len() > ROWS_MAX => warning(
            "There are more matches than shown. Type more of the name, or search in a smaller folder.",
        ),
        Err(BrowseError::Interrupted) => {
            warning("The search timed out, so there may be more matches. Search in a smaller folder.")
        }
        Err(error) => return Err(error.into()),
    };
    let hits: Vec<_> = found
        .iter()
        .take(ROWS_MAX)
        .filter_map(|(path, found)| Some((locate(visit, path, found)?, found)))
        .collect();
    let rows = hits.iter().map(|(hit, found)| row(visit, &spot, hit, found));
    let mut body = outcome + &layout::table(&["Name", "Size", "Last saved", ""], rows);
    if let [(only, EntryRow { kind: EntryKind::File, .. })] = &hits[..] {
        body.push_str(&layout::restore_command(visit, only));
    }
    Ok(layout::location_page(visit, &spot, "search", &body))
}

fn locate<'a>(visit: &PageRequest<'a>, path: &[u8], found: &EntryRow) -> Option<BrowseLocation<'a>> {
    let shown = visit.catalogue.get(SnapshotId(hex::decode(found.snapshot.as_ref()?)?))?;
    Some(BrowseLocation { shown, path: SnapPath::parse(path).ok()? })
}

fn row(
    visit: &PageRequest<'_>,
    top: &BrowseLocation<'_>,
    spot: &BrowseLocation<'_>,
    found: &EntryRow,
) -> Vec<String> {
    let (page, size, action) = match found.kind {
        EntryKind::File => ("versions", format::size(found.size), layout::download_link(visit, spot)),
        EntryKind::Dir => ("folder", "folder".into(), String::new()),
        kind => ("versions", kind_word(kind).into(), String::new()),
    };
    vec![
        link(&spot.href(page), &layout::name_below(&spot.path, &top.path)),
        size,
        local_time(spot.shown.snapshot.time, DAY_AND_MINUTE),
        action,
    ]
}
