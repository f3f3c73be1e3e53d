//! The journal of the renames that move a cluster into place.
//!
//! `PG_VERSION` is moved out first and in last, so no server starts on a mixture. If it is missing after a crash, the
//! next recovery plays the journal backwards.

use std::fs;
use std::path::{Path, PathBuf};

use engine::sys::exact_path::ExactPath;
use engine::sys::owner::AccountIds;

use crate::cluster::recover::directory::{ClusterDirectory, REPLACED_PREFIX, exists, remove};
use crate::error::{LoadError, cannot};

pub(crate) const VERSION_FILE: &str = "PG_VERSION";
/// A directory in the staged data directory, for the journal and the old cluster's new links.
pub(crate) const WORK_DIR: &str = "pgsql_tmp.lifeboat-moves";

pub(crate) type RenameStep = (ExactPath, ExactPath);

pub(crate) fn journal_path(stage: &Path) -> PathBuf {
    stage.join(WORK_DIR).join("journal")
}

pub(crate) fn is_incomplete(data: &ClusterDirectory) -> bool {
    !exists(&data.dir.join(VERSION_FILE))
        && data.staging_paths().iter().any(|stage| exists(&journal_path(stage)))
}

/// Rolls back the renames of an unfinished attempt.
pub(crate) fn undo(data: &ClusterDirectory, owner: AccountIds) -> Result<(), LoadError> {
    for path in data.staging_paths().iter().filter(|_| is_incomplete(data)).map(|stage| journal_path(stage)) {
        let moves: Vec<RenameStep> =
            fs::read(&path).ok().and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default();
        for (ExactPath(from), ExactPath(to)) in
            moves.iter().rev().filter(|(from, to)| exists(&to.0) && !exists(&from.0))
        {
            owner.run_as(|| fs::rename(to, from)).map_err(cannot("move back", to))?;
        }
        // Remove the directories created for the old cluster, which are empty again.
        let is_replaced_dir = |dir: &&Path| {
            dir.extension().is_some_and(|end| end.to_string_lossy().starts_with(REPLACED_PREFIX))
        };
        moves
            .iter()
            .filter_map(|(_, to)| to.0.parent())
            .filter(is_replaced_dir)
            .for_each(|dir| drop(fs::remove_dir(dir)));
        remove(&path).map_err(cannot("remove", &path))?;
    }
    Ok(())
}
