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
use crate::remake::import::restic::seal::{self, KeyFile};
use crate::repo::config::site::{Program, Site, recognise};
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::Key;

const KEY_MAX_BYTES: u64 = 1 << 20;
/// The largest file or blob, sealed or not.
pub const OBJECT_MAX_BYTES: usize = 1 << 30;

/// The SHA-256 of a file or of a blob's plaintext, which is its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Id(pub [u8; 32]);

impl Id {
    pub fn of(bytes: &[u8]) -> Self {
        let mut id = [0; 32];
        id.copy_from_slice(ring::digest::digest(&ring::digest::SHA256, bytes).as_ref());
        Self(id)
    }

    pub fn short(&self) -> String {
        hex::encode(&self.0[..4])
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for Id {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let id = hex::decode(<&str>::deserialize(deserializer)?);
        id.map(Self).ok_or_else(|| serde::de::Error::custom("an id is not 64 hexadecimal digits"))
    }
}

/// What was read, or what is wrong with it. The outer error ends the import.
pub type Found<T> = Result<Result<T, String>, ImportError>;

/// A restic repository that has not been unlocked yet.
pub struct Locked(Client);

impl Locked {
    pub fn find(client: Client) -> Result<Self, ImportError> {
        let instead = match recognise(&client, &**client.store())? {
            Site::Foreign(Program::Restic) => return Ok(Self(client)),
            Site::Foreign(_) => ": it is another program's; export its snapshots for `lifeboat import tar`",
            Site::Repository(_) | Site::Remains { .. } | Site::Unfinished { .. } => {
                ": it is Lifeboat's; `lifeboat copy` copies its snapshots"
            }
            Site::Occupied => ": there is a `config`, but no key in `keys/`",
            Site::Vacant => "",
        };
        Err(ImportError::NotRestic { location: client.location(), instead })
    }

    pub fn open(&self, password: &[u8]) -> Result<Files, ImportError> {
        #[derive(Deserialize)]
        struct Config {
            version: u32,
        }
        let (client, location) = (self.0.clone(), self.0.location());
        let files = Files { key: self.key(password)?, client };
        match files.read::<Config>("config", None)? {
            Ok(Config { version: 1 | 2 }) => Ok(files),
            Ok(Config { version }) => Err(ImportError::Format { location, version }),
            Err(why) => Err(ImportError::Damaged { location, what: format!("config: {why}") }),
        }
    }

    fn key(&self, password: &[u8]) -> Result<seal::Key, ImportError> {
        let (location, mut damaged) = (self.0.location(), None);
        for id in list(&self.0, "keys/")? {
            let body = found(self.0.get_bounded(&Key::new(format!("keys/{id}"))?, KEY_MAX_BYTES))?
                .unwrap_or_default();
            if let Some(key) =
                serde_json::from_slice::<KeyFile>(&body).ok().and_then(|file| file.open(password))
            {
                return Ok(key);
            }
            damaged = damaged.or((Id::of(&body) != id).then_some(id));
        }
        Err(match damaged {
            None => ImportError::Password { location },
            Some(id) => {
                let what =
                    format!("the password opens no key, and key {} does not match its name", id.short());
                ImportError::Damaged { location, what }
            }
        })
    }
}

/// An unlocked restic repository.
pub struct Files {
    client: Client,
    pub(super) key: seal::Key,
}

impl Files {
    pub fn location(&self) -> String {
        self.client.location()
    }

    /// How many requests are worth making at the same time; 1 for a local store.
    pub(super) fn at_once(&self) -> usize {
        self.client.at_once(16)
    }

    pub(super) fn list(&self, folder: &str) -> Result<Vec<Id>, ImportError> {
        list(&self.client, folder)
    }

    /// The JSON document in the file `name`, whose hash must be `id`.
    pub(super) fn read<T: DeserializeOwned>(&self, name: &str, id: Option<&Id>) -> Found<T> {
        let sealed = found(self.client.get_bounded(&Key::new(name)?, OBJECT_MAX_BYTES as u64))?;
        Ok(sealed.and_then(|sealed| {
            let plain = self.key.open(&sealed).filter(|_| id.is_none_or(|id| Id::of(&sealed) == *id));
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

    pub(super) fn read_pack(&self, pack: &Id, range: Range<u64>) -> Found<Bytes> {
        let name = pack.to_string();
        found(self.client.get_range(&Key::new(format!("data/{}/{name}", &name[..2]))?, range))
    }
}

/// The ids in `folder`. Other names are unfinished uploads.
fn list(client: &Client, folder: &str) -> Result<Vec<Id>, ImportError> {
    let listed = client.list(folder)?;
    Ok(listed
        .iter()
        .filter_map(|meta| hex::decode(meta.key.as_str().strip_prefix(folder)?))
        .map(Id)
        .collect())
}

/// Separates damage from an unreachable store or denied access. Those may be temporary, so they abort the import.
fn found(read: Result<Bytes, StoreError>) -> Found<Bytes> {
    match read {
        Ok(bytes) => Ok(Ok(bytes)),
        Err(StoreError::NotFound { .. }) => Ok(Err("it is missing".into())),
        Err(StoreError::ShortRead { .. }) => Ok(Err("it is truncated".into())),
        Err(error) if error.is_of_one_object() && !error.is_withheld() => Ok(Err(chain(&error))),
        Err(error) => Err(error.into()),
    }
}
