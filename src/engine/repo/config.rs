//! The `config` object: the public description of a repository, signed by its root key.
//!
//! It has two lines: a JSON object, and `{"signature":"…"}`: base64 (without padding) of the root key's Ed25519
//! signature, context `config`, over the first line with its line feed. The signature alone proves little, because a
//! malicious store can write a whole config of its own. It is trusted because every key slot contains the same public
//! keys, which must match, and because the `Fingerprint` over them is pinned.

pub mod detect;
pub mod disk;
mod error;
pub mod fingerprint;
pub(crate) mod generations;

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::base::ids::hex_id;
use crate::base::limits;
use crate::base::time::Timestamp;
use crate::crypto::sign::{PublicKey, SigningKey, signature_from_text, signature_to_text};
use crate::crypto::x25519::Recipient;
use crate::repo::config::detect::{StoreContents, detect_contents};
pub use crate::repo::config::error::ConfigError;
pub use crate::repo::config::fingerprint::Fingerprint;
use crate::repo::layout::{CONFIG_KEY, KEYS_PREFIX};
use crate::repo::objects::spare;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::refetch::with_refetch;
use crate::store::vault::{LockMode, LockPolicy};
use crate::text::format;

/// The format version that this release reads and writes.
pub const FORMAT_VERSION: u32 = 1;
pub(crate) const GENERATIONS_MAX: usize = 1000;
const SIGN_CONTEXT: &str = "config";

/// 32 public bytes, written in JSON as 64 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct DedupCommitment(pub [u8; 32]);
hex_id!(DedupCommitment, 32, "not a dedup commitment (64 hexadecimal digits)");

/// The random id of a repository: 16 bytes, written in JSON as 32 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct RepositoryId(pub [u8; 16]);
hex_id!(RepositoryId, 16, "not a repository id (32 hexadecimal digits)");

/// How files are cut into chunks: an algorithm and its parameters, which the chunker's module interprets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChunkerSpec {
    pub algorithm: String,
    /// Parameters by name, such as `min_bytes` and `max_bytes`.
    #[serde(flatten)]
    pub parameters: BTreeMap<String, u64>,
}

/// The public keys of one generation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyGeneration {
    /// 1 for the first; each rotation adds the next.
    pub number: u32,
    /// For packs of file contents.
    pub data: Recipient,
    /// For packs of trees, and for snapshots.
    pub meta: Recipient,
    pub index: Recipient,
}

/// Public data on which `config` and every key slot must agree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublicParams {
    pub id: RepositoryId,
    /// The public root key.
    pub signer: PublicKey,
    /// Commitment to the dedup secret (`crypto::derive::dedup_commitment`).
    pub commitment: DedupCommitment,
    pub chunker: ChunkerSpec,
    /// All generations, numbered from 1 without gaps; the last is the current one.
    pub generations: Vec<KeyGeneration>,
}

impl PublicParams {
    /// The first difference between config and key slot. Only the config may have later generations.
    pub(crate) fn first_mismatch(&self, slot: &PublicParams) -> Option<&'static str> {
        let shared_generations = self.generations.get(..slot.generations.len());
        match () {
            () if self.id != slot.id => Some("repository id"),
            () if self.signer != slot.signer => Some("root key"),
            () if self.commitment != slot.commitment => Some("dedup commitment"),
            () if self.chunker != slot.chunker => Some("chunker"),
            () if shared_generations != Some(&slot.generations) => Some("recipients"),
            () => None,
        }
    }

    /// True if there is at least one generation and the numbers are 1, 2, 3, …
    fn is_valid(&self) -> bool {
        let numbers = self.generations.iter().map(|generation| generation.number);
        !self.generations.is_empty()
            && self.generations.len() <= GENERATIONS_MAX
            && numbers.eq(1..=self.generations.len() as u32)
    }

    /// The fingerprint: a hash over id, root key, commitment and the first generation, which users pin.
    ///
    /// BLAKE3 `derive_key`, context `lifeboat v1 fingerprint`, of: id (16 bytes), root key (32), commitment
    /// (32), then data, meta and index recipient of generation 1 as `age1…`, each followed by a line feed.
    /// Later generations are signed by the root key and do not change it.
    pub fn fingerprint(&self) -> Fingerprint {
        let mut hasher = blake3::Hasher::new_derive_key("lifeboat v1 fingerprint");
        hasher.update(&self.id.0).update(&self.signer.0).update(&self.commitment.0);
        if let Some(first) = self.generations.first() {
            for recipient in [&first.data, &first.meta, &first.index] {
                hasher.update(format!("{recipient}\n").as_bytes());
            }
        }
        Fingerprint(*hasher.finalize().as_bytes())
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// When the repository was created, by its creator's clock.
    pub created: Timestamp,
    /// The data on which key slots must agree.
    pub public: PublicParams,
    /// The store's capabilities and usage settings; unknown entries are preserved.
    pub capabilities: serde_json::Map<String, serde_json::Value>,
}

