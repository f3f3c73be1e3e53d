//! Rebuilds a machine from its captured state: pure functions from state, disk mapping and options to a list
//! of actions. Nothing here examines the current machine or executes anything.
//!
//! For bare metal, the captured devices are processed once, parents first: `layout` places partitions, `layers` creates
//! arrays, LUKS containers and volumes, `file_systems` and `mounts` follow, and after the files were restored, `boot`
//! makes the machine bootable. Everything keeps its UUID, so most of the configuration stays valid. `identity`, `interfaces`
//! and `fixups` update references to the old hardware, and `readdress` the addresses; `compare` compares the old machine with the new.
//!
//! `converge` is for a running machine, and adds everything missing, from packages to units.
//!
//! Files are restored by the planner, between the stages `FileSystems` and `Boot`.

mod actions;
pub mod bare_metal;
mod boot;
mod compare;
pub mod converge;
pub mod error;
mod expectations;
mod features;
mod file_systems;
mod fixups;
pub mod hardware;
mod identity;
pub mod inspect;
pub mod interfaces;
mod layers;
mod layout;
mod lvm;
mod mkfs;
pub mod mounts;
pub mod network;
mod partitions;
mod readdress;
pub mod request;
pub(crate) mod rewrite;
pub mod running_network;
mod sizes;
mod stack;
pub mod survivors;

#[cfg(test)]
mod fixture;
#[cfg(test)]
mod tests;
