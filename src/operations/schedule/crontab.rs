//! Edits the crontab of a user other than root. Lines that Lifeboat did not write stay byte for byte.

use std::io;
use std::process::Command;

use context::exit::Failure;
use engine::base::error_kind::ErrorKind;
use engine::sys::command::{ChildInput, Invocation};
use support::schedule::files::{GENERATED_HEADER, program_of};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct UserCrontab {
    /// Each line, with the task that it was written for.
    lines: Vec<(Option<String>, Vec<u8>)>,
}

impl UserCrontab {
    /// Fails if the crontab's contents cannot be determined, because writing replaces all of it.
    pub(crate) fn read() -> Result<Self, Failure> {
        let why = match Command::new("crontab").arg("-l").env("LC_ALL", "C").output() {
            Ok(listed) if listed.status.success() => return Ok(Self::parse(&listed.stdout)),
            Ok(listed) => String::from_utf8_lossy(&listed.stderr).trim().to_owned(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => "cron is not installed".into(),
            Err(error) => error.to_string(),
        };
        // There is no crontab yet; the second message is BusyBox's.
        if why.contains("no crontab for")
            || why.contains("can't open") && why.ends_with("No such file or directory")
        {
            return Ok(Self::default());
        }
        Err(Failure::new(ErrorKind::Failed, format!("cannot read your crontab: {why}")))
    }

    fn parse(text: &[u8]) -> Self {
        let mut lines: Vec<(Option<String>, Vec<u8>)> = Vec::new();
        // The comments and variables since the last marker line, which belong to the task that follows.
        let mut preamble_lines: Vec<usize> = Vec::new();
        for (index, bytes) in text.split_inclusive(|byte| *byte == b'\n').enumerate() {
            let line = String::from_utf8_lossy(bytes);
            let task =
                program_of(&line).and_then(|_| line.rsplit_once(" schedule run ")?.1.split(' ').next());
            let is_variable =
                ["PATH=", "HOME=", "LIFEBOAT_", "RCLONE_CONFIG="].iter().any(|name| line.starts_with(name));
            if let Some(task) = task {
                preamble_lines.drain(..).for_each(|at| lines[at].0 = Some(task.to_owned()));
            } else if line.starts_with(GENERATED_HEADER) {
                preamble_lines = vec![index];
            } else if !preamble_lines.is_empty() && is_variable
                || preamble_lines.len() == 1 && line.starts_with('#')
            {
                preamble_lines.push(index);
            }
            lines.push((
                task.map(str::to_owned),
                [bytes.strip_suffix(b"\n").unwrap_or(bytes), b"\n"].concat(),
            ));
        }
        Self { lines }
    }

    /// The names of the tasks that the crontab starts.
    pub(crate) fn tasks(&self) -> Vec<String> {
        let mut tasks: Vec<String> = self.lines.iter().filter_map(|(task, _)| task.clone()).collect();
        tasks.sort();
        tasks.dedup();
        tasks
    }

    /// The lines that were written for `task`.
    pub(crate) fn text_of(&self, task: &str) -> String {
        let task_lines = self.lines.iter().filter(|(own, _)| own.as_deref() == Some(task));
        task_lines.map(|(_, line)| String::from_utf8_lossy(line)).collect()
    }

    /// Whether the crontab contains every line of `text`, comments aside.
    pub(crate) fn contains_lines(&self, text: &str) -> bool {
        let mut wanted = text.split_inclusive('\n').filter(|line| !line.starts_with('#'));
        wanted.all(|line| self.lines.iter().any(|(_, own)| own == line.as_bytes()))
    }

    pub(crate) fn remove(&mut self, is_chosen: impl Fn(&str) -> bool) {
        self.lines.retain(|(task, _)| !task.as_deref().is_some_and(&is_chosen));
    }

    /// Makes `text` the lines of `task`. They go to the end, because their variables apply to all later lines.
    pub(crate) fn set(&mut self, task: &str, text: &str) {
        if self.text_of(task) != text {
            self.remove(|own| own == task);
            self.lines.extend(Self::parse(text.as_bytes()).lines);
        }
    }

    pub(crate) fn write(&self) -> Result<(), Failure> {
        let text: Vec<u8> = self.lines.iter().flat_map(|(_, line)| line).copied().collect();
        let finished = Invocation::new("crontab", ["-"]).run(ChildInput::Bytes(&text), None)?;
        if finished.is_success() {
            return Ok(());
        }
        Err(Failure::new(ErrorKind::Failed, format!("`crontab -` {}", finished.describe())))
    }
}
