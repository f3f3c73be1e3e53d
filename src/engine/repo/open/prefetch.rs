//! Prefetches the objects that opening a repository needs, so that the reads overlap with each other and with unlocking
//! the key.
//!
//! A backup must list the packs after it has read the epoch record, so it prefetches neither. A restore lists records
//! and snapshots at once. That is enough to choose a snapshot, but a deletion between the two listings would look like
//! a loss, so commands that compute snapshot statuses must not open with [`OpenPurpose::Restore`].

use std::path::Path;

use crate::base::limits;
use crate::base::role::Role;
use crate::repo::config::{Config, generations};
use crate::repo::keys::slots::slot_key;
use crate::repo::layout::{DECISIONS_PREFIX, KEYS_PREFIX};
use crate::repo::open::history_dir;
use crate::repo::open::pin::LocationPin;
use crate::repo::read::damage;
use crate::repo::snapshot::{local_heads, snapshot_key};
use crate::repo::validity::epoch;
use crate::store::client::Client;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::prefetch::PrefetchRequest;
use crate::store::sidecar;

/// Maximum number of hosts whose newest snapshot is checked in advance. Most machines have one.
const HEADS_MAX: usize = 4;

/// What a repository is opened for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenPurpose {
    Backup,
    /// The index is loaded, and a snapshot is chosen by its name.
    Restore,
    Other,
}

/// Prefetches the objects that are read after the config and before the key is unlocked. `state` is this machine's
/// state directory.
pub fn with_config(client: &Client, state: &Path, role: Role) {
    let slot =
        LocationPin::of(state, &client.location()).likely_slot(role).and_then(|name| slot_key(&name).ok());
    client.prefetch(PrefetchRequest::List(generations::PREFIX.into()));
    client.prefetch(slot.map_or(PrefetchRequest::List(KEYS_PREFIX.into()), |key| {
        PrefetchRequest::Get(key, limits::SLOT_MAX_BYTES)
    }));
}

/// Prefetches the objects that are read right after the key is unlocked.
pub fn with_key(client: &Client, state: &Path, config: &Config, purpose: OpenPurpose) {
    let heads = local_heads::all(&history_dir(state, config, &client.location()));
    let heads = heads.iter().filter_map(|(host, head)| ObjectKey::new(snapshot_key(host, &head.id)).ok());
    heads.take(HEADS_MAX).for_each(|key| client.prefetch(PrefetchRequest::Stat(key)));
    let damage = damage::directory();

    let prefixes: &[&str] = match purpose {
        OpenPurpose::Backup => &[ObjectKind::Segment.prefix(), &damage],
        OpenPurpose::Restore => &[ObjectKind::Segment.prefix(), &damage, epoch::PREFIX, DECISIONS_PREFIX],
        OpenPurpose::Other => &[],
    };
    prefixes.iter().for_each(|prefix| client.prefetch(PrefetchRequest::List((*prefix).into())));
}

/// Prefetches the listings that are only used for small repositories.
pub(super) fn with_small_index(client: &Client, purpose: OpenPurpose) {
    if purpose == OpenPurpose::Restore {
        for outer_prefix in ["", sidecar::PREFIX] {
            client
                .prefetch(PrefetchRequest::List(format!("{outer_prefix}{}", ObjectKind::Snapshot.prefix())));
        }
    }
}
