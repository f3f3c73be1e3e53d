//! Importing a history made by real restic. Lifeboat must then restore the same files as `restic restore`.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use engine::remake::import::restic::address::{home_relative_url, translate};
use serde_json::Value;

use crate::file_types::{self, assert_identical};
use crate::program::{NoSidecars, Run, finish};
use crate::sshd::Sshd;
use crate::world::{World, files_below, noise, tree};

const PASSWORD: &str = "the old password";

/// A restic repository at `old`, and a Lifeboat repository.
struct Repositories {
    world: World,
    program: OsString,
}

impl Repositories {
    fn new(format: &str) -> Option<Self> {
        let program = std::env::var_os("LIFEBOAT_TEST_RESTIC").unwrap_or_else(|| "restic".into());
        if Command::new(&program).arg("version").output().is_err() {
            crate::skip::skip("restic is missing; LIFEBOAT_TEST_RESTIC names it");
            return None;
        }
        let both = Self { world: World::new(), program };
        fs::create_dir(both.world.path("source")).unwrap();
        both.restic(&["init", "--repository-version", format]);
        Some(both)
    }

    fn restic_in(&self, directory: &Path, words: &[&str]) -> String {
        let mut command = Command::new(&self.program);
        command.args(words).arg("--no-cache").current_dir(directory).stdin(Stdio::null());
        command.env_clear().env("PATH", "/usr/bin:/bin");
        command.env("RESTIC_REPOSITORY", self.world.path("old")).env("RESTIC_PASSWORD", PASSWORD);
        let run = finish(command);
        assert_eq!(run.status, Some(0), "{words:?} {run:?}");
        run.stdout
    }

    fn restic(&self, words: &[&str]) -> String {
        self.restic_in(&self.world.path(""), words)
    }

    fn source(&self) -> String {
        self.world.path("source").to_str().unwrap().to_owned()
    }

    fn back_up(&self, day: u32) {
        let time = format!("2020-01-{day:02} 12:00:00");
        self.restic(&["backup", &self.source(), "--host", "web1", "--tag", "b,a", "--time", &time]);
    }

    fn import_command(&self, more: &[&str]) -> Command {
        let mut command = self.world.command(&[&["import", "restic", "old", "--json"], more].concat());
        command.env("RESTIC_PASSWORD", PASSWORD);
        command
    }

    fn import(&self, more: &[&str], status: i32) -> (Value, Run) {
        let run = finish(self.import_command(more));
        assert_eq!(run.status, Some(status), "{run:?}");
        (serde_json::from_str(&run.stdout).unwrap(), run)
    }

    /// Restores the sources of an imported snapshot into the new directory `name`.
    fn restore(&self, row: &Value, name: &str) -> Run {
        let place = format!("{}:{}", row["snapshot"].as_str().unwrap(), self.source());
        self.world.run(&["restore", &place, "--target", name])
    }

    fn compare(&self, row: &Value) {
        let id = row["name"].as_str().unwrap();
        let (theirs, ours) = (format!("theirs-{id}"), format!("ours-{id}"));
        self.restic(&["restore", &format!("{id}:{}", self.source()), "--target", &theirs]);
        let run = self.restore(row, &ours);
        assert_eq!(run.status, Some(0), "{run:?}");
        assert_identical(&self.world.path(theirs), &self.world.path(ours));
    }

    fn snapshots(&self) -> Vec<Value> {
        self.world.json(&["snapshots", "--json"])["snapshots"].as_array().unwrap().clone()
    }
}

fn results(report: &Value) -> Vec<&str> {
    report["snapshots"].as_array().unwrap().iter().map(|row| row["result"].as_str().unwrap()).collect()
}

