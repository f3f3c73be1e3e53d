//! PostgreSQL is recovered to a point in time with exactly the rows of that moment, or not at all.
//!
//! The oracle is the server's own record of when each transaction committed. `locations` also runs a few of the
//! generated clusters of benches/ledger.py.

mod cluster;
mod faults;
mod locations;
mod secrets;
mod stock;

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime};

use crate::point_in_time::cluster::{Cluster, LEDGER, ids, text};
use crate::program::{NoSidecars, finish};
use crate::world::{files_below, this_machine};

#[test]
#[ignore = "system"]
fn every_kind_of_target_is_reached_exactly_on_both_sides_of_a_fork() {
    let Some(mut pg) = Cluster::new(None, "14d") else { return };
    let early = pg.write(2);
    pg.ends(0, &["backup", "db"]);
    let mut first = [early.clone(), pg.write(5)].concat();
    let position = pg.sql("SELECT pg_current_wal_lsn()");
    first.extend(pg.write(2));
    pg.sql("SELECT pg_create_restore_point('before_upgrade')");
    pg.ends(0, &["backup", "db"]);
    // The store is unavailable, and the archiver is killed with the server.
    fs::rename(pg.world.path("repo"), pg.world.path("away")).unwrap();
    first.extend(pg.write(12));
    pg.stop();
    expect_lag(&pg);
    fs::rename(pg.world.path("away"), pg.world.path("repo")).unwrap();
    pg.start();
    pg.archive();

    let (rows, report) = pg.recover(&["--at", &first[4].1]);
    assert_eq!(rows, ids(&first[..5]), "a transaction of the very time belongs to it");
    let xid = pg.sql("SELECT xmin FROM ledger WHERE id = 4");
    assert_eq!(report["recovery"]["last_transaction"]["xid"].to_string(), xid, "{report}");
    assert_eq!(pg.recover(&["--at", &position]).0, ids(&first[..7]));
    assert_eq!(pg.recover(&["--at", "before_upgrade"]).0, ids(&first[..9]));
    pg.refuses(&["--at", &early[0].1], 2, "earliest recovery point is");
    assert_eq!(pg.recover(&["--at", &first[20].1]).0, ids(&first), "its segment was closed after it");
    let unarchived = pg.sql("SELECT now()");
    pg.refuses(&["--at", &unarchived], 2, "--at latest");
    pg.refuses(&["--at", "before_lunch"], 2, "\"before_upgrade\"");

    // The original is recovered in place, and continues archiving on a new timeline.
    let in_place = ["database", "restore", "main", "--at", &first[12].1, "--replace"];
    assert!(pg.ends(1, &in_place).stderr.contains("a server is running"));
    pg.stop();
    assert!(pg.ends(1, &in_place[..5]).stderr.contains("--replace"));
    pg.ends(0, &in_place);
    assert!(pg.dir.join("data.replaced-1/PG_VERSION").exists());
    pg.start();
    assert_eq!(pg.sql(LEDGER).lines().count(), 13);
    let second = pg.write(7);
    assert!(pg.archive().starts_with("00000002"));

    assert_eq!(pg.recover(&["--at", &second[3].1]).0, ids(first[..13].iter().chain(&second[..4])));
    assert_eq!(
        pg.recover(&["--at", &first[17].1]).0,
        ids(&first[..18]),
        "the abandoned timeline was in use then"
    );
    assert_eq!(pg.recover(&["--at", "latest"]).0, ids(first[..13].iter().chain(&second)));
    pg.refuses(&["--at", &unarchived], 2, "--timeline 1");
    let last = pg.json(&["database", "restore", "main", "--at", "latest", "--timeline", "1", "--dry-run"]);
    assert_eq!(last["recovery"]["timeline"], 1);
    let listed = pg.json(&["wal", "list"]);
    assert_eq!((&listed["logs"][0]["timeline"], &listed["logs"][0]["bases"]), (&2.into(), &2.into()));
    pg.ends(0, &["check", "--read-data"]);
}

