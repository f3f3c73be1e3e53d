//! Passphrase sources: a file, a variable, a file descriptor, a command, or a terminal prompt.
//!
//! A passphrase is never accepted as an argument, because every user of the machine could see it. Only the
//! first line is used, without its line ending or the byte order mark that Windows editors add. An empty
//! passphrase is an error.

use std::io::{Read, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use config::environment::{ProcessEnvironment, named};
use config::global::GlobalArgs;
use config::repository::RepositorySettings;
use engine::base::error_kind::ErrorKind;
use engine::base::secret::SecretText;
use engine::base::text_decode;
use engine::sys::signal::{SignalAwareReader, TERMINATED};
use engine::sys::terminal;
use engine::text::escape;
use zeroize::Zeroizing;

use crate::exit::Failure;

const MAX_BYTES: usize = 4096;
/// Number of attempts allowed at a passphrase prompt.
pub const ATTEMPTS_MAX: usize = 3;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PassphraseSource {
    /// The passphrase itself, from an environment variable.
    Text(SecretText),
    /// A file's first line.
    File(PathBuf),
    /// The first line that `sh -c` prints.
    Command(String),
    /// An open file descriptor.
    Descriptor(u16),
    Terminal,
}

/// The keys of a second repository, for commands that use two.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "Keys of the other repository")]
pub struct OtherKeys {
    /// Open the other repository with this age identity file or ssh key; may be given several times
    ///
    /// By default, the keys from the configuration of the other repository are used, or else the first one's.
    #[arg(long, value_name = "FILE")]
    pub other_identity: Vec<PathBuf>,

    /// Read the other repository's passphrase from the first line of a file
    #[arg(long, value_name = "FILE", conflicts_with = "other_passphrase_command")]
    pub other_passphrase_file: Option<PathBuf>,

    /// Read the other repository's passphrase from the first line a command prints
    #[arg(long, value_name = "COMMAND")]
    pub other_passphrase_command: Option<String>,
}

impl OtherKeys {
    /// The identity files and the passphrase, if any were given.
    pub(crate) fn key_sources(&self) -> Option<(Vec<PathBuf>, Option<PassphraseSource>)> {
        let file = self.other_passphrase_file.clone().map(PassphraseSource::File);
        let command = || self.other_passphrase_command.clone().map(PassphraseSource::Command);
        let passphrase = file.or_else(command);
        let is_given = !self.other_identity.is_empty() || passphrase.is_some();
        is_given.then(|| (self.other_identity.clone(), passphrase))
    }
}

impl PassphraseSource {
    pub fn from_flags(global: &GlobalArgs) -> Option<Self> {
        let file = global.passphrase_file.clone().map(Self::File);
        let command = || global.passphrase_command.clone().map(Self::Command);
        file.or_else(command).or_else(|| global.passphrase_fd.map(Self::Descriptor))
    }

    pub fn from_environment(environment: &ProcessEnvironment) -> Option<Self> {
        let text = |name: &str| environment.get(name)?.to_str().map(str::to_owned);
        let literal = text("LIFEBOAT_PASSPHRASE").map(|passphrase| Self::Text(SecretText::new(passphrase)));
        literal
            .or_else(|| environment.path("LIFEBOAT_PASSPHRASE_FILE").map(Self::File))
            .or_else(|| text("LIFEBOAT_PASSPHRASE_COMMAND").map(Self::Command))
    }

    pub fn from_settings(repository: &RepositorySettings) -> Option<Self> {
        let file = repository.passphrase_file.clone().map(Self::File);
        file.or_else(|| repository.passphrase_command.clone().map(Self::Command))
    }

    /// Reads the passphrase; `prompt` is shown if the source is the terminal.
    pub fn read(&self, prompt: &str) -> Result<SecretText, Failure> {
        self.read_as("passphrase", prompt)
    }

    /// Like `read`, for any secret; `kind` names the secret in messages, such as `password`.
    pub(crate) fn read_as(&self, kind: &str, prompt: &str) -> Result<SecretText, Failure> {
        match self {
            Self::Text(passphrase) => from_variable(passphrase),
            Self::File(path) => read_file(path, kind),
            Self::Command(command) => read_command(command, kind),
            Self::Descriptor(number) => read_file(Path::new(&format!("/dev/fd/{number}")), kind),
            Self::Terminal => prompt_passphrase(prompt),
        }
    }
}

/// The passphrase in `LIFEBOAT_PASSPHRASE`. The first release took all of it, not only its first line.
fn from_variable(value: &SecretText) -> Result<SecretText, Failure> {
    match first_line(value.expose().as_bytes(), "LIFEBOAT_PASSPHRASE") {
        Ok(line) => Ok(line.with_legacy(value.expose())),
        Err(_) if !value.expose().chars().all(text_decode::is_whitespace_or_invisible) => Ok(value.clone()),
        Err(failure) => Err(failure),
    }
}

/// Prompts twice for a new passphrase, allowing [`ATTEMPTS_MAX`] attempts for the two entries to match.
pub fn prompt_new(prompt: &str) -> Result<SecretText, Failure> {
    let mut prompt = prompt.to_owned();
    for _ in 0..ATTEMPTS_MAX {
        let passphrase = prompt_passphrase(&prompt)?;
        if prompt_passphrase("Again: ")? == passphrase {
            return Ok(passphrase);
        }
        prompt = format!("The passphrases do not match. {prompt}");
    }
    Err(Failure::new(ErrorKind::Key, "the two passphrases do not match"))
}

/// Reads a secret from the first line of a file; `kind` names the secret in messages.
pub fn read_file(path: &Path, kind: &str) -> Result<SecretText, Failure> {
    let description = || format!("the {kind} file {}", escape::path(path));
    let file = SignalAwareReader::open(path)
        .map_err(|error| Failure::new(ErrorKind::Key, format!("cannot read {}: {error}", description())))?;
    first_line(file, &description())
}

/// Reads a secret from the first line of an environment variable.
pub fn read_variable(name: &str) -> Result<SecretText, Failure> {
    let description = format!("the variable {name}");
    let value =
        named(name).ok_or_else(|| Failure::new(ErrorKind::Key, format!("{description} is not set")))?;
    first_line(value.as_encoded_bytes(), &description)
}

fn read_command(command: &str, kind: &str) -> Result<SecretText, Failure> {
    let fail = |why: String| {
        Failure::new(ErrorKind::Key, format!("the {kind} command `{command}` {why}")).hint(format!(
            "see the command's error output above; it must print the {kind} and exit with status 0"
        ))
    };
    let mut child = Command::new("sh")
        .args(["-c", command])
        .stdout(Stdio::piped())
        .spawn()
        .map_err(|error| fail(format!("cannot be run: {error}")))?;
    let output = child.stdout.take().ok_or_else(|| fail("has no output".into()))?;
    let output = SignalAwareReader::new(output).map_err(|error| fail(format!("cannot be read: {error}")))?;
    let line = first_line(output, &format!("the output of the {kind} command"));
    if line.as_ref().is_err_and(|failure| failure.kind() == ErrorKind::Interrupted) {
        // The child may have exited already.
        let _ = child.kill();
    }
    let status = child.wait().map_err(|error| fail(format!("cannot be waited for: {error}")))?;
    if status.success() || line.as_ref().is_err_and(|failure| failure.kind() == ErrorKind::Interrupted) {
        line
    } else {
        Err(fail(format!("failed ({status})")))
    }
}

/// Reads the first line. The rest is read and ignored, so that the writer does not see a closed pipe.
pub fn first_line(mut reader: impl Read, description: &str) -> Result<SecretText, Failure> {
    let fail = |why: &str| Failure::new(ErrorKind::Key, format!("{description}: {why}"));
    let mut bytes = Zeroizing::new(Vec::with_capacity(MAX_BYTES + 1));
    let result = reader.by_ref().take(MAX_BYTES as u64 + 1).read_to_end(&mut bytes);
    result.map_err(|error| match error.kind() {
        TERMINATED => Failure::new(ErrorKind::Interrupted, "interrupted"),
        _ => fail(&format!("cannot be read: {error}")),
    })?;
    let passphrase = text_decode::secret(&bytes).map_err(|why| fail(&why.to_string()))?;
    match passphrase.expose().len() {
        0 => return Err(fail("the first line is empty")),
        length if length > MAX_BYTES => return Err(fail("the first line is too long for a secret")),
        _ => {}
    }
    if let Some(problem) = suspicious_content(&passphrase) {
        // There is nowhere to report a failed write to standard error.
        let _ =
            writeln!(std::io::stderr().lock(), "lifeboat: warning: {} {problem}", escape::text(description));
    }
    // Errors after the first line do not matter.
    let _ = std::io::copy(&mut reader.take(1 << 20), &mut std::io::sink());
    Ok(passphrase)
}

/// Describes characters in the secret that are probably unintended. They are not removed, because a key may already be
/// encrypted with them.
fn suspicious_content(secret: &SecretText) -> Option<&'static str> {
    if secret.expose().contains('\0') {
        return Some(
            "looks like UTF-16 or UTF-32; save it as UTF-8, unless it has always been in this encoding",
        );
    }
    secret.trimmed().map(|_| "has spaces around the secret; remove them, unless they are part of it")
}

