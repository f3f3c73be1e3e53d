//! The options of one backup, in addition to its job's settings.

use std::ffi::OsString;
use std::num::NonZeroUsize;
use std::path::PathBuf;

use config::excludes::ExcludeArgs;
use engine::base::time::Timestamp;

/// The options of `lifeboat backup`, whose help explains them.
#[derive(Debug, Default)]
pub struct BackupRequest {
    pub sources: Vec<OsString>,
    pub files_from: Vec<PathBuf>,
    pub all: bool,
    pub tag: Vec<String>,
    pub host: Option<String>,
    pub time: Option<Timestamp>,
    pub excludes: ExcludeArgs,
    pub reading: SourceReadOptions,
    pub stream: StreamOptions,
    pub system: bool,
    pub with_luks_headers: bool,
}

#[derive(Debug, Default)]
pub struct SourceReadOptions {
    pub force: bool,
    pub ignore_ctime: bool,
    pub ignore_inode: bool,
    pub with_atime: bool,
    pub compression: Option<i32>,
    pub read_concurrency: Option<NonZeroUsize>,
}

#[derive(Debug, Default)]
pub struct StreamOptions {
    pub stdin: bool,
    pub stdin_name: OsString,
    pub command: Option<OsString>,
    pub allow_empty: bool,
    pub program: Vec<OsString>,
}
