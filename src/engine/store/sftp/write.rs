//! Writes and deletions over SFTP.
//!
//! A directory is synced directly after the request that changes it, without waiting for that reply. That relies on a
//! server that works through its requests in order, as those with `fsync@openssh.com` do.

use std::collections::{HashSet, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock};

use ring::rand::{SecureRandom as _, SystemRandom};

use crate::base::hex;
use crate::store::key::{ObjectKey, RESERVED_SEGMENT};
use crate::store::reserve;
use crate::store::sftp::session::{
    POSIX_RENAME, SftpHandle, SftpSession, WINDOW_BYTES, ignore_refusal, send,
};
use crate::store::sftp::wire::{PacketType, SftpRequest};
use crate::store::ssh::error::RemoteError;
use crate::sys::parallel::lock;

/// File name prefix of unfinished writes, as in a local directory.
pub(crate) const DRAFT_PREFIX: &str = "write-";

/// State shared by all connections of a store.
#[derive(Debug, Default)]
pub(crate) struct SftpSharedState {
    /// Folders whose names are known to be durable.
    durable_folders: Mutex<HashSet<String>>,
    /// Drafts whose connection was lost.
    orphaned_drafts: Mutex<Vec<String>>,
    /// Serialises creates of one contested key, so that this process has a single winner even without exclusive create.
    create_locks: [tokio::sync::Mutex<()>; 32],
    has_run_housekeeping: AtomicBool,
    /// Whether the server's plain rename overwrites, once that was tried.
    pub rename_overwrites: OnceLock<bool>,
    pub lacks_sync: AtomicBool,
}

/// A write in progress.
struct SftpWrite<'a> {
    key: &'a ObjectKey,
    body: &'a [u8],
    replace: bool,
    shared: &'a SftpSharedState,
}

impl SftpSession {
    pub(crate) async fn write(
        &self,
        key: &ObjectKey,
        body: &[u8],
        replace: bool,
        shared: &SftpSharedState,
    ) -> Result<(), RemoteError> {
        let lock_index =
            usize::from(blake3::hash(key.as_str().as_bytes()).as_bytes()[0]) % shared.create_locks.len();
        let _create_guard =
            if key.is_contested() { Some(shared.create_locks[lock_index].lock().await) } else { None };
        let orphaned_drafts = std::mem::take(&mut *lock(&shared.orphaned_drafts));
        for draft in orphaned_drafts {
            drop(send(self.channel.remove(draft)));
        }
        let request = SftpWrite { key, body, replace, shared };
        let written = if shared.has_run_housekeeping.swap(true, Ordering::Relaxed) {
            self.write_with_retry(&request).await
        } else {
            join(self.write_with_retry(&request), self.run_housekeeping(reserve::must_fill_before(key))).await
        };
        if written == Err(RemoteError::Exists)
            && key.is_contested()
            && shared.rename_overwrites.get().is_none()
        {
            // An account that may not write cannot race either.
            if let Some(overwrites) = ignore_refusal(self.probe_rename_overwrites().await)? {
                let _ = shared.rename_overwrites.set(overwrites);
            }
        }
        written
    }

    /// Writes again if a folder or the draft was removed meanwhile, or if the reserve can make room.
    async fn write_with_retry(&self, request: &SftpWrite<'_>) -> Result<(), RemoteError> {
        let written = match self.write_once(request).await {
            Err(RemoteError::NotFound) => {
                lock(&request.shared.durable_folders).clear();
                self.write_once(request).await
            }
            Err(RemoteError::Failed { .. } | RemoteError::Full) if reserve::is_usable_by(request.key) => {
                self.release_reserve().await?;
                self.write_once(request).await
            }
            written => written,
        };
        match written {
            Err(RemoteError::NotFound) => {
                Err(RemoteError::failed("the directory or the temporary file has vanished"))
            }
            Err(RemoteError::Failed { why, .. }) => {
                Err(self.explain_failure(&why, request.body.len() as u64).await)
            }
            written => written,
        }
    }

    async fn write_once(&self, request: &SftpWrite<'_>) -> Result<(), RemoteError> {
        let draft = self.draft_path()?;
        let written = self.write_via_draft(&draft, request).await;
        if written.is_err() && ignore_refusal(self.channel.remove(draft.clone()).await).is_err() {
            lock(&request.shared.orphaned_drafts).push(draft);
        }
        written
    }

    /// An unused path in `tmp/`.
    pub(crate) fn draft_path(&self) -> Result<String, RemoteError> {
        let mut random = [0; 16];
        SystemRandom::new().fill(&mut random).map_err(|_| RemoteError::failed("no random bytes"))?;
        Ok(self.path(&format!("{RESERVED_SEGMENT}/{DRAFT_PREFIX}{}", hex::encode(&random))))
    }

