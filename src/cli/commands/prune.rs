//! `lifeboat prune`: frees the space of data that no snapshot needs.

use std::time::Duration;

use config::model::JobSettings;
use config::values::{parse_duration, parse_size};
use context::epochs::lock_epochs;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::{Context, RepositoryChoice, opening, replicas, versions};
use engine::base::error_kind::ErrorKind;
use engine::base::ids::SnapshotId;
use engine::base::role::Role;
use engine::maintain::collect::error::CollectError;
use engine::maintain::collect::regroup::RegroupLimits;
use engine::maintain::collect::repack::RepackLimits;
use engine::maintain::collect::report::{CollectOutcome, CollectReport};
use engine::maintain::collect::{self, CollectOptions, collect, collect_dry_run, wal};
use engine::maintain::repair::repair_index;
use engine::maintain::replicas::catch_up;
use engine::repo::open::Repository;
use engine::sys::process;
use engine::text::{escape, format};
use monitoring::health::record::ReplicaHealth;
use operations::notify::{self, Activity};
use operations::purge;
use operations::setup::awaited;
use support::schema::values::parse_percent;

/// How long a scheduled run leaves pruning to the only machine that may do it, which may have been lost.
const OTHER_MACHINE_TIMEOUT: Duration = Duration::from_secs(35 * 86_400);

/// The default for `--max-unused` when only `--max-repack` is given.
const MAX_UNUSED_PERCENT: f64 = 5.0;
/// How long to wait for running backups: a week, because a first backup may take days.
const BACKUP_GRACE_PERIOD: Duration = Duration::from_secs(7 * 86_400);

/// Free space by deleting data that no snapshot needs
///
/// Deletes forgotten snapshots and all data that only they, or interrupted backups, needed. Backups, restores
/// and checks can run at the same time. After an interruption, the next run continues, on any machine.
///
/// After `lifeboat rewrite --exclude`, it repacks every pack with unneeded data, which needs a restorer's key. It
/// exits with status 3 if removed data may still be stored, and says where.
///
/// If a backup that began earlier is still running, this command exits early, and the next run continues.
/// Nothing is deleted while a snapshot or any data it needs is missing or unreadable, or while a required
/// replica is unreachable.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(after_help = examples! {
    "lifeboat prune --dry-run": "How much would be freed?",
    "lifeboat prune": "Free the space of forgotten snapshots and interrupted backups.",
    "lifeboat prune --max-unused 5% --max-repack 50G":
        "Also repack partly used packs, reading at most 50 GiB.",
    "lifeboat prune --max-time 2h": "Stop after two hours; the next run continues.",
})]
pub struct Args {
    /// Show what would be freed, and delete nothing
    #[arg(long, short = 'n')]
    pub dry_run: bool,

    /// Only delete, and leave index updates to the next run; use this when the store is full
    #[arg(long, conflicts_with_all = ["max_unused", "max_repack"])]
    pub delete_only: bool,

    /// Stop after this time, such as 2h; the next run continues
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub max_time: Option<Duration>,

    /// Repack partly used packs until at most this percentage of the repository is unneeded data
    ///
    /// Requires a restorer's key, because it reads contents. Without this option, unneeded data stays
    /// as long as its pack also contains needed data. With 0%, all unneeded data is deleted.
    #[arg(long, value_name = "P%", value_parser = parse_percent_or_zero)]
    pub max_unused: Option<f64>,

    /// Rewrite at most this much in one run, such as 50G; without --max-unused, 5% may stay unused
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    pub max_repack: Option<u64>,

    /// Do not regroup data to save space or to speed up restores
    ///
    /// With a restorer's key, data that only older snapshots need is sampled, and rewritten if its versions
    /// take less space when stored together. What the newest snapshots need is separated from the rest, if they then
    /// restore faster. Use this option where reading from the store is expensive.
    #[arg(long)]
    pub no_regroup: bool,
    /// Take over from the machine that has pruned so far
    ///
    /// Only needed if the store cannot coordinate two machines: then only one may prune, and the command
    /// refuses to run on others.
    #[arg(long)]
    pub take_over: bool,

    /// Also delete snapshots that appeared after their key was removed
    ///
    /// Without this option, nothing is deleted while such snapshots exist: they may be genuine ones that were restored.
    #[arg(long)]
    pub delete_revoked: bool,

    /// Do not wait for backups that began longer ago than this
    ///
    /// Such a backup is not lost if it is still running: it notices and starts over.
    #[arg(long, alias = "patience", value_name = "DURATION", value_parser = parse_duration, default_value = "7d")]
    pub grace_period: Duration,

    /// Snapshots that a dry run treats as forgotten.
    #[arg(skip)]
    pub assumed: Vec<SnapshotId>,
}

/// Like `parse_percent`, but also accepts 0%.
fn parse_percent_or_zero(text: &str) -> Result<f64, String> {
    if text.trim() == "0%" { Ok(0.0) } else { parse_percent(text) }
}

