//! `lifeboat prune`: collects garbage concurrently with backups, without locks and without trusting clocks.
//!
//! A pack that no snapshot needs is first condemned, then doomed, then deleted; `repo::validity::epoch` explains why.
//! The newest epoch record says which step comes next, so an interrupted collection is continued by the next
//! run, on any machine. Each step reads the repository again, and writes the next record only if nobody else
//! has done so in the meantime.

pub(super) mod copier;
pub mod error;
mod live;
mod lookup;
pub(crate) mod mark;
mod orphans;
mod output;
pub mod purge;
pub mod regroup;
pub mod repack;
pub mod replicas;
pub mod report;
mod rewrite;
pub mod segments;
mod sweep;
pub mod wal;
mod walk;

use std::collections::HashSet;
use std::time::Duration;

use crate::base::ids::{PackName, SnapshotId};
use crate::base::monitor::{Interrupt, Monitor, MonitorEvent};
use crate::base::role::Role;
use crate::base::time::Clock;
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::live::LiveSnapshots;
use crate::maintain::collect::mark::{MarkOptions, MarkResult, mark};
use crate::maintain::collect::purge::Purge;
use crate::maintain::collect::regroup::RegroupLimits;
use crate::maintain::collect::repack::RepackLimits;
use crate::maintain::collect::report::{CollectOutcome, CollectReport};
use crate::maintain::collect::segments::ObsoleteRows;
use crate::pack::reader::{pack_key, pack_name};
use crate::repo::legacy;
use crate::repo::open::Repository;
use crate::repo::open::load_index::IndexAndPacks;
use crate::repo::snapshot::StoredSnapshot;
use crate::repo::validity::epoch::{Epoch, ListName, PruneStep};
use crate::repo::validity::epoch_store::{self, EpochError, NewestEpoch};
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;

#[derive(Clone, Copy)]
pub struct CollectContext<'a> {
    pub repository: &'a Repository,
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
    pub clock: &'a dyn Clock,
    pub machine: &'a str,
    pub awaited: &'a AwaitedSnapshots,
}

/// What this machine knows about snapshots that lie outside the connected stores. A collection would not see them, and only
/// a maintainer could then bring them in.
#[derive(Clone, Debug)]
pub enum AwaitedSnapshots {
    None,
    /// No collection starts. `hint` says how to end the wait.
    Elsewhere {
        what: String,
        hint: &'static str,
    },
}

#[derive(Clone, Copy, Debug)]
pub struct CollectOptions {
    /// Only determine what would be deleted.
    pub is_dry_run: bool,
    /// Leave the index to the next run: on a full store, only deleting works.
    pub only_deletes: bool,
    /// A backup that began longer ago than this counts as dead, and is not waited for.
    pub session_timeout: Duration,
    /// Stop after this time; the next run continues.
    pub max_time: Option<Duration>,
    /// Rewrite wasteful packs; needs a restorer's key.
    pub repack: Option<RepackLimits>,
    /// Put old versions of the same data side by side, if the key can read them.
    pub regroup: Option<RegroupLimits>,
    /// Take over from the machine that has collected so far, if the store allows only one.
    pub takes_over: bool,
    /// Fail with [`CollectError::Replaced`] rather than delete a snapshot that an incomplete one replaces.
    pub keeps_replaced: bool,
    /// Delete snapshots that appeared after their key was removed, rather than wait for a person.
    pub deletes_revoked: bool,
}

/// Deletes what no snapshot needs. An error means that this run ended early: nothing that a snapshot needs
/// was deleted, and the next run continues.
pub fn collect(context: CollectContext<'_>, options: CollectOptions) -> Result<CollectReport, CollectError> {
    check_preconditions(context, options)?;
    run_phases(context, options)
}

/// Reports what a collection would do once the snapshots `forgotten` are forgotten too. Changes nothing.
pub fn collect_dry_run(
    context: CollectContext<'_>,
    options: CollectOptions,
    forgotten: &[SnapshotId],
) -> Result<CollectReport, CollectError> {
    check_preconditions(context, options)?;
    let repository = context.repository.with_cache();
    let mut run = CollectRun::new(CollectContext { repository: &repository, ..context }, options);
    let newest = run.newest_epoch()?;
    run.dry_run(&newest, forgotten)?;
    Ok(run.report)
}

fn check_preconditions(context: CollectContext<'_>, options: CollectOptions) -> Result<(), CollectError> {
    let role = if options.repack.is_some() { Role::Restorer } else { Role::Maintainer };
    context.repository.keyring().require_role(role, "pruning")?;
    // An older key cannot tell what the snapshots made since the last rotation need.
    context.repository.keyring().require_newest_keys()?;
    if let AwaitedSnapshots::Elsewhere { what, hint } = context.awaited.clone() {
        return Err(CollectError::Awaits { what, hint });
    }
    replicas::require_all(context.repository.client())
}

