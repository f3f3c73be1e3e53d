//! Distinguishes machines that share a host name, such as clones or containers called `localhost`.
//!
//! Each snapshot records its machine's ids, its kernel's host name, and the time of its first snapshot. A difference in
//! any id or name counts. A reinstalled or renamed machine at first looks like a second one, but must still find its
//! old snapshots. So machines that were active during the same period are always distinct, whereas a machine that
//! started after another stopped is merged with it once the earlier one has been silent for two weeks. All code that
//! groups snapshots by host uses this rule, so that retention, look-up and rescue agree. Otherwise identical clones are
//! detected by their [`BackupCounter`].

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fs;
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::base::hex;
use crate::base::time::Timestamp;
use crate::crypto::derive::random_bytes;
use crate::repo::layout::host_for_key;
use crate::repo::snapshot::{Snapshot, SnapshotMachine};
use crate::sys::error::SysResult;
use crate::sys::file::{atomic_write, create_private_dir};
use crate::sys::process;

/// The file in the state directory that holds the machine id if the system provides none.
const ID_FILE: &str = "machine";
/// The file with the time, in Unix seconds, of this machine's first snapshot in a repository.
const SINCE_FILE: &str = "since";
/// The file with two identities: this machine's, and that of the lost machine that it replaces.
const SUCCESSOR_FILE: &str = "machine-succeeds";
/// Minimum length of a usable system id.
const ID_MIN_LEN: usize = 8;
/// Length of the id prefix used as a machine's short name.
const SHORT_NAME_CHARS: usize = 4;
/// A machine is considered replaced once its last snapshot trails its host's newest by this much.
const REPLACED_AFTER_SECONDS: i64 = 14 * 24 * 3600;
/// This many single-snapshot machines are treated as one machine without lasting state: a container.
pub(crate) const EPHEMERAL_MACHINES_MIN: usize = 3;
/// Maximum lifetime of a container that runs several jobs under one id; its successor has another name.
pub(crate) const SHORT_LIVED_SECONDS: i64 = 6 * 3600;
/// The file with the host name under which this machine has made snapshots since that time.
const NAME_FILE: &str = "machine-name";
/// Separates the ids from the name.
const NAME_SEPARATOR: char = '/';
/// Separates the system id from the hardware id, which only root can read.
const HARDWARE_SEPARATOR: char = '.';

/// Counts the backups made with one state directory. Copies of the directory continue to count independently.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupCounter {
    /// Random; generated with the first backup from this directory.
    pub token: String,
    pub count: u64,
}

impl BackupCounter {
    /// Counts a backup of `host`; `None` if that cannot be kept in `repository_dir`.
    pub(crate) fn next(repository_dir: &Path, host: &str) -> Option<Self> {
        let file = repository_dir.join(format!("tally-{}", host_for_key(host)));
        let last: Option<Self> = fs::read(&file).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        let Self { token, count } =
            last.unwrap_or_else(|| Self { token: hex::encode(&random_bytes::<8>()), count: 0 });
        let next = Self { token, count: count.saturating_add(1) };
        atomic_write(&file, &serde_json::to_vec(&next).ok()?).ok().map(|()| next)
    }
}

impl SnapshotMachine {
    /// The string that distinguishes this machine from others; compare with [`is_same_machine`].
    pub fn identity(&self) -> String {
        self.name
            .as_ref()
            .map_or_else(|| self.id.clone(), |name| format!("{}{NAME_SEPARATOR}{name}", self.id))
    }

    pub fn has_identity(&self, identity: &str) -> bool {
        is_same_machine(&self.identity(), identity)
    }
}

/// This machine's [`SnapshotMachine::identity`], if it has an id.
pub(crate) fn own_identity(state_dir: &Path) -> Option<String> {
    let (id, name) = effective_identity(state_dir, own_id(state_dir)?, own_name());
    Some(format!("{id}{NAME_SEPARATOR}{name}"))
}

