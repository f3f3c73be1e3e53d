//! Keys: the names of objects in a store, checked once and then trusted by every backend.
//!
//! The alphabet is valid in every file system and object store without quoting. No key can escape from a
//! directory, look like an option, or mean different things in different stores.

use std::fmt;

use crate::store::error::StoreError;
use crate::store::kind::{CopyOrder, ObjectKind};

/// Maximum key length in bytes (the S3 limit).
const KEY_MAX_BYTES: usize = 1024;
/// Maximum key segment length in bytes (the limit on Linux file systems).
const SEGMENT_MAX_BYTES: usize = 255;
/// No key may start with this segment: backends keep unfinished writes there.
pub const RESERVED_SEGMENT: &str = "tmp";

/// The name of an object: segments of `[A-Za-z0-9._@:+-]`, joined by `/`.
///
/// No segment is empty, `.` or `..`, or longer than 255 bytes; the first is never `tmp`; the whole key is at
/// most 1024 bytes. No key may be a path prefix of another (`a` and `a/b`): directories cannot hold both.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ObjectKey(String);

impl ObjectKey {
    pub fn new(name: impl Into<String>) -> Result<Self, StoreError> {
        let name = name.into();
        match validation_error(&name) {
            None => Ok(Self(name)),
            Some(why) => Err(StoreError::InvalidKey { key: shortened(&name), why }),
        }
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub fn kind(&self) -> ObjectKind {
        ObjectKind::of(&self.0)
    }

    /// Whether this names an object or a folder of a repository.
    pub(crate) fn is_in_repository(&self) -> bool {
        ObjectKind::is_top_level_name(self.0.split('/').next().unwrap_or_default())
    }

    /// Whether several hosts may try to create this key, so that one of them has to win.
    pub(crate) fn is_contested(&self) -> bool {
        self.kind().properties().is_contested
    }

    /// When this object is copied. The lists of an epoch record, whose names have a hyphen, come before it.
    pub(crate) fn copy_order(&self) -> CopyOrder {
        let is_list = self.kind() == ObjectKind::Epoch && self.as_str().contains('-');
        if is_list { CopyOrder::Index } else { self.kind().properties().copy_order }
    }

    /// True for metadata files that file managers and NAS devices create, such as `.DS_Store`. Listings omit them.
    pub(crate) fn is_junk(&self) -> bool {
        let (folder, name) = self.split();
        is_junk_file(name) || folder.split('/').any(is_junk_folder)
    }

    /// Splits at the last `/` into folder and name. The folder is empty for a top-level key.
    pub fn split(&self) -> (&str, &str) {
        self.0.rsplit_once('/').unwrap_or(("", &self.0))
    }
}

impl fmt::Display for ObjectKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for ObjectKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Key({})", self.0)
    }
}

/// True for a file or folder that a file manager, a NAS or a network file system leaves behind.
pub fn is_junk_file(name: &str) -> bool {
    let windows_names =
        ["Thumbs.db", "Thumbs.db:encryptable", "ehthumbs.db", "ehthumbs_vista.db", "desktop.ini"];
    is_junk_folder(name) || windows_names.iter().any(|known| name.eq_ignore_ascii_case(known))
}

/// Like [`is_junk_file`], but excludes names that could be host names.
pub(crate) fn is_junk_folder(name: &str) -> bool {
    const NAMES: &str = ".DS_Store .AppleDouble .AppleDB .AppleDesktop .localized .fseventsd .Spotlight-V100 \
        .TemporaryItems .DocumentRevisions-V100 .VolumeIcon.icns .apdisk .metadata_never_index __MACOSX \
        .directory .hidden .stfolder .stignore .dropbox @eaDir @Recycle @Recently-Snapshot";
    let prefixes = ["._", ".Trash", ".@__", ".nfs", ".fuse_hidden", ".smbdelete"];
    name.starts_with(['.', '@', '_'])
        && (NAMES.split(' ').any(|known| name == known) || prefixes.iter().any(|one| name.starts_with(one)))
}

/// Checks the argument of `list`: empty, or a key followed by `/`.
pub fn check_prefix(prefix: &str) -> Result<(), StoreError> {
    let why = match prefix.strip_suffix('/') {
        None if prefix.is_empty() => None,
        None => Some("a prefix must end in '/'"),
        Some(path) => validation_error(path),
    };
    match why {
        None => Ok(()),
        Some(why) => Err(StoreError::InvalidKey { key: shortened(prefix), why }),
    }
}

/// The reason why `name` cannot be a key, if there is one.
fn validation_error(name: &str) -> Option<&'static str> {
    if name.len() > KEY_MAX_BYTES {
        return Some("it is longer than 1024 bytes");
    }
    if name.split('/').next() == Some(RESERVED_SEGMENT) {
        return Some("'tmp' is reserved for unfinished writes");
    }
    name.split('/').find_map(segment_error)
}

fn segment_error(segment: &str) -> Option<&'static str> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._@:+-".contains(&byte);
    match segment {
        "" => Some("it has an empty segment"),
        "." | ".." => Some("it has a '.' or '..' segment"),
        _ if segment.len() > SEGMENT_MAX_BYTES => Some("a segment is longer than 255 bytes"),
        _ if !segment.bytes().all(is_allowed) => Some("it may contain only A-Z a-z 0-9 . _ @ : + - and /"),
        _ => None,
    }
}

/// At most the first 80 characters, escaped for a message.
fn shortened(name: &str) -> String {
    name.chars().take(80).flat_map(char::escape_default).collect()
}

#[cfg(test)]
mod tests {
    use super::{ObjectKey, check_prefix};

    #[test]
    fn keys_of_the_format_are_accepted() {
        let long = format!("snapshots/{}/0123", "h".repeat(255));
        for name in ["config", "packs/0f/0f12", "keys/a@b:c+d-e_f.age", "gc/state", "x/tmp", "tmpx", &long] {
            assert_eq!(ObjectKey::new(name).unwrap().as_str(), name);
        }
    }

    #[test]
    fn names_that_could_climb_hide_or_differ_are_refused() {
        let long = "a/".repeat(512) + "a";
        let segment = "s".repeat(256);
        let wrong = [
            "", "/", "/a", "a/", "a//b", ".", "..", "a/../b", "./a", "a b", "a\0b", "a\\b", "ä", "a\n",
            "tmp", "tmp/x", "a*", "~a", &long, &segment,
        ];
        for name in wrong {
            assert!(ObjectKey::new(name).is_err(), "{name:?}");
        }
    }

    #[test]
    fn a_prefix_is_empty_or_a_key_and_a_slash() {
        for right in ["", "packs/", "snapshots/host/"] {
            assert!(check_prefix(right).is_ok(), "{right:?}");
        }
        for wrong in ["packs", "/", "../", "a//", "tmp/"] {
            assert!(check_prefix(wrong).is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn a_key_splits_into_its_folder_and_its_leaf() {
        assert_eq!(ObjectKey::new("a/b/c").unwrap().split(), ("a/b", "c"));
        assert_eq!(ObjectKey::new("config").unwrap().split(), ("", "config"));
    }
}
