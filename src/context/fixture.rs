//! A context without a terminal, whose console returns scripted answers and records all messages.
//!
//! Only tests use it. It is always compiled, because some of them are in other crates.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::{Arc, Mutex};

use config::environment::ProcessEnvironment;
use config::global::GlobalArgs;
use engine::base::monitor::NullMonitor;
use engine::store::counters::StoreCounters;
use engine::sys::clock::SystemClock;
use engine::sys::error::{SysError, SysResult};
use engine::text::style::Style;

use crate::Context;
use crate::console::{Console, ProgressDisplay, ProgressOptions};
use crate::output::Output;

#[derive(Debug)]
pub struct Scripted {
    answers: Mutex<VecDeque<String>>,
    said: Mutex<Vec<String>>,
}

impl Scripted {
    pub fn answering(answers: &[&str]) -> &'static Self {
        let answers = Mutex::new(answers.iter().map(|text| text.to_string()).collect());
        Box::leak(Box::new(Self { answers, said: Mutex::default() }))
    }

    /// The notes, warnings and questions so far.
    pub fn said(&self) -> Vec<String> {
        self.said.lock().unwrap().clone()
    }

    pub fn context(&'static self, global: GlobalArgs, variables: &[(&str, &str)]) -> Context {
        let (style, GlobalArgs { json, quiet, verbose, .. }) = (Style::new(false), global.clone());
        let output = Output {
            console: self,
            json,
            quiet,
            verbose,
            width: None,
            style,
            error_style: style,
            shows_progress: false,
        };
        let environment =
            ProcessEnvironment::new(variables.iter().map(|(name, value)| (name.into(), value.into())));
        Context::new(global, environment, output, &SystemClock)
    }
}

impl Console for Scripted {
    fn print_message(&self, line: &str) {
        self.said.lock().unwrap().push(line.to_owned());
    }

    fn stdout(&self) -> Box<dyn Write> {
        Box::new(io::sink())
    }

    fn prompt(&self, prompt: &str) -> SysResult<String> {
        self.print_message(prompt);
        let nobody = || SysError::new("read", "an answer", io::Error::other("there is none"));
        self.answers.lock().unwrap().pop_front().ok_or_else(nobody)
    }

    fn is_interactive(&self) -> bool {
        !self.answers.lock().unwrap().is_empty()
    }

    fn progress(&self, _: ProgressOptions) -> Box<dyn ProgressDisplay> {
        Box::new(NullMonitor)
    }
}

impl ProgressDisplay for NullMonitor {
    fn watch_traffic(&self, _: &Arc<StoreCounters>, _: u64) {}

    fn finish(&self) {}
}
