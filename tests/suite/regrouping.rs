//! `prune` regroups a history of dumps to shrink it, and every version is still restored unchanged.

use std::fs;
use std::process::Command;

use crate::cold_storage::fake::Fake;
use crate::format::{has_tools, recover};
use crate::large_repository::{ok, reads, remotely, upload};
use crate::plan::kill_at;
use crate::restoring::in_namespace;
use crate::rng::Dice;
use crate::world::{World, noise};

/// Nightly dumps of a table in which rows change and appear everywhere.
struct History {
    world: World,
    dice: Dice,
    rows: Vec<Vec<u8>>,
    /// The id of each snapshot that is kept, and its dump.
    nights: Vec<(String, Vec<u8>)>,
}

impl History {
    fn of(nights: usize) -> Self {
        let rows = noise(1_500_000, 7).chunks(100).map(<[u8]>::to_vec).collect();
        let mut history = Self { world: World::new(), dice: Dice::new(3), rows, nights: Vec::new() };
        fs::create_dir(history.world.path("source")).unwrap();
        fs::write(history.world.path("source/steady"), noise(300_000, 8)).unwrap();
        (0..nights).for_each(|_| history.add_night());
        history
    }

    fn add_night(&mut self) {
        for number in 0..150 {
            let (at, row) = (self.dice.roll(15_000) as usize, noise(90, self.dice.roll(1 << 40)));
            if number % 10 == 0 { self.rows.insert(at, row) } else { self.rows[at] = row }
        }
        fs::write(self.world.path("source/dump"), self.rows.concat()).unwrap();
        let id = self.world.json(&["backup", "source", "--json"])["snapshot"].as_str().unwrap().to_owned();
        self.nights.push((id, self.rows.concat()));
    }

    fn forget(&mut self, night: usize) {
        ok(&self.world, &format!("forget {}", self.nights.remove(night).0));
    }

    fn pack_bytes(&self) -> u64 {
        self.world.objects("packs").iter().map(|pack| pack.metadata().unwrap().len()).sum()
    }

    fn assert_intact(&self) {
        ok(&self.world, "check --read-data");
        for (id, dump) in &self.nights {
            let name = format!("{id}:{}", self.world.path("source/dump").display());
            assert!(self.world.command(&["cat", &name]).output().unwrap().stdout == *dump, "{id}");
        }
    }
}

#[test]
#[ignore = "system"]
fn a_history_shrinks_once_and_the_newest_dump_stays_where_it_is() {
    let mut history = History::of(15);
    let older = history.world.objects("packs");
    history.add_night();
    let (before, all) = (history.pack_bytes(), history.world.objects("packs"));
    for line in ["prune --no-regroup", "prune --dry-run", "prune --delete-only", "prune --max-repack 1M"] {
        ok(&history.world, line);
        assert_eq!(history.world.objects("packs"), all, "{line}");
    }
    assert_eq!(history.world.json(&["prune", "--json"])["packs_regrouped"], 15);
    assert!(history.pack_bytes() * 3 < before, "{} of {before}", history.pack_bytes());
    assert!(all.iter().all(|pack| pack.exists() || older.contains(pack)));
    history.assert_intact();

    let packs = history.world.objects("packs");
    fs::remove_dir_all(history.world.path("cache")).unwrap();
    ok(&history.world, "prune --max-unused 0%");
    assert_eq!(history.world.objects("packs"), packs);

    // Forgetting a fifth of the versions frees much less than a fifth of the space.
    [15, 0, 0, 0].into_iter().for_each(|night| history.forget(night));
    let report = history.world.json(&["prune", "--json"]);
    assert!(report["bytes_unused"].as_u64().unwrap() * 8 < history.pack_bytes(), "{report}");
    let grouped = history.pack_bytes();
    assert_eq!(history.world.json(&["prune", "--max-unused", "0%", "--json"])["bytes_unused"], 0);
    assert!(history.pack_bytes() < grouped + grouped / 32, "{} after {grouped}", history.pack_bytes());
    history.assert_intact();
    if has_tools() {
        let world = &history.world;
        recover(&world.path("repo"), &world.path("identity"), &world.path("by hand"));
        let dump = world.path("by hand").join(world.path("source/dump").strip_prefix("/").unwrap());
        assert!(fs::read(dump).unwrap() == history.nights.last().unwrap().1);
    }
}

#[test]
fn pruning_every_night_keeps_a_rolling_history_small() {
    let mut history = History::of(0);
    for night in 0..28 {
        history.add_night();
        if night >= 20 {
            history.forget(0);
        }
        ok(&history.world, "prune");
    }
    assert!(history.pack_bytes() < 9 * 1_500_000, "{}", history.pack_bytes());
    history.assert_intact();
}

