//! Restoring over existing files: mounted disks, links, inaccessible directories, and files outside the selection.
//!
//! Tests that need a mount or another user run a script as root in a private mount namespace. The script writes its
//! results to files.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::process::Command;
use std::time::Duration;

use engine::crypto::x25519::Identity;

use crate::program::finish;
use crate::world::{World, noise, wait_for};

/// Runs `script` as root in a mount namespace. Reports a skip and returns `false` if that is not possible.
pub fn in_namespace(world: &World, script: &str) -> bool {
    if !crate::skip::can_mount() {
        return false;
    }
    let program = world.command(&["version"]);
    let mut command = Command::new("unshare");
    command.args(["-m", "--propagation", "private", "sh", "-euc", script, "sh"]).arg(program.get_program());
    command.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
    command.envs(program.get_envs().filter_map(|(name, value)| Some((name, value?))));
    let run = command.current_dir(world.sandbox.home.path()).output().unwrap();
    assert!(
        run.status.success(),
        "{}{}",
        String::from_utf8_lossy(&run.stdout),
        String::from_utf8_lossy(&run.stderr)
    );
    true
}

#[test]
fn attributes_are_restored_to_an_otherwise_unchanged_file() {
    let world = World::new();
    let file = world.path("file");
    fs::write(&file, "x").unwrap();
    let flags = rustix::fs::XattrFlags::empty();
    if rustix::fs::setxattr(&file, "user.kept", b"yes", flags).is_err() {
        return crate::skip::skip("the file system has no extended attributes");
    }
    assert_eq!(world.run(&["backup", "file"]).status, Some(0));
    rustix::fs::removexattr(&file, "user.kept").unwrap();
    let latest = format!("latest:{}", file.display());
    assert_eq!(world.run(&["restore", &latest, "--in-place"]).status, Some(0));
    let mut value = [0; 8];
    let length = rustix::fs::getxattr(&file, "user.kept", &mut value[..]).unwrap();
    assert_eq!(&value[..length], b"yes");
}

#[test]
#[ignore = "system"]
fn delete_skips_disks_mounted_below_the_target() {
    let world = World::new();
    let source = world.path("source");
    fs::create_dir_all(source.join("disk")).unwrap();
    fs::write(source.join("file"), "v1").unwrap();
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    fs::write(source.join("stray"), "x").unwrap();
    let script = "mount -t tmpfs none source/disk; echo precious > source/disk/only-copy
        mkdir -p source/new/mounted; mount -t tmpfs none source/new/mounted
        echo precious > source/new/mounted/file
        $1 restore \"latest:$PWD/source\" --target source --delete 2> told
        cat source/disk/only-copy source/new/mounted/file > found
        $1 restore \"latest:$PWD/source/disk\" --target source/disk --delete
        ls source/disk > left";
    if !in_namespace(&world, script) {
        return;
    }
    assert_eq!(fs::read_to_string(world.path("found")).unwrap(), "precious\nprecious\n");
    assert!(fs::read_to_string(world.path("told")).unwrap().contains("/disk is another file system"));
    assert!(!source.join("stray").exists());
    assert_eq!(fs::read_to_string(world.path("left")).unwrap(), "", "asked for by name, it is emptied");
}

