//! Compares restored files with their snapshot: type, contents, permissions, owner, time and attributes.
//!
//! One thread walks both trees while others read the files. Contents are compared by chunk ids, as `diff`
//! does, so the repository's data is not fetched a second time. Extra files are ignored, because they may
//! belong to other parts of a plan.
//!
//! Restored databases are compared by the `verify` actions in `database::restore`.

use std::path::{Path, PathBuf};
use std::thread;

use crossbeam_channel::{Receiver, Sender, bounded};
use engine::base::error_kind::chain;
use engine::base::monitor::MonitorEvent;
use engine::browse::browse_context::{BrowseContext, read_error, root_of};
use engine::browse::diff::metadata_changes;
use engine::browse::error::BrowseError;
use engine::browse::live::{children, has_contents_of};
use engine::browse::path::push;
use engine::filter::EntryPatterns;
use engine::repo::read::ReadError;
use engine::repo::snapshot::Snapshot;
use engine::repo::tree::live_servers::{LiveServer, ServerFamily};
use engine::repo::tree::lookup::{self, LookupError, ResolvedPath};
use engine::repo::tree::{ChunkList, EntryKind, TreeEntry, decode_directory};
use engine::restore::guard::audience::Audiences;
use engine::restore::guard::trust::{
    STRIPPED_REASON, WithheldFeatures, WithholdReason, has_privileges, without_privileges,
};
use engine::restore::options::FileSample;
use engine::restore::plan::items::EntryOwner;
use engine::restore::plan::owners::OwnerResolver;
use engine::sys::dir::DirHandle;
use engine::sys::exact_path::{ExactPath, bytes_of, path_of};

/// Maximum files waiting to be read; each keeps its directory open.
const QUEUE_LEN: usize = 128;
/// Maximum differences listed by name; the rest are only counted.
const NAMED_MAX: usize = 1000;

/// A set of restored files to compare.
pub(crate) struct RestoredTree<'a> {
    pub snapshot: &'a Snapshot,
    /// The snapshot directory that was restored to `root`; `None` if files kept their full paths.
    pub from: Option<&'a Path>,
    /// The paths of the snapshot that were restored; everything if empty.
    pub paths: &'a [ExactPath],
    pub root: PathBuf,
    /// Patterns of files that were not restored, in gitignore syntax.
    pub exclude: &'a [String],
    pub sample: Option<FileSample>,
    /// False if this process could not restore owners and attributes.
    pub is_root: bool,
    /// False if device nodes were left out, because the target refuses them.
    pub has_devices: bool,
    /// Resolves each file's expected owner on this machine.
    pub owners: OwnerResolver,
    /// What the restore left out because the snapshot is not trusted.
    pub withheld_features: WithheldFeatures,
}

/// Entries that differ from what was expected.
#[derive(Clone, Debug, Default)]
pub(crate) struct MismatchList {
    /// The first `NAMED_MAX` differences, as (path in the snapshot, reason).
    pub listed: Vec<(PathBuf, String)>,
    pub count: u64,
}

impl MismatchList {
    fn add(&mut self, path: &[u8], why: impl Into<String>) {
        self.count += 1;
        if self.listed.len() < NAMED_MAX {
            self.listed.push((path_of(path), why.into()));
        }
    }

