//! Installed packages and their repositories.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Packages {
    pub manager: PackageManager,
    /// The installed front end: `apt`, `dnf`, `yum`, `zypper`, `pacman`.
    pub front_end: Option<String>,
    /// The native package architecture, such as `amd64` or `x86_64`.
    pub architecture: Option<String>,
    /// Additional architectures (`dpkg --add-architecture`).
    pub foreign_architectures: Vec<String>,
    /// Installed packages, sorted by name, architecture and version.
    pub installed: Vec<Package>,
    /// Enabled module streams of dnf, as `name:stream`.
    pub module_streams: Vec<String>,
    /// The repositories, in the order of the files.
    pub repositories: Vec<PackageRepository>,
    /// Trusted signing keys, sorted by path.
    pub keys: Vec<RepositoryKey>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PackageManager {
    /// Debian and related distributions.
    Dpkg,
    /// Fedora, RHEL, SUSE and related distributions.
    Rpm,
    /// Arch and related distributions.
    Pacman,
    #[default]
    Unknown,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Package {
    pub name: String,
    /// The full version, with epoch and release: `1:2.3-4`, `2.38-14.fc39`.
    pub version: String,
    /// `amd64`, `x86_64`, `all`, `noarch`.
    pub architecture: String,
    pub status: PackageStatus,
    /// True if the package is held at this version (`apt-mark hold`, `versionlock`).
    pub is_held: bool,
    /// True if installed manually, false if installed as a dependency; `None` if unknown.
    pub is_manual: Option<bool>,
    /// Where the package came from, if recorded.
    pub origin: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PackageStatus {
    #[default]
    Installed,
    /// Removed, but its configuration files still exist.
    ConfigFiles,
    /// An installation was interrupted.
    Broken,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PackageRepository {
    pub file: String,
    /// `deb`, `deb-src`, `rpm`, `pacman`.
    pub kind: String,
    /// An id such as `fedora`; for apt, a combination of kind, URL and suite.
    pub id: String,
    pub name: Option<String>,
    pub is_enabled: bool,
    /// Base URLs, mirror lists and metalinks, without credentials.
    pub urls: Vec<String>,
    pub suites: Vec<String>,
    pub components: Vec<String>,
    /// The repository's signing keys, as paths, URLs or fingerprints.
    pub signed_by: Vec<String>,
    /// True if signatures of packages or lists are checked.
    pub is_verified: bool,
    pub options: BTreeMap<String, String>,
}

/// A key that signs packages; the file itself is kept beside the document.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RepositoryKey {
    /// The key file's path, or `rpm` and the package name for a key in rpm's database.
    pub path: String,
    /// BLAKE3 of the file, in hexadecimal.
    pub hash: String,
    /// The path of the kept copy, relative to the captured state's directory.
    pub file: Option<String>,
}
