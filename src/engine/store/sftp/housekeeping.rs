//! Housekeeping in an SFTP store's `tmp/`: removes abandoned files, maintains the space reserve, and probes the server.

use ring::rand::{SecureRandom as _, SystemRandom};

use crate::base::time::Clock as _;
use crate::store::directory::ABANDONED_AFTER;
use crate::store::key::RESERVED_SEGMENT;
use crate::store::reserve;
use crate::store::sftp::session::{STATVFS, SftpSession, ignore_refusal, send};
use crate::store::sftp::wire::{PacketType, SftpRequest};
use crate::store::sftp::write::DRAFT_PREFIX;
use crate::store::ssh::error::RemoteError;
use crate::sys::clock::SystemClock;

impl SftpSession {
    fn tmp_path(&self, name: &str) -> String {
        self.path(&format!("{RESERVED_SEGMENT}/{name}"))
    }

    /// Removes abandoned drafts, and writes the reserve if it is missing and a backup might take its room (see
    /// `reserve`). The store works without either, so failures are ignored.
    pub(crate) async fn run_housekeeping(&self, needs_reserve: bool) {
        let Ok(entries) = self.entries(RESERVED_SEGMENT).await else { return };
        let cutoff_seconds = SystemClock.now().minus(ABANDONED_AFTER).seconds;
        let mut has_reserve = false;
        for entry in entries {
            let is_old = entry.attributes.mtime.is_some_and(|seconds| i64::from(seconds) < cutoff_seconds);
            if is_old && entry.name.starts_with(DRAFT_PREFIX) && !entry.name.contains('/') {
                drop(send(self.channel.remove(self.tmp_path(&entry.name))));
            }
            has_reserve |=
                entry.name == reserve::FILE_NAME && entry.attributes.size >= Some(reserve::SIZE_BYTES as u64);
        }
        if needs_reserve && !has_reserve {
            // Random, because some file systems allocate no space for zeros.
            let mut bytes = vec![0; reserve::SIZE_BYTES];
            if SystemRandom::new().fill(&mut bytes).is_ok() {
                let _ = self.write_file(self.tmp_path(reserve::FILE_NAME), &bytes).await;
            }
        }
    }

    pub(crate) async fn release_reserve(&self) -> Result<(), RemoteError> {
        ignore_refusal(self.channel.remove(self.tmp_path(reserve::FILE_NAME)).await).map(drop)
    }

    async fn write_file(&self, path: String, body: &[u8]) -> Result<(), RemoteError> {
        let _permit = self.acquire_handles(1).await?;
        let file = self.open_new(path).await?;
        self.write_and_close(file, body).await.map(drop)
    }

    /// Probes whether the plain rename replaces a file.
    pub(crate) async fn probe_rename_overwrites(&self) -> Result<bool, RemoteError> {
        let (source, target) = (self.draft_path()?, self.draft_path()?);
        self.write_file(source.clone(), b"one").await?;
        self.write_file(target.clone(), b"other").await?;
        let overwrites = ignore_refusal(self.rename(&source, &target, false).await)?.is_some();
        drop(send(self.channel.remove(source)));
        ignore_refusal(self.channel.remove(target).await)?;
        Ok(overwrites)
    }

    /// The error for a write of `bytes` that failed with `why`. The protocol has no status for a full disk.
    pub(crate) async fn explain_failure(&self, why: &str, bytes: u64) -> RemoteError {
        const READ_ONLY: u64 = 1;
        let statvfs_request = self.channel.request_numbers::<10>(
            SftpRequest::new(PacketType::Extended).string(STATVFS).string(self.path("")),
        );
        let statvfs = if self.has_statvfs { statvfs_request.await.ok() } else { None };
        // Other uploads have failed too, and their drafts have since been removed.
        let needed_bytes = bytes.saturating_mul(8).saturating_add(reserve::SIZE_BYTES as u64);
        match statvfs {
            Some([.., flags]) if flags & READ_ONLY != 0 => RemoteError::ReadOnly,
            Some([_, block_bytes, 1..=u64::MAX, _, free_blocks, ..])
                if free_blocks.saturating_mul(block_bytes) < needed_bytes =>
            {
                RemoteError::Full
            }
            _ => RemoteError::failed(format!(
                "{why} (SFTP gives no reason; a full disk or quota is the usual cause)"
            )),
        }
    }
}
