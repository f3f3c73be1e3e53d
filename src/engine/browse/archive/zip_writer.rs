//! Zip archives, without compression, and with names that are text on every system.

use std::cell::Cell;
use std::collections::{HashMap, HashSet};
use std::io::{self, Write};

use chrono::{Datelike as _, Local, TimeZone as _, Timelike as _};
use zip::write::{FullFileOptions, StreamWriter};
use zip::{CompressionMethod, DateTime, ZipWriter};

use crate::base::hex::percent_encode;
use crate::browse::archive::ArchiveWriter;
use crate::browse::archive::members::ArchiveMember;
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::sys::error::is_printable;

/// The longest name that file systems allow.
const NAME_MAX_BYTES: usize = 255;

/// Escapes `name` so that no system treats it as a path. Invalid UTF-8, control characters, backslashes and the
/// colon of a drive letter are written as `%FF`. A result longer than `max_bytes` is shortened in the middle.
pub fn portable_name(name: &[u8], max_bytes: usize) -> String {
    let mut text = String::with_capacity(name.len());
    for piece in name.utf8_chunks() {
        for c in piece.valid().chars() {
            // The two joiners are part of Persian words and of emoji.
            if (is_printable(c) || matches!(c, '\u{200c}' | '\u{200d}'))
                && c != '\\'
                && (c, text.len()) != (':', 1)
            {
                text.push(c);
            } else {
                text.push_str(&percent_encode(c.to_string().as_bytes()));
            }
        }
        text.push_str(&percent_encode(piece.invalid()));
    }
    if text.len() > max_bytes {
        let boundary = |at: usize| (0..=at).rfind(|at| text.is_char_boundary(*at)).unwrap_or(0);
        let middle = boundary(max_bytes / 2)..boundary(text.len() - max_bytes / 4);
        text.replace_range(middle, "…");
    }
    text
}

pub(super) fn can_store(entry: &TreeEntry) -> bool {
    matches!(entry.kind, EntryKind::File | EntryKind::Dir) || link_target(entry).is_some()
}

fn link_target(entry: &TreeEntry) -> Option<&str> {
    std::str::from_utf8(entry.target.as_ref()?).ok()
}

pub(super) struct ZipArchiveWriter<'a> {
    /// Must be dropped before `writer`, whose drop would otherwise finalise an aborted archive.
    _gate_guard: GateGuard<'a>,
    writer: ZipWriter<StreamWriter<GatedWriter<'a>>>,
    /// Directories that have another path in the archive.
    renamed_dirs: HashMap<Vec<u8>, String>,
    /// The paths whose names have a `%` or `…`: only those can collide.
    used_paths: HashSet<String>,
}

/// Forwards writes while the gate is open, and discards them afterwards.
struct GatedWriter<'a> {
    out: &'a mut dyn Write,
    is_open: &'a Cell<bool>,
}

impl Write for GatedWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.is_open.get() { self.out.write(bytes) } else { Ok(bytes.len()) }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct GateGuard<'a>(&'a Cell<bool>);

impl Drop for GateGuard<'_> {
    fn drop(&mut self) {
        self.0.set(false);
    }
}

impl<'a> ZipArchiveWriter<'a> {
    pub(super) fn new(out: &'a mut dyn Write, is_open: &'a Cell<bool>) -> Self {
        let writer = ZipWriter::new_stream(GatedWriter { out, is_open });
        Self {
            _gate_guard: GateGuard(is_open),
            writer,
            renamed_dirs: HashMap::new(),
            used_paths: HashSet::new(),
        }
    }

    fn path_of(&mut self, ArchiveMember { path, entry, .. }: &ArchiveMember) -> String {
        let parent_path = &path[..path.len() - entry.name.len()];
        let name = portable_name(&entry.name, NAME_MAX_BYTES);
        let mut text = self
            .renamed_dirs
            .get(parent_path)
            .cloned()
            .unwrap_or_else(|| String::from_utf8_lossy(parent_path).into());
        text.push_str(&name);
        while name.contains(['%', '…']) && !self.used_paths.insert(text.clone()) {
            text.push('~');
        }
        if entry.kind == EntryKind::Dir && text.as_bytes() != path {
            self.renamed_dirs.insert([&path[..], b"/"].concat(), format!("{text}/"));
        }
        text
    }
}

impl ArchiveWriter for ZipArchiveWriter<'_> {
    const HAS_HARD_LINKS: bool = false;

    fn begin(&mut self, member: &ArchiveMember) -> io::Result<()> {
        let (path, entry) = (self.path_of(member), &member.entry);
        let mut options = FullFileOptions::default()
            .compression_method(CompressionMethod::Stored)
            .unix_permissions(entry.mode & 0o777)
            .last_modified_time(local_time(entry.mtime.seconds).unwrap_or_default())
            .large_file(entry.size >= u64::from(u32::MAX));
        if let Ok(seconds) = entry.mtime.seconds.try_into() {
            options = options.with_extended_timestamp(Some(seconds), None, None)?;
        }
        match (entry.kind, link_target(entry)) {
            (EntryKind::File, _) => self.writer.start_file(path, options)?,
            (EntryKind::Dir, _) => self.writer.add_directory(path, options)?,
            (_, Some(target)) => self.writer.add_symlink(path, target, options)?,
            _ => {}
        }
        Ok(())
    }

    fn contents(&mut self) -> &mut dyn Write {
        &mut self.writer
    }

    fn finish(self) -> io::Result<()> {
        Ok(self.writer.finish().map(drop)?)
    }
}

/// `None` outside the years 1980 to 2107.
fn local_time(seconds: i64) -> Option<DateTime> {
    let time = Local.timestamp_opt(seconds, 0).single()?;
    let [month, day, hour, minute, second] =
        [time.month(), time.day(), time.hour(), time.minute(), time.second()].map(|part| part as u8);
    DateTime::from_date_and_time(time.year().try_into().ok()?, month, day, hour, minute, second).ok()
}
