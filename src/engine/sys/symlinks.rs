//! Follows links in the path to a requested entry; the only place where a restore follows any.
//!
//! Below its target, a restore follows no links, because a snapshot or another user may have created them.
//! But the directories *above* a requested file are not restored themselves, and if `/srv` has become a link
//! to a larger disk, `/srv/www` belongs there. So for these directories only:
//!
//! 1. A link is followed if root or this process's user owns it, or if it ends in a directory that belongs to
//!    the link's own owner, who could write there anyway.
//! 2. It never leads out of the target. If the target is not `/`, an absolute link is resolved relative to
//!    the target, as the system below it would do; a link that contains the target's own path works as well.
//!
//! The result is an open directory, so that nobody can swap the link in the meantime.

use std::io;
use std::os::fd::{AsFd as _, BorrowedFd, OwnedFd};

use rustix::fs::{CWD, Mode, OFlags};
use rustix::io::Errno;

use crate::sys::dir::DirHandle;
use crate::sys::error::{SysError, SysResult};
use crate::sys::meta::xattrs::fd_path;
use crate::sys::open;
use crate::sys::path::{SharedPath, names_in};
use crate::sys::process;
use crate::sys::stat::{FileKind, Stat};

/// Maximum links followed in one path, as in the kernel.
const LINKS_MAX: usize = 40;

enum ResolveStep {
    Name(Vec<u8>),
    /// Ends the resolution of a link owned by this uid, who must also own the directory reached.
    EndOfLinkOwnedBy(u32),
}

/// Opens the directory `names` below `target`, following links by the rule above.
pub(crate) fn follow(target: &DirHandle, names: &[&[u8]]) -> SysResult<DirHandle> {
    let dir_path = names.iter().fold(target.dir_path().clone(), |dir_path, name| dir_path.child(name));
    let opened = SymlinkResolver::new(target).and_then(|resolver| resolver.walk(names));
    let fd = opened.map_err(|error| SysError::new("open the directory", dir_path.path(), error))?;
    Ok(DirHandle::from_fd(fd, SharedPath::root(&dir_path.path())))
}

struct SymlinkResolver<'a> {
    target: &'a DirHandle,
    is_process_root: bool,
    /// The stack of directories entered below the target.
    dir_stack: Vec<OwnedFd>,
    pending: Vec<ResolveStep>,
    link_count: usize,
}

impl<'a> SymlinkResolver<'a> {
    fn new(target: &'a DirHandle) -> io::Result<Self> {
        let is_process_root = Stat::of_fd(open::for_lookup(b"/")?)?.is_same_file(&Stat::of_fd(target)?);
        Ok(Self { target, is_process_root, dir_stack: Vec::new(), pending: Vec::new(), link_count: 0 })
    }

