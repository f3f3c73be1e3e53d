//! `drill --boot`: picks the hosts and saved disks that can be started, and what is checked inside.

use std::collections::BTreeMap;
use std::time::Duration;

use context::Context;
use context::choosing;
use context::exit::Failure;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::{SnapshotList, host_of, series};
use engine::text::escape;
use machine::capture::contribute::BootWishes;
use recovery::drill::boot::{self, Limits, saved};
use recovery::drill::error::DrillError;
use recovery::drill::prepare::of_snapshot;
use recovery::drill::rehearse::execute;
use recovery::drill::scratch::release;
use recovery::plan::files::reading;
use recovery::rescue;
use recovery::rescue::disks::{BOOT, Original, has_machine};
use recovery::rescue::error::RescueError;
use recovery::rescue::jobs::{Job, jobs};
use recovery::rescue::record::{Finding, Rehearsal, Verdict};
use recovery::rescue::whole::name_of;

use crate::drill::Request;

/// Starts each machine and each set of disks that the jobs of `newest` have saved.
pub fn rehearse(
    request: &Request,
    rehearsing: &rescue::context::Context<'_>,
    context: &Context,
    newest: &[&Snapshot],
) -> Result<Vec<Rehearsal>, Failure> {
    let repository = rehearsing.indexed.repository();
    let hosts: Vec<String> =
        newest.iter().flat_map(|one| [&one.host, one.current_host()]).map(String::from).collect();
    let mut snapshot_list = SnapshotList::read_hosts(repository.client(), repository.keyring(), &hosts)?;
    let is_chosen =
        |one: &Snapshot| newest.iter().any(|new| series(new) == series(one) && one.time <= new.time);
    snapshot_list.snapshots.retain(is_chosen);
    let limits = Limits { memory_bytes: request.memory, time: request.boot_timeout, before: None };
    let mut by_host: BTreeMap<String, Vec<Job<'_>>> = BTreeMap::new();
    let (mut rehearsals, mut passed) = (Vec::new(), Vec::new());
    let reading = reading(rehearsing.indexed, rehearsing.interrupt);
    for job in jobs(&snapshot_list, &reading, context.clock.now(), |_| true) {
        let (disks, number) = (saved::disks_of(rehearsing, job.newest), rehearsals.len());
        if disks.is_empty() || has_machine(job.newest) {
            by_host.entry(host_of(job.newest)).or_default().push(job);
            continue;
        }
        let prepared = of_snapshot(rehearsing, job.newest, number)?;
        prepared.expect_room()?;
        let (mut rehearsal, _) = execute(rehearsing, prepared)?;
        if rehearsal.verdict() < Verdict::Damage {
            let place = rehearsing.scratch.join(format!("{number}-machine"));
            saved::start(rehearsing, &disks, &limits, &place, &mut rehearsal)?;
        }
        if !request.check.is_empty() {
            let why = "no command can be run inside a saved disk";
            rehearsal.add(Finding::new(Verdict::Partial, BOOT, "--check", why).not_checked(true));
        }
        release(rehearsal.target.as_ref());
        rehearsals.push(rehearsal);
    }
    let is_alone = by_host.len() == 1 && rehearsals.is_empty();
    for (name, jobs) in &by_host {
        if !jobs.iter().flat_map(|job| &job.parts).any(has_machine) {
            passed.extend(jobs.iter().map(|job| name_of(job.newest)));
            continue;
        }
        let original = Original::find(rehearsing, name, jobs)?;
        // The store's clock may be a little ahead.
        let stored = jobs.iter().map(|job| job.newest.finished.plus(Duration::from_secs(300))).max();
        let limits = Limits { before: stored.filter(|_| request.random), ..limits.clone() };
        let place = rehearsing.scratch.join(rehearsals.len().to_string());
        match boot::rehearse(rehearsing, &original, (&wishes(request, &original, context)?, &limits), &place)
        {
            // What is wrong with one host must not keep the others from being drilled.
            Err(error @ (DrillError::Room { .. } | DrillError::Rescue(RescueError::Unfit(_))))
                if !is_alone =>
            {
                let mut jobs = original.host(rehearsing, "", None).jobs;
                jobs.iter_mut().for_each(|job| job.find(Verdict::Partial, BOOT, name, error.to_string()));
                rehearsals.extend(jobs);
            }
            result => rehearsals.extend(result?),
        }
        release(&place);
    }
    let passed = escape::text(&passed.join(", ")).into_owned();
    if rehearsals.is_empty() {
        return Err(Failure::usage(format!("there is nothing to boot in {passed}"))
            .hint("that takes a backup of / with --system, or of a disk; see `lifeboat man rebuild`"));
    } else if !passed.is_empty() {
        context.output.warning(&format!("not drilled, because there is nothing to boot in them: {passed}"));
        rehearsals[0].skip(passed, "there is nothing to boot");
    }
    Ok(rehearsals)
}

/// The job's checks for the booted machine: from the current configuration on its own host, otherwise from the
/// snapshot.
fn wishes(request: &Request, original: &Original<'_>, context: &Context) -> Result<BootWishes, Failure> {
    let (snapshot, settings) = (original.snapshot, context.settings()?);
    let job = snapshot.job.as_ref().and_then(|name| settings.job.get(name));
    let job = job.filter(|job| job.host.clone().unwrap_or_else(|| choosing::host(context)) == snapshot.host);
    let mut wishes = job.map_or_else(|| BootWishes::of(snapshot), |job| job.boot_wishes());
    wishes.checks.extend(request.check.iter().cloned());
    Ok(wishes)
}
