//! The steps of a setup, as data. `steps` finds and runs them.

use std::ffi::OsString;
use std::path::PathBuf;

use zeroize::Zeroizing;

/// The file that opens the repository on this machine.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum OwnKey {
    Identity(PathBuf),
    Passphrase(PathBuf),
}

impl OwnKey {
    pub fn path(&self) -> &PathBuf {
        match self {
            OwnKey::Identity(path) | OwnKey::Passphrase(path) => path,
        }
    }
}

#[derive(Clone)]
pub struct Step {
    /// The action, phrased to follow "cannot" in error messages.
    pub what: String,
    pub work: Work,
}

#[derive(Clone)]
pub enum Work {
    /// Creates an age identity in this file.
    Key(PathBuf),
    /// Creates a repository at this URL, with the given key or else the configured key.
    Repository(String, Option<OwnKey>),
    /// Gives this machine a key for these repositories, which exist.
    NewKey(OwnKey, Vec<String>),
    /// Imports restic's repository at this address, which has this password.
    Import(String, Zeroizing<Vec<u8>>),
    Schedule,
    /// Runs the scheduled backups in the scheduler's environment.
    Trial,
    /// Sends a test message.
    Message,
    Files(Vec<(PathBuf, String)>),
    /// Makes the PostgreSQL servers of this job archive their WAL.
    Archive(String),
    /// Makes this machine's first backup of a job.
    Backup(String),
    /// Runs this command, with the kit's passphrase as input.
    Kit(Vec<OsString>),
    /// Restores some files, and compares them with their sources.
    Compare,
}
