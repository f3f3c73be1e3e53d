//! Executes a plan: runs its steps in order.
//!
//! The steps, in order: make directories writable, delete extraneous files, create directories, create entries without
//! contents, compare existing files, write contents, create hard links, verify, set immutable and append-only flags,
//! set directory metadata (deepest first), and check timestamps that the target may be unable to store.

pub(super) mod access;
pub(super) mod compare;
pub(super) mod content;
pub(super) mod dirs;
pub(super) mod fallback;
pub(super) mod fetch;
pub(super) mod finish;
pub(super) mod nodes;
pub(super) mod outcome;
pub(super) mod run;
pub(super) mod times;
pub(super) mod verify;

use std::sync::atomic::Ordering;
use std::time::Instant;

use crate::base::monitor::{Interrupt, Monitor, MonitorEvent};
use crate::restore::claim::revoke_claims;
use crate::restore::databases::in_use;
use crate::restore::error::RestoreError;
use crate::restore::execute::run::RestoreRun;
use crate::restore::guard::unsaved::Clearance;
use crate::restore::options::RestoreOptions;
use crate::restore::plan::RestorePlan;
use crate::restore::plan::schedule::FetchSchedule;
use crate::restore::source::RestoreSource;
use crate::restore::summary::RestoreSummary;
use crate::sys::capabilities::times::KernelTime;

/// Executes `plan`, with the options that it was made with.
pub fn execute(
    source: &dyn RestoreSource,
    plan: &RestorePlan,
    options: &RestoreOptions,
    clearance: &Clearance,
    monitor: &dyn Monitor,
    interrupt: &Interrupt,
) -> Result<RestoreSummary, RestoreError> {
    if plan.target != options.target {
        return Err(RestoreError::PlanMismatch);
    }
    plan.require_warm()?;
    let databases_in_use = in_use::find_databases_in_use(plan);
    if !databases_in_use.is_empty() {
        return Err(RestoreError::InUse { databases: databases_in_use });
    }
    revoke_claims(plan);
    let started = Instant::now();
    let run = RestoreRun::begin(source, plan, options, monitor, interrupt)?;
    let verified = match run.run_steps(clearance) {
        Ok(verified) => verified,
        Err(error) => {
            run.abandon_all();
            run.restore_ancestor_modes();
            run.journal.flush();
            return Err(error);
        }
    };
    let ended = KernelTime::now();
    if options.sync {
        monitor.event(MonitorEvent::Stage("synchronising"));
        run.sync_file_systems().map_err(RestoreError::Target)?;
    }
    run.write_receipt(ended);
    Ok(run.finish(verified, started))
}

impl RestoreRun<'_> {
    fn run_steps(&self, clearance: &Clearance) -> Result<Option<u64>, RestoreError> {
        let counts = self.plan.counts();
        self.monitor.event(MonitorEvent::Stage("restoring"));
        self.monitor.event(MonitorEvent::Total { files: counts.files, bytes: counts.restore_bytes });
        self.make_writable();
        self.delete();
        self.apply_case_renames();
        self.apply_closures();
        self.check_stopped()?;
        self.make_dirs();
        self.check_stopped()?;
        self.make_nodes();
        self.check_stopped()?;
        let fetch_mask = self.compare(clearance);
        self.check_stopped()?;
        match fetch_mask {
            None => fetch::write_all(self, &self.plan.schedule)?,
            Some(wanted) => {
                let items = &self.plan.items;
                let is_wanted = |at: usize| wanted[at].load(Ordering::Relaxed);
                for (number, remaining) in self.remaining_placements.iter().enumerate() {
                    let (first, list) = items.placements_of(number as u32);
                    let count = (first..first + list.len()).filter(|at| is_wanted(*at)).count();
                    remaining.store(count as u32, Ordering::Relaxed);
                }
                let (blocks, options) = (&self.plan.blocks, self.options);
                let (gap, max_span_bytes) = (options.gap_bytes, options.span_max_bytes);
                let schedule = FetchSchedule::new(blocks, items.placements(), is_wanted, gap, max_span_bytes);
                fetch::write_all(self, &schedule)?;
            }
        }
        self.remove_orphaned_logs();
        self.make_links();
        self.check_stopped()?;
        let verified = self.options.verify.then(|| {
            self.monitor.event(MonitorEvent::Stage("verifying"));
            self.verify()
        });
        self.check_stopped()?;
        self.set_immutable_flags();
        self.finish_dirs();
        self.restore_ancestor_modes();
        self.check_stopped()?;
        self.check_times();
        Ok(verified)
    }
}