/// Makes the snapshots of this machine continue those of `lost`, for as long as it keeps its present ids and name.
pub fn take_over_identity(state_dir: &Path, lost: &SnapshotMachine) -> SysResult<()> {
    let Some(id) = own_id(state_dir).or_else(|| new_id(state_dir)) else { return Ok(()) };
    atomic_write(
        &state_dir.join(SUCCESSOR_FILE),
        format!("{id}{NAME_SEPARATOR}{}\n{}\n", own_name(), lost.identity()).as_bytes(),
    )
}

/// The id and name under which the machine that has `id` and `name` makes its snapshots.
fn effective_identity(state_dir: &Path, id: String, name: String) -> (String, String) {
    let text = fs::read_to_string(state_dir.join(SUCCESSOR_FILE)).unwrap_or_default();
    match text.lines().collect::<Vec<_>>()[..] {
        [own, lost] if is_same_machine(own, &format!("{id}{NAME_SEPARATOR}{name}")) => {
            let (lost_id, lost_name) = split_name(lost);
            (lost_id.to_owned(), lost_name.map_or(name, str::to_owned))
        }
        _ => (id, name),
    }
}

/// Gives an id to a machine whose system has none.
fn new_id(state_dir: &Path) -> Option<String> {
    let id = hex::encode(&random_bytes::<16>());
    let (temp_path, file) = (state_dir.join(format!("{ID_FILE}-{id}")), state_dir.join(ID_FILE));
    create_private_dir(state_dir).and_then(|()| atomic_write(&temp_path, id.as_bytes())).ok()?;
    // Creating a hard link never overwrites, so concurrent first backups agree on one id.
    if fs::hard_link(&temp_path, &file).is_err() && own_id(state_dir).is_none() {
        let _ = fs::rename(&temp_path, &file);
    }
    let _ = fs::remove_file(&temp_path);
    own_id(state_dir)
}

fn own_name() -> String {
    host_for_key(&process::host_name())
}

fn own_id(state_dir: &Path) -> Option<String> {
    let read = |path: &Path| Some(fs::read_to_string(path).ok()?.trim().to_owned());
    if let Some(text) = read(&state_dir.join(ID_FILE)).filter(|text| !text.is_empty()) {
        return Some(short_hash(&text));
    }
    let read = |path| read(path).filter(|text| text.len() >= ID_MIN_LEN && text != "uninitialized");
    let system = short_hash(&read(Path::new("/etc/machine-id"))?);
    // Add the hardware id, because clones often share the system id.
    Some(match read(Path::new("/sys/class/dmi/id/product_uuid")) {
        Some(hardware) => format!("{system}{HARDWARE_SEPARATOR}{}", short_hash(&hardware)),
        None => system,
    })
}

/// The record of this machine for a snapshot made at `now`. The time of its first snapshot is kept in
/// `repository_dir`. `None` if the machine has no id and none can be saved.
pub(crate) fn this_machine(
    state_dir: &Path,
    repository_dir: &Path,
    now: Timestamp,
) -> Option<SnapshotMachine> {
    let write = |dir: &Path, name: &str, text: &str| {
        create_private_dir(dir).and_then(|()| atomic_write(&dir.join(name), text.as_bytes()))
    };
    let (id, name) =
        effective_identity(state_dir, own_id(state_dir).or_else(|| new_id(state_dir))?, own_name());
    let file = repository_dir.join(SINCE_FILE);
    let recorded_since = fs::read_to_string(&file).ok().and_then(|text| text.parse().ok());
    let recorded_since = recorded_since.map(|seconds| Timestamp { seconds, nanos: 0 });
    // Older versions stored this time as the mtime of an empty file.
    let recorded_since = recorded_since.or_else(|| Some(fs::metadata(&file).ok()?.modified().ok()?.into()));
    let recorded_name = fs::read_to_string(repository_dir.join(NAME_FILE)).ok();
    // A clone inherits these files from the original machine, but its own history starts now.
    let recorded_since = recorded_since.filter(|_| recorded_name.as_ref().is_none_or(|named| *named == name));
    if recorded_name.as_ref() != Some(&name) {
        let _ = write(repository_dir, NAME_FILE, &name);
    }
    // Keep `since` even if the clock is set back: it determines which sequence numbers are comparable.
    let since = recorded_since.unwrap_or(now);
    if recorded_since.is_none() {
        // If this write fails, the next snapshot tries again.
        let _ = write(repository_dir, SINCE_FILE, &since.seconds.to_string());
    }
    Some(SnapshotMachine { id, since, sequence: None, name: Some(name), tally: None })
}