/// Runs the phases that the newest epoch record calls for, then removes obsolete records.
fn run_phases(context: CollectContext<'_>, options: CollectOptions) -> Result<CollectReport, CollectError> {
    let repository = context.repository.with_cache();
    let context = CollectContext { repository: &repository, ..context };
    let mut run = CollectRun::new(context, options);
    let mut has_begun = false;
    loop {
        if context.interrupt.is_set() {
            return Err(CollectError::Interrupted);
        }
        if run.is_past_deadline() {
            run.report.ending = CollectOutcome::OutOfTime;
            break;
        }
        let newest = run.newest_epoch()?;
        let step = newest.epoch.next_step();
        if options.is_dry_run {
            run.dry_run(&newest, &[])?;
            return Ok(run.report);
        }
        run.check_machine(&newest.epoch)?;
        let step_result = match step {
            PruneStep::Condemn if has_begun => {
                run.cached_epoch = Some(newest);
                break;
            }
            PruneStep::Condemn => run.condemn(&newest, &mut has_begun),
            PruneStep::RaiseFloor => run.raise_floor(&newest),
            PruneStep::Doom => run.doom(&newest),
            PruneStep::Delete => run.delete(&newest),
        };
        let should_continue = match step_result {
            // Objects that another collector deletes in the meantime are not damage.
            Err(error) if error.is_missing_data() => {
                if run.newest_epoch()?.epoch.number == newest.epoch.number {
                    return Err(replicas::refine_error(context.repository, error));
                }
                true
            }
            done => done?,
        };
        if !should_continue {
            break;
        }
    }
    run.remove_obsolete()?;
    Ok(run.report)
}

struct CollectRun<'a> {
    context: CollectContext<'a>,
    options: CollectOptions,
    started: Duration,
    /// The record that this run has just written, while nothing newer is known.
    cached_epoch: Option<NewestEpoch>,
    /// The number of the record with which this run condemned packs, and the snapshots that existed then.
    condemned: Option<(u64, Vec<SnapshotId>)>,
    /// Packs that a restorer and others have published.
    attested: HashSet<PackName>,
    /// The last listing of snapshots, so that no record is read twice.
    last_listing: Vec<StoredSnapshot>,
    /// False until this run has seen evidence that `snapshots/` was not lost.
    has_seen_snapshots: bool,
    /// Packs that this run has written.
    new_packs: HashSet<PackName>,
    purge: Option<Purge>,
    report: CollectReport,
}

impl<'a> CollectRun<'a> {
    fn new(context: CollectContext<'a>, options: CollectOptions) -> Self {
        Self {
            context,
            options,
            started: context.clock.elapsed(),
            cached_epoch: None,
            condemned: None,
            attested: HashSet::new(),
            last_listing: Vec::new(),
            has_seen_snapshots: false,
            new_packs: HashSet::new(),
            purge: None,
            report: CollectReport::default(),
        }
    }

    fn is_past_deadline(&self) -> bool {
        let elapsed = self.context.clock.elapsed().saturating_sub(self.started);
        self.options.max_time.is_some_and(|max| elapsed >= max)
    }

    fn newest_epoch(&mut self) -> Result<NewestEpoch, CollectError> {
        if let Some(newest) = self.cached_epoch.take() {
            return Ok(newest);
        }
        let repository = self.context.repository;
        let known = epoch_store::highest_seen(&repository.history_dir());
        let newest = epoch_store::newest_decided(repository.client(), repository.keyring())?;
        repository.check_rollback(known, &newest.epoch)?;
        Ok(newest)
    }

    /// If the store does not let exactly one of two racing writers of a record win, only one machine may
    /// collect garbage: the one that wrote the newest record.
    fn check_machine(&self, newest: &Epoch) -> Result<(), CollectError> {
        let is_exclusive = self.context.repository.config().has_exclusive_create();
        // A record without a machine means that nothing has been collected yet.
        let is_allowed = newest.host.is_empty() || newest.host == self.context.machine;
        if is_exclusive || is_allowed || self.options.takes_over {
            return Ok(());
        }
        Err(CollectError::OtherMachine { machine: newest.host.clone(), last_pruned: newest.time })
    }

