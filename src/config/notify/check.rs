//! Finds errors in the notification settings that the schema alone cannot: duplicate names, contacts without the
//! address that their channel needs, rules without recipients.

use std::collections::BTreeSet;

use monitoring::notify::channel::email::host_and_port;
use monitoring::notify::model::SmtpTls;
use support::schema::check::{TomlKey, listed_tables, named_tables, spanned_strings};
use support::schema::diagnostic::Diagnostic;
use toml::Spanned;
use toml::de::DeTable;

pub(crate) fn check(file: &DeTable<'_>, diagnostics: &mut Vec<Diagnostic>) {
    check_unique_names(file, diagnostics);
    for (key, table) in named_tables(file, "channel") {
        check_login(key, table, diagnostics);
    }
    for (key, table) in named_tables(file, "contact") {
        check_contact_addresses(file, key, table, diagnostics);
    }
    for (key, table) in named_tables(file, "group") {
        if let Some(value) = table.get("rotate_every").filter(|_| !table.contains_key("rotate_from")) {
            let message =
                format!("[group.{}] lacks the key `rotate_from`: the start of the rotation", key.get_ref());
            diagnostics.push(Diagnostic::at(value.span(), message));
        }
    }
    check_rules(file, diagnostics);
}

/// Contacts, groups and channels must have distinct names, because `to` can refer to any of them.
fn check_unique_names(file: &DeTable<'_>, diagnostics: &mut Vec<Diagnostic>) {
    let mut seen = BTreeSet::new();
    for (key, _) in ["contact", "group", "channel"].iter().flat_map(|sort| named_tables(file, sort)) {
        if !seen.insert(key.get_ref().as_ref()) {
            let message = format!("another contact, group or channel is called `{}` too", key.get_ref());
            diagnostics.push(Diagnostic::at(key.span(), message).expected("a unique name"));
        }
    }
}

fn check_login(key: &TomlKey<'_>, table: &DeTable<'_>, diagnostics: &mut Vec<Diagnostic>) {
    let has_key = |name: &str| table.contains_key(name);
    if has_key("user") != has_key("password") {
        let missing_key = if has_key("user") { "password" } else { "user" };
        let message = format!("[channel.{}] lacks the key `{missing_key}`", key.get_ref());
        diagnostics.push(Diagnostic::at(key.span(), message));
    }
    let string_value = |name: &str| table.get(name).and_then(|value| value.get_ref().as_str());
    let (host, _) = host_and_port(string_value("server").unwrap_or_default(), SmtpTls::None);
    let is_localhost = matches!(host, "localhost" | "127.0.0.1" | "::1");
    if string_value("tls") == Some("none") && has_key("password") && !is_localhost {
        let span = table.get("tls").map_or(key.span(), Spanned::span);
        let message = "without TLS the password could be read in transit";
        diagnostics.push(Diagnostic::at(span, message).expected("starttls or tls"));
    }
}

/// Checks that a contact has the address that each of their channels needs.
fn check_contact_addresses(
    file: &DeTable<'_>,
    key: &TomlKey<'_>,
    contact: &DeTable<'_>,
    diagnostics: &mut Vec<Diagnostic>,
) {
    for (channel, span) in spanned_strings(contact.get("channels")) {
        let channel_entry =
            named_tables(file, "channel").into_iter().find(|(key, _)| key.get_ref().as_ref() == channel);
        let address = match channel_entry.and_then(|(_, table)| table.get("type")?.get_ref().as_str()) {
            Some("email") => "email",
            Some("twilio") => "phone",
            Some("telegram") => "telegram",
            _ => continue,
        };
        if !contact.contains_key(address) {
            let name = key.get_ref();
            let message =
                format!("`{channel}` cannot reach [contact.{name}], which lacks the key `{address}`");
            diagnostics.push(Diagnostic::at(span, message));
        }
    }
}

fn check_rules(file: &DeTable<'_>, diagnostics: &mut Vec<Diagnostic>) {
    let notify = file.get("notify").and_then(|value| value.get_ref().as_table());
    let mut rules = listed_tables(notify.and_then(|notify| notify.get("rule")));
    for (_, table) in ["job", "repository"].iter().flat_map(|sort| named_tables(file, sort)) {
        rules.extend(listed_tables(table.get("notify")));
    }
    for (rule, span) in rules {
        if spanned_strings(rule.get("to")).is_empty() && !rule.contains_key("escalation") {
            diagnostics.push(Diagnostic::at(span, "a rule lacks the key `to` or `escalation`"));
        }
    }
}
