//! The compliance controls that a drill can be evidence for. The report claims a control only if the drill has met it.

use crate::record::RecoveryRecord;
use crate::rescue::record::{JobRecovery, RecoveryVerdict};

/// A condition that a drill must meet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ControlCondition {
    Restored,
    NotSampled,
    OnOtherMachine,
    HasObjectives,
    InTime,
}

pub(crate) struct ComplianceControl {
    pub name: &'static str,
    pub requirement: &'static str,
    /// The parts of the report that show it.
    pub report_sections: &'static str,
    conditions: &'static [ControlCondition],
}

pub(crate) const CONTROLS: [ComplianceControl; 4] = [
    ComplianceControl {
        name: "SOC 2 A1.3",
        requirement: "recovery procedures are tested, and backups are complete and intact",
        report_sections: "What was recovered; Not compared; Findings",
        conditions: &[ControlCondition::Restored, ControlCondition::NotSampled],
    },
    ComplianceControl {
        name: "ISO 22301 8.5",
        requirement: "an exercise produces a report with recommendations and actions",
        report_sections: "Who and when; Findings with owner and date",
        conditions: &[],
    },
    ComplianceControl {
        name: "NIST SP 800-34 3.5",
        requirement: "recovery from backup media on another platform is tested, and deficiencies are recorded",
        report_sections: "Who and when; What was recovered; Findings",
        conditions: &[ControlCondition::Restored, ControlCondition::OnOtherMachine],
    },
    ComplianceControl {
        name: "DORA Art. 12",
        requirement: "restoration is tested separately from the source system, against RTO and RPO, with integrity checks",
        report_sections: "Times; What was recovered",
        conditions: &[
            ControlCondition::Restored,
            ControlCondition::NotSampled,
            ControlCondition::OnOtherMachine,
            ControlCondition::HasObjectives,
            ControlCondition::InTime,
        ],
    },
];

impl ControlCondition {
    fn holds(self, job: &JobRecovery, drill: &RecoveryRecord) -> bool {
        match self {
            ControlCondition::Restored => job.verdict() < RecoveryVerdict::Partial,
            ControlCondition::NotSampled => !job.is_sample,
            ControlCondition::OnOtherMachine => drill.elsewhere.contains(&job.name),
            ControlCondition::HasObjectives => {
                job.rpo_wanted_seconds.is_some() && job.rto_wanted_seconds.is_some()
            }
            ControlCondition::InTime => {
                job.findings.iter().all(|found| found.verdict != RecoveryVerdict::ObjectiveMissed)
            }
        }
    }

    fn unmet_reason(self) -> &'static str {
        match self {
            ControlCondition::Restored => "not everything was restored",
            ControlCondition::NotSampled => "only a sample was restored",
            ControlCondition::OnOtherMachine => {
                "the drill is not known to have run on a different machine than the backup"
            }
            ControlCondition::HasObjectives => "`rpo` and `rto` are not both set",
            ControlCondition::InTime => "an objective was missed",
        }
    }
}

impl ComplianceControl {
    /// Why `drill` does not satisfy this control; empty if it does.
    pub(crate) fn unmet_reasons(&self, drill: &RecoveryRecord) -> Vec<String> {
        let job_count = drill.jobs.len();
        let why = |condition: &ControlCondition| match drill
            .jobs
            .iter()
            .filter(|one| !condition.holds(one, drill))
            .count()
        {
            short if short == job_count => Some(condition.unmet_reason().to_owned()),
            0 => None,
            short => Some(format!("{} ({short} of {job_count} jobs)", condition.unmet_reason())),
        };
        self.conditions.iter().filter_map(why).collect()
    }
}
