//! Turns the library's errors into failures for `?`: the kind gives the exit status, the hint a remedy.

use config::SettingsError;
use database::error::LoadError;
use engine::backup::error::BackupError;
use engine::base::error_kind::ErrorKind;
use engine::browse::error::BrowseError;
use engine::crypto::error::CryptoError;
use engine::filter::FilterError;
use engine::maintain::check::error::CheckError;
use engine::maintain::collect::error::CollectError;
use engine::maintain::lock;
use engine::remake::error::RemakeError;
use engine::remake::import::error::ImportError;
use engine::repo::config::ConfigError;
use engine::repo::hosts::HostsError;
use engine::repo::keys::certificate::CertificateError;
use engine::repo::keys::keyring::KeyError;
use engine::repo::keys::revoke::RevokeError;
use engine::repo::keys::slots::SlotError;
use engine::repo::objects::evidence::EvidenceError;
use engine::repo::open::OpenError;
use engine::repo::open::pin::PinError;
use engine::repo::open::stores::ConnectError;
use engine::repo::read::ReadError;
use engine::repo::remedy::Remedy;
use engine::repo::snapshot::SnapshotError;
use engine::repo::snapshot::session::SessionError;
use engine::repo::validity::decisions::DecisionError;
use engine::repo::validity::epoch_store::EpochError;
use engine::repo::wal::error::WalError;
use engine::restore::error::RestoreError;
use engine::restore::source::SourceError;
use engine::store::error::StoreError;
use engine::sys::error::SysError;
use engine::sys::http::HttpError;
use engine::sys::journal::JournalError;
use engine::sys::lock::{FileLockError, describe_holder};
use engine::text::style::Style;
use machine::model::ModelError;
use machine::rebuild::error::RebuildError;
use monitoring::health::wal::WalStatusError;
use monitoring::notify::error::NotifyError;
use recovery::drill::error::DrillError;
use recovery::plan::error::PlanError;
use recovery::plan::packages::install_command;
use recovery::rescue::error::RescueError;
use recovery::runbook::error::RunbookError;

use crate::consent::ITEMS_SHOWN;
use crate::exit::Failure;

/// The next step after a restore has found damage.
pub const DAMAGE_HINT: &str = "`lifeboat check --read-data` lists everything that is lost, and the next \
                               backup uploads again any data that still exists; if there is another copy of the \
                               repository, restore from that with --repo";

/// Errors that need no hint.
macro_rules! without_hint {
    ($($error:ty),* $(,)?) => { $(
        impl From<&$error> for Failure {
            fn from(error: &$error) -> Self {
                Failure::from_error(error.kind(), error)
            }
        }
        by_value!($error);
    )* };
}

/// Adds by-value conversions, which `?` needs.
macro_rules! by_value {
    ($($error:ty),* $(,)?) => { $(
        impl From<$error> for Failure {
            fn from(error: $error) -> Self {
                Failure::from(&error)
            }
        }
    )* };
}

without_hint! {
    CertificateError, CheckError, CryptoError, DecisionError, EpochError,
    EvidenceError, FilterError, HttpError, JournalError, KeyError, FileLockError, WalStatusError, ModelError, NotifyError,
    PinError, ReadError, RebuildError, RevokeError, SessionError, SlotError, SnapshotError,
    HostsError, ImportError, SysError, WalError, lock::ObjectLockError,
}

by_value! { ConnectError, OpenError, PlanError, RemakeError, RunbookError, BrowseError, BackupError, RestoreError, SourceError,
    SettingsError, CollectError, ConfigError, StoreError,
}

impl From<&ConfigError> for Failure {
    fn from(error: &ConfigError) -> Self {
        let is_location_empty = match error {
            ConfigError::NoRepository { .. } => true,
            ConfigError::Store { source } => Failure::from(&**source).is_location_empty,
            _ => false,
        };
        Failure::from_error(error.kind(), error)
            .location_empty_if(is_location_empty)
            .soft_deleted_if(matches!(error, ConfigError::Deleted { .. }))
    }
}

impl From<&StoreError> for Failure {
    fn from(error: &StoreError) -> Self {
        Failure::from_error(error.kind(), error)
            .location_empty_if(matches!(error, StoreError::NoStore { .. }))
    }
}

impl From<&ConnectError> for Failure {
    fn from(error: &ConnectError) -> Self {
        match error {
            ConnectError::Store(cause) => cause.into(),
            ConnectError::NoReplica(cause) => Failure::from(cause).context(error),
            ConnectError::ReplicaSet(_) => Failure::from_error(error.kind(), error),
        }
    }
}

