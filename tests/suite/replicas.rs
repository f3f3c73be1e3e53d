//! A repository on three stores, each of which in turn is lost, empty, damaged or out of date.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use engine::crypto::x25519::Identity;

use crate::program::{NoSidecars, Run, Sandbox, finish};
use crate::world::{assert_same, files_below, make_sample, noise};

mod outage;

/// A sandbox with a repository on the replicas `a`, `b` and `c`.
struct Replicated {
    sandbox: Sandbox,
}

const NAMES: [&str; 3] = ["a", "b", "c"];

impl Replicated {
    fn new() -> Self {
        let world = Self::configured();
        let recipient = fs::read_to_string(world.path("recipient")).unwrap();
        let made = world.expect(0, &["init", "--recipient", &recipient]);
        assert!(made.stdout.contains("--repo main\n"), "the next step must write to all replicas: {made:?}");
        make_sample(&world.path("source"));
        world
    }

    fn configured() -> Self {
        let sandbox = Sandbox::new();
        let identity = Identity::generate();
        fs::write(sandbox.path("identity"), identity.to_secret_text().expose()).unwrap();
        fs::write(sandbox.path("recipient"), identity.to_recipient().to_string()).unwrap();
        let configuration = "[repository.main]\nurl = 'a'\nreplica_name = 'a'\nidentity_file = 'identity'\n\
            [[repository.main.replica]]\nname = 'b'\nurl = 'b'\nzone = 'cellar'\n\
            [[repository.main.replica]]\nname = 'c'\nurl = 'c'\n\
            [job.sample]\nsources = 'source'\n";
        fs::write(sandbox.path("lifeboat.toml"), configuration).unwrap();
        Self { sandbox }
    }

    /// A repository on the store `a` alone, with one backup; the replica `b` is configured afterwards.
    fn with_added_replica() -> Self {
        let world = Self::configured();
        let configuration = fs::read_to_string(world.path("lifeboat.toml")).unwrap();
        let (before, after) = configuration.split_once("[[repository.main.replica]]\nname = 'b'").unwrap();
        let (_, job) = after.split_once("[job").unwrap();
        fs::write(world.path("lifeboat.toml"), format!("{before}[job{job}")).unwrap();
        let recipient = fs::read_to_string(world.path("recipient")).unwrap();
        world.expect(0, &["init", "--recipient", &recipient]);
        make_sample(&world.path("source"));
        world.expect(0, &["backup", "sample"]);
        let added = "[[repository.main.replica]]\nname = 'b'\nurl = 'b'\n";
        fs::write(world.path("lifeboat.toml"), format!("{before}{added}[job{job}")).unwrap();
        world
    }

    /// Directs all reads to the replica `name`, as long as it is readable.
    fn prefer(&self, name: &str) {
        let weight = |other: &str| u32::from(other == name);
        let configuration = format!(
            "[repository.main]\nurl = 'a'\nreplica_name = 'a'\nreplica_weight = {}\n\
             identity_file = 'identity'\n\
             [[repository.main.replica]]\nname = 'b'\nurl = 'b'\nweight = {}\n\
             [[repository.main.replica]]\nname = 'c'\nurl = 'c'\nweight = {}\n\
             [job.sample]\nsources = 'source'\n",
            weight("a"),
            weight("b"),
            weight("c")
        );
        fs::write(self.path("lifeboat.toml"), configuration).unwrap();
    }

    /// Adds the replica `new` to the configuration.
    fn configure_new(&self, place: &Path, more: &str) {
        let mut configuration = fs::read_to_string(self.path("lifeboat.toml")).unwrap();
        let place = place.display();
        configuration
            .push_str(&format!("[[repository.main.replica]]\nname = 'new'\nurl = '{place}'\n{more}\n"));
        fs::write(self.path("lifeboat.toml"), configuration).unwrap();
    }

    fn path(&self, name: impl AsRef<Path>) -> PathBuf {
        self.sandbox.path(name)
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = self.sandbox.command(words);
        command.env("LIFEBOAT_CONFIG", self.path("lifeboat.toml"));
        command.env("LIFEBOAT_STATE_DIR", self.path("state")).env("LIFEBOAT_CACHE_DIR", self.path("cache"));
        command.env("AWS_ACCESS_KEY_ID", "id").env("AWS_SECRET_ACCESS_KEY", "secret");
        command.env("AWS_EC2_METADATA_DISABLED", "true");
        command
    }

    fn run(&self, words: &[&str]) -> Run {
        finish(self.command(words))
    }

    fn expect(&self, status: i32, words: &[&str]) -> Run {
        let run = self.run(words);
        assert_eq!(run.status, Some(status), "{words:?} {run:?}");
        run
    }

    fn json(&self, status: i32, words: &[&str]) -> serde_json::Value {
        serde_json::from_str(&self.expect(status, words).stdout).unwrap()
    }

    /// Restores the newest snapshot, which must be identical to the source.
    fn assert_restores(&self, name: &str) -> Run {
        let source = format!("latest:{}", self.path("source").display());
        let run = self.expect(0, &["restore", &source, "--target", self.path(name).to_str().unwrap()]);
        assert_same(&self.path("source"), &self.path(name));
        run
    }

    fn lose(&self, name: &str) {
        fs::rename(self.path(name), self.path(format!("{name}-gone"))).unwrap();
    }

    fn reconnect(&self, name: &str) {
        fs::rename(self.path(format!("{name}-gone")), self.path(name)).unwrap();
    }

    /// Runs `act`, and then rolls the replica `name` back, as if it had missed every write.
    fn with_writes_missed_by(&self, name: &str, act: impl FnOnce()) {
        let (replica, copy) = (self.path(name), self.path("before"));
        assert!(Command::new("cp").arg("-a").args([&replica, &copy]).status().unwrap().success());
        act();
        fs::remove_dir_all(&replica).unwrap();
        fs::rename(copy, replica).unwrap();
    }

    /// Wipes the replica `name`, and refills it while `away` is unreachable.
    fn refill_without(&self, name: &str, away: &str) {
        fs::remove_dir_all(self.path(name)).unwrap();
        fs::remove_dir_all(self.path("state")).unwrap();
        self.lose(away);
        self.run(&["replica", "sync", name]);
    }

    /// The key of the largest pack.
    fn largest_pack(&self) -> PathBuf {
        let packs = self.objects("a").into_iter().filter(|object| object.starts_with("packs"));
        packs.max_by_key(|pack| fs::metadata(self.path("a").join(pack)).unwrap().len()).unwrap()
    }

    fn objects(&self, name: &str) -> Vec<PathBuf> {
        let root = self.path(name);
        let below = files_below(&root).into_iter().map(|path| path.strip_prefix(&root).unwrap().to_owned());
        below.filter(|path| !path.starts_with("tmp")).collect()
    }

    fn add_file(&self, name: &str) {
        fs::write(self.path("source").join(name), noise(200_000, name.len() as u64 + 77)).unwrap();
    }
}

/// Changes one byte in the middle of a file.
fn damage(path: &Path) {
    let mut bytes = fs::read(path).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 0x20;
    fs::write(path, bytes).unwrap();
}

