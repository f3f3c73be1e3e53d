//! A backup of `/` has what the machine says it has, or names what it lacks; and a rebuild does the same.

use crate::skip::{are_there, has_loop_devices};
use crate::sources::among_mounts;
use crate::world::World;

/// Runs `script` with the functions of tests/support/small-machine.sh; it must succeed.
fn on_machine(script: &str) {
    if !has_loop_devices() || !are_there(&["sfdisk", "partx", "mkfs.ext4", "sqlite3", "chroot"]) {
        return;
    }
    let functions = include_str!("../support/small-machine.sh");
    let Some(run) = among_mounts(&World::new(), &format!("{functions}\nset -x\n{script}")) else { return };
    assert_eq!(run.status, Some(0), "{run:?}");
}

#[test]
fn a_file_system_that_is_neither_saved_nor_excluded_makes_backup_and_rebuild_partial() {
    on_machine(
        r"machine 'label: dos\nsize=120MiB, type=83\ntype=83'; add 2 /srv; echo precious > root/srv/orders
        whole() { inside backup / --system --one-file-system $*; }
        ends 0 whole /srv --tag whole; ends 0 whole --exclude /srv --tag named
        ends 3 whole --tag short; told '/srv is not saved.*--exclude /srv'
        umount root/srv; ends 3 whole --force; told '/srv is not saved.*not mounted'
        lose
        id() { $LB snapshots --tag $1 | sed -n '2s/ .*//p'; }
        plan $(id named); ends 0 $LB plan build p.toml; told '/srv comes back empty: the backup has excluded it'
        plan $(id short); ends 3 $LB plan build p.toml; told '/srv comes back empty'
        ends 3 apply; told '/srv stays empty'; rm new.img
        printf '[component.srv]\nkind = %s\nsnapshot = %s\npaths = [%s]\n' \'files\' \'$(id whole)\' \'/srv\' >> p.toml
        ends 0 apply; look 2; test $(cat seen/orders) = precious",
    );
}

#[test]
fn logical_partitions_a_swap_file_and_a_database_come_back() {
    on_machine(
        r#"machine 'label: dos\nsize=120MiB, type=83\ntype=5\nsize=20MiB, type=82\nsize=30MiB, type=83'
        mkswap -q ${disk}p5; swap=$(uuid ${disk}p5); add 6 /srv
        sqlite3 root/srv/app.db 'CREATE TABLE t AS SELECT 42'
        fallocate -l 8M root/swapfile
        printf 'Filename Type Size Used Priority\n/swapfile file 8188 0 -2\n' > swaps; mount --bind swaps root/proc/swaps
        printf '%s\n' '[job.all]' "sources = '/'" "exclude = ['/run/*']" 'system = true' \
            '[[job.all.database]]' "name = 'app'" "engine = 'sqlite'" "path = '/srv/app.db'" > job.toml
        ends 0 inside --config $PWD/job.toml backup all
        lose
        $LB ls --recursive latest > listed; grep -q /srv/app.db listed
        test $(grep -cE '/(proc|sys|dev)/.|/swapfile' listed) = 0
        plan latest; ends 0 apply
        look 1; test "$(stat -c '%s %a' seen/swapfile) $(blkid -p -o value -s TYPE seen/swapfile)" = '8388608 600 swap'
        test $(uuid ${disk}p5) = $swap; test $(blockdev --getsize64 ${disk}p1) -gt 200000000
        umount seen; mount -o ro ${disk}p6 seen; test $(sqlite3 seen/app.db 'SELECT * FROM t') = 42"#,
    );
}

#[test]
fn a_file_system_of_the_kernel_is_saved_only_if_it_is_named() {
    let script = "mkdir -p source/terminals; mount -t devpts none source/terminals
        $LB backup source; $LB ls --recursive latest > listed
        grep -q terminals listed; test $(grep -c ptmx listed) = 0
        $LB backup source source/terminals; $LB ls --recursive latest | grep -q terminals/ptmx";
    if crate::skip::has_root() {
        let Some(run) = among_mounts(&World::new(), script) else { return };
        assert_eq!(run.status, Some(0), "{run:?}");
    }
}
