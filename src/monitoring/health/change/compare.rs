//! Finds which contents of the previous backup are gone, and what has taken their place.
//!
//! It compares two files caches, so it needs neither the store nor a key with read access. Directories with the same
//! tree are skipped. Contents are identified by their chunk ids: a file that was renamed, moved or given another owner
//! is not gone.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::path::PathBuf;

use engine::backup::prepare::FilesCachePair;
use engine::base::time::Timestamp;
use engine::repo::snapshot::Snapshot;
use engine::repo::tree::{decode_directory, decode_entry};
use engine::sources::content_class::ContentClass;
use engine::sources::files_cache::{DirRecord, EntryRecord, FilesCache};
use engine::sources::list::join;
use engine::sys::exact_path::{bytes_of, path_of};
use engine::sys::stat::FileKind;

use crate::health::change::area::{AreaChanges, FileTally};
use crate::health::change::classify::{FileChange, is_normally_encrypted};
use crate::health::change::dumps;
use crate::health::change::names::{Importance, is_archive, is_area, is_document};

/// If this many different files get identical contents, they count as overwritten rather than edited.
const IDENTICAL_FILES_MIN: usize = 10;

/// A file whose contents are no longer at its path.
struct RemovedFile {
    content_hash: u64,
    bytes: u64,
    change: FileChange,
    content_class: ContentClass,
    /// True if its owner kept it encrypted.
    was_encrypted: bool,
    location: FileContext,
}

/// A file at a new path.
struct AddedFile {
    content_hash: u64,
    bytes: u64,
    is_high_entropy: bool,
    location: FileContext,
}

#[derive(Clone, Copy)]
struct FileContext {
    /// Its index in `BackupDiff::areas`.
    area: u32,
    /// The number of the nearest ancestor directory that exists in both backups, since an attacker may rename files and
    /// directories.
    common_ancestor: u32,
    importance: Importance,
}

pub(crate) struct BackupDiff<'a> {
    caches: FilesCachePair<'a>,
    sources: BTreeSet<Vec<u8>>,
    /// Disks and sources that the backup itself reports.
    missing: BTreeSet<Vec<u8>>,
    /// Area indexes by path, in order of discovery.
    areas: HashMap<Vec<u8>, u32>,
    /// Directories that have become symlinks.
    links: HashSet<Vec<u8>>,
    removed: Vec<RemovedFile>,
    added: Vec<AddedFile>,
    /// Contents that the new backup is known to have.
    present_hashes: HashSet<u64>,
    /// The files in the previous backup, by area.
    previous_tallies: HashMap<u32, FileTally>,
    /// The folder of one file that was encrypted or overwritten.
    pub example_dir: Option<Vec<u8>>,
    /// The size of the files that are new, or whose change can be classified from their first and last bytes.
    pub classified_bytes: u64,
    /// Describes the dump or database file that has lost most of its contents.
    pub shrinkage: Option<String>,
}

impl<'a> BackupDiff<'a> {
    pub(crate) fn of(snapshot: &Snapshot, caches: FilesCachePair<'a>) -> Self {
        let set = |paths: Vec<PathBuf>| paths.iter().map(|path| bytes_of(path).to_vec()).collect();
        let (sources, missing) = (set(snapshot.source_paths()), set(snapshot.missing_paths()));
        let (links, removed_files, added_files, present_hashes, previous_tallies) = Default::default();
        let areas = HashMap::from([(b"/".to_vec(), 0)]);
        let mut diff = Self {
            caches,
            sources,
            missing,
            areas,
            links,
            removed: removed_files,
            added: added_files,
            present_hashes,
            previous_tallies,
            example_dir: None,
            classified_bytes: 0,
            shrinkage: None,
        };
        let (mut folders, mut count) = (vec![Self::root()], 0);
        while let Some((path, location)) = folders.pop() {
            count += 1;
            diff.compare_folder(&path, location, count, &mut folders);
        }
        diff
    }

    fn root() -> (Vec<u8>, FileContext) {
        (b"/".to_vec(), FileContext { area: 0, common_ancestor: 0, importance: Importance::UserData })
    }

