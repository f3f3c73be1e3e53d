//! Floor 6: captures, shows, compares and rebuilds the state of a whole machine.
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
