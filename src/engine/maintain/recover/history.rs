//! Every version of every object in the stores of a repository, and which of them is the valid one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use serde::Serialize;

use crate::base::limits;
use crate::base::time::Timestamp;
use crate::maintain::lock::versions::is_repository_object;
use crate::maintain::lock::{LockStore, contents};
use crate::store::ObjectMeta;
use crate::store::as_of::{AsOfStore, StoredVersion, group_by_key};
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::sidecar;
use crate::store::vault::{ObjectVersion, VersionId};

/// No object of a repository is larger, and the store's figure is untrusted.
const BODY_MAX_BYTES: u64 = limits::PACK_MAX_BYTES * 2;

/// What has happened to an object in one store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ObjectChange {
    /// A delete marker hides it.
    Deleted,
    Overwritten,
    /// It is visible, and none of its versions belongs to the repository.
    Planted,
    /// It is valid, and newer than the requested time.
    Added,
}

/// The versions of one object in one store.
#[derive(Clone, Debug)]
pub struct VersionStack {
    /// An index into [`VersionHistory::stores`].
    pub store_index: usize,
    /// Newest first; never empty.
    pub versions: Vec<ObjectVersion>,
    /// The version that belongs to the repository. Until it is verified, that is the oldest: nobody else can
    /// know the name of an object before it is written.
    pub valid_index: Option<usize>,
}

impl VersionStack {
    pub fn key(&self) -> &ObjectKey {
        &self.versions[0].key
    }

    pub fn valid(&self) -> Option<&ObjectVersion> {
        self.valid_index.map(|at| &self.versions[at])
    }

    pub fn is_hidden(&self) -> bool {
        self.versions[0].is_delete_marker
    }

    /// Whether the version `index` has the contents of the valid one.
    pub(crate) fn is_valid(&self, index: usize) -> bool {
        self.valid().is_some_and(|valid| are_same(valid, &self.versions[index]))
    }

    /// How the object differs from its valid version. Junk that is hidden already has no change.
    pub fn change(&self) -> Option<ObjectChange> {
        match (self.valid_index, self.is_hidden()) {
            (Some(_), true) => Some(ObjectChange::Deleted),
            (Some(_), false) => (!self.is_valid(0)).then_some(ObjectChange::Overwritten),
            (None, hidden) => (!hidden).then_some(ObjectChange::Planted),
        }
    }

    /// The versions and markers above the newest valid one.
    pub(crate) fn newer_than_valid(&self) -> &[ObjectVersion] {
        let count = (0..self.versions.len()).take_while(|at| !self.is_valid(*at)).count();
        &self.versions[..count]
    }

    /// When it changed, by the store's clock.
    pub fn changed_at(&self) -> Timestamp {
        self.newer_than_valid().last().unwrap_or(&self.versions[0]).modified
    }

    /// When it was first stored.
    pub fn created_at(&self) -> Timestamp {
        self.valid().or(self.versions.last()).unwrap_or(&self.versions[0]).modified
    }

    /// The indices of the versions with different contents, oldest first.
    pub(crate) fn distinct_indices(&self) -> Vec<usize> {
        let mut indices: Vec<usize> = Vec::new();
        for (at, version) in self.versions.iter().enumerate().rev().filter(|(_, one)| !one.is_delete_marker) {
            if !indices.iter().any(|known| are_same(&self.versions[*known], version)) {
                indices.push(at);
            }
        }
        indices
    }
}

fn are_same(one: &ObjectVersion, other: &ObjectVersion) -> bool {
    let has_same_tag = one.size == other.size && one.etag.is_some() && one.etag == other.etag;
    !one.is_delete_marker && !other.is_delete_marker && (one.id == other.id || has_same_tag)
}

#[derive(Clone, Debug)]
pub struct VersionHistory {
    pub stores: Vec<LockStore>,
    /// For each object, one stack for each store that has had it.
    pub objects: BTreeMap<ObjectKey, Vec<VersionStack>>,
}

