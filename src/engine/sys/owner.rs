//! Works in another account's directory with that account's privileges.
//!
//! Root must not write where another user can plant a symlink. Linux keeps credentials per thread, so one thread drops
//! root privileges and does the work.

use std::io;
use std::path::Path;
use std::thread;

use rustix::process::{Gid, Uid};
use rustix::thread::{
    CapabilitySet, CapabilitySets, set_capabilities, set_keep_capabilities, set_thread_groups,
    set_thread_res_gid, set_thread_res_uid,
};

use crate::sys::process;

/// An account's uid and gid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct AccountIds {
    pub uid: u32,
    pub gid: u32,
}

impl AccountIds {
    /// Runs `action` as this account. It may pass through any directory, such as root's home, but writes only where the
    /// account may. A non-root process keeps its own privileges.
    pub fn run_as<T: Send>(self, action: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
        self.run_in_thread(CapabilitySet::DAC_READ_SEARCH, action)
    }

    /// Like [`AccountIds::run_as`], with only the account's own privileges.
    pub fn run_as_unprivileged<T: Send>(
        self,
        action: impl FnOnce() -> io::Result<T> + Send,
    ) -> io::Result<T> {
        self.run_in_thread(CapabilitySet::empty(), action)
    }

    /// True if the account can access `path` with only its own privileges.
    pub fn can_access(self, path: &Path) -> bool {
        self.run_as_unprivileged(|| path.metadata()).is_ok()
    }

    fn run_in_thread<T: Send>(
        self,
        kept_capabilities: CapabilitySet,
        action: impl FnOnce() -> io::Result<T> + Send,
    ) -> io::Result<T> {
        if !process::is_root() || self.uid == 0 {
            return action();
        }
        let (uid, gid) = (Uid::from_raw(self.uid), Gid::from_raw(self.gid));
        let as_owner = || {
            set_keep_capabilities(true)?;
            set_thread_groups(&[])?;
            set_thread_res_gid(gid, gid, gid)?;
            set_thread_res_uid(uid, uid, uid)?;
            let capability_sets =
                |set| CapabilitySets { effective: set, permitted: set, inheritable: CapabilitySet::empty() };
            // In a container, root may lack the capabilities that should be kept.
            set_capabilities(None, capability_sets(kept_capabilities))
                .or_else(|_| set_capabilities(None, capability_sets(CapabilitySet::empty())))?;
            action()
        };
        thread::scope(|scope| {
            scope.spawn(as_owner).join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }
}