#[test]
fn all_replicas_get_the_same_objects_and_any_single_one_restores_everything() {
    let world = Replicated::new();
    let report = world.json(0, &["backup", "sample", "--json"]);
    assert_eq!(report["replicas"]["state"], "ok");
    assert_eq!(world.objects("a"), world.objects("b"));
    assert_eq!(world.objects("a"), world.objects("c"));
    for survivor in NAMES {
        let lost: Vec<&str> = NAMES.into_iter().filter(|name| *name != survivor).collect();
        lost.iter().for_each(|name| world.lose(name));
        fs::remove_dir_all(world.path("cache")).unwrap();
        world.assert_restores(&format!("from-{survivor}"));
        lost.iter().for_each(|name| world.reconnect(name));
    }
}

#[test]
fn a_backup_with_a_replica_down_is_degraded_and_the_next_one_catches_up() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    for down in NAMES {
        world.lose(down);
        world.add_file(&format!("while-{down}-was-away"));
        let report = world.json(6, &["backup", "sample", "--json"]);
        assert_eq!(report["replicas"]["state"], "degraded");
        let states = report["replicas"]["replicas"].as_array().unwrap();
        let state = states.iter().find(|one| one["name"] == down).unwrap();
        assert_eq!(state["state"], "down");
        assert!(state["queued_objects"].as_u64().unwrap() >= 3, "{state}");
        world.assert_restores(&format!("without-{down}"));
        let degraded = world.expect(6, &["backup", "sample"]);
        assert!(degraded.stderr.contains(&format!("replica {down} is unreachable")), "{degraded:?}");
        world.reconnect(down);
        world.expect(0, &["backup", "sample"]);
        world.expect(0, &["replica", "status", "--deep"]);
        assert_eq!(world.objects("a"), world.objects("b"));
        assert_eq!(world.objects("a"), world.objects("c"));
    }
}

#[test]
fn data_that_only_an_offline_replica_has_is_not_reported_as_lost() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    world.lose("a");
    world.add_file("while-a-was-away");
    world.expect(6, &["backup", "sample"]);
    world.reconnect("a");
    // Another machine does not know which writes `a` has missed, and `b` goes offline before `a` catches up.
    fs::remove_dir_all(world.path("state")).unwrap();
    world.lose("b");
    let pruned = world.expect(14, &["prune"]);
    assert!(pruned.stderr.contains("replica b is unreachable"), "{pruned:?}");
    let again = world.expect(6, &["backup", "sample"]);
    assert!(!again.stderr.contains("missing or damaged"), "{again:?}");
    world.assert_restores("restored");
    world.reconnect("b");
    world.expect(0, &["replica", "sync"]);
    world.expect(0, &["prune"]);
    world.expect(0, &["check", "--read-data"]);
}

#[test]
fn a_backup_without_its_quorum_fails_and_lists_the_missing_replicas_but_everything_can_be_read() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    world.lose("a");
    world.lose("c");
    let run = world.run(&["backup", "sample"]);
    assert_eq!(run.status, Some(1), "{run:?}");
    assert!(
        ["reach a (", " and c (", "lies only on b ("].iter().all(|text| run.stderr.contains(text)),
        "{run:?}"
    );
    world.assert_restores("restored");
    world.expect(0, &["snapshots"]);
}

#[test]
fn damage_in_a_replica_is_bypassed_and_repaired() {
    for damaged in NAMES {
        let world = Replicated::new();
        world.expect(0, &["backup", "sample"]);
        for object in world.objects(damaged) {
            // Slots are tried in turn and reported if they do not open. Nothing verifies them.
            if !object.starts_with("keys") {
                damage(&world.path(damaged).join(object));
            }
        }
        let cut = world.objects(damaged).into_iter().find(|object| object.starts_with("packs")).unwrap();
        let cut = fs::OpenOptions::new().write(true).open(world.path(damaged).join(cut)).unwrap();
        cut.set_len(1000).unwrap();
        fs::remove_dir_all(world.path("cache")).unwrap();
        world.assert_restores("restored");
        world.expect(4, &["replica", "status", "--deep"]);
        world.expect(0, &["replica", "sync", "--deep"]);
        world.expect(0, &["replica", "status", "--deep"]);
        for lost in NAMES.into_iter().filter(|name| *name != damaged) {
            world.lose(lost);
        }
        fs::remove_dir_all(world.path("cache")).unwrap();
        world.assert_restores("from-the-mended-one");
        world.expect(6, &["check", "--read-data"]);
    }
}

#[test]
fn a_new_replica_gets_no_damaged_copy_and_a_good_one_is_never_replaced() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    let good = world.path("good");
    let is_large = |path: &PathBuf| fs::metadata(world.path("a").join(path)).unwrap().len();
    let pack = world.objects("a").into_iter().filter(|path| path.starts_with("packs")).max_by_key(is_large);
    let pack = pack.unwrap();
    fs::copy(world.path("a").join(&pack), &good).unwrap();
    let config = fs::read(world.path("a/config")).unwrap();
    damage(&world.path("a").join(&pack));
    damage(&world.path("a/config"));
    fs::remove_dir_all(world.path("c")).unwrap();
    let run = world.expect(6, &["replica", "sync", "c"]);
    assert!(run.stdout.contains("the copies differ"), "{run:?}");
    assert!(!world.path("c").join(&pack).exists());
    world.expect(0, &["replica", "sync", "--deep"]);
    for name in NAMES {
        assert!(fs::read(world.path(name).join(&pack)).unwrap() == fs::read(&good).unwrap(), "{name}");
        assert!(fs::read(world.path(name).join("config")).unwrap() == config, "{name}");
    }
    world.expect(0, &["replica", "status", "--deep"]);
}

#[test]
fn a_failed_forget_has_no_effect_and_a_protection_that_it_did_not_see_still_applies() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    world.add_file("later");
    world.expect(0, &["backup", "sample"]);
    let count = || world.json(0, &["snapshots", "--json"])["snapshots"].as_array().unwrap().len();
    world.lose("a");
    world.expect(6, &["protect", "latest~1"]);
    world.reconnect("a");
    world.lose("b");
    world.lose("c");
    // Only a machine that has never seen the protection gets as far as writing.
    world.expect(2, &["forget", "latest~1"]);
    let memory = files_below(&world.path("state")).into_iter().find(|path| path.ends_with("protected"));
    fs::remove_file(memory.unwrap()).unwrap();
    world.expect(1, &["forget", "latest~1"]);
    world.reconnect("b");
    world.reconnect("c");
    assert_eq!(count(), 2);
    world.lose("a");
    world.lose("b");
    world.expect(1, &["forget", "latest"]);
    world.reconnect("a");
    world.reconnect("b");
    assert_eq!(count(), 2);
}

#[test]
fn a_key_slot_left_on_a_replica_is_reported_and_deleted_by_the_next_sync() {
    let world = Replicated::new();
    let is_slots =
        |object: &PathBuf| object.starts_with("keys") && !object.to_string_lossy().contains(".removed");
    let lists = |name: &str| world.objects(name).into_iter().filter(is_slots).count();
    // The only slot there is, with its certificate.
    let one = lists("a");
    let other = Identity::generate().to_recipient().to_string();
    world.expect(0, &["key", "add", "--role", "writer", "--host", "web1", "--recipient", &other]);
    let is_new = |object: &PathBuf| object.to_string_lossy().starts_with("keys/writer-web1");
    let slot = world.objects("a").into_iter().find(is_new).unwrap();
    let both = lists("a");
    world.lose("c");
    let run =
        world.expect(6, &["key", "remove", slot.file_stem().unwrap().to_str().unwrap(), "--not-stolen"]);
    assert!(run.stderr.contains("replica c"), "{run:?}");
    world.reconnect("c");
    assert!(both > one);
    assert_eq!((lists("a"), lists("c")), (one, both));
    world.expect(0, &["replica", "sync"]);
    assert_eq!(lists("c"), one);
}

