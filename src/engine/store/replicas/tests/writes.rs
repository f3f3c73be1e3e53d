//! Writes that some replicas miss, get late, or refuse.

use super::*;

#[test]
fn a_replica_that_stalls_holds_nobody_up_and_gets_what_it_missed_later() {
    let dir = tempfile::tempdir().unwrap();
    let (memories, mut stores) = memories(3);
    let slow = slow_down(&mut stores[2], 60_000);
    let set = ReplicatedStore::new(opened(stores.clone()), quick(), Some(dir.path())).unwrap();
    let client = Client::new(Arc::new(set)).unwrap();
    let began = Instant::now();
    for n in 0..20 {
        client.create(&key(&format!("packs/00/{n}")), body("x")).unwrap();
    }
    client.create(&key("snapshots/h/s"), body("s")).unwrap();
    assert!(began.elapsed() < Duration::from_secs(50), "{:?}", began.elapsed());
    // Killed here: nothing but the journal is left.
    drop(client);
    slow.set_round_trip(0);
    let set = ReplicatedStore::new(opened(stores), quick(), Some(dir.path())).unwrap();
    assert_eq!(set.replica_set().members()[2].queue.len(), 21);
    let client = Client::new(Arc::new(set)).unwrap();
    assert_eq!(drain(&client), 0);
    assert_eq!(memories[2].len(), 21);
}

#[test]
fn a_put_that_arrives_late_takes_itself_out_of_the_queue() {
    let (memories, mut stores) = memories(3);
    slow_down(&mut stores[1], 500);
    let client = client_of(stores);
    client.create(&key("packs/00/a"), body("x")).unwrap();
    let queued = || client.store().replicas().unwrap().replica_set().members()[1].queue.len();
    assert_eq!(queued(), 1);
    client.with_replicas(|set| set.await_background_writes(Duration::from_secs(5))).unwrap();
    assert_eq!((queued(), memories[1].len()), (0, 1));
}

#[test]
fn a_replica_that_has_fallen_silent_is_waited_for_once() {
    let (_, mut stores) = memories(3);
    slow_down(&mut stores[0], 50);
    slow_down(&mut stores[1], 60_000);
    // With the default limits, a write to the silent one stays open for a minute.
    let set = ReplicatedStore::new(opened(stores), ReplicaSetOptions::default(), None).unwrap();
    let client = Client::new(Arc::new(set)).unwrap();
    let time = |n: u32| {
        let began = Instant::now();
        client.create(&key(&format!("packs/00/{n}")), body("x")).unwrap();
        began.elapsed()
    };
    let first = time(0);
    let later = (1..4).map(time).min().unwrap();
    assert!(later * 2 < first, "{first:?}, then {later:?}");
    let began = Instant::now();
    client.with_replicas(|set| set.await_background_writes(Duration::from_secs(50))).unwrap();
    assert!(began.elapsed() < Duration::from_secs(45), "{:?}", began.elapsed());
}

#[test]
fn a_bucket_that_is_behind_and_silent_is_left_out_unless_the_quorum_needs_it() {
    for (count, url, is_silent, is_behind, stays) in [
        (3, "s3://bucket", true, true, false),
        (3, "s3://bucket", false, true, true),
        (3, "s3://bucket", true, false, true),
        (2, "s3://bucket", true, true, true),
        (3, "sftp://host/disk", true, true, true),
    ] {
        let (_, mut stores) = memories(count);
        if is_silent {
            slow_down(&mut stores[1], 600_000);
        }
        let mut replicas = opened(stores);
        replicas[1].spec.url = url.into();
        let client = Client::new(Arc::new(ReplicatedStore::new(replicas, quick(), None).unwrap())).unwrap();
        let set = client.store().replicas().unwrap().replica_set();
        let member = &set.members()[1];
        if is_behind {
            set.record_missed(member, &key("packs/00/a"), MissedOperation::Put);
        }
        client.with_replicas(|set| set.exclude_unresponsive()).unwrap();
        assert_eq!(member.store().is_some(), stays, "{count} {url} {is_silent} {is_behind}");
        if !stays {
            client.create(&key("packs/00/b"), body("x")).unwrap();
            assert_eq!((member.queue.len(), set.state().replicas[1].state), (2, "down"));
        }
    }
}

#[test]
fn a_write_without_its_quorum_is_not_acknowledged() {
    let (memories, mut stores) = memories(3);
    for n in [1, 2] {
        stores[n] = failing(Arc::clone(&stores[n]));
    }
    let client = client_of(stores);
    for name in ["packs/00/a", "snapshots/h/s", "gc/state"] {
        let error = client.create(&key(name), body("x")).unwrap_err();
        assert!(matches!(error, StoreError::Quorum { .. }), "{name}: {error:?}");
        assert!(error.to_string().contains("r1"), "{error}");
    }
    assert_eq!(memories[1].len() + memories[2].len(), 0);
}

#[test]
fn a_decision_that_failed_takes_no_effect_later() {
    let (memories, stores) = memories(3);
    let name = key("decisions/d");
    let faulty = |n: usize, fault| {
        let plan = FaultPlan::new(0).nth(0, fault).nth(1, Fault::Fail);
        Arc::new(FaultyStore::new(Arc::clone(&stores[n]), plan)) as Arc<dyn Store>
    };
    let lost = faulty(1, Fault::LoseAcknowledgement);
    let client = client_of(vec![Arc::clone(&stores[0]), lost, faulty(2, Fault::Fail)]);
    assert!(matches!(client.create(&name, body("x")), Err(StoreError::Quorum { .. })));
    assert_eq!(memories.iter().map(MemoryStore::len).collect::<Vec<_>>(), [0, 1, 0]);
    assert!(client.list("").unwrap().is_empty(), "it is hidden where it cannot be deleted yet");
    assert_eq!(drain(&client), 0);
    assert!(memories[1].is_empty());
    client.create(&name, body("x")).unwrap();
    assert_eq!(drain(&client), 0);
    assert_eq!(memories.iter().map(MemoryStore::len).collect::<Vec<_>>(), [1, 1, 1]);
}

#[test]
fn a_decision_that_cannot_be_written_anew_stays_in_force() {
    let (memories, stores) = memories(3);
    let name = key("decisions/d");
    client_of(stores.clone()).create(&name, body("x")).unwrap();
    let dead = [1, 2].map(|n| failing(Arc::clone(&stores[n])));
    let client = client_of([&stores[..1], &dead[..]].concat());
    assert!(matches!(client.put(&name, body("x")), Err(StoreError::Quorum { .. })));
    assert_eq!(memories.iter().map(MemoryStore::len).collect::<Vec<_>>(), [1, 1, 1]);
}

#[test]
fn a_create_succeeds_although_another_machine_has_copied_the_object_ahead_of_it() {
    for (copied, is_stored) in [("own", true), ("other", false)] {
        let (memories, mut stores) = memories(3);
        stores[2] = failing(stores[2].clone());
        memories[1].blocking_create(&key("index/a"), &body(copied)).unwrap();
        assert_eq!(client_of(stores).create(&key("index/a"), body("own")).is_ok(), is_stored);
        assert_eq!(memories[0].len(), usize::from(is_stored));
    }
}
