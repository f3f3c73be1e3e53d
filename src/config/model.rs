//! The keys of `lifeboat.toml`. One definition provides the values, their validation and the manual page
//! lifeboat.toml(5).
//!
//! A missing key is `None` or empty, never a default: flags and variables take precedence, and only a
//! command knows the final value.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use engine::filter::{ExcludeRules, FilterOptions, JobExcludes};
use engine::sys::home::HomeDir;
use machine::capture::contribute::BootTestSpec;
use machine::container::compose::ProjectName;
use monitoring::health::objectives::Objectives;
use support::keys;
use support::schedule::calendar::{self, CalendarSchedule};
use support::schema::values::validate_pattern;
use support::schema::{PATTERNS_DESCRIPTION, ValueKind};

use crate::database::{CONTAINER, DatabaseSettings};
use crate::fleet::{FleetSettings, HOSTS};
use crate::notify::channel::ChannelSettings;
use crate::notify::model::{
    ContactSettings, EscalationSettings, GroupSettings, NotifySettings, RULES, RuleSettings, TemplateSettings,
};
use crate::protect::{FreezeSettings, SnapshotSettings};
use crate::repository::RepositorySettings;
use crate::retention::{RetentionSettings, TAGS};
use crate::values::parse_host;

const REPOSITORY_NAME: ValueKind = ValueKind::Name(&["repository"]);
const HOST: ValueKind =
    ValueKind::Checked("a host name in quotes: letters, digits, `.`, `_` and `-`", |text| {
        parse_host(text).map(drop)
    });
const EXCLUDE_PATTERNS: ValueKind = ValueKind::CheckedList(PATTERNS_DESCRIPTION, validate_pattern);
const COMPRESSION: ValueKind = ValueKind::Integer(-7, 22);
const SCHEDULE: ValueKind =
    ValueKind::Checked(calendar::EXPECTED_SYNTAX, |text| CalendarSchedule::parse(text).map(drop));
const READ_CONCURRENCY: ValueKind = ValueKind::Integer(1, 1024);

