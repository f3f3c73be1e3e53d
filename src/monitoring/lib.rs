//! Evaluates the health of backups (`health`), and delivers notifications (`notify`).
//! The modules of this crate are not a stable API: any release may change them.

pub mod health;
pub mod notify;

#[cfg(test)]
use testutils as _;
