//! A setup that changes later: its folders, recipients and stores. Also the restores that keep what is there.

use std::fs;
use std::process::Command;
use std::time::{Duration, SystemTime};

use crate::notify::Hook;
use crate::program::finish;
use crate::site::{CONFIG, Site};
use crate::skip::{are_there, has_root, tool};
use crate::sources::among_mounts;
use crate::world::{World, files_below, noise};

fn play(script: &str) {
    if has_root()
        && are_there(&["sshd", "ssh-keygen", "ip", "cron"])
        && tool("LIFEBOAT_TEST_MINIO", "MinIO").is_some()
    {
        let mut play = Command::new(format!("{}/tests/buckets/{script}", env!("CARGO_MANIFEST_DIR")));
        play.env("LB", env!("CARGO_BIN_EXE_lifeboat"));
        let run = finish(play);
        assert_eq!(run.status, Some(0), "{}\n{}", run.stdout, run.stderr);
    }
}

#[test]
#[ignore = "system"]
fn a_setup_gets_disks_survives_an_outage_moves_to_a_bucket_and_is_restored_from_its_kit() {
    play("changes");
}

#[test]
#[ignore = "system"]
fn the_commands_of_the_tutorial_work() {
    play("tutorial");
}

#[test]
fn what_setup_adds_it_removes_again_and_the_users_edits_stay() {
    let site = Site::set_up("");
    let edited =
        site.read(CONFIG).replace("[job.files]", "# The office\n[job.files] # mine\ntags = ['mine']");
    site.write(CONFIG, &edited);
    site.write("more/big.iso", "iso");
    let said = site.change(0, "more --exclude *.iso --mirror mirror");
    assert!(said.lines().any(|line| line.starts_with("  + exclude = ") && line.contains("*.iso")), "{said}");
    assert_eq!(site.ends(0, "cat latest:@/more/file.txt").stdout, "more");
    site.ends(2, "cat latest:@/more/big.iso");
    assert!(site.change(0, "more --exclude *.iso --mirror mirror").contains("nothing was changed"));
    site.change(2, "--remove elsewhere");
    site.change(2, "--remove data --remove more");
    site.change(0, "--remove more --remove-exclude *.iso --remove-mirror mirror");
    assert_eq!(site.read(CONFIG), edited);
    site.change(0, "--keep-daily 30");
    assert_eq!(site.read(CONFIG), edited.replace("keep_daily = 14", "keep_daily = 30"));
}

#[test]
fn a_recipient_that_gets_no_test_message_undoes_the_change() {
    let site = Site::set_up("");
    let before = site.read(CONFIG);
    site.change(1, "more --notify http://127.0.0.1:1/api/push/T");
    assert_eq!(site.read(CONFIG), before);
    assert!(!site.0.path(CONFIG).with_file_name("lifeboat.hook").exists());
    assert!(site.change(0, "").contains("nothing was changed"));
}

#[test]
fn a_known_recipient_gets_a_new_login_if_its_test_message_arrives() {
    for (kind, file) in [("ntfy", "lifeboat-operator.password"), ("webhook", "lifeboat.hook")] {
        let (site, hook) = (Site::set_up(""), Hook::start());
        let notify = |status, login: &str| {
            site.change(
                status,
                &format!("--notify http://{login}@127.0.0.1:{}/topic --notify-as {kind}", hook.port),
            )
        };
        let secret = || fs::read_to_string(site.0.path(CONFIG).with_file_name(file)).unwrap();
        notify(0, "anna:first");
        assert!(notify(0, "anna:first").contains("nothing was changed"));
        notify(0, ":second");
        assert!(secret().contains("second") && !site.read(CONFIG).contains("anna"));
        assert_eq!(hook.seen().len(), 2);
        hook.say(403);
        notify(1, ":third");
        assert!(secret().contains("second"));
    }
}

