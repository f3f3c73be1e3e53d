//! Decides which snapshots of a job to keep. Performs no I/O.
//!
//! The newest snapshot of each period is kept. A count (`7`) includes only periods that have a snapshot; an
//! interval (`14d`) ends now. If a job has stopped, an interval alone would eventually forget everything, so
//! the newest three snapshots always stay. One run forgets only a limited share of the snapshots, newest
//! first, so that flooding a repository with new snapshots cannot push out the good old ones. A few that the
//! limit has held back for a month go first, or a steady stream of backups would keep them forever.
//!
//! Calendar rules alone would forget the backup from before a mistake on the night after it. So a job's policy also
//! keeps its last days whole; see [`RetentionPolicy::with_whole_days`].
//!
//! Three kinds of snapshot are kept but otherwise ignored, so that they cannot displace good ones: those that a
//! wrong clock has dated in the future, those that a running garbage collection may yet invalidate, and those that
//! have missed the write quorum.

pub mod groups;
pub mod interval;
mod machines;
mod order;

use std::collections::{BTreeMap, HashSet};

use chrono::{Datelike as _, NaiveDateTime, Timelike as _};

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::maintain::retention::interval::{CalendarInterval, KeepRule};
use crate::maintain::retention::order::{CreationOrder, SequenceNumber, creation_order, newest_first};
use crate::repo::snapshot::clock;
use crate::text::zone::Zone;

/// Number of newest snapshots that are always kept when the policy uses intervals.
const NEWEST_KEPT_MIN: usize = 3;
/// Number of days for which a job's calendar rules keep every snapshot.
const WHOLE_DAYS: u32 = 7;
const PROTECTED: &str = "protected";
/// One run may always forget this many snapshots, even if that exceeds the percentage limit.
const FORGET_LIMIT_MIN: usize = 10;
/// Default limit on the percentage of snapshots forgotten in one run.
const DEFAULT_MAX_FORGET_PERCENT: f64 = 25.0;
/// How long the limit holds a snapshot back before it goes ahead of newer ones.
const HELD_BACK_SECONDS: i64 = 30 * 86_400;
/// How many held-back snapshots are forgotten first in one run, oldest first. Few, because a stolen key can forge any date, and so
/// make good snapshots look held back.
const HELD_BACK_PER_RUN_MAX: usize = 3;

/// The periods that a rule can use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RetentionPeriod {
    Hour,
    Day,
    /// An ISO week, which starts on Monday.
    Week,
    Month,
    /// A calendar quarter.
    Quarter,
    Year,
}

impl RetentionPeriod {
    fn as_str(self) -> &'static str {
        match self {
            RetentionPeriod::Hour => "hour",
            RetentionPeriod::Day => "day",
            RetentionPeriod::Week => "week",
            RetentionPeriod::Month => "month",
            RetentionPeriod::Quarter => "quarter",
            RetentionPeriod::Year => "year",
        }
    }

    /// A key that identifies the period containing `time`.
    fn key_of(self, time: Timestamp, zone: Zone) -> [i64; 4] {
        let local_time: NaiveDateTime = zone.to_local(time.seconds).unwrap_or_default();
        let (year, month, day) =
            (i64::from(local_time.year()), i64::from(local_time.month()), i64::from(local_time.day()));
        match self {
            // The hour that is repeated when summer time ends counts as two.
            RetentionPeriod::Hour => {
                let offset = local_time.and_utc().timestamp() - time.seconds;
                [year, i64::from(local_time.ordinal()), i64::from(local_time.hour()), offset]
            }
            RetentionPeriod::Day => [year, month, day, 0],
            RetentionPeriod::Week => {
                let week = local_time.iso_week();
                [i64::from(week.year()), i64::from(week.week()), 0, 0]
            }
            RetentionPeriod::Month => [year, month, 0, 0],
            RetentionPeriod::Quarter => [year, (month - 1) / 3, 0, 0],
            RetentionPeriod::Year => [year, 0, 0, 0],
        }
    }
}

