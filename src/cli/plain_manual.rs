//! Manual pages as plain text, for rescue systems without `man`.
//!
//! It supports only the few roff requests that our own pages use.

/// Columns by which a tagged paragraph or a list item is indented.
const INDENT: usize = 7;

/// The page as text, with lines of at most `width` columns if the words allow it.
pub(crate) fn to_plain_text(roff: &str, width: usize) -> String {
    let mut page = PlainTextWriter { width: width.max(40), ..PlainTextWriter::default() };
    for line in roff.lines() {
        page.write_line(line);
    }
    page.flush();
    page.output.trim_start().to_owned()
}

#[derive(Default)]
struct PlainTextWriter {
    width: usize,
    output: String,
    /// Words of the current paragraph.
    words: Vec<String>,
    indent: usize,
    /// True while lines are copied without wrapping.
    is_verbatim: bool,
    /// True if the next line is the tag of a paragraph.
    is_tag: bool,
}

impl PlainTextWriter {
    fn write_line(&mut self, line: &str) {
        let (request, rest) = match line.strip_prefix('.') {
            Some(request) => request.split_once(' ').unwrap_or((request, "")),
            None => return self.text(line),
        };
        match request {
            "SH" | "SS" => {
                self.flush();
                self.indent = 0;
                let title = strip_escapes(rest.trim_matches('"'));
                self.output.push_str(&format!("\n{title}\n"));
                self.indent = INDENT;
            }
            "PP" | "br" => {
                self.flush();
                self.indent = INDENT;
                if request == "PP" {
                    self.output.push('\n');
                }
            }
            "TP" => {
                self.flush();
                self.output.push('\n');
                self.indent = INDENT;
                self.is_tag = true;
            }
            "IP" => {
                self.flush();
                self.indent = INDENT + 2;
                self.output.push_str(&format!("{:INDENT$}* ", ""));
            }
            "nf" | "fi" => {
                self.flush();
                self.is_verbatim = request == "nf";
            }
            _ => {}
        }
    }

    fn text(&mut self, line: &str) {
        let line = strip_escapes(line);
        if self.is_verbatim || self.is_tag {
            let indent = self.indent + if self.is_verbatim { 4 } else { 0 };
            self.output.push_str(format!("{:indent$}{line}", "").trim_end());
            self.output.push('\n');
            if self.is_tag {
                self.indent = 2 * INDENT;
            }
            self.is_tag = false;
        } else {
            self.words.extend(line.split_whitespace().map(str::to_owned));
        }
    }

    /// Writes the current paragraph, wrapped.
    fn flush(&mut self) {
        if self.words.is_empty() {
            return;
        }
        // The bullet of a list item is already on the line.
        let mut column = self.output.len() - self.output.rfind('\n').map_or(0, |at| at + 1);
        for word in self.words.drain(..) {
            let length = word.chars().count();
            if column > self.indent && column + 1 + length > self.width {
                self.output.push('\n');
                column = 0;
            }
            if column < self.indent {
                self.output.push_str(&" ".repeat(self.indent - column));
                column = self.indent;
            } else if column > self.indent {
                self.output.push(' ');
                column += 1;
            }
            self.output.push_str(&word);
            column += length;
        }
        self.output.push('\n');
    }
}

/// Removes the escapes from one line.
fn strip_escapes(line: &str) -> String {
    let mut plain = String::with_capacity(line.len());
    let mut rest = line;
    while let Some(at) = rest.find('\\') {
        plain.push_str(&rest[..at]);
        rest = &rest[at + 1..];
        let escapes = [
            ("fB", ""),
            ("fI", ""),
            ("fR", ""),
            ("fP", ""),
            ("&", ""),
            ("-", "-"),
            ("e", "\\"),
            ("(aq", "'"),
            ("*(Aq", "'"),
            ("(bu", "*"),
            ("\\", "\\"),
        ];
        if let Some((escape, text)) = escapes.iter().find(|(escape, _)| rest.starts_with(escape)) {
            plain.push_str(text);
            rest = &rest[escape.len()..];
        } else if let Some((code, after)) = rest.strip_prefix("[u").and_then(|rest| rest.split_once(']')) {
            plain.extend(u32::from_str_radix(code, 16).ok().and_then(char::from_u32));
            rest = after;
        }
    }
    plain + rest
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::to_plain_text;
    use crate::cli::args::Cli;
    use crate::cli::manual::pages;

    #[test]
    fn requests_become_indentation_and_lines_are_filled() {
        let roff = ".TH \"A\"\n.SH \"EXIT STATUS\"\none two three four five six seven eight\n\
                    .TP\n\\fB0\\fR\ndone\n\
                    .IP \\(bu 2\nitem\n.PP\n.nf\na  b\n.fi\n";
        let expected = "EXIT STATUS\n       one two three four five six seven\n       eight\n\n\
                        \x20      0\n\x20             done\n       * item\n\n           a  b\n";
        assert_eq!(to_plain_text(roff, 42), expected);
    }

    #[test]
    fn nothing_of_roff_is_left_in_any_page() {
        for page in pages(Cli::command()) {
            let text = to_plain_text(&page.roff, 100);
            let left = text
                .lines()
                .find(|line| line.contains("\\f") || line.contains("\\-") || line.starts_with(['.', '\'']));
            assert_eq!(left, None, "{}", page.name);
            assert!(text.len() > 200, "{}", page.name);
        }
    }
}
