//! Adds the WAL that is written during a base backup to its files.
//!
//! Finished segments are stored as the backup goes, and its slot moves on. So a backup that takes all night does
//! not fill the server's disk.

use std::io;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use engine::repo::snapshot::attachment::{ContributeError, Fill, Sink};
use engine::repo::wal::name::{File, Lsn};
use engine::repo::wal::object::FILE_MAX_BYTES;
use engine::repo::wal::records::Header;
use engine::sys::file::read_bounded;
use engine::sys::stat::{FileKind, Stat};

use crate::client::fault;
use crate::cluster::save::Saving;
use crate::manifest::layout::DATA;

/// How often to check for finished segments.
const LOOK: Duration = Duration::from_secs(5);

struct Slice<'a>(&'a [u8]);

impl Fill for Slice<'_> {
    fn fill(&mut self, onto: &mut Vec<u8>, max_bytes: usize) -> io::Result<usize> {
        let (now, rest) = self.0.split_at(self.0.len().min(max_bytes));
        onto.extend_from_slice(now);
        self.0 = rest;
        Ok(now.len())
    }
}

/// Stores `bytes` as a file of the data directory whose metadata are `top`.
pub fn put_bytes(sink: &mut dyn Sink, path: &str, top: &Stat, bytes: &[u8]) -> Result<u64, ContributeError> {
    let stat =
        Stat { kind: FileKind::File, mode12: top.mode12 & 0o640, size: bytes.len() as u64, ..top.clone() };
    sink.put_live(path.as_bytes(), &stat, &mut Slice(bytes)).map_err(fault(path))
}

pub struct HeldLog {
    directory: PathBuf,
    top: Stat,
    /// The number of the first segment that is not stored yet.
    next: u64,
    looked: Instant,
    /// The files that are stored.
    names: Vec<String>,
    bytes: u64,
}

impl HeldLog {
    pub fn new(saving: &Saving<'_>, start: Lsn, top: &Stat) -> Result<Self, ContributeError> {
        let layout = &saving.layout;
        let inside = layout.log.clone().unwrap_or_else(|| layout.data.join("pg_wal"));
        let directory = layout.outside(&inside).ok_or_else(|| {
            ContributeError(format!("the log in {} lies in no volume of the container", inside.display()))
        })?;
        let next = start.0 >> saving.facts.size_bits();
        Ok(Self { directory, top: top.clone(), next, looked: Instant::now(), names: Vec::new(), bytes: 0 })
    }

    /// Stores the segments that the server has finished, if the poll interval has passed.
    pub fn keep_up(&mut self, saving: &mut Saving<'_>) -> Result<(), ContributeError> {
        if self.looked.elapsed() < LOOK {
            return Ok(());
        }
        // The end of a standby's backup may lie before what the standby has replayed.
        let written: Lsn = saving.session.json(
            "SELECT to_json(CASE WHEN pg_is_in_recovery() THEN min_recovery_end_lsn \
             ELSE pg_current_wal_flush_lsn() END::text) FROM pg_control_recovery()",
        )?;
        let size_bits = saving.facts.size_bits();
        let is_due = self.next < written.segment_before(size_bits);
        self.store_before(saving, written.segment_before(size_bits))?;
        if let Some(slot) = saving.slot.as_ref().filter(|_| is_due) {
            let kept = Lsn(self.next << size_bits);
            saving.session.attempt(&format!("SELECT pg_replication_slot_advance('{slot}', '{kept}')"))?;
        }
        self.looked = Instant::now();
        Ok(())
    }

    /// Stores the rest, up to `end`, and the histories of timelines. Returns the size of all.
    pub fn finish(&mut self, saving: &mut Saving<'_>, end: Lsn) -> Result<u64, ContributeError> {
        self.store_before(saving, end.segment_before(saving.facts.size_bits()) + 1)?;
        for (name, _) in self.files()?.into_iter().filter(|(_, file)| matches!(file, File::History(_))) {
            let text =
                read_bounded(&self.directory.join(&name), FILE_MAX_BYTES).map_err(|error| error.source);
            self.put(saving, name.clone(), &text.map_err(fault(&name))?)?;
        }
        // A server that is started on these files must not archive them again.
        let marks = format!("{DATA}/pg_wal/archive_status");
        saving.sink.put_directory(marks.as_bytes(), &self.top).map_err(fault(&marks))?;
        for name in &self.names {
            put_bytes(saving.sink, &format!("{marks}/{name}.done"), &self.top, b"")?;
        }
        Ok(self.bytes)
    }

    fn files(&self) -> Result<Vec<(String, File)>, ContributeError> {
        let entries = self.directory.read_dir().map_err(fault(self.directory.display().to_string()))?;
        let names = entries.flatten().filter_map(|entry| entry.file_name().into_string().ok());
        Ok(names.filter_map(|name| File::parse(&name).map(|file| (name, file))).collect())
    }

    fn store_before(&mut self, saving: &mut Saving<'_>, end: u64) -> Result<(), ContributeError> {
        let (files, size_bits) = (self.files()?, saving.facts.size_bits());
        for number in self.next..end {
            let is_it =
                |file: &File| matches!(file, File::Segment(place) if place.number(size_bits) == number);
            // A standby may have followed a new timeline. The name of a recycled file may be that of any.
            let mut names: Vec<&String> =
                files.iter().filter(|(_, file)| is_it(file)).map(|(name, _)| name).collect();
            names.sort();
            let read = |name: &String| {
                let path = self.directory.join(name);
                let segment = read_bounded(&path, FILE_MAX_BYTES).ok().filter(|_| path.exists())?;
                (Header::of(&segment)?.start.0 == number << size_bits).then(|| (name.clone(), segment))
            };
            let Some((name, segment)) = names.into_iter().rev().find_map(read) else {
                let limit =
                    if saving.slot.is_some() { "max_slot_wal_keep_size" } else { "max_replication_slots" };
                let (position, directory) = (Lsn(number << size_bits), self.directory.display());
                return Err(ContributeError(format!(
                    "the WAL from {position} on, which this backup needs, is gone from {directory}; raise {limit}"
                )));
            };
            self.put(saving, name, &segment)?;
            self.next = number + 1;
        }
        Ok(())
    }

    fn put(&mut self, saving: &mut Saving<'_>, name: String, contents: &[u8]) -> Result<(), ContributeError> {
        self.bytes += put_bytes(saving.sink, &format!("{DATA}/pg_wal/{name}"), &self.top, contents)?;
        self.names.push(name);
        Ok(())
    }
}
