//! Stores that were apart, through the commands. `maintain::collect::tests::stores` plays random histories on the engine.

use std::fs;

use engine::crypto::x25519::Identity;

use crate::program::{Sandbox, finish};
use crate::site::{CONFIG, Site};
use crate::skip::{are_there, can_mount};
use crate::world::files_below;

const ALONE: &str = "-i key --config empty.toml --state-dir alone --cache-dir alone-cache";

impl Site {
    fn back_up(&self, status: i32, day: &str) {
        self.write("data/file.txt", day);
        self.ends(status, "backup files");
    }

    /// What the snapshots have of `file.txt`, oldest first, without repetitions.
    fn days(&self, options: &str) -> String {
        let listed = self.0.run(&Vec::from_iter(format!("snapshots --json {options}").split_whitespace()));
        let listed: serde_json::Value = serde_json::from_str(&listed.stdout).unwrap();
        let read = |one: &serde_json::Value| {
            let line = format!(
                "cat {}:{} {options}",
                one["id"].as_str().unwrap(),
                self.0.path("data/file.txt").display()
            );
            self.0.run(&Vec::from_iter(line.split_whitespace())).stdout
        };
        let mut days = Vec::from_iter(listed["snapshots"].as_array().unwrap().iter().map(read));
        days.dedup();
        days.join(" ")
    }

    /// The same for a machine that has only the key and `store`, which must pass its check.
    fn days_alone(&self, store: &str) -> String {
        let _ = fs::remove_dir_all(self.0.path("alone"));
        self.ends(0, &format!("check --read-data --repo {store} {ALONE}"));
        self.days(&format!("--repo {store} {ALONE}"))
    }

    fn swap(&self, away: &str, back: &str) {
        self.rename("mirror", away);
        self.rename(back, "mirror");
    }

    fn names_in(&self, store: &str) -> Vec<std::path::PathBuf> {
        files_below(&self.0.path(store))
    }
}

/// Disk `older` has Monday, and the connected one Tuesday too.
fn with_two_disks() -> Site {
    let site = with_mirror();
    site.ends(0, "kit create --key-inside --output kit.tar");
    site.copy(".config/lifeboat/lifeboat.key", "key");
    site.write("empty.toml", "");
    site.back_up(0, "monday");
    site.copy("mirror", "older");
    site.back_up(0, "tuesday");
    site
}

/// Loses the machine with its first store, and goes on from the older disk.
fn recover_from_older_disk(site: &Site) {
    site.swap("newer", "older");
    site.rename("repo", "dead");
    site.start_from_kit();
    let said = site.ends(6, "cat latest:@/data/file.txt").stderr;
    assert!(said.contains("primary cannot be read, and may have newer snapshots"), "{said}");
    let said = site
        .ends(6, "cat latest:@/data/file.txt --repo @/mirror --passphrase-file lifeboat-kit/passphrase")
        .stderr;
    assert!(said.contains("was not read, and may have newer snapshots"), "{said}");
    site.change(0, "--move-to repo");
}

#[test]
fn the_newer_disk_brings_its_snapshots_whichever_side_has_pruned() {
    for (old_prunes, new_prunes) in [(0, 1), (2, 0), (1, 1)] {
        let site = with_two_disks();
        for _ in 0..old_prunes {
            site.back_up(0, "tuesday");
            site.ends(0, "prune");
        }
        recover_from_older_disk(&site);
        for night in 0..new_prunes.max(1) {
            site.back_up(0, "wednesday");
            (night < new_prunes).then(|| site.ends(0, "prune"));
        }
        site.swap("older", "newer");
        site.back_up(0, "thursday");
        site.ends(0, "replica sync");
        site.ends(0, "prune");
        site.swap("newer", "older");
        site.back_up(0, "friday");
        site.ends(0, "replica sync");
        site.ends(0, "check --replicas");
        let days = "data monday tuesday wednesday thursday";
        assert_eq!(site.days_alone("newer"), days, "{old_prunes} {new_prunes}");
        assert_eq!(site.days_alone("repo"), format!("{days} friday"));
        assert_eq!(site.days_alone("mirror"), format!("{days} friday"));
    }
}

