//! Shows snapshots as a read-only file system.
//!
//! `fuse` speaks to the kernel and is the only user of the crate fuser. `view` answers its requests, from the table of
//! inodes (`inodes`), the listing of snapshots (`snapshot_dirs`), directories (`trees`) and contents (`files`, `blocks`).
//! Nothing is read before it is asked for, except by the read-ahead and by the count of hard links (`links`). Every
//! cache has a limit, and whatever is dropped from one is read again.
//!
//! No byte reaches a reader before its chunk is verified. A read that fails is an error of that read alone:
//! failures are not cached, so the mount outlives an outage, and `repo::reloading` follows a `prune`.

mod blocks;
mod files;
mod fuse;
mod inodes;
mod links;
mod problems;
mod snapshot_dirs;
mod trees;
mod view;
mod waiting;

use std::path::Path;
use std::sync::Arc;

use crate::base::error_kind::ErrorKind;
use crate::base::monitor::Interrupt;
use crate::mount::fuse::FuseSession;
use crate::mount::view::MountView;
use crate::repo::read::IndexedRepository;
use crate::repo::reloading::ReloadingRepository;
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::choose::name::SnapshotFilter;
use crate::repo::tree::TreeEntry;
use crate::sys::error::SysError;

/// What the mount point shows.
pub enum MountContents {
    /// Every snapshot that the filter matches, now or later.
    All(SnapshotFilter),
    /// One snapshot, or the entry in it. An entry that is not a directory appears alone in the mount point.
    One(Box<Snapshot>, Option<Box<TreeEntry>>),
}

#[derive(Clone, Copy, Debug, Default)]
pub struct MountOptions {
    /// Allows access by other users, as far as the modes and ACLs in the snapshot allow.
    pub allows_others: bool,
}

#[derive(Debug, thiserror::Error)]
pub enum MountError {
    /// The snapshots cannot be listed, or the one that is asked for cannot be shown.
    #[error("{reason}")]
    Unreadable { kind: ErrorKind, reason: String },
    #[error(transparent)]
    System(#[from] SysError),
}

/// A file system that is being served. Dropping it unmounts.
pub struct ActiveMount {
    connection: FuseSession,
    view: Arc<MountView>,
}

/// How a mount has ended.
pub struct MountOutcome {
    /// `Damage` or `Partial`, if a reader encountered either. Each case was reported to the repository's listener.
    pub worst_problem: Option<ErrorKind>,
    /// The index that was used last, which knows the damaged blocks.
    pub repository: Arc<IndexedRepository>,
}

/// Mounts at the directory `mount_point`, and serves from threads of its own.
pub fn mount(
    repository: IndexedRepository,
    contents: MountContents,
    mount_point: &Path,
    options: MountOptions,
) -> Result<ActiveMount, MountError> {
    let view = MountView::open(Arc::new(ReloadingRepository::new(repository)), contents)
        .map_err(|error| MountError::Unreadable { kind: error.kind, reason: error.reason })?;
    let view = Arc::new(view);
    Ok(ActiveMount {
        connection: FuseSession::open(Arc::clone(&view), mount_point, options.allows_others)?,
        view,
    })
}

impl ActiveMount {
    /// Serves until somebody unmounts, or until `interrupt` is set. Then it unmounts even if files are open.
    pub fn serve(mut self, interrupt: &Interrupt) -> Result<MountOutcome, MountError> {
        self.connection.serve(interrupt)?;
        Ok(self.view.outcome())
    }
}
