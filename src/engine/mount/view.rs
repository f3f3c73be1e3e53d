//! The file system itself: serves requests by inode number, and knows nothing of FUSE.

use std::ops::Range;
use std::sync::{Arc, Mutex};

use bytes::Bytes;

use crate::base::error_kind::ErrorKind;
use crate::base::time::Timestamp;
use crate::mount::files::Files;
use crate::mount::findings::Findings;
use crate::mount::inodes::{Inodes, Key};
use crate::mount::links::{Links, SEVERAL};
use crate::mount::shelves::{Item, LATEST, LATEST_PATIENCE, PATIENCE, Shelves};
use crate::mount::trees::{Dir, Tree, Trees, made_up};
use crate::mount::{Ended, Shown};
use crate::repo::following::{Source, Unread};
use crate::repo::tree::links::identity;
use crate::repo::tree::{Entry, EntryKind};
use crate::sys::parallel::lock;

/// Why a request failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    NotFound,
    /// The inode is unknown, or of the wrong type for the request.
    Invalid,
    /// The repository could not be read. The reason was reported.
    Unread,
}

pub type Answer<T> = Result<T, Refusal>;

/// All that is known of an inode.
pub struct Facts {
    pub number: u64,
    pub entry: Entry,
    pub links: u32,
    /// False if the name or the attributes may change.
    pub is_lasting: bool,
}

#[derive(Clone)]
enum Node {
    /// A directory above the snapshots, by its path.
    Shelf(Arc<String>),
    Latest(Arc<Entry>),
    Dir(Arc<Dir>),
    /// Anything else in a snapshot, by its index in a directory, and whether it has extended attributes.
    Leaf(Arc<Dir>, u32, bool),
}

pub struct View {
    source: Arc<Source>,
    /// `None` if one snapshot is mounted.
    shelves: Option<Shelves>,
    inodes: Mutex<Inodes<Node>>,
    trees: Arc<Trees>,
    files: Files,
    links: Links,
    findings: Findings,
}

impl View {
    pub fn open(source: Arc<Source>, shown: Shown) -> Result<Self, Unread> {
        let trees = Arc::new(Trees::new(Arc::clone(&source)));
        let (shelves, root) = match shown {
            Shown::All(filter) => {
                (Some(Shelves::open(Arc::clone(&source), filter)?), Node::Shelf(Arc::default()))
            }
            Shown::One(snapshot, entry) => {
                let chunks =
                    snapshot.root.read().ok_or(Unread::new(ErrorKind::Damage, "it has no root tree"))?;
                let entry = entry.map_or(Entry { chunks, ..made_up(snapshot.time) }, |entry| *entry);
                let top = match entry.kind {
                    EntryKind::Dir => Dir::top(snapshot.id, Key::ROOT, entry),
                    _ => Dir::around(snapshot.id, Key::ROOT, &entry)?,
                };
                trees.of(&top)?;
                (None, Node::Dir(top))
            }
        };
        Ok(Self {
            shelves,
            inodes: Mutex::new(Inodes::new(root)),
            files: Files::new(Arc::clone(&source), Arc::clone(&trees)),
            trees,
            links: Links::new(Arc::clone(&source)),
            findings: Findings::new(source.repository().clone()),
            source,
        })
    }

    pub fn ended(&self) -> Ended {
        Ended { finding: self.findings.worst(), repository: self.source.current() }
    }

    pub fn forget(&self, number: u64, lookups: u64) {
        lock(&self.inodes).forget(number, lookups);
    }

    /// Finds `name` in the directory `parent`. The inode is kept until it is forgotten.
    pub fn look_up(&self, parent: u64, name: &[u8]) -> Answer<Facts> {
        match (self.node(parent)?, &self.shelves) {
            (Node::Dir(dir), _) => {
                let (index, entry) = self.tree(&dir)?.find(name).ok_or(Refusal::NotFound)?;
                Ok(self.hold(&dir, index, entry))
            }
            (Node::Shelf(path), Some(shelves)) => {
                let name = str::from_utf8(name).map_err(|_| Refusal::NotFound)?;
                // The top directory lists all hosts even before it is fully loaded.
                if (name == LATEST || !path.is_empty()) && !shelves.enter(&path) {
                    return Err(Refusal::Unread);
                }
                if name == LATEST || !shelves.get(&path).items.contains_key(name) {
                    shelves.look(if name == LATEST { LATEST_PATIENCE } else { PATIENCE });
                }
                let (item, time) = shelves.get(&path).items.get(name).cloned().ok_or(Refusal::NotFound)?;
                Ok(self.hold_item(&path, name, item, time))
            }
            _ => Err(Refusal::Invalid),
        }
    }

