//! Newtypes for ids and names, so that they cannot be confused.
//!
//! Chunk ids are keyed hashes; every other name is random, is used once, and reveals nothing.

use serde::{Deserialize, Serialize};

use crate::base::hex;

/// Implements formatting, parsing and serde of a fixed-size id as lower-case hexadecimal.
macro_rules! hex_id {
    ($name:ident, $bytes:literal, $error:literal) => {
        impl $name {
            pub const LEN: usize = $bytes;

            /// Parses hexadecimal digits; `None` if `text` is not a valid id.
            pub fn parse(text: &str) -> Option<Self> {
                crate::base::hex::decode(text).map(Self)
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(&crate::base::hex::encode(&self.0))
            }
        }

        impl std::fmt::Debug for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(f, "{}({})", stringify!($name), self)
            }
        }

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(&crate::base::hex::encode(&self.0))
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let text: std::borrow::Cow<'_, str> = serde::Deserialize::deserialize(deserializer)?;
                Self::parse(&text).ok_or_else(|| serde::de::Error::custom($error))
            }
        }
    };
}
pub(crate) use hex_id;

/// Keyed BLAKE3 of a chunk's plaintext (32 bytes).
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ChunkId(pub [u8; 32]);
hex_id!(ChunkId, 32, "not a chunk id (64 hexadecimal digits)");

/// The random name of a pack (16 bytes).
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct PackName(pub [u8; 16]);
hex_id!(PackName, 16, "not a pack name (32 hexadecimal digits)");

/// The random name of an index segment (16 bytes).
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct SegmentName(pub [u8; 16]);
hex_id!(SegmentName, 16, "not a segment name (32 hexadecimal digits)");

/// The random name of a session, and of the snapshot it commits (16 bytes).
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct SnapshotId(pub [u8; 16]);
hex_id!(SnapshotId, 16, "not a snapshot id (32 hexadecimal digits)");

/// BLAKE3 of an object's stored bytes (32 bytes), used to link snapshots into a chain.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ObjectHash(pub [u8; 32]);
hex_id!(ObjectHash, 32, "not an object hash (64 hexadecimal digits)");

impl SnapshotId {
    /// The first eight digits, which is the form that users see and type.
    pub fn short(&self) -> String {
        hex::encode(&self.0[..4])
    }
}

/// The kind of a chunk, which decides for which recipient its pack is encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ChunkKind {
    /// Contents of files: encrypted for the data recipient.
    Data,
    /// Trees and chunk lists: encrypted for the meta recipient.
    Meta,
}

impl ChunkKind {
    /// The kind's number in packs' directories and segments.
    pub(crate) fn number(self) -> u8 {
        match self {
            ChunkKind::Data => 0,
            ChunkKind::Meta => 1,
        }
    }

    pub fn from_number(number: u8) -> Option<Self> {
        match number {
            0 => Some(ChunkKind::Data),
            1 => Some(ChunkKind::Meta),
            _ => None,
        }
    }
}
