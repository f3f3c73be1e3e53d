//! `lifeboat serve`: the store contract, hosts behind forced commands, and an attacker who speaks the protocol
//! directly.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use engine::store::Store;
use engine::store::contract::check_contract;
use engine::store::serve::ServedStore;
use engine::store::ssh::SshOptions;
use engine::store::ssh::address::SshAddress;
use serde_json::{Value, json};

use crate::program::Sandbox;
use crate::sshd::{Machine, PROGRAM, Sshd};
use crate::world::{files_below, make_sample, noise};

#[test]
#[ignore = "system"]
fn serve_satisfies_the_store_contract() {
    let Some(sshd) = Sshd::start("") else { return };
    let count = AtomicUsize::new(0);
    check_contract(|| -> Arc<dyn Store> {
        let directory = sshd.path(&format!("it's {}", count.fetch_add(1, Ordering::Relaxed)));
        let address = SshAddress::parse(&sshd.url("ssh", directory, "admin")).unwrap().unwrap();
        Arc::new(ServedStore::new(address, &SshOptions::default(), true))
    });
}

/// A client that shares no code with Lifeboat's own.
struct RawClient {
    child: Child,
    replies: BufReader<ChildStdout>,
}

impl RawClient {
    /// Starts `command`, sends `hello`, and returns the client and the response.
    fn greet(mut command: Command, hello: Value) -> (Self, Value) {
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        let replies = BufReader::new(child.stdout.take().unwrap());
        let mut client = Self { child, replies };
        client.send(format!("{hello}\n").as_bytes());
        let welcome = client.reply().unwrap();
        (client, welcome)
    }

    /// A connection without ssh, with these options, to the directory `repo` of the sandbox.
    fn local(sandbox: &Sandbox, options: &str) -> Self {
        let words: Vec<&str> = ["serve", "repo"].into_iter().chain(options.split(' ')).collect();
        let (client, welcome) =
            Self::greet(sandbox.command(&words), json!({"lifeboat": [1], "path": "repo"}));
        assert!(welcome["fault"].is_null(), "{welcome}");
        client
    }

    fn send(&mut self, bytes: &[u8]) {
        // The server may hang up in the middle.
        let _ = self.child.stdin.as_mut().unwrap().write_all(bytes);
    }

    /// `None` if the server has hung up.
    fn reply(&mut self) -> Option<Value> {
        let mut line = String::new();
        self.replies.read_line(&mut line).unwrap();
        let reply: Value = serde_json::from_str(&line).ok()?;
        self.replies.read_exact(&mut vec![0; reply["bytes"].as_u64().unwrap_or(0) as usize]).unwrap();
        Some(reply)
    }

    fn begin(&mut self, op: &str, key: &str, body: &[u8]) {
        let end = if op == "range" { 1 } else { u64::MAX };
        let request = json!({"id": 7, "op": op, "key": key, "bytes": body.len(), "end": end, "role": "all"});
        self.send(&[format!("{request}\n").as_bytes(), body].concat());
    }

    /// The error kind of the next reply, or "ok".
    fn outcome(&mut self) -> String {
        self.reply().unwrap()["fault"]["kind"].as_str().unwrap_or("ok").to_owned()
    }

    fn ask(&mut self, op: &str, key: &str, body: &[u8]) -> String {
        self.begin(op, key, body);
        self.outcome()
    }
}

impl Drop for RawClient {
    fn drop(&mut self) {
        drop(self.child.stdin.take());
        self.child.wait().unwrap();
    }
}

fn contents(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    files_below(directory).into_iter().map(|file| (file.clone(), fs::read(file).unwrap())).collect()
}

