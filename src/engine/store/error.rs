//! Store errors, precise enough for callers to handle and for users to act on.
//!
//! Every variant names the store and the object, and none repeats its source: the whole chain is printed.

use std::fmt;
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::time::Duration;

use bytes::Bytes;
use rustix::io::Errno;

use crate::base::error_kind::ErrorKind;
use crate::store::operation::StoreOperation;
use crate::sys::quote;
use crate::sys::target::shared::is_group_shared;

/// A failed store operation: `location` names the store, `key` the object or other resource, and `action` the
/// operation. Server messages are escaped and truncated.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// A create-only write found an existing object, possibly from the caller's own earlier attempt.
    #[error("{location}: {key} already exists")]
    AlreadyExists { location: String, key: String },
    #[error("{location}: {key} does not exist")]
    NotFound { location: String, key: String },
    #[error(
        "{location}: {key} ends at byte {size}, but bytes {}..{} were requested: it is truncated",
        range.start, range.end
    )]
    ShortRead {
        location: String,
        key: String,
        range: Range<u64>,
        /// The object's size in bytes, as far as it is known.
        size: u64,
    },
    #[error("{location}: {key} has {size} bytes, over the limit of {max}: it was damaged or replaced")]
    TooLarge { location: String, key: String, size: u64, max: u64 },
    #[error("{location} is read-only, so {key} cannot be written or deleted; make it writable and run again")]
    ReadOnly { location: String, key: String },
    #[error(
        "no space left on {location} (while writing {key}); no acknowledged write was lost; {}\
         free up space, for example with `lifeboat forget` and `lifeboat prune`, and run again",
        quota_hint(location)
    )]
    Full { location: String, key: String },
    /// This host has exceeded its quota on `lifeboat serve`.
    #[error("{why} ({location})")]
    OverQuota { location: String, why: String },
    #[error(
        "{location}: no permission to {action} {key}{}; {}",
        quote_server_message(server_message),
        permission_hint(location)
    )]
    Denied {
        location: String,
        key: String,
        action: &'static str,
        /// The server's reason, which may be a spending cap rather than a missing permission; empty if it gave none.
        server_message: Box<str>,
    },
    #[error(
        "{location}: {key} is locked until {until} ({mode} mode): nobody can delete it or shorten the lock \
         before then; a plain delete only hides it, and `lifeboat recover` restores it"
    )]
    Locked {
        location: String,
        key: String,
        /// The end of the object's retention period, in UTC.
        until: Box<str>,
        mode: &'static str,
    },
    /// The object's path is occupied by an entry that the store did not create.
    #[error("{location}: refusing to use {key}: {why}")]
    Refused { location: String, key: String, why: &'static str },
    #[error("{}", describe_io_error(location, key, action, source.kind()))]
    Io { location: String, key: String, action: &'static str, source: io::Error },
    #[error(
        "{location}: {key} is in cold storage ({class}) and must be warmed up before it can be read; \
         `lifeboat restore --plan` lists the cold packs, `restore --warm-up` requests them"
    )]
    Cold { location: String, key: String, class: Box<str> },
    #[error("{location}: too many requests (while trying to {action} {key}); run again later")]
    Throttled {
        location: String,
        key: String,
        action: &'static str,
        /// The delay that the store requested, if any.
        retry_after: Option<Duration>,
    },
    #[error("{location}: {why}")]
    Credentials { location: String, why: String },
    /// Credentials have expired, or could not be renewed. The next attempt asks for new ones.
    #[error("{location}: {why}")]
    Expired { location: String, why: String },
    /// The token of the rclone remote `remote` can no longer be renewed.
    #[error("{location}: the login has expired; log in again with `{command}`")]
    LoginExpired { location: String, remote: String, command: String },
    /// The store cannot be used until somebody does what `why` says.
    #[error("{location}: {why}")]
    Unavailable { location: String, why: String },
    /// A read failed after part of its bytes had arrived. `remote` resumes from that offset.
    #[error(transparent)]
    PartialRead(Box<PartialRead>),
    /// Any other error that the server returned.
    #[error("{location}: cannot {action} {key}: the server returned {code}: {message}")]
    Service {
        location: String,
        key: String,
        action: &'static str,
        /// The server's error code, or the HTTP status.
        code: Box<str>,
        message: Box<str>,
        /// Whether a later attempt may succeed.
        is_transient: bool,
    },
    #[error("{location}: cannot {action} {key} on enough replicas: {why}")]
    Quorum { location: String, key: String, action: &'static str, why: Box<str> },
    #[error("{location}: interrupted while waiting for a response")]
    Interrupted { location: String },
    #[error(
        "there is no directory or bucket for a repository at {location}; check the path or URL, or create one \
         with `lifeboat init`{}",
        sftp_home_hint(location)
    )]
    NoStore { location: String },
    #[error("{location}: {why}")]
    Unsupported { location: String, why: String },
    #[error("'{key}' is not a valid object name: {why}")]
    InvalidKey { key: String, why: &'static str },
}

