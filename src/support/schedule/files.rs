//! Renders the systemd units and cron files that start scheduled runs.
//!
//! These files only name the run; its command line is built from the configuration when it starts.

use std::path::{Path, PathBuf};

use engine::text::escape;

use crate::schedule::calendar::CalendarSchedule;
use crate::schedule::quote::{self, unit_argument, unit_word};

/// The first line of every generated file, which identifies the file as ours.
pub const GENERATED_HEADER: &str = "# Written by `lifeboat schedule install`";

/// The task that reports missed objectives.
pub const WATCH_TASK: &str = "watch";
/// The option that `watch` gets if no channel sends its alarms, so that cron must mail them.
pub const ONLY_NEW_OPTION: &str = "--only-new";

pub const CRON_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const KEEP_SERVERS: &str = "# A server that a hook has started must outlive the backup.\nKillMode=process\n";
const RESUME_DIRECTIVE: &str = "# Resumes the project even if every process of the backup was killed.\n\
    ExecStopPost=-/bin/sh -c 'test ! -e \"$$1\" || sh \"$$1\" orphaned' sh";
/// The capabilities needed to write in other users' directories, and to give those users access to new files.
const FOREIGN_DIR_CAPABILITIES: &str = " CAP_CHOWN CAP_FSETID CAP_DAC_OVERRIDE";
const SERVICE_TEMPLATE: &str = include_str!("lifeboat.service");
const TIMER_TEMPLATE: &str = include_str!("lifeboat.timer");
const CRON_TEMPLATE: &str = include_str!("lifeboat.cron");
const FILES_PRIVILEGES: &str = include_str!("files.conf");
const SYSTEM_PRIVILEGES: &str = include_str!("system.conf");

#[derive(Debug, thiserror::Error)]
#[error("cannot use the path {} with systemd or cron: it is not printable text", escape::path(.0))]
pub struct UnprintablePath(PathBuf);

/// The program that starts the runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scheduler {
    Systemd,
    Cron,
}

/// The permissions of a run on the machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TaskPrivileges {
    /// Read every file, and write only below these directories.
    Files(Vec<PathBuf>),
    /// Nearly all permissions of root.
    System,
}

#[derive(Clone, Debug)]
pub struct ScheduledTask {
    /// Such as `backup-home`. Only letters, digits, `-` and `_`, so it is safe in any file name.
    pub name: String,
    /// The arguments of `lifeboat`.
    pub arguments: Vec<String>,
    pub repository: String,
    pub when: String,
    pub calendar: CalendarSchedule,
    pub privileges: TaskPrivileges,
    /// The script that resumes what the task has paused, if it pauses anything.
    pub resume_script: Option<PathBuf>,
}

/// The environment that all runs share.
#[derive(Clone, Debug)]
pub struct Installation {
    pub program: PathBuf,
    /// Names and values of environment variables.
    pub variables: Vec<(&'static str, PathBuf)>,
    /// Complete `LoadCredential=` and `LoadCredentialEncrypted=` lines.
    pub credentials: Vec<String>,
    pub state_dir: PathBuf,
    pub cache_dir: PathBuf,
    /// Whether the run writes to a directory owned by another user.
    pub writes_foreign_dirs: bool,
    /// Whether tasks run as root and use the system-wide directories.
    pub is_root: bool,
}

impl ScheduledTask {
    /// The job that this task backs up; `None` if the task is not a backup.
    pub fn job(&self) -> Option<&String> {
        self.arguments.get(1).filter(|_| self.arguments[0] == "backup")
    }

    /// True if it keeps a database's log archived. It then runs so often that it is neither delayed nor retried, and `watch` reports
    /// its failures once they last.
    pub fn is_archiver(&self) -> bool {
        self.arguments[0] == "wal"
    }

