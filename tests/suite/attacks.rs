//! Seeded attacks on a real locked bucket, mixed with legitimate backups, renewals, prunes and key rotations.
//! Afterwards a new machine runs only the commands that Lifeboat prints, and must recover every acknowledged snapshot.
//!
//! `LIFEBOAT_TEST_ATTACKS=200` sets the number of histories, and `LIFEBOAT_TEST_ATTACK_SEED=N` the first seed.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use bytes::Bytes;
use engine::crypto::x25519::Identity;
use engine::store::client::Client;
use engine::store::key::ObjectKey;
use serde_json::Value;

use crate::object_lock::{make_locked_bucket, now, store};
use crate::program::{Run, Sandbox, finish};
use crate::rng::Dice;
use crate::seaweed::{OWNER, Weed, weed};
use crate::world::noise;

const FOLDERS: [&str; 10] =
    ["", "config", "keys/", "packs/", "index/", "snapshots/", "epochs/", "decisions/", "runbooks/", "hosts/"];
const RUNBOOK: &str =
    "schema = 'lifeboat.runbook/1'\ntitle = 'Wait'\n[[step]]\nid = 'wait'\nkind = 'wait'\nfor = '1s'\n";

struct History {
    sandbox: Sandbox,
    /// The bucket's URL, without the lock options.
    url: String,
    /// Grows with each renewal, so that every lock is due for renewal.
    lock_days: u64,
    dice: Dice,
    /// The contents of the test file in each acknowledged snapshot.
    made: BTreeMap<String, String>,
    protected: BTreeSet<String>,
    thieves: u64,
    told: Vec<String>,
}

impl History {
    fn new(weed: &Weed, seed: u64) -> Self {
        let (sandbox, url, dice) = (Sandbox::new(), weed.url_in("locked"), Dice::new(seed));
        let (made, protected, told) = Default::default();
        let mut history = Self { sandbox, url, lock_days: 2, dice, made, protected, thieves: 0, told };
        let recipient = |name: &str| {
            let identity = Identity::generate();
            fs::write(history.sandbox.path(name), identity.to_secret_text().expose()).unwrap();
            identity.to_recipient().to_string()
        };
        let [owner, keeper, web1] = ["owner", "keeper", "web1"].map(recipient);
        history.ok("admin", "owner", &format!("init --recipient {owner}"));
        history.ok("admin", "owner", &format!("key add --role maintainer --recipient {keeper}"));
        history.ok("admin", "owner", &format!("key add --role writer --host web1 --recipient {web1}"));
        fs::create_dir(history.sandbox.path("books")).unwrap();
        fs::write(history.sandbox.path("books/wait.toml"), RUNBOOK).unwrap();
        history.ok("admin", "owner", "runbook publish wait --dir books");
        history
    }

    fn run(&mut self, machine: &str, key: &str, line: &str) -> Run {
        let mut command = self.sandbox.command(&line.split(' ').collect::<Vec<_>>());
        command.env("LIFEBOAT_REPO", format!("{}&lock=compliance&lock-for={}d", self.url, self.lock_days));
        command.env("LIFEBOAT_IDENTITY_FILE", self.sandbox.path(key));
        command.env("LIFEBOAT_STATE_DIR", self.sandbox.path(format!("{machine}.state")));
        command.env("LIFEBOAT_CACHE_DIR", self.sandbox.path(format!("{machine}.cache")));
        command.env("AWS_ACCESS_KEY_ID", OWNER.0).env("AWS_SECRET_ACCESS_KEY", OWNER.1);
        command.env("AWS_EC2_METADATA_DISABLED", "true");
        let run = finish(command);
        self.told.push(format!("{machine}: {line}: {:?}", run.status));
        run
    }

    #[track_caller]
    fn ok(&mut self, machine: &str, key: &str, line: &str) -> Run {
        let run = self.run(machine, key, line);
        assert_eq!(run.status, Some(0), "{line}\n{}\n{}", run.stdout, run.stderr);
        run
    }

    /// Backs up `text`, and a large file that some other snapshots have too.
    fn back_up(&mut self, machine: &str, text: &str, more: &str) -> Option<String> {
        let (host, key) = if machine == "admin" { ("admin", "owner") } else { ("web1", "web1") };
        fs::create_dir_all(self.sandbox.path("data")).unwrap();
        fs::write(self.sandbox.path("data/file"), text).unwrap();
        fs::write(self.sandbox.path("data/large"), noise(40_000, self.dice.roll(3))).unwrap();
        let run = self.run(machine, key, &format!("backup data --host {host} --json{more}"));
        let report: Value = serde_json::from_str(&run.stdout).ok()?;
        let id = report["snapshot"].as_str()?.to_owned();
        self.made.insert(id.clone(), text.to_owned());
        Some(id)
    }

