//! Distinguishes an edit of a file from its destruction, by its name, size and content class before and after.

use engine::sources::catalogue::EntryRecord;
use engine::sources::texture::Texture;

use crate::health::change::names::{is_archive, is_ciphertext, is_document};

/// A file that shrinks by more than this factor counts as overwritten.
const SHRUNK_TIMES: u64 = 1000;
/// Ransomware adds no more than this to a file, for its key.
const TRAILER_MAX_BYTES: u64 = 4096;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    Deleted,
    Encrypted,
    Overwritten,
    /// Holds the hash of the new contents.
    Edited(u64),
}

impl Fate {
    /// Classifies the replacement of `was` by `is`, which has the same name, possibly with a suffix; `None` for an
    /// ordinary edit. The flag says that size and modification time are unchanged.
    pub fn of_replaced(was: &EntryRecord<'_>, is: &EntryRecord<'_>, is_hidden: bool) -> Option<Self> {
        let (is_renamed, bytes) = (is.name != was.name, was.key.size());
        let is_overwritten = match (was.key.texture, is.key.texture) {
            (_, Texture::Noise) if !is_noise_by_nature(was) || is_hidden || is_renamed => {
                return Some(Fate::Encrypted);
            }
            (Texture::Readable, Texture::Binary) => true,
            // Databases empty their files.
            (old, Texture::Blank) => old != Texture::Binary || is_document(was.name),
            // If ransomware leaves the header of an image intact, only its new suffix and its size show the attack.
            _ if is_renamed => {
                is_document(was.name)
                    && !is_document(is.name)
                    && !is_archive(is.name)
                    && is.key.size().checked_sub(bytes).is_some_and(|more| more <= TRAILER_MAX_BYTES)
            }
            (old, _) => old == Texture::Readable && is.key.size() < bytes / SHRUNK_TIMES,
        };
        is_overwritten.then_some(Fate::Overwritten)
    }
}

/// Whether `file` is one that its owner keeps encrypted.
pub fn is_noise_by_nature(file: &EntryRecord<'_>) -> bool {
    !is_document(file.name)
        && (file.key.texture == Texture::Noise
            || file.key.texture == Texture::Unknown && is_ciphertext(file.name))
}
