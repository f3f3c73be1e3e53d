//! The ways in which a job fails, apart from its backup.

use std::fmt;

use context::exit::Failure;
use engine::base::error_kind::ErrorKind;
use engine::sys::error::SysError;
use engine::sys::lock::{FileLockError, describe_holder};
use machine::container::ContainerError;
use machine::freeze::FreezeError;
use machine::volume::VolumeError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum JobError {
    #[error("job {name} is already running ({})", describe_holder(*pid))]
    Busy { name: String, pid: Option<u32> },
    #[error(transparent)]
    Lock(#[from] FileLockError),
    #[error(transparent)]
    Local(#[from] SysError),
    #[error("the hook `{hook}` of job {name} {exit_description}")]
    Hook { name: String, hook: Hook, exit_description: String, is_interrupted: bool },
    /// The program of a hook cannot be started.
    #[error(transparent)]
    HookSpawn(SysError),
    #[error(transparent)]
    Project(ContainerError),
    #[error(transparent)]
    Freeze(#[from] FreezeError),
    #[error(transparent)]
    Volume(#[from] VolumeError),
    #[error("job {name} was thawed at its deadline, before the snapshot was created")]
    ThawedEarly { name: String },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Hook {
    Before,
    After,
    OnFailure,
}

impl fmt::Display for Hook {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Hook::Before => "before",
            Hook::After => "after",
            Hook::OnFailure => "on_failure",
        })
    }
}

impl JobError {
    fn kind(&self) -> ErrorKind {
        match self {
            JobError::Busy { .. } => ErrorKind::Busy,
            JobError::Lock(error) => error.kind(),
            JobError::Local(error) => error.kind(),
            JobError::Hook { is_interrupted: true, .. } => ErrorKind::Interrupted,
            JobError::Hook { .. }
            | JobError::HookSpawn(_)
            | JobError::Project(_)
            | JobError::Freeze(_)
            | JobError::Volume(_)
            | JobError::ThawedEarly { .. } => ErrorKind::Failed,
        }
    }
}

impl From<JobError> for Failure {
    fn from(error: JobError) -> Self {
        let failure = Failure::from_error(error.kind(), &error);
        match error {
            JobError::Busy { .. } => failure.naming_job(),
            JobError::ThawedEarly { .. } => failure.naming_job().hint(
                "increase `deadline`, or find out why the snapshot takes so long; nothing was backed up",
            ),
            JobError::Freeze(FreezeError::Thaw { .. }) => {
                failure.hint("run the `thaw` commands manually NOW")
            }
            JobError::Hook { hook: Hook::Before, .. } | JobError::Freeze(_) => {
                failure.hint("nothing was backed up")
            }
            JobError::Project(_) => {
                failure.hint("start its containers. If they were permanently removed, delete its job from the configuration, and run `lifeboat schedule install`")
            }
            _ => failure,
        }
    }
}
