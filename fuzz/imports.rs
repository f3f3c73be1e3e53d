//! What must hold for the files of other programs: tar archives, restic's trees, and PostgreSQL's WAL.

use std::io;

use engine::remake::import::restic::node::{ResticNode, ResticTreeReader};
use engine::remake::import::tar::entry::parse_member;
use engine::remake::import::tar::members::TarReader;
use engine::repo::tree::check_entry;
use engine::repo::wal::records::{WalScanner, WalSegmentHeader, summarise};
use engine::repo::wal::tablespace::MaskedRecords;
use engine::sys::meta::owners::OwnerCache;

/// Each header of `input` gets the right checksum. A member's data are exactly its extents, which lie in order
/// inside the file.
pub fn tar(input: &[u8]) -> bool {
    let mut archive = input.to_vec();
    for header in
        archive.as_chunks_mut::<512>().0.iter_mut().filter(|block| block[257..].starts_with(b"ustar"))
    {
        header[148..156].fill(b' ');
        let sum: u32 = header.iter().map(|byte| u32::from(*byte)).sum();
        header[148..155].copy_from_slice(format!("{sum:06o}\0").as_bytes());
    }
    let (mut members, owners, mut is_accepted) = (TarReader::new(&archive[..]), OwnerCache::new(), true);
    while let Ok(next) = members.next_member() {
        let Some(member) = next else { return is_accepted };
        is_accepted &= parse_member(&member, &owners).is_ok();
        assert!(member.extents.iter().flat_map(|(at, len)| [*at, at + len]).chain([member.size]).is_sorted());
        let Ok(read) = io::copy(&mut members, &mut io::sink()) else { break };
        assert_eq!(read, member.extents.iter().map(|(_, len)| len).sum::<u64>());
    }
    false
}

/// Every node becomes a valid entry with a name of its own, or is named as lost.
pub fn restic_tree(json: &[u8]) -> bool {
    let Ok(nodes) = ResticTreeReader::default().parse(json, &|_| Some(5)) else { return false };
    let mut names = Vec::new();
    for node in &nodes {
        let (ResticNode::Directory(entry, _) | ResticNode::Leaf(entry, _)) = node else { continue };
        assert_eq!(check_entry(entry), Ok(()));
        assert!(!matches!(&entry.name[..], b"" | b"." | b"..") && !entry.name.contains(&b'/'));
        if let ResticNode::Leaf(_, pieces) = node {
            assert_eq!(entry.content_bytes(), 5 * pieces.len() as u64);
        }
        names.push(&entry.name);
    }
    assert!(names.windows(2).all(|pair| pair[0] < pair[1]));
    names.len() == nodes.len()
}

/// `input` is the beginning of a WAL segment of 1 MiB. Its records lie in order inside it.
pub fn wal(input: &[u8]) -> bool {
    let (mut segment, len) = (vec![0; 1 << 20], input.len().min(1 << 20));
    segment[..len].copy_from_slice(&input[..len]);
    let Some(header) = WalSegmentHeader::of(&segment) else { return false };
    let (mut end, mut hidden) = (header.start.0, MaskedRecords::default());
    WalScanner::default().scan(&segment, |record| {
        assert!(end <= record.start.0 && record.start.0 < record.end.0);
        end = record.end.0;
        hidden.add(record.start, &header);
    });
    assert!(end - header.start.0 <= 1 << 20);
    hidden.mask(&mut segment);
    summarise(&segment, &header).last_commit.is_some()
}
