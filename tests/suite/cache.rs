//! The local cache is never authoritative: a lost or corrupt cache or state directory costs only time.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::process::Command;

use engine::base::ids::SegmentName;
use engine::index::run::IndexRun;

use crate::program::{NoSidecars, Run, finish};
use crate::world::{World, assert_same, files_below, make_sample, noise};

fn backed_up() -> World {
    let world = World::new();
    make_sample(&world.path("source"));
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    world
}

fn assert_restores(world: &World, what: &str) -> Run {
    let _ = fs::remove_dir_all(world.path("out"));
    let run = world.restore(&world.path("source"), "out", &[]);
    assert_eq!(run.status, Some(0), "{what}: {run:?}");
    assert_same(&world.path("source"), &world.path("out"));
    run
}

fn copy(from: &Path, to: &Path) {
    let _ = fs::remove_dir_all(to);
    assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}

fn flip(bytes: &mut [u8], percent: usize) {
    let at = bytes.len() * percent / 100;
    bytes[at] ^= 1;
}

/// Damages the bytes of a file.
type Corruption = fn(&mut Vec<u8>);

#[test]
fn corruption_anywhere_in_the_cache_or_state_is_repaired_automatically() {
    let world = backed_up();
    let places = ["cache", "state"].map(|name| world.path(name));
    places.iter().for_each(|place| copy(place, &place.with_extension("good")));
    let harms: [(&str, Corruption); 6] = [
        ("flipped early", |bytes| flip(bytes, 5)),
        ("flipped in the middle", |bytes| flip(bytes, 50)),
        ("flipped late", |bytes| flip(bytes, 90)),
        ("zeroed", |bytes| bytes.fill(0)),
        ("emptied", |bytes| bytes.clear()),
        ("cut off", |bytes| bytes.truncate(bytes.len() / 2)),
    ];
    for (name, harm) in harms {
        for words in [&["check"][..], &["ls", "latest"], &["backup", "source"]] {
            places.iter().for_each(|place| copy(&place.with_extension("good"), place));
            for path in files_below(&world.path("cache")).into_iter().chain(files_below(&world.path("state")))
            {
                let mut bytes = fs::read(&path).unwrap();
                // The pin is a trust anchor, so a change to it must be reported.
                if !bytes.is_empty() && !path.to_str().unwrap().contains("/known/") {
                    harm(&mut bytes);
                    fs::write(&path, bytes).unwrap();
                }
            }
            let run = world.run(words);
            assert_eq!(run.status, Some(0), "{name} {words:?}: {run:?}");
            assert_restores(&world, name);
        }
    }
}

