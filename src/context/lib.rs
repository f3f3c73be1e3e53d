//! The `Context` of an operation: its flags, merged with the environment and the configuration; a clock; and a `console`.
//! The modules of this crate are not a stable API: any release may change them.
//!
//! The modules open repositories and choose snapshots with it. A `Failure` is an error with the next step to take.
//!
//! A flag always overrides its environment variable, which overrides the configuration. The configuration is
//! read lazily, so `version` works even if the file is broken.

pub mod browsing;
pub mod command_line;
pub mod consent;
pub mod console;
pub mod container;
pub mod databases;
pub mod deadline;
pub mod disks;
pub mod epochs;
pub mod exit;
pub mod fixture;
pub mod fresh_opener;
pub mod hints;
pub mod histories;
pub mod host_key;
pub mod join_file;
pub mod locks;
pub mod missing_jobs;
pub mod missing_path;
pub mod new_keys;
pub mod opening;
pub mod operator;
pub mod output;
pub mod output_file;
pub mod passwords;
pub mod plan_file;
pub mod published;
pub mod rclone;
pub mod recovered;
pub mod repair_log;
pub mod replicas;
mod repositories;
pub mod restic;
pub mod rotation;
pub mod safeguards;
pub mod scratch;
pub mod secrets;
pub mod selection;
pub mod successor;
pub mod system_state;
pub mod unacknowledged;
pub mod unambiguous;
pub mod versions;
pub mod wrap;

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use config::environment::{BaseDirectory, ProcessEnvironment};
use config::global::GlobalArgs;
use config::model::{JobSettings, Settings};
use engine::base::budget::MemoryBudget;
use engine::base::error_kind::ErrorKind;
use engine::base::monitor::{Interrupt, SharedMonitor};
use engine::base::time::{Clock, Timestamp};
use engine::maintain::lock::windows::LockWindows;
use engine::repo::open::LocalPaths;
use engine::repo::snapshot::choose::SkipWarning;
use engine::store::counters::StoreCounters;
use engine::store::location;
use engine::store::options::StoreOptions;
use engine::store::replicas::spec::{ReplicaSetOptions, ReplicaSpec};
use engine::sys::{memory, signal, spill_vec};
use engine::text::format;
#[cfg(test)]
use testutils as _;

use crate::command_line::CommandLine;
use crate::exit::Failure;
use crate::output::{Output, WarningFilter};
use crate::secrets::PassphraseSource;

/// Marker file in the state directory while `setup` tests the schedule. It disables ssh connection sharing, because a
/// connection that is open now may be gone when the real run starts.
pub const SCHEDULE_TRIAL_MARKER: &str = "schedule-on-trial";

pub struct Context {
    /// Options typed before or after the command.
    pub global: GlobalArgs,
    pub command_line: CommandLine,
    pub environment: ProcessEnvironment,
    pub output: Output,
    pub clock: &'static dyn Clock,
    /// Counters for retries, waits and other activity in the store wrappers.
    pub counters: Arc<StoreCounters>,
    /// Non-fatal damage that has already been reported.
    reported_damage: RefCell<BTreeMap<String, ErrorKind>>,
    /// Reports each non-fatal local problem once.
    pub listener: SharedMonitor,
    /// True if the repository lacks snapshots that this machine made, and the loss has not been acknowledged.
    pub has_lost_snapshots: Cell<bool>,
    /// True if the command was asked to trust the snapshots of removed keys.
    pub trusts_removed_keys: Cell<bool>,
    /// True if the command lists the damage that it finds, so that separate warnings are unnecessary.
    pub lists_damage: Cell<bool>,
    /// True if the command operates on the replicas, so that unmounted ones are not skipped.
    pub expects_all_replicas: Cell<bool>,
    settings: OnceCell<Settings>,
    interrupt: Interrupt,
    watches_signals: Cell<bool>,
}

