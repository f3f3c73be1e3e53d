//! Three replicas on the stage. Each process may find one of them out of reach, and may die after a write has
//! reached only the first.

use std::ops::Range;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;

use crate::base::error_kind::ErrorKind;
use crate::base::time::Clock as _;
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::replicas::refine_error;
use crate::maintain::collect::tests::stage::{Staged, failure};
use crate::maintain::collect::tests::world::World;
use crate::repo::open::Repository;
use crate::repo::read::ReadError;
use crate::repo::snapshot::listing;
use crate::repo::snapshot::session::SessionError;
use crate::repo::validity::decisions::{self, DecisionKind, Decisions};
use crate::repo::validity::epoch_store;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::memory::MemoryStore;
use crate::store::replicas::spec::{ReplicaSetOptions, ReplicaSpec};
use crate::store::replicas::{OpenedReplica, ReplicatedStore};
use crate::store::{BlockingStore, ObjectMeta, Store, StoreFuture};

/// A client of `stores`: the store itself if there is one, or else replicas of which number `away` fails.
pub fn client_of(stores: &[MemoryStore], away: Option<usize>) -> Client {
    client_with_rights(stores, away, true)
}

/// Like `client_of`; a backup host's policy may forbid it to write epoch records.
pub fn client_with_rights(stores: &[MemoryStore], away: Option<usize>, writes_epochs: bool) -> Client {
    if let [only] = stores {
        return Client::new(Arc::new(only.clone())).unwrap();
    }
    let open = |(at, store): (usize, &MemoryStore)| {
        let (store, is_away, refuses_epochs) = (store.clone(), away == Some(at), !writes_epochs);
        let store: Arc<dyn Store> =
            Arc::new(Replica { store, is_away, refuses_epochs, ..Replica::default() });
        OpenedReplica { spec: ReplicaSpec::new(format!("r{at}"), format!("/nowhere/{at}")), store: Ok(store) }
    };
    let replicas = stores.iter().enumerate().map(open).collect();
    Client::new(Arc::new(ReplicatedStore::new(replicas, ReplicaSetOptions::default(), None).unwrap()))
        .unwrap()
}

/// A store as one machine sees it.
#[derive(Clone, Debug, Default)]
pub struct Replica {
    pub store: MemoryStore,
    pub is_away: bool,
    pub refuses_epochs: bool,
    /// Takes the place of the store's own.
    pub location: Option<String>,
    /// If set, the store is away once it has taken this many objects.
    pub creates_left: Option<Arc<AtomicI64>>,
    /// If set, the first listing of the index is this old one.
    pub old_index: Arc<Mutex<Option<Vec<ObjectMeta>>>>,
}

impl Replica {
    fn reach(&self) -> Result<&MemoryStore, StoreError> {
        let has_left = self.creates_left.as_ref().is_some_and(|left| left.load(Ordering::SeqCst) < 0);
        if self.is_away || has_left { Err(failure()) } else { Ok(&self.store) }
    }
}

impl BlockingStore for Replica {
    fn blocking_location(&self) -> String {
        self.location.clone().unwrap_or_else(|| self.store.blocking_location())
    }

    fn blocking_create(&self, key: &ObjectKey, body: &Bytes) -> Result<(), StoreError> {
        if self.refuses_epochs && key.as_str().starts_with("epochs/") {
            return Err(StoreError::ReadOnly { location: self.blocking_location(), key: key.to_string() });
        }
        self.creates_left.as_ref().map(|left| left.fetch_sub(1, Ordering::SeqCst));
        self.reach()?.blocking_create(key, body)
    }

    fn blocking_put(&self, key: &ObjectKey, body: &Bytes) -> Result<(), StoreError> {
        self.reach()?.blocking_put(key, body)
    }

    fn blocking_get(&self, key: &ObjectKey, max_bytes: u64) -> Result<Bytes, StoreError> {
        self.reach()?.blocking_get(key, max_bytes)
    }

    fn blocking_get_range(&self, key: &ObjectKey, range: Range<u64>) -> Result<Bytes, StoreError> {
        self.reach()?.blocking_get_range(key, range)
    }

    fn blocking_stat(&self, key: &ObjectKey) -> Result<ObjectMeta, StoreError> {
        self.reach()?.blocking_stat(key)
    }

    fn blocking_list(&self, prefix: &str) -> Result<Vec<ObjectMeta>, StoreError> {
        let old = if prefix == "index/" { self.old_index.lock().unwrap().take() } else { None };
        old.map_or_else(|| self.reach()?.blocking_list(prefix), Ok)
    }

    fn blocking_delete(&self, key: &ObjectKey) -> Result<(), StoreError> {
        self.reach()?.blocking_delete(key)
    }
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

    fn create<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        let begin = || drop(self.staged.inner.blocking_create(key, &body));
        let act = || self.staged.act_in_parts(begin, || self.replicas.create(key, body.clone()));
        // Repacking uploads from a thread of the runtime.
        Box::pin(std::future::ready(tokio::task::block_in_place(act)))
    }

    fn put<'a>(&'a self, _: &'a ObjectKey, _: Bytes) -> StoreFuture<'a, ()> {
        Box::pin(std::future::ready(Err(failure())))
    }

    fn get_bounded<'a>(&'a self, key: &'a ObjectKey, max_bytes: u64) -> StoreFuture<'a, Bytes> {
        self.read(|| self.replicas.get_bounded(key, max_bytes))
    }

    fn get_range<'a>(&'a self, key: &'a ObjectKey, range: Range<u64>) -> StoreFuture<'a, Bytes> {
        self.read(|| self.replicas.get_range(key, range))
    }

    fn stat<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ObjectMeta> {
        self.read(|| self.replicas.stat(key))
    }

    fn list<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectMeta>> {
        self.read(|| self.replicas.list(prefix))
    }

    fn delete<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ()> {
        let begin = || drop(self.staged.inner.blocking_delete(key));
        Box::pin(std::future::ready(self.staged.act_in_parts(begin, || self.replicas.delete(key))))
    }

    fn replicas(&self) -> Option<&ReplicatedStore> {
        self.replicas.store().replicas()
    }
}

