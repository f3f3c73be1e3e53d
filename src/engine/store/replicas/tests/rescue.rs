//! Good copies in the place of bad ones.

use super::*;

#[test]
fn a_bad_copy_is_found_passed_over_and_replaced() {
    let (memories, stores) = memories(3);
    let client = client_of(stores);
    let name = key("packs/00/a");
    client.create(&name, body("good")).unwrap();
    memories[0].overwrite(&name, body("evil"));
    memories[2].blocking_delete(&name).unwrap();
    let found = client.read_repair(&name, 100, &|copy| *copy == body("good"));
    assert_eq!(found, Some(RepairedObject { body: body("good"), is_on_all_replicas: true }));
    for memory in &memories {
        assert_eq!(memory.blocking_get(&name, 9).unwrap(), body("good"));
    }
    assert_eq!(client.read_repair(&name, 100, &|_| false), None);
    let state = client.store().replicas().unwrap().replica_set().state();
    assert_eq!(state.replicas.iter().map(|one| one.repaired_objects).collect::<Vec<_>>(), [1, 0, 1]);
}

#[test]
fn what_was_brought_back_is_everywhere_only_if_every_replica_has_it() {
    let (_, mut stores) = memories(3);
    let name = key("packs/00/a");
    client_of(stores.clone()).create(&name, body("good")).unwrap();
    stores[1] = failing(Arc::clone(&stores[1]));
    let found = client_of(stores).read_repair(&name, 100, &|copy| *copy == body("good"));
    assert_eq!(found, Some(RepairedObject { body: body("good"), is_on_all_replicas: false }));
}

#[test]
fn healing_looks_at_every_copy_of_a_replica_that_is_left_alone_for_its_damage() {
    let (memories, stores) = memories(3);
    let client = client_of(stores);
    let names: Vec<ObjectKey> = (0..9).map(|n| key(&format!("packs/00/{n}"))).collect();
    for name in &names {
        client.create(name, body("good")).unwrap();
        memories[0].overwrite(name, body("evil"));
    }
    let set = client.store().replicas().unwrap().replica_set();
    names.iter().take(3).for_each(|name| set.members()[0].record_damage(name));
    assert_eq!(set.members()[0].state(), BreakerState::Open);
    for name in &names {
        let found = client.repair_copies(name, 100, &|copy| *copy == body("good"));
        assert_eq!(found, Some(RepairedObject { body: body("good"), is_on_all_replicas: true }));
        assert_eq!(memories[0].blocking_get(name, 9).unwrap(), body("good"));
    }
}

#[test]
fn the_only_good_copy_is_taken_from_a_replica_that_is_left_alone() {
    let (memories, stores) = memories(3);
    let (client, name) = (client_of(stores), key("packs/00/a"));
    client.create(&name, body("good")).unwrap();
    for memory in &memories[1..] {
        memory.overwrite(&name, body("evil"));
    }
    let member = &client.store().replicas().unwrap().replica_set().members()[0];
    (0..3).for_each(|n| member.record_damage(&key(&format!("packs/01/{n}"))));
    assert_eq!(member.state(), BreakerState::Open);
    let found = client.read_repair(&name, 100, &|copy| *copy == body("good"));
    assert_eq!(found, Some(RepairedObject { body: body("good"), is_on_all_replicas: true }));
    assert_eq!(memories[2].blocking_get(&name, 9).unwrap(), body("good"));
}

#[test]
fn a_damaged_pack_that_could_not_be_replaced_stays_queued() {
    let (memories, stores) = memories(2);
    let (client, name) = (client_of(stores), key("packs/00/a"));
    client.create(&name, body("good")).unwrap();
    memories[1].overwrite(&name, body("evil"));
    let set = client.store().replicas().unwrap().replica_set();
    set.record_missed(&set.members()[1], &name, MissedOperation::Put);
    assert_eq!(drain(&client), 1, "which of the two is good is not known");
    client.read_repair(&name, 100, &|copy| *copy == body("good")).unwrap();
    assert_eq!(drain(&client), 0);
}

#[test]
fn where_valid_copies_differ_a_damaged_one_is_not_given_to_either() {
    let (memories, stores) = memories(3);
    let client = client_of(stores);
    let name = key("snapshots/h/s");
    for (memory, text) in memories.iter().zip(["damaged", "valid fence", "valid snapshot"]) {
        memory.blocking_create(&name, &body(text)).unwrap();
    }
    let found = client.read_repair(&name, 100, &|copy| copy.starts_with(b"valid"));
    assert_eq!(found, Some(RepairedObject { body: body("valid fence"), is_on_all_replicas: false }));
    let texts: Vec<Bytes> = memories.iter().map(|one| one.blocking_get(&name, 99).unwrap()).collect();
    assert_eq!(texts, [body("damaged"), body("valid fence"), body("valid snapshot")]);
}

#[test]
fn what_only_a_replica_that_returns_damage_has_is_still_listed() {
    let (memories, stores) = memories(2);
    let (client, name) = (client_of(stores), key("snapshots/h/s"));
    client.create(&name, body("s")).unwrap();
    memories[1].blocking_delete(&name).unwrap();
    let member = &client.store().replicas().unwrap().replica_set().members()[0];
    (0..3).for_each(|n| member.record_damage(&key(&format!("index/{n}"))));
    assert_eq!(member.state(), BreakerState::Open);
    assert_eq!(client.list("snapshots/").unwrap().len(), 1);
    assert_eq!(client.get(&name).unwrap(), body("s"));
}
