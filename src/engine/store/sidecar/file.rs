//! The sidecar file format, specified in FORMAT.md §21.
//!
//! The hash of a shard is a CRC-64. It only has to detect accidental damage: whoever forges a sidecar can forge a
//! cryptographic hash in it too, and that would take several times as long as the parity itself.

use std::convert::Infallible;

use bytes::Bytes;
use crc_fast::crc64_nvme;

use crate::store::sidecar::layout::{CHECKSUM_BYTES, HEADER_BYTES, OBJECT_PREFIX_BYTES, ShardLayout};
use crate::store::sidecar::patch::{RepairPatch, slice_reader};
use crate::store::sidecar::reed_solomon;

const MAGIC: &[u8; 8] = b"LBSIDE\0\x01";
const CHECKSUMMED_BYTES: usize = HEADER_BYTES - CHECKSUM_BYTES;
/// Shards of a spare that are copied at once.
const COPY_BATCH_SHARDS: usize = 16;

fn checksum(bytes: &[u8]) -> [u8; CHECKSUM_BYTES] {
    crc64_nvme(bytes).to_le_bytes()
}

/// Writes a sidecar. `read` fills a buffer from an offset in the object; `write` takes each byte of the result once, in
/// any order.
pub(crate) fn write<E>(
    layout: ShardLayout,
    mut read: impl FnMut(u64, &mut [u8]) -> Result<(), E>,
    mut write: impl FnMut(u64, &[u8]) -> Result<(), E>,
) -> Result<(), E> {
    let (mut object_prefix, mut checksum_table, body) =
        ([0; OBJECT_PREFIX_BYTES], Vec::new(), layout.body_range());
    read(0, &mut object_prefix[..OBJECT_PREFIX_BYTES.min(layout.object_bytes as usize)])?;
    let mut fill = |first_shard: usize, shards: &mut [u8]| {
        read((first_shard * layout.shard_bytes) as u64, shards)?;
        checksum_table.extend(shards.chunks(layout.shard_bytes).flat_map(checksum));
        Ok(())
    };
    if layout.is_spare() {
        let mut shards = vec![0; layout.shard_range(0, COPY_BATCH_SHARDS).len()];
        for first_shard in (0..layout.object_shards()).step_by(COPY_BATCH_SHARDS) {
            let span = layout.shard_range(first_shard, COPY_BATCH_SHARDS);
            fill(first_shard, &mut shards[..span.len()])?;
            write((body.start + span.start) as u64, &shards[..span.len()])?;
        }
    } else {
        let parity = reed_solomon::encode(layout, fill)?;
        checksum_table.extend(parity.chunks(layout.shard_bytes).flat_map(checksum));
        write(body.start as u64, &parity)?;
    }
    let layout_fields =
        [layout.shard_bytes, layout.parity_shards].map(|number| (number as u32).to_le_bytes());
    let mut header =
        [MAGIC, &layout.object_bytes.to_le_bytes(), layout_fields.as_flattened(), &object_prefix].concat();
    header.extend(checksum(&[&header[..], &checksum_table].concat()));
    write(0, &[&header[..], &checksum_table].concat())?;
    write(body.end as u64, &[checksum_table, header].concat())
}

/// The sidecar of an `object` that is in memory.
pub fn encode(layout: ShardLayout, object: &[u8]) -> Bytes {
    let mut file = vec![0; layout.file_bytes() as usize];
    let Ok(()) = write::<Infallible>(layout, slice_reader(object), |offset, bytes| {
        file[offset as usize..][..bytes.len()].copy_from_slice(bytes);
        Ok(())
    });
    file.into()
}

/// A sidecar of which at least one header is intact.
#[derive(Clone, Debug)]
pub struct Sidecar {
    pub layout: ShardLayout,
    header: Bytes,
    checksum_table: Bytes,
    bytes: Bytes,
}

impl Sidecar {
    pub fn parse(bytes: &Bytes) -> Option<Self> {
        Self::parse_with_header(bytes, true).or_else(|| Self::parse_with_header(bytes, false))
    }

    fn parse_with_header(bytes: &Bytes, use_leading_header: bool) -> Option<Self> {
        let trailer_offset = bytes.len().checked_sub(HEADER_BYTES)?;
        let header =
            if use_leading_header { bytes.slice(..HEADER_BYTES) } else { bytes.slice(trailer_offset..) };
        let (object_bytes, layout_fields) = header.strip_prefix(MAGIC)?.split_first_chunk()?;
        let field = |at: usize| u32::from_le_bytes(layout_fields.as_chunks().0[at]) as usize;
        let object_bytes = u64::from_le_bytes(*object_bytes);
        let layout =
            ShardLayout { object_bytes, shard_bytes: field(0), parity_shards: field(1) }.checked()?;
        let trailing_table_offset = trailer_offset.checked_sub(layout.table_bytes())?;
        let checksum_table = bytes.slice(if use_leading_header {
            HEADER_BYTES..layout.body_range().start
        } else {
            trailing_table_offset..trailer_offset
        });
        let is_intact = checksum(&[&header[..CHECKSUMMED_BYTES], &checksum_table].concat())
            == header[CHECKSUMMED_BYTES..];
        is_intact.then(|| Self { layout, header, checksum_table, bytes: bytes.clone() })
    }

