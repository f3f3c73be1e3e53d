//! Holes of a sparse file, as reported by the file system.

use std::io;
use std::os::fd::AsFd;

use rustix::fs::SeekFrom;
use rustix::io::Errno;

/// The holes in the first `size` bytes of an open file, as (offset, length) in ascending order. Returns at
/// most `max_holes`, each at least `min_bytes` long, and none if the file system cannot report holes. Rewinds
/// the file. Only worth calling if the stat suggests that there are holes.
pub fn holes(file: impl AsFd, size: u64, min_bytes: u64, max_holes: usize) -> io::Result<Vec<(u64, u64)>> {
    let found = find_holes(&file, size, min_bytes, max_holes);
    rustix::fs::seek(&file, SeekFrom::Start(0))?;
    found
}

fn find_holes(file: &impl AsFd, size: u64, min_bytes: u64, max_holes: usize) -> io::Result<Vec<(u64, u64)>> {
    let mut holes = Vec::new();
    let mut position = 0;
    while position < size && holes.len() < max_holes {
        let start = match rustix::fs::seek(file, SeekFrom::Hole(position)) {
            Ok(start) => start,
            // Either the file has shrunk, or the file system cannot report holes.
            Err(Errno::NXIO | Errno::INVAL | Errno::OPNOTSUPP) => break,
            Err(error) => return Err(error.into()),
        };
        if start >= size {
            break;
        }
        let end = match rustix::fs::seek(file, SeekFrom::Data(start)) {
            Ok(end) => end.min(size),
            Err(Errno::NXIO) => size,
            Err(error) => return Err(error.into()),
        };
        if end - start.min(end) >= min_bytes.max(1) {
            holes.push((start, end - start));
        }
        // Always advance: a changing file could report the same position forever.
        position = end.max(start.saturating_add(1));
    }
    Ok(holes)
}

/// The offset of the next data in an open file, at or after `position`; `None` if only a hole follows. If the
/// file system cannot report it, `position` itself. Moves the reading position.
pub(crate) fn next_data(file: impl AsFd, position: u64) -> io::Result<Option<u64>> {
    match rustix::fs::seek(file, SeekFrom::Data(position)) {
        Ok(data) => Ok(Some(data)),
        Err(Errno::NXIO) => Ok(None),
        Err(Errno::INVAL | Errno::OPNOTSUPP) => Ok(Some(position)),
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::FileExt as _;

    #[test]
    fn holes_are_found_where_nothing_was_written() {
        let file = tempfile::tempfile().unwrap();
        file.write_all_at(&[1; 65536], 1 << 20).unwrap();
        file.set_len(4 << 20).unwrap();
        let found = super::holes(&file, 4 << 20, 4096, 100).unwrap();
        assert_eq!(found, [(0, 1 << 20), ((1 << 20) + 65536, (3 << 20) - 65536)]);
        assert_eq!(super::holes(&file, 4 << 20, 2 << 20, 100).unwrap(), found[1..]);
        assert_eq!(super::holes(&file, 4 << 20, 4096, 1).unwrap(), found[..1]);
    }

    #[test]
    fn a_full_a_shrunk_and_an_all_empty_file_are_no_special_case() {
        let file = tempfile::tempfile().unwrap();
        assert_eq!(super::holes(&file, 0, 1, 9).unwrap(), []);
        file.write_all_at(&[1; 65536], 0).unwrap();
        assert_eq!(super::holes(&file, 65536, 1, 9).unwrap(), []);
        assert!(super::holes(&file, 1 << 30, 1 << 29, 9).is_ok());
        file.set_len(0).unwrap();
        file.set_len(1 << 20).unwrap();
        assert_eq!(super::holes(&file, 1 << 20, 1, 9).unwrap(), [(0, 1 << 20)]);
    }
}
