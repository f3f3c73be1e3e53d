//! Point-in-time recovery of MySQL and MariaDB against real servers, and what their dumps must get right. The generated
//! servers are those of benches/binlog_ledger.py.

pub mod dumps;
mod stores;
mod topology;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::databases::{MARIADB_PROGRAMS, configure, mariadb_install, mariadb_with, run, text};
use crate::program::{Run, finish};
use crate::servers::{Server, directory, succeed};
use crate::skip::{are_there, has_root, tool};
use crate::world::{World, files_below};

/// A job with one MariaDB.
struct Shop {
    server: Server,
    world: World,
}

fn client(programs: &Path, socket: &Path) -> Command {
    let mut command =
        Command::new(programs.join(if programs.join("mariadb").exists() { "mariadb" } else { "mysql" }));
    command.args(["--no-defaults", "-uroot", "-NB", "-S"]).arg(socket);
    command
}

impl Shop {
    fn with(options: &[&str], keys: &str) -> Option<Self> {
        let world = (are_there(MARIADB_PROGRAMS) && has_root()).then(World::new)?;
        let server = mariadb_with(&mariadb_install(&world.path("one")), options);
        let shop = Self { server, world };
        shop.configure(keys);
        shop.ask("CREATE DATABASE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY); INSERT INTO shop.orders VALUES (1)");
        Some(shop)
    }

    fn archived(keys: &str) -> Option<Self> {
        Self::with(&["--log-bin=log", "--sync-binlog=1"], &format!("point_in_time = '14d'\n{keys}"))
    }

    fn socket(&self) -> PathBuf {
        self.server.dir.join("s")
    }

    fn configure(&self, keys: &str) {
        let user = if keys.contains("user =") { "" } else { "user = 'root'" };
        configure(&self.world, &format!("engine = 'mariadb'\nsocket = {:?}\n{user}\n{keys}", self.socket()));
    }

    fn ask(&self, sql: &str) -> String {
        let mut command = client(Path::new("/usr/bin"), &self.socket());
        command.args(["-e", sql]);
        succeed(command).trim().to_owned()
    }

    #[track_caller]
    fn run(&self, line: &str, status: i32) -> Run {
        let done = run(&self.world, &line.split(' ').collect::<Vec<_>>());
        assert_eq!(done.status, Some(status), "{line}: {done:?}");
        done
    }

    /// Gives the job a new server in the time zone `zone`, and returns the former one.
    fn move_to_zone(&mut self, zone: &str) -> Server {
        let dir = mariadb_install(&self.world.path("two"));
        let mut command = Command::new("/usr/sbin/mariadbd");
        command.env("TZ", zone).args([
            "--no-defaults",
            "--user=nobody",
            "--skip-networking",
            "--log-bin=log",
        ]);
        command.args([format!("--datadir={}/data", text(&dir)), format!("--socket={}/s", text(&dir))]);
        let ping = || {
            let mut ping = client(Path::new("/usr/bin"), &dir.join("s"));
            ping.args(["-e", "DO 1"]);
            ping
        };
        let other = std::mem::replace(&mut self.server, Server::start(&dir, command, ping));
        self.configure("point_in_time = '14d'");
        other
    }

    /// The last object that holds a file of the log.
    fn last_file(&self) -> PathBuf {
        let mut files = files_below(&self.world.path("repo/wal"));
        files.retain(|path| !text(path).contains("quiet"));
        files.sort();
        files.pop().unwrap()
    }
}

