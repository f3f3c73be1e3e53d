//! An error in a hand-written file: where it is, what is wrong, and how to correct it.

use std::fmt::Write as _;
use std::ops::Range;
use std::path::Path;

use engine::base::password;
use engine::text::format::cut;
use engine::text::style::Style;
use engine::text::{escape, format};
use serde::Serialize;

/// Maximum errors, and maximum warnings, shown for one file.
pub const MISTAKES_MAX: usize = 100;
/// Maximum characters of a source line shown before the error, and again from the error onward.
const EXCERPT_MAX_CHARS: usize = 160;
const MESSAGE_MAX_CHARS: usize = 1000;
/// Bounds on the work for one suggestion.
const CANDIDATES_MAX: usize = 2000;
const NAME_MAX_BYTES: usize = 128;

/// An error, or a warning about something that works but is probably not intended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Mistake {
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

impl Mistake {
    /// An error at `span` (bytes), without line and column until [`in_order`] adds them.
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

    /// Suggests the closest match for `typed` among `names`, if any is close enough.
    pub fn suggest<N: AsRef<str>>(mut self, typed: &str, names: impl IntoIterator<Item = N>) -> Self {
        self.suggestion = nearest(typed, names).filter(|near| near != typed);
        self
    }

    fn locate(&mut self, source: &str) {
        let start = floor(source, self.span.start);
        let line_start = source[..start].rfind('\n').map_or(0, |at| at + 1);
        let line_end = source[start..].find('\n').map_or(source.len(), |at| start + at);
        let end = floor(source, self.span.end.clamp(start, line_end));
        self.line = source[..start].matches('\n').count() + 1;
        self.column = source[line_start..start].chars().count() + 1;
        let before = password::hidden_in(&source[line_start..start]);
        self.before = match before.char_indices().nth_back(EXCERPT_MAX_CHARS) {
            Some((at, _)) => format!("…{}", &before[at..]),
            None => before,
        };
        // Within one value, a password may contain blanks.
        let value = password::hidden(&source[start..end]);
        self.text = cut(value.trim_end(), EXCERPT_MAX_CHARS);
        let rest = cut(&password::hidden_in(&(value + &source[end..line_end])), EXCERPT_MAX_CHARS);
        self.source_line = password::hidden_in(format!("{}{rest}", self.before).trim_end());
        self.message = cut(&password::hidden_in(&self.message), MESSAGE_MAX_CHARS);
    }

    /// The position and the message alone.
    pub fn in_a_line(&self, file: &Path) -> String {
        format!("{}:{}: {}", escape::path(file), self.line, self.message)
    }

