//! What must hold when Lifeboat reads bytes that a stolen writer's key or a foreign server chose.
//!
//! A thief can seal and sign, so each function does that for its input and lets the parser behind see it. It
//! panics if a promise is broken, and says whether the input was accepted. The fuzz targets call these
//! functions, and so does tests/suite/hostile_input.rs.

pub mod imports;

use std::collections::HashSet;
use std::convert::Infallible;
use std::fmt::Debug;
use std::io::{self, Read};
use std::ops::Range;
use std::sync::LazyLock;

use bytes::Bytes;
use database::mysql::split::{DumpMetadata, DumpSplitter};
use database::redis::rdb::RdbReader;
use engine::base::role::Role;
use engine::base::secret::Secret32;
use engine::compress::{Decompressor, compress_record};
use engine::crypto::sealed;
use engine::crypto::sign::{SigningKey, signature_to_text};
use engine::crypto::x25519::{Identity, Recipient};
use engine::index::run_writer::{KeepFilter, MergeSource, build_run_in_memory};
use engine::index::segment::{decode_segment, encode_segment};
use engine::pack::directory::{PackDirectory, PackTrailer, TRAILER_BYTES};
use engine::pack::reader::PackReader;
use engine::repo::config::RepositoryId;
use engine::repo::keys::certificate::{Certificate, SignedCertificate};
use engine::repo::keys::permissions;
use engine::repo::objects::evidence::EvidenceRecord;
use engine::repo::objects::record::decode_for;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::session::SessionRecord;
use engine::repo::tree::{decode_directory, encode_entry, entry_lines};
use engine::repo::validity::decisions::{Decision, Decisions};
use engine::repo::validity::epoch::Epoch;
use engine::store::serve::access::{AccessPolicy, AuthorizedRequest};
use engine::store::serve::wire::{self, ClientHello, LINE_MAX_BYTES, ServeRequest};
use engine::store::sidecar::file::Sidecar;
use engine::text::format;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;

const REPOSITORY: RepositoryId = RepositoryId([7; 16]);

/// The keys of a repository, and of a writer in it.
struct Keys {
    identities: [Identity; 1],
    recipient: Recipient,
    root: SigningKey,
    writer: SigningKey,
    certificate: SignedCertificate,
}

static KEYS: LazyLock<Keys> = LazyLock::new(|| {
    let identity = Identity::generate();
    let recipient = identity.to_recipient();
    let [root, writer] = [1, 2].map(|byte| SigningKey::from_seed(Secret32::new([byte; 32])));
    let statement = json!({
        "repository": REPOSITORY, "host": "web1", "key": writer.public(), "role": "writer", "label": "web1",
        "recipient": recipient.to_string(), "created": [0, 0],
    });
    let certificate = serde_json::from_value::<Certificate>(statement).unwrap().sign(&root);
    Keys { identities: [identity], recipient, root, writer, certificate }
});

/// `body` is a segment before compression. Every row that is accepted can be looked up, inside its pack.
pub fn segment(body: &[u8]) -> bool {
    let object = sealed::seal(&KEYS.recipient, &compress_record(body, 1).unwrap()).unwrap();
    let Ok(segment) = decode_segment(&KEYS.identities, &object) else { return false };
    let again = encode_segment(&segment.header, &segment.rows, &KEYS.recipient, |_| [0; 64]).unwrap();
    assert_eq!(decode_segment(&KEYS.identities, &again).unwrap().rows, segment.rows);

    let keep = KeepFilter { present: &HashSet::new(), obsolete: &HashSet::new() };
    let run = build_run_in_memory(&[MergeSource::Rows(&[], &segment.rows, &[])], &keep)
        .expect("accepted rows make a run");
    for chunk in &segment.rows.chunks {
        let found = run.find(&chunk.id, &mut |place| {
            assert!(u64::from(place.block_offset) + u64::from(place.frame_len) <= place.pack_len);
            assert!(u64::from(place.offset) + u64::from(place.len) <= u64::from(place.raw_len));
            false
        });
        assert!(found.is_ok(), "a run that was just made is broken");
    }
    true
}

/// No entry of an accepted tree leaves its directory, and writing the tree again changes no entry.
pub fn tree(lines: &[u8]) -> bool {
    let Ok((entries, mut left_out)) = decode_directory(lines) else { return false };
    assert_eq!(entry_lines(lines).count(), entries.len());
    assert!(entries.windows(2).all(|pair| pair[0].name < pair[1].name));
    let spared = left_out.excluded.clone();
    let mut again = Vec::new();
    left_out.encode(&mut again).unwrap();
    for entry in &entries {
        assert!(!matches!(&entry.name[..], b"" | b"." | b".."));
        assert!(!entry.name.contains(&b'/') && !entry.name.contains(&0));
        let holes: u128 = entry.holes.iter().map(|(_, length)| u128::from(*length)).sum();
        assert_eq!(holes + u128::from(entry.content_bytes()), u128::from(entry.size));
        assert!(!format::timestamp(entry.mtime).is_empty());
        encode_entry(entry, &mut again).unwrap();
    }
    let (read, left_out) = decode_directory(&again).unwrap();
    assert_eq!(read, entries);
    assert!(spared.iter().all(|name| left_out.covers(name)));
    true
}