/// The first line as JSON. The order of the fields is part of the format.
#[derive(Serialize, Deserialize)]
struct ConfigJson {
    format: u32,
    created: Timestamp,
    #[serde(flatten)]
    public: PublicParams,
    #[serde(default)]
    capabilities: serde_json::Map<String, serde_json::Value>,
}

/// The capability that says whether racing creates have one winner.
const EXCLUSIVE_CREATE_CAPABILITY: &str = "exclusive_create";
/// The capability that says how objects are locked.
const LOCK_CAPABILITY: &str = "lock";

#[derive(Deserialize)]
struct LockCapability {
    mode: String,
    seconds: u64,
}

#[derive(Deserialize)]
struct FormatVersionOnly {
    format: u32,
}

#[derive(Serialize, Deserialize)]
struct SignatureLine {
    signature: String,
}

impl Config {
    /// The object's bytes, signed by the root key.
    pub(crate) fn encode(&self, root: &SigningKey) -> Vec<u8> {
        let body = ConfigJson {
            format: FORMAT_VERSION,
            created: self.created,
            public: self.public.clone(),
            capabilities: self.capabilities.clone(),
        };
        let mut bytes = json_line(&body);
        let signature = signature_to_text(&root.sign(SIGN_CONTEXT, &bytes));
        bytes.extend(json_line(&SignatureLine { signature }));
        bytes
    }

    /// Reads and verifies the object's bytes; `location` is for messages.
    pub(crate) fn decode(bytes: &[u8], location: &str) -> Result<Self, ConfigError> {
        let damaged = |reason: &'static str| ConfigError::Damaged { location: location.into(), reason };
        let end = bytes.iter().position(|byte| *byte == b'\n').ok_or_else(|| damaged("it is truncated"))?;
        let (line, rest) = bytes.split_at(end + 1);
        // Checked first, because a later format may change everything that follows.
        let FormatVersionOnly { format } = serde_json::from_slice(line)
            .map_err(|_| damaged("its first line is not JSON with a `format` field"))?;
        if format > FORMAT_VERSION {
            return Err(ConfigError::NewerFormat { location: location.into(), format });
        }
        let body: ConfigJson = serde_json::from_slice(line)
            .map_err(|source| ConfigError::Syntax { location: location.into(), source })?;
        if format != FORMAT_VERSION || !body.public.is_valid() {
            return Err(damaged("its values are invalid"));
        }
        let signature = rest
            .strip_suffix(b"\n")
            .and_then(|line| serde_json::from_slice::<SignatureLine>(line).ok())
            .and_then(|line| signature_from_text(&line.signature))
            .ok_or_else(|| damaged("its signature is missing"))?;
        body.public
            .signer
            .verify(SIGN_CONTEXT, line, &signature)
            .map_err(|_| damaged("its signature does not match"))?;
        Ok(Self { created: body.created, public: body.public, capabilities: body.capabilities })
    }

    /// Whether `init` found that exactly one of several racing creates wins in this store. If not, only one
    /// host at a time may write numbered records; packs, segments and snapshots are always safe.
    pub fn has_exclusive_create(&self) -> bool {
        self.capabilities
            .get(EXCLUSIVE_CREATE_CAPABILITY)
            .and_then(serde_json::Value::as_bool)
            .unwrap_or(false)
    }

    /// True if the first release created the repository: see `legacy`. Every later `init` records this
    /// capability.
    pub(crate) fn is_legacy(&self) -> bool {
        !self.capabilities.contains_key(EXCLUSIVE_CREATE_CAPABILITY)
    }

    /// Records whether exactly one of several racing creates wins.
    pub(crate) fn set_exclusive_create(&mut self, is_exclusive: bool) {
        self.capabilities.insert(EXCLUSIVE_CREATE_CAPABILITY.into(), is_exclusive.into());
    }

