//! Backups, collectors and people side by side, each operation in a random order, with crashes. They share
//! one store, or three replicas that miss writes. In every third run, the collectors also repack.
//! On one store, records of snapshots are also lost or damaged in every second run, and put back later.
//!
//! `LIFEBOAT_TEST_COLLECT_RUNS=100000` makes so many runs, `LIFEBOAT_TEST_COLLECT_SEED=N` begins at another
//! seed. After every operation the chunks of all acknowledged snapshots must be there, and no reader may be
//! shown a snapshot that lacks any. In the end, nothing may be left that nobody needs.

use std::collections::HashSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use testutils::soak::number;

use crate::base::ids::{ObjectHash, SnapshotId};
use crate::base::time::Clock as _;
use crate::maintain::collect::repack::RepackLimits;
use crate::maintain::collect::report::CollectOutcome;
use crate::maintain::collect::tests::replicas::{StagedReplicas, client_of, client_with_rights};
use crate::maintain::collect::tests::stage::{Broken, Dice, Stage, Staged};
use crate::maintain::collect::tests::world::{LEAVER, World};
use crate::repo::keys::revoke::{RevokeError, revoke};
use crate::repo::open::{OpenError, Repository};
use crate::repo::read::damage::{self, KnownDamage};
use crate::repo::snapshot::session::WriteSession;
use crate::repo::snapshot::{listing, object_key};
use crate::repo::status::compute;
use crate::repo::status::loss::{LossEvidence, SnapshotLoss};
use crate::repo::validity::decisions::{self, DecisionKind, Decisions};
use crate::repo::validity::epoch_store;
use crate::repo::validity::visible::{UndeleteOutcome, Visibility};
use crate::store::client::Client;
use crate::store::memory::MemoryStore;
use crate::store::sidecar::ratio::{ParityChoice, ParityRatio};
use crate::store::{BlockingStore as _, Store, sidecar};

/// A rule of the protocol that is left out, to see whether the simulation finds it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Without {
    Nothing,
    /// Backups rely on condemned packs.
    Exclude,
    /// Backups are acknowledged though a collection has overtaken them.
    Floor,
    /// Collectors do not look again after the floor was raised.
    Remark,
    /// Readers go by the ledger as soon as the floor is raised, before there is a new one.
    Settled,
    /// Readers are shown void snapshots.
    Ledger,
    /// Epoch records replace each other.
    Numbers,
    /// Taking back a forget is answered at once, without waiting for the collection.
    Patience,
    /// A key is revoked by a single record, while its backups are still acknowledged.
    Closing,
    /// Records are lost even if nothing in the store refers to them yet.
    Trace,
}

/// What a damaged record holds.
const ROT: &str = "rot";
const BACKUPS: usize = 3;
/// The backups whose key is removed at some time.
const LEAVING: usize = 0;
const COLLECTORS: usize = 2;
/// The process that loses and damages records.
const HARMER: usize = BACKUPS + COLLECTORS + 1;
const PROCESSES: usize = HARMER + 1;

struct Run<'a> {
    world: World,
    stage: Arc<Stage>,
    without: Without,
    /// Of a thousand operations, those at which a process dies or loses the answer.
    mishaps: u64,
    dice: Mutex<Dice>,
    /// Packs that were repacked, and regrouped.
    repacked: &'a [AtomicU64; 2],
    seen: Mutex<Option<(blake3::Hash, Visibility)>>,
}

