//! Reed-Solomon coding that needs memory for the parity, but not for the object.
//!
//! The library's own encoder wants all shards at once, which for three packs of 32 MiB is more than a small
//! machine has. The code is linear, so its transforms can take one group of shards after another instead.

use reed_solomon_simd::engine::DefaultEngine;
use reed_solomon_simd::rate::{HighRateDecoder, RateDecoder as _};

use crate::base::buffer_pool;
use crate::base::limits::SECTOR_BYTES;
use crate::store::sidecar::layout::ShardLayout;
use crate::store::sidecar::transform;

/// Computes the concatenated parity shards. `fill` receives a shard number and a buffer to fill with the object's bytes
/// from that shard on.
pub(crate) fn encode<E>(
    layout: ShardLayout,
    mut fill: impl FnMut(usize, &mut [u8]) -> Result<(), E>,
) -> Result<Vec<u8>, E> {
    let group_shards = layout.parity_shards.next_power_of_two();
    let group_bytes = group_shards * layout.shard_bytes;
    let mut memory = Vec::new();
    let start = buffer_pool::align(&mut memory, 2 * group_bytes);
    memory.resize(start + 2 * group_bytes, 0);
    let (accumulator, work) = memory[start..].split_at_mut(group_bytes);
    let accumulator = accumulator.as_chunks_mut().0;
    for first_shard in (0..layout.object_shards()).step_by(group_shards) {
        let (contents, padding) = work.split_at_mut(layout.shard_range(first_shard, group_shards).len());
        fill(first_shard, contents)?;
        padding.fill(0);
        transform::add_inverse(accumulator, work.as_chunks_mut().0, group_shards, first_shard + group_shards);
    }
    transform::forward(accumulator, group_shards);
    memory.truncate(start + layout.body_range().len());
    memory.drain(..start);
    Ok(memory)
}

/// Reconstructs the shards `lost_shards`, which are in ascending order; `None` if there are too many. `parity` has the intact
/// parity shards with their numbers, and `partial_parity` is what [`encode`] gives with zeros in place of the lost shards.
pub(crate) fn decode(
    layout: ShardLayout,
    lost_shards: &[usize],
    parity: &[(usize, &[u8])],
    partial_parity: &[u8],
) -> Option<Vec<Vec<u8>>> {
    let (shard_count, engine) = (layout.object_shards(), DefaultEngine::new());
    let mut decoder =
        HighRateDecoder::new(shard_count, layout.parity_shards, SECTOR_BYTES, engine, None).ok()?;
    let mut recovered = vec![Vec::new(); lost_shards.len()];
    // The difference of the two parities is that of an object with zeros everywhere else.
    for column in (0..layout.shard_bytes).step_by(SECTOR_BYTES) {
        for number in (0..shard_count).filter(|number| lost_shards.binary_search(number).is_err()) {
            decoder.add_original_shard(number, [0; SECTOR_BYTES]).ok()?;
        }
        for (number, stored) in parity {
            let pairs = stored[column..][..SECTOR_BYTES]
                .iter()
                .zip(&partial_parity[number * layout.shard_bytes + column..]);
            let difference: Vec<u8> = pairs.map(|(one, other)| one ^ other).collect();
            decoder.add_recovery_shard(*number, difference).ok()?;
        }
        let decoded = decoder.decode().ok()?;
        for (number, shard) in lost_shards.iter().zip(&mut recovered) {
            shard.extend_from_slice(decoded.restored_original(*number)?);
        }
    }
    Some(recovered)
}
