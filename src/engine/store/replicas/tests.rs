//! The set as a whole: the contract, races between hosts that see different replicas, and replicas that
//! fail, stall, lose and damage.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;

use crate::base::monitor::{Interrupt, NullMonitor};
use crate::store::client::Client;
use crate::store::contract::{body, check_contract, key};
use crate::store::delay::{DelayedStore, Latency};
use crate::store::directory::DirectoryStore;
use crate::store::error::StoreError;
use crate::store::faulty::{Fault, FaultPlan, FaultyStore};
use crate::store::key::ObjectKey;
use crate::store::memory::MemoryStore;
use crate::store::operation::StoreOperation;
use crate::store::random::mix;
use crate::store::read_repair::RepairedObject;
use crate::store::replicas::breaker::BreakerState;
use crate::store::replicas::compare::CompareDepth;
use crate::store::replicas::handshake::{Admission, Applicant, IdentityObject};
use crate::store::replicas::pieces::{PIECE_BYTES, PIECES_PER_REPLICA};
use crate::store::replicas::queue::MissedOperation;
use crate::store::replicas::spec::{ReplicaRole, ReplicaSetOptions, ReplicaSpec, ReplicaTimeouts};
use crate::store::replicas::{OpenedReplica, ReplicatedStore, SpareRules, SyncContext};
use crate::store::{BlockingStore as _, Store};

mod contests;
mod reads;
mod rescue;
mod writes;

/// Confirms what begins with "sound".
const VOUCHING: SpareRules =
    SpareRules { spare_of: |_| None, is_confirmed: |_, body, _| body.starts_with(b"sound") };

fn quick() -> ReplicaSetOptions {
    let timing = ReplicaTimeouts {
        tail_grace: Duration::from_millis(200),
        write_timeout: Duration::from_secs(3),
        read_timeout: Duration::from_secs(3),
        list_timeout: Duration::from_secs(2),
        ..ReplicaTimeouts::default()
    };
    ReplicaSetOptions { timeouts: timing, ..ReplicaSetOptions::default() }
}

fn spec(n: usize) -> ReplicaSpec {
    ReplicaSpec::new(format!("r{n}"), format!("/nowhere/{n}"))
}

fn opened(stores: Vec<Arc<dyn Store>>) -> Vec<OpenedReplica> {
    stores
        .into_iter()
        .enumerate()
        .map(|(n, store)| OpenedReplica { spec: spec(n), store: Ok(store) })
        .collect()
}

fn set_of(stores: Vec<Arc<dyn Store>>) -> ReplicatedStore {
    ReplicatedStore::new(opened(stores), quick(), None).unwrap()
}

fn client_of(stores: Vec<Arc<dyn Store>>) -> Client {
    Client::new(Arc::new(set_of(stores))).unwrap()
}

fn memories(count: usize) -> (Vec<MemoryStore>, Vec<Arc<dyn Store>>) {
    let memories: Vec<MemoryStore> = (0..count).map(|_| MemoryStore::new()).collect();
    let stores = memories.iter().map(|one| Arc::new(one.clone()) as Arc<dyn Store>).collect();
    (memories, stores)
}

fn failing(inner: Arc<dyn Store>) -> Arc<dyn Store> {
    Arc::new(FaultyStore::new(inner, FaultPlan::new(0).from(0, Fault::Fail)))
}

/// Makes `store` wait before it does anything.
fn slow_down(store: &mut Arc<dyn Store>, milliseconds: u64) -> DelayedStore {
    let latency = Latency { round_trip: Duration::from_millis(milliseconds), bytes_per_second: None };
    let slow = DelayedStore::new(Arc::clone(store), latency);
    *store = Arc::new(slow.clone());
    slow
}

fn filling(interrupt: &Interrupt) -> SyncContext<'_> {
    SyncContext { spare_rules: VOUCHING, monitor: &NullMonitor, interrupt, deadline: None }
}

fn drain(client: &Client) -> u64 {
    let (interrupt, mut left) = (Interrupt::default(), 0);
    let count = client.store().replicas().unwrap().replica_set().members().len();
    for at in 0..count {
        let filling = filling(&interrupt);
        left += client.with_replicas(|set| set.drain_queue(at, &filling)).unwrap().remaining_objects;
    }
    left
}

