//! Snapshots that the ledger has and the store does not list.
//!
//! A name might refer to such a snapshot, so choosing another one counts as damage.

use std::collections::HashSet;

use super::{SkipWarning, SnapshotList, UnreadableRecord};
use crate::base::ids::SnapshotId;
use crate::repo::keys::keyring::Keyring;
use crate::repo::layout::host_for_key;
use crate::repo::read::damage;
use crate::repo::snapshot::{Snapshot, id_belongs_to};
use crate::repo::status::loss::LossEvidence;
use crate::repo::validity::visible::Visibility;
use crate::store::client::Client;

impl SnapshotList {
    /// Drops from the missing snapshots those whose loss a user has accepted, and those pruned since the ledger was
    /// read.
    pub(super) fn confirm_missing(mut self, client: &Client, keyring: &Keyring) -> Self {
        if !self.missing.is_empty() {
            let known_damage = damage::load_published(client, keyring).unwrap_or_default();
            self.missing.retain(|id| !LossEvidence::Expected { id: *id }.is_accepted(&known_damage));
            if let Ok(visibility) = Visibility::read(client, keyring) {
                self.missing
                    .retain(|id| visibility.ledger.contains(id) && !visibility.decisions.is_forgotten(id));
            }
        }
        self
    }

    /// With `only_newest`, omits the snapshots that a later snapshot has superseded.
    fn missing_ids(&self, only_newest: bool) -> impl Iterator<Item = &SnapshotId> {
        let parents: HashSet<SnapshotId> = if only_newest && !self.missing.is_empty() {
            self.snapshots.iter().filter_map(|one| one.parent).collect()
        } else {
            HashSet::new()
        };
        self.missing.iter().filter(move |id| !parents.contains(id))
    }

    /// Names a missing snapshot of `host`, or of any.
    pub(super) fn missing_warning(&self, host: Option<&String>, only_newest: bool) -> Option<SkipWarning> {
        let id =
            self.missing_ids(only_newest).find(|id| host.is_none_or(|host| id_belongs_to(host, id)))?.short();
        Some(SkipWarning::damage(format!(
            "snapshot {id} is missing from the store, and may be newer; run `lifeboat check`"
        )))
    }

    /// Counts a missing snapshot as unreadable if it may be the newest of a host whose snapshots are wanted.
    pub fn mark_missing_as_unreadable(&mut self, is_wanted: impl Fn(&Snapshot) -> bool) {
        let hosts: HashSet<&str> =
            self.snapshots.iter().filter(|one| is_wanted(one)).map(|one| one.host.as_str()).collect();
        // All snapshots of its host may be missing, in which case the host is unknown.
        let unknown = self.snapshots.iter().all(&is_wanted).then_some(&"unknown");
        let unreadable = |id: &SnapshotId| {
            let host = host_for_key(hosts.iter().find(|host| id_belongs_to(host, id)).or(unknown)?);
            let why = "it is missing from the store".to_owned();
            Some(UnreadableRecord { id: *id, host, reason: why, is_withheld: false, is_key_too_old: false })
        };
        let records: Vec<UnreadableRecord> = self.missing_ids(true).filter_map(unreadable).collect();
        self.unreadable.extend(records);
    }
}
