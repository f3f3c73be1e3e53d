//! Where the scheduled runs are installed, and whether they will start.

use std::fs::{self};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use config::environment;
use context::Context;
use context::disks;
use context::exit::Failure;
use engine::base::error_kind::ErrorKind;
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::file::remove_if_present;
use engine::sys::open_files::other_processes;
use engine::sys::target::shared::is_group_shared;
use engine::text::escape;
use support::schedule::files::{
    GENERATED_HEADER, Installation, ScheduledTask, Scheduler, TaskPrivileges, configuration_of, program_of,
    writes_foreign_dirs,
};

use crate::notify::{self, Activity};
use crate::schedule::crontab::UserCrontab;
use crate::schedule::heartbeat::{ForegroundScheduler, Liveness};
use crate::schedule::{ScheduleOptions, installed, normalized_path, rclone};

/// The directories in which systemd looks for plain and for encrypted credentials.
const CREDENTIAL_DIRS: [(&str, &str); 2] =
    [("LoadCredential", "/etc/credstore"), ("LoadCredentialEncrypted", "/etc/credstore.encrypted")];

const SYSTEMD_UNIT_DIR: &str = "/etc/systemd/system";
const CRON_DIR: &str = "/etc/cron.d";

/// Where schedule files are installed, and which scheduler reads them.
pub struct ScheduleLocation {
    pub dir: PathBuf,
    pub scheduler: Scheduler,
    pub is_root: bool,
    /// False for a directory given with `--dir`, which no scheduler reads yet.
    pub is_live: bool,
    /// Set if that starts the tasks, or last did so, in place of `scheduler`.
    pub(crate) foreground: Option<ForegroundScheduler>,
}

impl ScheduleLocation {
    pub fn new(request: &ScheduleOptions, context: &Context) -> Result<Self, Failure> {
        let location = Self::of_system(request, context)?;
        let foreground =
            (request.with.is_none() && location.is_live).then(|| ForegroundScheduler::find(context));
        let foreground = foreground
            .flatten()
            .filter(|found| found.liveness == Liveness::Running || !location.has_any_task());
        Ok(Self { foreground, ..location })
    }

