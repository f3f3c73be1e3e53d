//! The hosts of a repository, as their notes, their keys and their snapshots show them.
//!
//! - `notes`: each host's own reports, and maintainers' directives about it
//! - `info`: the notes and keys of all hosts
//! - `moves`: notes that a host has moved to another store
//! - `summary_cache`: a cache of the relevant fields of each snapshot
//!
//! [`overview`] reads their notes, keys and snapshots. Whether a host is overdue is decided in a higher layer.

pub mod info;
pub mod moves;
pub mod notes;
mod summary_cache;

use std::collections::{BTreeMap, BTreeSet};

use crate::base::error_kind::ErrorKind;
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::crypto::sign::PublicKey;
use crate::repo::hosts::info::{HostInfo, HostRegistry};
use crate::repo::hosts::summary_cache::SummaryCache;
use crate::repo::keys::certificate::Certificate;
use crate::repo::keys::keyring::KeyError;
use crate::repo::keys::slots::SlotError;
use crate::repo::objects::evidence::EvidenceError;
use crate::repo::open::Repository;
use crate::repo::snapshot::{Snapshot, SnapshotError, machines};
use crate::repo::status::{SnapshotStatus, compute};
use crate::repo::validity::epoch_store::{self, EpochError};
use crate::store::error::StoreError;

#[derive(Debug, thiserror::Error)]
pub enum HostsError {
    #[error("the host notes cannot be read or written")]
    Store(#[from] StoreError),
    #[error(transparent)]
    Note(#[from] EvidenceError),
    #[error(transparent)]
    Epoch(#[from] EpochError),
    #[error(transparent)]
    Key(#[from] KeyError),
    #[error(transparent)]
    Slot(#[from] SlotError),
    #[error(transparent)]
    Snapshots(#[from] SnapshotError),
}

impl HostsError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            HostsError::Store(error) => error.kind(),
            HostsError::Note(error) => error.kind(),
            HostsError::Epoch(error) => error.kind(),
            HostsError::Key(error) => error.kind(),
            HostsError::Slot(error) => error.kind(),
            HostsError::Snapshots(error) => error.kind(),
        }
    }
}

#[derive(Debug)]
pub struct HostsOverview {
    /// The visible snapshots, oldest first. Only suitable for checking their age: those from the cache have neither
    /// tree nor sources.
    pub snapshots: Vec<Snapshot>,
    /// Every host with a writer's key, a note or a snapshot, by name.
    pub hosts: Vec<HostInfo>,
    /// True if a snapshot is lost, and nobody has accepted that.
    pub has_loss: bool,
    /// True if data that `rewrite` has removed is still stored.
    pub awaits_purge: bool,
}

/// Reads the hosts and their snapshots. Objects that were read before are only listed.
pub fn overview(repository: &Repository, now: Timestamp) -> Result<HostsOverview, HostsError> {
    repository.keyring().require_role(Role::Maintainer, "viewing other hosts")?;
    let (registry, mut summaries) =
        repository.client().join(|| HostRegistry::read(repository), || SummaryCache::load(repository));
    let registry = registry?;
    // These statuses must not be returned: a prune permit must never be based on cached data.
    let statuses = compute::with_listing(repository, || summaries.list(repository, registry.hosts(), now))?;
    let has_loss = statuses.unaccepted_losses().next().is_some();
    let awaits_purge = statuses.visibility().decisions.purge_requests().next().is_some();
    let revoked = statuses.visibility().epoch.revoked.clone();
    let is_visible: Vec<bool> =
        statuses.stored().map(|(_, status)| status == SnapshotStatus::Visible).collect();
    let listed = statuses.into_listed();
    summaries.save(repository, &listed);
    let visible = listed.into_iter().zip(is_visible).filter(|(_, is_visible)| *is_visible);
    let mut snapshots: Vec<Snapshot> = visible.filter_map(|(entry, _)| entry.snapshot.ok()).collect();
    machines::label_clones(snapshots.iter_mut());
    Ok(HostsOverview {
        hosts: host_infos(&registry, &snapshots, &revoked),
        snapshots,
        has_loss,
        awaits_purge,
    })
}

/// Whether this machine has an earlier [`overview`] to build on.
pub fn is_cached(repository: &Repository) -> bool {
    repository.cache_dir().join(summary_cache::FILE).exists()
}

/// Like [`overview`], from `snapshots` that were read already. It does not compute snapshot statuses, so it detects no
/// losses.
pub fn overview_of(repository: &Repository, snapshots: Vec<Snapshot>) -> Result<HostsOverview, HostsError> {
    let revoked = epoch_store::newest_intact(repository.client(), repository.keyring())?.revoked;
    Ok(HostsOverview {
        hosts: host_infos(&HostRegistry::read(repository)?, &snapshots, &revoked),
        snapshots,
        has_loss: false,
        awaits_purge: false,
    })
}

fn host_infos(
    registry: &HostRegistry,
    snapshots: &[Snapshot],
    revoked: &BTreeSet<PublicKey>,
) -> Vec<HostInfo> {
    let signers: BTreeMap<&str, Option<&Certificate>> =
        snapshots.iter().map(|one| (one.host.as_str(), one.signer.as_ref())).collect();
    registry.host_infos(&signers, revoked)
}