/// Hashes `text` into a short id that does not reveal it.
fn short_hash(text: &str) -> String {
    let hash = blake3::Hasher::new_derive_key("lifeboat v1 machine").update(text.as_bytes()).finalize();
    hex::encode(&hash.as_bytes()[..8])
}

/// The ids and the name in an identity.
fn split_name(identity: &str) -> (&str, Option<&str>) {
    identity.split_once(NAME_SEPARATOR).map_or((identity, None), |(id, name)| (id, Some(name)))
}

/// The system's id and the hardware's.
fn split_ids(identity: &str) -> (&str, Option<&str>) {
    let id = split_name(identity).0;
    id.split_once(HARDWARE_SEPARATOR).map_or((id, None), |(system, hardware)| (system, Some(hardware)))
}

/// True if two identities can belong to one machine. Only root can read the hardware's id, and earlier releases
/// record no name: a part that either identity lacks is not compared.
pub fn is_same_machine(one: &str, other: &str) -> bool {
    let names = split_name(one).1.zip(split_name(other).1);
    let ((one, hardware), (other, other_hardware)) = (split_ids(one), split_ids(other));
    one == other
        && hardware.zip(other_hardware).is_none_or(|(one, other)| one == other)
        && names.is_none_or(|(one, other)| one.eq_ignore_ascii_case(other))
}

/// The period during which a machine made snapshots.
#[derive(Clone, Debug)]
struct ActivePeriod {
    machine: String,
    first: Timestamp,
    last: Timestamp,
    /// True if the machine only ever made one snapshot.
    is_single: bool,
}

/// Sets `twin` in each snapshot whose host name is shared by several machines.
pub fn label_clones<'a>(snapshots: impl Iterator<Item = &'a mut Snapshot>) {
    let mut hosts: BTreeMap<String, Vec<&mut Snapshot>> = BTreeMap::new();
    for snapshot in snapshots {
        hosts.entry(snapshot.host.clone()).or_default().push(snapshot);
    }
    for mut snapshots in hosts.into_values() {
        continue_numbering(&mut snapshots);
        restart_numbering(&mut snapshots);
        drop_changing_names(&mut snapshots);
        let names = lineage_names(&active_periods(&snapshots));
        for snapshot in snapshots {
            snapshot.twin =
                snapshot.machine.as_ref().and_then(|machine| names.get(&machine.identity()).cloned());
        }
    }
}

