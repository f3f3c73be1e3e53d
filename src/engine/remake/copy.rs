//! Copies snapshots to another repository.
//!
//! Each copy records its original snapshot, so nothing is copied twice, by any machine or in either
//! direction. Snapshots are copied oldest first, and each copy is the reference for the next, so only changes
//! are read. If both repositories use the same chunk ids, contents that the target already has are not read
//! at all; otherwise they are rechunked and re-encrypted.
//!
//! If source data is damaged, the copy has more faults than its original. Later runs retry until the copy is
//! complete, and each better copy replaces the previous one.
//!
//! Only snapshots signed by a maintainer or restorer are recognised as copies, so that a stolen writer key
//! cannot pass off other data as a copy.

use std::collections::{HashMap, HashSet};

use serde::Serialize;

use crate::base::ids::{ChunkKind, SnapshotId};
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::browse::browse_context::{BrowseContext, root_of};
use crate::browse::error::BrowseError;
use crate::browse::stream;
use crate::remake::RemakeContext;
use crate::remake::error::RemakeError;
use crate::remake::rebuild::{LostEntries, TreeRebuilder};
use crate::remake::sink::with_sink;
use crate::remake::source::{CopyReference, CopyWalker, Reuse};
use crate::remake::target::RemakeTarget;
use crate::repo::keys::author::is_known;
use crate::repo::open::Repository;
use crate::repo::read::IndexedRepository;
use crate::repo::snapshot::attachment::Attachment;
use crate::repo::snapshot::choose::series;
use crate::repo::snapshot::{RootChunks, Snapshot, SnapshotOrigin, listing};
use crate::repo::status::protections::{self, Protections};
use crate::repo::tree::ChunkList;
use crate::repo::validity::visible::{self, Visibility};

/// The result for one snapshot.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "lowercase", tag = "result")]
pub enum CopyResult {
    /// Copied in this run.
    Copied {
        copy: SnapshotId,
        stored_bytes: u64,
        /// Entries that could not be read, and are incomplete in the copy.
        lost: LostEntries,
    },
    /// Dry run: the snapshot would be copied.
    Planned,
    /// The target already has a copy.
    Present { copy: SnapshotId },
    /// The target's copy lacks data that is damaged in the source, and this run could not improve it.
    Incomplete { copy: SnapshotId, lost: LostEntries },
    /// The target has another version of this rewritten snapshot, and keeps that.
    Earlier { copy: SnapshotId },
    /// The target had a copy, but it was forgotten there.
    Forgotten { copy: SnapshotId },
    /// The source has forgotten the snapshot and deleted its data during this run.
    Pruned,
    /// No part of the snapshot can be read.
    Unreadable { why: String },
}

/// Identifies a backup by what `rewrite`, `repair` and `copy` never change: host, job, sources and times.
type BackupIdentity = (String, Option<String>, Vec<String>, [Timestamp; 2]);

fn backup_identity(snapshot: &Snapshot) -> BackupIdentity {
    (
        snapshot.host.clone(),
        snapshot.job.clone(),
        snapshot.sources.clone(),
        [snapshot.time, snapshot.finished],
    )
}

/// A snapshot in the target repository.
#[derive(Clone, Debug)]
struct ExistingCopy {
    snapshot: Snapshot,
    is_forgotten: bool,
}

impl ExistingCopy {
    /// True if this copy of `original` lacks data that could not be read. False for a rewritten copy, because
    /// copying again would bring back what was deliberately removed.
    fn is_missing_data_of(&self, original: &Snapshot) -> bool {
        let ExistingCopy { snapshot, is_forgotten } = self;
        !is_forgotten
            && snapshot.origin.is_some()
            && snapshot.replaces.is_none()
            && snapshot.faults > original.faults
    }

    /// Orders several copies of one snapshot: the lowest rank wins.
    fn rank(&self) -> (bool, bool, u64) {
        (self.is_forgotten, self.snapshot.replaces.is_none(), self.snapshot.faults)
    }
}

/// Copies snapshots of one repository into another.
pub struct SnapshotCopier<'a> {
    source_context: &'a BrowseContext<'a>,
    context: &'a RemakeContext<'a>,
    /// All snapshots of the source.
    snapshots: &'a [Snapshot],
    target: RemakeTarget<'a>,
    copies: HashMap<SnapshotOrigin, ExistingCopy>,
    /// The target's visible version of each backup, with its faults; of several, the one with the fewest.
    versions: HashMap<BackupIdentity, (u64, SnapshotId)>,
    /// Incomplete copies superseded by a better copy in the target.
    superseded: Vec<SnapshotId>,
    /// Protected snapshots of both repositories.
    protected: Protections,
    /// The target's snapshots whose protection record still exists.
    target_protections: Protections,
    reuse: Reuse<'static>,
}

