//! Tracks the damaged objects that a client and its clones have found, and notifies an observer.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::store::error::StoreError;
use crate::store::key::Key;

#[derive(Clone, Copy, Debug)]
pub enum Incident<'a> {
    /// This object is damaged in the store, and was repaired in memory. Reported once per object.
    Mended(&'a Key),
    /// A replica had a damaged copy of this object, which was replaced from another.
    Replaced(&'a Key),
    /// An object is stored, but its sidecar is not. Reported once.
    Unprotected(&'a StoreError),
}

#[derive(Clone)]
pub struct Observer(pub Arc<dyn Fn(Incident<'_>) + Send + Sync>);

impl fmt::Debug for Observer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Observer")
    }
}

#[derive(Clone, Debug, Default)]
pub struct Watch {
    observer: Option<Observer>,
    seen: Arc<Mutex<Seen>>,
}

#[derive(Debug, Default)]
struct Seen {
    mended: BTreeSet<Key>,
    replaced: BTreeSet<Key>,
    lost: BTreeSet<Key>,
    has_failed: bool,
}

impl Watch {
    pub fn new(observer: Option<Observer>) -> Self {
        Self { observer, seen: Arc::default() }
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn tell(&self, is_news: bool, incident: Incident<'_>) {
        self.observer.iter().filter(|_| is_news).for_each(|observer| observer.0(incident));
    }

    /// Call it only once the repaired bytes are verified.
    pub fn note_mended(&self, key: &Key) {
        let is_news = self.seen().mended.insert(key.clone());
        self.tell(is_news, Incident::Mended(key));
    }

    /// The objects that had to be repaired in memory.
    pub fn mended(&self) -> BTreeSet<Key> {
        self.seen().mended.clone()
    }

    pub(in crate::store) fn note_replaced(&self, key: &Key) {
        let is_news = self.seen().replaced.insert(key.clone());
        self.tell(is_news, Incident::Replaced(key));
    }

    /// The objects of which a replica had a damaged copy.
    pub fn replaced(&self) -> BTreeSet<Key> {
        self.seen().replaced.clone()
    }

    /// Declares that `key` is missing although nobody has deleted it. Only then is its spare copy used instead: older
    /// releases delete objects without their sidecars.
    pub fn note_lost(&self, key: &Key) {
        self.seen().lost.insert(key.clone());
    }

    pub fn is_lost(&self, key: &Key) -> bool {
        self.seen().lost.contains(key)
    }

    pub(super) fn note_unprotected(&self, error: &StoreError) {
        let has_failed = std::mem::replace(&mut self.seen().has_failed, true);
        self.tell(!has_failed, Incident::Unprotected(error));
    }
}
