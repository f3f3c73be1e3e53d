//! Records the recovery window of each database's archived WAL, for `status`.

use std::collections::BTreeMap;
use std::fs;

use context::Context;
use context::exit::Failure;
use database::cluster::archiver::{ADDRESSES, DIRECTORY, address, is_turned_off, missing_store};
use database::manifest::layout::Layout;
use engine::repo::open::Repository;
use engine::repo::snapshot::Snapshot;
use engine::repo::wal::base::{Base, Span};
use engine::repo::wal::local::system_of;
use monitoring::health::logs::{Note, look, new_note};
use monitoring::health::picture::LogHealth;

/// Updates the WAL records of the repository `title`. `snapshots` has all its snapshots, if the key can read them: then
/// other hosts' databases are recorded too, and those without a backup are dropped.
pub fn learn(
    context: &Context,
    (repository, title): (&Repository, &str),
    snapshots: Option<&[Snapshot]>,
) -> Result<(), Failure> {
    let state = context.state_dir()?;
    let known = Note::list(&state).into_iter().filter(|note| note.health.repository == title);
    let mut notes: BTreeMap<[String; 4], Note> = known.map(|note| (note.key(), note)).collect();
    if let Some(snapshots) = snapshots {
        notes.values_mut().for_each(|note| note.bases.clear());
        for base in Base::all(snapshots) {
            let Some(job) = &base.snapshot.job else { continue };
            let new = new_note(title, (&base.snapshot.host, job), &base.attachment.name);
            // The signer is irrelevant here, and is not stored in the record.
            notes.entry(new.key()).or_insert(new).bases.push(Span {
                circle: [0; 16],
                job: [0; 16],
                ..base.span
            });
        }
    }
    for note in notes.into_values() {
        match note.bases.last().and_then(|newest| newest.window) {
            Some(_) => look(note, repository, &state)?,
            None => note.remove(&state)?,
        }
    }
    Ok(())
}

/// The current WAL status of all databases, except local ones that no longer have `point_in_time`.
pub fn noted(context: &Context) -> Result<Vec<LogHealth>, Failure> {
    let jobs = &context.settings()?.job;
    let is_wanted = |note: &Note| {
        let mut databases = jobs.get(&note.health.job).into_iter().flat_map(|job| &job.database);
        note.directory.is_none()
            || databases.any(|one| one.name == note.health.name && one.point_in_time.is_some())
    };
    let notes = Note::list(&context.state_dir()?).into_iter().filter(is_wanted);
    let health = |note: Note| LogHealth {
        archiver_fault: archiver_fault(context, &note),
        ..note.at(context.clock.now())
    };
    Ok(notes.map(health).collect())
}

/// Why the local server does not archive the WAL for its last backup to every store of the job, judging by its files.
/// In a container the addresses depend on its mounts, so only a backup compares those.
fn archiver_fault(context: &Context, note: &Note) -> Option<String> {
    let (data, job) = (note.directory.as_ref()?, context.settings().ok()?.job.get(&note.health.job)?);
    if system_of(data).ok()? != note.bases.last()?.system {
        return Some("the data directory holds another cluster than the last backup; make a new one".into());
    }
    if is_turned_off(data) {
        return Some("the server does not archive its WAL with Lifeboat".into());
    }
    job.database.iter().find(|one| one.name == note.health.name && one.container.is_none())?;
    let text = fs::read_to_string(data.join(DIRECTORY).join(ADDRESSES)).ok()?;
    let choice = context.repository(Some(job)).ok()?;
    missing_store(&text, choice.urls().filter_map(|url| address(url, &Layout::default())))
}
