//! An attacker with a stolen writer key cannot read, forge, hide or corrupt other hosts' current or future data. Once
//! the key is removed, anything new that it writes is ignored.

use std::collections::BTreeMap;
use std::fs;

use bytes::Bytes;
use engine::base::ids::{ChunkId, ChunkKind, SnapshotId};
use engine::base::monitor::SharedMonitor;
use engine::base::role::Role;
use engine::base::time::Timestamp;
use engine::compress::Compressor;
use engine::crypto::identities::IdentitySet;
use engine::crypto::prompts::{KeyPrompts, NoPrompts};
use engine::crypto::sealed;
use engine::index::rows::{BlockRow, ChunkLocation, ChunkRow, PackRow};
use engine::index::segment::SegmentRows;
use engine::pack::reader::{chunk_id, pack_key};
use engine::pack::writer::PackWriter;
use engine::repo::config::Config;
use engine::repo::open::{LocalPaths, Repository};
use engine::repo::snapshot::session::SessionError;
use engine::repo::snapshot::{self, Snapshot};
use engine::store::client::Client;
use engine::store::key::ObjectKey;
use engine::store::options::StoreOptions;

use crate::keys::{add, as_holder, identity};
use crate::world::{World, assert_same, noise};

/// Data that web1 will store after the attack.
const FUTURE: &[u8] = b"a contract that will be signed tomorrow";

struct Attacker {
    repository: Repository,
}

impl Attacker {
    /// Opens the repository with the stolen key, through the library API.
    fn new(world: &World) -> Self {
        let store =
            engine::store::open(world.path("repo").to_str().unwrap(), false, &StoreOptions::default());
        let client = Client::new(store.unwrap()).unwrap();
        let config = Config::load(&client).unwrap();
        let prompts: std::sync::Arc<dyn KeyPrompts> = std::sync::Arc::new(NoPrompts);
        let key = fs::read(world.path("db1")).unwrap();
        let identities = IdentitySet::parse(&key, "stolen", &prompts).unwrap();
        let at = |name: &str| world.path(format!("thief-{name}"));
        let paths = LocalPaths { cache: at("cache"), state: at("state"), monitor: SharedMonitor::default() };
        let repository = Repository::open(client, config, &identities, Role::Writer, None, paths).unwrap();
        Self { repository }
    }

    fn client(&self) -> &Client {
        self.repository.client()
    }

    fn put(&self, key: &str, body: impl Into<Bytes>) {
        self.client().create(&ObjectKey::new(key).unwrap(), body.into()).unwrap();
    }

    fn now() -> Timestamp {
        Timestamp { seconds: 1_900_000_000, nanos: 0 }
    }

    /// Tries each of the attacker's private keys on every object of other hosts.
    fn read_everything(&self) {
        let keyring = self.repository.keyring();
        assert!(keyring.meta_identities("x").is_err() && keyring.data_identities("x").is_err());
        for folder in ["packs/", "snapshots/"] {
            for meta in self.client().list(folder).unwrap() {
                let object = self.client().get(&meta.key).unwrap();
                assert!(sealed::open(keyring.index_identities(), &object).is_err(), "{}", meta.key);
            }
        }
    }

