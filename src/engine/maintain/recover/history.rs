//! Every version of every object in the stores of a repository, and which of them is the valid one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use serde::Serialize;

use crate::base::limits;
use crate::base::time::Timestamp;
use crate::maintain::lock::versions::is_ours;
use crate::maintain::lock::{Place, contents};
use crate::store::ObjectMeta;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::ObjectKind;
use crate::store::past::{Held, PastStore, by_key};
use crate::store::side;
use crate::store::vault::{ObjectVersion, VersionId};

/// No object of a repository is larger, and the store's figure is untrusted.
const BODY_MAX_BYTES: u64 = limits::PACK_MAX_BYTES * 2;

/// What has happened to an object in one store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Change {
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
pub struct Stack {
    /// An index into [`History::places`].
    pub place: usize,
    /// Newest first; never empty.
    pub versions: Vec<ObjectVersion>,
    /// The version that belongs to the repository. Until it is verified, that is the oldest: nobody else can
    /// know the name of an object before it is written.
    pub sound: Option<usize>,
}

impl Stack {
    pub fn key(&self) -> &Key {
        &self.versions[0].key
    }

    pub fn sound(&self) -> Option<&ObjectVersion> {
        self.sound.map(|at| &self.versions[at])
    }

    pub fn is_hidden(&self) -> bool {
        self.versions[0].is_marker
    }

    /// Whether the version `at` has the contents of the valid one.
    pub fn is_sound(&self, at: usize) -> bool {
        self.sound().is_some_and(|sound| are_same(sound, &self.versions[at]))
    }

    /// How the object differs from its valid version. Junk that is hidden already has no change.
    pub fn change(&self) -> Option<Change> {
        match (self.sound, self.is_hidden()) {
            (Some(_), true) => Some(Change::Deleted),
            (Some(_), false) => (!self.is_sound(0)).then_some(Change::Overwritten),
            (None, hidden) => (!hidden).then_some(Change::Planted),
        }
    }

    /// The versions and markers above the newest valid one.
    pub fn above(&self) -> &[ObjectVersion] {
        let count = (0..self.versions.len()).take_while(|at| !self.is_sound(*at)).count();
        &self.versions[..count]
    }

    /// When it changed, by the store's clock.
    pub fn since(&self) -> Timestamp {
        self.above().last().unwrap_or(&self.versions[0]).modified
    }

    /// When it was first stored.
    pub fn created(&self) -> Timestamp {
        self.sound().or(self.versions.last()).unwrap_or(&self.versions[0]).modified
    }

    /// The indices of the versions with different contents, oldest first.
    pub fn distinct(&self) -> Vec<usize> {
        let mut found: Vec<usize> = Vec::new();
        for (at, version) in self.versions.iter().enumerate().rev().filter(|(_, one)| !one.is_marker) {
            if !found.iter().any(|known| are_same(&self.versions[*known], version)) {
                found.push(at);
            }
        }
        found
    }
}

fn are_same(one: &ObjectVersion, other: &ObjectVersion) -> bool {
    let has_same_tag = one.size == other.size && one.etag.is_some() && one.etag == other.etag;
    !one.is_marker && !other.is_marker && (one.id == other.id || has_same_tag)
}

#[derive(Clone, Debug)]
pub struct History {
    pub places: Vec<Place>,
    /// For each object, one stack for each store that has had it.
    pub objects: BTreeMap<Key, Vec<Stack>>,
}

impl History {
    /// Lists `places`, of which there is at least one. A store without versions gives what it has now. With
    /// `until`, all that came later is left out.
    pub fn read(places: Vec<Place>, until: Option<Timestamp>) -> Result<Self, StoreError> {
        let mut objects: BTreeMap<Key, Vec<Stack>> = BTreeMap::new();
        for (at, place) in places.iter().enumerate() {
            let mut all = match place.client.store().vault() {
                Some(vault) => contents::versions(place, vault, "")?,
                None => place.client.list("")?.into_iter().map(only_version).collect(),
            };
            all.retain(|one| is_ours(&one.key) && until.is_none_or(|until| one.modified <= until));
            for versions in by_key(&all) {
                let sound = versions.iter().rposition(|one| !one.is_marker);
                let stack = Stack { place: at, versions: versions.to_vec(), sound };
                objects.entry(stack.key().clone()).or_default().push(stack);
            }
        }
        let mut history = Self { places, objects };
        // Nothing would bring back the hidden spare of a pack that was destroyed, so no snapshot may rely on it.
        let is_destroyed =
            |object: Key| object.kind() == ObjectKind::Pack && history.created(object.as_str()).is_none();
        let is_remnant =
            |key: &&Key| side::object_of(key).is_some_and(is_destroyed) && !history.is_in_sight(key.as_str());
        let remnants: BTreeSet<Key> = history.objects.keys().filter(is_remnant).cloned().collect();
        history.reject(|key| remnants.contains(key));
        Ok(history)
    }

