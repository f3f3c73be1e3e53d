//! Seeded histories of a first store and two disks that take turns as its mirror. Stores go away, go back in time and are
//! refilled from one another, while the real backup, forget, collection, `reconcile` and sync run on them.
//!
//! After each step, every store alone shows only whole snapshots, and none that counted somewhere has been lost. In the end
//! each store has them all, shows none that was forgotten, and passes its check.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicI64;
use std::time::Duration;

use crate::base::ids::SnapshotId;
use crate::base::monitor::NullMonitor;
use crate::base::time::Clock as _;
use crate::maintain::check::report::CheckSeverity;
use crate::maintain::check::{self, CheckContext, CheckOptions};
use crate::maintain::collect::repack::RepackLimits;
use crate::maintain::collect::tests::replicas::Replica;
use crate::maintain::collect::tests::stage::Dice;
use crate::maintain::collect::tests::world::World;
use crate::maintain::replicas::catch_up;
use crate::maintain::replicas::reconcile::{ReconcileContext, reconcile};
use crate::repo::open::Repository;
use crate::repo::open::stores::exclude_unusable_replicas;
use crate::repo::snapshot::listing;
use crate::repo::validity::decisions::{DecisionKind, Decisions, name_of, write_decision};
use crate::store::client::Client;
use crate::store::contract::key;
use crate::store::memory::MemoryStore;
use crate::store::replicas::spec::{ReplicaRole, ReplicaSetOptions, ReplicaSpec};
use crate::store::replicas::{OpenedReplica, ReplicatedStore};
use crate::store::{BlockingStore as _, ObjectMeta, Store};

type Ids = BTreeSet<SnapshotId>;
const DISKS: [usize; 2] = [1, 2];

#[derive(Clone, Copy, Debug)]
enum Step {
    Backup,
    /// A backup while the first store is down.
    Outage,
    /// A backup during which the first store fails after so many objects.
    Interrupted(i64),
    Forget(usize),
    Prune,
    /// Connects this disk, or none.
    Swap(Option<usize>),
    /// The machine is lost with its first store, and a new one fills that from this disk.
    Disaster(usize),
    TakeImage,
    /// Forgets a snapshot, takes the image, and undeletes it.
    Undelete(usize),
    /// The first store goes back to the image.
    RollBack,
}

struct Site {
    world: World,
    /// If not set, the replicas are used together whatever their histories.
    has_rule: bool,
    disk: Option<usize>,
    machine_count: u32,
    content_count: u64,
    /// For each store, the snapshots that it knows to be forgotten.
    forgotten: [Ids; 3],
    image: (MemoryStore, Ids),
    /// The snapshots that were undeleted, each with the key of that decision.
    undeleted: BTreeMap<SnapshotId, String>,
    /// Reading a store takes longer than most steps, so that is repeated only if its objects have changed.
    last_shown: [RefCell<(Vec<ObjectMeta>, Ids)>; 3],
}

fn fill(target: &MemoryStore, source: &MemoryStore) {
    target.blocking_list("").unwrap().iter().for_each(|meta| target.blocking_delete(&meta.key).unwrap());
    let mut listed = source.blocking_list("").unwrap();
    listed.sort_by_key(|meta| meta.modified);
    listed
        .iter()
        .for_each(|meta| target.overwrite(&meta.key, source.blocking_get(&meta.key, u64::MAX).unwrap()));
}

impl Site {
    fn new(has_rule: bool, repacks: bool) -> Self {
        let repack = repacks.then_some(RepackLimits { max_unused_percent: 0.0, max_bytes: None });
        let world = World { demands_all: true, announces: true, repack, ..World::on(3) };
        let (forgotten, image) = (Default::default(), (MemoryStore::timed(), Ids::new()));
        let mut site = Self {
            world,
            has_rule,
            disk: None,
            machine_count: 0,
            content_count: 0,
            forgotten,
            image,
            undeleted: BTreeMap::new(),
            last_shown: Default::default(),
        };
        for step in [Step::Swap(Some(1)), Step::Backup, Step::Swap(Some(2)), Step::Backup, Step::TakeImage] {
            site.take(step).unwrap();
        }
        site
    }