    fn merge(&mut self, other: Self) {
        self.count += other.count;
        self.listed.extend(other.listed);
        self.listed.sort();
        self.listed.truncate(NAMED_MAX);
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct CompareSummary {
    /// Regular files whose contents were read.
    pub files: u64,
    pub bytes: u64,
    /// All entries, including files.
    pub entries: u64,
    /// Files that do not belong to the sample.
    pub unsampled: u64,
    /// Device nodes that were left out.
    pub refused_devices: u64,
    /// Entries that differ from the snapshot.
    pub different: MismatchList,
    /// Entries that the backup itself could not read completely.
    pub incomplete: MismatchList,
    pub live_servers: Vec<LiveServer>,
}

/// A file to be read.
struct FileToCompare {
    dir: DirHandle,
    path: Vec<u8>,
    entry: TreeEntry,
}

/// Compares `restored_tree` with its snapshot, using `browse_context.threads` threads.
pub(crate) fn compare(
    browse_context: &BrowseContext<'_>,
    restored_tree: &RestoredTree<'_>,
) -> Result<CompareSummary, BrowseError> {
    let (sender, receiver) = bounded::<FileToCompare>(QUEUE_LEN);
    thread::scope(|scope| {
        let spawn_worker = |_| {
            let receiver = receiver.clone();
            scope.spawn(move || read_files(browse_context, &receiver))
        };
        let workers: Vec<_> = (0..browse_context.threads.max(1)).map(spawn_worker).collect();
        let mut comparer = TreeComparer {
            browse_context,
            restored_tree,
            // Patterns that cannot be parsed were refused when the plan was built.
            exclude: EntryPatterns::new(restored_tree.exclude).unwrap_or_default(),
            sender,
            prefix_len: 0,
            summary: CompareSummary::default(),
        };
        let walk_result = comparer.run();
        let TreeComparer { mut summary, sender, .. } = comparer;
        drop(sender);
        for worker in workers {
            let worker_summary = worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
            summary.files += worker_summary.files;
            summary.bytes += worker_summary.bytes;
            summary.different.merge(worker_summary.different);
        }
        walk_result.map(|()| summary)
    })
}

/// Compares queued files until the channel closes. After an interrupt, only drains the queue.
fn read_files(
    browse_context: &BrowseContext<'_>,
    tasks: &Receiver<FileToCompare>,
) -> Result<CompareSummary, BrowseError> {
    let mut summary = CompareSummary::default();
    for FileToCompare { dir, path, entry } in tasks {
        if browse_context.interrupt.is_set() {
            continue;
        }
        match has_contents_of(&dir, browse_context, &entry.name, &path, &entry) {
            Ok(true) => {}
            Ok(false) => summary.different.add(&path, "its contents differ"),
            Err(BrowseError::Interrupted) => continue,
            Err(error) => summary.different.add(&path, chain(&error)),
        }
        summary.files += 1;
        summary.bytes += entry.size;
        browse_context.monitor.event(MonitorEvent::Advance { files: 1, bytes: entry.size });
    }
    browse_context.check_interrupt().map(|()| summary)
}

/// A directory that is still to be compared.
struct DirToCompare {
    path: Vec<u8>,
    tree: ChunkList,
    parent: DirHandle,
    /// The directory's name in its parent; `None` if the handle is the directory itself.
    name: Option<Vec<u8>>,
}

struct TreeComparer<'a> {
    browse_context: &'a BrowseContext<'a>,
    restored_tree: &'a RestoredTree<'a>,
    exclude: EntryPatterns,
    sender: Sender<FileToCompare>,
    /// Length of the path prefix that maps to the restore root. Sampling ignores this prefix.
    prefix_len: usize,
    summary: CompareSummary,
}

impl TreeComparer<'_> {
    fn run(&mut self) -> Result<(), BrowseError> {
        let mut pending = self.compare_roots()?;
        while let Some(directory) = pending.pop() {
            pending.extend(self.directory(directory)?);
        }
        Ok(())
    }

    /// Compares the paths that were requested by name; returns the directories among them.
    fn compare_roots(&mut self) -> Result<Vec<DirToCompare>, BrowseError> {
        let root = root_of(self.restored_tree.snapshot)?;
        let target_dir = DirHandle::open_root(&self.restored_tree.root)?;
        let from = self.find(&root, self.restored_tree.from.unwrap_or(Path::new("")))?;
        let path = from.path();
        self.prefix_len = path.len();
        if self.restored_tree.paths.is_empty() {
            let tree = from.entry.map_or(root, |entry| entry.chunks);
            return Ok(vec![DirToCompare { path, tree, parent: target_dir, name: None }]);
        }
        let (mut pending, mut cache) = (Vec::new(), lookup::LookupCache::default());
        for path in self.restored_tree.paths {
            let resolved =
                match cache.find(&root, bytes_of(path), |list| self.browse_context.read_tree(b"", list)) {
                    Some(found) => found,
                    None => self.find(&root, path)?,
                };
            let path = resolved.path();
            let Some(entry) = resolved.entry else { continue };
            let parent_path = &path[..path.len() - entry.name.len() - 1];
            let names: Vec<&[u8]> = parent_path.split(|byte| *byte == b'/').skip(1).collect();
            match target_dir.open_below(&names) {
                Ok(live) => pending.extend(self.compare_entries(parent_path, vec![entry], &live)?),
                Err(error) => self.summary.different.add(&path, chain(&error)),
            }
        }
        Ok(pending)
    }

