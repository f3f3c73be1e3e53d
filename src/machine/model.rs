//! The captured state of a machine, `system.json`: pure data, with a schema and a version.
//!
//! The document alone is sufficient for planning a rebuild; the exact files behind it (`fstab`, `sfdisk
//! --dump`, keyrings) are kept beside it as [`RawFile`]s. Fields are only ever added, each with a default,
//! so that any release can read what another wrote; a change of meaning requires a new version of
//! [`SCHEMA`]. Invalid UTF-8 is replaced in the document, but preserved in the raw files.
//!
//! An empty section may also mean that it could not be captured. [`SystemState::collectors`] shows which
//! collectors ran, and a comparison must check it before it reports anything as removed.

pub mod accounts;
pub mod boot;
pub mod containers;
pub(crate) mod host;
pub mod network;
pub mod packages;
pub(crate) mod services;
pub(crate) mod settings;
pub mod storage;

use std::fmt;

use engine::base::error_kind::ErrorKind;
use engine::base::limits;
use engine::base::time::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::model::accounts::Accounts;
use crate::model::boot::BootConfig;
use crate::model::containers::ContainerInventory;
use crate::model::host::CapturedHost;
use crate::model::network::NetworkState;
use crate::model::packages::Packages;
use crate::model::services::{Schedules, ServiceInventory};
use crate::model::settings::SystemSettings;
use crate::model::storage::StorageLayout;

