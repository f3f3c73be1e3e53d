//! A report of several sections, written as text for a terminal, as Markdown, or as one page of HTML.
//!
//! Callers fill in headings, pairs, tables and lines; how these look is decided here. Everything is escaped
//! here too, so that no caller can forget to.

use std::fmt::Write as _;

use unicode_width::UnicodeWidthStr;

use crate::text::figure::{self, Tone};
use crate::text::html::{escape as html, page};
use crate::text::style::Style;
use crate::text::table::{TextTable, Truncation};
use crate::text::{escape, format};

#[derive(Clone, Debug, Default)]
pub struct ReportDocument {
    title: String,
    /// The HTML that follows the title: the verdict and its figures. The other formats give the same information in
    /// sections.
    summary_html: String,
    sections: Vec<ReportSection>,
}

#[derive(Clone, Debug)]
struct ReportSection {
    /// `None` continues the previous section.
    heading: Option<String>,
    body: SectionBody,
    /// Starts a new page when printed.
    starts_page: bool,
}

#[derive(Clone, Debug)]
pub enum SectionBody {
    /// Names with values.
    Pairs(Vec<(String, String)>),
    /// A table. On a terminal, its first column is never truncated; the others may be.
    Rows {
        titles: Vec<&'static str>,
        rows: Vec<Vec<String>>,
    },
    /// A table with untruncated values. If a row is too wide, columns after the third get their own lines.
    Records {
        titles: Vec<&'static str>,
        rows: Vec<Vec<String>>,
    },
    /// Preformatted lines, such as a tree or commands.
    Lines(Vec<String>),
    Text(String),
    Tasks(Vec<String>),
    /// A Gantt chart: names with start and end, in seconds.
    Bars(Vec<(String, f64, f64)>),
    /// An HTML drawing, with a text alternative for the other formats.
    Drawing {
        /// HTML, in which every value is escaped.
        html: String,
        text: String,
    },
}

/// Width of a chart on a terminal, in columns.
const BAR_COLUMNS: f64 = 40.0;
/// A table with more columns than this does not fit on a phone screen.
const NARROW_COLUMNS_MAX: usize = 2;
/// Maps the value of a row's first cell to the CSS class that colours the row.
const ROW_CLASSES: [(&str, &str); 14] = [
    ("critical", "bad"),
    ("failed", "bad"),
    ("missed", "bad"),
    ("damage", "bad"),
    ("objective missed", "bad"),
    ("major", "warn"),
    ("at risk", "warn"),
    ("partial", "warn"),
    ("in doubt", "warn"),
    ("info", "dim"),
    ("skipped", "dim"),
    ("done", "good"),
    ("met", "good"),
    ("passed", "good"),
];

impl ReportDocument {
    pub fn new(title: impl Into<String>) -> Self {
        Self { title: title.into(), ..Self::default() }
    }

    /// Opens the HTML page with a verdict.
    pub fn add_verdict(&mut self, tone: Tone, headline: &str, detail: &str) {
        self.summary_html.insert_str(0, &figure::verdict(tone, headline, detail));
    }

    /// Adds a figure below the verdict of the HTML page. Every value in `drawing` is escaped.
    pub fn add_figure(&mut self, heading: Option<&str>, drawing: &str) {
        self.summary_html.extend(heading.map(|heading| format!("<h2>{}</h2>", html(heading))));
        self.summary_html.extend([drawing, "\n"]);
    }

    pub fn add(&mut self, heading: impl Into<String>, body: SectionBody) {
        self.sections.push(ReportSection { heading: Some(heading.into()), body, starts_page: false });
    }

    /// Adds to the previous section.
    pub fn continue_section(&mut self, body: SectionBody) {
        self.sections.push(ReportSection { heading: None, body, starts_page: false });
    }

    /// Adds a section that starts a new page when printed.
    pub fn add_on_new_page(&mut self, heading: impl Into<String>, body: SectionBody) {
        self.sections.push(ReportSection { heading: Some(heading.into()), body, starts_page: true });
    }

    /// Appends another report, starting on a new page.
    pub fn append(&mut self, other: ReportDocument) {
        self.add_on_new_page(other.title, SectionBody::Text(String::new()));
        self.sections.extend(other.sections);
    }

