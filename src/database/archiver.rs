//! Makes a PostgreSQL server archive its log with `lifeboat wal push`.
//!
//! The server runs that command under its own account, which can read neither Lifeboat's configuration nor
//! its keys. So it gets a directory `lifeboat` among its own files: a script, the repository's address, and a
//! key that needs no passphrase. Base backups carry that directory, so a recovered server has it too.

use std::path::PathBuf;

use serde::Deserialize;

use crate::database::client::Source;
use crate::database::postgres::psql;
use crate::repo::snapshot::attachment::ContributeError;
use crate::sys::command::Invocation;

/// The directory in the data directory, and the command that the server runs from the data directory.
pub const DIRECTORY: &str = "lifeboat";
pub const COMMAND: &str = "sh lifeboat/push %p";
/// How long a quiet server may keep a transaction out of the archive.
pub const TIMEOUT: &str = "60s";

/// Creates a private file from the input, in one step.
const WRITE: &str = r#"
set -e
umask 077
mkdir -p -- "${1%/*}"
cat > "$1.new"
sync -- "$1.new"
mv -fT -- "$1.new" "$1""#;

/// What a server says of its archiving. A user who is no administrator is not shown the directory.
#[derive(Clone, Debug, Deserialize)]
pub struct Archiving {
    pub system: String,
    pub directory: Option<PathBuf>,
    pub wal_level: String,
    pub mode: String,
    /// `(disabled)` while `mode` is off.
    pub command: Option<String>,
    pub library: Option<String>,
    pub timeout_seconds: u64,
    pub is_standby: bool,
    /// The file at which the archiver has failed last, unless it has succeeded since.
    pub failing: Option<String>,
    /// The time of day, in microseconds since 1970.
    pub now_micros: i64,
}

impl Archiving {
    /// True if the server hands its log to a command that names Lifeboat. `/bin/true` is the usual way to
    /// switch archiving off without a restart.
    pub fn is_on(&self) -> bool {
        self.mode != "off"
            && self.library.as_deref().is_none_or(str::is_empty)
            && self.command.as_deref().is_none_or(|command| command.contains("lifeboat"))
    }

    /// The command or library by which another program archives the log.
    pub fn other_archiver(&self) -> Option<&str> {
        let is_other = |text: &&str| !["", "(disabled)", COMMAND].contains(text);
        self.library.iter().chain(&self.command).map(String::as_str).find(is_other)
    }

    /// The settings to change, each with its value.
    pub fn changes(&self) -> Vec<(&'static str, &'static str)> {
        let changes = [
            (self.wal_level == "minimal", "wal_level", "replica"),
            (self.mode == "off", "archive_mode", "on"),
            (self.library.as_deref().is_some_and(|it| !it.is_empty()), "archive_library", ""),
            (self.command.as_deref() != Some(COMMAND), "archive_command", COMMAND),
            (self.timeout_seconds == 0, "archive_timeout", TIMEOUT),
        ];
        changes.into_iter().filter(|(is_due, ..)| *is_due).map(|(_, name, value)| (name, value)).collect()
    }
}

/// The statement that makes one of [`Archiving::changes`].
pub fn statement((name, value): (&str, &str)) -> String {
    format!("ALTER SYSTEM SET {name} = '{value}';")
}

impl Source {
    pub fn sql(&self, statements: &str) -> Result<String, ContributeError> {
        Ok(self.ask(psql(&self.spec.server, "postgres"), statements)?.trim().to_owned())
    }

    pub fn archiving(&self) -> Result<Archiving, ContributeError> {
        let setting = |name: &str| format!("(SELECT setting FROM pg_settings WHERE name = '{name}')");
        let answer = self.sql(&format!(
            "SELECT json_build_object('system', (SELECT system_identifier::text FROM pg_control_system()), \
             'directory', {}, 'wal_level', {}, 'mode', {}, 'command', {}, 'library', {}, \
             'timeout_seconds', {}::int, 'is_standby', pg_is_in_recovery(), \
             'failing', (SELECT last_failed_wal FROM pg_stat_archiver \
                         WHERE last_failed_time > coalesce(last_archived_time, '-infinity')), \
             'now_micros', (extract(epoch FROM clock_timestamp()) * 1000000)::bigint)",
            setting("data_directory"),
            setting("wal_level"),
            setting("archive_mode"),
            setting("archive_command"),
            setting("archive_library"),
            setting("archive_timeout"),
        ))?;
        serde_json::from_str(&answer)
            .map_err(|error| ContributeError(format!("unexpected answer from psql: {error}")))
    }

    /// Writes a restore point, ends the segment that has it, and returns that segment's name.
    pub fn finish_segment(&self) -> Result<String, ContributeError> {
        self.sql("SELECT pg_walfile_name(pg_switch_wal()) FROM pg_create_restore_point('lifeboat wal setup')")
    }
}

/// A server's data directory on this machine. All that is done in it is done by its owner, who could
/// otherwise lead root astray with a link.
pub struct Home<'a> {
    pub source: &'a Source,
    pub directory: PathBuf,
    /// The owner's uid and gid, unless they are ours.
    pub owner: Option<(u32, u32)>,
}

impl Home<'_> {
    fn shell(&self, arguments: &[&str], input: &str) -> Result<String, ContributeError> {
        let mut invocation = Invocation::new("/bin/sh", arguments).variable("PATH", "/usr/bin:/bin");
        (invocation.user, invocation.clean_environment) = (self.owner, true);
        invocation.environment.directory = Some(self.directory.clone());
        self.source.ask(invocation, input)
    }

    pub fn write(&self, name: &str, contents: &str) -> Result<(), ContributeError> {
        self.shell(&["-c", WRITE, "sh", &format!("{DIRECTORY}/{name}")], contents).map(drop)
    }

    /// Runs the server's command with `argument` in the place of a file.
    pub fn run(&self, argument: &str) -> Result<String, ContributeError> {
        self.shell(&[&format!("{DIRECTORY}/push"), argument], "")
    }
}
