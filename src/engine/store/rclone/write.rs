//! Writes and deletions.
//!
//! rclone uploads from a file, so an object is first written to a spool file. A bucket shows an upload only when it is
//! complete. Other remotes may show half of it, so there it is uploaded to a draft in `tmp/`, and moved to its name.

use std::fs;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use crate::base::limits::{FEW_DATA_FOLDERS, FEW_FOLDERS_META};
use crate::base::time::Clock as _;
use crate::store::directory::ABANDONED_AFTER;
use crate::store::error::StoreError;
use crate::store::key::{ObjectKey, RESERVED_SEGMENT};
use crate::store::kind::ObjectKind;
use crate::store::rclone::daemon::{RcloneDaemon, random_name};
use crate::store::rclone::error::{ErrorClass, RcloneError};
use crate::store::rclone::session::{LOW_LEVEL_TRIES, RcloneSession, retry_step};
use crate::store::run_blocking;
use crate::sys::clock::SystemClock;

/// A draft's name goes on with its time, because not every remote has a usable one.
const DRAFT_PREFIX: &str = "draft-";
/// The kinds whose folders commands list, or to which several hosts may write at once.
const KINDS_WITH_FOLDERS: [ObjectKind; 14] = [
    ObjectKind::Slot,
    ObjectKind::Generation,
    ObjectKind::Pack,
    ObjectKind::Segment,
    ObjectKind::Snapshot,
    ObjectKind::Session,
    ObjectKind::Epoch,
    ObjectKind::Decision,
    ObjectKind::HostNote,
    ObjectKind::Evidence,
    ObjectKind::Runbook,
    ObjectKind::Log,
    ObjectKind::Parity,
    ObjectKind::Lookup,
];
/// How many objects of one name a deletion removes, on a remote that allows duplicates.
const DUPLICATES_MAX: usize = 16;

/// What a store's writes share, across sessions.
#[derive(Debug, Default)]
pub(super) struct WriteState {
    /// Serialises creates of one contested key, so that this process has a single winner.
    create_locks: [tokio::sync::Mutex<()>; 32],
    has_removed_drafts: AtomicBool,
}

/// A file in the daemon's directory, which is removed when this is dropped.
pub(super) struct SpoolFile {
    pub name: String,
    path: PathBuf,
}

impl SpoolFile {
    pub(super) fn unused(daemon: &RcloneDaemon) -> Self {
        let name = random_name();
        Self { path: daemon.dir.join(&name), name }
    }
}

impl Drop for SpoolFile {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}

impl RcloneSession {
    pub(super) async fn write(
        &self,
        key: &ObjectKey,
        body: Bytes,
        replace: bool,
        state: &WriteState,
    ) -> Result<(), RcloneError> {
        let index =
            usize::from(blake3::hash(key.as_str().as_bytes()).as_bytes()[0]) % state.create_locks.len();
        let _guard = if key.is_contested() { Some(state.create_locks[index].lock().await) } else { None };
        self.remove_abandoned_drafts(key, state).await;
        let spool = self.spool(body).await?;
        // Without `IgnoreTimes`, rclone keeps an object of the same size and time, and reports success.
        let on_conflict =
            if replace { json!({ "IgnoreTimes": true }) } else { json!({ "IgnoreExisting": true }) };
        if !self.uses_drafts() {
            return self.upload(&spool, key.as_str(), on_conflict).await;
        }
        let draft =
            format!("{RESERVED_SEGMENT}/{DRAFT_PREFIX}{}-{}", SystemClock.now().seconds, random_name());
        let uploaded = self.upload(&spool, &draft, json!({ "NoCheckDest": true, "Inplace": true })).await;
        drop(spool);
        let result = match uploaded {
            Ok(()) => match self.move_into_place(&draft, key, replace, on_conflict).await {
                Err(RcloneError::Exists) => Err(RcloneError::Exists),
                // The draft stays after an error: a MOVE that arrives late and misses it may delete the destination.
                result => return result,
            },
            failed => failed,
        };
        let _ = self.delete_file(&draft).await;
        result
    }

    fn uses_drafts(&self) -> bool {
        self.has_feature("Move") && !self.has_feature("BucketBased")
    }

    async fn spool(&self, body: Bytes) -> Result<SpoolFile, RcloneError> {
        let (spool, location) = (SpoolFile::unused(&self.daemon), self.address.location());
        let written = run_blocking(move || match fs::write(&spool.path, body) {
            Ok(()) => Ok(spool),
            Err(source) => {
                let key = spool.path.display().to_string();
                Err(StoreError::Io { location, key, action: "write the local spool file", source })
            }
        });
        written.await.map_err(|error| {
            // Somebody has emptied the cache directory.
            if self.daemon.socket().exists() {
                return RcloneError::Store(error);
            }
            self.daemon.mark_dead();
            RcloneError::Disconnected
        })
    }

