//! The journal of a run: intents, outcomes, and the steps that an interrupted run left in doubt.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use engine::base::time::{Clock, Timestamp};
use engine::sys::error::SysError;
use engine::sys::file::sync_dir;
use engine::sys::journal::{Journal, JournalError, JournalRecord};
use serde::{Deserialize, Serialize};

use crate::plan::disks::ClaimedDisk;
use crate::plan::error::PlanError;
use crate::plan::predict::StepTiming;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "line", rename_all = "kebab-case")]
pub(crate) enum RunEvent {
    Begin {
        plan: String,
        run: String,
        tool: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        once: Option<String>,
    },
    /// A person confirmed that a disk may be overwritten.
    Confirmed {
        disk: String,
        /// Seconds spent waiting for the confirmation.
        waited_seconds: f64,
    },
    /// A disk was checked, and is about to be overwritten for the first time.
    Overwriting {
        /// The name by which actions refer to the disk.
        disk: String,
        #[serde(flatten)]
        begun: ClaimedDisk,
    },
    /// Packs were requested from cold storage, with the user's consent.
    WarmUp {
        packs: u64,
        /// The packs' total size in bytes, which determines the price.
        bytes: u64,
        speed: String,
    },
    /// The requested packs are now readable.
    Warm {
        /// Seconds spent waiting for the store.
        waited_seconds: f64,
    },
    Intent {
        step: String,
        /// The attempt number, counted from 1.
        attempt: u32,
        /// The generation of the live data before the attempt. Set only in the second intent of a step that replaces
        /// live data.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        generation: Option<String>,
    },
    Done {
        step: String,
        /// Whether the step was done now, earlier, or by hand.
        how: Completion,
        /// Execution time in seconds.
        seconds: f64,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        observation: Option<StepTiming>,
    },
    /// A step restored everything that it could, but some entries differ from the snapshot.
    Incomplete {
        step: String,
        entries: u64,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        why: Option<String>,
    },
    Failed {
        step: String,
        attempt: u32,
        /// Execution time in seconds.
        seconds: f64,
        why: String,
    },
    End {
        /// `done`, `partial` or `failed`.
        outcome: String,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Completion {
    Now,
    /// The step's check showed that it was already done.
    Already,
    /// The user declared the step done.
    Assumed,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct StepHistory {
    /// How the step was completed, and its duration in seconds.
    pub done: Option<(Completion, f64)>,
    /// Whether the step was started but has no recorded result.
    pub in_doubt: bool,
    pub attempts: u32,
    pub last_error: Option<String>,
    pub started_at: Option<Timestamp>,
    /// Seconds spent on failed attempts.
    pub failed_seconds: f64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct RunHistory {
    pub run: String,
    pub started_at: Timestamp,
    pub session_count: u32,
    /// Total duration of the sessions in seconds, including time spent waiting for the user.
    pub seconds: f64,
    pub waited_seconds: f64,
    /// The seconds spent waiting for cold storage.
    pub warm_up_seconds: f64,
    pub steps: BTreeMap<String, StepHistory>,
    /// The target disks that the run has started to overwrite, keyed by name.
    pub disks: BTreeMap<String, ClaimedDisk>,
    /// For each step that replaces live data, the generation of that data before the last attempt.
    pub generations: BTreeMap<String, String>,
    pub timings: Vec<StepTiming>,
    /// The steps that could not restore every entry exactly.
    pub incomplete: BTreeMap<String, Option<String>>,
    pub has_ended: bool,
    /// The last name given with `--once`.
    pub idempotency_key: Option<String>,
}

impl RunHistory {
    /// Replays the `records` of the journal at `path`, which must belong to `plan`.
    pub(crate) fn read(records: &[JournalRecord], plan: &str, path: &Path) -> Result<Self, PlanError> {
        let invalid = |why: String| PlanError::InvalidJournal { path: path.to_owned(), why };
        let mut history = RunHistory::default();
        let mut session: Option<(Timestamp, Timestamp)> = None;
        for record in records {
            let event: RunEvent = record.parse().map_err(|error| invalid(error.to_string()))?;
            if matches!(event, RunEvent::Begin { .. }) {
                history.seconds += session.take().map_or(0.0, |(begin, end)| seconds_between(begin, end));
            }
            let begin = session.map_or(record.time, |(begin, _)| begin);
            session = Some((begin, record.time));
            history.apply_event(event, record.time, plan).map_err(invalid)?;
        }
        history.seconds += session.map_or(0.0, |(begin, end)| seconds_between(begin, end));
        Ok(history)
    }

    fn apply_event(&mut self, event: RunEvent, time: Timestamp, plan_id: &str) -> Result<(), String> {
        match event {
            RunEvent::Begin { plan, run, once, .. } => {
                self.idempotency_key = once.or(self.idempotency_key.take());
                if plan != plan_id {
                    return Err(format!("it belongs to the plan {plan}"));
                }
                if self.session_count == 0 {
                    (self.run, self.started_at) = (run, time);
                }
                self.session_count += 1;
            }
            RunEvent::Confirmed { waited_seconds, .. } => self.waited_seconds += waited_seconds,
            RunEvent::WarmUp { .. } => {}
            RunEvent::Warm { waited_seconds } => self.warm_up_seconds += waited_seconds,
            RunEvent::Overwriting { disk, begun } => drop(self.disks.insert(disk, begun)),
            RunEvent::Intent { step, generation: Some(generation), .. } => {
                _ = self.generations.insert(step, generation)
            }
            RunEvent::Intent { step, attempt, generation: None } => {
                let step_history = self.steps.entry(step).or_default();
                (step_history.in_doubt, step_history.attempts, step_history.started_at) =
                    (true, attempt, Some(time));
                step_history.done = None;
            }
            RunEvent::Done { step, how, seconds, observation } => {
                let step_history = self.steps.entry(step).or_default();
                (step_history.in_doubt, step_history.done, step_history.last_error) =
                    (false, Some((how, seconds)), None);
                self.timings.extend(observation);
            }
            RunEvent::Failed { step, attempt, seconds, why } => {
                let step_history = self.steps.entry(step).or_default();
                (step_history.in_doubt, step_history.attempts, step_history.last_error) =
                    (false, attempt, Some(why));
                step_history.failed_seconds += seconds;
            }
            RunEvent::Incomplete { step, why, .. } => _ = self.incomplete.insert(step, why),
            RunEvent::End { .. } => self.has_ended = true,
        }
        Ok(())
    }
}

fn seconds_between(begin: Timestamp, end: Timestamp) -> f64 {
    let whole_seconds = end.seconds.saturating_sub(begin.seconds) as f64;
    (whole_seconds + (f64::from(end.nanos) - f64::from(begin.nanos)) / 1e9).max(0.0)
}

/// Opens or creates the journal at `path`, and returns the earlier sessions of `plan` in it.
pub(crate) fn open(path: &Path, plan: &str) -> Result<(Journal, Option<RunHistory>), PlanError> {
    if !path.exists() {
        return Ok((Journal::create(path).map_err(journal_error)?, None));
    }
    let (journal, contents) = Journal::open(path).map_err(journal_error)?;
    // A run interrupted before its first line was durable is treated as never started.
    if contents.records.is_empty() {
        return Ok((journal, None));
    }
    let history = RunHistory::read(&contents.records, plan, path)?;
    Ok((journal, Some(history)))
}

/// Appends `event`; it is durable when this returns.
pub(crate) fn append_event(
    journal: &Mutex<Journal>,
    clock: &dyn Clock,
    event: &RunEvent,
) -> Result<(), PlanError> {
    // The journal stays valid even if a thread panicked, because it removes incomplete lines itself.
    let mut journal = journal.lock().unwrap_or_else(PoisonError::into_inner);
    journal.append(clock.now(), event).map(drop).map_err(journal_error)
}

/// Archives the journal at `from` alongside the journals of past runs.
pub(crate) fn archive_journal(from: &Path, run: &str) -> Result<PathBuf, PlanError> {
    let directory = from.parent().unwrap_or(Path::new(".")).to_owned();
    let to = directory.join(format!("run-{run}.journal"));
    std::fs::rename(from, &to).map_err(|error| PlanError::JournalIo(SysError::at("archive", from, error)))?;
    sync_dir(&directory).map_err(PlanError::JournalIo)?;
    Ok(to)
}

fn journal_error(error: JournalError) -> PlanError {
    match error {
        JournalError::Sys(error) => PlanError::JournalIo(error),
        other => PlanError::Log(other),
    }
}

#[cfg(test)]
mod tests {
    use machine::action::DiskIdentity;

    use super::*;

    #[test]
    fn only_a_disk_that_was_found_fit_counts_as_begun() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("journal");
        let identity = DiskIdentity { path: Some("/dev/sdb".into()), ..DiskIdentity::default() };
        let begun = ClaimedDisk { identity, boot: Some("b1".into()) };
        let step = || "partition:disk0".to_owned();
        let lines = [
            RunEvent::Begin { plan: "p".into(), run: "r".into(), tool: "0".into(), once: None },
            RunEvent::Intent { step: step(), attempt: 1, generation: None },
            RunEvent::Failed { step: step(), attempt: 1, seconds: 0.0, why: "mounted at /x".into() },
            RunEvent::Done { step: step(), how: Completion::Assumed, seconds: 0.0, observation: None },
        ];
        let (mut journal, _) = open(&path, "p").unwrap();
        for line in &lines {
            journal.append(Timestamp::default(), line).unwrap();
        }
        drop(journal);
        let (mut journal, past) = open(&path, "p").unwrap();
        assert_eq!(past.unwrap().disks, BTreeMap::new(), "it was refused, or said to be done");
        let line = RunEvent::Overwriting { disk: "disk0".into(), begun: begun.clone() };
        journal.append(Timestamp::default(), &line).unwrap();
        drop(journal);
        let past = open(&path, "p").unwrap().1.unwrap();
        assert_eq!(past.disks, BTreeMap::from([("disk0".to_owned(), begun)]));
    }
}