#[test]
fn a_key_that_was_removed_or_replaced_stays_so_whichever_machine_syncs() {
    let world = Replicated::new();
    for (name, text) in [("old", "old passphrase"), ("new", "new passphrase")] {
        fs::write(world.path(name), text).unwrap();
    }
    let add = ["key", "add", "--role", "restorer", "--new-passphrase-file", "old", "--label"];
    world.expect(0, &[&add[..], &["person"]].concat());
    world.lose("c");
    let change = ["key", "passwd", "--passphrase-file", "old", "--new-passphrase-file", "new"];
    let run = world.expect(6, &change);
    assert!(run.stderr.contains("replica c"), "{run:?}");
    let other = Identity::generate().to_recipient().to_string();
    world.reconnect("c");
    world.expect(0, &["key", "add", "--role", "restorer", "--recipient", &other, "--label", "gone"]);
    world.lose("c");
    let run = world.expect(6, &["key", "remove", "gone", "--not-stolen"]);
    assert!(run.stderr.contains("replica c"), "{run:?}");
    world.reconnect("c");
    // Another machine knows nothing of what the replica has missed.
    fs::remove_dir_all(world.path("state")).unwrap();
    let is_slot = |object: &PathBuf| object.extension().is_some_and(|suffix| suffix == "age");
    let slots = || ["a", "b", "c"].map(|name| world.objects(name).into_iter().filter(is_slot).count());
    assert_eq!(slots()[..2], [2, 2]);
    assert!(slots()[2] > 2, "{:?}", slots());
    let listed = world.expect(0, &["key", "list"]);
    assert_eq!(listed.stdout.matches("restorer-person").count(), 1, "{listed:?}");
    assert!(!listed.stdout.contains("gone"), "{listed:?}");
    world.expect(0, &["replica", "sync", "--from", "c"]);
    assert_eq!(slots(), [2, 2, 2]);
    // The replica alone is opened by the new passphrase only.
    for (passphrase, status) in [("old", 12), ("new", 0)] {
        let place = world.path("c");
        let words = ["snapshots", "--repo", place.to_str().unwrap(), "--passphrase-file", passphrase];
        let mut command = world.sandbox.command(&words);
        command.env("LIFEBOAT_STATE_DIR", world.path("elsewhere"));
        let run = finish(command);
        assert_eq!(run.status, Some(status), "{passphrase} {run:?}");
    }
}

#[test]
fn every_modifying_command_exits_with_status_6_while_a_replica_is_offline() {
    let world = Replicated::new();
    for name in ["one", "two", "three"] {
        world.add_file(name);
        world.expect(0, &["backup", "sample"]);
    }
    world.lose("c");
    for words in [
        &["protect", "latest"][..],
        &["protect", "latest", "--release"],
        &["forget", "latest~1"],
        &["forget", "--keep-last", "1"],
        &["rewrite", "latest", "--tag", "kept"],
    ] {
        let run = world.expect(6, words);
        assert!(run.stderr.contains("replica c is unreachable"), "{words:?} {run:?}");
    }
    for words in [&["forget", "--keep-last", "1", "--dry-run"][..], &["snapshots"]] {
        world.expect(0, words);
    }
}

#[test]
fn a_restore_repairs_and_reports_the_bad_copies_that_it_reads() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    // The intact replica is read only if no other responds.
    let configuration = fs::read_to_string(world.path("lifeboat.toml")).unwrap();
    let configuration = configuration.replace("name = 'c'", "name = 'c'\nweight = 0");
    fs::write(world.path("lifeboat.toml"), configuration).unwrap();
    // Two of the three copies are damaged, at different offsets, so it does not matter which is read first.
    for (name, place) in [("a", 3), ("b", 2)] {
        for pack in files_below(&world.path(name).join("packs")) {
            let mut bytes = fs::read(&pack).unwrap();
            let at = bytes.len() / place;
            bytes[at] ^= 1;
            fs::write(&pack, bytes).unwrap();
        }
    }
    let run = world.assert_restores("restored");
    assert!(run.stderr.contains("was replaced"), "{run:?}");
    world.expect(0, &["replica", "status", "--deep"]);
}

#[test]
fn an_empty_directory_in_place_of_a_replica_is_not_used() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    world.lose("a");
    // What is left when a disk is not mounted.
    fs::create_dir(world.path("a")).unwrap();
    world.add_file("later");
    let run = world.expect(6, &["backup", "sample"]);
    assert!(run.stderr.contains("it contains no repository"), "{run:?}");
    assert!(world.objects("a").is_empty());
    fs::remove_dir_all(world.path("a")).unwrap();
    world.reconnect("a");
    world.expect(0, &["replica", "sync"]);
    world.expect(0, &["replica", "status"]);
}

#[test]
fn another_repository_in_place_of_a_replica_is_not_used() {
    let world = Replicated::new();
    let other = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    fs::rename(other.path("b"), world.path("stranger")).unwrap();
    world.lose("b");
    fs::rename(world.path("stranger"), world.path("b")).unwrap();
    let before = world.objects("b");
    let run = world.expect(6, &["backup", "sample"]);
    assert!(run.stderr.contains("it contains another repository"), "{run:?}");
    assert_eq!(world.objects("b"), before);
}

#[test]
fn replicas_are_synced_without_a_key_after_they_missed_backups() {
    let world = Replicated::new();
    world.lose("c");
    world.expect(6, &["backup", "sample"]);
    let status = world.json(6, &["replica", "status", "--json"]);
    assert_eq!(status["state"], "degraded");
    assert_eq!(status["replicas"][2]["reachable"], false);
    assert!(status["replicas"][2]["queued_objects"].as_u64().unwrap() > 2);
    world.reconnect("c");
    assert_eq!(world.json(6, &["replica", "status", "--json"])["replicas"][2]["state"], "behind");
    // The queue is lost with the machine; the listings are enough.
    fs::remove_dir_all(world.path("state")).unwrap();
    fs::rename(world.path("identity"), world.path("elsewhere")).unwrap();
    let synced = world.json(0, &["replica", "sync", "c", "--json"]);
    assert!(synced["replicas"][0]["copied_objects"].as_u64().unwrap() > 2);
    world.expect(0, &["replica", "status"]);
    world.expect(0, &["replica", "status", "--deep"]);
}

#[test]
fn a_replica_is_added_and_removed_without_losing_anything() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    let new = world.path("new");
    world.configure_new(&new, "zone = 'tower'");
    // The new replica is not used until it is filled, and only a command that specifies it fills it.
    let run = world.expect(6, &["replica", "sync"]);
    assert!(run.stderr.contains("lifeboat replica sync new"), "{run:?}");
    world.expect(0, &["replica", "sync", "new"]);
    assert_eq!(world.objects("new"), world.objects("a"));
    let listed = world.json(0, &["replica", "list", "--json"]);
    assert_eq!((listed["write_quorum"].as_u64(), &listed["replicas"][3]["zone"]), (Some(3), &"tower".into()));
    world.expect(0, &["backup", "sample"]);
    let again = world.json(0, &["replica", "sync", "new", "--json"]);
    assert_eq!(again["replicas"][0]["copied_objects"], 0);
    let before = world.objects("a");
    world.expect(0, &["replica", "remove", "b"]);
    assert_eq!(world.objects("b"), before);
    let stray = "runbooks/only-here";
    fs::create_dir_all(world.path("b/runbooks")).unwrap();
    fs::write(world.path("b").join(stray), "only here").unwrap();
    world.expect(4, &["replica", "remove", "b", "--delete-objects"]);
    fs::remove_file(world.path("b").join(stray)).unwrap();
    world.expect(0, &["replica", "remove", "b", "--delete-objects"]);
    assert!(world.objects("b").is_empty());
    assert_eq!(world.objects("a"), before);
    world.assert_restores("restored");
}

