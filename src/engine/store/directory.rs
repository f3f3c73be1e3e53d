//! A store in a directory: an object is a file, its key the path beneath the root.
//!
//! Objects are written in `tmp/`, made durable, and then renamed into place, so a process killed at any
//! moment leaves a whole object or nothing. A create is a rename that never overwrites.
//! Everything is private to the owner of the root (0700 and 0600), no matter who writes it. If the root is
//! group-writable, the group gets access too. Nothing beneath the root is trusted, so links are never
//! followed.

mod disk_checks;
mod placement;
mod spool;

use std::collections::{HashMap, HashSet};
use std::fs::{DirBuilder, File};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::ops::Range;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use ring::rand::{SecureRandom as _, SystemRandom};
use rustix::io::Errno;

use crate::base::time::Clock as _;
use crate::base::{buffer_pool, hex};
use crate::store::directory::spool::UnnamedFile;
use crate::store::draft::ObjectSpool;
use crate::store::error::StoreError;
use crate::store::key::{ObjectKey, RESERVED_SEGMENT, check_prefix, is_junk_folder};
use crate::store::kind::ObjectKind;
use crate::store::reserve::ReserveMinimum;
use crate::store::{BlockingStore, ObjectMeta, reserve};
use crate::sys::capabilities;
use crate::sys::clock::SystemClock;
use crate::sys::dir::scan;
use crate::sys::error::{SysError, SysResult};
use crate::sys::file::sync_dir;
use crate::sys::stat::{FileKind, Stat};
use crate::sys::target::rename::RenameGuarantee;
use crate::sys::target::shared::SharingPolicy;
use crate::sys::target::{TargetDir, TargetRoot};

/// The folder for unfinished writes, hidden from all store operations.
const TMP_DIR: &[u8] = RESERVED_SEGMENT.as_bytes();
/// File name prefix of unfinished writes.
const DRAFT_PREFIX: &str = "write-";
/// Time without progress after which an unfinished write counts as abandoned. A writer that was only
/// suspended, or whose clock is behind, finds its file gone and writes it again.
pub(super) const ABANDONED_AFTER: Duration = Duration::from_secs(5 * 60);
/// Maximum size of a pooled read buffer. Larger reads allocate fallibly.
const POOLED_MAX_BYTES: u64 = 64 << 20;
/// Maximum directory depth of a key, below its top-level directory.
const FOLDER_DEPTH_MAX: u32 = 4;
/// The folder that mkfs creates at the root of a file system.
const LOST_AND_FOUND: &str = "lost+found";

/// A directory of objects. Clones share it.
#[derive(Clone, Debug)]
pub struct DirectoryStore(Arc<StoreDirectory>);

#[derive(Debug)]
struct StoreDirectory {
    location: String,
    root: TargetRoot,
    sharing: SharingPolicy,
    /// Folders whose names are known to be durable.
    durable_folders: Mutex<HashSet<String>>,
    /// Set once a create has found that the file system cannot refuse to overwrite.
    lacks_exclusive_create: AtomicBool,
    /// Set once this process has begun to add data.
    has_session: AtomicBool,
}

impl DirectoryStore {
    /// Opens the store in an existing directory; `NoStore` if there is none.
    pub fn open(path: impl AsRef<Path>) -> Result<Self, StoreError> {
        // Absolute, so that messages and caches name the same place in every working directory.
        let path = std::path::absolute(path.as_ref()).unwrap_or_else(|_| path.as_ref().to_owned());
        let location = path.to_string_lossy().into_owned();
        let root = match TargetRoot::open(&path) {
            Ok(root) => root,
            Err(error)
                if matches!(error.io_kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) =>
            {
                return Err(StoreError::NoStore { location });
            }
            Err(error) => return Err(StoreError::from_io(&location, "the directory", "open", error.source)),
        };
        // Best effort: a store that cannot be cleaned can still be read.
        let _ = remove_abandoned(&root, &[TMP_DIR])
            .and_then(|()| remove_abandoned(&root, &[TMP_DIR, placement::SIDECAR_TMP]));
        let sharing = root.root().handle().stat().map(|stat| SharingPolicy::of(&stat)).unwrap_or_default();
        restore_group_access(root.root(), &sharing);
        let (durable_folders, lacks_exclusive_create, has_session) = Default::default();
        Ok(Self(Arc::new(StoreDirectory {
            location,
            root,
            sharing,
            durable_folders,
            lacks_exclusive_create,
            has_session,
        })))
    }

