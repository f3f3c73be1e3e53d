//! `--dry-run`: lists what a backup would include or exclude, and why. It reads and stores no contents.

use crate::backup::error::BackupError;
use crate::backup::report::{DryRunEntry, DryRunReport};
use crate::backup::tracker::BackupTracker;
use crate::base::monitor::Interrupt;
use crate::filter::ExcludeReason;
use crate::sources::files_cache::{EntryRecord, FilesCache, IgnoredMetadata, StatKey};
use crate::sources::list::join;
use crate::sources::root::RootNode;
use crate::sources::scanned::{SourceDir, WalkAction};
use crate::sources::walk::SourceWalk;
use crate::sys::block::BlockDevice;
use crate::sys::dir::StatEntry;
use crate::sys::error::show_path;
use crate::sys::stat::FileKind;

/// Walks everything below `roots`, reports each entry to a callback, and returns the totals.
pub(crate) fn dry_run(
    walk: &SourceWalk<'_>,
    roots: RootNode,
    files_cache: Option<&FilesCache>,
    ignored_metadata: IgnoredMetadata,
    tracker: &BackupTracker<'_>,
    interrupt: &Interrupt,
    on_entry: &mut dyn FnMut(&DryRunEntry<'_>),
) -> Result<DryRunReport, BackupError> {
    let unreadable = |source| BackupError::Source { path: "/".into(), source };
    let root = walk.take_listing(&walk.start(roots)).map_err(unreadable)?;
    let old_entries_in = |path: &[u8]| Some(files_cache?.directory(path)?.entries());
    let mut frames = vec![(b"/".to_vec(), root, old_entries_in(b"/"))];
    report_excluded(&frames[0].0, &frames[0].1, tracker, on_entry);
    while let Some((path, scanned, old)) = frames.last_mut() {
        if interrupt.is_set() {
            return Err(BackupError::Interrupted);
        }
        let Some(entry) = scanned.next_entry() else {
            frames.pop();
            continue;
        };
        let child_path = join(path, &entry.listed.name);
        let read_error = match entry.action {
            WalkAction::BackUp => None,
            WalkAction::Enter(ticket) => match walk.take_listing(&ticket) {
                Ok(inside) => {
                    scanned.dir.close_if_over_limit();
                    report_excluded(&child_path, &inside, tracker, on_entry);
                    let old = old_entries_in(&child_path);
                    frames.push((child_path, inside, old));
                    continue;
                }
                Err(error) => Some(error),
            },
            WalkAction::Unreadable(error) => Some(*error),
            WalkAction::SkipContents(reason) => {
                report_reason(&join(&child_path, b"*"), &reason, tracker, on_entry);
                continue;
            }
        };
        if let Some(error) = read_error {
            tracker.record_unreadable(&child_path, &error);
            continue;
        }
        let old = old.as_mut().and_then(|old| old.seek(&entry.listed.name));
        let mut listed = entry.listed;
        if let Some(disk) = entry.is_source.then(|| walk.disk_path(&child_path, listed.stat.kind)).flatten() {
            // A disk counts as a file of the same size. Its files cache entry is never trusted.
            match BlockDevice::open_direct(&disk) {
                Ok(device) => (listed.stat.kind, listed.stat.size) = (FileKind::File, device.disk.size_bytes),
                Err(error) => tracker.record_unreadable(&child_path, &error),
            }
        }
        report_entry(path, &listed, old, ignored_metadata, tracker, on_entry);
    }
    let summary = tracker.summary();
    Ok(DryRunReport {
        statistics: summary.statistics,
        warning_count: summary.warning_count,
        warnings: summary.warnings,
        ..DryRunReport::default()
    })
}

fn report_excluded(
    path: &[u8],
    scanned: &SourceDir,
    tracker: &BackupTracker<'_>,
    on_entry: &mut dyn FnMut(&DryRunEntry<'_>),
) {
    tracker.count_dir();
    scanned.warnings.iter().for_each(|warning| tracker.warn(warning));
    scanned.faults.iter().for_each(|(name, what)| tracker.record_fault(&join(path, name), what));
    scanned
        .unreachable
        .iter()
        .for_each(|(path, error)| tracker.record_fault(path, &error.source.to_string()));
    let all_contents = scanned.contents_excluded.iter().map(|reason| (&b"*"[..], reason));
    for (name, reason) in
        scanned.excluded.iter().map(|(name, reason)| (&name[..], reason)).chain(all_contents)
    {
        report_reason(&join(path, name), reason, tracker, on_entry);
    }
}

fn report_reason(
    path: &[u8],
    reason: &ExcludeReason,
    tracker: &BackupTracker<'_>,
    on_entry: &mut dyn FnMut(&DryRunEntry<'_>),
) {
    let reason = reason.to_string();
    tracker.record_excluded(path, &reason);
    on_entry(&DryRunEntry { path: &show_path(path), action: "excluded", reason: Some(reason), bytes: 0 });
}

/// Reports what a backup would do with one entry that is not a directory.
fn report_entry(
    dir: &[u8],
    listed: &StatEntry,
    old: Option<EntryRecord<'_>>,
    ignored_metadata: IgnoredMetadata,
    tracker: &BackupTracker<'_>,
    on_entry: &mut dyn FnMut(&DryRunEntry<'_>),
) {
    let key = StatKey::of(&listed.stat);
    let unchanged =
        old.is_some_and(|old| old.key.matches(&key, ignored_metadata) && !old.reusable_line.is_empty());
    let is_file = listed.stat.kind == FileKind::File;
    let action = match (unchanged, old.is_some()) {
        (true, _) => "unmodified",
        (false, true) => "changed",
        (false, false) => "new",
    };
    match (is_file, unchanged) {
        (false, _) => tracker.count_special(),
        (true, true) => tracker.count_unmodified(dir, listed),
        (true, false) => {
            tracker.count_new_or_changed(old.is_some());
            tracker.set_current_path(dir, &listed.name);
        }
    }
    let bytes = if is_file { listed.stat.size } else { 0 };
    tracker.add_size(bytes);
    on_entry(&DryRunEntry { path: &show_path(&join(dir, &listed.name)), action, reason: None, bytes });
}
