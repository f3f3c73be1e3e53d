//! Helpers for the Object Lock commands: opening each store, and reporting failures.

use std::collections::BTreeSet;
use std::time::Duration;

use engine::base::error_kind::ErrorKind;
use engine::maintain::lock::cache::LockCache;
use engine::maintain::lock::extend::ObjectFailure;
use engine::maintain::lock::windows::{LockAges, LockWindows};
use engine::maintain::lock::{self, LockStore, ObjectLockError, hidden_wal, renew};
use engine::repo::open::Repository;
use engine::repo::open::stores::ExpectedContents;
use engine::repo::snapshot::choose::SkipWarning;
use engine::repo::wal::binlog_format::dump::DumpSpan;
use engine::text::format;

use crate::exit::Failure;
use crate::opening;
use crate::{Context, RepositoryChoice};

/// Opens each store of `choice` separately. A replica that cannot be opened is reported and skipped.
pub fn open_stores(context: &Context, choice: &RepositoryChoice) -> Result<Vec<LockStore>, Failure> {
    let client = opening::store(context, choice, ExpectedContents::Anything)?;
    let members = client.replica_members().iter();
    for (member, why) in members.filter_map(|member| Some((member, member.last_error()?))) {
        context.output.warning(&format!("skipping replica {}: {why}", member.spec.name));
    }
    Ok(LockStore::all(&client, context.interrupt_flag())?)
}

/// The ages up to which locks are renewed; `window_arg` is the value of `--window`.
pub fn lock_ages(window_arg: Option<Duration>, choice: &RepositoryChoice, stores: &[LockStore]) -> LockAges {
    LockWindows { snapshots: window_arg.or(choice.lock_windows.snapshots), ..choice.lock_windows }
        .resolve(stores)
}

/// A store's cached retention dates; losing them only costs a few more requests.
pub fn lock_cache(context: &Context, store: &LockStore) -> LockCache {
    context.local_paths().map_or_else(|_| LockCache::default(), |local| LockCache::for_store(&local, store))
}

/// Renews the locks of `repository` as a backup does, for a command that adds snapshots without a backup.
pub fn renew(context: &Context, repository: &Repository, windows: LockWindows) -> Result<(), Failure> {
    let (client, interrupt) = (repository.client(), context.interrupt_flag());
    if LockStore::all(client, interrupt)?.iter().all(|place| place.policy().is_none()) {
        return Ok(());
    }
    let packs = lock::load_index(repository.clone())?.index().live_packs();
    for unlocked in
        renew::renew_dependencies(client, None, &packs, windows, &context.local_paths()?, interrupt)
    {
        report_failures(context, &unlocked.store, &unlocked.objects);
        if !unlocked.is_due_to_old_policy() {
            let text = format!("not all objects in {} are locked: see `lifeboat lock audit`", unlocked.store);
            context.report_skipped(&SkipWarning { text, kind: ErrorKind::Objective });
        }
    }
    Ok(())
}

/// Marks a recovery of the clusters `systems` to their latest state as partial, if the end of their WAL was deleted
/// from a versioned bucket.
pub fn report_deleted_wal(context: &Context, repository: &Repository, systems: BTreeSet<u64>) {
    for system in systems {
        report_deleted_end(context, repository, |stores| {
            let name = hidden_wal::hidden_last_segment(stores, repository, system)?;
            Ok(name.map(|name| format!("the WAL of the cluster {system} continued up to WAL segment {name}")))
        });
    }
}

/// The same for the binary log that follows `dump`.
pub fn report_deleted_binlog(context: &Context, repository: &Repository, dump: &DumpSpan) {
    report_deleted_end(context, repository, |stores| {
        let file = hidden_wal::hidden_last_binlog_file(stores, repository, dump.stream)?;
        Ok(file.map(|file| format!("the binary log continued up to {}", dump.file_name(file.number))))
    });
}

/// `find` says how far a log had reached, if its end is hidden.
fn report_deleted_end(
    context: &Context,
    repository: &Repository,
    find: impl FnOnce(&[LockStore]) -> Result<Option<String>, ObjectLockError>,
) {
    let stores =
        LockStore::all(repository.client(), context.interrupt_flag()).map_err(ObjectLockError::Store);
    match stores.and_then(|stores| find(&stores)) {
        Ok(None) => {}
        Ok(Some(reach)) => {
            let text = format!(
                "{reach}, but its end was deleted: the newest transactions are missing; `lifeboat recover` restores them"
            );
            context.report_skipped(&SkipWarning { text, kind: ErrorKind::Partial });
        }
        // Only a warning, so that the rest is still recovered.
        Err(error) => context.output.warning(Failure::from(&error).message()),
    }
}

/// The error for a lock command when no store has a lock policy.
pub fn no_policy_error() -> Failure {
    Failure::usage("no store of this repository locks its objects").hint(
        "set lock = \"governance\" or \"compliance\" in [repository.NAME.s3], or add ?lock=… to the URL; \
         `lifeboat store probe` shows whether the bucket supports it",
    )
}

/// Reports objects that could not be locked.
pub fn report_failures(context: &Context, store: &str, failures: &[ObjectFailure]) {
    const SHOWN_MAX: usize = 5;
    let (forbidden, failures): (Vec<_>, Vec<_>) = failures.iter().partition(|one| one.is_forbidden);
    if !forbidden.is_empty() {
        context.output.warning(&format!(
            "the policy of {store} does not allow locks on epoch records, decisions and host notes; regenerate \
             it with `lifeboat store policy`"
        ));
    }
    for failure in failures.iter().take(SHOWN_MAX) {
        context.output.warning(&format!("{} is not locked as required: {}", failure.key, failure.why));
    }
    if let Some(more) = failures.len().checked_sub(SHOWN_MAX).filter(|more| *more > 0) {
        let more = format::pluralize(more as u64, "more object", "more objects");
        context.output.warning(&format!("{more} in {store} not locked as required"));
    }
}
