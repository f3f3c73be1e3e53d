//! Makes a repository with the objects of terabytes, but with tiny chunks.
//!
//! Each host has a writer's key. Each night it adds `/data/<night / 32>/<night>/file` in a pack of its own, and
//! stores the changed trees in another. Beside the file of the first night lies `two`, of two bytes. The segments
//! of a host are merged, as after `prune`.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use engine::base::ids::{ChunkId, ChunkKind, ObjectHash};
use engine::base::role::Role;
use engine::base::time::{Clock as _, Timestamp};
use engine::compress::Compressor;
use engine::crypto::derive::random_bytes;
use engine::crypto::identities::IdentitySet;
use engine::crypto::prompts::{KeyPrompts, NoPrompts};
use engine::index::rows::PackRow;
use engine::index::segment::SegmentRows;
use engine::maintain::collect::segments;
use engine::pack::reader::{chunk_id, pack_key};
use engine::pack::writer::PackWriter;
use engine::repo::config::Config;
use engine::repo::keys::keyring::Keyring;
use engine::repo::keys::slots::NewSlot;
use engine::repo::open::{LocalPaths, Repository};
use engine::repo::snapshot::{self, RootChunks};
use engine::repo::tree::{ChunkList, EntryKind, TreeEntry, encode_entry};
use engine::store::client::Client;
use engine::store::key::ObjectKey;
use engine::store::sidecar::ratio::{ParityChoice, ParityRatio};
use engine::sys::clock::SystemClock;
use engine::sys::{parallel, process};

const FOLDER_NIGHTS: u64 = 32;

pub type Failure = Box<dyn std::error::Error + Send + Sync>;

#[derive(Clone, Copy)]
pub struct Shape {
    pub hosts: u64,
    pub nights: u64,
    /// Of each night's file; at most 1,024.
    pub chunks: usize,
}

impl Shape {
    /// The first host has larger chunks, so that its packs outweigh their index.
    pub fn contents(self, host: u64, night: u64) -> Vec<u8> {
        let mut bytes = vec![0; self.chunks * if host == 0 { 4096 } else { 16 }];
        blake3::Hasher::new().update(format!("{host} {night}").as_bytes()).finalize_xof().fill(&mut bytes);
        bytes
    }
}

/// Fills `work/repo`, which `work/identity` opens.
pub fn fill(work: &Path, shape: Shape) -> Result<(), Failure> {
    let store = engine::store::open(&work.join("repo").to_string_lossy(), false, &Default::default())?;
    let client = Client::new(store)?.with_sidecars(ParityChoice::Fixed(ParityRatio::DEFAULT), None);
    let prompts: Arc<dyn KeyPrompts> = Arc::new(NoPrompts);
    let identities = IdentitySet::parse(&std::fs::read(work.join("identity"))?, "identity", &prompts)?;
    let local = tempfile::tempdir()?;
    let paths =
        LocalPaths { cache: local.path().into(), state: local.path().into(), monitor: Default::default() };
    let repository =
        Repository::open(client.clone(), Config::load(&client)?, &identities, Role::Restorer, None, paths)?;
    parallel::try_map(process::cpu_count(), &Vec::from_iter(0..shape.hosts), |host| {
        fill_host(&repository, shape, *host)
    })
    .map(drop)
}

