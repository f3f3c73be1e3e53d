//! The entries of a folder, a page at a time, with checkboxes to select entries for an archive.

use engine::base::hex::percent_encode;
use engine::browse::archive::ArchiveOmissions;
use engine::browse::directory::DirectoryReader;
use engine::browse::path::SnapPath;
use engine::browse::row::kind_name;
use engine::repo::tree::{EntryKind, TreeEntry};
use engine::text::figure::note;
use engine::text::html::escape;
use engine::text::{self, format};
use hyper::StatusCode;

use crate::pages::layout::{self, MINUTE_FORMAT, ROWS_MAX, link, local_time, name_html};
use crate::pages::versions;
use crate::query::input_attributes;
use crate::request::{BrowseLocation, HtmlPage, PageRequest, PathTarget, PortalError};

pub(crate) fn page(request: &PageRequest<'_>) -> Result<HtmlPage, PortalError> {
    let location = if request.query.has("path") {
        request.location()?
    } else {
        common_source_folder(request, request.location()?)?
    };
    let (tree, fault) = match request.resolve(&location)? {
        PathTarget::Folder { tree, fault } => (tree, fault),
        PathTarget::Other(_) => return versions::page(request, &location),
        PathTarget::Missing => {
            let body = format!(
                "<p>This snapshot does not contain this path. {}</p>",
                link(&location.href("versions"), "Show snapshots that do")
            );
            return Ok(HtmlPage {
                status: StatusCode::NOT_FOUND,
                ..layout::location_page(request, &location, "folder", &body)
            });
        }
    };
    let directory = DirectoryReader::open(&request.browse_context, &location.path.to_bytes(), &tree)?;
    let from = request.query.bytes("from");
    let mut entries = directory.entries_from(from, ROWS_MAX + 1)?;
    let href =
        |first: &TreeEntry| format!("{}&amp;from={}", location.href("folder"), percent_encode(&first.name));
    let (previous, next) =
        (directory.entries_before(from, ROWS_MAX)?.last().map(href), entries.get(ROWS_MAX).map(href));
    entries.truncate(ROWS_MAX);
    let is_single_page = previous.is_none() && next.is_none();
    if is_single_page {
        entries.sort_by_cached_key(|one| {
            (one.kind != EntryKind::Dir, String::from_utf8_lossy(&one.name).to_lowercase())
        });
    }
    request.site.count_sizes(&entries);
    let mut omissions = ArchiveOmissions::default();
    layout::add_omissions_at(&location, b"", fault.as_deref(), &mut omissions);
    omissions.add_skipped_entries(&directory, b"", &location.site_snapshot.snapshot)?;
    let mut body = layout::list_omissions(&omissions) + &listing(request, &location, &entries);
    if !is_single_page {
        body.push_str(&format!(
            "{}<form action=\"folder\" class=\"row\">{}<label>Jump to name <input name=\"from\"></label><button>Go</button></form>",
            layout::pager(previous, next),
            layout::location_fields(&location),
        ));
    }
    let omitted = directory.omitted_entries()?;
    if !omitted.excluded.is_empty() {
        let names: Vec<String> =
            omitted.excluded.iter().take(ROWS_MAX).map(|one| text::escape::bytes(one)).collect();
        body.push_str(&note(&format!("Excluded from the backup: {}", names.join(", "))));
    }
    body.push_str(&layout::restore_command(request, &location));
    Ok(layout::location_page(request, &location, "folder", &body))
}

/// The deepest folder that has all sources of the snapshot.
fn common_source_folder<'a>(
    request: &PageRequest<'a>,
    root: BrowseLocation<'a>,
) -> Result<BrowseLocation<'a>, PortalError> {
    let sources = &root.site_snapshot.sources;
    let mut location = root.at(sources.first().cloned().unwrap_or_default());
    while !sources.iter().all(|source| source.strip_prefix(&location.path).is_some())
        || !matches!(request.resolve(&location)?, PathTarget::Folder { .. })
    {
        location.path = location.path.parent();
    }
    Ok(location)
}

