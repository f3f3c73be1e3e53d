//! Where the history of a job turns to snapshots that are marked for a mass change.

use std::time::Duration;

use crate::base::time::Timestamp;
use crate::repo::snapshot::Snapshot;

/// Time for somebody to look at a mass change.
const RECENT: Duration = Duration::from_secs(30 * 86_400);

/// Each marked snapshot of one job that begins a mass change, after the last sound one. `own` is sorted oldest first.
pub fn onsets<'s>(own: &[&'s Snapshot]) -> Vec<[&'s Snapshot; 2]> {
    let is_marked = |one: &Snapshot| one.statistics.suspicion.is_some();
    let onset = |at: usize| match own[at].statistics.sound_until {
        Some(_) => Some([held(&own[..=at])?, own[at]]),
        None => (!is_marked(own[at - 1])).then(|| [own[at - 1], own[at]]),
    };
    let mut all: Vec<_> = (1..own.len()).filter(|at| is_marked(own[*at])).filter_map(onset).collect();
    all.dedup_by_key(|[sound, _]| sound.id);
    all
}

/// The sound snapshot that the newest of `own` asks to be kept. It is named by a time, because copies have other ids.
pub fn held<'s>(own: &[&'s Snapshot]) -> Option<&'s Snapshot> {
    let (newest, older) = own.split_last()?;
    let until = newest.statistics.sound_until?;
    older.iter().copied().rfind(|one| one.time <= until)
}

/// The [`onsets`] that somebody may yet have to look at.
pub fn recent<'s>(own: &[&'s Snapshot], now: Timestamp) -> Vec<[&'s Snapshot; 2]> {
    let (mut all, held) = (onsets(own), held(own).map(|one| one.id));
    all.retain(|[sound, marked]| marked.finished.plus(RECENT) > now || held == Some(sound.id));
    all
}
