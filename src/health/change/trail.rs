//! What a job remembers of destroyed contents from one backup to the next: one file in the state directory.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::backup::prepare::Catalogues;
use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::health::acknowledged::Acknowledged;
use crate::health::change::{of_dumps, of_files};
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::attachment::{Attachment, KIND_DATABASE};
use crate::sys::error::SysResult;
use crate::sys::file::{read_json, write_json};
use crate::text::format;

const FILE_MAX_BYTES: u64 = 4 << 20;
/// Files that turn into noise a few at a time are added up over this time.
const WINDOW: Duration = Duration::from_secs(14 * 86_400);

/// A snapshot, and when it was finished.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Moment {
    pub id: SnapshotId,
    pub time: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OpenLoss {
    pub text: String,
    pub sound: Moment,
    /// The first snapshot that was marked for it.
    pub marked: SnapshotId,
}

/// A backup that found files turned into noise.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Noise {
    time: Timestamp,
    files: u64,
    sound: Moment,
    /// True if an alarm has counted them.
    is_told: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Trail {
    /// The loss that nobody has acknowledged.
    pub open: Option<OpenLoss>,
    pub last: Option<Moment>,
    /// The size of each database's last whole dump.
    dumps: BTreeMap<String, u64>,
    noise: Vec<Noise>,
}

impl Trail {
    pub fn load(state: &Path, job: &str) -> Self {
        let mut trail: Self = read_json(&path(state, job), FILE_MAX_BYTES).unwrap_or_default();
        trail.open.take_if(|open| Acknowledged::load(state).has(&open.text));
        trail
    }

    pub fn save(&self, state: &Path, job: &str) -> SysResult<()> {
        write_json(&path(state, job), self)
    }

    /// Compares `snapshot` with the backup before it, and marks it. `ended` is when that one ended, if it left no trail.
    pub fn judge(
        &mut self,
        snapshot: &mut Snapshot,
        catalogues: Option<Catalogues<'_>>,
        ended: Option<Timestamp>,
    ) {
        let (time, dumps) = (snapshot.time, dump_sizes(&snapshot.attachments));
        let of_dumps = of_dumps(&self.dumps, &dumps);
        self.dumps.extend(dumps);
        let parent = catalogues.as_ref().and_then(|(old, _)| old.description.snapshot);
        let Some(last) = self.last.or(parent.zip(ended).map(|(id, time)| Moment { id, time })) else {
            return;
        };
        self.noise.retain(|one| one.time.plus(WINDOW) > time || one.is_told && self.open.is_some());
        let sum =
            |is_told: bool| self.noise.iter().filter(|one| one.is_told == is_told).map(|one| one.files).sum();
        let (loss, files) =
            catalogues.map_or((None, 0), |both| of_files(snapshot, both, (sum(false), sum(true))));
        self.noise.extend((files > 0).then_some(Noise { time, files, sound: last, is_told: false }));
        let untold = || self.noise.iter().filter(|one| !one.is_told);
        let first = untold().next().map(|one| one.sound);
        if let Some((sign, text)) = loss.or(of_dumps) {
            // The few files that somebody has encrypted last week are not the start of tonight's attack.
            let is_part = |one: &&Noise| files > 0 && (one.files * 4 >= files || one.sound == last);
            let sound = untold().find(is_part).map_or(last, |one| one.sound);
            let (sound, marked) =
                self.open.as_ref().map_or((sound, snapshot.id), |open| (open.sound, open.marked));
            let (own, id, when) = (snapshot.id.short(), sound.id.short(), format::timestamp(sound.time));
            let text = match self.open {
                Some(_) => format!(
                    "a loss goes on; the last snapshot before it is {id}, of {when}; in {own}, {text}"
                ),
                None => format!("{text}; the last snapshot before it is {id}, of {when}"),
            };
            (self.open, snapshot.statistics.suspicion) = (Some(OpenLoss { text, sound, marked }), Some(sign));
            self.noise.iter_mut().for_each(|one| one.is_told = true);
        }
        snapshot.statistics.sound_until =
            self.open.as_ref().map(|open| open.sound).or(first).map(|sound| sound.time);
    }
}

fn dump_sizes(attachments: &[Attachment]) -> BTreeMap<String, u64> {
    // A base backup does not list its files.
    let is_dump = |one: &&Attachment| {
        one.kind == KIND_DATABASE
            && one.fault.is_none()
            && one.engine().is_some_and(|engine| !engine.is_base_backup())
    };
    let size = |dump: &Attachment| (dump.name.clone(), dump.files.iter().map(|file| file.bytes).sum());
    attachments.iter().filter(is_dump).map(size).collect()
}

fn path(state: &Path, job: &str) -> PathBuf {
    state.join("trails").join(format!("{}.json", &blake3::hash(job.as_bytes()).to_hex()[..32]))
}
