//! The entries of a plan, stored compactly: about 150 bytes a file, in tables that can move to the disk.
//!
//! Names share one arena, equal owners and attribute lists are stored once, and uncommon metadata (holes,
//! link targets, reasons) is kept separately. The chunks of a file are *placements*: which bytes of which
//! block go where.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use crate::base::ids::ChunkId;
use crate::base::time::Timestamp;
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::restore::error::RestoreError;
use crate::sys::meta::acl::{self, AclAccount, AclNames};
use crate::sys::path::join;
use crate::sys::spill_vec::SpillVec;

/// Maximum entries in a plan. Guards against trees crafted to exhaust memory by repeating subtrees.
pub(crate) const ITEMS_MAX: usize = 1 << 27;
/// Maximum placements in a plan.
const PLACEMENTS_MAX: usize = 1 << 30;
/// The parent of entries directly in the target.
pub(crate) const ROOT: u32 = u32::MAX;
const NO_EXTRA: u32 = u32::MAX;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum EntryAction {
    /// The entry does not exist and is created.
    Create,
    /// The entry exists and is compared; differences are written.
    Update,
    /// The contents already match; only the metadata is set.
    Metadata,
    Unchanged,
    /// The entry exists and may differ, but is left alone as requested.
    Kept,
    /// The entry is not in the snapshot and is removed.
    Delete,
    /// The entry is not restored, for a reason that the user can fix.
    Refuse,
    /// The entry cannot be restored because the repository is damaged.
    Lost,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct PlanItem {
    name_offset: u64,
    pub size: u64,
    pub mtime: Timestamp,
    /// The parent directory; [`ROOT`] for entries directly in the target.
    pub parent: u32,
    /// Index of the item's first placement.
    pub first_placement: u32,
    pub chunk_count: u32,
    owner_index: u32,
    extra_index: u32,
    name_len: u16,
    pub mode: u16,
    pub kind: EntryKind,
    pub action: EntryAction,
    /// True if all the item's placements are in one block.
    pub is_single_block: bool,
    /// True if the target has an entry of another kind under this name, which must be removed first.
    pub replaces_other_kind: bool,
    /// True for an ancestor of the requested paths: created if missing, otherwise left alone.
    pub is_ancestor: bool,
    /// True if the directory is reached by a link at the target.
    pub via_symlink: bool,
    /// True if the directory's permissions must be changed before work in it begins.
    pub needs_chmod: bool,
    /// True if the file is updated in place, which affects all its hard links at the target.
    pub keeps_links: bool,
    /// Whether the directory at the target may be on a different file system from its parent.
    pub begins_file_system: bool,
    /// True if nothing has written to the existing file since it was saved or restored. If it differs, it has rotted.
    pub was_saved: bool,
}

impl PlanItem {
    /// True if something may have to be written to the file.
    pub(crate) fn changes_contents(&self) -> bool {
        matches!(self.action, EntryAction::Create | EntryAction::Update)
    }
}

/// Metadata that few entries have, stored separately to keep `PlanItem` small.
#[derive(Clone, Debug, Default)]
pub(crate) struct ItemExtra {
    pub target: Option<Vec<u8>>,
    pub device: Option<(u32, u32)>,
    /// The item that this one is a hard link to.
    pub hard_link_target: Option<u32>,
    pub xattrs: Option<XattrList>,
    pub flags: u32,
    /// Holes, in ascending order.
    pub holes: Vec<Hole>,
    pub atime: Option<Timestamp>,
    /// Why the entry is refused or lost.
    pub reason: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Hole {
    /// Number of content bytes before this hole.
    pub content_offset: u64,
    pub offset: u64,
    pub len: u64,
}

impl Hole {
    pub(crate) fn list_of(entry: &TreeEntry) -> Vec<Self> {
        let mut hole_bytes_before = 0;
        // Checked when decoding: holes are ascending, separate and within the size.
        let hole = |&(offset, len): &(u64, u64)| {
            let content_offset = offset.saturating_sub(hole_bytes_before);
            hole_bytes_before += len;
            Self { content_offset, offset, len }
        };
        entry.holes.iter().map(hole).collect()
    }
}

/// Owner and group as recorded in the snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct EntryOwner {
    pub uid: u32,
    pub gid: u32,
    pub user: Option<String>,
    pub group: Option<String>,
}

impl EntryOwner {
    pub fn of(entry: &TreeEntry) -> Self {
        Self { uid: entry.uid, gid: entry.gid, user: entry.user.clone(), group: entry.group.clone() }
    }
}

/// A part of a block that belongs in a file.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Placement {
    pub id: ChunkId,
    pub block: u32,
    pub offset: u32,
    pub len: u32,
    pub item: u32,
    /// Offset in the file's contents, not counting holes.
    pub content_offset: u64,
}

