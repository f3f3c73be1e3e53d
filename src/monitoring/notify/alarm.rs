//! Alarm texts for missed objectives: the problem, its age, what was tried, and the command to run.

use std::time::Duration;

use engine::base::time::Timestamp;
use engine::text::format::{count, weekday_or_date};

/// A recurring task that is overdue.
pub struct OverdueTask<'a> {
    pub host: &'a str,
    /// The job or repository.
    pub name: &'a str,
    /// The kind of task, such as `backup`.
    pub noun: &'a str,
    pub last_success: Option<Timestamp>,
    /// The maximum age of the last success.
    pub max_age: Option<Duration>,
}

impl OverdueTask<'_> {
    /// The subject for a run that has just failed. It reports the task as overdue only if the limit has passed.
    pub fn failure_title(&self, now: Timestamp) -> String {
        let OverdueTask { host, name, noun, last_success, max_age } = self;
        let age = last_success.map(|last| now.seconds.saturating_sub(last.seconds).max(0));
        match age.filter(|age| max_age.is_none_or(|limit| age.unsigned_abs() <= limit.as_secs())) {
            Some(age) => {
                format!("{host}: {noun} of {name} failed; the last good one is {} old", format_age(age))
            }
            None => self.title(now),
        }
    }

    /// The subject: `web1: no successful backup of home since Tuesday 02:17 (31 h; the limit is 26 h)`.
    pub(crate) fn title(&self, now: Timestamp) -> String {
        let OverdueTask { host, name, noun, last_success, max_age: limit } = self;
        let limit_text = limit.map(|limit| {
            let limit = format_age(i64::try_from(limit.as_secs()).unwrap_or(i64::MAX));
            format!("the limit is {limit}")
        });
        let since = last_success.map(|last| format!(" since {}", weekday_or_date(last, now)));
        let age = last_success.map(|last| format_age(now.seconds.saturating_sub(last.seconds)));
        let facts: Vec<String> = age.into_iter().chain(limit_text).collect();
        let facts = if facts.is_empty() { String::new() } else { format!(" ({})", facts.join("; ")) };
        format!("{host}: no successful {noun} of {name}{}{facts}", since.unwrap_or_else(|| " yet".into()))
    }
}

/// The message body. The command follows the first line of `details`, because SMS texts get truncated.
pub fn alarm_body(details: &str, command: &str) -> String {
    // Programs such as psql continue a message on a line that begins with a tab, which may be escaped.
    let details = details.replace("\n\t", " ").replace("\n\\t", " ");
    let (first, rest) = details.trim().split_once('\n').unwrap_or((details.trim(), ""));
    let parts = [first, &format!("Type: {command}"), rest.trim()];
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("\n\n")
}

/// A duration in minutes, then hours up to three days, then days.
fn format_age(seconds: i64) -> String {
    let minutes = u64::try_from(seconds).unwrap_or(0) / 60;
    match minutes {
        0..120 => format!("{minutes} min"),
        120..4320 => format!("{} h", minutes / 60),
        _ => format!("{} days", count(minutes / 1440)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_subject_says_what_is_unprotected_since_when_and_how_long_that_may_be() {
        let now = Timestamp { seconds: 1_767_312_000, nanos: 0 };
        let last = Timestamp { seconds: now.seconds - 31 * 3600, nanos: 0 };
        let mut lapse = OverdueTask {
            host: "web1",
            name: "home",
            noun: "backup",
            last_success: Some(last),
            max_age: None,
        };
        lapse.max_age = Some(Duration::from_secs(26 * 3600));
        let title = lapse.title(now);
        let day = weekday_or_date(last, now);
        assert_eq!(
            title,
            format!("web1: no successful backup of home since {day} (31 h; the limit is 26 h)")
        );
        lapse.last_success = None;
        assert_eq!(lapse.title(now), "web1: no successful backup of home yet (the limit is 26 h)");
    }
}
