//! Names of objects that several parts of the repository must agree on. FORMAT.md has the whole layout.

use crate::base::limits;
use crate::store::kind::ObjectKind;

pub const CONFIG_KEY: &str = ObjectKind::Config.prefix();
pub(crate) const KEYS_PREFIX: &str = ObjectKind::Slot.prefix();
pub(crate) const DECISIONS_PREFIX: &str = ObjectKind::Decision.prefix();
/// Notes about hosts; see `repo::hosts::notes`.
pub(crate) const HOSTS_PREFIX: &str = ObjectKind::HostNote.prefix();
/// Objects that `repair` has replaced; see `repo::objects::quarantine`.
pub(crate) const QUARANTINE_PREFIX: &str = ObjectKind::Aside.prefix();

/// Sanitises a host name for use in an object key: invalid characters become `_`.
pub fn host_for_key(name: &str) -> String {
    let sanitise = |c: char| if c.is_ascii_alphanumeric() || ".-_".contains(c) { c } else { '_' };
    let text: String = name.chars().take(limits::HOST_NAME_MAX_BYTES).map(sanitise).collect();
    match text.trim_start_matches('.') {
        "" => "unnamed".to_owned(),
        text => text.to_owned(),
    }
}
