//! Stores files of the log, as PostgreSQL's `archive_command`.
//!
//! The server hands over one file at a time. Those that wait behind it are stored in the same call, side by
//! side, and each gets a local receipt, by which its own call ends at once. The server's own marks in
//! `archive_status` are never changed: another program in the same command may still need the file.

use std::collections::BTreeSet;
use std::fs;
use std::io::Read as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use crate::repo::config::Config;
use crate::repo::keys::keyring::Keyring;
use crate::repo::open::Repository;
use crate::repo::wal::authors::Members;
use crate::repo::wal::error::WalError;
use crate::repo::wal::name::{File, Lsn, SIZE_BITS, Stored, folder_of, history_name};
use crate::repo::wal::object::{FILE_MAX_BYTES, OBJECT_MAX_BYTES, Plain};
use crate::store::error::StoreError;
use crate::sys::error::SysError;
use crate::sys::file::{create_private_dir, read_bounded};
use crate::sys::{parallel, process};

/// The most files, and the most bytes, of one call.
const BATCH_MAX: u64 = 64;
const BATCH_MAX_BYTES: u64 = 1 << 30;
/// The most files, and the most bytes, that are in memory at once.
const AT_ONCE_MAX: u64 = 16;
const AT_ONCE_MAX_BYTES: u64 = 128 << 20;

/// What one call has done.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Pushed {
    /// The files that were new to the repository.
    pub files: u64,
    pub stored_bytes: u64,
}

/// Where the config of an open repository came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Configured {
    ByStore,
    /// The key's own copy, which may predate a rotation. The real one is read beside the other requests,
    /// which saves most of a call's round trips, and before anything is sealed.
    ByKey,
}

/// The notes of files that were stored before the server asked. Losing them costs only time.
pub struct Receipts {
    dir: PathBuf,
    location: String,
}

impl Receipts {
    /// The receipts below `cache` for the repository at `location`.
    pub fn new(cache: &Path, location: &str) -> Self {
        Self { dir: cache.join("wal-pushed"), location: location.to_owned() }
    }

    /// Named after all that tells this file from any other of its name.
    fn path(&self, file: &Path) -> Option<PathBuf> {
        let stat = fs::metadata(file).ok()?;
        let facts = (stat.dev(), stat.ino(), stat.size(), stat.ctime(), stat.ctime_nsec());
        let hash = blake3::hash(format!("{facts:?} {:?} {}", file.file_name(), self.location).as_bytes());
        Some(self.dir.join(&hash.to_hex()[..32]))
    }

    /// True if `file` has a receipt, which is used up by this.
    pub fn take(&self, file: &Path) -> bool {
        self.path(file).is_some_and(|receipt| fs::remove_file(receipt).is_ok())
    }
}

/// The system identifier of the cluster in the directory `data`.
pub fn system_of(data: &Path) -> Result<u64, WalError> {
    let (path, mut bytes) = (data.join("global/pg_control"), [0; 8]);
    let read = fs::File::open(&path).and_then(|mut file| file.read_exact(&mut bytes));
    read.map_err(|error| SysError::at("read", &path, error))?;
    Ok(u64::from_le_bytes(bytes))
}

/// The names of the files that wait in the log directory `dir`, in order.
pub fn waiting(dir: &Path) -> std::io::Result<Vec<String>> {
    let entries = fs::read_dir(dir.join("archive_status"))?.flatten();
    let name = |entry: fs::DirEntry| Some(entry.file_name().to_str()?.strip_suffix(".ready")?.to_owned());
    let mut names: Vec<String> =
        entries.filter_map(name).filter(|name| File::parse(name).is_some()).collect();
    names.sort();
    Ok(names)
}

