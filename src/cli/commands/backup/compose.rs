//! Adds the files, volumes and bind mounts of a job's compose project to its backup.

use std::path::PathBuf;

use crate::backup::options::{BackupOptions, Source};
use crate::base::error_kind::ErrorKind;
use crate::cli::exit::Failure;
use crate::cli::settings::model::JobSettings;
use crate::repo::tree::live_servers::Family;
use crate::restore::options::literal_pattern;
use crate::system::container::compose::Project;

pub fn add_project(job: &JobSettings, options: &mut BackupOptions) -> Result<(), Failure> {
    let Some(name) = &job.compose else { return Ok(()) };
    let project = Project::find(name).map_err(|error| {
        Failure::of(ErrorKind::Failed, &error)
            .hint("`compose` needs the project's containers; `docker compose create` makes them")
    })?;
    // The files of a server are left out only if the dump has all that is in them.
    let whole = job
        .database
        .iter()
        .filter(|one| one.databases.is_empty() && one.exclude.is_empty() && one.host.is_none());
    let dumped: Vec<_> = whole
        .filter_map(|one| project.data_of(one.container.as_ref()?, Family::of_engine(&one.engine)?))
        .collect();
    let mut paths = if let Source::Paths(paths) = &options.source { paths.clone() } else { Vec::new() };
    paths.extend(
        project.paths().into_iter().filter(|path| !dumped.contains(path) && !job.sources.contains(path)),
    );
    let is_below = |data: &&PathBuf| paths.iter().any(|path| data.starts_with(path));
    options.filter.exclude.extend(dumped.iter().filter(is_below).map(literal_pattern));
    options.source = if paths.is_empty() { Source::Attachments } else { Source::Paths(paths) };
    Ok(())
}