#[test]
fn check_compares_the_replicas_on_request() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    assert_eq!(world.json(0, &["check", "--replicas", "--json"])["replicas"]["is_deep"], false);
    let pack = world.objects("b").into_iter().find(|object| object.starts_with("packs")).unwrap();
    fs::remove_file(world.path("b").join(&pack)).unwrap();
    let checked = world.json(6, &["check", "--replicas", "--json"]);
    assert_eq!(checked["replicas"]["replicas"][1]["missing"][0], pack.to_str().unwrap());
    world.expect(0, &["check"]);
}

#[test]
fn replicas_catch_up_after_a_killed_backup() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    let killer = crate::kill_points::Killer::new();
    for round in 1..=6 {
        world.lose("c");
        fs::write(world.path("source/more"), noise(300_000, round as u64)).unwrap();
        assert!(killer.kills(world.command(&["backup", "sample"]), "*/b/tmp/*", round + 1), "round {round}");
        world.reconnect("c");
        // The last of these writes is a sidecar that goes out beside the snapshot, which may then be in `a` alone.
        let run = world.run(&["backup", "sample"]);
        assert!(run.status == Some(0) || round == 6 && run.status == Some(6), "round {round}: {run:?}");
        world.expect(0, &["replica", "sync"]);
        world.expect(0, &["replica", "status", "--deep"]);
        world.assert_restores(&format!("round-{round}"));
    }
}

#[test]
fn replica_commands_report_that_there_are_no_replicas() {
    let sandbox = Sandbox::new();
    for words in [["replica", "list"], ["replica", "status"], ["replica", "sync"]] {
        fs::create_dir_all(sandbox.path("repo")).unwrap();
        let mut command = sandbox.command(&words);
        command.env("LIFEBOAT_REPO", sandbox.path("repo"));
        let run = finish(command);
        assert_ne!(run.status, Some(0), "{run:?}");
    }
}

/// Damages a data pack in `c` without changing its length, so that no listing shows it. Only --read-data reads data
/// packs. The names of tree packs begin with 0.
fn damaged_in_c(world: &Replicated) -> String {
    let is_content = |object: &PathBuf| {
        object.to_str().is_some_and(|name| name.starts_with("packs/") && !name.starts_with("packs/0"))
    };
    let pack = world.objects("c").into_iter().find(is_content).unwrap();
    damage(&world.path("c").join(&pack));
    world.expect(0, &["check", "--replicas"]);
    pack.to_str().unwrap().to_owned()
}

#[test]
fn check_finds_a_damaged_copy_by_comparing_where_another_one_was_read() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    let checked = world.json(0, &["check", "--replicas", "--read-data", "--json"]);
    assert_eq!(checked["replicas"]["is_deep"], true);
    let pack = damaged_in_c(&world);
    world.prefer("a");
    let checked = world.json(4, &["check", "--replicas", "--read-data", "--json"]);
    assert!(checked["replicas"]["replicas"].to_string().contains(&pack), "{checked}");
    world.expect(4, &["replica", "status", "--deep"]);
    world.expect(0, &["replica", "sync", "--deep"]);
    world.expect(0, &["replica", "status", "--deep"]);
}

#[test]
fn check_repairs_a_damaged_copy_that_it_reads_and_then_reports_no_damage() {
    let _bare = NoSidecars::begin();
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    let pack = damaged_in_c(&world);
    world.prefer("c");
    let checked = world.json(0, &["check", "--read-data", "--json"]);
    assert!(checked["remarks"].to_string().contains(&pack), "{checked}");
    world.expect(0, &["replica", "status", "--deep"]);
    // If another replica cannot be read, the check cannot confirm that everything is intact.
    damaged_in_c(&world);
    let away = world.path("b-away");
    fs::rename(world.path("b"), &away).unwrap();
    let run = world.run(&["check", "--read-data", "--json"]);
    assert_eq!(run.status, Some(4), "{run:?}");
    assert!(run.stdout.contains("pack-damaged"), "{run:?}");
}

