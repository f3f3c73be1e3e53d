//! Notes for `status` how far the archived log of each database reaches.

use std::collections::BTreeMap;
use std::path::Path;

use crate::base::time::Clock as _;
use crate::cli::context::Context;
use crate::cli::exit::Failure;
use crate::health::logs::Note;
use crate::health::picture::LogHealth;
use crate::repo::open::Repository;
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::attachment::Attachment;
use crate::repo::wal::base::{Base, Span, has_window};
use crate::repo::wal::log::Log;
use crate::repo::wal::push::marked;
use crate::repo::wal::window;
use crate::sys::clock::SystemClock;

fn new_note(title: &str, (host, job): (&str, &str), name: &str) -> Note {
    let (job, name, host, repository) = (job.into(), name.into(), host.into(), title.into());
    Note { health: LogHealth { job, name, host, repository, ..LogHealth::default() }, ..Note::default() }
}

/// Looks at the log that the bases of `note` belong to, and saves what is found.
fn look(mut note: Note, repository: &Repository, state: &Path) -> Result<(), Failure> {
    let (Some(newest), now) = (note.bases.last().copied(), SystemClock.now()) else { return Ok(()) };
    note.bases.retain(|base| base.system == newest.system);
    // Read before the listing: whatever the server counts as archived must be there, and at once.
    let marks = |dir: &Path| marked(dir, newest.system, (newest.timeline, newest.end), &[".done"]);
    let archived = note.directory.as_deref().map(marks).unwrap_or_default();
    let log = Log::load(repository, newest.system)?.with_lines_of(&note.bases);
    let mut reach = window::reach(&log, &note.bases, now);
    reach.gaps.retain(|(gap, _)| gap.is_settled(now));
    let needed = window::needed(&log, &note.bases, now);
    note.bases.retain(|base| *base == newest || needed.iter().any(|one| one.bases.contains(base)));
    note.health = LogHealth {
        asked: now,
        timeline: reach.timeline,
        from: reach.from,
        until: reach.until,
        is_broken: reach.gaps.iter().any(|(_, is_passed)| !is_passed),
        gaps: reach.gaps.into_iter().map(|(gap, _)| gap.name).collect(),
        ..note.health
    };
    if let Some(lost) = archived.into_iter().find(|name| !log.has(name)) {
        note.health.is_broken = true;
        if !note.health.gaps.contains(&lost) {
            note.health.gaps.push(lost);
        }
    }
    Ok(note.save(state)?)
}

/// Notes the base backups among the `attachments` of a backup that `host` has just made for `job`.
pub fn after_backup(
    context: &Context,
    (repository, title): (&Repository, &str),
    (host, job): (&str, &str),
    attachments: &[Attachment],
) -> Result<(), Failure> {
    for dump in attachments.iter().filter(|dump| has_window(dump)) {
        let state = context.state_dir()?;
        let Some(span) = Span::of(dump, SystemClock.now()) else { continue };
        let new = new_note(title, (host, job), &dump.name);
        let mut note = Note::list(&state).into_iter().find(|known| known.key() == new.key()).unwrap_or(new);
        note.directory = dump.details.get("data_directory").map(Into::into);
        note.bases.push(span);
        look(note, repository, &state)?;
    }
    Ok(())
}

/// Renews the notes about the repository `title`. `snapshots` are all of its own, if the key can read them:
/// then other hosts' databases are noted too, and those without a backup are dropped.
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
            // Who signed does not matter here, and a note does not keep it.
            notes.entry(new.key()).or_insert(new).bases.push(Span { circle: [0; 16], ..base.span });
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

/// The logs as they stand now, except those of this machine's databases that no longer ask for a window.
pub fn noted(context: &Context) -> Result<Vec<LogHealth>, Failure> {
    let jobs = &context.settings()?.job;
    let is_wanted = |note: &Note| {
        let mut databases = jobs.get(&note.health.job).into_iter().flat_map(|job| &job.database);
        note.directory.is_none()
            || databases.any(|one| one.name == note.health.name && one.point_in_time.is_some())
    };
    let notes = Note::list(&context.state_dir()?).into_iter().filter(is_wanted);
    Ok(notes.map(|note| note.at(SystemClock.now())).collect())
}
