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
const PREALLOCATE_MAX_BYTES: u64 = 64 << 20;
/// Initial and maximum number of pipelined READDIR requests. Each reply has about a hundred entries.
const READDIR_PIPELINE_DEPTHS: (usize, usize) = (2, 64);

pub(crate) enum ReadExtent {
    Whole { max_bytes: u64 },
    Range(Range<u64>),
}

impl SftpSession {
    pub(crate) async fn stat(&self, key: &ObjectKey) -> Result<ObjectMeta, RemoteError> {
        meta(key, &self.channel.lstat(self.path(key.as_str())).await?)
    }

    pub(crate) async fn read(&self, key: &ObjectKey, extent: ReadExtent) -> Result<Bytes, RemoteError> {
        let _permit = self.acquire_handles(1).await?;
        let open_request = send(self.open(self.path(key.as_str())));
        let meta = self.stat(key).await;
        let file = open_request.await;
        let (size, file) = (meta?.size, file?);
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
        let fstat_request = send(self.channel.fstat(file.raw_handle()));
        let announced_bytes = range.end - range.start;
        let mut body = Vec::with_capacity(announced_bytes.min(PREALLOCATE_MAX_BYTES) as usize);
        let read_result = self.read_into(&file, range, &mut body).await;
        if let Err(RemoteError::Lost { why, .. }) = read_result {
            return Err(RemoteError::Lost { why, received: body.into(), announced_bytes });
        }
        if ignore_refusal(fstat_request.await)?.and_then(|open| open.size).is_some_and(|open| open != size) {
            return Err(RemoteError::Failed {
                why: "the file was replaced while it was being opened".into(),
                is_transient: true,
            });
        }
        read_result.map(|()| body.into())
    }

