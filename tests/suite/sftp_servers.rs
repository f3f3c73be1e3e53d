//! SFTP servers other than OpenSSH satisfy the store contract and can host a repository. The address selects the login
//! key.

use std::fs;
use std::net::TcpListener;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::Ordering;

use crate::plan_runs::can_confine;
use crate::program::finish;
use crate::servers::succeed;
use crate::sftp::expect_contract;
use crate::skip;
use crate::sshd::{Machine, PROGRAM, Sshd};
use crate::world::{make_sample, noise};

fn has(file: &str) -> bool {
    if !Path::new(file).exists() {
        skip::skip(format!("there is no {file}"));
    }
    Path::new(file).exists()
}

fn shell(directory: &Path, script: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-ec", script, PROGRAM]).current_dir(directory);
    command
}

/// Runs `script` for each connection, as inetd would, in the directory with the keys of `sshd`. Returns the port.
fn listen(sshd: &Sshd, script: &str) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (port, directory, script) = (listener.local_addr().unwrap().port(), sshd.path(""), script.to_owned());
    sshd.trust(port, fs::read_to_string(sshd.path("host.pub")).unwrap().trim());
    std::thread::spawn(move || {
        for socket in listener.incoming().flatten() {
            socket.set_nodelay(true).unwrap();
            let (socket, mut server) = (OwnedFd::from(socket), shell(&directory, &script));
            server.stdin(socket.try_clone().unwrap()).stdout(socket).stderr(Stdio::null());
            std::thread::spawn(move || server.status());
        }
    });
    port
}

fn expect_working(sshd: &Sshd, port: u16) {
    let url = |name: &str| {
        format!(
            "sftp://{}@127.0.0.1:{port}{}?{}",
            sshd.user,
            sshd.path(name).display(),
            sshd.options("admin")
        )
    };
    expect_contract(|number| url(&format!("stores/{number}")));
    let (machine, url) = (Machine::new(), url("repo"));
    let run = machine.init(&url);
    assert_eq!(run.status, Some(0), "{run:?}");
    // Listing these takes more handles than fit into seven bits.
    (0..256).for_each(|number| fs::create_dir_all(sshd.path(&format!("repo/packs/{number:02x}"))).unwrap());
    make_sample(&machine.path("source"));
    for seed in [1, 2] {
        fs::write(machine.path("source/large"), noise(5 << 20, seed)).unwrap();
        machine.must(&url, &["backup", "source"]);
    }
    machine.must(&url, &["forget", "--keep-last", "1", "--prune"]);
    machine.must(&url, &["check", "--read-data"]);
    machine.expect_restored(&url, &machine.path("source"));
    let kit = machine.run(&url, &["kit", "create", "--key-inside", "-o", "kit.tar"]);
    assert!(kit.status == Some(0) && !kit.stderr.contains("an SSH login key"), "{kit:?}");
}

#[test]
#[ignore = "system"]
fn green_ends_server_has_binary_handles() {
    let server = "/usr/libexec/gesftpserver";
    let Some(sshd) = Sshd::start(&format!("ForceCommand {server}")).filter(|_| has(server)) else { return };
    expect_working(&sshd, sshd.port);
}

#[test]
#[ignore = "system"]
fn proftpd_has_statuses_of_later_versions() {
    let Some(sshd) = Sshd::start("").filter(|_| has("/usr/lib/proftpd/mod_sftp.so") && skip::has_root())
    else {
        return;
    };
    let config = "ModulePath /usr/lib/proftpd\nLoadModule mod_sftp.c\nServerType inetd\nDefaultAddress 127.0.0.1\n\
        DefaultServer on\nUseIPv6 off\nUseReverseDNS off\nUser root\nRootLogin on\nUseFtpUsers off\nAuthPAM off\n\
        ScoreboardFile off\nDelayEngine off\nWtmpLog off\nTransferLog none\nSFTPEngine on\nSFTPHostKey $PWD/host\n\
        SFTPAuthorizedUserKeys file:$PWD/keys";
    succeed(shell(
        &sshd.path(""),
        &format!("ssh-keygen -e -f admin.pub > keys; echo \"{config}\" > proftpd.conf"),
    ));
    expect_working(&sshd, listen(&sshd, "exec /usr/sbin/proftpd -c $PWD/proftpd.conf"));
}

