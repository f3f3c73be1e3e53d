//! Frames of raw blocks (RFC 8878), for incompressible data. A frame borrows the data instead of copying it.

const MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];
/// A single segment, whose length takes four bytes.
const DESCRIPTOR: u8 = 0b1010_0000;
const FRAME_HEADER_BYTES: usize = 9;
const BLOCK_HEADER_BYTES: usize = 3;
const BLOCK_MAX_BYTES: usize = 128 << 10;

/// The parts of the frame that holds `plain`, which is not empty. Its headers are written to `headers`.
pub(crate) fn frame_parts<'a>(plain: &'a [u8], headers: &'a mut Vec<u8>) -> Vec<&'a [u8]> {
    let blocks = plain.chunks(BLOCK_MAX_BYTES);
    headers.clear();
    headers.extend(MAGIC.into_iter().chain([DESCRIPTOR]).chain((plain.len() as u32).to_le_bytes()));
    for (number, block) in blocks.clone().enumerate() {
        let header = (block.len() as u32) << 3 | u32::from(number + 1 == blocks.len());
        headers.extend_from_slice(&header.to_le_bytes()[..BLOCK_HEADER_BYTES]);
    }
    let (frame_header, block_headers) = headers.split_at(FRAME_HEADER_BYTES);
    let blocks =
        block_headers.chunks(BLOCK_HEADER_BYTES).zip(blocks).flat_map(|(header, block)| [header, block]);
    std::iter::once(frame_header).chain(blocks).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compress::is_self_contained;

    #[test]
    fn zstd_reads_a_frame_of_any_length() {
        for len in
            [1, 255, 65_792, BLOCK_MAX_BYTES - 1, BLOCK_MAX_BYTES, BLOCK_MAX_BYTES + 1, 33 * BLOCK_MAX_BYTES]
        {
            let plain: Vec<u8> = (0..len).map(|at| (at % 251) as u8).collect();
            let frame = frame_parts(&plain, &mut Vec::new()).concat();
            assert!(zstd::stream::decode_all(&frame[..]).unwrap() == plain, "{len}");
            assert!(is_self_contained(&frame, len), "{len}");
        }
    }
}
