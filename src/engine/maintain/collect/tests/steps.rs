//! One collection after the other, without anybody in between.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::PackName;
use crate::base::time::Clock as _;
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::report::CollectOutcome;
use crate::maintain::collect::tests::world::World;
use crate::pack::reader::pack_name;
use crate::repo::open::OpenError;
use crate::repo::read::damage::{self, BadPack, KnownDamage};
use crate::repo::snapshot::session::SessionError;
use crate::repo::snapshot::{Snapshot, listing};
use crate::repo::validity::decisions::{self, DecisionKind, Decisions};
use crate::repo::validity::epoch_store;
use crate::repo::validity::visible::{UndeleteOutcome, Visibility};
use crate::store::BlockingStore as _;

const PATIENT: Duration = Duration::from_secs(1 << 40);
const IMPATIENT: Duration = Duration::ZERO;

#[test]
fn what_only_a_forgotten_snapshot_needs_goes_and_all_else_stays() {
    let world = World::new();
    let repository = world.plain();
    let old = world.back_up(&repository, &[1, 2]).unwrap();
    let new = world.back_up(&repository, &[2, 3]).unwrap();
    assert_eq!(world.collect(&repository, PATIENT).unwrap().packs_deleted, 0);
    let recorded = world.count("epochs/");
    world.collect(&repository, PATIENT).unwrap();
    assert_eq!(world.count("epochs/"), recorded, "without garbage or new snapshots, nothing is written");
    world.forget(&repository, old.id).unwrap();
    let report = world.collect(&repository, PATIENT).unwrap();
    assert_eq!((report.ending, report.packs_deleted, report.snapshots_deleted), (CollectOutcome::Done, 2, 1));
    let left = listing::list_all(&world.client(), world.keyring()).unwrap();
    assert_eq!(left.iter().map(|entry| entry.id).collect::<Vec<_>>(), [new.id]);
    assert!(world.is_whole(&new.id));
    assert_eq!(world.count("decisions/"), 0, "a decision about what is gone goes too");
    // No segment names what is gone.
    let survey = repository.clone().load_index().unwrap();
    assert_eq!(survey.index().described_packs().len(), world.count("packs/"));
    assert_eq!(world.collect(&repository, PATIENT).unwrap().segments_deleted, 0);
}

#[test]
fn a_collection_waits_for_a_running_backup_and_the_next_one_goes_on() {
    let world = World::new();
    let repository = world.plain();
    let old = world.back_up(&repository, &[1]).unwrap();
    let running = repository.clone().begin_session("host", world.clock.now()).unwrap();
    world.forget(&repository, old.id).unwrap();
    let report = world.collect(&repository, PATIENT).unwrap();
    assert_eq!((report.ending, report.waits_for), (CollectOutcome::Waits, vec!["host".to_owned()]));
    // It relies on what was condemned meanwhile, and counts all the same.
    let new = world.finish(running.0, &running.1, &[1]).unwrap();
    let report = world.collect(&repository, PATIENT).unwrap();
    assert_eq!((report.ending, report.packs_deleted), (CollectOutcome::Done, 0));
    assert!(world.is_whole(&new.id));
}

#[test]
fn the_last_snapshot_forgotten_during_a_collection_leaves_no_data_without_a_record() {
    let world = World::new();
    let repository = world.plain();
    let [old, last] = [1, 2].map(|content| world.back_up(&repository, &[content]).unwrap());
    let running = repository.clone().begin_session("host", world.clock.now()).unwrap();
    world.forget(&repository, old.id).unwrap();
    assert_eq!(world.collect(&repository, PATIENT).unwrap().ending, CollectOutcome::Waits);
    running.0.abandon();
    world.forget(&repository, last.id).unwrap();
    // Only the packs of the old snapshot were condemned, and a later backup holds up the next round.
    let later = repository.clone().begin_session("host", world.clock.now()).unwrap();
    assert_eq!(world.collect(&repository, PATIENT).unwrap().packs_deleted, 2);
    later.0.abandon();
    assert!(
        world.count("snapshots/") > 0 && listing::list(&world.client(), world.keyring()).unwrap().is_empty()
    );
    assert_eq!(world.collect(&repository, PATIENT).unwrap().ending, CollectOutcome::Done);
    assert_eq!((world.count("packs/"), world.count("snapshots/")), (0, 0));
}

