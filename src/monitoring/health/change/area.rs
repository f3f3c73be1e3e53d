//! The result of a comparison: how many files of a folder were lost, and in which way.

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct FileTally {
    pub files: u64,
    pub bytes: u64,
}

impl FileTally {
    fn plus(self, other: Self) -> Self {
        Self { files: self.files + other.files, bytes: self.bytes.saturating_add(other.bytes) }
    }

    pub(crate) fn add(&mut self, bytes: u64) {
        *self = self.plus(Self { files: 1, bytes });
    }
}

/// The changes in one area: a source, or a directory that is evaluated separately. Replaceable files are counted only
/// in `encrypted`.
#[derive(Clone, Debug, Default)]
pub(crate) struct AreaChanges {
    pub path: Vec<u8>,
    /// True if a symlink has replaced the directory, so that backups no longer reach its files.
    pub is_link: bool,
    /// Zero until `Comparison::count_before`.
    pub previous: FileTally,
    pub encrypted: FileTally,
    /// Emptied, zeroed or made unreadable in another way.
    pub overwritten: FileTally,
    pub deleted: FileTally,
    /// How many of the deleted files had high-entropy contents.
    pub deleted_high_entropy: u64,
    pub added: FileTally,
}

impl AreaChanges {
    pub(crate) fn add_nested(&mut self, inner: &Self) {
        self.previous = self.previous.plus(inner.previous);
        self.encrypted = self.encrypted.plus(inner.encrypted);
        self.overwritten = self.overwritten.plus(inner.overwritten);
        self.deleted = self.deleted.plus(inner.deleted);
        self.deleted_high_entropy += inner.deleted_high_entropy;
        self.added = self.added.plus(inner.added);
    }
}
