//! Writes and deletions over SFTP.
//!
//! A directory is synced directly after the request that changes it, without waiting for that reply. That relies on a
//! server that works through its requests in order, as those with `fsync@openssh.com` do.

use std::collections::{HashSet, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock};

use ring::rand::{SecureRandom as _, SystemRandom};

use crate::base::hex;
use crate::store::key::{Key, RESERVED_SEGMENT};
use crate::store::reserve;
use crate::store::sftp::session::{Handle, POSIX_RENAME, Sftp, WINDOW_BYTES, if_possible, send};
use crate::store::sftp::wire::{Request, Verb};
use crate::store::ssh::fault::Fault;
use crate::sys::parallel::lock;

/// File name prefix of unfinished writes, as in a local directory.
pub const DRAFT: &str = "write-";

/// State shared by all connections of a store.
#[derive(Debug, Default)]
pub struct Memory {
    /// Folders whose names are known to be durable.
    durable: Mutex<HashSet<String>>,
    /// Drafts whose connection was lost.
    leftovers: Mutex<Vec<String>>,
    /// Serialises creates of one contested key, so that this process has a single winner even without exclusive create.
    turns: [tokio::sync::Mutex<()>; 32],
    has_swept: AtomicBool,
    /// Whether the server's plain rename overwrites, once that was tried.
    pub overwrites: OnceLock<bool>,
    pub lacks_sync: AtomicBool,
}

/// A write in progress.
struct Writing<'a> {
    key: &'a Key,
    body: &'a [u8],
    replace: bool,
    memory: &'a Memory,
}

impl Sftp {
    pub async fn write(&self, key: &Key, body: &[u8], replace: bool, memory: &Memory) -> Result<(), Fault> {
        let turn = usize::from(blake3::hash(key.as_str().as_bytes()).as_bytes()[0]) % memory.turns.len();
        let _turn = if key.is_contested() { Some(memory.turns[turn].lock().await) } else { None };
        let leftovers = std::mem::take(&mut *lock(&memory.leftovers));
        for draft in leftovers {
            drop(send(self.raw.remove(draft)));
        }
        let writing = Writing { key, body, replace, memory };
        let written = if memory.has_swept.swap(true, Ordering::Relaxed) {
            self.write_anyhow(&writing).await
        } else {
            both(self.write_anyhow(&writing), self.keep_up(reserve::is_threatened_by(key))).await
        };
        if written == Err(Fault::Exists) && key.is_contested() && memory.overwrites.get().is_none() {
            // An account that may not write cannot race either.
            if let Some(overwrites) = if_possible(self.rename_overwrites().await)? {
                let _ = memory.overwrites.set(overwrites);
            }
        }
        written
    }

    /// Writes again if a folder or the draft was removed meanwhile, or if the reserve can make room.
    async fn write_anyhow(&self, writing: &Writing<'_>) -> Result<(), Fault> {
        let written = match self.write_once(writing).await {
            Err(Fault::NotFound) => {
                lock(&writing.memory.durable).clear();
                self.write_once(writing).await
            }
            Err(Fault::Failed { .. } | Fault::Full) if reserve::is_for(writing.key) => {
                self.release_reserve().await?;
                self.write_once(writing).await
            }
            written => written,
        };
        match written {
            Err(Fault::NotFound) => Err(Fault::failed("its directory or its temporary file has vanished")),
            Err(Fault::Failed { why, .. }) => {
                Err(self.explain_failure(&why, writing.body.len() as u64).await)
            }
            written => written,
        }
    }

    async fn write_once(&self, writing: &Writing<'_>) -> Result<(), Fault> {
        let draft = self.draft_path()?;
        let written = self.write_through(&draft, writing).await;
        if written.is_err() && if_possible(self.raw.remove(draft.clone()).await).is_err() {
            lock(&writing.memory.leftovers).push(draft);
        }
        written
    }

    /// An unused path in `tmp/`.
    pub fn draft_path(&self) -> Result<String, Fault> {
        let mut random = [0; 16];
        SystemRandom::new().fill(&mut random).map_err(|_| Fault::failed("no random bytes"))?;
        Ok(self.path(&format!("{RESERVED_SEGMENT}/{DRAFT}{}", hex::encode(&random))))
    }

