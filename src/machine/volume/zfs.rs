//! Snapshots of ZFS datasets, read below `.zfs/snapshot`, which exists even if it is hidden.

use std::path::{Path, PathBuf};

use crate::volume::{RemovalCommand, VolumeError, VolumeSnapshotPlan, VolumeToolRunner};

pub(super) fn plan(
    source: &Path,
    name: &str,
    runner: &dyn VolumeToolRunner,
) -> Result<VolumeSnapshotPlan, VolumeError> {
    let list_output =
        runner.run(&["zfs", "list", "-H", "-t", "filesystem", "-o", "name,mountpoint,mounted"])?;
    let datasets = parse_datasets(&list_output);
    let containing = datasets.iter().filter(|(_, point)| source.starts_with(point));
    let Some((dataset, mount_point)) = containing.max_by_key(|(_, point)| point.as_os_str().len()) else {
        return Err(VolumeError::Unsupported {
            path: source.to_owned(),
            why: "it is not in a mounted ZFS dataset".into(),
        });
    };
    let snapshot = format!("{dataset}@{name}");
    let snapshot_path = mount_point.join(".zfs/snapshot").join(name);
    let command = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect();
    Ok(VolumeSnapshotPlan {
        origin: mount_point.clone(),
        create: vec![command(&["zfs", "snapshot", &snapshot])],
        remove: vec![RemovalCommand::if_exists(&snapshot_path, command(&["zfs", "destroy", &snapshot]))],
        snapshot_path,
        missing: Vec::new(),
    })
}

/// Mounted datasets with their mount points.
fn parse_datasets(list_output: &str) -> Vec<(String, PathBuf)> {
    let dataset = |line: &str| match line.split('\t').collect::<Vec<_>>()[..] {
        [name, point, "yes"] if point.starts_with('/') => Some((name.to_owned(), PathBuf::from(point))),
        _ => None,
    };
    list_output.lines().filter_map(dataset).collect()
}
