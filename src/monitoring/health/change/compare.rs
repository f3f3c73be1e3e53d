//! Finds which contents of the previous backup are gone, and what has taken their place.
//!
//! It compares two files caches, so it needs neither the store nor a key with read access. Directories with the same
//! tree are skipped. Contents are identified by their chunk ids: a file that was renamed, moved or given another owner
//! is not gone.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::path::PathBuf;

use engine::backup::prepare::Catalogues;
use engine::base::time::Timestamp;
use engine::repo::snapshot::Snapshot;
use engine::repo::tree::{decode_directory, decode_entry};
use engine::sources::catalogue::{Catalogue, DirRecord, EntryRecord};
use engine::sources::list::join;
use engine::sources::texture::Texture;
use engine::sys::exact_path::{bytes_of, path_of};
use engine::sys::stat::FileKind;

use crate::health::change::area::{Amount, Area};
use crate::health::change::dumps;
use crate::health::change::fate::{Fate, is_noise_by_nature};
use crate::health::change::names::{Worth, is_archive, is_area, is_document};

/// If this many different files get identical contents, they count as overwritten rather than edited.
const ALIKE_MIN: usize = 10;

/// A file whose contents are no longer at its path.
struct Departed {
    contents: u64,
    bytes: u64,
    fate: Fate,
    texture: Texture,
    /// True if its owner kept it encrypted.
    was_noise: bool,
    place: Place,
}

/// A file at a new path.
struct Arrived {
    contents: u64,
    bytes: u64,
    is_noise: bool,
    place: Place,
}

#[derive(Clone, Copy)]
struct Place {
    /// Its index in `Comparison::areas`.
    area: u32,
    /// The number of the nearest ancestor directory that exists in both backups, since an attacker may rename files and
    /// directories.
    neighbourhood: u32,
    worth: Worth,
}

pub struct Comparison<'a> {
    catalogues: Catalogues<'a>,
    sources: BTreeSet<Vec<u8>>,
    /// Disks and sources that the backup itself reports.
    missing: BTreeSet<Vec<u8>>,
    /// Area indexes by path, in order of discovery.
    areas: HashMap<Vec<u8>, u32>,
    /// Directories that have become symlinks.
    links: HashSet<Vec<u8>>,
    departed: Vec<Departed>,
    arrived: Vec<Arrived>,
    /// Contents that the new backup is known to have.
    present: HashSet<u64>,
    /// The files in the previous backup, by area.
    before: HashMap<u32, Amount>,
    /// The folder of one file that was encrypted or overwritten.
    pub example: Option<Vec<u8>>,
    /// The size of the files that are new, or whose change can be classified from their first and last bytes.
    pub understood_bytes: u64,
    /// Says which dump or database file has lost most of its contents.
    pub shrunk: Option<String>,
}

impl<'a> Comparison<'a> {
    pub fn of(snapshot: &Snapshot, catalogues: Catalogues<'a>) -> Self {
        let set = |paths: Vec<PathBuf>| paths.iter().map(|path| bytes_of(path).to_vec()).collect();
        let (sources, missing) = (set(snapshot.source_paths()), set(snapshot.missing_paths()));
        let (links, departed, arrived, present, before) = Default::default();
        let areas = HashMap::from([(b"/".to_vec(), 0)]);
        let mut own = Self {
            catalogues,
            sources,
            missing,
            areas,
            links,
            departed,
            arrived,
            present,
            before,
            example: None,
            understood_bytes: 0,
            shrunk: None,
        };
        let (mut folders, mut count) = (vec![Self::top()], 0);
        while let Some((path, place)) = folders.pop() {
            count += 1;
            own.compare_folder(&path, place, count, &mut folders);
        }
        own
    }

    fn top() -> (Vec<u8>, Place) {
        (b"/".to_vec(), Place { area: 0, neighbourhood: 0, worth: Worth::Own })
    }

