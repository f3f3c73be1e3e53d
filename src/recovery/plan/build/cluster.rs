//! Decides where a plan restores a PostgreSQL base backup, and to which point in time.

use std::path::Path;

use database::restore::LoadTarget;
use database::throwaway::ThrowawayServer;
use engine::base::error_kind::chain;
use engine::base::ids::SnapshotId;
use engine::browse::browse_context::BrowseContext;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::Attachment;
use engine::repo::snapshot::choose::SnapshotList;
use engine::repo::snapshot::engine::DatabaseEngine;
use engine::repo::wal::base::known_fault;
use engine::repo::wal::error::WalError;
use engine::repo::wal::locate::StopPoint;
use engine::repo::wal::target::RecoveryTarget;

use crate::plan::build::BuildContext;
use crate::plan::build::component::ComponentContext;
use crate::plan::error::PlanError;
use crate::plan::files::reading;
use crate::plan::point_in_time::{
    RecoveryGoal, base_of, earlier_bases, ensure_newest_cluster, resolve_recovery,
};

fn is_cluster(dump: &Attachment) -> bool {
    dump.engine().is_some_and(DatabaseEngine::is_base_backup)
}

/// Fails if the component has base backup keys that are invalid or do not fit its `dumps`.
pub(crate) fn check_base_backup_keys<'a>(
    own: &ComponentContext<'_>,
    dumps: impl Iterator<Item = &'a Attachment>,
) -> Result<(), PlanError> {
    let (component, count) = (own.component, dumps.filter(|dump| is_cluster(dump)).count());
    match (&component.at, &component.to) {
        (None, _) if component.timeline.is_some() => Err(own.error("`timeline` needs `at`")),
        (Some(_), _) if count == 0 => Err(own.error("`at` requires a PostgreSQL base backup")),
        (_, Some(_)) if count != 1 => Err(own.error("`to` requires exactly one PostgreSQL base backup")),
        _ if count != 1 && !(component.map.is_empty() && component.settings.is_empty()) => {
            Err(own.error("`map` and `settings` require exactly one PostgreSQL base backup"))
        }
        _ => match component.map.values().find(|to| !to.starts_with('/')) {
            Some(to) => Err(own.error(format!("`map`: {to:?} is not an absolute path"))),
            None => Ok(()),
        },
    }
}

/// Completes `target` for a base backup; `server` is the one that a sandbox starts on it.
pub(crate) fn configure_target(
    context: &BuildContext<'_>,
    own: &ComponentContext<'_>,
    (snapshot, dump): (&Snapshot, &Attachment),
    server: Option<&ThrowawayServer>,
    mut target: LoadTarget,
) -> Result<LoadTarget, PlanError> {
    if !is_cluster(dump) {
        return Ok(target);
    }
    let (component, original) = (own.component, dump.details.get("data_directory"));
    if server.is_none() {
        let dir = component.to.as_ref().or(original.filter(|_| component.at.is_some()));
        target.path = dir.map(|dir| format!("{}{dir}", own.root.trim_end_matches('/')));
        (target.bin_dir, target.run_as) = (component.bin_dir.clone(), component.run_as.clone());
    }
    let below_root =
        |(from, to): (&String, &String)| (from.clone(), format!("{}{to}", own.root.trim_end_matches('/')));
    target.cluster.map = component.map.iter().filter(|_| server.is_none()).map(below_root).collect();
    target.cluster.settings = component.settings.clone();
    let is_same_place =
        original.zip(target.path.as_ref()).is_some_and(|(one, it)| Path::new(one) == Path::new(it));
    // A rescue turns this machine into the snapshot's host.
    let is_same_host = context.file.is_compared || context.own_hosts.contains(&snapshot.host);
    target.cluster.succeeds_original = is_same_place && is_same_host;
    target.run_as = target.run_as.or(server.map(|server| server.account.clone()));
    let Some(at) = &component.at else { return Ok(target) };
    let moment = RecoveryTarget::parse(at, context.now).map_err(|why| own.error(format!("`at`: {why}")))?;
    let stop = resolve_stop_point(
        context,
        snapshot,
        dump,
        RecoveryGoal { target: moment, timeline: component.timeline },
    );
    let (base, stop) = stop.map_err(|error| match error {
        WalError::Interrupted => PlanError::Interrupted,
        error => own.error(chain(&error)),
    })?;
    target.cluster.stop = Some(stop);
    target.cluster.snapshot = (base != snapshot.id).then(|| base.to_string());
    Ok(target)
}

fn resolve_stop_point(
    context: &BuildContext<'_>,
    snapshot: &Snapshot,
    dump: &Attachment,
    wanted: RecoveryGoal,
) -> Result<(SnapshotId, StopPoint), WalError> {
    let reading = BrowseContext { monitor: context.monitor, ..reading(context.indexed, context.interrupt) };
    let (named, repository) = (base_of(snapshot, dump)?, context.indexed.repository());
    // Other hosts' snapshots are needed only if one of their base backups may have to replace this one.
    let hosts = if known_fault(dump).is_some() { &[] } else { std::slice::from_ref(&snapshot.host) };
    // In a rescue, the snapshot was selected automatically, so earlier ones are considered too.
    let all = context
        .file
        .is_compared
        .then(|| SnapshotList::read_hosts(repository.client(), repository.keyring(), hosts).ok())
        .flatten();
    let mut bases = all.as_ref().map(|all| earlier_bases(all, &named)).unwrap_or_default();
    if wanted.target == RecoveryTarget::Latest {
        ensure_newest_cluster(&reading, &bases, &named)?;
    }
    bases.retain(|base| base.system == named.system && known_fault(dump).is_some());
    bases.push(named);
    let find = |wanted: &RecoveryGoal| {
        resolve_recovery(&reading, context.safeguards, &bases, wanted)
            .map(|(base, stop)| (base.snapshot.id, stop))
    };
    match find(&wanted) {
        // If the target time is beyond the end of the WAL, a rescue recovers as far as possible.
        Err(WalError::TargetBeyondEnd(_)) if context.file.is_compared => {
            find(&RecoveryGoal { target: RecoveryTarget::Latest, ..wanted })
        }
        found => found,
    }
}
