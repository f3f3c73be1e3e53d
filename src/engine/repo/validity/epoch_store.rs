//! Reads and writes epoch records and their lists.
//!
//! Collectors compete only for a record's number, so creating its key is the protocol's only conditional
//! write. After creating a record, a collector confirms that it is the newest. Old records are deleted, so a
//! suspended collector could otherwise recreate one and mistake that for success.
//!
//! On replicas, a collector that dies can leave its record on a minority, where another may still win the
//! same number. A reader therefore finishes the vote. If it cannot, the record is *undecided*: no record is
//! built on it, and a backup prepares for either outcome.

use std::collections::HashSet;
use std::path::Path;

use bytes::Bytes;

use crate::base::error_kind::ErrorKind;
use crate::base::hex;
use crate::base::ids::{ObjectHash, PackName, SnapshotId};
use crate::base::limits;
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::crypto::derive::random_bytes;
use crate::repo::keys::keyring::Keyring;
use crate::repo::objects::record::{self, RecordError, RecordVerifier};
use crate::repo::objects::spare;
use crate::repo::validity::epoch::{Epoch, ListName, NUMBER_MAX, PREFIX, parse_record_key, record_key};
use crate::store::ObjectMeta;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::refetch::VerifiedReadError;
use crate::sys::error::SysError;
use crate::sys::file::{atomic_write, create_private_dir};

const SIGN_CONTEXT: &str = "epoch";
/// Magic bytes at the start of a list; the last byte is the version.
const LIST_MAGIC: &[u8; 8] = b"LBLIST\0\x01";
/// Number of old records kept as an audit trail.
pub(super) const RECORDS_KEPT: u64 = 32;
/// Maximum read attempts while a collector keeps changing the records.
const ATTEMPTS_MAX: u32 = 16;

/// An epoch record that cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum EpochError {
    #[error("the epoch records cannot be read or written")]
    Store(#[source] StoreError),
    #[error("{key} is damaged: {what}; restore it from another copy, or see `lifeboat repair`")]
    Damaged { key: String, what: String },
    /// The store shows an older state than this machine has seen.
    #[error(
        "this machine has seen epoch {highest_seen} of the repository, and the store now shows {found}: somebody \
         restored an older state; if that was you, run `lifeboat key trust` with the repository's fingerprint"
    )]
    RolledBack { highest_seen: u64, found: u64 },
    #[error("the epoch records change faster than they can be read; try again")]
    Contended,
    #[error(
        "the reachable replicas do not agree on {key}; try again when all are reachable, or after `lifeboat \
         replica sync`"
    )]
    Undecided { key: String },
    #[error("cannot record the last epoch seen")]
    Local(#[from] SysError),
    #[error("the epoch record cannot be written")]
    Encode(#[source] RecordError),
}

impl EpochError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            EpochError::Store(error) => error.kind(),
            EpochError::Damaged { .. } | EpochError::RolledBack { .. } => ErrorKind::Damage,
            EpochError::Undecided { .. } => ErrorKind::Deferred,
            _ => ErrorKind::Failed,
        }
    }

    /// True if an object is damaged or missing, together with its spare copy.
    pub(crate) fn is_loss(&self) -> bool {
        self.is_not_found() || matches!(self, EpochError::Damaged { .. })
    }

    fn is_not_found(&self) -> bool {
        matches!(self, EpochError::Store(error) if error.is_not_found())
    }
}

/// The newest record, and the number for the next one.
#[derive(Clone, Debug)]
pub struct NewestEpoch {
    /// The newest record, or the default (number 0) before the first collection.
    pub epoch: Epoch,
    pub next_number: u64,
}

/// The newest record that a maintainer signed.
pub fn newest(client: &Client, keyring: &Keyring) -> Result<NewestEpoch, EpochError> {
    newest_below(client, keyring, u64::MAX)
}

/// Like [`newest`], but skips damaged records. Only for commands that must work despite them.
pub fn newest_intact(client: &Client, keyring: &Keyring) -> Result<Epoch, EpochError> {
    intact_below(client, keyring, u64::MAX)
}

/// The newest intact record whose number is less than `limit`.
pub(super) fn intact_below(
    client: &Client,
    verifier: &dyn RecordVerifier,
    mut limit: u64,
) -> Result<Epoch, EpochError> {
    loop {
        match newest_below(client, verifier, limit) {
            Err(EpochError::Damaged { key, .. }) => limit = parse_record_key(&key).unwrap_or(0),
            newest => return Ok(newest?.epoch),
        }
    }
}

/// The highest number of any record, whether or not it is valid.
pub(crate) fn highest_number(client: &Client) -> Result<u64, EpochError> {
    Ok(client.list(PREFIX).map_err(EpochError::Store)?.iter().filter_map(number_of).max().unwrap_or(0))
}

