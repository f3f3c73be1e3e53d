//! `lifeboat recover`: restores a repository from the object versions in its bucket, and verifies the result.

mod show;
mod suspicious;

use context::epochs::lock_epochs;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::fresh_opener::FreshOpener;
use context::{Context, RepositoryChoice};
use context::{browsing, locks, opening};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::base::time::Timestamp;
use engine::maintain::lock::{self, LockStore, extend};
use engine::maintain::recover::apply::RecoverStats;
use engine::maintain::recover::history::VersionHistory;
use engine::maintain::recover::plan::RecoverPlan;
use engine::maintain::recover::survey::SurveyError;
use engine::maintain::recover::survey::{UnopenedReason, VersionSurvey, ViewOpener as _};
use engine::maintain::recover::verify::RecoverVerification;
use engine::maintain::recover::{RecoverError, RecoverOptions};
use engine::repo::open::stores::{ExpectedContents, connect};
use engine::store::as_of::version_at;
use engine::store::client::Client;
use engine::store::vault::is_locked_kind;
use engine::text::{escape, format};

use crate::cli::commands::recover::show::{RecoverOutcome, RecoverReport};

/// A hint for users who mistake this command for a restore.
const RESTORE_HINT: &str = "\
to restore your data, use `lifeboat rescue` for whole machines, or `lifeboat restore` for files; `recover` \
only undoes damage to the repository itself, in an S3 bucket with versioning";

/// Undo an attack on a repository whose bucket keeps versions
///
/// This command repairs the repository itself. To restore your data, use `lifeboat rescue` or `lifeboat restore`.
///
/// In a versioned bucket, stolen credentials can hide objects, but cannot destroy locked ones. This command
/// finds the valid version of every object by its signature, and shows what differs. With --apply, it restores
/// deleted and overwritten objects, hides objects that the attacker planted, and reinstates forgotten and pruned
/// snapshots. Then it opens and checks the result as a new machine would. Backups made since the attack are kept.
///
/// An attacker's `forget` looks like your own, so every snapshot whose data is still in the bucket is reinstated.
/// With --as-of, snapshots that were forgotten before that time stay forgotten.
///
/// Requires a maintainer's or restorer's key, and works best with the bucket owner's credentials. The exit status
/// is 0 if the result is complete, 1 if an object could not be written, 4 if something is permanently lost, 6 if a
/// replica is still behind, and 12 if the remaining steps require a key.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(after_help = examples! {
    "lifeboat recover": "What was deleted, overwritten, planted or forgotten? Changes nothing.",
    "lifeboat recover --apply": "Recover everything in place. Nothing else may write to the repository meanwhile.",
    "lifeboat recover --as-of 2026-11-24T06:00 --apply":
        "The same, but snapshots forgotten before 06:00 stay forgotten.",
    "lifeboat recover --to /mnt/rescue/repo": "Write the result to another location; the bucket does not change.",
    "lifeboat restore latest --target / --as-of 2026-11-24T06:00":
        "Restore from the old state right away, without changing the repository.",
})]
pub struct Args {
    /// Recover everything in place
    #[arg(long, conflicts_with = "to")]
    pub apply: bool,

    /// With --as-of, also restore the key slots that were removed since
    #[arg(long)]
    pub keys: bool,

    /// Copy the recovered repository to this directory or address; with --as-of, nothing newer is copied
    #[arg(long, value_name = "URL")]
    pub to: Option<String>,

    /// Do nothing, and exit with status 0, if no store keeps versions
    #[arg(long)]
    pub if_versioned: bool,

    /// Only this replica
    #[arg(long, value_name = "NAME")]
    pub replica: Option<String>,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let choice = context.repository(None).inspect_err(|_| context.output.note(RESTORE_HINT))?;
    run_on(args, choice, context)
}

