//! The human-readable report of a drill, stating what was proved and what was not. `text::report` defines the
//! layout. There is also a JUnit form, for tools that display test results.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use engine::base::check::{CheckRecord, CheckResult};
use engine::base::time::Timestamp;
use engine::text::figure::{self, Gauge, StatusCard, Tone};
use engine::text::format::{self, count, pluralize};
use engine::text::html::escape;
use engine::text::report::{ReportDocument, SectionBody};
use machine::rebuild::network::NetworkChoice;

use crate::drill::controls::CONTROLS;
use crate::record::RecoveryRecord;
use crate::rescue::record::HARDWARE;
use crate::rescue::record::{JobRecovery, RecoveryFinding, RecoveryVerdict};

const CONSOLE_LINES: usize = 15;
/// Maximum number of intact databases that a summary names.
const INTACT_NAMED_MAX: usize = 8;

fn date(time: Timestamp) -> String {
    format::utc(time).chars().take(10).collect()
}

fn format_objective(seconds: Option<u64>) -> String {
    seconds.map_or_else(|| "not set".into(), |seconds| format::seconds(seconds as f64))
}

/// The result in one sentence, for messages and the head of a report.
pub fn summary(drill: &RecoveryRecord) -> String {
    let recoveries = &drill.jobs;
    let is_incomplete = |one: &&JobRecovery| one.verdict() >= RecoveryVerdict::Partial;
    let incomplete_jobs: Vec<String> =
        recoveries.iter().filter(is_incomplete).map(|one| one.name.clone()).collect();
    let jobs = pluralize(recoveries.len() as u64, "job", "jobs");
    let headline = match incomplete_jobs.len() {
        0 if recoveries.iter().any(|one| !one.in_use.is_empty()) => {
            format!(
                "{jobs} restored; databases in use since an earlier rescue were left unchanged; all else matches"
            )
        }
        0 => format!("{jobs} restored, and everything compared matches"),
        _ if recoveries.iter().flat_map(|one| &one.findings).all(|one| one.check == HARDWARE) => {
            format!("{jobs} restored, but on this hardware the machine DIFFERS from the original")
        }
        _ if is_only_unchecked(drill) => {
            format!(
                "NOT everything was restored and checked, but nothing failed: {}",
                incomplete_jobs.join(", ")
            )
        }
        count => {
            format!("NOT everything was restored: {count} of {jobs} failed: {}", incomplete_jobs.join(", "))
        }
    };
    let kept: BTreeSet<String> =
        recoveries.iter().flat_map(|one| &one.not_restored).map(ToString::to_string).collect();
    let kept = match Vec::from_iter(kept).join(", ") {
        paths if paths.is_empty() => paths,
        paths => format!(" NOT restored, because the installed system keeps its own: {paths}."),
    };
    let kept = match recoveries.iter().find(|one| !one.survived.is_empty()) {
        Some(one) => {
            format!(" KEPT unchanged on the surviving disks: {}.{kept}", one.survived.join(", "))
        }
        None => kept,
    };
    let lost: BTreeSet<&str> =
        recoveries.iter().flat_map(|one| &one.not_backed_up).map(String::as_str).collect();
    let kept = match Vec::from_iter(lost).join(", ") {
        lost if lost.is_empty() => kept,
        lost => format!(" NOT restored, because no job backed it up: {lost}.{kept}"),
    };
    let sum = |of: fn(&JobRecovery) -> u64| recoveries.iter().map(of).sum::<u64>();
    let max_age_seconds = recoveries.iter().map(|one| one.rpo_seconds).max().unwrap_or_default();
    let rows = match sum(|one| one.compared.rows) {
        0 => String::new(),
        rows => format!(" ({} counted in servers)", pluralize(rows, "row", "rows")),
    };
    let points_in_time: String = recoveries
        .iter()
        .flat_map(|one| &one.points_in_time)
        .map(|what| format!(" Database {what}."))
        .collect();
    let started = |job: &JobRecovery| {
        let boot = job.boot.as_ref()?;
        let state = if boot.sign.is_some() { "was up" } else { "was NOT up" };
        Some(format!(" The machine of {} {state} after {}.", job.name, format::seconds(boot.seconds)))
    };
    let started: String = recoveries.iter().filter_map(started).collect();
    let not_compared_text = match describe_not_compared(recoveries) {
        things if things.is_empty() => things,
        things => format!(" Not compared: {things}."),
    };
    let network: String = recoveries.iter().map(describe_network).collect();
    let (intact, unchecked) = (describe_intact(recoveries), describe_not_checked(recoveries));
    format!(
        "{headline}.{network}{kept}{points_in_time}{started} Compared: {}, {}, {}{rows}.{intact} The oldest data is {} old.{unchecked}{not_compared_text}",
        pluralize(sum(|one| one.compared.files), "file", "files"),
        format::size(sum(|one| one.compared.bytes)),
        pluralize(sum(|one| one.compared.databases), "database dump", "database dumps"),
        format::seconds(max_age_seconds as f64),
    )
}