#[test]
#[ignore = "system"]
fn a_user_restore_skips_inaccessible_directories_and_writes_into_read_only_ones() {
    let world = World::new();
    let source = world.path("source");
    for path in ["theirs/db", "docs", "own"] {
        fs::create_dir_all(source.join(path)).unwrap();
        fs::write(source.join(path).join("file"), path).unwrap();
    }
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let script = "chmod -R a+rX . ; chown -R 1234:1234 source; chmod a+r identity
        rm source/docs/file source/own/file; chown -R 0:0 source/theirs; chmod 700 source/theirs
        chmod 555 source/docs; chmod 0 source/own; mkdir user; chown 1234 user
        export LIFEBOAT_STATE_DIR=$PWD/user/state LIFEBOAT_CACHE_DIR=$PWD/user/cache HOME=$PWD/user
        d=$PWD; while [ $d != / ]; do chmod a+x $d; d=$(dirname $d); done
        status=0; setpriv --reuid 1234 --regid 1234 --clear-groups $1 restore \"latest:$PWD/source\" \\
            --target source --yes 2> told || status=$?
        echo $status > status";
    if !in_namespace(&world, script) {
        return;
    }
    let told = fs::read_to_string(world.path("told")).unwrap();
    assert_eq!(fs::read_to_string(world.path("status")).unwrap(), "3\n", "{told}");
    assert!(told.contains("/theirs"), "{told}");
    for path in ["docs", "own"] {
        assert_eq!(fs::read_to_string(source.join(path).join("file")).unwrap(), path);
        assert_eq!(fs::metadata(source.join(path)).unwrap().mode() & 0o777, 0o755);
    }
}