impl VersionHistory {
    /// Lists the versions in `stores`, which must not be empty. An unversioned store contributes its current objects.
    /// Versions newer than `until` are omitted.
    pub fn read(stores: Vec<LockStore>, until: Option<Timestamp>) -> Result<Self, StoreError> {
        let mut objects: BTreeMap<ObjectKey, Vec<VersionStack>> = BTreeMap::new();
        for (store_index, store) in stores.iter().enumerate() {
            let mut all = match store.client.store().vault() {
                Some(vault) => contents::list_versions(store, vault, "")?,
                None => store.client.list("")?.into_iter().map(only_version).collect(),
            };
            all.retain(|one| {
                is_repository_object(&one.key) && until.is_none_or(|until| one.modified <= until)
            });
            for versions in group_by_key(&all) {
                let valid = versions.iter().rposition(|one| !one.is_delete_marker);
                let stack = VersionStack { store_index, versions: versions.to_vec(), valid_index: valid };
                objects.entry(stack.key().clone()).or_default().push(stack);
            }
        }
        let mut history = Self { stores, objects };
        // The hidden redundant copy of a destroyed pack would never be undeleted, so no snapshot may rely on it.
        let is_destroyed = |object: ObjectKey| {
            object.kind() == ObjectKind::Pack && history.created_at(object.as_str()).is_none()
        };
        let is_remnant = |key: &&ObjectKey| {
            sidecar::object_of(key).is_some_and(is_destroyed) && !history.is_visible(key.as_str())
        };
        let remnants: BTreeSet<ObjectKey> = history.objects.keys().filter(is_remnant).cloned().collect();
        history.reject(|key| remnants.contains(key));
        Ok(history)
    }

    pub fn stacks(&self) -> impl Iterator<Item = &VersionStack> {
        self.objects.values().flatten()
    }

    /// The stacks of `key` that have a valid version.
    pub(crate) fn valid_stacks<'a>(&'a self, key: &str) -> impl Iterator<Item = &'a VersionStack> + use<'a> {
        let stacks = ObjectKey::new(key).ok().and_then(|key| self.objects.get(&key));
        stacks.into_iter().flatten().filter(|stack| stack.valid_index.is_some())
    }

    /// When a valid version of `key` was first stored.
    pub fn created_at(&self, key: &str) -> Option<Timestamp> {
        self.valid_stacks(key).map(VersionStack::created_at).min()
    }

    /// Whether any store shows `key`, even with different contents.
    pub fn is_visible(&self, key: &str) -> bool {
        self.valid_stacks(key).any(|stack| !stack.is_hidden())
    }

    /// When the last store hid `key`; `None` while it is visible.
    pub(crate) fn hidden_since(&self, key: &str) -> Option<Timestamp> {
        self.valid_stacks(key).map(VersionStack::changed_at).max().filter(|_| !self.is_visible(key))
    }

    /// Declares that no version of the selected objects belongs to the repository.
    pub(crate) fn reject(&mut self, is_selected: impl Fn(&ObjectKey) -> bool) {
        let selected = self.objects.iter_mut().filter(|(key, _)| is_selected(key));
        selected.flat_map(|(_, stacks)| stacks).for_each(|stack| stack.valid_index = None);
    }

    /// Reads the version `index` of `stack`.
    pub(crate) fn read_version(&self, stack: &VersionStack, index: usize) -> Result<Bytes, StoreError> {
        let (client, version) = (&self.stores[stack.store_index].client, &stack.versions[index]);
        let (location, key, size) = (client.location(), version.key.to_string(), version.size);
        if size > BODY_MAX_BYTES {
            return Err(StoreError::TooLarge { location, key, size, max: BODY_MAX_BYTES });
        }
        let body = match client.store().vault() {
            Some(vault) => client.block_on(vault.get_version(&version.key, &version.id, size))?,
            None => client.get_bounded(&version.key, size)?,
        };
        match body.len() as u64 {
            found if found == size => Ok(body),
            found => Err(StoreError::ShortRead { location, key, range: 0..size, size: found }),
        }
    }

    /// A read-only store with the valid version of each object that `is_included` accepts, even if deleted. Temporary
    /// objects are included only if they are not deleted.
    pub(crate) fn view(&self, is_included: impl Fn(&ObjectKey) -> bool) -> Result<Client, StoreError> {
        let valid_version = |stacks: &[VersionStack]| {
            let is_deleted_temporary =
                |stack: &VersionStack| stack.is_hidden() && stack.key().kind().properties().is_temporary;
            let stack =
                stacks.iter().find(|stack| stack.valid_index.is_some() && !is_deleted_temporary(stack))?;
            let store = Arc::clone(self.stores[stack.store_index].client.store());
            Some(StoredVersion { store, version: stack.valid()?.clone() })
        };
        let included = self.objects.iter().filter(|(key, _)| is_included(key));
        let first = Arc::clone(self.stores[0].client.store());
        Client::new(Arc::new(AsOfStore::from_versions(
            first,
            included.filter_map(|(_, stacks)| valid_version(stacks)),
        )))
    }
}

fn only_version(meta: ObjectMeta) -> ObjectVersion {
    let (id, modified) = (VersionId(String::new()), meta.modified.unwrap_or_default());
    let ObjectMeta { key, size, .. } = meta;
    ObjectVersion { key, id, size, modified, is_latest: true, is_delete_marker: false, etag: None }
}
