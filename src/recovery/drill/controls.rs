//! The requirements of standards that a drill is evidence for. One is claimed only if the drill has met it.

use crate::drill::record::Drill;
use crate::rescue::record::{Rehearsal, Verdict};

/// A condition that a drill must meet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Condition {
    Restored,
    Whole,
    Elsewhere,
    HasObjectives,
    InTime,
}

pub struct Control {
    pub name: &'static str,
    pub asks: &'static str,
    /// The parts of the report that show it.
    pub see: &'static str,
    needs: &'static [Condition],
}

pub const CONTROLS: [Control; 4] = [
    Control {
        name: "SOC 2 A1.3",
        asks: "recovery procedures are tested, and backups are complete and whole",
        see: "What was recovered; Not compared; Findings",
        needs: &[Condition::Restored, Condition::Whole],
    },
    Control {
        name: "ISO 22301 8.5",
        asks: "an exercise ends in a report, with recommendations and actions",
        see: "Who and when; Findings with owner and date",
        needs: &[],
    },
    Control {
        name: "NIST SP 800-34 3.5",
        asks: "recovery from backup media on another platform is tested, and deficiencies are recorded",
        see: "Who and when; What was recovered; Findings",
        needs: &[Condition::Restored, Condition::Elsewhere],
    },
    Control {
        name: "DORA Art. 12",
        asks: "restoration is tested apart from the source system, against RTO and RPO, with checks of integrity",
        see: "Times; What was recovered",
        needs: &[
            Condition::Restored,
            Condition::Whole,
            Condition::Elsewhere,
            Condition::HasObjectives,
            Condition::InTime,
        ],
    },
];

impl Condition {
    fn holds(self, one: &Rehearsal, drill: &Drill) -> bool {
        match self {
            Condition::Restored => one.verdict() < Verdict::Partial,
            Condition::Whole => !one.is_sample,
            Condition::Elsewhere => drill.elsewhere.contains(&one.name),
            Condition::HasObjectives => one.rpo_wanted_seconds.is_some() && one.rto_wanted_seconds.is_some(),
            Condition::InTime => one.findings.iter().all(|found| found.verdict != Verdict::ObjectiveMissed),
        }
    }

    fn denial(self) -> &'static str {
        match self {
            Condition::Restored => "not everything was restored",
            Condition::Whole => "only a sample was restored",
            Condition::Elsewhere => {
                "the drill is not known to have run on a different machine than the backup"
            }
            Condition::HasObjectives => "`rpo` and `rto` are not both set",
            Condition::InTime => "an objective was missed",
        }
    }
}

impl Control {
    /// Why `drill` is no evidence for this control; empty if it is.
    pub fn unmet(&self, drill: &Drill) -> Vec<String> {
        let all = drill.rehearsals.len();
        let why = |condition: &Condition| match drill
            .rehearsals
            .iter()
            .filter(|one| !condition.holds(one, drill))
            .count()
        {
            short if short == all => Some(condition.denial().to_owned()),
            0 => None,
            short => Some(format!("{} ({short} of {all} jobs)", condition.denial())),
        };
        self.needs.iter().filter_map(why).collect()
    }
}
