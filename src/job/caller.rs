//! What a job needs of whoever runs it.

use std::ops::Deref;

use crate::backup::error::BackupError;
use crate::base::monitor::{Interrupt, Monitor};
use crate::health::record::Record;
use crate::job::after::Done;
use crate::job::dumps::Dump;
use crate::job::error::JobError;
use crate::job::spec::Destination;
use crate::job::spec::Work;

pub trait Caller {
    type Failure: JobFailure;
    /// Shows a backup's progress until it is dropped.
    type Progress: Deref<Target = dyn Monitor>;

    /// The settings as they are now.
    fn work(&self) -> Result<Work, Self::Failure>;
    /// The databases. Asked after the project, because its absence explains that of their containers.
    fn dumps(&self) -> Result<Vec<Dump>, Self::Failure>;
    /// Opens the repository. Not called if the sources cannot be prepared.
    fn destination(&self) -> Result<Destination, Self::Failure>;
    /// The record of the job's earlier backups.
    fn earlier(&self) -> Option<Record>;
    fn interrupt(&self) -> &Interrupt;
    fn progress(&self) -> Self::Progress;
    /// Called before the hook `after`, which may take long.
    fn backed_up(&self, done: &Done) -> Result<(), Self::Failure>;
    fn note(&self, text: &str);
    fn warn(&self, text: &str);
}

/// The caller's own type of error. Hooks are told of it, and their failures are added to it.
pub trait JobFailure: Clone + From<JobError> + From<BackupError> {
    fn status(&self) -> u8;
    fn text(&self) -> &str;
    /// Adds a second failure.
    fn besides(self, other: &Self) -> Self;
    /// Says that the snapshot was made all the same.
    fn after_valid_backup(self) -> Self;
}
