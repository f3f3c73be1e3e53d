//! Applies the backup's rules to files that `--delete` would remove: if the rules exclude a file, no backup
//! has a copy of it, whether it existed at the time or was created later.
//!
//! Ignore files are applied both as they are in the snapshot and as they are now, because either version may
//! exclude files. So are the job's rules. A directory whose contents are excluded has no rules, and so nothing is deleted
//! below it, whatever its ignore files say, until another source begins.

use std::io::Read as _;

use crate::filter::{DirFilter, IGNORE_FILE, IGNORE_FILE_MAX_BYTES};
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::restore::error::RestoreError;
use crate::restore::plan::listing::DirEntryQueue;
use crate::restore::plan::walk::{PlanFrame, RestorePlanner};
use crate::restore::source::SourceError;
use crate::sys::dir::{DirHandle, StatEntry, scan};
use crate::sys::error::show_path;
use crate::sys::exact_path::path_of;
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

    /// Whether `rules`, or the job's of today, exclude `listed`, which is at `path`. Without its directory, only patterns apply.
    pub(in crate::restore) fn is_excluded(
        &self,
        rules: &DirFilter,
        dir: Option<&DirHandle>,
        (path, listed): (&[u8], &StatEntry),
    ) -> bool {
        self.later_rules.iter().chain([rules]).any(|rules| match dir {
            Some(dir) => rules.evaluate(dir, path, listed).is_some(),
            None => rules.evaluate_path(path, Some(listed.stat.kind)).is_some(),
        })
    }

    /// Whether `dir` has a marker file of `rules` or of the job's of today, or one that cannot be read.
    pub(in crate::restore) fn is_marked(&mut self, rules: &DirFilter, dir: &DirHandle) -> bool {
        let all_rules = || self.later_rules.iter().chain([rules]);
        if !all_rules().any(DirFilter::has_markers) {
            return false;
        }
        let (listing, mut warnings) = (scan(dir).unwrap_or_default(), Vec::new());
        let is_marked =
            all_rules().any(|rules| rules.evaluate_markers(dir, &listing, &mut warnings).is_some());
        warnings.iter().for_each(|warning| self.warn_not_deleted(warning));
        is_marked || !warnings.is_empty()
    }

    /// The rules of `parent` for its directory `listed`, unless they have come to exclude it.
    pub(in crate::restore) fn inherited_rules(
        &self,
        parent: &PlanFrame,
        listed: &StatEntry,
    ) -> Option<DirFilter> {
        let rules = parent.rules.clone()?;
        let dir = self.open(parent.existing.as_ref()).ok().flatten();
        (!self.is_excluded(&rules, dir.as_ref(), (&self.full_path(), listed))).then_some(rules)
    }

    /// The rules inside the snapshot directory that becomes the target, as a walk from the source would find them.
    /// `entries` are its contents.
    pub(in crate::restore) fn rules_at_start(
        &mut self,
        entries: &DirEntryQueue,
        existing: Option<&Stat>,
    ) -> Option<DirFilter> {
        let (prefix, existing) = (self.prefix.clone(), existing?);
        self.rules.as_ref()?;
        let mut live_dirs: Vec<_> =
            self.root.iter().cloned().map(Some).chain(self.dirs_above_target()).collect();
        let ends: Vec<_> =
            (0..=prefix.len()).filter(|at| prefix.get(*at).is_none_or(|byte| *byte == b'/')).collect();
        live_dirs.resize(ends.len(), None);
        let (mut rules, mut parent) = (None, None);
        for (end, dir) in ends.into_iter().zip(live_dirs.into_iter().rev()) {
            let path = &prefix[..end];
            let name = path.rsplit(|byte| *byte == b'/').next().unwrap_or_default().to_vec();
            let stat = dir.as_ref().and_then(|dir| dir.stat().ok()).unwrap_or_else(|| existing.clone());
            let listed = StatEntry { name, stat };
            let inherited = rules.filter(|rules| !self.is_excluded(rules, parent.as_ref(), (path, &listed)));
            let ignore_file = if end == prefix.len() {
                entries.ignore_file().cloned()
            } else {
                self.find(&[path, b"/", IGNORE_FILE].concat()).ok().and_then(|resolved| resolved.entry)
            };
            // The target's file system counts as the source's, because the user has named it.
            rules =
                self.rules_inside(inherited.as_ref(), (path, ignore_file.as_ref()), existing, dir.as_ref());
            parent = dir;
        }
        rules
    }

    /// The directories above the target, innermost first, as far as they lead to it by the same names as in the snapshot.
    fn dirs_above_target(&self) -> Vec<Option<DirHandle>> {
        let (target, original) =
            (self.options.target.canonicalize().unwrap_or_default(), path_of(self.prefix.clone()));
        let namesakes = target.ancestors().zip(original.ancestors());
        namesakes
            .take_while(|(live, saved)| live.file_name() == saved.file_name())
            .filter_map(|(live, _)| live.parent())
            .map(|above| DirHandle::open_root(above).ok())
            .collect()
    }

    /// The rules inside the directory `path`, given its parent's and its `ignore_file` in the snapshot; `None` outside the
    /// backup's sources, or if all contents are excluded.
    pub(in crate::restore) fn rules_inside(
        &mut self,
        parent_rules: Option<&DirFilter>,
        (path, ignore_file): (&[u8], Option<&TreeEntry>),
        existing: &Stat,
        dir: Option<&DirHandle>,
    ) -> Option<DirFilter> {
        let path = if path.is_empty() { b"/" } else { path };
        let rules = self.rules_of(parent_rules, path, ignore_file, existing)?;
        let mut live_contents = Vec::new();
        let opened = dir.and_then(|dir| dir.open_regular_child(IGNORE_FILE).ok());
        let read =
            opened.map(|(file, _)| file.take(IGNORE_FILE_MAX_BYTES + 1).read_to_end(&mut live_contents));
        // Errors in the ignore file are left for the next backup to report.
        let added =
            read.is_some().then(|| rules.clone().with_ignore_file(path, &live_contents, &mut Vec::new()));
        let rules = added.unwrap_or(rules);
        (!dir.is_some_and(|dir| self.is_marked(&rules, dir))).then_some(rules)
    }

    fn rules_of(
        &mut self,
        parent_rules: Option<&DirFilter>,
        path: &[u8],
        ignore_file: Option<&TreeEntry>,
        existing: &Stat,
    ) -> Option<DirFilter> {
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
                None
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
