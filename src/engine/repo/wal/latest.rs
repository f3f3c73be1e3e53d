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
    pub timeline: &'a TimelinePath,
    /// Its last transaction in a segment after the fork. A transaction in the fork's segment may belong to both timelines.
    pub last_commit: Option<Timestamp>,
    /// True if it may be the one that is meant.
    pub is_candidate: bool,
}

/// The timeline that was written last, going by its commits and its `bases`. Ties go to the highest timeline.
pub fn newest<'a>(archive: &'a WalArchive, bases: &[BackupSpan]) -> Option<&'a TimelinePath> {
    archive.timelines.iter().max_by_key(|line| {
        let finish_times = bases.iter().filter(|base| line.can_start_from(base)).map(|base| base.finished);
        (finish_times.chain(archive.last_commit(line)).max(), line.timeline)
    })
}

/// The timelines to mention to a user who recovers `chosen`.
pub(crate) fn rivals<'a>(
    archive: &'a WalArchive,
    chosen: &TimelinePath,
    bases: &[BackupSpan],
) -> Vec<RivalTimeline<'a>> {
    let rival = |timeline: &'a TimelinePath| {
        let fork = chosen.fork_point(timeline)?.0 >> archive.size_bits;
        let commits = |path: &TimelinePath, from: u64| -> Vec<Timestamp> {
            let segments = archive
                .segments_on(path, from)
                .into_iter()
                .filter(|(_, stored, _)| archive.is_intact(stored));
            segments.filter_map(|(_, stored, _)| stored.last_commit()).collect()
        };
        let last_commit = commits(timeline, fork).into_iter().max();
        let is_only_on_chosen =
            |base: &&BackupSpan| chosen.can_start_from(base) && !timeline.can_start_from(base);
        let is_settled = bases.iter().filter(is_only_on_chosen).any(|base| Some(base.finished) > last_commit);
        if timeline.timeline > chosen.timeline {
            return Some(RivalTimeline {
                timeline,
                last_commit,
                is_candidate: last_commit.is_some() && !is_settled,
            });
        }
        let shared_commit = archive.segment(chosen, fork).and_then(|stored| stored.last_commit());
        let has_more = !commits(timeline, fork + 1).is_empty() || last_commit > shared_commit;
        let has_outlived = commits(chosen, fork + 1).first().is_some_and(|first| last_commit > Some(*first));
        (has_more && !is_settled).then_some(RivalTimeline {
            timeline,
            last_commit,
            is_candidate: has_outlived,
        })
    };
    archive.timelines.iter().filter(|line| *line != chosen).filter_map(rival).collect()
}

impl RivalTimeline<'_> {
    /// Why `latest` is ambiguous.
    pub(crate) fn ambiguity_message(&self, archive: &WalArchive, chosen: &TimelinePath) -> String {
        let until = |last: Option<Timestamp>| {
            last.map(|last| format!(" (until {})", format_exact(last))).unwrap_or_default()
        };
        let (chosen_id, rival_id) = (chosen.timeline, self.timeline.timeline);
        format!(
            "timeline {chosen_id}{} and timeline {rival_id}{} each have transactions that the other lacks, as when a \
             primary comes back after a failover; choose with `--timeline {chosen_id}` or `--timeline {rival_id}`",
            until(archive.last_commit(chosen)),
            until(self.last_commit)
        )
    }

    /// A note that a recovery of `chosen` omits this timeline.
    pub(crate) fn omission_note(&self, chosen: &TimelinePath) -> String {
        let (chosen_id, rival_id) = (chosen.timeline, self.timeline.timeline);
        let until = self
            .last_commit
            .map(|last| format!(", with transactions until {}", format_exact(last)))
            .unwrap_or_default();
        format!(
            "recovery follows timeline {chosen_id}; the WAL also has timeline {rival_id}{until}: use `--timeline {rival_id}` for it"
        )
    }
}
