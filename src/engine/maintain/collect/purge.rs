//! Purging: deletes the bytes of the files that `rewrite` has removed.
//!
//! The decision that forgets the original snapshots asks for it, and stays in the repository until a collection has
//! confirmed the result, so any machine can finish a purge. It does not say where the bytes are: regrouping may have
//! moved them, and earlier versions of the file belong to no snapshot any more. So every pack with an unneeded chunk
//! is repacked, and a listing of every replica confirms that those packs and their sidecars are gone.

use std::collections::HashSet;
use std::time::Duration;

use serde::Serialize;

use super::CollectRun;
use super::error::CollectError;
use super::live::LiveSnapshots;
use super::mark::MarkResult;
use crate::base::ids::{PackName, SnapshotId};
use crate::base::role::Role;
use crate::pack::reader::pack_name;
use crate::repo::layout::QUARANTINE_PREFIX;
use crate::repo::open::load_index::IndexAndPacks;
use crate::repo::status::permit::PrunePermit;
use crate::repo::validity::decisions;
use crate::store::archive::ArchiveStatus;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::sidecar;

/// How long to wait for the deletions that mirrors carry out in the background.
const MIRROR_TIMEOUT: Duration = Duration::from_secs(300);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum PurgeOutcome {
    /// Everything that a collection can delete is gone.
    Done,
    /// Packs have to be repacked, and this key cannot read them.
    NeedsRestorer,
    /// A replica did not respond, or still has the packs.
    ReplicaBehind,
    /// The collection has ended early, or could not repack everything.
    Unfinished,
}

/// The result of a purge. Unless it is done, the next collection tries again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct PurgeReport {
    pub outcome: PurgeOutcome,
    /// Packs with unneeded data that stay, because they are in cold storage.
    pub cold_packs: u64,
    /// Quarantined copies of deleted packs that the store refuses to delete.
    pub quarantined: u64,
}

/// A purge that this run has begun.
pub(super) struct Purge {
    /// The names of the decisions that ask for it.
    requests: HashSet<SnapshotId>,
    /// The packs that may hold removed data.
    suspects: HashSet<PackName>,
    cold: HashSet<PackName>,
    has_listed_all_replicas: bool,
}

impl Purge {
    /// `None` unless a decision asks for a purge. Call before marking, so that no later pack counts as suspect.
    pub(super) fn begin(client: &Client, live: &LiveSnapshots) -> Result<Option<Self>, CollectError> {
        let requests = purge_requests(live);
        if requests.is_empty() {
            return Ok(None);
        }
        let listed = packs_anywhere(client)?;
        let has_listed_all_replicas = listed.is_some();
        let suspects = match listed {
            Some(listed) => listed,
            None => stored_packs(client)?,
        };
        Ok(Some(Self { requests, suspects, cold: HashSet::new(), has_listed_all_replicas }))
    }

    /// Clears the packs of which `marked` needs every chunk.
    pub(super) fn clear_needed(&mut self, marked: &MarkResult) -> Result<(), CollectError> {
        let partly_unneeded = marked.packs_with_unneeded_chunks()?;
        self.suspects
            .retain(|name| !marked.needed_packs.contains_key(name) || partly_unneeded.contains(name));
        Ok(())
    }

    pub(super) fn suspects(&self) -> &HashSet<PackName> {
        &self.suspects
    }
}

