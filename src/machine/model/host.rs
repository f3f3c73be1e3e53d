//! The machine's identity: its names, its operating system, its hardware.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CapturedHost {
    /// The name in `/etc/hostname`, or else the kernel's host name.
    pub name: String,
    /// `/etc/machine-id`; `None` if it is missing or not yet set.
    pub machine_id: Option<String>,
    pub os: OperatingSystem,
    /// The machine's architecture as the kernel calls it, such as `x86_64`.
    pub architecture: String,
    /// The hypervisor or container engine, from `systemd-detect-virt`: `none`, `kvm`, `docker`…
    pub virtualization: Option<String>,
    /// Vendor, model and serial number, as reported by the firmware.
    pub hardware: HardwareInfo,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct OperatingSystem {
    /// `ID`, such as `debian`.
    pub id: String,
    /// `ID_LIKE`, split at spaces.
    pub like: Vec<String>,
    /// `VERSION_ID`; none for rolling distributions.
    pub version: Option<String>,
    /// `VERSION_CODENAME`.
    pub codename: Option<String>,
    /// `PRETTY_NAME`.
    pub title: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HardwareInfo {
    pub vendor: Option<String>,
    pub product: Option<String>,
    pub serial: Option<String>,
    pub uuid: Option<String>,
    pub firmware_version: Option<String>,
    pub processors: u32,
    pub memory_bytes: u64,
}
