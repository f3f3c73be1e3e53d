//! For how long snapshots and evidence have their locks renewed for their age alone.

use std::time::Duration;

use crate::maintain::lock::Place;

const SNAPSHOTS_DEFAULT: Duration = Duration::from_secs(30 * 86_400);
/// A year, plus a month for an audit.
const EVIDENCE_DEFAULT: Duration = Duration::from_secs(400 * 86_400);

/// `lock_window` and `lock_evidence`, as far as somebody has set them.
#[derive(Clone, Copy, Debug, Default)]
pub struct Windows {
    pub snapshots: Option<Duration>,
    pub evidence: Option<Duration>,
}

/// The greatest ages that count as young.
#[derive(Clone, Copy, Debug)]
pub struct Ages {
    pub snapshots: Duration,
    pub evidence: Duration,
}

impl Windows {
    /// By default, a snapshot is young for as long as the longest lock of `places` lasts.
    pub fn ages(self, places: &[Place]) -> Ages {
        let longest = places.iter().filter_map(|place| Some(place.policy()?.duration)).max();
        Ages {
            snapshots: self.snapshots.or(longest).unwrap_or(SNAPSHOTS_DEFAULT),
            evidence: self.evidence.unwrap_or(EVIDENCE_DEFAULT),
        }
    }
}
