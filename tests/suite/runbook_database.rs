//! The starter runbook for a damaged database, on a real PostgreSQL. The database is restored from a snapshot and
//! compared. Contacts are notified by mail and webhook, and nobody acknowledges, so the notification escalates. The
//! restored database then replaces the damaged one.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use crate::runbook::Site;

const NOBODY: u32 = 65_534;

/// The directory of the PostgreSQL server programs, in Debian's location or another.
fn binaries() -> Option<PathBuf> {
    let initdb =
        crate::skip::are_there(&["initdb", "postgres", "psql"]).then(|| crate::skip::find("initdb"))??;
    initdb.parent().map(Path::to_owned)
}

/// A server on a private socket, stopped when dropped.
struct Postgres {
    dir: PathBuf,
    child: Child,
}

impl Drop for Postgres {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// PostgreSQL refuses to run as the superuser.
fn unprivileged(program: PathBuf, is_root: bool) -> Command {
    if !is_root {
        return Command::new(program);
    }
    let mut command = Command::new("setpriv");
    command.args(["--reuid=65534", "--regid=65534", "--clear-groups"]).arg(program);
    command
}

impl Postgres {
    fn start(site: &Site, bin: &Path) -> Self {
        let dir = site.path("pg");
        fs::create_dir_all(&dir).unwrap();
        let is_root = chown(&dir, Some(NOBODY), Some(NOBODY)).is_ok();
        for path in [dir.as_path(), dir.parent().unwrap()] {
            fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
        }
        let data = dir.join("data");
        let mut init = unprivileged(bin.join("initdb"), is_root);
        init.arg("-D").arg(&data).args(["-A", "trust", "-U", "postgres", "--no-sync", "-E", "UTF8"]);
        assert!(init.current_dir(&dir).stdout(Stdio::null()).status().unwrap().success());
        let mut server = unprivileged(bin.join("postgres"), is_root);
        server.arg("-D").arg(&data).arg("-k").arg(&dir).args(["-c", "listen_addresses=", "-c", "fsync=off"]);
        let log = fs::File::create(site.path("pg.log")).unwrap();
        let child = server.current_dir(&dir).stdout(Stdio::null()).stderr(log).spawn().unwrap();
        let postgres = Self { dir, child };
        for _ in 0..600 {
            if postgres.ask("postgres", "SELECT 1").is_ok() {
                return postgres;
            }
            thread::sleep(Duration::from_millis(100));
        }
        panic!("PostgreSQL does not answer: {}", fs::read_to_string(site.path("pg.log")).unwrap());
    }

    fn ask(&self, database: &str, query: &str) -> Result<String, String> {
        let mut command = Command::new("psql");
        command.args(["-X", "-tA", "-v", "ON_ERROR_STOP=1", "-U", "postgres", "-d", database, "-c", query]);
        let output = command.arg("-h").arg(&self.dir).output().unwrap();
        if output.status.success() {
            Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
        } else {
            Err(String::from_utf8_lossy(&output.stderr).into_owned())
        }
    }
}

/// A mail server that accepts and stores every message.
fn mail_server() -> (u16, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let mails: Arc<Mutex<Vec<String>>> = Arc::default();
    let kept = Arc::clone(&mails);
    thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            let kept = Arc::clone(&kept);
            thread::spawn(move || take_mail(&stream, &kept));
        }
    });
    (port, mails)
}

fn take_mail(mut stream: &TcpStream, kept: &Mutex<Vec<String>>) {
    let mut lines = BufReader::new(stream).lines().map_while(Result::ok);
    let mut say = |text: &str| drop(stream.write_all(format!("{text}\r\n").as_bytes()));
    say("220 test");
    while let Some(line) = lines.next() {
        match line.to_uppercase().split_whitespace().next().unwrap_or_default() {
            "DATA" => {
                say("354 go on");
                let mail: Vec<String> = lines.by_ref().take_while(|line| line != ".").collect();
                kept.lock().unwrap().push(mail.join("\n"));
                say("250 taken");
            }
            "QUIT" => return say("221 bye"),
            _ => say("250 ok"),
        }
    }
}

