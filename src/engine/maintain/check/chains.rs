//! Checks snapshots: each can be opened and is signed, and each host's snapshots form one chain without gaps
//! or forks.
//!
//! Chains follow the hashes in the records, never timestamps. `prune` deletes forgotten snapshots, which
//! leaves gaps in the chains. So missing snapshots are detected with its ledger if they predate the last
//! collection, and with the chains otherwise.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use crate::base::error_kind::chain;
use crate::base::ids::{ObjectHash, SnapshotId};
use crate::maintain::check::Context;
use crate::maintain::check::error::CheckError;
use crate::maintain::check::report::{Findings, NO_LOSS};
use crate::maintain::check::segments::{Published, Sessions};
use crate::repo::chain;
use crate::repo::damage::KnownDamage;
use crate::repo::layout::host_for_key;
use crate::repo::remedy::Remedy;
use crate::repo::snapshot::{self, Snapshot, SnapshotError, snapshot_key};
use crate::repo::visible::{Visibility, describe_revoked};
use crate::text::format;

/// A snapshot with the hash of its object.
struct Link {
    snapshot: Snapshot,
    hash: ObjectHash,
}

/// Reads every snapshot and checks the chains; returns the intact snapshots, oldest first.
pub fn check_snapshots(
    context: &Context<'_>,
    published: &Published,
    findings: &mut Findings,
) -> Result<Vec<Snapshot>, CheckError> {
    let repository = context.repository.repository();
    let visibility =
        Visibility::read(repository.client(), repository.keyring()).map_err(SnapshotError::from)?;
    let mut missing = visibility.expected();
    let listed = snapshot::list_all(repository.client(), repository.keyring())?;
    let mut hosts: BTreeMap<String, Vec<Link>> = BTreeMap::new();
    let mut damaged_hosts: HashSet<String> = HashSet::new();
    for entry in listed {
        context.check()?;
        missing.remove(&entry.id);
        let key = snapshot_key(&entry.host, &entry.id);
        match entry.snapshot {
            Ok(snapshot) => {
                if visibility.shows(&snapshot) {
                    findings.counts.snapshots += 1;
                    if !published.is_merged {
                        check_segments_of(&snapshot, &published.sessions, &key, findings);
                    }
                }
                hosts.entry(entry.host).or_default().push(Link { snapshot, hash: entry.hash });
            }
            Err(_) if visibility.decisions.is_forgotten(&entry.id) => {
                damaged_hosts.insert(entry.host);
            }
            Err(error) => {
                findings.counts.snapshots += 1;
                let what = chain(&error);
                let finding = findings.damage("snapshot-damaged", key, what, Remedy::forget(entry.id));
                findings.loses_snapshot(finding, &entry.id.to_string());
                damaged_hosts.insert(entry.host);
            }
        }
    }
    for id in missing {
        let what = "the snapshot is protected, or existed at the last prune, and lifeboat has not deleted it";
        let finding = findings.damage(
            "snapshot-missing",
            format!("snapshot {id}"),
            what,
            Remedy::accept(id.to_string()),
        );
        findings.loses_snapshot(finding, &id.to_string());
    }
    for (host, links) in &hosts {
        let has_damaged = damaged_hosts.contains(host);
        check_chain(host, links, has_damaged, &visibility, context.repository.damage(), findings);
    }
    check_heads(context, &hosts, &damaged_hosts, &visibility, findings);
    let is_idle = findings.counts.sessions == 0 && visibility.epoch.doomed.is_none();
    if hosts.is_empty() && damaged_hosts.is_empty() && is_idle && !published.described.is_empty() {
        let what = "the repository has data, but no snapshot";
        let finding = findings.damage("no-snapshot", "snapshots/", what, Remedy::Backup);
        findings.explain(finding, "nothing can be restored");
    }
    check_lone_sessions(&published.sessions, &hosts, findings);
    let mut snapshots: Vec<Snapshot> = hosts.into_values().flatten().map(|link| link.snapshot).collect();
    remark_on(&snapshots, &visibility, findings);
    snapshots.retain(|snapshot| visibility.shows(snapshot));
    snapshots.sort_by_key(|snapshot| (snapshot.time, snapshot.sequence, snapshot.id));
    Ok(snapshots)
}

