//! Selects the protected snapshots: all recent ones, plus the newest of each host.

use std::collections::HashSet;
use std::hash::Hash;
use std::time::Duration;

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::maintain::lock::LockError;
use crate::repo::read::IndexedRepository;
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::choose::host_of;
use crate::repo::validity::visible;

/// Snapshot metadata, taken from its record or from a listing.
#[derive(Clone, Copy, Debug)]
pub struct Candidate<'a> {
    pub host: &'a str,
    /// When the snapshot was made, if known.
    pub time: Option<Timestamp>,
}

/// Whether each of `candidates` is protected at `now`. A candidate without a time is treated as recent.
pub fn protected(candidates: &[Candidate<'_>], window: Duration, now: Timestamp) -> Vec<bool> {
    let begin = now.minus(window);
    let is_young = |candidate: &Candidate<'_>| candidate.time.is_none_or(|time| time >= begin);
    let mut chosen: Vec<bool> = candidates.iter().map(is_young).collect();
    for (at, host) in distinct(candidates.iter().map(|candidate| candidate.host)) {
        let of_host = (at..candidates.len()).filter(|at| candidates[*at].host == host);
        // On a tie, the last in the listing wins.
        if let Some(newest) = of_host.max_by_key(|at| candidates[*at].time) {
            chosen[newest] = true;
        }
    }
    chosen
}

/// A snapshot whose record cannot be read.
#[derive(Clone, Debug)]
pub struct Damaged {
    pub id: SnapshotId,
    pub host: String,
    pub what: String,
}

#[derive(Debug, Default)]
pub struct Protected {
    /// Readable snapshots, oldest first.
    pub snapshots: Vec<Snapshot>,
    /// Unreadable snapshots, whose age and required objects are unknown.
    pub damaged: Vec<Damaged>,
}

/// Reads the protected snapshots, with a key that can open them. Anyone with write access can store garbage
/// as a snapshot of any host, so a damaged record is reported and does not prevent the others from being
/// protected.
pub fn read(
    repository: &IndexedRepository,
    window: Duration,
    now: Timestamp,
) -> Result<Protected, LockError> {
    let repository = repository.repository();
    let (mut all, mut damaged) = (Vec::new(), Vec::new());
    for entry in visible::list(repository.client(), repository.keyring())? {
        match entry.snapshot {
            Ok(snapshot) => all.push(snapshot),
            Err(error) => damaged.push(Damaged { id: entry.id, host: entry.host, what: error.to_string() }),
        }
    }
    let of = |snapshot: &'_ Snapshot| (host_of(snapshot), snapshot.time);
    let known: Vec<(String, Timestamp)> = all.iter().map(of).collect();
    let candidates: Vec<Candidate<'_>> =
        known.iter().map(|(host, time)| Candidate { host, time: Some(*time) }).collect();
    let chosen = protected(&candidates, window, now);
    let snapshots = all.into_iter().zip(chosen).filter(|(_, chosen)| *chosen).map(|(snapshot, _)| snapshot);
    Ok(Protected { snapshots: snapshots.collect(), damaged })
}

fn distinct<T: Copy + Eq + Hash>(of: impl Iterator<Item = T>) -> Vec<(usize, T)> {
    let mut seen = HashSet::new();
    of.enumerate().filter(|(_, one)| seen.insert(*one)).collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{Candidate, protected};
    use crate::base::time::Timestamp;

    #[test]
    fn young_snapshots_and_the_newest_of_each_host_are_protected() {
        let at = |seconds| Some(Timestamp { seconds, nanos: 0 });
        let of = |host, time| Candidate { host, time };
        let all = [
            of("a", at(10)),
            of("a", at(95)),
            of("old", at(1)),
            of("old", at(5)),
            of("b", at(90)),
            of("b", at(89)),
            of("c", None),
        ];
        let window = Duration::from_secs(10);
        let chosen = protected(&all, window, Timestamp { seconds: 100, nanos: 0 });
        assert_eq!(chosen, [false, true, false, true, true, false, true]);
        assert!(protected(&[], window, Timestamp::default()).is_empty());
    }
}
