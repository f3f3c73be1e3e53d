//! The status line at the bottom of the terminal, and its coordination with other output.
//!
//! Output written while the line is visible would scroll it up and leave a stale copy. So the process has one such
//! line, and every message and prompt goes through [`suspend`]. The cursor rests at the line's start: the terminal's echo
//! of Ctrl-C then lands inside the line, and is erased with it. A multi-line area can replace the line; the cursor then
//! rests below it, where the user can type.

use std::io::{self, IsTerminal as _, Write};
use std::sync::{Mutex, MutexGuard, PoisonError};

use unicode_width::UnicodeWidthStr as _;

/// Erases from the cursor to the end of the line.
const ERASE_LINE: &str = "\x1b[K";

static SCREEN: Mutex<ScreenState> = Mutex::new(ScreenState {
    live_ids: Vec::new(),
    last_id: 0,
    suspend_count: 0,
    is_drawn: false,
    rows_above: 0,
    is_mid_line: false,
});

struct ScreenState {
    /// The ids of the live `StatusLine`s; only the last is drawn.
    live_ids: Vec<u64>,
    last_id: u64,
    /// How many calls of `suspend` are running.
    suspend_count: usize,
    is_drawn: bool,
    /// The rows of a drawn area.
    rows_above: usize,
    /// True if standard output has left the cursor in an unfinished line, which drawing would destroy.
    is_mid_line: bool,
}

impl ScreenState {
    /// Ignores poisoning: the state is always valid enough for drawing.
    fn lock() -> MutexGuard<'static, Self> {
        SCREEN.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn may_draw(&self, owner: &StatusLine) -> bool {
        self.live_ids.last() == Some(&owner.0) && self.suspend_count == 0 && !self.is_mid_line
    }

    /// Replaces what is drawn by one line; an empty `text` erases it.
    fn show(&mut self, text: &str) {
        if self.rows_above > 0 {
            write_stderr(&format!("\r\x1b[{}A\x1b[J", std::mem::take(&mut self.rows_above)));
        }
        if self.is_drawn || !text.is_empty() {
            write_stderr(&format!("\r{text}{ERASE_LINE}\r"));
        }
        self.is_drawn = !text.is_empty();
    }

    /// Replaces what is drawn by as many of `lines` as fit on the terminal.
    fn show_area(&mut self, lines: &[String], (columns, height): (usize, usize)) {
        let (mut text, mut rows) = (String::new(), 0);
        for line in lines {
            let line_rows = line.width().div_ceil(columns).max(1);
            if rows + line_rows + 2 > height {
                break;
            }
            rows += line_rows;
            // At the right edge, erasing would take the last character.
            text += &format!("{line}{}\n", if line.width() == line_rows * columns { "" } else { ERASE_LINE });
        }
        if rows > 0 && rows == self.rows_above {
            // The cursor is saved and restored, so that what is being typed stays.
            return write_stderr(&format!("\x1b7\r\x1b[{rows}A{text}\x1b8"));
        }
        self.show("");
        write_stderr(&text);
        self.rows_above = rows;
    }
}

fn write_stderr(text: &str) {
    // There is nowhere to report a failed write to standard error.
    let _ = io::stderr().write_all(text.as_bytes());
}

/// A handle for drawing the line on standard error; only the newest handle draws. Dropping it erases the line.
#[derive(Debug)]
pub struct StatusLine(u64);

impl StatusLine {
    pub fn open() -> Self {
        let mut screen = ScreenState::lock();
        screen.last_id += 1;
        let id = screen.last_id;
        screen.live_ids.push(id);
        Self(id)
    }

    /// `text` is narrower than the terminal, and has no control characters.
    pub fn draw(&self, text: &str) {
        let mut screen = ScreenState::lock();
        if screen.may_draw(self) {
            screen.show(text);
        }
    }

    /// Draws `lines`, which may wrap, on a terminal of `size` columns and rows.
    pub fn draw_area(&self, lines: &[String], size: (usize, usize)) {
        let mut screen = ScreenState::lock();
        if screen.may_draw(self) {
            screen.show_area(lines, size);
        }
    }

    /// Erases the line and stops drawing it.
    pub fn close(&self) {
        let mut screen = ScreenState::lock();
        screen.live_ids.retain(|owner| *owner != self.0);
        screen.show("");
    }
}

impl Drop for StatusLine {
    fn drop(&mut self) {
        self.close();
    }
}

/// Erases an area together with the `rows` that the user has typed and entered below it.
pub fn erase_with_user_input(rows: usize) {
    let mut screen = ScreenState::lock();
    if screen.rows_above > 0 {
        screen.rows_above += rows;
        screen.show("");
    }
}

/// Runs `write` with the line erased. Calls may nest, and may wait for a person.
pub fn suspend<T>(write: impl FnOnce() -> T) -> T {
    let mut screen = ScreenState::lock();
    screen.suspend_count += 1;
    screen.show("");
    drop(screen);
    let result = write();
    ScreenState::lock().suspend_count -= 1;
    result
}

/// Writes `line` and a line feed to standard error.
pub fn print_line(line: &str) {
    suspend(|| write_stderr(&format!("{line}\n")));
}

/// Standard output, for results that are written while the line is drawn.
#[derive(Debug)]
pub struct StatusAwareStdout {
    out: io::StdoutLock<'static>,
    is_terminal: bool,
}

impl StatusAwareStdout {
    pub fn lock() -> Self {
        Self { out: io::stdout().lock(), is_terminal: io::stdout().is_terminal() }
    }
}

impl Write for StatusAwareStdout {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if !self.is_terminal || bytes.is_empty() {
            return self.out.write(bytes);
        }
        suspend(|| {
            ScreenState::lock().is_mid_line = !bytes.ends_with(b"\n");
            self.out.write_all(bytes).and_then(|()| self.out.flush()).map(|()| bytes.len())
        })
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}
