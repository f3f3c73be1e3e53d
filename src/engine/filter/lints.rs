//! Lints for patterns that are valid but probably mistaken, such as two on one line.
//!
//! Any of them could be a file's real name, so they keep their meaning and get a warning. Escaping the suspicious
//! character with a backslash silences the warning.

use std::fmt;
use std::path::PathBuf;

use crate::filter::negations;
use crate::filter::pattern::{FilterRule, is_blank_or_comment, trim};
use crate::filter::relative::{is_relative, literal_prefix};
use crate::filter::rules::RuleSet;
use crate::sys::error::show_path;
use crate::sys::home::{find_placeholder, unknown_user};

/// Maximum number of lints for one backup, or for one ignore file.
pub(super) const LINTS_MAX: usize = 20;

/// A warning about a pattern that is unlikely to match, or that excludes more than it appears to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PatternLint {
    /// As the user wrote it.
    pub pattern: String,
    /// `exclude`, `iexclude`, or `FILE:LINE`.
    origin: String,
    verdict: &'static str,
    reason: String,
}

impl fmt::Display for PatternLint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pattern = show_path(self.pattern.as_bytes());
        write!(f, "the pattern `{pattern}` ({}) {}: {}", self.origin, self.verdict, self.reason)
    }
}

/// Why `pattern` is unlikely to match anything.
pub fn lint_pattern(pattern: &str) -> Option<&'static str> {
    if pattern.contains('\0') {
        return Some(
            "it contains NUL bytes, as when UTF-16 is appended to UTF-8; save the whole file as UTF-8",
        );
    }
    let mut chars = pattern.strip_prefix('!').unwrap_or(pattern).chars();
    // Characters that are escaped or in a class are intentional.
    let mut unescaped = String::new();
    while let Some(c) = chars.next() {
        match c {
            '\\' if chars.next().is_some_and(char::is_alphanumeric) => {
                return Some("a backslash is not a path separator; use /");
            }
            '\\' => unescaped.push('x'),
            '[' if chars.clone().any(|c| c == ']') => unescaped.extend(chars.find(|c| *c == ']')),
            c => unescaped.push(c),
        }
    }
    let contains_any = |parts: &[&str]| parts.iter().any(|part| unescaped.contains(part));
    let is_quoted =
        |quote: char| unescaped.starts_with(quote) && unescaped[1..].trim_end_matches(',').ends_with(quote);
    Some(match () {
        () if unescaped.split('/').next() == Some("..") => "`..` has no meaning here; write the full path",
        () if find_placeholder(&unescaped).is_some() => {
            "`~` and variables are not expanded here; write the full path"
        }
        () if unescaped.trim_end_matches('/').contains('/') && unknown_user(&unescaped).is_some() => {
            "the user named after the `~` does not exist; write the full path"
        }
        () if contains_any(&[" # ", "\t#", "  #"]) || unescaped.contains('*') && contains_any(&[" #"]) => {
            "a comment must be on its own line"
        }
        () if is_quoted('"') || is_quoted('\'') => "the quotes are taken as part of the name",
        () if unescaped.split_once('{').is_some_and(|(_, rest)| rest.contains(',') && rest.contains('}')) => {
            "braces are not expanded; write one pattern for each choice"
        }
        () if contains_any(&[", ", ",*", ";*", "; ", " *.", "|*", "\t", "\n"])
            || unescaped.ends_with([',', ';']) =>
        {
            "it is treated as a single name; specify each pattern separately"
        }
        () if unescaped != unescaped.trim_matches([' ', '\u{a0}']) => {
            "the spaces around it are part of the name"
        }
        () if unescaped.starts_with("- ") || unescaped.starts_with("+ ") => {
            "`- ` and `+ ` are rsync's syntax"
        }
        () => return None,
    })
}