    fn store(&self, at: usize) -> Replica {
        Replica {
            store: self.world.stores[at].clone(),
            location: Some(format!("memory-{at}")),
            ..Replica::default()
        }
    }

    fn connect(&self, machine: &str, first: &Replica) -> Repository {
        let mirror = Replica { is_away: self.disk.is_none(), ..self.store(self.disk.unwrap_or(1)) };
        let open = |(name, role, store): (&str, ReplicaRole, Replica)| OpenedReplica {
            spec: ReplicaSpec { role, ..ReplicaSpec::new(name, format!("/nowhere/{name}")) },
            store: Ok(Arc::new(store) as Arc<dyn Store>),
        };
        let replicas =
            [("primary", ReplicaRole::Required, first.clone()), ("usb", ReplicaRole::Mirror, mirror)];
        let (options, queues) =
            (ReplicaSetOptions { awaits_all: true, ..Default::default() }, self.world.local.path());
        let set = ReplicatedStore::new(
            replicas.map(open).into(),
            options,
            Some(&queues.join(machine).join("queues")),
        );
        let client = Client::new(Arc::new(set.unwrap())).unwrap();
        if self.has_rule {
            exclude_unusable_replicas(&client, &[]);
        }
        self.world.repository(machine, client)
    }

    fn machine(&self) -> String {
        format!("machine-{}", self.machine_count)
    }

    /// What the command `backup` does. Returns false if it ends as degraded.
    fn back_up(&mut self, first: &Replica) -> Result<bool, String> {
        let (world, mut repository) = (&self.world, self.connect(&self.machine(), first));
        let set = Arc::clone(repository.client().store().replicas().unwrap().replica_set());
        if let Some((_, other)) = set.diverged_members().next() {
            let context = ReconcileContext {
                monitor: &NullMonitor,
                interrupt: &world.interrupt,
                now: world.clock.now(),
                deletes_revoked: false,
            };
            reconcile(&repository, &Client::new(other.store.clone()).unwrap(), context)
                .map_err(|error| format!("reconcile: {error:?}"))?;
            repository = self.connect(&self.machine(), first);
        }
        self.content_count += 1;
        let contents = [self.content_count % 3, 2 + self.content_count];
        world.back_up(&repository, &contents).map_err(|error| format!("backup: {error:?}"))?;
        let is_ok = !catch_up::finish_with_disks(&repository, &world.interrupt).unwrap().is_degraded();
        if let Some(disk) = self.disk.filter(|_| is_ok) {
            self.forgotten[0] = &self.forgotten[0] | &self.forgotten[disk];
            self.forgotten[disk] = self.forgotten[0].clone();
        }
        Ok(is_ok)
    }

