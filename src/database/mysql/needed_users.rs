//! Restores the accounts of a dump: all of them, or what some of its databases need.
//!
//! Databases need their definers, the accounts with grants on them, and whoever holds such a role. Another server gets those
//! as the backup has them; an existing account there gets its grants on the databases, and a role only if that is new.
//!
//! The dump's own server may have dropped and revoked them on purpose, however much is restored. It gets only the definers,
//! locked and without their passwords, and the grants on routines, which a server forgets when a routine is replaced.

use std::collections::BTreeSet;
use std::io;

use machine::action::dump_filter::{DumpOrigin, LoadScope};

use crate::mysql::account::{GrantStatement, MysqlAccount, create_locked_sql, created_account};
use crate::mysql::clients::ClientRunner;
use crate::mysql::origin::is_own_server;
use crate::mysql::{grants, quoted};

/// What a definer may use of its global privileges inside one database.
const DATABASE_PRIVILEGES: [&str; 15] = [
    "ALL PRIVILEGES",
    "ALTER",
    "CREATE",
    "CREATE TEMPORARY TABLES",
    "DELETE",
    "DROP",
    "EVENT",
    "EXECUTE",
    "INDEX",
    "INSERT",
    "LOCK TABLES",
    "SELECT",
    "SHOW VIEW",
    "TRIGGER",
    "UPDATE",
];

/// Restores the accounts in `dump` that `scopes` need, and returns remarks. `definers` has a `DEFINER=…` clause in each line.
/// Another server gets all of a whole dump, `without` the grants that contain one of these strings.
pub(crate) fn restore(
    (dump, without): (&[u8], &[String]),
    (scopes, definers): (&[LoadScope], &str),
    origin: &DumpOrigin,
    clients: ClientRunner<'_>,
) -> io::Result<Vec<String>> {
    let is_own_server = is_own_server(origin, clients)?;
    if origin.is_whole && !is_own_server {
        return grants::apply_grants(dump, without, clients);
    }
    let dump = &*String::from_utf8_lossy(dump);
    let definer = |clause: &str| Some(MysqlAccount::parse_prefix(clause.split_once('=')?.1.trim_start())?.0);
    let selection =
        AccountSelection { dump, scopes, definers: definers.lines().filter_map(definer).collect() };
    if selection.needed().is_empty() && !origin.is_whole {
        return Ok(Vec::new());
    }
    let Ok(existing) = accounts(clients) else { return Ok(vec![grants::CANNOT_CREATE_USERS_REMARK.into()]) };
    let sql = selection.statements(&existing, is_own_server);
    let mut remarks = grants::apply_grants(sql.join("\n").as_bytes(), &[], clients)?;
    let current_accounts = accounts(clients)?;
    let mut remark = |text: &str, accounts: Vec<&MysqlAccount>| {
        let names = Vec::from_iter(accounts.iter().map(|account| account.to_string().replace('`', "")));
        remarks.extend((!names.is_empty()).then(|| format!("{text}: {}", names.join(", "))));
    };
    let created = selection.needed();
    let created = Vec::from_iter(
        created.iter().filter(|one| current_accounts.contains(one) && !existing.contains(one)),
    );
    if is_own_server {
        remark(
            "the dump needs these definers, so they were created, locked and without their passwords",
            created,
        );
        let shadowing = selection.definers.iter().filter(|one| would_shadow(one, &existing));
        remark(
            "these definers were not created, because the server would confuse them with an existing account of the same \
             name; their stored programs may not run",
            shadowing.collect(),
        );
        let mut grantees = selection.grantees();
        grantees.extend(dump.lines().filter(|_| origin.is_whole).filter_map(created_account));
        remark(
            "these accounts were dropped since the backup, and stay dropped",
            grantees.difference(&current_accounts).collect(),
        );
    } else {
        remark("these accounts were recreated from the backup, with their passwords", created);
    }
    Ok(remarks)
}

/// The accounts of the server. MariaDB's PUBLIC exists before its first grant gives it a row.
fn accounts(clients: ClientRunner<'_>) -> io::Result<BTreeSet<MysqlAccount>> {
    let account = |row: Vec<String>| {
        let [user, host]: [String; 2] = row.try_into().ok()?;
        Some(MysqlAccount { user, host: host.to_ascii_lowercase() })
    };
    let public = MysqlAccount { user: "PUBLIC".into(), host: String::new() };
    Ok(clients
        .query("SELECT user, host FROM mysql.user")?
        .into_iter()
        .filter_map(account)
        .chain([public])
        .collect())
}

struct AccountSelection<'a> {
    dump: &'a str,
    scopes: &'a [LoadScope],
    definers: BTreeSet<MysqlAccount>,
}

