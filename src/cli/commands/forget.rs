//! `lifeboat forget`: decides which snapshots are no longer needed.

use std::time::Duration;

use config::retention::RetentionSettings;
use config::values::{parse_duration, parse_host};
use context::Context;
use context::exit::{CommandOutcome, CommandResult};
use context::replicas;
use engine::base::error_kind::ErrorKind;
use engine::base::ids::SnapshotId;
use engine::base::time::Timestamp;
use engine::text::format;
use engine::text::table::TextTable;
use operations::forget::plan::{GroupPlan, forget_scope};
use operations::forget::{ForgetOptions, ForgetScope, forget};
use operations::notify::{self, Activity};
use serde::Serialize;

use crate::cli::commands::prune;

/// Forget snapshots by a policy, or by name
///
/// Applies a retention policy separately to the snapshots of each job on each host; snapshots without a job
/// are grouped by host and sources. A job's configured policy covers only this machine, unless --host or the
/// job's `retention_hosts` lists other hosts. The policy of [fleet.NAME] covers other hosts. Configured rules for
/// hours to years also keep every snapshot of the last 7 days, unless `keep_within` is set or `keep_daily` is lower.
/// Each output line says why a snapshot is kept, or which newer one is kept instead.
///
/// A policy on the command line covers this machine, or the hosts named with --host. It asks before it forgets a
/// snapshot that a job's policy keeps; without a terminal or --yes, it exits with status 13 and forgets nothing.
///
/// Forgotten snapshots are hidden at once. `lifeboat prune` frees their space; until then, `lifeboat
/// undelete` recovers them. For safety, a policy forgets nothing if it would keep nothing, or if the job is
/// overdue. It also keeps the last snapshot before the sources shrank to less than half, and snapshots dated
/// in the future by a wrong clock; you can forget these by name. Running backups are not affected.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat forget home": "Apply [job.home.retention] of the configuration.",
    "lifeboat forget --keep-daily 7 --keep-weekly 5 --keep-monthly 12 --dry-run":
        "Show which snapshots of each job this policy would forget, and why it keeps the others.",
    "lifeboat forget home --simulate 1y": "Show what the policy would keep after another year.",
    "lifeboat forget 4f1c2a77 --prune": "Forget one snapshot and free its space.",
})]
pub struct Args {
    /// Configured jobs, or snapshots: `latest`, `latest@HOST`, or an id prefix
    ///
    /// By default, all jobs and fleets that have a policy; with a policy on the command line, all snapshots of
    /// this machine.
    #[arg(value_name = "JOB|SNAP")]
    pub names: Vec<String>,

    /// Apply the policy to this host's snapshots only; may be given several times
    #[arg(long, value_name = "NAME", value_parser = parse_host)]
    pub host: Vec<String>,

    /// Apply the policies of [fleet.NAME] to other hosts, in addition to the policies of any specified jobs
    #[arg(long)]
    pub fleet: bool,

    /// Also apply the policy to overdue jobs, and to the last snapshots before a source shrank
    #[arg(long)]
    pub force: bool,

    /// Apply the policy only to imported snapshots, which are otherwise always kept
    #[arg(long)]
    pub imported: bool,

    /// Show which snapshots would be left after this time if backups continue, and forget nothing
    ///
    /// The simulation runs backups and `forget` on the job's schedule. Without a schedule, backups continue at their
    /// usual rate.
    #[arg(long, value_name = "INTERVAL", value_parser = parse_simulation, conflicts_with = "prune")]
    pub simulate: Option<Duration>,

    /// Show what would be forgotten, and forget nothing
    ///
    /// With --prune, also show how much space that would free.
    #[arg(long, short = 'n')]
    pub dry_run: bool,

    /// Free the space afterwards, as `lifeboat prune` does
    #[arg(long)]
    pub prune: bool,

    /// Do not ask before forgetting snapshots that a job's policy keeps
    #[arg(long)]
    pub yes: bool,

    /// The policy, instead of the configuration's.
    #[command(flatten)]
    pub policy: RetentionSettings,
}

