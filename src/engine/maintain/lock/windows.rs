//! The ages up to which the locks of all snapshots and evidence are renewed.

use std::time::Duration;

use crate::maintain::lock::LockStore;

const SNAPSHOTS_DEFAULT: Duration = Duration::from_secs(30 * 86_400);
/// A year, plus a month for an audit.
const EVIDENCE_DEFAULT: Duration = Duration::from_secs(400 * 86_400);

/// `lock_window` and `lock_evidence`, if configured.
#[derive(Clone, Copy, Debug, Default)]
pub struct LockWindows {
    pub snapshots: Option<Duration>,
    pub evidence: Option<Duration>,
}

/// The lock windows with defaults applied.
#[derive(Clone, Copy, Debug)]
pub struct LockAges {
    pub snapshots: Duration,
    pub evidence: Duration,
}

impl LockWindows {
    /// The default window for snapshots is the longest lock duration among `stores`.
    pub fn resolve(self, stores: &[LockStore]) -> LockAges {
        let longest = stores.iter().filter_map(|place| Some(place.policy()?.duration)).max();
        LockAges {
            snapshots: self.snapshots.or(longest).unwrap_or(SNAPSHOTS_DEFAULT),
            evidence: self.evidence.unwrap_or(EVIDENCE_DEFAULT),
        }
    }
}
