//! Checks the privileges needed to see triggers, routines and events. Without those privileges, the dump program
//! silently omits the objects and queries cannot find them either, so this module reads the grants.

use std::collections::BTreeSet;

use engine::repo::snapshot::attachment::{Attachment, AttachmentSink, ContributeError};

use crate::caveats;
use crate::client::DumpSource;
use crate::mysql::schema::MysqlSchema;
use crate::mysql::{client_invocation, fields, literal, quoted};

/// Without one of these global privileges, a user sees only the databases it has privileges on.
const LIST_DATABASES_PRIVILEGES: [&str; 10] = [
    "SHOW DATABASES",
    "SELECT",
    "INSERT",
    "UPDATE",
    "DELETE",
    "LOCK TABLES",
    "SHOW VIEW",
    "EVENT",
    "TRIGGER",
    "EXECUTE",
];
/// Any of these privileges makes a database's routines visible. It does not make their definitions readable.
const SHOW_ROUTINES_PRIVILEGES: [&str; 4] =
    ["EXECUTE", "CREATE ROUTINE", "ALTER ROUTINE", "SHOW CREATE ROUTINE"];
/// Either of these global privileges lets a user read all routines.
const READ_ROUTINES_PRIVILEGES: [&str; 2] = ["SELECT", "SHOW_ROUTINE"];

/// The server's errors for a missing privilege.
pub(super) const ACCESS_DENIED_ERRORS: [&str; 4] = ["1044", "1045", "1142", "1227"];

/// The key prefix of the detail that lists the kinds of programs that a database's dump was made without.
const HIDDEN_KEY_PREFIX: &str = "unseen in ";

/// Whether the job could not see the `kind` of programs in `database`, such as `triggers`, or has failed before it had them.
pub(super) fn was_hidden(dump: &Attachment, database: &str, kind: &str) -> bool {
    let has_programs = dump.files.iter().any(|file| file.role == "programs" && file.subject == database);
    dump.fault.is_some() && !has_programs
        || dump
            .details
            .get(&format!("{HIDDEN_KEY_PREFIX}{database}"))
            .is_some_and(|kinds| kinds.contains(kind))
}

