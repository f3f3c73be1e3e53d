//! Properties of the pure function, on the chain of one host that a collection may have seen a part of.

use std::collections::HashSet;

use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};

use crate::base::ids::{ObjectHash, SnapshotId};
use crate::repo::snapshot::choose::fixture;
use crate::repo::snapshot::local_heads::ChainHead;
use crate::repo::snapshot::{Snapshot, SnapshotError, StoredSnapshot, snapshot_key};
use crate::repo::status::permit::{ReplicaPurgePermit, RevokedPolicy};
use crate::repo::status::records::ValidityRecords;
use crate::repo::status::{SnapshotStatus, SnapshotStatuses, StatusInputs};
use crate::repo::validity::decisions::{Decision, DecisionKind, Decisions};
use crate::repo::validity::epoch::{Epoch, ListName};
use crate::repo::validity::heads::HeadsList;
use crate::store::key::ObjectKey;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Kept,
    /// Deleted, if the collection has seen it.
    Forgotten,
    /// Unreadable and forgotten, after the collection.
    Ruined,
    /// After the collection.
    Lost,
}

/// A chain whose snapshots are numbered from 1. The collection has seen the first `seen`.
#[derive(Clone, Debug)]
struct Case {
    fates: Vec<Fate>,
    seen: u8,
    /// If not, the collector has written only the hosts' entries of the heads.
    names_deletions: bool,
}

fn id(number: u8) -> SnapshotId {
    SnapshotId([number; 16])
}

fn hash(number: u8) -> ObjectHash {
    ObjectHash([number; 32])
}

impl Case {
    fn numbers(&self, fate: Fate) -> impl Iterator<Item = u8> {
        (1..).zip(&self.fates).filter(move |(_, one)| **one == fate).map(|(number, _)| number)
    }

    fn epoch(&self, number: u8) -> u64 {
        if number > self.seen && self.seen > 0 { 4 } else { 0 }
    }

    fn is_deleted(&self, number: u8) -> bool {
        number <= self.seen && self.fates[usize::from(number) - 1] == Fate::Forgotten
    }

    fn entry(&self, number: u8) -> StoredSnapshot {
        // As a backup does: it follows the newest stored record, or else its machine's last.
        let stored = (1..number).rev().find(|before| number <= self.seen || !self.is_deleted(*before));
        let before = (number > 1).then(|| number - 1);
        let (previous, parent) = (stored.or(before).map(hash), before.map(id));
        let snapshot = Snapshot {
            previous,
            parent,
            epoch: self.epoch(number),
            ..fixture::snapshot(number, "h", None, number.into())
        };
        StoredSnapshot { id: id(number), host: "h".into(), hash: hash(number), snapshot: Ok(snapshot) }
    }

    fn forgetting(numbers: impl Iterator<Item = u8>) -> Decisions {
        Decisions::of(vec![Decision {
            schema: String::new(),
            name: id(0),
            host: "h".into(),
            time: fixture::NOW,
            kind: DecisionKind::Forget,
            snapshots: numbers.map(id).collect(),
            until: None,
            undoes: Vec::new(),
            after: Vec::new(),
            is_release: false,
            needs_purge: false,
        }])
    }

    /// What the collection leaves.
    fn records(&self) -> ValidityRecords {
        let mut records = ValidityRecords::default();
        if self.seen == 0 {
            return records;
        }
        records.visibility.epoch = Epoch { number: 2, since: 1, floor: 1, ..Epoch::default() };
        records.visibility.decisions = Self::forgetting(self.numbers(Fate::Forgotten));
        let listed = (1..=self.seen).map(|number| self.entry(number)).collect();
        let census = SnapshotStatuses::of(StatusInputs {
            records: records.clone(),
            listed,
            ..StatusInputs::default()
        });
        let (ledger, mut heads) =
            census.next_ledger_and_heads(&census.prune_permit(RevokedPolicy::Keep).unwrap());
        if !self.names_deletions {
            heads = HeadsList::begin(&Epoch::default());
            heads.record_sequence("h", self.seen.into());
        }
        let list = Some(ListName { number: 3, hash: hash(0) });
        let epoch =
            Epoch { number: 4, settled: 1, ledger: list, heads: list, ..records.visibility.epoch.clone() };
        (records.visibility.epoch, records.visibility.ledger, records.heads) = (epoch, ledger, Some(heads));
        records
    }

    fn evidence(&self, remembers: bool) -> StatusInputs {
        let mut records = self.records();
        records.visibility.decisions =
            Self::forgetting(self.numbers(Fate::Forgotten).chain(self.numbers(Fate::Ruined)));
        let stored =
            (1..).zip(&self.fates).filter(|(number, fate)| **fate != Fate::Lost && !self.is_deleted(*number));
        let entry = |(number, fate): (u8, &Fate)| match fate {
            Fate::Ruined => {
                let snapshot = Err(SnapshotError::Damaged { id: String::new(), what: String::new() });
                StoredSnapshot { hash: hash(0), snapshot, ..self.entry(number) }
            }
            _ => self.entry(number),
        };
        let last = self.fates.len() as u8;
        let (sequence, epoch) = (last.into(), self.epoch(last));
        let head = ChainHead {
            id: id(last),
            sequence,
            hash: hash(last),
            epoch,
            finished: None,
            is_lost: false,
            earlier: Vec::new(),
        };
        let remembered = remembers.then(|| ("h".to_owned(), head)).into_iter().collect();
        StatusInputs {
            local_heads: remembered,
            records,
            listed: stored.map(entry).collect(),
            ..StatusInputs::default()
        }
    }
}

