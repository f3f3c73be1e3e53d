//! One remote in one daemon: its settings, and what it can do. A daemon that has died gets a new session.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};

use crate::store::error::StoreError;
use crate::store::rclone::address::RcloneAddress;
use crate::store::rclone::daemon::RcloneDaemon;
use crate::store::rclone::error::{ErrorClass, ErrorOrigin, RcloneError};
use crate::store::rclone::program::RcloneOptions;
use crate::store::rclone::settings::RemoteSettings;
use crate::store::run_blocking;
use crate::store::ssh::ServerCapabilities;
use crate::sys::quote;

/// How often rclone tries one request. `remote` decides about further attempts, and tells the user.
pub(super) const LOW_LEVEL_TRIES: u32 = 3;
/// The waits before a step of an operation is repeated by itself.
const STEP_BACKOFF: [Duration; 4] = [
    Duration::from_millis(50),
    Duration::from_millis(200),
    Duration::from_millis(800),
    Duration::from_secs(2),
];

/// The reply to `operations/fsinfo`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct RemoteInfo {
    features: BTreeMap<String, bool>,
    hashes: Vec<String>,
}

/// A store's current session.
#[derive(Debug)]
pub(super) struct SessionSlot {
    pub address: RcloneAddress,
    options: RcloneOptions,
    current: tokio::sync::Mutex<Option<Arc<RcloneSession>>>,
    capabilities: Arc<OnceLock<ServerCapabilities>>,
}

impl SessionSlot {
    pub(super) fn new(address: RcloneAddress, options: &RcloneOptions) -> Self {
        Self { address, options: options.clone(), current: Default::default(), capabilities: Arc::default() }
    }

    /// `None` until the remote has been opened.
    pub(super) fn capabilities(&self) -> Option<ServerCapabilities> {
        self.capabilities.get().cloned()
    }

    /// Starts rclone if need be, and reads its configuration. Asks no server.
    pub(super) async fn current(&self) -> Result<Arc<RcloneSession>, StoreError> {
        let mut current = self.current.lock().await;
        if let Some(session) = current.as_ref().filter(|session| !session.daemon.has_died()) {
            return Ok(Arc::clone(session));
        }
        let (options, location) = (self.options.clone(), self.address.location());
        let daemon = run_blocking(move || {
            RcloneDaemon::shared(&options).map_err(|why| StoreError::Unavailable { location, why })
        })
        .await?;
        let session = RcloneSession {
            settings: self.read_settings(&daemon).await?,
            daemon,
            address: self.address.clone(),
            info: Default::default(),
            capabilities: Arc::clone(&self.capabilities),
            checked_folders: Mutex::default(),
        };
        Ok(Arc::clone(current.insert(Arc::new(session))))
    }

    async fn read_settings(&self, daemon: &RcloneDaemon) -> Result<RemoteSettings, StoreError> {
        let location = self.address.location();
        let file = self.options.config_file.as_ref().map_or("its configuration".into(), quote::for_display);
        let sections: BTreeMap<_, _> = match daemon.call("config/dump", json!({})).await {
            Ok(sections) => sections,
            Err(RcloneError::Failed(message)) => {
                let hint = if message.contains("RCLONE_CONFIG_PASS") || message.contains("decrypt") {
                    "it is encrypted; set RCLONE_PASSWORD_COMMAND to a command that prints its password, or RCLONE_CONFIG_PASS; \
                     `lifeboat schedule install` saves the command for scheduled runs"
                        .into()
                } else {
                    format!("`{}` shows why", daemon.command_line(&["listremotes"]))
                };
                return Err(StoreError::Unavailable {
                    location,
                    why: format!("rclone cannot read {file}: {hint}"),
                });
            }
            Err(_) => {
                let source = std::io::Error::new(std::io::ErrorKind::ConnectionAborted, "rclone has exited");
                return Err(StoreError::Io { location, key: file, action: "read", source });
            }
        };
        RemoteSettings::select(&self.address.remote, &sections, &self.options.variables).map_err(|missing| {
            let known = Vec::from_iter(sections.keys().map(String::as_str)).join(", ");
            let known = if known.is_empty() { known } else { format!(" (it has: {known})") };
            let command = daemon.command_line(&["config"]);
            let why = format!("{file} has no remote {missing}{known}; create it with `{command}`, or name another file, such as another user's, in RCLONE_CONFIG");
            StoreError::Unavailable { location, why }
        })
    }
}

