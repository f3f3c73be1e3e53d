//! The alert rules for Prometheus.
//!
//! `rules.yml` has the rules that Prometheus computes from metrics and its own clock, which fire even if nothing new is
//! exported. The other rules are generated from the list of problem kinds: each problem in `status` fires one alert,
//! unless a computed alert already covers it.

use crate::health::kind::ProblemKind;

const COMPUTED_RULES: &str = include_str!("rules.yml");
/// The alert for problems that have none of their own, such as kinds of a later release.
const FALLBACK_ALERT: &str = "LifeboatProblem";

/// The computed alerts that may cover a problem of this kind, and the labels to match them on.
fn computed_alerts(kind: ProblemKind) -> Option<(&'static str, &'static str)> {
    const JOB_LABELS: &str = "instance, host, job_name";
    const REPOSITORY_LABELS: &str = "instance, repository";
    Some(match kind {
        ProblemKind::BackupOverdue => ("BackupOverdue|BackupNeverSucceeded", JOB_LABELS),
        ProblemKind::BackupFailed => ("BackupFailed|BackupPartial", JOB_LABELS),
        ProblemKind::MassChange => ("BackupMassChange", JOB_LABELS),
        ProblemKind::DrillOverdue | ProblemKind::RecoverySlow => ("DrillDueOrTooSlow", JOB_LABELS),
        ProblemKind::CheckOverdue => ("VerificationOld", REPOSITORY_LABELS),
        ProblemKind::CheckFailed => ("RepositoryDamaged", REPOSITORY_LABELS),
        ProblemKind::Replicas => ("ReplicaBehind", REPOSITORY_LABELS),
        ProblemKind::Locks => ("LockExpiring", REPOSITORY_LABELS),
        ProblemKind::ViewStale => ("ViewStale", REPOSITORY_LABELS),
        ProblemKind::ScheduleInactive => ("ScheduleInactive", "instance"),
        _ => return None,
    })
}

/// The problems of this kind that no computed alert covers.
fn expression(kind: ProblemKind) -> String {
    let unless = computed_alerts(kind)
        .map(|(names, on)| format!(" unless on ({on}) ALERTS{{alertname=~\"{names}\"}}"));
    format!("(lifeboat_problem{{kind=\"{}\"}}{})", kind.as_str(), unless.unwrap_or_default())
}

/// A rule, whose severity is the label of the problem.
fn rule(name: &str, lines: &[String], summary: &str) -> String {
    let expression = lines.join("\n          or ");
    format!(
        "      - alert: {name}\n        expr: >\n          {expression}\n        annotations:\n          \
         summary: \"{{{{ $labels.about }}}} on {{{{ $labels.host }}}}: {summary}\"\n          \
         command: \"{{{{ $labels.command }}}}\"\n"
    )
}

/// Whether the kind has an alert of its own name, which must not be that of a computed one.
fn has_own_alert(kind: ProblemKind) -> bool {
    let is_taken =
        computed_alerts(kind).is_some_and(|(names, _)| names.split('|').any(|name| name == kind.names().1));
    !is_taken && !matches!(kind, ProblemKind::Other | ProblemKind::ScheduleOutdated)
}

pub fn rules() -> String {
    let (with_alert, without_alert): (Vec<ProblemKind>, Vec<ProblemKind>) =
        ProblemKind::ALL.iter().copied().partition(|kind| has_own_alert(*kind));
    let mut text = format!("{COMPUTED_RULES}      # The other problems that `lifeboat status` shows.\n");
    text.extend(with_alert.iter().map(|kind| rule(kind.names().1, &[expression(*kind)], kind.names().2)));
    let known: Vec<&str> = ProblemKind::ALL.iter().map(|kind| kind.as_str()).collect();
    let unknown = format!("lifeboat_problem{{kind!~\"{}\"}}", known.join("|"));
    let fallback_expressions: Vec<String> =
        without_alert.into_iter().map(expression).chain([unknown]).collect();
    text + &rule(FALLBACK_ALERT, &fallback_expressions, "{{ $labels.kind }}")
}
