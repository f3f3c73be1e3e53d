//! Makes a PostgreSQL server archive its WAL with `lifeboat wal push`.
//!
//! The server runs that command under its own account, which can read neither Lifeboat's configuration nor
//! its keys. So it gets a private directory: a script, the repository's address, the stores' access keys, and a
//! writer's key that needs no passphrase.
//!
//! Every role that may replicate can fetch the data directory, so the private directory lies beside it. The data
//! directory only has `lifeboat/push`, which runs the script there, and two files without a secret.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use engine::repo::snapshot::attachment::ContributeError;
use engine::store::directory_of;
use engine::sys::file::{absolute, read_bounded};
use engine::text::escape;
use machine::script;
use serde::Deserialize;
use zeroize::Zeroizing;

use crate::client::DumpSource;
use crate::cluster::configuration::{lines, parse_setting};
use crate::manifest::layout::ClusterLayout;
use crate::postgres::psql;

/// The archiver's subdirectory of the data directory, and the server's `archive_command`.
pub const DIRECTORY: &str = "lifeboat";
const ARCHIVE_COMMAND: &str = "sh lifeboat/push %p";
/// The script in both directories.
pub const SCRIPT_FILE: &str = "push";
pub(crate) const FORWARD_SCRIPT: &str = script!("installer/forward.sh").trim_ascii();
/// The files in the subdirectory that name the private directory, and the host for which its key signs.
pub(crate) const LOCATION_FILE: &str = "location";
pub(crate) const HOST_FILE: &str = "host";
/// The files in the private directory that contain the key and the store addresses.
pub const KEY_FILE: &str = "key";
pub const ADDRESSES_FILE: &str = "lifeboat.toml";
/// The query for a primary's WAL position, and the message for a repository that has WAL beyond it.
pub const POSITION_QUERY: &str = "SELECT to_json(pg_current_wal_insert_lsn()::text)";
pub const FOREIGN_WAL_MESSAGE: &str = "the repository has another server's WAL for this timeline, as after a clone or a rollback of the \
    machine; `lifeboat man point-in-time` explains how to give this server a new timeline";
/// `archive_timeout`: the longest time before an idle server archives a transaction.
const ARCHIVE_TIMEOUT: &str = "60s";
const FILE_MAX_BYTES: u64 = 1 << 20;

/// The query that returns an [`ArchiveSettings`].
pub(crate) const SETTINGS_QUERY: &str = "SELECT json_build_object('system', (SELECT system_identifier::text FROM pg_control_system()), \
    'directory', s->'data_directory', 'wal_level', s->'wal_level', 'mode', s->'archive_mode', \
    'command', s->'archive_command', 'library', s->'archive_library', \
    'timeout_seconds', (s->>'archive_timeout')::int, 'is_standby', pg_is_in_recovery(), \
    'failing', (SELECT last_failed_wal FROM pg_stat_archiver \
                WHERE last_failed_time > coalesce(last_archived_time, '-infinity'))) \
    FROM (SELECT json_object_agg(name, setting) AS s FROM pg_settings) AS settings";

/// The private directory of the cluster in `data_dir`.
pub fn private_directory(data_dir: &Path) -> PathBuf {
    data_dir.components().as_path().with_added_extension(DIRECTORY)
}

/// Where a cluster's archiver and its secrets are. Paths are as the server sees them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ArchiverLocation {
    /// The cluster has never had one.
    Absent,
    /// In the data directory, where releases before 0.5.0 have put it.
    Exposed,
    Private(PathBuf),
    /// The cluster has come without its private directory: to another machine, or into a new container.
    Lost(PathBuf),
}

impl ArchiverLocation {
    /// `read` gives a file of the server; a relative path begins at the data directory.
    pub fn find(mut read: impl FnMut(&Path) -> Option<Vec<u8>>) -> Self {
        if read(&Path::new(DIRECTORY).join(KEY_FILE)).map(Zeroizing::new).is_some() {
            return Self::Exposed;
        }
        let Some(line) = read(&Path::new(DIRECTORY).join(LOCATION_FILE)) else { return Self::Absent };
        let dir = PathBuf::from(String::from_utf8_lossy(&line).trim_end_matches('\n'));
        if read(&dir.join(SCRIPT_FILE)).is_some() { Self::Private(dir) } else { Self::Lost(dir) }
    }

    /// For the cluster in `data_dir` on this machine, outside any container.
    pub fn of_directory(data_dir: &Path) -> Self {
        Self::find(|path| read_bounded(&data_dir.join(path), FILE_MAX_BYTES).ok())
    }

    /// The directory that has the archiver's files now.
    pub fn directory(&self) -> Option<&Path> {
        match self {
            Self::Exposed => Some(Path::new(DIRECTORY)),
            Self::Private(dir) => Some(dir),
            Self::Absent | Self::Lost(_) => None,
        }
    }

    /// What is wrong with an archiver that was once installed.
    pub fn fault(&self) -> Option<String> {
        match self {
            Self::Exposed => Some(
                "the archiver's keys are in the data directory, where a replication role can fetch them"
                    .into(),
            ),
            Self::Lost(dir) => Some(format!("the archiver is missing from {}", escape::path(dir))),
            Self::Absent | Self::Private(_) => None,
        }
    }
}