impl AccountSelection<'_> {
    /// Whether `grant` is on a chosen database or table, and on nothing else.
    fn is_on_chosen(&self, grant: &GrantStatement<'_>) -> bool {
        let is_within = |scope: &LoadScope| {
            scope.includes_all_tables()
                || grant.object.as_ref().is_some_and(|name| scope.includes_table(name))
        };
        self.scopes.iter().any(|scope| grant.is_exactly_on(&scope.from) && is_within(scope))
    }

    fn is_by_pattern(&self, grant: &GrantStatement<'_>) -> bool {
        self.scopes.iter().any(|scope| scope.includes_all_tables() && grant.matches(&scope.from))
    }

    /// The accounts with grants on what is chosen. An anonymous one would let anybody in.
    fn grantees(&self) -> BTreeSet<MysqlAccount> {
        let grants =
            self.dump.lines().filter(|line| line.starts_with("GRANT ")).filter_map(GrantStatement::parse);
        let relevant = grants.filter(|grant| self.is_on_chosen(grant) || self.is_by_pattern(grant));
        relevant.map(|grant| grant.account).filter(|account| !account.user.is_empty()).collect()
    }

    fn needed(&self) -> BTreeSet<MysqlAccount> {
        let mut needed = self.grantees();
        // Whoever has created a role holds it in order to administer it.
        let usable_lines = self.dump.lines().filter(|line| !line.contains(" WITH ADMIN OPTION"));
        let mut memberships: Vec<_> = usable_lines.filter_map(membership).collect();
        while let Some(at) =
            memberships.iter().position(|(roles, _)| roles.iter().any(|role| needed.contains(role)))
        {
            needed.insert(memberships.swap_remove(at).1);
        }
        needed.extend(self.definers.iter().cloned());
        needed
    }

    /// The SQL for a server that has the accounts `existing`.
    fn statements(&self, existing: &BTreeSet<MysqlAccount>, is_own_server: bool) -> Vec<String> {
        let mut needed = if is_own_server { self.definers.clone() } else { self.needed() };
        needed.retain(|account| !is_own_server || !would_shadow(account, existing));
        let mut sql = vec!["SET NAMES utf8mb4;".to_owned()];
        let mut new_accounts = BTreeSet::new();
        for (account, line) in self.dump.lines().filter_map(|line| Some((created_account(line)?, line))) {
            if needed.contains(&account)
                && !existing.contains(&account)
                && new_accounts.insert(account.clone())
            {
                sql.push(if is_own_server || account.is_role() {
                    create_locked_sql(&account)
                } else {
                    line.to_owned()
                });
            }
        }
        // MariaDB would create the missing account of a grant, without a password.
        let will_exist =
            |account: &MysqlAccount| new_accounts.contains(account) || existing.contains(account);
        for line in self.dump.lines() {
            if let Some(grant) = GrantStatement::parse(line).filter(|grant| will_exist(&grant.account)) {
                let is_revoke = line.starts_with("REVOKE ");
                let is_broad = grant.database.is_none() || is_revoke || self.is_by_pattern(&grant);
                let may_be_lost =
                    !is_own_server || grant.is_on_routine || new_accounts.contains(&grant.account);
                if self.is_on_chosen(&grant) && !is_revoke && may_be_lost
                    || is_broad && new_accounts.contains(&grant.account) && !is_own_server
                {
                    sql.push(line.to_owned());
                } else if is_broad && !is_revoke && new_accounts.contains(&grant.account) {
                    sql.extend(self.narrow_grant(&grant));
                }
            } else if let Some((mut roles, member)) = membership(line).filter(|_| !is_own_server) {
                roles.retain(|role| {
                    needed.contains(role)
                        && will_exist(role)
                        && (new_accounts.contains(role) || new_accounts.contains(&member))
                });
                let is_wanted = needed.contains(&member) && will_exist(&member);
                sql.extend(
                    roles.iter().filter(|_| is_wanted).map(|role| format!("GRANT {role} TO {member};")),
                );
            } else if let Some((roles, member)) = default_roles(line).filter(|_| !is_own_server) {
                let is_wanted =
                    new_accounts.contains(&member) && roles.iter().all(|role| needed.contains(role));
                sql.extend(is_wanted.then(|| line.to_owned()));
            }
        }
        sql
    }

    /// Restricts the broader `grant` to the chosen databases.
    fn narrow_grant(&self, grant: &GrantStatement<'_>) -> Vec<String> {
        let privileges =
            Vec::from_iter(grant.privileges.split(", ").filter(|name| DATABASE_PRIVILEGES.contains(name)));
        let grant_on = |scope: &LoadScope| {
            let database = quoted(&scope.from.replace('_', "\\_"));
            format!("GRANT {} ON {database}.* TO {};", privileges.join(", "), grant.account)
        };
        self.scopes.iter().filter(|_| !privileges.is_empty()).map(grant_on).collect()
    }
}

