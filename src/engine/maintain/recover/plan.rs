//! Decides what the recovered repository consists of, and which changes each store needs. Changes nothing.

use std::collections::{BTreeSet, HashSet};

use crate::base::ids::SegmentName;
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::index::segment::segment_name;
use crate::maintain::lock::LockContext;
use crate::maintain::needs::{self, ObjectNeeds};
use crate::maintain::recover::history::{ObjectChange, VersionHistory, VersionStack};
use crate::maintain::recover::revive::RevivalPlan;
use crate::maintain::recover::survey::VersionSurvey;
use crate::maintain::recover::{RecoverError, RecoverOptions};
use crate::pack::reader::pack_key;
use crate::repo::config::Config;
use crate::repo::config::generations;
use crate::repo::keys::rotate;
use crate::repo::keys::slots::SlotError;
use crate::repo::keys::slots::{self, certificates};
use crate::repo::objects::spare;
use crate::repo::open::Repository;
use crate::repo::read::IndexedRepository;
use crate::repo::snapshot::{Snapshot, parse_key};
use crate::repo::status::compute;
use crate::repo::status::retained::ObjectNeed;
use crate::repo::validity::epoch_store;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::sidecar;

#[derive(Debug)]
pub struct RecoverPlan {
    pub history: VersionHistory,
    /// The view with its index; `None` without a key.
    pub(super) indexed: Option<IndexedRepository>,
    /// The hidden objects to undelete.
    to_undelete: BTreeSet<String>,
    /// The slots whose removal is undone.
    pub(super) reinstated_slots: BTreeSet<String>,
    /// Hidden key slots that stay hidden.
    pub skipped_slots: Vec<ObjectKey>,
    pub revival: RevivalPlan,
}

impl RecoverPlan {
    pub fn build(
        survey: VersionSurvey,
        options: &RecoverOptions,
        now: Timestamp,
        context: &LockContext<'_>,
    ) -> Result<Self, RecoverError> {
        let hidden = survey.hidden_keys();
        let view = survey.history.view(|_| true)?;
        let config = Config::load(&view).ok();
        let (mut indexed, mut revival, mut void_records) = (None, RevivalPlan::default(), BTreeSet::new());
        let needs = match &survey.opened {
            Some(repository) => {
                let statuses = compute::of_all_versions(repository, Vec::new())?;
                let loaded = indexed.insert(repository.clone().load_index()?);
                revival = RevivalPlan::choose(&survey.history, (loaded, &statuses), options, now, context)?;
                let revived: Vec<Snapshot> = revival.revived.iter().map(|one| one.snapshot.clone()).collect();
                let verdicts = survey.classify((repository, statuses), &revived, now, context)?;
                void_records = verdicts.void_records;
                verdicts.needs
            }
            None => match &config {
                Some(config) => needs::classify_slots(&view, config, &hidden)?,
                None => ObjectNeeds::without_key(&hidden),
            },
        };
        let VersionSurvey { history, reinstated_slots: reinstated, .. } = survey;
        let own_slot = indexed.as_ref().map(|indexed| indexed.repository().keyring().origin());
        let is_legacy = config.is_some_and(|one| one.is_legacy());
        let filter = RecoverFilter { history: &history, needs: &needs, options, own_slot, is_legacy };
        let to_undelete =
            hidden.iter().filter(|key| !void_records.contains(*key) && filter.should_undelete(key));
        let to_undelete: BTreeSet<String> = to_undelete.cloned().collect();
        let skipped_slots =
            hidden.iter().filter(|key| slots::slot_name(key).is_some() && !to_undelete.contains(*key));
        let skipped_slots = skipped_slots.filter(|key| history.hidden_since(key) > options.as_of);
        let skipped_slots = skipped_slots.map(ObjectKey::new).collect::<Result<_, _>>()?;
        let mut plan =
            Self { history, indexed, to_undelete, reinstated_slots: reinstated, skipped_slots, revival };
        plan.complete_index()?;
        plan.add_sidecars(&hidden);
        plan.reinstate_keys()?;
        Ok(plan)
    }

    /// A segment may describe unneeded packs. These are undeleted too, or condemned if they no longer exist;
    /// otherwise they would count as lost.
    fn complete_index(&mut self) -> Result<(), RecoverError> {
        let Some(indexed) = &self.indexed else { return Ok(()) };
        let (repository, index) = (indexed.repository(), indexed.index());
        let excluded = epoch_store::read_state(repository.client(), repository.keyring())?.excluded;
        let (undeleted, visible): (HashSet<SegmentName>, HashSet<SegmentName>) = {
            let all = || self.history.objects.keys().map(ObjectKey::as_str);
            let undeleted = all().filter(|key| self.to_undelete.contains(*key)).filter_map(segment_name);
            (
                undeleted.collect(),
                all().filter(|key| self.history.is_visible(key)).filter_map(segment_name).collect(),
            )
        };
        let described = index.described_in(&visible);
        for pack in &(&described | &index.described_in(&undeleted)) - &excluded {
            let key = pack_key(&pack);
            if self.history.hidden_since(&key).is_some() {
                self.to_undelete.insert(key);
            } else if !self.history.is_visible(&key) && !described.contains(&pack) {
                self.revival.amendment.missing_packs.push(pack);
            }
        }
        Ok(())
    }

    /// A sidecar is recovered with its object, or alone if it is all that is left of a snapshot's record.
    fn add_sidecars(&mut self, hidden: &BTreeSet<String>) {
        let is_wanted = |object: ObjectKey| {
            self.contains(&object)
                || parse_key(object.as_str())
                    .is_some_and(|(_, id)| self.revival.expected_snapshots.contains(&id))
        };
        let sidecars = hidden.iter().filter(|key| {
            ObjectKey::new(*key).ok().as_ref().and_then(sidecar::object_of).is_some_and(is_wanted)
        });
        let sidecars: Vec<String> = sidecars.cloned().collect();
        self.to_undelete.extend(sidecars);
    }