impl<'a> SnapshotCopier<'a> {
    /// Compares `snapshots` with those in `target`. Pass all visible snapshots of the source.
    pub fn new(
        source_context: &'a BrowseContext<'a>,
        snapshots: &'a [Snapshot],
        target: Repository,
        context: &'a RemakeContext<'a>,
    ) -> Result<Self, RemakeError> {
        let (client, keyring) = (target.client(), target.keyring());
        let visibility = Visibility::read(client, keyring)?;
        let source = source_context.repository.repository();
        let source_origins: HashSet<SnapshotOrigin> =
            snapshots.iter().map(|one| one.original(source.id())).collect();
        let listed = listing::list_all(client, keyring)?;
        let mut stored: Vec<Snapshot> = listed.into_iter().filter_map(|entry| entry.snapshot.ok()).collect();
        stored.retain(|one| !visibility.is_void(&one.id, one.epoch));
        let is_wanted = |one: &&Snapshot| one.origin.is_some_and(|origin| source_origins.contains(&origin));
        let is_trusted =
            |one: &&Snapshot| one.signer.as_ref().is_some_and(|signer| signer.role >= Role::Maintainer);
        let trusted: HashSet<SnapshotId> =
            stored.iter().filter(is_wanted).filter(is_trusted).map(|one| one.id).collect();
        let origins: HashSet<SnapshotOrigin> =
            snapshots.iter().filter_map(Snapshot::trusted_origin).collect();
        let mut versions = HashMap::new();
        for one in stored.iter().filter(|one| visibility.is_visible(one)) {
            if is_trusted(&one)
                || origins.contains(&SnapshotOrigin { repository: target.id(), snapshot: one.id })
            {
                let best = versions.entry(backup_identity(one)).or_insert((one.faults, one.id));
                *best = (one.faults, one.id).min(*best);
            }
        }
        let (mut copies, mut superseded): (HashMap<SnapshotOrigin, ExistingCopy>, _) =
            (HashMap::new(), Vec::new());
        for snapshot in stored {
            let is_forgotten = visibility.decisions.is_forgotten(&snapshot.id);
            let origin = snapshot.origin.filter(|_| trusted.contains(&snapshot.id));
            let own_origin = SnapshotOrigin { repository: target.id(), snapshot: snapshot.id };
            for name in
                [Some(own_origin), origin].into_iter().flatten().filter(|name| source_origins.contains(name))
            {
                let copy = ExistingCopy { snapshot: snapshot.clone(), is_forgotten };
                let (better, worse) = match copies.remove(&name) {
                    Some(known) if known.rank() < copy.rank() => (known, Some(copy)),
                    known => (copy, known),
                };
                // An interrupted run may have left both copies; the worse one is to be forgotten.
                superseded.extend(
                    worse.filter(|one| one.is_missing_data_of(&better.snapshot)).map(|one| one.snapshot.id),
                );
                copies.insert(name, better);
            }
        }
        let shares_ids = source.config().public.commitment == target.config().public.commitment;
        let reuse = if shares_ids { Reuse::Chunks } else { Reuse::Nothing };
        let mut protected = protections::in_force(&target, &visibility, context.clock.now());
        protected.extend(protections::read(source, context.clock.now())?);
        let target_protections = visibility.decisions.protected(context.clock.now());
        let target = RemakeTarget::new(target, context);
        Ok(Self {
            source_context,
            context,
            snapshots,
            target,
            copies,
            versions,
            superseded,
            protected,
            target_protections,
            reuse,
        })
    }

    /// True if both repositories use the same chunk ids, so that no file needs rechunking.
    pub fn shares_chunks(&self) -> bool {
        matches!(self.reuse, Reuse::Chunks)
    }

    /// Decides whether to copy `snapshot`; writes nothing.
    pub fn plan(&self, snapshot: &Snapshot) -> CopyResult {
        match self.copy_of(snapshot) {
            None => self
                .earlier_version(snapshot)
                .map_or(CopyResult::Planned, |copy| CopyResult::Earlier { copy }),
            Some(copy) if copy.is_missing_data_of(snapshot) => CopyResult::Planned,
            Some(ExistingCopy { snapshot, is_forgotten: true }) => {
                CopyResult::Forgotten { copy: snapshot.id }
            }
            // A rewritten copy is not replaced, because that would bring back what was removed from it.
            Some(ExistingCopy { snapshot: copy, .. }) if copy.faults > snapshot.faults => {
                let mut lost = LostEntries::default();
                lost.count = copy.faults - snapshot.faults;
                CopyResult::Incomplete { copy: copy.id, lost }
            }
            Some(ExistingCopy { snapshot, .. }) => CopyResult::Present { copy: snapshot.id },
        }
    }

