//! `rescue`: two hosts with three jobs and two databases are lost, and one command restores them.

use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;
use std::time::Instant;

use serde_json::Value;

use crate::databases::{
    self, MARIADB_PROGRAMS, PG_PROGRAMS, PG_SHOP, mariadb_new, mariadb_query, mariadb_start, pg_new,
    pg_query, text,
};
use crate::kill_points::Killer;
use crate::program::{NoSidecars, Run, Sandbox, finish};
use crate::runbook::Site;
use crate::servers::{Server, Writer, are_there, find, succeed};
use crate::world::{World, assert_same, make_sample, noise, this_machine};

/// The site before it is lost: web1 with files and mail, db1 with a PostgreSQL and a SQLite file.
struct LostSite {
    site: Site,
    server: Server,
}

/// The query results from the shop database and from the SQLite file.
fn sums(server: &Server, file: &std::path::Path) -> (String, String) {
    let mut sqlite = Command::new("sqlite3");
    sqlite.args(["-batch", text(file), "SELECT sum(a) FROM t"]);
    (pg_query(&server.dir, "shop", "SELECT count(*), sum(balance) FROM account"), succeed(sqlite))
}

impl LostSite {
    fn new() -> Option<Self> {
        if !are_there(PG_PROGRAMS) || !are_there(&["sqlite3"]) {
            return None;
        }
        let site = Site::new();
        let world = &site.world;
        make_sample(&world.path("web/site"));
        fs::create_dir_all(world.path("web/mail")).unwrap();
        (0..40).for_each(|n| fs::write(world.path(format!("web/mail/{n}")), noise(50_000, n)).unwrap());
        fs::create_dir_all(world.path("data")).unwrap();
        let mut sqlite = Command::new("sqlite3");
        sqlite.args(["-batch", text(&world.path("data/app.db"))]);
        sqlite.arg("CREATE TABLE t(a); INSERT INTO t VALUES (1), (41)");
        succeed(sqlite);
        let server = pg_new(&world.path("pg"));
        pg_query(&server.dir, "postgres", "CREATE DATABASE shop");
        pg_query(&server.dir, "shop", PG_SHOP);
        let bin = find("pg_dump").unwrap().parent().unwrap().to_owned();
        let config = format!(
            "[defaults]\nhost = 'standby'\n\
             [channel.book]\ntype = 'command'\nprogram = ['sh', '-c', 'cat >> {}; echo >> {0}']\n\
             [contact.oncall]\nchannels = 'book'\n[contact.management]\nchannels = 'book'\n\
             [repository.main]\nurl = {:?}\nidentity_file = {:?}\n\
             [job.site]\nsources = {:?}\nhost = 'web1'\n[job.mail]\nsources = {:?}\nhost = 'web1'\n\
             [job.shop]\nsources = {:?}\nhost = 'db1'\n\
             [[job.shop.database]]\nname = 'main'\nengine = 'postgres'\nsocket = {:?}\nuser = 'postgres'\n\
             bin_dir = {bin:?}\n[[job.shop.database]]\nname = 'file'\nengine = 'sqlite'\npath = {:?}\n",
            world.path("told").display(),
            world.path("repo"),
            world.path("identity"),
            world.path("web/site"),
            world.path("web/mail"),
            world.path("data"),
            server.dir,
            world.path("data/app.db"),
        );
        fs::write(world.path("etc/lifeboat.toml"), config).unwrap();
        let lost = Self { site, server };
        let run = lost.run(&["backup", "--all"]);
        assert_eq!(run.status, Some(0), "{run:?}");
        Some(lost)
    }

    fn run(&self, words: &[&str]) -> Run {
        self.site.run(words)
    }

    fn path(&self, name: &str) -> std::path::PathBuf {
        self.site.path(name)
    }

    /// Adds the job `name` with a database of this name and these `settings`, and backs it up.
    fn add_job(&self, name: &str, host: &str, settings: &str) {
        let file = self.path("etc/lifeboat.toml");
        let job =
            format!("[job.{name}]\nhost = '{host}'\n[[job.{name}.database]]\nname = '{name}'\n{settings}\n");
        fs::write(&file, fs::read_to_string(&file).unwrap() + &job).unwrap();
        let run = self.run(&["backup", name]);
        assert_eq!(run.status, Some(0), "{run:?}");
    }

    /// Asserts that all files are restored below `new`, and that the server has its original data.
    fn assert_restored(&self, before: &(String, String)) {
        let new = |host: &str, path: &str| {
            let own = self.path(path);
            self.path("new").join(host).join(own.strip_prefix("/").unwrap())
        };
        for path in ["web/site", "web/mail"] {
            assert_same(&self.path(path), &new("web1", path));
        }
        assert_eq!(sums(&self.server, &new("db1", "data/app.db")), *before);
    }
}