/// All entries; each directory comes before its contents.
#[derive(Debug, Default)]
pub(crate) struct PlanItems {
    names: SpillVec<u8>,
    items: SpillVec<PlanItem>,
    extras: Vec<ItemExtra>,
    owners: Vec<EntryOwner>,
    owner_indices: HashMap<EntryOwner, u32>,
    shared_xattrs: HashMap<XattrList, ()>,
    acl_names: BTreeMap<AclAccount, Option<String>>,
    placements: SpillVec<Placement>,
}

/// Names and values of extended attributes. Entries with identical lists share one allocation.
pub(crate) type XattrList = Arc<[(Vec<u8>, Vec<u8>)]>;

impl PlanItems {
    pub(crate) fn list(&self) -> &[PlanItem] {
        &self.items
    }

    #[allow(clippy::len_without_is_empty)] // Not needed: an empty plan is treated like any other.
    pub(crate) fn len(&self) -> u32 {
        self.items.len() as u32
    }

    pub(crate) fn get(&self, item: u32) -> &PlanItem {
        &self.items[item as usize]
    }

    pub(crate) fn get_mut(&mut self, item: u32) -> &mut PlanItem {
        &mut self.items[item as usize]
    }

    pub(crate) fn name(&self, item: u32) -> &[u8] {
        let item = self.get(item);
        let at = item.name_offset as usize;
        &self.names[at..at + usize::from(item.name_len)]
    }

    /// The path components of an entry, relative to the target.
    pub(crate) fn names(&self, item: u32) -> Vec<&[u8]> {
        let mut names = Vec::new();
        let mut at = item;
        while at != ROOT {
            names.push(self.name(at));
            at = self.get(at).parent;
        }
        names.reverse();
        names
    }

    /// The path of an entry below the target, starting with `/`.
    pub(crate) fn path(&self, item: u32) -> Vec<u8> {
        let ancestors = std::iter::successors(Some(item), |at| (*at != ROOT).then(|| self.get(*at).parent));
        let names = ancestors.filter(|at| *at != ROOT).map(|at| self.name(at));
        // A restore asks for the path of every file, so this allocates only once.
        let mut end: usize = names.clone().map(|name| 1 + name.len()).sum();
        let mut path = vec![b'/'; end];
        for name in names {
            path[end - name.len()..end].copy_from_slice(name);
            end -= 1 + name.len();
        }
        path
    }

    /// An entry's uncommon metadata, if it has any.
    pub(crate) fn extra(&self, item: u32) -> Option<&ItemExtra> {
        match self.get(item).extra_index {
            NO_EXTRA => None,
            extra => Some(&self.extras[extra as usize]),
        }
    }

    /// An entry's uncommon metadata, created if necessary.
    pub(crate) fn extra_mut(&mut self, item: u32) -> &mut ItemExtra {
        let at = &mut self.items[item as usize].extra_index;
        if *at == NO_EXTRA {
            *at = self.extras.len() as u32;
            self.extras.push(ItemExtra::default());
        }
        &mut self.extras[*at as usize]
    }

    pub(crate) fn owner(&self, item: u32) -> &EntryOwner {
        &self.owners[self.get(item).owner_index as usize]
    }

    /// Index of an entry's owner in [`PlanItems::owners`].
    pub(crate) fn owner_number(&self, item: u32) -> u32 {
        self.get(item).owner_index
    }

    pub(crate) fn owners(&self) -> &[EntryOwner] {
        &self.owners
    }

    pub(crate) fn holes(&self, item: u32) -> &[Hole] {
        self.extra(item).map_or(&[], |extra| &extra.holes)
    }

    /// Bytes to write for an entry: its size minus its holes.
    pub(crate) fn content_bytes(&self, item: u32) -> u64 {
        let hole_bytes = self.holes(item).iter().map(|hole| hole.len).sum();
        self.get(item).size.saturating_sub(hole_bytes)
    }

    /// All placements, grouped by file and in order.
    pub(crate) fn placements(&self) -> &[Placement] {
        &self.placements
    }

    /// The placements of one file, and the index of the first.
    pub(crate) fn placements_of(&self, item: u32) -> (usize, &[Placement]) {
        let item = self.get(item);
        let at = item.first_placement as usize;
        (at, &self.placements[at..at + item.chunk_count as usize])
    }

    pub(crate) fn push(
        &mut self,
        parent: u32,
        entry: &TreeEntry,
        action: EntryAction,
    ) -> Result<u32, RestoreError> {
        if self.items.len() >= ITEMS_MAX {
            return Err(RestoreError::TooLarge { kind: "entries", limit: ITEMS_MAX as u64 });
        }
        let number = self.items.len() as u32;
        let owner = EntryOwner::of(entry);
        let owner = match self.owner_indices.get(&owner) {
            Some(owner) => *owner,
            None => {
                let number = self.owners.len() as u32;
                self.owners.push(owner.clone());
                self.owner_indices.insert(owner, number);
                number
            }
        };
        self.items.push(PlanItem {
            name_offset: self.names.len() as u64,
            size: entry.size,
            mtime: entry.mtime,
            parent,
            first_placement: self.placements.len() as u32,
            chunk_count: 0,
            owner_index: owner,
            extra_index: NO_EXTRA,
            // The casts are safe: decoding limits names to `NAME_MAX_BYTES` and modes to 0o7777.
            name_len: entry.name.len() as u16,
            mode: entry.mode as u16,
            kind: entry.kind,
            action,
            is_single_block: false,
            replaces_other_kind: false,
            is_ancestor: false,
            via_symlink: false,
            needs_chmod: false,
            keeps_links: false,
            begins_file_system: false,
            was_saved: false,
        });
        self.names.extend_from_slice(&entry.name);
        self.push_extra(number, entry);
        Ok(number)
    }