#[test]
fn what_either_side_has_forgotten_or_protected_stays_so() {
    let site = with_two_disks();
    site.ends(0, "forget latest~1 --prune");
    site.ends(0, "protect latest");
    recover_from_older_disk(&site);
    site.back_up(0, "wednesday");
    site.ends(0, "prune");
    site.swap("older", "newer");
    site.ends(0, "replica sync");
    assert_eq!(site.days(""), "data tuesday wednesday");
    site.ends(0, "forget files --keep-last 1 --force --max-forget 100% --yes --prune");
    site.swap("newer", "older");
    site.back_up(0, "thursday");
    // Without a machine id, `setup` has made the first snapshot as another machine, which has its own retention.
    assert_eq!(site.days_alone("mirror").trim_start_matches("data "), "tuesday wednesday thursday");
}

#[test]
fn a_virtual_machine_that_is_rolled_back_gets_its_later_snapshots_from_the_mirror() {
    let site = with_two_disks();
    site.copy("repo", "repo-image");
    site.copy(".local", "state-image");
    site.back_up(0, "wednesday");
    site.ends(0, "prune");
    site.rename("mirror", "drawer");
    for (live, image) in [("repo", "repo-image"), (".local", "state-image")] {
        fs::remove_dir_all(site.0.path(live)).unwrap();
        site.rename(image, live);
    }
    site.back_up(6, "thursday");
    site.ends(6, "prune");
    site.rename("drawer", "mirror");
    site.back_up(0, "friday");
    site.ends(0, "prune");
    assert_eq!(site.days_alone("mirror"), "data monday tuesday wednesday thursday friday");
}

#[test]
fn a_snapshot_that_was_undeleted_before_a_rollback_survives_the_prune_that_has_missed_that() {
    let site = with_two_disks();
    let listed: serde_json::Value = serde_json::from_str(&site.ends(0, "snapshots --json").stdout).unwrap();
    let monday = listed["snapshots"].as_array().unwrap().iter().nth_back(1).unwrap()["id"].as_str().unwrap();
    site.ends(0, &format!("forget {monday}"));
    site.copy("repo", "repo-image");
    site.copy(".local", "state-image");
    site.ends(0, &format!("undelete {monday}"));
    site.rename("mirror", "drawer");
    for (live, image) in [("repo", "repo-image"), (".local", "state-image")] {
        fs::remove_dir_all(site.0.path(live)).unwrap();
        site.rename(image, live);
    }
    site.ends(6, "prune");
    site.rename("drawer", "mirror");
    site.back_up(0, "wednesday");
    site.ends(0, "prune");
    for store in ["repo", "mirror"] {
        assert_eq!(site.days_alone(store), "data monday tuesday wednesday");
    }
}

#[test]
fn status_names_a_mirror_with_another_history_before_any_backup_has_met_it() {
    let site = with_two_disks();
    site.copy("repo", "repo-image");
    site.copy(".local", "state-image");
    site.back_up(0, "wednesday");
    site.ends(0, "prune");
    for (live, image) in [("repo", "repo-image"), (".local", "state-image")] {
        fs::remove_dir_all(site.0.path(live)).unwrap();
        site.rename(image, live);
    }
    let said = site.0.run(&["status", "--refresh"]).stdout;
    assert!(said.contains("1 of 2") && !said.contains("All objectives are met"), "{said}");
}

#[test]
fn a_restore_during_an_outage_leaves_nothing_queued_for_the_first_store() {
    let site = with_two_disks();
    site.ends(0, "prune");
    site.rename("repo", "away");
    site.ends(0, "restore latest:@/data --target restored");
    site.rename("away", "repo");
    site.ends(0, "replica status");
}

#[test]
fn a_kit_that_is_opened_without_the_mirror_advises_commands_that_read_it() {
    let site = with_two_disks();
    site.rename("mirror", "drawer");
    let run = site.start_from_kit();
    assert!(format!("{}{}", run.stdout, run.stderr).contains("--repo main"), "{run:?}");
}

#[test]
fn a_mirror_that_is_mounted_elsewhere_does_not_pass_for_the_first_store() {
    let site = with_two_disks();
    for (from, to) in
        [("repo", "away"), ("mirror", "drawer"), (".config", "lost-config"), (".local", "lost-state")]
    {
        site.rename(from, to);
    }
    tar::Archive::new(fs::File::open(site.0.path("kit.tar")).unwrap()).unpack(site.0.path("")).unwrap();
    site.ends(0, "kit open lifeboat-kit --repo @/older");
    assert_eq!(site.ends(6, "cat latest:@/data/file.txt").stdout, "monday");
    site.rename("away", "repo");
    assert_eq!(
        site.0.run(&["cat", &format!("latest:{}", site.0.path("data/file.txt").display())]).stdout,
        "tuesday"
    );
}

