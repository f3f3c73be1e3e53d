//! The human-readable report of a drill, stating what was proved and what was not. `text::report` defines the
//! layout. There is also a JUnit form, for tools that display test results.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use crate::base::time::Timestamp;
use crate::drill::record::Drill;
use crate::rescue::record::{Rehearsal, Verdict};
use crate::text::format::{self, count, counted};
use crate::text::html::escape;
use crate::text::report::{Body, Report};

/// Requirements of standards, each with the parts of the report that satisfy it.
const REQUIREMENTS: [[&str; 3]; 4] = [
    [
        "SOC 2 A1.3",
        "recovery procedures are tested, and backups are complete and whole",
        "What was recovered; Not compared; Findings",
    ],
    [
        "ISO 22301 8.5",
        "exercises at planned intervals, with a report, recommendations and actions",
        "Who and when; Findings with owner and date",
    ],
    [
        "NIST SP 800-34 3.5",
        "recovery from backup media on another platform is tested, and deficiencies are recorded",
        "What was recovered, with its target; Findings",
    ],
    [
        "DORA Art. 12",
        "restoration is tested periodically, apart from the source system, against RTO and RPO, with \
         checks of integrity",
        "Times; What was recovered",
    ],
];

fn date(time: Timestamp) -> String {
    format::utc(time).chars().take(10).collect()
}

fn wanted(seconds: Option<u64>) -> String {
    seconds.map_or_else(|| "not set".into(), |seconds| format::seconds(seconds as f64))
}

/// The result in one sentence, for messages and the head of a report.
pub fn summary(drill: &Drill) -> String {
    let all = &drill.rehearsals;
    let is_short = |one: &&Rehearsal| one.verdict() >= Verdict::Partial;
    let short: Vec<String> = all.iter().filter(is_short).map(|one| one.name.clone()).collect();
    let jobs = counted(all.len() as u64, "job", "jobs");
    let back = match short.len() {
        0 if all.iter().any(|one| !one.in_use.is_empty()) => {
            format!(
                "{jobs} restored; databases in use since an earlier rescue stay as they are; all else matches"
            )
        }
        0 => format!("{jobs} restored, and everything compared matches"),
        count => format!("NOT everything was restored: {count} of {jobs} failed: {}", short.join(", ")),
    };
    let kept: BTreeSet<String> =
        all.iter().flat_map(|one| &one.not_restored).map(ToString::to_string).collect();
    let kept = match Vec::from_iter(kept).join(", ") {
        paths if paths.is_empty() => paths,
        paths => format!(" NOT restored, because the installed system keeps its own: {paths}."),
    };
    let sum = |of: fn(&Rehearsal) -> u64| all.iter().map(of).sum::<u64>();
    let oldest = all.iter().map(|one| one.rpo_seconds).max().unwrap_or_default();
    let rows = match sum(|one| one.compared.rows) {
        0 => String::new(),
        rows => format!(" ({} counted in servers)", counted(rows, "row", "rows")),
    };
    format!(
        "{back}.{kept} Compared: {}, {}, {}{rows}. The oldest data is {} old. Not compared: {}.",
        counted(sum(|one| one.compared.files), "file", "files"),
        format::size(sum(|one| one.compared.bytes)),
        counted(sum(|one| one.compared.databases), "database dump", "database dumps"),
        format::seconds(oldest as f64),
        not_compared(all),
    )
}

/// Everything that was not compared, deduplicated and with long pattern lists abbreviated.
fn not_compared(all: &[Rehearsal]) -> String {
    let mut seen: Vec<&str> = Vec::new();
    for one in all {
        for what in &one.not_compared {
            let what = one.abridged.get(what).unwrap_or(what).as_str();
            if !seen.contains(&what) {
                seen.push(what);
            }
        }
    }
    seen.join("; ")
}

