//! A repository whose backups are a few chunks each, and a record of what must be there.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::convert::Infallible;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::base::ids::{ChunkId, ChunkKind, ObjectHash, PackName, SnapshotId};
use crate::base::monitor::{Interrupt, NullMonitor, SharedMonitor};
use crate::base::role::Role;
use crate::base::time::{Clock, Timestamp};
use crate::compress::Compressor;
use crate::index::rows::PackRow;
use crate::index::segment::SegmentRows;
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::regroup::RegroupLimits;
use crate::maintain::collect::repack::RepackLimits;
use crate::maintain::collect::report::CollectReport;
use crate::maintain::collect::tests::replicas::client_of;
use crate::maintain::collect::{AwaitedSnapshots, CollectContext, CollectOptions, collect, run_phases};
use crate::pack::reader::{PackReader, chunk_id, pack_key, pack_name};
use crate::pack::writer::PackWriter;
use crate::repo::config::{ChunkerSpec, Config};
use crate::repo::keys::keyring::Keyring;
use crate::repo::keys::slots::NewSlot;
use crate::repo::open::{LocalPaths, OpenError, Repository};
use crate::repo::read::IndexedRepository;
use crate::repo::snapshot::attachment::Attachment;
use crate::repo::snapshot::chain::{ChainError, ChainLock};
use crate::repo::snapshot::session::{SessionError, WriteSession, parse_session_key, retry_until_valid};
use crate::repo::snapshot::{RootChunks, Snapshot};
use crate::repo::tree::{ChunkList, EntryKind, TreeEntry, encode_entry};
use crate::repo::validity::decisions::{self, Decisions};
use crate::store::BlockingStore as _;
use crate::store::client::Client;
use crate::store::key::ObjectKey;
use crate::store::memory::MemoryStore;

/// Making keys takes longer than everything else in a short run.
static KEYS: LazyLock<(Config, Keyring)> = LazyLock::new(|| {
    let spec = ChunkerSpec { algorithm: "test".into(), parameters: Default::default() };
    let (mut config, keyring) = Keyring::create(spec, "owner", Timestamp::default());
    config.set_exclusive_create(true);
    (config, keyring)
});

/// The key of a host that leaves.
pub static LEAVER: LazyLock<Keyring> = LazyLock::new(|| writer("leaver"));

fn writer(name: &str) -> Keyring {
    let created = Timestamp::default();
    let new = NewSlot { role: Role::Writer, label: name, host: "host", group: None, created };
    Keyring::from_contents(KEYS.1.contents_for(&new).unwrap(), &KEYS.0, name).unwrap()
}

/// A clock that moves on by a second whenever it is read.
#[derive(Debug, Default)]
pub struct Ticking(AtomicI64);

impl Clock for Ticking {
    fn now(&self) -> Timestamp {
        Timestamp { seconds: 1_700_000_000 + self.0.fetch_add(1, Ordering::Relaxed), nanos: 0 }
    }

    fn elapsed(&self) -> Duration {
        Duration::from_secs(self.0.fetch_add(1, Ordering::Relaxed) as u64)
    }
}

/// The facts known from outside.
#[derive(Debug, Default)]
pub struct Known {
    pub packs: HashMap<PackName, Vec<ChunkId>>,
    /// Of every snapshot that may have been stored: its epoch's number and its chunks.
    pub snapshots: HashMap<SnapshotId, (u64, Vec<ChunkId>)>,
    pub acknowledged: BTreeSet<SnapshotId>,
    /// Snapshots that need not be there.
    pub unwanted: HashSet<SnapshotId>,
    /// Snapshots of the host that leaves.
    pub by_leaver: HashSet<SnapshotId>,
    /// Of every acknowledged snapshot: the hash of its record, and of the one that it follows.
    pub links: HashMap<SnapshotId, (ObjectHash, Option<ObjectHash>)>,
    /// The last snapshot of each state directory.
    pub parents: HashMap<PathBuf, SnapshotId>,
    /// Snapshots whose records are lost or damaged at the moment, and those whose records ever were.
    pub away: HashSet<SnapshotId>,
    pub harmed: HashSet<SnapshotId>,
    /// What the next snapshot has beside its files.
    pub attachments: Vec<Attachment>,
}

