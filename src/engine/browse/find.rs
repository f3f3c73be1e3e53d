//! Finds entries by name, path, kind, age and size, in one snapshot or many.
//!
//! Trees without matches are remembered and skipped in other snapshots. With name patterns, such a tree is
//! skipped wherever it occurs; with path patterns, only at the same path.

use std::collections::HashSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use globset::{GlobBuilder, GlobSet, GlobSetBuilder};
use serde::Serialize;

use crate::base::monitor::MonitorEvent;
use crate::base::time::Timestamp;
use crate::browse::browse_context::{BrowseContext, root_of};
use crate::browse::directory::PartId;
use crate::browse::error::BrowseError;
use crate::browse::path::SnapPath;
use crate::browse::row::EntryRow;
use crate::browse::similar::SimilarPaths;
use crate::browse::walk::{TreeVisitor, UnreadableDirs, WalkControl, look_up, walk};
use crate::filter::{printed_names, unicode_variants};
use crate::repo::snapshot::Snapshot;
use crate::repo::tree::{EntryKind, FilePeek, TreeEntry};

const FIND_SCHEMA: &str = "lifeboat.find/1";
/// Maximum number of trees remembered as having no matches (16 bytes each).
const NO_MATCH_CACHE_MAX: usize = 2 << 20;

/// Search criteria. An entry must meet every given condition, and match any one of the patterns.
#[derive(Clone, Debug, Default)]
pub struct FindOptions {
    /// Globs that match the whole path if they contain `/`, otherwise the name. An empty list matches all.
    pub patterns: Vec<String>,
    pub ignore_case: bool,
    /// Any kind if empty.
    pub kinds: Vec<EntryKind>,
    pub newer: Option<Timestamp>,
    pub older: Option<Timestamp>,
    /// Only files larger than this many bytes.
    pub larger: Option<u64>,
    /// Only files smaller than this many bytes.
    pub smaller: Option<u64>,
    /// The directory to search; defaults to the root.
    pub below: SnapPath,
    /// Skip entries that are unchanged from an earlier snapshot at the same path, if that saves reads.
    pub skips_repeats: bool,
}

#[derive(Clone, Debug, Default, Serialize)]
pub struct FindReport {
    pub schema: &'static str,
    pub snapshots: u64,
    /// Snapshots that do not have the path to be searched.
    pub without_path: u64,
    pub entries: u64,
    pub found: u64,
    /// If nothing was found, paths whose names resemble one of the literal patterns.
    pub near: Vec<String>,
    /// Directories that could not be searched.
    pub unreadable: UnreadableDirs,
}

struct FindMatcher<'a> {
    options: &'a FindOptions,
    names: GlobSet,
    paths: GlobSet,
    /// The patterns that contain glob metacharacters, for matching as literal names or paths.
    literals: Vec<Vec<u8>>,
    /// The first pattern that is not a valid glob. It is an error unless something is found.
    invalid: Option<(String, globset::Error)>,
    has_patterns: bool,
}

impl<'a> FindMatcher<'a> {
    fn new(options: &'a FindOptions) -> Result<Self, BrowseError> {
        let (mut names, mut paths) = (GlobSetBuilder::new(), GlobSetBuilder::new());
        let (mut literals, mut invalid) = (Vec::new(), None);
        for pattern in &options.patterns {
            if pattern.contains(['[', '{', '}', '\\']) {
                literals.extend(printed_names(pattern));
            }
            let is_path = pattern.contains('/');
            // Paths are absolute; `etc/*.conf` matches anywhere, as a user would expect.
            let is_relative = is_path && !pattern.starts_with('/') && !pattern.starts_with("**/");
            let glob = GlobBuilder::new(&format!("{}{pattern}", if is_relative { "**/" } else { "" }))
                .case_insensitive(options.ignore_case)
                .literal_separator(is_path)
                .backslash_escape(true)
                .build();
            match glob {
                Ok(glob) if is_path => _ = paths.add(glob),
                Ok(glob) => _ = names.add(glob),
                Err(source) if pattern.contains(['*', '?']) => {
                    return Err(BrowseError::Pattern { pattern: pattern.clone(), source });
                }
                Err(source) => _ = invalid.get_or_insert((pattern.clone(), source)),
            }
        }
        let build = |builder: GlobSetBuilder| {
            builder
                .build()
                .map_err(|source| BrowseError::Pattern { pattern: options.patterns.join(" "), source })
        };
        let has_patterns = !options.patterns.is_empty();
        Ok(Self { options, names: build(names)?, paths: build(paths)?, literals, invalid, has_patterns })
    }

