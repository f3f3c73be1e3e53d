//! Round-trip properties: values written in Lifeboat's formats, or printed for people, are parsed back unchanged.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::fs;
use std::ops::Range;
use std::process::Command;
use std::time::Duration;

use engine::base::ids::{ChunkId, ChunkKind, PackName, SnapshotId};
use engine::base::time::Timestamp;
use engine::base::{duration, period, size};
use engine::compress::compress_record;
use engine::crypto::x25519::Identity;
use engine::filter::EntryPatterns;
use engine::index::rows::PackRow;
use engine::index::segment::{SegmentHeader, SegmentRows, decode_segment, encode_segment};
use engine::pack::reader::PackReader;
use engine::pack::writer::{PackWriter, SealedPack};
use engine::repo::tree::{ChunkList, EntryKind, OmittedEntries, TreeEntry, decode_directory, encode_entry};
use engine::restore::options::literal_pattern;
use engine::text::format;
use proptest::collection::{btree_map, btree_set, vec};
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;

/// Generates the same `cases` in every run, unless `LIFEBOAT_TEST_SEED` sets another seed.
pub fn seeded(cases: u32) -> ProptestConfig {
    ProptestConfig { cases, failure_persistence: None, ..ProptestConfig::default() }
}

/// A file's name: any bytes, any text, or text that looks like the format's own markers.
fn name() -> impl Strategy<Value = Vec<u8>> {
    let text = prop_oneof!["\\PC{1,8}", "(base64:|\\{\"left_out\":|\n|\\\\|\")[a-c]{0,3}"];
    prop_oneof![vec(1..=255u8, 1..12), text.prop_map(String::into_bytes)]
        .prop_filter("no name", |name| !name.contains(&b'/') && !matches!(&name[..], b"." | b".."))
}

fn time() -> impl Strategy<Value = Timestamp> {
    (any::<i64>(), 0..1_000_000_000u32).prop_map(Timestamp::from)
}

prop_compose! {
    /// An entry without its name.
    fn entry()(
        kind in select(vec![
            EntryKind::File, EntryKind::Dir, EntryKind::Symlink, EntryKind::Fifo, EntryKind::Socket,
            EntryKind::CharDev, EntryKind::BlockDev,
        ]),
        (mode, uid, gid, flags) in (0..=0o7777u32, any::<u32>(), any::<u32>(), any::<u32>()),
        (user, group, fault) in (option::of(".{0,5}"), option::of(".{0,5}"), option::of(".{0,9}")),
        (mtime, atime) in (time(), option::of(time())),
        edges in btree_set(any::<u64>(), 1..6),
        target in vec(1..=255u8, 1..12),
        (device, hardlink) in any::<(Option<(u32, u32)>, Option<(u64, u64)>)>(),
        xattrs in btree_map(name(), vec(any::<u8>(), 0..9), 0..3),
        (ids, indirect) in (vec(any::<[u8; 32]>().prop_map(ChunkId), 0..3), any::<bool>()),
    ) -> TreeEntry {
        let edges: Vec<u64> = edges.into_iter().collect();
        let has_chunks = matches!(kind, EntryKind::File | EntryKind::Dir);
        TreeEntry {
            name: Vec::new(), kind, mode, uid, gid, user, group, mtime, atime, device, hardlink, flags, fault,
            sector_bytes: None, acl_names: Vec::new(),
            size: *edges.last().unwrap(),
            holes: edges.as_chunks().0.iter().map(|&[start, end]| (start, end - start)).collect(),
            target: (kind == EntryKind::Symlink).then_some(target),
            xattrs: xattrs.into_iter().collect(),
            chunks: if has_chunks { ChunkList { ids, indirect } } else { ChunkList::default() },
        }
    }
}

/// The chunks of each block of a pack.
fn blocks() -> impl Strategy<Value = Vec<Vec<Vec<u8>>>> {
    vec(vec(vec(any::<u8>(), 1..200), 1..4), 1..4)
}

fn id_of(chunk: &[u8]) -> ChunkId {
    ChunkId(*blake3::hash(chunk).as_bytes())
}