    /// Whether the file at `path` begins with `body`.
    pub(crate) async fn file_starts_with(&self, path: &str, body: &[u8]) -> Result<bool, RemoteError> {
        let file = self.open(path.to_owned()).await?;
        for (number, expected) in body.chunks(WINDOW_BYTES).enumerate() {
            let (start, mut actual) = ((number * WINDOW_BYTES) as u64, Vec::new());
            self.read_into(&file, start..start + expected.len() as u64, &mut actual).await?;
            if actual != expected {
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
        let send_read =
            |from: u64, to: u64| (to, send(self.channel.read(file.raw_handle(), from, (to - from) as u32)));
        let (mut requested_end, mut pending) = (range.start, VecDeque::new());
        loop {
            while requested_end < range.end && pending.len() * self.max_read_bytes < WINDOW_BYTES {
                let to = range.end.min(requested_end.saturating_add(self.max_read_bytes as u64));
                pending.push_back(send_read(requested_end, to));
                requested_end = to;
            }
            let Some((to, response)) = pending.pop_front() else { return Ok(()) };
            let offset = range.start + body.len() as u64;
            let data = match response.await {
                Err(error) if status_of(&error) == Some(StatusCode::Eof) => {
                    return Err(RemoteError::Short { start: range.start, end: range.end, size: offset });
                }
                // The protocol has no status for EIO, and little else fails on a file that is open.
                Err(error) if status_of(&error) == Some(StatusCode::Failure) => {
                    return Err(RemoteError::Unreadable);
                }
                answer => answer?,
            };
            let length = data.len() as u64;
            if length == 0 || length > to - offset {
                return Err(RemoteError::Garbled);
            }
            body.extend_from_slice(&data);
            if offset + length < to {
                pending.push_front(send_read(offset + length, to));
            }
        }
    }

    /// The entries of a folder; none if there is no such folder.
    pub(crate) async fn entries(&self, folder: &str) -> Result<Vec<SftpDirEntry>, RemoteError> {
        match self.read_folder(folder).await {
            // A dangling symlink must not look like an empty directory.
            Err(RemoteError::NotFound) if !folder.is_empty() => {
                match ignore_refusal(self.channel.lstat(self.path(folder)).await)? {
                    Some(found) if found.file_type() == FileType::Symlink => Err(symlink_error(folder)),
                    _ => Ok(Vec::new()),
                }
            }
            Err(RemoteError::NotFound) => Ok(Vec::new()),
            // OpenSSH leaves out the entries that it cannot examine, so a folder without its x bit looks empty.
            Ok(entries) if entries.is_empty() => {
                match self.channel.lstat(format!("{}/.", self.path(folder))).await {
                    Err(error) if status_of(&error) == Some(StatusCode::PermissionDenied) => {
                        Err(RemoteError::Denied { why: format!("cannot enter the directory {folder}") })
                    }
                    _ => Ok(entries),
                }
            }
            // Servers differ in the error they return for a file.
            Err(fault @ RemoteError::Failed { .. }) => {
                let attributes = ignore_refusal(self.channel.lstat(self.path(folder)).await)?;
                if attributes.is_some_and(|found| found.file_type() == FileType::File) {
                    Ok(Vec::new())
                } else {
                    Err(fault)
                }
            }
            entries => entries,
        }
    }

    async fn read_folder(&self, folder: &str) -> Result<Vec<SftpDirEntry>, RemoteError> {
        let _permit = self.acquire_handles(1).await?;
        let directory =
            SftpHandle::open(&self.channel, SftpRequest::new(PacketType::OpenDir).string(self.path(folder)))
                .await?;
        let (mut entries, mut pipeline_depth, mut is_complete) =
            (Vec::new(), READDIR_PIPELINE_DEPTHS.0, false);
        while !is_complete {
            let requests: Vec<_> =
                (0..pipeline_depth).map(|_| send(self.channel.readdir(directory.raw_handle()))).collect();
            for page in requests {
                match page.await {
                    Ok(page) => entries.extend(page),
                    Err(error) if status_of(&error) == Some(StatusCode::Eof) => is_complete = true,
                    Err(error) if is_complete && status_of(&error).is_some() => {}
                    // AsyncSSH opens any path. If the folder exists, "no such file" must not pass for an empty one.
                    Err(error) if status_of(&error) == Some(StatusCode::NoSuchFile) => {
                        if self.channel.stat(self.path(folder)).await?.file_type() == FileType::File {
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
            pipeline_depth = (pipeline_depth * 4).min(READDIR_PIPELINE_DEPTHS.1);
        }
        entries.retain(|entry: &SftpDirEntry| !matches!(entry.name.as_str(), "." | ".."));
        Ok(entries)
    }
}

fn symlink_error(key: &str) -> RemoteError {
    RemoteError::symlink(key.trim_end_matches('/'))
}

/// Only regular files are objects.
fn meta(key: &ObjectKey, attributes: &SftpAttributes) -> Result<ObjectMeta, RemoteError> {
    let modified = attributes.mtime.map(|seconds| Timestamp { seconds: seconds.into(), nanos: 0 });
    match (attributes.file_type(), attributes.size) {
        (FileType::File, Some(size)) => Ok(ObjectMeta { key: key.clone(), size, modified }),
        (FileType::Dir, _) => Err(RemoteError::NotFound),
        (FileType::Symlink | FileType::Other, _) => Err(RemoteError::NotAFile),
        _ => Err(RemoteError::Invalid { why: "the server does not report file types and sizes".into() }),
    }
}

/// Lists all folders below `prefix` at the same time.
pub(crate) async fn list(sftp: Arc<SftpSession>, prefix: &str) -> Result<Vec<ObjectMeta>, RemoteError> {
    let root_stat = send(sftp.channel.stat(sftp.path("")));
    let (mut objects, mut pending, mut tasks) = (Vec::new(), vec![prefix.to_owned()], JoinSet::new());
    loop {
        for folder in std::mem::take(&mut pending) {
            let sftp = Arc::clone(&sftp);
            tasks.spawn(async move {
                let entries = sftp.entries(&folder).await;
                entries.map(|entries| (folder, entries))
            });
        }
        let Some(joined) = tasks.join_next().await else { break };
        let (folder, entries) = joined.map_err(|_| RemoteError::lost("the listing was cut short"))??;
        for SftpDirEntry { name, attributes: attrs } in entries {
            let Some(key) = ObjectKey::new(format!("{folder}{name}")).ok().filter(|_| !name.contains('/'))
            else {
                continue;
            };
            match meta(&key, &attrs) {
                Ok(meta) if !key.is_junk() => objects.push(meta),
                Err(RemoteError::NotFound) if key.as_str() != "lost+found" && !is_junk_folder(&name) => {
                    pending.push(format!("{key}/"));
                }
                Err(fault @ RemoteError::Invalid { .. }) => return Err(fault),
                // As in a local directory.
                Err(RemoteError::NotAFile) if key.is_in_repository() && !key.is_junk() => {
                    let target = ignore_refusal(sftp.channel.stat(sftp.path(key.as_str())).await)?;
                    if attrs.file_type() == FileType::Symlink
                        && !target.is_some_and(|it| it.file_type() == FileType::File)
                    {
                        return Err(symlink_error(key.as_str()));
                    }
                    objects.push(ObjectMeta { key, size: 0, modified: None });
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
    objects.sort_unstable_by(|a, b| a.key.cmp(&b.key));
    // A directory that changes while it is read may list a name twice.
    objects.dedup_by(|a, b| a.key == b.key);
    Ok(objects)
}