fn fill_host(repository: &Repository, shape: Shape, number: u64) -> Result<(), Failure> {
    let (host, now) = (format!("host{number}"), SystemClock.now());
    let slot = NewSlot { role: Role::Writer, label: &host, host: &host, group: None, created: now };
    let keyring =
        Keyring::from_contents(repository.keyring().contents_for(&slot)?, repository.config(), &host)?;
    let mut packer = Packer {
        repository,
        compressor: Compressor::new(1)?,
        block: Vec::new(),
        chunks: Vec::new(),
        rows: SegmentRows::default(),
    };
    let (mut folders, mut nights, mut previous) = (Vec::new(), Vec::new(), None);
    for night in 0..shape.nights {
        let contents = shape.contents(number, night);
        let mut files = vec![packer.file("file", &contents, contents.len() / shape.chunks)];
        files.extend((night == 0).then(|| packer.file("two", b"ok", 2)));
        packer.store(ChunkKind::Data)?;

        nights.truncate((night % FOLDER_NIGHTS) as usize);
        nights.push(packer.directory(&format!("{night:05}"), &files)?);
        folders.truncate((night / FOLDER_NIGHTS) as usize);
        folders.push(packer.directory(&format!("{:03}", night / FOLDER_NIGHTS), &nights)?);
        let data = packer.directory("data", &folders)?;
        let root = RootChunks::encode(&packer.directory("", &[data])?.chunks);
        packer.store(ChunkKind::Meta)?;

        let (id, time) = (
            snapshot::id_of(&host, random_bytes()),
            now.minus(Duration::from_secs((shape.nights - night) * 86_400)),
        );
        let record = serde_json::json!({
            "schema": snapshot::SCHEMA, "id": id, "host": host, "sequence": night + 1, "previous": previous,
            "time": time, "finished": time, "job": "files", "sources": ["/data"], "root": root,
            "segments": 0, "epoch": 0, "faults": 0, "statistics": {}, "tool": "fill",
        });
        let object = snapshot::encode(&keyring, &serde_json::from_str(&record.to_string())?)?;
        previous = Some(ObjectHash(*blake3::hash(&object).as_bytes()));
        repository.client().create(&snapshot::object_key(&host, &id)?, object.into())?;
    }
    Ok(segments::write(repository, &mut packer.rows, keyring.certificate(), Vec::new())?)
}

/// Makes packs of one block.
struct Packer<'a> {
    repository: &'a Repository,
    compressor: Compressor,
    block: Vec<u8>,
    chunks: Vec<(ChunkId, u32)>,
    rows: SegmentRows,
}

impl Packer<'_> {
    fn put(&mut self, kind: ChunkKind, contents: &[u8], chunk_bytes: usize) -> ChunkList {
        let (key, first) = (self.repository.keyring().chunk_key(kind), self.chunks.len());
        self.chunks
            .extend(contents.chunks(chunk_bytes).map(|chunk| (chunk_id(&key, chunk), chunk.len() as u32)));
        self.block.extend_from_slice(contents);
        ChunkList { ids: self.chunks[first..].iter().map(|(id, _)| *id).collect(), indirect: false }
    }

    fn file(&mut self, name: &str, contents: &[u8], chunk_bytes: usize) -> TreeEntry {
        TreeEntry {
            size: contents.len() as u64,
            ..entry(name, EntryKind::File, self.put(ChunkKind::Data, contents, chunk_bytes))
        }
    }

    fn directory(&mut self, name: &str, entries: &[TreeEntry]) -> Result<TreeEntry, Failure> {
        let mut tree = Vec::new();
        entries.iter().try_for_each(|entry| encode_entry(entry, &mut tree))?;
        Ok(entry(name, EntryKind::Dir, self.put(ChunkKind::Meta, &tree, tree.len())))
    }

    fn store(&mut self, kind: ChunkKind) -> Result<(), Failure> {
        let (mut writer, mut frame, block) =
            (PackWriter::create(kind), Vec::new(), std::mem::take(&mut self.block));
        self.compressor.compress(&block, &mut frame)?;
        writer.push(&frame, block.len() as u32, std::mem::take(&mut self.chunks));
        let pack = writer.finish(self.repository.keyring().pack_recipient(kind))?;
        self.rows
            .add_pack(PackRow { name: pack.name, kind, sealed_len: pack.body.len() as u64 }, &pack.directory);
        Ok(self.repository.client().create(&ObjectKey::new(pack_key(&pack.name))?, pack.body)?)
    }
}

fn entry(name: &str, kind: EntryKind, chunks: ChunkList) -> TreeEntry {
    TreeEntry {
        chunks,
        ..TreeEntry::minimal(name.as_bytes(), kind, 0o755, process::uid_and_gid(), Timestamp::default())
    }
}
