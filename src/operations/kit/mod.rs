//! The recovery kit. This file defines the archive format; `record` keeps local records of the kits that this machine has
//! made.

mod access;
mod bootable;
mod connection;
pub mod create;
pub mod gaps;
pub mod key;
pub(crate) mod needs;
pub mod open;
mod page;
pub(crate) mod passphrase_files;
mod programs;
pub(crate) mod rclone;
pub mod reach;
mod record;
pub(crate) mod sealing;
mod site;
mod stores;
pub mod test;

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use config::model::Settings;
use config::repository::RepositorySettings;
use context::exit::Failure;
use engine::base::time::Timestamp;
use engine::store::directory_of;
use engine::sys::error::SysError;
use engine::text::escape;
use serde::{Deserialize, Serialize};

pub use self::record::{AffectedKit, check_key_slots, record_passphrase_change, record_slot_removal};
pub(crate) use self::record::{KitRecord, check_access_keys, check_connections, problems};
use crate::kit::connection::{SSH_KEYS_FILE, StoreConnection};
use crate::kit::sealing::SECRETS_FILE;
use crate::kit_secrets::SECRETS_MAX_BYTES;

pub(crate) const KIT_DIR: &str = "lifeboat-kit";
/// The files in the kit: the program, the manifest, a passphrase, access keys, and the configuration.
pub(crate) const PROGRAM: &str = "lifeboat";
pub(crate) const MANIFEST_FILE: &str = "kit.json";
const PASSPHRASE_FILE: &str = "passphrase";
const CREDENTIALS_FILE: &str = "aws-credentials.age";
const SITE_DIR: &str = "site";
/// rclone, and the sealed settings of its remotes.
const RCLONE_PROGRAM: &str = "rclone";
const REMOTES_FILE: &str = "rclone-remotes.age";

const SCHEMA: &str = "lifeboat.kit/1";
/// Maximum size of a kit file that is read into memory.
const FILE_MAX_BYTES: u64 = 1 << 20;

/// How many shares there are, and how many are needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShareThreshold {
    pub needed: u8,
    pub total: u8,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct KitManifest {
    pub schema: String,
    pub made: Timestamp,
    /// The host whose configuration the kit restores.
    pub host: String,
    /// The repository's stores; the main one comes first.
    pub urls: Vec<String>,
    pub fingerprint: String,
    /// The key slot for the kit's passphrase.
    pub slot: String,
    /// Set if the passphrase is divided into shares.
    pub sharing: Option<ShareThreshold>,
    /// Connection details for the stores whose URL is not enough to reach them.
    #[serde(default)]
    pub ways: Vec<StoreConnection>,
    /// The CPU architectures for which the kit has an executable, starting with that of the main one.
    #[serde(default)]
    pub processors: Vec<String>,
}

impl KitManifest {
    fn is_for(&self, repository: &RepositorySettings) -> bool {
        let normalize =
            |url: &str| directory_of(url).unwrap_or_else(|| url.split('?').next().unwrap_or(url).into());
        self.urls.iter().any(|url| normalize(url) == normalize(&repository.url))
    }

    /// The jobs that use a different repository from the kit's, as (job, repository) pairs. Empty if the
    /// kit's repository is not configured here, which means that the kit belongs to another site.
    fn jobs_elsewhere<'a>(&self, settings: &'a Settings) -> Vec<(&'a str, &'a str)> {
        let is_kit_repository = |one: &RepositorySettings| self.is_for(one);
        if !settings.repository.values().any(is_kit_repository) {
            return Vec::new();
        }
        let jobs =
            settings.job.iter().filter_map(|(name, job)| Some((name.as_str(), settings.repository_of(job)?)));
        jobs.filter(|(_, repository)| !settings.repository.get(*repository).is_some_and(is_kit_repository))
            .collect()
    }
}

/// The warning that a kit does not cover `job`, with the command to create one that does.
fn not_covered_warning(job: &str, repository: &str) -> String {
    let (name, file) = (escape::shell(repository), escape::shell(&format!("{KIT_DIR}-{repository}.tar")));
    format!(
        "job {job} is in the repository {name}, which needs its own kit: `lifeboat kit create --repo {name} \
         --output {file}`; test each with `lifeboat kit test FILE --repo NAME`"
    )
}

