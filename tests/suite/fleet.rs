//! Many hosts in one repository, watched from one machine. Each machine is a directory, and `faketime` sets
//! its clock.

mod host_list;
mod joining;
pub mod scale;
mod thirty_hosts;

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::program::{Run, finish};
use crate::world::World;

const ADMIN: &str = "admin";
const NIGHTLY: &str = "[objectives]\nrpo = '26h'\n[job.files]\nsources = '~/data'\n";

/// A repository, and the machine `admin` with a restorer's key and no job.
struct Fleet {
    world: World,
}

impl Fleet {
    /// Returns `None` if the clock cannot be faked. `more` is appended to the configuration of `admin`.
    fn new(more: &str) -> Option<Self> {
        let fleet = crate::skip::are_there(&["faketime"]).then(|| Self { world: World::new() })?;
        fs::create_dir(fleet.path(ADMIN, "")).unwrap();
        fs::copy(fleet.world.path("identity"), fleet.path(ADMIN, "key")).unwrap();
        fleet.configure(ADMIN, more);
        Some(fleet)
    }

    fn path(&self, host: &str, name: &str) -> PathBuf {
        self.world.path(host).join(name)
    }

    fn configure(&self, host: &str, more: &str) {
        let url = self.world.path("repo");
        let text = format!(
            "[defaults]\nhost = '{host}'\nrepository = 'main'\n[repository.main]\nurl = {url:?}\nidentity_file = 'key'\n{more}"
        );
        fs::write(self.path(host, "lifeboat.toml"), text).unwrap();
    }

    /// Creates the machine `host` with some data, and nothing else.
    fn machine(&self, host: &str) {
        fs::create_dir_all(self.path(host, "data")).unwrap();
        fs::write(self.path(host, "data/file"), host).unwrap();
    }

    /// Creates `host` with a month-old writer key, and `more` in its configuration.
    fn writer(&self, host: &str, more: &str) {
        self.machine(host);
        self.ends(ADMIN, "-30d", &format!("host add {host}"), 0);
        let file: Value =
            serde_json::from_slice(&fs::read(self.path(ADMIN, &format!("{host}.join"))).unwrap()).unwrap();
        fs::write(self.path(host, "key"), file["identity"].as_str().unwrap()).unwrap();
        self.configure(host, more);
    }

    /// The command `line` on `host`, whose clock is offset by `when`.
    fn command(&self, host: &str, when: &str, line: &str) -> Command {
        let mut command = Command::new("faketime");
        command.args(["-f", when, env!("CARGO_BIN_EXE_lifeboat")]).args(line.split(' '));
        command.env_clear().env("PATH", "/usr/bin:/bin").env("TZ", "UTC").env("NO_FAKE_STAT", "1");
        let places = [("HOME", ""), ("LIFEBOAT_STATE_DIR", "state"), ("LIFEBOAT_CACHE_DIR", "cache")];
        command.envs(places.map(|(name, place)| (name, self.path(host, place))));
        command.env("LIFEBOAT_CONFIG", self.path(host, "lifeboat.toml"));
        command.current_dir(self.path(host, "")).stdin(Stdio::null());
        command
    }

    #[track_caller]
    fn ends(&self, host: &str, when: &str, line: &str, status: i32) -> Run {
        let run = finish(self.command(host, when, line));
        assert_eq!(run.status, Some(status), "{host} at {when}: {line}: {run:?}");
        run
    }

    #[track_caller]
    fn json(&self, when: &str, line: &str) -> Value {
        let run = finish(self.command(ADMIN, when, &format!("{line} --json")));
        serde_json::from_str(&run.stdout).unwrap_or_else(|_| panic!("{line}: {run:?}"))
    }

    /// `HOST/JOB STATE` for each job of `host list`, in one line.
    #[track_caller]
    fn states(&self, when: &str) -> String {
        let line = |row: &Value| {
            let word = |name: &str| row[name].as_str().unwrap_or("-").to_owned();
            format!("{}/{} {}", word("host"), word("job"), word("state"))
        };
        self.json(when, "host list")["hosts"]
            .as_array()
            .unwrap()
            .iter()
            .map(line)
            .collect::<Vec<_>>()
            .join(", ")
    }

    /// The number of snapshots of each host.
    fn counts(&self) -> BTreeMap<String, usize> {
        let mut counts = BTreeMap::new();
        for snapshot in self.json("+0d", "snapshots")["snapshots"].as_array().unwrap() {
            *counts.entry(snapshot["host"].as_str().unwrap().to_owned()).or_default() += 1;
        }
        counts
    }
}