#[test]
#[ignore = "system"]
fn a_history_with_every_kind_of_entry_is_restored_as_restic_restores_it() {
    let Some(both) = Repositories::new("2") else { return };
    let (world, source) = (&both.world, both.world.path("source"));
    file_types::make(&source);
    both.back_up(1);
    fs::rename(source.join("dir"), source.join("moved")).unwrap();
    fs::write(source.join("small-7"), "changed").unwrap();
    fs::remove_file(source.join("small-8")).unwrap();
    both.back_up(2);
    let untouched = tree(&world.path("old"));
    assert_eq!(results(&both.import(&["--dry-run"], 0).0), ["planned"; 2]);
    assert!(world.objects("snapshots").is_empty());
    // With a limit, a local directory is read like a remote store.
    let (report, _) = both.import(&["--limit-download", "100G"], 0);
    assert_eq!(tree(&world.path("old")), untouched);
    report["snapshots"].as_array().unwrap().iter().for_each(|row| both.compare(row));
    let snapshots = both.snapshots();
    let (second, counts) = (&snapshots[1], &snapshots[1]["statistics"]);
    assert_eq!((&second["host"], &second["time"][0]), (&"web1".into(), &1_577_966_400.into()));
    assert_eq!((&second["tags"], &second["sources"]), (&["a", "b"][..].into(), &vec![both.source()].into()));
    assert_eq!((&second["job"], &counts["read_bytes"]), (&Value::Null, &7.into()));
    let counted = world.json(&["stats", "latest", "--json"]);
    assert_eq!(
        (&counts["files_new"], &counts["total_bytes"]),
        (&counted["files"], &counted["logical_bytes"])
    );
    assert_eq!(world.run(&["check", "--read-data"]).status, Some(0));

    // Another tag gives restic's snapshots other ids.
    both.restic(&["tag", "--add", "c"]);
    let (report, run) = both.import(&[], 0);
    assert!(results(&report) == ["present"; 2] && run.stderr.matches("--tag c`").count() == 2, "{run:?}");
    let kept = world.run(&["forget", "--keep-last", "1", "--host", "web1"]);
    assert!(kept.stdout.contains("--imported") && both.snapshots().len() == 2, "{kept:?}");
    assert_eq!(
        world.json(&["forget", "--keep-last", "1", "--imported", "--host", "web1", "--json"])["forgotten"],
        1
    );
    assert_eq!(results(&both.import(&[], 0).0), ["forgotten", "present"]);
}

#[test]
#[ignore = "system"]
fn a_large_file_stores_only_its_changes_in_any_run_and_is_chunked_as_in_a_backup() {
    let Some(both) = Repositories::new("1") else { return };
    let (world, large) = (&both.world, both.world.path("source/large"));
    let mut contents = noise(64 << 20, 3);
    for day in 1..=3 {
        contents.splice(day * (15 << 20)..day * (15 << 20), *b"a few bytes more");
        fs::write(&large, &contents).unwrap();
        both.back_up(day as u32);
    }
    assert_eq!(results(&both.import(&["--until", "2020-01-02"], 0).0), ["imported"; 2]);
    let (report, _) = both.import(&[], 0);
    assert_eq!(results(&report), ["present", "present", "imported"]);
    for later in &both.snapshots()[1..] {
        // The changed blob and its neighbours; restic's have 1.5 MiB on average.
        assert!(later["statistics"]["read_bytes"].as_u64().unwrap() < 32 << 20, "{later}");
    }
    both.compare(&report["snapshots"][2]);
    let backup = world.json(&["backup", "source", "--json"]);
    assert!(backup["new_bytes"].as_u64().unwrap() < 60_000, "only trees are new: {backup}");
}

