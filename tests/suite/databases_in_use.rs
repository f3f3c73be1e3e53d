//! Restores that would replace the files of a database that is in use.

use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, chown, symlink};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::databases::{self, PG_PROGRAMS, pg_new, pg_query, redis, redis_with, text};
use crate::servers::{are_there, directory, succeed};
use crate::world::{World, copy_program, this_machine, wait_for};

/// Starts an idle process with a server's name, whose working directory is `directory`.
fn idle_server_process(world: &World, name: &str, directory: &Path) -> Child {
    let program = world.path(name);
    copy_program("/bin/sleep", &program);
    Command::new(program).arg("600").current_dir(directory).spawn().unwrap()
}

#[test]
fn files_of_a_running_server_are_never_replaced_and_its_logs_are() {
    let world = World::new();
    let data = world.path("mysql");
    fs::create_dir_all(data.join("shop")).unwrap();
    let files = ["ibdata1", "shop/orders.ibd", "error.log"].map(|name| data.join(name));
    let put = |text: &str| files.iter().for_each(|file| fs::write(file, text).unwrap());
    let read = || files.each_ref().map(|file| fs::read_to_string(file).unwrap());
    put("old");
    assert_eq!(world.run(&["backup", "mysql"]).status, Some(0));
    put("newer");
    let mut server = idle_server_process(&world, "mariadbd", &data);
    let place = format!("latest:{}", data.display());
    let shown = world.run(&["restore", &place, "--in-place", "--dry-run"]);
    assert!(shown.status == Some(0) && shown.stderr.contains("is using"), "{shown:?}");
    let orders = format!("{place}/shop");
    for words in [&[&place, "--in-place"][..], &[&orders, "--target", text(&data.join("shop"))]] {
        let refused = world.run(&[&["restore"], words].concat());
        assert_eq!(refused.status, Some(1), "{refused:?}");
        let why = format!("mariadbd (process {}) is using {}", server.id(), data.display());
        assert!(refused.stderr.contains(&why) && refused.stderr.contains("database restore"), "{refused:?}");
        assert_eq!(read(), ["newer"; 3]);
    }
    let run = world.run(&["restore", &format!("{place}/error.log"), "--in-place", "--yes"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    assert_eq!(read(), ["newer", "newer", "old"]);
    server.kill().unwrap();
    server.wait().unwrap();
    assert_eq!(world.run(&["restore", &place, "--in-place", "--yes"]).status, Some(0));
    assert_eq!(read(), ["old"; 3]);
}

#[test]
fn a_running_redis_keeps_its_dump_but_not_everything_beside_it() {
    let world = World::new();
    let data = world.path("redis");
    fs::create_dir(&data).unwrap();
    let put = |text: &str| ["dump.rdb", "notes"].map(|name| fs::write(data.join(name), text).unwrap());
    put("old");
    assert_eq!(world.run(&["backup", "redis"]).status, Some(0));
    put("newer");
    let mut server = idle_server_process(&world, "redis-server", &data);
    for (name, status, text) in [("dump.rdb", 1, "newer"), ("notes", 0, "old")] {
        let run =
            world.run(&["restore", &format!("latest:{}/{name}", data.display()), "--in-place", "--yes"]);
        assert_eq!(run.status, Some(status), "{run:?}");
        assert_eq!(fs::read_to_string(data.join(name)).unwrap(), text);
    }
    server.kill().unwrap();
    server.wait().unwrap();
}

#[test]
#[ignore = "system"]
fn a_real_server_keeps_its_data_and_deletes_none_for_a_restore() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let server = pg_new(&world.path("pg"));
    pg_query(&server.dir, "postgres", "CREATE TABLE t(a int); CHECKPOINT");
    let data = server.dir.join("data");
    let run = world.run(&["backup", text(&data)]);
    assert!(matches!(run.status, Some(0 | 3)), "{run:?}");
    pg_query(&server.dir, "postgres", "INSERT INTO t VALUES (41); CREATE TABLE u(a int); CHECKPOINT");
    let place = format!("latest:{}", data.display());
    for more in [&[][..], &["--delete"]] {
        let refused = world.run(&[&["restore", &place, "--in-place"], more].concat());
        assert!(refused.status == Some(1) && refused.stderr.contains("postgres (process "), "{refused:?}");
    }
    assert_eq!(pg_query(&server.dir, "postgres", "SELECT a FROM t"), "41");
}

#[test]
#[ignore = "system"]
fn tablespaces_and_logs_of_a_running_server_are_protected_wherever_they_are() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let server = pg_new(&world.path("pg"));
    let space = directory(&world.path("fast"));
    pg_query(&server.dir, "postgres", &format!("CREATE TABLESPACE fast LOCATION '{}'", space.display()));
    pg_query(&server.dir, "postgres", "CREATE TABLE t(a int) TABLESPACE fast; INSERT INTO t VALUES (1)");
    pg_query(&server.dir, "postgres", "CHECKPOINT");
    let run = world.run(&["backup", text(&space)]);
    assert_eq!(run.status, Some(0), "{run:?}");
    let place = format!("latest:{}", space.display());
    pg_query(&server.dir, "postgres", "INSERT INTO t VALUES (41)");
    pg_query(&server.dir, "postgres", "CHECKPOINT");
    let refused = world.run(&["restore", &place, "--in-place"]);
    let why = format!("is using {}", space.display());
    assert!(refused.status == Some(1) && refused.stderr.contains(&why), "{refused:?}");
    // Missing files count as the server's too.
    pg_query(&server.dir, "postgres", "DROP TABLE t");
    pg_query(&server.dir, "postgres", "CHECKPOINT");
    let refused = world.run(&["restore", &place, "--in-place", "--overwrite", "never"]);
    assert!(refused.status == Some(1) && refused.stderr.contains(&why), "{refused:?}");
}

