//! Exports a restorer's secrets as printable text (`key export`), and reads that text back.
//!
//! The text is an age identity file: stock `age -d -i EXPORT` decrypts every object with it. Values that age
//! has no syntax for (dedup secret, root key, public parameters) are in comments of the form `# name: value`.
//! An export works without slots or config, and both can be recreated from it. The last comment, `check`, is
//! a checksum over all relevant lines, because exports are sometimes typed in by hand.

use std::fmt::Write as _;

use zeroize::Zeroizing;

use crate::base::hex;
use crate::base::role::Role;
use crate::base::secret::{Secret32, SecretText};
use crate::base::time::Timestamp;
use crate::crypto::derive::dedup_commitment;
use crate::crypto::sign::SigningKey;
use crate::crypto::x25519::Identity;
use crate::repo::config::{
    ChunkerSpec, Config, DedupCommitment, GENERATIONS_MAX, PublicParams, RepositoryId,
};
use crate::repo::keys::keyring::{Keyring, restorer_contents};
use crate::repo::keys::slots::contents::{GenerationKeys, IdentityField, SlotContents, secret_from_hex};
use crate::repo::keys::slots::error::SlotError;

/// Beginning of the first line, followed by the version.
const MARKER: &str = "Lifeboat key export, version ";
const EXPORT_MAX_BYTES: usize = 1 << 20;

/// Exports all secrets of a restorer's keyring as text.
pub fn export_text(keyring: &Keyring, config: &Config) -> Result<SecretText, SlotError> {
    let root = keyring.root_key("exporting the keys")?;
    keyring.require_newest_keys()?;
    let contents = keyring.contents();
    // Preallocate, because reallocation would leave unwiped copies. A generation takes less than 1 KiB.
    let mut text = String::with_capacity((8 << 10) + contents.keys.len() * 1024);
    let public = &contents.public;
    let spec = serde_json::to_string(&public.chunker)
        .map_err(|_| export_error("the chunker parameters cannot be serialised"))?;
    text.push_str(concat!(
        "# Lifeboat key export, version 1. KEEP IT SECRET: it opens everything in the repository.\n",
        "# It is an age identity file: age -d -i THIS-FILE OBJECT\n",
    ));
    let mut checksum = ExportChecksum::default();
    let mut write_comment = |name: &str, value: &str| {
        // Writing to a String never fails.
        let _ = writeln!(text, "# {name}: {value}");
        checksum.add_comment(name, value);
    };
    write_comment("repository", &public.id.to_string());
    write_comment("fingerprint", &public.fingerprint().to_string());
    write_comment("created", &format!("{}.{:09}", config.created.seconds, config.created.nanos));
    write_comment("chunker", &spec);
    write_comment("dedup-secret", &Zeroizing::new(hex::encode(keyring.dedup_secret().expose())));
    write_comment("root-seed", &Zeroizing::new(hex::encode(root.seed().expose())));
    for keys in &contents.keys {
        let identities =
            [("data", keys.data.as_ref()), ("meta", keys.meta.as_ref()), ("index", Some(&keys.index))];
        for (name, field) in identities {
            let Some(IdentityField(identity)) = field else { continue };
            let (name, recipient) = (format!("generation-{}-{name}", keys.number), identity.to_recipient());
            let _ = writeln!(text, "# {name}: {recipient}");
            checksum.add_comment(&name, &recipient.to_string());
            let _ = writeln!(text, "{}", identity.to_secret_text().expose());
        }
    }
    let _ = writeln!(text, "# check: {}", checksum.digits());
    Ok(SecretText::new(text))
}

/// True if `text` is an export of any version, according to its comments.
pub fn is_export(text: &str) -> bool {
    export_version(text).is_some()
}

fn export_version(text: &str) -> Option<&str> {
    let comments = text.lines().filter_map(|line| line.trim().strip_prefix('#'));
    let version = comments.filter_map(|comment| comment.trim().strip_prefix(MARKER)).next()?;
    Some(version.split('.').next().unwrap_or_default())
}

/// A checksum over the relevant comments, to find typing errors; identities have their own checksums.
#[derive(Default)]
struct ExportChecksum(blake3::Hasher);

