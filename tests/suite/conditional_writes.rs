//! S3 servers differ in their support for conditional writes. A repository works on each, and the user is warned if
//! the server lets two competing writes both succeed.

use std::fs;
use std::process::Stdio;

use engine::crypto::x25519::Identity;

use crate::cold_storage::fake::{Conditions, Fake};
use crate::program::{Run, Sandbox, finish};
use crate::world::{assert_same, make_sample};

/// A home directory with an identity, and a bucket on a server with a quirk.
struct Site {
    sandbox: Sandbox,
    url: String,
    recipient: String,
}

impl Site {
    fn new(fake: &Fake) -> Self {
        let sandbox = Sandbox::new();
        let identity = Identity::generate();
        fs::write(sandbox.path("identity"), identity.to_secret_text().expose()).unwrap();
        make_sample(&sandbox.path("source"));
        let recipient = identity.to_recipient().to_string();
        Self { sandbox, url: format!("s3://{}", fake.url()), recipient }
    }

    fn command(&self, words: &[&str], host: &str) -> std::process::Command {
        let mut command = self.sandbox.command(words);
        command.env("LIFEBOAT_IDENTITY_FILE", self.sandbox.path("identity"));
        command.env("LIFEBOAT_STATE_DIR", self.sandbox.path(format!("state-{host}")));
        command.env("LIFEBOAT_CACHE_DIR", self.sandbox.path(format!("cache-{host}")));
        command.env("LIFEBOAT_REPO", &self.url);
        command.env("AWS_ACCESS_KEY_ID", "id").env("AWS_SECRET_ACCESS_KEY", "secret");
        command.env("AWS_EC2_METADATA_DISABLED", "true");
        command
    }

    fn run(&self, words: &[&str]) -> Run {
        finish(self.command(words, "a"))
    }
}

#[test]
#[ignore = "system"]
fn a_repository_works_however_the_server_handles_conditional_writes() {
    for conditions in [Conditions::Honoured, Conditions::Ignored, Conditions::Refused] {
        let fake = Fake::new();
        fake.treat_conditions(conditions);
        let site = Site::new(&fake);
        let init = site.run(&["init", "--recipient", &site.recipient]);
        assert_eq!(init.status, Some(0), "{conditions:?} {init:?}");
        let is_told = init.stderr.contains("only one host at a time may prune");
        assert_eq!(is_told, conditions != Conditions::Honoured, "{conditions:?} {init:?}");
        let again = site.run(&["init", "--recipient", &site.recipient]);
        assert!(again.status == Some(1) && again.stderr.contains("already"), "{conditions:?} {again:?}");
        let backups: Vec<_> = ["a", "b"]
            .map(|host| {
                let mut backup = site.command(&["backup", "source", "--host", host], host);
                backup.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
            })
            .into_iter()
            .map(|child| child.wait_with_output().unwrap())
            .collect();
        assert!(backups.iter().all(|backup| backup.status.success()), "{conditions:?} {backups:?}");
        let check = site.run(&["check", "--read-data"]);
        assert!(check.status == Some(0) && check.stdout.contains("2 snapshots"), "{conditions:?} {check:?}");
        let path = format!("latest@b:{}", site.sandbox.path("source").display());
        let restore = site.run(&["restore", &path, "--target", "out"]);
        assert_eq!(restore.status, Some(0), "{conditions:?} {restore:?}");
        assert_same(&site.sandbox.path("source"), &site.sandbox.path("out"));
    }
}

#[test]
#[ignore = "system"]
fn the_location_of_a_hidden_repository_is_neither_treated_as_new_nor_overwritten() {
    let fake = Fake::locking();
    let site = Site::new(&fake);
    assert_eq!(site.run(&["init", "--recipient", &site.recipient]).status, Some(0));
    assert_eq!(site.run(&["backup", "source"]).status, Some(0));
    let names: Vec<String> = fake.bucket(|bucket| bucket.listed().map(|(key, _)| key.clone()).collect());
    fake.pass(60);
    // With stolen writer credentials, an attacker can only hide objects.
    fake.bucket(|bucket| names.iter().for_each(|name| bucket.delete(name)));
    for words in [&["snapshots"][..], &["init", "--recipient", &site.recipient]] {
        let run = site.run(words);
        assert!(run.status != Some(0) && run.stderr.contains("lifeboat recover"), "{run:?}");
        assert!(!run.stderr.contains("lifeboat init"), "{run:?}");
    }
}

#[test]
#[ignore = "system"]
fn a_bucket_with_other_contents_is_not_mistaken_for_a_repository() {
    for name in ["photos/one.jpg", "a name that no object of a repository can have"] {
        let fake = Fake::new();
        let mut site = Site::new(&fake);
        fake.put_behind(&format!("pre/fix/{name}"), b"of somebody else");
        let init = site.run(&["init", "--recipient", &site.recipient]);
        assert!(init.status == Some(2) && init.stderr.contains(&format!("it contains {name}")), "{init:?}");
        assert!(init.stderr.contains("/fix/lifeboat"), "{init:?}");
        site.url = site.url.replace("/fix", "/fix/lifeboat");
        let init = site.run(&["init", "--recipient", &site.recipient]);
        assert_eq!(init.status, Some(0), "{init:?}");
    }
}

#[test]
#[ignore = "system"]
fn a_host_whose_url_has_no_lock_option_uses_the_repositorys_lock_settings() {
    let fake = Fake::locking();
    let mut site = Site::new(&fake);
    let plain = site.url.clone();
    site.url = format!("{plain}&lock=compliance&lock-for=10d");
    assert_eq!(site.run(&["init", "--recipient", &site.recipient]).status, Some(0));
    site.url = plain;
    assert_eq!(site.run(&["backup", "source"]).status, Some(0));
    let unlocked: Vec<String> = fake.bucket(|bucket| {
        let kept =
            bucket.listed().filter(|(key, _)| !key.contains("/sessions/") && !key.contains("/parity/"));
        kept.filter(|(_, stored)| stored.retention.is_none()).map(|(key, _)| key.clone()).collect()
    });
    assert_eq!(unlocked, Vec::<String>::new());
}
