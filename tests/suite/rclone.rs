//! Repositories on remotes of rclone: the store contract on three backends, and the scenarios of `tests/rclone`.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use engine::store::Store;
use engine::store::contract::check_contract;
use engine::store::options::StoreOptions;
use engine::store::rclone::RcloneStore;
use engine::store::rclone::address::RcloneAddress;
use engine::store::rclone::program::RcloneOptions;
use engine::store::remote::wrap;

use crate::program::finish;
use crate::skip::{are_there, has_root, tool};
use crate::systemd_lifecycle::Machine;
use crate::world::copy_program;

pub fn program() -> Option<PathBuf> {
    Some(tool("LIFEBOAT_TEST_RCLONE", "a new rclone")?.join("rclone"))
}

/// A server that prints its address when it listens.
struct Server(Child, u16);

impl Server {
    fn start(mut command: Command) -> Self {
        let (output, writer) = std::io::pipe().unwrap();
        let child =
            command.stdin(Stdio::null()).stdout(writer.try_clone().unwrap()).stderr(writer).spawn().unwrap();
        drop(command);
        let mut lines = BufReader::new(output).lines().map_while(Result::ok);
        let port =
            |line: String| line.split_once("http://127.0.0.1:")?.1.split('/').next()?.trim().parse().ok();
        let server = Self(child, lines.find_map(port).unwrap());
        std::thread::spawn(move || lines.count());
        server
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Runs the contract in numbered folders of a remote with these `settings`.
fn expect_contract(rclone: &Path, settings: &str) {
    let (dir, count) = (tempfile::tempdir().unwrap(), AtomicUsize::new(0));
    let (config, work) = (dir.path().join("rclone.conf"), dir.path().join("work"));
    fs::write(&config, format!("[cloud]\n{settings}\n")).unwrap();
    let options = RcloneOptions {
        programs: vec![rclone.to_owned()],
        config_file: Some(config),
        work_dirs: vec![work.clone()],
        ..RcloneOptions::default()
    };
    check_contract(|| -> Arc<dyn Store> {
        let path = format!("backups/ü #{}", count.fetch_add(1, Ordering::Relaxed));
        let store = RcloneStore::new(RcloneAddress { remote: "cloud".into(), path }, &options, true);
        wrap(Arc::new(store), &StoreOptions::default())
    });
}

#[test]
#[ignore = "system"]
fn a_directory_satisfies_the_contract() {
    let (Some(rclone), dir) = (program(), tempfile::tempdir().unwrap()) else { return };
    expect_contract(&rclone, &format!("type = alias\nremote = {}", dir.path().display()));
    assert!(dir.path().join("backups/ü #0/config").is_file());
}

#[test]
#[ignore = "system"]
fn webdav_satisfies_the_contract() {
    let (Some(rclone), dir) = (program(), tempfile::tempdir().unwrap()) else { return };
    let mut serve = Command::new(&rclone);
    serve.args(["serve", "webdav", "--config", "/dev/null", "--addr", "127.0.0.1:0"]).arg(dir.path());
    let server = Server::start(serve);
    expect_contract(
        &rclone,
        &format!("type = webdav\nurl = http://127.0.0.1:{}\npacer_min_sleep = 1ms", server.1),
    );
}

#[test]
#[ignore = "system"]
fn azurite_satisfies_the_contract() {
    let (Some(rclone), Some(programs)) = (program(), tool("LIFEBOAT_TEST_AZURITE", "Azurite")) else {
        return;
    };
    let mut azurite = Command::new(programs.join("node"));
    azurite.arg(programs.join("azurite-blob")).args(["--blobHost", "127.0.0.1", "--blobPort", "0"]);
    azurite.args(["--inMemoryPersistence", "--silent", "--skipApiVersionCheck", "--disableTelemetry"]);
    let server = Server::start(azurite);
    let endpoint = format!("http://127.0.0.1:{}/devstoreaccount1", server.1);
    expect_contract(&rclone, &format!("type = azureblob\nuse_emulator = true\nendpoint = {endpoint}"));
}

fn play(scenario: &str) {
    let tools = [
        ("RCLONE", "a new rclone"),
        ("OLD_RCLONE", "rclone 1.69"),
        ("AZURITE", "Azurite"),
        ("RESTIC", "restic"),
    ];
    if has_root()
        && are_there(&["ssh-keygen", "ip", "cron", "openssl", "rclone"])
        && tools.iter().all(|(variable, name)| tool(&format!("LIFEBOAT_TEST_{variable}"), name).is_some())
    {
        let mut play = Command::new(format!("{}/tests/rclone/run", env!("CARGO_MANIFEST_DIR")));
        play.args(scenario.split(' ')).env("LB", env!("CARGO_BIN_EXE_lifeboat"));
        let run = finish(play);
        assert_eq!(run.status, Some(0), "{}\n{}", run.stdout, run.stderr);
    }
}

#[test]
#[ignore = "system"]
fn a_machine_lives_and_is_replaced_with_its_backups_on_webdav() {
    play("life webdav");
}

#[test]
#[ignore = "system"]
fn a_machine_lives_and_is_replaced_with_its_backups_on_azurite() {
    play("life azure");
}

#[test]
#[ignore = "system"]
fn no_failed_request_of_a_backup_loses_a_snapshot() {
    play("faults backup 8");
}

#[test]
#[ignore = "system"]
fn no_failed_request_or_short_listing_of_a_prune_loses_a_snapshot() {
    play("faults prune 8");
}

#[test]
#[ignore = "system"]
fn each_fault_of_rclone_or_of_the_account_gets_one_message_with_the_next_command() {
    play("messages");
}

#[test]
#[ignore = "system"]
fn the_oldest_accepted_rclone_works() {
    play("oldest_rclone");
}

#[test]
#[ignore = "system"]
fn a_restic_repository_is_taken_over_mirrored_and_copied() {
    play("takeover_mirror_and_copy");
}

#[test]
#[ignore = "system"]
fn duplicate_folders_are_refused_before_anything_is_deleted() {
    play("duplicate_folders");
}

#[test]
#[ignore = "system"]
fn tokens_are_renewed_and_an_expired_one_leads_to_a_new_login() {
    play("tokens");
}

#[test]
#[ignore = "system"]
fn a_changed_password_reaches_the_kit_and_survives_a_take_over() {
    play("changed_password");
}

#[test]
#[ignore = "system"]
fn setup_notices_a_second_remote_of_the_store_and_a_new_password_command() {
    play("later_changes");
}

#[test]
#[ignore = "system"]
fn a_mirror_that_is_slow_to_answer_gets_the_backup() {
    play("slow_mirror");
}

#[test]
#[ignore = "system"]
fn an_encrypted_configuration_and_a_private_certificate_reach_cron_and_the_kit() {
    play("private_settings");
}

#[test]
#[ignore = "system"]
fn a_second_machine_leaves_pruning_to_the_first_and_follows_a_renamed_remote() {
    play("second_machine");
}

/// A machine under systemd with /srv/data, and with the remote `cloud` on its own WebDAV server.
fn boot_with_remote(shared: &Path) -> Option<Machine> {
    copy_program(program()?.to_str().unwrap(), shared.join("rclone"));
    copy_program(env!("CARGO_BIN_EXE_lifeboat"), shared.join("lifeboat"));
    let machine = Machine::boot(shared)?;
    machine.succeed(
        "set -e; mkdir -p /srv/data /srv/served /root/.config/rclone; echo data > /srv/data/file
        cp /shared/rclone /shared/lifeboat /usr/local/bin
        systemd-run --quiet rclone serve webdav --addr 127.0.0.1:8080 /srv/served
        printf '%s\\n' '[cloud]' 'type = webdav' 'url = http://127.0.0.1:8080' > /root/.config/rclone/rclone.conf
        for _ in $(seq 100); do rclone lsf cloud: && break; sleep 0.1; done",
    );
    Some(machine)
}

#[test]
#[ignore = "system"]
fn a_unit_reaches_the_remote_and_may_rewrite_its_configuration() {
    let shared = tempfile::tempdir().unwrap();
    let Some(machine) = boot_with_remote(shared.path()) else { return };
    machine.succeed(
        r#"set -ex
        lifeboat setup /srv/data --repo rclone:cloud:repo --notify nobody --no-kit --yes
        # rclone runs this command within the unit's sandbox.
        echo 'bearer_token_command = touch /root/.config/rclone/renewed' >> /root/.config/rclone/rclone.conf
        echo more > /srv/data/file
        systemctl start lifeboat-backup-files.service
        test -e /root/.config/rclone/renewed
        test "$(lifeboat cat latest:/srv/data/file)" = more"#,
    );
}

#[test]
#[ignore = "system"]
fn postgres_archives_its_log_through_rclone_and_is_recovered_to_a_time() {
    let shared = tempfile::tempdir().unwrap();
    let Some(machine) = boot_with_remote(shared.path()) else { return };
    machine.succeed(
        r#"set -ex; cd /root; pg_conftool set archive_mode on; systemctl restart postgresql
        sql() { runuser -u postgres -- env -C / psql -qAt "$@"; }
        # The server's account cannot run it there.
        mkdir bin; mv /usr/local/bin/rclone bin; PATH=/root/bin:$PATH
        sql -c 'CREATE TABLE orders AS SELECT 1 AS id'
        lifeboat setup /srv/data --repo rclone:cloud:repo --point-in-time 14d --notify nobody --no-kit --yes
        sql -c 'INSERT INTO orders VALUES (2)'; sleep 1.1; before=$(date '+%F %T'); sleep 1.1
        last=$(sql -c 'DROP TABLE orders' -c 'SELECT pg_walfile_name(pg_switch_wal())')
        for _ in $(seq 600); do
          [ "$(sql -c "SELECT last_archived_wal >= '$last' FROM pg_stat_archiver")" = t ] && break; sleep 0.2
        done
        systemctl stop 'postgresql*'
        # The overlay cannot rename a directory of its lower layer.
        mv /var/lib/postgresql/15/main /srv; mv /srv/main /var/lib/postgresql/15
        name=$(sed -n '/database\]\]/{n;s/name = "\(.*postgres.*\)"/\1/p}' .config/lifeboat/lifeboat.toml)
        lifeboat database restore "$name" --at "$before" --replace
        systemctl start postgresql@15-main
        test "$(sql -c 'SELECT sum(id) FROM orders')" = 3"#,
    );
}
