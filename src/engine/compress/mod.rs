//! Compresses blocks to zstd frames, and decompresses them (RFC 8878).
//!
//! Contexts are kept and reused, because creating one costs more than compressing a small block. A few
//! small samples detect incompressible data, which is then stored in `raw` blocks; that costs next to nothing
//! and is still a standard frame.
//!
//! The search for matches is skipped where it gains nothing, as with hexadecimal or base64 text. If a block
//! compressed no better than entropy coding alone would, the next block is sampled to decide whether to
//! search it. Every eighth block is searched regardless, because samples do not reveal long-range repeats.
//! Levels above the default always search.

pub(crate) mod raw;

use std::io;

use zstd::bulk;
use zstd::zstd_safe::{self, CParameter, DParameter};

use crate::base::budget::MemoryBudget;
use crate::base::limits;
use crate::sys::process;

/// The default compression level; similar to that of comparable programs.
pub(crate) const DEFAULT_LEVEL: i32 = 3;
/// Level for blocks with several versions of the same data. It resumes a long match after each change, and takes little
/// time because most of such a block is repeats.
const VERSIONS_LEVEL: i32 = 6;
/// From this level on, zstd's tables take 10 to 80 MB.
const LARGE_TABLES_LEVEL: i32 = 9;
/// Smaller tables (6 MiB) for those levels, used when memory is short.
const CAPPED_TABLES: [CParameter; 2] = [CParameter::HashLog(19), CParameter::ChainLog(20)];
/// A window that covers the largest block that is written. It costs no extra memory, because the whole block is already
/// in memory.
const WINDOW_LOG: u32 = 23;
/// At the default level: tables of 320 KiB instead of 768 KiB, which stay in the processor's cache.
const SMALL_TABLES: [CParameter; 2] = [CParameter::HashLog(16), CParameter::ChainLog(14)];
/// Bytes of one sample of the incompressibility test.
const SAMPLE_BYTES: usize = 4 << 10;
/// Number of evenly spaced samples. Blocks under twice their total size are not sampled.
const SAMPLE_COUNT: usize = 6;
/// A block is stored raw if its samples compress to at least this many 256ths of their size.
const INCOMPRESSIBLE_RATIO: usize = 252;

/// A frame that cannot be created or read.
#[derive(Debug, thiserror::Error)]
pub enum CompressError {
    #[error("zstd compression failed")]
    Compress(#[source] io::Error),
    /// The frame is damaged, or requires a larger window than is allowed.
    #[error("a zstd frame is damaged or out of bounds")]
    Decompress(#[source] io::Error),
    /// The decompressed length differs from the length in the pack's directory.
    #[error("a zstd frame contains {actual} bytes, expected {expected}")]
    Length {
        /// Length according to the pack's directory.
        expected: usize,
        /// Length after decompression.
        actual: usize,
    },
    /// A new frame does not decompress to its input.
    #[error(
        "data has changed in this machine's memory, and was not stored; test its memory and processor, for \
         example with memtest86+"
    )]
    RoundTripMismatch,
    /// A limit of the format is exceeded.
    #[error("a zstd frame of {bytes} bytes exceeds the block size limit")]
    TooLarge {
        /// Bytes that were requested.
        bytes: usize,
    },
}

/// Level for data in which searching for matches gains nothing, such as hexadecimal digits or base64: its
/// entropy coding is as good as that of higher levels, whose longer search only costs time.
const NO_MATCHES_LEVEL: i32 = 1;
/// The search counts as useless if the frame is at least this percentage of the entropy-coded size.
const NO_MATCHES_PERCENT: f64 = 94.0;
/// Maximum consecutive blocks without a search. The next is searched, to catch long-range repeats.
const SKIPPED_SEARCHES_MAX: u32 = 7;

