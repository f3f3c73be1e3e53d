//! Gives each device a key that is stable across boots and captures.

use std::collections::BTreeMap;

use crate::capture::storage::facts::{StorageFacts, is_raid};
use crate::parse::lsblk::LsblkDevice;
use crate::parse::md;

/// The unique key of each device, by kernel name.
pub(crate) fn assign(facts: &StorageFacts) -> BTreeMap<String, String> {
    let mut keys: BTreeMap<String, String> = BTreeMap::new();
    let mut used_keys: Vec<String> = Vec::new();
    for block in &facts.blocks {
        let parent = block.parents.first().and_then(|parent| keys.get(parent)).cloned();
        let mut key = key(facts, block, parent.as_deref());
        // Multipath and cloned disks share an identity, so add the kernel name to tell them apart.
        if used_keys.contains(&key) {
            key = format!("{key}+{}", block.kname);
        }
        used_keys.push(key.clone());
        keys.insert(block.kname.clone(), key);
    }
    keys
}

fn key(facts: &StorageFacts, block: &LsblkDevice, parent: Option<&str>) -> String {
    let column = |name: &str| facts.column(block, name);
    let kname = &block.kname;
    match block.kind.as_str() {
        "disk" if kname.starts_with("zram") => format!("zram:{kname}"),
        "disk" => disk_key(facts, block),
        "part" => {
            let sfdisk_entry =
                facts.tables.values().flat_map(|(_, dumped)| dumped).find(|one| one.node == block.path);
            let uuid = sfdisk_entry.and_then(|one| one.partition.uuid.clone()).or_else(|| column("partuuid"));
            match (uuid, parent) {
                (Some(uuid), _) => format!("part:{}", uuid.to_ascii_lowercase()),
                (None, Some(parent)) => format!("part:{parent}/{}", partition_number(facts, block)),
                (None, None) => format!("part:name-{kname}"),
            }
        }
        "crypt" => {
            let parent_luks = block.parents.first().and_then(|parent| facts.luks.get(parent));
            let luks_uuid = parent_luks.map(|luks| luks.uuid.clone());
            luks_uuid.map_or_else(|| format!("crypt:{}", block.name), |uuid| format!("luks:{uuid}"))
        }
        "lvm" => match facts
            .logical_volumes
            .iter()
            .find(|one| crate::parse::lvm::mapper_name(&one.volume.group, &one.volume.name) == block.name)
        {
            Some(one) => format!("lv:{}/{}", one.volume.group, one.volume.name),
            None => format!("lv:{}", block.name),
        },
        "loop" => match facts.loops.get(kname) {
            Some((file, 0)) => format!("loop:{file}"),
            Some((file, offset)) => format!("loop:{file}@{offset}"),
            None => format!("loop:name-{kname}"),
        },
        "mpath" => format!("mpath:{}", block.name),
        _ if is_raid(block) => {
            let raid_uuid = facts.raids.get(kname).map(|raid| raid.uuid.clone());
            // Members also contain the array's UUID.
            let member = || facts.blocks.iter().find(|one| block.parents.contains(&one.kname));
            let member_uuid = || member().and_then(|one| md::normalize_uuid(&facts.column(one, "uuid")?));
            raid_uuid
                .or_else(member_uuid)
                .map_or_else(|| format!("md:name-{}", block.name), |uuid| format!("md:{uuid}"))
        }
        kind => format!("{kind}:{}", block.name),
    }
}

fn disk_key(facts: &StorageFacts, block: &LsblkDevice) -> String {
    let wwn = block.column("wwn").or_else(|| facts.wwns.get(&block.kname).cloned());
    let serial = block.column("serial").or_else(|| facts.serials.get(&block.kname).cloned());
    let by_id = facts.by_id.get(&block.kname).and_then(|names| names.first());
    match (wwn, serial, by_id) {
        (Some(wwn), _, _) => format!("disk:wwn-{wwn}"),
        (None, Some(serial), _) => format!("disk:serial-{serial}"),
        (None, None, Some(name)) => format!("disk:id-{name}"),
        (None, None, None) => format!("disk:name-{}", block.kname),
    }
}

/// A partition's number: from its table, from lsblk, or from the end of its name.
pub(crate) fn partition_number(facts: &StorageFacts, block: &LsblkDevice) -> u32 {
    let sfdisk_entry =
        facts.tables.values().flat_map(|(_, dumped)| dumped).find(|one| one.node == block.path);
    let reported = sfdisk_entry.map(|one| one.partition.number);
    let reported = reported.or_else(|| block.number("partn").and_then(|number| number.try_into().ok()));
    let from_name = || {
        let rest = block.kname.strip_prefix(block.parents.first()?.as_str())?;
        rest.trim_start_matches('p').parse().ok()
    };
    reported.or_else(from_name).unwrap_or(0)
}
