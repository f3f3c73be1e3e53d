//! Finds semantic errors in runbooks, before they cause trouble in an emergency.

mod names;
mod pitfalls;
mod secrets;

use std::collections::{BTreeMap, BTreeSet};

use support::schema::diagnostic::{DIAGNOSTICS_MAX, Diagnostic, locate_and_sort};

use crate::runbook::model::{Executable, OnTimeout, Runbook, RunbookStep, StepAction, WaitStep, is_shell};
use crate::runbook::order::order_steps;
use crate::runbook::read;

/// External names that a runbook can refer to.
#[derive(Clone, Debug, Default)]
pub struct LintContext {
    /// The source of each runbook that can be run as a step, keyed by name.
    pub runbooks: BTreeMap<String, String>,
    /// Names of backup jobs, if there is a configuration.
    pub jobs: Option<BTreeSet<String>>,
    /// Names of contacts, groups and channels, if there is a configuration.
    pub recipients: Option<BTreeSet<String>>,
    /// Whether to count as errors also those that earlier releases let a run start with.
    pub is_strict: bool,
}

/// Warns of a restore that takes the newest snapshot of whichever job has run last.
fn check_latest(step: &RunbookStep, context: &LintContext) -> Option<Diagnostic> {
    let StepAction::Restore(restore) = &step.action else { return None };
    let has_several_jobs = context.jobs.as_ref().is_some_and(|jobs| jobs.len() > 1);
    (has_several_jobs && restore.snapshot.text == "latest" && restore.path.is_none()).then(|| {
        let message = format!("step {} does not say which job it restores", step.id);
        Diagnostic::warning(step.span.clone(), message)
            .expected("snapshot = \"latest@HOST/JOB\", a `path`, or a step of kind rescue")
    })
}

/// Parses `source` as the runbook `name`, and returns it with all its diagnostics in line order.
pub fn lint(name: &str, source: &str, context: &LintContext) -> (Runbook, Vec<Diagnostic>) {
    let (runbook, mut findings) = read::read(name, source);
    let steps = runbook.all_steps();
    findings.extend(duplicate_ids(&steps));
    findings.extend(check_step_references(&runbook, &steps));
    findings.extend(check_cycles(&runbook));
    findings.extend(names::check(&runbook));
    findings.extend(pitfalls::check(&runbook, context.is_strict));
    findings.extend(secrets::check(&runbook, source));
    for step in &steps {
        findings.extend(check_step(step, context));
        findings.extend(check_latest(step, context));
        findings.extend(unknown_recipients(&runbook, step, context));
    }
    findings.extend(check_nested(&runbook, context));
    let mut findings = locate_and_sort(source, findings);
    findings.dedup_by(|next, first| next.span == first.span && next.message == first.message);
    (runbook, findings)
}

/// Whether any finding prevents the runbook from being run.
pub fn has_errors(findings: &[Diagnostic]) -> bool {
    findings.iter().any(|finding| !finding.is_warning)
}

fn duplicate_ids(steps: &[&RunbookStep]) -> Vec<Diagnostic> {
    let mut seen = BTreeSet::new();
    let duplicates = steps.iter().filter(|step| !seen.insert(step.id.as_str()));
    duplicates
        .map(|step| {
            Diagnostic::at(step.span.clone(), format!("there is another step with the id {}", step.id))
        })
        .collect()
}

/// Checks step references in keys such as `needs`. References in templates are checked in `names`.
fn check_step_references(runbook: &Runbook, steps: &[&RunbookStep]) -> Vec<Diagnostic> {
    let ids = || steps.iter().map(|step| step.id.clone());
    let handlers = runbook.handler_ids();
    let by_id: BTreeMap<&String, &RunbookStep> = steps.iter().rev().map(|step| (&step.id, *step)).collect();
    let mut findings = Vec::new();
    for step in steps {
        if findings.len() > DIAGNOSTICS_MAX {
            break;
        }
        for need in &step.needs {
            if findings.len() > DIAGNOSTICS_MAX {
                break;
            }
            let dependency = by_id.get(&need.name);
            let message = match dependency {
                None => format!("step {} needs {}, which does not exist", step.id, need.name),
                Some(other) if other.id == step.id => format!("step {} needs itself", step.id),
                Some(other) if other.phase > step.phase => format!(
                    "step {} in phase {} needs {}, which is in the later phase {}",
                    step.id,
                    step.phase.as_str(),
                    other.id,
                    other.phase.as_str()
                ),
                Some(other) if handlers.contains(&other.id) && !handlers.contains(&step.id) => format!(
                    "step {} can never be reached: it needs {}, which runs only after a failure",
                    step.id, other.id
                ),
                Some(_) => continue,
            };
            findings.push(Diagnostic::at(need.span.clone(), message).suggest(&need.name, ids()));
        }
        for handler in step.handlers() {
            let message = match by_id.get(&handler.name) {
                None => format!("step {} refers to {}, which does not exist", step.id, handler.name),
                Some(other) if other.id == step.id => format!("step {} refers to itself", step.id),
                Some(other) if other.handlers().any(|next| next.name == step.id) => {
                    format!("steps {} and {} refer to each other", step.id, other.id)
                }
                Some(_) => continue,
            };
            findings.push(Diagnostic::at(handler.span.clone(), message).suggest(&handler.name, ids()));
        }
        if step.when.as_ref().and_then(|when| when.constant()) == Some(false) {
            let message = format!("step {} can never be reached: its `when` is always false", step.id);
            findings.push(Diagnostic::at(step.span.clone(), message));
        }
    }
    findings
}

