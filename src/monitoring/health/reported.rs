//! Failures that runs have reported, one file each, kept until a run of the same kind succeeds.
//!
//! A task's history has only its last run. These files also cover earlier findings, such as damage that a later,
//! quicker check did not look for.

use std::path::{Path, PathBuf};

use engine::sys::error::SysResult;
use engine::sys::file::{read_json_files, remove_if_present, write_json};
use serde::{Deserialize, Serialize};

use crate::notify::event::NotifyEvent;

const FILE_MAX_BYTES: u64 = 4 << 20;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReportedFailure {
    pub event: NotifyEvent,
    /// The job or the repository.
    pub about: String,
    /// The repository, if it has a name in the configuration.
    pub repository: Option<String>,
    /// The command line of the run.
    pub command: String,
}

/// The reported failures of one configuration.
pub struct ReportedFailures(PathBuf);

impl ReportedFailures {
    pub fn open(state_dir: &Path, origin: &str) -> Self {
        Self(state_dir.join("reported").join(origin))
    }

    pub fn list(&self) -> Vec<ReportedFailure> {
        let mut failures: Vec<ReportedFailure> = read_json_files(&self.0, FILE_MAX_BYTES);
        failures.sort_by_key(|one| one.event.time);
        failures
    }

    pub fn put(&self, reported: &ReportedFailure) -> SysResult<()> {
        write_json(&self.path(&reported.event.key), reported)
    }

    pub fn resolve(&self, key: &str) -> SysResult<()> {
        remove_if_present(&self.path(key)).map(drop)
    }

    fn path(&self, key: &str) -> PathBuf {
        self.0.join(format!("{}.json", &blake3::hash(key.as_bytes()).to_hex()[..32]))
    }
}