#[test]
fn packs_are_read_through_their_own_directories_if_no_index_segment_is_left() {
    let world = backed_up();
    fs::remove_dir_all(world.path("repo/index")).unwrap();
    for is_cold in [false, true] {
        if is_cold {
            fs::remove_dir_all(world.path("cache")).unwrap();
        }
        let run = assert_restores(&world, "no segment");
        assert!(run.stderr.contains("the index in the repository lacks"), "{run:?}");
        let run = world.run(&["check"]);
        assert_eq!(run.status, Some(4), "{run:?}");
        assert!(run.stdout.contains("packs that snapshots need are not in the index"), "{run:?}");
        assert!(!run.stdout.contains("harmless"), "{run:?}");
    }
    let run = world.run(&["check", "--read-data"]);
    assert_eq!(run.status, Some(4), "{run:?}");
    assert!(run.stdout.contains("are in the index again"), "{run:?}");
    let run = world.run(&["check"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    fs::remove_dir_all(world.path("cache")).unwrap();
    assert_eq!(assert_restores(&world, "mended").stderr, "");
    // A backup relies only on data that every client can find.
    let report = world.json(&["backup", "source", "--force", "--json"]);
    assert_eq!(report["new_bytes"].as_u64().unwrap() >> 20, 0, "{report}");
}

#[test]
fn a_damaged_segment_is_reported_even_by_a_host_that_has_it_cached() {
    let world = backed_up();
    let segment = &world.objects("index")[0];
    let mut bytes = fs::read(segment).unwrap();
    flip(&mut bytes, 50);
    fs::write(segment, bytes).unwrap();
    for _ in 0..2 {
        let run = world.run(&["check"]);
        assert_eq!(run.status, Some(4), "{run:?}");
        assert!(run.stdout.contains("lifeboat repair"), "{run:?}");
    }
    assert_eq!(world.run(&["repair"]).status, Some(0));
    let run = world.run(&["check"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    fs::remove_dir_all(world.path("cache")).unwrap();
    assert_eq!(assert_restores(&world, "mended").stderr, "");
}

/// The local index files, each with the segments that it was built from.
fn runs(world: &World) -> Vec<(PathBuf, Vec<SegmentName>)> {
    let mut files = files_below(&world.path("cache"));
    files.retain(|path| path.extension().is_some_and(|extension| extension == "run"));
    let sources = |path: &PathBuf| IndexRun::open(path).unwrap().sources.iter().map(|one| one.name).collect();
    files.into_iter().map(|path| (path.clone(), sources(&path))).collect()
}

#[test]
fn a_missing_segment_evicts_only_an_index_file_built_from_it_alone() {
    let world = backed_up();
    for number in 0..12 {
        fs::write(world.path("source").join(format!("more-{number}")), noise(70_000, 100 + number)).unwrap();
        assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    }
    let before = runs(&world);
    assert!(before.len() <= 9, "they are merged: {before:?}");
    let vanish =
        |segment: &SegmentName| fs::remove_file(world.path(format!("repo/index/{segment}"))).unwrap();
    let left = |gone: &dyn Fn(&[SegmentName]) -> bool| {
        let stay = before.iter().filter(|(_, sources)| !gone(sources));
        assert!(stay.clone().all(|(path, _)| path.exists()), "{before:?}");
        stay.count()
    };
    // The file was built from several segments. The others are still valid, so the file stays.
    let merged = before.iter().find(|(_, sources)| sources.len() > 1).unwrap();
    vanish(&merged.1[0]);
    assert_restores(&world, "one of several");
    assert_eq!(left(&|_| false), before.len());
    // The file was built from this segment alone, so nothing in the repository backs it any more.
    let alone = before.iter().find(|(_, sources)| sources.len() == 1).unwrap();
    vanish(&alone.1[0]);
    assert_restores(&world, "the only one");
    assert_eq!(left(&|sources| sources == alone.1), before.len() - 1);
    assert!(!alone.0.exists());
}

/// Runs `work` while a file system with `options` is mounted on `place`. Returns `false` if it cannot be mounted.
pub fn with_mount(place: &Path, options: &str, work: impl FnOnce()) -> bool {
    fs::create_dir_all(place).unwrap();
    let mounted = Command::new("mount").args(["-t", "tmpfs", "-o", options, "none"]).arg(place).output();
    if !mounted.is_ok_and(|done| done.status.success()) {
        return false;
    }
    let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(work));
    let unmounted = Command::new("umount").arg("-l").arg(place).status();
    result.unwrap();
    unmounted.unwrap().success()
}

#[test]
#[ignore = "system"]
fn every_command_works_where_neither_cache_nor_state_can_be_used() {
    let world = backed_up();
    let place = world.path("place");
    let look = |what: &str| {
        for words in [
            &["backup", "source"][..],
            &["restore", "latest", "--target", "out"],
            &["ls", "latest"],
            &["snapshots"],
            &["check", "--read-data"],
        ] {
            let _ = fs::remove_dir_all(world.path("out"));
            let mut command = world.command(words);
            command
                .env("LIFEBOAT_CACHE_DIR", place.join("cache"))
                .env("LIFEBOAT_STATE_DIR", place.join("state"));
            let run = finish(command);
            assert_eq!(run.status, Some(0), "{what}, {words:?}: {run:?}");
            // One for each of the two directories.
            let others = run.stderr.matches("warning: not running as root").count();
            assert!(run.stderr.matches("warning:").count() - others <= 2, "{what}, {words:?}: {run:?}");
        }
    };
    fs::write(&place, "a file").unwrap();
    look("a file in its place");
    fs::remove_file(&place).unwrap();
    let mut is_mounted = with_mount(&place, "ro", || look("read-only"));
    is_mounted &= with_mount(&place, "size=4k", || {
        let _ = fs::write(place.join("filler"), noise(8192, 1));
        look("full");
    });
    is_mounted &= with_mount(&place, "size=64k", || look("nearly full"));
    if !is_mounted {
        crate::skip::skip("a tmpfs cannot be mounted");
    }
}

#[test]
fn an_explicitly_specified_directory_keeps_its_mode() {
    let world = backed_up();
    let open = world.path("open");
    fs::create_dir(&open).unwrap();
    fs::set_permissions(&open, fs::Permissions::from_mode(0o1777)).unwrap();
    let mut command = world.command(&["backup", "source"]);
    command.env("LIFEBOAT_CACHE_DIR", &open).env("LIFEBOAT_STATE_DIR", &open);
    let run = finish(command);
    assert_eq!((run.status, run.stderr.as_str()), (Some(0), ""), "{run:?}");
    assert_eq!(fs::metadata(&open).unwrap().mode() & 0o7777, 0o1777);
    for entry in fs::read_dir(&open).unwrap() {
        assert_eq!(entry.unwrap().metadata().unwrap().mode() & 0o077, 0);
    }
}

#[test]
fn data_that_check_found_damaged_is_stored_again_by_the_next_backup() {
    let _bare = NoSidecars::begin();
    let world = backed_up();
    let pack =
        world.objects("packs").into_iter().max_by_key(|path| fs::metadata(path).unwrap().len()).unwrap();
    let mut bytes = fs::read(&pack).unwrap();
    flip(&mut bytes, 50);
    fs::write(&pack, bytes).unwrap();
    let run = world.run(&["check", "--read-data"]);
    assert_eq!(run.status, Some(4), "{run:?}");
    // A check that reads no data does not forget the known damage.
    assert_eq!(world.run(&["check"]).status, Some(4));
    // Another machine knows about the damage too.
    ["cache", "state"].iter().for_each(|name| fs::remove_dir_all(world.path(name)).unwrap());
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    assert_restores(&world, "stored again");
    for words in [&["check", "--read-data"][..], &["check"]] {
        let run = world.run(words);
        assert_eq!(run.status, Some(0), "{run:?}");
    }
}

#[test]
fn accepted_damage_is_not_a_failure_until_the_acceptance_is_revoked() {
    let world = backed_up();
    let pack =
        world.objects("packs").into_iter().max_by_key(|path| fs::metadata(path).unwrap().len()).unwrap();
    fs::remove_file(&pack).unwrap();
    let key = pack.strip_prefix(world.path("repo")).unwrap().to_str().unwrap().to_owned();
    assert_eq!(world.run(&["check"]).status, Some(4));
    let run = world.run(&["check", "--accept", "packs/00/nothing"]);
    assert_eq!(run.status, Some(4), "{run:?}");
    assert!(run.stderr.contains("nothing is wrong with packs/00/nothing"), "{run:?}");
    assert_eq!(world.run(&["repair"]).status, Some(4), "nothing can replace it");
    assert_eq!(world.run(&["check", "--accept", &key]).status, Some(0));
    assert_eq!(world.run(&["check", "--accept", "packs/00/nothing"]).status, Some(2));
    assert_eq!(world.run(&["repair"]).status, Some(0), "accepted");
    fs::remove_dir_all(world.path("state")).unwrap();
    assert_eq!(world.run(&["check"]).status, Some(0));
    assert_eq!(world.run(&["check", "--accept", "none"]).status, Some(4));
}

#[test]
fn accepted_damage_does_not_hide_later_damage_of_another_kind() {
    let _bare = NoSidecars::begin();
    let world = backed_up();
    let mut keys = Vec::new();
    for n in 0..2 {
        fs::write(world.path("source/later"), n.to_string()).unwrap();
        let report = world.json(&["backup", "source", "--json"]);
        let (host, id) = (report["host"].as_str().unwrap(), report["snapshot"].as_str().unwrap());
        keys.push(format!("snapshots/{host}/{id}"));
    }
    fs::remove_file(world.path("repo").join(&keys[0])).unwrap();
    assert_eq!(world.run(&["check"]).status, Some(4));
    assert_eq!(world.run(&["check", "--accept", &keys[1]]).status, Some(0), "the gap before it");
    assert_eq!(world.run(&["check"]).status, Some(0));
    fs::write(world.path("repo").join(&keys[1]), "").unwrap();
    let run = world.run(&["check"]);
    assert_eq!(run.status, Some(4), "{run:?}");
    assert!(run.stdout.contains(&keys[1]), "{run:?}");
}

#[test]
fn accepted_damage_does_not_hide_more_damage_of_the_same_kind() {
    let _bare = NoSidecars::begin();
    let world = backed_up();
    let mut keys = Vec::new();
    for n in 0..5 {
        fs::write(world.path("source/later"), n.to_string()).unwrap();
        let report = world.json(&["backup", "source", "--json"]);
        let (host, id) = (report["host"].as_str().unwrap(), report["snapshot"].as_str().unwrap());
        keys.push(format!("snapshots/{host}/{id}"));
    }
    let lose = |key: &str| fs::remove_file(world.path("repo").join(key)).unwrap();
    lose(&keys[2]);
    assert_eq!(world.run(&["check", "--accept", &keys[3]]).status, Some(0), "the gap before it");
    assert_eq!(world.run(&["check"]).status, Some(0));
    // The gap grows, and nothing else follows the snapshot that is lost now.
    lose(&keys[1]);
    let run = world.run(&["check"]);
    assert!(run.status == Some(4) && run.stdout.contains(keys[1].rsplit('/').next().unwrap()), "{run:?}");
    assert_eq!(world.run(&["check", "--accept", &keys[3]]).status, Some(0));
    assert_eq!(world.run(&["check"]).status, Some(0));
}

#[test]
fn losing_data_that_was_stored_again_after_an_accepted_loss_is_reported() {
    let world = backed_up();
    let largest = || {
        let size = |path: &PathBuf| fs::metadata(path).unwrap().len();
        let pack = world.objects("packs").into_iter().max_by_key(size).unwrap();
        fs::remove_file(&pack).unwrap();
        pack.strip_prefix(world.path("repo")).unwrap().to_str().unwrap().to_owned()
    };
    let first = largest();
    assert_eq!(world.run(&["check", "--accept", &first]).status, Some(0));
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    assert_eq!(world.run(&["check"]).status, Some(0));
    let second = largest();
    let run = world.run(&["check"]);
    assert!(run.status == Some(4) && run.stdout.contains(&format!("damage {second}")), "{run:?}");
}

#[test]
fn an_accepted_pack_stays_accepted_when_it_is_read_and_alarms_when_more_of_it_is_damaged() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/file"), noise(6 << 20, 1)).unwrap();
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let pack =
        world.objects("packs").into_iter().max_by_key(|path| fs::metadata(path).unwrap().len()).unwrap();
    let key = pack.strip_prefix(world.path("repo")).unwrap().to_str().unwrap().to_owned();
    let damage = |at: usize| {
        let mut body = fs::read(&pack).unwrap();
        body[at] ^= 1;
        fs::write(&pack, body).unwrap();
    };
    damage(1 << 20);
    assert_eq!(world.run(&["check", "--read-data"]).status, Some(4));
    assert_eq!(world.run(&["check", "--accept", &key]).status, Some(0));
    for words in [&["check", "--read-data"][..], &["check"]] {
        let run = world.run(words);
        assert_eq!(run.status, Some(0), "{words:?} {run:?}");
    }
    damage(5 << 20);
    assert_eq!(world.run(&["check", "--read-data"]).status, Some(4));
    assert_eq!(world.run(&["check"]).status, Some(4));
}

#[test]
fn a_repository_that_was_rolled_back_is_an_alarm_until_somebody_acknowledges_it() {
    let world = backed_up();
    copy(&world.path("repo"), &world.path("older"));
    fs::write(world.path("source/later"), "later").unwrap();
    let report = world.json(&["backup", "source", "--json"]);
    let host = report["host"].as_str().unwrap();
    let key = format!("snapshots/{host}/{}", report["snapshot"].as_str().unwrap());
    copy(&world.path("older"), &world.path("repo"));
    for words in [
        &["restore", "latest", "--target", "out"][..],
        &["snapshots"],
        &["ls", "latest"],
        &["backup", "source"],
        &["backup", "source"],
        &["snapshots"],
        &["check"],
    ] {
        let run = world.run(words);
        assert_eq!(run.status, Some(4), "{words:?}: {run:?}");
        assert!(run.stderr.contains(&format!("has lost {key}")), "{words:?}: {run:?}");
    }
    let run = world.run(&["check", "--accept", &key]);
    assert_eq!(run.status, Some(0), "{run:?}");
    for words in [&["snapshots"][..], &["backup", "source"], &["check"]] {
        let run = world.run(words);
        assert_eq!(run.status, Some(0), "{words:?}: {run:?}");
        assert!(!run.stderr.contains("has lost"), "{run:?}");
    }
}
