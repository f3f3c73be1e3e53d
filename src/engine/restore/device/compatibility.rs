//! Checks from a file's header whether it would be usable on a device. Reading it back only shows that the bytes were
//! written.

use crate::repo::tree::TreeEntry;
use crate::sys::block::BlockDevice;

/// Enough to include the GPT header for any sector size.
pub(super) const HEAD_BYTES: usize = 8192;
const SECTOR_SIZES: [u64; 2] = [512, 4096];
/// For each format: the offset of its magic number, the magic number, and its name.
const IMAGE_FORMATS: [(usize, &[u8], &str); 9] = [
    (0, b"QED\0", "QED"),
    (0, b"WithoutFreeSpace", "Parallels"),
    (0, b"WithouFreSpacExt", "Parallels"),
    (0, b"# Disk DescriptorFile", "VMDK"),
    (0, b"QFI\xfb", "qcow2"),
    (0, b"KDMV", "VMDK"),
    (0, b"vhdxfile", "VHDX"),
    (0, b"conectix", "VHD"),
    (64, b"\x7f\x10\xda\xbe", "VDI"),
];
const COMPRESSORS: [(&[u8], &str); 5] = [
    (b"\x1f\x8b\x08", "gzip"),
    (b"\xfd7zXZ\0", "xz"),
    (b"\x28\xb5\x2f\xfd", "zstd"),
    (b"\x04\x22\x4d\x18", "lz4"),
    (b"BZh91AY&SY", "bzip2"),
];
/// File formats that are not disk images.
const NON_IMAGE_FORMATS: [(&[u8], &str); 4] = [
    (b"PK\x03\x04", "a zip archive"),
    (b"7z\xbc\xaf\x27\x1c", "a 7z archive"),
    (b"SQLite format 3\0", "a SQLite database"),
    (b"PGDMP", "a PostgreSQL dump"),
];
/// A file up to this size contains only a partition table and boot loader; the partitions are not expected in it.
const TABLE_ONLY_MAX_BYTES: u64 = 2 << 20;

type ImageHead = [u8; HEAD_BYTES];

fn has_magic(head: &ImageHead, offset: usize, magic: &[u8]) -> bool {
    head.get(offset..offset + magic.len()) == Some(magic)
}

