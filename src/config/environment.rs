//! The process's environment as a value, read once at the start.
//!
//! No other module reads variables, so tests can pass their own, and the manual's ENVIRONMENT section, made
//! from `VARIABLES`, is complete. An empty variable counts as not set.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::path::PathBuf;

use engine::sys::error::{SysError, SysResult};
use engine::sys::home::HomeDir;
use engine::sys::process;

/// Every variable that is read, with its purpose. Precedence: flag, then variable, then configuration.
pub const VARIABLES: &[(&str, &str)] = &[
    ("LIFEBOAT_REPO", "The repository, as with --repo."),
    ("LIFEBOAT_CONFIG", "The configuration file, as with --config."),
    ("LIFEBOAT_IDENTITY_FILE", "An age or ssh identity that opens the repository, as with --identity."),
    ("LIFEBOAT_PASSPHRASE", "The repository's passphrase itself."),
    ("LIFEBOAT_PASSPHRASE_FILE", "A file whose first line is the passphrase, as with --passphrase-file."),
    ("LIFEBOAT_PASSPHRASE_COMMAND", "A command that prints the passphrase, as with --passphrase-command."),
    ("LIFEBOAT_TASK", "Set by `schedule run` to the name of its task; marks the command as unattended."),
    (
        "LIFEBOAT_SCHEDULER",
        "What starts the tasks in place of systemd or cron: `foreground` for `schedule run`, as in the container \
         image, or `external`, as in a Kubernetes CronJob.",
    ),
    ("LIFEBOAT_IN_CONTAINER", "1 in an application container, 0 on a machine; by default this is detected."),
    ("LIFEBOAT_PARITY", "How much parity new data gets: on, off, or a percentage such as 10%."),
    ("LIFEBOAT_RCLONE", "The rclone program; by default, the first in PATH that is new enough."),
    (
        "RCLONE_CONFIG",
        "rclone's configuration file; ~/.config/rclone/rclone.conf otherwise. lifeboat-rclone(7) says which other \
         RCLONE_ variables apply.",
    ),
    ("LIFEBOAT_CACHE_DIR", "Where the local index and catalogue are kept, as with --cache-dir."),
    ("LIFEBOAT_STATE_DIR", "Where pinned fingerprints and journals are kept, as with --state-dir."),
    (
        "LIFEBOAT_PROGRESS_INTERVAL",
        "Without a terminal, print a line of progress at each new stage and at this interval, such as 30s.",
    ),
    (
        "CREDENTIALS_DIRECTORY",
        "The systemd credentials directory. Its files lifeboat.passphrase and lifeboat.identity are used if \
         no option, variable or configuration setting specifies a key.",
    ),
    ("RESTIC_REPOSITORY", "The repository that `import restic` reads by default."),
    ("RESTIC_REPOSITORY_FILE", "A file that contains the restic repository's address."),
    ("RESTIC_PASSWORD", "The restic repository's password."),
    ("RESTIC_PASSWORD_FILE", "A file that contains the restic password, as with --password-file."),
    ("RESTIC_PASSWORD_COMMAND", "A command that prints the restic password, as with --password-command."),
    ("AWS_CA_BUNDLE", "Certificates (PEM) to trust in addition to the system's, for S3 servers."),
    ("AWS_ENDPOINT_URL", "The S3 server, unless the repository's address specifies one."),
    ("AWS_ENDPOINT_URL_S3", "Like AWS_ENDPOINT_URL, and takes precedence over it."),
    ("AWS_REGION", "The bucket's region, unless the repository's address specifies one."),
    ("AWS_DEFAULT_REGION", "The bucket's region, if AWS_REGION is not set."),
    ("AWS_EC2_METADATA_DISABLED", "If `true`, the instance metadata service is not queried for credentials."),
    ("HTTP_PROXY", "The proxy for S3 servers without TLS."),
    ("HTTPS_PROXY", "The proxy for S3 servers with TLS."),
    ("NO_PROXY", "The hosts that are reached without a proxy."),
    ("USER", "The default name of the person who acknowledges, approves or backs up."),
    ("NOTIFY_SOCKET", "The socket to which `watch` reports its state (sd_notify(3))."),
    ("WATCHDOG_USEC", "The interval at which systemd expects a watchdog ping from `watch`."),
    (
        "CONFIGURATION_DIRECTORY",
        "Set by ConfigurationDirectory= of a systemd unit: the first directory searched for lifeboat.toml.",
    ),
    ("CACHE_DIRECTORY", "Set by CacheDirectory= of a systemd unit: the default cache directory."),
    ("STATE_DIRECTORY", "Set by StateDirectory= of a systemd unit: the default state directory."),
    ("XDG_CONFIG_HOME", "Where lifeboat/lifeboat.toml is looked for; ~/.config otherwise."),
    ("XDG_CACHE_HOME", "Where the cache is kept by default; ~/.cache otherwise."),
    ("XDG_STATE_HOME", "Where state is kept by default; ~/.local/state otherwise."),
    (
        "TMPDIR",
        "Where `demo` creates its directory (/tmp otherwise), and where SQLite databases are copied to while \
         they are backed up (/var/tmp otherwise).",
    ),
    (
        "HOME",
        "The home directory that `~` and `$HOME` stand for. If it is unset, root uses /etc/lifeboat, \
         /var/cache/lifeboat and /var/lib/lifeboat.",
    ),
    ("NO_COLOR", "If set, no colours are used unless --color=always is passed."),
    ("TERM", "If it is `dumb`, neither colours nor progress are shown."),
    ("COLUMNS", "The width of tables, if the terminal does not report it."),
];

