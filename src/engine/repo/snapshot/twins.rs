//! Distinguishes machines that share a host name, such as clones or containers called `localhost`.
//!
//! Each snapshot records its machine's id and the time of that machine's first snapshot. A reinstalled
//! machine gets a new id and at first looks like a second machine, but must still find its old snapshots. So
//! machines that were active during the same period are always distinct, whereas a machine that started after
//! another stopped is merged with it once the earlier one has been silent for two weeks. All code that groups
//! snapshots by host uses this rule, so that retention, look-up and rescue agree.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fs;
use std::path::Path;

use crate::base::hex;
use crate::base::time::Timestamp;
use crate::crypto::derive::random_bytes;
use crate::repo::snapshot::{Machine, Snapshot};
use crate::sys::file::{atomic_write, create_private_dir};

/// The file in the state directory that holds the machine id if the system provides none.
const ID_FILE: &str = "machine";
/// The file with the time, in Unix seconds, of this machine's first snapshot in a repository.
const SINCE_FILE: &str = "since";
/// Minimum length of a usable system id.
const ID_MIN: usize = 8;
/// Length of the id prefix used as a machine's short name.
const NAME_CHARS: usize = 4;
/// A machine is considered replaced once its last snapshot trails its host's newest by this much.
const REPLACED_AFTER_SECONDS: i64 = 14 * 24 * 3600;
/// This many single-snapshot machines are treated as one machine without lasting state: a container.
const EPHEMERAL_MIN: usize = 3;
/// Separates the system id from the hardware id, which only root can read.
const HARDWARE: char = '.';

/// This machine's id, if it has one.
pub fn own_id(state_dir: &Path) -> Option<String> {
    let read = |path: &Path| Some(fs::read_to_string(path).ok()?.trim().to_owned());
    if let Some(text) = read(&state_dir.join(ID_FILE)).filter(|text| !text.is_empty()) {
        return Some(short(&text));
    }
    let read = |path| read(path).filter(|text| text.len() >= ID_MIN && text != "uninitialized");
    let system = short(&read(Path::new("/etc/machine-id"))?);
    // Add the hardware id, because clones often share the system id.
    Some(match read(Path::new("/sys/class/dmi/id/product_uuid")) {
        Some(hardware) => format!("{system}{HARDWARE}{}", short(&hardware)),
        None => system,
    })
}

/// The record of this machine for a snapshot made at `now`. The time of its first snapshot is kept in
/// `repository_dir`. `None` if the machine has no id and none can be saved.
pub fn own(state_dir: &Path, repository_dir: &Path, now: Timestamp) -> Option<Machine> {
    let write = |dir: &Path, name: &str, text: &str| {
        create_private_dir(dir).and_then(|()| atomic_write(&dir.join(name), text.as_bytes()))
    };
    let id = own_id(state_dir).or_else(|| {
        write(state_dir, ID_FILE, &hex::encode(&random_bytes::<16>())).ok()?;
        own_id(state_dir)
    })?;
    let file = repository_dir.join(SINCE_FILE);
    let noted = fs::read_to_string(&file).ok().and_then(|text| text.parse().ok());
    let noted = noted.map(|seconds| Timestamp { seconds, nanos: 0 });
    // Older versions stored this time as the mtime of an empty file.
    let noted = noted.or_else(|| Some(fs::metadata(&file).ok()?.modified().ok()?.into()));
    // Keep `since` even if the clock is set back: it determines which sequence numbers are comparable.
    let since = noted.unwrap_or(now);
    if noted.is_none() {
        // If this write fails, the next snapshot tries again.
        let _ = write(repository_dir, SINCE_FILE, &since.seconds.to_string());
    }
    Some(Machine { id, since, sequence: None })
}

/// Hashes `text` into a short id that does not reveal it.
fn short(text: &str) -> String {
    let hash = blake3::Hasher::new_derive_key("lifeboat v1 machine").update(text.as_bytes()).finalize();
    hex::encode(&hash.as_bytes()[..8])
}