#[test]
fn in_place_a_file_is_restored_through_symlinks_and_its_directories_are_unchanged() {
    let world = World::new();
    let source = world.path("source");
    fs::create_dir_all(source.join("srv/www")).unwrap();
    fs::write(source.join("srv/www/index"), "v1").unwrap();
    fs::write(source.join("srv/www/other"), "v1").unwrap();
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    fs::rename(source.join("srv"), source.join("big")).unwrap();
    symlink("big", source.join("srv")).unwrap();
    fs::set_permissions(source.join("big"), fs::Permissions::from_mode(0o711)).unwrap();
    fs::remove_file(source.join("big/www/index")).unwrap();
    fs::write(source.join("big/www/other"), "newer").unwrap();
    let path = format!("latest:{}//srv/www/index", source.display());
    let run = world.run(&["restore", &path, "--in-place"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    assert!(source.join("srv").is_symlink());
    assert_eq!(fs::metadata(source.join("big")).unwrap().mode() & 0o777, 0o711);
    assert_eq!(fs::read_to_string(source.join("big/www/index")).unwrap(), "v1");
    assert_eq!(fs::read_to_string(source.join("big/www/other")).unwrap(), "newer");
    let run = world.run(&["restore", &path.replace("index", "indx"), "--in-place"]);
    assert_eq!(run.status, Some(2), "{run:?}");
    assert!(run.stderr.contains("it has") && run.stderr.contains("srv/www/index"), "{run:?}");
}

#[test]
fn in_place_latest_never_means_another_machine() {
    let world = World::new();
    let file = world.path("conf");
    let back_up = |text: &str, more: &[&str]| {
        fs::write(&file, text).unwrap();
        assert_eq!(world.run(&[&["backup", file.to_str().unwrap()], more].concat()).status, Some(0));
    };
    let restore = |name: &str, more: &[&str]| {
        fs::write(&file, "broken").unwrap();
        let place = format!("{name}:{}", file.display());
        let run = world.run(&[&["restore", &place, "--in-place", "--yes"], more].concat());
        (run.status, fs::read_to_string(&file).unwrap(), run.stderr)
    };
    back_up("another's", &["--host", "web1"]);
    let (status, text, told) = restore("latest", &[]);
    assert_eq!((status, text.as_str()), (Some(2), "broken"), "{told}");
    assert!(told.contains("of web1, but this host is ") && told.contains("specify latest@web1"), "{told}");
    back_up("own", &[]);
    back_up("another's newest", &["--host", "web1"]);
    for (name, more, text) in [
        ("latest", &[][..], "own"),
        ("today", &[], "own"),
        ("latest@web1", &[], "another's newest"),
        ("latest", &["--host", "web1"], "another's newest"),
    ] {
        let (status, restored, told) = restore(name, more);
        assert_eq!((status, restored.as_str()), (Some(0), text), "{name} {more:?} {told}");
    }
}

#[test]
fn privilege_bits_are_not_restored_if_the_signing_key_was_removed() {
    let world = World::new();
    let source = world.path("source");
    fs::create_dir(&source).unwrap();
    fs::write(source.join("tool"), "x").unwrap();
    fs::set_permissions(source.join("tool"), fs::Permissions::from_mode(0o4755)).unwrap();
    let identity = Identity::generate();
    fs::write(world.path("stolen"), identity.to_secret_text().expose()).unwrap();
    let recipient = identity.to_recipient().to_string();
    let run =
        world.run(&["key", "add", "--role", "restorer", "--label", "stolen", "--recipient", &recipient]);
    assert_eq!(run.status, Some(0), "{run:?}");
    let mut backup = world.command(&["backup", "source"]);
    backup.env("LIFEBOAT_IDENTITY_FILE", world.path("stolen"));
    let run = finish(backup);
    assert_eq!(run.status, Some(0), "{run:?}");
    let mode = |name: &str| fs::metadata(world.path(name).join("tool")).unwrap().mode() & 0o7777;
    world.restore(&source, "before", &[]);
    assert_eq!(mode("before"), 0o4755);
    assert_eq!(world.run(&["key", "remove", "stolen"]).status, Some(0));
    let run = world.restore(&source, "after", &[]);
    assert_eq!(run.status, Some(3), "{run:?}");
    assert!(
        run.stderr.contains(&format!("incomplete: {}: ", world.path("after/tool").display()))
            && run.stderr.contains("--trusted"),
        "{run:?}"
    );
    assert_eq!(mode("after"), 0o755);
    world.restore(&source, "trusted", &["--trusted"]);
    assert_eq!(mode("trusted"), 0o4755);
}

#[test]
#[ignore = "system"]
fn dates_that_the_target_cannot_store_make_the_restore_partial_and_lost_fractions_do_not() {
    let world = World::new();
    let script = "mkdir source later disk
        truncate -s 8M image; PATH=$PATH:/usr/sbin:/sbin mkfs.ext4 -q -I 128 image
        mount -o loop image disk
        touch -d 2020-01-01T00:00:00.5Z source/a source/b; touch -d 2040-02-03T00:00:00Z later/x
        touch -d 2020-01-01T00:00:00Z source later
        $1 backup source later
        $1 restore \"latest:$PWD/source\" --target disk/source 2> fractions
        status=0; $1 restore \"latest:$PWD/later\" --target disk/later 2> dates || status=$?
        echo $status >> dates; umount disk";
    if !crate::skip::has_loop_devices() || !in_namespace(&world, script) {
        return;
    }
    let fractions = fs::read_to_string(world.path("fractions")).unwrap();
    assert_eq!(fractions.matches("drops fractions of a second").count(), 1, "{fractions}");
    let dates = fs::read_to_string(world.path("dates")).unwrap();
    assert!(dates.contains("/x: its date is ") && dates.contains("not 2040-02-03T00:00:00Z"), "{dates}");
    assert!(dates.ends_with("\n3\n"), "{dates}");
}

#[test]
#[ignore = "system"]
fn a_whole_system_restored_below_another_directory_keeps_its_numeric_owners() {
    let world = World::new();
    let script = "mkdir -p system/etc system/srv; echo data > system/srv/db; chown 5113:5113 system/srv/db
        echo lbtest:x:5113:5113::/:/bin/sh | cat /etc/passwd - > system/etc/passwd
        mount --bind system/etc/passwd /etc/passwd; $1 backup system; umount /etc/passwd
        echo lbtest:x:5026:5026::/:/bin/sh | cat /etc/passwd - > rescue; mount --bind rescue /etc/passwd
        $1 restore \"latest:$PWD/system\" --target new 2> told
        $1 restore \"latest:$PWD/system/srv\" --target srv
        stat -c %u new/srv/db srv/db > owners; umount /etc/passwd";
    if !in_namespace(&world, script) {
        return;
    }
    assert_eq!(fs::read_to_string(world.path("owners")).unwrap(), "5113\n5026\n");
    let told = fs::read_to_string(world.path("told")).unwrap();
    assert!(told.contains("owners are restored by numeric id"), "{told}");
}

#[test]
#[ignore = "system"]
fn files_that_the_backup_could_not_read_are_reported_by_the_restore_with_status_3() {
    let world = World::new();
    let script = "mkdir -p source/closed user; for f in a b closed/f; do echo $f > source/$f; done
        chmod 0 source/b source/closed; chmod a+r identity; chown -R 1234:1234 source user repo
        d=$PWD; while [ $d != / ]; do chmod a+x $d; d=$(dirname $d); done
        status=0
        LIFEBOAT_STATE_DIR=$PWD/user/state LIFEBOAT_CACHE_DIR=$PWD/user/cache HOME=$PWD/user \\
            setpriv --reuid 1234 --regid 1234 --clear-groups $1 backup source || status=$?
        [ $status = 3 ]
        status=0; $1 restore \"latest:$PWD/source\" --target new 2> told || status=$?
        echo $status >> told; $1 restore \"latest:$PWD/source/a\" --target one";
    if !in_namespace(&world, script) {
        return;
    }
    let told = fs::read_to_string(world.path("told")).unwrap();
    assert!(told.contains("/b: ") && told.contains("/closed: ") && told.ends_with("\n3\n"), "{told}");
}

#[test]
fn no_restore_deletes_or_overwrites_the_repository_it_reads() {
    let world = World::new();
    let (source, disk) = (world.path("source"), world.path("disk"));
    fs::create_dir_all(&source).unwrap();
    fs::create_dir_all(&disk).unwrap();
    fs::write(source.join("config"), "x").unwrap();
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let repository = world.path("repo");
    let inside = disk.join("repo");
    fs::rename(&repository, &inside).unwrap();
    symlink(&inside, &repository).unwrap();
    let before = files(&inside);
    let what = format!("latest:{}", source.display());
    for arguments in [["--target", "disk", "--delete"], ["--target", "disk/repo", "--verify"]] {
        let run = world.run(&[&["restore", &what][..], &arguments].concat());
        assert_eq!(run.status, Some(2), "{run:?}");
        assert!(run.stderr.contains("repository"), "{run:?}");
        assert_eq!(files(&inside), before);
    }
    let run = world.run(&["restore", &what, "--target", "disk"]);
    assert_eq!(run.status, Some(0), "{run:?}");
}

#[test]
fn separate_files_that_have_been_linked_since_get_their_own_modes_back() {
    let world = World::new();
    let source = world.path("source");
    fs::create_dir_all(&source).unwrap();
    for (name, mode) in [("private", 0o600), ("public", 0o644)] {
        fs::write(source.join(name), "same").unwrap();
        fs::set_permissions(source.join(name), fs::Permissions::from_mode(mode)).unwrap();
    }
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    for verify in [None, Some("--verify")] {
        fs::remove_file(source.join("private")).unwrap();
        fs::hard_link(source.join("public"), source.join("private")).unwrap();
        let what = format!("latest:{}", source.display());
        let run = world.run(&[&["restore", &what, "--in-place"][..], verify.as_slice()].concat());
        assert_eq!(run.status, Some(0), "{run:?}");
        let mode = |name: &str| fs::metadata(source.join(name)).unwrap().mode() & 0o777;
        assert_eq!((mode("private"), mode("public")), (0o600, 0o644));
        assert_eq!(fs::read(source.join("private")).unwrap(), b"same");
    }
}

#[test]
fn a_directory_in_the_way_is_kept_if_a_pattern_may_protect_its_contents() {
    let world = World::new();
    let place = world.path("source/x");
    fs::create_dir_all(world.path("source")).unwrap();
    fs::write(&place, "file").unwrap();
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    fs::remove_file(&place).unwrap();
    fs::create_dir(&place).unwrap();
    fs::write(place.join("a.key"), "precious").unwrap();
    let what = format!("latest:{}", world.path("source").display());
    let run = world.run(&["restore", &what, "--in-place", "--delete", "--exclude", "*.key"]);
    assert!(run.status != Some(0) && run.stderr.contains("in the way"), "{run:?}");
    assert_eq!(fs::read(place.join("a.key")).unwrap(), b"precious");
    assert_eq!(world.run(&["restore", &what, "--in-place", "--delete"]).status, Some(0));
    assert_eq!(fs::read(&place).unwrap(), b"file");
}

#[test]
fn an_exclude_protects_its_matches_anywhere_and_a_mistyped_one_aborts_a_deleting_restore() {
    let world = World::new();
    let source = world.path("source");
    fs::create_dir_all(source.join("www/app/uploads")).unwrap();
    fs::write(source.join("www/app/index"), "index").unwrap();
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let (what, full) =
        (format!("latest:{}", source.display()), format!("{}/www/app/uploads", source.display()));
    let (new, stray) = (source.join("www/app/uploads/new"), source.join("www/stray"));
    let to = source.to_str().unwrap();
    for (place, pattern, protects) in [
        (&["--target", to][..], "app/uploads", true),
        (&["--target", to], "/www/app/uploads", true),
        (&["--target", to], &full, true),
        (&["--in-place"], "uploads/", true),
        (&["--in-place"], &full, true),
        (&["--in-place"], "/www/app/uploads", false),
        (&["--target", to], "app/upload", false),
    ] {
        fs::write(&new, "precious").unwrap();
        fs::write(&stray, "x").unwrap();
        let run = world.run(&[&["restore", &what, "--delete", "-e", pattern], place].concat());
        assert_eq!(run.status == Some(0), protects, "{pattern}: {run:?}");
        assert!(new.exists() && stray.exists() != protects, "{pattern}: {run:?}");
        assert!(protects || run.stderr.contains("nothing was changed"), "{run:?}");
    }
}

#[test]
fn delete_keeps_new_files_that_the_backup_would_exclude() {
    let world = World::new();
    let put = |path: &str, text: &str| {
        let path = world.path("source").join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    };
    put("site/.lifeboatignore", "*.log\n!kept.log\n");
    put("site/deep/index", "x");
    let words = ["backup", "source", "-e", "*.tmp", "--iexclude", "*.iso", "--exclude-caches"];
    let run = world.run(&[&words[..], &["--exclude-larger-than", "1k"]].concat());
    assert_eq!(run.status, Some(0), "{run:?}");
    let large = "x".repeat(2000);
    let spared =
        ["a.tmp", "b.ISO", "site/deep/c.log", "new/d.tmp", "site/large", "cache/data", "cache/CACHEDIR.TAG"];
    for path in spared {
        put(
            path,
            if path.ends_with("large") { &large } else { "Signature: 8a477f597d28d172789f06886806bc55" },
        );
    }
    put("own/.lifeboatignore", "precious");
    put("own/precious", "x");
    let gone = ["stray", "site/deep/kept.log", "new/stray", "whole/deep/stray", "own/stray"];
    gone.iter().for_each(|path| put(path, "x"));
    put("site/deep/.lifeboatignore", "scratch");
    put("site/deep/scratch/x", "x");
    for path in ["source", "source/site/deep", "source"] {
        let what = format!("latest:{}", world.path(path).display());
        let run = world.run(&["restore", &what, "--in-place", "--delete"]);
        assert_eq!(run.status, Some(0), "{run:?}");
        put("site/deep/kept.log", "x");
    }
    for path in spared.iter().chain(&["own/precious", "site/deep/index", "site/deep/scratch/x"]) {
        assert!(world.path("source").join(path).exists(), "{path} is gone");
    }
    for path in gone.iter().filter(|path| !path.ends_with("kept.log")).chain(&["whole"]) {
        assert!(!world.path("source").join(path).exists(), "{path} is still there");
    }
}

#[test]
fn a_partial_in_place_restore_keeps_hard_links_to_files_outside_it() {
    let world = World::new();
    for dir in ["source/a", "source/b", "elsewhere"] {
        fs::create_dir_all(world.path(dir)).unwrap();
    }
    let (one, other, late) = (world.path("source/a/x"), world.path("source/b/x"), world.path("elsewhere/x"));
    fs::write(&one, "before").unwrap();
    fs::hard_link(&one, &other).unwrap();
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let what = format!("latest:{}", world.path("source/a").display());
    let spoil_and_restore = || {
        fs::write(&one, "spoilt, and longer").unwrap();
        let run = world.run(&["restore", &what, "--in-place", "--yes"]);
        assert_eq!((run.status, &fs::read(&one).unwrap()[..]), (Some(0), &b"before"[..]), "{run:?}");
        run
    };
    spoil_and_restore();
    assert_eq!(fs::read(&other).unwrap(), b"before");
    assert_eq!(fs::metadata(&one).unwrap().ino(), fs::metadata(&other).unwrap().ino());
    // A hard link that is not in the snapshot keeps its contents.
    fs::hard_link(&one, &late).unwrap();
    let run = spoil_and_restore();
    assert_eq!(fs::read(&late).unwrap(), b"spoilt, and longer");
    assert!(run.stderr.contains("hard links at the target"), "{run:?}");
}

#[test]
fn a_change_that_kept_size_and_time_is_undone_and_correct_data_is_not_downloaded() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    for name in ["file", "touched"] {
        fs::write(world.path("source").join(name), "as it was").unwrap();
    }
    let path = world.path("source/file");
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let time = fs::metadata(&path).unwrap().modified().unwrap();
    fs::write(&path, "is it was").unwrap();
    fs::File::options().write(true).open(&path).unwrap().set_modified(time).unwrap();
    fs::set_permissions(world.path("source/touched"), fs::Permissions::from_mode(0o600)).unwrap();
    let what = format!("latest:{}", world.path("source").display());
    let restore = |more: &[&str]| {
        world.json(&[&["restore", &what, "--in-place", "--yes", "--json"][..], more].concat())
    };
    assert_eq!(restore(&["--overwrite", "by-time"])["files"], 0);
    assert_eq!(fs::read(&path).unwrap(), b"is it was");
    let plan = restore(&["--dry-run"]);
    assert_eq!((&plan["counts"]["update"], &plan["counts"]["unchanged"]), (&1.into(), &1.into()), "{plan}");
    assert_eq!(restore(&[])["files"], 1);
    assert_eq!(fs::read(&path).unwrap(), b"as it was");
}

#[test]
fn a_source_that_the_backup_could_not_reach_is_reported_by_the_restore() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/file"), "x").unwrap();
    assert_eq!(world.run(&["backup", "source", "unplugged/disk"]).status, Some(3));
    let run = world.run(&["restore", "latest", "--target", "all"]);
    assert_eq!(run.status, Some(3), "{run:?}");
    assert!(run.stderr.contains("unplugged/disk: the snapshot does not have it"), "{run:?}");
    assert_eq!(world.restore(&world.path("source"), "part", &[]).status, Some(0));
}