/// Compresses blocks; each thread has its own.
pub struct Compressor {
    context: bulk::Compressor<'static>,
    no_matches_context: bulk::Compressor<'static>,
    sample: Vec<u8>,
    scratch: Vec<u8>,
    takes_samples: bool,
    may_skip_search: bool,
    /// Searching gained nothing in the last block, so test samples before searching the next.
    last_search_useless: bool,
    /// Blocks in a row that were compressed without a search.
    skipped_searches: u32,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum BlockStrategy {
    /// Use the requested level. Holds the estimated entropy-coded size, if known.
    Level(Option<f64>),
    /// Use [`NO_MATCHES_LEVEL`].
    NoMatches,
    /// Store in raw blocks.
    Store,
}

impl Compressor {
    /// Creates a compressor for the zstd `level`; 0 selects the default.
    pub fn new(level: i32) -> Result<Self, CompressError> {
        let level = if level == 0 { DEFAULT_LEVEL } else { level };
        // A higher level was requested deliberately, so it always searches.
        let may_skip_search = level <= DEFAULT_LEVEL;
        let new_context = |level| -> io::Result<_> {
            let mut context = bulk::Compressor::new(level)?;
            context.set_parameter(CParameter::ContentSizeFlag(true))?;
            context.set_parameter(CParameter::WindowLog(WINDOW_LOG))?;
            Ok(context)
        };
        let new_search_context = || {
            let mut context = new_context(level)?;
            if level == DEFAULT_LEVEL {
                SMALL_TABLES.into_iter().try_for_each(|parameter| context.set_parameter(parameter))?;
            }
            if level >= LARGE_TABLES_LEVEL
                && !MemoryBudget::current().has_room_for_large_tables(process::cpu_count())
            {
                CAPPED_TABLES.into_iter().try_for_each(|parameter| context.set_parameter(parameter))?;
            }
            Ok(context)
        };
        Ok(Self {
            takes_samples: true,
            context: new_search_context().map_err(CompressError::Compress)?,
            no_matches_context: new_context(NO_MATCHES_LEVEL.min(level)).map_err(CompressError::Compress)?,
            sample: Vec::new(),
            scratch: Vec::new(),
            may_skip_search,
            last_search_useless: false,
            skipped_searches: 0,
        })
    }

    /// A compressor for blocks whose repeats are too far apart for samples to show them.
    pub(crate) fn for_versions() -> Result<Self, CompressError> {
        Ok(Self { takes_samples: false, ..Self::new(VERSIONS_LEVEL)? })
    }

    /// Appends `block` to `out` as one frame; returns the bytes appended.
    pub fn compress(&mut self, block: &[u8], out: &mut Vec<u8>) -> Result<usize, CompressError> {
        let start = out.len();
        if !self.try_compress(block, out)? {
            raw::frame_parts(block, &mut self.scratch).iter().for_each(|part| out.extend_from_slice(part));
        }
        Ok(out.len() - start)
    }

    /// Like [`Self::compress`], but appends nothing and returns false if `block` looks incompressible.
    pub(crate) fn try_compress(&mut self, block: &[u8], out: &mut Vec<u8>) -> Result<bool, CompressError> {
        let (start, strategy) = (out.len(), self.choose_strategy(block)?);
        let context = match strategy {
            BlockStrategy::Level(_) => &mut self.context,
            BlockStrategy::NoMatches => &mut self.no_matches_context,
            BlockStrategy::Store => return Ok(false),
        };
        out.reserve(zstd_safe::compress_bound(block.len()));
        let mut cursor = io::Cursor::new(out);
        cursor.set_position(start as u64);
        let written = context.compress_to_buffer(block, &mut cursor).map_err(CompressError::Compress)?;
        match strategy {
            BlockStrategy::Level(Some(entropy)) => {
                // The estimate is meaningless at very low entropy, as with long runs of a few byte values.
                let is_significant = entropy * 16.0 >= block.len() as f64;
                self.last_search_useless =
                    is_significant && written as f64 * 100.0 >= entropy * NO_MATCHES_PERCENT;
                self.skipped_searches = 0;
            }
            BlockStrategy::NoMatches => self.skipped_searches += 1,
            _ => {}
        }
        Ok(true)
    }

