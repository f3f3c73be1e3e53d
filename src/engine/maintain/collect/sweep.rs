//! The last step of `prune`: deletes doomed packs, void snapshots and old session records.
//!
//! Any host may safely repeat this step at any later time: a void snapshot stays void, and names of packs are
//! never reused. Which packs are doomed is decided in `collect`; the earlier steps are in `repo::validity::epoch`.

use std::collections::HashSet;
use std::time::Duration;

use crate::base::error_kind::chain;
use crate::base::ids::PackName;
use crate::base::limits;
use crate::base::time::Timestamp;
use crate::crypto::sign::PublicKey;
use crate::maintain::collect::CollectContext;
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::live::LiveSnapshots;
use crate::pack::reader::pack_name;
use crate::repo::hosts::HostsError;
use crate::repo::hosts::info::HostNotes;
use crate::repo::objects::{record, spare};
use crate::repo::snapshot::session::{SESSION_CONTEXT, SESSIONS_PREFIX, SessionRecord, parse_session_key};
use crate::repo::status::SnapshotStatuses;
use crate::repo::status::permit::PrunePermit;
use crate::repo::validity::decisions::{self, Decision, DecisionKind};
use crate::repo::validity::epoch::{self, Epoch};
use crate::repo::validity::epoch_store;
use crate::repo::{layout, legacy};
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::{DELETE_BATCH_MAX, ObjectMeta};
use crate::sys::parallel;
use crate::sys::process::ProcessIdentity;

/// The session records among `listed`, each with the key that signed it.
fn read_sessions(
    context: &CollectContext<'_>,
    listed: Vec<ObjectMeta>,
) -> Vec<(ObjectKey, SessionRecord, PublicKey)> {
    let (client, keyring) = (context.repository.client(), context.repository.keyring());
    let mut sessions = Vec::new();
    for meta in listed {
        if parse_session_key(meta.key.as_str()).is_none() && legacy::session_id(meta.key.as_str()).is_none() {
            continue;
        }
        // An unreadable session is not waited for, because sessions are not needed for safety.
        let Ok(body) = client.get_bounded(&meta.key, limits::RECORD_MAX_BYTES) else { continue };
        if let Ok((record, signer)) = record::decode::<SessionRecord>(keyring, SESSION_CONTEXT, &body) {
            sessions.push((meta.key, record, signer.public_key));
        }
    }
    sessions
}

fn is_dead(record: &SessionRecord, now: Timestamp, timeout: Duration) -> bool {
    let timeout = i64::try_from(timeout.as_secs()).unwrap_or(i64::MAX);
    now.seconds.saturating_sub(record.started.seconds) >= timeout
        || record.failed.is_some()
        || record.process.as_ref().is_some_and(ProcessIdentity::has_ended)
}

/// The hosts of backups that began before `epoch` and may still be running.
pub(crate) fn hosts_with_earlier_sessions(
    context: &CollectContext<'_>,
    epoch: &Epoch,
    timeout: Duration,
) -> Result<Vec<String>, CollectError> {
    let now = context.clock.now();
    let is_running = |record: &SessionRecord| record.started <= epoch.time && !is_dead(record, now, timeout);
    // A record on only a few replicas belongs to a backup that never began or has already ended.
    let listed = context.repository.client().list_stored(SESSIONS_PREFIX)?;
    let mut hosts: Vec<String> = read_sessions(context, listed)
        .into_iter()
        .filter(|(_, record, signer)| is_running(record) && !epoch.revoked.contains(signer))
        .map(|(_, record, _)| record.host)
        .collect();
    hosts.sort_unstable();
    hosts.dedup();
    Ok(hosts)
}

/// Removes the session records of dead backups.
pub(crate) fn delete_dead_sessions(
    context: &CollectContext<'_>,
    permit: &PrunePermit,
    timeout: Duration,
) -> Result<(), CollectError> {
    let now = context.clock.now();
    let listed = context.repository.client().list(SESSIONS_PREFIX)?;
    for (key, ..) in
        read_sessions(context, listed).iter().filter(|(_, record, _)| is_dead(record, now, timeout))
    {
        permit.delete(context.repository.client(), std::slice::from_ref(key))?;
    }
    Ok(())
}

/// True if `permit` covers every record while packs remain that are not `doomed`. Data without any record
/// looks like the loss of all snapshots, so the records then wait for the collection that takes those packs.
pub(crate) fn would_orphan_packs(
    context: &CollectContext<'_>,
    statuses: &SnapshotStatuses,
    permit: &PrunePermit,
    doomed: &HashSet<PackName>,
) -> Result<bool, CollectError> {
    if permit.deletable_keys().count() < statuses.stored().count() {
        return Ok(false);
    }
    let packs = context.repository.client().list(ObjectKind::Pack.prefix())?;
    Ok(packs.iter().filter_map(|meta| pack_name(meta.key.as_str())).any(|name| !doomed.contains(&name)))
}

