//! Chooses the snapshot that a name refers to.
//!
//! Unreadable records are skipped and reported, so that they do not hide readable ones; so are snapshots
//! that a wrong clock has dated in the future.

mod missing;
pub mod name;
pub mod outline;
pub(crate) mod partial;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use crate::base::error_kind::ErrorKind;
use crate::base::ids::SnapshotId;
use crate::base::period;
use crate::base::time::Timestamp;
use crate::repo::keys::keyring::Keyring;
use crate::repo::layout::host_for_key;
use crate::repo::snapshot::choose::name::{SnapshotFilter, SnapshotName, SnapshotSelector};
use crate::repo::snapshot::dates::{DateEvidence, EarliestCompletion};
use crate::repo::snapshot::{Snapshot, SnapshotError, clock, listing};
use crate::repo::validity::visible;
use crate::store::client::Client;
use crate::store::kind::ObjectKind;
use crate::text::format;

/// Maximum unreadable snapshots listed by name.
const LISTED_MAX: usize = 3;
/// A clock further ahead than this is wrong, not merely set to another time zone.
const AHEAD_MAX_SECONDS: i64 = 24 * 60 * 60;

/// A snapshot whose record cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnreadableRecord {
    pub id: SnapshotId,
    /// Its host, from the object's name.
    pub host: String,
    pub reason: String,
    /// True if the store refuses to return the record, so that it may be intact.
    pub is_withheld: bool,
    /// True if the key is too old for the record, so that it may be intact.
    pub is_key_too_old: bool,
}

impl UnreadableRecord {
    fn error(&self) -> SnapshotError {
        let (id, what) = (self.id.to_string(), self.reason.clone());
        if self.is_key_too_old {
            SnapshotError::KeyTooOld { id, reason: what }
        } else {
            SnapshotError::Damaged { id, what }
        }
    }
}

/// A warning about snapshots that could not be read, and the resulting kind of error.
#[derive(Clone, Debug)]
pub struct SkipWarning {
    pub text: String,
    pub kind: ErrorKind,
}

impl SkipWarning {
    fn damage(text: String) -> Self {
        Self { text, kind: ErrorKind::Damage }
    }
}

#[derive(Clone, Debug, Default)]
pub struct SnapshotList {
    /// Readable snapshots, oldest first.
    pub snapshots: Vec<Snapshot>,
    pub unreadable: Vec<UnreadableRecord>,
    /// Hosts with snapshots that are invalid because their signing key had been removed.
    pub revoked_hosts: Vec<String>,
    /// Why the newest epoch record cannot be read, if so.
    pub epoch_damage: Option<String>,
    /// Empty until [`Self::read_dates`].
    pub dates: DateEvidence,
    /// True if records were left unread; see [`partial`].
    pub is_partial: bool,
    /// The hosts of which only the newest records were read, by their names in keys.
    pub partially_read_hosts: BTreeSet<String>,
    /// True if those hosts may have newer records that were not listed; see [`outline`].
    pub is_outline: bool,
    /// Snapshots that the ledger has, that nobody has forgotten, and that the store does not list.
    pub missing: Vec<SnapshotId>,
}

/// The chosen snapshot, with remarks on the choice.
#[derive(Clone, Debug)]
pub struct ChosenSnapshot {
    pub snapshot: Snapshot,
    /// Says which snapshot was chosen, if others could have been meant.
    pub note: Option<String>,
    /// Names snapshots that were skipped because of their dates.
    pub warning: Option<String>,
    /// Names snapshots that were skipped because they cannot be read.
    pub damage: Option<SkipWarning>,
}

impl SnapshotList {
    pub fn read(client: &Client, keyring: &Keyring) -> Result<Self, SnapshotError> {
        keyring.meta_identities("listing snapshots")?;
        let (visibility, damage) = visible::Visibility::read_despite_damage(client, keyring)?;
        Ok(Self::of(&visibility, damage, listing::list_all(client, keyring)?, |_| true)
            .confirm_missing(client, keyring))
    }

