//! Floor 5: the repository: config, keys, sessions, snapshots, trees. Its format is in docs/FORMAT.md.

pub mod aside;
pub mod attachment;
pub mod author;
pub mod census;
pub mod certificate;
pub mod chain;
pub mod choose;
pub mod clock;
pub mod cold;
pub mod config;
pub mod copies;
pub mod damage;
pub mod early;
pub mod epoch;
pub mod epoch_store;
pub mod evidence;
pub mod forget;
pub mod heads;
pub mod init;
pub mod keyring;
pub mod layout;
pub mod leftovers;
pub mod links;
pub mod lookup;
pub mod noted;
pub mod open;
pub mod pin;
pub mod publisher;
pub mod read;
pub mod record;
pub mod remedy;
pub mod remembered;
pub mod revoke;
pub mod rotate;
pub mod session;
pub mod slots;
pub mod snapshot;
pub mod spare;
pub mod sqlite;
pub mod survey;
pub mod tree;
pub mod twins;
pub mod verified;
pub mod visible;

#[cfg(test)]
mod tests;
