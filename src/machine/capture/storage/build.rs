//! Builds the storage model from `StorageFacts`: the devices and all references to them. Runs no programs.

use std::collections::BTreeMap;

use crate::capture::storage::facts::{StorageFacts, is_raid};
use crate::capture::storage::keys;
use crate::model::storage::content::{DeviceContent, FileSystem, Luks, SwapArea};
use crate::model::storage::mounts::CapturedMount;
use crate::model::storage::settle::normalized;
use crate::model::storage::{
    CryptMapping, DeviceKind, LogicalVolume, LoopDevice, Partition, PhysicalDisk, StorageDevice,
    StorageLayout,
};
use crate::parse::lsblk::LsblkDevice;
use crate::parse::{lvm, md};

/// Keys by kernel name.
type DeviceKeys = BTreeMap<String, String>;

pub(crate) fn build(facts: StorageFacts) -> StorageLayout {
    let keys = keys::assign(&facts);
    let is_kept = |block: &&LsblkDevice| {
        let is_snap = block.kind == "loop" && facts.content_type(block).as_deref() == Some("squashfs");
        let is_unused =
            block.size_bytes == 0 || block.kind == "loop" && !facts.loops.contains_key(&block.kname);
        let is_ram = block.kname.starts_with("ram") || block.kind == "rom";
        !is_snap && !is_unused && !is_ram
    };
    let mut devices: Vec<StorageDevice> =
        facts.blocks.iter().filter(is_kept).map(|block| device(&facts, &keys, block)).collect();
    add_inactive_volumes(&facts, &keys, &mut devices);
    let mut storage = StorageLayout {
        volume_groups: facts.volume_groups.clone(),
        mounts: facts.mounts.clone(),
        fstab: facts.fstab.clone(),
        crypttab: facts.crypttab.clone(),
        swaps: facts.swaps.clone(),
        devices,
    };
    for group in &mut storage.volume_groups {
        group.devices = physical_keys(&facts, &keys, &group.name);
    }
    link_devices(&facts, &keys, &mut storage);
    normalized(storage)
}

fn device(facts: &StorageFacts, keys: &DeviceKeys, block: &LsblkDevice) -> StorageDevice {
    let parents = match block.kind.as_str() {
        // The kernel reports only this volume's devices; the model lists all devices in its group.
        "lvm" => volume(facts, block).map(|one| physical_keys(facts, keys, &one.group)),
        _ => None,
    };
    let parent_keys = || block.parents.iter().filter_map(|parent| keys.get(parent).cloned()).collect();
    StorageDevice {
        key: keys[&block.kname].clone(),
        name: block.path.clone(),
        size_bytes: block.size_bytes,
        kind: kind(facts, keys, block),
        parents: parents.filter(|parents| !parents.is_empty()).unwrap_or_else(parent_keys),
        content: content(facts, block),
        is_read_only: block.flag("ro"),
    }
}

fn kind(facts: &StorageFacts, keys: &DeviceKeys, block: &LsblkDevice) -> DeviceKind {
    match block.kind.as_str() {
        // Swap in memory, created at each boot.
        "disk" if block.kname.starts_with("zram") => DeviceKind::Other { name: "zram".to_owned() },
        "disk" => DeviceKind::Disk(disk(facts, block)),
        "part" => DeviceKind::Partition(partition(facts, block)),
        "crypt" => DeviceKind::Opened(CryptMapping {
            name: block.name.clone(),
            uuid: block
                .parents
                .first()
                .and_then(|parent| facts.luks.get(parent))
                .map(|luks| luks.uuid.clone()),
        }),
        "lvm" => volume(facts, block).map_or_else(
            || DeviceKind::Other { name: "lvm".to_owned() },
            |volume| DeviceKind::Volume(volume.clone()),
        ),
        "loop" => match facts.loops.get(&block.kname) {
            Some((file, offset)) => {
                DeviceKind::Loop(LoopDevice { file: file.clone(), offset_bytes: *offset })
            }
            None => DeviceKind::Unknown,
        },
        "mpath" => DeviceKind::Multipath { name: block.name.clone() },
        _ if is_raid(block) => match facts.raids.get(&block.kname) {
            Some(raid) => {
                let mut raid = raid.clone();
                for member in &mut raid.members {
                    if let Some(block) = facts.block_of(&member.device) {
                        member.device.clone_from(&keys[&block.kname]);
                    }
                }
                DeviceKind::Raid(raid)
            }
            None => DeviceKind::Other { name: block.kind.clone() },
        },
        "" => DeviceKind::Unknown,
        other => DeviceKind::Other { name: other.to_owned() },
    }
}

