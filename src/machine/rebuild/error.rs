//! Reasons why a machine cannot be rebuilt as requested. All are detected before anything is changed.

use engine::base::error_kind::ErrorKind;
use engine::text::format::size;

use crate::action::DiskIdentity;

#[derive(Debug, thiserror::Error)]
pub enum RebuildError {
    #[error("the captured machine had no disk {identity}; it had {}", list(known))]
    NoSuchDisk { identity: DiskIdentity, known: Vec<String> },
    #[error(
        "{identity} could be any of {}; specify the disk by its serial number or WWN (lsblk -o NAME,SERIAL,WWN)",
        list(matches)
    )]
    Ambiguous { identity: DiskIdentity, matches: Vec<String> },
    #[error("{what} appears twice in the disk mapping; each disk can replace only one other disk")]
    MappedTwice { what: String },
    #[error(
        "{target} is protected and is never written to; choose another disk, or unprotect it in the plan \
         file"
    )]
    Protected { target: String },
    #[error("the captured state does not describe the {what} ({why}), so they cannot be recreated")]
    NotCaptured { what: &'static str, why: String },
    #[error("{what} was on the disk {disk}, which has no replacement; add that disk to the mapping")]
    Unmapped { what: String, disk: String },
    #[error(
        "{target} is too small to replace {disk}: it has {}, and {} more are needed{hint}",
        size(*size_bytes),
        size(needed_bytes.saturating_sub(*size_bytes))
    )]
    TooSmall { target: String, disk: String, needed_bytes: u64, size_bytes: u64, hint: String },
    #[error("the new disks are too small for the volume group {group}: {} more are needed", size(*missing_bytes))]
    GroupTooSmall { group: String, missing_bytes: u64 },
    #[error(
        "{disk} still contains part of the volume group {group}, which would conflict with the new one; disconnect that disk, \
         or rebuild on it"
    )]
    DuplicateGroup { disk: String, group: String },
    #[error(
        "{device} contained {what}, which lifeboat cannot recreate; omit its disk from the mapping, or create \
         it manually"
    )]
    Unsupported { device: String, what: String },
    #[error(
        "/ is on {fs_type}, which lifeboat cannot recreate; reinstall the system, and then use `rescue --target /`"
    )]
    RootType { fs_type: String },
    #[error(
        "the volume {volume} has type {segment_type}, which can be recreated only from LVM's metadata \
         backup of its group, on disks at least as large as the originals"
    )]
    Volume { volume: String, segment_type: String },
    #[error("the captured state has an invalid {what}, {name:?}; the snapshot may have been tampered with")]
    InvalidName { what: &'static str, name: String },
}

impl RebuildError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            RebuildError::NoSuchDisk { .. }
            | RebuildError::Ambiguous { .. }
            | RebuildError::MappedTwice { .. }
            | RebuildError::Protected { .. }
            | RebuildError::Unmapped { .. } => ErrorKind::Usage,
            RebuildError::InvalidName { .. } => ErrorKind::Damage,
            _ => ErrorKind::Failed,
        }
    }
}

fn list(names: &[String]) -> String {
    match names {
        [] => "none".to_owned(),
        names => names.join("; "),
    }
}
