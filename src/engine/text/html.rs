//! Writes self-contained HTML pages.
//!
//! A page loads nothing and runs no scripts, and its content security policy enforces that.

use crate::text::escape;

const STYLE: &str = "body{font:15px/1.45 \
system-ui,sans-serif;margin:2rem auto;max-width:75rem;padding:0 1rem;color:#1c2126;background:#fff}\
h1{font-size:1.4rem}h2{font-size:1.1rem;margin-top:2rem;border-bottom:1px solid #d5dae0}\
table{border-collapse:collapse}th,td{text-align:left;vertical-align:top;padding:.2rem .8rem .2rem 0;\
overflow-wrap:anywhere;white-space:pre-wrap}th{font-weight:600}th,td:first-child{overflow-wrap:break-word}\
tr+tr td{border-top:1px solid #eceff2}td+td{min-width:3.4em}\
pre{font:13px/1.4 ui-monospace,monospace;white-space:pre-wrap;page-break-inside:avoid}\
.bad td:first-child{color:#a40000;font-weight:700}.warn td:first-child{color:#b35900;font-weight:600}\
.good td:first-child{color:#14713d}.dim td:first-child{color:#666}\
.bar{display:block;height:.8rem;margin-top:.3rem;background:#3d7edb}.bars td:last-child{width:60%}\
.year{width:100%}.year .good{fill:#2a9d5c}.year .warn{fill:#e08a00}.year .bad{fill:#c62828}\
.year .none{fill:#8883}.year .drill{fill:none;stroke:currentColor;stroke-width:1.5}\
.year .drill.bad{stroke:#c62828}\
.year polyline{fill:none;stroke:#3d7edb;stroke-width:1.5}\
.months{position:relative;height:1.4rem;font-size:.7rem}.months span{position:absolute}\
.task{font-weight:600;page-break-after:avoid}.task::before{content:'\\2610\\2002'}\
.big{font-size:1.6rem;font-weight:700;border:2px solid;padding:.8rem}.sheet{break-before:page}\
@page{size:A4;margin:15mm}\
button{font:inherit;padding:.6rem 1.2rem}textarea{max-width:100%}@media print{body{margin:0;max-width:none}}\
@media screen and (max-width:45rem){table{display:block;overflow-x:auto}\
th,td{overflow-wrap:normal}}\
@media screen and (prefers-color-scheme:dark){body{color:#dde;background:#16191d}\
tr+tr td,h2{border-color:#333}\
.bad td:first-child{color:#ff8a80}.warn td:first-child{color:#ffb74d}\
.good td:first-child{color:#6bcf95}.dim td:first-child{color:#999}}";

/// A whole page. `title` is text; `body` is HTML, in which every value was passed through [`escape`].
pub fn page(title: &str, body: &str) -> String {
    let title = escape(title);
    format!(
        "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">\
         <meta http-equiv=\"Content-Security-Policy\" \
         content=\"default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; base-uri 'none'\">\
         <meta name=\"viewport\" content=\"width=device-width\"><title>{title}</title>\n\
         <style>{STYLE}</style></head><body><main>\n<h1>{title}</h1>\n{body}</main></body></html>\n"
    )
}

/// Escapes text for HTML, including characters that could mislead a reader.
pub fn escape(text: &str) -> String {
    let text = escape::lines(text);
    let mut safe = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => safe.push_str("&amp;"),
            '<' => safe.push_str("&lt;"),
            '>' => safe.push_str("&gt;"),
            '"' => safe.push_str("&quot;"),
            '\'' => safe.push_str("&#39;"),
            c => safe.push(c),
        }
    }
    safe
}
