//! Resolves a point-in-time recovery before anything is restored: which base backup to use, and where replay stops.

use std::thread;
use std::time::Duration;

use engine::base::monitor::Event;
use engine::base::time::Clock as _;
use engine::browse::reading::Reading;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::Attachment;
use engine::repo::snapshot::choose::SnapshotList;
use engine::repo::wal::authors::Reader;
use engine::repo::wal::base::{Base, Span, known_fault, spans};
use engine::repo::wal::error::WalError;
use engine::repo::wal::latest;
use engine::repo::wal::locate::{Search, Stop};
use engine::repo::wal::log::Log;
use engine::repo::wal::target::Target;
use engine::repo::wal::target::exact;
use engine::sys::clock::SystemClock;

use crate::plan::safeguards::Safeguards;

/// How often, and how long, a recovery waits for a WAL segment that may still be uploading.
const WAITS: (u32, Duration) = (3, Duration::from_secs(2));

/// What to recover to.
#[derive(Clone, Debug)]
pub struct Wanted {
    pub target: Target,
    /// By default, the timeline that was in use at the target.
    pub timeline: Option<u32>,
}

/// Returns `dump` as a base backup, or an error if it is another kind of dump.
pub fn base_of<'a>(snapshot: &'a Snapshot, dump: &'a Attachment) -> Result<Base<'a>, WalError> {
    Base::of(snapshot, dump).ok_or_else(|| {
        WalError::NoBase(format!(
            "{} is no whole base backup of PostgreSQL, and only those can be recovered to a point in time; \
             `lifeboat man point-in-time` says how to make them",
            dump.name
        ))
    })
}

/// The base backups in `all` that were made of the same database before `named`, oldest first.
pub fn earlier<'a>(all: &'a SnapshotList, named: &Base<'_>) -> Vec<Base<'a>> {
    let mut bases = Base::all(&all.snapshots);
    bases.retain(|base| {
        let is_kin = base.snapshot.host == named.snapshot.host
            || base.system == named.system && base.circle == named.circle;
        is_kin && base.attachment.name == named.attachment.name && base.finished < named.finished
    });
    bases
}

/// Fails if the database's previous cluster has newer transactions than the cluster of `named`, as after a rolled-back
/// upgrade. `earlier` are the database's other base backups.
pub fn expect_newest_cluster(
    reading: &Reading<'_>,
    earlier: &[Base<'_>],
    named: &Base<'_>,
) -> Result<(), WalError> {
    let is_before = |base: &&Base<'_>| base.system != named.system && base.snapshot.job == named.snapshot.job;
    let Some(other) = earlier.iter().rfind(is_before) else { return Ok(()) };
    let last_of = |base: &Base<'_>| {
        let log = Log::load(reading.repository.repository(), base.system)?;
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
    Err(WalError::Unclear(format!(
        "{} has been two clusters: that of snapshot {} has transactions until {}, and that of the newer snapshot {} \
         only until {}; name one of them by its id",
        named.attachment.name,
        other.snapshot.id.short(),
        exact(theirs),
        named.snapshot.id.short(),
        exact(own)
    )))
}

/// Chooses one of `bases` (all of one cluster, oldest first) and checks the WAL chain from there.
pub fn settle<'a>(
    reading: &Reading<'_>,
    safeguards: &Safeguards,
    bases: &[Base<'a>],
    wanted: &Wanted,
) -> Result<(Base<'a>, Stop), WalError> {
    let newest = bases.last().ok_or_else(|| WalError::NoBase("there is no base backup".into()))?;
    let repository = reading.repository.repository();
    let (log, reader) = repository.client().beside(
        || load(reading, bases, newest),
        || Reader::open(repository, Some(newest.snapshot), safeguards.trusts_removed_keys),
    );
    let (log, reader) = (log?, reader?);
    for (key, what) in &log.damaged {
        reading.monitor.event(Event::Warning(&format!("{key} is passed over: {what}")));
    }
    let (mut base, mut stop) = find(reading, (&log, &reader), bases, wanted)?;
    if known_fault(base.attachment).is_some() && wanted.target != Target::Random {
        let sound: Vec<Base<'a>> =
            bases.iter().copied().filter(|one| known_fault(one.attachment).is_none()).collect();
        let same =
            Wanted { target: Target::Position(stop.stretch.to), timeline: Some(stop.stretch.timeline) };
        if let Ok((earlier, mut longer)) = find(reading, (&log, &reader), &sound, &same) {
            let [faulty, id] = [base, earlier].map(|one| one.snapshot.id.short());
            longer.remarks = stop.remarks;
            longer.remarks.push(format!(
                "the base backup in snapshot {faulty} has damaged or missing files, so this starts from {id}"
            ));
            (base, stop) = (earlier, longer);
        }
    }
    if stop.segments == 0 && log.files.is_empty() {
        return Err(WalError::Beyond(format!(
            "the repository has no WAL of {}, so only its base backup can be restored; `lifeboat wal setup` \
             makes the server archive",
            base.attachment.name
        )));
    }
    stop.remarks.iter().for_each(|remark| reading.monitor.event(Event::Warning(remark)));
    Ok((base, stop))
}

/// A target time after the last transaction counts as reached if a later base backup shows that nothing was committed
/// in between.
fn find<'a>(
    reading: &Reading<'_>,
    (log, reader): (&Log, &Reader<'_>),
    bases: &[Base<'a>],
    wanted: &Wanted,
) -> Result<(Base<'a>, Stop), WalError> {
    let find = |witnesses: &[Span]| {
        Search { log, reader, bases, witnesses, interrupt: reading.interrupt }
            .find(&wanted.target, wanted.timeline)
    };
    match find(&spans(bases)) {
        Err(WalError::Beyond(_)) => {
            let repository = reading.repository.repository();
            let all = SnapshotList::read(repository.client(), repository.keyring());
            let mut witnesses = Span::all(all.iter().flat_map(|all| &all.snapshots));
            witnesses.retain(|one| {
                bases.iter().any(|base| (base.system, base.circle) == (one.system, one.circle))
            });
            find(&witnesses)
        }
        found => found,
    }
}

/// Loads the WAL of `bases`. Segments are uploaded concurrently, so this waits briefly for a recent gap to close.
fn load(reading: &Reading<'_>, bases: &[Base<'_>], newest: &Base<'_>) -> Result<Log, WalError> {
    let (repository, mut waits) = (reading.repository.repository(), 0);
    loop {
        let marks = Log::marks(newest.directory(), newest);
        let log = Log::load(repository, newest.system)?.with_lines_of(&spans(bases)).with_marks(marks);
        let mut gaps =
            log.lines.iter().flat_map(|line| log.gaps(line, newest.end.segment_before(log.size_bits)));
        if waits == WAITS.0 || reading.interrupt.is_set() || gaps.all(|gap| gap.is_settled(SystemClock.now()))
        {
            drop(gaps);
            return log.judged(repository);
        }
        thread::sleep(WAITS.1);
        waits += 1;
    }
}
