//! Which timeline `latest` means.
//!
//! After a recovery, one timeline takes over from another, and the newer one is meant. After a failover the old primary
//! may come back, and then two servers write: nothing in the WAL shows which of them people use. A later base backup
//! does, because the job has chosen its server.

use crate::base::time::Timestamp;
use crate::repo::wal::archive::{TimelinePath, WalArchive};
use crate::repo::wal::base::BackupSpan;
use crate::repo::wal::target::format_exact;

/// Another timeline that `latest` does not follow.
#[derive(Clone, Debug)]
pub(crate) struct RivalTimeline<'a> {
    pub line: &'a TimelinePath,
    /// Its last transaction in a segment after the fork. A transaction in the fork's segment may belong to both timelines.
    pub last: Option<Timestamp>,
    /// True if it may be the one that is meant.
    pub is_candidate: bool,
}

/// The timeline that was written last, going by its commits and its `bases`. Ties go to the highest timeline.
pub fn newest<'a>(log: &'a WalArchive, bases: &[BackupSpan]) -> Option<&'a TimelinePath> {
    log.timelines.iter().max_by_key(|line| {
        let on_line = bases.iter().filter(|base| line.can_start_from(base)).map(|base| base.finished);
        (on_line.chain(log.last_commit(line)).max(), line.timeline)
    })
}

/// The timelines to mention to a user who recovers `chosen`.
pub(crate) fn rivals<'a>(
    log: &'a WalArchive,
    chosen: &TimelinePath,
    bases: &[BackupSpan],
) -> Vec<RivalTimeline<'a>> {
    let rival = |line: &'a TimelinePath| {
        let fork = chosen.fork(line)?.0 >> log.size_bits;
        let commits = |line: &TimelinePath, from: u64| -> Vec<Timestamp> {
            let along =
                log.segments_on(line, from).into_iter().filter(|(_, stored, _)| log.is_intact(stored));
            along.filter_map(|(_, stored, _)| stored.last_commit()).collect()
        };
        let last = commits(line, fork).into_iter().max();
        let is_own = |base: &&BackupSpan| chosen.can_start_from(base) && !line.can_start_from(base);
        let is_settled = bases.iter().filter(is_own).any(|base| Some(base.finished) > last);
        if line.timeline > chosen.timeline {
            return Some(RivalTimeline { line, last, is_candidate: last.is_some() && !is_settled });
        }
        let shared = log.segment(chosen, fork).and_then(|stored| stored.last_commit());
        let has_more = !commits(line, fork + 1).is_empty() || last > shared;
        let has_outlived = commits(chosen, fork + 1).first().is_some_and(|first| last > Some(*first));
        (has_more && !is_settled).then_some(RivalTimeline { line, last, is_candidate: has_outlived })
    };
    log.timelines.iter().filter(|line| *line != chosen).filter_map(rival).collect()
}

impl RivalTimeline<'_> {
    /// Why `latest` is ambiguous.
    pub(crate) fn ambiguity_message(&self, log: &WalArchive, chosen: &TimelinePath) -> String {
        let until = |last: Option<Timestamp>| {
            last.map(|last| format!(" (until {})", format_exact(last))).unwrap_or_default()
        };
        let (own, other) = (chosen.timeline, self.line.timeline);
        format!(
            "timeline {own}{} and timeline {other}{} each have transactions that the other lacks, as when a \
             primary comes back after a failover; choose with `--timeline {own}` or `--timeline {other}`",
            until(log.last_commit(chosen)),
            until(self.last)
        )
    }

    /// A note that a recovery of `chosen` omits this timeline.
    pub(crate) fn remark(&self, chosen: &TimelinePath) -> String {
        let (own, other) = (chosen.timeline, self.line.timeline);
        let until = self
            .last
            .map(|last| format!(", with transactions until {}", format_exact(last)))
            .unwrap_or_default();
        format!("recovery follows timeline {own}; the WAL also has timeline {other}{until}: use `--timeline {other}` for it")
    }
}
