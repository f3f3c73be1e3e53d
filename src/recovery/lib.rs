//! Restore plans, and what is built on them: rescues of hosts, drills, runbooks and the boot image.
//! The modules of this crate are not a stable API: any release may change them.

pub mod boot_image;
pub mod drill;
pub mod plan;
pub mod record;
pub mod rescue;
pub mod runbook;

#[cfg(test)]
use testutils as _;