/// A webhook receiver that stores the request bodies.
fn hook() -> (u16, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let bodies: Arc<Mutex<Vec<String>>> = Arc::default();
    let kept = Arc::clone(&bodies);
    thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            let mut reader = BufReader::new(&stream);
            let (mut line, mut length) = (String::new(), 0);
            while reader.read_line(&mut line).unwrap_or(0) > 2 {
                if let Some(value) = line.to_lowercase().strip_prefix("content-length:") {
                    length = value.trim().parse().unwrap();
                }
                line.clear();
            }
            let mut body = vec![0; length];
            if reader.read_exact(&mut body).is_ok() {
                kept.lock().unwrap().push(String::from_utf8_lossy(&body).into_owned());
            }
            let _ = (&stream).write_all(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n");
        }
    });
    (port, bodies)
}

#[test]
#[ignore = "system"]
fn the_approval_follows_finding_the_snapshot_and_says_if_the_damaged_state_was_not_kept() {
    let Some(bin) = binaries() else { return };
    let site = Site::new();
    let postgres = Postgres::start(&site, &bin);
    let file = site.path("etc/lifeboat.toml");
    let job = format!(
        "\n[job.shop]\nhost = 'old'\n[[job.shop.database]]\nname = 'main'\nengine = 'postgres'\n\
         socket = {:?}\nuser = 'postgres'\n",
        postgres.dir
    );
    fs::write(&file, fs::read_to_string(&file).unwrap() + &job).unwrap();
    site.ok(&["backup", "shop"]);
    drop(postgres);
    site.ok(&["runbook", "init", "database-corruption"]);
    let begin = |host: &str| {
        let mut words = vec!["runbook", "run", "database-corruption", "--no-wait"];
        let inputs = ["database=postgres", "job=shop", "snapshot=latest", host];
        words.extend(inputs.into_iter().flat_map(|input| ["--input", input]));
        assert_eq!(site.run(&words).status, Some(13));
        let told = site.told();
        let alarm = told.lines().rfind(|line| line.contains("A database is damaged")).expect(&told);
        site.ok(&["notify", "ack", &alarm.split_once("\"id\":\"").expect(alarm).1[..12]]);
        site.run(&["runbook", "resume", "latest", "--no-wait"])
    };
    let wrong = begin("host=new");
    assert!(wrong.stderr.contains("halted at find") && wrong.stderr.contains("host old has"), "{wrong:?}");
    site.run(&["runbook", "abort", "latest"]);
    let asked = begin("host=old");
    assert!(asked.status == Some(13) && asked.stderr.contains("was NOT kept"), "{asked:?}");
    let told = site.told();
    assert!(told.contains("Replace postgres on ") && told.contains("agree --refuse"), "{told}");
}

