//! Histories of one step after the other, in which records are lost, damaged and put back. `check` and
//! `prune` must agree on each, and a model says which losses leave a trace and which part of a log is needed.
//! Machines are cloned, and replicas miss what happens. `tests/suite/random_histories.rs` adds copies and policies.

use std::time::Duration;

use bytes::Bytes;
use proptest::prelude::*;
use proptest::test_runner::Config;

use crate::base::monitor::NullMonitor;
use crate::base::time::Clock as _;
use crate::maintain::check::report::{CheckReport, CheckSeverity};
use crate::maintain::check::{self, CheckOptions};
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::report::CollectOutcome;
use crate::maintain::collect::tests::replicas::client_of;
use crate::maintain::collect::tests::world::World;
use crate::maintain::collect::wal;
use crate::repo::open::Repository;
use crate::repo::read::damage;
use crate::repo::snapshot::attachment::Attachment;
use crate::repo::snapshot::{Snapshot, listing, local_heads, object_key};
use crate::repo::validity::decisions::{self, NewDecision};
use crate::repo::wal::base;
use crate::repo::wal::name::{Lsn, SegmentSummary, WalObject, segment_name};
use crate::store::BlockingStore as _;
use crate::store::key::ObjectKey;

/// The host name of each machine that backs up. One more machine only maintains.
const HOSTS: [&str; 3] = ["twin", "twin", "single"];
const LOSSES: [&str; 5] =
    ["snapshot-missing", "chain-gap", "chain-head", "snapshot-unlisted", "snapshot-returned"];
/// The windows of two jobs for one cluster, in seconds of the test's clock.
const WINDOWS: [i64; 2] = [40, 2];
const SYSTEM: u64 = 7;
const SIZE_BITS: u32 = 24;

/// Numbers choose a machine, or one of the snapshots that the step can apply to, from the newest.
#[derive(Clone, Copy, Debug)]
enum Step {
    Backup(usize),
    Forget(usize),
    Protect(usize),
    /// With a number of seconds after which it stops.
    Prune(usize, Option<u64>),
    Lose(usize),
    Damage(usize),
    PutBack(usize),
    Accept(usize),
    LoseState(usize),
    /// The second machine gets the state directory of the first.
    Clone,
    /// A base backup by one of the jobs, and a segment of the log.
    Base(usize),
    /// This replica is out of reach for backups and decisions; 0 for none.
    Miss(usize),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Harm {
    Lost,
    Damaged,
}

struct Made {
    snapshot: Snapshot,
    key: ObjectKey,
    body: Bytes,
    harm: Option<Harm>,
    is_forgotten: bool,
    is_protected: bool,
    /// A finished prune has seen it.
    is_recorded: bool,
    /// Its loss was accepted, or left no trace when a prune ran.
    is_given_up: bool,
}

impl Made {
    fn is_owed(&self) -> bool {
        !self.is_forgotten && !self.is_given_up
    }
}

struct History {
    world: World,
    made: Vec<Made>,
    was_harmed: bool,
    /// For each segment of the log: its key, and the job and the index in `made` of its base backup.
    log: Vec<(ObjectKey, usize, usize)>,
    away: Option<usize>,
}

impl History {
    fn on(world: World) -> Self {
        Self { world, made: Vec::new(), was_harmed: false, log: Vec::new(), away: None }
    }

    /// The repository as a machine sees it while a replica may be away.
    fn afar(&self, machine: usize) -> Repository {
        self.world.repository(&machine.to_string(), client_of(&self.world.stores, self.away))
    }

    fn base(&mut self, job: usize) {
        let number = self.log.len() as u64 + 1;
        let [start, end] = [40, 400].map(|offset| Lsn((number << SIZE_BITS) + offset));
        let details =
            [(base::SYSTEM_ID_KEY, SYSTEM.to_string()), (base::WINDOW_KEY, WINDOWS[job].to_string())];
        self.world.known().attachments.push(Attachment {
            name: format!("job{job}"),
            engine: Some("postgres-base".into()),
            position: Some(format!("{start} to {end}, timeline 1")),
            details: details.map(|(name, value)| (name.to_owned(), value)).into(),
            ..Attachment::default()
        });
        let summary = SegmentSummary { size_bits: SIZE_BITS, ..SegmentSummary::default() };
        let key = WalObject::key_for(SYSTEM, &segment_name(1, number, SIZE_BITS), &[0; 16], Some(summary), 1)
            .unwrap();
        self.afar(2).client().create(&key, Bytes::from_static(b"log")).unwrap();
        self.log.push((key, job, self.made.len()));
        self.back_up(2);
    }