    /// The path and context of the directory `name` in `parent`. A source does not inherit its importance from its
    /// ancestors.
    fn enter(&mut self, parent: &[u8], name: &[u8], parent_context: FileContext) -> (Vec<u8>, FileContext) {
        let path = join(parent, name);
        let importance = parent_context.importance.of_folder(name);
        let is_separate_area =
            importance == Importance::UserData && (is_area(parent, name) || self.links.contains(&path));
        if !is_separate_area && !self.sources.contains(&path) {
            return (path, FileContext { importance, ..parent_context });
        }
        let next = self.areas.len() as u32;
        let area = *self.areas.entry(path.clone()).or_insert(next);
        let is_system_dir = ["/boot", "/usr", "/var/log"].iter().any(|known| known.as_bytes() == path);
        (
            path,
            FileContext {
                area,
                importance: if is_system_dir { Importance::Replaceable } else { Importance::UserData },
                ..parent_context
            },
        )
    }

    fn compare_folder(
        &mut self,
        path: &[u8],
        mut location: FileContext,
        number: u32,
        folders: &mut Vec<(Vec<u8>, FileContext)>,
    ) {
        let cache: &FilesCache = self.caches.0;
        let (old, stored) = (cache.directory(path), self.caches.1.read(path));
        let new = stored.as_deref().and_then(DirRecord::decode);
        // A missing root means that the new files cache could not be written.
        if self.missing.contains(path) || path == b"/" && new.is_none() {
            return;
        }
        if let Some((old, new)) = old.as_ref().zip(new.as_ref()) {
            if old.chunks == new.chunks {
                return;
            }
            location.common_ancestor = number;
        }
        let excluded =
            new.as_ref().and_then(|new| decode_directory(new.omitted_line).ok()).unwrap_or_default().1;
        let [old_entries, new_entries] =
            [&old, &new].map(|record| record.as_ref().map(DirRecord::entries).unwrap_or_default());
        if location.importance == Importance::UserData && self.shrinkage.is_none() {
            self.shrinkage = dumps::describe_shrunk_file(path, old_entries, new_entries);
        }
        let mut unmatched = old_entries;
        let added = new_entries.filter(move |is| unmatched.seek(is.name).is_none());
        let archives = added
            .clone()
            .filter(|is| is_archive(is.name) && is.key.content_class != ContentClass::HighEntropy);
        let archives: Vec<&[u8]> = archives.map(|is| is.name).collect();
        let (mut remaining_new, mut deleted) = (new_entries, HashMap::new());
        for old_entry in old_entries {
            match remaining_new.seek(old_entry.name) {
                Some(is) if is.stored_line == old_entry.stored_line => {}
                None if excluded.covers(old_entry.name) => {}
                is if old_entry.key.is_kind(FileKind::Dir) => {
                    self.links.extend(
                        is.filter(|is| is.key.is_kind(FileKind::Symlink)).map(|_| join(path, old_entry.name)),
                    );
                    let contains_name = |archive: &&[u8]| {
                        archive.windows(old_entry.name.len()).any(|part| part == old_entry.name)
                    };
                    let is_packed = is.is_none() && archives.iter().any(contains_name);
                    let importance = if is_packed {
                        location.importance.min(Importance::Replaceable)
                    } else {
                        location.importance
                    };
                    folders.push(self.enter(path, old_entry.name, FileContext { importance, ..location }));
                }
                Some(is) => self.record_removed(path, &old_entry, Some(&is), location),
                None => drop(deleted.insert(old_entry.name, old_entry)),
            }
        }
        for new_entry in added {
            let mut stems = (1..new_entry.name.len())
                .rev()
                .filter(|at| new_entry.name[*at] == b'.')
                .map(|at| &new_entry.name[..at]);
            if new_entry.key.is_kind(FileKind::Dir) {
                folders.push(self.enter(path, new_entry.name, location));
            } else if let Some(was) = stems.find_map(|stem| deleted.remove(stem)) {
                self.record_removed(path, &was, Some(&new_entry), location);
            } else if let Some((contents, _)) = content_hash_and_mtime(&new_entry)
                .filter(|(contents, _)| self.present_hashes.insert(*contents))
            {
                let is_high_entropy =
                    new_entry.key.content_class == ContentClass::HighEntropy && !is_document(new_entry.name);
                self.classified_bytes += new_entry.key.size();
                self.added.push(AddedFile {
                    content_hash: contents,
                    bytes: new_entry.key.size(),
                    is_high_entropy,
                    location,
                });
            }
        }
        deleted.values().for_each(|was| self.record_removed(path, was, None, location));
    }

