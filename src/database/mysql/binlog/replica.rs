//! Makes a server apply its own relay log, and then undoes what being a replica has done to it.

use std::collections::BTreeMap;
use std::io;

use crate::mysql::binlog::doubts::ServerDifferences;
use crate::mysql::binlog::relay_log::RelayLog;
use crate::mysql::replay_facts::{HAS_TIME_ZONES, ReplayFacts};
use crate::mysql::session::MysqlSession;
use crate::mysql::stored_programs::EventChange;
use crate::mysql::{literal, quoted};

const RELAY_FILE: &str = "lifeboat-relay.000001";

/// The columns of `SHOW SLAVE STATUS`.
const RELAY_FILE_COLUMN: usize = 7;
const RELAY_POSITION_COLUMN: usize = 8;
const RUNNING_COLUMN: usize = 11;
const ERROR_COLUMN: usize = 19;

/// How often the server may be found with nothing to do, before the end of the log, until that is a failure.
const IDLE_POLLS_MAX: u32 = 600;
const BUSY_THREADS: &str = "SELECT COUNT(*) FROM information_schema.processlist WHERE user = 'system user' \
    AND state NOT LIKE '%read all relay log%' AND state NOT LIKE 'Waiting for an event from%'";

/// Patterns of tables, and tables as database and name.
pub(super) struct ReplicationFilters {
    pub wanted: Vec<String>,
    pub unwanted: Vec<String>,
    pub unwanted_tables: Vec<(String, String)>,
}

/// A transaction that the server cannot apply.
pub(super) struct FailedTransaction {
    /// Where it begins in the relay log.
    pub offset: u64,
    pub error: String,
    /// The databases that the log creates after it. A plan expects them, so the server gets them empty.
    pub later_databases: Vec<String>,
}

/// A session with a server that is made a replica of its own relay log.
pub(super) struct ReplicaSession {
    session: MysqlSession,
    is_mariadb: bool,
    /// The server's word for a replica.
    keyword: &'static str,
    version: String,
    pub relay_base: String,
}

impl ReplicaSession {
    pub(super) fn open(mut session: MysqlSession) -> io::Result<Self> {
        let facts = session.query("SELECT @@version, @@datadir, 0 /*!80023 + 1 */")?.concat();
        let [version, data_dir, is_recent] = &facts[..] else {
            return Err(io::Error::other("the server does not answer"));
        };
        let is_mariadb = version.contains("MariaDB");
        let keyword = if !is_mariadb && is_recent == "1" { "REPLICA" } else { "SLAVE" };
        let relay_base = format!("{}/lifeboat-relay", data_dir.trim_end_matches('/'));
        if !session.query(&format!("SHOW {keyword} STATUS"))?.is_empty() {
            return Err(io::Error::other(
                "this server has part of the log from an earlier attempt; start again with an empty one",
            ));
        }
        if !is_mariadb {
            // MySQL cuts off a relay log that it finds here at the first transaction id that a restart has used again.
            // So it makes the file itself, and closes it.
            let source = if keyword == "SLAVE" {
                "MASTER TO MASTER_HOST"
            } else {
                "REPLICATION SOURCE TO SOURCE_HOST"
            };
            let query = format!("CHANGE {source} = 'none'; FLUSH LOCAL RELAY LOGS; SHOW {keyword} STATUS");
            if session.query(&query)?.concat().get(RELAY_FILE_COLUMN).is_none_or(|name| name != RELAY_FILE) {
                return Err(io::Error::other("the server has a relay log already"));
            }
        }
        Ok(Self { session, is_mariadb, keyword, version: version.clone(), relay_base })
    }