    async fn upload(&self, spool: &SpoolFile, path: &str, mut config: Value) -> Result<(), RcloneError> {
        config["LowLevelRetries"] = LOW_LEVEL_TRIES.into();
        let input = json!({
            "srcFs": self.daemon.dir, "srcRemote": spool.name,
            "dstFs": self.address.fs(), "dstRemote": path,
            "_config": config,
        });
        self.transfer("operations/copyfile", input).await
    }

    async fn move_into_place(
        &self,
        draft: &str,
        key: &ObjectKey,
        replace: bool,
        mut config: Value,
    ) -> Result<(), RcloneError> {
        // rclone deletes an object before it moves another there, although these servers replace it in one request.
        if replace && self.settings.backend_types().iter().all(|name| ["webdav", "local"].contains(name)) {
            config["NoCheckDest"] = true.into();
        }
        let fs = self.address.fs();
        let input = json!({ "srcFs": fs, "srcRemote": draft, "dstFs": fs, "dstRemote": key.as_str(), "_config": config });
        // Only a request that was refused is certain not to arrive later.
        retry_step(&[ErrorClass::Throttled], || self.transfer("operations/movefile", input.clone())).await
    }

    /// Copies or moves a file; `Exists` if rclone has skipped it.
    async fn transfer(&self, method: &str, input: Value) -> Result<(), RcloneError> {
        match self.daemon.call_with_stats::<IgnoredAny>(method, input).await {
            Ok((_, stats)) if stats.transfers + stats.renames == 0 => Err(RcloneError::Exists),
            Ok(_) => Ok(()),
            Err(RcloneError::NotFound) => Err(RcloneError::Inconsistent("the upload has vanished".into())),
            Err(error) => Err(error),
        }
    }

    pub(super) async fn delete(&self, key: &ObjectKey, state: &WriteState) -> Result<(), RcloneError> {
        self.remove_abandoned_drafts(key, state).await;
        for _ in 0..if self.has_feature("DuplicateFiles") { DUPLICATES_MAX } else { 1 } {
            match self.delete_file(key.as_str()).await {
                Err(error) if error.is_missing() => break,
                result => result?,
            }
        }
        Ok(())
    }

    async fn delete_file(&self, path: &str) -> Result<(), RcloneError> {
        self.daemon.call::<IgnoredAny>("operations/deletefile", self.input(path)).await.map(drop)
    }

    /// Runs once, and only in a command that changes packs, because it takes a request. The store works without it, so
    /// failures are ignored.
    async fn remove_abandoned_drafts(&self, key: &ObjectKey, state: &WriteState) {
        if key.kind() != ObjectKind::Pack
            || !self.uses_drafts()
            || state.has_removed_drafts.swap(true, Ordering::Relaxed)
        {
            return;
        }
        let cutoff_seconds = SystemClock.now().minus(ABANDONED_AFTER).seconds;
        let started_at = |path: &str| path.split_once(DRAFT_PREFIX)?.1.split('-').next()?.parse::<i64>().ok();
        for draft in self.list_folder(self.input(RESERVED_SEGMENT), false).await.unwrap_or_default() {
            if started_at(&draft.path).is_some_and(|seconds| seconds < cutoff_seconds) {
                let _ = self.delete_file(&draft.path).await;
            }
        }
    }

    /// Creates the store's bucket or folders. Two hosts that each create a folder on first use would get two of them on
    /// Google Drive, so there those of new packs are created too.
    pub(super) async fn create_folders(&self) -> Result<(), RcloneError> {
        let mut folders = vec![String::new()];
        if self.has_feature("CanHaveEmptyDirectories") && self.uses_drafts() {
            folders.push(RESERVED_SEGMENT.into());
            folders.extend(KINDS_WITH_FOLDERS.map(|kind| kind.prefix().trim_end_matches('/').to_owned()));
        }
        if self.has_feature("DuplicateFiles") {
            let of_packs = FEW_DATA_FOLDERS.chain([FEW_FOLDERS_META]);
            folders.extend(of_packs.map(|number| format!("{}{number:02x}", ObjectKind::Pack.prefix())));
        }
        for folder in folders {
            let create = || self.daemon.call::<IgnoredAny>("operations/mkdir", self.input(&folder));
            retry_step(&[ErrorClass::Throttled], create).await?;
        }
        Ok(())
    }
}
