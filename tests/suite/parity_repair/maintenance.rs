//! How sidecars interact with `prune`, older releases, the parity setting, replicas, permissions, buckets and
//! monitors.
//!
//! `LIFEBOAT_TEST_OLDER` is the path of a release binary from before sidecars. `.ci/older` builds it.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::{FIXTURE, expect_every_byte, expect_intact, json, largest, site_with, zero};
use crate::object_faults::{Objects, Site, objects_below};
use crate::program::finish;
use crate::sshd::{PROGRAM, Sshd};
use crate::world::noise;

#[track_caller]
fn run_older(program: &Path, site: &Site, line: &str) {
    let mut command = Command::new(program);
    command.args(line.split(' ')).args(["--repo", "one", "--identity", "key"]);
    command.env_clear().env("HOME", site.sandbox.path("older")).current_dir(site.sandbox.path(""));
    let run = finish(command);
    assert_eq!(run.status, Some(0), "{line}: {run:?}");
}

fn snapshots(site: &Site, host: &str) -> Vec<String> {
    let listed = json(site, 0, &format!("snapshots --host {host}"));
    listed["snapshots"].as_array().unwrap().iter().map(|one| one["id"].as_str().unwrap().into()).collect()
}

fn orphans(site: &Site) -> usize {
    let all = objects_below(&site.sandbox.path("one"));
    all.keys().filter_map(|key| key.strip_prefix("parity/")).filter(|key| !all.contains_key(*key)).count()
}

fn unprotected(site: &Site) -> u64 {
    json(site, 0, "check")["counts"]["unprotected_objects"].as_u64().unwrap()
}

/// Fills the folder `more` with one file that stays, and one for this `version`.
fn add_files(site: &Site, version: u64) -> Objects {
    let files =
        [("stays".into(), noise(300_000, 50)), ("changes".into(), noise(300_000, 51 + version))].into();
    site.fill("more", &files);
    files
}

#[test]
#[ignore = "system"]
fn an_older_release_backs_up_restores_and_prunes_and_nothing_deleted_reappears() {
    let Some(program) = crate::skip::tool("LIFEBOAT_TEST_OLDER", "lifeboat-abab3079") else { return };
    let older = |site: &Site, line: &str| run_older(&program, site, line);
    let site = site_with(&FIXTURE.objects);
    for version in 0..3 {
        add_files(&site, version);
        site.ok("backup more --host new2");
    }
    let (files, forgotten) = (add_files(&site, 3), snapshots(&site, "new2"));
    older(&site, "backup more --host new2");
    older(&site, &format!("restore {} --target by-older", FIXTURE.source));
    assert!(objects_below(&site.sandbox.path("by-older")) == FIXTURE.files);
    older(&site, &format!("forget {} {}", forgotten[0], forgotten[1]));
    // The older release cannot read this object, and is told to give it up.
    zero(&site, &format!("snapshots/new2/{}", forgotten[2]), 0);
    older(&site, &format!("forget {}", forgotten[2]));
    older(&site, "prune --max-unused 0%");
    assert!(orphans(&site) >= 6 && unprotected(&site) > 0);
    for line in ["check --read-data", "repair", "prune"] {
        assert!(!site.ok(line).stderr.contains("warning"), "{line}");
        let [kept] = &snapshots(&site, "new2")[..] else { panic!("a snapshot is back after {line}") };
        assert!(!forgotten.contains(kept));
        assert_ne!(site.run(&format!("undelete {}", forgotten[0])).status, Some(0));
    }
    assert_eq!((orphans(&site), unprotected(&site)), (0, 0));
    older(&site, "check --read-data");
    site.ok(&format!("restore latest@new2:{} --target back", site.sandbox.path("more").display()));
    assert!(objects_below(&site.sandbox.path("back")) == files);
    let said = expect_every_byte(&site);
    assert!(!said.replace("warning: not running as root", "").contains("warning"), "{said}");
}

