//! Determines which of a machine's file systems a backup covers.
//!
//! The result depends on the captured state and the `BackupScope` alone. Both are in a snapshot, so a rebuild gets the same
//! result as the backup, also for the snapshots of earlier releases.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use engine::filter::ExcludeRules;

use crate::model::storage::StorageLayout;
use crate::model::storage::content::DeviceContent;
use crate::model::storage::mounts::{CapturedMount, MountClass};

/// The sources and exclusion rules of a backup.
#[derive(Clone, Debug, Default)]
pub struct BackupScope {
    pub sources: Vec<PathBuf>,
    pub rules: ExcludeRules,
    /// Mount points that the backup did not cross, and that had nothing to save.
    pub empty_mounts: Vec<String>,
}

/// The key for `BackupScope::empty_mounts` in the system attachment's details, one mount point per line.
pub const EMPTY_MOUNTS_KEY: &str = "spared";

/// The paths of btrfs subvolumes that are not mounted separately. Read-only ones are snapshots.
pub fn nested_subvolumes(storage: &StorageLayout) -> Vec<String> {
    let mut paths = Vec::new();
    for mount in &storage.mounts {
        let content = mount.device.as_ref().and_then(|key| storage.device(key)?.content.as_ref());
        let Some(DeviceContent::FileSystem(fs)) = content else { continue };
        for subvolume in fs.subvolumes.iter().filter(|subvolume| !subvolume.is_read_only) {
            let path = Path::new("/").join(&subvolume.path);
            let is_mounted = storage
                .mounts
                .iter()
                .any(|one| one.device == mount.device && path == Path::new(&one.fs_root));
            let rest = path.strip_prefix(&mount.fs_root).ok().filter(|_| !is_mounted);
            paths.extend(rest.map(|rest| Path::new(&mount.target).join(rest).display().to_string()));
        }
    }
    paths.retain(|point| CapturedMount::is_recorded_at(point));
    paths
}

/// Whether another file system was mounted on the same point after `mount`.
fn is_overmounted(storage: &StorageLayout, mount: &CapturedMount) -> bool {
    let last = storage.mounts.iter().rfind(|other| other.target == mount.target);
    mount.target != "/" && last.is_some_and(|last| last.device != mount.device)
}

/// True for a subvolume where snapper and Timeshift keep their copies.
fn is_snapshot_subvolume(path: &str) -> bool {
    let is_snappers =
        path.ends_with("/snapshot") && path.rsplit('/').nth(1).is_some_and(|it| it.parse::<u32>().is_ok());
    is_snappers || path.starts_with("timeshift-btrfs/")
}

/// True if `directory` contains only the repositories `stores`, as a dedicated backup disk does.
pub fn has_only_stores(directory: &Path, stores: &[PathBuf]) -> bool {
    let is_ignorable = |entry: std::fs::DirEntry| {
        entry.file_name() == "lost+found" || has_only_stores(&entry.path(), stores)
    };
    stores.iter().any(|store| store == directory)
        || stores.iter().any(|store| store.starts_with(directory))
            && directory
                .read_dir()
                .is_ok_and(|mut entries| entries.all(|entry| entry.is_ok_and(is_ignorable)))
}

/// Whether the files of a file system were saved, ordered from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MountCoverage {
    Saved,
    /// An exclude pattern matches it.
    Excluded,
    /// It is not a source, and the backup did not cross into it.
    NotCrossed,
    /// It is in fstab and its device exists, but it is not mounted.
    Unmounted,
}

impl BackupScope {
    /// True if the backup is meant to cover the whole machine.
    pub fn is_whole_machine(&self) -> bool {
        self.sources.iter().any(|source| source == Path::new("/"))
    }

