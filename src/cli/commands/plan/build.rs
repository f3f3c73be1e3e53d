//! `lifeboat plan build`: builds a plan from a plan file.

use std::path::Path;

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::plan_file::read;
use context::{opening, safeguards, selection};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::repo::open::prefetch::OpenPurpose;
use engine::text::{escape, format};
use recovery::plan::apply::housekeeping::PLANS_KEPT;
use recovery::plan::apply::interrupted::interrupted_runs;
use recovery::plan::apply::record::past_timings;
use recovery::plan::artefact::{BuiltPlan, PlanStep};
use recovery::plan::build::{BuildContext, build, hash};
use recovery::plan::effects::sections;
use recovery::plan::explain::{describe_warm_up, format_estimate, verdict_lines};
use recovery::plan::file::model::PlanFile;
use recovery::plan::saved;
use recovery::plan::summary::document;

use crate::cli::commands::plan::PlanBuildArgs;

pub(crate) fn run(args: &PlanBuildArgs, context: &Context) -> CommandResult {
    args.trust.apply(context);
    let (source, file) = read(&args.file, context)?;
    if let Some(path) = &args.output {
        args.guard.check(path, |path| BuiltPlan::read(path).is_ok(), context)?;
    }
    let plan = build_and_save(&source, &file, context)?;
    if let Some(path) = &args.output {
        plan.write(path)?;
    }
    if context.output.json {
        context.output.document(&document(&plan)?)?;
    } else {
        let section = |(heading, lines): (&str, Vec<String>)| {
            lines
                .iter()
                .fold(format!("\n{heading}:\n"), |text, line| format!("{text}  {}\n", escape::text(line)))
        };
        let effects: String = sections(&plan).into_iter().map(section).collect();
        context.output.text(&(summary(&plan) + &effects))?;
    }
    Ok(match () {
        () if !plan.forecast.has_enough_space() => CommandOutcome::Reported(ErrorKind::Failed),
        () if plan.forecast.missing > 0 => CommandOutcome::Reported(ErrorKind::Partial),
        () if plan.forecast.misses_objective() => CommandOutcome::Reported(ErrorKind::Objective),
        () => CommandOutcome::Done,
    })
}

/// Builds the plan file at `path`, or reuses the plan of an interrupted run of that file.
pub(crate) fn build_or_resume(path: &Path, restart: bool, context: &Context) -> Result<BuiltPlan, Failure> {
    let (source, file) = read(path, context)?;
    let state_dir = context.state_dir()?;
    let hash = hash(&source);
    for run in interrupted_runs(&state_dir).iter().rev().filter(|_| !restart) {
        let plan = saved::find(&state_dir, Path::new(&run.plan))?;
        if plan.content.file == hash {
            let began = format::timestamp(run.began);
            context.output.note(&format!("continuing the run of {began}; --restart starts over"));
            return Ok(plan);
        }
    }
    let plan = build_and_save(&source, &file, context)?;
    if !context.output.json {
        context.output.note(summary(&plan).trim_end());
    }
    if plan.forecast.has_enough_space() {
        Ok(plan)
    } else {
        Err(Failure::new(ErrorKind::Failed, "there is not enough space for what the plan restores"))
    }
}

fn build_and_save(source: &str, file: &PlanFile, context: &Context) -> Result<BuiltPlan, Failure> {
    let interrupt = context.interrupt()?;
    let repository = opening::with_role(context, None, Role::Restorer, "planning a restore")?;
    let indexed = repository.load_for_reading(OpenPurpose::Other)?;
    let state_dir = context.state_dir()?;
    let run_history = past_timings(&state_dir)?;
    let progress = context.output.progress();
    let build_context = BuildContext {
        file,
        source,
        indexed: &indexed,
        own_hosts: &selection::own_hosts(context)?,
        safeguards: &safeguards::safeguards(&context.repository(None)?, context)?,
        state_dir: &state_dir,
        history: &run_history,
        now: context.clock.now(),
        monitor: &*progress,
        interrupt,
    };
    let plan = build(&build_context)?;
    progress.finish();
    let removed = saved::put(&state_dir, &plan)?;
    for warning in &plan.forecast.warnings {
        context.output.note(&format!("warning: {}", escape::text(warning)));
    }
    for id in removed {
        context.output.note(&format!(
            "removed the older plan {id} with this name, which was never applied: the newest {PLANS_KEPT} are \
             kept; `lifeboat plan build --output FILE` keeps a plan permanently"
        ));
    }
    Ok(plan)
}

fn summary(plan: &BuiltPlan) -> String {
    let content = &plan.content;
    let amounts = content.steps.iter().map(PlanStep::amount);
    let (mut bytes, mut fetch, mut requests, mut entries) = (0, 0, 0, 0);
    for amount in amounts {
        bytes += amount.bytes;
        fetch += amount.fetch_bytes;
        requests += amount.requests;
        entries += amount.entries;
    }
    let mut text = format!("plan      {} {}\n", plan.short_id(), escape::text(&content.name));
    for pinned in &content.snapshots {
        let when = format::timestamp(pinned.time);
        text.push_str(&format!(
            "snapshot  {} of {}, {when}\n",
            pinned.id.short(),
            escape::text(&pinned.host)
        ));
    }
    text.push_str(&format!(
        "steps     {} in {}\ndata      {} in {}; {} to fetch in {}\nexpected  {}\n",
        format::count(content.steps.len() as u64),
        format::pluralize(content.components.len() as u64, "component", "components"),
        format::size(bytes),
        format::pluralize(entries, "entry", "entries"),
        format::size(fetch),
        format::pluralize(requests, "request", "requests"),
        format_estimate(&plan.forecast.total),
    ));
    if !plan.forecast.warm_up.is_empty() {
        text.push_str(&format!("cold      {}\n", describe_warm_up(&plan.forecast)));
    }
    for line in verdict_lines(&plan.forecast) {
        text.push_str(&format!("{}\n", escape::text(&line)));
    }
    text
}
