//! Local storage of runs. Each run has a directory with its journal and an inbox for answers.
//!
//! The paths are `STATE/runs/<id>/journal` and `STATE/runs/<id>/inbox/`. The process that writes the journal
//! holds its lock, so two processes never execute the same run. Unless explicitly requested, a second run of
//! a runbook is refused until the first has ended.

use std::path::{Path, PathBuf};

use engine::base::hex;
use engine::base::time::Timestamp;
use engine::crypto::derive::random_bytes;
use engine::sys::error::SysResult;
use engine::sys::file::{atomic_write, create_private_dir, read_bounded, remove_if_present};
use engine::sys::journal::{self, Journal, JournalContents, JournalError};
use engine::sys::lock::{FileLock, FileLockError};

use crate::runbook::error::RunbookError;
use crate::runbook::record::{RunHeader, RunbookEntry, RunbookRecord};
use crate::runbook::state::RunState;
use crate::runbook::take_over::bound_steps;

const REPOSITORY_FILE: &str = "repository";
/// Exists from when a run's journal is fetched from another machine until the journal has recorded that.
const MOVED_FILE: &str = "moved";
/// Exists once this machine has seen that another has taken over the run.
const TAKEN_FILE: &str = "taken-over";
const UNPUBLISHED_FILE: &str = "unpublished";
/// Appended in the journal to the name of each runbook. Releases that know only schema 1 would execute it by other rules;
/// this way they do not find it, but can still show and answer the run.
const SCHEMA_2_SUFFIX: &str = "@2";
const ADDRESS_MAX_BYTES: u64 = 64 << 10;

/// The runs of one state directory.
#[derive(Clone, Debug)]
pub struct RunStore {
    dir: PathBuf,
}

/// A run as read from its journal.
#[derive(Clone, Debug)]
pub struct LoadedRun {
    pub entries: Vec<RunbookEntry>,
    pub state: RunState,
    /// The hash of the journal's last line.
    pub head_hash: [u8; 32],
}

impl RunStore {
    /// The runs below `state_dir`.
    pub fn of(state_dir: &Path) -> Self {
        Self { dir: state_dir.join("runs") }
    }

    pub fn root(&self) -> PathBuf {
        self.dir.clone()
    }

    fn serve_file(&self) -> PathBuf {
        self.dir.join("serve.url")
    }

    /// The URL of the answer link server, if it is running.
    pub fn served_url(&self) -> Option<String> {
        let url = String::from_utf8(read_bounded(&self.serve_file(), ADDRESS_MAX_BYTES).ok()?).ok()?;
        Some(url.trim().to_owned()).filter(|url| !url.is_empty())
    }

    pub fn set_served_url(&self, url: Option<&str>) -> SysResult<()> {
        let file = self.serve_file();
        url.map_or_else(|| remove_if_present(&file), |url| atomic_write(&file, url.as_bytes()))
    }

    pub fn dir(&self, run: &str) -> PathBuf {
        self.dir.join(run)
    }

    pub fn journal_path(&self, run: &str) -> PathBuf {
        self.dir(run).join("journal")
    }

    /// The directory in which answers to a run arrive.
    pub fn inbox_dir(&self, run: &str) -> PathBuf {
        self.dir(run).join("inbox")
    }

    /// The repository last chosen for a run on this machine, if any was.
    pub fn repository(&self, run: &str) -> SysResult<Option<String>> {
        match read_bounded(&self.dir(run).join(REPOSITORY_FILE), ADDRESS_MAX_BYTES) {
            Err(error) if error.is_not_found() => Ok(None),
            read => Ok(Some(String::from_utf8_lossy(&read?).into_owned())),
        }
    }

    pub fn set_repository(&self, run: &str, location: &str) -> SysResult<()> {
        atomic_write(&self.dir(run).join(REPOSITORY_FILE), location.as_bytes())
    }

    pub fn ids(&self) -> Vec<String> {
        let entries = std::fs::read_dir(&self.dir).into_iter().flatten().flatten();
        let is_run = |name: &String| self.journal_path(name).exists();
        let mut runs: Vec<(Timestamp, String)> = entries
            .filter_map(|entry| entry.file_name().into_string().ok())
            .filter(is_run)
            .map(|run| (self.start_time(&run).unwrap_or_default(), run))
            .collect();
        runs.sort();
        runs.into_iter().map(|(_, run)| run).collect()
    }

    fn start_time(&self, run: &str) -> Option<Timestamp> {
        journal::read(&self.journal_path(run)).ok()?.records.first().map(|record| record.time)
    }

    /// Resolves `spec`, which is a run id, an id prefix or `latest`.
    pub fn find(&self, spec: &str) -> Result<String, RunbookError> {
        Self::find_among(&self.ids(), spec)
    }

