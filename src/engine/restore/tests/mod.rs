//! Tests that restore small artificial repositories (intact, damaged and malicious) to a real file system.

mod cold;
mod damage;
mod existing;
mod fidelity;
mod hostile;
mod rights;
mod scope;
pub mod world;
