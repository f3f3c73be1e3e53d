//! Reads a file of a running cluster, and verifies the checksums of its pages.
//!
//! A page that the server is writing looks damaged too. So a page counts as damaged only if a second read returns the
//! same bytes, and the backup's WAL will not replace it anyway.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::thread;
use std::time::Duration;

use engine::repo::snapshot::attachment::ContentSource;
use engine::repo::wal::name::Lsn;
use engine::repo::wal::page;
use engine::sys::file::read_append;

use crate::cluster::save::facts::ClusterFacts;

/// Time allowed for a concurrent write to finish. Applies only to the first damaged pages of a file.
const REREAD_DELAY: Duration = Duration::from_millis(100);
const REREAD_DELAYS_MAX: usize = 3;
/// A page LSN more than this far past the start of the backup is garbage.
const LSN_AHEAD_MAX_BYTES: u64 = 1 << 42;

/// The parsed name of a table or index file, such as `16384_fsm.2` or `t3_16384`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RelationFile {
    pub number: u32,
    /// The fork that an unlogged relation is reset to.
    pub is_init: bool,
    pub is_temporary: bool,
    segment: u32,
}

impl RelationFile {
    pub(crate) fn parse(name: &[u8]) -> Option<Self> {
        let name = str::from_utf8(name).ok()?;
        let session = name.strip_prefix('t').and_then(|rest| rest.split_once('_'));
        let temporary = session.filter(|(session, _)| session.parse::<u32>().is_ok()).map(|(_, rest)| rest);
        let name = temporary.unwrap_or(name);
        let (name, segment) = name.split_once('.').unwrap_or((name, "0"));
        let (number, fork) = name.split_once('_').unwrap_or((name, "main"));
        let (number, segment) = (number.parse().ok()?, segment.parse().ok()?);
        let is_known = ["main", "fsm", "vm", "init"].contains(&fork);
        is_known.then_some(Self {
            number,
            is_init: fork == "init",
            is_temporary: temporary.is_some(),
            segment,
        })
    }

    /// Its pages, for a backup that has begun at `start`.
    pub(crate) fn page_layout(self, facts: &ClusterFacts, start: Lsn) -> PageLayout {
        PageLayout {
            page_bytes: facts.page_bytes,
            first_block: self.segment.wrapping_mul(facts.pages_per_file),
            start,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct PageLayout {
    page_bytes: usize,
    /// The block number of the file's first page.
    first_block: u32,
    start: Lsn,
}

pub(crate) struct PageVerifier {
    file: File,
    offset: u64,
    /// The length when it was opened; the WAL has what is added later.
    size: u64,
    pages: Option<PageLayout>,
    damaged_blocks: Vec<u32>,
}

impl PageVerifier {
    pub(crate) fn new(file: File, size: u64, pages: Option<PageLayout>) -> Self {
        Self { file, offset: 0, size, pages, damaged_blocks: Vec::new() }
    }

    /// A description of the damaged blocks.
    pub(crate) fn describe_damage(&self) -> Option<String> {
        match self.damaged_blocks[..] {
            [] => None,
            [block] => Some(format!("block {block}")),
            [block, ..] => Some(format!("{} blocks, starting at {block}", self.damaged_blocks.len())),
        }
    }

    fn check(&mut self, data: &[u8], pages: PageLayout) {
        for (index, page) in data.chunks_exact(pages.page_bytes).enumerate() {
            let offset = self.offset + (index * pages.page_bytes) as u64;
            let block = pages.first_block.wrapping_add((offset / pages.page_bytes as u64) as u32);
            if page::has_valid_checksum(page, block)
                || page::position(page).0.wrapping_sub(pages.start.0) < LSN_AHEAD_MAX_BYTES
            {
                continue;
            }
            if self.damaged_blocks.len() < REREAD_DELAYS_MAX {
                thread::sleep(REREAD_DELAY);
            }
            let mut reread = vec![0; page.len()];
            if self.file.read_exact_at(&mut reread, offset).is_ok() && reread == page {
                self.damaged_blocks.push(block);
            }
        }
    }
}

impl ContentSource for PageVerifier {
    fn fill(&mut self, buffer: &mut Vec<u8>, max_bytes: usize) -> io::Result<usize> {
        let (start_len, wanted_len) =
            (buffer.len(), (self.size - self.offset).min(max_bytes as u64) as usize);
        while buffer.len() - start_len < wanted_len {
            let missing_len = wanted_len - (buffer.len() - start_len);
            match read_append(&self.file, buffer, missing_len) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
                Ok(0) => break,
                Ok(_) => {}
            }
        }
        let read = &buffer[start_len..];
        self.pages.into_iter().for_each(|pages| self.check(read, pages));
        self.offset += read.len() as u64;
        if read.len() < wanted_len {
            // The file was truncated. Stop here, because data appended later would not be page-aligned.
            self.size = self.offset;
        }
        Ok(read.len())
    }

    /// A damaged file is read, and reported, each time.
    fn is_cacheable(&self) -> bool {
        self.damaged_blocks.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::RelationFile;

    #[test]
    fn only_the_servers_own_names_are_those_of_relations() {
        let of = |name: &str| {
            RelationFile::parse(name.as_bytes())
                .map(|it| (it.number, it.segment, it.is_init, it.is_temporary))
        };
        assert_eq!(of("16384"), Some((16384, 0, false, false)));
        assert_eq!(of("16384_init.2"), Some((16384, 2, true, false)));
        assert_eq!(of("t3_16384_fsm"), Some((16384, 0, false, true)));
        for name in ["PG_VERSION", "pg_filenode.map", "16384.bak", "16384_old", "tx_1"] {
            assert_eq!(of(name), None, "{name}");
        }
    }
}
