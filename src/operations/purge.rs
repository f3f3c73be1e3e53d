//! Follows the data that `rewrite` has removed, until no store of the repository has it any more.
//!
//! `maintain::collect::purge` deletes it, and the repository records until then that a purge is due. This module keeps
//! an open problem for what that cannot reach: disks that are away, cold storage, and a bucket's old versions.

use std::collections::BTreeMap;
use std::path::Path;

use context::exit::Failure;
use context::selection::own_hosts;
use context::{Context, RepositoryChoice, rotation};
use engine::maintain::collect::purge::{PurgeOutcome, PurgeReport};
use engine::maintain::collect::report::{CollectOutcome, CollectReport};
use engine::repo::open::Repository;
use engine::repo::snapshot::Snapshot;
use engine::text::escape::{self, shell};
use engine::text::format;
use monitoring::health::view::RepositoryView;
use monitoring::notify::event::EventOutcome;

use crate::notify::{self, Activity};
use crate::status::health;

/// Records that `rewrite --all` has excluded `patterns` on the connected disk. Returns a finding if other disks of the
/// rotation, each with snapshots of its own, still need the same command.
pub fn after_rewrite_of_all(
    context: &Context,
    patterns: &[String],
    has_removed: bool,
) -> Result<Option<String>, Failure> {
    let choice = context.repository(None)?;
    let Some(status) = rotation::rotations(context, &choice).into_iter().find(|at| at.replica.is_none())
    else {
        return Ok(None);
    };
    let mut options = Vec::from_iter(patterns.iter().map(|pattern| format!(" --exclude={}", shell(pattern))));
    options.sort_unstable();
    let command = format!("lifeboat rewrite --all{} --repo {}", options.concat(), shell(&choice.title()));
    // The disks that came before this one are done, or are recorded already.
    let is_first = status.rotation.disks.last().is_none_or(|disk| !disk.purge_commands.contains(&command));
    let rotation = rotation::update(context, &status.location, |all| {
        let Some((connected, others)) = all.disks.split_last_mut() else { return };
        connected.purge_commands.remove(&command);
        if is_first && has_removed {
            others.iter_mut().for_each(|disk| disk.purge_commands.extend([command.clone()]));
        }
    });
    let waiting = rotation.in_use().filter(|disk| disk.purge_commands.contains(&command));
    let names = Vec::from_iter(waiting.map(|disk| disk.name.as_str())).join(", ");
    Ok((!names.is_empty()).then(|| {
        format!("the snapshots on {names} were not rewritten; connect each disk, and run `{command}`")
    }))
}

/// Names each job of this machine that will save one of the `removed` paths again. They are given with their snapshots, oldest
/// first; only a job's newest shows what it saves today.
pub fn saved_again<'s>(
    context: &Context,
    removed: impl Iterator<Item = (&'s Snapshot, &'s [String])>,
) -> Vec<String> {
    let (Ok(settings), Ok(hosts)) = (context.settings(), own_hosts(context)) else { return Vec::new() };
    let own = removed.filter(|(snapshot, _)| hosts.contains(&snapshot.host));
    let newest =
        BTreeMap::from_iter(own.filter_map(|(snapshot, paths)| Some((snapshot.job.as_ref()?, paths))));
    let describe = |(name, paths): (&String, &[String])| {
        let job = settings.job.get(name)?;
        let rules = job.exclude_rules(&context.environment.home()).ok()?;
        let is_saved = |path: &Path| {
            let source = job.sources.iter().find(|source| path.starts_with(source));
            source.is_some_and(|source| !rules.excludes_directory(path, source))
                && path.symlink_metadata().is_ok()
        };
        let path = paths.iter().find(|path| is_saved(Path::new(path)))?;
        Some(format!(
            "the next backup of {} saves {} again; delete it, or add it to the job's `exclude`",
            escape::text(name),
            escape::text(path)
        ))
    };
    newest.into_iter().filter_map(describe).collect()
}

