//! The object store trait with its written contract, backends and wrappers.
//!
//! A store is deliberately simple: it keeps named, immutable byte strings and knows nothing of packs or encryption. It
//! may be hostile, so the layers above check every byte it returns. Retries, replicas and limits are wrappers around
//! the trait, not backend options.

pub mod archive;
pub mod as_of;
mod bandwidth;
pub mod client;
pub(crate) mod clock;
mod connections;
#[doc(hidden)]
pub mod contract;
pub mod counters;
pub mod directory;
pub(crate) mod draft;
pub mod error;
pub mod key;
pub mod kind;
pub mod location;
mod object_cache;
pub(crate) mod operation;
pub mod options;
mod parallelism;
pub mod permissions;
pub(crate) mod prefetch;
pub mod probe;
pub(crate) mod random;
pub mod rclone;
pub(crate) mod read_repair;
pub mod refetch;
pub mod remote;
pub mod replicas;
mod reserve;
pub mod s3;
mod salvage;
pub mod scheme;
pub mod serve;
pub mod sftp;
pub mod sidecar;
pub mod ssh;
pub mod url_hints;
pub mod vault;
pub(crate) mod window;

use std::collections::BTreeSet;
use std::fmt;
use std::future::Future;
use std::ops::Range;
use std::panic;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;

use crate::base::time::Timestamp;
use crate::store::archive::ColdStorage;
use crate::store::as_of::AsOfStore;
use crate::store::directory::DirectoryStore;
use crate::store::draft::ObjectSpool;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::location::StoreLocation;
use crate::store::options::StoreOptions;
use crate::store::rclone::RcloneStore;
use crate::store::remote::wrap;
use crate::store::replicas::ReplicatedStore;
use crate::store::s3::S3Store;
use crate::store::serve::ServedStore;
use crate::store::sftp::SftpStore;
use crate::store::ssh::ServerCapabilities;
use crate::store::ssh::address::{SshAddress, SshProtocol};
use crate::store::vault::Vault;

/// S3 accepts 1,000 keys, but some servers delete them one by one before they respond.
pub(crate) const DELETE_BATCH_MAX: usize = 250;

pub type StoreFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, StoreError>> + Send + 'a>>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectMeta {
    pub key: ObjectKey,
    pub size: u64,
    /// When the object was written, by the store's clock, if known. Never relied on for safety.
    pub modified: Option<Timestamp>,
}

/// An object store.
///
/// # The contract
/// Every backend and wrapper must keep it; [`contract::check_contract`] tests it.
///
/// - **Atomic visibility.** An object is seen whole or not at all, by every operation. A writer that
///   dies, at any moment, leaves either the whole object or nothing that any operation here can see.
/// - **Durability.** When `create` or `put` returns `Ok`, the object outlives a loss of power.
/// - **Read after write.** After `Ok`, every later `get`, `get_range`, `stat` and `list`, by anybody,
///   sees it. After a delete's `Ok`, none does.
/// - **Create-only.** `create` replaces nothing: if the object exists, it returns `AlreadyExists`. If several
///   calls race to create one key, exactly one returns `Ok`, unless the store cannot tell them apart (see
///   [`client::Client::has_exclusive_create`]). Nearly all keys are random and used once, so nothing races there. Only
///   the few others ([`ObjectKey::is_contested`]) need a single winner; the code that writes them says what is
///   unsafe on a store that does not choose one.
/// - **Listing** returns every object under the prefix that existed during the whole call, once, sorted by key in byte
///   order. Objects created or deleted meanwhile may be missing or included, but never cause an error. File managers'
///   metadata files ([`ObjectKey::is_junk`]) are not listed.
/// - **Errors.** `AlreadyExists`, `NotFound`, `TooLarge`, `ReadOnly` and `InvalidKey` mean that nothing was
///   changed. After any other error of `create`, `put` or `delete` the outcome is unknown: the operation may
///   have succeeded, and a repetition may find the result of the first attempt.
/// - **Nothing is trusted.** A store may hold anything: what it returns is checked by its reader. But
///   no operation returns more bytes than its bound, nor fewer than were asked for.
pub trait Store: Send + Sync + fmt::Debug {
    /// The store's address for messages: a path, or a URL without credentials.
    fn location(&self) -> String;

    /// Writes a new object; `AlreadyExists` if there is one. Durable when it returns `Ok`.
    fn create<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()>;

    /// Writes an object, overwriting any existing one. Durable when it returns `Ok`.
    fn put<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()>;

    /// The whole object; `TooLarge` if it has more than `max_bytes`, before memory is allocated.
    fn get_bounded<'a>(&'a self, key: &'a ObjectKey, max_bytes: u64) -> StoreFuture<'a, Bytes>;

    /// Exactly the bytes of `range`; `ShortRead` if the object ends before `range.end`.
    fn get_range<'a>(&'a self, key: &'a ObjectKey, range: Range<u64>) -> StoreFuture<'a, Bytes>;

