//! Streams chosen entries of a directory as a tar or zip archive that is either complete or visibly truncated.
//!
//! `dump` replaces lost data with zeros and reports that in its exit status. The recipient of one of these archives
//! gets no exit status, so the first damage aborts the archive, and its end-of-archive records are not written.

pub(super) mod members;
mod zip_writer;

use std::cell::Cell;
use std::io::{self, Write};

pub use self::zip_writer::portable_name;
use crate::browse::archive::members::{ArchiveMember, MemberFeeder};
use crate::browse::archive::zip_writer::ZipArchiveWriter;
use crate::browse::browse_context::BrowseContext;
use crate::browse::cat::{browse_error, warn_of_sqlite_log};
use crate::browse::content::{ContentWriter, write_zeros};
use crate::browse::directory::DirectoryReader;
use crate::browse::error::BrowseError;
use crate::browse::path::SnapPath;
use crate::browse::stream::{self, ChunkFeeder, StreamItem};
use crate::browse::tar_header::{end_blocks, member_header, padding_len};
use crate::browse::walk::{TreeVisitor, WalkControl, walk_below};
use crate::repo::snapshot::Snapshot;
use crate::repo::tree::lookup::show;
use crate::repo::tree::sqlite::database_of_log;
use crate::repo::tree::{ChunkList, EntryKind, TreeEntry};

/// Maximum number of omissions listed by name; all are counted.
const LISTED_MAX: usize = 100;
pub const PARTIALLY_SAVED: &str = "this backup was not configured to save all of it";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArchiveFormat {
    Tar,
    Zip,
}

/// What goes into an archive. Members are named by their paths below `tree`.
pub struct ArchiveSelection {
    pub tree: ChunkList,
    /// Entries of `tree`, each once; `None` for all.
    pub entries: Option<Vec<TreeEntry>>,
}

/// Entries that would be missing from an archive for reasons other than damage.
#[derive(Debug, Default)]
pub struct ArchiveOmissions {
    pub count: u64,
    /// The first omissions, as (path, reason).
    pub listed: Vec<(String, String)>,
}

impl ArchiveOmissions {
    pub fn add(&mut self, path: &[u8], reason: &str) {
        self.count += 1;
        if self.listed.len() < LISTED_MAX {
            let name = if path.is_empty() {
                "This folder".into()
            } else {
                show(path.strip_prefix(b"/").unwrap_or(path))
            };
            self.listed.push((name, reason.to_owned()));
        }
    }

    /// Adds the entries that the backup omitted from the directory `path` of `snapshot`, unless a rule excluded them.
    pub fn add_skipped_entries(
        &mut self,
        directory: &DirectoryReader<'_>,
        path: &[u8],
        snapshot: &Snapshot,
    ) -> Result<(), BrowseError> {
        let omitted = directory.omitted_entries()?;
        for name in &omitted.unreadable {
            self.add(&[path, b"/", name].concat(), "the backup could not read it");
        }
        if omitted.excludes_all_others
            && snapshot.records_exclusions()
            && directory.find(b"CACHEDIR.TAG")?.is_none()
        {
            self.add(path, PARTIALLY_SAVED);
        }
        Ok(())
    }
}

impl ArchiveSelection {
    /// Reads all trees, and no contents but the first bytes of SQLite's logs.
    pub fn find_omissions(
        &self,
        context: &BrowseContext<'_>,
        snapshot: &Snapshot,
        format: ArchiveFormat,
    ) -> Result<ArchiveOmissions, BrowseError> {
        let mut omissions = ArchiveOmissions::default();
        if self.entries.is_none() {
            omissions.add_skipped_entries(
                &DirectoryReader::open(context, b"", &self.tree)?,
                b"",
                snapshot,
            )?;
        }
        let chosen = || self.entries.iter().flatten();
        for file in chosen().filter(|one| one.kind == EntryKind::File && one.fault.is_none()) {
            if !chosen().any(|log| database_of_log(&log.name) == Some(&file.name)) {
                let mut annotated = file.clone();
                warn_of_sqlite_log(
                    context,
                    &self.tree,
                    &SnapPath::default().child(&file.name),
                    &mut annotated,
                )?;
                annotated.fault.iter().for_each(|why| omissions.add(&file.name, why));
            }
        }
        self.walk(context, &mut |path: &[u8], entry: &mut TreeEntry| {
            entry.fault.iter().for_each(|why| omissions.add(path, why));
            if entry.kind == EntryKind::Dir {
                omissions.add_skipped_entries(
                    &DirectoryReader::open(context, path, &entry.chunks)?,
                    path,
                    snapshot,
                )?;
            }
            // Omitting a socket loses nothing: its program recreates it.
            if format == ArchiveFormat::Zip
                && !zip_writer::can_store(entry)
                && entry.kind != EntryKind::Socket
            {
                omissions.add(path, "zip cannot store this entry, but a tar archive can");
            }
            Ok(WalkControl::Descend)
        })?;
        Ok(omissions)
    }