/// The system part and the hardware part of an id.
fn parts(id: &str) -> (&str, Option<&str>) {
    id.split_once(HARDWARE).map_or((id, None), |(system, hardware)| (system, Some(hardware)))
}

/// True if two ids can belong to one machine. An id generated without root privileges lacks the hardware
/// part, which is then not compared.
pub fn is_same(one: &str, other: &str) -> bool {
    let ((one, hardware), (other, others)) = (parts(one), parts(other));
    one == other && hardware.zip(others).is_none_or(|(one, other)| one == other)
}

/// The period during which a machine made snapshots.
#[derive(Clone, Debug)]
struct Span {
    machine: String,
    first: Timestamp,
    last: Timestamp,
    /// True if the machine only ever made one snapshot.
    is_single: bool,
}

/// Sets `twin` in each snapshot whose host name is shared by several machines.
pub fn distinguish<'a>(snapshots: impl Iterator<Item = &'a mut Snapshot>) {
    let mut hosts: BTreeMap<String, Vec<&mut Snapshot>> = BTreeMap::new();
    for snapshot in snapshots {
        hosts.entry(snapshot.host.clone()).or_default().push(snapshot);
    }
    for snapshots in hosts.into_values() {
        let names = lines(&spans(&snapshots));
        for snapshot in snapshots {
            snapshot.twin = snapshot.machine.as_ref().and_then(|machine| names.get(&machine.id).cloned());
        }
    }
}

fn spans(snapshots: &[&mut Snapshot]) -> Vec<Span> {
    let mut spans: Vec<Span> = Vec::new();
    for snapshot in snapshots {
        // Skip snapshots that predate machine ids: they are no evidence of another machine.
        let Some(machine) = &snapshot.machine else { continue };
        match spans.iter_mut().find(|span| span.machine == machine.id) {
            Some(span) => {
                span.first = span.first.min(machine.since);
                span.last = span.last.max(snapshot.time);
                span.is_single = false;
            }
            None => {
                let (first, last) = (machine.since.min(snapshot.time), snapshot.time);
                let is_single = first.seconds == last.seconds;
                spans.push(Span { machine: machine.id.clone(), first, last, is_single });
            }
        }
    }
    spans.sort_by_key(|span| span.first);
    spans
}

/// A lineage: machines that replaced one another, and are treated as one.
type Line<'a> = Vec<&'a Span>;

/// Maps each machine id to its lineage's unique name. Empty if there is one lineage.
fn lines(spans: &[Span]) -> HashMap<String, String> {
    let newest = spans.iter().map(|span| span.last.seconds).max().unwrap_or(0);
    let is_temporary = spans.iter().filter(|span| span.is_single).count() >= EPHEMERAL_MIN;
    let mut lines: Vec<Line<'_>> = Vec::new();
    for span in spans {
        let is_predecessor = |one: &Span| {
            let is_silent = newest.saturating_sub(one.last.seconds) > REPLACED_AFTER_SECONDS;
            one.last < span.first && (is_silent || (is_temporary && one.is_single && span.is_single))
        };
        let matches = |one: &&Span| is_same(&one.machine, &span.machine);
        let is_clone = |one: &&Span| {
            parts(&one.machine).0 == parts(&span.machine).0 && !matches(one) && !is_predecessor(one)
        };
        // An id without a hardware part matches every clone, but must not join two clones.
        let is_own = |line: &Line<'_>| line.iter().any(matches) && !line.iter().any(is_clone);
        let last = |at: &usize| lines[*at].iter().max_by_key(|one| one.last);
        let is_replaced = |at: &usize| last(at).is_some_and(|last| is_predecessor(last));
        let end = |at: &usize| last(at).map(|one| one.last);
        let before = || (0..lines.len()).filter(is_replaced).max_by_key(end);
        match lines.iter().position(is_own).or_else(before) {
            Some(at) => lines[at].push(span),
            None => lines.push(vec![span]),
        }
    }
    if lines.len() < 2 {
        return HashMap::new();
    }
    let (mut names, mut taken) = (HashMap::new(), HashSet::new());
    for line in lines {
        let first = &line[0].machine;
        let mut name: String = first.chars().take(NAME_CHARS).collect();
        // Clones share the start of their ids, so later clones add a hash of the whole id.
        while !taken.insert(name.clone()) {
            name.push_str(&short(first)[..NAME_CHARS]);
        }
        names.extend(line.iter().map(|span| (span.machine.clone(), name.clone())));
    }
    names
}