    /// Fetches the directory `number`, however long that takes. Call it before [`Self::list`].
    pub fn load(&self, number: u64) -> Answer<()> {
        match (self.node(number)?, &self.shelves) {
            (Node::Dir(dir), _) => self.tree(&dir).map(drop),
            (Node::Shelf(path), Some(shelves)) if !path.is_empty() && !shelves.enter(&path) => {
                Err(Refusal::Unread)
            }
            _ => Ok(()),
        }
    }

    /// Passes the entries of the directory `number` that come after the position `after` to `take`, with
    /// their positions, until it returns false. The first position is 1. Inodes that are taken count as
    /// looked up.
    pub fn list(&self, number: u64, after: u64, take: &mut dyn FnMut(u64, &Facts) -> bool) -> Answer<()> {
        let mut offer = |position: u64, facts: Facts| {
            let is_taken = take(position, &facts);
            if !is_taken {
                self.forget(facts.number, 1);
            }
            is_taken
        };
        match (self.node(number)?, &self.shelves) {
            (Node::Dir(dir), _) => {
                let tree = self.tree(&dir)?;
                if let Some(fault) = (after == 0).then(|| self.entry(number).ok()?.fault).flatten() {
                    self.findings.incomplete(dir.top.snapshot, dir.path(), &fault);
                }
                for index in u32::try_from(after).unwrap_or(u32::MAX)..u32::MAX {
                    let Some(entry) = tree.get(index) else { break };
                    if !offer(u64::from(index) + 1, self.hold(&dir, index, entry)) {
                        break;
                    }
                }
            }
            (Node::Shelf(path), Some(shelves)) => {
                if after == 0 {
                    shelves.look(PATIENCE);
                }
                // Positions follow from the names, so that they hold while snapshots come and go.
                let shelf = shelves.get(&path);
                let position = |name: &String| Key::ROOT.named(name.as_bytes()).number;
                let mut items: Vec<_> = shelf.listed().map(|item| (position(item.0), item)).collect();
                items.sort_by_key(|(position, _)| *position);
                for (position, (name, (item, time))) in items {
                    if position > after && !offer(position, self.hold_item(&path, name, item.clone(), *time))
                    {
                        break;
                    }
                }
            }
            _ => return Err(Refusal::Invalid),
        }
        Ok(())
    }

    pub fn facts(&self, number: u64) -> Answer<Facts> {
        let entry = self.entry(number)?;
        Ok(match self.node(number)? {
            Node::Leaf(dir, ..) | Node::Dir(dir) => self.facts_in(&dir, number, entry),
            Node::Shelf(_) | Node::Latest(_) => Facts { number, entry, links: 1, is_lasting: false },
        })
    }

    pub fn entry(&self, number: u64) -> Answer<Entry> {
        let at = |dir: &Dir, index: u32| self.tree(dir)?.get(index).ok_or(Refusal::Invalid);
        match self.node(number)? {
            Node::Leaf(dir, index, _) => at(&dir, index),
            Node::Dir(dir) => match &dir.parent {
                Some((parent, index)) => at(parent, *index),
                None => Ok(dir.top.entry.clone()),
            },
            Node::Latest(entry) => Ok((*entry).clone()),
            Node::Shelf(path) => Ok(made_up(self.shelves.as_ref().ok_or(Refusal::Invalid)?.get(&path).time)),
        }
    }

    /// Names and values. Three of the four requests that `cp -a` causes for a small file ask for them.
    pub fn xattrs(&self, number: u64) -> Answer<Vec<(Vec<u8>, Vec<u8>)>> {
        match self.node(number)? {
            Node::Leaf(.., false) => Ok(Vec::new()),
            _ => Ok(self.entry(number)?.xattrs),
        }
    }

    /// The bytes in `range` of the file `number`; fewer only at its end.
    pub fn read(&self, number: u64, range: Range<u64>) -> Answer<Bytes> {
        let Node::Leaf(dir, index, _) = self.node(number)? else { return Err(Refusal::Invalid) };
        let (file, bytes) =
            self.files.read(&dir, index, range).map_err(|why| self.unread(&dir, index, &why))?;
        if let Some(fault) = &file.entry.fault {
            self.findings.incomplete(dir.top.snapshot, path_of(&dir, &file.entry.name), fault);
        }
        Ok(bytes)
    }

