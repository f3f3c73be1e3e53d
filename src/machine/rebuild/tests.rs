//! Tests with whole captured machines.

mod network;
mod other_hardware;

use crate::action::{ActionOperation, DiskIdentity, PlanAction, RestoreStage};
use crate::model::boot::{BootLoader, Firmware};
use crate::model::storage::DeviceKind;
use crate::model::storage::mounts::CapturedMount;
use crate::rebuild::bare_metal::{captured_disk, plan, rebuild_blocker};
use crate::rebuild::error::RebuildError;
use crate::rebuild::fixture::{Machine, fed, fs, layered, shown, small, swap, to_device, to_image};
use crate::rebuild::request::{
    BareMetalRequest, DiskMapping, InterfaceMapping, RebuildOptions, RebuildPlan, ResizePolicy,
};

const SDA: &str = "disk:serial-S-sda";
const SDB: &str = "disk:serial-S-sdb";

fn try_plan(
    machine: &Machine,
    disks: &[DiskMapping],
    options: &RebuildOptions,
) -> Result<RebuildPlan, RebuildError> {
    let rebuild = plan(&BareMetalRequest { state: &machine.state, disks, root: "/mnt/new", options })?;
    // All plans can be put in order, and declare the disks that they overwrite.
    let mut before = Vec::new();
    for action in &rebuild.actions {
        assert!(action.needs.iter().all(|id| before.contains(id)), "{} stands before its needs", action.id);
        assert!(!before.contains(&action.id), "{} is there twice", action.id);
        before.push(action.id.clone());
    }
    for action in &rebuild.actions {
        let writes = ["partition:", "mkfs:", "mkswap:", "raid:", "luks:", "volumes:"];
        assert_eq!(
            !action.destroys.is_empty(),
            writes.iter().any(|id| action.id.starts_with(id)),
            "{}",
            action.id
        );
    }
    Ok(rebuild)
}

fn planned(machine: &Machine, disks: &[DiskMapping], options: &RebuildOptions) -> RebuildPlan {
    try_plan(machine, disks, options).unwrap()
}

fn refused(machine: &Machine, disks: &[DiskMapping], options: &RebuildOptions) -> String {
    try_plan(machine, disks, options).unwrap_err().to_string()
}

fn with(room: ResizePolicy) -> RebuildOptions {
    RebuildOptions { resize: room, ..RebuildOptions::default() }
}

fn ids(actions: &[PlanAction]) -> Vec<&str> {
    actions.iter().map(|action| action.id.as_str()).collect()
}

/// Start and size in sectors of each partition in the script, by number.
fn places(script: &str) -> Vec<(u32, u64, u64)> {
    let numbers = |line: &str| -> Option<(u32, u64, u64)> {
        let (name, rest) = line.strip_prefix('p')?.split_once(" : start=")?;
        let mut parts = rest.split(", ");
        let (start, size) = (parts.next()?, parts.next()?.strip_prefix("size=")?);
        Some((name.parse().ok()?, start.parse().ok()?, size.parse().ok()?))
    };
    script.lines().filter_map(numbers).collect()
}

#[test]
fn on_a_larger_disk_the_root_grows_and_what_lies_behind_moves() {
    let machine = small();
    let rebuild = planned(&machine, &[to_image(SDA, "disk0", 20_000)], &with(ResizePolicy::Grow));
    let script = fed(&rebuild.actions, "partition:disk0");
    // 20,000 MiB less the copy of the table, down to whole megabytes: 10,997 more than the 9,002 in use.
    let mib = 2048;
    assert_eq!(
        places(&script),
        [(1, mib, mib), (2, 2 * mib, (8000 + 10_997) * mib), (3, (8002 + 10_997) * mib, 1000 * mib)]
    );
    assert!(
        script.starts_with("label: gpt\nlabel-id: ptuuid-sda\nunit: sectors\nsector-size: 512\n"),
        "{script}"
    );
    assert!(script.contains("type=0FC63DAF-8483-4772-8E79-3D69D8477DE4, uuid=2-of-sda\n"), "{script}");
}

