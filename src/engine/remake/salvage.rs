//! Replaces damaged snapshots with what is left of them.
//!
//! A snapshot that refers to lost data stops every `prune`. Its replacement is an incomplete copy in the same
//! repository: lost parts of files become zeros, lost directories become empty, and each such entry records
//! the loss, so that a restore still reports it. The replacement keeps the identity of the original, so a
//! `copy` from a repository that has the complete snapshot replaces it in turn.
//!
//! Contents are only read in packs that are known to be damaged. Finding new damage is the job of `check`.

use std::collections::HashSet;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::SnapshotId;
use crate::browse::browse_context::{BrowseContext, read_error, root_of};
use crate::browse::error::BrowseError;
use crate::remake::RemakeContext;
use crate::remake::copy::{transfer, with_losses};
use crate::remake::error::RemakeError;
use crate::remake::rebuild::{LostEntries, LostEntry};
use crate::remake::source::{CopyWalker, Reuse, readable_len};
use crate::remake::target::RemakeTarget;
use crate::repo::keys::author::is_known;
use crate::repo::snapshot::{RootChunks, Snapshot};
use crate::repo::tree::lookup::show;
use crate::repo::tree::{ChunkList, EntryKind, LOST_DIRECTORY_PREFIX};
use crate::repo::validity::decisions::{DecisionKind, Decisions, write_decision};
use crate::repo::validity::visible::{UndeleteOutcome, Visibility};

pub struct Salvager<'a> {
    source_context: &'a BrowseContext<'a>,
    context: &'a RemakeContext<'a>,
    /// All visible snapshots; for [`Salvager::better_version`], forgotten ones too.
    snapshots: &'a [Snapshot],
    target: RemakeTarget<'a>,
    /// Keys of the trees that have nothing lost below them. Snapshots share most of their trees.
    intact_trees: HashSet<[u8; 16]>,
}

/// One step of the search for losses.
enum LossSearchStep {
    Read {
        path: Vec<u8>,
        tree: ChunkList,
    },
    /// Everything below a tree has been examined.
    Finish {
        key: [u8; 16],
        losses_before: u64,
    },
}

impl<'a> Salvager<'a> {
    pub fn new(
        source_context: &'a BrowseContext<'a>,
        snapshots: &'a [Snapshot],
        context: &'a RemakeContext<'a>,
    ) -> Self {
        let target = RemakeTarget::new(source_context.repository.repository().clone(), context);
        Self { source_context, context, snapshots, target, intact_trees: HashSet::new() }
    }

    /// The files and directories of `snapshot` that have lost data. Writes nothing.
    pub fn find_losses(&mut self, snapshot: &Snapshot) -> Result<LostEntries, RemakeError> {
        let mut losses = LostEntries::default();
        let mut steps = vec![LossSearchStep::Read { path: Vec::new(), tree: root_of(snapshot)? }];
        while let Some(step) = steps.pop() {
            let (path, tree) = match step {
                LossSearchStep::Read { tree, .. } if self.intact_trees.contains(&tree.key(b"")) => continue,
                LossSearchStep::Read { path, tree } => (path, tree),
                LossSearchStep::Finish { key, losses_before } => {
                    self.intact_trees.extend((losses.count == losses_before).then_some(key));
                    continue;
                }
            };
            steps.push(LossSearchStep::Finish { key: tree.key(b""), losses_before: losses.count });
            let entries = match self.source_context.read_tree(&path, &tree) {
                Err(error) if is_loss(&error) && !path.is_empty() => {
                    losses.add(LostEntry { path: show(&path), why: LOST_DIRECTORY_PREFIX.into() });
                    continue;
                }
                entries => entries?,
            };
            for entry in entries {
                let path = [&path[..], b"/", &entry.name].concat();
                if entry.kind == EntryKind::Dir {
                    steps.push(LossSearchStep::Read { path, tree: entry.chunks });
                } else if let Some(why) = self.describe_loss(&path, &entry.chunks)? {
                    losses.add(LostEntry { path: show(&path), why: why.into() });
                }
            }
        }
        Ok(losses)
    }