    /// The name and contents of each file that `scheduler` needs for this task.
    pub fn files(
        &self,
        scheduler: Scheduler,
        installation: &Installation,
    ) -> Result<Vec<(String, String)>, UnprintablePath> {
        let writable = match &self.privileges {
            TaskPrivileges::Files(paths) if scheduler == Scheduler::Systemd && installation.is_root => {
                &paths[..]
            }
            _ => &[],
        };
        let values = installation.variables.iter().map(|(_, value)| value);
        let mut paths = values.chain(writable).chain([&installation.program]);
        if let Some(path) = paths.find(|path| !quote::is_representable(path)) {
            return Err(UnprintablePath(path.clone()));
        }
        let name = &self.name;
        Ok(match scheduler {
            Scheduler::Systemd => {
                let calendar = prefixed_lines("OnCalendar=", &self.calendar.systemd);
                vec![
                    (format!("lifeboat-{name}.service"), self.render_service(installation)),
                    (
                        format!("lifeboat-{name}.timer"),
                        self.fill(
                            TIMER_TEMPLATE,
                            &[
                                ("calendar", &calendar),
                                (
                                    "delay",
                                    if self.is_archiver() {
                                        "AccuracySec=10s"
                                    } else {
                                        "RandomizedDelaySec=20min"
                                    },
                                ),
                            ],
                        ),
                    ),
                ]
            }
            Scheduler::Cron => vec![(format!("lifeboat-{name}"), self.render_cron(installation))],
        })
    }

    /// Fills in each `{name}` of `template`. It takes one pass, so braces in a value stay as they are.
    fn fill(&self, template: &str, values: &[(&str, &str)]) -> String {
        let (what, when) =
            (quote::escape_description(&self.arguments.join(" ")), quote::escape_description(&self.when));
        let task_values = [("what", what.as_str()), ("when", when.as_str()), ("name", self.name.as_str())];
        let mut parts = template.split('{');
        let mut text = parts.next().unwrap_or_default().to_owned();
        for (name, rest) in parts.filter_map(|part| part.split_once('}')) {
            let value = values.iter().chain(&task_values).find(|(known, _)| *known == name);
            text.extend([value.map_or("", |(_, value)| *value), rest]);
        }
        text
    }

    fn render_service(&self, installation: &Installation) -> String {
        let variable = |(name, value): &(&str, PathBuf)| unit_word(&format!("{name}={}", value.display()));
        let variables: Vec<String> = installation.variables.iter().map(variable).collect();
        let privileges = match &self.privileges {
            _ if !installation.is_root => String::new(),
            TaskPrivileges::System => SYSTEM_PRIVILEGES.to_owned(),
            TaskPrivileges::Files(writable) => {
                // `-` makes a path optional, so the run still starts and can report a missing disk.
                let paths = writable.iter().map(|path| unit_word(&format!("-{}", path.display())));
                let paths = paths.collect::<Vec<_>>().join(" ");
                let own_dirs = [&installation.state_dir, &installation.cache_dir];
                let own_dirs = own_dirs.map(|path| unit_argument(&path.to_string_lossy())).join(" ");
                let (extra_capabilities, no_setgid) = if installation.writes_foreign_dirs {
                    (FOREIGN_DIR_CAPABILITIES, "false")
                } else {
                    ("", "true")
                };
                self.fill(
                    FILES_PRIVILEGES,
                    &[
                        ("override", extra_capabilities),
                        ("no_setgid", no_setgid),
                        ("own", &own_dirs),
                        ("writable", &paths),
                    ],
                )
            }
        };
        let kill_mode =
            if self.privileges == TaskPrivileges::System && (self.job().is_some() || self.is_archiver()) {
                KEEP_SERVERS
            } else {
                ""
            };
        let (program, variables) =
            (executable(&installation.program), prefixed_lines("Environment=", &variables));
        let resume =
            |script: &PathBuf| format!("{RESUME_DIRECTIVE} {}\n", unit_argument(&script.to_string_lossy()));
        let resume = self.resume_script.as_ref().map(resume).unwrap_or_default();
        let privileges =
            format!("{}\n{kill_mode}{resume}{privileges}", prefixed_lines("", &installation.credentials));
        let text = self.fill(
            SERVICE_TEMPLATE,
            &[
                ("program", &program),
                ("variables", &variables),
                ("rights", &privileges),
                ("restart", if self.is_archiver() { "no" } else { "on-failure" }),
            ],
        );
        format!("{}\n", text.trim_end())
    }

    /// The command with which cron runs the task, in crontab syntax.
    pub fn cron_command(&self, installation: &Installation) -> String {
        let quote_path = |path: &Path| quote::cron_word(&path.to_string_lossy());
        let lock = quote_path(&installation.state_dir.join(format!("schedule-{}.lock", self.name)));
        let program = quote_path(&installation.program);
        // Without -o, a server that a hook starts would inherit the lock, and keep it.
        format!("flock -n -o -E 11 {lock} nice -n 10 ionice -c 3 {program} schedule run {}", self.name)
    }

