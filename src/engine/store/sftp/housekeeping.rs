//! Housekeeping in an SFTP store's `tmp/`: removes abandoned files, maintains the space reserve, and probes the server.

use ring::rand::{SecureRandom as _, SystemRandom};

use crate::base::time::Clock as _;
use crate::store::directory::ABANDONED_AFTER;
use crate::store::key::RESERVED_SEGMENT;
use crate::store::reserve;
use crate::store::sftp::session::{STATVFS, SftpSession, ignore_refusal, send};
use crate::store::sftp::wire::{PacketType, SftpRequest};
use crate::store::sftp::write::DRAFT;
use crate::store::ssh::error::RemoteError;
use crate::sys::clock::SystemClock;

impl SftpSession {
    fn in_tmp(&self, name: &str) -> String {
        self.path(&format!("{RESERVED_SEGMENT}/{name}"))
    }

    /// Removes abandoned drafts, and writes the reserve if it is missing and a backup might take its room (see
    /// `reserve`). The store works without either, so failures are ignored.
    pub(crate) async fn run_housekeeping(&self, needs_reserve: bool) {
        let Ok(entries) = self.entries(RESERVED_SEGMENT).await else { return };
        let abandoned = SystemClock.now().minus(ABANDONED_AFTER).seconds;
        let mut has_reserve = false;
        for entry in entries {
            let is_old = entry.attributes.mtime.is_some_and(|seconds| i64::from(seconds) < abandoned);
            if is_old && entry.name.starts_with(DRAFT) && !entry.name.contains('/') {
                drop(send(self.raw.remove(self.in_tmp(&entry.name))));
            }
            has_reserve |=
                entry.name == reserve::NAME && entry.attributes.size >= Some(reserve::BYTES as u64);
        }
        if needs_reserve && !has_reserve {
            // Random, because some file systems allocate no space for zeros.
            let mut bytes = vec![0; reserve::BYTES];
            if SystemRandom::new().fill(&mut bytes).is_ok() {
                let _ = self.write_file(self.in_tmp(reserve::NAME), &bytes).await;
            }
        }
    }

    pub(crate) async fn release_reserve(&self) -> Result<(), RemoteError> {
        ignore_refusal(self.raw.remove(self.in_tmp(reserve::NAME)).await).map(drop)
    }

    async fn write_file(&self, path: String, body: &[u8]) -> Result<(), RemoteError> {
        let _permit = self.permit(1).await?;
        let file = self.open_new(path).await?;
        self.fill_file(file, body).await.map(drop)
    }

    /// Probes whether the plain rename replaces a file.
    pub(crate) async fn rename_overwrites(&self) -> Result<bool, RemoteError> {
        let (one, other) = (self.draft_path()?, self.draft_path()?);
        self.write_file(one.clone(), b"one").await?;
        self.write_file(other.clone(), b"other").await?;
        let overwrites = ignore_refusal(self.rename(&one, &other, false).await)?.is_some();
        drop(send(self.raw.remove(one)));
        ignore_refusal(self.raw.remove(other).await)?;
        Ok(overwrites)
    }

    /// The error for a write of `bytes` that failed with `why`. The protocol has no status for a full disk.
    pub(crate) async fn explain_failure(&self, why: &str, bytes: u64) -> RemoteError {
        const READ_ONLY: u64 = 1;
        let asking = self.raw.request_numbers::<10>(
            SftpRequest::new(PacketType::Extended).string(STATVFS).string(self.path("")),
        );
        let disk = if self.has_statvfs { asking.await.ok() } else { None };
        // Other uploads have failed too, and their drafts have since been removed.
        let needed_bytes = bytes.saturating_mul(8).saturating_add(reserve::BYTES as u64);
        match disk {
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
