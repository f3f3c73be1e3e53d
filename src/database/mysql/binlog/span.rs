//! Gives a dump its place in the binary log.

use engine::repo::snapshot::attachment::{Attachment, AttachmentSink, ContributeError};
use engine::repo::wal::base::WINDOW_KEY;
use engine::repo::wal::binlog::push::BinlogServer as _;
use engine::repo::wal::binlog_format::dump::{DumpSpan, SPAN_KEY};
use engine::repo::wal::binlog_format::name::{BinlogFileId, BinlogPosition};
use engine::repo::wal::error::WalError;

use crate::client::DumpSource;
use crate::mysql::EMPTY_KEY;
use crate::mysql::binlog::server::BinlogSource;
use crate::mysql::connection::JobOptions;
use crate::mysql::origin::server_id_query;
use crate::mysql::replay_facts::{HAS_TIME_ZONES, ReplayFacts, STATEMENT_SETTINGS};
use crate::mysql::system_zone::SystemZone;

impl DumpSource {
    /// Dumps the server so that its log can be replayed onto the dump. If the log cannot be, the dump is made all the
    /// same, and the backup is partial.
    pub(crate) fn dump_mysql_with_log(
        &self,
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        let Some(window) = self.spec.recovery_window else { return self.dump_mysql(attachment, sink) };
        attachment.details.insert(WINDOW_KEY.into(), window.as_secs().to_string());
        let server = BinlogSource::connect(self)?;
        let obstacle = server.obstacle().unwrap_or_else(|error| Some(error.0));
        let first = obstacle.map_or_else(|| server.begin_file(), |why| Err(WalError::Server(why)));
        self.dump_mysql(attachment, sink)?;
        let span = first.and_then(|(first, _)| {
            let (after, base_name) = server.begin_file()?;
            let start = start_of(attachment, first).ok_or_else(|| {
                WalError::Server(
                    "the server has not told the dump's position in its log (Access denied)".into(),
                )
            })?;
            server.record_facts(attachment).map_err(|error| WalError::Server(error.0))?;
            let (stream, finished) = (self.spec.binlog_stream, server.list()?.0);
            Ok(DumpSpan {
                stream,
                base_name,
                first,
                start,
                after,
                finished,
                window,
                installation: server.installation(),
            })
        });
        match span {
            Ok(span) => attachment
                .details
                .extend(serde_json::to_string(&span).ok().map(|json| (SPAN_KEY.into(), json))),
            Err(error) => {
                let advice = server
                    .missing_grant(&error.to_string())
                    .unwrap_or("`lifeboat wal setup` says what to do".into());
                sink.report_omission(&format!("it cannot be recovered to a later time: {error}; {advice}"));
            }
        }
        Ok(())
    }
}

/// The position of the rows in `dump`, which has begun in the file `first`.
fn start_of(dump: &Attachment, first: BinlogFileId) -> Option<BinlogPosition> {
    match &dump.position {
        Some(position) => position.rsplit(", ").next()?.parse().ok(),
        // A server without databases has no rows to be consistent with.
        None if dump.details.contains_key(EMPTY_KEY) => {
            Some(BinlogPosition { number: first.number, offset: 0 })
        }
        None => None,
    }
}

impl BinlogSource<'_> {
    /// Makes the server begin a file, and returns its id, and its name without the number.
    fn begin_file(&self) -> Result<(BinlogFileId, String), WalError> {
        self.flush()?;
        let file =
            self.list()?.1.pop().ok_or_else(|| WalError::Server("the server lists no binary log".into()))?;
        Ok((self.inspect(&file)?.0, file.name.rsplit_once('.').unwrap_or_default().0.to_owned()))
    }

    fn record_facts(&self, dump: &mut Attachment) -> Result<(), ContributeError> {
        let (spec, query) = (&self.source.spec, |sql: &str| self.query(sql).map(|rows| rows.concat()));
        let is_true = |sql: &str| query(sql).is_ok_and(|row| row == ["1"]);
        let options = JobOptions::of(&spec.server.options).dump;
        let names = STATEMENT_SETTINGS.join("', '");
        let settings =
            self.query(&format!("SHOW GLOBAL VARIABLES WHERE Variable_name IN ('{names}')"))?.into_iter();
        let facts = ReplayFacts {
            settings: settings.filter_map(|row| <[String; 2]>::try_from(row).ok()).map(Into::into).collect(),
            without_rows: options
                .iter()
                .filter_map(|it| it.strip_prefix("--ignore-table-data="))
                .map(Into::into)
                .collect(),
            zone: SystemZone::read(
                self.list().map_err(|error| ContributeError(error.to_string()))?.0.seconds,
                query,
            )?,
            // The account may not be allowed to read the table.
            has_time_zones: is_true(HAS_TIME_ZONES)
                || is_true("SELECT COUNT(*) > 0 FROM mysql.time_zone_name"),
            ..self.chosen_databases()
        };
        facts.record_in(dump);
        Ok(())
    }

    /// What tells this installation from another; empty if the account may not see that.
    fn installation(&self) -> String {
        self.query(server_id_query(self.is_mariadb()))
            .unwrap_or_default()
            .concat()
            .concat()
            .replace("NULL", "")
    }

    /// False if the server is known to be another installation than that of `dump`.
    pub fn may_have_made(&self, dump: &DumpSpan) -> bool {
        dump.installation.is_empty() || ["", &dump.installation].contains(&self.installation().as_str())
    }
}