    /// The coverage of each local file system, by its mount point.
    pub fn mount_coverage(&self, storage: &StorageLayout) -> BTreeMap<String, MountCoverage> {
        let mut by_mount_point = BTreeMap::new();
        for entry in
            storage.fstab.iter().filter(|entry| entry.device.is_some() && entry.target.starts_with('/'))
        {
            let has_option =
                |names: &[&str]| entry.options.iter().any(|option| names.contains(&option.as_str()));
            let coverage = match self.coverage_at(entry.target.as_ref()) {
                coverage if has_option(&["x-systemd.automount"]) => coverage,
                _ if has_option(&["noauto", "bind", "rbind"]) || entry.fs_type == "swap" => continue,
                MountCoverage::Excluded => MountCoverage::Excluded,
                _ => MountCoverage::Unmounted,
            };
            by_mount_point.insert(entry.target.as_str(), coverage);
        }
        for mount in &storage.mounts {
            // A bind mount, or a subvolume, may expose files that are saved under another path.
            let saves_mount = |other: &CapturedMount| {
                other.contains(mount) && self.coverage_at(other.target.as_ref()) == MountCoverage::Saved
            };
            let own_coverage = self.coverage_at(mount.target.as_ref());
            if mount.class() != MountClass::Local {
                by_mount_point.remove(mount.target.as_str());
            } else {
                by_mount_point.insert(
                    &mount.target,
                    if storage.mounts.iter().any(saves_mount) { MountCoverage::Saved } else { own_coverage },
                );
            }
        }
        // The captured mounts exclude kernel and container mounts.
        by_mount_point.retain(|point, coverage| {
            *coverage != MountCoverage::Unmounted || CapturedMount::is_recorded_at(point)
        });
        let nested = nested_subvolumes(storage)
            .into_iter()
            .map(|point| (point.clone(), self.coverage_at(point.as_ref())));
        nested
            .chain(by_mount_point.into_iter().map(|(point, coverage)| (point.to_owned(), coverage)))
            .collect()
    }

    /// Data that is neither visible through a mount nor excluded: subvolumes of btrfs, as paths from the top of their
    /// file systems, and `/UUID=…` for a file system of which only directories are mounted, or that another mount
    /// covers.
    pub(crate) fn hidden_paths(&self, storage: &StorageLayout) -> Vec<String> {
        let mut paths = Vec::new();
        // A container's mounts are directories on the host's disks.
        let is_root =
            |mount: &CapturedMount| mount.target == "/" && (mount.fs_root == "/" || mount.fs_type == "btrfs");
        let is_machine = storage.mounts.iter().any(|mount| is_root(mount) && mount.device.is_some());
        for device in &storage.devices {
            let Some(DeviceContent::FileSystem(fs)) = &device.content else { continue };
            let mounts = || storage.mounts.iter().filter(|mount| mount.device.as_ref() == Some(&device.key));
            if mounts().next().is_none() {
                continue;
            }
            if is_machine
                && fs.fs_type != "btrfs"
                && mounts().all(|mount| mount.fs_root != "/" || is_overmounted(storage, mount))
            {
                paths.extend(fs.uuid.iter().map(|uuid| format!("/UUID={uuid}")));
            }
            // The parent of a mounted subvolume is only a container for it.
            let is_visible = |path: &String| {
                mounts().any(|mount| {
                    Path::new(path).starts_with(&mount.fs_root) || Path::new(&mount.fs_root).starts_with(path)
                })
            };
            let writable_subvolumes =
                fs.subvolumes.iter().filter(|one| !one.is_read_only && !is_snapshot_subvolume(&one.path));
            paths.extend(
                writable_subvolumes
                    .map(|one| format!("/{}", one.path.trim_start_matches('/')))
                    .filter(|path| !is_visible(path)),
            );
        }
        paths.retain(|path| {
            CapturedMount::is_recorded_at(path)
                && !self.rules.excludes_directory(Path::new(path), Path::new("/"))
        });
        paths
    }

    /// The coverage of a file system that is mounted at `mount_point`.
    pub fn coverage_at(&self, mount_point: &Path) -> MountCoverage {
        let source = self.sources.iter().filter(|source| mount_point.starts_with(source)).max();
        if source.is_some_and(|source| source == mount_point) {
            MountCoverage::Saved
        } else if self.empty_mounts.iter().any(|spared| mount_point == Path::new(spared))
            || self.rules.excludes_directory(mount_point, source.map_or(Path::new("/"), PathBuf::as_path))
        {
            MountCoverage::Excluded
        } else if source.is_some() && !self.rules.is_one_file_system() {
            MountCoverage::Saved
        } else {
            MountCoverage::NotCrossed
        }
    }
}

#[cfg(test)]
mod tests {
    use engine::filter::{Filter, FilterOptions};

    use super::MountCoverage::{Excluded, NotCrossed, Saved, Unmounted};
    use super::*;
    use crate::model::storage::StorageDevice;
    use crate::model::storage::content::{FileSystem, Subvolume};
    use crate::model::storage::mounts::FstabEntry;