    fn of(
        visibility: &visible::Visibility,
        epoch_damage: Option<String>,
        listed: Vec<super::StoredSnapshot>,
        is_expected: impl Fn(&SnapshotId) -> bool,
    ) -> Self {
        let stored: HashSet<SnapshotId> = listed.iter().map(|entry| entry.id).collect();
        let mut missing: Vec<SnapshotId> = visibility.ledger.difference(&stored).copied().collect();
        missing.retain(|id| is_expected(id) && !visibility.decisions.is_forgotten(id));
        missing.sort_unstable();
        let (listed, revoked) = visible::filter_visible(visibility, listed);
        let mut snapshot_list = Self { epoch_damage, revoked_hosts: revoked, missing, ..Self::default() };
        for entry in listed {
            match entry.snapshot {
                Ok(snapshot) => snapshot_list.snapshots.push(snapshot),
                Err(error) => {
                    snapshot_list.unreadable.push(UnreadableRecord {
                        id: entry.id,
                        host: entry.host,
                        reason: error.reason(),
                        is_withheld: error.is_withheld(),
                        is_key_too_old: error.kind() == ErrorKind::Key,
                    });
                }
            }
        }
        snapshot_list
    }

    /// Reads the evidence for the dates of the snapshots, which choosing by a time needs.
    pub fn read_dates(&mut self, client: &Client, keyring: &Keyring) -> Result<(), SnapshotError> {
        let fully_read = self.snapshots.iter().filter(|one| !self.is_abridged(one));
        let prefixes: BTreeSet<String> = if self.is_outline {
            fully_read.map(|one| partial::folder_of(&host_for_key(&one.host))).collect()
        } else {
            [ObjectKind::Snapshot.prefix().to_owned()].into()
        };
        self.dates = DateEvidence::read_in(client, keyring, &self.snapshots, &prefixes)
            .map_err(SnapshotError::Store)?;
        Ok(())
    }

    /// Like [`Self::read`], plus the data needed to resolve `names`.
    pub fn read_for(
        client: &Client,
        keyring: &Keyring,
        names: &[SnapshotName],
    ) -> Result<Self, SnapshotError> {
        let mut snapshot_list = Self::read(client, keyring)?;
        if names.iter().any(|name| matches!(name.base, SnapshotSelector::Time(_))) {
            snapshot_list.read_dates(client, keyring)?;
        }
        Ok(snapshot_list)
    }

