//! Key slot errors. Messages always name the slot or the store.

use crate::base::error_kind::ErrorKind;
use crate::crypto::error::CryptoError;
use crate::repo::keys::keyring::KeyError;
use crate::store::error::StoreError;

#[derive(Debug, thiserror::Error)]
pub enum SlotError {
    #[error(
        "the repository at {location} is locked: specify a passphrase or an identity file, for example with \
         --identity FILE"
    )]
    NoIdentity { location: String },
    #[error("{location} has no key slots: they were deleted; restore them, or use an exported key")]
    NoSlots { location: String },
    #[error("wrong passphrase: it opens none of the passphrase slots of {location} ({slot_count} tried)")]
    WrongPassphrase {
        location: String,
        /// Number of slots with a passphrase.
        slot_count: usize,
    },
    #[error(
        "none of the {slot_count} key slots of {location} uses a passphrase; specify an identity file, for example \
         with --identity FILE"
    )]
    NoPassphraseSlot { location: String, slot_count: usize },
    #[error("the identity given opens none of the key slots of {location} ({slot_count} tried)")]
    NoMatchingSlot { location: String, slot_count: usize },
    #[error(
        "neither the identity nor the passphrase opens any of the key slots of {location} ({slot_count} tried)"
    )]
    NeitherOpens { location: String, slot_count: usize },
    /// The slots are implausibly large.
    #[error("the key slots of {location} are too large in total to try them all; remove invalid ones")]
    SlotsTooLarge { location: String },
    /// A slot was opened, but its contents are invalid.
    #[error(transparent)]
    Key(#[from] KeyError),
    /// A slot failed to open, although it may be meant for one of the given identities.
    #[error("key slot {slot} cannot be opened")]
    Open { slot: String, source: CryptoError },
    #[error("cannot encrypt a key slot for {recipient}")]
    Seal {
        /// The recipient, without secrets.
        recipient: String,
        source: CryptoError,
    },
    #[error("key slot {slot} cannot be read or written")]
    Store { slot: String, source: Box<StoreError> },
    /// The slot's signing key is unknown.
    #[error(
        "the certificate of key slot {slot} cannot be used ({reason}), so its key cannot be identified; add \
         its owner again with `lifeboat key add`, and remove this slot with `lifeboat key remove {slot} \
         --not-stolen`"
    )]
    Certificate { slot: String, reason: String },
    #[error(
        "the keys were not rotated, because these key slots are too old to receive new keys: {}; for each, \
         add a new slot with `lifeboat key add`, and remove the old one with `lifeboat key remove SLOT \
         --not-stolen`",
        slots.join(", ")
    )]
    LegacySlots { slots: Vec<String> },
    #[error(
        "the keys were not rotated, because no restorer's slot would get them; add one with `lifeboat key add`"
    )]
    NoRestorerLeft,
    #[error("the keys were rotated by somebody else at the same time")]
    ConcurrentRotation,
    #[error("the last key rotation was deleted from the bucket; restore it with `lifeboat recover`")]
    HiddenRotation,
    #[error("the key slots cannot be listed")]
    List { source: Box<StoreError> },
    #[error("there is no key slot {name} at {location}; `lifeboat key list` lists the slots")]
    NoSuchSlot { name: String, location: String },
    #[error("\"{text}\" matches several key slots: {}; specify the full name", names.join(", "))]
    Ambiguous { text: String, names: Vec<String> },
    #[error(
        "{slot} was not removed: it may be the last restorer slot, and without one nobody could read the \
         repository; add another first"
    )]
    LastRestorer { slot: String },
    #[error(
        "the new key slot {new} was created, but the old one, {old}, could not be deleted; delete it by hand"
    )]
    OldSlotNotDeleted { old: String, new: String, source: Box<StoreError> },
    #[error("the exported key cannot be used: {reason}")]
    Export {
        /// A description of the problem that never quotes the secret input.
        reason: String,
    },
}

impl SlotError {
    pub(crate) fn store(slot: &str, source: StoreError) -> Self {
        SlotError::Store { slot: slot.into(), source: Box::new(source) }
    }

    pub fn kind(&self) -> ErrorKind {
        match self {
            SlotError::NoIdentity { .. }
            | SlotError::WrongPassphrase { .. }
            | SlotError::NoPassphraseSlot { .. }
            | SlotError::NoMatchingSlot { .. }
            | SlotError::NeitherOpens { .. }
            | SlotError::Export { .. } => ErrorKind::Key,
            SlotError::NoSlots { .. } | SlotError::SlotsTooLarge { .. } | SlotError::Certificate { .. } => {
                ErrorKind::Damage
            }
            SlotError::ConcurrentRotation => ErrorKind::Busy,
            SlotError::HiddenRotation => ErrorKind::Damage,
            SlotError::Key(source) => source.kind(),
            SlotError::Open { source, .. } | SlotError::Seal { source, .. } => source.kind(),
            SlotError::Store { source, .. }
            | SlotError::List { source }
            | SlotError::OldSlotNotDeleted { source, .. } => source.kind(),
            SlotError::NoSuchSlot { .. } | SlotError::Ambiguous { .. } => ErrorKind::Usage,
            SlotError::LastRestorer { .. } | SlotError::LegacySlots { .. } | SlotError::NoRestorerLeft => {
                ErrorKind::Failed
            }
        }
    }
}