    /// The object's size and time; `NotFound` if there is none.
    fn stat<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ObjectMeta>;

    /// Every object whose key begins with `prefix`, sorted by key. `prefix` is empty or ends in `/`.
    fn list<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectMeta>>;

    /// The names of the folders right below `prefix`, perhaps with some that are empty; `None` if that is no
    /// faster than listing all objects.
    fn list_folders<'a>(&'a self, _prefix: &'a str) -> Option<StoreFuture<'a, BTreeSet<String>>> {
        None
    }

    /// Removes the object; also `Ok` if there is none.
    fn delete<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ()>;

    /// Removes up to [`DELETE_BATCH_MAX`] objects; `None` if that is no faster than removing each. After an
    /// error, any of them may remain.
    fn delete_batch<'a>(&'a self, _keys: &'a [ObjectKey]) -> Option<StoreFuture<'a, ()>> {
        None
    }

    /// Performs slow setup that must precede a request, such as getting credentials. The operations do it themselves if
    /// need be; `remote` calls this first, so that it is not timed as a stall.
    fn prepare(&self) -> Option<StoreFuture<'_, ()>> {
        None
    }

    /// Whether a `create` has shown that racing writers on other machines may all succeed, although a repeated
    /// one is refused. Wrappers forward this call.
    fn lacks_exclusive_create(&self) -> bool {
        self.as_blocking().is_some_and(BlockingStore::blocking_lacks_exclusive_create)
    }

    /// What is known so far about a server that is reached over SSH or through rclone. Wrappers forward this call.
    fn server_capabilities(&self) -> Option<ServerCapabilities> {
        None
    }

    /// The blocking interface, if the store has one: threads that may block use it and need no runtime.
    fn as_blocking(&self) -> Option<&dyn BlockingStore> {
        None
    }

    /// The individual replicas, if there are several: for comparing and repairing copies.
    fn replicas(&self) -> Option<&ReplicatedStore> {
        None
    }

    /// Versions and retention, if the store supports them. Wrappers forward this call.
    fn vault(&self) -> Option<&dyn Vault> {
        None
    }

    /// Archive classes, if the store has them. Wrappers forward this call.
    fn cold_storage(&self) -> Option<&dyn ColdStorage> {
        None
    }
}

/// A store whose calls block the thread. Each method mirrors its counterpart in [`Store`], under the same
/// contract. Any implementor that is cheap to clone is also a [`Store`].
pub trait BlockingStore: Send + Sync + fmt::Debug {
    fn blocking_location(&self) -> String;
    fn blocking_create(&self, key: &ObjectKey, body: &Bytes) -> Result<(), StoreError>;
    fn blocking_put(&self, key: &ObjectKey, body: &Bytes) -> Result<(), StoreError>;
    fn blocking_get(&self, key: &ObjectKey, max_bytes: u64) -> Result<Bytes, StoreError>;
    fn blocking_get_range(&self, key: &ObjectKey, range: Range<u64>) -> Result<Bytes, StoreError>;
    fn blocking_stat(&self, key: &ObjectKey) -> Result<ObjectMeta, StoreError>;
    fn blocking_list(&self, prefix: &str) -> Result<Vec<ObjectMeta>, StoreError>;
    fn blocking_delete(&self, key: &ObjectKey) -> Result<(), StoreError>;
    fn blocking_delete_batch(&self, keys: &[ObjectKey]) -> Result<(), StoreError> {
        keys.iter().try_for_each(|key| self.blocking_delete(key))
    }
    fn blocking_lacks_exclusive_create(&self) -> bool {
        false
    }
    /// Temporary storage for the object `key` while it is written, if the store supports that.
    fn create_spool(&self, _key: &ObjectKey) -> Option<Box<dyn ObjectSpool>> {
        None
    }
}

impl<B: BlockingStore + Clone + 'static> Store for B {
    fn location(&self) -> String {
        self.blocking_location()
    }

    fn create<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        let (store, key) = (self.clone(), key.clone());
        run_blocking(move || store.blocking_create(&key, &body))
    }

    fn put<'a>(&'a self, key: &'a ObjectKey, body: Bytes) -> StoreFuture<'a, ()> {
        let (store, key) = (self.clone(), key.clone());
        run_blocking(move || store.blocking_put(&key, &body))
    }

    fn get_bounded<'a>(&'a self, key: &'a ObjectKey, max_bytes: u64) -> StoreFuture<'a, Bytes> {
        let (store, key) = (self.clone(), key.clone());
        run_blocking(move || store.blocking_get(&key, max_bytes))
    }

    fn get_range<'a>(&'a self, key: &'a ObjectKey, range: Range<u64>) -> StoreFuture<'a, Bytes> {
        let (store, key) = (self.clone(), key.clone());
        run_blocking(move || store.blocking_get_range(&key, range))
    }

    fn stat<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ObjectMeta> {
        let (store, key) = (self.clone(), key.clone());
        run_blocking(move || store.blocking_stat(&key))
    }

    fn list<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectMeta>> {
        let (store, prefix) = (self.clone(), prefix.to_owned());
        run_blocking(move || store.blocking_list(&prefix))
    }

    fn delete<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ()> {
        let (store, key) = (self.clone(), key.clone());
        run_blocking(move || store.blocking_delete(&key))
    }

    fn as_blocking(&self) -> Option<&dyn BlockingStore> {
        Some(self)
    }
}