/// Polls until `is_there` returns true, while a program is running.
fn wait_for(what: &str, mut is_there: impl FnMut() -> bool) {
    let begun = std::time::Instant::now();
    while !is_there() {
        assert!(begun.elapsed() < std::time::Duration::from_secs(60), "{what}");
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
}

/// Kills a running program immediately.
fn kill(mut child: std::process::Child) {
    child.kill().unwrap();
    child.wait().unwrap();
}

#[test]
fn adding_a_replica_resumes_after_a_kill() {
    let world = Replicated::new();
    for n in 0..6 {
        fs::write(world.path("source").join(format!("more-{n}")), noise(3_000_000, 900 + n)).unwrap();
        world.expect(0, &["backup", "sample"]);
    }
    let all = world.objects("a");
    let new = world.path("new");
    world.configure_new(&new, "");
    let add = ["replica", "sync", "new"];
    let packs = || files_below(&new.join("packs")).len();
    let mut before = 0;
    for _ in 1..4 {
        // Throttle it, so that it can be killed halfway.
        let mut command = world.command(&[&["--limit-upload", "4M"][..], &add].concat());
        command.stdout(std::process::Stdio::null()).stderr(std::process::Stdio::null());
        let child = command.spawn().unwrap();
        wait_for("no pack was copied", || packs() > before);
        kill(child);
        let after = packs();
        // The copied objects are complete, and a half-filled replica is not mistaken for a repository.
        for object in files_below(&new.join("packs")) {
            let name = object.strip_prefix(&new).unwrap();
            assert_eq!(fs::read(&object).unwrap(), fs::read(world.path("a").join(name)).unwrap());
        }
        assert!(!new.join("config").exists());
        before = after;
    }
    let run = world.expect(0, &[&add[..], &["--json"]].concat());
    let told: serde_json::Value = serde_json::from_str(&run.stdout).unwrap();
    let copied = told["replicas"][0]["copied_objects"].as_u64().unwrap();
    assert!(copied > 0 && copied <= (all.len() - before) as u64, "{copied} of {}: {told}", all.len());
    assert_eq!(world.objects("new"), all);
}

#[test]
fn what_a_replica_missed_is_known_after_a_kill_at_any_moment() {
    for round in crate::soak::sample(0..4u64, 3) {
        let world = Replicated::new();
        world.expect(0, &["backup", "sample"]);
        world.lose("c");
        for n in 0..12 {
            fs::write(world.path("source").join(format!("more-{n}")), noise(4_000_000, 50 + round * 12 + n))
                .unwrap();
        }
        let before = world.objects("a").len();
        let mut command = world.command(&["--limit-upload", "20M", "backup", "sample"]);
        command.stdout(std::process::Stdio::null()).stderr(std::process::Stdio::null());
        let child = command.spawn().unwrap();
        // The first object is acknowledged once the next one exists.
        let more = 2 + round as usize;
        wait_for("nothing was stored", || {
            ["a", "b"].iter().all(|name| world.objects(name).len() >= before + more)
        });
        kill(child);
        // Every object that only the third replica lacks is in the queue, except for writes that were in flight.
        let status = world.json(6, &["replica", "status", "--json"]);
        let queued = status["replicas"][2]["queued_objects"].as_u64().unwrap();
        assert!(queued >= 1, "round {round}: {status}");
        world.reconnect("c");
        world.expect(0, &["replica", "sync"]);
        world.expect(0, &["replica", "status", "--deep"]);
        world.expect(0, &["backup", "sample"]);
        world.assert_restores("restored");
    }
}

#[test]
fn a_degraded_backup_and_its_resolution_are_notified() {
    let world = Replicated::new();
    let configuration = fs::read_to_string(world.path("lifeboat.toml")).unwrap();
    let told = world.path("told");
    let configuration = format!(
        "{configuration}notify = {{ to = 'log', on = ['degraded'] }}\n[channel.log]\ntype = 'command'\n\
         program = ['sh', '-c', 'cat >>{}; echo >>{}']\n",
        told.display(),
        told.display()
    );
    fs::write(world.path("lifeboat.toml"), configuration).unwrap();
    world.expect(0, &["config", "check"]);
    world.expect(0, &["backup", "sample"]);
    assert!(!told.exists());
    world.lose("b");
    let run = world.expect(6, &["backup", "sample"]);
    assert!(run.stderr.contains("replica b is unreachable"), "{run:?}");
    let events = || -> Vec<serde_json::Value> {
        let text = fs::read_to_string(&told).unwrap_or_default();
        serde_json::Deserializer::from_str(&text).into_iter().map(Result::unwrap).collect()
    };
    let first = events();
    assert_eq!(first.len(), 1, "{first:?}");
    assert_eq!((&first[0]["outcome"], &first[0]["severity"]), (&"degraded".into(), &"warning".into()));
    assert_eq!((&first[0]["kind"], &first[0]["job"]), (&"backup".into(), &"sample".into()));
    world.expect(6, &["backup", "sample"]);
    assert_eq!(events().len(), 1, "the same is told once");
    world.reconnect("b");
    world.expect(0, &["backup", "sample"]);
    assert_eq!(events().len(), 2, "that it is over is told too");
}

#[test]
fn a_snapshot_on_only_one_replica_is_reported_until_it_is_copied() {
    let world = Replicated::new();
    let (single, identity) = (world.path("a"), world.path("identity"));
    let (single, identity) = (single.to_str().unwrap(), identity.to_str().unwrap());
    world.expect(0, &["backup", "./source", "--repo", single, "--identity", identity]);
    // The second backup is complete on every replica, regardless of what one replica already had.
    let run = world.expect(6, &["backup", "sample"]);
    assert!(run.stderr.contains("1 snapshot is on fewer than 2 replicas"), "{run:?}");
    let status = world.json(6, &["replica", "status", "--json"]);
    assert!(!status["replicas"][1]["missing"].as_array().unwrap().is_empty(), "{status}");
    for lost in ["a", "b"] {
        world.lose(lost);
    }
    fs::remove_dir_all(world.path("cache")).unwrap();
    world.assert_restores("from-c");
    for lost in ["a", "b"] {
        world.reconnect(lost);
    }
    world.expect(0, &["replica", "sync"]);
    world.expect(0, &["check", "--read-data", "--repo", "./c", "--identity", identity]);
    assert_eq!(files_below(&world.path("c/snapshots")).len(), 2);
    world.expect(0, &["backup", "sample"]);
}

#[test]
fn a_sync_does_not_resurrect_objects_that_the_other_replicas_have_deleted() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    world.with_writes_missed_by("c", || {
        world.expect(0, &["rewrite", "latest", "--exclude", "large"]);
        world.expect(0, &["prune", "--max-unused", "0%"]);
    });
    // Another machine has no queue that remembers the deletions.
    fs::remove_dir_all(world.path("state")).unwrap();
    let before = world.objects("a");
    world.expect(0, &["replica", "sync", "--from", "c"]);
    assert_eq!(world.objects("a"), before);
    assert!(world.expect(0, &["replica", "status"]).stdout.contains("left for `lifeboat prune`"));
    world.expect(0, &["replica", "remove", "c"]);
    world.expect(0, &["check", "--read-data"]);
    world.expect(0, &["prune"]);
    assert_eq!(world.objects("c"), world.objects("a"));
}

#[test]
fn of_two_packs_with_the_same_data_prune_keeps_the_one_that_every_replica_has() {
    let repacked = || {
        let world = Replicated::new();
        world.expect(0, &["backup", "sample"]);
        let old = world.largest_pack();
        world.with_writes_missed_by("c", || {
            world.expect(0, &["rewrite", "latest", "--exclude", "large"]);
            world.expect(0, &["prune", "--max-unused", "0%"]);
        });
        (world, old)
    };
    // Other things being equal, the first name wins.
    let is_first = |(world, old): &(Replicated, PathBuf)| {
        let is_data = |key: &PathBuf| key.starts_with("packs") && key.as_path() > Path::new("packs/0g");
        world.objects("a").into_iter().filter(is_data).all(|new| *old < new)
    };
    let (world, old) = std::iter::repeat_with(repacked).find(is_first).unwrap();
    fs::remove_dir_all(world.path("state")).unwrap();
    world.expect(0, &["replica", "sync", "--from", "c"]);
    // A read from `c` can queue this copy, which gives the old pack a quorum again.
    fs::create_dir_all(world.path("b").join(&old).parent().unwrap()).unwrap();
    fs::copy(world.path("c").join(&old), world.path("b").join(&old)).unwrap();
    world.expect(0, &["prune"]);
    assert!(!world.objects("c").contains(&old));
    assert_eq!([world.objects("b"), world.objects("c")], [world.objects("a"), world.objects("a")]);
    world.expect(0, &["check", "--read-data"]);
}

#[test]
fn after_a_sync_no_host_is_alarmed_by_records_that_a_single_replica_has() {
    let world = Replicated::new();
    for name in ["one", "two", "three"] {
        world.add_file(name);
        world.expect(0, &["backup", "sample"]);
    }
    world.expect(0, &["forget", "latest~2"]);
    world.with_writes_missed_by("c", || {
        world.expect(0, &["prune"]);
        world.expect(0, &["forget", "latest~1"]);
    });
    // As if that `forget` had been killed after its write to the first replica.
    for decision in world.objects("b").into_iter().filter(|object| object.starts_with("decisions")) {
        fs::remove_file(world.path("b").join(&decision)).unwrap();
    }
    fs::remove_dir_all(world.path("state")).unwrap();
    world.expect(0, &["replica", "sync"]);
    let records = |name| {
        let is_record = |object: &PathBuf| object.starts_with("snapshots") || object.starts_with("decisions");
        world.objects(name).into_iter().filter(is_record).collect::<Vec<_>>()
    };
    assert_eq!([records("a"), records("b")], [records("c"), records("c")]);
    assert_eq!(records("c").len(), 4, "two snapshots, and one decision with its spare copy");
    world.expect(0, &["backup", "sample"]);
    world.expect(0, &["forget", "latest"]);
}