impl Run<'_> {
    fn roll(&self, sides: u64) -> u64 {
        self.dice.lock().unwrap().roll(sides)
    }

    /// The repository as a new process sees it.
    fn process(&self, process: usize, eagerness: u64, broken: Broken) -> Repository {
        let keyring = if process == LEAVING { LEAVER.clone() } else { self.world.keyring().clone() };
        let stores = &self.world.stores;
        let away = Some(self.roll(6) as usize).filter(|at| stores.len() > 1 && *at < stores.len());
        let staged = Staged {
            inner: stores[usize::from(away == Some(0))].clone(),
            stage: Arc::clone(&self.stage),
            process,
            eagerness,
            broken,
            dead: Arc::default(),
            listing: Arc::default(),
        };
        let store: Arc<dyn Store> = match stores.len() {
            1 => Arc::new(staged),
            _ => Arc::new(StagedReplicas {
                staged,
                replicas: client_with_rights(stores, away, process >= BACKUPS),
            }),
        };
        let client =
            Client::new(store).unwrap().with_sidecars(ParityChoice::Fixed(ParityRatio::DEFAULT), None);
        self.world.repository_of(keyring, &process.to_string(), client)
    }

    fn back_up(&self, process: usize, dice: &mut Dice) {
        // Some sleep for most of the time.
        let eagerness = [1, 10, 100][dice.roll(3) as usize];
        for _ in 0..4 {
            let mut contents: Vec<u64> = (0..5).filter(|_| dice.roll(2) == 0).collect();
            contents.push(5 + dice.roll(2));
            let repository = self.process(process, eagerness, Broken::Nothing);
            // Whatever fails was not acknowledged.
            if self.without == Without::Exclude {
                let _ = self.back_up_on_anything(&repository, &contents);
            } else {
                let _ = self.world.back_up(&repository, &contents);
            }
        }
    }

    fn back_up_on_anything(&self, repository: &Repository, contents: &[u64]) -> Result<(), OpenError> {
        let now = self.world.clock.now();
        let session = WriteSession::begin(repository.client(), self.world.keyring(), "host", now)?;
        let indexed = repository.clone().load_index()?;
        self.world.finish(session, &indexed, contents)?;
        Ok(())
    }

    fn collect(&self, process: usize, dice: &mut Dice) {
        let broken = match self.without {
            Without::Remark => Broken::OldListings,
            Without::Numbers => Broken::Numbers,
            _ => Broken::Nothing,
        };
        let eagerness = [1, 10, 100][dice.roll(3) as usize];
        for _ in 0..4 {
            let patience = Duration::from_secs(if dice.roll(3) == 0 { 1 << 40 } else { 0 });
            let repository = self.process(process, eagerness, broken);
            // Whatever fails is carried on by the next.
            let report = self.world.collect(&repository, patience);
            let report = report.unwrap_or_default();
            self.repacked[0].fetch_add(report.packs_repacked, Ordering::Relaxed);
            self.repacked[1].fetch_add(report.packs_regrouped, Ordering::Relaxed);
        }
    }

    /// Somebody forgets snapshots, and wants some of them back.
    fn decide(&self, process: usize, dice: &mut Dice) {
        for _ in 0..6 {
            let repository = self.process(process, 10, Broken::Nothing);
            let (client, keyring) = (repository.client(), self.world.keyring());
            if dice.roll(6) == 0 {
                // Whatever fails is carried on by the next attempt.
                let _ = self.revoke(&repository);
                continue;
            }
            let Ok(listed) = listing::list(client, keyring) else { continue };
            if listed.is_empty() {
                continue;
            }
            let chosen = &listed[dice.roll(listed.len() as u64) as usize];
            let Ok(chosen) = &chosen.snapshot else { continue };
            if self.world.forget(&repository, chosen.id).is_err() || dice.roll(2) == 0 {
                continue;
            }
            let Ok(decisions) = Decisions::read(client, keyring) else { continue };
            let undo = decisions.undo(DecisionKind::Forget, &[chosen.id]);
            if decisions::write_decision(client, keyring, undo, chosen.time).is_err() {
                continue;
            }
            let answer = Visibility::read(client, keyring).map(|now| now.undelete_outcome(chosen));
            let is_back = match answer {
                Ok(UndeleteOutcome::Restored) => true,
                Ok(UndeleteOutcome::Undecided) => self.without == Without::Patience,
                _ => false,
            };
            // A record that was unreadable while it was forgotten has been given up.
            if is_back && !self.world.known().harmed.contains(&chosen.id) {
                self.world.known().unwanted.remove(&chosen.id);
            }
        }
    }

    /// Loses or damages one record after the other, and puts each back some operations later.
    /// Mostly its spare is lost too, for a spare hides the harm.
    fn harm(&self, dice: &mut Dice) {
        let pause = |operations| {
            let repository = self.process(HARMER, 30, Broken::Nothing);
            (0..operations).for_each(|_| drop(repository.client().list("probe/")));
        };
        for _ in 0..3 {
            pause(1 + dice.roll(20));
            let (is_lost, victims) = (dice.roll(3) > 0, self.victims());
            let Some(&id) = victims.get(dice.roll(victims.len().max(1) as u64) as usize) else { continue };
            let (store, key) = (&self.world.store, object_key("host", &id).unwrap());
            let body = store.blocking_get(&key, u64::MAX).unwrap();
            self.world.known().harmed.insert(id);
            self.world.known().away.insert(id);
            let spare = sidecar::key_of(&key).filter(|_| dice.roll(4) > 0);
            let spare = spare.and_then(|key| Some((store.blocking_get(&key, u64::MAX).ok()?, key)));
            if let Some((_, key)) = &spare {
                store.blocking_delete(key).unwrap();
            }
            if is_lost {
                store.blocking_delete(&key).unwrap()
            } else {
                store.overwrite(&key, ROT)
            }
            pause(1 + dice.roll(40));
            store.overwrite(&key, body);
            if let Some((body, key)) = spare {
                store.overwrite(&key, body);
            }
            self.world.known().away.remove(&id);
        }
    }

    /// The wanted snapshots whose loss leaves a trace in the store, by their epochs. The leaver's are left
    /// alone: one that is away while its key is removed waits for a person.
    fn victims(&self) -> Vec<SnapshotId> {
        let (ledger, known) = (self.visibility().ledger, self.world.known());
        let is_wanted = |id: &SnapshotId| !known.unwanted.contains(id) && !known.by_leaver.contains(id);
        let wanted = || known.links.iter().filter(|(id, _)| is_wanted(id));
        let is_traced = |id: &SnapshotId| {
            let is_followed = wanted().any(|(_, (_, previous))| *previous == Some(known.links[id].0));
            ledger.contains(id) || is_followed || self.without == Without::Trace
        };
        let mut victims: Vec<SnapshotId> = wanted().map(|(id, _)| *id).filter(is_traced).collect();
        victims.sort_by_key(|id| known.snapshots[id].0);
        victims
    }

    fn revoke(&self, repository: &Repository) -> Result<(), RevokeError> {
        let (client, keyring, now) = (repository.client(), repository.keyring(), self.world.clock.now());
        let keys = HashSet::from([LEAVER.signing_key().public()]);
        if self.without != Without::Closing {
            return revoke(client, keyring, repository.config(), &keys, now).map(drop);
        }
        let newest = epoch_store::newest(client, keyring)?;
        if !newest.epoch.revoked.is_empty() {
            return Ok(());
        }
        let ledger = epoch_store::read_ledger(client, &newest.epoch)?;
        let listed = listing::list(client, keyring)?;
        let all = ledger.iter().chain(listed.iter().map(|entry| &entry.id)).map(|id| id.0).collect();
        let ledger = epoch_store::write_list(client, newest.next_number, all)?;
        let epoch = epoch_store::successor(&newest, "here", now).begin_revocation(&keys).revoke(ledger);
        epoch_store::write(client, keyring, &epoch)?;
        Ok(())
    }

    /// The visibility that readers go by; read anew only after a change, for signatures take time.
    fn visibility(&self) -> Visibility {
        let mut hasher = blake3::Hasher::new();
        // A reader repairs replicas, so it gets copies of them.
        let copies: Vec<MemoryStore> = self.world.stores.iter().map(|_| MemoryStore::new()).collect();
        for (store, copy) in self.world.stores.iter().zip(&copies) {
            for meta in
                ["epochs/", "decisions/"].iter().flat_map(|prefix| store.blocking_list(prefix).unwrap())
            {
                let body = store.blocking_get(&meta.key, u64::MAX).unwrap();
                hasher.update(meta.key.as_str().as_bytes()).update(&body);
                copy.overwrite(&meta.key, body);
            }
            hasher.update(b"\n");
        }
        let state = hasher.finalize();
        let mut seen = self.seen.lock().unwrap();
        match &*seen {
            Some((known, visibility)) if *known == state => visibility.clone(),
            _ => {
                let read = Visibility::read(&client_of(&copies, None), self.world.keyring()).unwrap();
                seen.insert((state, read)).1.clone()
            }
        }
    }

    /// Checks the rules that hold between any two operations.
    fn look(&self) {
        let there = self.world.chunks_there();
        let mut visibility = self.visibility();
        if self.without == Without::Settled {
            visibility.epoch.settled = visibility.epoch.floor;
        }
        let known = self.world.known();
        for (id, (number, chunks)) in &known.snapshots {
            let is_whole = chunks.iter().all(|chunk| there.contains(chunk));
            let is_revoked = known.by_leaver.contains(id)
                && !visibility.epoch.revoked.is_empty()
                && !visibility.ledger.contains(id);
            let is_void = (visibility.is_void(id, *number) && self.without != Without::Ledger) || is_revoked;
            let is_shown = !is_void && !visibility.decisions.is_forgotten(id);
            let is_stored = self.world.store_has_snapshot(id);
            assert!(is_whole || !is_shown || !is_stored, "readers are shown {id}, which lacks chunks");
            if known.acknowledged.contains(id) && !known.unwanted.contains(id) {
                assert!(is_whole, "{id} was acknowledged and lacks chunks");
                assert!(
                    (is_stored || known.away.contains(id)) && is_shown,
                    "{id} was acknowledged and is not shown"
                );
            }
        }
    }

    /// A writer cannot read the record that it follows, and if that was damaged at the time, a gap stays. No
    /// other loss may be left when all records are back.
    fn accept_links_to_damage(&self, repository: &Repository) {
        let (census, mut known) = (compute::current(repository).unwrap(), KnownDamage::default());
        let rot = Some(ObjectHash(*blake3::hash(ROT.as_bytes()).as_bytes()));
        for SnapshotLoss { evidence: trace, .. } in census.losses() {
            let follows_rot = |id: &SnapshotId| {
                census
                    .stored()
                    .flat_map(|(entry, _)| &entry.snapshot)
                    .any(|one| one.id == *id && one.previous == rot)
            };
            // A backup that was taken for dead and overtaken, and died before it could say so, looks like one that
            // was missed, and so does one of a release that never says so. The census must take both for losses.
            let is_excused = matches!(trace, LossEvidence::Gap { next, .. } if follows_rot(next))
                || (self.mishaps > 0 || !self.world.announces)
                    && matches!(trace, LossEvidence::Returned { id, .. } | LossEvidence::Unlisted { id, .. } if !self.world.known().acknowledged.contains(id));
            assert!(is_excused, "false alarm: {trace:?} in {census:?}");
            known.accepted.insert(format!("{} {}", trace.code(), trace.object()), trace.parts());
        }
        damage::save(repository, &KnownDamage::default(), &known, "host", self.world.clock.now()).unwrap();
    }

    /// With nobody else around, a few collections leave nothing that is not needed.
    fn clean(&self) {
        let repository = self.world.plain();
        self.accept_links_to_damage(&repository);
        // Without any snapshot, a collection does not take the packs for garbage.
        self.world.back_up(&repository, &[9]).unwrap();
        for _ in 0..3 {
            let report = self.world.collect(&repository, Duration::ZERO).unwrap();
            assert_eq!(report.ending, CollectOutcome::Done);
        }
        self.look();
        let shown = listing::list(&self.world.client(), self.world.keyring()).unwrap();
        assert_eq!(shown.len(), self.world.count("snapshots/"), "snapshots are left that nobody is shown");
        let known = self.world.known();
        let needed: std::collections::HashSet<_> =
            shown.iter().flat_map(|entry| known.snapshots[&entry.id].1.clone()).collect();
        drop(known);
        let packs = self.world.keys("packs/", 1);
        let chunks = packs.iter().flat_map(|key| self.world.chunks_in(key)).count();
        assert_eq!(chunks, needed.len(), "each chunk lies in one pack");
        assert_eq!(self.world.count("sessions/"), 0);
        let is_undo_of_shown = |one: &decisions::Decision| {
            one.kind == decisions::DecisionKind::Undo
                && shown.iter().any(|entry| one.snapshots.contains(&entry.id))
        };
        assert!(self.visibility().decisions.all.iter().all(is_undo_of_shown), "obsolete decisions are left");
        let indexed = repository.load_index().unwrap();
        assert_eq!(indexed.index().described_packs().len(), packs.len(), "the index names what is there");
        for entry in &shown {
            let root = entry.snapshot.as_ref().unwrap().root.decode().unwrap();
            for file in indexed.read_tree(&root).unwrap() {
                indexed.read_chunk(crate::base::ids::ChunkKind::Data, &file.chunks.ids[0]).unwrap();
            }
        }
    }
}