/// Asserts that pending segments are shown without the repository, and raise an alarm once they are old.
fn expect_lag(pg: &Cluster) {
    let log = &pg.json(&["status"])["logs"][0];
    assert!(log["waiting"].as_u64() > Some(1) && log["from"].is_array(), "{log}");
    age(&pg.data().join("pg_wal/archive_status"));
    assert!(pg.ends(5, &["status"]).stdout.contains("the WAL of main is"));
    let metrics = pg.ends(0, &["monitor", "prometheus"]).stdout;
    assert!(metrics.contains("lifeboat_wal_lag_seconds{") && metrics.contains("kind=\"wal\""), "{metrics}");
    pg.ends(2, &["monitor", "nagios"]);
}

/// Runs `wal fetch` as the server would, and returns its status.
fn fetch(pg: &Cluster, name: &str, more: &[&str]) -> i32 {
    let to = pg.dir.join("fetched");
    let mut command = pg.command(&[&["wal", "fetch", name, text(&to)], more].concat());
    command.current_dir(pg.data());
    finish(command).status.unwrap()
}

/// Makes the files below `dir` look as if they had been written a while ago.
fn age(dir: &Path) {
    for path in files_below(dir) {
        fs::File::open(path).unwrap().set_modified(SystemTime::now() - Duration::from_secs(3600)).unwrap();
    }
}

#[test]
#[ignore = "system"]
fn only_the_real_end_of_the_log_is_reported_as_its_end() {
    let _bare = NoSidecars::begin();
    let Some(mut pg) = Cluster::new(None, "14d") else { return };
    pg.ends(0, &["backup", "db"]);
    let (before, _) = (pg.write(3), pg.archive());
    let (_, middle) = (pg.write(2), pg.archive());
    let (_, last) = (pg.write(2), pg.archive());
    pg.stop();
    let (object, own) = (pg.object(&middle), pg.data().join("pg_wal").join(&middle));
    let (stored, original) = (fs::read(&object).unwrap(), fs::read(&own).unwrap());

    pg.ends(0, &["wal", "push", text(&own), "--alone"]);
    assert_eq!(fs::read(&object).unwrap(), stored, "the same segment twice changes nothing");
    let other = pg.dir.join(&middle);
    fs::write(&other, [&original[..9000], b"x", &original[9001..]].concat()).unwrap();
    assert!(pg.ends(1, &["wal", "push", text(&other)]).stderr.contains("different contents"));
    fs::write(&other, &original[..9000]).unwrap();
    pg.ends(2, &["wal", "push", text(&other)]);

    assert_eq!(fetch(&pg, &middle, &[]), 0);
    assert_eq!(fs::read(pg.dir.join("fetched")).unwrap(), original);
    assert_eq!(fetch(&pg, &last, &["--identity", "/nowhere"]), 0, "it was fetched ahead");
    assert_eq!(fetch(&pg, "000000010000000100000000", &[]), 1);
    assert_eq!(fetch(&pg, "00000002.history", &[]), 1);
    for wrong in [&["--identity", "/nowhere"][..], &["--repo", "/nowhere"], &["--typo"], &["--system", "7"]] {
        assert_eq!(fetch(&pg, "000000010000000100000000", wrong), 200, "{wrong:?}");
    }

    let mut damaged = stored.clone();
    damaged[stored.len() / 2] ^= 1;
    fs::write(&object, damaged).unwrap();
    assert_eq!(fetch(&pg, &middle, &[]), 200);
    pg.refuses(&["--at", "latest"], 4, "is damaged");
    assert!(pg.ends(4, &["check", "--read-data"]).stdout.contains(&middle));
    fs::copy(pg.object(&last), &object).unwrap();
    pg.refuses(&["--at", "latest"], 4, "it was written as");

    fs::remove_file(&object).unwrap();
    age(&pg.world.path("repo/wal"));
    assert_eq!(fetch(&pg, &middle, &[]), 200);
    assert!(pg.ends(4, &["check"]).stdout.contains(&middle));
    assert!(pg.ends(4, &["wal", "list"]).stdout.contains(&middle));
    assert!(pg.ends(5, &["status", "--refresh"]).stdout.contains(&middle));
    let refused = pg.refuses(&["--at", "latest"], 4, &middle).stderr;
    let position = refused.split_once("`--at ").unwrap().1.split_once('`').unwrap().0;
    assert_eq!(pg.recover(&["--at", position]).0, ids(&before), "the advice leads up to the gap");

    // The holder of a removed key may have written anything.
    fs::write(&object, stored).unwrap();
    let keys = pg.json(&["key", "list"]).to_string();
    let slot = keys.split('"').find(|word| word.starts_with("writer-")).unwrap();
    pg.ends(0, &["key", "remove", slot]);
    pg.refuses(&["--at", "latest"], 2, "--trusted");
    pg.json(&["database", "restore", "main", "--at", "latest", "--trusted", "--dry-run"]);
    let mut archiver = Command::new("sh");
    archiver.args(["lifeboat/push", "--check"]).current_dir(pg.data());
    assert_eq!(finish(archiver).status, Some(12));
}

