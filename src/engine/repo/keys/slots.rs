//! Key slots: `keys/<slot>.age`, one small age file each, encrypted for ONE recipient.
//!
//! Recipients are added and removed with their slots; data is never rewritten. Removing a slot does not
//! affect copies that its owner may have made. To exclude somebody reliably, the repository needs new key
//! pairs.

pub mod certificates;
pub(crate) mod companions;
pub mod contents;
mod error;
pub mod export;
pub mod idempotent;
pub mod name;
pub mod open;
pub mod removal;

use std::collections::HashSet;
use std::sync::Arc;

use bytes::Bytes;

use crate::base::limits;
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::crypto::identities::recipient_kind;
use crate::crypto::prompts::KeyPrompts;
use crate::crypto::recipients::SlotRecipient;
use crate::repo::keys::keyring::Keyring;
use crate::repo::keys::slots::certificates::store_certificate;
use crate::repo::keys::slots::companions::delete_companions;
use crate::repo::keys::slots::contents::SlotContents;
pub use crate::repo::keys::slots::error::SlotError;
use crate::repo::keys::slots::name::SlotName;
use crate::repo::layout::KEYS_PREFIX;
use crate::repo::objects::spare;
use crate::store::client::Client;
use crate::store::key::ObjectKey;

const SUFFIX: &str = ".age";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlotInfo {
    /// The part of the object key between `keys/` and `.age`.
    pub name: String,
    /// The parts of the name, if it has the usual format.
    pub parts: Option<SlotName>,
    pub size: u64,
    /// When the slot was written, by the store's clock.
    pub modified: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug)]
pub struct NewSlot<'a> {
    pub role: Role,
    pub label: &'a str,
    /// The host that the slot signs as, or `*` for any.
    pub host: &'a str,
    /// Keys in the same group rely on each other's packs.
    pub group: Option<&'a str>,
    pub created: Timestamp,
}

/// Lists all slots of a store, sorted by name, without reading them. Omits removed slots that linger on a
/// replica.
pub fn list_slots(client: &Client) -> Result<Vec<SlotInfo>, SlotError> {
    let mut objects =
        client.list(KEYS_PREFIX).map_err(|source| SlotError::List { source: Box::new(source) })?;
    let removed = removal::leftover_objects(client, objects.iter().map(|meta| meta.key.as_str()));
    objects.retain(|meta| slot_name(meta.key.as_str()).is_none_or(|slot| !removed.contains_key(slot)));
    let slots = objects.into_iter().filter_map(|object| {
        let name = slot_name(object.key.as_str())?.to_owned();
        let parts = SlotName::parse(&name);
        Some(SlotInfo { name, parts, size: object.size, modified: object.modified })
    });
    Ok(slots.collect())
}

/// The key of the slot `name`.
pub(crate) fn slot_key_string(name: &str) -> String {
    format!("{KEYS_PREFIX}{name}{SUFFIX}")
}

/// The slot that `key` is, or is a companion file of.
pub(crate) fn owner_of(key: &str) -> Option<&str> {
    key.strip_prefix(KEYS_PREFIX)?.rsplit_once('.').map(|(slot, _)| slot)
}

/// The slot name in `key`; `None` if `key` is not a slot.
pub fn slot_name(key: &str) -> Option<&str> {
    key.strip_prefix(KEYS_PREFIX)?.strip_suffix(SUFFIX)
}

/// Whether `key`, which has only its redundant copy in `listed`, belongs to a deliberately removed slot. The last
/// restorer slot cannot be removed, so if no restorer slot is left, the slot is assumed lost instead.
pub(crate) fn is_removed(key: &str, listed: &HashSet<&str>) -> bool {
    let is_slot_missing = owner_of(key).is_some_and(|slot| !listed.contains(&*slot_key_string(slot)));
    is_slot_missing && listed.iter().any(|key| is_restorer_slot(key))
}

fn is_restorer_slot(key: &str) -> bool {
    slot_name(key).and_then(SlotName::parse).is_some_and(|slot| slot.is_restorer())
}

/// The kind of recipient in the slot's header: `passphrase`, `age`, `ssh-ed25519`, `ssh-rsa` or a plugin.
pub fn slot_kind(client: &Client, name: &str) -> Result<Option<String>, SlotError> {
    let sealed = client
        .get_bounded(&slot_key(name)?, limits::SLOT_MAX_BYTES)
        .map_err(|source| SlotError::store(name, source))?;
    Ok(recipient_kind(&sealed))
}

