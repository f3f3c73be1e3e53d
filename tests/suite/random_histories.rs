//! Seeded random histories of a repository on three replicas, with a database log, protections, clones, policies,
//! prunes and a copy. At the end, everything that must be retained is on every replica and in the copy.
//!
//! `LIFEBOAT_TEST_HISTORIES=100` sets the number of histories.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::process::Command;

use serde_json::Value;

use crate::object_faults::{EVERYTHING, Site};
use crate::rng::Dice;

const MACHINES: [&str; 3] = ["first", "second", "third"];

struct Simulation {
    site: Site,
    dice: Dice,
    /// The text in the last snapshot of each machine, with that snapshot.
    newest: BTreeMap<&'static str, (String, String)>,
    protected: BTreeSet<(String, String)>,
    away: Option<&'static str>,
    steps: Vec<u64>,
}

impl Simulation {
    fn new(seed: u64) -> Self {
        let site = Site::new();
        ["a", "b", "c"].iter().for_each(|name| site.fill(name, &EVERYTHING));
        let replica = |name: &str| format!("[[repository.main.replica]]\nname = '{name}'\nurl = '{name}'\n");
        site.configure(&format!("url = 'a'\n{}{}", replica("b"), replica("c")));
        site.ok(&format!("init --repo copy --recipient {}", site.recipient()));
        fs::create_dir(site.sandbox.path("data")).unwrap();
        let (newest, protected, away, steps) = Default::default();
        Self { site, dice: Dice::new(seed), newest, protected, away, steps }
    }

    fn back_up(&mut self, machine: &'static str) {
        let text = format!("{machine} {}", self.steps.len());
        fs::write(self.site.sandbox.path("data/file"), &text).unwrap();
        let run = self.site.run_on(machine, "backup data --host app --json");
        assert!(matches!(run.status, Some(0 | 6)), "{:?} {run:?}", self.steps);
        let report: Value = serde_json::from_str(&run.stdout).unwrap();
        self.newest.insert(machine, (text, report["snapshot"].as_str().unwrap().to_owned()));
    }

    fn reconnect_replica(&mut self) {
        let Some(name) = self.away.take() else { return };
        fs::rename(self.site.sandbox.path("away"), self.site.sandbox.path(name)).unwrap();
    }

    fn step(&mut self) {
        let (step, machine) = (self.dice.roll(12), MACHINES[self.dice.roll(3) as usize]);
        self.steps.push(step);
        let admin = |line: &str, statuses: &[i32]| {
            let run = self.site.run_on("admin", line);
            assert!(
                run.status.is_some_and(|status| statuses.contains(&status)),
                "{:?} {line}: {run:?}",
                self.steps
            );
        };
        match step {
            0..=4 => {
                if !self.newest.contains_key(machine) {
                    // A new machine is a clone of the first, including all its local state.
                    let [from, to] = [MACHINES[0], machine].map(|name| self.site.sandbox.path(name));
                    assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
                    self.back_up(MACHINES[0]);
                }
                self.back_up(machine);
            }
            5 => {
                let chosen = self.newest.get(machine).unwrap_or(&self.newest[MACHINES[0]]).clone();
                admin(&format!("protect {}", chosen.1), &[0, 6]);
                self.protected.insert(chosen);
            }
            6 | 7 => admin("forget --keep-last 1 --host app --host db1", &[0, 3, 6]),
            // Prune waits for all replicas.
            8 => admin("prune", if self.away.is_some() { &[6, 14] } else { &[0, 6] }),
            9 => admin("copy --to copy", &[0, 6]),
            10 if self.away.is_none() => {
                let name = ["b", "c"][self.dice.roll(2) as usize];
                fs::rename(self.site.sandbox.path(name), self.site.sandbox.path("away")).unwrap();
                self.away = Some(name);
            }
            _ => self.reconnect_replica(),
        }
    }

    fn assert_all_retained(&self, place: &str) {
        self.site.ok(&format!("check --read-data --repo {place}"));
        let line = format!("database restore main --host db1 --at latest --to then --dry-run --repo {place}");
        let run = self.site.run_on("admin", &line);
        // Without the first store, this machine cannot tell whether the other host has made a later backup.
        assert_eq!(run.status, Some(if ["./b", "./c"].contains(&place) { 6 } else { 0 }), "{line}: {run:?}");
        let listed: Value = serde_json::from_str(
            &self.site.ok(&format!("snapshots --host app --json --repo {place}")).stdout,
        )
        .unwrap();
        let file = self.site.sandbox.path("data/file");
        let text = |one: &Value| {
            self.site
                .ok(&format!("cat {}:{} --repo {place}", one["id"].as_str().unwrap(), file.display()))
                .stdout
        };
        let found: BTreeSet<String> = listed["snapshots"].as_array().unwrap().iter().map(text).collect();
        for (owed, _) in self.newest.values().chain(&self.protected) {
            assert!(found.contains(owed), "{:?}: {place} lacks {owed}, and has {found:?}", self.steps);
        }
    }
}

#[test]
fn protected_snapshots_the_last_of_each_clone_and_the_log_are_on_every_replica_and_in_the_copy() {
    for seed in 0..std::env::var("LIFEBOAT_TEST_HISTORIES").map_or(1, |text| text.parse().unwrap()) {
        let mut life = Simulation::new(seed);
        life.back_up(MACHINES[0]);
        (0..20).for_each(|_| life.step());
        life.reconnect_replica();
        for line in ["replica sync", "prune", "copy --to copy"] {
            life.site.ok(line);
        }
        ["./a", "./b", "./c", "./copy"].iter().for_each(|place| life.assert_all_retained(place));
    }
}