/// Deletes the snapshots that can never become valid again, and returns their number.
pub(crate) fn delete_void_snapshots(
    context: &CollectContext<'_>,
    permit: &PrunePermit,
) -> Result<u64, CollectError> {
    let keys = permit.deletable_keys().map(ObjectKey::new).collect::<Result<Vec<ObjectKey>, _>>()?;
    permit.delete(context.repository.client(), &keys)?;
    Ok(keys.len() as u64)
}

/// Deletes old epoch records, and lists that can never be used again.
pub(crate) fn delete_old_epochs(
    context: &CollectContext<'_>,
    permit: &PrunePermit,
    newest: &Epoch,
) -> Result<(), CollectError> {
    let client = context.repository.client();
    let listed = client.list(epoch::PREFIX)?;
    let names = spare::logical_keys(listed.iter().map(|meta| meta.key.as_str()));
    let obsolete: Vec<&str> = names.into_iter().filter(|key| epoch_store::is_obsolete(key, newest)).collect();
    let delete = |key: &&str| permit.delete_with_spare(client, &ObjectKey::new(*key)?);
    parallel::try_map(client.concurrency(obsolete.len()), &obsolete, delete)?;
    Ok(())
}

/// Removes decisions about deleted snapshots, except those that ask for a purge.
pub(crate) fn delete_obsolete_decisions(
    context: &CollectContext<'_>,
    live: &LiveSnapshots,
) -> Result<(), CollectError> {
    let (client, decisions) = (context.repository.client(), &live.statuses.visibility().decisions);
    if decisions.all.is_empty() {
        return Ok(());
    }
    let mut obsolete = decisions.obsolete(&live.stored_ids());
    let purge_requests: HashSet<_> = decisions.purge_requests().collect();
    obsolete.retain(|decision| !purge_requests.contains(&decision.name));
    // Keep an undo record while any replica may have an unread decision that it cancels.
    if let Some(stored_keys) = client.with_replicas(|set| set.list_everywhere(layout::DECISIONS_PREFIX)) {
        let read_keys: HashSet<String> =
            decisions.all.iter().map(|one| decisions::name_of(&one.name)).collect();
        let has_read_all = stored_keys.is_some_and(|keys| {
            spare::logical_keys(keys.iter().map(ObjectKey::as_str))
                .into_iter()
                .all(|key| read_keys.contains(key))
        });
        obsolete.retain(|decision| has_read_all || decision.kind != DecisionKind::Undo);
    }
    let delete = |decision: &&Decision| {
        live.permit.delete_with_spare(client, &ObjectKey::new(decisions::name_of(&decision.name))?)
    };
    parallel::try_map(client.concurrency(obsolete.len()), &obsolete, delete)?;
    Ok(())
}

/// Removes the notes about hosts that later ones have replaced. They are small, so a failure, as with the
/// bucket policy of an earlier release, is only a warning.
pub(crate) fn delete_obsolete_host_notes(context: &CollectContext<'_>, live: &LiveSnapshots) {
    let (repository, revoked) = (context.repository, &live.statuses.visibility().epoch.revoked);
    let result = HostNotes::read(repository).and_then(|notes| match notes.obsolete(revoked).as_slice() {
        [] => Ok(()),
        obsolete => live.permit.delete(repository.client(), obsolete).map_err(HostsError::Store),
    });
    if let Err(error) = result {
        repository.monitor().warn(&format!("failed to delete old host notes: {}", chain(&error)));
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SweepStats {
    pub deleted: u64,
    pub bytes: u64,
    pub remaining: u64,
    pub keeps_versions: bool,
}

/// Deletes the packs `doomed` until `is_past_deadline`, and verifies that they are gone.
pub(crate) fn delete_packs(
    context: &CollectContext<'_>,
    permit: &PrunePermit,
    doomed: &HashSet<PackName>,
    is_past_deadline: &(dyn Fn() -> bool + Sync),
) -> Result<SweepStats, CollectError> {
    let client = context.repository.client();
    let list_doomed = || -> Result<Vec<ObjectMeta>, CollectError> {
        let is_doomed =
            |meta: &ObjectMeta| pack_name(meta.key.as_str()).is_some_and(|name| doomed.contains(&name));
        Ok(client.list(ObjectKind::Pack.prefix())?.into_iter().filter(is_doomed).collect())
    };
    let (sidecars, existing) = client.join(|| context.repository.pack_sidecar_sizes(), list_doomed);
    let (existing, sidecar_bytes) =
        (existing?, |meta: &ObjectMeta| sidecars.get(&pack_name(meta.key.as_str())?));
    let mut stats = SweepStats::default();
    for batch in
        existing.chunks(DELETE_BATCH_MAX).take_while(|_| !is_past_deadline() && !context.interrupt.is_set())
    {
        permit.delete(client, &batch.iter().map(|meta| meta.key.clone()).collect::<Vec<ObjectKey>>())?;
        stats.deleted += batch.len() as u64;
        stats.bytes += batch.iter().map(|meta| meta.size + sidecar_bytes(meta).unwrap_or(&0)).sum::<u64>();
    }
    if let Some(first) = existing.first() {
        let (remaining, marker) = client.join(list_doomed, || client.deleted_at(&first.key));
        (stats.remaining, stats.keeps_versions) = (remaining?.len() as u64, marker.is_some());
    }
    Ok(stats)
}
