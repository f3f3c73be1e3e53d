//! Reads that are started before they are needed, so that their round trips overlap.
//!
//! The next matching read through the client consumes the response; later ones go to the store. A prefetched response
//! is stale, so only reads with no ordering constraint may be prefetched. It is discarded if it is too old, if the
//! client has written a key that it covers, or if any request has failed: a caller that finds an object missing must
//! see the store's state after that point.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;

use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::{ObjectMeta, Store};

/// Long enough to derive a key from a passphrase, but not to type one, or to run a hook.
const AGE_MAX: Duration = Duration::from_secs(2);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PrefetchRequest {
    /// An object's key and its maximum size in bytes.
    Get(ObjectKey, u64),
    Stat(ObjectKey),
    List(String),
}

#[derive(Debug)]
pub(super) enum PrefetchResponse {
    Body(Bytes),
    Meta(ObjectMeta),
    Listing(Vec<ObjectMeta>),
}

/// Dropping it does not cancel the request, which may be renewing shared credentials.
#[derive(Debug)]
pub(super) struct PrefetchTask {
    request: PrefetchRequest,
    started_at: Instant,
    pub(super) task: JoinHandle<Result<PrefetchResponse, StoreError>>,
}

/// The reads that a client and its clones have started.
#[derive(Clone, Debug, Default)]
pub(super) struct Prefetch(Arc<Mutex<Vec<PrefetchTask>>>);

impl Prefetch {
    fn tasks(&self) -> MutexGuard<'_, Vec<PrefetchTask>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn start(&self, runtime: &Runtime, store: Arc<dyn Store>, request: PrefetchRequest) {
        let task_request = request.clone();
        let task = runtime.spawn(async move {
            Ok(match &task_request {
                PrefetchRequest::Get(key, max_bytes) => {
                    PrefetchResponse::Body(store.get_bounded(key, *max_bytes).await?)
                }
                PrefetchRequest::Stat(key) => PrefetchResponse::Meta(store.stat(key).await?),
                PrefetchRequest::List(prefix) => PrefetchResponse::Listing(store.list(prefix).await?),
            })
        });
        let mut tasks = self.tasks();
        tasks.retain(|other| other.request != request);
        tasks.push(PrefetchTask { request, started_at: Instant::now(), task });
    }

    pub(super) fn take(&self, request: &PrefetchRequest) -> Option<PrefetchTask> {
        let mut tasks = self.tasks();
        tasks.retain(|one| one.started_at.elapsed() < AGE_MAX);
        let index = tasks.iter().position(|one| one.request == *request)?;
        Some(tasks.swap_remove(index))
    }

    /// Discards responses that a write or deletion of `key` makes stale.
    pub(super) fn invalidate(&self, key: &ObjectKey) {
        self.tasks().retain(|one| match &one.request {
            PrefetchRequest::Get(other, _) | PrefetchRequest::Stat(other) => other != key,
            PrefetchRequest::List(prefix) => !key.as_str().starts_with(prefix),
        });
    }

    pub(super) fn clear(&self) {
        self.tasks().clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::client::Client;
    use crate::store::memory::MemoryStore;
    use crate::store::options::StoreOptions;
    use crate::store::remote::wrap;

    #[test]
    fn an_early_answer_serves_once_and_never_after_a_write_or_a_miss_or_a_long_wait() {
        let key = |text: &str| ObjectKey::new(text).unwrap();
        let listed_after = |between: &dyn Fn(&Client, &Prefetch)| {
            let store = MemoryStore::new();
            let client = Client::new(wrap(Arc::new(store.clone()), &StoreOptions::default())).unwrap();
            client.start_prefetch(PrefetchRequest::List("a/".into()));
            while !client.prefetch.tasks().iter().all(|one| one.task.is_finished()) {
                std::thread::yield_now();
            }
            store.overwrite(&key("a/theirs"), "x");
            between(&client, &client.prefetch);
            client.list("a/").unwrap().len()
        };
        assert_eq!(listed_after(&|_, _| {}), 0);
        assert_eq!(listed_after(&|client, _| client.create(&key("b/ours"), "x".into()).unwrap()), 0);
        assert_eq!(listed_after(&|client, _| drop(client.list("a/"))), 1);
        assert_eq!(listed_after(&|client, _| client.create(&key("a/ours"), "x".into()).unwrap()), 2);
        assert_eq!(listed_after(&|client, _| client.put(&key("a/ours"), "x".into()).unwrap()), 2);
        assert_eq!(
            listed_after(&|client, _| client.create_in_background(key("a/o"), "x".into()).wait().unwrap()),
            2
        );
        assert_eq!(listed_after(&|client, _| client.delete(&key("a/none")).unwrap()), 1);
        assert_eq!(listed_after(&|client, _| drop(client.stat(&key("b/none")))), 1);
        assert_eq!(listed_after(&|_, prefetch| prefetch.tasks()[0].started_at -= AGE_MAX), 1);
    }
}
