//! Writes and removes Lifeboat's systemd units and cron files, never touching anyone else's.

use std::fs::{self, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use crate::base::error_kind::ErrorKind;
use crate::cli::commands::schedule::crontab::Crontab;
use crate::cli::commands::schedule::tasks::plain;
use crate::cli::commands::schedule::{
    PlaceArgs, installed, is_selected, last_valid, needs, repository_of, settled,
};
use crate::cli::context::Context;
use crate::cli::exit::{CommandResult, Failure, Outcome};
use crate::cli::notifying::{self, Activity};
use crate::cli::{disks, settings};
use crate::schedule::files::{
    Installation, MARK, Rights, Scheduler, Task, configuration_of, is_guest, program_of,
};
use crate::sys::command::{Input, Invocation};
use crate::sys::error::SysError;
use crate::sys::file::{atomic_write_with, create_private_dir, remove_if_present};
use crate::text::escape;

/// The directories in which systemd looks for plain and for encrypted credentials.
const CREDENTIALS: [(&str, &str); 2] =
    [("LoadCredential", "/etc/credstore"), ("LoadCredentialEncrypted", "/etc/credstore.encrypted")];

const UNITS: &str = "/etc/systemd/system";
const CRON_FILES: &str = "/etc/cron.d";

/// Where schedule files are installed, and which scheduler reads them.
pub struct Place {
    pub dir: PathBuf,
    pub scheduler: Scheduler,
    is_root: bool,
    /// False for a directory given with `--dir`, which no scheduler reads yet.
    is_live: bool,
}

impl Place {
    pub fn new(args: &PlaceArgs, context: &Context) -> Result<Self, Failure> {
        let is_root = context.environment.is_root;
        let scheduler =
            args.with.unwrap_or(if runs_systemd() { Scheduler::Systemd } else { Scheduler::Cron });
        let dir = match (&args.dir, scheduler) {
            (Some(dir), _) => dir.clone(),
            (None, Scheduler::Systemd) if is_root => UNITS.into(),
            (None, Scheduler::Cron) => CRON_FILES.into(),
            (None, Scheduler::Systemd) => {
                let config = context.environment.path("XDG_CONFIG_HOME").filter(|path| path.is_absolute());
                let home = || Some(context.environment.path("HOME")?.join(".config"));
                let config = config.or_else(home).ok_or_else(|| Failure::usage("HOME is not set"))?;
                config.join("systemd/user")
            }
        };
        let place = Self { dir, scheduler, is_root, is_live: args.dir.is_none() };
        // Keep using cron if an earlier install chose it with `--with cron`.
        let is_open = args.with.is_none() && scheduler == Scheduler::Systemd && place.own().is_empty();
        if is_open && place.is_live && !is_root && !crontab().tasks().is_empty() {
            return Ok(Self { dir: CRON_FILES.into(), scheduler: Scheduler::Cron, ..place });
        }
        Ok(place.other().filter(|_| is_open).unwrap_or(place))
    }

    /// The `Place` of this machine's other scheduler, if Lifeboat has files installed there.
    fn other(&self) -> Option<Self> {
        let (dir, scheduler, is_live) = match self.scheduler {
            Scheduler::Systemd => (CRON_FILES, Scheduler::Cron, true),
            Scheduler::Cron => (UNITS, Scheduler::Systemd, runs_systemd()),
        };
        let other = Self { dir: dir.into(), scheduler, is_root: true, is_live };
        (self.is_live && self.is_root && !other.own().is_empty()).then_some(other)
    }

    /// Whether the runs belong in the user's crontab.
    fn is_crontab(&self) -> bool {
        self.is_live && self.scheduler == Scheduler::Cron && !self.is_root
    }

    /// Whether any task is installed, whatever its state.
    pub fn has_any(&self) -> bool {
        !self.texts().is_empty() || self.other().is_some()
    }

    /// The name of the task and the text of each installed file, or of its lines in the crontab.
    fn texts(&self) -> Vec<(String, String)> {
        if self.is_crontab() {
            let crontab = crontab();
            return crontab.tasks().into_iter().map(|task| (task.clone(), crontab.text_of(&task))).collect();
        }
        self.own()
            .into_iter()
            .map(|(path, task)| (task, fs::read_to_string(path).unwrap_or_default()))
            .collect()
    }

    /// True if cron ignores the file at `path`, because somebody besides root could change it.
    fn is_refused(&self, path: &Path) -> bool {
        let is_open = |file: fs::Metadata| file.uid() != 0 || file.mode() & 0o022 != 0;
        self.is_live && self.scheduler == Scheduler::Cron && path.metadata().is_ok_and(is_open)
    }

    /// Fails if the installed files belong to another configuration that still exists.
    fn expect_ours(&self, context: &Context) -> Result<(), Failure> {
        let ours = settings::locate(context.global.config.as_deref(), &context.environment);
        let Some(ours) = ours.map(|path| path.canonicalize().unwrap_or(path)) else { return Ok(()) };
        let read = |(_, text): (String, String)| configuration_of(&text)?.canonicalize().ok();
        let Some(other) = self.texts().into_iter().filter_map(read).find(|path| *path != ours) else {
            return Ok(());
        };
        let other = escape::shell(&other.to_string_lossy());
        Err(Failure::usage(format!("the installed schedules belong to {other}; nothing was changed"))
            .hint(format!("put all jobs into one file, or run `lifeboat schedule remove --config {other}`")))
    }

    /// The names of installed tasks that the configuration no longer has.
    pub fn orphans(&self, tasks: &[Task], context: &Context) -> Vec<String> {
        if self.expect_ours(context).is_err() {
            return Vec::new();
        }
        let mut names: Vec<String> = self.texts().into_iter().map(|(name, _)| name).collect();
        names.retain(|name| tasks.iter().all(|task| task.name != *name));
        names.dedup();
        names
    }

    pub fn files(&self, task: &Task, context: &Context) -> Result<Vec<(String, String)>, Failure> {
        let files = task.files(self.scheduler, &self.installation(task, context)?);
        files.map_err(|unfit| Failure::usage(unfit.to_string()).hint("rename it, or name a link to it"))
    }

    pub fn installation(&self, task: &Task, context: &Context) -> Result<Installation, Failure> {
        let program = std::env::current_exe().map_err(|error| SysError::new("find", *b"lifeboat", error))?;
        let config = settings::locate(context.global.config.as_deref(), &context.environment)
            .and_then(|path| std::path::absolute(path).ok());
        let (state_dir, cache_dir) = (settled(&context.state_dir()?), settled(&context.cache_dir()?));
        // Give scheduled runs the directories that `lifeboat status` uses for the current user.
        let variables = [
            ("HOME", context.environment.path("HOME").as_deref().map(settled)),
            ("LIFEBOAT_CONFIG", config),
            ("LIFEBOAT_STATE_DIR", Some(state_dir.clone())),
            ("LIFEBOAT_CACHE_DIR", Some(cache_dir.clone())),
        ];
        let variables = variables.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
        let credentials = if context.settings()?.repository[&task.repository].names_key() {
            Vec::new()
        } else {
            self.credentials()
        };
        let is_guest = self.is_guest(task, [&state_dir, &cache_dir], context);
        Ok(Installation {
            program,
            variables,
            credentials,
            state_dir,
            cache_dir,
            is_guest,
            is_root: self.is_root,
        })
    }

    /// Whether the task writes into a directory of another user. A disk that is away changes nothing in that.
    fn is_guest(&self, task: &Task, own: [&PathBuf; 2], context: &Context) -> bool {
        let Rights::Files(dirs) = &task.rights else { return false };
        let unit = self.dir.join(format!("lifeboat-{}.service", task.name));
        dirs.iter().any(|dir| {
            let is_foreign = dir.metadata().is_ok_and(|found| found.uid() != 0);
            if own.contains(&dir) {
                return is_foreign;
            }
            let as_installed = || fs::read_to_string(&unit).map_or(is_foreign, |text| is_guest(&text));
            disks::owner(context, dir).map_or_else(as_installed, |owner| owner != 0)
        })
    }

    /// Whether the task has a line in the crontab or all of its files, whatever they contain.
    fn has(&self, task: &Task, context: &Context) -> bool {
        if self.is_crontab() {
            return crontab().tasks().contains(&task.name);
        }
        let has_files = |place: &Place| {
            place
                .files(task, context)
                .is_ok_and(|all| all.iter().all(|(name, _)| place.dir.join(name).exists()))
        };
        has_files(self) || self.other().as_ref().is_some_and(has_files)
    }

    /// Whether the task was installed on this machine, and something other than Lifeboat has deleted it.
    pub fn has_lost(&self, task: &Task, context: &Context) -> bool {
        self.is_live && installed::has(&task.name, context) && !self.has(task, context)
    }

    /// Notes which of the `tasks` are installed, so that their loss is noticed.
    pub fn remember<'t>(&self, tasks: impl Iterator<Item = &'t Task>, context: &Context) {
        if self.is_live && self.expect_ours(context).is_ok() {
            let new = tasks.filter(|task| !installed::has(&task.name, context) && self.has(task, context));
            new.for_each(|task| installed::note(&task.name, context));
        }
    }

    /// Forgets that the `chosen` tasks were installed, and ends their alarms.
    fn forget(&self, chosen: impl Fn(&str) -> bool, context: &Context) {
        let names = installed::forget(|task| self.is_live && chosen(task), context);
        for task in names.iter().filter(|_| context.settings().is_ok()) {
            notifying::resolve(context, &Activity::begin("schedule", task), None);
        }
    }

    /// Unit file lines that load Lifeboat's keys from systemd's credential stores.
    fn credentials(&self) -> Vec<String> {
        let is_systems = self.is_root && self.scheduler == Scheduler::Systemd;
        let places = CREDENTIALS.into_iter().filter(|_| is_systems);
        let lines = places.flat_map(|(key, dir)| {
            ["lifeboat.identity", "lifeboat.passphrase"].map(|name| (key, name, Path::new(dir).join(name)))
        });
        let there = lines.filter(|(.., path)| path.exists());
        there.map(|(key, name, path)| format!("{key}={name}:{}", path.display())).collect()
    }

    /// Whether the task is installed: `yes`, `no`, `outdated`, or `inactive` if nothing would start it.
    pub fn state(&self, task: &Task, context: &Context) -> Result<&'static str, Failure> {
        let files = self.files(task, context)?;
        if self.has_lost(task, context) {
            return Ok("inactive");
        }
        if self.is_crontab() {
            let listed = crontab();
            return Ok(match program_of(&listed.text_of(&task.name)) {
                Some(program) if !program.exists() || self.lacks_cron() => "inactive",
                Some(_) if files.iter().all(|(_, text)| listed.has(text)) => "yes",
                Some(_) if self.expect_ours(context).is_ok() => "outdated",
                _ => "no",
            });
        }
        let present =
            files.iter().map(|(name, text)| Some(fs::read_to_string(self.dir.join(name)).ok()? == *text));
        let present: Vec<Option<bool>> = present.collect();
        let is_dead = |name: &str| self.lacks_program(name) || self.is_refused(&self.dir.join(name));
        Ok(if present.iter().all(Option::is_none) || self.expect_ours(context).is_err() {
            "no"
        } else if !self.is_active(task) || files.iter().any(|(name, _)| is_dead(name)) {
            "inactive"
        } else if present.iter().all(|same| *same == Some(true)) {
            "yes"
        } else {
            "outdated"
        })
    }

    /// False if systemd does not answer, as when a user's command runs outside a login session.
    pub fn is_reachable(&self) -> bool {
        self.systemctl(&["show", "--property=Version"]).is_ok()
    }

    /// True if the installed file `name` starts a program that no longer exists.
    fn lacks_program(&self, name: &str) -> bool {
        let program = fs::read_to_string(self.dir.join(name)).ok().and_then(|text| program_of(&text));
        self.is_live && program.is_some_and(|program| matches!(program.try_exists(), Ok(false)))
    }

    fn is_active(&self, task: &Task) -> bool {
        let timer = format!("lifeboat-{}.timer", task.name);
        let is_so = |question: &str| self.systemctl(&[question, &timer]).is_ok();
        !self.lacks_cron() && is_so("is-enabled") && is_so("is-active")
    }

    fn lacks_cron(&self) -> bool {
        let is_cron = |process: fs::DirEntry| {
            let name = fs::read_to_string(process.path().join("comm")).unwrap_or_default();
            matches!(name.trim(), "cron" | "crond")
        };
        // With hidepid, a user sees none of root's processes.
        self.is_live
            && self.scheduler == Scheduler::Cron
            && (self.is_root || fs::read("/proc/1/comm").is_ok())
            && !fs::read_dir("/proc").into_iter().flatten().flatten().any(is_cron)
    }

    /// The files that Lifeboat wrote, each with its task name.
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

    /// Runs `systemctl`. Does nothing for cron, which needs no reload.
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
        let failure = Failure::new(ErrorKind::Failed, format!("`{what}` {}", finished.describe()));
        let hint = "a user's timers need that user's systemd: log in as the user, or run `loginctl \
                    enable-linger USER` as root and set XDG_RUNTIME_DIR=/run/user/UID";
        Err(if self.is_root { failure } else { failure.hint(hint) })
    }

    /// Removes files, after stopping their timers.
    fn clear(&self, files: &[(PathBuf, String)], context: &Context) -> Result<(), Failure> {
        for (path, task) in files {
            if let Some(timer) =
                path.file_name().and_then(|name| name.to_str()).filter(|name| name.ends_with(".timer"))
            {
                self.systemctl(&["disable", "--now", timer])?;
            }
            remove_if_present(path)?;
            if context.settings().is_ok() {
                notifying::resolve(context, &Activity::begin("schedule", task), None);
            }
            context.output.text(&format!("removed {}\n", escape::path(path)))?;
        }
        Ok(())
    }
}

/// The user's crontab; empty if it cannot be read.
fn crontab() -> Crontab {
    Crontab::read().unwrap_or_default()
}

fn runs_systemd() -> bool {
    Path::new("/run/systemd/system").exists()
}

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
pub fn install(place: &Place, tasks: &[(Task, bool)], context: &Context) -> CommandResult {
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
    if place.is_live && !place.is_root && !place.is_crontab() {
        context.output.note(
            "a user's timers run only while that user is logged in; `loginctl enable-linger` keeps them \
             running",
        );
    }
    Ok(Outcome::Done)
}

/// Removes the files of both schedulers, unless one is named.
pub fn remove(place: &Place, args: &PlaceArgs, context: &Context) -> CommandResult {
    let (names, other) = (&args.names, place.other().filter(|_| args.with.is_none()));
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
