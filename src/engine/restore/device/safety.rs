//! Decides whether a device may be overwritten. If in doubt, the answer is no.
//!
//! The running system and any repository on the device are mounted, and then the kernel refuses to open it
//! exclusively. What the kernel does not see is checked here: programs that write to it, such as a virtual
//! machine, and loop devices, which claim neither the device nor the file beneath them.

use std::io;
use std::path::Path;

use crate::restore::device::DeviceError;
use crate::restore::guard::RestoreGuards;
use crate::sys::block::{BlockDevice, is_block_device};
use crate::sys::disk::{self, DiskInfo, DiskUse};
use crate::sys::mounts::{LIFEBOAT_MOUNT_SOURCE, MountTable};
use crate::text::format;

const IN_USE_HINT: &str = "if this is the right disk, unmount or stop it first";

pub(super) fn open(
    path: &Path,
    size_bytes: u64,
    guards: RestoreGuards<'_>,
) -> Result<BlockDevice, DeviceError> {
    let refuse = |reason: String| Err(DeviceError::Refused { device: path.to_owned(), reason });
    if !is_block_device(path) {
        return Err(DeviceError::NoDevice(path.to_owned()));
    }
    if guards.trust.withheld().privileges.is_withheld() {
        return Err(DeviceError::Untrusted);
    }
    let disk_info = BlockDevice::open_direct(path)?.disk;
    if let Some(file) = &disk_info.backing_file {
        guards.protected.check_file(file)?;
        if MountTable::read()?.containing(file).is_some_and(|mount| mount.source == LIFEBOAT_MOUNT_SOURCE) {
            return refuse("it is backed by a file in a mounted snapshot".into());
        }
    }
    if disk_info.is_read_only {
        return refuse("it is read-only".into());
    }
    let device = match BlockDevice::open_exclusive(path) {
        Err(error) if error.io_kind() == io::ErrorKind::ResourceBusy => {
            let users = disk_info.uses();
            let users = if users.is_empty() { "it is in use".to_owned() } else { DiskUse::list(&users) };
            return refuse(format!("{users}; {IN_USE_HINT}"));
        }
        opened => opened?,
    };
    if device.disk.size_bytes < size_bytes {
        let (device_size, required_size) = (format::count(device.disk.size_bytes), format::count(size_bytes));
        return refuse(format!(
            "it is too small: it has {device_size} bytes, and {required_size} are needed"
        ));
    }
    let mut other_users = device.writers();
    other_users.extend(
        disk::disks()?.into_iter().filter(|other| is_loop_on(other, &device.disk)).map(|other| other.path),
    );
    if !other_users.is_empty() {
        return refuse(format!("it is in use by {}; {IN_USE_HINT}", other_users.join(", ")));
    }
    Ok(device)
}

/// True if `other` is a loop device on `disk`, on one of its partitions, or on the file beneath it.
fn is_loop_on(other: &DiskInfo, disk: &DiskInfo) -> bool {
    let Some(file) = other.backing_file.as_ref().filter(|_| other.name != disk.name) else { return false };
    *file == Path::new(&disk.path)
        || disk.backing_file.as_ref() == Some(file)
        || disk.partitions.iter().any(|name| *file == Path::new("/dev").join(name))
}
