//! Every safety check applies at every entry point: `files` tests restores, and `databases` tests loads.
//!
//! The oracles are the bytes and modes on the disk. A plan is built before the danger arises, so that only
//! the run can notice it.

mod databases;
mod files;
mod mounts;

use std::fs;
use std::path::{Path, PathBuf};

use engine::crypto::x25519::Identity;

use crate::program::{Run, Sandbox, finish};
use crate::world::this_machine;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EntryPoint {
    /// `restore` or `database restore`.
    Command,
    PlanFile,
    BuiltPlan,
    Runbook,
    Rescue,
    Drill,
}

/// A repository with a replica, and one job whose backups are signed with a key of its own.
struct Scene {
    sandbox: Sandbox,
}

impl Scene {
    /// `job` is appended to the job's settings.
    fn new(job: impl FnOnce(&Scene) -> String) -> Self {
        let scene = Self { sandbox: Sandbox::new() };
        let settings = "[repository.main]\nurl = 'repo'\nidentity_file = 'identity'\n\
            [[repository.main.replica]]\nname = 'second'\nurl = 'replica'\n[job.app]\nsources = 'source'\n";
        scene.put("lifeboat.toml", &format!("{settings}{}", job(&scene)));
        scene.put("source/file", "saved");
        let [owner, host] = ["identity", "host-key"].map(|name| {
            let identity = Identity::generate();
            scene.put(name, identity.to_secret_text().expose());
            identity.to_recipient().to_string()
        });
        scene.ok(&["init", "--recipient", &owner]);
        scene.ok(&["key", "add", "--role", "restorer", "--label", "host", "--recipient", &host]);
        scene
    }

    fn path(&self, name: impl AsRef<Path>) -> PathBuf {
        self.sandbox.path(name)
    }

    fn text(&self, name: impl AsRef<Path>) -> String {
        self.path(name).to_str().unwrap().to_owned()
    }

    fn put(&self, name: impl AsRef<Path>, text: &str) {
        let path = self.path(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn run(&self, words: &[&str]) -> Run {
        let mut command = self.sandbox.command(words);
        command.env("LIFEBOAT_CONFIG", self.path("lifeboat.toml"));
        command.env("LIFEBOAT_STATE_DIR", self.path("state")).env("LIFEBOAT_CACHE_DIR", self.path("cache"));
        finish(command)
    }

    fn ok(&self, words: &[&str]) {
        let run = self.run(words);
        assert_eq!(run.status, Some(0), "{words:?} {run:?}");
    }

    fn back_up(&self) {
        self.ok(&["backup", "app", "--identity", "host-key"]);
    }

    fn remove_key(&self) {
        self.ok(&["key", "remove", "host"]);
    }

    /// Writes `plan.toml`, with one component.
    fn write_plan(&self, root: &str, component: &str) {
        let head = "schema = 'lifeboat.plan-file/1'\nname = 'p'\n[target]\nkind = 'running-system'\n";
        self.put("plan.toml", &format!("{head}root = '{root}'\n[component.it]\n{component}"));
    }

    /// Runs `words` with the confirmation that this machine may be changed.
    fn confirmed(&self, words: &[&str], more: &[&str]) -> Run {
        self.run(&[words, &["--confirm", &this_machine()], more].concat())
    }

    /// Runs a runbook with one step.
    fn run_step(&self, step: &str) -> Run {
        let head = "schema = 'lifeboat.runbook/1'\ntitle = 't'\n[[step]]\nid = 'it'\n";
        self.put("runbooks/one.toml", &format!("{head}{step}"));
        self.run(&["runbook", "run", "one", "--mode", "live", "--no-wait"])
    }

    /// The full output of a run. For a runbook, this includes the output of its step.
    fn told(&self, run: &Run, entrance: EntryPoint) -> String {
        let report =
            (entrance == EntryPoint::Runbook).then(|| self.run(&["runbook", "report", "latest"]).stdout);
        format!("{}{}{}", run.stdout, run.stderr, report.unwrap_or_default())
    }
}
