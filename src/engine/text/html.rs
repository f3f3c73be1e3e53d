//! Writes self-contained HTML pages.
//!
//! A page loads nothing and runs no scripts, and its content security policy enforces that.

use crate::text::escape;

/// The style sheet of all pages: for screens of any width, light and dark, and for A4.
pub const STYLE: &str = include_str!("style.css");

/// A whole page. `title` is text; `body` is HTML, in which every value was passed through [`escape`].
pub fn page(title: &str, body: &str) -> String {
    page_with_style(title, STYLE, &format!("<h1>{}</h1>\n{body}", escape(title)))
}

/// Like [`page`], with another style sheet and without a heading.
pub fn page_with_style(title: &str, style: &str, body: &str) -> String {
    let title = escape(title);
    format!(
        "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">\
         <meta http-equiv=\"Content-Security-Policy\" \
         content=\"default-src 'none'; style-src 'unsafe-inline'; img-src data:; form-action 'self'; base-uri 'none'\">\
         <meta name=\"viewport\" content=\"width=device-width\"><title>{title}</title>\n\
         <style>{style}</style></head><body><main>\n{body}</main></body></html>\n"
    )
}

/// Escapes text for HTML, including characters that could mislead a reader.
pub fn escape(text: &str) -> String {
    let text = escape::lines(text);
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            '\'' => escaped.push_str("&#39;"),
            c => escaped.push(c),
        }
    }
    escaped
}