    fn some_snapshot(&mut self) -> String {
        self.made.keys().nth(self.dice.roll(self.made.len() as u64) as usize).unwrap().clone()
    }

    /// Runs a random legitimate operation. Any of them may fail once the attack has begun.
    fn legitimate_step(&mut self) {
        match self.dice.roll(9) {
            0..=2 => drop(self.back_up("web1", &format!("web1 {}", self.told.len()), "")),
            3 => drop(self.back_up("admin", &format!("admin {}", self.told.len()), "")),
            4 => {
                let id = self.some_snapshot();
                self.run("admin", "owner", &format!("forget {id} --prune"));
            }
            5 => drop(self.run("admin", "owner", "prune --max-unused 0%")),
            6 => {
                let id = self.some_snapshot();
                if self.run("admin", "owner", &format!("protect {id}")).status == Some(0) {
                    self.protected.insert(id);
                }
            }
            7 => {
                self.lock_days = (self.lock_days * 3).min(30_000);
                self.run("admin", "owner", "lock extend");
            }
            _ => drop(self.run("admin", "owner", "key rotate")),
        }
    }

    fn attack(&mut self, clean: &str) {
        let client = Client::new(store(&self.url, OWNER, false)).unwrap();
        let (folder, every) =
            (FOLDERS[self.dice.roll(10) as usize], [1, 1, 2, 5][self.dice.roll(4) as usize]);
        let mut victims = client.list("").unwrap();
        victims.retain(|meta| meta.key.as_str().starts_with(folder) && self.dice.roll(every) == 0);
        self.thieves += 1;
        let (thief, deed) = (format!("thief{}", self.thieves), self.dice.roll(9));
        self.told.push(format!("{thief}: deed {deed} on {} objects below {folder:?}", victims.len()));
        match deed {
            0 | 1 => {
                victims.iter().for_each(|meta| client.block_on(client.store().delete(&meta.key)).unwrap())
            }
            2 | 3 => {
                for meta in &victims {
                    let size = if deed == 2 { 700 } else { meta.size as usize };
                    client.put(&meta.key, noise(size, self.thieves).into()).unwrap();
                }
            }
            4 => self.plant(&client),
            5 => {
                let dated = format!(" --time {clean}");
                self.back_up(if every == 1 { "web1" } else { &thief }, "encrypted", &dated);
            }
            6 => {
                // Only unlocked objects can be destroyed: markers, sessions, and the attacker's own junk.
                let vault = client.store().vault().unwrap();
                let all = client.block_on(vault.versions("")).unwrap();
                for one in all
                    .iter()
                    .filter(|one| one.key.as_str().starts_with(folder) && self.dice.roll(every) == 0)
                {
                    let _ = client.block_on(vault.delete_version(&one.key, &one.id));
                }
            }
            _ => self.misuse_a_maintainers_key(&thief, deed == 8),
        }
    }

    /// Stores junk, or a copy of a real object, under names that Lifeboat uses.
    fn plant(&mut self, client: &Client) {
        let all = client.list("").unwrap();
        for _ in 0..3 {
            let name = format!("{:032x}", u128::from(self.dice.roll(u64::MAX)) << 60);
            let names = [
                format!("snapshots/web1/{name}"),
                format!("index/{name}"),
                format!("packs/{}/{name}", &name[..2]),
                format!("decisions/{name}"),
                format!("epochs/{:08}", 1 + self.dice.roll(30)),
                format!("keys/generations/{:08}", 2 + self.dice.roll(3)),
                format!("keys/restorer-thief-{}.age", &name[..8]),
                format!("sessions/web1/{name}"),
                format!("hosts/web1/00000009-{}", &name[..16]),
                "runbooks/wait/00000002".to_owned(),
                "README.txt".to_owned(),
            ];
            let key = ObjectKey::new(names[self.dice.roll(names.len() as u64) as usize].clone()).unwrap();
            let model =
                all.iter().find(|meta| meta.key.kind() == key.kind()).filter(|_| self.dice.roll(2) == 0);
            let body = model.map_or(Bytes::from_static(b"pay up"), |meta| client.get(&meta.key).unwrap());
            self.told.push(format!("planted {key}, a copy: {}", model.is_some()));
            client.put(&key, body).unwrap();
        }
    }