    /// Returns the transaction before which the server has stopped, if one has failed that `skips` does not allow.
    pub(super) fn apply(
        &mut self,
        filters: &ReplicationFilters,
        has_users: bool,
        log: &RelayLog,
        mut skips: impl FnMut(&FailedTransaction) -> bool,
    ) -> io::Result<Option<FailedTransaction>> {
        let (keyword, login) = (self.keyword, self.login()?);
        let events =
            self.session.query("SELECT event_schema, event_name, status FROM information_schema.events")?;
        if !has_users {
            self.create_definers()?;
        }
        for name in &log.discarded_databases {
            self.session.query(&format!("CREATE DATABASE {name}"))?;
        }
        if self.is_mariadb {
            self.session.query(&format!(
                "CHANGE MASTER TO MASTER_HOST = 'none', MASTER_USE_GTID = no, RELAY_LOG_FILE = '{RELAY_FILE}', RELAY_LOG_POS = 4"
            ))?;
        }
        self.session.query(&format!("{}; START {keyword} SQL_THREAD", self.filter_statement(filters)))?;
        let mut failed = self.wait(log.last_commit_end)?;
        while failed.as_ref().is_some_and(&mut skips) {
            let counter = format!("sql_{}_skip_counter", keyword.to_lowercase());
            self.session
                .query(&format!("STOP {keyword}; SET GLOBAL {counter} = 1; START {keyword} SQL_THREAD"))?;
            failed = self.wait(log.last_commit_end)?;
        }
        self.session.query(&format!("STOP {keyword}"))?;
        if let Some(failed) = &mut failed {
            let present = self.session.query("SHOW DATABASES")?.concat();
            for name in log.new_databases.iter().filter(|name| !present.contains(name)) {
                self.session.query(&format!("CREATE DATABASE IF NOT EXISTS {}", quoted(name)))?;
                failed.later_databases.push(name.clone());
            }
        }
        self.session.query(&format!("RESET {keyword} ALL"))?;
        for name in &log.discarded_databases {
            self.session.query(&format!("SET foreign_key_checks = 0; DROP DATABASE {name}"))?;
        }
        self.restore_events(events, &log.event_changes)?;
        self.restore_accounts(&login).map(|()| failed)
    }

    pub(super) fn differences(
        &mut self,
        facts: &ReplayFacts,
        has_users: bool,
    ) -> io::Result<ServerDifferences> {
        let lacks_named_zones = facts.has_time_zones && self.session.query(HAS_TIME_ZONES)?.concat() != ["1"];
        let has_other_system_zone =
            facts.zone.differs(|sql| self.session.query(sql).map(|rows| rows.concat()))?;
        let query = "SELECT plugin_name FROM information_schema.plugins WHERE plugin_status = 'ACTIVE'";
        let plugins = if has_users { self.session.query(query)?.concat() } else { Vec::new() };
        let version = self.version.clone();
        Ok(ServerDifferences { lacks_named_zones, has_other_system_zone, plugins, version })
    }

    /// `login` is the statement that creates this session's account as it was before the replay.
    fn restore_accounts(&mut self, login: &str) -> io::Result<()> {
        if self.is_mariadb {
            // The applying thread has no name, so `GRANT … TO CURRENT_USER()` creates this.
            self.session.query("DELETE FROM mysql.global_priv WHERE user = '' AND host = ''")?;
        }
        // An import of all databases replaces the tables of accounts.
        let query = "SELECT 1 FROM mysql.user WHERE CONCAT(user, '@', host) = CURRENT_USER()";
        if self.session.query(query)?.is_empty() {
            let name = self.session.query("SELECT CURRENT_USER()")?.concat().concat();
            let (user, host) = name.rsplit_once('@').unwrap_or_default();
            let account = format!("{}@{}", literal(user), literal(host));
            let create =
                format!("FLUSH PRIVILEGES; {login}; GRANT ALL ON *.* TO {account} WITH GRANT OPTION");
            return self.session.query(&create).map(drop);
        }
        self.session.query("FLUSH PRIVILEGES")?;
        if self.login()? != login {
            let method = if login.contains("unix_socket") { "VIA unix_socket" } else { "BY ''" };
            self.session.query(&format!("ALTER USER CURRENT_USER() IDENTIFIED {method}"))?;
        }
        Ok(())
    }

    fn login(&mut self) -> io::Result<String> {
        Ok(self.session.query("SHOW CREATE USER CURRENT_USER()")?.concat().concat())
    }

    /// A statement in the log may call a trigger or a function, which needs its definer.
    fn create_definers(&mut self) -> io::Result<()> {
        let queries = ["triggers", "routines", "views"]
            .map(|kind| format!("SELECT definer FROM information_schema.{kind}"));
        let known = self.session.query("SELECT CONCAT(user, '@', host) FROM mysql.user")?.concat();
        for definer in
            self.session.query(&queries.join(" UNION "))?.concat().iter().filter(|one| !known.contains(one))
        {
            let Some((user, host)) = definer.rsplit_once('@') else { continue };
            let account = format!("{}@{}", literal(user), literal(host));
            self.session
                .query(&format!("CREATE USER {account} ACCOUNT LOCK; GRANT ALL ON *.* TO {account}"))?;
        }
        Ok(())
    }