#[test]
fn sizes_stay_where_that_is_asked_for() {
    let rebuild = planned(&small(), &[to_image(SDA, "disk0", 20_000)], &with(ResizePolicy::Keep));
    let sizes: Vec<u64> =
        places(&fed(&rebuild.actions, "partition:disk0")).iter().map(|(_, _, size)| size / 2048).collect();
    assert_eq!(sizes, [1, 8000, 1000]);
}

#[test]
fn a_smaller_disk_is_refused_with_the_bytes_it_lacks_unless_things_may_shrink_and_fit() {
    let disks = [to_device(SDA, "disk0", "NEW", 6000)];
    let message = refused(&small(), &disks, &with(ResizePolicy::Grow));
    assert!(message.contains("serial NEW is too small"), "{message}");
    assert!(message.contains("it has 5.9 GiB, and 2.9 GiB more are needed"), "{message}");
    let image = refused(&small(), &[to_image(SDA, "disk0", 6000)], &with(ResizePolicy::Grow));
    assert!(image.contains("set `size = \"9G\"`"), "{image}");
    assert!(message.contains("room = \"fit\""), "{message}");
    let rebuild = planned(&small(), &disks, &with(ResizePolicy::Fit));
    let (_, start, size) = places(&fed(&rebuild.actions, "partition:disk0"))[2];
    assert!((start + size) * 512 <= 6000 * (1 << 20) - 33 * 512);
    let message = refused(&small(), &[to_device(SDA, "disk0", "NEW", 3600)], &with(ResizePolicy::Fit));
    assert!(message.contains("even after shrinking its file systems"), "{message}");
}

#[test]
fn an_extended_partition_grows_with_the_logical_one_in_it() {
    let mut machine = Machine::default();
    let disk = machine.disk("sda", 1000, "dos");
    machine.part(&disk, 1, 1, 99, fs("ext4", "b", 10));
    let extended = machine.part(&disk, 2, 100, 800, None);
    let root = machine.part(&disk, 5, 101, 500, fs("ext4", "r", 10));
    machine.part(&disk, 6, 602, 200, swap("s"));
    for device in &mut machine.state.storage.devices {
        if let (DeviceKind::Partition(part), true) = (&mut device.kind, device.key == extended) {
            part.is_extended = true;
        }
    }
    machine.fstab("UUID=r", "/", &root);
    let rebuild = planned(&machine, &[to_image(&disk, "disk0", 2000)], &with(ResizePolicy::Grow));
    let places: Vec<_> = places(&fed(&rebuild.actions, "partition:disk0"))
        .into_iter()
        .map(|(number, start, size)| (number, start / 2048, size / 2048))
        .collect();
    assert_eq!(places, [(1, 1, 99), (2, 100, 1900), (5, 101, 1600), (6, 1702, 200)]);
}

#[test]
fn everything_is_made_in_the_order_in_which_it_rests_on_each_other() {
    let disks = [to_device(SDA, "disk0", "A", 10_000), to_device(SDB, "disk1", "B", 10_000)];
    let rebuild = planned(&layered(), &disks, &with(ResizePolicy::Keep));
    let before: Vec<&PlanAction> =
        rebuild.actions.iter().filter(|action| action.stage < RestoreStage::Boot).collect();
    let before: Vec<&str> = before.iter().map(|action| action.id.as_str()).collect();
    assert_eq!(
        before,
        [
            "attach:disk0",
            "partition:disk0",
            "attach:disk1",
            "partition:disk1",
            "raid:/dev/md0",
            "assemble:/dev/md0",
            "luks:crypt",
            "open:crypt",
            "volumes:vg-0",
            "activate:vg-0",
            "mkfs:/boot",
            "mkfs:/",
            "mkfs:/home",
            "mount:/",
            "mount:/boot",
            "mount:/home"
        ]
    );
    assert_eq!(rebuild.mount_action_ids, ["mount:/", "mount:/boot", "mount:/home"]);
    let lines = shown(&rebuild.actions);
    for expected in [
        "mdadm --create /dev/md0 --run --force --level=raid1 --metadata=1.2 --uuid=aa:bb --raid-devices=2 \
         --bitmap=none %{disk0:2} %{disk1:1}",
        "cryptsetup luksFormat --batch-mode --key-file=- --type=luks2 --uuid=1u-k5 /dev/md0 \
         < (the secret luks-crypt)",
        "cryptsetup open --key-file=- /dev/md0 crypt < (the secret luks-crypt)",
        "pvcreate --yes --force --force --uuid=pv-1 --norestorefile /dev/mapper/crypt",
        "lvcreate --yes --wipesignatures y --name root --size 6291456000b vg-0",
        "mkfs.ext4 -q -F -U 2007 /dev/mapper/vg--0-root",
        "mount -t xfs -o nouuid /dev/mapper/vg--0-home /mnt/new/home",
    ] {
        assert!(lines.iter().any(|line| line == expected), "{expected}\n{}", lines.join("\n"));
    }
}