#[test]
#[ignore = "system"]
fn a_dropped_table_is_found_in_the_log_and_recovered_from_just_before() {
    let keys = "point_in_time = '14d'\nexclude = ['other']\noptions = ['--ignore-table=shop.cache']";
    let Some(shop) = Shop::with(
        &["--log-bin=log", "--sync-binlog=1", "--log-bin-compress", "--log-bin-compress-min-len=10"],
        keys,
    ) else {
        return;
    };
    shop.ask(
        "CREATE DATABASE other; CREATE TABLE other.t (n INT); CREATE PROCEDURE other.p() DO 1; CREATE TABLE shop.cache (n INT);
        CREATE VIEW shop.cached AS SELECT n FROM shop.cache",
    );
    shop.run("wal setup", 0);
    shop.run("backup db", 0);
    shop.ask(
        "INSERT INTO shop.orders VALUES (2); INSERT INTO other.t VALUES (1); DROP PROCEDURE other.p;
        ALTER TABLE other.t ADD id INT AUTO_INCREMENT PRIMARY KEY; INSERT INTO shop.cache VALUES (5);
        SET PASSWORD = PASSWORD('new'); SET PASSWORD = PASSWORD(''); DROP TABLE shop.orders; CREATE TABLE shop.later (n INT)",
    );
    let shown: serde_json::Value =
        serde_json::from_str(&shop.run("wal show main --grep ORDERS --json", 0).stdout).unwrap();
    let before = shown["transactions"][1]["before"].as_str().unwrap().to_owned();
    shop.run(&format!("database restore main --at {before} --table orders"), 0);
    assert_eq!(shop.ask("SELECT SUM(id) FROM shop.orders; SHOW TABLES FROM shop LIKE 'later'"), "3\nlater");

    // The log now has that restore, too.
    shop.ask("INSERT INTO shop.orders VALUES (3)");
    shop.run("database restore main --at latest --as copy", 0);
    assert_eq!(shop.ask("SELECT SUM(id) FROM copy.orders; DROP DATABASE copy"), "6");
    shop.run(&format!("database restore main --at {before} --replace"), 0);
    let state = "SELECT SUM(id) FROM shop.orders; SELECT * FROM shop.cached; SHOW TABLES FROM shop LIKE 'later'; \
                 SELECT user FROM mysql.user WHERE user LIKE 'lifeboat%'";
    assert_eq!(shop.ask(state), "3\n5");
    shop.run("database restore main --at latest --only shop --as copy", 0);
    shop.run("wal archive", 0);
    assert!(shop.run("drill", 0).stdout.contains("was recovered to"));
    assert!(
        shop.run("database restore main --at 2099-01-01 --as copy", 2).stderr.contains("is archived until")
    );
}

#[test]
#[ignore = "system"]
fn damage_and_gaps_are_reported_by_each_command_and_repaired_where_that_is_possible() {
    let Some(shop) = Shop::archived("") else { return };
    shop.run("backup db", 0);
    shop.ask("INSERT INTO shop.orders VALUES (2)");
    shop.run("wal archive", 0);
    let restore = "database restore main --at latest --only shop --as copy --replace";
    let object = shop.last_file();
    fs::remove_file(&object).unwrap();
    fs::write(&object, "damaged").unwrap();
    let _ = fs::remove_dir_all(shop.world.path("repo/parity/wal"));
    shop.run("check --read-data", 4);
    shop.run(&format!("{restore} --dry-run"), 4);
    shop.run("wal list", 4);
    shop.run("wal archive", 0);
    shop.run("check --read-data", 0);
    shop.run(restore, 0);
    assert_eq!(shop.ask("SELECT SUM(id) FROM copy.orders"), "3");

    shop.ask(
        "INSERT INTO shop.orders VALUES (3); RESET MASTER; DO SLEEP(1); INSERT INTO shop.orders VALUES (4)",
    );
    assert!(shop.run(restore, 4).stderr.contains("recovers up to the gap"));
    assert!(shop.run("wal archive", 4).stderr.contains("a new backup was made"));
    let status = run(&shop.world, &["status"]);
    assert!(status.stdout.contains("some earlier moments"), "{status:?}");
    shop.run("check", 4);
    shop.ask("INSERT INTO shop.orders VALUES (5)");
    shop.run(restore, 0);
    assert_eq!(shop.ask("SELECT SUM(id) FROM copy.orders"), "15");

    shop.run("backup db", 0);
    shop.run("forget --keep-last 1", 0);
    let left = shop.world.json(&["snapshots", "--json"]);
    assert_eq!(left["snapshots"].as_array().unwrap().len(), 3, "the dump after the gap stays");
}

