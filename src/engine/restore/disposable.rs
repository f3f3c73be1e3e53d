//! A disposable copy in a directory that other programs can write to as well, such as the target of a rehearsed restore.
//!
//! The files are restored into a private directory first, and then moved in and marked. So a file that somebody else has
//! saved, at whatever moment, has no mark, and one that somebody has changed no longer matches its mark. Only entries
//! that match are ever replaced or removed. No link is followed.

use std::collections::HashSet;
use std::path::{Path, PathBuf};

use crate::sys::error::SysResult;
use crate::sys::exact_path::path_of;
use crate::sys::file::atomic_write;
use crate::sys::stat::{FileKind, Stat};
use crate::sys::target::{TargetDir, TargetRoot, UnlockedEntry};

/// A hash of an entry's path and metadata. Millions of them are held in memory.
type EntryMark = [u8; 8];

/// Part of an empty file system.
const LOST_AND_FOUND: &[u8] = b"/lost+found";

/// The entries that were moved into one directory.
#[derive(Debug, Default)]
pub struct DisposableCopy {
    marks: HashSet<EntryMark>,
}

impl DisposableCopy {
    /// Reads what `save` has written. Without that file, nothing belongs to the copy.
    pub fn read(file: &Path) -> Self {
        let bytes = std::fs::read(file).unwrap_or_default();
        Self { marks: bytes.as_chunks::<{ size_of::<EntryMark>() }>().0.iter().copied().collect() }
    }

    pub fn save(&self, file: &Path) -> SysResult<()> {
        atomic_write(file, &self.marks.iter().flatten().copied().collect::<Vec<u8>>())
    }

    /// Moves the entries of `staged` into `root`, on the same file system. An entry stays in `staged` if its name is
    /// taken by something that does not belong to the copy.
    pub fn move_in(&mut self, staged: &Path, root: &Path) -> SysResult<()> {
        let (from, to) = (TargetRoot::open(staged)?, TargetRoot::open(root)?);
        if from.root().handle().stat()?.needs_unlocking() {
            from.root().make_self_writable(None)?;
        }
        self.merge(from.root(), to.root(), b"")
    }

    /// Removes the copy from `root`. Returns the first entry that belongs to somebody else, relative to `root`.
    pub fn remove(&self, root: &Path) -> SysResult<Option<PathBuf>> {
        let foreign = self.remove_entries(TargetRoot::open(root)?.root(), b"")?;
        Ok(foreign.map(|path| path_of(&path[1..])))
    }

    fn contains(&self, path: &[u8], stat: &Stat) -> bool {
        [true, false].into_iter().any(|has_ctime| self.marks.contains(&mark(path, stat, has_ctime)))
    }

    fn merge(&mut self, from: &TargetDir, to: &TargetDir, dir_path: &[u8]) -> SysResult<()> {
        for entry in from.handle().read_names()? {
            let (name, path) = (&entry.name[..], [dir_path, b"/", &entry.name].concat());
            let Some(staged) = from.stat_if_exists(name)? else { continue };
            match to.stat_if_exists(name)? {
                None => self.move_entry((from, to), name, &staged, &path)?,
                Some(found) if found.kind == FileKind::Dir && staged.kind == FileKind::Dir => {
                    if path != LOST_AND_FOUND {
                        self.add(&path, &found);
                    }
                    with_dir(from, name, &staged, |from| {
                        with_dir(to, name, &found, |to| self.merge(from, to, &path))
                    })?;
                }
                Some(found) if found.kind != FileKind::Dir && self.contains(&path, &found) => {
                    unlock(to, name, &found);
                    to.unlink(name)?;
                    self.move_entry((from, to), name, &staged, &path)?;
                }
                Some(_) => {}
            }
        }
        Ok(())
    }

