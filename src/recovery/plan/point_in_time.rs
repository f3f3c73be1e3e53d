//! Resolves a point-in-time recovery before anything is restored: which base backup to use, and where replay stops.

use std::thread;
use std::time::Duration;

use engine::base::monitor::MonitorEvent;
use engine::base::time::Clock as _;
use engine::browse::browse_context::BrowseContext;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::Attachment;
use engine::repo::snapshot::choose::SnapshotList;
use engine::repo::wal::archive::WalArchive;
use engine::repo::wal::authors::WalReader;
use engine::repo::wal::base::{BackupSpan, BaseBackup, known_fault, spans};
use engine::repo::wal::error::WalError;
use engine::repo::wal::latest;
use engine::repo::wal::locate::{StopPoint, TargetSearch};
use engine::repo::wal::target::RecoveryTarget;
use engine::repo::wal::target::format_exact;
use engine::sys::clock::SystemClock;

use crate::plan::safeguards::Safeguards;

/// How often, and how long, a recovery waits for a WAL segment that may still be uploading.
const GAP_RETRIES: (u32, Duration) = (3, Duration::from_secs(2));

/// What to recover to.
#[derive(Clone, Debug)]
pub struct RecoveryGoal {
    pub target: RecoveryTarget,
    /// By default, the timeline that was in use at the target.
    pub timeline: Option<u32>,
}

/// Returns `dump` as a base backup, or an error if it is another kind of dump.
pub fn base_of<'a>(snapshot: &'a Snapshot, dump: &'a Attachment) -> Result<BaseBackup<'a>, WalError> {
    BaseBackup::of(snapshot, dump).ok_or_else(|| {
        WalError::NoBase(format!(
            "{} is not a complete PostgreSQL base backup, which point-in-time recovery requires; \
             `lifeboat man point-in-time` explains how to create one",
            dump.name
        ))
    })
}

/// The base backups in `snapshot_list` that were made of the same database before `base_backup`, oldest first.
pub fn earlier_bases<'a>(
    snapshot_list: &'a SnapshotList,
    base_backup: &BaseBackup<'_>,
) -> Vec<BaseBackup<'a>> {
    let mut bases = BaseBackup::all(&snapshot_list.snapshots);
    bases.retain(|base| {
        let is_related = base.snapshot.host == base_backup.snapshot.host
            || base.system == base_backup.system && base.circle == base_backup.circle;
        is_related
            && base.attachment.name == base_backup.attachment.name
            && base.finished < base_backup.finished
    });
    bases
}

/// Fails if the database's previous cluster has newer transactions than the cluster of `base_backup`, as after a rolled-back
/// upgrade. `earlier_bases` are the database's other base backups.
pub fn ensure_newest_cluster(
    browse_context: &BrowseContext<'_>,
    earlier_bases: &[BaseBackup<'_>],
    base_backup: &BaseBackup<'_>,
) -> Result<(), WalError> {
    let is_before = |base: &&BaseBackup<'_>| {
        base.system != base_backup.system && base.snapshot.job == base_backup.snapshot.job
    };
    let Some(other) = earlier_bases.iter().rfind(is_before) else { return Ok(()) };
    let last_commit_of = |base: &BaseBackup<'_>| {
        let log = WalArchive::load(browse_context.repository.repository(), base.system)?;
        Ok::<_, WalError>(
            latest::newest(&log, &[])
                .and_then(|line| log.last_commit(line))
                .unwrap_or_default()
                .max(base.finished),
        )
    };
    let (previous_last, current_last) = (last_commit_of(other)?, last_commit_of(base_backup)?);
    if previous_last <= current_last {
        return Ok(());
    }
    Err(WalError::UnresolvedTarget(format!(
        "{} has backups of two different clusters: the cluster in snapshot {} has transactions until {}, but the one in \
         the newer snapshot {} only until {}; specify one of these snapshots by its id",
        base_backup.attachment.name,
        other.snapshot.id.short(),
        format_exact(previous_last),
        base_backup.snapshot.id.short(),
        format_exact(current_last)
    )))
}

