//! Decides when a new drill is due. A drill expires with age, or when the job, the program or the operating
//! system changes.

use std::time::Duration;

use engine::base::time::Timestamp;
use engine::text::format;

use crate::record::RecoveryRecord;
use crate::rescue::record::{JobRecovery, RecoveryVerdict};

/// How long a drill is valid by default: a quarter of a year.
pub const DEFAULT_INTERVAL: Duration = Duration::from_secs(90 * 86_400);

/// The current circumstances, with which a drill is compared.
pub struct DrillConditions<'a> {
    pub time: Timestamp,
    pub interval: Duration,
    /// The version of lifeboat.
    pub tool_version: &'a str,
    pub system: &'a str,
    /// The hash of the plan that a drill would use today, if it is known.
    pub plan_hash: Option<&'a str>,
}

/// Why a new drill is due; `None` while this one is valid.
pub fn due(drill: &RecoveryRecord, recovery: &JobRecovery, now: &DrillConditions<'_>) -> Option<String> {
    let age = now.time.seconds.saturating_sub(drill.finished.seconds).max(0) as u64;
    if matches!(recovery.verdict(), RecoveryVerdict::Damage | RecoveryVerdict::Partial) {
        Some("it did not pass".into())
    } else if now.plan_hash.is_some_and(|plan| plan != recovery.plan) {
        Some("the scope of the backup has changed".into())
    } else if drill.tool != now.tool_version {
        Some(format!("it ran with lifeboat {}", drill.tool))
    } else if drill.system != now.system {
        Some(format!("it ran on {}", drill.system))
    } else if age > now.interval.as_secs() {
        Some(format!("it is {} old", format::duration(Duration::from_secs(age))))
    } else {
        None
    }
}

pub fn last<'a>(drills: &'a [RecoveryRecord], name: &str) -> Option<(&'a RecoveryRecord, &'a JobRecovery)> {
    drills.iter().rev().find_map(|drill| {
        let recovery = drill.jobs.iter().find(|recovery| recovery.name == name)?;
        Some((drill, recovery))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::tests::drill;

    #[test]
    fn time_the_tool_the_system_the_job_and_a_failure_make_a_new_drill_due() {
        let drill = drill(vec![JobRecovery { plan: "p".into(), ..JobRecovery::default() }]);
        let mut recovery = JobRecovery { plan: "p".into(), ..JobRecovery::default() };
        let time = Timestamp { seconds: drill.finished.seconds + 10, nanos: 0 };
        let now = |time, tool, system, plan| DrillConditions {
            time,
            interval: DEFAULT_INTERVAL,
            tool_version: tool,
            system,
            plan_hash: Some(plan),
        };
        let late = Timestamp { seconds: time.seconds + DEFAULT_INTERVAL.as_secs() as i64, nanos: 0 };
        assert_eq!(due(&drill, &recovery, &now(time, "", "", "p")), None);
        for (now, why) in [
            (now(time, "2", "", "p"), "it ran with lifeboat"),
            (now(time, "", "other", "p"), "it ran on"),
            (now(time, "", "", "q"), "has changed"),
            (now(late, "", "", "p"), "90 d 00 h old"),
        ] {
            let said = due(&drill, &recovery, &now).unwrap();
            assert!(said.contains(why), "{said}");
        }
        recovery.report(RecoveryVerdict::Damage, "files", "/a", "it is missing");
        assert!(due(&drill, &recovery, &now(time, "", "", "p")).is_some());
    }
}
