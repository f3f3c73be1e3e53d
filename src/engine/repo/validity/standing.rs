//! Says how two stores of one repository stand to each other. It needs no key, and changes nothing.
//!
//! An epoch record voids the snapshots that its prune has not seen. That is right only for the stores that the prune has
//! listed, and stores go away, come back and are refilled from older ones. So a record may pass only to a store that is
//! *behind*: its own record is an ancestor, and the newer one knows each of its snapshots.

use std::collections::BTreeSet;
use std::sync::OnceLock;

use crate::base::ids::ObjectHash;
use crate::base::limits;
use crate::repo::config::{ConfigError, KeyGeneration, PublicParams, config_key, generations};
use crate::repo::layout::DECISIONS_PREFIX;
use crate::repo::objects::spare;
use crate::repo::snapshot::parse_key;
use crate::repo::validity::epoch::Epoch;
use crate::repo::validity::epoch_store::{self, EpochError};
use crate::repo::validity::heads::HeadsList;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;

/// How one store stands to another.
#[derive(Debug)]
pub enum Standing {
    /// Both have the same epoch record. Each may still have objects that the other lacks.
    Equal,
    /// The other's record may pass to this store.
    Behind,
    /// This store's record may pass to the other.
    Ahead,
    /// No object may pass until `maintain::replicas::reconcile` has written a record above both.
    Diverged,
    /// A request has failed.
    Unknown(EpochError),
}

/// What one store says about its past.
#[derive(Clone, Debug)]
pub struct StoreHistory {
    client: Client,
    public: PublicParams,
    /// The newest intact record.
    pub(crate) epoch: Epoch,
    pub(crate) generations: Vec<KeyGeneration>,
    snapshots: OnceLock<BTreeSet<ObjectKey>>,
}

impl StoreHistory {
    /// Reads the newest records at `client`, a store of the repository `public`. One that does not exist yet has none.
    pub fn read(client: &Client, public: &PublicParams) -> Result<Self, EpochError> {
        let (epoch, generations) = client.join(
            || epoch_store::intact_below(client, public, u64::MAX),
            || read_generations(client, public).map_err(EpochError::Store),
        );
        let (epoch, generations) = match (epoch, generations) {
            (Err(EpochError::Store(StoreError::NoStore { .. })), _) => Default::default(),
            (epoch, generations) => (epoch?, generations?),
        };
        let (client, public) = (client.clone(), public.clone());
        Ok(Self { client, public, epoch, generations, snapshots: OnceLock::new() })
    }

    /// This history without its newest record, which may have lost a vote.
    pub(crate) fn before_newest(&self) -> Result<Self, EpochError> {
        Ok(Self {
            epoch: epoch_store::intact_below(&self.client, &self.public, self.epoch.number)?,
            ..self.clone()
        })
    }

    /// For a store that is behind another: false if it is still being filled, if its newest record is damaged, or if a
    /// prune has moved on since it was read.
    pub(crate) fn has_gone_back(&self) -> Result<bool, EpochError> {
        match self.client.stat(&config_key()) {
            Err(StoreError::NotFound { .. } | StoreError::NoStore { .. }) => Ok(false),
            Err(error) => Err(EpochError::Store(error)),
            Ok(_) => Ok(epoch_store::highest_number(&self.client)? == self.epoch.number),
        }
    }

    /// Whether both stores have rotated the keys, each without the other.
    pub(crate) fn has_other_keys_than(&self, other: &Self) -> bool {
        self.generations.iter().zip(&other.generations).any(|(own, theirs)| own != theirs)
    }

    fn snapshots(&self) -> Result<&BTreeSet<ObjectKey>, EpochError> {
        if let Some(listed) = self.snapshots.get() {
            return Ok(listed);
        }
        let listed = match self.client.list(ObjectKind::Snapshot.prefix()) {
            Err(StoreError::NoStore { .. }) => Vec::new(),
            listed => listed.map_err(EpochError::Store)?,
        };
        Ok(self.snapshots.get_or_init(|| listed.into_iter().map(|meta| meta.key).collect()))
    }

    /// Whether the newest record follows `older`.
    fn follows(&self, older: &Epoch) -> Result<bool, EpochError> {
        let Some(hash) = older.hash() else { return Ok(true) };
        if self.epoch.previous.contains(&hash)
            || HeadsList::read(&self.client, &self.epoch)?.is_some_and(|heads| heads.has_ancestor(&hash))
        {
            return Ok(true);
        }
        // Release 0.4 names no predecessors, so its records are compared while both stores have them.
        match epoch_store::read_record(&self.client, &self.public, older.number) {
            Err(error) if error.is_loss() => Ok(false),
            own => Ok(own?.as_ref() == Some(older)),
        }
    }