    /// The fates of /, /data, /home, /srv, /srv/deep and /var/www.
    fn fates(sources: &[&str], exclude: &[&str], one_file_system: bool) -> Vec<MountCoverage> {
        let mount = |(target, device, fs_root, fs_type): (&str, &str, &str, &str)| CapturedMount {
            target: target.into(),
            device: Some(device.to_owned()).filter(|device| !device.is_empty()),
            fs_root: fs_root.into(),
            fs_type: fs_type.into(),
            ..CapturedMount::default()
        };
        let mounts = [
            ("/", "a", "/@", "btrfs"),
            ("/home", "a", "/@home", "btrfs"),
            ("/srv", "b", "/", "ext4"),
            ("/srv/deep", "c", "/", "xfs"),
            ("/var/www", "b", "/www", "ext4"),
            ("/media/cd", "d", "/", "iso9660"),
            ("/net", "", "/", "nfs4"),
        ];
        let entry = |(target, option): (&str, &str)| FstabEntry {
            target: target.into(),
            device: Some("e".into()),
            options: vec![option.into()],
            ..FstabEntry::default()
        };
        let fstab = [("/data", "defaults"), ("/spare", "noauto"), ("none", "sw"), ("/srv", "defaults")];
        let storage = StorageLayout {
            mounts: mounts.map(mount).into(),
            fstab: fstab.map(entry).into(),
            ..StorageLayout::default()
        };
        let exclude = exclude.iter().map(|pattern| (*pattern).to_owned()).collect();
        let filter =
            Filter::new(FilterOptions { exclude, one_file_system, ..FilterOptions::default() }).unwrap();
        let sources = sources.iter().map(PathBuf::from).collect();
        BackupScope { sources, rules: filter.snapshot_rules().unwrap_or_default(), empty_mounts: Vec::new() }
            .mount_coverage(&storage)
            .into_values()
            .collect()
    }

    #[test]
    fn a_subvolume_that_no_mount_shows_is_named_unless_it_is_a_copy() {
        let paths = [
            "@",
            "@/var/lib/machines",
            "@data",
            "@vm-snapshots",
            "@s/7/snapshot",
            "timeshift-btrfs/snapshots/1/@",
        ];
        let subvolumes = paths.map(|path| Subvolume { path: path.into(), ..Subvolume::default() }).into();
        let content = Some(DeviceContent::FileSystem(FileSystem { subvolumes, ..FileSystem::default() }));
        let storage = StorageLayout {
            devices: vec![StorageDevice { key: "a".into(), content, ..StorageDevice::default() }],
            mounts: vec![CapturedMount {
                target: "/".into(),
                device: Some("a".into()),
                fs_root: "/@".into(),
                ..CapturedMount::default()
            }],
            ..StorageLayout::default()
        };
        assert_eq!(BackupScope::default().hidden_paths(&storage), ["/@data", "/@vm-snapshots"]);
        let filter =
            Filter::new(FilterOptions { exclude: vec!["/@data".into()], ..FilterOptions::default() })
                .unwrap();
        assert_eq!(
            BackupScope { rules: filter.snapshot_rules().unwrap(), ..BackupScope::default() }
                .hidden_paths(&storage),
            ["/@vm-snapshots"]
        );
    }

    #[test]
    fn the_rest_of_a_file_system_is_named_if_no_mount_shows_its_top() {
        let hidden = |roots: [&str; 2], other: &str| {
            let content =
                DeviceContent::FileSystem(FileSystem { uuid: Some("1".into()), ..FileSystem::default() });
            let mount = |target: &str, key: &str, root: &str| CapturedMount {
                target: target.into(),
                device: Some(key.into()),
                fs_root: root.into(),
                ..CapturedMount::default()
            };
            BackupScope::default().hidden_paths(&StorageLayout {
                devices: vec![StorageDevice {
                    key: "b".into(),
                    content: Some(content),
                    ..StorageDevice::default()
                }],
                mounts: vec![
                    mount("/", "a", roots[0]),
                    mount("/var/www", "b", roots[1]),
                    mount(other, "c", "/"),
                ],
                ..StorageLayout::default()
            })
        };
        assert_eq!(hidden(["/", "/www"], "/srv"), ["/UUID=1"]);
        assert_eq!(hidden(["/", "/"], "/var/www"), ["/UUID=1"]);
        assert!(hidden(["/", "/"], "/srv").is_empty() && hidden(["/guest", "/www"], "/srv").is_empty());
    }

    #[test]
    fn each_local_file_system_is_saved_excluded_by_name_or_missing() {
        assert_eq!(fates(&["/"], &[], false), [Saved, Unmounted, Saved, Saved, Saved, Saved]);
        assert_eq!(
            fates(&["/"], &[], true),
            [Saved, Unmounted, NotCrossed, NotCrossed, NotCrossed, NotCrossed]
        );
        assert_eq!(
            fates(&["/", "/srv"], &["/data"], true),
            [Saved, Excluded, NotCrossed, Saved, NotCrossed, Saved]
        );
        let named = fates(&["/", "/srv/deep", "/home/anna"], &["/srv/*", "www"], true);
        assert_eq!(named, [Saved, Unmounted, NotCrossed, Excluded, Saved, Excluded]);
    }
}