    /// Names the unreadable snapshots of the selected hosts, if there are any.
    pub fn damage_warning(&self, matches_host: impl Fn(&str) -> bool) -> Option<SkipWarning> {
        let mut damaged = self.unreadable.iter().filter(|one| matches_host(&one.host)).peekable();
        let is_key_too_old = self.epoch_damage.is_none() && damaged.clone().all(|one| one.is_key_too_old);
        if damaged.peek().is_none() {
            return self.epoch_damage.clone().map(SkipWarning::damage);
        }
        let describe =
            |one: &UnreadableRecord| format!("{} of {} ({})", one.id.short(), one.host, one.reason);
        let listed: Vec<String> = damaged.by_ref().take(LISTED_MAX).map(describe).collect();
        let more = match damaged.count() {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        let listed = listed.join(", ");
        if is_key_too_old {
            let text = format!("skipped snapshots that cannot be checked: {listed}{more}");
            return Some(SkipWarning { text, kind: ErrorKind::Key });
        }
        let text = format!("skipped unreadable snapshots: {listed}{more}");
        Some(SkipWarning::damage(format!("{text}; `lifeboat check` reports what is damaged")))
    }

    /// Finds the snapshot called `name` among those that `filter` matches.
    pub fn choose(
        &self,
        name: &SnapshotName,
        filter: &SnapshotFilter,
        now: Timestamp,
    ) -> Result<ChosenSnapshot, SnapshotError> {
        let matches_host = |host: &str| {
            filter.matches_host(host)
                && name.host.as_ref().is_none_or(|wanted| name::host_matches(wanted, host))
        };
        let is_candidate = |snapshot: &&Snapshot| name.admits(snapshot) && filter.matches(snapshot);
        let mut candidates: Vec<&Snapshot> = self.snapshots.iter().filter(is_candidate).collect();
        let names_host = name.host.is_some() || !filter.hosts.is_empty();
        let is_own_host = !names_host
            && !matches!(name.base, SnapshotSelector::Id(_))
            && candidates.iter().any(|snapshot| filter.is_own(snapshot));
        let has_other_hosts = is_own_host && candidates.extract_if(.., |one| !filter.is_own(one)).count() > 0;
        let other_machine_newest = match (&name.base, &filter.machine, &name.host) {
            (SnapshotSelector::Latest | SnapshotSelector::Time(_), Some(machine), None) => {
                retain_own_machine(&mut candidates, machine)
            }
            _ => None,
        };
        // This host's remaining snapshots all come from this machine, though perhaps before a reinstall.
        let series_of = if other_machine_newest.is_some() { series_of_host } else { series };
        let misdated = misdated_ids(&candidates, now);
        let spec = || format!("{name}{filter}");
        let newest = |is_selected: &dyn Fn(&Snapshot) -> bool| {
            candidates.iter().rposition(|snapshot| is_selected(snapshot))
        };
        let mut date_warning = None;
        let found = match &name.base {
            SnapshotSelector::Id(digits) => return self.choose_by_id(digits, &candidates, name, &spec()),
            SnapshotSelector::Latest => {
                let by_date = newest(&|snapshot| !misdated.contains(&snapshot.id)).or(newest(&|_| true));
                by_date.inspect(|at| reorder_misdated(&mut candidates, *at))
            }
            SnapshotSelector::Time(text) => {
                let time = period::parse_lenient(text, now)
                    .map_err(|why| SnapshotError::InvalidTime { spec: text.clone(), why })?;
                let newest_by_claim = newest(&|snapshot| snapshot.time <= time.last);
                let counter_evidence =
                    |snapshot: &Snapshot| self.dates.evidence_of_later_start(snapshot, time.last);
                // A slow clock has also read the time that was asked for, so an import of any age is the worse answer.
                let has_slow_clock =
                    newest_by_claim.is_some_and(|at| self.dates.suggests_slow_clock(candidates[at]));
                let newest_by_evidence =
                    newest(&|snapshot| snapshot.time <= time.last && counter_evidence(snapshot).is_none())
                        .filter(|at| !has_slow_clock || candidates[*at].imported.is_none());
                date_warning = newest_by_claim.and_then(|at| {
                    Some(misdated_warning(
                        candidates[at],
                        counter_evidence(candidates[at])?,
                        newest_by_evidence.is_some(),
                    ))
                });
                newest_by_evidence.or(newest_by_claim)
            }
        };
        let Some(found) = found else { return Err(self.not_found_error(spec(), &candidates, matches_host)) };
        let snapshot = step_back(&candidates, found, name, series_of)?;
        let series: BTreeSet<String> = candidates.iter().map(|snapshot| series(snapshot)).collect();
        let note = (series.len() > 1
            || has_other_hosts
            || snapshot.twin.is_some()
            || other_machine_newest.is_some()
            || matches!(name.base, SnapshotSelector::Time(_)))
        .then(|| {
            format!(
                "{name} is {}{}",
                describe(snapshot),
                same_name_note(snapshot, &candidates, other_machine_newest)
            )
        });
        let warning = (name.base == SnapshotSelector::Latest)
            .then(|| future_date_warning(&candidates, found, &misdated, now))
            .flatten()
            .or(date_warning);
        let host = names_host.then_some(&snapshot.host);
        let damage = self.damage_warning(matches_host).or_else(|| {
            self.missing_warning(host, name.base == SnapshotSelector::Latest && name.steps_back == 0)
        });
        Ok(ChosenSnapshot { snapshot: snapshot.clone(), note, warning, damage })
    }

    fn choose_by_id(
        &self,
        digits: &str,
        candidates: &[&Snapshot],
        name: &SnapshotName,
        spec: &str,
    ) -> Result<ChosenSnapshot, SnapshotError> {
        let is_selected = |id: &SnapshotId| id.to_string().starts_with(digits);
        let matching: Vec<usize> =
            (0..candidates.len()).filter(|at| is_selected(&candidates[*at].id)).collect();
        let damaged = self.unreadable.iter().find(|one| is_selected(&one.id));
        match (&matching[..], damaged) {
            ([one], None) => {
                let snapshot = step_back(candidates, *one, name, series)?.clone();
                Ok(ChosenSnapshot { snapshot, note: None, warning: None, damage: None })
            }
            ([], Some(one)) => Err(one.error()),
            ([], None) => Err(SnapshotError::NotFound { spec: spec.to_owned() }),
            (several, damaged) => Err(SnapshotError::Ambiguous {
                spec: digits.to_owned(),
                count: several.len() + usize::from(damaged.is_some()),
            }),
        }
    }

    /// Explains why nothing was found, and lists similar snapshots.
    fn not_found_error(
        &self,
        spec: String,
        candidates: &[&Snapshot],
        matches_host: impl Fn(&str) -> bool,
    ) -> SnapshotError {
        if let Some(oldest) = candidates.first() {
            return SnapshotError::TooOld { spec, oldest: describe(oldest) };
        }
        if let Some(one) = self.unreadable.iter().find(|one| matches_host(&one.host)) {
            return one.error();
        }
        let series: BTreeSet<String> = self.snapshots.iter().map(series).collect();
        if series.is_empty() {
            return SnapshotError::NotFound { spec };
        }
        let available = series.into_iter().take(10).collect::<Vec<_>>().join("; ");
        SnapshotError::NoMatch { spec, available: format!("there are snapshots of {available}") }
    }

    /// A short name for `snapshot`: `latest@HOST/JOB` if it is the newest, otherwise its short id.
    pub fn name_of(&self, snapshot: &Snapshot) -> String {
        let is_same_series =
            |other: &&Snapshot| host_of(other) == host_of(snapshot) && other.job == snapshot.job;
        let newest = self.snapshots.iter().rfind(is_same_series).map(|newest| self.last_created(newest));
        let name =
            SnapshotName { host: Some(host_of(snapshot)), job: snapshot.job.clone(), ..SnapshotName::LATEST };
        // Job names with special characters cannot be typed in this syntax.
        let is_plain =
            name.to_string().bytes().all(|byte| byte.is_ascii_alphanumeric() || b"@/._-".contains(&byte));
        match newest {
            Some(newest) if newest.id == snapshot.id && is_plain => name.to_string(),
            _ => snapshot.id.short(),
        }
    }

    /// The newest snapshot of each host and job, newest first. Future-dated snapshots are a last resort. Imported
    /// snapshots are used only for a host that has no others.
    pub fn newest_of_each(&self, now: Timestamp) -> Vec<&Snapshot> {
        let native = self.snapshots.iter().filter(|one| one.trusted_import().is_none());
        let hosts: HashSet<&str> = native.map(Snapshot::current_host).collect();
        let is_current =
            |one: &&Snapshot| one.trusted_import().is_none() || !hosts.contains(one.current_host());
        let all: Vec<&Snapshot> = self.snapshots.iter().filter(is_current).collect();
        let misdated = misdated_ids(&all, now);
        let is_misdated = |snapshot: &&Snapshot| misdated.contains(&snapshot.id);
        let (misdated_snapshots, well_dated): (Vec<&Snapshot>, Vec<&Snapshot>) =
            all.into_iter().rev().partition(is_misdated);
        let mut seen = HashSet::new();
        let by_date =
            well_dated.into_iter().chain(misdated_snapshots).filter(|snapshot| seen.insert(series(snapshot)));
        by_date.map(|snapshot| self.last_created(snapshot)).collect()
    }

    /// The snapshot really made last: `newest`, unless a slow clock gave a later one an earlier date.
    fn last_created<'a>(&'a self, newest: &'a Snapshot) -> &'a Snapshot {
        let later = self.snapshots.iter().filter(|one| is_backdated(one, newest));
        later.max_by_key(|one| one.number()).unwrap_or(newest)
    }

    /// Warnings about misdated snapshots that `newest_of_each` skips or falls back on.
    pub fn date_warnings(&self, now: Timestamp) -> Vec<String> {
        let misdated = misdated_ids(&self.snapshots.iter().collect::<Vec<_>>(), now);
        let mut by_series: BTreeMap<String, Vec<&Snapshot>> = BTreeMap::new();
        self.snapshots
            .iter()
            .for_each(|snapshot| by_series.entry(series(snapshot)).or_default().push(snapshot));
        let warning = |snapshots: &Vec<&Snapshot>| {
            let newest_index = snapshots.iter().rposition(|snapshot| !misdated.contains(&snapshot.id));
            future_date_warning(snapshots, newest_index.unwrap_or(snapshots.len() - 1), &misdated, now)
        };
        by_series.values().filter_map(warning).collect()
    }
}

/// Finds the snapshot called `name`. Other records are read too, unless the name is a plain id.
pub fn choose(
    client: &Client,
    keyring: &Keyring,
    name: &SnapshotName,
    filter: &SnapshotFilter,
    now: Timestamp,
) -> Result<ChosenSnapshot, SnapshotError> {
    match &name.base {
        SnapshotSelector::Id(digits)
            if name.steps_back == 0 && name.host.is_none() && name.job.is_none() && !filter.narrows() =>
        {
            let (snapshot, damage) = listing::find_despite_damage(client, keyring, digits)?;
            Ok(ChosenSnapshot {
                snapshot,
                note: None,
                warning: None,
                damage: damage.map(SkipWarning::damage),
            })
        }
        _ => {
            let list = SnapshotList::read_to_choose(client, keyring, name, filter, now)?;
            match list.choose(name, filter, now) {
                Err(_) if list.is_partial => {
                    SnapshotList::read_for(client, keyring, std::slice::from_ref(name))?
                        .choose(name, filter, now)
                }
                chosen => chosen,
            }
        }
    }
}

/// The series of a snapshot: its host and job, or its sources if it has no job.
pub fn series(snapshot: &Snapshot) -> String {
    series_on(&host_of(snapshot), snapshot)
}

/// Like [`series`], but does not distinguish machines that share a host name.
fn series_of_host(snapshot: &Snapshot) -> String {
    series_on(&snapshot.host, snapshot)
}

fn series_on(host: &str, snapshot: &Snapshot) -> String {
    match &snapshot.job {
        Some(job) => format!("{host}, job {job}"),
        None if snapshot.sources.len() <= format::PATHS_LISTED_MAX => {
            format!("{host} ({})", format::paths(&snapshot.sources))
        }
        // The hash distinguishes source lists that are abbreviated to the same text.
        None => {
            let hash = blake3::hash(snapshot.sources.join("\0").as_bytes()).to_hex();
            format!("{host} ({}, list {})", format::paths(&snapshot.sources), &hash[..12])
        }
    }
}

/// A snapshot's host name, plus the machine's short name if several machines share the host name.
pub fn host_of(snapshot: &Snapshot) -> String {
    match &snapshot.twin {
        Some(twin) => format!("{}[{twin}]", snapshot.current_host()),
        None => snapshot.current_host().to_owned(),
    }
}

/// Removes the snapshots of other machines that share this machine's host name, and returns their newest
/// snapshot. Does nothing if this machine has no snapshots. Keeps the snapshots of a machine that stopped
/// before this one started, because that may be this machine before a reinstall.
fn retain_own_machine<'a>(candidates: &mut Vec<&'a Snapshot>, machine: &str) -> Option<&'a Snapshot> {
    let is_own = |one: &Snapshot| one.machine.as_ref().is_some_and(|one| one.has_identity(machine));
    let newest_own = *candidates.iter().rfind(|one| is_own(one))?;
    let machine_since = newest_own.machine.as_ref().map_or(newest_own.time, |machine| machine.since);
    // This machine still exists, so a later machine is not its replacement, however long the gap.
    let is_later = |one: &Snapshot| one.machine.is_some() && !is_own(one) && one.time > newest_own.time;
    let is_other =
        |one: &&Snapshot| one.host == newest_own.host && (one.twin != newest_own.twin || is_later(one));
    let others: Vec<&Snapshot> = candidates.iter().copied().filter(is_other).collect();
    let overlaps_own =
        |one: &&Snapshot| others.iter().any(|other| other.twin == one.twin && other.time >= machine_since);
    candidates.retain(|one| !is_other(one) || !overlaps_own(one));
    others.last().copied()
}

