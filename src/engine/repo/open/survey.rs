//! The second stage of opening a repository: loads the index, and compares it with the packs in the store
//! and with the known damage.

use std::collections::{HashMap, HashSet};

use crate::base::ids::PackName;
use crate::base::time::Timestamp;
use crate::index::cache::{Index, gone_packs};
use crate::index::fetch::{self, Segments};
use crate::index::segment::Segment;
use crate::index::trust::Trust;
use crate::repo::keys::publisher::verify_segment;
use crate::repo::open::{OpenError, Repository, prefetch};
use crate::repo::read::IndexedRepository;
use crate::repo::read::damage::{self, KnownDamage};
use crate::repo::read::presence::Presence;
use crate::repo::snapshot::session::{Announced, Session, SessionError};
use crate::repo::validity::epoch_store;
use crate::sys::process::beside;

/// A session, the index for it, and the packs that are lost or damaged.
type Begun = (Session, IndexedRepository, Vec<PackName>);

#[derive(Debug)]
pub struct Survey {
    pub indexed: IndexedRepository,
    /// The packs in the store, with their sizes.
    pub stored: HashMap<PackName, u64>,
}

impl Survey {
    /// Treats missing or truncated packs as stored if their sidecars can reconstruct them, and returns those packs.
    /// Skipped for replicas, where such a pack may just be below the quorum, which a sidecar does not fix.
    pub fn admit_mendable(&mut self, doomed: &HashSet<PackName>) -> HashSet<PackName> {
        let (index, mut packs) = (self.indexed.index(), self.indexed.index().packs());
        let gone = &(&gone_packs(&packs, &self.stored).into_iter().collect::<HashSet<_>>()
            & &index.described())
            - doomed;
        let is_single = self.indexed.repository().client().store().replicas().is_none();
        packs.retain(|pack| is_single && gone.contains(&pack.name) && self.indexed.can_mend_quietly(pack));
        self.stored.extend(packs.iter().map(|pack| (pack.name, pack.sealed_len)));
        let names = packs.iter().map(|pack| pack.name).collect();
        index.readmit(&names);
        names
    }
}

impl Repository {
    /// Loads the index for reading. Packs that are missing or have the wrong size are ignored, so that a
    /// chunk that was stored again is read from its new location; damaged packs are used last.
    pub fn load_index(self) -> Result<IndexedRepository, OpenError> {
        Ok(self.survey_all()?.indexed)
    }

    /// Like [`Self::load_index`], for a command that chooses snapshots and only reads them: a large index is fetched as
    /// far as it is needed. Callers that query the index directly must call [`IndexedRepository::complete_index`]
    /// first.
    pub fn load_for_reading(self, purpose: prefetch::Purpose) -> Result<IndexedRepository, OpenError> {
        let load = || {
            let segments = self.segments();
            let listed = segments.list()?;
            let (directory, trust) = (self.cache_dir().join("index"), Trust::of(self.keyring().publisher()));
            let index = Index::of_cache(segments, &listed, &directory, trust, self.listener().clone());
            if fetch::is_large(&listed) {
                return Ok((index, Some(listed)));
            }
            prefetch::beside_small_index(self.client(), purpose);
            let (stored, loaded) = beside(|| self.stored_packs(false), || index.load(&listed, &|_| true));
            loaded?;
            index.keep_stored(&index.packs(), &stored.map_err(OpenError::Store)?);
            Ok::<_, OpenError>((index, None))
        };
        let (damage, loaded) = beside(|| damage::load(&self), load);
        let (index, unread) = loaded?;
        index.doubt(damage.packs.keys().copied());
        Ok(IndexedRepository::new(self, index, damage).fetching_on_demand(unread))
    }

    /// Like [`Self::load_index`], but also returns the packs present on any replica.
    pub fn survey_all(self) -> Result<Survey, OpenError> {
        self.survey_of(&HashSet::new(), false)
    }

    /// Loads the index for garbage collection, with all stored packs. Look-ups ignore `doomed` ones.
    pub fn survey(self, doomed: &HashSet<PackName>) -> Result<Survey, OpenError> {
        // As for backups, a pack on too few replicas does not count as stored.
        self.survey_of(doomed, true)
    }