/// Finds dependency cycles between steps.
fn check_cycles(runbook: &Runbook) -> Vec<Diagnostic> {
    fn check_level(steps: &[RunbookStep], handlers: &BTreeSet<String>, findings: &mut Vec<Diagnostic>) {
        if let Err(cycle) = order_steps(steps, handlers)
            && let Some(step) = steps.iter().find(|step| cycle.first() == Some(&step.id))
            && cycle.len() > 1
        {
            let path = cycle.iter().chain(cycle.first()).cloned().collect::<Vec<_>>().join(" → ");
            let message = format!("these steps depend on each other, so none can start: {path}");
            findings.push(Diagnostic::at(step.span.clone(), message));
        }
        steps.iter().for_each(|step| check_level(step.children(), handlers, findings));
    }
    let mut findings = Vec::new();
    check_level(&runbook.steps, &runbook.handler_ids(), &mut findings);
    findings
}

fn check_step(step: &RunbookStep, context: &LintContext) -> Vec<Diagnostic> {
    let mut findings = Vec::new();
    let mut report = |finding| findings.push(finding);
    let span = || step.span.clone();
    if let Some(policy) = step.action.answer_policy() {
        if step.timeout.is_none() {
            let text = format!("step {} waits for people without a timeout", step.id);
            report(
                Diagnostic::warning(span(), text)
                    .expected("a `timeout`, and `escalate` or `on_timeout` for when it expires"),
            );
        }
        if step.timeout.is_none() && policy.escalation_step.is_some() {
            report(Diagnostic::at(span(), format!("step {} never escalates: it has no `timeout`", step.id)));
        }
        if let StepAction::Approval(approval) = &step.action {
            let is_literal = approval.answer_policy.responders.iter().all(|who| who.is_literal());
            let count = approval.answer_policy.responders.len();
            if is_literal && count > 0 && (count as u32) < approval.quorum {
                let text = format!(
                    "step {} requires {} approvals, but only {count} may answer",
                    step.id, approval.quorum
                );
                report(Diagnostic::at(span(), text));
            }
            if policy.on_timeout == OnTimeout::Proceed {
                let text = format!("step {} counts as approved if nobody answers", step.id);
                report(Diagnostic::warning(span(), text));
            }
        }
        if step.retry.count > 0 {
            report(Diagnostic::warning(
                span(),
                format!("step {} waits for people, so `retry` has no effect", step.id),
            ));
        }
    }
    match &step.action {
        StepAction::Backup(backup) => {
            for job in backup.jobs.iter().filter(|job| job.is_literal()) {
                if let Some(jobs) = context.jobs.as_ref().filter(|jobs| !jobs.contains(&job.text)) {
                    let text = format!("there is no [job.{}] in the configuration", job.text);
                    report(Diagnostic::at(job.span.clone(), text).suggest(&job.text, jobs.iter().cloned()));
                }
            }
        }
        StepAction::Wait(WaitStep::Until { .. }) if step.timeout.is_none() => {
            report(
                Diagnostic::warning(span(), format!("step {} may wait forever", step.id))
                    .expected("a `timeout`"),
            );
        }
        _ => {}
    }
    for program in step.programs() {
        findings.extend(misplaced_templates(step, &program.executable));
    }
    findings
}

