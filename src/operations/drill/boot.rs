//! `drill --boot`: picks the hosts and saved disks that can be booted, and what is checked inside.

use std::collections::BTreeMap;
use std::time::Duration;

use context::Context;
use context::exit::Failure;
use context::selection;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::{SnapshotList, host_of, series};
use engine::text::escape;
use machine::capture::contribute::BootTestSpec;
use recovery::drill::boot::{self, VmOptions, disk_images};
use recovery::drill::error::DrillError;
use recovery::drill::prepare::prepare_snapshot;
use recovery::drill::run::execute;
use recovery::drill::scratch::release;
use recovery::plan::files::new_browse_context;
use recovery::rescue;
use recovery::rescue::components::name_of;
use recovery::rescue::disks::{BOOT, OriginalHost, is_full_system};
use recovery::rescue::error::RescueError;
use recovery::rescue::jobs::{JobToRestore, jobs};
use recovery::rescue::record::{JobRecovery, RecoveryFinding, RecoveryVerdict};

use crate::drill::DrillRequest;

/// Boots each machine and each set of disks that the jobs of `newest` have saved.
pub(crate) fn run_boot_drills(
    request: &DrillRequest,
    rescue_context: &rescue::context::RescueContext<'_>,
    context: &Context,
    newest: &[&Snapshot],
) -> Result<Vec<JobRecovery>, Failure> {
    let repository = rescue_context.indexed.repository();
    let hosts: Vec<String> =
        newest.iter().flat_map(|one| [&one.host, one.current_host()]).map(String::from).collect();
    let mut snapshot_list = SnapshotList::read_hosts(repository.client(), repository.keyring(), &hosts)?;
    let is_chosen =
        |one: &Snapshot| newest.iter().any(|new| series(new) == series(one) && one.time <= new.time);
    snapshot_list.snapshots.retain(is_chosen);
    let vm_options =
        VmOptions { memory_bytes: request.memory, boot_timeout: request.boot_timeout, before: None };
    let mut by_host: BTreeMap<String, Vec<JobToRestore<'_>>> = BTreeMap::new();
    let (mut recoveries, mut skipped) = (Vec::new(), Vec::new());
    let browse_context = new_browse_context(rescue_context.indexed, rescue_context.interrupt);
    for job in jobs(&snapshot_list, &browse_context, context.clock.now(), |_| true) {
        let (disks, number) = (disk_images::disks_of(rescue_context, job.newest), recoveries.len());
        if disks.is_empty() || is_full_system(job.newest) {
            by_host.entry(host_of(job.newest)).or_default().push(job);
            continue;
        }
        let prepared = prepare_snapshot(rescue_context, job.newest, number, None)?;
        prepared.ensure_space()?;
        let (mut recovery, _) = execute(rescue_context, prepared)?;
        if recovery.verdict() < RecoveryVerdict::Damage {
            let machine_dir = rescue_context.scratch.join(format!("{number}-machine"));
            disk_images::boot_disks(rescue_context, &disks, &vm_options, &machine_dir, &mut recovery)?;
        }
        if !request.check.is_empty() {
            let why = "no command can be run inside a saved disk";
            recovery.add_finding(
                RecoveryFinding::new(RecoveryVerdict::Partial, BOOT, "--check", why).not_checked(true),
            );
        }
        release(recovery.target.as_ref());
        recoveries.push(recovery);
    }
    let is_only_machine = by_host.len() == 1 && recoveries.is_empty();
    for (name, jobs) in &by_host {
        if !jobs.iter().flat_map(|job| &job.parts).any(is_full_system) {
            skipped.extend(jobs.iter().map(|job| name_of(job.newest)));
            continue;
        }
        let original = OriginalHost::find(rescue_context, name, jobs)?;
        // The store's clock may be a little ahead.
        let cutoff = jobs.iter().map(|job| job.newest.finished.plus(Duration::from_secs(300))).max();
        let vm_options = VmOptions { before: cutoff.filter(|_| request.random), ..vm_options.clone() };
        let machine_dir = rescue_context.scratch.join(recoveries.len().to_string());
        match boot::run_boot_drill(
            rescue_context,
            &original,
            (&boot_checks(request, &original, context)?, &vm_options),
            &machine_dir,
        ) {
            // A problem with one host must not keep the others from being drilled.
            Err(error @ (DrillError::NoSpace { .. } | DrillError::Rescue(RescueError::Infeasible(_))))
                if !is_only_machine =>
            {
                let mut jobs = original.initial_rescue(rescue_context, "", None).jobs;
                jobs.iter_mut()
                    .for_each(|job| job.report(RecoveryVerdict::Partial, BOOT, name, error.to_string()));
                recoveries.extend(jobs);
            }
            result => recoveries.extend(result?),
        }
        release(&machine_dir);
    }
    let skipped = escape::text(&skipped.join(", ")).into_owned();
    if recoveries.is_empty() {
        return Err(Failure::usage(format!("there is nothing to boot in {skipped}"))
            .hint("--boot requires a backup of / with --system, or of a disk; see `lifeboat man rebuild`"));
    } else if !skipped.is_empty() {
        context.output.warning(&format!("not drilled, because there is nothing to boot in them: {skipped}"));
        recoveries[0].skip_check(skipped, "there is nothing to boot");
    }
    Ok(recoveries)
}

/// The job's checks for the booted machine: from the current configuration on its own host, otherwise from the
/// snapshot.
fn boot_checks(
    request: &DrillRequest,
    original: &OriginalHost<'_>,
    context: &Context,
) -> Result<BootTestSpec, Failure> {
    let (snapshot, settings) = (original.snapshot, context.settings()?);
    let job = snapshot.job.as_ref().and_then(|name| settings.job.get(name));
    let job =
        job.filter(|job| job.host.clone().unwrap_or_else(|| selection::event_host(context)) == snapshot.host);
    let mut boot_spec = job.map_or_else(|| BootTestSpec::from_snapshot(snapshot), |job| job.boot_test_spec());
    boot_spec.checks.extend(request.check.iter().cloned());
    Ok(boot_spec)
}
