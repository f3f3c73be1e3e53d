//! A backup of `/` contains everything on the machine or reports what is missing, and so does a rebuild.

use crate::skip::{are_there, has_loop_devices};
use crate::sources::among_mounts;
use crate::world::World;

/// Runs `script` with the functions of tests/support/small-machine.sh; it must succeed.
pub fn on_machine(script: &str) {
    if !has_loop_devices() || !are_there(&["sfdisk", "partx", "mkfs.ext4", "sqlite3", "chroot"]) {
        return;
    }
    let functions = include_str!("../support/small-machine.sh");
    let image = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/container-image");
    let script = format!("IMAGE={image}\n{functions}\nmount -t tmpfs none /mnt\nset -x\n{script}");
    let Some(run) = among_mounts(&World::new(), &script) else { return };
    assert_eq!(run.status, Some(0), "{run:?}");
}

#[test]
#[ignore = "system"]
fn a_file_system_that_is_neither_saved_nor_excluded_makes_backup_and_rebuild_partial() {
    on_machine(
        r"machine 'label: dos\nsize=120MiB, type=83\ntype=83'; add 2 /srv; echo precious > root/srv/orders
        whole() { inside backup / --system --one-file-system $*; }
        ends 0 whole /srv --tag whole; ends 0 whole --exclude /srv --tag named
        ends 3 whole --tag short; told '/srv is not saved.*--exclude /srv'
        umount root/srv; ends 3 whole --force; told '/srv is not saved.*not mounted'
        sed -i '/srv/s/defaults/noauto,x-systemd.automount/' root/etc/fstab
        ends 3 whole --force; told '/srv is not saved.*not mounted'
        lose
        id() { $LB snapshots --tag $1 | sed -n '2s/ .*//p'; }
        plan $(id named); ends 0 $LB plan build p.toml; told '/srv will be empty: it was excluded from the backup'
        plan $(id short); ends 3 $LB plan build p.toml; told '/srv will be empty'
        ends 3 apply; told '/srv stays empty'; rm new.img
        printf '[component.srv]\nkind = %s\nsnapshot = %s\npaths = [%s]\n' \'files\' \'$(id whole)\' \'/srv\' >> p.toml
        ends 0 apply; look 2; test $(cat seen/orders) = precious",
    );
}