impl CollectRun<'_> {
    /// The packs that the purge has to repack, as far as this run may.
    pub(super) fn packs_to_purge(
        &mut self,
        survey: &IndexAndPacks,
        marked: &MarkResult,
    ) -> Result<HashSet<PackName>, CollectError> {
        let Some(purge) = &mut self.purge else { return Ok(HashSet::new()) };
        purge.clear_needed(marked)?;
        let is_restorer = self.context.repository.keyring().role() == Role::Restorer;
        if !is_restorer || self.options.only_deletes || self.report.lacked_room {
            return Ok(HashSet::new());
        }
        let needed = purge.suspects.iter().copied().filter(|name| marked.needed_packs.contains_key(name));
        let needed: Vec<PackName> = needed.collect();
        let mut bytes_left = self.options.repack.and_then(|limits| limits.max_bytes).unwrap_or(u64::MAX);
        let mut chosen = HashSet::new();
        for (name, status) in needed.iter().zip(survey.indexed.archive_status(&needed)?) {
            let size = survey.stored_packs.get(name).copied().unwrap_or(0);
            if status != ArchiveStatus::Warm {
                purge.cold.insert(*name);
            } else if size <= bytes_left {
                bytes_left -= size;
                chosen.insert(*name);
            }
        }
        Ok(chosen)
    }

    /// Reports on the purge that `live` asks for, and deletes its requests if it is done.
    pub(super) fn finish_purge(&mut self, live: &LiveSnapshots) -> Result<(), CollectError> {
        let (client, requests) = (self.context.repository.client(), purge_requests(live));
        if requests.is_empty() {
            return Ok(());
        }
        let mut report = PurgeReport { outcome: PurgeOutcome::Unfinished, cold_packs: 0, quarantined: 0 };
        if let Some(purge) = self.purge.as_ref().filter(|purge| requests.is_subset(&purge.requests)) {
            report.outcome = self.confirm_purge(purge)?;
            report.cold_packs = purge.cold.len() as u64;
        }
        if report.outcome == PurgeOutcome::Done {
            report.quarantined = delete_quarantined(client, &live.permit)?;
            let obsolete = live.statuses.visibility().decisions.obsolete(&live.stored_ids());
            for request in obsolete.iter().filter(|one| requests.contains(&one.name)) {
                live.permit.delete_with_spare(client, &ObjectKey::new(decisions::name_of(&request.name))?)?;
            }
        }
        self.report.purge = Some(report);
        Ok(())
    }

    fn confirm_purge(&self, purge: &Purge) -> Result<PurgeOutcome, CollectError> {
        let repository = self.context.repository;
        let (client, deletable) = (repository.client(), &purge.suspects - &purge.cold);
        client.with_replicas_interruptible(|set| set.await_background_writes(MIRROR_TIMEOUT));
        let listed = packs_anywhere(client)?.filter(|_| purge.has_listed_all_replicas);
        if listed.is_some_and(|listed| listed.is_disjoint(&deletable)) {
            return Ok(PurgeOutcome::Done);
        }
        let is_only_on_replica =
            client.store().replicas().is_some() && stored_packs(client)?.is_disjoint(&deletable);
        Ok(if is_only_on_replica {
            PurgeOutcome::ReplicaBehind
        } else if repository.keyring().role() < Role::Restorer {
            PurgeOutcome::NeedsRestorer
        } else {
            PurgeOutcome::Unfinished
        })
    }
}

fn purge_requests(live: &LiveSnapshots) -> HashSet<SnapshotId> {
    live.statuses.visibility().decisions.purge_requests().collect()
}

fn stored_packs(client: &Client) -> Result<HashSet<PackName>, StoreError> {
    let listed = client.list_stored(ObjectKind::Pack.prefix())?;
    Ok(listed.iter().filter_map(|meta| pack_name(meta.key.as_str())).collect())
}

/// The prefixes of packs and of their sidecars.
fn pack_prefixes() -> [String; 2] {
    ["", sidecar::PREFIX].map(|outer| format!("{outer}{}", ObjectKind::Pack.prefix()))
}

/// The pack that `key` is, or is the sidecar of.
fn pack_of(key: &str) -> Option<PackName> {
    pack_name(key.strip_prefix(sidecar::PREFIX).unwrap_or(key))
}

/// The packs of which any replica has the object or its sidecar; `None` unless all respond.
fn packs_anywhere(client: &Client) -> Result<Option<HashSet<PackName>>, StoreError> {
    let mut packs = HashSet::new();
    for prefix in pack_prefixes() {
        let keys: Vec<ObjectKey> = match client.with_replicas(|set| set.list_everywhere(&prefix)) {
            Some(Some(keys)) => keys,
            Some(None) => return Ok(None),
            None => client.list(&prefix)?.into_iter().map(|meta| meta.key).collect(),
        };
        packs.extend(keys.iter().filter_map(|key| pack_of(key.as_str())));
    }
    Ok(Some(packs))
}

/// Deletes the damaged copies that `repair` has kept of packs that no longer exist. Returns how many stay.
fn delete_quarantined(client: &Client, permit: &PrunePermit) -> Result<u64, StoreError> {
    let mut copies = Vec::new();
    for prefix in pack_prefixes() {
        copies.extend(client.list(&format!("{QUARANTINE_PREFIX}{prefix}"))?.into_iter().map(|meta| meta.key));
    }
    if copies.is_empty() {
        return Ok(0);
    }
    let stored = stored_packs(client)?;
    let original =
        |key: &ObjectKey| pack_of(key.as_str().strip_prefix(QUARANTINE_PREFIX)?.rsplit_once('.')?.0);
    copies.retain(|key| original(key).is_some_and(|name| !stored.contains(&name)));
    match permit.delete(client, &copies) {
        Err(StoreError::Denied { .. }) => Ok(copies.len() as u64),
        deleted => deleted.map(|()| 0),
    }
}
