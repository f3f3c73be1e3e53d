//! Parsers for typed values: sizes, durations, times, subsets, snapshots and paths.
//!
//! The command line and `lifeboat.toml` share them, so that `100M` means the same in both. Each error says
//! what was expected, because that message is all that the user sees.

use std::ffi::OsString;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};

use crate::base::limits::HOST_NAME_MAX_BYTES;
use crate::base::time::{Clock as _, Timestamp};
use crate::base::{duration, moment, size};
use crate::repo::snapshot::choose::name::SnapshotName;
use crate::sys::clock::SystemClock;
use crate::text::zone::Zone;

/// The values that an option accepts, as (word, value, help text).
pub type Words<T> = [(&'static str, T, &'static str)];

/// A parser that accepts only `words`.
pub fn one_of<T: Copy + Send + Sync + 'static>(words: &'static Words<T>) -> impl TypedValueParser<Value = T> {
    // A word without help is a former spelling.
    let possible =
        words.iter().map(|(word, _, help)| PossibleValue::new(*word).help(*help).hide(help.is_empty()));
    PossibleValuesParser::new(possible).try_map(|given| {
        let found = words.iter().find(|(word, ..)| *word == given);
        found.map(|(_, value, _)| *value).ok_or("unknown word")
    })
}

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
    moment::parse_loosely(text, SystemClock.now()).map(|moment| moment.first)
}

/// The same for a time to recover to, which must not be ambiguous.
pub fn parse_only_time(text: &str) -> Result<Timestamp, String> {
    moment::parse(text, SystemClock.now()).map(|moment| moment.first)
}

/// The end of the day or minute that `text` names.
pub fn parse_end(text: &str) -> Result<Timestamp, String> {
    moment::parse_loosely(text, SystemClock.now()).map(|moment| moment.last)
}

/// A host's name, limited to characters that are valid in object keys.
pub fn parse_host(text: &str) -> Result<String, String> {
    let fits = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    if text.is_empty() || text.len() > HOST_NAME_MAX_BYTES || text.starts_with('.') || !text.chars().all(fits)
    {
        return Err(
            "a host's name has letters, digits, `.`, `_` and `-`, and does not begin with a dot".into()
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
        return Err("a tag is one word, without spaces and commas".into());
    }
    Ok(text.to_owned())
}

/// A share such as `25%`.
pub fn parse_percent(text: &str) -> Result<f64, String> {
    const EXPECTED: &str = "a share is a percentage such as 25%";
    let percent: f64 = text.strip_suffix('%').and_then(|text| text.trim().parse().ok()).ok_or(EXPECTED)?;
    if percent > 0.0 && percent <= 100.0 {
        Ok(percent)
    } else {
        Err("a percentage is more than 0 and at most 100".into())
    }
}

pub fn parse_time_zone(text: &str) -> Result<String, String> {
    let unknown = || format!("no time zone is called {text}; they are named like Europe/Berlin");
    Zone::parse(text).map(|_| text.to_owned()).ok_or_else(unknown)
}

/// The packs that `check --read-data-subset` reads.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Subset {
    /// The `part`th of `parts` equal parts, counted from 1: the same packs each time.
    Part { part: u32, parts: u32 },
    /// This percentage of the packs, chosen at random each time.
    Percent(f64),
}