    /// Whether the last components of `path` equal one of the literals.
    fn has_literal(&self, path: &[u8]) -> bool {
        self.literals.iter().any(|literal| {
            let Some(at) = path.len().checked_sub(literal.len()) else { return false };
            let (above, end) = path.split_at(at);
            let is_same = end == literal || self.options.ignore_case && end.eq_ignore_ascii_case(literal);
            is_same && (above.is_empty() || above.ends_with(b"/"))
        })
    }

    fn matches(&self, path: &[u8], entry: &TreeEntry) -> bool {
        let options = self.options;
        let as_path = |bytes| Path::new(OsStr::from_bytes(bytes));
        let is_file = entry.kind == EntryKind::File;
        (options.kinds.is_empty() || options.kinds.contains(&entry.kind))
            && options.newer.is_none_or(|bound| entry.mtime > bound)
            && options.older.is_none_or(|bound| entry.mtime < bound)
            && options.larger.is_none_or(|bound| is_file && entry.size > bound)
            && options.smaller.is_none_or(|bound| is_file && entry.size < bound)
            && (!self.has_patterns
                || self.names.is_match(as_path(entry.name.as_slice()))
                || self.paths.is_match(as_path(path))
                || self.has_literal(path))
    }
}

/// The patterns for names that contain `typed`, in any case and with accents in either form. With `*` or `?`,
/// the whole name must match.
pub fn substring_patterns(typed: &str) -> Vec<String> {
    let piece = |c: char| match c {
        '*' | '?' => c.to_string(),
        '[' | ']' | '{' | '}' | '\\' => format!("\\{c}"),
        // Globs ignore the case of ASCII letters only.
        c if !c.is_ascii() && c.is_alphabetic() => {
            format!("{{{c},{},{}}}", c.to_lowercase(), c.to_uppercase())
        }
        c => c.to_string(),
    };
    let any = if typed.contains(['*', '?']) { "" } else { "*" };
    let pattern = |form: String| format!("{any}{}{any}", form.chars().map(piece).collect::<String>());
    unicode_variants(typed).into_iter().chain([typed.to_owned()]).map(pattern).collect()
}

/// Calls the callback for every matching entry of `snapshots`.
pub fn find(
    context: &BrowseContext<'_>,
    snapshots: &[Snapshot],
    options: &FindOptions,
    visit: &mut dyn FnMut(EntryRow) -> Result<(), BrowseError>,
) -> Result<FindReport, BrowseError> {
    let matcher = FindMatcher::new(options)?;
    let mut search = FindVisitor {
        matcher: &matcher,
        visit,
        snapshot: String::new(),
        without_matches: HashSet::new(),
        parts: HashSet::new(),
        path_depends: options.patterns.iter().any(|pattern| pattern.contains('/')),
        open: Vec::new(),
        similar: SimilarPaths::new(&options.patterns),
        report: FindReport { schema: FIND_SCHEMA, ..FindReport::default() },
    };
    for snapshot in context.with_roots_ahead(snapshots) {
        context.monitor.event(MonitorEvent::Current(&snapshot.id.short()));
        search.snapshot = snapshot.id.to_string();
        search.open.clear();
        match walk(context, &root_of(snapshot)?, &options.below, &mut search) {
            Ok(()) => {}
            Err(BrowseError::NotFound { .. } | BrowseError::NotDirectory { .. }) => {
                search.report.without_path += 1;
            }
            Err(error) if error.is_partial() => search.report.unreadable.add(Some(&search.snapshot), &error),
            Err(error) => return Err(error),
        }
        search.report.snapshots += 1;
    }
    if let Some(newest) = snapshots.last()
        && search.report.without_path == search.report.snapshots
    {
        // No snapshot has the path. Look it up again to get an error that suggests similar paths.
        look_up(context, &root_of(newest)?, &options.below)?;
    }
    if search.report.found == 0 {
        if let Some((pattern, source)) = matcher.invalid.clone() {
            return Err(BrowseError::Pattern { pattern, source });
        }
        search.report.near = search.similar.paths();
    }
    Ok(search.report)
}

struct FindVisitor<'a> {
    matcher: &'a FindMatcher<'a>,
    visit: &'a mut dyn FnMut(EntryRow) -> Result<(), BrowseError>,
    snapshot: String,
    without_matches: HashSet<[u8; 16]>,
    /// The parts of directories that were searched, if repeats are skipped.
    parts: HashSet<PartId>,
    path_depends: bool,
    /// For each open directory, the match count when it was entered.
    open: Vec<u64>,
    similar: SimilarPaths,
    report: FindReport,
}

