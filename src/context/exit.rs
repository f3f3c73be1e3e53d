//! How a command ends: the only place where a failure becomes a message and an exit status.
//!
//! A `Failure` holds what the user sees: a kind, a message with the chain of causes, and a hint about what to
//! do next. It is printed once, at the top level. Lower layers never print errors; `Failure::from_error` converts
//! them by walking their sources.

use std::error::Error;

use engine::base::error_kind::{ErrorKind, chain};
use engine::base::password;
use engine::repo::remedy::Remedy;
use engine::text::escape;

pub type CommandResult = Result<CommandOutcome, Failure>;

/// The outcome of a command that did not fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommandOutcome {
    /// Success: exit status 0.
    Done,
    /// The command already reported a problem, such as damage; this only sets the exit status.
    Reported(ErrorKind),
}

impl CommandOutcome {
    pub fn exit_status(self) -> u8 {
        match self {
            CommandOutcome::Done => 0,
            CommandOutcome::Reported(kind) => kind.exit_status(),
        }
    }
}

/// A command's failure, printable as human-readable text or as JSON.
#[derive(Clone, Debug)]
pub struct Failure {
    kind: ErrorKind,
    message: String,
    hint: Option<String>,
    remedy: Option<Box<Remedy>>,
    unsaved: Option<Box<UnsavedPaths>>,
    /// True if standard output was a closed pipe; such a failure is not reported.
    pub is_broken_pipe: bool,
    /// True if the message begins with the job that failed.
    names_job: bool,
    /// True if the repository's location is empty or missing, so that the message advises creating one.
    pub is_location_empty: bool,
    /// True if the repository was deleted from a bucket that keeps versions.
    pub is_soft_deleted: bool,
}

/// The files that a refused restore would have overwritten, for scripts.
#[derive(Clone, Debug, serde::Serialize)]
struct UnsavedPaths {
    count: u64,
    paths: Vec<String>,
}

