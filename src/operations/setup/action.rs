//! The steps of a setup, as data. `steps` finds and runs them.

use std::ffi::OsString;
use std::path::PathBuf;

use zeroize::Zeroizing;

use crate::setup::change::ConfigChange;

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
    RemoveSchedule,
    /// Fills the empty first store of a repository from its mirrors.
    FillPrimary {
        repository: String,
        accepts_loss: bool,
    },
    /// Runs the scheduled backups in the scheduler's environment.
    TestSchedule,
    /// Sends a test message to each of these recipients.
    TestNotification(Vec<String>),
    /// Writes the first configuration.
    WriteConfig(Box<ConfigChange>),
    /// Changes the configuration, after moving the repository if the change has a destination.
    ChangeConfig {
        change: Box<ConfigChange>,
        accepts_loss: bool,
    },
    /// Copies a repository to one of its mirrors.
    FillMirror {
        repository: String,
        mirror: String,
    },
    WriteFiles(Vec<(PathBuf, String)>),
    /// Makes the PostgreSQL servers of this job archive their WAL.
    EnableArchiving(String),
    /// Puts their archivers into the private directories.
    RepairArchivers(String),
    /// Backs up a job that is new or has changed.
    Backup(String),
    /// Runs this command, with the kit's passphrase as input.
    CreateKit(Vec<OsString>),
    /// Restores some files, and compares them with their sources.
    TestRestore,
}