/// Names the newest snapshot of another machine that has the same host name.
fn same_name_note(chosen: &Snapshot, candidates: &[&Snapshot], others: Option<&Snapshot>) -> String {
    let is_other = |one: &&Snapshot| one.host == chosen.host && one.twin != chosen.twin;
    let other =
        others.filter(|one| is_other(one)).or_else(|| candidates.iter().copied().rfind(is_other)).or(others);
    match other.filter(|_| chosen.twin.is_some() || others.is_some()) {
        Some(other) => format!(
            "; another machine is called {} too, and its newest snapshot is {} from {}",
            other.host,
            other.id.short(),
            format::timestamp(other.time)
        ),
        None => String::new(),
    }
}

/// A warning that the evidence `evidence` contradicts the date of `snapshot`.
pub fn misdated_warning(snapshot: &Snapshot, evidence: EarliestCompletion, is_skipped: bool) -> String {
    let (snapshot, why) = (describe(snapshot), evidence.describe());
    if is_skipped {
        format!("skipped {snapshot}: {why}; use its id to choose it")
    } else {
        format!("{snapshot}, may be newer than its date: {why}; there is no earlier backup")
    }
}

/// Id, host, job and time of a snapshot, for messages.
pub fn describe(snapshot: &Snapshot) -> String {
    format!("{} of {}, {}", snapshot.id.short(), series(snapshot), format::timestamp(snapshot.time))
}

