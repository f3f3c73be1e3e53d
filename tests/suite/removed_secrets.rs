//! A removed key reads no later backup, and a removed file leaves every store, or else a problem stays open.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use engine::crypto::x25519::Identity;

use crate::program::{Run, Sandbox};
use crate::world::{files_below, noise};

/// A machine configured by `setup`, whose backup has the file `secret` in one pack with another file.
struct Site(Sandbox);

impl Site {
    fn new(options: &str) -> Self {
        let site = Self(Sandbox::new());
        fs::create_dir(site.0.path("data")).unwrap();
        fs::write(site.0.path("data/file"), noise(200_000, 1)).unwrap();
        fs::write(site.0.path("data/secret"), "swordfish").unwrap();
        site.ends(
            0,
            &format!("setup data --repo ./repo --notify nobody --schedule never --no-kit --yes {options}"),
        );
        site
    }

    #[track_caller]
    fn ends(&self, status: i32, line: &str) -> Run {
        let run = self.0.run(&Vec::from_iter(line.split_whitespace()));
        assert_eq!(run.status, Some(status), "{line}: {run:?}");
        run
    }

    /// Adds a key with `role`, whose label and identity file are `name`.
    fn add_key(&self, name: &str, role: &str) {
        let identity = Identity::generate();
        fs::write(self.0.path(name), identity.to_secret_text().expose()).unwrap();
        self.ends(
            0,
            &format!("key add --role {role} --label {name} --recipient {}", identity.to_recipient()),
        );
    }

    fn largest_pack(&self) -> PathBuf {
        files_below(&self.0.path("repo/packs"))
            .into_iter()
            .max_by_key(|pack| pack.metadata().unwrap().len())
            .unwrap()
    }

    /// Removes the secret. Returns a function that lists the stores with its pack, or with a sidecar or copy of that.
    fn rewrite(&self) -> impl Fn() -> BTreeSet<&'static str> {
        let name = self.largest_pack().file_name().unwrap().to_str().unwrap().to_owned();
        fs::remove_file(self.0.path("data/secret")).unwrap();
        self.ends(0, "rewrite --all --exclude secret");
        move || {
            let has_pack = |store: &&str| {
                let dir = self.0.path(store);
                dir.exists() && files_below(&dir).iter().any(|file| file.to_str().unwrap().contains(&name))
            };
            ["repo", "mirror"].into_iter().filter(has_pack).collect()
        }
    }

    fn problems(&self) -> String {
        let status: serde_json::Value =
            serde_json::from_str(&self.0.run(&["status", "--json"]).stdout).unwrap();
        status["problems"].to_string()
    }

    fn rename(&self, from: &str, to: &str) {
        fs::rename(self.0.path(from), self.0.path(to)).unwrap();
    }
}

#[test]
fn the_next_prune_on_any_machine_deletes_removed_data_from_every_store() {
    let site = Site::new("--mirror ./mirror");
    let pack = site.largest_pack();
    let quarantined =
        format!("{}.0123456789abcdef", pack.to_str().unwrap().replace("/packs/", "/aside/packs/"));
    fs::create_dir_all(PathBuf::from(&quarantined).parent().unwrap()).unwrap();
    fs::copy(pack, quarantined).unwrap();
    let stores = site.rewrite();
    assert!(stores().len() == 2 && site.problems().contains("is still stored"));
    site.ends(0, "forget --prune files --state-dir elsewhere --cache-dir elsewhere-cache");
    assert_eq!(stores(), BTreeSet::new());
    assert!(site.ends(0, "prune --json").stdout.contains("\"purge\":null"));
    assert!(!site.problems().contains("is still stored"));
    site.ends(0, "check --read-data");
}

#[test]
fn a_purge_outlives_the_prunes_that_cannot_finish_it() {
    let site = Site::new("--mirror ./mirror");
    site.add_key("keeper", "maintainer");
    let stores = site.rewrite();
    for _ in 0..2 {
        assert!(site.ends(3, "prune --identity keeper").stderr.contains("with a restorer's key"));
    }
    site.rename("mirror", "drawer");
    assert!(site.ends(3, "prune").stderr.contains("connect every replica"));
    site.rename("drawer", "mirror");
    assert!(stores() == BTreeSet::from(["mirror"]) && site.problems().contains("is still stored"));
    site.ends(0, "replica sync");
    site.ends(0, "prune");
    assert_eq!(stores(), BTreeSet::new());
    assert!(!site.problems().contains("removed"));
    site.ends(0, "check --read-data");
}

