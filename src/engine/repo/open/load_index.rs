//! The second stage of opening a repository: loads the index, and compares it with the packs in the store
//! and with the known damage.

use std::collections::{HashMap, HashSet};

use crate::base::ids::PackName;
use crate::base::time::Timestamp;
use crate::index::cache::{Index, missing_packs};
use crate::index::fetch::{self, SegmentReader};
use crate::index::segment::Segment;
use crate::index::trust::PublisherTrust;
use crate::repo::keys::publisher::verify_segment;
use crate::repo::open::{OpenError, Repository, prefetch};
use crate::repo::read::IndexedRepository;
use crate::repo::read::damage::{self, KnownDamage};
use crate::repo::read::presence::PackPresence;
use crate::repo::snapshot::session::{PendingSession, SessionError, WriteSession};
use crate::repo::validity::epoch_store;
use crate::sys::process::run_concurrently;

/// A session, the index for it, and the packs that are lost or damaged.
type StartedSession = (WriteSession, IndexedRepository, Vec<PackName>);

#[derive(Debug)]
pub(crate) struct IndexAndPacks {
    pub indexed: IndexedRepository,
    /// The packs in the store, with their sizes.
    pub stored_packs: HashMap<PackName, u64>,
}

impl IndexAndPacks {
    /// Treats missing or truncated packs as stored if their sidecars can reconstruct them, and returns those packs.
    /// Skipped for replicas, where such a pack may just be below the quorum, which a sidecar does not fix.
    pub(crate) fn include_repairable(&mut self, doomed: &HashSet<PackName>) -> HashSet<PackName> {
        let (index, mut packs) = (self.indexed.index(), self.indexed.index().packs());
        let missing = &(&missing_packs(&packs, &self.stored_packs).into_iter().collect::<HashSet<_>>()
            & &index.described_packs())
            - doomed;
        let is_unreplicated = self.indexed.repository().client().store().replicas().is_none();
        packs.retain(|pack| {
            is_unreplicated && missing.contains(&pack.name) && self.indexed.can_repair_quietly(pack)
        });
        self.stored_packs.extend(packs.iter().map(|pack| (pack.name, pack.sealed_len)));
        let names = packs.iter().map(|pack| pack.name).collect();
        index.readmit(&names);
        names
    }
}

impl Repository {
    /// Loads the index for reading. Packs that are missing or have the wrong size are ignored, so that a
    /// chunk that was stored again is read from its new location; damaged packs are used last.
    pub fn load_index(self) -> Result<IndexedRepository, OpenError> {
        Ok(self.load_with_all_packs()?.indexed)
    }

    /// Like [`Self::load_index`], for a command that chooses snapshots and only reads them: a large index is fetched as
    /// far as it is needed. Callers that query the index directly must call [`IndexedRepository::complete_index`]
    /// first.
    pub fn load_for_reading(self, purpose: prefetch::OpenPurpose) -> Result<IndexedRepository, OpenError> {
        let load = || {
            let segments = self.segment_reader();
            let listed = segments.list()?;
            let (directory, trust) =
                (self.cache_dir().join("index"), PublisherTrust::of(self.keyring().publisher()));
            let index = Index::open_cached(segments, &listed, &directory, trust, self.monitor().clone());
            if fetch::is_large(&listed) {
                return Ok((index, Some(listed)));
            }
            prefetch::with_small_index(self.client(), purpose);
            let (stored, loaded) =
                run_concurrently(|| self.stored_packs(false), || index.load(&listed, &|_| true));
            loaded?;
            index.exclude_missing(&index.packs(), &stored.map_err(OpenError::Store)?);
            Ok::<_, OpenError>((index, None))
        };
        let (damage, loaded) = run_concurrently(|| damage::load(&self), load);
        let (index, unread) = loaded?;
        index.mark_suspect(damage.packs.keys().copied());
        Ok(IndexedRepository::new(self, index, damage).fetching_on_demand(unread))
    }

    /// Like [`Self::load_index`], but also returns the packs present on any replica.
    pub(crate) fn load_with_all_packs(self) -> Result<IndexAndPacks, OpenError> {
        self.load_with_packs(&HashSet::new(), false)
    }

    /// Loads the index for garbage collection, with all stored packs. Look-ups ignore `doomed` ones.
    pub(crate) fn load_for_prune(self, doomed: &HashSet<PackName>) -> Result<IndexAndPacks, OpenError> {
        // As for backups, a pack on too few replicas does not count as stored.
        self.load_with_packs(doomed, true)
    }

    /// Loads the index, the stored packs, and the known damage, in parallel.
    fn load_with_packs(
        self,
        doomed: &HashSet<PackName>,
        needs_quorum: bool,
    ) -> Result<IndexAndPacks, OpenError> {
        let load_damage_and_packs = || {
            run_concurrently(
                || damage::load(&self),
                || self.stored_packs(needs_quorum).map_err(OpenError::Store),
            )
        };
        let (index, (damage, stored)) = run_concurrently(|| self.open_index(), load_damage_and_packs);
        let (index, stored) = (index?, stored?);
        Ok(IndexAndPacks {
            indexed: self.combine_with_listing(index, Some(&stored), doomed, damage).0,
            stored_packs: stored,
        })
    }

