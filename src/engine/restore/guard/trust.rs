//! How far the author of a snapshot is trusted.
//!
//! A snapshot signed with a key that has been removed may be an attacker's. Its files can be restored, but whatever
//! would give its author power over this machine needs the user's consent: devices, setuid and setgid bits,
//! capabilities, and dumps, which run programs when they are loaded.

use crate::repo::keys::author;
use crate::repo::open::Repository;
use crate::repo::snapshot::Snapshot;
use crate::repo::tree::{Entry, EntryKind};

/// The xattr for file capabilities.
pub const CAPABILITY: &[u8] = b"security.capability";
/// The warning of a restore that withholds something because of the snapshot's key.
pub const REMOVED_KEY: &str = "the repository no longer has the key that signed this snapshot: devices, \
    setuid and setgid bits and file capabilities are left out; --trusted restores them";
/// Why such a restore reports a file as incomplete.
pub const STRIPPED: &str = "restored without setuid and setgid bits and capabilities: the key that signed \
    the snapshot was removed from the repository; --trusted restores them";

/// The user's explicit choices. `None` leaves the decision to the snapshot's key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Consent {
    /// Setuid and setgid bits, and file capabilities.
    pub privileges: Option<bool>,
    pub devices: Option<bool>,
}

impl Consent {
    /// The same answer for everything.
    pub fn to_all(answer: Option<bool>) -> Self {
        Self { privileges: answer, devices: answer }
    }

    fn withheld(self, unanswered: Distrust) -> Withheld {
        let of = |answer| match answer {
            Some(true) => Distrust::No,
            Some(false) => Distrust::Asked,
            None => unanswered,
        };
        Withheld { privileges: of(self.privileges), devices: of(self.devices) }
    }
}

/// The trust in one snapshot. It can only be made from the snapshot and its repository.
#[derive(Clone, Copy)]
pub struct Trust<'a> {
    /// `None` only in tests that have no repository.
    author: Option<(&'a Repository, &'a Snapshot)>,
    consent: Consent,
}

impl<'a> Trust<'a> {
    pub fn of(repository: &'a Repository, snapshot: &'a Snapshot, consent: Consent) -> Self {
        Self { author: Some((repository, snapshot)), consent }
    }

    /// The trust in a snapshot whose key is unknown.
    #[cfg(test)]
    pub fn of_stranger(consent: Consent) -> Self {
        Self { author: None, consent }
    }

    /// What is withheld. Lists the repository's keys, unless the user has decided everything.
    pub fn withheld(&self) -> Withheld {
        let is_known = |(repository, snapshot): (&Repository, &Snapshot)| {
            author::is_known(repository.client(), repository.keyring(), snapshot)
        };
        let is_decided = self.consent.privileges.is_some() && self.consent.devices.is_some();
        let is_doubted = !is_decided && !self.author.is_some_and(is_known);
        self.consent.withheld(if is_doubted { Distrust::OfKey } else { Distrust::No })
    }

    /// What is withheld whoever has signed the snapshot.
    pub(in crate::restore) fn declined(&self) -> Withheld {
        self.consent.withheld(Distrust::No)
    }
}

/// The reason, if any, to leave something out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Distrust {
    No,
    Asked,
    /// The key that signed the snapshot was removed from the repository. The user did not ask for this, so
    /// the restore reports what it left out.
    OfKey,
}

impl Distrust {
    pub fn is_any(self) -> bool {
        self != Distrust::No
    }
}

/// What a restore leaves out, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Withheld {
    /// Setuid and setgid bits, and file capabilities.
    pub privileges: Distrust,
    pub devices: Distrust,
}

impl Withheld {
    pub const NOTHING: Self = Self { privileges: Distrust::No, devices: Distrust::No };

    /// True if anything is withheld that the user did not ask to leave out.
    pub fn is_of_key(self) -> bool {
        self.privileges == Distrust::OfKey || self.devices == Distrust::OfKey
    }
}

/// True if restoring `entry` exactly could grant privileges to the snapshot's author.
pub fn has_privileges(entry: &Entry) -> bool {
    entry.kind == EntryKind::File
        && (entry.mode & 0o6000 != 0 || entry.xattrs.iter().any(|(name, _)| name == CAPABILITY))
}

/// `entry` without setuid and setgid bits and capabilities.
pub fn without_privileges(entry: &Entry) -> Entry {
    let mut plain = entry.clone();
    plain.mode &= !0o6000;
    plain.xattrs.retain(|(name, _)| name != CAPABILITY);
    plain
}