#[test]
fn a_repair_plans_and_then_replaces_the_bad_copies_of_replicas() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    world.prefer("a");
    let first = |folder| world.objects("c").into_iter().find(|object| object.starts_with(folder)).unwrap();
    let bad = ["index", "packs", "snapshots"].map(first);
    for object in &bad {
        let (path, mut bytes) =
            (world.path("c").join(object), fs::read(world.path("c").join(object)).unwrap());
        bytes[100] ^= 1;
        bytes.truncate(if object.starts_with("packs") { 200 } else { usize::MAX });
        fs::write(path, bytes).unwrap();
    }
    assert_eq!(world.json(0, &["repair", "--dry-run", "--json"])["copies_replaced"], serde_json::json!(bad));
    world.expect(4, &["replica", "status", "--deep"]);
    assert_eq!(world.json(0, &["repair", "--json"])["copies_replaced"], serde_json::json!(bad));
    world.expect(0, &["replica", "status", "--deep"]);
}

#[test]
fn a_deep_sync_that_finds_no_good_copy_does_not_advise_itself() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    let pack = world.objects("a").into_iter().find(|object| object.starts_with("packs")).unwrap();
    for (name, length) in NAMES.into_iter().zip([250, 260, 270]) {
        let path = world.path(name).join(&pack);
        fs::write(&path, &fs::read(&path).unwrap()[..length]).unwrap();
    }
    assert!(world.expect(6, &["replica", "sync"]).stdout.contains("sync --deep"));
    let run = world.expect(4, &["replica", "sync", "--deep"]);
    assert!(!run.stdout.contains("sync --deep") && run.stdout.contains("`lifeboat repair`"), "{run:?}");
}

#[test]
fn a_sync_restores_objects_that_most_replicas_have_lost() {
    for folders in
        [&["snapshots"][..], &["packs"], &["index"], &["decisions"], &["snapshots", "packs", "index"]]
    {
        let world = Replicated::new();
        world.expect(0, &["backup", "sample"]);
        world.expect(0, &["protect", "latest"]);
        for (name, folder) in folders.iter().flat_map(|folder| [("a", folder), ("b", folder)]) {
            fs::remove_dir_all(world.path(name).join(folder)).unwrap();
        }
        world.expect(6, &["replica", "status"]);
        if folders.contains(&"packs") {
            assert!(world.expect(4, &["prune"]).stderr.contains("`lifeboat replica sync`"));
            world.expect(0, &["repair", "--dry-run"]);
        }
        if folders != ["index"] && folders != ["decisions"] {
            assert!(world.expect(4, &["check"]).stdout.contains("`lifeboat replica sync`"));
            world.lose("identity");
            for command in ["status", "sync"] {
                assert!(world.expect(6, &["replica", command]).stderr.contains("a maintainer's key"));
            }
            world.reconnect("identity");
        }
        world.expect(0, &["replica", "sync"]);
        assert_eq!([world.objects("a"), world.objects("b")], [world.objects("c"), world.objects("c")]);
        world.lose("c");
        world.assert_restores("restored");
    }
}

#[test]
fn a_sync_reports_an_offline_replica_once() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    world.lose("b");
    let run = world.expect(6, &["replica", "sync"]);
    let names_b = |line: &&str| line.starts_with("b:") || line.contains("replica b ");
    let told: Vec<&str> = run.stdout.lines().chain(run.stderr.lines()).filter(names_b).collect();
    assert!(told.len() == 1 && told[0].contains("is unreachable"), "{run:?}");
    assert!(!run.stdout.contains("FAILED"), "{run:?}");
}

#[test]
fn garbage_on_a_single_replica_is_pruned_with_the_rest() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    let stray = world.path("c/packs/00/00000000000000000000000000000000");
    fs::create_dir_all(stray.parent().unwrap()).unwrap();
    fs::write(&stray, "left by a write that no other replica took").unwrap();
    world.expect(0, &["prune"]);
    assert!(!stray.exists());
    world.expect(0, &["replica", "status"]);
    world.assert_restores("restored");
}

#[test]
fn packs_deleted_while_a_replica_was_offline_are_not_reported_missing_by_other_hosts() {
    let world = Replicated::new();
    // `latest` prefers this machine, and without /etc/machine-id each state directory counts as a different machine.
    for state in ["state", "other"] {
        fs::create_dir_all(world.path(state)).unwrap();
        fs::write(world.path(state).join("machine"), "the same").unwrap();
    }
    world.expect(0, &["backup", "sample"]);
    world.add_file("more");
    world.expect(0, &["backup", "sample"]);
    world.expect(0, &["forget", "latest"]);
    world.with_writes_missed_by("b", || drop(world.expect(0, &["prune"])));
    let mut command = world.command(&["backup", "sample"]);
    command.env("LIFEBOAT_STATE_DIR", world.path("other")).env("LIFEBOAT_CACHE_DIR", world.path("others"));
    let run = finish(command);
    assert!(!run.stderr.contains("missing or damaged"), "{run:?}");
    world.assert_restores("restored");
}

#[test]
fn a_backup_that_failed_with_too_few_replicas_does_not_block_prune() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    // The backup fails once before it starts, and once after all its data is stored.
    ["b", "c"].into_iter().for_each(|name| world.lose(name));
    world.expect(1, &["backup", "sample"]);
    ["b", "c"].into_iter().for_each(|name| world.reconnect(name));
    world.expect(0, &["forget", "latest"]);
    assert_eq!(world.json(0, &["prune", "--json"])["ending"], "done");
    world.expect(0, &["backup", "sample"]);
    let script =
        "echo x; cd $0; for name in b c; do mv $name/snapshots $name/away; touch $name/snapshots; done";
    let root = world.path("").display().to_string();
    world.expect(1, &["backup", "--command", "late", "--", "sh", "-c", script, &root]);
    for name in ["b", "c"] {
        fs::remove_file(world.path(name).join("snapshots")).unwrap();
        fs::rename(world.path(name).join("away"), world.path(name).join("snapshots")).unwrap();
    }
    world.expect(0, &["forget", "latest"]);
    assert_eq!(world.json(0, &["prune", "--json"])["ending"], "done");
}

#[test]
fn a_replica_whose_directory_is_empty_or_missing_does_not_count_as_complete() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    for name in ["b", "c"] {
        world.lose(name);
        fs::create_dir(world.path(name)).unwrap();
    }
    let run = world.expect(1, &["backup", "sample"]);
    assert!(run.stderr.contains("it contains no repository") && !run.stderr.contains("()"), "{run:?}");
}

#[test]
fn with_one_of_three_replicas_left_reading_takes_hardly_longer() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    let time = |words: &[&str]| {
        let began = std::time::Instant::now();
        world.expect(0, words);
        began.elapsed()
    };
    let both = |target| [time(&["ls", "latest"]), time(&["restore", "latest", "--target", target])];
    let healthy = both("healthy");
    // One replica refuses connections. The other accepts them and never responds.
    let refusing = crate::ports::free_port();
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let mut configuration = fs::read_to_string(world.path("lifeboat.toml")).unwrap();
    for (name, port) in [("b", refusing), ("c", silent.local_addr().unwrap().port())] {
        let url = format!("s3://bucket/x?endpoint=http://127.0.0.1:{port}");
        let (before, after) = configuration.split_once(&format!("name = '{name}'\nurl = '")).unwrap();
        let (_, after) = after.split_once('\'').unwrap();
        configuration = format!("{before}name = '{name}'\nurl = '{url}'{after}");
    }
    fs::write(world.path("lifeboat.toml"), configuration).unwrap();
    for (healthy, took) in healthy.into_iter().zip(both("degraded")) {
        println!("{healthy:?} with all replicas, {took:?} with one of three");
        // This is less than the 30 s timeout for an unresponsive server when no other replica responds.
        assert!(took < healthy + std::time::Duration::from_secs(25), "{healthy:?}, then {took:?}");
    }
}

