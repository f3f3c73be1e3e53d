//! Rotating backup disks: the scenario in `tests/year/disks`, and the cases that it does not cover.

use std::fs;
use std::process::Command;

use crate::kill_points::Killer;
use crate::program::{Run, Sandbox, finish};
use crate::skip::{are_there, has_loop_devices, has_root};
use crate::sources::among_mounts;
use crate::world::{World, files_below, noise};

fn run_scenario(way: &str) {
    if has_root() && are_there(&["faketime", "ip"]) {
        let mut scenario = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/year/disks"));
        scenario.arg(way).env("LB", env!("CARGO_BIN_EXE_lifeboat"));
        let run = finish(scenario);
        assert_eq!(run.status, Some(0), "{}\n{}", run.stdout, run.stderr);
    }
}

#[test]
#[ignore = "system"]
fn each_disk_of_a_repository_restores_alone() {
    run_scenario("repository");
}

#[test]
#[ignore = "system"]
fn each_disk_of_a_mirror_restores_alone() {
    run_scenario("mirror");
}

/// A machine configured by `setup`. Its disks are directories, connected by renaming them to `usb`.
struct Office(Sandbox);

impl Office {
    fn new() -> Self {
        let office = Self(Sandbox::new());
        fs::create_dir(office.0.path("data")).unwrap();
        fs::write(office.0.path("data/file"), noise(200_000, 1)).unwrap();
        office.ends("setup data --repo ./usb --notify nobody --schedule never --no-kit --yes", 0);
        office
    }

    /// With the second disk connected, and the first one in `first`.
    fn with_two_disks() -> Self {
        let office = Self::new();
        fs::create_dir(office.0.path("second")).unwrap();
        office.swap("first", "second");
        office.ends("disk add", 0);
        office.ends("backup files", 0);
        office
    }

    fn ends(&self, line: &str, status: i32) -> Run {
        let run = self.0.run(&Vec::from_iter(line.split(' ')));
        assert_eq!(run.status, Some(status), "{line}: {run:?}");
        run
    }

    fn swap(&self, out: &str, next: &str) {
        fs::rename(self.0.path("usb"), self.0.path(out)).unwrap();
        fs::rename(self.0.path(next), self.0.path("usb")).unwrap();
    }

    fn clone_to(&self, name: &str) {
        assert!(
            Command::new("cp")
                .arg("-a")
                .args([self.0.path("usb"), self.0.path(name)])
                .status()
                .unwrap()
                .success()
        );
    }

    fn configure(&self, line: &str) {
        let file = self.0.path(".config/lifeboat/lifeboat.toml");
        let text = fs::read_to_string(&file)
            .unwrap()
            .replace("[repository.main]\n", &format!("[repository.main]\n{line}\n"));
        fs::write(file, text).unwrap();
    }
}

#[test]
fn a_clone_is_an_older_state_until_it_is_added() {
    let office = Office::new();
    office.clone_to("clone");
    office.ends("backup files", 0);
    office.ends("prune", 0);
    office.swap("first", "clone");
    office.ends("backup files", 4);
    office.ends("disk add --copy", 0);
    for (out, next) in [("clone", "first"), ("first", "clone")] {
        office.ends("backup files", 0);
        office.ends("check --read-data", 0);
        office.swap(out, next);
    }
}

#[test]
fn a_backup_killed_before_a_swap_leaves_no_session_that_blocks_pruning() {
    let office = Office::with_two_disks();
    fs::write(office.0.path("data/new"), noise(200_000, 2)).unwrap();
    let (killer, packs) = (Killer::new(), || files_below(&office.0.path("usb/packs")).len());
    let before = packs();
    for at in (1..).take_while(|_| packs() == before) {
        assert!(killer.kills(office.0.command(&["backup", "files"]), "*/usb/*", at));
    }
    let sessions = files_below(&office.0.path("usb/sessions"));
    let last = sessions.iter().max_by_key(|session| session.metadata().unwrap().modified().unwrap()).unwrap();
    for (out, next) in [("second", "first"), ("first", "second")] {
        office.swap(out, next);
        office.ends("backup files", 0);
    }
    assert!(!last.exists());
}

#[test]
fn a_rewrite_stays_an_open_problem_until_every_disk_has_had_it() {
    let office = Office::new();
    fs::write(office.0.path("data/secret"), "swordfish").unwrap();
    office.ends("backup files", 0);
    fs::create_dir(office.0.path("second")).unwrap();
    office.swap("first", "second");
    office.ends("disk add", 0);
    office.ends("backup files", 0);
    let said = office.ends("rewrite --all --exclude secret", 3).stderr;
    let command = said.split_once("run `lifeboat ").unwrap().1.split_once('`').unwrap().0;
    office.ends("prune", 0);
    assert!(office.ends("status", 0).stdout.contains("disk-1 still has data"));
    office.swap("second", "first");
    office.ends(command, 0);
    office.ends("prune", 0);
    assert!(!office.ends("status", 0).stdout.contains("rewrite"));
}