#[test]
#[ignore = "system"]
fn logical_partitions_a_swap_file_and_a_database_are_restored() {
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
#[ignore = "system"]
fn one_command_rebuilds_every_job_and_overwrites_nothing_unasked() {
    on_machine(
        r#"machine 'label: dos\nsize=120MiB, type=83\ntype=83'; add 2 /srv; echo old > root/srv/orders
        ends 0 inside backup /srv
        ends 2 $LB rescue --to-disk image:new.img; told 'none of its jobs backs up /'
        ends 2 $LB drill --boot; told 'nothing to boot'
        ends 0 inside backup / /srv --system --one-file-system
        echo new > root/srv/orders; ends 0 inside backup /srv
        lose
        ends 2 $LB rescue --to-disk image:a.img --to-disk image:b.img; told 'no disk to replace'
        ends 2 $LB rescue --to-disk image:new.img --size 70M; told 'too small'
        mount --bind /dev/null $(readlink -f $(command -v sfdisk)); mount --bind /dev/null $(readlink -f $(command -v mkfs.ext4))
        ends 1 $LB rescue --to-disk image:new.img; told 'apt-get install e2fsprogs fdisk'
        umount /usr/sbin/sfdisk /usr/sbin/mke2fs; test ! -e new.img
        echo precious > new.img
        ends 1 $LB rescue --to-disk image:new.img; told 'add --wipe'
        ends 13 $LB rescue --to-disk image:new.img --wipe; test $(cat new.img) = precious

        # A step fails, and the same command goes on from there.
        rm new.img; mount --bind /bin/false /usr/sbin/mke2fs
        ends 1 $LB rescue --to-disk image:new.img; told 'the same command again to continue'
        umount /usr/sbin/mke2fs
        ends 0 $LB rescue --to-disk image:new.img; told 'continuing the rebuild'; told 'had no boot loader'
        test -z "$(losetup --associated new.img)"
        look 2; test $(cat seen/orders) = new"#,
    );
}

#[test]
#[ignore = "system"]
fn a_table_that_refers_to_a_missing_device_fails_the_last_step() {
    on_machine(
        r"machine 'label: dos\ntype=83'; echo 'UUID=0123-4567 /data ext4 defaults 0 0' >> root/etc/fstab
        inside backup / --system --one-file-system; lose
        ends 1 $LB rescue --to-disk image:new.img; told 'would not boot: /etc/fstab refers to UUID=0123-4567'",
    );
}

#[test]
#[ignore = "system"]
fn database_servers_are_restored_with_their_data_logins_and_tablespaces() {
    if !are_there(&["pg_ctlcluster", "mariadbd"]) {
        return;
    }
    on_machine(
        r#"machine 'label: dos\ntype=83' 900M
        echo 'tar -xf image.tar -C root --exclude=./run --exclude=./var/run' > unpack; IMPORT='sh unpack' $IMAGE; ln -s /run root/var/run
        printf '[mysqld]\ninnodb_log_file_size = 8M\n' > root/etc/my.cnf; printf '[client]\npassword = sesame\n' > root/etc/login
        install -d -o postgres root/space; servers mariadb
        pg -d postgres -c "CREATE TABLESPACE fast LOCATION '/space'" -c 'CREATE DATABASE shop' -c "ALTER ROLE clerk PASSWORD 'p'"
        pg -d shop -c 'CREATE TABLE orders TABLESPACE fast AS SELECT generate_series(1, 9)'
        maria 'CREATE DATABASE shop; CREATE TABLE shop.t AS SELECT 7; CREATE USER app@localhost IDENTIFIED BY "x"'
        seen() {
            pg -d shop -c 'TABLE orders' -c "SELECT tablespace FROM pg_tables WHERE tablename = 'orders'" \
                -c "SELECT rolname, rolpassword FROM pg_authid WHERE rolcanlogin" -c 'SELECT datname, datcollate FROM pg_database ORDER BY 1'
            maria 'SELECT * FROM shop.t; SHOW CREATE USER app@localhost; SHOW CREATE USER root@localhost'
        }
        seen > before
        printf '%s\n' '[job.all]' "sources = '/'" 'one_file_system = true' 'system = true' 'database = [' \
            "{ name = 'pg', engine = 'postgres', user = 'clerk', bin_dir = '$postgres' }," \
            "{ name = 'maria', engine = 'mariadb', credentials_file = '/etc/login' }]" > job.toml
        ends 0 inside --config $PWD/job.toml backup all
        lose
        ends 0 $LB rescue --to-disk image:new.img; told '2 database dumps'
        attach new.img; mount ${disk}p1 root; mount --bind /dev root/dev; mount -t tmpfs none root/run; mount -t proc proc root/proc
        test -z "$(ls -A root/tmp)"
        echo 'exec mariadbd --user=mysql --datadir=/var/lib/mysql --skip-networking' > root/entry/again
        servers again; seen | diff before -"#,
    );
}

/// The disk's boot sector writes the text that follows it to the serial port, and halts.
#[test]
#[ignore = "system"]
fn a_saved_disk_has_booted_only_if_it_comes_up() {
    if !are_there(&["qemu-system-x86_64"]) {
        return;
    }
    on_machine(
        r"save() {
            printf '\372\61\300\216\330\276\24\174\272\370\3\254\204\300\164\3\356\353\370\364%b\0' $1 |
                dd of=$disk conv=notrunc,fsync status=none
            ends 0 $LB backup $disk
        }
        truncate -s 2M old.img; attach old.img; save nothing
        ends 3 $LB drill --boot; told 'none of its disks has a boot sector'
        printf '\125\252' | dd of=$disk bs=1 seek=510 conv=notrunc status=none; save '\nKernel\040panic\040-\040not\040syncing\n'
        ends 4 $LB drill --boot; told 'failed to boot.*Kernel panic'; $LB status > told || :; test $(grep -c booted told) = 0
        save '\nweb1\040login:'
        ends 0 $LB drill --boot; told 'a login prompt appeared'
        $LB drill report --format html | grep -q 'src=.data:image/png;base64,iVBOR'
        $LB status --refresh > told || :; told booted",
    );
}

#[test]
#[ignore = "system"]
fn a_kernel_file_system_is_saved_only_if_it_is_specified() {
    let script = "mkdir -p source/terminals; mount -t devpts none source/terminals
        $LB backup source; $LB ls --recursive latest > listed
        grep -q terminals listed; test $(grep -c ptmx listed) = 0
        $LB backup source source/terminals; $LB ls --recursive latest | grep -q terminals/ptmx";
    if crate::skip::has_root() {
        let Some(run) = among_mounts(&World::new(), script) else { return };
        assert_eq!(run.status, Some(0), "{run:?}");
    }
}