    /// Records that the file `old_entry` has been deleted, or replaced by `is` under the same name or with a suffix.
    fn record_removed(
        &mut self,
        folder: &[u8],
        old_entry: &EntryRecord<'_>,
        new_entry: Option<&EntryRecord<'_>>,
        location: FileContext,
    ) {
        let successor = new_entry.and_then(|is| Some((is, content_hash_and_mtime(is)?)));
        let Some((contents, time)) = content_hash_and_mtime(old_entry) else { return };
        let file_change = match successor {
            None => FileChange::Deleted,
            Some((_, (new, _))) if new == contents => return,
            Some((is, (new, new_time))) => {
                self.present_hashes.insert(new);
                let is_opaque = matches!(
                    is.key.content_class,
                    ContentClass::Unknown | ContentClass::Blank | ContentClass::Binary
                );
                if !is_opaque || is_document(is.name) || location.importance < Importance::UserData {
                    self.classified_bytes += is.key.size();
                }
                let is_disguised = (old_entry.key.size(), time) == (is.key.size(), new_time);
                FileChange::of_replaced(old_entry, is, is_disguised).unwrap_or(FileChange::Edited(new))
            }
        };
        let (bytes, location) = (
            old_entry.key.size(),
            FileContext { importance: location.importance.of_file(old_entry.name), ..location },
        );
        if location.importance > Importance::Cache
            && bytes > 0
            && old_entry.key.content_class != ContentClass::Blank
        {
            if file_change == FileChange::Encrypted
                || file_change == FileChange::Overwritten && location.importance == Importance::UserData
            {
                self.example_dir.get_or_insert_with(|| folder.to_vec());
            }
            self.removed.push(RemovedFile {
                content_hash: contents,
                bytes,
                change: file_change,
                content_class: old_entry.key.content_class,
                was_encrypted: is_normally_encrypted(old_entry),
                location,
            });
        }
    }

    /// Counts the files of the previous backup. This takes a full pass over its files cache.
    pub(crate) fn count_previous_files(&mut self) {
        let (cache, mut folders): (&FilesCache, _) = (self.caches.0, vec![Self::root()]);
        while let Some((path, location)) = folders.pop() {
            for entry in cache.directory(&path).iter().flat_map(DirRecord::entries) {
                if entry.key.is_kind(FileKind::Dir) {
                    folders.push(self.enter(&path, entry.name, location));
                } else if entry.key.is_kind(FileKind::File)
                    && location.importance.of_file(entry.name) == Importance::UserData
                {
                    self.previous_tallies.entry(location.area).or_default().add(entry.key.size());
                }
            }
        }
    }

    /// Looks for the deleted contents among the files that have not changed. This decodes the whole files cache.
    pub(crate) fn find_duplicates(&mut self) {
        let deleted = self.removed.iter().filter(|one| one.change == FileChange::Deleted);
        let (deleted_hashes, mut folders): (HashSet<u64>, _) =
            (deleted.map(|one| one.content_hash).collect(), vec![b"/".to_vec()]);
        while let Some(path) = folders.pop() {
            let stored = self.caches.1.read(&path);
            for entry in stored.as_deref().and_then(DirRecord::decode).iter().flat_map(DirRecord::entries) {
                folders.extend(entry.key.is_kind(FileKind::Dir).then(|| join(&path, entry.name)));
                self.present_hashes.extend(
                    content_hash_and_mtime(&entry)
                        .map(|(contents, _)| contents)
                        .filter(|it| deleted_hashes.contains(it)),
                );
            }
        }
    }

