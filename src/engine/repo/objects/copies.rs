//! Finds intact copies of damaged objects in other replicas.
//!
//! Stores have no keys, so they cannot distinguish an intact object from a damaged one; this module can. The
//! store then replaces the damaged copies with the intact one.

use std::ops::Range;

use bytes::Bytes;

use crate::base::ids::{ChunkId, ChunkKind, PackName};
use crate::base::limits;
use crate::index::rows::PackRow;
use crate::index::segment::{decode_segment, segment_name};
use crate::pack::directory::Directory;
use crate::pack::reader::{PackReader, chunk_id, pack_name};
use crate::repo::config::Config;
use crate::repo::keys::keyring::{KeyError, Keyring};
use crate::repo::keys::publisher::verify_segment;
use crate::repo::keys::slots::companions;
use crate::repo::layout;
use crate::repo::objects::evidence::{self, EvidenceError};
use crate::repo::objects::record;
use crate::repo::objects::spare::{self, Pair};
use crate::repo::snapshot::session::{self, SessionRecord};
use crate::repo::snapshot::{self, SnapshotError};
use crate::repo::validity::{epoch_store, forget};
use crate::repo::wal::name::Stored;
use crate::repo::wal::object;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::ObjectKind;
use crate::store::side;
use crate::store::side::file::SideFile;

/// The result of verifying one copy of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Good,
    Bad,
    /// The copy cannot be verified, at least not with this key slot.
    Unknown,
}

/// True if the store has replicas.
pub fn has_copies(client: &Client) -> bool {
    client.store().replicas().is_some()
}

pub fn slice(key: &Key, body: &Bytes, range: Range<u64>) -> Result<Bytes, StoreError> {
    let size = body.len() as u64;
    if range.start > range.end || range.end > size {
        return Err(StoreError::ShortRead { location: "a copy".into(), key: key.to_string(), range, size });
    }
    // Both bounds were checked above.
    Ok(body.slice(range.start as usize..range.end as usize))
}

/// Verifies `body` as the contents of `key`; a pack is compared with its row in the index.
pub fn verdict(
    keyring: &Keyring,
    packs: &dyn Fn(&PackName) -> Option<PackRow>,
    key: &Key,
    body: &Bytes,
) -> Verdict {
    let of = |good: bool| if good { Verdict::Good } else { Verdict::Bad };
    let text = key.as_str();
    if let Some(Ok(original)) = spare::original_of(text).map(Key::new) {
        return of(spare::decode(&original, body).is_some());
    }
    match key.kind() {
        ObjectKind::Config => of(Config::decode(body, "a copy").is_ok()),
        ObjectKind::Generation | ObjectKind::Slot => {
            companions::is_sound(keyring, text, body).map_or(Verdict::Unknown, of)
        }
        ObjectKind::Epoch => of(epoch_store::is_sound(keyring, text, body)),
        ObjectKind::Decision => of(forget::decode(keyring, key, body).is_ok()),
        ObjectKind::Segment if segment_name(text).is_none() => Verdict::Unknown,
        ObjectKind::Segment => {
            let segment = decode_segment(keyring.index_identities(), body);
            of(segment.is_ok_and(|segment| verify_segment(keyring, &segment).is_ok()))
        }
        ObjectKind::Snapshot => {
            match snapshot::parse_key(text).map(|(host, id)| snapshot::decode(keyring, host, &id, body)) {
                None | Some(Err(SnapshotError::Key(_) | SnapshotError::Unchecked { .. })) => Verdict::Unknown,
                Some(decoded) => of(decoded.is_ok()),
            }
        }
        ObjectKind::Evidence | ObjectKind::Runbook | ObjectKind::HostNote => {
            match evidence::verify(keyring, key, body) {
                Ok(()) => Verdict::Good,
                Err(EvidenceError::Key(_)) => Verdict::Unknown,
                Err(_) => Verdict::Bad,
            }
        }
        ObjectKind::Log => {
            let Some(stored) = Stored::parse(key) else { return Verdict::Unknown };
            match keyring.need_newest().and_then(|()| object::identities(keyring, stored.file)) {
                Ok(identities) => of(object::open(keyring, identities, key, body).is_ok()),
                Err(_) => Verdict::Unknown,
            }
        }
        ObjectKind::Pack => {
            let Some(row) = pack_name(text).and_then(|name| packs(&name)) else { return Verdict::Unknown };
            sound_directory(keyring, &row, key, body).map_or(Verdict::Unknown, |found| of(found.is_some()))
        }
        ObjectKind::Parity if side::object_of(key).is_none() => Verdict::Unknown,
        ObjectKind::Parity => of(SideFile::parse(body).is_some_and(|side| side.is_intact())),
        ObjectKind::Session if session::parse_session_key(text).is_some() => {
            let decoded = record::decode::<SessionRecord>(keyring, session::SESSION_CONTEXT, body);
            of(decoded.is_ok_and(|(record, _)| text.ends_with(&record.id.to_string())))
        }
        ObjectKind::Session
        | ObjectKind::Probe
        | ObjectKind::Aside
        | ObjectKind::Lookup
        | ObjectKind::Barrier
        | ObjectKind::EarlyClaim
        | ObjectKind::Foreign => Verdict::Unknown,
    }
}

