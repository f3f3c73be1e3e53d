//! User decisions about snapshots: forget, protect and undo.
//!
//! Each decision is a signed record under a random name, so that machines never compete for a name. Decisions
//! are immutable: a decision is undone by another record that names it, so their order does not matter. A
//! forgotten snapshot is hidden at once, and can be undeleted until the next `prune` deletes its data.
//!
//! If a snapshot is both forgotten and protected, one decision was made without knowledge of the other. Protection
//! wins: it can be released later, but deleted data does not come back. For the same reason an undo also cancels every
//! forget that was made without knowledge of it. A `forget` that failed can leave its record on one replica, where
//! `undelete` does not see it while that replica is unreachable.

use std::collections::{HashMap, HashSet};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::base::error_kind::ErrorKind;
use crate::base::ids::SnapshotId;
use crate::base::limits;
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::crypto::derive::random_bytes;
use crate::repo::keys::keyring::{KeyError, Keyring};
use crate::repo::layout::DECISIONS_PREFIX;
use crate::repo::objects::record::{self, RecordError};
use crate::repo::objects::spare;
use crate::repo::validity::epoch_store::EpochError;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::refetch::VerifiedReadError;
use crate::sys::parallel;

/// The value of the record's `schema` field.
const SCHEMA: &str = "lifeboat.decision/1";
const SIGN_CONTEXT: &str = "decision";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DecisionKind {
    Forget,
    Protect,
    /// Cancels, for the listed snapshots, the decisions in `undoes` and every forget that is not `after` it.
    Undo,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    /// Always [`SCHEMA`].
    pub schema: String,
    /// The random name in the record's key. A copy stored under another name is invalid.
    pub name: SnapshotId,
    pub host: String,
    pub time: Timestamp,
    #[serde(rename = "deed")]
    pub kind: DecisionKind,
    pub snapshots: Vec<SnapshotId>,
    /// When the protection expires; `None` means never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
    /// The names of the decisions to undo.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub undoes: Vec<SnapshotId>,
    /// The names of the undo decisions that a forget knew of, and overrides.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<SnapshotId>,
    /// True for an undo of protections. It explains their absence.
    #[serde(default, rename = "release", skip_serializing_if = "std::ops::Not::not")]
    pub is_release: bool,
    /// True for a forget of snapshots from which files were removed. It stays until a prune has deleted their bytes.
    #[serde(default, rename = "purge", skip_serializing_if = "std::ops::Not::not")]
    pub needs_purge: bool,
}

impl Decision {
    /// The snapshots for which this decision cancels `other`.
    pub(crate) fn cancels<'a>(&'a self, other: &'a Decision) -> impl Iterator<Item = SnapshotId> {
        let is_unaware = other.kind == DecisionKind::Forget && !other.after.contains(&self.name);
        let applies = self.kind == DecisionKind::Undo && (is_unaware || self.undoes.contains(&other.name));
        let other_snapshots: HashSet<_> =
            if applies { other.snapshots.iter().collect() } else { HashSet::new() };
        self.snapshots.iter().copied().filter(move |id| other_snapshots.contains(id))
    }
}