impl Failure {
    /// A failure that the command line itself detected.
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: password::redact_all(&message.into()),
            hint: None,
            remedy: None,
            unsaved: None,
            is_broken_pipe: false,
            names_job: false,
            is_location_empty: false,
            is_soft_deleted: false,
        }
    }

    /// Notes that the message begins with the job that failed.
    pub fn naming_job(self) -> Self {
        Self { names_job: true, ..self }
    }

    /// Makes the message begin with the job `name`.
    pub fn in_job(self, name: &str) -> Self {
        if self.names_job { self } else { Self { names_job: true, ..self.context(format!("job {name}")) } }
    }

    pub(crate) fn soft_deleted_if(self, is_soft_deleted: bool) -> Self {
        Self { is_soft_deleted, ..self }
    }

    pub(crate) fn location_empty_if(self, is_location_empty: bool) -> Self {
        Self { is_location_empty, ..self }
    }

    /// An error in the command line or the configuration.
    pub fn usage(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Usage, message)
    }

    /// Converts an error from a lower layer, with all its sources: "outer: inner: innermost".
    pub fn from_error(kind: ErrorKind, error: &(dyn Error + 'static)) -> Self {
        Self::new(kind, chain(error))
    }

    /// Standard output could not be written. A closed pipe is normal and ends the command quietly.
    pub fn from_output_error(error: &std::io::Error) -> Self {
        let is_broken_pipe = error.kind() == std::io::ErrorKind::BrokenPipe;
        Self {
            is_broken_pipe,
            ..Self::new(ErrorKind::Failed, format!("cannot write to standard output: {error}"))
        }
    }

    /// Sets the hint about what to do next.
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Sets the remedy, and uses its advice as the hint.
    pub fn with_remedy(self, remedy: Remedy) -> Self {
        if remedy == Remedy::None {
            return self;
        }
        let failure = self.hint(remedy.advice(None));
        Self { remedy: Some(Box::new(remedy)), ..failure }
    }

    /// Notes that `count` files have contents that no snapshot has; `paths` are the first.
    pub fn with_unsaved(self, count: u64, paths: Vec<String>) -> Self {
        Self { unsaved: Some(Box::new(UnsavedPaths { count, paths })), ..self }
    }

    pub fn remedy(&self) -> Option<&Remedy> {
        self.remedy.as_deref()
    }

    /// Appends a hint below any existing hint.
    pub fn add_hint(self, hint: &str) -> Self {
        let combined = self.hint.as_ref().map_or_else(|| hint.to_owned(), |first| format!("{first}\n{hint}"));
        self.hint(combined)
    }

    /// Appends a second failure.
    pub fn and(mut self, other: &Failure) -> Self {
        self.message = format!("{}\nbesides, {}", self.message, other.message);
        self
    }

    /// Prefixes the message with the operation that failed.
    pub fn context(mut self, operation: impl std::fmt::Display) -> Self {
        self.message = format!("{}: {}", password::redact_all(&operation.to_string()), self.message);
        self
    }

    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// The message, not yet escaped for a terminal.
    pub fn message(&self) -> &str {
        &self.message
    }

    pub fn exit_status(&self) -> u8 {
        if self.is_broken_pipe { 0 } else { self.kind.exit_status() }
    }

    pub(crate) fn to_text(&self) -> String {
        format!("lifeboat: {}\n", self.message_with_hint())
    }

    /// The message, and the hint on a line of its own.
    pub fn message_with_hint(&self) -> String {
        let hint = self.hint.as_ref().map(|hint| format!("\nhint: {}", escape::lines(hint)));
        format!("{}{}", escape::lines(&self.message), hint.unwrap_or_default())
    }

    /// The document for standard output with `--json`.
    pub fn to_json(&self) -> String {
        #[derive(serde::Serialize)]
        struct Document<'a> {
            schema: &'a str,
            kind: &'a str,
            message: &'a str,
            hint: Option<&'a str>,
            remedy: Option<&'a Remedy>,
            #[serde(skip_serializing_if = "Option::is_none")]
            unsaved: Option<&'a UnsavedPaths>,
        }
        let document = Document {
            schema: "lifeboat.error/1",
            kind: self.kind.as_str(),
            message: &self.message,
            hint: self.hint.as_deref(),
            remedy: self.remedy(),
            unsaved: self.unsaved.as_deref(),
        };
        // These types can always be serialised.
        serde_json::to_string(&document).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use engine::base::error_kind::ErrorKind;

    use super::{CommandOutcome, Failure};

    #[derive(Debug, thiserror::Error)]
    #[error("cannot read /a\u{1b}[2J")]
    struct Outer(#[source] io::Error);

    #[test]
    fn the_chain_of_causes_is_told_once_and_escaped() {
        let failure = Failure::from_error(ErrorKind::Damage, &Outer(io::Error::other("the disk is gone")))
            .hint("call somebody");
        assert_eq!(
            failure.to_text(),
            "lifeboat: cannot read /a\\x1b[2J: the disk is gone\nhint: call somebody\n"
        );
        assert_eq!(failure.exit_status(), 4);
        let document: serde_json::Value = serde_json::from_str(&failure.to_json()).unwrap();
        assert_eq!(document["schema"], "lifeboat.error/1");
        assert_eq!(document["kind"], "damage");
        assert_eq!(document["message"], "cannot read /a\u{1b}[2J: the disk is gone");
    }

    #[test]
    fn a_closed_pipe_ends_quietly_and_a_full_disk_does_not() {
        let closed = Failure::from_output_error(&io::Error::from(io::ErrorKind::BrokenPipe));
        assert!(closed.is_broken_pipe);
        assert_eq!(closed.exit_status(), 0);
        assert_eq!(Failure::from_output_error(&io::Error::from(io::ErrorKind::StorageFull)).exit_status(), 1);
    }

    #[test]
    fn what_a_command_told_itself_still_has_its_exit_status() {
        assert_eq!(CommandOutcome::Reported(ErrorKind::Partial).exit_status(), 3);
        assert_eq!(CommandOutcome::Done.exit_status(), 0);
    }
}
