//! `lifeboat plan apply`: applies a plan.

use std::path::Path;

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::operator::ConsoleOperator;
use context::{opening, safeguards, selection};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::repo::open::prefetch::OpenPurpose;
use engine::text::{escape, format};
use machine::action::task::FailureCause;
use operations::notify::{self, Activity};
use recovery::plan::apply::context::{ApplyContext, ApplyOptions};
use recovery::plan::apply::predecessors::{self, RepeatedLoads};
use recovery::plan::apply::record::{PlanOutcome, RunRecord};
use recovery::plan::apply::{apply, select};
use recovery::plan::artefact::BuiltPlan;
use recovery::plan::explain::{format_estimate, format_verdict};
use recovery::plan::forecast::VerdictState;
use recovery::plan::summary::document;
use recovery::plan::{explain, saved};

use crate::cli::commands::plan::PlanApplyArgs;
use crate::cli::commands::plan::build::build_or_resume;

/// Runs the command, and sends notifications as for a restore with the plan's name.
pub(crate) fn run(args: &PlanApplyArgs, context: &Context) -> CommandResult {
    args.trust.apply(context);
    let state_dir = context.state_dir()?;
    let plan = match &args.plan {
        None => saved::newest(&state_dir)?,
        Some(path) if is_plan_file(path) => build_or_resume(path, args.restart, context)?,
        Some(path) => saved::find(&state_dir, path)?,
    };
    let options = options(args);
    if args.dry_run {
        return dry_run(&plan, &options, context);
    }
    if let Some(loads) = predecessors::repeated_loads(&state_dir, &plan, &options)? {
        return Err(repeated_loads_error(&loads));
    }
    let repository_activity = Activity::of_repository("restore", &context.repository(None)?);
    let mut activity = Activity { name: plan.content.name.clone(), ..repository_activity };
    activity.add_detail("plan", plan.short_id());
    notify::run_and_report(context, activity, |activity| {
        let outcome = execute(args, context, &plan, &options, &mut activity.findings)?;
        predecessors::supersede(&state_dir, &plan)?;
        Ok(outcome)
    })
}

fn repeated_loads_error(loads: &RepeatedLoads) -> Failure {
    let text = format!(
        "nothing was changed: the unfinished run of {} ({}) may have done this already, and doing it again would discard \
         what was written since: {}",
        escape::text(&loads.plan_name),
        format::timestamp(loads.started_at),
        escape::text(&loads.titles.join("; "))
    );
    let options: Vec<String> =
        loads.done_steps.iter().map(|id| format!("--assume-done {}", escape::shell(id))).collect();
    let hint = format!("to keep the current data, add {}; to load again, add --restart", options.join(" "));
    Failure::new(ErrorKind::Waiting, text).hint(hint)
}

/// Whether `path` is a hand-written plan file rather than a built plan.
fn is_plan_file(path: &Path) -> bool {
    path.is_file() && path.extension().is_some_and(|end| end == "toml")
}

/// Applies the plan; errors are also written to `findings`, for notifications.
fn execute(
    args: &PlanApplyArgs,
    context: &Context,
    plan: &BuiltPlan,
    options: &ApplyOptions,
    findings: &mut String,
) -> CommandResult {
    let state_dir = context.state_dir()?;
    let interrupt = context.interrupt()?;
    let choice = context.repository(None)?;
    let repository = opening::with_role(context, None, Role::Restorer, "restoring files")?;
    let indexed = repository.load_for_reading(OpenPurpose::Other)?;
    let safeguards = safeguards::safeguards(&choice, context)?;
    let host = selection::event_host(context);
    let operator = ConsoleOperator::new(context.output, args.secret.clone());
    let progress = context.output.progress();
    let run_context = ApplyContext {
        plan,
        options,
        indexed: &indexed,
        state_dir: &state_dir,
        safeguards: &safeguards,
        operator: &operator,
        monitor: &*progress,
        interrupt,
        clock: context.clock,
        host: &host,
    };
    let record =
        args.cold.with_warm_up(&choice, &*progress, interrupt, |warming| apply(&run_context, warming))?;
    progress.finish();
    print_warnings(&record, context);
    if record.outcome != PlanOutcome::Done {
        findings.push_str(&summary(&record));
    }
    if context.output.json {
        context.output.document(&record)?;
    } else {
        context.output.text(&summary(&record))?;
    }
    let missed_objective = record.verdicts.iter().any(|verdict| verdict.state == VerdictState::Missed);
    let has_sandbox_leftovers = record.sandbox.as_ref().is_some_and(|removal| !removal.left.is_empty());
    Ok(match record.outcome.kind() {
        Some(kind) => CommandOutcome::Reported(kind),
        None if has_sandbox_leftovers => CommandOutcome::Reported(ErrorKind::Failed),
        None if missed_objective => CommandOutcome::Reported(ErrorKind::Objective),
        None => CommandOutcome::Done,
    })
}

