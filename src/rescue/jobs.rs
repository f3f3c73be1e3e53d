//! Selects the snapshots from which a job is restored: the newest, plus earlier ones for any sources and
//! dumps that it lacks. So if a disk was not mounted last night, only that disk falls back to an older
//! snapshot.

use std::collections::BTreeMap;
use std::path::Path;
use std::slice;

use crate::base::time::Timestamp;
use crate::browse::reading::Reading;
use crate::filter::Patterns;
use crate::plan::forecast::Lost;
use crate::repo::attachment::{Attachment, KIND_DATABASE, KIND_SYSTEM};
use crate::repo::choose::{SnapshotList, series};
use crate::repo::snapshot::Snapshot;
use crate::rescue::file::kept_here;
use crate::rescue::record::{Rehearsal, Tested, Verdict};
use crate::rescue::servers::inside;
use crate::rescue::whole::{FILES, components, name_of, note_incomplete, of_nothing};
use crate::text::format;

/// Advice appended to the finding when two dumps clash on the same server.
pub const ELSEWHERE: &str = "it can be loaded into another server, with `--to`";

/// A job to be restored.
pub struct Job<'a> {
    pub newest: &'a Snapshot,
    /// The snapshots to use, oldest first, each trimmed to the sources and dumps restored from it.
    pub parts: Vec<Snapshot>,
    /// All earlier snapshots, newest first.
    pub older: Vec<&'a Snapshot>,
    /// Empty mount points below the sources of `parts`, which are not restored from those snapshots.
    pub gaps: Vec<Lost>,
    /// Sources and dumps that no snapshot has, with the reason.
    lost: Vec<MissingSource>,
    /// Missing disks that are not restored because an installed system keeps its own files there.
    spared: Vec<String>,
    /// Dumps that are skipped because they would overwrite another dump's databases.
    clashes: Vec<MissingSource>,
}

/// The path of a source or the name of a dump, and why the newest snapshot does not have it.
type MissingSource = (String, String);

/// All jobs of all hosts.
pub fn jobs<'a>(snapshot_list: &'a SnapshotList, reading: &Reading<'_>, now: Timestamp) -> Vec<Job<'a>> {
    snapshot_list
        .newest_of_each(now)
        .into_iter()
        .map(|newest| Job::of(newest, snapshot_list, reading))
        .collect()
}

/// Skips a dump if an earlier one in `jobs` loads a database of the same name into the same server.
pub fn keep_apart<'a: 'j, 'j>(jobs: impl Iterator<Item = &'j mut Job<'a>>) {
    let mut taken: BTreeMap<Vec<String>, String> = BTreeMap::new();
    for Job { newest, parts, clashes, .. } in jobs {
        let job = name_of(newest);
        for part in parts {
            part.attachments.retain(|dump| {
                let places = places(dump);
                let clash = places.iter().find_map(|place| Some((place.last()?, taken.get(place)?)));
                if let Some((database, other)) = clash {
                    let why = format!(
                        "{other} has a database {database} for the same server, and comes first; {ELSEWHERE}"
                    );
                    clashes.push((dump.name.clone(), why));
                    return false;
                }
                taken.extend(places.into_iter().map(|place| (place, job.clone())));
                true
            });
        }
    }
}

/// The addresses and names of the databases in `dump` that are loaded into a server.
fn places(dump: &Attachment) -> Vec<Vec<String>> {
    let server = match dump.engine.as_deref() {
        Some("postgres") => "postgres",
        Some("mysql" | "mariadb") => "mysql",
        _ => return Vec::new(),
    };
    let address = ["host", "socket", "port"].map(|name| dump.details.get(name).cloned().unwrap_or_default());
    // Every PostgreSQL server has a `postgres` database. It is loaded in place, so it is not a clash.
    let names = dump.files.iter().filter(|file| file.role == "dump" && file.subject != "postgres");
    let place = |name: &String| [&[server.to_owned()], &address[..], slice::from_ref(name)].concat();
    names.map(|file| place(&file.subject)).collect()
}

