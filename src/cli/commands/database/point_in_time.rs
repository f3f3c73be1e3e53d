//! `database restore` of a base backup: chooses the base backup for a recovery target, and reports the point reached.

use std::path::Path;

use context::Context;
use context::exit::Failure;
use context::locks;
use context::selection::own_hosts;
use database::cluster::recover::RecoveredCluster;
use database::manifest::DumpManifest;
use database::name::DatabaseName;
use database::restore::{ClusterRequest, LoadTarget};
use engine::base::time::Clock as _;
use engine::browse::browse_context::BrowseContext;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::Attachment;
use engine::repo::snapshot::choose::SnapshotList;
use engine::repo::snapshot::engine::DatabaseEngine;
use engine::repo::wal::archive::is_stored;
use engine::repo::wal::base::has_window;
use engine::repo::wal::local::{segment_before_checkpoint, segments_with_status, unfinished_commits};
use engine::repo::wal::locate::{StopPoint, WalCommit};
use engine::repo::wal::name::Lsn;
use engine::repo::wal::target::RecoveryTarget;
use engine::repo::wal::target::format_exact;
use engine::sys::clock::SystemClock;
use engine::sys::file::absolute;
use engine::text::escape;
use recovery::plan::point_in_time::{self, RecoveryGoal};
use recovery::plan::safeguards::Safeguards;
use serde::Serialize;

/// The options for a point-in-time recovery, and for a base backup of PostgreSQL.
#[derive(Clone, Debug, clap::Args)]
pub struct PointInTimeArgs {
    /// Recover to a time, `latest`, a position in the server's log, or a restore point of PostgreSQL
    ///
    /// Requires `point_in_time` in the job. The result contains every transaction before the first one that
    /// committed after the target time, such as "14:06:59" or "2026-12-01 14:06:59.25+01". The dump or base backup is
    /// chosen from the snapshots up to SNAP, unless SNAP is an id. Without --to, a PostgreSQL cluster is restored to its
    /// original directory.
    #[arg(long, value_name = "TARGET", value_parser = parse_recovery_target)]
    pub at: Option<RecoveryTarget>,

    /// Follow this timeline, not the one that was in use at the target
    #[arg(long, value_name = "N", requires = "at", value_parser = clap::value_parser!(u32).range(1..))]
    pub timeline: Option<u32>,

    /// With --replace: overwrite the existing cluster in place, writing only the differences
    ///
    /// The existing cluster is not kept, so no space is needed for a second cluster.
    #[arg(long, requires = "replace")]
    pub delta: bool,

    /// Build a standby that replays all archived WAL and then follows the primary
    #[arg(long, conflicts_with = "at")]
    pub standby: bool,

    /// Restore a tablespace (by name or location) or pg_wal to DIR; may be given several times
    ///
    /// By default they are restored to their original locations. If the data directory is not the original one,
    /// they are restored inside it.
    #[arg(long, value_name = "PLACE=DIR", value_parser = parse_pair)]
    pub map: Vec<(String, String)>,

    /// A PostgreSQL setting for the replay and the recovered cluster; may be given several times
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_pair)]
    pub set: Vec<(String, String)>,
}

fn parse_pair(text: &str) -> Result<(String, String), String> {
    let (name, value) = text
        .split_once('=')
        .filter(|(name, _)| !name.is_empty())
        .ok_or("expected a name, `=` and a value")?;
    Ok((name.trim().to_owned(), value.to_owned()))
}

fn parse_recovery_target(text: &str) -> Result<RecoveryTarget, String> {
    RecoveryTarget::parse(text, SystemClock.now())
}

/// The point that a recovery reaches, for JSON output.
#[derive(Serialize)]
pub(crate) struct RecoveryPointOutput {
    timeline: u32,
    position: Lsn,
    segments: u64,
    last_transaction: Option<WalCommit>,
    archives: bool,
}

impl RecoveryPointOutput {
    pub(crate) fn of(request: &ClusterRequest) -> Option<Self> {
        let StopPoint { range: wal_range, last_commit: last, segment_count: segments, .. } =
            request.stop.as_ref()?;
        let (timeline, position, archives) = (wal_range.timeline, wal_range.to, request.succeeds_original);
        Some(Self { timeline, position, segments: *segments, last_transaction: *last, archives })
    }
}

