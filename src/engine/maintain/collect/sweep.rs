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
use crate::maintain::collect::Context;
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::live::Live;
use crate::pack::reader::pack_name;
use crate::repo::census::Census;
use crate::repo::census::clearance::Clearance;
use crate::repo::hosts::HostsError;
use crate::repo::hosts::members::Notes;
use crate::repo::objects::{record, spare};
use crate::repo::snapshot::session::{SESSION_CONTEXT, SESSIONS_PREFIX, SessionRecord, parse_session_key};
use crate::repo::validity::epoch::{self, Epoch};
use crate::repo::validity::epoch_store;
use crate::repo::validity::forget::{self, Decision, DecisionKind};
use crate::repo::{early, layout};
use crate::store::key::Key;
use crate::store::kind::ObjectKind;
use crate::store::{DELETE_BATCH_MAX, ObjectMeta};
use crate::sys::parallel;
use crate::sys::process::ProcessMark;

/// The session records among `listed`, each with the key that signed it.
fn sessions(context: &Context<'_>, listed: Vec<ObjectMeta>) -> Vec<(Key, SessionRecord, PublicKey)> {
    let (client, keyring) = (context.repository.client(), context.repository.keyring());
    let mut sessions = Vec::new();
    for meta in listed {
        if parse_session_key(meta.key.as_str()).is_none() && early::session_id(meta.key.as_str()).is_none() {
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

fn is_dead(record: &SessionRecord, now: Timestamp, patience: Duration) -> bool {
    let patience = i64::try_from(patience.as_secs()).unwrap_or(i64::MAX);
    now.seconds.saturating_sub(record.started.seconds) >= patience
        || record.failed.is_some()
        || record.process.as_ref().is_some_and(ProcessMark::has_ended)
}

/// The hosts of backups that began before `epoch` and may still be running.
pub fn sessions_before(
    context: &Context<'_>,
    epoch: &Epoch,
    patience: Duration,
) -> Result<Vec<String>, CollectError> {
    let now = context.clock.now();
    let lives = |record: &SessionRecord| record.started <= epoch.time && !is_dead(record, now, patience);
    // A record on only a few replicas belongs to a backup that never began or has already ended.
    let listed = context.repository.client().list_stored(SESSIONS_PREFIX)?;
    let mut hosts: Vec<String> = sessions(context, listed)
        .into_iter()
        .filter(|(_, record, signer)| lives(record) && !epoch.revoked.contains(signer))
        .map(|(_, record, _)| record.host)
        .collect();
    hosts.sort_unstable();
    hosts.dedup();
    Ok(hosts)
}

/// Removes the session records of dead backups.
pub fn dead_sessions(
    context: &Context<'_>,
    clearance: &Clearance,
    patience: Duration,
) -> Result<(), CollectError> {
    let now = context.clock.now();
    let listed = context.repository.client().list(SESSIONS_PREFIX)?;
    for (key, ..) in sessions(context, listed).iter().filter(|(_, record, _)| is_dead(record, now, patience))
    {
        clearance.delete(context.repository.client(), std::slice::from_ref(key))?;
    }
    Ok(())
}

/// True if `clearance` covers every record while packs remain that are not `doomed`. Data without any record
/// looks like the loss of all snapshots, so the records then wait for the collection that takes those packs.
pub fn would_leave_bare_data(
    context: &Context<'_>,
    census: &Census,
    clearance: &Clearance,
    doomed: &HashSet<PackName>,
) -> Result<bool, CollectError> {
    if clearance.records().count() < census.stored().count() {
        return Ok(false);
    }
    let packs = context.repository.client().list(ObjectKind::Pack.prefix())?;
    Ok(packs.iter().filter_map(|meta| pack_name(meta.key.as_str())).any(|name| !doomed.contains(&name)))
}

/// Deletes the snapshots that can never become valid again, and returns their number.
pub fn void_snapshots(context: &Context<'_>, clearance: &Clearance) -> Result<u64, CollectError> {
    let void = clearance.records().map(Key::new).collect::<Result<Vec<Key>, _>>()?;
    clearance.delete(context.repository.client(), &void)?;
    Ok(void.len() as u64)
}

/// Deletes old epoch records, and lists that can never be used again.
pub fn epochs(context: &Context<'_>, clearance: &Clearance, newest: &Epoch) -> Result<(), CollectError> {
    let client = context.repository.client();
    let listed = client.list(epoch::PREFIX)?;
    let names = spare::doubled(listed.iter().map(|meta| meta.key.as_str()));
    let spent: Vec<&str> = names.into_iter().filter(|key| epoch_store::is_spent(key, newest)).collect();
    let delete = |key: &&str| clearance.delete_with_spare(client, &Key::new(*key)?);
    parallel::try_map(client.at_once(spent.len()), &spent, delete)?;
    Ok(())
}

/// Removes decisions about deleted snapshots.
pub fn decisions(context: &Context<'_>, live: &Live) -> Result<(), CollectError> {
    let (client, decisions) = (context.repository.client(), &live.census.visibility().decisions);
    if decisions.all.is_empty() {
        return Ok(());
    }
    let mut spent = decisions.spent(&live.stored_ids());
    // An undo stays while any replica may hold a decision that was not read here, and that it would cancel.
    if let Some(held) = client.with_replicas(|set| set.list_everywhere(layout::DECISIONS_PREFIX)) {
        let read: HashSet<String> = decisions.all.iter().map(|one| forget::name_of(&one.name)).collect();
        let knows_all = held.is_some_and(|keys| {
            spare::doubled(keys.iter().map(Key::as_str)).into_iter().all(|key| read.contains(key))
        });
        spent.retain(|decision| knows_all || decision.kind != DecisionKind::Undo);
    }
    let delete = |decision: &&Decision| {
        live.clearance.delete_with_spare(client, &Key::new(forget::name_of(&decision.name))?)
    };
    parallel::try_map(client.at_once(spent.len()), &spent, delete)?;
    Ok(())
}

/// Removes the notes about hosts that later ones have replaced. They are small, so a failure, as with the
/// bucket policy of an earlier release, is only a warning.
pub fn host_notes(context: &Context<'_>, live: &Live) {
    let (repository, revoked) = (context.repository, &live.census.visibility().epoch.revoked);
    let swept = Notes::read(repository).and_then(|notes| match notes.spent(revoked).as_slice() {
        [] => Ok(()),
        spent => live.clearance.delete(repository.client(), spent).map_err(HostsError::Store),
    });
    if let Err(error) = swept {
        repository.listener().warn(&format!("old notes about hosts were not deleted: {}", chain(&error)));
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Swept {
    pub deleted: u64,
    pub bytes: u64,
    pub left: u64,
    pub keeps_versions: bool,
}

/// Deletes the packs `doomed` until `is_late`, and verifies that they are gone.
pub fn packs(
    context: &Context<'_>,
    clearance: &Clearance,
    doomed: &HashSet<PackName>,
    is_late: &(dyn Fn() -> bool + Sync),
) -> Result<Swept, CollectError> {
    let client = context.repository.client();
    let stored = || -> Result<Vec<ObjectMeta>, CollectError> {
        let is_doomed =
            |meta: &ObjectMeta| pack_name(meta.key.as_str()).is_some_and(|name| doomed.contains(&name));
        Ok(client.list(ObjectKind::Pack.prefix())?.into_iter().filter(is_doomed).collect())
    };
    let (sides, there) = client.beside(|| context.repository.pack_sides(), stored);
    let (there, side_bytes) = (there?, |meta: &ObjectMeta| sides.get(&pack_name(meta.key.as_str())?));
    let mut swept = Swept::default();
    for batch in there.chunks(DELETE_BATCH_MAX).take_while(|_| !is_late() && !context.interrupt.is_set()) {
        clearance.delete(client, &batch.iter().map(|meta| meta.key.clone()).collect::<Vec<Key>>())?;
        swept.deleted += batch.len() as u64;
        swept.bytes += batch.iter().map(|meta| meta.size + side_bytes(meta).unwrap_or(&0)).sum::<u64>();
    }
    if let Some(first) = there.first() {
        let (left, marker) = client.beside(stored, || client.deleted_at(&first.key));
        (swept.left, swept.keeps_versions) = (left?.len() as u64, marker.is_some());
    }
    Ok(swept)
}
