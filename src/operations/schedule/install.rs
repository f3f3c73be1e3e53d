//! Writes and removes Lifeboat's systemd units and cron files, never touching anyone else's.

use std::fs::{self, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::{container, disks};
use engine::base::error_kind::ErrorKind;
use engine::sys::error::SysError;
use engine::sys::file::{atomic_write_with, create_private_dir};
use engine::text::escape;
use support::schedule::files::{GENERATED_HEADER, ScheduledTask};

use crate::notify::{self, Activity};
use crate::schedule::crontab::UserCrontab;
use crate::schedule::heartbeat::{Liveness, SchedulerRecord};
use crate::schedule::location::ScheduleLocation;
use crate::schedule::tasks::escape_name;
use crate::schedule::{
    ScheduleOptions, installed, is_linger_enabled, is_selected, last_valid, needs, rclone, repository_of,
    select_tasks,
};

/// The files that are missing or outdated, with their new contents.
fn changed_files(
    location: &ScheduleLocation,
    tasks: &[&ScheduledTask],
    context: &Context,
) -> Result<Vec<(PathBuf, String)>, Failure> {
    let mut changed = Vec::new();
    for task in tasks {
        for (name, text) in location.files(task, context)? {
            let path = location.dir.join(name);
            match fs::read_to_string(&path) {
                Ok(present) if present == text && !location.is_ignored_by_cron(&path) => {}
                Ok(present) if present.starts_with(GENERATED_HEADER) => changed.push((path, text)),
                Err(error) if error.kind() == io::ErrorKind::NotFound => changed.push((path, text)),
                _ => {
                    let display_path = escape::path(&path);
                    return Err(Failure::new(
                        ErrorKind::Failed,
                        format!("{display_path} was not written by lifeboat"),
                    )
                    .hint("move it away, and run this again; nothing was changed"));
                }
            }
        }
    }
    Ok(changed)
}

/// Writes the `chosen` tasks, and removes those no longer configured; returns whether anything has changed.
fn update(
    location: &ScheduleLocation,
    chosen: &[&ScheduledTask],
    is_obsolete: &dyn Fn(&str) -> bool,
    context: &Context,
) -> Result<bool, Failure> {
    if location.is_crontab() {
        let before = UserCrontab::read()?;
        let mut crontab = before.clone();
        crontab.remove(is_obsolete);
        for task in chosen {
            location.files(task, context)?.iter().for_each(|(_, text)| crontab.set(&task.name, text));
        }
        if crontab != before {
            crontab.write()?;
            context.output.text("changed your crontab\n")?;
        }
        return Ok(crontab != before);
    }
    let changed = changed_files(location, chosen, context)?;
    let obsolete_files: Vec<_> =
        location.generated_files().into_iter().filter(|(_, task)| is_obsolete(task)).collect();
    fs::create_dir_all(&location.dir).map_err(|error| SysError::at("create", &location.dir, error))?;
    for (path, text) in &changed {
        atomic_write_with(path, |file| {
            file.set_permissions(Permissions::from_mode(0o644))?;
            file.write_all(text.as_bytes())
        })?;
        context.output.text(&format!("wrote {}\n", escape::path(path)))?;
    }
    location.remove_files(&obsolete_files, context)?;
    Ok(!changed.is_empty() || !obsolete_files.is_empty())
}

/// Updates the files according to the configuration. Tasks that were not selected are not changed.
pub fn install(request: &ScheduleOptions, context: &Context) -> CommandResult {
    let (location, tasks) = (&ScheduleLocation::new(request, context)?, select_tasks(request, context)?);
    match location.foreground.as_ref().map(|foreground| foreground.liveness) {
        Some(Liveness::Running) => {
            context
                .output
                .note("`lifeboat schedule run` is running the tasks, so there is nothing to install");
            return Ok(CommandOutcome::Done);
        }
        Some(_) if container::runs_schedule(context) => {
            return Err(Failure::new(
                ErrorKind::Failed,
                "a container has neither systemd nor cron to install into",
            )
            .hint("start the image without a command, or see `lifeboat man container-image`"));
        }
        _ => {}
    }
    let other = location.other_scheduler();
    other.iter().chain([location]).try_for_each(|location| location.ensure_same_config(context))?;
    let chosen: Vec<&ScheduledTask> =
        tasks.iter().filter(|(_, is_chosen)| *is_chosen).map(|(task, _)| task).collect();
    if location.is_live {
        needs::ensure_keys_exist(&chosen, context)?;
        let repositories = &context.settings()?.repository;
        if chosen.iter().any(|task| rclone::is_used_by(&repositories[&task.repository])) {
            rclone::link_program(context)?;
            context::rclone::save_variables(context.rclone_options(), &context.environment)?;
        }
    }
    create_private_dir(&context.state_dir()?)?;
    for task in &chosen {
        disks::record_mounts(context, &repository_of(task, context)?);
    }

    create_private_dir(&context.cache_dir()?)?;
    last_valid::save(context);
    let is_obsolete = |name: &str| tasks.iter().all(|(task, _)| task.name != name);
    let has_changed = update(location, &chosen, &is_obsolete, context)?;
    location.forget(is_obsolete, context);
    location.record_installed(chosen.iter().copied(), context);
    let was_active = !has_changed && chosen.iter().all(|task| location.is_active(task));
    location.systemctl(&["daemon-reload"])?;
    let timers: Vec<String> = chosen.iter().map(|task| format!("lifeboat-{}.timer", task.name)).collect();
    location.systemctl(
        &[&["enable", "--now"], timers.iter().map(String::as_str).collect::<Vec<_>>().as_slice()].concat(),
    )?;
    if location.is_cron_missing() {
        return Err(Failure::new(ErrorKind::Failed, "cron is not running, so no backup will start")
            .hint("install and start it, for example with `apt install cron` and `service cron start`"));
    }
    forget_foreground(location, context)?;
    if let Some(other) = other {
        let mut replaced = other.generated_files();
        replaced.retain(|file| is_obsolete(&file.1) || chosen.iter().any(|task| task.name == file.1));
        other.remove_files(&replaced, context)?;
        other.systemctl(&["daemon-reload"])?;
    }
    needs::warn(&chosen, !location.credential_lines().is_empty(), context)?;
    if !has_changed {
        context.output.note(if was_active {
            "everything is already installed"
        } else {
            "started the timers"
        });
    }
    if location.is_live && !location.is_root && !location.is_crontab() && !is_linger_enabled() {
        context.output.note(
            "a user's timers run only while that user is logged in; `loginctl enable-linger` keeps them \
             running",
        );
    }
    Ok(CommandOutcome::Done)
}

/// Forgets a foreground scheduler that has stopped, so that its tasks no longer count as inactive. True if there was one.
fn forget_foreground(location: &ScheduleLocation, context: &Context) -> Result<bool, Failure> {
    let Some(stopped) = location.foreground.as_ref().filter(|found| found.liveness == Liveness::Stopped)
    else {
        return Ok(false);
    };
    SchedulerRecord::remove(&context.state_dir()?)?;
    stopped
        .record
        .tasks
        .keys()
        .for_each(|task| notify::resolve(context, &Activity::begin("schedule", task), None));
    Ok(true)
}

/// Removes the files of both schedulers, unless one is named.
pub fn remove(request: &ScheduleOptions, context: &Context) -> CommandResult {
    let location = &ScheduleLocation::new(request, context)?;
    let (names, other) = (&request.names, location.other_scheduler().filter(|_| request.with.is_none()));
    let locations = || other.iter().chain([location]);
    locations().try_for_each(|location| location.ensure_same_config(context))?;
    let installed_texts: Vec<_> = locations().flat_map(ScheduleLocation::installed_texts).collect();
    let is_known = |name: &String| {
        let candidate_tasks = [name.clone(), format!("backup-{}", escape_name(name))];
        installed_texts.iter().any(|(task, _)| is_selected(name, task))
            || candidate_tasks
                .iter()
                .any(|task| *task == escape_name(task) && installed::is_recorded(task, context))
    };
    if let Some(name) = names.iter().find(|name| !is_known(name)) {
        return Err(Failure::usage(format!(
            "nothing called {name} is installed in {}",
            escape::path(&location.dir)
        )));
    }
    let is_chosen = |task: &str| names.is_empty() || names.iter().any(|name| is_selected(name, task));
    location.forget(is_chosen, context);
    if installed_texts.is_empty() {
        if location.foreground.as_ref().is_some_and(|found| found.liveness == Liveness::Running) {
            return Err(Failure::new(ErrorKind::Failed, "`lifeboat schedule run` is running the tasks")
                .hint("stop it, or its container, first"));
        }
        let was_foreground = names.is_empty() && forget_foreground(location, context)?;
        context.output.note(if was_foreground {
            "the tasks are no longer expected"
        } else {
            "nothing is installed"
        });
        return Ok(CommandOutcome::Done);
    }
    for location in locations() {
        update(location, &[], &is_chosen, context)?;
        location.systemctl(&["daemon-reload"])?;
    }
    Ok(CommandOutcome::Done)
}