/// The policy: how many snapshots to keep for which periods.
#[derive(Clone, Debug, Default)]
pub struct RetentionPolicy {
    /// Keep this many of the newest snapshots.
    pub last: Option<u32>,
    /// Keep all snapshots younger than this.
    pub within: Option<CalendarInterval>,
    /// Keep all snapshots younger than this. Unlike `within`, it only adds to other rules, and so needs none of the
    /// safeguards for intervals.
    pub recent: Option<CalendarInterval>,
    /// Keep one snapshot per period.
    pub periods: BTreeMap<RetentionPeriod, KeepRule>,
    /// Keep all snapshots with any of these tags.
    pub tags: Vec<String>,
    /// The time zone for period boundaries; defaults to this machine's.
    pub zone: Option<Zone>,
    /// The highest percentage of snapshots that may be forgotten at once.
    pub max_forget_percent: Option<f64>,
    /// Do not protect the last snapshot before a loss of data.
    pub ignores_data_loss: bool,
    /// Apply to imported snapshots too.
    pub includes_imported: bool,
}

impl RetentionPolicy {
    /// True if the policy has no keep rules. Such a policy must not forget anything.
    pub fn is_empty(&self) -> bool {
        self.last.unwrap_or(0) == 0
            && self.within.is_none()
            && self.periods.values().all(KeepRule::is_none)
            && self.tags.is_empty()
    }

    /// The policy for a job: calendar rules also keep every snapshot of the last seven days, or of as many days as
    /// the daily rule covers if those are fewer. A policy that sets `within` stays as it is.
    pub fn with_whole_days(self) -> Self {
        if self.within.is_some() || self.periods.values().all(KeepRule::is_none) {
            return self;
        }
        let recent = match self.periods.get(&RetentionPeriod::Day) {
            Some(KeepRule::Count(days @ 1..WHOLE_DAYS)) => CalendarInterval::of_days(*days),
            Some(KeepRule::Within(interval)) if interval.is_shorter_than_days(WHOLE_DAYS) => *interval,
            _ => CalendarInterval::of_days(WHOLE_DAYS),
        };
        Self { recent: Some(recent), ..self }
    }

    pub fn has_intervals(&self) -> bool {
        self.within.is_some() || self.periods.values().any(|keep| matches!(keep, KeepRule::Within(_)))
    }
}

/// The properties of a snapshot that matter to a policy.
#[derive(Clone, Debug)]
pub struct RetentionCandidate {
    pub id: SnapshotId,
    pub time: Timestamp,
    pub tags: Vec<String>,
    /// Total size of its files.
    pub bytes: u64,
    /// True if a garbage collection may still declare the snapshot invalid (void).
    pub is_undecided: bool,
    /// True if its backup has missed the write quorum, and the required replicas still lack it.
    pub is_unacknowledged: bool,
    /// True if the backup had no missing sources and no read errors.
    pub is_complete: bool,
    /// The snapshot's sequence number, if its machine backed up directly to this repository.
    pub sequence: Option<SequenceNumber>,
}

impl RetentionCandidate {
    /// A complete and decided snapshot, without tags or a number.
    fn complete(id: SnapshotId, time: Timestamp, bytes: u64) -> Self {
        Self {
            id,
            time,
            tags: Vec::new(),
            bytes,
            is_undecided: false,
            is_unacknowledged: false,
            is_complete: true,
            sequence: None,
        }
    }

    fn may_displace_others(&self, now: Timestamp) -> bool {
        !self.is_undecided && !self.is_unacknowledged && self.time <= now
    }
}

/// The decision about a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetentionDecision {
    pub id: SnapshotId,
    pub is_forgotten: bool,
    /// Why the snapshot is kept, or which snapshot supersedes it.
    pub reason: String,
}

/// Applies `policy` to the snapshots of one job on one host, given oldest first; the result is in the same
/// order. An empty policy forgets nothing.
fn evaluate(
    policy: &RetentionPolicy,
    snapshots: &[RetentionCandidate],
    protected: &HashSet<SnapshotId>,
    now: Timestamp,
) -> Vec<RetentionDecision> {
    let mut evaluation = PolicyEvaluation::apply_rules(policy, snapshots, protected, now);
    evaluation.apply_forget_limit(protected);
    evaluation.into_decisions()
}

