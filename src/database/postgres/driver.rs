//! The database driver for PostgreSQL dumps.

use std::path::{Path, PathBuf};
use std::{fs, io};

use engine::repo::snapshot::attachment::{Attachment, AttachmentSink, ContributeError};
use engine::repo::snapshot::engine::DatabaseEngine;
use machine::action::{CommandLine, PlanAction};

use crate::client::DumpSource;
use crate::driver::{
    ConnectionProbe, DatabaseDriver, EngineProperties, RestoreCapability, ServerControl, SqlQuery,
};
use crate::postgres::daemon::Postmaster;
use crate::postgres::load::DEFAULT_DATABASES;
use crate::postgres::records::{PARTIAL_KEY_PREFIX, POSTGRES_TABLE_COUNT_QUERY, is_selective_dump};
use crate::restore::{LoadPlanner, LoadRequestError};

pub(crate) struct PostgresDriver;

impl DatabaseDriver for PostgresDriver {
    fn dump(
        &self,
        source: &DumpSource,
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        source.dump_postgres(attachment, sink)
    }

    fn load(&self, planner: &LoadPlanner<'_>) -> Result<Vec<PlanAction>, LoadRequestError> {
        planner.postgres_actions()
    }

    fn properties(&self) -> EngineProperties {
        EngineProperties {
            capabilities: &[
                RestoreCapability::Only,
                RestoreCapability::Rename,
                RestoreCapability::Tables,
                RestoreCapability::Accept,
                RestoreCapability::Jobs,
            ],
            // The programs are chosen by their versions.
            clients: &[],
            password_variable: Some("PGPASSWORD"),
            default_databases: &DEFAULT_DATABASES,
            table_count_query: POSTGRES_TABLE_COUNT_QUERY,
            dialect: Some((DatabaseEngine::Postgres, "t")),
            partial_load_state: None,
            probe: Some(ConnectionProbe {
                processes: &["postgres", "postmaster"],
                clients: &["psql"],
                flags: ["-h", "-p"],
                query: &["-XwAt", "-d", "postgres", "-c", "SELECT 1"],
                expected_output: "1",
                // A cluster's first user need not have the same name as the account that runs it.
                fallback_user: Some("postgres"),
            }),
        }
    }

    fn server_control(&self) -> Option<&dyn ServerControl> {
        Some(&Postmaster::Dump)
    }

    fn address_in(&self, data: &Path) -> Option<io::Result<(Option<PathBuf>, Option<u16>)>> {
        Some(fs::read_to_string(data.join("postmaster.pid")).map(|text| {
            // The fourth line has the port, the fifth the directory of the socket.
            let mut lines = text.lines().skip(3);
            let port = lines.next().and_then(|port| port.trim().parse().ok());
            (lines.next().filter(|socket| !socket.is_empty()).map(|socket| data.join(socket)), port)
        }))
    }

    fn query_command(&self, query: &SqlQuery<'_>) -> Option<CommandLine> {
        let SqlQuery { sql, host, port, user, database, .. } = *query;
        let mut line =
            CommandLine::new(["psql", "-X", "-A", "-t", "-q", "-w", "-v", "ON_ERROR_STOP=1", "-c", sql]);
        line.argv.extend(host.map(|host| format!("--host={host}")));
        line.argv.extend(user.map(|user| format!("--username={user}")));
        line.argv.extend(port.map(|port| format!("--port={port}")));
        line.argv.extend(database.or(host.map(|_| "postgres")).map(|name| format!("--dbname={name}")));
        // The machine's own server uses peer authentication, so connect from the `postgres` account.
        line.user = (host.is_none() && user.is_none()).then(|| "postgres".to_owned());
        Some(line)
    }

    fn leaves_out_data(&self, dump: &Attachment) -> bool {
        is_selective_dump(dump) || dump.details.keys().any(|key| key.starts_with(PARTIAL_KEY_PREFIX))
    }

    fn diagnose(&self, message: &str) -> Option<String> {
        let explanation = "a function may refer to an object without its schema";
        // The dump itself names everything with its schema.
        let missing_objects = message.lines().filter_map(|line| {
            line.strip_suffix(" does not exist")?.split_once("ERROR:  ")?.1.split('(').next()
        });
        let is_unqualified = |what: &&str| {
            !what.contains('.')
                && !["role ", "schema ", "extension "].iter().any(|kind| what.starts_with(kind))
        };
        (missing_objects.filter(is_unqualified).count() > 0)
            .then(|| format!("{explanation}: `lifeboat man postgres` explains how to load such a database"))
    }
}
