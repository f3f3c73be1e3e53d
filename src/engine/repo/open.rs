//! Opens a repository in two stages: first its config, key slot and fingerprint, then its index (`load_index`).
//!
//! Each stage is its own type, so a call that needs the index does not compile without one.

pub(crate) mod admission;
pub(crate) mod cache;
pub(crate) mod load_index;
pub mod pin;
pub mod prefetch;
pub mod stores;

use std::collections::HashMap;
use std::path::{Path, PathBuf};

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::ids::PackName;
use crate::base::monitor::{LocalDir, SharedMonitor};
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::chunker::{Chunker, ChunkerError, ChunkerParams};
use crate::crypto::identities::IdentitySet;
use crate::index::error::IndexError;
use crate::pack::reader::pack_name;
use crate::repo::config::generations;
use crate::repo::config::{Config, ConfigError, RepositoryId};
use crate::repo::keys::keyring::Keyring;
use crate::repo::keys::slots::SlotError;
use crate::repo::keys::slots::open::with_rotated_keys;
use crate::repo::keys::slots::open::{SlotPreference, open_any};
use crate::repo::open::pin::{LocationPin, PinError};
use crate::repo::snapshot::session::SessionError;
use crate::repo::snapshot::{Snapshot, SnapshotMachine, machines};
use crate::repo::validity::epoch::Epoch;
use crate::repo::validity::epoch_store::{self, EpochError};
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::kind::ObjectKind;
use crate::store::sidecar;
use crate::sys::file::create_private_dir;

