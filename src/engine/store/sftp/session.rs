//! One SFTP session: what its server can do, and the requests that reads and writes share.

use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use tokio::process::{ChildStdin, ChildStdout};
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::store::sftp::channel::{SftpChannel, SftpError};
use crate::store::sftp::wire::{FileType, PacketType, SftpRequest, StatusCode};
use crate::store::ssh::address::SshAddress;
use crate::store::ssh::error::RemoteError;
use crate::store::ssh::pool::SshSession;

pub(crate) const POSIX_RENAME: &str = "posix-rename@openssh.com";
pub(crate) const STATVFS: &str = "statvfs@openssh.com";
const FSYNC: &str = "fsync@openssh.com";
const LIMITS: &str = "limits@openssh.com";
const OPEN_READ_FLAGS: u32 = 0x01;
/// Write, create and truncate.
const OPEN_WRITE_FLAGS: u32 = 0x02 | 0x08 | 0x10;
/// How much of one transfer is requested ahead: twice what an SSH channel carries in a round trip.
pub(crate) const WINDOW_BYTES: usize = 4 << 20;
/// The size of reads and writes that every server takes.
const PIECE_MIN_BYTES: u64 = 32 << 10;
const PIECE_MAX_BYTES: u64 = 252 << 10;
/// Servers limit the open files of a session.
const HANDLES_MAX: usize = 100;

pub(crate) struct SftpSession {
    pub channel: SftpChannel,
    root: String,
    pub max_read_bytes: usize,
    pub max_write_bytes: usize,
    pub can_sync: bool,
    pub can_replace: bool,
    pub has_statvfs: bool,
    /// The root is writable for its group, which then gets access to new entries too.
    is_group_shared: bool,
    handle_permits: Semaphore,
}

/// A request in flight.
pub(crate) type SentRequest<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Sends a request now, to be awaited later or never. The server gets requests in the order of these calls.
pub(crate) fn send<'a, T: Send + 'a>(request: impl Future<Output = T> + Send + 'a) -> SentRequest<'a, T> {
    let mut request: SentRequest<'a, T> = Box::pin(request);
    match request.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(answer) => Box::pin(std::future::ready(answer)),
        Poll::Pending => request,
    }
}

/// An open file or directory, which is closed when this is dropped.
pub(crate) struct SftpHandle<'a> {
    channel: &'a SftpChannel,
    handle: Option<Bytes>,
}

impl<'a> SftpHandle<'a> {
    pub(crate) async fn open(channel: &'a SftpChannel, request: SftpRequest) -> Result<Self, RemoteError> {
        Ok(Self { channel, handle: Some(channel.request_handle(request).await?) })
    }

    pub(crate) fn raw_handle(&self) -> Bytes {
        self.handle.clone().unwrap_or_default()
    }

    /// Closes the handle and waits for the result: some servers report a failed write only then.
    pub(crate) async fn close(mut self) -> Result<(), RemoteError> {
        let handle = self.handle.take().unwrap_or_default();
        self.channel.close(handle).await?;
        Ok(())
    }
}

impl Drop for SftpHandle<'_> {
    fn drop(&mut self) {
        if let Some(handle) = self.handle.take() {
            drop(send(self.channel.close(handle)));
        }
    }
}

pub(crate) fn status_of(error: &SftpError) -> Option<StatusCode> {
    match error {
        SftpError::Status(code, _) => Some(*code),
        _ => None,
    }
}

impl From<SftpError> for RemoteError {
    fn from(error: SftpError) -> Self {
        match error {
            SftpError::Ended => RemoteError::lost("the SFTP session has ended"),
            SftpError::Malformed => RemoteError::Garbled,
            SftpError::Status(StatusCode::NoSuchFile, _) => RemoteError::NotFound,
            SftpError::Status(StatusCode::PermissionDenied, _) => RemoteError::Denied { why: String::new() },
            SftpError::Status(StatusCode::ReadOnly, _) => RemoteError::ReadOnly,
            SftpError::Status(StatusCode::Full, _) => RemoteError::Full,
            SftpError::Status(StatusCode::ConnectionLost, message) => RemoteError::lost(message),
            SftpError::Status(_, message) => RemoteError::failed(message),
        }
    }
}

/// `None` if the server refused the request; only a connection that is lost or garbled is an error.
pub(crate) fn ignore_refusal<T>(result: Result<T, impl Into<RemoteError>>) -> Result<Option<T>, RemoteError> {
    match result.map_err(Into::<RemoteError>::into) {
        Err(fault) if fault.is_connection_lost() || fault == RemoteError::Garbled => Err(fault),
        answer => Ok(answer.ok()),
    }
}