#[test]
fn a_host_continues_after_a_lost_record_and_prune_keeps_sidecars_in_sync() {
    let site = site_with(&FIXTURE.objects);
    let on_host = |line: &str| assert_eq!(site.run_on("host", line).status, Some(0), "{line}");
    for version in 0..3 {
        add_files(&site, version);
        on_host("backup more --host new2");
        fs::remove_dir_all(site.sandbox.path("one/snapshots/new2")).unwrap();
    }
    let ids = snapshots(&site, "new2");
    on_host("key rotate");
    on_host(&format!("forget {}", ids[0]));
    assert_eq!(site.run_on("host", "prune").status, Some(4));
    on_host("repair --quick");
    on_host("prune --max-unused 0%");
    assert_eq!(snapshots(&site, "new2"), ids[1..]);
    assert_eq!((orphans(&site), unprotected(&site)), (0, 0));
    assert_eq!(json(&site, 0, "check --read-data")["findings"], serde_json::json!([]));
}

#[test]
fn the_setting_disables_or_increases_parity_and_redundant_copies_stay() {
    let site = Site::new();
    site.configure("url = 'one'\nparity = 'off'");
    site.ok(&format!("init --recipient {}", site.recipient()));
    site.fill("source", &[("file".into(), noise(4 << 20, 1))].into());
    site.ok("backup source");
    for (setting, percent) in [("off", 0), ("on", 3), ("20%", 20), ("off", 20)] {
        site.configure(&format!("url = 'one'\nparity = '{setting}'"));
        site.ok("repair");
        let stats = &json(&site, 0, "stats")["repository"];
        let of = |field: &str| stats[field].as_u64().unwrap();
        assert_eq!(of("side_bytes") * 100 / of("pack_bytes"), percent, "{stats}");
        assert_eq!(of("side_files") == 2, percent == 0, "{stats}");
    }
    site.configure("url = 'one'\nparity = '90%'");
    assert_eq!(site.run("backup source").status, Some(2));
}

#[test]
fn a_store_that_rejects_sidecars_causes_a_warning_but_the_backup_succeeds() {
    let site = site_with(&crate::object_faults::EVERYTHING);
    let _ = fs::remove_dir_all(site.sandbox.path("one/parity"));
    fs::write(site.sandbox.path("one/parity"), "in the way").unwrap();
    add_files(&site, 0);
    assert_eq!(site.ok("backup more").stderr.matches("without parity").count(), 1);
    assert_eq!(site.run("repair").status, Some(3));
    fs::remove_file(site.sandbox.path("one/parity")).unwrap();
    site.ok("check --mend");
    assert_eq!(unprotected(&site), 0);
}

#[test]
fn status_and_monitors_count_repairs_by_readers_and_by_the_scheduled_check() {
    let site = site_with(&FIXTURE.objects);
    site.configure("url = 'one'\n[job.files]\nsources = ['key']\nschedule = 'hourly'\n[objectives]\nverified_within = '30d'");
    let shows = |machine: &str, line: &str, text: &str| {
        let run = site.run_on(machine, line);
        assert!(run.stdout.contains(text), "{line}: {run:?}");
    };
    zero(&site, largest("wal/"), 3);
    zero(&site, largest("packs/"), 3);
    site.run_on("host", &format!("{} {} segment", super::FETCH, super::SEGMENT));
    shows("host", "status", "1 object has needed repair");
    shows("host", "schedule run check-main", "has been repaired");
    expect_intact(&site);
    shows("host", "monitor nagios", "mended=2");
    shows("host", "monitor prometheus", "lifeboat_repository_mended_objects{repository=\"main\"} 2");
    shows("other", "status --refresh --json", "disk-failing");
    site.ok("check --accept mended");
    assert!(!site.run_on("host", "status --refresh --json").stdout.contains("disk-failing"));
}

#[test]
fn replicas_that_are_all_damaged_are_repaired_and_each_gets_its_sidecars() {
    let (site, key) = (site_with(&FIXTURE.objects), largest("packs/"));
    let mut second = FIXTURE.objects.clone();
    second.retain(|key, _| !key.starts_with("parity/"));
    second.get_mut(key).unwrap()[..1 << 20].fill(0);
    site.fill("two", &second);
    zero(&site, key, 7);
    site.configure("url = 'one'\n[[repository.main.replica]]\nname = 'two'\nurl = 'two'");
    expect_every_byte(&site);
    site.ok("repair");
    let second = objects_below(&site.sandbox.path("two"));
    assert!(FIXTURE.objects.iter().all(|(key, body)| second.get(key) == Some(body)));
    expect_intact(&site);
}