/// This machine's directories for data about repositories.
#[derive(Clone, Debug)]
pub struct LocalPaths {
    /// For data that can be rebuilt: index runs.
    pub cache: PathBuf,
    /// For data that should last: fingerprints, files caches, chain heads, journals, locks.
    pub state: PathBuf,
    /// Notified if either directory cannot be used, which only costs time.
    pub monitor: SharedMonitor,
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
        let pin = LocationPin::of(&paths.state, &client.location());
        let hint = pin.likely_slot(role);
        let keyring =
            open_any(&client, &config, identities, &SlotPreference { role, slot: hint.as_deref() })?;
        if keyring.role() >= role {
            pin.remember_slot(role, keyring.origin());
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
            let pin_result = LocationPin::of(&paths.state, &client.location()).pin(&config.fingerprint());
            pin_result.unwrap_or_else(|error| warn_state_unusable(&paths, &error));
        } else {
            migrate_legacy_history(&history_dir(&paths.state, &config, &client.location()));
        }
        Ok(Self { client, config, keyring, paths })
    }

    pub fn client(&self) -> &Client {
        &self.client
    }

    /// A clone that caches small objects; see [`Client::with_cache`].
    pub fn with_cache(&self) -> Self {
        self.caching_with(self.client.with_cache())
    }

    /// A clone for a run that looks up its snapshots again at each step: the ledger and its note are fetched only once.
    pub fn with_snapshot_cache(&self) -> Self {
        self.caching_with(self.client.with_cache_for(&[
            ObjectKind::Snapshot,
            ObjectKind::Epoch,
            ObjectKind::Lookup,
        ]))
    }

    fn caching_with(&self, client: Client) -> Self {
        // Without exclusive create, another machine may overwrite an epoch record.
        if !self.config.has_exclusive_create() {
            return self.clone();
        }
        Self { client, ..self.clone() }
    }

    /// The same repository with its newest keys, for a process that outlasts a `key rotate`.
    pub fn with_newest_keys(&self) -> Result<Self, OpenError> {
        let newest = generations::newest(&self.client).map_err(OpenError::Store)?;
        if newest.is_none_or(|number| number as usize <= self.keyring.contents().keys.len()) {
            return Ok(self.clone());
        }
        let config = Config::load(&self.client)?;
        Ok(Self { keyring: with_rotated_keys(&self.client, &config, &self.keyring)?, config, ..self.clone() })
    }

    /// The same repository, accessed through another `client`.
    pub fn with_client(&self, client: Client) -> Self {
        Self { client, ..self.clone() }
    }

    /// The same repository at the store to which it has moved, which may have newer keys and lack conditional writes.
    pub fn moved_to(&self, client: Client) -> Result<Self, OpenError> {
        let mut moved = self.with_client(client).with_newest_keys()?;
        if !Config::load(&moved.client)?.has_exclusive_create() && moved.config.has_exclusive_create() {
            moved.config.set_exclusive_create(false);
        }
        Ok(moved)
    }

    /// Tells every reader of the copy at `store` not to rely on conditional writes. Needs a restorer's key.
    pub fn record_no_exclusive_create(&self, store: &Client) -> Result<(), OpenError> {
        let root = self.keyring.root_key("moving to a store without conditional writes");
        Ok(Config::record_no_exclusive_create(store, root.map_err(|error| OpenError::Slot(error.into()))?)?)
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
    pub(crate) fn chunker(&self) -> Result<Chunker, ChunkerError> {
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
    pub fn monitor(&self) -> &SharedMonitor {
        &self.paths.monitor
    }

    pub(crate) fn cache_dir(&self) -> PathBuf {
        let pin = LocationPin::of(&self.paths.state, &self.client.location());
        self.paths.cache.join(format!("{}-{}{}", self.id(), pin.short_hash(), self.config.disk().suffix()))
    }

    /// Where this machine records the latest repository state it has seen, to detect rollbacks.
    pub fn history_dir(&self) -> PathBuf {
        history_dir(&self.paths.state, &self.config, &self.client.location())
    }

    /// The [`Self::history_dir`] of each other disk that has been at this address.
    pub(crate) fn other_history_dirs(&self) -> Vec<PathBuf> {
        let prefix =
            format!("history-{}", LocationPin::of(&self.paths.state, &self.client.location()).short_hash());
        let entries = std::fs::read_dir(self.state_dir()).into_iter().flatten().flatten();
        let matching =
            entries.filter(|entry| entry.file_name().as_encoded_bytes().starts_with(prefix.as_bytes()));
        matching.map(|entry| entry.path()).filter(|dir| *dir != self.history_dir()).collect()
    }

    /// Fails if this machine has seen newer keys at this address: an attacker with the old ones could read new data.
    pub fn check_generation(&self) -> Result<(), PinError> {
        let pin = LocationPin::of(&self.paths.state, &self.client.location());
        let generation_count = self.config.public.generations.len() as u32;
        // The keys may have been rotated since the config was read.
        pin.check_generation(self.id(), generation_count).or_else(|error| {
            match generations::newest(&self.client) {
                Ok(Some(newest)) => pin.check_generation(self.id(), newest),
                _ => Err(error),
            }
        })
    }

    /// Records that the keys were rotated to generation `number`, so that an older copy of the store is refused.
    pub(in crate::repo) fn record_generation(&self, number: u32) {
        // This fails only if a later generation is recorded already.
        let _ =
            LocationPin::of(&self.paths.state, &self.client.location()).check_generation(self.id(), number);
    }

    /// This machine's [`SnapshotMachine::identity`].
    pub fn machine_id(&self) -> Option<String> {
        machines::own_identity(&self.paths.state)
    }

    /// Whether this machine has made `snapshot`.
    pub fn has_made(&self, snapshot: &Snapshot) -> bool {
        snapshot.machine.as_ref().zip(self.machine_id()).is_some_and(|(it, own)| it.has_identity(&own))
    }

    /// This machine's identity, to be recorded in a snapshot taken at `now`.
    pub(crate) fn machine(&self, now: Timestamp) -> Option<SnapshotMachine> {
        machines::this_machine(&self.paths.state, &self.state_dir(), now)
    }

    pub fn state_dir(&self) -> PathBuf {
        self.paths.state.join(self.id().to_string())
    }

    /// Fails if the repository was rolled back to before epoch `highest_seen`, which this machine has seen.
    pub(crate) fn check_rollback(&self, highest_seen: u64, current: &Epoch) -> Result<(), EpochError> {
        // An undecided record is invisible while its replica is offline, which must not look like a rollback.
        if current.number >= highest_seen && epoch_store::is_undecided(&self.client, current) {
            return Ok(());
        }
        // A mirror that was unplugged during a prune may be all that is left.
        if current.number < highest_seen && self.client.is_below_quorum() {
            return Ok(());
        }
        match epoch_store::check_rollback(&self.history_dir(), highest_seen, current) {
            // Only warn: without the local file everything works except rollback detection.
            Err(EpochError::Local(error)) => {
                self.paths.monitor.warn(&format!("{error}: {}", error.source));
                Ok(())
            }
            checked => checked,
        }
    }

    /// The lengths of the packs' sidecars; none if they cannot be listed.
    pub(crate) fn pack_sidecar_sizes(&self) -> HashMap<PackName, u64> {
        let listed = self
            .client
            .list(&format!("{}{}", sidecar::PREFIX, ObjectKind::Pack.prefix()))
            .unwrap_or_default();
        listed
            .iter()
            .filter_map(|meta| Some((pack_name(sidecar::object_of(&meta.key)?.as_str())?, meta.size)))
            .collect()
    }

    /// The packs in the store, with their lengths; if `needs_quorum`, only those that are on enough replicas.
    pub(super) fn stored_packs(&self, needs_quorum: bool) -> Result<HashMap<PackName, u64>, StoreError> {
        self.packs_in(ObjectKind::Pack.prefix(), needs_quorum)
    }

    pub(super) fn packs_in(
        &self,
        prefix: &str,
        needs_quorum: bool,
    ) -> Result<HashMap<PackName, u64>, StoreError> {
        let listed = if needs_quorum { self.client.list_stored(prefix) } else { self.client.list(prefix) }?;
        Ok(listed.iter().filter_map(|meta| Some((pack_name(meta.key.as_str())?, meta.size))).collect())
    }
}

/// Like [`Repository::history_dir`]. History is kept per location and disk, because an older copy of the repository
/// elsewhere has the same id and must not be mistaken for a rollback attack.
pub fn history_dir(state: &Path, config: &Config, location: &str) -> PathBuf {
    let pin = LocationPin::of(state, location);
    state.join(config.public.id.to_string()).join(format!(
        "history-{}{}",
        pin.short_hash(),
        config.disk().suffix()
    ))
}

/// The first release kept the hosts' newest snapshots one directory higher, for all locations alike. They are moved to
/// the first already pinned location that is opened.
fn migrate_legacy_history(history: &Path) {
    let (legacy_path, current_path) = (history.with_file_name("chain"), history.join("chain"));
    if legacy_path.is_dir() && !current_path.exists() && create_private_dir(history).is_ok() {
        // Otherwise the chains continue from the store, as after the loss of the state directory.
        let _ = std::fs::rename(legacy_path, current_path);
    }
}

fn warn_state_unusable(paths: &LocalPaths, error: &PinError) {
    paths.monitor.report_unusable_dir(LocalDir::State, &chain(error));
}

/// Checks the fingerprint against `pinned`, or failing that against this machine's pin. Returns false if
/// there is no pin. Needs no key, so it can run before a key is used on the wrong repository.
pub fn check_fingerprint(
    client: &Client,
    config: &Config,
    pinned: Option<&str>,
    paths: &LocalPaths,
) -> Result<bool, OpenError> {
    let fingerprint = config.fingerprint();
    match pinned {
        Some(pinned) => {
            fingerprint.check_pinned(pinned, "the configuration")?;
            Ok(true)
        }
        None => match LocationPin::of(&paths.state, &client.location()).check(&fingerprint) {
            // Safe to continue: an attacker with write access to the repository cannot cause a local error.
            Err(error @ PinError::LocalState { .. }) => {
                warn_state_unusable(paths, &error);
                Ok(true)
            }
            checked => Ok(checked?),
        },
    }
}
