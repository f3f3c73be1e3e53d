//! Writers that see different replicas, at the same key.

use super::*;

/// Clients of hosts that each see only some of the same replicas, as `views` say.
fn hosts(stores: &[Arc<dyn Store>], views: &[Vec<bool>]) -> Vec<Client> {
    let seen = |view: &Vec<bool>| {
        let one = |(store, sees): (&Arc<dyn Store>, &bool)| match sees {
            true => Arc::clone(store),
            false => failing(Arc::clone(store)),
        };
        client_of(stores.iter().zip(view).map(one).collect())
    };
    views.iter().map(seen).collect()
}

#[test]
fn writers_that_see_different_replicas_never_both_win_a_contested_key() {
    let mut won_rounds = 0;
    for round in 0..300u64 {
        let count = [2, 3, 3, 4, 5][(round % 5) as usize];
        let (memories, stores) = memories(count);
        let random = |n: u64| mix(round * 1000 + n);
        let views: Vec<Vec<bool>> = (0..3u64)
            .map(|host| (0..count as u64).map(|n| random(host * 16 + n) & 7 > 2).collect())
            .collect();
        let contested = key("runbooks/r/00000001");
        let clients = hosts(&stores, &views);
        let results: Vec<_> = thread::scope(|scope| {
            let write = |(n, client): (usize, &Client)| {
                let (client, contested) = (client.clone(), &contested);
                scope.spawn(move || client.create(contested, body(&format!("host {n}"))))
            };
            let threads: Vec<_> = clients.iter().enumerate().map(write).collect();
            threads.into_iter().map(|one| one.join().unwrap()).collect()
        });
        let winners: Vec<usize> = (0..3).filter(|n| results[*n].is_ok()).collect();
        assert!(winners.len() <= 1, "round {round}: {views:?} {results:?}");
        // Everybody who comes later, and sees everything, finds the winner's body.
        let later = client_of(stores);
        if let Some(winner) = winners.first() {
            won_rounds += 1;
            let wanted = body(&format!("host {winner}"));
            assert_eq!(later.get(&contested).unwrap(), wanted, "round {round}");
            let again = later.create(&contested, body("late"));
            assert!(matches!(again, Err(StoreError::AlreadyExists { .. })), "{again:?}");
            for (client, result) in clients.iter().zip(&results) {
                if matches!(result, Err(StoreError::AlreadyExists { .. })) {
                    assert!(client.get(&contested).is_ok_and(|found| found == wanted));
                }
            }
            assert_eq!(drain(&later), 0);
            let healed = memories.iter().filter(|one| one.blocking_get(&contested, 99).is_ok()).count();
            assert!(healed > count / 2);
        }
    }
    assert!(won_rounds > 100, "{won_rounds}");
}

#[test]
fn a_replica_that_stalls_holds_up_no_delete_and_is_brought_up_to_date_later() {
    let (memories, mut stores) = memories(3);
    let slow = slow_down(&mut stores[2], 0);
    let set = ReplicatedStore::new(opened(stores), ReplicaSetOptions::default(), None).unwrap();
    let client = Client::new(Arc::new(set)).unwrap();
    client.create(&key("packs/00/a"), body("3")).unwrap();
    slow.set_round_trip(60_000);
    let began = Instant::now();
    client.delete(&key("packs/00/a")).unwrap();
    assert!(began.elapsed() < Duration::from_secs(50), "{:?}", began.elapsed());
    slow.set_round_trip(0);
    assert_eq!(drain(&client), 0);
    assert!(memories[2].is_empty());
}

#[test]
fn a_listing_gives_up_a_mirror_that_hangs_and_waits_for_one_that_is_slow() {
    use crate::store::replicas::spec::{ReplicaRole, ReplicaTimeouts};

    for (round_trip, is_listed) in [(1200, true), (600_000, false)] {
        let (_, mut stores) = memories(2);
        slow_down(&mut stores[1], round_trip);
        let mut replicas = opened(stores);
        replicas[1].spec.role = ReplicaRole::Mirror;
        let timeouts = ReplicaTimeouts { read_timeout: Duration::from_secs(2), ..Default::default() };
        let set = ReplicatedStore::new(replicas, ReplicaSetOptions { timeouts, ..Default::default() }, None);
        let client = Client::new(Arc::new(set.unwrap())).unwrap();
        let listed = client.with_replicas(|set| set.members()[1].list("")).unwrap();
        assert_eq!((listed.is_ok(), client.replica_members()[1].store().is_some()), (is_listed, is_listed));
    }
}
