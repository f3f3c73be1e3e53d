//! Replaces a lost epoch record or ledger, without which no garbage is collected.
//!
//! The new record assumes the worst about the lost one: every running backup starts over, and every pack that
//! a collector may be deleting is condemned. If the ledger is lost too, a second record accepts every stored
//! snapshot. As in a collection, the snapshots are listed only after the floor has been raised.
//!
//! The lost objects may have been the only record that a key was removed, or that a snapshot is void or
//! missing. Anyone who can write to the store can damage them, so a person has to ask for this.

use crate::base::limits;
use crate::base::time::Timestamp;
use crate::maintain::collect::error::CollectError;
use crate::repo::open::Repository;
use crate::repo::snapshot;
use crate::repo::validity::epoch::{self, Epoch, record_key};
use crate::repo::validity::epoch_store::{self, EpochError, NewestEpoch};
use crate::repo::validity::visible::Visibility;
use crate::store::kind::ObjectKind;

/// A damaged record this far above every known one is junk, and following it would use up the numbers.
const EPOCH_JUMP_MAX: u64 = 1_000_000;

/// The damage to the newest epoch record or its lists, unless a redundant copy is intact.
pub fn find_damage(repository: &Repository) -> Result<Option<EpochError>, CollectError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    match Visibility::read_gc_state(client, keyring).and_then(|_| epoch_store::read_state(client, keyring)) {
        Err(error) if error.is_loss() => {
            // A redundant copy that merely cannot be read right now is not lost.
            for meta in client.list(epoch::PREFIX)? {
                match client.get_bounded(&meta.key, limits::SEGMENT_MAX_BYTES) {
                    Err(error) if !error.is_not_found() => return Err(error.into()),
                    _ => {}
                }
            }
            Ok(Some(error))
        }
        read => Ok(read.map(|_| None)?),
    }
}

/// Writes the new records. Call only if there is [`find_damage`].
pub fn restart(repository: &Repository, machine: &str, now: Timestamp) -> Result<(), CollectError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let (highest, highest_seen) =
        (epoch_store::highest_number(client)?, epoch_store::highest_seen(&repository.history_dir()));
    let last_intact = epoch_store::newest_intact(client, keyring)?;
    if highest < highest_seen {
        return Err(EpochError::RolledBack { highest_seen, found: highest }.into());
    }
    if highest > last_intact.number.max(highest_seen) + EPOCH_JUMP_MAX {
        return Err(CollectError::ForeignObject { key: record_key(highest) });
    }
    let write = |epoch: Epoch| match epoch_store::advance(client, keyring, &epoch)? {
        Some(newest) => Ok(newest),
        None => Err(EpochError::Contended),
    };
    let mut condemned = Vec::new();
    for list in [last_intact.condemned, last_intact.doomed].into_iter().flatten() {
        let packs = none_if_lost(epoch_store::read_packs(client, &list))?;
        condemned.extend(packs.into_iter().flatten().map(|name| name.0));
    }
    let has_ledger = last_intact.ledger.is_some()
        && none_if_lost(epoch_store::read_ledger(client, &last_intact))?.is_some();
    let next =
        epoch_store::successor(&NewestEpoch { epoch: last_intact, next_number: highest + 1 }, machine, now);
    let condemned = epoch_store::write_list(client, next.number, condemned)?;
    let raised = write(Epoch { doomed: None, ..next.condemn(condemned).raise_floor() })?;
    if !has_ledger {
        let listed = client.list(ObjectKind::Snapshot.prefix())?;
        let ids = listed.iter().filter_map(|meta| snapshot::parse_key(meta.key.as_str())).map(|(_, id)| id.0);
        let ledger = Some(epoch_store::write_list(client, raised.next_number, ids.collect())?);
        let next = epoch_store::successor(&raised, machine, now);
        write(Epoch { settled: next.floor, ledger, heads: None, ..next })?;
    }
    Ok(())
}

fn none_if_lost<T>(read: Result<T, EpochError>) -> Result<Option<T>, EpochError> {
    match read {
        Err(error) if error.is_loss() => Ok(None),
        read => read.map(Some),
    }
}