    fn choose_strategy(&mut self, block: &[u8]) -> Result<BlockStrategy, CompressError> {
        if !self.takes_samples || block.len() < 2 * SAMPLE_COUNT * SAMPLE_BYTES {
            return Ok(BlockStrategy::Level(None));
        }
        let stride = (block.len() - SAMPLE_BYTES) / (SAMPLE_COUNT - 1);
        self.sample.clear();
        for index in 0..SAMPLE_COUNT {
            let offset = index * stride;
            self.sample.extend_from_slice(&block[offset..offset + SAMPLE_BYTES]);
        }
        let counts = byte_histogram(&self.sample);
        if !entropy_is_low(&counts, self.sample.len()) {
            // Evenly distributed bytes may still repeat, so compress the samples to find out.
            let written = compressed_len(&mut self.context, &self.sample, &mut self.scratch)?;
            let is_incompressible = written * 256 >= self.sample.len() * INCOMPRESSIBLE_RATIO;
            return Ok(if is_incompressible { BlockStrategy::Store } else { BlockStrategy::Level(None) });
        }
        if self.may_skip_search && self.last_search_useless && self.skipped_searches < SKIPPED_SEARCHES_MAX {
            let searched_len = compressed_len(&mut self.context, &self.sample, &mut self.scratch)?;
            let entropy_coded_len =
                compressed_len(&mut self.no_matches_context, &self.sample, &mut self.scratch)?;
            if entropy_coded_len <= searched_len {
                return Ok(BlockStrategy::NoMatches);
            }
        }
        let scale = block.len() as f64 / self.sample.len() as f64;
        Ok(BlockStrategy::Level(Some(entropy_bytes(&counts, self.sample.len()) * scale)))
    }
}

/// Whether `frame` is exactly one frame of reasonable size whose window covers all its `raw_len` bytes
/// (RFC 8878, `Single_Segment_Flag`). Stock `zstd` may refuse other frames that [`Decompressor`] accepts.
pub(crate) fn is_self_contained(frame: &[u8], raw_len: usize) -> bool {
    matches!(frame, [0x28, 0xb5, 0x2f, 0xfd, descriptor, ..] if descriptor & 0x20 != 0)
        && frame.len() <= zstd_safe::compress_bound(raw_len)
        && zstd_safe::find_frame_compressed_size(frame) == Ok(frame.len())
}

fn compressed_len(
    context: &mut bulk::Compressor<'static>,
    sample: &[u8],
    scratch: &mut Vec<u8>,
) -> Result<usize, CompressError> {
    scratch.resize(zstd_safe::compress_bound(sample.len()), 0);
    context.compress_to_buffer(sample, scratch).map_err(CompressError::Compress)
}

fn byte_histogram(sample: &[u8]) -> [u32; 256] {
    let mut counts = [0u32; 256];
    for byte in sample {
        counts[usize::from(*byte)] += 1;
    }
    counts
}

/// Whether entropy coding alone would compress the data (well below 8 bits per byte).
fn entropy_is_low(counts: &[u32; 256], len: usize) -> bool {
    // Sum of squared frequencies: 1/256 for an even distribution; collision entropy below 7.5 bits is low.
    let squares: u64 = counts.iter().map(|count| u64::from(*count) * u64::from(*count)).sum();
    let len = len as u64;
    squares * 181 > len * len
}

/// Bytes that an ideal coder without context would need (Shannon's entropy).
fn entropy_bytes(counts: &[u32; 256], len: usize) -> f64 {
    let bits = |count: u32| f64::from(count) * (len as f64 / f64::from(count)).log2();
    counts.iter().filter(|count| **count > 0).map(|count| bits(*count)).sum::<f64>() / 8.0
}

/// Decompresses frames; each thread has its own.
pub struct Decompressor(bulk::Decompressor<'static>);

impl Decompressor {
    /// A decompressor that refuses windows larger than the format allows.
    pub fn new() -> Result<Self, CompressError> {
        let mut context = bulk::Decompressor::new().map_err(CompressError::Decompress)?;
        context
            .set_parameter(DParameter::WindowLogMax(limits::ZSTD_WINDOW_LOG_MAX))
            .map_err(CompressError::Decompress)?;
        Ok(Self(context))
    }

    /// Decompresses the block in `frame`, which must have exactly `expected_len` bytes.
    pub(crate) fn decompress(&mut self, frame: &[u8], expected_len: usize) -> Result<Vec<u8>, CompressError> {
        let mut block = Vec::new();
        self.decompress_into(frame, expected_len, &mut block)?;
        Ok(block)
    }

    /// Decompresses a damaged frame as far as possible; the rest of the `expected_len` bytes are unspecified.
    pub(crate) fn decompress_damaged(
        &mut self,
        frame: &[u8],
        expected_len: usize,
    ) -> Result<Vec<u8>, CompressError> {
        let mut block = vec![0; check_size_limit(expected_len)?];
        // zstd has written what it decompressed before the error.
        let _ = self.0.decompress_to_buffer(frame, &mut block[..]);
        Ok(block)
    }

    /// Decompresses `frame` into `buffer`, and returns the part that it has filled.
    pub(crate) fn decompress_to_slice<'r>(
        &mut self,
        frame: &[u8],
        buffer: &'r mut [u8],
    ) -> Result<&'r [u8], CompressError> {
        let len = self.0.decompress_to_buffer(frame, buffer).map_err(CompressError::Decompress)?;
        Ok(&buffer[..len])
    }