    /// The same selection always gives the same bytes.
    pub fn write(
        &self,
        context: &BrowseContext<'_>,
        format: ArchiveFormat,
        out: &mut dyn Write,
    ) -> Result<(), BrowseError> {
        match format {
            ArchiveFormat::Tar => self.write_with(context, TarArchive { out, padding_bytes: 0 }),
            ArchiveFormat::Zip => self.write_with(context, ZipArchiveWriter::new(out, &Cell::new(true))),
        }
    }

    fn write_with<P: ArchiveWriter>(
        &self,
        context: &BrowseContext<'_>,
        mut writer: P,
    ) -> Result<(), BrowseError> {
        let feed = |feeder: &mut ChunkFeeder<'_, ArchiveMember>| {
            let mut members = MemberFeeder::new(context, feeder, P::HAS_HARD_LINKS);
            self.walk(context, &mut |path: &[u8], entry: &mut TreeEntry| members.feed(path, entry))
        };
        let mut open_member: Option<(ArchiveMember, ContentWriter)> = None;
        stream::run(context, feed, |output| match (output, &mut open_member) {
            (StreamItem::Mark(member), open) => {
                close_member(open.take(), writer.contents())?;
                writer.begin(&member).map_err(BrowseError::Output)?;
                let body = ContentWriter::new(&member.entry);
                *open = has_contents(&member).then_some((member, body));
                Ok(())
            }
            (StreamItem::Chunk(bytes), Some((file, body))) => body
                .write(&bytes, writer.contents())
                .map_err(|error| browse_error(error, &file.path, &file.entry)),
            (StreamItem::Lost(_, source), Some((file, _))) => {
                Err(BrowseError::Read { path: show(&file.path), source })
            }
            // Only files have chunks.
            (_, None) => Ok(()),
        })?;
        close_member(open_member, writer.contents())?;
        writer.finish().map_err(BrowseError::Output)
    }

    fn walk(&self, context: &BrowseContext<'_>, visitor: &mut dyn TreeVisitor) -> Result<(), BrowseError> {
        let Some(entries) = &self.entries else {
            return walk_below(context, &mut Vec::new(), &self.tree, None, visitor);
        };
        for entry in entries {
            let mut path = [b"/", &entry.name[..]].concat();
            visitor.visit_entry(&path, &mut entry.clone())?;
            if entry.kind == EntryKind::Dir {
                walk_below(context, &mut path, &entry.chunks, None, visitor)?;
            }
        }
        Ok(())
    }
}

fn has_contents(member: &ArchiveMember) -> bool {
    member.entry.kind == EntryKind::File && member.hard_link_target.is_none()
}

fn close_member(
    open_member: Option<(ArchiveMember, ContentWriter)>,
    out: &mut dyn Write,
) -> Result<(), BrowseError> {
    let Some((ArchiveMember { path, entry, .. }, mut body)) = open_member else { return Ok(()) };
    match body.finish(out).map_err(|error| browse_error(error, &path, &entry))? {
        0 => Ok(()),
        missing => Err(BrowseError::LengthMismatch {
            path: show(&path),
            expected: entry.size,
            actual: entry.size - missing,
        }),
    }
}

/// The records of one format. Dropping a packer writes nothing.
trait ArchiveWriter {
    const HAS_HARD_LINKS: bool;

    fn begin(&mut self, member: &ArchiveMember) -> io::Result<()>;
    fn contents(&mut self) -> &mut dyn Write;
    fn finish(self) -> io::Result<()>;
}

struct TarArchive<'a> {
    out: &'a mut dyn Write,
    /// The padding to write after the current member.
    padding_bytes: u64,
}

impl ArchiveWriter for TarArchive<'_> {
    const HAS_HARD_LINKS: bool = true;

    fn begin(&mut self, member: &ArchiveMember) -> io::Result<()> {
        write_zeros(self.padding_bytes, self.out)?;
        self.padding_bytes = if has_contents(member) { padding_len(member.entry.size) } else { 0 };
        self.out.write_all(
            &member_header(&member.path, &member.entry, member.hard_link_target.as_deref())
                .unwrap_or_default(),
        )
    }

    fn contents(&mut self) -> &mut dyn Write {
        self.out
    }

    fn finish(self) -> io::Result<()> {
        write_zeros(self.padding_bytes, self.out)?;
        self.out.write_all(&end_blocks())
    }
}