    /// True if the target lacks `snapshot` but has a later snapshot of the same job and host.
    pub fn has_later_snapshot(&self, snapshot: &Snapshot) -> bool {
        if self.copy_of(snapshot).is_some() {
            return false;
        }
        let own_series = series(snapshot);
        // Compare sequence numbers too: a wrong clock may have dated an earlier snapshot in the future.
        let is_later = |one: &&Snapshot| {
            one.time >= snapshot.time && one.sequence >= snapshot.sequence && series(one) == own_series
        };
        self.snapshots
            .iter()
            .filter(is_later)
            .any(|one| self.copy_of(one).is_some() || self.earlier_version(one).is_some())
    }

    /// The target's copy of `snapshot` from before it was rewritten. A second copy would displace it under the target's
    /// retention policy, so a mistaken `rewrite` would lose the files in both repositories.
    fn earlier_version(&self, snapshot: &Snapshot) -> Option<SnapshotId> {
        let (faults, id) = self.versions.get(&backup_identity(snapshot))?;
        let is_derived = snapshot.replaces.is_some() || snapshot.origin.is_some();
        (is_derived && *faults <= snapshot.faults).then_some(*id)
    }

    fn copy_of(&self, snapshot: &Snapshot) -> Option<&ExistingCopy> {
        self.copies.get(&snapshot.original(self.source_context.repository.repository().id()))
    }

    /// The unmodified copy of the same job and host that is nearest in time.
    fn find_reference(&self, snapshot: &Snapshot) -> Option<(CopyReference, SnapshotId)> {
        let own_series = series(snapshot);
        let mut candidates: Vec<&Snapshot> =
            self.snapshots.iter().filter(|one| series(one) == own_series).collect();
        candidates.sort_by_key(|one| one.time.seconds.abs_diff(snapshot.time.seconds));
        candidates.into_iter().find_map(|one| {
            let ExistingCopy { snapshot: copy, is_forgotten } = self.copy_of(one)?;
            let is_exact = !is_forgotten && copy.replaces.is_none() && copy.faults == one.faults;
            let reference = CopyReference { source: one.root.decode()?, copy: copy.root.decode()? };
            is_exact.then_some((reference, copy.id))
        })
    }

    /// Copies `snapshot`, unless the target already has a complete copy.
    pub fn copy(&mut self, snapshot: &Snapshot) -> Result<CopyResult, RemakeError> {
        match self.plan(snapshot) {
            CopyResult::Planned => {}
            result => return Ok(result),
        }
        let source = self.source_context.repository.repository();
        let origin = snapshot.original(source.id());
        let is_untrusted = !is_known(source.client(), source.keyring(), snapshot);
        let (reference, parent) = self.find_reference(snapshot).unzip();
        let (reading, context, reuse) = (self.source_context, self.context, self.reuse);
        let mut lost = LostEntries::default();
        let existing_copy = self.copy_of(snapshot).map(|copy| (copy.snapshot.id, copy.snapshot.faults));
        let tags = self.copy_of(snapshot).map_or(&snapshot.tags, |copy| &copy.snapshot.tags).clone();
        let dating = self.target.dating(source, snapshot)?;
        let is_pruned = || visible::is_pruned(source.client(), source.keyring(), snapshot);
        let committed = self.target.commit(&snapshot.host, |session| {
            let reference = reference.as_ref().filter(|_| session.has_all_packs);
            let walker = CopyWalker { source_context: reading, session, reuse };
            let (root, losses) = transfer(&walker, context, snapshot, reference)?;
            let faults = snapshot.faults + losses.count;
            lost = losses;
            if existing_copy.is_some_and(|(_, known)| known <= faults) || lost.count > 0 && is_pruned() {
                return Ok(None);
            }
            Ok(Some(Snapshot {
                root: RootChunks::encode(&root),
                parent,
                faults,
                attachments: with_losses(&snapshot.attachments, &lost),
                origin: Some(origin),
                replaces: None,
                tags: tags.clone(),
                is_untrusted,
                dating,
                ..snapshot.clone()
            }))
        });
        let copy = match (committed, existing_copy) {
            (Err(error), None) if error.affects_one_snapshot() && is_pruned() => {
                return Ok(CopyResult::Pruned);
            }
            (Err(error), _) if error.affects_one_snapshot() => {
                return Ok(CopyResult::Unreadable { why: error.to_string() });
            }
            (Err(error), _) => return Err(error),
            (Ok(None), Some((copy, _))) => return Ok(CopyResult::Incomplete { copy, lost }),
            (Ok(None), None) => return Ok(CopyResult::Pruned),
            (Ok(Some(copy)), _) => copy,
        };
        self.superseded.extend(existing_copy.map(|(copy, _)| copy));
        let result = CopyResult::Copied { copy: copy.id, stored_bytes: copy.statistics.stored_bytes, lost };
        self.copies.insert(origin, ExistingCopy { snapshot: copy, is_forgotten: false });
        Ok(result)
    }

