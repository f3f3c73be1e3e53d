//! Options of a restore.
//!
//! Each request to a remote store costs a round trip. A remote restore therefore keeps many in flight, as far as they fit
//! in a window that follows the line (`store::window`).

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::base::budget::MemoryBudget;
use crate::base::time::Timestamp;
use crate::store::window::{REMOTE_GAP_BYTES, REQUESTS_MAX};
use crate::sys::exact_path;
use crate::sys::parallel;
use crate::text::escape;

/// Largest gap between two needed blocks that is read through to save a request, on a local store.
const LOCAL_GAP_BYTES: u64 = 64 << 10;
/// Maximum request size on a local store, which also bounds the encrypted data held per worker.
const LOCAL_SPAN_MAX_BYTES: u64 = 2 << 20;
/// Maximum request size on a remote store. Larger ones are no faster, and leave the writing threads idle until
/// the first arrives. This holds one of a bucket's first packs (`backup::packs`).
const REMOTE_SPAN_MAX_BYTES: u64 = 5 << 20;
/// The requests of that size that may always be in flight.
pub(super) const DOWNLOADS_MIN: usize = 3;
/// Maximum writing threads for a remote store: more would use memory and only wait for data.
const REMOTE_WORKERS_MAX: usize = 8;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OverwriteMode {
    /// Keep existing files.
    Never,
    /// Keep files that are known to be the ones that were saved or restored. Compare the others and write the
    /// differences.
    #[default]
    IfChanged,
    /// Keep files whose size and modification time match; otherwise write the differences.
    ByTime,
    /// Compare the contents of every existing file and write the differences.
    Always,
    /// Like `IfChanged` for files that are older than the snapshot's, and like `Never` for the others.
    IfNewer,
    /// Like `Never`, and the snapshot's version of a file that differs is restored beside it.
    KeepBoth,
}

impl OverwriteMode {
    /// Whether any existing file may have to be kept.
    pub fn may_keep(self) -> bool {
        matches!(self, Self::Never | Self::IfNewer | Self::KeepBoth)
    }

    /// Whether a file that was modified at `existing` is kept, if the snapshot's was modified at `saved`.
    pub(crate) fn keeps(self, existing: Timestamp, saved: Timestamp) -> bool {
        self.may_keep() && (self != Self::IfNewer || existing >= saved)
    }
}

/// How owners in the snapshot map to owners on this machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OwnerMode {
    /// By name if the snapshot records one that exists here, otherwise by numeric id, unless another account has that.
    #[default]
    ByName,
    Numeric,
    /// All files belong to the user who runs the restore.
    None,
}

/// Who owns restored files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OwnerPolicy {
    /// The rule for owners not listed in `users` or `groups`.
    pub mode: OwnerMode,
    /// Users: from a name or number in the snapshot to a name or number here.
    pub users: Vec<(String, String)>,
    /// Groups: from a name or number in the snapshot to a name or number here.
    pub groups: Vec<(String, String)>,
    /// True if `users` and `groups` are the accounts of another system, which keeps them. An owner that they lack does
    /// not get a number that they have.
    pub is_other_system: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RestoreSelection {
    /// The path in the snapshot that becomes the target's contents; without it, everything is restored at
    /// its absolute path below the target.
    pub subpath: Option<Vec<u8>>,
    /// Restore only these paths, each at its own place below the target; all if empty.
    pub paths: Vec<Vec<u8>>,
    /// Restore only entries that match one of these patterns in gitignore syntax, with their contents; all
    /// if empty.
    pub include: Vec<String>,
    /// Skip entries that match one of these patterns in gitignore syntax.
    pub exclude: Vec<String>,
    /// Restore only this sample of the regular files; all if `None`.
    pub sample: Option<FileSample>,
}

/// A sample of files. Each file is selected by a hash of the seed and its path, so a later comparison needs
/// no file list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FileSample {
    /// Files per million.
    pub per_million: u32,
    /// Each seed selects different files.
    pub seed: u64,
}