/// Prints warnings that the outcome alone does not show.
fn print_warnings(record: &RunRecord, context: &Context) {
    if record.done_before {
        let (run, when) = (escape::text(&record.run), format::timestamp(record.finished));
        context.output.warn(&format!("run {run} already applied this plan at {when}; nothing was done now"));
    }
    if record.steps.iter().any(|step| step.cause == Some(FailureCause::Exists)) {
        context.output.warn(
            "to replace existing databases, and LOSE their current data, set `method = \"replace\"` in \
             their component and apply the plan file again; `lifeboat database restore` loads individual databases",
        );
    }
    if record.steps.iter().any(|step| step.cause.is_some_and(FailureCause::is_acceptable)) {
        context.output.warn("to use a database despite these errors, set `accept = true` in its component");
    }
    for warning in &record.warnings {
        context.output.warn(&escape::text(warning));
    }
}

fn options(args: &PlanApplyArgs) -> ApplyOptions {
    ApplyOptions {
        only: args.step.clone(),
        from: args.from.clone(),
        until: args.until.clone(),
        accept_changes: args.accept_changes,
        confirmed: args.confirm.clone(),
        keep_sandbox: args.keep_sandbox,
        restart: args.restart,
        assume_done: args.assume_done.clone(),
        repeat: args.repeat.clone(),
        idempotency_key: args.once.clone(),
    }
}

fn dry_run(plan: &BuiltPlan, options: &ApplyOptions, context: &Context) -> CommandResult {
    let selected_steps = select::select_steps(plan, options)?;
    if context.output.json {
        return context.output.document(&document(plan)?);
    }
    let mut text = String::new();
    if !plan.forecast.warm_up.is_empty() {
        text.push_str(&warm_up_line(plan));
    }
    for step in plan.content.steps.iter().filter(|step| selected_steps.contains(&step.id)) {
        text.push_str(&format!("# {}: {}\n", escape::text(&step.id), escape::text(&step.title)));
        for line in explain::step_lines(step, &plan.content.target.root, context.output.verbose > 0) {
            text.push_str(&format!("    {}\n", escape::lines(&line).replace('\n', "\n    ")));
        }
    }
    for (_, command) in &plan.content.cleanup {
        text.push_str(&format!("# at the end\n    $ {}\n", escape::text(&command.display())));
    }
    context.output.text(&text)?;
    let scripts =
        if context.output.verbose > 0 { "" } else { "; --verbose also shows Lifeboat's own scripts" };
    context.output.note(&format!("nothing was done{scripts}"));
    Ok(CommandOutcome::Done)
}

/// Describes the packs that had to be warmed up when the plan was built.
fn warm_up_line(plan: &BuiltPlan) -> String {
    let bytes = plan.forecast.warm_up.iter().map(|pack| pack.bytes).sum();
    format!(
        "# first, with --warm-up: {}, {}, in cold storage when the plan was built\n",
        format::pluralize(plan.forecast.warm_up.len() as u64, "pack", "packs"),
        format::size(bytes)
    )
}

/// The result of a run, as text.
pub(crate) fn summary(record: &RunRecord) -> String {
    let completed_steps = record.steps.iter().filter(|step| step.is_done());
    let mut text = format!(
        "run       {} of {}: {}\nsteps     {} of {} done\ntook      {}, including {} waiting for people; \
         predicted {}\n",
        escape::text(&record.run),
        escape::text(&record.name),
        record.outcome.as_str(),
        format::count(completed_steps.count() as u64),
        format::count(record.steps.len() as u64),
        format::seconds(record.machine_seconds + record.waited_seconds + record.warm_up_seconds),
        format::seconds(record.waited_seconds),
        format_estimate(&record.predicted),
    );
    if record.warm_up_seconds > 0.0 {
        text.push_str(&format!(
            "warm-up   waited {} for cold storage\n",
            format::seconds(record.warm_up_seconds)
        ));
    }
    for step in record.steps.iter().filter(|step| step.why.is_some()) {
        let why = step.why.as_deref().unwrap_or_default();
        text.push_str(&format!("{:<9} {}: {}\n", step.state, escape::text(&step.id), escape::lines(why)));
    }
    record
        .verdicts
        .iter()
        .for_each(|one| text.push_str(&format!("{}\n", escape::text(&format_verdict(one)))));
    if let Some(removal) = &record.sandbox
        && removal.left.is_empty()
    {
        text.push_str("sandbox   removed\n");
    }
    if let Some(key) = &record.evidence {
        text.push_str(&format!("evidence  {}\n", escape::text(key)));
    }
    text
}