#[test]
fn delete_with_the_directory_above_as_the_target_is_refused() {
    let world = World::new();
    for name in ["source/documents", "source/photos"] {
        fs::create_dir_all(world.path(name)).unwrap();
        fs::write(world.path(name).join("file"), name).unwrap();
    }
    assert_eq!(world.run(&["backup", "source/documents"]).status, Some(0));
    let what = format!("latest:{}", world.path("source/documents").display());
    let run = world.run(&["restore", &what, "--target", "source", "--delete"]);
    assert_eq!(run.status, Some(2), "{run:?}");
    assert!(
        run.stderr.contains("everything else in it") && world.path("source/photos/file").exists(),
        "{run:?}"
    );
    let run = world.run(&["restore", &what, "--target", "source/documents", "--delete"]);
    assert_eq!(run.status, Some(0), "{run:?}");
}

#[test]
#[ignore = "system"]
fn a_full_target_keeps_no_file_that_only_looks_complete() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    for (name, seed) in [("a", 1), ("b", 2)] {
        fs::write(world.path("source").join(name), noise(12 << 20, seed)).unwrap();
    }
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let script = "mkdir disk; mount -t tmpfs -o size=20M none disk
        status=0; $1 restore \"latest:$PWD/source\" --target disk || status=$?; [ $status = 1 ]
        for name in a b; do [ ! -e disk/$name ] || cmp disk/$name source/$name; done
        mount -o remount,size=40M disk; $1 restore \"latest:$PWD/source\" --target disk; diff -r source disk";
    in_namespace(&world, script);
}