fn little_endian(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

/// Why the file `entry`, which begins with `head`, is of no use on `device`.
pub(super) fn incompatibility(entry: &TreeEntry, head: &ImageHead, device: &BlockDevice) -> Option<String> {
    let sector_bytes = u64::from(device.disk.sector_bytes);
    // Earlier releases have recorded no sector size.
    let is_source_device = entry.device == Some(device.stat.rdev) && entry.size == device.disk.size_bytes;
    let recorded = entry.sector_bytes.map(u64::from).or(is_source_device.then_some(sector_bytes));
    if recorded == Some(sector_bytes) {
        return None;
    }
    // A volume may hold an image for a virtual machine, so a saved disk is restored whatever it contains.
    let reason = container_format(head)
        .or_else(|| non_image_reason(head, entry.size))
        .or_else(|| truncation_reason(head, entry.size));
    if let Some(reason) = reason.filter(|_| !entry.is_disk()) {
        return Some(reason);
    }
    let (structure, image_sector_bytes) = sector_mismatch(head, entry.size, recorded, sector_bytes)?;
    Some(format!(
        "the {structure} in the snapshot requires {image_sector_bytes}-byte sectors, but this device has {sector_bytes}-byte sectors; use \
         a device with {image_sector_bytes}-byte sectors, or copy the files (`lifeboat man disks`)"
    ))
}

fn container_format(head: &ImageHead) -> Option<String> {
    // A tar archive that begins with the description of a virtual machine.
    if has_magic(head, 257, b"ustar") && head[..100].windows(5).any(|end| end == b".ovf\0") {
        return Some(
            "the file is an OVA archive; restore it with --target, and convert the disks in it".into(),
        );
    }
    if let Some((.., name)) = IMAGE_FORMATS.iter().find(|(at, magic, _)| has_magic(head, *at, magic)) {
        return Some(format!(
            "the file is a {name} image, not a raw one; restore it with --target, and write it with `qemu-img convert -O raw`"
        ));
    }
    let (_, name) = COMPRESSORS.iter().find(|(magic, _)| has_magic(head, 0, magic))?;
    Some(format!("the file is compressed; pipe `lifeboat cat` through `{name} -d` to the device"))
}

fn non_image_reason(head: &ImageHead, size: u64) -> Option<String> {
    let prefix = &head[..size.min(HEAD_BYTES as u64) as usize];
    let is_text = prefix.iter().all(|byte| !byte.is_ascii_control() || byte.is_ascii_whitespace());
    let what = match NON_IMAGE_FORMATS.iter().find(|(magic, _)| has_magic(head, 0, magic)) {
        Some((_, what)) => what,
        None if size == 0 => "empty",
        None if is_text && prefix.contains(&b'\n') && !size.is_multiple_of(512) => "text",
        None => return None,
    };
    Some(format!("the file is {what}, not a disk image; restore it with --target"))
}

fn truncation_reason(head: &ImageHead, size: u64) -> Option<String> {
    let field = |at: usize, length: usize| little_endian(&head[at..at + length]);
    let end = if has_magic(head, 512, b"EFI PART") {
        let entries = head[1024..].as_chunks::<128>().0.iter().take(field(592, 4) as usize);
        let is_standard_layout = field(584, 8) == 2 && field(596, 4) == 128;
        let used = entries.filter(|entry| is_standard_layout && entry[..16] != [0; 16]);
        used.map(|entry| little_endian(&entry[40..48]).saturating_add(1).saturating_mul(512)).max()?
    } else if let Some(end) = dos_table_end(head).filter(|_| head[450] != 0xee) {
        end * 512
    } else if has_magic(head, 1080, b"\x53\xef") && field(1048, 4) <= 6 {
        field(1028, 4) * file_system_unit(head)?
    } else if has_magic(head, 0, b"XFSB") {
        u64::from_be_bytes(*head[8..].first_chunk()?)
            .saturating_mul(u32::from_be_bytes(*head[4..].first_chunk()?).into())
    } else {
        return None;
    };
    (size > TABLE_ONLY_MAX_BYTES && end > size)
        .then(|| format!("the image is truncated: it has {size} bytes, but its contents end at {end}"))
}

/// The structure in an image of `size` bytes that is incompatible with `sector`-byte sectors, and the sector size that
/// it expects.
fn sector_mismatch(
    head: &ImageHead,
    size: u64,
    recorded_sector_bytes: Option<u64>,
    sector_bytes: u64,
) -> Option<(&'static str, u64)> {
    const TABLE: &str = "partition table";
    let is_gpt = |sector: &u64| has_magic(head, *sector as usize, b"EFI PART");
    if let Some(image_sector_bytes) = SECTOR_SIZES.into_iter().find(is_gpt) {
        return (!is_gpt(&sector_bytes)).then_some((TABLE, image_sector_bytes));
    }
    if let Some(end) = dos_table_end(head) {
        // A DOS table does not record its sector size, but must fit into its disk.
        let image_sector_bytes =
            recorded_sector_bytes.or((end * sector_bytes > size && end * 512 <= size).then_some(512))?;
        return (image_sector_bytes != sector_bytes).then_some((TABLE, image_sector_bytes));
    }
    file_system_unit(head).filter(|unit| *unit < sector_bytes).map(|unit| ("file system", unit.max(512)))
}

/// The sector after the last partition of a DOS table.
fn dos_table_end(head: &ImageHead) -> Option<u64> {
    let entries = head[446..510].as_chunks::<16>().0;
    let is_table = has_magic(head, 510, b"\x55\xaa") && entries.iter().all(|entry| entry[0] & 0x7f == 0);
    let used = entries.iter().filter(|entry| is_table && entry[4] != 0 && little_endian(&entry[8..12]) > 0);
    used.map(|entry| little_endian(&entry[8..12]) + little_endian(&entry[12..])).max()
}

/// The smallest part of its device that a file system addresses: ext2 to ext4, XFS, or FAT and NTFS.
fn file_system_unit(head: &ImageHead) -> Option<u64> {
    let unit = if has_magic(head, 1080, b"\x53\xef") {
        1024 << little_endian(&head[1048..1052]).min(6)
    } else if has_magic(head, 0, b"XFSB") {
        little_endian(&[head[103], head[102]])
    } else if has_magic(head, 510, b"\x55\xaa") && [0xeb, 0xe9].contains(&head[0]) {
        little_endian(&head[11..13])
    } else {
        return None;
    };
    (unit >= 512 && unit.is_power_of_two()).then_some(unit)
}

#[cfg(test)]
mod tests {
    use super::{HEAD_BYTES, sector_mismatch};

    #[test]
    fn a_dos_table_without_a_recorded_sector_size_is_refused_where_it_would_not_fit() {
        let mut head = [0; HEAD_BYTES];
        head[450] = 0x83;
        head[454..462].copy_from_slice(&[2048u32.to_le_bytes(), 30_720u32.to_le_bytes()].concat());
        head[510..512].copy_from_slice(b"\x55\xaa");
        assert_eq!(sector_mismatch(&head, 16 << 20, None, 4096), Some(("partition table", 512)));
        assert_eq!(sector_mismatch(&head, 16 << 20, None, 512), None);
        assert_eq!(sector_mismatch(&head, 128 << 20, None, 4096), None);
    }
}