#[test]
#[ignore = "system"]
fn the_log_survives_forget_prune_copy_and_an_earlier_release() {
    let Some((shop, older)) = Shop::archived("").zip(tool("LIFEBOAT_TEST_OLDER", "an earlier release"))
    else {
        return;
    };
    for id in 2..5 {
        shop.run("backup db", 0);
        shop.ask(&format!("INSERT INTO shop.orders VALUES ({id})"));
    }
    shop.run("wal archive", 0);
    let snapshots = shop.world.json(&["snapshots", "--json"]);
    let first = snapshots["snapshots"][0]["id"].as_str().unwrap();
    shop.run("forget --keep-last 1 --prune", 0);
    assert!(shop.run("snapshots --json", 0).stdout.contains(first), "the window needs the first dump");
    let count = files_below(&shop.world.path("repo/wal")).len();
    for words in [&["check", "--read-data"][..], &["prune"], &["wal", "list"]] {
        let own = shop.world.command(words);
        let mut command = Command::new(&older);
        command
            .args(own.get_args())
            .env_clear()
            .envs(own.get_envs().filter_map(|(name, value)| Some((name, value?))));
        let done = finish(command);
        assert_eq!(done.status, Some(0), "{done:?}");
    }
    assert_eq!(files_below(&shop.world.path("repo/wal")).len(), count);

    let (other, identity) = (shop.world.path("other"), shop.world.path("identity"));
    let recipient = succeed({
        let mut command = Command::new("age-keygen");
        command.arg("-y").arg(&identity);
        command
    });
    shop.run(&format!("init --repo {} --recipient {}", text(&other), recipient.trim()), 0);
    shop.run(&format!("copy --to {}", text(&other)), 0);
    shop.ask("DROP DATABASE shop");
    let copies = shop.world.json(&["snapshots", "--json", "--repo", text(&other)]);
    let first = copies["snapshots"][0]["id"].as_str().unwrap();
    let done =
        shop.world.run(&["database", "restore", first, "main", "--at", "latest", "--repo", text(&other)]);
    assert_eq!(done.status, Some(0), "{done:?}");
    assert_eq!(shop.ask("SELECT SUM(id) FROM shop.orders"), "10");
}

