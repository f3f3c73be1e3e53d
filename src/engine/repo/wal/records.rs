//! Walks over the records in WAL segments, and recognises the few kinds that control a recovery.
//!
//! The layout is that of PostgreSQL's `xlog_internal.h` and `xlogrecord.h` on 64-bit little-endian machines;
//! the parts that are read here are the same from 12 to 18. Checksums are left to the server, which replays
//! the records, and must arrive at the position that was found here.

use crate::base::time::Timestamp;
use crate::repo::wal::control::{ServerLimits, field};
use crate::repo::wal::name::{Lsn, SIZE_BITS_RANGE, SegmentSummary, from_micros};

const PAGE_HEADER_BYTES: usize = 24;
const LONG_HEADER_BYTES: usize = 40;
const RECORD_HEADER_BYTES: usize = 24;
/// Flags of a page: it begins with the rest of a record; it has the long header.
const CONTINUATION_FLAG: u16 = 1;
const LONG_HEADER_FLAG: u16 = 2;
/// The length of the record of a restore point: header, length of the data, time and name.
const RESTORE_POINT_BYTES: usize = RECORD_HEADER_BYTES + 2 + 8 + 64;
/// Maximum bytes of a record that are inspected: enough for the longest path of a tablespace.
const INSPECTED_MAX_BYTES: usize = 1152;
/// Resource managers from this number on belong to extensions.
const FIRST_CUSTOM_MANAGER: u8 = 128;
/// Microseconds from 1970 to 2000, where PostgreSQL's times begin.
const EPOCH_MICROS: i64 = 946_684_800_000_000;

/// The header of a segment's first page, which identifies its cluster and position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WalSegmentHeader {
    pub system_id: u64,
    pub start: Lsn,
    pub size_bits: u32,
    page_bytes: usize,
}

impl WalSegmentHeader {
    /// `None` unless `segment` is a whole segment.
    pub fn of(segment: &[u8]) -> Option<Self> {
        let size = u32::from_le_bytes(field(segment, 32)?);
        let page_bytes = u32::from_le_bytes(field(segment, 36)?) as usize;
        let is_valid = u16::from_le_bytes(field(segment, 2)?) & LONG_HEADER_FLAG != 0
            && size as usize == segment.len()
            && size.is_power_of_two()
            && SIZE_BITS_RANGE.contains(&size.trailing_zeros())
            && page_bytes.is_power_of_two()
            && (1 << 10..=1 << 16).contains(&page_bytes);
        let start = Lsn(u64::from_le_bytes(field(segment, 8)?));
        let system_id = u64::from_le_bytes(field(segment, 24)?);
        start.0.checked_add(size.into())?;
        is_valid.then(|| Self { system_id, start, size_bits: size.trailing_zeros(), page_bytes })
    }

