//! A cluster spans several directories. Each is backed up and restored, and no other directory is touched.

use std::fs;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::process::Command;

use crate::cache::with_mount;
use crate::point_in_time::cluster::{Cluster, LEDGER, ids, programs, text};
use crate::program::finish;
use crate::servers::{directory, succeed};
use crate::skip::{are_there, has_root};
use crate::world::{World, files_below};

/// Runs one seed of the soak test with the programs that `variable` points to.
fn run_generated_cluster(variable: Option<&str>, seeds: &str) {
    let Some(bin) =
        programs(variable).filter(|_| has_root() && are_there(&["python3", "ssh-keygen", "runuser"]))
    else {
        return;
    };
    let world = World::new();
    let mut ledger = Command::new("python3");
    ledger.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/benches/ledger.py")).args([
        "--seeds",
        seeds,
        "--copies=2",
    ]);
    ledger.args(["--lifeboat", env!("CARGO_BIN_EXE_lifeboat"), "--bin", text(&bin)]);
    let said = succeed({
        ledger.arg("--work").arg(directory(&world.path("work")));
        ledger
    });
    assert!(said.contains(", recoveries: 3"), "{said}");
}

#[test]
#[ignore = "system"]
fn a_generated_cluster_is_restored_to_match_its_ledger() {
    run_generated_cluster(None, "4");
}

#[test]
#[ignore = "system"]
fn a_generated_cluster_of_postgres_12_is_restored() {
    run_generated_cluster(Some("LIFEBOAT_TEST_POSTGRES_12"), "12");
}

#[test]
#[ignore = "system"]
fn a_generated_cluster_of_postgres_18_is_restored() {
    run_generated_cluster(Some("LIFEBOAT_TEST_POSTGRES_18"), "1");
}

/// A cluster with a table of 8 MB that nothing changes, in the tablespace `cold`.
fn with_tablespace() -> Option<Cluster> {
    let pg = Cluster::new(None, "14d")?;
    pg.sql(&format!("CREATE TABLESPACE cold LOCATION '{}'", text(&directory(&pg.dir.join("cold")))));
    pg.sql("CREATE TABLE still TABLESPACE cold AS SELECT n, md5(n::text) FROM generate_series(1, 120000) n");
    pg.sql("VACUUM FREEZE still");
    pg.sql("CHECKPOINT");
    Some(pg)
}

#[test]
#[ignore = "system"]
fn only_changed_data_is_read_and_written_and_a_damaged_page_is_reported() {
    let Some(mut pg) = with_tablespace() else { return };
    let read = |pg: &Cluster| pg.json(&["backup", "db"])["read_bytes"].as_u64().unwrap();
    let (first, all) = (read(&pg), pg.write(3));
    pg.ends(0, &["prune"]);
    let later = read(&pg);
    assert!(first > 30 << 20 && later < first / 4, "{first} {later}");

    let file = pg.data().join(pg.sql("SELECT pg_relation_filepath('still')"));
    let before = fs::metadata(&file).unwrap();
    pg.write(2);
    pg.archive();
    pg.stop();
    pg.ends(0, &["database", "restore", "main", "--at", &all[1].1, "--replace", "--delta"]);
    let after = fs::metadata(&file).unwrap();
    assert_eq!((before.ino(), before.modified().unwrap()), (after.ino(), after.modified().unwrap()));
    pg.start();
    assert_eq!(pg.sql(LEDGER), "0\n1");

    fs::File::options().write(true).open(&file).unwrap().write_all_at(b"rot", 5 * 8192 + 4000).unwrap();
    for _ in 0..2 {
        assert!(pg.ends(3, &["backup", "db"]).stderr.contains("(block 5)"));
    }
    pg.stop();
    fs::File::options().write(true).open(&file).unwrap().set_modified(before.modified().unwrap()).unwrap();
    pg.ends(0, &["database", "restore", "main", "--at", &all[1].1, "--timeline=1", "--replace", "--delta"]);
    pg.start();
    assert_eq!(pg.sql("SELECT count(*) FROM still"), "120000");
}

#[test]
#[ignore = "system"]
fn switching_from_tar_to_files_is_not_a_mass_change_and_includes_no_lifeboat_directory() {
    let Some(mut pg) = Cluster::new(None, "14d") else { return };
    let (config, cache) = (pg.world.path("lifeboat.toml"), pg.data().join("own-cache"));
    let job = fs::read_to_string(&config).unwrap();
    fs::write(&config, format!("{job}options = ['--max-rate=1000M']\n")).unwrap();
    pg.ends(0, &["backup", "db"]);
    fs::write(&config, job).unwrap();
    let mut backup = pg.command(&["backup", "db"]);
    backup.env("LIFEBOAT_CACHE_DIR", &cache);
    let run = finish(backup);
    assert!(run.status == Some(0) && !run.stderr.contains("replaced"), "{run:?}");
    assert!(!pg.ends(0, &["snapshots"]).stdout.contains("mass change"));
    let saved = pg.ends(0, &["ls", "--recursive", "latest:/.lifeboat/databases/main/data"]).stdout;
    assert!(!files_below(&cache).is_empty() && saved.contains("PG_VERSION"));
    assert!(!saved.contains("own-cache/"), "{saved}");

    pg.write(1);
    pg.sql("ALTER TABLE ledger SET UNLOGGED");
    pg.archive();
    let (rows, report) = pg.recover(&["--at=latest"]);
    assert!(rows.is_empty() && report.to_string().contains("are empty too"), "{report}");
}

