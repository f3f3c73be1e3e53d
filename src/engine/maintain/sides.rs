//! Inspects an object together with its sidecar.
//!
//! `check` reports these verdicts and `repair` acts on them, so the two cannot disagree. If an object and its sidecar
//! differ, they are verified with the keys, the object first.

pub mod mend;

use std::collections::{BTreeMap, HashMap, HashSet};

use bytes::Bytes;

use crate::base::ids::{ChunkKind, PackName};
use crate::base::limits;
use crate::index::rows::PackRow;
use crate::pack::reader::pack_name;
use crate::repo::objects::copies::{Verdict, verdict};
use crate::repo::read::IndexedRepository;
use crate::repo::wal::object::OBJECT_MAX_BYTES;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::{ObjectKind, Side};
use crate::store::refetch::REFETCHES_MAX;
use crate::store::side::file::SideFile;
use crate::store::side::layout::Layout;
use crate::store::{ObjectMeta, side};

/// The variants with bytes hold the verified object.
#[derive(Debug)]
pub enum Condition {
    Sound,
    /// It has no sidecar, or less parity than the setting asks for.
    Unprotected(Bytes),
    SideDamaged(Bytes),
    /// It is damaged or lost, and can be reconstructed from its sidecar.
    Mendable(Bytes),
    /// It is damaged, and cannot be reconstructed.
    Lost,
    /// It differs from its sidecar, and this key cannot tell which is right.
    Disputed,
    /// It was deleted, or is a pack that the index does not have.
    Gone,
    /// The store refuses to return it, or this key cannot verify it.
    Unjudged,
}

/// The sizes of an object and its sidecar, according to a listing.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sizes {
    pub object: Option<u64>,
    pub side: Option<u64>,
}

/// The objects of all kinds that can have a sidecar, including those of which only the sidecar is left.
pub fn inventory(listed: &[ObjectMeta]) -> BTreeMap<Key, Sizes> {
    let mut all: BTreeMap<Key, Sizes> = BTreeMap::new();
    for meta in listed {
        if let Some(object) = side::object_of(&meta.key) {
            all.entry(object).or_default().side = Some(meta.size);
        } else if side::side_for(&meta.key).is_some() {
            all.entry(meta.key.clone()).or_default().object = Some(meta.size);
        }
    }
    all
}

pub struct Examiner<'a> {
    indexed: &'a IndexedRepository,
    /// Segments may disagree about a pack.
    rows: HashMap<PackName, Vec<PackRow>>,
}

impl<'a> Examiner<'a> {
    pub fn new(indexed: &'a IndexedRepository) -> Self {
        let mut rows: HashMap<PackName, Vec<PackRow>> = HashMap::new();
        indexed.index().packs().into_iter().for_each(|row| rows.entry(row.name).or_default().push(row));
        Self { indexed, rows }
    }

    fn client(&self) -> &Client {
        self.indexed.repository().client()
    }

    fn rows(&self, key: &Key) -> &[PackRow] {
        pack_name(key.as_str()).and_then(|name| self.rows.get(&name)).map_or(&[], Vec::as_slice)
    }

    /// Like [`side::side_for`], but uses the index: legacy pack names do not encode the kind.
    fn side_for(&self, key: &Key) -> Option<Side> {
        if key.kind() != ObjectKind::Pack {
            return side::side_for(key);
        }
        self.rows(key).first().map(|row| if row.kind == ChunkKind::Meta { Side::Spare } else { Side::Parity })
    }

    fn layout(&self, key: &Key, object_bytes: u64) -> Option<Layout> {
        self.client().layout(self.side_for(key)?, object_bytes)
    }

    /// Whether `key` has no sidecar, or too small a one. The packs `going` are about to be deleted, and need none.
    pub fn is_unprotected(&self, key: &Key, sizes: Sizes, going: &HashSet<PackName>) -> bool {
        sizes.object.and_then(|size| self.layout(key, size)).map(Layout::file_bytes) > sizes.side
            && pack_name(key.as_str()).is_none_or(|name| !going.contains(&name))
    }

    /// Reads the object `key` and its sidecar.
    pub fn examine(&self, key: &Key) -> Result<Condition, StoreError> {
        // Bytes may have been damaged in transit.
        let mut refetches = if self.client().is_distant() { REFETCHES_MAX } else { 1 };
        loop {
            match self.look(key) {
                Err(error) if error.is_withheld() => return Ok(Condition::Unjudged),
                Ok(
                    Condition::SideDamaged(_)
                    | Condition::Mendable(_)
                    | Condition::Lost
                    | Condition::Disputed,
                ) if refetches > 0 => refetches -= 1,
                found => return found,
            }
        }
    }

