//! Turns the target of a recovery into a base backup, a timeline, and the record at which to stop.
//!
//! The keys of the segments say roughly where a target lies; the few segments there are then read. A target that the
//! WAL does not clearly reach is refused.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::base::monitor::Interrupt;
use crate::base::time::Timestamp;
use crate::crypto::derive::random_bytes;
use crate::repo::wal::authors::Reader;
use crate::repo::wal::base::{Base, Span, spans};
use crate::repo::wal::error::WalError;
use crate::repo::wal::latest;
use crate::repo::wal::log::{Line, Log};
use crate::repo::wal::name::{Lsn, Stored, of_micros, to_micros};
use crate::repo::wal::records::{Kind, Record, Scanner};
use crate::repo::wal::stream::{self, Stretch};
use crate::repo::wal::target::{Target, exact};

/// The most restore points that a message lists.
const NAMED_MAX: usize = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Commit {
    /// 0 for a transaction that was prepared.
    pub xid: u32,
    pub time: Timestamp,
    pub position: Lsn,
}

/// Where a recovery stops.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stop {
    pub stretch: Stretch,
    /// The beginning of the last record to replay; `None` to stop as soon as the base backup is consistent.
    pub record: Option<Lsn>,
    /// The last transaction that is replayed; `None` if the WAL has none after the base backup.
    pub last: Option<Commit>,
    pub segments: u64,
    /// What else the WAL has that the user may have meant.
    pub remarks: Vec<String>,
    /// The latest time that the recovered server has seen.
    moment: Timestamp,
}

impl Stop {
    /// What the recovery reaches, in words that follow "to".
    pub fn describe(&self) -> String {
        let place = format!("{} on timeline {}", self.stretch.to, self.stretch.timeline);
        match self.last {
            Some(Commit { xid: 0, time, .. }) => format!("the transaction of {} ({place})", exact(time)),
            Some(Commit { xid, time, .. }) => format!("transaction {xid} of {} ({place})", exact(time)),
            None => format!("the state of the base backup, of {} ({place})", exact(self.moment)),
        }
    }
}

pub struct Search<'a, 'b> {
    pub log: &'a Log,
    pub reader: &'a Reader<'a>,
    /// The base backups to choose from, oldest first.
    pub bases: &'a [Base<'b>],
    /// Further base backups. Each shows that the WAL before its end has all transactions up to its time.
    pub witnesses: &'a [Span],
    pub interrupt: &'a Interrupt,
}

type Found<'b> = Result<(Base<'b>, Stop), WalError>;

