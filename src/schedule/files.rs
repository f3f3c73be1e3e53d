//! Renders the systemd units and cron files that start scheduled runs.
//!
//! These files only name the run; its command line is built from the configuration when it starts.

use std::path::{Path, PathBuf};

use crate::schedule::calendar::Calendar;

/// The first line of every generated file, which identifies the file as ours.
pub const MARK: &str = "# Written by `lifeboat schedule install`";

/// The task that reports missed objectives.
pub const WATCH: &str = "watch";

const KEEP_SERVERS: &str = "# A server that a hook has started must outlive the backup.\nKillMode=process\n";
const SERVICE: &str = include_str!("lifeboat.service");
const TIMER: &str = include_str!("lifeboat.timer");
const CRON: &str = include_str!("lifeboat.cron");
const FILES: &str = include_str!("files.conf");
const SYSTEM: &str = include_str!("system.conf");

/// The program that starts the runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scheduler {
    Systemd,
    Cron,
}

/// The permissions of a run on the machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rights {
    /// Read every file, and write only below these directories.
    Files(Vec<PathBuf>),
    /// Nearly all permissions of root.
    System,
}

#[derive(Clone, Debug)]
pub struct Task {
    /// Such as `backup-home`. Only letters, digits, `-` and `_`, so it is safe in any file name.
    pub name: String,
    /// The arguments of `lifeboat`.
    pub words: Vec<String>,
    pub repository: String,
    pub when: String,
    pub calendar: Calendar,
    pub rights: Rights,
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
    pub is_guest: bool,
    /// Whether tasks run as root and use the system-wide directories.
    pub is_root: bool,
}

impl Task {
    /// The job that this task backs up; `None` if the task is not a backup.
    pub fn job(&self) -> Option<&String> {
        self.words.get(1).filter(|_| self.words[0] == "backup")
    }

    /// The name and contents of each file that `scheduler` needs for this task.
    pub fn files(&self, scheduler: Scheduler, installation: &Installation) -> Vec<(String, String)> {
        let fill = |template: &str| {
            template
                .replace("{what}", &self.words.join(" ").replace('%', "%%"))
                .replace("{when}", &self.when)
                .replace("{name}", &self.name)
        };
        match scheduler {
            Scheduler::Systemd => vec![
                (format!("lifeboat-{}.service", self.name), self.service(&fill(SERVICE), installation)),
                (
                    format!("lifeboat-{}.timer", self.name),
                    fill(TIMER).replace("{calendar}", &lines("OnCalendar=", &self.calendar.systemd)),
                ),
            ],
            Scheduler::Cron => {
                vec![(format!("lifeboat-{}", self.name), self.cron(&fill(CRON), installation))]
            }
        }
    }

    fn service(&self, template: &str, installation: &Installation) -> String {
        let variable = |(name, value): &(&str, PathBuf)| quoted(&format!("{name}={}", value.display()));
        let variables: Vec<String> = installation.variables.iter().map(variable).collect();
        let rights = match &self.rights {
            _ if !installation.is_root => String::new(),
            Rights::System => SYSTEM.to_owned(),
            Rights::Files(writable) => {
                // `-` makes a path optional, so the run still starts and can report a missing disk.
                let paths = writable.iter().map(|path| quoted(&format!("-{}", path.display())));
                let own = [&installation.state_dir, &installation.cache_dir].map(|path| argument(path));
                FILES
                    .replace("{override}", if installation.is_guest { " CAP_DAC_OVERRIDE" } else { "" })
                    .replace("{own}", &own.join(" "))
                    .replace("{writable}", &paths.collect::<Vec<_>>().join(" "))
            }
        };
        let servers = if self.rights == Rights::System && self.job().is_some() { KEEP_SERVERS } else { "" };
        let text = template
            .replace("{program}", &executable(&installation.program))
            .replace("{variables}", &lines("Environment=", &variables))
            .replace("{rights}", &format!("{}\n{servers}{rights}", lines("", &installation.credentials)));
        format!("{}\n", text.trim_end())
    }

    /// Renders the cron file. Cron mails any output, so the command is silent on success, when busy (status
    /// 11) and when not due (14).
    fn cron(&self, template: &str, installation: &Installation) -> String {
        let word = |path: &Path| format!("'{}'", path.display().to_string().replace('\'', "'\\''"));
        let lock = word(&installation.state_dir.join(format!("schedule-{}.lock", self.name)));
        // `watch` sends its own alarms (status 5); cron would mail them again every hour.
        let silent = if self.name == WATCH { "5|11" } else { "11|14" };
        // Without -o, a server that a hook starts would inherit the lock, and keep it.
        let command = format!(
            "sleep $(shuf -n 1 -i 0-1200); mkdir -p -m 700 {}; out=$(flock -n -o -E 11 {lock} nice -n 10 \
             ionice -c 3 {} schedule run {} 2>&1) || case $? in {silent}) ;; *) echo \"$out\" ;; esac",
            word(&installation.state_dir),
            word(&installation.program),
            self.name
        );
        let user = if installation.is_root { "root " } else { "" };
        // In cron, a percent sign ends the command.
        let line = |fields: &String| format!("{fields} {user}{}", command.replace('%', "\\%"));
        let variables =
            installation.variables.iter().map(|(name, value)| format!("{name}=\"{}\"", value.display()));
        template
            .replace("{variables}", &variables.collect::<Vec<_>>().join("\n"))
            .replace("{lines}", &self.calendar.cron.iter().map(line).collect::<Vec<_>>().join("\n"))
    }
}

/// The configuration path set in a generated service or cron file.
pub fn configuration_of(text: &str) -> Option<PathBuf> {
    let value = |start: &str| text.lines().find_map(|line| line.strip_prefix(start)?.strip_suffix('"'));
    value("Environment=\"LIFEBOAT_CONFIG=").map(unquoted).or(value("LIFEBOAT_CONFIG=\"").map(PathBuf::from))
}

/// The program that a generated service or cron file starts.
pub fn program_of(text: &str) -> Option<PathBuf> {
    let (command, _) = text.lines().find_map(|line| line.rsplit_once(" schedule run "))?;
    if let Some(command) = command.strip_suffix('"') {
        let word = command.strip_prefix("ExecStart=\"").or_else(|| Some(command.split_once(" sh \"")?.1))?;
        return Some(unquoted(&word.replace("$$", "$")));
    }
    let (_, word) = command.strip_suffix('\'')?.split_once("ionice -c 3 '")?;
    Some(word.replace("'\\''", "'").replace("\\%", "%").into())
}

fn unquoted(word: &str) -> PathBuf {
    word.replace("%%", "%").replace("\\\"", "\"").replace("\\\\", "\\").into()
}

/// The program part of a systemd command. Uses `sh` if the path has characters that systemd refuses.
fn executable(path: &Path) -> String {
    let text = path.display().to_string();
    if text.contains(['\'', '"', '\\', '$']) {
        format!("/bin/sh -c 'exec \"$$@\"' sh {}", argument(path))
    } else {
        quoted(&text)
    }
}

fn argument(path: &Path) -> String {
    quoted(&path.display().to_string().replace('$', "$$"))
}

fn lines(key: &str, values: &[String]) -> String {
    values.iter().map(|value| format!("{key}{value}")).collect::<Vec<_>>().join("\n")
}

fn quoted(word: &str) -> String {
    format!("\"{}\"", word.replace('\\', "\\\\").replace('"', "\\\"").replace('%', "%%"))
}
