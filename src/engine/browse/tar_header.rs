//! Headers of tar members: ustar, with pax records (POSIX.1-2001) for values that do not fit.
//!
//! Records are only written when needed, so that every tar program can read a small archive. Extended
//! attributes use `SCHILY.xattr.*`, which GNU tar, bsdtar and Python support. ACLs use `SCHILY.acl.*`, as in
//! GNU tar. The mode is written as it would be without the ACL, so that unpacking without ACL support grants
//! no extra access.

use tar::{EntryType, Header};

use crate::base::time::Timestamp;
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::sys::meta::acl::{self, ACCESS_ACL, DEFAULT_ACL, mode_without_acl};

const TAR_BLOCK_BYTES: usize = 512;
/// Longest name or link target in a ustar header.
const NAME_MAX_BYTES: usize = 100;
/// Longest user or group name in a ustar header, without its NUL.
const OWNER_MAX_BYTES: usize = 31;
/// Largest user, group or device number in seven octal digits.
const SHORT_OCTAL_MAX: u64 = 0o7_777_777;
/// Largest size or time in eleven octal digits.
const LONG_OCTAL_MAX: u64 = 0o77_777_777_777;

/// The blocks before a member's contents. `name` has no leading `/`; `hard_link_target` is the name of the member
/// that this one is a hard link to. Returns `None` for sockets, which tar does not support.
pub(crate) fn member_header(
    name: &[u8],
    entry: &TreeEntry,
    hard_link_target: Option<&[u8]>,
) -> Option<Vec<u8>> {
    let mut header = Header::new_ustar();
    let mut records = Vec::new();
    let kind = match (hard_link_target, entry.kind) {
        (Some(_), _) => EntryType::Link,
        (None, EntryKind::File) => EntryType::Regular,
        (None, EntryKind::Dir) => EntryType::Directory,
        (None, EntryKind::Symlink) => EntryType::Symlink,
        (None, EntryKind::Fifo) => EntryType::Fifo,
        (None, EntryKind::CharDev) => EntryType::Char,
        (None, EntryKind::BlockDev) => EntryType::Block,
        (None, EntryKind::Socket) => return None,
    };
    header.set_entry_type(kind);
    let mut path = name.to_vec();
    if entry.kind == EntryKind::Dir {
        path.push(b'/');
    }
    set_bytes(&mut header, 0, NAME_MAX_BYTES, &path, "path", &mut records);
    if let Some(target) = hard_link_target.or(entry.target.as_deref()) {
        set_bytes(&mut header, 157, NAME_MAX_BYTES, target, "linkpath", &mut records);
    }
    header.set_mode(mode_without_acl(entry.mode & 0o7777, &entry.xattrs));
    header.set_uid(clamp_short_octal(u64::from(entry.uid), "uid", &mut records));
    header.set_gid(clamp_short_octal(u64::from(entry.gid), "gid", &mut records));
    set_times(&mut header, entry, &mut records);
    for (offset, key, owner) in [(265, "uname", &entry.user), (297, "gname", &entry.group)] {
        if let Some(owner) = owner {
            set_bytes(&mut header, offset, OWNER_MAX_BYTES, owner.as_bytes(), key, &mut records);
        }
    }
    let size = if kind == EntryType::Regular { entry.size } else { 0 };
    header.set_size(size.min(LONG_OCTAL_MAX));
    if size > LONG_OCTAL_MAX {
        append_record("size", size.to_string().as_bytes(), &mut records);
    }
    if let (EntryType::Char | EntryType::Block, Some((major, minor))) = (kind, entry.device) {
        // Ustar headers always have these fields, and the numbers fit: 12 and 20 bits on Linux.
        header.set_device_major(major.min(SHORT_OCTAL_MAX as u32)).ok()?;
        header.set_device_minor(minor.min(SHORT_OCTAL_MAX as u32)).ok()?;
    }
    if hard_link_target.is_none() {
        entry.xattrs.iter().for_each(|(name, value)| append_xattr_record(name, value, &mut records));
    }
    header.set_cksum();
    let mut blocks = Vec::with_capacity(3 * TAR_BLOCK_BYTES);
    if !records.is_empty() {
        push_records(&records, &mut blocks);
    }
    blocks.extend_from_slice(header.as_bytes());
    Some(blocks)
}

pub(crate) fn end_blocks() -> [u8; 2 * TAR_BLOCK_BYTES] {
    [0; 2 * TAR_BLOCK_BYTES]
}

/// Bytes of padding after contents of `len` bytes.
pub(crate) fn padding_len(len: u64) -> u64 {
    len.wrapping_neg() % TAR_BLOCK_BYTES as u64
}

fn set_bytes(
    header: &mut Header,
    offset: usize,
    field_len: usize,
    value: &[u8],
    key: &str,
    records: &mut Vec<u8>,
) {
    let field = &mut header.as_mut_bytes()[offset..offset + field_len];
    let fits = value.len() <= field_len;
    // The truncated name is for programs without pax support; others use the record.
    let truncated = &value[..value.len().min(field_len)];
    field[..truncated.len()].copy_from_slice(truncated);
    // Non-ASCII UTF-8 names get a record too, so that programs need not guess the charset.
    if !fits || (!value.is_ascii() && std::str::from_utf8(value).is_ok()) {
        append_record(key, value, records);
    }
}

fn clamp_short_octal(number: u64, key: &str, records: &mut Vec<u8>) -> u64 {
    if number > SHORT_OCTAL_MAX {
        append_record(key, number.to_string().as_bytes(), records);
    }
    number.min(SHORT_OCTAL_MAX)
}

