//! Tests that a run returns exactly the rows it was made from, or reports that it is broken.

use std::collections::HashSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::base::ids::{ChunkId, ChunkKind, PackName, SegmentName, SnapshotId};
use crate::base::monitor::SharedMonitor;
use crate::crypto::x25519::Identity;
use crate::index::cache::Index;
use crate::index::fetch::SegmentReader;
use crate::index::rows::{ChunkLocation, PackRow};
use crate::index::run::IndexRun;
use crate::index::run_writer::{KeepFilter, MergeSource, build_run_in_memory, write_run};
use crate::index::segment::{SegmentHeader, SegmentRows, encode_segment, segment_key};
use crate::index::trust::{Publisher, PublisherTrust, SegmentOrigin, TrustGroup};
use crate::pack::directory::{PackBlock, PackDirectory};
use crate::store::client::Client;
use crate::store::key::ObjectKey;
use crate::store::memory::MemoryStore;

const CHUNKS: u32 = 3000;

fn id(number: u32) -> ChunkId {
    ChunkId(*blake3::hash(&number.to_le_bytes()).as_bytes())
}

/// One pack with the chunks `first..first + CHUNKS`, ten in each block.
fn rows(first: u32, pack: u8) -> SegmentRows {
    let block = |at: u32| PackBlock {
        offset: at * 50,
        frame_len: 50,
        raw_len: 1000,
        chunks: (0..10).map(|n| (id(first + at * 10 + n), 100)).collect(),
    };
    let directory = PackDirectory { kind: ChunkKind::Data, blocks: (0..CHUNKS / 10).map(block).collect() };
    let mut rows = SegmentRows::default();
    let row = PackRow { name: PackName([pack; 16]), kind: ChunkKind::Data, sealed_len: 1 << 20 };
    rows.add_pack(row, &directory);
    rows.sort();
    rows
}

fn expected(number: u32, first: u32, pack: u8) -> ChunkLocation {
    let at = number - first;
    ChunkLocation {
        pack: PackName([pack; 16]),
        kind: ChunkKind::Data,
        pack_len: 1 << 20,
        block_offset: at / 10 * 50,
        frame_len: 50,
        raw_len: 1000,
        offset: at % 10 * 100,
        len: 100,
    }
}

fn two_runs(directory: &Path) -> (IndexRun, IndexRun) {
    let run = |first, pack| {
        let origin = SegmentOrigin { name: SegmentName([pack; 16]), publisher: Publisher::default() };
        let keep = KeepFilter { present: &[origin.name].into(), obsolete: &HashSet::new() };
        write_run(directory, &[MergeSource::Rows(&[origin], &rows(first, pack), &[0])], &keep).unwrap()
    };
    (run(0, 1), run(CHUNKS, 2))
}

#[test]
fn merged_runs_know_every_chunk_and_leave_out_packs_that_nobody_needs() {
    let dir = tempfile::tempdir().unwrap();
    let (one, two) = two_runs(dir.path());
    let present = HashSet::from([SegmentName([1; 16])]);
    let sources = [MergeSource::Run(&one), MergeSource::Run(&two)];
    let all =
        build_run_in_memory(&sources, &KeepFilter { present: &present, obsolete: &HashSet::new() }).unwrap();
    let none = HashSet::from([PackName([1; 16]), PackName([2; 16])]);
    let some = build_run_in_memory(&sources, &KeepFilter { present: &present, obsolete: &none }).unwrap();
    assert_eq!((all.chunk_count, some.chunk_count), (6000, 3000));
    assert_eq!((all.sources.len(), all.sources[0].name), (1, SegmentName([1; 16])));
    assert_eq!(all.packs[1].1, u32::MAX);
    for number in 0..2 * CHUNKS {
        let (first, pack) = if number < CHUNKS { (0, 1) } else { (CHUNKS, 2) };
        let found = all.find(&id(number), &mut |_| true).unwrap();
        assert_eq!(found, Some(expected(number, first, pack)));
        assert_eq!(all.find(&id(number), &mut |_| false), Ok(None));
        assert_eq!(some.find(&id(number), &mut |_| true).unwrap().is_some(), number < CHUNKS);
    }
    assert!((7000..9000).all(|number| all.find(&id(number), &mut |_| true) == Ok(None)));
    assert!(all.rows().map(|row| row.unwrap().id).is_sorted());
}

#[test]
fn a_run_that_was_changed_anywhere_is_broken_and_never_wrong() {
    let dir = tempfile::tempdir().unwrap();
    let (run, _) = two_runs(dir.path());
    let path = run.path().unwrap();
    let whole = std::fs::read(path).unwrap();
    for at in (0..whole.len()).step_by(997) {
        let mut bytes = whole.clone();
        bytes[at] ^= 1;
        std::fs::write(path, &bytes).unwrap();
        let Some(changed) = IndexRun::open(path) else { continue };
        let mut broken = 0;
        for number in 0..CHUNKS {
            match changed.find(&id(number), &mut |_| true) {
                Ok(found) => assert_eq!(found, Some(expected(number, 0, 1)), "byte {at}"),
                Err(_) => broken += 1,
            }
        }
        assert!(broken > 0, "byte {at}");
    }
    // If the file is truncated while open, look-ups return an error and the process survives.
    std::fs::write(path, &whole).unwrap();
    let open = IndexRun::open(path).unwrap();
    std::fs::write(path, "").unwrap();
    assert!(open.find(&id(1), &mut |_| true).is_err());
    assert!(open.rows().any(|row| row.is_err()));
}

