//! Turns the target of a recovery into a base backup, a timeline, and the record at which to stop.
//!
//! The keys of the segments give the approximate position of a target; the few segments there are then read. A target that the
//! WAL does not clearly reach is refused.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::base::monitor::Interrupt;
use crate::base::time::Timestamp;
use crate::crypto::derive::random_bytes;
use crate::repo::wal::archive::{TimelinePath, WalArchive};
use crate::repo::wal::authors::WalReader;
use crate::repo::wal::base::{BackupSpan, BaseBackup, spans};
use crate::repo::wal::error::WalError;
use crate::repo::wal::latest;
use crate::repo::wal::name::{Lsn, WalObject, from_micros, to_micros};
use crate::repo::wal::records::{WalRecord, WalRecordKind, WalScanner};
use crate::repo::wal::stream::{self, ReplayRange};
use crate::repo::wal::target::{RecoveryTarget, format_exact};

/// Maximum number of restore points listed in a message.
const NAMED_MAX: usize = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WalCommit {
    /// 0 for a transaction that was prepared.
    pub xid: u32,
    pub time: Timestamp,
    pub position: Lsn,
}

/// Where a recovery stops.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StopPoint {
    pub range: ReplayRange,
    /// The beginning of the last record to replay; `None` to stop as soon as the base backup is consistent.
    pub record: Option<Lsn>,
    /// The last transaction that is replayed; `None` if the WAL has none after the base backup.
    pub last: Option<WalCommit>,
    pub segments: u64,
    /// Notes about other targets in the WAL that the user may have meant.
    pub remarks: Vec<String>,
    /// The latest time that the recovered server has seen.
    moment: Timestamp,
}

impl StopPoint {
    /// What the recovery reaches, in words that follow "to".
    pub fn describe(&self) -> String {
        let place = format!("{} on timeline {}", self.range.to, self.range.timeline);
        match self.last {
            Some(WalCommit { xid: 0, time, .. }) => {
                format!("the transaction of {} ({place})", format_exact(time))
            }
            Some(WalCommit { xid, time, .. }) => {
                format!("transaction {xid} of {} ({place})", format_exact(time))
            }
            None => format!("the state of the base backup, of {} ({place})", format_exact(self.moment)),
        }
    }
}

pub struct TargetSearch<'a, 'b> {
    pub log: &'a WalArchive,
    pub reader: &'a WalReader<'a>,
    /// The base backups to choose from, oldest first.
    pub bases: &'a [BaseBackup<'b>],
    /// Further base backups. Each shows that the WAL before its end has all transactions up to its time.
    pub other_bases: &'a [BackupSpan],
    pub interrupt: &'a Interrupt,
}

type TargetResult<'b> = Result<(BaseBackup<'b>, StopPoint), WalError>;