#[test]
fn a_disk_that_was_away_gets_the_new_keys_of_a_removal_before_its_next_backup() {
    let office = Office::with_two_disks();
    office.ends("host add gone", 0);
    office.ends("key export --output stolen", 0);
    office.ends("key remove gone", 0);
    office.swap("second", "first");
    fs::write(office.0.path("data/later"), "").unwrap();
    office.ends("backup files", 0);
    assert!(!office.0.run(&["find", "later", "--identity", "stolen"]).stdout.contains("data/later"));
    assert!(office.ends("find later", 0).stdout.contains("data/later"));
}

#[test]
fn a_store_from_before_a_key_rotation_accepts_no_backup() {
    let office = Office::new();
    office.clone_to("older");
    office.ends("key rotate", 0);
    office.swap("newer", "older");
    assert!(office.ends("backup files", 4).stderr.contains("generation 2"));
}

#[test]
fn the_check_of_one_disk_does_not_hide_the_damage_on_another() {
    let office = Office::with_two_disks();
    let largest = files_below(&office.0.path("usb/packs"))
        .into_iter()
        .max_by_key(|pack| pack.metadata().unwrap().len());
    fs::remove_file(largest.unwrap()).unwrap();
    office.ends("check", 4);
    office.swap("second", "first");
    office.ends("check", 0);
    assert!(office.ends("status", 0).stdout.contains("the last check of disk-2 found damage"));
    office.ends("disk remove disk-2", 0);
    assert!(!office.ends("status", 0).stdout.contains("disk-2"));
    office.swap("first", "second");
    assert!(office.ends("backup files", 10).stderr.contains("was removed with"));
}

#[test]
fn copies_from_several_disks_keep_their_order() {
    let office = Office::with_two_disks();
    let key = office.0.path(".config/lifeboat/lifeboat.key");
    let identity = operations::setup::key::recipient(&key).unwrap();
    office.ends(&format!("init --repo ./vault --recipient {identity}"), 0);
    let copy = format!("copy --to ./vault --other-identity {}", key.display());
    for line in ["backup files", "backup files", &copy] {
        office.ends(line, 0);
    }
    office.swap("second", "first");
    fs::write(office.0.path("data/new"), "the newest").unwrap();
    office.ends("backup files", 0);
    office.ends(&copy, 0);
    let cat = format!(
        "cat latest:{} --repo ./vault --identity {}",
        office.0.path("data/new").display(),
        key.display()
    );
    assert_eq!(office.ends(&cat, 0).stdout, "the newest");
}

#[test]
fn a_replica_follows_one_disk_and_mixes_no_histories() {
    let office = Office::with_two_disks();
    office.configure(&format!(
        "replica = [{{ name = 'nas', url = '{}', role = 'mirror' }}]",
        office.0.path("nas").display()
    ));
    office.ends("replica sync nas", 0);
    let before = files_below(&office.0.path("nas"));
    office.swap("second", "first");
    office.ends("backup files", 6);
    assert_eq!(files_below(&office.0.path("nas")), before);
}

#[test]
#[ignore = "system"]
fn a_disk_without_a_free_cluster_or_inode_is_pruned() {
    if !has_loop_devices() || !are_there(&["mkfs.exfat", "mount.exfat-fuse"]) {
        return;
    }
    let script = "mkdir exfat inodes source; truncate -s 48M image; mkfs.exfat -c 128K image; device=$(losetup -f --show image)
        trap 'umount exfat; losetup -d $device' EXIT
        mount.exfat-fuse $device exfat; mount -t tmpfs -o nr_inodes=300 none inodes; rm -r repo/tmp
        for disk in exfat inodes; do
            cp -r repo $disk; export LIFEBOAT_REPO=$PWD/$disk/repo
            for n in 1 2; do head -c 3000000 /dev/urandom >source/file; $LB backup source; done
            if [ $disk = exfat ]; then cat /dev/zero >exfat/photos; else seq -f inodes/%g 300 | xargs touch; fi || true
            if $LB backup source; then exit 1; fi
            $LB forget --keep-last 1 --prune; $LB backup source; $LB check --read-data
        done";
    let Some(run) = among_mounts(&World::new(), script) else { return };
    assert_eq!(run.status, Some(0), "{run:?}");
}

#[test]
fn the_backups_on_a_lost_disk_no_longer_count() {
    let office = Office::new();
    fs::remove_dir_all(office.0.path("usb")).unwrap();
    office.ends("disk add", 0);
    let is_backed_up = || office.ends("status --json", 0).stdout.contains("\"backed_up\":[");
    assert!(is_backed_up());
    office.ends("disk remove disk-1", 0);
    assert!(!is_backed_up());
}