fn set_times(header: &mut Header, entry: &TreeEntry, records: &mut Vec<u8>) {
    let mtime = entry.mtime;
    let seconds = u64::try_from(mtime.seconds).unwrap_or(0);
    header.set_mtime(seconds.min(LONG_OCTAL_MAX));
    if mtime.nanos != 0 || mtime.seconds < 0 || seconds > LONG_OCTAL_MAX {
        append_record("mtime", pax_time(mtime).as_bytes(), records);
    }
    if let Some(atime) = entry.atime {
        append_record("atime", pax_time(atime).as_bytes(), records);
    }
}

/// A point in time in pax format: decimal seconds, negative before 1970.
fn pax_time(time: Timestamp) -> String {
    let (sign, seconds, nanos) = match (time.seconds, time.nanos) {
        (seconds, 0) if seconds < 0 => ("-", seconds.unsigned_abs(), 0),
        // `nanos` counts forwards: -2 s plus 0.9e9 ns is -1.1 s.
        (seconds, nanos) if seconds < 0 => ("-", seconds.unsigned_abs() - 1, 1_000_000_000 - nanos),
        (seconds, nanos) => ("", seconds.unsigned_abs(), nanos),
    };
    match nanos {
        0 => format!("{sign}{seconds}"),
        nanos => format!("{sign}{seconds}.{nanos:09}").trim_end_matches('0').to_owned(),
    }
}

/// Attribute names are escaped as in GNU tar: `=` would end the keyword, and so `%` must be escaped too.
fn append_xattr_record(name: &[u8], value: &[u8], records: &mut Vec<u8>) {
    let acl = match name {
        ACCESS_ACL => Some("SCHILY.acl.access"),
        DEFAULT_ACL => Some("SCHILY.acl.default"),
        _ => None,
    };
    if let Some((key, text)) = acl.zip(acl::to_text(value)) {
        return append_record(key, text.as_bytes(), records);
    }
    let mut key = b"SCHILY.xattr.".to_vec();
    for byte in name {
        match byte {
            b'=' => key.extend_from_slice(b"%3D"),
            b'%' => key.extend_from_slice(b"%25"),
            byte => key.push(*byte),
        }
    }
    append_record_bytes(&key, value, records);
}

fn append_record(key: &str, value: &[u8], records: &mut Vec<u8>) {
    append_record_bytes(key.as_bytes(), value, records);
}

/// `LENGTH KEY=VALUE `; the length counts the whole record, including itself.
fn append_record_bytes(key: &[u8], value: &[u8], records: &mut Vec<u8>) {
    let body_len = 3 + key.len() + value.len();
    let mut len = body_len + 1;
    while len != body_len + len.to_string().len() {
        len = body_len + len.to_string().len();
    }
    records.extend_from_slice(len.to_string().as_bytes());
    records.push(b' ');
    records.extend_from_slice(key);
    records.push(b'=');
    records.extend_from_slice(value);
    records.push(b'\n');
}

fn push_records(records: &[u8], blocks: &mut Vec<u8>) {
    let mut header = Header::new_ustar();
    header.set_entry_type(EntryType::XHeader);
    header.as_mut_bytes()[..9].copy_from_slice(b"PaxHeader");
    header.set_mode(0o644);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(0);
    header.set_size(records.len() as u64);
    header.set_cksum();
    blocks.extend_from_slice(header.as_bytes());
    blocks.extend_from_slice(records);
    blocks.resize(blocks.len() + padding_len(records.len() as u64) as usize, 0);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_acl_is_text_and_the_mode_the_one_without_it() {
        let mut acl = 2u32.to_le_bytes().to_vec();
        for (tag, may, id) in [(1u16, 6u16, u32::MAX), (2, 6, 1234), (4, 4, u32::MAX), (16, 6, u32::MAX)] {
            acl.extend([&tag.to_le_bytes()[..], &may.to_le_bytes(), &id.to_le_bytes()].concat());
        }
        let mut entry = crate::browse::fixture::entry(b"f", EntryKind::File);
        (entry.mode, entry.xattrs) = (0o660, vec![(ACCESS_ACL.to_vec(), acl)]);
        let blocks = member_header(b"f", &entry, None).unwrap();
        let text = String::from_utf8_lossy(&blocks);
        let acl = "SCHILY.acl.access=user::rw-\nuser:1234:rw-\ngroup::r--\nmask::rw-\n";
        assert!(text.contains(acl) && !text.contains("SCHILY.xattr"), "{text}");
        assert!(blocks[blocks.len() - TAR_BLOCK_BYTES + 100..].starts_with(b"0000640"));
    }

    #[test]
    fn a_record_counts_itself() {
        for len in 0..1200 {
            let mut records = Vec::new();
            append_record("k", &vec![b'v'; len], &mut records);
            let digits: String = records.iter().take_while(|b| **b != b' ').map(|b| *b as char).collect();
            assert_eq!(digits.parse::<usize>().unwrap(), records.len());
        }
    }

    #[test]
    fn times_before_1970_are_spelled_as_negative_decimals() {
        let time = |seconds, nanos| pax_time(Timestamp { seconds, nanos });
        assert_eq!(time(5, 0), "5");
        assert_eq!(time(5, 120_000_000), "5.12");
        assert_eq!(time(-2, 900_000_000), "-1.1");
        assert_eq!(time(-1, 999_999_999), "-0.000000001");
        assert_eq!(time(-7, 0), "-7");
        assert_eq!(time(i64::MIN, 1), "-9223372036854775807.999999999");
    }
}