/// `input` is the length of the blocks (two bytes), the blocks, and the directory of a pack. An accepted
/// directory describes exactly those blocks, and reading them ends with a result or an error.
pub fn pack(input: &[u8]) -> bool {
    if let Some(trailer) = input.last_chunk::<TRAILER_BYTES>()
        && let Ok(trailer) = PackTrailer::decode(trailer, 1 << 30)
    {
        assert!(trailer.directory_offset + u64::from(trailer.directory_len) <= 1 << 30);
    }
    let Some((blocks_len, plain)) = input.split_first_chunk::<2>() else { return false };
    let blocks_len = usize::from(u16::from_le_bytes(*blocks_len)).min(plain.len());
    let directory_len = (plain.len() - blocks_len) as u32;
    let trailer = PackTrailer { directory_offset: blocks_len as u64, directory_len };
    let object = Bytes::from(sealed::seal(&KEYS.recipient, &[plain, &trailer.encode()].concat()).unwrap());
    let mut fetch =
        |range: Range<u64>| Ok::<_, Infallible>(object.slice(range.start as usize..range.end as usize));
    let reader = PackReader::open(&KEYS.identities, object.len() as u64, fetch).unwrap();
    let Ok(directory) = reader.read_directory(&mut fetch) else { return false };

    let mut again = Vec::new();
    directory.encode(&mut again);
    assert_eq!(PackDirectory::decode(&again, blocks_len as u64).as_ref(), Ok(&directory));
    let mut decompressor = Decompressor::new().unwrap();
    // Each block may claim 16 MiB, which makes many of them slow but shows nothing new.
    for block in directory.blocks.iter().take(4) {
        let frame = u64::from(block.offset)..u64::from(block.offset) + u64::from(block.frame_len);
        assert!(frame.end <= blocks_len as u64);
        if let Ok(salvaged) = reader.read_damaged_block(frame, block.raw_len, &mut decompressor, &mut fetch) {
            assert!(salvaged.len() <= block.raw_len as usize);
        }
    }
    reader.verify_all_chunks(&mut fetch, |_, _, _| true).is_ok()
}

/// `body` is the first line of a signed record of any kind. Without a valid signature nothing is accepted.
pub fn record(body: &[u8]) -> bool {
    let root = KEYS.root.public();
    assert!(decode_for::<serde_json::Value>(&root, REPOSITORY, "snapshot", body).is_err());
    let mut is_accepted = false;
    if let Some(snapshot) = signed::<Snapshot>("snapshot", body) {
        snapshot.root.decode();
        snapshot.number();
        snapshot.lineage(REPOSITORY, true);
        assert!(!format::weekday_or_date(snapshot.time, snapshot.finished).is_empty());
        is_accepted = true;
    }
    if let Some(decision) = signed::<Decision>("decision", body) {
        let (named, time) = (decision.snapshots.clone(), decision.time);
        let decisions = Decisions::of(vec![decision]);
        assert!(decisions.forgotten().iter().all(|id| named.contains(id)));
        assert!(decisions.protected(time).keys().all(|id| named.contains(id)));
        is_accepted = true;
    }
    is_accepted
        | signed::<Epoch>("epoch", body).is_some()
        | signed::<SessionRecord>("session", body).is_some()
        | signed::<EvidenceRecord<Option<String>>>("evidence", body).is_some()
}

/// Signs `body` with the writer's key and reads it as a `T`, which must survive being written again.
fn signed<T: Serialize + DeserializeOwned + PartialEq + Debug>(context: &str, body: &[u8]) -> Option<T> {
    // Signing takes far longer than parsing, so it waits for a body that has a chance.
    let expected: T = serde_json::from_slice(body).ok()?;
    let line = [body, b"\n"].concat();
    let signature = signature_to_text(&KEYS.writer.sign(context, &line));
    let seal = json!({"certificate": KEYS.certificate, "signature": signature});
    let text = [line, seal.to_string().into_bytes(), b"\n".to_vec()].concat();
    let root = KEYS.root.public();
    assert!(decode_for::<T>(&root, REPOSITORY, "removal", &text).is_err(), "it passes for another kind");
    assert!(decode_for::<T>(&root, RepositoryId([8; 16]), context, &text).is_err());
    let (read, signer) = decode_for::<T>(&root, REPOSITORY, context, &text).ok()?;
    assert_eq!((&read, signer.public_key), (&expected, KEYS.writer.public()));
    assert_eq!(serde_json::from_slice::<T>(&serde_json::to_vec(&read).unwrap()).unwrap(), read);
    Some(read)
}

/// Hands out three bytes at a time, as a pipe may.
struct Trickle<'a>(&'a [u8]);

impl Read for Trickle<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let len = into.len().min(3);
        self.0.read(&mut into[..len])
    }
}

