//! Extraneous files: entries of a restored directory that the snapshot does not have, and that `--delete` removes.
//!
//! There may be no other copy of such a file, so it is deleted only if the snapshot proves that it did not exist at
//! backup time. It is kept if it is outside the backup's sources; if the backup excluded it, could not read it or found
//! its disk missing; if an exclude pattern matches it; or if it is on another file system, which may not have been
//! mounted then. Newer files are kept if the backup's rules exclude them (`rules`), and so is whatever is protected.

use crate::base::error_kind::chain;
use crate::filter::{DirFilter, IGNORE_FILE};
use crate::repo::tree::OmittedEntries;
use crate::repo::tree::sqlite::database_of_log;
use crate::restore::error::RestoreError;
use crate::restore::plan::items::Deletion;
use crate::restore::plan::listing::DirEntryQueue;
use crate::restore::plan::scope::is_below;
use crate::restore::plan::walk::{PlanFrame, RestorePlanner};
use crate::restore::summary::at_target;
use crate::sys::dir::{DirHandle, DirName, StatEntry, scan};
use crate::sys::error::show_path;
use crate::sys::stat::{FileKind, Stat};

/// Maximum depth searched for extraneous files; anything deeper is kept.
const DEPTH_MAX: usize = 512;

/// A directory that is searched for extraneous files.
struct DeletionScan<'a> {
    item: u32,
    dir: &'a DirHandle,
    stat: &'a Stat,
    rules: &'a DirFilter,
    components: Vec<Vec<u8>>,
}

