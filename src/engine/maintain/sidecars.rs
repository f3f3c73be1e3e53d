//! Inspects an object together with its sidecar.
//!
//! `check` reports these verdicts and `repair` acts on them, so the two cannot disagree. If an object and its sidecar
//! differ, they are verified with the keys, the object first.

pub mod repair;

use std::collections::{BTreeMap, HashMap, HashSet};

use bytes::Bytes;

use crate::base::ids::{ChunkKind, PackName};
use crate::base::limits;
use crate::index::rows::PackRow;
use crate::pack::reader::pack_name;
use crate::repo::objects::copies::{CopyValidity, verify_copy};
use crate::repo::read::IndexedRepository;
use crate::repo::wal::object::OBJECT_MAX_BYTES;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::{ObjectKind, SidecarKind};
use crate::store::refetch::REFETCHES_MAX;
use crate::store::sidecar::file::Sidecar;
use crate::store::sidecar::layout::ShardLayout;
use crate::store::{ObjectMeta, sidecar};

/// The variants with bytes hold the verified object.
#[derive(Debug)]
pub(crate) enum SidecarState {
    Intact,
    /// It has no sidecar, or less parity than the setting asks for.
    Unprotected(Bytes),
    SidecarDamaged(Bytes),
    /// It is damaged or lost, and can be reconstructed from its sidecar.
    Repairable(Bytes),
    /// It is damaged, and cannot be reconstructed.
    Lost,
    /// It differs from its sidecar, and this key cannot tell which is right.
    Mismatch,
    /// It was deleted, or is a pack that the index does not have.
    Deleted,
    /// The store refuses to return it, or this key cannot verify it.
    Unverified,
}

/// The sizes of an object and its sidecar, according to a listing.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SidecarSizes {
    pub object: Option<u64>,
    pub sidecar: Option<u64>,
}

/// The objects of all kinds that can have a sidecar, including those of which only the sidecar is left.
pub(crate) fn inventory(listed: &[ObjectMeta]) -> BTreeMap<ObjectKey, SidecarSizes> {
    let mut sizes_by_key: BTreeMap<ObjectKey, SidecarSizes> = BTreeMap::new();
    for meta in listed {
        if let Some(object) = sidecar::object_of(&meta.key) {
            sizes_by_key.entry(object).or_default().sidecar = Some(meta.size);
        } else if sidecar::kind_for(&meta.key).is_some() {
            sizes_by_key.entry(meta.key.clone()).or_default().object = Some(meta.size);
        }
    }
    sizes_by_key
}

pub(crate) struct SidecarInspector<'a> {
    indexed: &'a IndexedRepository,
    /// Segments may disagree about a pack.
    rows: HashMap<PackName, Vec<PackRow>>,
}

impl<'a> SidecarInspector<'a> {
    pub(crate) fn new(indexed: &'a IndexedRepository) -> Self {
        let mut rows: HashMap<PackName, Vec<PackRow>> = HashMap::new();
        indexed.index().packs().into_iter().for_each(|row| rows.entry(row.name).or_default().push(row));
        Self { indexed, rows }
    }

    fn client(&self) -> &Client {
        self.indexed.repository().client()
    }

    fn rows(&self, key: &ObjectKey) -> &[PackRow] {
        pack_name(key.as_str()).and_then(|name| self.rows.get(&name)).map_or(&[], Vec::as_slice)
    }

    /// Like [`sidecar::kind_for`], but uses the index: legacy pack names do not encode the kind.
    fn sidecar_for(&self, key: &ObjectKey) -> Option<SidecarKind> {
        if key.kind() != ObjectKind::Pack {
            return sidecar::kind_for(key);
        }
        self.rows(key)
            .first()
            .map(|row| if row.kind == ChunkKind::Meta { SidecarKind::Spare } else { SidecarKind::Parity })
    }

    fn layout(&self, key: &ObjectKey, object_bytes: u64) -> Option<ShardLayout> {
        self.client().sidecar_layout(self.sidecar_for(key)?, object_bytes)
    }

    /// Whether `key` has no sidecar, or too small a one. The packs `doomed` are about to be deleted, and need none.
    pub(crate) fn is_unprotected(
        &self,
        key: &ObjectKey,
        sizes: SidecarSizes,
        doomed: &HashSet<PackName>,
    ) -> bool {
        sizes.object.and_then(|size| self.layout(key, size)).map(ShardLayout::file_bytes) > sizes.sidecar
            && pack_name(key.as_str()).is_none_or(|name| !doomed.contains(&name))
    }

    /// Reads the object `key` and its sidecar.
    pub(crate) fn inspect(&self, key: &ObjectKey) -> Result<SidecarState, StoreError> {
        // Bytes may have been damaged in transit.
        let mut refetches = if self.client().is_remote() { REFETCHES_MAX } else { 1 };
        loop {
            match self.inspect_once(key) {
                Err(error) if error.is_denied_or_cold() => return Ok(SidecarState::Unverified),
                Ok(
                    SidecarState::SidecarDamaged(_)
                    | SidecarState::Repairable(_)
                    | SidecarState::Lost
                    | SidecarState::Mismatch,
                ) if refetches > 0 => refetches -= 1,
                found => return found,
            }
        }
    }

