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

/// The size of the first packs in a bucket, and how much it grows with each pack of the repository.
const BUCKET_PACK_MIN_BYTES: usize = 4 << 20;
const BUCKET_PACK_GROWTH_BYTES: usize = 4 << 10;

/// The target size of a pack that is assembled in memory, in a repository of `pack_count` packs.
///
/// Small packs let many uploads share little memory, and the last one ends soon. But every pack costs requests for as
/// long as it is stored. So they are small only in a bucket, where a request is cheap, and only while they are few.
pub(crate) fn in_memory_target_bytes(is_bucket: bool, pack_count: usize) -> usize {
    let grown_bytes = pack_count.saturating_mul(BUCKET_PACK_GROWTH_BYTES).max(BUCKET_PACK_MIN_BYTES);
    MemoryBudget::current().pack_bytes().min(if is_bucket { grown_bytes } else { usize::MAX })
}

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
        in_memory_bytes: usize,
    ) -> Result<Self, BackupError> {
        let name = folders.place(new_name(kind));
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_packs_add_only_a_few_thousand_objects_to_a_bucket() {
        let (mut count, mut bytes) = (0, 0);
        while in_memory_target_bytes(true, count) < in_memory_target_bytes(false, count) {
            (count, bytes) = (count + 1, bytes + in_memory_target_bytes(true, count));
        }
        assert_eq!(in_memory_target_bytes(true, usize::MAX), limits::PACK_TARGET_BYTES);
        assert!(
            (1..5000).contains(&(count - bytes / limits::PACK_TARGET_BYTES)),
            "{count} packs, {bytes} bytes"
        );
    }
}
