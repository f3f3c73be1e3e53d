//! A store in a directory on an SFTP server, laid out like a local one.
//!
//! An object is written in `tmp/`, synced, and given its name by the protocol's plain rename, which OpenSSH refuses if
//! the name is taken. Other servers overwrite instead, so a create also checks for the name first; the first create
//! that finds its name taken probes how this server behaves. Requests that need not wait for each other are sent
//! together: a create takes three round trips, a read two.

mod channel;
mod housekeeping;
mod read;
mod session;
mod wire;
mod write;

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use crate::store::key::{ObjectKey, check_prefix};
use crate::store::operation::StoreOperation;
use crate::store::sftp::read::ReadExtent;
use crate::store::sftp::session::SftpSession;
use crate::store::sftp::write::SftpSharedState;
use crate::store::ssh::address::SshAddress;
use crate::store::ssh::pool::SshPool;
use crate::store::ssh::{ServerCapabilities, SshOptions};
use crate::store::{ObjectMeta, Store, StoreFuture};

#[derive(Debug)]
pub struct SftpStore {
    pool: Arc<SshPool<SftpSession>>,
    shared: SftpSharedState,
}

impl SftpStore {
    /// Connects when it is first used. `create` creates the directory if it is missing.
    pub fn new(address: SshAddress, options: &SshOptions, create: bool) -> Self {
        Self { pool: SshPool::new(address, options.clone(), create), shared: SftpSharedState::default() }
    }

    /// The names in the store's directory, whether they are objects or not.
    pub fn top_level_names(&self) -> StoreFuture<'_, Vec<String>> {
        Box::pin(self.pool.run((StoreOperation::List, "its directory"), 0, |sftp| async move {
            Ok(sftp.entries("").await?.into_iter().map(|entry| entry.name).collect())
        }))
    }

    fn write<'a>(&'a self, action: StoreOperation, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        Box::pin(self.pool.run((action, key.as_str()), body.len() as u64, move |sftp| async move {
            sftp.write(key, &body, action == StoreOperation::Put, &self.shared).await
        }))
    }
}

impl Store for SftpStore {
    fn location(&self) -> String {
        self.pool.location()
    }

    fn prepare(&self) -> Option<StoreFuture<'_, ()>> {
        self.pool.prepare()
    }

    fn lacks_exclusive_create(&self) -> bool {
        self.shared.rename_overwrites.get() == Some(&true)
    }

    fn server_capabilities(&self) -> Option<ServerCapabilities> {
        Some(ServerCapabilities {
            lacks_sync: self.shared.lacks_sync.load(Ordering::Relaxed),
            ..Default::default()
        })
    }

    fn create<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        self.write(StoreOperation::Create, key, body)
    }

    fn put<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        self.write(StoreOperation::Put, key, body)
    }

    fn get_bounded<'a>(&'a self, key: &'a ObjectKey, max_bytes: u64) -> StoreFuture<'a, Bytes> {
        Box::pin(self.pool.run((StoreOperation::Get, key.as_str()), 0, move |sftp| async move {
            sftp.read(key, ReadExtent::Whole { max_bytes }).await
        }))
    }

    fn get_range<'a>(&'a self, key: &'a ObjectKey, range: Range<u64>) -> StoreFuture<'a, Bytes> {
        let bytes = range.end.saturating_sub(range.start);
        Box::pin(self.pool.run((StoreOperation::GetRange, key.as_str()), bytes, move |sftp| async move {
            sftp.read(key, ReadExtent::Range(range)).await
        }))
    }

    fn stat<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ObjectMeta> {
        Box::pin(
            self.pool.run((StoreOperation::Stat, key.as_str()), 0, move |sftp| async move {
                sftp.stat(key).await
            }),
        )
    }

    fn list<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectMeta>> {
        Box::pin(async move {
            check_prefix(prefix)?;
            let subject = if prefix.is_empty() { "its objects" } else { prefix };
            self.pool.run((StoreOperation::List, subject), 0, |sftp| read::list(sftp, prefix)).await
        })
    }

    fn delete<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ()> {
        Box::pin(self.pool.run((StoreOperation::Delete, key.as_str()), 0, move |sftp| async move {
            sftp.delete(key).await
        }))
    }
}
