//! Repositories on real SFTP servers: the store contract, every kind of command, unreliable connections, and kits.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use engine::store::client::Client;
use engine::store::contract::check_contract;
use engine::store::key::ObjectKey;
use engine::store::options::StoreOptions;
use engine::store::remote::wrap;
use engine::store::sftp::SftpStore;
use engine::store::ssh::address::SshAddress;
use engine::store::{self, Store};

use crate::program::{Sandbox, finish};
use crate::servers::succeed;
use crate::skip;
use crate::sshd::{Machine, Sshd};
use crate::world::{files_below, make_sample, noise};

/// Runs the contract in numbered directories, whose addresses `url` gives.
pub fn expect_contract(url: impl Fn(usize) -> String) {
    let count = AtomicUsize::new(0);
    check_contract(|| -> Arc<dyn Store> {
        let address = SshAddress::parse(&url(count.fetch_add(1, Ordering::Relaxed))).unwrap().unwrap();
        let tuning = StoreOptions::default();
        wrap(Arc::new(SftpStore::new(address, &tuning.ssh, true)), &tuning)
    });
}

#[test]
#[ignore = "system"]
fn openssh_satisfies_the_contract() {
    let Some(sshd) = Sshd::start("ForceCommand /usr/lib/openssh/sftp-server") else { return };
    expect_contract(|number| sshd.url("sftp", sshd.path(&format!("new/{number}")), "admin"));
}

#[test]
#[ignore = "system"]
fn internal_sftp_in_a_chroot_satisfies_the_contract() {
    if !skip::has_root() {
        return;
    }
    // sshd requires every directory above a chroot to be owned and writable only by root.
    let jail = tempfile::tempdir_in("/run").unwrap();
    let settings = format!("ChrootDirectory {}\nForceCommand internal-sftp -d /home", jail.path().display());
    fs::create_dir(jail.path().join("home")).unwrap();
    let Some(sshd) = Sshd::start(&settings) else { return };
    expect_contract(|number| sshd.url("sftp", format!("/~/{number}"), "admin"));
    assert!(jail.path().join("home/0/config").is_file());
}

struct Rclone(Child);

