//! The keyring: the secrets of one opened key slot, checked against `config`.
//!
//! The keys in it define the role, so there is no flag that could be forgotten. Code that needs a private key
//! also states the purpose; if the slot does not have that key, the error names the required role.

mod error;
mod issue;

use crate::base::ids::ChunkKind;
use crate::base::role::Role;
use crate::base::secret::Secret32;
use crate::crypto::derive::{chunk_key, chunker_seed, dedup_commitment};
use crate::crypto::sign::{PublicKey, SIGNATURE_LEN, SigningKey};
use crate::crypto::x25519::{Identity, Recipient};
use crate::index::trust::Publisher;
use crate::repo::config::{ChunkerSpec, Config, KeyGeneration, PublicParams, RepositoryId};
use crate::repo::keys::certificate::ANY_HOST;
use crate::repo::keys::certificate::{Certificate, SignedCertificate};
pub use crate::repo::keys::keyring::error::KeyError;
pub(crate) use crate::repo::keys::keyring::issue::restorer_contents;
use crate::repo::keys::slots::contents::{GenerationKeys, IdentityField, SlotContents};
use crate::repo::layout::host_for_key;

/// All secrets of one key slot; wiped when dropped.
#[derive(Clone)]
pub struct Keyring {
    /// The slot's name or other source, for messages.
    origin: String,
    /// The slot's contents; certificate and role were verified.
    contents: SlotContents,
    verified_certificate: Certificate,
    /// The public keys of `config`, which may have later generations than the slot.
    public: PublicParams,
    signing_key: SigningKey,
    root_key: Option<SigningKey>,
    /// Newest generation first, because most objects are encrypted for that generation.
    index_identities: Vec<Identity>,
    meta_identities: Vec<Identity>,
    data_identities: Vec<Identity>,
}

impl Keyring {
    /// Checks the contents of a slot for consistency and against `config`.
    pub fn from_contents(contents: SlotContents, config: &Config, origin: &str) -> Result<Self, KeyError> {
        let malformed = |reason| KeyError::Malformed { slot: origin.into(), reason };
        if let Some(what) = config.public.first_mismatch(&contents.public) {
            return Err(KeyError::ConfigMismatch { slot: origin.into(), field: what });
        }
        let generation_numbers = contents.keys.iter().map(|keys| keys.number);
        if !generation_numbers.eq(contents.public.generations.iter().map(|generation| generation.number)) {
            return Err(malformed("its key generations do not match its own list"));
        }
        let key_pairs = contents.keys.iter().zip(&contents.public.generations);
        if !key_pairs.clone().all(|(keys, generation)| keys.belong_to(generation)) {
            return Err(malformed("its private keys do not match its public keys"));
        }
        if dedup_commitment(&contents.dedup_secret.0) != contents.public.commitment.0 {
            return Err(malformed("its dedup secret does not match the config"));
        }
        let root_key = contents.root_seed.as_ref().map(|seed| SigningKey::from_seed(seed.0.clone()));
        if root_key.as_ref().is_some_and(|root| root.public() != contents.public.signer) {
            return Err(malformed("its root key is not the repository's"));
        }
        if role_from_secrets(&contents) != Some(contents.role) {
            return Err(malformed("its contents do not match its role"));
        }
        let signing_key = SigningKey::from_seed(contents.signing_seed.0.clone());
        let certificate = contents
            .certificate
            .verify(&config.public.signer, config.public.id)
            .map_err(|source| KeyError::Certificate { slot: origin.into(), source })?;
        let certificate_matches = certificate.public_key == signing_key.public()
            && certificate.recipient == contents.identity.as_ref().map(|field| field.0.to_recipient())
            && certificate.role == contents.role;
        if !certificate_matches {
            return Err(malformed("its certificate is for another key or role"));
        }
        let identities = |pick: fn(&GenerationKeys) -> Option<&IdentityField>| {
            contents.keys.iter().rev().filter_map(pick).map(|field| field.0.clone()).collect()
        };
        Ok(Self {
            origin: origin.into(),
            index_identities: identities(|keys| Some(&keys.index)),
            meta_identities: identities(|keys| keys.meta.as_ref()),
            data_identities: identities(|keys| keys.data.as_ref()),
            public: config.public.clone(),
            contents,
            verified_certificate: certificate,
            signing_key,
            root_key,
        })
    }

    pub fn role(&self) -> Role {
        self.contents.role
    }

    pub fn label(&self) -> &str {
        &self.contents.label
    }

    /// The slot's name, or another source of the keys.
    pub fn origin(&self) -> &str {
        &self.origin
    }