    /// Like [`Decompressor::decompress`], into a buffer that is reused.
    pub(crate) fn decompress_into(
        &mut self,
        frame: &[u8],
        expected_len: usize,
        block: &mut Vec<u8>,
    ) -> Result<(), CompressError> {
        block.clear();
        block.reserve(check_size_limit(expected_len)?);
        let actual = self.0.decompress_to_buffer(frame, block).map_err(CompressError::Decompress)?;
        if actual != expected_len {
            return Err(CompressError::Length { expected: expected_len, actual });
        }
        Ok(())
    }
}

fn check_size_limit(bytes: usize) -> Result<usize, CompressError> {
    if bytes > limits::BLOCK_MAX_BYTES { Err(CompressError::TooLarge { bytes }) } else { Ok(bytes) }
}

/// Decompresses a whole zstd stream (all its frames) of at most `max_bytes` of plaintext.
pub(crate) fn decompress_stream(stream: &[u8], max_bytes: usize) -> Result<Vec<u8>, CompressError> {
    use std::io::Read as _;
    let mut decoder = zstd::stream::read::Decoder::new(stream).map_err(CompressError::Decompress)?;
    decoder.window_log_max(limits::ZSTD_WINDOW_LOG_MAX).map_err(CompressError::Decompress)?;
    let mut plain = Vec::new();
    decoder.take(max_bytes as u64 + 1).read_to_end(&mut plain).map_err(CompressError::Decompress)?;
    if plain.len() > max_bytes {
        return Err(CompressError::TooLarge { bytes: plain.len() });
    }
    Ok(plain)
}

/// Decompresses another program's output, with any window that `zstd --long` uses: up to 2 GiB of memory.
pub(crate) fn foreign_decoder(input: impl io::BufRead) -> io::Result<impl io::Read> {
    let mut decoder = zstd::stream::read::Decoder::with_buffer(input)?;
    decoder.window_log_max(31)?;
    Ok(decoder)
}

/// Compresses `plain` into one frame, with no size limit, and verifies it by decompressing. For records rather than
/// blocks.
pub fn compress_record(plain: &[u8], level: i32) -> Result<Vec<u8>, CompressError> {
    let frame = bulk::compress(plain, level).map_err(CompressError::Compress)?;
    if round_trips(&frame, plain).unwrap_or(false) {
        Ok(frame)
    } else {
        Err(CompressError::RoundTripMismatch)
    }
}

