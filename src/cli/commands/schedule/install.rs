//! Writes and removes the systemd or cron files that start runs, and no files from anybody else.

use std::collections::BTreeSet;
use std::fs::{self, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use crate::base::error_kind::ErrorKind;
use crate::cli::commands::schedule::{PlaceArgs, is_meant};
use crate::cli::context::Context;
use crate::cli::exit::{CommandResult, Failure, Outcome};
use crate::cli::settings;
use crate::schedule::files::{Installation, MARK, Rights, Scheduler, Task};
use crate::sys::command::{Input, Invocation};
use crate::sys::error::SysError;
use crate::sys::file::{atomic_write_with, create_private_dir, remove_if_present};
use crate::text::escape;

/// The directories in which systemd looks for plain and for encrypted credentials.
const CREDENTIALS: [(&str, &str); 2] =
    [("LoadCredential", "/etc/credstore"), ("LoadCredentialEncrypted", "/etc/credstore.encrypted")];

/// The directory of the files, and the program that reads them.
pub struct Place {
    pub dir: PathBuf,
    scheduler: Scheduler,
    is_root: bool,
    /// False for a directory given on the command line, which no program reads yet.
    is_live: bool,
}

impl Place {
    pub fn new(args: &PlaceArgs, context: &Context) -> Result<Self, Failure> {
        let is_root = context.environment.is_root;
        let runs_systemd = Path::new("/run/systemd/system").exists();
        let scheduler = args.with.unwrap_or(if runs_systemd { Scheduler::Systemd } else { Scheduler::Cron });
        let dir = match (&args.dir, scheduler) {
            (Some(dir), _) => dir.clone(),
            (None, Scheduler::Systemd) if is_root => "/etc/systemd/system".into(),
            (None, Scheduler::Cron) => "/etc/cron.d".into(),
            (None, Scheduler::Systemd) => {
                let config = context.environment.path("XDG_CONFIG_HOME").filter(|path| path.is_absolute());
                let home = || Some(context.environment.path("HOME")?.join(".config"));
                let config = config.or_else(home).ok_or_else(|| Failure::usage("HOME is not set"))?;
                config.join("systemd/user")
            }
        };
        Ok(Self { dir, scheduler, is_root, is_live: args.dir.is_none() })
    }

    pub fn files(&self, task: &Task, context: &Context) -> Result<Vec<(String, String)>, Failure> {
        Ok(task.files(self.scheduler, &self.installation(task, context)?))
    }

    fn installation(&self, task: &Task, context: &Context) -> Result<Installation, Failure> {
        let program = std::env::current_exe().map_err(|error| SysError::new("find", *b"lifeboat", error))?;
        let config = settings::locate(context.global.config.as_deref(), &context.environment)
            .and_then(|path| std::path::absolute(path).ok());
        let state_dir = context.state_dir()?;
        // The same directories that `lifeboat status` uses for the current user.
        let variables = [
            ("HOME", context.environment.path("HOME")),
            ("LIFEBOAT_CONFIG", config),
            ("LIFEBOAT_STATE_DIR", Some(state_dir.clone())),
            ("LIFEBOAT_CACHE_DIR", Some(context.cache_dir()?)),
        ];
        let variables = variables.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
        let credentials = if self.has_key(task, context)? { Vec::new() } else { self.credentials() };
        Ok(Installation { program, variables, credentials, state_dir, is_root: self.is_root })
    }

    /// Whether the configuration names a key of the task's repository.
    fn has_key(&self, task: &Task, context: &Context) -> Result<bool, Failure> {
        let repository = &context.settings()?.repository[&task.repository];
        let has_passphrase = repository.passphrase_file.is_some() || repository.passphrase_command.is_some();
        Ok(has_passphrase || !repository.identity_file.is_empty())
    }

    /// The keys that systemd stores for us, as lines of a unit.
    fn credentials(&self) -> Vec<String> {
        let is_systems = self.is_root && self.scheduler == Scheduler::Systemd;
        let places = CREDENTIALS.into_iter().filter(|_| is_systems);
        let lines = places.flat_map(|(key, dir)| {
            ["lifeboat.identity", "lifeboat.passphrase"].map(|name| (key, name, Path::new(dir).join(name)))
        });
        let there = lines.filter(|(.., path)| path.exists());
        there.map(|(key, name, path)| format!("{key}={name}:{}", path.display())).collect()
    }

    pub fn state(&self, task: &Task, context: &Context) -> Result<&'static str, Failure> {
        let files = self.files(task, context)?;
        let present =
            files.iter().map(|(name, text)| Some(fs::read_to_string(self.dir.join(name)).ok()? == *text));
        let present: Vec<Option<bool>> = present.collect();
        Ok(match present.iter().all(|same| *same == Some(true)) {
            true => "yes",
            false if present.iter().all(Option::is_none) => "no",
            false => "outdated",
        })
    }

    /// The files written by us, with the names of their tasks.
    fn own(&self) -> Vec<(PathBuf, String)> {
        let files = fs::read_dir(&self.dir).into_iter().flatten().flatten();
        let own = files.filter_map(|file| {
            let name = file.file_name().into_string().ok()?;
            let task = name.strip_prefix("lifeboat-")?;
            let task = task.strip_suffix(".service").or(task.strip_suffix(".timer")).unwrap_or(task);
            let is_own = fs::read_to_string(file.path()).is_ok_and(|text| text.starts_with(MARK));
            is_own.then(|| (file.path(), task.to_owned()))
        });
        let mut own: Vec<_> = own.collect();
        own.sort();
        own
    }

    /// Runs systemctl; cron needs no notification.
    fn systemctl(&self, words: &[&str]) -> Result<(), Failure> {
        if !self.is_live || self.scheduler == Scheduler::Cron {
            return Ok(());
        }
        let scope = if self.is_root { "--system" } else { "--user" };
        let invocation = Invocation::new("systemctl", [&[scope], words].concat());
        let finished = invocation.run(Input::Nothing, None)?;
        if finished.is_success() {
            return Ok(());
        }
        let what = invocation.display();
        Err(Failure::new(ErrorKind::Failed, format!("`{what}` {}", finished.describe())))
    }

    /// Removes files, after stopping their timers.
    fn clear(&self, files: &[(PathBuf, String)], context: &Context) -> Result<(), Failure> {
        for (path, _) in files {
            if let Some(timer) =
                path.file_name().and_then(|name| name.to_str()).filter(|name| name.ends_with(".timer"))
            {
                self.systemctl(&["disable", "--now", timer])?;
            }
            remove_if_present(path)?;
            context.output.text(&format!("removed {}\n", escape::path(path)))?;
        }
        Ok(())
    }
}