#[test]
fn a_writer_leaves_a_diverged_mirror_untouched_and_catches_up_one_that_is_behind() {
    let site = with_two_disks();
    let (writer, host) = (Identity::generate(), engine::sys::process::host_name());
    site.write("writer.key", writer.to_secret_text().expose());
    site.ends(0, &format!("key add --role writer --host {host} --recipient {}", writer.to_recipient()));
    site.swap("newer", "older");
    site.rename("mirror", "older");
    site.ends(6, "forget latest~1 --prune");
    let as_writer =
        |status, line: &str| site.ends(status, &format!("{line} -i writer.key --state-dir writer"));
    site.rename("older", "mirror");
    as_writer(0, "backup files");
    let listed: serde_json::Value =
        serde_json::from_str(&site.ends(0, "replica list --json").stdout).unwrap();
    let remove = format!("replica remove {}", listed["replicas"][1]["name"].as_str().unwrap());
    as_writer(0, &remove);
    site.swap("older", "newer");
    site.rename("repo", "away");
    site.write("data/file.txt", "outage");
    as_writer(1, "backup files");
    site.rename("away", "repo");
    let before = site.names_in("mirror");
    assert!(as_writer(6, "backup files").stderr.contains("maintainer"));
    as_writer(4, &remove);
    assert_eq!(site.names_in("mirror"), before);
    site.ends(0, "replica sync");
    as_writer(0, "backup files");
    assert_eq!(site.days_alone("mirror"), "data tuesday outage");
}

#[test]
fn check_offers_to_undelete_a_void_snapshot_whose_data_is_all_there() {
    for (folders, has_data) in [("snapshots packs index", true), ("snapshots", false)] {
        let site = Site::set_up("");
        site.write(CONFIG, &site.read(CONFIG).replace("system = true", ""));
        site.copy("repo", "pruned");
        site.back_up(0, "monday");
        // A prune that has not seen the last backup, and then that backup, as a copy by hand would bring it.
        site.ends(0, "prune --repo pruned -i .config/lifeboat/lifeboat.key --state-dir other");
        folders.split(' ').for_each(|folder| site.copy(&format!("repo/{folder}"), "pruned"));
        site.rename("repo", "dead");
        site.rename("pruned", "repo");
        let check = site.ends(4, "check");
        let said = check.stdout + &check.stderr;
        assert_eq!(said.contains("lifeboat undelete"), has_data, "{said}");
        let (_, rest) = said.split_once("snapshots/").unwrap();
        let id = &rest.split_once('/').unwrap().1[..8];
        assert_eq!(site.ends(4, "undelete").stdout.contains(id), has_data);
        let run = site.0.run(&["undelete", id]);
        assert_eq!(
            (run.status == Some(0), run.stderr.contains("too late")),
            (has_data, !has_data),
            "{run:?}"
        );
        if has_data {
            site.ends(0, "prune");
            site.ends(0, "check --read-data");
            assert_eq!(site.ends(0, &format!("cat {id}:@/data/file.txt")).stdout, "monday");
        }
    }
}

#[test]
fn a_kit_that_is_newer_than_the_mirror_gives_its_own_configuration() {
    let site = with_two_disks();
    site.ends(0, "setup more --yes");
    site.swap("newer", "older");
    site.rename("repo", "dead");
    site.start_from_kit();
    assert!(site.read(CONFIG).contains("/more\""), "{}", site.read(CONFIG));
}

#[test]
fn a_new_machine_with_one_of_several_rotating_disks_names_the_others() {
    let site = Site::set_up("");
    site.copy(".config/lifeboat/lifeboat.key", "key");
    site.write("empty.toml", "");
    let latest =
        |status| site.ends(status, &format!("cat latest:@/data/file.txt --repo repo {ALONE}")).stderr;
    latest(0);
    site.rename("repo", "first");
    site.ends(0, "disk add");
    site.back_up(0, "monday");
    assert!(latest(6).contains("takes turns with disk-1"));
    site.ends(0, "cat latest:@/data/file.txt");
    site.ends(0, "disk remove disk-1");
    site.back_up(0, "tuesday");
    latest(0);
}

