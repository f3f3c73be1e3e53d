//! The reconstructed parts of an object, overlaid on the stored bytes during reads.
//!
//! A reader keeps only these parts in memory, and does not ask a failing disk for them again.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;

/// Parts that do not overlap, by their offsets.
#[derive(Clone, Debug, Default)]
pub(crate) struct RepairPatch(BTreeMap<u64, Bytes>);

impl RepairPatch {
    /// Replaces all of an object, which is not empty.
    pub(crate) fn replace_all(object: Bytes) -> Self {
        Self([(0, object)].into())
    }

    pub(super) fn insert(&mut self, offset: u64, part: Bytes) {
        self.0.insert(offset, part);
    }

    pub(crate) fn size_bytes(&self) -> usize {
        self.0.values().map(Bytes::len).sum()
    }

    /// The bytes of `range`. `read` fills a buffer from an offset in the stored object.
    pub(crate) fn read<E>(
        &self,
        range: Range<u64>,
        mut read: impl FnMut(u64, &mut [u8]) -> Result<(), E>,
    ) -> Result<Bytes, E> {
        let mut bytes = vec![0; range.end.saturating_sub(range.start) as usize];
        let mut position = range.start;
        while position < range.end {
            let rest = &mut bytes[(position - range.start) as usize..];
            let preceding_part = self.0.range(..=position).next_back();
            let part = preceding_part
                .and_then(|(offset, part)| part.get((position - offset) as usize..))
                .unwrap_or_default();
            if part.is_empty() {
                let end = self.0.range(position..range.end).next().map_or(range.end, |(offset, _)| *offset);
                read(position, &mut rest[..(end - position) as usize])?;
                position = end;
            } else {
                let len = part.len().min(rest.len());
                rest[..len].copy_from_slice(&part[..len]);
                position += len as u64;
            }
        }
        Ok(bytes.into())
    }
}

/// Reads from an `object` in memory, with zeros beyond its end.
pub(crate) fn slice_reader<E>(object: &[u8]) -> impl Fn(u64, &mut [u8]) -> Result<(), E> {
    move |offset, buffer| {
        let rest = object.get(offset as usize..).unwrap_or_default();
        let (data, padding) = buffer.split_at_mut(rest.len().min(buffer.len()));
        data.copy_from_slice(&rest[..data.len()]);
        padding.fill(0);
        Ok(())
    }
}
