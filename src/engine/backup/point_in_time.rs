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
use crate::repo::snapshot::attachment::{Attachment, POINT_IN_TIME_KEY};
use crate::repo::tree::ChunkList;
use crate::sources::files_cache::{FilesCache, FilesCacheHeader, FilesCacheWriter};
use crate::sys::error::SysError;

/// A live pass that takes longer is repeated, because much may have changed meanwhile.
const SHORT_PASS_MAX: Duration = Duration::from_secs(10);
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

/// Runs `pass` as described above; `scratch` is a directory for its exclusive use. Calls `hook.after` if `before` has run.
pub(super) fn run(
    pass: BackupPass<'_>,
    files_cache: &mut FilesCacheWriter,
    hook: &mut dyn QuiesceHook,
    scratch: &Path,
) -> Result<ChunkList, BackupError> {
    // A killed backup may have left copies.
    let _ = fs::remove_dir_all(scratch);
    let result = read_live(pass, scratch).and_then(|(live_cache, live_summary)| {
        let options = BackupOptions { force: false, ..pass.options.clone() };
        let final_pass = match &live_cache {
            Some(known) => {
                BackupPass { options: &options, old_cache: Some(known), all_chunks_stored: true, ..pass }
            }
            None => pass,
        };
        let root = read_paused(final_pass, files_cache, hook, scratch)?;
        if live_cache.is_some() {
            pass.tracker.add_earlier_pass(&live_summary);
        }
        Ok(root)
    });
    if scratch.exists() {
        let removed = fs::remove_dir_all(scratch).map_err(|error| SysError::at("remove", scratch, error));
        warnings::record(removed, "the next backup removes it");
    }
    result
}

/// Removes the point-in-time marker from `attachments` if `summary` says that consistency was not achieved.
pub(super) fn clear_point_in_time(attachments: &mut [Attachment], summary: &BackupSummary) {
    let Some(why) = &summary.inconsistency else { return };
    for attachment in attachments {
        attachment.omissions.extend(attachment.details.remove(POINT_IN_TIME_KEY).map(|_| why.clone()));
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
    let (mut live_cache, mut earlier_summary) = (None::<FilesCache>, BackupSummary::default());
    for _ in 0..LIVE_PASSES_MAX {
        let (start_time, tracker) = (clock.elapsed(), BackupTracker::new(&monitor));
        let (mut files_cache, live_pass) =
            (FilesCacheWriter::create(&path), BackupPass { context: &context, tracker: &tracker, ..pass });
        match &live_cache {
            Some(known) => {
                BackupPass {
                    options: &options,
                    old_cache: Some(known),
                    all_chunks_stored: true,
                    ..live_pass
                }
                .run(&mut files_cache, None)?;
                tracker.add_earlier_pass(&earlier_summary);
            }
            None => drop(live_pass.run(&mut files_cache, None)?),
        }
        earlier_summary = tracker.summary();
        let header = FilesCacheHeader {
            missing: earlier_summary.missing_paths.clone(),
            has_acl_names: true,
            ..FilesCacheHeader::default()
        };
        live_cache = files_cache.finish(&header).ok().and_then(|()| FilesCache::open(&path));
        pass.context.monitor.event(MonitorEvent::Stage("reading changed files"));
        if live_cache.is_none() || clock.elapsed().saturating_sub(start_time) < SHORT_PASS_MAX {
            break;
        }
    }
    Ok((live_cache, earlier_summary))
}

fn read_paused(
    pass: BackupPass<'_>,
    files_cache: &mut FilesCacheWriter,
    hook: &mut dyn QuiesceHook,
    scratch: &Path,
) -> Result<ChunkList, BackupError> {
    // Finish pending uploads first, so that the trees of changed directories need not wait for a free pack.
    pass.uploader.wait_until_idle()?;
    hook.quiesce().map_err(|what| BackupError::Quiesce { message: what })?;
    let (mapped_inodes, mut resume_result) = (hook.mapped_inodes(), None);
    let resume = || resume_result = Some(hook.resume());
    let root = pass.run(files_cache, Some(StagedCopies::create(scratch, mapped_inodes, resume)));
    // A failure to resume takes precedence over any other.
    let fault = resume_result
        .unwrap_or_else(|| hook.resume())
        .map_err(|what| BackupError::Quiesce { message: what })?;
    fault.iter().for_each(|fault| pass.tracker.record_inconsistency(fault));
    root
}