    fn current_dir(&self) -> BorrowedFd<'_> {
        self.dir_stack.last().map_or(self.target.as_fd(), OwnedFd::as_fd)
    }

    fn walk(mut self, names: &[&[u8]]) -> io::Result<OwnedFd> {
        self.pending = names.iter().rev().map(|name| ResolveStep::Name(name.to_vec())).collect();
        while let Some(step) = self.pending.pop() {
            match step {
                ResolveStep::Name(name) if name == b".." => {
                    if self.dir_stack.pop().is_none() && !self.is_process_root {
                        return Err(escapes_target());
                    }
                }
                ResolveStep::Name(name) => self.enter(&name)?,
                ResolveStep::EndOfLinkOwnedBy(owner) => {
                    if Stat::of_fd(self.current_dir())?.uid != owner {
                        let why = format!("it is a link that belongs to another user ({owner})");
                        return Err(io::Error::new(io::ErrorKind::PermissionDenied, why));
                    }
                }
            }
        }
        Ok(rustix::fs::openat(self.current_dir(), c".", OFlags::DIRECTORY | OFlags::CLOEXEC, Mode::empty())?)
    }

    fn enter(&mut self, name: &[u8]) -> io::Result<()> {
        let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let open = |flags| rustix::fs::openat(self.current_dir(), name, flags, Mode::empty());
        // Opening it as a directory triggers an automount.
        let fd = match open(flags | OFlags::DIRECTORY) {
            Err(Errno::NOTDIR | Errno::LOOP) => open(flags)?,
            fd => {
                self.dir_stack.push(fd?);
                return Ok(());
            }
        };
        let stat = Stat::of_fd(&fd)?;
        if stat.kind != FileKind::Symlink {
            return Err(Errno::NOTDIR.into());
        }
        self.link_count += 1;
        if self.link_count > LINKS_MAX {
            return Err(Errno::LOOP.into());
        }
        if stat.uid != 0 && stat.uid != process::uid_and_gid().0 {
            self.pending.push(ResolveStep::EndOfLinkOwnedBy(stat.uid));
        }
        let link_target = rustix::fs::readlinkat(&fd, c"", Vec::new())?.into_bytes();
        let mut path = link_target.as_slice();
        if path.starts_with(b"/") {
            self.dir_stack.clear();
            let target = self.target_path();
            let relative = target.as_deref().and_then(|target| path.strip_prefix(target));
            path = relative.filter(|rest| rest.is_empty() || rest.starts_with(b"/")).unwrap_or(path);
        }
        self.pending.extend(names_in(path).rev().map(|name| ResolveStep::Name(name.to_vec())));
        Ok(())
    }

    /// The path of a target that is not `/`, for comparison with absolute links.
    fn target_path(&self) -> Option<Vec<u8>> {
        let path = rustix::fs::readlinkat(CWD, fd_path(self.target), Vec::new()).ok()?;
        (!self.is_process_root).then(|| path.into_bytes())
    }
}

fn escapes_target() -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, "it is a link that points outside the target")
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{lchown, symlink};
    use std::path::Path;

    use super::follow;
    use crate::sys::dir::DirHandle;
    use crate::sys::error::SysResult;
    use crate::sys::process::is_root;

    fn go(target: &Path, path: &str) -> SysResult<Vec<String>> {
        let names: Vec<&[u8]> = path.split('/').map(str::as_bytes).collect();
        let names = follow(&DirHandle::open_root(target).unwrap(), &names)?.read_names()?;
        Ok(names.into_iter().map(|name| String::from_utf8(name.name).unwrap()).collect())
    }

    #[test]
    fn links_on_the_way_lead_anywhere_below_the_target_and_never_out_of_it() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().canonicalize().unwrap().join("t");
        std::fs::create_dir_all(target.join("big/srv/www")).unwrap();
        std::fs::create_dir_all(dir.path().join("outside/www")).unwrap();
        std::fs::write(target.join("file"), "").unwrap();
        let links = [
            ("srv", "big/srv"),
            ("rooted", "/big/srv"),
            ("up", "../outside"),
            ("out", "/outside"),
            ("circle", "circle"),
            ("twice", "big/../srv"),
        ];
        for (name, points_to) in links {
            symlink(points_to, target.join(name)).unwrap();
        }
        symlink(target.join("big"), target.join("spelled")).unwrap();
        for path in ["srv", "rooted", "twice", "spelled/srv"] {
            assert_eq!(go(&target, path).unwrap(), ["www"], "{path}");
        }
        for path in ["up", "up/www", "out", "circle", "file", "srv/nothing"] {
            assert!(go(&target, path).is_err(), "{path}");
        }
    }

    #[test]
    #[ignore = "system"]
    fn a_strangers_link_leads_only_to_what_is_the_strangers() {
        if !is_root() {
            testutils::skip::skip("giving links away takes root");
            return;
        }
        let dir = tempfile::tempdir().unwrap();
        for name in ["roots", "theirs"] {
            std::fs::create_dir(dir.path().join(name)).unwrap();
            let link = dir.path().join(format!("to-{name}"));
            symlink(name, &link).unwrap();
            lchown(&link, Some(4321), None).unwrap();
        }
        lchown(dir.path().join("theirs"), Some(4321), None).unwrap();
        assert!(go(dir.path(), "to-theirs").is_ok());
        assert!(go(dir.path(), "to-roots").unwrap_err().is_denied());
    }
}