/// Records the result of a prune. Returns a finding for each place that may still have removed data.
pub fn after_prune(
    context: &Context,
    choice: &RepositoryChoice,
    repository: &Repository,
    report: &CollectReport,
) -> Vec<String> {
    let title = choice.title();
    let view = context.state_dir().ok().and_then(|state| RepositoryView::load(&state, &title));
    if report.purge.is_some() || view.is_some_and(|view| view.awaits_purge) {
        health::update_view_or_warn(context, repository, &title);
    }
    let absent_disks = update_replica_disks(context, choice, repository, report);
    let Some(purge) = report.purge else { return Vec::new() };
    let next_step = match purge.outcome {
        PurgeOutcome::Done => None,
        PurgeOutcome::NeedsRestorer => Some("run `lifeboat prune` with a restorer's key"),
        PurgeOutcome::ReplicaBehind => {
            Some("connect every replica, and run `lifeboat replica sync` and `lifeboat prune`")
        }
        PurgeOutcome::Unfinished => Some("the next `lifeboat prune` continues"),
    };
    let unfinished = next_step.map(|step| format!("data that `rewrite` has removed is still stored; {step}"));
    let out_of_reach = describe_out_of_reach(&purge, report.keeps_versions);
    if !out_of_reach.is_empty() {
        // No later prune can tell whether this is gone, so the problem stays until it is acknowledged.
        let activity = Activity {
            command: Some("lifeboat man retention".into()),
            ..Activity::of_repository("rewrite", choice)
        };
        notify::notify(context, &activity, EventOutcome::Partial, &out_of_reach.join("; "));
    }
    unfinished.into_iter().chain(out_of_reach).chain(absent_disks).collect()
}

fn describe_out_of_reach(purge: &PurgeReport, keeps_versions: bool) -> Vec<String> {
    let cold = (purge.cold_packs > 0).then(|| {
        let packs = format::pluralize(purge.cold_packs, "pack", "packs");
        format!(
            "removed data may be in {packs} in cold storage; warm them up, and run `lifeboat prune --max-unused 0%`"
        )
    });
    let quarantined = (purge.quarantined > 0).then(|| {
        "removed data may be in the damaged packs below aside/, which this key may not delete".to_owned()
    });
    let versions = keeps_versions.then(|| {
        "the bucket keeps removed data as old versions; once their locks have expired, run `lifeboat lock sweep`"
            .to_owned()
    });
    [cold, quarantined, versions].into_iter().flatten().collect()
}

/// Records which disks of replicas have missed a purge, and that a whole prune has reached the connected ones. Returns
/// a finding about the former.
fn update_replica_disks(
    context: &Context,
    choice: &RepositoryChoice,
    repository: &Repository,
    report: &CollectReport,
) -> Option<String> {
    let state = repository.client().replica_state();
    let replicas = state.map(|state| state.replicas).unwrap_or_default();
    let is_purged = report.purge.is_some_and(|purge| purge.outcome == PurgeOutcome::Done);
    let command = format!("lifeboat prune --repo {}", shell(&choice.title()));
    let statuses = rotation::rotations(context, choice);
    if statuses
        .iter()
        .flat_map(|at| &at.rotation.disks)
        .any(|disk| is_purged || !disk.purge_commands.is_empty())
    {
        rotation::record_replicas(context, (repository.client(), repository.config()), |_| false);
    }
    let mut names = Vec::new();
    for status in statuses {
        let Some(replica) = &status.replica else { continue };
        let has_taken_part =
            replicas.iter().any(|one| one.name == *replica && one.is_reachable && one.state == "ok");
        let rotation = rotation::update(context, &status.location, |all| {
            let connected = all.disks.last().filter(|_| has_taken_part).map(|disk| disk.id);
            for disk in &mut all.disks {
                if Some(disk.id) != connected {
                    disk.purge_commands.extend(is_purged.then(|| command.clone()));
                } else if report.ending == CollectOutcome::Done {
                    disk.purge_commands.clear();
                }
            }
        });
        names.extend(
            rotation.in_use().filter(|disk| !disk.purge_commands.is_empty()).map(|disk| disk.name.clone()),
        );
    }
    (!names.is_empty()).then(|| {
        format!("removed data is still on {}; connect each disk, and run `{command}`", names.join(", "))
    })
}
