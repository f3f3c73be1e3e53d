//! `lifeboat serve` and its client: the store contract over standard input and output, for a forced command.
//!
//! An SFTP account can delete whatever it has written. This server restricts each login to the permissions of a role,
//! so a stolen host can add to a repository, but cannot delete, replace or hide anything. Role and host come from
//! `authorized_keys`, never from the client, and the server needs no key of the repository.

pub mod access;
mod line;
pub mod quota;
pub mod server;
pub mod wire;

use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;

use crate::store::action::Action;
use crate::store::error::StoreError;
use crate::store::key::{Key, check_prefix};
use crate::store::serve::line::Line;
use crate::store::serve::wire::{Entry, LINE_MAX_BYTES, Op, Request};
use crate::store::ssh::address::SshAddress;
use crate::store::ssh::fault::Fault;
use crate::store::ssh::pool::Pool;
use crate::store::ssh::{ServerFacts, SshTuning};
use crate::store::{ObjectMeta, Store, StoreFuture};

/// Enough for ten million packs.
const LISTING_MAX_BYTES: u64 = 1 << 30;

/// A directory that `lifeboat serve` keeps on another machine.
#[derive(Debug)]
pub struct ServedStore {
    pool: Arc<Pool<Line>>,
    facts: OnceLock<ServerFacts>,
    is_lax: AtomicBool,
}

impl ServedStore {
    /// Connects when it is first used. `create` asks for the directory to be made if it is missing.
    pub fn new(address: SshAddress, tuning: &SshTuning, create: bool) -> Self {
        let (facts, is_lax) = Default::default();
        Self { pool: Pool::new(address, tuning.clone(), create), facts, is_lax }
    }

    /// Sends one request, and returns the body of its reply. `range.end` is also the bound of a whole object.
    async fn ask(
        &self,
        action: Action,
        key: &str,
        range: Range<u64>,
        body: Bytes,
    ) -> Result<Bytes, StoreError> {
        let length = range.end.saturating_sub(range.start);
        let (op, max_bytes) = match action {
            Action::Create => (Op::Create, 0),
            Action::Put => (Op::Put, 0),
            Action::Get => (Op::Get, length),
            Action::GetRange => (Op::Range, length),
            Action::Stat => (Op::Stat, LINE_MAX_BYTES),
            Action::List => (Op::List, LISTING_MAX_BYTES),
            Action::Delete => (Op::Delete, 0),
        };
        let request =
            Request { id: 0, op, key: key.to_owned(), bytes: 0, start: range.start, end: range.end };
        let bytes = if op == Op::Range { length } else { body.len() as u64 };
        let shown = if key.is_empty() { "its objects" } else { key };
        let asking = self.pool.run((action, shown), bytes, move |line| async move {
            self.facts.get_or_init(|| ServerFacts { lacks_sync: false, roles: line.roles.clone() });
            let (reply, body) = match line.ask(request, body, max_bytes).await {
                // Only reads can be resumed.
                Err(Fault::Lost { why, .. }) if !matches!(op, Op::Get | Op::Range) => Err(Fault::lost(why)),
                answer => answer,
            }?;
            self.is_lax.fetch_or(reply.lax, Ordering::Relaxed);
            reply.fault.map_or(Ok(body), Err)
        });
        asking.await
    }

    /// The objects that the server names for `key`. A listing is checked like a local one.
    async fn objects(&self, action: Action, key: &str) -> Result<Vec<ObjectMeta>, StoreError> {
        let body = self.ask(action, key, 0..0, Bytes::new()).await?;
        let entries: Vec<Entry> = serde_json::from_slice(&body).map_err(|_| self.nonsense(action, key))?;
        let meta = |(name, size, modified): Entry| {
            let found =
                Key::new(name).ok().filter(|found| found.as_str().starts_with(key) && !found.is_litter())?;
            Some(ObjectMeta { key: found, size, modified })
        };
        let mut found: Vec<ObjectMeta> = entries.into_iter().filter_map(meta).collect();
        found.sort_by(|a, b| a.key.cmp(&b.key));
        found.dedup_by(|a, b| a.key == b.key);
        Ok(found)
    }

    fn nonsense(&self, action: Action, key: &str) -> StoreError {
        Fault::failed("its answer makes no sense").into_error(self.location(), key, action.as_str())
    }

    fn change<'a>(&'a self, action: Action, key: &'a Key, body: Bytes) -> StoreFuture<'a, ()> {
        Box::pin(async move { self.ask(action, key.as_str(), 0..0, body).await.map(drop) })
    }
}

impl Store for ServedStore {
    fn location(&self) -> String {
        self.pool.location()
    }

    fn prepare(&self) -> Option<StoreFuture<'_, ()>> {
        self.pool.prepare()
    }

    fn is_lax(&self) -> bool {
        self.is_lax.load(Ordering::Relaxed)
    }

    fn server(&self) -> Option<ServerFacts> {
        self.facts.get().cloned()
    }

    fn create<'a>(&'a self, key: &'a Key, body: Bytes) -> StoreFuture<'a, ()> {
        self.change(Action::Create, key, body)
    }

    fn put<'a>(&'a self, key: &'a Key, body: Bytes) -> StoreFuture<'a, ()> {
        self.change(Action::Put, key, body)
    }

    fn get_bounded<'a>(&'a self, key: &'a Key, max_bytes: u64) -> StoreFuture<'a, Bytes> {
        Box::pin(self.ask(Action::Get, key.as_str(), 0..max_bytes, Bytes::new()))
    }

    fn get_range<'a>(&'a self, key: &'a Key, range: Range<u64>) -> StoreFuture<'a, Bytes> {
        Box::pin(self.ask(Action::GetRange, key.as_str(), range, Bytes::new()))
    }

    fn stat<'a>(&'a self, key: &'a Key) -> StoreFuture<'a, ObjectMeta> {
        Box::pin(async move {
            let found = self.objects(Action::Stat, key.as_str()).await?.pop().filter(|meta| meta.key == *key);
            found.ok_or_else(|| self.nonsense(Action::Stat, key.as_str()))
        })
    }

    fn list<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectMeta>> {
        Box::pin(async move {
            check_prefix(prefix)?;
            self.objects(Action::List, prefix).await
        })
    }

    fn delete<'a>(&'a self, key: &'a Key) -> StoreFuture<'a, ()> {
        self.change(Action::Delete, key, Bytes::new())
    }
}
