//! The scheduled runs of a configuration: its backups, and the maintenance of its repositories.
//!
//! Only configured tasks run: forgetting if a job has a retention policy, checks and drills if there is an
//! objective for them, and so on. A host whose key does not allow a task skips it.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use config::fleet::FleetSettings;
use config::model::{JobSettings, NamedJob};
use config::repository::RepositorySettings;
use config::retention::RetentionSettings;
use context::Context;
use context::exit::Failure;
use context::selection;
use engine::base::duration::format_duration;
use engine::store::{directory_of, location};
use engine::sys::file::absolute;
use machine::container::pause::script_path;
use monitoring::health::objectives::Objectives;
use support::schedule::calendar::{CalendarSchedule, FORGET_DAILY, FORGET_WEEKLY, schedule_within};
use support::schedule::files::{ONLY_NEW_OPTION, ScheduledTask, TaskPrivileges, WATCH_TASK};

use crate::schedule::{normalized_path, rclone};
use crate::status::health;

/// When binary logs are archived. With the time that a run takes, at most five minutes of changes are lost.
const ARCHIVE_SCHEDULE: &str = "*/3 * * * *";

/// All scheduled tasks, backups first.
pub fn tasks(context: &Context) -> Result<Vec<ScheduledTask>, Failure> {
    let settings = context.settings()?;
    let (mut tasks, mut archivers) = (Vec::new(), Vec::new());
    let mut jobs_by_repository: BTreeMap<&str, Vec<NamedJob<'_>>> = BTreeMap::new();
    for (name, job) in settings.job.iter().filter(|(_, job)| job.schedule.is_some()) {
        let repository = settings.repository_of(job).ok_or_else(|| {
            Failure::usage(format!("job {name} is scheduled, but the configuration has no repository for it"))
                .hint("add a table [repository.NAME] with its `url`")
        })?;
        jobs_by_repository.entry(repository).or_default().push((name, job));
        let schedule = job.schedule.clone().unwrap_or_default();
        let args = ["backup", name].map(str::to_owned).to_vec();
        tasks.push(task(
            context,
            (format!("backup-{}", escape_name(name)), args),
            repository,
            schedule,
            needs_system(job),
        )?);
        if job.database.iter().any(|one| one.archives_binlog() || one.archives_in_container()) {
            let words = (
                format!("archive-{}", escape_name(name)),
                ["wal", "archive", name].map(str::to_owned).to_vec(),
            );
            archivers.push(task(context, words, repository, ARCHIVE_SCHEDULE.into(), true)?);
        }
    }
    tasks.append(&mut archivers);
    for name in settings.fleet.values().filter_map(|fleet| settings.repository_of_fleet(fleet)) {
        jobs_by_repository.entry(name).or_default();
    }
    let (first_repository, names) = (
        tasks.first().map(|task| task.repository.clone()),
        Vec::from_iter(jobs_by_repository.keys().copied()),
    );
    for (name, jobs) in jobs_by_repository {
        let repository = &settings.repository[name];
        let fleets =
            settings.fleet.values().filter(|fleet| settings.repository_of_fleet(fleet) == Some(name));
        for (verb, words, when) in
            maintenance_tasks(repository, &jobs, &fleets.collect::<Vec<_>>(), &settings.objectives)
                .into_iter()
                .chain(boot_drill(&jobs, context))
        {
            let args = words.into_iter().chain(["--repo".into(), name.to_owned()]).collect();
            tasks.push(task(
                context,
                (format!("{verb}-{}", escape_name(name)), args),
                name,
                when,
                verb.starts_with("drill"),
            )?);
        }
    }
    // Schedule `watch` too, because a task that hangs or never starts cannot report its own failure. Without a channel,
    // cron mails what it prints, and systemd shows its unit as failed. It also keeps the view of other hosts fresh, for
    // monitors, and restarts runs that a laptop's shutdown interrupted.
    let has_other_hosts = || {
        let inputs = health::collect_inputs(context, false);
        inputs.is_ok_and(|inputs| names.iter().any(|name| health::has_other_hosts(&inputs, name)))
    };
    let has_rpo = settings.objectives.rpo.is_some()
        || settings.job.values().any(|job| job.schedule.is_some() && job.objectives.rpo.is_some());
    let first_repository = first_repository.as_deref().or(names.first().copied());
    if let Some(first_repository) =
        first_repository.filter(|_| !settings.channel.is_empty() || has_rpo || has_other_hosts())
    {
        let mut args = ["watch", "--once"].map(str::to_owned).to_vec();
        args.extend(
            (settings.channel.is_empty() || !health::has_rule(settings)).then(|| ONLY_NEW_OPTION.into()),
        );
        let mut watch = task(context, (WATCH_TASK.into(), args), first_repository, "hourly".into(), false)?;
        for name in names.iter().filter(|name| **name != first_repository) {
            let other = task(context, (WATCH_TASK.into(), Vec::new()), name, "hourly".into(), false)?;
            match (&mut watch.privileges, other.privileges) {
                (TaskPrivileges::Files(own), TaskPrivileges::Files(more)) => {
                    let new_dirs: Vec<PathBuf> = more.into_iter().filter(|dir| !own.contains(dir)).collect();
                    own.extend(new_dirs);
                }
                (own, _) => *own = TaskPrivileges::System,
            }
        }
        tasks.push(watch);
    }
    Ok(tasks)
}

