//! Real-world sources: nested, behind symlinks and mounts, with a wrong reported size, or missing.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::{Command, Stdio};

use crate::program::{Run, finish};
use crate::world::{World, noise};

/// Runs `script` in a private mount namespace, with the program as `$LB`. Returns `None` if that is not permitted.
pub fn among_mounts(world: &World, script: &str) -> Option<Run> {
    if !crate::skip::can_mount() {
        return None;
    }
    let like = world.command(&[]);
    let mut command = Command::new("unshare");
    command.args(["--mount", "--propagation", "private", "sh", "-ec", script]).env_clear();
    for (name, value) in like.get_envs() {
        command.env(name, value.unwrap_or_default());
    }
    command.env("LB", env!("CARGO_BIN_EXE_lifeboat")).env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
    command.current_dir(world.path("")).stdin(Stdio::null());
    Some(finish(command))
}

fn cat(world: &World, path: &str) -> String {
    world.run(&["cat", &format!("latest:{}", world.path(path).display())]).stdout
}

#[test]
#[ignore = "system"]
fn a_full_disk_is_freed_by_forgetting_and_pruning() {
    let world = World::new();
    let script =
        "mkdir -p disk source; mount -t tmpfs -o size=24m none disk; export LIFEBOAT_REPO=$PWD/disk/repo
        cp -a repo disk
        for n in 1 2 3; do head -c 3000000 /dev/urandom > source/file; $LB backup source; done
        head -c 99999999 /dev/zero > disk/filler || test $(df --output=avail disk | tail -n 1) = 0
        $LB forget --keep-last 1; $LB prune --delete-only; $LB prune; $LB check --read-data
        rm disk/filler; $LB backup source; $LB forget --keep-last 1; test -s disk/repo/tmp/reserve";
    let Some(run) = among_mounts(&world, script) else { return };
    assert_eq!(run.status, Some(0), "{run:?}");
    // Two files of 2.86 MiB, with their padding and parity.
    let freed = run.stdout.lines().find_map(|line| line.strip_prefix("freed ")?.split_once(" MiB"));
    let freed_mib: f64 = freed.unwrap().0.parse().unwrap();
    assert!((5.8..6.3).contains(&freed_mib) && run.stdout.contains("no damage found"), "{run:?}");
}

#[test]
fn an_explicit_source_is_backed_up_even_if_another_source_excludes_it() {
    let world = World::new();
    fs::create_dir_all(world.path("a/out/b/c")).unwrap();
    fs::write(world.path("a/out/b/c/kept"), "kept").unwrap();
    fs::write(world.path("a/out/b/c/x.tmp"), "").unwrap();
    fs::write(world.path("a/out/junk"), "junk").unwrap();
    fs::write(world.path("a/out/b/junk"), "junk").unwrap();
    for pattern in ["out", "/**/out/*", "out/"] {
        let run = world.run(&["backup", "a", "a/out/b/c", "-e", pattern, "-e", "*.tmp"]);
        assert_eq!(run.status, Some(0), "{run:?}");
        assert_eq!(cat(&world, "a/out/b/c/kept"), "kept", "{pattern}");
        let listed = world.run(&["ls", "-R", "latest"]).stdout;
        assert!(!listed.contains("junk") && !listed.contains("x.tmp"), "{pattern}: {listed}");
    }
}

#[test]
#[ignore = "system"]
fn one_file_system_stops_at_other_disks_but_not_at_sources_or_the_same_disk() {
    let world = World::new();
    let script = "mkdir -p root/home root/other root/again disk; echo d > disk/d
        mount -t tmpfs none root/home; echo precious > root/home/thesis
        mount -t tmpfs none root/other; echo other > root/other/o
        mount --bind disk root/again; mount -o remount,ro,bind root/again
        $LB backup -x root root/home; $LB ls -R latest";
    let Some(run) = among_mounts(&world, script) else { return };
    assert_eq!(run.status, Some(0), "{run:?}");
    assert!(run.stdout.contains("home/thesis") && run.stdout.contains("again/d"), "{run:?}");
    assert!(run.stdout.contains("root/other") && !run.stdout.contains("other/o"), "{run:?}");
}