/// Runs blocking work on tokio's blocking pool, or inline if there is no runtime.
fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
) -> StoreFuture<'static, T> {
    Box::pin(async move {
        let Ok(runtime) = tokio::runtime::Handle::try_current() else { return work() };
        match runtime.spawn_blocking(work).await {
            Ok(result) => result,
            Err(error) => match error.try_into_panic() {
                Ok(panic) => panic::resume_unwind(panic),
                // The runtime is shutting down.
                Err(_) => Err(StoreError::Interrupted { location: "the store".into() }),
            },
        }
    })
}

/// The local directory that `url` names, if it names one.
pub fn directory_of(url: &str) -> Option<PathBuf> {
    check_url(url).ok().flatten()
}

/// Validates a repository URL; returns the path if it names a local directory.
pub fn check_url(url: &str) -> Result<Option<PathBuf>, StoreError> {
    Ok(match location::parse(url)? {
        StoreLocation::Directory(path) => Some(path),
        StoreLocation::S3(_) | StoreLocation::Ssh(_) | StoreLocation::Rclone(_) => None,
    })
}

/// The store that `url` names: a path, `file://`, `s3://`, `sftp://`, `ssh://` or `rclone:`. `create` creates
/// a missing directory or bucket. Only this function knows all backends.
///
/// A network backend is wrapped by [`remote::wrap`]. A directory's errors are not worth retrying, so it keeps
/// its blocking interface and is wrapped only if there is a bandwidth limit.
pub fn open(url: &str, create: bool, store_options: &StoreOptions) -> Result<Arc<dyn Store>, StoreError> {
    match location::parse(url)? {
        StoreLocation::Directory(path) => {
            let open = if create { DirectoryStore::create } else { DirectoryStore::open };
            let store: Arc<dyn Store> = Arc::new(open(path)?);
            Ok(if store_options.limits_bandwidth() { wrap(store, store_options) } else { store })
        }
        StoreLocation::S3(options) => Ok(wrap(
            Arc::new(
                S3Store::new(store_options.apply_to(*options), create).with_counters(&store_options.counters),
            ),
            store_options,
        )),
        StoreLocation::Ssh(address) => Ok(wrap(open_ssh(*address, create, store_options), store_options)),
        StoreLocation::Rclone(address) => {
            Ok(wrap(Arc::new(RcloneStore::new(address, &store_options.rclone, create)), store_options))
        }
    }
}

fn open_ssh(address: SshAddress, create: bool, store_options: &StoreOptions) -> Arc<dyn Store> {
    match address.protocol {
        SshProtocol::Sftp => Arc::new(SftpStore::new(address, &store_options.ssh, create)),
        SshProtocol::Serve => Arc::new(ServedStore::new(address, &store_options.ssh, create)),
    }
}

/// The store that `url` names as it was at `time`, read-only. Messages show the time as `time_text`.
pub(crate) fn open_as_of(
    url: &str,
    time: Timestamp,
    time_text: &str,
    store_options: &StoreOptions,
) -> Result<Arc<dyn Store>, StoreError> {
    let backend: Arc<dyn Store> = match location::parse(url)? {
        StoreLocation::Directory(path) => Arc::new(DirectoryStore::open(path)?),
        StoreLocation::S3(options) => Arc::new(S3Store::new(store_options.apply_to(*options), false)),
        StoreLocation::Ssh(address) => open_ssh(*address, false, store_options),
        StoreLocation::Rclone(address) => Arc::new(RcloneStore::new(address, &store_options.rclone, false)),
    };
    let view = AsOfStore::new(backend, time, time_text.to_owned())?;
    Ok(wrap(Arc::new(view), store_options))
}

#[cfg(test)]
#[path = "tests/delay.rs"]
pub(crate) mod delay;
#[cfg(test)]
#[path = "tests/faulty.rs"]
pub(crate) mod faulty;
#[cfg(test)]
#[path = "tests/inline.rs"]
pub(crate) mod inline;
#[cfg(test)]
#[path = "tests/memory.rs"]
pub(crate) mod memory;
#[cfg(test)]
#[path = "tests/recording.rs"]
pub(crate) mod recording;
#[cfg(test)]
mod tests;