impl Args {
    fn repack_limits(&self) -> Option<RepackLimits> {
        let wants_repack = self.max_unused.is_some() || self.max_repack.is_some();
        let max_unused_percent = self.max_unused.unwrap_or(MAX_UNUSED_PERCENT);
        wants_repack.then_some(RepackLimits { max_unused_percent, max_bytes: self.max_repack })
    }
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let role = if args.repack_limits().is_some() { Role::Restorer } else { Role::Maintainer };
    prune_and_notify(args, context, None, || opening::for_modification(context, None, role, "deleting data"))
}

/// Prunes the open repository of `job`, after another command.
pub(crate) fn run_in(context: &Context, job: Option<&JobSettings>, repository: &Repository) -> CommandResult {
    prune_and_notify(&Args { grace_period: BACKUP_GRACE_PERIOD, ..Args::default() }, context, job, || {
        Ok(repository.clone())
    })
}

/// Shows what pruning the open repository would free once the snapshots `forgotten` are forgotten.
pub(crate) fn dry_run_in(
    context: &Context,
    repository: &Repository,
    forgotten: &[SnapshotId],
) -> CommandResult {
    let args = Args {
        grace_period: BACKUP_GRACE_PERIOD,
        dry_run: true,
        assumed: forgotten.to_vec(),
        ..Args::default()
    };
    prune_repository(context, (repository, None), &args, &mut Activity::default())
}

fn prune_and_notify(
    args: &Args,
    context: &Context,
    job: Option<&JobSettings>,
    open: impl FnOnce() -> Result<Repository, Failure>,
) -> CommandResult {
    let choice = context.repository(job)?;
    let no_regroup =
        args.no_regroup || context.settings_of(&choice).is_some_and(|it| it.regroup == Some(false));
    let (activity, args) = (Activity::of_repository("prune", &choice), &Args { no_regroup, ..args.clone() });
    let work = |activity: &mut Activity| {
        let repository = open()?.with_cache();
        let changed = (!args.dry_run).then_some(&choice);
        let outcome = prune_repository(context, (&repository, changed), args, activity)?;
        if outcome == CommandOutcome::Reported(ErrorKind::Partial) && activity.findings.is_empty() {
            activity.findings =
                "some packs were not repacked: the store is too full, or still bills for them".into();
        }
        Ok(outcome)
    };
    if args.dry_run { work(&mut activity.clone()) } else { notify::run_and_report(context, activity, work) }
}

