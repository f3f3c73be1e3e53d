//! Packs: objects that contain many blocks and a directory of them.
//!
//! A pack's plaintext is a valid zstd stream, so that stock tools can extract every chunk; the directory and
//! the padding are in skippable frames. The format is described in docs/FORMAT.md.

pub(crate) mod block;
pub mod directory;
pub(crate) mod folders;
pub(crate) mod grouping;
pub mod padding;
pub mod reader;
pub mod writer;
