//! The data stored by each release (fixtures/releases) can be read, extended and maintained without migration.

mod fifth;
mod fourth;
mod sixth;

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime};

use engine::crypto::digest::sha256;
use engine::crypto::x25519::Identity;
use engine::repo::config::FORMAT_VERSION;
use serde_json::{Value, json};

use crate::format::{fixtures, has_tools, recover};
use crate::program::{Run, Sandbox, finish};
use crate::world::{assert_same, files_below, make_sample};

/// The commit, version and format of each release.
fn list() -> Vec<[String; 3]> {
    let text = fs::read_to_string(fixtures().join("releases/LIST")).unwrap();
    text.lines()
        .map(|line| line.split(' ').map(str::to_owned).collect::<Vec<_>>().try_into().unwrap())
        .collect()
}

/// The directory of each release.
pub fn releases() -> Vec<PathBuf> {
    list().iter().map(|[commit, ..]| fixtures().join("releases").join(commit)).collect()
}

fn read_json(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

/// A copy of a golden directory.
struct Golden {
    sandbox: Sandbox,
}

impl Golden {
    fn of(directory: &Path) -> Self {
        let sandbox = Sandbox::new();
        let copied = Command::new("cp").arg("-r").arg(directory.join(".")).arg(sandbox.path("")).status();
        assert!(copied.unwrap().success());
        // A writer treats the most recently stored snapshot as the newest, and git does not preserve mtimes.
        let contents = fs::read_to_string(directory.join("contents.json")).unwrap_or_default();
        for path in files_below(&sandbox.path("repository/snapshots")) {
            let place = contents.find(path.file_name().unwrap().to_str().unwrap()).unwrap_or(0);
            let stored = SystemTime::now() - Duration::from_millis((contents.len() - place) as u64 * 10);
            fs::File::open(path).unwrap().set_modified(stored).unwrap();
        }
        Self { sandbox }
    }

    fn first() -> Self {
        Self::of(&releases()[0])
    }

    /// Runs `line` with the identity `keys/<key>.txt`. It must exit with `status`.
    fn run(&self, key: &str, status: i32, line: &str) -> Run {
        let mut command = self.sandbox.command(&line.split(' ').collect::<Vec<_>>());
        let variable =
            if key == "passphrase" { "LIFEBOAT_PASSPHRASE_FILE" } else { "LIFEBOAT_IDENTITY_FILE" };
        command
            .env("LIFEBOAT_REPO", self.sandbox.path("repository"))
            .env(variable, format!("keys/{key}.txt"));
        let run = finish(command);
        assert_eq!(run.status, Some(status), "{line}: {run:?}");
        run
    }

    fn json(&self, key: &str, line: &str) -> Value {
        serde_json::from_str(&self.run(key, 0, &format!("{line} --json")).stdout).unwrap()
    }

    fn ids(&self, key: &str) -> BTreeSet<String> {
        ids(&self.json(key, "snapshots"))
    }

    /// Restores the snapshots listed in `contents`, and compares them with their descriptions there.
    fn restore_all(&self, key: &str, contents: &Value) {
        for snapshot in contents["snapshots"].as_array().unwrap() {
            let out = tempfile::tempdir_in(self.sandbox.path("")).unwrap();
            let (id, target) = (snapshot["id"].as_str().unwrap(), out.path().join("out"));
            self.run(key, 0, &format!("restore {id}:/srv/example --no-owner --target {}", target.display()));
            compare(snapshot, &target);
        }
    }

    /// Backs up a new tree as `web1`, and restores it. Returns the id of the snapshot.
    fn continue_with(&self, writer: &str, restorer: &str) -> String {
        let work = tempfile::tempdir_in(self.sandbox.path("")).unwrap();
        let (source, out) = (work.path().join("source"), work.path().join("out"));
        make_sample(&source);
        let report = self.json(writer, &format!("backup {} --host web1", source.display()));
        let id = report["snapshot"].as_str().unwrap();
        self.run(restorer, 0, &format!("restore {id}:{} --target {}", source.display(), out.display()));
        assert_same(&source, &out);
        id.to_owned()
    }

    fn is_sound(&self, key: &str) {
        assert_eq!(self.json(key, "check --read-data")["findings"], json!([]));
    }
}

fn ids(document: &Value) -> BTreeSet<String> {
    let snapshots = document["snapshots"].as_array().unwrap();
    snapshots.iter().map(|one| one["id"].as_str().unwrap().to_owned()).collect()
}

/// The ids of all snapshots that `contents` describes.
fn described(contents: &Value) -> BTreeSet<String> {
    let others = ["disk", "log", "project", "intact", "emptied"]
        .into_iter()
        .filter_map(|kind| contents[kind]["id"].as_str());
    ids(contents).into_iter().chain(others.map(str::to_owned)).collect()
}

fn compare(snapshot: &Value, root: &Path) {
    let entries = snapshot["entries"].as_array().unwrap();
    assert_eq!(files_below(root).len(), entries.iter().filter(|entry| entry["type"] != "dir").count());
    for (entry, name) in entries.iter().filter_map(|entry| Some((entry, entry["path"].as_str()?))) {
        let path = root.join(name);
        let found = fs::symlink_metadata(&path).unwrap();
        assert_eq!(json!([found.mtime(), found.mtime_nsec()]), entry["mtime"], "{name}");
        let mode = u32::from_str_radix(entry["mode"].as_str().unwrap(), 8).unwrap();
        assert_eq!(found.mode() & 0o777, mode & 0o777, "{name}");
        if let Some(hash) = entry["sha256"].as_str() {
            assert_eq!(sha256(&fs::read(&path).unwrap()), hash, "{name}");
        }
        if let Some(target) = entry["target"].as_str() {
            assert_eq!(fs::read_link(&path).unwrap(), Path::new(target));
        }
    }
}

#[test]
fn every_release_has_a_golden_repository() {
    for release in releases() {
        for name in ["repository/config", "keys/restorer.txt", "contents.json", "plan.json"] {
            assert!(release.join(name).is_file(), "{} lacks {name}", release.display());
        }
    }
    let stored = fs::read_dir(fixtures().join("releases")).unwrap().map(|entry| entry.unwrap().path());
    assert_eq!(
        stored.filter(|path| path.is_dir()).collect::<BTreeSet<_>>(),
        releases().into_iter().collect()
    );
    let [_, version, format] = list().pop().unwrap();
    let advice = "this is a new release: see fixtures/releases/README";
    let is_unreleased = include_str!("../../CHANGELOG.md").contains(concat!(
        "## ",
        env!("CARGO_PKG_VERSION"),
        " (unreleased)"
    ));
    assert!(is_unreleased || version == env!("CARGO_PKG_VERSION"), "{advice}");
    assert_eq!(format, FORMAT_VERSION.to_string(), "{advice}");
}

#[test]
fn every_key_of_every_release_opens_what_it_stored() {
    for release in releases() {
        let (golden, contents) = (Golden::of(&release), read_json(&release.join("contents.json")));
        for key in ["maintainer", "passphrase", "export"] {
            assert_eq!(golden.ids(key), described(&contents), "{key}");
        }
        golden.restore_all("restorer", &contents);
        golden.is_sound("restorer");
        golden.run("restorer", 0, "runbook fetch greet --dir fetched");
        golden.run("restorer", 0, "runbook run greet --dir fetched");
        assert!(golden.run("restorer", 0, "plan show plan.json").stdout.contains("/srv/example"));
    }
}

#[test]
#[ignore = "system"]
fn the_data_of_every_release_is_read_without_lifeboat() {
    for release in releases().into_iter().filter(|_| has_tools()) {
        let (golden, contents) = (Golden::of(&release), read_json(&release.join("contents.json")));
        let path = |name| golden.sandbox.path(name);
        recover(&path("repository"), &path("keys/restorer.txt"), &path("by-hand"));
        compare(contents["snapshots"].as_array().unwrap().last().unwrap(), &path("by-hand/srv/example"));
    }
}

#[test]
fn the_log_the_host_list_the_disk_and_the_import_of_the_third_release_are_read() {
    let release = &releases()[2];
    let (golden, contents) = (Golden::of(release), read_json(&release.join("contents.json")));
    golden.run("maintainer", 0, "prune");

    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let disk = &contents["disk"];
    golden.run("restorer", 0, &format!("restore {}:{} --target out", text(&disk["id"]), text(&disk["path"])));
    let [image] = &files_below(&golden.sandbox.path("out"))[..] else { panic!("one file is expected") };
    assert_eq!(sha256(&fs::read(image).unwrap()), text(&disk["sha256"]));

    let snapshots = golden.json("restorer", "snapshots --host old1");
    assert_eq!(snapshots["snapshots"][0]["id"], contents["import"]);
    assert_eq!(snapshots["snapshots"][0]["imported"]["from"], "tar");

    let roster = finish({
        let mut command =
            golden.sandbox.command(&["host", "list", "-r", "repository", "-i", "keys/maintainer.txt"]);
        command.env("COLUMNS", "200");
        command
    });
    let retired = roster.stdout.lines().find(|line| line.starts_with(&text(&contents["retired"])));
    assert!(retired.is_some_and(|line| line.contains("retired: replaced")), "{roster:?}");

    let log = golden.run("restorer", 0, "wal list").stdout;
    assert!(log.lines().any(|line| line.starts_with("db1/nightly/main") && line.ends_with("none")), "{log}");
    golden.run("restorer", 0, "database restore main --host db1 --at latest --to then --dry-run");
}

#[test]
fn the_golden_repositories_of_the_releases_match_their_descriptions() {
    for directory in [fixtures().join("releases/dfcdc22"), fixtures().to_owned()] {
        let golden = Golden::of(&directory.join("golden-v1"));
        fs::create_dir(golden.sandbox.path("keys")).unwrap();
        fs::rename(golden.sandbox.path("identity.txt"), golden.sandbox.path("keys/own.txt")).unwrap();
        golden.restore_all("own", &read_json(&directory.join("golden-v1.json")));
        golden.is_sound("own");
    }
}

#[test]
fn the_repository_of_every_release_accepts_backups_and_is_pruned_repaired_and_copied() {
    for release in releases() {
        let (golden, mut contents) = (Golden::of(&release), read_json(&release.join("contents.json")));
        let new = golden.continue_with("web1", "restorer");
        let snapshots = contents["snapshots"].as_array_mut().unwrap();
        let gone = snapshots.remove(snapshots.iter().position(|one| one["host"] == "web2").unwrap());
        let packs = files_below(&golden.sandbox.path("repository/packs"));
        golden.run("maintainer", 0, &format!("forget {}", gone["id"].as_str().unwrap()));
        golden.run("maintainer", 0, "prune");
        assert!(packs.iter().any(|pack| !pack.exists()), "nothing was pruned");
        let newer = golden.continue_with("web1", "restorer");
        golden.run("restorer", 0, "repair");
        assert_eq!(golden.ids("restorer"), described(&contents).into_iter().chain([new, newer]).collect());
        golden.restore_all("restorer", &contents);
        golden.is_sound("restorer");
        let recipient = fs::read_to_string(golden.sandbox.path("keys/restorer.txt")).unwrap();
        let recipient = recipient.split_whitespace().find(|word| word.starts_with("age1")).unwrap();
        golden.run("restorer", 0, &format!("init --repo ./second --recipient {recipient}"));
        golden.run("restorer", 0, "copy --to ./second");
        let copies = golden.json("restorer", "snapshots --repo ./second");
        assert_eq!(ids(&copies).len(), golden.ids("restorer").len());
        // Only writers of the first release read this, and they must stop: their snapshots would be invalid.
        assert_eq!(golden.sandbox.path("repository/gc/state").exists(), release == releases()[0]);
    }
}

#[test]
fn the_key_of_an_early_slot_is_revoked_if_a_snapshot_identifies_it() {
    let golden = Golden::first();
    let slot = files_below(&golden.sandbox.path("repository/keys")).pop().unwrap();
    let stolen = fs::read(&slot).unwrap();
    // The other early slots prevent a rotation.
    let run = golden.run("restorer", 3, "key remove web2 --json");
    assert!(run.stderr.contains("can still read new backups"), "{run:?}");
    let removed: serde_json::Value = serde_json::from_str(&run.stdout).unwrap();
    assert_eq!((&removed["revoked"], &removed["snapshots"]), (&json!(true), &json!(1)));
    fs::write(slot.with_file_name("writer-web2-00000000.age"), stolen).unwrap();
    assert!(golden.run("web2", 12, "backup keys --host web2").stderr.contains("was removed"));
    assert_eq!(golden.ids("restorer").len(), 3);
    // This key has signed no snapshot.
    let run = golden.run("restorer", 3, "key remove keeper --json");
    assert!(run.stdout.contains("\"revoked\":false") && run.stderr.contains("is not revoked"), "{run:?}");
    golden.run("maintainer", 12, "snapshots");
}

#[test]
#[ignore = "system"]
fn keys_are_rotated_once_no_early_slot_would_be_left_without_them() {
    let golden = Golden::first();
    let refused = golden.run("restorer", 1, "key rotate").stderr;
    assert!(refused.contains("writer-web1-") && !refused.contains("restorer-golden-"), "{refused}");
    assert!(!golden.sandbox.path("repository/keys/generations").exists());
    let identity = Identity::generate();
    fs::write(golden.sandbox.path("keys/new.txt"), identity.to_secret_text().expose()).unwrap();
    golden.run("restorer", 0, "key remove web1 web2 keeper --not-stolen");
    golden.run(
        "restorer",
        0,
        &format!("key add --role writer --host web1 --recipient {}", identity.to_recipient()),
    );
    fs::write(golden.sandbox.path("changed"), "another golden passphrase").unwrap();
    golden.run("passphrase", 0, "key passwd --new-passphrase-file changed");
    fs::rename(golden.sandbox.path("changed"), golden.sandbox.path("keys/passphrase.txt")).unwrap();
    assert_eq!(golden.json("restorer", "key rotate")["slots"].as_array().unwrap().len(), 3);
    let id = golden.continue_with("new", "restorer");
    assert!(golden.ids("passphrase").contains(&id));
    golden.restore_all("restorer", &read_json(&golden.sandbox.path("contents.json")));
    golden.is_sound("restorer");
    if has_tools() {
        let path = |name| golden.sandbox.path(name);
        let mut script = Command::new("python3");
        script.arg("-B").arg(fixtures().join("restore.py"));
        script.args([path("repository"), path("keys/restorer.txt"), id.into(), path("by-hand")]);
        assert_eq!(finish(script).status, Some(0));
        assert!(files_below(&path("by-hand")).iter().any(|file| file.ends_with("dir/text")));
    }
}

#[test]
fn a_host_still_detects_the_loss_of_a_snapshot_that_it_recorded_under_the_first_release() {
    let golden = Golden::first();
    let id = golden.json("restorer", "key list")["repository"].as_str().unwrap().to_owned();
    let chain = golden.sandbox.path(format!(".local/state/lifeboat/{id}/chain"));
    fs::create_dir_all(&chain).unwrap();
    fs::copy(golden.sandbox.path("web1.head.json"), chain.join("web1.json")).unwrap();
    let contents = read_json(&golden.sandbox.path("contents.json"));
    let newest = contents["snapshots"][2]["id"].as_str().unwrap();
    fs::remove_file(golden.sandbox.path(format!("repository/snapshots/web1/{newest}"))).unwrap();
    assert!(golden.run("restorer", 4, "check --json").stdout.contains(newest));
}