/// Runs `script` with a mirror on `usb`. `a` and `b` are filled 12 MiB disks for it, and `b` is mounted. The shell
/// function `alone` restores a given snapshot from that disk.
fn with_mirrors(setting: &str, script: &str) {
    let script = format!(
        "mkdir a b usb source; rm -r repo; unset LIFEBOAT_REPO LIFEBOAT_IDENTITY_FILE; export LIFEBOAT_CONFIG=$PWD/c.toml
        ends() {{ wanted=$1; shift; status=0; $LB \"$@\" || status=$?; test $status = $wanted; }}
        alone() {{ rm -rf new; $LB cat $1:$PWD/source/file --config /dev/null --identity *.key --repo usb/repo --state-dir new/s --cache-dir new/c; }}
        grow() {{ head -c $1 /dev/urandom >source/file; }}
        grow 2000000; $LB setup source --repo ./repo --notify nobody --schedule never --no-kit --yes
        sed -i '/^system =/d; s|^.repository.main.$|&\\n{setting}\\nreplica = [{{name=\"usb\", url=\"usb/repo\", role=\"mirror\"}}]|' c.toml
        for disk in a b; do
            mount -t tmpfs -o size=12m none $disk; umount usb || true; mount --bind $disk usb; $LB disk add; $LB backup files
        done
        set -x; {script}"
    );
    let Some(run) = among_mounts(&World::new(), &script) else { return };
    assert_eq!(run.status, Some(0), "{run:?}");
}

#[test]
#[ignore = "system"]
fn a_mirror_that_is_too_small_keeps_its_last_complete_snapshot() {
    with_mirrors(
        "",
        "first=$(ls a/repo/snapshots/* | head -1); cp source/file first; grow 14000000; ends 6 backup files
        ends 6 forget --keep-last 1 --yes --force --prune
        for disk in b a; do
            umount usb; mount --bind $disk usb; ends 6 replica sync; ends 6 backup files; ends 6 check; ends 6 prune
            alone $first | cmp - first
        done
        grow 3000000; ends 6 backup files; ends 6 forget --keep-last 1 --yes --force --max-forget 100% --prune
        ends 0 backup files; alone latest | cmp - source/file",
    );
}

#[test]
#[ignore = "system"]
fn a_mirror_that_was_disconnected_is_filled_before_it_is_pruned() {
    with_mirrors(
        "",
        "grow 2000000; ends 0 backup files; umount usb; mount --bind a usb
        ends 0 forget --keep-last 1 --yes --prune; alone latest | cmp - source/file",
    );
}

#[test]
#[ignore = "system"]
fn a_mirror_may_stay_disconnected_for_the_configured_time() {
    with_mirrors(
        "swap_within = \"9d\"",
        "for round in 1 2; do
            umount usb; grow 6000000; ends 0 backup files; ends 0 forget --keep-last 1 --yes --prune; ends 0 check; ends 6 replica sync
            mount --bind a usb; ends 0 replica sync; alone latest | cmp - source/file
        done
        umount usb; sed -i s/9d/1s/ c.toml; sleep 2; ends 6 backup files",
    );
}

#[test]
#[ignore = "system"]
fn a_mirror_keeps_what_the_repository_has_lost() {
    with_mirrors(
        "",
        "cp -a repo older; grow 2000000; ends 0 backup files; cp source/file lost; id=$(ls -t repo/snapshots/* | head -1)
        rm -r repo; mv older repo; grow 1000
        for command in 'backup files' check prune 'replica sync'; do $LB $command || true; alone $id | cmp - lost; done",
    );
}

#[test]
#[ignore = "system"]
fn the_damage_on_a_mirror_is_not_repaired_while_it_is_disconnected() {
    with_mirrors(
        "",
        "dd if=/dev/zero of=$(ls -S b/repo/packs/*/* | head -1) bs=4k seek=9 count=99 conv=notrunc
        $LB check --read-data || true
        umount usb; mount --bind a usb; ends 0 backup files; ends 0 repair
        umount usb; mount --bind b usb
        # The check may have read that copy first, and replaced it at once.
        $LB backup files || { $LB disk list | grep damaged; ends 0 check --repair; ends 0 backup files; }
        alone latest | cmp - source/file",
    );
}

#[test]
#[ignore = "system"]
fn pruning_while_a_mirror_was_disconnected_raises_no_alarm() {
    with_mirrors(
        "",
        "sed -i 's/role=/weight=0, role=/' c.toml
        for command in 'backup files' prune 'forget --keep-last 1 --yes --prune' 'check --repair' 'replica sync'; do
            grow 1000; ends 0 backup files; ends 0 forget --keep-last 1 --yes --force --max-forget 100%
            umount usb; mount --bind a usb
            grow 1000; ends 0 backup files; ends 0 forget --keep-last 1 --yes --prune; ends 0 prune
            umount usb; mount --bind b usb; ends 0 $command; alone latest | cmp - source/file
        done",
    );
}

#[test]
#[ignore = "system"]
fn a_full_mirror_does_not_leave_the_repository_behind() {
    with_mirrors(
        "",
        "sed -i 's/role=/weight=0, role=/' c.toml
        grow 1000; ends 0 backup files; ends 0 check --read-data; ends 0 check --read-data
        umount usb; mount --bind a usb; ends 0 check --merge --max-age 1d; umount usb; mount --bind b usb; ends 0 backup files
        cat /dev/zero >b/photos || true
        grow 500000; ends 6 backup files; ends 6 check; ends 6 forget --keep-last 1 --yes --force --max-forget 100% --prune
        grow 1000; ends 0 backup files; alone latest | cmp - source/file",
    );
}