    /// Whether `shard` has the checksum of the shard `number`. Parity shards are numbered after the object's shards.
    fn matches_checksum(&self, number: usize, shard: &[u8]) -> bool {
        self.checksum_table.as_chunks().0.get(number) == Some(&checksum(shard))
    }

    /// The intact shards of the copy or of the parity, with their numbers.
    fn intact_shards(&self) -> Vec<(usize, &[u8])> {
        let (layout, body) = (self.layout, self.layout.body_range());
        let first = if layout.is_spare() { 0 } else { layout.object_shards() };
        let stored = self.bytes[body.start..body.end.min(self.bytes.len())].chunks(layout.shard_bytes);
        let is_intact = |(number, shard): &(usize, &[u8])| {
            shard.len() == layout.shard_range(*number, 1).len()
                && self.matches_checksum(first + number, shard)
        };
        stored.enumerate().filter(is_intact).collect()
    }

    /// Whether the file agrees with its own checksums. Does not read the object.
    pub fn is_intact(&self) -> bool {
        self.bytes.len() as u64 == self.layout.file_bytes()
            && self.bytes.starts_with(&[&self.header[..], &self.checksum_table].concat())
            && self.bytes.ends_with(&[&self.checksum_table[..], &self.header].concat())
            && self.intact_shards().len() == self.layout.body_range().len().div_ceil(self.layout.shard_bytes)
    }

    /// Whether the file is exactly the sidecar of `object`.
    pub fn matches_object(&self, object: &[u8]) -> bool {
        let compare = |offset: u64, bytes: &[u8]| {
            if self.bytes[offset as usize..].starts_with(bytes) { Ok(()) } else { Err(()) }
        };
        (object.len() as u64, self.bytes.len() as u64) == (self.layout.object_bytes, self.layout.file_bytes())
            && write(self.layout, slice_reader(object), compare).is_ok()
    }

    /// Computes replacements for the damaged parts of the object. `read` fills a buffer from an offset in the object,
    /// with any bytes where that cannot be read.
    pub(crate) fn compute_patch<E>(
        &self,
        mut read: impl FnMut(u64, &mut [u8]) -> Result<(), E>,
    ) -> Result<RepairPatch, E> {
        let (layout, shards, mut patch) = (self.layout, self.intact_shards(), RepairPatch::default());
        patch.insert(
            0,
            Bytes::copy_from_slice(&self.header[CHECKSUMMED_BYTES - OBJECT_PREFIX_BYTES..CHECKSUMMED_BYTES]),
        );
        if layout.is_spare() {
            for (number, shard) in shards {
                patch.insert(layout.shard_range(number, 1).start as u64, self.bytes.slice_ref(shard));
            }
            return Ok(patch);
        }
        let mut lost_shards = Vec::new();
        let partial_parity = reed_solomon::encode(layout, |first, group| {
            read((first * layout.shard_bytes) as u64, group).map_err(Some)?;
            for (number, shard) in (first..).zip(group.chunks_mut(layout.shard_bytes)) {
                if !self.matches_checksum(number, shard) {
                    shard.fill(0);
                    lost_shards.push(number);
                }
            }
            // Stop reading a failing disk once too many shards are lost to reconstruct.
            if lost_shards.len() > shards.len() { Err(None) } else { Ok(()) }
        });
        let recovered = match partial_parity {
            Ok(rest) => reed_solomon::decode(layout, &lost_shards, &shards, &rest),
            Err(None) => None,
            Err(Some(error)) => return Err(error),
        };
        for (number, shard) in lost_shards.into_iter().zip(recovered.into_iter().flatten()) {
            patch.insert(layout.shard_range(number, 1).start as u64, shard.into());
        }
        Ok(patch)
    }

    /// Reconstructs the original object from its `damaged` bytes; `None` if too much is lost.
    pub fn reconstruct(&self, damaged: &[u8]) -> Option<Bytes> {
        // This also bounds the memory that a forged header can ask for.
        if self.layout.object_bytes > (damaged.len() + self.bytes.len()) as u64 {
            return None;
        }
        let Ok(patch) = self.compute_patch::<Infallible>(slice_reader(damaged));
        let Ok(object) = patch.read::<Infallible>(0..self.layout.object_bytes, slice_reader(damaged));
        let mut shards = object.chunks(self.layout.shard_bytes).enumerate();
        shards.all(|(number, shard)| self.matches_checksum(number, shard)).then_some(object)
    }
}