fn disk(facts: &StorageFacts, block: &LsblkDevice) -> PhysicalDisk {
    let kname = &block.kname;
    let sector = |name: &str| block.number(name).and_then(|bytes| bytes.try_into().ok()).unwrap_or(512);
    PhysicalDisk {
        wwn: block.column("wwn").or_else(|| facts.wwns.get(kname).cloned()),
        serial: block.column("serial").or_else(|| facts.serials.get(kname).cloned()),
        vendor: block.column("vendor"),
        model: block.column("model"),
        by_id: facts.by_id.get(kname).cloned().unwrap_or_default(),
        by_path: facts.by_path.get(kname).cloned().unwrap_or_default(),
        transport: block.column("tran"),
        is_rotational: block.flag("rota"),
        is_removable: block.flag("rm"),
        logical_sector_bytes: sector("log-sec"),
        physical_sector_bytes: sector("phy-sec"),
        has_grub: facts.grub_disks.contains(kname),
    }
}

fn partition(facts: &StorageFacts, block: &LsblkDevice) -> Partition {
    let sfdisk_entry =
        facts.tables.values().flat_map(|(_, dumped)| dumped).find(|one| one.node == block.path);
    if let Some(sfdisk_entry) = sfdisk_entry {
        return sfdisk_entry.partition.clone();
    }
    Partition {
        number: keys::partition_number(facts, block),
        // The kernel counts in units of 512 bytes, whatever the disk's sector size.
        start_bytes: block.number("start").unwrap_or(0).saturating_mul(512),
        partition_type: block.column("parttype").unwrap_or_default(),
        uuid: facts.column(block, "partuuid"),
        name: facts.column(block, "partlabel"),
        ..Partition::default()
    }
}

fn volume<'a>(facts: &'a StorageFacts, block: &LsblkDevice) -> Option<&'a LogicalVolume> {
    let is_selected =
        |one: &&lvm::LvsEntry| lvm::mapper_name(&one.volume.group, &one.volume.name) == block.name;
    facts.logical_volumes.iter().find(is_selected).map(|one| &one.volume)
}

fn physical_keys(facts: &StorageFacts, keys: &DeviceKeys, group: &str) -> Vec<String> {
    let group_volumes = facts.physical_volumes.iter().filter(|(_, one)| one.group.as_deref() == Some(group));
    group_volumes.filter_map(|(node, _)| Some(keys[&facts.block_of(node)?.kname].clone())).collect()
}

/// Adds inactive volumes, which have no kernel device but must also be rebuilt.
fn add_inactive_volumes(facts: &StorageFacts, keys: &DeviceKeys, devices: &mut Vec<StorageDevice>) {
    for entry in &facts.logical_volumes {
        let key = format!("lv:{}/{}", entry.volume.group, entry.volume.name);
        if devices.iter().any(|device| device.key == key) {
            continue;
        }
        let name = match entry.node.as_str() {
            "" => format!("/dev/{}/{}", entry.volume.group, entry.volume.name),
            node => node.to_owned(),
        };
        devices.push(StorageDevice {
            key,
            name,
            size_bytes: entry.size_bytes,
            kind: DeviceKind::Volume(entry.volume.clone()),
            parents: physical_keys(facts, keys, &entry.volume.group),
            ..StorageDevice::default()
        });
    }
}

