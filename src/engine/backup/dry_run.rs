//! `--dry-run`: lists what a backup would include or exclude, and why. It reads and stores no contents.

use crate::backup::error::BackupError;
use crate::backup::notes::Notes;
use crate::backup::report::{DryRunEntry, DryRunReport};
use crate::base::monitor::Interrupt;
use crate::filter::Reason;
use crate::sources::catalogue::{Catalogue, EntryRecord, Leniency, StatKey};
use crate::sources::list::join;
use crate::sources::root::RootNode;
use crate::sources::scanned::{Next, Scanned};
use crate::sources::walk::Walk;
use crate::sys::block::Device;
use crate::sys::dir::Listed;
use crate::sys::error::show_path;
use crate::sys::stat::FileKind;

/// Walks everything below `roots`, reports each entry to a callback, and returns the totals.
pub fn dry_run(
    walk: &Walk<'_>,
    roots: RootNode,
    catalogue: Option<&Catalogue>,
    leniency: Leniency,
    notes: &Notes<'_>,
    interrupt: &Interrupt,
    see: &mut dyn FnMut(&DryRunEntry<'_>),
) -> Result<DryRunReport, BackupError> {
    let unreadable = |source| BackupError::Source { path: "/".into(), source };
    let root = walk.take(&walk.start(roots)).map_err(unreadable)?;
    let old_in = |path: &[u8]| Some(catalogue?.directory(path)?.entries());
    let mut frames = vec![(b"/".to_vec(), root, old_in(b"/"))];
    report_excluded(&frames[0].0, &frames[0].1, notes, see);
    while let Some((path, scanned, old)) = frames.last_mut() {
        if interrupt.is_set() {
            return Err(BackupError::Interrupted);
        }
        let Some(found) = scanned.next_entry() else {
            frames.pop();
            continue;
        };
        let below = join(path, &found.listed.name);
        let closed = match found.next {
            Next::Take => None,
            Next::Enter(ticket) => match walk.take(&ticket) {
                Ok(inside) => {
                    scanned.dir.rest();
                    report_excluded(&below, &inside, notes, see);
                    let old = old_in(&below);
                    frames.push((below, inside, old));
                    continue;
                }
                Err(error) => Some(error),
            },
            Next::Closed(error) => Some(*error),
            Next::Keep(reason) => {
                report_reason(&join(&below, b"*"), &reason, notes, see);
                continue;
            }
        };
        if let Some(error) = closed {
            notes.unreadable(&below, &error);
            continue;
        }
        let old = old.as_mut().and_then(|old| old.seek(&found.listed.name));
        let mut listed = found.listed;
        if let Some(disk) = found.is_source.then(|| walk.disk(&below, listed.stat.kind)).flatten() {
            // It counts as a file of its size. No record of a disk is ever trusted.
            match Device::open_direct(&disk) {
                Ok(device) => (listed.stat.kind, listed.stat.size) = (FileKind::File, device.disk.size_bytes),
                Err(error) => notes.unreadable(&below, &error),
            }
        }
        compare(path, &listed, old, leniency, notes, see);
    }
    let state = notes.summary();
    Ok(DryRunReport {
        statistics: state.statistics,
        warning_count: state.warning_count,
        warnings: state.warnings,
        ..DryRunReport::default()
    })
}

fn report_excluded(path: &[u8], scanned: &Scanned, notes: &Notes<'_>, see: &mut dyn FnMut(&DryRunEntry<'_>)) {
    notes.dir();
    scanned.warnings.iter().for_each(|warning| notes.warn(warning));
    scanned.faults.iter().for_each(|(name, what)| notes.fault(&join(path, name), what));
    scanned.lost.iter().for_each(|(path, error)| notes.fault(path, &error.source.to_string()));
    let whole = scanned.contents.iter().map(|reason| (&b"*"[..], reason));
    for (name, reason) in scanned.excluded.iter().map(|(name, reason)| (&name[..], reason)).chain(whole) {
        report_reason(&join(path, name), reason, notes, see);
    }
}

fn report_reason(path: &[u8], reason: &Reason, notes: &Notes<'_>, see: &mut dyn FnMut(&DryRunEntry<'_>)) {
    let reason = reason.to_string();
    notes.excluded(path, &reason);
    see(&DryRunEntry { path: &show_path(path), action: "excluded", reason: Some(reason), bytes: 0 });
}

/// Reports what a backup would do with one entry that is not a directory.
fn compare(
    dir: &[u8],
    listed: &Listed,
    old: Option<EntryRecord<'_>>,
    leniency: Leniency,
    notes: &Notes<'_>,
    see: &mut dyn FnMut(&DryRunEntry<'_>),
) {
    let key = StatKey::of(&listed.stat);
    let unchanged = old.is_some_and(|old| old.key.matches(&key, leniency) && !old.line.is_empty());
    let is_file = listed.stat.kind == FileKind::File;
    let action = match (unchanged, old.is_some()) {
        (true, _) => "unmodified",
        (false, true) => "changed",
        (false, false) => "new",
    };
    match (is_file, unchanged) {
        (false, _) => notes.special(),
        (true, true) => notes.unmodified(dir, listed),
        (true, false) => {
            notes.to_read(old.is_some());
            notes.at(dir, &listed.name);
        }
    }
    let bytes = if is_file { listed.stat.size } else { 0 };
    notes.size(bytes);
    see(&DryRunEntry { path: &show_path(&join(dir, &listed.name)), action, reason: None, bytes });
}