    /// Resolves `spec` among `ids`, of which the last is the latest.
    pub(crate) fn find_among(ids: &[String], spec: &str) -> Result<String, RunbookError> {
        if let Some(exact) = ids.iter().find(|id| *id == spec) {
            return Ok(exact.clone());
        }
        let latest = || ids.last().filter(|_| spec == "latest");
        let matching: Vec<&String> =
            ids.iter().filter(|id| !spec.is_empty() && id.starts_with(spec)).collect();
        match (latest(), matching.as_slice()) {
            (Some(latest), _) => Ok(latest.clone()),
            (None, [one]) => Ok((*one).clone()),
            (None, []) => Err(RunbookError::NoRun { spec: spec.to_owned() }),
            (None, several) => Err(RunbookError::Ambiguous {
                spec: spec.to_owned(),
                runs: several.iter().map(|run| (*run).clone()).collect(),
            }),
        }
    }

    /// Reads a run, which may be active, and verifies its journal.
    pub fn read(&self, run: &str) -> Result<LoadedRun, RunbookError> {
        replay(run, &journal::read(&self.journal_path(run))?)
    }

    /// Whether a process is executing the run now.
    pub fn is_active(&self, run: &str) -> bool {
        matches!(Journal::open(&self.journal_path(run)), Err(JournalError::Busy { .. }))
    }

    /// Like `is_active`, for what a person has typed: true only for a whole id.
    pub fn is_executing(&self, spec: &str) -> bool {
        !spec.contains('/') && self.is_active(spec)
    }

    pub fn open_runs(&self, runbook: Option<&str>) -> Vec<String> {
        let is_open = |run: &String| {
            !self.is_taken_over(run)
                && self.read(run).is_ok_and(|read| {
                    runbook.is_none_or(|name| read.state.header.runbook == name) && read.state.end.is_none()
                })
        };
        self.ids().into_iter().filter(is_open).collect()
    }

    /// Whether this machine knows that another has taken over the run.
    pub fn is_taken_over(&self, run: &str) -> bool {
        self.dir(run).join(TAKEN_FILE).exists()
    }

    pub fn mark_taken_over(&self, run: &str) -> SysResult<()> {
        atomic_write(&self.dir(run).join(TAKEN_FILE), b"")
    }

    /// Whether the repository's copy of the journal has fallen behind, because the repository could not be written.
    pub fn is_unpublished(&self, run: &str) -> bool {
        self.dir(run).join(UNPUBLISHED_FILE).exists() && !self.is_taken_over(run)
    }

    pub fn set_unpublished(&self, run: &str, is_unpublished: bool) -> SysResult<()> {
        let file = self.dir(run).join(UNPUBLISHED_FILE);
        if is_unpublished { atomic_write(&file, b"") } else { engine::sys::file::remove_if_present(&file) }
    }

    /// Prevents others from starting runs of `runbook` on this machine while the lock is held.
    pub fn lock(&self, runbook: &str) -> Result<FileLock, RunbookError> {
        create_private_dir(&self.dir)?;
        FileLock::acquire(&self.dir.join(format!("{runbook}.lock"))).map_err(|error| match error {
            FileLockError::Busy { .. } => {
                RunbookError::Busy { message: format!("another process is starting a run of {runbook}") }
            }
            FileLockError::Sys(error) => RunbookError::Sys(error),
        })
    }

    /// Begins a run: creates its journal with the first record.
    pub fn begin(&self, header: RunHeader, time: Timestamp) -> Result<(Journal, RunState), RunbookError> {
        let dir = self.dir(&header.run);
        create_private_dir(&dir)?;
        create_private_dir(&self.inbox_dir(&header.run))?;
        let mut journal = Journal::create(&self.journal_path(&header.run))?;
        let state = RunState::begin(header.clone(), time);
        let texts = header.texts.into_iter().map(|(name, text)| (name + SCHEMA_2_SUFFIX, text)).collect();
        journal.append(time, &RunbookRecord::Began(Box::new(RunHeader { texts, ..header })))?;
        Ok((journal, state))
    }

    /// Resumes a run: steps that were running are now in doubt. If the run has come from another machine, the steps that are
    /// bound to that one are reopened, unless `should_redo` is false.
    pub fn resume(
        &self,
        run: &str,
        (operator, host): (&str, &str),
        should_redo: bool,
        time: Timestamp,
    ) -> Result<(Journal, RunState), RunbookError> {
        let opened = open_with_retries(&self.journal_path(run));
        let (mut journal, contents) = opened.map_err(|error| match error {
            JournalError::Busy { .. } => busy_error(run),
            error => RunbookError::Journal(error),
        })?;
        let mut state = replay(run, &contents)?.state;
        if let Some((end, _, _)) = &state.end {
            return Err(RunbookError::AlreadyEnded { run: run.to_owned(), outcome: end.as_str().to_owned() });
        }
        let moved_file = self.dir(run).join(MOVED_FILE);
        let bound = if moved_file.exists() { bound_steps(&state) } else { Vec::new() };
        let (reopens, keeps) = if should_redo { (bound, Vec::new()) } else { (Vec::new(), bound) };
        let record = RunbookRecord::Resumed { operator: operator.into(), host: host.into(), reopens, keeps };
        Self::append_record(&mut journal, &mut state, time, record)?;
        remove_if_present(&moved_file)?;
        remove_if_present(&self.dir(run).join(TAKEN_FILE))?;
        create_private_dir(&self.inbox_dir(run))?;
        Ok((journal, state))
    }

