//! Sidecars: repair data for an object, stored at `parity/` followed by the object's key.
//!
//! A sidecar holds a spare copy of its object, or Reed-Solomon shards. It covers the ciphertext, so no key is needed to
//! make or apply one. The client writes it after its object and deletes it after its object, so that no caller can
//! forget to. If a store refuses it, the object is still written, with a warning.
//!
//! Any writer can plant a sidecar. Repaired bytes are therefore as untrusted as all others from a store.

pub mod file;
pub mod layout;
pub(crate) mod patch;
pub mod ratio;
mod read;
mod reed_solomon;
pub mod tracker;
mod transform;
mod write;

use crate::base::limits::META_PACK_DIGIT;
use crate::store::key::ObjectKey;
use crate::store::kind::{ObjectKind, SidecarKind};

pub const PREFIX: &str = ObjectKind::Parity.prefix();
/// What to do about a store that denies sidecars.
pub const REFUSAL_HINT: &str = "update Lifeboat on the server, or regenerate the bucket's policy with `lifeboat \
    store policy`; then run `lifeboat repair`";

/// The key of the sidecar of `object`; `None` if its kind has none.
pub(crate) fn key_of(object: &ObjectKey) -> Option<ObjectKey> {
    object.kind().properties().sidecar.and_then(|_| ObjectKey::new(format!("{PREFIX}{object}")).ok())
}

/// The object that the sidecar `key` belongs to; `None` if `key` is not a sidecar.
pub(crate) fn object_of(key: &ObjectKey) -> Option<ObjectKey> {
    ObjectKey::new(key.as_str().strip_prefix(PREFIX)?)
        .ok()
        .filter(|object| object.kind().properties().sidecar.is_some())
}

/// What the sidecar of `object` should hold. The name of a pack shows whether it has trees.
pub(crate) fn kind_for(object: &ObjectKey) -> Option<SidecarKind> {
    let has_trees = object.kind() == ObjectKind::Pack && object.split().1.starts_with(META_PACK_DIGIT);
    if has_trees { Some(SidecarKind::Spare) } else { object.kind().properties().sidecar }
}

#[cfg(test)]
mod tests;