keys! {
    pub struct Settings {
        /// Defaults for jobs, repositories and options.
        defaults: Defaults,
        /// Objectives for all jobs. `lifeboat status` checks them, and `lifeboat watch` raises alarms.
        objectives: Objectives,
        /// Repositories, each with a name that can be passed to --repo.
        repository: BTreeMap<String, RepositorySettings>,
        /// Jobs, each with a name that `lifeboat backup NAME` runs.
        job: BTreeMap<String, JobSettings>,
        /// Retention, drills and checks for other hosts; see lifeboat-fleet(7).
        fleet: BTreeMap<String, FleetSettings>,
        /// Settings for all notifications.
        notify: NotifySettings,
        /// People, each with a name that rules and groups use.
        contact: BTreeMap<String, ContactSettings>,
        /// Several people under one name.
        group: BTreeMap<String, GroupSettings>,
        /// Ways to notify people. Secrets are never stored here, only references to them.
        channel: BTreeMap<String, ChannelSettings>,
        /// Who is notified next if nobody acknowledges.
        escalation: BTreeMap<String, EscalationSettings>,
        /// Custom message templates. If several templates match, the first by name is used.
        template: BTreeMap<String, TemplateSettings>,
    }

    /// `[defaults]`.
    pub struct Defaults {
        /// The default repository.
        repository: Option<String> = REPOSITORY_NAME,
        /// The host name recorded in snapshots (default: the machine's own).
        host: Option<String> = HOST,
        /// The directory for the local index and catalogue.
        cache_dir: Option<PathBuf>,
        /// The directory for pinned fingerprints and journals.
        state_dir: Option<PathBuf>,
        /// The memory limit; by default a quarter of the machine's memory.
        memory_limit: Option<u64>,
        /// The zstd compression level.
        compression: Option<i32> = COMPRESSION,
        /// How many files to read at once.
        read_concurrency: Option<usize> = READ_CONCURRENCY,
    }

    /// `[job.NAME]`.
    pub struct JobSettings {
        /// The repository to back up to (default: the default repository).
        repository: Option<String> = REPOSITORY_NAME,
        /// Files and directories to back up. This, `files_from`, `compose`, `container`, `stream` or `database` is required.
        sources: Vec<PathBuf>,
        /// Files that list more sources, as for --files-from. They are read after the `before` hooks.
        files_from: Vec<PathBuf>,
        /// A Docker Compose or podman-compose project, by name or directory. Its files, volumes and
        /// bind mounts are backed up, along with any images that are not in a registry.
        compose: Option<String>,
        /// A container from `docker run`, by name. It is backed up, paused, drilled and rescued like a compose project.
        container: Option<String> = CONTAINER,
        /// Pause the project's containers briefly, so that its files, including database files, are from one point in time.
        /// Without this setting, the data directory of a database that this job dumps is excluded.
        pause: Option<bool>,
        /// The maximum pause (default: a minute). If the pause times out, the backup is partial.
        pause_limit: Option<Duration>,
        /// Exclude live files that are backed up in a better way: the data directories of servers that this job dumps in
        /// full, and the paths that other jobs' projects write to, as long as those jobs run on schedule.
        exclude_covered: Option<bool>,
        /// A program whose output is backed up instead of files.
        stream: Option<StreamSettings>,
        /// Databases to dump, with or without files, one table each. Dumps are stored below
        /// /.lifeboat/databases in the snapshot. See `lifeboat database`.
        database: Vec<DatabaseSettings>,
        /// The host name recorded in snapshots.
        host: Option<String> = HOST,
        /// Tags of the snapshots.
        tags: Vec<String> = TAGS,
        /// Patterns of files to exclude: `*.tmp` and `app/cache` match at any depth, `/srv/tmp` only there.
        exclude: Vec<String> = EXCLUDE_PATTERNS,
        /// Like `exclude`, but case-insensitive.
        iexclude: Vec<String> = EXCLUDE_PATTERNS,
        /// Files containing exclude patterns, one per line.
        exclude_files: Vec<PathBuf>,
        /// Exclude the contents of directories marked with CACHEDIR.TAG.
        exclude_caches: Option<bool>,
        /// Exclude the contents of directories that contain a file with one of these names.
        exclude_if_present: Vec<String>,
        /// Exclude files larger than this.
        exclude_larger_than: Option<u64>,
        /// Exclude files that have one of these extended attributes.
        exclude_xattrs: Vec<String>,
        /// Exclude files with the `d` attribute (chattr +d).
        nodump: Option<bool>,
        /// Do not cross file system boundaries.
        one_file_system: Option<bool>,
        /// Do not treat a new ctime as a change.
        ignore_ctime: Option<bool>,
        /// Do not treat a new inode number as a change.
        ignore_inode: Option<bool>,
        /// Record access times as well.
        with_atime: Option<bool>,
        /// The zstd compression level.
        compression: Option<i32> = COMPRESSION,
        /// How many files to read at once.
        read_concurrency: Option<usize> = READ_CONCURRENCY,
        /// Capture the system's state as well: disks, boot loader, packages, services, accounts, network.
        system: Option<bool>,
        /// Include LUKS headers in the system's state. Anyone who can read a snapshot and knows any
        /// passphrase that a header ever had can open the disk.
        luks_headers: Option<bool>,
        /// Commands that `drill --boot` runs as root in the booted machine, each with `sh`. Each command is retried for
        /// up to a minute until it exits with status 0.
        boot_checks: Vec<String>,
        /// systemd units that may fail in the booted machine, because they need hardware or a network.
        boot_may_fail: Vec<String>,
        /// The maximum interval between scheduled runs of `drill --boot` for this host, such as "90d".
        boot_every: Option<Duration>,
        /// Commands that pause writers while the files are read, or while the file system snapshot is created.
        freeze: Option<FreezeSettings>,
        /// A file system snapshot to read instead of the live files. The original paths are recorded.
        snapshot: Option<SnapshotSettings>,
        /// Commands to run before and after the backup, each with `sh -c`. LIFEBOAT_JOB contains the job's
        /// name. For `after` and `on_failure`, LIFEBOAT_STATUS contains the exit status of the backup,
        /// LIFEBOAT_SNAPSHOT the id of a new snapshot, and LIFEBOAT_ERROR the error. Hooks do not inherit the
        /// variables with the repository's passphrase and the store's credentials. If the job is already
        /// running, no hook runs.
        hooks: HookSettings,
        /// When scheduled backups run, in this machine's time zone; `lifeboat schedule install` activates the
        /// schedule.
        schedule: Option<String> = SCHEDULE,
        /// Which snapshots of this job to keep. Read by `forget`, not by `backup`.
        retention: RetentionSettings,
        /// Other hosts whose snapshots of this job `retention` also applies to; "*" means all hosts.
        retention_hosts: Vec<String> = HOSTS,
        /// Notification rules for this job's backups.
        notify: Vec<RuleSettings> = RULES,
        /// Objectives for this job only, such as { rpo = "2h" }; other objectives come from [objectives].
        objectives: Objectives,
        /// The job's `rpo`.
        expect_every: Option<Duration> [former],
    }

    /// `stream = { … }` of a job.
    pub struct StreamSettings {
        /// The name of the output in the snapshot.
        name: String [required],
        /// The program and its arguments; no shell is involved.
        program: Vec<String> [required],
        /// Take a snapshot even if the program prints nothing, which is otherwise an error.
        allow_empty: bool,
    }

    /// `[job.NAME.hooks]`.
    pub struct HookSettings {
        /// Run in order before the sources are read; if one fails, the backup does not run.
        before: Vec<String>,
        /// Run in order after the backup, even after a failure, if any command of `before` has started: use
        /// it to undo what `before` does. If one fails, the next still runs.
        after: Vec<String>,
        /// Run after `after` if anything failed: the backup, a hook, or the preparation.
        on_failure: Vec<String>,
        /// Timeout for each command (default: an hour).
        timeout: Option<Duration>,
    }
}