/// Finds the unique slot whose name, label or trailing digits match `text`.
pub fn find_slot(client: &Client, text: &str) -> Result<SlotInfo, SlotError> {
    let slots = list_slots(client)?;
    if let Some(slot) = slots.iter().find(|slot| slot.name == text) {
        return Ok(slot.clone());
    }
    let matches_text = |slot: &&SlotInfo| {
        slot.parts.as_ref().is_some_and(|parts| {
            parts.label == text || slot.name.rsplit('-').next().is_some_and(|digits| digits == text)
        })
    };
    let mut found = slots.iter().filter(matches_text);
    match (found.next(), found.next()) {
        (Some(slot), None) => Ok(slot.clone()),
        (None, _) => Err(SlotError::NoSuchSlot { name: text.into(), location: client.location() }),
        (Some(_), Some(_)) => {
            let names = slots.iter().filter(matches_text).map(|slot| slot.name.clone()).collect();
            Err(SlotError::Ambiguous { text: text.into(), names })
        }
    }
}

/// Creates a slot for `recipient`, and returns its name. This needs a restorer's keyring.
pub fn create_slot(
    client: &Client,
    keyring: &Keyring,
    recipient: &SlotRecipient,
    new_slot: &NewSlot<'_>,
    prompts: &Arc<dyn KeyPrompts>,
) -> Result<SlotName, SlotError> {
    let contents = keyring.contents_for(new_slot)?;
    write_slot(client, &contents, recipient, prompts)
}

/// Like [`create_slot`], for a program that stores the unencrypted slot contents. The slot is encrypted for its own
/// identity, and exists only so that the key is listed, renewed and removed like any other.
pub fn create_unlocked(
    client: &Client,
    keyring: &Keyring,
    new_slot: &NewSlot<'_>,
    prompts: &Arc<dyn KeyPrompts>,
) -> Result<(SlotName, SlotContents), SlotError> {
    let contents = keyring.contents_for(new_slot)?;
    let recipient = SlotRecipient::X25519(contents.own_identity().to_recipient());
    Ok((write_slot(client, &contents, &recipient, prompts)?, contents))
}

/// Re-encrypts the keyring's own slot for `recipient`, then deletes the slot `old_slot`. Open to any role.
pub fn change_recipient(
    client: &Client,
    keyring: &Keyring,
    old_slot: &str,
    recipient: &SlotRecipient,
    prompts: &Arc<dyn KeyPrompts>,
) -> Result<SlotName, SlotError> {
    let name = write_slot(client, &keyring.completed_contents(), recipient, prompts)?;
    let old_remains_error = |source| SlotError::OldSlotNotDeleted {
        old: old_slot.into(),
        new: name.to_string(),
        source: Box::new(source),
    };
    removal::write_record(client, keyring, old_slot)?;
    spare::delete(client, &slot_key(old_slot)?).map_err(old_remains_error)?;
    delete_companions(client, old_slot).map_err(old_remains_error)?;
    Ok(name)
}

/// Fails if a slot in `names` does not exist, or if removing them would leave no restorer slot.
pub fn check_removable(client: &Client, keyring: &Keyring, names: &[String]) -> Result<(), SlotError> {
    keyring.require_role(Role::Restorer, "removing a key slot")?;
    let slots = list_slots(client)?;
    if let Some(name) = names.iter().find(|name| !slots.iter().any(|slot| slot.name == **name)) {
        return Err(SlotError::NoSuchSlot { name: name.clone(), location: client.location() });
    }
    let mut restorers = slots.iter().filter(|slot| slot.parts.as_ref().is_some_and(SlotName::is_restorer));
    // A slot with an unparsable name may contain anything, so it is never counted as a restorer slot.
    match (restorers.any(|slot| !names.contains(&slot.name)), names.last()) {
        (false, Some(last)) => Err(SlotError::LastRestorer { slot: last.clone() }),
        _ => Ok(()),
    }
}

/// Deletes a slot and its companion files.
pub fn remove_slot(client: &Client, keyring: &Keyring, name: &str) -> Result<(), SlotError> {
    check_removable(client, keyring, &[name.to_owned()])?;
    let store_error = |source| SlotError::store(name, source);
    removal::write_record(client, keyring, name)?;
    spare::delete(client, &slot_key(name)?).map_err(store_error)?;
    delete_companions(client, name).map_err(store_error)
}

impl SlotName {
    fn is_restorer(&self) -> bool {
        self.role == Role::Restorer
    }
}

pub(in crate::repo) fn slot_key(name: &str) -> Result<ObjectKey, SlotError> {
    ObjectKey::new(slot_key_string(name)).map_err(|source| SlotError::store(name, source))
}

