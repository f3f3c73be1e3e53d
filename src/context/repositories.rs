//! Chooses a command's repository, with its keys and the options of its stores.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use config::KEY_FILE;
use config::hours;
use config::model::JobSettings;
use config::repository::RepositorySettings;
use engine::maintain::lock::windows::LockWindows;
use engine::repo::open::stores::StoreSelection;
use engine::store::location;
use engine::store::options::{NoticeCallback, RateLimits, StoreOptions};
use engine::store::replicas::spec::{PRIMARY_NAME, ReadPolicy, ReplicaRole, ReplicaSetOptions, ReplicaSpec};
use engine::store::sidecar::ratio::ParityRatio;
use support::schema::diagnostic::closest_match;

use crate::exit::Failure;
use crate::secrets::{OtherKeys, PassphraseSource};
use crate::{Context, RepositoryChoice, SCHEDULE_TRIAL_MARKER};

impl Context {
    /// The repository to use: given by flag, variable, job or default, or the only one in the configuration.
    pub fn repository(&self, job: Option<&JobSettings>) -> Result<RepositoryChoice, Failure> {
        let settings = self.settings()?;
        if let Some(url) = self.named_repository()? {
            return match settings.repository.get_key_value(&url) {
                Some((name, repository)) => Ok(self.choice(name, repository)),
                None => match closest_match(&url, settings.repository.keys().map(String::as_str)) {
                    Some(near) if !url.contains('/') => {
                        Err(Failure::usage(format!("there is no repository {url}"))
                            .hint(format!("did you mean {near}? Write ./{url} for a directory")))
                    }
                    _ => {
                        // What this machine records about a repository must not depend on how it is spelled.
                        let name = self.configured_at(&url).map(|(name, _)| name.clone());
                        Ok(RepositoryChoice { name, ..self.choice_at(url) })
                    }
                },
            };
        }
        let name = job.and_then(|job| job.repository.as_ref()).or(settings.defaults.repository.as_ref());
        let sole_repository = || settings.repository.iter().next().filter(|_| settings.repository.len() == 1);
        let entry = name.map_or_else(sole_repository, |name| settings.repository.get_key_value(name));
        match entry {
            Some((name, repository)) => Ok(self.choice(name, repository)),
            None if settings.repository.is_empty() => Err(Failure::usage("no repository specified").hint(
                "specify one with --repo DIR or LIFEBOAT_REPO, or add a [repository.NAME] to lifeboat.toml",
            )),
            None => {
                let names: Vec<&str> = settings.repository.keys().map(String::as_str).collect();
                Err(Failure::usage("the configuration has several repositories and no default")
                    .hint(format!("choose one with --repo: {}", names.join(", "))))
            }
        }
    }

    /// The name of the configured repository that has the store `url` among its replicas.
    pub(crate) fn repository_with_replica(&self, url: &str) -> Option<&str> {
        let has_replica =
            |choice: RepositoryChoice| choice.replicas.iter().any(|one| location::is_same(&one.url, url));
        let mut repositories = self.settings().ok()?.repository.iter();
        repositories
            .find(|(name, repository)| has_replica(self.choice(name, repository)))
            .map(|(name, _)| name.as_str())
    }

    /// The value of `--repo`, or else of `LIFEBOAT_REPO`.
    pub fn named_repository(&self) -> Result<Option<String>, Failure> {
        let named = match &self.global.repo {
            Some(url) if url.is_empty() => return Err(Failure::usage("--repo is empty")),
            Some(url) => Some(url.clone()),
            None => {
                let variable =
                    self.environment.get("LIFEBOAT_REPO").map(|value| value.to_owned().into_string());
                variable.transpose().map_err(|_| Failure::usage("LIFEBOAT_REPO is not UTF-8 text"))?
            }
        };
        Ok(named.map(|url| self.expand_address(&url)))
    }

    /// A second repository. Uses `keys` if given, else its configured keys, else the first repository's.
    pub fn other_repository(&self, url: &str, keys: &OtherKeys) -> Result<RepositoryChoice, Failure> {
        let settings = self.settings()?;
        let url = self.expand_address(url);
        let mut choice = match settings.repository.get_key_value(&url) {
            Some((name, repository)) => {
                let mut choice = self.choice(name, repository);
                if !repository.identity_file.is_empty()
                    || PassphraseSource::from_settings(repository).is_some()
                {
                    choice.take_keys(repository);
                }
                choice
            }
            None => self.choice_at(url),
        };
        if let Some((identity_files, passphrase)) = keys.key_sources() {
            (choice.identity_files, choice.passphrase) = (identity_files, passphrase);
        }
        choice.as_of = None;
        Ok(choice)
    }

