//! The options of a backup, as data.

use std::ffi::OsString;
use std::path::PathBuf;

use crate::base::time::Timestamp;
use crate::filter::FilterOptions;
use crate::sources::files_cache::IgnoredMetadata;

#[derive(Clone, Debug)]
pub enum BackupSource {
    Paths(Vec<PathBuf>),
    /// Standard input, stored as one file.
    Stdin {
        name: String,
    },
    /// The output of a program, stored as one file; if the program fails, so does the backup.
    Command {
        name: String,
        program: OsString,
        arguments: Vec<OsString>,
    },
    /// Only attachments, such as databases.
    Attachments,
}

impl BackupSource {
    /// Whether the source can be read again.
    pub(crate) fn can_be_repeated(&self) -> bool {
        !matches!(self, BackupSource::Stdin { .. })
    }
}

#[derive(Clone, Debug)]
pub struct BackupOptions {
    pub source: BackupSource,
    pub filter: FilterOptions,
    pub host: String,
    pub user: Option<String>,
    pub job: Option<String>,
    pub tags: Vec<String>,
    /// The names of the disks that take turns with the repository's.
    pub other_disks: Vec<String>,
    /// Overrides the snapshot's time, which defaults to now.
    pub time: Option<Timestamp>,
    /// Read every file, even if the files cache says that it is unchanged.
    pub force: bool,
    /// Metadata to ignore when looking for changes.
    pub ignored_metadata: IgnoredMetadata,
    pub with_atime: bool,
    /// zstd level; 0 is the default.
    pub compression_level: i32,
    /// Accept an empty stream. By default that is an error, because a valid dump is never empty.
    pub allow_empty: bool,
    /// Threads that read and compress; 0 means one per CPU.
    pub threads: usize,
    /// The program's version, for the snapshot's record.
    pub tool_version: String,
}

impl BackupOptions {
    /// The options that affect the contents of trees. Changing them invalidates the files cache.
    pub(crate) fn fingerprint(&self) -> String {
        format!("atime={}", self.with_atime)
    }
}