/// A machine that has lost its state directory has a new `since`, but continues the sequence numbers from the store. If
/// its clock is also slow, only those numbers show which snapshot is newer. So this restores its earlier `since`, which
/// makes the numbers comparable.
fn continue_numbering(snapshots: &mut [&mut Snapshot]) {
    let numbering_key = |machine: &SnapshotMachine| (machine.identity(), machine.since.seconds);
    // The numbers of copies and rewritten snapshots are in the order in which those were made.
    let originals = snapshots.iter().filter(|one| one.origin.is_none() && one.replaces.is_none());
    let mut records: Vec<(&Snapshot, &SnapshotMachine)> = originals
        .filter_map(|one| Some((&**one, one.machine.as_ref().filter(|machine| machine.name.is_some())?)))
        .collect();
    records.sort_by_key(|(one, machine)| (&machine.id, &machine.name, one.sequence));
    let mut inherited_since: HashMap<(String, i64), Timestamp> = HashMap::new();
    for machine_records in
        records.chunk_by(|(_, one), (_, next)| (&one.id, &one.name) == (&next.id, &next.name))
    {
        let mut newest = machine_records[0];
        for &(snapshot, machine) in machine_records {
            // Numbering continued from the store begins at the time of its newest record, in milliseconds. A merely
            // higher number proves nothing: a machine that finds no records begins at 1, and the records may reappear.
            let has_seen_newest = snapshot.sequence / 1000 + 1 >= newest.0.time.seconds.unsigned_abs();
            if snapshot.time >= newest.0.time {
                newest = (snapshot, machine);
            } else if has_seen_newest && snapshot.finished < newest.0.time.min(newest.0.finished) {
                let since = inherited_since.get(&numbering_key(newest.1)).copied().unwrap_or(newest.1.since);
                inherited_since.insert(numbering_key(machine), since);
            }
        }
    }
    for machine in
        snapshots.iter_mut().filter_map(|one| one.machine.as_mut()).filter(|_| !inherited_since.is_empty())
    {
        machine.since = inherited_since.get(&numbering_key(machine)).copied().unwrap_or(machine.since);
    }
}

/// A machine that is rolled back with its store uses its numbers again, and a mirror may bring the earlier snapshots
/// back. From the first repeated number on, this gives the snapshots a new `since`, so that dates decide between the two.
fn restart_numbering(snapshots: &mut [&mut Snapshot]) {
    let mut by_date =
        Vec::from_iter(snapshots.iter_mut().filter(|one| one.origin.is_none() && one.replaces.is_none()));
    by_date.sort_by_key(|one| one.time);
    let mut numberings: HashMap<(String, i64), (Timestamp, HashSet<u64>)> = HashMap::new();
    for snapshot in by_date {
        let Some(machine) = &mut snapshot.machine else { continue };
        let numbering = numberings.entry((machine.identity(), machine.since.seconds));
        let (since, used) = numbering.or_insert_with(|| (machine.since, HashSet::new()));
        if !used.insert(snapshot.sequence) {
            (*since, *used) =
                (snapshot.time.max(since.plus(Duration::from_secs(1))), [snapshot.sequence].into());
        }
        machine.since = *since;
    }
}

/// Ignores the host names of a machine that changes them all the time, as a container or a laptop may. Such a machine's
/// backup counter rises monotonically, unlike that of a set of clones.
fn drop_changing_names(snapshots: &mut [&mut Snapshot]) {
    let mut states: BTreeMap<(String, String), Vec<&mut SnapshotMachine>> = BTreeMap::new();
    for machine in snapshots.iter_mut().filter_map(|one| one.machine.as_mut()) {
        if let Some(counter) = &machine.tally {
            states.entry((machine.id.clone(), counter.token.clone())).or_default().push(machine);
        }
    }
    for mut machines in states.into_values() {
        let count = |machine: &SnapshotMachine| machine.tally.as_ref().map(|tally| tally.count);
        machines.sort_by_key(|machine| machine.sequence);
        let is_increasing =
            machines.windows(2).all(|pair| count(pair[0]) < count(pair[1]) || pair[0] == pair[1]);
        if is_increasing
            && machines.chunk_by(|one, next| one.name == next.name).count() >= EPHEMERAL_MACHINES_MIN
        {
            machines.iter_mut().for_each(|machine| machine.name = None);
        }
    }
}

fn active_periods(snapshots: &[&mut Snapshot]) -> Vec<ActivePeriod> {
    let mut periods: Vec<ActivePeriod> = Vec::new();
    for snapshot in snapshots {
        // Skip snapshots that predate machine ids: they are no evidence of another machine.
        let Some(machine) = &snapshot.machine else { continue };
        let identity = machine.identity();
        match periods.iter_mut().find(|span| span.machine == identity) {
            Some(span) => {
                span.first = span.first.min(machine.since);
                span.last = span.last.max(snapshot.time);
                span.is_single = false;
            }
            None => {
                let (first, last) = (machine.since.min(snapshot.time), snapshot.time);
                let is_single = first.seconds == last.seconds;
                periods.push(ActivePeriod { machine: identity, first, last, is_single });
            }
        }
    }
    periods.sort_by_key(|span| span.first);
    periods
}

