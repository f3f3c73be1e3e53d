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
const IDENTICAL_MIN: usize = 10;

/// A file whose contents are no longer at its path.
struct RemovedFile {
    contents: u64,
    bytes: u64,
    change: FileChange,
    texture: ContentClass,
    /// True if its owner kept it encrypted.
    was_encrypted: bool,
    location: FileContext,
}

/// A file at a new path.
struct AddedFile {
    contents: u64,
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
    present: HashSet<u64>,
    /// The files in the previous backup, by area.
    before: HashMap<u32, FileTally>,
    /// The folder of one file that was encrypted or overwritten.
    pub example: Option<Vec<u8>>,
    /// The size of the files that are new, or whose change can be classified from their first and last bytes.
    pub classified_bytes: u64,
    /// Describes the dump or database file that has lost most of its contents.
    pub shrunk: Option<String>,
}

impl<'a> BackupDiff<'a> {
    pub(crate) fn of(snapshot: &Snapshot, caches: FilesCachePair<'a>) -> Self {
        let set = |paths: Vec<PathBuf>| paths.iter().map(|path| bytes_of(path).to_vec()).collect();
        let (sources, missing) = (set(snapshot.source_paths()), set(snapshot.missing_paths()));
        let (links, departed, arrived, present, before) = Default::default();
        let areas = HashMap::from([(b"/".to_vec(), 0)]);
        let mut own = Self {
            caches,
            sources,
            missing,
            areas,
            links,
            removed: departed,
            added: arrived,
            present,
            before,
            example: None,
            classified_bytes: 0,
            shrunk: None,
        };
        let (mut folders, mut count) = (vec![Self::root()], 0);
        while let Some((path, location)) = folders.pop() {
            count += 1;
            own.compare_folder(&path, location, count, &mut folders);
        }
        own
    }

    fn root() -> (Vec<u8>, FileContext) {
        (b"/".to_vec(), FileContext { area: 0, common_ancestor: 0, importance: Importance::UserData })
    }

