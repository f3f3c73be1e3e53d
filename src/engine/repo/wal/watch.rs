//! Inspects each segment before a recovering server gets it, to find what the server needs in order to replay it.

use crate::repo::wal::control::Limits;
use crate::repo::wal::name::Lsn;
use crate::repo::wal::records::{Header, Kind, Scanner};
use crate::repo::wal::tablespace::Hidden;

/// What the replay of one segment needs.
#[derive(Clone, Debug, Default)]
pub struct Needs {
    /// Each change of limits, in order.
    pub limits: Vec<Limits>,
    /// The tablespaces that it creates, with their locations. The server will not see that.
    pub tablespaces: Vec<(u32, Vec<u8>)>,
    pub has_custom_records: bool,
}

/// Follows consecutive segments.
pub struct Watch {
    scanner: Scanner,
    /// The records between these are replayed.
    from: Lsn,
    to: Lsn,
    pub hidden: Hidden,
}

impl Watch {
    pub fn new(from: Lsn, to: Lsn) -> Self {
        Self { scanner: Scanner::default(), from, to, hidden: Hidden::default() }
    }

    /// Hides the creation of tablespaces in `segment`; returns what it needs, and whether it was changed.
    pub fn pass(&mut self, segment: &mut [u8]) -> (Needs, bool) {
        let mut needs = Needs::default();
        let Some(header) = Header::of(segment) else { return (needs, false) };
        self.scanner.scan(segment, |record| match record.kind {
            _ if record.start < self.from || record.end > self.to => {}
            Kind::Limits(limits) => needs.limits.push(limits),
            Kind::Tablespace { oid, location } => {
                self.hidden.add(record.start, &header);
                needs.tablespaces.push((oid, location));
            }
            Kind::Custom => needs.has_custom_records = true,
            Kind::Commit { .. } | Kind::Prepared { .. } | Kind::Point { .. } | Kind::Switch | Kind::Other => {
            }
        });
        if let Some(start) =
            self.scanner.unfinished_tablespace().filter(|start| (self.from..self.to).contains(start))
        {
            self.hidden.add(start, &header);
        }
        (needs, self.hidden.hide(segment))
    }
}