/// The repository to use, and the ways to open it.
#[derive(Clone, Debug, Default)]
pub struct RepositoryChoice {
    /// The repository's name in the configuration, if any.
    pub name: Option<String>,
    pub url: String,
    pub fingerprint: Option<String>,
    /// Files of age or ssh identities, tried in order.
    pub identity_files: Vec<PathBuf>,
    pub passphrase: Option<PassphraseSource>,
    /// Configured key files that are missing on this machine.
    pub missing_keys: Vec<PathBuf>,
    /// Limits, retries and other store options.
    pub store_options: StoreOptions,
    /// The replicas, if the repository has several stores.
    pub replicas: Vec<ReplicaSpec>,
    pub replica_options: ReplicaSetOptions,
    /// A command that warms up cold objects, replacing the store's own mechanism.
    pub warm_up_command: Option<String>,
    /// View the stores as they were at this time.
    pub as_of: Option<Timestamp>,
    pub lock_windows: LockWindows,
}

impl Context {
    pub fn new(
        global: GlobalArgs,
        environment: ProcessEnvironment,
        output: Output,
        clock: &'static dyn Clock,
    ) -> Self {
        Self {
            clock,
            global,
            command_line: CommandLine::default(),
            environment,
            output,
            counters: Arc::default(),
            reported_damage: RefCell::default(),
            listener: SharedMonitor::new(Arc::new(WarningFilter::new(output))),
            has_lost_snapshots: Cell::new(false),
            trusts_removed_keys: Cell::new(false),
            lists_damage: Cell::new(false),
            expects_all_replicas: Cell::new(false),
            settings: OnceCell::new(),
            interrupt: Interrupt::default(),
            watches_signals: Cell::new(false),
        }
    }

    /// A fresh context with other options, which reads the configuration again.
    pub fn with_global_args(&self, global: GlobalArgs) -> Self {
        let fresh = Self::new(global, self.environment.clone(), self.output, self.clock);
        Self { command_line: self.command_line.clone(), ..fresh }
    }

    /// The configuration; empty if there is no file.
    pub fn settings(&self) -> Result<&Settings, Failure> {
        if let Some(settings) = self.settings.get() {
            return Ok(settings);
        }
        let settings = match config::locate(self.global.config.as_deref(), &self.environment) {
            Some(path) => config::load(&path, &self.environment)?,
            None => Settings::default(),
        };
        Ok(self.settings.get_or_init(|| settings))
    }

    /// Warns about configuration values that are probably mistakes; for commands that act on them irreversibly.
    pub fn lint_settings(&self) {
        let Some(path) = config::locate(self.global.config.as_deref(), &self.environment) else { return };
        // Settings come first: a pipe can be read only once. The command itself reports what is wrong.
        let Ok(loaded) = self.settings() else { return };
        let source = path.is_file().then(|| config::read(&path).ok()).flatten().unwrap_or_default();
        for lint in config::lints::lint_values(&source, loaded) {
            self.output.warning(&lint.render_short(&path));
        }
    }

    /// Uses `settings` in place of a configuration that could not be read.
    pub fn use_fallback_settings(&self, settings: Settings) {
        self.settings.get_or_init(|| settings);
    }

    /// Reports non-fatal damage once. The command continues, but exits with a non-zero status.
    pub fn report_damage(&self, damage: &str) {
        self.report_skipped(&SkipWarning { text: damage.to_owned(), kind: ErrorKind::Damage });
    }

    /// Like [`Self::report_damage`], for snapshots that may be intact although they cannot be read.
    pub fn report_skipped(&self, skipped: &SkipWarning) {
        if self.reported_damage.borrow_mut().insert(skipped.text.clone(), skipped.kind).is_none() {
            self.output.warn(&skipped.text);
        }
    }

    /// The error kind that sets the exit status of an otherwise successful command, if it skipped anything. Damage
    /// takes precedence.
    pub fn skipped_kind(&self) -> Option<ErrorKind> {
        let loss_kind = self.has_lost_snapshots.get().then_some(ErrorKind::Damage);
        self.reported_damage
            .borrow()
            .values()
            .copied()
            .chain(loss_kind)
            .max_by_key(|kind| *kind == ErrorKind::Damage)
    }