/// Mentions snapshots that are incomplete, or hidden because their key was removed.
fn remark_on(snapshots: &[Snapshot], visibility: &Visibility, findings: &mut Findings) {
    let partial = snapshots.iter().filter(|one| visibility.shows(one) && one.faults > 0).count() as u64;
    if partial > 0 {
        let count = format::counted(partial, "snapshot was", "snapshots were");
        findings.remark(format!(
            "{count} already incomplete when made, copied or repaired; see `lifeboat snapshots`"
        ));
    }
    let revoked = snapshots.iter().filter(|one| visibility.is_revoked(one));
    if let Some(text) = describe_revoked(&revoked.map(|one| one.host.as_str()).collect::<Vec<_>>()) {
        findings.remark(text);
    }
}

/// Checks the session's segments against the count and last hash recorded in the snapshot.
fn check_segments_of(snapshot: &Snapshot, sessions: &Sessions, key: &str, findings: &mut Findings) {
    let links = sessions.get(&snapshot.id).map_or(&[][..], Vec::as_slice);
    let last = links.last().map(|link| link.hash);
    if links.len() as u64 == u64::from(snapshot.segments) && last == snapshot.last_segment {
        return;
    }
    let what = if links.len() as u64 == u64::from(snapshot.segments) {
        "the last segment of its session is not the one that the snapshot refers to".to_owned()
    } else {
        format!("{} of its {} segments are readable", links.len(), snapshot.segments)
    };
    findings.damage("snapshot-segments", key, what, Remedy::Repair);
}

/// Finds snapshots whose predecessor is lost. `links` holds all stored snapshots of one host.
pub fn gaps<'a>(links: &[(&'a Snapshot, ObjectHash)], visibility: &Visibility) -> Vec<&'a Snapshot> {
    let (settled, ledger) = (visibility.epoch.settled, &visibility.ledger);
    let is_recorded = |one: &Snapshot| one.epoch < settled || settled > 0 && ledger.contains(&one.id);
    // Consider only snapshots made since the last collection. The earliest may follow a snapshot that the
    // collection deleted. Sequence numbers cannot identify the earliest, because several machines may share a
    // host name, each with its own counter.
    let since = || links.iter().filter(|(snapshot, _)| !is_recorded(snapshot));
    let all: HashSet<ObjectHash> = links.iter().map(|(_, hash)| *hash).collect();
    let recent: HashSet<ObjectHash> = since().map(|(_, hash)| *hash).collect();
    let begins = since().filter(|(snapshot, _)| snapshot.previous.is_none_or(|hash| !recent.contains(&hash)));
    let first = begins.min_by_key(|(snapshot, _)| (snapshot.time, snapshot.id));
    let collected = first.filter(|_| settled > 0).and_then(|(snapshot, _)| snapshot.previous);
    let is_gap = |one: &&Snapshot| {
        one.previous.is_some_and(|hash| !all.contains(&hash) && (Some(hash) != collected || one.follows_loss))
    };
    since().map(|(one, _)| *one).filter(is_gap).collect()
}

fn check_chain(
    host: &str,
    links: &[Link],
    has_damaged: bool,
    visibility: &Visibility,
    known: &KnownDamage,
    findings: &mut Findings,
) {
    let mut followers: HashMap<Option<ObjectHash>, Vec<&Link>> = HashMap::new();
    for link in links {
        followers.entry(link.snapshot.previous).or_default().push(link);
    }
    // A damaged snapshot may be the missing link, and is already reported.
    let chain: Vec<(&Snapshot, ObjectHash)> = links.iter().map(|link| (&link.snapshot, link.hash)).collect();
    for snapshot in gaps(&chain, visibility).into_iter().filter(|_| !has_damaged) {
        let key = snapshot_key(&host_for_key(host), &snapshot.id);
        let what = format!("the preceding snapshot of host {host} is gone or was replaced");
        let more =
            lost_since(known.accepted.get(&format!("chain-gap {key}")), &chain, visibility.epoch.settled);
        let finding = findings.damage("chain-gap", &key, what.clone(), Remedy::accept(&key));
        if more.is_empty() {
            findings.explain(finding, "the missing snapshot cannot be restored; the others can");
        } else {
            let text = "cannot be restored either: lost after the gap had been accepted";
            findings.explain(finding, format!("{} {text}", more.join(", ")));
        }
        findings.concerns(finding, more.into_iter().chain([what]));
        // No snapshot refers to the chain ends, so record them on acceptance to detect their later loss.
        let ends = links.iter().filter(|link| !followers.contains_key(&Some(link.hash)));
        findings.notes(finding, ends.map(|end| witness(&end.snapshot)));
    }
    let mut forks: Vec<_> = followers.into_iter().filter(|(_, links)| links.len() > 1).collect();
    forks.sort_by_key(|(previous, _)| *previous);
    for (previous, mut links) in forks {
        links.sort_by_key(|link| (link.snapshot.sequence, link.snapshot.id));
        let ids: Vec<String> = links.iter().map(|link| link.snapshot.id.short()).collect();
        let (code, what) = match previous {
            None => ("chain-roots", format!("host {host} has several first snapshots: {}", ids.join(", "))),
            Some(_) => ("chain-fork", format!("snapshots {} have the same predecessor", ids.join(", "))),
        };
        let advice = "this happens after a machine was cloned, or its state directory was lost or \
                      restored; otherwise somebody else is using that host's key";
        let finding = findings.warning(code, format!("snapshots/{}/", host_for_key(host)), what, advice);
        findings.explain(finding, NO_LOSS);
    }
}