    /// All areas. Each includes the counts of the areas nested in it, and precedes them. The first is the whole backup.
    pub(crate) fn areas(&self) -> Vec<AreaChanges> {
        let flat_areas = self.areas_without_children();
        let mut areas = flat_areas.clone();
        for inner in &flat_areas {
            for number in
                path_of(&inner.path[..]).ancestors().skip(1).filter_map(|path| self.areas.get(bytes_of(path)))
            {
                areas[*number as usize].add_nested(inner);
            }
        }
        areas
    }

    fn areas_without_children(&self) -> Vec<AreaChanges> {
        let mut areas = vec![AreaChanges::default(); self.areas.len()];
        for (path, number) in &self.areas {
            let before = self.previous_tallies.get(number).copied().unwrap_or_default();
            areas[*number as usize] = AreaChanges {
                path: path.clone(),
                is_link: self.links.contains(path),
                previous: before,
                ..AreaChanges::default()
            };
        }
        let removed_hashes: HashSet<u64> = self.removed.iter().map(|one| one.content_hash).collect();
        let lost_files =
            || self.removed.iter().filter(|one| !self.present_hashes.contains(&one.content_hash));
        // By common ancestor: how many more files have high entropy than before, and how many other files are new.
        let mut new_file_counts: HashMap<u32, (i64, i64)> = HashMap::new();
        for file in self.added.iter().filter(|one| {
            !removed_hashes.contains(&one.content_hash) && one.location.importance > Importance::Cache
        }) {
            let (high_entropy, others) = new_file_counts.entry(file.location.common_ancestor).or_default();
            *(if file.is_high_entropy { high_entropy } else { others }) += 1;
            if file.location.importance == Importance::UserData {
                areas[file.location.area as usize].added.add(file.bytes);
            }
        }
        let (mut edits, mut identical) = (HashSet::new(), HashMap::<u64, usize>::new());
        for file in lost_files() {
            match file.change {
                FileChange::Deleted if file.was_encrypted => {
                    new_file_counts.entry(file.location.common_ancestor).or_default().0 -= 1
                }
                FileChange::Edited(new) if edits.insert(file.content_hash) => {
                    *identical.entry(new).or_default() += 1
                }
                _ => {}
            }
        }
        new_file_counts.retain(|_, (high_entropy, others)| high_entropy > others);
        for file in lost_files() {
            let area = &mut areas[file.location.area as usize];
            let high_entropy = new_file_counts
                .get_mut(&file.location.common_ancestor)
                .filter(|(high_entropy, _)| *high_entropy > 0 && !file.was_encrypted);
            match (file.change, high_entropy) {
                (FileChange::Encrypted, _) => area.encrypted.add(file.bytes),
                (FileChange::Deleted, Some((high_entropy, _))) => {
                    *high_entropy -= 1;
                    area.encrypted.add(file.bytes);
                }
                _ if file.location.importance < Importance::UserData => {}
                (FileChange::Deleted, None) => {
                    area.deleted.add(file.bytes);
                    area.deleted_high_entropy += u64::from(file.content_class == ContentClass::HighEntropy);
                }
                (FileChange::Edited(new), _)
                    if identical.get(&new).is_none_or(|count| *count < IDENTICAL_FILES_MIN) => {}
                (FileChange::Edited(_) | FileChange::Overwritten, _) => area.overwritten.add(file.bytes),
            }
        }
        areas
    }
}

/// A hash of the chunk ids of a regular file, and its modification time.
fn content_hash_and_mtime(record: &EntryRecord<'_>) -> Option<(u64, Timestamp)> {
    let entry = record.key.is_kind(FileKind::File).then(|| decode_entry(record.stored_line, 1))?.ok()?;
    Some((BuildHasherDefault::<DefaultHasher>::default().hash_one(&entry.chunks.ids), entry.mtime))
}
