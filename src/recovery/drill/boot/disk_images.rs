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
use crate::plan::files::{below, entry_at, reading};
use crate::rescue::context::RescueContext;
use crate::rescue::disks::BOOT;
use crate::rescue::error::RescueError;
use crate::rescue::record::{JobRecovery, RecoveryVerdict};

/// The default memory size, since a disk image does not record how much memory its machine had.
const MEMORY_BYTES: u64 = 4 << 30;
/// The type of an EFI system partition, as a GPT stores it.
const EFI_PARTITION: &[u8] = b"\x28\x73\x2a\xc1\x1f\xf8\xd2\x11\xba\x4b\x00\xa0\xc9\x3e\xc9\x3b";
/// The first sector, the header of a GPT, and its entries.
const HEAD_BYTES: usize = 34 * 512;

/// The sources of `snapshot` that are disks.
pub fn disks_of(context: &RescueContext<'_>, snapshot: &Snapshot) -> Vec<PathBuf> {
    let reading = reading(context.indexed, context.interrupt);
    let is_disk = |path: &PathBuf| entry_at(&reading, snapshot, path).is_some_and(|entry| entry.is_disk());
    snapshot.source_paths().into_iter().filter(is_disk).collect()
}

/// Whether the disk in `image` is bootable, as (by BIOS, by UEFI).
fn firmwares(image: &Path) -> (bool, bool) {
    let mut head = vec![0; HEAD_BYTES];
    let is_read = File::open(image).and_then(|file| file.read_exact_at(&mut head, 0)).is_ok();
    let has_table = is_read && head[510..512] == *b"\x55\xaa";
    let in_gpt = head[1024..].chunks(128).any(|entry| entry.starts_with(EFI_PARTITION));
    let in_dos = head[446..510].chunks(16).any(|entry| entry[4] == 0xef);
    (has_table && head[..440].iter().any(|byte| *byte != 0), has_table && (in_gpt || in_dos))
}

/// Boots one machine with `disks`, which `rehearsal` has restored. Its other files go into the new directory `place`.
pub fn start(
    context: &RescueContext<'_>,
    disks: &[PathBuf],
    limits: &VmOptions,
    place: &Path,
    rehearsal: &mut JobRecovery,
) -> Result<(), DrillError> {
    let mut images: Vec<PathBuf> = disks.iter().map(|disk| below(&rehearsal.target, disk)).collect();
    images.sort_by_key(|image| firmwares(image) == (false, false));
    let (has_code, is_uefi) = images.first().map(|image| firmwares(image)).unwrap_or_default();
    if !has_code && !is_uefi {
        let why = "none of its disks has a boot sector or an EFI system partition";
        rehearsal.report(RecoveryVerdict::Partial, BOOT, rehearsal.name.clone(), why);
        return Ok(());
    }
    create_private_dir(place)?;
    context.monitor.event(MonitorEvent::Stage("booting"));
    let memory_bytes = limits.memory_bytes.unwrap_or_else(|| memory_for(MEMORY_BYTES));
    // The installed drivers are unknown, so try both buses: a VM may support only virtio, and Windows lacks virtio
    // drivers.
    let firmwares = [is_uefi.then_some(true), has_code.then_some(false)].into_iter().flatten();
    let mut first = None;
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
        let observed = watch::boot(&hardware, place, (false, &[]), limits, context.interrupt)?;
        if observed.failure.is_none() {
            first = Some(observed);
            break;
        }
        first.get_or_insert(observed);
    }
    first.into_iter().for_each(|observed| record_boot(observed, rehearsal));
    rehearsal
        .not_compared
        .push("units and checks inside the machine: a disk image is booted unmodified".into());
    Ok(())
}
