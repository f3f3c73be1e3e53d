//! Creates the users of a dump, and grants their privileges.
//!
//! The administrator of a managed server may not touch the provider's accounts, nor grant all that others have. Such a refusal
//! is no error if the server has that user or grant already.

use std::collections::BTreeMap;
use std::io;

use crate::mysql::clients::{ClientRunner, error_code};
use crate::mysql::privileges::grant_scope;
use crate::mysql::users::without_logins;

/// The dump may have grants on what was dropped, or is not being restored. Existing foreign servers are kept.
const HARMLESS_ERRORS: [&str; 4] = ["1049", "1146", "1305", "1476"];
/// Name prefixes of the accounts that belong to the server or its provider, and already have their privileges.
const SYSTEM_ACCOUNTS: [&str; 6] = [
    "root`@`localhost",
    "root'@'localhost",
    "mysql`@`localhost",
    "mariadb.sys",
    "rdsadmin",
    "azure_superuser",
];

pub(crate) const CANNOT_CREATE_USERS_REMARK: &str =
    "the restoring account may not create users, so the dump's users and grants are not restored";

/// Lines that contain one of `excluded` are left out. Returns a remark if this account may not create users.
pub(crate) fn apply_grants(
    dump: &[u8],
    excluded: &[String],
    clients: ClientRunner<'_>,
) -> io::Result<Option<String>> {
    let text = String::from_utf8_lossy(dump);
    let lines: Vec<&str> =
        text.lines().filter(|line| !excluded.iter().any(|part| line.contains(part))).collect();
    let mut grants_by_user: BTreeMap<&str, Option<String>> = BTreeMap::new();
    let statement_of = |error: &str| {
        let number: usize = error.split_once(" at line ")?.1.split(':').next()?.parse().ok()?;
        // The client has counted the load's own first line.
        Some(lines.get(number.checked_sub(2)?)?.trim_end_matches(';'))
    };
    let mut is_ignorable = |error: &str| {
        let statement = statement_of(error)?;
        let user = grantee(statement)?;
        let grants = grants_by_user.entry(user).or_insert_with(|| {
            clients
                .query(&format!("SHOW GRANTS FOR {user}"))
                .ok()
                .map(|rows| without_logins(&rows.concat().join("\n")))
        });
        let is_already_granted = grants
            .as_ref()
            .is_some_and(|all| !statement.starts_with("GRANT ") || all.lines().any(|line| line == statement));
        Some(is_already_granted || SYSTEM_ACCOUNTS.iter().any(|name| user[1..].starts_with(name)))
    };
    let mut errors = clients.forced_output(lines.join("\n").as_bytes())?;
    errors.retain(|line| {
        error_code(line).is_some_and(|code| !HARMLESS_ERRORS.contains(&code))
            && is_ignorable(line) != Some(true)
    });
    if !errors.is_empty()
        && grant_scope(&clients.query("SHOW GRANTS")?.concat(), &["CREATE USER"], "").is_none()
    {
        return Ok(Some(CANNOT_CREATE_USERS_REMARK.into()));
    }
    for error in &mut errors {
        let user = statement_of(error).and_then(grantee);
        error.extend(user.map(|user| format!(" (for {user})")));
    }
    if errors.is_empty() { Ok(None) } else { Err(io::Error::other(errors.join("\n"))) }
}

/// The account that `statement` creates, or grants something to, as it is written there.
fn grantee(statement: &str) -> Option<&str> {
    let after = |word: &str| statement.rsplit_once(word).map(|(_, rest)| rest);
    let rest = statement
        .strip_prefix("CREATE USER IF NOT EXISTS ")
        .or_else(|| after(" TO "))
        .or_else(|| after(" ROLE NONE FOR "))?;
    rest.split(' ').next().filter(|name| name.starts_with(['`', '\'']))
}