#[cfg(test)]
mod tests {
    use super::{Span, is_same, lines, own};
    use crate::base::time::Timestamp;

    /// A machine that made snapshots from one day to another.
    fn span(machine: &str, first: i64, last: i64) -> Span {
        let at = |day| Timestamp { seconds: day * 86_400, nanos: 0 };
        Span { machine: machine.into(), first: at(first), last: at(last), is_single: first == last }
    }

    #[test]
    fn machines_by_turns_are_several_and_one_long_after_the_other_is_the_same_reinstalled() {
        assert!(lines(&[span("aaaa1", 1, 10)]).is_empty());
        assert!(lines(&[span("aaaa1", 1, 10), span("bbbb1", 11, 20), span("cccc1", 21, 60)]).is_empty());
        let names = lines(&[span("aaaa1", 1, 10), span("bbbb1", 5, 20), span("cccc1", 15, 30)]);
        assert_eq!((&*names["aaaa1"], &*names["bbbb1"], &*names["cccc1"]), ("aaaa", "bbbb", "aaaa"));
        // A user's own backups on the same machine.
        assert!(lines(&[span("aaaa1.77", 1, 10), span("aaaa1", 5, 20)]).is_empty());
    }

    #[test]
    fn new_hardware_is_no_clone_even_beside_backups_without_a_hardware_id() {
        assert!(lines(&[span("aaaa1", 0, 90), span("aaaa1.77", 1, 10), span("aaaa1.88", 11, 90)]).is_empty());
    }

    #[test]
    fn clones_get_different_names_even_beside_backups_without_a_hardware_id() {
        let spans = [span("aaaa1", 0, 20), span("aaaa1.77", 1, 10), span("aaaa1.88", 5, 20)];
        for names in [lines(&spans), lines(&spans[1..])] {
            assert_ne!(names["aaaa1.77"], names["aaaa1.88"]);
        }
    }

    #[test]
    fn a_successor_is_another_machine_until_the_first_was_silent_for_two_weeks() {
        assert_eq!(lines(&[span("aaaa1", 1, 10), span("bbbb1", 11, 11)]).len(), 2);
        assert_eq!(lines(&[span("aaaa1", 1, 10), span("bbbb1", 11, 24)]).len(), 2);
        assert!(lines(&[span("aaaa1", 1, 10), span("bbbb1", 11, 25)]).is_empty());
        assert!(lines(&[span("aaaa1", 1, 10), span("bbbb1", 25, 25)]).is_empty());
    }

    #[test]
    fn a_container_that_forgets_its_id_after_each_backup_is_one_machine() {
        let nights: Vec<Span> = (1..9).map(|day| span(&format!("{day}aaa1"), day, day)).collect();
        assert!(lines(&nights).is_empty());
        assert_eq!(lines(&nights[..2]).len(), 2, "two may be two machines");
        let beside: Vec<Span> = [span("bbbb1", 0, 9)].into_iter().chain(nights).collect();
        let names = lines(&beside);
        assert!(names["bbbb1"] == "bbbb" && names["1aaa1"] == names["8aaa1"], "{names:?}");
    }

    #[test]
    fn a_machine_keeps_its_beginning_even_if_its_clock_is_set_back() {
        let dir = tempfile::tempdir().unwrap();
        let at = |seconds| Timestamp { seconds, nanos: 0 };
        let since = |now| own(dir.path(), dir.path(), at(now)).unwrap().since;
        assert_eq!([since(900), since(500), since(700)], [at(900), at(900), at(900)]);
    }

    #[test]
    fn clones_share_the_systems_id_and_not_the_hardwares() {
        assert!(is_same("a.1", "a.1") && is_same("a", "a.1") && !is_same("a.1", "a.2") && !is_same("a", "b"));
    }
}