/// Like [`newest`], for callers that act on the record or write the next one: fails if it is undecided.
pub(crate) fn newest_decided(client: &Client, keyring: &Keyring) -> Result<NewestEpoch, EpochError> {
    let newest = newest(client, keyring)?;
    if is_undecided(client, &newest.epoch) {
        return Err(EpochError::Undecided { key: record_key(newest.epoch.number) });
    }
    Ok(newest)
}

/// True if `epoch` was on too few replicas when it was read, so that another record may win its number.
pub(crate) fn is_undecided(client: &Client, epoch: &Epoch) -> bool {
    ObjectKey::new(record_key(epoch.number)).is_ok_and(|key| client.is_undecided(&key))
}

fn newest_below(
    client: &Client,
    verifier: &dyn RecordVerifier,
    limit: u64,
) -> Result<NewestEpoch, EpochError> {
    'anew: for _ in 0..ATTEMPTS_MAX {
        let listed = client.list(PREFIX).map_err(EpochError::Store)?;
        let mut numbers: Vec<u64> = listed.iter().filter_map(number_of).collect();
        numbers.sort_unstable();
        numbers.dedup();
        let used_numbers: HashSet<u64> = numbers.iter().copied().collect();
        let with_next_number = |epoch: Epoch| {
            let free_number = (epoch.number + 1..=NUMBER_MAX).find(|number| !used_numbers.contains(number));
            NewestEpoch { next_number: free_number.unwrap_or(NUMBER_MAX), epoch }
        };
        for number in numbers.into_iter().rev().filter(|number| *number < limit) {
            match read_record(client, verifier, number) {
                Ok(Some(epoch)) => return Ok(with_next_number(epoch)),
                // A record signed by a writer is ignored, and does not hide a valid one.
                Ok(None) => {}
                Err(error) if error.is_not_found() => continue 'anew,
                Err(error) => return Err(error),
            }
        }
        return Ok(with_next_number(Epoch::default()));
    }
    Err(EpochError::Contended)
}

/// The record number in a listed key, which may be that of a spare copy.
fn number_of(meta: &ObjectMeta) -> Option<u64> {
    let key = meta.key.as_str();
    parse_record_key(spare::original_of(key).unwrap_or(key))
}

/// The newest record. Skips the read if that is still `known`, because records never change.
pub(crate) fn newest_since(client: &Client, keyring: &Keyring, known: &Epoch) -> Result<Epoch, EpochError> {
    if highest_number(client)? == known.number && !is_undecided(client, known) {
        return Ok(known.clone());
    }
    Ok(newest(client, keyring)?.epoch)
}

/// When the record `number` was written, if it is still there.
pub(crate) fn time_of(client: &Client, keyring: &Keyring, number: u64) -> Option<Timestamp> {
    Some(read_record(client, keyring, number).ok()??.time)
}

pub(super) fn read_record(
    client: &Client,
    verifier: &dyn RecordVerifier,
    number: u64,
) -> Result<Option<Epoch>, EpochError> {
    let decode = |body: &Bytes| Ok(decode_record(verifier, number, body)?.map(|epoch| (epoch, body.clone())));
    let get = || read(client, record_key(number), limits::RECORD_MAX_BYTES, decode);
    let mut found = get()?;
    if let Some((_, body)) = found.as_ref().filter(|(epoch, _)| is_undecided(client, epoch)) {
        let key = ObjectKey::new(record_key(number)).map_err(EpochError::Store)?;
        client.with_replicas_interruptible(|set| set.finish_vote(&key, body));
        found = get()?;
    }
    Ok(found.map(|(epoch, _)| epoch))
}

/// Decodes record `number`; `None` if it was not signed by a maintainer.
fn decode_record(verifier: &dyn RecordVerifier, number: u64, body: &[u8]) -> Result<Option<Epoch>, String> {
    let (root, repository) = verifier.root();
    let (epoch, certificate) = record::decode_for::<Epoch>(root, repository, SIGN_CONTEXT, body)
        .map_err(|error| error.to_string())?;
    if epoch.number != number {
        return Err(format!("it is record {}", epoch.number));
    }
    Ok((certificate.role >= Role::Maintainer).then_some(epoch))
}

/// Whether `body` is a record that readers ignore, because no maintainer has signed it.
pub(crate) fn is_ignored(keyring: &Keyring, key: &str, body: &[u8]) -> bool {
    parse_record_key(key).is_some_and(|number| matches!(decode_record(keyring, number, body), Ok(None)))
}

