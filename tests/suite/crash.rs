//! Crash safety: no acknowledged data is lost if a command is killed at any point, or if local files are corrupt.

use std::collections::BTreeSet;
use std::fs;
use std::thread;
use std::time::Duration;

use crate::kill_points::Killer;
use crate::soak;
use crate::world::{World, assert_same, files_below, make_sample, noise};

#[test]
fn a_backup_killed_at_any_time_leaves_an_intact_repository() {
    let (world, killer, mut stages) = (World::new(), Killer::new(), BTreeSet::new());
    make_sample(&world.path("source"));
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let counts = || ["packs", "index", "snapshots"].map(|kind| world.objects(kind).len());
    for at in 1.. {
        fs::write(world.path("source/new"), noise(300_000, at as u64)).unwrap();
        let before = counts();
        if !killer.kills(world.command(&["backup", "source"]), "*/repo/*", at) {
            break;
        }
        stages.extend(counts().iter().zip(before).rposition(|(now, before)| *now > before));
        let run = world.run(&["check"]);
        assert_eq!(run.status, Some(0), "at write {at}: {run:?}");
        // The next run would have more to write, and one of its writes might never be hit.
        assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    }
    assert_eq!(stages, [0, 1, 2].into(), "kills came after a pack, after a segment, and after a snapshot");
    assert_eq!(world.run(&["check", "--read-data"]).status, Some(0));
    assert_eq!(world.restore(&world.path("source"), "out", &[]).status, Some(0));
    assert_same(&world.path("source"), &world.path("out"));
}

#[test]
fn a_restore_killed_at_any_time_is_completed_by_the_next() {
    let (world, killer) = (World::new(), Killer::new());
    let (source, target) = (world.path("source"), world.path("out"));
    make_sample(&source);
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let words = ["restore", &format!("latest:{}", source.display()), "--target", "out"];
    // The sample has more than fifty files.
    for at in soak::sample(1..=50, 5) {
        assert!(killer.kills(world.command(&words), "*/out/*", at), "at write {at}");
        assert!(killer.kills(world.command(&words), "*/out/*", 1), "nothing was left to do after write {at}");
        let run = world.run(&words);
        assert_eq!(run.status, Some(0), "at write {at}: {run:?}");
        assert_same(&source, &target);
        fs::remove_dir_all(&target).unwrap();
    }
}

#[test]
fn damaged_local_files_never_make_a_snapshot_that_cannot_be_restored() {
    let world = World::new();
    make_sample(&world.path("source"));
    thread::sleep(Duration::from_millis(120));
    for _ in 0..2 {
        assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    }
    let local: Vec<_> = ["state", "cache"].iter().flat_map(|dir| files_below(&world.path(dir))).collect();
    assert!(local.len() >= 4, "{local:?}");
    let mut restores = 0;
    for path in local {
        let Ok(whole) = fs::read(&path) else { continue };
        for damage in 0..4usize {
            let mut bytes = whole.clone();
            match damage {
                0 => bytes.clear(),
                1 => bytes.truncate(bytes.len() / 2),
                _ if bytes.is_empty() => continue,
                2 => bytes[whole.len() / 3] ^= 0x10,
                _ => bytes[whole.len() - 1] ^= 0x10,
            }
            // An index run that has been merged since is recreated at its old path.
            let _ = fs::write(&path, bytes);
            let cell = format!("{} damage {damage}", path.display());
            let run = world.run(&["backup", "source"]);
            assert!(!run.stderr.contains("internal error"), "{cell}: {run:?}");
            if run.status == Some(0) {
                let _ = fs::remove_dir_all(world.path("out"));
                let _ = fs::remove_dir_all(world.path("cache"));
                let restored = world.restore(&world.path("source"), "out", &[]);
                assert_eq!(restored.status, Some(0), "{cell}: {restored:?}");
                assert_same(&world.path("source"), &world.path("out"));
                restores += 1;
            }
            let _ = fs::write(&path, &whole);
        }
    }
    assert!(restores >= 16, "only {restores} backups have succeeded");
    assert_eq!(world.run(&["check", "--read-data"]).status, Some(0));
}