#[test]
#[ignore = "system"]
fn behind_serve_a_writer_adds_sidecars_and_a_role_that_cannot_write_back_says_so() {
    let Some(sshd) = Sshd::start("") else { return };
    let site = site_with(&FIXTURE.objects);
    let log_in = |name: &str, options: &str| {
        let (key, directory) = (sshd.make_key(name), site.sandbox.path("one"));
        sshd.authorize(&format!("command=\"{PROGRAM} serve {} {options}\" {key}", directory.display()));
        site.configure(&format!("url = '{}'", sshd.url("ssh", directory, name)));
    };
    add_files(&site, 0);
    log_in("web1", "--role writer --host web1 --quota 10M");
    fs::copy(crate::releases::releases()[2].join("keys/web1.txt"), site.sandbox.path("writer")).unwrap();
    assert!(!site.ok("backup more --host web1 --identity writer").stderr.contains("parity"));
    assert!(fs::read_to_string(site.sandbox.path("one/tmp/quota-web1")).unwrap().contains(" parity/packs/"));
    log_in("keeper", "--role maintainer --role restorer");
    assert_eq!(unprotected(&site), 0);
    zero(&site, largest("packs/"), 1);
    zero(&site, &format!("parity/{}", largest("wal/")), 1);
    fs::remove_file(site.sandbox.path("one").join(largest("packs/0"))).unwrap();
    let run = site.run("repair");
    assert!(run.status == Some(4) && run.stderr.contains("credentials with full permissions"), "{run:?}");
    assert_eq!(run.stdout.matches("not repaired").count(), 1, "{run:?}");
}

#[test]
#[ignore = "system"]
fn redundant_copies_in_a_bucket_are_restored_by_recover_and_removed_by_sweep() {
    let (site, fake) = (Site::new(), crate::cold_storage::fake::Fake::locking());
    site.configure(&format!("url = 's3://{}'", fake.url()));
    site.ok(&format!("init --recipient {}", site.recipient()));
    for version in 0..2 {
        add_files(&site, version);
        site.ok("backup more --host new2");
    }
    let sides = || -> Vec<String> {
        fake.bucket(|bucket| {
            let stored = bucket.objects.iter().filter(|(_, versions)| !versions.is_empty());
            stored.map(|(key, _)| key.clone()).filter(|key| key.contains("parity/")).collect()
        })
    };
    let all = sides();
    assert_eq!(all.len(), 4, "{all:?}");
    all[1..].iter().for_each(|key| fake.bucket(|bucket| bucket.delete(key)));
    fake.put_behind(&all[0], b"pay up");
    site.ok("recover --apply");
    assert_eq!(json(&site, 0, "check --read-data")["counts"]["unprotected_objects"], 0);
    site.ok(&format!("forget {} --prune", snapshots(&site, "new2")[0]));
    site.ok("lock sweep --older-than 0s");
    assert_eq!(sides().len(), 2, "{:?}", sides());
}

#[test]
fn rescue_and_drill_succeed_on_redundant_copies_alone_and_a_full_disk_can_still_be_pruned() {
    let site = site_with(&FIXTURE.objects);
    let files = add_files(&site, 0);
    site.ok("backup more --host new2");
    let new =
        objects_below(&site.sandbox.path("one")).into_keys().filter(|key| !FIXTURE.objects.contains_key(key));
    for key in new.filter(|key| key.starts_with("snapshots/") || key.starts_with("packs/0")) {
        fs::remove_file(site.sandbox.path("one").join(key)).unwrap();
        assert!(site.run("prune").stderr.contains("can be repaired"));
    }
    site.ok(&format!("forget {}", snapshots(&site, "new1")[0]));
    site.ok("prune --delete-only");
    assert!(!site.sandbox.path("one").join(largest("packs/")).exists());
    site.ok("drill new2");
    site.ok("rescue new2 --target out");
    assert!(
        objects_below(&site.sandbox.path("out").join(site.sandbox.path("more").strip_prefix("/").unwrap()))
            == files
    );
}

