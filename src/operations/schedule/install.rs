//! Writes and removes Lifeboat's systemd units and cron files, never touching anyone else's.

use std::fs::{self, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use context::Context;
use context::disks;
use context::exit::{CommandResult, Failure, Outcome};
use engine::base::error_kind::ErrorKind;
use engine::sys::error::SysError;
use engine::sys::file::{atomic_write_with, create_private_dir};
use engine::text::escape;
use support::schedule::files::{MARK, Task};

use crate::schedule::crontab::Crontab;
use crate::schedule::place::Place;
use crate::schedule::tasks::plain;
use crate::schedule::{Request, chosen, installed, is_selected, last_valid, lingers, needs, repository_of};

/// The files that are missing or outdated, with their new contents.
fn changed(place: &Place, tasks: &[&Task], context: &Context) -> Result<Vec<(PathBuf, String)>, Failure> {
    let mut changed = Vec::new();
    for task in tasks {
        for (name, text) in place.files(task, context)? {
            let path = place.dir.join(name);
            match fs::read_to_string(&path) {
                Ok(present) if present == text && !place.is_refused(&path) => {}
                Ok(present) if present.starts_with(MARK) => changed.push((path, text)),
                Err(error) if error.kind() == io::ErrorKind::NotFound => changed.push((path, text)),
                _ => {
                    let shown = escape::path(&path);
                    return Err(Failure::new(
                        ErrorKind::Failed,
                        format!("{shown} was not written by lifeboat"),
                    )
                    .hint("move it away, and run this again; nothing was changed"));
                }
            }
        }
    }
    Ok(changed)
}

/// Writes the `chosen` tasks, and removes those that are gone; returns whether anything has changed.
fn update(
    place: &Place,
    chosen: &[&Task],
    is_gone: &dyn Fn(&str) -> bool,
    context: &Context,
) -> Result<bool, Failure> {
    if place.is_crontab() {
        let before = Crontab::read()?;
        let mut crontab = before.clone();
        crontab.remove(is_gone);
        for task in chosen {
            place.files(task, context)?.iter().for_each(|(_, text)| crontab.set(&task.name, text));
        }
        if crontab != before {
            crontab.write()?;
            context.output.text("changed your crontab\n")?;
        }
        return Ok(crontab != before);
    }
    let changed = changed(place, chosen, context)?;
    let gone: Vec<_> = place.own().into_iter().filter(|(_, task)| is_gone(task)).collect();
    fs::create_dir_all(&place.dir).map_err(|error| SysError::at("create", &place.dir, error))?;
    for (path, text) in &changed {
        atomic_write_with(path, |file| {
            file.set_permissions(Permissions::from_mode(0o644))?;
            file.write_all(text.as_bytes())
        })?;
        context.output.text(&format!("wrote {}\n", escape::path(path)))?;
    }
    place.clear(&gone, context)?;
    Ok(!changed.is_empty() || !gone.is_empty())
}

/// Updates the files according to the configuration. Tasks that were not selected are not changed.
pub fn install(request: &Request, context: &Context) -> CommandResult {
    let (place, tasks) = (&Place::new(request, context)?, chosen(request, context)?);
    let other = place.other();
    other.iter().chain([place]).try_for_each(|place| place.expect_ours(context))?;
    let chosen: Vec<&Task> = tasks.iter().filter(|(_, is_chosen)| *is_chosen).map(|(task, _)| task).collect();
    if place.is_live {
        needs::expect_keys(&chosen, context)?;
    }
    create_private_dir(&context.state_dir()?)?;
    for task in &chosen {
        disks::remember(context, &repository_of(task, context)?);
    }

    create_private_dir(&context.cache_dir()?)?;
    last_valid::save(context);
    let is_gone = |name: &str| tasks.iter().all(|(task, _)| task.name != name);
    let has_changed = update(place, &chosen, &is_gone, context)?;
    place.forget(is_gone, context);
    place.remember(chosen.iter().copied(), context);
    let was_active = !has_changed && chosen.iter().all(|task| place.is_active(task));
    place.systemctl(&["daemon-reload"])?;
    let timers: Vec<String> = chosen.iter().map(|task| format!("lifeboat-{}.timer", task.name)).collect();
    place.systemctl(
        &[&["enable", "--now"], timers.iter().map(String::as_str).collect::<Vec<_>>().as_slice()].concat(),
    )?;
    if place.lacks_cron() {
        return Err(Failure::new(ErrorKind::Failed, "cron is not running, so no backup will start")
            .hint("install and start it, such as with `apt install cron` and `service cron start`"));
    }
    if let Some(other) = other {
        let mut replaced = other.own();
        replaced.retain(|file| is_gone(&file.1) || chosen.iter().any(|task| task.name == file.1));
        other.clear(&replaced, context)?;
        other.systemctl(&["daemon-reload"])?;
    }
    needs::warn(&chosen, !place.credentials().is_empty(), context)?;
    if !has_changed {
        context.output.note(if was_active {
            "everything is already installed"
        } else {
            "started the timers"
        });
    }
    if place.is_live && !place.is_root && !place.is_crontab() && !lingers() {
        context.output.note(
            "a user's timers run only while that user is logged in; `loginctl enable-linger` keeps them \
             running",
        );
    }
    Ok(Outcome::Done)
}

/// Removes the files of both schedulers, unless one is named.
pub fn remove(request: &Request, context: &Context) -> CommandResult {
    let place = &Place::new(request, context)?;
    let (names, other) = (&request.names, place.other().filter(|_| request.with.is_none()));
    let places = || other.iter().chain([place]);
    places().try_for_each(|place| place.expect_ours(context))?;
    let own: Vec<_> = places().flat_map(Place::texts).collect();
    let is_known = |name: &String| {
        let lost = [name.clone(), format!("backup-{}", plain(name))];
        own.iter().any(|(task, _)| is_selected(name, task))
            || lost.iter().any(|task| *task == plain(task) && installed::has(task, context))
    };
    if let Some(name) = names.iter().find(|name| !is_known(name)) {
        return Err(Failure::usage(format!(
            "nothing called {name} is installed in {}",
            escape::path(&place.dir)
        )));
    }
    let is_chosen = |task: &str| names.is_empty() || names.iter().any(|name| is_selected(name, task));
    place.forget(is_chosen, context);
    if own.is_empty() {
        context.output.note("nothing is installed");
        return Ok(Outcome::Done);
    }
    for place in places() {
        update(place, &[], &is_chosen, context)?;
        place.systemctl(&["daemon-reload"])?;
    }
    Ok(Outcome::Done)
}