impl TreeVisitor for FindVisitor<'_> {
    fn entry(&mut self, path: &[u8], entry: &mut TreeEntry) -> Result<WalkControl, BrowseError> {
        self.report.entries += 1;
        if self.matcher.matches(path, entry) {
            self.report.found += 1;
            (self.visit)(EntryRow::new(Some(self.snapshot.clone()), path, entry))?;
        } else if self.report.found == 0 {
            self.similar.consider(path, &entry.name);
        }
        if entry.kind != EntryKind::Dir {
            return Ok(WalkControl::Skip);
        }
        self.report.unreadable.add_if_lost(Some(&self.snapshot), path, entry);
        if self.without_matches.contains(&entry.chunks.key(if self.path_depends { path } else { b"" })) {
            return Ok(WalkControl::Skip);
        }
        self.open.push(self.report.found);
        Ok(WalkControl::Descend)
    }

    fn wants_part(&mut self, path: &[u8], part_id: PartId) -> bool {
        if self.parts.len() >= NO_MATCH_CACHE_MAX {
            self.parts.clear();
        }
        !self.matcher.options.skips_repeats || self.parts.insert(part_id.in_directory(path))
    }

    fn wants_file(&mut self, file: FilePeek<'_>) -> bool {
        let FindMatcher { options, names, has_patterns, .. } = self.matcher;
        !options.skips_repeats
            || self.path_depends
            || !has_patterns
            || names.is_match(OsStr::from_bytes(file.name))
            || self.matcher.has_literal(file.name)
    }

    fn leave(&mut self, path: &[u8], directory: &TreeEntry) {
        let before = self.open.pop();
        // A skipped part may have had matches.
        let is_known = !self.matcher.options.skips_repeats;
        if is_known && before == Some(self.report.found) && self.without_matches.len() < NO_MATCH_CACHE_MAX {
            self.without_matches.insert(directory.chunks.key(if self.path_depends { path } else { b"" }));
        }
    }

    fn unreadable(&mut self, error: BrowseError) -> Result<(), BrowseError> {
        self.report.unreadable.add(Some(&self.snapshot), &error);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(name: &str, kind: EntryKind, size: u64, seconds: i64) -> TreeEntry {
        TreeEntry {
            size,
            ..TreeEntry::minimal(name.as_bytes(), kind, 0o644, (0, 0), Timestamp { seconds, nanos: 0 })
        }
    }

    fn fits(options: &FindOptions, path: &str) -> bool {
        let name = path.rsplit('/').next().unwrap();
        let entry = entry(name, EntryKind::File, 100, 50);
        FindMatcher::new(options).unwrap().matches(path.as_bytes(), &entry)
    }

    fn pattern(text: &str, ignore_case: bool) -> FindOptions {
        FindOptions { patterns: vec![text.into()], ignore_case, ..Default::default() }
    }

    #[test]
    fn patterns_match_names_or_whole_paths() {
        assert!(fits(&pattern("*.conf", false), "/etc/a.conf"));
        assert!(!fits(&pattern("*.conf", false), "/etc/a.CONF"));
        assert!(fits(&pattern("*.conf", true), "/etc/a.CONF"));
        assert!(fits(&pattern("/etc/*", false), "/etc/a"));
        assert!(!fits(&pattern("/etc/*", false), "/etc/ssh/a"));
        assert!(fits(&pattern("/etc/**", false), "/etc/ssh/a"));
        assert!(fits(&pattern("ssh/*", false), "/etc/ssh/a"));
        assert!(!fits(&pattern("ssh", false), "/etc/ssh/a"));
        assert!(FindMatcher::new(&pattern("*[", false)).is_err());
    }

    #[test]
    fn a_printed_name_finds_its_file() {
        for name in ["scan [2].pdf", "a [2023-01].pdf", "{draft}", "half [open", r"back\slash"] {
            let path = format!("/etc/{name}");
            assert!(fits(&pattern(name, false), &path) && fits(&pattern(&path, false), &path), "{name}");
            assert!(!fits(&pattern(name, false), &format!("/etc/x{name}")), "{name}");
        }
        assert!(fits(&pattern("scan [2].pdf", false), "/etc/scan 2.pdf"));
        assert!(fits(&pattern(r"two\nlines", false), "/etc/two\nlines"));
    }

    #[test]
    fn every_condition_must_hold() {
        let base = pattern("a", false);
        let time = |seconds| Some(Timestamp { seconds, nanos: 0 });
        assert!(fits(&FindOptions { newer: time(49), older: time(51), ..base.clone() }, "/a"));
        assert!(!fits(&FindOptions { newer: time(50), ..base.clone() }, "/a"));
        assert!(!fits(&FindOptions { older: time(50), ..base.clone() }, "/a"));
        assert!(fits(&FindOptions { larger: Some(99), smaller: Some(101), ..base.clone() }, "/a"));
        assert!(!fits(&FindOptions { larger: Some(100), ..base.clone() }, "/a"));
        assert!(!fits(&FindOptions { kinds: vec![EntryKind::Dir], ..base }, "/a"));
    }
}
