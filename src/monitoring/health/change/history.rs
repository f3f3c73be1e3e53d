//! A job's history of suspected data loss, kept between backups in one file in the state directory.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use engine::backup::prepare::FilesCachePair;
use engine::base::ids::SnapshotId;
use engine::base::time::Timestamp;
use engine::repo::snapshot::{Snapshot, Suspicion};
use engine::sys::error::SysResult;
use engine::sys::file::{read_json, write_json};
use engine::text::format;
use serde::{Deserialize, Serialize};

use crate::health::acknowledged::AcknowledgedProblems;
use crate::health::change::compare::BackupDiff;
use crate::health::change::{detect_file_loss, detect_opaque_loss, dumps};
use crate::health::record::TaskHistory;

const FILE_MAX_BYTES: u64 = 4 << 20;
/// Files that are encrypted a few at a time are added up over this time.
const WINDOW: Duration = Duration::from_secs(14 * 86_400);

/// A snapshot, and when it was finished.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct FinishedSnapshot {
    pub id: SnapshotId,
    pub time: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OpenLoss {
    pub text: String,
    pub sound: FinishedSnapshot,
    /// The first snapshot that was marked for it.
    pub marked: SnapshotId,
    /// The last snapshot before an earlier loss that is not acknowledged either.
    earlier: Option<FinishedSnapshot>,
}

/// The files that one backup found replaced by high-entropy data.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct EncryptedBatch {
    time: Timestamp,
    files: u64,
    /// The preceding snapshot or, once an alarm has been raised, the snapshot that the alarm named.
    sound: FinishedSnapshot,
    /// True if an alarm has counted them.
    is_told: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct LossHistory {
    /// The newest loss that nobody has acknowledged.
    pub open: Option<OpenLoss>,
    pub last: Option<FinishedSnapshot>,
    /// The size of each database's last complete dump.
    dumps: BTreeMap<String, u64>,
    noise: Vec<EncryptedBatch>,
}

impl LossHistory {
    pub fn load(state_dir: &Path, job: &str) -> Self {
        let mut history: Self = read_json(&path(state_dir, job), FILE_MAX_BYTES).unwrap_or_default();
        history.open.take_if(|open| AcknowledgedProblems::load(state_dir).contains(&open.text));
        history
    }

    pub fn save(&self, state_dir: &Path, job: &str) -> SysResult<()> {
        write_json(&path(state_dir, job), self)
    }

    /// Compares `snapshot` with the backup before it, and marks it. `task_history` has the job's earlier runs.
    pub fn evaluate(
        &mut self,
        snapshot: &mut Snapshot,
        caches: Option<FilesCachePair<'_>>,
        task_history: Option<&TaskHistory>,
    ) {
        let (time, dumps) = (snapshot.time, dumps::sizes(&snapshot.attachments));
        let (dump_loss, dump_bytes) = (
            dumps::describe_shrunk_dump(&self.dumps, &dumps).map(|text| (Suspicion::Shrunk, text)),
            dumps.values().sum::<u64>(),
        );
        self.dumps.extend(dumps);
        // Earlier releases kept no history, so fall back to the parent snapshot.
        let parent = caches.as_ref().and_then(|(old, _)| old.header.snapshot);
        let Some(last) = self
            .last
            .or_else(|| Some(FinishedSnapshot { id: parent?, time: task_history?.done.as_ref()?.ended }))
        else {
            return;
        };
        self.noise.retain(|one| one.time.plus(WINDOW) > time || one.is_told && self.open.is_some());
        let encrypted_count =
            |is_told: bool| self.noise.iter().filter(|one| one.is_told == is_told).map(|one| one.files).sum();
        let comparison = caches.map(|both| BackupDiff::of(snapshot, both));
        let classified_bytes = dump_bytes + comparison.as_ref().map_or(0, |it| it.classified_bytes);
        let (loss, encrypted_files) = comparison.map_or((None, 0), |it| {
            detect_file_loss(snapshot, it, (encrypted_count(false), encrypted_count(true)))
        });
        self.noise.extend((encrypted_files > 0).then_some(EncryptedBatch {
            time,
            files: encrypted_files,
            sound: last,
            is_told: false,
        }));
        let loss = loss
            .or(dump_loss)
            .or_else(|| detect_opaque_loss(task_history?, &snapshot.statistics, classified_bytes));
        if let Some((suspicion, text)) = loss {
            let last_good = self.last_before_encryption(time).filter(|_| encrypted_files > 0).unwrap_or(last);
            self.open_loss(&text, last_good, snapshot.id);
            (snapshot.statistics.suspicion, snapshot.statistics.lost_after) =
                (Some(suspicion), Some(last_good.time));
        } else {
            snapshot.statistics.lost_after =
                self.last_before_encryption(time).map(|last_good| last_good.time);
        }
        snapshot.statistics.sound_until = self.last_good_snapshot().map(|last_good| last_good.time);
    }

    /// The last snapshot before every unacknowledged suspected loss.
    fn last_good_snapshot(&self) -> Option<FinishedSnapshot> {
        let unreported = self.noise.iter().find(|one| !one.is_told).map(|one| one.sound);
        self.open.as_ref().map(|open| open.earlier.unwrap_or(open.sound)).or(unreported)
    }

    /// The last snapshot before the encryption that is ongoing at `now`.
    fn last_before_encryption(&self, now: Timestamp) -> Option<FinishedSnapshot> {
        let recent = || self.noise.iter().filter(|one| one.time.plus(WINDOW) > now);
        let open = self.open.as_ref().map(|open| open.sound);
        // An attack may accelerate, but a much smaller earlier batch, such as two files that a user encrypted last
        // week, is not its start.
        let unreported = recent().rev().filter(|one| !one.is_told);
        let first = unreported.reduce(|later, one| if one.files * 4 >= later.files { one } else { later });
        recent().find(|one| one.is_told && Some(one.sound) == open).or(first).map(|one| one.sound)
    }

    fn open_loss(&mut self, description: &str, last_good: FinishedSnapshot, current_id: SnapshotId) {
        let name =
            |one: FinishedSnapshot| format!("{}, taken {}", one.id.short(), format::timestamp(one.time));
        let last_good_text = format!("the last snapshot before it is {}", name(last_good));
        let (mut text, marked) = match self.open.as_ref().filter(|open| open.sound == last_good) {
            Some(open) => (
                format!("data loss continues; {last_good_text}; in {}, {description}", current_id.short()),
                open.marked,
            ),
            None => (format!("{description}; {last_good_text}"), current_id),
        };
        let earlier = self.last_good_snapshot().filter(|earlier| earlier.time < last_good.time);
        // Somebody may acknowledge an attack that has not ended.
        let before_encryption =
            self.noise.first().map(|one| one.sound).filter(|first| first.time < last_good.time);
        text.extend(
            earlier
                .or(before_encryption)
                .map(|one| format!("; other files were lost earlier, after {}", name(one))),
        );
        self.open = Some(OpenLoss { text, sound: last_good, marked, earlier });
        for batch in self.noise.iter_mut().filter(|one| !one.is_told) {
            (batch.is_told, batch.sound) =
                (true, if batch.sound.time < last_good.time { batch.sound } else { last_good });
        }
    }
}

fn path(state_dir: &Path, job: &str) -> PathBuf {
    state_dir.join("trails").join(format!("{}.json", &blake3::hash(job.as_bytes()).to_hex()[..32]))
}
