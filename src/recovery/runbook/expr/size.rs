//! Limits on conditions and templates, checked before they are parsed.
//!
//! The template engine recurses once for each operator and each `{% … %}` tag, and has no limit of its own
//! on either: a long chain of them would overflow the stack.

/// Maximum tokens in one expression.
const TOKENS_MAX: usize = 500;
/// The deepest nesting of brackets in one expression.
const DEPTH_MAX: usize = 20;
/// Maximum `{% … %}` tags in one template.
const TAGS_MAX: usize = 100;

pub(crate) fn check_condition(text: &str) -> Result<(), String> {
    check_expression(text, None).map(drop)
}

pub(crate) fn check_template(mut text: &str) -> Result<(), String> {
    let mut tags = 0;
    while let Some((_, rest)) = text.split_once('{') {
        tags += usize::from(rest.starts_with('%'));
        if tags > TAGS_MAX {
            return Err(format!("has more than {TAGS_MAX} tags"));
        }
        text = match rest.chars().next() {
            Some('{') => check_expression(&rest[1..], Some("}}"))?,
            Some('%') => check_expression(&rest[1..], Some("%}"))?,
            Some('#') => rest.split_once("#}").map_or("", |(_, behind)| behind),
            _ => rest,
        };
    }
    Ok(())
}

/// Measures the expression that `text` begins with, and returns what follows its `end`.
fn check_expression<'t>(text: &'t str, end: Option<&str>) -> Result<&'t str, String> {
    let is_in_word = |c: char| c.is_alphanumeric() || c == '_';
    let (mut rest, mut tokens, mut depth) = (text.trim_start(), 0, 0usize);
    while let Some(first) = rest.chars().next() {
        if let Some(remainder) = end.filter(|_| depth == 0).and_then(|end| rest.strip_prefix(end)) {
            return Ok(remainder);
        }
        rest = &rest[first.len_utf8()..];
        match first {
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' => depth = depth.saturating_sub(1),
            '"' | '\'' => rest = skip_string(rest, first),
            _ if is_in_word(first) => rest = rest.trim_start_matches(is_in_word),
            _ => {}
        }
        (rest, tokens) = (rest.trim_start(), tokens + 1);
        if tokens > TOKENS_MAX {
            return Err(format!("has more than {TOKENS_MAX} tokens in one expression"));
        }
        if depth > DEPTH_MAX {
            return Err(format!("nests brackets more than {DEPTH_MAX} deep"));
        }
    }
    Ok(rest)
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
