//! Parsers for the output of programs and for files: pure functions from recorded text to the model.
//!
//! None of them runs a program or reads a file, so each is tested with the output of real systems
//! (`fixtures/system`). The text is not trusted: an invalid line is left out and never causes a panic. If
//! nothing is valid, the result is `None` or empty, and the collector reports it.

pub mod accounts;
pub mod apt;
pub mod btrfs;
pub mod containers;
pub mod cron;
pub mod dnf;
pub mod dpkg;
pub mod efi;
pub mod ext;
pub mod fat;
pub mod ip;
pub mod json;
pub mod lsblk;
pub mod luks;
pub mod lvm;
pub mod md;
pub mod mounts;
pub mod names;
pub mod nft;
pub mod rpm;
pub mod settings;
pub mod sfdisk;
pub mod systemd;
pub mod text;
pub mod xfs;