impl PointInTimeArgs {
    /// True if these options ask for a restore, even without the name of a dump.
    pub(crate) fn is_given(&self) -> bool {
        self.at.is_some() || self.standby
    }
    /// The snapshot to start from, and where to stop; `None` without `--at`. Unless `is_pinned`, earlier backups of
    /// `dump` may be used instead of `snapshot`.
    pub(crate) fn choose_base_backup(
        &self,
        browse_context: &BrowseContext<'_>,
        safeguards: &Safeguards,
        (snapshot, dump): (&Snapshot, &Attachment),
        is_pinned: bool,
    ) -> Result<Option<(Snapshot, StopPoint)>, Failure> {
        let standby_target = (self.standby && has_window(dump)).then_some(RecoveryTarget::Latest);
        let Some(target) = self.at.clone().or(standby_target) else { return Ok(None) };
        let named_base = point_in_time::base_of(snapshot, dump)?;
        let repository = browse_context.repository.repository();
        let snapshot_list = (!is_pinned)
            .then(|| SnapshotList::read(repository.client(), repository.keyring()))
            .transpose()?;
        let mut bases = snapshot_list
            .as_ref()
            .map(|all| point_in_time::earlier_bases(all, &named_base))
            .unwrap_or_default();
        if target == RecoveryTarget::Latest {
            point_in_time::ensure_newest_cluster(browse_context, &bases, &named_base)?;
        }
        bases.push(named_base);
        // After an upgrade or a restore from a dump, the same name refers to a different cluster.
        let base_at_target =
            bases.iter().rfind(|base| matches!(target, RecoveryTarget::Time(time) if base.finished <= time));
        let system = base_at_target.unwrap_or(&named_base).system;
        bases.retain(|base| base.system == system);
        let goal = RecoveryGoal { target, timeline: self.timeline };
        let (base, stop) = point_in_time::resolve_recovery(browse_context, safeguards, &bases, &goal)?;
        Ok(Some((base.snapshot.clone(), stop)))
    }

    /// Warns if `latest` misses WAL segments: those hidden in a bucket, and those that the original cluster, if it is
    /// on this machine, has completed but not archived. The latter are an error if the original is to be replaced.
    pub(crate) fn check_later_segments(
        &self,
        browse_context: &BrowseContext<'_>,
        target: &LoadTarget,
        (dump, manifest): (&Attachment, Option<&DumpManifest>),
        context: &Context,
    ) -> Result<(), Failure> {
        let Some(StopPoint { range: wal_range, .. }) =
            target.cluster.stop.as_ref().filter(|_| self.at == Some(RecoveryTarget::Latest))
        else {
            return Ok(());
        };

        locks::report_deleted_wal(context, browse_context.repository.repository(), [wal_range.system].into());
        let Some(data_dir) = dump.details.get("data_directory") else { return Ok(()) };
        let (data_dir, from) = (Path::new(data_dir), (wal_range.timeline, wal_range.to));
        // A separate WAL directory may have survived the loss of the data directory.
        let layout = manifest.and_then(|manifest| manifest.cluster.as_ref());
        let separate_wal_dir = layout
            .and_then(|layout| layout.to_host_path(layout.log.as_ref()?))
            .filter(|_| !data_dir.join("pg_wal").exists());
        let dir = separate_wal_dir.unwrap_or_else(|| data_dir.join("pg_wal"));
        let later_segments =
            segments_with_status(&dir, wal_range.system, from, &[".ready", ".done"]).into_iter();
        // A standby has segments that its primary has not archived yet. If a timeline was requested, later timelines
        // are ignored.
        let (timeline_prefix, is_standby) =
            (format!("{:08X}", wal_range.timeline), data_dir.join("standby.signal").exists());
        let mut later_segments = later_segments
            .filter(|name| !is_standby && (self.timeline.is_none() || name.starts_with(&timeline_prefix)));
        let push_command =
            |name: &str| format!("`lifeboat wal push {}`", escape::shell(&dir.join(name).to_string_lossy()));
        let is_stored =
            |name: &str| is_stored(browse_context.repository.repository(), wal_range.system, name);
        let dir_text = escape::path(&dir);
        if let Some(first) = later_segments.next() {
            if is_stored(&first)? {
                return Ok(());
            }
            let text = format!("{dir_text} has the WAL segment {first}, which the repository lacks");
            if target.replace {
                let hint = format!(
                    "store it with {}, and retry; `--at {}` recovers without that segment",
                    push_command(&first),
                    wal_range.to
                );
                return Err(Failure::usage(text).hint(hint));
            }
            context
                .output
                .warning(&format!("{text}; {} stores it for a later recovery", push_command(&first)));
        } else if let Some((name, last)) =
            unfinished_commits(&dir, wal_range.system, from).filter(|_| target.replace)
        {
            context.output.warning(&format!(
                "{dir_text} has transactions until {} that were never archived, and are omitted; to include them in a recovery, \
                 run `lifeboat wal push` on the old cluster's {name}",
                format_exact(last)
            ));
        } else if let Some(name) =
            segment_before_checkpoint(data_dir, wal_range.system, from).filter(|_| !is_standby)
            && !is_stored(&name)?
        {
            let data_dir = escape::path(data_dir);
            context.output.warning(&format!(
                "the cluster in {data_dir} has advanced at least to {name}, which was never archived"
            ));
        }
        Ok(())
    }