pub struct World {
    /// The only store, or the first replica.
    pub store: MemoryStore,
    pub stores: Vec<MemoryStore>,
    pub clock: Ticking,
    pub known: Mutex<Known>,
    pub interrupt: Interrupt,
    /// Backups count as acknowledged even if a collection has overtaken them.
    pub ignores_the_floor: bool,
    /// If set, a backup puts all its files into one pack, so that there is something to repack.
    pub repack: Option<RepackLimits>,
    pub regroups: bool,
    /// If not set, backups do not announce their snapshots, like those of earlier releases.
    pub announces: bool,
    pub max_time: Option<Duration>,
    pub takes_over: bool,
    /// If not set, a collection makes do with a quorum of replicas, which the protocol has to survive.
    pub demands_all: bool,
    pub machine: &'static str,
    pub local: tempfile::TempDir,
}

impl World {
    pub fn new() -> Self {
        Self::on(1)
    }

    pub fn on(replicas: usize) -> Self {
        let stores: Vec<MemoryStore> = (0..replicas).map(|_| MemoryStore::timed()).collect();
        let client = client_of(&stores, None);
        KEYS.0.create(&client, KEYS.1.root_key("tests").unwrap()).unwrap();
        // Nothing here has to outlive the test, so it need not wait for a disk.
        let memory = Path::new("/dev/shm");
        let base: PathBuf = if memory.is_dir() { memory.into() } else { std::env::temp_dir() };
        let local = tempfile::tempdir_in(base).unwrap();
        let (clock, known, interrupt) = Default::default();
        Self {
            store: stores[0].clone(),
            stores,
            clock,
            known,
            interrupt,
            ignores_the_floor: false,
            repack: None,
            regroups: false,
            announces: false,
            max_time: None,
            takes_over: false,
            demands_all: replicas == 1,
            machine: "here",
            local,
        }
    }

    pub fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn keyring(&self) -> &Keyring {
        &KEYS.1
    }

    pub fn client(&self) -> Client {
        client_of(&self.stores, None)
    }

    /// The repository as machine `name` sees it through `client`.
    pub fn repository(&self, name: &str, client: Client) -> Repository {
        self.repository_of(KEYS.1.clone(), name, client)
    }

    /// The repository as the holder of another key opens it.
    pub fn repository_of(&self, keyring: Keyring, name: &str, client: Client) -> Repository {
        let at = |what: &str| self.local.path().join(name).join(what);
        let paths = LocalPaths { cache: at("cache"), state: at("state"), monitor: SharedMonitor::default() };
        Repository::from_parts(client, KEYS.0.clone(), keyring, None, paths).unwrap()
    }

    /// The repository as if its store let several racing writers of one record win.
    pub fn without_exclusion(&self) -> Repository {
        let mut config = KEYS.0.clone();
        config.set_exclusive_create(false);
        let at = |what: &str| self.local.path().join("lone").join(what);
        let paths = LocalPaths { cache: at("cache"), state: at("state"), monitor: SharedMonitor::default() };
        Repository::from_parts(self.client(), config, KEYS.1.clone(), None, paths).unwrap()
    }

    pub fn plain(&self) -> Repository {
        self.repository("plain", self.client())
    }

    /// The repository as a writer of its own sees it.
    pub fn writer(&self, name: &str) -> Repository {
        self.repository_of(writer(name), name, self.client())
    }

    /// Publishes a pack that is said to hold `content`, and does not.
    pub fn lie(&self, repository: &Repository, content: u64) {
        let id = chunk_id(&KEYS.1.chunk_key(ChunkKind::Data), &bytes_of(content));
        let begun = repository.clone().begin_session("host", self.clock.now()).unwrap();
        let mut rows = self.pack(&begun.1, ChunkKind::Data, &[(id, bytes_of(content + 1))]).unwrap();
        begun.0.publish(repository.keyring(), &mut rows).unwrap();
        begun.0.abandon();
    }

    /// Backs up files with these contents, as a backup does.
    pub fn back_up(&self, repository: &Repository, contents: &[u64]) -> Result<Snapshot, OpenError> {
        self.back_up_as("host", repository, contents)
    }

    pub fn back_up_as(
        &self,
        host: &str,
        repository: &Repository,
        contents: &[u64],
    ) -> Result<Snapshot, OpenError> {
        let attempt = |_| -> Result<Snapshot, OpenError> {
            let (session, indexed, _) = repository.clone().begin_session(host, self.clock.now())?;
            Ok(self.finish(session, &indexed, contents)?)
        };
        retry_until_valid(attempt, |error| {
            matches!(error, OpenError::Session(SessionError::InvalidatedByPrune))
        })
    }