/// A lineage: machines that replaced one another, and are treated as one.
type MachineLineage<'a> = Vec<&'a ActivePeriod>;

/// Maps each machine id to its lineage's unique name. Empty if there is one lineage.
fn lineage_names(periods: &[ActivePeriod]) -> HashMap<String, String> {
    let newest = periods.iter().map(|span| span.last.seconds).max().unwrap_or(0);
    let has_ephemeral_machines =
        periods.iter().filter(|span| span.is_single).count() >= EPHEMERAL_MACHINES_MIN;
    let mut lineages: Vec<MachineLineage<'_>> = Vec::new();
    for period in periods {
        let is_brief = |one: &&ActivePeriod| {
            split_name(&one.machine).0 == split_name(&period.machine).0
                && one.last.seconds - one.first.seconds <= SHORT_LIVED_SECONDS
        };
        let is_ephemeral =
            is_brief(&period) && periods.iter().filter(is_brief).count() >= EPHEMERAL_MACHINES_MIN;
        let is_predecessor = |one: &ActivePeriod| {
            let is_silent = newest.saturating_sub(one.last.seconds) > REPLACED_AFTER_SECONDS;
            let is_container =
                has_ephemeral_machines && one.is_single && period.is_single || is_ephemeral && is_brief(&one);
            one.last < period.first && (is_silent || is_container)
        };
        let matches = |one: &&ActivePeriod| is_same_machine(&one.machine, &period.machine);
        let is_clone = |one: &&ActivePeriod| {
            split_ids(&one.machine).0 == split_ids(&period.machine).0 && !matches(one) && !is_predecessor(one)
        };
        // An id without a hardware part matches every clone, but must not join two clones.
        let belongs_to =
            |lineage: &MachineLineage<'_>| lineage.iter().any(matches) && !lineage.iter().any(is_clone);
        let last_period = |at: &usize| lineages[*at].iter().max_by_key(|one| one.last);
        let is_replaced = |at: &usize| last_period(at).is_some_and(|last| is_predecessor(last));
        let end_time = |at: &usize| last_period(at).map(|one| one.last);
        let predecessor = || (0..lineages.len()).filter(is_replaced).max_by_key(end_time);
        match lineages.iter().position(belongs_to).or_else(predecessor) {
            Some(at) => lineages[at].push(period),
            None => lineages.push(vec![period]),
        }
    }
    if lineages.len() < 2 {
        return HashMap::new();
    }
    let (mut names, mut used_names) = (HashMap::new(), HashSet::new());
    for (index, lineage) in lineages.iter().enumerate() {
        let (first, last) = (&lineage[0].machine, &lineage[lineage.len() - 1].machine);
        let others =
            || lineages.iter().enumerate().filter(|(other, _)| *other != index).flat_map(|(_, line)| line);
        let has_clone =
            others().any(|other| is_same_machine(split_name(&other.machine).0, split_name(last).0));
        let own_name = split_name(last).1.filter(|_| has_clone);
        let own_name =
            own_name.filter(|name| others().all(|other| split_name(&other.machine).1 != Some(name)));
        let mut name: String =
            own_name.map_or_else(|| first.chars().take(SHORT_NAME_CHARS).collect(), str::to_owned);
        // Clones share the start of their ids, so later clones add a hash of the whole id.
        while !used_names.insert(name.clone()) {
            name.push_str(&short_hash(first)[..SHORT_NAME_CHARS]);
        }
        names.extend(lineage.iter().map(|span| (span.machine.clone(), name.clone())));
    }
    names
}

#[cfg(test)]
mod tests {
    use super::{ActivePeriod, is_same_machine, lineage_names, this_machine};
    use crate::base::time::Timestamp;

