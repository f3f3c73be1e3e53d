//! `prune` separates what the newest snapshots need from the rest, so that their restores fetch little else.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use engine::base::monitor::{Interrupt, NullMonitor};
use engine::base::time::Timestamp;
use engine::repo::snapshot::listing;
use engine::restore::execute::execute;
use engine::restore::guard::trust::{AuthorTrust, TrustOverrides};
use engine::restore::guard::unsaved::Clearance;
use engine::restore::guard::{ProtectedPaths, RestoreGuards};
use engine::restore::options::RestoreOptions;
use engine::restore::plan::plan;
use engine::restore::repository::{RepositorySource, origin_of};

use crate::cold_storage::fake::Fake;
use crate::fleet::scale::open;
use crate::large_repository::{as_new_machine, ok, remotely, upload};
use crate::trees::tree;
use crate::world::this_machine;
use crate::world::{World, noise, wait_for};

const FILE_COUNT: u64 = 200;
const FILE_BYTES: usize = 60_000;
const SOURCE_BYTES: u64 = FILE_COUNT * FILE_BYTES as u64;

/// Backups of directories in which every other file was replaced once.
struct History {
    world: World,
    /// Each snapshot's id and source, and what that held.
    snapshots: Vec<(String, &'static str, BTreeMap<OsString, String>)>,
}

impl History {
    fn of(sources: &[&'static str]) -> Self {
        let (world, mut snapshots, mut seed) = (World::new(), Vec::new(), 0);
        for (step, source) in [1, 2].into_iter().flat_map(|step| sources.iter().map(move |one| (step, *one)))
        {
            fs::create_dir_all(world.path(source)).unwrap();
            for number in (0..FILE_COUNT).step_by(step) {
                seed += 2;
                fs::write(world.path(source).join(format!("{number:03}")), noise(FILE_BYTES, seed)).unwrap();
            }
            let id = world.json(&["backup", source, "--json"])["snapshot"].as_str().unwrap().to_owned();
            snapshots.push((id, source, tree(&world.path(source))));
        }
        Self { world, snapshots }
    }

    /// What the restore of a snapshot fetches, as a multiple of its size.
    fn fetched_share(&self, number: usize) -> f64 {
        let plan = self.world.json(&[
            "restore",
            &self.snapshots[number].0,
            "--target",
            "new",
            "--dry-run",
            "--json",
        ]);
        plan["counts"]["fetch_bytes"].as_u64().unwrap() as f64 / SOURCE_BYTES as f64
    }

    fn assert_intact(&self) {
        ok(&self.world, "check --read-data");
        for (id, source, expected) in &self.snapshots {
            as_new_machine(&self.world);
            let name = format!("{id}:{}", self.world.path(source).display());
            assert_eq!(self.world.run(&["restore", &name, "--target", "out"]).status, Some(0));
            assert!(tree(&self.world.path("out")) == *expected, "{id}");
        }
    }
}

#[test]
fn the_newest_snapshot_of_each_job_fetches_only_its_own_data_and_the_older_ones_stay_intact() {
    let history = History::of(&["one", "two"]);
    let (world, packs) = (&history.world, history.world.objects("packs"));
    assert!(history.fetched_share(2).min(history.fetched_share(3)) > 1.4);
    for line in ["prune --no-regroup", "prune --dry-run", "prune --delete-only", "prune --max-repack 1M"] {
        ok(world, line);
        assert_eq!(world.objects("packs"), packs, "{line}");
    }
    assert_eq!(world.json(&["prune", "--json"])["packs_regrouped"], 2);
    assert!((0..4).all(|number| history.fetched_share(number) < 1.01));
    history.assert_intact();

    let packs = world.objects("packs");
    ok(world, "prune --max-unused 0%");
    assert_eq!(world.objects("packs"), packs);

    // The older data has packs of its own now, which go without a rewrite.
    ok(world, &format!("forget {} {}", history.snapshots[0].0, history.snapshots[1].0));
    let report = world.json(&["prune", "--json"]);
    assert!(report["bytes_unused"] == 0 && report["bytes_written"] == 0, "{report}");
}

#[test]
fn a_restore_follows_the_chunks_that_a_prune_moves_and_reports_no_damage() {
    let history = History::of(&["one"]);
    let (world, (id, source, expected)) = (&history.world, &history.snapshots[1]);
    let indexed = open(&world.path("repo"), &world.path("identity")).load_index().unwrap();
    let repository = indexed.repository();
    let snapshot = listing::find(repository.client(), repository.keyring(), id).unwrap();
    let mut options = RestoreOptions::new(world.path("out"), world.path("journal"));
    options.selection.subpath = Some(world.path(source).into_os_string().into_encoded_bytes());
    let (restore_source, interrupt) = (RepositorySource::new(&indexed).unwrap(), Interrupt::default());
    let trust = AuthorTrust::of(repository, &snapshot, TrustOverrides::uniform(None));
    let (stores, other_stores, local_dirs, key_files, config_files, job_excludes) = Default::default();
    let protected =
        &ProtectedPaths { stores, other_stores, local_dirs, key_files, config_files, job_excludes };
    let guards = RestoreGuards { protected, trust, user_excludes: &[] };
    let planned =
        plan(&restore_source, &origin_of(&snapshot).unwrap(), &options, guards, &NullMonitor, &interrupt)
            .unwrap();

    assert_eq!(world.json(&["prune", "--json"])["packs_regrouped"], 1);
    let summary =
        execute(&restore_source, &planned, &options, &Clearance::by_consent(), &NullMonitor, &interrupt)
            .unwrap();
    assert!(summary.failed.is_empty() && tree(&world.path("out")) == *expected, "{summary:?}");
    assert_eq!(indexed.updated_damage(Timestamp::default()), None);
    assert_eq!(summary.requests, planned.counts().requests, "the missing pack was asked for block by block");
}

/// Starts `line` with a slow download, and returns when it has begun to write.
fn begin_slowly(world: &World, line: &str) -> Child {
    let mut command =
        world.command(&Vec::from_iter(line.split(' ').chain(["--target", "out", "--limit-download", "3M"])));
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    wait_for("the first file", Duration::from_secs(60), || {
        world.path("out").exists() && !world.objects("../out").is_empty()
    });
    child
}

/// The status and the output of `line`, which is stopped while `others` run.
fn overtaken(world: &World, line: &str, others: &[&str]) -> (Option<i32>, String) {
    let child = begin_slowly(world, line);
    let signal = |name| {
        assert!(
            Command::new("sh")
                .args(["-c", &format!("kill -{name} {}", child.id())])
                .status()
                .unwrap()
                .success()
        )
    };
    signal("STOP");
    let runs = Vec::from_iter(others.iter().map(|line| world.run(&Vec::from_iter(line.split(' ')))));
    signal("CONT");
    let ended = child.wait_with_output().unwrap();
    assert!(runs.iter().all(|run| run.status == Some(0)), "{runs:?}");
    (ended.status.code(), String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into_owned())
}

#[test]
#[ignore = "system"]
fn a_snapshot_that_is_forgotten_or_pruned_during_its_restore_is_not_reported_as_damage() {
    for (line, forget, status, text) in [
        ("restore latest", "forget latest --prune", 1, "pruned during the restore"),
        ("rescue", "forget latest --prune", 3, "pruned during the restore"),
        ("rescue", "forget latest", 3, "forgotten meanwhile"),
    ] {
        let is_overtaken = |_| {
            let world = History::of(&["one"]).world;
            let (ended, said) = overtaken(&world, line, &[forget]);
            println!("{line}: {ended:?} {said}");
            assert!(!said.contains("damaged") && !world.path("repo/evidence/checks/damage").exists());
            ended == Some(status) && said.contains(text)
        };
        // On a busy machine, the download may be over before the process is stopped.
        assert!((0..5).any(is_overtaken), "{line}");
    }
}

#[test]
#[ignore = "system"]
fn a_continued_rescue_whose_snapshots_were_forgotten_points_to_the_newer_ones() {
    let history = History::of(&["one"]);
    let world = &history.world;
    let mut killed = begin_slowly(world, "rescue");
    killed.kill().unwrap();
    killed.wait().unwrap();
    ok(world, "backup one");
    ok(world, &format!("forget {} {}", history.snapshots[0].0, history.snapshots[1].0));
    let run = world.run(&["rescue", "--target", "out"]);
    assert!(run.status == Some(1) && run.stderr.contains("--restart"), "{run:?}");
    let run = world.run(&["rescue", "--target", "out", "--restart", "--confirm", &this_machine()]);
    assert!(run.status == Some(3) && run.stderr.contains("are still there"), "{run:?}");
    assert!(
        tree(&world.path("out").join(world.path("one").strip_prefix("/").unwrap())) == history.snapshots[1].2
    );
}

#[test]
#[ignore = "system"]
fn locked_cold_and_prepaid_packs_and_those_of_an_older_key_are_left_alone() {
    let history = History::of(&["one"]);
    let world = &history.world;
    let packs = world.objects("packs");
    let keys = packs.iter().map(|pack| pack.strip_prefix(world.path("repo")).unwrap().display().to_string());
    let keys: Vec<String> = keys.filter(|key| !key.starts_with("packs/0")).collect();
    let fakes = ["free", "locked", "GLACIER", "STANDARD_IA"].map(|state| (state, Fake::locking()));
    for (state, fake) in &fakes {
        upload(world, fake);
        for key in &keys {
            match *state {
                "free" => {}
                "locked" => {
                    let retained =
                        fake.bucket(|bucket| bucket.retain(&format!("pre/fix/{key}"), "COMPLIANCE", 1 << 32));
                    assert_eq!(retained, Some(true));
                }
                class => fake.move_to(key, class),
            }
        }
        let (run, _) = remotely(world, fake, "prune");
        assert!(
            run.status == Some(0) && run.stdout.contains("regrouped") == (*state == "free"),
            "{state}: {run:?}"
        );
    }
    ok(world, "key rotate");
    assert_eq!(world.json(&["prune", "--json"])["packs_regrouped"], 0);
}

#[test]
fn a_damaged_pack_is_reported_and_kept_and_blocks_no_other_job() {
    let history = History::of(&["one", "two"]);
    let world = &history.world;
    let damaged =
        world.objects("packs").into_iter().max_by_key(|pack| pack.metadata().unwrap().len()).unwrap();
    let mut bytes = fs::read(&damaged).unwrap();
    // So far back that a new pack is stored before the damage is met.
    bytes[10_000_000..11_500_000].fill(0);
    fs::write(&damaged, bytes).unwrap();
    let run = world.run(&["prune"]);
    assert!(
        run.status == Some(4) && run.stderr.contains(damaged.file_name().unwrap().to_str().unwrap()),
        "{run:?}"
    );
    assert!(!run.stderr.contains("the index"), "{run:?}");
    assert!(damaged.exists() && history.fetched_share(2).min(history.fetched_share(3)) < 1.01);
}
