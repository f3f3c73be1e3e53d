//! Decides what a download consists of, and what it is called. If the backup itself has gaps there, the visitor
//! is asked first, and the name says so.

use std::collections::BTreeSet;
use std::io::Write;

use engine::browse::archive::{ArchiveFormat, ArchiveOmissions, ArchiveSelection, portable_name};
use engine::browse::browse_context::{BrowseContext, root_of};
use engine::browse::cat::{warn_of_sqlite_log, write_file};
use engine::browse::directory::DirectoryReader;
use engine::browse::error::BrowseError;
use engine::repo::tree::{EntryKind, TreeEntry};
use engine::sys::quote;
use engine::text::{escape, format};
use hyper::StatusCode;

use crate::pages::layout::{self, add_omissions_at, list_omissions};
use crate::query::hidden_input;
use crate::request::{BrowseLocation, HtmlPage, NO_DOWNLOADS_MESSAGE, PageRequest, PathTarget, PortalError};

/// Maximum number of selected entries; well above the number of rows on a page.
const SELECTED_MAX: usize = 1000;
/// Leaves room for our own suffixes, and for the suffix that a browser adds to a partial download.
const NAME_MAX_BYTES: usize = 210;

pub(crate) struct Download {
    pub file_name: String,
    /// A description of the download, for the log.
    pub subject: String,
    contents: DownloadBody,
}

enum DownloadBody {
    File(Box<TreeEntry>),
    Archive(ArchiveSelection, ArchiveFormat),
}

impl Download {
    /// Returns the requested download, or a confirmation page if it would be incomplete.
    pub(crate) fn prepare(request: &PageRequest<'_>) -> Result<Result<Self, HtmlPage>, PortalError> {
        let location = request.location()?;
        if !request.can_download() {
            return Err(PortalError::Message(StatusCode::FORBIDDEN, NO_DOWNLOADS_MESSAGE));
        }
        let (name, kind) =
            (portable_name(&request.name_of(&location), NAME_MAX_BYTES), request.query.text("as"));
        let (contents, omissions) = match kind {
            "" => prepare_file(request, &location)?,
            "zip" => prepare_archive(request, &location, ArchiveFormat::Zip)?,
            "tar" => prepare_archive(request, &location, ArchiveFormat::Tar)?,
            _ => return Err(PortalError::NotFound),
        };
        if omissions.count > 0 && !request.query.has("anyway") {
            return Ok(Err(confirmation_page(request, &location, &omissions)));
        }
        let name_prefix = if omissions.count > 0 { "INCOMPLETE-" } else { "" };
        let file_name = match kind {
            "" => format!("{name_prefix}{name}"),
            _ => format!(
                "{name_prefix}{name}-{}.{kind}",
                layout::local_time(location.site_snapshot.snapshot.time, "%Y-%m-%d")
            ),
        };
        let path = quote::for_script(&request.site.host_path(&location.path).to_string());
        let names: String = request
            .query
            .all("name")
            .map(|name| format!(" {}", quote::for_script(&escape::bytes(name))))
            .collect();
        let names =
            if names.is_empty() || kind.is_empty() { String::new() } else { format!(" (only{names})") };
        let (id, host) = (location.site_snapshot.snapshot.id.short(), &location.site_snapshot.host);
        let subject = format!("{id}:{path}{names} of {host} as {}", quote::for_script(&file_name));
        Ok(Ok(Self { file_name, subject, contents }))
    }

    /// `None` for an archive.
    pub(crate) fn length_bytes(&self) -> Option<u64> {
        match &self.contents {
            DownloadBody::File(entry) => Some(entry.size),
            DownloadBody::Archive(..) => None,
        }
    }

    pub(crate) fn write(
        &self,
        browse_context: &BrowseContext<'_>,
        out: &mut dyn Write,
    ) -> Result<(), BrowseError> {
        match &self.contents {
            DownloadBody::File(entry) => write_file(browse_context, &entry.name, entry, out),
            DownloadBody::Archive(selection, format) => selection.write(browse_context, *format, out),
        }
    }
}

fn prepare_file(
    request: &PageRequest<'_>,
    location: &BrowseLocation<'_>,
) -> Result<(DownloadBody, ArchiveOmissions), PortalError> {
    let mut entry = match request.resolve(location)? {
        PathTarget::Other(entry) if entry.kind == EntryKind::File => entry,
        _ => return Err(PortalError::NotFound),
    };
    warn_of_sqlite_log(
        &request.browse_context,
        &root_of(&location.site_snapshot.snapshot)?,
        &location.path,
        &mut entry,
    )?;
    let mut omissions = ArchiveOmissions::default();
    add_omissions_at(location, &entry.name, entry.fault.as_deref(), &mut omissions);
    Ok((DownloadBody::File(entry), omissions))
}

fn prepare_archive(
    request: &PageRequest<'_>,
    location: &BrowseLocation<'_>,
    format: ArchiveFormat,
) -> Result<(DownloadBody, ArchiveOmissions), PortalError> {
    let PathTarget::Folder { tree, fault } = request.resolve(location)? else {
        return Err(PortalError::NotFound);
    };
    let names: BTreeSet<&[u8]> = request.query.all("name").collect();
    if names.len() > SELECTED_MAX {
        return Err(PortalError::Message(StatusCode::PAYLOAD_TOO_LARGE, "Too many entries are selected."));
    }
    let directory = DirectoryReader::open(&request.browse_context, &location.path.to_bytes(), &tree)?;
    let find = |name: &&[u8]| directory.find(name)?.ok_or(PortalError::NotFound);
    let entries = (!names.is_empty()).then(|| names.iter().map(find).collect()).transpose()?;
    let selection = ArchiveSelection { tree, entries };
    let mut omissions =
        selection.find_omissions(&request.browse_context, &location.site_snapshot.snapshot, format)?;
    if names.is_empty() {
        add_omissions_at(location, b"", fault.as_deref(), &mut omissions);
    }
    names.iter().for_each(|name| {
        add_omissions_at(&location.at(location.path.child(name)), name, None, &mut omissions)
    });
    Ok((DownloadBody::Archive(selection, format), omissions))
}

fn confirmation_page<'a>(
    request: &PageRequest<'a>,
    location: &BrowseLocation<'a>,
    omissions: &ArchiveOmissions,
) -> HtmlPage {
    let hidden_fields = |name| request.query.all(name).map(move |value| hidden_input(name, value));
    let fields: String = ["s", "path", "as", "name"].into_iter().flat_map(hidden_fields).collect();
    let body = format!(
        "<h2>This download would be incomplete</h2>{}<p>{} affected. Another snapshot may be complete.</p>\
         <form method=\"post\" action=\"download\">{fields}<button name=\"anyway\" value=\"1\">Download anyway</button></form>",
        list_omissions(omissions),
        format::pluralize(omissions.count, "entry is", "entries are"),
    );
    HtmlPage { status: StatusCode::CONFLICT, ..layout::location_page(request, location, "folder", &body) }
}
