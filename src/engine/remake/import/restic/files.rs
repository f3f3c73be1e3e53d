//! The files of a restic repository that are read whole: keys, config, snapshots and the index.
//!
//! Nothing here or in its users can write: the client is private, and only its reading calls are used. So no
//! lock is taken either.

use std::fmt;
use std::io::Read as _;
use std::ops::Range;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};

use crate::base::error_kind::chain;
use crate::base::hex;
use crate::compress::foreign_decoder;
use crate::remake::import::error::ImportError;
use crate::remake::import::restic::decrypt::{self, ResticKeyFile};
use crate::repo::config::detect::{ForeignTool, StoreContents, detect_contents};
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;

const KEY_MAX_BYTES: u64 = 1 << 20;
/// The largest file or blob, sealed or not.
pub(crate) const OBJECT_MAX_BYTES: usize = 1 << 30;

/// The SHA-256 of a file or of a blob's plaintext, which is its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ResticId(pub [u8; 32]);

impl ResticId {
    pub(crate) fn of(bytes: &[u8]) -> Self {
        let mut id = [0; 32];
        id.copy_from_slice(ring::digest::digest(&ring::digest::SHA256, bytes).as_ref());
        Self(id)
    }

    pub fn short(&self) -> String {
        hex::encode(&self.0[..4])
    }
}

impl fmt::Display for ResticId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for ResticId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let id = hex::decode(<&str>::deserialize(deserializer)?);
        id.map(Self).ok_or_else(|| serde::de::Error::custom("an id is not 64 hexadecimal digits"))
    }
}

/// What was read, or what is wrong with it. The outer error ends the import.
pub(crate) type ReadOutcome<T> = Result<Result<T, String>, ImportError>;

/// A restic repository that has not been unlocked yet.
pub struct LockedRestic(Client);

impl LockedRestic {
    pub fn find(client: Client) -> Result<Self, ImportError> {
        let hint = match detect_contents(&client, &**client.store())? {
            StoreContents::Foreign(ForeignTool::Restic) => return Ok(Self(client)),
            StoreContents::Foreign(_) => {
                ": it belongs to another program; export its snapshots for `lifeboat import tar`"
            }
            StoreContents::Repository(_)
            | StoreContents::MissingConfig { .. }
            | StoreContents::InterruptedInit { .. } => {
                ": it is a Lifeboat repository; use `lifeboat copy` to copy its snapshots"
            }
            StoreContents::Occupied => ": there is a `config`, but no key in `keys/`",
            StoreContents::Empty => "",
        };
        Err(ImportError::NotRestic { location: client.location(), hint })
    }

    pub fn open(&self, password: &[u8]) -> Result<ResticRepository, ImportError> {
        #[derive(Deserialize)]
        struct Config {
            version: u32,
        }
        let (client, location) = (self.0.clone(), self.0.location());
        let restic = ResticRepository { key: self.unlock_key(password)?, client };
        match restic.read::<Config>("config", None)? {
            Ok(Config { version: 1 | 2 }) => Ok(restic),
            Ok(Config { version }) => Err(ImportError::UnsupportedFormat { location, version }),
            Err(why) => Err(ImportError::Damaged { location, what: format!("config: {why}") }),
        }
    }

    fn unlock_key(&self, password: &[u8]) -> Result<decrypt::ResticKey, ImportError> {
        let (location, mut damaged) = (self.0.location(), None);
        for id in list(&self.0, "keys/")? {
            let body =
                classify_read(self.0.get_bounded(&ObjectKey::new(format!("keys/{id}"))?, KEY_MAX_BYTES))?
                    .unwrap_or_default();
            if let Some(key) =
                serde_json::from_slice::<ResticKeyFile>(&body).ok().and_then(|file| file.open(password))
            {
                return Ok(key);
            }
            damaged = damaged.or((ResticId::of(&body) != id).then_some(id));
        }
        Err(match damaged {
            None => ImportError::WrongPassword { location },
            Some(id) => {
                let reason =
                    format!("no key accepts the password, and key {} does not match its name", id.short());
                ImportError::Damaged { location, what: reason }
            }
        })
    }
}

/// An unlocked restic repository.
pub struct ResticRepository {
    client: Client,
    pub(super) key: decrypt::ResticKey,
}

impl ResticRepository {
    pub fn location(&self) -> String {
        self.client.location()
    }

    /// How many requests are worth making at the same time; 1 for a local store.
    pub(super) fn concurrency(&self) -> usize {
        self.client.concurrency(16)
    }

    pub(super) fn list(&self, prefix: &str) -> Result<Vec<ResticId>, ImportError> {
        list(&self.client, prefix)
    }

    /// The JSON document in the file `name`, whose hash must be `id`.
    pub(super) fn read<T: DeserializeOwned>(&self, name: &str, id: Option<&ResticId>) -> ReadOutcome<T> {
        let sealed = classify_read(self.client.get_bounded(&ObjectKey::new(name)?, OBJECT_MAX_BYTES as u64))?;
        Ok(sealed.and_then(|sealed| {
            let plain = self.key.open(&sealed).filter(|_| id.is_none_or(|id| ResticId::of(&sealed) == *id));
            let plain = plain.ok_or("it is damaged")?;
            // Format 2 marks a compressed document with a byte that no JSON begins with.
            let json = match plain.split_first() {
                Some((2, packed)) => {
                    let mut json = Vec::new();
                    let read = foreign_decoder(packed)
                        .and_then(|all| all.take(OBJECT_MAX_BYTES as u64).read_to_end(&mut json));
                    read.map_err(|error| format!("it cannot be decompressed: {error}"))?;
                    json
                }
                _ => plain,
            };
            serde_json::from_slice(&json).map_err(|error| format!("it is not valid: {error}"))
        }))
    }

    pub(super) fn read_pack(&self, pack: &ResticId, range: Range<u64>) -> ReadOutcome<Bytes> {
        let name = pack.to_string();
        classify_read(self.client.get_range(&ObjectKey::new(format!("data/{}/{name}", &name[..2]))?, range))
    }
}

/// The ids in `prefix`. Other names are unfinished uploads.
fn list(client: &Client, prefix: &str) -> Result<Vec<ResticId>, ImportError> {
    let listed = client.list(prefix)?;
    Ok(listed
        .iter()
        .filter_map(|meta| hex::decode(meta.key.as_str().strip_prefix(prefix)?))
        .map(ResticId)
        .collect())
}

/// Separates damage from an unreachable store or denied access. Those may be temporary, so they abort the import.
fn classify_read(result: Result<Bytes, StoreError>) -> ReadOutcome<Bytes> {
    match result {
        Ok(bytes) => Ok(Ok(bytes)),
        Err(StoreError::NotFound { .. }) => Ok(Err("it is missing".into())),
        Err(StoreError::ShortRead { .. }) => Ok(Err("it is truncated".into())),
        Err(error) if error.affects_one_object() && !error.is_denied_or_cold() => Ok(Err(chain(&error))),
        Err(error) => Err(error.into()),
    }
}
