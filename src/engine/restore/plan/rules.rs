//! Applies the backup's rules to files that `--delete` would remove: if the rules exclude a file, no backup
//! has a copy of it, whether it existed at the time or was created later.
//!
//! Ignore files are applied both as they are in the snapshot and as they are now, because either version may
//! exclude files. So are the job's rules.

use std::io::Read as _;

use crate::filter::{DirFilter, IGNORE_FILE, IGNORE_FILE_MAX_BYTES};
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::restore::error::RestoreError;
use crate::restore::plan::listing::DirEntryQueue;
use crate::restore::plan::walk::{PlanFrame, RestorePlanner};
use crate::restore::source::SourceError;
use crate::sys::dir::{DirHandle, StatEntry, scan};
use crate::sys::error::show_path;
use crate::sys::stat::Stat;

impl RestorePlanner<'_> {
    /// Reads the rules stored in the snapshot, if anything may be deleted.
    pub(in crate::restore) fn load_rules(&mut self) -> Result<(), RestoreError> {
        if self.options.delete {
            let rules = self.source.for_each_entry(&self.origin.root, &mut |_| Ok(()))?.rules;
            // The rules were not applied to attachments, such as the files of a database cluster.
            let has_files = self.sources.iter().any(|source| !source.starts_with("/.lifeboat/"));
            let rules = rules.filter(|_| has_files).unwrap_or_default();
            let invalid_rules =
                |error| SourceError::damage(format!("the snapshot's rules cannot be used: {error}"));
            self.rules = Some(rules.compile().map_err(invalid_rules)?);
            if let Some(mut excludes) = self.job_excludes.filter(|_| has_files).cloned() {
                // A replacement machine gets the job before its exclude files, and has made no backup with them.
                excludes.files.retain(|file| self.originals.is_some() || file.exists());
                match excludes.compile() {
                    Ok(filter) => self.later_rules = Some(filter.for_snapshot()),
                    Err(error) => self.draft.job_excludes_error = Some(error),
                }
            }
        }
        Ok(())
    }

    /// Whether `rules`, or the job's of today, exclude `listed`, the entry of `dir` at the current path.
    pub(in crate::restore) fn is_excluded(
        &self,
        rules: &DirFilter,
        dir: &DirHandle,
        listed: &StatEntry,
    ) -> bool {
        let path = self.full_path();
        // The walk may begin below an excluded directory.
        let above = (1..path.len()).rev().filter(|at| path[*at] == b'/').map(|at| &path[..at]);
        let mut above = above.take_while(|dir| !self.sources.contains(show_path(dir).as_str()));
        let excludes_later = |later: &DirFilter| {
            later.evaluate(dir, &path, listed).is_some()
                || above.any(|dir| later.evaluate_path(dir, None).is_some())
        };
        rules.evaluate(dir, &path, listed).is_some() || self.later_rules.as_ref().is_some_and(excludes_later)
    }

    /// Whether `dir` has a marker file of `rules` or of the job's of today, or one that cannot be read.
    pub(in crate::restore) fn is_marked(&mut self, rules: &DirFilter, dir: &DirHandle) -> bool {
        let all_rules = || self.later_rules.iter().chain([rules]);
        if !all_rules().any(DirFilter::has_markers) {
            return false;
        }
        let (listing, mut warnings) = (scan(dir).unwrap_or_default(), Vec::new());
        let is_marked =
            all_rules().any(|rules| rules.evaluate_contents(dir, &listing, &mut warnings).is_some());
        warnings.iter().for_each(|warning| self.warn_not_deleted(warning));
        is_marked || !warnings.is_empty()
    }

    /// The rules of `parent` for its directory `listed`. They exclude all its contents, if they have come to exclude it.
    pub(in crate::restore) fn inherited_rules(
        &self,
        parent: &PlanFrame,
        listed: &StatEntry,
    ) -> Option<DirFilter> {
        let rules = parent.rules.clone()?;
        let dir = self.open(parent.existing.as_ref()).ok().flatten();
        let is_excluded = dir.is_some_and(|dir| self.is_excluded(&rules, &dir, listed));
        Some(if is_excluded { excluding_all(rules, &self.full_path()) } else { rules })
    }

    /// The rules inside the snapshot directory that becomes the target. `entries` are its contents.
    pub(in crate::restore) fn rules_at_start(
        &mut self,
        entries: &DirEntryQueue,
        existing: Option<&Stat>,
    ) -> Option<DirFilter> {
        let (prefix, existing) = (self.prefix.clone(), existing?);
        self.rules.as_ref()?;
        let mut rules = None;
        for (end, _) in prefix.iter().enumerate().filter(|(_, byte)| **byte == b'/') {
            let ignore_file = [&prefix[..end], b"/", IGNORE_FILE].concat();
            let ignore_file = self.find(&ignore_file).ok().and_then(|resolved| resolved.entry);
            rules = self.rules_of(rules.as_ref(), &prefix[..end], ignore_file.as_ref(), existing);
        }
        let root = self.root.clone();
        self.rules_inside(rules.as_ref(), entries, existing, root.as_ref())
    }

    /// The rules inside the current directory, given its parent's rules `parent_rules`; `None` outside the backup's
    /// sources.
    pub(in crate::restore) fn rules_inside(
        &mut self,
        parent_rules: Option<&DirFilter>,
        entries: &DirEntryQueue,
        existing: &Stat,
        dir: Option<&DirHandle>,
    ) -> Option<DirFilter> {
        self.rules.as_ref()?;
        let path = Some(self.full_path()).filter(|path| !path.is_empty()).unwrap_or_else(|| b"/".to_vec());
        let rules = self.rules_of(parent_rules, &path, entries.ignore_file(), existing)?;
        let mut live_contents = Vec::new();
        let opened = dir.and_then(|dir| dir.open_regular_child(IGNORE_FILE).ok());
        let read =
            opened.map(|(file, _)| file.take(IGNORE_FILE_MAX_BYTES + 1).read_to_end(&mut live_contents));
        // Errors in the ignore file are left for the next backup to report.
        let added =
            read.is_some().then(|| rules.clone().with_ignore_file(&path, &live_contents, &mut Vec::new()));
        let rules = added.unwrap_or(rules);
        Some(if dir.is_some_and(|dir| self.is_marked(&rules, dir)) {
            excluding_all(rules, &path)
        } else {
            rules
        })
    }

    fn rules_of(
        &mut self,
        parent_rules: Option<&DirFilter>,
        path: &[u8],
        ignore_file: Option<&TreeEntry>,
        existing: &Stat,
    ) -> Option<DirFilter> {
        let path = if path.is_empty() { b"/" } else { path };
        let display_path = show_path(path);
        let rules = if self.sources.contains(display_path.trim_end_matches('/')) {
            self.rules.as_ref()?.for_source(path, existing)
        } else {
            parent_rules?.clone()
        };
        let Some(entry) = ignore_file.filter(|entry| entry.kind == EntryKind::File) else {
            return Some(rules);
        };
        // The backup has already reported any errors in the ignore file.
        let mut ignored_warnings = Vec::new();
        match self.read_ignore_file(entry) {
            Some(contents) => Some(rules.with_ignore_file(path, &contents, &mut ignored_warnings)),
            None => {
                self.draft.warnings.push(format!(
                    "nothing is deleted below {display_path}: its {} in the snapshot cannot be read",
                    String::from_utf8_lossy(IGNORE_FILE)
                ));
                Some(excluding_all(rules, path))
            }
        }
    }

    /// The contents of an ignore file in the snapshot; empty if it is so long that the backup ignored it.
    fn read_ignore_file(&self, entry: &TreeEntry) -> Option<Vec<u8>> {
        let mut contents = Vec::new();
        if entry.size <= IGNORE_FILE_MAX_BYTES {
            for id in self.source.resolve(&entry.chunks).ok()? {
                contents.extend_from_slice(&self.source.chunk(&id).ok()?);
            }
        }
        Some(contents)
    }

    /// The current path within the snapshot; empty for the snapshot's root.
    pub(in crate::restore) fn full_path(&self) -> Vec<u8> {
        [&self.prefix[..], &self.current_path].concat()
    }
}

/// `rules`, and one that excludes everything below the directory `path`.
fn excluding_all(rules: DirFilter, path: &[u8]) -> DirFilter {
    rules.with_ignore_file(path, b"*", &mut Vec::new())
}
