//! Evidence of lost snapshots, and the format in which the repository records that a user has accepted a loss.

use std::collections::BTreeSet;

use crate::base::ids::SnapshotId;
use crate::repo::read::damage::KnownDamage;
use crate::repo::snapshot::StoredSnapshot;
use crate::repo::snapshot::snapshot_key;

/// Prefix of an entry that records a chain tip that existed when a gap was accepted. Its epoch and id follow.
const CHAIN_TIP_PREFIX: &str = "there ";
const GAP_CODE: &str = "chain-gap";
const HEAD_CODE: &str = "chain-head";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotLoss {
    pub evidence: LossEvidence,
    /// True if a user has accepted the loss, so that the snapshot's data may be deleted.
    pub is_accepted: bool,
}

/// How a lost snapshot was detected. Host names are in the form used in object keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LossEvidence {
    /// The ledger or a protection names it.
    Expected { id: SnapshotId },
    /// The snapshot `next` follows it.
    Gap {
        host: String,
        next: SnapshotId,
        /// Snapshots that existed when the gap was accepted, and are now missing too.
        lost_tips: Vec<SnapshotId>,
        /// The host's chain tips (snapshots without a successor), with their epochs. Losing one would only widen the
        /// gap.
        tips: BTreeSet<(u64, SnapshotId)>,
    },
    /// This machine made it. The gaps before `followers` are the same loss.
    Head { host: String, id: SnapshotId, followers: Vec<SnapshotId> },
    /// Its segments say that it was about to be committed, and nothing says that this failed.
    Unlisted { host: String, id: SnapshotId },
    /// Its record has reappeared, but was missing during a prune, which did not keep its data.
    Returned { host: String, id: SnapshotId },
    /// The snapshot still exists, but the decision that protected it is missing.
    Protection { id: SnapshotId },
}

impl SnapshotLoss {
    pub(super) fn new(evidence: LossEvidence, known_damage: &KnownDamage) -> Self {
        Self { is_accepted: evidence.is_accepted(known_damage), evidence }
    }
}

impl LossEvidence {
    pub(crate) fn is_accepted(&self, known_damage: &KnownDamage) -> bool {
        // A lost head is acknowledged on its own machine, which then stops tracking it.
        !matches!(self, LossEvidence::Head { .. })
            && known_damage.has_accepted(&format!("{} {}", self.code(), self.object()), &self.parts())
    }

    /// The code of its finding.
    pub(crate) fn code(&self) -> &'static str {
        match self {
            LossEvidence::Expected { .. } => "snapshot-missing",
            LossEvidence::Gap { .. } => GAP_CODE,
            LossEvidence::Head { .. } => HEAD_CODE,
            LossEvidence::Unlisted { .. } => "snapshot-unlisted",
            LossEvidence::Returned { .. } => "snapshot-returned",
            LossEvidence::Protection { .. } => "protection-missing",
        }
    }

    /// The name by which it is reported and accepted.
    pub(crate) fn object(&self) -> String {
        match self {
            LossEvidence::Expected { id } | LossEvidence::Protection { id } => format!("snapshot {id}"),
            LossEvidence::Gap { host, next: id, .. }
            | LossEvidence::Head { host, id, .. }
            | LossEvidence::Unlisted { host, id }
            | LossEvidence::Returned { host, id } => snapshot_key(host, id),
        }
    }

    /// Describes the problem. These strings are stored in accepted damage records, so they must not change.
    pub(crate) fn description(&self) -> String {
        match self {
            LossEvidence::Expected { .. } => {
                "the snapshot is protected, or existed at the last prune, and lifeboat has not deleted it"
                    .into()
            }
            LossEvidence::Gap { host, .. } => {
                format!("the preceding snapshot of host {host} is gone or was replaced")
            }
            LossEvidence::Head { .. } => {
                "this machine's latest snapshot is gone or was replaced, or was missing during a prune".into()
            }
            LossEvidence::Unlisted { host, .. } => {
                format!("host {host} has stored the data of this snapshot, but the store does not list it")
            }
            LossEvidence::Returned { .. } => {
                "it was missing during a prune, which has not kept its data".into()
            }
            LossEvidence::Protection { .. } => {
                "its protection is gone from decisions/, and nobody has released it".into()
            }
        }
    }

    /// Whether one of `others`, or an accepted head, already reports the loss that was detected from the index.
    pub(super) fn is_duplicate_of(
        &self,
        others: &[LossEvidence],
        listed: &[StoredSnapshot],
        known_damage: &KnownDamage,
    ) -> bool {
        let (LossEvidence::Unlisted { id: lost_id, .. } | LossEvidence::Returned { id: lost_id, .. }) = self
        else {
            return false;
        };
        let parent_of =
            |id: &SnapshotId| listed.iter().find(|one| one.id == *id)?.snapshot.as_ref().ok()?.parent;
        let is_same_loss = |other: &LossEvidence| match other {
            LossEvidence::Expected { id } | LossEvidence::Head { id, .. } => id == lost_id,
            LossEvidence::Gap { next, lost_tips: grown, .. } => {
                parent_of(next) == Some(*lost_id) || grown.contains(lost_id)
            }
            LossEvidence::Unlisted { .. }
            | LossEvidence::Returned { .. }
            | LossEvidence::Protection { .. } => false,
        };
        others.iter().any(is_same_loss)
            || known_damage.accepted.contains_key(&format!("{HEAD_CODE} {}", self.object()))
    }

    /// The gap as which this loss was accepted, if any; otherwise the loss itself. A prune that resumes sees the snapshot after
    /// the gap before it has cleaned the index, and the same loss must not come up again under another name.
    pub(super) fn or_accepted_gap(self, listed: &[StoredSnapshot], known_damage: &KnownDamage) -> Self {
        let LossEvidence::Unlisted { id, .. } = self else { return self };
        let children =
            listed.iter().filter(|one| one.snapshot.as_ref().is_ok_and(|one| one.parent == Some(id)));
        let mut gaps = children.map(|next| LossEvidence::Gap {
            host: next.host.clone(),
            next: next.id,
            lost_tips: Vec::new(),
            tips: BTreeSet::new(),
        });
        gaps.find(|gap| gap.is_accepted(known_damage)).unwrap_or(self)
    }

    /// The entries that an accepted damage record must contain to cover this loss.
    pub(crate) fn parts(&self) -> BTreeSet<String> {
        let lost_tips =
            if let LossEvidence::Gap { lost_tips: grown, .. } = self { grown.as_slice() } else { &[] };
        lost_tips.iter().map(SnapshotId::to_string).chain([self.description()]).collect()
    }

    /// Further entries for the accepted damage record, which keep it from covering a later loss.
    pub(crate) fn chain_tips(&self) -> Vec<String> {
        let LossEvidence::Gap { tips: ends, .. } = self else { return Vec::new() };
        ends.iter().map(|(epoch, id)| format!("{CHAIN_TIP_PREFIX}{epoch} {id}")).collect()
    }
}

/// The chain tips that were recorded each time the gap before `next` was accepted.
pub(super) fn accepted_chain_tips(
    known_damage: &KnownDamage,
    host: &str,
    next: &SnapshotId,
) -> Vec<(u64, SnapshotId)> {
    let parse_tip = |part: &String| {
        let (epoch, id) = part.strip_prefix(CHAIN_TIP_PREFIX)?.split_once(' ')?;
        Some((epoch.parse().ok()?, SnapshotId::parse(id)?))
    };
    let parts = known_damage.accepted.get(&format!("{GAP_CODE} {}", snapshot_key(host, next)));
    parts.into_iter().flatten().filter_map(parse_tip).collect()
}