/// A dump splits the same way however it arrives, into each database once, and only if it has its end mark.
pub fn mysql_dump(dump: &[u8]) -> bool {
    fn databases(input: impl Read) -> io::Result<Vec<(String, Vec<u8>, DumpMetadata)>> {
        let mut split = DumpSplitter::new(input)?;
        let mut all = Vec::new();
        while let Some(name) = split.next_database()? {
            let mut script = Vec::new();
            split.read_to_end(&mut script)?;
            all.push((name, script, std::mem::take(&mut split.metadata)));
        }
        Ok(all)
    }
    let whole = databases(dump).ok();
    assert_eq!(whole, databases(Trickle(dump)).ok());
    let Some(all) = whole else { return false };
    assert!(String::from_utf8_lossy(dump).contains("-- Dump completed"));
    assert_eq!(all.iter().map(|(name, ..)| name).collect::<HashSet<_>>().len(), all.len());
    for (_, script, _) in &all {
        assert!(!script.starts_with(b"USE `"), "the script would load into the original database");
    }
    true
}

/// A Redis file passes unchanged, without the mark that ends a stream, however it arrives.
pub fn rdb(stream: &[u8]) -> bool {
    fn passed(input: impl Read) -> Option<(Vec<u8>, Option<String>)> {
        let (mut rdb, mut file) = (RdbReader::new(input), Vec::new());
        let read = rdb.read_to_end(&mut file);
        let offset = rdb.field("repl-offset");
        read.ok().map(|_| (file, offset))
    }
    let whole = passed(stream);
    assert_eq!(whole, passed(Trickle(stream)));
    let Some((file, _)) = whole else { return false };
    assert!(stream.starts_with(&file) && matches!(stream.len() - file.len(), 0 | 40));
    assert!(file.starts_with(b"REDIS") && file[file.len() - 9] == 0xff);
    true
}

/// Whatever a stolen host sends to `lifeboat serve`, no request is let through that harms a backup, reads
/// contents or leaves the directory. Accepted means that every request was let through.
pub fn serve(mut input: &[u8]) -> bool {
    let grants = permissions::grants(Role::Writer, "web1");
    let access = AccessPolicy { roles: Some(vec![Role::Writer]), grants, object_max_bytes: 1 << 20 };
    let mut is_accepted = matches!(wire::read::<ClientHello>(&mut input), Ok(Some(_)));
    loop {
        let before = input.len();
        let read = wire::read::<ServeRequest>(&mut input);
        assert!((before - input.len()) as u64 <= LINE_MAX_BYTES);
        let Ok(Some(request)) = read else { return is_accepted && read.is_ok() };
        input = input.get(usize::try_from(request.bytes).unwrap_or(usize::MAX)..).unwrap_or_default();
        let Ok(job) = access.authorize(&request) else {
            is_accepted = false;
            continue;
        };
        let names: Vec<&str> = request.key.split('/').collect();
        assert!(request.bytes <= 1 << 20 && !request.key.starts_with('/') && !names.contains(&".."));
        assert!(names[0] != "tmp" && !request.key.contains('\0'));
        match (job, &names[..]) {
            (AuthorizedRequest::Create(_), ["packs", _, _] | ["index", _] | ["wal", _, ..]) => {}
            (AuthorizedRequest::Create(_), ["snapshots" | "sessions" | "hosts", "web1", _]) => {}
            (AuthorizedRequest::Delete(_), ["sessions", "web1", ..])
            | (AuthorizedRequest::Stat(_) | AuthorizedRequest::List(_), _) => {}
            (AuthorizedRequest::Get(..) | AuthorizedRequest::Range(..), [folder, ..])
                if *folder != "packs" => {}
            (job, _) => panic!("a writer may {job:?}"),
        }
    }
}

/// `input` is a side file, whose first header gets the right checksum. It never yields more bytes than went in, and
/// if it is exactly that of the object that it yields, it passes for intact.
pub fn side(input: &[u8]) -> bool {
    let mut bytes = input.to_vec();
    let number = |at: Range<usize>| {
        input.get(at).unwrap_or_default().iter().rfold(0, |sum, byte| sum << 8 | *byte as usize)
    };
    let shards = number(8..16).div_ceil(number(16..20).max(1)).saturating_add(number(20..24));
    if let Some(table) = input.get(216..).and_then(|rest| rest.get(..shards.checked_mul(8)?)) {
        bytes[208..216]
            .copy_from_slice(&crc_fast::crc64_nvme(&[&input[..208], table].concat()).to_le_bytes());
    }
    let Some(side) = Sidecar::parse(&bytes.into()) else { return false };
    let mut damaged: Vec<u8> =
        (1..=side.layout.object_bytes.min(1 << 16)).map(|at| (at * at % 251) as u8).collect();
    damaged[0] ^= 1;
    let is_intact = side.is_intact();
    let Some(object) = side.reconstruct(&damaged) else { return false };
    assert!(object.len() as u64 == side.layout.object_bytes && object.len() <= damaged.len() + input.len());
    assert!(is_intact || !side.matches_object(&object));
    is_intact
}
