//! Generates keys for new repositories and new slots.

use crate::base::role::Role;
use crate::base::secret::Secret32;
use crate::base::time::Timestamp;
use crate::crypto::derive::{dedup_commitment, random_bytes, random_secret};
use crate::crypto::sign::SigningKey;
use crate::crypto::x25519::Identity;
use crate::repo::config::{ChunkerSpec, Config, DedupCommitment, KeyGeneration, PublicParams, RepositoryId};
use crate::repo::keys::certificate::{ANY_HOST, Certificate, SignedCertificate, is_host_name};
use crate::repo::keys::keyring::{KeyError, Keyring};
use crate::repo::keys::slots::NewSlot;
use crate::repo::keys::slots::contents::{
    GenerationKeys, HexSecret, IdentityField, SCHEMA_VERSION, SlotContents,
};
use crate::repo::keys::slots::name::is_label;

impl Keyring {
    /// Generates the config and the restorer keyring of a new repository.
    pub fn create(chunker: ChunkerSpec, label: &str, created: Timestamp) -> (Config, Keyring) {
        Self::create_with(random_secret(), chunker, label, created)
    }

    /// Generates keys for a new repository with the same chunk boundaries and ids as this one, so that copies
    /// between the two need no rechunking. The repositories share nothing else.
    pub(crate) fn create_with_same_chunking(&self, label: &str, created: Timestamp) -> (Config, Keyring) {
        Self::create_with(self.dedup_secret().clone(), self.chunker().clone(), label, created)
    }

    fn create_with(
        dedup: Secret32,
        chunker: ChunkerSpec,
        label: &str,
        created: Timestamp,
    ) -> (Config, Keyring) {
        let root = SigningKey::generate();
        let keys = GenerationKeys::generate(1);
        let public = PublicParams {
            id: RepositoryId(random_bytes()),
            signer: root.public(),
            commitment: DedupCommitment(dedup_commitment(&dedup)),
            chunker,
            generations: keys.recipients().into_iter().collect(),
        };
        let config = Config { created, public: public.clone(), capabilities: Default::default() };
        let contents = restorer_contents(public, dedup, root, vec![keys], label, created);
        let keyring = Self::from_contents(contents, &config, "the new repository")
            // Cannot fail: keys and config were made together, and the label is validated only for a slot.
            .expect("fresh keys agree with their own config");
        (config, keyring)
    }

    /// The contents of a new slot with this role and a new signing key; only a restorer can create them.
    pub fn contents_for(&self, new_slot: &NewSlot<'_>) -> Result<SlotContents, KeyError> {
        let NewSlot { role, label, host, group, created } = *new_slot;
        let root = self.root_key("adding a key slot")?;
        if let Some(label) = [Some(label), group].into_iter().flatten().find(|text| !is_label(text)) {
            return Err(KeyError::Label { label: label.into() });
        }
        if host != ANY_HOST && !is_host_name(host) {
            return Err(KeyError::HostName { host: host.into() });
        }
        self.require_newest_keys()?;
        let mut contents = self.contents.clone();
        contents.role = role;
        contents.label = label.into();
        contents.created = created;
        contents.root_seed = contents.root_seed.filter(|_| role == Role::Restorer);
        contents.keys = contents.keys.iter().map(|keys| keys.for_role(role)).collect();
        certify(&mut contents, root, host, group);
        Ok(contents)
    }

    /// True if the slot is older than key rotation, and so has no recipient of its own.
    pub(crate) fn is_legacy(&self) -> bool {
        self.contents.identity.is_none()
    }

    /// The slot's contents, with a recipient added if it has none. Only a restorer's slot can certify a new recipient.
    pub(crate) fn completed_contents(&self) -> SlotContents {
        let mut contents = self.contents.clone();
        if let Some(root) = self.root_key.as_ref().filter(|_| self.is_legacy()) {
            let identity = contents.own_identity();
            let recipient = Some(identity.to_recipient());
            contents.certificate = Certificate { recipient, ..self.verified_certificate.clone() }.sign(root);
            contents.identity = Some(IdentityField(identity));
        }
        contents
    }
}

impl GenerationKeys {
    /// Generates a full set of keys, as held by a restorer.
    pub(crate) fn generate(number: u32) -> Self {
        let new_identity = || IdentityField(Identity::generate());
        Self { number, index: new_identity(), meta: Some(new_identity()), data: Some(new_identity()) }
    }

    /// The public keys, if all three private ones are present.
    pub(crate) fn recipients(&self) -> Option<KeyGeneration> {
        Some(KeyGeneration {
            number: self.number,
            data: self.data.as_ref()?.0.to_recipient(),
            meta: self.meta.as_ref()?.0.to_recipient(),
            index: self.index.0.to_recipient(),
        })
    }
}

/// Builds a restorer slot's contents from the bare secrets, with a new signing key for any host.
pub(crate) fn restorer_contents(
    public: PublicParams,
    dedup: Secret32,
    root: SigningKey,
    keys: Vec<GenerationKeys>,
    label: &str,
    created: Timestamp,
) -> SlotContents {
    let placeholder = SignedCertificate { statement: String::new(), signature: String::new() };
    let mut contents = SlotContents {
        schema: SCHEMA_VERSION,
        role: Role::Restorer,
        label: label.into(),
        created,
        public,
        // Placeholder: `certify` below replaces the seed and the certificate.
        signing_seed: HexSecret(root.seed().clone()),
        certificate: placeholder,
        identity: None,
        dedup_secret: HexSecret(dedup),
        keys,
        root_seed: Some(HexSecret(root.seed().clone())),
    };
    certify(&mut contents, &root, ANY_HOST, None);
    contents
}

/// Adds a new key pair for the slot, and the root's certificate for it.
fn certify(contents: &mut SlotContents, root: &SigningKey, host: &str, group: Option<&str>) {
    let (signing, identity) = (SigningKey::generate(), Identity::generate());
    let certificate = Certificate {
        repository: contents.public.id,
        host: host.into(),
        public_key: signing.public(),
        role: contents.role,
        label: contents.label.clone(),
        group: group.map(str::to_owned),
        recipient: Some(identity.to_recipient()),
        created: contents.created,
    };
    contents.identity = Some(IdentityField(identity));
    contents.certificate = certificate.sign(root);
    contents.signing_seed = HexSecret(signing.seed().clone());
}
