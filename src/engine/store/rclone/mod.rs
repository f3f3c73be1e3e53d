//! A store on a remote of rclone, which reaches Azure, Google Drive, OneDrive, Dropbox, WebDAV and others.
//!
//! The process runs its own `rclone rcd` (`daemon`), and calls it over a Unix socket (`api`). rclone is made for copying
//! files, and promises less than a store does: `write`, `read` and `list` each say how they make up for that. What
//! cannot be made up for is a conditional write, so racing creates have one winner only within a process.

pub mod address;
mod api;
pub mod config_text;
mod daemon;
mod error;
mod list;
pub mod program;
mod read;
mod session;
pub mod settings;
mod write;

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use crate::store::error::StoreError;
use crate::store::key::{ObjectKey, check_prefix};
use crate::store::operation::StoreOperation;
use crate::store::rclone::address::RcloneAddress;
use crate::store::rclone::error::RcloneError;
use crate::store::rclone::program::RcloneOptions;
use crate::store::rclone::session::{RcloneSession, SessionSlot};
use crate::store::rclone::settings::RemoteSettings;
use crate::store::rclone::write::WriteState;
use crate::store::ssh::ServerCapabilities;
use crate::store::{ObjectMeta, Store, StoreFuture};

#[derive(Debug)]
pub struct RcloneStore {
    slot: SessionSlot,
    writes: WriteState,
    /// Set once the folders exist; `None` for a store that is not being created.
    folders: Option<tokio::sync::OnceCell<()>>,
}

impl RcloneStore {
    /// Starts rclone when it is first used. `create` creates the store's folders.
    pub fn new(address: RcloneAddress, options: &RcloneOptions, create: bool) -> Self {
        Self {
            slot: SessionSlot::new(address, options),
            writes: WriteState::default(),
            folders: create.then(Default::default),
        }
    }

    /// The names in the store's folder, whether they are objects or not.
    pub fn top_level_names(&self) -> StoreFuture<'_, Vec<String>> {
        self.run(StoreOperation::List, "its folder", |session| async move { session.top_level_names().await })
    }

    /// The settings of the remote, and of those that it is built on. Asks no server.
    pub fn settings(&self) -> StoreFuture<'_, RemoteSettings> {
        Box::pin(async { Ok(self.slot.current().await?.settings.clone()) })
    }

    fn run<'a, T, F: Future<Output = Result<T, RcloneError>> + Send>(
        &'a self,
        action: StoreOperation,
        subject: &'a str,
        work: impl FnOnce(Arc<RcloneSession>) -> F + Send + 'a,
    ) -> StoreFuture<'a, T> {
        Box::pin(async move {
            let session = self.slot.current().await?;
            let to_store_error =
                |error: RcloneError| error.into_store_error(session.error_origin(), action, subject);
            session.connect().await.map_err(to_store_error)?;
            work(Arc::clone(&session)).await.map_err(to_store_error)
        })
    }

    async fn start(&self) -> Result<(), StoreError> {
        self.slot.current().await?;
        let Some(folders) = &self.folders else { return Ok(()) };
        let create = || {
            self.run(StoreOperation::Create, "its folders", |session| async move {
                session.create_folders().await
            })
        };
        folders.get_or_try_init(create).await.map(drop)
    }

    fn write<'a>(&'a self, action: StoreOperation, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        self.run(action, key.as_str(), move |session| async move {
            session.write(key, body, action == StoreOperation::Put, &self.writes).await
        })
    }
}

impl Store for RcloneStore {
    fn location(&self) -> String {
        self.slot.address.location()
    }

    fn prepare(&self) -> Option<StoreFuture<'_, ()>> {
        Some(Box::pin(self.start()))
    }

    fn lacks_exclusive_create(&self) -> bool {
        true
    }

    fn server_capabilities(&self) -> Option<ServerCapabilities> {
        self.slot.capabilities()
    }

    fn create<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        self.write(StoreOperation::Create, key, body)
    }

    fn put<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        self.write(StoreOperation::Put, key, body)
    }

    fn get_bounded<'a>(&'a self, key: &'a ObjectKey, max_bytes: u64) -> StoreFuture<'a, Bytes> {
        self.run(StoreOperation::Get, key.as_str(), move |session| async move {
            session.read(key, max_bytes).await
        })
    }

    fn get_range<'a>(&'a self, key: &'a ObjectKey, range: Range<u64>) -> StoreFuture<'a, Bytes> {
        self.run(StoreOperation::GetRange, key.as_str(), move |session| async move {
            session.read_range(key, range).await
        })
    }

    fn stat<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ObjectMeta> {
        self.run(StoreOperation::Stat, key.as_str(), move |session| async move { session.stat(key).await })
    }

    fn list<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectMeta>> {
        Box::pin(async move {
            check_prefix(prefix)?;
            let subject = if prefix.is_empty() { "its objects" } else { prefix };
            self.run(StoreOperation::List, subject, |session| list::list(session, prefix)).await
        })
    }

    fn delete<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ()> {
        self.run(StoreOperation::Delete, key.as_str(), move |session| async move {
            session.delete(key, &self.writes).await
        })
    }
}