impl<'a> Job<'a> {
    fn of(newest: &'a Snapshot, snapshot_list: &'a SnapshotList, reading: &Reading<'_>) -> Self {
        // Damage is reported when the snapshot is restored.
        let is_bare = |one: &Snapshot, path: &str| inside(reading, one, path).is_ok_and(|all| all.is_empty());
        let absent = |path: &String| (path.clone(), "it was not there".to_owned());
        let dumps = newest.attachments.iter().filter_map(|one| Some((one.name.clone(), one.fault.clone()?)));
        let mut lost: Vec<MissingSource> = newest.missing.iter().map(absent).chain(dumps).collect();
        let mut own = newest.clone();
        own.attachments.retain(|one| one.fault.is_none());
        let mut parts = vec![own];
        let own = snapshot_list.snapshots.iter().rev().filter(|other| series(other) == series(newest));
        let older: Vec<&Snapshot> = own.skip_while(|other| other.id != newest.id).skip(1).collect();
        for &other in &older {
            // A snapshot from before a disk was added has no files at its mount point.
            let has = |path: &&String| {
                !is_within(path, &other.missing)
                    && (other.sources.contains(path)
                        || is_within(path, &other.sources) && !is_bare(other, path))
            };
            let mut part = other.clone();
            part.sources = lost.iter().map(|(name, _)| name).filter(has).cloned().collect();
            part.attachments
                .retain(|one| one.fault.is_none() && lost.iter().any(|(name, _)| *name == one.name));
            lost.retain(|(name, _)| pieces(&part).all(|piece| piece != name));
            lost.extend(other.missing.iter().filter(|path| is_within(path, &part.sources)).map(absent));
            lost.sort();
            lost.dedup();
            if pieces(&part).next().is_some() {
                parts.push(part);
            }
        }
        // Files that were written in the place of a missing disk may be newer, so they are restored too.
        let mut gaps = Vec::new();
        for part in &mut parts {
            let bare: Vec<String> = part.missing.iter().filter(|path| is_bare(part, path)).cloned().collect();
            part.sources.retain(|source| !bare.contains(source));
            let below = bare.into_iter().filter(|path| is_within(path, &part.sources));
            gaps.extend(below.map(|path| (part.id, path)));
        }
        // If nothing is restored from the newest snapshot, the next one supplies packages and accounts.
        if let [own, next, ..] = &mut parts[..]
            && components(own, "").is_empty()
        {
            let whole = older.iter().filter(|one| one.id == next.id).flat_map(|one| &one.attachments);
            next.attachments
                .extend(whole.filter(|one| one.kind == KIND_SYSTEM && one.fault.is_none()).cloned());
        }
        parts.reverse();
        Self { newest, parts, older, gaps, lost, spared: Vec::new(), clashes: Vec::new() }
    }

    /// Takes no missing disk from an earlier snapshot if an installed system keeps its own files there, as in
    /// /boot. As a source of that snapshot's part, the disk would count as named by the job.
    pub fn spare_system(&mut self) {
        // The patterns are built in, so they are valid.
        let rule = Patterns::new(&kept_here(&self.newest.sources)).unwrap_or_default();
        let is_kept = |path: &String| {
            is_within(path, &self.newest.sources) && rule.covers(format!("{path}/any").as_bytes(), 0, false)
        };
        for part in self.parts.iter_mut().filter(|part| part.id != self.newest.id) {
            self.spared.extend(part.sources.extract_if(.., |path| is_kept(path)));
        }
        self.parts.retain(|part| part.id == self.newest.id || pieces(part).next().is_some());
    }

    /// The result of the job before anything is restored.
    pub fn begun(&self) -> Rehearsal {
        let mut rehearsal = of_nothing(self.newest);
        for part in self.parts.iter().rev().skip(1) {
            let (id, host, time) = (part.id, part.host.clone(), part.time);
            rehearsal.snapshots.push(Tested { id, host, time });
            let what = pieces(part).cloned().collect::<Vec<_>>().join(", ");
            let (time, newest) = (format::timestamp(part.time), self.newest.id.short());
            rehearsal.not_compared.push(format!(
                "changes to {what} since {time}: the newest snapshot, {newest}, has no complete copy"
            ));
        }
        for path in &self.spared {
            let why = "the newest snapshot lacks it, and the installed system keeps its own";
            rehearsal.not_compared.push(format!("{path}, which was not restored: {why}"));
        }
        for (what, why) in &self.lost {
            rehearsal.find(Verdict::Partial, FILES, what, format!("no snapshot has a complete copy: {why}"));
        }
        let attachments = self.parts.iter().flat_map(|part| &part.attachments);
        for dump in attachments.filter(|one| one.kind == KIND_DATABASE) {
            note_incomplete(dump, &mut rehearsal);
        }
        for (name, why) in &self.clashes {
            let check = format!("database {name}");
            rehearsal.not_compared.push(check.clone());
            rehearsal.find(Verdict::Partial, &check, name, why);
        }
        rehearsal
    }
}

fn pieces(part: &Snapshot) -> impl Iterator<Item = &String> {
    part.sources.iter().chain(part.attachments.iter().map(|one| &one.name))
}

/// Whether `path` is one of `directories`, or below one.
fn is_within(path: &str, directories: &[String]) -> bool {
    directories.iter().any(|directory| Path::new(path).starts_with(directory))
}