/// Kinds of local files, each with a default directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BaseDirectory {
    /// lifeboat.toml.
    Configuration,
    /// The index and the files cache, which can be rebuilt.
    Cache,
    /// Pinned fingerprints and journals, which should persist.
    State,
}

impl BaseDirectory {
    /// In order: systemd's variable, the XDG variable, the path under `HOME`, and the fallback for root.
    fn sources(self) -> (&'static str, &'static str, &'static str, &'static str) {
        match self {
            BaseDirectory::Configuration => {
                ("CONFIGURATION_DIRECTORY", "XDG_CONFIG_HOME", ".config", "/etc/lifeboat")
            }
            BaseDirectory::Cache => ("CACHE_DIRECTORY", "XDG_CACHE_HOME", ".cache", "/var/cache/lifeboat"),
            BaseDirectory::State => {
                ("STATE_DIRECTORY", "XDG_STATE_HOME", ".local/state", "/var/lib/lifeboat")
            }
        }
    }

    /// The setting that gives a systemd unit such a directory.
    pub fn unit_setting(self) -> &'static str {
        match self {
            BaseDirectory::Configuration => "ConfigurationDirectory",
            BaseDirectory::Cache => "CacheDirectory",
            BaseDirectory::State => "StateDirectory",
        }
    }
}

/// The variables that were set, and whether the user is root.
#[derive(Clone, Default)]
pub struct ProcessEnvironment {
    variables: BTreeMap<OsString, OsString>,
    /// Root has default directories even without `HOME`.
    pub is_root: bool,
}

impl ProcessEnvironment {
    pub fn from_process() -> Self {
        Self { is_root: process::is_root(), ..Self::new(std::env::vars_os()) }
    }

    /// An environment made of `pairs`; ignores names that are not in `VARIABLES`.
    pub fn new(pairs: impl IntoIterator<Item = (OsString, OsString)>) -> Self {
        let is_known = |name: &OsStr| VARIABLES.iter().any(|(variable, _)| name == *variable);
        let variables =
            pairs.into_iter().filter(|(name, value)| is_known(name) && !value.is_empty()).collect();
        Self { variables, is_root: false }
    }

    /// The value of `name`; `None` if it is not set or empty.
    pub fn get(&self, name: &str) -> Option<&OsStr> {
        assert!(VARIABLES.iter().any(|(variable, _)| *variable == name), "{name} is not in VARIABLES");
        self.variables.get(OsStr::new(name)).map(OsString::as_os_str)
    }

    /// Like `get`, as a path that may begin with `~` or `$HOME`.
    pub fn path(&self, name: &str) -> Option<PathBuf> {
        self.get(name).map(|path| self.home().resolve_argument(path.as_ref()))
    }

