//! Counts and warnings of a running backup.

use std::io;
use std::sync::atomic::Ordering;
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::backup::entries::OwnerNames;
use crate::backup::report::KEPT_WARNINGS_MAX;
use crate::backup::uploader::UploadCounts;
use crate::base::monitor::{Monitor, MonitorEvent};
use crate::repo::snapshot::SnapshotStats;
use crate::repo::tree::live_servers::{LiveServer, ServerFamily};
use crate::sources::list::join;
use crate::sources::scanned::SourceDir;
use crate::sys::dir::StatEntry;
use crate::sys::error::{SysError, show_path};

/// Maximum number of faults quoted in an alarm.
const KEPT_FAULTS_MAX: usize = 10;

pub(crate) struct BackupTracker<'a> {
    monitor: &'a dyn Monitor,
    state: Mutex<BackupSummary>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct BackupSummary {
    pub statistics: SnapshotStats,
    /// Number of sources that could not be read completely.
    pub fault_count: u64,
    pub warning_count: u64,
    /// The first warnings; see `WARNINGS_KEPT`.
    pub warnings: Vec<String>,
    /// The first of those warnings that are faults.
    pub first_faults: Vec<String>,
    /// Files that a dump covers, and those of them that could not be read consistently.
    pub dumped_paths: Vec<Vec<u8>>,
    pub torn_paths: Vec<Vec<u8>>,
    pub owner_names: OwnerNames,
    /// Display paths of sources and mounted disks that could not be reached.
    pub missing_paths: Vec<String>,
    pub live_servers: Vec<LiveServer>,
    /// Why the files are not from one point in time, although their writers should have been paused.
    pub inconsistency: Option<String>,
    /// The number of files that kept changing while they were read.
    pub changing_file_count: u64,
}

impl<'a> BackupTracker<'a> {
    /// Starts from zero; events go to `monitor` as well.
    pub(crate) fn new(monitor: &'a dyn Monitor) -> Self {
        Self { monitor, state: Mutex::default() }
    }