#[derive(Debug, thiserror::Error)]
pub enum DecisionError {
    #[error("the decisions about snapshots cannot be read or written")]
    Store(#[source] StoreError),
    #[error(transparent)]
    Key(#[from] KeyError),
    /// The records of garbage collection cannot be read.
    #[error(transparent)]
    Epoch(#[from] EpochError),
    #[error("the decision cannot be written")]
    Encode(#[source] RecordError),
}

impl DecisionError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            DecisionError::Store(error) => error.kind(),
            DecisionError::Key(error) => error.kind(),
            DecisionError::Epoch(error) => error.kind(),
            DecisionError::Encode(_) => ErrorKind::Failed,
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct Decisions {
    /// Decisions with a valid signature.
    pub all: Vec<Decision>,
    /// Unverifiable records, with reasons. They block garbage collection, because any of them could undo a forget.
    pub damaged: Vec<(ObjectKey, String)>,
    undone: HashSet<(SnapshotId, SnapshotId)>,
    forgotten: HashSet<SnapshotId>,
}

impl Decisions {
    /// Reads all decisions. Those not signed by a maintainer are ignored.
    pub fn read(client: &Client, keyring: &Keyring) -> Result<Self, DecisionError> {
        let (mut all, mut damaged) = (Vec::new(), Vec::new());
        let listed = client.list(DECISIONS_PREFIX).map_err(DecisionError::Store)?;
        let names = spare::logical_keys(listed.iter().map(|meta| meta.key.as_str()));
        let keys: Vec<ObjectKey> =
            names.into_iter().map(ObjectKey::new).collect::<Result<_, _>>().map_err(DecisionError::Store)?;
        let read = parallel::map(client.concurrency(keys.len()), &keys, |key| read_one(client, keyring, key));
        for (key, read) in keys.into_iter().zip(read) {
            match read {
                Ok(decision) => all.extend(decision),
                // Deleted since the listing, because its snapshots are gone.
                Err(VerifiedReadError::Store(error)) if error.is_not_found() => {}
                Err(VerifiedReadError::Store(error)) => return Err(DecisionError::Store(error)),
                Err(VerifiedReadError::Damaged(what)) => damaged.push((key, what)),
            }
        }
        Ok(Self { damaged, ..Self::of(all) })
    }

    pub fn of(all: Vec<Decision>) -> Self {
        let mut undone = HashSet::new();
        for undo in all.iter().filter(|one| one.kind == DecisionKind::Undo) {
            undone.extend(all.iter().flat_map(|other| undo.cancels(other).map(|id| (other.name, id))));
        }
        let mut decisions = Self { all, undone, ..Self::default() };
        let expiries = decisions.protection_expiries();
        let is_unprotected = |(forget, id): &(&Decision, SnapshotId)| {
            expiries.get(id).is_none_or(|end| end.is_some_and(|end| end <= forget.time))
        };
        decisions.forgotten =
            decisions.in_force(DecisionKind::Forget).filter(is_unprotected).map(|(_, id)| id).collect();
        decisions
    }

    /// All (decision, snapshot) pairs of this kind that have not been undone.
    fn in_force(&self, kind: DecisionKind) -> impl Iterator<Item = (&Decision, SnapshotId)> {
        let of_kind = self.all.iter().filter(move |one| one.kind == kind);
        of_kind
            .flat_map(|one| one.snapshots.iter().map(move |id| (one, *id)))
            .filter(|(one, id)| !self.undone.contains(&(one.name, *id)))
    }

    pub fn forgotten(&self) -> Vec<SnapshotId> {
        self.forgotten.iter().copied().collect()
    }

    pub fn is_forgotten(&self, id: &SnapshotId) -> bool {
        self.forgotten.contains(id)
    }

    /// The names of the decisions that ask for a purge, and were not undone.
    pub fn purge_requests(&self) -> impl Iterator<Item = SnapshotId> {
        let is_request = |one: &&Decision| {
            let is_in_force =
                |id: &SnapshotId| self.is_forgotten(id) && !self.undone.contains(&(one.name, *id));
            one.needs_purge && one.snapshots.iter().any(is_in_force)
        };
        self.all.iter().filter(is_request).map(|one| one.name)
    }

    /// Whether `id` is forgotten because it has files that were to be removed.
    pub fn has_removed_files(&self, id: &SnapshotId) -> bool {
        self.in_force(DecisionKind::Forget).any(|(one, forgotten)| one.needs_purge && forgotten == *id)
    }

    /// The snapshots that are protected at `now`, with their expiry times; `None` means never.
    pub fn protected(&self, now: Timestamp) -> HashMap<SnapshotId, Option<Timestamp>> {
        let mut protected = self.protection_expiries();
        protected.retain(|_, end| end.is_none_or(|end| end > now));
        protected
    }

    /// The latest protection expiry of each snapshot, even if already past; `None` means never.
    fn protection_expiries(&self) -> HashMap<SnapshotId, Option<Timestamp>> {
        let mut expiries: HashMap<SnapshotId, Option<Timestamp>> = HashMap::new();
        for (decision, id) in self.in_force(DecisionKind::Protect) {
            let expiry = expiries.entry(id).or_insert(decision.until);
            *expiry = (*expiry).zip(decision.until).map(|(one, other)| one.max(other));
        }
        expiries
    }

    /// Builds a decision that forgets `snapshots`, even those that were undeleted earlier.
    pub fn forget(&self, snapshots: &[SnapshotId]) -> NewDecision {
        let wanted: HashSet<_> = snapshots.iter().collect();
        let undos = self.all.iter().filter(|one| one.kind == DecisionKind::Undo);
        let related_undos = undos.filter(|one| one.snapshots.iter().any(|id| wanted.contains(id)));
        NewDecision {
            after: related_undos.map(|one| one.name).collect(),
            ..NewDecision::of(DecisionKind::Forget, snapshots)
        }
    }

    /// Builds a decision that undoes every `kind` in force for `snapshots`. Undoing a protection also undoes
    /// any forget that it overruled, which would otherwise take effect unexpectedly.
    pub fn undo(&self, kind: DecisionKind, snapshots: &[SnapshotId]) -> NewDecision {
        let overruled = self
            .in_force(DecisionKind::Forget)
            .filter(|(_, id)| kind == DecisionKind::Protect && !self.forgotten.contains(id));
        let targets = self.in_force(kind).chain(overruled).filter(|(_, id)| snapshots.contains(id));
        let mut undoes: Vec<SnapshotId> = targets.map(|(one, _)| one.name).collect();
        undoes.sort_unstable();
        undoes.dedup();
        NewDecision {
            undoes,
            is_release: kind == DecisionKind::Protect,
            ..NewDecision::of(DecisionKind::Undo, snapshots)
        }
    }

    /// Obsolete decisions: those that were undone, or whose snapshots are no longer `stored`. An undo stays
    /// as long as its snapshots, because a disk that is away may have what it cancels, and until it cancels nothing here.
    pub(crate) fn obsolete(&self, stored: &HashSet<SnapshotId>) -> Vec<&Decision> {
        let is_obsolete = |one: &&Decision| match one.kind {
            DecisionKind::Undo if one.snapshots.iter().any(|id| stored.contains(id)) => false,
            DecisionKind::Undo => self.all.iter().all(|other| one.cancels(other).next().is_none()),
            _ => {
                !one.snapshots.iter().any(|id| stored.contains(id) && !self.undone.contains(&(one.name, *id)))
            }
        };
        self.all.iter().filter(is_obsolete).collect()
    }
}

/// A decision before it is signed; see [`Decisions::forget`], [`Decisions::undo`] and [`NewDecision::protect`].
#[derive(Clone, Debug)]
pub struct NewDecision {
    kind: DecisionKind,
    snapshots: Vec<SnapshotId>,
    until: Option<Timestamp>,
    undoes: Vec<SnapshotId>,
    after: Vec<SnapshotId>,
    is_release: bool,
    needs_purge: bool,
}

impl NewDecision {
    fn of(kind: DecisionKind, snapshots: &[SnapshotId]) -> Self {
        Self {
            kind,
            snapshots: snapshots.to_vec(),
            until: None,
            undoes: Vec::new(),
            after: Vec::new(),
            is_release: false,
            needs_purge: false,
        }
    }

    /// Makes a forget ask for a purge, if `needs_purge`.
    pub(crate) fn with_purge(self, needs_purge: bool) -> Self {
        Self { needs_purge, ..self }
    }

    /// Protects `snapshots` until a time, or for ever.
    pub(crate) fn protect(snapshots: &[SnapshotId], until: Option<Timestamp>) -> Self {
        Self { until, ..Self::of(DecisionKind::Protect, snapshots) }
    }

    fn into_decision(self, name: SnapshotId, host: &str, time: Timestamp) -> Decision {
        let Self { kind, snapshots, until, undoes, after, is_release, needs_purge } = self;
        let (schema, host) = (SCHEMA.into(), host.into());
        Decision { schema, name, host, time, kind, snapshots, until, undoes, after, is_release, needs_purge }
    }
}

pub fn write_decision(
    client: &Client,
    keyring: &Keyring,
    new_decision: NewDecision,
    now: Timestamp,
) -> Result<Decision, DecisionError> {
    keyring.require_role(Role::Maintainer, "deciding which snapshots are kept")?;
    let name = SnapshotId(random_bytes());
    let decision = new_decision.into_decision(name, keyring.host(), now);
    let body = record::encode(keyring, SIGN_CONTEXT, &decision).map_err(DecisionError::Encode)?;
    let key = ObjectKey::new(name_of(&name)).map_err(DecisionError::Store)?;
    spare::create(client, &key, Bytes::from(body)).map_err(DecisionError::Store)?;
    Ok(decision)
}

/// The object name of the decision `name`.
pub(crate) fn name_of(name: &SnapshotId) -> String {
    format!("{DECISIONS_PREFIX}{name}")
}

/// Reads a decision; `None` if it was not signed by a maintainer.
fn read_one(
    client: &Client,
    keyring: &Keyring,
    key: &ObjectKey,
) -> Result<Option<Decision>, VerifiedReadError<String>> {
    spare::get_verified(client, key, limits::RECORD_MAX_BYTES, |body| decode(keyring, key, body))
}

/// Decodes the decision stored at `key`; `None` if it was not signed by a maintainer.
pub(crate) fn decode(keyring: &Keyring, key: &ObjectKey, body: &[u8]) -> Result<Option<Decision>, String> {
    let (decision, certificate) =
        record::decode::<Decision>(keyring, SIGN_CONTEXT, body).map_err(|error| error.to_string())?;
    if key.as_str().strip_prefix(DECISIONS_PREFIX) != Some(decision.name.to_string().as_str()) {
        return Err("it is a copy of another decision".to_owned());
    }
    Ok((certificate.role >= Role::Maintainer).then_some(decision))
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::{Decision, DecisionKind, Decisions, NewDecision};
    use crate::base::ids::SnapshotId;
    use crate::base::time::Timestamp;

    fn id(byte: u8) -> SnapshotId {
        SnapshotId([byte; 16])
    }

    fn decision(name: u8, new: NewDecision) -> Decision {
        new.into_decision(id(name), "h", Timestamp::default())
    }

    fn about(kind: DecisionKind, snapshots: &[u8], until: Option<i64>) -> NewDecision {
        let until = until.map(|seconds| Timestamp { seconds, nanos: 0 });
        NewDecision { until, ..NewDecision::of(kind, &snapshots.iter().copied().map(id).collect::<Vec<_>>()) }
    }

    #[test]
    fn what_is_taken_back_can_be_decided_again_and_order_does_not_matter() {
        let forget = decision(101, about(DecisionKind::Forget, &[1, 2], None));
        let undo = decision(102, Decisions::of(vec![forget.clone()]).undo(DecisionKind::Forget, &[id(1)]));
        for all in [vec![forget.clone(), undo.clone()], vec![undo.clone(), forget.clone()]] {
            let decisions = Decisions::of(all);
            assert!(!decisions.is_forgotten(&id(1)) && decisions.is_forgotten(&id(2)));
        }
        let again = decision(103, Decisions::of(vec![undo.clone(), forget.clone()]).forget(&[id(1)]));
        assert!(Decisions::of(vec![undo, again, forget]).is_forgotten(&id(1)));
    }

    #[test]
    fn an_undo_cancels_a_forget_that_neither_knew_of_and_outlives_it() {
        let unseen = decision(101, about(DecisionKind::Forget, &[1, 2], None));
        let undo = decision(102, Decisions::default().undo(DecisionKind::Forget, &[id(1)]));
        let both = Decisions::of(vec![unseen, undo]);
        assert_eq!(both.forgotten(), [id(2)]);
        assert!(both.obsolete(&HashSet::from([id(1), id(2)])).is_empty());
    }

    #[test]
    fn protection_lasts_as_long_as_the_longest_that_stands() {
        let at = |seconds| Timestamp { seconds, nanos: 0 };
        let all = vec![
            decision(101, about(DecisionKind::Protect, &[1, 2], Some(10))),
            decision(102, about(DecisionKind::Protect, &[1], Some(20))),
            decision(103, about(DecisionKind::Protect, &[2], None)),
        ];
        let decisions = Decisions::of(all);
        let protected = decisions.protected(at(5));
        assert_eq!((protected[&id(1)], protected[&id(2)]), (Some(at(20)), None));
        assert!(!decisions.protected(at(30)).contains_key(&id(1)));
    }

    #[test]
    fn a_protection_beats_a_forget_that_did_not_see_it_and_its_release_does_not_bring_that_back() {
        let at = |time, one: Decision| Decision { time: Timestamp { seconds: time, nanos: 0 }, ..one };
        let (lasting, ending) =
            (about(DecisionKind::Protect, &[1], None), about(DecisionKind::Protect, &[2], Some(10)));
        let all = vec![
            at(1, decision(101, lasting)),
            at(1, decision(102, ending)),
            at(5, decision(103, about(DecisionKind::Forget, &[1, 2, 3], None))),
        ];
        let decisions = Decisions::of(all.clone());
        assert_eq!(decisions.forgotten(), [id(3)]);
        let release = at(20, decision(104, decisions.undo(DecisionKind::Protect, &[id(1), id(2)])));
        let released = Decisions::of([all.clone(), vec![release]].concat());
        assert!(released.protected(Timestamp::default()).is_empty());
        assert_eq!(released.forgotten(), [id(3)]);
        // After the end of its protection, a snapshot can be forgotten.
        let late = at(10, decision(105, about(DecisionKind::Forget, &[1, 2], None)));
        let decisions = Decisions::of([all, vec![late]].concat());
        assert!(decisions.is_forgotten(&id(2)) && !decisions.is_forgotten(&id(1)));
    }

    #[test]
    fn an_undo_outlives_what_it_takes_back() {
        let forget = decision(101, about(DecisionKind::Forget, &[1], None));
        let undo = decision(102, Decisions::of(vec![forget.clone()]).undo(DecisionKind::Forget, &[id(1)]));
        let both = Decisions::of(vec![forget, undo.clone()]);
        for stored in [HashSet::from([id(1)]), HashSet::new()] {
            let spent = both.obsolete(&stored);
            assert_eq!(spent.len(), 1);
            assert_eq!(spent[0].name, id(101));
        }
        let again = decision(103, about(DecisionKind::Forget, &[1], None));
        assert!(Decisions::of(vec![again]).obsolete(&HashSet::from([id(1)])).is_empty());
        assert!(Decisions::of(vec![undo.clone()]).obsolete(&HashSet::from([id(1)])).is_empty());
        assert_eq!(Decisions::of(vec![undo]).obsolete(&HashSet::new()).len(), 1);
    }
}
