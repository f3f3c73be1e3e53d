//! Distinguishes damage from the effects of concurrent backups and prunes.
//!
//! A pass reads the listing, the index, the records and the trees one after the other. If others change the repository
//! meanwhile, these are inconsistent. Real damage is found again by the next pass.

use std::collections::BTreeSet;

use crate::maintain::check::CheckContext;
use crate::maintain::check::error::CheckError;
use crate::store::ObjectMeta;
use crate::store::kind::ObjectKind;

const RETRIES_MAX: u32 = 5;

/// An order-independent digest of the names of all packs and segments.
pub(crate) fn listing_digest(listed: &[ObjectMeta]) -> [u8; 32] {
    let data = listed.iter().filter(|meta| matches!(meta.key.kind(), ObjectKind::Pack | ObjectKind::Segment));
    data.map(|meta| blake3::hash(meta.key.as_str().as_bytes()))
        .fold([0; 32], |sum, hash| std::array::from_fn(|at| sum[at] ^ hash.as_bytes()[at]))
}

/// Tracks the objects that looked damaged in earlier passes.
#[derive(Default)]
pub(crate) struct RaceDetector {
    seen: BTreeSet<String>,
    retries: u32,
}

impl RaceDetector {
    /// True if one of `damaged_objects` is new, and the repository's listing digest is no longer `contents`.
    pub(crate) fn needs_another_pass(
        &mut self,
        context: &CheckContext<'_>,
        contents: [u8; 32],
        damaged_objects: impl Iterator<Item = String>,
    ) -> Result<bool, CheckError> {
        let count_before = self.seen.len();
        self.seen.extend(damaged_objects);
        if self.seen.len() == count_before || self.retries == RETRIES_MAX {
            return Ok(false);
        }
        self.retries += 1;
        Ok(listing_digest(&context.repository.repository().client().list("")?) != contents)
    }
}