    fn move_entry(
        &mut self,
        (from, to): (&TargetDir, &TargetDir),
        name: &[u8],
        staged: &Stat,
        path: &[u8],
    ) -> SysResult<()> {
        if staged.kind == FileKind::Dir {
            // Moving a directory rewrites its `..`, so it must be writable.
            return with_dir(from, name, staged, |dir| {
                self.mark_entries(dir, path)?;
                from.rename(name, to, name, false).map(|()| self.add(path, staged))
            });
        }
        unlock(from, name, staged);
        from.rename(name, to, name, false)?;
        // Renaming has changed the ctime. Size and mtime are those of the file that we moved.
        let ctime = to.stat_if_exists(name)?.map_or(staged.ctime, |moved| moved.ctime);
        self.add(path, &Stat { ctime, ..staged.clone() });
        Ok(())
    }

    fn mark_entries(&mut self, dir: &TargetDir, dir_path: &[u8]) -> SysResult<()> {
        for entry in dir.handle().read_names()? {
            let path = [dir_path, b"/", &entry.name].concat();
            let Some(stat) = dir.stat_if_exists(&entry.name)? else { continue };
            if stat.kind == FileKind::Dir {
                with_dir(dir, &entry.name, &stat, |dir| self.mark_entries(dir, &path))?;
            }
            self.add(&path, &stat);
        }
        Ok(())
    }

    /// The ctime of a hard link is left out, because moving or removing its other names changes it.
    fn add(&mut self, path: &[u8], stat: &Stat) {
        self.marks.insert(mark(path, stat, stat.nlink == 1));
    }

    fn remove_entries(&self, dir: &TargetDir, dir_path: &[u8]) -> SysResult<Option<Vec<u8>>> {
        let mut first_foreign = None;
        for entry in dir.handle().read_names()? {
            let (name, path) = (&entry.name[..], [dir_path, b"/", &entry.name].concat());
            let Some(stat) = dir.stat_if_exists(name)? else { continue };
            let foreign = if !self.contains(&path, &stat) {
                Some(path).filter(|path| path != LOST_AND_FOUND)
            } else if stat.kind == FileKind::Dir {
                match with_dir(dir, name, &stat, |dir| self.remove_entries(dir, &path))? {
                    None => {
                        unlock(dir, name, &stat);
                        dir.remove_dir(name).map(|()| None)?
                    }
                    foreign => foreign,
                }
            } else {
                unlock(dir, name, &stat);
                dir.unlink(name).map(|()| None)?
            };
            first_foreign = first_foreign.or(foreign);
        }
        Ok(first_foreign)
    }
}

/// A directory is marked by its path alone, because its times change with its entries.
fn mark(path: &[u8], stat: &Stat, has_ctime: bool) -> EntryMark {
    let mut hasher = blake3::Hasher::new();
    hasher.update(path).update(&[0, stat.kind as u8]);
    if stat.kind != FileKind::Dir {
        hasher.update(&stat.size.to_le_bytes());
        for time in std::iter::once(stat.mtime).chain(has_ctime.then_some(stat.ctime)) {
            hasher.update(&time.seconds.to_le_bytes()).update(&time.nanos.to_le_bytes());
        }
    }
    let mut mark = EntryMark::default();
    hasher.finalize_xof().fill(&mut mark);
    mark
}

/// Opens the directory `name` for `work`, and makes it writable meanwhile.
fn with_dir<T>(
    parent: &TargetDir,
    name: &[u8],
    stat: &Stat,
    work: impl FnOnce(&TargetDir) -> SysResult<T>,
) -> SysResult<T> {
    let unlocked = stat.needs_unlocking().then(|| parent.make_writable(name, None)).transpose()?;
    let result = parent.open_dir(name).and_then(|dir| work(&dir));
    unlocked.map_or(Ok(()), UnlockedEntry::restore_permissions).and(result)
}

/// Clears an immutable or append-only flag. If that fails, so does the next call on `name`, and says why.
fn unlock(dir: &TargetDir, name: &[u8], stat: &Stat) {
    if stat.is_locked() {
        dir.clear_locking_flags(name);
    }
}