pub(crate) const SCHEMA: &str = "lifeboat.system/1";
/// The directory of a snapshot that contains the state.
pub const DIRECTORY: &str = "/.lifeboat/system";
/// The document's name below [`DIRECTORY`].
pub const FILE_NAME: &str = "system.json";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SystemState {
    pub schema: String,
    pub captured: Timestamp,
    pub tool: String,
    /// The captured root directory: `/`, or a chroot's directory.
    pub root: String,
    pub host: CapturedHost,
    pub boot: BootConfig,
    #[serde(deserialize_with = "storage::settle::read")]
    pub storage: StorageLayout,
    pub packages: Packages,
    pub services: ServiceInventory,
    pub schedules: Schedules,
    pub accounts: Accounts,
    /// Locale, time zone, kernel parameters and modules, access control.
    pub settings: SystemSettings,
    pub network: NetworkState,
    pub containers: ContainerInventory,
    /// The results of the collectors, sorted by name.
    pub collectors: Vec<CollectorReport>,
    /// The original files and outputs, sorted by path.
    pub files: Vec<RawFile>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CollectorReport {
    pub name: String,
    pub outcome: CollectorOutcome,
    /// Human-readable warnings that say what could not be captured and why.
    pub warnings: Vec<String>,
    pub milliseconds: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CollectorOutcome {
    Complete,
    Partial,
    /// The machine has nothing of this kind, or it cannot be captured from this root directory.
    Absent,
    #[default]
    Failed,
    TimedOut,
}

/// A file kept beside the document.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RawFile {
    /// The path below [`DIRECTORY`], such as `files/etc/fstab` or `outputs/lsblk.json`.
    pub path: String,
    /// The absolute path or command line that the contents came from.
    pub source: String,
    pub size_bytes: u64,
    /// BLAKE3 of the contents, in hexadecimal.
    pub hash: String,
    /// Permissions of the original file; 0 for program output.
    pub mode: u32,
    /// The uid and gid of the original file.
    pub owner: (u32, u32),
    /// True if the file contains secrets and may only be stored in encrypted snapshots.
    pub is_secret: bool,
    /// True if the file was too long and was truncated.
    pub is_cut: bool,
}

impl SystemState {
    /// False for a machine whose kernel is loaded by a board's firmware, as on a Raspberry Pi, or by a hypervisor. One
    /// with a PC's firmware needs a loader even if none was recognised, and so does one with U-Boot outside its partitions.
    pub fn needs_boot_loader(&self) -> bool {
        let is_u_boot = |name: &str| {
            name.contains("u-boot") && !["tools", "rpi", "menu"].iter().any(|end| name.ends_with(end))
        };
        !self.boot.loaders.is_empty()
            || matches!(self.boot.firmware, boot::Firmware::Bios | boot::Firmware::Uefi)
            || self.packages.installed.iter().any(|package| is_u_boot(&package.name))
    }

    /// The document as JSON, without empty fields.
    pub fn to_json(&self) -> Result<Vec<u8>, ModelError> {
        let mut bytes = serde_json::to_vec_pretty(&self.to_value()?).map_err(ModelError::Encode)?;
        bytes.push(b'\n');
        Ok(bytes)
    }

    pub fn to_value(&self) -> Result<Value, ModelError> {
        let mut value = serde_json::to_value(self).map_err(ModelError::Encode)?;
        remove_empty_fields(&mut value);
        Ok(value)
    }

    /// Parses a document. `origin` names its source in error messages.
    pub fn from_json(bytes: &[u8], origin: &str) -> Result<Self, ModelError> {
        let origin = || origin.to_owned();
        if bytes.len() as u64 > limits::SYSTEM_STATE_MAX_BYTES {
            return Err(ModelError::TooLarge { origin: origin(), bytes: bytes.len() as u64 });
        }
        let schema: SchemaHeader = serde_json::from_slice(bytes)
            .map_err(|source| ModelError::Decode { origin: origin(), source })?;
        if schema.schema != SCHEMA {
            return Err(ModelError::Schema { origin: origin(), found: schema.schema });
        }
        serde_json::from_slice(bytes).map_err(|source| ModelError::Decode { origin: origin(), source })
    }

    pub fn redact(&mut self) {
        let users = self.accounts.users.iter_mut().filter_map(|user| user.password_hash.as_mut());
        let groups = self.accounts.groups.iter_mut().filter_map(|group| group.password_hash.as_mut());
        let containers = self.containers.engines.iter_mut().flat_map(|engine| engine.containers.iter_mut());
        let variables = containers.flat_map(|container| container.environment.values_mut());
        users.chain(groups).chain(variables).for_each(SensitiveString::redact);
    }
}

/// The only field that every version has.
#[derive(Deserialize)]
struct SchemaHeader {
    #[serde(default)]
    schema: String,
}

/// Recursively removes fields that are null or empty, innermost first. List items are never removed.
fn remove_empty_fields(value: &mut Value) {
    let is_empty = |value: &Value| match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
        _ => false,
    };
    match value {
        Value::Array(items) => items.iter_mut().for_each(remove_empty_fields),
        Value::Object(fields) => {
            fields.values_mut().for_each(remove_empty_fields);
            fields.retain(|_, value| !is_empty(value));
        }
        _ => {}
    }
}

#[derive(Debug, thiserror::Error)]
pub enum ModelError {
    /// The document is not valid JSON, or does not match the schema.
    #[error("{origin} does not contain a captured system state")]
    Decode {
        origin: String,
        #[source]
        source: serde_json::Error,
    },
    #[error(
        "{origin} has the schema {found:?}, not {SCHEMA:?}: it is not a system state, or a newer lifeboat wrote it"
    )]
    Schema { origin: String, found: String },
    #[error("{origin} has {bytes} bytes, which exceeds the limit for a system state")]
    TooLarge { origin: String, bytes: u64 },
    #[error("cannot encode the system state as JSON")]
    Encode(#[source] serde_json::Error),
}

impl ModelError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            ModelError::Decode { .. } | ModelError::Schema { .. } | ModelError::TooLarge { .. } => {
                ErrorKind::Usage
            }
            ModelError::Encode(_) => ErrorKind::Failed,
        }
    }
}

/// A value that must not be shown, such as a password hash or a container's environment variable.
///
/// It is only written in full if the document stays encrypted.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SensitiveString(String);

impl SensitiveString {
    pub(crate) const REDACTED: &'static str = "(redacted)";

