//! The journal of a restore: lists finished files, so that an interrupted restore can be resumed.
//!
//! The journal consists of lines of text; an incomplete last line is ignored. A file counts as finished only
//! if its size and modification time still match, and only until the machine reboots: after a crash, a
//! recently written file may have lost its contents but kept its metadata.

use std::fs::{self, File, OpenOptions};
use std::io::{BufRead, BufReader, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use crate::base::hex;
use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::restore::error::RestoreError;
use crate::restore::options::{FileSample, RestoreOptions, RestoreSelection};
use crate::sys::error::SysError;
use crate::sys::spill_vec::SpillVec;
use crate::sys::{file, process};

/// First line of a journal.
const HEADER: &str = "lifeboat restore journal 1";
/// Largest journal that is read; a hundred million files fit.
const MAX_BYTES: u64 = 8 << 30;
/// Bytes buffered before a write.
const BUFFER_BYTES: usize = 32 << 10;

/// The hash that represents a path in the journal.
pub(crate) type PathHash = [u8; 16];

/// The hash of a path below the target.
pub(crate) fn path_hash(path: &[u8]) -> PathHash {
    let mut hash = [0; 16];
    hash.copy_from_slice(&blake3::hash(path).as_bytes()[..16]);
    hash
}

/// Path of this restore's journal. Each selection and overwrite rule gets its own journal, because the list
/// of pre-existing files only covers the files that were examined.
pub(crate) fn path_of(options: &RestoreOptions, repository_id: &str, snapshot: SnapshotId) -> PathBuf {
    directory(options).join(format!("{}-{snapshot}.journal", restore_key(options, repository_id)))
}

fn directory(options: &RestoreOptions) -> PathBuf {
    options.state_dir.join("restores")
}

/// The snapshot and journal path of each interrupted restore with these `options`, newest first.
pub fn find_interrupted(options: &RestoreOptions, repository_id: &str) -> Vec<(SnapshotId, PathBuf)> {
    if !fs::read_dir(&options.target).is_ok_and(|mut entries| entries.next().is_some()) {
        return Vec::new();
    }
    let key = restore_key(options, repository_id);
    let entries = fs::read_dir(directory(options)).into_iter().flatten().flatten();
    let read = |entry: fs::DirEntry| {
        let name = entry.file_name().into_string().ok()?;
        let snapshot = name.strip_prefix(&key)?.strip_prefix('-')?.strip_suffix(".journal")?;
        Some((entry.metadata().ok()?.modified().ok()?, SnapshotId::parse(snapshot)?, entry.path()))
    };
    let mut journals: Vec<_> = entries.filter_map(read).collect();
    journals.sort_by(|one, other| other.cmp(one));
    journals.into_iter().map(|(_, snapshot, path)| (snapshot, path)).collect()
}

/// Hashes everything that identifies a restore, except the snapshot.
pub(in crate::restore) fn restore_key(options: &RestoreOptions, repository_id: &str) -> String {
    use std::os::unix::ffi::OsStrExt as _;
    let absolute = std::path::absolute(&options.target).unwrap_or_else(|_| options.target.clone());
    let RestoreSelection { subpath, paths, include, exclude, sample } = &options.selection;
    let mut hasher = blake3::Hasher::new();
    let mut add = |part: &[u8]| {
        hasher.update(&(part.len() as u64).to_le_bytes()).update(part);
    };
    add(repository_id.as_bytes());
    add(absolute.as_os_str().as_bytes());
    add(subpath.as_deref().unwrap_or_default());
    add(&[options.overwrite as u8]);
    for list in [paths, &as_bytes(include), &as_bytes(exclude)] {
        add(&(list.len() as u64).to_le_bytes());
        list.iter().for_each(|part| add(part));
    }
    if let Some(FileSample { per_million, seed }) = sample {
        add(&[&per_million.to_le_bytes()[..], &seed.to_le_bytes()].concat());
    }
    hasher.finalize().to_hex()[..32].to_owned()
}

fn as_bytes(patterns: &[String]) -> Vec<Vec<u8>> {
    patterns.iter().map(|pattern| pattern.as_bytes().to_vec()).collect()
}

#[derive(Debug, Default)]
pub(crate) struct JournalState {
    /// Files finished since the last boot, with size and modification time. All tables are sorted.
    done: SpillVec<(PathHash, u64, Timestamp)>,
    /// Files finished before the last boot.
    done_earlier: SpillVec<PathHash>,
    /// Files that existed before the restore and are to be kept.
    kept: SpillVec<PathHash>,
    /// True if part of the restore ran before the last reboot.
    pub rebooted: bool,
    /// True if the restore created the target itself, or found it empty.
    pub made_target: bool,
    /// When the journal was last written to.
    pub modified_at: Timestamp,
    /// When the first run began, if the journal's file system records that.
    pub created_at: Option<Timestamp>,
}

impl JournalState {
    /// Reads the journal at `path`; `None` if there is none, or it is not a journal.
    pub(crate) fn read(path: &Path) -> Option<Self> {
        let metadata = fs::metadata(path).ok().filter(|found| found.is_file() && found.len() <= MAX_BYTES)?;
        let (text, modified_at) = (BufReader::new(File::open(path).ok()?), metadata.modified().ok()?.into());
        let created_at = metadata.created().ok().map(Timestamp::from);
        Some(Self { modified_at, created_at, ..Self::parse(text, process::boot_id().as_deref())? })
    }

    fn parse(mut text: impl BufRead, boot: Option<&str>) -> Option<Self> {
        let mut line = Vec::new();
        text.read_until(b'\n', &mut line).ok()?;
        if line.strip_suffix(b"\n") != Some(HEADER.as_bytes()) {
            return None;
        }
        let mut state = Self::default();
        let mut same_boot = false;
        loop {
            line.clear();
            text.read_until(b'\n', &mut line).ok()?;
            let Some(line) = line.strip_suffix(b"\n") else { break };
            let mut words = str::from_utf8(line).unwrap_or("").split(' ');
            match (words.next(), words.next()) {
                (Some("boot"), Some(id)) => {
                    same_boot = Some(id) == boot;
                    state.rebooted |= !same_boot;
                    // Each run lists the kept files afresh: the user may have deleted some between runs.
                    state.kept.truncate(0);
                }
                (Some("target"), _) => state.made_target = true,
                (Some("kept"), Some(hash)) => state.kept.extend(hex::decode::<16>(hash)),
                (Some("done"), Some(hash)) => {
                    let mut next_word = || words.next();
                    let entry = (|| {
                        let hash = hex::decode::<16>(hash)?;
                        let size = next_word()?.parse().ok()?;
                        let seconds = next_word()?.parse().ok()?;
                        let nanos = next_word()?.parse().ok()?;
                        Some((hash, size, Timestamp { seconds, nanos }))
                    })();
                    if same_boot {
                        state.done.extend(entry);
                    } else {
                        state.done_earlier.extend(entry.map(|(hash, ..)| hash));
                    }
                }
                _ => {}
            }
        }
        state.done.sort_unstable();
        state.done_earlier.sort_unstable();
        state.kept.sort_unstable();
        Some(state)
    }

    /// True if the file was finished and has not changed since.
    pub(crate) fn is_done(&self, path: &[u8], size: u64, mtime: Timestamp) -> bool {
        self.done.binary_search(&(path_hash(path), size, mtime)).is_ok()
    }

    /// True if the file was finished before the last reboot, which may have cost it some of its contents.
    pub(crate) fn was_done_earlier(&self, path: &[u8]) -> bool {
        self.done_earlier.binary_search(&path_hash(path)).is_ok()
    }

    /// True if the file existed before the restore.
    pub(crate) fn was_kept(&self, path: &[u8]) -> bool {
        self.kept.binary_search(&path_hash(path)).is_ok()
    }
}

/// A journal being written. If the state directory is full or read-only, as in a rescue system, the restore
/// continues without a journal and cannot be resumed.
#[derive(Debug)]
pub(crate) struct RestoreJournal {
    path: PathBuf,
    state: Mutex<Result<(File, Vec<u8>), SysError>>,
}

impl RestoreJournal {
    /// Opens the journal at `path`, starting afresh unless `resumed` is set. `kept` lists the pre-existing
    /// files to keep.
    pub(crate) fn open(
        path: &Path,
        resumed: bool,
        made_target: bool,
        kept: impl Iterator<Item = PathHash>,
    ) -> Self {
        let open = || {
            path.parent().map_or(Ok(()), file::create_private_dir)?;
            if !resumed {
                file::remove_if_present(path)?;
            }
            let mut options = OpenOptions::new();
            options.create(true).append(true).mode(0o600);
            options.open(path).map_err(|error| SysError::at("write", path, error))
        };
        // When resuming, terminate any incomplete last line. The reader skips blank and malformed lines.
        let mut lines = if resumed { b"\n".to_vec() } else { format!("{HEADER}\n").into_bytes() };
        let boot = process::boot_id().unwrap_or_else(|| "-".into());
        lines.extend_from_slice(format!("boot {boot}\n").as_bytes());
        if made_target {
            lines.extend_from_slice(b"target made\n");
        }
        for hash in kept {
            lines.extend_from_slice(format!("kept {}\n", hex::encode(&hash)).as_bytes());
        }
        let state = Mutex::new(open().map(|file| (file, lines)));
        let journal = Self { path: path.to_path_buf(), state };
        journal.flush();
        journal
    }

    /// Records a finished file; the record may be buffered until the next [`Self::flush`].
    pub(crate) fn record_done(&self, path: &[u8], size: u64, mtime: Timestamp) {
        let hash = hex::encode(&path_hash(path));
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let line = format!("done {hash} {size} {} {}\n", mtime.seconds, mtime.nanos);
        let Ok((_, lines)) = state.as_mut() else { return };
        lines.extend_from_slice(line.as_bytes());
        if lines.len() >= BUFFER_BYTES {
            self.write(&mut state);
        }
    }

    /// Writes buffered records.
    pub(crate) fn flush(&self) {
        self.write(&mut self.state.lock().unwrap_or_else(PoisonError::into_inner));
    }

    fn write(&self, state: &mut Result<(File, Vec<u8>), SysError>) {
        let Ok((file, lines)) = state else { return };
        let result = file.write_all(lines);
        lines.clear();
        if let Err(error) = result {
            *state = Err(SysError::at("write", &self.path, error));
        }
    }

    /// Removes the journal after a successful restore. Also reports any earlier failure to write it.
    pub(crate) fn remove(self) -> Result<(), RestoreError> {
        let removed = file::remove_if_present(&self.path);
        let state = self.state.into_inner().unwrap_or_else(PoisonError::into_inner);
        state.map(drop).and(removed).map_err(RestoreError::Journal)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_noted_is_found_again_and_a_cut_line_harms_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("restores/x.journal");
        let time = Timestamp { seconds: -5, nanos: 7 };
        let journal = RestoreJournal::open(&path, false, true, [path_hash(b"/a")].into_iter());
        journal.record_done(b"/a", 10, time);
        journal.flush();
        drop(journal);
        std::fs::OpenOptions::new().append(true).open(&path).unwrap().write_all(b"done 12").unwrap();
        let journal = RestoreJournal::open(&path, true, false, [path_hash(b"/kept")].into_iter());
        journal.record_done(b"/b", 11, time);
        journal.flush();
        let previous = JournalState::read(&path).unwrap();
        assert!(previous.is_done(b"/a", 10, time) && previous.is_done(b"/b", 11, time));
        assert!(!previous.is_done(b"/a", 11, time) && !previous.is_done(b"/c", 10, time));
        assert!(previous.was_kept(b"/kept") && !previous.was_kept(b"/a"));
        assert!(previous.made_target && !previous.rebooted);
        journal.remove().unwrap();
        assert!(JournalState::read(&path).is_none());
    }

    #[test]
    fn a_journal_that_cannot_be_kept_ends_no_restore_and_says_why() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("restores"), "no directory").unwrap();
        let journal = RestoreJournal::open(&dir.path().join("restores/x"), false, false, std::iter::empty());
        journal.record_done(b"/a", 10, Timestamp::default());
        journal.flush();
        assert!(matches!(journal.remove(), Err(RestoreError::Journal(_))));
    }

    #[test]
    fn after_a_new_start_of_the_machine_nothing_is_believed() {
        let text = format!("{HEADER}\nboot one\ndone {} 1 2 3\n", hex::encode(&path_hash(b"/a")));
        let time = Timestamp { seconds: 2, nanos: 3 };
        assert!(JournalState::parse(text.as_bytes(), Some("one")).unwrap().is_done(b"/a", 1, time));
        let after = JournalState::parse(text.as_bytes(), Some("two")).unwrap();
        assert!(after.rebooted && !after.is_done(b"/a", 1, time));
        assert!(JournalState::parse(text.as_bytes(), None).unwrap().rebooted);
        assert!(JournalState::parse(&b"something else\n"[..], None).is_none());
    }
}
