//! The page for one file: its state in the chosen snapshot, and each version with the day it was first saved.

use engine::browse::history::{PathVersion, VersionChange, history};
use engine::browse::row::kind_name;
use engine::repo::snapshot::Snapshot;
use engine::repo::tree::EntryKind;
use engine::text::format;
use hyper::StatusCode;

use crate::pages::layout::{self, DAY_AND_MINUTE_FORMAT, MINUTE_FORMAT, ROWS_MAX, link, local_time};
use crate::request::{BrowseLocation, HtmlPage, PageRequest, PathTarget, PortalError};

pub(crate) fn page<'a>(
    request: &PageRequest<'a>,
    location: &BrowseLocation<'a>,
) -> Result<HtmlPage, PortalError> {
    let snapshots: Vec<Snapshot> =
        request.catalogue.of_host(&location.site_snapshot.host).map(|one| one.snapshot.clone()).collect();
    let path_history = history(&request.browse_context, &snapshots, &location.path)?;
    let mut body = match request.resolve(location)? {
        PathTarget::Other(entry) if entry.kind == EntryKind::File => format!(
            "<p class=\"row offer\"><span><b>{}</b>, modified on {}</span>{}</p>{}",
            format::size(entry.size),
            local_time(entry.mtime, DAY_AND_MINUTE_FORMAT),
            layout::download_link(request, location),
            entry
                .fault
                .iter()
                .map(|why| layout::warning(&format!("This file is incomplete: {why}.")))
                .collect::<String>(),
        ),
        PathTarget::Other(entry) => format!(
            "<p>In this snapshot it is a {}.</p>",
            link(&location.at(location.path.parent()).href("folder"), kind_name(entry.kind))
        ),
        PathTarget::Folder { .. } => {
            format!("<p>In this snapshot it is a {}.</p>", link(&location.href("folder"), "folder"))
        }
        PathTarget::Missing => "<p>This snapshot does not contain this path.</p>".into(),
    };
    let count = path_history.versions.len();
    let skip = request.query.text("skip").parse().unwrap_or(0).min(count);
    let rows = path_history
        .versions
        .iter()
        .rev()
        .skip(skip)
        .take(ROWS_MAX)
        .filter_map(|version| row(request, location, version));
    let page_href = |skip: usize| format!("{}&amp;skip={skip}", location.href("versions"));
    body.push_str(&format!(
        "<h2>Versions</h2>{}{}{}",
        layout::damage_warning(request, &path_history.unreadable),
        if count == 0 {
            "<p>No versions were found.</p>".into()
        } else {
            layout::table(&["First saved", "Size", "Modified", ""], rows)
        },
        layout::pager(
            (skip > 0).then(|| page_href(skip.saturating_sub(ROWS_MAX))),
            (skip + ROWS_MAX < count).then(|| page_href(skip + ROWS_MAX))
        ),
    ));
    body.push_str(&layout::restore_command(request, location));
    let status = if count == 0 { StatusCode::NOT_FOUND } else { StatusCode::OK };
    Ok(HtmlPage { status, ..layout::location_page(request, location, "versions", &body) })
}

fn row(
    request: &PageRequest<'_>,
    current: &BrowseLocation<'_>,
    version: &PathVersion,
) -> Option<Vec<String>> {
    let location = current.in_snapshot(request.catalogue.get(version.first.0)?);
    let (class, label) = match version.change {
        _ if version.entry.as_ref().is_some_and(|entry| entry.fault.is_some()) => ("warn", "incomplete"),
        VersionChange::New => ("good", "new"),
        VersionChange::Changed => ("dim", "changed"),
        VersionChange::Unchanged => ("dim", "saved again"),
        VersionChange::Gone => ("bad", "deleted"),
        VersionChange::Unreadable => ("warn", "unreadable"),
        VersionChange::Excluded => ("warn", "excluded"),
    };
    let (when, tag) = (
        local_time(version.first.1, DAY_AND_MINUTE_FORMAT),
        format!("<span class=\"tag {class}\">{label}</span>"),
    );
    let Some(entry) = &version.entry else {
        return Some(vec![format!("{when} {tag}"), String::new(), String::new(), String::new()]);
    };
    let until = (version.snapshot_count > 1).then(|| {
        format!("<small>unchanged until {}</small>", local_time(version.last.1, DAY_AND_MINUTE_FORMAT))
    });
    let (page, size, action) = match entry.kind {
        EntryKind::File => ("versions", format::size(entry.size), layout::download_link(request, &location)),
        kind => ("folder", kind_name(kind).into(), String::new()),
    };
    Some(vec![
        format!("{} {tag}{}", link(&location.href(page), &when), until.unwrap_or_default()),
        size,
        local_time(entry.mtime, MINUTE_FORMAT),
        action,
    ])
}
