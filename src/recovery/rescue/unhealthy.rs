//! Offers the last snapshot in which a project was healthy, if its newest one is not.
//!
//! A scheduled backup may run between a bad upgrade and the moment when somebody notices. `--replace` would then destroy the
//! present data only to restore the same fault. The earlier snapshot is not taken unasked, because it has older data.

use crate::app::context::Context;
use crate::app::exit::Failure;
use crate::base::error_kind::ErrorKind;
use crate::base::time::Timestamp;
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::attachment::Attachment;
use crate::repo::snapshot::choose::{SnapshotList, describe, series};
use crate::rescue::whole::name_of;
use crate::system::container::record::{FAULTS, KIND};
use crate::text::{escape, format};

/// The store's clock, by which `--before` judges, may be this far ahead.
const CLOCK_AHEAD_MAX_SECONDS: i64 = 300;

/// Warns of each of the `newest` snapshots whose project was broken. Fails if the rescue `replaces` what is here.
pub fn offer_healthy(
    newest: &[&Snapshot],
    list: &SnapshotList,
    replaces: bool,
    context: &Context,
) -> Result<(), Failure> {
    for snapshot in newest {
        let own: Vec<&Snapshot> =
            list.snapshots.iter().filter(|one| series(one) == series(snapshot)).collect();
        let faults: Vec<Vec<&str>> = own.iter().map(|one| faults_of(one)).collect();
        let position = own.iter().position(|one| one.id == snapshot.id).unwrap_or_default();
        let Some(healthy) = last_healthy(&faults[..=position]) else { continue };
        let command = |time: Timestamp| {
            let (name, more) = (escape::shell(&name_of(snapshot)), if replaces { " --replace" } else { "" });
            format!("lifeboat rescue {name} --target /{more} --before {}", format::rfc3339(time))
        };
        let text = format!(
            "the project was not healthy in its newest snapshot, {}: {}",
            describe(snapshot),
            faults[position].join(", ")
        );
        let offer = format!(
            "it was last healthy in {}; to go back to that, and lose all later data: {}",
            describe(own[healthy]),
            command(time_between(own[healthy], own[healthy + 1]))
        );
        if replaces {
            let now = context.clock.now();
            let newest =
                command(Timestamp { seconds: now.seconds.max(snapshot.finished.seconds) + 1, nanos: 0 });
            return Err(Failure::new(ErrorKind::Partial, format!("nothing was changed: {text}"))
                .hint(format!("{offer}\nto restore the newest all the same: {newest}")));
        }
        context.output.warning(&format!("{text}; {offer}"));
    }
    Ok(())
}

/// The lines of the detail `FAULTS`. Earlier releases have recorded none.
fn faults_of(snapshot: &Snapshot) -> Vec<&str> {
    let is_project = |attachment: &&Attachment| attachment.kind == KIND;
    let recorded =
        snapshot.attachments.iter().find(is_project).and_then(|project| project.details.get(FAULTS));
    recorded.map(|text| text.lines().collect()).unwrap_or_default()
}

/// The position of the last snapshot before the newest that is healthy, given the `faults` of each, oldest first. `None` if the
/// newest is. A service that has been broken in every snapshot does not count.
fn last_healthy(faults: &[Vec<&str>]) -> Option<usize> {
    let service = |fault: &str| fault.split(' ').next().map(str::to_owned);
    let is_lasting =
        |fault: &&str| faults.iter().all(|own| own.iter().any(|other| service(other) == service(fault)));
    faults.iter().rposition(|own| own.iter().all(is_lasting)).filter(|at| at + 1 < faults.len())
}

/// A time for `--before` that chooses `wanted`, and not the snapshot `next` after it. A typed second means its end.
fn time_between(wanted: &Snapshot, next: &Snapshot) -> Timestamp {
    let latest = (next.time.seconds - 1).min(wanted.finished.seconds + CLOCK_AHEAD_MAX_SECONDS);
    Timestamp { seconds: latest.max(wanted.finished.seconds), nanos: 0 }
}

#[cfg(test)]
mod tests {
    use super::last_healthy;

    #[test]
    fn only_a_service_that_was_healthy_before_leads_to_an_earlier_snapshot() {
        let (web, cron) = ("web kept restarting", "cron had exited with status 1");
        assert_eq!(last_healthy(&[vec![], vec![], vec![web], vec![web]]), Some(1));
        assert_eq!(last_healthy(&[vec![], vec![web], vec![]]), None);
        assert_eq!(last_healthy(&[vec![web], vec![web]]), None);
        assert_eq!(last_healthy(&[vec![cron], vec!["cron kept restarting"], vec![cron, web]]), Some(1));
    }
}
