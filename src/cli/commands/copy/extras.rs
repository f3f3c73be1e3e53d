//! Copies what the destination needs besides snapshots to replace the source, and verifies the result.

use std::collections::HashSet;

use context::Context;
use context::exit::Failure;
use engine::base::error_kind::ErrorKind;
use engine::remake::copy::CopyResult;
use engine::repo::hosts::info;
use engine::repo::open::Repository;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::{SkipWarning, SnapshotList};
use recovery::runbook::library;

use crate::cli::commands::copy::{Args, CopyRow};

/// Copies the notes about the hosts of `copied`, so that the destination has their objectives and knows which are
/// retired.
pub(super) fn copy_host_notes(
    context: &Context,
    repositories: (&Repository, &Repository),
    copied: &[Snapshot],
) {
    let hosts = copied.iter().map(|snapshot| snapshot.host.as_str()).collect();
    match info::copy_notes(repositories, &hosts, context.clock.now()) {
        Ok(true) => {}
        Ok(false) => {
            let text = "not copied: an unreadable note about a host".into();
            context.report_skipped(&SkipWarning { text, kind: ErrorKind::Partial });
        }
        // An older bucket policy may deny writing the notes. No backup data is affected.
        Err(error) => {
            let failure = Failure::from(error);
            context
                .output
                .warning(&format!("the objectives of the hosts were not copied: {}", failure.message()));
        }
    }
}

/// Copies the runbooks and the published files, and returns the names of those that were new.
pub(super) fn copy_published(
    args: &Args,
    context: &Context,
    repositories: (&Repository, &Repository),
    copied: &[Snapshot],
) -> Result<Vec<String>, Failure> {
    let is_full_copy = args.snapshots.is_empty() && args.filter.filter() == Default::default();
    let is_wanted = |host: &str| is_full_copy || copied.iter().any(|one| one.host == host);
    let mut names = Vec::new();
    for (name, result) in library::copy(repositories, is_wanted, args.dry_run)? {
        match result.map_err(|error| Failure::from(&error)) {
            Ok(()) => names.push(name),
            Err(failure) => {
                let kind =
                    if failure.kind() == ErrorKind::Damage { ErrorKind::Damage } else { ErrorKind::Partial };
                context.report_skipped(&SkipWarning {
                    text: format!("not copied: {name}: {}", failure.message()),
                    kind,
                });
            }
        }
    }
    Ok(names)
}

/// Fails unless the store of `target` lists every copy in `rows`, regardless of the local cache.
pub(super) fn verify_listed(target: &Repository, rows: &[CopyRow]) -> Result<(), Failure> {
    let listed = SnapshotList::read(target.client(), target.keyring())?.snapshots;
    let listed: HashSet<_> = listed.iter().map(|one| one.id).collect();
    let copies = rows.iter().filter_map(|row| {
        if let CopyResult::Copied { copy, .. } = &row.fate { Some((row, copy)) } else { None }
    });
    match copies.into_iter().find(|(_, copy)| !listed.contains(copy)) {
        Some((row, _)) => {
            let text = format!("{} does not list the copy of {}", target.client().location(), row.name);
            Err(Failure::new(ErrorKind::Damage, text).hint("run `lifeboat check` there"))
        }
        None => Ok(()),
    }
}
