//! The contents of a validated plan file. [`schema`](super::schema) describes the keys.
//!
//! A missing key is `None` or empty. Defaults are applied later, by `build`.

use std::collections::BTreeMap;
use std::time::Duration;

use engine::restore::options::FileSample;
use engine::sys::exact_path::ExactPath;
use machine::action::{DiskIdentity, PlanAction};
use machine::container::exec::ContainerExec;
use serde::{Deserialize, Deserializer, de::Error as _};
use support::schema::values::{duration, list, size};

/// The required value of a plan file's `schema` key.
pub(crate) const SCHEMA: &str = "lifeboat.plan-file/1";

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlanFile {
    pub schema: String,
    pub name: String,
    pub snapshot: Option<String>,
    #[serde(default, deserialize_with = "duration")]
    pub rto: Option<Duration>,
    #[serde(default, deserialize_with = "duration")]
    pub rpo: Option<Duration>,
    pub parallel: Option<usize>,
    pub on_failure: Option<PlanFailurePolicy>,
    pub retries: Option<u32>,
    #[serde(default, deserialize_with = "duration")]
    pub retry_delay: Option<Duration>,
    #[serde(default, deserialize_with = "list")]
    pub protect: Vec<DiskName>,
    #[serde(default)]
    pub cleanup: Vec<PlanCommand>,
    pub target: TargetSpec,
    #[serde(default)]
    pub disk: Vec<DiskSpec>,
    #[serde(default)]
    pub interface: Vec<InterfaceSpec>,
    #[serde(default)]
    pub component: BTreeMap<String, ComponentSpec>,
    /// Whether the caller verifies the restored data itself. Set by recoveries; not available in plan files.
    #[serde(skip)]
    pub is_compared: bool,
}

impl PlanFile {
    /// A plan without components, in which every optional key is missing.
    pub fn new(name: impl Into<String>, kind: TargetKind, root: Option<String>) -> Self {
        let target = TargetSpec { kind, root, ..TargetSpec::default() };
        Self { schema: SCHEMA.into(), name: name.into(), target, ..Self::default() }
    }
}

/// How a failed step affects the other steps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum PlanFailurePolicy {
    #[default]
    Halt,
    Continue,
    Retry,
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TargetSpec {
    pub kind: TargetKind,
    pub root: Option<String>,
    pub image: Option<String>,
    #[serde(default, deserialize_with = "size")]
    pub size: Option<u64>,
    #[serde(default)]
    pub keep: bool,
    pub room: Option<String>,
    #[serde(default)]
    pub same_hardware: bool,
    pub host_name: Option<String>,
    #[serde(default)]
    pub new_machine_id: bool,
    #[serde(default)]
    pub new_ssh_host_keys: bool,
    pub network: Option<String>,
}

/// A network interface that keeps its captured name on other hardware.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct InterfaceSpec {
    pub name: String,
    pub mac: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum TargetKind {
    BareMetal,
    #[serde(alias = "converge")]
    RunningSystem,
    #[default]
    Sandbox,
}

/// Maps a disk in the snapshot to its replacement.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DiskSpec {
    pub from: DiskName,
    pub to: DiskName,
    #[serde(default, deserialize_with = "size")]
    pub size: Option<u64>,
    #[serde(default)]
    pub wipe: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskName {
    Device(DiskIdentity),
    Image(String),
}

impl DiskName {
    pub fn parse(text: &str) -> Result<Self, String> {
        const EXPECTED: &str = "specify a disk as wwn:…, serial:…, path:/dev/… or image:/FILE";
        let (scheme, value) =
            if text.starts_with("/dev/") { ("path", text) } else { text.split_once(':').ok_or(EXPECTED)? };
        let value = value.trim();
        let owned_value = || Some(value.to_owned()).filter(|text| !text.is_empty());
        let identity = match scheme {
            "wwn" => DiskIdentity { wwn: owned_value(), ..DiskIdentity::default() },
            "serial" => DiskIdentity { serial: owned_value(), ..DiskIdentity::default() },
            "path" if value.starts_with("/dev/") => {
                DiskIdentity { path: owned_value(), ..DiskIdentity::default() }
            }
            "image" if value.starts_with('/') => return Ok(DiskName::Image(value.to_owned())),
            _ => return Err(EXPECTED.into()),
        };
        if value.is_empty() { Err(EXPECTED.into()) } else { Ok(DiskName::Device(identity)) }
    }

    /// The text that `parse` reads, with the most reliable part of a device's identity.
    pub(crate) fn to_spec(&self) -> String {
        match self {
            DiskName::Image(path) => format!("image:{path}"),
            DiskName::Device(DiskIdentity { wwn: Some(wwn), .. }) => format!("wwn:{}", wwn.trim()),
            DiskName::Device(DiskIdentity { serial: Some(serial), .. }) => {
                format!("serial:{}", serial.trim())
            }
            DiskName::Device(DiskIdentity { path, .. }) => format!("path:{}", path.as_deref().unwrap_or("")),
        }
    }
}