/// `n/m` or `P%`.
pub fn parse_subset(text: &str) -> Result<Subset, String> {
    const EXPECTED: &str = "a subset is a part such as 3/10, or a percentage such as 2.5%";
    if text.ends_with('%') {
        return parse_percent(text).map(Subset::Percent);
    }
    let (part, parts) = text.split_once('/').ok_or(EXPECTED)?;
    let part: u32 = part.parse().map_err(|_| EXPECTED.to_owned())?;
    let parts: u32 = parts.parse().map_err(|_| EXPECTED.to_owned())?;
    if (1..=parts).contains(&part) {
        Ok(Subset::Part { part, parts })
    } else {
        Err("in n/m, n must be between 1 and m".into())
    }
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

/// `SNAP[:PATH]`. Times contain colons too, so the path starts after the longest valid name of a snapshot.
pub fn parse_snapshot_path(text: OsString) -> Result<SnapshotPath, String> {
    let bytes = text.as_bytes();
    let colons = bytes.iter().enumerate().filter(|(_, byte)| **byte == b':').map(|(at, _)| at);
    let ends: Vec<usize> = colons.chain([bytes.len()]).collect();
    let name = |end: usize| std::str::from_utf8(&bytes[..end]).ok()?.parse::<SnapshotName>().ok();
    let Some((end, snapshot)) = ends.iter().rev().find_map(|end| Some((*end, name(*end)?))) else {
        let first = String::from_utf8_lossy(&bytes[..ends[0]]);
        let why = first.parse::<SnapshotName>().err().unwrap_or_default();
        return Err(if first.starts_with('/') {
            format!("{why}; a path follows it, such as latest:{first}")
        } else {
            why
        });
    };
    let path = bytes.get(end + 1..).filter(|path| !path.is_empty());
    Ok(SnapshotPath { snapshot, path: path.map(|path| PathBuf::from(OsString::from_vec(path.to_vec()))) })
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiffSide {
    Snapshot(SnapshotPath),
    /// The live files below the given directory, or else at the other side's original path.
    Live(Option<PathBuf>),
}

/// `SNAP[:PATH]` or `live:[PATH]`.
pub fn parse_diff_side(text: OsString) -> Result<DiffSide, String> {
    match text.as_bytes().strip_prefix(b"live:") {
        Some(b"") => Ok(DiffSide::Live(None)),
        Some(path) => Ok(DiffSide::Live(Some(PathBuf::from(OsString::from_vec(path.to_vec()))))),
        None => parse_snapshot_path(text).map(DiffSide::Snapshot),
    }
}

/// `NAME=FILE`.
pub fn parse_secret(text: &str) -> Result<(String, PathBuf), String> {
    match text.split_once('=') {
        Some((name, file)) if !name.is_empty() && !file.is_empty() => {
            Ok((name.to_owned(), PathBuf::from(file)))
        }
        _ => Err("a secret is NAME=FILE".into()),
    }
}

/// A `--map-user` or `--map-group`: files of FROM will belong to TO.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnerMap {
    /// A name or a number in the snapshot.
    pub from: String,
    /// A name or a number on this machine.
    pub to: String,
}

pub fn parse_owner_map(text: &str) -> Result<OwnerMap, String> {
    match text.split_once(':') {
        Some((from, to)) if !from.is_empty() && !to.is_empty() && !to.contains(':') => {
            Ok(OwnerMap { from: from.to_owned(), to: to.to_owned() })
        }
        _ => Err("a mapping is FROM:TO, each a name or a number, such as 1000:alice".into()),
    }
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
        assert_eq!(parse_end("2026-01-31"), parse_end("2026-01-31 23:59"));
        for text in ["", "2026-02-30", "2026-01-31 25:00", "31.01.2026"] {
            assert!(parse_time(text).is_err(), "{text}");
        }
    }

    #[test]
    fn subsets_stay_within_the_whole() {
        assert_eq!(parse_subset("3/10"), Ok(Subset::Part { part: 3, parts: 10 }));
        assert_eq!(parse_subset("2.5%"), Ok(Subset::Percent(2.5)));
        for text in ["0/10", "11/10", "1/0", "0%", "101%", "NaN%", "inf%", "", "1", "1/2/3"] {
            assert!(parse_subset(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_path_begins_behind_the_longest_name_and_keeps_odd_bytes() {
        let split = |text: &[u8]| {
            let parsed = parse_snapshot_path(OsString::from_vec(text.to_vec())).unwrap();
            (parsed.snapshot.to_string(), parsed.path.map(|path| path.into_os_string().into_vec()))
        };
        let pair = |name: &str, path: &[u8]| (name.to_owned(), Some(path.to_vec()));
        assert_eq!(split(b"latest@web-1:/a:b\xff"), pair("latest@web-1", b"/a:b\xff"));
        assert_eq!(split(b"latest@web-1/nightly~2:/a"), pair("latest@web-1/nightly~2", b"/a"));
        assert_eq!(split(b"latest@web-1/nightly:/a~1"), pair("latest@web-1/nightly", b"/a~1"));
        assert_eq!(split(b"DEADbeef:"), ("deadbeef".to_owned(), None));
        assert_eq!(split(b"2026-12-01 06:00"), ("2026-12-01 06:00".to_owned(), None));
        assert_eq!(split(b"2026-12-01 06:00:/etc"), pair("2026-12-01 06:00", b"/etc"));
        assert_eq!(split(b"last tuesday:/etc:06:00"), pair("last tuesday", b"/etc:06:00"));
        for text in ["", "newest", ":/etc", "latest@", "latest@a b", "/etc", "abc", &"a".repeat(33)] {
            assert!(parse_snapshot_path(text.into()).is_err(), "{text}");
        }
        assert!(parse_snapshot_path("/etc".into()).unwrap_err().ends_with("such as latest:/etc"));
    }

    #[test]
    fn the_live_tree_is_one_side_of_a_comparison() {
        assert_eq!(parse_diff_side("live:".into()), Ok(DiffSide::Live(None)));
        assert_eq!(parse_diff_side("live:/etc".into()), Ok(DiffSide::Live(Some("/etc".into()))));
        assert!(matches!(parse_diff_side("latest:/etc".into()), Ok(DiffSide::Snapshot(_))));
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

    #[test]
    fn owner_maps_have_exactly_two_sides() {
        assert!(parse_owner_map("1000:alice").is_ok());
        for text in ["", "a", ":a", "a:", "a:b:c"] {
            assert!(parse_owner_map(text).is_err(), "{text}");
        }
    }
}
