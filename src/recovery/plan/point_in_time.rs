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

/// The base backups in `all` that were made of the same database before `named`, oldest first.
pub fn earlier_bases<'a>(all: &'a SnapshotList, named: &BaseBackup<'_>) -> Vec<BaseBackup<'a>> {
    let mut bases = BaseBackup::all(&all.snapshots);
    bases.retain(|base| {
        let is_related = base.snapshot.host == named.snapshot.host
            || base.system == named.system && base.circle == named.circle;
        is_related && base.attachment.name == named.attachment.name && base.finished < named.finished
    });
    bases
}

/// Fails if the database's previous cluster has newer transactions than the cluster of `named`, as after a rolled-back
/// upgrade. `earlier` are the database's other base backups.
pub fn ensure_newest_cluster(
    reading: &BrowseContext<'_>,
    earlier: &[BaseBackup<'_>],
    named: &BaseBackup<'_>,
) -> Result<(), WalError> {
    let is_before =
        |base: &&BaseBackup<'_>| base.system != named.system && base.snapshot.job == named.snapshot.job;
    let Some(other) = earlier.iter().rfind(is_before) else { return Ok(()) };
    let last_of = |base: &BaseBackup<'_>| {
        let log = WalArchive::load(reading.repository.repository(), base.system)?;
        Ok::<_, WalError>(
            latest::newest(&log, &[])
                .and_then(|line| log.last_commit(line))
                .unwrap_or_default()
                .max(base.finished),
        )
    };
    let (theirs, own) = (last_of(other)?, last_of(named)?);
    if theirs <= own {
        return Ok(());
    }
    Err(WalError::UnresolvedTarget(format!(
        "{} has backups of two different clusters: the cluster in snapshot {} has transactions until {}, but the one in \
         the newer snapshot {} only until {}; specify one of these snapshots by its id",
        named.attachment.name,
        other.snapshot.id.short(),
        format_exact(theirs),
        named.snapshot.id.short(),
        format_exact(own)
    )))
}

/// Chooses one of `bases` (all of one cluster, oldest first) and checks the WAL chain from there.
pub fn resolve_recovery<'a>(
    reading: &BrowseContext<'_>,
    safeguards: &Safeguards,
    bases: &[BaseBackup<'a>],
    wanted: &RecoveryGoal,
) -> Result<(BaseBackup<'a>, StopPoint), WalError> {
    let newest = bases.last().ok_or_else(|| WalError::NoBase("there is no base backup".into()))?;
    let repository = reading.repository.repository();
    let (log, reader) = repository.client().join(
        || load_wal(reading, bases, newest),
        || WalReader::open(repository, Some(newest.snapshot), safeguards.trusts_removed_keys),
    );
    let (log, reader) = (log?, reader?);
    for (key, what) in &log.damaged {
        reading.monitor.event(MonitorEvent::Warning(&format!("skipping {key}: {what}")));
    }
    let (mut base, mut stop) = search_stop_point(reading, (&log, &reader), bases, wanted)?;
    if known_fault(base.attachment).is_some() && wanted.target != RecoveryTarget::Random {
        let intact: Vec<BaseBackup<'a>> =
            bases.iter().copied().filter(|one| known_fault(one.attachment).is_none()).collect();
        let same = RecoveryGoal {
            target: RecoveryTarget::Position(stop.range.to),
            timeline: Some(stop.range.timeline),
        };
        if let Ok((earlier, mut longer)) = search_stop_point(reading, (&log, &reader), &intact, &same) {
            let [faulty, id] = [base, earlier].map(|one| one.snapshot.id.short());
            longer.remarks = stop.remarks;
            longer.remarks.push(format!(
                "the base backup in snapshot {faulty} has damaged or missing files, so recovery starts from {id}"
            ));
            (base, stop) = (earlier, longer);
        }
    }
    if stop.segments == 0 && log.files.is_empty() {
        return Err(WalError::TargetBeyondEnd(format!(
            "the repository has no WAL for {}, so only its base backup can be restored; `lifeboat wal setup` \
             enables WAL archiving",
            base.attachment.name
        )));
    }
    stop.remarks.iter().for_each(|remark| reading.monitor.event(MonitorEvent::Warning(remark)));
    Ok((base, stop))
}

/// A target time after the last transaction counts as reached if a later base backup shows that nothing was committed
/// in between.
fn search_stop_point<'a>(
    reading: &BrowseContext<'_>,
    (log, reader): (&WalArchive, &WalReader<'_>),
    bases: &[BaseBackup<'a>],
    wanted: &RecoveryGoal,
) -> Result<(BaseBackup<'a>, StopPoint), WalError> {
    let find = |witnesses: &[BackupSpan]| {
        TargetSearch { log, reader, bases, other_bases: witnesses, interrupt: reading.interrupt }
            .find(&wanted.target, wanted.timeline)
    };
    match find(&spans(bases)) {
        Err(WalError::TargetBeyondEnd(_)) => {
            let repository = reading.repository.repository();
            let all = SnapshotList::read(repository.client(), repository.keyring());
            let mut witnesses = BackupSpan::all(all.iter().flat_map(|all| &all.snapshots));
            witnesses.retain(|one| {
                bases.iter().any(|base| (base.system, base.circle) == (one.system, one.circle))
            });
            find(&witnesses)
        }
        found => found,
    }
}

/// Loads the WAL of `bases`. Segments are uploaded concurrently, so this waits briefly for a recent gap to close.
fn load_wal(
    reading: &BrowseContext<'_>,
    bases: &[BaseBackup<'_>],
    newest: &BaseBackup<'_>,
) -> Result<WalArchive, WalError> {
    let (repository, mut waits) = (reading.repository.repository(), 0);
    loop {
        let marks = WalArchive::archived_by_server(newest.directory(), newest);
        let log = WalArchive::load(repository, newest.system)?
            .with_timelines_of(&spans(bases))
            .with_archived(marks);
        let mut gaps =
            log.timelines.iter().flat_map(|line| log.gaps(line, newest.end.segment_before(log.size_bits)));
        if waits == GAP_RETRIES.0
            || reading.interrupt.is_set()
            || gaps.all(|gap| gap.is_settled(SystemClock.now()))
        {
            drop(gaps);
            return log.validated(repository);
        }
        thread::sleep(GAP_RETRIES.1);
        waits += 1;
    }
}
