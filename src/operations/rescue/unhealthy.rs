//! Offers the last snapshot in which a project was healthy, if its newest one is not.
//!
//! A scheduled backup may run between a bad upgrade and the moment when somebody notices. `--replace` would then
//! destroy the present data only to restore the same fault. The earlier snapshot is not chosen automatically, because
//! it has older data.

use context::Context;
use context::exit::Failure;
use engine::base::error_kind::ErrorKind;
use engine::base::time::Timestamp;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::Attachment;
use engine::repo::snapshot::choose::{SnapshotList, describe, series};
use engine::text::{escape, format};
use machine::container::record::{FAULTS_KEY, IMAGES_KEY, KIND};
use recovery::rescue::components::name_of;

/// The store's clock, which `--before` relies on, may be this far ahead.
const CLOCK_AHEAD_MAX_SECONDS: i64 = 300;
/// The user is unlikely to want to undo an upgrade older than this.
const UPGRADE_AGE_MAX_SECONDS: i64 = 7 * 24 * 60 * 60;

/// Warns of each of the `newest` snapshots whose project was broken. Fails if the rescue `replaces` what is here.
pub(crate) fn offer_healthy(
    newest: &[&Snapshot],
    list: &SnapshotList,
    replaces: bool,
    context: &Context,
) -> Result<(), Failure> {
    for snapshot in newest {
        let job_snapshots: Vec<&Snapshot> =
            list.snapshots.iter().filter(|one| series(one) == series(snapshot)).collect();
        let position = job_snapshots.iter().position(|one| one.id == snapshot.id).unwrap_or_default();
        let [faults, images] = [FAULTS_KEY, IMAGES_KEY]
            .map(|name| Vec::from_iter(job_snapshots[..=position].iter().map(|one| lines_of(one, name))));
        let command = |time: Timestamp| {
            let (name, replace_option) =
                (escape::shell(&name_of(snapshot)), if replaces { " --replace" } else { "" });
            format!("lifeboat rescue {name} --target /{replace_option} --before {}", format::rfc3339(time))
        };
        let describe_rollback = |at: usize| {
            let command = command(time_between(job_snapshots[at], job_snapshots[at + 1]));
            format!(
                "{}; to roll back to that snapshot, and lose all later data: {command}",
                describe(job_snapshots[at])
            )
        };
        let Some(healthy) = last_healthy(&faults) else {
            let is_recent = |at: &usize| {
                snapshot.time.seconds - job_snapshots[at + 1].time.seconds < UPGRADE_AGE_MAX_SECONDS
            };
            if let Some(index) = last_before_upgrade(&images, &faults).filter(is_recent).filter(|_| replaces)
            {
                context.output.warning(&format!(
                    "the newest snapshot was taken after an upgrade, so restoring it does not undo it; the last one before the upgrade is {}",
                    describe_rollback(index)
                ));
            }
            continue;
        };
        let text = format!(
            "the project was not healthy in its newest snapshot, {}: {}",
            describe(snapshot),
            faults[position].join(", ")
        );
        let mut offer = format!("it was last healthy in {}", describe_rollback(healthy));
        if let Some(index) = last_with_fewer_faults(&faults).filter(|at| *at > healthy) {
            offer = format!("only {} in {}\n{offer}", faults[index].join(", "), describe_rollback(index));
        }
        if replaces {
            let now = context.clock.now();
            let newest =
                command(Timestamp { seconds: now.seconds.max(snapshot.finished.seconds) + 1, nanos: 0 });
            return Err(Failure::new(ErrorKind::Partial, format!("nothing was changed: {text}"))
                .hint(format!("{offer}\nto restore the newest snapshot anyway: {newest}")));
        }
        context.output.warning(&format!("{text}; {offer}"));
    }
    Ok(())
}

/// The lines of the project's detail `name`. Earlier releases have recorded none.
fn lines_of<'s>(snapshot: &'s Snapshot, name: &str) -> Vec<&'s str> {
    let is_project = |attachment: &&Attachment| attachment.kind == KIND;
    let recorded = snapshot.attachments.iter().find(is_project).and_then(|project| project.details.get(name));
    recorded.map(|text| text.lines().collect()).unwrap_or_default()
}

