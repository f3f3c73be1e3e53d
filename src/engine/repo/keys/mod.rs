//! Access control: key slots, keyrings, certificates, roles, rotation and removal.

pub(crate) mod author;
pub mod certificate;
pub mod keyring;
pub mod permissions;
pub(crate) mod publisher;
pub mod revoke;
pub mod rotate;
pub mod slots;
