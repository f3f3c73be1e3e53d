//! Per-job state on this machine: the job's key, its lock, and the owner names for its files cache.

use std::path::{Path, PathBuf};

use crate::backup::entries::OwnerNames;
use crate::backup::error::BackupError;
use crate::backup::options::BackupOptions;
use crate::repo::config::disk::DiskId;
use crate::sources::files_cache::FilesCacheHeader;
use crate::sys::file::create_private_dir;
use crate::sys::lock::{FileLock, FileLockError};

/// A key shared by all backups of one job: a hash of the job name (or else the host) and the sources.
pub(crate) fn job_key(options: &BackupOptions, names: &[String]) -> String {
    let mut hasher = blake3::Hasher::new();
    match &options.job {
        Some(job) => hasher.update(b"job\0").update(job.as_bytes()),
        None => hasher.update(b"sources\0").update(options.host.as_bytes()),
    };
    for name in names {
        hasher.update(b"\0").update(name.as_bytes());
    }
    hasher.finalize().to_hex()[..32].to_owned()
}

/// Locks the job `job` while the returned guard exists. If the state directory cannot be used there is no
/// lock: two simultaneous runs do the same work twice but harm nothing.
pub(crate) fn lock_job(state_dir: &Path, job: &str) -> Result<Option<FileLock>, BackupError> {
    let dir = state_dir.join("locks");
    if create_private_dir(&dir).is_err() {
        return Ok(None);
    }
    match FileLock::acquire(&dir.join(format!("{job}.lock"))) {
        Err(FileLockError::Sys(_)) => Ok(None),
        locked => Ok(Some(locked?)),
    }
}

/// The file that names the session of the job's running or interrupted backup.
pub(crate) fn session_marker(state_dir: &Path, job: &str, disk: DiskId) -> PathBuf {
    state_dir.join("locks").join(format!("{job}{}.session", disk.suffix()))
}

/// Merges this backup's owner names with the previous backup's, which copied lines may still use.
pub(crate) fn merged_names(old: Option<FilesCacheHeader>, new: &OwnerNames) -> OwnerNames {
    let mut names = new.clone();
    if let Some(old) = old {
        for (uid, name) in old.users {
            names.users.entry(uid).or_insert(name);
        }
        for (gid, name) in old.groups {
            names.groups.entry(gid).or_insert(name);
        }
    }
    names
}
