//! Moves a repository to another store: copies it, proves the copy as a new machine would, and only then switches.
//!
//! Backups go on to the old store meanwhile, and pause only for the last objects. It keeps everything, and gets a note of the move.

pub(crate) mod advice;

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use config::global::GlobalArgs;
use context::exit::Failure;
use context::opening::{self, Credentials};
use context::scratch::ScratchDir;
use context::secrets::OtherKeys;
use context::selection::own_hosts;
use context::{Context, RepositoryChoice, histories, replicas, rotation, unacknowledged};
use engine::base::error_kind::ErrorKind;
use engine::base::monitor::MonitorEvent;
use engine::base::role::Role;
use engine::base::warnings;
use engine::maintain::check::report::CheckReport;
use engine::maintain::check::{CheckContext, CheckOptions, ReadData, check};
use engine::maintain::replicas::catch_up;
use engine::maintain::replicas::error::ReconcileError;
use engine::maintain::replicas::transfer::{ExistingObjects, TransferStats, transfer};
use engine::repo::config::Config;
use engine::repo::config::detect::StoreContents;
use engine::repo::hosts::moves;
use engine::repo::keys::slots::removal;
use engine::repo::open::pin::LocationPin;
use engine::repo::open::stores::ExpectedContents;
use engine::repo::open::{Repository, history_dir};
use engine::repo::snapshot::choose::SnapshotList;
use engine::repo::status::freshness;
use engine::repo::validity::decisions::Decisions;
use engine::store::client::Client;
use engine::store::error::StoreError;
use engine::store::location;
use engine::store::probe::probe;
use engine::sys::error::SysError;
use engine::sys::file::{atomic_write, create_private_dir, read_text, remove_if_present};
use engine::sys::lock::FileLock;
use engine::sys::parallel;
use engine::text::format;
use monitoring::health::view::RepositoryView;

use crate::backup::error::JobError;
use crate::backup::run::lock_job;
use crate::setup::change::stores::{inspect, is_on_system_disk, is_same_store};
use crate::setup::relocation::advice::{FinishedMove, MoveOutcome, Overlap};
use crate::setup::values::source_on_same_device;
use crate::setup::waiting_hosts;

/// The file in the state directory that names the target of an unfinished move.
const MARKER_FILE: &str = "moving-to";
/// Follows the target in that file if the copy there has failed its check.
const DAMAGED_SUFFIX: &str = "\ndamaged";
const NOT_SWITCHED: &str = "the configuration still names the old store";
const MARKER_MAX_BYTES: u64 = 64 << 10;