fn document(run: &Run) -> Value {
    serde_json::from_str(run.stdout.lines().last().unwrap_or_default()).unwrap_or_else(|_| panic!("{run:?}"))
}

#[test]
#[ignore = "system"]
fn one_command_restores_every_job_of_every_host_and_reports_what_it_compared() {
    let Some(lost) = LostSite::new() else { return };
    let before = sums(&lost.server, &lost.path("data/app.db"));
    pg_query(&lost.server.dir, "postgres", "DROP DATABASE shop");
    let target = lost.path("new");
    let words = ["rescue", "--target", text(&target)];
    let shown = lost.run(&[&words[..], &["--dry-run"]].concat());
    assert_eq!(shown.status, Some(0), "{shown:?}");
    for part in ["web1/mail", "web1/site", "db1/shop", "space ", "nothing was done"] {
        assert!(format!("{}{}", shown.stdout, shown.stderr).contains(part), "{part}: {shown:?}");
    }
    assert!(!target.exists());
    let page = lost.site.ok(&["plan", "show", "--format", "html"]).stdout;
    assert!(page.contains("h2{break-after:avoid}") && !page.contains("no check verifies"), "{page}");
    let refused = lost.run(&words);
    assert_eq!(refused.status, Some(13), "{refused:?}");
    assert!(refused.stderr.contains(&format!("--confirm {}", this_machine())), "{refused:?}");
    let run = lost.run(&[&words[..], &["--confirm", &this_machine(), "--json"]].concat());
    assert_eq!(run.status, Some(0), "{run:?}");
    let record = document(&run);
    assert_eq!(record["host"], this_machine(), "its configuration names another");
    let summary = record["summary"].as_str().unwrap();
    assert!(summary.contains("main: views, functions, triggers and privileges"), "{summary}");
    assert!(
        summary.starts_with("3 jobs restored, and everything") && summary.contains("2 database dumps"),
        "{summary}"
    );
    assert!(summary.contains("(601 rows counted"), "{summary}");
    let jobs = record["rehearsals"].as_array().unwrap();
    assert!(jobs.iter().all(|job| job["compared"]["files"].as_u64() > Some(0)), "{record}");
    lost.assert_restored(&before);
    assert!(!lost.path("state/rescues").read_dir().unwrap().any(|_| true), "it is over");
    let report = lost.run(&["drill", "report"]);
    assert!(report.stdout.starts_with("Rescue "), "{report:?}");
}

#[test]
#[ignore = "system"]
fn missing_parts_of_a_job_are_reported_with_the_command_that_restores_them() {
    let Some(lost) = LostSite::new() else { return };
    let target = lost.path("new");
    // The database is still there, and is not replaced.
    let run = lost.run(&["rescue", "db1", "--target", text(&target), "--confirm", &this_machine()]);
    assert_eq!(run.status, Some(3), "{run:?}");
    assert!(run.stdout.contains("NOT everything was restored: 1 of 1 job failed: db1/shop"), "{run:?}");
    assert!(run.stderr.contains("lifeboat database restore"), "{run:?}");
}

#[test]
#[ignore = "system"]
fn a_job_that_was_never_backed_up_is_detected_from_the_published_configuration() {
    let Some(lost) = LostSite::new() else { return };
    let file = lost.path("etc/lifeboat.toml");
    let config = fs::read_to_string(&file).unwrap();
    fs::write(&file, format!("{config}[job.never]\nsources = '/srv'\nhost = 'web1'\n")).unwrap();
    assert_eq!(lost.run(&["config", "publish"]).status, Some(0));
    let run = lost.run(&["rescue", "web1", "--target", text(&lost.path("new"))]);
    assert_eq!(run.status, Some(3), "{run:?}");
    assert!(run.stdout.contains("1 of 3 jobs failed: web1/never"), "{run:?}");
}

