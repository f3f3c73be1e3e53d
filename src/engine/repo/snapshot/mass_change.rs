//! Finds the points in a job's history where snapshots start to be flagged for a mass change.

use std::time::Duration;

use crate::base::time::Timestamp;
use crate::repo::snapshot::Snapshot;

/// How long a mass change counts as recent, which gives a user time to review it.
const RECENT_PERIOD: Duration = Duration::from_secs(30 * 86_400);

/// The last snapshot before a loss, and the one that is flagged for it.
pub type MassChangeOnset<'s> = [&'s Snapshot; 2];

fn is_suspicious(snapshot: &Snapshot) -> bool {
    snapshot.statistics.suspicion.is_some()
}

/// Snapshots refer to each other by time, because copies have other ids.
fn last_until<'s>(snapshots: &[&'s Snapshot], time: Timestamp) -> Option<&'s Snapshot> {
    snapshots.iter().copied().rfind(|one| one.time <= time)
}

/// Where each mass change of one job begins. `snapshots` is sorted oldest first.
pub fn onsets<'s>(snapshots: &[&'s Snapshot]) -> Vec<MassChangeOnset<'s>> {
    let onset = |index: usize| match snapshots[index].statistics.lost_after {
        Some(time) => Some([last_until(&snapshots[..index], time)?, snapshots[index]]),
        None => (!is_suspicious(snapshots[index - 1])).then(|| [snapshots[index - 1], snapshots[index]]),
    };
    let mut all: Vec<_> =
        (1..snapshots.len()).filter(|at| is_suspicious(snapshots[*at])).filter_map(onset).collect();
    all.dedup_by_key(|[intact, _]| intact.id);
    all
}

/// The intact snapshots that the newest of `snapshots` marks for retention.
pub(crate) fn snapshots_to_retain<'s>(snapshots: &[&'s Snapshot]) -> Vec<&'s Snapshot> {
    let Some((newest, older)) = snapshots.split_last() else { return Vec::new() };
    let times = [newest.statistics.sound_until, newest.statistics.lost_after];
    times.into_iter().filter_map(|time| last_until(older, time?)).collect()
}

/// Whether nobody had acknowledged the loss in `flagged` when the newest of `snapshots` was made.
pub fn is_unacknowledged(snapshots: &[&Snapshot], flagged: &Snapshot) -> bool {
    snapshots
        .last()
        .and_then(|newest| newest.statistics.sound_until)
        .is_some_and(|until| until < flagged.time)
}

fn is_recent(snapshots: &[&Snapshot], flagged: &Snapshot, now: Timestamp) -> bool {
    flagged.finished.plus(RECENT_PERIOD) > now || is_unacknowledged(snapshots, flagged)
}

/// The changes that a user may still need to review: each onset, and the last snapshot before each alarm, which still
/// has most of the files after a slow attack.
pub(crate) fn recent<'s>(snapshots: &[&'s Snapshot], now: Timestamp) -> Vec<MassChangeOnset<'s>> {
    let before_alarms = snapshots.windows(2).filter(|pair| !is_suspicious(pair[0]) && is_suspicious(pair[1]));
    let all = onsets(snapshots).into_iter().chain(before_alarms.map(|pair| [pair[0], pair[1]]));
    all.filter(|[_, marked]| is_recent(snapshots, marked, now)).collect()
}

/// The last recent onset. Losses in backups that follow one another count as one.
pub fn last<'s>(snapshots: &[&'s Snapshot], now: Timestamp) -> Option<MassChangeOnset<'s>> {
    let all = onsets(snapshots);
    let [_, newest] = all.last().filter(|[_, marked]| is_recent(snapshots, marked, now))?;
    let [intact, _] = all.iter().rfind(|[intact, _]| !is_suspicious(intact)).or(all.first())?;
    Some([intact, newest])
}
