//! The daily digest: one message about all hosts. It is sent even if there are no problems, so a missing digest
//! indicates a failure.

use engine::text::format;

use crate::health::host_list::MuteKind;
use crate::health::overview::{ProblemSubjects, hosts, verdict};
use crate::health::report::{HealthReport, format_elapsed, title};
use crate::health::screen::data_source;
use crate::notify::digest::KIND;
use crate::notify::entry::OutboxEntry;
use crate::notify::event::{EventOutcome, NotifyEvent};

/// The digest lists at most this many problems.
const LISTED_MAX: usize = 50;

/// The digest as an event. `open_alarms` has the unresolved alarms.
pub fn digest(health: &HealthReport, open_alarms: &[OutboxEntry]) -> NotifyEvent {
    let hosts = hosts(health);
    let subjects = ProblemSubjects::of(health);
    let problems = hosts.iter().flat_map(|host| &host.problems).take(LISTED_MAX);
    let mut parts: Vec<String> =
        problems.map(|one| format!("{}: {}\n    {}", subjects.title(one), one.text, one.command)).collect();
    if let Some(more) = health.problems.len().checked_sub(LISTED_MAX).filter(|more| *more > 0) {
        parts.push(format!("And {more} more: lifeboat status"));
    }
    for entry in open_alarms {
        let acknowledged_by = entry.acknowledged.first().map(|ack| format!("Acknowledged by {}", ack.by));
        let state = acknowledged_by.or_else(|| entry.is_flapping().then(|| "Flapping".to_owned()));
        parts.extend(state.map(|state| format!("{state}: {}", entry.event.title)));
    }
    let healthy: Vec<_> = hosts.iter().filter(|host| host.problems.is_empty() && !host.is_stale).collect();
    let jobs = healthy.iter().flat_map(|host| &host.jobs);
    if let Some((time, job)) =
        jobs.filter_map(|job| Some((job.backed_up?, job))).min_by_key(|(time, _)| *time)
    {
        let count = format::pluralize(healthy.len() as u64, "host has", "hosts have");
        let age = format_elapsed(time, health.time);
        parts.push(format!("{count} no problems. Their oldest backup, of {}, is {age} old.", job.title()));
    }
    let paused = health.resting.iter().filter(|one| one.rest.state == MuteKind::Paused).take(LISTED_MAX);
    parts.extend(paused.map(|one| format!("{}: {}", title(&one.host, &one.job), one.rest)));
    parts.push(data_source(health));
    let subject = format!("Backups today: {}", verdict(health, &hosts).1);
    NotifyEvent::new(health.time, &health.host, KIND, EventOutcome::Notice, "daily", subject)
        .with_text(parts.join("\n\n"))
}