    pub(crate) fn repository(&self) -> RepositoryId {
        self.public.id
    }

    /// The public root key, which verifies certificates.
    pub(crate) fn signer(&self) -> &PublicKey {
        &self.public.signer
    }

    fn chunker(&self) -> &ChunkerSpec {
        &self.public.chunker
    }

    /// The host that the slot may sign as, or `*` for any.
    pub fn host(&self) -> &str {
        &self.verified_certificate.host
    }

    /// The host to sign as: the slot's host, or `machine` if the slot allows any host.
    pub fn host_or(&self, machine: &str) -> String {
        if self.host() == ANY_HOST { host_for_key(machine) } else { self.host().to_owned() }
    }

    /// Fails if the slot may not sign as `host`.
    pub fn require_host(&self, host: &str) -> Result<(), KeyError> {
        if self.verified_certificate.allows_host(host) {
            return Ok(());
        }
        Err(KeyError::WrongHost {
            slot: self.origin.clone(),
            allowed: self.verified_certificate.host.clone(),
            host: host.into(),
        })
    }

    /// Signs with the slot's own key for the purpose `context`; store the `certificate` with the signature.
    pub(crate) fn sign(&self, context: &str, message: &[u8]) -> [u8; SIGNATURE_LEN] {
        self.signing_key.sign(context, message)
    }

    pub fn signing_key(&self) -> &SigningKey {
        &self.signing_key
    }

    /// The verified contents of the certificate of the slot's signing key.
    pub(crate) fn verified_certificate(&self) -> &Certificate {
        &self.verified_certificate
    }

    pub fn certificate(&self) -> &SignedCertificate {
        &self.contents.certificate
    }

    /// The slot's identity as a publisher in the index.
    pub(crate) fn publisher(&self) -> Publisher {
        self.verified_certificate.publisher()
    }

    /// The secret from which chunk ids and the chunker's seed are derived.
    pub(crate) fn dedup_secret(&self) -> &Secret32 {
        &self.contents.dedup_secret.0
    }

    pub fn chunk_key(&self, kind: ChunkKind) -> Secret32 {
        chunk_key(self.dedup_secret(), kind)
    }

    pub(crate) fn chunker_seed(&self) -> Secret32 {
        chunker_seed(self.dedup_secret())
    }

    pub fn pack_recipient(&self, kind: ChunkKind) -> &Recipient {
        match kind {
            ChunkKind::Data => self.data_recipient(),
            ChunkKind::Meta => self.meta_recipient(),
        }
    }

    /// The recipient for new contents.
    pub(crate) fn data_recipient(&self) -> &Recipient {
        &self.current_generation().data
    }

    /// The recipient for new trees and snapshots.
    pub(crate) fn meta_recipient(&self) -> &Recipient {
        &self.current_generation().meta
    }

    /// The recipient for new segments.
    pub(crate) fn index_recipient(&self) -> &Recipient {
        &self.current_generation().index
    }

    fn current_generation(&self) -> &KeyGeneration {
        // A config without a generation can neither be decoded nor created.
        self.public.generations.last().expect("a config has a generation")
    }

    /// Identities for segments, newest generation first. Every role has them.
    pub fn index_identities(&self) -> &[Identity] {
        &self.index_identities
    }

    /// Identities for trees and snapshots; `operation` completes "… needs a maintainer slot".
    pub fn meta_identities(&self, operation: &str) -> Result<&[Identity], KeyError> {
        self.require_role(Role::Maintainer, operation).map(|()| self.meta_identities.as_slice())
    }

    /// Identities for contents; `operation` completes "… needs a restorer slot".
    pub fn data_identities(&self, operation: &str) -> Result<&[Identity], KeyError> {
        self.require_role(Role::Restorer, operation).map(|()| self.data_identities.as_slice())
    }

    /// The root key, which signs config and certificates.
    pub(crate) fn root_key(&self, operation: &str) -> Result<&SigningKey, KeyError> {
        self.require_role(Role::Restorer, operation)?;
        // `from_contents` rejects a restorer's slot without a root key.
        Ok(self.root_key.as_ref().expect("a restorer has the root key"))
    }

    /// Fails if the slot's role is below `role`; `operation` begins the message, as in "reading old data".
    pub fn require_role(&self, role: Role, operation: &str) -> Result<(), KeyError> {
        if self.role() >= role {
            return Ok(());
        }
        Err(KeyError::InsufficientRole {
            slot: self.origin.clone(),
            actual: self.role(),
            required: role,
            operation: operation.into(),
        })
    }

