//! Splits conditions and templates into tokens, and limits their size before they are parsed.
//!
//! The template engine recurses once for each operator and each `{% … %}` tag, and has no limit of its own
//! on either: a long chain of them would overflow the stack.

use std::ops::Range;

/// Maximum tokens in one expression.
const TOKENS_MAX: usize = 500;
/// The deepest nesting of brackets in one expression.
const DEPTH_MAX: usize = 20;
/// Maximum `{% … %}` tags in one template.
const TAGS_MAX: usize = 100;

/// A `{{ … }}` or `{% … %}` in a template.
pub(super) struct TemplateTag<'t> {
    /// The byte range in the template, including the delimiters.
    pub span: Range<usize>,
    /// Words, quoted strings and single other characters.
    pub tokens: Vec<&'t str>,
}

pub(super) fn of_condition(text: &str) -> Result<Vec<&str>, String> {
    split_expression(text, None).map(|(tokens, _)| tokens)
}

pub(super) fn of_template(template: &str) -> Result<Vec<TemplateTag<'_>>, String> {
    let (mut text, mut tags, mut block_count) = (template, Vec::new(), 0);
    while let Some((_, rest)) = text.split_once('{') {
        block_count += usize::from(rest.starts_with('%'));
        if block_count > TAGS_MAX {
            return Err(format!("has more than {TAGS_MAX} tags"));
        }
        text = match rest.chars().next() {
            Some(second @ ('{' | '%')) => {
                let is_placeholder = second == '{';
                let inside = rest[1..].trim_start_matches(['-', '+']);
                let (mut tokens, behind) =
                    split_expression(inside, Some(if is_placeholder { "}}" } else { "%}" }))?;
                tokens.pop_if(|last| ["-", "+"].contains(last));
                let span = template.len() - rest.len() - 1..template.len() - behind.len();
                let is_raw = !is_placeholder && tokens == ["raw"];
                tags.push(TemplateTag { span, tokens });
                if is_raw { behind.split_once("endraw").map_or("", |(_, behind)| behind) } else { behind }
            }
            Some('#') => rest.split_once("#}").map_or("", |(_, behind)| behind),
            _ => rest,
        };
    }
    Ok(tags)
}

/// The tokens of the expression that `text` begins with, and what follows its `end`.
fn split_expression<'t>(text: &'t str, end: Option<&str>) -> Result<(Vec<&'t str>, &'t str), String> {
    let is_in_word = |c: char| c.is_alphanumeric() || c == '_';
    let (mut rest, mut tokens, mut depth) = (text.trim_start(), Vec::new(), 0usize);
    while let Some(first) = rest.chars().next() {
        if let Some(remainder) = end.filter(|_| depth == 0).and_then(|end| rest.strip_prefix(end)) {
            return Ok((tokens, remainder));
        }
        let mut behind = &rest[first.len_utf8()..];
        match first {
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' => depth = depth.saturating_sub(1),
            '"' | '\'' => behind = skip_string(behind, first),
            _ if is_in_word(first) => behind = behind.trim_start_matches(is_in_word),
            _ => {}
        }
        tokens.push(&rest[..rest.len() - behind.len()]);
        rest = behind.trim_start();
        if tokens.len() > TOKENS_MAX {
            return Err(format!("has more than {TOKENS_MAX} tokens in one expression"));
        }
        if depth > DEPTH_MAX {
            return Err(format!("nests brackets more than {DEPTH_MAX} deep"));
        }
    }
    Ok((tokens, rest))
}

/// The text after the closing `quote` of a string literal.
fn skip_string(text: &str, quote: char) -> &str {
    let mut chars = text.chars();
    while let Some(c) = chars.next().filter(|c| *c != quote) {
        if c == '\\' {
            chars.next();
        }
    }
    chars.as_str()
}