/// Finds recipients of `step` that are not in the configuration, assuming default inputs.
fn unknown_recipients(runbook: &Runbook, step: &RunbookStep, context: &LintContext) -> Vec<Diagnostic> {
    let Some(known) = &context.recipients else { return Vec::new() };
    let defaults =
        runbook.inputs.iter().filter_map(|one| Some((one.name.clone(), one.value.default.clone()?)));
    let values = serde_json::json!({ "inputs": defaults.collect::<serde_json::Map<_, _>>() });
    let recipients = if let StepAction::Notify(notify) = &step.action { notify.to.as_slice() } else { &[] };
    let mut findings = Vec::new();
    for to in
        recipients.iter().chain(step.action.answer_policy().into_iter().flat_map(|asking| &asking.notify))
    {
        let Some(name) = to.render(&values).ok().filter(|name| !known.contains(name)) else { continue };
        let origin = if to.is_literal() { "" } else { " (the default of this input)" };
        let text = format!("there is no contact, group or channel \"{name}\"{origin} in the configuration");
        findings.push(Diagnostic::warning(to.span.clone(), text).suggest(&name, known.iter().cloned()));
    }
    findings
}

/// Finds templates in shell commands, which would risk injection, or in scripts, which never expand them.
fn misplaced_templates(step: &RunbookStep, executable: &Executable) -> Option<Diagnostic> {
    let advice =
        "variables: scripts see inputs as \"$INPUT_NAME\", variables as \"$VAR_NAME\", and `environment`";
    match executable {
        Executable::Arguments(arguments) => {
            let shell = arguments.first()?.text.rsplit('/').next().unwrap_or_default().to_owned();
            let is_shell = is_shell(&shell);
            let is_script = arguments.iter().any(|word| word.text == "-c");
            let templated_arg = arguments.iter().skip(1).find(|word| !word.is_literal())?;
            (is_shell && is_script).then(|| {
                let text =
                    format!("step {} inserts text into a shell command, where it could run as code", step.id);
                Diagnostic::at(templated_arg.span.clone(), text).expected(advice)
            })
        }
        Executable::Script { text, .. } => {
            let roots = ["inputs.", "vars.", "steps.", "run."];
            let has_template = text.split("{{").skip(1).any(|part| {
                let part = part.trim_start();
                roots.iter().any(|root| part.starts_with(root))
            });
            has_template.then(|| {
                let text = format!(
                    "the script of step {} contains a template, but templates are not expanded in scripts",
                    step.id
                );
                Diagnostic::at(step.span.clone(), text).expected(advice)
            })
        }
    }
}

/// Checks the runbooks that this runbook runs as steps.
fn check_nested(runbook: &Runbook, context: &LintContext) -> Vec<Diagnostic> {
    const DEPTH_MAX: usize = 8;
    let mut findings = Vec::new();
    let others = if runbook.nested_runbooks().is_empty() {
        BTreeMap::new()
    } else {
        read::read_all(&context.runbooks)
    };
    for nested in runbook.nested_runbooks() {
        let Some(inner) = others.get(&nested.name) else {
            let text = format!("there is no runbook {}", nested.name);
            let names = context.runbooks.keys().cloned();
            findings.push(Diagnostic::at(nested.span.clone(), text).suggest(&nested.name, names));
            continue;
        };
        for input in &nested.inputs {
            if !inner.inputs.iter().any(|known| known.name == input.name) {
                let text = format!("runbook {} has no input {}", nested.name, input.name);
                let names = inner.inputs.iter().map(|input| input.name.clone());
                findings.push(Diagnostic::at(input.span.clone(), text).suggest(&input.name, names));
            }
        }
        for needed in inner.inputs.iter().filter(|input| input.value.default.is_none()) {
            if !nested.inputs.iter().any(|given| given.name == needed.name) {
                let text = format!("runbook {} requires the input {}", nested.name, needed.name);
                findings.push(Diagnostic::at(nested.span.clone(), text));
            }
        }
        // A nested runbook must not run this one, directly or indirectly.
        let mut pending = vec![(inner, 1)];
        let mut seen = BTreeSet::new();
        while let Some((inner, depth)) = pending.pop() {
            if inner.name == runbook.name || depth > DEPTH_MAX {
                let text = if inner.name == runbook.name {
                    format!("runbook {} runs {} again", nested.name, runbook.name)
                } else {
                    format!("runbook {} nests runbooks more than {DEPTH_MAX} deep", nested.name)
                };
                findings.push(Diagnostic::at(nested.span.clone(), text));
                break;
            }
            for next in inner.nested_runbooks() {
                if let Some(other) = others
                    .get(&next.name)
                    .filter(|_| seen.insert(next.name.clone()) || next.name == runbook.name)
                {
                    pending.push((other, depth + 1));
                }
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests;
