//! Turns the nodes of restic's trees into entries.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::LazyLock;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::Deserialize;

use crate::base::limits;
use crate::base::time::Timestamp;
use crate::remake::import::restic::blobs::{BlobIndex, BlobReader, not_indexed_message};
use crate::remake::import::restic::files::{ReadOutcome, ResticId};
use crate::repo::tree::{EntryKind, TreeEntry, check_entry};

/// restic records no holes, but cuts long runs of zeros into blobs of this length. They become holes.
const ZEROS_BYTES: u32 = 512 << 10;
static ZEROS_BLOB_ID: LazyLock<ResticId> = LazyLock::new(|| ResticId::of(&vec![0; ZEROS_BYTES as usize]));

#[derive(Deserialize)]
struct RawResticTree<'a> {
    #[serde(borrow)]
    nodes: Option<Vec<RawResticNode<'a>>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct RawResticNode<'a> {
    #[serde(borrow)]
    name: Cow<'a, str>,
    #[serde(rename = "type")]
    kind: &'a str,
    /// Go's `FileMode`.
    mode: u32,
    mtime: Option<&'a str>,
    atime: Option<&'a str>,
    uid: u32,
    gid: u32,
    user: Option<String>,
    group: Option<String>,
    inode: u64,
    device_id: u64,
    size: u64,
    links: u64,
    linktarget: Option<String>,
    linktarget_raw: Option<String>,
    extended_attributes: Option<Vec<ResticXattr>>,
    device: u64,
    content: Option<Vec<ResticId>>,
    subtree: Option<ResticId>,
    error: Option<String>,
}

#[derive(Deserialize)]
struct ResticXattr {
    name: String,
    value: Option<String>,
}

/// A blob in a file.
#[derive(Clone, Copy, Debug)]
pub struct FileBlob {
    pub id: ResticId,
    pub offset: u64,
    pub len: u32,
}

pub enum ResticNode {
    Directory(TreeEntry, ResticId),
    /// Any other entry, with its contents, excluding holes.
    Leaf(TreeEntry, Vec<FileBlob>),
    /// A node that cannot be converted to an entry.
    Lost {
        name: Vec<u8>,
        reason: String,
        is_damage: bool,
    },
}

impl ResticNode {
    pub(crate) fn name(&self) -> &[u8] {
        match self {
            ResticNode::Directory(entry, _) | ResticNode::Leaf(entry, _) => &entry.name,
            ResticNode::Lost { name, .. } => name,
        }
    }
}

/// Gives the length of a blob, if the index has it.
type LengthOf<'a> = &'a dyn Fn(&ResticId) -> Option<u32>;

/// Reads trees, one after another.
#[derive(Default)]
pub struct ResticTreeReader {
    reader: BlobReader,
    /// The number of each device that has hard links.
    devices: HashMap<u64, u64>,
}

impl ResticTreeReader {
    /// The nodes of the tree `id`, sorted by name.
    pub(super) fn read(&mut self, blobs: &BlobIndex<'_>, id: &ResticId) -> ReadOutcome<Vec<ResticNode>> {
        Ok(blobs.read_tree(id, &mut self.reader)?.and_then(|json| {
            self.parse(&json, &|id| blobs.len_of(id))
                .map_err(|error| format!("restic's tree {} is not valid: {error}", id.short()))
        }))
    }

    /// The nodes in the `json` of a tree, sorted by name.
    pub fn parse(&mut self, json: &[u8], len_of: LengthOf<'_>) -> serde_json::Result<Vec<ResticNode>> {
        let tree: RawResticTree<'_> = serde_json::from_slice(json)?;
        let mut nodes: Vec<ResticNode> =
            tree.nodes.into_iter().flatten().map(|raw| self.convert_node(raw, len_of)).collect();
        nodes.sort_by(|one, other| one.name().cmp(other.name()));
        for at in (1..nodes.len()).rev() {
            if nodes[at].name() == nodes[at - 1].name() {
                let reason = "duplicate name in its directory; the first entry is kept".into();
                nodes[at] = ResticNode::Lost { name: nodes[at].name().to_vec(), reason, is_damage: false };
            }
        }
        Ok(nodes)
    }

    fn convert_node(&mut self, mut raw: RawResticNode<'_>, len_of: LengthOf<'_>) -> ResticNode {
        let name = unquote(&raw.name).unwrap_or_else(|| raw.name.as_bytes().to_vec());
        let mut entry = match convert_entry(&name, &mut raw) {
            Ok(entry) => entry,
            Err(why) => return ResticNode::Lost { name, reason: why.into(), is_damage: false },
        };
        match (entry.kind, raw.subtree) {
            (EntryKind::Dir, Some(tree)) => ResticNode::Directory(entry, tree),
            (EntryKind::Dir, None) => {
                ResticNode::Lost { name, reason: "it has no tree".into(), is_damage: true }
            }
            (EntryKind::File, _) => {
                if raw.links > 1 {
                    let next = self.devices.len() as u64;
                    entry.hardlink = Some((*self.devices.entry(raw.device_id).or_insert(next), raw.inode));
                }
                match file_blobs(&mut entry, &raw, len_of) {
                    Ok(pieces) => ResticNode::Leaf(entry, pieces),
                    Err(why) => ResticNode::Lost { name, reason: why, is_damage: true },
                }
            }
            _ => ResticNode::Leaf(entry, Vec::new()),
        }
    }
}