    /// Opens the store in a directory, which is created with its parents if it is missing.
    pub fn create(path: impl AsRef<Path>) -> Result<Self, StoreError> {
        let path = std::path::absolute(path.as_ref()).unwrap_or_else(|_| path.as_ref().to_owned());
        create_root(&path).map_err(|error| {
            StoreError::from_io(&path.to_string_lossy(), "the directory", "create", error)
        })?;
        Self::open(path)
    }
}

/// Creates `path` and its missing parents durably, private to the owner.
fn create_root(path: &Path) -> io::Result<()> {
    let missing: Vec<&Path> = path.ancestors().take_while(|ancestor| !ancestor.exists()).collect();
    for directory in missing.into_iter().rev() {
        match DirBuilder::new().mode(0o700).create(directory) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists && directory.is_dir() => {}
            result => result?,
        }
        if let Some(parent) = directory.parent() {
            sync_dir(parent).map_err(|error| error.source)?;
        }
    }
    Ok(())
}

/// Restores group access to directories of a shared repository that an unprivileged run left private.
fn restore_group_access(root: &TargetDir, sharing: &SharingPolicy) {
    // Leave a directory that is not a repository untouched.
    let has =
        |kind: &ObjectKind| matches!(root.stat_if_exists(kind.top_level_name().as_bytes()), Ok(Some(_)));
    let is_repository = || has(&ObjectKind::Config) && [ObjectKind::Pack, ObjectKind::Epoch].iter().any(has);
    if sharing.is_group_shared() && is_repository() {
        let top_level_names: HashSet<&[u8]> =
            ObjectKind::ALL.iter().map(|kind| kind.top_level_name().as_bytes()).collect();
        for name in top_level_names.into_iter().filter(|top| !top.is_empty()).chain([TMP_DIR]) {
            sharing.repair(root, name, FOLDER_DEPTH_MAX);
        }
    }
}

/// Removes abandoned writes from the folder at `path`.
fn remove_abandoned(root: &TargetRoot, path: &[&[u8]]) -> SysResult<()> {
    let tmp = root.dir(path)?;
    let cutoff = SystemClock.now().minus(ABANDONED_AFTER);
    for file in scan(tmp.handle())?.entries {
        let is_draft = file.stat.kind == FileKind::File && file.name.starts_with(DRAFT_PREFIX.as_bytes());
        if is_draft && file.stat.mtime < cutoff {
            tmp.unlink(&file.name)?;
        }
    }
    Ok(())
}

impl StoreDirectory {
    /// The folder with this path; `""` is the root. No link on the way is followed.
    fn open_folder(&self, path: &str) -> SysResult<TargetDir> {
        let names: Vec<&[u8]> = path.split('/').filter(|name| !name.is_empty()).map(str::as_bytes).collect();
        self.root.dir(&names)
    }

