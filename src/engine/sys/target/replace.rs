//! Replaces a file beneath the target, by writing a temporary file and renaming it.
//!
//! That is atomic, except for a file that is a mount point, as configuration files are in containers. Nothing
//! can be renamed over it, so it is overwritten once its new contents are complete and room for them is
//! reserved.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, Write as _};
use std::os::fd::AsFd as _;

use rustix::fs::{Gid, Mode, Uid};

use crate::sys::capabilities;
use crate::sys::error::SysResult;
use crate::sys::stat::FileKind;
use crate::sys::target::TargetDir;
use crate::sys::target::attributes::FileAttributes;
use crate::sys::target::content;

/// Maximum file size for `change_file`.
const FILE_MAX_BYTES: u64 = 16 << 20;

impl TargetDir {
    /// Durably replaces `name` with a file that has these bytes, mode and, if given, owner and group. A crash
    /// leaves either the old or the new file. A link called `name` is replaced, not followed.
    pub fn replace_file(
        &self,
        name: &[u8],
        bytes: &[u8],
        mode: u32,
        owner: Option<(u32, u32)>,
    ) -> SysResult<()> {
        let temp_name = format!(".lifeboat-{}.tmp", std::process::id());
        self.unlink(temp_name.as_bytes())?;
        let mut file = self.create_file(temp_name.as_bytes())?;
        let filled = fill(&mut file, bytes, mode, owner);
        let (uid, gid) = owner.unzip();
        let wanted =
            FileAttributes { uid, gid, mode12: Some(mode), keep_setid: true, ..FileAttributes::default() };
        let result = filled
            .map_err(|error| self.handle().error("write", name, error))
            .and_then(|()| self.put_in_place(temp_name.as_bytes(), &file, name, &wanted))
            .and_then(|mounted| {
                let failed = mounted.map(|mounted| self.set_file_attributes(name, &mounted, &wanted));
                failed.into_iter().flatten().next().map_or(Ok(()), Err)
            });
        if result.is_err() {
            // Best-effort clean-up; the original error is reported.
            let _ = self.unlink(temp_name.as_bytes());
        }
        result.and_then(|()| self.sync())
    }

    /// Replaces `name` with the complete temporary file, which is open as `contents`. If `name` is a mount point,
    /// returns the overwritten file, which has yet to get the `wanted` metadata.
    pub(crate) fn put_in_place(
        &self,
        temp_name: &[u8],
        mut contents: &File,
        name: &[u8],
        wanted: &FileAttributes<'_>,
    ) -> SysResult<Option<File>> {
        match self.rename(temp_name, self, name, true) {
            Ok(()) => return Ok(None),
            Err(error) if error.io_kind() == io::ErrorKind::ResourceBusy => {}
            Err(error) => return Err(self.handle().error("replace", name, error.source)),
        }
        let (file, _) = self.open_existing_for_update(name)?;
        let reserved = contents.metadata().and_then(|new| content::reserve(&file, new.len()));
        reserved.map_err(|error| self.handle().error("reserve space for", name, error))?;
        self.make_private(name, &file, wanted)?;
        let mut copy = || {
            contents.rewind()?;
            file.set_len(io::copy(&mut contents, &mut &file)?)?;
            capabilities::sync_file(&file)
        };
        copy().map_err(|error: io::Error| {
            let error = io::Error::new(error.kind(), format!("{error}; its old contents are lost"));
            self.handle().error("overwrite the mounted file", name, error)
        })?;
        self.unlink(temp_name)?;
        Ok(Some(file))
    }

    /// Changes the contents of the regular file `name` with `change`; owner and permissions stay. Returns
    /// false if there is no such file. If the contents do not change, nothing is written.
    pub fn change_file(&self, name: &[u8], change: impl FnOnce(&[u8]) -> Vec<u8>) -> SysResult<bool> {
        match self.stat_if_exists(name)? {
            None => return Ok(false),
            Some(stat) if stat.kind != FileKind::File => {
                let error = io::Error::new(io::ErrorKind::InvalidInput, "it is not a regular file");
                return Err(self.handle().error("change", name, error));
            }
            Some(_) => {}
        }
        let (file, stat) = self.open_existing_for_update(name)?;
        let mut old = Vec::new();
        let failed = |error| self.handle().error("read", name, error);
        file.take(FILE_MAX_BYTES + 1).read_to_end(&mut old).map_err(failed)?;
        if old.len() as u64 > FILE_MAX_BYTES {
            return Err(failed(io::Error::new(io::ErrorKind::FileTooLarge, "it is too large to be changed")));
        }
        let new = change(&old);
        if new != old {
            self.replace_file(name, &new, stat.mode12, Some((stat.uid, stat.gid)))?;
        }
        Ok(true)
    }
}

fn fill(file: &mut File, bytes: &[u8], mode: u32, owner: Option<(u32, u32)>) -> io::Result<()> {
    file.write_all(bytes)?;
    if let Some((user, group)) = owner {
        rustix::fs::fchown(file.as_fd(), Some(Uid::from_raw(user)), Some(Gid::from_raw(group)))?;
    }
    // Set after the owner, because changing the owner removes setuid bits.
    rustix::fs::fchmod(file.as_fd(), Mode::from_raw_mode(mode & 0o7777))?;
    capabilities::sync_file(file)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{MetadataExt as _, symlink};

    use crate::sys::target::TargetRoot;

    #[test]
    fn a_file_is_replaced_whole_and_no_link_is_followed() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("victim"), "victim").unwrap();
        symlink("victim", dir.path().join("f")).unwrap();
        let target = TargetRoot::open(dir.path()).unwrap();
        target.root().replace_file(b"f", b"new", 0o640, None).unwrap();
        assert_eq!(std::fs::read(dir.path().join("victim")).unwrap(), b"victim");
        assert_eq!(std::fs::read(dir.path().join("f")).unwrap(), b"new");
        assert_eq!(std::fs::metadata(dir.path().join("f")).unwrap().mode() & 0o7777, 0o640);
        assert!(target.root().change_file(b"f", |old| [old, b"er"].concat()).unwrap());
        assert_eq!(std::fs::read(dir.path().join("f")).unwrap(), b"newer");
        assert_eq!(std::fs::metadata(dir.path().join("f")).unwrap().mode() & 0o7777, 0o640);
        assert!(!target.root().change_file(b"none", |_| vec![]).unwrap());
        symlink("victim", dir.path().join("g")).unwrap();
        assert!(target.root().change_file(b"g", |_| vec![]).is_err());
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 3);
    }
}