    pub fn stacks(&self) -> impl Iterator<Item = &Stack> {
        self.objects.values().flatten()
    }

    /// The stacks of `key` that have a valid version.
    pub fn sound_of<'a>(&'a self, key: &str) -> impl Iterator<Item = &'a Stack> + use<'a> {
        let stacks = Key::new(key).ok().and_then(|key| self.objects.get(&key));
        stacks.into_iter().flatten().filter(|stack| stack.sound.is_some())
    }

    /// When a valid version of `key` was first stored.
    pub fn created(&self, key: &str) -> Option<Timestamp> {
        self.sound_of(key).map(Stack::created).min()
    }

    /// Whether any store shows `key`, if only with other contents.
    pub fn is_in_sight(&self, key: &str) -> bool {
        self.sound_of(key).any(|stack| !stack.is_hidden())
    }

    /// When the last store hid `key`; `None` while it is visible.
    pub fn hidden_since(&self, key: &str) -> Option<Timestamp> {
        self.sound_of(key).map(Stack::since).max().filter(|_| !self.is_in_sight(key))
    }

    /// Declares that no version of the selected objects belongs to the repository.
    pub fn reject(&mut self, is_meant: impl Fn(&Key) -> bool) {
        let meant = self.objects.iter_mut().filter(|(key, _)| is_meant(key));
        meant.flat_map(|(_, stacks)| stacks).for_each(|stack| stack.sound = None);
    }

    /// Reads the version `at` of `stack`.
    pub fn read_version(&self, stack: &Stack, at: usize) -> Result<Bytes, StoreError> {
        let (client, version) = (&self.places[stack.place].client, &stack.versions[at]);
        let (location, key, size) = (client.location(), version.key.to_string(), version.size);
        if size > BODY_MAX_BYTES {
            return Err(StoreError::TooLarge { location, key, size, max: BODY_MAX_BYTES });
        }
        let body = match client.store().vault() {
            Some(vault) => client.finish(vault.get_version(&version.key, &version.id, size))?,
            None => client.get_bounded(&version.key, size)?,
        };
        match body.len() as u64 {
            found if found == size => Ok(body),
            found => Err(StoreError::ShortRead { location, key, range: 0..size, size: found }),
        }
    }

    /// A read-only store with the valid version of each object that `is_shown` accepts, even if deleted. Temporary
    /// objects are included only if they are not deleted.
    pub fn view(&self, is_shown: impl Fn(&Key) -> bool) -> Result<Client, StoreError> {
        let held = |stacks: &[Stack]| {
            let is_over = |stack: &Stack| stack.is_hidden() && stack.key().kind().traits().is_temporary;
            let stack = stacks.iter().find(|stack| stack.sound.is_some() && !is_over(stack))?;
            let store = Arc::clone(self.places[stack.place].client.store());
            Some(Held { store, version: stack.sound()?.clone() })
        };
        let shown = self.objects.iter().filter(|(key, _)| is_shown(key));
        let first = Arc::clone(self.places[0].client.store());
        Client::new(Arc::new(PastStore::of(first, shown.filter_map(|(_, stacks)| held(stacks)))))
    }
}

fn only_version(meta: ObjectMeta) -> ObjectVersion {
    let (id, modified) = (VersionId(String::new()), meta.modified.unwrap_or_default());
    let ObjectMeta { key, size, .. } = meta;
    ObjectVersion { key, id, size, modified, is_latest: true, is_marker: false, etag: None }
}