    fn state(&self) -> MutexGuard<'_, BackupSummary> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn summary(&self) -> BackupSummary {
        self.state().clone()
    }

    /// Adds a warning that does not make the snapshot incomplete.
    pub(crate) fn warn(&self, text: &str) {
        let mut state = self.state();
        state.warning_count += 1;
        if state.warnings.len() < KEPT_WARNINGS_MAX {
            state.warnings.push(text.to_owned());
        }
        drop(state);
        self.monitor.event(MonitorEvent::Warning(text));
    }

    /// Records a fault: `path` is incomplete in the snapshot.
    pub(crate) fn record_fault(&self, path: &[u8], reason: &str) {
        self.count_fault(&format!("{}: {reason}", show_path(path)));
    }

    pub(crate) fn record_inconsistency(&self, why: &str) {
        self.state().inconsistency = Some(why.to_owned());
        self.count_fault(why);
    }

    fn count_fault(&self, text: &str) {
        let mut state = self.state();
        state.fault_count += 1;
        if state.first_faults.len() < KEPT_FAULTS_MAX {
            state.first_faults.push(text.to_owned());
        }
        drop(state);
        self.warn(text);
    }

    /// Counts a file that kept changing while it was read.
    pub(crate) fn count_changing(&self) {
        self.state().changing_file_count += 1;
    }

    pub(crate) fn record_busy_journal(&self, path: &[u8]) {
        let message = "journald was writing to it; the copy may lack its last entries";
        self.monitor.event(MonitorEvent::Detail(&format!("{}: {message}", show_path(path))));
    }

    pub(crate) fn record_dumped(&self, files: Vec<Vec<u8>>) {
        self.state().dumped_paths.extend(files);
    }

    /// Records that the file `path` was not read consistently: a fault, unless a dump covers it.
    pub(crate) fn record_torn(&self, path: &[u8], reason: &str) {
        if !self.state().dumped_paths.iter().any(|dumped| dumped == path) {
            return self.record_fault(path, reason);
        }
        self.state().torn_paths.push(path.to_vec());
        self.monitor
            .event(MonitorEvent::Detail(&format!("{}: {reason}; its dump is complete", show_path(path))));
    }

    /// Records a fault for a missing source or mounted disk, so that restores can report it.
    pub(crate) fn record_missing(&self, path: &[u8], reason: &str) {
        self.state().missing_paths.push(show_path(path));
        self.record_fault(path, reason);
    }

    /// Records an unreadable entry. A vanished file is not a fault, as that is routine on a busy system.
    pub(crate) fn record_unreadable(&self, path: &[u8], error: &SysError) {
        match error.io_kind() {
            io::ErrorKind::NotFound => self.record_vanished(path),
            _ => self.record_fault(path, &error.source.to_string()),
        }
    }

    /// Records an entry that was there when its directory was listed, and was not found afterwards.
    pub(crate) fn record_vanished(&self, path: &[u8]) {
        self.state().statistics.vanished += 1;
        self.monitor.event(MonitorEvent::Detail(&format!("{} vanished before it was read", show_path(path))));
    }

    /// Records a directory that the snapshot also has under an earlier name.
    pub(crate) fn record_renamed(&self, path: &[u8]) {
        self.state().statistics.renamed_dirs += 1;
        let message = "was renamed while the backup ran; the snapshot has it under both names";
        self.monitor.event(MonitorEvent::Detail(&format!("{} {message}", show_path(path))));
    }

    pub(crate) fn record_excluded(&self, path: &[u8], reason: &str) {
        self.state().statistics.excluded += 1;
        self.monitor.event(MonitorEvent::Detail(&format!("excluded {} ({reason})", show_path(path))));
    }

    pub(crate) fn count_dir(&self) {
        self.state().statistics.dirs += 1;
    }

    /// Notes the directory `path` if a database server runs on it.
    pub(crate) fn detect_database_server(&self, path: &[u8], scanned: &SourceDir) {
        let size_of = |name: &[u8]| {
            let index = scanned.entries.binary_search_by(|found| found.listed.name[..].cmp(name)).ok()?;
            Some(scanned.entries[index].listed.stat.size)
        };
        if let Some(family) = ServerFamily::running_in(size_of) {
            self.state().live_servers.push(LiveServer { family, path: path.to_vec() });
        }
    }

    pub(crate) fn count_special(&self) {
        self.state().statistics.specials += 1;
    }

    pub(crate) fn add_size(&self, bytes: u64) {
        self.state().statistics.total_bytes += bytes;
    }

    pub(crate) fn count_unmodified(&self, _dir: &[u8], listed: &StatEntry) {
        self.state().statistics.files_unmodified += 1;
        self.monitor.event(MonitorEvent::Advance { files: 1, bytes: listed.stat.size });
    }

    /// Counts a file to be read; `has_old_entry` if the previous backup had one of this name.
    pub(crate) fn count_new_or_changed(&self, has_old_entry: bool) {
        let mut state = self.state();
        if has_old_entry {
            state.statistics.files_changed += 1;
        } else {
            state.statistics.files_new += 1;
        }
    }

    /// Reports the current path to the progress display.
    pub(crate) fn set_current_path(&self, dir: &[u8], name: &[u8]) {
        self.monitor.event(MonitorEvent::CurrentItem(&show_path(&join(dir, name))));
    }

    /// Recounts a changed file as unmodified, after reading showed that it matches the previous backup.
    pub(crate) fn recount_unmodified(&self) {
        let statistics = &mut self.state().statistics;
        statistics.files_changed -= 1;
        statistics.files_unmodified += 1;
    }

    /// Counts a changed file whose size and modification time do not show the change.
    pub(crate) fn count_hidden_change(&self) {
        self.state().statistics.files_disguised += 1;
    }

    pub(crate) fn count_read(&self, bytes: u64) {
        self.state().statistics.read_bytes += bytes;
        self.monitor.event(MonitorEvent::Advance { files: 1, bytes: 0 });
    }

    /// Counts a file's length as progress, unless it is streamed, in which case it reports its own progress.
    pub(crate) fn advance_progress(&self, bytes: u64) {
        self.monitor.event(MonitorEvent::Advance { files: 0, bytes });
    }

    /// Counts the bytes of a server's file. The files themselves are not counted: they come and go by the
    /// thousand, which is no sign of an attack.
    pub(crate) fn count_server_bytes(&self, bytes: u64, is_read: bool) {
        self.add_size(bytes);
        if is_read { self.count_read(bytes) } else { self.advance_progress(bytes) }
    }

    pub(crate) fn mark_first_file_backup(&self) {
        self.state().statistics.is_first_of_files = true;
    }

    pub(crate) fn count_stream(&self, bytes: u64) {
        let mut state = self.state();
        state.statistics.files_new += 1;
        state.statistics.total_bytes += bytes;
        state.statistics.read_bytes += bytes;
    }

    pub(crate) fn set_store_counts(&self, counts: &UploadCounts) {
        let mut state = self.state();
        state.statistics.new_bytes = counts.new_bytes.load(Ordering::Relaxed);
        state.statistics.stored_bytes = counts.stored_bytes.load(Ordering::Relaxed);
        state.statistics.packs = counts.pack_count.load(Ordering::Relaxed);
        state.statistics.new_chunks = counts.new_chunks.load(Ordering::Relaxed);
    }

    /// Keeps the owner names that were written into lines.
    pub(crate) fn set_owner_names(&self, names: OwnerNames) {
        self.state().owner_names = names;
    }

    /// Adjusts this pass's counts, which are relative to the `earlier` pass, to be relative to the last backup.
    pub(crate) fn add_earlier_pass(&self, earlier: &BackupSummary) {
        let state = &mut *self.state();
        let (stats, earlier_stats) = (&mut state.statistics, &earlier.statistics);
        let file_count = stats.files_new + stats.files_changed + stats.files_unmodified;
        stats.files_new = (stats.files_new + earlier_stats.files_new).min(file_count);
        // Files that keep changing are counted by both.
        stats.files_changed =
            stats.files_changed.max(earlier_stats.files_changed).min(file_count - stats.files_new);
        stats.files_unmodified = file_count - stats.files_new - stats.files_changed;
        stats.files_disguised = earlier_stats.files_disguised;
        stats.read_bytes += earlier_stats.read_bytes;
        state.owner_names.users.extend(earlier.owner_names.users.clone());
        state.owner_names.groups.extend(earlier.owner_names.groups.clone());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Collects the warnings, which cron would send by mail.
    #[derive(Default)]
    struct Mail(Mutex<Vec<String>>);

    impl Monitor for Mail {
        fn event(&self, event: MonitorEvent<'_>) {
            if let MonitorEvent::Warning(text) = event {
                self.0.lock().unwrap().push(text.to_owned());
            }
        }
    }

    #[test]
    fn what_vanishes_is_counted_and_neither_a_warning_nor_a_fault() {
        let mail = Mail::default();
        let notes = BackupTracker::new(&mail);
        let error = |kind| SysError::new("open", &b"/x"[..], io::Error::from(kind));
        notes.record_unreadable(b"/x", &error(io::ErrorKind::NotFound));
        let state = notes.summary();
        assert_eq!((state.statistics.vanished, state.fault_count, state.warning_count), (1, 0, 0));
        assert!(mail.0.lock().unwrap().is_empty());
        notes.record_unreadable(b"/x", &error(io::ErrorKind::PermissionDenied));
        assert_eq!((notes.summary().fault_count, mail.0.lock().unwrap().len()), (1, 1));
    }
}
