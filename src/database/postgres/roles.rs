//! Rewrites a PostgreSQL dump of roles and tablespaces so that it leaves existing ones unchanged.
//!
//! `pg_dumpall` creates each role and then sets its password and privileges, even if the role exists. On a
//! live server, that would restore old passwords and fail for each existing role. So a role and its
//! attributes are only created if the role is missing. An existing role keeps its password, privileges and
//! settings; it gets the dump's settings only if it has none. If it differs from the dump, a warning
//! containing [`ROLE_KEPT_WARNING`] shows the dump's version.

/// The prefix of statements that change a setting for all roles.
const ALL_ROLES_PREFIX: &str = "ALTER ROLE ALL SET ";

/// Part of the warning for each existing role that differs from the dump.
pub(crate) const ROLE_KEPT_WARNING: &str = "exists already, and keeps what it has";

/// Roles with their memberships, and tablespaces, from the output of `pg_dumpall --globals-only`.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct PgGlobals {
    pub roles: String,
    /// Kept separate from the roles, because a drill's server needs no tablespaces.
    pub tablespaces: String,
}

impl PgGlobals {
    pub(crate) fn read(text: &str) -> Self {
        let all_statements = split_statements(text);
        let mut globals = Self::default();
        for statement in &all_statements {
            if let Some(role) = statement.strip_prefix("CREATE ROLE ").and_then(|rest| rest.strip_suffix(';'))
            {
                let role_prefixes = [format!("ALTER ROLE {role} "), format!("COMMENT ON ROLE {role} ")];
                let role_statements = all_statements
                    .iter()
                    .filter(|one| role_prefixes.iter().any(|start| one.starts_with(start)));
                let role_statements: Vec<&str> = role_statements.map(String::as_str).collect();
                let state_query = format!(
                    "to_jsonb(r) - 'rolconfig', rolconfig FROM pg_roles r WHERE oid = to_regrole({})",
                    literal(role)
                );
                let changes: Vec<String> = role_statements
                    .iter()
                    .filter(|one| one.starts_with("ALTER "))
                    .map(|one| without_password(one))
                    .collect();
                let block = format!(
                    "IF to_regrole({}) IS NULL THEN\n{statement}\n{}\nELSE\n{}{}END IF;",
                    literal(role),
                    role_statements.join("\n"),
                    rollback_if_differs_sql(&format!("the role {role}"), &state_query, &changes.join("\n")),
                    initial_password_sql(role, &role_statements).unwrap_or_default()
                );
                globals.roles.push_str(&do_block(&block));
            } else if let Some(space) = statement.strip_prefix("CREATE TABLESPACE ") {
                let name = space.split(" OWNER ").next().unwrap_or_default();
                globals.tablespaces.push_str(&format!(
                    "SELECT {} WHERE NOT EXISTS (SELECT FROM pg_tablespace WHERE quote_ident(spcname) = {})\n\
                     \\gexec\n",
                    literal(statement),
                    literal(name)
                ));
            } else if !statement.starts_with("ALTER ROLE ") && !statement.starts_with("COMMENT ON ROLE ") {
                let is_tablespace_statement =
                    statement.contains(" TABLESPACE ") && !statement.starts_with("SET ");
                let part =
                    if is_tablespace_statement { &mut globals.tablespaces } else { &mut globals.roles };
                part.push_str(statement);
                part.push('\n');
            }
        }
        let all_roles_settings: Vec<&str> = all_statements
            .iter()
            .filter(|one| one.starts_with(ALL_ROLES_PREFIX))
            .map(String::as_str)
            .collect();
        if !all_roles_settings.is_empty() {
            let state_query = "NULL::jsonb, (SELECT setconfig FROM pg_db_role_setting WHERE setdatabase = 0 AND \
                       setrole = 0)";
            let block = rollback_if_differs_sql(
                "the list of settings for all roles",
                state_query,
                &all_roles_settings.join("\n"),
            );
            globals.roles.push_str(&do_block(&block));
        }
        globals
    }
}

/// Gives a new cluster's bootstrap superuser the password in `statements`, if it has no password. Servers
/// that already have databases are left alone, because there the omission may be deliberate.
fn initial_password_sql(role: &str, statements: &[&str]) -> Option<String> {
    let (hash, _) = statements.first()?.split_once(" PASSWORD '")?.1.split_once('\'')?;
    Some(format!(
        "BEGIN IF EXISTS (SELECT FROM pg_authid WHERE oid = 10 AND oid = to_regrole({}) \
         AND rolpassword IS NULL) AND NOT EXISTS (SELECT FROM pg_database \
         WHERE datname NOT IN ('postgres', 'template0', 'template1'))\n\
         THEN ALTER ROLE {role} PASSWORD '{hash}'; END IF;\n\
         EXCEPTION WHEN insufficient_privilege THEN NULL; END;\n",
        literal(role)
    ))
}