    /// The keys of this store's snapshots that `other` neither has, nor has accepted, nor has deleted on purpose.
    pub fn snapshots_unknown_to(&self, other: &Self) -> Result<Vec<ObjectKey>, EpochError> {
        let mut only_here = Vec::from_iter(self.snapshots()?.difference(other.snapshots()?).cloned());
        if !only_here.is_empty() {
            let ledger = epoch_store::read_ledger(&other.client, &other.epoch)?;
            only_here.retain(|key| parse_key(key.as_str()).is_some_and(|(_, id)| !ledger.contains(&id)));
        }
        let undeleted = other.without_deleted(only_here.clone(), &self.client)?;
        Ok(if undeleted != only_here && self.may_overrule(other)? { only_here } else { undeleted })
    }

    /// Whether this store has a decision that the last prune of `other` has not known: it may undelete or protect a snapshot.
    fn may_overrule(&self, other: &Self) -> Result<bool, EpochError> {
        let Some(heads) = HeadsList::read(&other.client, &other.epoch)? else { return Ok(false) };
        let list = |store: &Self| store.client.list(DECISIONS_PREFIX).map_err(EpochError::Store);
        let listings = [list(self)?, list(other)?];
        let [own, theirs] =
            listings.each_ref().map(|all| spare::logical_keys(all.iter().map(|meta| meta.key.as_str())));
        Ok(own.difference(&theirs).any(|key| heads.has_missed_decision(key)))
    }

    /// The snapshots among `keys`, which `holder` has, that no prune of this history has deleted on purpose.
    pub(crate) fn without_deleted(
        &self,
        keys: Vec<ObjectKey>,
        holder: &Client,
    ) -> Result<Vec<ObjectKey>, EpochError> {
        let heads = if keys.is_empty() { None } else { HeadsList::read(&self.client, &self.epoch)? };
        let Some(heads) = heads else { return Ok(keys) };
        let (ledger, mut others) = (epoch_store::read_ledger(&self.client, &self.epoch)?, Vec::new());
        for key in keys {
            let Some((_, id)) = parse_key(key.as_str()) else { continue };
            // Release 0.4 names its last deletions by the object's hash.
            let is_deleted = !ledger.contains(&id)
                && (heads.has_discarded(&id)
                    || hash_of(holder, &key)?.is_some_and(|hash| heads.has_deleted(&hash)));
            others.extend((!is_deleted).then_some(key));
        }
        Ok(others)
    }

    fn is_behind(&self, newer: &Self) -> Result<bool, EpochError> {
        // Only a record that raises `settled` voids what it has not seen.
        Ok(newer.follows(&self.epoch)?
            && (self.epoch.settled == newer.epoch.settled || self.snapshots_unknown_to(newer)?.is_empty()))
    }
}

/// `None` if the object is damaged or gone.
fn hash_of(client: &Client, key: &ObjectKey) -> Result<Option<ObjectHash>, EpochError> {
    match client.get_bounded(key, limits::SNAPSHOT_MAX_BYTES) {
        Ok(body) => Ok(Some(ObjectHash(*blake3::hash(&body).as_bytes()))),
        Err(error) if error.affects_one_object() => Ok(None),
        Err(error) => Err(EpochError::Store(error)),
    }
}

/// The generations of keys that the store lists; none if that list is damaged, so that another store may repair it.
fn read_generations(client: &Client, public: &PublicParams) -> Result<Vec<KeyGeneration>, StoreError> {
    let Some(number) = generations::newest(client)? else { return Ok(Vec::new()) };
    let mut public = public.clone();
    public.generations.truncate(1);
    match generations::extend(client, number, &mut public) {
        Ok(()) => Ok(public.generations),
        Err(ConfigError::Store { source }) if !source.affects_one_object() => Err(*source),
        Err(_) => Ok(Vec::new()),
    }
}

/// How the store `one` stands to `other`.
pub fn standing(one: &StoreHistory, other: &StoreHistory) -> Standing {
    let judged = if one.has_other_keys_than(other) {
        Ok(None)
    } else if one.epoch == other.epoch {
        Ok(Some(Standing::Equal))
    } else if one.epoch.number < other.epoch.number {
        one.is_behind(other).map(|is_behind| is_behind.then_some(Standing::Behind))
    } else {
        other.is_behind(one).map(|is_behind| is_behind.then_some(Standing::Ahead))
    };
    judged.map_or_else(Standing::Unknown, |related| related.unwrap_or(Standing::Diverged))
}