    /// Appends a run-level record before the run is resumed.
    pub fn append_record(
        journal: &mut Journal,
        state: &mut RunState,
        time: Timestamp,
        record: RunbookRecord,
    ) -> Result<(), RunbookError> {
        journal.append(time, &record)?;
        state.apply(&RunbookEntry { time, record });
        Ok(())
    }

    /// Makes `lines`, which another machine has written, the journal of `run`. Returns where a local journal was kept that
    /// has lines of its own.
    pub fn take_over(&self, run: &str, lines: &[u8]) -> Result<Option<PathBuf>, RunbookError> {
        journal::verify(lines, run)?;
        create_private_dir(&self.dir(run))?;
        let path = self.journal_path(run);
        // A process that still executes the run here must not write to a replaced file.
        let _lock = match open_with_retries(&path) {
            Err(JournalError::Busy { .. }) => return Err(busy_error(run)),
            opened => opened.ok(),
        };
        let local_journal = std::fs::read(&path).unwrap_or_default();
        let kept = (!lines.starts_with(&local_journal)).then(|| path.with_extension("diverged"));
        kept.iter().try_for_each(|kept| atomic_write(kept, &local_journal))?;
        atomic_write(&self.dir(run).join(MOVED_FILE), b"")?;
        atomic_write(&path, lines)?;
        Ok(kept)
    }

    /// Extends the journal of `run` to `lines`. A shorter local journal must be a prefix of `lines`.
    pub fn adopt(&self, run: &str, lines: &[u8]) -> Result<(), RunbookError> {
        create_private_dir(&self.dir(run))?;
        let path = self.journal_path(run);
        let local_journal = std::fs::read(&path).unwrap_or_default();
        if local_journal.len() >= lines.len() {
            return Ok(());
        }
        if !lines.starts_with(&local_journal) {
            let what = "the local journal and its copy in the repository have diverged".to_owned();
            return Err(RunbookError::InvalidJournal { run: run.to_owned(), what });
        }
        journal::verify(lines, run)?;
        Ok(engine::sys::file::atomic_write(&path, lines)?)
    }
}

fn busy_error(run: &str) -> RunbookError {
    let message = format!(
        "another process is executing run {run}; watch it with `lifeboat runbook status {run} --watch`"
    );
    RunbookError::Busy { message }
}

/// Opens a journal for writing, with retries: other processes lock it briefly to see if it is in use.
fn open_with_retries(path: &Path) -> Result<(Journal, JournalContents), JournalError> {
    const ATTEMPTS: u32 = 20;
    for _ in 1..ATTEMPTS {
        match Journal::open(path) {
            Err(JournalError::Busy { .. }) => std::thread::sleep(std::time::Duration::from_millis(25)),
            opened => return opened,
        }
    }
    Journal::open(path)
}

/// Reconstructs a run's state from a verified journal.
pub fn replay(run: &str, contents: &JournalContents) -> Result<LoadedRun, RunbookError> {
    let invalid = |what: String| RunbookError::InvalidJournal { run: run.to_owned(), what };
    let mut entries = Vec::with_capacity(contents.records.len());
    for line in &contents.records {
        let mut record: RunbookRecord =
            line.parse().map_err(|error| invalid(format!("line {}: {error}", line.sequence + 1)))?;
        if let RunbookRecord::Began(header) = &mut record {
            let texts = std::mem::take(&mut header.texts).into_iter();
            header.texts = texts.map(|(name, text)| (name.replace(SCHEMA_2_SUFFIX, ""), text)).collect();
        }
        entries.push(RunbookEntry { time: line.time, record });
    }
    let state = RunState::from_entries(&entries)
        .ok_or_else(|| invalid("its first record is not the start of a run".into()))?;
    // The run id is used in paths, so a journal from elsewhere must match the requested id.
    if state.header.run != run {
        return Err(invalid(format!("it is the journal of run {:?}", state.header.run)));
    }
    Ok(LoadedRun { entries, state, head_hash: contents.head })
}

/// A new run's id: the runbook name, the date, and a random suffix.
pub fn new_id(runbook: &str, now: Timestamp) -> String {
    let day = chrono::DateTime::from_timestamp(now.seconds, 0)
        .map(|time| time.format("%Y%m%d").to_string())
        .unwrap_or_default();
    format!("{runbook}-{day}-{}", hex::encode(&random_bytes::<3>()))
}