/// The segments of `timeline` or a later one, from the position `from` on, that the server in `data` has
/// marked with one of `marks`, such as `.done`. Empty for another cluster, and for a standby, which marks what
/// its primary has yet to archive.
pub fn marked(data: &Path, system: u64, (timeline, from): (u32, Lsn), marks: &[&str]) -> Vec<String> {
    if system_of(data).ok() != Some(system) || data.join("standby.signal").exists() {
        return Vec::new();
    }
    let dir = data.join("pg_wal");
    let is_wanted = |name: &String| {
        let Some(File::Segment(place)) = File::parse(name) else { return false };
        let bits = fs::metadata(dir.join(name)).map_or(0, |stat| stat.size().trailing_zeros());
        SIZE_BITS.contains(&bits) && place.timeline >= timeline && place.number(bits) >= from.0 >> bits
    };
    let name_of = |entry: fs::DirEntry| {
        let name = entry.file_name().into_string().ok()?;
        marks.iter().find_map(|mark| name.strip_suffix(*mark)).map(str::to_owned)
    };
    let entries = fs::read_dir(dir.join("archive_status")).into_iter().flatten().flatten();
    let mut names: Vec<String> = entries.filter_map(name_of).filter(is_wanted).collect();
    names.sort();
    names
}

/// Stores the file at `path`, and with `receipts` those that wait beside it. Succeeds only once that file is
/// durable in the repository; a failure of the others is left to their own calls.
pub fn push(
    (repository, config): (&Repository, Configured),
    path: &Path,
    receipts: Option<&Receipts>,
) -> Result<Pushed, WalError> {
    let (dir, keyring) = (path.parent().unwrap_or(Path::new("")), repository.keyring());
    let read = |name: &str| {
        let contents = read_bounded(&dir.join(name), FILE_MAX_BYTES)?;
        // The log's directory may be a link, so `..` would lead elsewhere.
        Plain::new(keyring, name, contents, || system_of(dir.parent().unwrap_or(Path::new(""))))
    };
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let first = read(&name)?;
    let size = 1 << first.stored.summary.map_or(20, |summary| summary.size_bits);
    let mut others = receipts.and_then(|_| waiting(dir).ok()).unwrap_or_default();
    others.retain(|other| *other != name);
    others.truncate((BATCH_MAX_BYTES / size).clamp(1, BATCH_MAX) as usize - 1);
    // A server that was recovered with archiving off never hands over the history of its timeline.
    let history = Some(history_name(first.stored.file.timeline())).filter(|name| dir.join(name).exists());
    let names = others.iter().chain(&history).chain([&first.stored.name]);
    let folders: BTreeSet<String> = names.map(|name| folder_of(first.stored.system, name)).collect();

    let looked = OnceLock::new();
    let look = || looked.get_or_init(|| Known::look(repository, config, &folders)).as_ref().ok();
    // A copy of the server that conflicts with this file must store none of the later ones either.
    let admitted = || look().filter(|known| known.has(&first.stored).is_ok());
    let own = || {
        let body = first.pack(keyring, if others.is_empty() { process::cpus() } else { 1 })?;
        let Some(known) = look() else { return Ok(Pushed::default()) };
        known.has(&first.stored)?;
        let mut pushed = Pushed::default();
        let is_new =
            |history: &&String| **history != name && known.files.iter().all(|one| one.name != **history);
        if let Some(history) = history.as_ref().filter(is_new) {
            let history = read(history)?;
            pushed = known.store(repository, &history, || history.pack(keyring, 1))?;
        }
        Ok::<_, WalError>(pushed.and(known.store(repository, &first, || Ok(body))?))
    };
    let other = |name: &String| {
        let receipt = receipts?.path(&dir.join(name))?;
        let plain = read(name).ok().filter(|plain| plain.stored.system == first.stored.system)?;
        let body = plain.pack(keyring, 1).ok()?;
        let pushed = admitted()?.store(repository, &plain, || Ok(body)).ok()?;
        // Without a receipt, the file's own call finds it in the repository.
        let _ = create_private_dir(&receipts?.dir).map(|()| fs::write(receipt, ""));
        Some(pushed)
    };
    let most = if repository.client().is_distant() { AT_ONCE_MAX } else { process::cpus() as u64 };
    let threads = (AT_ONCE_MAX_BYTES / size).clamp(1, most) as usize;
    let rest = || process::beside(|| admitted().is_some(), || parallel::map(threads, &others, other)).1;
    let (rest, own) = process::beside(rest, own);
    if let Some(Err(error)) = looked.into_inner() {
        return Err(error);
    }
    Ok(rest.into_iter().flatten().fold(own?, Pushed::and))
}

