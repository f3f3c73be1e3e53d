//! Each role can do all its work with the permissions that `store policy` prints for it, on a server that grants only
//! those.

use std::fs;
use std::sync::Arc;

use bytes::Bytes;
use engine::crypto::x25519::Identity;
use engine::store::client::Client;
use engine::store::error::StoreError;
use engine::store::key::ObjectKey;
use engine::store::s3::{S3Store, options::S3Options};
use recovery::runbook::runs::RunStore;

use crate::cold_storage::fake::Fake;
use crate::program::{Run, Sandbox, finish};
use crate::world::{assert_same, make_sample};

const ROLES: [&str; 3] = ["writer", "maintainer", "restorer"];

/// A bucket in which each role has its own access key, of the same name.
struct Roles {
    sandbox: Sandbox,
    fake: Fake,
    url: String,
}

impl Roles {
    /// A repository with a slot for each role, and that role's printed permissions.
    fn new(fake: Fake, options: &str) -> Self {
        let url = format!("s3://{}{options}", fake.url());
        let roles = Self { sandbox: Sandbox::new(), fake, url };
        make_sample(&roles.sandbox.path("source"));
        let owner = roles.identity("owner");
        roles.ok("owner", &["init", "--recipient", &owner]);
        for role in ROLES {
            let recipient = roles.identity(role);
            let mut add = vec!["key", "add", "--role", role, "--recipient", &recipient];
            add.extend(if role == "writer" { &["--host", "web1"][..] } else { &[] });
            roles.ok("owner", &add);
        }
        for role in ROLES {
            let words = ["store", "policy", "--role", role, "--host", "web1", &roles.url];
            let policy = roles.ok("owner", &words).stdout;
            roles.fake.enforce(role, serde_json::from_str(&policy).unwrap());
        }
        roles
    }

    fn identity(&self, name: &str) -> String {
        let identity = Identity::generate();
        fs::write(self.sandbox.path(name), identity.to_secret_text().expose()).unwrap();
        identity.to_recipient().to_string()
    }

    fn run(&self, who: &str, words: &[&str]) -> Run {
        let mut command = self.sandbox.command(words);
        if !words.contains(&"--repo") {
            command.env("LIFEBOAT_REPO", &self.url);
        }
        command.env("LIFEBOAT_IDENTITY_FILE", self.sandbox.path(who));
        command.env("LIFEBOAT_STATE_DIR", self.sandbox.path(format!("state-{who}")));
        command.env("LIFEBOAT_CACHE_DIR", self.sandbox.path(format!("cache-{who}")));
        command.env("AWS_ACCESS_KEY_ID", who).env("AWS_SECRET_ACCESS_KEY", "secret");
        command.env("AWS_EC2_METADATA_DISABLED", "true");
        finish(command)
    }

    fn ok(&self, who: &str, words: &[&str]) -> Run {
        self.ends(who, words, 0)
    }

    /// Runs the command, and asserts its exit status and that the server denied no request.
    fn ends(&self, who: &str, words: &[&str], status: i32) -> Run {
        let run = self.run(who, words);
        let refused = self.fake.refused();
        assert_eq!((run.status, refused), (Some(status), Vec::new()), "{who} {words:?} {run:?}");
        run
    }

    fn store(&self, who: &str) -> S3Store {
        let options = S3Options::parse(self.url.trim_start_matches("s3://")).unwrap();
        S3Store::new(options, false).with_access_key(who, "secret")
    }

    fn client(&self, who: &str) -> Client {
        Client::new(Arc::new(self.store(who))).unwrap()
    }

    /// A restorer starts a run, a maintainer approves it and the restorer finishes it. This writes claims and
    /// evidence.
    fn run_a_runbook(&self) {
        fs::create_dir_all(self.sandbox.path("books")).unwrap();
        let text = "schema = \"lifeboat.runbook/1\"\ntitle = \"A test\"\n\
            [[step]]\nid = \"leave\"\nkind = \"approval\"\nquestion = \"Go on?\"\ntimeout = \"1h\"\n\
            [[step]]\nid = \"second\"\nkind = \"command\"\nscript = 'true'\n";
        fs::write(self.sandbox.path("books/two.toml"), text).unwrap();
        self.ends("restorer", &["runbook", "run", "two", "--dir", "books", "--no-wait"], 13);
        let run = RunStore::of(&self.sandbox.path("state-restorer")).ids().pop().unwrap();
        self.ok("maintainer", &["runbook", "approve", &run, "leave", "--as", "alice"]);
        self.ok("restorer", &["runbook", "resume", &run]);
        self.ok("maintainer", &["runbook", "history", "--repository"]);
    }

    /// Probes the store as a maintainer, who may neither read the bucket's configuration nor write unconditionally.
    fn probe(&self) {
        let run = self.run("maintainer", &["store", "probe", &self.url]);
        let mut refused = self.fake.refused();
        refused.retain(|one| !(one.contains("s3:GetBucket") || one.ends_with("/spare")));
        assert_eq!((run.status, refused), (Some(0), Vec::new()), "{run:?}");
    }