    /// Expires the log, which must leave all that the longer window needs.
    fn expire_log(&self, machine: usize) {
        let is_owed = |(_, job, at): &&(ObjectKey, usize, usize)| *job == 0 && self.made[*at].is_owed();
        let owed: Vec<usize> = self.log.iter().filter(is_owed).map(|(.., at)| *at).collect();
        let time = |at: &usize| self.made[*at].snapshot.finished.seconds;
        let anchor = owed.last().and_then(|last| owed.iter().rfind(|at| time(at) <= time(last) - WINDOWS[0]));
        let expired = wal::expire(&self.machine(machine), false, &[], self.world.clock.now()).unwrap();
        for (key, _, at) in &self.log {
            let is_needed = anchor.or(owed.first()).is_some_and(|first| at >= first);
            assert!(!is_needed || expired.iter().all(|meta| meta.key != *key), "{key} was needed");
        }
    }
    fn machine(&self, number: usize) -> Repository {
        self.world.repository(&number.to_string(), self.world.client())
    }

    /// One of the snapshots that fit, and that no collection has deleted.
    fn choose(&self, number: usize, fits: impl Fn(&Made) -> bool) -> Option<usize> {
        let exists =
            |one: &Made| one.harm == Some(Harm::Lost) || self.world.store.blocking_stat(&one.key).is_ok();
        let all = (0..self.made.len()).rev().filter(|at| exists(&self.made[*at]) && fits(&self.made[*at]));
        all.cycle().nth(number)
    }

    fn take(&mut self, step: Step) -> Option<()> {
        match step {
            Step::Backup(machine) => self.back_up(machine),
            Step::Forget(number) => {
                let at = self.choose(number, |one| one.harm != Some(Harm::Lost) && !one.is_protected)?;
                self.world.forget(&self.afar(HOSTS.len()), self.made[at].snapshot.id).unwrap();
                self.made[at].is_forgotten = true;
            }
            Step::Protect(number) => {
                let at = self.choose(number, |one| one.harm.is_none() && one.is_owed())?;
                let new = NewDecision::protect(&[self.made[at].snapshot.id], None);
                decisions::write_decision(
                    self.afar(HOSTS.len()).client(),
                    self.world.keyring(),
                    new,
                    self.world.clock.now(),
                )
                .unwrap();
                self.made[at].is_protected = true;
            }
            Step::Prune(machine, seconds) => self.prune(machine, seconds),
            Step::Lose(number) => {
                let at = self.choose(number, |one| one.harm.is_none())?;
                self.world.store.blocking_delete(&self.made[at].key).unwrap();
                (self.made[at].harm, self.was_harmed) = (Some(Harm::Lost), true);
            }
            Step::Damage(number) => {
                let at = self.choose(number, |one| one.harm.is_none())?;
                self.world.store.overwrite(&self.made[at].key, self.made[at].body.slice(1..));
                (self.made[at].harm, self.was_harmed) = (Some(Harm::Damaged), true);
            }
            Step::PutBack(number) => self.put_back(self.choose(number, |one| one.harm.is_some())?),
            Step::Accept(machine) => self.accept(machine),
            Step::Clone => {
                let [from, to] = [0, 1].map(|machine| self.machine(machine).state_dir());
                let _ = std::fs::remove_dir_all(&to);
                let mut copy = std::process::Command::new("cp");
                assert!(!from.exists() || copy.arg("-a").args([&from, &to]).status().unwrap().success());
                let mut known = self.world.known();
                let parent = known.parents.get(&from).copied();
                known.parents.remove(&to);
                known.parents.extend(parent.map(|parent| (to, parent)));
            }
            Step::Base(job) => self.base(job),
            Step::Miss(replica) => {
                self.away = Some(replica).filter(|at| (1..self.world.stores.len()).contains(at))
            }
            Step::LoseState(machine) => {
                let state = self.machine(machine).state_dir();
                self.world.known().parents.remove(&state);
                std::fs::remove_dir_all(state).ok()?;
            }
        }
        Some(())
    }

    fn back_up(&mut self, machine: usize) {
        let contents = [self.made.len() as u64];
        let snapshot = self.world.back_up_as(HOSTS[machine], &self.afar(machine), &contents).unwrap();
        let key = object_key(&snapshot.host, &snapshot.id).unwrap();
        let body = self.world.store.blocking_get(&key, u64::MAX).unwrap();
        let (is_forgotten, is_protected, is_recorded, is_given_up) = Default::default();
        self.made.push(Made {
            snapshot,
            key,
            body,
            harm: None,
            is_forgotten,
            is_protected,
            is_recorded,
            is_given_up,
        });
    }