/// Asks at the terminal, even if standard input and output are redirected.
fn prompt_passphrase(prompt: &str) -> Result<SecretText, Failure> {
    let passphrase = terminal::read_passphrase(prompt).map_err(|error| match error.kind() {
        ErrorKind::Interrupted => Failure::new(ErrorKind::Interrupted, "interrupted"),
        _ => Failure::from_error(ErrorKind::Key, &error).context("a passphrase is needed").hint(
            "pass it with --passphrase-file, --passphrase-command, --passphrase-fd or LIFEBOAT_PASSPHRASE",
        ),
    })?;
    if passphrase.expose().is_empty() {
        Err(Failure::new(ErrorKind::Key, "the passphrase is empty"))
    } else {
        Ok(passphrase)
    }
}

#[cfg(test)]
mod tests {
    use engine::base::error_kind::ErrorKind;
    use engine::base::secret::SecretText;

    use super::{PassphraseSource, first_line};

    #[test]
    fn the_first_line_is_the_passphrase_with_all_its_spaces() {
        for (bytes, passphrase) in
            [(&b" a b \nrest"[..], " a b "), (b"x", "x"), (b"x\r\n", "x"), ("ü\n".as_bytes(), "ü")]
        {
            assert_eq!(first_line(bytes, "f").unwrap().expose(), passphrase);
        }
    }

