//! The record of a drill or a rescue, which is signed: who ran it, when, and the result of each recovery.

use engine::base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::rescue::record::{Rehearsal, Verdict};

pub const SCHEMA: &str = "lifeboat.drill/1";
/// Days allowed to resolve a finding: (damage, anything else).
const DUE_DAYS: (i64, i64) = (7, 30);

/// One run of `lifeboat drill` or `lifeboat rescue`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Drill {
    /// Always [`SCHEMA`].
    pub schema: String,
    pub id: String,
    pub result: Verdict,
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
    pub rehearsals: Vec<Rehearsal>,
    /// The names of the jobs whose data is known to come from another machine than this one.
    #[serde(default)]
    pub elsewhere: Vec<String>,
    /// Resources confirmed as removed by the cleanup; `left` lists those that remain.
    pub removed: Vec<String>,
    pub left: Vec<String>,
}

impl Drill {
    /// Determines the result, and gives each finding its `owner` and a date.
    pub fn conclude(&mut self, owner: &str, finished: Timestamp) {
        self.finished = finished;
        for rehearsal in &mut self.rehearsals {
            rehearsal.judge();
            for finding in &mut rehearsal.findings {
                let days = if finding.verdict == Verdict::Damage { DUE_DAYS.0 } else { DUE_DAYS.1 };
                finding.owner = owner.to_owned();
                finding.due = Timestamp { seconds: finished.seconds + days * 86_400, nanos: 0 };
            }
        }
        let worst = self.rehearsals.iter().map(Rehearsal::verdict).max();
        self.result = worst.unwrap_or(Verdict::Partial);
        if !self.left.is_empty() {
            self.result = self.result.max(Verdict::Partial);
        }
    }
}

#[cfg(test)]
pub mod tests {
    use engine::base::check::{CheckRecord, CheckResult};

    use super::*;
    use crate::rescue::record::Counts;

    pub fn drill(rehearsals: Vec<Rehearsal>) -> Drill {
        let empty = serde_json::json!({
            "schema": SCHEMA, "id": "", "result": "passed", "host": "", "system": "", "tool": "",
            "repository": "", "ran_by": "", "approved_by": null, "started": [0, 0], "finished": [0, 0],
            "scenario": [], "rehearsals": [], "removed": [], "left": []
        });
        let mut drill = Drill { rehearsals, ..serde_json::from_value(empty).unwrap() };
        drill.conclude("anna", Timestamp { seconds: 100, nanos: 0 });
        drill
    }

    #[test]
    fn a_drill_that_compared_nothing_has_not_passed() {
        assert_eq!(drill(vec![]).result, Verdict::Partial);
        let of = |compared| drill(vec![Rehearsal { compared, ..Rehearsal::default() }]).result;
        assert_eq!(of(Counts { entries: 3, ..Counts::default() }), Verdict::Partial);
        assert_eq!(of(Counts { files: 1, ..Counts::default() }), Verdict::Passed);
    }

    #[test]
    fn a_check_that_did_not_run_is_never_listed_as_passed() {
        let compared = Counts { files: 1, ..Counts::default() };
        let mut one = Rehearsal { compared, rto_wanted_seconds: Some(8), ..Rehearsal::default() };
        let results = |one: &Rehearsal| {
            let drill = drill(vec![one.clone()]);
            let stored: Drill = serde_json::from_value(serde_json::to_value(&drill).unwrap()).unwrap();
            assert_eq!(stored.rehearsals[0].results(), drill.rehearsals[0].results);
            let words =
                drill.rehearsals[0].results.iter().map(|it| format!("{} {}", it.subject, it.result.word()));
            (drill.result, Vec::from_iter(words).join(", "))
        };
        one.record(CheckRecord::optional("a", CheckResult::Passed));
        one.skip("redis", "it only had to start");
        assert_eq!(
            results(&one),
            (Verdict::Passed, "a passed, recovery time passed, redis not checked".into())
        );
        one.record(CheckRecord::required("b", CheckResult::not_checked("no server")));
        one.record(CheckRecord::optional("c", CheckResult::failed("torn")));
        let expected = "a passed, b not checked, c failed, redis not checked, recovery time not checked";
        assert_eq!(results(&one), (Verdict::Partial, expected.into()));
    }

    #[test]
    fn the_worst_finding_decides_and_each_has_an_owner_and_a_date() {
        let compared = Counts { files: 1, ..Counts::default() };
        let mut late = Rehearsal { compared, rto_seconds: 9.0, ..Rehearsal::default() };
        late.rto_wanted_seconds = Some(8);
        assert_eq!(drill(vec![late.clone()]).result, Verdict::ObjectiveMissed);
        late.find(Verdict::Damage, "files", "/a", "it is missing");
        let drill = drill(vec![late]);
        assert_eq!(drill.result, Verdict::Damage);
        let findings = &drill.rehearsals[0].findings;
        assert!(findings.iter().all(|finding| finding.owner == "anna" && finding.due.seconds > 100));
    }
}