fn pack_of(blocks: &[Vec<Vec<u8>>], identity: &Identity) -> SealedPack {
    let mut writer = PackWriter::create(ChunkKind::Data);
    for block in blocks {
        let raw = block.concat();
        let chunks = block.iter().map(|chunk| (id_of(chunk), chunk.len() as u32)).collect();
        writer.push(&compress_record(&raw, 1).unwrap(), raw.len() as u32, chunks);
    }
    writer.finish(&identity.to_recipient()).unwrap()
}

proptest! {
    #![proptest_config(seeded(128))]

    #[test]
    fn a_tree_is_read_as_it_was_written(
        entries in btree_map(name(), entry(), 0..5),
        names in btree_set(name(), 0..3),
        unread in btree_set(name(), 0..3),
    ) {
        let entries: Vec<TreeEntry> = entries.into_iter().map(|(name, entry)| TreeEntry { name, ..entry }).collect();
        let (names, unread) = (names.into_iter().collect(), unread.into_iter().collect());
        let left_out = OmittedEntries { excluded: names, unreadable: unread, ..OmittedEntries::default() };
        let mut tree = Vec::new();
        left_out.clone().encode(&mut tree).unwrap();
        entries.iter().for_each(|entry| encode_entry(entry, &mut tree).unwrap());
        prop_assert_eq!(decode_directory(&tree).unwrap(), (entries, left_out));
    }

    #[test]
    fn a_packs_directory_finds_every_chunk(blocks in blocks()) {
        let identities = [Identity::generate()];
        let pack = pack_of(&blocks, &identities[0]);
        let mut fetch =
            |range: Range<u64>| Ok::<_, Infallible>(pack.body.slice(range.start as usize..range.end as usize));
        let reader = PackReader::open(&identities, pack.body.len() as u64, fetch).unwrap();
        let directory = reader.verify_all_chunks(&mut fetch, |_, id, chunk| *id == id_of(chunk)).unwrap();
        let listed = directory.blocks.iter().flat_map(|block| &block.chunks).map(|(id, _)| *id);
        prop_assert!(listed.eq(blocks.iter().flatten().map(|chunk| id_of(chunk))));
        prop_assert_eq!(directory, pack.directory.clone());
    }

    #[test]
    fn a_segment_leads_to_the_bytes_of_every_chunk(
        packs in vec(blocks(), 0..3),
        (host, number) in (".{0,9}", any::<u32>()),
    ) {
        let identities = [Identity::generate()];
        let mut rows = SegmentRows::default();
        for (at, blocks) in packs.iter().enumerate() {
            let row = PackRow { name: PackName([at as u8; 16]), kind: ChunkKind::Data, sealed_len: 1 << 20 };
            rows.add_pack(row, &pack_of(blocks, &identities[0]).directory);
        }
        rows.sort();
        let header = SegmentHeader {
epoch: None,
is_last: false,
            session: SnapshotId([1; 16]), host, number, previous: None,
            certificate: serde_json::json!({}), publisher: None, replaces: Vec::new(),
        };
        let object = encode_segment(&header, &rows, &identities[0].to_recipient(), |_| [9; 64]).unwrap();
        let read = decode_segment(&identities, &object).unwrap();
        prop_assert_eq!((&read.header, &read.rows, read.signature), (&header, &rows, [9; 64]));
        let raw: Vec<Vec<u8>> = packs.iter().flatten().map(|block| block.concat()).collect();
        prop_assert_eq!(read.rows.chunks.len(), packs.iter().flatten().flatten().count());
        for chunk in read.rows.chunks {
            let bytes = &raw[chunk.block as usize][chunk.offset as usize..][..chunk.len as usize];
            prop_assert_eq!(id_of(bytes), chunk.id);
        }
    }

    #[test]
    fn the_pattern_for_a_path_matches_that_path_alone(
        names in btree_set("[ab!#*?\\[\\]{},\\\\ \t~$^é-]{1,4}", 2..5),
    ) {
        for name in &names {
            let patterns = EntryPatterns::new(&[literal_pattern(format!("/d/{name}"))]).unwrap();
            // A pattern also matches the name that is spelled like it, backslashes included.
            let is_spelling = |other: &str| other.len() > name.len() && other.replace('\\', "") == name.replace('\\', "");
            for other in names.iter().filter(|other| !is_spelling(other)) {
                let matches = patterns.matches(format!("/d/{other}").as_bytes(), 0, false);
                prop_assert_eq!(matches, name == other, "{:?} against {:?}", name, other);
            }
        }
    }

    #[test]
    fn a_printed_time_is_parsed_as_the_same_instant(seconds in -9_999_999_999..99_999_999_999i64, nanos in 0..1_000_000_000u32) {
        let time = Timestamp { seconds, nanos };
        prop_assert_eq!(period::parse(&format::rfc3339(time), time).unwrap().first, time);
        let second = period::parse(&format::utc(time), time).unwrap();
        prop_assert!(second.first <= time && time <= second.last && second.last.seconds == seconds);
        // In the hour that a local clock repeats, the text is the same for two moments.
        let local = period::parse(&format::timestamp(time), time).unwrap();
        prop_assert_eq!(format::timestamp(local.first), format::timestamp(time));
    }

    #[test]
    fn a_printed_duration_is_parsed_as_the_same(seconds in any::<u64>(), shift in 0..64u32) {
        let time = Duration::from_secs(seconds >> shift);
        prop_assert_eq!(duration::parse(&duration::format_duration(time)), Ok(time));
    }

    #[test]
    fn a_printed_size_is_read_as_nearly_the_same(bytes in any::<u64>(), shift in 15..64u32) {
        let bytes = bytes >> shift;
        prop_assert_eq!(size::parse(&bytes.to_string()), Ok(bytes));
        // The shortest form, such as 1.1 KiB, is rounded by at most a twentieth.
        prop_assert!(size::parse(&format::size(bytes)).unwrap().abs_diff(bytes) <= bytes / 20);
    }
}