/// Prunes `repository`. Its `choice` is `None` in a dry run, which records nothing.
fn prune_repository(
    context: &Context,
    (repository, choice): (&Repository, Option<&RepositoryChoice>),
    args: &Args,
    Activity { metrics, findings, .. }: &mut Activity,
) -> CommandResult {
    let _lock = if args.dry_run { None } else { lock_epochs(repository)? };
    let progress = context.output.progress();
    let interrupt = context.interrupt()?;
    let awaited = choice.map(|choice| awaited::snapshots(choice, repository, context)).transpose()?;
    if !args.dry_run {
        catch_up::prepare_for_deletion(repository.client(), interrupt);
    }
    let machine = process::host_name();
    let collect_context = collect::CollectContext {
        repository,
        monitor: &*progress,
        interrupt,
        clock: context.clock,
        machine: &machine,
        awaited: &awaited.unwrap_or(collect::AwaitedSnapshots::None),
    };
    let options = CollectOptions {
        is_dry_run: args.dry_run,
        only_deletes: args.delete_only,
        session_timeout: args.grace_period,
        max_time: args.max_time,
        repack: args.repack_limits(),
        regroup: (!args.no_regroup).then(|| RegroupLimits {
            max_bytes: args.max_repack.unwrap_or(u64::MAX),
            ..RegroupLimits::default()
        }),
        takes_over: args.take_over,
        keeps_replaced: !args.dry_run,
        deletes_revoked: args.delete_revoked,
    };
    let first_attempt = if args.dry_run {
        collect_dry_run(collect_context, options, &args.assumed)
    } else {
        collect(collect_context, options)
    };
    let mut report = match first_attempt {
        Err(CollectError::Replaced) => {
            // Only a restorer can tell whether the data is back: it may be in a pack that is not indexed.
            repository
                .keyring()
                .require_role(Role::Restorer, "deleting the snapshots that `repair` has replaced")?;
            repair_index(repository, &*progress, interrupt, false, context.clock.now())?;
            versions::resolve_incomplete(context, repository, false)?;
            let unreachable = repository.client().unreachable_replicas();
            if !unreachable.is_empty() {
                return Err(CollectError::ReplicaUnreachable { replica: unreachable.join(", ") }.into());
            }
            collect(collect_context, CollectOptions { keeps_replaced: false, ..options })?
        }
        Err(CollectError::OtherMachine { machine, last_pruned })
            if notify::is_scheduled(context)
                && last_pruned.plus(OTHER_MACHINE_TIMEOUT) > context.clock.now() =>
        {
            context.output.note(&format!("{} prunes this repository", escape::text(&machine)));
            return Ok(CommandOutcome::Done);
        }
        report => report?,
    };
    let expired = wal::expire(repository, args.dry_run, &args.assumed, context.clock.now())?;
    report.log_files_deleted = expired.len() as u64;
    report.log_bytes_freed = expired.iter().map(|meta| meta.size).sum();
    progress.finish();
    metrics.repository_bytes = Some(report.bytes_kept);
    metrics.unused_bytes = Some(report.bytes_unused);
    let (schema, dry_run) = ("lifeboat.prune/1", args.dry_run);
    let document = object! { schema, dry_run, #[serde(flatten)] report: &report };
    context.output.report(&document, || summary(&report, args))?;
    let client = repository.client();
    let state = client.replica_state();
    metrics.replicas = state.map(|state| state.replicas.iter().map(ReplicaHealth::from).collect());
    let leftovers =
        choice.map(|choice| purge::after_prune(context, choice, repository, &report)).unwrap_or_default();
    leftovers.iter().for_each(|finding| context.output.warning(finding));
    if let Some(pack) = report.damaged.first() {
        let text = format!("pack {pack} is damaged, so any other copies of its data were kept");
        context.output.warning(&format!("{text}; run `lifeboat check --read-data`"));
        return Ok(CommandOutcome::Reported(ErrorKind::Damage));
    }
    if report.lacked_room {
        context
            .output
            .warning("the store was too full for repacking; run this again, perhaps with --max-repack");
        return Ok(CommandOutcome::Reported(ErrorKind::Partial));
    }
    if !leftovers.is_empty() {
        *findings = leftovers.join("\n");
        replicas::warn(context, client, None);
        return Ok(CommandOutcome::Reported(ErrorKind::Partial));
    }
    // With `--max-unused 0%`, the user may rely on a removed secret being gone from the store.
    if report.packs_prepaid > 0 && args.max_unused == Some(0.0) && !args.dry_run {
        return Ok(CommandOutcome::Reported(ErrorKind::Partial));
    }
    Ok(if args.dry_run { CommandOutcome::Done } else { replicas::finish(context, client) })
}

fn summary(report: &CollectReport, args: &Args) -> String {
    let is_estimate = matches!(report.ending, CollectOutcome::Foreseen | CollectOutcome::ForeseenUnderWay);
    let verb = if is_estimate { "would free" } else { "freed" };
    let mut text = format!(
        "{verb} {}: {}, {}\n",
        format::size(report.bytes_freed.saturating_sub(report.bytes_written)),
        format::pluralize(report.packs_deleted, "pack", "packs"),
        format::pluralize(report.snapshots_deleted, "snapshot", "snapshots"),
    );
    if report.packs_regrouped > 0 {
        let packs = format::pluralize(report.packs_regrouped, "pack", "packs");
        text.push_str(&format!("regrouped {packs}\n"));
    }
    if report.log_files_deleted > 0 {
        let files = format::pluralize(report.log_files_deleted, "file", "files");
        text.push_str(&format!(
            "{verb} {}: {files} of database logs\n",
            format::size(report.log_bytes_freed)
        ));
    }
    if report.packs_prepaid > 0 {
        let packs = format::pluralize(report.packs_prepaid, "pack", "packs");
        text.push_str(&format!(
            "unneeded data stays in {packs} that would still be billed; \
        add `billed-for=0s` to the address to repack them\n"
        ));
    }
    if report.keeps_versions {
        text.push_str("the bucket keeps this data as old versions: see `lifeboat lock sweep`\n");
    }
    if report.packs_kept > 0 {
        text.push_str(&format!(
            "kept {} in {}, of which {} are not needed\n",
            format::size(report.bytes_kept),
            format::pluralize(report.packs_kept, "pack", "packs"),
            format::size(report.bytes_unused),
        ));
        let percent = args.max_unused.unwrap_or(MAX_UNUSED_PERCENT);
        if report.bytes_unused as f64 > report.bytes_kept as f64 * percent / 100.0 {
            if args.repack_limits().is_none() {
                let when = if report.packs_prepaid > 0 { ", once it is no longer billed" } else { "" };
                text.push_str(&format!(
                    "with a restorer's key, `lifeboat prune --max-unused 5%` frees most of that{when}\n"
                ));
            } else if args.max_repack.is_some() {
                text.push_str("a larger --max-repack frees more\n");
            }
        }
    }
    text.push_str(&match report.ending {
        CollectOutcome::Done | CollectOutcome::Foreseen => String::new(),
        CollectOutcome::ForeseenUnderWay => {
            "an earlier run has not finished; the next run resumes it\n".into()
        }
        CollectOutcome::Waits => format!(
            "an earlier backup of {} is still running; run `lifeboat prune` again when it has finished\n",
            escape::text(&report.waits_for.join(", "))
        ),
        CollectOutcome::OutOfTime => "the time limit was reached; the next run continues\n".into(),
        CollectOutcome::Left => format!(
            "{} could not be deleted yet; the next run tries again\n",
            format::pluralize(report.packs_left, "pack", "packs")
        ),
        CollectOutcome::IndexLeft => {
            "the index still lists deleted packs; run `lifeboat prune` again\n".into()
        }
    });
    text
}
