//! The key that `host add` generates for a host.
//!
//! It stays in the state directory, so that a second run writes the same file. An attacker who steals this machine
//! gains nothing from it: the command needs a restorer's key, which can create any other key.

use engine::base::secret::SecretText;
use engine::crypto::recipients::SlotRecipient;
use engine::crypto::x25519::Identity;
use engine::repo::hosts;
use engine::repo::keys::slots::NewSlot;
use engine::repo::keys::slots::idempotent::{self, SlotLookup};
use engine::repo::open::Repository;
use engine::sys::file::{atomic_write, bounded_file_name, create_private_dir, read_text};

use crate::exit::Failure;
use crate::join_file::JoinFile;

const KEY_MAX_BYTES: u64 = 4096;

/// Returns the key generated for the host earlier, or a new key if there is none or it has been removed.
pub fn load_or_generate_identity(
    allow_additional_key: bool,
    previous_join_file: Option<&JoinFile>,
    repository: &Repository,
    new_slot: &NewSlot<'_>,
) -> Result<Identity, Failure> {
    let directory = repository.state_dir().join("hosts");
    let file = directory.join(bounded_file_name(new_slot.host, "key"));
    let saved_identity =
        read_text(&file, KEY_MAX_BYTES).ok().and_then(|text| Identity::parse(&SecretText::new(text)).ok());
    for identity in previous_join_file.and_then(JoinFile::identity).into_iter().chain(saved_identity) {
        if let SlotLookup::Exists(_) =
            idempotent::find(repository, &SlotRecipient::X25519(identity.to_recipient()), new_slot)?
        {
            return Ok(identity);
        }
    }
    let members = hosts::overview(repository, new_slot.created)?.hosts;
    if !allow_additional_key && members.iter().any(|one| one.host == new_slot.host && one.key_since.is_some())
    {
        let text =
            format!("{} already has a key, which was created elsewhere or for another group", new_slot.host);
        return Err(Failure::usage(text)
            .hint("--another-key adds a second key; `lifeboat key remove` removes the first"));
    }
    let identity = Identity::generate();
    create_private_dir(&directory)?;
    atomic_write(&file, identity.to_secret_text().expose().as_bytes())?;
    Ok(identity)
}
