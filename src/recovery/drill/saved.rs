//! The signed records of drills, as local files: `drills/<id>.json` in the state directory.
//!
//! `list` and `snapshots` show them without access to the repository, which has a copy of each.

use std::path::{Path, PathBuf};

use engine::sys::file::{atomic_write, create_private_dir, read_bounded};

use crate::drill::error::DrillError;
use crate::drill::evidence::{DsseEnvelope, read};
use crate::record::RecoveryRecord;

pub const RECORD_MAX_BYTES: u64 = 64 << 20;

pub(crate) fn directory(state_dir: &Path) -> PathBuf {
    state_dir.join("drills")
}

pub fn put(state_dir: &Path, drill: &RecoveryRecord, envelope: &DsseEnvelope) -> Result<PathBuf, DrillError> {
    create_private_dir(&directory(state_dir))?;
    let path = directory(state_dir).join(format!("{}.json", drill.id));
    let mut text = serde_json::to_vec(envelope).map_err(DrillError::Encode)?;
    text.push(b'\n');
    atomic_write(&path, &text)?;
    Ok(path)
}

/// The files of all drills, oldest first: their names begin with the time.
pub fn files(state_dir: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory(state_dir)).into_iter().flatten().flatten();
    let paths = entries.map(|entry| entry.path());
    let mut paths: Vec<PathBuf> =
        paths.filter(|path| path.extension().is_some_and(|it| it == "json")).collect();
    paths.sort();
    paths
}

/// All drills of this machine, oldest first. Files without a valid signature are skipped.
pub fn load_all(state_dir: &Path) -> Vec<RecoveryRecord> {
    files(state_dir).iter().filter_map(|path| load(path).ok()).collect()
}

fn load(path: &Path) -> Result<RecoveryRecord, DrillError> {
    let name = path.display().to_string();
    read(&read_bounded(path, RECORD_MAX_BYTES)?, &name).map(|read| read.drill)
}
