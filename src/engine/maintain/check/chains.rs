//! Reports on snapshot status: unreadable records, losses, and forks in the hosts' chains.

use std::collections::{BTreeMap, HashSet};

use crate::base::error_kind::chain;
use crate::base::ids::{ObjectHash, SnapshotId};
use crate::maintain::check::CheckContext;
use crate::maintain::check::error::CheckError;
use crate::maintain::check::report::{FindingCollector, NO_LOSS};
use crate::maintain::check::segments::{PublishedSegments, SessionSegments};
use crate::maintain::undelete;
use crate::repo::remedy::Remedy;
use crate::repo::snapshot::{Snapshot, snapshot_key};
use crate::repo::status::loss::LossEvidence;
use crate::repo::status::{SnapshotStatus, SnapshotStatuses, compute};
use crate::repo::validity::visible::describe_revoked;
use crate::store::kind::ObjectKind;
use crate::text::format;

/// Reads every snapshot and reports problems with its status; returns the visible snapshots, oldest first.
pub(crate) fn check_snapshots(
    context: &CheckContext<'_>,
    published: &PublishedSegments,
    findings: &mut FindingCollector,
) -> Result<Vec<Snapshot>, CheckError> {
    let repository = context.repository.repository();
    let statuses =
        if context.is_historical { compute::historical(repository) } else { compute::current(repository) }?;
    for (entry, status) in statuses.stored() {
        context.check_interrupt()?;
        let key = snapshot_key(&entry.host, &entry.id);
        findings.counts.snapshots +=
            u64::from(matches!(status, SnapshotStatus::Visible | SnapshotStatus::Unreadable));
        match (&entry.snapshot, status) {
            (Ok(snapshot), SnapshotStatus::Visible) if !published.is_merged => {
                check_segments_of(snapshot, &published.sessions, &key, findings);
            }
            (Err(error), SnapshotStatus::Unreadable) if error.is_withheld() => {
                findings.add_unchecked(&format!("snapshot {}", entry.id.short()), chain(error));
                findings.withheld = Some(error.kind());
            }
            (Err(error), SnapshotStatus::Unreadable) => {
                let remedy = statuses.remedy_for_unreadable(entry.id);
                let finding = findings.add_damage("snapshot-damaged", key, chain(error), remedy);
                findings.add_lost_snapshot(finding, &entry.id.to_string());
            }
            _ => {}
        }
    }
    let revivable = revivable(context, &statuses);
    statuses.losses().iter().for_each(|loss| report_loss(&loss.evidence, &revivable, findings));
    report_forks(&statuses, findings);
    if statuses.has_no_records() && findings.counts.sessions == 0 && !published.described_packs.is_empty() {
        let message = "the repository has data, but no snapshot";
        let finding =
            findings.add_damage("no-snapshot", ObjectKind::Snapshot.prefix(), message, Remedy::Backup);
        findings.explain(finding, "nothing can be restored");
    }
    // After a `prune`, the segments of a forgotten snapshot stay for as long as others need its packs.
    if !published.is_merged {
        check_uncommitted_sessions(&published.sessions, &statuses, findings);
    }
    report_remarks(&statuses, findings);
    Ok(statuses.snapshots(SnapshotStatus::Visible).cloned().collect())
}

/// The snapshots that count as lost only because they are void: all their data is there.
fn revivable(context: &CheckContext<'_>, statuses: &SnapshotStatuses) -> HashSet<SnapshotId> {
    let is_lost = |id: SnapshotId| {
        let mut evidence = statuses.unaccepted_losses().map(|loss| &loss.evidence);
        evidence.any(|one| matches!(one, LossEvidence::Head { id: lost, .. } | LossEvidence::Returned { id: lost, .. } if *lost == id))
    };
    let (visibility, void) = (statuses.visibility(), statuses.snapshots(SnapshotStatus::Void));
    let void = Vec::from_iter(void.filter(|one| visibility.is_collected(one) && is_lost(one.id)));
    let whole = undelete::with_all_data(
        context.repository.repository(),
        (&void, &visibility.epoch),
        context.interrupt,
    );
    // The rest of the check reports what cannot be read.
    whole.into_iter().flatten().map(|one| one.id).collect()
}

