//! A collector's interface to programs and files. Everything it reads is kept beside the document.
//!
//! No function here fails: missing data is `None`, with a warning if it should exist. A program that is not
//! installed and a file that does not exist cause no warnings, because most machines lack most of them.

use std::sync::Arc;
use std::time::Instant;

use engine::base::limits;
use engine::base::monitor::Interrupt;
use engine::sys::error::SysError;
use engine::sys::rooted::FilePrefix;

use crate::capture::machine::{CallOutcome, MachineAccess, ProgramCall};
use crate::model::RawFile;

/// Maximum depth for [`SystemProbe::capture_tree`].
const TREE_DEPTH_MAX: u32 = 8;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CapturedFile {
    pub file: RawFile,
    pub bytes: Vec<u8>,
}

/// Runs programs and reads files for one collector, and keeps their output.
pub(crate) struct SystemProbe {
    machine: Arc<dyn MachineAccess>,
    interrupt: Interrupt,
    deadline: Instant,
    pub keeps_luks_headers: bool,
    /// Files and outputs kept beside the document.
    pub raw_files: Vec<CapturedFile>,
    /// Human-readable warnings about anything that could not be captured.
    pub warnings: Vec<String>,
    /// True if something was left out because of the time limit.
    pub is_timed_out: bool,
    raw_bytes: usize,
}

impl SystemProbe {
    /// Creates a probe of `machine` that works until `deadline`.
    pub(crate) fn new(machine: Arc<dyn MachineAccess>, interrupt: Interrupt, deadline: Instant) -> Self {
        Self {
            machine,
            interrupt,
            deadline,
            keeps_luks_headers: false,
            raw_files: Vec::new(),
            warnings: Vec::new(),
            is_timed_out: false,
            raw_bytes: 0,
        }
    }

    /// True if programs may query the kernel about this system.
    pub(crate) fn is_live(&self) -> bool {
        self.machine.is_live()
    }

    /// The directory that is treated as `/`.
    pub(crate) fn root(&self) -> String {
        self.machine.root().to_owned()
    }

    pub(crate) fn warn(&mut self, text: impl Into<String>) {
        if self.warnings.len() < limits::SYSTEM_WARNINGS_MAX {
            self.warnings.push(text.into());
        }
    }

    /// Runs a program and keeps its output as `outputs/NAME`; `None` if there is no program or no output.
    pub(crate) fn run(&mut self, name: &str, program: &str, arguments: &[&str]) -> Option<String> {
        self.run_allowing(name, program, arguments, &[])
    }

    /// Like [`Self::run`], but the `allowed` exit statuses also count as success.
    pub(crate) fn run_allowing(
        &mut self,
        name: &str,
        program: &str,
        arguments: &[&str],
        allowed: &[i32],
    ) -> Option<String> {
        self.run_with(name, program, arguments, allowed, false)
    }

    /// Like [`Self::run`], for a program whose output contains secrets.
    pub(crate) fn run_secret(&mut self, name: &str, program: &str, arguments: &[&str]) -> Option<String> {
        self.run_with(name, program, arguments, &[], true)
    }

    fn run_with(
        &mut self,
        name: &str,
        program: &str,
        arguments: &[&str],
        allowed: &[i32],
        is_secret: bool,
    ) -> Option<String> {
        let call = ProgramCall {
            name: name.to_owned(),
            program: program.to_owned(),
            arguments: arguments.iter().map(|argument| (*argument).to_owned()).collect(),
        };
        let remaining = self.deadline.saturating_duration_since(Instant::now());
        if remaining.is_zero() || self.interrupt.is_set() {
            self.is_timed_out = true;
            self.warn(format!("`{}` was not run: the time limit was reached", call.display()));
            return None;
        }
        match self.machine.run(&call, remaining, &self.interrupt) {
            CallOutcome::NotInstalled => None,
            CallOutcome::Ran {
                output,
                is_truncated: is_cut,
                status,
                is_timed_out,
                exit_description: report,
            } => {
                self.is_timed_out |= is_timed_out;
                let is_success = status.is_some_and(|status| status == 0 || allowed.contains(&status));
                if !is_success {
                    self.warn(format!("`{}` {report}", call.display()));
                }
                if is_cut {
                    self.warn(format!(
                        "`{}` exceeded the output limit; its output is truncated",
                        call.display()
                    ));
                }
                if output.is_empty() {
                    return None;
                }
                let text = String::from_utf8_lossy(&output).into_owned();
                let source = call.display();
                let path = format!("outputs/{}", safe_name(name));
                let contents = FilePrefix { bytes: output, is_truncated: is_cut, ..FilePrefix::default() };
                self.keep(path, source, contents, is_secret);
                Some(text)
            }
        }
    }

    /// Reads a file as text and keeps it as `files/PATH`.
    pub(crate) fn capture_file(&mut self, path: &str) -> Option<String> {
        self.read(path, false)
    }

    /// Like [`Self::file`], for a file that contains secrets.
    pub(crate) fn capture_secret_file(&mut self, path: &str) -> Option<String> {
        self.read(path, true)
    }

    fn read(&mut self, path: &str, is_secret: bool) -> Option<String> {
        match self.machine.read(path, limits::SYSTEM_FILE_MAX_BYTES, false) {
            Ok(read) => {
                if read.is_truncated {
                    self.warn(format!("{path} is too large and was truncated"));
                }
                let text = String::from_utf8_lossy(&read.bytes).into_owned();
                self.keep(raw_file_path(path), path.to_owned(), read, is_secret);
                Some(text)
            }
            Err(error) => {
                self.warn_about_error(&error);
                None
            }
        }
    }

