//! Patterns for entries of a snapshot: which ones a restore selects, leaves out or compares.
//!
//! The syntax is the same as for a backup. A leading slash anchors a pattern to the snapshot's `/`, or to the
//! directory being restored. One more form names a single path by its bytes: `escaped:/B\xfcro`.

use std::sync::Arc;

use crate::filter::options::{FilterOptions, compile, parse_rules};
use crate::filter::pattern::FilterRule;
use crate::filter::reason::FilterError;
use crate::filter::rules::RuleSet;
use crate::sys::exact_path::{bytes_of, unescape};

/// Compiled patterns; the last match wins.
#[derive(Clone, Debug, Default)]
pub struct EntryPatterns(Arc<RuleSet>);

impl EntryPatterns {
    pub fn new(texts: &[String]) -> Result<Self, FilterError> {
        let rules: Vec<Vec<FilterRule>> =
            texts.iter().map(|text| rules_of(text)).collect::<Result<_, _>>()?;
        Ok(Self(compile(rules.concat())?))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// True if the entry at the absolute snapshot `path` matches. The first `base_len` bytes of `path` are the
    /// directory being restored, without a trailing slash.
    pub fn matches(&self, path: &[u8], base_len: usize, is_dir: bool) -> bool {
        let last_match_from =
            |prefix_len: usize| path.get(prefix_len + 1..).and_then(|below| self.0.last_match(below, is_dir));
        let decisive = if base_len == 0 {
            last_match_from(0)
        } else {
            last_match_from(0).max(last_match_from(base_len))
        };
        decisive.is_some_and(|index| !self.0.rules[index].re_includes)
    }

    /// True if the entry at `path`, or a directory above it, matches.
    pub fn covers(&self, path: &[u8], base_len: usize, is_dir: bool) -> bool {
        let ancestor_ends = path.iter().enumerate().skip(base_len + 1).filter(|(_, byte)| **byte == b'/');
        ancestor_ends.into_iter().any(|(end, _)| self.matches(&path[..end], base_len, true))
            || self.matches(path, base_len, is_dir)
    }

    /// Patterns that have not matched anything so far, as the user wrote them.
    pub(crate) fn unmatched(&self) -> Vec<String> {
        self.0.unmatched(|rule| !rule.text.starts_with('!'))
    }
}

fn rules_of(text: &str) -> Result<Vec<FilterRule>, FilterError> {
    let parse = |text: String| {
        parse_rules(&FilterOptions {
            exclude: vec![text],
            sources: vec!["/".into()],
            ..FilterOptions::default()
        })
    };
    let Some(path) = unescape(text).filter(|path| path.is_absolute()) else { return parse(text.to_owned()) };
    let names = bytes_of(&path).split(|byte| *byte == b'/').filter(|name| !name.is_empty());
    let names: Vec<&[u8]> = names.collect();
    // The glob only finds the paths of the same depth; `exact` decides.
    let mut rules = parse("/*".repeat(names.len()))?;
    for rule in &mut rules {
        (rule.text, rule.exact_suffix) = (text.into(), Some(names.join(&b'/')));
    }
    Ok(rules)
}

#[cfg(test)]
mod tests {
    use super::EntryPatterns;

    #[test]
    fn a_printed_name_matches_its_file_beside_what_the_glob_matches() {
        let cases: [(&str, &[u8], bool); 14] = [
            ("scan [2].pdf", b"scan [2].pdf", true),
            ("scan [2].pdf", b"scan 2.pdf", true),
            ("/top/a [2023-01]/", b"a [2023-01]", true),
            ("!notes", b"!notes", true),
            ("!notes", b"notes", false),
            (r"a\b", br"a\b", true),
            (r"a\\b", br"a\b", true),
            (r"ends\", br"ends\", true),
            (r"two\nlines", b"two\nlines", true),
            (r"/top/B\xfcro", b"B\xfcro", true),
            (r"B\xfcro", b"B\xe4ro", false),
            (r"a\u{202e}b", "a\u{202e}b".as_bytes(), true),
            (r"a\x2db.mount", br"a\x2db.mount", true),
            (r"a\x2db.mount", b"a-b.mount", false),
        ];
        for (pattern, name, expected) in cases {
            let patterns = EntryPatterns::new(&[pattern.to_owned()]).unwrap();
            assert_eq!(patterns.matches(&[b"/top/", name].concat(), 0, true), expected, "{pattern}");
        }
    }

    #[test]
    fn a_leading_slash_is_the_snapshots_top_or_that_of_what_was_asked_for() {
        let above = b"/srv/s24".len();
        for (pattern, path, expected) in [
            ("app/uploads", "/srv/s24/www/app/uploads", true),
            ("uploads/", "/srv/s24/www/app/uploads", true),
            ("/www/app/uploads", "/srv/s24/www/app/uploads", true),
            ("/srv/s24/www/app/uploads", "/srv/s24/www/app/uploads", true),
            ("./www/app/uploads", "/srv/s24/www/app/uploads", true),
            ("/app/uploads", "/srv/s24/www/app/uploads", false),
            ("uploads", "/srv/s24/www/app/uploads/new", false),
        ] {
            let patterns = EntryPatterns::new(&[pattern.to_owned()]).unwrap();
            assert_eq!(patterns.matches(path.as_bytes(), above, true), expected, "{pattern}");
            assert_eq!(patterns.unmatched().is_empty(), expected, "{pattern}");
            assert_eq!(
                patterns.covers(path.as_bytes(), above, true),
                !pattern.starts_with("/app"),
                "{pattern}"
            );
        }
        let patterns = EntryPatterns::new(&["data/*".into(), "!/data/kept".into()]).unwrap();
        assert!(patterns.matches(b"/srv/s24/data/x", above, false));
        assert!(!patterns.matches(b"/srv/s24/data/kept", above, false));
    }
}
