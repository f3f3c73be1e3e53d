//! `lifeboat plan runs`, and `plan show` and `plan verify` for a run rather than a plan.

use std::path::Path;

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::opening;
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::repo::objects::evidence::{EVIDENCE_PREFIX, summarise_ignored};
use engine::repo::open::Repository;
use engine::text::table::TextTable;
use engine::text::{escape, format};
use recovery::plan::apply::evidence;
use recovery::plan::apply::interrupted::{InterruptedRun, interrupted_runs};
use recovery::plan::apply::record::directory;
use recovery::plan::apply::record::{self, RunRecord, read_one};
use recovery::plan::error::PlanError;
use serde::Serialize;

use crate::cli::commands::plan::PlanRunsArgs;
use crate::cli::commands::plan::apply::summary;

/// Position of the `T` in a run's id: `20260412T031500Z-5be1c9d0`.
const DATE_LEN: usize = 8;

/// Returns `name` if it looks like a run id. Plan ids never contain a `T`.
pub(crate) fn id_of(name: &Path) -> Option<&str> {
    let text = name.to_str()?;
    let (date, rest) = text.split_at_checked(DATE_LEN)?;
    let is_plain = rest.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    let is_run = date.bytes().all(|byte| byte.is_ascii_digit()) && rest.starts_with('T') && is_plain;
    (is_run && !name.is_file()).then_some(text)
}

pub(crate) fn list(args: &PlanRunsArgs, context: &Context) -> CommandResult {
    let records = if args.repository {
        signed_records(&repository(context)?, context)?
    } else {
        let paths = record::run_record_paths(&context.state_dir()?)?;
        paths.iter().filter_map(|path| read_one(path)).collect()
    };
    let unfinished = if args.repository { Vec::new() } else { interrupted_runs(&context.state_dir()?) };
    if context.output.json {
        let runs: Vec<_> = records.iter().map(row).collect();
        return context.output.document(&object! { schema: "lifeboat.plan-runs/1", runs, unfinished });
    }
    if records.is_empty() && unfinished.is_empty() {
        context.output.note("no plan has been applied yet");
        return Ok(CommandOutcome::Done);
    }
    let mut table = TextTable::from_header("RUN  PLAN…  OUTCOME  #TOOK  #EXPECTED  SIGNED");
    for record in &records {
        let signed = if record.evidence.is_some() { "yes" } else { "no" };
        table.add_row([
            record.run.clone(),
            record.name.clone(),
            record.outcome.as_str().to_owned(),
            format::seconds(record.machine_seconds + record.waited_seconds),
            format::seconds(record.predicted.expected_seconds),
            signed.to_owned(),
        ]);
    }
    let is_recorded = |run: &&InterruptedRun| records.iter().any(|record| record.run == run.run);
    for run in unfinished.iter().filter(|run| !is_recorded(run)) {
        let (run, name) = (run.run.clone(), run.name.clone());
        table.add_row([run, name, "cut off".into(), String::new(), String::new(), "no".into()]);
    }
    context.output.table(&table)?;
    if !unfinished.is_empty() {
        let line = |run: &InterruptedRun| {
            let (name, done, total) = (escape::text(&run.name), run.steps_done, run.steps);
            format!("  {}   # {name}: {done} of {total} steps are done\n", run.resume_command())
        };
        let lines: String = unfinished.iter().map(line).collect();
        context.output.text(&format!("\nNot finished; to continue:\n{lines}"))?;
    }
    Ok(CommandOutcome::Done)
}

fn row(record: &RunRecord) -> impl Serialize {
    object! {
        run: &record.run,
        plan: &record.plan,
        name: &record.name,
        started: record.started,
        finished: record.finished,
        outcome: record.outcome.as_str(),
        machine_seconds: record.machine_seconds,
        waited_seconds: record.waited_seconds,
        predicted: &record.predicted,
        evidence: record.evidence.as_deref(),
    }
}

/// The signed records in the repository; an invalid one does not hide the others.
fn signed_records(repository: &Repository, context: &Context) -> Result<Vec<RunRecord>, Failure> {
    let to_failure = |error| Failure::from(PlanError::Evidence(error));
    let (mut records, mut ignored) = (Vec::new(), Vec::new());
    for run in evidence::runs(repository).map_err(to_failure)? {
        let last = evidence::latest_evidence(repository, &run).map_err(to_failure)?;
        records.extend(last.evidence.map(|found| found.record.body.record));
        ignored.extend(last.ignored);
    }
    for what in summarise_ignored(ignored, EVIDENCE_PREFIX) {
        context.output.warn(&format!("warning: {}", escape::text(&what)));
    }
    Ok(records)
}