    /// Text within `width` columns, if that is given.
    pub fn text(&self, width: Option<usize>, style: Style) -> String {
        let mut text = format!("{}\n", style.bold(&escape::text(&self.title)));
        for section in &self.sections {
            text.push('\n');
            if let Some(heading) = &section.heading {
                text.push_str(&style.bold(&escape::text(heading)));
                text.push('\n');
            }
            section.body.text(&mut text, width, style);
        }
        text
    }

    pub fn html(&self) -> String {
        let mut body = self.summary_html.clone();
        for section in &self.sections {
            if let Some(heading) = &section.heading {
                let class = if section.starts_page { " class=\"sheet\"" } else { "" };
                // Writing to a string cannot fail.
                let _ = writeln!(body, "<h2{class}>{}</h2>", html(heading));
            }
            body.push_str(&section.body.html());
            body.push('\n');
        }
        page(&self.title, &body)
    }

    /// Markdown, for wikis and issue trackers.
    pub fn markdown(&self) -> String {
        let mut text = format!("# {}\n", escape::markdown(&self.title));
        for section in &self.sections {
            if let Some(heading) = &section.heading {
                // Writing to a string cannot fail.
                let _ = write!(text, "\n## {}\n", escape::markdown(heading));
            }
            text.push('\n');
            section.body.markdown(&mut text);
        }
        text
    }
}

impl SectionBody {
    fn text(&self, text: &mut String, width: Option<usize>, style: Style) {
        let push_lines = |text: &mut String, lines: &mut dyn Iterator<Item = String>| {
            lines.for_each(|line| text.extend([line.as_str(), "\n"]));
        };
        match self {
            SectionBody::Pairs(pairs) => {
                let name_width = pairs.iter().map(|(name, _)| name.chars().count()).max().unwrap_or(0);
                let line = |(name, value): &(String, String)| {
                    format!("  {:name_width$}  {}", escape::text(name), escape::text(value))
                };
                push_lines(text, &mut pairs.iter().map(line));
            }
            SectionBody::Rows { titles, rows } => text.push_str(&table(titles, rows).render(width, style)),
            SectionBody::Records { titles, rows } => {
                text.push_str(&render_records(titles, rows, width, style))
            }
            SectionBody::Lines(raw) => {
                push_lines(text, &mut raw.iter().map(|line| escape::text(line).into_owned()))
            }
            SectionBody::Text(paragraph) | SectionBody::Drawing { text: paragraph, .. } => {
                push_lines(text, &mut [escape::text(paragraph).into_owned()].into_iter())
            }
            SectionBody::Tasks(tasks) => {
                push_lines(text, &mut tasks.iter().map(|task| format!("[ ] {}", escape::text(task))));
            }
            SectionBody::Bars(bars) => text.push_str(&chart(bars).render(width, style)),
        }
    }

    fn html(&self) -> String {
        match self {
            SectionBody::Pairs(pairs) => {
                let row = |(name, value): &(String, String)| {
                    format!("<tr><th>{}</th><td>{}</td></tr>\n", html(name), html(value))
                };
                format!("<table class=\"pairs\">{}</table>", pairs.iter().map(row).collect::<String>())
            }
            SectionBody::Rows { titles, rows } | SectionBody::Records { titles, rows } => {
                html_table(titles, rows)
            }
            SectionBody::Lines(lines) => format!("<pre>{}</pre>", html(&lines.join("\n"))),
            SectionBody::Text(paragraph) => format!("<p>{}</p>", html(paragraph)),
            SectionBody::Drawing { html: drawing, text } => format!("{drawing}<p>{}</p>", html(text)),
            SectionBody::Tasks(tasks) => {
                tasks.iter().map(|task| format!("<p class=\"task\">{}</p>\n", html(task))).collect()
            }
            SectionBody::Bars(bars) => {
                let total_seconds = last_end(bars);
                let row = |(name, begin, end): &(String, f64, f64)| {
                    let (left, width) =
                        (begin / total_seconds * 100.0, ((end - begin) / total_seconds * 100.0).max(0.3));
                    format!(
                        "<tr><td>{}</td><td>{}</td><td><span class=\"bar\" \
                         style=\"margin-left:{left:.1}%;width:{width:.1}%\"></span></td></tr>\n",
                        html(name),
                        format::seconds(end - begin)
                    )
                };
                format!("<table class=\"bars\">{}</table>", bars.iter().map(row).collect::<String>())
            }
        }
    }