#[test]
fn index_and_snapshots_wait_for_a_pack_that_could_not_be_copied() {
    let (memories, mut stores) = memories(2);
    let plan = FaultPlan::new(0).nth(0, Fault::Deny).under("packs/");
    stores[0] = Arc::new(FaultyStore::new(stores[0].clone(), plan));
    let client = client_of(stores);
    let set = client.store().replicas().unwrap().replica_set();
    for name in ["index/1", "packs/00/1", "snapshots/h/1"] {
        memories[0].blocking_create(&key(name), &body("sound")).unwrap();
        set.record_missed(&set.members()[1], &key(name), MissedOperation::Put);
    }
    assert_eq!((drain(&client), memories[1].len()), (3, 0));
    assert_eq!((drain(&client), memories[1].len()), (0, 3));
}

const NO_MORE: &std::collections::BTreeSet<String> = &std::collections::BTreeSet::new();

#[test]
fn one_two_and_three_replicas_keep_the_contract() {
    for count in 1..=3 {
        check_contract(|| Arc::new(set_of(memories(count).1)));
    }
}

#[test]
fn directories_keep_the_contract_together() {
    let dir = tempfile::tempdir().unwrap();
    let number = AtomicU64::new(0);
    check_contract(|| {
        let run = number.fetch_add(1, Ordering::SeqCst);
        let store = |n| DirectoryStore::create(dir.path().join(format!("{run}-{n}"))).unwrap();
        Arc::new(set_of((0..3).map(|n| Arc::new(store(n)) as Arc<dyn Store>).collect()))
    });
}

#[test]
fn the_contract_is_kept_with_a_replica_that_is_dead_or_could_not_be_opened() {
    check_contract(|| {
        let (_, mut stores) = memories(3);
        stores[1] = failing(Arc::clone(&stores[1]));
        Arc::new(set_of(stores))
    });
    check_contract(|| {
        let mut replicas = opened(memories(3).1);
        replicas[2].store = Err("there is no such directory".into());
        Arc::new(ReplicatedStore::new(replicas, quick(), None).unwrap())
    });
}

#[test]
fn the_contract_is_kept_with_a_mirror_that_fails_now_and_then_and_loses_acknowledgements() {
    check_contract(|| {
        let (_, mut stores) = memories(3);
        let plan = FaultPlan::new(7).chance(0.1, Fault::Fail).chance(0.1, Fault::LoseAcknowledgement);
        stores[2] = Arc::new(FaultyStore::new(Arc::clone(&stores[2]), plan));
        let mut replicas = opened(stores);
        replicas[2].spec.role = ReplicaRole::Mirror;
        Arc::new(ReplicatedStore::new(replicas, quick(), None).unwrap())
    });
}

#[test]
fn what_was_acknowledged_outlives_the_loss_of_any_one_replica_and_after_a_sync_of_all_but_one() {
    for lost in 0..3 {
        let (memories, mut stores) = memories(3);
        let client = client_of(stores.clone());
        for name in ["packs/00/a", "snapshots/h/s", "keys/k.age", "index/i"] {
            client.create(&key(name), body(name)).unwrap();
        }
        client.create(&key("gc/state"), body("gc/state")).unwrap();
        for alive in [vec![lost], vec![lost, (lost + 1) % 3]] {
            for dead in alive {
                stores[dead] = failing(Arc::new(memories[dead].clone()));
            }
            let client = client_of(stores.clone());
            for name in ["packs/00/a", "snapshots/h/s", "keys/k.age", "index/i", "gc/state"] {
                assert_eq!(client.get(&key(name)).unwrap(), body(name), "{name} without {lost}");
            }
            assert_eq!(client.list("").unwrap().len(), 5);
        }
    }
}