    fn put_back(&mut self, at: usize) {
        let one = &mut self.made[at];
        self.world.store.overwrite(&one.key, one.body.clone());
        one.harm = None;
        if one.is_owed() {
            let shown =
                listing::find(&self.world.client(), self.world.keyring(), &one.snapshot.id.to_string());
            assert!(shown.is_ok() && self.world.is_whole(&one.snapshot.id), "snapshot {at} does not restore");
        }
    }

    /// Checks as the command does, and accepts every loss if `accepts`.
    fn check(&self, machine: usize, accepts: bool) -> CheckReport {
        let (repository, now) = (self.machine(machine), self.world.clock.now());
        let indexed = repository.clone().load_index().unwrap();
        let interrupt = &self.world.interrupt;
        let context = check::CheckContext {
            repository: &indexed,
            monitor: &NullMonitor,
            interrupt,
            threads: 1,
            now,
            is_historical: false,
        };
        let mut report = check::check(&context, &CheckOptions::default()).unwrap();
        let losses = report.findings.iter().filter(|one| accepts && LOSSES.contains(&one.code));
        for object in losses.map(|one| one.object.clone()).collect::<Vec<String>>() {
            local_heads::acknowledge(&repository.history_dir(), &object).unwrap();
            report.accept(&object);
        }
        report.mark_accepted();
        damage::save(&repository, indexed.damage(), &report.known, "host", now).unwrap();
        report
    }

    fn accept(&mut self, machine: usize) {
        self.check(machine, true);
        self.made.iter_mut().for_each(|one| one.is_given_up |= one.harm == Some(Harm::Lost));
        let refused = self.prune_as_check_says(machine, Some(0));
        assert!(
            !matches!(refused, Err(CollectError::LostSnapshots { .. })),
            "accepting every loss leads out"
        );
    }

    fn prune_as_check_says(
        &mut self,
        machine: usize,
        seconds: Option<u64>,
    ) -> Result<CollectOutcome, CollectError> {
        let mut found = self.check(machine, false).findings;
        found.retain(|one| {
            one.severity == CheckSeverity::Damage
                && (LOSSES.contains(&one.code) || one.code == "snapshot-damaged")
        });
        self.world.max_time = seconds.map(Duration::from_secs);
        let pruned = self.world.collect(&self.machine(machine), Duration::ZERO).map(|report| report.ending);
        match &pruned {
            Err(CollectError::LostSnapshots { .. } | CollectError::UnreadableSnapshot { .. }) => {
                assert!(self.was_harmed, "false alarm: {found:?}");
                assert!(!found.is_empty(), "check finds nothing: {pruned:?}");
            }
            Ok(_) | Err(CollectError::NoSnapshot) => assert!(found.is_empty(), "prune goes on: {found:?}"),
            // A record that was given up has come back without its data.
            Err(CollectError::Damaged { id, .. }) => {
                assert!(self.made.iter().any(|one| one.snapshot.id == *id && !one.is_owed()));
            }
            Err(error) => panic!("{error}"),
        }
        pruned
    }

    fn prune(&mut self, machine: usize, seconds: Option<u64>) {
        let traced: Vec<bool> = self.made.iter().map(|one| self.leaves_trace(one)).collect();
        let Ok(ending) = self.prune_as_check_says(machine, seconds) else { return };
        for (at, one) in self.made.iter_mut().enumerate().filter(|(_, one)| one.is_owed()) {
            assert!(one.harm.is_none() || !traced[at], "prune goes on without snapshot {at}");
            one.is_given_up = one.harm.is_some();
            one.is_recorded |= ending == CollectOutcome::Done;
        }
        self.expire_log(machine);
    }

    /// Whether the store shows that `one` exists, even if it is lost.
    fn leaves_trace(&self, one: &Made) -> bool {
        let is_in_ruins =
            |other: &Made| other.harm == Some(Harm::Damaged) && other.snapshot.host == one.snapshot.host;
        let has_ruins = self.made.iter().any(is_in_ruins);
        self.world.announces
            || one.harm == Some(Harm::Damaged)
            || one.is_recorded
            || one.is_protected
            || self.is_followed(one, has_ruins)
    }

