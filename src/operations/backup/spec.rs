//! A job's resolved settings, with flags and variables already applied.

use std::path::PathBuf;
use std::time::Duration;

use config::database::DatabaseSettings;
use engine::backup::options::BackupOptions;
use engine::maintain::lock::windows::LockWindows;
use engine::repo::open::{LocalPaths, Repository};
use engine::repo::snapshot::engine::DatabaseEngine;
use machine::capture;
use machine::capture::contribute::BootTestSpec;
use machine::container::compose::ProjectName;
use machine::container::contribute::ProjectContributor;
use machine::freeze::FreezeSpec;
use machine::volume::SnapshotMethod;

use crate::backup::dumps::JobDump;

/// What goes into the snapshot.
pub(crate) struct BackupSpec {
    pub options: BackupOptions,
    pub project: Option<ProjectSpec>,
    /// The discovered details of that project, once its paths are among the sources.
    pub project_record: Option<ProjectContributor>,
    pub dumps: Vec<JobDump>,
    /// How the system's state is captured, if it is.
    pub system: Option<capture::CaptureOptions>,
    pub boot: BootTestSpec,
    pub freeze: Option<FreezeSpec>,
    /// How a snapshot of the file system is made, from which the files are then read.
    pub snapshot_method: Option<SnapshotMethod>,
    /// The engine and the host of each dump that any job of this machine makes.
    pub all_dumps: Vec<(DatabaseEngine, Option<String>)>,
}

/// A compose project, or a container.
#[derive(Clone, Debug)]
pub(crate) struct ProjectSpec {
    pub name: ProjectName,
    /// The job's databases, in the project or not.
    pub databases: Vec<DatabaseSettings>,
    /// The maximum pause, if the project is paused.
    pub pause: Option<Duration>,
    /// True if nothing would resume the project after this process's container was killed.
    pub could_stay_paused: bool,
    /// The script that resumes the project.
    pub script: PathBuf,
    /// Holds the path of the compose file that the job has last saved.
    pub compose_file_record: PathBuf,
    /// Holds the record that the job has last saved.
    pub last_record: PathBuf,
}

/// Where the snapshot goes.
#[derive(Clone, Debug)]
pub(crate) struct JobDestination {
    pub repository: Repository,
    /// Its name in this machine's records.
    pub title: String,
    pub lock_windows: LockWindows,
    pub local_paths: LocalPaths,
}
