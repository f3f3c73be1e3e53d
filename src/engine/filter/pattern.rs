//! A single pattern: parses a line in gitignore syntax into a glob and its meaning.
//!
//! A pattern matches one or more path components, at any depth. A leading slash anchors it to the top, which
//! is `/` for a job's patterns and the containing directory for an ignore file's.
//!
//! Globset does the matching. This module adds the parts of gitignore that globs lack: negation, "directories
//! only" and escapes; braces are taken literally. Matching is by bytes, as in git: `?` is one byte.
//! Case-insensitive matching uses Unicode's single-character case pairs.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use globset::{Candidate, Glob, GlobBuilder};

use crate::base::text_decode::is_whitespace_or_invisible;
use crate::filter::class;

/// Longest line of a pattern file, in bytes: a pattern longer than any path matches nothing.
const LINE_MAX_BYTES: usize = 4096;

/// Where a pattern was written.
#[derive(Clone, Debug)]
pub(super) struct PatternOrigin {
    /// `exclude`, or the path of a file, ready for display.
    pub source: Arc<str>,
    /// The 1-based line number, if the pattern came from a file.
    pub line: Option<usize>,
}

impl fmt::Display for PatternOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            Some(line) => write!(f, "{}:{line}", self.source),
            None => f.write_str(&self.source),
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct FilterRule {
    /// The pattern as the user wrote it.
    pub text: Box<str>,
    pub origin: PatternOrigin,
    /// `!`: re-includes entries that an earlier rule excludes.
    pub re_includes: bool,
    /// A trailing slash: matches directories only.
    pub dirs_only: bool,
    /// The pattern actually compiled: `text`, or `text` with its symlinks resolved.
    pub spelling: Box<str>,
    pub ignore_case: bool,
    /// Set once the rule has matched anything; shared by its clones.
    matched: Arc<AtomicBool>,
    pub glob: Glob,
    /// The exact trailing components of a matching path, if `glob` cannot express them.
    pub exact_suffix: Option<Vec<u8>>,
    /// True if the rule takes `text` as a plain name.
    pub is_literal: bool,
    /// Why `text` can only be a plain name, if it is not a valid glob.
    pub syntax_error: Option<Box<str>>,
}

impl FilterRule {
    /// Parses `text`, or says what is wrong with it.
    pub(crate) fn parse(text: &str, origin: PatternOrigin, ignore_case: bool) -> Result<Self, String> {
        if text.len() > LINE_MAX_BYTES {
            return Err(format!("it is longer than {LINE_MAX_BYTES} bytes"));
        }
        let (re_includes, mut rest) = match text.strip_prefix('!') {
            Some(rest) => (true, rest),
            None => (false, text),
        };
        let mut dirs_only = false;
        if let Some(shorter) = rest.strip_suffix('/') {
            dirs_only = true;
            // An escaped slash is a slash; remove its backslash too, or it would escape the next character.
            let backslashes = shorter.len() - shorter.trim_end_matches('\\').len();
            rest = &shorter[..shorter.len() - backslashes % 2];
        }
        let body = rest.trim_start_matches('/');
        if body.is_empty() {
            return Err("it contains no name".to_owned());
        }
        let mut glob = String::with_capacity(body.len() + 8);
        if !rest.starts_with('/') && body != "**" && !body.starts_with("**/") {
            glob.push_str("**/");
        }
        translate(body, ignore_case, &mut glob)?;
        if body.ends_with("/**") {
            // Matches the contents of the directory, not the directory itself.
            glob.push_str("/*");
        }
        let glob = GlobBuilder::new(&glob)
            .literal_separator(true)
            .backslash_escape(true)
            .case_insensitive(ignore_case)
            .build()
            .map_err(|error| error.kind().to_string())?;
        let (spelling, matched, exact_suffix) = (text.into(), Arc::default(), None);
        Ok(Self {
            text: text.into(),
            origin,
            re_includes,
            dirs_only,
            spelling,
            ignore_case,
            matched,
            glob,
            exact_suffix,
            is_literal: false,
            syntax_error: None,
        })
    }

    /// The rule for the plain `name` that was written as `text`.
    pub(crate) fn literal(
        name: &[u8],
        text: &str,
        origin: PatternOrigin,
        ignore_case: bool,
    ) -> Result<Self, String> {
        let mut spelling = String::with_capacity(name.len() + 4);
        for chunk in name.utf8_chunks() {
            for c in chunk.valid().chars() {
                let is_special = matches!(c, '*' | '?' | '[' | '\\') || c == '!' && spelling.is_empty();
                spelling.extend(is_special.then_some('\\').into_iter().chain([c]));
            }
            spelling.extend(chunk.invalid().iter().map(|_| '?'));
        }
        let names: Vec<&[u8]> = name.split(|byte| *byte == b'/').filter(|name| !name.is_empty()).collect();
        let exact_suffix = str::from_utf8(name).is_err().then(|| names.join(&b'/'));
        Ok(Self {
            text: text.into(),
            exact_suffix,
            is_literal: true,
            ..Self::parse(&spelling, origin, ignore_case)?
        })
    }

