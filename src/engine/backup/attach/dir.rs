//! The directory below `/.lifeboat` into which one contributor puts its files.
//!
//! A stream is stored before its call returns. Live files are many and often small, so the next is read while the
//! workers process the previous one.

use std::collections::{BTreeMap, HashMap};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt as _;

use crate::backup::attach::Setting;
use crate::backup::attach::memory::{Mark, Memory};
use crate::backup::error::BackupError;
use crate::backup::feeder::{FeedError, Feeder};
use crate::backup::pieces::Slot;
use crate::base::error_kind::chain;
use crate::repo::snapshot::attachment::{AttachedFile, Attachment, Fill, Objection, Sink, names_below};
use crate::repo::tree::Entry;
use crate::repo::wal::authors::objection_to_key;
use crate::repo::wal::log::{end_of, is_stored};
use crate::sys::habits::times::{are_fixed, is_settled};
use crate::sys::stat::Stat;
use crate::text::escape;

/// A directory being built: its files, and its directories by name.
#[derive(Default)]
pub struct Folder {
    pub files: BTreeMap<Vec<u8>, Entry>,
    pub folders: BTreeMap<Vec<u8>, Folder>,
    /// Its metadata, if it is a copy of a live directory.
    pub stat: Option<Box<Stat>>,
}

/// A live file that the workers are processing.
struct Pending {
    path: Vec<u8>,
    /// `None` if the next backup must read it again.
    mark: Option<Mark>,
}

pub struct AttachmentDir<'t, 'f, 'w> {
    feeder: &'t mut Feeder<'f, 'w>,
    setting: &'t Setting<'t>,
    base: String,
    top: &'t mut Folder,
    files: Vec<AttachedFile>,
    omissions: Vec<String>,
    pending: HashMap<Slot, Pending>,
    /// Opened for the first live file.
    memory: Option<Memory>,
    fatal: Option<BackupError>,
}

impl<'t, 'f, 'w> AttachmentDir<'t, 'f, 'w> {
    pub fn new(
        feeder: &'t mut Feeder<'f, 'w>,
        setting: &'t Setting<'t>,
        base: &str,
        top: &'t mut Folder,
    ) -> Self {
        let (files, omissions, pending) = Default::default();
        Self {
            feeder,
            setting,
            base: base.to_owned(),
            top,
            files,
            omissions,
            pending,
            memory: None,
            fatal: None,
        }
    }

    /// Waits for the last files, and completes `attachment`.
    pub fn finish(mut self, attachment: &mut Attachment) -> Result<(), BackupError> {
        // A fatal error is kept, and any other was returned when the file was put.
        let _ = self.collect(true);
        self.memory.into_iter().for_each(Memory::finish);
        (attachment.files, attachment.omissions) = (self.files, self.omissions);
        self.fatal.map_or(Ok(()), Err)
    }

    fn memory(&mut self) -> &mut Memory {
        let Setting { options, repository, notes, .. } = self.setting;
        self.memory.get_or_insert_with(|| {
            let whose = blake3::hash(format!("{:?}", (&options.host, &options.job, &self.base)).as_bytes());
            let path = repository.state_dir().join("attached").join(&whose.to_hex()[..32]);
            if !path.exists() {
                notes.first_of_files();
            }
            Memory::open(path, options.force)
        })
    }

    /// The folder that `path` lies in, and its last name, which must be free.
    fn place<'p>(&mut self, path: &'p [u8], is_directory: bool) -> io::Result<(&mut Folder, &'p [u8])> {
        let shown = || format!("{}/{}", self.base, escape::text(&String::from_utf8_lossy(path)));
        let invalid = |why: &str| io::Error::new(io::ErrorKind::InvalidInput, format!("{}: {why}", shown()));
        let whole = format!("{}/{}", self.base, String::from_utf8_lossy(path));
        let Some(above) = names_below(&whole).and(names_below(&self.base)) else {
            return Err(invalid("it cannot be the path of an attached file"));
        };
        let mut names = path.split(|byte| *byte == b'/');
        let (name, mut folder) = (names.next_back().unwrap_or_default(), &mut *self.top);
        for name in above.into_iter().map(str::as_bytes).chain(names) {
            if folder.files.contains_key(name) {
                return Err(invalid("a file is in the place of a directory"));
            }
            folder = folder.folders.entry(name.to_owned()).or_default();
        }
        if folder.files.contains_key(name) || folder.folders.contains_key(name) && !is_directory {
            return Err(invalid("it is already attached"));
        }
        Ok((folder, name))
    }

    fn ended<T>(&mut self, result: Result<T, impl Into<FeedError>>) -> io::Result<T> {
        result.map_err(|error| match error.into() {
            FeedError::Content(error) => error,
            FeedError::Fatal(error) => {
                self.fatal.get_or_insert(error);
                io::Error::other("the backup has ended")
            }
        })
    }

    /// Adds the live files that the workers have finished; with `waits`, all.
    fn collect(&mut self, waits: bool) -> io::Result<()> {
        if self.fatal.is_some() {
            return Err(io::Error::other("the backup has ended"));
        }
        while !self.pending.is_empty() {
            let stored = self.feeder.stored(waits);
            let Some((slot, mut read)) = self.ended(stored)? else { break };
            let Some(Pending { path, mark }) = self.pending.remove(&slot) else { continue };
            if let Some((mark, ids)) = mark.zip(read.all_ids.take()) {
                self.memory().remember(mark, &ids);
            }
            let mut entry = self.feeder.entry(&read);
            let (folder, name) = self.place(&path, false)?;
            entry.name = name.to_owned();
            folder.files.insert(name.to_owned(), entry);
        }
        Ok(())
    }
}