/// The note saved with an accepted gap to record that `snapshot` existed at the time.
fn witness(snapshot: &Snapshot) -> String {
    format!("{WITNESS}{} {}", snapshot.epoch, snapshot.id)
}

const WITNESS: &str = "there ";

/// The ids of snapshots that have disappeared since a gap was accepted. Skips snapshots from before the last
/// collection: they may have been forgotten, and the ledger covers them.
pub fn lost_since(
    accepted: Option<&BTreeSet<String>>,
    links: &[(&Snapshot, ObjectHash)],
    settled: u64,
) -> Vec<String> {
    let is_lost = |text: &&str| {
        let epoch = text.split_once(' ').and_then(|(epoch, _)| epoch.parse::<u64>().ok());
        epoch.is_some_and(|epoch| epoch >= settled)
            && !links.iter().any(|(snapshot, _)| text.ends_with(&snapshot.id.to_string()))
    };
    let witnesses = accepted.into_iter().flatten().filter_map(|part| part.strip_prefix(WITNESS));
    witnesses.filter(is_lost).filter_map(|text| Some(text.split_once(' ')?.1.to_owned())).collect()
}

/// Detects truncated chains, which only a machine that remembers the chain's head can do.
fn check_heads(
    context: &Context<'_>,
    hosts: &BTreeMap<String, Vec<Link>>,
    damaged: &HashSet<String>,
    visibility: &Visibility,
    findings: &mut Findings,
) {
    if context.is_past {
        return;
    }
    for (host, head) in chain::remembered(&context.repository.repository().history_dir()) {
        let links = hosts.get(&host).map_or(&[][..], Vec::as_slice);
        let client = context.repository.repository().client();
        let is_hidden = || {
            visibility.is_void(&head.id, head.epoch)
                && (head.is_lost || head.was_overlooked(&host, client, &visibility.epoch))
        };
        let is_there = links.iter().any(|link| link.hash == head.hash) && !is_hidden();
        if damaged.contains(&host) || is_there || head.was_collected(&host, client, visibility) {
            continue;
        }
        let key = snapshot_key(&host, &head.id);
        let next = links.iter().filter(|link| link.snapshot.previous == Some(head.hash));
        findings.successors.extend(next.map(|link| (key.clone(), snapshot_key(&host, &link.snapshot.id))));
        let what = "this machine's latest snapshot is gone or was replaced, or was missing during a prune";
        let finding = findings.damage("chain-head", &key, what, Remedy::accept(&key));
        findings.loses_snapshot(finding, &head.id.to_string());
    }
}

fn check_lone_sessions(sessions: &Sessions, hosts: &BTreeMap<String, Vec<Link>>, findings: &mut Findings) {
    let committed: HashSet<SnapshotId> = hosts.values().flatten().map(|link| link.snapshot.id).collect();
    let lone = sessions.keys().filter(|id| !committed.contains(id)).count();
    if lone > 0 {
        findings.remark(format!(
            "{} stored data without a readable snapshot: still running, interrupted (the next backup uses \
             the data), or removed since",
            format::counted(lone as u64, "backup has", "backups have")
        ));
    }
}
