//! `[[job.NAME.database]]`: settings and schema for the databases that a job dumps.

use std::path::PathBuf;
use std::time::Duration;

use engine::repo::snapshot::engine::DatabaseEngine;
use machine::container;
use support::keys;
use support::schema::ValueKind;

const ENGINES: &[&str] = &["postgres", "mysql", "mariadb", "sqlite", "redis", "command"];
const METHODS: &[&str] = &["dump", "base", "stream", "bgsave"];
pub(crate) const CONTAINER: ValueKind =
    ValueKind::Checked("the name of a container, as `docker ps` shows it", |name| {
        if container::is_valid_name(name) {
            Ok(())
        } else {
            Err(format!("`{name}` is not a valid container name"))
        }
    });

keys! {
    pub struct DatabaseSettings {
        /// The database's name, unique in the job; also the name of its directory in the snapshot.
        name: String [required],
        /// The database engine.
        engine: String [required] = ValueKind::Word(ENGINES),
        /// The dump method. postgres: `dump` (the default: each database with pg_dump) or `base` (the whole
        /// cluster's files). redis: `stream` (the default), or `bgsave` if the server
        /// refuses SYNC.
        method: Option<String> = ValueKind::Word(METHODS),
        /// postgres, mysql and mariadb: the point-in-time recovery window, such as "14d". For postgres it implies
        /// `method = "base"`. `lifeboat wal setup` prepares the server.
        point_in_time: Option<Duration>,
        /// With `point_in_time`: the maximum amount of WAL waiting to be archived, such as "20GiB". At this limit the oldest
        /// WAL is discarded so that the server's disk does not fill, which leaves a gap in the archive.
        /// `lifeboat wal setup --apply` applies the setting (default: no limit).
        waiting_wal_limit: Option<u64>,
        /// true: if the dump fails, no snapshot is created. false: the snapshot is created without this database,
        /// and the exit status is 3. The default is true, unless the job has `pause` or `exclude_covered`.
        required: Option<bool>,
        /// The Docker or podman container in which the dump and load programs run. Addresses, paths and
        /// `run_as` are then as seen inside the container.
        container: Option<String> = CONTAINER,
        /// The server's host (default: its usual socket on this machine).
        host: Option<String>,
        /// The server's socket: a directory for postgres, a file for the others.
        socket: Option<PathBuf>,
        /// The server's port.
        port: Option<u16> = ValueKind::Integer(1, 65_535),
        /// The database user.
        user: Option<String>,
        /// A file whose first line is the database user's password.
        password_file: Option<PathBuf>,
        /// The name of an environment variable that contains the password.
        password_env: Option<String>,
        /// A command for `sh -c` that prints the password on its first line.
        password_command: Option<String>,
        /// Credentials in the database's own format: a password file (PGPASSFILE) for postgres, an option
        /// file (--defaults-extra-file) for mysql and mariadb.
        credentials_file: Option<PathBuf>,
        /// The account that the programs run as, such as "postgres" (default: lifeboat's own).
        run_as: Option<String>,
        /// The directory containing the database's programs, if they are not in PATH.
        bin_dir: Option<PathBuf>,
        /// Extra arguments for the dump program.
        options: Vec<String>,
        /// Dump only these databases (default: all except the system databases).
        databases: Vec<String>,
        /// Exclude these databases.
        exclude: Vec<String>,
        /// Dump roles, users and grants as well (default: true).
        globals: Option<bool>,
        /// Count rows, so that a restored database can be compared, and check SQLite files for corruption.
        /// This reads each table twice (default: true).
        verify: Option<bool>,
        /// The file of a sqlite database.
        path: Option<PathBuf>,
        /// engine "command": the program that prints the dump, and its arguments.
        program: Vec<String>,
        /// engine "command": the program that loads the dump, and its arguments.
        restore: Vec<String>,
        /// engine "command": the name of the dump (default: `dump`).
        file: Option<String>,
        /// Timeout for the whole dump (default: none).
        time_limit: Option<Duration>,
    }
}

impl DatabaseSettings {
    pub(crate) fn paths_mut(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        let files = self.password_file.iter_mut().chain(&mut self.credentials_file);
        files.chain(&mut self.socket).chain(&mut self.bin_dir).chain(&mut self.path)
    }

    /// The engine and dump method; `None` if `engine` is not a known name.
    pub fn engine(&self) -> Option<DatabaseEngine> {
        match (DatabaseEngine::parse(&self.engine)?, self.method.as_deref()) {
            (DatabaseEngine::Postgres, Some("base")) => Some(DatabaseEngine::PostgresBase),
            (DatabaseEngine::Postgres, None) if self.point_in_time.is_some() => {
                Some(DatabaseEngine::PostgresBase)
            }
            (engine, _) => Some(engine),
        }
    }

    /// True if Lifeboat archives the server's binary log.
    pub fn archives_binlog(&self) -> bool {
        self.point_in_time.is_some() && self.engine().is_some_and(DatabaseEngine::has_binlog)
    }

    /// True if the server archives its WAL in a container, which loses the archiver when it is recreated.
    pub fn archives_in_container(&self) -> bool {
        self.point_in_time.is_some() && self.container.is_some() && !self.archives_binlog()
    }

    /// The first invalid setting, as (key, reason).
    pub(crate) fn validation_error(&self) -> Option<(&'static str, String)> {
        let missing_key =
            |key: &'static str| Some((key, format!("a {} database lacks the key `{key}`", self.engine)));
        let password_sources =
            [self.password_file.is_some(), self.password_env.is_some(), self.password_command.is_some()];
        let is_name_char = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
        match self.engine() {
            _ if self.name.starts_with('.') || !self.name.chars().all(is_name_char) => {
                let why = "is not a valid name for a database: use letters, digits, `.`, `_` and `-`, and do not \
                           begin with a dot";
                return Some(("name", format!("`{}` {why}", self.name)));
            }
            Some(DatabaseEngine::Sqlite) if self.path.is_none() => return missing_key("path"),
            Some(DatabaseEngine::Command) if self.program.is_empty() => return missing_key("program"),
            _ => {}
        }
        if password_sources.into_iter().filter(|given| *given).count() > 1 {
            let why = "`password_file`, `password_env` and `password_command` exclude each other";
            return Some(("name", why.to_owned()));
        }
        if self.point_in_time.is_some()
            && self.engine() != Some(DatabaseEngine::PostgresBase)
            && !self.archives_binlog()
        {
            let why = "only postgres base backups, mysql and mariadb can be recovered to a point in time";
            return Some(("point_in_time", why.to_owned()));
        }
        if self.waiting_wal_limit.is_some() && self.archives_binlog() {
            return Some(("waiting_wal_limit", format!("{} limits its binary log by itself", self.engine)));
        }
        if self.waiting_wal_limit.is_some_and(|bytes| bytes < 1 << 20) {
            return Some((
                "waiting_wal_limit",
                "specify a size of several WAL segments, such as \"20GiB\"".to_owned(),
            ));
        }
        match (self.engine(), self.method.as_deref()) {
            (_, None)
            | (Some(DatabaseEngine::Postgres), Some("dump"))
            | (Some(DatabaseEngine::PostgresBase), Some("base"))
            | (Some(DatabaseEngine::Redis), Some("stream" | "bgsave")) => None,
            (_, Some(method)) => {
                Some(("method", format!("method `{method}` is not supported for {}", self.engine)))
            }
        }
    }
}