impl ExportChecksum {
    fn add_comment(&mut self, name: &str, value: &str) {
        self.0.update(format!("{name}: {value}\n").as_bytes());
    }

    fn digits(&self) -> String {
        hex::encode(&self.0.finalize().as_bytes()[..8])
    }
}

/// A parsed key export.
pub struct KeyExport {
    public: PublicParams,
    dedup: Secret32,
    root: SigningKey,
    keys: Vec<GenerationKeys>,
    created: Timestamp,
}

impl KeyExport {
    /// Parses an export. Typing errors are caught by checksums and by the public key above each identity.
    pub fn parse(text: &SecretText) -> Result<Self, SlotError> {
        let text = text.expose();
        if text.len() > EXPORT_MAX_BYTES {
            return Err(export_error("it is too large"));
        }
        if export_version(text).is_some_and(|version| version != "1") {
            return Err(export_error("a newer version of lifeboat wrote it; install a newer lifeboat"));
        }
        let mut parser = ExportParser::default();
        let mut pending_header = None;
        for (number, line) in text.lines().enumerate() {
            let line = line.trim();
            let line_error = |what: &str| export_error(&format!("line {}: {what}", number + 1));
            if let Some(comment) = line.strip_prefix('#') {
                if let Some((name, value)) = comment.trim().split_once(": ") {
                    pending_header =
                        parser.parse_comment(name, value.trim()).map_err(line_error)?.or(pending_header);
                }
            } else if !line.is_empty() {
                let identity = Identity::parse(&SecretText::new(line.to_owned()))
                    .map_err(|_| line_error("not an age identity; look for a typing error"))?;
                let header = pending_header
                    .take()
                    .ok_or_else(|| line_error("the comment that gives this identity's purpose is missing"))?;
                parser.add(header, identity).map_err(line_error)?;
            }
        }
        parser.finish()
    }

    /// The public parameters, as a recreated config would have them.
    pub fn public(&self) -> &PublicParams {
        &self.public
    }

    /// Adds to `config` any later key generations that the store has lost.
    pub fn add_missing_generations(&self, config: &mut Config) {
        let config_generations = &mut config.public.generations;
        if self.public.generations.starts_with(config_generations) {
            config_generations.clone_from(&self.public.generations);
        }
    }

    /// A restorer's keyring, after checking that `config` belongs to the same repository.
    pub fn keyring(&self, config: &Config, now: Timestamp) -> Result<Keyring, SlotError> {
        Ok(Keyring::from_contents(self.contents(now), config, "the exported key")?)
    }

    /// Recreates config and keyring if the config is lost. The store's capabilities start empty.
    pub fn rebuild_config(&self, now: Timestamp) -> Result<(Config, Keyring), SlotError> {
        let config =
            Config { created: self.created, public: self.public.clone(), capabilities: Default::default() };
        let keyring = self.keyring(&config, now)?;
        Ok((config, keyring))
    }

    fn contents(&self, now: Timestamp) -> SlotContents {
        restorer_contents(
            self.public.clone(),
            self.dedup.clone(),
            self.root.clone(),
            self.keys.clone(),
            "export",
            now,
        )
    }
}

impl std::fmt::Debug for KeyExport {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Exported({} {})", Role::Restorer, self.public.id)
    }
}

/// A comment that announces the identity on the next line: its generation, kind and public key.
struct IdentityHeader {
    generation: u32,
    name: &'static str,
    recipient: String,
}

