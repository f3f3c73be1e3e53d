//! Block devices are backed up with their contents, and written back only where that is safe and needed.

use std::fs;

use serde_json::Value;

use crate::mount::{PRELUDE, can_fuse};
use crate::program::Run;
use crate::sources::among_mounts;
use crate::world::{World, noise};

const MIB: usize = 1 << 20;

/// Shell functions: `attach NAME [OPTION…]` makes the file NAME.img the device `$NAME` until the script ends,
/// and `ends STATUS TEXT COMMAND…` expects that status, and that text on standard error.
const DEVICES: &str = "devices=
    trap 'kill $pid 2>/dev/null || :; for d in $devices; do losetup -d $d; done' EXIT
    attach() { n=$1; shift; d=$(losetup --find --show \"$@\" $n.img); devices=\"$devices $d\"; eval $n=$d; }
    ends() { want=$1 text=$2; shift 2; got=0; \"$@\" 2> told || got=$?
        test $got = $want && grep -q -- \"$text\" told ||
            { echo \"$* ends with $got\"; cat told; exit 1; } >&2; }\n";

/// Runs `script`, which must succeed. Returns `None` if loop devices are unavailable.
fn on_disks(world: &World, script: &str) -> Option<Run> {
    let run = crate::skip::has_loop_devices()
        .then(|| among_mounts(world, &format!("{PRELUDE}{DEVICES}{script}")))??;
    assert_eq!(run.status, Some(0), "{run:?}");
    Some(run)
}

fn documents(run: &Run) -> Vec<Value> {
    run.stdout
        .lines()
        .filter(|line| line.starts_with('{'))
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

fn bytes(document: &Value, field: &str) -> usize {
    document[field].as_u64().unwrap_or_else(|| panic!("{field}: {document}")) as usize
}

/// A world with `disk.img`: data, long and short runs of zeros, and a length of an odd number of sectors.
fn world() -> (World, Vec<u8>) {
    let zeros = |len| vec![0; len];
    let image =
        [zeros(MIB), noise(5 * MIB, 1), zeros(20 * MIB), noise(999, 2), zeros(4121), noise(3 * MIB + 512, 3)];
    let (world, image) = (World::new(), image.concat());
    fs::write(world.path("disk.img"), &image).unwrap();
    (world, image)
}

#[test]
#[ignore = "system"]
fn a_disk_is_saved_by_its_name_or_a_link_with_zeros_as_holes_and_read_every_time() {
    let (world, image) = world();
    let script = "attach disk; ln -s $disk link
        $LB backup $disk --json; $LB cat latest:$disk | cmp - disk.img
        $LB backup ./link --dry-run --json | tail -n 1; $LB backup ./link --json
        stat -c %y $disk > times
        printf changed | dd of=$disk bs=1 seek=9000000 conv=notrunc,fsync status=none
        touch -d \"$(cat times)\" $disk; $LB backup ./link --json
        $LB restore latest:$PWD/link --target out --verify; cmp out/link disk.img
        test $(du -k out/link | cut -f1) -lt 9000
        ends 3 'saved disk' $LB restore latest --in-place; test -L link
        ends 3 'saved disk' $LB restore latest --in-place --path $disk; test -b $disk
        mkdir dev; cp -a $disk dev/node; $LB backup dev --json; $LB check --read-data";
    let Some(run) = on_disks(&world, script) else { return };
    let [first, planned, by_link, changed, in_directory] = &documents(&run)[..] else { panic!("{run:?}") };
    for report in [first, planned, by_link, changed] {
        assert_eq!(bytes(report, "total_bytes"), image.len());
    }
    assert!((8 * MIB..9 * MIB).contains(&bytes(first, "read_bytes")), "{first}");
    assert!(bytes(by_link, "new_bytes") < 20_000 && bytes(changed, "new_bytes") < MIB, "{by_link} {changed}");
    assert_eq!((bytes(changed, "files_changed"), bytes(in_directory, "read_bytes")), (1, 0));
}

#[test]
#[ignore = "system"]
fn the_script_that_needs_no_lifeboat_restores_a_disk() {
    if !crate::skip::are_there(&["python3", "age", "zstd"]) {
        return;
    }
    let program = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/restore.py");
    let script = format!(
        "attach disk; $LB backup $disk; python3 -B {program} repo identity latest out; cmp out$disk disk.img"
    );
    on_disks(&world().0, &script);
}

#[test]
#[ignore = "system"]
fn a_missing_or_empty_disk_is_not_a_success() {
    let script = ": > empty.img; attach empty; echo x > file; ln -s /dev/lifeboat-test/none gone
        ends 3 'does not exist' $LB backup ./gone ./file
        ends 3 'no medium' $LB backup $empty ./file; ends 1 'no medium' $LB backup $empty";
    on_disks(&World::new(), script);
}

#[test]
#[ignore = "system"]
fn a_disk_that_is_mounted_for_writing_is_partial_without_a_freeze_or_a_snapshot() {
    if !crate::skip::are_there(&["fsfreeze", "e2fsck"]) {
        return;
    }
    let script = r#"truncate -s 24M disk.img; mkfs.ext4 -q -E lazy_itable_init=0,lazy_journal_init=0 disk.img
        attach disk; cp disk.img still.img; attach still; mkdir fs; mount $disk fs; echo one > fs/file
        ends 3 "mounted read-write at $PWD/fs" $LB backup $disk
        ends 3 'in use' unshare --mount sh -c "umount fs; $LB backup $disk"
        cat > config <<-END
		[job.frozen]
		sources = "$disk"
		freeze = { freeze = "fsfreeze -f $PWD/fs", thaw = "fsfreeze -u $PWD/fs", deadline = "10m" }
		[job.copied]
		sources = "$disk"
		snapshot = { kind = "command", of = "$disk", create = "true", path = "$still", remove = "true" }
		END
        chmod 600 config; echo two > fs/file; $LB backup frozen --config config
        $LB cat latest:$disk > back.img; e2fsck -fn back.img; test "$(debugfs -R 'cat file' back.img)" = two
        $LB backup copied --config config; $LB cat latest:$disk | cmp - still.img
        echo three > fs/file; fsfreeze -f fs; status=0; $LB backup $disk || status=$?; cp disk.img then.img
        fsfreeze -u fs; test $status = 0; $LB cat latest:$disk | cmp - then.img
        mount -o remount,ro fs; $LB backup $disk; umount fs"#;
    on_disks(&World::new(), script);
}

#[test]
#[ignore = "system"]
fn a_disk_that_is_written_to_while_it_is_read_is_partial() {
    let script = "attach disk; truncate -s 400M disk.img; losetup --set-capacity $disk
        while test ! -e stop
        do dd if=/dev/urandom of=$disk bs=64k count=200 oflag=direct status=none; done & pid=$!
        for try in 1 2 3 4 5 6 7 8; do $LB backup $disk 2> told || break; done; touch stop; wait $pid; pid=
        grep 'written to while it was read' told
        ends 3 incomplete $LB restore latest --to-device $disk --confirm $disk";
    on_disks(&world().0, script);
}

#[test]
#[ignore = "system"]
fn only_differing_ranges_are_written_to_a_device_including_zeros() {
    let (world, image) = world();
    let old = noise(image.len() + MIB, 9);
    fs::write(world.path("other.img"), &old).unwrap();
    let script = "attach disk; attach other; $LB backup $disk
        written() { awk '{ print $7 + $14 }' /sys/block/${other#/dev/}/stat; }
        back() { $LB restore latest:$disk --to-device $other --json \"$@\"; }
        before=$(written); back --dry-run; test $(written) = $before
        back --confirm ${other#/dev/} --verify; cp other.img first.img
        for at in 2000000 15000000
        do printf xx | dd of=$other bs=1 seek=$at conv=notrunc,fsync status=none; done
        before=$(written); back --confirm $other; test $(($(written) - before)) -lt 1000
        before=$(written); back --confirm $other; test $(written) = $before; cmp other.img first.img";
    let Some(run) = on_disks(&world, script) else { return };
    assert!(fs::read(world.path("first.img")).unwrap() == [&image, &old[image.len()..]].concat());
    let [planned, whole, mended, again] = &documents(&run)[..] else { panic!("{run:?}") };
    let counts =
        |report| ["written_bytes", "zeroed_bytes", "unchanged_bytes"].map(|field| bytes(report, field));
    assert_eq!(counts(planned), counts(whole));
    assert!(
        matches!(counts(whole), [data, zeros, 0] if zeros == 21 * MIB && data + zeros == image.len()),
        "{whole}"
    );
    assert!(matches!(counts(mended), [1..=200_000, 65_536, _]), "{mended}");
    assert_eq!(counts(again), [0, 0, image.len()]);
    let described = &crate::generated::documents()["lifeboat.restore-device/1"];
    let mut fields = whole.as_object().unwrap().keys();
    assert!(fields.all(|field| field == "schema" || described.contains(&field[..])), "{whole}");
}

#[test]
#[ignore = "system"]
fn a_device_that_is_unconfirmed_small_busy_or_protected_is_not_touched() {
    let script = "attach disk; $LB backup $disk
        truncate -s 40M other.img; mkfs.ext4 -q other.img; attach other
        truncate -s 10M small.img; attach small; cp other.img fixed.img; attach fixed --read-only
        truncate -s 40M repo/inner.img; cd repo; attach inner; cd ..; echo x > file
        onto() { $LB restore latest --to-device $1 --confirm $1; }
        mkdir fs; mount -o ro,noload $other fs; cp other.img before.img
        ends 1 \"mounted at $PWD/fs\" onto $other; umount fs
        ends 13 'nobody has confirmed' setsid --wait $LB restore latest --to-device $other
        ends 13 'nobody has confirmed' $LB restore latest --to-device $other --confirm $small
        exec 7<> $other; ends 1 'in use by' onto $other; exec 7<&-
        ln -s other.img twin.img; attach twin; ends 1 \"in use by $twin\" onto $other
        cmp other.img before.img
        ends 1 'too small' onto $small; ends 1 read-only onto $fixed
        ends 2 'inside the repository' onto $inner
        ends 2 'not a block device' onto file; ends 2 'not a block device' onto missing; test ! -e missing
        ends 2 --to-device $LB restore latest --target $small
        cmp -n 10M small.img /dev/zero; cmp -n 40M repo/inner.img /dev/zero
        $LB backup ./file fs; ends 2 'specify the saved disk' onto $small
        ends 2 'not a file' $LB restore latest:$PWD/fs --to-device $small";
    on_disks(&world().0, script);
}

#[test]
#[ignore = "system"]
fn contents_unsuitable_for_a_device_are_refused_before_anything_is_written() {
    if !crate::skip::are_there(&["sfdisk", "mkfs.ext4", "gzip"]) {
        return;
    }
    let script = r"truncate -s 16M small.img large.img new_small.img new_large.img
        attach small; attach large -b 4096; attach new_small; attach new_large -b 4096
        onto() { $LB restore latest --to-device $1 --confirm $1; }
        untouched() { cmp -n 16M $1 /dev/zero; }
        for label in gpt dos; do
            for device in $small $large; do
                printf 'label: %s\n,1M\n' $label | sfdisk -q --no-reread --no-tell-kernel --wipe always $device
            done
            $LB backup $small; ends 1 'table .* requires 512-byte sectors' onto $new_large; untouched $new_large
            $LB backup $large; ends 1 'table .* requires 4096-byte sectors' onto $new_small; untouched $new_small
            onto $new_large; sfdisk -d $new_large | grep -q start=; blkdiscard -fz $new_large
        done
        truncate -s 8M file; mkfs.ext4 -q -b 1024 file; $LB backup ./file
        ends 1 'file system' onto $new_large; untouched $new_large
        gzip < file > packed; $LB backup ./packed; ends 1 'gzip -d' onto $new_small
        printf 'QFI\373' > image; $LB backup ./image; ends 1 'qemu-img convert' onto $new_small; untouched $new_small
        echo > a.ovf; tar -cf a.ova a.ovf; $LB backup ./a.ova; ends 1 'OVA archive' onto $new_small; untouched $new_small
        echo 'DROP TABLE t;' > dump; $LB backup ./dump; ends 1 'is text' onto $new_small
        printf 'PK\3\4' > zip; $LB backup ./zip; ends 1 'zip archive' onto $new_small
        truncate -s 4M file; $LB backup ./file; ends 1 'is truncated' onto $new_small
        for label in gpt dos; do
            rm file; truncate -s 8M file; printf 'label: %s\n,5M\n' $label | sfdisk -q file
            truncate -s 4M file; $LB backup ./file; ends 1 'is truncated' onto $new_small; untouched $new_small
        done
        cat image > $large; $LB backup $large; blkdiscard -fz $small; cat image > $small; $LB backup $small
        onto $new_large; cmp $small $new_large";
    on_disks(&World::new(), script);
}

#[test]
#[ignore = "system"]
fn at_a_terminal_the_name_of_the_device_must_be_typed() {
    if !crate::skip::has_script() {
        return;
    }
    let script = "attach disk; $LB backup $disk
        truncate -s 40M other.img; mkfs.ext4 -q other.img; attach other
        typed() { printf '%s\\n' \"$@\" |
            SHELL=/bin/sh script -qec \"$LB restore latest --to-device $other\" /dev/null; }
        fails typed yes y $disk; fails cmp -n 29M other.img disk.img
        typed $other; cmp -n 29M other.img disk.img";
    let Some(run) = on_disks(&world().0, script) else { return };
    assert!(run.stdout.contains("contains ext4 data") && run.stdout.contains("does not match"), "{run:?}");
}

#[test]
#[ignore = "system"]
fn damage_affects_only_the_reported_ranges_of_a_device() {
    let (world, mut image) = world();
    let old = noise(image.len(), 9);
    fs::write(world.path("other.img"), &old).unwrap();
    let script = "attach disk; attach other; $LB backup $disk
        rm -r repo/parity; pack=$(ls -S repo/packs/*/* | head -n 1)
        dd if=/dev/zero of=$pack bs=1000 seek=3000 count=1 conv=notrunc status=none
        ends 4 'its old contents' $LB restore latest --to-device $other --confirm $other --verify --json";
    let Some(run) = on_disks(&world, script) else { return };
    let lost: Vec<(usize, usize)> = serde_json::from_value(documents(&run)[0]["lost"].clone()).unwrap();
    assert!((1..2 * MIB).contains(&lost.iter().map(|(_, len)| len).sum()), "{lost:?}");
    lost.iter().for_each(|(at, len)| image[*at..][..*len].copy_from_slice(&old[*at..][..*len]));
    assert!(fs::read(world.path("other.img")).unwrap() == image);
}

#[test]
#[ignore = "system"]
fn one_file_is_extracted_from_a_saved_disk_by_loop_mounting_it_from_the_fuse_mount() {
    if !can_fuse() {
        return;
    }
    let world = World::new();
    fs::create_dir_all(world.path("tree/etc")).unwrap();
    fs::write(world.path("tree/etc/wanted"), noise(MIB, 4)).unwrap();
    let script = "truncate -s 64M disk.img; mkfs.ext4 -q -d tree disk.img; attach disk; ln -s $disk web
        $LB backup ./web; up mnt latest:$PWD/web; mkdir inside
        mount -o loop,ro,noload mnt/web inside; cp inside/etc/wanted taken; umount inside
        kill $pid; wait $pid; pid=; cmp taken tree/etc/wanted";
    on_disks(&world, script);
}
