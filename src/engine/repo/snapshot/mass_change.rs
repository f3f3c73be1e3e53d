//! Where the history of a job turns to snapshots that are marked for a mass change.

use std::time::Duration;

use crate::base::time::Timestamp;
use crate::repo::snapshot::Snapshot;

/// Time for somebody to look at a mass change.
const RECENT: Duration = Duration::from_secs(30 * 86_400);

/// Each unmarked snapshot of one job with the marked one that follows it. `own` is sorted oldest first.
pub fn onsets<'a, 's>(own: &'a [&'s Snapshot]) -> impl DoubleEndedIterator<Item = &'a [&'s Snapshot]> {
    let is_marked = |one: &Snapshot| one.statistics.suspicion.is_some();
    own.windows(2).filter(move |pair| is_marked(pair[1]) && !is_marked(pair[0]))
}

/// The [`onsets`] that somebody may yet have to look at.
pub fn recent<'a, 's>(
    own: &'a [&'s Snapshot],
    now: Timestamp,
) -> impl DoubleEndedIterator<Item = &'a [&'s Snapshot]> {
    onsets(own).filter(move |pair| pair[1].finished.plus(RECENT) > now)
}
