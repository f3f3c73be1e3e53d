//! Every command reports the WAL as a recovery would find it, and a backup detects a failed archiver.

use std::fs;
use std::process::Command;

use crate::point_in_time::cluster::{Cluster, ids, text};
use crate::program::{NoSidecars, finish};

/// Runs the server's archive command, whose key cannot read the log, on the file `name`.
fn push(pg: &Cluster, name: &str) -> Option<i32> {
    let mut archiver = crate::servers::unprivileged("sh");
    archiver.args(["lifeboat/push", &format!("pg_wal/{name}")]).current_dir(pg.data());
    finish(archiver).status
}

fn damage(pg: &Cluster, name: &str) {
    let mut bytes = fs::read(pg.object(name)).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(pg.object(name), bytes).unwrap();
}

#[test]
#[ignore = "system"]
fn a_damaged_segment_is_a_gap_for_every_command_until_it_is_pushed_again_or_superseded() {
    let _bare = NoSidecars::begin();
    let Some(mut pg) = Cluster::new(None, "14d").filter(|_| crate::skip::can_confine()) else { return };
    pg.ends(0, &["backup", "db"]);
    let (mut all, _) = (pg.write(4), pg.archive());
    all.extend(pg.write(1));
    let last = pg.archive();
    damage(&pg, &last);
    pg.ends(4, &["check", "--read-data"]);
    for (status, words) in [(4, "repair"), (4, "check"), (4, "wal list"), (5, "status")] {
        let run = pg.ends(status, &words.split(' ').collect::<Vec<_>>());
        assert!(run.stdout.contains(&last) || run.stderr.contains(&last), "{words}: {run:?}");
    }
    pg.refuses(&["--at", "latest", "--dry-run"], 4, "wal push");
    assert_ne!(finish(pg.command(&["drill", "db"])).status, Some(0));

    let damaged = pg.object(&last);
    assert_eq!(push(&pg, &last), Some(0));
    assert_eq!(pg.recover(&["--at", "latest"]).0, ids(&all));
    pg.ends(0, &["repair"]);
    pg.ends(0, &["check", "--read-data"]);
    pg.ends(0, &["wal", "list"]);

    // A recovery records the damage that it finds for other commands, and a new backup gets past it.
    fs::remove_file(damaged).unwrap();
    damage(&pg, &last);
    pg.refuses(&["--at", "latest"], 4, "is damaged");
    assert!(pg.ends(4, &["check"]).stdout.contains("lifeboat backup"));
    pg.ends(0, &["backup", "db"]);
    assert_eq!(pg.recover(&["--at", "latest"]).0, ids(&all));
    assert!(pg.ends(4, &["status", "--json"]).stdout.contains("\"is_broken\":false"));
    pg.ends(0, &["backup", "db"]);
    pg.ends(0, &["forget", "--keep-last", "1"]);
    assert_eq!(
        pg.json(&["snapshots"])["snapshots"].as_array().unwrap().len(),
        3,
        "the backup after the gap stays"
    );
}

#[test]
#[ignore = "system"]
fn an_object_that_no_member_has_written_blocks_neither_archiver_nor_recovery() {
    let Some(mut pg) = Cluster::new(None, "14d") else { return };
    pg.ends(0, &["backup", "db"]);
    let (mut all, stored) = (pg.write(2), pg.archive());
    let next = format!("{}{:08X}", &stored[..16], u32::from_str_radix(&stored[16..], 16).unwrap() + 1);
    let sound = pg.object(&stored);
    for name in [&stored, &next] {
        fs::copy(&sound, sound.with_file_name(format!("{name}-{}-20-0", "f".repeat(32)))).unwrap();
    }
    all.extend(pg.write(2));
    assert_eq!(pg.archive(), next);
    assert_eq!(pg.recover(&["--at", "latest"]).0, ids(&all));
    pg.ends(0, &["wal", "list"]);
    pg.ends(0, &["repair"]);
    pg.ends(0, &["check", "--read-data"]);

    // Another server's segment is not treated as a forgery.
    let own = pg.data().join("pg_wal").join(&next);
    pg.stop();
    let mut other = fs::read(&own).unwrap();
    other[9000] ^= 1;
    fs::write(&own, other).unwrap();
    assert_eq!(push(&pg, &next), Some(1));
}

#[test]
#[ignore = "system"]
fn a_backup_detects_a_failing_archiver_and_a_failed_setup_changes_nothing() {
    let Some(mut pg) = Cluster::new(None, "14d") else { return };
    pg.ends(0, &["backup", "db"]);
    let (program, moved) = (pg.world.path("lifeboat"), pg.world.path("moved"));
    fs::rename(&program, &moved).unwrap();
    let (usual, mut backup) = (pg.command(&[]), Command::new(&moved));
    backup.args(["backup", "db"]).envs(usual.get_envs().filter_map(|(name, value)| Some((name, value?))));
    let run = finish(backup);
    assert!(run.status == Some(3) && run.stderr.contains("cannot archive"), "{run:?}");
    fs::rename(&moved, &program).unwrap();
    // The server would take a minute to start its archiver again.
    pg.stop();
    pg.start();
    pg.ends(0, &["backup", "db"]);

    let (file, repo, replica) =
        (pg.world.path("lifeboat.toml"), pg.world.path("repo"), pg.world.path("second"));
    let stores = format!(
        "[repository.r]\nurl = {repo:?}\n[[repository.r.replica]]\nname = 'second'\nurl = {replica:?}\n"
    );
    fs::write(&file, fs::read_to_string(&file).unwrap() + &stores).unwrap();
    let named = |status: i32, words: &[&str]| pg.ends(status, &[words, &["--repo", "r"]].concat());
    named(0, &["replica", "sync", "second"]);
    assert!(named(3, &["backup", "db"]).stderr.contains("does not store WAL in"));
    assert!(named(5, &["status"]).stdout.contains("does not store WAL in"));

    // The server's account may not write the new replica yet.
    let before = fs::read(pg.dir.join("data.lifeboat/lifeboat.toml")).unwrap();
    let refused = named(1, &["wal", "setup", "--apply"]);
    assert_eq!(fs::read(pg.dir.join("data.lifeboat/lifeboat.toml")).unwrap(), before);
    let advice = refused.stderr.split_once("write to the repository: ").expect(&refused.stderr).1;
    assert!(Command::new("sh").args(["-c", advice]).status().unwrap().success(), "{advice}");
    named(0, &["wal", "setup", "--apply"]);
    named(0, &["backup", "db"]);
}

