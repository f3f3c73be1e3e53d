//! The directory below `/.lifeboat` into which one contributor puts its files.
//!
//! A stream is stored before its call returns. Live files are many and often small, so the next is read while the
//! workers process the previous one.

use std::collections::{BTreeMap, HashMap};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt as _;

use crate::backup::attach::AttachContext;
use crate::backup::attach::cache::{AttachmentCache, FileFingerprint};
use crate::backup::error::BackupError;
use crate::backup::feeder::{FeedError, StreamFeeder};
use crate::backup::pieces::SlotId;
use crate::base::error_kind::chain;
use crate::repo::snapshot::attachment::{
    AttachedFile, Attachment, AttachmentSink, ContentSource, KeyRejection, path_components,
};
use crate::repo::tree::TreeEntry;
use crate::repo::wal::archive::{end_of, is_stored};
use crate::repo::wal::authors::check_archiver_key;
use crate::sys::capabilities::times::{has_synthetic_times, is_settled};
use crate::sys::stat::Stat;
use crate::text::escape;

/// A directory being built: its files, and its directories by name.
#[derive(Default)]
pub(crate) struct DirTree {
    pub files: BTreeMap<Vec<u8>, TreeEntry>,
    pub subdirs: BTreeMap<Vec<u8>, DirTree>,
    /// Its metadata, if it is a copy of a live directory.
    pub stat: Option<Box<Stat>>,
}

/// A live file that the workers are processing.
struct PendingFile {
    path: Vec<u8>,
    /// `None` if the next backup must read it again.
    fingerprint: Option<FileFingerprint>,
}

pub(crate) struct AttachmentDir<'t, 'f, 'w> {
    feeder: &'t mut StreamFeeder<'f, 'w>,
    backup: &'t AttachContext<'t>,
    base: String,
    root: &'t mut DirTree,
    files: Vec<AttachedFile>,
    omissions: Vec<String>,
    pending: HashMap<SlotId, PendingFile>,
    /// Opened for the first live file.
    cache: Option<AttachmentCache>,
    fatal_error: Option<BackupError>,
}

impl<'t, 'f, 'w> AttachmentDir<'t, 'f, 'w> {
    pub(crate) fn new(
        feeder: &'t mut StreamFeeder<'f, 'w>,
        backup: &'t AttachContext<'t>,
        base: &str,
        root: &'t mut DirTree,
    ) -> Self {
        let (files, omissions, pending) = Default::default();
        Self {
            feeder,
            backup,
            base: base.to_owned(),
            root,
            files,
            omissions,
            pending,
            cache: None,
            fatal_error: None,
        }
    }

    /// Waits for the last files, and completes `attachment`.
    pub(crate) fn finish(mut self, attachment: &mut Attachment) -> Result<(), BackupError> {
        // A fatal error is stored in the sink; any other error was already returned by the `put` call.
        let _ = self.collect_finished(true);
        self.cache.into_iter().for_each(AttachmentCache::finish);
        (attachment.files, attachment.omissions) = (self.files, self.omissions);
        self.fatal_error.map_or(Ok(()), Err)
    }

    fn cache(&mut self) -> &mut AttachmentCache {
        let AttachContext { options, repository, tracker, .. } = self.backup;
        self.cache.get_or_insert_with(|| {
            let cache_key =
                blake3::hash(format!("{:?}", (&options.host, &options.job, &self.base)).as_bytes());
            let path = repository.state_dir().join("attached").join(&cache_key.to_hex()[..32]);
            if !path.exists() {
                tracker.mark_first_file_backup();
            }
            AttachmentCache::open(path, options.force)
        })
    }

    /// The parent directory of `path`, and its last component, which must not be in use.
    fn locate<'p>(&mut self, path: &'p [u8], is_directory: bool) -> io::Result<(&mut DirTree, &'p [u8])> {
        let display_path = || format!("{}/{}", self.base, escape::text(&String::from_utf8_lossy(path)));
        let invalid =
            |why: &str| io::Error::new(io::ErrorKind::InvalidInput, format!("{}: {why}", display_path()));
        let full_path = format!("{}/{}", self.base, String::from_utf8_lossy(path));
        let Some(base_components) = path_components(&full_path).and(path_components(&self.base)) else {
            return Err(invalid("invalid path for an attached file"));
        };
        let mut names = path.split(|byte| *byte == b'/');
        let (name, mut dir) = (names.next_back().unwrap_or_default(), &mut *self.root);
        for name in base_components.into_iter().map(str::as_bytes).chain(names) {
            if dir.files.contains_key(name) {
                return Err(invalid("a parent in this path is a file, not a directory"));
            }
            dir = dir.subdirs.entry(name.to_owned()).or_default();
        }
        if dir.files.contains_key(name) || dir.subdirs.contains_key(name) && !is_directory {
            return Err(invalid("it is already attached"));
        }
        Ok((dir, name))
    }

    fn capture_fatal<T>(&mut self, result: Result<T, impl Into<FeedError>>) -> io::Result<T> {
        result.map_err(|error| match error.into() {
            FeedError::Content(error) => error,
            FeedError::Fatal(error) => {
                self.fatal_error.get_or_insert(error);
                io::Error::other("the backup has ended")
            }
        })
    }

    /// Adds the live files that the workers have finished; with `should_wait`, waits for all of them.
    fn collect_finished(&mut self, should_wait: bool) -> io::Result<()> {
        if self.fatal_error.is_some() {
            return Err(io::Error::other("the backup has ended"));
        }
        while !self.pending.is_empty() {
            let stored = self.feeder.next_finished(should_wait);
            let Some((slot, mut read)) = self.capture_fatal(stored)? else { break };
            let Some(PendingFile { path, fingerprint }) = self.pending.remove(&slot) else { continue };
            if let Some((fingerprint, ids)) = fingerprint.zip(read.all_ids.take()) {
                self.cache().insert(fingerprint, &ids);
            }
            let mut entry = self.feeder.entry(&read);
            let (dir, name) = self.locate(&path, false)?;
            entry.name = name.to_owned();
            dir.files.insert(name.to_owned(), entry);
        }
        Ok(())
    }
}

