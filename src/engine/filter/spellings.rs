//! The other spellings of a pattern: with the home directory expanded, in either Unicode normal form, and as the plain
//! name that Lifeboat has printed.
//!
//! Snapshots store each spelling as a pattern of its own, so reading them needs none of this.

use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};

use crate::filter::links::escape;
use crate::sys::error::is_printable;
use crate::sys::exact_path::{bytes_of, unescape};
use crate::sys::home::HomeDir;

/// `pattern` with a leading `~/` or `$HOME/` expanded; `None` if it has neither.
///
/// A name on its own is left alone: `~` is the pattern for files that were given this name by mistake.
pub fn expand_home(pattern: &str, home: &HomeDir) -> Option<String> {
    let (negation_prefix, path) = pattern.strip_prefix('!').map_or(("", pattern), |path| ("!", path));
    let (first, below) = path.split_once('/').filter(|(_, below)| !below.is_empty())?;
    Some(format!("{negation_prefix}{}/{below}", escape(home.lookup(first)?.to_str()?)))
}

/// The other Unicode normal forms of `pattern`: macOS decomposes accents, and other systems compose them.
pub(crate) fn unicode_variants(pattern: &str) -> Vec<String> {
    // In a class, a decomposed letter would be two choices.
    if pattern.is_ascii() || pattern.contains('[') {
        return Vec::new();
    }
    let composed = ComposingNormalizerBorrowed::new_nfc().normalize(pattern);
    let decomposed = DecomposingNormalizerBorrowed::new_nfd().normalize(pattern);
    [composed, decomposed].into_iter().filter(|form| form != pattern).map(String::from).collect()
}

/// The names or paths that Lifeboat may have printed as `text`.
///
/// Listings leave a backslash as it is, and messages double it. Both escape characters that are unsafe for a terminal.
pub(crate) fn printed_names(text: &str) -> Vec<Vec<u8>> {
    let mut names = vec![text.as_bytes().to_vec(), unescaped(text, false), unescaped(text, true)];
    names.extend(unescape(text).map(|path| bytes_of(&path).to_vec()));
    names.sort();
    names.dedup();
    names
}

fn unescaped(text: &str, has_double_backslashes: bool) -> Vec<u8> {
    let (mut name, mut rest) = (Vec::with_capacity(text.len()), text);
    while let Some((before, after)) = rest.split_once('\\') {
        name.extend(before.bytes());
        let (bytes, length) = match decode_escape(after) {
            Some(found) => found,
            None if has_double_backslashes && after.starts_with('\\') => (vec![b'\\'], 1),
            None => (vec![b'\\'], 0),
        };
        name.extend(bytes);
        rest = &after[length..];
    }
    name.extend(rest.bytes());
    name
}

/// Decodes the escape sequence at the start of `text`, which follows a backslash; returns its bytes and its length.
/// A printable character is never escaped, so the `\x2d` in the name of a systemd unit stays.
fn decode_escape(text: &str) -> Option<(Vec<u8>, usize)> {
    let parse_hex = |digits: &str| {
        digits.bytes().all(|digit| digit.is_ascii_hexdigit()).then(|| u32::from_str_radix(digits, 16).ok())?
    };
    match text.as_bytes().first()? {
        b'n' => Some((vec![b'\n'], 1)),
        b'r' => Some((vec![b'\r'], 1)),
        b't' => Some((vec![b'\t'], 1)),
        b'x' => {
            let byte = u8::try_from(parse_hex(text.get(1..3)?)?).ok()?;
            (!byte.is_ascii() || byte.is_ascii_control()).then(|| (vec![byte], 3))
        }
        b'u' => {
            let (digits, _) = text.strip_prefix("u{")?.split_once('}')?;
            let character =
                char::from_u32(parse_hex(digits)?).filter(|character| !is_printable(*character))?;
            Some((character.to_string().into_bytes(), digits.len() + 3))
        }
        _ => None,
    }
}
