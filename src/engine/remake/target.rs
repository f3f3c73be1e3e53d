//! The repository that receives new snapshots. Each gets its own session; all share one index.

use std::sync::atomic::Ordering;

use crate::backup::error::BackupError;
use crate::backup::unpublished;
use crate::backup::uploader::PackUploader;
use crate::base::ids::{PackName, SnapshotId};
use crate::base::monitor::MonitorEvent;
use crate::base::time::Timestamp;
use crate::index::segment::SegmentRows;
use crate::remake::RemakeContext;
use crate::remake::error::RemakeError;
use crate::repo::open::Repository;
use crate::repo::read::IndexedRepository;
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::chain::ChainLock;
use crate::repo::snapshot::choose::SnapshotList;
use crate::repo::snapshot::dates::{DateClaims, DateEvidence};
use crate::repo::snapshot::session::{WriteSession, retry_until_valid};
use crate::repo::status::protections;
use crate::repo::validity::decisions::{Decisions, write_decision};

pub(crate) struct RemakeTarget<'a> {
    repository: Repository,
    context: &'a RemakeContext<'a>,
    cached_index: Option<EpochIndex>,
    /// The evidence for the dates of the originals.
    dates: Option<DateEvidence>,
}

/// A loaded index, with the epoch in which it was loaded.
struct EpochIndex {
    epoch: u64,
    indexed: IndexedRepository,
    /// Packs that are missing or damaged.
    missing_packs: Vec<PackName>,
}

/// The index and the writer for a new snapshot.
pub(crate) struct RemakeSession<'t> {
    pub indexed: &'t IndexedRepository,
    pub uploader: &'t PackUploader<'t>,
    /// True if no pack is missing, so that everything that snapshots refer to exists.
    pub has_all_packs: bool,
    /// As long as this stays the same, whatever `uploader` had for an earlier snapshot is still there.
    pub epoch: u64,
}

impl<'a> RemakeTarget<'a> {
    pub(crate) fn new(repository: Repository, context: &'a RemakeContext<'a>) -> Self {
        Self { repository, context, cached_index: None, dates: None }
    }

    /// The `dating` of a snapshot made from `original` in `source`. Its new record will have a new date.
    pub(crate) fn dating(
        &mut self,
        source: &Repository,
        original: &Snapshot,
    ) -> Result<DateClaims, RemakeError> {
        let dates = match &mut self.dates {
            Some(dates) => dates,
            none => {
                let mut snapshot_list = SnapshotList::read(source.client(), source.keyring())?;
                snapshot_list.read_dates(source.client(), source.keyring())?;
                none.insert(snapshot_list.dates)
            }
        };
        Ok(dates.dating_for_derived(original))
    }