/// SQL that runs `changes`, then rolls them back with a warning if they altered privileges or existing
/// settings. `state_query` is the query fragment that selects the privileges and settings.
fn rollback_if_differs_sql(subject: &str, state_query: &str, changes: &str) -> String {
    let warning = literal(&format!("{subject} {ROLE_KEPT_WARNING}; the dump has: {changes}"));
    format!(
        "BEGIN SELECT {state_query} INTO rights, settings;\n{changes}\nSELECT {state_query} INTO new_rights, new_settings;\n\
         IF rights IS DISTINCT FROM new_rights OR settings <> new_settings THEN RAISE 'it differs'; END IF;\n\
         EXCEPTION WHEN OTHERS THEN RAISE WARNING '%', {warning}; END;\n"
    )
}

/// Wraps `statements` in a `DO` block. Uses a literal, since comments may contain any dollar-quote tag.
fn do_block(statements: &str) -> String {
    let variables = "rights jsonb; settings text[]; new_rights jsonb; new_settings text[];";
    format!("DO {};\n", literal(&format!("DECLARE {variables}\nBEGIN {statements} END")))
}

/// Removes the `PASSWORD` clause from `statement`. A password hash never contains a quote.
fn without_password(statement: &str) -> String {
    let parts = statement.split_once(" PASSWORD '").and_then(|(before, rest)| {
        let (_, after) = rest.split_once('\'')?;
        Some(format!("{before}{after}"))
    });
    parts.unwrap_or_else(|| statement.to_owned())
}

/// The statements in `text`, without comments and the client's own commands.
pub(super) fn split_statements(text: &str) -> Vec<String> {
    let mut statements = Vec::new();
    let mut statement = String::new();
    for line in text.lines() {
        if statement.is_empty() && (line.is_empty() || line.starts_with("--") || line.starts_with('\\')) {
            continue;
        }
        statement.push_str(line);
        // A quoted string can span several lines.
        if line.ends_with(';') && !is_quoted(&statement) {
            statements.push(std::mem::take(&mut statement));
        } else {
            statement.push('\n');
        }
    }
    statements
}

/// True if `text` ends within a literal or a quoted name.
fn is_quoted(text: &str) -> bool {
    let quote = text.chars().fold(None, |quote, c| match quote {
        None => Some(c).filter(|c| matches!(c, '\'' | '"')),
        Some(quote) => Some(quote).filter(|quote| *quote != c),
    });
    quote.is_some()
}

/// Quotes `text` as an SQL literal.
pub(crate) fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_role_is_only_changed_if_it_is_created() {
        let text = "--\n-- Roles\n--\n\\restrict x\nSET client_encoding = 'UTF8';\nCREATE ROLE \"it's\";\n\
            ALTER ROLE \"it's\" WITH LOGIN PASSWORD 'SCRAM' VALID UNTIL 'x';\nCREATE ROLE b;\n\
            ALTER ROLE b SET x TO 'one\ntwo';\nGRANT b TO \"it's\" GRANTED BY postgres;\n\
            CREATE TABLESPACE fast OWNER b LOCATION '/fast';\nGRANT ALL ON TABLESPACE fast TO b;\n";
        let globals = PgGlobals::read(text);
        let has = |part: &str| assert!(globals.roles.contains(part), "{part}: {}", globals.roles);
        has("BEGIN IF to_regrole(''\"it''''s\"'') IS NULL THEN\nCREATE ROLE \"it''s\";\n\
            ALTER ROLE \"it''s\" WITH LOGIN PASSWORD ''SCRAM'' VALID UNTIL ''x'';\nELSE\n");
        has("settings;\nALTER ROLE \"it''s\" WITH LOGIN VALID UNTIL ''x'';\nSELECT");
        has("CREATE ROLE b;\nALTER ROLE b SET x TO ''one\ntwo'';\nELSE\n");
        has(" END';\nGRANT b TO \"it's\" GRANTED BY postgres;\n");
        assert_eq!(globals.roles.matches("SCRAM").count(), 2, "no warning shows it");
        let spaces = "SELECT 'CREATE TABLESPACE fast OWNER b LOCATION ''/fast'';' WHERE NOT EXISTS \
            (SELECT FROM pg_tablespace WHERE quote_ident(spcname) = 'fast')\n\\gexec\n\
            GRANT ALL ON TABLESPACE fast TO b;\n";
        assert_eq!(globals.tablespaces, spaces);
    }
}