    /// Makes the signing keys of reinstated slots valid again.
    fn reinstate_keys(&mut self) -> Result<(), RecoverError> {
        let Some(repository) = self.indexed.as_ref().map(IndexedRepository::repository) else {
            return Ok(());
        };
        let (client, public) = (repository.client(), &repository.config().public);
        let epoch = epoch_store::newest(client, repository.keyring())?.epoch;
        let certificates = self
            .reinstated_slots
            .iter()
            .filter_map(|slot| certificates::certificate_of(client, public, slot).ok());
        let keys =
            certificates.map(|one| one.public_key).filter(|key| epoch.removed_keys().any(|one| one == key));
        self.revival.amendment.reinstated_keys = keys.collect();
        Ok(())
    }

    /// Gives the newest keys to the writers' slots that were hidden during a rotation. Returns the slots that still
    /// lack them: a slot with read access may have been deleted to lock its holder out.
    pub fn renew_slots(&self, repository: &Repository) -> Result<Vec<String>, SlotError> {
        let (client, public) = (repository.client(), &repository.config().public);
        let newest = generations::key_of(public.generations.len() as u32).ok();
        let Some(rotated) = newest.and_then(|key| self.history.created_at(key.as_str())) else {
            return Ok(Vec::new());
        };
        let mut stale_slots = Vec::new();
        for slot in slots::list_slots(client)? {
            let stored = self.history.created_at(&slots::slot_key_string(&slot.name)).unwrap_or(rotated);
            let Ok(certificate) = certificates::certificate_of(client, public, &slot.name) else { continue };
            if !rotate::missed_rotation(client, public, &slot.name, (stored, rotated)) {
                continue;
            }
            if certificate.role == Role::Writer && repository.keyring().role() == Role::Restorer {
                rotate::ensure_newest_keys(client, public, repository.keyring(), &slot.name)?;
            } else {
                stale_slots.push(slot.name);
            }
        }
        Ok(stale_slots)
    }

    /// Whether the recovered repository has the object `key`.
    pub(crate) fn contains(&self, key: &ObjectKey) -> bool {
        !key.kind().properties().is_temporary
            && (self.history.is_visible(key.as_str()) && !self.is_hidden_anywhere(key)
                || self.to_undelete.contains(key.as_str()))
    }

    fn is_hidden_anywhere(&self, key: &ObjectKey) -> bool {
        self.history.valid_stacks(key.as_str()).any(VersionStack::is_hidden)
    }

    /// What has to be undone in the store `store_index`.
    pub fn steps(&self, store_index: usize) -> impl Iterator<Item = (&VersionStack, ObjectChange)> {
        let stacks = self.history.stacks().filter(move |stack| stack.store_index == store_index);
        stacks.filter_map(|stack| Some((stack, stack.change()?))).filter(|(stack, change)| match change {
            ObjectChange::Deleted => self.to_undelete.contains(stack.key().as_str()),
            ObjectChange::Overwritten => !stack.key().kind().properties().is_temporary,
            // If its redundant copy is valid, `repair` rewrites the object from that.
            ObjectChange::Planted => !self.has_valid_spare(stack.key()),
            ObjectChange::Added => false,
        })
    }

    fn has_valid_spare(&self, key: &ObjectKey) -> bool {
        let spare = spare::spare_key(key).ok().filter(|_| spare::has_spare(key.as_str()));
        spare.is_some_and(|spare| self.contains(&spare))
    }

    /// True if the repository needs no changes.
    pub fn is_empty(&self) -> bool {
        self.revival.is_empty() && (0..self.history.stores.len()).all(|at| self.steps(at).next().is_none())
    }
}

/// Decides which hidden objects to undelete.
struct RecoverFilter<'a> {
    history: &'a VersionHistory,
    needs: &'a ObjectNeeds,
    options: &'a RecoverOptions,
    /// The slot that has opened the view, if one has.
    own_slot: Option<&'a str>,
    /// The first release removed a slot by deleting it, and left no record.
    is_legacy: bool,
}

impl RecoverFilter<'_> {
    fn should_undelete(&self, key: &str) -> bool {
        let since = self.history.hidden_since(key);
        let is_hidden_after_as_of =
            self.options.as_of.is_none_or(|time| since.is_none_or(|since| since > time));
        match (ObjectKind::of(key), self.needs.need_of(key)) {
            (_, ObjectNeed::Needed) => true,
            (ObjectKind::Slot, ObjectNeed::Unknown) => {
                let is_own_slot = slots::owner_of(spare::original_of(key).unwrap_or(key)) == self.own_slot;
                is_own_slot || is_hidden_after_as_of && (!self.is_legacy || self.options.restores_keys)
            }
            // If no prune has ever run, there was no legitimate reason to delete it.
            (_, ObjectNeed::Unknown) => {
                self.own_slot.is_some() || is_hidden_after_as_of || !self.was_pruned()
            }
            // An attacker's base backup may have shortened the recovery window, so that the WAL only seems to have
            // expired.
            (ObjectKind::Log, ObjectNeed::Garbage) => is_hidden_after_as_of,
            (_, ObjectNeed::Garbage | ObjectNeed::Optional) => false,
        }
    }

    fn was_pruned(&self) -> bool {
        let first = ObjectKey::new(ObjectKind::Epoch.top_level_name()).ok();
        let next = first.and_then(|first| self.history.objects.range(first..).next());
        next.is_some_and(|(key, _)| key.kind() == ObjectKind::Epoch)
    }
}