#[test]
#[ignore = "system"]
fn a_host_backs_up_with_the_line_that_host_add_prints_and_its_stolen_key_can_damage_nothing() {
    let Some(sshd) = Sshd::start("") else { return };
    let (admin, web1, repo) = (Machine::new(), Sandbox::new(), sshd.path("the repo"));
    let (url, as_web1) = (sshd.url("ssh", &repo, "admin"), sshd.url("ssh", &repo, "web1"));
    assert_eq!(admin.init(&url).status, Some(0));
    make_sample(&admin.path("source"));
    admin.must(&url, &["backup", "source", "--host", "db1"]);
    sshd.make_key("web1");
    let (key, join) = (sshd.path("web1.pub"), web1.path("web1.join"));
    let (key, join) = (key.to_str().unwrap(), join.to_str().unwrap());
    let added =
        admin.must(&url, &["host", "add", "web1", "--ssh-key", key, "--url", &as_web1, "-o", join]).stdout;
    sshd.authorize(added.lines().find(|line| line.contains("command=")).unwrap().trim());
    make_sample(&web1.path("www"));
    for words in ["setup --join web1.join www --notify nobody --schedule never -y", "backup files"] {
        let run = web1.run(&words.split(' ').collect::<Vec<_>>());
        assert_eq!(run.status, Some(0), "{run:?}");
    }
    let status = web1.run(&["status"]).stdout.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(status.contains("nor delete them"), "{status}");

    let before = contents(&repo);
    let login = || {
        let mut ssh = Command::new("ssh");
        ssh.arg("-F").arg(sshd.path("ssh_config")).arg("-i").arg(sshd.path("web1"));
        ssh.args(["-p", &sshd.port.to_string(), "127.0.0.1", PROGRAM, "serve", "--role", "all", "/"]);
        ssh
    };
    for elsewhere in [repo.join("snapshots/db1"), repo.join(".."), sshd.path("new")] {
        let (_, welcome) =
            RawClient::greet(login(), json!({"lifeboat": [1], "path": elsewhere, "create": true}));
        assert_eq!(welcome["fault"]["kind"], "invalid", "{elsewhere:?}");
    }
    let (mut thief, welcome) =
        RawClient::greet(login(), json!({"lifeboat": [1], "path": repo, "roles": null}));
    assert_eq!(welcome, json!({"lifeboat": 1, "roles": ["writer"]}));
    let keys = before.keys().map(|file| file.strip_prefix(&repo).unwrap().to_str().unwrap());
    for key in keys.filter(|key| !key.starts_with("tmp/")) {
        assert_eq!(thief.ask("delete", key, b""), "denied", "{key}");
        assert_eq!(thief.ask("put", key, b"ransom"), "denied", "{key}");
        assert_ne!(thief.ask("create", key, b"ransom"), "ok", "{key}");
        assert_ne!(thief.ask("delete", &format!("sessions/web1/../../{key}"), b""), "ok", "{key}");
        if key.starts_with("packs/") || key.starts_with("snapshots/db1/") || key.starts_with("keys/restorer")
        {
            assert_eq!([thief.ask("get", key, b""), thief.ask("range", key, b"")], ["denied"; 2], "{key}");
        }
    }
    let name = "0".repeat(32);
    let of_others =
        ["snapshots/db1/", "sessions/db1/", "hosts/db1/", "decisions/", "epochs/", "keys/", "tmp/"];
    let in_the_way =
        ["packs/zz", "wal/1", "index/a/b", "index/._hidden", "../outside", "/outside", "packs/../x"];
    for key in of_others.map(|folder| format!("{folder}{name}")).iter().map(String::as_str).chain(in_the_way)
    {
        assert_ne!(thief.ask("create", key, b"x"), "ok", "{key}");
    }
    assert_eq!([thief.ask("rename", "config", b""), thief.ask("list", "../", b"")], ["invalid"; 2]);
    drop(thief);
    assert!(contents(&repo) == before, "the thief has changed something");

    let run = admin.run(&sshd.url("sftp", &repo, "web1"), &["snapshots"]);
    assert!(run.status == Some(1) && run.stderr.contains("use an ssh:// address"), "{run:?}");
    let run = admin.run(&as_web1, &["forget", "--keep-last", "1", "--host", "web1", "--yes", "--prune"]);
    assert_ne!(run.status, Some(0), "even the repository's best key gets no further with this login");
    admin.must(&url, &["check", "--read-data"]);
    admin.expect_restored(&url, &web1.path("www"));
}