/// Plays one run, and returns the number of its operations; panics if a promise is broken.
fn play(seed: u64, replicas: usize, without: Without, repacked: &[AtomicU64; 2]) -> u64 {
    let mut dice = Dice::new(seed);
    let repack = seed.is_multiple_of(3).then_some(RepackLimits { max_unused_percent: 0.0, max_bytes: None });
    let run = Run {
        world: World {
            ignores_the_floor: without == Without::Floor,
            announces: without == Without::Nothing && seed % 4 < 2,
            regroups: repack.is_some() && !seed.is_multiple_of(9),
            repack,
            ..World::on(replicas)
        },
        stage: Stage::new(PROCESSES),
        without,
        mishaps: [0, 5, 30][dice.roll(3) as usize],
        dice: Mutex::new(Dice::new(seed ^ 1)),
        repacked,
        seen: Mutex::default(),
    };
    let harms = without == Without::Trace || without == Without::Nothing && replicas == 1 && seed % 2 == 1;
    let operations = thread::scope(|scope| {
        for process in 0..PROCESSES {
            let mut own = Dice::new(seed.wrapping_mul(31).wrapping_add(process as u64) ^ run.roll(1 << 40));
            let run = &run;
            scope.spawn(move || {
                let work = || match process {
                    0..BACKUPS => run.back_up(process, &mut own),
                    process if process < BACKUPS + COLLECTORS => run.collect(process, &mut own),
                    HARMER if harms => run.harm(&mut own),
                    HARMER => {}
                    process => run.decide(process, &mut own),
                };
                let result = catch_unwind(AssertUnwindSafe(work));
                run.stage.leave();
                result.unwrap();
            });
        }
        let mut broken = None;
        let operations = run.stage.direct(&mut dice, run.mishaps, || {
            // The others have to end before the test can fail.
            if broken.is_none() {
                broken = catch_unwind(AssertUnwindSafe(|| run.look())).err();
            }
        });
        if let Some(broken) = broken {
            std::panic::resume_unwind(broken);
        }
        operations
    });
    run.clean();
    operations
}

