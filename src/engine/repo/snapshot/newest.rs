//! The note in which `prune` says which snapshots of a long ledger `latest` can mean, and whose they are.
//!
//! A reader then need not fetch the others. The note could hide snapshots, so it is signed. It holds for one
//! ledger only, and says nothing about later snapshots.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::base::ids::SnapshotId;
use crate::base::limits::RECORD_MAX_BYTES;
use crate::base::role::Role;
use crate::repo::keys::keyring::Keyring;
use crate::repo::objects::record;
use crate::repo::snapshot::{Listed, SnapshotError, belongs, choose};
use crate::repo::validity::epoch::ListName;
use crate::repo::validity::visible::Visibility;
use crate::store::client::Client;
use crate::store::key::Key;
use crate::store::kind::ObjectKind;

const SCHEMA: &str = "lifeboat.newest/1";
const SIGN_CONTEXT: &str = "newest";
/// Fewer records than this are simply all read.
pub const MANY: usize = 200;

#[derive(Debug, Serialize, Deserialize)]
pub struct NewestNote {
    schema: String,
    ledger: Option<ListName>,
    /// By the host's name in keys.
    pub hosts: BTreeMap<String, BTreeSet<SnapshotId>>,
}

impl NewestNote {
    /// The key of the note about the present ledger, unless that is too short to have one.
    pub fn key(visibility: &Visibility) -> Option<Key> {
        let ledger = visibility.epoch.ledger.filter(|_| visibility.ledger.len() >= MANY)?;
        Key::new(format!("{}{ledger}", ObjectKind::Lookup.prefix())).ok()
    }

    /// The note about the present ledger, if there is a valid one.
    pub fn read(client: &Client, keyring: &Keyring, visibility: &Visibility) -> Option<Self> {
        let object = client.get_bounded(&Self::key(visibility)?, RECORD_MAX_BYTES).ok()?;
        let identities = keyring.meta_identities("reading snapshots").ok()?;
        let (note, signer) =
            record::unseal::<Self>(keyring, SIGN_CONTEXT, &object, identities, RECORD_MAX_BYTES).ok()?;
        let is_trusted = signer.role >= Role::Maintainer
            && visibility.epoch.removed().all(|key| *key != signer.public_key);
        (is_trusted && note.schema == SCHEMA && note.ledger == visibility.epoch.ledger).then_some(note)
    }

    /// The object of the note about the records `listed`, which come oldest first. `None` if they are not the whole
    /// ledger: one that came back would be passed over.
    pub fn encode<'a>(
        keyring: &Keyring,
        visibility: &Visibility,
        listed: impl Iterator<Item = &'a Listed>,
    ) -> Result<Option<Vec<u8>>, SnapshotError> {
        let mut hosts: BTreeMap<&str, Vec<_>> = BTreeMap::new();
        for entry in listed.filter(|entry| visibility.ledger.contains(&entry.id)) {
            hosts.entry(&entry.host).or_default().extend(&entry.snapshot);
        }
        if hosts.values().map(Vec::len).sum::<usize>() != visibility.ledger.len() {
            return Ok(None);
        }
        let hosts =
            hosts.into_iter().map(|(host, own)| (host.to_owned(), choose::partial::may_be_latest(&own)));
        let note = Self { schema: SCHEMA.into(), ledger: visibility.epoch.ledger, hosts: hosts.collect() };
        record::seal(keyring, SIGN_CONTEXT, &note, keyring.meta_recipient(), RECORD_MAX_BYTES)
            .map(Some)
            .map_err(SnapshotError::Encode)
    }

    pub fn host_of(&self, id: &SnapshotId) -> Option<&str> {
        self.hosts.keys().map(String::as_str).find(|host| belongs(host, id))
    }
}
