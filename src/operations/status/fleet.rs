//! The configuration's input to the host list: which repositories this machine watches, and its policies for other
//! hosts.

use std::collections::BTreeSet;

use config::model::{JobSettings, Settings};
use context::exit::Failure;
use context::{Context, RepositoryChoice};
use engine::store::location;
use monitoring::health::host_list::FleetPolicy;
use monitoring::health::objectives::Objectives;

/// Whether `choice` is the configured repository `name`, however it was named. Without a name, any is.
pub(crate) fn is_same_repository(settings: &Settings, name: Option<&str>, choice: &RepositoryChoice) -> bool {
    let Some(repository) = name.and_then(|name| settings.repository.get(name)) else { return true };
    choice.name.as_deref() == name
        || repository.url == choice.url
        || location::is_same(&repository.url, &choice.url)
}

/// The title that records use for the configured repository `name`. An option or variable changes the title only if it
/// names the same location.
pub(crate) fn title_of(context: &Context, name: Option<&str>) -> Result<String, Failure> {
    let job = JobSettings { repository: name.map(str::to_owned), ..JobSettings::default() };
    let settings = context.settings()?;
    // If no repository can be chosen, the commands that use it report that.
    let chosen =
        context.repository(Some(&job)).ok().filter(|choice| is_same_repository(settings, name, choice));
    Ok(chosen.map(|choice| choice.title()).or(job.repository).unwrap_or_default())
}

/// The `retention_hosts` of jobs, and the tables `[fleet.NAME]`.
pub fn policies(context: &Context) -> Result<Vec<FleetPolicy>, Failure> {
    let settings = context.settings()?;
    let without_wildcard =
        |names: &[String]| if names.iter().any(|name| name == "*") { Vec::new() } else { names.to_vec() };
    let mut policies = Vec::new();
    for (name, job) in settings.job.iter().filter(|(_, job)| !job.retention_hosts.is_empty()) {
        policies.push(FleetPolicy {
            name: name.clone(),
            repository: title_of(context, settings.repository_of(job))?,
            hosts: without_wildcard(&job.retention_hosts),
            jobs: vec![name.clone()],
            has_retention: !job.retention.policy().is_empty(),
            objectives: Objectives::default(),
            is_fleet: false,
        });
    }
    for (name, fleet) in &settings.fleet {
        policies.push(FleetPolicy {
            name: name.clone(),
            repository: title_of(context, settings.repository_of_fleet(fleet))?,
            hosts: without_wildcard(&fleet.hosts),
            jobs: without_wildcard(&fleet.jobs),
            has_retention: !fleet.retention.policy().is_empty(),
            objectives: fleet.objectives.clone(),
            is_fleet: true,
        });
    }
    Ok(policies)
}

/// The titles of the repositories that `watch` queries: those of jobs and fleets, and the default one. Others hold
/// copies, and may be offline.
pub(crate) fn watched_repositories(context: &Context) -> Result<Vec<String>, Failure> {
    let (settings, default_job) = (context.settings()?, JobSettings::default());
    let job_repositories = settings.job.values().chain([&default_job]).map(|job| settings.repository_of(job));
    let names =
        job_repositories.chain(settings.fleet.values().map(|fleet| settings.repository_of_fleet(fleet)));
    let mut titles = BTreeSet::new();
    for name in names.filter(|name| name.is_some() || settings.repository.is_empty()) {
        titles.insert(title_of(context, name)?);
    }
    Ok(titles.into_iter().filter(|title| !title.is_empty()).collect())
}