    #[test]
    fn marks_of_windows_and_line_ends_are_no_part_of_it() {
        let utf16 =
            |to_bytes: fn(u16) -> [u8; 2]| "\u{feff}pä\r\nx".encode_utf16().flat_map(to_bytes).collect();
        let files: [Vec<u8>; 3] =
            ["\u{feff}pä\r\nx".into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)];
        for bytes in files {
            assert_eq!(first_line(&bytes[..], "f").unwrap().expose(), "pä", "{bytes:x?}");
        }
        // Secrets of containers often end in a line feed.
        let variable = PassphraseSource::Text(SecretText::new("pä\n".into()));
        assert_eq!(variable.read("").unwrap().expose(), "pä");
    }

    #[test]
    fn empty_overlong_and_binary_lines_are_no_passphrases() {
        for bytes in [&b""[..], b"\n", b"\r\nx", b"\xff\n", &[b'x'; 5000]] {
            assert_eq!(first_line(bytes, "f").unwrap_err().kind(), ErrorKind::Key);
        }
    }

    #[test]
    fn a_command_must_print_and_succeed_and_the_secret_is_in_no_message() {
        let run = |command: &str| PassphraseSource::Command(command.into()).read("");
        assert_eq!(run("echo hush; yes | head -c 300000").unwrap().expose(), "hush");
        let failure = run("printf 'hu%s\\n' sh; exit 3").unwrap_err();
        assert_eq!(failure.kind(), ErrorKind::Key);
        assert!(failure.message().contains("exit status: 3") && !failure.message().contains("hush"));
        assert!(run("true").is_err());
    }

    #[test]
    fn a_missing_file_is_a_matter_of_keys() {
        let failure = PassphraseSource::File("/nonexistent/file".into()).read("").unwrap_err();
        assert_eq!(failure.kind(), ErrorKind::Key);
        assert!(failure.message().contains("/nonexistent/file"));
    }
}
