//! The boot sector of a FAT file system: FAT width, cluster size and other options for mkfs.fat.

use crate::model::storage::content::FileSystem;

/// Adds metadata from `sector` to `file_system`, if it is a valid boot sector.
pub(crate) fn read(sector: &[u8], file_system: &mut FileSystem) {
    let Some(sector) = sector.get(..512).filter(|sector| sector[510..] == [0x55, 0xaa]) else { return };
    let u16_at = |at: usize| u32::from(u16::from_le_bytes([sector[at], sector[at + 1]]));
    let u32_at = |at: usize| u32::from_le_bytes([sector[at], sector[at + 1], sector[at + 2], sector[at + 3]]);
    let (sector_bytes, per_cluster, reserved) = (u16_at(11), u32::from(sector[13]), u16_at(14));
    let (fats, root_entries) = (u32::from(sector[16]), u16_at(17));
    if !sector_bytes.is_power_of_two() || sector_bytes < 512 || !per_cluster.is_power_of_two() {
        return;
    }
    let total_sectors = if u16_at(19) == 0 { u32_at(32) } else { u16_at(19) };
    let fat_sectors = if u16_at(22) == 0 { u32_at(36) } else { u16_at(22) };
    // According to Microsoft's specification, the number of clusters determines the width.
    let overhead_sectors = u64::from(reserved)
        + u64::from(fats) * u64::from(fat_sectors)
        + u64::from((root_entries * 32).div_ceil(sector_bytes));
    let clusters = u64::from(total_sectors).saturating_sub(overhead_sectors) / u64::from(per_cluster);
    let bits = match clusters {
        0..4085 => "12",
        4085..65525 => "16",
        _ => "32",
    };
    let bits = if u16_at(22) == 0 { "32" } else { bits };
    file_system.block_bytes = sector_bytes.checked_mul(per_cluster);
    file_system.size_bytes = Some(u64::from(total_sectors) * u64::from(sector_bytes));
    let options = [
        ("fat_bits", bits.to_owned()),
        ("sector_bytes", sector_bytes.to_string()),
        ("sectors_per_cluster", per_cluster.to_string()),
        ("reserved_sectors", reserved.to_string()),
        ("tables", fats.to_string()),
    ];
    file_system.options.extend(options.map(|(name, value)| (name.to_owned(), value)));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_width_comes_from_the_number_of_clusters() {
        let mut sector = [0u8; 512];
        sector[11..13].copy_from_slice(&512u16.to_le_bytes());
        sector[13] = 8;
        sector[14..16].copy_from_slice(&32u16.to_le_bytes());
        sector[16] = 2;
        sector[32..36].copy_from_slice(&1_048_576u32.to_le_bytes());
        sector[36..40].copy_from_slice(&1022u32.to_le_bytes());
        sector[510..].copy_from_slice(&[0x55, 0xaa]);
        let mut system = FileSystem::default();
        read(&sector, &mut system);
        assert_eq!((system.options["fat_bits"].as_str(), system.block_bytes), ("32", Some(4096)));
        assert_eq!(system.size_bytes, Some(512 << 20));
    }

    #[test]
    fn any_sector_is_survived() {
        for fill in [0u8, 0xff, 0x55] {
            let mut sector = [fill; 512];
            sector[510..].copy_from_slice(&[0x55, 0xaa]);
            read(&sector, &mut FileSystem::default());
            read(&sector[..100], &mut FileSystem::default());
        }
    }
}
