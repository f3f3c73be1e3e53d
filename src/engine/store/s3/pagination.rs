//! Guards paginated listings against a hostile server that sends endless pages or oversized tokens.

use std::collections::HashSet;

use crate::store::ObjectMeta;

/// Maximum objects in one listing: a petabyte of packs.
const LIST_MAX_OBJECTS: usize = 1 << 24;
/// Maximum consecutive pages without a repository object.
const EMPTY_PAGES_MAX: usize = 1000;
/// Number of objects at which the first check for duplicates runs.
const FIRST_DEDUP_OBJECTS: usize = 1 << 14;
/// Maximum ETag length kept; a typical ETag is about 40 bytes.
pub(crate) const ETAG_MAX_BYTES: usize = 128;
pub(crate) const VERSION_ID_MAX_BYTES: usize = 1024;
/// Maximum continuation token length. The token goes into a URL, and the SDK panics above 64 KiB.
const MARKER_MAX_BYTES: usize = 8 << 10;

/// Whether a token from a server can be sent back in a request.
pub(crate) fn is_safe_token(text: &str, max_bytes: usize) -> bool {
    text.len() <= max_bytes && text.bytes().all(|byte| byte.is_ascii_graphic())
}

pub(crate) fn sort_and_dedup(objects: &mut Vec<ObjectMeta>) {
    objects.sort_by(|left, right| left.key.cmp(&right.key));
    objects.dedup_by(|left, right| left.key == right.key);
}

/// The pages of a listing so far, remembered because a hostile server could repeat them forever.
#[derive(Debug, Default)]
pub(crate) struct PaginationGuard {
    /// Hashes of the tokens, which may be of any length.
    seen_tokens: HashSet<[u8; 16]>,
    empty_pages: usize,
    object_count: usize,
    next_dedup: usize,
}

impl PaginationGuard {
    /// Whether it is time to remove duplicate objects.
    pub(crate) fn is_dedup_due(&self, object_count: usize) -> bool {
        object_count >= self.next_dedup.max(FIRST_DEDUP_OBJECTS)
    }

    /// Checks that the listing may continue with `token`. `object_count` is the count so far, with duplicates
    /// removed if `is_dedup_due` returned true.
    pub(crate) fn next_page(&mut self, token: Option<&str>, object_count: usize) -> Result<(), &'static str> {
        // A repeated or missing token would make the listing loop forever.
        let digest = token.map(|token| {
            let mut digest = [0; 16];
            digest.copy_from_slice(&blake3::hash(token.as_bytes()).as_bytes()[..16]);
            digest
        });
        let is_short = token.is_some_and(|token| token.len() <= MARKER_MAX_BYTES);
        if !(is_short && digest.is_some_and(|digest| self.seen_tokens.insert(digest))) {
            return Err("a listing that does not advance");
        }
        self.empty_pages = if object_count <= self.object_count { self.empty_pages + 1 } else { 0 };
        self.object_count = self.object_count.max(object_count);
        if self.empty_pages > EMPTY_PAGES_MAX || object_count > LIST_MAX_OBJECTS {
            return Err("a listing that never ends");
        }
        // Check for duplicates again once the count has doubled.
        if self.is_dedup_due(object_count) {
            self.next_dedup = object_count.saturating_mul(2);
        }
        Ok(())
    }
}