    /// The command after which the configured tasks will start.
    pub fn fix_command(&self) -> &'static str {
        if self.foreground.is_some() { "lifeboat schedule run" } else { "lifeboat schedule install" }
    }

    fn of_system(request: &ScheduleOptions, context: &Context) -> Result<Self, Failure> {
        let is_root = context.environment.is_root;
        let scheduler =
            request.with.unwrap_or(if runs_systemd() { Scheduler::Systemd } else { Scheduler::Cron });
        let dir = match (&request.dir, scheduler) {
            (Some(dir), _) => dir.clone(),
            (None, Scheduler::Systemd) if is_root => SYSTEMD_UNIT_DIR.into(),
            (None, Scheduler::Cron) => CRON_DIR.into(),
            (None, Scheduler::Systemd) => {
                let config = context.environment.path("XDG_CONFIG_HOME").filter(|path| path.is_absolute());
                let home = || Some(context.environment.path("HOME")?.join(".config"));
                let config = config.or_else(home).ok_or_else(|| Failure::usage("HOME is not set"))?;
                config.join("systemd/user")
            }
        };
        let location = Self { dir, scheduler, is_root, is_live: request.dir.is_none(), foreground: None };
        // Keep using cron if an earlier install chose it with `--with cron`.
        let is_undecided = request.with.is_none()
            && scheduler == Scheduler::Systemd
            && location.generated_files().is_empty();
        if is_undecided && location.is_live && !is_root && !crontab().tasks().is_empty() {
            return Ok(Self { dir: CRON_DIR.into(), scheduler: Scheduler::Cron, ..location });
        }
        Ok(location.other_scheduler().filter(|_| is_undecided).unwrap_or(location))
    }

    /// The `ScheduleLocation` of this machine's other scheduler, if Lifeboat has files installed there.
    pub(crate) fn other_scheduler(&self) -> Option<Self> {
        let (dir, scheduler, is_live) = match self.scheduler {
            Scheduler::Systemd => (CRON_DIR, Scheduler::Cron, true),
            Scheduler::Cron => (SYSTEMD_UNIT_DIR, Scheduler::Systemd, runs_systemd()),
        };
        let other = Self { dir: dir.into(), scheduler, is_root: true, is_live, foreground: None };
        (self.is_live && self.is_root && !other.generated_files().is_empty()).then_some(other)
    }

    /// Whether the runs belong in the user's crontab.
    pub(crate) fn is_crontab(&self) -> bool {
        self.is_live && self.scheduler == Scheduler::Cron && !self.is_root
    }

    /// Whether any task is installed, whatever its state.
    pub(crate) fn has_any_task(&self) -> bool {
        self.foreground.as_ref().is_some_and(|found| found.liveness != Liveness::NeverStarted)
            || !self.installed_texts().is_empty()
            || self.other_scheduler().is_some()
    }

    /// The name of the task and the text of each installed file, or of its lines in the crontab.
    pub(crate) fn installed_texts(&self) -> Vec<(String, String)> {
        if self.is_crontab() {
            let crontab = crontab();
            return crontab.tasks().into_iter().map(|task| (task.clone(), crontab.text_of(&task))).collect();
        }
        self.generated_files()
            .into_iter()
            .map(|(path, task)| (task, fs::read_to_string(path).unwrap_or_default()))
            .collect()
    }

    /// True if cron ignores the file at `path`, because somebody besides root could change it.
    pub(crate) fn is_ignored_by_cron(&self, path: &Path) -> bool {
        let is_insecure = |file: fs::Metadata| file.uid() != 0 || file.mode() & 0o022 != 0;
        self.is_live && self.scheduler == Scheduler::Cron && path.metadata().is_ok_and(is_insecure)
    }

    /// Fails if the installed files belong to another configuration that still exists.
    pub(crate) fn ensure_same_config(&self, context: &Context) -> Result<(), Failure> {
        let config_path = config::locate(context.global.config.as_deref(), &context.environment);
        let Some(config_path) = config_path.map(|path| path.canonicalize().unwrap_or(path)) else {
            return Ok(());
        };
        let config_of = |(_, text): (String, String)| configuration_of(&text)?.canonicalize().ok();
        let Some(other) =
            self.installed_texts().into_iter().filter_map(config_of).find(|path| *path != config_path)
        else {
            return Ok(());
        };
        let other = escape::shell(&other.to_string_lossy());
        Err(Failure::usage(format!("the installed schedules belong to {other}; nothing was changed"))
            .hint(format!("put all jobs into one file, or run `lifeboat schedule remove --config {other}`")))
    }

    /// The names of installed tasks that the configuration no longer has.
    pub fn orphans(&self, tasks: &[ScheduledTask], context: &Context) -> Vec<String> {
        if self.ensure_same_config(context).is_err() {
            return Vec::new();
        }
        let mut names: Vec<String> = self.installed_texts().into_iter().map(|(name, _)| name).collect();
        names.retain(|name| tasks.iter().all(|task| task.name != *name));
        names.dedup();
        names
    }

    pub fn files(&self, task: &ScheduledTask, context: &Context) -> Result<Vec<(String, String)>, Failure> {
        let files = task.files(self.scheduler, &self.installation(task, context)?);
        files.map_err(|unfit| Failure::usage(unfit.to_string()).hint("rename it, or use a symlink to it"))
    }

    pub(crate) fn installation(
        &self,
        task: &ScheduledTask,
        context: &Context,
    ) -> Result<Installation, Failure> {
        let program = environment::current_exe()?;
        let config = config::locate(context.global.config.as_deref(), &context.environment)
            .and_then(|path| std::path::absolute(path).ok());
        let (state_dir, cache_dir) =
            (normalized_path(&context.state_dir()?), normalized_path(&context.cache_dir()?));
        let repository = &context.settings()?.repository[&task.repository];
        // Give scheduled runs the directories that `lifeboat status` uses for the current user.
        let variables = [
            ("HOME", context.environment.path("HOME").as_deref().map(normalized_path)),
            ("LIFEBOAT_CONFIG", config),
            ("LIFEBOAT_STATE_DIR", Some(state_dir.clone())),
            ("LIFEBOAT_CACHE_DIR", Some(cache_dir.clone())),
            ("RCLONE_CONFIG", rclone::config_variable(repository, context)),
        ];
        let variables = variables.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
        let credentials = if repository.has_key_source() { Vec::new() } else { self.credential_lines() };
        let uses_shared_dir = self.writes_to_shared_dir(task, [&state_dir, &cache_dir], context);
        Ok(Installation {
            program,
            variables,
            credentials,
            state_dir,
            cache_dir,
            writes_foreign_dirs: uses_shared_dir,
            is_root: self.is_root,
        })
    }

    /// Whether the task writes into a directory that other users own or share. The result is the same while the disk is
    /// unmounted.
    fn writes_to_shared_dir(
        &self,
        task: &ScheduledTask,
        local_dirs: [&PathBuf; 2],
        context: &Context,
    ) -> bool {
        let TaskPrivileges::Files(dirs) = &task.privileges else { return false };
        let unit = self.dir.join(format!("lifeboat-{}.service", task.name));
        dirs.iter().any(|dir| {
            let is_foreign =
                dir.metadata().is_ok_and(|found| found.uid() != 0 || is_group_shared(found.mode()));
            if local_dirs.contains(&dir) || disks::has_repository(dir) {
                return is_foreign;
            }
            let as_installed =
                || fs::read_to_string(&unit).map_or(is_foreign, |text| writes_foreign_dirs(&text));
            disks::owner(context, dir).is_some_and(|owner| owner != 0) || as_installed()
        })
    }

    /// Whether the task has a line in the crontab or all of its files, whatever they contain.
    fn has_task(&self, task: &ScheduledTask, context: &Context) -> bool {
        if self.is_crontab() {
            return crontab().tasks().contains(&task.name);
        }
        let has_files = |location: &ScheduleLocation| {
            location
                .files(task, context)
                .is_ok_and(|all| all.iter().all(|(name, _)| location.dir.join(name).exists()))
        };
        has_files(self) || self.other_scheduler().as_ref().is_some_and(has_files)
    }

    /// Whether the task was installed on this machine, and something other than Lifeboat has deleted it.
    pub(crate) fn was_deleted(&self, task: &ScheduledTask, context: &Context) -> bool {
        self.is_live
            && self.foreground.is_none()
            && installed::is_recorded(&task.name, context)
            && !self.has_task(task, context)
    }

    /// Records which of the `tasks` are installed, so that their deletion is detected.
    pub(crate) fn record_installed<'t>(
        &self,
        tasks: impl Iterator<Item = &'t ScheduledTask>,
        context: &Context,
    ) {
        if self.is_live && self.ensure_same_config(context).is_ok() {
            let new = tasks
                .filter(|task| !installed::is_recorded(&task.name, context) && self.has_task(task, context));
            new.for_each(|task| installed::record(&task.name, context));
        }
    }

    /// Forgets that the `is_chosen` tasks were installed, and resolves their alarms.
    pub(crate) fn forget(&self, is_chosen: impl Fn(&str) -> bool, context: &Context) {
        let names = installed::forget(|task| self.is_live && is_chosen(task), context);
        for task in names.iter().filter(|_| context.settings().is_ok()) {
            notify::resolve(context, &Activity::begin("schedule", task), None);
        }
    }

    /// Unit file lines that load Lifeboat's keys from systemd's credential stores.
    pub(crate) fn credential_lines(&self) -> Vec<String> {
        let is_system_unit = self.is_root && self.scheduler == Scheduler::Systemd;
        let credential_dirs = CREDENTIAL_DIRS.into_iter().filter(|_| is_system_unit);
        let lines = credential_dirs.flat_map(|(key, dir)| {
            ["lifeboat.identity", "lifeboat.passphrase"].map(|name| (key, name, Path::new(dir).join(name)))
        });
        let existing = lines.filter(|(.., path)| path.exists());
        existing.map(|(key, name, path)| format!("{key}={name}:{}", path.display())).collect()
    }

    /// Whether the task is installed: `yes`, `no`, `outdated`, `inactive` if nothing would start it, or `external`.
    pub fn state(&self, task: &ScheduledTask, context: &Context) -> Result<&'static str, Failure> {
        if let Some(foreground) = &self.foreground {
            return Ok(foreground.state(&task.name));
        }
        let files = self.files(task, context)?;
        if self.was_deleted(task, context) {
            return Ok("inactive");
        }
        if self.is_crontab() {
            let listed = crontab();
            return Ok(match program_of(&listed.text_of(&task.name)) {
                Some(program) if !program.exists() || self.is_cron_missing() => "inactive",
                Some(_) if files.iter().all(|(_, text)| listed.contains_lines(text)) => "yes",
                Some(_) if self.ensure_same_config(context).is_ok() => "outdated",
                _ => "no",
            });
        }
        let up_to_date =
            files.iter().map(|(name, text)| Some(fs::read_to_string(self.dir.join(name)).ok()? == *text));
        let up_to_date: Vec<Option<bool>> = up_to_date.collect();
        let cannot_start =
            |name: &str| self.is_program_missing(name) || self.is_ignored_by_cron(&self.dir.join(name));
        Ok(if up_to_date.iter().all(Option::is_none) || self.ensure_same_config(context).is_err() {
            "no"
        } else if !self.is_active(task) || files.iter().any(|(name, _)| cannot_start(name)) {
            "inactive"
        } else if up_to_date.iter().all(|same| *same == Some(true)) {
            "yes"
        } else {
            "outdated"
        })
    }

    /// False if systemd does not respond, as when a user's command runs outside a login session, or if the
    /// scheduler is external.
    pub(crate) fn is_reachable(&self) -> bool {
        match &self.foreground {
            Some(foreground) => foreground.liveness != Liveness::External,
            None => self.systemctl(&["show", "--property=Version"]).is_ok(),
        }
    }

    /// True if the installed file `name` starts a program that no longer exists.
    fn is_program_missing(&self, name: &str) -> bool {
        let program = fs::read_to_string(self.dir.join(name)).ok().and_then(|text| program_of(&text));
        self.is_live && program.is_some_and(|program| matches!(program.try_exists(), Ok(false)))
    }

    pub(crate) fn is_active(&self, task: &ScheduledTask) -> bool {
        let timer = format!("lifeboat-{}.timer", task.name);
        let check = |question: &str| self.systemctl(&[question, &timer]).is_ok();
        !self.is_cron_missing() && check("is-enabled") && check("is-active")
    }

    pub(crate) fn is_cron_missing(&self) -> bool {
        // With hidepid, a user sees none of root's processes.
        self.is_live
            && self.scheduler == Scheduler::Cron
            && (self.is_root || fs::read("/proc/1/comm").is_ok())
            && !other_processes().iter().any(|process| matches!(&*process.program, "cron" | "crond"))
    }

    /// The files that Lifeboat wrote, each with its task name.
    pub(crate) fn generated_files(&self) -> Vec<(PathBuf, String)> {
        let files = fs::read_dir(&self.dir).into_iter().flatten().flatten();
        let generated = files.filter_map(|file| {
            let name = file.file_name().into_string().ok()?;
            let task = name.strip_prefix("lifeboat-")?;
            let task = task.strip_suffix(".service").or(task.strip_suffix(".timer")).unwrap_or(task);
            let is_generated =
                fs::read_to_string(file.path()).is_ok_and(|text| text.starts_with(GENERATED_HEADER));
            is_generated.then(|| (file.path(), task.to_owned()))
        });
        let mut generated: Vec<_> = generated.collect();
        generated.sort();
        generated
    }

    /// Runs `systemctl`. Does nothing for cron, which needs no reload.
    pub(crate) fn systemctl(&self, args: &[&str]) -> Result<(), Failure> {
        if !self.is_live || self.scheduler == Scheduler::Cron {
            return Ok(());
        }
        let scope = if self.is_root { "--system" } else { "--user" };
        let invocation = Invocation::new("systemctl", [&[scope], args].concat());
        let output = invocation.run(ChildInput::Nothing, None)?;
        if output.is_success() {
            return Ok(());
        }
        let command = invocation.display();
        let failure = Failure::new(ErrorKind::Failed, format!("`{command}` {}", output.describe()));
        let hint = "a user's timers need that user's systemd: log in as the user, or run `loginctl \
                    enable-linger USER` as root and set XDG_RUNTIME_DIR=/run/user/UID";
        Err(if self.is_root { failure } else { failure.hint(hint) })
    }

    /// Removes files, after stopping their timers.
    pub(crate) fn remove_files(&self, files: &[(PathBuf, String)], context: &Context) -> Result<(), Failure> {
        for (path, task) in files {
            if let Some(timer) =
                path.file_name().and_then(|name| name.to_str()).filter(|name| name.ends_with(".timer"))
            {
                self.systemctl(&["disable", "--now", timer])?;
            }
            remove_if_present(path)?;
            if context.settings().is_ok() {
                notify::resolve(context, &Activity::begin("schedule", task), None);
            }
            context.output.text(&format!("removed {}\n", escape::path(path)))?;
        }
        Ok(())
    }
}

/// The user's crontab; empty if it cannot be read.
fn crontab() -> UserCrontab {
    UserCrontab::read().unwrap_or_default()
}

fn runs_systemd() -> bool {
    Path::new("/run/systemd/system").exists()
}