/// True for a drill that is partial only because some checks could not run.
fn is_only_unchecked(drill: &RecoveryRecord) -> bool {
    let is_no_failure =
        |finding: &RecoveryFinding| finding.verdict < RecoveryVerdict::Partial || finding.is_not_checked;
    !drill.is_rescue && drill.jobs.iter().flat_map(|one| &one.findings).all(is_no_failure)
}

/// The address of the recovered machine, unless it is known to be the old one, and the files that lack it.
fn describe_network(job: &JobRecovery) -> String {
    let changed =
        job.network.first().filter(|one| one.uses == NetworkChoice::Present).and_then(|one| one.used());
    let address = changed.map(|settings| format!(" The machine keeps its present address, {settings}."));
    let stale = (!job.stale_files.is_empty()).then(|| {
        format!(
            " These files still name the old address, network or interface: {}.",
            job.stale_files.join(", ")
        )
    });
    address.into_iter().chain(stale).collect()
}

/// A sentence with the databases whose own files were found intact; empty if there are none.
fn describe_intact(jobs: &[JobRecovery]) -> String {
    let mut names: Vec<String> = jobs.iter().flat_map(|one| one.intact.clone()).collect();
    if names.len() > INTACT_NAMED_MAX {
        let more = names.split_off(INTACT_NAMED_MAX).len();
        names.push(format!("and {more} more"));
    }
    if names.is_empty() { String::new() } else { format!(" Read and found intact: {}.", names.join(", ")) }
}

/// A sentence with the checks that did not run and are not findings; empty if there are none.
fn describe_not_checked(jobs: &[JobRecovery]) -> String {
    let mut by_reason: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for check in jobs.iter().flat_map(JobRecovery::results).filter(|check| !check.is_required) {
        if let CheckResult::NotChecked { why } = check.result {
            by_reason.entry(why).or_default().insert(check.subject);
        }
    }
    let part = |(why, subjects): (String, BTreeSet<String>)| {
        format!("{}: {why}", Vec::from_iter(subjects).join(", "))
    };
    let parts: Vec<String> = by_reason.into_iter().map(part).collect();
    if parts.is_empty() { String::new() } else { format!(" Not checked: {}.", parts.join("; ")) }
}

/// Everything that was not compared, deduplicated and with long pattern lists abbreviated.
fn describe_not_compared(jobs: &[JobRecovery]) -> String {
    let mut seen: Vec<&str> = Vec::new();
    for job in jobs {
        for what in &job.not_compared {
            let what = job.abridged.get(what).unwrap_or(what).as_str();
            if !seen.contains(&what) {
                seen.push(what);
            }
        }
    }
    seen.join("; ")
}

/// The verdict of a drill, and what somebody has to act on.
pub fn brief(drill: &RecoveryRecord) -> ReportDocument {
    let mut report = ReportDocument::new(format!("Recovery drill {}: {}", drill.id, drill.result.as_str()));
    report.continue_section(SectionBody::Text(drill.summary.clone()));
    let passed = drill.jobs.iter().filter(|one| one.verdict() == RecoveryVerdict::Passed);
    let passed: Vec<String> =
        passed.map(|one| format!("{} in {}", one.name, format::seconds(one.rto_seconds))).collect();
    if !passed.is_empty() {
        report.continue_section(SectionBody::Text(format!("Passed: {}.", passed.join(", "))));
    }
    if drill.result != RecoveryVerdict::Passed {
        add_findings(drill, &mut report);
    }
    drill.jobs.iter().for_each(|one| add_boot(one, &mut report));
    let leftovers = drill.left.iter().map(|what| format!("LEFT: {what}"));
    report.continue_section(SectionBody::Lines(
        leftovers.chain([format!("Full report: lifeboat drill report {}", drill.id)]).collect(),
    ));
    report
}

