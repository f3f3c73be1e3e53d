//! Checks whether any process has a file open for writing.
//!
//! The kernel grants a read lease only if no process has the file open for writing, including through memory
//! mappings. The lease is released immediately, so a concurrent open waits only microseconds.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd as _;

/// `F_SETSIG` (include/uapi/asm-generic/fcntl.h), which the libc crate lacks.
const F_SETSIG: i32 = 10;

/// True if another process may have `file` open for writing; our own handle must be read-only. Also true if
/// this cannot be determined: on network file systems, and for other users' files.
pub(crate) fn may_be_open_for_writing(file: &File) -> bool {
    // Signal lease breaks with SIGURG, which is ignored by default, unlike the usual SIGIO.
    let lease = || {
        fcntl(file, F_SETSIG, libc::SIGURG)?;
        fcntl(file, libc::F_SETLEASE, libc::F_RDLCK)?;
        fcntl(file, libc::F_SETLEASE, libc::F_UNLCK)
    };
    lease().is_err()
}

fn fcntl(file: &File, command: i32, argument: i32) -> io::Result<()> {
    // SAFETY: both commands take the file's own descriptor and a number, and touch no memory of ours.
    match unsafe { libc::fcntl(file.as_raw_fd(), command, argument) } {
        -1 => Err(io::Error::last_os_error()),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_somebody_has_open_for_writing_is_told_from_one_that_nobody_has() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        let writer = File::create(&path).unwrap();
        let reader = File::open(&path).unwrap();
        assert!(may_be_open_for_writing(&reader));
        drop(writer);
        assert!(!may_be_open_for_writing(&reader));
        assert!(File::options().write(true).open(&path).is_ok(), "the lease is given back");
    }
}
