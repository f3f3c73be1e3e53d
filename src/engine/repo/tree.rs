//! Trees: the entries of one directory as self-contained JSON lines, sorted by name.
//!
//! The format is JSON so that, as a last resort, a short Python script can read it. Names and link targets that are not
//! UTF-8 are stored in a second field as base64, so every byte survives. The change time (ctime) and inode number can
//! change while the file stays the same, which would defeat deduplication of trees, so only the host's files cache has
//! them.
//!
//! If a directory was not backed up completely, the first line of its tree lists what is missing, so that
//! `restore --delete` spares excluded entries and a restore can report unreadable ones.

mod decoder;
mod left_out;
pub(crate) mod links;
pub mod live_servers;
pub mod lookup;
pub mod sqlite;

use std::io::BufRead as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD as BASE64;
use serde::{Deserialize, Serialize};

use crate::base::ids::ChunkId;
use crate::base::limits;
use crate::base::time::Timestamp;
pub(crate) use crate::repo::tree::decoder::TreeDecoder;
pub use crate::repo::tree::left_out::OmittedEntries;
use crate::sys::meta::acl::AclNames;
use crate::sys::stat::{FileKind, Stat};

pub type EntryKind = FileKind;

/// The chunks of a file's contents or a directory's tree, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChunkList {
    /// The ids themselves, or, if `indirect`, meta chunks that contain the ids, 32 bytes each.
    pub ids: Vec<ChunkId>,
    /// True if `ids` are meta chunks whose joined contents are the real list.
    pub indirect: bool,
}

impl ChunkList {
    /// A 16-byte hash of the list and `path`. Pass an empty path to identify the list alone.
    pub(crate) fn key(&self, path: &[u8]) -> [u8; 16] {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&[u8::from(self.indirect)]).update(&(self.ids.len() as u64).to_le_bytes());
        for id in &self.ids {
            hasher.update(&id.0);
        }
        let mut key = [0; 16];
        key.copy_from_slice(&hasher.update(path).finalize().as_bytes()[..16]);
        key
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TreeEntry {
    /// The name's bytes: no `/`, no NUL, neither `.` nor `..`, 1 to `NAME_MAX_BYTES`.
    pub name: Vec<u8>,
    pub kind: EntryKind,
    /// Permission bits with setuid, setgid and sticky: `0..=0o7777`.
    pub mode: u32,
    pub uid: u32,
    pub gid: u32,
    /// The owner's name, if the source had one.
    pub user: Option<String>,
    /// The group's name, if the source had one.
    pub group: Option<String>,
    pub mtime: Timestamp,
    /// The access time, if the backup kept it.
    pub atime: Option<Timestamp>,
    /// Length of a regular file in bytes, including holes; 0 for everything else.
    pub size: u64,
    pub target: Option<Vec<u8>>,
    /// Major and minor number of a device node, or of the block device that a file was read from.
    pub device: Option<(u32, u32)>,
    /// The sector size of the block device that a file was read from, if the backup has recorded it.
    pub sector_bytes: Option<u32>,
    /// The hard link group: a file system number assigned by the snapshot, and the inode number. Entries of
    /// one snapshot with the same group and contents are hard links to one file.
    pub hardlink: Option<(u64, u64)>,
    /// Extended attributes, including ACLs and capabilities, sorted by name.
    pub xattrs: Vec<(Vec<u8>, Vec<u8>)>,
    /// Every account in the ACLs of `xattrs`; empty if the backup did not record them.
    pub acl_names: AclNames,
    /// Inode flags from `FS_IOC_GETFLAGS`, only those that can be restored; 0 if there are none.
    pub flags: u32,
    /// Holes as (offset, length) in bytes: ascending, disjoint, within `size`, and omitted from the chunks.
    pub holes: Vec<(u64, u64)>,
    /// The contents of a regular file without its holes, or the tree of a directory.
    pub chunks: ChunkList,
    /// Why the contents are incomplete ("changed while read"), if they are.
    pub fault: Option<String>,
}

/// A tree's line in JSON. The order of the fields is part of the format.
#[derive(Serialize, Deserialize)]
struct EntryJson<'a> {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    name: Option<std::borrow::Cow<'a, str>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    name64: Option<String>,
    #[serde(rename = "type")]
    kind: EntryKind,
    mode: u32,
    uid: u32,
    gid: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    user: Option<std::borrow::Cow<'a, str>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    group: Option<std::borrow::Cow<'a, str>>,
    mtime: Timestamp,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    atime: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "is_zero")]
    size: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    target: Option<std::borrow::Cow<'a, str>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    target64: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    device: Option<(u32, u32)>,
    /// The `device` of a file. Earlier releases would compare a `device` with that of the restored file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    disk: Option<(u32, u32)>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    sector_bytes: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    hardlink: Option<(u64, u64)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    xattrs: Vec<(String, String)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    acl_names: AclNames,
    #[serde(default, skip_serializing_if = "is_zero")]
    flags: u32,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    holes: Vec<(u64, u64)>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    chunks: Option<Vec<Id64>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    chunk_list: Option<Vec<Id64>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    fault: Option<String>,
}