fn content(facts: &StorageFacts, block: &LsblkDevice) -> Option<DeviceContent> {
    if let Some((table, _)) = facts.tables.get(&block.kname) {
        return Some(DeviceContent::PartitionTable(table.clone()));
    }
    // If the device cannot be read, the type of the mounted file system is used.
    let name = facts.content_type(block).or_else(|| facts.mounted_type(block))?;
    let (uuid, label) = (facts.column(block, "uuid"), facts.column(block, "label"));
    Some(match name.as_str() {
        "linux_raid_member" | "isw_raid_member" | "ddf_raid_member" => {
            let array = uuid.clone().unwrap_or_default();
            DeviceContent::RaidMember { array: md::normalize_uuid(&array).unwrap_or(array) }
        }
        "crypto_LUKS" => {
            let fallback = Luks { uuid: uuid.unwrap_or_default(), label, ..Luks::default() };
            DeviceContent::Luks(facts.luks.get(&block.kname).cloned().unwrap_or(fallback))
        }
        "LVM2_member" => {
            let physical_volume = facts
                .physical_volumes
                .iter()
                .find(|(node, _)| facts.block_of(node).is_some_and(|one| one.kname == block.kname));
            let mut volume = physical_volume.map(|(_, volume)| volume.clone()).unwrap_or_default();
            if volume.uuid.is_empty() {
                volume.uuid = uuid.unwrap_or_default();
            }
            DeviceContent::PhysicalVolume(volume)
        }
        "swap" => DeviceContent::Swap(SwapArea { uuid, label }),
        _ if is_file_system(&name) => DeviceContent::FileSystem(file_system(facts, block, name, uuid, label)),
        _ => DeviceContent::Other { name, uuid, label },
    })
}

/// False for content that cannot be mounted, such as pool members (`zfs_member`) and containers.
fn is_file_system(name: &str) -> bool {
    let unmountable =
        ["BitLocker", "bcache", "drbd", "mpath_member", "stratis", "DM_integrity", "DM_verity_hash"];
    !name.ends_with("_member") && !name.ends_with("_raid") && !unmountable.contains(&name)
}

fn file_system(
    facts: &StorageFacts,
    block: &LsblkDevice,
    fs_type: String,
    uuid: Option<String>,
    label: Option<String>,
) -> FileSystem {
    let mut file_system = facts.file_systems.get(&block.kname).cloned().unwrap_or_default();
    let usage = facts.mount_point(block).and_then(|target| facts.usage.get(target));
    if let Some(usage) = usage {
        file_system.used_bytes = Some(usage.used_bytes);
        file_system.used_inodes = (usage.inodes > 0).then_some(usage.used_inodes);
        file_system.inodes = file_system.inodes.or((usage.inodes > 0).then_some(usage.inodes));
    }
    file_system.used_bytes = file_system.used_bytes.or_else(|| block.number("fsused"));
    file_system.size_bytes = file_system.size_bytes.or_else(|| block.number("fssize"));
    FileSystem { fs_type, uuid, label, ..file_system }
}

/// Links mounts, swaps, fstab and crypttab to the devices that they refer to.
fn link_devices(facts: &StorageFacts, keys: &DeviceKeys, storage: &mut StorageLayout) {
    let by_node = |node: &str| facts.block_of(node).map(|block| keys[&block.kname].clone());
    for mount in &mut storage.mounts {
        mount.device = by_node(&mount.source);
    }
    for swap in storage.swaps.iter_mut().filter(|swap| !swap.is_file) {
        swap.device = by_node(&swap.name);
    }
    let devices = std::mem::take(&mut storage.devices);
    for entry in &mut storage.fstab {
        entry.device = device_by_tag(&devices, &entry.source).or_else(|| by_node(&entry.source));
    }
    for entry in &mut storage.crypttab {
        entry.device = device_by_tag(&devices, &entry.source).or_else(|| by_node(&entry.source));
    }
    storage.devices = devices;
    resolve_dev_root(storage);
}

/// Uses fstab to find the device behind `/dev/root`, which very small systems mount at `/`.
fn resolve_dev_root(storage: &mut StorageLayout) {
    let is_dev_root = |mount: &&mut CapturedMount| mount.device.is_none() && mount.source == "/dev/root";
    for mount in storage.mounts.iter_mut().filter(is_dev_root) {
        let entry = storage.fstab.iter().find(|entry| entry.target == mount.target);
        mount.device = entry.and_then(|entry| entry.device.clone());
    }
}

