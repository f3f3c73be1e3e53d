//! The second stage of opening a repository: loads the index, and compares it with the packs in the store
//! and with the known damage.

use std::collections::{HashMap, HashSet};

use crate::base::ids::PackName;
use crate::base::time::Timestamp;
use crate::index::cache::Index;
use crate::index::fetch::Segments;
use crate::index::rows::PackRow;
use crate::index::segment::Segment;
use crate::index::trust::Trust;
use crate::repo::keys::publisher::verify_segment;
use crate::repo::open::{OpenError, Repository};
use crate::repo::read::IndexedRepository;
use crate::repo::read::damage::{self, KnownDamage};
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
    /// Counts the packs as stored that are missing or cut off, and that their side files give back. Returns them.
    /// On replicas, such a pack may only be on too few of them, which no side file makes up for.
    pub fn admit_mendable(&mut self, doomed: &HashSet<PackName>) -> HashSet<PackName> {
        let (index, mut packs) = (self.indexed.index(), self.indexed.index().packs());
        let gone = &(&gone_packs(&packs, &self.stored).into_iter().collect::<HashSet<_>>()
            & &index.described())
            - doomed;
        let is_single = self.indexed.repository().client().store().replicas().is_none();
        packs.retain(|pack| is_single && gone.contains(&pack.name) && self.indexed.can_mend(pack));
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
        Ok(Survey { indexed: self.combine_with_listing(index, &stored, doomed, damage).0, stored })
    }

    /// Combines the index with the listing, so that look-ups ignore missing and `excluded` packs. Also
    /// returns the damaged and lost packs. A missing pack is not lost if garbage collection deleted it or
    /// nobody relies on it.
    fn combine_with_listing(
        self,
        index: Index,
        stored: &HashMap<PackName, u64>,
        excluded: &HashSet<PackName>,
        damage: KnownDamage,
    ) -> (IndexedRepository, Vec<PackName>) {
        let packs = index.packs();
        let is_misfit = |pack: &&PackRow| stored.get(&pack.name).is_some_and(|len| *len != pack.sealed_len);
        index.disregard(packs.iter().filter(is_misfit).copied());
        let mut bad = gone_packs(&packs, stored);
        index.exclude(&bad);
        index.exclude(&excluded.iter().copied().collect::<Vec<_>>());
        index.doubt(damage.packs.keys().copied());
        let relied_on = index.relied_on();
        bad.retain(|name| relied_on.contains(name));
        bad.extend(damage.packs.keys().filter(|name| stored.contains_key(name)));
        bad.retain(|name| !excluded.contains(name));
        (IndexedRepository::new(self, index, damage), bad)
    }

    /// Begins a session of `host` and loads its index. Also returns the packs that are lost or damaged.
    pub fn begin_session(self, host: &str, now: Timestamp) -> Result<Begun, OpenError> {
        let mut before = None;
        loop {
            let (session, indexed, bad) = self.clone().try_session(host, now)?;
            let is_known = |pack: &PackName| indexed.damage().packs.contains_key(pack);
            if bad.iter().all(is_known) || !self.client().away().is_empty() {
                return Ok((session, indexed, bad));
            }
            // A collector may have deleted the packs since the index was read. Retry until the epoch is
            // stable.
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
    fn try_session(self, host: &str, now: Timestamp) -> Result<Begun, OpenError> {
        let known = epoch_store::seen(&self.history_dir());
        let begin = || {
            let announced = Announced::announce(self.client(), self.keyring(), host, now)?;
            let session = announced.settle(self.client(), self.keyring())?;
            Ok::<_, SessionError>((session, self.stored_packs(true).map_err(OpenError::Store)))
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
        let (indexed, bad) = self.combine_with_listing(index, &stored, &session.standing().excluded, damage);
        Ok((session, indexed, bad))
    }

    fn open_index(&self) -> Result<Index, OpenError> {
        let keyring = self.keyring().clone();
        let verify = Box::new(move |segment: &Segment| {
            verify_segment(&keyring, segment).map(|published| published.certificate.publisher())
        });
        let identities = self.keyring().index_identities().to_vec();
        let segments = Segments::new(self.client().clone(), identities, verify);
        let (directory, listener) = (self.cache_dir().join("index"), self.listener().clone());
        Ok(Index::open(segments, &directory, Trust::of(self.keyring().publisher()), listener)?)
    }
}

/// Indexed packs that are missing from the store, or whose stored length matches no segment.
pub fn gone_packs(packs: &[PackRow], stored: &HashMap<PackName, u64>) -> Vec<PackName> {
    let same = packs.chunk_by(|one, next| one.name == next.name);
    let is_gone = |rows: &&[PackRow]| !rows.iter().any(|row| stored.get(&row.name) == Some(&row.sealed_len));
    same.filter(is_gone).map(|rows| rows[0].name).collect()
}