/// Builds the report. `signature` says who signed the record and where it is stored.
pub fn report(drill: &Drill, signature: &str) -> Report {
    let kind = if drill.is_rescue { "Rescue" } else { "Recovery drill" };
    let mut report = Report::new(format!("{kind} {}: {}", drill.id, drill.result.word()));
    report.more(Body::Text(drill.summary.clone()));
    let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    let scenario = drill.scenario.join("; ");
    let mut targets: Vec<&str> = drill.rehearsals.iter().map(|one| one.target.as_str()).collect();
    targets.dedup();
    report.add(
        "Who and when",
        Body::Pairs(vec![
            pair("result", drill.result.word()),
            pair("ran by", &drill.ran_by),
            pair("approved by", drill.approved_by.as_deref().unwrap_or("nobody")),
            pair("start (UTC)", &format::utc(drill.started)),
            pair("end (UTC)", &format::utc(drill.finished)),
            pair("machine", &format!("{}, {}, lifeboat {}", drill.host, drill.system, drill.tool)),
            pair("repository", &drill.repository),
            pair("restored into", &targets.join(" ")),
            pair("scenario", if scenario.is_empty() { "an ordinary recovery" } else { &scenario }),
            pair("signature", signature),
        ]),
    );
    let titles = vec!["RESULT", "WHAT", "SNAPSHOT", "DATA OF (UTC)", "FILES", "SIZE", "DUMPS"];
    let rows = drill.rehearsals.iter().map(recovered).collect();
    report.add("What was recovered and compared", Body::Records { titles, rows });
    let titles = vec!["WHAT", "RPO", "DATA'S AGE", "RTO", "RECOVERY", "MACHINE", "WAITING", "COMPARING"];
    let rows = drill.rehearsals.iter().map(times).collect();
    report.add("Times", Body::Records { titles, rows });
    findings(drill, &mut report);
    let lines = drill
        .rehearsals
        .iter()
        .flat_map(|one| one.not_compared.iter().map(move |what| format!("{}: {what}", one.name)));
    report.add("Not compared", Body::Lines(lines.collect()));
    if drill.is_rescue {
        return report;
    }
    let mut gone: Vec<String> = drill.removed.iter().map(|what| format!("gone: {what}")).collect();
    gone.extend(drill.left.iter().map(|what| format!("LEFT: {what}")));
    report.add("Clean-up", Body::Lines(gone));
    let rows = REQUIREMENTS.iter().map(|row| row.map(str::to_owned).to_vec()).collect();
    report.add(
        "What this report is evidence for",
        Body::Records { titles: vec!["REQUIREMENT", "ASKS THAT", "SEE"], rows },
    );
    report
}

fn recovered(one: &Rehearsal) -> Vec<String> {
    let ids: Vec<String> = one.snapshots.iter().map(|tested| tested.id.short()).collect();
    let oldest = one.snapshots.iter().map(|tested| tested.time).min();
    vec![
        one.verdict().word().into(),
        one.name.clone(),
        ids.join(" "),
        oldest.map(format::utc).unwrap_or_default(),
        count(one.compared.files),
        format::size(one.compared.bytes),
        count(one.compared.databases),
    ]
}

fn times(one: &Rehearsal) -> Vec<String> {
    vec![
        one.name.clone(),
        wanted(one.rpo_wanted_seconds),
        format::seconds(one.rpo_seconds as f64),
        wanted(one.rto_wanted_seconds),
        format::seconds(one.rto_seconds),
        format::seconds(one.machine_seconds),
        format::seconds(one.waited_seconds),
        format::seconds(one.compare_seconds),
    ]
}

fn findings(drill: &Drill, report: &mut Report) {
    let mut rows = Vec::new();
    for one in &drill.rehearsals {
        rows.extend(one.findings.iter().map(|finding| {
            let (what, why) = (finding.what.clone(), finding.why.clone());
            let word = finding.verdict.word().to_owned();
            vec![word, one.name.clone(), what, why, finding.owner.clone(), date(finding.due)]
        }));
    }
    if rows.is_empty() {
        return report.add("Findings", Body::Text("None.".into()));
    }
    report.add(
        "Findings",
        Body::Records { titles: vec!["RESULT", "WHERE", "WHAT", "WHY", "OWNER", "DUE"], rows },
    );
    let more: u64 = drill.rehearsals.iter().map(|one| one.more_findings).sum();
    if more > 0 {
        report.more(Body::Text(format!("And {} more.", counted(more, "entry", "entries"))));
    }
}

/// Renders JUnit XML, with one test case per check.
pub fn junit(drill: &Drill) -> String {
    let mut text =
        String::from("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites name=\"lifeboat drill\">\n");
    for one in &drill.rehearsals {
        let judged: Vec<(&str, Verdict)> = one.judged().collect();
        let failed = judged.iter().filter(|(_, verdict)| *verdict != Verdict::Passed).count();
        let (name, tests) = (escape(&one.name), judged.len());
        let time = format::utc(drill.started);
        // Writing to a string cannot fail; the same applies below.
        let _ = writeln!(
            text,
            "<testsuite name=\"{name}\" tests=\"{tests}\" failures=\"{failed}\" errors=\"0\" \
             timestamp=\"{}\" time=\"{:.3}\">",
            time.trim_end_matches('Z'),
            one.rto_seconds + one.compare_seconds
        );
        for (check, verdict) in judged {
            let _ = write!(text, "<testcase classname=\"{name}\" name=\"{}\"", escape(check));
            if verdict == Verdict::Passed {
                text.push_str("/>\n");
                continue;
            }
            let own = one.findings.iter().filter(|finding| finding.check == check);
            let lines: Vec<String> =
                own.map(|finding| format!("{}: {}", finding.what, finding.why)).collect();
            let details = escape(&lines.join("\n"));
            let _ = writeln!(text, "><failure message=\"{}\">{details}</failure></testcase>", verdict.word());
        }
        let skipped = escape(&one.not_compared.join("\n"));
        let _ = writeln!(text, "<system-out>not compared:\n{skipped}</system-out>\n</testsuite>");
    }
    text.push_str("</testsuites>\n");
    text
}
