//! Lifeboat: disaster recovery as a library. The binary is a thin wrapper around it.

pub mod app;
pub mod bootstrap;
pub mod cli;
pub mod database;
pub mod drill;
pub mod health;
pub mod inventory;
pub mod job;
pub mod kit;
pub mod medium;
pub mod notify;
pub mod notifying;
pub mod oversight;
pub mod plan;
pub mod portal;
pub mod recovery;
pub mod rescue;
pub mod retention;
pub mod runbook;
pub mod schedule;
pub mod schema;
pub mod settings;
pub mod setup;
pub mod system;
pub mod timers;
pub mod web;

pub use lifeboat_engine::{
    backup, base, browse, chunker, compress, crypto, filter, index, maintain, mount, pack, remake, repo,
    restore, sources, store, sys, text,
};

#[cfg(test)]
#[path = "../tests/support/campaign.rs"]
mod campaign;
#[cfg(test)]
#[path = "../tests/support/conditions.rs"]
mod conditions;
#[cfg(test)]
#[path = "../tests/support/skip.rs"]
mod skip;