#[test]
fn room_that_a_group_gains_goes_to_the_root_and_what_was_free_stays_free() {
    let disks = [to_image(SDA, "disk0", 12_000), to_image(SDB, "disk1", 11_000)];
    let rebuild = planned(&layered(), &disks, &with(ResizePolicy::Grow));
    // The second disk gains less: 11,000 MiB less 9,501 in use and the table's copy.
    let lines = shown(&rebuild.actions);
    let extend = lines.iter().find(|line| line.contains("lvextend")).unwrap();
    assert!(extend.ends_with(&format!(" +{}b vg-0/root", 1496u64 * (1 << 20))), "{extend}");
}

#[test]
fn what_would_stop_a_rebuild_is_known_at_the_backup() {
    let mut state = layered().state;
    let device = state.storage.fstab.iter().find(|entry| entry.target == "/").unwrap().device.clone();
    state.storage.mounts.push(CapturedMount { target: "/".into(), device, ..CapturedMount::default() });
    assert!(rebuild_blocker(&state).is_none());
    state.storage.volume_groups[0].devices.clear();
    assert!(matches!(rebuild_blocker(&state), Some(RebuildError::NotCaptured { .. })));
}

#[test]
fn a_mirror_comes_back_on_one_disk() {
    let rebuild = planned(&layered(), &[to_device(SDA, "disk0", "A", 10_000)], &with(ResizePolicy::Keep));
    assert!(shown(&rebuild.actions).iter().any(|line| line.ends_with(" %{disk0:2} missing")));
    assert!(rebuild.warnings.iter().any(|warning| warning.contains("1 of its 2 members")));
}

#[test]
fn a_disk_that_is_needed_must_be_replaced_and_another_may_be_left_out() {
    let mut machine = small();
    let data = machine.disk("sdb", 1000, "gpt");
    let srv = machine.part(&data, 1, 1, 900, fs("zfs", "3", 1));
    machine.fstab("UUID=3", "/srv", &srv);
    let message = refused(&machine, &[to_image(SDB, "disk0", 2000)], &RebuildOptions::default());
    assert!(message.starts_with("/ was on the disk /dev/sda, which has no replacement; add"), "{message}");
    let rebuild = planned(&machine, &[to_image(SDA, "disk0", 20_000)], &RebuildOptions::default());
    assert!(ids(&rebuild.actions).contains(&"fstab:left-out"));
    assert!(rebuild.warnings.iter().any(|warning| warning.starts_with("/srv was on the disk")));
    let both = [to_image(SDA, "disk0", 20_000), to_image(SDB, "disk1", 2000)];
    let message = refused(&machine, &both, &RebuildOptions::default());
    assert!(message.starts_with("/srv contained a file system of type zfs"), "{message}");
}

#[test]
fn no_disk_is_taken_twice_or_against_its_protection() {
    let machine = layered();
    let twice = [to_device(SDA, "disk0", "A", 10_000), to_device(SDB, "disk1", "A", 10_000)];
    assert!(refused(&machine, &twice, &RebuildOptions::default()).contains("appears twice"));
    let protected = vec![DiskIdentity { serial: Some("A".into()), ..DiskIdentity::default() }];
    let options = RebuildOptions { protected_disks: protected, ..RebuildOptions::default() };
    let message = refused(&machine, &twice[..1], &options);
    assert!(message.starts_with("serial A is protected"), "{message}");
    let unknown = [to_device("disk:serial-other", "disk0", "A", 10_000)];
    assert!(refused(&machine, &unknown, &RebuildOptions::default()).contains("had no disk"));
}

