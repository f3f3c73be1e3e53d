//! Object Lock: renews and audits the locks on everything that snapshots need, and deletes old hidden
//! versions once their locks have expired.
//!
//! A lock is a lease: each object gets one when it is written, and a backup or `lock extend` renews it when
//! less than half of the time is left, not every night. Only what the `chosen` snapshots need is renewed,
//! with the records that say which snapshots count.
//!
//! Retentions can only be queried one object at a time. Results are therefore cached on this machine and queried again
//! when little time is left. `lock audit` ignores that cache and queries every object.

pub mod audit;
pub mod cache;
pub mod chosen;
pub(crate) mod contents;
pub mod extend;
pub mod hidden_wal;
pub mod references;
pub mod renew;
pub mod scope;
pub mod versions;
pub mod windows;

use crate::base::error_kind::ErrorKind;
use crate::base::monitor::{Interrupt, Monitor, MonitorEvent};
use crate::repo::open::{OpenError, Repository};
use crate::repo::read::{IndexedRepository, ReadError};
use crate::repo::snapshot::SnapshotError;
use crate::repo::snapshot::session::SessionError;
use crate::repo::validity::epoch_store;
use crate::repo::wal::error::WalError;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::vault::{LockPolicy, Vault};
use crate::sys::parallel;

/// Maximum concurrent requests; the store's own limit may be lower.
const CONCURRENCY: usize = 16;

/// A store whose objects are locked: either the repository's only store or one replica.
#[derive(Clone, Debug)]
pub struct LockStore {
    /// The replica's name; `None` if there is only one store.
    pub name: Option<String>,
    pub client: Client,
}

impl LockStore {
    /// The stores of `client` that are in use, each by itself.
    pub fn all(client: &Client, interrupt: &Interrupt) -> Result<Vec<Self>, StoreError> {
        let Some(replicas) = client.store().replicas() else {
            return Ok(vec![Self { name: None, client: client.clone() }]);
        };
        let open =
            replicas.replica_set().members().iter().filter_map(|member| Some((member, member.store()?)));
        open.map(|(member, store)| {
            let client = Client::new(store)?.with_interrupt(interrupt);
            Ok(Self { name: Some(member.spec.name.clone()), client })
        })
        .collect()
    }

    /// The store's name in messages.
    pub fn display_name(&self) -> String {
        self.name.clone().unwrap_or_else(|| self.client.location())
    }

    /// The store's lock settings, if any.
    pub fn policy(&self) -> Option<LockPolicy> {
        self.client.store().vault()?.lock_policy()
    }

    /// Access to versions and retentions; fails with `Unsupported` if the store has none.
    pub fn vault(&self) -> Result<&dyn Vault, ObjectLockError> {
        let location = self.client.location();
        let why = "locks and versions require an S3 bucket".into();
        self.client.store().vault().ok_or(ObjectLockError::Store(StoreError::Unsupported { location, why }))
    }
}

#[derive(Debug, thiserror::Error)]
pub enum ObjectLockError {
    #[error("the locks cannot be checked or renewed")]
    Store(#[source] StoreError),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error(transparent)]
    Wal(#[from] WalError),
    /// Trees cannot be read, for a reason other than damage.
    #[error("cannot determine which objects the snapshots need")]
    Read(#[source] ReadError),
    #[error("interrupted; the locks renewed so far are kept")]
    Interrupted,
}

impl ObjectLockError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            ObjectLockError::Store(error) => error.kind(),
            ObjectLockError::Snapshot(error) => error.kind(),
            ObjectLockError::Wal(error) => error.kind(),
            ObjectLockError::Read(error) => error.kind(),
            ObjectLockError::Interrupted => ErrorKind::Interrupted,
        }
    }
}

/// Loads the index so that condemned packs are used last: they are garbage, and their locks may expire.
pub fn load_index(repository: Repository) -> Result<IndexedRepository, OpenError> {
    let epoch_state =
        epoch_store::read_state(repository.client(), repository.keyring()).map_err(SessionError::Epoch)?;
    let indexed = repository.load_index()?;
    indexed.index().mark_suspect(epoch_state.excluded);
    Ok(indexed)
}

#[derive(Clone, Copy)]
pub struct LockContext<'a> {
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
}

/// Calls `work` for each of `items` on several threads; returns the results in order. Only an interrupt ends
/// it early.
pub(crate) fn parallel_map<T: Sync, R: Send>(
    items: &[T],
    context: &LockContext<'_>,
    work: impl Fn(&T) -> R + Sync,
) -> Result<Vec<R>, ObjectLockError> {
    context.monitor.event(MonitorEvent::Total { files: items.len() as u64, bytes: 0 });
    parallel::try_map(CONCURRENCY, items, |item| {
        if context.interrupt.is_set() {
            return Err(ObjectLockError::Interrupted);
        }
        let result = work(item);
        context.monitor.event(MonitorEvent::Advance { files: 1, bytes: 0 });
        Ok(result)
    })
}

#[cfg(test)]
pub(super) mod tests;