#[test]
#[ignore = "system"]
fn a_repeatedly_killed_rescue_restores_what_was_lost_in_between() {
    let Some(lost) = LostSite::new() else { return };
    let before = sums(&lost.server, &lost.path("data/app.db"));
    pg_query(&lost.server.dir, "postgres", "DROP DATABASE shop");
    let target = lost.path("new");
    let words = ["rescue", "--target", text(&target), "--confirm", &this_machine(), "--json"];
    let below = |host: &str, path: &str| target.join(host).join(lost.path(path).strip_prefix("/").unwrap());
    let mail = below("web1", "web/mail/7");
    let killer = Killer::new();
    // The databases come first, and then the files of web1.
    for (pattern, at) in
        [("*journal*", 4), ("*journal*", 9), ("*/web/mail/*", 39), ("*/web/mail/*", 2), ("*/web/mail/*", 1)]
    {
        assert!(killer.kills(lost.site.command(&words), pattern, at), "it had ended: {pattern} {at}");
        // Files that were already restored are lost or changed again.
        let _ = fs::remove_file(&mail);
        let other = below("web1", "web/mail/8");
        if let Ok(stat) = fs::metadata(&other) {
            fs::write(&other, noise(50_000, 1)).unwrap();
            let file = File::options().append(true).open(&other).unwrap();
            file.set_modified(stat.modified().unwrap()).unwrap();
        }
        let _ = fs::remove_file(below("db1", "data/app.db"));
    }
    let run = lost.run(&words);
    assert_eq!(run.status, Some(0), "{run:?}");
    let record = document(&run);
    let jobs = record["rehearsals"].as_array().unwrap();
    assert_eq!(jobs.len(), 3);
    let mail = jobs.iter().find(|job| job["name"] == "web1/mail").unwrap();
    assert_eq!(mail["compared"]["files"], 40, "each counts once: {record}");
    lost.assert_restored(&before);
}

#[test]
#[ignore = "system"]
fn a_database_loaded_before_an_interruption_is_checked_again() {
    let Some(lost) = LostSite::new() else { return };
    let before = sums(&lost.server, &lost.path("data/app.db"));
    pg_query(&lost.server.dir, "postgres", "DROP DATABASE shop");
    let target = lost.path("new");
    let words = ["rescue", "--target", text(&target), "--confirm", &this_machine(), "--json"];
    // The databases are those of the first host, and its files come last.
    let killer = Killer::new();
    assert!(killer.kills(lost.site.command(&words), "*/new/web1/*", 1), "it had ended");
    assert_eq!(sums(&lost.server, &lost.path("data/app.db")), before, "it is loaded");
    fs::remove_dir_all(target.join("web1")).unwrap();
    assert!(killer.kills(lost.site.command(&words), "*/new/web1/*", 1), "it had ended");
    pg_query(&lost.server.dir, "postgres", "DROP DATABASE shop");
    fs::remove_dir_all(target.join("web1")).unwrap();
    assert!(killer.kills(lost.site.command(&words), "*/new/web1/*", 1), "it had ended");
    // The database is in use by now.
    pg_query(&lost.server.dir, "shop", "UPDATE account SET balance = 7 WHERE id = 7");
    let run = lost.run(&words);
    assert_eq!(run.status, Some(0), "{run:?}");
    assert!(run.stdout.contains("database main, which has been in use since an earlier rescue"), "{run:?}");
    assert!(!run.stderr.contains("to restore what is missing"), "{run:?}");
    assert_eq!(pg_query(&lost.server.dir, "shop", "SELECT balance FROM account WHERE id = 7"), "7");
}

#[test]
#[ignore = "system"]
fn a_rescue_that_is_repeated_once_a_server_is_up_keeps_what_it_loaded_before() {
    let Some(lost) = LostSite::new() else { return };
    if !are_there(MARIADB_PROGRAMS) {
        return;
    }
    let maria = mariadb_new(&lost.path("maria"));
    mariadb_query(
        &maria.dir,
        "CREATE DATABASE wiki; CREATE TABLE wiki.page (id INT); INSERT INTO wiki.page VALUES (1)",
    );
    let dir = maria.dir.clone();
    lost.add_job("wiki", "db1", &format!("engine = 'mariadb'\nuser = 'root'\nsocket = {:?}", dir.join("s")));
    pg_query(&lost.server.dir, "postgres", "DROP DATABASE shop");
    mariadb_query(&dir, "DROP DATABASE wiki");
    drop(maria);
    let target = lost.path("new");
    let words = ["rescue", "db1", "--target", text(&target), "--confirm", &this_machine()];
    let run = lost.run(&words);
    assert_eq!(run.status, Some(3), "{run:?}");
    assert!(run.stdout.contains("1 of 2 jobs failed: db1/wiki"), "{run:?}");
    let told = format!("{}{}", run.stdout, run.stderr);
    assert!(told.contains("ERROR 2002") && !told.contains("--batch"), "the reason alone: {told}");
    let maria = mariadb_start(&dir);
    for again in [&["main of db1/shop"][..], &["main of db1/shop", "wiki of db1/wiki"]] {
        let run = lost.run(&words);
        assert_eq!(run.status, Some(0), "{run:?}");
        for database in again {
            let told = format!("database {database} was already loaded, and has been compared again");
            assert!(run.stderr.contains(&told), "{told}: {run:?}");
        }
        assert!(run.stdout.contains("3 database dumps (602 rows"), "{run:?}");
        assert_eq!(run.stderr.matches("already exist").count(), again.len(), "{run:?}");
        assert_eq!(mariadb_query(&maria.dir, "SELECT id FROM wiki.page"), "1");
    }
    pg_query(&lost.server.dir, "shop", "DROP TABLE moved; UPDATE account SET balance = 7 WHERE id = 7");
    mariadb_query(&maria.dir, "INSERT INTO wiki.page VALUES (2)");
    let run = lost.run(&words);
    assert_eq!(run.status, Some(3), "{run:?}");
    // A missing table may have been lost, but new rows are user data.
    assert!(run.stdout.contains("1 of 2 jobs failed: db1/shop"), "{run:?}");
    assert!(run.stdout.contains("a table of the dump is now missing"), "{run:?}");
    assert!(run.stdout.contains("database wiki, which has been in use since an earlier rescue"), "{run:?}");
    assert!(run.stderr.contains(" main --to ANOTHER-SERVER"), "{run:?}");
    assert_eq!(pg_query(&lost.server.dir, "shop", "SELECT balance FROM account WHERE id = 7"), "7");
    assert_eq!(mariadb_query(&maria.dir, "SELECT count(*) FROM wiki.page"), "2");
}