struct PolicyEvaluation<'a> {
    policy: &'a RetentionPolicy,
    snapshots: &'a [RetentionCandidate],
    /// Snapshot indices, newest first, of those that may displace others.
    order: Vec<usize>,
    positions: Vec<CreationOrder>,
    now: Timestamp,
    zone: Zone,
    /// Why each snapshot stays.
    reasons: Vec<Vec<String>>,
    /// For each superseded snapshot: the period, and the index of the snapshot kept instead.
    superseded_by: Vec<Option<(RetentionPeriod, usize)>>,
}

impl<'a> PolicyEvaluation<'a> {
    /// Applies every rule except the limit on one run.
    fn apply_rules(
        policy: &'a RetentionPolicy,
        snapshots: &'a [RetentionCandidate],
        protected: &HashSet<SnapshotId>,
        now: Timestamp,
    ) -> Self {
        let is_eligible = |at: &usize| snapshots[*at].may_displace_others(now);
        let eligible: Vec<usize> = (0..snapshots.len()).filter(is_eligible).collect();
        let positions = creation_order(snapshots, &eligible);
        let mut evaluation = PolicyEvaluation {
            policy,
            snapshots,
            order: newest_first(&positions, eligible),
            positions,
            now,
            zone: policy.zone.unwrap_or_default(),
            reasons: vec![Vec::new(); snapshots.len()],
            superseded_by: vec![None; snapshots.len()],
        };
        evaluation.apply_snapshot_rules(protected);
        for (period, keep) in &policy.periods {
            evaluation.apply_period_rule(*period, *keep);
        }
        evaluation.keep_days_before_jump();
        evaluation.keep_for_safety();
        evaluation
    }

    fn newest_first(&self) -> impl Iterator<Item = usize> + use<> {
        self.order.clone().into_iter()
    }

    /// Applies the rules that concern single snapshots.
    fn apply_snapshot_rules(&mut self, protected: &HashSet<SnapshotId>) {
        let keep_last = self.policy.last.unwrap_or(0) as usize;
        for at in self.newest_first().take(keep_last) {
            self.reasons[at].push(format!("one of the last {keep_last}"));
        }
        for ((snapshot, position), reasons) in
            self.snapshots.iter().zip(&self.positions).zip(&mut self.reasons)
        {
            if snapshot.time > self.now {
                reasons.push(
                    "dated in the future: its host's clock was wrong, or this machine's is; forget it by \
                     its id"
                        .into(),
                );
                continue;
            }
            if snapshot.is_undecided {
                reasons.push("kept until the running `lifeboat prune` has finished".into());
            }
            if snapshot.is_unacknowledged {
                reasons.push("not counted until the required replicas have it".into());
            }
            if let Some(within) = self.policy.within.or(self.policy.recent)
                && position.created.seconds >= within.start_before(self.now, self.zone)
            {
                reasons.push(format!("within {within}"));
            }
            if let Some(tag) = snapshot.tags.iter().find(|tag| self.policy.tags.contains(tag)) {
                reasons.push(format!("tag {tag}"));
            }
            if protected.contains(&snapshot.id) {
                reasons.push(PROTECTED.into());
            }
        }
    }

    /// Keeps the newest snapshot of each period, preferring snapshots that were not backdated.
    fn apply_period_rule(&mut self, period: RetentionPeriod, rule: KeepRule) {
        let (cutoff, count) = match rule {
            KeepRule::Count(count) => (i64::MIN, count as usize),
            KeepRule::Within(interval) => (interval.start_before(self.now, self.zone), usize::MAX),
        };
        let key = |at: &usize| period.key_of(self.snapshots[*at].time, self.zone);
        let order = self.newest_first().take_while(|at| self.positions[*at].created.seconds >= cutoff);
        let order: Vec<usize> = order.collect();
        for one_period in order.chunk_by(|one, next| key(one) == key(next)).take(count) {
            let Some(kept) = one_period.iter().copied().min_by_key(|at| self.positions[*at].rank) else {
                continue;
            };
            self.reasons[kept].push(format!("newest of its {}", period.as_str()));
            // An incomplete snapshot may lack the very files that this period is kept for.
            let complete = one_period.iter().copied().filter(|at| self.snapshots[*at].is_complete);
            if let Some(at) = complete
                .min_by_key(|at| self.positions[*at].rank)
                .filter(|_| !self.snapshots[kept].is_complete)
            {
                self.reasons[at].push(format!("newest complete one of its {}", period.as_str()));
            }
            for at in one_period.iter().filter(|at| **at != kept) {
                self.superseded_by[*at].get_or_insert((period, kept));
            }
        }
    }

