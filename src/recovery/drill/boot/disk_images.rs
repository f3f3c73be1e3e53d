//! Boots the unmodified disk images that a drill has restored from a snapshot.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use engine::base::monitor::MonitorEvent;
use engine::repo::snapshot::Snapshot;
use engine::sys::file::create_private_dir;

use crate::drill::boot::qemu::{DiskBus, VmHardware, memory_for};
use crate::drill::boot::{VmOptions, record_boot, watch};
use crate::drill::error::DrillError;
use crate::plan::files::{entry_at, new_browse_context, path_under_root};
use crate::rescue::context::RescueContext;
use crate::rescue::disks::BOOT;
use crate::rescue::error::RescueError;
use crate::rescue::record::{JobRecovery, RecoveryVerdict};

/// The default memory size, since a disk image does not record how much memory its machine had.
const DEFAULT_MEMORY_BYTES: u64 = 4 << 30;
/// The type of an EFI system partition, as a GPT stores it.
const EFI_PARTITION: &[u8] = b"\x28\x73\x2a\xc1\x1f\xf8\xd2\x11\xba\x4b\x00\xa0\xc9\x3e\xc9\x3b";
/// The first sector, the header of a GPT, and its entries.
const HEAD_BYTES: usize = 34 * 512;

/// The sources of `snapshot` that are disks.
pub fn disks_of(context: &RescueContext<'_>, snapshot: &Snapshot) -> Vec<PathBuf> {
    let browse_context = new_browse_context(context.indexed, context.interrupt);
    let is_disk =
        |path: &PathBuf| entry_at(&browse_context, snapshot, path).is_some_and(|entry| entry.is_disk());
    snapshot.source_paths().into_iter().filter(is_disk).collect()
}

/// Whether the disk in `image` is bootable, as (by BIOS, by UEFI).
fn bootable_firmwares(image: &Path) -> (bool, bool) {
    let mut head = vec![0; HEAD_BYTES];
    let is_read = File::open(image).and_then(|file| file.read_exact_at(&mut head, 0)).is_ok();
    let has_table = is_read && head[510..512] == *b"\x55\xaa";
    let has_gpt_efi = head[1024..].chunks(128).any(|entry| entry.starts_with(EFI_PARTITION));
    let has_mbr_efi = head[446..510].chunks(16).any(|entry| entry[4] == 0xef);
    (has_table && head[..440].iter().any(|byte| *byte != 0), has_table && (has_gpt_efi || has_mbr_efi))
}

/// Boots one machine with `disks`, which `recovery` has restored. Its other files go into the new directory `vm_dir`.
pub fn boot_disks(
    context: &RescueContext<'_>,
    disks: &[PathBuf],
    vm_options: &VmOptions,
    vm_dir: &Path,
    recovery: &mut JobRecovery,
) -> Result<(), DrillError> {
    let mut images: Vec<PathBuf> = disks.iter().map(|disk| path_under_root(&recovery.target, disk)).collect();
    images.sort_by_key(|image| bootable_firmwares(image) == (false, false));
    let (has_boot_code, is_uefi) = images.first().map(|image| bootable_firmwares(image)).unwrap_or_default();
    if !has_boot_code && !is_uefi {
        let why = "none of its disks has a boot sector or an EFI system partition";
        recovery.report(RecoveryVerdict::Partial, BOOT, recovery.name.clone(), why);
        return Ok(());
    }
    create_private_dir(vm_dir)?;
    context.monitor.event(MonitorEvent::Stage("booting"));
    let memory_bytes = vm_options.memory_bytes.unwrap_or_else(|| memory_for(DEFAULT_MEMORY_BYTES));
    // The installed drivers are unknown, so try both buses: a VM may support only virtio, and Windows lacks virtio
    // drivers.
    let firmwares = [is_uefi.then_some(true), has_boot_code.then_some(false)].into_iter().flatten();
    let mut first_observation = None;
    for (is_uefi, bus) in firmwares.flat_map(|is_uefi| [(is_uefi, DiskBus::Virtio), (is_uefi, DiskBus::Sata)])
    {
        let hardware = VmHardware {
            disks: images.iter().map(|image| (image.clone(), bus)).collect(),
            is_uefi,
            memory_bytes,
            ..VmHardware::default()
        };
        let programs = hardware.missing_programs();
        if !programs.is_empty() {
            return Err(RescueError::MissingPrograms { programs }.into());
        }
        let observation = watch::boot(&hardware, vm_dir, (false, &[]), vm_options, context.interrupt)?;
        if observation.failure.is_none() {
            first_observation = Some(observation);
            break;
        }
        first_observation.get_or_insert(observation);
    }
    first_observation.into_iter().for_each(|observed| record_boot(observed, recovery));
    recovery
        .not_compared
        .push("units and checks inside the machine: a disk image is booted unmodified".into());
    Ok(())
}