    /// Backs up from where the session has begun and the index is at hand.
    pub fn finish(
        &self,
        session: WriteSession,
        indexed: &IndexedRepository,
        contents: &[u64],
    ) -> Result<Snapshot, SessionError> {
        let keyring = indexed.repository().keyring();
        let mut needed = Vec::new();
        let mut tree = Vec::new();
        let mut put = |kind: ChunkKind, contents: Vec<Vec<u8>>| -> Result<Vec<ChunkId>, SessionError> {
            let key = KEYS.1.chunk_key(kind);
            let mut chunks: Vec<_> =
                contents.into_iter().map(|bytes| (chunk_id(&key, &bytes), bytes)).collect();
            let ids: Vec<ChunkId> = chunks.iter().map(|(id, _)| *id).collect();
            needed.extend(&ids);
            chunks.retain(|(id, _)| !indexed.index().contains(id));
            for chunks in chunks.chunks(if self.repack.is_some() { usize::MAX } else { 1 }) {
                let mut rows = self.pack(indexed, kind, chunks).map_err(SessionError::Store)?;
                session.publish(keyring, &mut rows)?;
            }
            Ok(ids)
        };
        let ids = put(ChunkKind::Data, contents.iter().copied().map(bytes_of).collect())?;
        for (content, id) in contents.iter().zip(ids) {
            let size = bytes_of(*content).len() as u64;
            encode_entry(&file(&format!("{content:03}"), vec![id], size), &mut tree).unwrap();
        }
        let root = ChunkList { ids: put(ChunkKind::Meta, vec![tree])?, indirect: false };
        if self.announces {
            session.publish_last(keyring, &mut SegmentRows::default())?;
        }
        let segments = session.segments();
        let time = self.clock.now();
        let (host, state) =
            (parse_session_key(session.key().as_str()).unwrap().0, indexed.repository().state_dir());
        let chain = match ChainLock::acquire(indexed.repository(), host, &session.epoch_state().epoch) {
            Err(ChainError::Store(error)) => return Err(SessionError::Store(error)),
            chain => chain.unwrap(),
        };
        let parent = self.known().parents.get(&state).copied();
        let mut snapshot = Snapshot {
            sequence: 1,
            sources: vec!["/".into()],
            root: RootChunks::encode(&root),
            parent,
            segments: segments.names.len() as u32,
            last_segment: segments.last,
            epoch: session.epoch(),
            attachments: std::mem::take(&mut self.known().attachments),
            tool: "test".into(),
            ..Snapshot::empty(session.id(), host, time)
        };
        chain.link(&mut snapshot);
        self.known().snapshots.insert(snapshot.id, (snapshot.epoch, needed));
        if keyring.signing_key().public() == LEAVER.signing_key().public() {
            self.known().by_leaver.insert(snapshot.id);
        }
        match session.commit(keyring, &snapshot) {
            Err(SessionError::InvalidatedByPrune) if self.ignores_the_floor => {}
            result => {
                let hash = result?;
                chain.extend(snapshot.id, hash, snapshot.epoch, time, true).unwrap();
                self.known().links.insert(snapshot.id, (hash, snapshot.previous));
                self.known().parents.insert(state, snapshot.id);
            }
        }
        self.known().acknowledged.insert(snapshot.id);
        Ok(snapshot)
    }

    fn pack(
        &self,
        indexed: &IndexedRepository,
        kind: ChunkKind,
        chunks: &[(ChunkId, Vec<u8>)],
    ) -> Result<SegmentRows, crate::store::error::StoreError> {
        let mut writer = PackWriter::create(kind);
        for (id, bytes) in chunks {
            let mut frame = Vec::new();
            Compressor::new(3).unwrap().compress(bytes, &mut frame).unwrap();
            writer.push(&frame, bytes.len() as u32, vec![(*id, bytes.len() as u32)]);
        }
        let pack = writer.finish(KEYS.1.pack_recipient(kind)).unwrap();
        self.known().packs.insert(pack.name, chunks.iter().map(|(id, _)| *id).collect());
        let sealed_len = pack.body.len() as u64;
        indexed.repository().client().create(&ObjectKey::new(pack_key(&pack.name))?, pack.body)?;
        let mut rows = SegmentRows::default();
        rows.add_pack(PackRow { name: pack.name, kind, sealed_len }, &pack.directory);
        Ok(rows)
    }