    /// If the clock seems to have jumped ahead, keeps whole the last days before the jump too. A single snapshot in them is
    /// left to the calendar rules, which count only periods that have one.
    fn keep_days_before_jump(&mut self) {
        let made = |one: &RetentionCandidate| one.sequence.map_or(one.time, |number| number.finished);
        let last = clock::last_before_jump(self.now, self.snapshots.iter().map(made));
        let Some((recent, last)) = self.policy.recent.zip(last) else { return };
        let days = recent.start_before(last, self.zone)..=last.seconds;
        let kept = Vec::from_iter(
            self.newest_first().filter(|at| days.contains(&made(&self.snapshots[*at]).seconds)),
        );
        for at in kept.iter().filter(|_| kept.len() > 1) {
            self.reasons[*at].push(format!("within {recent} before a gap of over a year"));
        }
    }

    /// Keeps snapshots for safety, whatever the rules say.
    fn keep_for_safety(&mut self) {
        if self.policy.has_intervals() {
            for at in self.newest_first().take(NEWEST_KEPT_MIN) {
                if self.reasons[at].is_empty() {
                    self.reasons[at].push(format!("one of the newest {NEWEST_KEPT_MIN}"));
                }
            }
        }
        if self.policy.is_empty() {
            let why = "the policy has no keep rules, so nothing is forgotten";
            self.reasons.iter_mut().for_each(|reasons| reasons.push(why.into()));
        }
        // Being protected does not count as being kept by the policy.
        if self.newest_first().all(|at| self.reasons[at].iter().all(|reason| reason == PROTECTED)) {
            let why = "the policy would keep no snapshot, so nothing is forgotten";
            self.reasons.iter_mut().for_each(|reasons| reasons.push(why.into()));
        }
        self.keep_last_before_loss();
        // Keep the newest complete snapshot: it may hold the only copy of a file that is now unreadable.
        let complete = self.newest_first().find(|at| self.snapshots[*at].is_complete);
        if let Some(at) = complete.filter(|at| self.reasons[*at].is_empty()) {
            self.reasons[at].push("the newest complete snapshot".into());
        }
    }

    /// Keeps the snapshots beyond the number that one run may forget.
    fn apply_forget_limit(&mut self, protected: &HashSet<SnapshotId>) {
        let share = self.policy.max_forget_percent.unwrap_or(DEFAULT_MAX_FORGET_PERCENT) / 100.0;
        let max_forgotten = ((self.snapshots.len() as f64 * share).ceil() as usize).max(FORGET_LIMIT_MIN);
        let mut surplus: Vec<usize> = self.newest_first().filter(|at| self.reasons[*at].is_empty()).collect();
        if surplus.len() <= max_forgotten {
            return;
        }
        let hold_back_cutoff =
            Timestamp { seconds: self.now.seconds.saturating_sub(HELD_BACK_SECONDS), nanos: 0 };
        let earlier_reasons =
            PolicyEvaluation::apply_rules(self.policy, self.snapshots, protected, hold_back_cutoff).reasons;
        let held_back = surplus.iter().rev().filter(|at| earlier_reasons[**at].is_empty());
        let forget_first: Vec<usize> = held_back.copied().take(HELD_BACK_PER_RUN_MAX).collect();
        surplus.sort_by_key(|at| !forget_first.contains(at));
        for at in surplus.into_iter().skip(max_forgotten) {
            self.reasons[at].push(format!("kept for now: at most {max_forgotten} are forgotten in one run"));
        }
    }

