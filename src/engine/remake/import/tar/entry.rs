//! Turns a member of an archive into an entry.

use std::collections::BTreeMap;
use std::ops::Range;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;

use crate::base::hex::percent_decode;
use crate::base::time::Timestamp;
use crate::remake::import::tar::header::{parse_decimal, parse_time};
use crate::remake::import::tar::members::TarMember;
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::sys::meta::acl::{self, ACCESS_ACL, DEFAULT_ACL};
use crate::sys::meta::owners::OwnerCache;

pub enum ParsedMember {
    /// Without name and contents.
    Entry(Box<TreeEntry>),
    /// Another name of the member with this path.
    Link(Vec<u8>),
    /// A volume label, which is not a file.
    Label,
}

pub(crate) fn path(member: &TarMember) -> Vec<u8> {
    let recorded = member.records.get("GNU.sparse.name").or(member.records.get("path"));
    recorded.map_or_else(|| member.header.path(), <[u8]>::to_vec)
}

/// What `member` stands for, or why it cannot be imported.
pub fn parse_member(member: &TarMember, owners: &OwnerCache) -> Result<ParsedMember, &'static str> {
    let TarMember { header, records, .. } = member;
    let text = |key: &str, field: Range<usize>| records.get(key).unwrap_or(header.text(field));
    let kind = match header.kind() {
        b'0' | 0 if path(member).ends_with(b"/") => EntryKind::Dir,
        b'0' | 0 | b'7' | b'S' => EntryKind::File,
        b'1' => return Ok(ParsedMember::Link(text("linkpath", 157..257).to_vec())),
        b'2' => EntryKind::Symlink,
        b'3' => EntryKind::CharDev,
        b'4' => EntryKind::BlockDev,
        // Incremental archives have `D`, with a list of names as data.
        b'5' | b'D' => EntryKind::Dir,
        b'6' => EntryKind::Fifo,
        b'V' => return Ok(ParsedMember::Label),
        b'M' => return Err("it continues a file from another volume"),
        _ => return Err("its file type is unknown"),
    };
    let u32_field = |key: &str, field: Range<usize>| {
        let number = records.get(key).map_or_else(|| header.number(field)?.try_into().ok(), parse_decimal);
        number.and_then(|number| u32::try_from(number).ok()).ok_or("its mode, owner or device is not valid")
    };
    let header_mtime = || Some(Timestamp { seconds: header.number(136..148)?, nanos: 0 });
    let mtime =
        records.get("mtime").map_or_else(header_mtime, parse_time).ok_or("its timestamp is invalid")?;
    let owner = (u32_field("uid", 108..116)?, u32_field("gid", 116..124)?);
    let mut entry = TreeEntry::minimal(b"", kind, u32_field("mode", 100..108)? & 0o7777, owner, mtime);
    let name = |key, field| String::from_utf8(text(key, field).to_vec()).ok().filter(|name| !name.is_empty());
    if header.is_ustar() {
        (entry.user, entry.group) = (name("uname", 265..297), name("gname", 297..329));
    }
    match kind {
        EntryKind::File => entry.size = member.size,
        EntryKind::Symlink => entry.target = Some(text("linkpath", 157..257).to_vec()),
        EntryKind::CharDev | EntryKind::BlockDev => {
            entry.device =
                Some((u32_field("SCHILY.devmajor", 329..337)?, u32_field("SCHILY.devminor", 337..345)?));
        }
        _ => {}
    }
    add_attributes(&mut entry, member, owners);
    Ok(ParsedMember::Entry(Box::new(entry)))
}

fn add_attributes(entry: &mut TreeEntry, member: &TarMember, owners: &OwnerCache) {
    let mut xattrs: BTreeMap<Vec<u8>, Vec<u8>> = BTreeMap::new();
    let decoded =
        |name: &[u8]| str::from_utf8(name).ok().and_then(percent_decode).unwrap_or_else(|| name.to_vec());
    for (key, value) in &member.records.0 {
        if let Some(name) = key.strip_prefix(b"SCHILY.xattr.") {
            xattrs.insert(decoded(name), value.clone());
        } else if let Some(name) = key.strip_prefix(b"LIBARCHIVE.xattr.") {
            match STANDARD_NO_PAD.decode(String::from_utf8_lossy(value).trim_end_matches('=')) {
                Ok(value) => _ = xattrs.entry(decoded(name)).or_insert(value),
                Err(_) => entry.fault = Some("an attribute is left out: it is not valid Base64".into()),
            }
        } else if key == b"RHT.security.selinux" {
            xattrs.entry(b"security.selinux".to_vec()).or_insert_with(|| [value, &b"\0"[..]].concat());
        }
    }
    for (key, name) in [("SCHILY.acl.access", ACCESS_ACL), ("SCHILY.acl.default", DEFAULT_ACL)] {
        let Some(text) = member.records.get(key).filter(|_| !xattrs.contains_key(name)) else { continue };
        match str::from_utf8(text).ok().and_then(|text| acl::parse(text, owners)) {
            // Without a mask, it says no more than the mode.
            Some(parsed) if name == ACCESS_ACL && acl::mask(&parsed).is_none() => {}
            Some(parsed) => _ = xattrs.insert(name.to_vec(), parsed),
            None => {
                entry.fault =
                    Some("its ACL is left out: it is malformed, or names an account that is not here".into());
                // The group's bits may be the ACL's mask, which grants more.
                entry.mode &= if name == ACCESS_ACL { !0o070 } else { !0 };
            }
        }
    }
    if let Some(mask) = xattrs.get(ACCESS_ACL).and_then(|access| acl::mask(access)) {
        entry.mode = entry.mode & !0o070 | mask << 3;
    }
    entry.xattrs = xattrs.into_iter().collect();
}
