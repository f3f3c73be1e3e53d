//! Saves files as of one point in time, with the shortest pause of their writers.
//!
//! The sources are first read while they are written to, and whatever goes wrong there is ignored. Then the writers
//! are paused for a last pass, which finds nearly everything unchanged. It only copies the rest (`copies`), so the
//! pause depends neither on the store nor on how much has changed since the last backup.

use std::fs;
use std::path::Path;
use std::time::Duration;

use crate::backup::Context;
use crate::backup::copies::Copies;
use crate::backup::error::BackupError;
use crate::backup::guard::FilesGuard;
use crate::backup::notes::{Notes, State};
use crate::backup::options::BackupOptions;
use crate::backup::pass::Pass;
use crate::base::monitor::{Event, Monitor};
use crate::base::setbacks;
use crate::repo::snapshot::attachment::{Attachment, INSTANT};
use crate::repo::tree::ChunkList;
use crate::sources::catalogue::{Catalogue, CatalogueWriter, Description};
use crate::sys::error::SysError;

/// A live pass that takes longer is repeated, because much may have changed meanwhile.
const SHORT: Duration = Duration::from_secs(10);
const LIVE_PASSES_MAX: usize = 3;

/// Shows the progress of a live pass. The last pass gives the warnings.
struct Quiet<'m>(&'m dyn Monitor);

impl Monitor for Quiet<'_> {
    fn event(&self, event: Event<'_>) {
        if !matches!(event, Event::Warning(_) | Event::Detail(_)) {
            self.0.event(event);
        }
    }
}

/// Runs `pass` as described above; `scratch` is a directory that is its own. Calls `guard.after` if `before` has run.
pub(super) fn take(
    pass: Pass<'_>,
    catalogue: &mut CatalogueWriter,
    guard: &mut dyn FilesGuard,
    scratch: &Path,
) -> Result<ChunkList, BackupError> {
    // A killed backup may have left copies.
    let _ = fs::remove_dir_all(scratch);
    let result = read_live(pass, scratch).and_then(|(known, live)| {
        let options = BackupOptions { force: false, ..pass.options.clone() };
        let last = match &known {
            Some(known) => Pass { options: &options, old: Some(known), all_there: true, ..pass },
            None => pass,
        };
        let root = read_paused(last, catalogue, guard, scratch)?;
        if known.is_some() {
            pass.notes.add_earlier_pass(&live);
        }
        Ok(root)
    });
    if scratch.exists() {
        let removed = fs::remove_dir_all(scratch).map_err(|error| SysError::at("remove", scratch, error));
        setbacks::note(removed, "the next backup removes it");
    }
    result
}

/// Removes the point-in-time marker from `attachments` if `state` says that consistency was not achieved.
pub(super) fn correct(attachments: &mut [Attachment], state: &State) {
    let Some(why) = &state.missed_instant else { return };
    for attachment in attachments {
        attachment.omissions.extend(attachment.details.remove(INSTANT).map(|_| why.clone()));
    }
}

/// Returns the files cache of the last live pass, if it could be written, and the summary of all passes.
fn read_live(pass: Pass<'_>, scratch: &Path) -> Result<(Option<Catalogue>, State), BackupError> {
    let (monitor, clock) = (Quiet(pass.context.monitor), pass.context.clock);
    let (context, path) = (Context { monitor: &monitor, ..*pass.context }, scratch.join("live.cat"));
    let options = BackupOptions { force: false, ..pass.options.clone() };
    let (mut known, mut earlier) = (None::<Catalogue>, State::default());
    for _ in 0..LIVE_PASSES_MAX {
        let (begun, notes) = (clock.elapsed(), Notes::new(&monitor));
        let (mut catalogue, live) =
            (CatalogueWriter::create(&path), Pass { context: &context, notes: &notes, ..pass });
        match &known {
            Some(known) => {
                Pass { options: &options, old: Some(known), all_there: true, ..live }
                    .run(&mut catalogue, None)?;
                notes.add_earlier_pass(&earlier);
            }
            None => drop(live.run(&mut catalogue, None)?),
        }
        earlier = notes.summary();
        let description = Description { missing: earlier.missing.clone(), ..Description::default() };
        known = catalogue.finish(&description).ok().and_then(|()| Catalogue::open(&path));
        pass.context.monitor.event(Event::Stage("reading what has changed"));
        if known.is_none() || clock.elapsed().saturating_sub(begun) < SHORT {
            break;
        }
    }
    Ok((known, earlier))
}

fn read_paused(
    pass: Pass<'_>,
    catalogue: &mut CatalogueWriter,
    guard: &mut dyn FilesGuard,
    scratch: &Path,
) -> Result<ChunkList, BackupError> {
    // Finish pending uploads first, so that the trees of changed directories need not wait for a free pack.
    pass.storer.settle()?;
    guard.before().map_err(|what| BackupError::Guard { what })?;
    let (mapped, mut resumed) = (guard.mapped_inodes(), None);
    let resume = || resumed = Some(guard.after());
    let root = pass.run(catalogue, Some(Copies::create(scratch, mapped, resume)));
    // A failure to resume takes precedence over any other.
    let fault = resumed.unwrap_or_else(|| guard.after()).map_err(|what| BackupError::Guard { what })?;
    fault.iter().for_each(|fault| pass.notes.miss_instant(fault));
    root
}