fn repository(context: &Context) -> Result<Repository, Failure> {
    opening::repository(context, None, Role::Maintainer)
}

/// Runs `plan show` for a run: from this machine if it has the record, else from the signed copy.
pub(crate) fn show(name: &str, context: &Context) -> CommandResult {
    let state_dir = context.state_dir()?;
    let run = resolve_run_id(name, context, &state_dir)?;
    let record = match read_one(&record::path_of(&state_dir, &run)) {
        Some(record) => record,
        None => {
            let found = evidence::latest_evidence(&repository(context)?, &run);
            let found = found.map_err(|error| Failure::from(PlanError::Evidence(error)))?;
            let no_run_error = || Failure::usage(format!("there is no run {}", escape::text(&run)));
            found.evidence.ok_or_else(no_run_error)?.record.body.record
        }
    };
    if context.output.json {
        return context.output.document(&record);
    }
    let mut table = TextTable::from_header("STEP…  STATE  #TOOK  #EXPECTED");
    for step in &record.steps {
        let expected =
            step.predicted.as_ref().map(|bar| format::seconds(bar.expected_seconds)).unwrap_or_default();
        table.add_row([step.id.clone(), step.state.to_string(), format::seconds(step.seconds), expected]);
    }
    context.output.text(&summary(&record))?;
    context.output.table(&table)
}

pub(crate) fn verify(name: &str, context: &Context) -> CommandResult {
    let state_dir = context.state_dir()?;
    let run = resolve_run_id(name, context, &state_dir)?;
    let repository = repository(context)?;
    let finding = evidence::verify(&state_dir, &repository, &run)?;
    let holds = finding.faults.is_empty();
    if context.output.json {
        let schema = "lifeboat.plan-run-verify/1";
        context.output.document(&object! { schema, holds, #[serde(flatten)] finding: &finding })?;
    } else {
        let mut text = format!("run       {}, {} of its journal\n", escape::text(&run), {
            format::pluralize(finding.lines, "line", "lines")
        });
        if let (Some(key), Some(signer), Some(host)) = (&finding.evidence, &finding.signer, &finding.host) {
            let when = finding.time.map(format::timestamp).unwrap_or_default();
            text.push_str(&format!(
                "evidence  {}\nsigned    {when} on {} with the key slot {}\n",
                escape::text(key),
                escape::text(host),
                escape::text(signer)
            ));
        }
        for fault in &finding.faults {
            text.push_str(&format!("FAULT     {}\n", escape::text(fault)));
        }
        for remark in &finding.remarks {
            text.push_str(&format!("remark    {}\n", escape::text(remark)));
        }
        if holds {
            text.push_str("holds     record, journal and signed copy agree\n");
        }
        context.output.text(&text)?;
    }
    Ok(if holds { CommandOutcome::Done } else { CommandOutcome::Reported(ErrorKind::Damage) })
}

/// Expands the prefix `name` to a unique run id, searching this machine and then the repository.
fn resolve_run_id(name: &str, context: &Context, state_dir: &Path) -> Result<String, Failure> {
    let local_paths = record::run_record_paths(state_dir)?;
    let run_id_of = |path: &Path| path.file_stem()?.to_str()?.strip_prefix("run-").map(str::to_owned);
    let mut run_ids: Vec<String> = local_paths.iter().filter_map(|path| run_id_of(path)).collect();
    run_ids.retain(|run| run.starts_with(name));
    if run_ids.is_empty() {
        let to_failure = |error| Failure::from(PlanError::Evidence(error));
        run_ids = evidence::runs(&repository(context)?).map_err(to_failure)?;
        run_ids.retain(|run| run.starts_with(name));
    }
    let hint = "`lifeboat plan runs` lists the runs of this machine, and --repository lists all signed runs";
    match run_ids.as_slice() {
        [run] => Ok(run.clone()),
        [] => Err(Failure::usage(format!(
            "there is no run {} in {} or in the repository",
            escape::text(name),
            escape::path(directory(state_dir))
        ))
        .hint(hint)),
        several => {
            let count = several.len();
            Err(Failure::usage(format!("{count} runs have ids beginning with {}", escape::text(name)))
                .hint(hint))
        }
    }
}