    fn filter_statement(&self, filters: &ReplicationFilters) -> String {
        let ReplicationFilters { wanted, unwanted, unwanted_tables } = filters;
        if self.is_mariadb {
            let tables =
                Vec::from_iter(unwanted_tables.iter().map(|(database, table)| format!("{database}.{table}")));
            let [wanted, unwanted, tables] = [wanted, unwanted, &tables].map(|list| literal(&list.join(",")));
            return format!(
                "SET GLOBAL replicate_wild_do_table = {wanted}, GLOBAL replicate_wild_ignore_table = {unwanted}, \
                 GLOBAL replicate_ignore_table = {tables}, GLOBAL replicate_do_table = '', GLOBAL replicate_do_db = '', \
                 GLOBAL replicate_ignore_db = ''"
            );
        }
        let [wanted, unwanted] =
            [wanted, unwanted].map(|list| Vec::from_iter(list.iter().map(|it| literal(it))).join(", "));
        let tables =
            unwanted_tables.iter().map(|(database, table)| format!("{}.{}", quoted(database), quoted(table)));
        format!(
            "CHANGE REPLICATION FILTER REPLICATE_WILD_DO_TABLE = ({wanted}), REPLICATE_WILD_IGNORE_TABLE = ({unwanted}), \
             REPLICATE_IGNORE_TABLE = ({}), REPLICATE_DO_TABLE = (), REPLICATE_DO_DB = (), REPLICATE_IGNORE_DB = ()",
            Vec::from_iter(tables).join(", ")
        )
    }

    /// Returns once the server has failed, or has committed all of the relay log. MariaDB then reports the empty one after it.
    fn wait(&mut self, last_commit_end: u64) -> io::Result<Option<FailedTransaction>> {
        let (keyword, mut idle_polls) = (self.keyword, 0);
        while idle_polls < IDLE_POLLS_MAX {
            let status = self.session.query(&format!("DO SLEEP(0.05); SHOW {keyword} STATUS"))?.concat();
            let column = |at: usize| status.get(at).map_or("", String::as_str);
            let position = column(RELAY_POSITION_COLUMN).parse().unwrap_or(0);
            if column(RUNNING_COLUMN) != "Yes" {
                // MySQL has the errors of its parallel workers elsewhere.
                let query = "SELECT last_error_message FROM performance_schema.replication_applier_status_by_worker \
                             WHERE last_error_number <> 0";
                let of_worker =
                    (!self.is_mariadb).then(|| self.session.query(query).ok()?.concat().pop()).flatten();
                let error = of_worker.unwrap_or_else(|| column(ERROR_COLUMN).to_owned());
                if error.is_empty() || column(RELAY_FILE_COLUMN) != RELAY_FILE {
                    return Err(io::Error::other(format!("the server has ended the replay: {error}")));
                }
                return Ok(Some(FailedTransaction { offset: position, error, later_databases: Vec::new() }));
            }
            if (column(RELAY_FILE_COLUMN), position) >= (RELAY_FILE, last_commit_end) {
                return Ok(None);
            }
            idle_polls = if self.session.query(BUSY_THREADS)?.concat() == ["0"] { idle_polls + 1 } else { 0 };
        }
        Err(io::Error::other("the server has read all of the log, but does not confirm its last transaction"))
    }

    /// A replica disables each event that its log creates or alters. `before` has their states before the replay.
    fn restore_events(
        &mut self,
        before: Vec<Vec<String>>,
        changes: &[(String, EventChange)],
    ) -> io::Result<()> {
        let key = |database: &str, name: &str| (database.to_owned(), name.to_lowercase());
        let mut enabled: BTreeMap<_, bool> = before
            .iter()
            .filter(|row| row.len() == 3)
            .map(|row| (key(&row[0], &row[1]), row[2] == "ENABLED"))
            .collect();
        for (session_database, EventChange { database, name, new_name, is_enabled }) in changes {
            let database = database.as_ref().unwrap_or(session_database);
            let is_enabled = is_enabled.or(enabled.get(&key(database, name)).copied());
            enabled.extend(is_enabled.map(|state| (key(database, new_name.as_ref().unwrap_or(name)), state)));
        }
        let query = "SELECT event_schema, event_name, definer, sql_mode, collation_connection FROM information_schema.events \
                     WHERE status LIKE '%SIDE_DISABLED'";
        for row in self.session.query(query)? {
            let [database, name, definer, mode, collation] = &row[..] else { continue };
            let (Some(is_enabled), Some((user, host))) =
                (enabled.get(&key(database, name)), definer.rsplit_once('@'))
            else {
                continue;
            };
            let (event, state) = (
                format!("{}.{}", quoted(database), quoted(name)),
                if *is_enabled { "ENABLE" } else { "DISABLE" },
            );
            self.session.query(&format!(
                "SET @collation = @@collation_connection, sql_mode = {}, collation_connection = {}; \
                 ALTER DEFINER = {}@{} EVENT {event} {state}; SET sql_mode = '', collation_connection = @collation",
                literal(mode),
                literal(collation),
                quoted(user),
                quoted(host)
            ))?;
        }
        Ok(())
    }
}
