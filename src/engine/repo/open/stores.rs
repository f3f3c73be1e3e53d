//! Connects to the store of a repository, or to the set of its replicas. [`connect`] is the only way.
//!
//! A replica is excluded if it is unresponsive or empty, or holds another repository or another history of this one. The
//! reason is recorded.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::limits;
use crate::base::monitor::Interrupt;
use crate::base::time::Timestamp;
use crate::repo::config::detect::{StoreContents, detect_contents};
use crate::repo::config::{Config, ConfigError, config_key};
use crate::repo::layout::CONFIG_KEY;
use crate::repo::open::{LocalPaths, admission};
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::location::{self, StoreLocation};
use crate::store::options::StoreOptions;
use crate::store::replicas::handshake::{IdentityObject, no_repository_message};
use crate::store::replicas::spec::{ReplicaSetOptions, ReplicaSpec};
use crate::store::replicas::{OpenedReplica, ReplicaSetError, ReplicatedStore};
use crate::store::sidecar::ratio::ParityChoice;
use crate::store::{self, Store};
use crate::sys::error::SysError;
use crate::sys::file::create_private_dir;
use crate::text::format;

/// How long to retry a replica that has not responded yet. It is short, because the other replicas can be used instead.
pub const FIRST_RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Where a repository is, and how its stores are used.
#[derive(Clone, Copy, Debug)]
pub struct StoreSelection<'a> {
    /// The only store, unless there are `replicas`.
    pub url: &'a str,
    pub replicas: &'a [ReplicaSpec],
    pub replica_options: ReplicaSetOptions,
    pub store_options: &'a StoreOptions,
    /// Shows the stores as they were at this time, read-only.
    pub as_of: Option<Timestamp>,
}

/// What the caller expects to find.
#[derive(Clone, Copy, Debug)]
pub enum ExpectedContents<'a> {
    /// The repository. Replicas that do not contain it are excluded.
    Repository,
    /// The repository, but the replicas with these names may be empty, and are created.
    RepositoryToFill(&'a [String]),
    /// Nothing yet: every store is created.
    Nothing,
    /// Anything, as after an attack. Waits for every store, and excludes none because of its contents.
    Anything,
}

#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("no replica can be opened")]
    NoReplica(#[source] StoreError),
    #[error(transparent)]
    ReplicaSet(#[from] ReplicaSetError),
}

impl ConnectError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            ConnectError::Store(error) | ConnectError::NoReplica(error) => error.kind(),
            ConnectError::ReplicaSet(ReplicaSetError::Spec(_)) => ErrorKind::Usage,
            ConnectError::ReplicaSet(ReplicaSetError::Queue(_)) => ErrorKind::Failed,
        }
    }
}

/// A client of `stores`. Writes that a replica misses are queued below the state directory of `local`.
pub fn connect(
    stores: &StoreSelection<'_>,
    expect: ExpectedContents<'_>,
    local: Option<&LocalPaths>,
    interrupt: &Interrupt,
) -> Result<Client, ConnectError> {
    if stores.replicas.is_empty() {
        let store = stores.open_store(
            stores.url,
            matches!(expect, ExpectedContents::Nothing),
            stores.store_options,
        )?;
        return Ok(stores.client(store, interrupt)?);
    }
    let opened = open_replicas(stores, expect)?;
    let is_writable = stores.as_of.is_none() && !matches!(expect, ExpectedContents::Anything);
    let queues = local.filter(|_| is_writable).and_then(|local| queue_dir(&stores.replicas[0].url, local));
    let replicated = ReplicatedStore::new(opened, stores.replica_options, queues.as_deref())?;
    let client = stores.client(Arc::new(replicated), interrupt)?;
    match expect {
        ExpectedContents::Repository => exclude_unusable_replicas(&client, &[]),
        ExpectedContents::RepositoryToFill(names) => exclude_unusable_replicas(&client, names),
        ExpectedContents::Nothing | ExpectedContents::Anything => {}
    }
    Ok(client)
}

impl<'a> StoreSelection<'a> {
    /// Only the store at `url`, with the same options.
    pub fn only(&self, url: &'a str) -> Self {
        Self { url, replicas: &[], ..*self }
    }

    /// Whether all stores are buckets, which keep redundancy of their own and charge for reading.
    pub fn are_buckets(&self) -> bool {
        let mut urls = self.replicas.iter().map(|spec| spec.url.as_str()).chain([self.url]);
        urls.all(|url| matches!(location::parse(url), Ok(StoreLocation::S3(_))))
    }