#[test]
fn after_half_a_truth_nothing_is_deleted() {
    let (_, stores) = memories(3);
    let whole = client_of(stores.clone());
    whole.create(&key("packs/00/a"), body("x")).unwrap();
    let plan = || FaultPlan::new(0).nth(0, Fault::Fail);
    let flaky = |n: usize| Arc::new(FaultyStore::new(Arc::clone(&stores[n]), plan())) as Arc<dyn Store>;
    let client = client_of(vec![Arc::clone(&stores[0]), flaky(1), flaky(2)]);
    assert_eq!(client.list("packs/").unwrap().len(), 1);
    assert!(matches!(client.delete(&key("packs/00/a")), Err(StoreError::Quorum { .. })));
    client.delete(&key("sessions/x")).unwrap();
}

#[test]
fn a_missed_delete_is_hidden_here_and_made_up_for() {
    let (memories, stores) = memories(3);
    let client = client_of(stores.clone());
    client.create(&key("sessions/s"), body("x")).unwrap();
    let without = vec![Arc::clone(&stores[0]), Arc::clone(&stores[1]), {
        let plan = FaultPlan::new(0).nth(0, Fault::Fail);
        Arc::new(FaultyStore::new(Arc::clone(&stores[2]), plan)) as Arc<dyn Store>
    }];
    let client = client_of(without);
    client.delete(&key("sessions/s")).unwrap();
    assert_eq!(memories[2].len(), 1);
    assert!(client.list("").unwrap().is_empty());
    assert!(client.get(&key("sessions/s")).unwrap_err().is_not_found());
    assert_eq!(drain(&client), 0);
    assert_eq!(memories[2].len(), 0);
}

#[test]
fn an_empty_replica_is_filled_and_a_filling_goes_on_where_it_ended() {
    let (memories, stores) = memories(3);
    let two = client_of(stores[..2].to_vec());
    for n in 0..40 {
        two.create(&key(&format!("packs/00/{n}")), body("0123456789")).unwrap();
    }
    two.create(&key("snapshots/h/s"), body("s")).unwrap();
    two.create(&key("config"), body("c")).unwrap();
    let three = client_of(stores);
    let interrupt = Interrupt::default();
    let fill = |until| {
        let filling = SyncContext { deadline: until, ..filling(&interrupt) };
        three.with_replicas(|set| set.sync(&[2], NO_MORE, &filling)).unwrap().remove(0)
    };
    assert_eq!(fill(Some(Instant::now())).copied_objects, 0);
    memories[2].blocking_create(&key("packs/00/7"), &body("0123456789")).unwrap();
    let filled = fill(None);
    assert_eq!((filled.copied_objects, filled.remaining_objects), (41, 0), "{filled:?}");
    assert_eq!(memories[2].len(), 42);
    let compared =
        three.with_replicas(|set| set.compare(CompareDepth::Contents, &NullMonitor, &interrupt)).unwrap();
    assert!(compared.is_in_sync(), "{compared:?}");
}

#[test]
fn a_sync_never_spreads_damage() {
    // What each replica has before and after the third is filled, and whether something is left to do.
    for (name, before, after, is_left) in [
        ("packs/00/a", ["good", "evil", ""], ["good", "evil", ""], true),
        ("packs/00/a", ["good", "good", "cut"], ["good", "good", "cut"], true),
        ("config", ["evil", "sound", ""], ["evil", "sound", "sound"], false),
        ("keys/k", ["evil", "evil", "sound"], ["evil", "evil", "sound"], false),
        ("keys/k", ["sound", "evil", "evil"], ["sound", "evil", "sound"], false),
        ("packs/00/a", ["good", "good", ""], ["good", "good", "good"], false),
    ] {
        let (memories, stores) = memories(3);
        for (memory, text) in memories.iter().zip(before).filter(|(_, text)| !text.is_empty()) {
            memory.blocking_create(&key(name), &body(text)).unwrap();
        }
        let client = client_of(stores);
        let interrupt = Interrupt::default();
        let filling = filling(&interrupt);
        let set = client.store().replicas().unwrap().replica_set();
        if name.starts_with("keys/") {
            set.record_missed(&set.members()[2], &key(name), MissedOperation::Put);
        }
        let filled = client.with_replicas(|set| set.sync(&[2], NO_MORE, &filling)).unwrap().remove(0);
        let found = memories.iter().map(|one| one.blocking_get(&key(name), 99).unwrap_or_default());
        assert_eq!(found.collect::<Vec<_>>(), after.map(body), "{name} {before:?}");
        assert_eq!(
            filled.remaining_objects > 0 && !filled.failures.is_empty(),
            is_left,
            "{before:?}: {filled:?}"
        );
    }
}

