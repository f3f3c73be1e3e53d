//! Speaks FUSE to the kernel, through the crate fuser, which no other module uses.
//!
//! Each request costs two context switches, so the kernel is told to ask as little as possible: snapshots never change,
//! listings carry the attributes, and files are not opened or closed.

use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crossbeam_channel::{Receiver, RecvTimeoutError, bounded};
use fuser::{
    Config, Errno, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo, InitFlags,
    KernelConfig, LockOwner, MountOption, OpenFlags, ReplyAttr, ReplyData, ReplyDirectoryPlus, ReplyEntry,
    ReplyLseek, ReplyOpen, ReplyXattr, Request, RequestId, Session, SessionACL, SessionUnmounter, Whence,
};

use crate::base::monitor::Interrupt;
use crate::base::time::Timestamp;
use crate::mount::view::{InodeInfo, MountView, ViewError, holes_of};
use crate::mount::waiting::WaitingReplies;
use crate::repo::tree::EntryKind;
use crate::sys::error::{SysError, SysResult};
use crate::sys::mounts::{LIFEBOAT_MOUNT_SOURCE, MountTable};

/// Threads that serve requests. The kernel's own read-ahead may keep all but a few waiting for the store.
const THREADS: usize = 16;
const BACKGROUND_REQUESTS_MAX: u16 = 12;
/// How long the kernel caches immutable and mutable entries.
const IMMUTABLE_TTL: Duration = Duration::from_secs(24 * 60 * 60);
const MUTABLE_TTL: Duration = Duration::from_secs(1);
/// The preferred I/O size reported to programs, and the kernel's read-ahead where we may set it.
const BLOCK_BYTES: u32 = 128 << 10;
const READ_AHEAD_KIB: &str = "1024";
/// The positions in a directory that `.` and `..` take.
const DOT_ENTRIES: u64 = 2;
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(crate) struct FuseSession {
    mount_point: PathBuf,
    unmounter: SessionUnmounter,
    exit_receiver: Receiver<io::Result<()>>,
}

impl FuseSession {
    pub(crate) fn open(view: Arc<MountView>, mount_point: &Path, allows_others: bool) -> SysResult<Self> {
        // The message may be a line of output from fusermount3.
        let mount_error = |error: io::Error| {
            SysError::at("mount at", mount_point, io::Error::other(error.to_string().trim()))
        };
        let canonical = std::fs::canonicalize(mount_point).map_err(mount_error)?;
        let mut config = Config::default();
        config.mount_options = vec![
            MountOption::FSName(LIFEBOAT_MOUNT_SOURCE.into()),
            MountOption::RO,
            MountOption::NoSuid,
            MountOption::NoDev,
        ];
        config.n_threads = Some(THREADS);
        if allows_others {
            // Check permissions only for shared mounts: otherwise the user who has the key may read everything.
            config.mount_options.push(MountOption::DefaultPermissions);
            config.acl = SessionACL::All;
        }
        let (lookups, listings) = (WaitingReplies::new(), WaitingReplies::new());
        let handler = FuseHandler { view, allows_others, needs_open: true, lookups, listings };
        let mut session = Session::new(handler, mount_point, &config).map_err(mount_error)?;
        let (unmounter, (exit_sender, exit_receiver)) = (session.unmount_callable(), bounded(1));
        thread::Builder::new().spawn(move || exit_sender.send(session.run()).is_ok()).map_err(mount_error)?;
        widen_read_ahead(mount_point);
        Ok(Self { mount_point: canonical, unmounter, exit_receiver })
    }

    pub(crate) fn serve(&mut self, interrupt: &Interrupt) -> SysResult<()> {
        while !interrupt.is_set() {
            let result = match self.exit_receiver.recv_timeout(POLL_INTERVAL) {
                Err(RecvTimeoutError::Timeout) => continue,
                ended => ended.unwrap_or_else(|error| Err(io::Error::other(error))),
            };
            return result.map_err(|error| SysError::at("serve", &self.mount_point, error));
        }
        match self.unmounter.unmount() {
            // Another process has already unmounted it.
            Err(_) if !MountTable::read()?.snapshot_mount_points().any(|point| point == self.mount_point) => {
                Ok(())
            }
            unmounted => unmounted.map_err(|error| SysError::at("unmount", &self.mount_point, error)),
        }
    }
}

impl Drop for FuseSession {
    fn drop(&mut self) {
        // `serve` reports a failure. Here the mount is dropped because of another error.
        let _ = self.unmounter.unmount();
    }
}

