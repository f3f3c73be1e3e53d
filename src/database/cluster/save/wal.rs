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
use crate::manifest::layout::DATA_DIR;

/// How often to check for finished segments.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

struct SliceFill<'a>(&'a [u8]);

impl ContentSource for SliceFill<'_> {
    fn fill(&mut self, buffer: &mut Vec<u8>, max_bytes: usize) -> io::Result<usize> {
        let (head, rest) = self.0.split_at(self.0.len().min(max_bytes));
        buffer.extend_from_slice(head);
        self.0 = rest;
        Ok(head.len())
    }
}

/// Stores `bytes` as a file in the data directory; `root_stat` is that directory's metadata.
pub(crate) fn put_bytes(
    sink: &mut dyn AttachmentSink,
    path: &str,
    root_stat: &Stat,
    bytes: &[u8],
) -> Result<u64, ContributeError> {
    let stat = Stat {
        kind: FileKind::File,
        mode12: root_stat.mode12 & 0o640,
        size: bytes.len() as u64,
        ..root_stat.clone()
    };
    sink.put_live(path.as_bytes(), &stat, &mut SliceFill(bytes)).map_err(io_context(path))
}

pub(crate) struct WalCollector {
    directory: PathBuf,
    root_stat: Stat,
    /// The number of the first segment that is not stored yet.
    next_segment: u64,
    last_poll: Instant,
    /// The files that are stored.
    stored_names: Vec<String>,
    bytes: u64,
}

impl WalCollector {
    pub(crate) fn new(
        writer: &BaseBackupWriter<'_>,
        start: Lsn,
        root_stat: &Stat,
    ) -> Result<Self, ContributeError> {
        let layout = &writer.layout;
        let server_path = layout.log.clone().unwrap_or_else(|| layout.data.join("pg_wal"));
        let directory = layout.to_host_path(&server_path).ok_or_else(|| {
            ContributeError(format!(
                "the WAL directory {} is not in any of the container's volumes",
                server_path.display()
            ))
        })?;
        let next_segment = start.0 >> writer.facts.size_bits();
        Ok(Self {
            directory,
            root_stat: root_stat.clone(),
            next_segment,
            last_poll: Instant::now(),
            stored_names: Vec::new(),
            bytes: 0,
        })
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
        let written_lsn: Lsn = writer.session.query_json(
            "SELECT to_json(CASE WHEN pg_is_in_recovery() THEN min_recovery_end_lsn \
             ELSE pg_current_wal_flush_lsn() END::text) FROM pg_control_recovery()",
        )?;
        let size_bits = writer.facts.size_bits();
        let is_due = self.next_segment < written_lsn.segment_before(size_bits);
        self.store_before(writer, written_lsn.segment_before(size_bits))?;
        if let Some(slot) = writer.slot.as_ref().filter(|_| is_due) {
            let keep_from = Lsn(self.next_segment << size_bits);
            writer
                .session
                .try_query(&format!("SELECT pg_replication_slot_advance('{slot}', '{keep_from}')"))?;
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
        let status_dir = format!("{DATA_DIR}/pg_wal/archive_status");
        writer.sink.put_directory(status_dir.as_bytes(), &self.root_stat).map_err(io_context(&status_dir))?;
        for name in &self.stored_names {
            put_bytes(writer.sink, &format!("{status_dir}/{name}.done"), &self.root_stat, b"")?;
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
        for number in self.next_segment..end {
            let is_this_segment =
                |file: &WalFile| matches!(file, WalFile::Segment(place) if place.number(size_bits) == number);
            // A standby may have followed a new timeline. A recycled file may be named after any timeline.
            let mut names: Vec<&String> =
                files.iter().filter(|(_, file)| is_this_segment(file)).map(|(name, _)| name).collect();
            names.sort();
            let read = |name: &String| {
                let path = self.directory.join(name);
                let segment = read_bounded(&path, FILE_MAX_BYTES).ok().filter(|_| path.exists())?;
                (WalSegmentHeader::of(&segment)?.start.0 == number << size_bits)
                    .then(|| (name.clone(), segment))
            };
            let Some((name, segment)) = names.into_iter().rev().find_map(read) else {
                let limit_setting =
                    if writer.slot.is_some() { "max_slot_wal_keep_size" } else { "max_replication_slots" };
                let (position, directory) = (Lsn(number << size_bits), self.directory.display());
                return Err(ContributeError(format!(
                    "the WAL from {position} on, which this backup needs, is missing from {directory}; raise {limit_setting}"
                )));
            };
            self.put(writer, name, &segment)?;
            self.next_segment = number + 1;
        }
        Ok(())
    }

    fn put(
        &mut self,
        writer: &mut BaseBackupWriter<'_>,
        name: String,
        contents: &[u8],
    ) -> Result<(), ContributeError> {
        self.bytes +=
            put_bytes(writer.sink, &format!("{DATA_DIR}/pg_wal/{name}"), &self.root_stat, contents)?;
        self.stored_names.push(name);
        Ok(())
    }
}
