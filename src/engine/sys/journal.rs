//! Logs a run's intentions and results, to allow resuming after a crash and to prove what happened.
//!
//! Each line is one JSON object: a sequence number, the previous line's hash, the time, a body, and a hash of
//! all those fields. `append` returns once the line is durable. An incomplete last line after a crash was
//! never acknowledged, and is removed when the journal is reopened. Any other inconsistency is tampering or
//! damage, and is reported with its line number. Anyone who can write the file could recompute the hashes or
//! truncate it, so run records are signed as well (`repo::objects::evidence`).
//!
//! Bodies are opaque to this module. Plans and runbooks share it, but not the logic above it: they differ in
//! how they retry, what they do about surviving processes, and how they store evidence.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{Read as _, Seek as _, SeekFrom, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::base::error_kind::ErrorKind;
use crate::base::hex;
use crate::base::limits::{JOURNAL_LINE_MAX_BYTES, JOURNAL_MAX_BYTES};
use crate::base::time::Timestamp;
use crate::sys::error::{SysError, show_path};
use crate::sys::file::sync_dir;

const HASH_BYTES: usize = 32;
/// The text before a line's own hash, which is its last field.
const HASH_FIELD: &str = ",\"hash\":\"";
/// Bytes from the beginning of the last field to the end of the line, without the line feed.
const HASH_FIELD_BYTES: usize = HASH_FIELD.len() + 2 * HASH_BYTES + 2;

type LineHash = [u8; HASH_BYTES];

/// A journal open for writing, locked against other processes.
#[derive(Debug)]
pub struct Journal {
    file: File,
    path: PathBuf,
    /// Length of the durable part, in bytes.
    durable_len: u64,
    next_sequence: u64,
    last_hash: LineHash,
    /// True if nothing more can be written.
    is_broken: bool,
}

impl Drop for Journal {
    /// Unlocks explicitly, for the same reason as [`FileLock`](crate::sys::lock::FileLock).
    fn drop(&mut self) {
        let _ = self.file.unlock();
    }
}

#[derive(Clone, Debug)]
pub struct JournalRecord {
    /// Zero-based sequence number.
    pub sequence: u64,
    pub time: Timestamp,
    pub body: Box<RawValue>,
}

impl JournalRecord {
    pub fn parse<T: DeserializeOwned>(&self) -> Result<T, serde_json::Error> {
        serde_json::from_str(self.body.get())
    }
}

/// A journal that was read and verified.
#[derive(Clone, Debug)]
pub struct JournalContents {
    pub records: Vec<JournalRecord>,
    /// The last line's hash, which covers the whole journal; the chain's initial hash if it is empty.
    pub head: [u8; HASH_BYTES],
    /// Length of an incomplete last line, which was never acknowledged.
    pub incomplete_bytes: u64,
    /// Length of the complete lines, in bytes.
    complete_len: u64,
}

#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    #[error("the journal {} is being written by another process", display_path(path))]
    Busy { path: PathBuf },
    /// A line was changed.
    #[error("the journal {location} was altered or damaged: line {line} {problem}")]
    Altered {
        location: String,
        /// The line, counted from 1.
        line: u64,
        problem: &'static str,
    },
    /// The body cannot be serialised, or is too long.
    #[error("cannot append to the journal {}: {why}", display_path(path))]
    Body { path: PathBuf, why: String },
    #[error(transparent)]
    Sys(SysError),
}

impl JournalError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            JournalError::Busy { .. } => ErrorKind::Busy,
            JournalError::Altered { .. } => ErrorKind::Damage,
            JournalError::Body { .. } => ErrorKind::Failed,
            JournalError::Sys(error) => error.kind(),
        }
    }
}

#[derive(Serialize)]
struct UnhashedLine<'a, T> {
    seq: u64,
    prev: &'a str,
    time: Timestamp,
    body: &'a T,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct JournalLine<'a> {
    seq: u64,
    prev: &'a str,
    time: Timestamp,
    #[serde(borrow)]
    body: &'a RawValue,
}

impl Journal {
    /// Creates a new journal (mode 0600); there must be no file at `path`. Durable when it returns.
    pub fn create(path: &Path) -> Result<Self, JournalError> {
        let file = OpenOptions::new().read(true).append(true).create_new(true).mode(0o600).open(path);
        let file = file.map_err(|error| sys_error("create the journal", path, error))?;
        lock(&file, path)?;
        let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
        sync_dir(parent.unwrap_or(Path::new("."))).map_err(JournalError::Sys)?;
        Ok(Self {
            file,
            path: path.to_owned(),
            durable_len: 0,
            next_sequence: 0,
            last_hash: initial_hash(),
            is_broken: false,
        })
    }

