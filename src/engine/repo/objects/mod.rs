//! Code shared by several kinds of object: signed records, redundant copies, copies on replicas, and deletion.

pub mod copies;
pub(super) mod delete;
pub mod evidence;
pub(crate) mod leftovers;
pub mod quarantine;
pub mod record;
pub mod seen_published;
pub mod spare;