/// The device for `UUID=…` and similar names.
fn device_by_tag(devices: &[StorageDevice], source: &str) -> Option<String> {
    let by_path = |directory: &str| source.strip_prefix("/dev/disk/")?.strip_prefix(directory);
    let (tag, value) = match source.split_once('=') {
        Some((tag, value)) => (tag, value.trim_matches('"')),
        None => [
            ("by-uuid/", "UUID"),
            ("by-label/", "LABEL"),
            ("by-partuuid/", "PARTUUID"),
            ("by-partlabel/", "PARTLABEL"),
        ]
        .into_iter()
        .find_map(|(directory, tag)| Some((tag, by_path(directory)?)))?,
    };
    let is_selected = |device: &&StorageDevice| {
        let (uuid, label) = match &device.content {
            Some(DeviceContent::FileSystem(system)) => (system.uuid.as_deref(), system.label.as_deref()),
            Some(DeviceContent::Swap(area)) => (area.uuid.as_deref(), area.label.as_deref()),
            Some(DeviceContent::Luks(luks)) => (Some(luks.uuid.as_str()), luks.label.as_deref()),
            Some(DeviceContent::Other { uuid, label, .. }) => (uuid.as_deref(), label.as_deref()),
            _ => (None, None),
        };
        let partition = match &device.kind {
            DeviceKind::Partition(one) => (one.uuid.as_deref(), one.name.as_deref()),
            _ => (None, None),
        };
        match tag {
            "UUID" => uuid.is_some_and(|uuid| uuid.eq_ignore_ascii_case(value)),
            "LABEL" => label == Some(value),
            "PARTUUID" => partition.0.is_some_and(|uuid| uuid.eq_ignore_ascii_case(value)),
            "PARTLABEL" => partition.1 == Some(value),
            _ => false,
        }
    };
    // An LVM snapshot has the same UUID and label as its origin.
    devices
        .iter()
        .filter(is_selected)
        .min_by_key(|device| device.is_snapshot())
        .map(|device| device.key.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse::{mounts, sfdisk};

    fn raided() -> StorageFacts {
        let lsblk = r#"{"blockdevices":[
            {"name":"sda","type":"disk","size":1000000,"wwn":"0x5","pttype":"gpt","rota":"1","children":[
              {"name":"sda1","type":"part","size":500000,"fstype":"linux_raid_member",
                "uuid":"3aaa0122-2982-7cfa-5331-ad66ca767371","children":[
                {"name":"md0","type":"raid1","size":400000,"fstype":"crypto_LUKS","uuid":"L-1","children":[
                  {"name":"secret","kname":"dm-0","path":"/dev/mapper/secret","type":"crypt","size":390000,
                    "fstype":"LVM2_member","children":[
                    {"name":"vg--a-root","kname":"dm-1","path":"/dev/mapper/vg--a-root","type":"lvm",
                      "size":100000,"fstype":"ext4","uuid":"F-1","label":"root"}]}]}]}]},
            {"name":"sdb","type":"disk","size":1000000,"serial":"S2","children":[
              {"name":"sdb1","type":"part","size":500000,"fstype":"linux_raid_member",
                "uuid":"3aaa0122-2982-7cfa-5331-ad66ca767371","children":[
                {"name":"md0","type":"raid1","size":400000}]}]},
            {"name":"sdc","type":"disk","size":1000000,"wwn":"0x5"},
            {"name":"sr0","type":"rom","size":10},{"name":"loop0","type":"loop","size":10}]}"#;
        let blocks = crate::parse::lsblk::parse(lsblk).unwrap();
        let dump = "label: gpt\nlabel-id: X\ndevice: /dev/sda\n\
            /dev/sda1 : start=2048, size=900, type=T, uuid=P-1, name=\"raid\"\n";
        let export = "MD_LEVEL=raid1\nMD_DEVICES=2\nMD_UUID=3aaa0122:29827cfa:5331ad66:ca767371\n\
            MD_DEVICE_dev_sda1_ROLE=0\nMD_DEVICE_dev_sda1_DEV=/dev/sda1\nMD_DEVICE_dev_sdb1_ROLE=1\n\
            MD_DEVICE_dev_sdb1_DEV=/dev/sdb1\n";
        let pvs = r#"{"report":[{"pv":[{"pv_name":"/dev/mapper/secret","pv_uuid":"PV","vg_name":"vg-a"}]}]}"#;
        let lvs = r#"{"report":[{"lv":[{"vg_name":"vg-a","lv_name":"root","lv_uuid":"LV"},
            {"vg_name":"vg-a","lv_name":"idle","lv_uuid":"LV2","lv_size":"7"}]}]}"#;
        let vgs = r#"{"report":[{"vg":[{"vg_name":"vg-a","vg_uuid":"VG"}]}]}"#;
        let mut facts = StorageFacts {
            blocks,
            physical_volumes: lvm::parse_pvs(pvs).unwrap(),
            volume_groups: lvm::parse_vgs(vgs).unwrap(),
            logical_volumes: lvm::parse_lvs(lvs).unwrap(),
            fstab: mounts::parse_fstab(
                "UUID=f-1 / ext4 defaults 0 1\nLABEL=root /x ext4 ro 0 0\n/dev/mapper/vg--a-root /y ext4\n\
                    nas:/x /n nfs\n",
            ),
            crypttab: mounts::parse_crypttab("secret UUID=L-1 none luks\n"),
            ..StorageFacts::default()
        };
        facts.tables.insert("sda".into(), sfdisk::parse(dump, 512).unwrap());
        facts.raids.insert("md0".into(), md::parse(export, "").unwrap());
        facts.luks.insert("md0".into(), Luks { version: 2, uuid: "L-1".into(), ..Luks::default() });
        facts
    }

    #[test]
    fn a_stack_of_all_layers_comes_in_the_order_in_which_it_is_made() {
        let storage = build(raided());
        let keys: Vec<&str> = storage.devices.iter().map(|device| device.key.as_str()).collect();
        let array = "md:3aaa0122:29827cfa:5331ad66:ca767371";
        let expected = [
            "disk:wwn-0x5",
            "disk:serial-S2",
            "disk:wwn-0x5+sdc",
            "part:p-1",
            "part:disk:serial-S2/1",
            array,
            "luks:L-1",
            "lv:vg-a/root",
            "lv:vg-a/idle",
        ];
        assert_eq!(keys, expected);
        for (index, device) in storage.devices.iter().enumerate() {
            for parent in &device.parents {
                assert!(keys[..index].contains(&parent.as_str()), "{parent} comes after {}", device.key);
            }
        }
        assert_eq!(storage.disks_below("lv:vg-a/root"), ["disk:wwn-0x5", "disk:serial-S2"]);
        assert_eq!(storage.volume_groups[0].devices, ["luks:L-1"]);
        let DeviceKind::Raid(raid) = &storage.device(array).unwrap().kind else { panic!("no array") };
        assert_eq!(raid.members[1].device, "part:disk:serial-S2/1");
    }

    #[test]
    fn contents_and_references_are_found() {
        let storage = build(raided());
        let content = |key: &str| storage.device(key).unwrap().content.clone().unwrap();
        assert!(matches!(content("disk:wwn-0x5"), DeviceContent::PartitionTable(_)));
        assert!(
            matches!(content("part:p-1"), DeviceContent::RaidMember { array } if array.starts_with("3aaa0122:"))
        );
        assert!(matches!(content("luks:L-1"), DeviceContent::PhysicalVolume(one) if one.uuid == "PV"));
        let devices: Vec<Option<&str>> = storage.fstab.iter().map(|entry| entry.device.as_deref()).collect();
        let root = Some("lv:vg-a/root");
        assert_eq!(devices, [root, root, root, None]);
        assert_eq!(storage.crypttab[0].device.as_deref(), Some("md:3aaa0122:29827cfa:5331ad66:ca767371"));
    }

    #[test]
    fn a_device_is_known_by_any_link_to_it() {
        let mut facts = raided();
        facts.physical_volumes[0].0 = "/dev/gpt-auto-root".into();
        facts.fstab[0].source = "/dev/vg-a/root".into();
        facts.resolve_links(|node| match node {
            "/dev/gpt-auto-root" => Some("dm-0".into()),
            "/dev/vg-a/root" => Some("/dev/mapper/vg--a-root".into()),
            _ => None,
        });
        let storage = build(facts);
        assert_eq!(storage.volume_groups[0].devices, ["luks:L-1"]);
        assert_eq!(storage.fstab[0].device.as_deref(), Some("lv:vg-a/root"));
    }

    #[test]
    fn nothing_makes_nothing() {
        assert_eq!(build(StorageFacts::default()), StorageLayout::default());
    }
}
