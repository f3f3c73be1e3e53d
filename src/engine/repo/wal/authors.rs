//! Whose log may be replayed.
//!
//! Every writer may add to the log of any cluster, because a standby on another host has to continue it. But
//! whoever writes a log decides what the recovered server holds. So a file counts only if its key still
//! belongs to the repository, and is that of the base backup's host, of its group, or of a higher role.

use crate::base::role::Role;
use crate::crypto::sign::PublicKey;
use crate::repo::keys::certificate::Certificate;
use crate::repo::keys::slots::{SlotInfo, list_slots};
use crate::repo::open::Repository;
use crate::repo::snapshot::Snapshot;
use crate::repo::validity::epoch_store;
use crate::repo::wal::error::WalError;
use crate::repo::wal::name::{File, Lsn, Stored};
use crate::repo::wal::object;

/// The keys that belong to the repository now.
pub struct Members {
    slots: Vec<SlotInfo>,
    removed: Vec<PublicKey>,
}

impl Members {
    pub fn load(repository: &Repository) -> Result<Self, WalError> {
        let (client, keyring) = (repository.client(), repository.keyring());
        let (slots, epoch) =
            client.beside(|| list_slots(client), || epoch_store::newest_intact(client, keyring));
        Ok(Self { slots: slots?, removed: epoch?.removed().copied().collect() })
    }

    /// True if `key` was not removed. An exported key has no slot, and neither has any in a repository whose
    /// keys are kept elsewhere.
    pub fn has(&self, key: &PublicKey, role: Role, label: &str) -> bool {
        let mut names = self.slots.iter().filter_map(|slot| slot.parts.as_ref());
        let has_slot = names.any(|name| name.role == role && name.label == label);
        !self.removed.contains(key) && (has_slot || self.slots.is_empty() || role == Role::Restorer)
    }
}

/// Reads files of the log, and refuses those of other authors.
pub struct Reader<'a> {
    pub repository: &'a Repository,
    /// `None` if the user vouches for every author.
    members: Option<Members>,
    /// The snapshot with the base backup, where it is known.
    base: Option<&'a Snapshot>,
}

impl<'a> Reader<'a> {
    pub fn open(
        repository: &'a Repository,
        base: Option<&'a Snapshot>,
        trusts_all: bool,
    ) -> Result<Self, WalError> {
        repository.keyring().need(Role::Restorer, "reading the log of a database")?;
        let members = (!trusts_all).then(|| Members::load(repository)).transpose()?;
        Ok(Self { repository, members, base })
    }

    pub fn read(&self, stored: &Stored) -> Result<Vec<u8>, WalError> {
        let (contents, signer) = match (object::read(self.repository, stored), stored.file, stored.summary) {
            (Err(WalError::Damaged { key, what }), File::Segment(place), Some(summary)) => {
                let start = Lsn(place.number(summary.size_bits) << summary.size_bits);
                let what = format!("{what}; `--at {start}` recovers up to this segment");
                return Err(WalError::Damaged { key, what });
            }
            (read, ..) => read?,
        };
        match self.objection(&signer) {
            None => Ok(contents),
            Some(why) => Err(WalError::Untrusted { name: stored.name.clone(), label: signer.label, why }),
        }
    }

    fn objection(&self, signer: &Certificate) -> Option<String> {
        if !self.members.as_ref()?.has(&signer.public_key, signer.role, &signer.label) {
            return Some("whose key was removed".into());
        }
        let base = self.base?;
        let group = base.signer.as_ref().and_then(|signer| signer.group.as_ref());
        let is_kin = signer.role >= Role::Maintainer
            || signer.allows_host(&base.host)
            || group.is_some() && group == signer.group.as_ref();
        (!is_kin).then(|| format!("whose key is neither that of {} nor of its group", base.host))
    }
}
