//! What every plan and every load of a database must be told before it writes.
//!
//! Safeguards are no part of a built plan. They describe the machine and the keys at the time of the run, so
//! a plan that was built before a key was removed, or by an older program, is held to them too.

use crate::plan::artefact::Files;
use crate::repo::read::IndexedRepository;
use crate::repo::snapshot::Snapshot;
use crate::restore::guard::Protected;
use crate::restore::trust::{Consent, Trust};

#[derive(Clone, Debug)]
pub struct Safeguards {
    pub protected: Protected,
    /// True if the user vouches for snapshots whose key has been removed.
    pub trusts_removed_keys: bool,
}

impl Safeguards {
    /// The trust in `snapshot`, where a plan says nothing of it.
    pub fn trust<'a>(&self, indexed: &'a IndexedRepository, snapshot: &'a Snapshot) -> Trust<'a> {
        self.trust_files(indexed, snapshot, &Files::default())
    }

    /// The trust in `snapshot` for restoring `files`. What the plan says comes first.
    pub fn trust_files<'a>(
        &self,
        indexed: &'a IndexedRepository,
        snapshot: &'a Snapshot,
        files: &Files,
    ) -> Trust<'a> {
        let answer = |allowed: Option<bool>| {
            if files.untrusted { Some(false) } else { allowed.or(self.trusts_removed_keys.then_some(true)) }
        };
        let consent =
            Consent { privileges: answer(files.allow_setuid), devices: answer(files.allow_devices) };
        Trust::of(indexed.repository(), snapshot, consent)
    }
}