    /// Protects the complete copy of `snapshot` if the original is protected and the copy is not.
    pub fn protect(&self, snapshot: &Snapshot) -> Result<(), RemakeError> {
        let copy =
            self.copy_of(snapshot).filter(|copy| !copy.is_forgotten && !copy.is_missing_data_of(snapshot));
        let copy = copy.map(|copy| copy.snapshot.id).or_else(|| self.earlier_version(snapshot));
        let unprotected = copy.filter(|id| !self.target_protections.contains_key(id));
        unprotected
            .zip(self.protected.get(&snapshot.id))
            .map_or(Ok(()), |(id, until)| self.target.protect(id, *until))
    }

    /// Whether `target` has every copy's root tree: the only way to notice packs lost along with their index.
    pub fn has_roots(&self, target: &IndexedRepository) -> bool {
        let visible = self.copies.values().filter(|copy| !copy.is_forgotten);
        let mut ids = visible.filter_map(|copy| copy.snapshot.root.decode()).flat_map(|root| root.ids);
        ids.all(|id| target.locate(ChunkKind::Meta, &id).is_ok())
    }

    /// Re-uploads data that the target has lost from its copy of `snapshot`. Skips rewritten copies.
    pub fn heal(&mut self, snapshot: &Snapshot) -> Result<(), RemakeError> {
        if self.copy_of(snapshot).is_some_and(|copy| copy.snapshot.replaces.is_some()) {
            return Ok(());
        }
        let (reading, context, reuse) = (self.source_context, self.context, self.reuse);
        let stored = self.target.commit(&snapshot.host, |session| {
            transfer(&CopyWalker { source_context: reading, session, reuse }, context, snapshot, None)
                .map(|_| None)
        });
        stored.map(drop).or_else(|error| if error.affects_one_snapshot() { Ok(()) } else { Err(error) })
    }

    /// Forgets incomplete copies that better ones have replaced. Call it even if the run has failed.
    pub fn finish(&mut self) -> Result<(), RemakeError> {
        self.superseded.retain(|id| !self.protected.contains_key(id));
        self.target.forget(std::mem::take(&mut self.superseded))
    }
}

/// Copies the trees and contents of `snapshot`; returns its new root, and the losses.
pub(super) fn transfer(
    walker: &CopyWalker<'_>,
    context: &RemakeContext<'_>,
    snapshot: &Snapshot,
    reference: Option<&CopyReference>,
) -> Result<(ChunkList, LostEntries), RemakeError> {
    let root = root_of(snapshot)?;
    let reading = walker.source_context;
    with_sink(walker.session, context.threads, |sink| {
        let is_rechunked = matches!(walker.reuse, Reuse::Nothing);
        let mut rebuilder = TreeRebuilder::new(reading.repository, sink, context.monitor, is_rechunked);
        let mut failure = None;
        let result = stream::run(
            reading,
            |feeder| walker.run(feeder, &root, reference),
            |output| {
                rebuilder.apply(output).map_err(|error| {
                    failure = Some(error);
                    BrowseError::Interrupted
                })
            },
        );
        match failure {
            Some(error) => Err(error),
            None => result.map_err(RemakeError::from),
        }?;
        rebuilder.finish().ok_or(RemakeError::Interrupted)
    })
}

/// Returns `attachments`, with a fault set on each that has lost data.
pub(super) fn with_losses(attachments: &[Attachment], lost: &LostEntries) -> Vec<Attachment> {
    let mut attachments = attachments.to_vec();
    for attachment in &mut attachments {
        if let Some(loss) = lost.of_attachment(&attachment.path) {
            attachment.fault.get_or_insert_with(|| format!("{}: {}", loss.path, loss.why));
        }
    }
    attachments
}
