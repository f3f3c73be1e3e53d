//! Lints for values that are valid but probably unintended, shared by files and command-line options.
//!
//! They get a warning, never an error, because rejecting a configuration stops every backup. Each warning says how to
//! write either meaning, so it can always be silenced.

use engine::base::{duration, size, text_decode};
use engine::store::location;
use engine::store::scheme::Scheme;
use engine::store::ssh::address::SshAddress;
use engine::sys::home::{find_placeholder, unknown_user};

/// Durations that are normally days or longer, so that `6m` probably means six months. An option counts as the key of
/// the same name, unless it is listed with its dashes.
const LONG_DURATION_KEYS: &[&str] = &[
    "boot_every",
    "check_every",
    "drill_every",
    "keep",
    "lock_cover",
    "lock_evidence",
    "lock_for",
    "lock_window",
    "rotate_every",
    "verified_within",
    "--max-age",
    "--older-than",
    "--simulate",
    "--window",
    "--within",
];
/// A larger count (over ten years in months) probably does mean minutes.
const MONTHS_MAX: u64 = 120;

/// Limits for which other programs take zero as "no limit" or "never".
const LIMIT_KEYS: &[&str] = &[
    "ack_within",
    "boot_every",
    "check_every",
    "deadline",
    "drill_every",
    "give_up_after",
    "max_time",
    "retry_deadline",
    "rpo",
    "rto",
    "time_limit",
    "timeout",
    "verified_within",
];

/// Sizes for which other programs take a bare number as kilobytes or megabytes.
const SIZE_KEYS: &[&str] =
    &["exclude_larger_than", "limit_download", "limit_upload", "max_repack", "memory_limit"];
const BARE_BYTES_MIN: u64 = 10_000;

/// The warning, if any, about `value`, given for the key or the `--option` called `name`.
pub fn lint_value(name: &str, value: &str) -> Option<String> {
    let key = name.trim_start_matches("--").replace('-', "_");
    let is_among = |names: &[&str]| names.contains(&name) || names.contains(&key.as_str());
    let value = value.trim();
    if Scheme::of(value).is_bucket() {
        return location::bucket_options(value)
            .find_map(|(name, value)| Some(format!("{name}={}", lint_value(name, value)?)));
    }
    let minutes = value.strip_suffix('m').and_then(|count| count.parse::<u64>().ok());
    if let Some(count) = minutes.filter(|_| name == "keep_within") {
        return Some(format!(
            "`forget` refuses {value}; write {count}mo for months, or {count}min for minutes"
        ));
    }
    if let Some(count) =
        minutes.filter(|count| is_among(LONG_DURATION_KEYS) && (1..=MONTHS_MAX).contains(count))
    {
        let (days, seconds) = ((count * 1461).div_ceil(48), count * 60);
        return Some(format!("{value} means minutes; write {days}d for months, or {seconds}s for minutes"));
    }
    if is_among(LIMIT_KEYS) && duration::parse(value).is_ok_and(|time| time.is_zero()) {
        return Some(format!(
            "{value} means a duration of zero, not \"no limit\"; use a long duration instead"
        ));
    }
    if key == "exclude_larger_than" && size::parse(value) == Ok(0) {
        return Some(
            "0 would exclude every file, so it is treated as \"no limit\"; remove the setting".into(),
        );
    }
    let bytes = value.parse::<u64>().ok().filter(|bytes| (1..BARE_BYTES_MIN).contains(bytes));
    bytes.filter(|_| is_among(SIZE_KEYS)).map(|bytes| {
        format!("{bytes} means bytes; write {bytes}K or {bytes}M for larger units, or {bytes}B for bytes")
    })
}

/// The warning, if any, about a path or URL whose home directory has been expanded.
pub fn lint_path(path: &str) -> Option<String> {
    // A URL's options may be secret.
    let path = path.split('?').next().unwrap_or(path);
    if path.starts_with(text_decode::is_whitespace_or_invisible) {
        return Some(format!("the space before \"{path}\" is taken as part of the path; remove it"));
    }
    if let Some(user) = unknown_user(path) {
        return Some(format!("there is no user {user}, so {path} is used literally; specify the full path"));
    }
    // In the address of an SSH server, `~` does mean the home directory.
    let remote = SshAddress::parse(path).transpose().ok()?.map(|address| address.path);
    let name = find_placeholder(remote.as_deref().unwrap_or(path)).filter(|_| !path.starts_with("./"))?;
    Some(format!("`{name}` in {path} is used literally, not expanded; replace it with its value"))
}

/// Like [`lint_path`], for a path as written in a file, before expansion.
pub fn lint_unexpanded_path(path: &str) -> Option<String> {
    if path != path.trim() {
        return Some(format!("the spaces around \"{path}\" are taken as part of the path"));
    }
    let (first, rest) = path.split_at(path.find('/').unwrap_or(path.len()));
    lint_path(if matches!(first, "~" | "$HOME" | "${HOME}") { rest } else { path })
}

#[cfg(test)]
mod tests {
    use super::lint_value;

    #[test]
    fn each_doubt_goes_away_when_its_advice_is_taken() {
        for (name, value, advised) in [
            ("lock_for", "6m", &["183d", "360s"][..]),
            ("--older-than", "12m", &["366d", "720s"]),
            ("--limit-upload", "500", &["500K", "500B"]),
            ("time_limit", "0s", &[]),
            ("exclude_larger_than", "0M", &[]),
            ("url", "s3://b/p?lock=compliance&lock-for=18m", &["548d"]),
        ] {
            let doubt = lint_value(name, value).expect(name);
            for better in advised {
                assert!(doubt.contains(better) && lint_value(name, better).is_none(), "{doubt}");
            }
        }
        for (name, value) in
            [("timeout", "5m"), ("within", "2m"), ("lock_for", "1h6m"), ("limit_upload", "0")]
        {
            assert_eq!(lint_value(name, value), None, "{name}");
        }
    }
}