    fn find(&self, root: &ChunkList, path: &Path) -> Result<ResolvedPath, BrowseError> {
        let found =
            lookup::look_up(root, bytes_of(path), |path, list| self.browse_context.read_tree(path, list));
        found.map_err(|error| match error {
            LookupError::Missing(missing) => BrowseError::not_found(missing.to_string()),
            LookupError::Unreadable(error) => error,
        })
    }

    /// Compares the contents of a directory; returns its subdirectories.
    fn directory(
        &mut self,
        DirToCompare { path, tree, parent, name }: DirToCompare,
    ) -> Result<Vec<DirToCompare>, BrowseError> {
        self.browse_context.check_interrupt()?;
        let target_dir = match name.map_or(Ok(parent.clone()), |name| parent.open_child(&name)) {
            Ok(live) => live,
            Err(error) => {
                self.summary.different.add(&path, chain(&error));
                return Ok(Vec::new());
            }
        };
        let read = self.browse_context.repository.read_tree_bytes(&tree);
        let read = read.and_then(|bytes| decode_directory(&bytes).map_err(ReadError::Tree));
        let (entries, exclusions) = match read.map_err(|error| read_error(&path, error)) {
            Err(error) if error.is_localized_damage() => {
                self.summary.different.add(&path, chain(&error));
                return Ok(Vec::new());
            }
            read => read?,
        };
        for name in &exclusions.unreadable {
            self.summary.incomplete.add(&joined(&path, name), "the backup could not read it");
        }
        let size_of = |name: &[u8]| entries.iter().find(|entry| entry.name == name).map(|entry| entry.size);
        let server =
            ServerFamily::running_in(size_of).map(|family| LiveServer { family, path: path.clone() });
        self.summary.live_servers.extend(server);
        self.compare_entries(&path, entries, &target_dir)
    }

    /// Compares `entries` of the directory `path` with those in `target_dir`; returns the directories.
    fn compare_entries(
        &mut self,
        path: &[u8],
        entries: Vec<TreeEntry>,
        target_dir: &DirHandle,
    ) -> Result<Vec<DirToCompare>, BrowseError> {
        let actual_entries = children(target_dir, self.browse_context);
        let mut subdirs = Vec::new();
        let (dir_path, mut audiences) = (path, None);
        for mut entry in entries {
            let path = joined(path, &entry.name);
            if self.is_excluded(&path, &entry) {
                continue;
            }
            self.summary.entries += 1;
            if let Some(fault) = &entry.fault {
                self.summary.incomplete.add(&path, format!("it is incomplete in the snapshot: {fault}"));
            }
            if self.restored_tree.withheld_features.privileges == WithholdReason::RemovedKey
                && has_privileges(&entry)
            {
                self.summary.incomplete.add(&path, STRIPPED_REASON);
            }
            let actual = actual_entries
                .binary_search_by(|other| other.name.cmp(&entry.name))
                .map(|at| &actual_entries[at]);
            if actual.is_ok_and(|found| found.mode != entry.mode) {
                let audiences = audiences.get_or_insert_with(|| self.audiences(dir_path, target_dir));
                audiences.confine(&mut entry, &self.restored_tree.owners);
            }
            let mismatches = match actual {
                Err(_) => vec!["it is missing"],
                Ok(found) if self.restored_tree.withheld_features.privileges.is_withheld() => {
                    self.metadata_mismatches(&without_privileges(&entry), &without_privileges(found))
                }
                Ok(found) => self.metadata_mismatches(&entry, found),
            };
            if !mismatches.is_empty() {
                self.summary.different.add(&path, mismatches.join(", "));
            }
            let needed_mode = if entry.kind == EntryKind::Dir { 0o500 } else { 0o400 };
            if !self.restored_tree.is_root
                && matches!(entry.kind, EntryKind::Dir | EntryKind::File)
                && actual.is_ok_and(|found| found.mode & needed_mode != needed_mode)
            {
                // Make the entry readable, now that its mode is compared. A failure shows up when it is read.
                let _ = target_dir.set_mode_of_child(&entry.name, entry.mode | needed_mode);
            }
            let parent_dir = target_dir.clone();
            match entry.kind {
                _ if actual.is_ok_and(|found| found.kind != entry.kind) || actual.is_err() => {}
                EntryKind::Dir => {
                    subdirs.push(DirToCompare {
                        path,
                        tree: entry.chunks,
                        parent: parent_dir,
                        name: Some(entry.name),
                    });
                }
                EntryKind::File => {
                    let task = FileToCompare { dir: parent_dir, path, entry };
                    self.sender.send(task).map_err(|_| BrowseError::Interrupted)?;
                }
                _ => {}
            }
        }
        Ok(subdirs)
    }

