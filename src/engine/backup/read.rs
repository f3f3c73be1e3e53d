//! Reads one file: its contents without holes, and its metadata.
//!
//! The reported length may be wrong: it is 0 on `/proc`, and FUSE may report any. So every file is read to
//! its end, with a limit for endless ones. A file that grows while it is read, as logs do, is stored with the
//! length that it had when it was opened. A file that changes in another way, or is shorter than reported, is
//! stored as it was read, and the snapshot says so.
//!
//! Metadata shows neither writes through a memory mapping nor whether a file that grew was also rewritten. In
//! these two cases only, the file is read a second time and the checksums are compared.

use std::fs::File;
use std::io::{self, Seek as _, SeekFrom};

use crc_fast::{CrcAlgorithm, Digest};

use crate::base::ids::ChunkId;
use crate::base::limits;
use crate::base::time::Clock as _;
use crate::repo::tree::ChunkList;
use crate::sources::content_class::{ContentClass, ContentSample};
use crate::sources::list::xattrs_and_fault;
use crate::sources::open_dirs::WalkDir;
use crate::sys::clock::SystemClock;
use crate::sys::error::SysResult;
use crate::sys::fd_retry::with_fd_retry;
use crate::sys::file::read_append;
use crate::sys::meta::writers::may_be_open_for_writing;
use crate::sys::meta::{flags, sparse, xattrs};
use crate::sys::stat::Stat;

/// Bytes that are read at once: few enough to stay in the processor's cache.
pub(crate) const READ_BYTES: usize = 256 << 10;
/// How long writes through a memory mapping may go without updating the timestamp. A dirty page can change
/// unnoticed until the kernel writes it back, after at most 35 seconds; this is twice that.
const WRITEBACK_SECONDS: u64 = 70;
/// Maximum bytes read beyond a file's reported length, because some files never end.
const OVERRUN_MAX_BYTES: u64 = 64 << 20;
/// See <https://systemd.io/JOURNAL_FILE_FORMAT>.
const JOURNAL_MAGIC: &[u8] = b"LPKSHHRH";

#[derive(Debug)]
pub(crate) struct FileRead {
    /// Metadata from when the file was opened.
    pub stat: Stat,
    /// Whether only the ctime changed during the read. That may be a rename or chmod, or a write after which
    /// the mtime was reset.
    pub is_ctime_only_change: bool,
    /// Whether the file may be written through a memory mapping, which its metadata would not show.
    pub is_mapped: bool,
    pub xattrs: Vec<(Vec<u8>, Vec<u8>)>,
    pub flags: u32,
    /// Offset and length of each hole.
    pub holes: Vec<(u64, u64)>,
    /// Length as read, including holes.
    pub size: u64,
    /// Bytes read, without holes.
    pub read_bytes: u64,
    pub chunks: ChunkList,
    /// Every chunk of a streamed file, if the caller requested them by setting an empty list.
    pub all_ids: Option<Vec<ChunkId>>,
    /// The sector size, if a disk was read.
    pub sector_bytes: Option<u32>,
    /// Why the contents or the metadata may be incomplete.
    pub fault: Option<String>,
    /// Whether the file changed during the read, unless data was verifiably only appended.
    pub has_changed: bool,
    /// Whether the file grew, and no checksum shows whether the rest is unchanged.
    pub has_unverified_growth: bool,
    pub content_class: ContentClass,
    /// Whether it is a file of systemd's journal, which `journalctl` reads even if it was copied during a write.
    pub is_journal: bool,
}

impl FileRead {
    /// A read of all `size` bytes, without attributes, holes or faults.
    pub(crate) fn complete(stat: Stat, size: u64) -> Self {
        Self {
            stat,
            is_ctime_only_change: false,
            is_mapped: false,
            xattrs: Vec::new(),
            flags: 0,
            holes: Vec::new(),
            size,
            read_bytes: size,
            chunks: ChunkList::default(),
            all_ids: None,
            sector_bytes: None,
            fault: None,
            has_changed: false,
            has_unverified_growth: false,
            content_class: ContentClass::Unknown,
            is_journal: false,
        }
    }

    /// True if the metadata will reveal a change: the reported length is right and the file is not mapped.
    pub(crate) fn reveals_changes(&self) -> bool {
        self.size == self.stat.size && !self.is_mapped && !self.has_changed
    }

    /// Notes that the contents may mix two states of the file.
    pub(crate) fn mark_changed(&mut self) {
        self.has_changed = true;
        if !self.is_journal {
            self.fault.get_or_insert_with(|| "it changed while it was read".into());
        }
    }
}

/// Receives contents, which are read straight into its buffer.
pub(crate) trait ContentSink {
    fn buffer(&mut self) -> &mut Vec<u8>;

