//! Holds up `prune` after a move, until the other hosts have moved too.
//!
//! They go on backing up to the old store, and bring those snapshots along. After a prune that has not seen them, only a
//! maintainer's key could do that.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use context::exit::Failure;
use context::selection::own_hosts;
use context::{Context, RepositoryChoice, opening, replicas};
use engine::base::ids::SnapshotId;
use engine::repo::open::Repository;
use engine::repo::open::pin::LocationPin;
use engine::repo::snapshot::choose::SnapshotList;
use engine::repo::snapshot::{Snapshot, object_key};
use engine::store::client::Client;
use engine::store::location;
use engine::sys::file::{read_json, remove_if_present, write_json};
use serde::{Deserialize, Serialize};

const RECORD_FILE: &str = "waiting-hosts";
const FILE_MAX_BYTES: u64 = 64 << 20;
/// A host that has made no backup for this long is not expected to make another.
const ACTIVE_HOST_AGE: Duration = Duration::from_secs(90 * 86_400);

#[derive(Serialize, Deserialize)]
struct UnfinishedMove {
    old_url: String,
    hosts: BTreeSet<String>,
    /// The snapshots that those hosts had then.
    snapshots: BTreeSet<SnapshotId>,
}

fn record_path(new_location: &str, context: &Context) -> Result<PathBuf, Failure> {
    Ok(LocationPin::of(&context.state_dir()?, new_location).file(RECORD_FILE))
}

fn is_in(store: &Client, snapshot: &Snapshot) -> bool {
    object_key(&snapshot.host, &snapshot.id).and_then(|key| store.stat(&key)).is_ok()
}

/// The active hosts of `snapshots`, except those with one that `is_new`.
fn unmoved_hosts(
    snapshots: &[Snapshot],
    is_new: impl Fn(&Snapshot) -> bool,
    context: &Context,
) -> BTreeSet<String> {
    let now = context.clock.now();
    let mut recent = Vec::from_iter(
        snapshots.iter().filter(|one| one.time.plus(ACTIVE_HOST_AGE) > now && one.imported.is_none()),
    );
    recent.sort_by_key(|one| (one.current_host(), std::cmp::Reverse(one.finished)));
    recent.dedup_by_key(|one| one.current_host());
    recent.into_iter().filter(|newest| !is_new(newest)).map(|one| one.current_host().to_owned()).collect()
}

/// Records and returns the other hosts that still use the `old` store at `old_url`. The `new` one has `snapshots`.
pub(super) fn record(
    (old_url, old): (&str, &Client),
    (new, snapshots): (&Client, &[Snapshot]),
    context: &Context,
) -> Result<BTreeSet<String>, Failure> {
    let mut hosts = unmoved_hosts(snapshots, |newest| !is_in(old, newest), context);
    own_hosts(context)?.iter().for_each(|own| drop(hosts.take(own)));
    if !hosts.is_empty() {
        let snapshots =
            snapshots.iter().filter(|one| hosts.contains(one.current_host())).map(|one| one.id).collect();
        let record = UnfinishedMove { old_url: old_url.to_owned(), hosts: hosts.clone(), snapshots };
        write_json(&record_path(&new.location(), context)?, &record)?;
    }
    Ok(hosts)
}

/// Stops waiting for the hosts of the repository `choice`. Returns false if there were none.
pub(super) fn give_up(choice: &RepositoryChoice, context: &Context) -> Result<bool, Failure> {
    let path = record_path(&location::parse(&choice.url)?.location(), context)?;
    let was_waiting = path.exists();
    remove_if_present(&path)?;
    Ok(was_waiting)
}

/// Names the other hosts that may still back up to the store from which `repository` has moved, if there are any.
pub(crate) fn describe(
    choice: &RepositoryChoice,
    repository: &Repository,
    context: &Context,
) -> Result<Option<String>, Failure> {
    let path = record_path(&location::parse(&choice.url)?.location(), context)?;
    let Some(record) = read_json::<UnfinishedMove>(&path, FILE_MAX_BYTES) else { return Ok(None) };
    // The move of a third host may have brought newer snapshots from the old store.
    let old = opening::single_store(context, &replicas::with_short_timeout(choice), &record.old_url).ok();
    let is_new = |newest: &Snapshot| {
        !record.hosts.contains(newest.current_host())
            || !record.snapshots.contains(&newest.id) && !old.as_ref().is_some_and(|old| is_in(old, newest))
    };
    let listed = SnapshotList::read(repository.client(), repository.keyring())?;
    let hosts = Vec::from_iter(unmoved_hosts(&listed.snapshots, is_new, context)).join(", ");
    if hosts.is_empty() {
        return give_up(choice, context).map(|_| None);
    }
    Ok(Some(format!(
        "these hosts have not moved from {}: {hosts}",
        location::without_options(&record.old_url)
    )))
}
