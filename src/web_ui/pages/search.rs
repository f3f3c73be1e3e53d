//! Finds names below a folder in all snapshots of its host, because a lost file is not in the newest.

use std::collections::BTreeMap;

use engine::base::hex;
use engine::base::ids::SnapshotId;
use engine::browse::error::BrowseError;
use engine::browse::find::{FindOptions, containing, find};
use engine::browse::path::SnapPath;
use engine::browse::row::{Row, decode_path, kind_word};
use engine::repo::snapshot::Snapshot;
use engine::repo::tree::EntryKind;
use engine::text::format;
use hyper::StatusCode;

use crate::pages::frame::{self, DAY_AND_MINUTE, ROWS_MAX, link, local, warning};
use crate::visit::{Page, Refusal, Spot, Visit};

const TYPED_MAX_BYTES: usize = 1024;

pub fn page(visit: &Visit<'_>) -> Result<Page, Refusal> {
    let spot = visit.spot()?;
    // If a path was pasted, search for its last component.
    let typed = visit.query.text("q").trim().rsplit('/').find(|name| !name.is_empty());
    let typed = typed
        .filter(|name| name.len() <= TYPED_MAX_BYTES)
        .ok_or(Refusal::Told(StatusCode::BAD_REQUEST, "Type a part of a name."))?;
    let snapshots: Vec<Snapshot> =
        visit.catalogue.of_host(&spot.shown.host).rev().map(|one| one.snapshot.clone()).collect();
    let options = FindOptions {
        patterns: containing(typed),
        ignore_case: true,
        below: spot.path.clone(),
        skips_repeats: true,
        ..FindOptions::default()
    };
    let mut found: BTreeMap<Vec<u8>, Row> = BTreeMap::new();
    let searched = find(&visit.reading, &snapshots, &options, &mut |row| {
        found.entry(decode_path(&row.path, row.path_base64.as_deref())).or_insert(row);
        if found.len() > ROWS_MAX { Err(BrowseError::Interrupted) } else { Ok(()) }
    });
    let outcome = match searched {
        Ok(report) => format!(
            "{}<p>{} in this folder and below, in {}.</p>",
            frame::read_past(visit, &report.unreadable),
            format::counted(found.len() as u64, "match", "matches"),
            format::counted(report.snapshots, "snapshot", "snapshots"),
        ),
        Err(BrowseError::Interrupted) if found.len() > ROWS_MAX => warning(
            "There are more matches than these. Type more of the name, or search in a smaller folder.",
        ),
        Err(BrowseError::Interrupted) => {
            warning("The search ran out of time, so there may be more. Search in a smaller folder.")
        }
        Err(error) => return Err(error.into()),
    };
    let hits: Vec<_> = found
        .iter()
        .take(ROWS_MAX)
        .filter_map(|(path, found)| Some((place(visit, path, found)?, found)))
        .collect();
    let rows = hits.iter().map(|(hit, found)| row(visit, &spot, hit, found));
    let mut body = outcome + &frame::table(&["Name", "Size", "Last saved", ""], rows);
    if let [(only, Row { kind: EntryKind::File, .. })] = &hits[..] {
        body.push_str(&frame::command(visit, only));
    }
    Ok(frame::of_spot(visit, &spot, "search", &body))
}

fn place<'a>(visit: &Visit<'a>, path: &[u8], found: &Row) -> Option<Spot<'a>> {
    let shown = visit.catalogue.get(SnapshotId(hex::decode(found.snapshot.as_ref()?)?))?;
    Some(Spot { shown, path: SnapPath::parse(path).ok()? })
}

fn row(visit: &Visit<'_>, top: &Spot<'_>, spot: &Spot<'_>, found: &Row) -> Vec<String> {
    let (page, size, action) = match found.kind {
        EntryKind::File => ("versions", format::size(found.size), frame::download_link(visit, spot)),
        EntryKind::Dir => ("folder", "folder".into(), String::new()),
        kind => ("versions", kind_word(kind).into(), String::new()),
    };
    vec![
        link(&spot.href(page), &frame::name_below(&spot.path, &top.path)),
        size,
        local(spot.shown.snapshot.time, DAY_AND_MINUTE),
        action,
    ]
}
