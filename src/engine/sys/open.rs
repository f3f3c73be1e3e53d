//! Opens directories: by one name, by a path of names below a handle, or by a path of any length.
//!
//! Below a handle, links are not followed; in a path that the user named, they are.

use std::io;
use std::os::fd::{AsFd as _, BorrowedFd, OwnedFd};

use rustix::fs::{CWD, Mode, OFlags, ResolveFlags};
use rustix::io::Errno;

use crate::sys::path::check_name;
use crate::sys::stat::{FileKind, Stat};

/// The longest relative path passed to the kernel in one call; `PATH_MAX` is 4096 including its NUL.
const STEP_MAX_BYTES: usize = 4000;

const OPEN_DIR: OFlags = OFlags::RDONLY.union(OFlags::DIRECTORY).union(OFlags::CLOEXEC);

/// Opens the directory `name` in `dir` without following a link, and preserves its access time if allowed.
/// For a link, the error is `LOOP`.
pub(crate) fn child(dir: BorrowedFd<'_>, name: &[u8]) -> io::Result<OwnedFd> {
    let flags = OPEN_DIR | OFlags::NOFOLLOW;
    let opened = match rustix::fs::openat(dir, name, flags | OFlags::NOATIME, Mode::empty()) {
        Err(Errno::PERM) => rustix::fs::openat(dir, name, flags, Mode::empty()),
        result => result,
    };
    match opened {
        // The kernel also reports `NOTDIR` for an unfollowed link; turn that into `LOOP`.
        Err(Errno::NOTDIR) if Stat::of_child(dir, name)?.kind == FileKind::Symlink => Err(Errno::LOOP.into()),
        result => Ok(result?),
    }
}

/// Opens the directory at the path `names` below `dir`, without following links: with many names per call if
/// the kernel has `openat2`, otherwise with one.
pub(crate) fn below(dir: BorrowedFd<'_>, names: &[&[u8]]) -> io::Result<OwnedFd> {
    names.iter().try_for_each(|name| check_name(name))?;
    let mut current: Option<OwnedFd> = None;
    let mut remaining = names;
    while !remaining.is_empty() {
        let base = current.as_ref().map_or(dir, |fd| fd.as_fd());
        let (step, count) = join_step(remaining);
        let next = match count {
            1 => child(base, remaining[0])?,
            _ => match open_beneath(base, &step) {
                Err(Errno::NOSYS | Errno::PERM | Errno::AGAIN | Errno::INVAL) => {
                    open_each_component(base, &remaining[..count])?
                }
                result => result?,
            },
        };
        current = Some(next);
        remaining = &remaining[count..];
    }
    match current {
        Some(fd) => Ok(fd),
        None => Ok(rustix::fs::openat(dir, c".", OPEN_DIR, Mode::empty())?),
    }
}

fn open_beneath(dir: BorrowedFd<'_>, step: &[u8]) -> Result<OwnedFd, Errno> {
    let resolve = ResolveFlags::BENEATH | ResolveFlags::NO_SYMLINKS | ResolveFlags::NO_MAGICLINKS;
    // No NOFOLLOW: on top of NO_SYMLINKS, it would only make a final link look like a file.
    rustix::fs::openat2(dir, step, OPEN_DIR, Mode::empty(), resolve)
}

fn open_each_component(dir: BorrowedFd<'_>, names: &[&[u8]]) -> io::Result<OwnedFd> {
    let mut current = rustix::fs::openat(dir, c".", OPEN_DIR, Mode::empty())?;
    for name in names {
        current = child(current.as_fd(), name)?;
    }
    Ok(current)
}

/// Joins as many leading `names` as fit in one call (at least one); returns the path and the count.
fn join_step(names: &[&[u8]]) -> (Vec<u8>, usize) {
    let mut step = names[0].to_vec();
    let mut count = 1;
    for name in &names[1..] {
        if step.len() + 1 + name.len() > STEP_MAX_BYTES {
            break;
        }
        step.push(b'/');
        step.extend_from_slice(name);
        count += 1;
    }
    (step, count)
}

/// Opens a directory by a path of any length, in steps that the kernel accepts.
pub(crate) fn long_path(path: &[u8]) -> io::Result<OwnedFd> {
    if path.len() <= STEP_MAX_BYTES {
        return Ok(rustix::fs::openat(CWD, path, OPEN_DIR, Mode::empty())?);
    }
    let mut current = for_lookup(if path.starts_with(b"/") { b"/" } else { b"." })?;
    let names: Vec<&[u8]> = path.split(|byte| *byte == b'/').filter(|name| !name.is_empty()).collect();
    let mut remaining = names.as_slice();
    while !remaining.is_empty() {
        let (step, count) = join_step(remaining);
        current = step_into(&current, &step)?;
        remaining = &remaining[count..];
    }
    for_reading(&current)
}

/// Opens a directory only for looking up names in it.
pub(crate) fn for_lookup(path: &[u8]) -> io::Result<OwnedFd> {
    let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
    Ok(rustix::fs::openat(CWD, path, flags, Mode::empty())?)
}

/// Opens `step` below `dir`, following links. Only for paths that the user named.
pub(crate) fn step_into(dir: &OwnedFd, step: &[u8]) -> Result<OwnedFd, Errno> {
    let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
    rustix::fs::openat(dir, step, flags, Mode::empty())
}

/// Reopens a lookup-only (`O_PATH`) directory for reading.
pub(crate) fn for_reading(dir: &OwnedFd) -> io::Result<OwnedFd> {
    Ok(rustix::fs::openat(dir, c".", OPEN_DIR, Mode::empty())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    type Open = fn(BorrowedFd<'_>, &[&[u8]]) -> io::Result<OwnedFd>;

    #[test]
    fn one_call_and_one_name_a_call_reach_the_same_and_refuse_the_same() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(dir.path().join("a/b/c")).unwrap();
        std::os::unix::fs::symlink("b", dir.path().join("a/link")).unwrap();
        let root = OwnedFd::from(std::fs::File::open(dir.path()).unwrap());
        let names: [&[u8]; 3] = [b"a", b"b", b"c"];
        let one = Stat::of_fd(below(root.as_fd(), &names).unwrap()).unwrap();
        let two = Stat::of_fd(open_each_component(root.as_fd(), &names).unwrap()).unwrap();
        assert!(one.is_same_file(&two));
        let links: [&[&[u8]]; 2] = [&[b"a", b"link", b"c"], &[b"a", b"link"]];
        for (names, open) in
            links.into_iter().flat_map(|names| [(names, below as Open), (names, open_each_component)])
        {
            let error = open(root.as_fd(), names).unwrap_err();
            assert_eq!(error.raw_os_error(), Some(libc::ELOOP), "{names:?}");
        }
        for bad in [&b".."[..], b"a/..", b"", b"."] {
            assert!(below(root.as_fd(), &[b"a", bad]).is_err());
        }
    }
}