/// Chooses one of `bases` (all of one cluster, oldest first) and checks the WAL chain from there.
pub fn resolve_recovery<'a>(
    browse_context: &BrowseContext<'_>,
    safeguards: &Safeguards,
    bases: &[BaseBackup<'a>],
    goal: &RecoveryGoal,
) -> Result<(BaseBackup<'a>, StopPoint), WalError> {
    let newest = bases.last().ok_or_else(|| WalError::NoBase("there is no base backup".into()))?;
    let repository = browse_context.repository.repository();
    let (log, reader) = repository.client().join(
        || load_wal(browse_context, bases, newest),
        || WalReader::open(repository, Some(newest.snapshot), safeguards.trusts_removed_keys),
    );
    let (log, reader) = (log?, reader?);
    for (key, what) in &log.damaged_histories {
        browse_context.monitor.event(MonitorEvent::Warning(&format!("skipping {key}: {what}")));
    }
    let (mut base, mut stop) = search_stop_point(browse_context, (&log, &reader), bases, goal)?;
    if known_fault(base.attachment).is_some() && goal.target != RecoveryTarget::Random {
        let intact: Vec<BaseBackup<'a>> =
            bases.iter().copied().filter(|one| known_fault(one.attachment).is_none()).collect();
        let same_position = RecoveryGoal {
            target: RecoveryTarget::Position(stop.range.to),
            timeline: Some(stop.range.timeline),
        };
        if let Ok((earlier, mut longer_replay)) =
            search_stop_point(browse_context, (&log, &reader), &intact, &same_position)
        {
            let [faulty, id] = [base, earlier].map(|one| one.snapshot.id.short());
            longer_replay.notes = stop.notes;
            longer_replay.notes.push(format!(
                "the base backup in snapshot {faulty} has damaged or missing files, so recovery starts from {id}"
            ));
            (base, stop) = (earlier, longer_replay);
        }
    }
    if stop.segment_count == 0 && log.files.is_empty() {
        return Err(WalError::TargetBeyondEnd(format!(
            "the repository has no WAL for {}, so only its base backup can be restored; `lifeboat wal setup` \
             enables WAL archiving",
            base.attachment.name
        )));
    }
    stop.notes.iter().for_each(|remark| browse_context.monitor.event(MonitorEvent::Warning(remark)));
    Ok((base, stop))
}

/// A target time after the last transaction counts as reached if a later base backup shows that nothing was committed
/// in between.
fn search_stop_point<'a>(
    browse_context: &BrowseContext<'_>,
    (log, reader): (&WalArchive, &WalReader<'_>),
    bases: &[BaseBackup<'a>],
    goal: &RecoveryGoal,
) -> Result<(BaseBackup<'a>, StopPoint), WalError> {
    let find = |later_backups: &[BackupSpan]| {
        TargetSearch {
            archive: log,
            reader,
            bases,
            other_bases: later_backups,
            interrupt: browse_context.interrupt,
        }
        .find(&goal.target, goal.timeline)
    };
    match find(&spans(bases)) {
        Err(WalError::TargetBeyondEnd(_)) => {
            let repository = browse_context.repository.repository();
            let snapshot_list = SnapshotList::read(repository.client(), repository.keyring());
            let mut later_backups = BackupSpan::all(snapshot_list.iter().flat_map(|all| &all.snapshots));
            later_backups.retain(|one| {
                bases.iter().any(|base| (base.system, base.circle) == (one.system, one.circle))
            });
            find(&later_backups)
        }
        found => found,
    }
}

/// Loads the WAL of `bases`. Segments are uploaded concurrently, so this waits briefly for a recent gap to close.
fn load_wal(
    browse_context: &BrowseContext<'_>,
    bases: &[BaseBackup<'_>],
    newest: &BaseBackup<'_>,
) -> Result<WalArchive, WalError> {
    let (repository, mut retry_count) = (browse_context.repository.repository(), 0);
    loop {
        let marks = WalArchive::archived_by_server(newest.directory(), newest);
        let log = WalArchive::load(repository, newest.system)?
            .with_timelines_of(&spans(bases))
            .with_archived(marks);
        let mut gaps =
            log.timelines.iter().flat_map(|line| log.gaps(line, newest.end.segment_before(log.size_bits)));
        if retry_count == GAP_RETRIES.0
            || browse_context.interrupt.is_set()
            || gaps.all(|gap| gap.is_settled(SystemClock.now()))
        {
            drop(gaps);
            return log.validated(repository);
        }
        thread::sleep(GAP_RETRIES.1);
        retry_count += 1;
    }
}