#[test]
fn undeleting_the_originals_cancels_the_purge() {
    let site = Site::new("");
    let listed: serde_json::Value = serde_json::from_str(&site.ends(0, "snapshots --json").stdout).unwrap();
    let stores = site.rewrite();
    site.ends(0, &format!("undelete {}", listed["snapshots"][0]["id"].as_str().unwrap()));
    assert!(site.ends(0, "prune --json").stdout.contains("\"purge\":null"));
    assert_eq!(stores(), BTreeSet::from(["repo"]));
}

#[test]
fn a_removed_key_reads_later_backups_only_if_it_was_not_stolen() {
    // A key may also remove itself.
    for (options, can_read) in [("", false), ("--identity laptop", false), ("--not-stolen", true)] {
        let site = Site::new("");
        site.add_key("laptop", "restorer");
        site.ends(0, "key export --output theirs --identity laptop");
        site.ends(0, &format!("key remove laptop {options}"));
        fs::write(site.0.path("data/later"), "").unwrap();
        site.ends(0, "backup files");
        let found = site.0.run(&["find", "later", "--identity", "theirs"]);
        assert_eq!(found.stdout.contains("data/later"), can_read, "{options}: {found:?}");
        site.ends(0, "check --read-data");
        assert!(!site.problems().contains("rotated"));
    }
}

#[test]
fn a_removal_that_cannot_rotate_stays_an_open_problem_until_a_rotation() {
    let site = Site::new("");
    ["laptop", "broken"].iter().for_each(|name| site.add_key(name, "restorer"));
    let is_certificate = |file: &PathBuf| {
        file.to_str().is_some_and(|path| path.contains("-broken-") && !path.contains(".age"))
    };
    files_below(&site.0.path("repo/keys"))
        .into_iter()
        .filter(is_certificate)
        .for_each(|file| fs::remove_file(file).unwrap());
    assert!(site.ends(3, "key remove laptop").stderr.contains("can still read new backups"));
    site.ends(12, "snapshots --identity laptop");
    site.ends(0, "key remove broken --not-stolen");
    assert!(site.problems().contains("lifeboat key rotate"));
    site.ends(0, "key rotate");
    assert!(!site.problems().contains("rotate"));
}

#[test]
fn a_rewrite_says_where_the_removed_file_stays() {
    let site = Site::new("");
    site.ends(0, "backup --all");
    let said = site.ends(0, "rewrite latest --exclude secret").stderr;
    assert!(said.contains("other snapshots, such as") && said.contains("data/secret again"), "{said}");

    fs::write(site.0.path("data/secret"), "another").unwrap();
    site.ends(0, "backup --all");
    site.ends(0, "setup --exclude secret --yes");
    let said = site.ends(0, "rewrite --all --exclude secret --dry-run").stderr;
    assert!(!said.contains("other snapshots") && !said.contains(" again"), "{said}");
}

#[test]
fn a_file_that_only_a_forgotten_snapshot_has_is_purged_unless_that_is_undeleted() {
    let site = Site::new("");
    let pack = site.largest_pack();
    let listed: serde_json::Value = serde_json::from_str(&site.ends(0, "snapshots --json").stdout).unwrap();
    let old = listed["snapshots"][0]["id"].as_str().unwrap();
    fs::remove_file(site.0.path("data/secret")).unwrap();
    site.ends(0, "backup --all");
    let remove = || {
        site.ends(0, &format!("forget {old}"));
        assert!(site.ends(0, "rewrite --all --exclude secret").stdout.contains("1 forgotten snapshot"));
    };
    remove();
    assert!(site.ends(0, &format!("undelete {old}")).stderr.contains("brings back files"));
    remove();
    site.ends(0, "prune");
    assert!(!pack.exists());
}

#[test]
fn a_forgotten_snapshot_that_cannot_be_searched_is_purged_too() {
    let site = Site::new("");
    let pack = site.largest_pack();
    let trees = files_below(&site.0.path("repo"))
        .into_iter()
        .filter(|file| file.iter().any(|name| name == "packs") && file.file_name() != pack.file_name());
    let trees = Vec::from_iter(trees);
    fs::remove_file(site.0.path("data/secret")).unwrap();
    site.ends(0, "backup --all");
    site.ends(0, "forget latest~1");
    trees.iter().for_each(|file| fs::remove_file(file).unwrap());
    fs::remove_dir_all(site.0.path(".cache")).unwrap();
    let said = site.ends(3, "rewrite --all --exclude secret").stdout;
    assert!(said.contains("1 forgotten snapshot") && site.problems().contains("prune"), "{said}");
    site.ends(0, "prune");
    assert!(!pack.exists());
}
