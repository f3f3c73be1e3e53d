//! Which reads of opening a repository need not wait for each other, or for the key.
//!
//! A backup must list the packs after it has read the epoch record, so it asks for neither early. A restore
//! lists records and snapshots at once. That is enough to choose a snapshot, but a census would take a deletion
//! between the two for a loss: no command that takes one may open with [`Purpose::Restore`].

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

/// Hosts whose newest snapshots are looked for early. A machine mostly has one.
const HEADS_MAX: usize = 4;

/// What a repository is opened for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    Backup,
    /// The index is loaded, and a snapshot is chosen by its name.
    Restore,
    Other,
}

/// Starts what is read between the config and the key. `state` is this machine's state directory.
pub fn beside_config(client: &Client, state: &Path, role: Role) {
    let slot = Known::of(state, &client.location()).likely_slot(role).and_then(|name| slot_key(&name).ok());
    client.prefetch(Read::List(generations::PREFIX.into()));
    client
        .prefetch(slot.map_or(Read::List(KEYS_PREFIX.into()), |key| Read::Get(key, limits::SLOT_MAX_BYTES)));
}

/// Starts what is read right after the key is opened.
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

/// Starts the listings that only a small repository is asked for.
pub(super) fn beside_small_index(client: &Client, purpose: Purpose) {
    if purpose == Purpose::Restore {
        for above in ["", side::PREFIX] {
            client.prefetch(Read::List(format!("{above}{}", ObjectKind::Snapshot.prefix())));
        }
    }
}