#[test]
#[ignore = "system"]
fn data_without_versions_is_sampled_once_and_left_alone() {
    let (mut history, fake) = (History::of(0), Fake::new());
    for night in 0..12 {
        history.rows = noise(1_500_000, 100 + 2 * night).chunks(100).map(<[u8]>::to_vec).collect();
        history.add_night();
    }
    upload(&history.world, &fake);
    let touched = |log: &[String]| {
        let is_read = |pack: &&std::path::PathBuf| {
            let name = pack.file_name().unwrap().to_str().unwrap();
            !name.starts_with('0') && log.iter().any(|line| line.contains(name) && line.contains("range="))
        };
        assert!(reads(log, "packs") > 0 && !log.iter().any(|line| line.starts_with("PUT pre/fix/packs")));
        history.world.objects("packs").iter().filter(is_read).count()
    };
    assert_eq!([0, 1].map(|_| touched(&remotely(&history.world, &fake, "prune").1)), [3, 0]);
}

#[test]
#[ignore = "system"]
fn locked_and_cold_packs_are_left_alone() {
    let history = History::of(4);
    let keys = history
        .world
        .objects("packs")
        .into_iter()
        .map(|pack| pack.strip_prefix(history.world.path("repo")).unwrap().display().to_string());
    let keys: Vec<String> = keys.filter(|key| !key.starts_with("packs/0")).collect();
    let fakes = ["free", "locked", "cold"].map(|state| (state, Fake::locking()));
    for (state, fake) in &fakes {
        upload(&history.world, fake);
        for key in &keys {
            match *state {
                "locked" => assert_eq!(
                    fake.bucket(|bucket| bucket.retain(&format!("pre/fix/{key}"), "COMPLIANCE", 1 << 32)),
                    Some(true)
                ),
                "cold" => fake.move_to(key, "GLACIER"),
                _ => {}
            }
        }
        let (run, _) = remotely(&history.world, fake, "prune");
        assert!(
            run.stdout.contains("regrouped") == (*state == "free") && !run.stderr.contains("warning"),
            "{state}: {run:?}"
        );
    }
}

#[test]
fn a_damaged_old_pack_is_recorded_for_backups_and_blocks_no_other() {
    let mut history = History::of(1);
    let first = history.world.objects("packs").pop().unwrap();
    (0..4).for_each(|_| history.add_night());
    let (world, whole) = (&history.world, fs::read(&first).unwrap());
    fs::write(&first, [&whole[..600_000], &vec![0; 500_000], &whole[1_100_000..]].concat()).unwrap();
    let run = world.run(&["prune"]);
    assert!(
        run.status == Some(4) && run.stderr.contains(first.file_name().unwrap().to_str().unwrap()),
        "{run:?}"
    );
    assert!(run.stdout.contains("regrouped") && first.exists(), "{run:?}");

    fs::write(world.path("source/dump"), &history.nights[0].1).unwrap();
    ok(world, "backup source");
    assert_eq!(world.restore(&world.path("source"), "out", &[]).status, Some(0));
    assert!(fs::read(world.path("out/dump")).unwrap() == history.nights[0].1);
    ok(world, "prune");
    history.assert_intact();
}

#[test]
#[ignore = "system"]
fn a_run_killed_at_any_write_loses_nothing_and_the_next_finishes_the_regrouping() {
    if !crate::skip::are_there(&["strace"]) {
        return;
    }
    let history = History::of(5);
    let (world, before, mut kills) = (&history.world, history.pack_bytes(), 0);
    let shell = |script: &str| {
        assert!(
            Command::new("sh").args(["-ec", script]).current_dir(world.path("")).status().unwrap().success()
        )
    };
    shell("mkdir saved; cp -a repo state cache saved");
    for call in ["fsync", "unlinkat"] {
        for moment in 1.. {
            shell("rm -r repo state cache; cp -a saved/* .");
            if !kill_at(world, &["prune"], call, moment) {
                break;
            }
            kills += 1;
            assert!(kills < 400);
            ok(world, "check");
            ok(world, "prune");
            assert!(
                history.pack_bytes() * 3 < before * 2,
                "{call} {moment}: {} of {before}",
                history.pack_bytes()
            );
            history.assert_intact();
        }
    }
    assert!(kills >= 15, "{kills}");
}

#[test]
fn packs_from_before_a_rotation_stay_for_the_keys_of_that_time() {
    let mut history = History::of(3);
    let before = history.world.objects("packs");
    ok(&history.world, "key rotate");
    (0..4).for_each(|_| history.add_night());
    assert_eq!(history.world.json(&["prune", "--json"])["packs_regrouped"], 3);
    assert!(before.iter().all(|pack| pack.exists()));
    history.assert_intact();
}

#[test]
#[ignore = "system"]
fn a_disk_without_room_for_both_layouts_keeps_the_old_one() {
    let history = History::of(6);
    let script = r#"mv repo saved; mkdir repo; mount -t tmpfs -o size=40m none repo; cp -a saved/. repo
        mount -o remount,size=$(($(du -sk repo | cut -f1) + 1000))k repo
        $1 prune 2>said; grep 'not have enough space' said; diff -r saved/packs repo/packs; test -s repo/tmp/reserve
        mount -o remount,size=400m repo
        $1 prune | grep regrouped; $1 check --read-data"#;
    in_namespace(&history.world, script);
}
