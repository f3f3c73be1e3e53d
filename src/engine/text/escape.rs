//! Escapes untrusted names, so that they cannot send commands to a terminal.
//!
//! A file name may contain escape sequences, line feeds and characters that change the writing direction:
//! printed raw, it could rewrite the screen or look like another name. All human-readable output is escaped
//! here; `--json` has the exact names instead.

use std::borrow::Cow;
use std::ffi::OsStr;
use std::fmt::Write as _;
use std::os::unix::ffi::OsStrExt;

use crate::sys::error::is_printable;
use crate::sys::quote;

/// Escapes control characters, line breaks and direction marks: `\x1b`, `\n`, `\u{202e}`.
pub fn text(raw: &str) -> Cow<'_, str> {
    escape(raw, false)
}

/// Like [`text`], but keeps line feeds and tabs, for multi-line messages.
pub fn lines(raw: &str) -> Cow<'_, str> {
    escape(raw, true)
}

/// Escapes arbitrary bytes; invalid UTF-8 is shown in the form `\xff`.
pub fn bytes(raw: &[u8]) -> String {
    let mut escaped = String::with_capacity(raw.len());
    for chunk in raw.utf8_chunks() {
        escaped.push_str(&text(chunk.valid()));
        for byte in chunk.invalid() {
            // Writing to a string cannot fail.
            let _ = write!(escaped, "\\x{byte:02x}");
        }
    }
    escaped
}

/// Quotes a word if necessary, so that users can paste it into a shell.
pub fn shell(raw: &str) -> String {
    quote::for_display(raw)
}

/// Text for a chat that renders Markdown, with its lines and web addresses intact.
pub fn chat(raw: &str) -> String {
    let mut escaped = String::with_capacity(raw.len());
    for word in lines(raw).split_inclusive(char::is_whitespace) {
        let is_url = word.starts_with("https://") || word.starts_with("http://");
        if is_url && !word.contains(['\\', '`', '*', '~', '[', ']', '<', '>', '|']) {
            escaped.push_str(word);
            continue;
        }
        for (index, c) in word.char_indices() {
            let (before, after) = (&word[..index], &word[index + c.len_utf8()..]);
            let is_markup = match c {
                '_' => !before.ends_with(char::is_alphanumeric) || !after.starts_with(char::is_alphanumeric),
                '#' => index == 0,
                _ => "\\`*~[]<>|".contains(c),
            };
            escaped.extend(is_markup.then_some('\\').into_iter().chain([c]));
        }
    }
    escaped
}

/// One line, with Markdown's special characters escaped.
pub(crate) fn markdown(raw: &str) -> String {
    let mut escaped = String::with_capacity(raw.len());
    for c in text(&raw.replace(['\n', '\t'], " ")).chars() {
        if "\\`*_[]<>#|!".contains(c) {
            escaped.push('\\');
        }
        escaped.push(c);
    }
    escaped
}

pub fn path(raw: impl AsRef<OsStr>) -> String {
    bytes(raw.as_ref().as_bytes())
}

fn escape(raw: &str, keep_lines: bool) -> Cow<'_, str> {
    let is_kept = |c: char| is_printable(c) || keep_lines && matches!(c, '\n' | '\t');
    let needs_escape = |c: char| !is_kept(c);
    if !raw.contains(needs_escape) {
        return Cow::Borrowed(raw);
    }
    let mut escaped = String::with_capacity(raw.len() + 8);
    for c in raw.chars() {
        match c {
            c if !needs_escape(c) => escaped.push(c),
            '\n' => escaped.push_str("\\n"),
            '\r' => escaped.push_str("\\r"),
            '\t' => escaped.push_str("\\t"),
            // Writing to a string cannot fail.
            c if c.is_ascii() => drop(write!(escaped, "\\x{:02x}", u32::from(c))),
            c => drop(write!(escaped, "\\u{{{:x}}}", u32::from(c))),
        }
    }
    Cow::Owned(escaped)
}

/// A gitignore pattern that matches only this path.
pub fn glob(path: &str) -> String {
    let is_special = |c: char| "*?[]{}\\! #".contains(c);
    path.chars().flat_map(|c| is_special(c).then_some('\\').into_iter().chain([c])).collect()
}

#[cfg(test)]
mod tests {
    use super::{bytes, lines, text};

    #[test]
    fn nothing_that_commands_a_terminal_survives() {
        assert_eq!(text("a\x1b[31mb\n\r\t\x7f"), "a\\x1b[31mb\\n\\r\\t\\x7f");
        assert_eq!(text("\u{9b}31m"), "\\u{9b}31m");
        assert_eq!(text("cod\u{202e}exe.txt"), "cod\\u{202e}exe.txt");
        for code in (0..32).chain(0x7f..0xa0) {
            let raw = char::from_u32(code).unwrap().to_string();
            assert!(!text(&raw).chars().any(char::is_control), "{code:#x}");
        }
    }

    #[test]
    fn ordinary_names_of_any_language_stay_as_they_are() {
        for name in ["plain", "Grüße", "日本語", "a b", "back\\slash", "🚀"] {
            assert_eq!(text(name), name);
        }
    }

    #[test]
    fn bytes_that_are_no_text_are_shown_as_numbers() {
        assert_eq!(bytes(b"a\xffb\xc3("), "a\\xffb\\xc3(");
    }

    #[test]
    fn messages_keep_their_own_lines_only() {
        assert_eq!(lines("one\n\ttwo\x1b"), "one\n\ttwo\\x1b");
    }
}