#[test]
#[ignore = "system"]
fn hard_linked_files_are_never_confused_with_those_of_a_later_file_system() {
    let world = World::new();
    let script = "mkdir -p src/a src/b; mount -t tmpfs none src/b; echo b > src/b/one; ln src/b/one src/b/two
        sleep 0.2; $LB backup src
        mount -t tmpfs none src/a; echo a > src/a/one; ln src/a/one src/a/two
        test $(stat -c %i src/a/one) = $(stat -c %i src/b/one) || exit 77
        $LB backup src; $LB restore latest:$PWD/src --target out; cat out/a/one out/a/two out/b/one out/b/two
        test $(stat -c %h out/b/one) = 2";
    let Some(run) = among_mounts(&world, script) else { return };
    if run.status == Some(77) {
        crate::skip::skip("file systems in memory number their files together here");
        return;
    }
    assert_eq!(run.status, Some(0), "{run:?}");
    assert!(run.stdout.ends_with("a\na\nb\nb\n"), "{run:?}");
}

#[test]
#[ignore = "system"]
fn what_was_stored_before_the_disk_was_full_is_used_by_the_next_run() {
    let world = World::new();
    fs::write(world.path("large"), noise(100 << 20, 7)).unwrap();
    let script = "mkdir disk; mount -t tmpfs -o size=84m none disk; cp -r repo disk/repo
        export LIFEBOAT_REPO=$PWD/disk/repo
        if $LB backup large; then exit 9; fi
        mount -o remount,size=300m disk; $LB backup large --json";
    let Some(run) = among_mounts(&world, script) else { return };
    assert_eq!(run.status, Some(0), "{run:?}");
    let report: serde_json::Value = serde_json::from_str(&run.stdout).unwrap();
    assert!(report["new_bytes"].as_u64().unwrap() < 70 << 20, "{run:?}");
}

#[test]
fn a_missing_source_gives_status_3_and_the_others_are_backed_up() {
    let world = World::new();
    fs::write(world.path("there"), "there").unwrap();
    let run = world.run(&["backup", "there", "missing"]);
    assert_eq!(run.status, Some(3), "{run:?}");
    assert!(run.stderr.contains("missing"), "{run:?}");
    assert_eq!(cat(&world, "there"), "there");
}

#[test]
fn a_source_that_is_only_a_symlink_is_reported() {
    let world = World::new();
    fs::create_dir(world.path("data")).unwrap();
    fs::write(world.path("data/file"), "contents").unwrap();
    symlink("data", world.path("link")).unwrap();
    let run = world.run(&["backup", "link"]);
    assert!(run.status == Some(0) && run.stderr.contains("only the link"), "{run:?}");
    let run = world.run(&["backup", "link/"]);
    assert!(run.status == Some(0) && run.stderr.is_empty(), "{run:?}");
    assert_eq!(cat(&world, "data/file"), "contents");
}