/// The bytes received before a read failed.
pub struct PartialRead {
    pub cause: StoreError,
    pub received: Bytes,
    /// The length that the whole response would have had.
    pub announced_bytes: u64,
}

impl fmt::Debug for PartialRead {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} bytes, then {:?}", self.received.len(), self.announced_bytes, self.cause)
    }
}

impl fmt::Display for PartialRead {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.cause, f)
    }
}

impl std::error::Error for PartialRead {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        self.cause.source()
    }
}

fn quote_server_message(message: &str) -> String {
    if message.is_empty() { String::new() } else { format!(" (the server says: {message})") }
}

/// What has to precede a deletion in a full store. A directory keeps a reserve instead.
fn quota_hint(location: &str) -> &'static str {
    if location.starts_with("s3://") {
        "raise the bucket's quota temporarily, because even deleting writes a few records; then "
    } else if location.starts_with("rclone:") {
        "empty the account's trash or raise its quota, because even deleting writes a few records; then "
    } else {
        ""
    }
}

/// Suggests the home-relative form of an SFTP address, which is how restic interprets it.
fn sftp_home_hint(location: &str) -> String {
    let parts = location.strip_prefix("sftp://").and_then(|rest| rest.split_once('/'));
    let hint = |(machine, path): (&str, &str)| {
        format!("; for a path in the account's home directory, use sftp://{machine}/~/{path}")
    };
    parts.filter(|(_, path)| !path.starts_with('~')).map(hint).unwrap_or_default()
}

/// How to get the permission that is missing.
fn permission_hint(location: &str) -> String {
    if location.starts_with("ssh://") {
        return "use a key whose line in authorized_keys has a role that allows this (`lifeboat man ssh`)"
            .into();
    }
    if location.starts_with("sftp://") {
        return "check on the server that the directory belongs to this account".into();
    }
    if location.starts_with("rclone:") {
        return "check that the remote's account may read, write and delete there".into();
    }
    if !location.starts_with('/') {
        return "check the permissions of these credentials (`lifeboat store policy` prints the permissions that a role \
            needs in a bucket)"
            .into();
    }
    if std::fs::metadata(location).is_ok_and(|stat| is_group_shared(stat.mode())) {
        // Changing the directory's owner would lock its group out.
        return "the directory is shared with a group: run this as a group member or root; if a timer started it, \
                regenerate its unit with `lifeboat schedule install`"
            .into();
    }
    let path = quote::for_display(location);
    format!(
        "the directory belongs to another user; if the repository is yours, take ownership with \
         `sudo chown -R \"$(id -u):$(id -g)\" {path}`"
    )
}

/// Names the store if it could not be reached, and the operation if the store itself failed.
fn describe_io_error(location: &str, key: &str, action: &str, kind: io::ErrorKind) -> String {
    match kind {
        io::ErrorKind::ConnectionRefused
        | io::ErrorKind::HostUnreachable
        | io::ErrorKind::NetworkUnreachable
        | io::ErrorKind::NotFound => format!("cannot reach the store at {location}"),
        _ => format!("{location}: cannot {action} {key}"),
    }
}

/// The message for a listing that finds a symlink where a directory should be.
pub(crate) const SYMLINK_HINT: &str = "it is a symbolic link, and links in a repository are not followed; move the directory \
                        back, or mount it there with `mount --bind`";

impl StoreError {
    /// The error for a listing that found a symlink at `key`.
    pub(crate) fn symlink(location: &str, key: &str) -> Self {
        StoreError::Refused { location: location.to_owned(), key: key.to_owned(), why: SYMLINK_HINT }
    }

    pub fn kind(&self) -> ErrorKind {
        match self {
            StoreError::NotFound { .. }
            | StoreError::ShortRead { .. }
            | StoreError::TooLarge { .. }
            | StoreError::Refused { .. } => ErrorKind::Damage,
            StoreError::Io { .. } if self.is_unreadable() => ErrorKind::Damage,
            StoreError::NoStore { .. } => ErrorKind::NoRepository,
            StoreError::Unsupported { .. } | StoreError::InvalidKey { .. } => ErrorKind::Usage,
            StoreError::Cold { .. } => ErrorKind::Waiting,
            StoreError::Interrupted { .. } => ErrorKind::Interrupted,
            _ => ErrorKind::Failed,
        }
    }