/// Moves the repository `name` to `url`; `switch` changes the configuration. With `accepts_loss`, the stores that can be
/// read may be behind.
pub(crate) fn move_repository(
    (name, url): (&str, &str),
    accepts_loss: bool,
    switch: impl FnOnce() -> Result<(), Failure>,
    context: &Context,
) -> Result<MoveOutcome, Failure> {
    let choice = context.other_repository(name, &OtherKeys::default())?;
    let target_choice = RepositoryChoice { url: url.to_owned(), replicas: Vec::new(), ..choice.clone() };
    let open = || opening::open_choice(context, &choice, Role::Restorer);
    let source = match open() {
        Ok(source) if histories::reconcile_replicas(context, &choice, source.client(), false) => open()?,
        Ok(source) => source,
        Err(failure) => {
            let Some(copy) = open_copy(&choice, &target_choice, context) else {
                return Err(failure.context("the old store"));
            };
            return adopt(&copy, (&choice, &target_choice), accepts_loss, switch, context);
        }
    };
    let mut gaps = source_gaps(&source, &choice, accepts_loss, context)?;
    let marker = context.state_dir()?.join(MARKER_FILE);
    let (is_copy, existing) = existing_objects(&source, &target_choice, &marker, context)?;
    let mark = |is_damaged: bool| {
        atomic_write(&marker, [url, if is_damaged { DAMAGED_SUFFIX } else { "" }].concat().as_bytes())
    };
    let target = opening::store(context, &target_choice, ExpectedContents::Nothing)?;
    let needs_new_config = loses_exclusive_create(&source, &target)?;
    catch_up::restore_quorum(source.client(), context.interrupt()?);
    // Otherwise a mirror that has missed the removal of a key would bring it along.
    removal::delete_all_leftovers(source.client())?;
    mark(existing == ExistingObjects::Compare)?;
    copy((&source, &target), existing, accepts_loss, context)?;
    let proof = prove(&source, &target_choice, ReadData::All, accepts_loss, context);
    mark(proof.as_ref().is_err_and(|failure| failure.kind() == ErrorKind::Damage))?;
    proof?;
    let _locks = lock_jobs(name, context)?;
    let copied = copy((&source, &target), ExistingObjects::Keep, accepts_loss, context)?;
    gaps.extend(
        copied.is_none().then(|| "those that were made since the first host moved were not copied".into()),
    );
    let has_same_history = copied.is_some_and(|stats| !stats.was_pruned);
    let snapshots = prove(&source, &target_choice, ReadData::None, accepts_loss, context)?;
    if let Some(found) = snapshots.as_ref().filter(|_| has_same_history) {
        ensure_shows_all(&source, (&target, found))?;
    }
    if needs_new_config {
        record_no_exclusive_create(&source, &target, context)?;
    }
    carry_state(&source, (&target, url), has_same_history && gaps.is_empty(), context)?;
    switch()?;
    remove_if_present(&marker)?;
    let (old, new) = match (location::without_options(&choice.url), location::without_options(url)) {
        (old, new) if old == new => (choice.url.as_str(), url),
        different => different,
    };
    let overlap = overlap(&choice, url, is_copy, context);
    // A store that is being replaced may well be full or read-only.
    let is_announced = overlap != Overlap::Same && announce(&source, &choice, url, context).is_ok();
    let waiting_hosts = match snapshots.as_ref().filter(|_| overlap != Overlap::Same) {
        Some(snapshots) => record_waiting_hosts((&source, &choice.url), (&target, snapshots), context)?,
        None => Vec::new(),
    };
    let sources = Vec::from_iter(context.settings()?.job.values().flat_map(|job| &job.sources));
    let is_exposed =
        |url: &str| is_on_system_disk(url) || source_on_same_device(url, sources.iter().copied()).is_some();
    let is_weaker =
        snapshots.is_some() && overlap != Overlap::Same && is_exposed(url) && !is_exposed(&choice.url);
    let snapshots = snapshots.map(|list| list.snapshots.len() as u64);
    Ok(FinishedMove { old, new, overlap, snapshots, gaps, is_weaker, waiting_hosts, is_announced }.outcome())
}

/// How the store at `url` lies to the first store of `old`. Only one that `was_copy` before the move can be the same.
fn overlap(old: &RepositoryChoice, url: &str, was_copy: bool, context: &Context) -> Overlap {
    let is_same = if was_copy { is_same_store((url, &old.url), old, context) } else { Ok(Some(false)) };
    match (is_same, location::is_inside(url, &old.url)) {
        (Ok(Some(true)), _) => Overlap::Same,
        (_, Some(true)) => Overlap::Inside,
        (Ok(Some(false)), Some(false)) => Overlap::Apart,
        (Ok(_), _) => Overlap::NotEvident,
        (Err(_), _) => Overlap::NotChecked,
    }
}

/// Records, here and in `target`, the hosts that still back up to `source`, and returns them.
fn record_waiting_hosts(
    (source, old_url): (&Repository, &str),
    (target, snapshots): (&Client, &SnapshotList),
    context: &Context,
) -> Result<Vec<String>, Failure> {
    let hosts = waiting_hosts::record((old_url, source.client()), (target, &snapshots.snapshots), context)?;
    for host in &hosts {
        let recorded = moves::record((target, source.keyring()), (host, old_url), true, context.clock.now());
        warnings::record(recorded, "a restore will not say that a host is still on the old store");
    }
    Ok(Vec::from_iter(hosts))
}

