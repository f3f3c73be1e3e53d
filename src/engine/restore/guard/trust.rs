//! How far the author of a snapshot is trusted.
//!
//! A snapshot signed with a key that has been removed may be an attacker's. Its files can be restored, but whatever
//! would give its author power over this machine needs the user's consent: devices, setuid and setgid bits,
//! capabilities, and dumps, which run programs when they are loaded.

use crate::repo::keys::author;
use crate::repo::open::Repository;
use crate::repo::snapshot::Snapshot;
use crate::repo::tree::{EntryKind, TreeEntry};

/// The xattr for file capabilities.
pub(crate) const CAPABILITY_XATTR: &[u8] = b"security.capability";
/// The warning of a restore that withholds something because of the snapshot's key.
pub const REMOVED_KEY_WARNING: &str = "the repository no longer has the key that signed this snapshot: devices, \
    setuid and setgid bits and file capabilities are omitted; pass --trusted to restore them";
/// Why such a restore reports a file as incomplete.
pub const STRIPPED_REASON: &str = "restored without setuid and setgid bits and capabilities: the key that signed \
    the snapshot was removed from the repository; pass --trusted to restore them";

/// The user's explicit choices. `None` leaves the decision to the snapshot's key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TrustOverrides {
    /// Setuid and setgid bits, and file capabilities.
    pub privileges: Option<bool>,
    pub devices: Option<bool>,
}

impl TrustOverrides {
    /// The same answer for everything.
    pub fn uniform(choice: Option<bool>) -> Self {
        Self { privileges: choice, devices: choice }
    }

    fn withheld(self, default_reason: WithholdReason) -> WithheldFeatures {
        let reason_for = |choice| match choice {
            Some(true) => WithholdReason::NotWithheld,
            Some(false) => WithholdReason::Requested,
            None => default_reason,
        };
        WithheldFeatures { privileges: reason_for(self.privileges), devices: reason_for(self.devices) }
    }
}

/// The trust in one snapshot. It can only be made from the snapshot and its repository.
#[derive(Clone, Copy)]
pub struct AuthorTrust<'a> {
    /// `None` only in tests that have no repository.
    author: Option<(&'a Repository, &'a Snapshot)>,
    overrides: TrustOverrides,
}

impl<'a> AuthorTrust<'a> {
    pub fn of(repository: &'a Repository, snapshot: &'a Snapshot, overrides: TrustOverrides) -> Self {
        Self { author: Some((repository, snapshot)), overrides }
    }

    /// The trust in a snapshot whose key is unknown.
    #[cfg(test)]
    pub(crate) fn of_unknown_author(overrides: TrustOverrides) -> Self {
        Self { author: None, overrides }
    }

    /// Whether this machine is the author, so that the files at the snapshot's paths are its originals.
    pub(in crate::restore) fn is_this_machine(&self) -> bool {
        self.author.is_some_and(|(repository, snapshot)| repository.has_made(snapshot))
    }

    /// What is withheld. Lists the repository's keys, unless the user has decided everything.
    pub fn withheld(&self) -> WithheldFeatures {
        let is_known = |(repository, snapshot): (&Repository, &Snapshot)| {
            author::is_known(repository.client(), repository.keyring(), snapshot)
        };
        let is_decided = self.overrides.privileges.is_some() && self.overrides.devices.is_some();
        let is_untrusted = !is_decided && !self.author.is_some_and(is_known);
        self.overrides.withheld(if is_untrusted {
            WithholdReason::RemovedKey
        } else {
            WithholdReason::NotWithheld
        })
    }

    /// What is withheld regardless of who signed the snapshot.
    pub(in crate::restore) fn declined(&self) -> WithheldFeatures {
        self.overrides.withheld(WithholdReason::NotWithheld)
    }
}

/// The reason, if any, to leave something out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WithholdReason {
    NotWithheld,
    Requested,
    /// The key that signed the snapshot was removed from the repository. The user did not ask for this, so
    /// the restore reports what it left out.
    RemovedKey,
}

impl WithholdReason {
    pub fn is_withheld(self) -> bool {
        self != WithholdReason::NotWithheld
    }
}

/// What a restore leaves out, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WithheldFeatures {
    /// Setuid and setgid bits, and file capabilities.
    pub privileges: WithholdReason,
    pub devices: WithholdReason,
}

impl WithheldFeatures {
    pub const NOTHING: Self =
        Self { privileges: WithholdReason::NotWithheld, devices: WithholdReason::NotWithheld };

    /// True if anything is withheld that the user did not ask to leave out.
    pub fn is_due_to_removed_key(self) -> bool {
        self.privileges == WithholdReason::RemovedKey || self.devices == WithholdReason::RemovedKey
    }
}

/// True if restoring `entry` exactly could grant privileges to the snapshot's author.
pub fn has_privileges(entry: &TreeEntry) -> bool {
    entry.kind == EntryKind::File
        && (entry.mode & 0o6000 != 0 || entry.xattrs.iter().any(|(name, _)| name == CAPABILITY_XATTR))
}

/// `entry` without setuid and setgid bits and capabilities.
pub fn without_privileges(entry: &TreeEntry) -> TreeEntry {
    let mut stripped = entry.clone();
    stripped.mode &= !0o6000;
    stripped.xattrs.retain(|(name, _)| name != CAPABILITY_XATTR);
    stripped
}