    /// Combines the index with the listing, so that look-ups ignore missing and `excluded` packs. Also
    /// returns the damaged and lost packs. A missing pack is not lost if garbage collection deleted it or
    /// nobody relies on it.
    fn combine_with_listing(
        self,
        index: Index,
        stored: Option<&HashMap<PackName, u64>>,
        excluded: &HashSet<PackName>,
        damage: KnownDamage,
    ) -> (IndexedRepository, Vec<PackName>) {
        let mut lost_packs =
            stored.map(|stored| index.exclude_missing(&index.packs(), stored)).unwrap_or_default();
        index.exclude(&excluded.iter().copied().collect::<Vec<_>>());
        index.mark_suspect(damage.packs.keys().copied());
        let trusted_packs = index.trusted_packs();
        lost_packs.retain(|name| trusted_packs.contains(name));
        lost_packs
            .extend(damage.packs.keys().filter(|name| stored.is_none_or(|stored| stored.contains_key(name))));
        lost_packs.retain(|name| !excluded.contains(name));
        (IndexedRepository::new(self, index, damage), lost_packs)
    }

    /// Begins a session of `host` and loads its index. Also returns the packs that are lost or damaged.
    pub fn begin_session(self, host: &str, now: Timestamp) -> Result<StartedSession, OpenError> {
        self.begin_with_retry(host, now, true)
    }

    /// Like [`Self::begin_session`], but where there are many packs, a loss is noticed only when
    /// [`IndexedRepository::is_stored`] would rely on the pack.
    pub(crate) fn begin_backup(self, host: &str, now: Timestamp) -> Result<StartedSession, OpenError> {
        let folders = PackPresence::folders_worth_listing(&self);
        let (session, indexed, lost_packs) = self.begin_with_retry(host, now, folders.is_none())?;
        Ok((session, indexed.listing_on_demand(folders), lost_packs))
    }

    fn begin_with_retry(
        self,
        host: &str,
        now: Timestamp,
        lists_packs: bool,
    ) -> Result<StartedSession, OpenError> {
        self.check_generation()?;
        let mut previous_epoch = None;
        loop {
            let (session, indexed, lost_packs) = self.clone().try_session(host, now, lists_packs)?;
            let is_known_damaged = |pack: &PackName| indexed.damage().packs.contains_key(pack);
            if lost_packs.iter().all(is_known_damaged) || !self.client().unreachable_replicas().is_empty() {
                return Ok((session, indexed, lost_packs));
            }
            // A prune may have deleted the packs since the index was read. Retry until the epoch is stable.
            let epoch =
                epoch_store::newest(self.client(), self.keyring()).map_err(SessionError::Epoch)?.epoch;
            if previous_epoch == Some(epoch.number) && epoch.number == session.epoch_state().epoch.number {
                return Ok((session, indexed, lost_packs));
            }
            previous_epoch = Some(epoch.number);
            session.abandon();
        }
    }

    /// One attempt to begin a session, with requests in parallel where possible. Packs must be listed after
    /// the epoch record is read. The index can load meanwhile, because condemned, doomed and missing packs
    /// are excluded from it afterwards.
    fn try_session(self, host: &str, now: Timestamp, lists_packs: bool) -> Result<StartedSession, OpenError> {
        let highest_seen = epoch_store::highest_seen(&self.history_dir());
        let begin = || {
            let pending_session = PendingSession::announce(self.client(), self.keyring(), host, now)?;
            let session = pending_session.read_epoch(self.client(), self.keyring())?;
            Ok::<_, SessionError>((
                session,
                lists_packs.then(|| PackPresence::list_all(&self)).transpose().map_err(OpenError::Store),
            ))
        };
        let (index, (damage, begin_result)) =
            run_concurrently(|| self.open_index(), || run_concurrently(|| damage::load(&self), begin));
        let (session, stored) = begin_result?;
        if let Err(error) = self.check_rollback(highest_seen, &session.epoch_state().epoch) {
            session.abandon();
            return Err(SessionError::Epoch(error).into());
        }
        let (index, stored) = match (index, stored) {
            (Ok(index), Ok(stored)) => (index, stored),
            (Err(error), _) | (_, Err(error)) => {
                session.abandon();
                return Err(error);
            }
        };
        index.revoke(session.epoch_state().epoch.removed_keys().map(|key| key.0));
        let (indexed, lost_packs) =
            self.combine_with_listing(index, stored.as_ref(), &session.epoch_state().excluded, damage);
        Ok((session, indexed, lost_packs))
    }

    pub(crate) fn segment_reader(&self) -> SegmentReader {
        let keyring = self.keyring().clone();
        let verify = Box::new(move |segment: &Segment| {
            verify_segment(&keyring, segment).map(|published| published.certificate.publisher())
        });
        let identities = self.keyring().index_identities().to_vec();
        SegmentReader::new(self.client().clone(), identities, verify)
    }

    /// The index built from the segments alone; it may list packs that no longer exist.
    pub(crate) fn open_index(&self) -> Result<Index, OpenError> {
        let (directory, monitor) = (self.cache_dir().join("index"), self.monitor().clone());
        Ok(Index::open(
            self.segment_reader(),
            &directory,
            PublisherTrust::of(self.keyring().publisher()),
            monitor,
        )?)
    }
}