#[derive(Debug)]
pub(super) struct RcloneSession {
    pub daemon: Arc<RcloneDaemon>,
    pub address: RcloneAddress,
    pub settings: RemoteSettings,
    info: tokio::sync::OnceCell<RemoteInfo>,
    capabilities: Arc<OnceLock<ServerCapabilities>>,
    /// The folders that were found to have no twin.
    pub checked_folders: Mutex<HashSet<String>>,
}

impl RcloneSession {
    /// Opens the remote, unless it is open. This may ask its server.
    pub(super) async fn connect(&self) -> Result<(), RcloneError> {
        let info = self.info.get_or_try_init(|| self.open(self.address.fs())).await?;
        if self.has_feature("BucketBased")
            && self.address.path.is_empty()
            && self.settings.names().count() == 1
        {
            let location = self.address.location();
            let why = format!("the address must name a container or bucket, as in {location}backups");
            return Err(RcloneError::Store(StoreError::Unsupported { location, why }));
        }
        let types = self.settings.backend_types();
        // These compute a checksum when they are asked for it, from whatever the disk holds by then.
        let is_plain_disk = !types.is_disjoint(&BTreeSet::from(["local", "sftp", "smb", "ftp"]));
        // Nextcloud only repeats the checksum that the client has sent.
        let is_verified = !is_plain_disk && !types.contains("webdav");
        self.capabilities.get_or_init(|| ServerCapabilities {
            lacks_sync: is_plain_disk,
            verifies_checksums: !info.hashes.is_empty() && is_verified,
            roles: None,
        });
        Ok(())
    }

    async fn open(&self, fs: String) -> Result<RemoteInfo, RcloneError> {
        // A WebDAV server that gets a MOVE twice may delete the destination before it misses the source.
        let tries = if self.settings.backend_types().contains("webdav") { 1 } else { LOW_LEVEL_TRIES };
        let input = json!({ "fs": fs, "_config": { "LowLevelRetries": tries } });
        self.daemon.call_as_job("operations/fsinfo", input).await
    }

    /// Whether the remote has one of rclone's optional features (https://rclone.org/overview/#optional-features).
    pub(super) fn has_feature(&self, name: &str) -> bool {
        self.info.get().is_some_and(|info| info.features.get(name) == Some(&true))
    }

    /// The input of a call about `path` in the store.
    pub(super) fn input(&self, path: &str) -> Value {
        json!({ "fs": self.address.fs(), "remote": path })
    }

    pub(super) fn error_origin(&self) -> ErrorOrigin {
        let (remote, login_command) = match self.settings.token_remote() {
            Some(remote) => {
                (remote, self.daemon.command_line(&["config", "reconnect", &format!("{remote}:")]))
            }
            None => (&self.address.remote, self.daemon.command_line(&["config"])),
        };
        ErrorOrigin { location: self.address.location(), login_remote: remote.clone(), login_command }
    }
}

/// Repeats one step of an operation after an error of these `classes`. An operation of many requests would otherwise
/// never get through a server that refuses every tenth.
pub(super) async fn retry_step<T, F: Future<Output = Result<T, RcloneError>>>(
    classes: &[ErrorClass],
    step: impl Fn() -> F,
) -> Result<T, RcloneError> {
    for wait in STEP_BACKOFF {
        match step().await {
            Err(error) if classes.contains(&error.class()) => {}
            result => return result,
        }
        tokio::time::sleep(wait).await;
    }
    step().await
}