#[test]
#[ignore = "system"]
fn retention_rotation_and_copies_keep_the_window() {
    let Some(mut pg) = Cluster::new(None, "14d") else { return };
    pg.ends(0, &["backup", "db"]);
    let (mut all, old) = (pg.write(4), pg.archive());
    pg.ends(0, &["key", "rotate"]);
    pg.ends(0, &["backup", "db"]);
    all.extend(pg.write(4));
    pg.archive();
    pg.ends(0, &["forget", "--keep-last", "1", "--prune"]);
    assert_eq!(pg.recover(&["--at", &all[1].1]).0, ids(&all[..2]), "the window outranks the policy");

    let identity = pg.world.path("identity");
    let identity = engine::base::secret::SecretText::new(fs::read_to_string(identity).unwrap());
    let recipient = engine::crypto::x25519::Identity::parse(&identity).unwrap().to_recipient().to_string();
    pg.ends(0, &["init", "--repo", "./offsite", "--recipient", &recipient]);
    assert_ne!(pg.json(&["copy", "--to", "./offsite"])["log_files"], 0);
    assert_eq!(pg.json(&["copy", "--to", "./offsite"])["log_files"], 0);
    assert_eq!(pg.recover(&["--at", &all[5].1, "--repo", "./offsite"]).0, ids(&all[..6]));

    // If the window has passed by the next backup, the first backup and its log are deleted.
    let file = pg.world.path("lifeboat.toml");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("14d", "1s")).unwrap();
    pg.ends(0, &["backup", "db"]);
    let (object, foreseen) = (pg.object(&old), pg.json(&["prune", "--dry-run"]));
    assert!(object.exists() && foreseen["log_files_deleted"] != 0, "{foreseen}");
    assert_eq!(pg.json(&["prune"])["log_files_deleted"], foreseen["log_files_deleted"]);
    assert!(!object.exists());
    age(&pg.world.path("repo/wal"));
    pg.ends(0, &["check"]);
    pg.refuses(&["--at", &all[1].1], 2, "the WAL begins after");
    assert_eq!(pg.recover(&["--at", "latest"]).0, ids(&all));
}

#[test]
#[ignore = "system"]
fn drills_plans_and_rescues_replay_the_log() {
    let Some(mut pg) = Cluster::new(None, "14d").filter(|_| crate::skip::can_confine()) else { return };
    // A server that applied this setting would not start.
    pg.sql("ALTER SYSTEM SET shared_preload_libraries = 'of_the_lost_machine'");
    pg.ends(0, &["backup", "db"]);
    let all = pg.write(8);
    let last = pg.archive();
    let drill = pg.ends(0, &["drill", "db", "--json"]);
    assert!(drill.stdout.contains("main was recovered to "), "{drill:?}");
    assert!(pg.object(&last).exists() && !format!("{:?}", pg.world.objects("wal")).contains("history"));
    let forget_library = |data: &Path| fs::write(data.join("postgresql.auto.conf"), "").unwrap();

    let to = pg.dir.join("planned");
    let plan = format!(
        "schema = 'lifeboat.plan-file/1'\nname = 'back'\n[target]\nkind = 'running-system'\n\
         [component.main]\nkind = 'databases'\nat = '{}'\nto = '{}'\n",
        all[2].1,
        text(&to)
    );
    fs::write(pg.world.path("back.toml"), plan).unwrap();
    let built = pg.json(&["plan", "build", "back.toml"]);
    pg.ends(0, &["plan", "apply", built["id"].as_str().unwrap(), "--confirm", &this_machine()]);
    forget_library(&to);
    assert_eq!(pg.ledger_in(&to), ids(&all[..3]));

    let root = crate::servers::directory(&pg.world.path("new"));
    pg.ends(0, &["rescue", "--target", text(&root), "--confirm", &this_machine()]);
    let rescued = root.join(pg.data().strip_prefix("/").unwrap());
    forget_library(&rescued);
    assert_eq!(pg.ledger_in(&rescued), ids(&all));
}

