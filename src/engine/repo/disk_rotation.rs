//! Disk rotation: several disks that are connected in turn at the same location.
//!
//! Each disk is a whole repository with snapshots, packs and epochs of its own. All have one fingerprint and the same
//! key slots, so one kit opens each. A label in the config tells them apart; the first disk needs none. The root key
//! signs that label, so a disk added on one machine is trusted by the other machines, and by a replacement machine.
//!
//! Two disks are never connected together. So the machine keeps a copy of the config and of `keys/`, still sealed, and
//! carries changes from one disk to the next. Those objects are written once and removed by signed records, so their
//! union is correct, unless two machines have rotated the keys independently.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::base::limits;
use crate::crypto::sign::PublicKey;
use crate::repo::config::disk::DiskLabel;
use crate::repo::config::{Config, config_key, generations};
use crate::repo::init::probe_store;
use crate::repo::keys::keyring::Keyring;
use crate::repo::keys::rotate::is_outdated;
use crate::repo::keys::slots::{self, companions, removal};
use crate::repo::layout::{CONFIG_KEY, KEYS_PREFIX};
use crate::repo::objects::spare;
use crate::repo::open::OpenError;
use crate::repo::open::pin::LocationPin;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::sys::error::SysResult;
use crate::sys::file::{read_json, write_json};

const FILE: &str = "keys";
const FILE_MAX_BYTES: u64 = 256 << 20;

/// The config and key objects that this machine copies from one disk to the next.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskKeyCache {
    /// The config of any disk, and the objects below `keys/` without their redundant copies.
    objects: BTreeMap<String, Vec<u8>>,
    /// The signing keys that were revoked on any disk. Each disk has to record that in an epoch of its own.
    pub revoked: BTreeSet<PublicKey>,
}

/// The config and the objects below `keys/` that `client` has.
fn list_key_objects(client: &Client) -> Result<BTreeSet<String>, StoreError> {
    let listed = client.list(KEYS_PREFIX)?;
    let all = spare::logical_keys(listed.iter().map(|meta| meta.key.as_str())).into_iter();
    let known = all.filter(|name| slots::slot_name(name).is_some() || companions::is_companion(name));
    Ok(known.chain([CONFIG_KEY]).map(str::to_owned).collect())
}

/// Reads an object; `None` if it is damaged or forged. Tries the redundant copy first, because that has a checksum.
fn read_verified(client: &Client, config: &Config, name: &str) -> Option<Vec<u8>> {
    let (key, max_bytes) = (ObjectKey::new(name).ok()?, limits::SLOT_MAX_BYTES);
    let body = spare::read(client, &key, max_bytes).or_else(|| client.get_bounded(&key, max_bytes).ok())?;
    let is_valid = if name == CONFIG_KEY {
        Config::decode(&body, name).is_ok_and(|found| found.fingerprint() == config.fingerprint())
    } else {
        companions::is_valid_for(&config.public.signer, config.public.id, name, &body) != Some(false)
    };
    is_valid.then(|| body.to_vec())
}

impl DiskKeyCache {
    pub fn load(pin: &LocationPin) -> Self {
        read_json(&pin.file(FILE), FILE_MAX_BYTES).unwrap_or_default()
    }

    pub fn save(&self, pin: &LocationPin) -> SysResult<()> {
        if Self::load(pin) == *self { Ok(()) } else { write_json(&pin.file(FILE), self) }
    }

    /// The config of the disk from which the keys were first taken.
    pub fn config(&self) -> Option<Config> {
        Config::decode(self.objects.get(CONFIG_KEY)?, CONFIG_KEY).ok()
    }

    pub fn slots(&self) -> BTreeSet<String> {
        self.objects.keys().filter_map(|name| slots::slot_name(name)).map(str::to_owned).collect()
    }

    pub fn belongs_to(&self, config: &Config) -> bool {
        self.config().is_some_and(|own| own.fingerprint() == config.fingerprint())
    }