    /// Adds these options, and the recovery to `stop`, to `target`.
    pub(crate) fn apply_to(
        &self,
        target: LoadTarget,
        stop: Option<StopPoint>,
        (snapshot, dump): (&Snapshot, &Attachment),
        context: &Context,
    ) -> Result<LoadTarget, Failure> {
        let original_dir = dump
            .details
            .get("data_directory")
            .filter(|_| dump.engine().is_some_and(DatabaseEngine::is_base_backup));
        let path = target.path.as_ref().or(original_dir.filter(|_| stop.is_some() || self.standby)).cloned();
        let canonical = |path: &String| Path::new(path).canonicalize().unwrap_or_else(|_| path.into());
        let is_same_dir =
            original_dir.zip(path.as_ref()).is_some_and(|(one, other)| canonical(one) == canonical(other));
        if let Some((place, _)) = self.map.iter().find(|(_, dir)| dir.is_empty()) {
            return Err(Failure::usage(format!("--map {place}= is missing a directory")));
        }
        let place =
            |(place, dir): &(String, String)| (place.clone(), absolute(dir).to_string_lossy().into_owned());
        let cluster = ClusterRequest {
            stop,
            snapshot: None,
            succeeds_original: is_same_dir && own_hosts(context)?.contains(&snapshot.host),
            is_standby: self.standby,
            is_delta: self.delta,
            directory_map: self.map.iter().map(place).collect(),
            settings: self.set.iter().cloned().collect(),
        };
        Ok(LoadTarget { path, cluster, ..target })
    }
}

/// Prints the remaining steps after the base backup `dump` was restored.
pub(crate) fn print_next_steps(
    request: &ClusterRequest,
    recovered: &RecoveredCluster,
    (snapshot, dump): (&Snapshot, &Attachment),
    context: &Context,
) {
    let unarchived = format!(
        "this cluster does not archive its WAL; if it replaces the original, run `lifeboat wal setup {} --apply`, and take a backup",
        escape::shell(&DatabaseName::of(snapshot, dump).in_job())
    );
    let next = match &request.stop {
        _ if request.is_standby => None,
        Some(_) if request.succeeds_original => Some("take a backup once the server is running"),
        Some(_) => Some(unarchived.as_str()),
        None => has_window(dump).then_some(
            "restored to the time of the backup, with archiving off; `--at latest` also replays all WAL archived since",
        ),
    };
    let lines: Vec<String> = next.map(str::to_owned).into_iter().chain(recovered.advice()).collect();
    context.output.note(&escape::lines(&lines.join("\n")));
}