/// Updates the files according to the configuration. Tasks that were not selected are not changed.
pub fn install(place: &Place, tasks: &[(Task, bool)], context: &Context) -> CommandResult {
    if place.is_live && place.scheduler == Scheduler::Cron && !place.is_root {
        return Err(Failure::usage("without systemd, only root can install schedules")
            .hint("`lifeboat schedule print --with cron` prints lines for `crontab -e`"));
    }
    let (mut changed, mut keyless) = (Vec::new(), BTreeSet::new());
    for (task, _) in tasks.iter().filter(|(_, is_chosen)| *is_chosen) {
        if let Rights::Files(_) = task.rights {
            // A unit can only get access to directories that exist.
            create_private_dir(&context.state_dir()?)?;
            create_private_dir(&context.cache_dir()?)?;
        }
        if !place.has_key(task, context)? && place.credentials().is_empty() {
            keyless.insert(&task.repository);
        }
        for (name, text) in place.files(task, context)? {
            let path = place.dir.join(name);
            match fs::read_to_string(&path) {
                Ok(present) if present == text => {}
                Ok(present) if present.starts_with(MARK) => changed.push((path, text)),
                Err(error) if error.kind() == io::ErrorKind::NotFound => changed.push((path, text)),
                _ => {
                    let shown = escape::path(&path);
                    return Err(Failure::new(ErrorKind::Failed, format!("somebody else wrote {shown}"))
                        .hint("move it away, and run this again; nothing was changed"));
                }
            }
        }
    }
    let is_gone = |(_, name): &(PathBuf, String)| !tasks.iter().any(|(task, _)| task.name == *name);
    let gone: Vec<_> = place.own().into_iter().filter(is_gone).collect();
    fs::create_dir_all(&place.dir).map_err(|error| SysError::at("create", &place.dir, error))?;
    for (path, text) in &changed {
        atomic_write_with(path, |file| {
            file.set_permissions(Permissions::from_mode(0o644))?;
            file.write_all(text.as_bytes())
        })?;
        context.output.text(&format!("wrote {}\n", escape::path(path)))?;
    }
    place.clear(&gone, context)?;
    place.systemctl(&["daemon-reload"])?;
    let chosen = tasks.iter().filter(|(_, is_chosen)| *is_chosen);
    let timers: Vec<String> = chosen.map(|(task, _)| format!("lifeboat-{}.timer", task.name)).collect();
    place.systemctl(
        &[&["enable", "--now"], timers.iter().map(String::as_str).collect::<Vec<_>>().as_slice()].concat(),
    )?;
    for name in keyless {
        let text = "has no key, and nobody can type one at night: add identity_file or passphrase_file";
        context.output.warn(&format!("[repository.{}] {text}", escape::text(name)));
    }
    if changed.is_empty() && gone.is_empty() {
        context.output.note("everything is already installed");
    }
    if place.is_live && !place.is_root {
        context.output.note(
            "timers of a user run while you are logged in; `loginctl enable-linger` has them run always",
        );
    }
    Ok(Outcome::Done)
}

pub fn remove(place: &Place, names: &[String], context: &Context) -> CommandResult {
    let own = place.own();
    if let Some(name) = names.iter().find(|name| !own.iter().any(|(_, task)| is_meant(name, task))) {
        return Err(Failure::usage(format!(
            "nothing called {name} is installed in {}",
            escape::path(&place.dir)
        )));
    }
    let is_chosen = |task: &str| names.is_empty() || names.iter().any(|name| is_meant(name, task));
    let chosen: Vec<_> = own.into_iter().filter(|(_, task)| is_chosen(task)).collect();
    if chosen.is_empty() {
        context.output.note("nothing is installed");
        return Ok(Outcome::Done);
    }
    place.clear(&chosen, context)?;
    place.systemctl(&["daemon-reload"])?;
    Ok(Outcome::Done)
}