#[test]
fn a_backup_that_was_overtaken_is_not_acknowledged_and_never_shown() {
    let world = World::new();
    let repository = world.plain();
    let old = world.back_up(&repository, &[1]).unwrap();
    let running = repository.clone().begin_session("host", world.clock.now()).unwrap();
    world.forget(&repository, old.id).unwrap();
    assert_eq!(world.collect(&repository, IMPATIENT).unwrap().packs_deleted, 2);
    let error = world.finish(running.0, &running.1, &[1]).unwrap_err();
    assert!(matches!(error, SessionError::InvalidatedByPrune), "{error}");
    assert!(listing::list(&world.client(), world.keyring()).unwrap().is_empty());
    // It starts over, and stores what was deleted.
    let again = world.back_up(&repository, &[1]).unwrap();
    assert!(world.is_whole(&again.id));
    world.collect(&repository, IMPATIENT).unwrap();
    assert_eq!(world.count("snapshots/"), 1, "what never counted is cleared away");
}

#[test]
fn what_is_taken_back_before_the_end_of_a_collection_is_kept() {
    let world = World::new();
    let repository = world.plain();
    let (client, keyring) = (world.client(), world.keyring());
    let old = world.back_up(&repository, &[1]).unwrap();
    let _running = repository.clone().begin_session("host", world.clock.now()).unwrap();
    world.forget(&repository, old.id).unwrap();
    assert_eq!(world.collect(&repository, PATIENT).unwrap().ending, CollectOutcome::Waits);
    let decisions = Decisions::read(&client, keyring).unwrap();
    decisions::write_decision(&client, keyring, decisions.undo(DecisionKind::Forget, &[old.id]), old.time)
        .unwrap();
    let answer = || Visibility::read(&client, keyring).unwrap().undelete_outcome(&old);
    assert_eq!(answer(), UndeleteOutcome::Undecided);
    assert_eq!(world.collect(&repository, IMPATIENT).unwrap().packs_deleted, 0);
    assert_eq!(answer(), UndeleteOutcome::Restored);
    assert_eq!(listing::list(&client, keyring).unwrap().len(), 1);
}

#[test]
fn nothing_is_collected_while_something_that_a_snapshot_needs_is_missing() {
    for prefix in ["packs/", "index/"] {
        let world = World::new();
        let repository = world.plain();
        let old = world.back_up(&repository, &[1]).unwrap();
        world.back_up(&repository, &[2]).unwrap();
        world.forget(&repository, old.id).unwrap();
        let lost = world.store.blocking_list(prefix).unwrap();
        // One of the second backup's: the first two are not needed any more, in whichever order they stand.
        for meta in &lost {
            let body = world.store.blocking_get(&meta.key, u64::MAX).unwrap();
            world.store.blocking_delete(&meta.key).unwrap();
            let before = world.count("packs/");
            if let Err(error) = world.collect(&repository, IMPATIENT) {
                assert_eq!(error.kind(), ErrorKind::Damage, "{error}");
                assert_eq!(world.count("packs/"), before);
                world.store.overwrite(&meta.key, body);
                continue;
            }
            // It was garbage: nothing else went.
            assert_eq!(world.count("packs/"), 2);
            break;
        }
    }
}

#[test]
fn a_host_refuses_an_older_state_than_it_has_seen() {
    let world = World::new();
    let repository = world.plain();
    let old = world.back_up(&repository, &[1]).unwrap();
    world.forget(&repository, old.id).unwrap();
    world.collect(&repository, IMPATIENT).unwrap();
    world.back_up(&repository, &[1]).unwrap();
    for meta in world.store.blocking_list("epochs/").unwrap() {
        world.store.blocking_delete(&meta.key).unwrap();
    }
    let error = world.back_up(&repository, &[1]).unwrap_err();
    let is_rolled_back = |error: &epoch_store::EpochError| {
        matches!(error, epoch_store::EpochError::RolledBack { highest_seen: 4, found: 0 })
    };
    assert!(
        matches!(&error, OpenError::Session(SessionError::Epoch(error)) if is_rolled_back(error)),
        "{error}"
    );
    epoch_store::forget_seen(&repository.history_dir()).unwrap();
    world.back_up(&repository, &[1]).unwrap();
}

