//! A job's resolved settings, with flags and variables already applied.

use std::path::PathBuf;
use std::time::Duration;

use config::database::DatabaseSettings;
use engine::backup::options::BackupOptions;
use engine::maintain::lock::windows::Windows;
use engine::repo::open::{LocalPaths, Repository};
use engine::repo::snapshot::engine::Engine;
use machine::capture;
use machine::capture::contribute::BootWishes;
use machine::container::contribute::ProjectContributor;
use machine::freeze::FreezeSpec;
use machine::volume::Method;

use crate::backup::dumps::Dump;

/// What goes into the snapshot.
pub struct Work {
    pub options: BackupOptions,
    pub project: Option<ProjectSpec>,
    /// The discovered details of that project, once its paths are among the sources.
    pub project_record: Option<ProjectContributor>,
    pub dumps: Vec<Dump>,
    /// How the system's state is captured, if it is.
    pub system: Option<capture::Options>,
    pub boot: BootWishes,
    pub freeze: Option<FreezeSpec>,
    /// How a snapshot of the file system is made, from which the files are then read.
    pub volumes: Option<Method>,
    /// The engine and the host of each dump that any job of this machine makes.
    pub all_dumps: Vec<(Engine, Option<String>)>,
}

/// A compose project.
#[derive(Clone, Debug)]
pub struct ProjectSpec {
    pub name: String,
    /// The job's databases, in the project or not.
    pub databases: Vec<DatabaseSettings>,
    /// The longest pause, if the project is paused.
    pub pause: Option<Duration>,
    /// The file that resumes it.
    pub script: PathBuf,
    /// Holds the path of the compose file that the job has last saved.
    pub known_file: PathBuf,
}

/// Where the snapshot goes.
#[derive(Clone, Debug)]
pub struct Destination {
    pub repository: Repository,
    /// Its name in this machine's records.
    pub title: String,
    pub windows: Windows,
    pub local: LocalPaths,
}