/// Names and sizes of the files in `directory`, at any depth.
fn files(directory: &std::path::Path) -> Vec<(std::path::PathBuf, u64)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory).unwrap().flatten() {
        let path = entry.path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.push((path, entry.metadata().unwrap().len()));
        }
    }
    found.sort();
    found
}

#[test]
fn a_killed_restore_resumes_with_the_same_snapshot() {
    let world = World::new();
    let data = world.path("data");
    fs::create_dir(&data).unwrap();
    (0..3000).for_each(|n| fs::write(data.join(format!("{n:04}")), noise(20_000, n)).unwrap());
    assert_eq!(world.run(&["backup", "data"]).status, Some(0));
    let (place, target) = (format!("latest:{}", data.display()), world.path("out"));
    let words = ["restore", &place, "--target", target.to_str().unwrap()];
    let interrupt = || {
        let mut child = world.command(&words).spawn().unwrap();
        wait_for("a file", Duration::from_secs(60), || {
            target.read_dir().is_ok_and(|mut all| all.next().is_some())
        });
        child.kill().unwrap();
        assert!(!child.wait().unwrap().success(), "it had ended");
    };
    interrupt();
    (0..2999).for_each(|n| fs::remove_file(data.join(format!("{n:04}"))).unwrap());
    assert_eq!(world.run(&["backup", "data"]).status, Some(0));
    let run = world.run(&words);
    assert_eq!(run.status, Some(0), "{run:?}");
    assert!(run.stderr.contains("continuing the restore of"), "{run:?}");
    assert_eq!(target.read_dir().unwrap().count(), 3000);
    // That restore has finished, so the next one uses the newest snapshot again.
    fs::remove_dir_all(&target).unwrap();
    assert_eq!(world.run(&words).status, Some(0));
    assert_eq!(target.read_dir().unwrap().count(), 1);
}