fn listing(request: &PageRequest<'_>, location: &BrowseLocation<'_>, entries: &[TreeEntry]) -> String {
    if entries.is_empty() {
        return "<p>There is nothing here.</p>".into();
    }
    let has_all_sizes = entries.iter().all(|one| request.site.sizes.cached_size(one).is_some());
    let mut table = layout::table(
        &["Name", "Size", "Modified", ""],
        entries.iter().map(|entry| row(request, location, entry)),
    );
    table.extend(
        (!has_all_sizes)
            .then(|| note("Sizes shown as … are not calculated yet. Reload the page to see them.")),
    );
    if !request.can_download() {
        return table;
    }
    format!(
        "<form method=\"post\" action=\"download\">{}<p class=\"row\"><span>Download the whole folder, or the selected entries:</span>\
         <span><button name=\"as\" value=\"zip\">As zip</button> <button name=\"as\" value=\"tar\">As tar</button></span></p>{table}</form>",
        layout::location_fields(location),
    )
}

fn row(request: &PageRequest<'_>, folder: &BrowseLocation<'_>, entry: &TreeEntry) -> Vec<String> {
    let (location, shown_name) = (folder.at(folder.path.child(&entry.name)), name_html(&entry.name));
    let size = request.site.sizes.cached_size(entry).map_or("…".into(), format::size);
    let (title, size, action) = match (entry.kind, &entry.target) {
        (EntryKind::Dir, _) => {
            (link(&location.href("folder"), &format!("<b>{shown_name}/</b>")), size, String::new())
        }
        (EntryKind::File, _) => {
            (link(&location.href("versions"), &shown_name), size, layout::download_link(request, &location))
        }
        (_, Some(target)) => {
            let to = link_destination(request, folder, target)
                .map(|path| link(&folder.at(path).href("folder"), &name_html(target)));
            (
                format!("{shown_name} → {}", to.as_deref().unwrap_or("outside this share")),
                "link".into(),
                String::new(),
            )
        }
        (kind, None) => (shown_name, kind_name(kind).into(), String::new()),
    };
    let label = escape(&text::escape::bytes(&entry.name));
    let checkbox = request.can_download().then(|| {
        format!("<input type=\"checkbox\" {} aria-label=\"{label}\">", input_attributes("name", &entry.name))
    });
    let state = match entry.fault {
        Some(_) => " <span class=\"tag warn\">incomplete</span>",
        None if is_skipped_mount(request, folder, entry) => " <span class=\"tag warn\">not saved</span>",
        None => "",
    };
    vec![
        format!("{}{title}{state}", checkbox.unwrap_or_default()),
        size,
        local_time(entry.mtime, MINUTE_FORMAT),
        action,
    ]
}

/// True for a mount point that the backup did not enter.
fn is_skipped_mount(request: &PageRequest<'_>, folder: &BrowseLocation<'_>, entry: &TreeEntry) -> bool {
    let read = || request.browse_context.repository.read_directory(&entry.chunks);
    entry.kind == EntryKind::Dir
        && folder.site_snapshot.snapshot.records_exclusions()
        && request.site.sizes.cached_size(entry) == Some(0)
        && !entry.chunks.indirect
        && read().is_ok_and(|(entries, left_out)| entries.is_empty() && left_out.excludes_all_others)
}

/// Where on the site a link in `folder` points.
fn link_destination(
    request: &PageRequest<'_>,
    folder: &BrowseLocation<'_>,
    target: &[u8],
) -> Option<SnapPath> {
    let start =
        if target.starts_with(b"/") { SnapPath::default() } else { request.site.host_path(&folder.path) };
    let path = target.split(|byte| *byte == b'/').fold(start, |path, step| match step {
        b"" | b"." => path,
        b".." => path.parent(),
        name => path.child(name),
    });
    path.strip_prefix(&request.site.host_path(&SnapPath::default()))
}