#[test]
#[ignore = "system"]
fn an_account_with_the_manuals_privileges_archives_over_the_network() {
    let port = crate::ports::free_port();
    let options =
        ["--log-bin=log", "--skip-networking=0", "--bind-address=127.0.0.1", &format!("--port={port}")];
    let Some(shop) = Shop::with(&options, "") else { return };
    shop.ask(
        r#"CREATE USER saver@'127.0.0.1' IDENTIFIED BY 'a "b" #\\c';
        GRANT SELECT, SHOW VIEW, EVENT, TRIGGER, LOCK TABLES, RELOAD, PROCESS, REPLICATION CLIENT ON *.* TO saver@'127.0.0.1'"#,
    );
    fs::write(shop.world.path("password"), r#"a "b" #\c"#).unwrap();
    let options = "[client]\ndefault-character-set=utf8mb4\nuser=saver\n";
    fs::write(directory(&shop.world.path("public")).join("client.cnf"), options).unwrap();
    let (password, credentials) = (shop.world.path("password"), shop.world.path("public/client.cnf"));
    let keys = format!(
        "password_file = {password:?}\ncredentials_file = {credentials:?}\nrun_as = 'daemon'\npoint_in_time = '1d'"
    );
    configure(&shop.world, &format!("engine = 'mariadb'\nhost = '127.0.0.1'\nport = {port}\n{keys}"));
    assert!(shop.run("backup db", 3).stderr.contains("REPLICATION SLAVE ON *.* TO 'saver'@'127.0.0.1'"));
    shop.ask("GRANT REPLICATION SLAVE ON *.* TO saver@'127.0.0.1'");
    shop.run("backup db", 0);
    shop.ask("INSERT INTO shop.orders SELECT seq FROM shop.seq_2_to_30000; SET binlog_format = ROW; UPDATE shop.orders SET id = -id");
    shop.run("wal archive", 0);
    shop.ask("DROP DATABASE shop");
    let to = format!("root@{}", text(&shop.socket()));
    let done =
        shop.world.run(&["database", "restore", "main", "--at", "latest", "--to", &to, "--run-as", "root"]);
    assert_eq!(done.status, Some(0), "{done:?}");
    assert_eq!(shop.ask("SELECT COUNT(*), MAX(id) FROM shop.orders"), "30000\t-1");
}

/// Plays one seed of the soak test with the programs that `variable` points to. Its `setup` must see no other server.
fn play_ledger(variable: Option<&str>, seed: &str) {
    let bin = variable.map_or(Some("/usr/bin".into()), |variable| tool(variable, "that server"));
    let Some(bin) =
        bin.filter(|_| has_root() && are_there(MARIADB_PROGRAMS) && are_there(&["python3", "unshare"]))
    else {
        return;
    };
    let world = World::new();
    let mut ledger = Command::new("unshare");
    ledger.args(["--pid", "--fork", "--kill-child", "--mount-proc", "python3"]);
    ledger.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/benches/binlog_ledger.py"));
    ledger.args([
        "--seeds",
        seed,
        "--steps=0",
        "--recoveries=3",
        "--lifeboat",
        env!("CARGO_BIN_EXE_lifeboat"),
        "--bin",
        text(&bin),
    ]);
    ledger.arg("--work").arg(directory(&world.path("work")));
    let done = finish(ledger);
    assert!(done.status == Some(0) && done.stdout.contains("recoveries: "), "{}{}", done.stdout, done.stderr);
}

#[test]
#[ignore = "system"]
fn a_generated_mariadb_is_recovered_to_match_its_ledger() {
    play_ledger(None, "2");
}

#[test]
#[ignore = "system"]
fn a_generated_mysql_with_gtids_is_recovered_to_match_its_ledger() {
    play_ledger(Some("LIFEBOAT_TEST_MYSQL"), "1");
}

/// This seed replays across a restart, after which the server uses its transaction ids again.
#[test]
#[ignore = "system"]
fn a_generated_mysql_without_gtids_is_recovered_to_match_its_ledger() {
    play_ledger(Some("LIFEBOAT_TEST_MYSQL_84"), "8");
}

#[test]
#[ignore = "system"]
fn a_replay_follows_the_servers_time_zone_imports_and_accounts_and_names_what_it_cannot_repeat() {
    let Some(mut shop) = Shop::archived("") else { return };
    let other = shop.move_to_zone("America/New_York");
    shop.ask(
        "CREATE DATABASE shop; CREATE TABLE shop.t (at TIMESTAMP); INSERT INTO shop.t VALUES ('2026-01-15 12:00'), ('2026-07-15 12:00');
        CREATE ROLE clerk; INSTALL SONAME 'auth_ed25519'; CREATE USER ed@localhost IDENTIFIED VIA ed25519 USING PASSWORD('made up')",
    );
    shop.run("backup db", 0);
    shop.run("database restore main --replace", 0);
    let mut import = Command::new("sh");
    let script = r#"mariadb-dump "$@" --all-databases > all.sql && mariadb "$@" < all.sql"#;
    import.current_dir(&shop.server.dir).args([
        "-c",
        script,
        "sh",
        "--no-defaults",
        "-uroot",
        "-S",
        text(&shop.socket()),
    ]);
    succeed(import);
    shop.ask("ALTER TABLE shop.t MODIFY at DATETIME");
    let restore = "database restore main --at latest --only shop --as copy --replace";
    shop.run(restore, 0);
    assert_eq!(shop.ask("SELECT HOUR(at) FROM copy.t; DROP DATABASE copy"), "12\n12");

    shop.ask("ALTER TABLE shop.t ADD id INT AUTO_INCREMENT PRIMARY KEY");
    assert!(shop.run(restore, 1).stderr.contains("ALTER TABLE shop.t ADD id"));

    shop.server = other;
    let to = format!("database restore main --replace --to root@{}", text(&shop.socket()));
    assert!(shop.run(&to, 3).stderr.contains("is locked"));
    assert!(shop.ask("SHOW CREATE USER ed@localhost").contains("ACCOUNT LOCK"));
}

#[test]
#[ignore = "system"]
fn a_replay_names_the_statements_that_depend_on_a_time_zone_that_this_machine_lacks() {
    let Some(mut shop) = Shop::archived("") else { return };
    // No zone of tzdata has this summer time.
    shop.move_to_zone("AAA3BBB,M2.1.0,M8.1.0");
    shop.ask("CREATE DATABASE shop; CREATE TABLE shop.t (at DATETIME)");
    shop.run("backup db", 0);
    let restore = "database restore main --at latest --only shop --as copy --replace";
    shop.ask("INSERT INTO shop.t VALUES ('2026-01-15 12:00')");
    shop.run(restore, 0);
    shop.ask("INSERT INTO shop.t VALUES (FROM_UNIXTIME(1780000000))");
    assert!(shop.run(restore, 1).stderr.contains("depends on a time zone"));
}