    /// The buffer has grown by `len` bytes, which may be none. Returns whether to go on.
    fn on_appended(&mut self, len: usize) -> bool;
}

/// Passes each buffer to a callback, then clears it.
struct CallbackSink<F>(Vec<u8>, F);

impl<F: FnMut(&[u8]) -> bool> ContentSink for CallbackSink<F> {
    fn buffer(&mut self) -> &mut Vec<u8> {
        &mut self.0
    }

    fn on_appended(&mut self, _: usize) -> bool {
        let should_continue = (self.1)(&self.0);
        self.0.clear();
        should_continue
    }
}

/// Counts what another sink receives.
struct CountingSink<'s> {
    sink: &'s mut dyn ContentSink,
    bytes: u64,
    checksum: Option<Digest>,
    sample: ContentSample,
}

impl ContentSink for CountingSink<'_> {
    fn buffer(&mut self) -> &mut Vec<u8> {
        self.sink.buffer()
    }

    fn on_appended(&mut self, len: usize) -> bool {
        let buffer = self.sink.buffer();
        self.checksum.iter_mut().for_each(|checksum| checksum.update(&buffer[buffer.len() - len..]));
        self.sample.feed(&buffer[buffer.len() - len..]);
        self.bytes += len as u64;
        self.sink.on_appended(len)
    }
}

/// Reads the file `name` in `walk_dir` into `sink`, until the sink stops it.
///
/// To save time, a file that seems idle gets a checksum only if `is_retry` is set. Without a checksum, growth
/// counts as a change.
pub(crate) fn read_file(
    walk_dir: &WalkDir,
    name: &[u8],
    is_retry: bool,
    sink: &mut dyn ContentSink,
) -> SysResult<FileRead> {
    let dir = walk_dir.open()?;
    let (mut file, stat) = with_fd_retry(|| dir.open_regular_child(name))?;
    let read_error = |error: io::Error| dir.error("read", name, error);
    let is_recent = is_recent(&stat);
    // Only current writers matter: a process that opens the file later will update its timestamps.
    let is_mapped = is_recent && may_be_open_for_writing(&file);
    let holes = find_holes(&file, &stat);
    let checksum = (is_recent || is_retry).then(|| Digest::new(CrcAlgorithm::Crc64Nvme));
    let mut counting_sink = CountingSink { sink, bytes: 0, checksum, sample: ContentSample::default() };
    let is_complete = read_content(&mut file, stat.size, &holes, &mut counting_sink).map_err(read_error)?;
    let stat_after = Stat::of_fd(&file).map_err(|error| dir.error("look at", name, error))?;
    let has_grown = is_complete && stat_after.size > stat.size;
    let mut has_changed = !has_grown && (stat_after.size != stat.size || stat_after.mtime != stat.mtime);
    let overrun = if is_complete && !has_grown && !has_changed {
        read_overrun(&file, &mut counting_sink).map_err(read_error)?
    } else {
        Overrun::End(0)
    };
    let CountingSink { sink, bytes: read_bytes, checksum, sample } = counting_sink;
    let is_journal = is_complete && sample.head.starts_with(JOURNAL_MAGIC);
    let (more, mut fault) = match overrun {
        Overrun::End(more) => (more, None),
        Overrun::Endless(more) => {
            (more, Some(format!("it appears to be endless; only its first {more} bytes are backed up")))
        }
    };
    let size = stat.size + more;
    if (has_grown || is_mapped) && is_complete && !has_changed && fault.is_none() {
        if file.rewind().is_err() {
            // Some FUSE files cannot seek.
            file = dir.open_regular_child(name)?.0;
        }
        let compare =
            |first: Digest| verify_unchanged(&mut file, size, &holes, first, &mut || sink.on_appended(0));
        has_changed = !checksum.map_or(Ok(false), compare).map_err(read_error)?;
    }
    if has_changed && !is_journal {
        fault = Some("it changed while it was read".into());
    } else if !is_complete {
        fault = Some(format!("it ended after {read_bytes} of its {} bytes", stat.size));
    }
    let (xattr_pairs, xattr_fault) = xattrs_and_fault(xattrs::read(&file));
    let hole_bytes: u64 = holes.iter().map(|(_, len)| *len).sum();
    // A file that shrank is as long as the part that was read; its holes may be gone.
    let (size, holes) =
        if read_bytes + hole_bytes == size { (size, holes) } else { (read_bytes, Vec::new()) };
    Ok(FileRead {
        is_ctime_only_change: (stat_after.size, stat_after.mtime) == (stat.size, stat.mtime)
            && stat_after.ctime != stat.ctime,
        is_mapped,
        xattrs: xattr_pairs,
        flags: flags::get(&file).unwrap_or(0),
        holes,
        size,
        read_bytes,
        chunks: ChunkList::default(),
        all_ids: None,
        sector_bytes: None,
        fault: fault.or(xattr_fault),
        has_changed,
        has_unverified_growth: has_grown && !is_recent && !is_retry,
        content_class: sample.classify(),
        is_journal,
        stat,
    })
}