#[derive(Default)]
struct ExportParser {
    id: Option<RepositoryId>,
    fingerprint: Option<String>,
    chunker: Option<ChunkerSpec>,
    dedup: Option<Secret32>,
    root: Option<SigningKey>,
    created: Option<Timestamp>,
    identities: Vec<(u32, &'static str, Identity)>,
    checksum: ExportChecksum,
    expected_checksum: Option<String>,
}

impl ExportParser {
    fn parse_comment(&mut self, name: &str, value: &str) -> Result<Option<IdentityHeader>, &'static str> {
        if name == "check" {
            self.expected_checksum = Some(value.into());
            return Ok(None);
        }
        let known_fields = ["repository", "fingerprint", "chunker", "dedup-secret", "root-seed", "created"];
        if known_fields.contains(&name) || name.starts_with("generation-") {
            self.checksum.add_comment(name, value);
        }
        match name {
            "repository" => self.id = Some(RepositoryId(hex::decode(value).ok_or("invalid repository id")?)),
            "fingerprint" => self.fingerprint = Some(value.into()),
            "chunker" => self.chunker = Some(serde_json::from_str(value).map_err(|_| "invalid chunker")?),
            "dedup-secret" => self.dedup = Some(secret_from_hex(value).ok_or("not 64 hexadecimal digits")?),
            "root-seed" => {
                let seed = secret_from_hex(value).ok_or("not 64 hexadecimal digits")?;
                self.root = Some(SigningKey::from_seed(seed));
            }
            "created" => self.created = Some(parse_time(value).ok_or("invalid time")?),
            _ => {
                let Some(rest) = name.strip_prefix("generation-") else { return Ok(None) };
                let (generation, name) = rest.split_once('-').ok_or("invalid generation")?;
                let generation = generation.parse().map_err(|_| "invalid generation")?;
                let name = ["data", "meta", "index"].into_iter().find(|known| *known == name);
                let name = name.ok_or("unknown key type")?;
                return Ok(Some(IdentityHeader { generation, name, recipient: value.into() }));
            }
        }
        Ok(None)
    }

    fn add(&mut self, header: IdentityHeader, identity: Identity) -> Result<(), &'static str> {
        if identity.to_recipient().to_string() != header.recipient {
            return Err("the identity does not belong to the public key above it");
        }
        if self.identities.len() >= GENERATIONS_MAX * 3 {
            return Err("too many identities");
        }
        self.identities.push((header.generation, header.name, identity));
        Ok(())
    }

    fn finish(self) -> Result<KeyExport, SlotError> {
        let missing = |what: &str| export_error(&format!("its {what} is missing"));
        if self.expected_checksum.as_deref().ok_or_else(|| missing("check"))? != self.checksum.digits() {
            return Err(export_error("one of its comments is mistyped or missing"));
        }
        let find_identity = |generation: u32, name: &'static str| {
            let entry = self.identities.iter().find(|held| (held.0, held.1) == (generation, name));
            entry.map(|held| held.2.clone()).ok_or_else(|| missing(&format!("{name} identity {generation}")))
        };
        let mut keys = Vec::new();
        let last_generation =
            self.identities.iter().map(|held| held.0).max().ok_or_else(|| missing("identity"))?;
        // The loop fails at the first missing generation, so a huge bogus `last_generation` is harmless.
        for number in 1..=last_generation {
            let (data, meta, index) = (
                find_identity(number, "data")?,
                find_identity(number, "meta")?,
                find_identity(number, "index")?,
            );
            let (data, meta) = (Some(IdentityField(data)), Some(IdentityField(meta)));
            keys.push(GenerationKeys { number, index: IdentityField(index), meta, data });
        }
        let dedup = self.dedup.ok_or_else(|| missing("dedup-secret"))?;
        let root = self.root.ok_or_else(|| missing("root-seed"))?;
        let public = PublicParams {
            id: self.id.ok_or_else(|| missing("repository"))?,
            signer: root.public(),
            commitment: DedupCommitment(dedup_commitment(&dedup)),
            chunker: self.chunker.ok_or_else(|| missing("chunker"))?,
            generations: keys.iter().filter_map(GenerationKeys::recipients).collect(),
        };
        // The fingerprint covers the dedup secret and the root key, which have no checksums of their own.
        let fingerprint = self.fingerprint.ok_or_else(|| missing("fingerprint"))?;
        if public.fingerprint().check_pinned(&fingerprint, "the export").is_err() {
            return Err(export_error("repository, dedup-secret or root-seed does not match its fingerprint"));
        }
        let created = self.created.unwrap_or_default();
        Ok(KeyExport { public, dedup, root, keys, created })
    }
}

fn parse_time(text: &str) -> Option<Timestamp> {
    let (seconds, nanos) = text.split_once('.')?;
    Some(Timestamp::from((seconds.parse().ok()?, nanos.parse().ok()?)))
}