    /// The Object Lock policy, if any, that every host must apply to objects needed for a restore.
    pub fn lock_policy(&self) -> Option<LockPolicy> {
        let lock: LockCapability =
            serde_json::from_value(self.capabilities.get(LOCK_CAPABILITY)?.clone()).ok()?;
        LockPolicy::new(LockMode::parse(&lock.mode)?, Duration::from_secs(lock.seconds)).ok()
    }

    pub(crate) fn set_lock_policy(&mut self, policy: LockPolicy) {
        let lock = serde_json::json!({ "mode": policy.mode.as_str(), "seconds": policy.duration.as_secs() });
        self.capabilities.insert(LOCK_CAPABILITY.into(), lock);
    }

    /// Reads and verifies the config and any rotated keys, and applies the lock policy to `client`.
    pub fn load(client: &Client) -> Result<Self, ConfigError> {
        // The config comes first, because its errors tell what is wrong with the address or the credentials.
        let mut config = Self::load_original(client)?;
        if let Some(number) = generations::newest(client)? {
            generations::extend(client, number, &mut config.public)?;
        }
        Ok(config)
    }

    /// Records in the config at `client` that its store lacks conditional writes, after a move from one that had them.
    pub(in crate::repo) fn record_no_exclusive_create(
        client: &Client,
        root: &SigningKey,
    ) -> Result<(), ConfigError> {
        let mut config = Self::load_original(client)?;
        if config.has_exclusive_create() {
            config.set_exclusive_create(false);
            spare::replace(client, &config_key(), config.encode(root).into())?;
        }
        Ok(())
    }

    /// Reads the config as `init` wrote it.
    fn load_original(client: &Client) -> Result<Self, ConfigError> {
        let location = client.location();
        let is_damage = |error: &ConfigError| {
            // A newer format may also be damage, because the version number has not been verified.
            matches!(
                error,
                ConfigError::Damaged { .. } | ConfigError::Syntax { .. } | ConfigError::NewerFormat { .. }
            )
        };
        let read =
            with_refetch(is_damage, || match client.get_bounded(&config_key(), limits::CONFIG_MAX_BYTES) {
                Ok(bytes) => Ok(Ok(Self::decode(&bytes, &location)?)),
                Err(error) => Ok(Err(error)),
            });
        let is_lost = match &read {
            Ok(Err(error)) => error.affects_one_object(),
            Ok(Ok(_)) => false,
            Err(error) => is_damage(error),
        };
        let contents = is_lost.then(|| detect_contents(client, &**client.store())).transpose()?;
        let read = match contents {
            Some(StoreContents::Repository(_)) => {
                let spare = spare::read(client, &config_key(), limits::CONFIG_MAX_BYTES);
                spare
                    .and_then(|body| Self::decode(&body, &location).ok())
                    .inspect(|_| client.repair_tracker().record_repaired(&config_key()))
                    .map_or(read, |config| Ok(Ok(config)))
            }
            Some(site @ (StoreContents::Foreign(_) | StoreContents::Occupied)) => {
                return Err(Self::missing_config_error(client, site));
            }
            _ => read,
        };
        match read? {
            Ok(config) => {
                if let Some(policy) = config.lock_policy() {
                    client.set_recorded_lock(policy);
                }
                if !config.has_exclusive_create() {
                    client.check_before_create();
                }
                Ok(config)
            }
            Err(error) if error.is_not_found() => {
                Err(Self::missing_config_error(client, contents.unwrap_or(StoreContents::Empty)))
            }
            Err(source) => Err(ConfigError::from(source)),
        }
    }

    /// Why `contents` has no config to load: there never was one, it was deleted or lost, or it is not ours.
    pub(crate) fn missing_config_error(client: &Client, contents: StoreContents) -> ConfigError {
        let location = client.location();
        match (contents, client.deleted_at(&config_key())) {
            (StoreContents::Foreign(program), _) => ConfigError::Foreign { location, program },
            (StoreContents::Occupied, _) => ConfigError::Occupied { location },
            (_, Some(time)) => ConfigError::Deleted { location, time: format::rfc3339(time) },
            (StoreContents::MissingConfig { prefix: folder, object_count: objects }, None) => {
                ConfigError::Missing { location, prefix: folder, object_count: objects }
            }
            (StoreContents::InterruptedInit { object_count: objects }, None) => {
                ConfigError::Missing { location, prefix: KEYS_PREFIX, object_count: objects }
            }
            (StoreContents::Repository(_), None) => {
                ConfigError::Damaged { location, reason: "it cannot be read" }
            }
            (StoreContents::Empty, None) => ConfigError::NoRepository { location },
        }
    }

