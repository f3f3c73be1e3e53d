//! Streams chosen entries of a directory as a tar or zip archive that is either complete or visibly truncated.
//!
//! `dump` fills what is lost with zeros, and has an exit status to say so. Whoever gets one of these archives
//! sees nothing but the archive, so the first damage ends it, without the records that would complete it.

pub(super) mod members;
mod zipping;

use std::cell::Cell;
use std::io::{self, Write};

pub use self::zipping::portable_name;
use crate::browse::archive::members::{Member, Members};
use crate::browse::archive::zipping::Zip;
use crate::browse::cat::{browse_error, note_log};
use crate::browse::content::{Body, write_zeros};
use crate::browse::directory::Directory;
use crate::browse::error::BrowseError;
use crate::browse::path::SnapPath;
use crate::browse::reading::Reading;
use crate::browse::stream::{self, Feeder, Output};
use crate::browse::tar_header::{end_blocks, member_header, padding_len};
use crate::browse::walk::{Step, Visitor, walk_below};
use crate::repo::snapshot::Snapshot;
use crate::repo::tree::lookup::show;
use crate::repo::tree::sqlite::main_of;
use crate::repo::tree::{ChunkList, Entry, EntryKind};

/// Maximum number of omissions listed by name; all are counted.
const NAMED_MAX: usize = 100;
pub const SAVED_IN_PART: &str = "this backup was not set up to save all of it";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Tar,
    Zip,
}

/// What goes into an archive. Members are named by their paths below `tree`.
pub struct Selection {
    pub tree: ChunkList,
    /// Entries of `tree`, each once; `None` for all.
    pub entries: Option<Vec<Entry>>,
}

/// What an archive would lack although nothing is damaged.
#[derive(Debug, Default)]
pub struct Gaps {
    pub count: u64,
    /// The first ones: a path, and what is wrong with it.
    pub named: Vec<(String, String)>,
}

impl Gaps {
    pub fn add(&mut self, path: &[u8], why: &str) {
        self.count += 1;
        if self.named.len() < NAMED_MAX {
            let name = if path.is_empty() {
                "This folder".into()
            } else {
                show(path.strip_prefix(b"/").unwrap_or(path))
            };
            self.named.push((name, why.to_owned()));
        }
    }

    /// Adds what the directory `path` of `snapshot` lacks, except for what was excluded by a rule.
    pub fn add_left_out(
        &mut self,
        directory: &Directory<'_>,
        path: &[u8],
        snapshot: &Snapshot,
    ) -> Result<(), BrowseError> {
        let left_out = directory.left_out()?;
        for name in &left_out.unread {
            self.add(&[path, b"/", name].concat(), "the backup could not read it");
        }
        if left_out.rest && snapshot.knows_left_out() && directory.find(b"CACHEDIR.TAG")?.is_none() {
            self.add(path, SAVED_IN_PART);
        }
        Ok(())
    }
}

impl Selection {
    /// Reads all trees, and no contents but the first bytes of SQLite's logs.
    pub fn survey(
        &self,
        reading: &Reading<'_>,
        snapshot: &Snapshot,
        format: Format,
    ) -> Result<Gaps, BrowseError> {
        let mut gaps = Gaps::default();
        if self.entries.is_none() {
            gaps.add_left_out(&Directory::open(reading, b"", &self.tree)?, b"", snapshot)?;
        }
        let chosen = || self.entries.iter().flatten();
        for file in chosen().filter(|one| one.kind == EntryKind::File && one.fault.is_none()) {
            if !chosen().any(|log| main_of(&log.name) == Some(&file.name)) {
                let mut noted = file.clone();
                note_log(reading, &self.tree, &SnapPath::default().child(&file.name), &mut noted)?;
                noted.fault.iter().for_each(|why| gaps.add(&file.name, why));
            }
        }
        self.walk(reading, &mut |path: &[u8], entry: &mut Entry| {
            entry.fault.iter().for_each(|why| gaps.add(path, why));
            if entry.kind == EntryKind::Dir {
                gaps.add_left_out(&Directory::open(reading, path, &entry.chunks)?, path, snapshot)?;
            }
            // A socket is of no use without its program, which makes it again.
            if format == Format::Zip && !zipping::holds(entry) && entry.kind != EntryKind::Socket {
                gaps.add(path, "a zip archive cannot hold it, but a tar archive can");
            }
            Ok(Step::Into)
        })?;
        Ok(gaps)
    }