/// Records in the first store of `old` that this machine's hosts have moved to `url`.
fn announce(
    source: &Repository,
    old: &RepositoryChoice,
    url: &str,
    context: &Context,
) -> Result<(), Failure> {
    let store = opening::single_store(context, &replicas::with_short_timeout(old), &old.url)?;
    for host in own_hosts(context)?.iter().filter(|host| freshness::has_head(source, host)) {
        moves::record((&store, source.keyring()), (host, url), false, context.clock.now())
            .map_err(|error| Failure::from_error(error.kind(), &error))?;
    }
    Ok(())
}

/// The repository at `target`, if it is the one that this machine has known at `old`.
fn open_copy(old: &RepositoryChoice, target: &RepositoryChoice, context: &Context) -> Option<Repository> {
    let fingerprint = Some(opening::known_fingerprint(context, old)?);
    opening::open_choice(context, &RepositoryChoice { fingerprint, ..target.clone() }, Role::Restorer).ok()
}

/// Switches to a `copy` that exists already, while the old address does not answer: the store may only have a new address.
fn adopt(
    copy: &Repository,
    (old, target): (&RepositoryChoice, &RepositoryChoice),
    accepts_loss: bool,
    switch: impl FnOnce() -> Result<(), Failure>,
    context: &Context,
) -> Result<MoveOutcome, Failure> {
    let gaps = source_gaps(copy, target, accepts_loss, context)?;
    let snapshots = prove(copy, target, ReadData::None, accepts_loss, context)?;
    let store = opening::store(context, target, ExpectedContents::Nothing)?;
    if snapshots.is_some() && loses_exclusive_create(copy, &store)? {
        record_no_exclusive_create(copy, &store, context)?;
    }
    switch()?;
    let state =
        if gaps.is_empty() { "it has this machine's newest snapshots".into() } else { gaps.join("; ") };
    let advice = format!(
        "{} is the same repository, and {state}. Nothing was copied or compared, because {} could not be read: keep \
         that if it is another store.",
        target.url, old.url
    );
    Ok(MoveOutcome::new(&advice, false))
}

/// Fails if the mirrors of `choice` are known to lack snapshots that its new, empty first store should get.
pub(crate) fn ensure_mirrors_current(choice: &RepositoryChoice, context: &Context) -> Result<(), Failure> {
    source_gaps(&opening::open_choice(context, choice, Role::Writer)?, choice, false, context).map(drop)
}

/// Lets this machine accept what the mirrors have put into the new first store of `choice`: they may have missed a prune.
pub(crate) fn forget_history(choice: &RepositoryChoice, context: &Context) -> Result<(), Failure> {
    let (client, config) = opening::store_and_config(context, choice)?;
    remove_dir(&history_dir(&context.state_dir()?, &config?, &client.location()))
}

/// The snapshots of `choice` whose predecessors are missing: a mirror that was away may have taken later backups.
pub(crate) fn chain_gaps(choice: &RepositoryChoice, context: &Context) -> Result<Vec<String>, Failure> {
    Ok(run_check(&opening::open_choice(context, choice, Role::Restorer)?, ReadData::None, context)?
        .chain_gaps())
}

fn remove_dir(dir: &Path) -> Result<(), Failure> {
    if dir.exists() {
        std::fs::remove_dir_all(dir).map_err(|error| SysError::at("remove", dir, error))?;
    }
    Ok(())
}