    /// Commits the snapshot that `build` returns, if there is one, and returns it as it was stored. Its
    /// session determines its id, number and counts.
    pub(crate) fn commit(
        &mut self,
        host: &str,
        mut build: impl FnMut(&RemakeSession<'_>) -> Result<Option<Snapshot>, RemakeError>,
    ) -> Result<Option<Snapshot>, RemakeError> {
        let attempt = |is_restart| {
            if is_restart {
                self.cached_index = None;
            }
            self.try_commit(host, &mut build)
        };
        retry_until_valid(attempt, RemakeError::is_invalidated)
    }

    fn try_commit(
        &mut self,
        host: &str,
        build: &mut impl FnMut(&RemakeSession<'_>) -> Result<Option<Snapshot>, RemakeError>,
    ) -> Result<Option<Snapshot>, RemakeError> {
        let (session, index) = self.begin(host)?;
        let built = self.write(&session, &index, build);
        self.cached_index = Some(index);
        let keyring = self.repository.keyring();
        let locked = built.and_then(|made| {
            let Some(snapshot) = made else { return Ok(None) };
            session.publish_last(keyring, &mut SegmentRows::default())?;
            let chain = ChainLock::acquire(&self.repository, host, &session.epoch_state().epoch)?;
            Ok(Some((snapshot, chain)))
        });
        let (mut snapshot, chain) = match locked {
            Ok(Some(held)) => held,
            nothing => {
                session.abandon();
                return nothing.map(|_| None);
            }
        };
        let segments = session.segments();
        (snapshot.id, snapshot.epoch) = (session.id(), session.epoch());
        chain.link(&mut snapshot);
        (snapshot.segments, snapshot.last_segment) = (segments.names.len() as u32, segments.last);
        snapshot.tool = concat!("lifeboat ", env!("CARGO_PKG_VERSION")).into();
        let hash = session.commit(keyring, &snapshot)?;
        // The snapshot is already committed. If the chain cannot be updated, `check` merely reports it.
        if let Err(error) = chain.extend(snapshot.id, hash, snapshot.epoch, self.context.clock.now(), true) {
            let text = format!("cannot record this snapshot as the host's newest: {error}");
            self.context.monitor.event(MonitorEvent::Detail(&text));
        }
        Ok(Some(snapshot))
    }

    /// Forgets snapshots that new ones replace.
    pub(crate) fn forget(&self, snapshots: Vec<SnapshotId>) -> Result<(), RemakeError> {
        self.forget_with_purge(snapshots, false)
    }

    /// Like [`Self::forget`]. If `needs_purge`, the next prune deletes every byte that only they had.
    pub(crate) fn forget_with_purge(
        &self,
        snapshots: Vec<SnapshotId>,
        needs_purge: bool,
    ) -> Result<(), RemakeError> {
        if snapshots.is_empty() {
            return Ok(());
        }
        let (client, keyring) = (self.repository.client(), self.repository.keyring());
        let new = Decisions::read(client, keyring)?.forget(&snapshots).with_purge(needs_purge);
        write_decision(client, keyring, new, self.context.clock.now())?;
        Ok(())
    }

    /// Gives a copy the same protection as its original.
    pub(crate) fn protect(&self, snapshot: SnapshotId, until: Option<Timestamp>) -> Result<(), RemakeError> {
        Ok(protections::protect(&self.repository, &[snapshot], until, self.context.clock.now())?)
    }

    /// Begins a session. The index is reused until the epoch changes, because garbage collection cannot
    /// delete any pack that the index relies on before then.
    fn begin(&mut self, host: &str) -> Result<(WriteSession, EpochIndex), RemakeError> {
        let now = self.context.clock.now();
        if let Some(index) = self.cached_index.take() {
            let session =
                WriteSession::begin(self.repository.client(), self.repository.keyring(), host, now)?;
            if session.epoch() == index.epoch {
                return Ok((session, index));
            }
            session.abandon();
        }
        unpublished::publish(&self.repository, host, now);
        let (session, indexed, missing_packs) = self.repository.clone().begin_session(host, now)?;
        let epoch = session.epoch();
        Ok((session, EpochIndex { epoch, indexed, missing_packs }))
    }

    fn write(
        &self,
        session: &WriteSession,
        index: &EpochIndex,
        build: &mut impl FnMut(&RemakeSession<'_>) -> Result<Option<Snapshot>, RemakeError>,
    ) -> Result<Option<Snapshot>, RemakeError> {
        let chunker = self.repository.chunker().map_err(BackupError::from)?;
        let uploader = PackUploader::new(&index.indexed, session, self.context.clock, chunker, 0);
        let has_all_packs = index.missing_packs.is_empty();
        let built = build(&RemakeSession {
            indexed: &index.indexed,
            uploader: &uploader,
            has_all_packs,
            epoch: index.epoch,
        });
        // Published even after a failure, so that the next run need not store the same chunks again.
        let finished = match &built {
            Err(RemakeError::Write(BackupError::Pack { .. } | BackupError::Session(_))) => Ok(()),
            _ => uploader.finish(),
        };
        if built.is_err() || finished.is_err() {
            uploader.salvage();
        }
        let built = built?;
        finished?;
        let Some(mut snapshot) = built else { return Ok(None) };
        let counts = &uploader.counts;
        snapshot.statistics.new_bytes = counts.new_bytes.load(Ordering::Relaxed);
        snapshot.statistics.stored_bytes = counts.stored_bytes.load(Ordering::Relaxed);
        snapshot.statistics.packs = counts.pack_count.load(Ordering::Relaxed);
        snapshot.statistics.new_chunks = counts.new_chunks.load(Ordering::Relaxed);
        Ok(Some(snapshot))
    }
}
