//! `lifeboat serve` and its client: the store contract over standard input and output, for a forced command.
//!
//! An SFTP account can delete whatever it has written. This server restricts each login to the permissions of a role,
//! so a stolen host can add to a repository, but cannot delete, replace or hide anything. Role and host come from
//! `authorized_keys`, never from the client, and the server needs no key of the repository.

pub mod access;
mod connection;
pub mod quota;
pub mod server;
pub mod wire;

use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;

use crate::store::error::StoreError;
use crate::store::key::{ObjectKey, check_prefix};
use crate::store::operation::StoreOperation;
use crate::store::serve::connection::ServeConnection;
use crate::store::serve::wire::{LINE_MAX_BYTES, ListedObject, ServeOp, ServeRequest};
use crate::store::ssh::address::SshAddress;
use crate::store::ssh::error::RemoteError;
use crate::store::ssh::pool::SshPool;
use crate::store::ssh::{ServerCapabilities, SshOptions};
use crate::store::{ObjectMeta, Store, StoreFuture};

/// Enough for ten million packs.
const LISTING_MAX_BYTES: u64 = 1 << 30;

/// A directory that `lifeboat serve` keeps on another machine.
#[derive(Debug)]
pub struct ServedStore {
    pool: Arc<SshPool<ServeConnection>>,
    capabilities: OnceLock<ServerCapabilities>,
    lacks_exclusive_create: AtomicBool,
}

impl ServedStore {
    /// Connects when it is first used. `create` asks the server to create the directory if it is missing.
    pub fn new(address: SshAddress, options: &SshOptions, create: bool) -> Self {
        let (capabilities, lacks_exclusive_create) = Default::default();
        Self { pool: SshPool::new(address, options.clone(), create), capabilities, lacks_exclusive_create }
    }

    /// Sends one request, and returns the body of its reply. `range.end` is also the size limit for a whole object.
    async fn request(
        &self,
        action: StoreOperation,
        key: &str,
        range: Range<u64>,
        body: Bytes,
    ) -> Result<Bytes, StoreError> {
        let length = range.end.saturating_sub(range.start);
        let (op, max_bytes) = match action {
            StoreOperation::Create => (ServeOp::Create, 0),
            StoreOperation::Put => (ServeOp::Put, 0),
            StoreOperation::Get => (ServeOp::Get, length),
            StoreOperation::GetRange => (ServeOp::Range, length),
            StoreOperation::Stat => (ServeOp::Stat, LINE_MAX_BYTES),
            StoreOperation::List => (ServeOp::List, LISTING_MAX_BYTES),
            StoreOperation::Delete => (ServeOp::Delete, 0),
        };
        let request =
            ServeRequest { id: 0, op, key: key.to_owned(), bytes: 0, start: range.start, end: range.end };
        let bytes = if op == ServeOp::Range { length } else { body.len() as u64 };
        let subject = if key.is_empty() { "its objects" } else { key };
        let response_future = self.pool.run((action, subject), bytes, move |connection| async move {
            self.capabilities
                .get_or_init(|| ServerCapabilities { roles: connection.roles.clone(), ..Default::default() });
            let (reply, body) = match connection.request(request, body, max_bytes).await {
                // Only reads can be resumed.
                Err(RemoteError::Lost { why, .. }) if !matches!(op, ServeOp::Get | ServeOp::Range) => {
                    Err(RemoteError::lost(why))
                }
                answer => answer,
            }?;
            self.lacks_exclusive_create.fetch_or(reply.lax, Ordering::Relaxed);
            reply.fault.map_or(Ok(body), Err)
        });
        response_future.await
    }

    /// The objects that the server lists for `key`. A listing is checked like a local one.
    async fn list_objects(&self, action: StoreOperation, key: &str) -> Result<Vec<ObjectMeta>, StoreError> {
        let body = self.request(action, key, 0..0, Bytes::new()).await?;
        let entries: Vec<ListedObject> =
            serde_json::from_slice(&body).map_err(|_| self.malformed_reply(action, key))?;
        let meta = |(name, size, modified): ListedObject| {
            let object_key = ObjectKey::new(name)
                .ok()
                .filter(|found| found.as_str().starts_with(key) && !found.is_junk())?;
            Some(ObjectMeta { key: object_key, size, modified })
        };
        let mut objects: Vec<ObjectMeta> = entries.into_iter().filter_map(meta).collect();
        objects.sort_by(|a, b| a.key.cmp(&b.key));
        objects.dedup_by(|a, b| a.key == b.key);
        Ok(objects)
    }

    fn malformed_reply(&self, action: StoreOperation, key: &str) -> StoreError {
        RemoteError::failed("the reply is malformed").into_store_error(self.location(), key, action.as_str())
    }

    fn mutate<'a>(&'a self, action: StoreOperation, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        Box::pin(async move { self.request(action, key.as_str(), 0..0, body).await.map(drop) })
    }
}

impl Store for ServedStore {
    fn location(&self) -> String {
        self.pool.location()
    }

    fn prepare(&self) -> Option<StoreFuture<'_, ()>> {
        self.pool.prepare()
    }

    fn lacks_exclusive_create(&self) -> bool {
        self.lacks_exclusive_create.load(Ordering::Relaxed)
    }

    fn server_capabilities(&self) -> Option<ServerCapabilities> {
        self.capabilities.get().cloned()
    }

    fn create<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        self.mutate(StoreOperation::Create, key, body)
    }

    fn put<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        self.mutate(StoreOperation::Put, key, body)
    }

    fn get_bounded<'a>(&'a self, key: &'a ObjectKey, max_bytes: u64) -> StoreFuture<'a, Bytes> {
        Box::pin(self.request(StoreOperation::Get, key.as_str(), 0..max_bytes, Bytes::new()))
    }

    fn get_range<'a>(&'a self, key: &'a ObjectKey, range: Range<u64>) -> StoreFuture<'a, Bytes> {
        Box::pin(self.request(StoreOperation::GetRange, key.as_str(), range, Bytes::new()))
    }

    fn stat<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ObjectMeta> {
        Box::pin(async move {
            let found = self
                .list_objects(StoreOperation::Stat, key.as_str())
                .await?
                .pop()
                .filter(|meta| meta.key == *key);
            found.ok_or_else(|| self.malformed_reply(StoreOperation::Stat, key.as_str()))
        })
    }

    fn list<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectMeta>> {
        Box::pin(async move {
            check_prefix(prefix)?;
            self.list_objects(StoreOperation::List, prefix).await
        })
    }

    fn delete<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ()> {
        self.mutate(StoreOperation::Delete, key, Bytes::new())
    }
}
