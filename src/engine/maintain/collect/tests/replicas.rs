//! Three replicas on the stage. Each process may find one of them out of reach, and may die after a write has
//! reached only the first.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use crate::maintain::collect::tests::stage::{Staged, failure};
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::faulty::{Fault, FaultPlan, FaultyStore};
use crate::store::key::Key;
use crate::store::memory::MemoryStore;
use crate::store::replicas::spec::{ReplicaSpec, SetOptions};
use crate::store::replicas::{Opened, ReplicatedStore};
use crate::store::{BlockingStore as _, ObjectMeta, Store, StoreFuture};

/// A client of `stores`: the store itself if there is one, or else replicas of which number `away` fails.
pub fn client_of(stores: &[MemoryStore], away: Option<usize>) -> Client {
    if let [only] = stores {
        return Client::new(Arc::new(only.clone())).unwrap();
    }
    let open = |(at, store): (usize, &MemoryStore)| {
        let mut store: Arc<dyn Store> = Arc::new(store.clone());
        if away == Some(at) {
            store = Arc::new(FaultyStore::new(store, FaultPlan::new(0).from(0, Fault::Fail)));
        }
        Opened { spec: ReplicaSpec::new(format!("r{at}"), format!("/nowhere/{at}")), store: Ok(store) }
    };
    let replicas = stores.iter().enumerate().map(open).collect();
    Client::new(Arc::new(ReplicatedStore::new(replicas, SetOptions::default(), None).unwrap())).unwrap()
}

/// The replicas as one process sees them, until it dies. Every operation waits for its turn, and is complete
/// before the future is returned.
#[derive(Debug)]
pub struct StagedReplicas {
    /// Its store is the first replica within reach.
    pub staged: Staged,
    pub replicas: Client,
}

impl StagedReplicas {
    fn read<T: Send + 'static>(&self, read: impl FnOnce() -> Result<T, StoreError>) -> StoreFuture<'_, T> {
        Box::pin(std::future::ready(self.staged.act(read)))
    }
}

impl Store for StagedReplicas {
    fn location(&self) -> String {
        self.replicas.location()
    }

    fn create<'a>(&'a self, key: &'a Key, body: Bytes) -> StoreFuture<'a, ()> {
        let begin = || drop(self.staged.inner.create_now(key, &body));
        Box::pin(std::future::ready(
            self.staged.act_in_parts(begin, || self.replicas.create(key, body.clone())),
        ))
    }

    fn put<'a>(&'a self, _: &'a Key, _: Bytes) -> StoreFuture<'a, ()> {
        Box::pin(std::future::ready(Err(failure())))
    }

    fn get_bounded<'a>(&'a self, key: &'a Key, max_bytes: u64) -> StoreFuture<'a, Bytes> {
        self.read(|| self.replicas.get_bounded(key, max_bytes))
    }

    fn get_range<'a>(&'a self, key: &'a Key, range: Range<u64>) -> StoreFuture<'a, Bytes> {
        self.read(|| self.replicas.get_range(key, range))
    }

    fn stat<'a>(&'a self, key: &'a Key) -> StoreFuture<'a, ObjectMeta> {
        self.read(|| self.replicas.stat(key))
    }

    fn list<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectMeta>> {
        self.read(|| self.replicas.list(prefix))
    }

    fn delete<'a>(&'a self, key: &'a Key) -> StoreFuture<'a, ()> {
        let begin = || drop(self.staged.inner.delete_now(key));
        Box::pin(std::future::ready(self.staged.act_in_parts(begin, || self.replicas.delete(key))))
    }

    fn replicas(&self) -> Option<&ReplicatedStore> {
        self.replicas.store().replicas()
    }
}
