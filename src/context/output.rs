//! A command's messages, prompts and results, subject to `--quiet`, `--json` and the colour settings.

use std::collections::HashSet;
use std::io::{self, BufWriter, Write};
use std::sync::{Mutex, PoisonError};

use engine::base::error_kind::ErrorKind;
use engine::base::monitor::{LocalDir, Monitor, MonitorEvent};
use engine::base::password;
use engine::text::escape;
use engine::text::style::Style;
use engine::text::table::TextTable;
use serde::Serialize;

use crate::console::{Console, ProgressDisplay, ProgressOptions};
use crate::exit::{CommandOutcome, CommandResult, Failure};

/// How results are shown.
#[derive(Clone, Copy, Debug)]
pub struct Output {
    pub console: &'static dyn Console,
    /// One JSON document instead of text.
    pub json: bool,
    /// Only the result itself, warnings and errors.
    pub quiet: bool,
    /// The number of times that `--verbose` was given.
    pub verbose: u8,
    /// Terminal width in columns; `None` if standard output is not a terminal and `COLUMNS` is unset.
    pub width: Option<usize>,
    /// Colours of standard output.
    pub style: Style,
    pub error_style: Style,
    /// True if progress can be drawn: there is a terminal, and `--quiet` was not given.
    pub shows_progress: bool,
}

impl Output {
    pub fn progress(&self) -> Box<dyn ProgressDisplay> {
        self.console.progress(ProgressOptions {
            draw: self.shows_progress,
            show_details: self.verbose > 0,
            style: self.error_style,
        })
    }

    /// Writes text as it is; it must already be escaped.
    pub fn text(&self, text: &str) -> CommandResult {
        self.write(|out| out.write_all(text.as_bytes()))
    }

    /// Runs `write` on buffered standard output, then flushes. A closed pipe, as with `head`, is ignored: the
    /// command continues and exits with its usual status.
    pub fn write(&self, write: impl FnOnce(&mut dyn Write) -> io::Result<()>) -> CommandResult {
        let mut out = BufWriter::with_capacity(64 << 10, self.console.stdout());
        match write(&mut out).and_then(|()| out.flush()) {
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                Err(Failure::from_output_error(&error))
            }
            _ => Ok(CommandOutcome::Done),
        }
    }

    /// Reports a failure after which the command continues.
    pub fn failure(&self, failure: &Failure) {
        self.console.print_message(failure.to_text().trim_end_matches('\n'));
        if self.json {
            // If it cannot be written, the exit status still reports the failure.
            let _ = writeln!(self.console.stdout(), "{}", failure.to_json());
        }
    }

    /// A line typed at the terminal, trimmed. Without a terminal, the error says what to do `alternative`.
    pub fn prompt(&self, prompt: &str, alternative: &str) -> Result<String, Failure> {
        let input = self.console.prompt(prompt).map_err(|error| match error.kind() {
            ErrorKind::Interrupted => Failure::new(ErrorKind::Interrupted, "interrupted"),
            _ => Failure::from_error(ErrorKind::Usage, &error).hint(alternative),
        })?;
        Ok(input.trim().to_owned())
    }

    /// Prints a warning, even with `--quiet`.
    pub fn warn(&self, text: &str) {
        self.console
            .print_message(&format!("lifeboat: {}", self.error_style.yellow(&password::redact_all(text))));
    }

    /// Like `warn`, but escapes `text` and prefixes it with "warning: ".
    pub fn warning(&self, text: &str) {
        self.warn(&escape::text(&format!("warning: {text}")));
    }

    /// Prints a line of a log to standard error, even with `--quiet`.
    pub fn log(&self, line: &str) {
        self.console.print_message(line);
    }

    /// Prints a note if `--verbose` was given.
    pub fn detail(&self, text: &str) {
        if self.verbose > 0 {
            self.note(text);
        }
    }

    /// Prints a note to standard error, unless `--quiet` was given.
    pub fn note(&self, text: &str) {
        if !self.quiet {
            self.console.print_message(text);
        }
    }
}

/// Deduplicates warnings. An unusable cache or state directory is reported only once, whatever the cause.
#[derive(Debug)]
pub(crate) struct WarningFilter {
    output: Output,
    reported: Mutex<HashSet<String>>,
}

impl WarningFilter {
    pub(crate) fn new(output: Output) -> Self {
        Self { output, reported: Mutex::default() }
    }
}

impl Monitor for WarningFilter {
    fn event(&self, event: MonitorEvent<'_>) {
        let (key, text) = match event {
            MonitorEvent::Warning(text) => (text, text.to_owned()),
            MonitorEvent::UnusableDir(LocalDir::Cache, why) => (
                "cache",
                format!(
                    "{why}; the index is kept in memory (about 60 bytes a chunk) and fetched again next \
                     time; specify another directory with --cache-dir"
                ),
            ),
            MonitorEvent::UnusableDir(LocalDir::State, why) => (
                "state",
                format!(
                    "{why}; until this is fixed, each backup reads all files; specify another directory with \
                     --state-dir"
                ),
            ),
            _ => return,
        };
        if self.reported.lock().unwrap_or_else(PoisonError::into_inner).insert(key.to_owned()) {
            self.output.warning(&text);
        }
    }
}

impl Output {
    pub fn table(&self, table: &TextTable) -> CommandResult {
        self.text(&table.render(self.width, self.style))
    }

    /// Writes a document, followed by a line feed.
    pub fn document<T: Serialize>(&self, document: &T) -> CommandResult {
        self.write(|out| {
            serde_json::to_writer(&mut *out, document)?;
            out.write_all(b"\n")
        })
    }

    /// Writes the document with `--json`, otherwise the text. `--quiet` suppresses only the text.
    pub fn report<T: Serialize>(&self, document: &T, text: impl FnOnce() -> String) -> CommandResult {
        match () {
            () if self.json => self.document(document),
            () if self.quiet => Ok(CommandOutcome::Done),
            () => self.text(&text()),
        }
    }
}
