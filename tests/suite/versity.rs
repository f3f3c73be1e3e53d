//! A second real S3 server: Versity's gateway over a directory. Passing on two servers shows that the store implements
//! S3, and not one server's dialect.
//!
//! `versitygw` is looked for in LIFEBOAT_TEST_VERSITYGW, then in PATH; `go install` builds it.

use std::fs;
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use engine::base::time::Clock as _;
use engine::store::Store;
use engine::store::as_of;
use engine::store::client::Client;
use engine::store::contract::check_contract;
use engine::store::key::ObjectKey;
use engine::store::probe::probe;
use engine::store::s3::{S3Store, options::S3Options};
use engine::sys::clock::SystemClock;

const OWNER: (&str, &str) = ("owner-key", "owner-secret");

/// A gateway that is stopped when dropped.
struct Gateway {
    port: u16,
    child: Child,
    _dir: tempfile::TempDir,
}

impl Drop for Gateway {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn start(program: &Path) -> Gateway {
    let dir = tempfile::tempdir().unwrap();
    let port = crate::ports::free_port();
    let data = dir.path().join(format!("data-{port}"));
    fs::create_dir(&data).unwrap();
    let versions = data.with_extension("versions");
    fs::create_dir(&versions).unwrap();
    let log = fs::File::create(dir.path().join("log")).unwrap();
    let mut command = Command::new(program);
    command.args(["--quiet", "--keep-alive", "--access", OWNER.0, "--secret", OWNER.1]);
    command
        .args(["--port", &format!("127.0.0.1:{port}"), "posix", "--versioning-dir"])
        .args([&versions, &data]);
    command.stdin(Stdio::null()).stdout(log.try_clone().unwrap()).stderr(log);
    let mut child = command.spawn().unwrap();
    let deadline = Instant::now() + Duration::from_secs(120);
    while Instant::now() < deadline && child.try_wait().unwrap().is_none() {
        if TcpStream::connect(("127.0.0.1", port)).is_ok() {
            return Gateway { port, child, _dir: dir };
        }
        thread::sleep(Duration::from_millis(100));
    }
    let _ = child.kill();
    let _ = child.wait();
    panic!("versitygw does not start: {}", fs::read_to_string(dir.path().join("log")).unwrap_or_default());
}

/// A store in the gateway, below a unique prefix.
fn store(gateway: &Gateway, more: &str) -> S3Store {
    static PREFIXES: AtomicU32 = AtomicU32::new(0);
    let prefix = PREFIXES.fetch_add(1, Ordering::Relaxed);
    let endpoint = format!("http://127.0.0.1:{}", gateway.port);
    let url = format!("tests/some/prefix-{prefix}?endpoint={endpoint}&region=us-east-1{more}");
    S3Store::new(S3Options::parse(&url).unwrap(), true).with_access_key(OWNER.0, OWNER.1)
}

#[test]
#[ignore = "system"]
fn the_contract_holds_on_a_gateway() {
    let Some(program) = crate::skip::tool("LIFEBOAT_TEST_VERSITYGW", "versitygw") else { return };
    let gateway = start(&program);
    let client = Client::new(Arc::new(store(&gateway, ""))).unwrap();
    let findings = probe(&client).unwrap();
    let lacks: Vec<_> = findings.iter().filter(|finding| finding.failure.is_some()).collect();
    println!("the gateway lacks {lacks:?}");
    assert!(lacks.iter().all(|finding| !finding.property.is_required()), "{lacks:?}");
    if lacks.is_empty() {
        check_contract(|| Arc::new(store(&gateway, "")) as Arc<dyn Store>);
    }
}

#[test]
#[ignore = "system"]
fn a_gateway_shows_the_retention_and_earlier_versions_of_a_deleted_object() {
    // The contract test reports a missing gateway.
    let Some(program) = crate::skip::tool("LIFEBOAT_TEST_VERSITYGW", "versitygw") else { return };
    let gateway = start(&program);
    let client = Client::new(Arc::new(store(&gateway, "&lock=governance&lock-for=10d"))).unwrap();
    let (key, vault) = (ObjectKey::new("packs/00/a").unwrap(), client.store().vault().unwrap());
    client.create(&key, "data".into()).unwrap();
    assert!(client.block_on(vault.retention(&key, None)).unwrap().is_some());
    let then = SystemClock.now();
    // Timestamps in listings have a resolution of one second.
    thread::sleep(Duration::from_millis(1100));
    client.block_on(client.store().delete(&key)).unwrap();
    let versions = client.block_on(vault.versions("packs/")).unwrap();
    assert!(as_of::version_at(&versions, then).is_some(), "{versions:?}");
}

#[test]
#[ignore = "system"]
fn a_repository_works_on_a_gateway() {
    // The contract test reports a missing gateway.
    let Some(program) = crate::skip::tool("LIFEBOAT_TEST_VERSITYGW", "versitygw") else { return };
    let gateway = start(&program);
    let url = format!("s3://tests/life?endpoint=http://127.0.0.1:{}&region=us-east-1", gateway.port);
    crate::s3::run_lifecycle(url, OWNER);
}
