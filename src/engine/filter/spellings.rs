//! The other spellings of a pattern: with the home directory written out, and with accents in either form.
//!
//! Snapshots store each spelling as a pattern of its own, so reading them needs none of this.

use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};

use crate::filter::links::escape;
use crate::sys::home::Home;

/// `pattern` with a leading `~/` or `$HOME/` written out; `None` if it has neither.
///
/// A name on its own is left alone: `~` is the pattern for files that were given this name by mistake.
pub fn at_home(pattern: &str, home: &Home) -> Option<String> {
    let (mark, path) = pattern.strip_prefix('!').map_or(("", pattern), |path| ("!", path));
    let (first, below) = path.split_once('/').filter(|(_, below)| !below.is_empty())?;
    Some(format!("{mark}{}/{below}", escape(home.named(first)?.to_str()?)))
}

/// The spellings that look like `pattern`: macOS decomposes accents, and other systems compose them.
pub fn look_alikes(pattern: &str) -> Vec<String> {
    // In a class, a decomposed letter would be two choices.
    if pattern.is_ascii() || pattern.contains('[') {
        return Vec::new();
    }
    let composed = ComposingNormalizerBorrowed::new_nfc().normalize(pattern);
    let decomposed = DecomposingNormalizerBorrowed::new_nfd().normalize(pattern);
    [composed, decomposed].into_iter().filter(|form| form != pattern).map(String::from).collect()
}