impl From<&CollectError> for Failure {
    fn from(error: &CollectError) -> Self {
        let failure = Failure::from_error(error.kind(), error).with_remedy(error.remedy());
        match error {
            CollectError::Damaged { .. } if error.remedy() == Remedy::Repair => {
                failure.add_hint("if the data is permanently lost, use `lifeboat repair --snapshots`")
            }
            CollectError::Awaits { hint, .. } => failure.add_hint(hint),
            CollectError::Unacknowledged { ids, are_expendable } => {
                let failure =
                    failure.add_hint("if there is no room, `lifeboat setup --move-to ADDRESS` takes all snapshots to a larger store");
                if *are_expendable {
                    failure.add_hint(&format!(
                        "or lose those snapshots, and keep the older ones: `lifeboat forget {ids}`"
                    ))
                } else {
                    failure
                }
            }
            _ => failure,
        }
    }
}

impl From<&OpenError> for Failure {
    fn from(error: &OpenError) -> Self {
        let failure = Failure::from_error(error.kind(), error);
        match error {
            OpenError::Pin(PinError::FingerprintMismatch { .. } | PinError::Damaged { .. }) => failure.hint(
                "if the fingerprint matches the one `lifeboat init` showed, pass it to `lifeboat key trust`",
            ),
            OpenError::Config(ConfigError::FingerprintMismatch { .. }) => {
                failure.hint("compare the fingerprint with the one `lifeboat init` showed, and correct the configuration")
            }
            OpenError::Config(error) => failure.location_empty_if(Failure::from(error).is_location_empty),
            OpenError::Store(error) => failure.location_empty_if(Failure::from(error).is_location_empty),
            OpenError::Slot(SlotError::NoIdentity { .. }) => {
                failure.hint("specify a key with --identity, --passphrase-file or LIFEBOAT_PASSPHRASE")
            }
            OpenError::Slot(SlotError::NoMatchingSlot { .. }) => failure.hint(
                "if this key has opened the repository before, its slot was removed or lost: with a restorer's key, \
                 `lifeboat check` reports a lost slot, and `lifeboat key add` creates a new one",
            ),
            _ => failure,
        }
    }
}

impl From<&BrowseError> for Failure {
    fn from(error: &BrowseError) -> Self {
        match error {
            BrowseError::Output(error) => Failure::from_output_error(error),
            error if error.kind() == ErrorKind::Damage => {
                Failure::from_error(error.kind(), error).hint(DAMAGE_HINT)
            }
            error => Failure::from_error(error.kind(), error),
        }
    }
}

impl From<&BackupError> for Failure {
    fn from(error: &BackupError) -> Self {
        match error {
            BackupError::Open(error) => error.into(),
            BackupError::Lock(FileLockError::Busy { pid, .. }) => {
                let holder = describe_holder(*pid);
                Failure::new(ErrorKind::Busy, format!("these sources are already being backed up ({holder})"))
            }
            BackupError::EmptyStream { .. } => {
                Failure::from_error(error.kind(), error).hint("add --allow-empty if that is intended")
            }
            error => Failure::from_error(error.kind(), error),
        }
    }
}

impl From<&RemakeError> for Failure {
    fn from(error: &RemakeError) -> Self {
        match error {
            RemakeError::Write(error) => error.into(),
            RemakeError::Read(error) => error.into(),
            error => Failure::from_error(error.kind(), error),
        }
    }
}

impl From<&RestoreError> for Failure {
    fn from(error: &RestoreError) -> Self {
        let failure = Failure::from_error(error.kind(), error);
        if let RestoreError::Pruned { .. } = error {
            return failure
                .hint("restore another snapshot; `lifeboat protect` keeps one during a long restore");
        }
        if let RestoreError::Refused(refusal) = error {
            return failure.hint(refusal.remedy());
        }
        match error.kind() {
            ErrorKind::Interrupted => failure.hint("run the same command again to continue where it stopped"),
            ErrorKind::Waiting => failure.hint(WARM_UP_HINT),
            ErrorKind::Damage => failure.hint(DAMAGE_HINT),
            _ => failure,
        }
    }
}

impl From<LoadError> for Failure {
    fn from(error: LoadError) -> Self {
        Failure::new(error.kind, engine::text::escape::lines(&error.message).into_owned())
    }
}