    async fn write_through(&self, draft: &str, writing: &Writing<'_>) -> Result<(), Fault> {
        let Writing { key, body, replace, memory } = *writing;
        let (folder, target) = (key.split().0, self.path(key.as_str()));
        // A file is durable only once every name in its path is, whoever made the folders.
        let is_new = !lock(&memory.durable).contains(folder);
        let folders = if is_new { ancestry(key) } else { vec![folder] };
        let _permit = self.permit(folders.len() + 1).await?;
        let mut making = Vec::new();
        if is_new {
            for name in [&[RESERVED_SEGMENT][..], &folders[1..]].concat() {
                making.push(send(self.make_folder(self.path(name))));
            }
        }
        let opening = send(self.open_new(draft.to_owned()));
        let looking = send(self.raw.lstat(target.clone()));
        let mut entering = Vec::new();
        for name in folders {
            entering.push(send(self.open_to_sync(self.path(name))));
        }
        let (mut denial, mut directories) = (None, Vec::new());
        for made in making {
            denial = made.await.err().filter(|fault| matches!(fault, Fault::Denied { .. })).or(denial);
        }
        for entered in entering {
            directories.extend(entered.await?);
        }
        let file = opening.await;
        if if_possible(looking.await)?.is_some() && !replace {
            // It may be this writer's own, from a connection that ended before the folder was synced.
            self.sync_all(&directories).await?;
            return Err(Fault::Exists);
        }
        let denied = |fault: Fault| denial.clone().filter(|_| fault == Fault::NotFound).unwrap_or(fault);
        if !self.fill_file(file.map_err(denied)?, body).await? {
            memory.lacks_sync.store(true, Ordering::Relaxed);
        }
        // The object that it replaces may still be repairable.
        if replace && !self.holds(draft, body).await? {
            return Err(Fault::failed("its disk gives back other bytes than were written"));
        }
        self.place(draft, &target, replace, &directories).await.map_err(denied)?;
        lock(&memory.durable).insert(folder.to_owned());
        Ok(())
    }

    /// Writes `body`, syncs and closes the file; `false` if the server cannot sync.
    pub async fn fill_file(&self, file: Handle<'_>, body: &[u8]) -> Result<bool, Fault> {
        let (mut pending, mut offset) = (VecDeque::new(), 0);
        for piece in body.chunks(self.write_bytes) {
            pending.push_back(send(self.raw.write(file.name(), offset, piece)));
            offset += piece.len() as u64;
            if pending.len() * self.write_bytes > WINDOW_BYTES
                && let Some(oldest) = pending.pop_front()
            {
                oldest.await?;
            }
        }
        let syncing = send(self.sync(file.name()));
        let closing = send(file.close());
        for written in pending {
            written.await?;
        }
        let is_synced = syncing.await?;
        closing.await.map(|()| is_synced)
    }

    /// Gives a draft its name, and syncs the `directories` that lead to it.
    async fn place(
        &self,
        draft: &str,
        target: &str,
        replace: bool,
        directories: &[Handle<'_>],
    ) -> Result<(), Fault> {
        if replace && !self.can_replace {
            // Only `repair` replaces objects, and only damaged ones, so the gap loses nothing.
            if_possible(self.raw.remove(target).await)?;
        }
        let renaming = send(self.rename(draft, target, replace && self.can_replace));
        let synced = self.sync_all(directories).await;
        match renaming.await {
            Ok(()) => synced,
            Err(fault) if replace || fault.is_lost() => Err(fault),
            // "Exists" has no status of its own.
            Err(fault) => Err(if_possible(self.raw.lstat(target).await)?.map_or(fault, |_| Fault::Exists)),
        }
    }

    pub async fn rename(&self, from: &str, to: &str, replace: bool) -> Result<(), Fault> {
        let request = if replace {
            Request::new(Verb::Extended).string(POSIX_RENAME)
        } else {
            Request::new(Verb::Rename)
        };
        Ok(self.raw.order(request.string(from).string(to)).await?)
    }

    async fn sync_all(&self, directories: &[Handle<'_>]) -> Result<(), Fault> {
        let mut syncing = Vec::new();
        for directory in directories {
            syncing.push(send(self.sync(directory.name())));
        }
        for synced in syncing {
            synced.await?;
        }
        Ok(())
    }

    pub async fn delete(&self, key: &Key) -> Result<(), Fault> {
        let _permit = self.permit(1).await?;
        let removing = send(self.raw.remove(self.path(key.as_str())));
        let folder = self.open_to_sync(self.path(key.split().0)).await?;
        match removing.await.map_err(Fault::from) {
            Ok(_) | Err(Fault::NotFound) => self.sync_all(folder.as_slice()).await,
            // A directory does not count as an object.
            Err(fault) => match self.stat(key).await {
                Err(Fault::NotFound) => Ok(()),
                _ => Err(fault),
            },
        }
    }
}

/// The folders that lead to `key`, from the root, which is `""`.
fn ancestry(key: &Key) -> Vec<&str> {
    let name = key.as_str();
    [""].into_iter().chain(name.match_indices('/').map(|(at, _)| &name[..at])).collect()
}

/// Runs `work`, and `chore` beside it, until both are done.
async fn both<T>(work: impl Future<Output = T>, chore: impl Future<Output = ()>) -> T {
    let (mut work, mut chore) = (std::pin::pin!(work), std::pin::pin!(chore));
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
