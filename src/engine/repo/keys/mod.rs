//! Who may do what: key slots, the keyring that one opens, certificates, roles, rotation and removal.

pub mod author;
pub mod certificate;
pub mod keyring;
pub mod publisher;
pub mod revoke;
pub mod rights;
pub mod rotate;
pub mod slots;
