//! Tables that fit: as wide as their contents in a file or pipe, but never wider than a terminal.
//!
//! If space is short, columns that may shrink do so, the widest first, and truncated text is marked with `…`.
//! Cells are escaped here, so that no caller can forget to.

use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

use crate::text::escape;
use crate::text::style::Style;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Align {
    Left,
    Right,
}

/// The part of a cell that is removed if it does not fit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Truncation {
    /// Nothing: the column keeps its width.
    Never,
    End,
    /// The beginning, because the end of a path is more informative.
    Start,
}

#[derive(Clone, Debug)]
struct TableColumn {
    title: String,
    align: Align,
    truncation: Truncation,
}

#[derive(Clone, Debug, Default)]
pub struct TextTable {
    columns: Vec<TableColumn>,
    rows: Vec<Vec<String>>,
}

const COLUMN_GAP: &str = "  ";
/// Columns never shrink below this width.
const COLUMN_WIDTH_MIN: usize = 6;

impl TextTable {
    pub fn new() -> Self {
        Self::default()
    }

    /// Builds a table from `header`, whose column titles are separated by two spaces. A leading or trailing
    /// `…` marks the end at which cells may be truncated; a leading `#` marks a numeric column.
    pub fn from_header(header: &str) -> Self {
        header.split("  ").fold(Self::new(), |table, title| {
            match (title.strip_prefix('#'), title.strip_prefix('…'), title.strip_suffix('…')) {
                (Some(title), ..) => table.number_column(title),
                (_, Some(title), _) => table.text_column(title, Truncation::Start),
                (.., Some(title)) => table.text_column(title, Truncation::End),
                _ => table.text_column(title, Truncation::Never),
            }
        })
    }

    pub fn text_column(self, title: &str, truncation: Truncation) -> Self {
        self.column(title, Align::Left, truncation)
    }

    /// Adds a column of numbers: aligned to the right, and never truncated.
    pub fn number_column(self, title: &str) -> Self {
        self.column(title, Align::Right, Truncation::Never)
    }

    fn column(mut self, title: &str, align: Align, truncation: Truncation) -> Self {
        self.columns.push(TableColumn { title: title.to_owned(), align, truncation });
        self
    }

    /// Adds a row. Missing cells are empty, and surplus ones are ignored.
    pub fn add_row<I: IntoIterator<Item: AsRef<str>>>(&mut self, cells: I) {
        let mut row: Vec<String> =
            cells.into_iter().map(|cell| escape::text(cell.as_ref()).into_owned()).collect();
        row.resize(self.columns.len(), String::new());
        self.rows.push(row);
    }

    /// The table's text, within `width` columns if that is given.
    pub fn render(&self, width: Option<usize>, style: Style) -> String {
        let widths = self.widths(width);
        let titles: Vec<String> = self.columns.iter().map(|column| column.title.clone()).collect();
        let mut text = style.bold(&self.line(&titles, &widths));
        text.push('\n');
        for row in &self.rows {
            text.push_str(&self.line(row, &widths));
            text.push('\n');
        }
        text
    }

    fn widths(&self, max_width: Option<usize>) -> Vec<usize> {
        let natural_width = |(index, column): (usize, &TableColumn)| {
            let cells = self.rows.iter().map(|row| row[index].width());
            cells.chain([column.title.width()]).max().unwrap_or(0)
        };
        let mut widths: Vec<usize> = self.columns.iter().enumerate().map(natural_width).collect();
        let Some(max_width) = max_width else { return widths };
        let gaps = COLUMN_GAP.len() * widths.len().saturating_sub(1);
        loop {
            let total_width = widths.iter().sum::<usize>() + gaps;
            let widest = (0..widths.len())
                .filter(|index| {
                    self.columns[*index].truncation != Truncation::Never && widths[*index] > COLUMN_WIDTH_MIN
                })
                .max_by_key(|index| widths[*index]);
            match widest {
                Some(index) if total_width > max_width => {
                    // One step at a time, so that long columns shrink evenly.
                    widths[index] -= 1;
                }
                _ => return widths,
            }
        }
    }

    fn line(&self, cells: &[String], widths: &[usize]) -> String {
        let mut line = String::new();
        for (index, (cell, column)) in cells.iter().zip(&self.columns).enumerate() {
            if index > 0 {
                line.push_str(COLUMN_GAP);
            }
            let cell = truncate_to_width(cell, widths[index], column.truncation);
            let padding = widths[index].saturating_sub(cell.width());
            match column.align {
                Align::Left => line.extend([cell.as_str(), &" ".repeat(padding)]),
                Align::Right => line.extend([" ".repeat(padding).as_str(), &cell]),
            }
        }
        line.truncate(line.trim_end().len());
        line
    }
}

/// `text` in at most `width` columns; truncated text is marked with `…`.
pub fn truncate_to_width(text: &str, width: usize, truncation: Truncation) -> String {
    if truncation == Truncation::Never || text.width() <= width {
        return text.to_owned();
    }
    let available_width = width.saturating_sub(1);
    let mut used_width = 0;
    let mut fits = |c: &char| {
        used_width += c.width().unwrap_or(0);
        used_width <= available_width
    };
    match truncation {
        Truncation::Start => {
            let kept: Vec<char> = text.chars().rev().take_while(&mut fits).collect();
            std::iter::once('…').chain(kept.into_iter().rev()).collect()
        }
        _ => text.chars().take_while(&mut fits).chain(['…']).collect(),
    }
}

#[cfg(test)]
mod tests {
    use unicode_width::UnicodeWidthStr;

    use super::{TextTable, Truncation, truncate_to_width};
    use crate::text::style::Style;

    fn table() -> TextTable {
        let mut table = TextTable::new()
            .text_column("Id", Truncation::Never)
            .number_column("Size")
            .text_column("Path", Truncation::Start);
        table.add_row(["1f3a9c7e", "9 B", "/etc"]);
        table.add_row(["00000000", "117 GiB", "/home/somebody/a/rather/long/path/日本語/end"]);
        table
    }

    #[test]
    fn columns_line_up_and_numbers_stand_to_the_right() {
        let text = table().render(None, Style::new(false));
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[0], "Id           Size  Path");
        assert_eq!(lines[1], "1f3a9c7e      9 B  /etc");
        assert_eq!(lines[2], "00000000  117 GiB  /home/somebody/a/rather/long/path/日本語/end");
    }

    #[test]
    fn no_line_is_wider_than_the_terminal_and_cuts_are_marked() {
        for width in 25..80 {
            let text = table().render(Some(width), Style::new(false));
            assert!(text.lines().all(|line| line.width() <= width), "{width}:\n{text}");
        }
        let text = table().render(Some(40), Style::new(false));
        assert!(text.contains("…") && text.contains("/end"), "{text}");
    }

    #[test]
    fn cells_cannot_command_the_terminal_or_break_the_line() {
        let mut table = TextTable::new().text_column("Name", Truncation::End);
        table.add_row(["a\x1b[2J\nb"]);
        assert_eq!(table.render(None, Style::new(false)), "Name\na\\x1b[2J\\nb\n");
    }

    #[test]
    fn cutting_respects_characters_of_two_columns() {
        assert_eq!(truncate_to_width("日本語", 5, Truncation::End), "日本…");
        assert_eq!(truncate_to_width("日本語", 4, Truncation::End), "日…");
        assert_eq!(truncate_to_width("日本語", 4, Truncation::Start), "…語");
        assert_eq!(truncate_to_width("abc", 3, Truncation::End), "abc");
        assert_eq!(truncate_to_width("abc", 0, Truncation::End), "…");
    }
}