    fn push_extra(&mut self, item_number: u32, entry: &TreeEntry) {
        let has_extra = entry.target.is_some()
            || entry.device.is_some()
            || !entry.xattrs.is_empty()
            || entry.flags != 0
            || !entry.holes.is_empty()
            || entry.atime.is_some();
        if !has_extra {
            return;
        }
        self.acl_names.extend(entry.acl_names.iter().cloned());
        let xattrs = (!entry.xattrs.is_empty()).then(|| self.intern_xattrs(&entry.xattrs));
        let extra = self.extra_mut(item_number);
        extra.target = entry.target.clone();
        extra.device = entry.device;
        extra.xattrs = xattrs;
        extra.flags = entry.flags;
        extra.holes = Hole::list_of(entry);
        extra.atime = entry.atime;
    }

    /// The accounts in the ACLs of all entries and of `root`. If the snapshot has not recorded the name of one, it is
    /// known from any file that the account owns.
    pub(crate) fn acl_names(&self, root: Option<&TreeEntry>) -> AclNames {
        let lists = self.shared_xattrs.keys().map(|list| &list[..]).chain(root.map(|root| &root.xattrs[..]));
        let accounts: BTreeSet<AclAccount> = lists.flat_map(acl::accounts).collect();
        let mut names = BTreeMap::new();
        for owner in self.owners.iter().filter(|_| !accounts.is_empty()) {
            names.insert(AclAccount::User(owner.uid), &owner.user);
            names.insert(AclAccount::Group(owner.gid), &owner.group);
        }
        names.extend(self.acl_names.iter().map(|(account, name)| (*account, name)));
        names.extend(root.iter().flat_map(|root| &root.acl_names).map(|(account, name)| (*account, name)));
        accounts
            .into_iter()
            .map(|account| (account, names.get(&account).and_then(|name| (*name).clone())))
            .collect()
    }

    fn intern_xattrs(&mut self, xattrs: &[(Vec<u8>, Vec<u8>)]) -> XattrList {
        if let Some((interned, ())) = self.shared_xattrs.get_key_value(xattrs) {
            return Arc::clone(interned);
        }
        let list: XattrList = xattrs.into();
        self.shared_xattrs.insert(Arc::clone(&list), ());
        list
    }

    /// Adds a placement to the last entry.
    pub(crate) fn add_placement(&mut self, placement: Placement) -> Result<(), RestoreError> {
        if self.placements.len() >= PLACEMENTS_MAX {
            return Err(RestoreError::TooLarge { kind: "chunks", limit: PLACEMENTS_MAX as u64 });
        }
        let item = &mut self.items[placement.item as usize];
        item.chunk_count += 1;
        self.placements.push(placement);
        Ok(())
    }

    /// Removes the placements of the last entry.
    pub(crate) fn clear_placements(&mut self, item: u32) {
        let item = &mut self.items[item as usize];
        self.placements.truncate(item.first_placement as usize);
        item.chunk_count = 0;
    }

    /// Removes the entry `item_number` and all later ones, which must have no placements.
    pub(crate) fn truncate(&mut self, item_number: u32) {
        if let Some(item) = self.items.get(item_number as usize) {
            self.names.truncate(item.name_offset as usize);
            self.items.truncate(item_number as usize);
        }
    }
}

pub(crate) fn is_device(kind: EntryKind) -> bool {
    matches!(kind, EntryKind::CharDev | EntryKind::BlockDev)
}

/// An entry at the target that the snapshot does not have.
#[derive(Clone, Debug)]
pub(crate) struct Deletion {
    /// The nearest restored directory above the entry.
    pub parent: u32,
    /// The path components from `parent` down to the entry's own directory.
    pub components: Vec<Vec<u8>>,
    pub name: Vec<u8>,
}

impl Deletion {
    /// The entry's path below the target.
    pub(crate) fn path(&self, items: &PlanItems) -> Vec<u8> {
        let components = self.components.iter().chain([&self.name]).map(Vec::as_slice);
        join(items.names(self.parent).into_iter().chain(components))
    }
}

/// An entry at the target that gets the snapshot's spelling.
#[derive(Clone, Debug)]
pub(crate) struct CaseRename {
    pub parent: u32,
    pub current_name: Vec<u8>,
    pub new_name: Vec<u8>,
}

/// An entry at the target that the snapshot does not have, and that gets a narrower mode.
#[derive(Clone, Debug)]
pub(crate) struct Closure {
    pub parent: u32,
    pub name: Vec<u8>,
    pub mode: u32,
}