#[test]
fn a_file_that_is_missing_is_offered_from_an_older_snapshot_of_its_own_host() {
    let world = World::new();
    let (file, other) = (world.path("data/f"), world.path("data/other"));
    fs::create_dir(world.path("data")).unwrap();
    fs::write(&other, "other").unwrap();
    for (host, text) in [("alt", "old"), ("neu", "new")] {
        fs::write(&file, text).unwrap();
        assert_eq!(world.run(&["backup", "data", "--host", host]).status, Some(0));
    }
    fs::remove_file(&file).unwrap();
    assert_eq!(world.run(&["backup", "data", "--host", "neu"]).status, Some(0));
    let place = format!("latest:{}", file.display());
    let run = world.run(&["restore", &place, "--host", "neu", "--target", world.path("o").to_str().unwrap()]);
    assert_eq!(run.status, Some(2), "{run:?}");
    assert!(run.stderr.contains(" of neu") && !run.stderr.contains("alt"), "{run:?}");
}

#[test]
fn a_directory_that_delete_removes_from_a_files_way_is_listed_as_deleted() {
    let world = World::new();
    fs::create_dir(world.path("site")).unwrap();
    fs::write(world.path("site/page"), "text").unwrap();
    world.json(&["backup", "site", "--json"]);
    fs::remove_file(world.path("site/page")).unwrap();
    fs::create_dir(world.path("site/page")).unwrap();
    fs::write(world.path("site/page/work"), "new").unwrap();
    let restore = ["restore", "latest", "--in-place", "--delete", "--json"];
    assert_eq!(world.json(&[&restore[..], &["--dry-run"]].concat())["counts"]["delete"], 1);
    assert_eq!(world.json(&restore)["deleted"], 1);
    assert_eq!(fs::read(world.path("site/page")).unwrap(), b"text");
}
