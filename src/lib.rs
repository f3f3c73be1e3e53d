//! The command line, as a library for the binary and its tests.
//! The modules of this crate are not a stable API: any release may change them.

pub mod cli;

#[cfg(test)]
use testutils as _;