    pub fn has_reported_damage(&self) -> bool {
        !self.reported_damage.borrow().is_empty()
    }

    /// True if the configuration has been read.
    pub fn has_settings(&self) -> bool {
        self.settings.get().is_some()
    }

    /// Starts catching SIGINT, SIGTERM and SIGHUP, and returns the flag they set. A second SIGINT exits.
    pub fn interrupt(&self) -> Result<&Interrupt, Failure> {
        if !self.watches_signals.replace(true) {
            signal::watch(&self.interrupt)?;
        }
        Ok(&self.interrupt)
    }

    /// The interrupt flag, without catching signals: until `interrupt` is called, they end the process.
    pub fn interrupt_flag(&self) -> &Interrupt {
        &self.interrupt
    }

    /// The directory of local caches, such as the index.
    pub fn cache_dir(&self) -> Result<PathBuf, Failure> {
        let configured = &self.settings()?.defaults.cache_dir;
        self.directory(&self.global.cache_dir, "LIFEBOAT_CACHE_DIR", configured, BaseDirectory::Cache)
    }

    /// The directory of pinned fingerprints and journals.
    pub fn state_dir(&self) -> Result<PathBuf, Failure> {
        let configured = &self.settings()?.defaults.state_dir;
        self.directory(&self.global.state_dir, "LIFEBOAT_STATE_DIR", configured, BaseDirectory::State)
    }

    fn directory(
        &self,
        flag: &Option<PathBuf>,
        variable: &str,
        configured: &Option<PathBuf>,
        base: BaseDirectory,
    ) -> Result<PathBuf, Failure> {
        let explicit_dir =
            flag.clone().or_else(|| self.environment.path(variable)).or_else(|| configured.clone());
        explicit_dir.or_else(|| self.environment.default_dir(base)).ok_or_else(|| {
            let unit_setting = base.unit_setting();
            Failure::usage(format!(
                "neither {variable} nor HOME is set: there is no directory for local files"
            ))
            .hint(format!("set {variable}, or add {unit_setting}=lifeboat to the service's unit"))
        })
    }

    /// The directories of the repository and its replicas, which backups always exclude.
    pub fn repository_directories(&self, job: Option<&JobSettings>) -> Vec<PathBuf> {
        // An unknown repository is reported when it is opened.
        let Ok(choice) = self.repository(job) else { return Vec::new() };
        let urls = choice.replicas.iter().map(|replica| &replica.url).chain([&choice.url]);
        let directories = urls.filter_map(|url| match location::parse(url) {
            Ok(location::StoreLocation::Directory(path)) => Some(path),
            _ => None,
        });
        directories.collect()
    }

    /// Whether `setup` has written the configuration in use.
    pub fn is_created_by_setup(&self) -> bool {
        let path = config::locate(self.global.config.as_deref(), &self.environment);
        path.and_then(|path| config::read(&path).ok())
            .is_some_and(|text| text.starts_with(config::SETUP_HEADER))
    }

    pub fn local_paths(&self) -> Result<LocalPaths, Failure> {
        let listener = self.listener.clone();
        let mut paths = LocalPaths { cache: self.cache_dir()?, state: self.state_dir()?, monitor: listener };
        if self.global.as_of.is_some() {
            // `--as-of` sees different index segments, so it gets its own cache.
            paths.cache.push("as-of");
        }
        Ok(paths)
    }

    /// Warns if the process exceeded the requested memory limit.
    pub fn warn_if_over_memory_limit(&self) {
        // Only a command that applied a limit has already read the configuration.
        let configured = || self.settings().ok()?.defaults.memory_limit;
        if MemoryBudget::current().limit_bytes() < u64::MAX
            && let Some(requested) = self.global.memory_limit.or_else(configured).filter(|bytes| *bytes > 0)
            && let Some(peak) = memory::peak_bytes().filter(|peak| *peak > requested)
        {
            let (requested, peak) = (format::size(requested), format::size(peak));
            self.output
                .warning(&format!("the memory limit of {requested} was exceeded: this run used {peak}"));
        }
    }