/// A job with its name.
pub type NamedJob<'a> = (&'a str, &'a JobSettings);

impl JobSettings {
    /// Its compose project or its container.
    pub fn project(&self) -> Option<ProjectName> {
        self.compose.clone().map(ProjectName::Compose).or(self.container.clone().map(ProjectName::Container))
    }

    /// Whether the machine can be rebuilt from this job's snapshots.
    pub fn is_whole_machine(&self) -> bool {
        self.system == Some(true) && self.sources.iter().any(|source| source.as_os_str() == "/")
    }

    /// What the job leaves out; `home` is for patterns that begin with `~`.
    pub fn excludes(&self, home: &HomeDir) -> JobExcludes {
        let options = FilterOptions {
            exclude: self.exclude.clone(),
            iexclude: self.iexclude.clone(),
            exclude_caches: self.exclude_caches.unwrap_or(false),
            exclude_if_present: self.exclude_if_present.clone(),
            larger_than: self.exclude_larger_than.filter(|limit| *limit > 0),
            nodump: self.nodump.unwrap_or(false),
            xattr_names: self.exclude_xattrs.clone(),
            one_file_system: self.one_file_system.unwrap_or(false),
            home: home.clone(),
            sources: self.sources.clone(),
            ..FilterOptions::default()
        };
        JobExcludes { options, files: self.exclude_files.clone() }
    }

    /// The same, as a snapshot would store it.
    pub fn exclude_rules(&self, home: &HomeDir) -> Result<ExcludeRules, String> {
        Ok(self.excludes(home).compile()?.snapshot_rules().unwrap_or_default())
    }

    pub fn boot_test_spec(&self) -> BootTestSpec {
        BootTestSpec { checks: self.boot_checks.clone(), may_fail: self.boot_may_fail.clone() }
    }

    pub fn calendar(&self) -> Option<CalendarSchedule> {
        // The schedule was validated when the configuration was read.
        CalendarSchedule::parse(self.schedule.as_ref()?).ok()
    }

    /// The age at which the job's backup is overdue: its `rpo`, or else what its schedule implies.
    pub fn overdue_after(&self) -> Option<Duration> {
        self.objectives.rpo.or_else(|| Some(Duration::from_secs(self.calendar()?.overdue_hours() * 3600)))
    }
}

impl Settings {
    /// The name of the repository whose hosts `fleet` covers.
    pub fn repository_of_fleet<'a>(&'a self, fleet: &'a FleetSettings) -> Option<&'a str> {
        let sole_repository = || self.repository.keys().next().filter(|_| self.repository.len() == 1);
        fleet
            .repository
            .as_ref()
            .or(self.defaults.repository.as_ref())
            .or_else(sole_repository)
            .map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::Settings;

    #[test]
    fn paths_begin_at_the_file_or_at_home() {
        let mut settings: Settings = toml::from_str(
            "[repository.a]\nurl = 'repo'\nidentity_file = '~/key'\n\
             [[repository.a.replica]]\nname = 'x'\nurl = '~/copy/'\n[repository.b]\nurl = 's3://b/p'\n\
             [job.j]\nsources = ['~', '/etc', 'here']",
        )
        .unwrap();
        settings
            .resolve_paths(Path::new("/conf"), &engine::sys::home::HomeDir::new(Some("/home/me".as_ref())));
        assert_eq!(settings.repository["a"].url, "/conf/repo");
        assert_eq!(settings.repository["a"].replica[0].url, "/home/me/copy");
        assert_eq!(settings.repository["a"].identity_file, [Path::new("/home/me/key")]);
        assert_eq!(settings.repository["b"].url, "s3://b/p");
        assert_eq!(settings.job["j"].sources, ["/home/me", "/etc", "/conf/here"].map(Path::new));
    }
}
