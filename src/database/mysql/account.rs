//! Parses accounts and grants as they appear in a dump of users.

use std::fmt;

use engine::base::hex;
use engine::crypto::derive::random_bytes;

use crate::mysql::privileges::matches_like;
use crate::mysql::quoted;

/// A user with its host, or a role of MariaDB, whose host is empty.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MysqlAccount {
    pub user: String,
    pub host: String,
}

impl MysqlAccount {
    /// Parses the account at the start of `text`, and returns it with the remaining text.
    pub(crate) fn parse_prefix(text: &str) -> Option<(Self, &str)> {
        let (user, rest) = parse_name(text)?;
        let (host, rest) = rest.strip_prefix('@').map_or(Some((String::new(), rest)), parse_name)?;
        Some((Self { user, host: host.to_ascii_lowercase() }, rest))
    }

    /// Parses a comma-separated list of accounts, and returns it with the remaining text.
    pub(crate) fn parse_list(text: &str) -> Option<(Vec<Self>, &str)> {
        let (first, mut rest) = Self::parse_prefix(text)?;
        let mut accounts = vec![first];
        while let Some((next, after)) =
            rest.strip_prefix(',').and_then(|after| Self::parse_prefix(after.trim_start()))
        {
            accounts.push(next);
            rest = after;
        }
        Some((accounts, rest))
    }

    pub(crate) fn is_role(&self) -> bool {
        self.host.is_empty()
    }
}

/// Formats the account as SQL.
impl fmt::Display for MysqlAccount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&quoted(&self.user))?;
        if self.is_role() { Ok(()) } else { write!(f, "@{}", quoted(&self.host)) }
    }
}

pub(super) fn created_account(line: &str) -> Option<MysqlAccount> {
    let user = line.strip_prefix("CREATE USER IF NOT EXISTS ");
    Some(
        MysqlAccount::parse_prefix(
            user.or_else(|| line.strip_prefix("/*M!100005 CREATE ROLE IF NOT EXISTS "))?,
        )?
        .0,
    )
}

/// Creates `account` so that nobody can log in, even once it is unlocked. The password meets the usual policies.
pub(super) fn create_locked_sql(account: &MysqlAccount) -> String {
    if account.is_role() {
        return format!("CREATE ROLE IF NOT EXISTS {account};");
    }
    let password = hex::encode(&random_bytes::<14>());
    format!(
        "CREATE USER IF NOT EXISTS {account} IDENTIFIED BY 'Aa1!{password}' /*!50706 ACCOUNT LOCK */ /*M!100402 ACCOUNT LOCK */;"
    )
}

/// Parses the quoted name at the start of `text`, and returns it with the remaining text. Only PUBLIC has no quotes.
fn parse_name(text: &str) -> Option<(String, &str)> {
    if let Some(rest) = text.strip_prefix("PUBLIC") {
        return Some(("PUBLIC".into(), rest));
    }
    let quote = text.chars().next().filter(|c| matches!(c, '`' | '\''))?;
    let (mut name, mut rest) = (String::new(), &text[1..]);
    loop {
        let (part, after) = rest.split_once(quote)?;
        name.push_str(part);
        let Some(after) = after.strip_prefix(quote) else { return Some((name, after)) };
        name.push(quote);
        rest = after;
    }
}

/// A statement that grants privileges, or revokes them from a global grant.
pub(crate) struct GrantStatement<'a> {
    pub privileges: &'a str,
    /// `None` for all databases. Without an `object`, it is a pattern.
    pub database: Option<String>,
    /// A table or a routine.
    pub object: Option<String>,
    pub is_on_routine: bool,
    pub account: MysqlAccount,
}

impl<'a> GrantStatement<'a> {
    pub(crate) fn parse(line: &'a str) -> Option<Self> {
        let rest = line.strip_prefix("GRANT ").or_else(|| line.strip_prefix("REVOKE "))?;
        // A column name may contain " ON " too.
        rest.match_indices(" ON ").find_map(|(at, word)| {
            let kinds = ["FUNCTION ", "PROCEDURE ", "PACKAGE BODY ", "PACKAGE "];
            let target = &rest[at + word.len()..];
            let routine = kinds.iter().find_map(|kind| target.strip_prefix(kind));
            let (database, remainder) = parse_name_or_wildcard(routine.unwrap_or(target))?;
            let (object, remainder) = parse_name_or_wildcard(remainder.strip_prefix('.')?)?;
            let (account, _) = MysqlAccount::parse_prefix(
                remainder.strip_prefix(" TO ").or_else(|| remainder.strip_prefix(" FROM "))?,
            )?;
            Some(Self {
                privileges: &rest[..at],
                database,
                object,
                is_on_routine: routine.is_some(),
                account,
            })
        })
    }

    /// Whether it names `database`, and no other.
    pub(crate) fn is_exactly_on(&self, database: &str) -> bool {
        let is_exact_match =
            |name: &String| name == database || self.object.is_none() && name.replace("\\_", "_") == database;
        self.database.as_ref().is_some_and(is_exact_match)
    }

    /// Whether its pattern matches `database`, perhaps among others.
    pub(crate) fn matches(&self, database: &str) -> bool {
        self.object.is_none() && self.database.as_ref().is_some_and(|pattern| matches_like(database, pattern))
    }
}

/// A name, or `None` for `*`.
fn parse_name_or_wildcard(text: &str) -> Option<(Option<String>, &str)> {
    match text.strip_prefix('*') {
        Some(rest) => Some((None, rest)),
        None => parse_name(text).map(|(name, rest)| (Some(name), rest)),
    }
}