#[test]
fn runs_are_merged_while_a_session_goes_on() {
    let dir = tempfile::tempdir().unwrap();
    let client = Client::new(Arc::new(MemoryStore::new())).unwrap();
    let segments = SegmentReader::new(client, Vec::new(), Box::new(|_| Ok(Publisher::default())));
    let index =
        Index::open(segments, dir.path(), PublisherTrust::default(), SharedMonitor::default()).unwrap();
    for number in 0..30u8 {
        index.add_segment(SegmentName([number; 16]), &mut rows(u32::from(number) * CHUNKS, number));
        assert!(std::fs::read_dir(dir.path()).unwrap().count() <= 9);
    }
    assert_eq!((index.segments().len(), index.chunk_count()), (30, 30 * u64::from(CHUNKS)));
    assert!((0..30 * CHUNKS).step_by(7).all(|number| index.contains(&id(number))));
}

#[test]
fn a_segment_that_is_merged_into_another_while_it_is_read_is_no_damage() {
    let dir = tempfile::tempdir().unwrap();
    let client = Client::new(Arc::new(MemoryStore::new())).unwrap();
    let identity = Identity::generate();
    let recipient = identity.to_recipient();
    let key = |name: u8| ObjectKey::new(segment_key(&SegmentName([name; 16]))).unwrap();
    let put = move |client: &Client, name: u8, rows: &SegmentRows| {
        let header = SegmentHeader::first(SnapshotId([0; 16]), "host", ());
        client.create(&key(name), encode_segment(&header, rows, &recipient, |_| [0; 64]).unwrap()).unwrap();
    };
    (0..20).for_each(|name| put(&client, name, &rows(u32::from(name) * CHUNKS, name)));
    let (store, is_merged) = (client.clone(), AtomicBool::new(false));
    // Segments are fetched in the order of their names, a few at a time, so the last one has not been
    // requested yet.
    let merge = move |_: &_| {
        if !is_merged.swap(true, Ordering::Relaxed) {
            store.delete(&key(19)).unwrap();
            put(&store, 20, &rows(19 * CHUNKS, 19));
        }
        Ok(Publisher::default())
    };
    let segments = SegmentReader::new(client, vec![identity], Box::new(merge));
    let index =
        Index::open(segments, dir.path(), PublisherTrust::default(), SharedMonitor::default()).unwrap();
    assert_eq!(index.damaged_segments().len(), 0);
    assert!((0..20 * CHUNKS).step_by(7).all(|number| index.contains(&id(number))));
    assert!(index.segments().contains(&SegmentName([20; 16])));
}

#[test]
fn only_what_a_trusted_key_published_counts_as_stored_and_all_of_it_is_found() {
    let dir = tempfile::tempdir().unwrap();
    let publisher = |number: u8, circle| Publisher { key: [number; 32], trust_group: circle };
    let (own, other) = (publisher(1, TrustGroup::ALONE), publisher(2, TrustGroup::ALONE));
    let restorer = publisher(3, TrustGroup::ALL);
    for (number, publisher) in [other, own, restorer].into_iter().enumerate() {
        let (first, name) = (number as u32 * CHUNKS, SegmentName([number as u8; 16]));
        let keep = KeepFilter { present: &[name].into(), obsolete: &HashSet::new() };
        let rows = rows(first, number as u8);
        write_run(dir.path(), &[MergeSource::Rows(&[SegmentOrigin { name, publisher }], &rows, &[0])], &keep)
            .unwrap();
    }
    let store = MemoryStore::new();
    for number in 0..3u8 {
        store.overwrite(&ObjectKey::new(segment_key(&SegmentName([number; 16]))).unwrap(), vec![0]);
    }
    let client = Client::new(Arc::new(store)).unwrap();
    let segments = SegmentReader::new(client, Vec::new(), Box::new(|_| Err("it was read".into())));
    let index = Index::open(segments, dir.path(), PublisherTrust::of(own), SharedMonitor::default()).unwrap();
    let stored = || [0, 1, 2].map(|number| index.contains(&id(number * CHUNKS)));
    assert_eq!(stored(), [false, true, true]);
    assert!((0..3).all(|number| index.find(ChunkKind::Data, &id(number * CHUNKS)).unwrap().is_some()));
    assert_eq!(index.unshared_packs(), HashSet::from([PackName([0; 16]), PackName([1; 16])]));
    index.revoke([restorer.key]);
    assert_eq!(stored(), [false, true, false]);
}