/// The entry of `raw`, without its contents.
fn convert_entry(name: &[u8], raw: &mut RawResticNode<'_>) -> Result<TreeEntry, &'static str> {
    let kind = match raw.kind {
        "file" => EntryKind::File,
        "dir" => EntryKind::Dir,
        "symlink" => EntryKind::Symlink,
        "fifo" => EntryKind::Fifo,
        "socket" => EntryKind::Socket,
        "chardev" => EntryKind::CharDev,
        "dev" => EntryKind::BlockDev,
        _ => return Err("its file type does not exist on Linux"),
    };
    let special =
        [(23, 0o4000), (22, 0o2000), (20, 0o1000)].map(|(bit, unix_bit)| (raw.mode >> bit & 1) * unix_bit);
    let mode = raw.mode & 0o777 | special.iter().sum::<u32>();
    let mtime = raw.mtime.map_or(Some(Timestamp::default()), parse_time).ok_or("its timestamp is invalid")?;
    let mut entry = TreeEntry::minimal(name, kind, mode, (raw.uid, raw.gid), mtime);
    // Without --with-atime, restic repeats the mtime.
    entry.atime = raw.atime.filter(|_| raw.atime != raw.mtime).and_then(parse_time);
    let take_non_empty = |text: &mut Option<String>| text.take().filter(|text| !text.is_empty());
    (entry.user, entry.group, entry.fault) =
        (take_non_empty(&mut raw.user), take_non_empty(&mut raw.group), take_non_empty(&mut raw.error));
    let decode = |text: &str| BASE64.decode(text).map_err(|_| "it has a value that is not base64");
    if kind == EntryKind::Symlink {
        let raw_target = raw.linktarget_raw.as_deref().map(decode).transpose()?;
        entry.target = raw_target.or(raw.linktarget.take().map(String::into_bytes));
    }
    if matches!(kind, EntryKind::CharDev | EntryKind::BlockDev) {
        entry.device = Some((rustix::fs::major(raw.device), rustix::fs::minor(raw.device)));
    }
    for ResticXattr { name, value } in raw.extended_attributes.take().unwrap_or_default() {
        entry.xattrs.push((name.into_bytes(), decode(&value.unwrap_or_default())?));
    }
    entry.xattrs.sort();
    entry.xattrs.dedup_by(|one, other| one.0 == other.0);
    if entry.xattrs.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>()
        > limits::TREE_LINE_MAX_BYTES / 8
    {
        entry.xattrs.clear();
        entry.fault = Some("its attributes are left out: together they are too long".into());
    }
    check_entry(&entry).map(|()| entry)
}

/// The blobs of a file. Sets the size and holes of its `entry`.
fn file_blobs(
    entry: &mut TreeEntry,
    raw: &RawResticNode<'_>,
    len_of: LengthOf<'_>,
) -> Result<Vec<FileBlob>, String> {
    let content = raw.content.as_deref().unwrap_or_default();
    if content.is_empty() && raw.size > 0 {
        return Err("restic recorded its size, but not its contents".into());
    }
    let mut pieces = Vec::with_capacity(content.len());
    for id in content {
        let (offset, is_hole) =
            (entry.size, *id == *ZEROS_BLOB_ID && entry.holes.len() < limits::HOLES_MAX / 2);
        let len = if is_hole { ZEROS_BYTES } else { len_of(id).ok_or_else(|| not_indexed_message(id))? };
        entry.size += u64::from(len);
        match entry.holes.last_mut() {
            _ if !is_hole => pieces.push(FileBlob { id: *id, offset, len }),
            Some((start, length)) if *start + *length == offset => *length += u64::from(len),
            _ => entry.holes.push((offset, u64::from(len))),
        }
    }
    Ok(pieces)
}

/// A time in the form of RFC 3339.
pub(crate) fn parse_time(text: &str) -> Option<Timestamp> {
    let time = chrono::DateTime::parse_from_rfc3339(text).ok()?;
    Some((time.timestamp(), time.timestamp_subsec_nanos()).into())
}

/// The bytes of a name, which restic writes with the escapes of Go's string literals.
fn unquote(quoted: &str) -> Option<Vec<u8>> {
    let (mut name, mut rest) = (Vec::with_capacity(quoted.len()), quoted);
    while let Some((plain, escape)) = rest.split_once('\\') {
        name.extend_from_slice(plain.as_bytes());
        let letter = *escape.as_bytes().first()?;
        let digits = match letter {
            b'x' => 2,
            b'u' => 4,
            b'U' => 8,
            _ => 0,
        };
        let number = || u32::from_str_radix(escape.get(1..=digits)?, 16).ok();
        match letter {
            b'x' => name.push(number()? as u8),
            b'u' | b'U' => {
                name.extend_from_slice(char::from_u32(number()?)?.encode_utf8(&mut [0; 4]).as_bytes())
            }
            _ => name
                .push(b"\x07\x08\x0c\n\r\t\x0b\\\""[b"abfnrtv\\\"".iter().position(|one| *one == letter)?]),
        }
        rest = escape.get(1 + digits..)?;
    }
    name.extend_from_slice(rest.as_bytes());
    Some(name)
}
