//! Moments at which a collector and others meet, played one by one.

use std::collections::HashSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::base::ids::{ChunkKind, PackName};
use crate::base::monitor::{Interrupt, NullMonitor};
use crate::base::time::Clock as _;
use crate::maintain::collect::mark::{MarkOptions, MarkResult, mark};
use crate::maintain::collect::repack::repack;
use crate::maintain::collect::tests::replicas::Replica;
use crate::maintain::collect::tests::world::{World, bytes_of};
use crate::maintain::retention::groups::group;
use crate::maintain::retention::{RetentionDecision, RetentionPolicy};
use crate::pack::reader::chunk_id;
use crate::repo::open::load_index::IndexAndPacks;
use crate::repo::snapshot::listing;
use crate::repo::snapshot::session::SessionError;
use crate::repo::validity::epoch::Epoch;
use crate::repo::validity::epoch_store;
use crate::repo::validity::visible::Visibility;
use crate::store::BlockingStore as _;
use crate::store::client::Client;

#[test]
fn packs_that_are_deleted_while_a_backup_begins_are_not_called_lost() {
    let world = World::new();
    let old = world.back_up(&world.plain(), &[1]).unwrap();
    world.back_up(&world.plain(), &[2]).unwrap();
    // This machine has read the segments, so it asks for none that is gone.
    world.plain().begin_session("host", world.clock.now()).unwrap().0.abandon();
    let index = Arc::new(Mutex::new(Some(world.store.blocking_list("index/").unwrap())));
    world.forget(&world.plain(), old.id).unwrap();
    let elsewhere = world.repository("elsewhere", world.client());
    assert_eq!(world.collect(&elsewhere, Duration::ZERO).unwrap().packs_deleted, 2);
    let late = Replica { store: world.store.clone(), old_index: Arc::clone(&index), ..Replica::default() };
    let repository = world.repository("plain", Client::new(Arc::new(late)).unwrap());
    let (_, _, lost) = repository.begin_session("host", world.clock.now()).unwrap();
    assert!(index.lock().unwrap().is_none());
    assert_eq!(lost, []);
    // One that nobody has collected is.
    let pack = world.store.blocking_list("packs/").unwrap().swap_remove(0);
    world.store.blocking_delete(&pack.key).unwrap();
    assert_eq!(world.plain().begin_session("host", world.clock.now()).unwrap().2.len(), 1);
}

#[test]
fn a_snapshot_that_may_not_count_pushes_out_no_other() {
    let world = World::new();
    let repository = world.plain();
    let (client, keyring) = (repository.client(), repository.keyring());
    let unwanted = world.back_up(&repository, &[1]).unwrap();
    let good = [world.back_up(&repository, &[2]).unwrap().id, world.back_up(&repository, &[3]).unwrap().id];
    world.forget(&repository, unwanted.id).unwrap();
    world.collect(&repository, Duration::ZERO).unwrap();
    let running = repository.clone().begin_session("host", world.clock.now()).unwrap();
    // Another collection comes as far as it can before it looks at the snapshots again.
    let write = |change: &dyn Fn(Epoch) -> Epoch| {
        let newest = epoch_store::newest(client, keyring).unwrap();
        let next = epoch_store::successor(&newest, "there", world.clock.now());
        assert!(epoch_store::write(client, keyring, &change(next)).unwrap());
    };
    let nothing = epoch_store::write_list(client, 1000, vec![]).unwrap();
    write(&|epoch| epoch.condemn(nothing));
    write(&|epoch| epoch.raise_floor());
    let overtaken = running.0.id();
    let error = world.finish(running.0, &running.1, &[3]).unwrap_err();
    assert!(matches!(error, SessionError::InvalidatedByPrune), "{error}");
    let listed = listing::list(client, keyring).unwrap();
    let listed: Vec<_> = listed.into_iter().map(|entry| entry.snapshot.unwrap()).collect();
    assert_eq!(listed.last().unwrap().id, overtaken, "readers are shown it for now");
    let groups = group(listed, &Visibility::read_gc_state(client, keyring).unwrap(), repository.id());
    let policy = RetentionPolicy { last: Some(1), ..RetentionPolicy::default() };
    let verdicts = groups[0].evaluate(&policy, &HashSet::new(), None, world.clock.now());
    let fates: Vec<_> =
        verdicts.iter().map(|RetentionDecision { id, is_forgotten, .. }| (*id, *is_forgotten)).collect();
    assert_eq!(fates, [(good[0], true), (good[1], false), (overtaken, false)]);
}

#[test]
fn what_was_written_anew_twice_is_not_written_a_third_time() {
    let world = World::new();
    let repository = world.plain();
    let snapshot = world.back_up(&repository, &[1, 2, 3]).unwrap();
    let id_of = |content| chunk_id(&world.keyring().chunk_key(ChunkKind::Data), &bytes_of(content));
    let look = |going: &HashSet<PackName>| -> (IndexAndPacks, MarkResult) {
        let survey = repository.clone().load_for_prune(&HashSet::new()).unwrap();
        let choice = MarkOptions {
            condemned: going,
            doomed: &HashSet::new(),
            revoked: HashSet::new(),
            previous_result: None,
            newest_snapshots: None,
        };
        let marked =
            mark(&survey, std::slice::from_ref(&snapshot), &choice, &NullMonitor, &Interrupt::default());
        (survey, marked.unwrap())
    };
    let packs_of = |content| -> HashSet<PackName> {
        let (survey, _) = look(&HashSet::new());
        let mut found = Vec::new();
        survey.indexed.index().all_locations().unwrap().find(&id_of(content), &mut found).unwrap();
        found.iter().map(|place| place.location.pack).collect()
    };
    let write_anew = |(survey, marked): &(IndexAndPacks, MarkResult), packs: &HashSet<PackName>| {
        repack(survey, marked, (packs, packs), &NullMonitor, &Interrupt::default(), &|| false).unwrap();
    };
    let old = [1, 2, 3].map(packs_of);
    let before = look(&HashSet::new());
    repack(&before.0, &before.1, (&old[0], &old[0]), &NullMonitor, &Interrupt::default(), &|| true).unwrap();
    assert_eq!(packs_of(1), old[0], "nothing is copied once the time is up");
    // Two collectors that know nothing of each other.
    write_anew(&before, &(&old[0] | &old[1]));
    write_anew(&before, &(&old[1] | &old[2]));
    let first = &packs_of(1) - &old[0];
    let going = old.iter().flatten().copied().collect();
    write_anew(&look(&going), &(&going | &first));
    assert_eq!([1, 2, 3].map(|content| packs_of(content).len()), [3, 3, 2]);
}
