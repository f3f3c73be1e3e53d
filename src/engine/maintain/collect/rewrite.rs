//! The part of a collection that writes packs: it regroups and repacks before anything is condemned.

use std::collections::HashSet;

use super::error::CollectError;
use super::live::LiveSnapshots;
use super::mark::MarkResult;
use super::regroup::{RegroupLimits, RegroupResult, regroup};
use super::{CollectContext, CollectRun, repack};
use crate::base::error_kind::chain;
use crate::base::ids::PackName;
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::pack::grouping::PackGrouping;
use crate::pack::reader::pack_key;
use crate::repo::open::load_index::IndexAndPacks;
use crate::repo::read::damage;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;

impl CollectRun<'_> {
    pub(super) fn regroup_limits(&self) -> Option<RegroupLimits> {
        let can_write = !(self.options.is_dry_run || self.options.only_deletes || self.report.lacked_room);
        self.options
            .regroup
            .filter(|_| can_write && self.context.repository.keyring().role() == Role::Restorer)
    }

    /// The packs to repack.
    pub(super) fn packs_to_repack(
        &mut self,
        survey: &IndexAndPacks,
        marked: &MarkResult,
    ) -> Result<HashSet<PackName>, CollectError> {
        let (client, clock) = (self.context.repository.client(), self.context.clock);
        let is_prepaid = |name: &PackName| {
            ObjectKey::new(pack_key(name))
                .is_ok_and(|key| client.has_billing_terms(&key, |bill| bill.billed_until > clock.now()))
        };
        let mut chosen = self.packs_to_purge(survey, marked)?;
        let limits = self.options.repack.filter(|_| !self.report.lacked_room);
        if limits.is_none() && !marked.needed_packs.keys().any(is_prepaid) {
            return Ok(chosen);
        }
        let mut wasteful = &marked.partly_unused_packs()? - &chosen;
        self.report.packs_prepaid = wasteful.extract_if(is_prepaid).count() as u64;
        if let Some(mut limits) = limits {
            let purged_bytes: u64 = chosen.iter().filter_map(|name| survey.stored_packs.get(name)).sum();
            limits.max_bytes = limits.max_bytes.map(|max| max.saturating_sub(purged_bytes));
            chosen.extend(repack::choose(&survey.stored_packs, &marked.needed_packs, &wasteful, &limits));
        }
        Ok(chosen)
    }

    /// Records the damaged packs found while reading, so that backups store their data again.
    fn remember_damage(&self, survey: &IndexAndPacks) {
        let CollectContext { repository, machine, clock, .. } = self.context;
        let mut packs = survey.indexed.updated_damage(Timestamp::default()).unwrap_or_default().packs;
        // Another collector may have deleted one.
        let is_stored = |name: &PackName| {
            ObjectKey::new(pack_key(name)).is_ok_and(|key| repository.client().stat(&key).is_ok())
        };
        packs.retain(|name, bad| survey.indexed.damage().packs.get(name) != Some(bad) && is_stored(name));
        if !packs.is_empty() {
            let previous_damage = damage::load(repository);
            let mut known_damage = previous_damage.clone();
            known_damage.packs.extend(packs);
            if let Err(error) =
                damage::save(repository, &previous_damage, &known_damage, machine, clock.now())
            {
                repository
                    .monitor()
                    .warn(&format!("cannot record the damage that was found: {}", chain(&error)));
            }
        }
    }

    /// Regroups and repacks as needed, then determines the packs that `live` needs.
    pub(super) fn mark_and_rewrite(
        &mut self,
        live: &LiveSnapshots,
    ) -> Result<(IndexAndPacks, MarkResult), CollectError> {
        let (mut survey, mut marked) = self.mark(live, &HashSet::new(), &HashSet::new(), None)?;
        let CollectContext { repository, monitor, interrupt, .. } = self.context;
        let (wasteful, mut regrouped) = (self.packs_to_repack(&survey, &marked)?, RegroupResult::default());
        if let Some(mut limits) = self.regroup_limits() {
            limits.max_bytes = limits
                .max_bytes
                .saturating_sub(wasteful.iter().filter_map(|name| survey.stored_packs.get(name)).sum());
            regrouped = regroup(self.context, (&survey, &marked, &live.retained.visible), limits, &|| {
                self.is_past_deadline()
            })?;
        }
        self.new_packs.extend(&regrouped.written);
        let (rewritten, wasteful) =
            (&wasteful | &regrouped.emptied_packs, &wasteful - &regrouped.emptied_packs);
        let repacked = (!wasteful.is_empty()).then(|| {
            repack::repack(&survey, &marked, (&wasteful, &rewritten), monitor, interrupt, &|| {
                self.is_past_deadline()
            })
        });
        self.report.damaged.extend(&regrouped.damaged);
        self.remember_damage(&survey);
        match repacked.transpose() {
            Ok(written) => self.new_packs.extend(written.into_iter().flatten()),
            // Deleting whole packs still works, and makes room for the next run.
            Err(CollectError::Store(StoreError::Full { .. })) => self.report.lacked_room = true,
            Err(error) => return Err(error),
        }
        if !wasteful.is_empty() || regrouped.may_have_stored {
            let stored_before = std::mem::take(&mut survey.stored_packs);
            drop(survey);
            // A second copy of a chunk must not keep a pack that has to be purged.
            let disfavored =
                self.purge.as_ref().map_or(rewritten.clone(), |purge| &rewritten | purge.suspects());
            (survey, marked) = self.mark(live, &disfavored, &HashSet::new(), Some(&marked))?;
            // A failed repack or regroup does not return the names of the packs that it wrote.
            let is_from_this_run = |name: &PackName| {
                self.report.lacked_room
                    || self.new_packs.contains(name)
                    || PackGrouping::of(name) != PackGrouping::Plain
            };
            let new = survey
                .stored_packs
                .iter()
                .filter(|(name, _)| !stored_before.contains_key(name) && is_from_this_run(name));
            let sidecars = repository.pack_sidecar_sizes();
            self.report.bytes_written +=
                new.map(|(name, size)| size + sidecars.get(name).unwrap_or(&0)).sum::<u64>();
        }
        self.report.damaged.extend(marked.keep_intact_copies(&survey, &self.new_packs, interrupt)?);
        let count_emptied = |packs: &HashSet<PackName>| {
            packs.iter().filter(|name| !marked.needed_packs.contains_key(name)).count() as u64
        };
        self.report.packs_repacked += count_emptied(&wasteful);
        self.report.packs_regrouped += count_emptied(&regrouped.emptied_packs);
        Ok((survey, marked))
    }
}