    fn warn_about_error(&mut self, error: &SysError) {
        let is_absent =
            matches!(error.io_kind(), std::io::ErrorKind::NotFound | std::io::ErrorKind::NotADirectory);
        if !is_absent {
            self.warn(format!("{error}: {}", error.source));
        }
    }

    /// Reads and trims a small kernel file without keeping it; `None` if it is missing or empty.
    pub(crate) fn peek(&self, path: &str) -> Option<String> {
        let read = self.machine.read(path, 1 << 16, false).ok()?;
        let text = String::from_utf8_lossy(&read.bytes).trim_matches(['\n', ' ', '\0']).to_owned();
        (!text.is_empty()).then_some(text)
    }

    /// The first `count` bytes of a device or file.
    pub(crate) fn read_prefix(&mut self, path: &str, count: usize) -> Option<Vec<u8>> {
        match self.machine.read(path, count, true) {
            Ok(read) => Some(read.bytes),
            Err(error) => {
                self.warn_about_error(&error);
                None
            }
        }
    }

    /// The names in a directory, sorted; empty if it does not exist.
    pub(crate) fn list(&mut self, path: &str) -> Vec<String> {
        match self.machine.list(path) {
            Ok(names) => names,
            Err(error) => {
                self.warn_about_error(&error);
                Vec::new()
            }
        }
    }

    pub(crate) fn read_link(&self, path: &str) -> Option<String> {
        self.machine.read_link(path).ok()
    }

    pub(crate) fn exists(&self, path: &str) -> bool {
        self.machine.exists(path)
    }

    pub(crate) fn is_dir(&self, path: &str) -> bool {
        self.machine.is_dir(path)
    }

    /// Reads and keeps the files in `directory` that `filter` accepts. Returns sorted paths with contents.
    pub(crate) fn capture_files(
        &mut self,
        directory: &str,
        filter: impl Fn(&str) -> bool,
    ) -> Vec<(String, String)> {
        let mut files = Vec::new();
        for name in self.list(directory).into_iter().filter(|name| filter(name)) {
            let path = format!("{directory}/{name}");
            if !self.is_dir(&path)
                && let Some(text) = self.capture_file(&path)
            {
                files.push((path, text));
            }
        }
        files
    }

    /// Keeps every file below a directory, without following links; returns their paths, sorted.
    pub(crate) fn capture_tree(&mut self, directory: &str, is_secret: bool) -> Vec<String> {
        let mut paths = Vec::new();
        let mut pending = vec![(directory.to_owned(), 0)];
        while let Some((directory, depth)) = pending.pop() {
            for name in self.list(&directory) {
                let path = format!("{directory}/{name}");
                if self.read_link(&path).is_some() || self.raw_files.len() >= limits::SYSTEM_KEPT_MAX {
                    continue;
                }
                if !self.is_dir(&path) {
                    paths.extend(self.read(&path, is_secret).map(|_| path));
                } else if depth < TREE_DEPTH_MAX {
                    pending.push((path, depth + 1));
                }
            }
        }
        paths.sort_unstable();
        paths
    }

    /// Keeps data that is neither a program's output nor a whole file.
    pub(crate) fn attach(&mut self, path: &str, source: &str, bytes: Vec<u8>, is_secret: bool) {
        let contents = FilePrefix { bytes, ..FilePrefix::default() };
        self.keep(path.to_owned(), source.to_owned(), contents, is_secret);
    }

    fn keep(&mut self, path: String, source: String, contents: FilePrefix, is_secret: bool) {
        if self.raw_files.iter().any(|kept| kept.file.path == path) {
            return;
        }
        let size = contents.bytes.len();
        let is_full = self.raw_files.len() >= limits::SYSTEM_KEPT_MAX
            || self.raw_bytes.saturating_add(size) > limits::SYSTEM_KEPT_MAX_BYTES;
        if is_full {
            self.warn(format!("{source} is not saved: the limit for captured files was reached"));
            return;
        }
        self.raw_bytes += size;
        let file = RawFile {
            path,
            source,
            size_bytes: size as u64,
            hash: blake3::hash(&contents.bytes).to_hex().to_string(),
            mode: contents.mode,
            owner: contents.owner,
            is_secret,
            is_cut: contents.is_truncated,
        };
        self.raw_files.push(CapturedFile { file, bytes: contents.bytes });
    }
}

/// The path under which a captured file is kept. It cannot escape `files/`.
pub(crate) fn raw_file_path(path: &str) -> String {
    let names = path.split('/').filter(|name| !matches!(*name, "" | "." | ".."));
    format!("files/{}", names.collect::<Vec<_>>().join("/"))
}

/// Makes a valid file name from any text.
pub(crate) fn safe_name(name: &str) -> String {
    let sanitize = |c: char| if c.is_ascii_alphanumeric() || "._-+@".contains(c) { c } else { '_' };
    let name: String = name.chars().map(sanitize).take(200).collect();
    if name.trim_matches('.').is_empty() { "_".to_owned() } else { name }
}

#[cfg(test)]
mod tests {
    use super::{raw_file_path, safe_name};

    #[test]
    fn names_of_kept_files_lead_nowhere_else() {
        assert_eq!(raw_file_path("/etc/../../x//y/./z"), "files/etc/x/y/z");
        assert_eq!(safe_name("../a b/c\n"), ".._a_b_c_");
        assert_eq!((safe_name(".."), safe_name("")), ("_".to_owned(), "_".to_owned()));
    }
}