    /// Updates the cache to match the disk at `client`.
    pub fn update_from_disk(&mut self, client: &Client, config: &Config) -> Result<(), StoreError> {
        if !self.belongs_to(config) {
            *self = Self::default();
        }
        let names = list_key_objects(client)?;
        self.objects.retain(|name, _| names.contains(name) && generations::number_of(name).is_none());
        for name in names {
            if !self.objects.contains_key(&name)
                && let Some(body) = read_verified(client, config, &name)
            {
                self.objects.insert(name, body);
            }
        }
        Ok(())
    }

    /// Gives the disk at `client` the keys that it has missed, and removes those that were removed.
    pub fn sync_to_disk(&self, client: &Client, config: &Config) -> Result<(), OpenError> {
        let disk_objects = list_key_objects(client).map_err(OpenError::Store)?;
        let differs = |(name, body): (&String, &Vec<u8>)| {
            generations::number_of(name).is_some()
                && read_verified(client, config, name).is_some_and(|own| own != *body)
        };
        if self.objects.iter().any(differs) {
            let why = "the keys of this disk and of the others were rotated separately; restore from it with its own kit, or \
                       empty it and add it again";
            return Err(OpenError::Store(StoreError::Unsupported {
                location: client.location(),
                why: why.into(),
            }));
        }
        let is_missing_generation =
            |name: &String| generations::number_of(name).is_some() && !disk_objects.contains(name);
        let has_newer = self.objects.keys().any(is_missing_generation);
        let is_wanted = |name: &str| {
            !disk_objects.contains(name) && (has_newer || !is_outdated(name, config.current_generation()))
        };
        self.write(client, is_wanted).map_err(OpenError::Store)?;
        Ok(removal::delete_all_leftovers(client).map(drop)?)
    }

    /// Writes the wanted objects of `keys/`: a slot after its certificate, and a generation after the keys for it.
    fn write(&self, client: &Client, is_wanted: impl Fn(&str) -> bool) -> Result<(), StoreError> {
        let mut wanted =
            Vec::from_iter(self.objects.iter().filter(|(name, _)| *name != CONFIG_KEY && is_wanted(name)));
        wanted.sort_by_key(|(name, _)| {
            (name.ends_with(removal::SUFFIX), generations::number_of(name), slots::slot_name(name).is_some())
        });
        for (name, body) in wanted {
            match spare::create(client, &ObjectKey::new(name)?, Bytes::from(body.clone())) {
                Ok(()) | Err(StoreError::AlreadyExists { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Makes the empty store `scratch` a repository without data, from which a key can be opened.
    pub fn write_to_scratch(&self, scratch: &Client) -> Result<(), StoreError> {
        self.objects
            .iter()
            .try_for_each(|(name, body)| scratch.create(&ObjectKey::new(name)?, body.clone().into()))
    }

    /// Initialises the empty disk at `client` as another disk of the repository. As in `init`, the config is written
    /// last.
    pub fn init_disk(
        &self,
        client: &Client,
        (config, keyring): (&Config, &Keyring),
        label: &DiskLabel,
    ) -> Result<(), OpenError> {
        let (mut config, root) = (
            labelled(config, label),
            keyring.root_key("adding a disk").map_err(|error| OpenError::Slot(error.into()))?,
        );
        self.write(client, |_| true).map_err(OpenError::Store)?;
        // The first release's slots work only with a config that lacks this capability.
        if let Some(slot) = slots::list_slots(client)?.first().filter(|_| !config.is_legacy()) {
            config.set_exclusive_create(
                probe_store(client, &slots::slot_key(&slot.name)?).map_err(OpenError::Store)?,
            );
        }
        Ok(config.create(client, root)?)
    }
}

fn labelled(config: &Config, label: &DiskLabel) -> Config {
    let mut config = config.clone();
    // Later generations have an object of their own.
    config.public.generations.truncate(1);
    config.set_label(label);
    config
}

/// Gives a cloned disk its own label, so that it counts as a separate disk.
pub fn relabel(
    client: &Client,
    (config, keyring): (&Config, &Keyring),
    label: &DiskLabel,
) -> Result<(), OpenError> {
    let root = keyring.root_key("adding a disk").map_err(|error| OpenError::Slot(error.into()))?;
    spare::replace(client, &config_key(), labelled(config, label).encode(root).into())
        .map_err(OpenError::Store)
}
