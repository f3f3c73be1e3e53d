//! Extended attributes, including ACLs and capabilities, read and set exactly and without following links.
//!
//! A directory entry is reached through `/proc/self/fd/N/name`. No other method avoids both a joined path and
//! opening the file, which has side effects for links, pipes and devices. `N` is our own directory handle, so
//! nobody can redirect the lookup.

use std::io;
use std::os::fd::{AsFd, AsRawFd as _};

use rustix::fs::XattrFlags;
use rustix::io::Errno;

use crate::sys::path::check_name;

/// Initial buffer size; most lists and values are shorter.
const BUFFER_INITIAL_BYTES: usize = 1024;
/// Maximum buffer size. Linux limits lists and values to 64 KiB (`XATTR_LIST_MAX`, `XATTR_SIZE_MAX`), but
/// some file systems return more.
const BUFFER_MAX_BYTES: usize = 16 << 20;

#[derive(Debug, Default)]
pub(crate) struct Xattrs {
    /// Names and values, sorted by name.
    pub pairs: Vec<(Vec<u8>, Vec<u8>)>,
    /// Names of attributes that could not be read.
    pub unreadable: Vec<(Vec<u8>, io::Error)>,
}

/// How to reach the file whose attributes are read or set.
enum XattrTarget<'a, F> {
    /// By its descriptor.
    Open(&'a F),
    /// By a path whose last component is not followed.
    Path(Vec<u8>),
    /// By the path of our own descriptor in `/proc`, which is a link that must be followed once.
    ProcPath(Vec<u8>),
}

impl<F: AsFd> XattrTarget<'_, F> {
    fn list(&self, list: &mut [u8]) -> Result<usize, Errno> {
        match self {
            XattrTarget::Open(file) => rustix::fs::flistxattr(file, list),
            XattrTarget::Path(path) => rustix::fs::llistxattr(path.as_slice(), list),
            XattrTarget::ProcPath(path) => rustix::fs::listxattr(path.as_slice(), list),
        }
    }

    fn get(&self, name: &[u8], value: &mut [u8]) -> Result<usize, Errno> {
        match self {
            XattrTarget::Open(file) => rustix::fs::fgetxattr(file, name, value),
            XattrTarget::Path(path) => rustix::fs::lgetxattr(path.as_slice(), name, value),
            XattrTarget::ProcPath(path) => rustix::fs::getxattr(path.as_slice(), name, value),
        }
    }

    fn set(&self, name: &[u8], value: &[u8]) -> Result<(), Errno> {
        match self {
            XattrTarget::Open(file) => rustix::fs::fsetxattr(file, name, value, XattrFlags::empty()),
            XattrTarget::Path(path) => {
                rustix::fs::lsetxattr(path.as_slice(), name, value, XattrFlags::empty())
            }
            XattrTarget::ProcPath(path) => {
                rustix::fs::setxattr(path.as_slice(), name, value, XattrFlags::empty())
            }
        }
    }

    fn remove(&self, name: &[u8]) -> Result<(), Errno> {
        match self {
            XattrTarget::Open(file) => rustix::fs::fremovexattr(file, name),
            XattrTarget::Path(path) => rustix::fs::lremovexattr(path.as_slice(), name),
            XattrTarget::ProcPath(path) => rustix::fs::removexattr(path.as_slice(), name),
        }
    }

    fn read(&self) -> io::Result<Xattrs> {
        let mut xattrs = Xattrs::default();
        for name in self.names()? {
            match read_growing(|buffer| self.get(&name, buffer)) {
                Ok(value) => xattrs.pairs.push((name, value)),
                // Removed since the list was read, or reported by a file system that does not store it.
                Err(Errno::NODATA | Errno::OPNOTSUPP) => {}
                Err(error) => xattrs.unreadable.push((name, error.into())),
            }
        }
        Ok(xattrs)
    }

    fn names(&self) -> io::Result<Vec<Vec<u8>>> {
        let list = match read_growing(|buffer| self.list(buffer)) {
            Err(Errno::OPNOTSUPP | Errno::NOSYS) => return Ok(Vec::new()),
            list => list?,
        };
        let names = list.split(|byte| *byte == 0).filter(|name| !name.is_empty());
        let mut names: Vec<Vec<u8>> = names.map(<[u8]>::to_vec).collect();
        names.sort_unstable();
        Ok(names)
    }

    fn set_exactly(&self, wanted: &[(Vec<u8>, Vec<u8>)]) -> Vec<(Vec<u8>, io::Error)> {
        let mut failures = Vec::new();
        let current = match self.read() {
            Ok(present) => present,
            Err(error) if wanted.is_empty() && error.raw_os_error() == Some(libc::EPERM) => return failures,
            Err(error) => return vec![(b"*".to_vec(), error)],
        };
        for (name, _) in &current.pairs {
            if !is_system_managed(name) && !wanted.iter().any(|(wanted, _)| wanted == name) {
                match self.remove(name) {
                    Ok(()) | Err(Errno::NODATA) => {}
                    Err(error) => failures.push((name.clone(), error.into())),
                }
            }
        }
        for pair in wanted {
            if !current.pairs.contains(pair)
                && let Err(error) = self.set(&pair.0, &pair.1)
            {
                failures.push((pair.0.clone(), error.into()));
            }
        }
        failures
    }
}