/// Compares `key` with its redundant copy. An invalid object without an intact copy is `Lost`.
pub fn compare_spare(client: &Client, keyring: &Keyring, key: &Key) -> Result<Pair, StoreError> {
    let judge = |body: &Bytes| verdict(keyring, &|_| None, key, body);
    Ok(match spare::compare(client, key)? {
        Pair::Alone(body) | Pair::SpareDamaged(body) if judge(&body) == Verdict::Bad => Pair::Lost,
        Pair::Disputed(body) if judge(&body) == Verdict::Good => Pair::SpareDamaged(body),
        Pair::Disputed(_) => Pair::Lost,
        pair => pair,
    })
}

/// True if `keyring` belongs to the repository in `client`, whose config is lost: it verifies some object.
pub fn is_of(client: &Client, keyring: &Keyring) -> Result<bool, StoreError> {
    /// Maximum number of objects tried in each folder.
    const TRIED: usize = 64;
    for folder in [layout::KEYS_PREFIX, ObjectKind::Snapshot.prefix(), ObjectKind::Segment.prefix()] {
        let listed = client.list(folder)?;
        // Skip redundant copies: they verify with any key, so they prove nothing.
        for meta in listed.iter().filter(|meta| spare::original_of(meta.key.as_str()).is_none()).take(TRIED) {
            match client.get_bounded(&meta.key, limits::SEGMENT_MAX_BYTES) {
                Ok(body) if verdict(keyring, &|_| None, &meta.key, &body) == Verdict::Good => {
                    return Ok(true);
                }
                Err(error) if !error.is_of_one_object() => return Err(error),
                _ => {}
            }
        }
    }
    Ok(false)
}

/// The directory of the pack `row`, if `body` is the complete pack and every chunk in it matches its id.
pub fn sound_directory(
    keyring: &Keyring,
    row: &PackRow,
    key: &Key,
    body: &Bytes,
) -> Result<Option<Directory>, KeyError> {
    let identities = match row.kind {
        ChunkKind::Data => keyring.data_identities("verifying copies"),
        ChunkKind::Meta => keyring.meta_identities("verifying copies"),
    }?;
    if row.sealed_len != body.len() as u64 {
        return Ok(None);
    }
    let mut fetch = |range| slice(key, body, range);
    let chunk_key = keyring.chunk_key(row.kind);
    let is_right = |kind, id: &ChunkId, chunk: &[u8]| kind == row.kind && chunk_id(&chunk_key, chunk) == *id;
    let reader = PackReader::open(identities, row.sealed_len, fetch);
    Ok(reader.and_then(|reader| reader.read_whole(&mut fetch, is_right)).ok())
}