#[test]
fn a_server_is_found_by_the_links_in_its_data_directory() {
    let world = World::new();
    let data = world.path("mysql");
    for place in ["mysql/shop", "elsewhere/logs", "elsewhere/shop", "elsewhere/old", "unrelated"] {
        fs::create_dir_all(world.path(place)).unwrap();
    }
    let files = ["logs/ib_logfile0", "shop/orders.ibd", "old/people.MYD"];
    let place = |name: &str| world.path("elsewhere").join(name);
    let put = |text: &str| files.iter().for_each(|name| fs::write(place(name), text).unwrap());
    symlink(place("logs"), data.join("logs")).unwrap();
    fs::write(data.join("shop/orders.isl"), text(&place("shop/orders.ibd"))).unwrap();
    symlink("../../elsewhere/old/people.MYD", data.join("shop/people.MYD")).unwrap();
    put("old");
    fs::write(world.path("unrelated/file"), "old").unwrap();
    assert_eq!(world.run(&["backup", "elsewhere", "unrelated"]).status, Some(0));
    put("newer");
    fs::write(world.path("unrelated/file"), "newer").unwrap();
    let mut server = idle_server_process(&world, "mariadbd", &data);
    for name in files {
        let run = world.run(&["restore", &format!("latest:{}", text(&place(name))), "--in-place"]);
        assert!(run.status == Some(1) && run.stderr.contains("is using"), "{name}: {run:?}");
        assert_eq!(fs::read_to_string(place(name)).unwrap(), "newer");
    }
    let run =
        world.run(&["restore", &format!("latest:{}", text(&world.path("unrelated"))), "--in-place", "--yes"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    server.kill().unwrap();
    server.wait().unwrap();
}

#[test]
#[ignore = "system"]
fn a_second_rescue_skips_databases_used_since_the_first_and_restores_the_rest() {
    if !are_there(&["sqlite3"]) {
        return;
    }
    let world = World::new();
    let ask = |file: &Path, question: &str| {
        let mut sqlite = Command::new("sqlite3");
        sqlite.args(["-batch", text(file), question]);
        succeed(sqlite)
    };
    fs::create_dir(world.path("data")).unwrap();
    let (file, other) = (world.path("data/app.db"), world.path("data/other"));
    // There is no dump of this one.
    let plain = world.path("data/plain.db");
    [&file, &plain]
        .into_iter()
        .for_each(|file| drop(ask(file, "CREATE TABLE t(a); INSERT INTO t VALUES (1)")));
    fs::write(&other, "other").unwrap();
    let config = format!(
        "[defaults]\nhost = 'web1'\n[repository.main]\nurl = {:?}\n[job.all]\nsources = {:?}\n\
         [[job.all.database]]\nname = 'file'\nengine = 'sqlite'\npath = {file:?}\n",
        world.path("repo"),
        world.path("data"),
    );
    fs::write(world.path("lifeboat.toml"), config).unwrap();
    assert_eq!(databases::run(&world, &["backup", "all"]).status, Some(0));
    let target = world.path("new");
    let there = |path: &Path| target.join(path.strip_prefix("/").unwrap());
    let rescue = || {
        let confirm = this_machine();
        databases::run(&world, &["rescue", "--target", text(&target), "--confirm", &confirm, "--json"])
    };
    let first = rescue();
    assert_eq!(first.status, Some(0), "{first:?}");
    assert_eq!(rescue().status, Some(0));
    let open = File::options().write(true).open(there(&file)).unwrap();
    [&file, &plain].into_iter().for_each(|file| drop(ask(&there(file), "INSERT INTO t VALUES (2)")));
    fs::remove_file(there(&other)).unwrap();
    let expect_left = || {
        let run = rescue();
        assert_eq!(run.status, Some(0), "{run:?}");
        assert!(run.stdout.contains("databases in use since an earlier rescue were left"), "{run:?}");
        for file in [&file, &plain] {
            assert!(run.stdout.contains(text(&there(file))), "{run:?}");
            assert_eq!(ask(&there(file), "SELECT sum(a) FROM t"), "3");
        }
        assert_eq!(fs::read_to_string(there(&other)).unwrap(), "other");
    };
    expect_left();
    drop(open);
    expect_left();
    // Newer snapshots do not change that.
    assert_eq!(databases::run(&world, &["backup", "all"]).status, Some(0));
    expect_left();
    // A deleted database is restored.
    fs::remove_file(there(&file)).unwrap();
    fs::remove_file(there(&plain)).unwrap();
    assert_eq!(rescue().status, Some(0));
    [&file, &plain].into_iter().for_each(|file| assert_eq!(ask(&there(file), "SELECT sum(a) FROM t"), "1"));
}

#[test]
#[ignore = "system"]
fn a_redis_used_since_a_rescue_keeps_its_keys_in_the_next() {
    if !are_there(&["redis-server", "redis-cli"]) {
        return;
    }
    let world = World::new();
    let server = redis_with(&directory(&world.path("redis")), &[]);
    let ask = |dir: &Path, words: &[&str]| {
        let mut command = redis(dir);
        command.args(words);
        succeed(command)
    };
    ask(&server.dir, &["SET", "a", "old"]);
    ask(&server.dir, &["SAVE"]);
    fs::write(world.path("password"), "secret word\n").unwrap();
    let config = format!(
        "[defaults]\nhost = 'web1'\n[repository.main]\nurl = {:?}\n[job.all]\nsources = {:?}\n\
         [[job.all.database]]\nname = 'keys'\nengine = 'redis'\nsocket = {:?}\npassword_file = {:?}\n",
        world.path("repo"),
        world.path("password"),
        server.dir.join("s"),
        world.path("password"),
    );
    fs::write(world.path("lifeboat.toml"), config).unwrap();
    let run = databases::run(&world, &["backup", "all"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    let target = world.path("new");
    let there = target.join(server.dir.strip_prefix("/").unwrap());
    drop(server);
    for round in 0..3 {
        if round == 2 {
            fs::remove_dir_all(world.path("state")).unwrap();
        }
        let words = ["rescue", "--target", text(&target), "--confirm", &this_machine()];
        let run = databases::run(&world, &words);
        assert_eq!(run.status, Some([0, 0, 3][round]), "{run:?}");
        if round == 0 {
            succeed({
                let mut command = Command::new("chmod");
                command.args(["-R", "a+rwX", text(&target)]);
                command
            });
        }
        let server = redis_with(&there, &[]);
        assert_eq!(ask(&there, &["GET", "a"]), ["old", "new", "new"][round], "{run:?}");
        ask(&there, &["SET", "a", "new"]);
        ask(&there, &["SAVE"]);
        drop(server);
    }
}

#[test]
#[ignore = "system"]
fn a_log_in_use_is_not_treated_as_stale_and_a_dead_programs_log_is_not_discarded() {
    if !are_there(&["sqlite3"]) {
        return;
    }
    let world = World::new();
    fs::create_dir(world.path("data")).unwrap();
    let file = world.path("data/a.db");
    let mut sqlite = Command::new("sqlite3");
    sqlite.args(["-batch", text(&file), "PRAGMA journal_mode=wal; CREATE TABLE t(a)"]);
    succeed(sqlite);
    assert_eq!(world.run(&["backup", "data"]).status, Some(0));
    let mut program = Command::new("sqlite3").arg(&file).stdin(Stdio::piped()).spawn().unwrap();
    program.stdin.as_mut().unwrap().write_all(b"INSERT INTO t VALUES (41);\n").unwrap();
    let log = world.path("data/a.db-wal");
    let has_log = || fs::metadata(&log).is_ok_and(|stat| stat.len() > 4096);
    wait_for("the log", Duration::from_secs(60), has_log);
    // The database file itself is unchanged.
    let place = format!("latest:{}", world.path("data").display());
    let refused = world.run(&["restore", &place, "--in-place"]);
    let why = format!("sqlite3 (process {}) is using {}", program.id(), file.display());
    assert!(refused.status == Some(1) && refused.stderr.contains(&why), "{refused:?}");
    assert!(!refused.stderr.contains("newest changes"), "{refused:?}");
    program.kill().unwrap();
    program.wait().unwrap();
    let refused = world.run(&["restore", &place, "--in-place"]);
    let command = format!("sqlite3 {} .schema", file.display());
    assert!(refused.status == Some(1) && refused.stderr.contains(&command), "{refused:?}");
    succeed({
        let mut shell = Command::new("sh");
        shell.args(["-c", &command]);
        shell
    });
    let copy = world.path("copy.db");
    fs::copy(&file, &copy).unwrap();
    assert_eq!(world.run(&["restore", &place, "--in-place", "--yes"]).status, Some(0));
    let count = |file: &Path| {
        let mut sqlite = Command::new("sqlite3");
        sqlite.args(["-batch", text(file), "SELECT count(*) FROM t"]);
        succeed(sqlite)
    };
    assert_eq!((count(&file), count(&copy)), ("0".into(), "1".into()));
}

#[test]
#[ignore = "system"]
fn a_rescue_maps_owners_by_account_name_and_verifies_them() {
    let world = World::new();
    fs::create_dir(world.path("data")).unwrap();
    let file = world.path("data/a");
    fs::write(&file, "a").unwrap();
    // The owner's name stays www-data, whatever its uid is here.
    if !crate::skip::has_root() {
        return;
    }
    chown(&file, Some(33), Some(33)).unwrap();
    let script = "sed 's/^www-data:x:33:33:/www-data:x:5033:5033:/' /etc/passwd > passwd
        $1 backup data --host web1; mount --bind passwd /etc/passwd
        $1 rescue --target new --json > told; umount /etc/passwd";
    if !crate::restoring::in_namespace(&world, script) {
        return;
    }
    let back = world.path("new").join(file.strip_prefix("/").unwrap());
    assert_eq!(fs::metadata(back).unwrap().uid(), 5033);
    let told = fs::read_to_string(world.path("told")).unwrap();
    assert!(told.contains("\"result\":\"passed\"") && !told.contains("by name"), "{told}");
}

/// Creates `data/a.db`, whose second row is only in its log, and the text files `data/notes` and `data/notes-journal`.
fn with_log(world: &World, mode: &str) -> PathBuf {
    let data = world.path("data");
    fs::create_dir(&data).unwrap();
    let file = world.path("live.db");
    let copy = format!("for f in {}*; do cp $f {}/a.db${{f#*live.db}}; done", file.display(), data.display());
    let mut sqlite = Command::new("sqlite3");
    sqlite.args(["-batch", text(&file)]);
    sqlite.arg(format!("PRAGMA journal_mode = {mode}; PRAGMA wal_autocheckpoint = 0; PRAGMA cache_size = 1"));
    sqlite.arg("CREATE TABLE t(a, b); INSERT INTO t VALUES (1, '')");
    match mode {
        "wal" => sqlite.arg("INSERT INTO t VALUES (2, '')"),
        // The transaction overflows the cache, so the rows are already in the file, and the journal rolls them back.
        _ => sqlite.arg("BEGIN; INSERT INTO t SELECT value, randomblob(3000) FROM generate_series(3, 300)"),
    };
    sqlite.arg(format!(".shell {copy}"));
    succeed(sqlite);
    fs::remove_file(data.join("a.db-shm")).ok();
    fs::write(data.join("notes"), "old").unwrap();
    fs::write(data.join("notes-journal"), "old").unwrap();
    data
}

fn sum(file: &Path) -> String {
    let mut sqlite = Command::new("sqlite3");
    sqlite.args(["-batch", text(file), "SELECT sum(a) FROM t"]);
    succeed(sqlite)
}

#[test]
#[ignore = "system"]
fn a_sqlite_file_is_restored_with_its_log_and_never_beside_that_of_another_version() {
    if !are_there(&["sqlite3"]) {
        return;
    }
    for (mode, right) in [("wal", "3"), ("delete", "1")] {
        let world = World::new();
        let data = with_log(&world, mode);
        assert_eq!(world.run(&["backup", "data"]).status, Some(0));
        let place = format!("latest:{}", data.display());
        let file = format!("{place}/a.db");
        let new = |name: &str| world.path(name);
        let all: [(&str, &[&str], &str); 3] = [
            (&file, &["--target", "one"], "one/a.db"),
            (&place, &["--target", "two", "--include", "a.db"], "two/a.db"),
            (&file, &["--in-place"], "data/a.db"),
        ];
        for (from, how, to) in all {
            if to.starts_with("data") {
                fs::remove_dir_all(&data).unwrap();
            }
            let run = world.run(&[&["restore", from], how].concat());
            assert_eq!(run.status, Some(0), "{run:?}");
            assert_eq!(sum(&new(to)), right, "{mode} {how:?}");
            assert!(!new(to).with_file_name("notes").exists());
        }
        // Standard output cannot carry the log as well.
        let run = world.run(&["cat", &file]);
        assert!(run.status == Some(3) && run.stderr.contains("a.db-"), "{:?} {}", run.status, run.stderr);
        // A file that is merely named like a log is an ordinary file.
        fs::write(data.join("notes-journal"), "newer").unwrap();
        let run = world.run(&["restore", &format!("{place}/notes"), "--in-place"]);
        assert_eq!(run.status, Some(0), "{run:?}");
        assert_eq!(fs::read_to_string(data.join("notes-journal")).unwrap(), "newer");
        // The database has been changed since, and is kept.
        fs::remove_dir_all(&data).unwrap();
        fs::create_dir(&data).unwrap();
        let mut sqlite = Command::new("sqlite3");
        sqlite.args(["-batch", text(&data.join("a.db")), "CREATE TABLE t(a); INSERT INTO t VALUES (7)"]);
        succeed(sqlite);
        for kept in [["--overwrite", "never"], ["--exclude", "a.db"]] {
            let run = world.run(&[&["restore", &place, "--in-place"], &kept[..]].concat());
            assert_eq!(run.status, Some(0), "{run:?}");
            assert_eq!(sum(&data.join("a.db")), "7", "{mode} {kept:?}");
        }
    }
}

#[test]
fn a_running_executable_is_replaced() {
    let world = World::new();
    fs::create_dir(world.path("bin")).unwrap();
    let program = world.path("bin/program");
    copy_program("/bin/sleep", &program);
    let end = File::options().append(true).open(&program).unwrap();
    end.set_len(20 << 20).unwrap();
    drop(end);
    assert_eq!(world.run(&["backup", "bin"]).status, Some(0));
    let end = File::options().write(true).open(&program).unwrap();
    end.write_all_at(b"newer", 19 << 20).unwrap();
    drop(end);
    let mut running = Command::new(&program).arg("600").spawn().unwrap();
    let run = world.run(&["restore", &format!("latest:{}", text(&program)), "--in-place", "--yes"]);
    running.kill().unwrap();
    running.wait().unwrap();
    assert_eq!(run.status, Some(0), "{run:?}");
    assert_eq!(fs::read(&program).unwrap()[19 << 20..][..5], [0; 5]);
}

#[test]
#[ignore = "system"]
fn an_interrupted_rescue_keeps_database_files_that_were_used_since_and_completes_the_others() {
    if !are_there(&["sqlite3"]) {
        return;
    }
    let world = World::new();
    let ask = |file: &Path, question: &str| {
        let mut sqlite = Command::new("sqlite3");
        sqlite.args(["-batch", text(file), question]);
        succeed(sqlite)
    };
    let data = with_log(&world, "wal");
    for name in ["used", "plain", "idle", "half"] {
        ask(&data.join(name), "PRAGMA journal_mode=wal; CREATE TABLE t(a); INSERT INTO t VALUES (1)");
    }
    fs::write(data.join("dump.rdb"), "REDIS old").unwrap();
    let mut config =
        format!("[repository.main]\nurl = {:?}\n[job.all]\nsources = {data:?}\n", world.path("repo"));
    for name in ["used", "idle"] {
        let path = data.join(name);
        config += &format!("[[job.all.database]]\nname = '{name}'\nengine = 'sqlite'\npath = {path:?}\n");
    }
    fs::write(world.path("lifeboat.toml"), config).unwrap();
    assert_eq!(databases::run(&world, &["backup", "all"]).status, Some(0));
    let there = |name: &str| world.path("new").join(data.strip_prefix("/").unwrap()).join(name);
    let rescue = || databases::run(&world, &["rescue", "--target", "new", "--confirm", &this_machine()]);
    let first = rescue();
    assert_eq!(first.status, Some(0), "{first:?}");
    // A killed rescue leaves its marker without an end time.
    let file = world.path("state/restored.json");
    let mut marks: serde_json::Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    assert!(!marks[0]["until"].take().is_null());
    fs::write(&file, marks.to_string()).unwrap();
    File::options().write(true).open(there("half")).unwrap().set_len(4096).unwrap();
    ["used", "plain"].iter().for_each(|name| drop(ask(&there(name), "INSERT INTO t VALUES (2)")));
    fs::write(there("dump.rdb"), "REDIS new").unwrap();
    let mut only_logged = Command::new("sqlite3");
    only_logged.arg(there("a.db")).args([".dbconfig no_ckpt_on_close on", "INSERT INTO t VALUES (4, '')"]);
    succeed(only_logged);
    for run in [rescue(), rescue()] {
        assert_eq!((run.status, run.stdout.matches("\nKEEPS ").count()), (Some(3), 4), "{run:?}");
    }
    let sums = ["used", "plain", "a.db", "idle", "half"].map(|name| sum(&there(name)));
    assert_eq!(sums, ["3", "3", "7", "1", "1"]);
    assert_eq!(fs::read_to_string(there("dump.rdb")).unwrap(), "REDIS new");
}
