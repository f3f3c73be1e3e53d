//! Names of objects that several parts of the repository must agree on. FORMAT.md has the whole layout.

use crate::base::limits;

pub const CONFIG_KEY: &str = "config";
pub const KEYS_PREFIX: &str = "keys/";
pub const DECISIONS_PREFIX: &str = "decisions/";
/// Notes about hosts; see `repo::hosts::notes`.
pub const HOSTS_PREFIX: &str = "hosts/";
/// What `repair` has replaced; see `repo::objects::aside`.
pub const ASIDE_PREFIX: &str = "aside/";

/// Sanitises a host name for use in an object key: invalid characters become `_`.
pub fn host_for_key(name: &str) -> String {
    let clean = |c: char| if c.is_ascii_alphanumeric() || ".-_".contains(c) { c } else { '_' };
    let text: String = name.chars().take(limits::HOST_NAME_MAX_BYTES).map(clean).collect();
    match text.trim_start_matches('.') {
        "" => "unnamed".to_owned(),
        text => text.to_owned(),
    }
}