#[test]
fn a_captured_disk_is_found_by_number_and_never_by_size() {
    let machine = layered();
    let serial = |text: &str| DiskIdentity { serial: Some(text.into()), ..DiskIdentity::default() };
    let storage = &machine.state.storage;
    assert_eq!(captured_disk(storage, &serial("S-sdb")).unwrap().key, SDB);
    let message = captured_disk(storage, &serial("S-sdc")).unwrap_err().to_string();
    assert!(
        message.contains("had no disk serial S-sdc; it had /dev/sda, serial S-sda; /dev/sdb"),
        "{message}"
    );
    let mut twins = layered();
    for device in &mut twins.state.storage.devices {
        if let DeviceKind::Disk(disk) = &mut device.kind {
            disk.serial = Some("SAME".into());
        }
    }
    let error = captured_disk(&twins.state.storage, &serial("SAME")).unwrap_err();
    assert!(matches!(error, RebuildError::Ambiguous { matches, .. } if matches.len() == 2));
}

#[test]
fn names_that_could_be_taken_for_something_else_are_refused() {
    for (tamper, what) in [
        ((|machine| machine.fstab("x", "/../etc", SDA)) as fn(&mut Machine), "mount point"),
        (|machine| machine.group("x", &[], 0), ""),
        (|machine| drop(machine.volume("vg", "--help", 1, &[SDA], None)), "volume"),
        (|machine| drop(machine.opened(SDA, "../x", 1, None)), "device mapping"),
        (|machine| drop(machine.part(SDA, 9, 9100, 1, fs("ext4;sh", "u", 0))), "file system type"),
    ] {
        let mut machine = small();
        tamper(&mut machine);
        match try_plan(&machine, &[to_image(SDA, "disk0", 20_000)], &RebuildOptions::default()) {
            Err(RebuildError::InvalidName { what: found, .. }) => assert_eq!(found, what),
            other => assert!(what.is_empty(), "{what}: {other:?}"),
        }
    }
}

#[test]
fn fstab_names_no_kernel_names_afterwards() {
    let rebuild = planned(&small(), &[to_image(SDA, "disk0", 20_000)], &RebuildOptions::default());
    let fstab = rebuild.actions.iter().find(|action| action.id == "fstab").unwrap();
    let ActionOperation::RewriteFile { rewrite, .. } = &fstab.operation else { panic!() };
    let new = rewrite.apply(b"/dev/sda2 / ext4 defaults 0 1\nUUID=2222-swap none swap sw 0 0\n");
    assert_eq!(new, b"UUID=1111-root / ext4 defaults 0 1\nUUID=2222-swap none swap sw 0 0\n");
}

#[test]
fn fstab_names_no_subvolume_by_its_number_afterwards() {
    let mut machine = small();
    let storage = &mut machine.state.storage;
    storage.fstab[0].options = vec!["noatime".into(), "subvolid=257".into()];
    storage.mounts.push(CapturedMount {
        target: "/".into(),
        fs_root: "/@".into(),
        ..CapturedMount::default()
    });
    let rebuild = planned(&machine, &[to_image(SDA, "disk0", 20_000)], &RebuildOptions::default());
    let fstab = rebuild.actions.iter().find(|action| action.id == "fstab:subvolumes").unwrap();
    let ActionOperation::RewriteFile { rewrite, .. } = &fstab.operation else { panic!() };
    assert_eq!(
        rewrite.apply(b"UUID=1 / btrfs noatime,subvolid=257 0 0\n"),
        b"UUID=1 / btrfs noatime,subvol=/@ 0 0\n"
    );
}