#[test]
#[ignore = "system"]
fn a_delta_deletes_later_files_beyond_a_mount_point_too() {
    let Some(mut pg) = Cluster::new(None, "14d") else { return };
    let (base, moved) = (pg.data().join("base"), pg.dir.join("base"));
    pg.stop();
    fs::rename(&base, &moved).unwrap();
    with_mount(&base, "size=200m", || {
        let mut copy = Command::new("cp");
        copy.arg("-aT").args([&moved, &base]);
        succeed(copy);
        pg.start();
        pg.ends(0, &["backup", "db"]);
        let all = pg.write(2);
        pg.sql("CREATE TABLE later AS SELECT 1");
        let later = pg.data().join(pg.sql("SELECT pg_relation_filepath('later')"));
        pg.archive();
        pg.stop();
        assert!(later.exists());
        pg.ends(0, &["database", "restore", "main", "--at", &all[0].1, "--replace", "--delta"]);
        assert!(!later.exists());
        pg.start();
        assert_eq!(pg.sql(LEDGER), "0");
        pg.stop();
    });
}

#[test]
#[ignore = "system"]
fn a_directory_that_contains_the_repository_is_not_replaced() {
    let Some(pg) = Cluster::new(None, "14d") else { return };
    pg.ends(0, &["backup", "db"]);
    let run =
        pg.ends(2, &["database", "restore", "main", "--replace", "--to", text(pg.dir.parent().unwrap())]);
    assert!(run.stderr.contains("whose contents are replaced"), "{run:?}");
}

#[test]
#[ignore = "system"]
fn a_copy_uses_none_of_the_originals_directories() {
    let Some(mut pg) = with_tablespace() else { return };
    pg.ends(0, &["backup", "db"]);
    pg.sql(&format!("CREATE TABLESPACE late LOCATION '{}'", text(&directory(&pg.dir.join("late")))));
    let all = pg.write(2);
    pg.archive();
    pg.stop();
    let (cold, late) = (pg.dir.join("cold"), pg.dir.join("late"));
    let map = |from: &str, to: &std::path::Path| format!("--map={from}={}", text(to));
    pg.refuses(&["--at=latest", "--replace", &map("cold", &cold)], 2, "a place of the original");
    pg.refuses(&["--at=latest", "--replace", &map(text(&late), &late)], 2, "a place of the original");
    pg.refuses(&["--at=latest", &map("pg_wal", &pg.data().join("pg_wal"))], 2, "a place of the original");
    pg.refuses(&["--at=latest", &map("warm", &pg.dir.join("x"))], 2, "it has cold, pg_wal");
    pg.ends(2, &["database", "restore", "main", "--at=latest", "--to", text(&pg.data().join("inner"))]);

    fs::create_dir_all(pg.dir.join("copy/lost+found")).unwrap();
    assert_eq!(pg.recover(&["--at=latest", &map("cold", &pg.dir.join("other-disk"))]).0, ids(&all));
    assert!(!files_below(&pg.dir.join("other-disk")).is_empty());
}

#[test]
#[ignore = "system"]
fn a_replacement_that_is_killed_among_its_moves_is_undone_by_the_next() {
    let Some(mut pg) = with_tablespace().filter(|_| are_there(&["strace"])) else { return };
    pg.ends(0, &["backup", "db"]);
    let all = pg.write(3);
    pg.archive();
    pg.stop();
    let (data, words) = (pg.data(), ["database", "restore", "main", "--at", &all[0].1, "--replace"]);
    // Kill it while files are moved out of the data directory, and while they are moved in.
    for moved in [data.join("pg_xact"), pg.dir.join("data.lifeboat-restore/global")] {
        let (usual, mut killed) = (pg.command(&words), Command::new("strace"));
        killed
            .args([
                "-f",
                "-o/dev/null",
                "--seccomp-bpf",
                "-etrace=/^rename",
                "-einject=/^rename:signal=KILL",
                "-P",
            ])
            .arg(moved);
        killed
            .arg(usual.get_program())
            .args(words)
            .envs(usual.get_envs().filter_map(|(name, value)| Some((name, value?))));
        assert_ne!(finish(killed).status, Some(0));
        assert!(!data.join("PG_VERSION").exists(), "no server starts on a mixture");
        let refused = pg.ends(1, &words[..5]);
        assert!(refused.stderr.contains("it holds a cluster"), "{refused:?}");
        pg.start();
        assert_eq!(pg.sql("SELECT (SELECT count(*) FROM ledger), count(*) FROM still"), "3|120000");
        pg.stop();
    }
    pg.ends(0, &words);
    pg.start();
    assert_eq!(pg.sql("SELECT (SELECT count(*) FROM ledger), count(*) FROM still"), "1|120000");
}

#[test]
#[ignore = "system"]
fn a_copy_does_not_start_the_scheduler_that_the_original_runs() {
    let Some(mut pg) = Cluster::new(None, "14d") else { return };
    if !pg.bin.join("../lib/pg_cron.so").exists() {
        return crate::skip::skip("pg_cron is not installed");
    }
    pg.sql("ALTER SYSTEM SET shared_preload_libraries = pg_cron");
    pg.stop();
    pg.start();
    pg.ends(0, &["backup", "db"]);
    let (copy, socket) = (pg.dir.join("then"), directory(&pg.world.path("copy")));
    pg.ends(0, &["database", "restore", "main", "--at", "latest", "--to", text(&copy)]);
    let _copy = pg.serve(&copy, &socket);
    let schedulers = "SELECT count(*) FROM pg_stat_activity WHERE backend_type LIKE 'pg_cron%'";
    succeed(pg.psql(&socket, "SELECT pg_sleep(1)"));
    assert_eq!([pg.sql(schedulers), succeed(pg.psql(&socket, schedulers))], ["1", "0"]);
}
