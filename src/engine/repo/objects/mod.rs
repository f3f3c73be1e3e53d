//! What objects of several kinds share: signed records, redundant copies, copies on replicas, and deletion.

pub mod aside;
pub mod copies;
pub(super) mod delete;
pub mod evidence;
pub mod leftovers;
pub mod noted;
pub mod record;
pub mod spare;