pub(crate) fn run_on(args: &Args, choice: RepositoryChoice, context: &Context) -> CommandResult {
    let (choice, as_of) = (RepositoryChoice { as_of: None, ..choice }, context.global.as_of);
    if args.keys && as_of.is_none() {
        return Err(Failure::usage(
            "--keys requires --as-of TIME; otherwise every key that was ever removed would be restored",
        ));
    }
    let Some((history, store_indices)) = read_history(args, context, &choice)? else {
        const TEXT: &str = "no store of this repository keeps versions, so nothing can be recovered";
        let document = object! { schema: "lifeboat.recover/1", stores: [(); 0] };
        if args.if_versioned {
            return context.output.report(&document, || format!("{TEXT}\n"));
        }
        return Err(Failure::usage(TEXT).hint(RESTORE_HINT));
    };
    let opener = FreshOpener::new(context, &choice)?;
    let request = RecoverOptions {
        as_of,
        restores_keys: args.keys,
        pinned_fingerprint: opener.pin_for(&history.stores[0].client),
    };
    let progress = context.output.progress();
    let lock_context = lock::LockContext { monitor: &*progress, interrupt: context.interrupt()? };
    let (survey, unopened_reason) =
        VersionSurvey::run(history, &request, &opener, &lock_context).map_err(survey_failure)?;
    let plan =
        RecoverPlan::build(survey, &request, context.clock.now(), &lock_context).map_err(recover_failure)?;
    let mut report = RecoverReport {
        plan: &plan,
        as_of,
        store_indices: &store_indices,
        applied: Vec::new(),
        copied: None,
        outcome: RecoverOutcome::Planned,
    };
    if let Some(UnopenedReason::Removed { slot, valid_at: before }) = &unopened_reason {
        let time = format::rfc3339(*before);
        let command = show::command_line(&["--as-of", &time, "--keys", "--apply"]);
        let hint = format!("if an attacker did that: {command}");
        return Err(Failure::new(ErrorKind::Key, format!("this key's slot {slot} was removed after {time}"))
            .hint(hint));
    }
    let result = match &args.to {
        Some(to) => {
            let target = target(context, &choice, &plan.history.stores, to)?;
            report.copied = Some((plan.copy(&target, &lock_context).map_err(recover_failure)?, to));
            Some(target)
        }
        None if args.apply => {
            for index in &store_indices {
                let stats = plan.apply(*index, &lock_context).map_err(recover_failure)?;
                renew_locks(context, &plan.history.stores[*index], &stats, &lock_context);
                report.applied.push(stats);
            }
            Some(opening::store(context, &choice, ExpectedContents::Repository)?)
        }
        None => None,
    };
    report.outcome = match (result, unopened_reason) {
        (Some(_), _) if report.has_failures() => RecoverOutcome::Failed,
        (Some(client), None) => {
            if args.to.is_none() && !plan.revival.is_empty() {
                opening::refuse_single_replica(context, None, "recovering snapshots")?;
            }
            finish(context, (&plan, report.time()), &opener, client, &lock_context)
                .unwrap_or_else(RecoverOutcome::Stopped)
        }
        (result, Some(why)) => {
            warn_of_key(context, why);
            result.map_or(RecoverOutcome::Planned, |_| RecoverOutcome::Unverified)
        }
        (None, None) => RecoverOutcome::Planned,
    };
    progress.finish();
    report.print(context)?;
    if plan.is_empty() && matches!(report.outcome, RecoverOutcome::Planned) {
        context.output.note(RESTORE_HINT);
    }
    let failure = report.failure();
    match report.outcome {
        RecoverOutcome::Stopped(failure) => Err(failure),
        _ => Ok(failure.map_or(CommandOutcome::Done, CommandOutcome::Reported)),
    }
}

/// Lists the versions in all stores. Also returns the indices of the stores to repair; `None` if there are none.
fn read_history(
    args: &Args,
    context: &Context,
    choice: &RepositoryChoice,
) -> Result<Option<(VersionHistory, Vec<usize>)>, Failure> {
    let mut stores = locks::open_stores(context, choice)?;
    let is_named = |store: &LockStore| args.replica.is_none() || store.name == args.replica;
    if let Some(name) = args.replica.as_ref().filter(|_| !stores.iter().any(is_named)) {
        return Err(Failure::usage(format!("there is no replica `{name}` that can be opened"))
            .hint("`lifeboat replica list` lists the replicas"));
    }
    // With `--to`, read only the named replica. A recovery in place considers all replicas.
    stores.retain(|place| args.to.is_none() || is_named(place));
    let is_selected =
        |index: &usize| is_named(&stores[*index]) && stores[*index].client.store().vault().is_some();
    let store_indices: Vec<usize> = (0..stores.len()).filter(is_selected).collect();
    if store_indices.is_empty() {
        return Ok(None);
    }
    let history = VersionHistory::read(stores, context.global.as_of.filter(|_| args.to.is_some()))?;
    let mut has_versions = history.stacks().any(|stack| stack.versions.len() > 1);
    for store in store_indices.iter().map(|at| &history.stores[*at]) {
        if store.client.block_on(store.vault()?.protection())?.versioning == Some(false) {
            let location = store.client.location();
            context.output.warning(&format!(
                "{location} no longer keeps versions: anything deleted since versioning stopped is lost"
            ));
        } else {
            has_versions = true;
        }
    }
    if !has_versions && context.global.as_of.is_none() {
        return Ok(None);
    }
    ensure_repository_existed(&history, context.global.as_of)?;
    Ok(Some((history, store_indices)))
}