/// Steps back `name.back` snapshots from index `index`, within the same host and job.
fn step_back<'a>(
    candidates: &[&'a Snapshot],
    index: usize,
    name: &SnapshotName,
    series: fn(&Snapshot) -> String,
) -> Result<&'a Snapshot, SnapshotError> {
    let target_series = series(candidates[index]);
    let mut earlier = candidates[..=index].iter().rev().filter(|snapshot| series(snapshot) == target_series);
    earlier.nth(name.steps_back).copied().ok_or_else(|| {
        let count = candidates[..=index].iter().filter(|snapshot| series(snapshot) == target_series).count();
        let (count, newest) = (format::pluralize(count as u64, "snapshot", "snapshots"), candidates[index]);
        let series_name = match &newest.job {
            Some(job) => format!("job {job}"),
            None => format::paths(&newest.sources),
        };
        let suffix = if name.base == SnapshotSelector::Latest { "" } else { " up to then" };
        let available = format!("{} has only {count} of {series_name}{suffix}", newest.host);
        SnapshotError::NoMatch { spec: name.to_string(), available }
    })
}

/// The snapshots that a wrong clock has dated in the future.
///
/// A date after `now` is wrong if a later snapshot of the same host has an earlier date, or if it is more
/// than a day ahead. If this machine's own clock is wrong, as in some rescue systems, only the first test
/// applies.
fn misdated_ids(candidates: &[&Snapshot], now: Timestamp) -> HashSet<SnapshotId> {
    let mut in_order: Vec<&Snapshot> = candidates.to_vec();
    in_order.sort_by_key(|snapshot| std::cmp::Reverse(snapshot.sequence));
    let is_clock_wrong = clock::is_impossible(now);
    let mut earliest: HashMap<&str, Timestamp> = HashMap::new();
    let mut misdated = HashSet::new();
    for snapshot in in_order {
        let later = earliest.entry(&snapshot.host).or_insert(snapshot.time);
        let has_later_with_earlier_date = *later < snapshot.time;
        *later = snapshot.time.min(*later);
        if snapshot.time > now
            && (has_later_with_earlier_date || (is_far_ahead(snapshot, now) && !is_clock_wrong))
        {
            misdated.insert(snapshot.id);
        }
    }
    misdated
}

