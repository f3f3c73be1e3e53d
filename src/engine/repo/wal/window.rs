//! The recovery window: the WAL and base backups that it needs, and the period that can be recovered.
//!
//! A base backup records the window that its job requires, so any machine that prunes knows it. The window ends at the
//! newest base backup, not at the present: neither a wrong clock nor a job that has stopped can shrink it.

use std::collections::{BTreeMap, BTreeSet};

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::repo::snapshot::Snapshot;
use crate::repo::wal::archive::{TimelinePath, WalArchive, WalGap, WalGapKind};
use crate::repo::wal::base::{BackupSpan, BaseBackup, spans};
use crate::repo::wal::latest;
use crate::repo::wal::name::{WalFile, WalObject};
use crate::store::ObjectMeta;

/// Segments are stored in parallel, so a gap younger than this may still be filled.
const SETTLING_SECONDS: i64 = 600;

/// When the window of `bases`, given oldest first, begins; `None` if they specify no window, so everything is kept.
fn begin(bases: &[BackupSpan], now: Timestamp) -> Option<Timestamp> {
    let newest = bases.last()?;
    Some(newest.finished.min(now).minus(newest.window?))
}

/// Those of `bases` that a recovery within their window may start from, oldest first. Backups from before the job asked
/// for a window have no WAL after them.
fn in_use(bases: impl Iterator<Item = BackupSpan>, begin: Option<Timestamp>) -> Vec<BackupSpan> {
    let mut bases: Vec<BackupSpan> = bases.filter(|base| begin.is_none() || base.window.is_some()).collect();
    let anchor = bases.iter().rposition(|base| Some(base.finished) <= begin);
    bases.split_off(anchor.unwrap_or(0))
}

/// The snapshots of one job that `forget` has to keep: the base backup at which the window begins, and the
/// first of each day since, each of which will later become the start of the window.
pub(crate) fn anchors(snapshots: &[Snapshot], now: Timestamp) -> BTreeSet<SnapshotId> {
    let mut dumps: BTreeMap<&str, Vec<BaseBackup<'_>>> = BTreeMap::new();
    for base in BaseBackup::all(snapshots) {
        dumps.entry(&base.attachment.name).or_default().push(base);
    }
    let mut kept = BTreeSet::new();
    for all in dumps.into_values() {
        let Some(begin) = begin(&spans(&all), now) else { continue };
        let mut bases = in_use(all.iter().map(|base| base.span), Some(begin));
        bases.dedup_by_key(|base| (base.system, base.timeline, base.finished.seconds.div_euclid(86_400)));
        kept.extend(all.iter().filter(|base| bases.contains(&base.span)).map(|base| base.snapshot.id));
    }
    kept
}

/// A timeline on which recoveries have to be possible.
pub struct NeededTimeline<'a> {
    pub line: &'a TimelinePath,
    /// The base backups on it, oldest first; without any, nothing of it can be recovered.
    pub bases: Vec<BackupSpan>,
}

/// The base backups of each job whose window counts, oldest first.
///
/// Each job has its own window, so that neither another job nor a stolen key can shorten it. A job that has stopped, or
/// was renamed, keeps it until another job of its trust group reaches back as far.
fn windows(bases: &[BackupSpan], system: u64) -> Vec<Vec<BackupSpan>> {
    let mut jobs: BTreeMap<_, Vec<BackupSpan>> = BTreeMap::new();
    for base in bases.iter().filter(|base| base.system == system) {
        jobs.entry((base.circle, base.job)).or_default().push(*base);
    }
    let takes_over = |other: &[BackupSpan], own: &[BackupSpan]| {
        let (Some(first), Some(newest), Some(last)) = (other.first(), other.last(), own.last()) else {
            return false;
        };
        match (newest.window.filter(|_| newest.circle == last.circle), last.window) {
            (Some(theirs), Some(window)) => {
                let begin = newest.finished.minus(window);
                theirs >= window && last.finished < begin && first.finished <= begin
            }
            // A job that asks for no window needs none of the WAL.
            (theirs, _) => theirs.is_some(),
        }
    };
    jobs.values().filter(|own| !jobs.values().any(|other| takes_over(other, own))).cloned().collect()
}

/// The snapshots among `snapshots` with a base backup from which a recovery within a window may start.
pub(crate) fn starting_snapshots<'a>(
    snapshots: impl IntoIterator<Item = &'a Snapshot>,
    now: Timestamp,
) -> BTreeSet<SnapshotId> {
    let all = BaseBackup::all(snapshots);
    let (spans, systems) = (spans(&all), all.iter().map(|base| base.system).collect::<BTreeSet<u64>>());
    let jobs = systems.into_iter().flat_map(|system| windows(&spans, system));
    let used = jobs.filter_map(|job| Some(in_use(job.iter().copied(), Some(begin(&job, now)?))));
    let used: Vec<BackupSpan> = used.flatten().collect();
    all.iter().filter(|base| used.contains(&base.span)).map(|base| base.snapshot.id).collect()
}

