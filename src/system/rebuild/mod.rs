//! Rebuilds a machine from its captured state: pure functions from state, disk mapping and options to a list
//! of actions. Nothing here examines the current machine or executes anything.
//!
//! For bare metal, the captured devices are processed once, parents first: `layout` places partitions,
//! `layers` creates arrays, LUKS containers and volumes, `file_systems` creates and mounts file systems, and
//! after the files were restored, `boot` makes the machine bootable. Everything keeps its UUID, so most of
//! the configuration stays valid; `identity` makes the necessary changes for missing disks, kernel names in
//! configuration files, and other hardware.
//!
//! `converge` is for a running machine, and adds everything missing, from packages to units.
//!
//! Files are restored by the planner, between the stages `FileSystems` and `Boot`.

mod actions;
pub mod bare_metal;
mod boot;
pub mod converge;
pub mod error;
mod file_systems;
mod identity;
pub mod inspect;
mod layers;
mod layout;
mod lvm;
mod partitions;
pub mod request;
pub mod rewrite;
mod stack;

#[cfg(test)]
mod fixture;
#[cfg(test)]
mod tests;
