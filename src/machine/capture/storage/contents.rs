//! Reads the contents of devices: LUKS headers and file systems.

use engine::base::limits;

use crate::capture::probe::{SystemProbe, safe_name};
use crate::capture::storage::facts::StorageFacts;
use crate::model::storage::content::FileSystem;
use crate::parse::lsblk::LsblkDevice;
use crate::parse::{btrfs, ext, fat, luks, xfs};

pub(crate) fn read(probe: &mut SystemProbe, facts: &mut StorageFacts) {
    for block in facts.blocks.clone() {
        let Some(kind) = facts.content_type(&block) else { continue };
        if kind == "crypto_LUKS" {
            read_luks(probe, facts, &block);
            continue;
        }
        let mut file_system = FileSystem::default();
        let mount = facts.mount_point(&block).map(str::to_owned);
        read_file_system(probe, &block, &kind, mount.as_deref(), &mut file_system);
        if file_system != FileSystem::default() {
            facts.file_systems.insert(block.kname.clone(), file_system);
        }
    }
}

fn read_file_system(
    probe: &mut SystemProbe,
    block: &LsblkDevice,
    kind: &str,
    mount: Option<&str>,
    file_system: &mut FileSystem,
) {
    let (name, path) = (safe_name(&block.kname), block.path.as_str());
    match kind {
        "ext2" | "ext3" | "ext4" => {
            let dump = probe.run(&format!("dumpe2fs-{name}.txt"), "dumpe2fs", &["-h", path]);
            dump.iter().for_each(|dump| ext::read(dump, file_system));
        }
        "xfs" => {
            let target = mount.unwrap_or(path);
            let info = probe.run(&format!("xfs_info-{name}.txt"), "xfs_info", &[target]);
            info.iter().for_each(|info| xfs::read(info, file_system));
        }
        "btrfs" => read_btrfs(probe, &name, path, mount, file_system),
        "vfat" | "msdos" => {
            let sector = probe.read_prefix(path, 512);
            sector.iter().for_each(|sector| fat::read(sector, file_system));
        }
        _ => {}
    }
}

fn read_btrfs(
    probe: &mut SystemProbe,
    name: &str,
    path: &str,
    mount: Option<&str>,
    file_system: &mut FileSystem,
) {
    let dump =
        probe.run(&format!("btrfs-super-{name}.txt"), "btrfs", &["inspect-internal", "dump-super", path]);
    dump.iter().for_each(|dump| btrfs::read_superblock(dump, file_system));
    // Subvolumes can only be listed for a mounted file system.
    let Some(mount) = mount else { return };
    let mut run_btrfs = |what: &str, arguments: &[&str]| {
        let arguments: Vec<&str> = arguments.iter().copied().chain([mount]).collect();
        probe.run(&format!("btrfs-{what}-{name}.txt"), "btrfs", &arguments).unwrap_or_default()
    };
    // Without `-a`, paths below the mounted subvolume are printed relative to it, not to the top level.
    let list = run_btrfs("subvolumes", &["subvolume", "list", "-a"]);
    let read_only = run_btrfs("read-only", &["subvolume", "list", "-r"]);
    let default = run_btrfs("default", &["subvolume", "get-default"]);
    let profiles = run_btrfs("df", &["filesystem", "df"]);
    file_system.subvolumes = btrfs::parse_subvolumes(&list, &default, &read_only);
    btrfs::read_profiles(&profiles, file_system);
}

fn read_luks(probe: &mut SystemProbe, facts: &mut StorageFacts, block: &LsblkDevice) {
    let name = safe_name(&block.kname);
    let Some(dump) = probe.run(&format!("luksDump-{name}.txt"), "cryptsetup", &["luksDump", &block.path])
    else {
        return;
    };
    let Some(mut header) = luks::parse(&dump) else {
        probe.warn(format!("`cryptsetup luksDump {}` printed invalid output", block.path));
        return;
    };
    if probe.keeps_luks_headers {
        header.header_file = keep_header(probe, &block.path, &dump, &header.uuid);
    }
    facts.luks.insert(block.kname.clone(), header);
}

/// Reads the data that `cryptsetup luksHeaderBackup` would write, without a temporary file.
fn keep_header(probe: &mut SystemProbe, path: &str, dump: &str, uuid: &str) -> Option<String> {
    let length = luks::header_bytes(dump).and_then(|bytes| usize::try_from(bytes).ok());
    let Some(length) = length.filter(|bytes| (1..=limits::LUKS_HEADER_MAX_BYTES).contains(bytes)) else {
        probe.warn(format!("the LUKS header of {path} is not saved: its length is implausible"));
        return None;
    };
    let bytes = probe.read_prefix(path, length)?;
    if bytes.len() < length || !bytes.starts_with(b"LUKS\xba\xbe") {
        probe.warn(format!("the LUKS header of {path} is not saved: it could not be read completely"));
        return None;
    }
    let file = format!("luks/{}.header", safe_name(uuid));
    probe.attach(&file, path, bytes, true);
    Some(file)
}
