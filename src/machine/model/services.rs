//! Services and scheduled jobs: units, timers, crontabs.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServiceInventory {
    /// `systemd`, `sysvinit` or `openrc`; `None` if unknown.
    pub manager: Option<String>,
    pub default_target: Option<String>,
    pub units: Vec<ServiceUnit>,
    /// Timers that are loaded, sorted by name.
    pub timers: Vec<TimerUnit>,
    /// Locally created unit files and drop-ins below `/etc/systemd`, sorted.
    pub local_files: Vec<String>,
    /// Units that had failed at the time of the capture, sorted.
    pub failed: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServiceUnit {
    /// The unit name with its type suffix, such as `ssh.service`.
    pub name: String,
    /// `enabled`, `disabled`, `masked`, `static`, `alias`, `indirect`, `generated`, `enabled-runtime`…
    pub state: String,
    /// The distribution's preset: `enabled`, `disabled`.
    pub preset: Option<String>,
    /// True if the unit was active when captured; `None` if the system was not running.
    pub is_active: Option<bool>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TimerUnit {
    pub name: String,
    pub activates: String,
    pub is_enabled: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Schedules {
    /// All crontabs, sorted by path.
    pub crontabs: Vec<CrontabFile>,
    /// Scripts below `/etc/cron.hourly` and similar directories, sorted.
    pub scripts: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CrontabFile {
    pub path: String,
    /// The owner of a per-user crontab.
    pub user: Option<String>,
    pub variables: Vec<(String, String)>,
    pub entries: Vec<CronEntry>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CronEntry {
    /// Five fields, or `@daily` and similar.
    pub when: String,
    pub user: String,
    pub command: String,
}
