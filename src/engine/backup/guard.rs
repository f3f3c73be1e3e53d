//! A hook around file reading, so that a freeze does not have to last until all packs are stored.

use std::collections::HashSet;

/// Called before the first file is read and after the last, even if the backup fails.
pub trait QuiesceHook: Send {
    /// Called before the first file. An error ends the backup.
    fn quiesce(&mut self) -> Result<(), String>;

    /// Called after the last file. Returns a warning if the files may not all be from the same moment; an
    /// error means that the machine may still be frozen, and must reach the user.
    fn resume(&mut self) -> Result<Option<String>, String>;

    /// The inodes of the files that the paused writers have mapped for writing. Their timestamps may miss changes.
    fn mapped_inodes(&self) -> HashSet<u64> {
        HashSet::new()
    }
}
