//! The database driver for MySQL and MariaDB.

use engine::repo::snapshot::attachment::{Attachment, AttachmentSink, ContributeError};
use engine::repo::snapshot::engine::DatabaseEngine;
use machine::action::{CommandLine, PlanAction};

use crate::client::DumpSource;
use crate::driver::{
    ConnectionProbe, DatabaseDriver, EngineProperties, RestoreCapability, ServerControl, SqlQuery,
};
use crate::mysql::MYSQL_TABLE_COUNT_QUERY;
use crate::mysql::daemon::MysqlDriver;
use crate::mysql::hazards::has_ignored_tables;
use crate::mysql::unsaved::has_all_rows;
use crate::restore::{LoadPlanner, LoadRequestError};

impl DatabaseDriver for MysqlDriver {
    fn dump(
        &self,
        source: &DumpSource,
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        source.dump_mysql_with_log(attachment, sink)
    }

    fn load(&self, planner: &LoadPlanner<'_>) -> Result<Vec<PlanAction>, LoadRequestError> {
        planner.mysql_actions()
    }

    fn properties(&self) -> EngineProperties {
        let (clients, processes) = if self.0 == DatabaseEngine::Mysql {
            (&["mysql"], &["mysqld"])
        } else {
            (&["mariadb"], &["mariadbd"])
        };
        EngineProperties {
            capabilities: &[
                RestoreCapability::Only,
                RestoreCapability::Rename,
                RestoreCapability::Tables,
                RestoreCapability::Accept,
                RestoreCapability::Jobs,
            ],
            clients,
            password_variable: Some("MYSQL_PWD"),
            default_databases: &[],
            table_count_query: MYSQL_TABLE_COUNT_QUERY,
            dialect: Some((DatabaseEngine::Mysql, "1")),
            partial_load_state: Some(
                "the database may now have the dump's tables, but lack triggers, views or routines",
            ),
            probe: Some(ConnectionProbe {
                processes,
                clients: &["mariadb", "mysql"],
                flags: ["-S", "-P"],
                query: &["-NBe", "SELECT 1"],
                expected_output: "1",
                fallback_user: None,
            }),
        }
    }

    fn server_control(&self) -> Option<&dyn ServerControl> {
        Some(self)
    }

    fn query_command(&self, query: &SqlQuery<'_>) -> Option<CommandLine> {
        let mut argv = vec![self.0.name().to_owned()];
        argv.extend(query.is_temporary_server.then(|| "--no-defaults".to_owned()));
        argv.extend(["--batch", "--skip-column-names", "--execute", query.sql].map(str::to_owned));
        let flag = |host: &str| if host.starts_with('/') { "--socket" } else { "--host" };
        argv.extend(query.host.map(|host| format!("{}={host}", flag(host))));
        argv.extend(query.user.map(|user| format!("--user={user}")));
        argv.extend(query.port.filter(|_| !query.is_temporary_server).map(|port| format!("--port={port}")));
        argv.extend(query.database.map(str::to_owned));
        Some(CommandLine::new(argv))
    }

    fn leaves_out_data(&self, dump: &Attachment) -> bool {
        has_ignored_tables(dump) || has_all_rows(dump) == Some(false)
    }

    fn diagnose(&self, message: &str) -> Option<String> {
        let advice = "a server with a binary log refuses such functions and triggers by default: run \
                      `SET GLOBAL log_bin_trust_function_creators = 1` on it, and load the dump again";
        message.contains("log_bin_trust_function_creators").then(|| advice.into())
    }

    fn administrator_hint(&self, dump: &Attachment, message: &str) -> Option<String> {
        let recorded = |name: &str| dump.details.get(name).map(String::as_str);
        let socket = recorded("socket").unwrap_or("/run/mysqld/mysqld.sock");
        // The server authenticates its administrator by the client's Unix account.
        let account = recorded("run_as").map_or("", |_| " --run-as root");
        message.contains(" denied").then(|| {
            format!(
                "this user may not load the dump; specify an administrator, such as --to root@{socket}{account}"
            )
        })
    }
}
