//! Keeps what `repair` replaces or removes, below `aside/`.
//!
//! An object that looks damaged may be nearly intact, or somebody else's. Nothing reads `aside/`, and no
//! version of `check` or `prune` touches it: a person deletes it. Where the store refuses the copy, it goes
//! to this machine's state directory.

use bytes::Bytes;

use crate::base::limits;
use crate::repo::layout::ASIDE_PREFIX;
use crate::repo::open::Repository;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::sys::file::{atomic_write, create_private_dir};

/// Copies the object `key` aside, and returns where to. `None` if there is nothing that can be read.
pub fn keep(repository: &Repository, key: &Key) -> Result<Option<String>, StoreError> {
    match repository.client().get_bounded(key, limits::PACK_MAX_BYTES) {
        Ok(body) => keep_body(repository, key, &body).map(Some),
        // These bytes exist, so they must not be overwritten.
        Err(error) if error.is_withheld() || matches!(error, StoreError::TooLarge { .. }) => Err(error),
        Err(error) if error.is_of_one_object() => Ok(None),
        Err(error) => Err(error),
    }
}

/// Keeps `body`, which was stored as `key`, and returns where. The same body is kept only once.
pub fn keep_body(repository: &Repository, key: &Key, body: &Bytes) -> Result<String, StoreError> {
    let name = Key::new(format!("{ASIDE_PREFIX}{key}.{}", &blake3::hash(body).to_hex()[..16]))?;
    match repository.client().create(&name, body.clone()) {
        Ok(()) | Err(StoreError::AlreadyExists { .. }) => Ok(name.to_string()),
        Err(error @ (StoreError::Denied { .. } | StoreError::Full { .. })) => {
            let (folder, leaf) = name.split();
            let folder = repository.state_dir().join(folder);
            let path = folder.join(leaf);
            create_private_dir(&folder).and_then(|()| atomic_write(&path, body)).map_err(|_| error)?;
            Ok(path.display().to_string())
        }
        Err(error) => Err(error),
    }
}
