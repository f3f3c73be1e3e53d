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

use crate::pages::layout::{self, gaps_at, list_gaps};
use crate::query::hidden;
use crate::request::{BrowseLocation, HtmlPage, NO_CONTENTS, PageRequest, PathTarget, PortalError};

/// Maximum number of selected entries; well above the number of rows on a page.
const CHOSEN_MAX: usize = 1000;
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
    pub(crate) fn prepare(visit: &PageRequest<'_>) -> Result<Result<Self, HtmlPage>, PortalError> {
        let spot = visit.location()?;
        if !visit.can_download() {
            return Err(PortalError::Message(StatusCode::FORBIDDEN, NO_CONTENTS));
        }
        let (name, kind) = (portable_name(&visit.name_of(&spot), NAME_MAX_BYTES), visit.query.text("as"));
        let (contents, gaps) = match kind {
            "" => file(visit, &spot)?,
            "zip" => archive(visit, &spot, ArchiveFormat::Zip)?,
            "tar" => archive(visit, &spot, ArchiveFormat::Tar)?,
            _ => return Err(PortalError::NotFound),
        };
        if gaps.count > 0 && !visit.query.has("anyway") {
            return Ok(Err(confirmation_page(visit, &spot, &gaps)));
        }
        let mark = if gaps.count > 0 { "INCOMPLETE-" } else { "" };
        let file_name = match kind {
            "" => format!("{mark}{name}"),
            _ => format!("{mark}{name}-{}.{kind}", layout::local_time(spot.shown.snapshot.time, "%Y-%m-%d")),
        };
        let path = quote::for_script(&visit.site.host_path(&spot.path).to_string());
        let names: String = visit
            .query
            .all("name")
            .map(|name| format!(" {}", quote::for_script(&escape::bytes(name))))
            .collect();
        let names =
            if names.is_empty() || kind.is_empty() { String::new() } else { format!(" (only{names})") };
        let (id, host) = (spot.shown.snapshot.id.short(), &spot.shown.host);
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

    pub(crate) fn write(&self, reading: &BrowseContext<'_>, out: &mut dyn Write) -> Result<(), BrowseError> {
        match &self.contents {
            DownloadBody::File(entry) => write_file(reading, &entry.name, entry, out),
            DownloadBody::Archive(selection, format) => selection.write(reading, *format, out),
        }
    }
}

fn file(
    visit: &PageRequest<'_>,
    spot: &BrowseLocation<'_>,
) -> Result<(DownloadBody, ArchiveOmissions), PortalError> {
    let mut entry = match visit.resolve(spot)? {
        PathTarget::Other(entry) if entry.kind == EntryKind::File => entry,
        _ => return Err(PortalError::NotFound),
    };
    warn_of_sqlite_log(&visit.reading, &root_of(&spot.shown.snapshot)?, &spot.path, &mut entry)?;
    let mut gaps = ArchiveOmissions::default();
    gaps_at(spot, &entry.name, entry.fault.as_deref(), &mut gaps);
    Ok((DownloadBody::File(entry), gaps))
}

fn archive(
    visit: &PageRequest<'_>,
    spot: &BrowseLocation<'_>,
    format: ArchiveFormat,
) -> Result<(DownloadBody, ArchiveOmissions), PortalError> {
    let PathTarget::Folder { tree, fault } = visit.resolve(spot)? else { return Err(PortalError::NotFound) };
    let names: BTreeSet<&[u8]> = visit.query.all("name").collect();
    if names.len() > CHOSEN_MAX {
        return Err(PortalError::Message(StatusCode::PAYLOAD_TOO_LARGE, "Too many entries are selected."));
    }
    let directory = DirectoryReader::open(&visit.reading, &spot.path.to_bytes(), &tree)?;
    let find = |name: &&[u8]| directory.find(name)?.ok_or(PortalError::NotFound);
    let entries = (!names.is_empty()).then(|| names.iter().map(find).collect()).transpose()?;
    let selection = ArchiveSelection { tree, entries };
    let mut gaps = selection.find_omissions(&visit.reading, &spot.shown.snapshot, format)?;
    if names.is_empty() {
        gaps_at(spot, b"", fault.as_deref(), &mut gaps);
    }
    names.iter().for_each(|name| gaps_at(&spot.at(spot.path.child(name)), name, None, &mut gaps));
    Ok((DownloadBody::Archive(selection, format), gaps))
}

fn confirmation_page<'a>(
    visit: &PageRequest<'a>,
    spot: &BrowseLocation<'a>,
    gaps: &ArchiveOmissions,
) -> HtmlPage {
    let again = |name| visit.query.all(name).map(move |value| hidden(name, value));
    let fields: String = ["s", "path", "as", "name"].into_iter().flat_map(again).collect();
    let body = format!(
        "<h2>This download would be incomplete</h2>{}<p>{} affected. Another snapshot may be complete.</p>\
         <form method=\"post\" action=\"download\">{fields}<button name=\"anyway\" value=\"1\">Download anyway</button></form>",
        list_gaps(gaps),
        format::counted(gaps.count, "entry is", "entries are"),
    );
    HtmlPage { status: StatusCode::CONFLICT, ..layout::location_page(visit, spot, "folder", &body) }
}
