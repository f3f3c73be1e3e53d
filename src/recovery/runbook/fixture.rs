//! A repository in memory, and machines that have keys for it.

use std::sync::Arc;

use engine::base::{role::Role, time::Timestamp};
use engine::repo::config::{ChunkerSpec, Config};
use engine::repo::keys::{keyring::Keyring, slots::NewSlot};
use engine::store::client::Client;

use crate::runbook::{evidence::RunArchive, memory::MemoryStore};

pub const TIME: Timestamp = Timestamp { seconds: 7, nanos: 0 };

pub struct Site {
    pub client: Client,
    pub config: Config,
    pub owner: Keyring,
}

impl Site {
    pub fn new() -> Self {
        let chunker = ChunkerSpec { algorithm: "mincdc".into(), parameters: Default::default() };
        let (config, owner) = Keyring::create(chunker, "owner", Timestamp::default());
        Self { client: Client::new(Arc::new(MemoryStore::new())).unwrap(), config, owner }
    }

    pub fn archive(&self, role: Role, host: &str) -> RunArchive {
        let new = NewSlot { role, label: host, host, group: None, created: TIME };
        let contents = self.owner.contents_for(&new).unwrap();
        let keyring = Keyring::from_contents(contents, &self.config, host).unwrap();
        RunArchive { client: self.client.clone(), keyring, host: host.to_owned() }
    }
}
