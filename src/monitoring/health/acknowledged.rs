//! The problems that an operator has acknowledged. Each is identified by an occurrence key, so a later problem of the
//! same kind is reported again.

use std::path::Path;

use engine::sys::error::SysResult;
use engine::sys::file::{read_json, write_json};

const FILE: &str = "acknowledged.json";
const FILE_MAX_BYTES: u64 = 1 << 20;
const ENTRIES_MAX: usize = 10_000;

/// Hashes of the occurrence keys, the newest first.
#[derive(Clone, Debug, Default)]
pub struct AcknowledgedProblems(Vec<String>);

impl AcknowledgedProblems {
    pub fn load(state_dir: &Path) -> Self {
        Self(read_json(&state_dir.join(FILE), FILE_MAX_BYTES).unwrap_or_default())
    }

    pub(crate) fn contains(&self, occurrence: &str) -> bool {
        self.0.contains(&hash(occurrence))
    }

    pub fn add(state_dir: &Path, occurrence: &str) -> SysResult<()> {
        let hashes: Vec<String> =
            [hash(occurrence)].into_iter().chain(Self::load(state_dir).0).take(ENTRIES_MAX).collect();
        write_json(&state_dir.join(FILE), &hashes)
    }
}

fn hash(occurrence: &str) -> String {
    blake3::hash(occurrence.as_bytes()).to_hex()[..32].to_owned()
}
