//! Finds names below a folder in all snapshots of its host, because a lost file is not in the newest snapshot.

use std::collections::BTreeMap;

use engine::base::hex;
use engine::base::ids::SnapshotId;
use engine::browse::error::BrowseError;
use engine::browse::find::{FindOptions, find, substring_patterns};
use engine::browse::path::SnapPath;
use engine::browse::row::{EntryRow, decode_path, kind_name};
use engine::repo::snapshot::Snapshot;
use engine::repo::tree::EntryKind;
use engine::text::format;
use hyper::StatusCode;

use crate::pages::layout::{self, DAY_AND_MINUTE_FORMAT, ROWS_MAX, link, local_time, warning};
use crate::request::{BrowseLocation, HtmlPage, PageRequest, PortalError};

const QUERY_MAX_BYTES: usize = 1024;

pub(crate) fn page(request: &PageRequest<'_>) -> Result<HtmlPage, PortalError> {
    let location = request.location()?;
    // If a path was pasted, search for its last component.
    let search_term = request.query.text("q").trim().rsplit('/').find(|name| !name.is_empty());
    let search_term = search_term
        .filter(|name| name.len() <= QUERY_MAX_BYTES)
        .ok_or(PortalError::Message(StatusCode::BAD_REQUEST, "Enter part of a name."))?;
    let snapshots: Vec<Snapshot> = request
        .catalogue
        .of_host(&location.site_snapshot.host)
        .rev()
        .map(|one| one.snapshot.clone())
        .collect();
    let options = FindOptions {
        patterns: substring_patterns(search_term),
        ignore_case: true,
        start_dir: location.path.clone(),
        skips_repeats: true,
        ..FindOptions::default()
    };
    let mut rows_by_path: BTreeMap<Vec<u8>, EntryRow> = BTreeMap::new();
    let result = find(&request.browse_context, &snapshots, &options, &mut |row| {
        rows_by_path.entry(decode_path(&row.path, row.path_base64.as_deref())).or_insert(row);
        if rows_by_path.len() > ROWS_MAX { Err(BrowseError::Interrupted) } else { Ok(()) }
    });
    let outcome = match result {
        Ok(report) => format!(
            "{}<p>{} in this folder and below, in {}.</p>",
            layout::damage_warning(request, &report.unreadable),
            format::pluralize(rows_by_path.len() as u64, "match", "matches"),
            format::pluralize(report.snapshots, "snapshot", "snapshots"),
        ),
        Err(BrowseError::Interrupted) if rows_by_path.len() > ROWS_MAX => warning(
            "There are more matches than shown. Type more of the name, or search in a smaller folder.",
        ),
        Err(BrowseError::Interrupted) => {
            warning("The search timed out, so there may be more matches. Search in a smaller folder.")
        }
        Err(error) => return Err(error.into()),
    };
    let hits: Vec<_> = rows_by_path
        .iter()
        .take(ROWS_MAX)
        .filter_map(|(path, found)| Some((locate(request, path, found)?, found)))
        .collect();
    let rows = hits.iter().map(|(hit, found)| row(request, &location, hit, found));
    let mut body = outcome + &layout::table(&["Name", "Size", "Last saved", ""], rows);
    if let [(only, EntryRow { kind: EntryKind::File, .. })] = &hits[..] {
        body.push_str(&layout::restore_command(request, only));
    }
    Ok(layout::location_page(request, &location, "search", &body))
}

fn locate<'a>(request: &PageRequest<'a>, path: &[u8], entry: &EntryRow) -> Option<BrowseLocation<'a>> {
    let site_snapshot = request.catalogue.get(SnapshotId(hex::decode(entry.snapshot.as_ref()?)?))?;
    Some(BrowseLocation { site_snapshot, path: SnapPath::parse(path).ok()? })
}

fn row(
    request: &PageRequest<'_>,
    base: &BrowseLocation<'_>,
    location: &BrowseLocation<'_>,
    entry: &EntryRow,
) -> Vec<String> {
    let (page, size, action) = match entry.kind {
        EntryKind::File => ("versions", format::size(entry.size), layout::download_link(request, location)),
        EntryKind::Dir => ("folder", "folder".into(), String::new()),
        kind => ("versions", kind_name(kind).into(), String::new()),
    };
    vec![
        link(&location.href(page), &layout::name_below(&location.path, &base.path)),
        size,
        local_time(location.site_snapshot.snapshot.time, DAY_AND_MINUTE_FORMAT),
        action,
    ]
}
