//! Snapshots of logical volumes, mounted read-only below the state directory. A source that is a volume
//! itself is read from the snapshot's device.
//!
//! A snapshot of a thin volume needs no space of its own. Other snapshots get a fixed size; if the changes
//! during the backup exceed that size, the snapshot becomes invalid and reading it fails.

use std::path::{Path, PathBuf};

use engine::sys::block::is_block_device;
use engine::sys::mounts::MountTable;
use serde::Deserialize;

use crate::volume::{RemovalCommand, VolumeError, VolumeSnapshotPlan, VolumeToolRunner, text};

#[derive(Deserialize)]
struct LvsOutput {
    report: Vec<LvsReport>,
}

#[derive(Deserialize)]
struct LvsReport {
    lv: Vec<LvsRow>,
}

#[derive(Debug, Deserialize)]
struct LvsRow {
    vg_name: String,
    lv_name: String,
    #[serde(default)]
    pool_lv: String,
}

pub(super) fn plan(
    source: &Path,
    name: &str,
    size: &str,
    mount_point: &Path,
    mounts: &MountTable,
    runner: &dyn VolumeToolRunner,
) -> Result<VolumeSnapshotPlan, VolumeError> {
    if is_block_device(source) {
        return plan_device(source, name, size, runner);
    }
    let unsupported = |why: String| VolumeError::Unsupported { path: source.to_owned(), why };
    let mount =
        mounts.containing(source).ok_or_else(|| unsupported("it is not on a mounted file system".into()))?;
    if !mount.source.starts_with("/dev/") {
        return Err(unsupported(format!("it is on {}, not on a logical volume", mount.source)));
    }
    if mount.mount_point.is_file() {
        return Err(unsupported("it is a bind mount of a single file".into()));
    }
    let mut snapshot = plan_device(Path::new(&mount.source), name, size, runner)?;
    let device = text(&snapshot.snapshot_path)?;
    let mount_path = mount_point.join(device.trim_start_matches("/dev/").replace('/', "-"));
    let mount_path_text = text(&mount_path)?;
    // A snapshot of a mounted file system looks as if it had crashed. It is writable, so its journal can be replayed.
    let options = match mount.fs_type.as_str() {
        "xfs" => "ro,nouuid",
        // `mount.root` is relative to the top level, which may not be the default subvolume.
        "btrfs" => "ro,subvolid=5",
        _ => "ro",
    };
    Ok(VolumeSnapshotPlan {
        origin: mount.mount_point.clone(),
        create: vec![
            snapshot.create.remove(0),
            command(&["mkdir", "-p", "-m", "0700", &mount_path_text]),
            command(&["mount", "-t", &mount.fs_type, "-o", options, &device, &mount_path_text]),
        ],
        remove: vec![
            RemovalCommand {
                while_there: None,
                while_mounted: Some(mount_path.clone()),
                argv: command(&["umount", &mount_path_text]),
            },
            snapshot.remove.remove(0),
            RemovalCommand::if_exists(&mount_path, command(&["rmdir", &mount_path_text])),
        ],
        // A bind mount shows only one directory of the volume.
        snapshot_path: mount_path.components().chain(mount.root.components().skip(1)).collect(),
        missing: Vec::new(),
    })
}

/// Plans a snapshot of the volume `device` as a separate block device, with one command to create it and one to
/// remove it.
fn plan_device(
    device: &Path,
    name: &str,
    size: &str,
    runner: &dyn VolumeToolRunner,
) -> Result<VolumeSnapshotPlan, VolumeError> {
    let lvs_output =
        runner.run(&["lvs", "--reportformat", "json", "-o", "vg_name,lv_name,pool_lv", &text(device)?])?;
    let volume = parse_volume(&lvs_output)?;
    let (group, origin) = (&volume.vg_name, format!("{}/{}", volume.vg_name, volume.lv_name));
    // A job may have sources on several volumes.
    let snapshot_name = format!("{name}-{}", volume.lv_name);
    let mut create = vec!["lvcreate", "--yes", "--snapshot", "--name", &snapshot_name];
    match (volume.pool_lv.is_empty(), size.contains('%')) {
        (false, _) => create.extend(["--setactivationskip", "n"]),
        (true, true) => create.extend(["--extents", size]),
        (true, false) => create.extend(["--size", size]),
    }
    create.push(&origin);
    let snapshot_device = PathBuf::from(format!("/dev/{group}/{snapshot_name}"));
    let argv = command(&["lvremove", "--yes", &format!("{group}/{snapshot_name}")]);
    Ok(VolumeSnapshotPlan {
        origin: device.to_owned(),
        create: vec![command(&create)],
        remove: vec![RemovalCommand::if_exists(&snapshot_device, argv)],
        snapshot_path: snapshot_device,
        missing: Vec::new(),
    })
}

fn command(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

fn parse_volume(lvs_output: &str) -> Result<LvsRow, VolumeError> {
    let output_error = |what: String| VolumeError::Output { program: "lvs", what };
    let report: LvsOutput =
        serde_json::from_str(lvs_output).map_err(|error| output_error(error.to_string()))?;
    let mut rows: Vec<LvsRow> = report.report.into_iter().flat_map(|rows| rows.lv).collect();
    match rows.len() {
        1 => Ok(rows.remove(0)),
        count => Err(output_error(format!("it lists {count} logical volumes"))),
    }
}
