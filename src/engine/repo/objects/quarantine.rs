//! Quarantines the objects that `repair` replaces or removes, below the prefix aside/.
//!
//! An object that looks damaged may be nearly intact, or belong to another program. Nothing reads the quarantine, and
//! only a purge deletes from it, the copies of deleted packs. If the store refuses the copy, it is saved in this
//! machine's state directory.

use bytes::Bytes;

use crate::base::limits;
use crate::repo::layout::QUARANTINE_PREFIX;
use crate::repo::open::Repository;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::sys::file::{atomic_write, create_private_dir};

/// Quarantines a copy of the object `key`, and returns its location; `None` if nothing can be read.
pub(crate) fn save(repository: &Repository, key: &ObjectKey) -> Result<Option<String>, StoreError> {
    match repository.client().get_bounded(key, limits::PACK_MAX_BYTES) {
        Ok(body) => save_body(repository, key, &body).map(Some),
        // These bytes exist, so they must not be overwritten.
        Err(error) if error.is_denied_or_cold() || matches!(error, StoreError::TooLarge { .. }) => Err(error),
        Err(error) if error.affects_one_object() => Ok(None),
        Err(error) => Err(error),
    }
}

/// Quarantines `body`, which was stored as `key`, and returns its location. Identical bodies are stored only once.
pub fn save_body(repository: &Repository, key: &ObjectKey, body: &Bytes) -> Result<String, StoreError> {
    let name = ObjectKey::new(format!("{QUARANTINE_PREFIX}{key}.{}", &blake3::hash(body).to_hex()[..16]))?;
    match repository.client().create(&name, body.clone()) {
        Ok(()) | Err(StoreError::AlreadyExists { .. }) => Ok(name.to_string()),
        Err(error @ (StoreError::Denied { .. } | StoreError::Full { .. })) => {
            let (prefix, file_name) = name.split();
            let dir = repository.state_dir().join(prefix);
            let path = dir.join(file_name);
            create_private_dir(&dir).and_then(|()| atomic_write(&path, body)).map_err(|_| error)?;
            Ok(path.display().to_string())
        }
        Err(error) => Err(error),
    }
}