/// Makes the kernel ask for larger pieces of files. Only root may; for others it stays at 128 KiB.
fn widen_read_ahead(mount_point: &Path) {
    let Ok(stat) = std::fs::metadata(mount_point) else { return };
    let (major, minor) = (rustix::fs::major(stat.dev()), rustix::fs::minor(stat.dev()));
    if major == 0 {
        let _ = std::fs::write(format!("/sys/class/bdi/0:{minor}/read_ahead_kb"), READ_AHEAD_KIB);
    }
}

struct FuseHandler {
    view: Arc<MountView>,
    allows_others: bool,
    /// True if the kernel requires `open` requests.
    needs_open: bool,
    /// Reads need no such table: a reader waits for the page cache, where it can be killed.
    lookups: WaitingReplies<ReplyEntry>,
    listings: WaitingReplies<ReplyDirectoryPlus>,
}

impl Filesystem for FuseHandler {
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> io::Result<()> {
        let mut wanted = InitFlags::FUSE_DO_READDIRPLUS
            | InitFlags::FUSE_PARALLEL_DIROPS
            | InitFlags::FUSE_CACHE_SYMLINKS
            | InitFlags::FUSE_ASYNC_DIO;
        wanted.set(InitFlags::FUSE_POSIX_ACL, self.allows_others);
        // Without ACLs, a file's mode could admit users whom its ACL denies.
        let needed = wanted & (InitFlags::FUSE_DO_READDIRPLUS | InitFlags::FUSE_POSIX_ACL);
        let added = config.add_capabilities(wanted & config.capabilities() | needed);
        added
            .map_err(|lacking| io::Error::other(format!("the kernel's FUSE does not support {lacking:?}")))?;
        self.needs_open = !config.capabilities().contains(InitFlags::FUSE_NO_OPEN_SUPPORT);
        // Only 0 is refused.
        let _ = config.set_max_background(BACKGROUND_REQUESTS_MAX);
        Ok(())
    }

    fn interrupt(&self, _: &Request, request: RequestId) -> Result<(), Errno> {
        let lookup = self.lookups.take_if_killed(request.0).map(|reply| reply.error(Errno::EINTR));
        let listing = self.listings.take_if_killed(request.0).map(|reply| reply.error(Errno::EINTR));
        // The kernel reports only the first signal. With this error, fuser asks again until there is an answer.
        lookup.or(listing).ok_or(Errno::EAGAIN)
    }

    fn lookup(&self, request: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        match self
            .lookups
            .hold_during(request_id_and_pid(request), reply, || self.view.look_up(parent.0, name.as_bytes()))
        {
            (Some(reply), Ok(info)) => reply.entry(&time_to_live(&info), &attributes(&info), Generation(0)),
            (Some(reply), Err(error)) => reply.error(errno(error)),
            (None, Ok(info)) => self.view.forget(info.number, 1),
            (None, Err(_)) => {}
        }
    }

    fn forget(&self, _: &Request, inode: INodeNo, lookups: u64) {
        self.view.forget(inode.0, lookups);
    }