    /// Renders the position and message, the source line with the error underlined, and any advice.
    pub fn for_people(&self, file: &Path, style: Style) -> String {
        let place = format!("{}:{}:{}:", escape::path(file), self.line, self.column);
        let warning = if self.is_warning { "warning: " } else { "" };
        let mut text = format!("{} {warning}{}\n", style.bold(&place), escape::text(&self.message));
        // Writing to a string cannot fail.
        let number = self.line.to_string();
        let _ = writeln!(text, "  {number} | {}", escape::text(&self.source_line));
        let marks = escape::text(&self.text).chars().count().max(1);
        let blank = " ".repeat(escape::text(&self.before).chars().count());
        let _ = writeln!(text, "  {:>2$} | {blank}{}", "", style.red(&"^".repeat(marks)), number.len());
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
pub const UNCLOSED: [&str; 2] = ["unclosed array", "unclosed inline table"];

/// Adds lines and columns to the diagnostics and sorts them. Those beyond [`MISTAKES_MAX`] become one that says so, and
/// an unclosed bracket suppresses all the others.
pub fn in_order(source: &str, mut mistakes: Vec<Mistake>) -> Vec<Mistake> {
    let is_unclosed =
        |mistake: &Mistake| UNCLOSED.iter().any(|beginning| mistake.message.starts_with(beginning));
    if let Some(at) = mistakes.iter().position(is_unclosed) {
        mistakes = vec![mistakes.swap_remove(at)];
    }
    mistakes.sort_by_key(|mistake| (mistake.span.start, mistake.is_warning));
    let mut counts = [0; 2];
    mistakes.retain_mut(|mistake| {
        let count = &mut counts[usize::from(mistake.is_warning)];
        *count += 1;
        if *count == MISTAKES_MAX + 1 {
            let last = Mistake::at(mistake.span.clone(), format!("there are more; {MISTAKES_MAX} are shown"));
            *mistake = Mistake { is_warning: mistake.is_warning, ..last };
        }
        *count <= MISTAKES_MAX + 1
    });
    mistakes.iter_mut().for_each(|mistake| mistake.locate(source));
    mistakes
}

/// `3 mistakes`, or `more than 100 mistakes`.
pub fn count(mistakes: &[Mistake]) -> String {
    match mistakes.len() {
        count @ ..=MISTAKES_MAX => format::counted(count as u64, "mistake", "mistakes"),
        _ => format!("more than {MISTAKES_MAX} mistakes"),
    }
}

/// The start of the character that contains the byte `at`.
fn floor(source: &str, at: usize) -> usize {
    let mut at = at.min(source.len());
    while !source.is_char_boundary(at) {
        at -= 1;
    }
    at
}

/// The closest match for `typed` among `names`, if it is close enough to be the intended name.
pub fn nearest<N: AsRef<str>>(typed: &str, names: impl IntoIterator<Item = N>) -> Option<String> {
    let plain = |name: &str| name.to_lowercase().replace('-', "_");
    let typed = plain(typed);
    let (score, name) = names
        .into_iter()
        .take(CANDIDATES_MAX)
        .filter(|name| typed.len().max(name.as_ref().len()) <= NAME_MAX_BYTES)
        .map(|name| (strsim::jaro_winkler(&typed, &plain(name.as_ref())), name))
        .max_by(|(left, _), (right, _)| left.total_cmp(right))?;
    (score > 0.8).then(|| name.as_ref().to_owned())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use engine::text::style::Style;

    use super::{Mistake, in_order, nearest};

    #[test]
    fn a_mistake_is_shown_with_its_line_and_a_mark_below() {
        let source = "a = 1\nbé = \"ü\"  # c\n";
        let at = source.find('"').unwrap();
        let mistake = Mistake::at(at..at + 4, "no").expected("yes").suggest("yess", ["yes", "maybe"]);
        let mistake = &in_order(source, vec![mistake])[0];
        assert_eq!((mistake.line, mistake.column, mistake.text.as_str()), (2, 6, "\"ü\""));
        assert_eq!(
            mistake.for_people(Path::new("f"), Style::new(false)),
            "f:2:6: no\n  2 | bé = \"ü\"  # c\n    |      ^^^\n  expected yes\n  did you mean `yes`?\n"
        );
    }

    #[test]
    fn spans_past_the_end_or_inside_a_character_do_not_panic() {
        for (start, end) in [(0, 0), (1, 2), (2, 1), (90, 99), (0, 99)] {
            let mistakes = in_order("é\nb", vec![Mistake::at(start..end, "x")]);
            assert!(mistakes[0].line >= 1 && mistakes[0].column >= 1);
            mistakes[0].for_people(Path::new("f"), Style::new(false));
        }
    }

    #[test]
    fn only_what_is_near_is_suggested() {
        let near = |typed, names: [&str; 2]| nearest(typed, names);
        assert_eq!(near("exclud", ["exclude", "sources"]).as_deref(), Some("exclude"));
        assert_eq!(near("exclude-caches", ["exclude", "exclude_caches"]).as_deref(), Some("exclude_caches"));
        assert_eq!(near("zebra", ["exclude", "sources"]), None);
    }
}