fn parse_simulation(text: &str) -> Result<Duration, String> {
    match text.strip_suffix('y').and_then(|years| years.parse::<u32>().ok()) {
        Some(years) if years <= 100 => Ok(Duration::from_secs(u64::from(years) * 365 * 86_400)),
        _ => match parse_duration(text).map_err(|why| format!("{why}, or years such as 1y"))? {
            time if time.as_secs() > 36_500 * 86_400 => Err("at most 100 years can be simulated".into()),
            time => Ok(time),
        },
    }
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let args = &request!(args => ForgetOptions {
        names, host, fleet, force, imported, simulate, dry_run, prune, yes, policy
    });
    let show = |groups: &[GroupPlan], count| show(context, groups, count, args);
    let scope = forget_scope(args, context);
    let job = if let Ok(ForgetScope::Jobs(jobs)) = &scope { jobs.first().map(|(_, job)| *job) } else { None };
    let (repository, forgotten, is_complete) =
        scope.and_then(|wanted| forget(args, context, &wanted, job, show)).inspect_err(|failure| {
            // Report the prune that would have followed as failed too.
            if args.prune
                && args.makes_changes()
                && failure.kind() != ErrorKind::Usage
                && let Ok(choice) = context.repository(job)
            {
                notify::report_result(
                    context,
                    &Activity::of_repository("prune", &choice),
                    &Err(failure.clone()),
                );
            }
        })?;
    let outcome = if args.prune && args.dry_run {
        prune::dry_run_in(context, &repository, &forgotten)?
    } else if args.prune {
        prune::run_in(context, job, &repository)?
    } else if args.makes_changes() {
        replicas::finish(context, repository.client())
    } else {
        CommandOutcome::Done
    };
    Ok(if matches!(outcome, CommandOutcome::Done) && !is_complete {
        CommandOutcome::Reported(ErrorKind::Partial)
    } else {
        outcome
    })
}

#[derive(Serialize)]
struct ForgetGroupOutput<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    job: Option<&'a str>,
    host: &'a str,
    sources: &'a [String],
    snapshots: Vec<ForgetRow<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    simulated: Option<&'a [Timestamp]>,
}

#[derive(Serialize)]
struct ForgetRow<'a> {
    id: SnapshotId,
    time: Option<Timestamp>,
    forget: bool,
    why: &'a str,
}

fn show(context: &Context, plans: &[GroupPlan], count: usize, args: &ForgetOptions) -> CommandResult {
    let (output, is_dry_run) = (&context.output, !args.makes_changes());
    if output.json {
        let groups: Vec<_> = plans.iter().map(group_output).collect();
        let schema = "lifeboat.forget/1";
        return output.document(&object! { schema, dry_run: is_dry_run, forgotten: count, groups });
    }
    let mut table = TextTable::from_header("ID  TIME  HOST…  OF…    WHY…");
    for plan in plans {
        let group_label = plan.group.job.clone().unwrap_or_else(|| format::paths(&plan.group.sources));
        for line in group_output(plan).snapshots {
            table.add_row([
                line.id.short(),
                line.time.map(format::timestamp).unwrap_or_default(),
                plan.group.title.clone(),
                group_label.clone(),
                if line.forget { "forget" } else { "keep" }.to_owned(),
                line.why.to_owned(),
            ]);
        }
    }
    if !output.quiet && plans.iter().any(|plan| !plan.verdicts.is_empty()) {
        output.table(&table)?;
    }
    for plan in plans.iter().filter(|_| args.simulate.is_some()) {
        let group_label = plan.group.job.clone().unwrap_or_else(|| format::paths(&plan.group.sources));
        let Some(simulated) = &plan.simulated else {
            output.warning(&format!(
                "{group_label} cannot be simulated: it needs a schedule, or two snapshots"
            ));
            continue;
        };
        let times: Vec<String> = simulated.iter().map(|time| format::timestamp(*time)).collect();
        let remaining = format::pluralize(simulated.len() as u64, "snapshot", "snapshots");
        output.text(&format!(
            "{group_label} on {}: {remaining} then\n  {}\n",
            plan.group.title,
            times.join("\n  ")
        ))?;
    }
    if output.quiet {
        return Ok(CommandOutcome::Done);
    }
    let counted = format::pluralize(count as u64, "snapshot", "snapshots");
    output.text(&match (count, is_dry_run) {
        (0, _) if plans.is_empty() && !args.host.is_empty() => {
            format!(
                "nothing to forget: no snapshot with a policy matches --host {}\n",
                args.host.join(" --host ")
            )
        }
        (0, _) => "nothing to forget\n".to_owned(),
        (_, true) => format!("{counted} would be forgotten\n"),
        (_, false) if args.prune => format!("{counted} forgotten\n"),
        (_, false) => format!(
            "{counted} forgotten; `lifeboat prune` frees the space, and until then `lifeboat undelete` \
             recovers them\n"
        ),
    })
}

fn group_output(plan: &GroupPlan) -> ForgetGroupOutput<'_> {
    let time_of =
        |id| plan.group.snapshots.iter().find(|snapshot| snapshot.id == id).map(|snapshot| snapshot.time);
    let lines = plan.verdicts.iter().map(|verdict| ForgetRow {
        id: verdict.id,
        time: time_of(verdict.id),
        forget: verdict.is_forgotten,
        why: &verdict.reason,
    });
    ForgetGroupOutput {
        job: plan.group.job.as_deref(),
        host: &plan.group.host,
        sources: &plan.group.sources,
        snapshots: lines.collect(),
        simulated: plan.simulated.as_deref(),
    }
}