    fn getattr(&self, _: &Request, inode: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        match self.view.info(inode.0) {
            Ok(info) => reply.attr(&time_to_live(&info), &attributes(&info)),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn readlink(&self, _: &Request, inode: INodeNo, reply: ReplyData) {
        match self.view.entry(inode.0).and_then(|entry| entry.target.ok_or(ViewError::Invalid)) {
            Ok(target) => reply.data(&target),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn open(&self, _: &Request, _: INodeNo, _: OpenFlags, _: bool, reply: ReplyOpen) {
        if self.needs_open {
            reply.opened(FileHandle(0), FopenFlags::FOPEN_KEEP_CACHE);
        } else {
            // The kernel treats this as success, and does not ask again.
            reply.error(Errno::ENOSYS);
        }
    }

    fn read(
        &self,
        _: &Request,
        inode: INodeNo,
        _: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        match self.view.read(inode.0, offset..offset.saturating_add(size.into())) {
            Ok(bytes) => reply.data(&bytes),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn lseek(
        &self,
        _: &Request,
        inode: INodeNo,
        _: FileHandle,
        offset: u64,
        whence: Whence,
        reply: ReplyLseek,
    ) {
        match self.view.seek(inode.0, offset, whence == Whence::Hole) {
            Ok(Some(offset)) => reply.offset(offset),
            Ok(None) => reply.error(Errno::ENXIO),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn readdirplus(
        &self,
        request: &Request,
        inode: INodeNo,
        _: FileHandle,
        offset: u64,
        reply: ReplyDirectoryPlus,
    ) {
        let mut reply =
            match self.listings.hold_during(request_id_and_pid(request), reply, || self.view.load(inode.0)) {
                (Some(reply), Ok(())) => reply,
                (Some(reply), Err(error)) => return reply.error(errno(error)),
                (None, _) => return,
            };
        if offset < DOT_ENTRIES {
            let dir_attributes = match self.view.info(inode.0) {
                Ok(info) => attributes(&info),
                Err(error) => return reply.error(errno(error)),
            };
            // The kernel uses only the names of these two, and they always fit.
            for (position, name) in [(1, "."), (2, "..")].into_iter().skip(offset as usize) {
                let _ = reply.add(position, name, &MUTABLE_TTL, &dir_attributes, Generation(0));
            }
        }
        let listed = self.view.list(inode.0, offset.saturating_sub(DOT_ENTRIES), &mut |position, info| {
            let (name, attrs) = (OsStr::from_bytes(&info.entry.name), attributes(info));
            !reply.add(position + DOT_ENTRIES, name, &time_to_live(info), &attrs, Generation(0))
        });
        match listed {
            Ok(()) => reply.ok(),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn getxattr(&self, _: &Request, inode: INodeNo, name: &OsStr, size: u32, reply: ReplyXattr) {
        let value = self.view.xattrs(inode.0).map_err(errno).and_then(|pairs| {
            let found = pairs.into_iter().find(|(xattr_name, _)| xattr_name == name.as_bytes());
            found.map(|(_, value)| value).ok_or(Errno::NO_XATTR)
        });
        send_sized(value, size, reply);
    }

    fn listxattr(&self, _: &Request, inode: INodeNo, size: u32, reply: ReplyXattr) {
        let pairs = self.view.xattrs(inode.0).map_err(errno);
        let names = pairs.map(|pairs| pairs.into_iter().flat_map(|(name, _)| name.into_iter().chain([0])));
        send_sized(names.map(Iterator::collect), size, reply);
    }
}

fn request_id_and_pid(request: &Request) -> (u64, u32) {
    (request.request_id().0, request.pid())
}

/// Sends `value` if it fits into `buffer_size` bytes. If `buffer_size` is 0, the caller wants only the length.
fn send_sized(value: Result<Vec<u8>, Errno>, buffer_size: u32, reply: ReplyXattr) {
    match value {
        Ok(value) if buffer_size == 0 => reply.size(u32::try_from(value.len()).unwrap_or(u32::MAX)),
        Ok(value) if value.len() <= buffer_size as usize => reply.data(&value),
        Ok(_) => reply.error(Errno::ERANGE),
        Err(errno) => reply.error(errno),
    }
}

fn errno(error: ViewError) -> Errno {
    match error {
        ViewError::NotFound => Errno::ENOENT,
        ViewError::Invalid => Errno::EINVAL,
        ViewError::Unreadable => Errno::EIO,
    }
}

fn time_to_live(info: &InodeInfo) -> Duration {
    if info.is_immutable { IMMUTABLE_TTL } else { MUTABLE_TTL }
}

fn attributes(info: &InodeInfo) -> FileAttr {
    let entry = &info.entry;
    let (major, minor) = entry.device.filter(|_| entry.kind != EntryKind::File).unwrap_or_default();
    let hole_bytes: u64 = holes_of(entry).iter().map(|(_, len)| len).sum();
    let mtime = system_time(entry.mtime);
    FileAttr {
        ino: INodeNo(info.number),
        size: entry.target.as_ref().map_or(entry.size, |target| target.len() as u64),
        blocks: (entry.size - hole_bytes).div_ceil(512),
        atime: entry.atime.map_or(mtime, system_time),
        mtime,
        ctime: mtime,
        crtime: mtime,
        kind: match entry.kind {
            EntryKind::File => FileType::RegularFile,
            EntryKind::Dir => FileType::Directory,
            EntryKind::Symlink => FileType::Symlink,
            EntryKind::Fifo => FileType::NamedPipe,
            EntryKind::Socket => FileType::Socket,
            EntryKind::CharDev => FileType::CharDevice,
            EntryKind::BlockDev => FileType::BlockDevice,
        },
        perm: entry.mode as u16,
        nlink: info.link_count,
        uid: entry.uid,
        gid: entry.gid,
        // The kernel's `new_encode_dev`.
        rdev: (minor & 0xff) | ((major & 0xfff) << 8) | ((minor & !0xff) << 12),
        blksize: BLOCK_BYTES,
        flags: 0,
    }
}

fn system_time(time: Timestamp) -> SystemTime {
    let seconds = Duration::from_secs(time.seconds.unsigned_abs());
    let whole_seconds =
        if time.seconds < 0 { UNIX_EPOCH.checked_sub(seconds) } else { UNIX_EPOCH.checked_add(seconds) };
    whole_seconds
        .and_then(|whole| whole.checked_add(Duration::from_nanos(time.nanos.into())))
        .unwrap_or(UNIX_EPOCH)
}