impl RestorePlanner<'_> {
    /// With `--delete`, plans to remove everything in the directory of `frame` except `entries`, the names
    /// `omitted` by the backup, and anything a backup would exclude now.
    pub(in crate::restore) fn plan_deletions(
        &mut self,
        frame: &PlanFrame,
        entries: &DirEntryQueue,
        omitted: &OmittedEntries,
    ) -> Result<(), RestoreError> {
        let PlanFrame { item, scope, .. } = *frame;
        if !(self.options.delete && frame.selected && scope.is_requested && scope.is_in_source) {
            return Ok(());
        }
        let listed = self.open(frame.existing.as_ref()).and_then(|dir| match dir {
            Some(dir) => Ok(Some((dir.read_names()?, dir.stat()?, dir))),
            None => Ok(None),
        });
        let (mut names, stat, dir) = match listed {
            Ok(Some(listed)) => listed,
            Ok(None) => return Ok(()),
            Err(error) => {
                self.warn_not_deleted(&chain(&error));
                return Ok(());
            }
        };
        for dir_name in &names {
            // A pattern counts as used even if something else also protects the files that it matches.
            let path = [&self.current_path, &b"/"[..], &dir_name.name].concat();
            self.patterns.excludes(&path, dir_name.kind.is_none_or(|kind| kind == FileKind::Dir));
        }
        let is_extraneous =
            |dir_name: &DirName| !entries.has(&dir_name.name) && !omitted.covers(&dir_name.name);
        if !names.iter().any(is_extraneous) {
            return Ok(());
        }
        let Some(case_renamed) = self.plan_case_renames(item, (&dir, &names), (entries, omitted)) else {
            let path = self.display_path(&self.current_path);
            self.warn_not_deleted(&format!(
                "{path} contains snapshot entries whose names are spelled differently"
            ));
            return Ok(());
        };
        names.retain(|found| is_extraneous(found) && !case_renamed.contains(&found.name));
        let Some(rules) = frame.rules.as_ref().filter(|_| !names.is_empty()) else { return Ok(()) };
        if let Some(boundary) = frame.boundary {
            self.warn_of_boundary(boundary);
            return Ok(());
        }
        if self.is_in_missing_source() {
            self.warn_not_deleted(&format!("the backup could not reach {}", show_path(&self.full_path())));
            return Ok(());
        }
        let deletion_scan = DeletionScan { item, dir: &dir, stat: &stat, rules, components: Vec::new() };
        self.plan_extraneous(&deletion_scan, names.into_iter().map(|found| found.name));
        Ok(())
    }

    /// Plans the deletion of each removable entry in `names`; returns true if all are removable.
    fn plan_extraneous(
        &mut self,
        deletion_scan: &DeletionScan<'_>,
        names: impl Iterator<Item = Vec<u8>>,
    ) -> bool {
        let (path_len, mut all_removable) = (self.current_path.len(), true);
        for name in names {
            self.current_path.push(b'/');
            self.current_path.extend_from_slice(&name);
            if !self.is_removable(deletion_scan, &name) {
                all_removable = false;
            } else if name != IGNORE_FILE {
                // An ignore file is removed only with its directory. Otherwise the next restore would delete
                // the files it protects.
                let components = deletion_scan.components.clone();
                self.draft.deletions.push(Deletion { parent: deletion_scan.item, components, name });
            }
            self.current_path.truncate(path_len);
        }
        all_removable
    }

    /// Returns true if the whole entry is removable; otherwise plans the deletion of its removable contents.
    fn is_removable(&mut self, deletion_scan: &DeletionScan<'_>, name: &[u8]) -> bool {
        let stat = match deletion_scan.dir.stat_child(name) {
            Ok(stat) => stat,
            Err(error) if error.is_not_found() => return false,
            // This may be a disk that has lost its connection.
            Err(error) => {
                self.warn_not_deleted(&chain(&error));
                return false;
            }
        };
        let (is_dir, path) = (stat.kind == FileKind::Dir, self.full_path());
        let listed = StatEntry { name: name.to_vec(), stat };
        if self.is_in_missing_source()
            || self.patterns.excludes(&self.current_path, is_dir)
            // Keep the log of an excluded database.
            || database_of_log(&self.current_path).is_some_and(|main| self.patterns.excludes(main, false))
            || self.is_excluded(deletion_scan.rules, Some(deletion_scan.dir), (&path, &listed))
            || self.is_protected(&listed.stat)
        {
            return false;
        }
        if !is_dir {
            return true;
        }
        let stat = listed.stat;
        if crosses_file_system(&stat, deletion_scan.stat) {
            let boundary = self.boundary();
            self.warn_of_boundary(boundary);
            return false;
        }
        // An unreadable directory cannot be removed either; the attempt will report why.
        let Ok(dir) = deletion_scan.dir.open_child(name) else { return true };
        let Ok(listing) = scan(&dir) else { return true };
        let entered = deletion_scan.rules.enter(&dir, &path, &listing);
        entered.warnings.iter().for_each(|warning| self.warn_not_deleted(warning));
        if entered.contents_excluded.is_some()
            || !entered.warnings.is_empty()
            || deletion_scan.components.len() >= DEPTH_MAX
            || self.is_marked(deletion_scan.rules, &dir)
        {
            return false;
        }
        let components = [&deletion_scan.components[..], &[name.to_vec()]].concat();
        let inner = DeletionScan {
            item: deletion_scan.item,
            dir: &dir,
            stat: &stat,
            rules: &entered.filter,
            components,
        };
        let deletion_count = self.draft.deletions.len();
        let unreadable = listing.errors.into_iter().map(|unseen| unseen.name);
        let all_removable = self
            .plan_extraneous(&inner, listing.entries.into_iter().map(|listed| listed.name).chain(unreadable));
        if all_removable {
            self.draft.deletions.truncate(deletion_count);
        }
        all_removable
    }

    /// True if the directory `name` of `frame`, opened as `dir`, may be removed with its contents.
    pub(in crate::restore) fn is_dir_removable(
        &mut self,
        frame: &PlanFrame,
        dir: &DirHandle,
        name: &[u8],
    ) -> bool {
        let (Some(rules), Some(stat)) = (&frame.rules, &frame.stat) else { return false };
        let deletion_scan = DeletionScan { item: frame.item, dir, stat, rules, components: Vec::new() };
        let deletion_count = self.draft.deletions.len();
        let is_removable = self.is_removable(&deletion_scan, name);
        self.draft.deletions.truncate(deletion_count);
        is_removable
    }

    /// True if the current path is at or below a source that the backup could not reach. Restores report such
    /// sources.
    fn is_in_missing_source(&self) -> bool {
        let path = show_path(&self.full_path());
        let is_in = |source: &String| path == *source || is_below(path.as_bytes(), source.as_bytes());
        self.origin.missing_sources.iter().any(is_in)
    }

    /// Reports why something in the current directory is not deleted.
    pub(super) fn warn_not_deleted(&mut self, reason: &str) {
        self.draft.warnings.push(format!("nothing is deleted here: {reason}"));
    }

    /// Records that another file system begins at the current path.
    pub(in crate::restore) fn boundary(&mut self) -> usize {
        self.boundaries.push((self.current_path.clone(), false));
        self.boundaries.len() - 1
    }

    fn warn_of_boundary(&mut self, boundary: usize) {
        let (path, is_reported) = &mut self.boundaries[boundary];
        if !std::mem::replace(is_reported, true) {
            let path = show_path(&at_target(&self.options.target, path));
            self.draft.warnings.push(format!(
                "{path} is another file system, so nothing is deleted there; restore it by its own path \
                 to delete there too"
            ));
        }
    }
}

/// True if `inner` is on a different mount or subvolume from its parent directory `outer`.
pub(in crate::restore) fn crosses_file_system(inner: &Stat, outer: &Stat) -> bool {
    !inner.is_same_mount(outer) || inner.dev != outer.dev
}
