//! The database driver for MySQL and MariaDB.

use engine::repo::snapshot::attachment::{Attachment, AttachmentSink, ContributeError};
use engine::repo::snapshot::engine::DatabaseEngine;
use machine::action::{CommandLine, PlanAction};

use crate::client::DumpSource;
use crate::driver::{
    ConnectionProbe, DatabaseDriver, EngineProperties, RestoreCapability, ServerControl, SqlQuery,
};
use crate::mysql::MYSQL_TABLES;
use crate::mysql::daemon::MysqlDriver;
use crate::restore::{LoadPlanner, LoadRequestError};

impl DatabaseDriver for MysqlDriver {
    fn dump(
        &self,
        source: &DumpSource,
        into: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        source.dump_mysql(into, sink)
    }

    fn load(&self, restore: &LoadPlanner<'_>) -> Result<Vec<PlanAction>, LoadRequestError> {
        restore.mysql_actions()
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
            table_count: MYSQL_TABLES,
            dialect: Some((DatabaseEngine::Mysql, "1")),
            half_loaded: Some(
                "the database may now have the dump's tables, but lack triggers, views or routines",
            ),
            probe: Some(ConnectionProbe {
                processes,
                clients: &["mariadb", "mysql"],
                flags: ["-S", "-P"],
                query: &["-NBe", "SELECT 1"],
                expected_output: "1",
                other_user: None,
            }),
        }
    }

    fn server_control(&self) -> Option<&dyn ServerControl> {
        Some(self)
    }

    fn query_command(&self, query: &SqlQuery<'_>) -> Option<CommandLine> {
        let mut words = vec![self.0.name().to_owned()];
        words.extend(query.is_temporary_server.then(|| "--no-defaults".to_owned()));
        words.extend(["--batch", "--skip-column-names", "--execute", query.sql].map(str::to_owned));
        let flag = |host: &str| if host.starts_with('/') { "--socket" } else { "--host" };
        words.extend(query.host.map(|host| format!("{}={host}", flag(host))));
        words.extend(query.user.map(|user| format!("--user={user}")));
        words.extend(query.port.filter(|_| !query.is_temporary_server).map(|port| format!("--port={port}")));
        words.extend(query.database.map(str::to_owned));
        Some(CommandLine::new(words))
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
