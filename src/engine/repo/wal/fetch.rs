//! Fetches one WAL file, as PostgreSQL's `restore_command`.
//!
//! The server takes "there is no such file" as the end of the WAL, and starts accepting connections. So that answer is
//! given only for a file that is known to be absent, with none after it. The next segments are fetched too, into a
//! directory of ours; only the server may put files into `pg_wal`.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use crate::repo::wal::archive::WalArchive;
use crate::repo::wal::authors::WalReader;
use crate::repo::wal::error::WalError;
use crate::repo::wal::name::{WalFile, WalObject, key_prefix};
use crate::repo::wal::stream::read_ahead_count;
use crate::store::error::StoreError;
use crate::sys::file::{atomic_replace, create_private_dir};
use crate::sys::{parallel, process};

/// Minimum number of segments that one call fetches, so that the repository is opened once for many.
const BATCH_MIN: usize = 8;

/// The segments that were fetched ahead for one server.
pub struct WalSpool(PathBuf);

impl WalSpool {
    /// `owner_id` identifies the server and repository. The files are not synced, so they are valid only until the machine
    /// restarts; `None` if the boot id is unavailable.
    pub fn new(cache: &Path, owner_id: &str) -> Option<Self> {
        let short_hash = |text: &str| blake3::hash(text.as_bytes()).to_hex()[..16].to_owned();
        Some(Self(
            cache.join("wal-fetched").join(short_hash(owner_id)).join(short_hash(&process::boot_id()?)),
        ))
    }

    /// Moves the file `name` to `to`; false if it is not here.
    pub fn take(&self, name: &str, to: &Path) -> bool {
        let spooled = self.0.join(name);
        fs::rename(&spooled, to).is_ok()
            || fs::copy(&spooled, to).is_ok() && fs::remove_file(&spooled).is_ok()
    }

    /// Removes prefetched files that no server requested. False if the directory cannot be used.
    fn clear(&self) -> bool {
        let _ = self.0.parent().map(fs::remove_dir_all);
        create_private_dir(&self.0).is_ok()
    }
}

/// Writes the file `name` of `system` to `to`. Returns false if the WAL ends before it.
pub fn fetch(
    reader: &WalReader<'_>,
    system: u64,
    name: &str,
    to: &Path,
    spool: Option<&WalSpool>,
) -> Result<bool, WalError> {
    let not_wal_error =
        || WalError::NotWalFile { path: name.to_owned(), why: "PostgreSQL does not use this file name" };
    let file = WalFile::parse(name).ok_or_else(not_wal_error)?;
    let listed = reader.repository.client().list(&key_prefix(system, name))?;
    let objects: Vec<WalObject> = listed.iter().filter_map(|meta| WalObject::parse(&meta.key)).collect();
    let is_unique = |one: &WalObject| objects.iter().all(|other| other.name != one.name || other == one);
    let Some(wanted) = objects.iter().find(|stored| stored.name == name) else {
        return match confirm_missing(reader, system, name, file)? {
            MissingFileOutcome::End => Ok(false),
            MissingFileOutcome::Arrived(stored) => write(to, &reader.read(&stored)?).map(|()| true),
        };
    };
    if !is_unique(wanted) {
        let archive = WalArchive::load(reader.repository, system)?.validated(reader.repository)?;
        if archive.conflicts.contains(name) {
            return Err(WalError::Conflict { system, name: name.to_owned() });
        }
        return write(to, &reader.read(archive.file(name).unwrap_or(wanted))?).map(|()| true);
    }
    let spool = spool.filter(|spool| wanted.summary.is_some() && spool.clear());
    let threads = read_ahead_count(reader, wanted);
    let later = objects.iter().filter(|one| one.summary.is_some() && one.name.as_str() > name);
    let count = if threads > 1 { threads.max(BATCH_MIN) } else { 0 };
    let later: Vec<&WalObject> = later.take(count).filter(|one| is_unique(one)).collect();
    // A segment that fails here fails again when it is asked for.
    let spool_one =
        |one: &&WalObject| Some(write(&spool?.0.join(&one.name), &reader.read(one).ok()?).is_ok());
    let (_, contents) =
        process::run_concurrently(|| parallel::map(threads, &later, spool_one), || reader.read(wanted));
    write(to, &contents?).map(|()| true)
}

fn write(path: &Path, contents: &[u8]) -> Result<(), WalError> {
    Ok(atomic_replace(path, |file| file.write_all(contents))?)
}

enum MissingFileOutcome {
    End,
    /// The file was stored a moment ago.
    Arrived(WalObject),
}

/// Fails unless the WAL really ends before `file`.
fn confirm_missing(
    reader: &WalReader<'_>,
    system: u64,
    name: &str,
    file: WalFile,
) -> Result<MissingFileOutcome, WalError> {
    let (client, archive) = (reader.repository.client(), WalArchive::load(reader.repository, system)?);
    if let Some((stored, _)) = archive.files.iter().find(|(stored, _)| stored.name == name) {
        return Ok(MissingFileOutcome::Arrived(stored.clone()));
    }
    if client.store().replicas().is_some_and(|replicas| replicas.replica_set().is_incomplete()) {
        let why = format!("no response from {}, which may have it", client.unreachable_replicas().join(", "))
            .into();
        let (location, key) = (client.location(), name.to_owned());
        return Err(StoreError::Quorum { location, key, action: "look for", why }.into());
    }
    if archive.files.is_empty() {
        return Err(WalError::UnresolvedTarget(format!("the repository has no WAL of system {system}")));
    }
    if let Some((key, reason)) = archive.damaged_histories.first_key_value() {
        return Err(WalError::Damaged { key: key.clone(), what: reason.clone() });
    }
    let is_followed = match file {
        WalFile::Segment(segment_id) => {
            let number = segment_id.number(archive.size_bits);
            let continues = |line| {
                !archive.segments_on(line, number).is_empty() || archive.lost_end(line) >= Some(number)
            };
            archive.timelines.iter().any(|line| archive.segment_name(line, number) == name && continues(line))
        }
        WalFile::History(timeline) => {
            timeline > 1 && archive.timelines.iter().any(|line| line.timeline >= timeline)
        }
        WalFile::Other(_) => false,
    };
    if is_followed {
        Err(WalError::Gap { name: name.to_owned(), reach: String::new() })
    } else {
        Ok(MissingFileOutcome::End)
    }
}