#[test]
fn a_pack_that_does_not_hold_what_it_says_never_drives_out_the_genuine_one() {
    let world = World::new();
    let repository = world.plain();
    let old = world.back_up(&repository, &[1]).unwrap();
    let good = world.back_up(&world.writer("web1"), &[2, 3]).unwrap();
    let genuine: Vec<_> = world.store.blocking_list("packs/").unwrap();
    // Under any name: whichever of the two a collector would look at first.
    let thief = world.writer("thief");
    (0..4).for_each(|_| world.lie(&thief, 2));
    world.forget(&repository, old.id).unwrap();
    // What the forgotten one needed, and three of the four: one is kept for each publisher.
    assert_eq!(world.collect(&repository, IMPATIENT).unwrap().packs_deleted, 2 + 3);
    let left = world.store.blocking_list("packs/").unwrap();
    let known = world.known();
    let needed = &known.snapshots[&good.id].1;
    let holds = |meta: &&crate::store::ObjectMeta| {
        let name = crate::pack::reader::pack_name(meta.key.as_str()).unwrap();
        genuine.contains(meta) && needed.contains(&known.packs[&name][0])
    };
    assert_eq!(left.iter().filter(holds).count(), needed.len());
}

#[test]
fn a_pack_that_a_check_found_damaged_never_drives_out_what_was_stored_again() {
    // Names are random: whichever of the two a collector would look at first.
    for _ in 0..4 {
        let world = World::new();
        let repository = world.plain();
        world.back_up(&repository, &[1]).unwrap();
        let packs = || -> BTreeSet<PackName> {
            let listed = world.store.blocking_list("packs/").unwrap();
            listed.iter().filter_map(|meta| pack_name(meta.key.as_str())).collect()
        };
        let before = packs();
        let bad = BadPack { is_lost: true, ..BadPack::default() };
        let known = KnownDamage {
            packs: before.iter().map(|name| (*name, bad.clone())).collect(),
            ..KnownDamage::default()
        };
        damage::save(&repository, &Default::default(), &known, "host", world.clock.now()).unwrap();
        world.back_up(&repository, &[1]).unwrap();
        let again: BTreeSet<PackName> = packs().difference(&before).copied().collect();
        assert_eq!(again.len(), 2);
        assert_eq!(world.collect(&repository, IMPATIENT).unwrap().packs_deleted, 2);
        assert_eq!(packs(), again);
    }
}

#[test]
fn one_machine_alone_collects_where_a_store_cannot_keep_two_apart() {
    let mut world = World::new();
    let repository = world.without_exclusion();
    let old = world.back_up(&repository, &[1]).unwrap();
    world.forget(&repository, old.id).unwrap();
    world.collect(&repository, IMPATIENT).unwrap();
    world.machine = "there";
    let error = world.collect(&repository, IMPATIENT).unwrap_err();
    assert!(error.to_string().starts_with("here prunes this repository"), "{error}");
    world.collect(&world.plain(), IMPATIENT).unwrap();
    let old = world.back_up(&repository, &[2]).unwrap();
    world.forget(&repository, old.id).unwrap();
    world.takes_over = true;
    assert_eq!(world.collect(&repository, IMPATIENT).unwrap().packs_deleted, 2);
    (world.machine, world.takes_over) = ("here", false);
    let error = world.collect(&repository, IMPATIENT).unwrap_err();
    assert!(error.to_string().starts_with("there prunes this repository"), "{error}");
}

#[test]
fn runs_that_are_short_of_time_finish_a_collection_between_them() {
    let mut world = World::new();
    let repository = world.plain();
    let [old, new] = [1, 2].map(|content| world.back_up(&repository, &[content]).unwrap());
    world.forget(&repository, old.id).unwrap();
    // The clock advances by a second whenever it is read.
    world.max_time = Some(Duration::from_secs(4));
    let runs = (0..20).map(|_| world.collect(&repository, IMPATIENT).unwrap().ending);
    let cut_short = runs.take_while(|ending| *ending == CollectOutcome::OutOfTime).count();
    assert!((2..20).contains(&cut_short), "{cut_short}");
    assert_eq!((world.count("packs/"), world.count("snapshots/"), world.is_whole(&new.id)), (2, 1, true));
}