    /// Renders the cron file. Cron mails any output, so the command is silent on success, when busy (status
    /// 11) and when not due (14).
    fn render_cron(&self, installation: &Installation) -> String {
        // `watch` sends its own alarms (status 5); cron would mail them again every hour.
        let silent_statuses = if self.name == WATCH_TASK { "5|11" } else { "11|14" };
        let (delay, silent_statuses) = if self.is_archiver() {
            ("", "1|4|10|11|14")
        } else {
            ("sleep $(shuf -n 1 -i 0-1200); ", silent_statuses)
        };
        let run = match self.cron_command(installation) {
            // Standard output has the new alarms, and goes to cron. Warnings would be repeated every hour.
            run if self.arguments.iter().any(|word| word == ONLY_NEW_OPTION) => {
                format!("exec 3>&1; out=$({run} 2>&1 >&3 3>&-)")
            }
            run => format!("out=$({run} 2>&1)"),
        };
        let command = format!(
            "{delay}mkdir -p -m 700 {}; {run} || case $? in {silent_statuses}) ;; \
             *) echo \"$out\" ;; esac",
            quote::cron_word(&installation.state_dir.to_string_lossy()),
        );
        let user = if installation.is_root { "root " } else { "" };
        let line = |fields: &String| format!("{fields} {user}{command}");
        let variable = |(name, value): &(&str, PathBuf)| {
            format!("{name}={}", quote::cron_value(&value.to_string_lossy()))
        };
        let variables = installation.variables.iter().map(variable).collect::<Vec<_>>().join("\n");
        let lines = self.calendar.cron.iter().map(line).collect::<Vec<_>>().join("\n");
        self.fill(CRON_TEMPLATE, &[("path", CRON_PATH), ("variables", &variables), ("lines", &lines)])
    }
}

/// The configuration path set in a generated service or cron file.
pub fn configuration_of(text: &str) -> Option<PathBuf> {
    variable_of(text, "LIFEBOAT_CONFIG")
}

/// The path that a generated unit or cron file gives the variable `name`.
pub fn variable_of(text: &str, name: &str) -> Option<PathBuf> {
    let value = |start: String| text.lines().find_map(|line| line.strip_prefix(&start));
    let quoted = |start: String| value(start)?.strip_suffix('"');
    let from_cron = || quoted(format!("{name}=\"")).or_else(|| value(format!("{name}="))).map(str::to_owned);
    quoted(format!("Environment=\"{name}="))
        .map(quote::unquote_unit_word)
        .or_else(from_cron)
        .map(PathBuf::from)
}

/// Whether a generated service may write into directories of other users.
pub fn writes_foreign_dirs(text: &str) -> bool {
    text.lines().any(|line| line.starts_with("CapabilityBoundingSet=") && line.ends_with(" CAP_DAC_OVERRIDE"))
}

/// The program that a generated service or cron file starts.
pub fn program_of(text: &str) -> Option<PathBuf> {
    let mut lines = text.lines().filter(|line| !line.starts_with('#') && !line.starts_with("Description="));
    let (command, _) = lines.find_map(|line| line.rsplit_once(" schedule run "))?;
    if let Some(command) = command.strip_suffix('"') {
        let word = command.strip_prefix("ExecStart=\"").or_else(|| Some(command.split_once(" sh \"")?.1))?;
        return Some(quote::unquote_unit_word(&word.replace("$$", "$")).into());
    }
    Some(quote::unquote_cron_word(command.split_once("ionice -c 3 ")?.1).into())
}

/// The program part of a systemd command. Uses `sh` if the path has characters that systemd refuses.
fn executable(path: &Path) -> String {
    let text = path.to_string_lossy();
    if text.contains(['\'', '"', '\\', '$']) {
        format!("/bin/sh -c 'exec \"$$@\"' sh {}", unit_argument(&text))
    } else {
        unit_word(&text)
    }
}

fn prefixed_lines(key: &str, values: &[String]) -> String {
    values.iter().map(|value| format!("{key}{value}")).collect::<Vec<_>>().join("\n")
}
