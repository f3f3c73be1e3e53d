//! Unfinished rescues, as local files: `rescues/<id>.json` in the state directory. When a rescue ends, it
//! leaves a signed record, like a drill, and its file is removed.
//!
//! What rescues have loaded into database servers is recorded permanently, so that a repeated rescue loads exactly the
//! rest.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use engine::base::ids::SnapshotId;
use engine::base::time::Timestamp;
use engine::sys::file::{atomic_write, create_private_dir, read_json, read_json_files, remove_if_present};
use serde::{Deserialize, Serialize};

use crate::plan::artefact::PlanStep;
use crate::rescue::error::RescueError;

/// Maximum size of a rescue's state file.
const RESCUE_MAX_BYTES: u64 = 1 << 20;

/// The file in the state directory that lists all fully loaded dumps.
const LOADED_FILE: &str = "loaded.json";

/// The file in the state directory with the dumps that are loaded in part.
const PARTLY_LOADED_FILE: &str = "partly-loaded.json";

/// A dump: its snapshot and its name.
pub type DumpKey = (SnapshotId, String);
/// The databases that are completely restored, by dump.
pub type RestoredDatabases = BTreeMap<DumpKey, BTreeSet<String>>;

/// The dump that `step` works on.
pub fn dump_key_of(step: &PlanStep) -> Option<DumpKey> {
    step.dump().map(|dump| (step.snapshot, dump.name.clone()))
}

/// What one run has loaded into servers.
#[derive(Debug, Default)]
pub struct LoadedDumps {
    pub complete: BTreeSet<DumpKey>,
    /// The other dumps that it began to load.
    pub partial: RestoredDatabases,
}

/// A rescue that has begun.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RescueState {
    pub id: String,
    pub began: Timestamp,
    /// The requested jobs and hosts; all if empty.
    pub names: Vec<String>,
    pub target: PathBuf,
    /// The new disks of a machine that is rebuilt below `target`, as `--to-disk` has named them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub disks: Vec<String>,
    /// The time of the newest snapshot used; later ones are ignored when the rescue continues.
    pub until: Timestamp,
    /// The time of `--before`, up to which the log of databases is replayed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<Timestamp>,
    /// Whether projects that have data on this machine are rolled back to their snapshots. Must be requested in each
    /// session.
    #[serde(skip)]
    pub replaces: bool,
    /// The network settings that the user has chosen, if any: `old` or `present`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network: Option<String>,
    /// The plan ids from the rescue's last session.
    pub plans: Vec<String>,
    /// Dumps whose databases did not exist when loading began, and may now be partly loaded.
    pub loading: BTreeSet<DumpKey>,
}

impl RescueState {
    fn file(&self, state_dir: &Path) -> PathBuf {
        directory(state_dir).join(format!("{}.json", self.id))
    }

    pub fn save(&self, state_dir: &Path) -> Result<(), RescueError> {
        create_private_dir(&directory(state_dir))?;
        let text = serde_json::to_vec(self).map_err(RescueError::Encode)?;
        Ok(atomic_write(&self.file(state_dir), &text)?)
    }

    /// Permanently records `loads`. Their databases may be in use from now on, so no rescue may write to them
    /// again.
    pub fn record_loaded(&mut self, loads: &LoadedDumps, state_dir: &Path) -> Result<(), RescueError> {
        let dumps = &loads.complete;
        let mut all_loaded = loaded_dumps(state_dir);
        if !dumps.is_subset(&all_loaded) {
            all_loaded.extend(dumps.iter().cloned());
            let text = serde_json::to_vec(&all_loaded).map_err(RescueError::Encode)?;
            atomic_write(&state_dir.join(LOADED_FILE), &text)?;
        }
        let previous = partly_loaded_dumps(state_dir);
        let mut partial = previous.clone();
        partial.extend(loads.partial.clone());
        partial.retain(|dump, _| !dumps.contains(dump));
        if partial != previous {
            let text = serde_json::to_vec(&Vec::from_iter(partial)).map_err(RescueError::Encode)?;
            atomic_write(&state_dir.join(PARTLY_LOADED_FILE), &text)?;
        }
        self.loading.retain(|dump| !dumps.contains(dump));
        self.save(state_dir)
    }

    pub fn remove(&self, state_dir: &Path) -> Result<(), RescueError> {
        Ok(remove_if_present(&self.file(state_dir))?)
    }
}

fn directory(state_dir: &Path) -> PathBuf {
    state_dir.join("rescues")
}

/// The dumps that rescues have loaded completely on this machine.
pub fn loaded_dumps(state_dir: &Path) -> BTreeSet<DumpKey> {
    // Losing the file is safe: an existing database is then treated as foreign and still left alone.
    read_json(&state_dir.join(LOADED_FILE), RESCUE_MAX_BYTES).unwrap_or_default()
}

/// The dumps of which rescues on this machine have loaded only a part. Losing the file is safe, too.
pub(crate) fn partly_loaded_dumps(state_dir: &Path) -> RestoredDatabases {
    let pairs =
        read_json::<Vec<(DumpKey, BTreeSet<String>)>>(&state_dir.join(PARTLY_LOADED_FILE), RESCUE_MAX_BYTES);
    pairs.into_iter().flatten().collect()
}

/// All unfinished rescues, oldest first. Unreadable files are skipped.
pub fn unfinished_rescues(state_dir: &Path) -> Vec<RescueState> {
    let mut all: Vec<RescueState> = read_json_files(&directory(state_dir), RESCUE_MAX_BYTES);
    all.sort_by(|one, other| one.id.cmp(&other.id));
    all
}
