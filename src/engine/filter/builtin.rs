//! Exclusions that apply regardless of the rules: Lifeboat's own directories, pseudo file systems such as /proc, and
//! active swap files.

use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;

use crate::filter::reason::ExcludeReason;
use crate::sys::mounts::{MountEntry, MountTable, swap_files};
use crate::sys::stat::{FileKind, Stat};

/// Device and inode of each of `paths`. Missing paths are skipped.
fn identities(paths: &[PathBuf]) -> Vec<(u64, u64)> {
    paths.iter().filter_map(|path| path.metadata().ok()).map(|found| (found.dev(), found.ino())).collect()
}

/// The pseudo file systems and swap files of the running kernel.
#[derive(Debug)]
pub(super) struct KernelFiles {
    devices: Vec<u64>,
    swap_files: Vec<(u64, u64)>,
}

impl KernelFiles {
    pub(crate) fn of_system() -> Self {
        let mounts = MountTable::read().unwrap_or_default();
        let devices = mounts
            .iter()
            .filter(|mount| mount.is_pseudo_fs())
            .filter_map(MountEntry::device_number)
            .collect();
        Self { devices, swap_files: identities(&swap_files()) }
    }
}

#[derive(Debug, Default)]
pub(super) struct BuiltinExcludes {
    own_dir_ids: Vec<(u64, u64)>,
    kernel_devices: Vec<u64>,
    swap_files: Vec<(u64, u64)>,
}

impl BuiltinExcludes {
    /// The exclusions for `source`. The user named it, so its own file system is included even if it is a pseudo file
    /// system.
    pub(crate) fn new(own_dirs: &[PathBuf], kernel: &KernelFiles, source: &Stat) -> Self {
        let kernel_devices = kernel.devices.iter().copied().filter(|device| *device != source.dev).collect();
        Self { own_dir_ids: identities(own_dirs), kernel_devices, swap_files: kernel.swap_files.clone() }
    }

    pub(crate) fn has_entries(&self) -> bool {
        !self.own_dir_ids.is_empty() || !self.swap_files.is_empty()
    }

    pub(crate) fn evaluate(&self, stat: &Stat) -> Option<ExcludeReason> {
        let identity = (stat.dev, stat.ino);
        match stat.kind {
            FileKind::Dir if self.own_dir_ids.contains(&identity) => Some(ExcludeReason::OwnData),
            FileKind::File if self.swap_files.contains(&identity) => Some(ExcludeReason::Swap),
            _ => None,
        }
    }

    pub(crate) fn is_on_pseudo_fs(&self, stat: &Stat) -> bool {
        self.kernel_devices.contains(&stat.dev)
    }
}