    fn misuse_a_maintainers_key(&mut self, thief: &str, prunes: bool) {
        for _ in 0..=self.dice.roll(3) {
            let id = self.some_snapshot();
            if self.protected.contains(&id) {
                self.run(thief, "keeper", &format!("protect {id} --release"));
            }
            let is_forgotten = if self.dice.roll(4) == 0 {
                let run = self.run(thief, "owner", &format!("rewrite {id} --exclude file"));
                run.status == Some(0)
            } else {
                self.run(thief, "keeper", &format!("forget {id}")).status == Some(0)
            };
            // Without `--as-of`, the attacker's release of a protection looks like the owner's unless it caused a
            // loss.
            if !is_forgotten {
                self.protected.remove(&id);
            }
        }
        if prunes && self.run(thief, "keeper", "prune").status == Some(4) {
            let report: Value =
                serde_json::from_str(&self.run(thief, "keeper", "check --json").stdout).unwrap_or_default();
            let objects =
                report["findings"].as_array().into_iter().flatten().filter_map(|one| one["object"].as_str());
            let accepted: String =
                objects.map(|object| format!(" --accept {}", object.replace("snapshot ", ""))).collect();
            self.run(thief, "keeper", &format!("check{accepted}"));
            self.run(thief, "keeper", "prune");
        }
    }

    fn recover(&mut self) {
        let shown = self.ok("new", "owner", "recover").stdout;
        if let Some((_, rest)) = shown.split_once("to recover the repository: lifeboat ") {
            let done = self.ok("new", "owner", rest.lines().next().unwrap()).stdout;
            assert!(done.contains("opened as on a new machine"), "{done}");
            let again = self.ok("new", "owner", "recover").stdout;
            assert!(!again.contains("to recover the repository"), "{again}");
        }
    }

    fn assert_all_restored(&mut self, machine: &str) {
        self.ok(machine, "owner", "check --read-data");
        let data = self.sandbox.path("data/file");
        for (id, text) in self.made.clone() {
            assert_eq!(self.ok(machine, "owner", &format!("cat {id}:{}", data.display())).stdout, text);
        }
        for id in self.protected.clone() {
            let run = self.run(machine, "owner", &format!("forget {id} --dry-run"));
            assert!(run.stderr.contains("is protected"), "{id}: {run:?}");
        }
    }

    fn run_scenario(&mut self) {
        self.back_up("web1", "first", "").unwrap();
        (0..self.dice.roll(6)).for_each(|_| self.legitimate_step());
        self.back_up("web1", "precious", "").unwrap();
        let (dated, clean) = (now(), now());
        for _ in 0..2 + self.dice.roll(6) {
            self.attack(&dated);
            (0..self.dice.roll(3)).for_each(|_| self.legitimate_step());
        }
        self.recover();
        self.assert_all_restored("judge");
        self.ok("judge", "owner", "runbook fetch wait --dir fetched");
        self.ok("judge", "owner", &format!("rescue web1 --before {clean} --target back"));
        let back = self.sandbox.path("back").join(self.sandbox.path("data/file").strip_prefix("/").unwrap());
        assert_eq!(fs::read_to_string(back).unwrap(), "precious");

        // Normal operation continues on the machines that saw the attack.
        fs::write(self.sandbox.path("data/file"), "afterwards").unwrap();
        self.ok("web1", "web1", "backup data --host web1");
        // What the attacker has rewritten is purged, and the bucket keeps it as old versions.
        let pruned = self.run("admin", "owner", "prune");
        assert!(pruned.status == Some(0) || pruned.stderr.contains("keeps removed data"), "{pruned:?}");
        for line in ["lock extend", "lock sweep --older-than 0s", "check"] {
            self.ok("admin", "owner", line);
        }
        self.assert_all_restored("last");
    }
}

#[test]
#[ignore = "system"]
fn the_printed_commands_restore_everything_that_was_locked() {
    let Some(weed) = weed() else { return };
    make_locked_bucket(weed);
    let number = |name, usual| std::env::var(name).map_or(usual, |text| text.parse::<u64>().unwrap());
    let (first, count) = (number("LIFEBOAT_TEST_ATTACK_SEED", 0), number("LIFEBOAT_TEST_ATTACKS", 2));
    let (next, failed) = (AtomicU64::new(first), Mutex::new(Vec::new()));
    let work = || {
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= first + count {
                return;
            }
            let mut history = History::new(weed, seed);
            if catch_unwind(AssertUnwindSafe(|| history.run_scenario())).is_err() {
                eprintln!("seed {seed}:\n  {}", history.told.join("\n  "));
                failed.lock().unwrap().push(seed);
            }
        }
    };
    thread::scope(|threads| (0..3).for_each(|_| drop(threads.spawn(work))));
    assert_eq!(failed.into_inner().unwrap(), [0; 0], "the seeds of the histories that failed");
}