fn export_error(reason: &str) -> SlotError {
    SlotError::Export { reason: reason.into() }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::{KeyExport, export_text};
    use crate::base::error_kind::ErrorKind;
    use crate::base::role::Role;
    use crate::base::secret::SecretText;
    use crate::base::time::Timestamp;
    use crate::crypto::identities::IdentitySet;
    use crate::crypto::prompts::{KeyPrompts, NoPrompts};
    use crate::crypto::sealed;
    use crate::repo::config::{ChunkerSpec, Config};
    use crate::repo::keys::keyring::Keyring;
    use crate::repo::keys::slots::NewSlot;

    fn made() -> (Config, Keyring) {
        let parameters = [("max_bytes".to_owned(), 1 << 20)].into();
        let chunker = ChunkerSpec { algorithm: "mincdc".into(), parameters };
        Keyring::create(chunker, "owner", Timestamp { seconds: -3, nanos: 7 })
    }

    #[test]
    fn what_was_exported_brings_back_config_and_every_key() {
        let (config, keyring) = made();
        let text = export_text(&keyring, &config).unwrap();
        let (rebuilt, again) = KeyExport::parse(&text).unwrap().rebuild_config(Timestamp::default()).unwrap();
        assert_eq!(rebuilt, config);
        assert_eq!(again.role(), Role::Restorer);
        let pack = sealed::seal(keyring.data_recipient(), b"x").unwrap();
        let identities = again.data_identities("the test").unwrap();
        assert_eq!(sealed::open(identities, &pack).unwrap(), b"x");
        let root = again.root_key("the test").unwrap();
        assert_eq!(Config::decode(&rebuilt.encode(root), "here").unwrap(), config);
        let indented = SecretText::new(text.expose().replace('\n', "  \r\n  "));
        assert!(KeyExport::parse(&indented).is_ok());
    }

    #[test]
    fn the_export_is_an_age_identity_file() {
        let (config, keyring) = made();
        let text = export_text(&keyring, &config).unwrap();
        let prompts: Arc<dyn KeyPrompts> = Arc::new(NoPrompts);
        let set = IdentitySet::parse(text.expose().as_bytes(), "export", &prompts).unwrap();
        let pack = sealed::seal(keyring.meta_recipient(), b"x").unwrap();
        assert_eq!(set.open_slot(&pack).unwrap().unwrap().as_slice(), b"x");
    }

    #[test]
    fn an_export_of_another_repository_is_refused() {
        let (config, keyring) = made();
        let text = export_text(&keyring, &config).unwrap();
        let error = KeyExport::parse(&text).unwrap().keyring(&made().0, Timestamp::default()).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Damage);
    }

    #[test]
    fn a_mistyped_or_missing_line_is_found_and_never_repeated() {
        let (config, keyring) = made();
        let text = export_text(&keyring, &config).unwrap();
        let lines: Vec<&str> = text.expose().lines().collect();
        for (number, line) in lines.iter().enumerate().skip(2) {
            let mut without = lines.clone();
            without.remove(number);
            assert!(KeyExport::parse(&SecretText::new(without.join("\n"))).is_err(), "without {number}");
            // In every line, the last character but one is a digit of the value or of a checksum.
            let mut typed = line.as_bytes().to_vec();
            let at = typed.len() - 2;
            typed[at] = if typed[at] == b'2' { b'3' } else { b'2' };
            let typed = String::from_utf8(typed).unwrap();
            let mut wrong = lines.clone();
            wrong[number] = &typed;
            let error = KeyExport::parse(&SecretText::new(wrong.join("\n"))).expect_err(line);
            let secret = line.rsplit(' ').next().unwrap();
            assert!(!error.to_string().contains(&secret[..20.min(secret.len())]), "{error}");
        }
        assert!(KeyExport::parse(&SecretText::new(String::new())).is_err());
        let huge = "# generation-4000000000-data: age1x\n".repeat(10);
        assert!(KeyExport::parse(&SecretText::new(huge)).is_err());
    }

    #[test]
    fn only_a_restorer_exports() {
        let (config, keyring) = made();
        let created = Timestamp::default();
        let new = NewSlot { role: Role::Maintainer, label: "m", host: "*", group: None, created };
        let contents = keyring.contents_for(&new).unwrap();
        let maintainer = Keyring::from_contents(contents, &config, "slot").unwrap();
        assert_eq!(export_text(&maintainer, &config).unwrap_err().kind(), ErrorKind::Key);
    }
}
