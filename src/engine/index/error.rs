//! Errors of the index.

use crate::base::ids::SegmentName;
use crate::index::segment::SegmentError;
use crate::store::error::StoreError;

/// The index cannot be read. A single damaged segment is not an error: see `Index::damaged_segments`.
#[derive(Debug, thiserror::Error)]
pub enum IndexError {
    #[error("the index cannot be read")]
    Store(#[source] StoreError),
}

/// A segment that could not be used.
#[derive(Debug)]
pub(crate) struct DamagedSegment {
    pub name: SegmentName,
    pub error: SegmentError,
}