    fn client(&self, store: Arc<dyn Store>, interrupt: &Interrupt) -> Result<Client, StoreError> {
        let parity = self.store_options.parity.map_or(ParityChoice::ByStore, ParityChoice::Fixed);
        Ok(Client::new(store)?
            .with_interrupt(interrupt)
            .with_sidecars(parity, self.store_options.repair_observer.clone()))
    }

    fn open_store(
        &self,
        url: &str,
        create: bool,
        store_options: &StoreOptions,
    ) -> Result<Arc<dyn Store>, StoreError> {
        match self.as_of {
            Some(time) => store::open_as_of(url, time, &format::rfc3339(time), store_options),
            None => store::open(url, create, store_options),
        }
    }
}

fn open_replicas(
    stores: &StoreSelection<'_>,
    expect: ExpectedContents<'_>,
) -> Result<Vec<OpenedReplica>, ConnectError> {
    let mut store_options = stores.store_options.clone();
    if !matches!(expect, ExpectedContents::Anything) {
        store_options.first_response_timeout = FIRST_RESPONSE_TIMEOUT;
    }
    let (mut opened, mut first_error) = (Vec::new(), None);
    for spec in stores.replicas {
        let create = match expect {
            ExpectedContents::Nothing => true,
            ExpectedContents::RepositoryToFill(names) => names.contains(&spec.name),
            ExpectedContents::Repository | ExpectedContents::Anything => false,
        };
        let store = stores.open_store(&spec.url, create, &store_options).map_err(|error| {
            let why = match &error {
                StoreError::NoStore { .. } => no_repository_message(&spec.name),
                error => chain(error),
            };
            first_error.get_or_insert(error);
            why
        });
        opened.push(OpenedReplica { spec: spec.clone(), store });
    }
    match first_error {
        Some(error) if opened.iter().all(|one| one.store.is_err()) => Err(ConnectError::NoReplica(error)),
        _ => Ok(opened),
    }
}

/// The directory for the queues of the replicas that begin with `url`; `None` if it cannot be used.
fn queue_dir(url: &str, local: &LocalPaths) -> Option<PathBuf> {
    let dir = local.state.join("replicas").join(&blake3::hash(url.as_bytes()).to_hex()[..16]);
    let warn = |error: &SysError| {
        let advice = "run `lifeboat replica sync` to copy what a replica is missing";
        local.monitor.warn(&format!("{error}: {}; {advice}", error.source));
    };
    create_private_dir(&dir).inspect_err(warn).ok().map(|()| dir)
}

/// Excludes replicas that do not respond or do not hold this repository. The named replicas may be empty.
pub(crate) fn exclude_unusable_replicas(client: &Client, may_be_empty: &[String]) {
    // Rotating disks have histories of their own, which must not mix on a replica.
    let identity = |body: &Bytes| {
        Config::decode(body, CONFIG_KEY).ok().map(|it| format!("{}{}", it.public.id, it.disk().suffix()))
    };
    let identity_object = IdentityObject {
        key: config_key(),
        max_bytes: limits::CONFIG_MAX_BYTES,
        parse_id: identity,
        judge: admission::judge,
    };
    let (unverified, usual) =
        client.with_replicas(|set| set.handshake(&identity_object, may_be_empty)).unwrap_or_default();
    for member in unverified {
        let Some(store) = member.store() else { continue };
        member.exclude(match detect_contents(client, &*store) {
            Ok(StoreContents::Foreign(program)) => format!("it contains a repository of {program}"),
            Ok(StoreContents::Occupied) => "its file `config` is not lifeboat's".into(),
            Ok(StoreContents::Repository(id))
                if usual.as_ref().is_some_and(|usual| !usual.starts_with(&id.to_string())) =>
            {
                format!("it contains another repository, {id}")
            }
            // A bucket that does not exist is created on the first write.
            Ok(_) | Err(StoreError::NoStore { .. }) => continue,
            Err(error) => chain(&error),
        });
    }
}

/// Reads the config. If that copy is damaged, reads another replica's and repairs the damage.
pub fn load_config(client: &Client) -> Result<Config, ConfigError> {
    match Config::load(client) {
        Err(ConfigError::Damaged { .. }) if client.store().replicas().is_some() => {
            let is_valid = |body: &Bytes| Config::decode(body, &client.location()).is_ok();
            // All copies are compared, because the slowest replica may have the newest.
            client.repair_copies(&config_key(), limits::CONFIG_MAX_BYTES, &is_valid);
            Config::load(client)
        }
        loaded => loaded,
    }
}
