//! Users, groups and their subordinate ids.

use serde::{Deserialize, Serialize};

use crate::model::SensitiveString;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Accounts {
    /// `/etc/passwd` with `/etc/shadow`, in order.
    pub users: Vec<UnixUser>,
    /// `/etc/group` with `/etc/gshadow`, in order.
    pub groups: Vec<UnixGroup>,
    /// `/etc/subuid`, in order.
    pub sub_uids: Vec<SubordinateRange>,
    /// `/etc/subgid`, in order.
    pub sub_gids: Vec<SubordinateRange>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UnixUser {
    pub name: String,
    pub uid: u32,
    /// The primary group's id.
    pub gid: u32,
    pub gecos: String,
    pub home: String,
    pub shell: String,
    pub password: PasswordState,
    /// The second field of `shadow`, verbatim; `None` if `shadow` was not read.
    pub password_hash: Option<SensitiveString>,
    /// Password ageing settings from `shadow`.
    pub ageing: PasswordAgeing,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PasswordState {
    #[default]
    Unknown,
    /// Password login is disabled.
    None,
    /// A password is set, but locked with `!`.
    Locked,
    Set,
    /// Login needs no password.
    Empty,
}

/// The ageing fields of `shadow`, as days since 1970-01-01 or durations in days; `None` if empty.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PasswordAgeing {
    pub changed_day: Option<i64>,
    pub minimum_days: Option<i64>,
    pub maximum_days: Option<i64>,
    pub warning_days: Option<i64>,
    /// Days for which an expired password is still accepted.
    pub inactive_days: Option<i64>,
    pub expires_day: Option<i64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UnixGroup {
    pub name: String,
    pub gid: u32,
    /// Supplementary members, in order. Membership through a primary group is not listed.
    pub members: Vec<String>,
    /// Users who may administer the group, in order.
    pub administrators: Vec<String>,
    /// The second field of `gshadow`, verbatim; `None` if `gshadow` was not read.
    pub password_hash: Option<SensitiveString>,
}

/// A range of ids that a user may map into user namespaces.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SubordinateRange {
    /// The user, by name or number.
    pub owner: String,
    pub start: u64,
    pub count: u64,
}