    /// The address of a repository as it was typed, with the home directory expanded.
    pub fn expand_address(&self, url: &str) -> String {
        self.environment.home().resolve_address(url, Path::new(""))
    }

    /// The table of `choice` in the configuration, if it has one.
    pub fn settings_of(&self, choice: &RepositoryChoice) -> Option<&RepositorySettings> {
        self.settings().ok()?.repository.get(choice.name.as_ref()?)
    }

    fn configured_at(&self, url: &str) -> Option<(&String, &RepositorySettings)> {
        self.settings()
            .ok()?
            .repository
            .iter()
            .find(|(_, one)| one.replica.is_empty() && location::is_same(&one.url, url))
    }

    /// The key file that `setup` generated for the repository at `url`, which then has no passphrase to ask for. The key
    /// of a host that has joined a fleet does not count: it has few permissions, and must not gain more.
    pub fn setup_key_file(&self, url: &str) -> Option<&Path> {
        let file = self.configured_at(url)?.1.identity_file.first()?;
        (file.ends_with(KEY_FILE) && file.exists() && self.is_created_by_setup()).then_some(file)
    }

    fn choice_at(&self, url: String) -> RepositoryChoice {
        let mut choice = self.with_keys(RepositoryChoice { url, ..RepositoryChoice::default() }, None);
        if choice.identity_files.is_empty() && choice.passphrase.is_none() {
            choice.identity_files.extend(self.setup_key_file(&choice.url).map(Path::to_owned));
        }
        choice
    }

    fn choice(&self, name: &str, repository: &RepositorySettings) -> RepositoryChoice {
        let choice = RepositoryChoice {
            name: Some(name.to_owned()),
            fingerprint: repository.fingerprint.clone(),
            replicas: replicas(repository),
            lock_windows: LockWindows {
                snapshots: repository.lock_window,
                evidence: repository.lock_evidence,
            },
            warm_up_command: repository.warm_up_command.clone(),
            replica_options: ReplicaSetOptions {
                write_quorum: repository.write_quorum,
                read_policy: repository
                    .read_policy
                    .as_deref()
                    .and_then(ReadPolicy::parse)
                    .unwrap_or_default(),
                ..ReplicaSetOptions::default()
            },
            url: repository.url.clone(),
            ..RepositoryChoice::default()
        };
        self.with_keys(choice, Some(repository))
    }

    /// Fills in the store options and the keys that open the repository.
    fn with_keys(
        &self,
        mut choice: RepositoryChoice,
        repository: Option<&RepositorySettings>,
    ) -> RepositoryChoice {
        choice.store_options = self.store_options(repository);
        choice.as_of = self.global.as_of;
        let flags = (self.global.identity.clone(), PassphraseSource::from_flags(&self.global));
        let variable = self.environment.path("LIFEBOAT_IDENTITY_FILE");
        let variables = (Vec::from_iter(variable), PassphraseSource::from_environment(&self.environment));
        for (identity_files, passphrase) in [flags, variables] {
            if !identity_files.is_empty() || passphrase.is_some() {
                // Use only the explicit key: a fallback would hide that it does not open the repository.
                return RepositoryChoice { identity_files, passphrase, ..choice };
            }
        }
        if let Some(repository) = repository {
            choice.take_keys(repository);
        }
        if choice.identity_files.is_empty() && choice.passphrase.is_none() {
            let credential = |name| Some(self.environment.path("CREDENTIALS_DIRECTORY")?.join(name));
            let existing_credential = |name| credential(name).filter(|path| path.exists());
            choice.identity_files.extend(existing_credential("lifeboat.identity"));
            choice.passphrase = existing_credential("lifeboat.passphrase").map(PassphraseSource::File);
        }
        choice
    }

