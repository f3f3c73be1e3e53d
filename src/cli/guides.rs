//! The guides: one page per task, written in Markdown, so that they read well on the web and on a machine
//! without `man` or internet. They are rendered into manual pages of section 7.
//!
//! Each guide starts with the recipe for somebody under stress, in at most five lines.

use std::fmt::Write as _;

use pulldown_cmark::{CodeBlockKind, Event, HeadingLevel, Options, Parser, Tag, TagEnd};

#[derive(Clone, Copy, Debug)]
pub struct Guide {
    /// The guide's name, such as `replicas`; the manual page is lifeboat-replicas(7).
    pub name: &'static str,
    /// Its heading in the README and in `man --help`.
    pub group: &'static str,
    pub markdown: &'static str,
}

macro_rules! guides {
    ($($group:literal: $($name:literal),+;)*) => {
        &[$($(Guide { name: $name, group: $group, markdown: include_str!(concat!("../../docs/", $name, ".md")) },)+)*]
    };
}

/// Every guide, by group.
pub const GUIDES: &[Guide] = guides! {
    "Start": "tutorial", "glossary";
    "Set up": "installing", "migrating", "scheduling", "changing", "notifications", "alarms", "kits", "keys", "fleet", "databases",
        "postgres", "mysql", "sqlite", "redis", "containers", "container-image", "disks";
    "Run": "monitoring", "retention", "checks", "parity", "copies", "drills", "pipelines", "memory", "large";
    "Recover": "disaster", "browsing", "versions", "mounting", "point-in-time", "binary-log", "rebuild", "network", "plans", "runbooks";
    "Stores": "stores", "ssh", "rclone", "rotating-disks", "replicas", "object-lock", "cold-storage", "file-systems";
    "Reference": "input", "json";
};

/// The names of all guides, with a paragraph for each group.
pub(crate) fn overview() -> String {
    let line = |group: &[Guide]| {
        format!("{}: {}", group[0].group, Vec::from_iter(group.iter().map(|guide| guide.name)).join(", "))
    };
    Vec::from_iter(GUIDES.chunk_by(|one, next| one.group == next.group).map(line)).join("\n\n")
}

/// Converts `markdown` to the body of a manual page.
pub(crate) fn roff(markdown: &str) -> String {
    let mut page = RoffWriter::default();
    for event in Parser::new_ext(markdown, Options::ENABLE_TABLES) {
        page.handle_event(event);
    }
    page.roff
}

/// A manual page being built, event by event.
#[derive(Default)]
struct RoffWriter {
    roff: String,
    /// The text of the current block.
    text: String,
    /// Titles of the table's columns, and the cells of the current row.
    titles: Vec<String>,
    cells: Vec<String>,
    /// Where the text of the current link begins, and its target.
    link: (usize, String),
}