    /// Writes a record; returns false if another collector was faster.
    fn write_epoch(&mut self, epoch: &Epoch) -> Result<bool, CollectError> {
        let repository = self.context.repository;
        legacy::block_legacy_writers(repository)?;
        let known = epoch_store::highest_seen(&repository.history_dir());
        self.cached_epoch = epoch_store::advance(repository.client(), repository.keyring(), epoch)?;
        if let Some(newest) = &self.cached_epoch {
            repository.check_rollback(known, &newest.epoch)?;
        }
        Ok(self.cached_epoch.is_some())
    }

    fn next_epoch(&self, newest: &NewestEpoch) -> Epoch {
        epoch_store::successor(newest, self.context.machine, self.context.clock.now())
    }

    /// The snapshots, from a new listing. Fails if nothing may be deleted.
    fn load_live_snapshots(&mut self) -> Result<LiveSnapshots, CollectError> {
        let (earlier, now) = (std::mem::take(&mut self.last_listing), self.context.clock.now());
        let live = LiveSnapshots::load(self.context.repository, &self.options, earlier, now)?;
        // With a ledger, every missing snapshot has been accounted for.
        self.has_seen_snapshots |=
            !live.statuses.has_no_records() || !live.statuses.visibility().ledger.is_empty();
        Ok(live)
    }

    /// Like [`Self::live`], but fails unless it is safe to treat unreferenced packs as garbage.
    fn load_live_for_marking(&mut self) -> Result<LiveSnapshots, CollectError> {
        let (live, repository) = (self.load_live_snapshots()?, self.context.repository);
        if !self.has_seen_snapshots && !repository.client().list(ObjectKind::Pack.prefix())?.is_empty() {
            return Err(CollectError::NoSnapshot);
        }
        if self.options.keeps_replaced && live.has_replaced(repository) {
            return Err(CollectError::Replaced);
        }
        Ok(live)
    }

    /// Determines the packs that the snapshots in `live` need.
    fn mark(
        &mut self,
        live: &LiveSnapshots,
        condemned: &HashSet<PackName>,
        doomed: &HashSet<PackName>,
        previous_result: Option<&MarkResult>,
    ) -> Result<(IndexAndPacks, MarkResult), CollectError> {
        let CollectContext { repository, monitor, interrupt, .. } = self.context;
        monitor.event(MonitorEvent::Stage("finding data in use"));
        // The index is read after the snapshots were listed, so it contains everything that they need.
        let mut survey = repository.clone().load_for_prune(doomed)?;
        let repairable = survey.include_repairable(doomed);
        survey.indexed.index().revoke(live.revoked_keys());
        if let Some(damaged) = survey.indexed.index().damaged_segments().first() {
            return Err(CollectError::DamagedSegment {
                name: damaged.name,
                reason: damaged.error.to_string(),
            });
        }
        let newest =
            self.regroup_limits().map(|_| regroup::batches::newest_snapshot_ids(&live.retained.visible));
        let mark_options = MarkOptions {
            condemned,
            doomed,
            revoked: live.revoked_keys(),
            previous_result,
            newest_snapshots: newest.as_ref(),
        };
        let marked = mark(&survey, &live.retained.visible, &mark_options, monitor, interrupt)?;
        let needed = repairable.iter().filter(|name| marked.needed_packs.contains_key(name));
        let needed: Vec<ObjectKey> = needed.flat_map(|name| ObjectKey::new(pack_key(name))).collect();
        needed.iter().for_each(|key| repository.client().repair_tracker().record_repaired(key));
        if let Some(key) = needed.first().filter(|_| !self.options.only_deletes) {
            return Err(CollectError::NeedsRepair { key: key.to_string() });
        }
        self.attested = survey.indexed.index().endorsed_packs();
        Ok((survey, marked))
    }

    /// Reports what a run would do, without the snapshots `forgotten`.
    fn dry_run(&mut self, newest: &NewestEpoch, forgotten: &[SnapshotId]) -> Result<(), CollectError> {
        let (mut live, step) = (self.load_live_for_marking()?, newest.epoch.next_step());
        live.retained.apply_forget(forgotten);
        self.purge = Purge::begin(self.context.repository.client(), &live)?;
        let doomed = self.read_pack_list(newest.epoch.doomed)?;
        let (survey, marked) = self.mark(&live, &HashSet::new(), &doomed, None)?;
        let sidecars = self.context.repository.pack_sidecar_sizes();
        self.report.estimate(&survey.stored_packs, &sidecars, &marked, live.hidden_count())?;
        for name in self.packs_to_repack(&survey, &marked)? {
            self.report.estimate_repack(
                survey.stored_packs[&name],
                marked.needed_packs[&name],
                *sidecars.get(&name).unwrap_or(&0),
            );
        }
        self.report.ending = if step == PruneStep::Condemn {
            CollectOutcome::Foreseen
        } else {
            CollectOutcome::ForeseenUnderWay
        };
        Ok(())
    }