/// The timelines of `log` that the windows of `bases` need.
pub fn needed<'a>(log: &'a WalArchive, bases: &[BackupSpan], now: Timestamp) -> Vec<NeededTimeline<'a>> {
    let mut needed = Vec::new();
    for bases in &windows(bases, log.system) {
        let begin = begin(bases, now);
        let is_alive = |line: &&TimelinePath| {
            let is_own = |stored: &WalObject| stored.file.timeline() == line.timeline;
            Some(*line) == log.timelines.last()
                || bases.last().is_some_and(|base| base.timeline == line.timeline)
                || log.files.iter().any(|(stored, _)| is_own(stored) && stored.last_commit() >= begin)
        };
        for line in log.timelines.iter().filter(is_alive) {
            needed.push(NeededTimeline {
                line,
                bases: in_use(bases.iter().copied().filter(|base| line.can_start_from(base)), begin),
            });
        }
    }
    needed
}

/// The files of `log` that no window needs. Empty if there is no base backup, or if the timelines are uncertain.
/// Never includes a history file.
pub(crate) fn expired<'a>(
    log: &'a WalArchive,
    bases: &[BackupSpan],
    now: Timestamp,
) -> Vec<&'a (WalObject, ObjectMeta)> {
    let needed = needed(log, bases, now);
    if needed.is_empty()
        || !log.damaged.is_empty()
        || log.conflicts.iter().any(|name| name.ends_with(".history"))
    {
        return Vec::new();
    }
    let first_of = |one: &NeededTimeline<'_>| one.bases.first().map(|base| base.start.0 >> log.size_bits);
    let is_needed = |stored: &WalObject| match stored.file {
        WalFile::History(_) => true,
        WalFile::Segment(place) | WalFile::Other(place) => needed.iter().any(|one| {
            let number = place.number(log.size_bits);
            match first_of(one) {
                Some(first) => number >= first && stored.name.starts_with(&log.name(one.line, number)),
                None => place.timeline == one.line.timeline,
            }
        }),
    };
    log.files.iter().filter(|(stored, _)| !is_needed(stored)).collect()
}

/// How far recoveries of one cluster reach.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecoveryCoverage {
    /// The timeline that was written last.
    pub timeline: u32,
    /// The end of the oldest base backup on it.
    pub from: Option<Timestamp>,
    /// The last transaction that a recovery from the newest base backup reaches, or the end of that backup.
    pub until: Option<Timestamp>,
    /// Each gap within the window, and whether a newer base backup starts after it.
    pub gaps: Vec<(WalGap, bool)>,
    /// Another timeline that may be the one in use, which makes `latest` ambiguous.
    pub rival: Option<u32>,
}

pub fn coverage(log: &WalArchive, bases: &[BackupSpan], now: Timestamp) -> RecoveryCoverage {
    let own: Vec<BackupSpan> = bases.iter().copied().filter(|base| base.system == log.system).collect();
    let newest = latest::newest(log, &own);
    let mut reach =
        RecoveryCoverage { timeline: newest.map_or(0, |line| line.timeline), ..RecoveryCoverage::default() };
    reach.until = newest.and_then(|line| log.last_commit(line));
    let rivals = newest.map(|line| latest::rivals(log, line, &own)).unwrap_or_default();
    reach.rival = rivals.iter().find(|rival| rival.is_candidate).map(|rival| rival.line.timeline);
    let first_of = |base: &BackupSpan| base.end.segment_before(log.size_bits);
    let mut newest_base = None;
    for NeededTimeline { line, bases } in needed(log, &own, now) {
        let (Some(oldest), Some(last)) = (bases.first(), bases.last()) else { continue };
        if Some(line) == newest {
            reach.from = reach.from.into_iter().chain([oldest.finished]).min();
            newest_base = newest_base.max(Some((last.finished, first_of(last), last.is_apart)));
        }
        let mut gaps = log.gaps(line, first_of(oldest));
        // A base backup forces a segment switch, so if the WAL has not reached that segment, archiving has stopped.
        let next = log
            .segments_on(line, first_of(oldest))
            .last()
            .map_or(first_of(oldest), |(number, ..)| number + 1);
        if last.window.is_some() && next <= first_of(last) {
            let (name, numbers) = (log.name(line, next), next..=first_of(last));
            gaps.push(WalGap { name, numbers, followed: Some(last.finished), kind: WalGapKind::Missing });
        }
        if last.is_apart {
            let number = first_of(last);
            gaps.insert(
                0,
                WalGap {
                    name: log.name(line, number),
                    numbers: number..=number,
                    followed: None,
                    kind: WalGapKind::Foreign,
                },
            );
        }
        for gap in gaps {
            let is_passed = Some(line) != newest || first_of(last) > *gap.numbers.end();
            match reach.gaps.iter_mut().find(|(known, _)| known.name == gap.name) {
                Some((_, known)) => *known &= is_passed,
                None => reach.gaps.push((gap, is_passed)),
            }
        }
    }
    if let Some((line, (finished, first, is_apart))) = newest.zip(newest_base) {
        let end = log.gaps(line, first).first().map_or(u64::MAX, |gap| *gap.numbers.start());
        reach.until = log.last_commit_before(line, end).filter(|_| !is_apart).max(Some(finished));
    }
    reach
}

impl WalGap {
    /// False while the missing segments may still be in flight.
    pub fn is_settled(&self, now: Timestamp) -> bool {
        self.followed.is_none_or(|time| (now.seconds - time.seconds).abs() >= SETTLING_SECONDS)
    }
}
