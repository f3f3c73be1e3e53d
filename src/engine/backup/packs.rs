//! A pack that several workers fill together, on its way to the store.
//!
//! A worker needs the open pack only to reserve a range for its frame. It encrypts and writes on its own, and whoever
//! is the last to do so hands the finished pack on.

use std::sync::{Arc, OnceLock};

use crate::backup::error::BackupError;
use crate::base::budget::Budget;
use crate::base::ids::{ChunkKind, PackName};
use crate::base::limits;
use crate::crypto::sealed::sealed_len;
use crate::crypto::stream::{Portion, Sealer};
use crate::index::rows::PackRow;
use crate::pack::block::Frame;
use crate::pack::directory::Directory;
use crate::pack::reader::pack_key;
use crate::pack::writer::{Contents, new_name, room_for};
use crate::repo::open::Repository;
use crate::store::draft::Draft;
use crate::store::key::Key;

pub struct OpenPack {
    contents: Contents,
    sealer: Sealer,
    target_bytes: usize,
    shared: Arc<Shared>,
}

struct Shared {
    name: PackName,
    draft: Draft,
    /// Set when the pack is closed.
    description: OnceLock<(PackRow, Directory)>,
}

/// A reserved range in a pack, and the data to write there.
pub struct Part<'a> {
    portion: Portion<'a>,
    shared: Arc<Shared>,
}

/// A pack to which nothing more is written.
pub struct Written {
    pub draft: Draft,
    pub row: PackRow,
    pub directory: Directory,
}

impl OpenPack {
    pub fn create(repository: &Repository, kind: ChunkKind) -> Result<Self, BackupError> {
        let (name, held_bytes) = (new_name(kind), Budget::of_process().pack_bytes());
        let key = Key::new(pack_key(&name)).map_err(|source| BackupError::Pack { pack: name, source })?;
        let sealer =
            Sealer::create(repository.keyring().pack_recipient(kind)).map_err(BackupError::Crypto)?;
        let draft = Draft::begin(repository.client(), key, room_for(held_bytes));
        let target_bytes = if draft.is_in_memory() { held_bytes } else { limits::PACK_TARGET_BYTES };
        let shared = Arc::new(Shared { name, draft, description: OnceLock::new() });
        Ok(Self { contents: Contents::new(kind), sealer, target_bytes, shared })
    }

    pub fn push<'a>(&mut self, frame: Frame<'a>) -> Part<'a> {
        self.contents.push(frame.bytes(), frame.rows);
        Part { portion: self.sealer.push(&frame.parts), shared: Arc::clone(&self.shared) }
    }

    pub fn is_full(&self) -> bool {
        self.contents.is_full(self.target_bytes)
    }

    pub fn frame_bytes(&self) -> usize {
        self.contents.frame_bytes()
    }

    /// Closes the pack; the given empty buffer receives its directory and padding.
    pub fn close(self, ending: &mut Vec<u8>) -> Part<'_> {
        let frame_bytes = self.frame_bytes();
        let directory = self.contents.finish(ending);
        let sealed_len = sealed_len(frame_bytes + ending.len()) as u64;
        let row = PackRow { name: self.shared.name, kind: directory.kind, sealed_len };
        self.shared.description.get_or_init(|| (row, directory));
        Part { portion: self.sealer.finish(ending), shared: self.shared }
    }
}

impl Part<'_> {
    /// Encrypts the part in `buffer`, and writes it. Returns the pack if this was its last part.
    pub fn write(self, buffer: &mut Vec<u8>) -> Result<Option<Written>, BackupError> {
        let Self { portion, shared } = self;
        let written = portion.write(buffer, |offset, bytes| shared.draft.write_at(offset, bytes));
        written.map_err(|source| BackupError::Pack { pack: shared.name, source })?;
        let Some(Shared { draft, description, .. }) = Arc::into_inner(shared) else { return Ok(None) };
        Ok(description.into_inner().map(|(row, directory)| Written { draft, row, directory }))
    }
}