impl Sink for AttachmentDir<'_, '_, '_> {
    fn put(&mut self, file: AttachedFile, content: &mut dyn Read) -> io::Result<u64> {
        self.collect(true)?;
        self.place(file.path.as_bytes(), false)?;
        let name = file.path.rsplit('/').next().unwrap_or_default();
        let stored = self.feeder.file(&format!("{}/{}", self.base, file.path), name, content);
        let entry = self.ended(stored)?;
        let bytes = entry.size;
        self.place(file.path.as_bytes(), false)?.0.files.insert(name.into(), entry);
        self.files.push(AttachedFile { bytes, ..file });
        Ok(bytes)
    }

    fn put_directory(&mut self, path: &[u8], stat: &Stat) -> io::Result<()> {
        // A file may have been put there first: the log does not wait for the walk.
        let (folder, name) = self.place(path, true)?;
        folder.folders.entry(name.to_owned()).or_default().stat = Some(Box::new(stat.clone()));
        Ok(())
    }

    fn is_own(&self, directory: &Stat) -> bool {
        let Setting { options, repository, .. } = self.setting;
        let local = [repository.cache_dir(), repository.state_dir()];
        let mut own = options.filter.own.iter().chain(&local).filter_map(|path| path.metadata().ok());
        own.any(|own| (own.dev(), own.ino()) == (directory.dev, directory.ino))
    }

    fn put_unchanged(&mut self, path: &[u8], stat: &Stat) -> io::Result<bool> {
        self.collect(false)?;
        let mark = Mark::of(path, stat);
        let Some(ids) = self.memory().recall(mark) else { return Ok(false) };
        let begun = self.feeder.begin_known(stat, &ids);
        let Some(slot) = self.ended(begun)? else { return Ok(false) };
        self.pending.insert(slot, Pending { path: path.to_owned(), mark: Some(mark) });
        Ok(true)
    }

    fn put_live(&mut self, path: &[u8], stat: &Stat, content: &mut dyn Fill) -> io::Result<u64> {
        self.collect(false)?;
        let is_trusted = is_settled(self.setting.context.clock.now(), stat) && !are_fixed(stat);
        let begun =
            self.feeder.begin(&format!("{}/{}", self.base, String::from_utf8_lossy(path)), stat, content);
        let (slot, bytes) = self.ended(begun)?;
        let mark = (is_trusted && bytes == stat.size && content.is_lasting()).then(|| Mark::of(path, stat));
        self.pending.insert(slot, Pending { path: path.to_owned(), mark });
        Ok(bytes)
    }

    fn list(&mut self, directory: AttachedFile) {
        self.files.push(directory);
    }

    fn has_log(&self, system: u64, name: &str) -> io::Result<bool> {
        is_stored(self.setting.repository, system, name).map_err(|error| io::Error::other(chain(&error)))
    }

    fn end_of_log(&self, system: u64, timeline: u32) -> io::Result<u64> {
        end_of(self.setting.repository, system, timeline)
            .map(|end| end.0)
            .map_err(|error| io::Error::other(chain(&error)))
    }

    fn objection_to_key(&self, key: &[u8]) -> io::Result<Option<Objection>> {
        objection_to_key(self.setting.repository, key, &self.setting.options.host)
            .map_err(|error| io::Error::other(chain(&error)))
    }

    fn warn(&mut self, text: &str) {
        self.setting.notes.warn(text);
    }

    fn lack(&mut self, text: &str) {
        self.setting.notes.fault(self.base.as_bytes(), text);
        self.omissions.push(text.to_owned());
    }

    fn is_interrupted(&self) -> bool {
        self.setting.context.interrupt.is_set()
    }
}