    /// Keeps the last snapshot before the sources shrank by more than half, so that an unmounted disk or an
    /// accidental deletion cannot cause the only copies to be forgotten. After an incomplete backup,
    /// shrinking by a tenth is enough. The incomplete snapshot is then kept too, so that later runs reach the
    /// same verdict.
    fn keep_last_before_loss(&mut self) {
        let (mut max_newer_bytes, mut incomplete) = (None, None);
        for at in self.newest_first() {
            let RetentionCandidate { bytes, is_complete, .. } = self.snapshots[at];
            let has_halved = max_newer_bytes.is_some_and(|newer| bytes / 2 > newer);
            let witness =
                incomplete.filter(|_| max_newer_bytes.is_some_and(|newer| bytes - bytes / 10 > newer));
            if (has_halved || witness.is_some()) && !self.policy.ignores_data_loss {
                let fraction = if has_halved { "half" } else { "nine tenths" };
                self.reasons[at]
                    .push(format!("the last snapshot before the source shrank to less than {fraction}"));
                if let Some(witness) =
                    witness.filter(|at: &usize| !has_halved && self.reasons[*at].is_empty())
                {
                    self.reasons[witness].push("incomplete backup from when the source shrank".into());
                }
            }
            max_newer_bytes = max_newer_bytes.max(Some(bytes));
            incomplete = if is_complete { incomplete } else { Some(at) };
        }
    }

    fn into_decisions(self) -> Vec<RetentionDecision> {
        let decide = |at: usize| {
            let is_forgotten = self.reasons[at].is_empty();
            let reason = match self.superseded_by[at] {
                _ if !is_forgotten => self.reasons[at].join(", "),
                Some((period, newest)) => {
                    format!(
                        "{} is kept instead for the same {}",
                        self.snapshots[newest].id.short(),
                        period.as_str()
                    )
                }
                None => "no rule keeps it".into(),
            };
            RetentionDecision { id: self.snapshots[at].id, is_forgotten, reason }
        };
        (0..self.snapshots.len()).map(decide).collect()
    }
}

/// The typical time between two of `snapshots` in seconds, at least a minute; `None` for fewer than two.
pub fn median_interval(snapshots: &[RetentionCandidate]) -> Option<i64> {
    let mut gaps: Vec<i64> =
        snapshots.windows(2).map(|pair| pair[1].time.seconds - pair[0].time.seconds).collect();
    gaps.sort_unstable();
    gaps.get(gaps.len() / 2).map(|gap| (*gap).max(60))
}