    /// Writes the config of a new repository. The repository exists from this point on.
    pub(crate) fn create(&self, client: &Client, root: &SigningKey) -> Result<(), ConfigError> {
        match spare::create(client, &config_key(), Bytes::from(self.encode(root))) {
            Ok(()) => Ok(()),
            Err(StoreError::AlreadyExists { .. }) => Err(ConfigError::Exists { location: client.location() }),
            Err(source) => Err(ConfigError::from(source)),
        }
    }

    /// The current generation, for everything encrypted from now on.
    pub(crate) fn current_generation(&self) -> &KeyGeneration {
        // Never empty: decoding checks `is_valid`, and `Keyring::create` makes the first generation.
        self.public.generations.last().expect("a config has a generation")
    }

    pub fn fingerprint(&self) -> Fingerprint {
        self.public.fingerprint()
    }
}

pub fn config_key() -> ObjectKey {
    // The constant is a valid key.
    ObjectKey::new(CONFIG_KEY).expect("a valid key")
}

fn json_line(value: &impl Serialize) -> Vec<u8> {
    // Serialising fails only for maps whose keys are not text, and for failing writers; neither occurs here.
    let mut bytes = serde_json::to_vec(value).expect("serialisable");
    bytes.push(b'\n');
    bytes
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;
    use std::time::Duration;

    use bytes::Bytes;

    use super::{ChunkerSpec, Config, ConfigError, SIGN_CONTEXT, json_line};
    use crate::base::error_kind::ErrorKind;
    use crate::base::time::Timestamp;
    use crate::crypto::sign::{SigningKey, signature_to_text};
    use crate::repo::keys::keyring::Keyring;
    use crate::repo::layout::CONFIG_KEY;
    use crate::store::client::Client;
    use crate::store::key::ObjectKey;
    use crate::store::memory::MemoryStore;
    use crate::store::vault::{LockMode, LockPolicy};

    fn made() -> (Config, SigningKey) {
        let parameters =
            BTreeMap::from([("min_bytes".to_owned(), 65_536), ("max_bytes".to_owned(), 1 << 20)]);
        let chunker = ChunkerSpec { algorithm: "mincdc".into(), parameters };
        let created = Timestamp { seconds: 1_700_000_000, nanos: 5 };
        let (config, keyring) = Keyring::create(chunker, "owner", created);
        let root = keyring.root_key("the test").unwrap().clone();
        (config, root)
    }

    #[test]
    fn what_was_encoded_decodes_and_every_changed_byte_is_found() {
        let (mut config, root) = made();
        config.capabilities.insert("conditional-writes".into(), true.into());
        let bytes = config.encode(&root);
        assert_eq!(Config::decode(&bytes, "here").unwrap(), config);
        for at in 0..bytes.len() {
            for bit in [0, 2, 5] {
                let mut flipped = bytes.clone();
                flipped[at] ^= 1 << bit;
                let error = Config::decode(&flipped, "here").expect_err("a flipped bit");
                // The damage may also raise the format's version.
                assert!(
                    error.kind() == ErrorKind::Damage || matches!(error, ConfigError::NewerFormat { .. })
                );
            }
            assert_eq!(Config::decode(&bytes[..at], "here").unwrap_err().kind(), ErrorKind::Damage, "{at}");
        }
        assert!(Config::decode(&[&bytes[..], b"more\n"].concat(), "here").is_err());
    }

    #[test]
    fn a_config_that_another_key_signed_is_refused() {
        let (config, _) = made();
        let error = Config::decode(&config.encode(&SigningKey::generate()), "here").unwrap_err();
        assert!(matches!(error, ConfigError::Damaged { .. }), "{error}");
    }

    #[test]
    fn a_newer_format_is_named_as_such_whatever_else_it_changed() {
        for line in ["{\"format\":2}\n", "{\"format\":7,\"id\":[1],\"what\":null}\nsomething else"] {
            let error = Config::decode(line.as_bytes(), "here").unwrap_err();
            assert!(error.to_string().contains("newer version of lifeboat"), "{error}");
        }
        assert_eq!(Config::decode(b"{\"format\":0}\n", "here").unwrap_err().kind(), ErrorKind::Damage);
    }

    #[test]
    fn signed_nonsense_is_refused_all_the_same() {
        let (config, root) = made();
        let text = String::from_utf8(config.encode(&root)).unwrap();
        let body = text.lines().next().unwrap();
        let wrong = [
            body.replace("\"number\":1", "\"number\":2"),
            body.replace("\"generations\":[{", "\"generations\":[],\"x\":[{"),
            body.replace("age1", "age2"),
            "[]".into(),
        ];
        for body in wrong {
            let mut bytes = format!("{body}\n").into_bytes();
            let signature = signature_to_text(&root.sign(SIGN_CONTEXT, &bytes));
            bytes.extend(json_line(&super::SignatureLine { signature }));
            assert_eq!(Config::decode(&bytes, "here").unwrap_err().kind(), ErrorKind::Damage, "{body}");
        }
    }

    #[test]
    fn the_fingerprint_covers_what_it_should_and_compares_however_it_was_written_down() {
        let (config, root) = made();
        let print = config.fingerprint();
        let shown = print.to_string();
        assert_eq!(shown.split('-').map(str::len).collect::<Vec<_>>(), [4; 8]);
        let forms = [shown.clone(), shown.to_uppercase(), shown.replace('-', " ") + "\n", print.to_hex()];
        for pinned in forms {
            print.check_pinned(&pinned, "the test").unwrap();
        }
        let other = made().0.fingerprint();
        let error = print.check_pinned(&other.to_string(), "/var/lib/pin").unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Key);
        let text = error.to_string();
        assert!(text.contains(&shown) && text.contains(&other.to_string()) && text.contains("/var/lib/pin"));
        for wrong in ["", "abcd", "xyz", &"0".repeat(33), &"é".repeat(16)] {
            assert_eq!(print.check_pinned(wrong, "x").unwrap_err().kind(), ErrorKind::Usage, "{wrong}");
        }
        let mut changed = config.clone();
        changed.public.commitment.0[0] ^= 1;
        assert_ne!(changed.fingerprint(), print);
        changed = config.clone();
        changed.public.generations[0].index = changed.public.generations[0].meta.clone();
        assert_ne!(changed.fingerprint(), print);
        changed = config.clone();
        changed.public.id.0[0] ^= 1;
        assert_ne!(changed.fingerprint(), print);
        changed = config.clone();
        changed.public.signer = SigningKey::generate().public();
        assert_ne!(changed.fingerprint(), print);
        let _ = root;
    }

    #[test]
    fn what_the_store_does_is_recorded_and_read_again() {
        let (mut config, root) = made();
        assert!(!config.has_exclusive_create() && config.lock_policy().is_none());
        let policy = LockPolicy::new(LockMode::Compliance, Duration::from_secs(86_400)).unwrap();
        config.set_exclusive_create(true);
        config.set_lock_policy(policy);
        let read = Config::decode(&config.encode(&root), "here").unwrap();
        assert!(read.has_exclusive_create());
        assert_eq!(read.lock_policy(), Some(policy));
    }

    #[test]
    fn a_store_without_config_tells_whether_there_was_a_repository() {
        let store = MemoryStore::new();
        let client = Client::new(Arc::new(store.clone())).unwrap();
        assert_eq!(Config::load(&client).unwrap_err().kind(), ErrorKind::NoRepository);
        store.overwrite(&ObjectKey::new("keys/restorer-a-00000000.age").unwrap(), Bytes::from_static(b"x"));
        assert_eq!(Config::load(&client).unwrap_err().kind(), ErrorKind::Damage);
        let (config, root) = made();
        config.create(&client, &root).unwrap();
        assert_eq!(Config::load(&client).unwrap(), config);
        assert!(matches!(config.create(&client, &root), Err(ConfigError::Exists { .. })));
        store.overwrite(&ObjectKey::new(CONFIG_KEY).unwrap(), vec![b'x'; 2 << 20]);
        assert_eq!(Config::load(&client).unwrap(), config, "its spare copy is intact");
        client.delete(&crate::repo::objects::spare::spare_key(&super::config_key()).unwrap()).unwrap();
        assert_eq!(Config::load(&client).unwrap_err().kind(), ErrorKind::Damage);
    }
}
