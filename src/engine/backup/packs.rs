//! A pack that several workers fill together, on its way to the store.
//!
//! A worker locks the open pack only to reserve a range for its frame. It then encrypts and writes independently, and
//! the last worker to finish passes the pack to the uploader.

use std::sync::{Arc, OnceLock};

use crate::backup::error::BackupError;
use crate::base::budget::MemoryBudget;
use crate::base::ids::{ChunkKind, PackName};
use crate::base::limits;
use crate::crypto::sealed::sealed_len;
use crate::crypto::stream::{PieceBatch, StreamSealer};
use crate::index::rows::PackRow;
use crate::pack::block::BlockFrame;
use crate::pack::directory::PackDirectory;
use crate::pack::folders::PackFolders;
use crate::pack::reader::pack_key;
use crate::pack::writer::{PackLayout, capacity_for, new_name};
use crate::repo::open::Repository;
use crate::store::draft::ObjectDraft;
use crate::store::key::ObjectKey;

pub(crate) struct OpenPack {
    layout: PackLayout,
    sealer: StreamSealer,
    target_bytes: usize,
    shared: Arc<SharedPack>,
}

struct SharedPack {
    name: PackName,
    draft: ObjectDraft,
    /// Set when the pack is closed.
    description: OnceLock<(PackRow, PackDirectory)>,
}

/// A reserved range in a pack, and the data to write there.
pub(crate) struct PackPart<'a> {
    batch: PieceBatch<'a>,
    shared: Arc<SharedPack>,
}

/// A pack to which nothing more is written.
pub(crate) struct FinishedPack {
    pub draft: ObjectDraft,
    pub row: PackRow,
    pub directory: PackDirectory,
}

impl OpenPack {
    pub(crate) fn create(
        repository: &Repository,
        kind: ChunkKind,
        folders: &PackFolders,
    ) -> Result<Self, BackupError> {
        let (name, in_memory_bytes) = (folders.place(new_name(kind)), MemoryBudget::current().pack_bytes());
        let key =
            ObjectKey::new(pack_key(&name)).map_err(|source| BackupError::Pack { pack: name, source })?;
        let sealer =
            StreamSealer::create(repository.keyring().pack_recipient(kind)).map_err(BackupError::Crypto)?;
        let draft = ObjectDraft::begin(repository.client(), key, capacity_for(in_memory_bytes));
        let target_bytes = if draft.is_in_memory() { in_memory_bytes } else { limits::PACK_TARGET_BYTES };
        let shared = Arc::new(SharedPack { name, draft, description: OnceLock::new() });
        Ok(Self { layout: PackLayout::new(kind), sealer, target_bytes, shared })
    }

    pub(crate) fn push<'a>(&mut self, frame: BlockFrame<'a>) -> PackPart<'a> {
        self.layout.push(frame.byte_len(), frame.rows);
        PackPart { batch: self.sealer.push(&frame.parts), shared: Arc::clone(&self.shared) }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.layout.is_full(self.target_bytes)
    }

    pub(crate) fn frame_bytes(&self) -> usize {
        self.layout.frame_bytes()
    }

    /// Closes the pack; the given empty buffer receives its directory and padding.
    pub(crate) fn close(self, trailer: &mut Vec<u8>) -> PackPart<'_> {
        let frame_bytes = self.frame_bytes();
        let directory = self.layout.finish(trailer);
        let sealed_len = sealed_len(frame_bytes + trailer.len()) as u64;
        let row = PackRow { name: self.shared.name, kind: directory.kind, sealed_len };
        self.shared.description.get_or_init(|| (row, directory));
        PackPart { batch: self.sealer.finish(trailer), shared: self.shared }
    }
}

impl PackPart<'_> {
    /// Encrypts the part in `buffer`, and writes it. Returns the pack if this was its last part.
    pub(crate) fn write(self, buffer: &mut Vec<u8>) -> Result<Option<FinishedPack>, BackupError> {
        let Self { batch, shared } = self;
        let written = batch.write(buffer, |offset, bytes| shared.draft.write_at(offset, bytes));
        written.map_err(|source| BackupError::Pack { pack: shared.name, source })?;
        let Some(SharedPack { draft, description, .. }) = Arc::into_inner(shared) else { return Ok(None) };
        Ok(description.into_inner().map(|(row, directory)| FinishedPack { draft, row, directory }))
    }
}