    /// A machine that made snapshots from one day to another.
    fn span(machine: &str, first: i64, last: i64) -> ActivePeriod {
        let at = |day| Timestamp { seconds: day * 86_400, nanos: 0 };
        ActivePeriod { machine: machine.into(), first: at(first), last: at(last), is_single: first == last }
    }

    #[test]
    fn machines_by_turns_are_several_and_one_long_after_the_other_is_the_same_reinstalled() {
        assert!(lineage_names(&[span("aaaa1", 1, 10)]).is_empty());
        assert!(
            lineage_names(&[span("aaaa1", 1, 10), span("bbbb1", 11, 20), span("cccc1", 21, 60)]).is_empty()
        );
        let names = lineage_names(&[span("aaaa1", 1, 10), span("bbbb1", 5, 20), span("cccc1", 15, 30)]);
        assert_eq!((&*names["aaaa1"], &*names["bbbb1"], &*names["cccc1"]), ("aaaa", "bbbb", "aaaa"));
        // A user's own backups on the same machine.
        assert!(lineage_names(&[span("aaaa1.77", 1, 10), span("aaaa1", 5, 20)]).is_empty());
    }

    #[test]
    fn new_hardware_is_no_clone_even_beside_backups_without_a_hardware_id() {
        assert!(
            lineage_names(&[span("aaaa1", 0, 90), span("aaaa1.77", 1, 10), span("aaaa1.88", 11, 90)])
                .is_empty()
        );
    }

    #[test]
    fn clones_get_different_names_even_beside_backups_without_a_hardware_id() {
        let spans = [span("aaaa1", 0, 20), span("aaaa1.77", 1, 10), span("aaaa1.88", 5, 20)];
        for names in [lineage_names(&spans), lineage_names(&spans[1..])] {
            assert_ne!(names["aaaa1.77"], names["aaaa1.88"]);
        }
    }

    #[test]
    fn a_successor_is_another_machine_until_the_first_was_silent_for_two_weeks() {
        assert_eq!(lineage_names(&[span("aaaa1", 1, 10), span("bbbb1", 11, 11)]).len(), 2);
        assert_eq!(lineage_names(&[span("aaaa1", 1, 10), span("bbbb1", 11, 24)]).len(), 2);
        assert!(lineage_names(&[span("aaaa1", 1, 10), span("bbbb1", 11, 25)]).is_empty());
        assert!(lineage_names(&[span("aaaa1", 1, 10), span("bbbb1", 25, 25)]).is_empty());
    }

    #[test]
    fn a_container_that_forgets_its_id_after_each_backup_is_one_machine() {
        let nights: Vec<ActivePeriod> = (1..9).map(|day| span(&format!("{day}aaa1"), day, day)).collect();
        assert!(lineage_names(&nights).is_empty());
        assert_eq!(lineage_names(&nights[..2]).len(), 2, "two may be two machines");
        let beside: Vec<ActivePeriod> = [span("bbbb1", 0, 9)].into_iter().chain(nights).collect();
        let names = lineage_names(&beside);
        assert!(names["bbbb1"] == "bbbb" && names["1aaa1"] == names["8aaa1"], "{names:?}");
    }

    #[test]
    fn a_machine_keeps_its_beginning_even_if_its_clock_is_set_back() {
        let dir = tempfile::tempdir().unwrap();
        let at = |seconds| Timestamp { seconds, nanos: 0 };
        let since = |now| this_machine(dir.path(), dir.path(), at(now)).unwrap().since;
        assert_eq!([since(900), since(500), since(700)], [at(900), at(900), at(900)]);
    }

    #[test]
    fn clones_share_the_systems_id_and_not_the_hardwares() {
        assert!(
            is_same_machine("a.1", "a.1")
                && is_same_machine("a", "a.1")
                && !is_same_machine("a.1", "a.2")
                && !is_same_machine("a", "b")
        );
    }
}
