//! Decides when a new drill is due. A drill expires with age, or when the job, the program or the operating
//! system changes.

use std::time::Duration;

use engine::base::time::Timestamp;
use engine::text::format;

use crate::drill::record::Drill;
use crate::rescue::record::{Rehearsal, Verdict};

/// How long a drill is valid by default: a quarter of a year.
pub const EVERY: Duration = Duration::from_secs(90 * 86_400);

/// The current circumstances, with which a drill is compared.
pub struct Circumstances<'a> {
    pub time: Timestamp,
    pub every: Duration,
    /// The version of lifeboat.
    pub tool: &'a str,
    pub system: &'a str,
    /// The hash of the plan that a drill would use today, if it is known.
    pub plan: Option<&'a str>,
}

/// Why a new drill is due; `None` while this one is valid.
pub fn due(drill: &Drill, rehearsal: &Rehearsal, now: &Circumstances<'_>) -> Option<String> {
    let age = now.time.seconds.saturating_sub(drill.finished.seconds).max(0) as u64;
    if matches!(rehearsal.verdict(), Verdict::Damage | Verdict::Partial) {
        Some("it did not pass".into())
    } else if now.plan.is_some_and(|plan| plan != rehearsal.plan) {
        Some("what is backed up has changed".into())
    } else if drill.tool != now.tool {
        Some(format!("it ran with lifeboat {}", drill.tool))
    } else if drill.system != now.system {
        Some(format!("it ran on {}", drill.system))
    } else if age > now.every.as_secs() {
        Some(format!("it is {} old", format::duration(Duration::from_secs(age))))
    } else {
        None
    }
}

pub fn last<'a>(drills: &'a [Drill], name: &str) -> Option<(&'a Drill, &'a Rehearsal)> {
    drills.iter().rev().find_map(|drill| {
        let rehearsal = drill.rehearsals.iter().find(|rehearsal| rehearsal.name == name)?;
        Some((drill, rehearsal))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::drill::record::tests::drill;

    #[test]
    fn time_the_tool_the_system_the_job_and_a_failure_make_a_new_drill_due() {
        let drill = drill(vec![Rehearsal { plan: "p".into(), ..Rehearsal::default() }]);
        let mut rehearsal = Rehearsal { plan: "p".into(), ..Rehearsal::default() };
        let time = Timestamp { seconds: drill.finished.seconds + 10, nanos: 0 };
        let now =
            |time, tool, system, plan| Circumstances { time, every: EVERY, tool, system, plan: Some(plan) };
        let late = Timestamp { seconds: time.seconds + EVERY.as_secs() as i64, nanos: 0 };
        assert_eq!(due(&drill, &rehearsal, &now(time, "", "", "p")), None);
        for (now, why) in [
            (now(time, "2", "", "p"), "it ran with lifeboat"),
            (now(time, "", "other", "p"), "it ran on"),
            (now(time, "", "", "q"), "has changed"),
            (now(late, "", "", "p"), "90 d 00 h old"),
        ] {
            let said = due(&drill, &rehearsal, &now).unwrap();
            assert!(said.contains(why), "{said}");
        }
        rehearsal.find(Verdict::Damage, "files", "/a", "it is missing");
        assert!(due(&drill, &rehearsal, &now(time, "", "", "p")).is_some());
    }
}