    /// Describes how much of a file is lost, if anything.
    fn describe_loss(&self, path: &[u8], chunks: &ChunkList) -> Result<Option<&'static str>, BrowseError> {
        let (mut total, mut lost) = (0u64, 0u64);
        let result = self.source_context.for_each_id(path, chunks, |id| {
            let len =
                readable_len(self.source_context.repository, &id).map_err(|error| read_error(path, error))?;
            (total, lost) = (total + 1, lost + u64::from(len.is_none()));
            Ok(())
        });
        match result {
            Err(error) if !is_loss(&error) => Err(error),
            Ok(()) if lost == 0 => Ok(None),
            Ok(()) if lost < total => Ok(Some("parts of it are lost")),
            _ => Ok(Some("its contents are lost")),
        }
    }

    /// Stores what is left of `old`, then forgets `old`. Returns the new snapshot and its losses; `None` if
    /// everything could be read after all.
    pub fn replace(&mut self, old: &Snapshot) -> Result<Option<(SnapshotId, LostEntries)>, RemakeError> {
        let Self { source_context: reading, context, snapshots, target, intact_trees: intact } = self;
        let repository = reading.repository.repository();
        let is_untrusted = !is_known(repository.client(), repository.keyring(), old);
        let (origin, replaces) = old.lineage(repository.id(), true);
        let (mut lost, mut earlier, dating) = (LostEntries::default(), None, target.dating(repository, old)?);
        let committed = target.commit(&old.host, |session| {
            let walker = CopyWalker { source_context: reading, session, reuse: Reuse::Intact(intact) };
            let (root, losses) = transfer(&walker, context, old, None)?;
            lost = losses;
            let offline_replicas = repository.client().unreachable_replicas();
            if !offline_replicas.is_empty() {
                return Err(RemakeError::ReplicaUnreachable { away: offline_replicas.join(", ") });
            }
            let root = RootChunks::encode(&root);
            // An interrupted run may have stored the replacement already.
            let is_same = |one: &&Snapshot| {
                one.id != old.id
                    && (one.trusted_origin(), one.replaces, &one.root) == (origin, replaces, &root)
            };
            earlier = snapshots.iter().find(is_same).map(|one| one.id);
            let (faults, attachments) = (old.faults + lost.count, with_losses(&old.attachments, &lost));
            let new =
                Snapshot { root, faults, attachments, origin, replaces, is_untrusted, dating, ..old.clone() };
            Ok((lost.count > 0 && earlier.is_none()).then_some(new))
        })?;
        let Some(new) = committed.map(|new| new.id).or(earlier) else { return Ok(None) };
        target.forget(vec![old.id])?;
        Ok(Some((new, lost)))
    }

    /// The best other version of the incomplete snapshot `worse`, and whether it is fully readable. This is a version
    /// with fewer losses now, or an identical one that a concurrent run has stored.
    pub fn better_version(
        &mut self,
        worse: &Snapshot,
        visibility: &Visibility,
    ) -> Result<Option<(&'a Snapshot, bool)>, RemakeError> {
        let repository = self.source_context.repository.repository().id();
        let is_identical = |one: &Snapshot| {
            let is_same = (one.trusted_origin(), one.replaces, &one.root, &one.tags)
                == (worse.origin, worse.replaces, &worse.root, &worse.tags);
            is_same && one.id < worse.id && visibility.is_visible(one) && visibility.is_decided(one)
        };
        let mut better = Vec::new();
        for one in
            self.snapshots.iter().filter(|one| worse.has_lost_more_than(one, repository) || is_identical(one))
        {
            let lost = match self.find_losses(one) {
                Err(error) if error.kind() == ErrorKind::Damage => continue,
                lost => lost?.count,
            };
            better.extend((lost == 0 || one.faults + lost < worse.faults).then_some((lost, one)));
        }
        let best = better
            .into_iter()
            .min_by_key(|(lost, one)| (one.faults + lost, *lost, !visibility.is_visible(one), one.id));
        Ok(best.map(|(lost, one)| (one, lost == 0)))
    }

    /// Undeletes `snapshot` if it is forgotten. Returns false if a running collection may still delete it.
    pub fn undelete(&self, snapshot: &Snapshot) -> Result<bool, RemakeError> {
        let repository = self.source_context.repository.repository();
        let (client, keyring) = (repository.client(), repository.keyring());
        let undo = Decisions::read(client, keyring)?.undo(DecisionKind::Forget, &[snapshot.id]);
        write_decision(client, keyring, undo, self.context.clock.now())?;
        Ok(Visibility::read(client, keyring)?.undelete_outcome(snapshot) == UndeleteOutcome::Restored)
    }

    pub fn forget(&self, snapshot: &Snapshot) -> Result<(), RemakeError> {
        self.target.forget(vec![snapshot.id])
    }
}

fn is_loss(error: &BrowseError) -> bool {
    matches!(error, BrowseError::Read { source, .. } if source.kind() == ErrorKind::Damage)
}
