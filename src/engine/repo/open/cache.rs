//! Small files in the cache directory of a repository, each with a hash of its contents.

use std::io::Write as _;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::base::error_kind::chain;
use crate::base::monitor::LocalDir;
use crate::repo::open::Repository;
use crate::sys::file::{atomic_replace, create_private_dir, read_bounded};

const CACHE_MAX_BYTES: u64 = 1 << 30;

/// The contents of the cache file `name`; empty if it is missing or has changed.
pub(crate) fn read_cache_file<T: DeserializeOwned + Default>(repository: &Repository, name: &str) -> T {
    let bytes = read_bounded(&repository.cache_dir().join(name), CACHE_MAX_BYTES).unwrap_or_default();
    let parts = bytes.split_at_checked(blake3::OUT_LEN);
    let intact = parts.filter(|(hash, json)| blake3::hash(json).as_bytes() == *hash);
    intact.and_then(|(_, json)| serde_json::from_slice(json).ok()).unwrap_or_default()
}

/// Writes the cache file `name`. A failure only costs requests next time.
pub(crate) fn write_cache_file(repository: &Repository, name: &str, value: &impl Serialize) {
    // These types can always be serialised.
    let json = serde_json::to_vec(value).unwrap_or_default();
    let directory = repository.cache_dir();
    let written = create_private_dir(&directory).and_then(|()| {
        atomic_replace(&directory.join(name), |file| {
            file.write_all(blake3::hash(&json).as_bytes())?;
            file.write_all(&json)
        })
    });
    if let Err(error) = written {
        repository.monitor().report_unusable_dir(LocalDir::Cache, &chain(&error));
    }
}