fn cases(fates: &'static [Fate]) -> impl Strategy<Value = Case> {
    let fates = proptest::collection::vec(proptest::sample::select(fates), 1..9);
    (fates, 0..9u8, any::<bool>()).prop_map(|(fates, seen, names_deletions)| Case {
        seen: seen % (fates.len() as u8 + 1),
        fates,
        names_deletions,
    })
}

const ALL: &[Fate] = &[Fate::Kept, Fate::Kept, Fate::Kept, Fate::Forgotten, Fate::Ruined, Fate::Lost];

fn config() -> Config {
    Config { cases: 2000, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn what_was_forgotten_is_no_loss(case in cases(&[Fate::Kept, Fate::Forgotten]), remembers: bool) {
        let census = SnapshotStatuses::of(case.evidence(remembers));
        prop_assert!(census.losses().is_empty(), "{:?}", census.losses());
        prop_assert_eq!(census.snapshots(SnapshotStatus::Visible).count(), case.numbers(Fate::Kept).count());
    }

    #[test]
    fn an_unreadable_record_leaves_no_gap(case in cases(&[Fate::Kept, Fate::Ruined]), remembers: bool) {
        let census = SnapshotStatuses::of(case.evidence(remembers));
        prop_assert!(census.losses().is_empty(), "{:?}", census.losses());
    }

    #[test]
    fn a_loss_that_leaves_a_trace_withholds_the_clearance(case in cases(ALL), remembers: bool) {
        let is_readable = |fate: &Fate| matches!(fate, Fate::Kept | Fate::Forgotten);
        let mut end = case.fates.iter().rev().take_while(|fate| !is_readable(fate));
        let ends_in_ruins = end.any(|fate| *fate == Fate::Ruined);
        let is_traced = |number: u8| {
            let later = &case.fates[usize::from(number)..];
            // An unreadable record that nothing follows may pass for one whose successor is unreadable too.
            let is_followed =
                later.first().is_some_and(is_readable) || later.iter().any(is_readable) && !ends_in_ruins;
            number <= case.seen || is_followed || remembers && later.is_empty()
        };
        let is_refused = SnapshotStatuses::of(case.evidence(remembers)).prune_permit(RevokedPolicy::Keep).is_err();
        prop_assert!(is_refused || !case.numbers(Fate::Lost).any(is_traced));
    }

    #[test]
    fn the_order_of_the_listing_says_nothing(case in cases(ALL)) {
        let mut reversed = case.evidence(true);
        reversed.listed.reverse();
        prop_assert_eq!(SnapshotStatuses::of(reversed).losses, SnapshotStatuses::of(case.evidence(true)).losses);
    }

    #[test]
    fn accepting_every_loss_gives_a_clearance_for_nothing_that_is_wanted(case in cases(ALL)) {
        let mut evidence = case.evidence(false);
        for loss in SnapshotStatuses::of(case.evidence(false)).losses() {
            let trace = &loss.evidence;
            let parts = trace.parts().into_iter().chain(trace.chain_tips()).collect();
            evidence.known_damage.accepted.insert(format!("{} {}", trace.code(), trace.object()), parts);
        }
        let clearance = SnapshotStatuses::of(evidence).prune_permit(RevokedPolicy::Delete).unwrap();
        let is_cleared = |number| clearance.allows(&snapshot_key("h", &id(number)));
        prop_assert!(!case.numbers(Fate::Kept).any(is_cleared));
    }
}

#[test]
fn a_deletion_is_named_for_some_collections_and_then_no_longer_relied_on() {
    let mut heads = HeadsList::begin(&Epoch::default());
    heads.advance(1);
    heads.record_sequence("h", 7);
    heads.record_deleted(&hash(7));
    for settled in (5..100).step_by(4) {
        heads.advance(settled);
        assert_eq!(heads.has_deleted(&hash(7)), heads.deletions_from() == Some(0), "{settled}");
    }
    assert!(!heads.has_deleted(&hash(7)) && heads.highest("h") == Some(7) && heads.is_complete());
}

#[test]
fn a_replica_is_emptied_of_garbage_data_only_with_a_clearance() {
    let held = || ["config", "packs/00/1", "sessions/h/1"].map(|key| ObjectKey::new(key).unwrap()).to_vec();
    let elsewhere = HashSet::from(["config"]);
    let garbage = ["packs/00/1".to_owned(), "sessions/h/1".to_owned()].into();
    let judge = |clearance| {
        ReplicaPurgePermit::of(held(), |key| elsewhere.contains(key.as_str()), &garbage, clearance).err()
    };
    let clearance = SnapshotStatuses::of(StatusInputs::default()).prune_permit(RevokedPolicy::Keep).unwrap();
    assert_eq!([judge(None), judge(Some(&clearance))], [Some(vec!["packs/00/1".to_owned()]), None]);
}
