//! Floor 15: drives a rescue or a drill, from the names that were asked for to the signed record and its messages.

pub mod drill;
pub mod finish;
pub mod rescue;
pub mod server;
pub mod services;
