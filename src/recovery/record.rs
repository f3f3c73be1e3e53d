//! The record of a drill or a rescue, which is signed: who ran it, when, and the result of each recovery.

use engine::base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::rescue::record::{JobRecovery, RecoveryVerdict};

pub const SCHEMA: &str = "lifeboat.drill/1";
/// Days allowed to resolve a finding: (damage, anything else).
const DUE_DAYS: (i64, i64) = (7, 30);

/// One run of `lifeboat drill` or `lifeboat rescue`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RecoveryRecord {
    /// Always [`SCHEMA`].
    pub schema: String,
    pub id: String,
    pub result: RecoveryVerdict,
    /// True for a rescue, which restores permanently.
    #[serde(default)]
    pub is_rescue: bool,
    /// The result in one sentence.
    #[serde(default)]
    pub summary: String,
    /// The machine that ran the drill.
    pub host: String,
    pub system: String,
    /// The version of lifeboat.
    pub tool: String,
    /// The repository's address, without secrets.
    pub repository: String,
    pub ran_by: String,
    pub approved_by: Option<String>,
    pub started: Timestamp,
    pub finished: Timestamp,
    /// The simulated circumstances, such as a lost replica; empty for an ordinary restore.
    pub scenario: Vec<String>,
    #[serde(rename = "rehearsals")]
    pub jobs: Vec<JobRecovery>,
    /// The names of the jobs whose data is known to come from another machine than this one.
    #[serde(default)]
    pub elsewhere: Vec<String>,
    /// Resources confirmed as removed by the cleanup; `left` lists those that remain.
    pub removed: Vec<String>,
    pub left: Vec<String>,
}

impl RecoveryRecord {
    /// Determines the result, and gives each finding its `owner` and a due date.
    pub fn conclude(&mut self, owner: &str, finished: Timestamp) {
        self.finished = finished;
        for recovery in &mut self.jobs {
            recovery.evaluate_objectives();
            for finding in &mut recovery.findings {
                let days = if finding.verdict == RecoveryVerdict::Damage { DUE_DAYS.0 } else { DUE_DAYS.1 };
                finding.owner = owner.to_owned();
                finding.due = Timestamp { seconds: finished.seconds + days * 86_400, nanos: 0 };
            }
        }
        let worst = self.jobs.iter().map(JobRecovery::verdict).max();
        self.result = worst.unwrap_or(RecoveryVerdict::Partial);
        if !self.left.is_empty() {
            self.result = self.result.max(RecoveryVerdict::Partial);
        }
    }
}

#[cfg(test)]
pub mod tests {
    use engine::base::check::{CheckRecord, CheckResult};

    use super::*;
    use crate::rescue::record::ComparedTotals;

    pub fn drill(jobs: Vec<JobRecovery>) -> RecoveryRecord {
        let empty = serde_json::json!({
            "schema": SCHEMA, "id": "", "result": "passed", "host": "", "system": "", "tool": "",
            "repository": "", "ran_by": "", "approved_by": null, "started": [0, 0], "finished": [0, 0],
            "scenario": [], "rehearsals": [], "removed": [], "left": []
        });
        let mut drill = RecoveryRecord { jobs, ..serde_json::from_value(empty).unwrap() };
        drill.conclude("anna", Timestamp { seconds: 100, nanos: 0 });
        drill
    }

    #[test]
    fn a_drill_that_compared_nothing_has_not_passed() {
        assert_eq!(drill(vec![]).result, RecoveryVerdict::Partial);
        let of = |compared| drill(vec![JobRecovery { compared, ..JobRecovery::default() }]).result;
        assert_eq!(of(ComparedTotals { entries: 3, ..ComparedTotals::default() }), RecoveryVerdict::Partial);
        assert_eq!(of(ComparedTotals { files: 1, ..ComparedTotals::default() }), RecoveryVerdict::Passed);
    }

    #[test]
    fn a_check_that_did_not_run_is_never_listed_as_passed() {
        let compared = ComparedTotals { files: 1, ..ComparedTotals::default() };
        let mut one = JobRecovery { compared, rto_wanted_seconds: Some(8), ..JobRecovery::default() };
        let results = |one: &JobRecovery| {
            let drill = drill(vec![one.clone()]);
            let stored: RecoveryRecord =
                serde_json::from_value(serde_json::to_value(&drill).unwrap()).unwrap();
            assert_eq!(stored.jobs[0].results(), drill.jobs[0].results);
            let words =
                drill.jobs[0].results.iter().map(|it| format!("{} {}", it.subject, it.result.label()));
            (drill.result, Vec::from_iter(words).join(", "))
        };
        one.record_check(CheckRecord::optional("a", CheckResult::Passed));
        one.skip_check("redis", "it only had to start");
        assert_eq!(
            results(&one),
            (RecoveryVerdict::Passed, "a passed, recovery time passed, redis not checked".into())
        );
        one.record_check(CheckRecord::required("b", CheckResult::not_checked("no server")));
        one.record_check(CheckRecord::optional("c", CheckResult::failed("torn")));
        let expected = "a passed, b not checked, c failed, redis not checked, recovery time not checked";
        assert_eq!(results(&one), (RecoveryVerdict::Partial, expected.into()));
    }

    #[test]
    fn the_worst_finding_decides_and_each_has_an_owner_and_a_date() {
        let compared = ComparedTotals { files: 1, ..ComparedTotals::default() };
        let mut late = JobRecovery { compared, rto_seconds: 9.0, ..JobRecovery::default() };
        late.rto_wanted_seconds = Some(8);
        assert_eq!(drill(vec![late.clone()]).result, RecoveryVerdict::ObjectiveMissed);
        late.report(RecoveryVerdict::Damage, "files", "/a", "it is missing");
        let drill = drill(vec![late]);
        assert_eq!(drill.result, RecoveryVerdict::Damage);
        let findings = &drill.jobs[0].findings;
        assert!(findings.iter().all(|finding| finding.owner == "anna" && finding.due.seconds > 100));
    }
}
