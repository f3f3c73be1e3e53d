//! Records the recovery window of each database's archived WAL, for `status`.

use std::collections::BTreeMap;
use std::fs;

use context::Context;
use context::exit::Failure;
use database::cluster::archiver::{
    ADDRESSES_FILE, ArchiverLocation, is_turned_off, missing_store, store_address,
};
use database::manifest::layout::ClusterLayout;
use engine::repo::open::Repository;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::engine::DatabaseEngine;
use engine::repo::wal::base::{BackupSpan, BaseBackup, WINDOW_KEY};
use engine::repo::wal::binlog_format::dump::DumpSpan;
use engine::repo::wal::local::system_id_of;
use monitoring::health::report::WalHealth;
use monitoring::health::uptime::WakeHistory;
use monitoring::health::wal::{WalStatusRecord, inspect_wal, new_record};

/// Updates the WAL records of the repository `title`. `snapshots` has all its snapshots, if the key can read them: then
/// other hosts' databases are recorded too, and those without a backup are dropped.
pub fn update_records(
    context: &Context,
    (repository, title): (&Repository, &str),
    snapshots: Option<&[Snapshot]>,
) -> Result<(), Failure> {
    let state = context.state_dir()?;
    let stored_records =
        WalStatusRecord::list(&state).into_iter().filter(|record| record.health.repository == title);
    let mut records: BTreeMap<[String; 4], WalStatusRecord> =
        stored_records.map(|record| (record.key(), record)).collect();
    if let Some(snapshots) = snapshots {
        for record in records.values_mut() {
            record.bases.clear();
            record.binlog.dumps.clear();
        }
        let dumps = snapshots.iter().flat_map(|one| one.attachments.iter().map(move |dump| (one, dump)));
        for (snapshot, dump) in
            dumps.filter(|(_, dump)| dump.engine().is_some_and(DatabaseEngine::has_binlog))
        {
            let Some(job) = snapshot.job.as_ref().filter(|_| dump.fault.is_none()) else { continue };
            let new = new_record(title, (&snapshot.host, job), &dump.name);
            let known = &mut records.entry(new.key()).or_insert(new).binlog.dumps;
            // The job no longer asks for a window.
            known.retain(|_| dump.details.contains_key(WINDOW_KEY));
            known.extend(DumpSpan::of(dump));
        }
        for base in BaseBackup::all(snapshots) {
            let Some(job) = &base.snapshot.job else { continue };
            let new = new_record(title, (&base.snapshot.host, job), &base.attachment.name);
            // The signer is irrelevant here, and is not stored in the record.
            records.entry(new.key()).or_insert(new).bases.push(BackupSpan {
                circle: [0; 16],
                job: [0; 16],
                ..base.span
            });
        }
    }
    for record in records.into_values() {
        match record.bases.last().and_then(|newest| newest.window).or(record
            .binlog
            .dumps
            .last()
            .map(|newest| newest.window))
        {
            Some(_) => inspect_wal(record, repository, &state)?,
            None => record.remove(&state)?,
        }
    }
    Ok(())
}

/// The current WAL status of all databases, except local ones that no longer have `point_in_time`.
pub(crate) fn wal_health(context: &Context) -> Result<Vec<WalHealth>, Failure> {
    let jobs = &context.settings()?.job;
    let is_wanted = |record: &WalStatusRecord| {
        let mut databases = jobs.get(&record.health.job).into_iter().flat_map(|job| &job.database);
        record.directory.is_none() && !record.binlog.is_local()
            || databases.any(|one| one.name == record.health.name && one.point_in_time.is_some())
    };
    let records = WalStatusRecord::list(&context.state_dir()?).into_iter().filter(is_wanted);
    let health = |record: WalStatusRecord| WalHealth {
        archiver_fault: archiver_error(context, &record),
        ..record.health_at(context.clock.now())
    };
    let (now, mut all) = (context.clock.now(), Vec::from_iter(records.map(health)));
    // Nothing was committed while the machine was off, and its timer has yet to run.
    let wake_history = WakeHistory::read(&context.state_dir()?, now);
    for lag in all.iter_mut().filter(|one| one.is_binlog).flat_map(|one| &mut one.lag_seconds) {
        if wake_history.is_in_grace_period(now.seconds - *lag as i64, false, now) {
            *lag = 0;
        }
    }
    Ok(all)
}

/// Why the local server does not archive the WAL for its last backup to every store of the job, judging by its files.
/// In a container the addresses depend on its mounts, so only a backup compares those.
fn archiver_error(context: &Context, record: &WalStatusRecord) -> Option<String> {
    let (data_dir, job) = (record.directory.as_ref()?, context.settings().ok()?.job.get(&record.health.job)?);
    if system_id_of(data_dir).ok()? != record.bases.last()?.system {
        return Some(
            "the data directory contains a different cluster from the last backup; run a new backup".into(),
        );
    }
    let location = ArchiverLocation::of_directory(data_dir);
    if location == ArchiverLocation::Exposed {
        return location.fault();
    }
    if is_turned_off(data_dir) {
        return Some("the server does not archive its WAL with Lifeboat".into());
    }
    job.database.iter().find(|one| one.name == record.health.name && one.container.is_none())?;
    let Some(dir) = location.directory() else { return location.fault() };
    let text = fs::read_to_string(dir.join(ADDRESSES_FILE)).ok()?;
    let choice = context.repository(Some(job)).ok()?;
    missing_store(&text, choice.urls().filter_map(|url| store_address(url, &ClusterLayout::default())))
}