#[test]
fn a_sync_copies_what_was_acknowledged_and_not_what_the_others_deleted() {
    let (memories, stores) = memories(3);
    let client = client_of(stores);
    for name in ["config", "snapshots/h/kept", "snapshots/h/forgotten"] {
        client.create(&key(name), body(name)).unwrap();
    }
    // Another host deleted one while the third replica was away, and the second lost the other.
    memories[0].blocking_delete(&key("snapshots/h/forgotten")).unwrap();
    memories[1].blocking_delete(&key("snapshots/h/forgotten")).unwrap();
    memories[1].blocking_delete(&key("snapshots/h/kept")).unwrap();
    let interrupt = Interrupt::default();
    let sync = |also| {
        let filling = filling(&interrupt);
        client.with_replicas(|set| set.sync(&[0, 1, 2], &also, &filling)).unwrap();
        memories.iter().map(MemoryStore::len).collect::<Vec<_>>()
    };
    assert_eq!(sync([].into()), [2, 2, 3]);
    let compared =
        client.with_replicas(|set| set.compare(CompareDepth::Listings, &NullMonitor, &interrupt)).unwrap();
    assert!(compared.is_in_sync(), "{compared:?}");
    assert_eq!(compared.replicas[2].extra, ["snapshots/h/forgotten"]);
    assert_eq!(sync(compared.extra_keys()), [3, 3, 3], "unless somebody says that it was lost");
}

#[test]
fn an_object_counts_as_stored_only_if_as_many_have_it_as_must_hold_a_write() {
    let (memories, stores) = memories(3);
    let client = client_of(stores);
    client.create(&key("packs/00/a"), body("a")).unwrap();
    memories[1].blocking_create(&key("packs/00/b"), &body("b")).unwrap();
    assert_eq!(client.list("packs/").unwrap().len(), 2);
    let stored: Vec<ObjectKey> =
        client.list_stored("packs/").unwrap().into_iter().map(|meta| meta.key).collect();
    assert_eq!(stored, [key("packs/00/a")]);
}

#[test]
fn replicas_that_refuse_or_hold_something_else_are_left_out_and_slow_ones_come_back() {
    let (_, mut stores) = memories(4);
    let slow = slow_down(&mut stores[3], 0);
    let client = client_of(stores.clone());
    client.create(&key("config"), body("one")).unwrap();
    stores[1] = failing(Arc::clone(&stores[1]));
    let other = MemoryStore::new();
    other.overwrite(&key("config"), body("two"));
    stores[2] = Arc::new(other);
    // Longer than the others are waited for, and shorter than the time limit of a read.
    slow.set_round_trip(2500);
    let client = client_of(stores);
    let identity = |body: &Bytes| Some(String::from_utf8_lossy(body).into_owned());
    let judge = |_: &Bytes, all: &[Applicant]| vec![Admission::Admitted; all.len()];
    let token = IdentityObject { key: key("config"), max_bytes: 100, parse_id: identity, judge };
    client.with_replicas(|set| set.handshake(&token, &[])).unwrap();
    let members = client.store().replicas().unwrap().replica_set().members();
    let is_in = || members.iter().map(|member| member.store().is_some()).collect::<Vec<_>>();
    assert_eq!(is_in(), [true, false, false, false], "the slow one is not waited for");
    let troubles: Vec<String> = members[1..3].iter().map(|member| member.last_error().unwrap()).collect();
    assert!(troubles[0].contains("faults") && troubles[1].contains("another repository"), "{troubles:?}");
    let deadline = Instant::now() + Duration::from_secs(60);
    while !is_in()[3] && Instant::now() < deadline {
        thread::sleep(Duration::from_millis(20));
    }
    assert_eq!(is_in(), [true, false, false, true]);
}

