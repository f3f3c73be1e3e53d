//! Exclusions that apply regardless of the rules: Lifeboat's own directories, pseudo file systems such as /proc, and
//! active swap files.

use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;

use crate::filter::reason::Reason;
use crate::sys::mounts::{Mount, Mounts, swap_files};
use crate::sys::stat::{FileKind, Stat};

/// Device and inode of each of `paths`. Missing paths are skipped.
fn identities(paths: &[PathBuf]) -> Vec<(u64, u64)> {
    paths.iter().filter_map(|path| path.metadata().ok()).map(|found| (found.dev(), found.ino())).collect()
}

/// The pseudo file systems and swap files of the running kernel.
#[derive(Debug)]
pub(super) struct Kernel {
    devices: Vec<u64>,
    swap_files: Vec<(u64, u64)>,
}

impl Kernel {
    pub fn of_system() -> Self {
        let mounts = Mounts::of_system().unwrap_or_default();
        let devices = mounts.iter().filter(|mount| mount.is_of_kernel()).filter_map(Mount::number).collect();
        Self { devices, swap_files: identities(&swap_files()) }
    }
}

#[derive(Debug, Default)]
pub(super) struct Never {
    own: Vec<(u64, u64)>,
    kernel_devices: Vec<u64>,
    swap_files: Vec<(u64, u64)>,
}

impl Never {
    /// The exclusions for `source`. The user named it, so its own file system is included even if it is a pseudo file
    /// system.
    pub fn new(own: &[PathBuf], kernel: &Kernel, source: &Stat) -> Self {
        let kernel_devices = kernel.devices.iter().copied().filter(|device| *device != source.dev).collect();
        Self { own: identities(own), kernel_devices, swap_files: kernel.swap_files.clone() }
    }

    pub fn has_entries(&self) -> bool {
        !self.own.is_empty() || !self.swap_files.is_empty()
    }

    pub fn judge(&self, stat: &Stat) -> Option<Reason> {
        let identity = (stat.dev, stat.ino);
        match stat.kind {
            FileKind::Dir if self.own.contains(&identity) => Some(Reason::Own),
            FileKind::File if self.swap_files.contains(&identity) => Some(Reason::Swap),
            _ => None,
        }
    }

    pub fn is_of_kernel(&self, stat: &Stat) -> bool {
        self.kernel_devices.contains(&stat.dev)
    }
}