    /// This rule as another spelling of `first`: a match of either counts for both.
    pub(crate) fn into_variant_of(self, first: &Self) -> Self {
        Self { matched: Arc::clone(&first.matched), ..self }
    }

    /// A copy of the rule for another spelling of its path.
    pub(crate) fn variant(&self, text: &str, ignore_case: bool) -> Result<Self, String> {
        let other = Self::parse(text, self.origin.clone(), ignore_case)?;
        Ok(Self { text: self.text.clone(), matched: Arc::clone(&self.matched), ..other })
    }

    /// For a line with surrounding whitespace, the trimmed pattern, which also applies. Negated patterns are not
    /// trimmed, because that would include files which the literal line excludes.
    pub(crate) fn trimmed(&self) -> Option<&str> {
        let trimmed = trim(&self.text);
        let is_padded = self.origin.line.is_some() && trimmed.len() < self.text.len();
        (is_padded && !is_blank_or_comment(trimmed) && !trimmed.starts_with('!') && is_valid(trimmed))
            .then_some(trimmed)
    }

    /// Records that the rule has matched something.
    pub(crate) fn record_match(&self) {
        // Check before storing, because a write would invalidate the cache line for all matching threads.
        if !self.has_matched() {
            self.matched.store(true, Ordering::Relaxed);
        }
    }

    pub(crate) fn has_matched(&self) -> bool {
        self.matched.load(Ordering::Relaxed)
    }

    /// True if this is a `dir/**` exclusion that covers `path`, which is relative to the top.
    pub(crate) fn excludes_subtree(&self, path: &[u8]) -> bool {
        !self.re_includes
            && self.text.ends_with("/**")
            && self.glob.compile_matcher().is_match_candidate(&Candidate::from_bytes(path))
    }
}

/// Translates `pattern` into globset's dialect.
fn translate(pattern: &str, ignore_case: bool, glob: &mut String) -> Result<(), String> {
    let mut chars = pattern.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            // Repeated slashes count as one, and more than two stars as two.
            '/' if glob.ends_with('/') => {}
            '*' if glob.ends_with("**") && !glob.ends_with("\\**") => {}
            '*' | '?' | '/' => glob.push(c),
            '[' => match class::translate(&mut chars, ignore_case)? {
                Some(class) => glob.push_str(&class),
                None => glob.push_str("\\["),
            },
            '\\' => match chars.next() {
                Some(escaped) => push_literal(escaped, ignore_case, glob),
                None => return Err("it ends with an unescaped backslash".to_owned()),
            },
            c => push_literal(c, ignore_case, glob),
        }
    }
    Ok(())
}

fn push_literal(c: char, ignore_case: bool, glob: &mut String) {
    match c {
        '*' | '?' | '[' | ']' | '{' | '}' | ',' | '\\' => glob.extend(['\\', c]),
        _ if c.is_ascii() || !ignore_case => glob.push(c),
        _ => {
            let mut choices = Vec::new();
            class::for_each_case(c, true, |c| choices.push(c.to_string()));
            match choices.as_slice() {
                [only] => glob.push_str(only),
                choices => glob.push_str(&format!("{{{}}}", choices.join(","))),
            }
        }
    }
}

/// Yields the patterns of a decoded file with line numbers, as git reads them: without comments, empty lines
/// and trailing spaces. Other whitespace may be part of a name; see [`FilterRule::trimmed`].
pub(super) fn lines(contents: &[u8]) -> impl Iterator<Item = (usize, &[u8])> {
    let lines = contents.strip_suffix(b"\r").unwrap_or(contents).split(|byte| *byte == b'\n').zip(1..);
    lines.filter_map(|(line, number)| {
        let line = match str::from_utf8(line).map(|line| trim_end(line, |c| c == ' ')) {
            // An indented comment is never reported as an invalid pattern.
            Ok(line) if is_blank_or_comment(line) && (line.starts_with('#') || !is_valid(line)) => {
                return None;
            }
            Ok(line) => line.as_bytes(),
            Err(_) => line.trim_ascii(),
        };
        (!line.is_empty() && line[0] != b'#').then_some((number, line))
    })
}

fn is_valid(text: &str) -> bool {
    FilterRule::parse(text, PatternOrigin { source: "".into(), line: None }, false).is_ok()
}

/// True if `line` looks empty, or like a comment.
pub(super) fn is_blank_or_comment(line: &str) -> bool {
    trim(line).chars().next().is_none_or(|first| first == '#')
}

/// `line` without surrounding whitespace. A CR that is not part of a line ending is kept, as in `Icon\r`.
pub(super) fn trim(line: &str) -> &str {
    trim_end(line.trim_start_matches(is_whitespace_or_invisible), |c| {
        is_whitespace_or_invisible(c) && c != '\r'
    })
}

/// Whitespace after a backslash is part of the pattern.
fn trim_end(line: &str, is_padding: fn(char) -> bool) -> &str {
    let kept = line.trim_end_matches(is_padding);
    let backslashes = kept.len() - kept.trim_end_matches('\\').len();
    let escaped = line[kept.len()..].chars().next().filter(|_| backslashes % 2 == 1);
    &line[..kept.len() + escaped.map_or(0, char::len_utf8)]
}
