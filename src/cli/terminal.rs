//! The console of the program: standard output, standard error and the terminal.

use std::io::Write;
use std::time::Duration;

use config::environment::ProcessEnvironment;
use config::global::{ColorWhen, GlobalArgs};
use config::values::parse_duration;
use context::console::{Console, ProgressDisplay, ProgressOptions};
use context::output::Output;
use context::wrap::wrap;
use engine::sys::error::SysResult;
use engine::sys::status_line::{StatusAwareStdout, print_line};
use engine::sys::terminal;
use engine::text::style::Style;

use crate::cli::progress::{ProgressLine, width};

#[derive(Debug)]
struct Terminal {
    /// How often to print progress where it cannot be drawn.
    log_interval: Option<Duration>,
    /// True on the kernel's console, which is narrow, and from which nobody copies a command.
    breaks_between_words: bool,
}

impl Terminal {
    fn fit(&self, text: &str) -> String {
        if self.breaks_between_words { wrap(text, terminal::stderr_size().0) } else { text.to_owned() }
    }
}

impl Console for Terminal {
    fn print_message(&self, line: &str) {
        print_line(&self.fit(line));
    }

    fn stdout(&self) -> Box<dyn Write> {
        Box::new(StatusAwareStdout::lock())
    }

    fn prompt(&self, prompt: &str) -> SysResult<String> {
        terminal::read_answer(&self.fit(prompt))
    }

    fn is_interactive(&self) -> bool {
        terminal::is_interactive()
    }

    fn can_ask(&self) -> bool {
        terminal::is_interactive() || terminal::is_run_from_prompt()
    }

    fn progress(&self, options: ProgressOptions) -> Box<dyn ProgressDisplay> {
        Box::new(ProgressLine::new(options, self.log_interval))
    }
}

pub(crate) fn output(global: &GlobalArgs, environment: &ProcessEnvironment) -> Output {
    let dumb = environment.get("TERM").is_some_and(|term| term == "dumb");
    let stderr_is_terminal = terminal::stderr_is_terminal();
    let use_color = |is_terminal: bool| match global.color.unwrap_or(ColorWhen::Auto) {
        ColorWhen::Always => true,
        ColorWhen::Never => false,
        ColorWhen::Auto => is_terminal && !dumb && environment.get("NO_COLOR").is_none(),
    };
    let columns = environment.get("COLUMNS").and_then(|text| text.to_str()?.parse().ok());
    let wants_progress = !global.quiet && !global.no_progress;
    let log_interval = progress_interval(environment).and_then(Result::ok).filter(|_| wants_progress);
    let breaks_between_words =
        stderr_is_terminal && environment.get("TERM").is_some_and(|term| term == "linux");
    Output {
        // There is one for the life of the process.
        console: Box::leak(Box::new(Terminal { log_interval, breaks_between_words })),
        json: global.json,
        quiet: global.quiet,
        verbose: global.verbose,
        width: width(terminal::stdout_is_terminal(), terminal::width_columns())
            .or(columns.filter(|columns| (20..=10_000).contains(columns))),
        style: Style::new(use_color(terminal::stdout_is_terminal())),
        error_style: Style::new(use_color(stderr_is_terminal)),
        shows_progress: stderr_is_terminal && !dumb && wants_progress,
    }
}

/// The value of `LIFEBOAT_PROGRESS_INTERVAL`, if it is set; at least a second.
pub(crate) fn progress_interval(environment: &ProcessEnvironment) -> Option<Result<Duration, String>> {
    let text = environment.get("LIFEBOAT_PROGRESS_INTERVAL")?.to_string_lossy();
    Some(parse_duration(&text).map(|interval| interval.max(Duration::from_secs(1))))
}
