//! The interface to the user or program that runs a command. Implemented by the terminal, and by tests.

use std::fmt::Debug;
use std::io::Write;
use std::sync::Arc;

use engine::base::monitor::Monitor;
use engine::store::counters::StoreCounters;
use engine::sys::error::SysResult;
use engine::text::style::Style;

pub trait Console: Debug + Sync {
    /// Shows a line that is not part of the result.
    fn print_message(&self, line: &str);
    /// Where the result goes.
    fn stdout(&self) -> Box<dyn Write>;
    /// Prompts for a line; fails if there is no user to ask.
    fn prompt(&self, prompt: &str) -> SysResult<String>;
    /// Whether a user sees the messages and can answer prompts.
    fn is_interactive(&self) -> bool;
    /// Whether a user can answer prompts, even if the messages are redirected.
    fn can_ask(&self) -> bool {
        self.is_interactive()
    }
    fn progress(&self, options: ProgressOptions) -> Box<dyn ProgressDisplay>;
}

/// Shows the events of some work until it is finished or dropped.
pub trait ProgressDisplay: Monitor {
    /// Also shows what is sent from now on, to each of `store_count` object stores.
    fn watch_traffic(&self, counters: &Arc<StoreCounters>, store_count: u64);
    /// Ends the display.
    fn finish(&self);
}

#[derive(Clone, Copy, Debug, Default)]
pub struct ProgressOptions {
    /// Draw the line: there is a terminal, and `--quiet` was not given.
    pub draw: bool,
    /// Print details as well.
    pub show_details: bool,
    pub style: Style,
}