#[test]
#[ignore = "system"]
fn damage_is_reported_the_rest_is_kept_and_a_later_run_completes_the_import() {
    let Some(both) = Repositories::new("2") else { return };
    let world = &both.world;
    fs::write(world.path("source/hit"), noise(12 << 20, 1)).unwrap();
    fs::write(world.path("source/spared"), "spared").unwrap();
    both.back_up(1);
    let mut packs = files_below(&world.path("old/data"));
    packs.sort_by_key(|pack| fs::metadata(pack).unwrap().len());
    let intact: BTreeMap<PathBuf, Vec<u8>> = files_below(&world.path("old"))
        .into_iter()
        .map(|file| (file.clone(), fs::read(file).unwrap()))
        .collect();
    let replace = |file: &Path, bytes: &[u8]| {
        fs::remove_file(file).unwrap();
        fs::write(file, bytes).unwrap();
    };
    let flip = |file: &Path| {
        let (bytes, middle) = (&intact[file], intact[file].len() / 2);
        replace(file, bytes);
        fs::File::options()
            .write(true)
            .open(file)
            .unwrap()
            .write_all_at(&[!bytes[middle]], middle as u64)
            .unwrap();
    };
    for folder in ["old/snapshots", "old/index"] {
        let files = files_below(&world.path(folder));
        files.iter().for_each(|file| flip(file));
        assert_eq!(results(&both.import(&[], 4).0), ["unreadable"], "{folder}");
        files.iter().for_each(|file| replace(file, &intact[file]));
    }
    assert!(world.objects("snapshots").is_empty());

    let largest = packs.last().unwrap();
    flip(largest);
    let (report, run) = both.import(&[], 4);
    assert!(run.stderr.contains("source/hit") && !run.stderr.contains("spared"), "{run:?}");
    assert_ne!(both.restore(&report["snapshots"][0], "holed").status, Some(0));
    assert_eq!(fs::read(world.path("holed/spared")).unwrap(), b"spared");
    assert_eq!(results(&both.import(&[], 4).0), ["incomplete"]);
    replace(largest, &intact[largest]);
    let (report, _) = both.import(&[], 0);
    both.compare(&report["snapshots"][0]);
    assert_eq!(both.snapshots().len(), 1, "the incomplete one is forgotten");
}

#[test]
#[ignore = "system"]
fn data_lost_since_an_import_is_imported_again() {
    let _bare = NoSidecars::begin();
    let Some(both) = Repositories::new("2") else { return };
    let world = &both.world;
    for day in 1..=2u32 {
        fs::write(world.path(format!("source/{day}")), noise(300_000, day.into())).unwrap();
        both.back_up(day);
    }
    both.import(&[], 0);
    let packs = world.objects("packs");
    for (number, pack) in packs.iter().enumerate().take(3) {
        if number % 2 == 0 {
            fs::remove_file(pack).unwrap();
        } else {
            let mut bytes = fs::read(pack).unwrap();
            bytes[200] ^= 1;
            fs::remove_file(pack).unwrap();
            fs::write(pack, bytes).unwrap();
            assert_eq!(world.run(&["check", "--read-data"]).status, Some(4));
        }
        let (report, run) = both.import(&[], 0);
        assert!(run.stderr.contains("imported again"), "{run:?}");
        assert_eq!(both.restore(&report["snapshots"][1], &format!("out{number}")).status, Some(0));
        assert_identical(&world.path("source"), &world.path(format!("out{number}")));
    }
    assert_eq!(both.snapshots().len(), 2);
}

#[test]
#[ignore = "system"]
fn relative_paths_keep_their_location_and_an_import_never_counts_as_a_backup() {
    let Some(both) = Repositories::new("2") else { return };
    let (world, source) = (&both.world, both.world.path("source"));
    fs::create_dir(source.join("dir")).unwrap();
    fs::write(source.join("dir/file"), "old").unwrap();
    world.json(&["backup", "source/dir", "--host", "web1", "--time", "2021-01-01", "--json"]);
    both.restic(&["backup", "source", "--host", "web1"]);
    both.restic_in(&source, &["backup", ".", "--host", "web1"]);
    let (report, _) = both.import(&[], 0);
    for (number, row) in report["snapshots"].as_array().unwrap().iter().enumerate() {
        assert_eq!(both.restore(row, &format!("out{number}")).status, Some(0));
        assert_identical(&source, &world.path(format!("out{number}")));
    }
    fs::write(world.path("out1/dir/excluded"), "no backup has it").unwrap();
    let run = world.restore(&source, "out1", &["--delete", "--overwrite", "if-changed"]);
    assert!(world.path("out1/dir/excluded").exists() && run.stderr.contains("--delete"), "{run:?}");
    let plan = world.run(&["rescue", "web1", "--target", "new", "--dry-run"]);
    let imported = &report["snapshots"][1]["snapshot"].as_str().unwrap()[..8];
    assert!(plan.stderr.contains("are skipped for") && !plan.stdout.contains(imported), "{plan:?}");
}

