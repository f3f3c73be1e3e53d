//! Keeps a replay out of the directories that its WAL names.
//!
//! The record of `CREATE TABLESPACE` has an absolute path. A server that replays it takes over whatever is there, which
//! may be the files of the original; version 12 deletes them first. No setting prevents that. So the record is turned
//! into a no-op, and the caller creates the tablespace's link itself.
//!
//! Only the record's kind and checksum change. They share eight aligned bytes, which no page divides, and the
//! checksum is linear, so the change is the same for every record and undoes itself.

use std::collections::BTreeSet;

use crate::repo::wal::control::crc32c;
use crate::repo::wal::name::Lsn;
use crate::repo::wal::records::WalSegmentHeader;

/// Offset of the kind in a record: its flags, then its resource manager.
const KIND_OFFSET: u64 = 16;
const CREATE_KIND: [u8; 2] = [0x00, 5];
const NOOP_KIND: [u8; 2] = [0x20, 0];

/// The records that are hidden from one replay, by the position of their kind.
#[derive(Clone, Debug, Default)]
pub struct MaskedRecords(BTreeSet<u64>);

impl MaskedRecords {
    /// Adds the record that begins at `start`, in a log whose segments are like that of `header`.
    pub fn add(&mut self, start: Lsn, header: &WalSegmentHeader) {
        self.0.insert(header.position_in(start, KIND_OFFSET));
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Masks the records in `segment`; returns whether there were any.
    pub fn mask(&self, segment: &mut [u8]) -> bool {
        self.toggle_kind(segment, CREATE_KIND)
    }

    /// The reverse of `mask`, for a segment that may be archived or sent to a standby.
    pub fn unmask(&self, segment: &mut [u8]) -> bool {
        self.toggle_kind(segment, NOOP_KIND)
    }

    fn toggle_kind(&self, segment: &mut [u8], from: [u8; 2]) -> bool {
        let Some(WalSegmentHeader { start, .. }) = WalSegmentHeader::of(segment) else { return false };
        let kind = [CREATE_KIND[0] ^ NOOP_KIND[0], CREATE_KIND[1] ^ NOOP_KIND[1], 0, 0];
        let difference = [kind, (crc32c(&kind) ^ crc32c(&[0; 4])).to_le_bytes()].concat();
        let mut has_changed = false;
        for position in self.0.range(start.0..start.0 + segment.len() as u64) {
            let word = &mut segment[(position - start.0) as usize..][..8];
            if [word[0] & 0xF0, word[1]] == from {
                word.iter_mut().zip(&difference).for_each(|(byte, change)| *byte ^= change);
                has_changed = true;
            }
        }
        has_changed
    }
}
