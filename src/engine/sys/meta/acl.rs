//! POSIX ACLs as the kernel stores them in extended attributes: their text form, and the accounts that they name.
//!
//! If a file has an ACL, the group bits of its mode hold the ACL mask: the maximum permissions of any named
//! user or group. That often exceeds what the file's own group may do, so restoring those bits without the
//! ACL would give the group too much access.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::sys::meta::owners::OwnerCache;

pub(crate) const ACCESS_ACL: &[u8] = b"system.posix_acl_access";
/// The directory attribute holding the ACL that new entries inherit.
pub(crate) const DEFAULT_ACL: &[u8] = b"system.posix_acl_default";

const NAMED_USER_TAG: u16 = 0x02;
const GROUP_TAG: u16 = 0x04;
const NAMED_GROUP_TAG: u16 = 0x08;
const MASK_TAG: u16 = 0x10;

/// A user or group that has an entry of its own in an ACL.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AclAccount {
    User(u32),
    Group(u32),
}

/// Accounts of ACLs, each with the name that it had on the machine of the backup.
pub type AclNames = Vec<(AclAccount, Option<String>)>;

impl AclAccount {
    fn of(entry: &[u8; 8]) -> Option<Self> {
        match tag(entry) {
            NAMED_USER_TAG => Some(Self::User(id(entry))),
            NAMED_GROUP_TAG => Some(Self::Group(id(entry))),
            _ => None,
        }
    }
}

fn is_acl(name: &[u8]) -> bool {
    name == ACCESS_ACL || name == DEFAULT_ACL
}

/// The accounts in the access and default ACL among the extended attributes `pairs`.
pub(crate) fn accounts(pairs: &[(Vec<u8>, Vec<u8>)]) -> BTreeSet<AclAccount> {
    let acls = pairs.iter().filter(|(name, _)| is_acl(name));
    acls.flat_map(|(_, acl)| entries(acl)).filter_map(AclAccount::of).collect()
}

/// `pairs` with the ids that `new_id` gives to the accounts of their ACLs. An account for which it gives none loses its
/// entry, and accounts that get the same id share their permissions.
pub(crate) fn map_accounts(
    pairs: &[(Vec<u8>, Vec<u8>)],
    new_id: impl Fn(AclAccount) -> Option<u32>,
) -> Vec<(Vec<u8>, Vec<u8>)> {
    let map = |acl: &[u8]| {
        // The kernel returns entries sorted by tag, and setfacl sorts them by id too.
        let mut permissions: BTreeMap<(u16, u32), u8> = BTreeMap::new();
        for entry in entries(acl) {
            if let Some(id) = AclAccount::of(entry).map_or(Some(id(entry)), &new_id) {
                *permissions.entry((tag(entry), id)).or_default() |= entry[2];
            }
        }
        let mut mapped = acl[..acl.len().min(4)].to_vec();
        for ((tag, id), bits) in permissions {
            mapped.extend([&tag.to_le_bytes()[..], &[bits, 0], &id.to_le_bytes()].concat());
        }
        mapped
    };
    pairs
        .iter()
        .map(|(name, value)| (name.clone(), if is_acl(name) { map(value) } else { value.clone() }))
        .collect()
}

/// The mode for a file that had the ACL in `pairs` and the mode `mode12`, and is restored without that ACL.
pub(crate) fn mode_without_acl(mode12: u32, pairs: &[(Vec<u8>, Vec<u8>)]) -> u32 {
    match pairs.iter().find(|(name, _)| name == ACCESS_ACL) {
        Some((_, acl)) => mode12 & !0o070 | mode12 & owning_group_bits(acl) << 3,
        None => mode12,
    }
}

/// An ACL in acl(5) text form, one entry per line, with numeric ids; `None` if it is malformed.
pub(crate) fn to_text(acl: &[u8]) -> Option<String> {
    let mut text = String::new();
    for entry in entries(acl) {
        let id = id(entry);
        let qualifier = match tag(entry) {
            0x01 => "user:".to_owned(),
            NAMED_USER_TAG => format!("user:{id}"),
            GROUP_TAG => "group:".to_owned(),
            NAMED_GROUP_TAG => format!("group:{id}"),
            MASK_TAG => "mask:".to_owned(),
            0x20 => "other:".to_owned(),
            _ => return None,
        };
        let permission_letter = |bit: u8, letter: char| if entry[2] & bit == 0 { '-' } else { letter };
        text.push_str(&format!(
            "{qualifier}:{}{}{}\n",
            permission_letter(4, 'r'),
            permission_letter(2, 'w'),
            permission_letter(1, 'x')
        ));
    }
    (!text.is_empty()).then_some(text)
}