    /// The path and context of the directory `name` in `parent`. A source does not inherit its importance from its
    /// ancestors.
    fn enter(&mut self, parent: &[u8], name: &[u8], above: FileContext) -> (Vec<u8>, FileContext) {
        let path = join(parent, name);
        let importance = above.importance.of_folder(name);
        let matters =
            importance == Importance::UserData && (is_area(parent, name) || self.links.contains(&path));
        if !matters && !self.sources.contains(&path) {
            return (path, FileContext { importance, ..above });
        }
        let next = self.areas.len() as u32;
        let area = *self.areas.entry(path.clone()).or_insert(next);
        let is_of_system = ["/boot", "/usr", "/var/log"].iter().any(|known| known.as_bytes() == path);
        (
            path,
            FileContext {
                area,
                importance: if is_of_system { Importance::Replaceable } else { Importance::UserData },
                ..above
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
        let left_out = new.as_ref().and_then(|new| decode_directory(new.left_out).ok()).unwrap_or_default().1;
        let [olds, news] =
            [&old, &new].map(|record| record.as_ref().map(DirRecord::entries).unwrap_or_default());
        if location.importance == Importance::UserData && self.shrunk.is_none() {
            self.shrunk = dumps::shrunk_in(path, olds, news);
        }
        let mut unmatched = olds;
        let added = news.filter(move |is| unmatched.seek(is.name).is_none());
        let archives = added
            .clone()
            .filter(|is| is_archive(is.name) && is.key.content_class != ContentClass::HighEntropy);
        let archives: Vec<&[u8]> = archives.map(|is| is.name).collect();
        let (mut rest, mut deleted) = (news, HashMap::new());
        for was in olds {
            match rest.seek(was.name) {
                Some(is) if is.stored == was.stored => {}
                None if left_out.covers(was.name) => {}
                is if was.key.is(FileKind::Dir) => {
                    self.links
                        .extend(is.filter(|is| is.key.is(FileKind::Symlink)).map(|_| join(path, was.name)));
                    let has_it =
                        |archive: &&[u8]| archive.windows(was.name.len()).any(|part| part == was.name);
                    let is_packed = is.is_none() && archives.iter().any(has_it);
                    let importance = if is_packed {
                        location.importance.min(Importance::Replaceable)
                    } else {
                        location.importance
                    };
                    folders.push(self.enter(path, was.name, FileContext { importance, ..location }));
                }
                Some(is) => self.record_removed(path, &was, Some(&is), location),
                None => drop(deleted.insert(was.name, was)),
            }
        }
        for is in added {
            let mut stems =
                (1..is.name.len()).rev().filter(|at| is.name[*at] == b'.').map(|at| &is.name[..at]);
            if is.key.is(FileKind::Dir) {
                folders.push(self.enter(path, is.name, location));
            } else if let Some(was) = stems.find_map(|stem| deleted.remove(stem)) {
                self.record_removed(path, &was, Some(&is), location);
            } else if let Some((contents, _)) =
                contents_of(&is).filter(|(contents, _)| self.present.insert(*contents))
            {
                let is_high_entropy =
                    is.key.content_class == ContentClass::HighEntropy && !is_document(is.name);
                self.classified_bytes += is.key.size();
                self.added.push(AddedFile { contents, bytes: is.key.size(), is_high_entropy, location });
            }
        }
        deleted.values().for_each(|was| self.record_removed(path, was, None, location));
    }

    /// Records that the file `was` has been deleted, or replaced by `is` under the same name or with a suffix.
    fn record_removed(
        &mut self,
        folder: &[u8],
        was: &EntryRecord<'_>,
        is: Option<&EntryRecord<'_>>,
        location: FileContext,
    ) {
        let successor = is.and_then(|is| Some((is, contents_of(is)?)));
        let Some((contents, time)) = contents_of(was) else { return };
        let fate = match successor {
            None => FileChange::Deleted,
            Some((_, (new, _))) if new == contents => return,
            Some((is, (new, new_time))) => {
                self.present.insert(new);
                let is_opaque = matches!(
                    is.key.content_class,
                    ContentClass::Unknown | ContentClass::Blank | ContentClass::Binary
                );
                if !is_opaque || is_document(is.name) || location.importance < Importance::UserData {
                    self.classified_bytes += is.key.size();
                }
                let is_hidden = (was.key.size(), time) == (is.key.size(), new_time);
                FileChange::of_replaced(was, is, is_hidden).unwrap_or(FileChange::Edited(new))
            }
        };
        let (bytes, location) =
            (was.key.size(), FileContext { importance: location.importance.of_file(was.name), ..location });
        if location.importance > Importance::Cache
            && bytes > 0
            && was.key.content_class != ContentClass::Blank
        {
            if fate == FileChange::Encrypted
                || fate == FileChange::Overwritten && location.importance == Importance::UserData
            {
                self.example.get_or_insert_with(|| folder.to_vec());
            }
            self.removed.push(RemovedFile {
                contents,
                bytes,
                change: fate,
                texture: was.key.content_class,
                was_encrypted: is_normally_encrypted(was),
                location,
            });
        }
    }

    /// Counts the files of the previous backup. This takes a full pass over its files cache.
    pub(crate) fn count_before(&mut self) {
        let (cache, mut folders): (&FilesCache, _) = (self.caches.0, vec![Self::root()]);
        while let Some((path, location)) = folders.pop() {
            for entry in cache.directory(&path).iter().flat_map(DirRecord::entries) {
                if entry.key.is(FileKind::Dir) {
                    folders.push(self.enter(&path, entry.name, location));
                } else if entry.key.is(FileKind::File)
                    && location.importance.of_file(entry.name) == Importance::UserData
                {
                    self.before.entry(location.area).or_default().add(entry.key.size());
                }
            }
        }
    }

    /// Looks for the deleted contents among the files that have not changed. This decodes the whole files cache.
    pub(crate) fn find_duplicates(&mut self) {
        let deleted = self.removed.iter().filter(|one| one.change == FileChange::Deleted);
        let (sought, mut folders): (HashSet<u64>, _) =
            (deleted.map(|one| one.contents).collect(), vec![b"/".to_vec()]);
        while let Some(path) = folders.pop() {
            let stored = self.caches.1.read(&path);
            for entry in stored.as_deref().and_then(DirRecord::decode).iter().flat_map(DirRecord::entries) {
                folders.extend(entry.key.is(FileKind::Dir).then(|| join(&path, entry.name)));
                self.present.extend(
                    contents_of(&entry).map(|(contents, _)| contents).filter(|it| sought.contains(it)),
                );
            }
        }
    }

    /// All areas. Each includes the counts of the areas nested in it, and precedes them. The first is the whole backup.
    pub(crate) fn areas(&self) -> Vec<AreaChanges> {
        let apart = self.areas_without_children();
        let mut areas = apart.clone();
        for inner in &apart {
            for number in
                path_of(&inner.path[..]).ancestors().skip(1).filter_map(|path| self.areas.get(bytes_of(path)))
            {
                areas[*number as usize].include(inner);
            }
        }
        areas
    }

    fn areas_without_children(&self) -> Vec<AreaChanges> {
        let mut areas = vec![AreaChanges::default(); self.areas.len()];
        for (path, number) in &self.areas {
            let before = self.before.get(number).copied().unwrap_or_default();
            areas[*number as usize] = AreaChanges {
                path: path.clone(),
                is_link: self.links.contains(path),
                before,
                ..AreaChanges::default()
            };
        }
        let known: HashSet<u64> = self.removed.iter().map(|one| one.contents).collect();
        let gone = || self.removed.iter().filter(|one| !self.present.contains(&one.contents));
        // By common ancestor: how many more files have high entropy than before, and how many other files are new.
        let mut news: HashMap<u32, (i64, i64)> = HashMap::new();
        for one in self
            .added
            .iter()
            .filter(|one| !known.contains(&one.contents) && one.location.importance > Importance::Cache)
        {
            let (high_entropy, others) = news.entry(one.location.common_ancestor).or_default();
            *(if one.is_high_entropy { high_entropy } else { others }) += 1;
            if one.location.importance == Importance::UserData {
                areas[one.location.area as usize].added.add(one.bytes);
            }
        }
        let (mut edits, mut identical) = (HashSet::new(), HashMap::<u64, usize>::new());
        for one in gone() {
            match one.change {
                FileChange::Deleted if one.was_encrypted => {
                    news.entry(one.location.common_ancestor).or_default().0 -= 1
                }
                FileChange::Edited(new) if edits.insert(one.contents) => {
                    *identical.entry(new).or_default() += 1
                }
                _ => {}
            }
        }
        news.retain(|_, (high_entropy, others)| high_entropy > others);
        for one in gone() {
            let area = &mut areas[one.location.area as usize];
            let high_entropy = news
                .get_mut(&one.location.common_ancestor)
                .filter(|(high_entropy, _)| *high_entropy > 0 && !one.was_encrypted);
            match (one.change, high_entropy) {
                (FileChange::Encrypted, _) => area.encrypted.add(one.bytes),
                (FileChange::Deleted, Some((high_entropy, _))) => {
                    *high_entropy -= 1;
                    area.encrypted.add(one.bytes);
                }
                _ if one.location.importance < Importance::UserData => {}
                (FileChange::Deleted, None) => {
                    area.deleted.add(one.bytes);
                    area.deleted_high_entropy += u64::from(one.texture == ContentClass::HighEntropy);
                }
                (FileChange::Edited(new), _)
                    if identical.get(&new).is_none_or(|count| *count < IDENTICAL_MIN) => {}
                (FileChange::Edited(_) | FileChange::Overwritten, _) => area.overwritten.add(one.bytes),
            }
        }
        areas
    }
}

/// A hash of the chunk ids of a regular file, and its modification time.
fn contents_of(record: &EntryRecord<'_>) -> Option<(u64, Timestamp)> {
    let entry = record.key.is(FileKind::File).then(|| decode_entry(record.stored, 1))?.ok()?;
    Some((BuildHasherDefault::<DefaultHasher>::default().hash_one(&entry.chunks.ids), entry.mtime))
}