#[test]
#[ignore = "system"]
fn a_redundant_copy_reveals_a_snapshot_that_an_older_prune_missed() {
    let Some(program) = crate::skip::tool("LIFEBOAT_TEST_OLDER", "lifeboat-abab3079") else { return };
    let site = site_with(&FIXTURE.objects);
    add_files(&site, 0);
    site.ok("backup more --host new2");
    let first = snapshots(&site, "new2");
    let index = objects_below(&site.sandbox.path("one/index"));
    site.ok("backup more --host new2");
    // Older releases do not look at the segment that announces it.
    fs::remove_dir_all(site.sandbox.path("one/index")).unwrap();
    site.fill("one/index", &index);
    let key = format!("snapshots/new2/{}", snapshots(&site, "new2")[1]);
    fs::remove_file(site.sandbox.path("one").join(&key)).unwrap();

    run_older(&program, &site, "prune");
    assert_eq!(snapshots(&site, "new2"), first);
    assert!(json(&site, 4, "check").to_string().contains("snapshot-returned"));
    site.ok(&format!("check --accept {key}"));
    site.ok("prune");
    assert_eq!(orphans(&site), 0);
    site.ok("check");
}

#[test]
fn the_sidecar_of_a_lost_last_segment_shows_that_the_log_did_not_end_there() {
    let site = site_with(&FIXTURE.objects);
    fs::remove_file(site.sandbox.path("one").join(largest("wal/"))).unwrap();
    site.ok("prune");
    assert_eq!(site.run(&format!("{} {} segment", super::FETCH, super::SEGMENT)).status, Some(200));
    assert_eq!(site.run("database restore main --host db1 --at latest --to then --dry-run").status, Some(4));
    assert_eq!(json(&site, 4, "check")["findings"][0]["code"], "wal-gap");
    site.fill("pg_wal", &[(super::SEGMENT.into(), FIXTURE.segment.clone())].into());
    site.ok(&format!("wal push pg_wal/{}", super::SEGMENT));
    site.ok("check --read-data");
}

#[test]
fn a_bad_sector_on_one_replica_is_repaired_and_counted_whichever_is_read() {
    for (line, weight) in [("repair", 0), ("check --mend --read-data", 0), ("check --mend --read-data", 1)] {
        let site = site_with(&FIXTURE.objects);
        site.fill("two", &FIXTURE.objects);
        zero(&site, largest("packs/"), 7);
        let second =
            format!("[[repository.main.replica]]\nname = 'two'\nurl = 'two'\nweight = {}", 1 - weight);
        site.configure(&format!("url = 'one'\nreplica_weight = {weight}\n{second}"));
        site.ok(line);
        assert!(site.run_on("new", "status").stdout.contains("1 object has needed repair"), "{line}");
        expect_intact(&site);
    }
}

#[test]
fn sidecars_of_unused_packs_raise_no_alarm() {
    let site = site_with(&FIXTURE.objects);
    site.fill("more", &[("small".into(), b"mended from its parity alone".to_vec())].into());
    site.ok("backup more --host new2");
    // As when a prune overtakes a backup: the packs are deleted, and the index and the sidecars arrive later.
    let stored = objects_below(&site.sandbox.path("one"));
    for key in stored.keys().filter(|key| key.starts_with("packs/") && !FIXTURE.objects.contains_key(*key)) {
        fs::remove_file(site.sandbox.path("one").join(key)).unwrap();
    }
    site.ok("backup more --host new2");
    assert_eq!(orphans(&site), 2);
    site.ok(&format!("forget {}", snapshots(&site, "new2")[0]));
    for line in ["check --read-data", "prune", "check --read-data", "prune"] {
        let run = site.ok(line);
        assert!(!(run.stdout + &run.stderr).contains("failing"), "{line}");
    }
    assert_eq!(orphans(&site), 0);
}