    /// Collects garbage once; waits for no backup where `patience` is zero.
    pub fn collect(
        &self,
        repository: &Repository,
        patience: Duration,
    ) -> Result<CollectReport, CollectError> {
        let context = CollectContext {
            repository,
            monitor: &NullMonitor,
            interrupt: &self.interrupt,
            clock: &self.clock,
            machine: self.machine,
            awaited: &AwaitedSnapshots::None,
        };
        let options = CollectOptions {
            is_dry_run: false,
            only_deletes: false,
            session_timeout: patience,
            max_time: self.max_time,
            repack: self.repack,
            regroup: self.regroups.then_some(RegroupLimits {
                min_gain_bytes: 0,
                min_overhead_bytes: 0,
                max_bytes: u64::MAX,
            }),
            takes_over: self.takes_over,
            keeps_replaced: false,
            deletes_revoked: true,
        };
        if self.demands_all { collect(context, options) } else { run_phases(context, options) }
    }

    pub fn forget(&self, repository: &Repository, id: SnapshotId) -> Result<(), decisions::DecisionError> {
        self.known().unwanted.insert(id);
        let new = Decisions::read(repository.client(), &KEYS.1)?.forget(&[id]);
        decisions::write_decision(repository.client(), &KEYS.1, new, self.clock.now()).map(drop)
    }

    /// The keys below `prefix` that at least `holders` stores have.
    pub fn keys(&self, prefix: &str, holders: usize) -> Vec<ObjectKey> {
        let listed = self.stores.iter().flat_map(|store| store.blocking_list(prefix).unwrap());
        let mut keys: Vec<ObjectKey> = listed.map(|meta| meta.key).collect();
        keys.sort_unstable();
        keys.chunk_by(PartialEq::eq)
            .filter(|same| same.len() >= holders)
            .map(|same| same[0].clone())
            .collect()
    }

    /// The chunks that a majority of the stores has.
    pub fn chunks_there(&self) -> HashSet<ChunkId> {
        self.keys("packs/", self.stores.len() / 2 + 1).iter().flat_map(|key| self.chunks_in(key)).collect()
    }

    /// The chunks of a stored pack. Those that a collector has written are read from the pack itself.
    pub fn chunks_in(&self, key: &ObjectKey) -> Vec<ChunkId> {
        let read = || {
            let body = self.stores.iter().find_map(|store| store.blocking_get(key, u64::MAX).ok()).unwrap();
            let mut fetch =
                |at: Range<u64>| Ok::<_, Infallible>(body.slice(at.start as usize..at.end as usize));
            let identities =
                [KEYS.1.meta_identities("tests").unwrap(), KEYS.1.data_identities("tests").unwrap()];
            let reader =
                identities.iter().find_map(|one| PackReader::open(one, body.len() as u64, fetch).ok());
            let blocks = reader.unwrap().read_directory(&mut fetch).unwrap().blocks;
            blocks.into_iter().flat_map(|block| block.chunks).map(|(id, _)| id).collect()
        };
        self.known().packs.entry(pack_name(key.as_str()).unwrap()).or_insert_with(read).clone()
    }

    /// Whether everything that the snapshot needs is there.
    pub fn is_whole(&self, id: &SnapshotId) -> bool {
        let there = self.chunks_there();
        self.known().snapshots[id].1.iter().all(|chunk| there.contains(chunk))
    }

    pub fn store_has_snapshot(&self, id: &SnapshotId) -> bool {
        let key = crate::repo::snapshot::object_key("host", id).unwrap();
        self.stores.iter().any(|store| store.blocking_stat(&key).is_ok())
    }

    pub fn count(&self, prefix: &str) -> usize {
        self.keys(prefix, 1).len()
    }
}

/// All contents are versions of each other.
pub fn bytes_of(content: u64) -> Vec<u8> {
    let mut bytes = vec![0; 152];
    blake3::Hasher::new().finalize_xof().fill(&mut bytes);
    [&bytes[..], &content.to_le_bytes()].concat()
}

fn file(name: &str, ids: Vec<ChunkId>, size: u64) -> TreeEntry {
    let bare = TreeEntry::minimal(name.as_bytes(), EntryKind::File, 0o644, (0, 0), Timestamp::default());
    TreeEntry { size, chunks: ChunkList { ids, indirect: false }, ..bare }
}
