//! `lifeboat browse`, as a browser sees it.

mod access;
mod chromium;
mod client;
mod downloads;
mod histories;