#[test]
fn symlinks_are_not_followed() {
    let sandbox = Sandbox::new();
    fs::create_dir_all(sandbox.path("repo/index")).unwrap();
    fs::create_dir_all(sandbox.path("outside/ab")).unwrap();
    fs::write(sandbox.path("outside/ab/secret"), "secret").unwrap();
    symlink("../outside", sandbox.path("repo/packs")).unwrap();
    symlink("../../outside/ab/secret", sandbox.path("repo/index/link")).unwrap();
    let before = contents(&sandbox.path("outside"));
    let mut client = RawClient::local(&sandbox, "--role all");
    for (op, key) in
        [("get", "packs/ab/secret"), ("get", "index/link"), ("range", "index/link"), ("stat", "index/link")]
    {
        assert_ne!(client.ask(op, key, b""), "ok", "{op} {key}");
    }
    for (op, key) in [("create", "packs/ab/new"), ("put", "packs/ab/secret"), ("put", "index/link")] {
        client.ask(op, key, b"x");
    }
    client.ask("delete", "packs/ab/secret", b"");
    assert!(contents(&sandbox.path("outside")) == before);
}

#[test]
fn every_message_is_bounded_and_a_partial_upload_stores_nothing() {
    let sandbox = Sandbox::new();
    fs::create_dir(sandbox.path("repo")).unwrap();
    let connect = || RawClient::local(&sandbox, "--role writer --host web1 --object-max 1K");
    let mut client = connect();
    assert_eq!(client.ask("create", "index/large", &[0; 1025]), "invalid");
    assert_eq!(client.ask("create", "index/fits", &[0; 1024]), "ok", "a refused body is skipped");
    client.send(
        format!("{}\n", json!({"id": 1, "op": "create", "key": "index/vast", "bytes": u64::MAX})).as_bytes(),
    );
    assert_eq!(client.outcome(), "invalid");
    for nonsense in [vec![b' '; 9000], b"{\"id\":-1}\n".to_vec(), b"\xff\n".to_vec()] {
        let mut client = connect();
        client.send(&nonsense);
        assert_eq!(client.reply(), None);
    }
    connect().send(b"{\"id\":1,\"op\":\"create\",\"key\":\"index/half\",\"bytes\":10}\n12345");
    assert_eq!(files_below(&sandbox.path("repo")), [sandbox.path("repo/index/fits")]);
    let serve = sandbox.command(&["serve", "--role", "all", "repo"]);
    let (mut later, welcome) = RawClient::greet(serve, json!({"lifeboat": [2, 3], "path": "repo"}));
    assert_eq!((welcome["fault"]["kind"].as_str(), later.reply()), (Some("invalid"), None));
}

#[test]
fn a_quota_applies_to_all_connections_of_a_host_and_pruning_frees_it() {
    let sandbox = Sandbox::new();
    fs::create_dir(sandbox.path("repo")).unwrap();
    let connect =
        |host: &str| RawClient::local(&sandbox, &format!("--role writer --host {host} --quota 80K"));
    let (mut racers, body) = ([(); 4].map(|()| connect("web1")), noise(8 << 10, 1));
    for number in 0..24 {
        racers[number % 4].begin("create", &format!("packs/00/{number}"), &body);
    }
    let outcomes: Vec<String> = (0..24).map(|number| racers[number % 4].outcome()).collect();
    let stored = files_below(&sandbox.path("repo/packs"));
    assert_eq!(
        (stored.len(), outcomes.iter().filter(|it| *it == "over-quota").count()),
        (10, 14),
        "{outcomes:?}"
    );
    let mut web1 = connect("web1");
    assert_eq!(web1.ask("create", "index/empty", b""), "over-quota");
    let repeated = stored[0].strip_prefix(sandbox.path("repo")).unwrap().to_str().unwrap();
    assert_eq!(web1.ask("create", repeated, &body), "exists");
    assert_eq!(connect("db1").ask("create", "packs/01/a", &body), "ok");
    assert_eq!(RawClient::local(&sandbox, "--role maintainer").ask("delete", repeated, b""), "ok");
    assert_eq!(
        [web1.ask("create", "packs/02/a", &body), web1.ask("create", "packs/02/b", &body)],
        ["ok", "over-quota"]
    );
    assert_eq!(web1.ask("create", "hosts/web1/a", &body), "ok", "it can still report that");
    assert_eq!(web1.ask("create", "hosts/web1/b", &noise(1 << 20, 2)), "over-quota");
}
