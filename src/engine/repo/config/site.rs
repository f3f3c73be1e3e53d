//! Detects whether a store holds a Lifeboat repository (and which one), or a repository of another backup program.
//!
//! Everything that would create, open, repair or fill a repository calls this first. restic and borg have an object
//! named `config` too, and restic has `keys/`, `index/` and `snapshots/`, so a config that cannot be read proves
//! nothing: a store counts as a damaged repository only if one of its objects has Lifeboat's format.

use std::fmt;

use bytes::Bytes;

use crate::base::{hex, limits};
use crate::repo::config::{Config, RepositoryId, config_key};
use crate::repo::layout::{CONFIG_KEY, KEYS_PREFIX};
use crate::repo::objects::spare;
use crate::store::Store;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::ObjectKind;

/// How every config of every format begins.
const OPENING: &[u8] = b"{\"format\":";
/// Objects that only another program has: kopia in a bucket and in a directory, and borg 2.
const MARKS: [(&str, Program); 3] = [
    ("kopia.repository", Program::Kopia),
    ("kopia.repository.f", Program::Kopia),
    ("config/readme", Program::Borg),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    Restic,
    Borg,
    Kopia,
}

impl fmt::Display for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Program::Restic => "restic",
            Program::Borg => "borg",
            Program::Kopia => "kopia",
        })
    }
}

/// What a store holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Site {
    /// This repository, identified by its config or the redundant copy.
    Repository(RepositoryId),
    /// A repository without a config that this release can read; `folder` is the first that has objects.
    Remains { folder: &'static str, objects: usize },
    /// Key slots and nothing else, as an interrupted `init` leaves them.
    Unfinished { objects: usize },
    /// The repository of another program.
    Foreign(Program),
    /// Something else that has a file named `config`, which must not be overwritten.
    Occupied,
    /// No part of any repository.
    Vacant,
}

/// Finds out what `store` holds, which is the store of `client` or one of its replicas. Only reads.
pub fn recognise(client: &Client, store: &dyn Store) -> Result<Site, StoreError> {
    let place = Reader { client, store };
    let id = |body: &Bytes| Some(Config::decode(body, CONFIG_KEY).ok()?.public.id);
    let config = place.read(&config_key())?;
    if let Some(id) = config.as_ref().and_then(id) {
        return Ok(Site::Repository(id));
    }
    let keys = place.names(KEYS_PREFIX)?;
    // Lifeboat's names are half as long as restic's.
    let remains = place.remains(|name| hex::decode::<16>(name).is_some())?;
    // A redundant copy and key slots alone are not enough to treat another program's config as a damaged one of ours.
    if let Some(program) = place.program(config.as_ref(), &keys)?.filter(|_| remains.is_none()) {
        return Ok(Site::Foreign(program));
    }
    let copy = place.read(&spare::spare_key(&config_key())?)?;
    if let Some(id) = copy.as_ref().and_then(|copy| id(&spare::decode(&config_key(), copy)?)) {
        return Ok(Site::Repository(id));
    }
    let objects = keys.iter().filter(|name| name.ends_with(".age") || name.ends_with(".spare")).count();
    Ok(match (remains, config) {
        (Some(remains), _) => remains,
        (None, Some(body)) if objects > 0 || body.starts_with(OPENING) => {
            Site::Remains { folder: KEYS_PREFIX, objects }
        }
        (None, Some(_)) => Site::Occupied,
        (None, None) if objects > 0 => place.remains(|_| true)?.unwrap_or(Site::Unfinished { objects }),
        (None, None) => Site::Vacant,
    })
}

struct Reader<'a> {
    client: &'a Client,
    store: &'a dyn Store,
}

impl Reader<'_> {
    /// A small object; `None` if there is none, and empty if it cannot be read.
    fn read(&self, key: &Key) -> Result<Option<Bytes>, StoreError> {
        match self.client.finish(self.store.get_bounded(key, 2 * limits::CONFIG_MAX_BYTES)) {
            Ok(body) => Ok(Some(body)),
            Err(StoreError::NotFound { .. }) => Ok(None),
            Err(error) if error.is_withheld() => Err(error),
            Err(error) if error.is_of_one_object() => Ok(Some(Bytes::new())),
            Err(error) => Err(error),
        }
    }

    /// The last parts of the keys below `folder`.
    fn names(&self, folder: &str) -> Result<Vec<String>, StoreError> {
        let listed = self.client.finish(self.store.list(folder))?;
        Ok(listed.iter().map(|meta| meta.key.split().1.to_owned()).collect())
    }

    /// Looks for snapshots, segments or packs whose names match the predicate.
    fn remains(&self, counts: fn(&str) -> bool) -> Result<Option<Site>, StoreError> {
        for folder in [ObjectKind::Snapshot.prefix(), ObjectKind::Segment.prefix(), ObjectKind::Pack.prefix()]
        {
            let objects = self.names(folder)?.iter().filter(|name| counts(name)).count();
            if objects > 0 {
                return Ok(Some(Site::Remains { folder, objects }));
            }
        }
        Ok(None)
    }

    fn program(&self, config: Option<&Bytes>, keys: &[String]) -> Result<Option<Program>, StoreError> {
        if keys.iter().any(|name| hex::decode::<32>(name).is_some()) {
            return Ok(Some(Program::Restic));
        }
        if config.is_some_and(|body| body.starts_with(b"[repository]")) {
            return Ok(Some(Program::Borg));
        }
        for (name, program) in MARKS {
            // A writer's credentials may not be allowed to read such keys.
            if self.client.finish(self.store.stat(&Key::new(name)?)).is_ok() {
                return Ok(Some(program));
            }
        }
        Ok(None)
    }
}