/// True if logins of a `existing` account could go to the new `account` instead: the server prefers the more exact host.
fn would_shadow(account: &MysqlAccount, existing: &BTreeSet<MysqlAccount>) -> bool {
    let has_same_user = |other: &MysqlAccount| other.user == account.user && !other.is_role();
    !account.is_role()
        && account.host != "%"
        && !existing.contains(account)
        && existing.iter().any(has_same_user)
}

/// The roles that `line` grants, and their new member.
fn membership(line: &str) -> Option<(Vec<MysqlAccount>, MysqlAccount)> {
    let (roles, rest) = MysqlAccount::parse_list(line.strip_prefix("GRANT ")?)?;
    Some((roles, MysqlAccount::parse_prefix(rest.strip_prefix(" TO ")?)?.0))
}

/// The default roles that `line` sets, and for whom.
fn default_roles(line: &str) -> Option<(Vec<MysqlAccount>, MysqlAccount)> {
    let statement = line.strip_prefix("/*M!100005 ").unwrap_or(line);
    let (roles, rest) = MysqlAccount::parse_list(statement.strip_prefix("SET DEFAULT ROLE ")?)?;
    Some((
        roles,
        MysqlAccount::parse_prefix(rest.strip_prefix(" TO ").or_else(|| rest.strip_prefix(" FOR "))?)?.0,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DUMP: &str = r"CREATE USER IF NOT EXISTS `app`@`%` IDENTIFIED BY PASSWORD '*A';
CREATE USER IF NOT EXISTS `dba`@`localhost` IDENTIFIED BY PASSWORD '*D';
CREATE USER IF NOT EXISTS `former`@`localhost` IDENTIFIED BY PASSWORD '*F';
CREATE USER IF NOT EXISTS `ro`@`localhost` IDENTIFIED BY PASSWORD '*R';
/*M!100005 CREATE ROLE IF NOT EXISTS 'rw' WITH ADMIN mariadb_dump_import_role */;
GRANT `rw` TO `former`@`localhost` WITH ADMIN OPTION;
GRANT ALL PRIVILEGES ON *.* TO `former`@`localhost` WITH GRANT OPTION;
GRANT SELECT, SUPER ON *.* TO `dba`@`localhost`;
GRANT `rw` TO `app`@`%`;
GRANT ALL PRIVILEGES ON `wages`.* TO `app`@`%`;
/*M!100005 SET DEFAULT ROLE 'rw' FOR 'app'@'%' */;
GRANT SELECT (`a ON b`) ON `my_shop`.`t` TO `ro`@`localhost`;
GRANT ALL PRIVILEGES ON `my\_shop`.* TO `rw`;
";

    fn statements(tables: &[&str], present: &str, is_own_server: bool) -> Vec<String> {
        let accounts = |list| {
            MysqlAccount::parse_list(list).map(|(all, _)| BTreeSet::from_iter(all)).unwrap_or_default()
        };
        let tables = tables.iter().map(|table| (*table).to_owned()).collect();
        let scopes =
            [LoadScope { from: "my_shop".into(), to: "my_shop".into(), tables, ..LoadScope::default() }];
        let selection =
            AccountSelection { dump: DUMP, scopes: &scopes, definers: accounts("`dba`@`localhost`") };
        selection.statements(&accounts(present), is_own_server).split_off(1)
    }

    #[test]
    fn another_server_gets_the_grantees_their_members_and_the_definers() {
        let line = |number: usize| DUMP.lines().nth(number - 1).unwrap();
        let role = "CREATE ROLE IF NOT EXISTS `rw`;";
        let expected = [line(1), line(2), line(4), role, line(8), line(9), line(11), line(12), line(13)];
        assert_eq!(statements(&[], "", false), expected);
    }

    #[test]
    fn the_own_server_gets_only_a_locked_definer_with_privileges_on_the_database() {
        let sql = statements(&[], "`rw`", true);
        assert!(
            sql[0].starts_with("CREATE USER IF NOT EXISTS `dba`@`localhost` IDENTIFIED BY 'Aa1!"),
            "{sql:?}"
        );
        assert!(sql[0].contains("ACCOUNT LOCK"));
        assert_eq!(sql[1..], [r"GRANT SELECT ON `my\_shop`.* TO `dba`@`localhost`;"]);
    }

    #[test]
    fn a_locked_definer_does_not_take_the_logins_of_its_namesake() {
        assert_eq!(statements(&[], "`dba`@`%`", true), [""; 0]);
    }

    #[test]
    fn a_grant_on_a_table_is_repeated_only_on_another_server() {
        let present = "`dba`@`localhost`, `ro`@`localhost`";
        assert_eq!(statements(&["t"], present, true), [""; 0]);
        assert_eq!(statements(&["t"], present, false), [DUMP.lines().nth(11).unwrap()]);
    }
}