/// Why `source` may lack a part of the history. Fails if it is known to lack the newest snapshots, unless the user `accepts_loss`.
fn source_gaps(
    source: &Repository,
    choice: &RepositoryChoice,
    accepts_loss: bool,
    context: &Context,
) -> Result<Vec<String>, Failure> {
    let (client, mut gaps) = (source.client(), Vec::new());
    if let Some(absent) = freshness::absent_head(source, client)? {
        let text = format!("{} lacks {absent}", replicas::reachable_names(client));
        if !accepts_loss {
            return Err(Failure::new(ErrorKind::Failed, format!("the source is behind: {text}"))
                .hint("connect the store or disk that has it; if that is lost for good, add --accept-loss"));
        }
        gaps.push(text);
    }
    gaps.extend(
        unacknowledged::settle(context, choice, (client, source.config()))
            .map(|text| format!("{text}, so connect that")),
    );
    let unreachable = replicas::unreachable(client).into_iter().filter(|one| one.role == "required");
    let diverged = client.replica_members().iter().filter(|one| one.diverged().is_some());
    gaps.extend(diverged.map(|one| format!("{} has another history, so keep it", one.spec.name)));
    gaps.extend(unreachable.map(|one| {
        format!("{} could not be read, so keep it if it still exists", location::without_options(&one.url))
    }));
    for status in rotation::rotations(context, choice).iter().filter(|at| at.replica.is_none()) {
        let disks = status.rotation.disconnected();
        gaps.extend(disks.map(|disk| format!("{} has backups of its own, so keep it", disk.name)));
    }
    Ok(gaps)
}

/// Whether the target has the repository already, and how to treat its objects. Fails if it has anything else.
fn existing_objects(
    source: &Repository,
    target: &RepositoryChoice,
    marker: &Path,
    context: &Context,
) -> Result<(bool, ExistingObjects), Failure> {
    let recorded = read_text(marker, MARKER_MAX_BYTES).ok();
    let earlier = recorded.as_deref().and_then(|text| text.strip_prefix(&target.url));
    let existing =
        if earlier == Some(DAMAGED_SUFFIX) { ExistingObjects::Compare } else { ExistingObjects::Keep };
    let other = match (inspect(&target.url, target, context)?, earlier) {
        (StoreContents::Repository(id), _) if id == source.id() => return Ok((true, existing)),
        (StoreContents::Repository(_), _) => "another repository",
        (StoreContents::Empty, _) | (_, Some("" | DAMAGED_SUFFIX)) => return Ok((false, existing)),
        _ => "a part of a repository",
    };
    Err(Failure::usage(format!("{} has {other}", target.url)).hint("choose an empty directory or prefix"))
}

/// Whether the config relies on conditional writes, which `target` lacks. Fails if that cannot hold a repository at all.
fn loses_exclusive_create(source: &Repository, target: &Client) -> Result<bool, Failure> {
    let results = match probe(target) {
        // A policy may deny the deletion at its end. The copy shows whether it allows what matters.
        Err(StoreError::Denied { .. }) => return Ok(false),
        results => results?,
    };
    let failures = Vec::from_iter(results.iter().filter_map(|one| Some((one.property, one.failure?))));
    if let Some((property, why)) = failures.iter().find(|(property, _)| property.is_required()) {
        return Err(Failure::usage(format!("{} lacks {}: {why}", target.location(), property.as_str())));
    }
    let is_lost = !failures.is_empty()
        && Config::load(target).as_ref().unwrap_or(source.config()).has_exclusive_create();
    if is_lost && source.keyring().role() < Role::Restorer {
        let text = format!(
            "{} lacks conditional writes, and only a restorer's key can record that",
            target.location()
        );
        return Err(Failure::new(ErrorKind::Key, text)
            .hint("first run this on the machine that maintains the repository"));
    }
    Ok(is_lost)
}

/// Changes the config at `target`, and at the other replicas of `source`, which stay.
fn record_no_exclusive_create(
    source: &Repository,
    target: &Client,
    context: &Context,
) -> Result<(), Failure> {
    source.record_no_exclusive_create(target)?;
    for store in source.client().replica_members().iter().skip(1).filter_map(|one| one.store()) {
        // One that fails or is away gets it with its next sync.
        let _ = source.record_no_exclusive_create(&Client::new(store)?);
    }
    context.output.note(
        "the new store has no conditional writes, so only one host at a time may prune or run a runbook",
    );
    Ok(())
}