    /// The path and context of the directory `name` in `parent`. A source does not inherit its importance from its
    /// ancestors.
    fn enter(&mut self, parent: &[u8], name: &[u8], above: Place) -> (Vec<u8>, Place) {
        let path = join(parent, name);
        let worth = above.worth.of_folder(name);
        let matters = worth == Worth::Own && (is_area(parent, name) || self.links.contains(&path));
        if !matters && !self.sources.contains(&path) {
            return (path, Place { worth, ..above });
        }
        let next = self.areas.len() as u32;
        let area = *self.areas.entry(path.clone()).or_insert(next);
        let is_of_system = ["/boot", "/usr", "/var/log"].iter().any(|known| known.as_bytes() == path);
        (path, Place { area, worth: if is_of_system { Worth::Replaceable } else { Worth::Own }, ..above })
    }

    fn compare_folder(
        &mut self,
        path: &[u8],
        mut place: Place,
        number: u32,
        folders: &mut Vec<(Vec<u8>, Place)>,
    ) {
        let catalogue: &Catalogue = self.catalogues.0;
        let (old, stored) = (catalogue.directory(path), self.catalogues.1.read(path));
        let new = stored.as_deref().and_then(DirRecord::decode);
        // A missing root means that the new files cache could not be written.
        if self.missing.contains(path) || path == b"/" && new.is_none() {
            return;
        }
        if let Some((old, new)) = old.as_ref().zip(new.as_ref()) {
            if old.chunks == new.chunks {
                return;
            }
            place.neighbourhood = number;
        }
        let left_out = new.as_ref().and_then(|new| decode_directory(new.left_out).ok()).unwrap_or_default().1;
        let [olds, news] =
            [&old, &new].map(|record| record.as_ref().map(DirRecord::entries).unwrap_or_default());
        if place.worth == Worth::Own && self.shrunk.is_none() {
            self.shrunk = dumps::shrunk_in(path, olds, news);
        }
        let mut unmet = olds;
        let added = news.filter(move |is| unmet.seek(is.name).is_none());
        let archives = added.clone().filter(|is| is_archive(is.name) && is.key.texture != Texture::Noise);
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
                    let worth = if is_packed { place.worth.min(Worth::Replaceable) } else { place.worth };
                    folders.push(self.enter(path, was.name, Place { worth, ..place }));
                }
                Some(is) => self.depart(path, &was, Some(&is), place),
                None => drop(deleted.insert(was.name, was)),
            }
        }
        for is in added {
            let mut stems =
                (1..is.name.len()).rev().filter(|at| is.name[*at] == b'.').map(|at| &is.name[..at]);
            if is.key.is(FileKind::Dir) {
                folders.push(self.enter(path, is.name, place));
            } else if let Some(was) = stems.find_map(|stem| deleted.remove(stem)) {
                self.depart(path, &was, Some(&is), place);
            } else if let Some((contents, _)) =
                contents_of(&is).filter(|(contents, _)| self.present.insert(*contents))
            {
                let is_noise = is.key.texture == Texture::Noise && !is_document(is.name);
                self.understood_bytes += is.key.size();
                self.arrived.push(Arrived { contents, bytes: is.key.size(), is_noise, place });
            }
        }
        deleted.values().for_each(|was| self.depart(path, was, None, place));
    }

    /// Records that the file `was` has been deleted, or replaced by `is` under the same name or with a suffix.
    fn depart(&mut self, folder: &[u8], was: &EntryRecord<'_>, is: Option<&EntryRecord<'_>>, place: Place) {
        let successor = is.and_then(|is| Some((is, contents_of(is)?)));
        let Some((contents, time)) = contents_of(was) else { return };
        let fate = match successor {
            None => Fate::Deleted,
            Some((_, (new, _))) if new == contents => return,
            Some((is, (new, new_time))) => {
                self.present.insert(new);
                let is_opaque = matches!(is.key.texture, Texture::Unknown | Texture::Blank | Texture::Binary);
                if !is_opaque || is_document(is.name) || place.worth < Worth::Own {
                    self.understood_bytes += is.key.size();
                }
                let is_hidden = (was.key.size(), time) == (is.key.size(), new_time);
                Fate::of_replaced(was, is, is_hidden).unwrap_or(Fate::Edited(new))
            }
        };
        let (bytes, place) = (was.key.size(), Place { worth: place.worth.of_file(was.name), ..place });
        if place.worth > Worth::Cache && bytes > 0 && was.key.texture != Texture::Blank {
            if fate == Fate::Encrypted || fate == Fate::Overwritten && place.worth == Worth::Own {
                self.example.get_or_insert_with(|| folder.to_vec());
            }
            self.departed.push(Departed {
                contents,
                bytes,
                fate,
                texture: was.key.texture,
                was_noise: is_noise_by_nature(was),
                place,
            });
        }
    }

    /// Counts the files of the previous backup. This takes a full pass over its files cache.
    pub fn count_before(&mut self) {
        let (catalogue, mut folders): (&Catalogue, _) = (self.catalogues.0, vec![Self::top()]);
        while let Some((path, place)) = folders.pop() {
            for entry in catalogue.directory(&path).iter().flat_map(DirRecord::entries) {
                if entry.key.is(FileKind::Dir) {
                    folders.push(self.enter(&path, entry.name, place));
                } else if entry.key.is(FileKind::File) && place.worth.of_file(entry.name) == Worth::Own {
                    self.before.entry(place.area).or_default().add(entry.key.size());
                }
            }
        }
    }

    /// Looks for the deleted contents among the files that have not changed. This decodes the whole files cache.
    pub fn find_duplicates(&mut self) {
        let deleted = self.departed.iter().filter(|one| one.fate == Fate::Deleted);
        let (sought, mut folders): (HashSet<u64>, _) =
            (deleted.map(|one| one.contents).collect(), vec![b"/".to_vec()]);
        while let Some(path) = folders.pop() {
            let stored = self.catalogues.1.read(&path);
            for entry in stored.as_deref().and_then(DirRecord::decode).iter().flat_map(DirRecord::entries) {
                folders.extend(entry.key.is(FileKind::Dir).then(|| join(&path, entry.name)));
                self.present.extend(
                    contents_of(&entry).map(|(contents, _)| contents).filter(|it| sought.contains(it)),
                );
            }
        }
    }

    /// All areas. Each includes the counts of the areas nested in it, and precedes them. The first is the whole backup.
    pub fn areas(&self) -> Vec<Area> {
        let apart = self.areas_apart();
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

    fn areas_apart(&self) -> Vec<Area> {
        let mut areas = vec![Area::default(); self.areas.len()];
        for (path, number) in &self.areas {
            let before = self.before.get(number).copied().unwrap_or_default();
            areas[*number as usize] =
                Area { path: path.clone(), is_link: self.links.contains(path), before, ..Area::default() };
        }
        let known: HashSet<u64> = self.departed.iter().map(|one| one.contents).collect();
        let gone = || self.departed.iter().filter(|one| !self.present.contains(&one.contents));
        // By common ancestor: how many more files have high entropy than before, and how many other files are new.
        let mut news: HashMap<u32, (i64, i64)> = HashMap::new();
        for one in
            self.arrived.iter().filter(|one| !known.contains(&one.contents) && one.place.worth > Worth::Cache)
        {
            let (noise, others) = news.entry(one.place.neighbourhood).or_default();
            *(if one.is_noise { noise } else { others }) += 1;
            if one.place.worth == Worth::Own {
                areas[one.place.area as usize].added.add(one.bytes);
            }
        }
        let (mut edits, mut alike) = (HashSet::new(), HashMap::<u64, usize>::new());
        for one in gone() {
            match one.fate {
                Fate::Deleted if one.was_noise => news.entry(one.place.neighbourhood).or_default().0 -= 1,
                Fate::Edited(new) if edits.insert(one.contents) => *alike.entry(new).or_default() += 1,
                _ => {}
            }
        }
        news.retain(|_, (noise, others)| noise > others);
        for one in gone() {
            let area = &mut areas[one.place.area as usize];
            let noise =
                news.get_mut(&one.place.neighbourhood).filter(|(noise, _)| *noise > 0 && !one.was_noise);
            match (one.fate, noise) {
                (Fate::Encrypted, _) => area.encrypted.add(one.bytes),
                (Fate::Deleted, Some((noise, _))) => {
                    *noise -= 1;
                    area.encrypted.add(one.bytes);
                }
                _ if one.place.worth < Worth::Own => {}
                (Fate::Deleted, None) => {
                    area.deleted.add(one.bytes);
                    area.deleted_noise += u64::from(one.texture == Texture::Noise);
                }
                (Fate::Edited(new), _) if alike.get(&new).is_none_or(|count| *count < ALIKE_MIN) => {}
                (Fate::Edited(_) | Fate::Overwritten, _) => area.overwritten.add(one.bytes),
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