#[test]
#[ignore = "system"]
fn a_server_that_was_rolled_back_is_not_mixed_with_its_lost_future() {
    let Some(mut pg) = Cluster::new(None, "14d") else { return };
    let (data, image, kept) = (pg.data(), pg.dir.join("image"), pg.write(1));
    pg.ends(0, &["backup", "db"]);
    pg.stop();
    assert!(Command::new("cp").arg("-a").args([&data, &image]).status().unwrap().success());
    pg.start();
    pg.write(25);
    pg.archive();
    pg.stop();
    fs::remove_dir_all(&data).unwrap();
    fs::rename(&image, &data).unwrap();
    pg.start();
    assert!(pg.ends(1, &["wal", "setup"]).stderr.contains("another server's WAL"));
    assert!(pg.ends(3, &["backup", "db"]).stderr.contains("another server's WAL"));
    assert!(pg.ends(5, &["status"]).stdout.contains("another server"));
    pg.refuses(&["--at", "latest"], 2, "without --at");

    // As the guide says.
    let program = |name: &str, words: &[&str]| {
        let mut command = crate::servers::unprivileged(text(&pg.bin.join(name)));
        command.args(words).current_dir(&data);
        crate::servers::succeed(command)
    };
    program("pg_ctl", &["-D.", "stop", "-W"]);
    crate::world::wait_for("the end", std::time::Duration::from_secs(120), || {
        !data.join("postmaster.pid").exists()
    });
    program("pg_resetwal", &["-l", "000000020000000000000000", "."]);
    pg.start();
    pg.ends(0, &["wal", "setup"]);
    pg.ends(0, &["backup", "db"]);
    let all = [kept, pg.write(2)].concat();
    pg.archive();
    assert_eq!(pg.recover(&["--at", "latest"]).0, ids(&all));
}

#[test]
#[ignore = "system"]
fn a_drill_reads_all_of_the_log_and_a_start_without_logging_is_a_gap() {
    let _bare = NoSidecars::begin();
    let Some(mut pg) = Cluster::new(None, "14d") else { return };
    pg.ends(0, &["backup", "db"]);
    pg.write(3);
    pg.archive();
    pg.sql("SELECT pg_create_restore_point('no commit')");
    let last = pg.archive();
    damage(&pg, &last);
    pg.refuses(&["--at", "random"], 4, "is damaged");
    damage(&pg, &last);

    pg.stop();
    let mut alone = crate::servers::unprivileged(text(&pg.bin.join("postgres")));
    alone.args([
        "--single",
        "-D",
        text(&pg.data()),
        "--wal_level=minimal",
        "--archive_mode=off",
        "--max_wal_senders=0",
    ]);
    alone.arg("postgres").stdin(std::process::Stdio::null());
    crate::servers::succeed(alone);
    pg.start();
    let all = pg.write(1);
    pg.archive();
    pg.ends(4, &["wal", "list"]);
    assert!(pg.ends(5, &["status", "--refresh"]).stdout.contains("wal_level = minimal"));
    pg.refuses(&["--at", "latest"], 4, "wal_level = minimal");
    pg.ends(0, &["backup", "db"]);
    assert_eq!(pg.recover(&["--at", "latest"]).0.last(), ids(&all).last());
}

#[test]
#[ignore = "system"]
fn changes_that_take_effect_before_their_commit_are_not_replayed_after_the_target() {
    let Some(mut pg) = Cluster::new(None, "14d") else { return };
    pg.ends(0, &["backup", "db"]);
    pg.sql("CREATE DATABASE shop");
    pg.write(1);
    let before = pg.sql("SELECT clock_timestamp()");
    pg.sql("DROP DATABASE shop");
    pg.archive();
    pg.stop();
    pg.ends(0, &["database", "restore", "main", "--at", &before, "--replace"]);
    pg.start();
    let mut in_shop = pg.psql(&pg.dir, "SELECT current_database()");
    in_shop.arg("shop");
    assert_eq!(crate::servers::succeed(in_shop), "shop");
}

#[test]
fn an_ambiguous_local_time_is_refused_by_every_option() {
    let world = crate::world::World::new();
    let twice = "2026-10-25 02:30";
    for words in
        [&["database", "restore", "main", "--at"][..], &["rescue", "--before"], &["snapshots", "--as-of"]]
    {
        let mut command = world.command(&[words, &[twice]].concat());
        command.env("TZ", "CET-1CEST,M3.5.0,M10.5.0/3");
        let run = finish(command);
        assert!(
            run.status == Some(2) && run.stderr.contains("2026-10-25T02:30:00+01:00"),
            "{words:?}: {run:?}"
        );
    }
}