#[test]
#[ignore = "system"]
fn a_damaged_postgresql_is_restored_checked_and_swapped_in_and_people_are_notified() {
    let Some(bin) = binaries() else { return };
    let site = Site::new();
    let postgres = Postgres::start(&site, &bin);
    postgres.ask("postgres", "CREATE DATABASE shop").unwrap();
    postgres.ask("shop", "CREATE TABLE orders AS SELECT n FROM generate_series(1, 500) n").unwrap();
    let ((mail_port, mails), (hook_port, bodies)) = (mail_server(), hook());
    let config = format!(
        "[defaults]\nhost = 'db1'\n[repository.main]\nurl = '{}'\nidentity_file = '{}'\n\
         [job.shop]\n[[job.shop.database]]\nname = 'main'\nengine = 'postgres'\nsocket = {:?}\n\
             user = 'postgres'\nbin_dir = {bin:?}\n\
         [channel.mail]\ntype = 'email'\nserver = '127.0.0.1:{mail_port}'\ntls = 'none'\n\
             from = 'l@example.org'\n\
         [channel.hook]\ntype = 'webhook'\nurl = 'http://127.0.0.1:{hook_port}/in'\n\
         [contact.oncall]\nemail = 'oncall@example.org'\nchannels = 'mail'\n\
         [contact.management]\nchannels = 'hook'\n",
        site.path("repo").display(),
        site.path("identity").display(),
        postgres.dir,
    );
    fs::write(site.path("etc/lifeboat.toml"), config).unwrap();
    site.ok(&["runbook", "init", "database-corruption"]);
    // Shorten the timeouts from minutes to seconds, so that they expire quickly.
    let runbook = site.path("etc/runbooks/database-corruption.toml");
    let text = fs::read_to_string(&runbook).unwrap().replace("timeout = \"10m\"", "timeout = \"1s\"");
    fs::write(&runbook, text).unwrap();
    site.ok(&["backup", "shop"]);
    let saved = site.json(&["snapshots", "--json"])["snapshots"][0]["id"].as_str().unwrap().to_owned();
    postgres.ask("shop", "DELETE FROM orders WHERE n > 3").unwrap();
    let snapshot = format!("snapshot={saved}");
    let inputs = ["--input", "database=shop", "--input", "job=shop", "--input", &snapshot];
    let mut command = site.command(&[&["runbook", "run", "database-corruption"][..], &inputs].concat());
    let mut child = command.stderr(fs::File::create(site.path("stderr")).unwrap()).spawn().unwrap();
    let status = loop {
        if let Some(status) = child.try_wait().unwrap() {
            break status;
        }
        // Nobody acknowledges. All other prompts are answered when they appear.
        let is_asked = |path: &str| path == "agree" || path == "look";
        let state = site.state().filter(|state| state.waiting_steps().any(|(path, _)| is_asked(path)));
        state.iter().for_each(|state| site.answer(state));
        thread::sleep(Duration::from_millis(20));
    };
    let said = fs::read_to_string(site.path("stderr")).unwrap();
    assert_eq!(status.code(), Some(0), "{said}");
    assert_eq!(postgres.ask("shop", "SELECT count(*) FROM orders").unwrap(), "500");
    let kept = site.json(&["snapshots", "--tag", "damaged", "--json"]);
    assert_eq!(kept["snapshots"].as_array().unwrap().len(), 1, "the damaged state is kept: {kept}");
    let state = site.state().unwrap();
    let asked = state.steps["tell"].question_state.as_ref().unwrap();
    assert!(asked.escalated && asked.answers.is_empty(), "nobody acknowledged, so somebody else was told");
    let mails = mails.lock().unwrap();
    assert!(mails.iter().any(|mail| mail.contains("A database is damaged")), "{mails:?}");
    assert!(mails.iter().any(|mail| mail.contains("The database is back")), "{mails:?}");
    let bodies = bodies.lock().unwrap();
    assert!(bodies.iter().any(|body| body.contains("Nobody has acknowledged")), "{bodies:?}");
    let report = site.ok(&["runbook", "report", "latest"]).stdout;
    assert!(report.contains("nobody answered in time, so others were asked"), "{report}");
}

#[test]
fn a_drill_step_reports_what_it_compared_and_fails_on_damage() {
    let site = Site::new();
    site.ok(&["backup", "home"]);
    site.write("prove", "[[step]]\nid = 'prove'\nkind = 'drill'\nnames = ['home']\n");
    site.ok(&["runbook", "run", "prove"]);
    let report = site.ok(&["runbook", "report"]).stdout;
    assert!(report.contains("1 job restored, and everything"), "{report}");
    site.world.objects("packs").iter().for_each(|pack| std::fs::remove_file(pack).unwrap());
    let run = site.run(&["runbook", "run", "prove"]);
    assert_ne!(run.status, Some(0), "{run:?}");
}
