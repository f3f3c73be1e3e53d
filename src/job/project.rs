//! Adds the files, volumes and bind mounts of a job's compose project to its backup.

use std::path::PathBuf;

use crate::backup::options::{BackupOptions, Source};
use crate::job::error::JobError;
use crate::job::spec::ProjectSpec;
use crate::restore::options::literal_pattern;
use crate::system::container::compose::Project;
use crate::system::container::record::ProjectContributor;

/// Returns what records the project in the snapshot.
pub(super) fn add(spec: &ProjectSpec, options: &mut BackupOptions) -> Result<ProjectContributor, JobError> {
    let project = Project::find(&spec.name).map_err(JobError::Project)?;
    let contributor = project.survey(&spec.dumped).map_err(JobError::Project)?;
    let mut added = contributor.record.paths.clone();
    let dumped: Vec<&PathBuf> = contributor.record.dumped.iter().map(|(_, data)| &data.path).collect();
    let mut paths = if let Source::Paths(paths) = &options.source { paths.clone() } else { Vec::new() };
    added.retain(|path| !dumped.contains(&path) && !paths.contains(path));
    paths.extend(added);
    let is_below = |data: &&PathBuf| paths.iter().any(|path| data.starts_with(path));
    options.filter.exclude.extend(dumped.into_iter().filter(is_below).map(literal_pattern));
    options.source = if paths.is_empty() { Source::Attachments } else { Source::Paths(paths) };
    Ok(contributor)
}
