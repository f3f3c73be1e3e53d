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
use engine::restore::guard::trust::{
    STRIPPED, WithheldFeatures, WithholdReason, has_privileges, without_privileges,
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
    pub withheld: WithheldFeatures,
}

/// Entries that differ from what was expected.
#[derive(Clone, Debug, Default)]
pub(crate) struct MismatchList {
    /// The first `NAMED_MAX` differences, as (path in the snapshot, reason).
    pub named: Vec<(PathBuf, String)>,
    pub count: u64,
}

impl MismatchList {
    fn add(&mut self, path: &[u8], why: impl Into<String>) {
        self.count += 1;
        if self.named.len() < NAMED_MAX {
            self.named.push((path_of(path), why.into()));
        }
    }

    fn merge(&mut self, other: Self) {
        self.count += other.count;
        self.named.extend(other.named);
        self.named.sort();
        self.named.truncate(NAMED_MAX);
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

/// Compares `part` with its snapshot, using `reading.threads` threads.
pub(crate) fn compare(
    reading: &BrowseContext<'_>,
    part: &RestoredTree<'_>,
) -> Result<CompareSummary, BrowseError> {
    let (sender, receiver) = bounded::<FileToCompare>(QUEUE_LEN);
    thread::scope(|scope| {
        let start = |_| {
            let receiver = receiver.clone();
            scope.spawn(move || read_files(reading, &receiver))
        };
        let workers: Vec<_> = (0..reading.threads.max(1)).map(start).collect();
        let mut walk = TreeComparer {
            reading,
            part,
            // Patterns that cannot be parsed were refused when the plan was built.
            exclude: EntryPatterns::new(part.exclude).unwrap_or_default(),
            sender,
            prefix_len: 0,
            compared: CompareSummary::default(),
        };
        let walked = walk.run();
        let TreeComparer { mut compared, sender, .. } = walk;
        drop(sender);
        for worker in workers {
            let read = worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
            compared.files += read.files;
            compared.bytes += read.bytes;
            compared.different.merge(read.different);
        }
        walked.map(|()| compared)
    })
}

/// Compares queued files until the channel closes. After an interrupt, only drains the queue.
fn read_files(
    reading: &BrowseContext<'_>,
    tasks: &Receiver<FileToCompare>,
) -> Result<CompareSummary, BrowseError> {
    let mut compared = CompareSummary::default();
    for FileToCompare { dir, path, entry } in tasks {
        if reading.interrupt.is_set() {
            continue;
        }
        match has_contents_of(&dir, reading, &entry.name, &path, &entry) {
            Ok(true) => {}
            Ok(false) => compared.different.add(&path, "its contents differ"),
            Err(BrowseError::Interrupted) => continue,
            Err(error) => compared.different.add(&path, chain(&error)),
        }
        compared.files += 1;
        compared.bytes += entry.size;
        reading.monitor.event(MonitorEvent::Advance { files: 1, bytes: entry.size });
    }
    reading.check_interrupt().map(|()| compared)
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
    reading: &'a BrowseContext<'a>,
    part: &'a RestoredTree<'a>,
    exclude: EntryPatterns,
    sender: Sender<FileToCompare>,
    /// Length of the path prefix that maps to the restore root. Sampling ignores this prefix.
    prefix_len: usize,
    compared: CompareSummary,
}

impl TreeComparer<'_> {
    fn run(&mut self) -> Result<(), BrowseError> {
        let mut open = self.start()?;
        while let Some(directory) = open.pop() {
            open.extend(self.directory(directory)?);
        }
        Ok(())
    }

    /// Compares the paths that were requested by name; returns the directories among them.
    fn start(&mut self) -> Result<Vec<DirToCompare>, BrowseError> {
        let root = root_of(self.part.snapshot)?;
        let live = DirHandle::open_root(&self.part.root)?;
        let from = self.find(&root, self.part.from.unwrap_or(Path::new("")))?;
        let path = from.path();
        self.prefix_len = path.len();
        if self.part.paths.is_empty() {
            let tree = from.entry.map_or(root, |entry| entry.chunks);
            return Ok(vec![DirToCompare { path, tree, parent: live, name: None }]);
        }
        let (mut open, mut shortcut) = (Vec::new(), lookup::LookupCache::default());
        for path in self.part.paths {
            let found = match shortcut.find(&root, bytes_of(path), |list| self.reading.tree(b"", list)) {
                Some(found) => found,
                None => self.find(&root, path)?,
            };
            let path = found.path();
            let Some(entry) = found.entry else { continue };
            let above = &path[..path.len() - entry.name.len() - 1];
            let names: Vec<&[u8]> = above.split(|byte| *byte == b'/').skip(1).collect();
            match live.open_below(&names) {
                Ok(live) => open.extend(self.entries(above, vec![entry], &live)?),
                Err(error) => self.compared.different.add(&path, chain(&error)),
            }
        }
        Ok(open)
    }

    fn find(&self, root: &ChunkList, path: &Path) -> Result<ResolvedPath, BrowseError> {
        let found = lookup::look_up(root, bytes_of(path), |path, list| self.reading.tree(path, list));
        found.map_err(|error| match error {
            LookupError::Missing(missing) => BrowseError::not_found(missing.to_string()),
            LookupError::Unreadable(error) => error,
        })
    }

    /// Compares the contents of a directory; returns its subdirectories.
    fn directory(
        &mut self,
        DirToCompare { path, tree, parent: above, name }: DirToCompare,
    ) -> Result<Vec<DirToCompare>, BrowseError> {
        self.reading.check_interrupt()?;
        let live = match name.map_or(Ok(above.clone()), |name| above.open_child(&name)) {
            Ok(live) => live,
            Err(error) => {
                self.compared.different.add(&path, chain(&error));
                return Ok(Vec::new());
            }
        };
        let read = self.reading.repository.read_tree_bytes(&tree);
        let read = read.and_then(|bytes| decode_directory(&bytes).map_err(ReadError::Tree));
        let (entries, left_out) = match read.map_err(|error| read_error(&path, error)) {
            Err(error) if error.is_partial() => {
                self.compared.different.add(&path, chain(&error));
                return Ok(Vec::new());
            }
            read => read?,
        };
        for name in &left_out.unread {
            self.compared.incomplete.add(&joined(&path, name), "the backup could not read it");
        }
        let size_of = |name: &[u8]| entries.iter().find(|entry| entry.name == name).map(|entry| entry.size);
        let server =
            ServerFamily::running_in(size_of).map(|family| LiveServer { family, path: path.clone() });
        self.compared.live_servers.extend(server);
        self.entries(&path, entries, &live)
    }

    /// Compares `entries` of the directory `path` with those in `live`; returns the directories.
    fn entries(
        &mut self,
        path: &[u8],
        entries: Vec<TreeEntry>,
        live: &DirHandle,
    ) -> Result<Vec<DirToCompare>, BrowseError> {
        let there = children(live, self.reading);
        let mut open = Vec::new();
        for entry in entries {
            let path = joined(path, &entry.name);
            if self.is_excluded(&path, &entry) {
                continue;
            }
            self.compared.entries += 1;
            if let Some(fault) = &entry.fault {
                self.compared.incomplete.add(&path, format!("it is incomplete in the snapshot: {fault}"));
            }
            if self.part.withheld.privileges == WithholdReason::RemovedKey && has_privileges(&entry) {
                self.compared.incomplete.add(&path, STRIPPED);
            }
            let found = there.binary_search_by(|other| other.name.cmp(&entry.name)).map(|at| &there[at]);
            let faults = match found {
                Err(_) => vec!["it is missing"],
                Ok(found) if self.part.withheld.privileges.is_any() => {
                    self.metadata_mismatches(&without_privileges(&entry), &without_privileges(found))
                }
                Ok(found) => self.metadata_mismatches(&entry, found),
            };
            if !faults.is_empty() {
                self.compared.different.add(&path, faults.join(", "));
            }
            let needed = if entry.kind == EntryKind::Dir { 0o500 } else { 0o400 };
            if !self.part.is_root
                && matches!(entry.kind, EntryKind::Dir | EntryKind::File)
                && found.is_ok_and(|found| found.mode & needed != needed)
            {
                // Make the entry readable, now that its mode is compared. A failure shows up when it is read.
                let _ = live.set_mode_of_child(&entry.name, entry.mode | needed);
            }
            let above = live.clone();
            match entry.kind {
                _ if found.is_ok_and(|found| found.kind != entry.kind) || found.is_err() => {}
                EntryKind::Dir => {
                    open.push(DirToCompare {
                        path,
                        tree: entry.chunks,
                        parent: above,
                        name: Some(entry.name),
                    });
                }
                EntryKind::File => {
                    let task = FileToCompare { dir: above, path, entry };
                    self.sender.send(task).map_err(|_| BrowseError::Interrupted)?;
                }
                _ => {}
            }
        }
        Ok(open)
    }

    /// True if the entry was not restored because it was not selected.
    fn is_excluded(&mut self, path: &[u8], entry: &TreeEntry) -> bool {
        let below = &path[self.prefix_len..];
        let is_dir = entry.kind == EntryKind::Dir;
        let has_devices = self.part.has_devices && !self.part.withheld.devices.is_any();
        if !has_devices && matches!(entry.kind, EntryKind::CharDev | EntryKind::BlockDev) {
            self.compared.refused_devices += 1;
            return true;
        }
        if self.exclude.matches(path, self.prefix_len, is_dir) {
            return true;
        }
        let is_out = |sample: FileSample| entry.kind == EntryKind::File && !sample.includes(below);
        let is_out = self.part.sample.is_some_and(is_out);
        self.compared.unsampled += u64::from(is_out);
        is_out
    }

    /// Compares metadata and link targets. File contents are compared by `read_files`.
    fn metadata_mismatches(&self, wanted: &TreeEntry, found: &TreeEntry) -> Vec<&'static str> {
        if wanted.kind != found.kind {
            return vec!["wrong file type"];
        }
        let mut faults = Vec::new();
        if wanted.target != found.target || wanted.device != found.device && !wanted.is_disk() {
            faults.push("wrong link target or device number");
        }
        for field in metadata_changes(wanted, found, true) {
            faults.push(match field {
                "mode" if self.part.is_root || (wanted.mode ^ found.mode) & 0o777 != 0 => "wrong permissions",
                "mtime" => "wrong modification time",
                "xattrs" if self.part.is_root => "wrong extended attributes",
                _ => continue,
            });
        }
        let (uid, gid) = self.part.owners.resolve(&EntryOwner::of(wanted));
        if uid.is_some_and(|uid| uid != found.uid) || gid.is_some_and(|gid| gid != found.gid) {
            faults.push("wrong owner");
        }
        faults
    }
}

fn joined(path: &[u8], name: &[u8]) -> Vec<u8> {
    let mut joined = path.to_vec();
    push(&mut joined, name);
    joined
}
