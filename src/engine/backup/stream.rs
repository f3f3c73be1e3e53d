//! Backs up a stream: standard input, or the output of a program.
//!
//! The stream becomes one file at the top of the snapshot. If the program fails, nothing is committed.

use std::io::{self, Read};

use crate::backup::error::BackupError;
use crate::backup::feeder::{FeedError, StreamFeeder};
use crate::backup::options::{BackupOptions, BackupSource};
use crate::base::monitor::Interrupt;
use crate::repo::snapshot::attachment::is_valid_file_name;
use crate::repo::tree::TreeEntry;
use crate::sys::child_session::{ChildSession, InterruptibleStdin};
use crate::sys::command::Invocation;

/// Checks that a stream can be stored under `name`.
pub(crate) fn check_name(name: &str) -> Result<(), BackupError> {
    if is_valid_file_name(name) {
        Ok(())
    } else {
        Err(BackupError::Usage(format!(
            "{name:?} is not a valid file name; specify a plain name such as `database.sql`"
        )))
    }
}

/// Stores the stream if the source is one, and returns its entry.
pub(crate) fn store(
    feeder: &mut StreamFeeder<'_, '_>,
    options: &BackupOptions,
    interrupt: &Interrupt,
) -> Result<Option<TreeEntry>, BackupError> {
    let (name, entry) = match &options.source {
        BackupSource::Paths(_) | BackupSource::Attachments => return Ok(None),
        BackupSource::Stdin { name } => {
            let stream_error = |source| BackupError::Stream { name: name.clone(), source };
            let mut input = InterruptibleStdin::open(interrupt).map_err(stream_error)?;
            (name, read(feeder, name, &mut input, interrupt, stream_error)?)
        }
        BackupSource::Command { name, program, arguments } => {
            let invocation = Invocation::new(program, arguments).without_secrets();
            let mut output = ChildSession::start_without_stdin(&invocation, interrupt)
                .map_err(|error| BackupError::Command(format!("{error}: {}", error.source)))?;
            // The reader returns an error at the end of the output unless the program succeeded.
            let command_error = |error: io::Error| BackupError::Command(error.to_string());
            (name, read(feeder, name, &mut output, interrupt, command_error)?)
        }
    };
    if entry.size == 0 && !options.allow_empty {
        Err(BackupError::EmptyStream { name: name.clone() })
    } else {
        Ok(Some(entry))
    }
}

fn read(
    feeder: &mut StreamFeeder<'_, '_>,
    name: &str,
    content: &mut dyn Read,
    interrupt: &Interrupt,
    map_error: impl FnOnce(io::Error) -> BackupError,
) -> Result<TreeEntry, BackupError> {
    feeder.store_file(name, name, content).map_err(|error| match error {
        FeedError::Content(_) if interrupt.is_set() => BackupError::Interrupted,
        FeedError::Content(error) => map_error(error),
        FeedError::Fatal(error) => error,
    })
}
