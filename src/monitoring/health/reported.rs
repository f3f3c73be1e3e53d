//! Failures that runs have reported, one file each, kept until a run of the same kind succeeds.
//!
//! A task's history has only its last run. These files also cover earlier findings, such as damage that a later,
//! quicker check did not look for.

use std::path::{Path, PathBuf};

use engine::sys::error::SysResult;
use engine::sys::file::{read_json_files, remove_if_present, write_json};
use serde::{Deserialize, Serialize};

use crate::notify::event::Event;

const FILE_MAX_BYTES: u64 = 4 << 20;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Reported {
    pub event: Event,
    /// The job or the repository.
    pub about: String,
    /// The repository, if it has a name in the configuration.
    pub repository: Option<String>,
    /// The command line of the run.
    pub command: String,
}

/// The reported failures of one configuration.
pub struct Reports(PathBuf);

impl Reports {
    pub fn open(state: &Path, origin: &str) -> Self {
        Self(state.join("reported").join(origin))
    }

    pub fn list(&self) -> Vec<Reported> {
        let mut all: Vec<Reported> = read_json_files(&self.0, FILE_MAX_BYTES);
        all.sort_by_key(|one| one.event.time);
        all
    }

    pub fn put(&self, reported: &Reported) -> SysResult<()> {
        write_json(&self.path(&reported.event.key), reported)
    }

    pub fn end(&self, key: &str) -> SysResult<()> {
        remove_if_present(&self.path(key)).map(drop)
    }

    fn path(&self, key: &str) -> PathBuf {
        self.0.join(format!("{}.json", &blake3::hash(key.as_bytes()).to_hex()[..32]))
    }
}
