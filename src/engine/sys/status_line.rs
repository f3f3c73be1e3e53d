//! The line at the bottom of the terminal that redraws itself, and the way for other output to get past it.
//!
//! Whatever is written while the line is on the screen pushes it up, where it stays. So the process has one
//! such line, and every message and prompt goes through [`aside`]. The cursor rests at the line's start:
//! the terminal's echo of Ctrl-C then lands inside the line, and is erased with it.

use std::io::{self, IsTerminal as _, Write};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Erases from the cursor to the end of the line.
const ERASE: &str = "\x1b[K";

static SCREEN: Mutex<Screen> =
    Mutex::new(Screen { owners: Vec::new(), issued: 0, writers: 0, is_drawn: false, is_inside_line: false });

struct Screen {
    /// The numbers of the living `StatusLine`s; only the last is drawn.
    owners: Vec<u64>,
    issued: u64,
    /// How many calls of `aside` are running.
    writers: usize,
    is_drawn: bool,
    /// True if standard output has left the cursor in an unfinished line, which drawing would destroy.
    is_inside_line: bool,
}

impl Screen {
    /// Ignores poisoning: the state is always good enough to draw by.
    fn lock() -> MutexGuard<'static, Self> {
        SCREEN.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces the line; an empty `text` erases it.
    fn show(&mut self, text: &str) {
        if self.is_drawn || !text.is_empty() {
            // There is nowhere to report a failed write to standard error.
            let _ = io::stderr().write_all(format!("\r{text}{ERASE}\r").as_bytes());
        }
        self.is_drawn = !text.is_empty();
    }
}

/// The right to draw the line on standard error, while no newer one lives. Dropping it erases the line.
#[derive(Debug)]
pub struct StatusLine(u64);

impl StatusLine {
    pub fn open() -> Self {
        let mut screen = Screen::lock();
        screen.issued += 1;
        let number = screen.issued;
        screen.owners.push(number);
        Self(number)
    }

    /// `text` is narrower than the terminal, and has no control characters.
    pub fn draw(&self, text: &str) {
        let mut screen = Screen::lock();
        if screen.owners.last() == Some(&self.0) && screen.writers == 0 && !screen.is_inside_line {
            screen.show(text);
        }
    }
}

impl Drop for StatusLine {
    fn drop(&mut self) {
        let mut screen = Screen::lock();
        screen.owners.retain(|owner| *owner != self.0);
        screen.show("");
    }
}

/// Runs `write` with the line erased. Calls may nest, and may wait for a person.
pub fn aside<T>(write: impl FnOnce() -> T) -> T {
    let mut screen = Screen::lock();
    screen.writers += 1;
    screen.show("");
    drop(screen);
    let result = write();
    Screen::lock().writers -= 1;
    result
}

/// Writes `line` and a line feed to standard error.
pub fn say(line: &str) {
    // There is nowhere to report a failed write to standard error.
    let _ = aside(|| io::stderr().write_all(format!("{line}\n").as_bytes()));
}

/// Standard output, for results that are written while the line is drawn.
#[derive(Debug)]
pub struct Stdout {
    out: io::StdoutLock<'static>,
    is_terminal: bool,
}

impl Stdout {
    pub fn lock() -> Self {
        Self { out: io::stdout().lock(), is_terminal: io::stdout().is_terminal() }
    }
}

impl Write for Stdout {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if !self.is_terminal || bytes.is_empty() {
            return self.out.write(bytes);
        }
        aside(|| {
            Screen::lock().is_inside_line = !bytes.ends_with(b"\n");
            self.out.write_all(bytes).and_then(|()| self.out.flush()).map(|()| bytes.len())
        })
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}
