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
fn computed(kind: ProblemKind) -> Option<(&'static str, &'static str)> {
    const JOB: &str = "instance, host, job_name";
    const REPOSITORY: &str = "instance, repository";
    Some(match kind {
        ProblemKind::BackupOverdue => ("BackupOverdue|BackupNeverSucceeded", JOB),
        ProblemKind::BackupFailed => ("BackupFailed|BackupPartial", JOB),
        ProblemKind::MassChange => ("BackupMassChange", JOB),
        ProblemKind::DrillOverdue | ProblemKind::RecoverySlow => ("DrillDueOrTooSlow", JOB),
        ProblemKind::CheckOverdue => ("VerificationOld", REPOSITORY),
        ProblemKind::CheckFailed => ("RepositoryDamaged", REPOSITORY),
        ProblemKind::Replicas => ("ReplicaBehind", REPOSITORY),
        ProblemKind::Locks => ("LockExpiring", REPOSITORY),
        ProblemKind::ViewStale => ("ViewStale", REPOSITORY),
        ProblemKind::ScheduleInactive => ("ScheduleInactive", "instance"),
        _ => return None,
    })
}

/// The problems of this kind that no computed alert covers.
fn expression(kind: ProblemKind) -> String {
    let unless =
        computed(kind).map(|(names, on)| format!(" unless on ({on}) ALERTS{{alertname=~\"{names}\"}}"));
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
        computed(kind).is_some_and(|(names, _)| names.split('|').any(|name| name == kind.names().1));
    !is_taken && !matches!(kind, ProblemKind::Other | ProblemKind::ScheduleOutdated)
}

pub fn rules() -> String {
    let (own, others): (Vec<ProblemKind>, Vec<ProblemKind>) =
        ProblemKind::ALL.iter().copied().partition(|kind| has_own_alert(*kind));
    let mut text = format!("{COMPUTED_RULES}      # The other problems that `lifeboat status` shows.\n");
    text.extend(own.iter().map(|kind| rule(kind.names().1, &[expression(*kind)], kind.names().2)));
    let known: Vec<&str> = ProblemKind::ALL.iter().map(|kind| kind.as_str()).collect();
    let unknown = format!("lifeboat_problem{{kind!~\"{}\"}}", known.join("|"));
    let rest: Vec<String> = others.into_iter().map(expression).chain([unknown]).collect();
    text + &rule(FALLBACK_ALERT, &rest, "{{ $labels.kind }}")
}