    async fn write_via_draft(&self, draft: &str, request: &SftpWrite<'_>) -> Result<(), RemoteError> {
        let SftpWrite { key, body, replace, shared } = *request;
        let (folder, target) = (key.split().0, self.path(key.as_str()));
        // A file is durable only once every name in its path is, whoever made the folders.
        let is_new_folder = !lock(&shared.durable_folders).contains(folder);
        let folders = if is_new_folder { ancestor_folders(key) } else { vec![folder] };
        let _permit = self.acquire_handles(folders.len() + 1).await?;
        let mut mkdir_requests = Vec::new();
        if is_new_folder {
            for name in [&[RESERVED_SEGMENT][..], &folders[1..]].concat() {
                mkdir_requests.push(send(self.create_folder(self.path(name))));
            }
        }
        let open_request = send(self.open_new(draft.to_owned()));
        let target_stat = send(self.channel.lstat(target.clone()));
        let mut open_dir_requests = Vec::new();
        for name in folders {
            open_dir_requests.push(send(self.open_to_sync(self.path(name))));
        }
        let (mut denial, mut directories) = (None, Vec::new());
        for mkdir_request in mkdir_requests {
            denial = mkdir_request
                .await
                .err()
                .filter(|fault| matches!(fault, RemoteError::Denied { .. }))
                .or(denial);
        }
        for open_dir_request in open_dir_requests {
            directories.extend(open_dir_request.await?);
        }
        let file = open_request.await;
        if ignore_refusal(target_stat.await)?.is_some() && !replace {
            // The existing file may be this writer's own, from a connection that ended before the folder was synced.
            self.sync_all(&directories).await?;
            return Err(RemoteError::Exists);
        }
        let prefer_denial =
            |error: RemoteError| denial.clone().filter(|_| error == RemoteError::NotFound).unwrap_or(error);
        if !self.write_and_close(file.map_err(prefer_denial)?, body).await? {
            shared.lacks_sync.store(true, Ordering::Relaxed);
        }
        // The object that it replaces may still be repairable.
        if replace && !self.file_starts_with(draft, body).await? {
            return Err(RemoteError::failed(
                "the data read back from its disk differs from the data written",
            ));
        }
        self.rename_into_place(draft, &target, replace, &directories).await.map_err(prefer_denial)?;
        lock(&shared.durable_folders).insert(folder.to_owned());
        Ok(())
    }

    /// Writes `body`, syncs and closes the file; `false` if the server cannot sync.
    pub(crate) async fn write_and_close(
        &self,
        file: SftpHandle<'_>,
        body: &[u8],
    ) -> Result<bool, RemoteError> {
        let (mut pending, mut offset) = (VecDeque::new(), 0);
        for piece in body.chunks(self.max_write_bytes) {
            pending.push_back(send(self.channel.write(file.raw_handle(), offset, piece)));
            offset += piece.len() as u64;
            if pending.len() * self.max_write_bytes > WINDOW_BYTES
                && let Some(oldest) = pending.pop_front()
            {
                oldest.await?;
            }
        }
        let sync_request = send(self.sync(file.raw_handle()));
        let close_request = send(file.close());
        for write_request in pending {
            write_request.await?;
        }
        let is_synced = sync_request.await?;
        close_request.await.map(|()| is_synced)
    }

    /// Renames a draft into place, and syncs the `directories` that lead to it.
    async fn rename_into_place(
        &self,
        draft: &str,
        target: &str,
        replace: bool,
        directories: &[SftpHandle<'_>],
    ) -> Result<(), RemoteError> {
        if replace && !self.can_replace {
            // Only `repair` replaces objects, and only damaged ones, so the gap loses nothing.
            ignore_refusal(self.channel.remove(target).await)?;
        }
        let rename_request = send(self.rename(draft, target, replace && self.can_replace));
        let synced = self.sync_all(directories).await;
        match rename_request.await {
            Ok(()) => synced,
            Err(fault) if replace || fault.is_connection_lost() => Err(fault),
            // "Exists" has no status of its own.
            Err(fault) => {
                Err(ignore_refusal(self.channel.lstat(target).await)?.map_or(fault, |_| RemoteError::Exists))
            }
        }
    }

    pub(crate) async fn rename(&self, from: &str, to: &str, replace: bool) -> Result<(), RemoteError> {
        let request = if replace {
            SftpRequest::new(PacketType::Extended).string(POSIX_RENAME)
        } else {
            SftpRequest::new(PacketType::Rename)
        };
        Ok(self.channel.request_status(request.string(from).string(to)).await?)
    }

    async fn sync_all(&self, directories: &[SftpHandle<'_>]) -> Result<(), RemoteError> {
        let mut sync_requests = Vec::new();
        for directory in directories {
            sync_requests.push(send(self.sync(directory.raw_handle())));
        }
        for sync_request in sync_requests {
            sync_request.await?;
        }
        Ok(())
    }

    pub(crate) async fn delete(&self, key: &ObjectKey) -> Result<(), RemoteError> {
        let _permit = self.acquire_handles(1).await?;
        let remove_request = send(self.channel.remove(self.path(key.as_str())));
        let folder = self.open_to_sync(self.path(key.split().0)).await?;
        match remove_request.await.map_err(RemoteError::from) {
            Ok(_) | Err(RemoteError::NotFound) => self.sync_all(folder.as_slice()).await,
            // A directory does not count as an object.
            Err(fault) => match self.stat(key).await {
                Err(RemoteError::NotFound) => Ok(()),
                _ => Err(fault),
            },
        }
    }
}

/// The folders that lead to `key`, from the root, which is `""`.
fn ancestor_folders(key: &ObjectKey) -> Vec<&str> {
    let name = key.as_str();
    [""].into_iter().chain(name.match_indices('/').map(|(at, _)| &name[..at])).collect()
}

/// Runs `work` and `chore` concurrently until both are done.
async fn join<T>(work: impl Future<Output = T>, background: impl Future<Output = ()>) -> T {
    let (mut work, mut chore) = (std::pin::pin!(work), std::pin::pin!(background));
    let mut is_done = false;
    let result = std::future::poll_fn(|context| {
        is_done = is_done || chore.as_mut().poll(context).is_ready();
        work.as_mut().poll(context)
    })
    .await;
    if !is_done {
        chore.await;
    }
    result
}
