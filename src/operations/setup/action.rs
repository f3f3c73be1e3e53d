//! The steps of a setup, as data. `steps` finds and runs them.

use std::ffi::OsString;
use std::path::PathBuf;

use zeroize::Zeroizing;

/// The file that opens the repository on this machine.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LocalKeyFile {
    Identity(PathBuf),
    Passphrase(PathBuf),
}

impl LocalKeyFile {
    pub(crate) fn path(&self) -> &PathBuf {
        match self {
            LocalKeyFile::Identity(path) | LocalKeyFile::Passphrase(path) => path,
        }
    }
}

#[derive(Clone)]
pub(crate) struct SetupStep {
    /// The action, phrased to follow "cannot" in error messages.
    pub description: String,
    pub action: SetupAction,
}

#[derive(Clone)]
pub(crate) enum SetupAction {
    /// Creates an age identity in this file.
    CreateKey(PathBuf),
    /// Creates a repository at this URL, with the given key or else the configured key.
    InitRepository(String, Option<LocalKeyFile>),
    /// Gives this machine a key for these repositories, which exist.
    AddKey(LocalKeyFile, Vec<String>),
    /// Imports restic's repository at this address, which has this password.
    Import(String, Zeroizing<Vec<u8>>),
    Schedule,
    /// Runs the scheduled backups in the scheduler's environment.
    TestSchedule,
    /// Sends a test message.
    TestNotification,
    WriteFiles(Vec<(PathBuf, String)>),
    /// Makes the PostgreSQL servers of this job archive their WAL.
    EnableArchiving(String),
    /// Runs this machine's first backup of a job.
    Backup(String),
    /// Runs this command, with the kit's passphrase as input.
    CreateKit(Vec<OsString>),
    /// Restores some files, and compares them with their sources.
    TestRestore,
}