impl Drop for Rclone {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
#[ignore = "system"]
fn rclone_satisfies_the_contract_as_a_lax_server_and_init_reports_the_missing_guarantees() {
    let Some(sshd) = Sshd::start("").filter(|_| skip::are_there(&["rclone"])) else { return };
    let machine = Machine::new();
    fs::create_dir(machine.path("served")).unwrap();
    let mut rclone = Command::new("rclone");
    rclone.args(["serve", "sftp", "--addr", "127.0.0.1:0", "--key"]).arg(sshd.path("host"));
    rclone.arg("--authorized-keys").arg(sshd.path("authorized_keys")).arg(machine.path("served"));
    let mut rclone = Rclone(rclone.env("HOME", machine.path("")).stderr(Stdio::piped()).spawn().unwrap());
    let mut log = BufReader::new(rclone.0.stderr.take().unwrap()).lines().map_while(Result::ok);
    let port: u16 =
        log.find_map(|line| line.split_once("listening on 127.0.0.1:")?.1.trim().parse().ok()).unwrap();
    std::thread::spawn(move || log.count());
    sshd.trust(port, fs::read_to_string(sshd.path("host.pub")).unwrap().trim());
    let url = |name: &str| format!("sftp://anybody@127.0.0.1:{port}/{name}?{}", sshd.options("admin"));
    expect_contract(|number| url(&number.to_string()));

    let run = machine.init(&url("repo"));
    assert_eq!(run.status, Some(0), "{run:?}");
    assert!(run.stderr.contains("concurrent writers") && run.stderr.contains("loses power"), "{run:?}");
    make_sample(&machine.path("source"));
    fs::write(machine.path("source/large"), noise(5 << 20, 1)).unwrap();
    machine.must(&url("repo"), &["backup", "source"]);
    machine.expect_restored(&url("repo"), &machine.path("source"));
}

#[test]
#[ignore = "system"]
fn a_repository_works_with_both_address_forms_and_is_an_ordinary_directory() {
    let Some(sshd) = Sshd::start("") else { return };
    let (machine, repo) = (Machine::new(), sshd.path("backups/repo"));
    let url = sshd.url("sftp", &repo, "admin");
    let restic = format!("sftp:nas:{}?ssh-config={}", repo.display(), sshd.path("ssh_config").display());
    let run = machine.run(&url, &["snapshots"]);
    assert!(run.status == Some(10) && run.stderr.contains("/~/"), "{run:?}");
    let run = machine.run(&sshd.url("sftp", "/~/no such directory", "admin"), &["snapshots"]);
    assert!(run.status == Some(10) && !run.stderr.contains("warning"), "{run:?}");
    let run = machine.init(&url);
    assert_eq!((run.status, run.stderr.as_str()), (Some(0), ""), "OpenSSH promises everything");
    assert_ne!(machine.init(&restic).status, Some(0), "there is one already");
    assert!(machine.init(&sshd.url("sftp", sshd.path(""), "admin")).stderr.contains("is not empty"));

    make_sample(&machine.path("source"));
    machine.must(&url, &["backup", "source"]);
    let abandoned = fs::File::create(repo.join("tmp/write-0")).unwrap();
    abandoned.set_modified(std::time::UNIX_EPOCH).unwrap();
    fs::write(machine.path("source/more"), noise(1 << 20, 2)).unwrap();
    machine.must(&restic, &["backup", "source"]);
    assert_eq!(files_below(&repo.join("tmp")), [repo.join("tmp/reserve")]);
    machine.must(&url, &["forget", "--keep-last", "1", "--prune"]);
    machine.must(&restic, &["check", "--read-data"]);
    machine.must(&url, &["store", "probe"]);
    machine.expect_restored(&restic, &machine.path("source"));
    machine.expect_restored(repo.to_str().unwrap(), &machine.path("source"));
    for file in files_below(&repo) {
        assert_eq!(file.metadata().unwrap().permissions().mode() & 0o077, 0, "{file:?}");
    }

    let second = sshd.url("ssh", sshd.path("second"), "admin");
    assert_eq!(machine.init(&second).status, Some(0));
    machine.must(&restic, &["copy", "--to", &second]);
    machine.expect_restored(&second, &machine.path("source"));
}

#[test]
#[ignore = "system"]
fn replicas_may_be_on_servers() {
    let Some(sshd) = Sshd::start("") else { return };
    let machine = Machine::new();
    let config = format!(
        "[repository.main]\nurl = 'sftp:nas:{}?{}'\n[[repository.main.replica]]\nname = 'b'\nurl = '{}'\n",
        sshd.path("a").display(),
        sshd.options("admin"),
        sshd.url("ssh", sshd.path("b"), "admin")
    );
    fs::create_dir_all(machine.path(".config/lifeboat")).unwrap();
    fs::write(machine.path(".config/lifeboat/lifeboat.toml"), config).unwrap();
    assert_eq!(machine.init("main").status, Some(0));
    make_sample(&machine.path("source"));
    machine.must("main", &["backup", "source"]);
    machine.must("main", &["replica", "status"]);
    for replica in ["a", "b"] {
        machine.expect_restored(sshd.path(replica).to_str().unwrap(), &machine.path("source"));
    }
}

#[test]
#[ignore = "system"]
fn transfers_complete_although_every_connection_is_cut() {
    let Some(sshd) = Sshd::start("") else { return };
    for scheme in ["sftp", "ssh"] {
        let url = sshd.url(scheme, sshd.path(scheme), "admin");
        let client = Client::new(store::open(&url, true, &StoreOptions::default()).unwrap()).unwrap();
        let key = |number: u64| ObjectKey::new(format!("packs/00/{number}")).unwrap();
        let large = Bytes::from(noise(4 << 20, 3));
        sshd.line.cut_after_bytes.store(0, Ordering::Relaxed);
        client.create(&key(0), large.clone()).unwrap();
        sshd.line.cuts.store(0, Ordering::Relaxed);
        sshd.line.cut_after_bytes.store(1 << 20, Ordering::Relaxed);
        assert!(client.get(&key(0)).unwrap() == large, "{scheme}");
        assert!(client.get_range(&key(0), 7..3 << 20).unwrap() == large[7..3 << 20], "{scheme}");
        for number in 1..12 {
            client.create(&key(number), noise(300_000, number).into()).unwrap();
            assert!(
                fs::read(sshd.path(scheme).join(key(number).as_str())).unwrap() == noise(300_000, number)
            );
        }
        assert!(sshd.line.cuts.load(Ordering::Relaxed) >= 8, "{scheme}");
    }
}

#[test]
#[ignore = "system"]
fn large_transfers_use_several_connections_and_fall_back_to_one() {
    for open_max in [0, 1] {
        let Some(sshd) = Sshd::start("") else { return };
        sshd.line.open_max.store(open_max, Ordering::Relaxed);
        let tuning = StoreOptions { attempts_max: 1, ..StoreOptions::default() };
        let store = store::open(&sshd.url("sftp", sshd.path("repo"), "admin"), true, &tuning).unwrap();
        let (client, body) = (Client::new(store).unwrap(), Bytes::from(vec![7; 16 << 20]));
        sshd.line.is_distant.store(true, Ordering::Relaxed);
        assert!(client.list("").unwrap().is_empty());
        sshd.line.is_distant.store(false, Ordering::Relaxed);
        assert_eq!(sshd.line.connections.load(Ordering::Relaxed), 1);
        let begin = |name: &str| {
            client.create_in_background(ObjectKey::new(format!("packs/00/{name}")).unwrap(), body.clone())
        };
        ["a", "b", "c"].map(begin).into_iter().for_each(|pending| pending.wait().unwrap());
        assert_eq!(client.list("").unwrap().iter().map(|meta| meta.size).sum::<u64>(), 48 << 20);
        assert!(sshd.line.connections.load(Ordering::Relaxed) > 1);
    }
}

#[test]
#[ignore = "system"]
fn a_failed_login_is_tried_once_and_reported_with_the_message_from_ssh() {
    let Some(sshd) = Sshd::start("ForceCommand internal-sftp -R") else { return };
    let machine = Machine::new();
    let said = |url: String| {
        let before = sshd.line.connections.load(Ordering::Relaxed);
        let run = machine.init(&url);
        assert_eq!(run.status, Some(1), "{run:?}");
        (run.stderr, sshd.line.connections.load(Ordering::Relaxed) - before)
    };
    sshd.make_key("stranger");
    let (text, connections) = said(sshd.url("sftp", "/repo", "stranger"));
    assert!(text.contains("Permission denied (publickey)") && connections == 1, "{text}");
    let (text, connections) = said(sshd.url("sftp", "/repo", "admin") + "&known-hosts=/dev/null");
    assert!(text.contains("Host key verification failed") && connections == 1, "{text}");
    let (text, _) = said(sshd.url("ssh", "/repo", "admin"));
    assert!(text.contains("sftp connections only"), "{text}");
    let (text, _) = said(sshd.url("sftp", sshd.path("repo"), "admin"));
    assert!(text.contains("cannot create the directory"), "{text}");
}

#[test]
#[ignore = "system"]
fn a_kit_reaches_a_server_that_only_the_lost_machine_knew() {
    let Some(sshd) = Sshd::start("") else { return };
    let lost = Machine::new();
    let url =
        format!("sftp:nas:{}?ssh-config={}", sshd.path("repo").display(), sshd.path("ssh_config").display());
    make_sample(&lost.path("source"));
    fs::write(lost.path("words"), "correct horse battery staple").unwrap();
    let setup =
        "setup source --notify nobody --schedule never --kit kit.tar --new-passphrase-file words -y --repo";
    let run = lost.sandbox.run(&[&setup.split(' ').collect::<Vec<_>>()[..], &[url.as_str()]].concat());
    assert_eq!(run.status, Some(0), "{run:?}");

    let new = Sandbox::new();
    tar::Archive::new(fs::File::open(lost.path("kit.tar")).unwrap()).unpack(new.path("")).unwrap();
    let page = fs::read_to_string(new.path("lifeboat-kit/READ-ME.html")).unwrap();
    let mut keygen = Command::new("ssh-keygen");
    keygen.arg("-lf").arg(sshd.path("host.pub"));
    let fingerprint = succeed(keygen).split(' ').nth(1).unwrap().to_owned();
    for fact in [format!("127.0.0.1, port {}, account {}", sshd.port, sshd.user), fingerprint] {
        assert!(page.contains(&fact), "{fact}: {page}");
    }
    let secret = fs::read_to_string(sshd.path("admin")).unwrap().lines().nth(3).unwrap().to_owned();
    for file in files_below(&new.path("lifeboat-kit")).iter().filter(|file| !file.ends_with("lifeboat")) {
        assert!(!String::from_utf8_lossy(&fs::read(file).unwrap()).contains(&secret), "{file:?}");
    }

    for name in ["ssh_config", "known_hosts", "admin", "admin.pub"] {
        fs::remove_file(sshd.path(name)).unwrap();
    }
    let mut open = new.command(&["kit", "open", "lifeboat-kit"]);
    open.env("LIFEBOAT_PASSPHRASE_FILE", lost.path("words"));
    open.env("LIFEBOAT_CONFIG", new.path(".config/lifeboat/lifeboat.toml"));
    let run = finish(open);
    assert_eq!(run.status, Some(0), "{run:?}");
    let run = new.run(&["restore", &format!("latest:{}", lost.path("source").display()), "--target", "out"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    crate::world::assert_same(&lost.path("source"), &new.path("out"));
}