    /// Runs every operation that each role is meant for.
    fn work(&self) {
        self.ok("writer", &["backup", "source", "--host", "web1"]);
        fs::write(self.sandbox.path("source/dir/text"), "another text").unwrap();
        let again = self.ok("writer", &["backup", "source", "--host", "web1"]);
        assert!(!again.stderr.contains("warning"), "{again:?}");
        for words in [
            &["key", "list"][..],
            &["snapshots"],
            &["check"],
            &["ls", "latest"],
            &["find", "text"],
            &["stats"],
        ] {
            self.ok("maintainer", words);
        }
        let source = self.sandbox.path("source");
        let what = format!("latest:{}", source.display());
        self.ok("restorer", &["restore", &what, "--target", "out", "--verify"]);
        assert_same(&source, &self.sandbox.path("out"));
        self.ok("restorer", &["check", "--read-data"]);
        for words in [
            &["protect", "latest"][..],
            &["forget", "--keep-last", "1", "--host", "web1"],
            &["prune"],
            &["check"],
        ] {
            self.ok("maintainer", words);
        }
        let recipient = self.identity("another");
        self.ok("restorer", &["key", "add", "--role", "writer", "--recipient", &recipient, "--host", "web2"]);
        let list: serde_json::Value =
            serde_json::from_str(&self.ok("restorer", &["key", "list", "--json"]).stdout).unwrap();
        let slots = list["slots"].as_array().unwrap();
        let slot = slots.iter().find(|slot| slot["label"].as_str() == Some("web2")).unwrap();
        self.ok("restorer", &["key", "remove", slot["name"].as_str().unwrap()]);
        self.ok("restorer", &["backup", "source", "--host", "ark"]);
        self.ok("restorer", &["forget", "latest@ark", "--prune"]);
        self.ok("restorer", &["runbook", "init"]);
        self.ok("restorer", &["runbook", "publish", "full-site-loss"]);
    }

    /// Asserts what an attacker with a host's credentials cannot do.
    fn assert_attacker_is_denied(&self) {
        let client = self.client("writer");
        for meta in client.list("").unwrap() {
            let is_passing = meta.key.as_str().starts_with("sessions/");
            let is_refused =
                matches!(client.block_on(client.store().delete(&meta.key)), Err(StoreError::Denied { .. }));
            assert!(is_refused || is_passing, "{} was deleted", meta.key);
        }
        // A `put` is unconditional.
        let body = Bytes::from_static(b"pay up");
        let mut keys: Vec<ObjectKey> = ["config", "keys/thief.age", "epochs/00000001", "runbooks/r/00000001"]
            .map(|name| ObjectKey::new(name).unwrap())
            .into();
        for folder in ["packs/", "index/", "snapshots/"] {
            keys.push(client.list(folder).unwrap().remove(0).key);
        }
        for key in keys {
            let written = client.put(&key, body.clone());
            assert!(matches!(written, Err(StoreError::Denied { .. })), "{key}: {written:?}");
        }
        let pack = client.list("packs/").unwrap().remove(0).key;
        assert!(matches!(client.get(&pack), Err(StoreError::Denied { .. })));
    }
}

#[test]
#[ignore = "system"]
fn each_role_works_with_its_printed_permissions() {
    let roles = Roles::new(Fake::new(), "");
    roles.work();
    roles.run_a_runbook();
    roles.probe();
    roles.assert_attacker_is_denied();
}

#[test]
#[ignore = "system"]
fn the_lock_permissions_are_enough_to_lock_and_to_renew() {
    let lock = "&lock=governance&lock-for=20d";
    let roles = Roles::new(Fake::locking(), lock);
    roles.work();
    roles.run_a_runbook();
    roles.ok("maintainer", &["lock", "status"]);
    roles.ok("maintainer", &["lock", "extend"]);
    roles.ok("maintainer", &["lock", "audit", "--within", "4d"]);
    roles.ok("maintainer", &["lock", "sweep", "--older-than", "0s"]);
    roles.ok("maintainer", &["recover", "--as-of", "2026-11-24 04:00"]);
    // A writer may not set a lock that expires in the next century.
    let longer = roles.url.replace("lock-for=20d", "lock-for=30000d");
    let run = roles.run("writer", &["backup", "source", "--host", "web1", "--repo", &longer]);
    assert!(run.status != Some(0) && roles.fake.refused()[0].contains("PutObjectRetention"), "{run:?}");
    roles.assert_attacker_is_denied();
}

#[test]
#[ignore = "system"]
fn a_night_without_changes_renews_nothing_while_there_is_plenty_of_time() {
    let lock = "&lock=governance&lock-for=20d";
    let roles = Roles::new(Fake::locking(), lock);
    roles.work();
    // The first backup reads the locks of objects that others have added since this host's last backup.
    roles.ok("writer", &["backup", "source", "--host", "web1"]);
    assert!(!roles.fake.log().iter().any(|line| line.starts_with("PUT") && line.contains("?retention")));
    let begun = roles.fake.log().len();
    for _ in 0..3 {
        roles.ok("writer", &["backup", "source", "--host", "web1"]);
    }
    let log = roles.fake.log().split_off(begun);
    let of = |method: &str| -> Vec<&String> {
        log.iter().filter(|line| line.starts_with(method) && line.contains("?retention")).collect()
    };
    assert!(of("PUT").is_empty(), "{log:#?}");
    // Each backup checks once that the server applied the lock to the object it just committed.
    let asked = of("GET");
    assert!(
        asked.len() <= 3 && asked.iter().filter(|line| line.contains("snapshots/")).count() >= 3,
        "{asked:#?}"
    );
    // A host that has lost its cache queries the locks, and renews nothing either.
    fs::remove_dir_all(roles.sandbox.path("cache-writer")).unwrap();
    let begun = roles.fake.log().len();
    roles.ok("writer", &["backup", "source", "--host", "web1"]);
    let log = roles.fake.log().split_off(begun);
    let renewed = log.iter().filter(|line| line.starts_with("PUT") && line.contains("?retention"));
    assert_eq!(renewed.count(), 0, "{log:#?}");
}