impl Pushed {
    pub fn and(self, other: Self) -> Self {
        Self { files: self.files + other.files, stored_bytes: self.stored_bytes + other.stored_bytes }
    }
}

/// Fails if the key was removed: no recovery would trust what it stores.
pub fn expect_member(repository: &Repository) -> Result<(), WalError> {
    let own = repository.keyring();
    let is_member = Members::load(repository)?.has(&own.signing_key().public(), own.role(), own.label());
    if is_member { Ok(()) } else { Err(WalError::Removed) }
}

/// What the repository has in the folders that are written to.
pub struct Known {
    pub files: Vec<Stored>,
    /// Has the current recipients.
    pub keyring: Keyring,
}

impl Known {
    fn look(
        repository: &Repository,
        config: Configured,
        folders: &BTreeSet<String>,
    ) -> Result<Self, WalError> {
        let (client, own) = (repository.client(), repository.keyring());
        let renew = || -> Result<Keyring, WalError> {
            Ok(match config {
                Configured::ByStore => own.clone(),
                Configured::ByKey => {
                    Keyring::from_contents(own.contents().clone(), &Config::load(client)?, own.origin())?
                }
            })
        };
        let folders: Vec<&String> = folders.iter().collect();
        let list =
            || parallel::try_map(client.at_once(folders.len()), &folders, |folder| client.list(folder));
        let (keyring, (is_member, listed)) =
            client.beside(renew, || client.beside(|| expect_member(repository), list));
        let (keyring, listed) = (keyring?, listed?);
        is_member?;
        let files = listed.iter().flatten().filter_map(|meta| Stored::parse(&meta.key)).collect();
        Ok(Self { files, keyring })
    }

    /// The stored file of the name of `new`; an error if it has other contents.
    fn has(&self, new: &Stored) -> Result<Option<&Stored>, WalError> {
        let mut same = self.files.iter().filter(|known| known.name == new.name);
        if same.clone().any(|known| known.digest != new.digest) {
            return Err(WalError::Conflict { system: new.system, name: new.name.clone() });
        }
        Ok(same.next())
    }

    /// Makes `plain` durable in the repository; `pack` compresses it.
    pub fn store(
        &self,
        repository: &Repository,
        plain: &Plain,
        pack: impl FnOnce() -> Result<Vec<u8>, WalError>,
    ) -> Result<Pushed, WalError> {
        let client = repository.client();
        let key = match self.has(&plain.stored)? {
            Some(known) => &known.key,
            None => {
                let body = plain.seal(&self.keyring, pack()?)?;
                let stored_bytes = body.len() as u64;
                match client.create(&plain.stored.key, body) {
                    // The key holds the hash of the contents, so they are the same.
                    Err(StoreError::AlreadyExists { .. }) => &plain.stored.key,
                    created => return Ok(created.map(|()| Pushed { files: 1, stored_bytes })?),
                }
            }
        };
        // An attempt that was killed may have reached too few replicas, or not have synced the directory.
        if client.store().replicas().is_some() || !client.is_distant() {
            let body = client.get_bounded(key, OBJECT_MAX_BYTES)?;
            let written = match client.store().replicas() {
                Some(_) => client.create(key, body),
                None => client.put(key, body),
            };
            match written {
                Ok(()) | Err(StoreError::AlreadyExists { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(Pushed::default())
    }
}
