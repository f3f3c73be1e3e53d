//! Lists, shows and verifies the signed records of past drills, without needing the repository.

use std::path::{Path, PathBuf};

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use engine::base::error_kind::ErrorKind;
use engine::repo::open::pin;
use engine::sys::file::read_bounded;
use engine::text::table::{TextTable, Truncation};
use engine::text::{escape, format};
use operations::finish::{objectives, os_name};
use recovery::drill::due::{DEFAULT_INTERVAL, DrillConditions, due, last};
use recovery::drill::evidence::{self, VerifiedDrill};
use recovery::drill::report::{brief, junit, report};
use recovery::drill::saved::{self, RECORD_MAX_BYTES};
use recovery::record::RecoveryRecord;
use recovery::rescue::record::JobRecovery;
use serde_json::json;

use crate::cli::commands::drill::{DrillReportFormat, DrillShowArgs, DrillVerifyArgs};

/// Why `recovery` must be drilled again, if it is due. `plan` is the current plan's hash, if known.
pub(crate) fn due_reason(
    context: &Context,
    drill: &RecoveryRecord,
    recovery: &JobRecovery,
    plan: Option<&str>,
) -> Option<String> {
    let every = objectives(context, recovery.job.as_deref()).drill_every.unwrap_or(DEFAULT_INTERVAL);
    let (time, tool, system) = (context.clock.now(), env!("CARGO_PKG_VERSION"), os_name());
    due(
        drill,
        recovery,
        &DrillConditions { time, interval: every, tool_version: tool, system: &system, plan_hash: plan },
    )
}

pub(crate) fn list(context: &Context) -> CommandResult {
    let drills = saved::load_all(&context.state_dir()?);
    let mut table = TextTable::from_header("ID  WHAT…");
    table = table
        .text_column("RESULT", Truncation::Never)
        .number_column("RECOVERY")
        .text_column("STATE", Truncation::End);
    let mut rows = Vec::new();
    for (drill, recovery) in drills.iter().flat_map(|drill| drill.jobs.iter().map(move |one| (drill, one))) {
        let is_last = last(&drills, &recovery.name).is_some_and(|(newest, _)| newest.id == drill.id);
        let due = due_reason(context, drill, recovery, None).filter(|_| is_last);
        let state = match &due {
            Some(why) => format!("due: {why}"),
            None if is_last => "drilled".into(),
            None => String::new(),
        };
        let took = format::seconds(recovery.rto_seconds);
        let result = recovery.verdict().as_str();
        table.add_row([drill.id.as_str(), &recovery.name, result, &took, &state]);
        rows.push(json!({
            "id": drill.id, "name": recovery.name, "finished": drill.finished, "result": result,
            "rto_seconds": recovery.rto_seconds, "is_last": is_last, "due": due,
        }));
    }
    if context.output.json {
        context.output.document(&json!({"schema": "lifeboat.drills/1", "drills": rows}))?;
    } else if rows.is_empty() {
        context.output.note("no drills yet; `lifeboat drill` rehearses the recovery of every job");
    } else {
        context.output.table(&table)?;
    }
    Ok(CommandOutcome::Done)
}

fn find(name: &str, context: &Context) -> Result<(VerifiedDrill, PathBuf), Failure> {
    let path = if Path::new(name).is_file() {
        PathBuf::from(name)
    } else {
        let matches_name = |path: &PathBuf| {
            let stem = path.file_stem().unwrap_or_default().to_string_lossy();
            name == "latest" || stem.starts_with(name)
        };
        saved::files(&context.state_dir()?).into_iter().rfind(matches_name).ok_or_else(|| {
            Failure::usage(format!("there is no drill {name} on this machine"))
                .hint("`lifeboat drill list` lists them")
        })?
    };
    let verified = evidence::read(&read_bounded(&path, RECORD_MAX_BYTES)?, &escape::path(&path))?;
    Ok((verified, path))
}

/// Shows or writes a drill; `--json` is the same as the format `json`.
pub(crate) fn show(args: &DrillShowArgs, context: &Context) -> CommandResult {
    let (VerifiedDrill { drill, signer, fingerprint }, path) = find(&args.drill, context)?;
    let slot = signer.label;
    let report =
        report(&drill, &format!("key slot {slot} of the repository {fingerprint}; {}", path.display()));
    match args.format {
        _ if context.output.json => context.output.document(&drill),
        DrillReportFormat::Text => {
            context.output.text(&report.text(context.output.width, context.output.style))
        }
        DrillReportFormat::Json => context.output.document(&drill),
        DrillReportFormat::Html => context.output.text(&report.html()),
        DrillReportFormat::Md => context.output.text(&report.markdown()),
        DrillReportFormat::Junit => context.output.text(&junit(&drill)),
    }
}

pub(crate) fn verify(args: &DrillVerifyArgs, context: &Context) -> CommandResult {
    let bytes = read_bounded(&args.file, RECORD_MAX_BYTES)?;
    let VerifiedDrill { drill, signer, fingerprint } = evidence::read(&bytes, &escape::path(&args.file))?;
    let is_known = match &args.fingerprint {
        Some(given) => fingerprint.check_pinned(given, "--fingerprint").map(|()| true)?,
        None => pin::is_pinned(&context.state_dir()?, &fingerprint),
    };
    if !is_known {
        return Err(Failure::new(
            ErrorKind::Key,
            format!("the record is unaltered, but this machine does not know the repository {fingerprint}"),
        )
        .hint("if `lifeboat init` showed that fingerprint, pass it with --fingerprint"));
    }
    if context.output.json {
        return context.output.document(&drill);
    }
    context.output.text(&format!(
        "drill {} on {}, {}: {}\nunaltered since the key slot {} ({}) of \
         the repository {fingerprint} signed it\n",
        escape::text(&drill.id),
        escape::text(&drill.host),
        format::utc(drill.finished),
        drill.result.as_str(),
        escape::text(&signer.label),
        signer.role,
    ))
}

/// Shows a drill or rescue that has just ended, and whose record is in `file`.
pub(crate) fn print_finished(drill: &RecoveryRecord, file: &Path, context: &Context) -> CommandResult {
    let file = escape::shell(&file.to_string_lossy());
    let report = if drill.is_rescue || context.output.verbose > 0 {
        report(drill, &format!("to verify it: lifeboat drill verify {file}"))
    } else {
        brief(drill)
    };
    if context.output.json {
        context.output.document(drill)
    } else {
        context.output.text(&report.text(context.output.width, context.output.style))
    }
}