#[test]
#[ignore = "system"]
fn patterns_exclude_what_git_ignores() {
    if !crate::servers::are_there(&["git"]) {
        return;
    }
    let home = tempfile::tempdir().unwrap();
    let mut is_dir: BTreeMap<String, bool> = BTreeMap::new();
    for dir in ["a", "a/a", "a/b", "b", "b/a", "b/a/b"] {
        fs::create_dir(home.path().join(dir)).unwrap();
        is_dir.insert(dir.into(), true);
        for file in ["ab", "ba", "c"].map(|name| format!("{dir}/{name}")) {
            fs::write(home.path().join(&file), "").unwrap();
            is_dir.insert(file, false);
        }
    }
    let git = || {
        let mut command = Command::new("git");
        command.current_dir(home.path()).env_clear().env("PATH", "/usr/local/bin:/usr/bin:/bin");
        command
    };
    assert!(git().args(["init", "--quiet"]).output().unwrap().status.success());
    let part = || select(vec!["a", "b", "c", "*", "**", "?", "a*", "*a", "[ab]", "[!a]", "[a-c]?"]);
    let pattern =
        (select(vec!["", "", "!"]), select(vec!["", "/"]), vec(part(), 1..4), select(vec!["", "/"]));
    proptest!(seeded(200), |(written in vec(pattern, 1..4))| {
        let spell = |anywhere: &str| -> Vec<String> {
            let lines = written.iter().map(|(not, top, parts, end)| {
                format!("{not}{}{}{end}", if top.is_empty() { anywhere } else { top }, parts.join("/"))
            });
            lines.collect()
        };
        // Git anchors a pattern with a slash inside; Lifeboat only one with a slash in front.
        fs::write(home.path().join(".gitignore"), spell("**/").join("\n")).unwrap();
        let ignored = git().arg("check-ignore").args(is_dir.keys()).output().unwrap().stdout;
        let patterns = EntryPatterns::new(&spell("")).unwrap();
        let excluded = is_dir.iter().filter(|(path, is_dir)| {
            patterns.covers(format!("/{path}").as_bytes(), 0, **is_dir)
        });
        let excluded: String = excluded.map(|(path, _)| format!("{path}\n")).collect();
        prop_assert_eq!(excluded, String::from_utf8(ignored).unwrap());
    });
}