#[test]
fn a_replica_that_is_unreadable_or_has_the_only_copy_of_something_is_not_given_up() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    world.lose("a");
    let run = world.expect(1, &["replica", "remove", "a"]);
    assert!(run.stderr.contains("a cannot be read, and may have the only copy of an object"), "{run:?}");
    assert!(!run.stdout.contains("Next"), "{run:?}");
    world.reconnect("a");
    let pack = world.objects("a").into_iter().find(|object| object.starts_with("packs")).unwrap();
    for name in ["b", "c"] {
        fs::remove_file(world.path(name).join(&pack)).unwrap();
    }
    let run = world.expect(4, &["replica", "remove", "a"]);
    assert!(run.stdout.contains("1 object is only in a") && !run.stdout.contains("Next"), "{run:?}");
    world.expect(0, &["replica", "sync", "--from", "a"]);
    let run = world.expect(0, &["replica", "remove", "a"]);
    assert!(run.stdout.contains("Next: remove a from"), "{run:?}");
}

#[test]
fn every_message_about_an_empty_replica_shows_the_command_that_fills_it() {
    let world = Replicated::with_added_replica();
    let command = "lifeboat replica sync b";
    // Just added, then lost with its disk, then with an empty directory in its place.
    for round in 0..3 {
        let run = world.expect(1, &["backup", "sample"]);
        assert!(run.stderr.contains(command) && !run.stderr.contains("()"), "{round}: {run:?}");
        for (words, status) in [("replica status", 6), ("replica sync", 6), ("snapshots", 0)] {
            let words: Vec<&str> = words.split(' ').collect();
            let run = world.expect(status, &words);
            let told = format!("{}{}", run.stdout, run.stderr);
            assert!(told.contains(command) && !told.contains("lifeboat init"), "{round}: {run:?}");
        }
        world.expect(0, &["replica", "sync", "b"]);
        world.expect(0, &["backup", "sample"]);
        world.expect(0, &["replica", "status", "--deep"]);
        assert_eq!(world.objects("a"), world.objects("b"));
        fs::remove_dir_all(world.path("b")).unwrap();
        if round == 1 {
            fs::create_dir(world.path("b")).unwrap();
        }
    }
}

#[test]
fn no_command_claims_to_know_the_contents_of_a_lost_replica() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    world.lose("b");
    world.lose("c");
    fs::create_dir(world.path("c")).unwrap();
    let run = world.expect(6, &["replica", "status"]);
    for name in ["b", "c"] {
        let row = run.stdout.lines().find(|line| line.starts_with(&format!("{name} "))).unwrap();
        let words: Vec<&str> = row.split_whitespace().collect();
        assert_eq!(words[1..6], ["required", "down", "?", "?", "?"], "{run:?}");
    }
    assert!(run.stdout.contains("cannot be evaluated while b and c cannot be reached"), "{run:?}");
    assert!(!run.stdout.contains("lost"), "{run:?}");
    let told = world.json(6, &["replica", "status", "--json"]);
    assert!(told["replicas"][0]["extra"].as_array().unwrap().is_empty(), "{told}");
    assert!(told["replicas"][1]["missing"].is_null() && told["replicas"][0]["missing"].is_array(), "{told}");
    // Without a quorum, each replica is reported once.
    let run = world.expect(0, &["snapshots"]);
    let warnings: Vec<&str> = run.stderr.lines().collect();
    assert_eq!(warnings.len(), 2, "{run:?}");
    for (warning, name) in warnings.iter().zip(["b", "c"]) {
        assert!(warning.contains(&format!("replica {name} is unreachable")), "{run:?}");
        assert!(warning.contains("newer snapshots may be missing"), "{run:?}");
    }
    let run = world.expect(6, &["check", "--read-data"]);
    assert!(run.stdout.contains("no damage found; not compared: b, c"), "{run:?}");
}

#[test]
fn a_check_that_could_read_no_snapshot_does_not_succeed() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    let writer = Identity::generate();
    fs::write(world.path("writer"), writer.to_secret_text().expose()).unwrap();
    let recipient = writer.to_recipient().to_string();
    world.expect(0, &["key", "add", "--role", "writer", "--host", "web1", "--recipient", &recipient]);
    let (single, identity) = (world.path("a"), world.path("writer"));
    let words = ["check", "--repo", single.to_str().unwrap(), "--identity", identity.to_str().unwrap()];
    let run = world.expect(12, &words);
    assert!(run.stdout.lines().last().unwrap().starts_with("no snapshot was checked"), "{run:?}");
}

#[test]
fn the_only_good_copy_is_not_deleted_with_its_replica() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    let pack = world.objects("c").into_iter().find(|object| object.starts_with("packs")).unwrap();
    let rotten = vec![0; fs::read(world.path("c").join(&pack)).unwrap().len()];
    ["a", "b"].iter().for_each(|name| fs::write(world.path(name).join(&pack), &rotten).unwrap());
    let remove = ["replica", "remove", "c", "--delete-objects"];
    assert!(world.expect(4, &remove).stderr.contains("lifeboat replica sync --deep"));
    world.expect(0, &["replica", "sync", "--deep"]);
    world.expect(0, &remove);
    world.assert_restores("restored");
}

#[test]
fn the_data_of_a_snapshot_whose_record_is_lost_is_not_treated_as_garbage() {
    let _bare = NoSidecars::begin();
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    let first = world.objects("c").into_iter().find(|object| object.starts_with("snapshots")).unwrap();
    world.expect(0, &["backup", "./identity"]);
    NAMES.iter().for_each(|name| fs::remove_file(world.path(name).join(&first)).unwrap());
    ["a/packs", "b/packs"].iter().for_each(|name| fs::remove_dir_all(world.path(name)).unwrap());
    world.expect(6, &["replica", "sync"]);
    world.expect(4, &["replica", "remove", "c", "--delete-objects"]);
    world.expect(0, &["replica", "sync", "--from", "c"]);
    assert_eq!(world.objects("a"), world.objects("c"));
}

#[test]
fn the_scheduled_sync_brings_a_replica_up_to_date() {
    let world = Replicated::new();
    let configuration = fs::read_to_string(world.path("lifeboat.toml")).unwrap();
    fs::write(world.path("lifeboat.toml"), configuration + "schedule = 'daily 02:17'\n").unwrap();
    world.lose("c");
    world.expect(6, &["schedule", "run", "backup-sample"]);
    world.reconnect("c");
    assert_ne!(world.objects("c"), world.objects("a"));
    world.expect(0, &["schedule", "run", "sync-main"]);
    assert_eq!(world.objects("c"), world.objects("a"));
}