    /// Fails if the slot lacks keys of the newest generation.
    pub fn require_newest_keys(&self) -> Result<(), KeyError> {
        if self.contents.keys.len() == self.public.generations.len() {
            return Ok(());
        }
        Err(KeyError::Outdated { slot: self.origin.clone() })
    }

    /// The contents of this keyring's own slot, to be encrypted again.
    pub fn contents(&self) -> &SlotContents {
        &self.contents
    }
}

impl std::fmt::Debug for Keyring {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Keyring({} of {})", self.origin, self.public.id)
    }
}

impl GenerationKeys {
    fn belong_to(&self, generation: &KeyGeneration) -> bool {
        let matches_recipient = |identity: Option<&IdentityField>, recipient: &Recipient| {
            identity.is_none_or(|field| field.0.to_recipient() == *recipient)
        };
        matches_recipient(Some(&self.index), &generation.index)
            && matches_recipient(self.meta.as_ref(), &generation.meta)
            && matches_recipient(self.data.as_ref(), &generation.data)
    }
}

/// The role that matches these secrets; `None` if they match none exactly.
fn role_from_secrets(contents: &SlotContents) -> Option<Role> {
    let count = |pick: fn(&GenerationKeys) -> bool| contents.keys.iter().filter(|keys| pick(keys)).count();
    let (meta, data) = (count(|keys| keys.meta.is_some()), count(|keys| keys.data.is_some()));
    let generation_count = contents.keys.len();
    match (meta, data, contents.root_seed.is_some()) {
        (0, 0, false) => Some(Role::Writer),
        (meta, 0, false) if meta == generation_count => Some(Role::Maintainer),
        (meta, data, true) if meta == generation_count && data == generation_count => Some(Role::Restorer),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::{KeyError, Keyring};
    use crate::base::error_kind::ErrorKind;
    use crate::base::ids::ChunkKind;
    use crate::base::role::Role;
    use crate::base::time::Timestamp;
    use crate::crypto::sealed;
    use crate::crypto::sign::SigningKey;
    use crate::crypto::x25519::Identity;
    use crate::repo::config::{ChunkerSpec, Config};
    use crate::repo::keys::slots::NewSlot;
    use crate::repo::keys::slots::contents::{HexSecret, IdentityField, SlotContents};

    fn made() -> (Config, Keyring) {
        let chunker = ChunkerSpec { algorithm: "mincdc".into(), parameters: Default::default() };
        Keyring::create(chunker, "owner", Timestamp::default())
    }

    fn new<'a>(role: Role, label: &'a str, host: &'a str) -> NewSlot<'a> {
        NewSlot { role, label, host, group: None, created: Timestamp::default() }
    }

    fn slot(config: &Config, keyring: &Keyring, role: Role) -> Keyring {
        let contents = keyring.contents_for(&new(role, "web1", "web1")).unwrap();
        let again = SlotContents::decode(&contents.encode()).unwrap();
        Keyring::from_contents(again, config, "its slot").unwrap()
    }

    #[test]
    fn each_role_opens_what_it_may_and_nothing_else() {
        let (config, restorer) = made();
        let sealed = |keyring: &Keyring, kind| sealed::seal(keyring.pack_recipient(kind), b"x").unwrap();
        for role in [Role::Writer, Role::Maintainer, Role::Restorer] {
            let keyring = slot(&config, &restorer, role);
            assert_eq!(keyring.role(), role);
            let segment = sealed::seal(restorer.index_recipient(), b"x").unwrap();
            sealed::open(keyring.index_identities(), &segment).unwrap();
            for (kind, need) in [(ChunkKind::Meta, Role::Maintainer), (ChunkKind::Data, Role::Restorer)] {
                let pack = sealed(&keyring, kind);
                let identities = match kind {
                    ChunkKind::Data => keyring.data_identities("reading old data"),
                    ChunkKind::Meta => keyring.meta_identities("reading old data"),
                };
                match identities {
                    Ok(identities) => {
                        assert!(role >= need);
                        sealed::open(identities, &pack).unwrap();
                    }
                    Err(error) => {
                        assert!(role < need);
                        assert_eq!(error.kind(), ErrorKind::Key);
                        let text = error.to_string();
                        assert!(text.starts_with(&format!("reading old data needs a {need} slot")), "{text}");
                    }
                }
                assert_eq!(*keyring.chunk_key(kind).expose(), *restorer.chunk_key(kind).expose());
            }
            assert_eq!(keyring.root_key("adding a slot").is_ok(), role == Role::Restorer);
            assert!(keyring.require_role(Role::Writer, "x").is_ok());
            // Keys that the slot must not have are not in its JSON text either.
            let json = keyring.contents().encode();
            let json = std::str::from_utf8(&json).unwrap();
            let secrets = json.matches("AGE-SECRET-KEY-1").count();
            assert_eq!(
                secrets,
                2 + usize::from(role >= Role::Maintainer) + usize::from(role == Role::Restorer)
            );
            assert_eq!(json.contains("root_seed"), role == Role::Restorer);
        }
    }

    #[test]
    fn each_slot_signs_with_a_key_of_its_own_as_its_own_host() {
        let (config, restorer) = made();
        let writer = slot(&config, &restorer, Role::Writer);
        assert_ne!(writer.signing_key().public(), restorer.signing_key().public());
        let stated = writer.certificate().verify(restorer.signer(), config.public.id).unwrap();
        stated.public_key.verify("snapshot", b"record", &writer.sign("snapshot", b"record")).unwrap();
        assert!(writer.require_host("web1").is_ok() && restorer.require_host("anything").is_ok());
        assert_eq!(writer.require_host("db1").unwrap_err().kind(), ErrorKind::Key);
        assert!(restorer.contents_for(&new(Role::Writer, "a/b", "web1")).is_err());
        assert!(restorer.contents_for(&new(Role::Writer, "web1", "../..")).is_err());
        assert!(writer.contents_for(&new(Role::Writer, "x", "x")).is_err());
    }

    #[test]
    fn a_slot_that_disagrees_with_config_or_with_itself_is_refused() {
        let (config, restorer) = made();
        let (other, _) = made();
        let contents = restorer.contents_for(&new(Role::Maintainer, "m", "*")).unwrap();
        let refuse = |contents: &SlotContents, config: &Config| {
            Keyring::from_contents(contents.clone(), config, "slot-x").expect_err("a wrong slot")
        };
        let error = refuse(&contents, &other);
        assert!(matches!(error, KeyError::ConfigMismatch { .. }) && error.to_string().contains("slot-x"));
        assert_eq!(error.kind(), ErrorKind::Damage);

        type Change = fn(&mut SlotContents);
        let changes: [Change; 9] = [
            |contents| contents.identity = Some(IdentityField(Identity::generate())),
            |contents| contents.role = Role::Restorer,
            |contents| contents.role = Role::Writer,
            |contents| contents.keys[0].index = IdentityField(Identity::generate()),
            |contents| contents.keys[0].data = Some(contents.keys[0].index.clone()),
            |contents| contents.keys.clear(),
            |contents| contents.dedup_secret = HexSecret(SigningKey::generate().seed().clone()),
            |contents| contents.signing_seed = HexSecret(SigningKey::generate().seed().clone()),
            |contents| contents.root_seed = Some(contents.signing_seed.clone()),
        ];
        for (number, change) in changes.iter().enumerate() {
            let mut changed = contents.clone();
            change(&mut changed);
            assert!(matches!(refuse(&changed, &config), KeyError::Malformed { .. }), "change {number}");
        }
        let mut changed = contents.clone();
        changed.certificate.signature = other.public.signer.to_string();
        assert!(matches!(refuse(&changed, &config), KeyError::Certificate { .. }));
    }

    #[test]
    fn a_config_may_have_later_generations_than_the_slot_but_never_fewer() {
        let (mut config, restorer) = made();
        let mut later = config.public.generations[0].clone();
        later.number = 2;
        later.data = Identity::generate().to_recipient();
        let contents = restorer.contents().clone();
        config.public.generations.push(later.clone());
        let keyring = Keyring::from_contents(contents.clone(), &config, "slot").unwrap();
        assert_eq!(keyring.data_recipient(), &later.data);
        assert!(matches!(keyring.require_newest_keys(), Err(KeyError::Outdated { .. })));
        assert!(keyring.contents_for(&new(Role::Writer, "w", "w")).is_err());
        config.public.generations.clear();
        assert!(Keyring::from_contents(contents, &config, "slot").is_err());
    }

    #[test]
    fn nothing_secret_is_printed() {
        let (_, keyring) = made();
        let shown = format!("{keyring:?} {:?}", keyring.signing_key());
        assert!(!shown.contains("SECRET"));
        let seed = crate::base::hex::encode(keyring.dedup_secret().expose());
        assert!(!shown.contains(&seed));
    }

    #[test]
    fn threads_may_share_keys() {
        fn shared<T: Send + Sync>() {}
        shared::<Keyring>();
        shared::<crate::crypto::identities::IdentitySet>();
        shared::<sealed::SealedHeader>();
    }
}