    pub fn home(&self) -> HomeDir {
        HomeDir::new(self.get("HOME"))
    }

    /// The default directory for `base`. systemd's takes precedence, because a service may have no home.
    pub fn default_dir(&self, base: BaseDirectory) -> Option<PathBuf> {
        let (systemd_variable, xdg, below_home, root_fallback) = base.sources();
        // A unit may have several directories, separated by colons.
        let systemd_dir = self
            .get(systemd_variable)
            .and_then(|paths| std::env::split_paths(paths).find(|path| path.is_absolute()));
        let xdg = || self.get(xdg).map(PathBuf::from).filter(|path| path.is_absolute());
        let below_home = || Some(self.path("HOME")?.join(below_home));
        systemd_dir
            .or_else(|| Some(xdg().or_else(below_home)?.join("lifeboat")))
            .or_else(|| self.is_root.then(|| root_fallback.into()))
    }
}

impl std::fmt::Debug for ProcessEnvironment {
    /// Names only: values may be secret.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.variables.keys()).finish()
    }
}

/// Reads a variable on demand, such as one configured as the source of a secret (`env:NAME`).
pub fn named(name: &str) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}

/// The names of all variables of this process, to keep them from a child.
pub fn variable_names() -> impl Iterator<Item = OsString> {
    std::env::vars_os().map(|(name, _)| name)
}

/// The command line of this process, for a hint that repeats it.
pub fn command_line_args() -> impl Iterator<Item = String> {
    std::env::args_os().map(|word| word.to_string_lossy().into_owned())
}

pub fn current_exe() -> SysResult<PathBuf> {
    std::env::current_exe().map_err(|error| SysError::new("find", *b"lifeboat", error))
}

#[cfg(test)]
mod tests {
    use super::{BaseDirectory, ProcessEnvironment};

    fn environment(pairs: &[(&str, &str)]) -> ProcessEnvironment {
        ProcessEnvironment::new(pairs.iter().map(|(name, value)| (name.into(), value.into())))
    }

    #[test]
    fn empty_variables_count_as_not_set_and_others_are_not_kept() {
        let environment = environment(&[("LIFEBOAT_REPO", ""), ("HOME", "/h"), ("LD_PRELOAD", "x")]);
        assert_eq!(environment.get("LIFEBOAT_REPO"), None);
        assert_eq!(environment.get("HOME"), Some("/h".as_ref()));
        assert_eq!(environment.variables.len(), 1);
    }

    #[test]
    fn relative_xdg_directories_are_passed_over() {
        let environment = environment(&[("HOME", "/h"), ("XDG_CACHE_HOME", "rel"), ("XDG_STATE_HOME", "/s")]);
        assert_eq!(environment.default_dir(BaseDirectory::Cache), Some("/h/.cache/lifeboat".into()));
        assert_eq!(environment.default_dir(BaseDirectory::State), Some("/s/lifeboat".into()));
    }

    #[test]
    fn a_service_uses_the_directories_of_its_unit_and_root_those_of_the_system() {
        let bases = [BaseDirectory::Configuration, BaseDirectory::Cache, BaseDirectory::State];
        let mut service = environment(&[
            ("CONFIGURATION_DIRECTORY", "/etc/boat"),
            ("CACHE_DIRECTORY", "/var/cache/boat:/var/cache/other"),
            ("STATE_DIRECTORY", "/var/lib/boat"),
            ("HOME", "/nonexistent"),
        ]);
        let places = |environment: &ProcessEnvironment| bases.map(|base| environment.default_dir(base));
        let paths = |paths: [&str; 3]| paths.map(|path| Some(path.into()));
        assert_eq!(places(&service), paths(["/etc/boat", "/var/cache/boat", "/var/lib/boat"]));
        service = environment(&[]);
        assert_eq!(places(&service), [None, None, None]);
        service.is_root = true;
        assert_eq!(places(&service), paths(["/etc/lifeboat", "/var/cache/lifeboat", "/var/lib/lifeboat"]));
    }

    #[test]
    fn values_do_not_print() {
        let shown = format!("{:?}", environment(&[("LIFEBOAT_PASSPHRASE", "hush")]));
        assert!(!shown.contains("hush"));
    }
}
