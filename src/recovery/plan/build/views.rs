//! Keeps the files of a FUSE mount out of its mount point: libfuse 2 refuses one that is not empty, and later versions
//! hide what is there.

use std::path::Path;

use engine::sys::mounts::MountTable;
use machine::model::storage::StorageLayout;
use machine::model::storage::mounts::{CapturedMount, MountClass};

use crate::plan::build::restored::RestoredFiles;
use crate::plan::files::path_under_root;

/// The mount point of Proxmox's configuration, and the database that holds it.
const PROXMOX_VIEW: (&str, &str) = ("/etc/pve", "/var/lib/pve-cluster/config.db");

/// A FUSE mount whose files are in a snapshot, but are not restored.
#[derive(Debug)]
pub(crate) struct SkippedView {
    pub mount_point: String,
    /// Whether the files come back with the mount, from others that the plan restores.
    pub is_backed: bool,
}

/// An installed system below `installed_root` does not get the old fstab. So it gets the files of a view that nothing
/// would bring back, and those of one that is mounted now.
pub(crate) fn skipped_views(
    storage: &StorageLayout,
    restored: &RestoredFiles<'_>,
    installed_root: Option<&str>,
) -> Vec<SkippedView> {
    let mounts = MountTable::read().ok();
    let is_view = |mount: &&CapturedMount| {
        (mount.fs_type == "fuse" || mount.fs_type.starts_with("fuse."))
            && mount.device.is_none()
            && mount.target != "/"
    };
    let views = storage.mounts.iter().filter(is_view).filter(|mount| restored.has(&mount.target));
    let views = views.map(|mount| SkippedView {
        mount_point: mount.target.clone(),
        is_backed: is_backed(mount, storage, restored),
    });
    let is_mounted = |point: &Path| mounts.as_ref().is_some_and(|mounts| mounts.is_mount_point(point));
    views
        .filter(|view| {
            installed_root
                .is_none_or(|root| view.is_backed && !is_mounted(&path_under_root(root, &view.mount_point)))
        })
        .collect()
}

fn is_backed(mount: &CapturedMount, storage: &StorageLayout, restored: &RestoredFiles<'_>) -> bool {
    // mergerfs shows the kernel only a short form of its branches, which fstab may give as `/mnt/disk*=RW`.
    let entry = storage.fstab.iter().find(|entry| entry.target == mount.target);
    let source = entry.map_or(&mount.source, |entry| &entry.source);
    let is_restored = |branch: &str| {
        let branch = branch.rsplit('#').next().unwrap_or(branch).split('=').next().unwrap_or(branch);
        let Some(start) = branch.strip_suffix('*') else {
            return branch.starts_with('/') && branch != mount.target && restored.has(branch);
        };
        let mut points =
            storage.mounts.iter().map(|one| &one.target).filter(|point| point.starts_with(start)).peekable();
        points.peek().is_some() && points.all(|point| restored.has(point))
    };
    match mount.class() {
        _ if mount.target == PROXMOX_VIEW.0 => restored.has(PROXMOX_VIEW.1),
        MountClass::Volatile => true,
        MountClass::Remote => false,
        MountClass::Local | MountClass::View => source.split(':').all(is_restored),
    }
}
