//! A check that did not run is not reported as passed, and an empty selection is explained.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;

use crate::program::Run;
use crate::world::{World, files_below, noise};

/// A repository with one snapshot of the directory `source`, which has `names`.
fn with_files(names: &[&[u8]]) -> World {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    for (seed, name) in (1..).zip(names) {
        fs::write(world.path("source").join(OsStr::from_bytes(name)), noise(100_000, seed)).unwrap();
    }
    expect(&world.run(&["backup", "source", "--host", "web1", "--tag", "daily"]), 0, "");
    world
}

#[track_caller]
pub fn expect(run: &Run, status: i32, words: &str) {
    assert!(
        run.status == Some(status) && [&run.stdout, &run.stderr].iter().any(|said| said.contains(words)),
        "{run:?}"
    );
}

#[test]
fn a_small_percentage_finds_damage_in_the_only_data_pack() {
    let world = with_files(&[b"one", b"two"]);
    let packs = world.objects("packs");
    let pack = packs.iter().max_by_key(|pack| pack.metadata().unwrap().len()).unwrap();
    let mut bytes = fs::read(pack).unwrap();
    bytes[50_000..150_000].fill(0);
    fs::remove_file(pack).unwrap();
    fs::write(pack, bytes).unwrap();
    expect(&world.run(&["check", "--read-data-subset", "2.5%"]), 4, "DAMAGED");
}

#[test]
fn a_check_with_legitimately_no_packs_to_read_passes_and_says_so() {
    let world = with_files(&[b"one"]);
    let all = world.json(&["check", "--read-data", "--json"]);
    assert_eq!((&all["checks"][0]["result"], &all["unchecked"]), (&"passed".into(), &serde_json::json!([])));
    expect(&world.run(&["check", "--max-age", "1d"]), 0, "no pack is due");
    let parts = ["1/1000", "2/1000", "3/1000"].map(|part| world.run(&["check", "--read-data-subset", part]));
    assert!(
        parts.iter().any(|run| run.status == Some(0) && run.stdout.contains("has no pack to read")),
        "{parts:?}"
    );
}

#[test]
fn a_first_snapshot_without_files_and_an_exception_without_effect_are_warned_of() {
    let world = World::new();
    fs::create_dir_all(world.path("source/2024")).unwrap();
    fs::write(world.path("source/2024/a.jpg"), "photo").unwrap();
    let none = world.run(&["backup", "source", "--exclude", "*", "--exclude", "!*.jpg"]);
    expect(&none, 0, "add `!*/`");
    expect(&none, 0, "the snapshot has no file");
    expect(&world.run(&["backup", "source"]), 0, "");
    expect(&world.run(&["backup", "source", "--exclude", "*.jpg"]), 0, "the snapshot has no file");
    let photos =
        world.run(&["backup", "source/2024/..", "--host", "other", "-e", "*", "-e", "!*/", "-e", "!*.jpg"]);
    assert!(photos.status == Some(0) && !photos.stderr.contains("warning"), "{photos:?}");
}

#[test]
fn an_empty_selection_reports_the_filter_that_emptied_it() {
    let world = with_files(&[b"one"]);
    for (line, status, words) in [
        (
            "snapshots --host web2 --tag daily",
            0,
            "no snapshot matches --host web2; there are snapshots of web1",
        ),
        ("snapshots --host web1 --tag weekly", 0, "no snapshot matches --tag weekly;"),
        ("find one --job mail", 0, "no snapshot matches --job mail;"),
        ("find one --larger 1G", 0, "for one --larger 1"),
        ("history source/one --path /elsewhere", 2, "no snapshot matches --path /elsewhere;"),
        ("growth --until 2001-01-01", 2, "--until 2001-01-01"),
        ("ls 2001-01-01", 2, "2001-01-01: no snapshot is that old"),
        ("restore latest --target out --exclude source", 2, "excluded by source"),
        ("drill --fleet", 2, "not covered by --fleet"),
        ("rescue --target out --before 2001-01-01", 2, "no snapshot matches --before 2001-01-01"),
    ] {
        let run = world.run(&Vec::from_iter(line.split(' ')));
        expect(&run, status, words);
        assert!(!run.stderr.contains("no snapshots"), "{line}: {run:?}");
    }
}

#[test]
fn a_name_as_it_is_listed_matches_its_file_in_every_option() {
    let names: [&[u8]; 6] =
        [b"scan [2].pdf", b"report [2023-01].pdf", b"{a}", b"back\\slash", b"two\nlines", b"B\xfcro"];
    let world = with_files(&names);
    let listed = world.run(&["ls", &format!("latest:{}", world.path("source").display())]).stdout;
    let first = world.json(&["snapshots", "--json"])["snapshots"][0]["id"].as_str().unwrap().to_owned();
    for (number, name) in names.into_iter().enumerate() {
        let printed = engine::text::escape::bytes(name);
        assert!(listed.contains(&printed), "{listed}");
        expect(&world.run(&["find", &printed]), 0, &format!("/source/{printed}"));
        let restored = |snapshot: &str, option: &[&str]| {
            let target = format!("out-{number}-{}", option.concat().len());
            expect(&world.run(&[&["restore", snapshot, "--target", &target], option].concat()), 0, "");
            let found = files_below(&world.path(target));
            (found.len(), found.iter().any(|path| path.ends_with(OsStr::from_bytes(name))))
        };
        assert_eq!(restored(&first, &["-I", &printed]), (1, true), "{printed}");
        assert_eq!(restored(&first, &["--exclude", &printed]), (5, false), "{printed}");
        let without = world.json(&["backup", "source", "--exclude", &printed, "--json"]);
        assert_eq!(restored(without["snapshot"].as_str().unwrap(), &[]), (5, false), "{printed}");
    }
}