#[test]
fn a_snapshot_on_a_disk_that_is_away_holds_up_prune_and_the_removal_of_its_mirror() {
    let site = Site::set_up("--mirror mirror");
    site.rename("mirror", "first");
    site.change(0, "--mirror mirror");
    site.rename("repo", "away");
    site.write("data/file.txt", "outage");
    site.ends(1, "backup files");
    site.rename("away", "repo");
    site.rename("mirror", "second");
    site.rename("first", "mirror");
    site.write("data/file.txt", "later");
    assert!(site.ends(0, "backup files").stderr.contains("lies only on"));
    assert!(site.ends(0, "status").stdout.contains("lies only on"));
    assert!(site.ends(14, "prune").stderr.contains("lies only on"));
    assert!(site.change(2, "--remove-mirror mirror").contains("lies only on"));
    let listed: serde_json::Value =
        serde_json::from_str(&site.ends(0, "replica list --json").stdout).unwrap();
    let name = listed["replicas"][1]["name"].as_str().unwrap();
    assert!(site.ends(1, &format!("replica remove {name}")).stderr.contains("lies only on"));
    site.rename("mirror", "first");
    site.rename("second", "mirror");
    site.ends(0, "replica sync");
    site.rename("mirror", "second");
    site.rename("first", "mirror");
    assert!(!site.ends(0, "status").stdout.contains("lies only on"));
    site.ends(0, "prune");
    site.change(0, "--remove-mirror mirror");
    assert_eq!(site.ends(0, "cat latest~2:@/data/file.txt").stdout, "outage");
}

#[test]
fn the_snapshots_of_an_outage_survive_although_their_mirror_has_missed_a_prune() {
    for is_primary_lost in [false, true] {
        let site = Site::set_up("--mirror mirror");
        site.rename("mirror", "drawer");
        site.ends(6, "prune");
        site.rename("drawer", "mirror");
        site.rename("repo", "away");
        site.write("data/file.txt", "outage");
        site.ends(1, "backup files");
        site.write("data/file.txt", "later");
        if is_primary_lost {
            site.change(0, "--move-to repo");
            assert!(!site.ends(0, "status").stdout.contains("primary"));
        } else {
            site.rename("away", "repo");
            // Neither may take the new epoch to the mirror.
            site.0.run(&["check"]);
            site.ends(14, "prune");
            site.ends(6, "cat latest:@/data/file.txt");
            site.ends(0, "backup files");
        }
        site.ends(0, "prune");
        assert!(!site.ends(0, "check --read-data").stdout.contains("predecessor"));
        site.rename("repo", "gone");
        assert_eq!(site.ends(0, "cat latest~1:@/data/file.txt").stdout, "outage");
    }
}

#[test]
fn a_machine_without_state_saves_the_snapshot_of_an_outage_from_a_mirror_that_has_missed_a_prune() {
    for first in ["replica sync", "prune", "backup files", "check", "cat latest:@/data/file.txt"] {
        let site = with_mirror_that_missed_a_prune();
        site.write("data/file.txt", "outage");
        site.ends(1, "backup files");
        site.rename("away", "repo");
        for lost in [".local/state", ".cache"] {
            fs::remove_dir_all(site.0.path(lost)).unwrap();
        }
        site.write("data/file.txt", "later");
        let is_writing = ["replica sync", "backup files"].contains(&first);
        let said = site.ends(if is_writing { 0 } else { 6 }, first).stderr;
        assert!(said.contains(if is_writing { "was copied" } else { "replica sync" }), "{said}");
        site.ends(0, "replica sync");
        site.ends(0, "prune");
        site.ends(0, "replica sync");
        site.ends(0, "check --read-data");
        assert!(
            site.ends(0, "cat --repo repo -i .config/lifeboat/lifeboat.key latest:@/data/kept.txt")
                .stderr
                .contains("one replica of main")
        );
        site.rename("mirror", "gone");
        let name = if first == "backup files" { "latest~1" } else { "latest" };
        assert_eq!(site.ends(0, &format!("cat {name}:@/data/file.txt")).stdout, "outage", "{first}");
    }
}

