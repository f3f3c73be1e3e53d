//! Unreliable connections and transient server errors. The oracles are the source's bytes and the number of bytes
//! sent.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use crate::cold_storage::fake::{Fake, Fault};
use crate::program::{Run, finish};
use crate::world::{World, assert_same, noise, wait_for};

/// A repository in a bucket of a server in this process.
struct Bucket {
    world: World,
    fake: Fake,
    url: String,
}

impl Bucket {
    fn new(source_bytes: usize) -> Self {
        let (world, fake) = (World::new(), Fake::new());
        for file in crate::world::files_below(&world.path("repo")) {
            let key = file.strip_prefix(world.path("repo")).unwrap().to_str().unwrap();
            fake.put_behind(&format!("pre/fix/{key}"), &fs::read(&file).unwrap());
        }
        fs::create_dir(world.path("source")).unwrap();
        fs::write(world.path("source/large"), noise(source_bytes, 1)).unwrap();
        Self { world, url: format!("s3://{}", fake.url()), fake }
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = self.world.command(words);
        command.env("LIFEBOAT_REPO", &self.url).env("AWS_EC2_METADATA_DISABLED", "true");
        command.env("AWS_ACCESS_KEY_ID", "id").env("AWS_SECRET_ACCESS_KEY", "secret");
        command
    }

    fn ok(&self, words: &[&str]) -> Run {
        let run = finish(self.command(words));
        assert_eq!(run.status, Some(0), "{words:?} {run:?}");
        run
    }

    fn restores(&self) -> Run {
        let source = self.world.path("source");
        let run = self.ok(&["restore", &format!("latest:{}", source.display()), "--target", "back"]);
        assert_same(&source, &self.world.path("back"));
        run
    }

    /// Cuts every later connection after `limit` bytes. Returns a counter of all bytes delivered.
    fn cut_after(&mut self, limit: usize) -> Arc<AtomicUsize> {
        let server = self.url.split("http://").nth(1).unwrap().split('&').next().unwrap().to_owned();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        self.url = self.url.replace(&server, &listener.local_addr().unwrap().to_string());
        let total = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&total);
        thread::spawn(move || {
            for near in listener.incoming() {
                let (mut near, mut far) = (near.unwrap(), TcpStream::connect(&server).unwrap());
                let (mut up_from, mut up_to) = (near.try_clone().unwrap(), far.try_clone().unwrap());
                thread::spawn(move || std::io::copy(&mut up_from, &mut up_to));
                let total = Arc::clone(&counted);
                thread::spawn(move || {
                    let (mut buffer, mut left) = ([0; 16 << 10], limit);
                    while let Ok(read @ 1..) = far.read(&mut buffer[..left.min(16 << 10)]) {
                        total.fetch_add(read, Ordering::Relaxed);
                        left -= read;
                        if near.write_all(&buffer[..read]).is_err() {
                            break;
                        }
                    }
                    let _ = (near.shutdown(Shutdown::Write), far.shutdown(Shutdown::Both));
                });
            }
        });
        total
    }
}

#[test]
#[ignore = "system"]
fn an_interrupted_download_resumes_at_the_same_byte() {
    let mut bucket = Bucket::new(4 << 20);
    bucket.ok(&["backup", "source"]);
    let brought = bucket.cut_after(300_000);
    assert!(bucket.restores().stderr.contains("resuming the download"));
    let first = brought.load(Ordering::Relaxed);
    assert!(first < 5 << 20, "{first} bytes were fetched for 4 MiB");
    bucket.ok(&["check", "--read-data"]);
}

#[test]
#[ignore = "system"]
fn one_transient_error_does_not_fail_a_backup() {
    let bucket = Bucket::new(100_000);
    for (status, code) in [(520, ""), (400, "ExpiredToken"), (524, "")] {
        bucket.fake.fail([Fault::Error(status, code, "")]);
        bucket.ok(&["backup", "source"]);
    }
    bucket.restores();
}

#[test]
#[ignore = "system"]
fn a_slow_credential_helper_is_waited_for_and_run_again_when_its_token_has_expired() {
    let bucket = Bucket::new(1000);
    let (helper, calls) = (bucket.world.path("helper"), bucket.world.path("calls"));
    let script = format!(
        "#!/bin/sh\n[ -e {0} ] || sleep 11\necho >> {0}\nprintf '{{\"Version\":1,\"AccessKeyId\":\"id%s\",\
         \"SecretAccessKey\":\"s\",\"Expiration\":\"2099-01-01T00:00:00Z\"}}' $(wc -l < {0})\n",
        calls.display()
    );
    fs::write(&helper, script).unwrap();
    fs::set_permissions(&helper, fs::Permissions::from_mode(0o755)).unwrap();
    fs::create_dir(bucket.world.path(".aws")).unwrap();
    let config = format!("[default]\ncredential_process = sh {}\n", helper.display());
    fs::write(bucket.world.path(".aws/config"), config).unwrap();
    bucket.fake.fail([Fault::Error(400, "ExpiredToken", "")]);
    let mut command = bucket.command(&["backup", "source"]);
    command.env_remove("AWS_ACCESS_KEY_ID").env_remove("AWS_SECRET_ACCESS_KEY");
    let run = finish(command);
    assert_eq!(run.status, Some(0), "{run:?}");
    let last = bucket.fake.said("authorization").pop().flatten().unwrap();
    assert!(last.contains("Credential=id2/"), "{last}");
}

#[test]
#[ignore = "system"]
fn the_packs_of_a_killed_backup_are_not_sent_again() {
    const SOURCE_BYTES: u64 = 100 << 20;
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/large"), noise(SOURCE_BYTES as usize, 2)).unwrap();
    let stored = || world.objects("packs").iter().map(|pack| pack.metadata().unwrap().len()).sum::<u64>();
    // The bandwidth limit lets the first pack through at once, and delays the second for minutes.
    let mut command = world.command(&["backup", "source", "--limit-upload", "100K"]);
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    wait_for("a pack", Duration::from_secs(300), || stored() > 0);
    child.kill().unwrap();
    child.wait().unwrap();
    let arrived = stored();
    assert!(world.objects("index").is_empty() && arrived > 8 << 20);
    world.json(&["backup", "source", "--json"]);
    assert!(stored() < SOURCE_BYTES + arrived / 2, "{} bytes are stored", stored());
    assert_eq!(world.run(&["check", "--read-data"]).status, Some(0));
    assert_eq!(world.restore(&world.path("source"), "back", &[]).status, Some(0));
    assert_same(&world.path("source"), &world.path("back"));
}