fn report_loss(evidence: &LossEvidence, revivable: &HashSet<SnapshotId>, findings: &mut FindingCollector) {
    let remedy = match evidence {
        LossEvidence::Head { id, .. } | LossEvidence::Returned { id, .. } if revivable.contains(id) => {
            Remedy::Undelete { snapshots: vec![*id] }
        }
        LossEvidence::Expected { id } => Remedy::accept(id.to_string()),
        LossEvidence::Protection { id } => Remedy::Release { snapshot: *id },
        _ => Remedy::accept(evidence.object()),
    };
    let finding = findings.add_damage(evidence.code(), evidence.object(), evidence.description(), remedy);
    findings.add_parts(finding, evidence.parts());
    findings.add_witnesses(finding, evidence.chain_tips());
    match evidence {
        LossEvidence::Expected { id }
        | LossEvidence::Unlisted { id, .. }
        | LossEvidence::Returned { id, .. } => {
            findings.add_lost_snapshot(finding, &id.to_string());
        }
        LossEvidence::Head { host, id, followers: successors } => {
            findings
                .successors
                .extend(successors.iter().map(|next| (evidence.object(), snapshot_key(host, next))));
            findings.add_lost_snapshot(finding, &id.to_string());
        }
        LossEvidence::Protection { id } => {
            let text =
                format!("the snapshot is intact; run `lifeboat protect {}` to protect it again", id.short());
            findings.explain(finding, text);
        }
        LossEvidence::Gap { lost_tips: grown, .. } if grown.is_empty() => {
            findings.explain(finding, "the missing snapshot cannot be restored; the others can");
        }
        LossEvidence::Gap { lost_tips: grown, .. } => {
            let ids: Vec<String> = grown.iter().map(SnapshotId::to_string).collect();
            let text = "cannot be restored either: lost after this gap was accepted";
            findings.explain(finding, format!("{} {text}", ids.join(", ")));
        }
    }
}

/// Mentions snapshots that are incomplete, or hidden because their key was removed.
fn report_remarks(statuses: &SnapshotStatuses, findings: &mut FindingCollector) {
    let partial_count =
        statuses.snapshots(SnapshotStatus::Visible).filter(|one| one.faults > 0).count() as u64;
    if partial_count > 0 {
        let count = format::pluralize(partial_count, "snapshot was", "snapshots were");
        findings.add_remark(format!(
            "{count} already incomplete when created, copied or repaired; see `lifeboat snapshots`"
        ));
    }
    let readable = statuses.stored().flat_map(|(entry, _)| &entry.snapshot);
    let revoked = readable.filter(|one| statuses.visibility().is_revoked(one));
    if let Some(text) = describe_revoked(&revoked.map(|one| one.host.as_str()).collect::<Vec<_>>()) {
        findings.add_remark(text);
    }
}

/// Checks the session's segments against the count and last hash recorded in the snapshot.
fn check_segments_of(
    snapshot: &Snapshot,
    sessions: &SessionSegments,
    key: &str,
    findings: &mut FindingCollector,
) {
    let links = sessions.get(&snapshot.id).map_or(&[][..], Vec::as_slice);
    let last = links.last().map(|link| link.hash);
    if links.len() as u64 == u64::from(snapshot.segments) && last == snapshot.last_segment {
        return;
    }
    let message = if links.len() as u64 == u64::from(snapshot.segments) {
        "the last segment of its session is not the one that the snapshot refers to".to_owned()
    } else {
        format!("{} of its {} segments are readable", links.len(), snapshot.segments)
    };
    findings.add_damage("snapshot-segments", key, message, Remedy::Repair);
}

fn report_forks(statuses: &SnapshotStatuses, findings: &mut FindingCollector) {
    let mut successors: BTreeMap<(&str, Option<ObjectHash>), Vec<&Snapshot>> = BTreeMap::new();
    for (entry, _) in statuses.stored() {
        if let Ok(snapshot) = &entry.snapshot {
            successors.entry((&entry.host, snapshot.previous)).or_default().push(snapshot);
        }
    }
    for ((host, previous), mut links) in successors.into_iter().filter(|(_, links)| links.len() > 1) {
        links.sort_by_key(|link| (link.sequence, link.id));
        // A machine that knows of a snapshot on a replica that is away skips its number, which a clone would not.
        if previous.is_some() && links.windows(2).all(|pair| pair[0].sequence != pair[1].sequence) {
            continue;
        }
        let ids: Vec<String> = links.iter().map(|link| link.id.short()).collect();
        let (code, message) = match previous {
            None => ("chain-roots", format!("host {host} has several first snapshots: {}", ids.join(", "))),
            Some(_) => ("chain-fork", format!("snapshots {} have the same predecessor", ids.join(", "))),
        };
        let advice = "this happens after a machine was cloned, or its state directory was lost or \
                      restored; otherwise someone else is using that host's key";
        let finding =
            findings.add_warning(code, format!("{}{host}/", ObjectKind::Snapshot.prefix()), message, advice);
        findings.explain(finding, NO_LOSS);
    }
}

fn check_uncommitted_sessions(
    sessions: &SessionSegments,
    statuses: &SnapshotStatuses,
    findings: &mut FindingCollector,
) {
    let committed: HashSet<SnapshotId> =
        statuses.stored().flat_map(|(entry, _)| &entry.snapshot).map(|one| one.id).collect();
    let uncommitted_count = sessions.keys().filter(|id| !committed.contains(id)).count();
    if uncommitted_count > 0 {
        findings.add_remark(format!(
            "{} stored data but no readable snapshot: still running, interrupted (the next backup reuses \
             the data), or the snapshot was removed",
            format::pluralize(uncommitted_count as u64, "backup has", "backups have")
        ));
    }
}