impl DumpSource {
    /// Tests the privileges that MySQL requires to read a dump's binlog position. Hosted servers refuse the lock
    /// whatever the grants say.
    pub(super) fn may_read_binlog_position(&self, client: &str) -> Result<bool, ContributeError> {
        let mut invocation = client_invocation(&self.spec.server, client);
        invocation.arguments.push("--force".into());
        for statement in ["SHOW BINARY LOGS", "SET lock_wait_timeout = 1; FLUSH TABLES WITH READ LOCK"] {
            let output = self.output_of(invocation.clone(), &format!("{statement};\nSHOW ERRORS;\n"))?;
            let is_denied = |row: Vec<String>| {
                row.len() == 3 && row[0] == "Error" && ACCESS_DENIED_ERRORS.contains(&&*row[1])
            };
            if output.lines().map(fields).any(is_denied) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns false only if access is denied. Other failures are reported later, by the dump of the users.
    pub(super) fn may_read_users(&self, client: &str) -> bool {
        let result = self.query_rows(client, "SELECT 1 FROM mysql.user LIMIT 0");
        !result.is_err_and(|error| error.0.contains("ERROR 1142 "))
    }

    /// Reports what the server may hide from the user. An application that creates its own tables, but may not create programs, is
    /// only warned: its database rarely has any.
    pub(super) fn check_privileges(
        &self,
        client: &str,
        version: &str,
        schemas: &[MysqlSchema],
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        // Without `FOR`, grants of active roles are shown too. `sql_mode` is reset as it affects quoting.
        let query = "SET SESSION sql_mode = ''; SELECT CURRENT_USER(); SHOW GRANTS";
        let rows = match self.query_rows(client, query) {
            // A server that runs without grant tables hides nothing.
            Err(error) if error.0.contains("--skip-grant-tables") => return Ok(()),
            rows => rows?,
        };
        let mut lines = rows.into_iter().map(|row| row.join("\t"));
        let user = lines.next().unwrap_or_default();
        let grants: Vec<String> = lines.collect();
        let (name, host) = user.rsplit_once('@').unwrap_or((&user, "%"));
        let user = format!("{}@{}", quoted(name), quoted(host));
        if self.spec.databases.is_empty() && grant_scope(&grants, &LIST_DATABASES_PRIVILEGES, "").is_none() {
            sink.report_omission(&format!(
                "the server shows this user only databases that it has privileges on, so others may be \
                 missing: list the ones you want in `databases`, or let the user see all: GRANT SHOW \
                 DATABASES ON *.* TO {user};"
            ));
        }
        let (mut suggested_grants, mut required_grants) = (BTreeSet::new(), BTreeSet::new());
        let unreadable_query = "SELECT routine_schema FROM information_schema.routines WHERE routine_definition IS NULL AND routine_body = 'SQL'";
        let unreadable_schemas = self.query_rows(client, unreadable_query)?.concat();
        for MysqlSchema { name, .. } in schemas {
            let mut missing = missing_privileges(&grants, version, name);
            missing.extend(unreadable_schemas.contains(name).then(|| routines_privilege(version)));
            if missing.is_empty() {
                continue;
            }
            let kinds: Vec<&str> = missing.iter().map(|(kind, _)| *kind).collect();
            attachment.details.insert(format!("{HIDDEN_KEY_PREFIX}{name}"), kinds.join(", "));
            // MariaDB shows their names to whoever may write.
            let triggers = format!(
                "SELECT 1 FROM information_schema.triggers WHERE trigger_schema = {} LIMIT 1",
                literal(name)
            );
            let misses_triggers =
                kinds.contains(&"triggers") && !self.query_rows(client, &triggers)?.is_empty();
            let is_application = grant_scope(&grants, &["CREATE"], name).is_some();
            let set = if is_application && !misses_triggers && !unreadable_schemas.contains(name) {
                &mut suggested_grants
            } else {
                &mut required_grants
            };
            set.extend(missing.iter().map(|(_, privilege)| format!("GRANT {privilege} TO {user};")));
        }
        let description = "the server hides triggers, routines or events from the job's account, so the dump lacks any that exist, \
            and a --replace by this account would drop such triggers. An administrator can grant the missing privileges";
        let [suggested_grants, required_grants] = [suggested_grants, required_grants]
            .map(|set| set.into_iter().reduce(|all, one| format!("{all} {one}")));
        caveats::record(attachment, sink, description, suggested_grants.as_slice());
        required_grants.inspect(|statements| sink.report_omission(&format!("{description}: {statements}")));
        Ok(())
    }
}

/// The kinds of programs that are hidden in `database`, each with the privilege that would show them, and its scope.
fn missing_privileges(grants: &[String], version: &str, database: &str) -> Vec<(&'static str, String)> {
    let has = |privileges: &[&str], database: &str| grant_scope(grants, privileges, database).is_some();
    let mut missing = Vec::new();
    // The server applies only one of the patterns that match a database, so reuse the existing pattern.
    let place = grant_scope(grants, &["SELECT"], database)
        .map_or_else(|| format!("{}.*", quoted(database)), str::to_owned);
    for (kind, privilege) in [("triggers", "TRIGGER"), ("events", "EVENT")] {
        missing.extend((!has(&[privilege], database)).then(|| (kind, format!("{privilege} ON {place}"))));
    }
    let has_table = has_proc_table(version);
    let reads_all =
        |grant: &String| match grant_scope(std::slice::from_ref(grant), &READ_ROUTINES_PRIVILEGES, "mysql") {
            Some(place) => has_table || place == "*.*",
            None => {
                has_table && grant.starts_with("GRANT SELECT") && grant.contains(" ON `mysql`.`proc` TO ")
            }
        };
    if !has(&SHOW_ROUTINES_PRIVILEGES, database) && !grants.iter().any(reads_all) {
        missing.push(routines_privilege(version));
    }
    missing
}

/// Older servers keep the routines of all databases in one table.
fn has_proc_table(version: &str) -> bool {
    version.contains("MariaDB") || version.starts_with("5.")
}

fn routines_privilege(version: &str) -> (&'static str, String) {
    ("routines", if has_proc_table(version) { "SELECT ON mysql.proc" } else { "SHOW_ROUTINE ON *.*" }.into())
}

/// The scope, such as `*.*`, of a grant that gives any of `privileges` on the whole of `database`.
pub(super) fn grant_scope<'g>(grants: &'g [String], privileges: &[&str], database: &str) -> Option<&'g str> {
    grants.iter().find_map(|grant| {
        let (granted, rest) = grant.strip_prefix("GRANT ")?.split_once(" ON ")?;
        let (pattern, _) = rest.split_once(".* TO ")?;
        let is_granted = |privilege: &str| privilege == "ALL PRIVILEGES" || privileges.contains(&privilege);
        let covers_database = || match pattern.strip_prefix('`').and_then(|rest| rest.strip_suffix('`')) {
            Some(pattern) => matches_like(database, &pattern.replace("``", "`")),
            None => pattern == "*",
        };
        (granted.split(',').any(|privilege| is_granted(privilege.trim())) && covers_database())
            .then(|| &rest[..pattern.len() + 2])
    })
}