/// The snapshots in the ledger of any record that is stored, as far as those can be read.
pub(crate) fn all_ledgers(client: &Client, keyring: &Keyring) -> Result<HashSet<SnapshotId>, EpochError> {
    let numbers: HashSet<u64> =
        client.list(PREFIX).map_err(EpochError::Store)?.iter().filter_map(number_of).collect();
    let (mut snapshot_ids, mut names) = (HashSet::new(), HashSet::new());
    for number in numbers {
        let ledger = read_record(client, keyring, number).and_then(|epoch| match epoch {
            Some(epoch) if names.insert(epoch.ledger) => read_ledger(client, &epoch),
            _ => Ok(HashSet::new()),
        });
        match ledger {
            Err(error) if error.is_loss() => {}
            ledger => snapshot_ids.extend(ledger?),
        }
    }
    Ok(snapshot_ids)
}

/// Whether `body` is a valid record or list for `key`.
pub(crate) fn is_valid(keyring: &Keyring, key: &str, body: &[u8]) -> bool {
    match (parse_record_key(key), ListName::parse_key(key)) {
        (Some(number), _) => decode_record(keyring, number, body).is_ok(),
        (_, Some(name)) => decode_list(&name, body).is_ok(),
        (None, None) => false,
    }
}

fn read<T>(
    client: &Client,
    name: String,
    max_bytes: u64,
    decode: impl Fn(&Bytes) -> Result<T, String>,
) -> Result<T, EpochError> {
    let key = ObjectKey::new(name.clone()).map_err(EpochError::Store)?;
    spare::get_verified(client, &key, max_bytes, decode).map_err(|error| match error {
        VerifiedReadError::Store(error) => EpochError::Store(error),
        VerifiedReadError::Damaged(what) => EpochError::Damaged { key: name, what },
    })
}

/// The newest record, and the packs that a backup must not rely on.
#[derive(Clone, Debug, Default)]
pub(crate) struct EpochState {
    pub epoch: Epoch,
    /// Condemned and doomed packs.
    pub excluded: HashSet<PackName>,
}

/// Reads the newest record and its condemned and doomed packs.
pub(crate) fn read_state(client: &Client, keyring: &Keyring) -> Result<EpochState, EpochError> {
    with_lists(client, keyring, |epoch| {
        let mut excluded = HashSet::new();
        for list in [epoch.condemned, epoch.doomed].into_iter().flatten() {
            excluded.extend(read_packs(client, &list)?);
        }
        Ok(EpochState { epoch: epoch.clone(), excluded })
    })
}

/// Like [`read_state`], with the number that the backup's snapshot must record.
///
/// If the newest record is undecided, the backup begins as if it had read the one before as well: it avoids that
/// record's packs too, and records its number. That is safe whichever record wins.
pub(crate) fn read_state_for_backup(
    client: &Client,
    keyring: &Keyring,
) -> Result<(EpochState, u64), EpochError> {
    let mut state = read_state(client, keyring)?;
    let mut number = state.epoch.number;
    if is_undecided(client, &state.epoch) {
        let previous = newest_below(client, keyring, number)?.epoch;
        for list in [previous.condemned, previous.doomed].into_iter().flatten() {
            match read_packs(client, &list) {
                // A prune has deleted the list, so the vote was already decided.
                Err(error) if error.is_not_found() => {}
                packs => state.excluded.extend(packs?),
            }
        }
        number = previous.number;
    }
    Ok((state, number))
}

/// Calls `read` to load the newest record's lists. Starts over if a list was deleted meanwhile.
pub(crate) fn with_lists<T>(
    client: &Client,
    keyring: &Keyring,
    mut read: impl FnMut(&Epoch) -> Result<T, EpochError>,
) -> Result<T, EpochError> {
    let mut previous = None;
    for _ in 0..ATTEMPTS_MAX {
        let epoch = newest(client, keyring)?.epoch;
        match read(&epoch) {
            Err(error) if error.is_not_found() => {
                if previous == Some(epoch.number) {
                    let reason = "a list that it refers to is missing".into();
                    return Err(EpochError::Damaged { key: record_key(epoch.number), what: reason });
                }
                previous = Some(epoch.number);
            }
            result => return result,
        }
    }
    Err(EpochError::Contended)
}

/// The record after `newest`, written by this machine.
pub(crate) fn successor(newest: &NewestEpoch, machine: &str, now: Timestamp) -> Epoch {
    newest.epoch.successor(newest.next_number, hex::encode(&random_bytes::<16>()), machine, now)
}

/// Writes `epoch`; returns false if it is not the newest record, because another collector was faster.
pub(crate) fn write(client: &Client, keyring: &Keyring, epoch: &Epoch) -> Result<bool, EpochError> {
    Ok(advance(client, keyring, epoch)?.is_some())
}