    /// Whether the error affects only this object, so that others can probably be read.
    pub(crate) fn affects_one_object(&self) -> bool {
        match self {
            StoreError::NotFound { .. }
            | StoreError::ShortRead { .. }
            | StoreError::TooLarge { .. }
            | StoreError::Refused { .. }
            | StoreError::Denied { .. }
            | StoreError::Cold { .. } => true,
            _ => self.is_disk_error(),
        }
    }

    /// Whether the disk has failed, or the file system has found its own checksums or structures wrong.
    pub fn is_disk_error(&self) -> bool {
        let StoreError::Io { source, .. } = self else { return false };
        matches!(Errno::from_io_error(source), Some(Errno::IO | Errno::BADMSG | Errno::UCLEAN))
    }

    /// Whether the disk cannot read some of the bytes that were asked for.
    pub fn is_unreadable(&self) -> bool {
        matches!(self, StoreError::Io { action, .. } if *action == StoreOperation::Get.as_str())
            && self.is_disk_error()
    }

    /// Whether the read was denied or the object is in cold storage. Neither implies damage.
    pub(crate) fn is_denied_or_cold(&self) -> bool {
        matches!(self, StoreError::Denied { .. } | StoreError::Cold { .. })
    }

    /// Whether the same operation may succeed if it is repeated a little later.
    pub fn is_transient(&self) -> bool {
        let source = match self {
            StoreError::Io { source, .. } => source,
            StoreError::Throttled { .. } | StoreError::Expired { .. } => return true,
            StoreError::PartialRead(part) => return part.cause.is_transient(),
            StoreError::Service { is_transient, .. } => return *is_transient,
            _ => return false,
        };
        let errno = source.raw_os_error().map(Errno::from_raw_os_error);
        matches!(
            source.kind(),
            io::ErrorKind::Interrupted
                | io::ErrorKind::WouldBlock
                | io::ErrorKind::TimedOut
                | io::ErrorKind::ConnectionReset
                | io::ErrorKind::ConnectionAborted
                | io::ErrorKind::ConnectionRefused
                | io::ErrorKind::NotConnected
                | io::ErrorKind::NetworkUnreachable
                | io::ErrorKind::NetworkDown
                | io::ErrorKind::HostUnreachable
                | io::ErrorKind::AddrNotAvailable
                | io::ErrorKind::BrokenPipe
        ) || matches!(errno, Some(Errno::STALE | Errno::NFILE | Errno::MFILE | Errno::NOMEM | Errno::BUSY))
    }

    /// Attaches the bytes received so far to a transient read error, so that the read can be resumed.
    pub(crate) fn with_partial_body(self, received: Bytes, announced_bytes: u64) -> Self {
        let is_partial = !received.is_empty() && (received.len() as u64) < announced_bytes;
        if is_partial && self.is_transient() {
            StoreError::PartialRead(Box::new(PartialRead { cause: self, received, announced_bytes }))
        } else {
            self
        }
    }

    pub fn is_not_found(&self) -> bool {
        matches!(self, StoreError::NotFound { .. })
    }

    /// The variant for an operating system error in `action` on `key`.
    pub(crate) fn from_io(location: &str, key: &str, action: &'static str, source: io::Error) -> Self {
        let (location, key) = (location.to_owned(), key.to_owned());
        match source.raw_os_error().map(Errno::from_raw_os_error) {
            Some(Errno::NOENT) => StoreError::NotFound { location, key },
            Some(Errno::NOSPC | Errno::DQUOT) => StoreError::Full { location, key },
            Some(Errno::ROFS) => StoreError::ReadOnly { location, key },
            Some(Errno::ACCESS | Errno::PERM) => {
                StoreError::Denied { location, key, action, server_message: "".into() }
            }
            Some(Errno::LOOP) => StoreError::Refused {
                location,
                key,
                why: "its path contains a symbolic link, and links are not followed",
            },
            _ => StoreError::Io { location, key, action, source },
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use rustix::io::Errno;

    use super::StoreError;

    #[test]
    fn a_bad_sector_concerns_one_object_and_a_lost_connection_all_of_them() {
        let failing = |errno: Errno| StoreError::Io {
            location: "/backup".into(),
            key: "snapshots/web1/1".into(),
            action: "read",
            source: io::Error::from(errno),
        };
        assert!(failing(Errno::IO).affects_one_object());
        assert!(!failing(Errno::TIMEDOUT).affects_one_object());
    }
}
