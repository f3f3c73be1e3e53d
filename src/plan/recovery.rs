//! Settles a recovery to a point in time before anything is restored: the base backup, and where to stop.

use crate::base::monitor::Event;
use crate::browse::reading::Reading;
use crate::plan::safeguards::Safeguards;
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::attachment::Attachment;
use crate::repo::wal::authors::Reader;
use crate::repo::wal::base::{Base, spans};
use crate::repo::wal::error::WalError;
use crate::repo::wal::locate::{Search, Stop};
use crate::repo::wal::log::Log;
use crate::repo::wal::target::Target;

/// What to recover to.
#[derive(Clone, Debug)]
pub struct Wanted {
    pub target: Target,
    /// By default, the timeline that was in use at the target.
    pub timeline: Option<u32>,
}

/// The base backup that `dump` is; an error for any other dump.
pub fn base_of<'a>(snapshot: &'a Snapshot, dump: &'a Attachment) -> Result<Base<'a>, WalError> {
    Base::of(snapshot, dump).ok_or_else(|| {
        WalError::NoBase(format!(
            "{} is no whole base backup of PostgreSQL, and only those can be recovered to a point in time; \
             `lifeboat man point-in-time` says how to make them",
            dump.name
        ))
    })
}

/// Chooses among `bases`, which are of one cluster and given oldest first, and checks the chain from there.
pub fn settle<'a>(
    reading: &Reading<'_>,
    safeguards: &Safeguards,
    bases: &[Base<'a>],
    wanted: &Wanted,
) -> Result<(Base<'a>, Stop), WalError> {
    let newest = bases.last().ok_or_else(|| WalError::NoBase("there is no base backup".into()))?;
    let repository = reading.repository.repository();
    let (log, reader) = repository.client().beside(
        || Log::load(repository, newest.system),
        || Reader::open(repository, Some(newest.snapshot), safeguards.trusts_removed_keys),
    );
    let (log, reader) = (log?.with_lines_of(&spans(bases)), reader?);
    for (key, what) in &log.damaged {
        reading.monitor.event(Event::Warning(&format!("{key} is passed over: {what}")));
    }
    let search = Search { log: &log, reader: &reader, bases, interrupt: reading.interrupt };
    let (base, stop) = search.find(&wanted.target, wanted.timeline)?;
    if stop.segments == 0 && log.files.is_empty() {
        return Err(WalError::Beyond(format!(
            "the repository has no log of {}, so only its base backup can be restored; `lifeboat wal setup` \
             makes the server archive",
            base.attachment.name
        )));
    }
    Ok((base, stop))
}
