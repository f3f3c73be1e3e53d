//! Local copies of the files that a pass has to read while their writers are paused.
//!
//! Copying is several times as fast as chunking and compressing, takes no time where the file system has reflinks, and
//! never waits for the store. The copies are read once the writers have resumed. A file for which there is no room is
//! read in place, and the pause lasts until that is done.

use std::collections::{HashMap, HashSet};
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::backup::pieces::SlotId;
use crate::backup::read::{FileRead, find_holes};
use crate::backup::worker::FileJob;
use crate::sources::list::xattrs_and_fault;
use crate::sources::open_dirs::{OpenDirLimit, WalkDir};
use crate::sys::dir::DirHandle;
use crate::sys::file::create_private_dir;
use crate::sys::meta::writers::may_be_open_for_writing;
use crate::sys::meta::{flags, xattrs};
use crate::sys::space;
use crate::sys::stat::Stat;

/// Free disk space that the copies must leave.
const RESERVE_BYTES: u64 = 256 << 20;

pub(crate) struct StagedCopies<'r> {
    path: PathBuf,
    /// `None` if the directory cannot be created.
    dir: Option<Arc<WalkDir>>,
    /// The inodes of files that may have changed although their times have not.
    mapped_inodes: HashSet<u64>,
    /// `None` once the writers have resumed.
    resume: Option<Box<dyn FnOnce() + 'r>>,
    /// The reads that are deferred until then, each with the file's size.
    deferred_reads: Vec<(FileJob, u64)>,
    /// The metadata of each copied file, as a read without contents.
    originals: HashMap<SlotId, FileRead>,
    /// Files that are being read in place.
    in_place: HashSet<SlotId>,
}

impl<'r> StagedCopies<'r> {
    pub(crate) fn create(scratch: &Path, mapped_inodes: HashSet<u64>, resume: impl FnOnce() + 'r) -> Self {
        let path = scratch.join("copies");
        let handle = create_private_dir(&path).and_then(|()| DirHandle::open_root(&path)).ok();
        let folder = handle.map(|dir| Arc::new(WalkDir::new(dir, &OpenDirLimit::for_fd_limit(u64::MAX))));
        let (deferred_reads, originals, in_place) = Default::default();
        Self {
            path,
            dir: folder,
            mapped_inodes,
            resume: Some(Box::new(resume)),
            deferred_reads,
            originals,
            in_place,
        }
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.resume.is_some()
    }

    pub(crate) fn is_mapped(&self, stat: &Stat) -> bool {
        self.mapped_inodes.contains(&stat.ino)
    }

    pub(crate) fn is_reading_in_place(&self) -> bool {
        !self.in_place.is_empty()
    }

    /// Copies the file of `job`, which is `size` bytes long. Returns the job if it has to be read now.
    pub(crate) fn stage(&mut self, job: FileJob, size: u64) -> Option<FileJob> {
        if !self.is_paused() {
            return Some(job);
        }
        let name = format!("{}-{}", job.slot.0, job.slot.1);
        match (self.dir.clone(), self.copy(&job, &self.path.join(&name))) {
            (Some(dir), Ok(Some(original))) => {
                self.originals.insert(job.slot, original);
                self.deferred_reads.push((FileJob { dir, name: name.into_bytes(), ..job }, size));
                None
            }
            // A process that is not paused writes to it, so reading it now would gain nothing.
            (_, Ok(None)) => {
                job.dir.close_if_over_limit();
                self.deferred_reads.push((job, size));
                None
            }
            _ => {
                // The read in place reports whatever is wrong with the file.
                let _ = std::fs::remove_file(self.path.join(&name));
                self.in_place.insert(job.slot);
                Some(job)
            }
        }
    }

    /// Returns the file's metadata; `None` if it has changed meanwhile.
    fn copy(&self, job: &FileJob, to: &Path) -> io::Result<Option<FileRead>> {
        let opened = job.dir.open().and_then(|dir| dir.open_regular_child(&job.name));
        let (file, stat) = opened.map_err(|error| error.source)?;
        let copy = File::create_new(to)?;
        if rustix::fs::ioctl_ficlone(&copy, &file).is_err() {
            let holes = find_holes(&file, &stat);
            let needed_bytes = stat.size - holes.iter().map(|(_, len)| len).sum::<u64>();
            if space::free(&self.path).map_err(|error| error.source)?.free_bytes
                < needed_bytes + RESERVE_BYTES
            {
                return Err(io::ErrorKind::StorageFull.into());
            }
            copy_sparse(&file, &copy, stat.size, &holes)?;
        }
        let stat_after = Stat::of_fd(&file)?;
        if (stat_after.size, stat_after.ctime) != (stat.size, stat.ctime) {
            return Ok(None);
        }
        let (xattrs, fault) = xattrs_and_fault(xattrs::read(&file));
        let (flags, is_mapped) = (flags::get(&file).unwrap_or(0), may_be_open_for_writing(&file));
        Ok(Some(FileRead { xattrs, fault, flags, is_mapped, ..FileRead::complete(stat, 0) }))
    }

    /// Resumes the paused applications, and returns the reads that were deferred until then.
    pub(crate) fn resume(&mut self) -> Vec<(FileJob, u64)> {
        if let Some(resume) = self.resume.take() {
            resume();
        }
        std::mem::take(&mut self.deferred_reads)
    }

    /// Notes that the file of `slot` has been read. If that was a copy, `read` gets the original's metadata.
    pub(crate) fn finish(&mut self, slot: SlotId, read: Option<&mut FileRead>) {
        self.in_place.remove(&slot);
        let Some(original) = self.originals.remove(&slot) else { return };
        // It is removed with its directory in any case.
        let _ = std::fs::remove_file(self.path.join(format!("{}-{}", slot.0, slot.1)));
        if let Some(read) = read {
            let FileRead { stat, xattrs, flags, is_mapped, fault, .. } = original;
            (read.stat, read.xattrs, read.flags, read.is_mapped) = (stat, xattrs, flags, is_mapped);
            read.fault = read.fault.take().or(fault);
        }
    }
}

/// Copies `size` bytes, and leaves the `holes` as holes. Fails if the file differs from its reported size.
fn copy_sparse(mut from: &File, mut to: &File, size: u64, holes: &[(u64, u64)]) -> io::Result<()> {
    let mut offset = 0;
    for (hole, len) in holes.iter().copied().chain([(size, 0)]) {
        from.seek(SeekFrom::Start(offset))?;
        to.seek(SeekFrom::Start(offset))?;
        if io::copy(&mut from.take(hole - offset), &mut to)? != hole - offset {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        offset = hole + len;
    }
    if from.read(&mut [0])? > 0 {
        return Err(io::ErrorKind::InvalidData.into());
    }
    to.set_len(size)
}