/// Whether `file` is, or was, a part of an unpacked kit.
pub(crate) fn is_unpacked(file: &Path) -> bool {
    file.parent().is_some_and(|dir| dir.ends_with(KIT_DIR) || dir.join(MANIFEST_FILE).exists())
}

/// Whether the repository's only available key is the passphrase file left by `kit open`.
pub(crate) fn is_only_key(repository: &RepositorySettings) -> bool {
    repository.passphrase_file.as_deref().is_some_and(is_unpacked)
        && !repository.identity_file.iter().any(|file| file.exists())
}

/// A kit's archive, without the program and the configuration.
pub(crate) struct KitArchive {
    pub manifest: KitManifest,
    pub passphrase: Option<Vec<u8>>,
    pub credentials: Option<Vec<u8>>,
    pub ssh_keys: Option<Vec<u8>>,
    pub rclone_remotes: Option<Vec<u8>>,
    /// The sealed secrets of channels and runbooks.
    pub secrets: Option<Vec<u8>>,
    /// Whether it has any file that is sealed with its passphrase.
    has_sealed_files: bool,
    has_site: bool,
    /// Whether it has the configuration in clear.
    pub has_clear_site: bool,
}

impl KitArchive {
    /// Whether the kit works only with its original passphrase: it contains the passphrase, its shares are printed,
    /// or it has secrets encrypted with the passphrase.
    fn is_passphrase_bound(&self) -> bool {
        self.passphrase.is_some() || self.manifest.sharing.is_some() || self.has_sealed_files
    }

    /// Reads the archive at `path`; `None` if there is no file.
    pub(crate) fn read(path: &Path) -> Result<Option<Self>, Failure> {
        let file = match File::open(path) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            file => file.map_err(|error| SysError::at("read", path, error))?,
        };
        let not_a_kit = || Failure::usage(format!("{} is not a kit", escape::path(path)));
        let (mut manifest, mut passphrase, mut credentials, mut ssh_keys) = (None, None, None, None);
        let (mut rclone_remotes, mut secrets, mut has_sealed_files, mut has_site) =
            (None, None, false, false);
        let mut has_clear_site = false;
        for entry in tar::Archive::new(file).entries().map_err(|_| not_a_kit())? {
            let mut entry = entry.map_err(|_| not_a_kit())?;
            let name = entry.path().map_err(|_| not_a_kit())?.into_owned();
            let name = name.strip_prefix(KIT_DIR).map_err(|_| not_a_kit())?.to_owned();
            if name.starts_with(SITE_DIR) {
                // The kit works without its copy of these files, so they do not bind it to its passphrase.
                has_site = true;
                has_clear_site |= site::is_clear(&name);
                continue;
            }
            has_sealed_files |= name.extension().is_some_and(|extension| extension == "age");
            let buffer = match name.to_str() {
                Some(MANIFEST_FILE) => &mut manifest,
                Some(PASSPHRASE_FILE) => &mut passphrase,
                Some(CREDENTIALS_FILE) => &mut credentials,
                Some(SSH_KEYS_FILE) => &mut ssh_keys,
                Some(REMOTES_FILE) => &mut rclone_remotes,
                Some(SECRETS_FILE) => &mut secrets,
                _ => continue,
            };
            let mut bytes = Vec::new();
            let max_bytes = if name == Path::new(SECRETS_FILE) { SECRETS_MAX_BYTES } else { FILE_MAX_BYTES };
            entry.by_ref().take(max_bytes).read_to_end(&mut bytes).map_err(|_| not_a_kit())?;
            *buffer = Some(bytes);
        }
        let manifest =
            manifest.and_then(|bytes| serde_json::from_slice(&bytes).ok()).ok_or_else(not_a_kit)?;
        Ok(Some(Self {
            manifest,
            passphrase,
            credentials,
            ssh_keys,
            rclone_remotes,
            secrets,
            has_sealed_files,
            has_site,
            has_clear_site,
        }))
    }
}