#[test]
fn boot_loaders_are_installed_where_they_were_and_at_the_removable_path() {
    let mut machine = small();
    let loader = |platform: &str| BootLoader {
        name: "grub".into(),
        platform: platform.into(),
        ..BootLoader::default()
    };
    machine.state.boot.loaders = vec![loader("bios"), loader("efi")];
    machine.state.host.os.id = "debian".into();
    machine.state.boot.initramfs = Some(Default::default());
    machine.state.boot.initramfs.as_mut().unwrap().tool = "initramfs-tools".into();
    let options = RebuildOptions { firmware: Firmware::Uefi, ..RebuildOptions::default() };
    let lines = shown(&planned(&machine, &[to_device(SDA, "disk0", "A", 20_000)], &options).actions);
    for expected in [
        "chroot /mnt/new grub-install --target=i386-pc --no-floppy %{disk0}",
        "chroot /mnt/new grub-install --target=x86_64-efi --efi-directory=/boot/efi --removable --no-nvram",
        "chroot /mnt/new update-initramfs -u -k all",
        "mount --bind /sys/firmware/efi/efivars /mnt/new/sys/firmware/efi/efivars",
    ] {
        assert!(lines.iter().any(|line| line == expected), "{expected}\n{}", lines.join("\n"));
    }
    let same = RebuildOptions { is_same_hardware: true, ..RebuildOptions::default() };
    let rebuild = planned(&machine, &[to_device(SDA, "disk0", "A", 20_000)], &same);
    assert!(!ids(&rebuild.actions).contains(&"initramfs"));
}

#[test]
fn an_interface_keeps_its_name_on_another_card() {
    let interfaces = vec![InterfaceMapping { name: "enp3s0".into(), mac: "52:54:00:00:00:01".into() }];
    let options = RebuildOptions { interfaces, ..RebuildOptions::default() };
    let rebuild = planned(&small(), &[to_image(SDA, "disk0", 20_000)], &options);
    let action = rebuild.actions.iter().find(|action| action.id == "network:enp3s0").unwrap();
    let ActionOperation::WriteFile { contents, path, .. } = &action.operation else { panic!() };
    assert_eq!(path, "/etc/systemd/network/10-lifeboat-enp3s0.link");
    assert_eq!(contents, "[Match]\nMACAddress=52:54:00:00:00:01\nPath=*\n\n[Link]\nName=enp3s0\n");
}

/// Whether the release of `action` has an effect if the machine's tools print `says`.
fn is_taken_down(action: &PlanAction, tool: &str, says: &str, down: &str) -> bool {
    use std::os::unix::fs::PermissionsExt as _;
    let dir = tempfile::tempdir().unwrap();
    let mark = dir.path().join("down");
    let put = |name: &str, script: String| {
        let file = dir.path().join(name);
        std::fs::write(&file, format!("#!/bin/sh\n{script}\n")).unwrap();
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o755)).unwrap();
    };
    let touch = format!(": > {}", mark.display());
    let (down, word) = down.split_once(' ').unwrap_or((down, ""));
    put(down, touch.clone());
    let tell = format!("cat <<'END'\n{says}\nEND");
    put(
        tool,
        if tool == down { format!("case \"$1\" in {word}) {touch};; *) {tell}\n;; esac") } else { tell },
    );
    let mut bindings = crate::action::DiskBindings::default();
    bindings.bind("disk0", "/dev/target0");
    bindings.bind("disk1", "/dev/target1");
    let command = bindings.resolve_command(&action.release[0]).unwrap();
    let with = "PATH=$0:$PATH; export PATH; exec \"$@\"";
    let status =
        std::process::Command::new("sh").args(["-c", with]).arg(dir.path()).args(&command.argv).status();
    assert!(status.unwrap().success(), "what is not ours is no error");
    mark.exists()
}