impl<'de> Deserialize<'de> for DiskName {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::parse(&String::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanCommand(pub Vec<String>);

impl<'de> Deserialize<'de> for PlanCommand {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum Command {
            Shell(String),
            Words(Vec<String>),
        }
        Ok(Self(match Command::deserialize(deserializer)? {
            Command::Shell(script) => vec!["/bin/sh".into(), "-c".into(), script],
            Command::Words(words) => words,
        }))
    }
}

/// One component. Its keys have already been validated against its kind.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ComponentSpec {
    pub kind: String,
    #[serde(deserialize_with = "list")]
    pub needs: Vec<String>,
    pub group: Option<String>,
    pub order: Option<i64>,
    pub snapshot: Option<String>,
    #[serde(deserialize_with = "duration")]
    pub rto: Option<Duration>,
    #[serde(deserialize_with = "duration")]
    pub rpo: Option<Duration>,
    pub on_failure: Option<PlanFailurePolicy>,
    pub retries: Option<u32>,
    #[serde(deserialize_with = "duration")]
    pub retry_delay: Option<Duration>,
    #[serde(deserialize_with = "duration")]
    pub time_limit: Option<Duration>,
    pub verify: Vec<VerifySpec>,
    pub cleanup: Vec<PlanCommand>,
    #[serde(deserialize_with = "list")]
    pub paths: Vec<ExactPath>,
    pub from: Option<ExactPath>,
    pub to: Option<String>,
    #[serde(deserialize_with = "list")]
    pub exclude: Vec<String>,
    pub overwrite: Option<String>,
    pub delete: bool,
    pub owners: Option<String>,
    pub untrusted: bool,
    pub allow_devices: Option<bool>,
    pub allow_setuid: Option<bool>,
    pub read_back: bool,
    /// For `files`: restore only this sample. Set by drills; not available in plan files.
    #[serde(skip)]
    pub sample: Option<FileSample>,
    #[serde(deserialize_with = "list")]
    pub only: Vec<String>,
    pub method: Option<String>,
    #[serde(deserialize_with = "list")]
    pub databases: Vec<String>,
    pub r#as: Option<String>,
    #[serde(deserialize_with = "list")]
    pub tables: Vec<String>,
    pub accept: bool,
    /// For `databases`: an interrupted rescue may have loaded some already. Not available in plan files.
    #[serde(skip)]
    pub resumes: bool,
    /// For `databases`: the databases that an earlier rescue has restored. Not available in plan files.
    #[serde(skip)]
    pub restored: Vec<String>,
    /// For `databases`: the destination of a file-based database. Not available in plan files.
    #[serde(skip)]
    pub file: Option<String>,
    /// For `databases` in a sandbox: the container that already runs their server. Not available in plan files.
    #[serde(skip)]
    pub container: Option<ContainerExec>,
    /// The only step of a component generated by a rescue or drill. Not available in plan files.
    #[serde(skip)]
    pub action: Option<PlanAction>,
    /// The purpose of a generated `run`, which is shown in its place. Not available in plan files.
    #[serde(skip)]
    pub purpose: Option<String>,
    pub at: Option<String>,
    pub timeline: Option<u32>,
    pub map: BTreeMap<String, String>,
    pub settings: BTreeMap<String, String>,
    pub run: Option<PlanCommand>,
    pub check: Option<PlanCommand>,
    pub repeat: bool,
    pub volatile: bool,
    pub bin_dir: Option<String>,
    pub run_as: Option<String>,
    pub inside: bool,
    pub input: Option<String>,
    pub secret: Option<String>,
    pub environment: BTreeMap<String, String>,
    pub user: Option<String>,
}

impl ComponentSpec {
    /// A component of this `kind` that waits for the components `needs`.
    pub(crate) fn new<N: Into<String>>(kind: &str, needs: impl IntoIterator<Item = N>) -> Self {
        Self { kind: kind.into(), needs: needs.into_iter().map(Into::into).collect(), ..Self::default() }
    }

    /// Whether `only` and `exclude` select an item. `matches` tells whether a name refers to that item.
    pub(crate) fn selects(&self, matches: impl Fn(&str) -> bool) -> bool {
        let is_listed = |names: &[String]| names.iter().any(|name| matches(name));
        (self.only.is_empty() || is_listed(&self.only)) && !is_listed(&self.exclude)
    }
}

/// One verification. Its keys have already been validated against its kind.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct VerifySpec {
    pub kind: String,
    #[serde(deserialize_with = "duration")]
    pub within: Option<Duration>,
    pub engine: Option<String>,
    pub database: Option<String>,
    pub query: Option<String>,
    pub expect: Option<String>,
    pub dump: Option<String>,
    pub user: Option<String>,
    pub url: Option<String>,
    pub status: Option<u16>,
    pub contains: Option<String>,
    pub run: Option<PlanCommand>,
    pub inside: bool,
    pub path: Option<String>,
    #[serde(deserialize_with = "size")]
    pub min_size: Option<u64>,
    pub host: Option<String>,
    pub port: Option<u16>,
    pub unit: Option<String>,
}