#[test]
#[ignore = "system"]
fn the_advice_for_a_full_first_store_never_costs_the_last_snapshot() {
    let script = r#"mkdir small source; rm -r repo; unset LIFEBOAT_REPO LIFEBOAT_IDENTITY_FILE; export LIFEBOAT_CONFIG=$PWD/c.toml
        ends() { wanted=$1; shift; status=0; $LB "$@" 2>said || status=$?; cat said; test $status = $wanted; }
        grow() { head -c $1 /dev/urandom >source/file; }
        set -x; mount -t tmpfs -o size=12m none small; grow 1000
        ends 0 setup source --repo ./small/repo --mirror ./usb --notify nobody --schedule never --no-kit --yes
        grow 3000000; ends 0 backup files; cp source/file fitted
        grow 14000000; ends 1 backup files
        ends 1 forget --keep-last 1 --force --yes --prune
        grep -e --move-to said; advice=$(grep -o 'forget [0-9a-f ]*`' said | tr -d '`')
        older=$($LB forget latest~1 | grep -o '^[0-9a-f]\{8\}'); ends 1 prune
        if grep 'lifeboat forget [0-9a-f]' said; then false; fi
        $LB undelete $older || test $? = 6; $LB $advice || test $? = 6; ends 0 prune
        $LB cat latest:$PWD/source/file | cmp - fitted"#;
    let Some(run) = among_mounts(&World::new(), script) else { return };
    assert_eq!(run.status, Some(0), "{}\n{}", run.stdout, run.stderr);
}

#[test]
fn a_first_store_that_was_rolled_back_is_named_until_it_has_caught_up() {
    let site = Site::set_up("--mirror mirror");
    site.ends(0, "kit create --key-inside --output kit.tar");
    site.copy("repo", "old");
    site.ends(0, "backup files");
    site.rename("repo", "dead");
    site.rename("old", "repo");
    assert!(site.ends(0, "status --refresh").stdout.contains("replica primary is behind"));
    assert!(site.ends(0, "kit test").stderr.contains("lacks the newest snapshot"));
    site.ends(0, "backup files");
    assert!(!site.ends(0, "status --refresh").stdout.contains("behind"));
    // A mirror that has missed a prune has a snapshot that the first store rightly lacks.
    site.rename("mirror", "drawer");
    site.ends(6, "forget latest --prune");
    site.rename("drawer", "mirror");
    assert!(!site.ends(0, "status --refresh").stdout.contains("primary is behind"));
}

#[test]
fn damage_on_a_mirror_fails_the_kits_test_and_the_filling_of_a_new_store() {
    let site = Site::set_up("--mirror mirror");
    fs::write(site.0.path("data/file.txt"), noise(400_000, 1)).unwrap();
    site.ends(0, "backup files");
    site.ends(0, "kit create --key-inside --output kit.tar");
    site.damage_packs("mirror");
    assert!(site.ends(3, "kit test").stderr.contains("/mirror): the kit opens it, but"));
    assert!(!site.0.path("mirror/evidence/checks/damage").exists());
    site.rename("repo", "dead");
    assert!(site.change(1, "--move-to repo").contains("check exited with status 4"));
    site.ends(0, "backup files");
    site.ends(0, "restore latest --target out");
}

#[test]
fn a_mail_server_keeps_its_login_on_another_port_but_not_on_another_host() {
    let site = Site::set_up("");
    let channel = "[channel.mail]\ntype = 'email'\nserver = 'old.invalid:587'\nfrom = 'a@old.invalid'\nuser = 'anna'\npassword = 'env:SMTP'\n";
    site.write(CONFIG, &(site.read(CONFIG) + channel));
    for (server, has_login) in [("old.invalid:465", true), ("new.invalid:465", false)] {
        site.change(0, &format!("--mail-server {server}"));
        let config = site.read(CONFIG);
        assert_eq!(
            [server, "anna", "env:SMTP"].map(|text| config.contains(text)),
            [true, has_login, has_login]
        );
    }
}

#[test]
fn a_machine_that_was_recovered_from_a_mirror_moves_to_a_new_store() {
    for (address, status) in [("repo", 0), ("new", 3)] {
        let site = Site::set_up("--mirror mirror");
        site.ends(0, "kit create --key-inside --output kit.tar");
        site.rename("repo", "dead");
        site.start_from_kit();
        assert!(site.change(1, "").contains("--move-to"));
        site.change(status, &format!("--move-to {address}"));
        site.rename("mirror", "drawer");
        assert_eq!(site.ends(0, "cat latest~1:@/data/file.txt").stdout, "data");
    }
}