#[test]
#[ignore = "system"]
fn a_machine_with_another_name_and_no_kit_rescues_the_snapshot_of_an_outage() {
    if !can_mount() || !are_there(&["unshare", "hostname"]) {
        return;
    }
    for has_missed_prune in [false, true] {
        let site = if has_missed_prune { with_mirror_that_missed_a_prune() } else { with_mirror() };
        if !has_missed_prune {
            site.rename("repo", "away");
        }
        site.write("data/file.txt", "outage");
        site.ends(1, "backup files");
        site.rename("away", "repo");

        let spare = Sandbox::new();
        fs::copy(site.0.path(".config/lifeboat/lifeboat.key"), spare.path("key")).unwrap();
        std::os::unix::fs::symlink(site.0.path(""), spare.path("mnt")).unwrap();
        let ends = |status: i32, line: &str| {
            let script = format!("hostname spare && cd mnt && {line}");
            let mut shell = spare.command_of("unshare".as_ref(), &["--uts", "sh", "-c", &script]);
            shell.env("LB", env!("CARGO_BIN_EXE_lifeboat")).env("LIFEBOAT_IDENTITY_FILE", spare.path("key"));
            let run = finish(shell);
            assert_eq!(run.status, Some(status), "{line}\n{}{}", run.stdout, run.stderr);
            run
        };
        let report: serde_json::Value =
            serde_json::from_str(&ends(0, "$LB bootstrap repo --json").stdout).unwrap();
        let printed = report["next"][0].as_str().unwrap().split_once(' ').unwrap().1;
        if has_missed_prune {
            assert!(ends(6, &format!("$LB {printed} --dry-run")).stderr.contains("replica sync"));
            ends(6, "$LB prune");
            assert!(ends(0, "$LB replica sync").stderr.contains("was copied"));
        }
        ends(0, &format!("$LB {printed}"));
        ends(0, &format!("$LB rescue {} --target recipe", report["host"].as_str().unwrap()));
        for target in ["restored", "recipe"] {
            assert_eq!(site.read(&format!("{target}/{}", site.0.path("data/file.txt").display())), "outage");
        }
    }
}

/// A site that backs up only files, and has published its configuration.
fn with_mirror() -> Site {
    let site = Site::set_up("--mirror mirror");
    site.write(CONFIG, &site.read(CONFIG).replace("system = true", ""));
    site.ends(0, "config publish");
    site
}

/// A site whose mirror has missed a prune that rewrote packs, and is back just as the first store fails.
fn with_mirror_that_missed_a_prune() -> Site {
    let site = with_mirror();
    site.ends(0, "prune");
    site.write("data/other.txt", "forgotten");
    site.write("data/kept.txt", "kept");
    site.ends(0, "backup files");
    fs::remove_file(site.0.path("data/other.txt")).unwrap();
    site.ends(0, "backup files");
    site.rename("mirror", "drawer");
    site.ends(6, "forget latest~1");
    site.ends(6, "prune --max-unused 0%");
    site.rename("drawer", "mirror");
    site.rename("repo", "away");
    site
}

#[test]
fn a_mirror_that_has_missed_a_rewrite_of_packs_hands_back_the_snapshot_of_an_outage() {
    let site = with_mirror_that_missed_a_prune();
    site.write("data/file.txt", "outage");
    let said = site.ends(1, "backup files").stderr;
    assert!(said.contains("lies only on") && !said.contains("missing"), "{said}");
    site.rename("away", "repo");
    site.write("data/file.txt", "later");
    site.ends(0, "backup files");
    site.ends(0, "prune");
    site.ends(0, "check --read-data");
    let names = |store: &str| {
        Vec::from_iter(
            files_below(&site.0.path(store)).iter().map(|file| file.file_name().unwrap().to_owned()),
        )
    };
    assert_eq!(names("mirror/packs"), names("repo/packs"));
    site.change(0, "--remove-mirror mirror");
    assert_eq!(site.ends(0, "cat latest~2:@/data/file.txt").stdout, "outage");
    assert_eq!(site.ends(0, "cat latest~2:@/data/kept.txt").stdout, "kept");
}

