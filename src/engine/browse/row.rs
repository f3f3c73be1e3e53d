//! One entry in the output of `ls` and `find`, as text or as one JSON object per line.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD as BASE64;
use serde::Serialize;

use crate::base::time::Timestamp;
use crate::repo::tree::{EntryKind, TreeEntry};

const ROW_SCHEMA: &str = "lifeboat.entry/1";

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EntryRow {
    pub schema: &'static str,
    /// The snapshot's id, if the output can cover several snapshots.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub snapshot: Option<String>,
    /// The path from the root, for display: invalid UTF-8 is replaced.
    pub path: String,
    /// The path in base64, only if it is not valid UTF-8.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path_base64: Option<String>,
    #[serde(rename = "type")]
    pub kind: EntryKind,
    pub mode: u32,
    pub uid: u32,
    pub gid: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// Length in bytes, including holes.
    pub size: u64,
    /// When the contents last changed: seconds and nanoseconds since 1970.
    pub mtime: Timestamp,
    /// Target of a symbolic link, for display: invalid UTF-8 is replaced.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub device: Option<(u32, u32)>,
    /// The reason, if the contents are incomplete.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fault: Option<String>,
}

impl EntryRow {
    pub(crate) fn new(snapshot: Option<String>, path: &[u8], entry: &TreeEntry) -> Self {
        let (text, path_base64) = encode_path(path);
        Self {
            schema: ROW_SCHEMA,
            snapshot,
            path: text,
            path_base64,
            kind: entry.kind,
            mode: entry.mode,
            uid: entry.uid,
            gid: entry.gid,
            user: entry.user.clone(),
            group: entry.group.clone(),
            size: entry.size,
            mtime: entry.mtime,
            target: entry.target.as_ref().map(|target| String::from_utf8_lossy(target).into_owned()),
            device: entry.device,
            fault: entry.fault.clone(),
        }
    }
}

/// A path as text, and also in base64 if it is not valid UTF-8.
pub fn encode_path(path: &[u8]) -> (String, Option<String>) {
    match std::str::from_utf8(path) {
        Ok(text) => (text.to_owned(), None),
        Err(_) => (String::from_utf8_lossy(path).into_owned(), Some(BASE64.encode(path))),
    }
}

/// The path that [`encode_path`] was given.
pub fn decode_path(text: &str, base64: Option<&str>) -> Vec<u8> {
    base64.and_then(|exact| BASE64.decode(exact).ok()).unwrap_or_else(|| text.into())
}

pub fn kind_name(kind: EntryKind) -> &'static str {
    match kind {
        EntryKind::File => "file",
        EntryKind::Dir => "directory",
        EntryKind::Symlink => "symbolic link",
        EntryKind::Fifo => "named pipe",
        EntryKind::Socket => "socket",
        EntryKind::CharDev => "character device",
        EntryKind::BlockDev => "block device",
    }
}
