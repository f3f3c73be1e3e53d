//! Fits text onto the console of a rescue system, which may have 80 columns and 25 rows, and cannot scroll back.

use context::Context;
use context::exit::Failure;
use context::wrap::{break_line, wrap};
use engine::sys::terminal;
use engine::text::escape;
use engine::text::style::Style;
use engine::text::table::TextTable;

const COLUMN_GAP: usize = 2;

/// A table whose cells continue on further lines if it is wider than `width`. No word is broken or shortened.
pub(crate) fn table(header: &str, rows: &[Vec<String>], width: Option<usize>, style: Style) -> String {
    let length = |text: &str| escape::text(text).chars().count();
    let (mut widths, mut narrowest) = (Vec::new(), Vec::new());
    for (column, title) in header.split("  ").map(|title| title.trim_start_matches('#')).enumerate() {
        let cells = || rows.iter().map(|row| row[column].as_str());
        widths.push(cells().chain([title]).map(length).max().unwrap_or(0));
        narrowest
            .push(cells().flat_map(|cell| cell.split(' ')).chain([title]).map(length).max().unwrap_or(0));
    }
    while widths.iter().sum::<usize>() + COLUMN_GAP * (widths.len() - 1) > width.unwrap_or(usize::MAX) {
        let can_shrink = |column: &usize| widths[*column] > narrowest[*column];
        let Some(widest) = (0..widths.len()).filter(can_shrink).max_by_key(|column| widths[*column]) else {
            break;
        };
        widths[widest] -= 1;
    }
    let mut table = TextTable::from_header(header);
    for row in rows {
        let cells = Vec::from_iter(row.iter().zip(&widths).map(|(cell, width)| break_line(cell, *width, 0)));
        for line in 0..cells.iter().map(Vec::len).max().unwrap_or(0) {
            table.add_row(cells.iter().map(|cell| cell.get(line).map_or("", String::as_str)));
        }
    }
    table.render(None, style)
}

/// Shows `text` page by page, so that none of it scrolls away unread when `following_rows` more are printed.
pub(crate) fn page(text: &str, following_rows: usize, context: &Context) -> Result<(), Failure> {
    let (columns, rows) = terminal::stderr_size();
    let wrapped = wrap(text.trim_end(), columns);
    let lines = Vec::from_iter(wrapped.lines());
    // The question takes a row, and a word that is wider than the screen may take another.
    let mut pages = lines.chunks(rows.saturating_sub(2).max(1)).peekable();
    while let Some(page) = pages.next() {
        context.output.log(&page.join("\n"));
        if pages.peek().is_some() || page.len().saturating_add(following_rows) > rows {
            context.output.prompt("Press Enter to go on. ", "specify the disks with --to-disk")?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wide_table_continues_its_cells_on_the_next_line() {
        let row = ["card", "eno1 3c:ec:ef:10:20:30, 192.0.2.10/24", "enp3s0 d8:5e:d3:40:50:60"];
        let render =
            |width| table("PART  OLD  NEW", &[row.map(String::from).into()], width, Style::new(false));
        assert_eq!(render(None).lines().count(), 2);
        let expected = "PART  OLD                      NEW\n\
                        card  eno1 3c:ec:ef:10:20:30,  enp3s0 d8:5e:d3:40:50:60\n      192.0.2.10/24\n";
        assert_eq!(render(Some(60)), expected);
        assert!(row.iter().flat_map(|cell| cell.split(' ')).all(|word| render(Some(20)).contains(word)));
    }
}