/// Plays runs until one fails, a few side by side, for each mostly waits for its own threads; the seed of one
/// that failed.
fn first_failure(seeds: std::ops::Range<u64>, replicas: usize, without: Without) -> Option<u64> {
    let next = AtomicU64::new(seeds.start);
    let (failed, operations, repacked) = (Mutex::new(None), AtomicU64::new(0), [0, 0].map(AtomicU64::new));
    thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                while failed.lock().unwrap().is_none() {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= seeds.end {
                        return;
                    }
                    match catch_unwind(|| play(seed, replicas, without, &repacked)) {
                        Ok(count) => drop(operations.fetch_add(count, Ordering::Relaxed)),
                        Err(_) => *failed.lock().unwrap() = Some(seed),
                    }
                }
            });
        }
    });
    let (failed, [repacked, regrouped]) = (failed.into_inner().unwrap(), repacked.map(AtomicU64::into_inner));
    println!(
        "{} operations in runs that held, {repacked} packs repacked, {regrouped} regrouped",
        operations.into_inner()
    );
    assert!(
        failed.is_some() || repacked.min(regrouped) > 0 || seeds.end - seeds.start < 100,
        "no run has repacked, or none has regrouped"
    );
    failed
}

#[test]
fn nothing_acknowledged_is_lost_and_nothing_is_garbage_for_ever() {
    let first = number("LIFEBOAT_TEST_COLLECT_SEED", 0);
    let runs = number("LIFEBOAT_TEST_COLLECT_RUNS", 16);
    assert_eq!(
        first_failure(first..first + runs, 1, Without::Nothing),
        None,
        "the seed of a run that failed"
    );
}

/// Replicas are asked by several threads, so a seed does not always repeat the same run.
#[test]
fn nothing_acknowledged_is_lost_when_replicas_miss_writes() {
    let first = number("LIFEBOAT_TEST_COLLECT_SEED", 0);
    let runs = number("LIFEBOAT_TEST_COLLECT_RUNS", 4);
    assert_eq!(
        first_failure(first..first + runs, 3, Without::Nothing),
        None,
        "the seed of a run that failed"
    );
}

#[test]
fn every_rule_that_is_left_out_is_missed() {
    let rules = [
        Without::Exclude,
        Without::Floor,
        Without::Remark,
        Without::Settled,
        Without::Ledger,
        Without::Numbers,
        Without::Patience,
        Without::Closing,
        Without::Trace,
    ];
    // The first two are missed within a few runs. Others take many hundreds, for they need a rare order of events.
    for without in rules.into_iter().take(if testutils::soak::is_whole() { rules.len() } else { 2 }) {
        let found = first_failure(0..3000, 1, without);
        println!("without {without:?}: found by seed {found:?}");
        assert!(found.is_some(), "without {without:?} nothing goes wrong");
    }
}