#[test]
fn the_one_intact_copy_of_a_pack_is_read_although_most_replicas_agree_on_another_length() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    for pack in world.objects("a").into_iter().filter(|object| object.starts_with("packs")) {
        for name in ["a", "b"] {
            let path = world.path(name).join(&pack);
            fs::remove_file(&path).unwrap();
            fs::write(path, &fs::read(world.path("c").join(&pack)).unwrap()[..300]).unwrap();
        }
    }
    let run = world.run(&["repair", "--snapshots"]);
    assert!(!run.stdout.contains("is replaced") && run.status != Some(4), "{run:?}");
    world.assert_restores("out");
}

#[test]
fn a_pack_that_each_replica_has_damaged_elsewhere_is_repaired_from_all_of_them() {
    let world = Replicated::new();
    fs::remove_dir_all(world.path("source")).unwrap();
    fs::create_dir(world.path("source")).unwrap();
    (0..5).for_each(|at| fs::write(world.path(format!("source/{at}")), noise(170_000, at)).unwrap());
    world.expect(0, &["backup", "sample"]);
    for (name, at) in NAMES.into_iter().zip([100_000, 430_000, 760_000]) {
        let packs = files_below(&world.path(name).join("packs"));
        let pack = packs.iter().max_by_key(|path| fs::metadata(path).unwrap().len()).unwrap();
        let mut bytes = fs::read(pack).unwrap();
        bytes[at] ^= 1;
        fs::write(pack, bytes).unwrap();
        fs::remove_dir_all(world.path(name).join("index")).unwrap();
    }
    fs::remove_dir_all(world.path("cache")).unwrap();
    for words in ["repair", "prune", "check"] {
        world.expect(0, &[words]);
    }
    world.assert_restores("out");
}

#[test]
fn a_snapshot_left_on_a_single_replica_survives_every_attempt_to_prune_without_it() {
    let world = Replicated::new();
    for name in ["one", "two"] {
        world.add_file(name);
        world.expect(0, &["backup", "sample"]);
    }
    world.lose("a");
    world.add_file("three");
    world.expect(6, &["backup", "sample"]);
    world.reconnect("a");
    world.refill_without("b", "c");
    let run = world.expect(14, &["forget", "latest~1", "--prune"]);
    assert!(run.stderr.contains("replica c is unreachable"), "{run:?}");
    world.expect(14, &["prune", "--dry-run"]);
    let run = world.expect(2, &["prune", "--repo", "./a", "--identity", "identity"]);
    assert!(run.stderr.contains("--repo main"), "{run:?}");
    world.reconnect("c");
    assert!(world.expect(4, &["prune"]).stderr.contains("`lifeboat replica sync`"));
    world.expect(0, &["replica", "sync"]);
    world.expect(0, &["prune"]);
    world.lose("c");
    world.assert_restores("restored");
}

#[test]
fn rotated_keys_that_a_single_replica_has_left_are_copied_back() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    world.lose("a");
    world.expect(6, &["key", "rotate"]);
    world.add_file("later");
    world.expect(6, &["backup", "sample"]);
    world.reconnect("a");
    world.refill_without("b", "c");
    world.reconnect("c");
    world.expect(6, &["replica", "status"]);
    world.expect(0, &["replica", "sync"]);
    world.lose("c");
    fs::remove_dir_all(world.path("state")).unwrap();
    world.assert_restores("restored");
}

#[test]
fn a_majority_of_bad_copies_never_replaces_the_good_one_and_loses_no_file() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    let maintainer = Identity::generate();
    fs::write(world.path("maintainer"), maintainer.to_secret_text().expose()).unwrap();
    let recipient = maintainer.to_recipient().to_string();
    world.expect(0, &["key", "add", "--role", "maintainer", "--recipient", &recipient]);
    let pack = world.largest_pack();
    let good = fs::read(world.path("c").join(&pack)).unwrap();
    ["a", "b"].iter().for_each(|name| fs::write(world.path(name).join(&pack), "").unwrap());
    let run = world.expect(4, &["replica", "sync", "--deep", "--identity", "maintainer"]);
    assert!(run.stdout.contains("use a restorer's"), "{run:?}");
    assert!(fs::read(world.path("c").join(&pack)).unwrap() == good);
    world.expect(0, &["check", "--read-data", "--replicas"]);
    assert!(fs::read(world.path("a").join(&pack)).unwrap() == good);
}

#[test]
fn a_replica_that_is_an_alias_of_the_only_store_is_not_emptied() {
    let world = Replicated::with_added_replica();
    std::os::unix::fs::symlink("a", world.path("b")).unwrap();
    let before = world.objects("a");
    let run = world.expect(2, &["replica", "remove", "b", "--delete-objects"]);
    assert!(run.stderr.contains("are the same store") && world.objects("a") == before, "{run:?}");
    before.iter().for_each(|object| fs::remove_file(world.path("a").join(object)).unwrap());
    world.expect(10, &["replica", "status"]);
}

#[test]
fn a_backup_does_not_link_to_a_damaged_copy_of_the_snapshot_before() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    world.prefer("a");
    let record = world.objects("a").into_iter().find(|object| object.starts_with("snapshots")).unwrap();
    damage(&world.path("a").join(record));
    let other = Identity::generate();
    fs::write(world.path("writer"), other.to_secret_text().expose()).unwrap();
    let (host, recipient) = (engine::sys::process::host_name(), other.to_recipient().to_string());
    world.expect(0, &["key", "add", "--role", "writer", "--host", &host, "--recipient", &recipient]);
    fs::remove_dir_all(world.path("state")).unwrap();
    world.run(&["backup", "sample", "--identity", "writer"]);
    world.expect(0, &["replica", "sync", "--deep"]);
    assert_eq!(world.json(0, &["check", "--json"])["counts"]["snapshots"], 2);
}

#[test]
fn an_indexed_pack_that_each_replica_has_damaged_elsewhere_is_replaced_by_the_advised_commands() {
    let world = Replicated::new();
    fs::remove_dir_all(world.path("source")).unwrap();
    fs::create_dir(world.path("source")).unwrap();
    (0..5).for_each(|at| fs::write(world.path(format!("source/{at}")), noise(170_000, at)).unwrap());
    world.expect(0, &["backup", "sample"]);
    let pack = world.largest_pack();
    for (name, at) in NAMES.into_iter().zip([100_000, 430_000, 760_000]) {
        let mut bytes = fs::read(world.path(name).join(&pack)).unwrap();
        bytes[at] ^= 1;
        fs::write(world.path(name).join(&pack), bytes).unwrap();
    }
    world.expect(4, &["check", "--read-data"]);
    for words in [&["repair"][..], &["prune"], &["replica", "sync", "--deep"], &["check", "--read-data"]] {
        world.expect(0, words);
    }
    world.lose("b");
    world.lose("c");
    world.assert_restores("out");
}

#[test]
fn a_sync_keeps_the_last_copy_of_a_protection_while_its_snapshot_is_missing() {
    let world = Replicated::new();
    world.expect(0, &["backup", "sample"]);
    world.expect(0, &["protect", "latest"]);
    NAMES.iter().for_each(|name| world.lose(&format!("{name}/snapshots")));
    ["a", "b"].iter().for_each(|name| fs::remove_dir_all(world.path(name).join("decisions")).unwrap());
    world.run(&["replica", "sync"]);
    NAMES.iter().for_each(|name| world.reconnect(&format!("{name}/snapshots")));
    assert!(world.expect(2, &["forget", "latest"]).stderr.contains("is protected"));
}
