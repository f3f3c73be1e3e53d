//! Reads `global/pg_control`, and the server limits recorded in that file and in the WAL.
//!
//! The file's first fields have not moved since version 12. The others are found from the test value for floating-point
//! numbers that follows them, and the checksum by trying each offset.

use crc_fast::{CrcAlgorithm, checksum};

use crate::repo::wal::name::Lsn;

/// Only the first sector is written atomically, so all fields are within it.
const FIELDS_MAX_BYTES: usize = 512;
const FLOAT_FORMAT_VALUE: f64 = 1_234_567.0;

pub(super) fn crc32c(bytes: &[u8]) -> u32 {
    checksum(CrcAlgorithm::Crc32Iscsi, bytes) as u32
}

pub(super) fn field<const N: usize>(bytes: &[u8], offset: usize) -> Option<[u8; N]> {
    bytes.get(offset..offset + N)?.try_into().ok()
}

fn read_u32(bytes: &[u8], offset: usize) -> Option<u32> {
    field(bytes, offset).map(u32::from_le_bytes)
}

/// The settings that a server writes to its WAL whenever they change, because a replay depends on them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServerLimits([u32; 8]);

impl ServerLimits {
    const NAMES: [&str; 8] = [
        "max_connections",
        "max_worker_processes",
        "max_wal_senders",
        "max_prepared_transactions",
        "max_locks_per_transaction",
        "wal_level",
        "wal_log_hints",
        "track_commit_timestamp",
    ];

    /// Parses the data of a parameter change record.
    pub(super) fn of_record(data: &[u8]) -> Option<Self> {
        Self::at(data, 0, [20, 24, 25])
    }

    /// `counts_offset` is where the five numbers begin; the others are the offsets of the level and the two switches.
    fn at(
        bytes: &[u8],
        counts_offset: usize,
        [level_offset, hints_offset, timestamps_offset]: [usize; 3],
    ) -> Option<Self> {
        let count = |index: usize| read_u32(bytes, counts_offset + 4 * index);
        let flag = |at: usize| bytes.get(at).copied().map(u32::from);
        let level = read_u32(bytes, level_offset)?;
        Some(Self([
            count(0)?,
            count(1)?,
            count(2)?,
            count(3)?,
            count(4)?,
            level,
            flag(hints_offset)?,
            flag(timestamps_offset)?,
        ]))
    }

    /// Each setting with its value, as a configuration file has them.
    pub fn settings(&self) -> impl Iterator<Item = (&'static str, String)> {
        Self::NAMES.into_iter().zip(self.0).map(|(name, value)| match name {
            "wal_level" => (name, if value < 2 { "replica" } else { "logical" }.to_owned()),
            _ => (name, value.to_string()),
        })
    }

    /// The settings that are higher than in `before`.
    pub fn raised_since(&self, before: &Self) -> impl Iterator<Item = (&'static str, String)> {
        let is_raised = self.0.into_iter().zip(before.0).map(|(now, then)| now > then);
        self.settings().zip(is_raised).filter_map(|(setting, is_raised)| is_raised.then_some(setting))
    }

    pub(crate) fn is_minimal(&self) -> bool {
        self.0[5] == 0
    }

    pub fn prepared_transactions(&self) -> u32 {
        self.0[3]
    }

    /// These limits, allowing at least as many prepared transactions as `earlier`.
    pub fn with_prepared_capacity_of(mut self, earlier: &Self) -> Self {
        self.0[3] = self.0[3].max(earlier.0[3]);
        self
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ControlFile {
    pub system: u64,
    /// Part of the name of the cluster's directory in a tablespace.
    pub catalog_version: u32,
    /// The position of the last checkpoint record.
    pub checkpoint: Lsn,
    pub timeline: u32,
    pub limits: ServerLimits,
}

impl ControlFile {
    /// `None` unless the checksum is valid, which it is not while the server is writing the file.
    pub fn of(bytes: &[u8]) -> Option<Self> {
        let bytes = bytes.get(..FIELDS_MAX_BYTES)?;
        let float_offset = (136..FIELDS_MAX_BYTES)
            .step_by(8)
            .find(|at| field(bytes, *at) == Some(FLOAT_FORMAT_VALUE.to_le_bytes()))?;
        (float_offset..FIELDS_MAX_BYTES)
            .step_by(4)
            .find(|at| read_u32(bytes, *at) == Some(crc32c(&bytes[..*at])))?;
        Some(Self {
            system: u64::from_le_bytes(field(bytes, 0)?),
            catalog_version: read_u32(bytes, 12)?,
            checkpoint: Lsn(u64::from_le_bytes(field(bytes, 32)?)),
            timeline: read_u32(bytes, 48)?,
            limits: ServerLimits::at(
                bytes,
                float_offset - 28,
                [float_offset - 36, float_offset - 32, float_offset - 8],
            )?,
        })
    }
}