    /// The offset of the first hole, or else the first data, at or after `offset`. The end counts as a hole.
    pub fn seek(&self, number: u64, offset: u64, wants_hole: bool) -> Answer<Option<u64>> {
        let Node::Leaf(dir, index, _) = self.node(number)? else { return Err(Refusal::Invalid) };
        let file = self.files.open(&dir, index).map_err(|why| self.unread(&dir, index, &why))?;
        let (holes, size) = (holes_of(&file.entry), file.entry.size);
        let mut later = holes[holes.partition_point(|(start, len)| start + len <= offset)..].iter();
        if wants_hole {
            return Ok((offset < size).then(|| later.next().map_or(size, |(start, _)| offset.max(*start))));
        }
        let mut data = offset;
        while let Some((start, len)) = later.next().filter(|(start, _)| *start <= data) {
            data = start + len;
        }
        Ok((data < size).then_some(data))
    }

    fn node(&self, number: u64) -> Answer<Node> {
        lock(&self.inodes).get(number).ok_or(Refusal::Invalid)
    }

    fn tree(&self, dir: &Dir) -> Answer<Arc<Tree>> {
        self.trees.of(dir).map_err(|why| {
            self.findings.unread(dir.top.snapshot, dir.path(), &why);
            Refusal::Unread
        })
    }

    /// Reports that the entry at `index` in `dir` cannot be read.
    fn unread(&self, dir: &Dir, index: u32, why: &Unread) -> Refusal {
        let path =
            self.trees.entry(dir, index).map_or_else(|_| dir.path(), |entry| path_of(dir, &entry.name));
        self.findings.unread(dir.top.snapshot, path, why);
        Refusal::Unread
    }

    /// Gives a number to `entry`, which is at `index` in `dir`. All names of a file get the same.
    fn hold(&self, dir: &Arc<Dir>, index: u32, entry: Entry) -> Facts {
        let linked = identity(&entry).map(|identity| Key::ROOT.named(&dir.top.snapshot.0).named(&identity));
        let node = match entry.kind {
            EntryKind::Dir => Node::Dir(dir.child(index, &entry)),
            _ => Node::Leaf(Arc::clone(dir), index, !entry.xattrs.is_empty()),
        };
        let number = lock(&self.inodes).hold(linked.unwrap_or(dir.key_of(index)), node);
        self.facts_in(dir, number, entry)
    }

    fn facts_in(&self, dir: &Dir, number: u64, entry: Entry) -> Facts {
        let links = self.links.of(&dir.top, &entry);
        Facts { number, entry, links: links.unwrap_or(SEVERAL), is_lasting: links.is_some() }
    }

    /// Gives a number to `item`, which is called `name` in the directory `path`.
    fn hold_item(&self, path: &str, name: &str, item: Item, time: Timestamp) -> Facts {
        let mut key = Key::ROOT.named(path.as_bytes()).named(name.as_bytes());
        let mut entry = Entry { name: name.into(), ..made_up(time) };
        let node = match item {
            Item::Shelf(path) => Node::Shelf(Arc::new(path)),
            Item::Snapshot(id, chunks) => {
                key = key.named(&id.0);
                Node::Dir(Dir::top(id, key, Entry { chunks, ..made_up(time) }))
            }
            Item::Latest(target) => {
                // The kernel remembers targets, so a new target takes a new inode.
                key = key.named(target.as_bytes());
                (entry.kind, entry.mode, entry.target) =
                    (EntryKind::Symlink, 0o777, Some(target.into_bytes()));
                Node::Latest(Arc::new(entry.clone()))
            }
        };
        Facts { number: lock(&self.inodes).hold(key, node), entry, links: 1, is_lasting: false }
    }
}

/// The holes that a reader may skip. Holes that stand for lost data are not reported, because reading them fails.
pub fn holes_of(entry: &Entry) -> &[(u64, u64)] {
    if entry.has_lost_contents() { &[] } else { &entry.holes }
}

fn path_of(dir: &Dir, name: &[u8]) -> Vec<u8> {
    [&dir.path()[..], b"/", name].concat()
}
