//! Damaged snapshots: a rescue falls back to older snapshots and notes this in its record.

use context::Context;
use context::exit::Failure;
use engine::browse::choosing::leave_unreadable;
use engine::repo::layout::host_for_key;
use engine::repo::read::IndexedRepository;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::describe;
use recovery::plan::files::reading;
use recovery::rescue::host::Host;
use recovery::rescue::record::{FILES, Rehearsal, Verdict};
use recovery::rescue::whole::of_nothing;

use crate::rescue::ask::Asked;

/// A snapshot that cannot be restored, with the reason.
pub type Damaged = (Snapshot, String);

/// Removes unrestorable snapshots from the rescue's scope, and returns the ones that belong to the requested jobs.
pub fn leave(
    asked: &mut Asked,
    context: &Context,
    indexed: &IndexedRepository,
) -> Result<Vec<Damaged>, Failure> {
    let reading = reading(indexed, context.interrupt()?);
    let mut snapshot_list = std::mem::take(&mut asked.snapshot_list);
    let damaged =
        leave_unreadable(&reading, &mut snapshot_list, context.clock.now(), |one| asked.wants(one))?;
    asked.snapshot_list = snapshot_list;
    for (one, why) in &damaged {
        context.read_past(&format!("skipped {}, which cannot be restored: {why}", describe(one)));
    }
    Ok(damaged)
}

/// Adds a finding for each damaged snapshot to the job results.
pub fn note(hosts: &mut Vec<Host>, damaged: &[Damaged], asked: &Asked) {
    for (one, why) in damaged {
        let nothing = of_nothing(one);
        let what = format!("snapshot {}", describe(one));
        let why = format!("it is damaged, so its changes were not restored: {why}");
        job(hosts, &one.host, nothing).find(Verdict::Damage, FILES, what, why);
    }
    for one in &asked.snapshot_list.unreadable {
        let what = format!("snapshot {}", one.id.short());
        let (verdict, state) = if one.lacks_key {
            (Verdict::Partial, "cannot be checked, so there may be newer data than this")
        } else {
            (Verdict::Damage, "is damaged, so newer data than this may be lost")
        };
        let why = format!("its record {state}: {}", one.why);
        let is_its = |host: &&mut Host| host_for_key(&host.name) == one.host;
        match hosts.iter_mut().find(is_its) {
            // The snapshot's job is unknown, so flag every job of the host.
            Some(host) => {
                host.jobs.iter_mut().for_each(|job| job.find(verdict, FILES, &what, &why));
            }
            None if asked.names.is_empty() || asked.names.contains(&one.host) => {
                let nothing = Rehearsal { name: one.host.clone(), ..Rehearsal::default() };
                job(hosts, &one.host, nothing).find(verdict, FILES, what, why);
            }
            None => {}
        }
    }
}

/// Finds the result on host `name` for the same job as the placeholder `nothing`. If there is none, because
/// no snapshot of the job is readable, inserts the placeholder.
fn job<'a>(hosts: &'a mut Vec<Host>, name: &str, mut nothing: Rehearsal) -> &'a mut Rehearsal {
    let host = hosts.iter().position(|host| host.name == name).unwrap_or_else(|| {
        hosts.push(Host::without_plan(name, Vec::new()));
        hosts.len() - 1
    });
    let jobs = &mut hosts[host].jobs;
    let job = jobs.iter().position(|job| job.name == nothing.name).unwrap_or_else(|| {
        nothing.snapshots.clear();
        nothing.not_compared.push("a job with no readable snapshot".into());
        jobs.push(nothing);
        jobs.len() - 1
    });
    &mut jobs[job]
}
