//! Code shared by several layers: schemas of hand-written files, schedules, and the HTTP server.
//! The modules of this crate are not a stable API: any release may change them.

pub mod schedule;
pub mod schema;
pub mod web;

#[cfg(test)]
use testutils as _;
