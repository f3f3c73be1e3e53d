//! Bind mounts at the restore target: parts of protected directories, and files on a full disk.

use crate::sources::among_mounts;
use crate::world::World;

/// Defines `ends STATUS WORDS…`, which restores `source` and expects the status.
const ENDS: &str = r#"ends() { want=$1; shift; got=0
    $LB restore latest:$PWD/source "$@" || got=$?; test $got = $want; }"#;

fn run_script(script: &str) {
    let Some(run) = among_mounts(&World::new(), &format!("set -x; {ENDS}\n{script}")) else { return };
    assert_eq!(run.status, Some(0), "{run:?}");
}

#[test]
#[ignore = "system"]
fn a_mounted_part_of_the_repository_is_neither_written_to_nor_deleted() {
    run_script(
        "mkdir -p source/d; echo saved | tee source/f > source/d/f; $LB backup source; cp -a repo before
        mkdir m; mount --bind repo/snapshots m
        ends 2 -t m --delete; ends 2 -t m/new
        mkdir -p u/d u/stray; touch u/f
        mount --bind repo/config u/f; mount --bind repo/packs u/d; mount --bind repo/keys u/stray
        ends 3 -t u --delete
        cp -a repo/packs disk; mount --bind disk repo/packs
        ends 2 -t disk --delete
        umount repo/packs; diff -r before repo; diff -r before/packs disk
        mkdir other n; mount --bind other n; ends 0 -t n --delete; diff -r source other",
    );
}

#[test]
#[ignore = "system"]
fn a_mounted_file_on_a_full_disk_keeps_its_contents() {
    run_script(
        "mkdir -p source full t; head -c 400k /dev/urandom > source/big; $LB backup source
        mount -t tmpfs -o size=300k none full; head -c 200k /dev/urandom > before; cp before full/big
        touch t/big; mount --bind full/big t/big
        ends 1 -t t --yes; cmp before t/big
        mount -o remount,size=500k full; ends 0 -t t --yes; cmp source/big t/big",
    );
}
