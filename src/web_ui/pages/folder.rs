//! The entries of a folder, a page at a time, with checkboxes to select entries for an archive.

use engine::base::hex::percent_encode;
use engine::browse::archive::ArchiveOmissions;
use engine::browse::directory::DirectoryReader;
use engine::browse::path::SnapPath;
use engine::browse::row::kind_word;
use engine::repo::tree::{EntryKind, TreeEntry};
use engine::text::figure::note;
use engine::text::html::escape;
use engine::text::{self, format};
use hyper::StatusCode;

use crate::pages::layout::{self, MINUTE, ROWS_MAX, link, local_time, name};
use crate::pages::versions;
use crate::query::field;
use crate::request::{BrowseLocation, HtmlPage, PageRequest, PathTarget, PortalError};

pub(crate) fn page(visit: &PageRequest<'_>) -> Result<HtmlPage, PortalError> {
    let spot = if visit.query.has("path") {
        visit.location()?
    } else {
        common_source_folder(visit, visit.location()?)?
    };
    let (tree, fault) = match visit.resolve(&spot)? {
        PathTarget::Folder { tree, fault } => (tree, fault),
        PathTarget::Other(_) => return versions::page(visit, &spot),
        PathTarget::Missing => {
            let body = format!(
                "<p>This snapshot does not contain this path. {}</p>",
                link(&spot.href("versions"), "Show snapshots that do")
            );
            return Ok(HtmlPage {
                status: StatusCode::NOT_FOUND,
                ..layout::location_page(visit, &spot, "folder", &body)
            });
        }
    };
    let directory = DirectoryReader::open(&visit.reading, &spot.path.to_bytes(), &tree)?;
    let from = visit.query.bytes("from");
    let mut entries = directory.entries_from(from, ROWS_MAX + 1)?;
    let href =
        |first: &TreeEntry| format!("{}&amp;from={}", spot.href("folder"), percent_encode(&first.name));
    let (previous, next) =
        (directory.entries_before(from, ROWS_MAX)?.last().map(href), entries.get(ROWS_MAX).map(href));
    entries.truncate(ROWS_MAX);
    let is_whole = previous.is_none() && next.is_none();
    if is_whole {
        entries.sort_by_cached_key(|one| {
            (one.kind != EntryKind::Dir, String::from_utf8_lossy(&one.name).to_lowercase())
        });
    }
    visit.site.count_sizes(&entries);
    let mut gaps = ArchiveOmissions::default();
    layout::gaps_at(&spot, b"", fault.as_deref(), &mut gaps);
    gaps.add_left_out(&directory, b"", &spot.shown.snapshot)?;
    let mut body = layout::list_gaps(&gaps) + &listing(visit, &spot, &entries);
    if !is_whole {
        body.push_str(&format!(
            "{}<form action=\"folder\" class=\"row\">{}<label>Jump to name <input name=\"from\"></label><button>Go</button></form>",
            layout::pager(previous, next),
            layout::fields(&spot),
        ));
    }
    let left_out = directory.left_out()?;
    if !left_out.names.is_empty() {
        let names: Vec<String> =
            left_out.names.iter().take(ROWS_MAX).map(|one| text::escape::bytes(one)).collect();
        body.push_str(&note(&format!("Excluded from the backup: {}", names.join(", "))));
    }
    body.push_str(&layout::restore_command(visit, &spot));
    Ok(layout::location_page(visit, &spot, "folder", &body))
}

/// The deepest folder that has all sources of the snapshot.
fn common_source_folder<'a>(
    visit: &PageRequest<'a>,
    top: BrowseLocation<'a>,
) -> Result<BrowseLocation<'a>, PortalError> {
    let sources = &top.shown.sources;
    let mut spot = top.at(sources.first().cloned().unwrap_or_default());
    while !sources.iter().all(|source| source.below(&spot.path).is_some())
        || !matches!(visit.resolve(&spot)?, PathTarget::Folder { .. })
    {
        spot.path = spot.path.parent();
    }
    Ok(spot)
}

fn listing(visit: &PageRequest<'_>, spot: &BrowseLocation<'_>, entries: &[TreeEntry]) -> String {
    if entries.is_empty() {
        return "<p>There is nothing here.</p>".into();
    }
    let is_counted = entries.iter().all(|one| visit.site.sizes.known(one).is_some());
    let mut table =
        layout::table(&["Name", "Size", "Modified", ""], entries.iter().map(|entry| row(visit, spot, entry)));
    table.extend(
        (!is_counted).then(|| note("Sizes shown as … are not calculated yet. Reload the page to see them.")),
    );
    if !visit.can_download() {
        return table;
    }
    format!(
        "<form method=\"post\" action=\"download\">{}<p class=\"row\"><span>Download the whole folder, or the selected entries:</span>\
         <span><button name=\"as\" value=\"zip\">As zip</button> <button name=\"as\" value=\"tar\">As tar</button></span></p>{table}</form>",
        layout::fields(spot),
    )
}

fn row(visit: &PageRequest<'_>, folder: &BrowseLocation<'_>, entry: &TreeEntry) -> Vec<String> {
    let (spot, shown) = (folder.at(folder.path.child(&entry.name)), name(&entry.name));
    let size = visit.site.sizes.known(entry).map_or("…".into(), format::size);
    let (title, size, action) = match (entry.kind, &entry.target) {
        (EntryKind::Dir, _) => (link(&spot.href("folder"), &format!("<b>{shown}/</b>")), size, String::new()),
        (EntryKind::File, _) => {
            (link(&spot.href("versions"), &shown), size, layout::download_link(visit, &spot))
        }
        (_, Some(target)) => {
            let to = destination(visit, folder, target)
                .map(|path| link(&folder.at(path).href("folder"), &name(target)));
            (
                format!("{shown} → {}", to.as_deref().unwrap_or("outside this share")),
                "link".into(),
                String::new(),
            )
        }
        (kind, None) => (shown, kind_word(kind).into(), String::new()),
    };
    let label = escape(&text::escape::bytes(&entry.name));
    let tick = visit
        .can_download()
        .then(|| format!("<input type=\"checkbox\" {} aria-label=\"{label}\">", field("name", &entry.name)));
    let state = match entry.fault {
        Some(_) => " <span class=\"tag warn\">incomplete</span>",
        None if is_skipped_mount(visit, folder, entry) => " <span class=\"tag warn\">not saved</span>",
        None => "",
    };
    vec![format!("{}{title}{state}", tick.unwrap_or_default()), size, local_time(entry.mtime, MINUTE), action]
}

/// True for a mount point that the backup did not enter.
fn is_skipped_mount(visit: &PageRequest<'_>, folder: &BrowseLocation<'_>, entry: &TreeEntry) -> bool {
    let read = || visit.reading.repository.read_directory(&entry.chunks);
    entry.kind == EntryKind::Dir
        && folder.shown.snapshot.records_exclusions()
        && visit.site.sizes.known(entry) == Some(0)
        && !entry.chunks.indirect
        && read().is_ok_and(|(entries, left_out)| entries.is_empty() && left_out.rest)
}

/// Where on the site a link in `folder` points.
fn destination(visit: &PageRequest<'_>, folder: &BrowseLocation<'_>, target: &[u8]) -> Option<SnapPath> {
    let start =
        if target.starts_with(b"/") { SnapPath::default() } else { visit.site.host_path(&folder.path) };
    let path = target.split(|byte| *byte == b'/').fold(start, |path, step| match step {
        b"" | b"." => path,
        b".." => path.parent(),
        name => path.child(name),
    });
    path.below(&visit.site.host_path(&SnapPath::default()))
}
