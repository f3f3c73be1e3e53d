//! Distinguishes an edit of a file from its destruction, by its name, size and content class before and after.

use engine::sources::content_class::ContentClass;
use engine::sources::files_cache::EntryRecord;

use crate::health::change::names::{is_archive, is_ciphertext, is_document};

/// A file that shrinks by more than this factor counts as overwritten.
const SHRINK_FACTOR: u64 = 1000;
/// Ransomware adds no more than this to a file, for its key.
const TRAILER_MAX_BYTES: u64 = 4096;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum FileChange {
    Deleted,
    Encrypted,
    Overwritten,
    /// Holds the hash of the new contents.
    Edited(u64),
}

impl FileChange {
    /// Classifies the replacement of `was` by `new`, which has the same name, possibly with a suffix; `None` for an
    /// ordinary edit. The flag says that size and modification time are unchanged.
    pub(crate) fn of_replaced(
        was: &EntryRecord<'_>,
        new: &EntryRecord<'_>,
        is_disguised: bool,
    ) -> Option<Self> {
        let (is_renamed, bytes) = (new.name != was.name, was.key.size());
        let is_overwritten = match (was.key.content_class, new.key.content_class) {
            (_, ContentClass::HighEntropy) if !is_normally_encrypted(was) || is_disguised || is_renamed => {
                return Some(FileChange::Encrypted);
            }
            (ContentClass::Readable, ContentClass::Binary) => true,
            // Databases empty their files.
            (old, ContentClass::Blank) => old != ContentClass::Binary || is_document(was.name),
            // If ransomware leaves the header of an image intact, only its new suffix and its size show the attack.
            _ if is_renamed => {
                is_document(was.name)
                    && !is_document(new.name)
                    && !is_archive(new.name)
                    && new.key.size().checked_sub(bytes).is_some_and(|more| more <= TRAILER_MAX_BYTES)
            }
            (old, _) => old == ContentClass::Readable && new.key.size() < bytes / SHRINK_FACTOR,
        };
        is_overwritten.then_some(FileChange::Overwritten)
    }
}

/// Whether `file` is one that its owner keeps encrypted.
pub(crate) fn is_normally_encrypted(file: &EntryRecord<'_>) -> bool {
    !is_document(file.name)
        && (file.key.content_class == ContentClass::HighEntropy
            || file.key.content_class == ContentClass::Unknown && is_ciphertext(file.name))
}