#[test]
#[ignore = "system"]
fn data_without_any_snapshot_is_not_treated_as_an_empty_history() {
    let Some(both) = Repositories::new("2") else { return };
    fs::create_dir_all(both.source()).unwrap();
    both.back_up(1);
    fs::rename(both.world.path("old/snapshots"), both.world.path("away")).unwrap();
    let run = finish(both.import_command(&[]));
    assert!(run.status == Some(4) && run.stderr.contains("snapshots/ is empty or missing"), "{run:?}");
}

#[test]
#[ignore = "system"]
fn restics_variables_specify_repository_and_password_and_each_has_its_own_error() {
    let Some(both) = Repositories::new("2") else { return };
    let world = &both.world;
    fs::write(world.path("password"), format!("\u{feff}  {PASSWORD}\r\n")).unwrap();
    fs::write(world.path("address"), "local:old\n").unwrap();
    let command = format!("echo '{PASSWORD}'");
    for (variables, status) in [
        ([("RESTIC_REPOSITORY", "old"), ("RESTIC_PASSWORD_FILE", "password")], 0),
        ([("RESTIC_REPOSITORY_FILE", "address"), ("RESTIC_PASSWORD_COMMAND", command.as_str())], 0),
        ([("RESTIC_REPOSITORY", "old"), ("RESTIC_PASSWORD", "wrong")], 12),
        ([("RESTIC_REPOSITORY", "repo"), ("RESTIC_PASSWORD", PASSWORD)], 10),
        ([("RESTIC_REPOSITORY", "nowhere"), ("RESTIC_PASSWORD", PASSWORD)], 10),
        ([("RESTIC_REPOSITORY", "azure:container:/"), ("RESTIC_PASSWORD", PASSWORD)], 2),
    ] {
        let mut command = world.command(&["import", "restic"]);
        command.envs(variables);
        let run = finish(command);
        assert_eq!(run.status, Some(status), "{variables:?} {run:?}");
    }
}

#[test]
#[ignore = "system"]
fn a_repository_on_an_sftp_server_is_imported_and_left_as_it_is() {
    let Some((both, sshd)) = Repositories::new("2").zip(Sshd::start("ForceCommand internal-sftp")) else {
        return;
    };
    file_types::make(&both.world.path("source"));
    both.back_up(1);
    let (old, untouched) = (both.world.path("old"), tree(&both.world.path("old")));
    let mut command = both.world.command(&["import", "restic", &sshd.url("sftp", &old, "admin"), "--json"]);
    command.env("RESTIC_PASSWORD", PASSWORD);
    let run = finish(command);
    assert_eq!(run.status, Some(0), "{run:?}");
    assert_eq!(tree(&old), untouched);
    both.compare(&serde_json::from_str::<Value>(&run.stdout).unwrap()["snapshots"][0]);
}

#[test]
fn restics_addresses_refer_to_the_same_stores() {
    for (theirs, ours) in [
        ("local:/a:b", "/a:b"),
        ("local:a:b", "./a:b"),
        ("s3:s3.amazonaws.com/bucket/a/", "s3://bucket/a"),
        ("s3:s3.eu-west-1.amazonaws.com/bucket", "s3://bucket?region=eu-west-1"),
        ("s3://s3.dualstack.eu-west-1.amazonaws.com/bucket", "s3://bucket?region=eu-west-1"),
        ("s3:http://127.0.0.1:9000/bucket/a", "s3://bucket/a?endpoint=http://127.0.0.1:9000"),
        ("s3:store.example/bucket?profile=old", "s3://bucket?endpoint=https://store.example&profile=old"),
        (
            "s3://my.bucket/a?endpoint=http://127.0.0.1:9000",
            "s3://my.bucket/a?endpoint=http://127.0.0.1:9000",
        ),
    ] {
        assert_eq!(translate(theirs), ours);
    }
    assert_eq!(home_relative_url("sftp://u@nas:23/repo").as_deref(), Some("sftp://u@nas:23/~/repo"));
    assert_eq!(
        ["sftp://nas//repo", "sftp://nas/~/repo", "sftp:nas:repo"].map(home_relative_url),
        [None, None, None]
    );
}