/// Whether only root may set the attribute `name` on any file.
pub(crate) fn is_privileged(name: &[u8]) -> bool {
    name.starts_with(b"trusted.") || name.starts_with(b"security.")
}

/// Attributes that the system creates itself and that a restore does not remove.
fn is_system_managed(name: &[u8]) -> bool {
    name == b"security.selinux" || (name.starts_with(b"system.") && !name.starts_with(b"system.posix_acl_"))
}

/// Calls `read` with increasing buffer sizes until the answer fits.
fn read_growing(mut read: impl FnMut(&mut [u8]) -> Result<usize, Errno>) -> Result<Vec<u8>, Errno> {
    let mut stack_buffer = [0; BUFFER_INITIAL_BYTES];
    match read(&mut stack_buffer) {
        Ok(length) => return Ok(stack_buffer[..length].to_vec()),
        Err(Errno::RANGE) => {}
        Err(error) => return Err(error),
    }
    let mut buffer = vec![0; 64 << 10];
    loop {
        match read(&mut buffer) {
            Ok(length) => {
                buffer.truncate(length);
                return Ok(buffer);
            }
            Err(Errno::RANGE) if buffer.len() < BUFFER_MAX_BYTES => buffer.resize(buffer.len() * 4, 0),
            Err(error) => return Err(error),
        }
    }
}

fn child_path(dir: impl AsFd, name: &[u8]) -> io::Result<Vec<u8>> {
    check_name(name)?;
    let mut path = fd_path(dir);
    path.push(b'/');
    path.extend_from_slice(name);
    Ok(path)
}

/// The path in `/proc` of our open file.
pub(in crate::sys) fn fd_path(file: impl AsFd) -> Vec<u8> {
    format!("/proc/self/fd/{}", file.as_fd().as_raw_fd()).into_bytes()
}

/// The attributes of an open file or directory; none if the file system does not support them.
pub(crate) fn read(file: &impl AsFd) -> io::Result<Xattrs> {
    XattrTarget::Open(file).read()
}

/// The attributes of `name` in the directory `dir`; for a symbolic link, those of the link itself.
pub(crate) fn read_child(dir: &impl AsFd, name: &[u8]) -> io::Result<Xattrs> {
    XattrTarget::<'_, std::fs::File>::Path(child_path(dir, name)?).read()
}

/// The value of `attribute` on the entry `name` in `dir`, if it is set.
pub(crate) fn get_child(dir: &impl AsFd, name: &[u8], attribute: &[u8]) -> io::Result<Option<Vec<u8>>> {
    let target = XattrTarget::<'_, std::fs::File>::Path(child_path(dir, name)?);
    match read_growing(|buffer| target.get(attribute, buffer)) {
        Ok(value) => Ok(Some(value)),
        Err(Errno::NODATA | Errno::OPNOTSUPP) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Sets the attributes of an open file or directory to exactly `wanted`; returns failures with reasons.
pub(crate) fn set_exactly(file: &impl AsFd, wanted: &[(Vec<u8>, Vec<u8>)]) -> Vec<(Vec<u8>, io::Error)> {
    XattrTarget::Open(file).set_exactly(wanted)
}

/// Like [`set_exactly`], for an `O_PATH` descriptor, which may refer to a symbolic link.
pub(in crate::sys) fn set_exactly_by_path_fd(
    path_fd: &impl AsFd,
    wanted: &[(Vec<u8>, Vec<u8>)],
) -> Vec<(Vec<u8>, io::Error)> {
    XattrTarget::<'_, std::fs::File>::ProcPath(fd_path(path_fd)).set_exactly(wanted)
}
