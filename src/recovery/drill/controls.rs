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
    needs: &'static [ControlCondition],
}

pub(crate) const CONTROLS: [ComplianceControl; 4] = [
    ComplianceControl {
        name: "SOC 2 A1.3",
        requirement: "recovery procedures are tested, and backups are complete and intact",
        report_sections: "What was recovered; Not compared; Findings",
        needs: &[ControlCondition::Restored, ControlCondition::NotSampled],
    },
    ComplianceControl {
        name: "ISO 22301 8.5",
        requirement: "an exercise produces a report with recommendations and actions",
        report_sections: "Who and when; Findings with owner and date",
        needs: &[],
    },
    ComplianceControl {
        name: "NIST SP 800-34 3.5",
        requirement: "recovery from backup media on another platform is tested, and deficiencies are recorded",
        report_sections: "Who and when; What was recovered; Findings",
        needs: &[ControlCondition::Restored, ControlCondition::OnOtherMachine],
    },
    ComplianceControl {
        name: "DORA Art. 12",
        requirement: "restoration is tested separately from the source system, against RTO and RPO, with integrity checks",
        report_sections: "Times; What was recovered",
        needs: &[
            ControlCondition::Restored,
            ControlCondition::NotSampled,
            ControlCondition::OnOtherMachine,
            ControlCondition::HasObjectives,
            ControlCondition::InTime,
        ],
    },
];

impl ControlCondition {
    fn holds(self, one: &JobRecovery, drill: &RecoveryRecord) -> bool {
        match self {
            ControlCondition::Restored => one.verdict() < RecoveryVerdict::Partial,
            ControlCondition::NotSampled => !one.is_sample,
            ControlCondition::OnOtherMachine => drill.elsewhere.contains(&one.name),
            ControlCondition::HasObjectives => {
                one.rpo_wanted_seconds.is_some() && one.rto_wanted_seconds.is_some()
            }
            ControlCondition::InTime => {
                one.findings.iter().all(|found| found.verdict != RecoveryVerdict::ObjectiveMissed)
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
    pub(crate) fn unmet(&self, drill: &RecoveryRecord) -> Vec<String> {
        let all = drill.jobs.len();
        let why = |condition: &ControlCondition| match drill
            .jobs
            .iter()
            .filter(|one| !condition.holds(one, drill))
            .count()
        {
            short if short == all => Some(condition.unmet_reason().to_owned()),
            0 => None,
            short => Some(format!("{} ({short} of {all} jobs)", condition.unmet_reason())),
        };
        self.needs.iter().filter_map(why).collect()
    }
}