    fn markdown(&self, text: &mut String) {
        let mut line = |line: std::fmt::Arguments<'_>| {
            // Writing to a string cannot fail.
            let _ = writeln!(text, "{line}");
        };
        let cells = |cells: &mut dyn Iterator<Item = &str>| -> String {
            cells.map(|cell| format!(" {} |", escape::markdown(cell))).collect()
        };
        match self {
            SectionBody::Pairs(pairs) => pairs.iter().for_each(|(name, value)| {
                line(format_args!("- {}: {}", escape::markdown(name), escape::markdown(value)));
            }),
            SectionBody::Rows { titles, rows } | SectionBody::Records { titles, rows } => {
                line(format_args!("|{}", cells(&mut titles.iter().copied())));
                line(format_args!("|{}", "---|".repeat(titles.len())));
                rows.iter().for_each(|row| {
                    line(format_args!("|{}", cells(&mut row.iter().map(String::as_str))));
                });
            }
            SectionBody::Lines(lines) => {
                // A fence longer than any sequence of backticks inside, so that no line can end it.
                let longest_backtick_run =
                    lines.iter().flat_map(|line| line.split(|c| c != '`')).map(str::len).max();
                let fence = "`".repeat(longest_backtick_run.unwrap_or(0).max(2) + 1);
                line(format_args!("{fence}text"));
                lines.iter().for_each(|raw| line(format_args!("{}", escape::text(raw))));
                line(format_args!("{fence}"));
            }
            SectionBody::Text(paragraph) | SectionBody::Drawing { text: paragraph, .. } => {
                line(format_args!("{}", escape::markdown(paragraph)));
            }
            SectionBody::Tasks(tasks) => {
                tasks.iter().for_each(|task| line(format_args!("- [ ] {}", escape::markdown(task))));
            }
            SectionBody::Bars(bars) => bars.iter().for_each(|(name, begin, end)| {
                line(format_args!(
                    "- {}: {} to {}",
                    escape::markdown(name),
                    format::seconds(*begin),
                    format::seconds(*end)
                ));
            }),
        }
    }
}

