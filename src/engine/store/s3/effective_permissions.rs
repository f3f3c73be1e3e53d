//! What an access key can do to stored data, found by probing: a server may accept a policy and ignore parts of it.
//!
//! The test object is the sidecar of a pack that does not exist. Each role has the same permissions on it as on a pack,
//! nothing reads it, and `prune` deletes it if this key cannot.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::s3::S3Store;
use crate::store::s3::features::is_refusal;
use crate::store::vault::{LockMode, VersionId};
use crate::store::{StoreFuture, sidecar};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EffectivePermissions {
    pub replaces: bool,
    pub deletes: bool,
    /// Whether the original contents are permanently lost: the bucket keeps no versions, or this key has deleted that
    /// one.
    pub destroys: bool,
}

/// Whether the server allowed a request. Errors other than refusals are inconclusive, and are returned.
fn was_allowed(result: Result<(), StoreError>) -> Result<bool, StoreError> {
    result.map(|()| true).or_else(|error| if is_refusal(&error) { Ok(false) } else { Err(error) })
}

impl S3Store {
    /// Writes an object, locked for a minute in the mode `lock`, and tries to overwrite and delete it. `pack` is an
    /// unused name.
    pub fn probe_permissions<'a>(
        &'a self,
        pack: &'a str,
        lock: Option<LockMode>,
    ) -> StoreFuture<'a, EffectivePermissions> {
        Box::pin(async move {
            let key = &ObjectKey::new(format!(
                "{}{}{}/{pack}",
                sidecar::PREFIX,
                ObjectKind::Pack.prefix(),
                &pack[..2]
            ))?;
            let id = match lock {
                Some(mode) => Some(self.put_locked(key, mode).await?.0),
                None => self
                    .put_sample(key, None, None)
                    .await?
                    .version_id
                    .filter(|id| id != "null")
                    .map(VersionId),
            };
            let replaces = was_allowed(self.write(key, Bytes::from_static(b"replaced"), false).await)?;
            let deletes = was_allowed(self.delete_object(key).await)?;
            let destroys = match &id {
                Some(id) => {
                    was_allowed(self.delete_object_version(key, id, false).await)?
                        || was_allowed(self.delete_object_version(key, id, true).await)?
                }
                None => replaces || deletes,
            };
            Ok(EffectivePermissions { replaces, deletes, destroys })
        })
    }
}
