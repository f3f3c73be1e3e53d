//! `lifeboat browse`, as a browser sees it.

mod access;
mod chromium;
pub mod client;
mod downloads;
mod histories;