    /// The options for using a store.
    pub fn store_options(&self, repository: Option<&RepositorySettings>) -> StoreOptions {
        let (global, defaults) = (&self.global, RepositorySettings::default());
        let settings = repository.unwrap_or(&defaults);
        let mut options = StoreOptions { counters: Arc::clone(&self.counters), ..StoreOptions::default() };
        options.upload_bytes_per_second =
            global.limit_upload.or(settings.limit_upload).filter(|limit| *limit > 0);
        options.download_bytes_per_second =
            global.limit_download.or(settings.limit_download).filter(|limit| *limit > 0);
        let cli_limits = RateLimits { upload: global.limit_upload, download: global.limit_download };
        options.schedule = hours::bandwidth_schedule(&settings.hours, cli_limits);
        if let Some(connections) = global.connections.or(settings.connections) {
            options.connections_max = usize::from(connections);
        }
        if let Some(retries) = settings.retries {
            options.attempts_max = retries.saturating_add(1);
        }
        if let Some(deadline) = settings.retry_deadline {
            options.retry_deadline = deadline;
        }
        options.ca_bundle = self.environment.path("AWS_CA_BUNDLE");
        options.certificates_dir =
            self.environment.path("HOME").map(|home| home.join(".aws/lifeboat-certificates"));
        options.capabilities_dir = self.cache_dir().ok().map(|cache| cache.join("habits"));
        options.uses_proxy = true;
        options.rclone = self.rclone_options();
        options.ssh.logins_dir = self.environment.path("HOME").map(|home| home.join(".ssh/lifeboat"));
        options.ssh.may_prompt = self.output.console.is_interactive() && !self.output.json;
        options.ssh.disables_multiplexing = !options.ssh.may_prompt
            && self.state_dir().is_ok_and(|state| state.join(SCHEDULE_TRIAL_MARKER).exists());
        let output = self.output;
        options.on_notice =
            Some(NoticeCallback(Arc::new(move |text| output.note(&format!("lifeboat: {text}")))));
        options
    }

    /// How much parity new objects of `choice` get, if the variable or the configuration says so.
    pub(crate) fn parity(&self, choice: &RepositoryChoice) -> Result<Option<ParityRatio>, Failure> {
        let variable =
            self.environment.get("LIFEBOAT_PARITY").map(|text| text.to_string_lossy().into_owned());
        let mut repositories = self.settings()?.repository.iter();
        let entry = repositories.clone().find(|(name, _)| Some(*name) == choice.name.as_ref());
        let entry = entry.or_else(|| repositories.find(|(_, one)| location::is_same(&one.url, &choice.url)));
        // The configuration was checked when it was read.
        let parse = |text: String| {
            ParityRatio::parse(&text).map_err(|why| Failure::usage(why).context("LIFEBOAT_PARITY"))
        };
        variable.or_else(|| entry?.1.parity.clone()).map(parse).transpose()
    }
}

impl RepositoryChoice {
    /// The repository's configured name, or else its URL without options.
    pub fn title(&self) -> String {
        let address = || self.url.split('?').next().unwrap_or(&self.url).to_owned();
        self.name.clone().unwrap_or_else(address)
    }

    /// Uses the configured keys. Missing files are only recorded, because another key may still work.
    fn take_keys(&mut self, repository: &RepositorySettings) {
        let is_missing = |path: &PathBuf| matches!(path.try_exists(), Ok(false));
        (self.missing_keys, self.identity_files) =
            repository.identity_file.iter().cloned().partition(is_missing);
        self.passphrase = match PassphraseSource::from_settings(repository) {
            Some(PassphraseSource::File(path)) if is_missing(&path) => {
                self.missing_keys.push(path);
                None
            }
            source => source,
        };
    }

    pub fn urls(&self) -> impl Iterator<Item = &str> {
        let single_url = self.replicas.is_empty().then_some(self.url.as_str());
        single_url.into_iter().chain(self.replicas.iter().map(|spec| spec.url.as_str()))
    }

    pub fn stores(&self) -> StoreSelection<'_> {
        let Self { url, replicas, replica_options: set, store_options: options, as_of, .. } = self;
        StoreSelection { url, replicas, replica_options: *set, store_options: options, as_of: *as_of }
    }
}

/// The configured replicas of a repository; empty if it has only one store.
fn replicas(repository: &RepositorySettings) -> Vec<ReplicaSpec> {
    if repository.replica.is_empty() {
        return Vec::new();
    }
    let role = |word: &Option<String>| word.as_deref().and_then(ReplicaRole::parse).unwrap_or_default();
    let primary = ReplicaSpec {
        name: repository.replica_name.clone().unwrap_or_else(|| PRIMARY_NAME.into()),
        url: repository.url.clone(),
        zone: repository.replica_zone.clone(),
        role: role(&repository.replica_role),
        weight: repository.replica_weight.unwrap_or(1),
    };
    let others = repository.replica.iter().map(|replica| ReplicaSpec {
        name: replica.name.clone(),
        url: replica.url.clone(),
        zone: replica.zone.clone(),
        role: role(&replica.role),
        weight: replica.weight.unwrap_or(1),
    });
    std::iter::once(primary).chain(others).collect()
}