/// True if the same machine and job made `one` after `other`, but a slow clock dated it earlier.
fn is_backdated(snapshot: &Snapshot, other: &Snapshot) -> bool {
    snapshot.finished < other.time.min(other.finished)
        && snapshot
            .number()
            .zip(other.number())
            .is_some_and(|(one, other)| one.0 == other.0 && one.1 > other.1)
        && series(snapshot) == series(other)
}

/// Moves snapshots that were made after `newest`, but dated earlier, to the end of `..=newest`.
fn reorder_misdated(candidates: &mut [&Snapshot], newest: usize) {
    let by_date = candidates[newest];
    candidates[..=newest].sort_by_key(|one| one.number().filter(|_| is_backdated(one, by_date)));
}

fn is_far_ahead(snapshot: &Snapshot, now: Timestamp) -> bool {
    snapshot.time.seconds > now.seconds.saturating_add(AHEAD_MAX_SECONDS)
}

/// A warning if the chosen snapshot is future-dated, or if future-dated snapshots were skipped.
fn future_date_warning(
    candidates: &[&Snapshot],
    index: usize,
    misdated: &HashSet<SnapshotId>,
    now: Timestamp,
) -> Option<String> {
    let is_misdated = |snapshot: &&&Snapshot| misdated.contains(&snapshot.id);
    if is_far_ahead(candidates[index], now) {
        let now = format::timestamp(now);
        let snapshot = describe(candidates[index]);
        return Some(format!("{snapshot}, is dated in the future: this machine's clock says {now}"));
    }
    let skipped_count = candidates[index..].iter().filter(is_misdated).count() as u64;
    let last = candidates[index..].iter().rfind(is_misdated)?;
    let others = match skipped_count {
        1 => String::new(),
        _ => format!(" and {} more", format::count(skipped_count - 1)),
    };
    Some(format!(
        "skipped {}{others}: dated in the future by a wrong clock; use its id to choose it",
        describe(last)
    ))
}

#[cfg(test)]
pub(crate) mod fixture;
#[cfg(test)]
mod tests;