impl SshSession for SftpSession {
    async fn begin(
        input: ChildStdout,
        output: ChildStdin,
        address: &SshAddress,
        create: bool,
    ) -> Result<Self, RemoteError> {
        let (channel, extensions) = SftpChannel::begin(input, output)
            .await
            .map_err(|_| RemoteError::lost("the server did not respond with SFTP"))?;
        let has = |extension: &str| extensions.iter().any(|name| name == extension);
        let (limits, root) = {
            let root_stat = send(channel.stat(address.path.clone()));
            let limits_request =
                channel.request_numbers(SftpRequest::new(PacketType::Extended).string(LIMITS));
            let limits = if has(LIMITS) { ignore_refusal(limits_request.await)? } else { None };
            (limits, root_stat.await.map_err(RemoteError::from))
        };
        let piece_size = |limit: Option<u64>| {
            limit.filter(|limit| *limit > 0).unwrap_or(PIECE_MIN_BYTES).clamp(1 << 10, PIECE_MAX_BYTES)
                as usize
        };
        let mut sftp = Self {
            root: address.path.clone(),
            max_read_bytes: piece_size(limits.map(|[_, read, _]| read)),
            max_write_bytes: piece_size(limits.map(|[_, _, write]| write)),
            can_sync: has(FSYNC),
            can_replace: has(POSIX_RENAME),
            has_statvfs: has(STATVFS),
            is_group_shared: false,
            handle_permits: Semaphore::new(HANDLES_MAX),
            channel,
        };
        match root {
            Ok(root) if root.file_type() == FileType::File => return Err(RemoteError::NoStore),
            Ok(root) => sftp.is_group_shared = root.mode & 0o020 != 0,
            Err(RemoteError::NotFound) if create => sftp.create_root().await?,
            Err(RemoteError::NotFound) => return Err(RemoteError::NoStore),
            Err(fault) => return Err(fault),
        }
        Ok(sftp)
    }
}

impl SftpSession {
    /// The server's path for a key or a folder; `""` is the root.
    pub(crate) fn path(&self, below: &str) -> String {
        match below.trim_end_matches('/') {
            "" => self.root.clone(),
            below => format!("{}/{below}", self.root.trim_end_matches('/')),
        }
    }

    /// Acquires a permit for `count` open files.
    pub(crate) async fn acquire_handles(&self, count: usize) -> Result<SemaphorePermit<'_>, RemoteError> {
        let count = count.min(HANDLES_MAX) as u32;
        self.handle_permits
            .acquire_many(count)
            .await
            .map_err(|_| RemoteError::lost("the SFTP session has ended"))
    }

    /// A new entry's mode is set at creation, because some servers refuse to change it.
    fn creation_mode(&self, mode: u32) -> Option<u32> {
        Some(if self.is_group_shared { mode | (mode >> 3) } else { mode })
    }

    pub(crate) async fn open(&self, path: String) -> Result<SftpHandle<'_>, RemoteError> {
        SftpHandle::open(
            &self.channel,
            SftpRequest::new(PacketType::Open).string(path).number(OPEN_READ_FLAGS).mode(None),
        )
        .await
    }

    /// Opens an empty file for writing.
    pub(crate) async fn open_new(&self, path: String) -> Result<SftpHandle<'_>, RemoteError> {
        let request = SftpRequest::new(PacketType::Open)
            .string(path)
            .number(OPEN_WRITE_FLAGS)
            .mode(self.creation_mode(0o600));
        SftpHandle::open(&self.channel, request).await
    }

    pub(crate) async fn create_folder(&self, path: String) -> Result<(), RemoteError> {
        Ok(self
            .channel
            .request_status(
                SftpRequest::new(PacketType::MakeDir).string(path).mode(self.creation_mode(0o700)),
            )
            .await?)
    }

    /// Opens a directory like a file, which is how OpenSSH can sync it; `None` where that is impossible.
    pub(crate) async fn open_to_sync(&self, path: String) -> Result<Option<SftpHandle<'_>>, RemoteError> {
        if self.can_sync { ignore_refusal(self.open(path).await) } else { Ok(None) }
    }

    /// Writes an open file or directory to the server's disk; `false` if the server cannot do that.
    pub(crate) async fn sync(&self, handle: Bytes) -> Result<bool, RemoteError> {
        if !self.can_sync {
            return Ok(false);
        }
        // OpenSSH reports EINVAL as a bad message, and a request that its options forbid as denied.
        let unsupported_codes =
            [StatusCode::Unsupported, StatusCode::BadMessage, StatusCode::PermissionDenied];
        match self
            .channel
            .request_status(SftpRequest::new(PacketType::Extended).string(FSYNC).string(handle))
            .await
        {
            Ok(()) => Ok(true),
            Err(error) if status_of(&error).is_some_and(|code| unsupported_codes.contains(&code)) => {
                Ok(false)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Creates the root and its missing parents, durably.
    async fn create_root(&self) -> Result<(), RemoteError> {
        let root = self.root.as_str();
        let ends = root.match_indices('/').map(|(at, _)| at).filter(|at| *at > 0).chain([root.len()]);
        let ends: Vec<usize> = ends.collect();
        let mut parent = if root.starts_with('/') { "/" } else { "." };
        for end in ends {
            let path = &root[..end];
            let created = self.create_folder(path.to_owned()).await;
            if created.is_ok() {
                if let Some(parent) = self.open_to_sync(parent.to_owned()).await? {
                    self.sync(parent.raw_handle()).await?;
                }
            } else if ignore_refusal(self.channel.stat(path).await)?.is_none() {
                return Err(RemoteError::failed(format!(
                    "this account cannot create the directory {path}; for a path in its home directory, use \
                     sftp://USER@HOST/~/PATH"
                )));
            }
            parent = path;
        }
        Ok(())
    }
}