#[test]
#[ignore = "system"]
fn databases_of_two_hosts_that_would_collide_in_one_server_are_reported_before_anything_is_done() {
    let Some(lost) = LostSite::new() else { return };
    let before = sums(&lost.server, &lost.path("data/app.db"));
    let own = format!("engine = 'postgres'\nsocket = {:?}\nuser = 'postgres'", lost.server.dir);
    lost.add_job("other", "db2", &own);
    pg_query(&lost.server.dir, "postgres", "DROP DATABASE shop");
    let target = lost.path("new");
    let words = ["rescue", "db1", "db2", "--target", text(&target)];
    let clash = "db1/shop also has a database shop for the same server, and is loaded first";
    let shown = lost.run(&[&words[..], &["--dry-run"]].concat());
    assert!(shown.stdout.contains(&format!("MISSING   db2/other: other: {clash}")), "{shown:?}");
    let run = lost.run(&[&words[..], &["--confirm", &this_machine()]].concat());
    assert_eq!(run.status, Some(3), "{run:?}");
    assert!(run.stdout.contains("1 of 2 jobs failed: db2/other"), "{run:?}");
    assert!(
        run.stderr.contains(" other --to ANOTHER-SERVER") && !run.stderr.contains("--replace"),
        "{run:?}"
    );
    let file = target.join("db1").join(lost.path("data/app.db").strip_prefix("/").unwrap());
    assert_eq!(sums(&lost.server, &file), before);
}

#[test]
#[ignore = "system"]
fn files_that_will_be_overwritten_are_listed_first() {
    let Some(lost) = LostSite::new() else { return };
    let target = lost.path("new");
    let there = |name: &str| target.join(lost.path("web/mail").strip_prefix("/").unwrap()).join(name);
    fs::create_dir_all(there("")).unwrap();
    fs::write(there("3"), "mine").unwrap();
    fs::copy(lost.path("web/mail/4"), there("4")).unwrap();
    let words = ["rescue", "web1", "--target", text(&target)];
    let shown = lost.run(&[&words[..], &["--dry-run"]].concat());
    let named = shown.stdout.lines().find(|line| line.starts_with("OVERWRITES")).unwrap_or_default();
    assert!(named.contains(text(&there("3"))) && !named.contains("/5"), "{shown:?}");
    let refused = lost.run(&words);
    assert_eq!(refused.status, Some(13), "{refused:?}");
    assert_eq!(fs::read_to_string(there("3")).unwrap(), "mine");
}

