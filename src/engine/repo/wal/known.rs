//! Adds a file to the WAL archive, taking into account what is already stored under its name.
//!
//! Other contents under that name mean that two servers write one timeline, and the second must be stopped. But a
//! forged object must not block archiving, and a damaged one must be replaceable by an intact one.

use crate::repo::keys::keyring::Keyring;
use crate::repo::open::Repository;
use crate::repo::read::damage;
use crate::repo::wal::error::WalError;
use crate::repo::wal::name::Stored;
use crate::repo::wal::object::{self, OBJECT_MAX_BYTES, Plain};
use crate::store::ObjectMeta;
use crate::store::error::StoreError;
use crate::store::key::Key;

/// How many earlier files are checked to find out whether this WAL's objects have authentication marks.
const WITNESSES: usize = 4;

/// What was stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Pushed {
    /// The files that were new to the repository.
    pub files: u64,
    pub stored_bytes: u64,
}

impl Pushed {
    pub fn and(self, other: Self) -> Self {
        Self { files: self.files + other.files, stored_bytes: self.stored_bytes + other.stored_bytes }
    }
}

/// The key under which a file is stored, or is to be stored.
#[derive(Clone, Debug)]
pub enum Room {
    Taken(Key),
    Free(Key),
}

/// What the repository has in the folders that are written to.
pub struct Known {
    pub files: Vec<(Stored, ObjectMeta)>,
    /// Has the current recipients.
    pub keyring: Keyring,
}

impl Known {
    /// Where `new` is, or is to be stored; an error if an enrolled key has stored other contents under its name.
    pub fn room(&self, repository: &Repository, new: &Stored) -> Result<Room, WalError> {
        let named: Vec<_> = self.files.iter().filter(|(stored, _)| stored.name == new.name).collect();
        let known = if named.is_empty() { Default::default() } else { damage::load(repository) };
        let mut taken = None;
        for (stored, meta) in &named {
            if object::fault(repository, stored, &known)?.is_some() {
                continue;
            }
            if stored.digest == new.digest {
                taken.get_or_insert(stored.key.clone());
            } else if !self.is_forged(repository, stored, meta.size)? {
                return Err(WalError::Conflict { system: new.system, name: new.name.clone() });
            }
        }
        if let Some(key) = taken {
            return Ok(Room::Taken(key));
        }
        let mut copy = 1;
        loop {
            let key = Stored::key_for(new.system, &new.name, &new.digest, new.summary, copy)?;
            if named.iter().all(|(stored, _)| stored.key != key) || copy == u16::MAX {
                return Ok(Room::Free(key));
            }
            copy += 1;
        }
    }

    /// For a key that cannot decrypt the existing object: true if that object lacks the authentication mark that
    /// earlier files have.
    fn is_forged(&self, repository: &Repository, rival: &Stored, size: u64) -> Result<bool, WalError> {
        let can_read = object::identities(repository.keyring(), rival.file).is_ok();
        if can_read || object::is_marked(repository, rival, size)? {
            return Ok(false);
        }
        let earlier = self.files.iter().rev().filter(|(stored, _)| stored.name < rival.name);
        for (stored, meta) in earlier.take(WITNESSES) {
            if object::is_marked(repository, stored, meta.size)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Stores `plain` durably at its destination. `packed` is the plaintext for its usual key, if already computed.
    pub fn store(
        &self,
        repository: &Repository,
        plain: &Plain,
        room: &Room,
        packed: Option<Vec<u8>>,
    ) -> Result<Pushed, WalError> {
        let client = repository.client();
        let key = match room {
            Room::Taken(key) => key,
            Room::Free(key) => {
                let packed = packed.filter(|_| *key == plain.stored.key);
                let packed = packed.map_or_else(|| plain.pack(&self.keyring, key, 1), Ok)?;
                let body = plain.seal(&self.keyring, key, packed)?;
                let stored_bytes = body.len() as u64;
                match client.create(key, body) {
                    // The key holds the hash of the contents, so they are the same.
                    Err(StoreError::AlreadyExists { .. }) => key,
                    created => return Ok(created.map(|()| Pushed { files: 1, stored_bytes })?),
                }
            }
        };
        // An attempt that was killed may have reached too few replicas, or not have synced the directory.
        let is_unsure = client.store().replicas().is_some() || !client.is_distant();
        let sides = client.sides_of(std::slice::from_ref(key));
        let lacks_side = sides.iter().any(|side| client.stat(side).is_err_and(|error| error.is_not_found()));
        if (is_unsure || lacks_side) && !client.watch().mended().contains(key) {
            let body = client.get_bounded(key, OBJECT_MAX_BYTES)?;
            let written = match client.store().replicas() {
                Some(_) => client.create_alone(key, body.clone()),
                None if is_unsure => client.put(key, body.clone()),
                None => Ok(()),
            };
            if lacks_side {
                client.add_side(key, &body);
            }
            match written {
                Ok(()) | Err(StoreError::AlreadyExists { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(Pushed::default())
    }

    /// Finds the destination of `plain`, and stores it there.
    pub fn add(
        &self,
        repository: &Repository,
        plain: &Plain,
        packed: Option<Vec<u8>>,
    ) -> Result<Pushed, WalError> {
        self.store(repository, plain, &self.room(repository, &plain.stored)?, packed)
    }
}
