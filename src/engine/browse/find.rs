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
    pub newer_than: Option<Timestamp>,
    pub older_than: Option<Timestamp>,
    /// Only files larger than this many bytes.
    pub larger_than: Option<u64>,
    /// Only files smaller than this many bytes.
    pub smaller_than: Option<u64>,
    /// The directory to search; defaults to the root.
    pub start_dir: SnapPath,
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
    name_globs: GlobSet,
    path_globs: GlobSet,
    /// The patterns that contain glob metacharacters, for matching as literal names or paths.
    literals: Vec<Vec<u8>>,
    /// The first pattern that is not a valid glob. It is an error unless something is found.
    invalid_pattern: Option<(String, globset::Error)>,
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
                    return Err(BrowseError::InvalidPattern { pattern: pattern.clone(), source });
                }
                Err(source) => _ = invalid.get_or_insert((pattern.clone(), source)),
            }
        }
        let build = |builder: GlobSetBuilder| {
            builder
                .build()
                .map_err(|source| BrowseError::InvalidPattern { pattern: options.patterns.join(" "), source })
        };
        let has_patterns = !options.patterns.is_empty();
        Ok(Self {
            options,
            name_globs: build(names)?,
            path_globs: build(paths)?,
            literals,
            invalid_pattern: invalid,
            has_patterns,
        })
    }

    /// Whether the last components of `path` equal one of the literals.
    fn has_literal(&self, path: &[u8]) -> bool {
        self.literals.iter().any(|literal| {
            let Some(split) = path.len().checked_sub(literal.len()) else { return false };
            let (prefix, suffix) = path.split_at(split);
            let is_same =
                suffix == literal || self.options.ignore_case && suffix.eq_ignore_ascii_case(literal);
            is_same && (prefix.is_empty() || prefix.ends_with(b"/"))
        })
    }

    fn matches(&self, path: &[u8], entry: &TreeEntry) -> bool {
        let options = self.options;
        let as_path = |bytes| Path::new(OsStr::from_bytes(bytes));
        let is_file = entry.kind == EntryKind::File;
        (options.kinds.is_empty() || options.kinds.contains(&entry.kind))
            && options.newer_than.is_none_or(|bound| entry.mtime > bound)
            && options.older_than.is_none_or(|bound| entry.mtime < bound)
            && options.larger_than.is_none_or(|bound| is_file && entry.size > bound)
            && options.smaller_than.is_none_or(|bound| is_file && entry.size < bound)
            && (!self.has_patterns
                || self.name_globs.is_match(as_path(entry.name.as_slice()))
                || self.path_globs.is_match(as_path(path))
                || self.has_literal(path))
    }
}

/// The patterns for names that contain `query`, in any case and with accents in either form. With `*` or `?`,
/// the whole name must match.
pub fn substring_patterns(query: &str) -> Vec<String> {
    let char_pattern = |c: char| match c {
        '*' | '?' => c.to_string(),
        '[' | ']' | '{' | '}' | '\\' => format!("\\{c}"),
        // Globs ignore the case of ASCII letters only.
        c if !c.is_ascii() && c.is_alphabetic() => {
            format!("{{{c},{},{}}}", c.to_lowercase(), c.to_uppercase())
        }
        c => c.to_string(),
    };
    let wildcard = if query.contains(['*', '?']) { "" } else { "*" };
    let pattern =
        |form: String| format!("{wildcard}{}{wildcard}", form.chars().map(char_pattern).collect::<String>());
    unicode_variants(query).into_iter().chain([query.to_owned()]).map(pattern).collect()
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
        no_match_trees: HashSet::new(),
        searched_parts: HashSet::new(),
        has_path_patterns: options.patterns.iter().any(|pattern| pattern.contains('/')),
        match_count_stack: Vec::new(),
        similar: SimilarPaths::new(&options.patterns),
        report: FindReport { schema: FIND_SCHEMA, ..FindReport::default() },
    };
    for snapshot in context.iter_with_prefetch(snapshots) {
        context.monitor.event(MonitorEvent::CurrentItem(&snapshot.id.short()));
        search.snapshot = snapshot.id.to_string();
        search.match_count_stack.clear();
        match walk(context, &root_of(snapshot)?, &options.start_dir, &mut search) {
            Ok(()) => {}
            Err(BrowseError::NotFound { .. } | BrowseError::NotDirectory { .. }) => {
                search.report.without_path += 1;
            }
            Err(error) if error.is_localized_damage() => {
                search.report.unreadable.add(Some(&search.snapshot), &error)
            }
            Err(error) => return Err(error),
        }
        search.report.snapshots += 1;
    }
    if let Some(newest) = snapshots.last()
        && search.report.without_path == search.report.snapshots
    {
        // No snapshot has the path. Look it up again to get an error that suggests similar paths.
        look_up(context, &root_of(newest)?, &options.start_dir)?;
    }
    if search.report.found == 0 {
        if let Some((pattern, source)) = matcher.invalid_pattern.clone() {
            return Err(BrowseError::InvalidPattern { pattern, source });
        }
        search.report.near = search.similar.paths();
    }
    Ok(search.report)
}

