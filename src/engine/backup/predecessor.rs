//! Finds the files cache that a backup compares with when its sources are not those of any earlier backup.
//!
//! Caches are named after their sources, so adding one source would mean reading everything again. But records are
//! found by path and checked by metadata, so any cache is safe to use. A job uses its own latest cache. A backup
//! without a job uses the host's cache that contains the most of its paths.

use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use crate::backup::options::BackupOptions;
use crate::sources::files_cache::{self, CacheLineage, FilesCache};

/// How many sources are looked up in each files cache.
const SAMPLE_SIZE: usize = 32;
/// More sources than this come from a program, which will hardly name the same ones again.
const TYPED_SOURCES_MAX: usize = 16;

/// The files cache of an earlier backup.
pub(crate) struct ParentCache {
    pub files_cache: FilesCache,
    /// False if that backup had other sources.
    pub is_exact: bool,
    /// Its file, if the new cache replaces it under another name.
    pub obsolete: Option<PathBuf>,
}

pub(crate) fn lineage(options: &BackupOptions, sources: usize) -> CacheLineage {
    CacheLineage { host: options.host.clone(), job: options.job.clone(), sources }
}

/// The files cache at `path`, or else the best one beside it for a backup of `sources`.
pub(crate) fn find(path: &Path, options: &BackupOptions, sources: &[PathBuf]) -> Option<ParentCache> {
    if let Some(catalogue) = FilesCache::open(path) {
        return Some(ParentCache { files_cache: catalogue, is_exact: true, obsolete: None });
    }
    let sample: Vec<&PathBuf> = sources.iter().step_by(sources.len().div_ceil(SAMPLE_SIZE).max(1)).collect();
    let files =
        fs::read_dir(path.parent()?).ok()?.flatten().filter(|file| files_cache::is_cache_file(&file.path()));
    let rated = files.filter_map(|file| {
        let catalogue = FilesCache::open(&file.path())?;
        let theirs = catalogue.description.lineage.clone()?;
        if (&theirs.host, &theirs.job) != (&options.host, &options.job) {
            return None;
        }
        let known = sample.iter().filter(|source| contains_source(&catalogue, source)).count();
        let are_lists = theirs.sources.min(sources.len()) > TYPED_SOURCES_MAX;
        let is_replaced = options.job.is_some() || (are_lists && 2 * known >= sample.len());
        let rank = (if options.job.is_some() { 1 } else { known }, file.metadata().ok()?.modified().ok()?);
        let obsolete = is_replaced.then(|| file.path());
        (rank.0 > 0).then_some((rank, ParentCache { files_cache: catalogue, is_exact: false, obsolete }))
    });
    rated.max_by_key(|(rank, _)| *rank).map(|(_, predecessor)| predecessor)
}

fn contains_source(catalogue: &FilesCache, source: &Path) -> bool {
    let Some((parent, name)) = source.parent().zip(source.file_name()) else { return true };
    let directory = catalogue.directory(parent.as_os_str().as_bytes());
    directory.is_some_and(|directory| directory.entries().any(|entry| entry.name == name.as_bytes()))
}
