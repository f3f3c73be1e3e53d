//! Prefetches the objects that opening a repository needs, so that the reads overlap with each other and with unlocking
//! the key.
//!
//! A backup must list the packs after it has read the epoch record, so it prefetches neither. A restore lists records
//! and snapshots at once. That is enough to choose a snapshot, but a deletion between the two listings would look like
//! a loss, so commands that compute snapshot statuses must not open with [`Purpose::Restore`].

use std::path::Path;

use crate::base::limits;
use crate::base::role::Role;
use crate::repo::config::{Config, generations};
use crate::repo::keys::slots::slot_key;
use crate::repo::layout::{DECISIONS_PREFIX, KEYS_PREFIX};
use crate::repo::open::history_dir;
use crate::repo::open::pin::Known;
use crate::repo::read::damage;
use crate::repo::snapshot::{remembered, snapshot_key};
use crate::repo::validity::epoch;
use crate::store::client::Client;
use crate::store::key::Key;
use crate::store::kind::ObjectKind;
use crate::store::prefetch::Read;
use crate::store::side;

/// Maximum number of hosts whose newest snapshot is checked in advance. Most machines have one.
const HEADS_MAX: usize = 4;

/// What a repository is opened for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    Backup,
    /// The index is loaded, and a snapshot is chosen by its name.
    Restore,
    Other,
}

/// Prefetches the objects that are read after the config and before the key is unlocked. `state` is this machine's
/// state directory.
pub fn beside_config(client: &Client, state: &Path, role: Role) {
    let slot = Known::of(state, &client.location()).likely_slot(role).and_then(|name| slot_key(&name).ok());
    client.prefetch(Read::List(generations::PREFIX.into()));
    client
        .prefetch(slot.map_or(Read::List(KEYS_PREFIX.into()), |key| Read::Get(key, limits::SLOT_MAX_BYTES)));
}

/// Prefetches the objects that are read right after the key is unlocked.
pub fn beside_key(client: &Client, state: &Path, config: &Config, purpose: Purpose) {
    let heads = remembered::all(&history_dir(state, config, &client.location()));
    let heads = heads.iter().filter_map(|(host, head)| Key::new(snapshot_key(host, &head.id)).ok());
    heads.take(HEADS_MAX).for_each(|key| client.prefetch(Read::Stat(key)));
    let damage = damage::directory();

    let prefixes: &[&str] = match purpose {
        Purpose::Backup => &[ObjectKind::Segment.prefix(), &damage],
        Purpose::Restore => &[ObjectKind::Segment.prefix(), &damage, epoch::PREFIX, DECISIONS_PREFIX],
        Purpose::Other => &[],
    };
    prefixes.iter().for_each(|prefix| client.prefetch(Read::List((*prefix).into())));
}

/// Prefetches the listings that are only used for small repositories.
pub(super) fn beside_small_index(client: &Client, purpose: Purpose) {
    if purpose == Purpose::Restore {
        for above in ["", side::PREFIX] {
            client.prefetch(Read::List(format!("{above}{}", ObjectKind::Snapshot.prefix())));
        }
    }
}
