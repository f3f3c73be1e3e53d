//! Backs up a stream: standard input, or the output of a program.
//!
//! The stream becomes one file at the top of the snapshot. If the program fails, nothing is committed.

use std::io::{self, Read};

use crate::backup::error::BackupError;
use crate::backup::feeder::{FeedError, Feeder};
use crate::backup::options::{BackupOptions, Source};
use crate::base::monitor::Interrupt;
use crate::repo::snapshot::attachment::is_name;
use crate::repo::tree::Entry;
use crate::sys::command::Invocation;
use crate::sys::dialogue::{Dialogue, PatientStdin};

/// Checks that a stream can be stored under `name`.
pub fn check_name(name: &str) -> Result<(), BackupError> {
    if is_name(name) {
        Ok(())
    } else {
        Err(BackupError::Usage(format!(
            "{name:?} cannot be the name of a file; give a plain name such as `database.sql`"
        )))
    }
}

/// Stores the stream if the source is one, and returns its entry.
pub fn store(
    feeder: &mut Feeder<'_, '_>,
    options: &BackupOptions,
    interrupt: &Interrupt,
) -> Result<Option<Entry>, BackupError> {
    let (name, entry) = match &options.source {
        Source::Paths(_) | Source::Attachments => return Ok(None),
        Source::Stdin { name } => {
            let failed = |source| BackupError::Stream { name: name.clone(), source };
            let mut input = PatientStdin::open(interrupt).map_err(failed)?;
            (name, read(feeder, name, &mut input, interrupt, failed)?)
        }
        Source::Command { name, program, arguments } => {
            let invocation = Invocation::new(program, arguments).without_secrets();
            let mut output = Dialogue::listen(&invocation, interrupt)
                .map_err(|error| BackupError::Command(format!("{error}: {}", error.source)))?;
            // The reader returns an error at the end of the output unless the program succeeded.
            let failed = |error: io::Error| BackupError::Command(error.to_string());
            (name, read(feeder, name, &mut output, interrupt, failed)?)
        }
    };
    if entry.size == 0 && !options.allow_empty {
        Err(BackupError::Empty { name: name.clone() })
    } else {
        Ok(Some(entry))
    }
}

fn read(
    feeder: &mut Feeder<'_, '_>,
    name: &str,
    content: &mut dyn Read,
    interrupt: &Interrupt,
    failed: impl FnOnce(io::Error) -> BackupError,
) -> Result<Entry, BackupError> {
    feeder.file(name, name, content).map_err(|error| match error {
        FeedError::Content(_) if interrupt.is_set() => BackupError::Interrupted,
        FeedError::Content(error) => failed(error),
        FeedError::Fatal(error) => error,
    })
}