/// Whether an archiver was ever installed for the cluster in `data_dir`.
pub(crate) fn has_archiver(data_dir: &Path) -> bool {
    data_dir.join(DIRECTORY).join(SCRIPT_FILE).is_file()
}

/// A server's WAL archiving settings and status. Only an administrator can see the directory.
#[derive(Clone, Debug, Deserialize)]
pub struct ArchiveSettings {
    pub system: String,
    pub directory: Option<PathBuf>,
    pub wal_level: String,
    pub mode: String,
    /// `(disabled)` while `mode` is off.
    pub command: Option<String>,
    pub library: Option<String>,
    pub timeout_seconds: u64,
    pub is_standby: bool,
    /// The file that last failed to archive, unless archiving has succeeded since.
    pub failing: Option<String>,
}

impl ArchiveSettings {
    /// True if the server passes its WAL to a command that names Lifeboat. `/bin/true` is the usual way to switch
    /// archiving off without a restart.
    pub fn is_enabled(&self) -> bool {
        self.mode != "off"
            && self.library.as_deref().is_none_or(str::is_empty)
            && self.command.as_deref().is_none_or(|command| command.contains("lifeboat"))
    }

    /// True if the command runs the script that `wal setup` installs, perhaps among others.
    pub fn runs_own_script(&self) -> bool {
        let script = format!("{DIRECTORY}/{SCRIPT_FILE}");
        self.is_enabled() && self.command.as_deref().is_some_and(|command| command.contains(&script))
    }

    /// The command or library by which another program archives the log.
    pub fn other_archiver(&self) -> Option<&str> {
        let is_other = |text: &&str| !["", "(disabled)", ARCHIVE_COMMAND].contains(text);
        self.library.iter().chain(&self.command).map(String::as_str).find(is_other)
    }

    /// The settings to change, each with its value.
    pub fn required_changes(&self) -> Vec<(&'static str, &'static str)> {
        let changes = [
            (self.wal_level == "minimal", "wal_level", "replica"),
            (self.mode == "off", "archive_mode", "on"),
            (self.library.as_deref().is_some_and(|it| !it.is_empty()), "archive_library", ""),
            (self.command.as_deref() != Some(ARCHIVE_COMMAND), "archive_command", ARCHIVE_COMMAND),
            (self.timeout_seconds == 0, "archive_timeout", ARCHIVE_TIMEOUT),
        ];
        changes.into_iter().filter(|(is_due, ..)| *is_due).map(|(_, name, value)| (name, value)).collect()
    }
}

/// The statement that makes one of [`ArchiveSettings::required_changes`].
pub fn statement((name, value): (&str, &str)) -> String {
    format!("ALTER SYSTEM SET {name} = '{}';", value.replace('\'', "''"))
}

/// The address `url` of a store, as the server of `layout` needs it; `None` for a directory that it cannot see.
pub fn store_address(url: &str, layout: &ClusterLayout) -> Option<String> {
    directory_of(url).map_or(Some(url.to_owned()), |dir| {
        Some(layout.to_server_path(&absolute(dir))?.display().to_string())
    })
}

/// The line of the file [`ADDRESSES_FILE`] that names a store.
pub fn address_line(address: &str) -> String {
    // A JSON string is also a valid TOML string.
    format!("url = {}\n", serde_json::Value::from(address))
}

/// Returns a message if one of the job's store `addresses` is missing from `text`, the archiver's configuration.
pub fn missing_store(text: &str, mut addresses: impl Iterator<Item = String>) -> Option<String> {
    let missing = addresses.find(|address| !text.contains(&address_line(address)))?;
    Some(format!("the archiver does not store WAL in {}", missing.split('?').next().unwrap_or_default()))
}

impl DumpSource {
    pub fn run_sql(&self, statements: &str) -> Result<String, ContributeError> {
        Ok(self.output_of(psql(&self.spec.server, "postgres"), statements)?.trim().to_owned())
    }

    pub fn archive_settings(&self) -> Result<ArchiveSettings, ContributeError> {
        let output = self.run_sql(SETTINGS_QUERY)?;
        serde_json::from_str(&output)
            .map_err(|error| ContributeError(format!("unexpected output from psql: {error}")))
    }

    /// Creates a restore point, switches to a new segment, and returns the name of the finished segment.
    pub fn finish_segment(&self) -> Result<String, ContributeError> {
        self.run_sql(
            "SELECT pg_walfile_name(pg_switch_wal()) FROM pg_create_restore_point('lifeboat wal setup')",
        )
    }
}

/// Whether the settings in the data directory `data_dir` keep its server from archiving with Lifeboat.
pub fn is_turned_off(data_dir: &Path) -> bool {
    // `wal setup` writes this file, and it overrides all others.
    let text = fs::read(data_dir.join("postgresql.auto.conf")).unwrap_or_default();
    let settings: BTreeMap<String, String> = lines(&text).filter_map(parse_setting).collect();
    settings.get("archive_mode").is_some_and(|mode| mode == "off")
        || settings.get("archive_command").is_some_and(|command| !command.contains("lifeboat"))
}
