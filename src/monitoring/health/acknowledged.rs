//! The problems that an operator has acknowledged. Each is identified by an occurrence key, so a later problem of the
//! same kind is reported again.

use std::path::Path;

use engine::sys::error::SysResult;
use engine::sys::file::{read_json, write_json};

const FILE: &str = "acknowledged.json";
const FILE_MAX_BYTES: u64 = 1 << 20;
const KEPT_MAX: usize = 10_000;

/// Hashes of the occurrence keys, the newest first.
#[derive(Clone, Debug, Default)]
pub struct Acknowledged(Vec<String>);

impl Acknowledged {
    pub fn load(state: &Path) -> Self {
        Self(read_json(&state.join(FILE), FILE_MAX_BYTES).unwrap_or_default())
    }

    pub fn has(&self, occasion: &str) -> bool {
        self.0.contains(&hash(occasion))
    }

    pub fn add(state: &Path, occasion: &str) -> SysResult<()> {
        let all: Vec<String> =
            [hash(occasion)].into_iter().chain(Self::load(state).0).take(KEPT_MAX).collect();
        write_json(&state.join(FILE), &all)
    }
}

fn hash(occasion: &str) -> String {
    blake3::hash(occasion.as_bytes()).to_hex()[..32].to_owned()
}
