//! With the minimum memory limit, backups create the same snapshots and restores produce the same trees.

use std::fs;
use std::path::{Path, PathBuf};

use engine::pack::padding::padded_len;

use crate::format::{has_tools, recover};
use crate::restoring::in_namespace;
use crate::world::{World, assert_same, files_below, make_sample, noise};

const MINIMUM_MEMORY: [&str; 2] = ["--memory-limit", "64M"];

/// Creates one directory with more entries than are ever kept decoded, or fit into an in-memory table.
fn make_wide(source: &Path) {
    make_sample(source);
    for number in 0..20_000u64 {
        let path = source.join(format!("entry-{number:05}"));
        match number % 1000 {
            0 => make_sample(&path),
            1 => std::os::unix::fs::symlink(format!("entry-{}", number * 7), path).unwrap(),
            2 => fs::hard_link(source.join("small-1"), path).unwrap(),
            _ => fs::write(path, noise(number as usize % 90, number)).unwrap(),
        }
    }
    let lines: String =
        (0..400_000).map(|number| format!("{number}\t{}\t{:20}\n", number / 999, "")).collect();
    fs::write(source.join("entry-10000.log"), lines).unwrap();
}

fn back_up(world: &World, more: &[&str]) -> serde_json::Value {
    world.json(&[&["backup", "source", "--json"], more].concat())
}

#[test]
#[ignore = "system"]
fn a_wide_directory_is_saved_and_restored_alike_with_little_memory_and_with_much() {
    let world = World::new();
    let source = world.path("source");
    make_wide(&source);
    back_up(&world, &MINIMUM_MEMORY);
    // The trees are the same and are split at the same points. Only the source's parent directories may be new.
    assert!(back_up(&world, &["--force"])["new_bytes"].as_u64().unwrap() < 2000);
    assert_eq!(world.restore(&source, "out", &MINIMUM_MEMORY).status, Some(0));
    assert_same(&source, &world.path("out"));

    for number in (5..20_000).step_by(1717) {
        fs::remove_file(source.join(format!("entry-{number:05}"))).unwrap();
        fs::write(source.join(format!("entry-{:05}", number + 1)), "changed").unwrap();
        fs::write(source.join(format!("entry-{number:05}.new")), "new").unwrap();
    }
    let planned = world.run(&["backup", "source", "--dry-run"]).stdout;
    assert_eq!(planned.lines().filter(|line| line.starts_with("new")).count(), 12, "{planned}");
    assert_eq!(back_up(&world, &MINIMUM_MEMORY)["files_new"], 12);
    let run = world.restore(&source, "out", &[&MINIMUM_MEMORY[..], &["--delete", "--verify"]].concat());
    assert_eq!(run.status, Some(0), "{run:?}");
    assert_same(&source, &world.path("out"));

    fs::remove_dir_all(world.path("cache")).unwrap();
    assert_eq!(world.run(&[&["check", "--read-data"], &MINIMUM_MEMORY[..]].concat()).status, Some(0));
    if has_tools() {
        recover(&world.path("repo"), &world.path("identity"), &world.path("by hand"));
        assert_same(&source, &world.path("by hand").join(source.strip_prefix("/").unwrap()));
    }
}

#[test]
fn packs_buffered_in_memory_are_as_large_as_the_limit_allows_and_all_are_padded() {
    // With a bandwidth limit, a directory is treated as a remote store.
    for (more, sizes) in [(&[][..], 24 << 20..35 << 20), (&["--limit-upload", "10G"], 1 << 20..5 << 20)] {
        let world = World::new();
        fs::create_dir(world.path("source")).unwrap();
        fs::write(world.path("source/noise"), noise(40 << 20, 3)).unwrap();
        back_up(&world, &[&MINIMUM_MEMORY, more].concat());
        let size = |pack: &PathBuf| pack.metadata().unwrap().len();
        let packs: Vec<u64> = world.objects("packs").iter().map(size).collect();
        assert!(sizes.contains(packs.iter().max().unwrap()), "{packs:?}");
        for plain in packs.iter().map(|sealed| sealed - 184 - (sealed - 184).div_ceil(65_552) * 16) {
            assert_eq!(padded_len(plain), plain);
        }
        assert!(files_below(&world.path("repo/tmp")).iter().all(|file| file.ends_with("reserve")));
        let limits = [&MINIMUM_MEMORY[..], &["--limit-download", "10G"]].concat();
        assert_eq!(world.restore(&world.path("source"), "out", &limits).status, Some(0));
        assert_same(&world.path("source"), &world.path("out"));
    }
}

#[test]
fn a_limit_that_cannot_be_met_is_reported() {
    let world = World::new();
    for (limit, is_reported) in [("64M", true), ("1G", false)] {
        // Deriving a key from a passphrase takes 64 MiB alone.
        let mut command = world.sandbox.command(&["init", "--repo", limit, "--memory-limit", limit]);
        command.env("LIFEBOAT_PASSPHRASE", "correct horse battery staple");
        let run = crate::program::finish(command);
        assert_eq!((run.status, run.stderr.contains("was exceeded")), (Some(0), is_reported), "{run:?}");
    }
}

#[test]
#[ignore = "system"]
fn a_container_that_shows_its_limit_only_in_meminfo_gets_small_packs() {
    let world = World::new();
    fs::write(world.path("noise"), noise(20 << 20, 3)).unwrap();
    let script = "echo 'MemTotal:   262144 kB' > meminfo; mount --bind meminfo /proc/meminfo
        $1 backup noise --limit-upload 10G";
    if in_namespace(&world, script) {
        let packs = world.objects("packs");
        assert!(packs.len() > 4 && packs.iter().all(|pack| pack.metadata().unwrap().len() < 5 << 20));
    }
}