/// Reads a small file that has not changed since it was `listed` onto `buffer`, with fewer system calls than
/// [`read_file`]. `None` if anything about it is unusual; `buffer` may have grown then.
pub(crate) fn read_small_unchanged(
    walk_dir: &WalkDir,
    name: &[u8],
    listed: &Stat,
    buffer: &mut Vec<u8>,
) -> Option<FileRead> {
    let (dir, start) = (walk_dir.open().ok()?, buffer.len());
    if is_recent(listed) || listed.may_have_holes() || !dir.tracks_changes_of(listed) {
        return None;
    }
    let file = dir.open_file_child(name).ok()?;
    // Read one extra byte to verify that the file ends at its reported size.
    let len = read_append(&file, buffer, listed.size as usize + 1).ok()?;
    let stat = Stat::of_fd(&file).ok()?;
    if len as u64 != listed.size || stat != (Stat { atime: stat.atime, ..listed.clone() }) {
        return None;
    }
    let (contents, (xattrs, fault)) = (&buffer[start..], xattrs_and_fault(xattrs::read(&file)));
    Some(FileRead {
        xattrs,
        flags: flags::get(&file).unwrap_or(0),
        fault,
        content_class: ContentClass::of_contents(contents),
        is_journal: contents.starts_with(JOURNAL_MAGIC),
        ..FileRead::complete(listed.clone(), listed.size)
    })
}

/// Whether the file was written so recently that its timestamps may not show the next write.
fn is_recent(stat: &Stat) -> bool {
    SystemClock.now().seconds.abs_diff(stat.mtime.seconds) < WRITEBACK_SECONDS
}

/// True if the first `size` bytes of the rewound `file` still have `checksum`, and only zeros in `holes`.
fn verify_unchanged(
    file: &mut File,
    size: u64,
    holes: &[(u64, u64)],
    checksum: Digest,
    should_continue: &mut dyn FnMut() -> bool,
) -> io::Result<bool> {
    let mut reread_checksum = Digest::new(CrcAlgorithm::Crc64Nvme);
    let is_complete = read_content(
        file,
        size,
        holes,
        &mut CallbackSink(Vec::new(), |data: &[u8]| {
            reread_checksum.update(data);
            should_continue()
        }),
    )?;
    let is_same = is_complete && reread_checksum.finalize() == checksum.finalize();
    if !is_same || holes.is_empty() {
        return Ok(is_same);
    }
    // Read the ranges that are no longer holes. Merely caching a preallocated range can make it data.
    let mut skipped = sparse::holes(&*file, size, limits::HOLE_MIN_BYTES, limits::HOLES_MAX)?;
    let mut offset = 0;
    for (hole, len) in holes.iter().copied().chain([(size, 0)]) {
        skipped.push((offset, hole - offset));
        offset = hole + len;
    }
    skipped.sort_unstable();
    let is_zero = |data: &[u8]| data.iter().all(|byte| *byte == 0) && should_continue();
    read_content(file, size, &skipped, &mut CallbackSink(Vec::new(), is_zero))
}

pub(super) fn find_holes(file: &File, stat: &Stat) -> Vec<(u64, u64)> {
    if !stat.may_have_holes() {
        return Vec::new();
    }
    // If the file system cannot report holes, they are read as zeros.
    sparse::holes(file, stat.size, limits::HOLE_MIN_BYTES, limits::HOLES_MAX).unwrap_or_default()
}

/// Reads the first `size` bytes of `file`, without `holes`, into `sink`; returns true if all were read.
fn read_content(
    file: &mut File,
    size: u64,
    holes: &[(u64, u64)],
    sink: &mut dyn ContentSink,
) -> io::Result<bool> {
    let mut offset = 0;
    for (hole, len) in holes.iter().copied().chain([(size, 0)]) {
        if offset > 0 {
            file.seek(SeekFrom::Start(offset))?;
        }
        while offset < hole {
            let read_len = read_append(file, sink.buffer(), (hole - offset).min(READ_BYTES as u64) as usize)?;
            if read_len == 0 || !sink.on_appended(read_len) {
                return Ok(false);
            }
            offset += read_len as u64;
        }
        offset = offset.max(hole + len);
    }
    Ok(true)
}

/// Bytes found after the reported end of a file.
enum Overrun {
    /// The file ended after this many extra bytes.
    End(u64),
    /// The file had still not ended after this many extra bytes.
    Endless(u64),
}

