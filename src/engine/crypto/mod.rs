//! Cryptography: only age files, Ed25519 signatures and keys derived with BLAKE3.
//!
//! `sealed` encrypts and decrypts data; `recipients` and `identities` do so for key slots. There is no cipher
//! and no construction of our own here: stock age opens everything that this module encrypts, and tests
//! compare the two in both directions.

pub mod derive;
pub mod digest;
pub mod error;
mod header;
pub mod identities;
mod payload;
pub mod prompts;
pub mod recipients;
pub mod sealed;
pub mod shares;
pub mod sign;
mod ssh;
pub(crate) mod stream;
pub mod x25519;
