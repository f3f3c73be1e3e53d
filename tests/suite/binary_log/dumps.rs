//! Dumps of MySQL and MariaDB under writes, interrupts and TLS, and in servers of other releases.

use std::path::Path;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use super::{Shop, client};
use crate::databases::{configure, run, text};
use crate::servers::{Server, Writer, directory, succeed};
use crate::skip::{has_root, tool};
use crate::world::World;

#[test]
#[ignore = "system"]
fn tables_without_transactions_are_saved_at_one_moment_or_the_missing_grant_is_named() {
    let Some(shop) = Shop::with(&[], "") else { return };
    shop.ask(
        "USE shop; CREATE TABLE a (n INT) ENGINE = MyISAM; CREATE TABLE z (n INT) ENGINE = Aria;
        CREATE TABLE middle SELECT seq, REPEAT('x', 200) AS body FROM seq_1_to_50000;
        CREATE USER saver@localhost; GRANT SELECT, SHOW VIEW, EVENT, TRIGGER, RELOAD, PROCESS ON *.* TO saver@localhost",
    );
    let statements = "INSERT INTO shop.a VALUES (1); INSERT INTO shop.z VALUES (1);\n";
    let mut writer = Writer::start(client(Path::new("/usr/bin"), &shop.socket()), statements);
    for keys in ["", "options = ['--skip-extended-insert']"] {
        shop.configure(keys);
        shop.run("backup db", 0);
        shop.run("database restore main --only shop --as copy --replace --table a --table z", 0);
        assert_eq!(
            shop.ask("SELECT (SELECT COUNT(*) FROM copy.a) - (SELECT COUNT(*) FROM copy.z) IN (0, 1)"),
            "1",
            "{keys}"
        );
    }
    assert!(writer.is_writing());
    shop.configure("user = 'saver'");
    assert!(
        shop.run("backup db", 3).stderr.contains("GRANT LOCK TABLES ON `shop`.* TO `saver`@`localhost`;")
    );
}

#[test]
#[ignore = "system"]
fn an_interrupt_during_the_swap_waits_for_the_triggers() {
    let Some(shop) = Shop::with(&[], "") else { return };
    let table = |n| {
        format!("CREATE TABLE t{n} (n INT); CREATE TRIGGER on{n} BEFORE INSERT ON t{n} FOR EACH ROW DO 1;")
    };
    shop.ask(&format!("USE shop; {}", (0..40).map(table).collect::<String>()));
    shop.run("backup db", 0);
    let count = || shop.ask("SELECT COUNT(*) FROM information_schema.triggers WHERE trigger_schema = 'shop'");
    let mut restore = shop.world.command(&["database", "restore", "latest", "main", "--replace"]);
    let mut restore = restore.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    while restore.try_wait().unwrap().is_none() {
        if count() != "40" {
            kill_process(Pid::from_child(&restore), Signal::TERM).unwrap();
            restore.wait().unwrap();
        }
    }
    assert_eq!(count(), "40");
}

#[test]
#[ignore = "system"]
fn views_of_what_the_job_leaves_out_pass_a_drill_and_survive_a_replacement() {
    let Some(shop) = Shop::with(&[], "exclude = ['other']\noptions = ['--ignore-table=shop.cache']") else {
        return;
    };
    shop.ask(
        "CREATE DATABASE other; CREATE TABLE other.t SELECT 3 AS n; USE shop; CREATE TABLE cache SELECT 4 AS n;
        CREATE VIEW z AS SELECT n FROM cache; CREATE VIEW a AS SELECT z.n + t.n AS n FROM z, other.t; CREATE VIEW own AS SELECT id FROM orders",
    );
    shop.run("backup db", 0);
    shop.run("drill", 0);
    shop.run("database restore main --replace", 0);
    assert_eq!(shop.ask("SELECT n FROM shop.a; DROP DATABASE shop"), "7");
    assert!(shop.run("database restore main", 0).stderr.contains("leaves out what they read: a, z"));
    assert_eq!(shop.ask("SHOW TABLES FROM shop"), "orders\nown");
}

#[test]
#[ignore = "system"]
fn a_password_does_not_turn_verification_off_and_the_jobs_options_reach_every_client() {
    let port = crate::ports::free_port();
    let options =
        ["--skip-networking=0", "--bind-address=127.0.0.1", &format!("--port={port}"), "--skip-ssl"];
    let Some((shop, bin)) = Shop::with(&options, "").zip(tool("LIFEBOAT_TEST_NEW_MARIADB", "MariaDB 11.8"))
    else {
        return;
    };
    shop.ask("GRANT ALL ON *.* TO saver@'127.0.0.1' IDENTIFIED BY 'secret word' WITH GRANT OPTION");
    let keys = format!(
        "engine = 'mariadb'\nhost = '127.0.0.1'\nport = {port}\nuser = 'saver'\nbin_dir = {bin:?}\nglobals = false"
    );
    configure(&shop.world, &format!("{keys}\npassword_env = 'REDIS_PASSWORD'"));
    assert!(shop.run("backup db", 1).stderr.contains("SSL"));
    configure(&shop.world, &format!("{keys}\npassword_env = 'REDIS_PASSWORD'\noptions = ['--skip-ssl']"));
    shop.run("backup db", 0);
    shop.run("database restore main --replace", 0);
    let elsewhere =
        &format!("database restore main --replace --to saver@localhost:{port} --password-env REDIS_PASSWORD");
    assert!(shop.run(elsewhere, 1).stderr.contains("SSL"));
}