/// A machine that cannot reach the replica `away`.
fn without(world: &World, away: usize) -> Repository {
    world.repository(&format!("without-{away}"), client_of(&world.stores, Some(away)))
}

/// Leaves the first record of a collection, which condemns nothing, on the first replica alone.
fn die_while_condemning(world: &World) {
    let (all, first) = (world.client(), client_of(&world.stores[..1], None));
    let newest = epoch_store::newest(&all, world.keyring()).unwrap();
    let list = epoch_store::write_list(&all, newest.next_number, Vec::new()).unwrap();
    let epoch = epoch_store::successor(&newest, "dead", world.clock.now()).condemn(list);
    assert!(epoch_store::write(&first, world.keyring(), &epoch).unwrap());
}

#[test]
fn a_backup_that_read_the_record_of_a_dead_collector_loses_nothing_to_the_record_that_wins() {
    for writes_epochs in [true, false] {
        let world = World::on(3);
        let old = world.back_up(&world.plain(), &[1]).unwrap();
        die_while_condemning(&world);
        let host = world.repository("host", client_with_rights(&world.stores, None, writes_epochs));
        let (session, indexed, _) = host.begin_session("host", world.clock.now()).unwrap();
        world.forget(&world.plain(), old.id).unwrap();
        world.collect(&without(&world, 0), Duration::ZERO).unwrap();
        match world.finish(session, &indexed, &[1]) {
            Ok(new) => assert!(world.is_whole(&new.id), "{writes_epochs}"),
            Err(error) => assert!(matches!(error, SessionError::InvalidatedByPrune), "{error}"),
        }
    }
}

#[test]
fn a_snapshot_that_was_brought_back_stays_when_a_replica_returns_with_the_old_decision() {
    let world = World::on(3);
    let snapshot = world.back_up(&world.plain(), &[1]).unwrap();
    world.forget(&world.plain(), snapshot.id).unwrap();
    let client = client_of(&world.stores, Some(2));
    let undo = Decisions::read(&client, world.keyring()).unwrap().undo(DecisionKind::Forget, &[snapshot.id]);
    decisions::write_decision(&client, world.keyring(), undo, world.clock.now()).unwrap();
    for _ in 0..2 {
        world.collect(&without(&world, 2), Duration::ZERO).unwrap();
    }
    for _ in 0..2 {
        world.collect(&world.plain(), Duration::ZERO).unwrap();
    }
    assert_eq!(listing::list(&world.client(), world.keyring()).unwrap().len(), 1);
    assert!(world.is_whole(&snapshot.id) && world.count("decisions/") == 2, "the undo and its copy stay");
}

#[test]
fn a_snapshot_that_was_brought_back_stays_when_a_replica_returns_with_a_forget_that_had_failed() {
    let world = World::on(3);
    let snapshot = world.back_up(&world.plain(), &[1]).unwrap();
    let first_alone = world.repository("dies", client_of(&world.stores[..1], None));
    world.forget(&first_alone, snapshot.id).unwrap();
    world.forget(&without(&world, 0), snapshot.id).unwrap();
    let client = client_of(&world.stores, Some(0));
    let undo = Decisions::read(&client, world.keyring()).unwrap().undo(DecisionKind::Forget, &[snapshot.id]);
    decisions::write_decision(&client, world.keyring(), undo, world.clock.now()).unwrap();
    for repository in [without(&world, 0), without(&world, 0), world.plain(), world.plain(), world.plain()] {
        world.collect(&repository, Duration::ZERO).unwrap();
        assert_eq!(listing::list(&world.client(), world.keyring()).unwrap().len(), 1);
    }
    assert!(world.is_whole(&snapshot.id) && world.count("decisions/") == 2, "the undo and its copy stay");
}

#[test]
fn a_chunk_that_a_slow_replica_did_not_list_is_not_called_damage() {
    let world = World::on(3);
    let id = world.back_up(&world.plain(), &[1]).unwrap().id;
    let chunk = world.known().snapshots[&id].1[0];
    let explained = |repository: Repository| {
        let source = Box::new(ReadError::Missing { id: chunk });
        refine_error(&repository, CollectError::Damaged { id, path: "/001".into(), source })
    };
    assert!(matches!(explained(world.plain()), CollectError::ReplicaTimeout));
    for (store, key) in world.keys("packs/", 1).iter().flat_map(|key| [(1, key), (2, key)]) {
        world.stores[store].blocking_delete(key).unwrap();
    }
    assert!(matches!(explained(world.plain()), CollectError::UnderReplicated { .. }));
}

#[test]
fn nothing_is_collected_while_a_required_replica_is_away() {
    let world = World { demands_all: true, ..World::on(3) };
    let [old, _] = [1, 2].map(|content| world.back_up(&world.plain(), &[content]).unwrap());
    world.forget(&world.plain(), old.id).unwrap();
    let refused = world.collect(&without(&world, 2), Duration::ZERO);
    assert!(refused.as_ref().is_err_and(|error| error.kind() == ErrorKind::Deferred), "{refused:?}");
    assert_eq!(world.collect(&world.plain(), Duration::ZERO).unwrap().packs_deleted, 2);
}
