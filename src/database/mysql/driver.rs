//! MySQL and MariaDB as engines.

use engine::repo::snapshot::attachment::{Attachment, ContributeError, Sink};
use engine::repo::snapshot::engine::Engine;
use machine::action::{Action, CommandLine};

use crate::client::Source;
use crate::driver::{Ability, Daemon, Driver, Facts, Greeting, Query};
use crate::mysql::MYSQL_TABLES;
use crate::mysql::daemon::Mysql;
use crate::restore::{Restore, RestoreError};

impl Driver for Mysql {
    fn dump(
        &self,
        source: &Source,
        into: &mut Attachment,
        sink: &mut dyn Sink,
    ) -> Result<(), ContributeError> {
        source.dump_mysql(into, sink)
    }

    fn load(&self, restore: &Restore<'_>) -> Result<Vec<Action>, RestoreError> {
        restore.mysql()
    }

    fn facts(&self) -> Facts {
        let (clients, processes) =
            if self.0 == Engine::Mysql { (&["mysql"], &["mysqld"]) } else { (&["mariadb"], &["mariadbd"]) };
        Facts {
            abilities: &[Ability::Only, Ability::Rename, Ability::Tables, Ability::Accept, Ability::Jobs],
            clients,
            password_variable: Some("MYSQL_PWD"),
            common: &[],
            table_count: MYSQL_TABLES,
            dialect: Some((Engine::Mysql, "1")),
            half_loaded: Some(
                "the database may now have the dump's tables, and lack triggers, views or routines",
            ),
            greeting: Some(Greeting {
                processes,
                clients: &["mariadb", "mysql"],
                flags: ["-S", "-P"],
                question: &["-NBe", "SELECT 1"],
                answer: "1",
                other_user: None,
            }),
        }
    }

    fn daemon(&self) -> Option<&dyn Daemon> {
        Some(self)
    }

    fn ask(&self, query: &Query<'_>) -> Option<CommandLine> {
        let mut words = vec![self.0.name().to_owned()];
        words.extend(query.is_ours.then(|| "--no-defaults".to_owned()));
        words.extend(["--batch", "--skip-column-names", "--execute", query.sql].map(str::to_owned));
        let flag = |host: &str| if host.starts_with('/') { "--socket" } else { "--host" };
        words.extend(query.host.map(|host| format!("{}={host}", flag(host))));
        words.extend(query.user.map(|user| format!("--user={user}")));
        words.extend(query.port.filter(|_| !query.is_ours).map(|port| format!("--port={port}")));
        words.extend(query.database.map(str::to_owned));
        Some(CommandLine::new(words))
    }

    fn as_administrator(&self, dump: &Attachment, message: &str) -> Option<String> {
        let recorded = |name: &str| dump.details.get(name).map(String::as_str);
        let socket = recorded("socket").unwrap_or("/run/mysqld/mysqld.sock");
        // The server authenticates its administrator by the client's Unix account.
        let account = recorded("run_as").map_or("", |_| " --run-as root");
        message.contains(" denied").then(|| {
            format!(
                "this user may not load the dump; name an administrator, such as --to root@{socket}{account}"
            )
        })
    }
}