#[test]
fn a_mirror_gets_the_snapshots_of_an_outage_and_hands_them_back() {
    let site = Site::set_up("--mirror mirror");
    site.rename("repo", "away");
    for day in ["monday", "tuesday"] {
        site.write("data/file.txt", day);
        let said = site.ends(1, "backup files").stderr;
        assert!(said.contains("lies only on") && said.contains("did not reach primary"), "{said}");
        assert_eq!(site.ends(0, "cat latest:@/data/file.txt").stdout, day);
    }
    site.rename("away", "repo");
    site.rename("mirror", "drawer");
    assert!(site.ends(6, "cat latest:@/data/file.txt").stderr.contains("is behind"));
    site.rename("drawer", "mirror");
    let said = site.ends(0, "backup files").stderr;
    assert!(said.lines().all(|line| line.contains("system state")), "{said}");
    site.ends(0, "forget --keep-last 10 --yes --prune");
    site.ends(0, "check --read-data");
    site.change(0, "--remove-mirror mirror");
    site.ends(0, "check --read-data");
    assert_eq!(site.ends(0, "cat latest~3:@/data/file.txt").stdout, "monday");
}

#[test]
fn a_mirror_takes_no_snapshot_without_its_data() {
    let site = Site::set_up("--mirror mirror");
    site.rename("mirror/packs", "packs");
    site.write("mirror/packs", "no directory");
    site.write("data/file.txt", "later");
    site.ends(6, "backup files");
    fs::remove_file(site.0.path("mirror/packs")).unwrap();
    site.rename("packs", "mirror/packs");
    let count = |dir: &str| files_below(&site.0.path(dir)).len();
    assert_eq!(count("mirror/parity/snapshots"), count("mirror/snapshots"));
    site.rename("repo", "dead");
    assert_eq!(site.ends(6, "cat latest:@/data/file.txt").stdout, "data");
    assert!(site.change(1, "--move-to repo").contains("is behind"));
}

#[test]
fn a_new_store_at_the_old_address_is_filled_from_the_mirror() {
    let site = Site::set_up("--mirror mirror");
    site.rename("repo", "dead");
    site.change(0, "--move-to repo");
    site.change(0, "--remove-mirror mirror");
    assert_eq!(site.ends(0, "cat latest~1:@/data/file.txt").stdout, "data");
}

#[test]
fn a_store_with_a_new_address_is_taken_over_unless_it_is_behind() {
    let site = Site::set_up("");
    site.copy("repo", "old");
    site.ends(0, "backup files");
    site.rename("repo", "new");
    assert!(site.change(1, "--move-to old").contains("is behind"));
    assert!(!site.change(3, "--move-to new").contains("may go"));
    assert_eq!(site.snapshot_count(""), 3);
}

#[test]
fn a_move_never_lets_the_store_go_that_holds_the_new_one() {
    let site = Site::set_up("");
    std::os::unix::fs::symlink("repo", site.0.path("link")).unwrap();
    for (address, expected) in [("link", "are the same store"), ("link/below", "lies inside it")] {
        let said =
            site.change(0, &format!("--move-to {address}")).split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(said.contains(expected) && !said.contains("may go"), "{said}");
        site.ends(0, "backup files");
        assert_eq!(site.ends(0, "cat latest:@/data/file.txt").stdout, "data");
    }
}