#[test]
fn comparing_tells_what_is_missing_cut_off_or_changed() {
    let (memories, stores) = memories(3);
    let client = client_of(stores);
    for name in ["packs/00/a", "packs/00/b", "packs/00/c"] {
        client.create(&key(name), body("0123456789")).unwrap();
    }
    memories[0].blocking_delete(&key("packs/00/a")).unwrap();
    memories[1].overwrite(&key("packs/00/b"), body("0123"));
    memories[2].overwrite(&key("packs/00/c"), body("012345678X"));
    let interrupt = Interrupt::default();
    let compare = |deep| {
        client
            .with_replicas(|set| set.compare(CompareDepth::deep_if(deep), &NullMonitor, &interrupt))
            .unwrap()
    };
    let cheap = compare(false);
    assert_eq!(cheap.replicas[0].missing, ["packs/00/a"]);
    assert_eq!(cheap.replicas[1].different, ["packs/00/b"]);
    assert!(cheap.replicas[2].different.is_empty());
    assert_eq!(compare(true).replicas[2].different, ["packs/00/c"]);
}

#[test]
fn a_damaged_copy_is_never_carried_over_good_ones() {
    for count in [2, 3] {
        let (memories, stores) = memories(count);
        let client = client_of(stores);
        for name in ["config", "snapshots/h/s"] {
            client.create(&key(name), body("good")).unwrap();
            memories[0].overwrite(&key(name), body("evil"));
            for at in 0..count {
                let set = client.store().replicas().unwrap().replica_set();
                set.members()[at].queue.add(&key(name), MissedOperation::Put).unwrap();
            }
            client.get(&key(name)).unwrap();
        }
        drain(&client);
        for memory in &memories[1..] {
            assert_eq!(memory.blocking_get(&key("config"), 9).unwrap(), body("good"));
            assert_eq!(memory.blocking_get(&key("snapshots/h/s"), 9).unwrap(), body("good"));
        }
        let found = client.read_repair(&key("config"), 9, &|copy| *copy == body("good"));
        assert_eq!(found.map(|rescued| rescued.body), Some(body("good")));
        assert_eq!(memories[0].blocking_get(&key("config"), 9).unwrap(), body("good"));
    }
}

#[test]
fn nothing_acknowledged_is_lost_whatever_fails_and_any_one_replica_is_lost_after() {
    for seed in 0..60u64 {
        let (memories, stores) = memories(3);
        let faulty = |(n, store): (usize, &Arc<dyn Store>)| {
            let share = [0.01, 0.1, 0.3][(seed % 3) as usize];
            let plan = FaultPlan::new(seed * 3 + n as u64)
                .chance(share, Fault::Fail)
                .chance(share, Fault::LoseAcknowledgement);
            Arc::new(FaultyStore::new(Arc::clone(store), plan)) as Arc<dyn Store>
        };
        let client = client_of(stores.iter().enumerate().map(faulty).collect());
        let mut acknowledged = Vec::new();
        for n in 0..12 {
            for folder in ["packs/00", "index", "snapshots/h", "keys"] {
                let name = key(&format!("{folder}/{n}"));
                if client.create(&name, body(name.as_str())).is_ok() {
                    acknowledged.push(name);
                }
            }
        }
        for lost in 0..3 {
            let mut left: Vec<Arc<dyn Store>> = stores.clone();
            left[lost] = failing(Arc::new(memories[lost].clone()));
            let later = client_of(left);
            let listed = later.list("").unwrap();
            for name in &acknowledged {
                assert_eq!(later.get(name).unwrap(), body(name.as_str()), "seed {seed}, without {lost}");
                assert!(listed.iter().any(|meta| meta.key == *name));
            }
        }
        let later = client_of(stores);
        let interrupt = Interrupt::default();
        for at in 0..3 {
            let filling = filling(&interrupt);
            let which = [at];
            later.with_replicas(|set| set.sync(&which, NO_MORE, &filling)).unwrap();
        }
        for memory in &memories {
            assert!(acknowledged.iter().all(|name| memory.blocking_get(name, 99).is_ok()));
        }
    }
}
