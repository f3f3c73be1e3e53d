//! Restores a base backup, replays WAL on it, and moves the result into place.
//!
//! Everything is prepared in staging directories and moved into place at the very end, so a failure leaves an old
//! cluster as it was. Only a delta restore works in the old cluster's own files. No server can start on an unfinished
//! cluster: its `postgresql.auto.conf` preloads a library that does not exist.

mod directory;
mod fetch;
mod journal;
mod replaced;
mod replay;
mod server;
mod settings;
mod start;
mod swap;
mod target;

use std::path::PathBuf;

use engine::browse::browse_context::BrowseContext;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::Attachment;
use engine::repo::wal::base::known_fault;
use engine::restore::guard::RestoreGuards;
use engine::sys::command::Invocation;
use machine::action::CommandLine;
use machine::action::recovery::{ClusterRecovery, ClusterRole};
use serde::Serialize;

use crate::cluster::archiver::ArchiverLocation;
use crate::cluster::recover::fetch::StagedBackup;
use crate::cluster::recover::replaced::ReplacedCluster;
use crate::cluster::recover::replay::ReplayOutcome;
use crate::cluster::recover::server::RecoveryServer;
use crate::cluster::recover::settings::AppliedConfig;
use crate::cluster::recover::target::TargetCluster;
use crate::error::LoadError;

/// Where a recovery takes its files from, and how it runs programs.
pub struct RecoveryContext<'a> {
    pub browse: BrowseContext<'a>,
    pub snapshot: &'a Snapshot,
    pub dump: &'a Attachment,
    pub guards: RestoreGuards<'a>,
    pub trusts_removed_keys: bool,
    pub prepare_command: &'a dyn Fn(&CommandLine) -> Result<Invocation, LoadError>,
}

/// The result of a completed recovery.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct RecoveredCluster {
    /// The command that starts its server; `None` in a sandbox.
    pub start: Option<String>,
    /// Its directories, the data directory first.
    pub places: Vec<String>,
    /// The paths to which the previous contents were moved.
    pub kept: Vec<String>,
    /// What is different from the original.
    pub remarks: Vec<String>,
    /// Why the server does not start with its own settings, or why its data may be damaged.
    pub flaw: Option<String>,
}

impl RecoveredCluster {
    /// The messages for the user, except `flaw`; the start command comes last.
    pub fn advice(&self) -> impl Iterator<Item = String> {
        let kept = (!self.kept.is_empty())
            .then(|| format!("files of the replaced cluster are kept in {}", self.kept.join(", ")));
        self.remarks
            .iter()
            .cloned()
            .chain(kept)
            .chain(self.start.iter().map(|start| format!("start it with: {start}")))
    }
}

pub fn recover(
    recovery: &ClusterRecovery,
    context: &RecoveryContext<'_>,
) -> Result<RecoveredCluster, LoadError> {
    let layout = fetch::read_layout(context)?;
    let mut server = RecoveryServer::choose(recovery, &layout, context)?;
    if recovery.replay.is_some() {
        server.find_programs()?;
    }
    let mut target = TargetCluster::claim(recovery, layout, server.owner, context)?;
    let replaced_cluster = ReplacedCluster::read(&target);
    let staged_backup: StagedBackup = fetch::stage_files(&mut target, &mut server, context)?;
    let replay_outcome: ReplayOutcome = replay::replay(&mut target, &mut server, &staged_backup, context)?;
    let mut config: AppliedConfig =
        settings::configure(&target, &staged_backup, &replay_outcome, server.major, context)?;
    replaced::keep_logs(&target);
    let mut kept_paths: Vec<PathBuf> = swap::swap_in(&mut target)?;
    kept_paths.extend(config.finish(&target)?);
    let display_paths = |paths: Vec<PathBuf>| paths.iter().map(|path| path.display().to_string()).collect();
    let recovered = RecoveredCluster {
        places: display_paths(target.directories()),
        kept: display_paths(kept_paths),
        remarks: replaced_cluster.describe_losses(&target),
        ..RecoveredCluster::default()
    };
    let mut recovered =
        start::complete(recovered, &target, &mut server, config, (context.dump, replay_outcome.has_run));
    if matches!(recovery.purpose, ClusterRole::Successor | ClusterRole::Standby)
        && target.layout.mounts.is_none()
        && matches!(ArchiverLocation::of_directory(&target.data.dir), ArchiverLocation::Lost(_))
    {
        let text = "the archiver's keys are in no base backup; once the server runs, `lifeboat wal setup --apply` installs them";
        recovered.remarks.push(text.into());
    }
    if target.is_delta() && !recovered.kept.is_empty() {
        recovered
            .remarks
            .push("--delta overwrote the old data; only unarchived WAL and settings are kept".into());
    }
    let fault = known_fault(context.dump)
        .map(|fault| format!("the cluster may have inherited problems from its base backup: {fault}"));
    recovered.flaw = recovered.flaw.or(fault);
    Ok(recovered)
}