    fn take(&mut self, step: Step) -> Result<(), String> {
        let (first, interrupt) = (self.store(0), &self.world.interrupt.clone());
        match step {
            Step::Backup if self.back_up(&first)? != self.disk.is_some() => {
                return Err("a false alarm".into());
            }
            Step::Backup => {}
            Step::Interrupted(count) => {
                let _ =
                    self.back_up(&Replica { creates_left: Some(Arc::new(AtomicI64::new(count))), ..first });
            }
            Step::Outage if self.disk.is_some() => {
                self.content_count += 1;
                let visitor = format!("visitor-{}", self.content_count);
                let repository = self.connect(&visitor, &Replica { is_away: true, ..first });
                repository.client().store().replicas().unwrap().replica_set().allow_below_quorum(true);
                let contents = [self.content_count % 3, 2 + self.content_count];
                self.world.back_up(&repository, &contents).map_err(|error| format!("outage: {error:?}"))?;
            }
            Step::Outage => {}
            Step::Forget(at) | Step::Undelete(at) => {
                let mut shown = Vec::from_iter(self.shown(0)?);
                shown.retain(|id| !self.undeleted.contains_key(id));
                if shown.len() < 2 {
                    return Ok(());
                }
                let (repository, id) = (self.connect(&self.machine(), &first), shown[at % shown.len()]);
                catch_up::prepare_for_deletion(repository.client(), interrupt);
                self.world.forget(&repository, id).map_err(|error| format!("forget: {error:?}"))?;
                if matches!(step, Step::Forget(_)) {
                    self.forgotten[0].insert(id);
                } else {
                    self.take(Step::TakeImage)?;
                    let (client, keyring) = (repository.client(), self.world.keyring());
                    let undo = Decisions::read(client, keyring).unwrap().undo(DecisionKind::Forget, &[id]);
                    let written = write_decision(client, keyring, undo, self.world.clock.now()).unwrap();
                    catch_up::flush_queues(client, interrupt);
                    self.undeleted.insert(id, name_of(&written.name));
                }
            }
            Step::Prune => {
                let repository = self.connect(&self.machine(), &first);
                catch_up::prepare_for_deletion(repository.client(), interrupt);
                // It waits while the first store lacks something. `settle` shows whether that ends.
                let _ = self.world.collect(&repository, Duration::ZERO);
            }
            Step::Swap(disk) => self.disk = disk,
            Step::TakeImage => {
                fill(&self.image.0, &first.store);
                self.image.1 = self.forgotten[0].clone();
            }
            Step::Disaster(disk) => {
                self.replace_first(&self.world.stores[disk].clone(), self.forgotten[disk].clone())
            }
            Step::RollBack => self.replace_first(&self.image.0.clone(), self.image.1.clone()),
        }
        Ok(())
    }

    fn replace_first(&mut self, source: &MemoryStore, forgotten: Ids) {
        fill(&self.world.stores[0], source);
        (self.forgotten[0], self.machine_count) = (forgotten, self.machine_count + 1);
    }

    /// The snapshots that the store `at` alone shows.
    fn shown(&self, at: usize) -> Result<Ids, String> {
        let (objects, mut last) =
            (self.world.stores[at].blocking_list("").unwrap(), self.last_shown[at].borrow_mut());
        if objects != last.0 {
            *last = (objects, self.read_shown(at)?);
        }
        Ok(last.1.clone())
    }

    fn read_shown(&self, at: usize) -> Result<Ids, String> {
        let client = Client::new(Arc::new(self.store(at))).unwrap();
        let listed =
            listing::list(&client, self.world.keyring()).map_err(|error| format!("store {at}: {error:?}"))?;
        let packs = client.list("packs/").unwrap();
        let chunks: BTreeSet<_> = packs.iter().flat_map(|meta| self.world.chunks_in(&meta.key)).collect();
        let known = self.world.known();
        match listed.iter().find(|one| !known.snapshots[&one.id].1.iter().all(|chunk| chunks.contains(chunk)))
        {
            Some(broken) => Err(format!("store {at} shows {}, which lacks data", broken.id)),
            None => Ok(listed.iter().map(|one| one.id).collect()),
        }
    }

    /// The snapshots that some store shows, and that nobody has forgotten, or whose undeletion that store knows.
    fn owed(&self) -> Result<Ids, String> {
        let mut owed = Ids::new();
        for at in 0..3 {
            let has = |name: &String| self.world.stores[at].blocking_get(&key(name), u64::MAX).is_ok();
            let shown = self.shown(at)?.into_iter();
            owed.extend(shown.filter(|id| {
                !self.world.known().unwanted.contains(id) || self.undeleted.get(id).is_some_and(has)
            }));
        }
        Ok(owed)
    }

    fn take_and_judge(&mut self, step: Step) -> Result<(), String> {
        let before = self.owed()?;
        self.take(step)?;
        let (after, is_destructive) = (self.owed()?, matches!(step, Step::Disaster(_) | Step::RollBack));
        let is_wanted =
            |id: &&SnapshotId| self.undeleted.contains_key(id) || !self.world.known().unwanted.contains(id);
        let lost = before.difference(&after).filter(|_| !is_destructive).find(is_wanted);
        lost.map_or(Ok(()), |id| Err(format!("{step:?} has lost {id}")))
    }

