//! The safety settings that every plan and database load needs before it writes.
//!
//! Safeguards are not stored in a built plan. They describe the machine and the keys at the time of the run, so a plan
//! that was built before a key was removed, or by an older program, is subject to them too.

use std::sync::Arc;

use engine::repo::read::IndexedRepository;
use engine::repo::snapshot::Snapshot;
use engine::restore::guard::ProtectedPaths;
use engine::restore::guard::trust::{AuthorTrust, TrustOverrides};
use machine::action::RestoreStage;

use crate::plan::artefact::FilesStep;
use crate::plan::command_env::PasswordLookup;

#[derive(Clone, Debug)]
pub struct Safeguards {
    pub protected: ProtectedPaths,
    /// True if the user trusts snapshots whose key has been removed.
    pub trusts_removed_keys: bool,
    pub passwords: Arc<dyn PasswordLookup>,
}

impl Safeguards {
    /// The trust level of `snapshot`, without any overrides from a plan.
    pub(crate) fn trust<'a>(
        &self,
        indexed: &'a IndexedRepository,
        snapshot: &'a Snapshot,
    ) -> AuthorTrust<'a> {
        self.trust_for_files(indexed, snapshot, &FilesStep::default())
    }

    /// Refuses an operation that gives the author of `snapshot` control over this machine, unless the author is
    /// trusted. The last argument describes that control for the error message.
    pub(crate) fn authorize_author(
        &self,
        indexed: &IndexedRepository,
        snapshot: &Snapshot,
        privilege: &str,
    ) -> Result<(), String> {
        if !self.trust(indexed, snapshot).withheld().is_due_to_removed_key() {
            return Ok(());
        }
        let removed =
            format!("the repository no longer has the key that signed snapshot {}", snapshot.id.short());
        Err(format!("{removed}, and {privilege}; pass --trusted to allow this"))
    }

    /// The trust level of `snapshot` for restoring `files`. The plan's settings take precedence.
    pub(crate) fn trust_for_files<'a>(
        &self,
        indexed: &'a IndexedRepository,
        snapshot: &'a Snapshot,
        files: &FilesStep,
    ) -> AuthorTrust<'a> {
        let to_consent = |allowed: Option<bool>| {
            if files.untrusted { Some(false) } else { allowed.or(self.trusts_removed_keys.then_some(true)) }
        };
        let consent = TrustOverrides {
            privileges: to_consent(files.allow_setuid),
            devices: to_consent(files.allow_devices),
        };
        AuthorTrust::of(indexed.repository(), snapshot, consent)
    }
}

/// What the actions of `stage` let the snapshot's author do, if they need trust. Dumps are checked by their loader.
pub(crate) fn privilege_of(stage: RestoreStage) -> Option<&'static str> {
    match stage {
        RestoreStage::Users => Some("its author chose the accounts that the plan creates"),
        RestoreStage::Packages => Some("its author chose the packages that the plan installs"),
        RestoreStage::Services => Some("its author chose the services that the plan enables"),
        RestoreStage::Boot => Some("making the machine bootable runs programs from the snapshot"),
        RestoreStage::Disks
        | RestoreStage::FileSystems
        | RestoreStage::Files
        | RestoreStage::Databases
        | RestoreStage::Custom => None,
    }
}