#[test]
fn prune_waits_for_a_host_that_has_not_moved() {
    let site = Site::set_up("");
    let as_other = |line: &str| site.ends(0, &format!("{line} --config other.toml --state-dir other"));
    site.write("other.toml", &site.read(CONFIG).replace("[job.files]", "[job.files]\nhost = 'other'"));
    as_other("backup files");
    site.ends(0, "status --refresh");
    assert!(!site.change(0, "--move-to new").contains("may go"));
    assert!(!site.ends(0, "status").stdout.contains("records alone"));
    site.write("data/file.txt", "meanwhile");
    as_other("backup files");
    assert!(site.ends(14, "prune").stderr.contains("other"));
    let elsewhere = "--state-dir elsewhere --cache-dir elsewhere-cache";
    assert!(
        site.ends(6, &format!("rescue other --target out {elsewhere}")).stderr.contains("other stayed on")
    );
    assert!(as_other("setup --no-kit --yes --move-to new").stderr.contains("may go"));
    assert_eq!(site.ends(0, &format!("cat latest@other:@/data/file.txt {elsewhere}")).stdout, "meanwhile");
    site.ends(0, "prune");
    site.ends(0, "check --read-data");
    assert_eq!(site.snapshot_count("--host other"), 3);
}

#[test]
fn a_host_that_has_pruned_the_old_store_moves_without_harm_to_the_new_one() {
    let site = Site::set_up("");
    let as_other =
        |status, line: &str| site.ends(status, &format!("{line} --config other.toml --state-dir other"));
    site.write("other.toml", &site.read(CONFIG).replace("[job.files]", "[job.files]\nhost = 'other'"));
    as_other(0, "backup files");
    site.write("data/file.txt", "moved");
    site.change(0, "--move-to new");
    site.write("data/file.txt", "meanwhile");
    as_other(0, "backup files");
    as_other(0, "forget files --keep-last 1 --host other --yes --prune");
    site.write("data/file.txt", "joined");
    assert!(as_other(0, "setup --no-kit --yes --move-to new").stderr.contains("may go"));
    site.rename("repo", "gone");
    site.ends(0, "prune");
    site.ends(0, "check --read-data");
    as_other(0, "check");
    let listed: serde_json::Value = serde_json::from_str(&site.ends(0, "snapshots --json").stdout).unwrap();
    let own = format!("latest@{}", listed["snapshots"][0]["host"].as_str().unwrap());
    let texts = [own.as_str(), "latest@other", "latest@other~1"]
        .map(|name| site.ends(0, &format!("cat {name}:@/data/file.txt")).stdout);
    assert_eq!(texts, ["moved", "joined", "meanwhile"]);
}

#[test]
fn the_rescue_that_a_kit_advises_finds_a_snapshot_that_lies_only_on_the_mirror() {
    let site = Site::set_up("--mirror mirror");
    site.ends(0, "kit create --key-inside --output kit.tar");
    site.rename("repo", "away");
    site.write("data/file.txt", "outage");
    site.ends(1, "backup files");
    site.rename("away", "repo");
    let advice = site.start_from_kit().stdout;
    site.ends(0, advice.lines().find_map(|line| Some(&line[line.find("rescue --target")?..])).unwrap());
    assert_eq!(site.read(&format!("restored{}", site.0.path("data/file.txt").display())), "outage");
}

#[test]
fn a_mirror_that_is_away_with_the_newest_snapshot_is_named_by_the_kit_and_by_a_rescue() {
    let site = Site::set_up("--mirror mirror");
    site.ends(0, "kit create --key-inside --output kit.tar");
    site.rename("repo", "away");
    site.ends(1, "backup files");
    site.rename("away", "repo");
    site.rename("mirror", "drawer");
    assert!(site.ends(0, "kit test").stderr.contains("lacks the newest snapshot"));
    assert!(site.start_from_kit().stderr.contains("/mirror cannot be read, and may have newer snapshots"));
    assert!(site.ends(0, "rescue --target out").stderr.contains("is unreachable"));
}

#[test]
fn status_counts_no_copies_for_a_host_that_may_not_use_the_mirror() {
    let site = Site::set_up("");
    site.write("other.toml", &site.read(CONFIG).replace("[job.files]", "[job.files]\nhost = 'other'"));
    site.change(0, "--mirror mirror");
    site.ends(0, "backup files --config other.toml --state-dir other");
    let status = site.ends(0, "status --refresh").stdout;
    let rows = status.lines().filter(|line| line.trim_start().starts_with("files "));
    let counted = Vec::from_iter(rows.map(|row| (row.contains(" other "), row.contains("2 of 2"))));
    assert_eq!(counted, [(false, true), (true, false)], "{status}");
}