    /// The same selection always gives the same bytes.
    pub fn write(
        &self,
        reading: &Reading<'_>,
        format: Format,
        out: &mut dyn Write,
    ) -> Result<(), BrowseError> {
        match format {
            Format::Tar => self.pack(reading, Tar { out, padding_bytes: 0 }),
            Format::Zip => self.pack(reading, Zip::new(out, &Cell::new(true))),
        }
    }

    fn pack<P: Packer>(&self, reading: &Reading<'_>, mut packer: P) -> Result<(), BrowseError> {
        let feed = |feeder: &mut Feeder<'_, Member>| {
            let mut members = Members::new(reading, feeder, P::HAS_HARD_LINKS);
            self.walk(reading, &mut |path: &[u8], entry: &mut Entry| members.feed(path, entry))
        };
        let mut open: Option<(Member, Body)> = None;
        stream::run(reading, feed, |output| match (output, &mut open) {
            (Output::Mark(member), open) => {
                close(open.take(), packer.contents())?;
                packer.begin(&member).map_err(BrowseError::Output)?;
                let body = Body::new(&member.entry);
                *open = has_contents(&member).then_some((member, body));
                Ok(())
            }
            (Output::Chunk(bytes), Some((file, body))) => body
                .write(&bytes, packer.contents())
                .map_err(|error| browse_error(error, &file.path, &file.entry)),
            (Output::Lost(_, source), Some((file, _))) => {
                Err(BrowseError::Read { path: show(&file.path), source })
            }
            // Only files have chunks.
            (_, None) => Ok(()),
        })?;
        close(open, packer.contents())?;
        packer.finish().map_err(BrowseError::Output)
    }

    fn walk(&self, reading: &Reading<'_>, visitor: &mut dyn Visitor) -> Result<(), BrowseError> {
        let Some(entries) = &self.entries else {
            return walk_below(reading, &mut Vec::new(), &self.tree, None, visitor);
        };
        for entry in entries {
            let mut path = [b"/", &entry.name[..]].concat();
            visitor.entry(&path, &mut entry.clone())?;
            if entry.kind == EntryKind::Dir {
                walk_below(reading, &mut path, &entry.chunks, None, visitor)?;
            }
        }
        Ok(())
    }
}

fn has_contents(member: &Member) -> bool {
    member.entry.kind == EntryKind::File && member.link_to.is_none()
}

fn close(open: Option<(Member, Body)>, out: &mut dyn Write) -> Result<(), BrowseError> {
    let Some((Member { path, entry, .. }, mut body)) = open else { return Ok(()) };
    match body.finish(out).map_err(|error| browse_error(error, &path, &entry))? {
        0 => Ok(()),
        missing => {
            Err(BrowseError::Length { path: show(&path), expected: entry.size, actual: entry.size - missing })
        }
    }
}

/// The records of one format. Dropping a packer writes nothing.
trait Packer {
    const HAS_HARD_LINKS: bool;

    fn begin(&mut self, member: &Member) -> io::Result<()>;
    fn contents(&mut self) -> &mut dyn Write;
    fn finish(self) -> io::Result<()>;
}

struct Tar<'a> {
    out: &'a mut dyn Write,
    /// The padding to write after the current member.
    padding_bytes: u64,
}

impl Packer for Tar<'_> {
    const HAS_HARD_LINKS: bool = true;

    fn begin(&mut self, member: &Member) -> io::Result<()> {
        write_zeros(self.padding_bytes, self.out)?;
        self.padding_bytes = if has_contents(member) { padding_len(member.entry.size) } else { 0 };
        self.out.write_all(
            &member_header(&member.path, &member.entry, member.link_to.as_deref()).unwrap_or_default(),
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