    /// Whether only lost records lie between `one` and an intact one. A damaged record may pass for them,
    /// unless the intact one names its parent.
    fn is_followed(&self, one: &Made, has_ruins: bool) -> bool {
        let hash = self.world.known().links[&one.snapshot.id].0;
        self.made.iter().filter(|next| next.snapshot.previous == Some(hash)).any(|next| match next.harm {
            None if has_ruins && next.snapshot.parent != Some(one.snapshot.id) => false,
            None => self.world.store.blocking_stat(&next.key).is_ok(),
            Some(Harm::Lost) => self.is_followed(next, has_ruins),
            Some(Harm::Damaged) => false,
        })
    }
}

fn play(steps: &[Step], replicas: usize, announces: bool) {
    let mut history = History::on(World { announces, ..World::on(replicas) });
    for step in steps.iter().chain(&[Step::Prune(HOSTS.len(), None)]) {
        history.take(*step);
    }
    (0..history.made.len()).for_each(|at| history.put_back(at));
}

fn ordinary() -> impl Strategy<Value = Step> {
    prop_oneof![
        8 => (0..HOSTS.len()).prop_map(Step::Backup),
        4 => (0..4usize).prop_map(Step::Forget),
        1 => (0..4usize).prop_map(Step::Protect),
        4 => (0..=HOSTS.len(), proptest::option::of(2..9u64))
            .prop_map(|(machine, time)| Step::Prune(machine, time)),
        1 => (0..=HOSTS.len()).prop_map(Step::LoseState),
        1 => Just(Step::Clone),
        5 => (0..WINDOWS.len()).prop_map(Step::Base),
        2 => (0..3usize).prop_map(Step::Miss),
    ]
}

fn any_step() -> impl Strategy<Value = Step> {
    prop_oneof![
        18 => ordinary(),
        3 => (0..5usize).prop_map(Step::Lose),
        2 => (0..5usize).prop_map(Step::Damage),
        2 => (0..3usize).prop_map(Step::PutBack),
        1 => (0..=HOSTS.len()).prop_map(Step::Accept),
    ]
}

/// `LIFEBOAT_TEST_COLLECT_RUNS` sets the number of cases, and `LIFEBOAT_TEST_SEED` chooses them.
fn config(cases: u32) -> Config {
    let cases =
        std::env::var("LIFEBOAT_TEST_COLLECT_RUNS").ok().and_then(|text| text.parse().ok()).unwrap_or(cases);
    Config { cases, failure_persistence: None, max_shrink_iters: 300, ..Config::default() }
}

proptest! {
    #![proptest_config(config(8))]

    #[test]
    fn check_reports_a_loss_exactly_when_prune_refuses_and_what_is_put_back_restores(
        steps in proptest::collection::vec(any_step(), 8..30), announces: bool
    ) {
        play(&steps, 1, announces);
    }

    #[test]
    fn an_ordinary_life_raises_no_alarm(steps in proptest::collection::vec(ordinary(), 8..24), has_replicas: bool) {
        play(&steps, if has_replicas { 3 } else { 1 }, true);
    }
}

#[test]
fn losses_that_are_easily_taken_for_something_else_stop_prune() {
    use Step::{Backup, Damage, Forget, Lose, Prune};
    let (backup, twin, prune) = (Backup(0), Backup(1), Prune(3, None));
    for steps in [
        // The first after a prune, of a host that it has seen, and of one that it has not.
        &[backup, prune, backup, backup, Lose(1)][..],
        &[Backup(2), prune, backup, backup, Lose(1)],
        &[backup, prune, twin, backup, Lose(1)],
        &[backup, Backup(2), Forget(1), prune, Step::LoseState(0), backup, backup, Lose(1)],
        // While a prune has yet to delete.
        &[backup, backup, Forget(1), Prune(3, Some(7)), twin, backup, Lose(1)],
        // Beside a damaged record that was forgotten: an older, a newer, and the next one.
        &[backup, backup, backup, backup, Damage(3), Forget(3), Lose(1)],
        &[backup, backup, backup, backup, Damage(0), Forget(0), Lose(1)],
        &[backup, backup, backup, backup, Damage(1), Forget(1), Lose(1)],
        // After an older record was put back, and so seems the newest.
        &[backup, backup, Lose(1), Step::PutBack(0), backup, Lose(1)],
    ] {
        let mut history = History::on(World::new());
        steps.iter().for_each(|step| history.take(*step).unwrap());
        let pruned = history.prune_as_check_says(3, None);
        assert!(matches!(pruned, Err(CollectError::LostSnapshots { .. })), "{steps:?}: {pruned:?}");
        history.put_back(history.choose(0, |one| one.harm == Some(Harm::Lost)).unwrap());
        assert_eq!(history.prune_as_check_says(3, None).unwrap(), CollectOutcome::Done, "{steps:?}");
    }
}

#[test]
fn an_accepted_loss_stays_accepted_while_an_interrupted_prune_goes_on() {
    use Step::{Accept, Backup, Lose, Prune};
    let backup = Backup(2);
    play(
        &[backup, Backup(0), Prune(0, Some(2)), backup, Lose(0), backup, Backup(0), Accept(0), Backup(0)],
        1,
        true,
    );
}