#[test]
fn the_outage_of_one_store_does_not_reopen_the_alarm_of_another() {
    let hook = Hook::start();
    let site = Site::set_up("--mirror mirror");
    site.change(0, &format!("--notify {} --notify-as webhook", hook.url()));
    site.rename("mirror", "drawer");
    site.ends(6, "replica sync");
    site.rename("drawer", "mirror");
    site.ends(0, "backup files");
    site.ends(0, "watch --once");
    let known = hook.seen().len();
    site.rename("repo", "away");
    site.ends(1, "backup files");
    site.0.run(&["watch", "--once"]);
    let lagging = Vec::from_iter(hook.seen()[known..].iter().map(|one| one.to_string()));
    assert!(!lagging.is_empty() && lagging.iter().all(|one| !one.contains("but not on")), "{lagging:?}");
}

#[test]
fn a_folder_that_a_marker_excludes_does_not_count_as_saved() {
    let site = Site::set_up("");
    site.write("data/.lifeboatignore", "ignored");
    for folder in ["ignored", "cache"] {
        fs::create_dir(site.0.path(format!("data/{folder}"))).unwrap();
        site.write(&format!("data/{folder}/file.txt"), folder);
    }
    site.write("data/cache/CACHEDIR.TAG", "Signature: 8a477f597d28d172789f06886806bc55");
    assert!(site.change(2, "data/cache").contains("CACHEDIR.TAG"));
    site.change(0, "data/ignored --keep-monthly 0");
    assert_eq!(site.ends(0, "cat latest:@/data/ignored/file.txt").stdout, "ignored");
    let first = "--config first.toml --state-dir first";
    site.change(0, &format!("data/cache more --repo other --notify nobody --schedule never {first}"));
    assert_eq!(site.ends(0, &format!("cat latest:@/data/cache/file.txt {first}")).stdout, "cache");
}

#[test]
fn a_mirror_that_is_behind_is_the_source_of_a_move_only_on_request() {
    let site = Site::set_up("--mirror mirror");
    site.rename("mirror", "drawer");
    site.ends(6, "backup files");
    site.rename("drawer", "mirror");
    site.rename("repo", "dead");
    site.ends(6, "restore latest:@/data --in-place");
    assert!(site.change(1, "--move-to new").contains("is behind"));
    assert!(!site.0.path("new").exists());
    assert!(!site.change(3, "--move-to new --accept-loss").contains("may go"));
    site.ends(0, "restore latest:@/data --in-place");
    site.ends(0, "check");
}

#[test]
fn a_mirror_that_has_missed_a_backup_before_an_outage_is_moved_once_the_loss_is_accepted() {
    let site = Site::set_up("--mirror mirror");
    site.write(CONFIG, &site.read(CONFIG).replace("system = true", ""));
    site.rename("mirror", "drawer");
    site.ends(6, "backup files");
    site.rename("drawer", "mirror");
    site.rename("repo", "dead");
    site.write("data/file.txt", "outage");
    site.ends(1, "backup files");
    assert!(site.change(1, "--move-to new").contains("--accept-loss"));
    let said = site.change(3, "--move-to new --accept-loss");
    let accept = said.split('`').find_map(|part| part.strip_prefix("lifeboat check --accept ")).unwrap();
    site.ends(4, "check");
    site.ends(0, &format!("check --accept {accept}"));
    site.ends(0, "backup files");
    site.ends(0, "check --read-data");
    assert_eq!(site.ends(0, "cat latest:@/data/file.txt").stdout, "outage");
}

#[test]
fn a_move_leaves_the_configuration_alone_until_the_copy_is_intact() {
    let site = Site::set_up("");
    let before = site.read(CONFIG);
    site.rename("repo/packs", "packs");
    site.change(4, "--move-to new");
    assert_eq!(site.read(CONFIG), before);
    fs::remove_dir_all(site.0.path("repo/packs")).ok();
    site.rename("packs", "repo/packs");
    assert!(site.change(0, "--move-to new").contains("may go"));
    fs::remove_dir_all(site.0.path("repo")).unwrap();
    assert_eq!(site.snapshot_count(""), 2);
    site.ends(0, "check --read-data");
}

