//! Archives the binary log of a job's MySQL or MariaDB: on its timer, after each dump, and before a recovery.

use config::database::DatabaseSettings;
use config::model::JobSettings;
use context::Context;
use context::exit::Failure;
use database::client::DumpSource;
use database::mysql::binlog::server::BinlogSource;
use engine::backup::report::BackupReport;
use engine::base::error_kind::ErrorKind;
use engine::repo::open::Repository;
use engine::repo::snapshot::attachment::Attachment;
use engine::repo::snapshot::engine::DatabaseEngine;
use engine::repo::wal::binlog::archive::BinlogArchive;
use engine::repo::wal::binlog::push::{BinlogPushReport, BinlogWriter};
use engine::repo::wal::binlog_format::dump::DumpSpan;
use engine::repo::wal::binlog_format::name::BinlogStream;
use monitoring::health::wal::{WalStatusRecord, inspect_wal, new_record};

use crate::backup::databases;

/// A database whose log a job archives.
#[derive(Clone, Copy)]
pub struct ArchivedDatabase<'a> {
    pub job_name: &'a str,
    pub job: &'a JobSettings,
    pub settings: &'a DatabaseSettings,
}

/// Every such database of the configuration.
pub fn archived_databases(context: &Context) -> Result<Vec<ArchivedDatabase<'_>>, Failure> {
    let jobs = context.settings()?.job.iter();
    let all = jobs.flat_map(|(job_name, job)| {
        job.database.iter().map(move |settings| ArchivedDatabase { job_name, job, settings })
    });
    Ok(all.filter(|one| one.settings.archives_binlog()).collect())
}

impl ArchivedDatabase<'_> {
    pub fn stream(&self, context: &Context) -> Result<BinlogStream, Failure> {
        databases::binlog_stream((self.job_name, self.job), self.settings, context)
    }

    /// What this machine knows about the log. It has the job's dumps, which a writer's key cannot find in the repository.
    pub fn record(&self, context: &Context) -> Result<WalStatusRecord, Failure> {
        let title = context.repository(Some(self.job))?.title();
        let new =
            new_record(&title, (&databases::host_of(self.job, context)?, self.job_name), &self.settings.name);
        Ok(WalStatusRecord::list(&context.state_dir()?)
            .into_iter()
            .find(|known| known.key() == new.key())
            .unwrap_or(new))
    }

    /// Archives what the server has committed, and records the result for `status`. `None` if no dump begins the log yet.
    pub fn archive(
        &self,
        repository: &Repository,
        context: &Context,
    ) -> Result<Option<BinlogPushReport>, Failure> {
        let dumps = self.record(context)?.binlog.dumps;
        let result = self.with_server(context, |server| {
            let report = self.push_from(server, repository, &dumps, context)?;
            Ok((report, server.why_stale().map_err(|error| failed(error.0))?))
        });
        // A backup may have added its dump meanwhile.
        let mut record = self.record(context)?;
        record.binlog.failure = match &result {
            Ok((_, None)) => {
                record.binlog.archived = Some(context.clock.now());
                None
            }
            // The alarm follows once the lag is over its limit, so a short outage of the source raises none.
            Ok((_, Some(why))) => {
                context.output.warning(&format!("{}: {why}", self.settings.name));
                Some(why.clone())
            }
            Err(failure) => Some(failure.message().to_owned()),
        };
        let inspected = inspect_wal(record, repository, &context.state_dir()?);
        result.and_then(|(report, _)| Ok(inspected.map(|()| report)?))
    }

    /// Archives the log that follows `dumps`, the job's known ones, oldest first.
    pub fn push(
        &self,
        repository: &Repository,
        dumps: &[DumpSpan],
        context: &Context,
    ) -> Result<Option<BinlogPushReport>, Failure> {
        self.with_server(context, |server| self.push_from(server, repository, dumps, context))
    }

    fn with_server<T>(
        &self,
        context: &Context,
        work: impl FnOnce(&BinlogSource<'_>) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let source: DumpSource = databases::source(self.settings, context)?;
        work(&BinlogSource::connect(&source).map_err(|error| failed(error.0))?)
    }

    fn push_from(
        &self,
        server: &BinlogSource<'_>,
        repository: &Repository,
        dumps: &[DumpSpan],
        context: &Context,
    ) -> Result<Option<BinlogPushReport>, Failure> {
        let with_grant = |failure: Failure| match server.missing_grant(failure.message()) {
            Some(grant) => failure.hint(format!("an administrator can allow it: {grant}")),
            None => failure,
        };
        let archive = BinlogArchive::load(repository, self.stream(context)?)?;
        let writer = BinlogWriter { repository, archive: &archive, interrupt: context.interrupt()? };
        // A server that was installed anew may be waiting for its recovery, which its own log must not get in the way of.
        let has_archived_file =
            || archive.objects().next().is_some() && writer.is_continued_by(server).unwrap_or(false);
        if dumps.last().is_some_and(|dump| !server.may_have_made(dump)) && !has_archived_file() {
            return Err(failed("the server is another one than that of the last backup".into()).hint(
                format!("recover it if it has lost its data; then run `lifeboat backup {}`", self.job_name),
            ));
        }
        if !server.logs_every_change() && !dumps.is_empty() {
            writer.mark_unlogged()?;
        }
        if let Some(why) = server.obstacle().map_err(|error| with_grant(failed(error.0)))? {
            return Err(failed(why).hint("`lifeboat wal setup` says what the server needs"));
        }
        let push = || {
            (!dumps.is_empty() || writer.is_continued_by(server)?)
                .then(|| writer.push(server, dumps))
                .transpose()
        };
        push().map_err(|error| with_grant(error.into()))
    }
}

fn failed(message: String) -> Failure {
    Failure::new(ErrorKind::Failed, message)
}

/// Archives the files in which the dumps of `report` were made. Returns what has gone wrong, as warnings.
pub(super) fn archive_after_backup(
    job_name: &str,
    report: &BackupReport,
    repository: &Repository,
    context: &Context,
) -> Vec<String> {
    let archive = |database: &ArchivedDatabase<'_>, span: DumpSpan| {
        let mut record = database.record(context)?;
        record.binlog.dumps.retain(|dump| dump.stream == span.stream);
        record.binlog.dumps.push(span);
        record.save(&context.state_dir()?)?;
        database.archive(repository, context)
    };
    let mut warnings = Vec::new();
    for database in
        archived_databases(context).unwrap_or_default().iter().filter(|one| one.job_name == job_name)
    {
        let name = &database.settings.name;
        let is_its_dump =
            |dump: &&Attachment| dump.name == *name && dump.engine().is_some_and(DatabaseEngine::has_binlog);
        let Some(span) = report.attachments.iter().find(is_its_dump).and_then(DumpSpan::of) else { continue };
        let failure = archive(database, span).err();
        warnings.extend(failure.map(|it| {
            format!("the binary log of {name} is not archived: {}", it.message_with_hint().trim_end())
        }));
    }
    warnings
}
