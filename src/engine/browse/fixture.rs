//! A small real repository in memory, for the tests of this layer: several hosts, packs, segments, chains.

#![allow(dead_code)]

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use bytes::Bytes;

use crate::base::ids::{ChunkId, ChunkKind, ObjectHash, PackName};
use crate::base::monitor::{Interrupt, NullMonitor};
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::compress::Compressor;
use crate::index::rows::PackRow;
use crate::index::segment::SegmentRows;
use crate::pack::reader::{chunk_id, pack_key};
use crate::pack::writer::PackWriter;
use crate::repo::config::{ChunkerSpec, Config};
use crate::repo::keys::keyring::Keyring;
use crate::repo::keys::slots::NewSlot;
use crate::repo::open::{LocalPaths, Repository};
use crate::repo::read::IndexedRepository;
use crate::repo::snapshot::session::WriteSession;
use crate::repo::snapshot::{RootChunks, Snapshot};
use crate::repo::tree::{ChunkList, EntryKind, TreeEntry, encode_entry};
use crate::store::client::Client;
use crate::store::key::ObjectKey;
use crate::store::memory::MemoryStore;

/// Bytes of a chunk, chunks of a block, blocks of a pack: small, so that there are several of each.
const CHUNK_BYTES: usize = 10_000;
const BLOCK_CHUNKS: usize = 3;
const PACK_BLOCKS: usize = 2;

pub static SILENT: NullMonitor = NullMonitor;

pub struct Fixture {
    pub store: MemoryStore,
    pub client: Client,
    pub keyring: Keyring,
    config: Config,
    local: tempfile::TempDir,
    heads: HashMap<String, (u64, ObjectHash)>,
    stored: HashSet<ChunkId>,
    written: Vec<PackName>,
    pub interrupt: Interrupt,
}

/// A tree to back up.
#[derive(Clone, Default)]
pub struct Spec(BTreeMap<Vec<u8>, Node>);

#[derive(Clone)]
enum Node {
    Leaf(TreeEntry, Vec<u8>),
    Dir(TreeEntry, Spec),
}

pub fn entry(name: &[u8], kind: EntryKind) -> TreeEntry {
    let mode = if kind == EntryKind::Dir { 0o755 } else { 0o644 };
    let mtime = Timestamp { seconds: 1_700_000_000, nanos: 123_456_789 };
    TreeEntry { user: Some("user".into()), ..TreeEntry::minimal(name, kind, mode, (1000, 1000), mtime) }
}

impl Spec {
    pub fn file(self, path: &str, content: &[u8]) -> Self {
        self.node(path.as_bytes(), EntryKind::File, content, |_| {})
    }

    /// Adds a node; `change` can edit its entry at the end. The size includes holes.
    pub fn node(
        mut self,
        path: &[u8],
        kind: EntryKind,
        content: &[u8],
        change: impl FnOnce(&mut TreeEntry),
    ) -> Self {
        let names: Vec<&[u8]> = path.split(|byte| *byte == b'/').collect();
        let (name, parents) = names.split_last().unwrap();
        let mut level = &mut self;
        for parent in parents {
            let fresh = || Node::Dir(entry(parent, EntryKind::Dir), Spec::default());
            match level.0.entry(parent.to_vec()).or_insert_with(fresh) {
                Node::Dir(_, below) => level = below,
                Node::Leaf(..) => panic!("{parent:?} is not a directory"),
            }
        }
        let mut entry = entry(name, kind);
        change(&mut entry);
        if kind == EntryKind::File {
            entry.size = content.len() as u64 + entry.holes.iter().map(|(_, len)| len).sum::<u64>();
        }
        let node = match kind {
            EntryKind::Dir => Node::Dir(entry, Spec::default()),
            _ => Node::Leaf(entry, content.to_vec()),
        };
        level.0.insert(name.to_vec(), node);
        self
    }

    pub fn without(mut self, name: &str) -> Self {
        self.0.remove(name.as_bytes());
        self
    }
}

impl Fixture {
    pub fn new() -> Self {
        let spec = ChunkerSpec { algorithm: "test".into(), parameters: BTreeMap::new() };
        let (config, keyring) = Keyring::create(spec, "owner", Timestamp::default());
        let store = MemoryStore::new();
        let client = Client::new(Arc::new(store.clone())).unwrap();
        config.create(&client, keyring.root_key("tests").unwrap()).unwrap();
        let local = tempfile::tempdir().unwrap();
        let (heads, stored, written, interrupt) = Default::default();
        Self { store, client, keyring, config, local, heads, stored, written, interrupt }
    }

    /// Opens the repository with an index that is not cached.
    pub fn open(&self) -> IndexedRepository {
        self.open_as(Role::Restorer)
    }

    pub fn open_as(&self, role: Role) -> IndexedRepository {
        let keyring = match role {
            Role::Restorer => self.keyring.clone(),
            role => {
                let created = Timestamp::default();
                let new = NewSlot { role, label: "other", host: "*", group: None, created };
                let contents = self.keyring.contents_for(&new).unwrap();
                Keyring::from_contents(contents, &self.config, "test").unwrap()
            }
        };
        let cache = self.local.path().join(format!("cache-{:x}", rand_u64()));
        let paths = LocalPaths { cache, state: self.local.path().join("state"), monitor: Default::default() };
        Repository::from_parts(self.client.clone(), self.config.clone(), keyring, None, paths)
            .unwrap()
            .load_index()
            .unwrap()
    }

