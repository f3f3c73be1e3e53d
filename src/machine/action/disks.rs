//! The disks that actions write to: how each is identified, and the placeholders that stand for its device node.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::action::CommandLine;

/// A target disk, which takes the place of one of the captured machine's disks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TargetDisk {
    /// The name used in command placeholders: `disk0` for `%{disk0}`.
    pub name: String,
    pub place: DiskLocation,
    pub size_bytes: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum DiskLocation {
    /// A block device, found by identity; never by its kernel name alone.
    Device(DiskIdentity),
    /// A file on this machine that contains a whole disk.
    Image {
        /// An absolute path.
        path: String,
    },
}

impl fmt::Display for DiskLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DiskLocation::Device(identity) => write!(f, "{identity}"),
            DiskLocation::Image { path } => write!(f, "the image {path}"),
        }
    }
}

/// The properties that distinguish one disk from all others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DiskIdentity {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wwn: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serial: Option<String>,
    /// For display only: several disks in a machine may be the same model.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub model: Option<String>,
    /// The device node when the disk was examined: `/dev/sda`. Used for identification only if the disk has
    /// neither a WWN nor a serial number (a loop device, a virtual disk), in which case the user is warned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
}

impl DiskIdentity {
    /// True if `self` identifies `disk`: whichever of WWN and serial number are set must match, and a value
    /// that `disk` lacks is a mismatch. If neither is set, the paths are compared.
    pub fn identifies(&self, disk: &DiskIdentity) -> bool {
        let agrees = |own: &Option<String>, other: &Option<String>| {
            own.as_ref().map(|own| other.as_ref().is_some_and(|other| is_same_serial(own, other)))
        };
        match [agrees(&self.wwn, &disk.wwn), agrees(&self.serial, &disk.serial)] {
            [None, None] => self.path.is_some() && self.path == disk.path,
            known => known.into_iter().flatten().all(|agrees| agrees),
        }
    }

    /// True if either identity matches the other. Used for disks in a plan, where both may be incomplete.
    pub(crate) fn may_match(&self, other: &DiskIdentity) -> bool {
        self.identifies(other) || other.identifies(self)
    }

    /// True if a second examination of a disk has found the same hardware. Device nodes may differ.
    pub fn is_unchanged(&self, current: &DiskIdentity) -> bool {
        (&self.wwn, &self.serial, &self.model) == (&current.wwn, &current.serial, &current.model)
    }

    /// True if the disk can be identified only by its path.
    pub fn is_anonymous(&self) -> bool {
        self.wwn.is_none() && self.serial.is_none()
    }
}

impl fmt::Display for DiskIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = [
            self.path.clone(),
            self.model.as_ref().map(|model| model.trim().to_owned()),
            self.serial.as_ref().map(|serial| format!("serial {}", serial.trim())),
            self.wwn.as_ref().map(|wwn| format!("wwn {}", wwn.trim())),
        ];
        let present_parts: Vec<String> = parts.into_iter().flatten().collect();
        f.write_str(if present_parts.is_empty() { "an unidentified disk" } else { "" })?;
        f.write_str(&present_parts.join(", "))
    }
}

/// True if two serial numbers or world-wide names are equal. Firmware pads them, and tools differ in case
/// and in the prefix of a world-wide name.
pub fn is_same_serial(one: &str, other: &str) -> bool {
    let normalize = |number: &str| {
        let text = number.trim().to_ascii_lowercase();
        let prefixes = ["0x", "naa.", "eui.", "t10."];
        prefixes.iter().find_map(|prefix| text.strip_prefix(prefix)).unwrap_or(&text).to_owned()
    };
    normalize(one) == normalize(other)
}

pub(crate) fn disk_placeholder(name: &str) -> String {
    format!("%{{{name}}}")
}

/// The placeholder for partition `number` of the target disk `name`.
pub(crate) fn partition_placeholder(name: &str, number: u32) -> String {
    format!("%{{{name}:{number}}}")
}

/// The device nodes of the target disks, once they are attached.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DiskBindings(BTreeMap<String, String>);

/// A command refers to a target disk that is not attached.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{word:?} refers to a target disk that is not attached")]
pub struct UnboundDiskError {
    pub word: String,
}

impl DiskBindings {
    /// Binds `name` to the disk at `device`, such as `/dev/loop0`.
    pub fn bind(&mut self, name: &str, device: &str) {
        self.0.insert(name.to_owned(), device.to_owned());
    }

    pub fn device(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// Replaces disk placeholders in `word` with device nodes. Leaves others, like curl's `%{http_code}`.
    pub(crate) fn resolve(&self, word: &str) -> Result<String, UnboundDiskError> {
        let mut resolved = String::with_capacity(word.len());
        let mut rest = word;
        while let Some(at) = rest.find("%{") {
            let unbound = || UnboundDiskError { word: word.to_owned() };
            resolved.push_str(&rest[..at]);
            if !starts_with_disk_name(&rest[at + 2..]) {
                resolved.push_str("%{");
                rest = &rest[at + 2..];
                continue;
            }
            let (reference, after) = rest[at + 2..].split_once('}').ok_or_else(unbound)?;
            let (name, number) = match reference.split_once(':') {
                Some((name, number)) => (name, Some(number.parse().map_err(|_| unbound())?)),
                None => (reference, None),
            };
            let device = self.device(name).ok_or_else(unbound)?;
            resolved.push_str(&number.map_or_else(|| device.to_owned(), |n| partition_node(device, n)));
            rest = after;
        }
        resolved.push_str(rest);
        Ok(resolved)
    }

    /// The command with all placeholders replaced.
    pub fn resolve_command(&self, command: &CommandLine) -> Result<CommandLine, UnboundDiskError> {
        let argv = command.argv.iter().map(|word| self.resolve(word)).collect::<Result<_, _>>()?;
        Ok(CommandLine { argv, ..command.clone() })
    }
}

/// True if the text after `%{` starts with the name of a target disk: `disk` and a number.
fn starts_with_disk_name(text: &str) -> bool {
    text.strip_prefix("disk").is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
}

/// The node of partition `number` of the disk at `device`. The kernel inserts a `p` if the disk's name ends
/// with a digit, and udev's links use `-part`.
fn partition_node(device: &str, number: u32) -> String {
    match device.chars().last() {
        _ if device.starts_with("/dev/disk/") => format!("{device}-part{number}"),
        Some(last) if last.is_ascii_digit() => format!("{device}p{number}"),
        _ => format!("{device}{number}"),
    }
}