    pub(crate) fn new(value: impl Into<String>) -> Self {
        Self(value.into())
    }

    /// The value; `None` if it was redacted.
    pub fn expose(&self) -> Option<&str> {
        (self.0 != Self::REDACTED).then_some(self.0.as_str())
    }

    fn redact(&mut self) {
        self.0 = Self::REDACTED.to_owned();
    }
}

impl fmt::Debug for SensitiveString {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Sensitive(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::{ModelError, SCHEMA, SensitiveString, SystemState};
    use crate::model::accounts::UnixUser;
    use crate::model::containers::{Container, ContainerEngine};
    use crate::model::storage::{DeviceKind, Partition, PhysicalDisk, StorageDevice, StorageLayout};

    fn state() -> SystemState {
        let disk = StorageDevice {
            key: "disk:wwn-1".into(),
            name: "/dev/sda".into(),
            kind: DeviceKind::Disk(PhysicalDisk { wwn: Some("1".into()), ..PhysicalDisk::default() }),
            ..StorageDevice::default()
        };
        let part = StorageDevice {
            key: "part:2".into(),
            kind: DeviceKind::Partition(Partition { number: 1, ..Partition::default() }),
            parents: vec!["disk:wwn-1".into()],
            ..StorageDevice::default()
        };
        let mut state = SystemState {
            schema: SCHEMA.into(),
            storage: StorageLayout { devices: vec![disk, part], ..StorageLayout::default() },
            ..SystemState::default()
        };
        let hash = Some(SensitiveString::new("$y$hush"));
        state.accounts.users.push(UnixUser {
            name: "root".into(),
            password_hash: hash,
            ..UnixUser::default()
        });
        let mut container = Container { name: "db".into(), ..Container::default() };
        container.environment.insert("PASSWORD".into(), SensitiveString::new("hush"));
        state
            .containers
            .engines
            .push(ContainerEngine { containers: vec![container], ..ContainerEngine::default() });
        state
    }

    #[test]
    fn a_document_comes_back_as_it_was() {
        for state in [SystemState { schema: SCHEMA.into(), ..SystemState::default() }, state()] {
            assert_eq!(SystemState::from_json(&state.to_json().unwrap(), "here").unwrap(), state);
        }
    }

    #[test]
    fn a_document_of_another_schema_or_none_is_refused_by_name() {
        for text in ["{}", "{\"schema\":\"lifeboat.system/2\"}"] {
            let error = SystemState::from_json(text.as_bytes(), "/tmp/x").unwrap_err();
            assert!(matches!(&error, ModelError::Schema { .. }) && error.to_string().starts_with("/tmp/x"));
        }
        assert!(matches!(SystemState::from_json(b"[", "x").unwrap_err(), ModelError::Decode { .. }));
        let deep = "[".repeat(100_000);
        let deep = format!("{{\"schema\":\"{SCHEMA}\",\"storage\":{deep}");
        assert!(SystemState::from_json(deep.as_bytes(), "x").is_err());
    }

    #[test]
    fn nothing_sensitive_is_left_after_redaction_and_debug_never_shows_it() {
        let mut state = state();
        assert!(!format!("{state:?}").contains("hush"));
        assert!(String::from_utf8(state.to_json().unwrap()).unwrap().contains("hush"));
        state.redact();
        assert!(!String::from_utf8(state.to_json().unwrap()).unwrap().contains("hush"));
        assert_eq!(state.accounts.users[0].password_hash.as_ref().unwrap().expose(), None);
    }

    #[test]
    fn disks_are_found_below_anything_even_in_a_circle() {
        let mut storage = state().storage;
        assert_eq!(storage.disks_below("part:2"), ["disk:wwn-1"]);
        assert_eq!(storage.children("disk:wwn-1").count(), 1);
        storage.devices[0].parents.push("part:2".into());
        assert!(storage.disks_below("part:2").is_empty());
    }
}
