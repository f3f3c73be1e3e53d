//! `lifeboat copy`: copies snapshots into another repository.

mod extras;

use config::values::parse_snapshot;
use context::Context;
use context::browsing::save_new_damage;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::secrets::OtherKeys;
use context::selection::{FilterArgs, select};
use context::{locks, opening, replicas};
use engine::base::error_kind::{ErrorKind, chain};
use engine::base::ids::SnapshotId;
use engine::base::role::Role;
use engine::base::time::Timestamp;
use engine::browse::browse_context::BrowseContext;
use engine::maintain::repair::lost_packs;
use engine::maintain::replicas::catch_up;
use engine::remake;
use engine::remake::copy::{CopyResult, SnapshotCopier};
use engine::remake::error::RemakeError;
use engine::repo::open::Repository;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::SkipWarning;
use engine::repo::snapshot::choose::name::SnapshotName;
use engine::repo::snapshot::choose::{SnapshotList, describe};
use engine::repo::wal;
use engine::sys::parallel;
use engine::text::{escape, format};
use operations::notify::{self, Activity};
use operations::status::rotation;
use serde::Serialize;

/// Maximum number of lost paths printed per snapshot.
const LOST_PATHS_SHOWN: usize = 10;

/// Copy snapshots into another repository
///
/// Copies all snapshots, or the specified ones, from the --repo repository to the --to repository. Copies keep
/// their host, job, tags, times and everything else; only their ids are new. Snapshots are not copied twice, so
/// the same command can run every night, and resumes after an interruption. Later tag changes, and files that
/// `rewrite` removes later, do not affect existing copies: run `rewrite` on the destination too.
///
/// The copy of a protected snapshot is protected too; to end the protection, release both. If the destination
/// is missing packs, or a check has found damage there, that data is sent again.
///
/// The destination must exist. If you create it with `lifeboat init --like`, only data that it lacks is
/// transferred; otherwise changed files are read, chunked and encrypted again. The destination has its own
/// keys: a key for one repository does not open the other.
///
/// Damaged data cannot be copied. The rest of the snapshot is copied, the missing parts are listed, and the exit
/// status is 4. The next run tries again: once the damage is repaired, a complete copy replaces the
/// incomplete one, which is forgotten in the destination.
///
/// Database WAL, runbooks and published configurations are copied too, so that `lifeboat bootstrap` works from
/// the destination. Finally, the copies are read back from the destination's store, and its Object Locks are
/// renewed as after a backup.
///
/// Requires a restorer's key for the source, and a maintainer's key for the destination. Copying runbooks and
/// configurations requires a restorer's key for the destination too; without it, the exit status is 3.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat copy --to s3://offsite/repo": "Copy every snapshot that the other repository lacks.",
    "lifeboat copy latest@web1 --to /mnt/usb/repo --other-passphrase-file ~/usb.pass":
        "Copy one snapshot into a repository with its own passphrase.",
    "lifeboat copy --job home --only-newer --to offsite":
        "Copy only snapshots newer than the last copy, if the other repository keeps fewer.",
    "lifeboat copy --to offsite --dry-run": "Show what would be copied.",
})]
pub struct Args {
    /// Only these snapshots: `latest`, `latest@HOST`, `latest~1`, a time, or an id prefix
    #[arg(value_name = "SNAP", value_parser = parse_snapshot)]
    pub snapshots: Vec<SnapshotName>,

    /// The repository to copy to: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration
    #[arg(long, value_name = "URL")]
    pub to: String,

    /// Only snapshots that are newer than the newest copy of the same job and host
    ///
    /// Without this option, snapshots that the other repository has forgotten and pruned are copied again.
    #[arg(long)]
    pub only_newer: bool,

    /// Show what would be copied, and copy nothing
    #[arg(long, short = 'n')]
    pub dry_run: bool,

    #[command(flatten)]
    pub filter: FilterArgs,

    #[command(flatten)]
    pub other: OtherKeys,
}

#[derive(Serialize)]
struct CopyOutput<'a> {
    schema: &'static str,
    to: String,
    dry_run: bool,
    shares_chunks: bool,
    snapshots: &'a [CopyRow],
    log_files: u64,
    /// Runbooks and configurations that the destination did not have.
    published: Vec<String>,
}

#[derive(Serialize)]
struct CopyRow {
    snapshot: SnapshotId,
    host: String,
    time: Timestamp,
    #[serde(flatten)]
    fate: CopyResult,
    #[serde(skip)]
    name: String,
}

/// Runs the command, and sends notifications about the result.
pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    if args.dry_run {
        return copy(args, context);
    }
    let activity = Activity::of_repository("copy", &context.repository(None)?);
    notify::run_and_report(context, activity, |_| copy(args, context))
}

