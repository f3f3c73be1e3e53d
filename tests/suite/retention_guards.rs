//! `forget` keeps what a job's policy keeps, and touches only the snapshots that were selected.

use std::fs;
use std::process::Command;

use crate::program::Run;
use crate::world::{World, this_machine};

/// A repository with the job `files`, whose policy is `retention`.
struct Site(World);

impl Site {
    fn new(retention: &str) -> Self {
        let world = World::new();
        fs::create_dir(world.path("data")).unwrap();
        fs::write(world.path("data/file"), "text").unwrap();
        let job = format!("[job.files]\nsources = 'data'\nretention = {{ {retention} }}\n");
        fs::write(world.path("here.toml"), &job).unwrap();
        fs::write(world.path("other.toml"), format!("[defaults]\nhost = 'other'\n{job}")).unwrap();
        fs::write(world.path("none.toml"), "").unwrap();
        Self(world)
    }

    /// Runs `line` with the configuration and the state of `machine`.
    #[track_caller]
    fn on(&self, machine: &str, status: i32, line: &str) -> Run {
        let line = format!("{line} --config {machine}.toml --state-dir {machine}");
        let run = self.0.run(&Vec::from_iter(line.split(' ')));
        assert_eq!(run.status, Some(status), "{line}: {run:?}");
        run
    }

    fn back_up(&self, machine: &str, count: usize) {
        (0..count).for_each(|_| drop(self.on(machine, 0, "backup files")));
    }

    fn count(&self, filter: &[&str]) -> usize {
        self.0.json(&[&["snapshots", "--json"], filter].concat())["snapshots"].as_array().unwrap().len()
    }
}

#[test]
fn calendar_rules_keep_todays_backups_unless_the_job_sets_keep_within() {
    for (retention, left) in [("keep_yearly = 1", 5), ("keep_yearly = 1, keep_within = '0d'", 3)] {
        let site = Site::new(retention);
        site.back_up("here", 5);
        // An interval includes its first second, so even `0d` keeps the backups of this one.
        std::thread::sleep(std::time::Duration::from_secs(1));
        site.on("here", 0, "forget --prune files");
        assert_eq!(site.count(&[]), left, "{retention}");
    }
}

#[test]
fn a_typed_policy_needs_consent_only_for_what_the_jobs_policy_keeps() {
    let site = Site::new("keep_last = 3");
    site.back_up("here", 5);
    site.on("here", 0, "forget --keep-last 4");
    // Without the configuration, the host's report shows that the job has a policy.
    for (machine, line) in [
        ("here", "forget --keep-last 1"),
        ("here", "forget files --keep-daily 7 --force --prune"),
        ("none", "forget --keep-last 1"),
    ] {
        assert!(site.on(machine, 13, line).stderr.contains("--yes`"));
        assert_eq!(site.count(&[]), 4, "{line}");
    }
    assert!(site.on("here", 0, "forget --keep-last 1 --dry-run").stderr.contains("for 2 snapshots"));
    site.on("here", 0, "forget --keep-last 1 --yes");
    assert_eq!(site.count(&[]), 1);
}

#[test]
fn a_typed_policy_covers_other_hosts_only_by_name() {
    let site = Site::new("keep_last = 3");
    site.back_up("other", 3);
    assert!(site.on("here", 2, "forget --keep-last 1 --yes").stderr.contains("--host"));
    site.back_up("here", 2);
    for line in ["forget --keep-last 1 --yes", "forget files --keep-last 1 --yes"] {
        assert!(site.on("here", 0, line).stderr.contains("(other) stay"));
    }
    site.on("none", 13, "forget --keep-last 1 --host other");
    assert_eq!((site.count(&[]), site.count(&["--host", "other"])), (4, 3));
    site.on("none", 0, "forget --keep-last 1 --host other --yes");
    assert_eq!(site.count(&[]), 2);
}

#[test]
fn imported_selects_only_imported_snapshots() {
    let site = Site::new("keep_last = 1");
    for day in 1..=3 {
        fs::write(site.0.path("data/file"), day.to_string()).unwrap();
        let tar = Command::new("tar").args(["cf", "old.tar", "data"]).current_dir(site.0.path("")).status();
        assert!(tar.unwrap().success());
        site.on("here", 0, &format!("import tar old.tar --host {} --time 2020-01-0{day}", this_machine()));
    }
    site.back_up("here", 3);
    site.on("here", 0, "forget --imported");
    site.on("here", 0, "forget --imported --keep-monthly 12");
    assert_eq!((site.count(&[]), site.count(&["--job", "files"])), (4, 3));
}