    /// Writes false index entries: every known chunk, and one future chunk, is in one of the attacker's packs, and
    /// every other host's pack is shorter, of another kind, or has other contents.
    fn forge_index(&self) {
        let session = self.repository.clone().begin_session("db1", Self::now()).unwrap();
        let mut places: BTreeMap<ChunkId, ChunkLocation> = BTreeMap::new();
        session.1.index().for_each(|id, place| {
            places.insert(*id, *place);
        });
        let keyring = self.repository.keyring();
        let future = chunk_id(&keyring.chunk_key(ChunkKind::Data), FUTURE);
        for kind in [ChunkKind::Data, ChunkKind::Meta] {
            let junk = noise(100_000, 9);
            let (mut writer, mut frame) = (PackWriter::create(kind), Vec::new());
            Compressor::new(3).unwrap().compress(&junk, &mut frame).unwrap();
            writer.push(&frame, junk.len() as u32, vec![(future, junk.len() as u32)]);
            let pack = writer.finish(keyring.pack_recipient(kind)).unwrap();
            let row = PackRow { name: pack.name, kind, sealed_len: pack.body.len() as u64 };
            self.put(&pack_key(&pack.name), pack.body);
            let mut rows = SegmentRows::default();
            rows.add_pack(row, &pack.directory);
            rows.chunks.extend(places.keys().map(|id| ChunkRow { id: *id, block: 0, offset: 7, len: 1234 }));
            session.0.publish(keyring, &mut rows).unwrap();
        }
        for (number, place) in places.values().enumerate() {
            let other = if place.kind == ChunkKind::Data { ChunkKind::Meta } else { ChunkKind::Data };
            let pack = |kind, sealed_len| PackRow { name: place.pack, kind, sealed_len };
            let packs = vec![
                pack(place.kind, place.pack_len - 1),
                pack(other, place.pack_len),
                pack(place.kind, place.pack_len),
            ];
            let block =
                |pack| BlockRow { pack, offset: 0, frame_len: place.frame_len, raw_len: place.raw_len };
            let len = if number % 2 == 0 { place.len } else { place.len.max(2) - 1 };
            let chunk = |block| ChunkRow { id: *places.keys().nth(number).unwrap(), block, offset: 0, len };
            let blocks = (0..3).map(block).collect();
            let mut rows = SegmentRows { packs, blocks, chunks: (0..3).map(chunk).collect() };
            session.0.publish(keyring, &mut rows).unwrap();
        }
        session.0.abandon();
    }

    fn snapshot(&self, host: &str, id: SnapshotId, epoch: u64, time: Timestamp) -> Snapshot {
        let record = serde_json::json!({
            "schema": "lifeboat.snapshot/1", "id": id, "host": host, "sequence": 99, "previous": null,
            "time": time, "finished": time, "sources": ["/"], "root": { "chunks": [] }, "segments": 0,
            "last_segment": null, "epoch": epoch, "faults": 0, "statistics": {}, "tool": "thief",
        });
        serde_json::from_value(record).unwrap()
    }

    /// Signs a snapshot as `host`, and stores it among those of `folder`.
    fn forge(&self, host: &str, folder: &str, id: SnapshotId) {
        self.forge_dated(host, folder, id, 1 << 30, Self::now());
    }

    fn forge_dated(&self, host: &str, folder: &str, id: SnapshotId, epoch: u64, time: Timestamp) {
        let snapshot = self.snapshot(host, id, epoch, time);
        let object = snapshot::encode(self.repository.keyring(), &snapshot).unwrap();
        self.put(&format!("snapshots/{folder}/{id}"), object);
    }

    /// Gives the attacker's snapshots the ids of other hosts' snapshots, so that forgetting one would forget the
    /// other.
    fn reuse_snapshot_ids(&self, ids: &[&String]) {
        for (id, seconds) in ids.iter().zip(1_600_000_000..) {
            let id = SnapshotId::parse(id).unwrap();
            self.forge_dated("db1", "db1", id, 0, Timestamp { seconds, nanos: 0 });
        }
    }

    fn store_junk(&self) {
        let id = |number: u8| id_of("db1", number);
        self.put(&format!("snapshots/db1/{}", id(200)), vec![b'x'; 70 << 20]);
        self.put(&format!("snapshots/db1/{}", id(201)), Vec::new());
        self.put(&format!("sessions/db1/{}", id(202)), "{}");
        self.put(&format!("index/{}", id(203)), vec![0; 1 << 20]);
        self.put(&format!("packs/cb/{}", id(203)), "no pack");
    }
}

fn id_of(host: &str, number: u8) -> SnapshotId {
    snapshot::id_of(host, [number; 12])
}

