//! PostgreSQL with `pg_basebackup`: the files of a whole cluster as one tar, with the log that makes them
//! consistent.
//!
//! The tar is streamed to standard output, which `pg_basebackup` supports for clusters without additional
//! tablespaces. From version 13 on it contains `backup_manifest`, so `pg_verifybackup` can verify a restored
//! copy file by file. The log is fetched at the end (`--wal-method=fetch`), so the server must keep it for the
//! duration of the backup (`wal_keep_size`, or a slot); otherwise `pg_basebackup` fails with an error. The
//! user needs the replication privilege.

use crate::database::caveats;
use crate::database::client::{Source, fault, file};
use crate::database::manifest::{Database, Manifest};
use crate::database::postgres::{connection, psql, with_secrets};
use crate::repo::snapshot::attachment::{Attachment, ContributeError, Sink};
use crate::repo::wal::base;

pub const FILE: &str = "base.tar";

impl Source {
    /// Records a caveat that lists the unlogged tables, whose rows `pg_basebackup` leaves out.
    fn name_unlogged(&self, into: &mut Attachment, sink: &mut dyn Sink) -> Result<(), ContributeError> {
        let server = &self.spec.server;
        let databases = "SELECT datname FROM pg_database WHERE datallowconn ORDER BY 1";
        let query = "SELECT format('%s in %I', oid::regclass, current_database()) FROM pg_class \
                     WHERE relkind = 'r' AND relpersistence = 'u' ORDER BY 1";
        let mut tables = Vec::new();
        for name in self.ask(psql(server, "postgres"), databases)?.lines() {
            // A replication user may not have access to every database.
            let found = self.ask(psql(server, name), query);
            let found =
                found.unwrap_or_else(|_| format!("any such tables in {name} (which cannot be queried)"));
            tables.extend(found.lines().map(str::to_owned));
        }
        let what = "unlogged tables are restored EMPTY (`method = \"dump\"` keeps their rows)";
        caveats::record(into, sink, what, &tables);
        Ok(())
    }

    /// Records what a recovery to a point in time needs, and says so if the log does not get archived.
    fn note_archiving(&self, into: &mut Attachment, sink: &mut dyn Sink) -> Result<(), ContributeError> {
        let archiving = self.archiving()?;
        into.details.insert(base::FINISHED.into(), archiving.now_micros.to_string());
        // A path inside a container is no place to recover to.
        let directory = archiving.directory.as_ref().filter(|_| self.spec.server.container.is_none());
        into.details.extend(directory.map(|path| ("data_directory".to_owned(), path.display().to_string())));
        let Some(window) = self.spec.point_in_time else { return Ok(()) };
        into.details.insert(base::WINDOW.into(), window.as_secs().to_string());
        let name = &self.spec.name;
        if !archiving.is_on() {
            sink.lack(&format!(
                "database {name}: the server does not archive its log with Lifeboat, so nothing after this \
                 backup can be recovered; run `lifeboat wal setup --apply`"
            ));
        } else if let Some(file) = archiving.failing {
            sink.warn(&format!("database {name}: the server cannot archive {file}; its log says why"));
        }
        Ok(())
    }

    pub(super) fn dump_cluster(
        &self,
        into: &mut Attachment,
        sink: &mut dyn Sink,
    ) -> Result<(), ContributeError> {
        let server = &self.spec.server;
        into.tool = Some(self.version_of("pg_basebackup")?);
        let query = "SELECT current_setting('server_version') || E'\\t' || \
                     (SELECT system_identifier FROM pg_control_system()) || E'\\t' || \
                     (SELECT count(*) FROM pg_tablespace WHERE spcname NOT IN ('pg_default', 'pg_global'))";
        let facts = self.ask(psql(server, "postgres"), query)?;
        let [version, system, tablespaces] = facts.trim().split('\t').collect::<Vec<_>>()[..] else {
            return Err(ContributeError(format!("unexpected answer from psql: {facts:?}")));
        };
        if tablespaces != "0" {
            return Err(ContributeError(format!(
                "the cluster has {tablespaces} further {}, and pg_basebackup streams only one; use \
                 `method = \"dump\"`, or a file-system snapshot as source",
                if tablespaces == "1" { "tablespace" } else { "tablespaces" }
            )));
        }
        into.version = Some(version.to_owned());
        into.details.insert(base::SYSTEM.into(), system.to_owned());
        self.name_unlogged(into, sink)?;
        let mut arguments: Vec<String> = [
            "--pgdata=-",
            "--format=tar",
            "--wal-method=fetch",
            "--checkpoint=fast",
            "--no-password",
            "--verbose",
        ]
        .map(String::from)
        .into();
        arguments.push(format!("--label=lifeboat {}", self.spec.name));
        arguments.extend(connection(server));
        arguments.extend(server.options.iter().cloned());
        let invocation = with_secrets(server, server.invocation("pg_basebackup", arguments));
        let mut output = self.listen(invocation)?;
        sink.put(file(FILE, "cluster", "cluster"), &mut output).map_err(fault(FILE))?;
        into.position = position(&output.stderr_end());
        if into.position.is_none() {
            sink.warn(&format!("database {}: pg_basebackup did not report its WAL position", self.spec.name));
        }
        self.note_archiving(into, sink)?;
        let mut manifest = Manifest::of(into);
        manifest.restore = vec![
            "install -d -m 0700 -o postgres DIR".into(),
            format!("tar -x -C DIR < {FILE}"),
            "pg_verifybackup DIR".into(),
            format!("pg_ctl -D DIR start   # PostgreSQL {version}, the same major version and architecture"),
        ];
        if version.starts_with("12") {
            manifest.restore.retain(|line| !line.starts_with("pg_verifybackup"));
        }
        manifest.databases.push(Database {
            name: "cluster".into(),
            file: FILE.into(),
            ..Database::default()
        });
        manifest.put(sink)
    }
}

/// The start and end of the log, from the output of `pg_basebackup --verbose`.
fn position(words: &str) -> Option<String> {
    let after = |mark: &str| {
        let rest = words.split_once(mark)?.1;
        rest.split_whitespace().next().map(str::to_owned)
    };
    let begin = after("write-ahead log start point: ")?;
    let timeline = after(" on timeline ").map(|number| format!(", timeline {number}")).unwrap_or_default();
    let end = after("write-ahead log end point: ").map(|end| format!(" to {end}")).unwrap_or_default();
    Some(format!("{begin}{end}{timeline}"))
}

#[cfg(test)]
mod tests {
    use super::position;

    #[test]
    fn the_position_is_read_from_what_the_program_says() {
        let words = "pg_basebackup: initiating base backup, waiting for checkpoint to complete\n\
                     pg_basebackup: checkpoint completed\n\
                     pg_basebackup: write-ahead log start point: 0/2000028 on timeline 1\n\
                     pg_basebackup: write-ahead log end point: 0/2000100\n\
                     pg_basebackup: base backup completed";
        assert_eq!(position(words).as_deref(), Some("0/2000028 to 0/2000100, timeline 1"));
        assert_eq!(position("something else"), None);
    }
}
