//! Reads of a set of replicas: going on elsewhere, hedges, what stalls, and large reads in pieces.

use super::*;

#[test]
fn reads_go_on_elsewhere_and_what_is_missing_is_queued() {
    let (memories, stores) = memories(3);
    let client = client_of(stores);
    for n in 0..30 {
        client.create(&key(&format!("packs/00/{n}")), body("0123456789")).unwrap();
        memories[n % 3].blocking_delete(&key(&format!("packs/00/{n}"))).unwrap();
    }
    for n in 0..30 {
        let key = key(&format!("packs/00/{n}"));
        assert_eq!(client.get_range(&key, 2..5).unwrap(), body("234"));
        assert_eq!(client.get(&key).unwrap().len(), 10);
        assert_eq!(client.stat(&key).unwrap().size, 10);
    }
    assert_eq!(drain(&client), 0);
    assert!(memories.iter().map(MemoryStore::len).sum::<usize>() > 60);
}

#[test]
fn what_does_not_verify_is_read_elsewhere_next_and_who_returns_damage_is_left() {
    let (_, mut stores) = memories(3);
    let good = body(&"good".repeat(100));
    let names: Vec<ObjectKey> = (0..60).map(|n| key(&format!("packs/00/{n}"))).collect();
    let whole = client_of(stores.clone());
    names.iter().for_each(|name| whole.create(name, good.clone()).unwrap());
    let plan = FaultPlan::new(0).from(0, Fault::FlipBit).only(StoreOperation::GetRange);
    let plan = plan.from(0, Fault::FlipBit).only(StoreOperation::Get);
    stores[0] = Arc::new(FaultyStore::new(Arc::clone(&stores[0]), plan));
    let mut replicas = opened(stores);
    replicas[0].spec.weight = 1000;
    let client = Client::new(Arc::new(ReplicatedStore::new(replicas, quick(), None).unwrap())).unwrap();
    let members = client.store().replicas().unwrap().replica_set().members();
    let mut damaged = 0;
    let is_good = |copy: &Bytes| *copy == good;
    for name in names.iter().take_while(|_| members[0].state() == BreakerState::Closed) {
        let reads = (1..=3).find(|_| {
            let is_right = is_good(&client.get_range(name, 0..good.len() as u64).unwrap());
            if !is_right {
                client.mark_suspect(name);
            }
            is_right
        });
        if reads.unwrap_or_else(|| panic!("nobody has {name} undamaged")) > 1 {
            damaged += 1;
            client.read_repair(name, 1000, &is_good).unwrap();
        }
    }
    assert_eq!((damaged, members[0].state()), (3, BreakerState::Open));
    assert!(members[1..].iter().all(|member| member.state() == BreakerState::Closed));
}

#[test]
fn slow_reads_are_hedged_within_the_budget() {
    let (_, mut stores) = memories(2);
    let slow = slow_down(&mut stores[0], 0);
    let mut replicas = opened(stores);
    replicas[0].spec.weight = 1000;
    let client = Client::new(Arc::new(ReplicatedStore::new(replicas, quick(), None).unwrap())).unwrap();
    client.create(&key("packs/00/a"), body("0123456789")).unwrap();
    let read = || client.get_range(&key("packs/00/a"), 0..10).unwrap();
    let hedged = || client.replica_state().unwrap().hedged_reads;
    for _ in 0..200 {
        read();
    }
    slow.set_round_trip(600);
    let before = hedged();
    for _ in 0..6 {
        read();
    }
    assert!(hedged() > before);

    assert!(hedged() * 100 <= 206 * 3);
}

#[test]
fn reads_leave_a_replica_that_stalls_and_come_back_to_it() {
    let (_, mut stores) = memories(3);
    let slow = slow_down(&mut stores[0], 0);
    let client = client_of(stores);
    for n in 0..60 {
        client.create(&key(&format!("packs/00/{n}")), body("0123456789")).unwrap();
    }
    let began = Instant::now();
    slow.set_round_trip(60_000);
    for n in 0..60 {
        assert_eq!(client.get_range(&key(&format!("packs/00/{n}")), 0..4).unwrap(), body("0123"));
    }
    client.list("packs/").unwrap();
    assert!(began.elapsed() < Duration::from_secs(50), "{:?}", began.elapsed());
    slow.set_round_trip(0);
    // The breaker lets a trial through after a while, and then everything.
    let member = &client.store().replicas().unwrap().replica_set().members()[0];
    let deadline = Instant::now() + Duration::from_secs(30);
    while member.state() != BreakerState::Closed && Instant::now() < deadline {
        client.get_range(&key("packs/00/1"), 0..4).unwrap();
        thread::sleep(Duration::from_millis(20));
    }
    assert_eq!(member.state(), BreakerState::Closed);
}

#[test]
fn a_replica_that_stands_still_from_the_start_does_not_hold_up_large_reads() {
    let (_, mut stores) = memories(3);
    let slow = slow_down(&mut stores[2], 0);
    let large = Bytes::from(vec![7; 6 << 20]);
    client_of(stores.clone()).create(&key("packs/00/a"), large.clone()).unwrap();
    slow.set_round_trip(600_000);
    let client = client_of(stores);
    let began = Instant::now();
    for _ in 0..6 {
        assert_eq!(client.get_range(&key("packs/00/a"), 0..large.len() as u64).unwrap(), large);
    }
    // By the slowest transfer alone it would be waited for one and a half minutes, each time.
    assert!(began.elapsed() < Duration::from_secs(80), "{:?}", began.elapsed());
}

/// Bytes that are different everywhere.
fn long(bytes: u64) -> Bytes {
    (0..bytes).map(|n| (n.wrapping_mul(0x9e37_79b9) >> 13) as u8).collect::<Vec<u8>>().into()
}

