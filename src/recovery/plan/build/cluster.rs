//! Where a plan restores a base backup of PostgreSQL, and to which point in time it recovers it.

use std::path::Path;

use database::restore::Target;
use database::throwaway::Throwaway;
use engine::base::error_kind::chain;
use engine::base::ids::SnapshotId;
use engine::browse::reading::Reading;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::Attachment;
use engine::repo::snapshot::choose::SnapshotList;
use engine::repo::snapshot::engine::Engine;
use engine::repo::wal::base::known_fault;
use engine::repo::wal::error::WalError;
use engine::repo::wal::locate::Stop;
use engine::repo::wal::target::Target as Moment;

use crate::plan::build::Context;
use crate::plan::build::component::ComponentContext;
use crate::plan::error::PlanError;
use crate::plan::files::reading;
use crate::plan::point_in_time::{Wanted, base_of, earlier, expect_newest_cluster, settle};

fn is_cluster(dump: &Attachment) -> bool {
    dump.engine().is_some_and(Engine::is_base_backup)
}

/// Fails if the component has base backup keys that are invalid or do not fit its `dumps`.
pub fn expect_one<'a>(
    own: &ComponentContext<'_>,
    dumps: impl Iterator<Item = &'a Attachment>,
) -> Result<(), PlanError> {
    let (component, count) = (own.component, dumps.filter(|dump| is_cluster(dump)).count());
    match (&component.at, &component.to) {
        (None, _) if component.timeline.is_some() => Err(own.fault("`timeline` needs `at`")),
        (Some(_), _) if count == 0 => Err(own.fault("`at` needs a base backup of PostgreSQL")),
        (_, Some(_)) if count != 1 => Err(own.fault("`to` needs exactly one base backup of PostgreSQL")),
        _ if count != 1 && !(component.map.is_empty() && component.settings.is_empty()) => {
            Err(own.fault("`map` and `settings` need exactly one base backup of PostgreSQL"))
        }
        _ => match component.map.values().find(|to| !to.starts_with('/')) {
            Some(to) => Err(own.fault(format!("`map`: {to:?} is not an absolute path"))),
            None => Ok(()),
        },
    }
}

/// Completes `target` for a base backup; `server` is the one that a sandbox starts on it.
pub fn aim(
    context: &Context<'_>,
    own: &ComponentContext<'_>,
    (snapshot, dump): (&Snapshot, &Attachment),
    server: Option<&Throwaway>,
    mut target: Target,
) -> Result<Target, PlanError> {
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
    let moment = Moment::parse(at, context.now).map_err(|why| own.fault(format!("`at`: {why}")))?;
    let stop = stop(context, snapshot, dump, Wanted { target: moment, timeline: component.timeline });
    let (base, stop) = stop.map_err(|error| match error {
        WalError::Interrupted => PlanError::Interrupted,
        error => own.fault(chain(&error)),
    })?;
    target.cluster.stop = Some(stop);
    target.cluster.snapshot = (base != snapshot.id).then(|| base.to_string());
    Ok(target)
}

fn stop(
    context: &Context<'_>,
    snapshot: &Snapshot,
    dump: &Attachment,
    wanted: Wanted,
) -> Result<(SnapshotId, Stop), WalError> {
    let reading = Reading { monitor: context.monitor, ..reading(context.indexed, context.interrupt) };
    let (named, repository) = (base_of(snapshot, dump)?, context.indexed.repository());
    // Other hosts' snapshots are needed only if one of their base backups may have to replace this one.
    let hosts = if known_fault(dump).is_some() { &[] } else { std::slice::from_ref(&snapshot.host) };
    // In a rescue, the snapshot was selected automatically, so earlier ones are considered too.
    let all = context
        .file
        .is_compared
        .then(|| SnapshotList::read_hosts(repository.client(), repository.keyring(), hosts).ok())
        .flatten();
    let mut bases = all.as_ref().map(|all| earlier(all, &named)).unwrap_or_default();
    if wanted.target == Moment::Latest {
        expect_newest_cluster(&reading, &bases, &named)?;
    }
    bases.retain(|base| base.system == named.system && known_fault(dump).is_some());
    bases.push(named);
    let find = |wanted: &Wanted| {
        settle(&reading, context.safeguards, &bases, wanted).map(|(base, stop)| (base.snapshot.id, stop))
    };
    match find(&wanted) {
        // If the target time is beyond the end of the WAL, a rescue recovers as far as possible.
        Err(WalError::Beyond(_)) if context.file.is_compared => {
            find(&Wanted { target: Moment::Latest, ..wanted })
        }
        found => found,
    }
}