fn read_overrun(file: &File, sink: &mut dyn ContentSink) -> io::Result<Overrun> {
    let mut extra_bytes = 0;
    while extra_bytes < OVERRUN_MAX_BYTES {
        // Nearly always, the first call finds nothing more.
        let read_len = read_append(file, sink.buffer(), if extra_bytes == 0 { 4096 } else { READ_BYTES })?;
        extra_bytes += read_len as u64;
        if read_len == 0 || !sink.on_appended(read_len) {
            return Ok(Overrun::End(extra_bytes));
        }
    }
    Ok(Overrun::Endless(extra_bytes))
}

#[cfg(test)]
mod tests {
    use std::fs::OpenOptions;
    use std::io::Write as _;
    use std::os::unix::fs::FileExt as _;

    use super::*;
    use crate::sources::open_dirs::OpenDirLimit;
    use crate::sys::dir::DirHandle;

    /// Reads a file of `hello`, to which `change` is done once its contents were read.
    fn read_while(change: impl Fn(File)) -> (FileRead, Vec<u8>) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        std::fs::write(&path, "hello").unwrap();
        let folder = WalkDir::new(DirHandle::open_root(dir.path()).unwrap(), &OpenDirLimit::for_fd_limit(64));
        let mut content = Vec::new();
        let read = read_file(
            &folder,
            b"log",
            false,
            &mut CallbackSink(Vec::new(), |data: &[u8]| {
                content.extend_from_slice(data);
                change(OpenOptions::new().append(true).open(&path).unwrap());
                true
            }),
        );
        (read.unwrap(), content)
    }

    #[test]
    fn a_file_that_grows_is_kept_as_it_was_and_one_that_shrinks_is_a_fault() {
        let (read, content) = read_while(|mut file| file.write_all(b" world").unwrap());
        assert_eq!((read.size, &content[..], read.fault, read.has_changed), (5, &b"hello"[..], None, false));
        let (read, _) = read_while(|file| file.set_len(2).unwrap());
        assert!(read.has_changed && read.fault.is_some());
    }

    #[test]
    fn the_short_way_gives_the_same_as_the_long_one_or_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let (path, handle) = (dir.path().join("file"), DirHandle::open_root(dir.path()).unwrap());
        let folder = WalkDir::new(handle.clone(), &OpenDirLimit::for_fd_limit(64));
        let write = |path: &std::path::Path, text: &str| {
            std::fs::write(path, text).unwrap();
            File::open(path).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
        };
        let changes: [&dyn Fn(); 4] = [
            &|| write(&path, "hello, world"),
            &|| std::fs::write(&path, "HELLO").unwrap(),
            &|| {
                write(&dir.path().join("other"), "HELLO");
                std::fs::rename(dir.path().join("other"), &path).unwrap();
            },
            &|| {
                std::thread::sleep(std::time::Duration::from_millis(30));
                write(&path, "HELLO");
            },
        ];
        for change in changes {
            write(&path, "hello");
            let (listed, mut buffer) = (handle.stat_child(b"file").unwrap(), Vec::new());
            let short = read_small_unchanged(&folder, b"file", &listed, &mut buffer);
            let long =
                read_file(&folder, b"file", false, &mut CallbackSink(Vec::new(), |_: &[u8]| true)).unwrap();
            if handle.capabilities().tracks_changes() {
                assert_eq!(
                    (format!("{:?}", short.unwrap()), &buffer[..]),
                    (format!("{long:?}"), &b"hello"[..])
                );
            }
            change();
            assert!(read_small_unchanged(&folder, b"file", &listed, &mut buffer).is_none());
        }
    }

    #[test]
    fn a_write_in_place_is_a_fault_even_if_the_file_grows() {
        const END: u64 = 8 << 20;
        // The write goes to data that was already read, to a hole, or to the end.
        for (offset, is_fault) in [(0, true), (END / 2, true), (END, false)] {
            let dir = tempfile::tempdir().unwrap();
            let file = File::create(dir.path().join("db")).unwrap();
            file.write_all_at(b"old", 0).and_then(|()| file.write_all_at(b"end", END - 3)).unwrap();
            let folder =
                WalkDir::new(DirHandle::open_root(dir.path()).unwrap(), &OpenDirLimit::for_fd_limit(64));
            let read = read_file(
                &folder,
                b"db",
                false,
                &mut CallbackSink(Vec::new(), |data: &[u8]| {
                    if data.ends_with(b"end") {
                        file.write_all_at(b"new", offset).and_then(|()| file.set_len(END + 9)).unwrap();
                    }
                    true
                }),
            );
            assert_eq!(read.unwrap().fault.is_some(), is_fault, "{offset}");
        }
    }
}