#[test]
fn a_large_read_in_pieces_is_what_it_would_be_in_one_whatever_becomes_of_a_replica() {
    let (memories, stores) = memories(3);
    let whole = long(5 * PIECE_BYTES + 12_345);
    let name = key("packs/10/a");
    let client = client_of(stores.clone());
    client.create(&name, whole.clone()).unwrap();
    let end = whole.len() as u64;
    let ranges =
        [0..end, 1..end, 7..7 + 2 * PIECE_BYTES, PIECE_BYTES - 1..end - 1, 5..5 + 2 * PIECE_BYTES - 1];
    let assert_reads = |client: &Client| {
        for range in ranges.clone() {
            let expected = whole.slice(range.start as usize..range.end as usize);
            assert!(client.get_range(&name, range.clone()).unwrap() == expected, "{range:?}");
        }
        for range in [0..end + 1, end - PIECE_BYTES..end + PIECE_BYTES, 0..u64::MAX] {
            let read = client.get_range(&name, range.clone());
            assert!(matches!(read, Err(StoreError::ShortRead { .. })), "{range:?}: {read:?}");
        }
    };
    assert_reads(&client);
    // One is dead, one fails now and then.
    let plan = FaultPlan::new(5).chance(0.3, Fault::Fail);
    let flaky = Arc::new(FaultyStore::new(stores[1].clone(), plan)) as Arc<dyn Store>;
    assert_reads(&client_of(vec![failing(stores[0].clone()), flaky, stores[2].clone()]));
    // One has lost it, and one has it cut off.
    memories[0].blocking_delete(&name).unwrap();
    memories[1].overwrite(&name, whole.slice(..1000));
    let client = client_of(stores);
    for range in ranges {
        let expected = whole.slice(range.start as usize..range.end as usize);
        assert!(client.get_range(&name, range.clone()).unwrap() == expected, "{range:?}");
    }
}

#[test]
fn an_object_that_a_large_read_finds_missing_is_missed_once_whatever_its_pieces() {
    let (memories, stores) = memories(3);
    let directory = tempfile::tempdir().unwrap();
    let mut replicas = opened(stores);
    replicas[0].spec.weight = 1000;
    let set = ReplicatedStore::new(replicas, quick(), Some(directory.path())).unwrap();
    let client = Client::new(Arc::new(set.clone())).unwrap();
    let name = key("packs/10/a");
    let whole = long(8 * PIECE_BYTES);
    client.create(&name, whole.clone()).unwrap();
    memories[0].blocking_delete(&name).unwrap();
    for _ in 0..2 {
        assert!(client.get_range(&name, 0..8 * PIECE_BYTES).unwrap() == whole);
    }
    assert_eq!(set.replica_set().members()[0].missed_count.load(Ordering::SeqCst), 1);
    let journal = std::fs::read_to_string(directory.path().join("r0.queue")).unwrap();
    assert_eq!(journal.matches("put ").count(), 1, "{journal}");
}

#[test]
fn only_large_reads_come_in_pieces() {
    let set = set_of(memories(3).1);
    assert!(set.replica_set().should_split(&(0..4 * PIECE_BYTES)));
    assert!(!set.replica_set().should_split(&(0..PIECE_BYTES)));
}

#[test]
fn large_reads_come_from_all_replicas_at_once_in_proportion_to_their_speed() {
    // Mebibytes a second.
    let speeds = [32u64, 16, 8];
    let (memories, _) = memories(3);
    let (size, packs) = (24 << 20, 8u64);
    for n in 0..packs {
        let body = long(size);
        for memory in &memories {
            memory.blocking_create(&key(&format!("packs/10/{n}")), &body).unwrap();
        }
    }
    let delayed: Vec<DelayedStore> = memories
        .iter()
        .zip(speeds)
        .map(|(memory, speed)| {
            let latency =
                Latency { round_trip: Duration::from_millis(5), bytes_per_second: Some(speed << 20) };
            DelayedStore::new(Arc::new(memory.clone()), latency)
        })
        .collect();
    let client = client_of(delayed.iter().map(|one| Arc::new(one.clone()) as Arc<dyn Store>).collect());
    let began = Instant::now();
    // Several packs at once, as a restore asks for them.
    thread::scope(|scope| {
        for thread in 0..4 {
            let client = &client;
            scope.spawn(move || {
                for n in (thread..packs).step_by(4) {
                    let read = client.get_range(&key(&format!("packs/10/{n}")), 0..size).unwrap();
                    assert_eq!(read.len() as u64, size);
                }
            });
        }
    });
    let took = began.elapsed().as_secs_f64();
    let received: Vec<u64> = delayed.iter().map(|one| one.received_bytes()).collect();
    let all: u64 = received.iter().sum();
    // Pieces that are dealt out before anything is known go evenly, and a few reads are hedged.
    let unknown = PIECE_BYTES * PIECES_PER_REPLICA as u64;
    assert!(all < size * packs * 106 / 100 + unknown, "{received:?}");
    let fair = |n: usize| size * packs * speeds[n] / speeds.iter().sum::<u64>();
    for n in 0..3 {
        let bounds = fair(n).saturating_sub(unknown * 2)..=fair(n) + unknown * 2;
        assert!(bounds.contains(&received[n]), "{received:?}, of {n} {bounds:?}");
    }
    // How long it takes depends on what else the machine does; that all three work is what makes it short.
    let alone = (size * packs) as f64 / (speeds[0] << 20) as f64;
    println!("{received:?} bytes at {speeds:?} MiB/s in {took:.2} s; {alone:.2} s from the fastest alone");
}