/// Gives `target` what it lacks. Returns `None` if it has a history of its own that cannot take the snapshots of `source`,
/// and the user `accepts_loss`.
fn copy(
    (source, target): (&Repository, &Client),
    existing: ExistingObjects,
    accepts_loss: bool,
    context: &Context,
) -> Result<Option<TransferStats>, Failure> {
    let run = || {
        let progress = context.output.progress();
        progress.event(MonitorEvent::Stage("copying"));
        let result = transfer((source.client(), target), &source.config().public, existing, &*progress);
        progress.finish();
        result
    };
    let mut result = run();
    if matches!(result, Err(ReconcileError::Diverged)) {
        let old = (source.client(), "the old store");
        match histories::reconcile_store(context, &source.moved_to(target.clone())?, old, false) {
            Ok(()) => result = run(),
            Err(_) if accepts_loss => return Ok(None),
            Err(failure) => {
                return Err(failure.context("the new store has another history").hint(
                    "add --accept-loss to switch without this machine's newer snapshots, and fetch them on the maintaining \
                     machine with `lifeboat copy`",
                ));
            }
        }
    }
    let stats = result.map_err(|error| Failure::from_error(error.kind(), &error).hint(NOT_SWITCHED))?;
    if stats.copied_objects > 0 {
        let count = format::pluralize(stats.copied_objects, "object", "objects");
        context.output.note(&format!("copied {count} ({})", format::size(stats.copied_bytes)));
    }
    removal::delete_all_leftovers(target)?;
    Ok(Some(stats))
}

/// Opens the copy of `source` at `target`, with its state and cache in `scratch`.
fn open_alone(
    source: &Repository,
    target: &RepositoryChoice,
    scratch: &ScratchDir,
    context: &Context,
) -> Result<Repository, Failure> {
    let (state_dir, cache_dir) = (Some(scratch.path.join("state")), Some(scratch.path.join("cache")));
    let fresh = context.with_global_args(GlobalArgs { state_dir, cache_dir, ..context.global.clone() });
    let (client, config) = opening::store_and_config(&fresh, target)?;
    let fingerprint = source.config().fingerprint().to_hex();
    opening::open_with(
        client,
        config?,
        &Credentials::load(target)?,
        Role::Restorer,
        Some(&fingerprint),
        fresh.local_paths()?,
    )
}

/// Checks the target alone, without this machine's cache and state. Returns its snapshots; `None` if the key cannot read them.
fn prove(
    source: &Repository,
    target: &RepositoryChoice,
    read_data: ReadData,
    accepts_loss: bool,
    context: &Context,
) -> Result<Option<SnapshotList>, Failure> {
    let scratch = ScratchDir::create(None, "move", context)?;
    let copy = open_alone(source, target, &scratch, context)?;
    if copy.keyring().role() < Role::Restorer {
        return Ok(None);
    }
    let mut report = run_check(&copy, read_data, context)?;
    // A mirror that was away, and then took the backups of an outage, lacks the snapshots in between.
    let gaps = report.chain_gaps();
    for next in gaps.iter().filter(|_| accepts_loss) {
        report.accept(next);
        // Every move ends with such a check.
        if read_data == ReadData::None {
            context.output.warning(&format!(
                "snapshots before {next} are missing; after the move, accept that with `lifeboat check --accept {next}`"
            ));
        }
    }
    report.mark_accepted();
    if let Some(kind) = report.failure().or(report.is_partial().then_some(ErrorKind::Failed)) {
        let hint = if gaps.is_empty() || accepts_loss {
            "`lifeboat check --read-data` shows whether the old store is damaged; repair it, and run this again"
        } else {
            "snapshots are missing: connect the store or disk that has them; if that is lost for good, add --accept-loss"
        };
        let text = format!("the copy at {} has not passed its check; {NOT_SWITCHED}", target.url);
        return Err(Failure::new(kind, text).hint(hint));
    }
    Ok(Some(SnapshotList::read(copy.client(), copy.keyring())?))
}