/// Like [`write`], but returns the newest record if that is `epoch`, and otherwise `None`.
pub(crate) fn advance(
    client: &Client,
    keyring: &Keyring,
    epoch: &Epoch,
) -> Result<Option<NewestEpoch>, EpochError> {
    let body = record::encode(keyring, SIGN_CONTEXT, epoch).map_err(EpochError::Encode)?;
    let key = ObjectKey::new(record_key(epoch.number)).map_err(EpochError::Store)?;
    let body = Bytes::from(body);
    let read_newest = || {
        // A single store has just confirmed our write, so cache it. Replicas may disagree about the winner.
        if client.store().replicas().is_none() {
            client.add_to_cache(&key, &body);
        }
        newest(client, keyring)
    };
    match spare::create_alongside(client, &key, body.clone(), read_newest) {
        Ok(newest) => Ok(Some(newest?).filter(|newest| newest.epoch == *epoch)),
        Err(StoreError::AlreadyExists { .. }) => Ok(None),
        Err(error) => Err(EpochError::Store(error)),
    }
}

/// Stores a list for record `number`.
pub(crate) fn write_list(
    client: &Client,
    number: u64,
    mut ids: Vec<[u8; 16]>,
) -> Result<ListName, EpochError> {
    ids.sort_unstable();
    ids.dedup();
    let body: Vec<u8> = LIST_MAGIC.iter().copied().chain(ids.into_iter().flatten()).collect();
    let name = ListName { number, hash: ObjectHash(*blake3::hash(&body).as_bytes()) };
    let key = ObjectKey::new(name.key()).map_err(EpochError::Store)?;
    let body = Bytes::from(body);
    client.add_to_cache(&key, &body);
    // Lists are content-addressed, so the list and its spare copy can be written in either order.
    match spare::create_both(client, &key, body) {
        Ok(()) | Err(StoreError::AlreadyExists { .. }) => Ok(name),
        Err(error) => Err(EpochError::Store(error)),
    }
}

pub(in crate::repo) fn read_list(client: &Client, name: &ListName) -> Result<Vec<[u8; 16]>, EpochError> {
    read(client, name.key(), limits::SEGMENT_MAX_BYTES, |body| decode_list(name, body))
}

fn decode_list(name: &ListName, body: &[u8]) -> Result<Vec<[u8; 16]>, String> {
    if blake3::hash(body).as_bytes() != &name.hash.0 {
        return Err("its contents do not match its name".to_owned());
    }
    match body.strip_prefix(LIST_MAGIC).map(<[u8]>::as_chunks::<16>) {
        Some((ids, [])) => Ok(ids.to_vec()),
        _ => Err("it is not a list".to_owned()),
    }
}

pub(crate) fn read_packs(client: &Client, name: &ListName) -> Result<HashSet<PackName>, EpochError> {
    Ok(read_list(client, name)?.into_iter().map(PackName).collect())
}

/// The snapshots of a ledger; empty if there is no ledger yet.
pub(crate) fn read_ledger(client: &Client, epoch: &Epoch) -> Result<HashSet<SnapshotId>, EpochError> {
    let Some(name) = &epoch.ledger else { return Ok(HashSet::new()) };
    Ok(read_list(client, name)?.into_iter().map(SnapshotId).collect())
}

/// Whether `key` is an old record, or a list that can never be used again.
pub(crate) fn is_obsolete(key: &str, newest: &Epoch) -> bool {
    parse_record_key(key).is_some_and(|number| number + RECORDS_KEPT < newest.number)
        || ListName::parse_key(key)
            .is_some_and(|list| list.number <= newest.number && !newest.lists().any(|named| named == list))
}

/// The local file that holds the highest epoch number seen.
const SEEN_FILE: &str = "epoch";

/// The highest epoch this machine has seen. Call before reading the store: other processes may raise it.
pub(crate) fn highest_seen(state_dir: &Path) -> u64 {
    let text = std::fs::read_to_string(state_dir.join(SEEN_FILE)).ok();
    text.and_then(|text| text.trim().parse().ok()).unwrap_or(0)
}

/// Fails if `current` is older than epoch `known`; otherwise updates the highest epoch seen.
pub(crate) fn check_rollback(state_dir: &Path, known: u64, current: &Epoch) -> Result<(), EpochError> {
    if current.number < known {
        return Err(EpochError::RolledBack { highest_seen: known, found: current.number });
    }
    if current.number > highest_seen(state_dir) {
        let path = state_dir.join(SEEN_FILE);
        create_private_dir(state_dir)?;
        atomic_write(&path, format!("{}\n", current.number).as_bytes())?;
    }
    Ok(())
}

/// Forgets the highest epoch seen, once the user has checked the repository and trusts it.
pub fn forget_seen(state_dir: &Path) -> Result<(), EpochError> {
    Ok(crate::sys::file::remove_if_present(&state_dir.join(SEEN_FILE))?)
}