/// A chunk id in trees: base64 without padding, 43 characters.
struct Id64(ChunkId);

impl Serialize for Id64 {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut text = [0u8; 43];
        // A 32-byte input encodes to exactly 43 ASCII characters.
        let written = BASE64.encode_slice(self.0.0, &mut text).map_err(serde::ser::Error::custom)?;
        let text = std::str::from_utf8(&text[..written]).map_err(serde::ser::Error::custom)?;
        serializer.serialize_str(text)
    }
}

impl<'de> Deserialize<'de> for Id64 {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<str>::deserialize(deserializer)?;
        parse_id(&text)
            .map(Id64)
            .ok_or_else(|| serde::de::Error::custom("not a chunk id (43 base64 characters)"))
    }
}

pub(crate) fn encode_id(id: &ChunkId) -> String {
    BASE64.encode(id.0)
}

pub(crate) fn parse_id(text: &str) -> Option<ChunkId> {
    decode_id(text.as_bytes())
}

fn decode_id(text: &[u8]) -> Option<ChunkId> {
    let mut id = [0; 32];
    (BASE64.decode_slice(text, &mut id) == Ok(32)).then_some(ChunkId(id))
}

/// For `skip_serializing_if`.
pub fn is_zero<T: Copy + Into<u64>>(number: &T) -> bool {
    (*number).into() == 0
}

