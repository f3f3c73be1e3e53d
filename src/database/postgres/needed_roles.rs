//! Selects, from a stored file of roles, those that some of the dump's databases need on another server.
//!
//! A database needs the roles that its dump names, and their members, which is how applications usually log in. Existing
//! roles are left as they are; a membership is granted only if one side of it is new.

use std::collections::{BTreeMap, BTreeSet};

use crate::postgres::roles::split_statements;

/// The statements of `roles` to run. Each line of `accounts` is `needs ROLE`, or `has ROLE` for one that the server has.
pub fn select(roles: &str, accounts: &str) -> String {
    let listed = |prefix: &'static str| accounts.lines().filter_map(move |line| line.strip_prefix(prefix));
    let existing: BTreeSet<&str> = listed("has ").collect();
    let all_statements = split_statements(roles);
    let dumped_roles: BTreeMap<String, bool> =
        all_statements.iter().filter_map(|one| created_role(one)).collect();
    let is_superuser = |role: &str| dumped_roles.get(role) == Some(&true);

    let mut needed: BTreeSet<&str> = listed("needs ").flat_map(names_in).collect();
    // Since version 16, whoever creates a role holds it without being able to use it.
    let usable = all_statements.iter().filter(|one| !one.contains("INHERIT FALSE, SET FALSE"));
    let mut memberships: Vec<(&str, &str)> = usable.filter_map(|one| parse_grant(one)).collect();
    memberships.retain(|(group, member)| {
        dumped_roles.contains_key(*group) && !is_superuser(group) && !is_superuser(member)
    });
    while let Some(at) = memberships.iter().position(|(group, _)| needed.contains(group)) {
        needed.insert(memberships.swap_remove(at).1);
    }

    let is_new = |role: &str| needed.contains(role) && !existing.contains(role);
    let is_wanted = |statement: &&String| match (created_role(statement), parse_grant(statement)) {
        (Some((role, _)), _) => is_new(&role),
        // The server's own groups and parameters are not among the dump's roles.
        (_, Some((group, member))) if !dumped_roles.contains_key(group) => is_new(member),
        (_, Some((group, member))) => {
            needed.contains(group) && needed.contains(member) && (is_new(group) || is_new(member))
        }
        _ => statement.starts_with("SET "),
    };
    all_statements.iter().filter(is_wanted).flat_map(|statement| [statement.as_str(), "\n"]).collect()
}

/// The role that a block of `PgGlobals::roles` creates, and whether it is a superuser.
fn created_role(statement: &str) -> Option<(String, bool)> {
    let block = statement.strip_prefix("DO '")?.replace("''", "'");
    let role = block.split_once("\nCREATE ROLE ")?.1.split_once(";\n")?.0;
    Some((role.to_owned(), block.contains(&format!("\nALTER ROLE {role} WITH SUPERUSER"))))
}

/// What `statement` grants, and to which role.
fn parse_grant(statement: &str) -> Option<(&str, &str)> {
    let rest = statement.strip_prefix("GRANT ")?;
    let after_name = leading_name(rest).len();
    let (granted, member) = rest.split_at(after_name + rest[after_name..].find(" TO ")?);
    Some((granted, leading_name(&member[" TO ".len()..])))
}

/// The names in a list such as `clerk, "Night Shift"`.
fn names_in(mut list: &str) -> Vec<&str> {
    let mut names = vec![leading_name(list)];
    while let Some(rest) = list[leading_name(list).len()..].strip_prefix(", ") {
        names.push(leading_name(rest));
        list = rest;
    }
    names
}

/// The name at the start of `text`, with its quotes.
fn leading_name(text: &str) -> &str {
    let mut is_quoted = false;
    let end = text.find(|c| {
        is_quoted ^= c == '"';
        !is_quoted && matches!(c, ' ' | ',' | ';')
    });
    &text[..end.unwrap_or(text.len())]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::postgres::roles::PgGlobals;

    /// The roles that are created, and the grants that are made.
    fn selected(accounts: &str) -> Vec<String> {
        let role =
            |name: &str, rights: &str| format!("CREATE ROLE {name};\nALTER ROLE {name} WITH {rights};\n");
        let ordinary = ["\"it's TO me\"", "app", "intern", "payroll", "shop_rw"]
            .map(|name| role(name, "NOSUPERUSER LOGIN"));
        let grants = "GRANT payroll TO intern GRANTED BY postgres;\nGRANT shop_rw TO app GRANTED BY postgres;\n\
            GRANT app TO \"it's TO me\";\nGRANT payroll TO app;\nGRANT pg_monitor TO app;\nGRANT pg_monitor TO intern;\n\
            GRANT shop_rw TO former;\nGRANT postgres TO intern;\nGRANT shop_rw TO payroll WITH ADMIN OPTION, INHERIT FALSE, SET FALSE;\n";
        let text = [
            ordinary.concat(),
            role("former", "SUPERUSER LOGIN"),
            role("postgres", "SUPERUSER"),
            grants.into(),
        ];
        let chosen = split_statements(&select(&PgGlobals::read(&text.concat()).roles, accounts));
        chosen.into_iter().map(|one| created_role(&one).map_or(one, |(role, _)| role)).collect()
    }

    #[test]
    fn the_roles_of_a_database_come_with_their_members_and_no_others() {
        let expected = [
            "\"it's TO me\"",
            "app",
            "shop_rw",
            "GRANT shop_rw TO app GRANTED BY postgres;",
            "GRANT app TO \"it's TO me\";",
            "GRANT pg_monitor TO app;",
        ];
        assert_eq!(selected("has postgres\nneeds postgres, shop_rw\n"), expected);
    }

    #[test]
    fn existing_roles_get_nothing_but_a_membership_in_a_new_one() {
        let all_there = "has app\nhas shop_rw\nhas \"it's TO me\"\nneeds shop_rw\n";
        assert_eq!(selected(all_there), [""; 0]);
        let without_group = all_there.replace("has shop_rw\n", "");
        assert_eq!(selected(&without_group), ["shop_rw", "GRANT shop_rw TO app GRANTED BY postgres;"]);
    }
}