    /// Loads the index, the stored packs, and the known damage, in parallel.
    fn survey_of(self, doomed: &HashSet<PackName>, needs_quorum: bool) -> Result<Survey, OpenError> {
        let rest =
            || beside(|| damage::load(&self), || self.stored_packs(needs_quorum).map_err(OpenError::Store));
        let (index, (damage, stored)) = beside(|| self.open_index(), rest);
        let (index, stored) = (index?, stored?);
        Ok(Survey { indexed: self.combine_with_listing(index, Some(&stored), doomed, damage).0, stored })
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
        let mut bad = stored.map(|stored| index.keep_stored(&index.packs(), stored)).unwrap_or_default();
        index.exclude(&excluded.iter().copied().collect::<Vec<_>>());
        index.doubt(damage.packs.keys().copied());
        let relied_on = index.relied_on();
        bad.retain(|name| relied_on.contains(name));
        bad.extend(damage.packs.keys().filter(|name| stored.is_none_or(|stored| stored.contains_key(name))));
        bad.retain(|name| !excluded.contains(name));
        (IndexedRepository::new(self, index, damage), bad)
    }

    /// Begins a session of `host` and loads its index. Also returns the packs that are lost or damaged.
    pub fn begin_session(self, host: &str, now: Timestamp) -> Result<Begun, OpenError> {
        self.begin(host, now, true)
    }

    /// Like [`Self::begin_session`], but where there are many packs, a loss is noticed only when
    /// [`IndexedRepository::is_stored`] would rely on the pack.
    pub fn begin_backup(self, host: &str, now: Timestamp) -> Result<Begun, OpenError> {
        let folders = Presence::folders_worth_listing(&self);
        let (session, indexed, bad) = self.begin(host, now, folders.is_none())?;
        Ok((session, indexed.listing_on_demand(folders), bad))
    }

    fn begin(self, host: &str, now: Timestamp, lists_packs: bool) -> Result<Begun, OpenError> {
        self.check_generation()?;
        let mut before = None;
        loop {
            let (session, indexed, bad) = self.clone().try_session(host, now, lists_packs)?;
            let is_known = |pack: &PackName| indexed.damage().packs.contains_key(pack);
            if bad.iter().all(is_known) || !self.client().away().is_empty() {
                return Ok((session, indexed, bad));
            }
            // A prune may have deleted the packs since the index was read. Retry until the epoch is stable.
            let epoch =
                epoch_store::newest(self.client(), self.keyring()).map_err(SessionError::Epoch)?.epoch;
            if before == Some(epoch.number) && epoch.number == session.standing().epoch.number {
                return Ok((session, indexed, bad));
            }
            before = Some(epoch.number);
            session.abandon();
        }
    }

    /// One attempt to begin a session, with requests in parallel where possible. Packs must be listed after
    /// the epoch record is read. The index can load meanwhile, because condemned, doomed and missing packs
    /// are excluded from it afterwards.
    fn try_session(self, host: &str, now: Timestamp, lists_packs: bool) -> Result<Begun, OpenError> {
        let known = epoch_store::seen(&self.history_dir());
        let begin = || {
            let announced = Announced::announce(self.client(), self.keyring(), host, now)?;
            let session = announced.settle(self.client(), self.keyring())?;
            Ok::<_, SessionError>((
                session,
                lists_packs.then(|| Presence::list_all(&self)).transpose().map_err(OpenError::Store),
            ))
        };
        let (index, (damage, begun)) = beside(|| self.open_index(), || beside(|| damage::load(&self), begin));
        let (session, stored) = begun?;
        if let Err(error) = self.check_seen(known, &session.standing().epoch) {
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
        index.revoke(session.standing().epoch.removed().map(|key| key.0));
        let (indexed, bad) =
            self.combine_with_listing(index, stored.as_ref(), &session.standing().excluded, damage);
        Ok((session, indexed, bad))
    }

    pub fn segments(&self) -> Segments {
        let keyring = self.keyring().clone();
        let verify = Box::new(move |segment: &Segment| {
            verify_segment(&keyring, segment).map(|published| published.certificate.publisher())
        });
        let identities = self.keyring().index_identities().to_vec();
        Segments::new(self.client().clone(), identities, verify)
    }

    /// The index as the segments have it, with packs that may be gone.
    pub fn open_index(&self) -> Result<Index, OpenError> {
        let (directory, listener) = (self.cache_dir().join("index"), self.listener().clone());
        Ok(Index::open(self.segments(), &directory, Trust::of(self.keyring().publisher()), listener)?)
    }
}
