//! The web interface of `lifeboat browse`, on which people find and download files. It changes nothing.
//! The modules of this crate are not a stable API: any release may change them.
//!
//! `access` authorises a request, `server` gives it a thread and a time limit, and `pages` or `download` answer it with
//! what `browse` reads. They get snapshots only from the `catalogue`, which is where a share is confined.

pub mod access;
pub mod catalogue;
mod download;
mod pages;
mod query;
mod request;
pub mod server;
pub mod site;
mod transfer;

#[cfg(test)]
use testutils as _;
