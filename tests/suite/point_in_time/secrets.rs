//! The archiver's secrets are in no data directory, and a cluster that has come without them archives again.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::point_in_time::cluster::{Cluster, ids, text};
use crate::program::finish;
use crate::servers::succeed;
use crate::world::files_below;

const PROXY_PASSWORD: &str = "hush-proxy";

/// Fails if a file below `dir` has a key of the repository, or the proxy's password.
#[track_caller]
fn expect_no_secret(dir: &Path) {
    for file in files_below(dir).iter().filter(|file| file.metadata().is_ok_and(|stat| stat.len() < 1 << 20))
    {
        let contents = String::from_utf8_lossy(&fs::read(file).unwrap_or_default()).into_owned();
        assert!(!contents.contains("signing_seed") && !contents.contains(PROXY_PASSWORD), "{file:?}");
    }
}

#[test]
#[ignore = "system"]
fn neither_a_base_backup_nor_a_standby_has_a_secret() {
    let Some(pg) = Cluster::new(None, "14d") else { return };
    let mut apply = pg.command(&["wal", "setup", "--apply"]);
    apply.env("HTTPS_PROXY", format!("http://db:{PROXY_PASSWORD}@127.0.0.1:9"));
    assert_eq!(finish(apply).status, Some(0));
    let private_file = |name: &str| fs::read_to_string(pg.dir.join("data.lifeboat").join(name)).unwrap();
    assert!(private_file("key").contains("signing_seed") && private_file("push").contains(PROXY_PASSWORD));
    pg.ends(0, &["backup", "db"]);

    let (fetched, standby) = (pg.dir.join("fetched"), pg.dir.join("standby"));
    let mut fetch = Command::new(pg.bin.join("pg_basebackup"));
    fetch.args([
        "-h",
        text(&pg.dir),
        "-U",
        "postgres",
        "--checkpoint=fast",
        "--no-sync",
        "-D",
        text(&fetched),
    ]);
    succeed(fetch);
    pg.ends(0, &["database", "restore", "main", "--standby", "--to", text(&standby)]);
    [pg.data(), fetched, standby].iter().for_each(|dir| expect_no_secret(dir));
    assert!(!pg.sql("SELECT setting FROM pg_settings").contains(PROXY_PASSWORD));
}

#[test]
#[ignore = "system"]
fn an_archiver_that_is_in_the_data_directory_or_lost_is_put_beside_it() {
    let Some(mut pg) = Cluster::new(None, "14d") else { return };
    pg.ends(0, &["backup", "db"]);
    let (inside, beside) = (pg.data().join("lifeboat"), pg.dir.join("data.lifeboat"));
    let key = fs::read(beside.join("key")).unwrap();
    for words in [&["wal", "setup", "--apply"][..], &["backup", "db"]] {
        // As 0.4.0 has installed it.
        fs::remove_dir_all(&inside).unwrap();
        fs::rename(&beside, &inside).unwrap();
        assert!(pg.ends(5, &["status"]).stdout.contains("replication"));
        pg.ends(13, &["wal", "setup"]);
        pg.ends(0, words);
        expect_no_secret(&pg.data());
        assert_eq!(fs::read(beside.join("key")).unwrap(), key);
        pg.ends(0, &["wal", "setup"]);
    }

    fs::remove_dir_all(&beside).unwrap();
    let rows = pg.write(1);
    assert!(pg.ends(5, &["status"]).stdout.contains("missing"));
    pg.ends(0, &["backup", "db"]);
    pg.archive();
    assert_eq!(pg.recover(&["--at", "latest"]).0, ids(&rows));
}