#[test]
fn a_machine_without_state_learns_from_the_old_store_that_the_repository_has_moved() {
    let site = Site::set_up("");
    site.write("old.toml", &site.read(CONFIG));
    let elsewhere = |status: i32, state: &str, line: &str| {
        site.ends(status, &format!("{line} --config old.toml --state-dir {state} --cache-dir {state}-cache"))
    };
    site.write("data/file.txt", "moved");
    site.change(0, "--move-to nas");
    let run = elsewhere(6, "first", "cat latest:@/data/file.txt");
    assert_eq!(run.stdout, "data");
    assert!(run.stderr.contains(&format!("moved its backups to {}", site.0.path("nas").display())));
    assert!(elsewhere(6, "first", "rescue --target rescued").stderr.contains("moved its backups"));
    elsewhere(0, "first", "check --read-data");
    site.change(0, "--move-to repo");
    assert_eq!(elsewhere(0, "second", "cat latest:@/data/file.txt").stdout, "moved");
    assert_eq!(elsewhere(0, "second", "cat latest~2:@/data/file.txt").stdout, "data");
}

#[test]
fn an_old_copy_of_the_kit_fails_its_test_after_a_move() {
    let site = Site::set_up("");
    site.ends(0, "kit create --key-inside --output kit.tar");
    fs::copy(site.0.path("kit.tar"), site.0.path("safe.tar")).unwrap();
    site.ends(0, "setup --yes --move-to nas");
    assert!(site.ends(3, "kit test safe.tar").stderr.contains("the kit does not know it"));
    site.write("empty.toml", "");
    let elsewhere = site.ends(3, "kit test safe.tar --config empty.toml --state-dir elsewhere");
    assert!(elsewhere.stderr.contains("has moved its backups"), "{}", elsewhere.stderr);
    site.ends(0, "kit test");
}

#[test]
fn a_restore_can_keep_newer_files_keep_both_or_name_its_file() {
    let site = Site::set_up("");
    let age = |text: &str, time: SystemTime| {
        site.write("data/file.txt", text);
        fs::File::options()
            .write(true)
            .open(site.0.path("data/file.txt"))
            .unwrap()
            .set_modified(time)
            .unwrap();
    };
    let texts = || {
        let mut all = Vec::from_iter(
            fs::read_dir(site.0.path("data"))
                .unwrap()
                .map(|one| fs::read_to_string(one.unwrap().path()).unwrap()),
        );
        all.sort();
        all.join(" ")
    };
    age("newer", SystemTime::now() + Duration::from_secs(60));
    assert!(
        site.ends(0, "restore latest:@/data --in-place --overwrite if-newer").stdout.contains("kept     1 ")
    );
    assert_eq!(texts(), "newer");
    for _ in 0..2 {
        site.ends(0, "restore latest:@/data --in-place --overwrite keep-both");
        assert_eq!([texts(), site.read("data/file.txt")], ["data newer", "newer"]);
    }
    age("older", SystemTime::UNIX_EPOCH);
    site.ends(0, "restore latest:@/data --in-place --overwrite if-newer");
    assert_eq!(texts(), "data data");
    site.ends(0, "restore latest:@/data/file.txt --to-file more/other");
    assert_eq!([site.read("more/other"), site.read("more/file.txt")], ["data", "more"]);
    assert!(
        site.ends(0, "restore latest:@/data/file.txt --target name.txt").stderr.contains("name.txt/file.txt")
    );
    assert!(site.ends(2, "restore latest:@/data/file.txt --target more/other").stderr.contains("--to-file"));
    site.ends(2, "restore latest:@/data --to-file whole");
    assert_eq!(["--since today", "--until yesterday"].map(|period| site.snapshot_count(period)), [1, 0]);
    assert!(site.ends(2, "prune --keep-daily 7").stderr.contains("forget --prune"));
}