#[derive(Debug, thiserror::Error)]
pub enum TreeError {
    #[error("line {line} of the tree is not a valid entry")]
    Syntax {
        /// One-based.
        line: usize,
        source: serde_json::Error,
    },
    /// A value that no writer produces and no reader accepts.
    #[error("line {line} of the tree: {reason}")]
    Value {
        /// One-based.
        line: usize,
        reason: &'static str,
    },
    #[error("an entry cannot be encoded")]
    Encode(#[source] serde_json::Error),
}

pub fn encode_entry(entry: &TreeEntry, tree: &mut Vec<u8>) -> Result<(), TreeError> {
    let (name, name64) = text_or_base64(&entry.name);
    let (target, target64) = match &entry.target {
        Some(target) => text_or_base64(target),
        None => (None, None),
    };
    let ids = || Some(entry.chunks.ids.iter().map(|id| Id64(*id)).collect::<Vec<_>>());
    let has_chunks = matches!(entry.kind, EntryKind::File | EntryKind::Dir);
    let line = EntryJson {
        name,
        name64,
        kind: entry.kind,
        mode: entry.mode,
        uid: entry.uid,
        gid: entry.gid,
        user: entry.user.as_deref().map(Into::into),
        group: entry.group.as_deref().map(Into::into),
        mtime: entry.mtime,
        atime: entry.atime,
        size: entry.size,
        target,
        target64,
        device: entry.device.filter(|_| !entry.is_disk()),
        disk: entry.device.filter(|_| entry.is_disk()),
        sector_bytes: entry.sector_bytes,
        hardlink: entry.hardlink,
        xattrs: entry.xattrs.iter().map(|(n, v)| (encode_bytes(n), BASE64.encode(v))).collect(),
        acl_names: entry.acl_names.clone(),
        flags: entry.flags,
        holes: entry.holes.clone(),
        chunks: if has_chunks && !entry.chunks.indirect { ids() } else { None },
        chunk_list: if has_chunks && entry.chunks.indirect { ids() } else { None },
        fault: entry.fault.clone(),
    };
    serde_json::to_writer(&mut *tree, &line).map_err(TreeError::Encode)?;
    tree.push(b'\n');
    Ok(())
}

/// Decodes the entries of a whole tree, sorted and checked.
pub(crate) fn decode_tree(tree: &[u8]) -> Result<Vec<TreeEntry>, TreeError> {
    decode_directory(tree).map(|(entries, _)| entries)
}

/// Decodes the entries of a whole tree, sorted and checked, and the names that were left out.
pub fn decode_directory(tree: &[u8]) -> Result<(Vec<TreeEntry>, OmittedEntries), TreeError> {
    let mut decoder = TreeDecoder::default();
    Ok((decoder.push(tree)?, decoder.finish()?))
}

/// The lines of a tree that hold entries, with their numbers for [`decode_entry`].
pub fn entry_lines(tree: &[u8]) -> impl Iterator<Item = (usize, &[u8])> {
    let mut rest = tree;
    // `skip_until` searches a word at a time, which `split_inclusive` does not.
    let lines = std::iter::from_fn(move || {
        let line = rest;
        rest.skip_until(b'\n').ok().filter(|len| *len > 0).map(|len| &line[..len])
    });
    (1..).zip(lines).skip(usize::from(tree.starts_with(left_out::LINE_PREFIX)))
}

/// The fields of a regular file's line that can be read without decoding the JSON.
#[derive(Clone, Copy)]
pub(crate) struct FilePeek<'a> {
    pub name: &'a [u8],
    rest: &'a [u8],
}