/// Whether `frame` decompresses to `plain`. Compares incrementally, because an index segment can be large.
fn round_trips(frame: &[u8], mut plain: &[u8]) -> io::Result<bool> {
    let (mut decoder, mut piece) = (zstd::stream::read::Decoder::with_buffer(frame)?, [0; 32 << 10]);
    loop {
        let len = io::Read::read(&mut decoder, &mut piece)?;
        match plain.strip_prefix(&piece[..len]) {
            Some(rest) if len > 0 => plain = rest,
            rest => return Ok(rest.is_some_and(<[u8]>::is_empty)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn noise(len: usize) -> Vec<u8> {
        let mut reader = blake3::Hasher::new().finalize_xof();
        let mut bytes = vec![0; len];
        reader.fill(&mut bytes);
        bytes
    }

    #[test]
    fn what_lies_before_damage_is_decompressed() {
        let text: Vec<u8> = (0..200_000).flat_map(|number: u32| format!("{number} ").into_bytes()).collect();
        let mut frame = Vec::new();
        Compressor::new(3).unwrap().compress(&text, &mut frame).unwrap();
        let middle = frame.len() / 2;
        frame[middle..middle + 8].fill(0xa5);
        let block = Decompressor::new().unwrap().decompress_damaged(&frame, text.len()).unwrap();
        let same = block.iter().zip(&text).take_while(|(one, two)| one == two).count();
        assert!(block.len() == text.len() && same > text.len() / 5, "{same} of {}", text.len());
    }

    #[test]
    fn blocks_of_every_sort_come_back() {
        let mut compressor = Compressor::new(3).unwrap();
        let mut decompressor = Decompressor::new().unwrap();
        for block in [vec![], b"x".to_vec(), vec![0; 1 << 20], noise(1 << 20), b"text ".repeat(40_000)] {
            let mut frame = b"before".to_vec();
            let written = compressor.compress(&block, &mut frame).unwrap();
            assert_eq!(frame.len(), 6 + written);
            assert_eq!(decompressor.decompress(&frame[6..], block.len()).unwrap(), block);
        }
    }

    #[test]
    fn noise_is_stored_and_hidden_repetition_is_not() {
        let mut compressor = Compressor::new(3).unwrap();
        let block = noise(1 << 20);
        assert_eq!(compressor.choose_strategy(&block).unwrap(), BlockStrategy::Store);
        let mut frame = Vec::new();
        let written = compressor.compress(&block, &mut frame).unwrap();
        assert!(written < block.len() + 256);
        for block in [b"some text ".repeat(100_000), noise(512).repeat(2048)] {
            assert!(matches!(compressor.choose_strategy(&block).unwrap(), BlockStrategy::Level(_)));
        }
    }

    #[test]
    fn where_matches_are_in_vain_the_search_for_them_is_given_up() {
        let mut compressor = Compressor::new(3).unwrap();
        let digits = crate::base::hex::encode(&noise(1 << 19)).into_bytes();
        let mut lengths = [0; 3];
        for length in &mut lengths {
            let mut frame = Vec::new();
            *length = compressor.compress(&digits, &mut frame).unwrap();
            let back = Decompressor::new().unwrap().decompress(&frame, digits.len()).unwrap();
            assert_eq!(back, digits);
        }
        assert_eq!(compressor.choose_strategy(&digits).unwrap(), BlockStrategy::NoMatches);
        assert!(lengths[1] < lengths[0] && lengths[2] == lengths[1], "{lengths:?}");
        // What comes after it is no longer for that.
        let words: Vec<String> = noise(6000).chunks(6).map(crate::base::hex::encode).collect();
        let text: Vec<String> = noise(60_000)
            .chunks(2)
            .map(|two| words[usize::from(u16::from_le_bytes([two[0], two[1]])) % 1000].clone())
            .collect();
        for text in [text.join(" "), (0..20_000u64).map(|n| format!("{{\"id\": {}}}\n", n * n)).collect()] {
            let alone = Compressor::new(3).unwrap().compress(text.as_bytes(), &mut Vec::new()).unwrap();
            assert!(compressor.compress(text.as_bytes(), &mut Vec::new()).unwrap() <= alone);
        }
    }

    #[test]
    fn what_repeats_far_away_is_found_again_after_a_while() {
        let digits = |len: usize| crate::base::hex::encode(&noise(len)).into_bytes();
        let far = digits(1 << 18).repeat(2);
        let alone = Compressor::new(3).unwrap().compress(&far, &mut Vec::new()).unwrap();
        let mut compressor = Compressor::new(3).unwrap();
        for _ in 0..3 {
            compressor.compress(&digits(1 << 19), &mut Vec::new()).unwrap();
        }
        let mut lengths = (0..20).map(|_| compressor.compress(&far, &mut Vec::new()).unwrap());
        assert!(lengths.by_ref().take(8).any(|len| len == alone));
        assert!(lengths.all(|len| len == alone), "and stays found");
        let mut most = Compressor::new(9).unwrap();
        for _ in 0..3 {
            assert!(matches!(most.choose_strategy(&digits(1 << 19)).unwrap(), BlockStrategy::Level(_)));
            most.compress(&digits(1 << 19), &mut Vec::new()).unwrap();
        }
        let mut zeros = Compressor::new(3).unwrap();
        zeros.compress(&vec![0; 1 << 20], &mut Vec::new()).unwrap();
        assert!(!zeros.last_search_useless, "zeros tell nothing");
    }

    #[test]
    fn damage_and_wrong_lengths_are_errors() {
        let mut compressor = Compressor::new(3).unwrap();
        let mut decompressor = Decompressor::new().unwrap();
        let mut frame = Vec::new();
        compressor.compress(&b"abc".repeat(1000), &mut frame).unwrap();
        assert!(decompressor.decompress(&frame, 2999).is_err());
        assert!(decompressor.decompress(&frame, 3001).is_err());
        assert!(decompressor.decompress(&frame[..frame.len() - 1], 3000).is_err());
        assert!(decompressor.decompress(&frame, limits::BLOCK_MAX_BYTES + 1).is_err());
        assert!(decompress_stream(&frame, 2999).is_err());
    }

    #[test]
    fn frames_with_a_huge_window_or_trailing_frames_are_not_self_contained() {
        let mut frame = Vec::new();
        Compressor::new(3).unwrap().compress(b"x", &mut frame).unwrap();
        assert!(super::is_self_contained(&frame, 1));
        frame.extend([0x50, 0x2a, 0x4d, 0x18, 0, 0, 0, 0]);
        let wide = [0x28, 0xb5, 0x2f, 0xfd, 0, 21 << 3, 9, 0, 0, b'x'];
        for hostile in [&frame[..], &wide] {
            assert_eq!(Decompressor::new().unwrap().decompress(hostile, 1).unwrap(), b"x");
            assert!(!super::is_self_contained(hostile, 1));
        }
    }
}