impl RoffWriter {
    fn handle_event(&mut self, event: Event<'_>) {
        match event {
            Event::Text(text) => self.text.push_str(&escape(&text)),
            Event::Code(code) => self.bold(&escape(&code)),
            Event::SoftBreak | Event::HardBreak => self.text.push('\n'),
            Event::Start(Tag::Strong | Tag::Emphasis) => self.text.push_str("\\fB"),
            Event::End(TagEnd::Strong | TagEnd::Emphasis) => self.text.push_str("\\fR"),
            Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(_) | CodeBlockKind::Indented)) => {
                self.line(".PP\n.RS 4\n.nf");
            }
            Event::Start(Tag::Link { dest_url, .. }) => self.link = (self.text.len(), dest_url.to_string()),
            Event::End(TagEnd::Link) => self.write_link_target(),
            Event::End(TagEnd::CodeBlock) => self.write_block("", ".fi\n.RE"),
            Event::End(TagEnd::Heading(level)) => self.write_heading(level),
            // Items of a tight list produce no paragraph events, so they are handled separately.
            Event::End(TagEnd::Paragraph) => self.write_block(".PP", ""),
            Event::End(TagEnd::Item) => self.write_block(".IP \\(bu 2", ""),
            Event::End(TagEnd::TableCell) => {
                let cell = std::mem::take(&mut self.text);
                self.cells.push(cell);
            }
            Event::End(TagEnd::TableHead) => self.titles = std::mem::take(&mut self.cells),
            Event::End(TagEnd::TableRow) => self.write_row(),
            _ => {}
        }
    }

    fn bold(&mut self, text: &str) {
        // Writing to a string cannot fail; the same applies below.
        let _ = write!(self.text, "\\fB{text}\\fR");
    }

    /// A link becomes the name of its page: in place of a text that only names the file, or else after the text.
    fn write_link_target(&mut self) {
        let (start, target) = std::mem::take(&mut self.link);
        let (page, text) = (escape(&page_name(&target)), &self.text[start..]);
        let stem = target.trim_start_matches("../").trim_end_matches(".md");
        if [stem, stem.trim_start_matches("lifeboat-"), &format!("{stem}.md")]
            .iter()
            .any(|name| escape(name) == text)
        {
            self.text.replace_range(start.., &page);
        } else {
            let _ = write!(self.text, " (see {page})");
        }
    }

    fn line(&mut self, line: &str) {
        if !line.is_empty() {
            self.roff.push_str(line);
            self.roff.push('\n');
        }
    }

    /// Writes the collected text between two roff requests.
    fn write_block(&mut self, before: &str, after: &str) {
        let text = std::mem::take(&mut self.text);
        if !text.is_empty() {
            self.line(before);
            for line in text.trim_end().lines() {
                // Roff would parse a line that starts with a dot or a quote as a request.
                let guard = if line.starts_with(['.', '\'']) { "\\&" } else { "" };
                let _ = writeln!(self.roff, "{guard}{line}");
            }
        }
        self.line(after);
    }

    fn write_heading(&mut self, level: HeadingLevel) {
        let text = std::mem::take(&mut self.text);
        let _ = match level {
            HeadingLevel::H1 => {
                writeln!(self.roff, ".SH NAME\n{}\n.SH DESCRIPTION", text.replacen(": ", " \\- ", 1))
            }
            HeadingLevel::H2 => {
                writeln!(self.roff, ".SH \"{}\"", text.replace("\\fB", "").replace("\\fR", "").to_uppercase())
            }
            _ => writeln!(self.roff, ".SS {text}"),
        };
    }

    /// A row becomes a term and its explanation, because roff tables need a preprocessor.
    fn write_row(&mut self) {
        let mut cells = std::mem::take(&mut self.cells).into_iter();
        let _ = writeln!(self.roff, ".TP\n{}", cells.next().unwrap_or_default());
        let has_many_columns = self.titles.len() > 2;
        let rest = cells
            .zip(self.titles.iter().skip(1))
            .map(|(cell, title)| if has_many_columns { format!("{title}: {cell}.") } else { cell });
        let _ = writeln!(self.roff, "{}", rest.collect::<Vec<_>>().join("\n"));
    }
}

/// The manual page that is made from the file `target` in docs/; for any other file, its path in the source.
fn page_name(target: &str) -> String {
    match target.strip_suffix(".md") {
        Some(name) if GUIDES.iter().any(|guide| guide.name == name) => format!("lifeboat-{name}(7)"),
        Some(name) if name.starts_with("lifeboat") => format!("{name}(5)"),
        _ if target.contains("://") => target.to_owned(),
        _ => target.strip_prefix("../").map_or_else(|| format!("docs/{target}"), str::to_owned),
    }
}

fn escape(text: &str) -> String {
    text.replace('\\', "\\e").replace('-', "\\-").replace('\'', "\\(aq")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_guide_becomes_a_manual_page() {
        let markdown = "# a-b: do it\n\nRead `x -y`:\n\n    .dot 'q'\n\n## More\n\n- one\n- two\n\n\
                        |A|B|C|\n|-|-|-|\n|1|2|3|\n";
        let roff = roff(markdown);
        let expected = ".SH NAME\na\\-b \\- do it\n.SH DESCRIPTION\n.PP\nRead \\fBx \\-y\\fR:\n\
                        .PP\n.RS 4\n.nf\n\\&.dot \\(aqq\\(aq\n.fi\n.RE\n.SH \"MORE\"\n\
                        .IP \\(bu 2\none\n.IP \\(bu 2\ntwo\n.TP\n1\nB: 2.\nC: 3.\n";
        assert_eq!(roff, expected);
    }

    #[test]
    fn a_link_becomes_the_name_of_a_manual_page() {
        let roff = roff(
            "See [kits](kits.md), [make a kit](kits.md), [lifeboat.toml](lifeboat.toml.md), [FORMAT](FORMAT.md).",
        );
        assert_eq!(
            roff,
            ".PP\nSee lifeboat\\-kits(7), make a kit (see lifeboat\\-kits(7)), lifeboat.toml(5), docs/FORMAT.md.\n"
        );
    }

    #[test]
    fn every_guide_begins_with_a_short_recipe() {
        for guide in GUIDES {
            let title = guide.markdown.lines().next().unwrap_or_default();
            assert!(title.starts_with(&format!("# lifeboat-{}: ", guide.name)), "{title}");
            let recipe = guide.markdown.lines().skip_while(|line| !line.starts_with("    "));
            let lines = recipe.take_while(|line| line.starts_with("    ")).count();
            assert!((1..=5).contains(&lines), "{}: {lines} lines", guide.name);
        }
    }
}
