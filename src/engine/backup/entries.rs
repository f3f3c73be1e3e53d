//! Turns the system's metadata into tree entries of every kind.

use std::collections::{BTreeMap, HashMap};

use crate::backup::read::FileRead;
use crate::repo::tree::TreeEntry;
use crate::sources::list::xattrs_and_fault;
use crate::sources::scanned::SourceDir;
use crate::sys::dir::{DirHandle, StatEntry};
use crate::sys::error::SysResult;
use crate::sys::meta::acl::{self, AclAccount};
use crate::sys::meta::owners::OwnerCache;
use crate::sys::meta::xattrs;
use crate::sys::stat::{FileKind, Stat};

/// Names of users and groups that were written into tree entries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct OwnerNames {
    pub users: BTreeMap<u32, Option<String>>,
    pub groups: BTreeMap<u32, Option<String>>,
}

/// Creates entries; looks up each owner only once.
pub(crate) struct EntryBuilder {
    with_atime: bool,
    owners: OwnerCache,
    names: OwnerNames,
    /// The number assigned to each file system seen so far, by device.
    fs_number_by_device: HashMap<u64, u64>,
}

impl EntryBuilder {
    /// Creates a builder; `with_atime` keeps access times.
    pub(crate) fn new(with_atime: bool) -> Self {
        Self {
            with_atime,
            owners: OwnerCache::new(),
            names: OwnerNames::default(),
            fs_number_by_device: HashMap::new(),
        }
    }

    pub(crate) fn names(&self) -> OwnerNames {
        self.names.clone()
    }

    fn user_name(&mut self, uid: u32) -> Option<String> {
        self.names
            .users
            .entry(uid)
            .or_insert_with(|| self.owners.user_name(uid).map(|n| n.to_string()))
            .clone()
    }

    fn group_name(&mut self, gid: u32) -> Option<String> {
        self.names
            .groups
            .entry(gid)
            .or_insert_with(|| self.owners.group_name(gid).map(|n| n.to_string()))
            .clone()
    }

    fn set_xattrs(&mut self, entry: &mut TreeEntry, xattrs: Vec<(Vec<u8>, Vec<u8>)>) {
        let name = |account| match account {
            AclAccount::User(uid) => (account, self.user_name(uid)),
            AclAccount::Group(gid) => (account, self.group_name(gid)),
        };
        entry.acl_names = acl::accounts(&xattrs).into_iter().map(name).collect();
        entry.xattrs = xattrs;
    }

    /// An identifier shared by all hard links to a file; `None` if there is only one link. Device numbers can
    /// change at each boot, so the snapshot numbers file systems in the order it encounters them.
    pub(crate) fn link_group(&mut self, stat: &Stat) -> Option<(u64, u64)> {
        if stat.nlink < 2 {
            return None;
        }
        let next = self.fs_number_by_device.len() as u64;
        Some((*self.fs_number_by_device.entry(stat.dev).or_insert(next), stat.ino))
    }

    fn base_entry(&mut self, name: &[u8], stat: &Stat) -> TreeEntry {
        let mut entry = TreeEntry::new(name, stat);
        entry.atime = self.with_atime.then_some(stat.atime);
        (entry.user, entry.group) = (self.user_name(entry.uid), self.group_name(entry.gid));
        entry
    }

    /// The entry of a listed directory, without its chunks.
    pub(crate) fn dir(&mut self, scanned: &SourceDir, name: &[u8]) -> TreeEntry {
        let mut entry = self.base_entry(name, &scanned.stat);
        self.set_xattrs(&mut entry, scanned.xattrs.clone());
        entry.flags = scanned.flags;
        entry.fault = scanned.metadata_fault.clone();
        entry
    }

    /// The entry of a directory whose contents are left out.
    pub(crate) fn empty_dir(&mut self, listed: &StatEntry) -> TreeEntry {
        self.base_entry(&listed.name, &listed.stat)
    }

    pub(crate) fn file(&mut self, name: &[u8], read: &FileRead) -> TreeEntry {
        let mut entry = self.base_entry(name, &read.stat);
        if read.stat.kind == FileKind::BlockDev {
            (entry.kind, entry.device) = (FileKind::File, Some(read.stat.rdev));
            entry.sector_bytes = read.sector_bytes;
        }
        entry.size = read.size;
        entry.hardlink = self.link_group(&read.stat);
        self.set_xattrs(&mut entry, read.xattrs.clone());
        entry.flags = read.flags;
        entry.holes = read.holes.clone();
        entry.chunks = read.chunks.clone();
        entry.fault = read.fault.clone();
        entry
    }

    /// The entry of a link, pipe, socket or device.
    pub(crate) fn special(&mut self, dir: &DirHandle, listed: &StatEntry) -> SysResult<TreeEntry> {
        let mut entry = self.base_entry(&listed.name, &listed.stat);
        match listed.stat.kind {
            FileKind::Symlink => entry.target = Some(dir.read_link_child(&listed.name)?),
            FileKind::CharDev | FileKind::BlockDev => entry.device = Some(listed.stat.rdev),
            _ => {}
        }
        entry.hardlink = self.link_group(&listed.stat);
        let (xattrs, fault) = xattrs_and_fault(xattrs::read_child(dir, &listed.name));
        self.set_xattrs(&mut entry, xattrs);
        entry.fault = fault;
        Ok(entry)
    }
}