/// Lints the patterns in `set` that have surrounding whitespace, have matched nothing, or are ineffective negations. If
/// the job `is_new`, its own patterns are also checked against `sources`; exclude files are often shared between jobs.
pub(super) fn lint_rules(set: &RuleSet, sources: &[PathBuf], is_new: bool) -> Vec<PatternLint> {
    let canonical = sources.iter().filter_map(|source| source.canonicalize().ok());
    let sources: Vec<PathBuf> = canonical.chain(sources.iter().cloned()).collect();
    let mut next_index = 0;
    let lint = |spellings: &[FilterRule]| {
        let (rule, index) = (spellings.first()?, next_index);
        next_index += spellings.len();
        let new_lint = |verdict: &'static str, why: &str| {
            let (pattern, origin) = (rule.text.to_string(), rule.origin.to_string());
            Some(PatternLint { pattern, origin, verdict, reason: why.to_owned() })
        };
        if let Some(problem) = &rule.syntax_error {
            let why = format!("it is treated as a literal name, because {problem}");
            return new_lint("has matched nothing", &why).filter(|_| !rule.has_matched());
        }
        let spellings = Vec::from_iter(spellings.iter().filter(|rule| !rule.is_literal));
        let ineffective_reason = negations::why_ineffective(set, index, &spellings, &sources, is_new);
        if let Some((verdict, why)) = ineffective_reason {
            return new_lint(verdict, &why);
        }
        let is_from_file = rule.origin.line.is_some();
        if rule.trimmed().is_some() {
            let why = "remove the whitespace, or escape it with a backslash if it is part of the name";
            return new_lint("also excludes paths that match without the whitespace around it", why);
        }
        if rule.has_matched() || is_from_file && is_blank_or_comment(&rule.text) {
            return None;
        }
        if is_from_file && trim(&rule.text).len() < rule.text.len() {
            return new_lint(
                "is unlikely to match",
                "the whitespace around it is part of the name; remove it",
            );
        }
        let is_outside = || {
            let is_checked = rule.origin.line.is_none() && is_new && !sources.is_empty();
            is_checked && spellings.iter().all(|rule| is_outside(rule, &sources))
        };
        let names_nothing = |rule: &&FilterRule| {
            let path = literal_prefix(&rule.spelling);
            path.is_relative() || path.symlink_metadata().is_err()
        };
        if is_relative(&rule.text)
            && !rule.ignore_case
            && !sources.is_empty()
            && spellings.iter().all(names_nothing)
        {
            return new_lint(
                "is unlikely to match",
                "`./` means the top of a source, and none has this path",
            );
        }
        let why = spellings.iter().map(|rule| lint_pattern(&rule.spelling)).min()?;
        let outside_reason =
            "a leading slash means the root of the file system, and this path is outside all sources";
        let why = why.or_else(|| is_outside().then_some(outside_reason))?;
        new_lint("is unlikely to match", why)
    };
    set.rules.chunk_by(|one, other| one.text == other.text).filter_map(lint).take(LINTS_MAX).collect()
}

/// True if `rule` is anchored at a path that is neither inside a source nor an ancestor of one.
fn is_outside(rule: &FilterRule, sources: &[PathBuf]) -> bool {
    let pattern = rule.spelling.strip_prefix('!').unwrap_or(&rule.spelling);
    let literal_prefix = literal_prefix(pattern);
    let overlaps =
        |source: &PathBuf| literal_prefix.starts_with(source) || source.starts_with(&literal_prefix);
    pattern.starts_with('/') && !rule.ignore_case && !sources.iter().any(overlaps)
}

#[cfg(test)]
mod tests {
    use super::lint_pattern;

    #[test]
    fn slips_are_questioned_and_usual_patterns_are_not() {
        let slips =
            ["../a", "*.key # c", "*.a, *.b", "*.a *.b", "\"*.a\"", "*.{a,b}", "a\\b", "$USER/a", "a "];
        for pattern in slips {
            assert!(lint_pattern(pattern).is_some(), "{pattern}");
        }
        let usual =
            ["*~", "~$*", "#*#", ".#*", "$RECYCLE.BIN/", "My Documents", "a\\, b", "a\\ ", "[, ]", "'"];
        for pattern in usual.into_iter().chain(["./a", "*,v", "..*", "Icon\r", "!/a/**", "Track #1.mp3"]) {
            assert_eq!(lint_pattern(pattern), None, "{pattern}");
        }
    }
}