impl FileSample {
    /// True if the file at `path`, relative to the target and starting with `/`, belongs to the sample.
    pub fn includes(self, path: &[u8]) -> bool {
        let hash = blake3::Hasher::new().update(&self.seed.to_le_bytes()).update(path).finalize();
        let (number, _) = hash.as_bytes().split_at(8);
        let number = number.iter().fold(0u64, |number, byte| number << 8 | u64::from(*byte));
        number % 1_000_000 < u64::from(self.per_million)
    }
}

/// A pattern that matches exactly `path` and its contents, and can be printed.
pub fn literal_pattern(path: impl AsRef<Path>) -> String {
    match path.as_ref().to_str().filter(|text| escape::text(text) == *text) {
        Some(text) => format!("/{}", escape::glob(text.trim_matches('/'))),
        None => exact_path::escape(&Path::new("/").join(path)),
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoreOptions {
    /// The directory below which everything is written; `/` restores to the original place.
    pub target: PathBuf,
    /// The directory for the journal of an interrupted restore.
    pub state_dir: PathBuf,
    pub selection: RestoreSelection,
    pub overwrite: OverwriteMode,
    /// The name that the file at `selection.subpath` gets in the target.
    pub file_name: Option<Vec<u8>>,
    /// Remove entries from restored directories that the snapshot does not have.
    pub delete: bool,
    /// Read back and compare every restored file.
    pub verify: bool,
    pub owners: OwnerPolicy,
    /// Leave out device nodes, for targets that refuse them.
    pub skips_devices: bool,
    /// Restore extended attributes, which include ACLs.
    pub xattrs: bool,
    /// Turn long runs of zeros into holes, in addition to the holes that the snapshot records.
    pub sparse: bool,
    /// Continue an interrupted restore; otherwise its journal is discarded.
    pub resume: bool,
    /// Synchronise the target's file system before reporting success.
    pub sync: bool,
    /// Writing threads; 0 means one per processor.
    pub workers: usize,
    /// Separate fetching threads; 0 means that each writing thread fetches for itself.
    pub fetchers: usize,
    /// Largest gap between two needed blocks that is read through to save a request, in bytes.
    pub gap_bytes: u64,
    /// Largest request, in bytes.
    pub span_max_bytes: u64,
}

impl RestoreOptions {
    /// Restores everything below `target`, with the defaults.
    pub fn new(target: impl Into<PathBuf>, state_dir: impl Into<PathBuf>) -> Self {
        Self {
            target: target.into(),
            state_dir: state_dir.into(),
            selection: RestoreSelection::default(),
            overwrite: OverwriteMode::default(),
            file_name: None,
            delete: false,
            verify: false,
            owners: OwnerPolicy::default(),
            skips_devices: false,
            xattrs: true,
            sparse: false,
            resume: true,
            sync: false,
            workers: 0,
            fetchers: 0,
            gap_bytes: LOCAL_GAP_BYTES,
            span_max_bytes: LOCAL_SPAN_MAX_BYTES,
        }
    }

    /// Adapts these options to a remote store: larger, concurrent requests.
    pub fn for_remote_store(self, budget: MemoryBudget) -> Self {
        let workers = parallel::worker_count(self.workers).min(REMOTE_WORKERS_MAX);
        let span_max_bytes = ((budget.fetch_bytes() / DOWNLOADS_MIN) as u64).min(REMOTE_SPAN_MAX_BYTES);
        Self { workers, fetchers: REQUESTS_MAX, gap_bytes: REMOTE_GAP_BYTES, span_max_bytes, ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::{DOWNLOADS_MIN, MemoryBudget, REMOTE_SPAN_MAX_BYTES, RestoreOptions};

    #[test]
    fn the_narrowest_window_stays_within_the_budget() {
        for budget in [0, 100 << 20, 128 << 20, 200 << 20, 1 << 30].map(MemoryBudget::new) {
            let options = RestoreOptions::new("/", "/").for_remote_store(budget);
            assert!(DOWNLOADS_MIN as u64 * options.span_max_bytes <= budget.fetch_bytes() as u64);
            assert_eq!(options.span_max_bytes == REMOTE_SPAN_MAX_BYTES, budget.limit_bytes() >= 100 << 20);
        }
    }
}
