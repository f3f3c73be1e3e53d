//! Inspects each segment before a recovering server gets it, to find what the server needs in order to replay it.

use crate::repo::wal::control::ServerLimits;
use crate::repo::wal::name::Lsn;
use crate::repo::wal::records::{WalRecordKind, WalScanner, WalSegmentHeader};
use crate::repo::wal::tablespace::MaskedRecords;

/// What the replay of one segment needs.
#[derive(Clone, Debug, Default)]
pub struct ReplayNeeds {
    /// Each change of limits, in order.
    pub limits: Vec<ServerLimits>,
    /// The tablespaces that it creates, with their locations. These records are hidden from the server.
    pub tablespaces: Vec<(u32, Vec<u8>)>,
    pub has_custom_records: bool,
}

/// Follows consecutive segments.
pub struct ReplayInspector {
    scanner: WalScanner,
    /// The records between `from` and `to` are replayed.
    from: Lsn,
    to: Lsn,
    pub masked: MaskedRecords,
}

impl ReplayInspector {
    pub fn new(from: Lsn, to: Lsn) -> Self {
        Self { scanner: WalScanner::default(), from, to, masked: MaskedRecords::default() }
    }

    /// Hides the creation of tablespaces in `segment`; returns what it needs, and whether it was changed.
    pub fn process(&mut self, segment: &mut [u8]) -> (ReplayNeeds, bool) {
        let mut needs = ReplayNeeds::default();
        let Some(header) = WalSegmentHeader::of(segment) else { return (needs, false) };
        self.scanner.scan(segment, |record| match record.kind {
            _ if record.start < self.from || record.end > self.to => {}
            WalRecordKind::Limits(limits) => needs.limits.push(limits),
            WalRecordKind::Tablespace { oid, location } => {
                self.masked.add(record.start, &header);
                needs.tablespaces.push((oid, location));
            }
            WalRecordKind::Custom => needs.has_custom_records = true,
            WalRecordKind::Commit { .. }
            | WalRecordKind::Prepared { .. }
            | WalRecordKind::RestorePoint { .. }
            | WalRecordKind::Switch
            | WalRecordKind::Other => {}
        });
        if let Some(start) =
            self.scanner.unfinished_tablespace().filter(|start| (self.from..self.to).contains(start))
        {
            self.masked.add(start, &header);
        }
        (needs, self.masked.mask(segment))
    }
}