#[test]
fn a_source_specified_through_a_symlink_is_found_under_that_name_on_a_new_machine() {
    let world = World::new();
    fs::create_dir_all(world.path("var/home/anna")).unwrap();
    fs::write(world.path("var/home/anna/letter"), "letter").unwrap();
    fs::write(world.path("var/home/other"), "other").unwrap();
    symlink("var/home", world.path("home")).unwrap();
    let words = ["backup", "home/anna", "-e", "home"];
    assert_eq!(world.run(&words).status, Some(0));
    fs::remove_file(world.path("home")).unwrap();
    fs::remove_dir_all(world.path("var")).unwrap();
    let typed = format!("latest:{}", world.path("home/anna").display());
    let run = world.run(&["ls", &typed]);
    assert!(run.status == Some(0) && run.stdout.contains("letter"), "{run:?}");
    assert_eq!(cat(&world, "home/anna/letter"), "letter");
    let run = world.run(&["restore", &typed, "--in-place"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    assert_eq!(fs::read_to_string(world.path("var/home/anna/letter")).unwrap(), "letter");
    let run = world.run(&["restore", "latest", "--target", "new"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    let top = world.path("new").join(world.path("").strip_prefix("/").unwrap());
    assert_eq!(fs::read_link(top.join("home")).unwrap().to_str(), Some("var/home"));
    assert_eq!(fs::read_to_string(top.join("home/anna/letter")).unwrap(), "letter");
}

#[test]
fn patterns_work_through_links_and_those_that_match_nothing_are_reported_once() {
    let world = World::new();
    fs::create_dir_all(world.path("var/home/anna/.cache")).unwrap();
    fs::write(world.path("var/home/anna/.cache/junk"), "junk").unwrap();
    fs::write(world.path("var/home/anna/letter"), [b'x'; 3000]).unwrap();
    symlink("var/home", world.path("home")).unwrap();
    let pattern = world.path("home/anna/.cache");
    let words = ["backup", "home/anna", "-e", pattern.to_str().unwrap(), "-e", "*.typo"];
    let mut dry = words.to_vec();
    dry.push("--dry-run");
    let run = world.run(&dry);
    assert_eq!(run.stderr.matches("*.typo").count(), 1, "{run:?}");
    assert!(!run.stderr.contains(".cache"), "{run:?}");
    let letter = run.stdout.lines().find(|line| line.ends_with("letter")).unwrap();
    assert!(letter.contains("2.9 KiB"), "{letter}");
    assert_eq!(world.run(&words).status, Some(0));
    assert!(!world.run(&["ls", "-R", "latest"]).stdout.contains("junk"));
}

#[test]
fn a_file_is_read_to_its_end_whatever_length_it_claims() {
    let world = World::new();
    assert_eq!(world.run(&["backup", "/proc/version"]).status, Some(0));
    let saved = world.run(&["cat", "latest:/proc/version"]).stdout;
    assert_eq!(saved, fs::read_to_string("/proc/version").unwrap());
}

#[test]
fn the_repository_is_excluded_from_its_own_backups() {
    let world = World::new();
    fs::write(world.path("file"), "x").unwrap();
    for _ in 0..2 {
        let run = world.run(&["backup", "."]);
        assert!(run.status == Some(0) && run.stderr.is_empty(), "{run:?}");
    }
    let listed = world.run(&["ls", "-R", "latest"]).stdout;
    assert!(listed.contains("file") && !listed.contains("repo/config"), "{listed}");
}

#[test]
fn with_few_descriptors_every_file_is_read_nevertheless() {
    let world = World::new();
    for number in 0..600 {
        fs::create_dir_all(world.path(format!("source/{number}"))).unwrap();
        fs::write(world.path(format!("source/{number}/f")), number.to_string()).unwrap();
    }
    fs::create_dir_all(world.path(format!("source/deep{}", "/d".repeat(200)))).unwrap();
    let like = world.command(&[]);
    let mut command = Command::new("sh");
    command.args(["-c", "ulimit -n 64; exec \"$LB\" backup source --json"]).env_clear();
    for (name, value) in like.get_envs() {
        command.env(name, value.unwrap_or_default());
    }
    command.env("LB", env!("CARGO_BIN_EXE_lifeboat")).current_dir(world.path(""));
    let run = finish(command);
    assert_eq!(run.status, Some(0), "{run:?}");
    let report: serde_json::Value = serde_json::from_str(&run.stdout).unwrap();
    assert_eq!(report["files_new"], 600);
}

#[test]
#[ignore = "system"]
fn a_directory_beyond_the_depth_limit_is_reported_and_the_snapshot_stays_readable() {
    let world = World::new();
    let script = "import os; os.mkdir('source'); os.chdir('source')
for _ in range(4200): os.mkdir('d'); os.chdir('d')";
    if !crate::skip::are_there(&["python3"]) {
        return;
    }
    assert!(
        Command::new("python3").args(["-c", script]).current_dir(world.path("")).status().unwrap().success()
    );
    fs::write(world.path("source/file"), "x").unwrap();
    let run = world.run(&["backup", "source"]);
    assert!(run.status == Some(3) && run.stderr.contains("levels"), "{:?}", run.status);
    assert_eq!(cat(&world, "source/file"), "x");
    assert_eq!(world.run(&["check"]).status, Some(0));
    assert_eq!(world.run(&["find", "file"]).status, Some(0));
    // The standard library holds a descriptor for each level that it removes.
    let _ = Command::new("rm").arg("-rf").arg(world.path("source")).status();
}

#[test]
fn an_empty_dump_is_a_failure_unless_it_is_allowed() {
    let world = World::new();
    for words in [&["backup", "--stdin"][..], &["backup", "--command", "x", "--", "true"]] {
        let run = world.run(words);
        assert!(run.status == Some(1) && run.stderr.contains("--allow-empty"), "{run:?}");
    }
    assert!(world.objects("snapshots").is_empty());
    assert_eq!(world.run(&["backup", "--stdin", "--allow-empty"]).status, Some(0));
}

#[test]
#[ignore = "system"]
fn a_file_that_is_mounted_from_another_disk_is_taken_with_one_file_system() {
    let world = World::new();
    let script = "mkdir root disk; mount -t tmpfs none disk; echo nameserver > disk/r; : > root/resolv.conf
        mount --bind disk/r root/resolv.conf
        $LB backup -x root; $LB cat latest:$PWD/root/resolv.conf";
    let Some(run) = among_mounts(&world, script) else { return };
    assert_eq!((run.status, run.stdout.as_str()), (Some(0), "nameserver\n"), "{run:?}");
}

#[test]
fn a_suddenly_empty_source_is_reported_every_time_and_files_that_return_are_kept() {
    let world = World::new();
    fs::create_dir(world.path("disk")).unwrap();
    fs::write(world.path("disk/thesis"), "precious").unwrap();
    assert_eq!(world.run(&["backup", "disk"]).status, Some(0));
    fs::rename(world.path("disk/thesis"), world.path("thesis")).unwrap();
    let run = world.run(&["backup", "disk"]);
    assert_eq!(run.status, Some(3), "{run:?}");
    assert!(run.stderr.contains("is it mounted?"), "{run:?}");
    fs::rename(world.path("thesis"), world.path("disk/thesis")).unwrap();
    let source = format!("latest:{}", world.path("disk").display());
    let run = world.run(&["restore", &source, "--in-place", "--delete"]);
    assert!(world.path("disk/thesis").exists(), "{run:?}");
    fs::remove_file(world.path("disk/thesis")).unwrap();
    assert_eq!(world.run(&["backup", "disk"]).status, Some(3), "it is still empty");
    fs::write(world.path("disk/thesis"), "precious").unwrap();
    let run = world.run(&["restore", &source, "--in-place", "--delete"]);
    assert!(world.path("disk/thesis").exists(), "later snapshots spare it as well: {run:?}");
    assert!(
        run.status == Some(3) && run.stderr.contains("none of its current contents are deleted"),
        "{run:?}"
    );
}

#[test]
fn a_disk_that_is_not_mounted_for_many_nights_keeps_its_last_snapshot() {
    let world = World::new();
    ["home", "disk"].iter().for_each(|name| fs::create_dir(world.path(name)).unwrap());
    fs::write(world.path("home/large"), vec![7; 100_000]).unwrap();
    fs::write(world.path("disk/thesis"), "precious").unwrap();
    assert_eq!(world.run(&["backup", "home", "disk"]).status, Some(0));
    fs::rename(world.path("disk"), world.path("away")).unwrap();
    fs::create_dir(world.path("disk")).unwrap();
    let night = |number: usize| {
        fs::write(world.path("home/new"), vec![7; 1000 * number]).unwrap();
        world.run(&["backup", "home", "disk"]);
        assert_eq!(world.run(&["forget", "--keep-last", "2", "--prune"]).status, Some(0));
        world.json(&["snapshots", "--json"])["snapshots"].as_array().unwrap().len()
    };
    assert_eq!((1..6).map(night).collect::<Vec<_>>().last(), Some(&3));
    let thesis = world.path("disk/thesis").to_str().unwrap().to_owned();
    let found = world.run(&["find", &thesis]);
    assert!(found.status == Some(0) && found.stdout.contains("thesis"), "{found:?}");
    fs::remove_dir(world.path("disk")).unwrap();
    fs::rename(world.path("away"), world.path("disk")).unwrap();
    assert_eq!((6..8).map(night).collect::<Vec<_>>().last(), Some(&2), "it is in the later ones again");
}

#[test]
#[ignore = "system"]
fn a_disk_missing_below_a_source_is_reported_every_night_and_never_emptied() {
    let world = World::new();
    let script = "mkdir -p s/data s/empty; echo own > s/own
        mount -t tmpfs none s/data; echo precious > s/data/thesis; mount -t tmpfs none s/empty
        $LB backup s; umount s/data s/empty
        $LB backup s || echo missing $?; echo log > s/data/log; $LB backup s || echo still $?
        mount -t tmpfs none s/data; echo precious > s/data/thesis
        for path in s s/data; do
            $LB restore latest:$PWD/$path --in-place --delete >&2 || echo spared $?; cat s/data/thesis
        done
        $LB backup s && echo whole; $LB restore latest:$PWD/s/data --in-place --delete >&2 && echo restored
        umount s/data; $LB backup s || echo again $?; $LB backup s --force && $LB backup s && echo known";
    let Some(run) = among_mounts(&world, script) else { return };
    let expected = "missing 3 still 3 spared 3 precious spared 3 precious whole restored again 3 known";
    let words: Vec<&str> = run.stdout.split_whitespace().collect();
    assert_eq!(words.join(" "), expected, "{run:?}");
    assert_eq!(run.stderr.matches("is it mounted?").count(), 3, "{run:?}");
}

#[test]
fn a_source_without_contents_of_its_own_is_reported() {
    let world = World::new();
    let _socket = std::os::unix::net::UnixListener::bind(world.path("socket")).unwrap();
    let run = world.run(&["backup", "socket"]);
    assert!(run.status == Some(0) && run.stderr.contains("is a socket"), "{run:?}");
    let run = world.run(&["backup", "/dev/null"]);
    assert!(run.status == Some(0) && run.stderr.contains("is a device"), "{run:?}");
}

#[test]
fn a_missing_source_that_returns_empty_is_reported_until_that_is_accepted() {
    let world = World::new();
    ["home", "disk"].iter().for_each(|name| fs::create_dir(world.path(name)).unwrap());
    fs::write(world.path("disk/thesis"), "precious").unwrap();
    let backup = |more: &[&str]| world.run(&[&["backup", "home", "disk"], more].concat()).status.unwrap();
    assert_eq!(backup(&[]), 0);
    fs::remove_dir_all(world.path("disk")).unwrap();
    assert_eq!(backup(&[]), 3);
    fs::create_dir(world.path("disk")).unwrap();
    assert_eq!([backup(&[]), backup(&[]), backup(&["--force"]), backup(&[])], [3, 3, 0, 0]);
}

#[test]
#[ignore = "system"]
fn a_disk_that_is_too_full_for_repacking_is_still_pruned() {
    let world = World::new();
    let script =
        "mkdir -p disk source; mount -t tmpfs -o size=24m none disk; export LIFEBOAT_REPO=$PWD/disk/repo
        cp -a repo disk; head -c 2000000 /dev/urandom > source/stays
        for n in 1 2 3; do head -c 5000000 /dev/urandom > source/file; $LB backup source; done
        head -c 99999999 /dev/zero > disk/filler || true
        $LB forget --keep-last 1; $LB prune --max-unused 0% || echo status $?
        $LB prune --max-unused 0%; $LB check --read-data";
    let Some(run) = among_mounts(&world, script) else { return };
    assert!(run.status == Some(0) && run.stdout.contains("status 3"), "{run:?}");
}

#[test]
#[ignore = "system"]
fn a_rescue_takes_each_missing_disk_from_the_last_snapshot_that_has_it() {
    let world = World::new();
    let script = "mkdir -p s/nest m; echo own > s/own
        for disk in s/nest m; do mount -t tmpfs none $disk; echo $disk > $disk/file; done
        $LB backup s m; umount s/nest; echo later > m/file; $LB backup s m || umount m
        $LB backup s m || $LB backup s m || echo new > s/own; $LB backup s m || true
        $LB rescue --target a >&2; (cd a$PWD; cat s/own s/nest/file m/file)
        $LB drill --dir . --json | grep -o 'what.:.[^,]*/nest' | wc -l
        echo log > s/nest/log; $LB backup s m || $LB rescue --target b >&2 || echo mixed $?
        cd b$PWD; cat s/nest/file s/nest/log";
    let Some(run) = among_mounts(&world, script) else { return };
    let words: Vec<&str> = run.stdout.split_whitespace().collect();
    assert_eq!(words.join(" "), "new s/nest later 1 mixed 3 s/nest log", "{run:?}");
}

#[test]
#[ignore = "system"]
fn backups_that_lack_a_source_or_a_disk_do_not_meet_the_objective() {
    let world = World::new();
    let config = "[repository.main]\nurl = 'repo'\n[job.j]\nsources = ['s', 'm']\n[objectives]\nrpo = '3s'\n";
    fs::write(world.path("lifeboat.toml"), config).unwrap();
    let script = "export LIFEBOAT_CONFIG=$PWD/lifeboat.toml LIFEBOAT_REPO=main
        mkdir -p s/nest m disk; touch m/file disk/file; mount --bind disk s/nest
        look() { $LB backup j || true; $LB status $1 >&2 && echo met || echo $?; }
        look; umount s/nest; sleep 4; look
        mount --bind disk s/nest; mv m away; look; look --refresh
        mv away m; look";
    let Some(run) = among_mounts(&world, script) else { return };
    assert_eq!(run.stdout.split_whitespace().collect::<Vec<_>>(), ["met", "5", "5", "5", "met"], "{run:?}");
    assert!(run.stderr.contains("the last complete backup is"), "{run:?}");
}

#[test]
#[ignore = "system"]
fn a_rescue_and_a_drill_need_no_sysfs() {
    let world = World::new();
    let script = "mkdir s; echo own > s/own; $LB backup s; mount -t tmpfs none /sys
        $LB rescue --target new; $LB drill --dir .";
    let Some(run) = among_mounts(&world, script) else { return };
    assert_eq!(run.status, Some(0), "{run:?}");
}

#[test]
#[ignore = "system"]
fn a_rescue_onto_a_system_reports_what_it_skips_and_how_to_get_it() {
    let world = World::new();
    let script = "mkdir -p new/etc; touch new/etc/os-release; mkdir old; cd old
        mkdir -p library usr/local usr/share/html etc/groupware host proc dev
        for dir in library usr/local usr/share/html etc/groupware; do echo $dir > $dir/file; done
        mount --rbind / host; mount --rbind /proc proc; mount --rbind /dev dev
        for dir in lib lib64; do ln -s host/$dir $dir; done
        back_up() {
            LIFEBOAT_REPO=/host$LIFEBOAT_REPO LIFEBOAT_IDENTITY_FILE=/host$LIFEBOAT_IDENTITY_FILE \\
                chroot . /host$LB backup / --exclude /host --exclude /proc --exclude /dev --exclude /tmp
        }
        mkdir boot; mount -t tmpfs none boot; touch boot/kernel; back_up; umount boot; back_up || true
        cd ..; $LB rescue --target new --confirm $(uname -n) > report 2> advice
        tr -s ' \\n' ' ' < report | grep 'NOT restored, [a-z ]*: /usr/share[.]' >&2
        test ! -e new/boot/kernel; $LB $(sed -n 's/^  lifeboat //p' advice) >&2
        cd new; cat library/file usr/local/file etc/groupware/file var/tmp/not-restored/usr/share/html/file";
    let Some(run) = among_mounts(&world, script) else { return };
    assert_eq!(run.stdout, "library\nusr/local\netc/groupware\nusr/share/html\n", "{run:?}");
}
