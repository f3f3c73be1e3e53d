//! Quotes words for the shell, so that a name or a path in a command stays one word with the same bytes.

use std::ffi::OsStr;
use std::fmt::Write as _;
use std::os::unix::ffi::OsStrExt as _;

use crate::sys::error::is_printable;

/// Quotes `word` for a script: any `sh` reads it, and it may span lines.
pub fn for_script(word: &str) -> String {
    let is_shell_safe = |c: char| c.is_ascii_alphanumeric() || "-_./:=@%+,".contains(c);
    if !word.is_empty() && word.chars().all(is_shell_safe) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', "'\\''"))
    }
}

/// Quotes `word` for a command that is printed to be pasted: one line, and harmless on a terminal. What cannot be
/// printed is written in the `$'…'` of POSIX.1-2024.
pub fn for_display(word: impl AsRef<OsStr>) -> String {
    let word = word.as_ref();
    if let Some(text) = word.to_str().filter(|text| text.chars().all(is_printable)) {
        return for_script(text);
    }
    let mut quoted = "$'".to_owned();
    for byte in word.as_bytes() {
        match byte {
            b'\n' => quoted.push_str("\\n"),
            b'\t' => quoted.push_str("\\t"),
            b'\'' | b'\\' => quoted.extend(['\\', char::from(*byte)]),
            b' '..=b'~' => quoted.push(char::from(*byte)),
            // Writing to a string cannot fail.
            _ => drop(write!(quoted, "\\{byte:03o}")),
        }
    }
    quoted + "'"
}