    /// Opens a journal for appending: verifies it, and removes an incomplete last line.
    pub fn open(path: &Path) -> Result<(Self, JournalContents), JournalError> {
        let file = OpenOptions::new().read(true).append(true).open(path);
        let mut file = file.map_err(|error| sys_error("open the journal", path, error))?;
        lock(&file, path)?;
        let contents = verify(&read_all(&mut file, path)?, &display_path(path))?;
        if contents.incomplete_bytes > 0 {
            let truncated = file.set_len(contents.complete_len).and_then(|()| file.sync_all());
            truncated.map_err(|error| sys_error("repair the journal", path, error))?;
        }
        let journal = Self {
            file,
            path: path.to_owned(),
            durable_len: contents.complete_len,
            next_sequence: contents.records.len() as u64,
            last_hash: contents.head,
            is_broken: false,
        };
        Ok((journal, contents))
    }

    /// Adds a line, and returns its number once it is durable. After an error, nothing was added; if that
    /// cannot be guaranteed, later calls fail too.
    pub fn append<T: Serialize>(&mut self, time: Timestamp, body: &T) -> Result<u64, JournalError> {
        let body_error = |why: String| JournalError::Body { path: self.path.clone(), why };
        if self.is_broken {
            return Err(body_error("an earlier line could not be written completely".into()));
        }
        let prev = hex::encode(&self.last_hash);
        let unhashed = UnhashedLine { seq: self.next_sequence, prev: &prev, time, body };
        let mut line = serde_json::to_vec(&unhashed).map_err(|error| body_error(error.to_string()))?;
        // Remove the closing brace, which is added back after the hash.
        line.pop();
        let hash = *blake3::hash(&line).as_bytes();
        line.extend_from_slice(format!("{HASH_FIELD}{}\"}}\n", hex::encode(&hash)).as_bytes());
        if line.len() > JOURNAL_LINE_MAX_BYTES || self.durable_len + line.len() as u64 > JOURNAL_MAX_BYTES {
            return Err(body_error(format!("a line of {} bytes is too long", line.len())));
        }
        if let Err(error) = self.file.write_all(&line).and_then(|()| self.file.sync_data()) {
            let rolled_back = self.file.set_len(self.durable_len).and_then(|()| self.file.sync_data());
            self.is_broken = rolled_back.is_err();
            return Err(sys_error("write the journal", &self.path, error));
        }
        self.durable_len += line.len() as u64;
        self.last_hash = hash;
        self.next_sequence += 1;
        Ok(self.next_sequence - 1)
    }

    /// The last line's hash, which covers the whole journal.
    pub fn head(&self) -> [u8; HASH_BYTES] {
        self.last_hash
    }
}

/// Reads and verifies a journal that may be growing at the same time.
pub fn read(path: &Path) -> Result<JournalContents, JournalError> {
    let mut file = File::open(path).map_err(|error| sys_error("open the journal", path, error))?;
    verify(&read_all(&mut file, path)?, &display_path(path))
}

/// Verifies a journal's bytes; `location` names it in errors.
pub fn verify(bytes: &[u8], location: &str) -> Result<JournalContents, JournalError> {
    let mut contents =
        JournalContents { records: Vec::new(), head: initial_hash(), incomplete_bytes: 0, complete_len: 0 };
    for line in bytes.split_inclusive(|byte| *byte == b'\n') {
        let sequence = contents.records.len() as u64;
        let altered =
            |what| JournalError::Altered { location: location.to_owned(), line: sequence + 1, problem: what };
        let Some(text) = line.strip_suffix(b"\n") else {
            contents.incomplete_bytes = line.len() as u64;
            break;
        };
        if text.len() > JOURNAL_LINE_MAX_BYTES {
            return Err(altered("is too long"));
        }
        let (record, hash) = parse(text, &contents.head, sequence).map_err(altered)?;
        contents.records.push(record);
        contents.head = hash;
        contents.complete_len += line.len() as u64;
    }
    Ok(contents)
}

fn parse(
    text: &[u8],
    previous_hash: &LineHash,
    sequence: u64,
) -> Result<(JournalRecord, LineHash), &'static str> {
    let split = text.len().checked_sub(HASH_FIELD_BYTES).ok_or("is too short")?;
    let (hashed, field) = text.split_at(split);
    let recorded_hash = field.strip_prefix(HASH_FIELD.as_bytes()).and_then(|rest| rest.strip_suffix(b"\"}"));
    let recorded_hash =
        recorded_hash.and_then(|digits| std::str::from_utf8(digits).ok()).and_then(hex::decode::<HASH_BYTES>);
    let hash = *blake3::hash(hashed).as_bytes();
    match recorded_hash {
        Some(recorded) if recorded == hash => {}
        Some(_) => return Err("does not match its hash"),
        None => return Err("does not end in a hash"),
    }
    let mut object = hashed.to_vec();
    object.push(b'}');
    let line: JournalLine<'_> =
        serde_json::from_slice(&object).map_err(|_| "is not a valid journal record")?;
    if line.seq != sequence {
        return Err("has the wrong sequence number: lines were dropped, added or moved");
    }
    if hex::decode::<HASH_BYTES>(line.prev).as_ref() != Some(previous_hash) {
        return Err("does not match the hash of the previous line");
    }
    Ok((JournalRecord { sequence: line.seq, time: line.time, body: line.body.to_owned() }, hash))
}