#[test]
#[ignore = "system"]
fn the_runbook_rolls_a_server_back_to_before_the_damage() {
    let Some(mut pg) = Cluster::new(None, "14d") else { return };
    let (file, people) = (pg.world.path("lifeboat.toml"), "channels = 'nobody'\n");
    let channel = "[channel.nobody]\ntype = 'command'\nprogram = ['sh', '-c', 'cat > /dev/null']\n";
    let more = format!("{channel}[contact.oncall]\n{people}[contact.management]\n{people}");
    fs::write(&file, fs::read_to_string(&file).unwrap() + &more).unwrap();
    pg.ends(0, &["backup", "db"]);
    let all = pg.write(3);
    pg.sql("DROP TABLE ledger");
    pg.archive();
    pg.ends(0, &["runbook", "init", "database-corruption"]);
    let at = format!("--input=at={}", all[2].1);
    let inputs = ["--input=database=postgres", "--input=job=db", "--input=snapshot=latest", &at];
    pg.ends(13, &[&["runbook", "run", "database-corruption", "--no-wait"][..], &inputs].concat());
    for (verb, step) in [("ack", "tell"), ("approve", "agree"), ("ack", "stop")] {
        if step == "stop" {
            pg.stop();
        }
        pg.ends(0, &["runbook", verb, "latest", step]);
        pg.ends(13, &["runbook", "resume", "latest", "--no-wait"]);
    }
    pg.start();
    assert_eq!(pg.sql(LEDGER), "0\n1\n2");
}

#[test]
#[ignore = "system"]
fn a_log_that_never_reached_the_repository_is_not_silently_skipped() {
    let Some(mut pg) = Cluster::new(None, "14d") else { return };
    pg.ends(0, &["backup", "db"]);
    let all = pg.write(1);
    pg.archive();
    pg.sql("ALTER SYSTEM SET archive_command = '/bin/true'");
    pg.stop();
    pg.start();
    let (all, dropped) = ([all, pg.write(1)].concat(), pg.archive());
    pg.ends(13, &["wal", "setup"]);
    assert!(pg.ends(5, &["status", "--refresh"]).stdout.contains(&dropped));
    let replace = ["database", "restore", "main", "--at", "latest", "--replace"];
    assert!(pg.ends(2, &replace).stderr.contains(&dropped));
    pg.ends(0, &["wal", "push", text(&pg.data().join("pg_wal").join(&dropped))]);
    assert_eq!(pg.recover(&["--at", "latest"]).0, ids(&all));
    pg.ends(3, &["backup", "db"]);
}

fn recovers_with(variable: &str) {
    let Some(mut pg) = Cluster::new(Some(variable), "14d") else { return };
    let early = pg.write(1);
    pg.ends(0, &["backup", "db"]);
    let all = [early, pg.write(8)].concat();
    pg.archive();
    assert_eq!(pg.recover(&[]).0, ids(&all[..1]), "without --at it is the backup itself");
    assert_eq!(pg.recover(&["--at", &all[6].1]).0, ids(&all[..7]));
}

#[test]
#[ignore = "system"]
fn postgres_12_is_restored_and_recovered() {
    recovers_with("LIFEBOAT_TEST_POSTGRES_12");
}

#[test]
#[ignore = "system"]
fn postgres_18_is_restored_and_recovered() {
    recovers_with("LIFEBOAT_TEST_POSTGRES_18");
}
