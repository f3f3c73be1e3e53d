//! A note, written by `prune` for large ledgers, that lists the snapshots of each host that `latest` can refer to.
//!
//! A reader then need not fetch the others. The note could hide snapshots, so it is signed. It is valid for one
//! ledger only, and says nothing about later snapshots.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::base::ids::SnapshotId;
use crate::base::limits::RECORD_MAX_BYTES;
use crate::base::role::Role;
use crate::repo::keys::keyring::Keyring;
use crate::repo::objects::record;
use crate::repo::snapshot::{SnapshotError, id_belongs_to};
use crate::repo::validity::epoch::{Epoch, ListName};
use crate::store::client::Client;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;

const SCHEMA: &str = "lifeboat.newest/1";
const SIGN_CONTEXT: &str = "newest";
/// Fewer records than this are simply all read.
pub(crate) const MANY_SNAPSHOTS: usize = 200;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct NewestNote {
    schema: String,
    ledger: Option<ListName>,
    /// By the host's name in keys.
    pub hosts: BTreeMap<String, BTreeSet<SnapshotId>>,
}

impl NewestNote {
    /// The key of the note about the ledger of `epoch`, unless its `snapshot_count` of snapshots is too small for one.
    pub(crate) fn key(epoch: &Epoch, snapshot_count: usize) -> Option<ObjectKey> {
        let ledger = epoch.ledger.filter(|_| snapshot_count >= MANY_SNAPSHOTS)?;
        ObjectKey::new(format!("{}{ledger}", ObjectKind::Lookup.prefix())).ok()
    }

    /// The note about that ledger, if there is a valid one.
    pub(crate) fn read(
        client: &Client,
        keyring: &Keyring,
        epoch: &Epoch,
        snapshot_count: usize,
    ) -> Option<Self> {
        let key = Self::key(epoch, snapshot_count)?;
        let object = client.cached(&key).or_else(|| client.get_bounded(&key, RECORD_MAX_BYTES).ok())?;
        let identities = keyring.meta_identities("reading snapshots").ok()?;
        let (note, signer) =
            record::unseal::<Self>(keyring, SIGN_CONTEXT, &object, identities, RECORD_MAX_BYTES).ok()?;
        let is_trusted =
            signer.role >= Role::Maintainer && epoch.removed_keys().all(|key| *key != signer.public_key);
        let is_valid = is_trusted && note.schema == SCHEMA && note.ledger == epoch.ledger;
        is_valid.then_some(note).inspect(|_| client.add_to_cache(&key, &object))
    }

    pub(crate) fn encode(
        keyring: &Keyring,
        epoch: &Epoch,
        hosts: BTreeMap<String, BTreeSet<SnapshotId>>,
    ) -> Result<Vec<u8>, SnapshotError> {
        let note = Self { schema: SCHEMA.into(), ledger: epoch.ledger, hosts };
        record::seal(keyring, SIGN_CONTEXT, &note, keyring.meta_recipient(), RECORD_MAX_BYTES)
            .map_err(SnapshotError::Encode)
    }

    pub(crate) fn host_of(&self, id: &SnapshotId) -> Option<&str> {
        self.hosts.keys().map(String::as_str).find(|host| id_belongs_to(host, id))
    }
}