/// Fails if there never was a repository, or none yet at `as_of`.
fn ensure_repository_existed(history: &VersionHistory, as_of: Option<Timestamp>) -> Result<(), Failure> {
    let location = history.stores[0].client.location();
    let (text, hint) = match as_of {
        Some(time)
            if !history
                .stacks()
                .any(|stack| stack.created_at() <= time || version_at(&stack.versions, time).is_some()) =>
        {
            (
                format!("{location} was empty at {}", format::rfc3339(time)),
                "specify a later time, or omit --as-of; times without a zone use this machine's time zone",
            )
        }
        _ if history.stacks().all(|stack| stack.valid_index.is_none()) => {
            (format!("{location} contains no versions of any repository object"), "check the address")
        }
        _ => return Ok(()),
    };
    Err(Failure::new(ErrorKind::NoRepository, text).hint(hint))
}

fn target(
    context: &Context,
    choice: &RepositoryChoice,
    stores: &[LockStore],
    to: &str,
) -> Result<Client, Failure> {
    let target =
        connect(&choice.stores().only(to), ExpectedContents::Nothing, None, context.interrupt_flag())?;
    if stores.iter().any(|place| place.client.location() == target.location()) {
        return Err(
            Failure::usage("--to refers to the repository itself").hint("use --apply to recover it in place")
        );
    }
    Ok(target)
}

/// Locks the recovered objects: their locks were not renewed while they were hidden, and the attacker may still have
/// the credentials.
fn renew_locks(
    context: &Context,
    store: &LockStore,
    stats: &RecoverStats,
    lock_context: &lock::LockContext<'_>,
) {
    let Some(policy) = store.policy() else { return };
    let keys: Vec<_> = stats.keys.iter().filter(|key| is_locked_kind(key)).cloned().collect();
    let mut ledger = lock::cache::LockCache::default();
    let plan = extend::plan(store, &policy, &keys, &mut ledger, context.clock.now(), lock_context);
    match plan.and_then(|plan| extend::execute(store, &plan, &mut ledger, lock_context)) {
        Ok(done) => locks::report_failures(context, &store.display_name(), &done.failures),
        Err(error) => context.output.warning(Failure::from(&error).message()),
    }
}

/// Signs the records that revive snapshots in the repository at `client`, and verifies the result. `clean` is a time
/// before the attack.
fn finish(
    context: &Context,
    (plan, clean): (&RecoverPlan, Timestamp),
    opener: &FreshOpener<'_>,
    client: Client,
    lock_context: &lock::LockContext<'_>,
) -> Result<RecoverOutcome, Failure> {
    let mut repository = opener.open(client.clone())?;
    repository.keyring().require_role(Role::Maintainer, "recovering snapshots")?;
    if !plan.revival.is_empty() {
        let _lock = lock_epochs(&repository)?;
        plan.revival.sign(&repository, context.clock.now()).map_err(recover_failure)?;
        repository = opener.open(client.clone())?;
    }
    for slot in plan.renew_slots(&repository)? {
        context
            .output
            .warning(&format!("key slot {slot} has missed a rotation; replace it with `lifeboat key add`"));
    }
    if !plan.is_empty() || context.global.as_of.is_some() {
        suspicious::warn(context, plan, &repository, clean)?;
    }
    let indexed = repository.load_index()?;
    let verification = RecoverVerification::run(plan, &indexed, context.clock.now(), lock_context)
        .map_err(recover_failure)?;
    if verification.report.known != *indexed.damage() {
        browsing::save_damage(context, &indexed, &verification.report.known);
    }
    let is_under_replicated = verification.report.findings.iter().any(|one| one.code.ends_with("-thin"));
    Ok(RecoverOutcome::Verified {
        is_behind: is_under_replicated || !client.unreachable_replicas().is_empty(),
        verification: Box::new(verification),
    })
}

fn warn_of_key(context: &Context, reason: UnopenedReason<Failure>) {
    let reason = match reason {
        UnopenedReason::NoKey(failure) => escape::lines(failure.message()).into_owned(),
        UnopenedReason::InsufficientKey | UnopenedReason::Removed { .. } => {
            "this key cannot read the newest snapshots".to_owned()
        }
    };
    context.output.warning(&format!(
        "{reason}; without a key, planted objects and forgotten snapshots cannot be detected"
    ));
}

pub(super) fn survey_failure(error: SurveyError<Failure>) -> Failure {
    match error {
        SurveyError::Recover(error) => recover_failure(*error),
        SurveyError::Open(failure) => failure,
    }
}

pub(super) fn recover_failure(error: RecoverError) -> Failure {
    let failure = Failure::from_error(error.kind(), &error);
    if matches!(error, RecoverError::Displaced { .. }) {
        return failure.hint("restore from a copy; if the new repository is yours, see `lifeboat key trust`");
    }
    let RecoverError::MultipleRepositories { found, .. } = &error else { return failure };
    let line = |(fingerprint, time): &(String, Timestamp)| {
        format!("\n    {}   # {fingerprint}", show::command_line(&["--as-of", &format::rfc3339(*time)]))
    };
    failure.hint(format!(
        "choose a repository by its fingerprint (oldest first):{}",
        found.iter().map(line).collect::<String>()
    ))
}