    fn inspect_once(&self, key: &ObjectKey) -> Result<SidecarState, StoreError> {
        let client = self.client();
        let max_bytes = if key.kind() == ObjectKind::Pack {
            self.rows(key).iter().map(|row| row.sealed_len.min(limits::PACK_MAX_BYTES)).max()
        } else {
            Some(OBJECT_MAX_BYTES)
        };
        let Some(max_bytes) = max_bytes else { return Ok(SidecarState::Deleted) };
        let lost = || client.repair_tracker().is_lost(key).then(Bytes::new);
        let Some(object) = client.salvage_object(key, max_bytes)?.or_else(lost) else {
            return Ok(SidecarState::Deleted);
        };
        let stored = client.get_sidecar(key, max_bytes)?;
        let sizes = SidecarSizes {
            object: Some(object.len() as u64),
            sidecar: stored.as_ref().map(|sidecar| sidecar.len() as u64),
        };
        let (differs, is_on_all_replicas) = self.compare_sidecars(key, &object, stored);
        let needs_parity = self.is_unprotected(key, sizes, &HashSet::new()) || !is_on_all_replicas;
        let has_bad_copy = self.has_damaged_replica(key, &object);
        if sizes.sidecar.is_some() && !differs && !needs_parity && !has_bad_copy {
            return Ok(SidecarState::Intact);
        }
        Ok(match self.verify(key, &object, differs || has_bad_copy) {
            CopyValidity::Valid if has_bad_copy => SidecarState::Repairable(object),
            CopyValidity::Valid if differs => SidecarState::SidecarDamaged(object),
            CopyValidity::Valid if needs_parity => SidecarState::Unprotected(object),
            CopyValidity::Valid => SidecarState::Intact,
            CopyValidity::Unknown if differs => SidecarState::Mismatch,
            CopyValidity::Unknown => SidecarState::Unverified,
            CopyValidity::Invalid => {
                drop(object);
                let accept = |body: &Bytes| {
                    (self.verify(key, body, true) == CopyValidity::Valid).then(|| body.clone())
                };
                client
                    .get_repaired(key, max_bytes, accept)?
                    .map_or(SidecarState::Lost, SidecarState::Repairable)
            }
        })
    }

    /// Whether a replica on a disk has a damaged copy beside `object`. Buckets charge for reading, and are skipped.
    fn has_damaged_replica(&self, key: &ObjectKey, object: &Bytes) -> bool {
        let client = self.client();
        let members = client.replica_members().iter().enumerate();
        let mut disks =
            members.filter(|(_, member)| member.store().is_some_and(|store| store.vault().is_none()));
        disks.any(|(at, _)| match client.with_replicas(|set| set.read_copy(at, key, object.len() as u64)) {
            // Racing writers may have left different copies that are all valid.
            Some(Ok(copy)) => copy != object && self.verify(key, &copy, true) == CopyValidity::Invalid,
            Some(Err(error)) => error.is_unreadable(),
            None => false,
        })
    }

    /// Whether any replica's copy of the `stored` sidecar differs from `object`, and whether all have one.
    fn compare_sidecars(&self, key: &ObjectKey, object: &[u8], stored: Option<Bytes>) -> (bool, bool) {
        let (client, mut copies) = (self.client(), 0);
        let Some((stored, sidecar)) = stored.zip(sidecar::key_of(key)) else { return (false, true) };
        let mut differs = !Sidecar::parse(&stored).is_some_and(|sidecar| sidecar.matches_object(object));
        client.for_each_copy(&sidecar, stored.len() as u64, |copy| {
            (differs, copies) = (differs || copy != stored, copies + 1);
            false
        });
        let replicas = client.replica_members().len();
        (differs, copies + client.unreachable_replicas().len() >= replicas)
    }

    /// With `has_conflict`, a pack must be the one that the index describes, not just any valid pack.
    fn verify(&self, key: &ObjectKey, body: &Bytes, has_conflict: bool) -> CopyValidity {
        let keyring = self.indexed.repository().keyring();
        let verify_row = |row: &PackRow| match self.indexed.identities(row.kind) {
            Ok(_) if has_conflict && self.indexed.is_verified_pack(row, key, body) => CopyValidity::Valid,
            Ok(_) if has_conflict => CopyValidity::Invalid,
            _ => verify_copy(keyring, &|_| Some(*row), key, body),
        };
        match self.rows(key) {
            [] => verify_copy(keyring, &|_| None, key, body),
            rows => rows
                .iter()
                .map(verify_row)
                .find(|found| *found != CopyValidity::Invalid)
                .unwrap_or(CopyValidity::Invalid),
        }
    }
}