impl AttachmentSink for AttachmentDir<'_, '_, '_> {
    fn put(&mut self, file: AttachedFile, content: &mut dyn Read) -> io::Result<u64> {
        self.collect_finished(true)?;
        self.locate(file.path.as_bytes(), false)?;
        let name = file.path.rsplit('/').next().unwrap_or_default();
        let stored = self.feeder.store_file(&format!("{}/{}", self.base, file.path), name, content);
        let entry = self.capture_fatal(stored)?;
        let bytes = entry.size;
        self.locate(file.path.as_bytes(), false)?.0.files.insert(name.into(), entry);
        self.files.push(AttachedFile { bytes, ..file });
        Ok(bytes)
    }

    fn put_directory(&mut self, path: &[u8], stat: &Stat) -> io::Result<()> {
        // The directory may already contain a file, because the WAL is stored independently of the walk.
        let (dir, name) = self.locate(path, true)?;
        dir.subdirs.entry(name.to_owned()).or_default().stat = Some(Box::new(stat.clone()));
        Ok(())
    }

    fn is_lifeboat_dir(&self, directory: &Stat) -> bool {
        let AttachContext { options, repository, .. } = self.backup;
        let local_dirs = [repository.cache_dir(), repository.state_dir()];
        let mut own_dirs =
            options.filter.own_dirs.iter().chain(&local_dirs).filter_map(|path| path.metadata().ok());
        own_dirs.any(|own| (own.dev(), own.ino()) == (directory.dev, directory.ino))
    }

    fn put_unchanged(&mut self, path: &[u8], stat: &Stat) -> io::Result<bool> {
        self.collect_finished(false)?;
        let fingerprint = FileFingerprint::of(path, stat);
        let Some(ids) = self.cache().get(fingerprint) else { return Ok(false) };
        let result = self.feeder.begin_stored_file(stat, &ids);
        let Some(slot) = self.capture_fatal(result)? else { return Ok(false) };
        self.pending.insert(slot, PendingFile { path: path.to_owned(), fingerprint: Some(fingerprint) });
        Ok(true)
    }

    fn put_live(&mut self, path: &[u8], stat: &Stat, content: &mut dyn ContentSource) -> io::Result<u64> {
        self.collect_finished(false)?;
        let is_trusted = is_settled(self.backup.context.clock.now(), stat) && !has_synthetic_times(stat);
        let result = self.feeder.begin_file(
            &format!("{}/{}", self.base, String::from_utf8_lossy(path)),
            stat,
            content,
        );
        let (slot, bytes) = self.capture_fatal(result)?;
        let fingerprint = (is_trusted && bytes == stat.size && content.is_cacheable())
            .then(|| FileFingerprint::of(path, stat));
        self.pending.insert(slot, PendingFile { path: path.to_owned(), fingerprint });
        Ok(bytes)
    }

    fn record_directory(&mut self, directory: AttachedFile) {
        self.files.push(directory);
    }

    fn has_wal_file(&self, system: u64, name: &str) -> io::Result<bool> {
        is_stored(self.backup.repository, system, name).map_err(|error| io::Error::other(chain(&error)))
    }

    fn archived_wal_end(&self, system: u64, timeline: u32) -> io::Result<u64> {
        end_of(self.backup.repository, system, timeline)
            .map(|end| end.0)
            .map_err(|error| io::Error::other(chain(&error)))
    }

    fn check_archiver_key(&self, key: &[u8]) -> io::Result<Option<KeyRejection>> {
        check_archiver_key(self.backup.repository, key, &self.backup.options.host)
            .map_err(|error| io::Error::other(chain(&error)))
    }

    fn warn(&mut self, text: &str) {
        self.backup.tracker.warn(text);
    }

    fn report_omission(&mut self, text: &str) {
        self.backup.tracker.record_fault(self.base.as_bytes(), text);
        self.omissions.push(text.to_owned());
    }

    fn is_interrupted(&self) -> bool {
        self.backup.context.interrupt.is_set()
    }
}
