//! Marker files inside a directory: cache tags, user-defined markers, and ignore files.
//!
//! They are written by the directory's owner and read by a backup that may run as root. So only regular
//! files are opened, no link is followed, and every read has a limit.

use std::io::Read as _;

use crate::base::text_decode;
use crate::filter::pattern::{self, FilterRule, PatternOrigin};
use crate::filter::reason::{CACHE_TAG, FilterError};
use crate::filter::relative::{anchor, is_relative};
use crate::filter::rules::RuleSet;
use crate::filter::spellings::unicode_variants;
use crate::sys::dir::{DirHandle, DirListing, StatEntry};
use crate::sys::error::{SysResult, show_path};
use crate::sys::fd_retry::with_fd_retry;
use crate::sys::path::check_name;
use crate::sys::stat::FileKind;

/// The file with a directory's own rules.
pub(crate) const IGNORE_FILE: &[u8] = b".lifeboatignore";
pub(crate) const IGNORE_FILE_MAX_BYTES: u64 = 1 << 20;
const IGNORE_RULES_MAX: usize = 10_000;
/// Maximum bytes of wildcard patterns in an ignore file. Any user can write such a file, and each byte costs
/// 1 KiB of memory once compiled.
const IGNORE_WILDCARDS_MAX_BYTES: usize = 32 << 10;
/// First bytes of a cache directory's tag (<https://bford.info/cachedir/>).
const CACHE_SIGNATURE: &[u8] = b"Signature: 8a477f597d28d172789f06886806bc55";

/// A marker file given by `--exclude-if-present`.
#[derive(Clone, Debug)]
pub(super) struct MarkerFile {
    pub name: String,
    /// Required first bytes of the file; empty to accept any entry.
    header: Vec<u8>,
}

impl MarkerFile {
    /// Parses `NAME` or `NAME:HEADER`.
    pub(crate) fn parse(text: &str) -> Result<Self, FilterError> {
        let (name, header) = text.split_once(':').unwrap_or((text, ""));
        check_name(name.as_bytes())
            .map_err(|error| FilterError::Marker { marker: text.to_owned(), problem: error.to_string() })?;
        Ok(Self { name: name.to_owned(), header: header.as_bytes().to_vec() })
    }

    /// True if the directory has the marker file. If it is unreadable, warns and returns false.
    pub(crate) fn is_in(&self, dir: &DirHandle, listing: &DirListing, warnings: &mut Vec<String>) -> bool {
        match find(listing, self.name.as_bytes()) {
            None => false,
            Some(_) if self.header.is_empty() => true,
            Some(listed) => begins_with(dir, listed, &self.header, warnings),
        }
    }
}

/// True if the directory is tagged as a cache.
pub(super) fn is_cache(dir: &DirHandle, listing: &DirListing, warnings: &mut Vec<String>) -> bool {
    find(listing, CACHE_TAG).is_some_and(|listed| begins_with(dir, listed, CACHE_SIGNATURE, warnings))
}

fn find<'a>(listing: &'a DirListing, name: &[u8]) -> Option<&'a StatEntry> {
    let index = listing.entries.binary_search_by(|listed| listed.name.as_slice().cmp(name)).ok()?;
    Some(&listing.entries[index])
}

fn begins_with(dir: &DirHandle, listed: &StatEntry, header: &[u8], warnings: &mut Vec<String>) -> bool {
    if listed.stat.kind != FileKind::File || listed.stat.size < header.len() as u64 {
        return false;
    }
    match read_start(dir, &listed.name, header.len() as u64) {
        Ok(start) => start == header,
        Err(error) if error.is_not_found() => false,
        Err(error) => {
            warnings.push(format!("{error}: {}; the marker file is ignored", error.source));
            false
        }
    }
}

fn read_start(dir: &DirHandle, name: &[u8], max_bytes: u64) -> SysResult<Vec<u8>> {
    let (file, _) = with_fd_retry(|| dir.open_regular_child(name))?;
    let mut start = Vec::new();
    file.take(max_bytes).read_to_end(&mut start).map_err(|error| dir.error("read", name, error))?;
    Ok(start)
}