#[test]
fn no_copy_is_deleted_while_none_can_be_read() {
    let world = World::new();
    let repository = world.plain();
    let both = [(); 2].map(|()| repository.clone().begin_session("host", world.clock.now()).unwrap());
    for (session, indexed, _) in both {
        world.finish(session, &indexed, &[1]).unwrap();
    }
    let id = world.known().snapshots.values().next().unwrap().1[0];
    let mut twins = world.keys("packs/", 1);
    twins.retain(|key| world.known().packs[&pack_name(key.as_str()).unwrap()] == [id]);
    assert_eq!(twins.len(), 2);
    for key in &twins {
        world.store.overwrite(key, vec![0; world.store.blocking_stat(key).unwrap().size as usize]);
    }
    assert_eq!(world.collect(&repository, IMPATIENT).unwrap().damaged.len(), 1);
    assert!(twins.iter().all(|key| world.store.blocking_stat(key).is_ok()));
}

#[test]
fn only_the_machine_with_an_unfinished_prune_may_accept_snapshots_without_conditional_writes() {
    let world = World::new();
    let repository = world.without_exclusion();
    let [old, new] = [1, 2].map(|content| world.back_up(&repository, &[content]).unwrap());
    let _running = repository.clone().begin_session("host", world.clock.now()).unwrap();
    world.forget(&repository, old.id).unwrap();
    assert_eq!(world.collect(&repository, PATIENT).unwrap().ending, CollectOutcome::Waits);
    let admit =
        |machine| crate::repo::keys::revoke::accept_snapshots(&repository, &[&new], machine, new.time);
    assert_eq!(admit("elsewhere").unwrap_err().kind(), ErrorKind::Busy);
    admit(world.machine).unwrap();
    assert_eq!(world.collect(&repository, IMPATIENT).unwrap().ending, CollectOutcome::Done);
    assert!(world.is_whole(&new.id));
}

#[test]
fn a_writer_cannot_pass_its_snapshot_off_as_a_version_of_another() {
    let world = World::new();
    let repository = world.plain();
    world.back_up(&repository, &[1]).unwrap();
    world.back_up(&world.writer("thief"), &[2]).unwrap();
    let listed = listing::list(&world.client(), world.keyring()).unwrap();
    let [own, thiefs] = [0, 1].map(|at| listed[at].snapshot.as_ref().unwrap().clone());
    let origin = Some(own.original(repository.id()));
    let version = |of: &Snapshot, faults| Snapshot { origin, faults, id: thiefs.id, ..of.clone() };
    let has_lost_more = |one: &Snapshot, other: &Snapshot| one.has_lost_more_than(other, repository.id());
    assert!(has_lost_more(&version(&own, 5), &own));
    assert!(!has_lost_more(&version(&thiefs, 5), &own), "it would undelete the other");
    assert!(!has_lost_more(&version(&own, 5), &version(&thiefs, 0)), "it would displace the other");
}

#[test]
fn nothing_is_deleted_while_a_decision_cannot_be_read() {
    let world = World::new();
    let repository = world.plain();
    let old = world.back_up(&repository, &[1]).unwrap();
    let other = world.back_up(&repository, &[2]).unwrap();
    world.back_up(&repository, &[3]).unwrap();
    world.forget(&repository, other.id).unwrap();
    for decision in world.client().list("decisions/").unwrap() {
        world.client().delete(&decision.key).unwrap();
        world.client().put(&decision.key, "nothing".into()).unwrap();
    }
    world.forget(&repository, old.id).unwrap();
    let packs = world.count("packs/");
    let refused = world.collect(&repository, PATIENT);
    assert!(matches!(refused, Err(CollectError::InvalidDecision { .. })), "{refused:?}");
    assert_eq!(world.count("packs/"), packs);
}