    /// The position of the byte `offset` of the record that begins at `start`; at most a page further on.
    pub(crate) fn position_in(&self, start: Lsn, offset: u64) -> u64 {
        let next_page = (start.0 + 1).next_multiple_of(self.page_bytes as u64);
        let is_first = next_page.trailing_zeros() >= self.size_bits;
        let header = if is_first { LONG_HEADER_BYTES } else { PAGE_HEADER_BYTES };
        start.0 + offset + if start.0 + offset < next_page { 0 } else { header as u64 }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WalRecordKind {
    /// `xid` is 0 for a transaction that was prepared.
    Commit {
        xid: u32,
        time: Timestamp,
    },
    RestorePoint {
        name: String,
        time: Timestamp,
    },
    /// A transaction is prepared, or one that was prepared is rolled back.
    Prepared {
        time: Timestamp,
    },
    /// A tablespace is created. `location` is empty for one located in `pg_tblspc` itself.
    Tablespace {
        oid: u32,
        location: Vec<u8>,
    },
    /// The server was started with other limits.
    Limits(ServerLimits),
    /// Only an extension's library can replay it.
    Custom,
    /// The rest of the segment is unused.
    Switch,
    Other,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WalRecord {
    pub start: Lsn,
    /// The position of a server that has replayed it.
    pub end: Lsn,
    pub kind: WalRecordKind,
}

/// A record that continues on the next page.
struct PartialRecord {
    start: Lsn,
    total_bytes: usize,
    remaining_bytes: usize,
    head: Vec<u8>,
}

/// Follows the records through consecutive segments. It skips the rest of a record whose beginning it has not
/// seen.
#[derive(Default)]
pub struct WalScanner {
    partial: Option<PartialRecord>,
}

impl WalScanner {
    /// Calls `on_record` for the records that end in `segment`, in order.
    pub fn scan(&mut self, segment: &[u8], mut on_record: impl FnMut(WalRecord)) {
        let Some(header) = WalSegmentHeader::of(segment) else { return };
        let segment_end = Lsn(header.start.0 + segment.len() as u64);
        let mut emit = |start: Lsn, end: u64, head: &[u8]| {
            let kind = kind_of(head).unwrap_or(WalRecordKind::Other);
            let should_continue = kind != WalRecordKind::Switch;
            on_record(WalRecord { start, end: if should_continue { Lsn(end) } else { segment_end }, kind });
            should_continue
        };
        for (number, page) in segment.chunks(header.page_bytes).enumerate() {
            let address = header.start.0 + (number * header.page_bytes) as u64;
            if self.page(page, address, &mut emit).is_none() {
                self.partial = None;
                return;
            }
        }
    }

    /// The start of the incomplete record at the end of the last segment, if it creates a tablespace.
    pub(crate) fn unfinished_tablespace(&self) -> Option<Lsn> {
        let is_creation = |head: &[u8]| matches!(head.get(16..18), Some([info, 5]) if info & 0xF0 == 0);
        self.partial.as_ref().filter(|open| is_creation(&open.head)).map(|open| open.start)
    }

    /// Returns `None` where the segment's records end.
    fn page(
        &mut self,
        page: &[u8],
        address: u64,
        emit: &mut impl FnMut(Lsn, u64, &[u8]) -> bool,
    ) -> Option<()> {
        (u64::from_le_bytes(field(page, 8)?) == address).then_some(())?;
        let flags = u16::from_le_bytes(field(page, 2)?);
        let mut offset = if flags & LONG_HEADER_FLAG == 0 { PAGE_HEADER_BYTES } else { LONG_HEADER_BYTES };
        // After a crash, the server writes over a record that it had not finished.
        let partial = self.partial.take();
        if flags & CONTINUATION_FLAG != 0 {
            let remaining_bytes = u32::from_le_bytes(field(page, 16)?) as usize;
            let bytes_in_page = remaining_bytes.min(page.len() - offset);
            let next = (offset + bytes_in_page).next_multiple_of(8);
            if let Some(mut partial) = partial.filter(|open| open.remaining_bytes == remaining_bytes) {
                partial.head.extend_from_slice(
                    &page[offset..offset + bytes_in_page.min(INSPECTED_MAX_BYTES - partial.head.len())],
                );
                partial.remaining_bytes -= bytes_in_page;
                if partial.remaining_bytes > 0 {
                    self.partial = Some(partial);
                } else {
                    emit(partial.start, address + next as u64, &partial.head).then_some(())?;
                }
            }
            offset = next;
        }
        while offset < page.len() {
            let total_bytes = u32::from_le_bytes(field(page, offset)?) as usize;
            (total_bytes >= RECORD_HEADER_BYTES).then_some(())?;
            let (start, bytes_in_page) = (Lsn(address + offset as u64), total_bytes.min(page.len() - offset));
            let head = &page[offset..offset + bytes_in_page.min(INSPECTED_MAX_BYTES)];
            offset = (offset + bytes_in_page).next_multiple_of(8);
            if bytes_in_page < total_bytes {
                self.partial = Some(PartialRecord {
                    start,
                    total_bytes,
                    remaining_bytes: total_bytes - bytes_in_page,
                    head: head.to_vec(),
                });
            } else {
                emit(start, address + offset as u64, head).then_some(())?;
            }
        }
        Some(())
    }
}

fn kind_of(head: &[u8]) -> Option<WalRecordKind> {
    let (info, manager) = (*head.get(16)?, *head.get(17)?);
    let time =
        |data: &[u8]| Some(from_micros(i64::from_le_bytes(field(data, 0)?).saturating_add(EPOCH_MICROS)));
    match (manager, info & 0xF0) {
        (0, 0x40) => Some(WalRecordKind::Switch),
        (0, 0x70) => {
            let data = data_of(head)?;
            let name = data.get(8..)?.split(|byte| *byte == 0).next()?;
            Some(WalRecordKind::RestorePoint {
                name: String::from_utf8_lossy(name).into_owned(),
                time: time(data)?,
            })
        }
        (1, 0x00 | 0x30 | 0x80 | 0xB0) => Some(WalRecordKind::Commit {
            xid: u32::from_le_bytes(field(head, 4)?),
            time: time(data_of(head)?)?,
        }),
        (1, 0x10) => Some(WalRecordKind::Prepared { time: time(data_of(head)?.get(16..)?)? }),
        (1, 0x40 | 0xC0) => Some(WalRecordKind::Prepared { time: time(data_of(head)?)? }),
        (0, 0x60) => ServerLimits::of_record(data_of(head)?).map(WalRecordKind::Limits),
        (5, 0x00) => {
            let (oid, rest) = data_of(head)?.split_first_chunk()?;
            let location = rest.split(|byte| *byte == 0).next()?.to_vec();
            Some(WalRecordKind::Tablespace { oid: u32::from_le_bytes(*oid), location })
        }
        (FIRST_CUSTOM_MANAGER.., _) => Some(WalRecordKind::Custom),
        _ => None,
    }
}

/// The main data of a record that refers to no block.
fn data_of(head: &[u8]) -> Option<&[u8]> {
    let mut rest = head.get(RECORD_HEADER_BYTES..)?;
    loop {
        match *rest.first()? {
            255 => return rest.get(2..),
            254 => return rest.get(5..),
            // The origin of a replicated change, and the top-level transaction id.
            253 => rest = rest.get(3..)?,
            252 => rest = rest.get(5..)?,
            _ => return None,
        }
    }
}

/// Summarises a segment without reading its neighbours.
pub fn summarise(segment: &[u8], header: &WalSegmentHeader) -> SegmentSummary {
    let mut summary = SegmentSummary { size_bits: header.size_bits, ..SegmentSummary::default() };
    let mut scanner = WalScanner::default();
    scanner.scan(segment, |record| match record.kind {
        WalRecordKind::Commit { time, .. } => summary.last_commit = summary.last_commit.max(Some(time)),
        WalRecordKind::RestorePoint { .. } => summary.has_restore_point = true,
        WalRecordKind::Limits(limits) => summary.is_minimal |= limits.is_minimal(),
        _ => {}
    });
    summary.has_restore_point |= scanner.partial.is_some_and(|open| open.total_bytes == RESTORE_POINT_BYTES);
    summary
}