fn mysqld(bin: &Path, dir: &Path) -> Command {
    let mut command = Command::new(bin.join("mysqld"));
    command
        .args(["--no-defaults", "--user=nobody", &format!("--datadir={}", text(&dir.join("data")))])
        .env("TMPDIR", dir);
    command
}

pub fn mysql(bin: &Path, dir: &Path) -> Server {
    let dir = directory(dir);
    let mut install = mysqld(bin, &dir);
    install.arg("--initialize-insecure");
    succeed(install);
    mysql_start(bin, &dir)
}

pub fn mysql_start(bin: &Path, dir: &Path) -> Server {
    let mut command = mysqld(bin, dir);
    command.args(["--skip-networking", "--mysqlx=OFF", &format!("--socket={}", text(&dir.join("s")))]);
    Server::start(dir, command, || asking(bin, dir, "DO 1"))
}

pub fn asking(bin: &Path, dir: &Path, sql: &str) -> Command {
    let mut command = client(bin, &dir.join("s"));
    command.args(["-e", sql]);
    command
}

#[test]
#[ignore = "system"]
fn a_privilege_plugin_or_collation_that_the_target_lacks_is_named_and_costs_nothing_else() {
    let bins = tool("LIFEBOAT_TEST_MYSQL_8", "MySQL 8.0").zip(tool("LIFEBOAT_TEST_MYSQL_84", "MySQL 8.4"));
    let Some(((old_bin, new_bin), shop)) = bins.filter(|_| has_root()).zip(Shop::with(&[], "")) else {
        return;
    };
    let world = World::new();
    let (old, new) = (mysql(&old_bin, &world.path("old")), mysql(&new_bin, &world.path("new")));
    succeed(asking(
        &old_bin,
        &old.dir,
        "CREATE DATABASE blog CHARSET utf8mb4; USE blog; CREATE TABLE t (s VARCHAR(9) UNIQUE); INSERT INTO t VALUES ('a'); CREATE VIEW v AS SELECT s FROM t;
        CREATE USER admin; GRANT BACKUP_ADMIN, SET_USER_ID ON *.* TO admin;
        CREATE USER legacy IDENTIFIED WITH mysql_native_password BY 'made up'; GRANT SELECT ON blog.* TO legacy",
    ));
    configure(
        &world,
        &format!("engine = 'mysql'\nuser = 'root'\nsocket = {:?}\nbin_dir = {old_bin:?}", old.dir.join("s")),
    );
    assert_eq!(run(&world, &["backup", "db"]).status, Some(0));
    let restore = |socket: &Path, more: &[&str]| {
        run(
            &world,
            &[&["database", "restore", "main", "--to", &format!("root@{}", text(socket))], more].concat(),
        )
    };
    let done = restore(&new.dir.join("s"), &["--bin-dir", text(&new_bin)]);
    assert!(
        done.status == Some(3)
            && done.stderr.contains("SET_USER_ID (it gets")
            && done.stderr.contains("is locked"),
        "{done:?}"
    );
    let found = succeed(asking(
        &new_bin,
        &new.dir,
        "SHOW GRANTS FOR admin; SHOW GRANTS FOR legacy; SELECT * FROM blog.v",
    ));
    assert!(
        ["BACKUP_ADMIN", "SET_ANY_DEFINER", "SELECT ON `blog`.*", "\na"]
            .iter()
            .all(|part| found.contains(part)),
        "{found}"
    );

    let done = restore(&shop.socket(), &["--as", "copy", "--bin-dir", "/usr/bin"]);
    let used = shop.ask("SELECT table_collation FROM information_schema.tables WHERE table_name = 't'");
    assert!(
        done.status == Some(0) && done.stderr.contains(&format!("{used} for utf8mb4_0900_ai_ci")),
        "{used}: {done:?}"
    );
    assert_eq!(shop.ask("SELECT s FROM copy.v WHERE s = 'A'"), "a");
}

#[test]
#[ignore = "system"]
fn an_account_that_the_server_ignores_is_named_and_costs_no_backup() {
    let Some(shop) = Shop::with(&["--skip-name-resolve"], "") else { return };
    shop.ask(
        "CREATE USER app@localhost, old@localhost; UPDATE mysql.global_priv SET host = 'web1.example.com' WHERE user = 'old';
        FLUSH PRIVILEGES",
    );
    assert!(shop.run("backup db", 0).stderr.contains("'old'@'web1.example.com'"));
    shop.ask("DROP USER app@localhost");
    let restored = shop.run("database restore main --replace", 0);
    assert!(restored.stderr.contains("stay dropped: app@localhost"), "the dump has it: {restored:?}");
}