fn write_slot(
    client: &Client,
    contents: &SlotContents,
    recipient: &SlotRecipient,
    prompts: &Arc<dyn KeyPrompts>,
) -> Result<SlotName, SlotError> {
    write_named(client, SlotName::generate(contents.role, &contents.label), contents, recipient, prompts)
}

fn write_named(
    client: &Client,
    name: SlotName,
    contents: &SlotContents,
    recipient: &SlotRecipient,
    prompts: &Arc<dyn KeyPrompts>,
) -> Result<SlotName, SlotError> {
    // Store the certificate first, so that no slot exists without one.
    store_certificate(client, &name.to_string(), &contents.certificate)?;
    let sealed = recipient
        .seal_slot(&contents.encode(), prompts)
        .map_err(|source| SlotError::Seal { recipient: recipient.describe(), source })?;
    spare::create(client, &slot_key(&name.to_string())?, Bytes::from(sealed))
        .map_err(|source| SlotError::store(&name.to_string(), source))?;
    Ok(name)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::{NewSlot, SlotError, change_recipient, create_slot, find_slot, list_slots, remove_slot};
    use crate::base::error_kind::ErrorKind;
    use crate::base::role::Role;
    use crate::base::secret::SecretText;
    use crate::base::time::Timestamp;
    use crate::crypto::identities::IdentitySet;
    use crate::crypto::prompts::{KeyPrompts, NoPrompts};
    use crate::crypto::recipients::SlotRecipient;
    use crate::crypto::x25519::Identity;
    use crate::repo::config::{ChunkerSpec, Config};
    use crate::repo::keys::keyring::{KeyError, Keyring};
    use crate::repo::keys::slots::open::{SlotPreference, open_any};
    use crate::repo::objects::spare;
    use crate::store::client::Client;
    use crate::store::key::ObjectKey;
    use crate::store::memory::MemoryStore;

    struct World {
        store: MemoryStore,
        client: Client,
        config: Config,
        owner: Keyring,
        prompts: Arc<dyn KeyPrompts>,
    }

    fn world() -> World {
        let store = MemoryStore::new();
        let chunker = ChunkerSpec { algorithm: "mincdc".into(), parameters: Default::default() };
        let (config, owner) = Keyring::create(chunker, "owner", Timestamp::default());
        let client = Client::new(Arc::new(store.clone())).unwrap();
        World { store, client, config, owner, prompts: Arc::new(NoPrompts) }
    }

    impl World {
        fn add(&self, role: Role, label: &str, recipient: &SlotRecipient) -> String {
            let new = NewSlot { role, label, host: "web1", group: None, created: Timestamp::default() };
            create_slot(&self.client, &self.owner, recipient, &new, &self.prompts).unwrap().to_string()
        }

        fn add_identity(&self, role: Role, label: &str) -> (String, Identity) {
            let identity = Identity::generate();
            (self.add(role, label, &SlotRecipient::X25519(identity.to_recipient())), identity)
        }

        fn open(&self, identities: &IdentitySet) -> Result<Keyring, SlotError> {
            open_any(&self.client, &self.config, identities, &SlotPreference::default())
        }
    }

    fn key(slot: &str) -> ObjectKey {
        ObjectKey::new(format!("keys/{slot}.age")).unwrap()
    }

    fn passphrase(text: &str) -> SecretText {
        SecretText::new(text.into())
    }

    fn to_passphrase(text: &str) -> SlotRecipient {
        SlotRecipient::passphrase(passphrase(text), 4).unwrap()
    }

    #[test]
    fn every_identity_finds_its_own_slot_among_many() {
        let world = world();
        let mut made = Vec::new();
        for role in [Role::Writer, Role::Maintainer, Role::Restorer] {
            made.push((role, world.add_identity(role, "somebody")));
        }
        world.add(Role::Writer, "spare", &to_passphrase("another"));
        world.add(Role::Maintainer, "spare", &to_passphrase("correct horse"));
        for (role, (name, identity)) in made {
            let keyring = world.open(&IdentitySet::identity(identity)).unwrap();
            assert_eq!((keyring.role(), keyring.origin()), (role, name.as_str()));
            assert_eq!((keyring.label(), keyring.host()), ("somebody", "web1"));
        }
        let keyring = world.open(&IdentitySet::passphrase(passphrase("correct horse"))).unwrap();
        assert_eq!(keyring.role(), Role::Maintainer);
        assert_eq!(list_slots(&world.client).unwrap().len(), 5);
    }

    #[test]
    fn a_passphrase_finds_its_slot_among_those_of_forty_hosts() {
        let world = world();
        let text = |n: u32| format!("passphrase {n}");
        (0..40).for_each(|n| drop(world.add(Role::Writer, "host", &to_passphrase(&text(n)))));
        for n in testutils::soak::sample(0..40, 5) {
            world.open(&IdentitySet::passphrase(passphrase(&text(n)))).unwrap();
        }
    }

    #[test]
    fn what_opens_nothing_is_told_for_what_it_is() {
        let world = world();
        let set = IdentitySet::passphrase(passphrase("x"));
        assert!(matches!(world.open(&set), Err(SlotError::NoSlots { .. })));
        world.add_identity(Role::Writer, "web1");
        assert!(matches!(world.open(&set), Err(SlotError::NoPassphraseSlot { slot_count: 1, .. })));
        world.add(Role::Restorer, "owner", &to_passphrase("correct horse"));
        let error = world.open(&set).unwrap_err();
        assert!(error.to_string().starts_with("wrong passphrase"), "{error}");
        assert_eq!(error.kind(), ErrorKind::Key);
        let mut stranger = IdentitySet::identity(Identity::generate());
        let error = world.open(&stranger).unwrap_err();
        assert!(matches!(error, SlotError::NoMatchingSlot { slot_count: 2, .. }), "{error}");
        assert_eq!(error.kind(), ErrorKind::Key);
        stranger.add(set);
        assert!(matches!(world.open(&stranger), Err(SlotError::NeitherOpens { slot_count: 2, .. })));
        assert_eq!(world.open(&IdentitySet::default()).unwrap_err().kind(), ErrorKind::Key);
    }

    #[test]
    fn a_wish_for_a_greater_role_goes_on_to_the_slot_that_has_it() {
        let world = world();
        let (writer, identity) = world.add_identity(Role::Writer, "web1");
        world.add(Role::Restorer, "owner", &to_passphrase("correct horse"));
        let mut set = IdentitySet::identity(identity);
        set.add(IdentitySet::passphrase(passphrase("correct horse")));
        let open = |role, slot| {
            open_any(&world.client, &world.config, &set, &SlotPreference { role, slot }).unwrap()
        };
        assert_eq!(open(Role::Writer, None).role(), Role::Writer);
        assert_eq!(open(Role::Restorer, None).role(), Role::Restorer);
        assert_eq!(open(Role::Restorer, Some(writer.as_str())).role(), Role::Restorer);
        assert_eq!(open(Role::Writer, Some("no-such-slot")).role(), Role::Writer);
        let alone = IdentitySet::passphrase(passphrase("wrong"));
        let mut set = IdentitySet::identity(world.add_identity(Role::Writer, "web2").1);
        set.add(alone);
        let preference = SlotPreference { role: Role::Restorer, slot: None };
        let keyring = open_any(&world.client, &world.config, &set, &preference).unwrap();
        assert!(keyring.require_role(Role::Restorer, "restoring").is_err());
    }

    #[test]
    fn a_slot_from_another_repository_is_refused_but_does_not_hide_the_right_one() {
        let (ours, theirs) = (world(), world());
        let identity = Identity::generate();
        let recipient = SlotRecipient::X25519(identity.to_recipient());
        let name = theirs.add(Role::Restorer, "aaa", &recipient);
        let sealed = theirs.client.get(&key(&name)).unwrap();
        ours.client.create(&key(&name), sealed).unwrap();
        let set = IdentitySet::identity(identity);
        let error = ours.open(&set).unwrap_err();
        assert!(matches!(error, SlotError::Key(KeyError::ConfigMismatch { .. })), "{error}");
        assert!(error.to_string().contains(&name) && error.to_string().contains("config"));
        assert_eq!(error.kind(), ErrorKind::Damage);
        let own = ours.add(Role::Writer, "web1", &recipient);
        assert_eq!(ours.open(&set).unwrap().origin(), own);
    }

    #[test]
    fn damaged_slots_do_not_hide_sound_ones_and_are_told_where_none_opens() {
        let world = world();
        let (name, identity) = world.add_identity(Role::Restorer, "owner");
        let sealed = world.client.get(&key(&name)).unwrap();
        let set = IdentitySet::identity(identity.clone());
        world.store.overwrite(&key(&name), vec![0; 10]);
        assert_eq!(world.open(&set).unwrap().role(), Role::Restorer, "its spare copy is intact");
        world.client.delete(&spare::spare_key(&key(&name)).unwrap()).unwrap();
        for at in (0..sealed.len()).step_by(7) {
            let mut damaged = sealed.to_vec();
            damaged[at] ^= 1;
            world.store.overwrite(&key(&name), damaged);
            let kind = world.open(&set).unwrap_err().kind();
            assert!(kind == ErrorKind::Damage || kind == ErrorKind::Key, "byte {at}");
            world.store.overwrite(&key(&name), sealed.slice(..at));
            assert_eq!(world.open(&set).unwrap_err().kind(), ErrorKind::Damage, "{at} bytes");
        }
        world.store.overwrite(&key(&name), vec![0; 2 << 20]);
        assert_eq!(world.open(&set).unwrap_err().kind(), ErrorKind::Damage);
        world.store.overwrite(&ObjectKey::new("keys/foreign").unwrap(), vec![0; 10]);
        world.store.overwrite(&key("no-slot-name"), vec![0; 10]);
        world.add(Role::Writer, "web1", &SlotRecipient::X25519(identity.to_recipient()));
        assert_eq!(world.open(&set).unwrap().role(), Role::Writer);
    }

    #[test]
    fn a_slot_whose_contents_are_no_slot_or_newer_is_told() {
        let world = world();
        let identity = Identity::generate();
        let recipient = SlotRecipient::X25519(identity.to_recipient());
        let set = IdentitySet::identity(identity);
        let cases = [
            ("{}", ErrorKind::Damage),
            ("{\"schema\":9}", ErrorKind::Failed),
            ("{\"schema\":1,\"role\":\"AGE-SECRET-KEY-1X\"}", ErrorKind::Damage),
        ];
        for (text, kind) in cases {
            let sealed = recipient.seal_slot(text.as_bytes(), &world.prompts).unwrap();
            world.store.overwrite(&key("restorer-x-00000000"), sealed);
            let error = world.open(&set).unwrap_err();
            assert_eq!(error.kind(), kind, "{text}");
            let mut shown = format!("{error} {error:?}");
            let mut source = std::error::Error::source(&error);
            while let Some(cause) = source {
                shown += &cause.to_string();
                source = cause.source();
            }
            assert!(!shown.contains("SECRET"), "{shown}");
        }
    }

    #[test]
    fn the_last_restorer_slot_cannot_be_removed() {
        let world = world();
        let (first, identity) = world.add_identity(Role::Restorer, "owner");
        let (writer, writers) = world.add_identity(Role::Writer, "web1");
        let remove = |name: &str| remove_slot(&world.client, &world.owner, name);
        assert!(matches!(remove(&first), Err(SlotError::LastRestorer { .. })));
        let (second, _) = world.add_identity(Role::Restorer, "spare");
        let set = IdentitySet::identity(writers);
        let small = world.open(&set).unwrap();
        assert_eq!(remove_slot(&world.client, &small, &writer).unwrap_err().kind(), ErrorKind::Key);
        remove(&writer).unwrap();
        assert!(world.open(&set).is_err());
        remove(&first).unwrap();
        assert!(world.open(&IdentitySet::identity(identity)).is_err());
        assert!(matches!(remove(&second), Err(SlotError::LastRestorer { .. })));
        assert!(matches!(remove("restorer-x-00000000"), Err(SlotError::NoSuchSlot { .. })));
    }

    #[test]
    fn a_new_passphrase_opens_what_the_old_one_did_and_the_old_one_nothing() {
        let world = world();
        for role in [Role::Writer, Role::Restorer] {
            let old = world.add(role, "alice", &to_passphrase("old"));
            let keyring = world.open(&IdentitySet::passphrase(passphrase("old"))).unwrap();
            let new = change_recipient(&world.client, &keyring, &old, &to_passphrase("new"), &world.prompts)
                .unwrap();
            assert!(matches!(
                world.open(&IdentitySet::passphrase(passphrase("old"))),
                Err(SlotError::WrongPassphrase { .. })
            ));
            let again = world.open(&IdentitySet::passphrase(passphrase("new"))).unwrap();
            assert_eq!((again.role(), again.label(), again.host()), (role, "alice", "web1"));
            assert_eq!(again.signing_key().public(), keyring.signing_key().public());
            assert!(world.client.get(&key(&old)).unwrap_err().is_not_found());
            world.client.delete(&key(&new.to_string())).unwrap();
        }
    }

    #[test]
    fn a_slot_is_found_by_name_label_or_digits() {
        let world = world();
        let (name, _) = world.add_identity(Role::Writer, "web1");
        world.add_identity(Role::Writer, "db1");
        world.add_identity(Role::Restorer, "db1");
        for text in [name.as_str(), "web1", name.rsplit('-').next().unwrap()] {
            assert_eq!(find_slot(&world.client, text).unwrap().name, name);
        }
        assert!(matches!(find_slot(&world.client, "db1"), Err(SlotError::Ambiguous { .. })));
        assert_eq!(find_slot(&world.client, "nothing").unwrap_err().kind(), ErrorKind::Usage);
    }
}
