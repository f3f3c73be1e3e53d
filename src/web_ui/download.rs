//! Decides what a download consists of, and what it is called. If the backup itself has gaps there, the visitor
//! is asked first, and the name says so.

use std::collections::BTreeSet;
use std::io::Write;

use engine::browse::archive::{Format, Gaps, Selection, portable_name};
use engine::browse::cat::{note_log, write_file};
use engine::browse::directory::Directory;
use engine::browse::error::BrowseError;
use engine::browse::reading::{Reading, root_of};
use engine::repo::tree::{Entry, EntryKind};
use engine::sys::quote;
use engine::text::{escape, format};
use hyper::StatusCode;

use crate::pages::frame::{self, gaps_at, list_gaps};
use crate::query::hidden;
use crate::visit::{NO_CONTENTS, Occupant, Page, Refusal, Spot, Visit};

/// Well above the rows of a page.
const CHOSEN_MAX: usize = 1000;
/// Leaves room for what we add, and for the suffix that a browser adds to a partial download.
const NAME_MAX_BYTES: usize = 210;

pub struct Download {
    pub file_name: String,
    /// What it is, for the log.
    pub subject: String,
    contents: Contents,
}

enum Contents {
    File(Box<Entry>),
    Archive(Selection, Format),
}

impl Download {
    /// The download that is asked for, or else a page that asks whether it is wanted in spite of its gaps.
    pub fn prepare(visit: &Visit<'_>) -> Result<Result<Self, Page>, Refusal> {
        let spot = visit.spot()?;
        if !visit.can_download() {
            return Err(Refusal::Told(StatusCode::FORBIDDEN, NO_CONTENTS));
        }
        let (name, kind) = (portable_name(&visit.name_of(&spot), NAME_MAX_BYTES), visit.query.text("as"));
        let (contents, gaps) = match kind {
            "" => file(visit, &spot)?,
            "zip" => archive(visit, &spot, Format::Zip)?,
            "tar" => archive(visit, &spot, Format::Tar)?,
            _ => return Err(Refusal::NotFound),
        };
        if gaps.count > 0 && !visit.query.has("anyway") {
            return Ok(Err(question(visit, &spot, &gaps)));
        }
        let mark = if gaps.count > 0 { "INCOMPLETE-" } else { "" };
        let file_name = match kind {
            "" => format!("{mark}{name}"),
            _ => format!("{mark}{name}-{}.{kind}", frame::local(spot.shown.snapshot.time, "%Y-%m-%d")),
        };
        let path = quote::script(&visit.site.on_host(&spot.path).to_string());
        let names: String =
            visit.query.all("name").map(|name| format!(" {}", quote::script(&escape::bytes(name)))).collect();
        let names =
            if names.is_empty() || kind.is_empty() { String::new() } else { format!(" (only{names})") };
        let (id, host) = (spot.shown.snapshot.id.short(), &spot.shown.host);
        let subject = format!("{id}:{path}{names} of {host} as {}", quote::script(&file_name));
        Ok(Ok(Self { file_name, subject, contents }))
    }

    /// `None` for an archive.
    pub fn length_bytes(&self) -> Option<u64> {
        match &self.contents {
            Contents::File(entry) => Some(entry.size),
            Contents::Archive(..) => None,
        }
    }

    pub fn write(&self, reading: &Reading<'_>, out: &mut dyn Write) -> Result<(), BrowseError> {
        match &self.contents {
            Contents::File(entry) => write_file(reading, &entry.name, entry, out),
            Contents::Archive(selection, format) => selection.write(reading, *format, out),
        }
    }
}

fn file(visit: &Visit<'_>, spot: &Spot<'_>) -> Result<(Contents, Gaps), Refusal> {
    let mut entry = match visit.occupant(spot)? {
        Occupant::Other(entry) if entry.kind == EntryKind::File => entry,
        _ => return Err(Refusal::NotFound),
    };
    note_log(&visit.reading, &root_of(&spot.shown.snapshot)?, &spot.path, &mut entry)?;
    let mut gaps = Gaps::default();
    gaps_at(spot, &entry.name, entry.fault.as_deref(), &mut gaps);
    Ok((Contents::File(entry), gaps))
}

fn archive(visit: &Visit<'_>, spot: &Spot<'_>, format: Format) -> Result<(Contents, Gaps), Refusal> {
    let Occupant::Folder { tree, fault } = visit.occupant(spot)? else { return Err(Refusal::NotFound) };
    let names: BTreeSet<&[u8]> = visit.query.all("name").collect();
    if names.len() > CHOSEN_MAX {
        return Err(Refusal::Told(StatusCode::PAYLOAD_TOO_LARGE, "Too many entries are ticked."));
    }
    let directory = Directory::open(&visit.reading, &spot.path.to_bytes(), &tree)?;
    let find = |name: &&[u8]| directory.find(name)?.ok_or(Refusal::NotFound);
    let entries = (!names.is_empty()).then(|| names.iter().map(find).collect()).transpose()?;
    let selection = Selection { tree, entries };
    let mut gaps = selection.survey(&visit.reading, &spot.shown.snapshot, format)?;
    if names.is_empty() {
        gaps_at(spot, b"", fault.as_deref(), &mut gaps);
    }
    names.iter().for_each(|name| gaps_at(&spot.at(spot.path.child(name)), name, None, &mut gaps));
    Ok((Contents::Archive(selection, format), gaps))
}

fn question<'a>(visit: &Visit<'a>, spot: &Spot<'a>, gaps: &Gaps) -> Page {
    let again = |name| visit.query.all(name).map(move |value| hidden(name, value));
    let fields: String = ["s", "path", "as", "name"].into_iter().flat_map(again).collect();
    let body = format!(
        "<h2>This download would be incomplete</h2>{}<p>{} affected. Another snapshot may be complete.</p>\
         <form method=\"post\" action=\"download\">{fields}<button name=\"anyway\" value=\"1\">Download what there is</button></form>",
        list_gaps(gaps),
        format::counted(gaps.count, "entry is", "entries are"),
    );
    Page { status: StatusCode::CONFLICT, ..frame::of_spot(visit, spot, "folder", &body) }
}