impl<'a> FilePeek<'a> {
    /// `None` for other kinds of entry, and for names with escapes.
    pub(crate) fn of_line(line: &'a [u8]) -> Option<Self> {
        let rest = line.strip_prefix(br#"{"name":""#)?;
        let (name, rest) = rest.split_at(rest.iter().position(|byte| matches!(byte, b'"' | b'\\'))?);
        rest.starts_with(br#"","type":"file""#).then_some(Self { name, rest })
    }

    /// The chunk of a file that has just one, and no fault.
    pub(crate) fn only_chunk(self) -> Option<ChunkId> {
        let (before, text) = self.rest.strip_suffix(b"\"]}\n")?.split_last_chunk::<43>()?;
        before.ends_with(br#","chunks":[""#).then(|| decode_id(text))?
    }
}

/// Decodes the omitted entries from `start`, the first bytes of a tree.
pub(crate) fn decode_omitted(start: &[u8]) -> Result<OmittedEntries, TreeError> {
    if !start.starts_with(left_out::LINE_PREFIX) {
        return Ok(OmittedEntries::default());
    }
    OmittedEntries::decode(start.split(|byte| *byte == b'\n').next().unwrap_or_default())
}

/// True if `line` is in this hard link group. A file name cannot match, because its quotes are escaped.
pub(crate) fn is_in_link_group(line: &[u8], (fs_number, inode): (u64, u64)) -> bool {
    let field = format!("\"hardlink\":[{fs_number},{inode}]");
    line.windows(field.len()).any(|part| part == field.as_bytes())
}

/// True if `line` has an ACL without the names of its accounts, as earlier releases wrote it.
pub(crate) fn lacks_acl_names(line: &[u8]) -> bool {
    let has = |field: &[u8]| line.windows(field.len()).any(|part| part == field);
    has(b"[\"system.posix_acl_") && !has(b"\"acl_names\":")
}

/// Decodes one line; `line_number` is for errors.
pub fn decode_entry(text: &[u8], line_number: usize) -> Result<TreeEntry, TreeError> {
    let invalid = |reason| TreeError::Value { line: line_number, reason };
    let Some((b'\n', text)) = text.split_last() else {
        return Err(invalid("it does not end with a line feed"));
    };
    if text.len() > limits::TREE_LINE_MAX_BYTES {
        return Err(invalid("it exceeds the line length limit"));
    }
    // Given bytes, the parser would validate the UTF-8 of each key and value separately.
    let text = std::str::from_utf8(text).map_err(|_| invalid("it is not UTF-8"))?;
    let line: EntryJson<'_> =
        serde_json::from_str(text).map_err(|source| TreeError::Syntax { line: line_number, source })?;
    let name = bytes_of(line.name, line.name64).ok_or(invalid("it has no name"))?;
    let target = match (line.target, line.target64) {
        (None, None) => None,
        (text, base64) => Some(bytes_of(text, base64).ok_or(invalid("its link target is not valid base64"))?),
    };
    let xattrs = line
        .xattrs
        .into_iter()
        .map(|(name, value)| Some((parse_bytes(&name)?, BASE64.decode(value).ok()?)))
        .collect::<Option<Vec<_>>>()
        .ok_or(invalid("an extended attribute is not valid base64"))?;
    let (ids, indirect) = match (line.chunks, line.chunk_list) {
        (Some(ids), None) => (ids, false),
        (None, Some(ids)) => (ids, true),
        (None, None) => (Vec::new(), false),
        _ => return Err(invalid("it has both chunks and a chunk list")),
    };
    let entry = TreeEntry {
        name,
        kind: line.kind,
        mode: line.mode,
        uid: line.uid,
        gid: line.gid,
        user: line.user.map(Into::into),
        group: line.group.map(Into::into),
        mtime: line.mtime,
        atime: line.atime,
        size: line.size,
        target,
        device: line.device.or(line.disk),
        sector_bytes: line.sector_bytes,
        hardlink: line.hardlink,
        xattrs,
        acl_names: line.acl_names,
        flags: line.flags,
        holes: line.holes,
        chunks: ChunkList { ids: ids.into_iter().map(|id| id.0).collect(), indirect },
        fault: line.fault,
    };
    check_entry(&entry).map_err(invalid)?;
    Ok(entry)
}

pub fn check_entry(entry: &TreeEntry) -> Result<(), &'static str> {
    let name = entry.name.as_slice();
    if name.is_empty() || name == b"." || name == b".." || name.len() > limits::NAME_MAX_BYTES {
        return Err("its name is empty, `.`, `..` or too long");
    }
    if name.contains(&b'/') || name.contains(&0) {
        return Err("its name has a `/` or a NUL");
    }
    if entry.mode > 0o7777 {
        return Err("its mode has bits other than permission bits");
    }
    if (entry.kind == EntryKind::Symlink) != entry.target.is_some() {
        return Err("a link target without a link, or a link without a target");
    }
    if entry
        .target
        .as_ref()
        .is_some_and(|t| t.is_empty() || t.len() > limits::LINK_TARGET_MAX_BYTES || t.contains(&0))
    {
        return Err("its link target is empty, too long or has a NUL");
    }
    let mut end = 0u64;
    for (offset, length) in &entry.holes {
        let hole_end = offset.checked_add(*length).ok_or("a hole is out of range")?;
        if *offset < end || *length == 0 || hole_end > entry.size {
            return Err("its holes overlap, are not in order or extend past its end");
        }
        end = hole_end;
    }
    Ok(())
}

/// The `fault` of a directory whose tree was lost, and replaced with an empty one, begins with this.
pub(crate) const LOST_DIRECTORY_PREFIX: &str = "everything in it is lost";
/// The `fault` of a file in which holes stand for lost data has a clause that begins with this.
pub(crate) const LOST_CONTENTS_PREFIX: &str = "zeros replace";

impl TreeEntry {
    /// True for a file that holds the contents of a block device.
    pub fn is_disk(&self) -> bool {
        self.kind == EntryKind::File && self.device.is_some()
    }

    pub(crate) fn has_lost_contents(&self) -> bool {
        self.fault
            .as_ref()
            .is_some_and(|fault| fault.split("; ").any(|part| part.starts_with(LOST_CONTENTS_PREFIX)))
    }

    pub(crate) fn is_lost_directory(&self) -> bool {
        self.kind == EntryKind::Dir
            && self.fault.as_ref().is_some_and(|fault| fault.starts_with(LOST_DIRECTORY_PREFIX))
    }

    /// An entry with the basic metadata of `stat`.
    pub(crate) fn new(name: &[u8], stat: &Stat) -> Self {
        Self::minimal(name, stat.kind, stat.mode12, (stat.uid, stat.gid), stat.mtime)
    }

    /// An entry with only the mandatory fields.
    pub fn minimal(
        name: &[u8],
        kind: EntryKind,
        mode: u32,
        (uid, gid): (u32, u32),
        mtime: Timestamp,
    ) -> Self {
        Self {
            name: name.to_vec(),
            kind,
            mode,
            uid,
            gid,
            user: None,
            group: None,
            mtime,
            atime: None,
            size: 0,
            target: None,
            device: None,
            sector_bytes: None,
            hardlink: None,
            xattrs: Vec::new(),
            acl_names: Vec::new(),
            flags: 0,
            holes: Vec::new(),
            chunks: ChunkList::default(),
            fault: None,
        }
    }

    /// Bytes in the chunks: the size without the holes.
    pub fn content_bytes(&self) -> u64 {
        self.holes.iter().fold(self.size, |left, (_, length)| left.saturating_sub(*length))
    }
}

fn text_or_base64(bytes: &[u8]) -> (Option<std::borrow::Cow<'_, str>>, Option<String>) {
    match std::str::from_utf8(bytes) {
        Ok(text) => (Some(text.into()), None),
        Err(_) => (None, Some(BASE64.encode(bytes))),
    }
}

fn bytes_of(text: Option<std::borrow::Cow<'_, str>>, base64: Option<String>) -> Option<Vec<u8>> {
    match (text, base64) {
        (Some(text), None) => Some(text.into_owned().into_bytes()),
        (None, Some(base64)) => BASE64.decode(base64).ok(),
        _ => None,
    }
}

/// Names in lists are usually UTF-8; others are written as `base64:…`.
fn encode_bytes(name: &[u8]) -> String {
    match std::str::from_utf8(name) {
        Ok(text) if !text.starts_with("base64:") => text.to_owned(),
        _ => format!("base64:{}", BASE64.encode(name)),
    }
}

fn parse_bytes(text: &str) -> Option<Vec<u8>> {
    match text.strip_prefix("base64:") {
        Some(base64) => BASE64.decode(base64).ok(),
        None => Some(text.as_bytes().to_vec()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(name: &[u8]) -> TreeEntry {
        let mtime = Timestamp { seconds: -1, nanos: 999_999_999 };
        TreeEntry {
            user: Some("daemon".into()),
            size: 8192,
            hardlink: Some((5, 6)),
            xattrs: vec![(b"user.a".to_vec(), vec![0, 255]), (vec![0xff], vec![])],
            flags: 0x10,
            holes: vec![(0, 4096)],
            chunks: ChunkList { ids: vec![ChunkId([7; 32])], indirect: false },
            ..TreeEntry::minimal(name, EntryKind::File, 0o644, (1, 2), mtime)
        }
    }

    #[test]
    fn entries_survive_encoding_exactly_whatever_their_names() {
        let mut tree = Vec::new();
        let names: [&[u8]; 4] = [b"a\nb", b"plain", &[0x80, 0xfe], &[0xc3, 0x28]];
        let entries: Vec<TreeEntry> = names.iter().map(|name| entry(name)).collect();
        for entry in &entries {
            encode_entry(entry, &mut tree).unwrap();
        }
        assert_eq!(decode_tree(&tree).unwrap(), entries);
    }

    #[test]
    fn a_directory_says_what_it_had_beside_its_entries() {
        let names = vec![b"z".to_vec(), vec![0xff], b"base64:".to_vec(), b"a".to_vec()];
        let mut tree = Vec::new();
        let unread = vec![b"closed".to_vec(), b"bad".to_vec()];
        OmittedEntries { excluded: names, unreadable: unread, ..OmittedEntries::default() }
            .encode(&mut tree)
            .unwrap();
        encode_entry(&entry(b"b"), &mut tree).unwrap();
        let (entries, left_out) = decode_directory(&tree).unwrap();
        assert_eq!(entries, [entry(b"b")]);
        assert!([&b"a"[..], b"z", &[0xff], b"base64:"].into_iter().all(|name| left_out.covers(name)));
        assert!(!left_out.covers(b"b") && !left_out.covers(b"new"));
        assert!(left_out.covers(b"closed") && left_out.unreadable == [b"bad".to_vec(), b"closed".to_vec()]);
        let mut tree = Vec::new();
        OmittedEntries::default().encode(&mut tree).unwrap();
        assert!(tree.is_empty(), "a directory that was taken whole has no such line");
        let names = vec![b"x".to_vec(); limits::OMITTED_NAMES_MAX + 1];
        let mut many = OmittedEntries {
            excluded: names,
            unreadable: vec![b"closed".to_vec()],
            ..OmittedEntries::default()
        };
        many.encode(&mut tree).unwrap();
        let many = decode_directory(&tree).unwrap().1;
        assert!(many.covers(b"anything"), "too many to name are all");
        assert_eq!(many.unreadable, [b"closed".to_vec()], "what could not be read is named all the same");
    }

    #[test]
    fn the_group_of_a_line_is_read_without_decoding_it() {
        let mut tree = Vec::new();
        encode_entry(&entry(br#""hardlink":[7,8]"#), &mut tree).unwrap();
        assert!(is_in_link_group(&tree, (5, 6)));
        assert!(
            !is_in_link_group(&tree, (7, 8))
                && !is_in_link_group(&tree, (5, 60))
                && !is_in_link_group(&tree, (0, 6))
        );
    }

    #[test]
    fn names_that_would_leave_the_directory_are_refused() {
        for name in [&b".."[..], b".", b"", b"a/b", b"a\0b", &[b'x'; 1025]] {
            let mut tree = Vec::new();
            encode_entry(&entry(name), &mut tree).unwrap();
            assert!(decode_tree(&tree).is_err(), "{name:?}");
        }
    }

    #[test]
    fn holes_outside_the_file_or_out_of_order_are_refused() {
        for holes in [vec![(4096, 8192)], vec![(u64::MAX, 2)], vec![(4096, 1), (0, 1)], vec![(1, 0)]] {
            let mut tree = Vec::new();
            encode_entry(&TreeEntry { holes, ..entry(b"x") }, &mut tree).unwrap();
            assert!(decode_tree(&tree).is_err());
        }
    }

    #[test]
    fn only_32_bytes_are_an_id() {
        for len in 0..70 {
            assert_eq!(parse_id(&BASE64.encode(vec![7; len])), (len == 32).then_some(ChunkId([7; 32])));
        }
    }

    #[test]
    fn a_line_that_is_not_text_is_refused() {
        let mut tree = Vec::new();
        encode_entry(&entry(b"x"), &mut tree).unwrap();
        tree[br#"{"name":""#.len()] = 0xff;
        assert_eq!(decode_tree(&tree).unwrap_err().to_string(), "line 1 of the tree: it is not UTF-8");
    }

    #[test]
    fn unsorted_and_cut_trees_are_refused() {
        let mut tree = Vec::new();
        encode_entry(&entry(b"b"), &mut tree).unwrap();
        encode_entry(&entry(b"a"), &mut tree).unwrap();
        assert!(decode_tree(&tree).is_err());
        assert!(decode_tree(&tree[..tree.len() - 1]).is_err());
    }
}
