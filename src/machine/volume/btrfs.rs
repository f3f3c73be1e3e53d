//! Snapshots of btrfs subvolumes. They are created in the subvolume itself, and so always on the same file
//! system. They do not include nested subvolumes.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use engine::sys::mounts::MountTable;

use crate::volume::{
    RemovalCommand, SNAPSHOT_PREFIX, VolumeError, VolumeSnapshotPlan, VolumeToolRunner, text,
};

/// The inode number of every subvolume's root directory.
const SUBVOLUME_ROOT_INODE: u64 = 256;

pub(super) fn plan(
    source: &Path,
    name: &str,
    mounts: &MountTable,
    runner: &dyn VolumeToolRunner,
) -> Result<VolumeSnapshotPlan, VolumeError> {
    let unsupported = |why: &str| VolumeError::Unsupported { path: source.to_owned(), why: why.to_owned() };
    let mount = mounts.containing(source).ok_or_else(|| unsupported("it is not on a mounted file system"))?;
    if mount.fs_type != "btrfs" {
        return Err(unsupported(&format!("it is on {}, not on btrfs", mount.fs_type)));
    }
    let is_subvolume_root = |path: &&Path| {
        path.symlink_metadata().is_ok_and(|stat| stat.ino() == SUBVOLUME_ROOT_INODE && stat.is_dir())
    };
    let ancestors = source.ancestors().take_while(|path| path.starts_with(&mount.mount_point));
    let origin = ancestors
        .into_iter()
        .find(is_subvolume_root)
        .ok_or_else(|| unsupported("the top of its subvolume is not mounted"))?;
    let snapshot_path = origin.join(format!(".{name}"));
    let (from, to) = (text(origin)?, text(&snapshot_path)?);
    let command =
        |words: &[&str]| ["btrfs", "subvolume"].iter().chain(words).map(|word| (*word).to_owned()).collect();
    Ok(VolumeSnapshotPlan {
        origin: origin.to_owned(),
        create: vec![command(&["snapshot", "-r", &from, &to])],
        remove: vec![RemovalCommand::if_exists(&snapshot_path, command(&["delete", &to]))],
        snapshot_path,
        missing: nested_subvolumes(origin, &from, runner)?,
    })
}

/// Subvolumes directly below `origin`.
fn nested_subvolumes(
    origin: &Path,
    from: &str,
    runner: &dyn VolumeToolRunner,
) -> Result<Vec<(PathBuf, String)>, VolumeError> {
    let show_output = runner.run(&["btrfs", "subvolume", "show", from])?;
    let list_output = runner.run(&["btrfs", "subvolume", "list", "-o", from])?;
    let below = names_below(&show_output, &list_output);
    let non_snapshots =
        below.into_iter().filter(|path| !path.to_string_lossy().starts_with(&format!(".{SNAPSHOT_PREFIX}-")));
    Ok(non_snapshots.map(|path| (origin.join(path), "it is a separate subvolume".to_owned())).collect())
}

/// The paths of the subvolumes in `list_output`, relative to the subvolume that `show_output` describes.
fn names_below(show_output: &str, list_output: &str) -> Vec<PathBuf> {
    // The first line is the subvolume's path within the file system, or `/` for the top level.
    let base_path = show_output.lines().next().unwrap_or_default().trim().trim_matches('/');
    let base_path = if base_path == "<FS_TREE>" { "" } else { base_path };
    let paths = list_output.lines().filter_map(|line| line.split_once(" path ").map(|(_, path)| path));
    let relative = paths.filter_map(|path| {
        let path = path.strip_prefix("<FS_TREE>/").unwrap_or(path);
        Path::new(path).strip_prefix(base_path).ok()
    });
    relative.map(Path::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subvolumes_below_are_named_relative_to_the_one_above() {
        let listed = "ID 258 gen 9 top level 257 path @/srv/data/inner\nID 260 gen 9 top level 257 path \
                      @/srv/x y\n";
        let names = names_below("@/srv\n\tName: \t\t\tsrv\n", listed);
        assert_eq!(names, [PathBuf::from("data/inner"), PathBuf::from("x y")]);
        let top = names_below("/\n\tName: \t\t\t<FS_TREE>\n", "ID 256 gen 8 top level 5 path inner\n");
        assert_eq!(top, [PathBuf::from("inner")]);
    }
}