#[test]
fn a_stolen_writer_key_damages_no_other_host_and_its_new_writes_are_ignored_once_it_is_removed() {
    let world = World::new();
    let source = world.path("source");
    fs::create_dir_all(source.join("dir")).unwrap();
    fs::write(source.join("dir/large"), noise(3_000_000, 1)).unwrap();
    fs::write(source.join("small"), "a text").unwrap();
    for name in ["web1", "db1"] {
        let public = identity(&world, name);
        add(&world, "writer", &public, &["--host", name]);
    }
    let back_up = || {
        let run = as_holder(&world, "web1", &["backup", "source", "--host", "web1", "--json"]);
        assert_eq!(run.status, Some(0), "{run:?}");
        let report: serde_json::Value = serde_json::from_str(&run.stdout).unwrap();
        report["snapshot"].as_str().unwrap().to_owned()
    };
    let before = back_up();
    let state = tempfile::tempdir().unwrap();
    let copied = std::process::Command::new("cp").arg("-a").arg(&source).arg(state.path()).status();
    assert!(copied.unwrap().success());

    let thief = Attacker::new(&world);
    thief.read_everything();
    thief.forge_index();
    thief.forge("web1", "web1", id_of("web1", 1));
    thief.forge("db1", "web1", id_of("web1", 2));
    thief.store_junk();
    (10..90).for_each(|number| thief.forge("db1", "db1", id_of("db1", number)));

    // web1's new data is really stored, although the attacker claimed that it already existed.
    fs::write(source.join("contract"), FUTURE).unwrap();
    fs::remove_dir_all(world.path("state-web1")).unwrap();
    let after = back_up();
    thief.reuse_snapshot_ids(&[&before, &after]);
    let assert_unharmed = |when: &str| {
        for (id, tree) in [(&before, state.path().join("source")), (&after, source.clone())] {
            let target = world.path(format!("{when}-{}", &id[..8]));
            let what = format!("{id}:{}", source.display());
            let run = world.run(&["restore", &what, "--target", target.to_str().unwrap()]);
            assert_eq!(run.status, Some(0), "{when}: {run:?}");
            assert_same(&tree, &target);
        }
        let run = world.run(&["snapshots", "--host", "web1", "--json"]);
        let listed: serde_json::Value = serde_json::from_str(&run.stdout).unwrap();
        let ids = |list: &serde_json::Value| -> Vec<String> {
            let ids = list.as_array().unwrap().iter().map(|one| one["id"].as_str().unwrap().to_owned());
            ids.collect()
        };
        assert_eq!(ids(&listed["snapshots"]), [before.clone(), after.clone()], "{when}: {run:?}");
        let latest = world.run(&["cat", &format!("latest@web1:{}/contract", source.display())]);
        assert!(latest.stdout.as_bytes() == FUTURE, "{when}: {latest:?}");
    };
    assert_unharmed("robbed");

    let removed = world.run(&["key", "remove", "db1"]);
    assert!(
        removed.status == Some(0) && removed.stdout.contains("80 snapshots already signed"),
        "{removed:?}"
    );
    let refused = thief.repository.clone().begin_session("db1", Attacker::now()).err().unwrap();
    let expected = SessionError::Revoked.to_string();
    assert_eq!(refused.to_string(), expected);
    (100..105).for_each(|number| thief.forge("db1", "db1", id_of("db1", number)));
    // Backdating and using the oldest epoch do not help the attacker either.
    let earlier = Timestamp { seconds: 1_500_000_000, nanos: 0 };
    (105..110).for_each(|number| thief.forge_dated("db1", "db1", id_of("db1", number), 0, earlier));
    let listed = world.run(&["snapshots", "--host", "db1"]);
    assert!(listed.stderr.contains("10 snapshots of db1 not listed"), "{listed:?}");
    let checked = format!("{:?}", world.run(&["check"]));
    assert!(checked.contains("10 snapshots of db1 not listed"), "{checked}");
    assert!(!listed.stdout.contains("64646464") && !listed.stdout.contains("69696969"), "{listed:?}");

    // The owner cleans up, which loses nothing either.
    let repaired = world.run(&["repair"]);
    assert!(matches!(repaired.status, Some(0 | 4)), "{repaired:?}");
    for (host, number) in [("web1", 1), ("web1", 2), ("db1", 200), ("db1", 201)] {
        let id = id_of(host, number).to_string();
        assert_eq!(world.run(&["forget", &id]).status, Some(0), "{number}");
    }
    let words = ["forget", "--host", "db1", "--keep-last", "1", "--force", "--max-forget", "100%"];
    assert_eq!(world.run(&words).status, Some(0));
    let read = world.run(&["check", "--read-data"]);
    let has_lost = |id: &String| read.stdout.contains(&format!("web1/{id}"));
    assert!(!has_lost(&before) && !has_lost(&after), "{read:?}");
    assert_eq!(world.run(&["prune"]).status, Some(13));
    let pruned = world.json(&["prune", "--delete-revoked", "--json"]);
    assert_eq!(pruned["ending"], "done", "{pruned}");
    assert_unharmed("cleared");
}
