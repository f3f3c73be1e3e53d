//! Reads and listings over SFTP. Sizes from the server are bounded before memory is allocated.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use tokio::task::JoinSet;

use crate::base::time::Timestamp;
use crate::store::ObjectMeta;
use crate::store::key::{Key, is_litter_folder};
use crate::store::sftp::session::{Handle, Sftp, WINDOW_BYTES, if_possible, send, status_of};
use crate::store::sftp::wire::{Attributes, FileType, FolderEntry, Request, StatusCode, Verb};
use crate::store::ssh::fault::Fault;

/// Maximum memory preallocated for a size that the server announces.
const RESERVED_MAX_BYTES: u64 = 64 << 20;
/// A reply holds about a hundred entries; this many are asked for at once, at first and at most.
const PAGES: (usize, usize) = (2, 64);

pub enum Part {
    Whole { max_bytes: u64 },
    Range(Range<u64>),
}

impl Sftp {
    pub async fn stat(&self, key: &Key) -> Result<ObjectMeta, Fault> {
        meta(key, &self.raw.lstat(self.path(key.as_str())).await?)
    }

    pub async fn read(&self, key: &Key, part: Part) -> Result<Bytes, Fault> {
        let _permit = self.permit(1).await?;
        let opening = send(self.open(self.path(key.as_str())));
        let found = self.stat(key).await;
        let file = opening.await;
        let (size, file) = (found?.size, file?);
        let range = match part {
            Part::Whole { max_bytes } if size > max_bytes => {
                return Err(Fault::TooLarge { size, max: max_bytes });
            }
            Part::Whole { .. } => 0..size,
            Part::Range(Range { start, end }) if start > end || end > size => {
                return Err(Fault::Short { start, end, size });
            }
            Part::Range(range) => range,
        };
        let checking = send(self.raw.fstat(file.name()));
        let announced_bytes = range.end - range.start;
        let mut body = Vec::with_capacity(announced_bytes.min(RESERVED_MAX_BYTES) as usize);
        let filled = self.fill(&file, range, &mut body).await;
        if let Err(Fault::Lost { why, .. }) = filled {
            return Err(Fault::Lost { why, received: body.into(), announced_bytes });
        }
        if if_possible(checking.await)?.and_then(|open| open.size).is_some_and(|open| open != size) {
            return Err(Fault::Failed {
                why: "it was replaced while it was opened".into(),
                is_transient: true,
            });
        }
        filled.map(|()| body.into())
    }

    /// Whether the file at `path` begins with `body`.
    pub async fn holds(&self, path: &str, body: &[u8]) -> Result<bool, Fault> {
        let file = self.open(path.to_owned()).await?;
        for (number, written) in body.chunks(WINDOW_BYTES).enumerate() {
            let (start, mut read) = ((number * WINDOW_BYTES) as u64, Vec::new());
            self.fill(&file, start..start + written.len() as u64, &mut read).await?;
            if read != written {
                return Ok(false);
            }
        }
        file.close().await.map(|()| true)
    }

