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
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;

/// The prefix of every config, in all format versions.
const CONFIG_MAGIC: &[u8] = b"{\"format\":";
/// Objects that only another program has: kopia in a bucket and in a directory, and borg 2.
const FOREIGN_MARKERS: [(&str, ForeignTool); 3] = [
    ("kopia.repository", ForeignTool::Kopia),
    ("kopia.repository.f", ForeignTool::Kopia),
    ("config/readme", ForeignTool::Borg),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ForeignTool {
    Restic,
    Borg,
    Kopia,
}

impl fmt::Display for ForeignTool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ForeignTool::Restic => "restic",
            ForeignTool::Borg => "borg",
            ForeignTool::Kopia => "kopia",
        })
    }
}

/// What a store holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreContents {
    /// This repository, identified by its config or the redundant copy.
    Repository(RepositoryId),
    /// A repository without a config that this release can read; `prefix` is the first that has objects.
    MissingConfig { prefix: &'static str, object_count: usize },
    /// Key slots and nothing else, as an interrupted `init` leaves them.
    InterruptedInit { object_count: usize },
    /// The repository of another program.
    Foreign(ForeignTool),
    /// Something else that has a file named `config`, which must not be overwritten.
    Occupied,
    /// No part of any repository.
    Empty,
}

/// Detects the contents of `store`, which is the store of `client` or one of its replicas. Read-only.
pub fn detect_contents(client: &Client, store: &dyn Store) -> Result<StoreContents, StoreError> {
    let inspector = StoreInspector { client, store };
    let parse_id = |body: &Bytes| Some(Config::decode(body, CONFIG_KEY).ok()?.public.id);
    let config = inspector.read(&config_key())?;
    if let Some(id) = config.as_ref().and_then(parse_id) {
        return Ok(StoreContents::Repository(id));
    }
    let keys = inspector.names(KEYS_PREFIX)?;
    // Lifeboat's names are half as long as restic's.
    let data_objects = inspector.find_data_objects(|name| hex::decode::<16>(name).is_some())?;
    // A redundant copy and key slots alone are not enough to treat another program's config as a damaged one of ours.
    if let Some(program) = inspector.foreign_tool(config.as_ref(), &keys)?.filter(|_| data_objects.is_none())
    {
        return Ok(StoreContents::Foreign(program));
    }
    let copy = inspector.read(&spare::spare_key(&config_key())?)?;
    if let Some(id) = copy.as_ref().and_then(|copy| parse_id(&spare::decode(&config_key(), copy)?)) {
        return Ok(StoreContents::Repository(id));
    }
    let object_count = keys.iter().filter(|name| name.ends_with(".age") || name.ends_with(".spare")).count();
    Ok(match (data_objects, config) {
        (Some(remains), _) => remains,
        (None, Some(body)) if object_count > 0 || body.starts_with(CONFIG_MAGIC) => {
            StoreContents::MissingConfig { prefix: KEYS_PREFIX, object_count }
        }
        (None, Some(_)) => StoreContents::Occupied,
        (None, None) if object_count > 0 => {
            inspector.find_data_objects(|_| true)?.unwrap_or(StoreContents::InterruptedInit { object_count })
        }
        (None, None) => StoreContents::Empty,
    })
}

struct StoreInspector<'a> {
    client: &'a Client,
    store: &'a dyn Store,
}

impl StoreInspector<'_> {
    /// A small object; `None` if there is none, and empty if it cannot be read.
    fn read(&self, key: &ObjectKey) -> Result<Option<Bytes>, StoreError> {
        match self.client.block_on(self.store.get_bounded(key, 2 * limits::CONFIG_MAX_BYTES)) {
            Ok(body) => Ok(Some(body)),
            Err(StoreError::NotFound { .. }) => Ok(None),
            Err(error) if error.is_denied_or_cold() => Err(error),
            Err(error) if error.affects_one_object() => Ok(Some(Bytes::new())),
            Err(error) => Err(error),
        }
    }

    /// The last parts of the keys below `prefix`.
    fn names(&self, prefix: &str) -> Result<Vec<String>, StoreError> {
        let listed = self.client.block_on(self.store.list(prefix))?;
        Ok(listed.iter().map(|meta| meta.key.split().1.to_owned()).collect())
    }

    /// Looks for snapshots, segments or packs whose names match the predicate.
    fn find_data_objects(&self, is_match: fn(&str) -> bool) -> Result<Option<StoreContents>, StoreError> {
        for prefix in [ObjectKind::Snapshot.prefix(), ObjectKind::Segment.prefix(), ObjectKind::Pack.prefix()]
        {
            let object_count = self.names(prefix)?.iter().filter(|name| is_match(name)).count();
            if object_count > 0 {
                return Ok(Some(StoreContents::MissingConfig { prefix, object_count }));
            }
        }
        Ok(None)
    }

    fn foreign_tool(
        &self,
        config: Option<&Bytes>,
        keys: &[String],
    ) -> Result<Option<ForeignTool>, StoreError> {
        if keys.iter().any(|name| hex::decode::<32>(name).is_some()) {
            return Ok(Some(ForeignTool::Restic));
        }
        if config.is_some_and(|body| body.starts_with(b"[repository]")) {
            return Ok(Some(ForeignTool::Borg));
        }
        for (name, program) in FOREIGN_MARKERS {
            // A writer's credentials may not be allowed to read such keys.
            if self.client.block_on(self.store.stat(&ObjectKey::new(name)?)).is_ok() {
                return Ok(Some(program));
            }
        }
        Ok(None)
    }
}