#[test]
#[ignore = "system"]
fn a_newer_database_file_stays_until_the_command_that_is_shown_replaces_it() {
    if !are_there(&["sqlite3"]) {
        return;
    }
    let world = World::new();
    let ask = |file: &std::path::Path, question: &str| {
        let mut sqlite = Command::new("sqlite3");
        sqlite.args(["-batch", text(file), question]);
        succeed(sqlite)
    };
    fs::create_dir(world.path("data")).unwrap();
    let file = world.path("data/app.db");
    ask(&file, "CREATE TABLE t(a); INSERT INTO t VALUES (1)");
    // There is no dump of this one.
    fs::copy(&file, world.path("data/plain.db")).unwrap();
    fs::write(
        world.path("lifeboat.toml"),
        format!(
            "[defaults]\nhost = 'web1'\n[repository.main]\nurl = {:?}\n\
             [job.all]\nsources = {:?}\nexclude = 'app.db'\n\
             [[job.all.database]]\nname = 'file'\nengine = 'sqlite'\npath = {file:?}\n",
            world.path("repo"),
            world.path("data"),
        ),
    )
    .unwrap();
    assert_eq!(databases::run(&world, &["backup", "all"]).status, Some(0));
    let target = world.path("new");
    let there = target.join(file.strip_prefix("/").unwrap());
    let files = [there.with_file_name("plain.db"), there];
    let rescue =
        || databases::run(&world, &["rescue", "--target", text(&target), "--confirm", &this_machine()]);
    assert_eq!(rescue().status, Some(0));
    files.iter().for_each(|file| drop(ask(file, "INSERT INTO t VALUES (2)")));
    fs::remove_dir_all(world.path("state")).unwrap();
    let runs = [rescue(), rescue()];
    for run in &runs {
        assert_eq!(run.status, Some(3), "{run:?}");
        assert!(
            run.stdout.matches("\nKEEPS ").count() == 2 && !run.stdout.contains("\nOVERWRITES"),
            "{run:?}"
        );
    }
    files.iter().for_each(|file| assert_eq!(ask(file, "SELECT count(*) FROM t"), "2"));
    run_suggested_replace(&runs[1], |words| databases::run(&world, words));
    files.iter().for_each(|file| assert_eq!(ask(file, "SELECT count(*) FROM t"), "1"));
}

fn run_suggested_replace(rescue: &Run, run: impl Fn(&[&str]) -> Run) {
    for line in rescue.stderr.lines().skip_while(|line| !line.contains("LOSE its current")).skip(1) {
        let replaced = run(&line.split_whitespace().skip(1).collect::<Vec<_>>());
        assert_eq!(replaced.status, Some(0), "{line}: {replaced:?}");
    }
}

#[test]
#[ignore = "system"]
fn a_rescue_after_a_newer_backup_says_what_the_server_has_and_how_to_replace_it() {
    let Some(lost) = LostSite::new() else { return };
    pg_query(&lost.server.dir, "postgres", "DROP DATABASE shop");
    let words = ["rescue", "db1", "--target", "new", "--confirm", &this_machine()];
    lost.site.ok(&words);
    let add = || pg_query(&lost.server.dir, "shop", "UPDATE counted SET moves = moves + 1 RETURNING moves");
    add();
    lost.site.ok(&["backup", "shop"]);
    add();
    let run = lost.run(&words);
    assert_eq!((run.status, add().as_str()), (Some(3), "3"), "{run:?}");
    let told = run.stdout.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(told.contains("the server already has shop, ") && told.contains("an earlier rescue"), "{run:?}");
    run_suggested_replace(&run, |words| lost.run(words));
    assert_eq!(add(), "2");
}

#[test]
fn a_directory_damaged_in_the_newest_snapshot_comes_from_the_newest_intact_one() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    let (inner, other) = (world.path("data/inner/a"), world.path("data/other"));
    fs::create_dir_all(inner.parent().unwrap()).unwrap();
    let back_up = |path: &std::path::Path, text: &str| {
        fs::write(path, text).unwrap();
        assert_eq!(world.run(&["backup", "data", "--host", "web1"]).status, Some(0));
        world.objects("packs")
    };
    let before = back_up(&inner, "old");
    let damaged = back_up(&inner, "newer");
    back_up(&other, "newest");
    damaged.iter().filter(|pack| !before.contains(pack)).for_each(|pack| fs::remove_file(pack).unwrap());
    fs::remove_dir_all(world.path("cache")).unwrap();
    let target = world.path("new");
    let run = world.run(&["rescue", "--target", text(&target), "--json"]);
    assert_eq!(run.status, Some(4), "{run:?}");
    let read =
        |path: &std::path::Path| fs::read_to_string(target.join(path.strip_prefix("/").unwrap())).unwrap();
    assert_eq!((read(&inner), read(&other)), ("old".into(), "newest".into()));
    let job = &document(&run)["rehearsals"][0];
    let [finding] = job["findings"].as_array().unwrap().as_slice() else { panic!("{job}") };
    assert_eq!(finding["what"], text(inner.parent().unwrap()));
    assert!(finding["why"].as_str().unwrap().starts_with("restored from the backup of "), "{finding}");
}

