//! Finds an rclone that is new enough, and says how it is run.

use std::ffi::OsString;
use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::sys::child::ChildEnvironment;
use crate::sys::command::{ChildInput, Invocation};
use crate::sys::quote;

/// The oldest release that the tests run with. Debian 12's 1.60 cannot listen on a Unix socket.
const VERSION_MIN: (u32, u32) = (1, 69);
const VERSION_TIMEOUT: Duration = Duration::from_secs(60);
const INSTALL_HINT: &str = "install it from https://rclone.org/install/, or set LIFEBOAT_RCLONE to its path";

/// How rclone is run on this machine.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct RcloneOptions {
    /// The paths at which rclone may be, in order of preference.
    pub programs: Vec<PathBuf>,
    /// rclone's configuration; `None` leaves the choice to rclone.
    pub config_file: Option<PathBuf>,
    /// The `RCLONE_*` variables that it gets. They may hold secrets.
    pub variables: Vec<(String, String)>,
    /// Variables of this process that it must not inherit.
    pub removed_variables: Vec<OsString>,
    /// Where the directory for its socket and for uploads is created, in order of preference.
    pub work_dirs: Vec<PathBuf>,
}

impl fmt::Debug for RcloneOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RcloneOptions").field("config_file", &self.config_file).finish_non_exhaustive()
    }
}

impl RcloneOptions {
    /// The first program that is new enough; the error says what to install.
    pub fn find_program(&self) -> Result<PathBuf, String> {
        let mut first_problem = None;
        for path in self.programs.iter().filter(|path| path.is_file()) {
            match self.check_version(path) {
                Ok(()) => return Ok(path.clone()),
                Err(problem) => first_problem.get_or_insert(problem),
            };
        }
        let problem = first_problem.unwrap_or_else(|| match &self.programs[..] {
            [only] => format!("there is no rclone at {}", quote::for_display(only)),
            _ => "rclone is not installed".into(),
        });
        let (major, minor) = VERSION_MIN;
        Err(format!("{problem}; Lifeboat needs rclone {major}.{minor} or later: {INSTALL_HINT}"))
    }

    fn check_version(&self, path: &Path) -> Result<(), String> {
        let shown = quote::for_display(path);
        let invocation = Invocation { environment: self.environment(), ..Invocation::new(path, ["version"]) };
        let output = invocation
            .with_timeout(VERSION_TIMEOUT)
            .run(ChildInput::Nothing, None)
            .map_err(|error| format!("{error}: {}", error.source))?;
        match parse_version(&output.text()) {
            Some(version) if version >= VERSION_MIN => Ok(()),
            Some((major, minor)) => Err(format!("{shown} is rclone {major}.{minor}, which is too old")),
            None => Err(format!("`{shown} version` printed no version, and {}", output.describe())),
        }
    }

    pub(super) fn environment(&self) -> ChildEnvironment {
        let variables = self.variables.iter().map(|(name, value)| (name.into(), value.into()));
        let config = self.config_file.iter().map(|file| ("RCLONE_CONFIG".into(), file.into()));
        ChildEnvironment {
            directory: None,
            variables: variables.chain(config).collect(),
            removed_variables: self.removed_variables.clone(),
        }
    }

    /// The shell command that runs `program` with `words` and this configuration, for messages.
    pub(super) fn command_line(&self, program: &Path, words: &[&str]) -> String {
        let config = self.config_file.iter().map(|file| format!("--config {}", quote::for_display(file)));
        let words = words.iter().map(quote::for_display);
        Vec::from_iter([quote::for_display(program)].into_iter().chain(words).chain(config)).join(" ")
    }

    /// Runs rclone's dialogue for a new login to `remote` on this process's terminal.
    pub fn reconnect(&self, remote: &str) -> Result<(), String> {
        let mut command = Command::new(self.find_program()?);
        self.environment().apply(command.args(["config", "reconnect", &format!("{remote}:")]));
        match command.status() {
            Ok(status) if status.success() => Ok(()),
            Ok(_) => Err(format!("rclone has not logged in to {remote}")),
            Err(error) => Err(format!("cannot run rclone: {error}")),
        }
    }
}

/// Reads output that begins like `rclone v1.73.3-DEV`.
fn parse_version(output: &str) -> Option<(u32, u32)> {
    let mut numbers = output.strip_prefix("rclone v")?.split(|c: char| !c.is_ascii_digit());
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_compare_as_numbers() {
        for (output, is_accepted) in [
            ("rclone v1.60.1-DEV\n- os/version: debian", false),
            ("rclone v1.9\n", false),
            ("rclone v1.69.0\n", true),
            ("rclone v1.100.0-beta.1.abc\n", true),
            ("rclone v2.0\n", true),
        ] {
            assert_eq!(parse_version(output).unwrap() >= VERSION_MIN, is_accepted, "{output}");
        }
        assert_eq!(parse_version("restic 0.19.1"), None);
    }
}
