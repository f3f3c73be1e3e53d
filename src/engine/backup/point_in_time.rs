//! Saves files as of one point in time, with the shortest pause of their writers.
//!
//! The sources are first read while they are written to, and errors in that pass are ignored. Then the writers
//! are paused for a last pass, which finds nearly everything unchanged. It only copies the rest (`staging`), so the
//! pause depends neither on the store nor on how much has changed since the last backup.

use std::fs;
use std::path::Path;
use std::time::Duration;

use crate::backup::BackupContext;
use crate::backup::error::BackupError;
use crate::backup::guard::QuiesceHook;
use crate::backup::options::BackupOptions;
use crate::backup::pass::BackupPass;
use crate::backup::staging::StagedCopies;
use crate::backup::tracker::{BackupSummary, BackupTracker};
use crate::base::monitor::{Monitor, MonitorEvent};
use crate::base::warnings;
use crate::repo::snapshot::attachment::{Attachment, INSTANT};
use crate::repo::tree::ChunkList;
use crate::sources::files_cache::{FilesCache, FilesCacheHeader, FilesCacheWriter};
use crate::sys::error::SysError;

/// A live pass that takes longer is repeated, because much may have changed meanwhile.
const SHORT_PASS: Duration = Duration::from_secs(10);
const LIVE_PASSES_MAX: usize = 3;

/// Shows the progress of a live pass. Only the last pass reports warnings.
struct ProgressOnly<'m>(&'m dyn Monitor);

impl Monitor for ProgressOnly<'_> {
    fn event(&self, event: MonitorEvent<'_>) {
        if !matches!(event, MonitorEvent::Warning(_) | MonitorEvent::Detail(_)) {
            self.0.event(event);
        }
    }
}

/// Runs `pass` as described above; `scratch` is a directory for its exclusive use. Calls `guard.after` if `before` has run.
pub(super) fn run(
    pass: BackupPass<'_>,
    files_cache: &mut FilesCacheWriter,
    guard: &mut dyn QuiesceHook,
    scratch: &Path,
) -> Result<ChunkList, BackupError> {
    // A killed backup may have left copies.
    let _ = fs::remove_dir_all(scratch);
    let result = read_live(pass, scratch).and_then(|(known, live)| {
        let options = BackupOptions { force: false, ..pass.options.clone() };
        let last = match &known {
            Some(known) => {
                BackupPass { options: &options, old: Some(known), all_chunks_stored: true, ..pass }
            }
            None => pass,
        };
        let root = read_paused(last, files_cache, guard, scratch)?;
        if known.is_some() {
            pass.tracker.add_earlier_pass(&live);
        }
        Ok(root)
    });
    if scratch.exists() {
        let removed = fs::remove_dir_all(scratch).map_err(|error| SysError::at("remove", scratch, error));
        warnings::record(removed, "the next backup removes it");
    }
    result
}

/// Removes the point-in-time marker from `attachments` if `state` says that consistency was not achieved.
pub(super) fn clear_point_in_time(attachments: &mut [Attachment], state: &BackupSummary) {
    let Some(why) = &state.inconsistency else { return };
    for attachment in attachments {
        attachment.omissions.extend(attachment.details.remove(INSTANT).map(|_| why.clone()));
    }
}

/// Returns the files cache of the last live pass, if it could be written, and the summary of all passes.
fn read_live(
    pass: BackupPass<'_>,
    scratch: &Path,
) -> Result<(Option<FilesCache>, BackupSummary), BackupError> {
    let (monitor, clock) = (ProgressOnly(pass.context.monitor), pass.context.clock);
    let (context, path) = (BackupContext { monitor: &monitor, ..*pass.context }, scratch.join("live.cat"));
    let options = BackupOptions { force: false, ..pass.options.clone() };
    let (mut known, mut earlier) = (None::<FilesCache>, BackupSummary::default());
    for _ in 0..LIVE_PASSES_MAX {
        let (begun, tracker) = (clock.elapsed(), BackupTracker::new(&monitor));
        let (mut files_cache, live) =
            (FilesCacheWriter::create(&path), BackupPass { context: &context, tracker: &tracker, ..pass });
        match &known {
            Some(known) => {
                BackupPass { options: &options, old: Some(known), all_chunks_stored: true, ..live }
                    .run(&mut files_cache, None)?;
                tracker.add_earlier_pass(&earlier);
            }
            None => drop(live.run(&mut files_cache, None)?),
        }
        earlier = tracker.summary();
        let description =
            FilesCacheHeader { missing: earlier.missing.clone(), ..FilesCacheHeader::default() };
        known = files_cache.finish(&description).ok().and_then(|()| FilesCache::open(&path));
        pass.context.monitor.event(MonitorEvent::Stage("reading changed files"));
        if known.is_none() || clock.elapsed().saturating_sub(begun) < SHORT_PASS {
            break;
        }
    }
    Ok((known, earlier))
}

fn read_paused(
    pass: BackupPass<'_>,
    files_cache: &mut FilesCacheWriter,
    guard: &mut dyn QuiesceHook,
    scratch: &Path,
) -> Result<ChunkList, BackupError> {
    // Finish pending uploads first, so that the trees of changed directories need not wait for a free pack.
    pass.uploader.wait_until_idle()?;
    guard.before().map_err(|what| BackupError::Guard { what })?;
    let (mapped, mut resumed) = (guard.mapped_inodes(), None);
    let resume = || resumed = Some(guard.after());
    let root = pass.run(files_cache, Some(StagedCopies::create(scratch, mapped, resume)));
    // A failure to resume takes precedence over any other.
    let fault = resumed.unwrap_or_else(|| guard.after()).map_err(|what| BackupError::Guard { what })?;
    fault.iter().for_each(|fault| pass.tracker.record_inconsistency(fault));
    root
}
