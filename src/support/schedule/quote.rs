//! Quotes names and paths for systemd units and cron files, and reads them back.
//!
//! Both formats are made of lines, and neither allows control characters everywhere that a path can appear. Callers
//! refuse such paths first, with [`is_representable`].

use std::path::Path;

use engine::text::escape;

pub(crate) fn is_representable(path: &Path) -> bool {
    path.to_str().is_some_and(|text| !text.contains(char::is_control))
}

/// Escapes text for a unit's description or a comment. A backslash at the end would continue the line.
pub(crate) fn escape_description(text: &str) -> String {
    escape::text(text).replace('\\', "\\\\").replace('%', "%%")
}

/// Quotes one word of a unit's setting; see systemd.syntax(7).
pub(crate) fn unit_word(word: &str) -> String {
    format!("\"{}\"", word.replace('\\', "\\\\").replace('"', "\\\"").replace('%', "%%"))
}

/// Quotes one argument of a unit's command, where `$` names a variable.
pub(crate) fn unit_argument(word: &str) -> String {
    unit_word(&word.replace('$', "$$"))
}

/// Undoes [`unit_word`], given the text between the quotes.
pub(crate) fn unquote_unit_word(inside: &str) -> String {
    let mut chars = inside.chars();
    std::iter::from_fn(|| {
        chars.next().and_then(|c| if matches!(c, '\\' | '%') { chars.next() } else { Some(c) })
    })
    .collect()
}

/// Quotes one word of a crontab command. Cron ends the command at `%`, and treats a backslash before `%` or another
/// backslash specially, so literal backslashes never appear there.
pub fn cron_word(word: &str) -> String {
    let mut quoted = "'".to_owned();
    for c in word.chars() {
        match c {
            '\'' => quoted.push_str("'\\''"),
            '\\' => quoted.push_str("\\''"),
            '%' => quoted.push_str("\\%"),
            c => quoted.push(c),
        }
    }
    quoted + "'"
}

/// Undoes [`cron_word`].
pub(crate) fn unquote_cron_word(quoted: &str) -> String {
    let (mut word, mut in_quotes) = (String::new(), false);
    let quoted = quoted.replace("\\%", "%");
    let mut chars = quoted.chars();
    while let Some(c) = chars.next() {
        match c {
            '\'' => in_quotes = !in_quotes,
            '\\' if !in_quotes => word.extend(chars.next()),
            c => word.push(c),
        }
    }
    word
}

/// The value of a variable in a crontab. Quotes cannot be escaped there, but are needed only for spaces at
/// the ends.
pub(crate) fn cron_value(value: &str) -> String {
    if value.contains('"') { value.to_owned() } else { format!("\"{value}\"") }
}