/// Builds the report. `signature` says who signed the record and where it is stored.
pub fn report(drill: &RecoveryRecord, signature: &str) -> ReportDocument {
    let kind = if drill.is_rescue { "Rescue" } else { "Recovery drill" };
    let mut report = ReportDocument::new(format!("{kind} {}: {}", drill.id, drill.result.as_str()));
    add_overview(drill, &mut report);
    report.continue_section(SectionBody::Text(drill.summary.clone()));
    let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    let scenario = drill.scenario.join("; ");
    let mut targets: Vec<&str> = drill.jobs.iter().map(|one| one.target.as_str()).collect();
    targets.dedup();
    let targets = match targets.as_slice() {
        [first, _, _, .., last] => format!("{} locations, from {first} to {last}", targets.len()),
        few => few.join(" "),
    };
    report.add(
        "Who and when",
        SectionBody::Pairs(vec![
            pair("result", drill.result.as_str()),
            pair("run by", &drill.ran_by),
            pair("approved by", drill.approved_by.as_deref().unwrap_or("nobody")),
            pair("start (UTC)", &format::utc(drill.started)),
            pair("end (UTC)", &format::utc(drill.finished)),
            pair("machine", &format!("{}, {}, lifeboat {}", drill.host, drill.system, drill.tool)),
            pair("repository", &drill.repository),
            pair("restored into", &targets),
            pair("scenario", if scenario.is_empty() { "an ordinary recovery" } else { &scenario }),
            pair("signature", signature),
        ]),
    );
    let titles = vec!["RESULT", "WHAT", "SNAPSHOT", "DATA OF (UTC)", "FILES", "SIZE", "DUMPS"];
    let rows = drill.jobs.iter().map(recovered_row).collect();
    report.add("What was recovered and compared", SectionBody::Records { titles, rows });
    let titles = vec!["WHAT", "RPO", "DATA'S AGE", "RTO", "RECOVERY", "MACHINE", "WAITING", "COMPARING"];
    let rows = drill.jobs.iter().map(times_row).collect();
    report.add("Times", SectionBody::Records { titles, rows });
    add_findings(drill, &mut report);
    add_checks(drill, &mut report);
    drill.jobs.iter().for_each(|one| add_boot(one, &mut report));
    let mut seen = BTreeSet::new();
    let lines =
        drill.jobs.iter().flat_map(|one| &one.not_compared).filter(|what| seen.insert(*what)).map(|what| {
            let names =
                drill.jobs.iter().filter(|one| one.not_compared.contains(what)).map(|one| one.name.as_str());
            format!("{}: {what}", Vec::from_iter(names).join(", "))
        });
    report.add("Not compared", SectionBody::Lines(lines.collect()));
    if drill.is_rescue {
        return report;
    }
    let mut removal_lines: Vec<String> = drill.removed.iter().map(|what| format!("gone: {what}")).collect();
    removal_lines.extend(drill.left.iter().map(|what| format!("LEFT: {what}")));
    report.add("Clean-up", SectionBody::Lines(removal_lines));
    add_controls(drill, &mut report);
    report
}

/// The result of every check. The reasons for failures are listed with the findings.
fn add_checks(drill: &RecoveryRecord, report: &mut ReportDocument) {
    let mut rows = Vec::new();
    for job in &drill.jobs {
        let row = |check: CheckRecord| {
            let why =
                check.result.reason().filter(|_| !check.prevents_success()).unwrap_or_default().to_owned();
            vec![check.result.label().to_owned(), job.name.clone(), check.subject, why]
        };
        rows.extend(job.results().into_iter().map(row));
    }
    report.add("Checks", SectionBody::Records { titles: vec!["RESULT", "WHERE", "CHECK", "WHY"], rows });
}

/// Adds the boot result of `job`, if it was booted.
fn add_boot(job: &JobRecovery, report: &mut ReportDocument) {
    let Some(boot) = &job.boot else { return };
    let list = |units: &[String]| if units.is_empty() { "none".to_owned() } else { units.join(", ") };
    let (took, speed) = (format::seconds(boot.seconds), if boot.has_kvm { "with KVM" } else { "emulated" });
    let result = boot
        .sign
        .as_ref()
        .map_or_else(|| format!("NOT up after {took}"), |sign| format!("up after {took}: {sign}"));
    let mut pairs =
        vec![("result", result), ("machine", format!("QEMU {speed}, {}, no network", boot.firmware))];
    pairs.extend(boot.rebuilt_by.iter().map(|whom| ("disks", format!("rebuilt by {whom}"))));
    if job.checks.iter().any(|check| check == "units") {
        pairs.extend([
            ("failed units", list(&boot.failed_units)),
            ("on the original", list(&boot.failed_before)),
        ]);
    }
    let checks = job
        .check_verdicts()
        .filter_map(|(name, verdict)| Some((verdict.as_str(), name.strip_prefix("check ")?.to_owned())));
    let pairs = pairs.into_iter().chain(checks).map(|(name, value)| (name.to_owned(), value));
    report.add(format!("Boot of {}", job.name), SectionBody::Pairs(pairs.collect()));
    if let Some(png) = &boot.screen {
        let html = format!(
            "<img alt=\"The screen\" style=\"max-width:100%\" src=\"data:image/png;base64,{}\">",
            escape(png)
        );
        let text =
            "The HTML report has a screenshot. The record has the full console output, which ends with:"
                .into();
        report.continue_section(SectionBody::Drawing { html, text });
    }
    let lines: Vec<String> = boot.console.lines().map(str::to_owned).collect();
    report.continue_section(SectionBody::Lines(lines[lines.len().saturating_sub(CONSOLE_LINES)..].into()));
}

