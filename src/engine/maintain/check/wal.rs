//! Checks the archived WAL: gaps within the recovery window and, on request, its contents.

use std::collections::BTreeMap;
use std::fs;
use std::time::Instant;

use crate::base::error_kind::chain;
use crate::base::ids::PackName;
use crate::base::role::Role;
use crate::maintain::check::error::CheckError;
use crate::maintain::check::report::FindingCollector;
use crate::maintain::check::selection::select;
use crate::maintain::check::{CheckContext, CheckOptions, ReadData};
use crate::repo::remedy::Remedy;
use crate::repo::snapshot::Snapshot;
use crate::repo::wal::archive::{WalArchive, WalGap, WalGapKind};
use crate::repo::wal::base::{BaseBackup, spans};
use crate::repo::wal::error::WalError;
use crate::repo::wal::name::{WalObject, folder_of};
use crate::repo::wal::{object, window};
use crate::store::error::StoreError;
use crate::sys::file::{atomic_write, create_private_dir};
use crate::sys::parallel;

type DamagedWalFiles = BTreeMap<String, String>;

const WAL: &str = "the archived WAL";

/// `snapshots` is `None` if this key, or this shard, does not read them. Returns the objects that are damaged.
pub(crate) fn check_logs(
    context: &CheckContext<'_>,
    options: &CheckOptions,
    snapshots: Option<&[Snapshot]>,
    findings: &mut FindingCollector,
) -> Result<DamagedWalFiles, CheckError> {
    let (repository, bases) =
        (context.repository.repository(), BaseBackup::all(snapshots.unwrap_or_default()));
    let logs = match WalArchive::all_validated(repository, &bases) {
        Ok(logs) => logs,
        Err(error) => {
            return classify_read_error(error, findings).map(|_| context.repository.damage().log.clone());
        }
    };
    let mut damaged = DamagedWalFiles::new();
    for mut log in logs {
        if !matches!(options.read_data, ReadData::None | ReadData::Damaged) {
            let found = read_files(context, options, &log, findings)?;
            log = log.with_invalid(found);
        }
        let gaps = window::coverage(&log, &spans(&bases), context.now).gaps;
        report_damaged(&log, &gaps, findings);
        if !options.is_shard {
            check_chain(context, &log, gaps, findings);
        }
        damaged.extend(log.invalid);
    }
    Ok(damaged)
}

fn report_damaged(log: &WalArchive, gaps: &[(WalGap, bool)], findings: &mut FindingCollector) {
    for (WalObject { key, name, .. }, _) in &log.files {
        let (key, Some(what)) = (key.as_str(), log.invalid.get(key.as_str())) else { continue };
        if log.has(name) {
            findings.warning(
                "wal-damaged",
                key,
                what,
                "another object has an intact copy of this WAL file; both expire with the recovery window",
            );
            continue;
        }
        let is_current = gaps.iter().any(|(gap, is_passed)| gap.name == *name && !is_passed);
        let remedy = if is_current { Remedy::Backup } else { Remedy::accept(key) };
        let finding = findings.damage("wal-damaged", key, what, remedy);
        let repair_hint =
            format!("if a server still has the file, repair it with `lifeboat wal push DIR/pg_wal/{name}`");
        findings.explain(finding, format!("recovery cannot continue past this file; {repair_hint}"));
    }
}

fn check_chain(
    context: &CheckContext<'_>,
    log: &WalArchive,
    gaps: Vec<(WalGap, bool)>,
    findings: &mut FindingCollector,
) {
    let object = |name: &str| folder_of(log.system, name) + name;

    for name in &log.conflicts {
        let what = "two servers have stored different contents under this name; recovery cannot continue past it";
        findings.damage("wal-conflict", object(name), what, Remedy::accept(object(name)));
    }
    for (gap, is_passed) in gaps.into_iter().filter(|(gap, _)| gap.kind != WalGapKind::Damaged) {
        let what = match (gap.kind, gap.numbers.clone().count()) {
            // The count keeps an acceptance from covering a gap that has grown.
            (WalGapKind::Missing, count) => {
                format!("the WAL lacks {count} of its segments from here on; recovery cannot continue past them")
            }
            _ => format!("the WAL {}; recovery cannot continue past that", gap.describe()),
        };
        if !gap.is_settled(context.now) {
            findings.warning("wal-gap", object(&gap.name), what, "the segments may still be uploading; check again later");
        } else if is_passed {
            findings.damage("wal-gap", object(&gap.name), what, Remedy::accept(object(&gap.name)));
        } else {
            findings.damage("wal-gap", object(&gap.name), what, Remedy::Backup);
        }
    }
}

/// With `max_age`, reads only files added since this machine last found them all intact: WAL expires before a second
/// read would be due.
fn read_files(
    context: &CheckContext<'_>,
    options: &CheckOptions,
    log: &WalArchive,
    findings: &mut FindingCollector,
) -> Result<DamagedWalFiles, CheckError> {
    let (repository, mut damaged) = (context.repository.repository(), DamagedWalFiles::new());
    if let Err(error) = repository.keyring().require_role(Role::Restorer, "reading the WAL of a database") {
        findings.not_checked(WAL, chain(&error));
        findings.lacks_key = true;
        return Ok(damaged);
    }
    let marker_path = repository.cache_dir().join(format!("wal-read-{}", log.system));
    let since = options.max_age.and_then(|_| fs::read_to_string(&marker_path).ok()?.parse::<i64>().ok());
    let due = log.files.iter().filter(|(stored, meta)| {
        log.is_intact(stored) && meta.modified.is_none_or(|time| Some(time.seconds) >= since)
    });
    let due = select(options.read_data, due.collect(), |(stored, meta)| (PackName(stored.digest), meta.size));
    let due: Vec<&WalObject> = due.into_iter().map(|(stored, _)| stored).collect();
    let results = parallel::map(context.threads, &due, |stored| {
        let is_over = context.interrupt.is_set() || options.until.is_some_and(|end| Instant::now() >= end);
        (!is_over).then(|| object::read(repository, stored).map(drop))
    });
    context.check_interrupt()?;
    let read = due.iter().zip(&results).filter(|(_, result)| result.is_some());
    findings.to_compare.extend(read.map(|(stored, _)| stored.key.clone()));
    let is_intact = results.iter().all(|result| matches!(result, Some(Ok(()))));
    for error in results.into_iter().flatten().filter_map(Result::err) {
        damaged.extend(classify_read_error(error, findings)?);
    }
    let newest = log.files.iter().filter_map(|(_, meta)| meta.modified).max();
    if let Some(newest) = newest.filter(|_| is_intact && options.read_data == ReadData::All) {
        // Without the marker file, the next check reads them again.
        let _ = create_private_dir(&repository.cache_dir())
            .and_then(|()| atomic_write(&marker_path, newest.seconds.to_string().as_bytes()));
    }
    Ok(damaged)
}

/// Returns the object's key and a description if `error` indicates damage.
fn classify_read_error(
    error: WalError,
    findings: &mut FindingCollector,
) -> Result<Option<(String, String)>, CheckError> {
    match error {
        WalError::Damaged { key, what } => return Ok(Some((key, what))),
        // A prune has deleted it since the listing.
        WalError::Store(StoreError::NotFound { .. }) => {}
        WalError::Store(error) if !error.affects_one_object() && !error.is_denied_or_cold() => {
            return Err(error.into());
        }
        error => findings.not_checked(WAL, chain(&error)),
    }
    Ok(None)
}