impl<'b> Search<'_, 'b> {
    /// Finds `target` on `timeline`, or else on the timeline that was in use then.
    pub fn find(&self, target: &Target, timeline: Option<u32>) -> Found<'b> {
        let all = self.log.lines.iter();
        let lines: Vec<&Line> = all.filter(|line| timeline.is_none_or(|own| own == line.timeline)).collect();
        let newest = if timeline.is_some() {
            lines.first().copied()
        } else {
            latest::newest(self.log, &spans(self.bases))
        };
        let Some(newest) = newest else {
            let all: Vec<String> = self.log.lines.iter().map(|line| line.timeline.to_string()).collect();
            return Err(WalError::Unclear(format!(
                "the WAL has no such timeline; it has {}",
                all.join(", ")
            )));
        };
        match target {
            Target::Latest if timeline.is_some() => self.latest(newest),
            Target::Latest => {
                let remarks = self.passed_over(newest)?;
                self.latest(newest).map(|(base, stop)| (base, Stop { remarks, ..stop }))
            }
            Target::Time(time) => self.at_time(&lines, *time),
            Target::Position(position) => {
                self.at_position(self.line_of(&lines, *position)?.unwrap_or(newest), *position)
            }
            Target::Point(name) => self.at_point(&lines, name),
            Target::Random => self.random(&lines),
        }
    }

    /// Names the timelines beside `chosen`; fails if one of them may be the latest.
    fn passed_over(&self, chosen: &Line) -> Result<Vec<String>, WalError> {
        let mut remarks = Vec::new();
        for mut rival in latest::rivals(self.log, chosen, &spans(self.bases)) {
            let fork = chosen.fork(rival.line).unwrap_or_default();
            let number = fork.0 >> self.log.size_bits;
            // The key of the segment with the fork does not tell on which side of it the commits lie.
            if rival.is_open && self.log.last_commit_before(rival.line, number + 1) >= rival.last {
                rival.is_open = false;
                self.scan(rival.line, number..=number, |record| {
                    rival.is_open |= record.end > fork && matches!(record.kind, Kind::Commit { .. });
                })?;
                rival.last = rival.last.filter(|_| rival.is_open);
            }
            if rival.is_open {
                return Err(WalError::Unclear(rival.question(self.log, chosen)));
            }
            remarks.push(rival.remark(chosen));
        }
        Ok(remarks)
    }

    /// The newest base backup on `line` that `fits`.
    fn base(&self, line: &Line, fits: impl Fn(&Base<'b>) -> bool) -> Result<Base<'b>, WalError> {
        let mut on_line = self.bases.iter().filter(|base| line.has(base));
        let oldest = on_line.clone().next();
        let found = on_line.rfind(|base| fits(base));
        if let Some(base) = found.filter(|base| base.is_apart) {
            return Err(WalError::NoBase(format!(
                "another server has written the WAL where the base backup in snapshot {} lies, so that can be \
                 restored only as it is, without --at",
                base.snapshot.id.short()
            )));
        }
        found.copied().ok_or_else(|| {
            WalError::NoBase(match oldest {
                Some(base) => format!(
                    "the target lies before the base backup in snapshot {}, which reaches back to {} ({})",
                    base.snapshot.id.short(),
                    exact(base.finished),
                    base.end
                ),
                None => format!(
                    "timeline {} was begun before the base backup, or after another; take an older \
                     snapshot, or another --timeline",
                    line.timeline
                ),
            })
        })
    }

    fn first_of(&self, base: &Base<'_>) -> u64 {
        base.end.segment_before(self.log.size_bits)
    }

    fn latest(&self, line: &Line) -> Found<'b> {
        let base = self.base(line, |_| true)?;
        self.expect_end(line, &base)?;
        match self.log.along(line, self.first_of(&base)).last() {
            Some((last, ..)) => self.at_position(line, Lsn((last + 1) << self.log.size_bits)),
            None => Ok((base, self.stop(line, &base, None, None))),
        }
    }

    /// Fails if the last segments of `line` are lost, and `base` does not have them itself.
    fn expect_end(&self, line: &Line, base: &Base<'b>) -> Result<(), WalError> {
        let lost = self.log.lost_end(line).filter(|last| *last > self.first_of(base));
        lost.map_or(Ok(()), |last| self.log.chain(line, self.first_of(base)..=last).map(drop))
    }

    fn random(&self, lines: &[&Line]) -> Found<'b> {
        let fitting = lines.iter().filter(|line| self.bases.iter().any(|base| line.has(base)));
        let line = fitting.max_by_key(|line| self.log.last_commit(line)).unwrap_or(&lines[0]);
        let base = self.base(line, |_| true)?;
        self.expect_end(line, &base)?;
        // A drill must not pass because its moment happens to lie before a gap, or before damage.
        if let Some((last, ..)) = self.log.along(line, self.first_of(&base)).last() {
            let chain = self.log.chain(line, self.first_of(&base)..=*last)?;
            stream::in_order(self.reader, &chain, self.interrupt, |_, _| Ok(true))?;
        }

        let first = to_micros(base.finished);
        let length = self.log.last_commit(line).map_or(0, to_micros).saturating_sub(first);
        if length <= 0 {
            return self.latest(line);
        }
        let offset = u64::from_le_bytes(random_bytes()) % length as u64;
        self.on_line(line, of_micros(first + offset as i64))
    }

    /// The only timeline that has `position`, if any has.
    fn line_of<'l>(&self, lines: &[&'l Line], position: Lsn) -> Result<Option<&'l Line>, WalError> {
        let number = position.segment_before(self.log.size_bits);
        let having = lines.iter().filter(|line| self.log.segment(line, number).is_some());
        let writers: BTreeMap<u32, &Line> = having.map(|line| (line.writer_of(position), *line)).collect();
        if writers.len() > 1 {
            let all: Vec<String> = writers.keys().map(u32::to_string).collect();
            let all = all.join(" and ");
            return Err(WalError::Unclear(format!(
                "timelines {all} have {position}: choose with --timeline"
            )));
        }
        Ok(writers.into_values().next())
    }

    fn at_position(&self, line: &Line, position: Lsn) -> Found<'b> {
        let base = self.base(line, |base| base.end <= position)?;
        let last = position.segment_before(self.log.size_bits);
        Ok((base, self.walk(line, &base, last, |record| Some(record.end > position))?.0))
    }

    /// After a recovery, several timelines have a state for one time. The one that was in use then has the
    /// latest transaction before it.
    fn at_time(&self, lines: &[&Line], time: Timestamp) -> Found<'b> {
        let (mut found, mut failed) = (Vec::new(), Vec::new());
        for line in lines {
            match self.on_line(line, time) {
                Ok((base, stop)) => found.push((*line, base, stop)),
                Err(error) => failed.push((line.timeline, error)),
            }
        }
        let is_plain = |error: &WalError| matches!(error, WalError::Beyond(_) | WalError::NoBase(_));
        let Some((line, base, stop)) = found.into_iter().max_by_key(|(_, _, stop)| stop.moment) else {
            let worst = failed.into_iter().map(|(_, error)| error).max_by_key(|error| !is_plain(error));
            return Err(worst.unwrap_or_else(|| WalError::Unclear("the WAL is empty".into())));
        };
        // An unreadable earlier timeline may cover the target time.
        let hides = |(timeline, error): &(u32, WalError)| *timeline < line.timeline && !is_plain(error);
        if let Some((_, error)) = failed.into_iter().find(hides) {
            return Err(error);
        }
        let is_later = |last: Timestamp| stop.moment < last && last <= time;
        let has_more = |other: &&&Line| {
            let is_apart = |number: u64, stored: &Stored| self.log.segment(line, number) != Some(stored);
            let mut along = self.log.along(other, 0).into_iter();
            along.any(|(number, one, _)| is_apart(number, one) && one.last_commit().is_some_and(is_later))
        };
        match lines.iter().find(has_more) {
            None => Ok((base, stop)),
            Some(other) => Err(WalError::Unclear(format!(
                "timeline {0} has transactions before that time, and none after it, that timeline {1} has \
                 not; choose `--timeline {0} --at latest`, or `--timeline {1}`",
                other.timeline, line.timeline
            ))),
        }
    }

    fn on_line(&self, line: &Line, time: Timestamp) -> Found<'b> {
        let base = self.base(line, |base| base.finished <= time)?;
        let along = self.log.along(line, self.first_of(&base));
        let later =
            along.iter().find(|(_, stored, _)| stored.last_commit() > Some(time)).map(|(number, ..)| *number);
        let witness =
            self.witnesses.iter().find(|one| line.has(one) && !one.is_apart && one.finished >= time);
        let quiet = witness
            .map(|one| one.end.segment_before(self.log.size_bits).max(along.last().map_or(0, |last| last.0)));
        let Some(last) = later.or(quiet) else {
            let last = self.log.last_commit(line).map(|last| format!("; its last one is of {}", exact(last)));
            return Err(WalError::Beyond(format!(
                "the WAL has no transaction after {}, so it may lack some before{}; `--at latest` takes all \
                 that it has. If the server still runs, give it one: `SELECT txid_current()`, and then `SELECT pg_switch_wal()`",
                exact(time),
                last.unwrap_or_default()
            )));
        };
        let is_past = |record: &Record| match record.kind {
            Kind::Commit { time: own, .. } | Kind::Prepared { time: own } => Some(own > time),
            _ => None,
        };
        match self.walk(line, &base, last, is_past)? {
            (stop, None) if later.is_none() => Ok((base, stop)),
            (stop, Some(next)) if next >= base.end => Ok((base, stop)),
            _ => Err(WalError::NoBase(format!(
                "the base backup in snapshot {} holds a transaction of after {}, so a clock was set; take an \
                 older snapshot",
                base.snapshot.id.short(),
                exact(time)
            ))),
        }
    }

    fn at_point(&self, lines: &[&Line], wanted: &str) -> Found<'b> {
        let (mut points, mut others, mut seen) = (BTreeMap::new(), BTreeSet::new(), BTreeSet::new());
        for line in lines {
            let along = self.log.along(line, 0).into_iter();
            for (number, stored, _) in along.filter(|(_, one, _)| one.summary.is_some_and(|it| it.has_point))
            {
                let next = self.log.segment(line, number + 1);
                if !seen.insert((&stored.key, next.map(|next| &next.key))) {
                    continue;
                }
                self.scan(line, number..=number + u64::from(next.is_some()), |record| match record.kind {
                    Kind::Point { name, time } if name == wanted => {
                        points.insert((record.end, line.writer_of(record.end)), (*line, time));
                    }
                    // A name in another encoding than UTF-8 cannot be typed.
                    Kind::Point { name, .. } if name.contains(char::REPLACEMENT_CHARACTER) => {
                        others.insert(format!("{name:?} (`--at {}`)", record.end));
                    }
                    Kind::Point { name, .. } => drop(others.insert(format!("{name:?}"))),
                    _ => {}
                })?;
            }
        }
        let list = |all: Vec<String>| all.into_iter().rev().take(NAMED_MAX).collect::<Vec<_>>().join(", ");
        match points.into_iter().collect::<Vec<_>>()[..] {
            [((position, _), (line, _))] => self.at_position(line, position),
            [] => Err(WalError::Unclear(format!(
                "the WAL has no restore point {wanted:?}; it has {}",
                if others.is_empty() { "none".into() } else { list(others.into_iter().collect()) }
            ))),
            ref several => {
                let places = several.iter().map(|((position, timeline), (_, time))| {
                    format!("`--at {position} --timeline {timeline}` ({})", exact(*time))
                });
                let places = list(places.collect());
                Err(WalError::Unclear(format!(
                    "several restore points are named {wanted:?}: choose {places}"
                )))
            }
        }
    }

    /// Finds the stop before the first record that `is_past` the target, in the segments up to `last`. Also returns
    /// where that record begins. Times are not quite in WAL order, so a record of two-phase commit is not past the
    /// target if a commit that is wanted follows it.
    ///
    /// A record for which `is_past` has no answer is replayed only if a wanted one follows it: `DROP DATABASE` and
    /// `setval` take effect before their commit, in records that have no time.
    fn walk(
        &self,
        line: &Line,
        base: &Base<'_>,
        last: u64,
        is_past: impl Fn(&Record) -> Option<bool>,
    ) -> Result<(Stop, Option<Lsn>), WalError> {
        let first = self.first_of(base);
        let chain = self.log.chain(line, first..=last)?;
        // The last transaction lies in the last segment, or in the one with commits before it; and that may
        // begin with the rest of a commit, which its key does not tell.
        let earlier = &chain[..chain.len().saturating_sub(1)];
        let busy = earlier.iter().rposition(|stored| stored.last_commit().is_some());
        let from = first + busy.unwrap_or(0).saturating_sub(1) as u64;
        let (mut kept, mut commit, mut moment, mut next) = (None, None, base.finished, None);
        let mut is_cut = false;
        self.scan(line, from..=last, |record| {
            let Some(is_past) = is_past(&record) else { return };
            let is_commit = matches!(record.kind, Kind::Commit { .. });
            if next.is_none() && matches!(record.kind, Kind::Prepared { .. }) && is_past {
                is_cut = true;
                return;
            }
            if next.is_some() || is_past {
                next.get_or_insert(record.start);
                return;
            }
            if let Kind::Commit { xid, time } = record.kind {
                (commit, moment) = (Some(Commit { xid, time, position: record.end }), moment.max(time));
            }
            is_cut &= !is_commit;
            if !is_cut {
                kept = Some(record);
            }
        })?;
        let kept = kept.filter(|record| record.end > base.end);
        Ok((Stop { moment, ..self.stop(line, base, kept, commit) }, next))
    }

    fn stop(&self, line: &Line, base: &Base<'_>, record: Option<Record>, last: Option<Commit>) -> Stop {
        let to = record.as_ref().map_or(base.end, |record| record.end);
        let (system, timeline) = (self.log.system, line.timeline);
        let stretch = Stretch { system, timeline, from: base.end, to, makes_tablespaces: false };
        let segments = stretch.numbers(self.log.size_bits).count() as u64;
        let record = record.map(|record| record.start);
        Stop { stretch, record, last, segments, remarks: Vec::new(), moment: base.finished }
    }

    fn scan(
        &self,
        line: &Line,
        numbers: RangeInclusive<u64>,
        mut each: impl FnMut(Record),
    ) -> Result<(), WalError> {
        let mut scanner = Scanner::default();
        stream::in_order(self.reader, &self.log.chain(line, numbers)?, self.interrupt, |_, segment| {
            scanner.scan(&segment, &mut each);
            Ok(true)
        })
    }
}