/// The service that a `line` of a detail is about.
fn service(line: &str) -> Option<&str> {
    line.split(' ').next()
}

/// The position of the last snapshot in which a service had another image than in the newest, and no more were broken, given
/// the `images` and `faults` of each.
fn last_before_upgrade(images: &[Vec<&str>], faults: &[Vec<&str>]) -> Option<usize> {
    let (newest, current_faults) = (images.last()?, faults.last()?);
    let is_still_faulty = |fault: &&str| current_faults.iter().any(|other| service(other) == service(fault));
    let differs =
        |line: &&str| !newest.contains(line) && newest.iter().any(|new| service(new) == service(line));
    images
        .iter()
        .zip(faults)
        .rposition(|(own, faults)| own.iter().any(differs) && faults.iter().all(is_still_faulty))
}

/// The position of the last snapshot in which a service that is now broken was healthy.
fn last_with_fewer_faults(faults: &[Vec<&str>]) -> Option<usize> {
    let newest = faults.last()?;
    faults.iter().rposition(|own| newest.iter().any(|new| own.iter().all(|old| service(old) != service(new))))
}

/// The position of the last snapshot before the newest that is healthy, given the `faults` of each, oldest first. `None` if the
/// newest is. A service that has been broken in every snapshot does not count.
fn last_healthy(faults: &[Vec<&str>]) -> Option<usize> {
    let is_always_faulty =
        |fault: &&str| faults.iter().all(|own| own.iter().any(|other| service(other) == service(fault)));
    faults.iter().rposition(|own| own.iter().all(is_always_faulty)).filter(|at| at + 1 < faults.len())
}

/// A time for `--before` that chooses `wanted`, and not the snapshot `next` after it. A time given in seconds includes
/// that whole second.
fn time_between(wanted: &Snapshot, next: &Snapshot) -> Timestamp {
    let latest = (next.time.seconds - 1).min(wanted.finished.seconds + CLOCK_AHEAD_MAX_SECONDS);
    Timestamp { seconds: latest.max(wanted.finished.seconds), nanos: 0 }
}

#[cfg(test)]
mod tests {
    use super::{last_before_upgrade, last_healthy, last_with_fewer_faults};

    #[test]
    fn a_sidecar_that_was_never_well_does_not_hide_the_snapshot_before_the_upgrade() {
        let (web, side) = ("web kept restarting", "side failed its health check");
        let faults = [vec![], vec![side], vec![side, web]];
        assert_eq!((last_healthy(&faults), last_with_fewer_faults(&faults)), (Some(0), Some(1)));
    }

    #[test]
    fn an_upgrade_is_another_image_of_the_same_service_and_a_broken_one_is_not_offered() {
        let images = [vec!["web 1"], vec!["web 3"], vec!["web 2"], vec!["web 2"]];
        let mut faults = vec![vec![]; 4];
        assert_eq!(last_before_upgrade(&images, &faults), Some(1));
        faults[1].push("web kept restarting");
        assert_eq!(last_before_upgrade(&images, &faults), Some(0));
        assert_eq!(last_before_upgrade(&[vec!["web 1", "old 3"], vec!["web 1", "db 2"]], &faults[2..]), None);
    }

    #[test]
    fn only_a_service_that_was_healthy_before_leads_to_an_earlier_snapshot() {
        let (web, cron) = ("web kept restarting", "cron had exited with status 1");
        assert_eq!(last_healthy(&[vec![], vec![], vec![web], vec![web]]), Some(1));
        assert_eq!(last_healthy(&[vec![], vec![web], vec![]]), None);
        assert_eq!(last_healthy(&[vec![web], vec![web]]), None);
        assert_eq!(last_healthy(&[vec![cron], vec!["cron kept restarting"], vec![cron, web]]), Some(1));
    }
}