    /// Backs up `spec` as `host`: data packs and their segment, then meta packs and theirs, then the commit.
    pub fn backup(&mut self, host: &str, spec: &Spec) -> Snapshot {
        let time = Timestamp { seconds: 1_700_000_000 + self.heads.len() as i64, nanos: 0 };
        let session = WriteSession::begin(&self.client, &self.keyring, host, time).unwrap();
        let mut data = Vec::new();
        let mut meta = Vec::new();
        let root = self.tree(spec, &mut data, &mut meta);
        for (kind, chunks) in [(ChunkKind::Data, data), (ChunkKind::Meta, meta)] {
            let mut rows = self.packs(kind, chunks);
            if !rows.packs.is_empty() {
                session.publish(&self.keyring, &mut rows).unwrap();
            }
        }
        let head = self.heads.get(host).copied();
        let chain = session.segments();
        let snapshot = Snapshot {
            sequence: head.map_or(1, |(sequence, _)| sequence + 1),
            previous: head.map(|(_, hash)| hash),
            sources: vec!["/".into()],
            root: RootChunks::encode(&root),
            segments: chain.names.len() as u32,
            last_segment: chain.last,
            epoch: session.epoch(),
            tool: "test".into(),
            ..Snapshot::empty(session.id(), host, time)
        };
        let hash = session.commit(&self.keyring, &snapshot).unwrap();
        self.heads.insert(host.into(), (snapshot.sequence, hash));
        snapshot
    }

    /// Makes the host forget its chain, as if its state were lost.
    pub fn forget_head(&mut self, host: &str) {
        self.heads.remove(host);
    }

    fn tree(
        &mut self,
        spec: &Spec,
        data: &mut Vec<(ChunkId, Vec<u8>)>,
        meta: &mut Vec<(ChunkId, Vec<u8>)>,
    ) -> ChunkList {
        let mut bytes = Vec::new();
        for node in spec.0.values() {
            let mut entry = match node {
                Node::Leaf(entry, content) => {
                    let mut entry = entry.clone();
                    let ids = self.chunks(ChunkKind::Data, content, data);
                    // Some lists are stored indirectly.
                    entry.chunks = if ids.len() <= 4 {
                        ChunkList { ids, indirect: false }
                    } else {
                        let list: Vec<u8> = ids.iter().flat_map(|id| id.0).collect();
                        // Split in the middle of an id.
                        let (one, two) = list.split_at(list.len() / 2 + 5);
                        let mut ids = self.chunks(ChunkKind::Meta, one, meta);
                        ids.extend(self.chunks(ChunkKind::Meta, two, meta));
                        ChunkList { ids, indirect: true }
                    };
                    entry
                }
                Node::Dir(entry, below) => {
                    TreeEntry { chunks: self.tree(below, data, meta), ..entry.clone() }
                }
            };
            entry.xattrs.sort();
            encode_entry(&entry, &mut bytes).unwrap();
        }
        ChunkList { ids: self.chunks(ChunkKind::Meta, &bytes, meta), indirect: false }
    }

    fn chunks(&mut self, kind: ChunkKind, bytes: &[u8], out: &mut Vec<(ChunkId, Vec<u8>)>) -> Vec<ChunkId> {
        let mut ids = Vec::new();
        for chunk in bytes.chunks(CHUNK_BYTES) {
            let id = chunk_id(&self.keyring.chunk_key(kind), chunk);
            if self.stored.insert(id) {
                out.push((id, chunk.to_vec()));
            }
            ids.push(id);
        }
        ids
    }

    fn packs(&mut self, kind: ChunkKind, chunks: Vec<(ChunkId, Vec<u8>)>) -> SegmentRows {
        let mut rows = SegmentRows::default();
        let mut compressor = Compressor::new(3).unwrap();
        for pack_chunks in chunks.chunks(BLOCK_CHUNKS * PACK_BLOCKS) {
            let mut writer = PackWriter::create(kind);
            for block in pack_chunks.chunks(BLOCK_CHUNKS) {
                let plain: Vec<u8> = block.iter().flat_map(|(_, bytes)| bytes.clone()).collect();
                let mut frame = Vec::new();
                compressor.compress(&plain, &mut frame).unwrap();
                let list = block.iter().map(|(id, bytes)| (*id, bytes.len() as u32)).collect();
                writer.push(&frame, plain.len() as u32, list);
            }
            let pack = writer.finish(self.keyring.pack_recipient(kind)).unwrap();
            let sealed_len = pack.body.len() as u64;
            self.client.create(&ObjectKey::new(pack_key(&pack.name)).unwrap(), pack.body).unwrap();
            self.written.push(pack.name);
            rows.add_pack(PackRow { name: pack.name, kind, sealed_len }, &pack.directory);
        }
        rows
    }

    pub fn keys(&self, prefix: &str) -> Vec<ObjectKey> {
        self.client.list(prefix).unwrap().into_iter().map(|meta| meta.key).collect()
    }

    pub fn get(&self, key: &ObjectKey) -> Bytes {
        self.client.get(key).unwrap()
    }

    /// The packs of `kind`, in the order in which they were written. Their names are random.
    pub fn packs_of(&self, kind: ChunkKind) -> Vec<ObjectKey> {
        let mut packs = self.open().index().packs().to_vec();
        packs.sort_by_key(|pack| self.written.iter().position(|name| *name == pack.name));
        packs.iter().filter(|p| p.kind == kind).map(|p| ObjectKey::new(pack_key(&p.name)).unwrap()).collect()
    }
}

fn rand_u64() -> u64 {
    u64::from_le_bytes(crate::crypto::derive::random_bytes())
}

/// Incompressible bytes without repetition.
pub fn noise(seed: u64, len: usize) -> Vec<u8> {
    let mut bytes = vec![0; len];
    blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut bytes);
    bytes
}