#[test]
#[ignore = "system"]
fn asyncssh_opens_folders_that_do_not_exist() {
    let python = std::env::var("LIFEBOAT_TEST_ASYNCSSH").unwrap_or_else(|_| "python3".into());
    if !Command::new(&python).args(["-c", "import asyncssh"]).output().is_ok_and(|run| run.status.success()) {
        return skip::skip("there is no Python with asyncssh; LIFEBOAT_TEST_ASYNCSSH names one");
    }
    let Some(sshd) = Sshd::start("") else { return };
    let server = "import asyncio, asyncssh, socket
async def serve():
    keys = dict(server_host_keys=['host'], authorized_client_keys='authorized_keys', gss_host=None)
    await (await asyncssh.run_server(socket.socket(fileno=0), sftp_factory=True, **keys)).wait_closed()
asyncio.run(serve())";
    expect_working(&sshd, listen(&sshd, &format!("exec '{python}' -c \"{server}\"")));
}

#[test]
#[ignore = "system"]
fn dropbear_has_a_small_window() {
    let Some(sshd) = Sshd::start("").filter(|_| has("/usr/sbin/dropbear") && can_confine()) else { return };
    // It looks for keys only in the account's home.
    let prepare = "dropbearconvert openssh dropbear host bear; mkdir -m 700 .ssh; cp authorized_keys .ssh
        echo root:x:0:0::$PWD:/bin/sh > passwd";
    succeed(shell(&sshd.path(""), prepare));
    let server = "unshare -m sh -ec 'mount --bind passwd /etc/passwd; exec /usr/sbin/dropbear -i -s -r bear'";
    expect_working(&sshd, listen(&sshd, server));
}

#[test]
#[ignore = "system"]
fn a_server_that_sends_garbage_is_not_retried() {
    // A greeting and then a packet of no known type; a login script that prints.
    let garbled = r"printf '\0\0\0\5\2\0\0\0\3\0\0\0\5\77\0\0\0\1'; cat > /dev/null";
    for (server, said) in
        [(garbled, "malformed reply"), ("echo Welcome; exec /usr/lib/openssh/sftp-server", "print nothing")]
    {
        let Some(sshd) = Sshd::start(&format!("ForceCommand {server}")) else { return };
        let run = Machine::new().init(&sshd.url("sftp", sshd.path("repo"), "admin"));
        assert!(run.status == Some(1) && run.stderr.contains(said), "{run:?}");
        assert_eq!(sshd.line.connections.load(Ordering::Relaxed), 1);
    }
}

#[test]
#[ignore = "system"]
fn the_specified_key_logs_in_despite_an_agent_and_a_shared_connection() {
    let Some(sshd) = Sshd::start("") else { return };
    sshd.authorize(&format!("command=\"false\" {}", sshd.make_key("other")));
    let script = format!(
        "sed -i /IdentityAgent/d ssh_config; sed -i s,/admin,/other, ssh_config; ssh-add -q other
        printf 'ControlMaster auto\\nControlPath %s/master\\nControlPersist 5\\n' $PWD >> ssh_config
        ssh -F ssh_config nas true > /dev/null 2>&1 || test -S master
        $0 init --repo \"sftp:nas:$PWD/repo?{}\"
        ssh-add -D; sed -i 's,/other,/admin,; s,ControlPath .*,ControlPath /proc/master,' ssh_config
        $0 snapshots --repo \"sftp:nas:$PWD/repo?ssh-config=$PWD/ssh_config\"",
        sshd.options("admin")
    );
    let mut agent = Command::new("ssh-agent");
    agent.args(["sh", "-ec", &script, PROGRAM]).current_dir(sshd.path("")).env_clear();
    agent.env("PATH", "/usr/bin:/bin").env("HOME", sshd.path("")).env("LIFEBOAT_PASSPHRASE", "correct horse");
    let run = finish(agent);
    assert_eq!(run.status, Some(0), "{run:?}");
}

#[test]
fn a_password_in_an_address_is_never_printed() {
    let machine = Machine::new();
    for form in
        ["sftp://me:X@127.0.0.1/r", "sftp:me:X@127.0.0.1:/r", "rest:https://me:X@127.0.0.1/", "s3://id:X@b"]
    {
        let url = form.replace('X', "hunter2");
        fs::write(
            machine.path("c.toml"),
            format!("[repository.main]\nurl = '{url}'\n[job.a]\nsources = ['.']"),
        )
        .unwrap();
        let lines = [
            "snapshots --json",
            "status",
            "setup . -y",
            "import restic URL",
            "config check --config c.toml",
            "config check --json --config c.toml",
            "backup a --config c.toml",
        ];
        for line in lines {
            let run = machine.run(&url, &Vec::from_iter(line.replace("URL", &url).split(' ')));
            assert!(!format!("{run:?}").contains("hunter2"), "{line}: {run:?}");
        }
    }
}
