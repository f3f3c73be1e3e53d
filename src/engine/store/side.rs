//! Sidecars: repair data for an object, stored at `parity/` followed by the object's key.
//!
//! A sidecar holds a spare copy of its object, or Reed-Solomon shards. It covers the ciphertext, so no key is needed to
//! make or apply one. The client writes it after its object and deletes it after its object, so that no caller can
//! forget to. If a store refuses it, the object is still written, with a warning.
//!
//! Any writer can plant a sidecar. Repaired bytes are therefore as untrusted as all others from a store.

mod code;
pub mod file;
pub mod layout;
pub mod patch;
mod read;
pub mod share;
mod transform;
pub mod watch;
mod write;

use crate::base::limits::META_PACK_DIGIT;
use crate::store::key::Key;
use crate::store::kind::{ObjectKind, Side};

pub const PREFIX: &str = ObjectKind::Parity.prefix();
/// What to do about a store that denies sidecars.
pub const REFUSAL_ADVICE: &str = "update Lifeboat on the server, or renew the bucket's policy with `lifeboat \
    store policy`; then run `lifeboat repair`";

/// The key of the sidecar of `object`; `None` if its kind has none.
pub fn key_of(object: &Key) -> Option<Key> {
    object.kind().traits().side.and_then(|_| Key::new(format!("{PREFIX}{object}")).ok())
}

/// The object that the sidecar `key` belongs to; `None` if `key` is not a sidecar.
pub fn object_of(key: &Key) -> Option<Key> {
    Key::new(key.as_str().strip_prefix(PREFIX)?).ok().filter(|object| object.kind().traits().side.is_some())
}

/// What the sidecar of `object` should hold. The name of a pack shows whether it has trees.
pub fn side_for(object: &Key) -> Option<Side> {
    let has_trees = object.kind() == ObjectKind::Pack && object.split().1.starts_with(META_PACK_DIGIT);
    if has_trees { Some(Side::Spare) } else { object.kind().traits().side }
}

#[cfg(test)]
mod tests;
