//! Adds the WAL that is written during a base backup to its files.
//!
//! Finished segments are stored as the backup goes, and its slot moves on. So a backup that takes all night does
//! not fill the server's disk.

use std::io;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use engine::repo::snapshot::attachment::{AttachmentSink, ContentSource, ContributeError};
use engine::repo::wal::name::{Lsn, WalFile};
use engine::repo::wal::object::FILE_MAX_BYTES;
use engine::repo::wal::records::WalSegmentHeader;
use engine::sys::file::read_bounded;
use engine::sys::stat::{FileKind, Stat};

use crate::client::io_context;
use crate::cluster::save::BaseBackupWriter;
use crate::manifest::layout::DATA;

/// How often to check for finished segments.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

struct SliceFill<'a>(&'a [u8]);

impl ContentSource for SliceFill<'_> {
    fn fill(&mut self, onto: &mut Vec<u8>, max_bytes: usize) -> io::Result<usize> {
        let (now, rest) = self.0.split_at(self.0.len().min(max_bytes));
        onto.extend_from_slice(now);
        self.0 = rest;
        Ok(now.len())
    }
}

/// Stores `bytes` as a file in the data directory; `top` is that directory's metadata.
pub(crate) fn put_bytes(
    sink: &mut dyn AttachmentSink,
    path: &str,
    top: &Stat,
    bytes: &[u8],
) -> Result<u64, ContributeError> {
    let stat =
        Stat { kind: FileKind::File, mode12: top.mode12 & 0o640, size: bytes.len() as u64, ..top.clone() };
    sink.put_live(path.as_bytes(), &stat, &mut SliceFill(bytes)).map_err(io_context(path))
}

pub(crate) struct WalCollector {
    directory: PathBuf,
    top: Stat,
    /// The number of the first segment that is not stored yet.
    next: u64,
    last_poll: Instant,
    /// The files that are stored.
    names: Vec<String>,
    bytes: u64,
}

impl WalCollector {
    pub(crate) fn new(
        writer: &BaseBackupWriter<'_>,
        start: Lsn,
        top: &Stat,
    ) -> Result<Self, ContributeError> {
        let layout = &writer.layout;
        let inside = layout.log.clone().unwrap_or_else(|| layout.data.join("pg_wal"));
        let directory = layout.to_host_path(&inside).ok_or_else(|| {
            ContributeError(format!("the WAL directory {} is not in any of the container's volumes", inside.display()))
        })?;
        let next = start.0 >> writer.facts.size_bits();
        Ok(Self { directory, top: top.clone(), next, last_poll: Instant::now(), names: Vec::new(), bytes: 0 })
    }

    /// Stores the segments that the server has finished, if the poll interval has passed.
    pub(crate) fn store_finished(
        &mut self,
        writer: &mut BaseBackupWriter<'_>,
    ) -> Result<(), ContributeError> {
        if self.last_poll.elapsed() < POLL_INTERVAL {
            return Ok(());
        }
        // The end of a standby's backup may be before what the standby has replayed.
        let written: Lsn = writer.session.query_json(
            "SELECT to_json(CASE WHEN pg_is_in_recovery() THEN min_recovery_end_lsn \
             ELSE pg_current_wal_flush_lsn() END::text) FROM pg_control_recovery()",
        )?;
        let size_bits = writer.facts.size_bits();
        let is_due = self.next < written.segment_before(size_bits);
        self.store_before(writer, written.segment_before(size_bits))?;
        if let Some(slot) = writer.slot.as_ref().filter(|_| is_due) {
            let kept = Lsn(self.next << size_bits);
            writer.session.try_query(&format!("SELECT pg_replication_slot_advance('{slot}', '{kept}')"))?;
        }
        self.last_poll = Instant::now();
        Ok(())
    }

    /// Stores the remaining segments up to `end`, and the timeline history files. Returns the total size.
    pub(crate) fn finish(
        &mut self,
        writer: &mut BaseBackupWriter<'_>,
        end: Lsn,
    ) -> Result<u64, ContributeError> {
        self.store_before(writer, end.segment_before(writer.facts.size_bits()) + 1)?;
        for (name, _) in self.files()?.into_iter().filter(|(_, file)| matches!(file, WalFile::History(_))) {
            let text =
                read_bounded(&self.directory.join(&name), FILE_MAX_BYTES).map_err(|error| error.source);
            self.put(writer, name.clone(), &text.map_err(io_context(&name))?)?;
        }
        // A server that is started on these files must not archive them again.
        let marks = format!("{DATA}/pg_wal/archive_status");
        writer.sink.put_directory(marks.as_bytes(), &self.top).map_err(io_context(&marks))?;
        for name in &self.names {
            put_bytes(writer.sink, &format!("{marks}/{name}.done"), &self.top, b"")?;
        }
        Ok(self.bytes)
    }

    fn files(&self) -> Result<Vec<(String, WalFile)>, ContributeError> {
        let entries = self.directory.read_dir().map_err(io_context(self.directory.display().to_string()))?;
        let names = entries.flatten().filter_map(|entry| entry.file_name().into_string().ok());
        Ok(names.filter_map(|name| WalFile::parse(&name).map(|file| (name, file))).collect())
    }

    fn store_before(&mut self, writer: &mut BaseBackupWriter<'_>, end: u64) -> Result<(), ContributeError> {
        let (files, size_bits) = (self.files()?, writer.facts.size_bits());
        for number in self.next..end {
            let is_it =
                |file: &WalFile| matches!(file, WalFile::Segment(place) if place.number(size_bits) == number);
            // A standby may have followed a new timeline. A recycled file may be named after any timeline.
            let mut names: Vec<&String> =
                files.iter().filter(|(_, file)| is_it(file)).map(|(name, _)| name).collect();
            names.sort();
            let read = |name: &String| {
                let path = self.directory.join(name);
                let segment = read_bounded(&path, FILE_MAX_BYTES).ok().filter(|_| path.exists())?;
                (WalSegmentHeader::of(&segment)?.start.0 == number << size_bits)
                    .then(|| (name.clone(), segment))
            };
            let Some((name, segment)) = names.into_iter().rev().find_map(read) else {
                let limit =
                    if writer.slot.is_some() { "max_slot_wal_keep_size" } else { "max_replication_slots" };
                let (position, directory) = (Lsn(number << size_bits), self.directory.display());
                return Err(ContributeError(format!(
                    "the WAL from {position} on, which this backup needs, is missing from {directory}; raise {limit}"
                )));
            };
            self.put(writer, name, &segment)?;
            self.next = number + 1;
        }
        Ok(())
    }

    fn put(
        &mut self,
        writer: &mut BaseBackupWriter<'_>,
        name: String,
        contents: &[u8],
    ) -> Result<(), ContributeError> {
        self.bytes += put_bytes(writer.sink, &format!("{DATA}/pg_wal/{name}"), &self.top, contents)?;
        self.names.push(name);
        Ok(())
    }
}
