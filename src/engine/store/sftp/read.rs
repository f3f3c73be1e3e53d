//! Reads and listings over SFTP. Sizes from the server are bounded before memory is allocated.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use tokio::task::JoinSet;

use crate::base::time::Timestamp;
use crate::store::ObjectMeta;
use crate::store::key::{ObjectKey, is_junk_folder};
use crate::store::sftp::session::{SftpHandle, SftpSession, WINDOW_BYTES, ignore_refusal, send, status_of};
use crate::store::sftp::wire::{FileType, PacketType, SftpAttributes, SftpDirEntry, SftpRequest, StatusCode};
use crate::store::ssh::error::RemoteError;

/// Maximum memory preallocated for a size that the server announces.
const RESERVED_MAX_BYTES: u64 = 64 << 20;
/// Initial and maximum number of pipelined READDIR requests. Each reply has about a hundred entries.
const PAGES: (usize, usize) = (2, 64);

pub(crate) enum ReadExtent {
    Whole { max_bytes: u64 },
    Range(Range<u64>),
}

impl SftpSession {
    pub(crate) async fn stat(&self, key: &ObjectKey) -> Result<ObjectMeta, RemoteError> {
        meta(key, &self.raw.lstat(self.path(key.as_str())).await?)
    }

    pub(crate) async fn read(&self, key: &ObjectKey, extent: ReadExtent) -> Result<Bytes, RemoteError> {
        let _permit = self.permit(1).await?;
        let opening = send(self.open(self.path(key.as_str())));
        let found = self.stat(key).await;
        let file = opening.await;
        let (size, file) = (found?.size, file?);
        let range = match extent {
            ReadExtent::Whole { max_bytes } if size > max_bytes => {
                return Err(RemoteError::TooLarge { size, max: max_bytes });
            }
            ReadExtent::Whole { .. } => 0..size,
            ReadExtent::Range(Range { start, end }) if start > end || end > size => {
                return Err(RemoteError::Short { start, end, size });
            }
            ReadExtent::Range(range) => range,
        };
        let checking = send(self.raw.fstat(file.name()));
        let announced_bytes = range.end - range.start;
        let mut body = Vec::with_capacity(announced_bytes.min(RESERVED_MAX_BYTES) as usize);
        let filled = self.read_into(&file, range, &mut body).await;
        if let Err(RemoteError::Lost { why, .. }) = filled {
            return Err(RemoteError::Lost { why, received: body.into(), announced_bytes });
        }
        if ignore_refusal(checking.await)?.and_then(|open| open.size).is_some_and(|open| open != size) {
            return Err(RemoteError::Failed {
                why: "the file was replaced while it was being opened".into(),
                is_transient: true,
            });
        }
        filled.map(|()| body.into())
    }

    /// Whether the file at `path` begins with `body`.
    pub(crate) async fn file_starts_with(&self, path: &str, body: &[u8]) -> Result<bool, RemoteError> {
        let file = self.open(path.to_owned()).await?;
        for (number, written) in body.chunks(WINDOW_BYTES).enumerate() {
            let (start, mut read) = ((number * WINDOW_BYTES) as u64, Vec::new());
            self.read_into(&file, start..start + written.len() as u64, &mut read).await?;
            if read != written {
                return Ok(false);
            }
        }
        file.close().await.map(|()| true)
    }

    /// Appends the bytes of `range` to `body`, in order, so that a partial result is a prefix.
    async fn read_into(
        &self,
        file: &SftpHandle<'_>,
        range: Range<u64>,
        body: &mut Vec<u8>,
    ) -> Result<(), RemoteError> {
        // The cast is lossless: no piece is larger than `read_bytes`.
        let ask = |from: u64, to: u64| (to, send(self.raw.read(file.name(), from, (to - from) as u32)));
        let (mut asked, mut pending) = (range.start, VecDeque::new());
        loop {
            while asked < range.end && pending.len() * self.read_bytes < WINDOW_BYTES {
                let to = range.end.min(asked.saturating_add(self.read_bytes as u64));
                pending.push_back(ask(asked, to));
                asked = to;
            }
            let Some((to, answer)) = pending.pop_front() else { return Ok(()) };
            let at = range.start + body.len() as u64;
            let data = match answer.await {
                Err(error) if status_of(&error) == Some(StatusCode::Eof) => {
                    return Err(RemoteError::Short { start: range.start, end: range.end, size: at });
                }
                // The protocol has no status for EIO, and little else fails on a file that is open.
                Err(error) if status_of(&error) == Some(StatusCode::Failure) => {
                    return Err(RemoteError::Unreadable);
                }
                answer => answer?,
            };
            let length = data.len() as u64;
            if length == 0 || length > to - at {
                return Err(RemoteError::Garbled);
            }
            body.extend_from_slice(&data);
            if at + length < to {
                pending.push_front(ask(at + length, to));
            }
        }
    }