fn copy(args: &Args, context: &Context) -> CommandResult {
    let interrupt = context.interrupt()?;
    let source = opening::with_role(context, None, Role::Restorer, "copying snapshots")?;
    let target = open_target(args, context, &source)?;
    let selected = select(context, &source, &args.snapshots, &args.filter)?.snapshots;
    let all_snapshots = SnapshotList::read(source.client(), source.keyring())?.snapshots;
    if selected.is_empty() && !all_snapshots.is_empty() {
        return Err(Failure::usage(format!("no snapshot matches{}", args.filter.filter()))
            .hint("`lifeboat snapshots` lists them"));
    }
    // Damaged records have been reported above, and must not stop the copy.
    let has_lost_snapshots = args.snapshots.is_empty()
        && !context.has_reported_damage()
        && opening::has_lost_records(context, &source)?;
    let notes_source = source.clone();
    let indexed = source.load_index()?;
    let progress = context.output.progress();
    let browse_context = BrowseContext {
        repository: &indexed,
        monitor: &*progress,
        interrupt,
        threads: parallel::worker_count(0),
    };
    let remake_context = remake::RemakeContext::of(&browse_context, context.clock);
    let client = target.client().clone();
    let mut copier = SnapshotCopier::new(&browse_context, &all_snapshots, target.clone(), &remake_context)?;
    let should_repair = !args.dry_run && has_losses(&copier, &target)?;
    let mut rows = Vec::new();
    let result = copy_each(args, &mut copier, &selected, should_repair, &mut rows);
    let result = if args.dry_run { result } else { result.and(copier.finish()) };
    let copy_log = || {
        let now = context.clock.now();
        let mut report = wal::copy::copy((&indexed, &target), &selected, args.dry_run, now, interrupt)?;
        let stores = (indexed.repository(), &target);
        wal::binlog::copy::copy(stores, &selected, (args.dry_run, now, interrupt), &mut report)
            .map(|()| report)
    };
    let log = result.is_ok().then(copy_log).transpose()?.unwrap_or_default();
    progress.finish();
    if !args.dry_run && result.is_ok() {
        extras::copy_host_notes(context, (&notes_source, &target), &selected);
    }
    let published = if result.is_ok() {
        extras::copy_published(args, context, (&notes_source, &target), &selected)?
    } else {
        Vec::new()
    };
    log.failures
        .iter()
        .for_each(|error| context.report_damage(&format!("not copied: {}", escape::text(&chain(error)))));
    save_new_damage(context, &indexed);
    let state = if args.dry_run { None } else { catch_up::finish_with_disks(&target, interrupt) };
    replicas::warn(context, &client, state.as_ref());
    if !args.dry_run && result.is_ok() {
        let choice = context.other_repository(&args.to, &args.other)?;
        if !rotation::record_write(context, (&choice, &target), state.as_ref(), None) {
            context.report_skipped(&SkipWarning {
                text: "the destination disk and the kit may not be enough to restore this copy".into(),
                kind: ErrorKind::Partial,
            });
        }
        locks::renew(context, &target, choice.lock_windows)?;
    }
    // Report even after a failure, because some copies may have completed.
    let document = CopyOutput {
        schema: "lifeboat.copy/1",
        to: client.location(),
        dry_run: args.dry_run,
        shares_chunks: copier.shares_chunks(),
        snapshots: &rows,
        log_files: log.pushed.file_count,
        published,
    };
    if !context.output.json {
        print_result(context, &document)?;
    } else if result.is_ok() {
        context.output.document(&document)?;
    }
    result?;
    if !args.dry_run {
        extras::verify_listed(&target, &rows)?;
    }
    if should_repair {
        let to = escape::shell(&document.to);
        if has_losses(&copier, &target)? {
            return Err(Failure::new(
                ErrorKind::Damage,
                format!("{to} has lost data that copying these snapshots cannot replace"),
            )
            .hint(format!(
                "`lifeboat check --repo {to}` lists the lost data; `prune` there drops what is not needed"
            )));
        }
        context.output.warning(&format!("{to} had lost data, which was sent again"));
    }
    let is_damaged = |row: &CopyRow| match &row.fate {
        CopyResult::Copied { lost, .. } | CopyResult::Incomplete { lost, .. } => lost.count > 0,
        fate => matches!(fate, CopyResult::Unreadable { .. }),
    };
    Ok(if has_lost_snapshots || rows.iter().any(is_damaged) {
        CommandOutcome::Reported(ErrorKind::Damage)
    } else if !args.snapshots.is_empty()
        && rows.iter().any(|row| matches!(row.fate, CopyResult::Forgotten { .. } | CopyResult::Pruned))
    {
        CommandOutcome::Reported(ErrorKind::Partial)
    } else {
        replicas::outcome(state.as_ref())
    })
}

fn has_losses(copier: &SnapshotCopier<'_>, target: &Repository) -> Result<bool, Failure> {
    Ok(!lost_packs(target)?.is_empty() || !copier.has_roots(&target.clone().load_index()?))
}