    /// Appends the bytes of `range` to `body`, in order, so that a partial result is a prefix.
    async fn fill(&self, file: &Handle<'_>, range: Range<u64>, body: &mut Vec<u8>) -> Result<(), Fault> {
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
                    return Err(Fault::Short { start: range.start, end: range.end, size: at });
                }
                // The protocol has no status for EIO, and little else fails on a file that is open.
                Err(error) if status_of(&error) == Some(StatusCode::Failure) => {
                    return Err(Fault::Unreadable);
                }
                answer => answer?,
            };
            let length = data.len() as u64;
            if length == 0 || length > to - at {
                return Err(Fault::Garbled);
            }
            body.extend_from_slice(&data);
            if at + length < to {
                pending.push_front(ask(at + length, to));
            }
        }
    }

    /// The entries of a folder; none if there is no such folder.
    pub async fn entries(&self, folder: &str) -> Result<Vec<FolderEntry>, Fault> {
        match self.read_folder(folder).await {
            // A dangling symlink must not look like an empty directory.
            Err(Fault::NotFound) if !folder.is_empty() => {
                match if_possible(self.raw.lstat(self.path(folder)).await)? {
                    Some(found) if found.file_type() == FileType::Symlink => Err(link(folder)),
                    _ => Ok(Vec::new()),
                }
            }
            Err(Fault::NotFound) => Ok(Vec::new()),
            // OpenSSH leaves out the entries that it cannot examine, so a folder without its x bit looks empty.
            Ok(entries) if entries.is_empty() => {
                match self.raw.lstat(format!("{}/.", self.path(folder))).await {
                    Err(error) if status_of(&error) == Some(StatusCode::PermissionDenied) => {
                        Err(Fault::Denied { why: format!("the directory {folder} cannot be entered") })
                    }
                    _ => Ok(entries),
                }
            }
            // Servers differ in what they answer for a file.
            Err(fault @ Fault::Failed { .. }) => {
                let found = if_possible(self.raw.lstat(self.path(folder)).await)?;
                if found.is_some_and(|found| found.file_type() == FileType::File) {
                    Ok(Vec::new())
                } else {
                    Err(fault)
                }
            }
            entries => entries,
        }
    }

    async fn read_folder(&self, folder: &str) -> Result<Vec<FolderEntry>, Fault> {
        let _permit = self.permit(1).await?;
        let directory =
            Handle::open(&self.raw, Request::new(Verb::OpenDir).string(self.path(folder))).await?;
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
                            return Err(Fault::NotFound);
                        }
                        return Err(Fault::Failed {
                            why: "its listing broke off".into(),
                            is_transient: true,
                        });
                    }
                    Err(error) => return Err(error.into()),
                }
            }
            pages = (pages * 4).min(PAGES.1);
        }
        entries.retain(|entry: &FolderEntry| !matches!(entry.name.as_str(), "." | ".."));
        Ok(entries)
    }
}

fn link(key: &str) -> Fault {
    Fault::link(key.trim_end_matches('/'))
}

/// Only regular files are objects.
fn meta(key: &Key, attributes: &Attributes) -> Result<ObjectMeta, Fault> {
    let modified = attributes.mtime.map(|seconds| Timestamp { seconds: seconds.into(), nanos: 0 });
    match (attributes.file_type(), attributes.size) {
        (FileType::File, Some(size)) => Ok(ObjectMeta { key: key.clone(), size, modified }),
        (FileType::Dir, _) => Err(Fault::NotFound),
        (FileType::Symlink | FileType::Other, _) => Err(Fault::NotAFile),
        _ => Err(Fault::Invalid { why: "the server does not give the kind and size of its files".into() }),
    }
}

/// Lists all folders below `prefix` at the same time.
pub async fn list(sftp: Arc<Sftp>, prefix: &str) -> Result<Vec<ObjectMeta>, Fault> {
    let looking = send(sftp.raw.stat(sftp.path("")));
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
        let (folder, entries) = read.map_err(|_| Fault::lost("the listing was cut short"))??;
        for FolderEntry { name, attributes: attrs } in entries {
            let Some(key) = Key::new(format!("{folder}{name}")).ok().filter(|_| !name.contains('/')) else {
                continue;
            };
            match meta(&key, &attrs) {
                Ok(meta) if !key.is_litter() => found.push(meta),
                Err(Fault::NotFound) if key.as_str() != "lost+found" && !is_litter_folder(&name) => {
                    pending.push(format!("{key}/"));
                }
                Err(fault @ Fault::Invalid { .. }) => return Err(fault),
                // As in a local directory.
                Err(Fault::NotAFile) if key.is_in_repository() && !key.is_litter() => {
                    let target = if_possible(sftp.raw.stat(sftp.path(key.as_str())).await)?;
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
    // A store whose disk has gone away is not an empty one.
    match looking.await.map_err(Fault::from) {
        Err(Fault::NotFound) => return Err(Fault::NoStore),
        looked => drop(looked?),
    }
    found.sort_unstable_by(|a, b| a.key.cmp(&b.key));
    // A directory that changes while it is read may list a name twice.
    found.dedup_by(|a, b| a.key == b.key);
    Ok(found)
}
