//! Data that belongs to another program or repository is reported and left untouched.

use std::fs;
use std::path::{Path, PathBuf};

use engine::crypto::x25519::Identity;

use crate::world::{World, files_below, noise};

fn contents(place: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    files_below(place).into_iter().map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

/// A repository with a snapshot and an exported key, and foreign locations, each with its description in messages.
fn foreign_locations() -> (World, Vec<(String, &'static str)>) {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/file"), "text").unwrap();
    for words in [&["backup", "source"][..], &["key", "export", "--output", "export"]] {
        assert_eq!(world.run(words).status, Some(0));
    }
    let of_restic =
        ["keys", "index", "snapshots", "data/ab"].map(|folder| format!("{folder}/{}", "ab".repeat(32)));
    let layouts: [(&str, Vec<&str>, &[u8]); 6] = [
        ("of restic", of_restic.iter().map(String::as_str).chain(["config"]).collect(), &noise(155, 1)),
        ("of restic", of_restic.iter().map(String::as_str).collect(), b"its config is lost"),
        ("of borg", vec!["config", "README", "data/0/1"], b"[repository]\nversion = 1\n"),
        ("of borg", vec!["config/readme", "config/id", "keys/repokey"], b"borg 2"),
        ("of kopia", vec!["kopia.repository.f", "kopia.blobcfg.f", "p/0a1/b2.f"], b"{}"),
        ("is not lifeboat's", vec!["config", "keys/id_ed25519"], b"Host *\n"),
    ];
    let mut places = Vec::new();
    for (number, (called, names, body)) in layouts.into_iter().enumerate() {
        let place = world.path(format!("place{number}"));
        for path in names.iter().map(|name| place.join(name)) {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, body).unwrap();
        }
        places.push((place.display().to_string(), called));
    }
    (world, places)
}

#[test]
fn no_command_mistakes_another_programs_repository_for_a_damaged_or_empty_one() {
    let (world, places) = foreign_locations();
    let recipient = Identity::generate().to_recipient().to_string();
    for (place, called) in &places {
        let before = contents(Path::new(place));
        for words in [
            &["snapshots", "--repo", place][..],
            &["backup", "source", "--repo", place],
            &["repair", "--repo", place, "--identity", "export"],
            &["init", "--repo", place, "--recipient", &recipient],
            &["copy", "--to", place],
            &["bootstrap", place],
            &["key", "list", "--repo", place],
        ] {
            let run = world.run(words);
            assert!(matches!(run.status, Some(2 | 10)), "{words:?} {run:?}");
            let is_named =
                run.stderr.contains(called) || run.stderr.contains("is not empty: it contains config");
            assert!(is_named && !run.stderr.contains("lifeboat repair"), "{words:?} {run:?}");
            assert!(contents(Path::new(place)) == before, "{words:?} {run:?}");
        }
    }
}

#[test]
fn nothing_is_written_to_a_replica_that_contains_foreign_data() {
    let (world, mut places) = foreign_locations();
    let other = World::new();
    fs::remove_file(other.path("repo/config")).unwrap();
    places.push((other.path("repo").display().to_string(), "another repository"));
    for (place, called) in &places {
        let config = format!(
            "[repository.main]\nurl = {:?}\n[[repository.main.replica]]\nname = \"two\"\nurl = {place:?}\n",
            world.path("repo")
        );
        fs::write(world.path("lifeboat.toml"), config).unwrap();
        let run =
            |words: &[&str]| world.run(&[words, &["--config", "lifeboat.toml", "--repo", "main"]].concat());
        let before = contents(Path::new(place));
        let sync = run(&["replica", "sync", "two"]);
        assert!(sync.status == Some(6) && sync.stderr.contains(called), "{place}: {sync:?}");
        for words in [&["repair"][..], &["replica", "sync", "--deep"], &["backup", "source"]] {
            assert_ne!(run(words).status, Some(0), "{place}: {words:?}");
        }
        assert!(contents(Path::new(place)) == before, "{place}");
    }
}

#[test]
fn the_exported_key_of_one_repository_writes_no_config_for_another() {
    let ((world, _), (other, _)) = (foreign_locations(), foreign_locations());
    ["config", "keys/config.spare"]
        .iter()
        .for_each(|name| fs::remove_file(other.path("repo").join(name)).unwrap());
    let before = contents(&other.path("repo"));
    let run = world.run(&["repair", "--repo", other.path("repo").to_str().unwrap(), "--identity", "export"]);
    assert!(run.status == Some(12) && run.stderr.contains("another repository"), "{run:?}");
    assert!(contents(&other.path("repo")) == before);
}
