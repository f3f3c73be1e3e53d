//! What the scheme of an address says about its store.

use crate::store::rclone::address as rclone;

pub(super) const S3_SCHEME: &str = "s3://";

/// The scheme of an address or of a store's `location`. Recognised even if the rest is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scheme {
    Directory,
    S3,
    Sftp,
    Serve,
    Rclone,
}

impl Scheme {
    pub fn of(address: &str) -> Self {
        let schemes = [
            (S3_SCHEME, Scheme::S3),
            ("sftp:", Scheme::Sftp),
            ("ssh://", Scheme::Serve),
            (rclone::SCHEME, Scheme::Rclone),
        ];
        schemes
            .into_iter()
            .find(|(start, _)| address.starts_with(start))
            .map_or(Scheme::Directory, |(_, scheme)| scheme)
    }

    /// Whether it is object storage, which is opened by an access key, and may bill each byte that is read.
    pub fn is_bucket(self) -> bool {
        match self {
            Scheme::S3 => true,
            Scheme::Directory | Scheme::Sftp | Scheme::Serve | Scheme::Rclone => false,
        }
    }

    /// Whether its server can allow some kinds of objects and refuse others.
    pub fn has_policy(self) -> bool {
        match self {
            Scheme::S3 | Scheme::Serve => true,
            Scheme::Directory | Scheme::Sftp | Scheme::Rclone => false,
        }
    }

    /// Whether it is a directory on a disk, which may be unmounted, or swapped for another.
    pub fn is_on_disk(self) -> bool {
        match self {
            Scheme::Directory | Scheme::Sftp | Scheme::Serve => true,
            Scheme::S3 | Scheme::Rclone => false,
        }
    }
}