    /// The packs of a list; empty if there is no list.
    fn read_pack_list(&self, list: Option<ListName>) -> Result<HashSet<PackName>, CollectError> {
        let Some(list) = list else { return Ok(HashSet::new()) };
        epoch_store::read_packs(self.context.repository.client(), &list).map_err(|error| match error {
            // Another prune may also have continued and removed the list; `collect` checks for that.
            EpochError::Store(error) if error.is_not_found() => {
                EpochError::Damaged { key: list.key(), what: "it is missing".into() }.into()
            }
            error => error.into(),
        })
    }

    /// Condemns the packs that no snapshot needs, if there is anything to collect or to record.
    fn condemn(&mut self, newest: &NewestEpoch, has_begun: &mut bool) -> Result<bool, CollectError> {
        let live = self.load_live_for_marking()?;
        self.purge = Purge::begin(self.context.repository.client(), &live)?;
        let (survey, marked) = self.mark_and_rewrite(&live)?;
        let repository = self.context.repository;
        let stored = &survey.stored_packs;
        self.report.measure(stored, &marked)?;
        // A backup that was suspended while its packs were deleted may have added them to the index since.
        // Rows of deleted segments, which only this machine's cache has, do not count.
        let indexed = survey.indexed.index().described_packs();
        // Packs that too few replicas have are garbage as well.
        let listed = match self.context.repository.client().store().replicas() {
            Some(_) => self.context.repository.client().list(ObjectKind::Pack.prefix())?,
            None => Vec::new(),
        };
        let under_replicated = listed.iter().filter_map(|meta| pack_name(meta.key.as_str()));
        let all_packs = stored.keys().copied().chain(indexed).chain(under_replicated);
        let unneeded: Vec<[u8; 16]> =
            all_packs.filter(|name| !marked.needed_packs.contains_key(name)).map(|name| name.0).collect();
        // Even without garbage, new snapshots have to enter the ledger, or their loss would go unnoticed.
        let is_recorded =
            live.retained.visible.iter().all(|one| live.statuses.visibility().ledger.contains(&one.id));
        let (hidden_count, ids) = (live.hidden_count(), live.ids());
        self.last_listing = live.statuses.into_listed();
        if unneeded.is_empty() && hidden_count == 0 && is_recorded {
            // If time ran out while repacking, the caller has to report that.
            return Ok(self.is_past_deadline());
        }
        let write = || {
            let list = epoch_store::write_list(repository.client(), newest.next_number, unneeded)?;
            let epoch = self.next_epoch(newest).condemn(list);
            if self.write_epoch(&epoch)? {
                *has_begun = true;
                self.condemned = Some((epoch.number, ids));
            }
            Ok(true)
        };
        repository.client().join(|| segments::prefetch(repository), write).1
    }

    /// Raises the epoch floor once earlier backups have finished. The wait is not needed for safety, because a backup
    /// that began below the floor restarts. But without the wait, a long first backup would never finish.
    fn raise_floor(&mut self, newest: &NewestEpoch) -> Result<bool, CollectError> {
        let running_hosts =
            sweep::hosts_with_earlier_sessions(&self.context, &newest.epoch, self.options.session_timeout)?;
        if !running_hosts.is_empty() {
            self.report.waits_for = running_hosts;
            self.report.ending = CollectOutcome::Waits;
            return Ok(false);
        }
        self.write_epoch(&self.next_epoch(newest).raise_floor())?;
        Ok(true)
    }

