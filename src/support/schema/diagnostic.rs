//! An error in a hand-written file: where it is, what is wrong, and how to correct it.

use std::fmt::Write as _;
use std::ops::Range;
use std::path::Path;

use engine::base::password;
use engine::text::format::truncate;
use engine::text::style::Style;
use engine::text::{escape, format};
use serde::Serialize;

/// Maximum errors, and maximum warnings, shown for one file.
pub const DIAGNOSTICS_MAX: usize = 100;
/// Maximum characters of a source line shown before the error, and again from the error onward.
const EXCERPT_MAX_CHARS: usize = 160;
const MESSAGE_MAX_CHARS: usize = 1000;
/// Bounds on the work for one suggestion.
const CANDIDATES_MAX: usize = 2000;
const NAME_MAX_BYTES: usize = 128;

/// An error, or a warning about something that works but is probably not intended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Diagnostic {
    /// Counted from 1.
    pub line: usize,
    /// In characters, counted from 1.
    pub column: usize,
    /// The offending text, cut off at the end of its first line.
    pub text: String,
    pub message: String,
    /// A description of the expected value.
    pub expected: Option<String>,
    /// The name that was probably meant ("did you mean").
    pub suggestion: Option<String>,
    /// The range in the file, in bytes.
    #[serde(skip)]
    pub span: Range<usize>,
    /// Whether the file can still be used.
    #[serde(skip)]
    pub is_warning: bool,
    #[serde(skip)]
    source_line: String,
    /// The part of `source_line` before the error.
    #[serde(skip)]
    before: String,
}

impl Diagnostic {
    /// An error at `span` (bytes), without line and column until [`locate_and_sort`] adds them.
    pub fn at(span: Range<usize>, message: impl Into<String>) -> Self {
        Self { span, message: message.into(), ..Self::default() }
    }

    pub fn warning(span: Range<usize>, message: impl Into<String>) -> Self {
        Self { is_warning: true, ..Self::at(span, message) }
    }

    /// Adds a description of the expected value.
    pub fn expected(mut self, expected: impl Into<String>) -> Self {
        self.expected = Some(expected.into());
        self
    }

    /// Suggests the closest match for `input` among `names`, if any is close enough.
    pub fn suggest<N: AsRef<str>>(mut self, input: &str, names: impl IntoIterator<Item = N>) -> Self {
        self.suggestion = closest_match(input, names).filter(|near| near != input);
        self
    }

    fn locate(&mut self, source: &str) {
        let start = floor_char_boundary(source, self.span.start);
        let line_start = source[..start].rfind('\n').map_or(0, |at| at + 1);
        let line_end = source[start..].find('\n').map_or(source.len(), |at| start + at);
        let end = floor_char_boundary(source, self.span.end.clamp(start, line_end));
        self.line = source[..start].matches('\n').count() + 1;
        self.column = source[line_start..start].chars().count() + 1;
        let before = password::redact_all(&source[line_start..start]);
        self.before = match before.char_indices().nth_back(EXCERPT_MAX_CHARS) {
            Some((at, _)) => format!("…{}", &before[at..]),
            None => before,
        };
        // Within one value, a password may contain whitespace.
        let value = password::redact(&source[start..end]);
        self.text = truncate(value.trim_end(), EXCERPT_MAX_CHARS);
        let rest = truncate(&password::redact_all(&(value + &source[end..line_end])), EXCERPT_MAX_CHARS);
        self.source_line = password::redact_all(format!("{}{rest}", self.before).trim_end());
        self.message = truncate(&password::redact_all(&self.message), MESSAGE_MAX_CHARS);
    }

    /// The position and the message alone.
    pub fn render_short(&self, file: &Path) -> String {
        format!("{}:{}: {}", escape::path(file), self.line, self.message)
    }

    /// Renders the position and message, the source line with the error underlined, and any advice.
    pub fn render(&self, file: &Path, style: Style) -> String {
        let position = format!("{}:{}:{}:", escape::path(file), self.line, self.column);
        let warning = if self.is_warning { "warning: " } else { "" };
        let mut text = format!("{} {warning}{}\n", style.bold(&position), escape::text(&self.message));
        // Writing to a string cannot fail.
        let number = self.line.to_string();
        let _ = writeln!(text, "  {number} | {}", escape::text(&self.source_line));
        let caret_count = escape::text(&self.text).chars().count().max(1);
        let padding = " ".repeat(escape::text(&self.before).chars().count());
        let _ =
            writeln!(text, "  {:>2$} | {padding}{}", "", style.red(&"^".repeat(caret_count)), number.len());
        if let Some(expected) = &self.expected {
            let _ = writeln!(text, "  expected {}", escape::text(expected));
        }
        if let Some(suggestion) = &self.suggestion {
            let _ = writeln!(text, "  did you mean `{}`?", escape::text(suggestion));
        }
        text
    }
}

