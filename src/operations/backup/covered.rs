//! Excludes live files that a dump or another job already backs up, for `exclude_covered`.
//!
//! The set is computed at each backup. So the files are backed up again if a project is down, its job has stopped
//! working, or a server is no longer dumped.

use std::path::{Path, PathBuf};

use config::model::{JobSettings, NamedJob};
use context::Context;
use context::exit::Failure;
use database::resident::unusable_files;
use database::running::servers;
use engine::repo::tree::live_servers::ServerFamily;
use engine::restore::options::literal_pattern;
use machine::container::compose::ComposeProject;
use machine::container::record::ProjectRecord;
use monitoring::health::record::{TaskHistory, TaskHistoryStore};
use support::schedule::calendar::CalendarSchedule;

use crate::status::inventory::dumped_server;

/// A job without a schedule is expected daily.
const UNSCHEDULED_OVERDUE_HOURS: u64 = 26;

/// Exclude patterns for the covered files among the sources of `job`, and in the folders of its `project`.
pub(super) fn patterns(
    (name, job): NamedJob<'_>,
    project: Option<&ProjectRecord>,
    context: &Context,
) -> Result<Vec<String>, Failure> {
    let is_below_source = |path: &Path| {
        job.sources.iter().any(|source| path.starts_with(source))
            && !job.sources.iter().any(|source| source == path)
    };
    let mut patterns = Vec::new();
    let complete_dumps = job.database.iter().filter(|one| one.databases.is_empty() && one.exclude.is_empty());
    let dumped: Vec<_> =
        complete_dumps.filter(|one| one.required != Some(false)).filter_map(dumped_server).collect();
    let running = if dumped.is_empty() { Vec::new() } else { servers() };
    for dump in dumped.iter().filter(|dump| ServerFamily::of_engine(dump.engine).is_some()) {
        // If several servers match, it is unknown which one is dumped.
        if let [one] = running.iter().filter(|one| dump.matches(one)).collect::<Vec<_>>()[..] {
            let directory = one.directory.as_deref().filter(|directory| is_below_source(directory));
            patterns.extend(
                directory.into_iter().flat_map(|directory| unusable_files(&literal_pattern(directory))),
            );
        }
    }
    for other in other_projects((name, job), context)? {
        // Mounting /srv or a home directory into a container does not make it part of the project.
        let is_project_path =
            |path: &PathBuf| path.components().count() > 2 && !other.is_shared_directory(path);
        let paths: Vec<PathBuf> = match project {
            // Two projects that share a folder must not both exclude it.
            Some(own) => other.data_paths().into_iter().filter(|path| own.saves_incidentally(path)).collect(),
            None => other
                .writable_paths()
                .into_iter()
                .filter(|path| is_project_path(path) && is_below_source(path))
                .collect(),
        };
        patterns.extend(paths.iter().map(literal_pattern));
    }
    Ok(patterns)
}

/// The projects that other jobs save in the repository of `job`.
fn other_projects((name, job): NamedJob<'_>, context: &Context) -> Result<Vec<ProjectRecord>, Failure> {
    let (settings, records) = (context.settings()?, TaskHistoryStore::open(&context.state_dir()?));
    let own_runs = records.load("backup", name);
    let saved_project = |(name, other): (&String, &JobSettings)| {
        let is_sibling_job =
            settings.repository_of(other) == settings.repository_of(job) && other.project() != job.project();
        let project = other.project().filter(|_| is_sibling_job)?;
        if is_lagging(records.load("backup", name).as_ref(), other.schedule.as_deref(), own_runs.as_ref()) {
            return None;
        }
        let rules = other.exclude_rules(&context.environment.home()).ok()?;
        Some(ComposeProject::find(&project).ok()?.scan(&rules).ok()?.record)
    };
    Ok(settings.job.iter().filter_map(saved_project).collect())
}

/// Whether the job with `runs` has only ever failed, or was overdue at the last success of the job with `own`.
/// Comparing with the current time would be wrong: after a machine was off, all its jobs are overdue, and about to run.
fn is_lagging(runs: Option<&TaskHistory>, schedule: Option<&str>, own_runs: Option<&TaskHistory>) -> bool {
    if runs.is_some_and(|runs| runs.last.is_some() && runs.done.is_none()) {
        return true;
    }
    let calendar = schedule.and_then(|text| CalendarSchedule::parse(text).ok());
    let allowed_seconds =
        calendar.map_or(UNSCHEDULED_OVERDUE_HOURS, |calendar| calendar.overdue_hours()) * 3600;
    let since = runs.and_then(TaskHistory::done_at).or(runs.or(own_runs).map(|runs| runs.known_since));
    own_runs
        .and_then(TaskHistory::done_at)
        .zip(since)
        .is_some_and(|(own, since)| own.seconds - since.seconds > allowed_seconds as i64)
}

#[cfg(test)]
mod tests {
    use engine::base::time::Timestamp;
    use monitoring::health::record::{RunMetrics, TaskRun};
    use monitoring::notify::event::EventOutcome;

    use super::*;

    /// A job that is known since day 0, and has last succeeded on `day`.
    fn done_on(day: i64) -> TaskHistory {
        let [start, began] = [0, day].map(|day| Timestamp { seconds: day * 86_400, nanos: 0 });
        let (host, message, figures) = (String::new(), String::new(), RunMetrics::default());
        let done = Some(TaskRun {
            host,
            began,
            ended: began,
            outcome: EventOutcome::Ok,
            exit_status: 0,
            message,
            figures,
        });
        TaskHistory { last: done.clone(), done, ..TaskHistory::new("backup", "job", start) }
    }

    #[test]
    fn a_job_covers_its_project_only_while_it_keeps_to_its_schedule() {
        let after = |day, schedule| is_lagging(Some(&done_on(10)), schedule, Some(&done_on(day)));
        assert_eq!([9, 11, 12].map(|day| after(day, Some("daily 02:17"))), [false, false, true]);
        assert_eq!([17, 18].map(|day| after(day, Some("sun 02:17"))), [false, true]);
        assert!(after(12, None));
    }

    #[test]
    fn a_new_job_is_trusted_until_it_fails_or_stays_away() {
        assert!(!is_lagging(None, None, None));
        assert!(is_lagging(None, None, Some(&done_on(2))));
        assert!(is_lagging(Some(&TaskHistory { done: None, ..done_on(0) }), None, None));
    }
}