/// Predicts the times of a job's snapshots, oldest first, right after the last of `forgets`. `backups` and
/// `forgets` are the times of these commands in ascending order, in seconds since 1970.
pub fn simulate(
    policy: &RetentionPolicy,
    snapshots: &[RetentionCandidate],
    protected: &HashSet<SnapshotId>,
    backups: impl Iterator<Item = i64>,
    forgets: impl Iterator<Item = i64>,
) -> Vec<Timestamp> {
    let mut remaining = snapshots.to_vec();
    let bytes = snapshots.last().map_or(0, |newest| newest.bytes);
    let mut backups = backups.zip(0u128..).peekable();
    for now in forgets {
        while let Some((seconds, number)) = backups.next_if(|(seconds, _)| *seconds <= now) {
            let id = SnapshotId(number.to_le_bytes());
            remaining.push(RetentionCandidate::complete(id, Timestamp { seconds, nanos: 0 }, bytes));
        }
        let mut decisions =
            evaluate(policy, &remaining, protected, Timestamp { seconds: now, nanos: 0 }).into_iter();
        remaining.retain(|_| decisions.next().is_some_and(|verdict| !verdict.is_forgotten));
    }
    remaining.into_iter().map(|snapshot| snapshot.time).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::{
        CalendarInterval, KeepRule, RetentionCandidate, RetentionPeriod, RetentionPolicy, evaluate, simulate,
    };
    use crate::base::ids::SnapshotId;
    use crate::base::time::Timestamp;
    use crate::text::zone::Zone;

    /// 2026-01-01 00:00 in UTC, a Thursday.
    const BEGIN: i64 = 1_767_225_600;
    const DAY: i64 = 86_400;

    fn every(gap: i64, count: u8) -> Vec<RetentionCandidate> {
        let time = |at: u8| Timestamp { seconds: BEGIN + i64::from(at) * gap, nanos: 0 };
        let of = |at: u8| RetentionCandidate {
            tags: if at == 0 { vec!["first".into()] } else { vec![] },
            ..RetentionCandidate::complete(SnapshotId([at; 16]), time(at), 100)
        };
        (0..count).map(of).collect()
    }

    #[test]
    fn what_became_unreadable_or_was_not_mounted_keeps_its_last_good_snapshot() {
        let mut snapshots = every(DAY, 5);
        let last = RetentionPolicy { last: Some(1), ..policy(&[]) };
        assert_eq!(kept(&last, &snapshots, BEGIN + 9 * DAY), [4]);
        (3..5).for_each(|at| snapshots[at].is_complete = false);
        assert_eq!(kept(&last, &snapshots, BEGIN + 9 * DAY), [2, 4]);
        // Only the first backup without the disk knows that something is missing.
        (3..5).for_each(|at| snapshots[at].bytes = 80);
        snapshots[4].is_complete = true;
        assert_eq!(kept(&last, &snapshots, BEGIN + 9 * DAY), [2, 3, 4], "the next run needs it too");
        snapshots[3].is_complete = true;
        assert_eq!(kept(&last, &snapshots, BEGIN + 9 * DAY), [4]);
    }

    fn policy(periods: &[(RetentionPeriod, &str)]) -> RetentionPolicy {
        let periods =
            periods.iter().map(|(period, keep)| (*period, KeepRule::parse(keep).unwrap())).collect();
        let max_forget_percent = Some(100.0);
        RetentionPolicy {
            periods,
            zone: Zone::parse("UTC"),
            max_forget_percent,
            ..RetentionPolicy::default()
        }
    }

    /// The numbers of those that stay.
    fn kept(policy: &RetentionPolicy, snapshots: &[RetentionCandidate], now: i64) -> Vec<usize> {
        let verdicts = evaluate(policy, snapshots, &HashSet::new(), Timestamp { seconds: now, nanos: 0 });
        (0..verdicts.len()).filter(|at| !verdicts[*at].is_forgotten).collect()
    }

    #[test]
    fn the_newest_of_each_period_stands_for_it() {
        let twice_a_day = every(DAY / 2, 60);
        let now = BEGIN + 30 * DAY;
        assert_eq!(kept(&policy(&[(RetentionPeriod::Day, "3")]), &twice_a_day, now), [55, 57, 59]);
        assert_eq!(kept(&policy(&[(RetentionPeriod::Week, "2")]), &twice_a_day, now), [49, 59]);
        assert_eq!(
            kept(&policy(&[(RetentionPeriod::Year, "5"), (RetentionPeriod::Month, "5")]), &twice_a_day, now),
            [59]
        );
        let verdicts = evaluate(
            &policy(&[(RetentionPeriod::Day, "3")]),
            &twice_a_day,
            &HashSet::new(),
            twice_a_day[59].time,
        );
        assert_eq!(
            verdicts[58].reason,
            format!("{} is kept instead for the same day", twice_a_day[59].id.short())
        );
    }

    #[test]
    fn periods_without_a_snapshot_do_not_count_and_intervals_do() {
        let weekly = every(7 * DAY, 10);
        let now = weekly[9].time.seconds;
        assert_eq!(kept(&policy(&[(RetentionPeriod::Day, "4")]), &weekly, now), [6, 7, 8, 9]);
        assert_eq!(kept(&policy(&[(RetentionPeriod::Day, "30d")]), &weekly, now), [5, 6, 7, 8, 9]);
        // A job that has stopped keeps its newest.
        assert_eq!(kept(&policy(&[(RetentionPeriod::Day, "30d")]), &weekly, now + 900 * DAY), [7, 8, 9]);
    }

    #[test]
    fn a_jobs_calendar_rules_keep_the_last_days_whole() {
        let twice_a_day = every(DAY / 2, 60);
        let now = twice_a_day[59].time.seconds;
        let first_whole = |policy: RetentionPolicy| {
            let kept = kept(&policy.with_whole_days(), &twice_a_day, now - 1);
            (0..59).rev().take_while(|at| kept.contains(at)).last()
        };
        for (daily, first) in [("14", 45), ("30d", 45), ("0", 45), ("3", 53), ("36h", 56)] {
            let rules = [(RetentionPeriod::Day, daily), (RetentionPeriod::Year, "1")];
            assert_eq!(first_whole(policy(&rules)), Some(first), "{daily}");
        }
        let within = CalendarInterval::parse("0d").ok();
        assert_eq!(
            first_whole(RetentionPolicy { within, ..policy(&[(RetentionPeriod::Year, "1")]) }),
            Some(56)
        );
        assert_eq!(first_whole(RetentionPolicy { last: Some(1), ..policy(&[]) }), Some(58));
    }

    #[test]
    fn the_last_days_stay_whole_if_the_clock_jumps_ahead() {
        let mut hourly = every(DAY / 24, 5);
        hourly.iter_mut().for_each(|one| one.time.seconds += 400 * DAY);
        let yearly = policy(&[(RetentionPeriod::Year, "5")]).with_whole_days();
        assert_eq!(kept(&yearly, &hourly, BEGIN + 430 * DAY).len(), 1);
        assert_eq!(kept(&yearly, &hourly, BEGIN + 1500 * DAY).len(), 5);
    }

    #[test]
    fn nothing_is_forgotten_by_an_empty_policy() {
        let daily = every(DAY, 30);
        for empty in [
            RetentionPolicy::default(),
            RetentionPolicy { last: Some(0), ..policy(&[(RetentionPeriod::Day, "0")]) },
        ] {
            assert!(empty.is_empty());
            assert_eq!(kept(&empty, &daily, BEGIN + 90 * DAY).len(), 30);
        }
    }

    #[test]
    fn tags_and_protection_keep_what_no_period_does() {
        let daily = every(DAY, 9);
        let policy = RetentionPolicy { last: Some(1), tags: vec!["first".into()], ..policy(&[]) };
        assert_eq!(kept(&policy, &daily, BEGIN + 9 * DAY), [0, 8]);
        let verdicts = evaluate(&policy, &daily, &HashSet::from([daily[3].id]), daily[8].time);
        assert!(!verdicts[3].is_forgotten && verdicts[3].reason == "protected");
    }

    #[test]
    fn a_flood_of_new_snapshots_does_not_push_out_old_ones_at_once() {
        let mut snapshots = every(DAY, 20);
        let flood = every(1, 200).into_iter().map(|mut one| {
            one.time.seconds += 20 * DAY;
            one
        });
        snapshots.extend(flood);
        let policy = RetentionPolicy { last: Some(20), max_forget_percent: None, ..policy(&[]) };
        let kept = kept(&policy, &snapshots, BEGIN + 21 * DAY);
        assert!((0..20).all(|old| kept.contains(&old)), "{kept:?}");
        assert_eq!(kept.len(), 220 - 55);
    }

    #[test]
    fn what_a_wrong_clock_has_dated_in_the_future_pushes_out_nothing() {
        let daily = every(DAY, 20);
        let now = daily[9].time.seconds;
        let kept = kept(&policy(&[(RetentionPeriod::Day, "3")]), &daily, now);
        assert_eq!(kept, [&[7, 8, 9][..], &(10..20).collect::<Vec<_>>()].concat());
    }

    #[test]
    fn the_last_snapshot_before_a_loss_outlives_any_number_of_small_ones() {
        let mut daily = every(DAY, 20);
        daily[12..].iter_mut().for_each(|small| small.bytes = 0);
        let now = daily[19].time.seconds;
        let mut policy = policy(&[(RetentionPeriod::Day, "3")]);
        assert_eq!(kept(&policy, &daily, now), [11, 17, 18, 19]);
        policy.ignores_data_loss = true;
        assert_eq!(kept(&policy, &daily, now), [17, 18, 19]);
    }

    #[test]
    fn a_policy_that_would_keep_nothing_does_nothing() {
        let daily = every(DAY, 9);
        let misspelt = RetentionPolicy { tags: vec!["frist".into()], ..policy(&[]) };
        assert_eq!(kept(&misspelt, &daily, daily[8].time.seconds).len(), 9);
        // Neither does it where something else keeps one of them.
        let shrunk: Vec<_> = daily
            .iter()
            .enumerate()
            .map(|(at, one)| RetentionCandidate { bytes: 100 >> at, ..one.clone() })
            .collect();
        assert_eq!(kept(&misspelt, &shrunk, daily[8].time.seconds).len(), 9);
        let verdicts = evaluate(&misspelt, &daily, &HashSet::from([daily[3].id]), daily[8].time);
        assert!(verdicts.iter().all(|verdict| !verdict.is_forgotten));
    }

    #[test]
    fn a_bare_m_is_refused_and_intervals_follow_the_calendar() {
        assert!(CalendarInterval::parse("3m").unwrap_err().contains("`mo`"));
        for (text, shown) in
            [("14d", "14d"), ("1y6mo", "1y6mo"), ("2w", "14d"), ("90min", "1h30min"), ("0h", "0d")]
        {
            assert_eq!(CalendarInterval::parse(text).unwrap().to_string(), shown);
        }
        for wrong in ["", "d", "1", "1x", "-1d", "99999999999y", "2000y"] {
            assert!(CalendarInterval::parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_year_of_hourly_backups_comes_down_to_what_the_policy_says() {
        let hourly = every(3600, 10);
        let hourly_end = hourly[9].time.seconds;
        let policy = RetentionPolicy {
            max_forget_percent: None,
            ..policy(&[
                (RetentionPeriod::Day, "7"),
                (RetentionPeriod::Week, "5"),
                (RetentionPeriod::Month, "12"),
            ])
        };
        let after = |gap: i64| (1..=400 * DAY / gap).map(move |count| hourly_end + count * gap);
        let left = simulate(&policy, &hourly, &HashSet::new(), after(3600), after(DAY));
        // Snapshots that the limit holds back come on top, but only for about a month.
        assert!((20..120).contains(&left.len()), "{}", left.len());
        let old = left.iter().filter(|time| time.seconds < hourly_end + 360 * DAY).count();
        assert!((10..=12).contains(&old), "one for each month: {old}");
    }

    #[test]
    fn a_flood_with_forged_dates_costs_only_the_three_oldest_snapshots_in_one_run() {
        let mut snapshots = every(7 * DAY, 20);
        let now = BEGIN + 170 * DAY;
        for (mut one, number) in every(1, 200).into_iter().zip(0..) {
            one.time.seconds = if number < 20 { now - 31 * DAY } else { now } - 500 + number;
            snapshots.push(one);
        }
        let policy = RetentionPolicy { last: Some(20), max_forget_percent: None, ..policy(&[]) };
        assert_eq!(kept(&policy, &snapshots, now)[..17], (3..20).collect::<Vec<_>>());
    }

    #[test]
    fn a_period_whose_newest_snapshot_is_incomplete_keeps_a_complete_one_too() {
        let mut snapshots = every(DAY / 3, 6);
        snapshots[2].is_complete = false;
        assert_eq!(kept(&policy(&[(RetentionPeriod::Day, "5")]), &snapshots, BEGIN + 2 * DAY), [1, 2, 5]);
    }

    #[test]
    fn hours_quarters_and_intervals_keep_what_they_say() {
        let half_hourly = every(1800, 10);
        let now = half_hourly[9].time.seconds;
        assert_eq!(kept(&policy(&[(RetentionPeriod::Hour, "3")]), &half_hourly, now), [5, 7, 9]);
        let within = RetentionPolicy { within: CalendarInterval::parse("2h").ok(), ..policy(&[]) };
        assert_eq!(kept(&within, &half_hourly, now), [5, 6, 7, 8, 9]);
        assert_eq!(kept(&within, &half_hourly, now + DAY), [7, 8, 9], "the newest three always stay");
        // Days 80, 180 and 260 are the last ones in their quarters.
        assert_eq!(
            kept(&policy(&[(RetentionPeriod::Quarter, "9")]), &every(20 * DAY, 15), now + 999 * DAY),
            [4, 9, 13, 14]
        );
    }

    #[test]
    fn periods_follow_the_time_zone_through_the_end_of_summer_time() {
        // From 20:30 UTC on 24 October 2026. In Berlin, the 25th begins at 22:00 UTC and has 25 hours.
        let mut hourly = every(3600, 30);
        hourly.iter_mut().for_each(|one| one.time.seconds += 296 * DAY + 20 * 3600 + 1800);
        let now = hourly[29].time.seconds;
        let berlin =
            |period| RetentionPolicy { zone: Zone::parse("Europe/Berlin"), ..policy(&[(period, "99")]) };
        assert_eq!(kept(&policy(&[(RetentionPeriod::Day, "99")]), &hourly, now), [3, 27, 29]);
        assert_eq!(kept(&berlin(RetentionPeriod::Day), &hourly, now), [1, 26, 29]);
        assert_eq!(
            kept(&berlin(RetentionPeriod::Hour), &hourly, now).len(),
            30,
            "the repeated hour counts twice"
        );
    }
}