/// Prefixes of the parser's messages about unclosed brackets.
pub(crate) const UNCLOSED_PREFIXES: [&str; 2] = ["unclosed array", "unclosed inline table"];

/// Adds lines and columns to the diagnostics and sorts them. Those beyond [`DIAGNOSTICS_MAX`] are replaced by one note, and
/// an unclosed bracket suppresses all the others.
pub fn locate_and_sort(source: &str, mut diagnostics: Vec<Diagnostic>) -> Vec<Diagnostic> {
    let is_unclosed = |diagnostic: &Diagnostic| {
        UNCLOSED_PREFIXES.iter().any(|beginning| diagnostic.message.starts_with(beginning))
    };
    if let Some(at) = diagnostics.iter().position(is_unclosed) {
        diagnostics = vec![diagnostics.swap_remove(at)];
    }
    diagnostics.sort_by_key(|diagnostic| (diagnostic.span.start, diagnostic.is_warning));
    let mut counts = [0; 2];
    diagnostics.retain_mut(|diagnostic| {
        let count = &mut counts[usize::from(diagnostic.is_warning)];
        *count += 1;
        if *count == DIAGNOSTICS_MAX + 1 {
            let last = Diagnostic::at(
                diagnostic.span.clone(),
                format!("too many problems; only {DIAGNOSTICS_MAX} are shown"),
            );
            *diagnostic = Diagnostic { is_warning: diagnostic.is_warning, ..last };
        }
        *count <= DIAGNOSTICS_MAX + 1
    });
    diagnostics.iter_mut().for_each(|diagnostic| diagnostic.locate(source));
    diagnostics
}

/// `3 errors`, or `more than 100 errors`.
pub fn format_error_count(diagnostics: &[Diagnostic]) -> String {
    match diagnostics.len() {
        count @ ..=DIAGNOSTICS_MAX => format::pluralize(count as u64, "error", "errors"),
        _ => format!("more than {DIAGNOSTICS_MAX} errors"),
    }
}

/// The start of the character that contains the byte `at`.
fn floor_char_boundary(source: &str, at: usize) -> usize {
    let mut at = at.min(source.len());
    while !source.is_char_boundary(at) {
        at -= 1;
    }
    at
}

/// The closest match for `input` among `names`, if it is close enough to be the intended name.
pub fn closest_match<N: AsRef<str>>(input: &str, names: impl IntoIterator<Item = N>) -> Option<String> {
    let normalize = |name: &str| name.to_lowercase().replace('-', "_");
    let input = normalize(input);
    let (score, name) = names
        .into_iter()
        .take(CANDIDATES_MAX)
        .filter(|name| input.len().max(name.as_ref().len()) <= NAME_MAX_BYTES)
        .map(|name| (strsim::jaro_winkler(&input, &normalize(name.as_ref())), name))
        .max_by(|(left, _), (right, _)| left.total_cmp(right))?;
    (score > 0.8).then(|| name.as_ref().to_owned())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use engine::text::style::Style;

    use super::{Diagnostic, closest_match, locate_and_sort};

    #[test]
    fn a_mistake_is_shown_with_its_line_and_a_mark_below() {
        let source = "a = 1\nbé = \"ü\"  # c\n";
        let at = source.find('"').unwrap();
        let diagnostic = Diagnostic::at(at..at + 4, "no").expected("yes").suggest("yess", ["yes", "maybe"]);
        let diagnostic = &locate_and_sort(source, vec![diagnostic])[0];
        assert_eq!((diagnostic.line, diagnostic.column, diagnostic.text.as_str()), (2, 6, "\"ü\""));
        assert_eq!(
            diagnostic.render(Path::new("f"), Style::new(false)),
            "f:2:6: no\n  2 | bé = \"ü\"  # c\n    |      ^^^\n  expected yes\n  did you mean `yes`?\n"
        );
    }

    #[test]
    fn spans_past_the_end_or_inside_a_character_do_not_panic() {
        for (start, end) in [(0, 0), (1, 2), (2, 1), (90, 99), (0, 99)] {
            let diagnostics = locate_and_sort("é\nb", vec![Diagnostic::at(start..end, "x")]);
            assert!(diagnostics[0].line >= 1 && diagnostics[0].column >= 1);
            diagnostics[0].render(Path::new("f"), Style::new(false));
        }
    }

    #[test]
    fn only_what_is_near_is_suggested() {
        let near = |typed, names: [&str; 2]| closest_match(typed, names);
        assert_eq!(near("exclud", ["exclude", "sources"]).as_deref(), Some("exclude"));
        assert_eq!(near("exclude-caches", ["exclude", "exclude_caches"]).as_deref(), Some("exclude_caches"));
        assert_eq!(near("zebra", ["exclude", "sources"]), None);
    }
}