fn run_check(
    repository: &Repository,
    read_data: ReadData,
    context: &Context,
) -> Result<CheckReport, Failure> {
    let (indexed, progress) = (repository.clone().load_index()?, context.output.progress());
    let check_context = CheckContext {
        repository: &indexed,
        monitor: &*progress,
        interrupt: context.interrupt()?,
        threads: parallel::worker_count(0),
        now: context.clock.now(),
        is_historical: false,
    };
    let mut report =
        check(&check_context, &CheckOptions { read_data, reads_evidence: true, ..CheckOptions::default() })?;
    progress.finish();
    report.mark_accepted();
    Ok(report)
}

/// Fails unless each snapshot of `source` is among those `found` at `target`, or another host has forgotten it there.
fn ensure_shows_all(source: &Repository, (target, found): (&Client, &SnapshotList)) -> Result<(), Failure> {
    let mut known = BTreeSet::from_iter(Decisions::read(target, source.keyring())?.forgotten());
    known.extend(found.snapshots.iter().map(|one| one.id));
    let expected = SnapshotList::read(source.client(), source.keyring())?.snapshots;
    let Some(missing) = expected.iter().rfind(|one| !known.contains(&one.id)) else { return Ok(()) };
    let (id, time) = (missing.id.short(), format::timestamp(missing.time));
    Err(Failure::new(ErrorKind::Failed, format!("the new store does not show snapshot {id} of {time}"))
        .hint(format!("{NOT_SWITCHED}; run this again")))
}

/// Waits for the running backups into `repository`, and keeps others from starting.
fn lock_jobs(repository: &str, context: &Context) -> Result<Vec<FileLock>, Failure> {
    let (settings, state, mut locks) = (context.settings()?, context.state_dir()?, Vec::new());
    for (name, _) in settings.job.iter().filter(|(_, job)| settings.repository_of(job) == Some(repository)) {
        for attempt in 0.. {
            match lock_job(name, &state) {
                Err(JobError::Busy { .. }) if !context.interrupt()?.is_set() => {
                    if attempt == 0 {
                        context.output.note(&format!("waiting for the backup of {name}"));
                    }
                    std::thread::sleep(Duration::from_secs(1));
                }
                lock => {
                    locks.push(lock?);
                    break;
                }
            }
        }
    }
    Ok(locks)
}

/// Lets this machine know at the new location what it knew at the old one. A copy that `is_complete` has to show the same
/// heads and epoch.
fn carry_state(
    source: &Repository,
    (target, url): (&Client, &str),
    is_complete: bool,
    context: &Context,
) -> Result<(), Failure> {
    let (state, location) = (context.state_dir()?, target.location());
    LocationPin::of(&state, &location).pin(&source.config().fingerprint())?;
    for mut view in RepositoryView::list(&state) {
        if let Some(known) = view.source.as_mut().filter(|known| known.id == source.id()) {
            url.clone_into(&mut known.url);
            view.save(&state)?;
        }
    }
    let new = history_dir(&state, source.config(), &location);
    remove_dir(&new)?;
    if is_complete { copy_tree(&source.history_dir(), &new) } else { Ok(()) }
}

fn copy_tree(from: &Path, to: &Path) -> Result<(), Failure> {
    create_private_dir(to)?;
    for entry in from.read_dir().into_iter().flatten().flatten() {
        let (path, copy) = (entry.path(), to.join(entry.file_name()));
        if path.is_dir() {
            copy_tree(&path, &copy)?;
        } else {
            atomic_write(&copy, &std::fs::read(&path).map_err(|error| SysError::at("read", &path, error))?)?;
        }
    }
    Ok(())
}
