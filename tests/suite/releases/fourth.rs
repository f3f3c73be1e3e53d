//! What only 886c0778 and later releases store: parity, a lookup table, clusters as files, projects, a kit and a state.

use std::fs::{self, File};

use super::{Golden, read_json, releases};
use crate::compose::play;
use crate::world::files_below;

#[test]
fn its_parity_repairs_a_sector_of_every_pack_and_record() {
    let golden = Golden::of(&releases()[3]);
    for path in ["packs", "snapshots"]
        .iter()
        .flat_map(|kind| files_below(&golden.sandbox.path("repository").join(kind)))
    {
        let mut body = fs::read(&path).unwrap();
        body.iter_mut().take(4096).for_each(|byte| *byte = 0);
        fs::write(path, body).unwrap();
    }
    golden.restore_all("restorer", &read_json(&golden.sandbox.path("contents.json")));
    golden.run("restorer", 0, "repair");
    golden.is_sound("restorer");
}

#[test]
#[ignore = "system"]
fn its_lookup_table_lets_a_reader_skip_the_index() {
    let (world, fake) = (crate::world::World::new(), crate::cold_storage::fake::Fake::locking());
    let archive = zstd::Decoder::new(File::open(releases()[3].join("large.tar.zst")).unwrap()).unwrap();
    tar::Archive::new(archive).unpack(world.path("")).unwrap();
    fs::remove_dir_all(world.path("repo")).unwrap();
    fs::rename(world.path("large"), world.path("repo")).unwrap();
    fs::copy(releases()[3].join("keys/restorer.txt"), world.path("identity")).unwrap();
    crate::large_repository::upload(&world, &fake);
    let (run, requests) = crate::large_repository::remotely(&world, &fake, "cat latest@h77:/srv/name");
    assert_eq!(run.stdout, "h77\n");
    let reads = ["lookup", "index"].map(|folder| crate::large_repository::reads(&requests, folder));
    assert!(reads[0] > 0 && reads[1] < 20, "of 130 segments: {reads:?}");
}

/// The machine had everything below /srv, and its state refers to those paths.
const MACHINE: &str = r#"
    cp -r "$release" golden; cp "$LB" lifeboat; LB=$PWD/lifeboat
    mount -t tmpfs -o mode=755 none /srv; cp -r golden/repository golden/keys /srv; tar -xf golden/machine.tar -C /srv
    unset LIFEBOAT_REPO LIFEBOAT_IDENTITY_FILE
    web1() { $LB --config /srv/etc/lifeboat.toml --state-dir /srv/state "$@"; }
    web1 status --json | grep -F '"backed_up":[1798604892,'
    ends 0 web1 runbook report latest
    ends 0 web1 check

    tar -xf golden/kit.tar; cp "$LB" lifeboat-kit/
    export LIFEBOAT_CONFIG=$PWD/new/lifeboat.toml
    ends 0 lifeboat-kit/lifeboat kit open --passphrase-file /srv/keys/kit.txt
    test -s new/runbooks/greet.toml
    ends 0 $LB database restore main --host db1 --at latest --to /srv/then
    test -f /srv/then/lifeboat/push; test ! -e /srv/then/lifeboat/key
    echo 'SELECT sum(id) FROM ledger' | runuser -u postgres -- /usr/lib/postgresql/15/bin/postgres --single -D /srv/then | grep 'sum = "6"'
    start runtime
    ends 0 $LB rescue shop1 --target / --confirm $(uname -n)
    test "$($runtime exec web cat /pages/a /uploads/a | xargs)" = 'pages uploads'

    rm /srv/repository/snapshots/web1/$newest* /srv/repository/parity/snapshots/web1/$newest*
    ends 4 web1 check; grep 'which this machine made' told"#;

#[test]
#[ignore = "system"]
fn its_state_kit_cluster_and_project_work() {
    let release = &releases()[3];
    let contents = read_json(&release.join("contents.json"));
    let newest = contents["snapshots"].as_array().unwrap().last().unwrap()["id"].as_str().unwrap();
    play("podman", &format!("release={release:?} newest={}{MACHINE}", &newest[..8]));
}