    /// Sets the memory that the process may use from here on, and where large tables go.
    fn limit_memory(&self) -> Result<(), Failure> {
        let requested = self.global.memory_limit.or(self.settings()?.defaults.memory_limit);
        MemoryBudget::new(requested.filter(|bytes| *bytes > 0).unwrap_or_else(memory::default_limit_bytes))
            .apply();
        if MemoryBudget::current().is_tight() {
            memory::release_large_allocations_on_free();
        }
        self.cache_dir().into_iter().for_each(spill_vec::set_spill_dir);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::path::{Path, PathBuf};

    use config::global::GlobalArgs;
    use engine::base::error_kind::ErrorKind;

    use super::Context;
    use crate::fixture::Scripted;
    use crate::secrets::PassphraseSource;

    const FILE: &str = "[defaults]\nrepository = 'b'\ncache_dir = '/file/cache'\n\
        [repository.a]\nurl = '/a'\npassphrase_file = '/file/pass'\nidentity_file = '/file/id'\n\
        [repository.b]\nurl = '/b'\n[job.j]\nsources = '/x'\nrepository = 'a'";

    fn context(file: &Path, global: GlobalArgs, variables: &[(&str, &str)]) -> Context {
        let global = GlobalArgs { config: Some(file.to_owned()), ..global };
        Scripted::answering(&[]).context(global, variables)
    }

    /// A configuration, with the keys that it names below `/file`.
    fn file(text: &str) -> (tempfile::TempDir, PathBuf) {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("lifeboat.toml");
        std::fs::write(&path, text.replace("/file", directory.path().to_str().unwrap())).unwrap();
        for key in ["id", "pass"] {
            std::fs::write(directory.path().join(key), "key").unwrap();
        }
        (directory, path)
    }

    #[test]
    fn the_flag_beats_the_variable_which_beats_the_job_which_beats_the_default() {
        let (_directory, file) = file(FILE);
        let flag = || GlobalArgs { repo: Some("/flag".into()), ..GlobalArgs::default() };
        let variable = [("LIFEBOAT_REPO", "/variable")];
        let url = |context: Context, job: bool| {
            let job = if job { context.settings().unwrap().job.get("j") } else { None };
            context.repository(job).unwrap().url
        };
        assert_eq!(url(context(&file, flag(), &variable), true), "/flag");
        assert_eq!(url(context(&file, GlobalArgs::default(), &variable), true), "/variable");
        assert_eq!(url(context(&file, GlobalArgs::default(), &[]), true), "/a");
        assert_eq!(url(context(&file, GlobalArgs::default(), &[]), false), "/b");
    }

    #[test]
    fn a_name_brings_its_keys_and_a_flag_replaces_them() {
        let (directory, file) = file(FILE);
        let named = || GlobalArgs { repo: Some("a".into()), ..GlobalArgs::default() };
        let choice = context(&file, named(), &[]).repository(None).unwrap();
        assert_eq!(choice.identity_files, [directory.path().join("id")]);
        assert_eq!(choice.passphrase, Some(PassphraseSource::File(directory.path().join("pass"))));
        let choice =
            context(&file, named(), &[("LIFEBOAT_PASSPHRASE_COMMAND", "pass")]).repository(None).unwrap();
        assert_eq!(choice.passphrase, Some(PassphraseSource::Command("pass".into())));
        assert!(choice.identity_files.is_empty(), "a variable beats the configuration");
        let flags = GlobalArgs { passphrase_fd: Some(3), ..named() };
        let variables = [("LIFEBOAT_PASSPHRASE_COMMAND", "pass"), ("LIFEBOAT_IDENTITY_FILE", "id")];
        let choice = context(&file, flags, &variables).repository(None).unwrap();
        assert_eq!(choice.passphrase, Some(PassphraseSource::Descriptor(3)));
        assert!(choice.identity_files.is_empty(), "only what was given is tried");
    }

    #[test]
    fn a_configured_key_that_is_lost_leaves_the_others() {
        let (directory, file) = file(FILE);
        let choice = || {
            let named = GlobalArgs { repo: Some("a".into()), ..GlobalArgs::default() };
            context(&file, named, &[]).repository(None).unwrap()
        };
        let (id, pass) = (directory.path().join("id"), directory.path().join("pass"));
        std::fs::remove_file(&id).unwrap();
        let found = choice();
        assert_eq!((found.identity_files, found.missing_keys), (Vec::new(), vec![id.clone()]));
        assert_eq!(found.passphrase, Some(PassphraseSource::File(pass.clone())));
        std::fs::remove_file(&pass).unwrap();
        let found = choice();
        assert_eq!((found.passphrase, found.missing_keys), (None, vec![id, pass]));
    }

    #[test]
    fn several_repositories_without_a_default_are_not_guessed_among() {
        let (_directory, file) = file("[repository.a]\nurl = '/a'\n[repository.b]\nurl = '/b'");
        let failure = context(&file, GlobalArgs::default(), &[]).repository(None).unwrap_err();
        assert_eq!(failure.kind(), ErrorKind::Usage);
        assert!(failure.to_text().contains("a, b"));
    }

    #[test]
    fn limits_of_a_repository_give_way_to_flags_and_nought_is_no_limit() {
        let text = "[repository.a]\nurl = '/a'\nlimit_upload = '5M'\nlimit_download = 1000\n\
            connections = 7\nretries = 2\nretry_deadline = '90s'";
        let (_directory, file) = file(text);
        let tuning = |global| context(&file, global, &[]).repository(None).unwrap().store_options;
        let configured = tuning(GlobalArgs::default());
        assert_eq!(configured.upload_bytes_per_second, Some(5 << 20));
        assert_eq!(configured.download_bytes_per_second, Some(1000));
        assert_eq!((configured.connections_max, configured.attempts_max), (7, 3));
        assert_eq!(configured.retry_deadline.as_secs(), 90);
        let flags = GlobalArgs {
            limit_upload: Some(0),
            limit_download: Some(1 << 20),
            connections: Some(3),
            ..GlobalArgs::default()
        };
        let typed = tuning(flags);
        assert_eq!((typed.upload_bytes_per_second, typed.download_bytes_per_second), (None, Some(1 << 20)));
        assert_eq!(typed.connections_max, 3);
    }

    #[test]
    fn systemd_credentials_are_the_last_resort() {
        let (directory, file) = file(FILE);
        let credentials = directory.path().to_str().unwrap().to_owned();
        std::fs::write(directory.path().join("lifeboat.passphrase"), "p").unwrap();
        let variables = [("CREDENTIALS_DIRECTORY", credentials.as_str())];
        let choice = context(&file, GlobalArgs::default(), &variables).repository(None).unwrap();
        assert_eq!(
            choice.passphrase,
            Some(PassphraseSource::File(directory.path().join("lifeboat.passphrase")))
        );
        let named = GlobalArgs { repo: Some("a".into()), ..GlobalArgs::default() };
        let choice = context(&file, named, &variables).repository(None).unwrap();
        assert_eq!(choice.passphrase, Some(PassphraseSource::File(directory.path().join("pass"))));
    }

    #[test]
    fn a_broken_configuration_is_told_with_its_first_mistakes() {
        let (_directory, file) = file("a=1\nb=1\nc=1\nd=1");
        let failure = context(&file, GlobalArgs::default(), &[]).settings().unwrap_err();
        assert_eq!(failure.kind(), ErrorKind::Usage);
        let text = failure.to_text();
        assert!(
            text.contains("has 4 errors") && text.contains("toml:3:1:") && !text.contains("toml:4:1:"),
            "{text}"
        );
    }

    #[test]
    fn without_a_home_directory_it_says_what_to_set() {
        let (_directory, file) = file("");
        let mut context = context(&file, GlobalArgs::default(), &[]);
        context.environment.is_root = false;
        let failure = context.cache_dir().unwrap_err();
        assert!(failure.to_text().contains("LIFEBOAT_CACHE_DIR"));
    }
}