/// The hash before the first line.
fn initial_hash() -> LineHash {
    *blake3::hash(b"lifeboat journal 1").as_bytes()
}

fn lock(file: &File, path: &Path) -> Result<(), JournalError> {
    match file.try_lock() {
        Ok(()) => Ok(()),
        Err(TryLockError::WouldBlock) => Err(JournalError::Busy { path: path.to_owned() }),
        Err(TryLockError::Error(error)) => Err(sys_error("lock the journal", path, error)),
    }
}

fn read_all(file: &mut File, path: &Path) -> Result<Vec<u8>, JournalError> {
    let failed = |error| sys_error("read the journal", path, error);
    let mut bytes = Vec::new();
    file.seek(SeekFrom::Start(0)).map_err(failed)?;
    file.take(JOURNAL_MAX_BYTES + 1).read_to_end(&mut bytes).map_err(failed)?;
    if bytes.len() as u64 > JOURNAL_MAX_BYTES {
        Err(JournalError::Altered {
            location: display_path(path),
            line: 1,
            problem: "and the rest were not read, because the file is too large",
        })
    } else {
        Ok(bytes)
    }
}

fn display_path(path: &Path) -> String {
    show_path(path.as_os_str().as_encoded_bytes())
}

fn sys_error(op: &'static str, path: &Path, error: std::io::Error) -> JournalError {
    JournalError::Sys(SysError::at(op, path, error))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const NOW: Timestamp = Timestamp { seconds: 1_700_000_000, nanos: 5 };

    fn written(lines: u64) -> (tempfile::TempDir, PathBuf) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("run.journal");
        let mut journal = Journal::create(&path).unwrap();
        for line in 0..lines {
            assert_eq!(journal.append(NOW, &format!("step {line}\n")).unwrap(), line);
        }
        (dir, path)
    }

    #[test]
    fn what_was_appended_is_read_back_and_gone_on_with() {
        let (_dir, path) = written(3);
        let (mut journal, contents) = Journal::open(&path).unwrap();
        assert_eq!(contents.records.len(), 3);
        assert_eq!(contents.records[2].parse::<String>().unwrap(), "step 2\n");
        assert_eq!(contents.records[2].time, NOW);
        journal.append(NOW, &("more", 7)).unwrap();
        let contents = read(&path).unwrap();
        assert_eq!((contents.records.len(), contents.head), (4, journal.head()));
    }

    #[test]
    fn a_line_cut_anywhere_is_removed_and_the_others_stay() {
        let (_dir, path) = written(3);
        let whole = fs::read(&path).unwrap();
        let before = whole[..whole.len() - 1].iter().rposition(|byte| *byte == b'\n').unwrap() + 1;
        for length in before..whole.len() {
            fs::write(&path, &whole[..length]).unwrap();
            let (mut journal, contents) = Journal::open(&path).unwrap();
            assert_eq!(contents.records.len(), 2, "cut at {length}");
            journal.append(NOW, &"again").unwrap();
            drop(journal);
            assert_eq!(read(&path).unwrap().records.len(), 3);
        }
    }

    #[test]
    fn every_changed_byte_and_every_dropped_or_moved_line_is_found() {
        let (_dir, path) = written(4);
        let whole = fs::read(&path).unwrap();
        for index in 0..whole.len() {
            let mut changed = whole.clone();
            changed[index] ^= 1;
            let found = verify(&changed, "j").map(|contents| contents.records.len());
            // A line feed that is gone at the very end makes a cut line; everything else is an error.
            assert!(matches!(found, Err(_) | Ok(0..4)), "byte {index}");
            assert!(found.is_err() || index == whole.len() - 1, "byte {index}");
        }
        let lines: Vec<&[u8]> = whole.split_inclusive(|byte| *byte == b'\n').collect();
        for order in [vec![0, 2, 3], vec![1, 2, 3], vec![0, 2, 1, 3], vec![0, 1, 1, 2, 3]] {
            let changed: Vec<u8> = order.iter().flat_map(|line| lines[*line].to_vec()).collect();
            let error = verify(&changed, "j").unwrap_err();
            assert!(error.to_string().starts_with("the journal j was altered or damaged: line "));
            assert_eq!(error.kind(), ErrorKind::Damage);
        }
    }

    #[test]
    fn two_writers_are_refused_and_readers_are_not() {
        let (_dir, path) = written(1);
        let (_journal, _) = Journal::open(&path).unwrap();
        let error = Journal::open(&path).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Busy);
        assert_eq!(read(&path).unwrap().records.len(), 1);
        assert!(Journal::create(&path).is_err());
    }

    #[test]
    fn a_line_that_is_too_long_is_refused_and_leaves_the_journal_as_it_was() {
        let (_dir, path) = written(1);
        let (mut journal, _) = Journal::open(&path).unwrap();
        let error = journal.append(NOW, &"x".repeat(JOURNAL_LINE_MAX_BYTES)).unwrap_err();
        assert!(error.to_string().contains("is too long"), "{error}");
        journal.append(NOW, &"short").unwrap();
        assert_eq!(read(&path).unwrap().records.len(), 2);
    }
}