/// The rules in the ignore file of the directory `path`; `None` if it has none.
pub(super) fn ignore_rules(
    dir: &DirHandle,
    path: &[u8],
    listing: &DirListing,
    warnings: &mut Vec<String>,
) -> Option<RuleSet> {
    let listed = find(listing, IGNORE_FILE)?;
    let file_path = ignore_file_path(path);
    if listed.stat.kind != FileKind::File {
        warnings.push(format!("{file_path} is not a regular file, and is ignored"));
        return None;
    }
    let contents = match read_start(dir, IGNORE_FILE, IGNORE_FILE_MAX_BYTES + 1) {
        Ok(contents) => contents,
        Err(error) if error.is_not_found() => return None,
        Err(error) => {
            warnings.push(format!("{error}: {}; it is ignored", error.source));
            return None;
        }
    };
    parse_ignore_file(&contents, &file_path, warnings)
}

pub(super) fn ignore_file_path(path: &[u8]) -> String {
    let slash: &[u8] = if path.ends_with(b"/") { b"" } else { b"/" };
    show_path(&[path, slash, IGNORE_FILE].concat())
}

/// The rules in the `contents` of the ignore file at `place`; `None` if it has none.
pub(super) fn parse_ignore_file(contents: &[u8], place: &str, warnings: &mut Vec<String>) -> Option<RuleSet> {
    if contents.len() as u64 > IGNORE_FILE_MAX_BYTES {
        warnings.push(format!("{place} is longer than {IGNORE_FILE_MAX_BYTES} bytes, and is ignored"));
        return None;
    }
    let contents =
        text_decode::bytes(contents).map_err(|why| warnings.push(format!("{place} is ignored: {why}")));
    let rules = parse_lines(&contents.ok()?, place, warnings);
    let original_rules = || rules.iter().filter(|rule| rule.spelling == rule.text);
    let wildcards = original_rules().filter(|rule| rule.text.contains(['*', '?', '[']));
    let wildcards_bytes: usize = wildcards.map(|rule| rule.text.len()).sum();
    if original_rules().count() > IGNORE_RULES_MAX || wildcards_bytes > IGNORE_WILDCARDS_MAX_BYTES {
        warnings.push(format!(
            "{place} has more than {IGNORE_RULES_MAX} patterns, or {IGNORE_WILDCARDS_MAX_BYTES} bytes of \
             patterns with wildcards, and is ignored"
        ));
        return None;
    }
    match RuleSet::compile(rules) {
        Ok(rules) => (!rules.is_empty()).then_some(rules),
        Err((culprit, problem)) => {
            let place = culprit.map_or(place.to_owned(), |rule| rule.origin.to_string());
            warnings.push(format!("{place}: {problem}; the file is ignored"));
            None
        }
    }
}

/// The valid rules in `contents`, with a warning for each of the first few invalid lines.
fn parse_lines(contents: &[u8], file_path: &str, warnings: &mut Vec<String>) -> Vec<FilterRule> {
    const WARNINGS_MAX: usize = 8;
    let file_path: std::sync::Arc<str> = file_path.into();
    let mut rules = Vec::new();
    let mut bad_lines = 0usize;
    for (line, text) in pattern::lines(contents).take(IGNORE_RULES_MAX + 1) {
        let origin = PatternOrigin { source: file_path.clone(), line: Some(line) };
        let parsed = match str::from_utf8(text) {
            Ok(text) => FilterRule::parse(text, origin, false),
            Err(_) => Err("it is not UTF-8 (`?` matches any single byte)".to_owned()),
        };
        match parsed {
            Ok(rule) => {
                let mut variants = unicode_variants(&rule.text);
                if let Some(trimmed) = rule.trimmed() {
                    variants.extend([trimmed.to_owned()].into_iter().chain(unicode_variants(trimmed)));
                }
                variants.extend(is_relative(&rule.text).then(|| anchor(&rule.text, "/".as_ref())).flatten());
                let variants: Vec<FilterRule> =
                    variants.iter().flat_map(|other| rule.variant(other, false)).collect();
                rules.extend([rule].into_iter().chain(variants));
            }
            Err(problem) => {
                bad_lines += 1;
                if bad_lines <= WARNINGS_MAX {
                    let text = show_path(&text[..text.len().min(200)]);
                    warnings.push(format!(
                        "{file_path}:{line}: the pattern `{text}` is invalid and ignored: {problem}"
                    ));
                }
            }
        }
    }
    if bad_lines > WARNINGS_MAX {
        warnings.push(format!("{file_path}: {} more invalid patterns", bad_lines - WARNINGS_MAX));
    }
    rules
}