fn tone(verdict: RecoveryVerdict) -> Tone {
    match verdict {
        RecoveryVerdict::Passed => Tone::Good,
        RecoveryVerdict::Partial => Tone::Warn,
        RecoveryVerdict::ObjectiveMissed | RecoveryVerdict::Damage => Tone::Bad,
    }
}

/// The head of the page: the verdict, the totals, and each recovery against its objectives.
fn add_overview(drill: &RecoveryRecord, report: &mut ReportDocument) {
    let jobs = &drill.jobs;
    let headline = match drill.result {
        RecoveryVerdict::Passed if jobs.iter().any(|one| one.is_sample) => {
            "A sample of the backups was restored"
        }
        RecoveryVerdict::Passed if drill.is_rescue => "The data was restored",
        RecoveryVerdict::Passed if jobs.iter().any(|one| one.boot.is_some()) => "The backups boot",
        RecoveryVerdict::Passed => "The backups can be restored",
        RecoveryVerdict::ObjectiveMissed => "Restored, but an objective was missed",
        RecoveryVerdict::Partial
            if jobs.iter().all(|one| one.verdict() < RecoveryVerdict::Partial) && !drill.left.is_empty() =>
        {
            "Restored, but not cleaned up"
        }
        RecoveryVerdict::Partial if is_only_unchecked(drill) => "Not everything was checked",
        RecoveryVerdict::Partial => "Not everything was restored",
        RecoveryVerdict::Damage => "Data was not restored correctly",
    };
    let detail =
        format!("Run on {} by {}, on the machine {}.", date(drill.started), drill.ran_by, drill.host);
    report.add_verdict(tone(drill.result), headline, &detail);
    let passed = jobs.iter().filter(|one| one.verdict() == RecoveryVerdict::Passed).count();
    let sum = |of: fn(&JobRecovery) -> u64| jobs.iter().map(of).sum::<u64>();
    let findings = sum(|one| one.findings.len() as u64 + one.more_findings);
    let numbers = [
        (tone(drill.result), format!("{passed} of {}", jobs.len()), "recoveries passed"),
        (Tone::Dim, count(sum(|one| one.compared.files)), "files compared"),
        (Tone::Dim, format::size(sum(|one| one.compared.bytes)), "data compared"),
        (tone(drill.result), count(findings), if findings == 1 { "finding" } else { "findings" }),
    ];
    report.add_figure(None, &figure::numbers(&numbers));
    report.add_figure(None, &figure::cards(jobs.iter().map(status_card).collect()));
}

fn status_card(job: &JobRecovery) -> StatusCard {
    let gauge = |name: &str, value: f64, limit: Option<u64>| {
        let value = (!job.snapshots.is_empty()).then_some(value);
        Gauge::new(name, value, limit.map(|limit| limit as f64), figure::time)
    };
    let recovery = if job.is_sample {
        gauge("Sample", job.rto_seconds, None)
    } else {
        gauge("Recovery", job.rto_seconds, job.rto_wanted_seconds)
    };
    StatusCard {
        tone: tone(job.verdict()),
        title: job.name.clone(),
        state: job.verdict().as_str().into(),
        gauges: vec![gauge("Data age", job.rpo_seconds as f64, job.rpo_wanted_seconds), recovery],
    }
}

fn add_controls(drill: &RecoveryRecord, report: &mut ReportDocument) {
    let (mut met, mut unmet) = (Vec::new(), Vec::new());
    for control in &CONTROLS {
        match control.unmet_reasons(drill).as_slice() {
            [] => met.push(
                [control.name, control.requirement, control.report_sections].map(str::to_owned).to_vec(),
            ),
            why => unmet.push((control.name.to_owned(), why.join("; "))),
        }
    }
    let titles = vec!["REQUIREMENT", "ASKS THAT", "SEE"];
    report.add("What this report is evidence for", SectionBody::Records { titles, rows: met });
    if !unmet.is_empty() {
        report.add("What this report is not evidence for", SectionBody::Pairs(unmet));
    }
}