#[test]
fn holes_of_sparse_files_need_no_room() {
    let world = World::new();
    fs::create_dir(world.path("data")).unwrap();
    let sparse = File::create(world.path("data/sparse")).unwrap();
    // This is larger than any test machine's disk.
    sparse.set_len(4 << 40).unwrap();
    assert_eq!(world.run(&["backup", "data", "--host", "web1"]).status, Some(0));
    let target = world.path("new");
    let run = world.run(&["rescue", "--target", text(&target)]);
    assert_eq!(run.status, Some(0), "{run:?}");
    let back = target.join(world.path("data/sparse").strip_prefix("/").unwrap());
    assert_eq!(fs::metadata(back).unwrap().len(), 4 << 40);
    let drill = world.run(&["drill"]);
    assert_eq!(drill.status, Some(0), "{drill:?}");
}

#[test]
fn what_the_newest_snapshot_lacks_comes_from_the_newest_that_has_it() {
    let world = World::new();
    let [one, other] = ["one", "other"].map(|name| world.path(name));
    [&one, &other].iter().for_each(|dir| make_sample(dir));
    fs::write(
        world.path("lifeboat.toml"),
        format!(
            "[defaults]\nhost = 'web1'\n[repository.main]\nurl = {:?}\n\
             [job.all]\nsources = [{one:?}, {other:?}]\n",
            world.path("repo")
        ),
    )
    .unwrap();
    assert_eq!(databases::run(&world, &["backup", "all"]).status, Some(0));
    fs::rename(&other, world.path("unmounted")).unwrap();
    fs::write(one.join("since"), "then").unwrap();
    assert_eq!(databases::run(&world, &["backup", "all"]).status, Some(3));
    fs::rename(world.path("unmounted"), &other).unwrap();
    let target = world.path("new");
    let run = databases::run(&world, &["rescue", "--target", text(&target)]);
    assert_eq!(run.status, Some(0), "{run:?}");
    assert!(run.stdout.contains("has no complete copy"), "{run:?}");
    for path in [&one, &other] {
        assert_same(path, &target.join(path.strip_prefix("/").unwrap()));
    }
}

#[test]
#[ignore = "system"]
fn a_file_that_recent_backups_could_not_read_is_reported_with_a_command_that_restores_it() {
    let world = World::new();
    fs::create_dir(world.path("data")).unwrap();
    ["a", "b"].iter().for_each(|name| fs::write(world.path("data").join(name), *name).unwrap());
    let words = ["backup", "data", "--host", "web1"];
    assert_eq!(world.run(&words).status, Some(0));
    // Root can read almost any file, and truncating a file while it is read would be a race.
    let mut command = world.command(&words);
    fs::set_permissions(world.path("data/b"), fs::Permissions::from_mode(0o000)).unwrap();
    if fs::read(world.path("data/b")).is_ok() {
        if !are_there(&["setpriv"]) {
            return;
        }
        let own = command;
        command = Command::new("setpriv");
        command.args(["--bounding-set=-dac_override,-dac_read_search", "--inh-caps=-all", "--"]);
        command.arg(own.get_program()).args(own.get_args());
        let set = own.get_envs().filter_map(|(name, value)| Some((name, value?)));
        command.envs(set).current_dir(own.get_current_dir().unwrap());
    }
    assert_eq!(finish(command).status, Some(3));
    fs::set_permissions(world.path("data/b"), fs::Permissions::from_mode(0o644)).unwrap();
    let target = world.path("new");
    let run = world.run(&["rescue", "--target", text(&target)]);
    assert_eq!(run.status, Some(3), "{run:?}");
    let line = run.stderr.lines().find(|line| line.trim().starts_with("lifeboat restore")).unwrap();
    let words: Vec<&str> = line.split_whitespace().skip(1).collect();
    assert_eq!(world.run(&words).status, Some(0), "{line}");
    let back = target.join(world.path("data/b").strip_prefix("/").unwrap());
    assert_eq!(fs::read_to_string(back).unwrap(), "b", "{line}");
}

