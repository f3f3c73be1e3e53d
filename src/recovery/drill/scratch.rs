//! The directory that a drill restores into. It is recorded before it is created, so that the next drill can
//! remove it if this one is killed. A lock allows only one drill at a time, so any directory already recorded
//! is a leftover.

use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use engine::sys::command::{ChildInput, Invocation};
use engine::sys::disk::{DiskInfo, disks};
use engine::sys::error::SysError;
use engine::sys::file::{atomic_write, create_private_dir, read_bounded, remove_if_present};
use engine::sys::lock::{FileLock, FileLockError};
use machine::programs::PATH;

use crate::drill::error::DrillError;
use crate::drill::saved;
use crate::plan::artefact::PlanTarget;
use crate::plan::file::model::TargetKind;
use crate::plan::sandbox::{self, SandboxRemoval};

const DETACH_SCRIPT: &str = include_str!("detach.sh");
/// Maximum size of the file that lists scratch directories.
const LIST_MAX_BYTES: u64 = 1 << 20;

/// The directory of a running drill.
#[derive(Debug)]
pub struct DrillDirectory {
    pub dir: PathBuf,
    list_file: PathBuf,
    /// Whether the list file also names earlier directories that could not be removed.
    has_leftovers: bool,
    _lock: FileLock,
}

/// A directory that an interrupted drill left, and whether it was removed.
pub struct StaleDrillDirectory {
    pub dir: PathBuf,
    pub removal: SandboxRemoval,
}

impl DrillDirectory {
    /// Removes directories of interrupted drills, and creates a new one for the drill `id` in `parent`.
    pub fn create(
        state_dir: &Path,
        parent: &Path,
        id: &str,
    ) -> Result<(Self, Vec<StaleDrillDirectory>), DrillError> {
        let drills = saved::directory(state_dir);
        create_private_dir(&drills)?;
        let lock = FileLock::acquire(&drills.join("lock")).map_err(|error| match error {
            FileLockError::Busy { .. } => DrillError::Busy(error),
            FileLockError::Sys(error) => DrillError::Sys(error),
        })?;
        let list_file = drills.join("open");
        let listed = read_bounded(&list_file, LIST_MAX_BYTES).unwrap_or_default();
        let listed: Vec<PathBuf> = serde_json::from_slice(&listed).unwrap_or_default();
        let clear = |dir: PathBuf| StaleDrillDirectory { removal: remove(&dir, true), dir };
        let leftovers: Vec<StaleDrillDirectory> =
            listed.into_iter().filter(|dir| dir.symlink_metadata().is_ok()).map(clear).collect();
        let stuck = leftovers.iter().filter(|one| !one.removal.left.is_empty()).map(|one| one.dir.clone());
        let dir = parent.join(format!("lifeboat-drill-{id}"));
        let listed: Vec<PathBuf> = stuck.chain([dir.clone()]).collect();
        atomic_write(&list_file, &serde_json::to_vec(&listed).map_err(DrillError::Encode)?)?;
        let created = DirBuilder::new().mode(0o700).create(&dir);
        created.map_err(|error| SysError::at("make", &dir, error))?;
        Ok((Self { dir, list_file, has_leftovers: listed.len() > 1, _lock: lock }, leftovers))
    }

    /// Removes the directory and verifies that it is gone. `processes_ended` says whether all the drill's processes
    /// have exited.
    pub fn remove(self, processes_ended: bool) -> SandboxRemoval {
        let removal = remove(&self.dir, processes_ended);
        if removal.left.is_empty() && !self.has_leftovers {
            // An outdated record does no harm.
            let _ = remove_if_present(&self.list_file);
        }
        removal
    }
}

/// Frees space for the next recovery. Anything left over is reported when the whole directory is removed.
pub fn release(dir: &Path) {
    remove(dir, true);
}

fn remove(dir: &Path, processes_ended: bool) -> SandboxRemoval {
    let is_below = |disk: &DiskInfo| disk.backing_file.as_ref().is_some_and(|file| file.starts_with(dir));
    if disks().is_ok_and(|all| all.iter().any(is_below)) {
        let args = ["-c".as_ref(), DETACH_SCRIPT.as_ref(), "sh".as_ref(), dir.as_os_str()];
        // Any remaining mounts are detected below.
        let _ = Invocation::new("sh", args).with_env("PATH", PATH).run(ChildInput::Nothing, None);
    }
    let target = PlanTarget {
        kind: TargetKind::Sandbox,
        root: dir.display().to_string(),
        image: None,
        keep: false,
        disks: Vec::new(),
        protect: Vec::new(),
    };
    sandbox::remove(&target, false, Some(processes_ended))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_drill_removes_what_a_killed_one_left() {
        let area = tempfile::tempdir().unwrap();
        let state = area.path().join("state");
        let (killed, none) = DrillDirectory::create(&state, area.path(), "one").unwrap();
        assert!(none.is_empty());
        std::fs::write(killed.dir.join("file"), "left").unwrap();
        let left = killed.dir.clone();
        assert!(matches!(DrillDirectory::create(&state, area.path(), "two"), Err(DrillError::Busy(_))));
        drop(killed);
        let (next, found) = DrillDirectory::create(&state, area.path(), "two").unwrap();
        assert_eq!(found.iter().map(|one| &one.dir).collect::<Vec<_>>(), [&left]);
        assert!(!left.exists() && next.dir.exists());
        let dir = next.dir.clone();
        assert!(next.remove(true).left.is_empty() && !dir.exists());
        assert!(DrillDirectory::create(&state, area.path(), "three").unwrap().1.is_empty());
    }

    #[test]
    fn a_directory_that_cannot_be_removed_stays_on_record() {
        let area = tempfile::tempdir().unwrap();
        let create = |id| DrillDirectory::create(&area.path().join("state"), area.path(), id).unwrap();
        let (killed, _) = create("one");
        // A path that ends in `..` cannot be removed, even by root.
        let stuck = killed.dir.join("..");
        std::fs::write(&killed.list_file, serde_json::to_vec(&[&stuck]).unwrap()).unwrap();
        drop(killed);
        let (next, found) = create("two");
        assert!(!found[0].removal.left.is_empty() && next.remove(true).left.is_empty());
        assert_eq!(create("three").1[0].dir, stuck);
    }
}
