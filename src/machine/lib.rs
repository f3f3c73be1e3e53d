//! Captures, shows, compares and rebuilds the state of a whole machine.
//! The modules of this crate are not a stable API: any release may change them.
//!
//! [`model`] is the state as data, shared by all other parts. [`capture`] reads it from a machine, with
//! [`parse`] for the output of programs; [`diff`] compares two states. [`rebuild`] turns a captured state
//! into the actions of [`action`], which are pure data too.

pub mod action;
pub mod capture;
pub mod container;
pub mod coverage;
pub mod diff;
pub mod freeze;
pub mod model;
pub mod parse;
pub mod programs;
pub mod rebuild;
pub mod script;
pub mod volume;

#[cfg(test)]
use testutils as _;
