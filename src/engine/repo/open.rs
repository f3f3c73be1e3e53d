//! Opens a repository in two stages: first its config, key slot and fingerprint, then its index.
//!
//! Each stage is its own type, so a call that needs the index does not compile without one.

use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::ids::PackName;
use crate::base::monitor::{Listener, Local};
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::chunker::{Chunker, ChunkerError, ChunkerParams};
use crate::crypto::identities::IdentitySet;
use crate::index::cache::{Index, IndexError};
use crate::index::fetch::Segments;
use crate::index::rows::PackRow;
use crate::index::segment::Segment;
use crate::index::trust::Trust;
use crate::pack::reader::pack_name;
use crate::repo::config::{Config, ConfigError, RepositoryId};
use crate::repo::damage::{self, KnownDamage};
use crate::repo::epoch::Epoch;
use crate::repo::epoch_store::{self, EpochError};
use crate::repo::keyring::Keyring;
use crate::repo::pin::{Known, PinError};
use crate::repo::publisher::verify_segment;
use crate::repo::read::IndexedRepository;
use crate::repo::session::{Announced, Session, SessionError};
use crate::repo::slots::SlotError;
use crate::repo::slots::open::{SlotPreference, open_any};
use crate::repo::twins::{self, Machine};
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::sys::process::beside;

/// This machine's directories for data about repositories.
#[derive(Clone, Debug)]
pub struct LocalPaths {
    /// For data that can be rebuilt: index runs.
    pub cache: PathBuf,
    /// For data that should last: fingerprints, catalogues, chain heads, journals, locks.
    pub state: PathBuf,
    /// Notified if either directory cannot be used, which only costs time.
    pub listener: Listener,
}

#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Slot(#[from] SlotError),
    #[error(transparent)]
    Store(StoreError),
    #[error(transparent)]
    Index(#[from] IndexError),
    #[error(transparent)]
    Session(#[from] SessionError),
    /// The repository does not match this machine's pin.
    #[error(transparent)]
    Pin(#[from] PinError),
}

impl OpenError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            OpenError::Config(error) => error.kind(),
            OpenError::Slot(error) => error.kind(),
            OpenError::Store(error) => error.kind(),
            OpenError::Index(IndexError::Store(error)) => error.kind(),
            OpenError::Session(error) => error.kind(),
            OpenError::Pin(error) => error.kind(),
        }
    }
}

/// A repository with a verified config and an open key slot.
#[derive(Clone, Debug)]
pub struct Repository {
    client: Client,
    config: Config,
    keyring: Keyring,
    paths: LocalPaths,
}

impl Repository {
    /// Opens the repository in `client` with the first matching identity; `pinned` is the known fingerprint.
    pub fn open(
        client: Client,
        config: Config,
        identities: &IdentitySet,
        role: Role,
        pinned: Option<&str>,
        paths: LocalPaths,
    ) -> Result<Self, OpenError> {
        // Checked first, so that the identities are not even tried on a substituted repository.
        check_fingerprint(&client, &config, pinned, &paths)?;
        let known = Known::of(&paths.state, &client.location());
        let hint = known.slot(role);
        let keyring =
            open_any(&client, &config, identities, &SlotPreference { role, slot: hint.as_deref() })?;
        if keyring.role() >= role {
            known.remember_slot(role, keyring.origin());
        }
        Self::from_parts(client, config, keyring, pinned, paths)
    }

    /// Combines the parts of a repository that is already open. Pins its fingerprint if there is no pin yet.
    pub fn from_parts(
        client: Client,
        config: Config,
        keyring: Keyring,
        pinned: Option<&str>,
        paths: LocalPaths,
    ) -> Result<Self, OpenError> {
        if !check_fingerprint(&client, &config, pinned, &paths)? {
            let pinned = Known::of(&paths.state, &client.location()).pin(&config.fingerprint());
            pinned.unwrap_or_else(|error| forgetful(&paths, &error));
        }
        Ok(Self { client, config, keyring, paths })
    }

    pub fn client(&self) -> &Client {
        &self.client
    }

    /// A clone that caches small objects; see [`Client::remembering`].
    pub fn remembering(&self) -> Self {
        // Without exclusive create, another machine may overwrite an epoch record.
        if !self.config.has_exclusive_create() {
            return self.clone();
        }
        Self { client: self.client.remembering(), ..self.clone() }
    }

    pub fn config(&self) -> &Config {
        &self.config
    }

    pub fn keyring(&self) -> &Keyring {
        &self.keyring
    }

    pub fn id(&self) -> RepositoryId {
        self.config.public.id
    }

    /// The repository's chunker, seeded by its dedup secret.
    pub fn chunker(&self) -> Result<Chunker, ChunkerError> {
        let spec = &self.config.public.chunker;
        let number = |name: &str| spec.parameters.get(name).copied().unwrap_or(0);
        let params = ChunkerParams {
            algorithm: spec.algorithm.clone(),
            min_bytes: number("min_bytes"),
            max_bytes: number("max_bytes"),
        };
        Chunker::new(&params, &self.keyring.chunker_seed())
    }

    /// Receives non-fatal local problems.
    pub fn listener(&self) -> &Listener {
        &self.paths.listener
    }

    pub fn cache_dir(&self) -> PathBuf {
        let place = Known::of(&self.paths.state, &self.client.location());
        self.paths.cache.join(format!("{}-{}", self.id(), place.short()))
    }

    /// Where this machine records the latest repository state it has seen, to detect rollbacks.
    pub fn history_dir(&self) -> PathBuf {
        history_dir(&self.paths.state, self.id(), &self.client.location())
    }

    pub fn machine_id(&self) -> Option<String> {
        twins::own_id(&self.paths.state)
    }

