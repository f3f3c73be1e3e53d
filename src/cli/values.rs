//! Parsers for the values that only the command line has: words, subsets, paths in snapshots, secrets and owners.

use std::ffi::OsString;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::PathBuf;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use config::values::SnapshotPath;
use engine::repo::snapshot::choose::name::SnapshotName;
use support::schema::values::parse_percent;

/// The values that an option accepts, as (word, value, help text).
pub(crate) type Choices<T> = [(&'static str, T, &'static str)];

/// A parser that accepts only `words`.
pub(crate) fn one_of<T: Copy + Send + Sync + 'static>(
    words: &'static Choices<T>,
) -> impl TypedValueParser<Value = T> {
    // A value without help text is a deprecated alias, and is hidden.
    let possible =
        words.iter().map(|(word, _, help)| PossibleValue::new(*word).help(*help).hide(help.is_empty()));
    PossibleValuesParser::new(possible).try_map(|given| {
        let found = words.iter().find(|(word, ..)| *word == given);
        found.map(|(_, value, _)| *value).ok_or("unknown word")
    })
}

/// The packs that `check --read-data-subset` reads.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum PackSubset {
    /// The `part`th of `parts` equal parts, counted from 1: the same packs each time.
    Part { part: u32, parts: u32 },
    /// This percentage of the packs, chosen at random each time.
    Percent(f64),
}

/// `n/m` or `P%`.
pub(crate) fn parse_subset(text: &str) -> Result<PackSubset, String> {
    const EXPECTED: &str = "expected a part such as 3/10, or a percentage such as 2.5%";
    if text.ends_with('%') {
        return parse_percent(text).map(PackSubset::Percent);
    }
    let (part, parts) = text.split_once('/').ok_or(EXPECTED)?;
    let part: u32 = part.parse().map_err(|_| EXPECTED.to_owned())?;
    let parts: u32 = parts.parse().map_err(|_| EXPECTED.to_owned())?;
    if (1..=parts).contains(&part) {
        Ok(PackSubset::Part { part, parts })
    } else {
        Err("in n/m, n must be between 1 and m".into())
    }
}

/// `SNAP[:PATH]`. Times contain colons too, so the path starts after the longest valid name of a snapshot.
pub(crate) fn parse_snapshot_path(text: OsString) -> Result<SnapshotPath, String> {
    let bytes = text.as_bytes();
    let colons = bytes.iter().enumerate().filter(|(_, byte)| **byte == b':').map(|(at, _)| at);
    let ends: Vec<usize> = colons.chain([bytes.len()]).collect();
    let name = |end: usize| std::str::from_utf8(&bytes[..end]).ok()?.parse::<SnapshotName>().ok();
    let Some((end, snapshot)) = ends.iter().rev().find_map(|end| Some((*end, name(*end)?))) else {
        let first = String::from_utf8_lossy(&bytes[..ends[0]]);
        let why = first.parse::<SnapshotName>().err().unwrap_or_default();
        return Err(if first.starts_with('/') {
            format!("{why}; put the snapshot before the path, such as latest:{first}")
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
pub(crate) fn parse_diff_side(text: OsString) -> Result<DiffSide, String> {
    match text.as_bytes().strip_prefix(b"live:") {
        Some(b"") => Ok(DiffSide::Live(None)),
        Some(path) => Ok(DiffSide::Live(Some(PathBuf::from(OsString::from_vec(path.to_vec()))))),
        None => parse_snapshot_path(text).map(DiffSide::Snapshot),
    }
}

/// `NAME=FILE`.
pub(crate) fn parse_secret(text: &str) -> Result<(String, PathBuf), String> {
    match text.split_once('=') {
        Some((name, file)) if !name.is_empty() && !file.is_empty() => {
            Ok((name.to_owned(), PathBuf::from(file)))
        }
        _ => Err("expected NAME=FILE".into()),
    }
}

/// A `--map-user` or `--map-group`: a name or a number in the snapshot, and one on this machine.
pub(crate) fn parse_owner_map(text: &str) -> Result<(String, String), String> {
    match text.split_once(':') {
        Some((from, to)) if !from.is_empty() && !to.is_empty() && !to.contains(':') => {
            Ok((from.to_owned(), to.to_owned()))
        }
        _ => Err("expected FROM:TO, each a name or a number, such as 1000:alice".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subsets_stay_within_the_whole() {
        assert_eq!(parse_subset("3/10"), Ok(PackSubset::Part { part: 3, parts: 10 }));
        assert_eq!(parse_subset("2.5%"), Ok(PackSubset::Percent(2.5)));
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
    fn owner_maps_have_exactly_two_sides() {
        assert!(parse_owner_map("1000:alice").is_ok());
        for text in ["", "a", ":a", "a:", "a:b:c"] {
            assert!(parse_owner_map(text).is_err(), "{text}");
        }
    }
}