fn recovered_row(job: &JobRecovery) -> Vec<String> {
    let ids: Vec<String> = job.snapshots.iter().map(|tested| tested.id.short()).collect();
    let oldest = job.snapshots.iter().map(|tested| tested.time).min();
    vec![
        job.verdict().as_str().into(),
        job.name.clone(),
        ids.join(" "),
        oldest.map(format::utc).unwrap_or_default(),
        count(job.compared.files),
        format::size(job.compared.bytes),
        count(job.compared.databases),
    ]
}

fn times_row(job: &JobRecovery) -> Vec<String> {
    vec![
        job.name.clone(),
        format_objective(job.rpo_wanted_seconds),
        format::seconds(job.rpo_seconds as f64),
        format_objective(job.rto_wanted_seconds),
        format::seconds(job.rto_seconds),
        format::seconds(job.machine_seconds),
        format::seconds(job.waited_seconds),
        format::seconds(job.compare_seconds),
    ]
}

fn add_findings(drill: &RecoveryRecord, report: &mut ReportDocument) {
    let mut rows = Vec::new();
    for job in &drill.jobs {
        rows.extend(job.findings.iter().map(|finding| {
            let (what, why) = (finding.what.clone(), finding.why.clone());
            let word =
                if finding.is_not_checked { "not checked" } else { finding.verdict.as_str() }.to_owned();
            vec![word, job.name.clone(), what, why, finding.owner.clone(), date(finding.due)]
        }));
    }
    if rows.is_empty() {
        return report.add("Findings", SectionBody::Text("None.".into()));
    }
    report.add(
        "Findings",
        SectionBody::Records { titles: vec!["RESULT", "WHERE", "WHAT", "WHY", "OWNER", "DUE"], rows },
    );
    let omitted_count: u64 = drill.jobs.iter().map(|one| one.more_findings).sum();
    if omitted_count > 0 {
        report.continue_section(SectionBody::Text(format!(
            "And {} more.",
            pluralize(omitted_count, "entry", "entries")
        )));
    }
}

/// Renders JUnit XML, with one test case per check.
pub fn junit(drill: &RecoveryRecord) -> String {
    let mut text =
        String::from("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites name=\"lifeboat drill\">\n");
    for job in &drill.jobs {
        let verdicts: Vec<(&str, RecoveryVerdict)> = job.check_verdicts().collect();
        let failed = verdicts.iter().filter(|(_, verdict)| *verdict != RecoveryVerdict::Passed).count();
        // A check that is required and has not run is a failure, so that the pipeline shows why it is red.
        let mut skipped = job.results();
        skipped.retain(|check| check.is_not_checked() && !check.is_required);
        let (name, tests) = (escape(&job.name), verdicts.len() + skipped.len());
        let time = format::utc(drill.started);
        // Writing to a string cannot fail; the same applies below.
        let _ = writeln!(
            text,
            "<testsuite name=\"{name}\" tests=\"{tests}\" failures=\"{failed}\" errors=\"0\" \
             timestamp=\"{}\" time=\"{:.3}\">",
            time.trim_end_matches('Z'),
            job.rto_seconds + job.compare_seconds
        );
        for (check, verdict) in verdicts {
            let _ = write!(text, "<testcase classname=\"{name}\" name=\"{}\"", escape(check));
            if verdict == RecoveryVerdict::Passed {
                text.push_str("/>\n");
                continue;
            }
            let check_findings = job.findings.iter().filter(|finding| finding.check == check);
            let lines: Vec<String> =
                check_findings.map(|finding| format!("{}: {}", finding.what, finding.why)).collect();
            let details = escape(&lines.join("\n"));
            let _ =
                writeln!(text, "><failure message=\"{}\">{details}</failure></testcase>", verdict.as_str());
        }
        for CheckRecord { subject, result, .. } in &skipped {
            let (subject, why) = (escape(subject), escape(result.reason().unwrap_or_default()));
            let _ = writeln!(
                text,
                "<testcase classname=\"{name}\" name=\"{subject}\"><skipped message=\"{why}\"/></testcase>"
            );
        }
        let not_compared_text = escape(&job.not_compared.join("\n"));
        let _ = writeln!(text, "<system-out>not compared:\n{not_compared_text}</system-out>\n</testsuite>");
    }
    text.push_str("</testsuites>\n");
    text
}