impl From<&PlanError> for Failure {
    fn from(error: &PlanError) -> Self {
        let failure = Failure::from_error(error.kind(), error);
        match error {
            PlanError::Changed { .. } => {
                failure.hint("rebuild the plan, or add --accept-changes if you know the reason")
            }
            PlanError::Unconfirmed { disk, image } => failure.hint(match image {
                Some(path) => format!("to allow it, add --confirm {path}, or apply the plan on a terminal"),
                None => format!(
                    "check {disk} with lsblk; if it is the right disk, add --confirm with its serial number \
                     or device node, or apply the plan on a terminal"
                ),
            }),
            PlanError::UnconfirmedSystem { machine, unsaved, .. } => {
                let shown = unsaved.iter().take(ITEMS_SHOWN).cloned().collect();
                let failure = if unsaved.is_empty() {
                    failure
                } else {
                    failure.with_unsaved(unsaved.len() as u64, shown)
                };
                failure.hint(format!("to allow it, add --confirm {machine}, or run it on a terminal"))
            }
            PlanError::Busy(_) => {
                failure.hint("wait for the other run; `lifeboat plan show` is safe to run meanwhile")
            }
            PlanError::Restore { source: RestoreError::Refused(refusal), .. } => {
                failure.hint(refusal.remedy())
            }
            PlanError::ColdStorage { .. } => failure.hint(PLAN_WARM_UP_HINT),
            PlanError::UnsupportedSpeed { .. } => failure.hint("use --warm-up=standard or --warm-up=bulk"),
            PlanError::NoStep { .. } => failure.hint("`lifeboat plan show` lists the steps"),
            PlanError::NoPlan { .. } => {
                failure.hint("`lifeboat plan build PLANFILE` builds a plan and prints its id")
            }
            PlanError::Invalid { .. } => failure.hint("rebuild the plan from its plan file"),
            PlanError::InvalidJournal { .. } | PlanError::Log(_) => {
                failure.hint("--restart starts over; first check what the earlier run has done")
            }
            _ if error.kind() == ErrorKind::Interrupted && !matches!(error, PlanError::Interrupted) => {
                failure.hint("run the same command again to continue")
            }
            _ => failure,
        }
    }
}

impl From<&DrillError> for Failure {
    fn from(error: &DrillError) -> Self {
        match error {
            DrillError::Rescue(error) => error.into(),
            DrillError::Plan(error) => error.into(),
            DrillError::Browse(error) => error.into(),
            DrillError::NoSpace { .. } => Failure::from_error(error.kind(), error)
                .hint("specify another directory with --dir, or restore only some files with --sample 5%"),
            error => Failure::from_error(error.kind(), error),
        }
    }
}
by_value!(DrillError);

impl From<&RescueError> for Failure {
    fn from(error: &RescueError) -> Self {
        match error {
            RescueError::Plan(error @ PlanError::Changed { .. }) => {
                Failure::from_error(error.kind(), error).hint("run this command again")
            }
            RescueError::Plan(error) => error.into(),
            RescueError::MissingPrograms { programs } => {
                let command = install_command(programs).unwrap_or_else(|| "install them".into());
                Failure::from_error(error.kind(), error)
                    .hint(format!("nothing was changed; to get the missing programs: {command}"))
            }
            RescueError::Browse(error) => error.into(),
            error => Failure::from_error(error.kind(), error),
        }
    }
}
by_value!(RescueError);

impl From<&RunbookError> for Failure {
    fn from(error: &RunbookError) -> Self {
        let failure = Failure::from_error(error.kind(), error);
        match error {
            RunbookError::NoRunbook { .. } => failure.hint(
                "`lifeboat runbook list` lists the runbooks; `lifeboat runbook init` writes starter runbooks",
            ),
            RunbookError::Invalid { name } => {
                failure.hint(format!("`lifeboat runbook lint {name}` lists the errors"))
            }
            RunbookError::NoRun { .. } => failure.hint("`lifeboat runbook history` lists the runs"),
            RunbookError::AlreadyEnded { run, .. } => {
                failure.hint(format!("`lifeboat runbook report {run}` shows the result"))
            }
            RunbookError::Journal(_) if error.kind() == ErrorKind::Damage => failure.hint(
                "the journal cannot be trusted after that line; compare with the copy in the repository: \
                 `lifeboat runbook report RUN --repository`",
            ),
            _ => failure,
        }
    }
}

impl From<&SourceError> for Failure {
    fn from(error: &SourceError) -> Self {
        Failure::from_error(error.kind, error)
    }
}

/// Shows a configuration's first validation errors, and where the others are listed.
impl From<&SettingsError> for Failure {
    fn from(error: &SettingsError) -> Self {
        const SHOWN_MAX: usize = 3;
        let failure = Failure::from_error(error.kind(), error);
        let SettingsError::Invalid { path, diagnostics: mistakes } = error else { return failure };
        let shown: Vec<String> =
            mistakes.iter().take(SHOWN_MAX).map(|mistake| mistake.render(path, Style::default())).collect();
        let failure = Failure::new(error.kind(), format!("{error}\n{}", shown.concat().trim_end()));
        if mistakes.len() > SHOWN_MAX {
            failure.hint("lifeboat config check lists all errors")
        } else {
            failure
        }
    }
}

/// The hint for a restore that needs packs in cold storage.
const WARM_UP_HINT: &str = "--plan lists the packs; --warm-up requests them from cold storage (for a fee), waits, \
     and restores: --warm-up=bulk is the cheapest, --warm-up=expedited the fastest";

/// The hint for `plan apply`.
const PLAN_WARM_UP_HINT: &str = "`plan show` lists the packs; --warm-up requests them from cold storage (for a \
     fee), waits, and continues: --warm-up=bulk is the cheapest, --warm-up=expedited the fastest. Nothing \
     is requested twice, so it is safe to repeat the command";