/// A repository's maintenance tasks, each as a verb, its arguments and a schedule.
fn maintenance_tasks(
    repository: &RepositorySettings,
    jobs: &[NamedJob<'_>],
    fleets: &[&FleetSettings],
    global_objectives: &Objectives,
) -> Vec<(&'static str, Vec<String>, String)> {
    let split_args = |line: &str| line.split(' ').map(str::to_owned).collect::<Vec<_>>();
    let names =
        |jobs: &mut dyn Iterator<Item = &NamedJob<'_>>| jobs.map(|(name, _)| (*name).to_owned()).collect();
    let fleet_objectives: Vec<Objectives> =
        fleets.iter().map(|fleet| fleet.objectives.or(global_objectives)).collect();
    let shortest_interval = |of: fn(&Objectives) -> Option<Duration>| {
        jobs.iter().map(|(_, job)| &job.objectives).chain(&fleet_objectives).filter_map(of).min()
    };
    let fleet_flag = |is_wanted: bool| Vec::from_iter(is_wanted.then(|| "--fleet".to_owned()));
    let mut tasks = Vec::new();
    if !repository.replica.is_empty() {
        tasks.push(("sync", split_args("replica sync"), "daily 03:40".into()));
    }
    let has_retention = |job: &&NamedJob<'_>| job.1.retention != RetentionSettings::default();
    let retention_jobs: Vec<String> = names(&mut jobs.iter().filter(has_retention));
    let has_fleet_retention = fleets.iter().any(|fleet| !fleet.retention.policy().is_empty());
    if !retention_jobs.is_empty() || has_fleet_retention {
        let mut calendars = jobs.iter().filter(has_retention).filter_map(|(_, job)| job.calendar());
        let is_daily = calendars.any(|calendar| calendar.forget_schedule() == FORGET_DAILY);
        // Other hosts may back up several times a day.
        let schedule = if is_daily || has_fleet_retention { FORGET_DAILY } else { FORGET_WEEKLY };
        tasks.push((
            "forget",
            [split_args("forget --prune"), retention_jobs, fleet_flag(has_fleet_retention)].concat(),
            schedule.into(),
        ));
    }
    let verified_within = shortest_interval(|wanted| wanted.verified_within);
    if let Some(every) = shortest_interval(|wanted| wanted.check_every)
        .into_iter()
        .chain(verified_within.map(|all| all / 2))
        .min()
    {
        // Re-read packs after half the allowed time, so that none becomes overdue before the next check.
        let max_age_args = verified_within
            .map(|all| split_args(&format!("--max-age {}", format_duration(all / 2))))
            .unwrap_or_default();
        // With `--repair`, the tasks that earlier releases have installed would count as outdated.
        tasks.push((
            "check",
            [split_args("check --mend"), max_age_args].concat(),
            schedule_within(every, 5, 10),
        ));
    }
    let mut urls = repository.replica.iter().map(|replica| &replica.url).chain([&repository.url]);
    if urls.any(|url| location::bucket_options(url).any(|(name, _)| name == "lock")) {
        tasks.push(("lock", split_args("lock extend"), "daily 06:30".into()));
    }
    if let Some(every) = shortest_interval(|wanted| wanted.drill_every) {
        let fleet_args = fleet_flag(fleet_objectives.iter().any(|wanted| wanted.drill_every.is_some()));
        tasks.push((
            "drill",
            [split_args("drill"), names(&mut jobs.iter()), fleet_args].concat(),
            schedule_within(every, 7, 20),
        ));
    }
    tasks
}

/// The boot drill of this host. It is scheduled at a different hour from the other drill, because only one can run at a
/// time.
fn boot_drill(jobs: &[NamedJob<'_>], context: &Context) -> Option<(&'static str, Vec<String>, String)> {
    let (every, host) = jobs.iter().filter_map(|(_, job)| Some((job.boot_every?, job.host.clone()))).min()?;
    let args = vec!["drill".into(), "--boot".into(), host.unwrap_or_else(|| selection::event_host(context))];
    Some(("drill-boot", args, schedule_within(every.max(Duration::from_secs(2 * 86_400)), 21, 20)))
}

/// Whether a backup runs programs or reads more than files.
fn needs_system(job: &JobSettings) -> bool {
    let hooks = &job.hooks;
    job.system == Some(true)
        || !job.database.is_empty()
        || job.project().is_some()
        || job.stream.is_some()
        || job.freeze.is_some()
        || job.snapshot.is_some()
        || [&hooks.before, &hooks.after, &hooks.on_failure].iter().any(|commands| !commands.is_empty())
}

fn task(
    context: &Context,
    (name, words): (String, Vec<String>),
    repository: &str,
    schedule: String,
    needs_system: bool,
) -> Result<ScheduledTask, Failure> {
    let settings = context.settings()?;
    let repository_settings = &settings.repository[repository];
    // Configured programs may do anything, so they need full system privileges.
    let has_program = repository_settings.passphrase_command.is_some()
        || settings.channel.values().any(|channel| !channel.program.is_empty());
    let privileges =
        if needs_system || has_program || rclone::may_write_local_files(repository_settings, context) {
            TaskPrivileges::System
        } else {
            let urls = std::iter::once(&repository_settings.url)
                .chain(repository_settings.replica.iter().map(|replica| &replica.url));
            let local_dirs = [context.state_dir()?, context.cache_dir()?];
            TaskPrivileges::Files(
                local_dirs
                    .into_iter()
                    .chain(urls.filter_map(|url| directory_of(url)))
                    .chain(rclone::config_dir(repository_settings, context))
                    .map(|dir| normalized_path(&dir))
                    .collect::<Vec<PathBuf>>(),
            )
        };
    let calendar = CalendarSchedule::parse(&schedule).map_err(Failure::usage)?;
    let task = ScheduledTask {
        name,
        arguments: words,
        repository: repository.to_owned(),
        when: schedule,
        calendar,
        privileges,
        resume_script: None,
    };
    let paused = task.job().filter(|job| settings.job.get(*job).is_some_and(|job| job.pause == Some(true)));
    let resume =
        paused.map(|job| context.state_dir().map(|state| script_path(&absolute(state), job))).transpose()?;
    Ok(ScheduledTask { resume_script: resume, ..task })
}

/// Escapes `name` for use in both cron and systemd file names.
pub(crate) fn escape_name(name: &str) -> String {
    let escape_byte = |byte: u8| match byte {
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' => char::from(byte).to_string(),
        byte => format!("_{byte:02x}"),
    };
    name.bytes().map(escape_byte).collect()
}
