//! Tracks the published runbooks and configurations seen here, so that `check` can report their loss.

use std::collections::BTreeSet;
use std::path::Path;

use crate::sys::error::SysResult;
use crate::sys::file::{atomic_write, create_private_dir, read_bounded};

const FILE: &str = "published";
const FILE_MAX_BYTES: u64 = 16 << 20;

pub(crate) fn load(history_dir: &Path) -> BTreeSet<String> {
    let bytes = read_bounded(&history_dir.join(FILE), FILE_MAX_BYTES).unwrap_or_default();
    String::from_utf8_lossy(&bytes).lines().map(str::to_owned).collect()
}

pub fn remember(history_dir: &Path, keys: impl IntoIterator<Item = String>) -> SysResult<()> {
    let old_keys = load(history_dir);
    let all: BTreeSet<String> = old_keys.iter().cloned().chain(keys).collect();
    if all == old_keys {
        return Ok(());
    }
    create_private_dir(history_dir)?;
    let lines: String = all.iter().flat_map(|key| [key, "\n"]).collect();
    atomic_write(&history_dir.join(FILE), lines.as_bytes())
}