/// A table. On a narrow screen, each row of a wide one becomes a block whose cells carry their titles.
fn html_table(titles: &[&'static str], rows: &[Vec<String>]) -> String {
    let row = |row: &Vec<String>| {
        let tone = ROW_CLASSES.iter().find(|(word, _)| row.first().is_some_and(|first| first == word));
        let class = tone.map(|(_, class)| format!(" class=\"{class}\"")).unwrap_or_default();
        let cell = |(index, cell): (usize, &String)| {
            format!(
                "<td data-title=\"{}\">{}</td>",
                html(titles.get(index).copied().unwrap_or("")),
                html(cell)
            )
        };
        format!("<tr{class}>{}</tr>\n", row.iter().enumerate().map(cell).collect::<String>())
    };
    // Use `td` for an empty title, so that screen readers do not announce a blank header.
    let heading = |title: &&str| match *title {
        "" => "<td></td>".to_owned(),
        title => format!("<th>{}</th>", html(title)),
    };
    let head: String = titles.iter().map(heading).collect();
    let body: String = rows.iter().map(row).collect();
    let class_attribute = if titles.len() > NARROW_COLUMNS_MAX { " class=\"wide\"" } else { "" };
    format!("<table{class_attribute}><thead><tr>{head}</tr></thead>\n<tbody>{body}</tbody></table>")
}

/// The end of the last bar; never 0, because it is a divisor.
fn last_end(bars: &[(String, f64, f64)]) -> f64 {
    bars.iter().map(|(_, _, end)| *end).fold(1e-9, f64::max)
}

fn chart(bars: &[(String, f64, f64)]) -> TextTable {
    let mut table = TextTable::new()
        .number_column("BEGIN")
        .number_column("TAKES")
        .text_column("STEP", Truncation::End)
        .text_column("", Truncation::Never);
    let total_seconds = last_end(bars);
    for (name, begin, end) in bars {
        let column = |seconds: &f64| (seconds / total_seconds * BAR_COLUMNS) as usize;
        let bar = "█".repeat((column(end) - column(begin)).max(1));
        let bar = format!("{}{bar}", " ".repeat(column(begin)));
        table.add_row([format::seconds(*begin), format::seconds(end - begin), name.clone(), bar]);
    }
    table
}

fn table(titles: &[&'static str], rows: &[Vec<String>]) -> TextTable {
    let mut table = TextTable::new();
    for (index, title) in titles.iter().enumerate() {
        let truncation = if index == 0 { Truncation::Never } else { Truncation::End };
        table = table.text_column(title, truncation);
    }
    rows.iter().for_each(|row| table.add_row(row));
    table
}

/// A table if it fits, or else a paragraph for each row.
fn render_records(
    titles: &[&'static str],
    rows: &[Vec<String>],
    width: Option<usize>,
    style: Style,
) -> String {
    let full_table = table(titles, rows).render(None, style);
    let table_width = full_table.lines().map(UnicodeWidthStr::width).max().unwrap_or(0);
    if width.is_none_or(|width| table_width <= width) {
        return full_table;
    }
    let mut text = String::new();
    for row in rows {
        let (head, tail) = row.split_at(row.len().min(3));
        text.push_str(&escape::text(&head.join("  ")));
        text.push('\n');
        for (title, value) in titles.iter().skip(3).zip(tail).filter(|(_, value)| !value.is_empty()) {
            // Writing to a string cannot fail.
            let _ = writeln!(text, "    {}: {}", title.to_lowercase(), escape::text(value));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::{ReportDocument, SectionBody};
    use crate::text::style::Style;

    fn report() -> ReportDocument {
        let mut report = ReportDocument::new("web1 \x1b[31m<b>");
        report.add(
            "Host",
            SectionBody::Pairs(vec![("name".into(), "a\nb".into()), ("longer".into(), "<script>".into())]),
        );
        report.add(
            "Rows",
            SectionBody::Rows { titles: vec!["A", "B"], rows: vec![vec!["critical".into(), "'x'".into()]] },
        );
        report.continue_section(SectionBody::Lines(vec!["└─ x & y".into()]));
        report
    }

    #[test]
    fn text_lines_up_and_commands_no_terminal() {
        let text = report().text(None, Style::new(false));
        assert!(text.contains("  name    a\\nb\n  longer  <script>\n"), "{text}");
        assert!(!text.contains('\x1b') && text.contains("└─ x & y\n"));
    }

    #[test]
    fn records_that_have_no_room_in_a_table_lose_nothing() {
        let mut report = ReportDocument::new("t");
        let row =
            vec!["major".into(), "changed".into(), "a[b]".into(), String::new(), "what it means\x1b".into()];
        report.continue_section(SectionBody::Records {
            titles: vec!["S", "C", "WHAT", "OLD", "MEANS"],
            rows: vec![row],
        });
        assert!(
            report.text(None, Style::new(false)).contains("major  changed  a[b]       what it means\\x1b\n")
        );
        let narrow = report.text(Some(30), Style::new(false));
        assert!(narrow.ends_with("major  changed  a[b]\n    means: what it means\\x1b\n"), "{narrow}");
        assert!(report.html().contains("<tr class=\"warn\">"));
    }

    #[test]
    fn the_page_stands_by_itself_and_takes_no_markup_from_values() {
        let page = report().html();
        assert!(
            !page.contains("<script>") && page.contains("&lt;script&gt;") && page.contains("&#39;x&#39;")
        );
        assert!(!page.contains("http://") && !page.contains("src=") && page.contains("class=\"bad\""));
        assert!(page.contains("Content-Security-Policy") && page.ends_with("</html>\n"));
    }

    #[test]
    fn markdown_takes_no_markup_from_values_and_no_line_ends_its_fence() {
        let mut report = report();
        report.continue_section(SectionBody::Lines(vec!["````".into()]));
        report.continue_section(SectionBody::Tasks(vec!["*x*".into()]));
        let text = report.markdown();
        assert!(text.contains("\\<script\\>") && text.contains("| critical | 'x' |\n"), "{text}");
        assert!(text.contains("`````text\n````\n`````\n\n- [ ] \\*x\\*\n"), "{text}");
    }

    #[test]
    fn a_chart_places_each_bar_in_its_time() {
        let mut report = ReportDocument::new("t");
        report.continue_section(SectionBody::Bars(vec![("a".into(), 0.0, 5.0), ("b".into(), 5.0, 10.0)]));
        let text = report.text(None, Style::new(false));
        assert!(text.contains(&format!("  b     {}{}\n", " ".repeat(20), "█".repeat(20))), "{text}");
        assert!(report.html().contains("margin-left:50.0%;width:50.0%"));
    }
}
