//! Captures users, groups and subordinate ids from their files.

use crate::capture::probe::SystemProbe;
use crate::model::accounts::Accounts;
use crate::parse::accounts;

pub(crate) fn collect(probe: &mut SystemProbe) -> Accounts {
    let passwd = probe.capture_file("/etc/passwd").unwrap_or_default();
    let group = probe.capture_file("/etc/group").unwrap_or_default();
    let shadow = probe.capture_secret_file("/etc/shadow");
    let gshadow = probe.capture_secret_file("/etc/gshadow");
    let accounts = Accounts {
        users: accounts::parse_users(&passwd, shadow.as_deref()),
        groups: accounts::parse_groups(&group, gshadow.as_deref()),
        sub_uids: probe
            .capture_file("/etc/subuid")
            .map(|file| accounts::parse_ranges(&file))
            .unwrap_or_default(),
        sub_gids: probe
            .capture_file("/etc/subgid")
            .map(|file| accounts::parse_ranges(&file))
            .unwrap_or_default(),
    };
    for file in ["/etc/login.defs", "/etc/sudoers", "/etc/shells", "/etc/default/useradd"] {
        probe.capture_file(file);
    }
    probe.capture_tree("/etc/sudoers.d", false);
    accounts
}