    /// The folder of an object, and its name there.
    fn locate<'a>(&self, key: &'a ObjectKey) -> SysResult<(TargetDir, &'a [u8])> {
        let (path, leaf) = key.split();
        Ok((self.open_folder(path)?, leaf.as_bytes()))
    }

    /// The folder of an object to be written, created if it is missing.
    ///
    /// A new file is durable only once every name in its path is: its folder's name in the folder above, and
    /// so on up to the root. Syncing is slow, so each folder is synced only once per process.
    fn ensure_folder(&self, path: &str) -> SysResult<TargetDir> {
        if path.is_empty() || self.durable_folders().contains(path) {
            match self.open_folder(path) {
                Err(error) if error.is_not_found() && !path.is_empty() => {}
                result => return result,
            }
        }

        if path.starts_with(ObjectKind::Parity.prefix()) {
            // If that fails, the folder is created like any other.
            let _ = self.create_top_dir_elsewhere(ObjectKind::Parity.top_level_name().as_bytes());
        }
        let mut current = self.root.root().clone();
        for name in path.split('/') {
            let folder = self.sharing.ensure_dir(&current, name.as_bytes())?;
            // Sync even if the folder existed: the process that created it may not have synced it yet.
            current.sync()?;
            current = folder;
        }
        self.durable_folders().insert(path.to_owned());
        Ok(current)
    }

    /// Ignores poisoning: the set stays valid even if a thread panicked while holding the lock.
    fn durable_folders(&self) -> MutexGuard<'_, HashSet<String>> {
        self.durable_folders.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes an object. On a full disk, releases the reserved space and retries if `key` may use it or the write is a
    /// repair.
    fn write(&self, key: &ObjectKey, body: &Bytes, replace: bool) -> SysResult<()> {
        let is_full = |error: &SysError| {
            matches!(error.io_kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
        };
        let was_draft_removed = |error: &SysError| {
            matches!(error.io_kind(), io::ErrorKind::NotFound | io::ErrorKind::StaleNetworkFileHandle)
        };
        if reserve::must_fill_before(key) {
            self.has_session.store(true, Ordering::Relaxed);
            reserve::fill(&self.root, &self.location, &self.sharing, ReserveMinimum::ForOnePrune);
        }
        // Garbage collection needs the reserve for its merged index: without that, it cannot finish and the next cannot
        // start.
        let is_merged_index = key.kind() == ObjectKind::Segment && !self.has_session.load(Ordering::Relaxed);
        match self.try_write(key, body, replace) {
            Err(error) if was_draft_removed(&error) => self.try_write(key, body, replace),
            Err(error) if is_full(&error) && (replace || is_merged_index || reserve::is_usable_by(key)) => {
                // Retry even if there is nothing to release: another thread may have just freed the reserve.
                reserve::release(&self.root);
                let written = self.try_write(key, body, replace);
                if replace || reserve::must_refill_after(key) {
                    reserve::fill(&self.root, &self.location, &self.sharing, ReserveMinimum::All);
                }
                written
            }
            Ok(()) if reserve::is_usable_by(key) => {
                reserve::fill(&self.root, &self.location, &self.sharing, ReserveMinimum::Nothing);
                Ok(())
            }
            written => written,
        }
    }

    /// Writes an object to `tmp`, makes it durable, and then renames it into place.
    fn try_write(&self, key: &ObjectKey, body: &Bytes, replace: bool) -> SysResult<()> {
        let (path, leaf) = key.split();
        let folder = self.ensure_folder(path)?;
        let tmp = self.draft_dir(key)?;
        let mut random = [0; 16];
        let filled = SystemRandom::new().fill(&mut random);
        filled.map_err(|_| {
            tmp.handle().error("generate a file name in", b"", io::Error::other("no random bytes"))
        })?;
        let draft = format!("{DRAFT_PREFIX}{}", hex::encode(&random));
        let draft = draft.as_bytes();
        let mut file = tmp.create_file(draft)?;
        self.sharing.apply(&file, &tmp);
        let written = file.write_all(body).and_then(|()| capabilities::sync_file(&file));
        // Some shares cannot rename a file that is open.
        drop(file);
        let written =
            written.and_then(|()| if replace { disk_checks::read_back(&tmp, draft, body) } else { Ok(()) });
        let renamed = written.map_err(|error| tmp.handle().error("write", draft, error)).and_then(|()| {
            if replace {
                return tmp.rename(draft, &folder, leaf.as_bytes(), true);
            }
            let guarantee = tmp.rename_new(draft, &folder, leaf.as_bytes())?;
            self.lacks_exclusive_create.fetch_or(guarantee == RenameGuarantee::ByLock, Ordering::Relaxed);
            Ok(())
        });
        if renamed.is_err() {
            // If the draft cannot be removed now, a later `open` removes it.
            let _ = tmp.unlink(draft);
        }
        renamed.and_then(|()| folder.sync())
    }

    fn error(&self, key: &str, action: &'static str, source: io::Error) -> StoreError {
        self.detect_disconnect(StoreError::from_io(&self.location, key, action, source))
    }

    fn write_error(&self, key: &ObjectKey, source: io::Error) -> StoreError {
        let location = self.location.clone();
        match source.raw_os_error().map(Errno::from_raw_os_error) {
            // A parent directory was removed during the write. Do not report this as a missing object.
            Some(Errno::NOENT) => StoreError::Io { location, key: key.to_string(), action: "write", source },
            _ => self.error(key.as_str(), "write", source),
        }
    }

    /// Converts an error from reading an object. Only regular files are objects.
    fn read_error(&self, key: &ObjectKey, source: io::Error) -> StoreError {
        let (location, name) = (self.location.clone(), key.to_string());
        match source.raw_os_error().map(Errno::from_raw_os_error) {
            Some(Errno::NOTDIR | Errno::ISDIR) => StoreError::NotFound { location, key: name },
            Some(Errno::NXIO) => StoreError::Refused { location, key: name, why: "it is not a regular file" },
            _ => self.error(key.as_str(), "read", source),
        }
    }

    fn meta(&self, key: &ObjectKey, stat: &Stat) -> Result<ObjectMeta, StoreError> {
        let errno = match stat.kind {
            FileKind::File => {
                return Ok(ObjectMeta { key: key.clone(), size: stat.size, modified: Some(stat.mtime) });
            }
            FileKind::Dir => Errno::ISDIR,
            FileKind::Symlink => Errno::LOOP,
            _ => Errno::NXIO,
        };
        Err(self.read_error(key, errno.into()))
    }

    fn open_object(&self, key: &ObjectKey) -> Result<(File, u64), StoreError> {
        let opened = self.locate(key).and_then(|(folder, name)| folder.handle().open_file_child(name));
        let file = opened.map_err(|error| self.read_error(key, error.source))?;
        let stat = Stat::of_fd(&file).map_err(|error| self.read_error(key, error))?;
        Ok((file, self.meta(key, &stat)?.size))
    }

    /// Reads exactly the bytes of `range`; the caller has checked that the file is long enough.
    fn read_exactly(&self, key: &ObjectKey, mut file: File, range: Range<u64>) -> Result<Bytes, StoreError> {
        let length = range.end - range.start;
        // The reader decrypts it in place, and returns it to the pool.
        let mut body = buffer_pool::take(length.min(POOLED_MAX_BYTES) as usize);
        let read = usize::try_from(length)
            .map_err(io::Error::other)
            .and_then(|length| body.try_reserve_exact(length).map_err(|_| Errno::NOMEM.into()))
            .and_then(|()| file.seek(SeekFrom::Start(range.start)))
            .and_then(|_| file.take(length).read_to_end(&mut body));
        match read {
            Err(error) => Err(self.error(key.as_str(), "read", error)),
            Ok(read) if (read as u64) < length => {
                let (location, key, size) =
                    (self.location.clone(), key.to_string(), range.start + read as u64);
                Err(StoreError::ShortRead { location, key, range, size })
            }
            Ok(_) => Ok(body.into()),
        }
    }

    /// Adds the objects of one folder to `objects` and its subfolders to `pending_folders`. `folder` ends in `/`. Names that are
    /// not valid keys are skipped. Anything but a regular file is listed with size 0, so that reading it reports the
    /// error; a link that may hide a whole folder fails the listing.
    fn list_folder(
        &self,
        folder: &str,
        objects: &mut Vec<ObjectMeta>,
        pending_folders: &mut Vec<String>,
    ) -> Result<(), StoreError> {
        let list_error =
            |error| self.error(if folder.is_empty() { "its objects" } else { folder }, "list", error);
        let listing = match self.open_folder(folder).and_then(|directory| scan(directory.handle())) {
            Ok(listing) => listing,
            Err(error) => {
                let mut ancestors = folder.match_indices('/').map(|(end, _)| &folder[..end]);
                return match (ancestors.find(|path| self.path(path).is_symlink()), error.io_kind()) {
                    (Some(link), _) => Err(StoreError::symlink(&self.location, link)),
                    // The folder was removed, or never existed.
                    (None, io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => Ok(()),
                    (None, _) => Err(list_error(error.source)),
                };
            }
        };
        for unreadable in listing.errors.into_iter().filter(|one| one.error.kind() != io::ErrorKind::NotFound)
        {
            let (error, name) = (list_error(unreadable.error), String::from_utf8_lossy(&unreadable.name));
            // A damaged inode affects only that file, not the whole listing.
            if unreadable.kind != Some(FileKind::File) || !error.is_disk_error() {
                return Err(error);
            }
            let key = ObjectKey::new(format!("{folder}{name}")).ok().filter(|key| !key.is_junk());
            objects.extend(key.map(|key| ObjectMeta { key, size: 0, modified: None }));
        }
        for entry in listing.entries {
            let Ok(name) = str::from_utf8(&entry.name) else { continue };
            let Ok(key) = ObjectKey::new(format!("{folder}{name}")) else { continue };
            match entry.stat.kind {
                FileKind::Dir if key.as_str() == LOST_AND_FOUND || is_junk_folder(name) => {}
                FileKind::Dir => pending_folders.push(format!("{key}/")),
                _ if key.is_junk() => {}
                FileKind::File => {
                    objects.push(ObjectMeta { key, size: entry.stat.size, modified: Some(entry.stat.mtime) })
                }
                _ if !key.is_in_repository() => {}
                FileKind::Symlink if !self.path(key.as_str()).is_file() => {
                    return Err(StoreError::symlink(&self.location, key.as_str()));
                }
                _ => objects.push(ObjectMeta { key, size: 0, modified: None }),
            }
        }
        Ok(())
    }

    /// Only for inspecting symlinks: nothing is read or written through this path.
    fn path(&self, relative_path: &str) -> PathBuf {
        Path::new(&self.location).join(relative_path)
    }
}

impl BlockingStore for DirectoryStore {
    fn blocking_location(&self) -> String {
        self.0.location.clone()
    }

    fn blocking_lacks_exclusive_create(&self) -> bool {
        self.0.lacks_exclusive_create.load(Ordering::Relaxed)
    }

    fn create_spool(&self, key: &ObjectKey) -> Option<Box<dyn ObjectSpool>> {
        Some(Box::new(UnnamedFile::begin(self, key)?))
    }

    fn blocking_create(&self, key: &ObjectKey, body: &Bytes) -> Result<(), StoreError> {
        let exists =
            || StoreError::AlreadyExists { location: self.blocking_location(), key: key.to_string() };
        // This check only saves a wasted write; the rename is what prevents overwriting.
        if self.0.locate(key).and_then(|(folder, name)| folder.handle().stat_child(name)).is_ok() {
            return Err(exists());
        }
        self.0.write(key, body, false).map_err(|error| match error.io_kind() {
            io::ErrorKind::AlreadyExists => exists(),
            _ => self.0.write_error(key, error.source),
        })
    }

    fn blocking_put(&self, key: &ObjectKey, body: &Bytes) -> Result<(), StoreError> {
        self.0.write(key, body, true).map_err(|error| self.0.write_error(key, error.source))
    }

    fn blocking_get(&self, key: &ObjectKey, max_bytes: u64) -> Result<Bytes, StoreError> {
        let (file, size) = self.0.open_object(key)?;
        if size > max_bytes {
            let (location, key) = (self.blocking_location(), key.to_string());
            return Err(StoreError::TooLarge { location, key, size, max: max_bytes });
        }
        self.0.read_exactly(key, file, 0..size)
    }

    fn blocking_get_range(&self, key: &ObjectKey, range: Range<u64>) -> Result<Bytes, StoreError> {
        let (file, size) = self.0.open_object(key)?;
        if range.start > range.end || range.end > size {
            let (location, key) = (self.blocking_location(), key.to_string());
            return Err(StoreError::ShortRead { location, key, range, size });
        }
        self.0.read_exactly(key, file, range)
    }

    fn blocking_stat(&self, key: &ObjectKey) -> Result<ObjectMeta, StoreError> {
        let stat = self.0.locate(key).and_then(|(folder, name)| folder.handle().stat_child(name));
        self.0.meta(key, &stat.map_err(|error| self.0.read_error(key, error.source))?)
    }

    fn blocking_list(&self, prefix: &str) -> Result<Vec<ObjectMeta>, StoreError> {
        check_prefix(prefix)?;
        let mut objects = Vec::new();
        let mut pending_folders = vec![prefix.to_owned()];
        while let Some(folder) = pending_folders.pop() {
            self.0.list_folder(&folder, &mut objects, &mut pending_folders)?;
        }
        objects.sort_unstable_by(|a, b| a.key.cmp(&b.key));
        Ok(objects)
    }

    fn blocking_delete(&self, key: &ObjectKey) -> Result<(), StoreError> {
        self.blocking_delete_batch(std::slice::from_ref(key))
    }

    fn blocking_delete_batch(&self, keys: &[ObjectKey]) -> Result<(), StoreError> {
        let was_deleted = |key: &ObjectKey, result: SysResult<()>| match result.map_err(|error| error.source)
        {
            Err(error) => match error.raw_os_error().map(Errno::from_raw_os_error) {
                // Nothing to delete. A directory does not count as an object.
                Some(Errno::NOENT | Errno::NOTDIR | Errno::ISDIR) => Ok(false),
                _ => Err(self.0.error(key.as_str(), "delete", error)),
            },
            Ok(()) => Ok(true),
        };
        let mut changed_folders = HashMap::new();
        for key in keys {
            if was_deleted(key, self.0.locate(key).and_then(|(folder, name)| folder.unlink(name)))? {
                changed_folders.insert(key.split().0, key);
            }
        }
        // Syncing last lets the file system commit all deletions together.
        for (path, key) in changed_folders {
            was_deleted(key, self.0.open_folder(path).and_then(|folder| folder.sync()))?;
        }
        Ok(())
    }
}
