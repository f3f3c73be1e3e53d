//! System-wide settings: language, time, kernel parameters and modules, access control.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SystemSettings {
    /// Variables of `/etc/locale.conf` or `/etc/default/locale`, such as `LANG`.
    pub locale: BTreeMap<String, String>,
    /// Locales that are generated (`/etc/locale.gen`), in order.
    pub generated_locales: Vec<String>,
    /// Keyboard and console (`vconsole.conf`, `/etc/default/keyboard`).
    pub keyboard: BTreeMap<String, String>,
    /// Such as `Europe/Berlin`.
    pub time_zone: Option<String>,
    /// True if the hardware clock uses local time.
    pub has_local_clock: bool,
    /// Kernel parameters set by files, with the effective value, sorted by key.
    pub sysctl: Vec<Sysctl>,
    pub modules: KernelModules,
    /// `None` if there is no sign of SELinux.
    pub selinux: Option<SeLinux>,
    /// True if AppArmor is enabled; `None` if that is unknown.
    pub apparmor: Option<bool>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Sysctl {
    /// The dotted name, such as `net.ipv4.ip_forward`; may contain globs.
    pub key: String,
    pub value: String,
    pub file: String,
    /// The kernel's value when captured; `None` for an offline system.
    pub running: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct KernelModules {
    /// Modules that were loaded at capture time, sorted.
    pub loaded: Vec<String>,
    /// Loaded at boot by `/etc/modules` and `modules-load.d`, in order.
    pub at_boot: Vec<String>,
    /// Modules that are never loaded automatically, sorted.
    pub blacklisted: Vec<String>,
    /// Options by module (`modprobe.d`).
    pub options: BTreeMap<String, String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SeLinux {
    /// Mode when captured: `enforcing`, `permissive`, `disabled`; `None` for an offline system.
    pub running: Option<String>,
    /// Mode in `/etc/selinux/config`.
    pub configured: Option<String>,
    /// Policy, such as `targeted`.
    pub policy: Option<String>,
    /// True if `/.autorelabel` requests relabelling at the next boot.
    pub relabels_at_boot: bool,
}