    /// The entries of a folder; none if there is no such folder.
    pub(crate) async fn entries(&self, folder: &str) -> Result<Vec<SftpDirEntry>, RemoteError> {
        match self.read_folder(folder).await {
            // A dangling symlink must not look like an empty directory.
            Err(RemoteError::NotFound) if !folder.is_empty() => {
                match ignore_refusal(self.raw.lstat(self.path(folder)).await)? {
                    Some(found) if found.file_type() == FileType::Symlink => Err(link(folder)),
                    _ => Ok(Vec::new()),
                }
            }
            Err(RemoteError::NotFound) => Ok(Vec::new()),
            // OpenSSH leaves out the entries that it cannot examine, so a folder without its x bit looks empty.
            Ok(entries) if entries.is_empty() => {
                match self.raw.lstat(format!("{}/.", self.path(folder))).await {
                    Err(error) if status_of(&error) == Some(StatusCode::PermissionDenied) => {
                        Err(RemoteError::Denied { why: format!("cannot enter the directory {folder}") })
                    }
                    _ => Ok(entries),
                }
            }
            // Servers differ in the error they return for a file.
            Err(fault @ RemoteError::Failed { .. }) => {
                let found = ignore_refusal(self.raw.lstat(self.path(folder)).await)?;
                if found.is_some_and(|found| found.file_type() == FileType::File) {
                    Ok(Vec::new())
                } else {
                    Err(fault)
                }
            }
            entries => entries,
        }
    }

    async fn read_folder(&self, folder: &str) -> Result<Vec<SftpDirEntry>, RemoteError> {
        let _permit = self.permit(1).await?;
        let directory =
            SftpHandle::open(&self.raw, SftpRequest::new(PacketType::OpenDir).string(self.path(folder)))
                .await?;
        let (mut entries, mut pages, mut is_complete) = (Vec::new(), PAGES.0, false);
        while !is_complete {
            let asked: Vec<_> = (0..pages).map(|_| send(self.raw.readdir(directory.name()))).collect();
            for page in asked {
                match page.await {
                    Ok(page) => entries.extend(page),
                    Err(error) if status_of(&error) == Some(StatusCode::Eof) => is_complete = true,
                    Err(error) if is_complete && status_of(&error).is_some() => {}
                    // AsyncSSH opens any path. If the folder exists, "no such file" must not pass for an empty one.
                    Err(error) if status_of(&error) == Some(StatusCode::NoSuchFile) => {
                        if self.raw.stat(self.path(folder)).await?.file_type() == FileType::File {
                            return Err(RemoteError::NotFound);
                        }
                        return Err(RemoteError::Failed {
                            why: "the directory listing ended early".into(),
                            is_transient: true,
                        });
                    }
                    Err(error) => return Err(error.into()),
                }
            }
            pages = (pages * 4).min(PAGES.1);
        }
        entries.retain(|entry: &SftpDirEntry| !matches!(entry.name.as_str(), "." | ".."));
        Ok(entries)
    }
}

fn link(key: &str) -> RemoteError {
    RemoteError::symlink(key.trim_end_matches('/'))
}

/// Only regular files are objects.
fn meta(key: &ObjectKey, attributes: &SftpAttributes) -> Result<ObjectMeta, RemoteError> {
    let modified = attributes.mtime.map(|seconds| Timestamp { seconds: seconds.into(), nanos: 0 });
    match (attributes.file_type(), attributes.size) {
        (FileType::File, Some(size)) => Ok(ObjectMeta { key: key.clone(), size, modified }),
        (FileType::Dir, _) => Err(RemoteError::NotFound),
        (FileType::Symlink | FileType::Other, _) => Err(RemoteError::NotAFile),
        _ => Err(RemoteError::Invalid {
            why: "the server does not report file types and sizes".into(),
        }),
    }
}

/// Lists all folders below `prefix` at the same time.
pub(crate) async fn list(sftp: Arc<SftpSession>, prefix: &str) -> Result<Vec<ObjectMeta>, RemoteError> {
    let root_stat = send(sftp.raw.stat(sftp.path("")));
    let (mut found, mut pending, mut reading) = (Vec::new(), vec![prefix.to_owned()], JoinSet::new());
    loop {
        for folder in std::mem::take(&mut pending) {
            let sftp = Arc::clone(&sftp);
            reading.spawn(async move {
                let entries = sftp.entries(&folder).await;
                entries.map(|entries| (folder, entries))
            });
        }
        let Some(read) = reading.join_next().await else { break };
        let (folder, entries) = read.map_err(|_| RemoteError::lost("the listing was cut short"))??;
        for SftpDirEntry { name, attributes: attrs } in entries {
            let Some(key) = ObjectKey::new(format!("{folder}{name}")).ok().filter(|_| !name.contains('/'))
            else {
                continue;
            };
            match meta(&key, &attrs) {
                Ok(meta) if !key.is_junk() => found.push(meta),
                Err(RemoteError::NotFound) if key.as_str() != "lost+found" && !is_junk_folder(&name) => {
                    pending.push(format!("{key}/"));
                }
                Err(fault @ RemoteError::Invalid { .. }) => return Err(fault),
                // As in a local directory.
                Err(RemoteError::NotAFile) if key.is_in_repository() && !key.is_junk() => {
                    let target = ignore_refusal(sftp.raw.stat(sftp.path(key.as_str())).await)?;
                    if attrs.file_type() == FileType::Symlink
                        && !target.is_some_and(|it| it.file_type() == FileType::File)
                    {
                        return Err(link(key.as_str()));
                    }
                    found.push(ObjectMeta { key, size: 0, modified: None });
                }
                _ => {}
            }
        }
    }
    // A store whose disk has disappeared must not look empty.
    match root_stat.await.map_err(RemoteError::from) {
        Err(RemoteError::NotFound) => return Err(RemoteError::NoStore),
        looked => drop(looked?),
    }
    found.sort_unstable_by(|a, b| a.key.cmp(&b.key));
    // A directory that changes while it is read may list a name twice.
    found.dedup_by(|a, b| a.key == b.key);
    Ok(found)
}