fn open_target(args: &Args, context: &Context, source: &Repository) -> Result<Repository, Failure> {
    let choice = context.other_repository(&args.to, &args.other)?;
    let target = opening::open_choice(context, &choice, Role::Restorer).map_err(|failure| {
        match failure
        .kind()
    {
        ErrorKind::NoRepository => {
            let (to, from) = (escape::shell(&args.to), source.client().location());
            failure.hint(format!("create it with: lifeboat init --repo {to} --like {}", escape::shell(&from)))
        }
        ErrorKind::Key => failure.hint(
            "specify the destination's key with --other-identity, --other-passphrase-file or --other-passphrase-command",
        ),
        _ => failure,
    }
    })?;
    target.keyring().require_role(Role::Maintainer, "listing existing copies")?;
    if target.client().location() == source.client().location() {
        return Err(Failure::usage("--to refers to the source repository"));
    }
    Ok(target)
}

fn copy_each(
    args: &Args,
    copier: &mut SnapshotCopier<'_>,
    snapshots: &[Snapshot],
    should_repair: bool,
    rows: &mut Vec<CopyRow>,
) -> Result<(), RemakeError> {
    for snapshot in snapshots {
        let mut fate = copier.plan(snapshot);
        if should_repair && matches!(fate, CopyResult::Present { .. } | CopyResult::Earlier { .. }) {
            copier.heal(snapshot)?;
        }
        if matches!(fate, CopyResult::Planned) {
            if args.only_newer && args.snapshots.is_empty() && copier.has_later_snapshot(snapshot) {
                continue;
            }
            if !args.dry_run {
                fate = copier.copy(snapshot)?;
            }
        }
        if !args.dry_run {
            copier.protect(snapshot)?;
        }
        let (host, time, name) = (snapshot.host.clone(), snapshot.time, describe(snapshot));
        rows.push(CopyRow { snapshot: snapshot.id, host, time, fate, name });
    }
    Ok(())
}

fn print_result(context: &Context, document: &CopyOutput<'_>) -> CommandResult {
    let mut text = String::new();
    let (mut copied, mut present, mut rewritten) = (0, 0, 0);
    for CopyRow { fate, name, .. } in document.snapshots {
        let line = match fate {
            CopyResult::Copied { copy, stored_bytes, .. } => {
                copied += 1;
                format!("copied {name}: {} there, {} stored", copy.short(), format::size(*stored_bytes))
            }
            CopyResult::Planned => {
                copied += 1;
                format!("would copy {name}")
            }
            CopyResult::Present { copy } => {
                present += 1;
                if context.output.verbose == 0 {
                    continue;
                }
                format!("{name} was copied before: {}", copy.short())
            }
            CopyResult::Earlier { copy } => {
                (present, rewritten) = (present + 1, rewritten + 1);
                if context.output.verbose == 0 {
                    continue;
                }
                format!("{name} was rewritten since it was copied: {}", copy.short())
            }
            CopyResult::Incomplete { copy, .. } => {
                present += 1;
                format!("{name} was copied before, incomplete: {}", copy.short())
            }
            CopyResult::Forgotten { copy } => format!(
                "{name} was forgotten there; `lifeboat undelete {} --repo {}` recovers it",
                copy.short(),
                escape::shell(&document.to)
            ),
            CopyResult::Pruned => {
                format!("not copied, because it was forgotten and pruned in the source meanwhile: {name}")
            }
            CopyResult::Unreadable { why } => format!("not copied, damaged: {name}: {why}"),
        };
        text.push_str(&format!("{}\n", escape::text(&line)));
        if let CopyResult::Copied { lost, .. } | CopyResult::Incomplete { lost, .. } = fate
            && lost.count > 0
        {
            let missing = format::pluralize(lost.count, "entry is", "entries are");
            text.push_str(&format!("  {missing} incomplete in the copy, because of damage in the source\n"));
            for loss in lost.named.iter().take(LOST_PATHS_SHOWN) {
                text.push_str(&format!("    {}\n", escape::text(&format!("{}: {}", loss.path, loss.why))));
            }
        }
    }
    if rewritten > 0 {
        let count = format::pluralize(rewritten, "snapshot was", "snapshots were");
        text.push_str(&format!("{count} rewritten after being copied; `rewrite` does not change copies\n"));
    }
    let verb = if document.dry_run { "to copy" } else { "copied" };
    if document.log_files > 0 {
        text.push_str(&format!(
            "{} of database logs {verb}\n",
            format::pluralize(document.log_files, "file", "files")
        ));
    }
    if !document.published.is_empty() {
        text.push_str(&format!("{verb}: {}\n", escape::text(&document.published.join(", "))));
    }
    text.push_str(&format!(
        "{} {verb}, {present} already there\n",
        format::pluralize(copied, "snapshot", "snapshots")
    ));
    if context.output.quiet { Ok(CommandOutcome::Done) } else { context.output.text(&text) }
}
