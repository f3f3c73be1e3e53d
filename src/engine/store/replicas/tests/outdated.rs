//! An outdated mirror is found, or is not used, whichever replica is slow or fails.

use super::*;
use crate::store::replicas::outdated::suspects;

const SNAPSHOT: &str = "snapshots/h/outage";

/// A required replica in its second epoch, and a mirror in `epoch` with a snapshot of a failed backup.
fn after_outage(epoch: &str) -> Vec<Arc<dyn Store>> {
    let (memories, stores) = memories(2);
    let contents = [&["config", "epochs/2"][..], &["config", epoch, "sessions/h/failed", SNAPSHOT]];
    for (memory, names) in memories.iter().zip(contents) {
        names.iter().for_each(|name| memory.overwrite(&key(name), body("one")));
    }
    stores
}

/// Leaves a slow replica enough time, also on a busy machine.
fn connect(stores: Vec<Arc<dyn Store>>, awaits_all: bool) -> Client {
    let mut replicas = opened(stores);
    replicas[1].spec.role = ReplicaRole::Mirror;
    let options = ReplicaSetOptions { awaits_all, ..ReplicaSetOptions::default() };
    let client = Client::new(Arc::new(ReplicatedStore::new(replicas, options, None).unwrap())).unwrap();
    let config = IdentityObject { key: key("config"), max_bytes: 100, parse_id: |_| Some("one".into()) };
    client.with_replicas(|set| set.handshake(&config, &[])).unwrap();
    client
}

fn found(client: &Client) -> Vec<ObjectKey> {
    suspects(client).into_iter().flat_map(|(_, keys)| keys).collect()
}

/// Which replicas are used, once the late ones have responded.
fn used(client: &Client) -> Vec<bool> {
    let members = client.store().replicas().unwrap().replica_set().members();
    while members.iter().any(|one| one.is_awaited.load(Ordering::SeqCst)) {
        thread::sleep(Duration::from_millis(20));
    }
    members.iter().map(|one| one.store().is_some()).collect()
}

#[test]
fn the_search_waits_for_a_slow_mirror_and_for_a_late_primary() {
    let mut stores = after_outage("epochs/1");
    let mirror = slow_down(&mut stores[1], 0);
    let client = connect(stores, false);
    mirror.set_round_trip(1300);
    assert_eq!(found(&client), [key(SNAPSHOT)]);

    let mut stores = after_outage("epochs/1");
    let primary = slow_down(&mut stores[0], 2500);
    let client = connect(stores, false);
    primary.set_round_trip(0);
    assert_eq!(found(&client), [key(SNAPSHOT)]);
}

#[test]
fn a_late_mirror_comes_back_unless_it_is_outdated_and_a_sync_waits_for_it() {
    for (epoch, awaits_all) in [("epochs/2", false), ("epochs/1", false), ("epochs/1", true)] {
        let mut stores = after_outage(epoch);
        let mirror = slow_down(&mut stores[1], 2500);
        let client = connect(stores, awaits_all);
        mirror.set_round_trip(0);
        let (is_used, is_found) = (used(&client)[1], !found(&client).is_empty());
        assert_eq!(is_used && !is_found, epoch == "epochs/2");
        assert!(is_found || !awaits_all);
    }
}

#[test]
fn a_replica_that_fails_during_the_search_is_not_used_beside_the_other() {
    let cases = [(1, "epochs/"), (1, "snapshots/"), (0, "sessions/"), (0, "epochs/"), (0, "snapshots/")];
    for (at, prefix) in cases {
        let mut stores = after_outage("epochs/1");
        let plan = FaultPlan::new(0).nth(0, Fault::Fail).under(prefix);
        stores[at] = Arc::new(FaultyStore::new(Arc::clone(&stores[at]), plan));
        let client = connect(stores, false);
        assert_eq!((found(&client), used(&client)), (vec![], vec![at != 0, at != 1]), "{prefix}");
    }
}

#[test]
fn the_epochs_decide_if_the_sessions_of_a_mirror_cannot_be_listed() {
    for (epoch, count) in [("epochs/1", 1), ("epochs/2", 0)] {
        let mut stores = after_outage(epoch);
        let plan = FaultPlan::new(0).from(0, Fault::Deny).under("sessions/");
        stores[1] = Arc::new(FaultyStore::new(Arc::clone(&stores[1]), plan));
        let client = connect(stores, false);
        assert_eq!((found(&client).len(), used(&client)), (count, vec![true, true]));
    }
}