    /// Gives each disk its turns with the scheduled tasks, and then judges each store alone.
    fn settle(&mut self) -> Result<(), String> {
        let owed = self.owed()?;
        for disk in DISKS.into_iter().chain(DISKS) {
            [Step::Swap(Some(disk)), Step::Backup]
                .into_iter()
                .try_for_each(|step| self.take_and_judge(step))?;
            let repository = self.connect(&self.machine(), &self.store(0));
            self.world.collect(&repository, Duration::ZERO).map_err(|error| format!("prune: {error:?}"))?;
        }
        for at in 0..3 {
            let shown = self.shown(at)?;
            let forgotten = &self.forgotten[0] - &self.undeleted.keys().copied().collect();
            if !owed.is_subset(&shown) || !shown.is_disjoint(&forgotten) {
                return Err(format!(
                    "store {at} lacks {:?}, and shows {:?}",
                    &owed - &shown,
                    &shown & &forgotten
                ));
            }
            let alone =
                self.world.repository(&format!("new-{at}"), Client::new(Arc::new(self.store(at))).unwrap());
            let context = CheckContext {
                repository: &alone.load_index().unwrap(),
                monitor: &NullMonitor,
                interrupt: &self.world.interrupt,
                threads: 1,
                now: self.world.clock.now(),
                is_historical: false,
            };
            let report = check::check(&context, &CheckOptions::default()).unwrap();
            // The world's keys have no slot.
            let mut damage = report
                .findings
                .iter()
                .filter(|one| one.severity == CheckSeverity::Damage && one.code != "no-slot");
            if let Some(finding) = damage.next() {
                return Err(format!("the check of store {at} finds {} at {}", finding.code, finding.object));
            }
        }
        Ok(())
    }
}

/// Plays the history of `seed`. An error names what is wrong, and the steps.
fn play(seed: u64, has_rule: bool) -> Result<(), String> {
    let mut dice = Dice::new(seed);
    let mut site = Site::new(has_rule, dice.roll(3) == 0);
    let step = |_| match (dice.roll(20), dice.roll(12)) {
        (0..4, _) => Step::Backup,
        (4..6, _) => Step::Outage,
        (6, count) => Step::Interrupted(count as i64 * 2),
        (7..9, at) => Step::Forget(at as usize),
        (9..13, _) => Step::Prune,
        (13..17, at) => Step::Swap(DISKS.get(at as usize % 3).copied()),
        (17, at) => Step::Disaster(DISKS[at as usize % 2]),
        (18, 0..6) => Step::TakeImage,
        (18, at) => Step::Undelete(at as usize),
        _ => Step::RollBack,
    };
    let steps = Vec::from_iter((0..14).map(step));
    let played = steps.iter().try_for_each(|step| site.take_and_judge(*step)).and_then(|()| site.settle());
    played.map_err(|wrong| format!("seed {seed}: {wrong}, in {steps:?}"))
}

fn number_from(variable: &str, default: u64) -> u64 {
    std::env::var(variable).map_or(default, |text| text.parse().unwrap())
}

#[test]
fn stores_with_different_histories_lose_no_snapshot_and_raise_no_false_alarm() {
    let (first, count) =
        (number_from("LIFEBOAT_TEST_SEED", 1) << 20, number_from("LIFEBOAT_TEST_STORE_HISTORIES", 8));
    let wrong = Vec::from_iter((first..first + count).filter_map(|seed| play(seed, true).err()).take(10));
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

#[test]
fn an_undeletion_that_only_a_disk_knows_outranks_the_prune_that_has_missed_it() {
    use Step::{Backup, Prune, RollBack, Swap, Undelete};
    let mut site = Site::new(true, false);
    for step in [Undelete(0), Swap(None), RollBack, Prune, Prune, Swap(Some(2)), Backup] {
        site.take_and_judge(step).unwrap();
    }
    assert!(site.undeleted.len() == 1 && site.undeleted.keys().all(|id| site.shown(0).unwrap().contains(id)));
    site.settle().unwrap();
}

#[test]
fn they_lose_snapshots_if_the_highest_record_wins() {
    assert!((0..200).any(|seed| play(seed, false).is_err_and(|wrong| wrong.contains("has lost"))));
}