#[test]
fn what_the_running_machine_has_of_the_same_name_is_neither_taken_nor_taken_down() {
    let disks = [to_device(SDA, "disk0", "A", 10_000), to_device(SDB, "disk1", "B", 10_000)];
    let rebuild = planned(&layered(), &disks, &with(ResizePolicy::Keep));
    let array = "MD_LEVEL=raid1\nMD_UUID=aa:bb\nMD_DEVICE_dev_a_ROLE=0\nMD_DEVICE_dev_a_DEV=";
    for (id, tool, down, own, foreign) in [
        (
            "open:crypt",
            "cryptsetup",
            "cryptsetup close",
            "  type: LUKS2\n  device:  /dev/md0",
            "  device: /dev/sda2",
        ),
        ("activate:vg-0", "pvs", "vgchange", "  /dev/mapper/crypt", "  /dev/sda3"),
        ("activate:vg-0", "pvs", "vgchange", "  /dev/mapper/crypt", "  /dev/mapper/crypt\n  /dev/sda3"),
        ("assemble:/dev/md0", "mdadm", "mdadm --stop", "/dev/target02", "/dev/sda2"),
        ("mount:/", "findmnt", "umount", "/dev/mapper/vg--0-root", "/dev/sda1"),
        ("mount:/", "findmnt", "umount", "/dev/sda1\n/dev/mapper/vg--0-root", ""),
    ] {
        let action = rebuild.actions.iter().find(|action| action.id == id).unwrap();
        let told =
            |device: &str| if tool == "mdadm" { format!("{array}{device}") } else { device.to_owned() };
        let own = if tool == "mdadm" { "/dev/target0p2" } else { own };
        assert!(is_taken_down(action, tool, &told(own), down), "{id}: {own}");
        assert!(!is_taken_down(action, tool, &told(foreign), down), "{id}: {foreign}");
        let Some(crate::action::DoneCheck::Succeeds(check)) = &action.check else { panic!("{id}") };
        let test = &check.argv[2];
        assert!(
            action.release[0].argv[2].contains(test) || test.contains("VOLUMES"),
            "{id}: one test for both"
        );
    }
}

/// The plan for `machine`, a variant of `layered`, after `change` was applied to each device.
fn changed(mut machine: Machine, change: impl Fn(&mut DeviceKind)) -> RebuildPlan {
    machine.state.storage.devices.iter_mut().for_each(|device| change(&mut device.kind));
    let disks = [to_image(SDA, "disk0", 10_000), to_image(SDB, "disk1", 10_000)];
    planned(&machine, &disks, &with(ResizePolicy::Keep))
}

#[test]
fn partition_names_are_written_as_sfdisk_reads_them() {
    for (captured, written) in [(r"Donn\xc3\xa9es", "Données"), (r#"a"b\c"#, r"a\x22b\x5cc")] {
        let rebuild = changed(layered(), |kind| {
            if let DeviceKind::Partition(part) = kind {
                part.name = Some(captured.into());
            }
        });
        assert!(fed(&rebuild.actions, "partition:disk0").contains(&format!("name=\"{written}\"")));
    }
}

#[test]
fn raid_layouts_are_written_as_mdadm_reads_them() {
    for (level, printed, words) in [
        ("raid10", "near=2", "--layout=n2 "),
        ("raid10", "offset=2", "--layout=o2 "),
        ("raid5", "left-symmetric", "--layout=left-symmetric "),
        ("raid0", "-unknown-", "--raid-devices=2 %{"),
    ] {
        let rebuild = changed(layered(), |kind| {
            if let DeviceKind::Raid(raid) = kind {
                (raid.level, raid.layout) = (level.into(), Some(printed.into()));
            }
        });
        assert!(shown(&rebuild.actions).concat().contains(words), "{printed}");
    }
}

#[test]
fn an_lvm_snapshot_is_left_out_unless_fstab_needs_it() {
    let mut machine = layered();
    machine.state.storage.volume_groups[0].backup = Some("with snapshots".into());
    machine.volume("vg-0", "nightly", 6000, &["luks:crypt"], fs("ext4", "5a9", 2000));
    let internal = DeviceKind::Other { name: "lvm".into() };
    machine.add("cow", "mapper/vg--0-nightly-cow", 100, internal, &["luks:crypt"], None);
    let rebuild = changed(machine, |kind| {
        if let DeviceKind::Volume(volume) = kind {
            volume.origin = (volume.name != "root").then(|| "root".into());
        }
    });
    assert!(!format!("{:?}", rebuild.actions).contains("nightly"));
    assert!(shown(&rebuild.actions).concat().contains("--name home"));
    assert!(rebuild.warnings.concat().contains("/dev/vg-0/nightly is not recreated"));
}
