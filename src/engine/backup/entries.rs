//! Turns the system's metadata into tree entries of every kind.

use std::collections::{BTreeMap, HashMap};

use crate::backup::read::FileRead;
use crate::repo::tree::TreeEntry;
use crate::sources::list::xattrs_and_fault;
use crate::sources::scanned::SourceDir;
use crate::sys::dir::{DirHandle, StatEntry};
use crate::sys::error::SysResult;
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

    fn add_names(&mut self, entry: &mut TreeEntry) {
        let owners = &self.owners;
        let user = self.names.users.entry(entry.uid);
        entry.user = user.or_insert_with(|| owners.user_name(entry.uid).map(|n| n.to_string())).clone();
        let group = self.names.groups.entry(entry.gid);
        entry.group = group.or_insert_with(|| owners.group_name(entry.gid).map(|n| n.to_string())).clone();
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
        self.add_names(&mut entry);
        entry
    }

    /// The entry of a listed directory, without its chunks.
    pub(crate) fn dir(&mut self, scanned: &SourceDir, name: &[u8]) -> TreeEntry {
        let mut entry = self.base_entry(name, &scanned.stat);
        entry.xattrs = scanned.xattrs.clone();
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
        entry.xattrs = read.xattrs.clone();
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
        (entry.xattrs, entry.fault) = xattrs_and_fault(xattrs::read_child(dir, &listed.name));
        Ok(entry)
    }
}
