//! Every limit of format version 1; each is checked before memory is allocated.
//!
//! Limits come in pairs: what a writer aims for, and what a reader accepts. A reader's limit is part of the
//! format (docs/FORMAT.md); a writer's target may change with any release.

/// Target stored size of a block, and the minimum target for its plaintext. benches/README.md has the figures.
pub(crate) const BLOCK_TARGET_BYTES: usize = 1 << 20;
/// Target plaintext size of a block whose data compresses to a quarter or less.
pub(crate) const BLOCK_TARGET_MAX_BYTES: usize = 4 << 20;
/// Maximum plaintext size of a block, with room for a nearly full block plus the largest chunk.
pub(crate) const BLOCK_MAX_BYTES: usize = 16 << 20;
/// The largest chunk a reader accepts.
pub(crate) const CHUNK_MAX_BYTES: usize = 8 << 20;
/// Target size of a pack, before padding, if memory allows.
pub(crate) const PACK_TARGET_BYTES: usize = 32 << 20;
/// The largest pack a reader accepts.
pub(crate) const PACK_MAX_BYTES: u64 = 1 << 30;
/// The size of a disk sector, the smallest unit that can become unreadable.
pub(crate) const SECTOR_BYTES: usize = 4096;
pub(crate) const PACK_MAX_BLOCKS: usize = 1 << 20;
pub(crate) const PACK_MAX_CHUNKS: usize = 1 << 24;
/// The hexadecimal digit that starts the name of every tree pack, and of no data pack. It lets a store keep
/// tree packs immediately readable while moving data packs to an archive class.
pub const META_PACK_DIGIT: char = '0';
/// The folders that new packs of trees and of contents go into, on a store where few are cheaper (`pack::folders`).
pub(crate) const FEW_FOLDERS_META: u8 = 0x00;
pub(crate) const FEW_DATA_FOLDERS: std::ops::Range<u8> = 0x10..0x20;

pub(crate) const PACK_DIRECTORY_MAX_BYTES: usize = 640 << 20;

/// Chunks after which a writer publishes a segment, if memory allows.
pub(crate) const SEGMENT_TARGET_CHUNKS: usize = 1 << 18;
/// Largest segment object a reader accepts.
pub(crate) const SEGMENT_MAX_BYTES: u64 = 1 << 30;

/// Largest `config` object.
pub(crate) const CONFIG_MAX_BYTES: u64 = 1 << 20;
pub const SLOT_MAX_BYTES: u64 = 1 << 20;
pub(crate) const SLOTS_MAX: usize = 4096;
pub const SNAPSHOT_MAX_BYTES: u64 = 64 << 20;
/// Largest session, `gc/state` or evidence record.
pub const RECORD_MAX_BYTES: u64 = 64 << 20;

/// Longest name of a directory entry, in bytes (Linux's NAME_MAX is 255; other systems count differently).
pub const NAME_MAX_BYTES: usize = 1024;
pub(crate) const LINK_TARGET_MAX_BYTES: usize = 64 << 10;
/// Deepest tree below a snapshot's root.
pub(crate) const TREE_DEPTH_MAX: usize = 4096;
/// Longest line of a tree: one entry with its extended attributes and chunk list.
pub(crate) const TREE_LINE_MAX_BYTES: usize = 64 << 20;
/// Largest tree (one directory).
pub(crate) const TREE_MAX_BYTES: u64 = 16 << 30;
/// Maximum omitted names listed in a tree. Beyond this, any name not in the tree counts as omitted.
pub(crate) const OMITTED_NAMES_MAX: usize = 1 << 14;
/// Maximum chunk ids inline in an entry; longer lists are stored separately.
pub(crate) const INLINE_CHUNKS_MAX: usize = 1024;
/// Maximum holes per entry; any further holes are stored as zeros.
pub(crate) const HOLES_MAX: usize = 1 << 16;
/// Shortest hole worth keeping, in bytes.
pub(crate) const HOLE_MIN_BYTES: u64 = 4096;

/// Base-2 logarithm of the largest zstd window a reader accepts (128 MiB, zstd's own default bound).
pub(crate) const ZSTD_WINDOW_LOG_MAX: u32 = 27;

/// Longest host name used in object keys.
pub const HOST_NAME_MAX_BYTES: usize = 255;

/// Largest `system.json` that is read.
pub const SYSTEM_STATE_MAX_BYTES: u64 = 256 << 20;
/// Maximum size of one `system.json` section as compact JSON. Keeps the file within the read limit.
pub const SYSTEM_SECTION_MAX_BYTES: u64 = 8 << 20;

/// Longest line of a run's journal: one event with a program's output.
pub(crate) const JOURNAL_LINE_MAX_BYTES: usize = 4 << 20;
pub(crate) const JOURNAL_MAX_BYTES: u64 = 1 << 30;

/// Maximum number of block devices, and of mounts, in a captured state.
pub const SYSTEM_DEVICES_MAX: usize = 4096;
/// Maximum bytes that a capture reads from one program's output.
pub const SYSTEM_OUTPUT_MAX_BYTES: usize = 16 << 20;
/// Maximum bytes that a capture reads from one file.
pub const SYSTEM_FILE_MAX_BYTES: usize = 4 << 20;
/// Maximum names that a capture reads from one directory.
pub const SYSTEM_NAMES_MAX: usize = 1 << 16;
/// Maximum number of files and outputs that one collector keeps.
pub const SYSTEM_KEPT_MAX: usize = 4096;
/// Maximum total bytes of files and outputs that one collector keeps.
pub const SYSTEM_KEPT_MAX_BYTES: usize = 256 << 20;
/// Maximum size of a stored LUKS header. LUKS 2 uses 16 MiB by default, and at most two 4 MiB metadata copies
/// plus 128 MiB of key slots.
pub const LUKS_HEADER_MAX_BYTES: usize = 136 << 20;
pub const SYSTEM_WARNINGS_MAX: usize = 100;

/// Highest base-2 logarithm of scrypt's N that is accepted (4 GiB, as in stock age): headers are untrusted.
pub(crate) const WORK_FACTOR_MAX: u8 = 22;
