//! What only f3db5c25 and later releases store: rotating disks, a paused project, an open alarm and an unfinished runbook.

use std::fs::{self, File};

use super::{Golden, described, read_json, releases};
use crate::compose::play;

#[test]
fn its_second_disk_restores_alone_and_takes_backups() {
    let release = &releases()[4];
    let (golden, contents) = (Golden::of(release), read_json(&release.join("contents.json")));
    fs::remove_dir_all(golden.sandbox.path("repository")).unwrap();
    let mut disk = tar::Archive::new(File::open(release.join("second-disk.tar")).unwrap());
    disk.unpack(golden.sandbox.path("repository")).unwrap();
    assert_eq!(golden.ids("passphrase"), described(&contents["second_disk"]));
    golden.restore_all("restorer", &contents["second_disk"]);
    golden.continue_with("web1", "restorer");
    golden.is_sound("restorer");
}

/// The machine had everything below /srv, and its state refers to those paths.
const MACHINE: &str = r#"
    hostname web1; cp -r "$release" golden; cp "$LB" lifeboat; LB=$PWD/lifeboat
    mount -t tmpfs -o mode=755 none /srv; cp -r golden/keys /srv; tar -xf golden/machine.tar -C /srv
    mkdir -p /srv/repository /srv/example /srv/mail second; tar -xf golden/second-disk.tar -C second
    unset LIFEBOAT_REPO LIFEBOAT_IDENTITY_FILE
    web1() { $LB --config /srv/etc/lifeboat.toml --state-dir /srv/state "$@"; }
    mount --bind golden/repository /srv/repository
    ends 0 web1 disk list; grep blue told

    web1 status > told || :; grep 'the last backup, .* failed' told; grep 'this run is not finished' told
    echo letter > /srv/mail/one
    ends 0 web1 backup mail
    grep -i resolved /srv/notified
    run=$(ls /srv/state/runs | grep '^switch-')
    ends 0 web1 runbook approve $run ask
    ends 0 web1 runbook resume $run
    test "$(cat /srv/steps)" = after
    web1 status > told || :; test $(grep -c 'failed\|not finished' told) = 0

    umount /srv/repository; mount --bind second /srv/repository
    ends 0 web1 backup mail
    ends 0 web1 check --read-data
    umount /srv/repository; mount --bind golden/repository /srv/repository

    tar -xf golden/kit.tar; cp "$LB" lifeboat-kit/
    export LIFEBOAT_CONFIG=$PWD/new/lifeboat.toml
    ends 0 lifeboat-kit/lifeboat kit open --passphrase-file /srv/keys/kit.txt
    test -s new/runbooks/switch.toml
    export SERVERS=; start runtime
    ends 0 $LB drill shop1; grep 'found intact: /srv/shop/data/shop.db' told
    ends 0 $LB rescue shop1 --target / --confirm $(uname -n)
    test "$($runtime inspect --format '{{.State.Status}}' web) $(sqlite3 /srv/shop/data/shop.db 'SELECT sum(id) FROM orders')" = 'running 6'"#;

#[test]
#[ignore = "system"]
fn its_disks_alarm_runbook_kit_and_project_work() {
    play("podman", &format!("release={:?}{MACHINE}", releases()[4]));
}