struct FindVisitor<'a> {
    matcher: &'a FindMatcher<'a>,
    visit: &'a mut dyn FnMut(EntryRow) -> Result<(), BrowseError>,
    snapshot: String,
    no_match_trees: HashSet<[u8; 16]>,
    /// The parts of directories that were searched, if repeats are skipped.
    searched_parts: HashSet<PartId>,
    has_path_patterns: bool,
    /// For each open directory, the match count when it was entered.
    match_count_stack: Vec<u64>,
    similar: SimilarPaths,
    report: FindReport,
}

impl TreeVisitor for FindVisitor<'_> {
    fn visit_entry(&mut self, path: &[u8], entry: &mut TreeEntry) -> Result<WalkControl, BrowseError> {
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
        if self.no_match_trees.contains(&entry.chunks.key(if self.has_path_patterns { path } else { b"" })) {
            return Ok(WalkControl::Skip);
        }
        self.match_count_stack.push(self.report.found);
        Ok(WalkControl::Descend)
    }

    fn wants_part(&mut self, path: &[u8], part_id: PartId) -> bool {
        if self.searched_parts.len() >= NO_MATCH_CACHE_MAX {
            self.searched_parts.clear();
        }
        !self.matcher.options.skips_repeats || self.searched_parts.insert(part_id.in_directory(path))
    }

    fn wants_file(&mut self, file: FilePeek<'_>) -> bool {
        let FindMatcher { options, name_globs: names, has_patterns, .. } = self.matcher;
        !options.skips_repeats
            || self.has_path_patterns
            || !has_patterns
            || names.is_match(OsStr::from_bytes(file.name))
            || self.matcher.has_literal(file.name)
    }

    fn leave_dir(&mut self, path: &[u8], directory: &TreeEntry) {
        let count_on_entry = self.match_count_stack.pop();
        // A skipped part may have had matches.
        let is_fully_searched = !self.matcher.options.skips_repeats;
        if is_fully_searched
            && count_on_entry == Some(self.report.found)
            && self.no_match_trees.len() < NO_MATCH_CACHE_MAX
        {
            self.no_match_trees.insert(directory.chunks.key(if self.has_path_patterns { path } else { b"" }));
        }
    }

    fn on_unreadable(&mut self, error: BrowseError) -> Result<(), BrowseError> {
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
        assert!(fits(&FindOptions { newer_than: time(49), older_than: time(51), ..base.clone() }, "/a"));
        assert!(!fits(&FindOptions { newer_than: time(50), ..base.clone() }, "/a"));
        assert!(!fits(&FindOptions { older_than: time(50), ..base.clone() }, "/a"));
        assert!(fits(&FindOptions { larger_than: Some(99), smaller_than: Some(101), ..base.clone() }, "/a"));
        assert!(!fits(&FindOptions { larger_than: Some(100), ..base.clone() }, "/a"));
        assert!(!fits(&FindOptions { kinds: vec![EntryKind::Dir], ..base }, "/a"));
    }
}
