//! Splitting the reading of packs among checks: over time, and between machines.

use std::fs;

use serde_json::Value;

use crate::program::NoSidecars;
use crate::world::{World, make_sample, noise};

fn world() -> World {
    let world = World::new();
    make_sample(&world.path("source"));
    for number in 0..6 {
        fs::write(world.path("source/changes"), noise(200_000, 50 + number)).unwrap();
        assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    }
    world
}

fn read(document: &Value) -> u64 {
    document["counts"]["packs_read"].as_u64().unwrap()
}

#[test]
fn a_check_reads_only_packs_that_were_not_read_recently() {
    let world = world();
    let nothing = world.run(&["check", "--max-time", "0s", "--json"]);
    assert_eq!(nothing.status, Some(3), "{nothing:?}");
    let nothing: Value = serde_json::from_str(&nothing.stdout).unwrap();
    let packs = nothing["coverage"]["packs"].as_u64().unwrap();
    assert!(read(&nothing) == 0 && packs > 6 && nothing["coverage"]["never_read"] == packs, "{nothing}");
    let part = world.json(&["check", "--read-data-subset", "1/2", "--json"]);
    assert!(read(&part) > 0 && read(&part) < packs, "{part}");
    // Another machine, without any local state.
    fs::remove_dir_all(world.path("state")).unwrap();
    fs::remove_dir_all(world.path("cache")).unwrap();
    let rest = world.json(&["check", "--max-age", "30d", "--json"]);
    assert_eq!(read(&part) + read(&rest), packs, "{rest}");
    assert_eq!(read(&world.json(&["check", "--max-age", "30d", "--json"])), 0);
    fs::write(world.path("source/changes"), noise(200_000, 1)).unwrap();
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let overdue = world.run(&["check", "--max-age", "30d", "--max-time", "0s"]);
    assert!(overdue.status == Some(5) && overdue.stdout.contains("overdue"), "{overdue:?}");
    let new = world.json(&["check", "--max-age", "30d", "--json"]);
    assert!((1..4).contains(&read(&new)), "{new}");
}

#[test]
fn shards_read_everything_once_and_a_merge_says_whether_all_have() {
    let world = world();
    let mut all = 0;
    for shard in ["1/3", "2/3"] {
        all += read(&world.json(&["check", "--shard", shard, "--json"]));
    }
    let early = world.run(&["check", "--merge", "--max-age", "1d"]);
    let last = read(&world.json(&["check", "--shard", "3/3", "--json"]));
    // Packs have random names, so in one run of a hundred the last shard is empty.
    let is_incomplete = early.status == Some(5) && early.stdout.contains("never completely read");
    assert_eq!(is_incomplete, last > 0, "{early:?}");
    all += last;
    let merged = world.json(&["check", "--merge", "--max-age", "1d", "--json"]);
    assert_eq!((read(&merged), merged["coverage"]["packs"].as_u64()), (0, Some(all)));
    assert_eq!(world.objects("evidence/checks/verified").len(), 1, "one list in the place of three");
    for wrong in ["0/3", "4/3", "a/b", "3"] {
        assert_eq!(world.run(&["check", "--shard", wrong]).status, Some(2), "{wrong}");
    }
    assert_eq!(world.run(&["check", "--merge"]).status, Some(2));
}

#[test]
fn damage_that_a_shard_finds_is_in_the_merged_verdict_and_not_recorded_as_verified() {
    let _bare = NoSidecars::begin();
    let world = world();
    let packs = world.objects("packs");
    let damaged = &packs[packs.len() - 1];
    let whole = fs::read(damaged).unwrap();
    let mut bytes = whole.clone();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(damaged, bytes).unwrap();
    let mut found = 0;
    for shard in ["1/2", "2/2"] {
        found += usize::from(world.run(&["check", "--shard", shard]).status == Some(4));
    }
    assert_eq!(found, 1, "the shard that has it");
    let merged = world.run(&["check", "--merge", "--max-age", "1d"]);
    let name = damaged.file_name().unwrap().to_str().unwrap();
    assert!(merged.status == Some(4) && merged.stdout.contains(name), "{merged:?}");
    fs::write(damaged, whole).unwrap();
    let mended = world.json(&["check", "--max-age", "1d", "--json"]);
    assert_eq!(read(&mended), 1, "only the one that nobody has vouched for");
    assert_eq!(world.run(&["check", "--merge", "--max-age", "1d"]).status, Some(0));
}