/// True if `name` matches the SQL `LIKE` pattern `pattern`.
pub(super) fn matches_like(name: &str, pattern: &str) -> bool {
    let (mut name_rest, mut pattern_rest) = (name.chars(), pattern.chars());
    match pattern_rest.next() {
        None => name.is_empty(),
        Some('%') => {
            matches_like(name, pattern_rest.as_str())
                || name_rest.next().is_some() && matches_like(name_rest.as_str(), pattern)
        }
        Some('_') => name_rest.next().is_some() && matches_like(name_rest.as_str(), pattern_rest.as_str()),
        Some(c) => {
            let c = if c == '\\' { pattern_rest.next().unwrap_or(c) } else { c };
            name_rest.next() == Some(c) && matches_like(name_rest.as_str(), pattern_rest.as_str())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MARIADB: &str = "10.11.19-MariaDB";
    const MYSQL: &str = "8.4.2";

    fn missing_of(version: &str, grants: &[&str]) -> Vec<String> {
        let grants: Vec<String> = grants.iter().map(|grant| format!("GRANT {grant} TO `a`@`%`")).collect();
        missing_privileges(&grants, version, "my_db")
            .into_iter()
            .filter(|(kind, _)| *kind != "events")
            .map(|(_, privilege)| privilege)
            .collect()
    }

    #[test]
    fn what_a_server_hides_is_named_with_the_place_that_was_granted() {
        let (trigger, proc) = ("TRIGGER ON *.*", "SELECT ON mysql.proc");
        assert_eq!(missing_of(MARIADB, &["SELECT, EVENT ON *.*"]), [trigger]);
        assert_eq!(missing_of(MYSQL, &["SELECT, EVENT ON *.*"]), [trigger]);
        assert_eq!(missing_of(MARIADB, &["SELECT ON `my\\_db`.*"]), ["TRIGGER ON `my\\_db`.*", proc]);
        assert_eq!(missing_of(MARIADB, &["SELECT, TRIGGER ON `my_d%`.*"]), [proc]);
        let table = ["SELECT, TRIGGER ON `my_db`.*", "SELECT ON `mysql`.*"];
        assert_eq!(missing_of(MYSQL, &table), ["SHOW_ROUTINE ON *.*"]);
        let elsewhere = ["USAGE ON *.*", "ALL PRIVILEGES ON `my`.*", "TRIGGER ON `my_db`.`t`"];
        assert_eq!(missing_of(MARIADB, &elsewhere), ["TRIGGER ON `my_db`.*", proc]);
    }

    #[test]
    fn users_that_see_everything_lack_nothing() {
        for (version, grants) in [
            (MARIADB, &["ALL PRIVILEGES ON *.*"][..]),
            (MARIADB, &["ALL PRIVILEGES ON `my_db`.*"]),
            (MARIADB, &["`role`", "SELECT, TRIGGER ON *.*"]),
            (MARIADB, &["SELECT, TRIGGER ON `my\\_db`.*", "SELECT ON `mysql`.`proc`"]),
            (MARIADB, &["SELECT, TRIGGER ON `%`.*", "SELECT ON `mysql`.*"]),
            (MYSQL, &["SELECT, INSERT, EXECUTE, TRIGGER, CREATE ROLE ON *.*"]),
            (MYSQL, &["SELECT, TRIGGER ON `my_db`.*", "BACKUP_ADMIN,SHOW_ROUTINE,XA_RECOVER_ADMIN ON *.*"]),
        ] {
            assert_eq!(missing_of(version, grants), [""; 0], "{grants:?}");
        }
    }
}