    /// Dooms the packs that are still not needed, and records which older snapshots are valid.
    fn doom(&mut self, newest: &NewestEpoch) -> Result<bool, CollectError> {
        let client = self.context.repository.client();
        let condemned = self.read_pack_list(newest.epoch.condemned)?;
        let live = self.load_live_for_marking()?;
        let (since, ids) = (newest.epoch.since, live.ids());
        let unchanged_since_condemn =
            self.condemned.take().filter(|(number, before)| *number == since && *before == ids);
        let doomed: Vec<PackName> = match unchanged_since_condemn {
            // The snapshots have not changed since, so they still need the same packs.
            Some(_) => condemned.into_iter().collect(),
            None => {
                let (survey, mut marked) = self.mark(&live, &condemned, &HashSet::new(), None)?;
                self.report.damaged.extend(marked.keep_intact_copies(
                    &survey,
                    &self.new_packs,
                    self.context.interrupt,
                )?);
                self.report.measure(&survey.stored_packs, &marked)?;
                self.purge.iter_mut().try_for_each(|purge| purge.clear_needed(&marked))?;
                condemned.into_iter().filter(|name| !marked.needed_packs.contains_key(name)).collect()
            }
        };
        if live.statuses.visibility().epoch.number != newest.epoch.number {
            return Ok(true);
        }
        let (ledger, heads) = live.statuses.next_ledger_and_heads(&live.permit);
        let protected = live.statuses.protected();
        self.last_listing = live.statuses.into_listed();
        let accepted: Vec<[u8; 16]> = ledger.into_iter().map(|id| id.0).collect();
        let doomed: Vec<[u8; 16]> = doomed.into_iter().map(|name| name.0).collect();
        let write = |list| epoch_store::write_list(client, newest.next_number, list);
        let next = self.next_epoch(newest);
        let ((ledger, doomed), next) = client.join(
            || client.join(|| write(accepted.clone()), || write(doomed.clone())),
            || heads.attach_to(client, next),
        );
        self.write_epoch(&Epoch { protected, ..next?.doom(doomed?, ledger?) })?;
        Ok(true)
    }

    /// Deletes invalid snapshots and the doomed packs, then removes these packs from the index and from the
    /// epoch record. Deleting comes first, because there may be no space for anything else.
    fn delete(&mut self, newest: &NewestEpoch) -> Result<bool, CollectError> {
        let doomed = self.read_pack_list(newest.epoch.doomed)?;
        let CollectContext { repository, monitor, .. } = self.context;
        let LiveSnapshots { statuses, permit: clearance, .. } = self.load_live_snapshots()?;
        let ledger = statuses.visibility().ledger.clone();
        let keeps_records = sweep::would_orphan_packs(&self.context, &statuses, &clearance, &doomed)?;
        self.last_listing = statuses.into_listed();
        monitor.event(MonitorEvent::Stage("deleting"));
        // Readers already ignore void snapshots, so the order of the two does not matter.
        let (swept, deleted_snapshots) = repository.client().join(
            || sweep::delete_packs(&self.context, &clearance, &doomed, &|| self.is_past_deadline()),
            || if keeps_records { Ok(0) } else { sweep::delete_void_snapshots(&self.context, &clearance) },
        );
        let (swept, deleted_snapshots) = (swept?, deleted_snapshots?);
        self.report.snapshots_deleted += deleted_snapshots;
        self.report.packs_deleted += swept.deleted;
        self.report.bytes_freed += swept.bytes;
        self.report.keeps_versions |= swept.keeps_versions;
        if self.context.interrupt.is_set() {
            return Err(CollectError::Interrupted);
        }
        if swept.remaining > 0 {
            self.report.packs_left = swept.remaining;
            self.report.ending =
                if self.is_past_deadline() { CollectOutcome::OutOfTime } else { CollectOutcome::Left };
            return Ok(false);
        }
        if self.options.only_deletes && swept.deleted > 0 {
            // The index still names the packs, so they stay on the list.
            self.report.ending = CollectOutcome::IndexLeft;
            return Ok(false);
        }
        let revoked = &newest.epoch.revoked;
        let obsolete = ObsoleteRows { doomed: &doomed, attested: &self.attested, revoked };
        self.report.add_merged(segments::merge(repository, &clearance, &obsolete, &ledger)?);
        self.write_epoch(&self.next_epoch(newest).clear_doomed())?;
        Ok(true)
    }

    /// Removes obsolete records.
    fn remove_obsolete(&mut self) -> Result<(), CollectError> {
        let (newest, context, session_timeout) =
            (self.newest_epoch()?, self.context, self.options.session_timeout);
        let (client, mut live) = (context.repository.client(), self.load_live_snapshots()?);
        // Free this second copy of every record; nothing below reads it.
        live.retained.visible = Vec::new();
        let (decisions, (sessions, epochs)) = client.join(
            || {
                client
                    .join(
                        || sweep::delete_obsolete_host_notes(&context, &live),
                        || sweep::delete_obsolete_decisions(&context, &live),
                    )
                    .1
            },
            || {
                client.join(
                    || sweep::delete_dead_sessions(&context, &live.permit, session_timeout),
                    || {
                        client
                            .join(
                                || orphans::sweep(context.repository, &live.permit),
                                || sweep::delete_old_epochs(&context, &live.permit, &newest.epoch),
                            )
                            .1
                    },
                )
            },
        );
        decisions.and(sessions).and(epochs)?;
        self.finish_purge(&live)?;
        if !self.options.only_deletes && self.report.ending != CollectOutcome::OutOfTime {
            lookup::renew(context.repository, live);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