    /// Who could reach the entries of the directory `path`, and who can in `target_dir`. A restore closes entries by this.
    fn audiences(&self, path: &[u8], target_dir: &DirHandle) -> Audiences {
        let names: Vec<&[u8]> = path.split(|byte| *byte == b'/').skip(1).collect();
        let read = |list: &ChunkList| self.browse_context.read_tree(path, list);
        let places = root_of(self.restored_tree.snapshot).ok().zip(target_dir.real_path());
        let found = places.and_then(|(root, place)| {
            Audiences::of((&root, &names[..]), &place, &self.restored_tree.owners, read).ok()
        });
        found.unwrap_or_default()
    }

    /// True if the entry was not restored because it was not selected.
    fn is_excluded(&mut self, path: &[u8], entry: &TreeEntry) -> bool {
        let relative_path = &path[self.prefix_len..];
        let is_dir = entry.kind == EntryKind::Dir;
        let has_devices =
            self.restored_tree.has_devices && !self.restored_tree.withheld_features.devices.is_withheld();
        if !has_devices && matches!(entry.kind, EntryKind::CharDev | EntryKind::BlockDev) {
            self.summary.refused_devices += 1;
            return true;
        }
        if self.exclude.matches(path, self.prefix_len, is_dir) {
            return true;
        }
        let is_unsampled =
            |sample: FileSample| entry.kind == EntryKind::File && !sample.includes(relative_path);
        let is_unsampled = self.restored_tree.sample.is_some_and(is_unsampled);
        self.summary.unsampled += u64::from(is_unsampled);
        is_unsampled
    }

    /// Compares metadata and link targets. File contents are compared by `read_files`.
    fn metadata_mismatches(&self, expected: &TreeEntry, actual: &TreeEntry) -> Vec<&'static str> {
        if expected.kind != actual.kind {
            return vec!["wrong file type"];
        }
        let mut mismatches = Vec::new();
        if expected.target != actual.target || expected.device != actual.device && !expected.is_disk() {
            mismatches.push("wrong link target or device number");
        }
        for field in metadata_changes(expected, actual, true) {
            mismatches.push(match field {
                "mode" if self.restored_tree.is_root || (expected.mode ^ actual.mode) & 0o777 != 0 => {
                    "wrong permissions"
                }
                "mtime" => "wrong modification time",
                _ => continue,
            });
        }
        if self.restored_tree.is_root
            && !self.restored_tree.owners.has_restored_xattrs(expected, &actual.xattrs)
        {
            mismatches.push("wrong extended attributes");
        }
        let (uid, gid) = self.restored_tree.owners.resolve(&EntryOwner::of(expected));
        if uid.is_some_and(|uid| uid != actual.uid) || gid.is_some_and(|gid| gid != actual.gid) {
            mismatches.push("wrong owner");
        }
        mismatches
    }
}

fn joined(path: &[u8], name: &[u8]) -> Vec<u8> {
    let mut joined = path.to_vec();
    push(&mut joined, name);
    joined
}
