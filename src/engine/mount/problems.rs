//! Reports to the user why a read failed with EIO, and keeps the worst problem for the exit status.

use std::collections::HashSet;
use std::sync::Mutex;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::SnapshotId;
use crate::repo::open::Repository;
use crate::repo::reloading::ReadFailure;
use crate::repo::snapshot::{SnapshotError, listing};
use crate::repo::tree::lookup::show;
use crate::sys::parallel::lock;

/// Maximum number of problems that are reported.
const REPORTED_MAX: usize = 1000;

pub(crate) struct ProblemReporter {
    repository: Repository,
    state: Mutex<ReportedProblems>,
}

#[derive(Default)]
struct ReportedProblems {
    reported: HashSet<(SnapshotId, Vec<u8>, u8)>,
    forgotten: HashSet<SnapshotId>,
    worst_kind: Option<ErrorKind>,
}

impl ProblemReporter {
    pub(crate) fn new(repository: Repository) -> Self {
        Self { repository, state: Mutex::default() }
    }

    pub(crate) fn worst_kind(&self) -> Option<ErrorKind> {
        lock(&self.state).worst_kind
    }

    /// Reports that `path` of `snapshot` cannot be read.
    pub(crate) fn report_unreadable(&self, snapshot: SnapshotId, path: Vec<u8>, error: &ReadFailure) {
        let is_new =
            !lock(&self.state).reported.contains(&(snapshot, path.clone(), error.kind.exit_status()));
        if error.kind == ErrorKind::Interrupted || !is_new {
            return;
        }
        if error.kind == ErrorKind::Damage && self.is_forgotten(snapshot) {
            let message =
                "cannot be read any more: the snapshot was forgotten and pruned while it was mounted";
            return self.report(snapshot, Vec::new(), ErrorKind::Failed, message);
        }
        self.report(snapshot, path, error.kind, &format!("cannot be read: {}", error.reason));
    }

    /// Reports that somebody has read `path`, which the snapshot has only in part.
    pub(crate) fn report_incomplete(&self, snapshot: SnapshotId, path: Vec<u8>, fault: &str) {
        self.report(snapshot, path, ErrorKind::Partial, &format!("is incomplete in the snapshot: {fault}"));
    }

    fn is_forgotten(&self, snapshot: SnapshotId) -> bool {
        if lock(&self.state).forgotten.contains(&snapshot) {
            return true;
        }
        let Ok(repository) = self.repository.with_newest_keys() else { return false };
        let found = listing::find(repository.client(), repository.keyring(), &snapshot.to_string());
        let is_forgotten = matches!(found, Err(SnapshotError::NotFound { .. }));
        lock(&self.state).forgotten.extend(is_forgotten.then_some(snapshot));
        is_forgotten
    }

    fn report(&self, snapshot: SnapshotId, path: Vec<u8>, kind: ErrorKind, message: &str) {
        let mut state = lock(&self.state);
        if kind == ErrorKind::Damage || kind == ErrorKind::Partial && state.worst_kind.is_none() {
            state.worst_kind = Some(kind);
        }
        let text = format!("{} of {} {message}", show(&path), snapshot.short());
        if state.reported.len() < REPORTED_MAX && state.reported.insert((snapshot, path, kind.exit_status()))
        {
            let more =
                if state.reported.len() == REPORTED_MAX { "; further problems are not reported" } else { "" };
            drop(state);
            self.repository.monitor().warn(&format!("{text}{more}"));
        }
    }
}