#[test]
fn a_mirror_that_has_missed_a_rewrite_of_packs_restores_alone_and_replaces_the_first_store() {
    for (has_backup, new) in [(false, "new"), (false, "repo"), (true, "new")] {
        let site = with_mirror_that_missed_a_prune();
        if has_backup {
            site.ends(1, "backup files");
        }
        if new == "new" {
            let run = site.ends(0, "cat latest:@/data/kept.txt");
            assert!(run.stdout == "kept" && !run.stderr.contains("repair"), "{run:?}");
        }
        site.change(if new == "new" { 3 } else { 0 }, &format!("--move-to {new}"));
        site.ends(0, "backup files");
        site.ends(0, "prune");
        site.ends(0, "check --read-data");
        site.change(0, "--remove-mirror mirror");
        assert_eq!(site.ends(0, "cat latest~3:@/data/kept.txt").stdout, "kept");
    }
}

#[test]
fn a_mirror_that_lacks_the_kits_key_leaves_no_alarm_about_the_kit_once_it_has_caught_up() {
    let site = Site::set_up("--mirror mirror");
    site.copy("mirror", "before");
    site.ends(0, "kit create --key-inside --output kit.tar");
    site.rename("mirror", "after");
    site.rename("before", "mirror");
    assert!(site.ends(3, "kit test").stderr.contains("lacks the newest keys"));
    site.ends(0, "replica sync");
    let status = site.ends(0, "status").stdout;
    assert!(!status.contains("lifeboat kit create"), "{status}");
}

#[test]
fn a_disk_that_one_host_has_replaced_leaves_no_alarm_on_another() {
    let site = with_mirror();
    site.write("other.toml", &site.read(CONFIG).replace("[job.files]", "[job.files]\nhost = 'other'"));
    let as_other =
        |status, line| site.ends(status, &format!("{line} --config other.toml --state-dir other")).stdout;
    fs::remove_dir_all(site.0.path("mirror/packs")).unwrap();
    site.write("mirror/packs", "no directory");
    site.write("data/file.txt", "later");
    as_other(6, "backup files");
    site.rename("mirror", "broken");
    site.change(0, "--mirror mirror");
    as_other(0, "backup files");
    let status = as_other(0, "status");
    assert!(!status.contains("could not take"), "{status}");
}

#[test]
fn the_last_snapshots_of_a_removed_key_stay_on_their_disk_until_they_are_given_up() {
    let site = with_two_disks();
    let keys = site.ends(0, "key list").stdout;
    let lost = keys
        .split_whitespace()
        .find(|word| word.starts_with("restorer-") && !word.contains("-kit-"))
        .unwrap();
    recover_from_older_disk(&site);
    site.ends(0, &format!("key remove {lost}"));
    site.ends(0, "prune");
    site.swap("older", "newer");
    let before = site.names_in("mirror");
    site.write("data/file.txt", "wednesday");
    assert!(site.ends(6, "backup files").stderr.contains("--delete-revoked"));
    site.ends(6, "replica sync");
    assert_eq!(site.names_in("mirror"), before);
    assert_eq!(site.days_alone("mirror"), "data monday tuesday");
    site.ends(0, "replica sync --delete-revoked");
    site.back_up(0, "thursday");
    assert!(site.days("").ends_with("wednesday thursday"));
    site.ends(0, "check --read-data --replicas");
}

#[test]
fn latest_is_the_last_backup_although_a_rollback_has_reused_the_numbers_of_snapshots() {
    let site = with_mirror();
    site.back_up(0, "monday");
    site.copy("repo", "repo-image");
    site.copy(".local", "state-image");
    for day in ["tuesday", "wednesday", "thursday", "friday"] {
        site.back_up(0, day);
    }
    site.rename("mirror", "drawer");
    for (live, image) in [("repo", "repo-image"), (".local", "state-image")] {
        fs::remove_dir_all(site.0.path(live)).unwrap();
        site.rename(image, live);
    }
    for day in ["saturday", "sunday"] {
        site.back_up(6, day);
    }
    site.rename("drawer", "mirror");
    site.ends(0, "replica sync");
    assert_eq!(site.ends(0, "cat latest:@/data/file.txt").stdout, "sunday");
    site.back_up(0, "next week");
    site.ends(0, "forget files");
    // Without the snapshots that share a number, only the last one's own number shows that it is the newest.
    site.ends(0, "forget latest~1 latest~2 --yes");
    assert_eq!(site.ends(0, "cat latest:@/data/file.txt").stdout, "next week");
}
