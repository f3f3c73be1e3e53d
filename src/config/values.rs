//! Parsers for sizes, durations, times and names.
//!
//! The command line and `lifeboat.toml` share them, so that `100M` means the same in both. Each error says
//! what was expected, because that message is all that the user sees.

use std::path::PathBuf;
use std::time::Duration;

use engine::base::limits::HOST_NAME_MAX_BYTES;
use engine::base::time::{Clock as _, Timestamp};
use engine::base::{duration, period, size};
use engine::repo::snapshot::choose::name::SnapshotName;
use engine::sys::clock::SystemClock;
use engine::text::zone::Zone;

/// Bytes: a number with an optional binary unit (`512`, `100M`, `1.5GiB`).
pub fn parse_size(text: &str) -> Result<u64, String> {
    size::parse(text)
}

/// A duration: numbers with units, largest first (`90s`, `1h30m`, `7d`).
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    duration::parse(text)
}

/// Parses a time. A day or a minute stands for its first instant.
pub fn parse_time(text: &str) -> Result<Timestamp, String> {
    period::parse_lenient(text, SystemClock.now()).map(|moment| moment.first)
}

/// Like [`parse_time`], for a recovery target time, which must not be ambiguous.
pub(crate) fn parse_unambiguous_time(text: &str) -> Result<Timestamp, String> {
    period::parse(text, SystemClock.now()).map(|moment| moment.first)
}

/// The end of the day or minute that `text` names.
pub fn parse_end_time(text: &str) -> Result<Timestamp, String> {
    period::parse_lenient(text, SystemClock.now()).map(|moment| moment.last)
}

/// A host's name, limited to characters that are valid in object keys.
pub fn parse_host(text: &str) -> Result<String, String> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    if text.is_empty()
        || text.len() > HOST_NAME_MAX_BYTES
        || text.starts_with('.')
        || !text.chars().all(is_allowed)
    {
        return Err(
            "a host name may contain only letters, digits, `.`, `_` and `-`, and must not begin with a dot"
                .into(),
        );
    }
    Ok(text.to_owned())
}

/// A tag: a word without commas, which separate tags in lists.
pub fn parse_tag(text: &str) -> Result<String, String> {
    if text.is_empty()
        || text.len() > 255
        || text.chars().any(|c| c.is_control() || c.is_whitespace() || c == ',')
    {
        return Err("a tag must be one word, without spaces or commas".into());
    }
    Ok(text.to_owned())
}

pub(crate) fn parse_time_zone(text: &str) -> Result<String, String> {
    let unknown_zone_error = || format!("unknown time zone {text}; expected a name such as Europe/Berlin");
    Zone::parse(text).map(|_| text.to_owned()).ok_or_else(unknown_zone_error)
}

/// The name of a snapshot; see `repo::snapshot::choose`.
pub fn parse_snapshot(text: &str) -> Result<SnapshotName, String> {
    text.parse()
}

/// A snapshot, and optionally a path in it: `SNAP[:PATH]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotPath {
    pub snapshot: SnapshotName,
    /// The path in the snapshot, not necessarily UTF-8; `None` for the whole snapshot.
    pub path: Option<PathBuf>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_add_up_and_units_only_shrink() {
        for (text, seconds) in [("90s", 90), ("1h30m", 5400), ("7d", 604_800), ("1w1d", 691_200), ("0s", 0)] {
            assert_eq!(parse_duration(text), Ok(Duration::from_secs(seconds)), "{text}");
        }
        for text in ["", "90", "s", "1m1h", "1s1s", "-1s", "1.5h", "99999999999999999999s", "1 h", "5é"] {
            assert!(parse_duration(text).is_err(), "{text}");
        }
    }

    #[test]
    fn times_are_read_with_a_zone_or_as_local() {
        assert_eq!(parse_time("1970-01-01T00:00:01Z"), Ok(Timestamp { seconds: 1, nanos: 0 }));
        assert_eq!(
            parse_time("1970-01-01T01:00:00.5+01:00"),
            Ok(Timestamp { seconds: 0, nanos: 500_000_000 })
        );
        assert_eq!(parse_time("2026-01-31 00:00"), parse_time("2026-01-31"));
        assert_eq!(parse_end_time("2026-01-31"), parse_end_time("2026-01-31 23:59"));
        for text in ["", "2026-02-30", "2026-01-31 25:00", "31.01.2026"] {
            assert!(parse_time(text).is_err(), "{text}");
        }
    }

    #[test]
    fn names_that_object_keys_cannot_hold_are_refused() {
        assert!(parse_host("web-1.example.org").is_ok());
        for host in ["", ".", "..", ".hidden", "a/b", "a b", "é", &"x".repeat(256)] {
            assert!(parse_host(host).is_err(), "{host}");
        }
        for tag in ["", "a b", "a,b", "a\n"] {
            assert!(parse_tag(tag).is_err(), "{tag}");
        }
    }
}
