//! Checks whether the key that signed a snapshot still belongs to the repository.
//!
//! A signature stays valid after its key was stolen and the slot removed. Such snapshots can be read, but
//! anything in them that could grant their author privileges is restored only with the user's consent.

use crate::repo::keys::keyring::Keyring;
use crate::repo::keys::slots::list_slots;
use crate::repo::keys::slots::name::SlotName;
use crate::repo::snapshot::Snapshot;
use crate::store::client::Client;

/// True if the key that signed `snapshot` still has a slot or is the key in use. If the repository has no
/// slots, keys are kept elsewhere and all are accepted. Returns false when in doubt.
pub(crate) fn is_known(client: &Client, keyring: &Keyring, snapshot: &Snapshot) -> bool {
    if snapshot.is_untrusted {
        return false;
    }
    let (Some(author), Ok(slots)) = (&snapshot.signer, list_slots(client)) else {
        return false;
    };
    let is_author_slot = |name: &SlotName| name.role == author.role && name.label == author.label;
    author.public_key == keyring.signing_key().public()
        || slots.is_empty()
        || slots.iter().filter_map(|slot| slot.parts.as_ref()).any(is_author_slot)
}