impl<'b> TargetSearch<'_, 'b> {
    /// Finds `target` on `timeline`, or else on the timeline that was in use then.
    pub fn find(&self, target: &RecoveryTarget, timeline: Option<u32>) -> TargetResult<'b> {
        let all = self.log.timelines.iter();
        let lines: Vec<&TimelinePath> =
            all.filter(|line| timeline.is_none_or(|own| own == line.timeline)).collect();
        let newest = if timeline.is_some() {
            lines.first().copied()
        } else {
            latest::newest(self.log, &spans(self.bases))
        };
        let Some(newest) = newest else {
            let all: Vec<String> = self.log.timelines.iter().map(|line| line.timeline.to_string()).collect();
            return Err(WalError::UnresolvedTarget(format!(
                "the WAL has no such timeline; it has {}",
                all.join(", ")
            )));
        };
        match target {
            RecoveryTarget::Latest if timeline.is_some() => self.latest(newest),
            RecoveryTarget::Latest => {
                let remarks = self.rival_remarks(newest)?;
                self.latest(newest).map(|(base, stop)| (base, StopPoint { remarks, ..stop }))
            }
            RecoveryTarget::Time(time) => self.at_time(&lines, *time),
            RecoveryTarget::Position(position) => {
                self.at_position(self.line_of(&lines, *position)?.unwrap_or(newest), *position)
            }
            RecoveryTarget::RestorePoint(name) => self.at_point(&lines, name),
            RecoveryTarget::Random => self.random(&lines),
        }
    }

    /// Names the timelines beside `chosen`; fails if one of them may be the latest.
    fn rival_remarks(&self, chosen: &TimelinePath) -> Result<Vec<String>, WalError> {
        let mut remarks = Vec::new();
        for mut rival in latest::rivals(self.log, chosen, &spans(self.bases)) {
            let fork = chosen.fork(rival.line).unwrap_or_default();
            let number = fork.0 >> self.log.size_bits;
            // The key of the fork's segment does not show whether its commits precede or follow the fork.
            if rival.is_candidate && self.log.last_commit_before(rival.line, number + 1) >= rival.last {
                rival.is_candidate = false;
                self.scan(rival.line, number..=number, |record| {
                    rival.is_candidate |=
                        record.end > fork && matches!(record.kind, WalRecordKind::Commit { .. });
                })?;
                rival.last = rival.last.filter(|_| rival.is_candidate);
            }
            if rival.is_candidate {
                return Err(WalError::UnresolvedTarget(rival.ambiguity_message(self.log, chosen)));
            }
            remarks.push(rival.remark(chosen));
        }
        Ok(remarks)
    }

    /// The newest base backup on `line` that `fits`.
    fn base(
        &self,
        line: &TimelinePath,
        fits: impl Fn(&BaseBackup<'b>) -> bool,
    ) -> Result<BaseBackup<'b>, WalError> {
        let mut on_line = self.bases.iter().filter(|base| line.can_start_from(base));
        let oldest = on_line.clone().next();
        let found = on_line.rfind(|base| fits(base));
        if let Some(base) = found.filter(|base| base.is_apart) {
            return Err(WalError::NoBase(format!(
                "another server wrote the WAL at the position of the base backup in snapshot {}, so that backup can \
                 only be restored as it is, without --at",
                base.snapshot.id.short()
            )));
        }
        found.copied().ok_or_else(|| {
            WalError::NoBase(match oldest {
                Some(base) => format!(
                    "the target is before the base backup in snapshot {}, whose earliest recovery point is {} ({})",
                    base.snapshot.id.short(),
                    format_exact(base.finished),
                    base.end
                ),
                None => format!(
                    "timeline {} forked before the base backup, or from another timeline; use an older \
                     snapshot, or another --timeline",
                    line.timeline
                ),
            })
        })
    }

    fn first_segment(&self, base: &BaseBackup<'_>) -> u64 {
        base.end.segment_before(self.log.size_bits)
    }

    fn latest(&self, line: &TimelinePath) -> TargetResult<'b> {
        let base = self.base(line, |_| true)?;
        self.ensure_end_not_lost(line, &base)?;
        match self.log.segments_on(line, self.first_segment(&base)).last() {
            Some((last, ..)) => self.at_position(line, Lsn((last + 1) << self.log.size_bits)),
            None => Ok((base, self.stop(line, &base, None, None))),
        }
    }

    /// Fails if the last segments of `line` are lost, and `base` does not have them itself.
    fn ensure_end_not_lost(&self, line: &TimelinePath, base: &BaseBackup<'b>) -> Result<(), WalError> {
        let lost = self.log.lost_end(line).filter(|last| *last > self.first_segment(base));
        lost.map_or(Ok(()), |last| {
            self.log.contiguous_segments(line, self.first_segment(base)..=last).map(drop)
        })
    }

    fn random(&self, lines: &[&TimelinePath]) -> TargetResult<'b> {
        let fitting = lines.iter().filter(|line| self.bases.iter().any(|base| line.can_start_from(base)));
        let line = fitting.max_by_key(|line| self.log.last_commit(line)).unwrap_or(&lines[0]);
        let base = self.base(line, |_| true)?;
        self.ensure_end_not_lost(line, &base)?;
        // A drill must not pass because its random target happens to be before a gap, or before damage.
        if let Some((last, ..)) = self.log.segments_on(line, self.first_segment(&base)).last() {
            let chain = self.log.contiguous_segments(line, self.first_segment(&base)..=*last)?;
            stream::read_in_order(self.reader, &chain, self.interrupt, |_, _| Ok(true))?;
        }

        let first = to_micros(base.finished);
        let length = self.log.last_commit(line).map_or(0, to_micros).saturating_sub(first);
        if length <= 0 {
            return self.latest(line);
        }
        let offset = u64::from_le_bytes(random_bytes()) % length as u64;
        self.at_time_on_timeline(line, from_micros(first + offset as i64))
    }

    /// The only timeline that has `position`, if any has.
    fn line_of<'l>(
        &self,
        lines: &[&'l TimelinePath],
        position: Lsn,
    ) -> Result<Option<&'l TimelinePath>, WalError> {
        let number = position.segment_before(self.log.size_bits);
        let having = lines.iter().filter(|line| self.log.segment(line, number).is_some());
        let writers: BTreeMap<u32, &TimelinePath> =
            having.map(|line| (line.timeline_at(position), *line)).collect();
        if writers.len() > 1 {
            let all: Vec<String> = writers.keys().map(u32::to_string).collect();
            let all = all.join(" and ");
            return Err(WalError::UnresolvedTarget(format!(
                "timelines {all} contain {position}: choose one with --timeline"
            )));
        }
        Ok(writers.into_values().next())
    }

    fn at_position(&self, line: &TimelinePath, position: Lsn) -> TargetResult<'b> {
        let base = self.base(line, |base| base.end <= position)?;
        let last = position.segment_before(self.log.size_bits);
        Ok((base, self.find_stop(line, &base, last, |record| Some(record.end > position))?.0))
    }

    /// After a recovery, several timelines have a state for one time. The one that was in use then has the
    /// latest transaction before it.
    fn at_time(&self, lines: &[&TimelinePath], time: Timestamp) -> TargetResult<'b> {
        let (mut found, mut failed) = (Vec::new(), Vec::new());
        for line in lines {
            match self.at_time_on_timeline(line, time) {
                Ok((base, stop)) => found.push((*line, base, stop)),
                Err(error) => failed.push((line.timeline, error)),
            }
        }
        let is_plain = |error: &WalError| matches!(error, WalError::TargetBeyondEnd(_) | WalError::NoBase(_));
        let Some((line, base, stop)) = found.into_iter().max_by_key(|(_, _, stop)| stop.moment) else {
            let worst = failed.into_iter().map(|(_, error)| error).max_by_key(|error| !is_plain(error));
            return Err(worst.unwrap_or_else(|| WalError::UnresolvedTarget("the WAL is empty".into())));
        };
        // An unreadable earlier timeline may cover the target time.
        let hides = |(timeline, error): &(u32, WalError)| *timeline < line.timeline && !is_plain(error);
        if let Some((_, error)) = failed.into_iter().find(hides) {
            return Err(error);
        }
        let is_later = |last: Timestamp| stop.moment < last && last <= time;
        let has_more = |other: &&&TimelinePath| {
            let is_apart = |number: u64, stored: &WalObject| self.log.segment(line, number) != Some(stored);
            let mut along = self.log.segments_on(other, 0).into_iter();
            along.any(|(number, one, _)| is_apart(number, one) && one.last_commit().is_some_and(is_later))
        };
        match lines.iter().find(has_more) {
            None => Ok((base, stop)),
            Some(other) => Err(WalError::UnresolvedTarget(format!(
                "timeline {0} has transactions before that time that timeline {1} lacks, and none after that \
                 time; choose `--timeline {0} --at latest`, or `--timeline {1}`",
                other.timeline, line.timeline
            ))),
        }
    }

    fn at_time_on_timeline(&self, line: &TimelinePath, time: Timestamp) -> TargetResult<'b> {
        let base = self.base(line, |base| base.finished <= time)?;
        let along = self.log.segments_on(line, self.first_segment(&base));
        let later =
            along.iter().find(|(_, stored, _)| stored.last_commit() > Some(time)).map(|(number, ..)| *number);
        let later_base = self
            .other_bases
            .iter()
            .find(|one| line.can_start_from(one) && !one.is_apart && one.finished >= time);
        let quiet = later_base
            .map(|one| one.end.segment_before(self.log.size_bits).max(along.last().map_or(0, |last| last.0)));
        let Some(last) = later.or(quiet) else {
            let last =
                self.log.last_commit(line).map(|last| format!("; its last transaction is at {}", format_exact(last)));
            return Err(WalError::TargetBeyondEnd(format!(
                "the WAL has no transaction after {}, so earlier ones may be missing too{}; `--at latest` replays all \
                 archived WAL. If the server is still running, archive a new transaction: `SELECT txid_current()`, and \
                 then `SELECT pg_switch_wal()`",
                format_exact(time),
                last.unwrap_or_default()
            )));
        };
        let is_past = |record: &WalRecord| match record.kind {
            WalRecordKind::Commit { time: own, .. } | WalRecordKind::Prepared { time: own } => {
                Some(own > time)
            }
            _ => None,
        };
        match self.find_stop(line, &base, last, is_past)? {
            (stop, None) if later.is_none() => Ok((base, stop)),
            (stop, Some(next)) if next >= base.end => Ok((base, stop)),
            _ => Err(WalError::NoBase(format!(
                "the base backup in snapshot {} contains a transaction later than {}, so a clock was changed; use an \
                 older snapshot",
                base.snapshot.id.short(),
                format_exact(time)
            ))),
        }
    }

    fn at_point(&self, lines: &[&TimelinePath], wanted: &str) -> TargetResult<'b> {
        let (mut points, mut others, mut seen) = (BTreeMap::new(), BTreeSet::new(), BTreeSet::new());
        for line in lines {
            let along = self.log.segments_on(line, 0).into_iter();
            for (number, stored, _) in
                along.filter(|(_, one, _)| one.summary.is_some_and(|it| it.has_restore_point))
            {
                let next = self.log.segment(line, number + 1);
                if !seen.insert((&stored.key, next.map(|next| &next.key))) {
                    continue;
                }
                self.scan(line, number..=number + u64::from(next.is_some()), |record| match record.kind {
                    WalRecordKind::RestorePoint { name, time } if name == wanted => {
                        points.insert((record.end, line.timeline_at(record.end)), (*line, time));
                    }
                    // A name in another encoding than UTF-8 cannot be typed.
                    WalRecordKind::RestorePoint { name, .. }
                        if name.contains(char::REPLACEMENT_CHARACTER) =>
                    {
                        others.insert(format!("{name:?} (`--at {}`)", record.end));
                    }
                    WalRecordKind::RestorePoint { name, .. } => drop(others.insert(format!("{name:?}"))),
                    _ => {}
                })?;
            }
        }
        let list = |all: Vec<String>| all.into_iter().rev().take(NAMED_MAX).collect::<Vec<_>>().join(", ");
        match points.into_iter().collect::<Vec<_>>()[..] {
            [((position, _), (line, _))] => self.at_position(line, position),
            [] => Err(WalError::UnresolvedTarget(format!(
                "the WAL has no restore point {wanted:?}; it has {}",
                if others.is_empty() { "none".into() } else { list(others.into_iter().collect()) }
            ))),
            ref several => {
                let places = several.iter().map(|((position, timeline), (_, time))| {
                    format!("`--at {position} --timeline {timeline}` ({})", format_exact(*time))
                });
                let places = list(places.collect());
                Err(WalError::UnresolvedTarget(format!(
                    "several restore points are named {wanted:?}: choose {places}"
                )))
            }
        }
    }

    /// Finds the stop before the first record that `is_past` the target, in the segments up to `last`. Also returns
    /// where that record begins. Times are not quite in WAL order, so a record of two-phase commit is not past the
    /// target if a commit that is wanted follows it.
    ///
    /// A record for which `is_past` returns `None` is replayed only if a wanted one follows it: `DROP DATABASE` and
    /// `setval` take effect before their commit, in records that have no time.
    fn find_stop(
        &self,
        line: &TimelinePath,
        base: &BaseBackup<'_>,
        last: u64,
        is_past: impl Fn(&WalRecord) -> Option<bool>,
    ) -> Result<(StopPoint, Option<Lsn>), WalError> {
        let first = self.first_segment(base);
        let chain = self.log.contiguous_segments(line, first..=last)?;
        // The last transaction is in the last segment, or in the last earlier segment with commits. That segment may
        // begin with the rest of a commit record, which its key does not show.
        let earlier = &chain[..chain.len().saturating_sub(1)];
        let busy = earlier.iter().rposition(|stored| stored.last_commit().is_some());
        let from = first + busy.unwrap_or(0).saturating_sub(1) as u64;
        let (mut kept, mut commit, mut moment, mut next) = (None, None, base.finished, None);
        let mut is_cut = false;
        self.scan(line, from..=last, |record| {
            let Some(is_past) = is_past(&record) else { return };
            let is_commit = matches!(record.kind, WalRecordKind::Commit { .. });
            if next.is_none() && matches!(record.kind, WalRecordKind::Prepared { .. }) && is_past {
                is_cut = true;
                return;
            }
            if next.is_some() || is_past {
                next.get_or_insert(record.start);
                return;
            }
            if let WalRecordKind::Commit { xid, time } = record.kind {
                (commit, moment) = (Some(WalCommit { xid, time, position: record.end }), moment.max(time));
            }
            is_cut &= !is_commit;
            if !is_cut {
                kept = Some(record);
            }
        })?;
        let kept = kept.filter(|record| record.end > base.end);
        Ok((StopPoint { moment, ..self.stop(line, base, kept, commit) }, next))
    }

    fn stop(
        &self,
        line: &TimelinePath,
        base: &BaseBackup<'_>,
        record: Option<WalRecord>,
        last: Option<WalCommit>,
    ) -> StopPoint {
        let to = record.as_ref().map_or(base.end, |record| record.end);
        let (system, timeline) = (self.log.system, line.timeline);
        let range = ReplayRange { system, timeline, from: base.end, to, makes_tablespaces: false };
        let segments = range.numbers(self.log.size_bits).count() as u64;
        let record = record.map(|record| record.start);
        StopPoint { range, record, last, segments, remarks: Vec::new(), moment: base.finished }
    }

    fn scan(
        &self,
        line: &TimelinePath,
        numbers: RangeInclusive<u64>,
        mut each: impl FnMut(WalRecord),
    ) -> Result<(), WalError> {
        let mut scanner = WalScanner::default();
        stream::read_in_order(
            self.reader,
            &self.log.contiguous_segments(line, numbers)?,
            self.interrupt,
            |_, segment| {
                scanner.scan(&segment, &mut each);
                Ok(true)
            },
        )
    }
}