/// The ACL whose text form is `text`, with entries on lines or between commas. An entry may end with a numeric id, as
/// star writes it. `None` if it is malformed, or if an entry has no id and `owners` does not know its name.
pub(crate) fn parse(text: &str, owners: &OwnerCache) -> Option<Vec<u8>> {
    let raw_entries = text.lines().flat_map(|line| line.split('#').next().unwrap_or_default().split(','));
    let mut parsed_entries: Vec<(u16, u32, u16)> = Vec::new();
    for entry in raw_entries.map(str::trim).filter(|entry| !entry.is_empty()) {
        let fields: Vec<&str> = entry.split(':').collect();
        let [kind, name, permissions, ref rest @ ..] = fields[..] else { return None };
        let numeric_id = rest.first().unwrap_or(&name).parse().ok();
        let (tag, id) = match (kind, name) {
            ("user" | "u", "") => (0x01, u32::MAX),
            ("user" | "u", _) => (NAMED_USER_TAG, numeric_id.or_else(|| owners.uid_of(name))?),
            ("group" | "g", "") => (GROUP_TAG, u32::MAX),
            ("group" | "g", _) => (NAMED_GROUP_TAG, numeric_id.or_else(|| owners.gid_of(name))?),
            ("mask" | "m", "") => (MASK_TAG, u32::MAX),
            ("other" | "o", "") => (0x20, u32::MAX),
            _ => return None,
        };
        let permission_bit = |letter: char, bit: u16| if permissions.contains(letter) { bit } else { 0 };
        parsed_entries.push((
            tag,
            id,
            permission_bit('r', 4) | permission_bit('w', 2) | permission_bit('x', 1),
        ));
    }
    parsed_entries.sort_unstable();
    let mut acl = 2u32.to_le_bytes().to_vec();
    for (tag, id, permissions) in parsed_entries {
        acl.extend([&tag.to_le_bytes()[..], &permissions.to_le_bytes(), &id.to_le_bytes()].concat());
    }
    Some(acl)
}

/// The permission bits of the mask; an ACL without one has no named users or groups.
pub(crate) fn mask(acl: &[u8]) -> Option<u32> {
    entries(acl).iter().find(|entry| tag(entry) == MASK_TAG).map(|entry| u32::from(entry[2] & 7))
}

/// A four-byte version is followed by entries of tag, permissions and id (linux/posix_acl_xattr.h).
fn entries(acl: &[u8]) -> &[[u8; 8]] {
    acl.get(4..).unwrap_or_default().as_chunks::<8>().0
}

fn tag(entry: &[u8; 8]) -> u16 {
    u16::from_le_bytes([entry[0], entry[1]])
}

fn id(entry: &[u8; 8]) -> u32 {
    u32::from_le_bytes([entry[4], entry[5], entry[6], entry[7]])
}

/// Permission bits of the file's own group; none if the ACL cannot be read.
fn owning_group_bits(acl: &[u8]) -> u32 {
    let bits_of = |wanted_tag: u16| {
        let found = entries(acl).iter().find(|entry| tag(entry) == wanted_tag);
        found.map(|entry| u32::from(entry[2] & 7))
    };
    bits_of(GROUP_TAG).unwrap_or(0) & bits_of(MASK_TAG).unwrap_or(7)
}

#[cfg(test)]
mod tests {
    use super::{ACCESS_ACL, mode_without_acl};

    #[test]
    fn without_its_acl_a_file_is_open_to_its_group_as_far_as_the_acl_said() {
        // user::rw-, user:1000:rw-, group::r--, mask::rw-, other::---
        let entries: [(u16, u16, u32); 5] =
            [(1, 6, u32::MAX), (2, 6, 1000), (4, 4, u32::MAX), (0x10, 6, u32::MAX), (0x20, 0, u32::MAX)];
        let mut acl = 2u32.to_le_bytes().to_vec();
        for (tag, permissions, id) in entries {
            acl.extend([&tag.to_le_bytes()[..], &permissions.to_le_bytes(), &id.to_le_bytes()].concat());
        }
        assert_eq!(mode_without_acl(0o660, &[(ACCESS_ACL.to_vec(), acl)]), 0o640);
        assert_eq!(mode_without_acl(0o660, &[(ACCESS_ACL.to_vec(), b"no ACL".to_vec())]), 0o600);
        assert_eq!(mode_without_acl(0o4664, &[(b"user.x".to_vec(), Vec::new())]), 0o4664);
    }
}