/// Two hosts with four jobs and three databases, of which only the repository and a key are left.
#[test]
#[ignore = "system"]
fn a_lost_site_is_restored_and_compared_after_two_commands() {
    let Some(lost) = LostSite::new() else { return };
    if !are_there(MARIADB_PROGRAMS) {
        return;
    }
    let maria = mariadb_new(&lost.path("maria"));
    mariadb_query(
        &maria.dir,
        "CREATE DATABASE wiki; CREATE TABLE wiki.page (id INT PRIMARY KEY, text TEXT); \
         INSERT INTO wiki.page VALUES (1, 'one'), (2, 'two'); \
         CREATE VIEW wiki.first AS SELECT * FROM wiki.page WHERE id = 1",
    );
    let socket = maria.dir.join("s");
    lost.add_job("wiki", "db1", &format!("engine = 'mariadb'\nuser = 'root'\nsocket = {socket:?}"));
    let mut writers = [
        Writer::start(databases::psql(&lost.server.dir, "shop"), databases::PG_MOVE),
        Writer::start(databases::mariadb(&maria.dir), "UPDATE wiki.page SET text = UUID() WHERE id = 2;\n"),
    ];
    lost.site.ok(&["backup", "--all"]);
    assert!(writers.iter_mut().all(Writer::is_writing));
    drop(writers);
    let run = lost.run(&["config", "publish"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    let before = sums(&lost.server, &lost.path("data/app.db"));
    pg_query(&lost.server.dir, "postgres", "DROP DATABASE shop");
    mariadb_query(&maria.dir, "DROP DATABASE wiki");
    ["etc", "state", "cache"].iter().for_each(|name| drop(fs::remove_dir_all(lost.path(name))));

    let (new, begun) = (Sandbox::new(), Instant::now());
    let (repo, key) = (lost.path("repo"), lost.path("identity"));
    let run = new.run(&["bootstrap", text(&repo), "--identity", text(&key), "--json"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    let next = document(&run)["next"].clone();
    let [command] = next.as_array().unwrap().as_slice() else { panic!("one command does the rest: {next}") };
    let line = format!("exec {} --confirm {} --json", command.as_str().unwrap(), this_machine());
    let shell = || {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", &line]).env_clear().env("PATH", "/usr/bin:/bin");
        shell.env("HOME", new.home.path()).current_dir(new.home.path());
        shell
    };
    // The power fails when all databases are loaded, and the command is repeated.
    assert!(Killer::new().kills(shell(), "*/restored/web1/*", 1), "it had ended");
    let run = finish(shell());
    assert_eq!(run.status, Some(0), "{line}: {run:?}");
    println!("two commands, {:.1} s", begun.elapsed().as_secs_f64());
    let summary = document(&run)["summary"].as_str().unwrap().to_owned();
    assert!(
        summary.starts_with("4 jobs restored, and everything") && summary.contains("3 database dumps"),
        "{summary}"
    );
    fs::rename(new.path("restored"), lost.path("new")).unwrap();
    lost.assert_restored(&before);
    assert_eq!(mariadb_query(&maria.dir, "SELECT text FROM wiki.first"), "one");
}

/// Runs a starter runbook unmodified, approving every prompt.
fn run_starter(lost: &LostSite, runbook: &str, inputs: &[&str], expected: i32) -> String {
    lost.site.ok(&["runbook", "init", runbook]);
    let mut words = vec!["runbook", "run", runbook];
    inputs.iter().for_each(|input| words.extend(["--input", input]));
    let mut child = lost.site.spawn(&words);
    let status = lost.site.attend(&mut child);
    let output = child.wait_with_output().unwrap();
    assert_eq!(status, Some(expected), "{}", String::from_utf8_lossy(&output.stderr));
    lost.site.ok(&["runbook", "report"]).stdout
}

#[test]
#[ignore = "system"]
fn the_starter_for_a_lost_site_restores_all_of_it_and_reports_what_was_compared() {
    let Some(lost) = LostSite::new() else { return };
    let before = sums(&lost.server, &lost.path("data/app.db"));
    pg_query(&lost.server.dir, "postgres", "DROP DATABASE shop");
    let target = format!("target={}", lost.path("new").display());
    let report = run_starter(&lost, "full-site-loss", &[&target], 0);
    lost.assert_restored(&before);
    for part in
        ["Recovered after", "3 jobs restored, and everything", "2 database dumps", "(601", "Not compared: "]
    {
        assert!(report.contains(part), "{part}: {report}");
    }
    let told = lost.site.told();
    assert!(told.contains("3 jobs restored, and everything") && !told.contains("NOT everything"), "{told}");
}

#[test]
#[ignore = "system"]
fn the_starters_for_an_attack_and_for_one_host_restore_the_original_data() {
    let Some(lost) = LostSite::new() else { return };
    let before = sums(&lost.server, &lost.path("data/app.db"));
    let file = lost.path("etc/lifeboat.toml");
    let more = "[contact.security]\nchannels = 'book'\n[contact.staff]\nchannels = 'book'\n";
    fs::write(&file, fs::read_to_string(&file).unwrap() + more).unwrap();
    let target = |name: &str| format!("target={}", lost.path(name).display());
    pg_query(&lost.server.dir, "postgres", "DROP DATABASE shop");
    run_starter(&lost, "ransomware", &[&target("new"), "before=2099-01-01"], 0);
    lost.assert_restored(&before);
    pg_query(&lost.server.dir, "postgres", "DROP DATABASE shop");
    fs::remove_dir_all(lost.path("new/db1")).unwrap();
    fs::remove_dir_all(lost.path("state")).unwrap();
    run_starter(&lost, "one-host", &[&target("new/db1"), "host=db1"], 0);
    lost.assert_restored(&before);
}

#[test]
#[ignore = "system"]
fn a_runbook_never_reports_recovered_if_part_of_a_job_is_missing() {
    let Some(lost) = LostSite::new() else { return };
    // The database is still there, and is not replaced.
    let target = format!("target={}", lost.path("new").display());
    let report = run_starter(&lost, "one-host", &[&target, "host=db1"], 3);
    assert!(
        report.contains("NOT everything was restored") && !report.contains("Recovered after"),
        "{report}"
    );
    assert!(lost.site.told().contains("NOT everything was restored"), "{}", lost.site.told());
}

#[test]
fn manual_backups_are_restored_too_and_before_sets_the_cutoff() {
    let world = World::new();
    fs::create_dir(world.path("data")).unwrap();
    fs::write(world.path("data/a"), "old").unwrap();
    assert_eq!(world.run(&["backup", "data", "--host", "web1"]).status, Some(0));
    let target = world.path("new");
    let none = world.run(&["rescue", "--target", text(&target), "--before", "2001-01-01"]);
    assert_eq!(none.status, Some(2), "{none:?}");
    // The target is empty, so there is no prompt.
    let run = world.run(&["rescue", "--target", text(&target)]);
    assert_eq!(run.status, Some(0), "{run:?}");
    let own = world.path("data");
    assert_same(&own, &target.join(own.strip_prefix("/").unwrap()));
}

#[test]
fn a_backup_that_a_wrong_clock_dated_in_the_future_does_not_hide_newer_data() {
    let world = World::new();
    fs::create_dir(world.path("data")).unwrap();
    fs::write(world.path("data/a"), "old").unwrap();
    let words = ["backup", "data", "--host", "web1"];
    let run = world.run(&[&words[..], &["--time", "2041-01-01"]].concat());
    assert_eq!(run.status, Some(0), "{run:?}");
    fs::write(world.path("data/a"), "newer").unwrap();
    assert_eq!(world.run(&words).status, Some(0));
    let target = world.path("new");
    let run = world.run(&["rescue", "--target", text(&target)]);
    assert_eq!(run.status, Some(0), "{run:?}");
    assert!(run.stderr.contains("dated in the future by a wrong clock"), "{run:?}");
    let back = target.join(world.path("data/a").strip_prefix("/").unwrap());
    assert_eq!(fs::read_to_string(back).unwrap(), "newer");
}

#[test]
fn a_damaged_snapshot_affects_no_other_job_and_an_older_one_is_restored_with_a_finding() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    for host in ["web1", "db1"] {
        fs::create_dir(world.path(host)).unwrap();
        fs::write(world.path(host).join("a"), "old").unwrap();
        assert_eq!(world.run(&["backup", host, "--host", host]).status, Some(0));
    }
    let before: Vec<_> = ["packs", "snapshots"].iter().flat_map(|kind| world.objects(kind)).collect();
    fs::write(world.path("web1/a"), "newer").unwrap();
    assert_eq!(world.run(&["backup", "web1", "--host", "web1"]).status, Some(0));
    let new = |kind: &str| {
        world.objects(kind).into_iter().filter(|path| !before.contains(path)).collect::<Vec<_>>()
    };
    let (packs, records) = (new("packs"), new("snapshots"));
    assert!(!packs.is_empty() && records.len() == 1);
    for (target, lost) in [("trees", packs), ("record", records)] {
        for path in &lost {
            fs::remove_file(path).unwrap();
            if target == "record" {
                fs::write(path, "no record").unwrap();
            }
        }
        let _ = fs::remove_dir_all(world.path("cache"));
        let target = world.path(target);
        let run = world.run(&["rescue", "--target", text(&target), "--json"]);
        assert_eq!(run.status, Some(4), "{run:?}");
        let record = document(&run);
        assert_eq!(record["result"], "damage", "{record}");
        for job in record["rehearsals"].as_array().unwrap() {
            let is_damaged = job["name"].as_str().unwrap().starts_with("web1");
            assert_eq!(job["findings"].as_array().unwrap().len(), usize::from(is_damaged), "{record}");
        }
        for host in ["web1", "db1"] {
            let back = target.join(host).join(world.path(host).strip_prefix("/").unwrap()).join("a");
            assert_eq!(fs::read_to_string(back).unwrap(), "old", "{run:?}");
        }
    }
}