    fn look(&self, key: &Key) -> Result<Condition, StoreError> {
        let client = self.client();
        let max_bytes = if key.kind() == ObjectKind::Pack {
            self.rows(key).iter().map(|row| row.sealed_len.min(limits::PACK_MAX_BYTES)).max()
        } else {
            Some(OBJECT_MAX_BYTES)
        };
        let Some(max_bytes) = max_bytes else { return Ok(Condition::Gone) };
        let lost = || client.watch().is_lost(key).then(Bytes::new);
        let Some(object) = client.get_remains(key, max_bytes)?.or_else(lost) else {
            return Ok(Condition::Gone);
        };
        let stored = client.get_side(key, max_bytes)?;
        let sizes =
            Sizes { object: Some(object.len() as u64), side: stored.as_ref().map(|side| side.len() as u64) };
        let (differs, is_everywhere) = self.compare(key, &object, stored);
        let is_short = self.is_unprotected(key, sizes, &HashSet::new()) || !is_everywhere;
        let is_uneven = self.is_uneven(key, &object);
        if sizes.side.is_some() && !differs && !is_short && !is_uneven {
            return Ok(Condition::Sound);
        }
        Ok(match self.verify(key, &object, differs || is_uneven) {
            Verdict::Good if is_uneven => Condition::Mendable(object),
            Verdict::Good if differs => Condition::SideDamaged(object),
            Verdict::Good if is_short => Condition::Unprotected(object),
            Verdict::Good => Condition::Sound,
            Verdict::Unknown if differs => Condition::Disputed,
            Verdict::Unknown => Condition::Unjudged,
            Verdict::Bad => {
                drop(object);
                let accept =
                    |body: &Bytes| (self.verify(key, body, true) == Verdict::Good).then(|| body.clone());
                client.get_mended(key, max_bytes, accept)?.map_or(Condition::Lost, Condition::Mendable)
            }
        })
    }

    /// Whether a replica on a disk has a damaged copy beside `object`. Buckets charge for reading, and are left out.
    fn is_uneven(&self, key: &Key, object: &Bytes) -> bool {
        let client = self.client();
        let members =
            client.store().replicas().into_iter().flat_map(|replicas| replicas.set().members()).enumerate();
        let mut disks =
            members.filter(|(_, member)| member.store().is_some_and(|store| store.vault().is_none()));
        disks.any(|(at, _)| match client.with_replicas(|set| set.copy(at, key, object.len() as u64)) {
            // Racing writers may have left different copies that are all valid.
            Some(Ok(copy)) => copy != object && self.verify(key, &copy, true) == Verdict::Bad,
            Some(Err(error)) => error.is_unreadable(),
            None => false,
        })
    }

    /// Whether any replica's copy of the `stored` sidecar differs from `object`, and whether all have one.
    fn compare(&self, key: &Key, object: &[u8], stored: Option<Bytes>) -> (bool, bool) {
        let (client, mut copies) = (self.client(), 0);
        let Some((stored, side)) = stored.zip(side::key_of(key)) else { return (false, true) };
        let mut differs = !SideFile::parse(&stored).is_some_and(|side| side.is_of(object));
        client.each_copy(&side, stored.len() as u64, |copy| {
            (differs, copies) = (differs || copy != stored, copies + 1);
            false
        });
        let replicas = client.store().replicas().map_or(0, |replicas| replicas.set().members().len());
        (differs, copies + client.away().len() >= replicas)
    }

    /// With `has_conflict`, a pack must be the one that the index describes, not just any valid pack.
    fn verify(&self, key: &Key, body: &Bytes, has_rival: bool) -> Verdict {
        let keyring = self.indexed.repository().keyring();
        let of_row = |row: &PackRow| match self.indexed.identities(row.kind) {
            Ok(_) if has_rival && self.indexed.is_proven(row, key, body) => Verdict::Good,
            Ok(_) if has_rival => Verdict::Bad,
            _ => verdict(keyring, &|_| Some(*row), key, body),
        };
        match self.rows(key) {
            [] => verdict(keyring, &|_| None, key, body),
            rows => rows.iter().map(of_row).find(|found| *found != Verdict::Bad).unwrap_or(Verdict::Bad),
        }
    }
}