    /// This machine's identity, to be recorded in a snapshot taken at `now`.
    pub fn machine(&self, now: Timestamp) -> Option<Machine> {
        twins::own(&self.paths.state, &self.state_dir(), now)
    }

    pub fn state_dir(&self) -> PathBuf {
        self.paths.state.join(self.id().to_string())
    }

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
    fn survey_of(self, doomed: &HashSet<PackName>, surely: bool) -> Result<Survey, OpenError> {
        let rest = || beside(|| damage::load(&self), || self.stored_packs(surely).map_err(OpenError::Store));
        let (index, (damage, stored)) = beside(|| self.open_index(), rest);
        let (index, stored) = (index?, stored?);
        Ok(Survey { indexed: self.put_together(index, &stored, doomed, damage).0, stored })
    }

    /// Combines the index with the listing, so that look-ups ignore missing and `excluded` packs. Also
    /// returns the damaged and lost packs. A missing pack is not lost if garbage collection deleted it or
    /// nobody relies on it.
    fn put_together(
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

    /// Fails if the repository was rolled back to before epoch `known`, which this machine has seen.
    pub fn check_seen(&self, known: u64, found: &Epoch) -> Result<(), EpochError> {
        // An undecided record is out of sight whenever its replica is, which must not look like a rollback.
        if found.number >= known && epoch_store::is_undecided(&self.client, found) {
            return Ok(());
        }
        match epoch_store::check_seen(&self.history_dir(), known, found) {
            // Only warn: without the local file everything works except rollback detection.
            Err(EpochError::Local(error)) => {
                self.paths.listener.warn(&format!("{error}: {}", error.source));
                Ok(())
            }
            checked => checked,
        }
    }

    /// The packs in the store, with their lengths; if `surely`, only those that are on enough replicas.
    pub(super) fn stored_packs(&self, surely: bool) -> Result<HashMap<PackName, u64>, StoreError> {
        let listed = if surely { self.client.list_stored("packs/") } else { self.client.list("packs/") }?;
        Ok(listed.iter().filter_map(|meta| Some((pack_name(meta.key.as_str())?, meta.size))).collect())
    }

    /// Begins a session of `host` and loads its index. Also returns the packs that are lost or damaged.
    pub fn begin_session(self, host: &str, now: Timestamp) -> Result<Begun, OpenError> {
        let mut before = None;
        loop {
            let (session, indexed, bad) = self.clone().try_session(host, now)?;
            let is_known = |pack: &PackName| indexed.damage().packs.contains_key(pack);
            if bad.iter().all(is_known) || !self.client.away().is_empty() {
                return Ok((session, indexed, bad));
            }
            // A collector may have deleted the packs since the index was read. Retry until the epoch is
            // stable.
            let epoch = epoch_store::newest(&self.client, &self.keyring).map_err(SessionError::Epoch)?.epoch;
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
            let announced = Announced::announce(&self.client, &self.keyring, host, now)?;
            let session = announced.settle(&self.client, &self.keyring)?;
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
        let (indexed, bad) = self.put_together(index, &stored, &session.standing().excluded, damage);
        Ok((session, indexed, bad))
    }

    fn open_index(&self) -> Result<Index, OpenError> {
        let keyring = self.keyring.clone();
        let verify = Box::new(move |segment: &Segment| {
            verify_segment(&keyring, segment).map(|published| published.certificate.publisher())
        });
        let identities = self.keyring.index_identities().to_vec();
        let segments = Segments::new(self.client.clone(), identities, verify);
        let (directory, listener) = (self.cache_dir().join("index"), self.paths.listener.clone());
        Ok(Index::open(segments, &directory, Trust::of(self.keyring.publisher()), listener)?)
    }
}

/// A session, the index for it, and the packs that are lost or damaged.
type Begun = (Session, IndexedRepository, Vec<PackName>);

/// Like [`Repository::history_dir`]. History is kept per location, because an older copy of the repository
/// elsewhere has the same id and must not be mistaken for a rollback attack.
pub fn history_dir(state: &Path, id: RepositoryId, location: &str) -> PathBuf {
    let place = Known::of(state, location);
    state.join(id.to_string()).join(format!("history-{}", place.short()))
}

#[derive(Debug)]
pub struct Survey {
    pub indexed: IndexedRepository,
    /// The packs in the store, with their sizes.
    pub stored: HashMap<PackName, u64>,
}

fn forgetful(paths: &LocalPaths, error: &PinError) {
    paths.listener.unusable(Local::State, &chain(error));
}

/// Checks the fingerprint against `pinned`, or failing that against this machine's pin. Returns false if
/// there is no pin. Needs no key, so it can run before a key is used on the wrong repository.
pub fn check_fingerprint(
    client: &Client,
    config: &Config,
    pinned: Option<&str>,
    paths: &LocalPaths,
) -> Result<bool, OpenError> {
    let found = config.fingerprint();
    match pinned {
        Some(pinned) => {
            found.check_pinned(pinned, "the configuration")?;
            Ok(true)
        }
        None => match Known::of(&paths.state, &client.location()).check(&found) {
            // Safe to continue: an attacker with write access to the repository cannot cause a local error.
            Err(error @ PinError::Local { .. }) => {
                forgetful(paths, &error);
                Ok(true)
            }
            checked => Ok(checked?),
        },
    }
}

/// Indexed packs that are missing from the store, or whose stored length matches no segment.
pub fn gone_packs(packs: &[PackRow], stored: &HashMap<PackName, u64>) -> Vec<PackName> {
    let same = packs.chunk_by(|one, next| one.name == next.name);
    let is_gone = |rows: &&[PackRow]| !rows.iter().any(|row| stored.get(&row.name) == Some(&row.sealed_len));
    same.filter(is_gone).map(|rows| rows[0].name).collect()
}
