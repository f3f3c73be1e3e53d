//! Opens the valid versions of a repository as a view, and decides which deleted objects are needed.

use std::collections::{BTreeSet, HashSet};
use std::time::Duration;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::SegmentName;
use crate::base::monitor::MonitorEvent;
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::maintain::lock::LockContext;
use crate::maintain::needs::{self, ObjectNeeds};
use crate::maintain::recover::history::VersionHistory;
use crate::maintain::recover::{RecoverError, RecoverOptions, keys, valid};
use crate::repo::config::generations;
use crate::repo::keys::slots::removal;
use crate::repo::objects::spare;
use crate::repo::open::Repository;
use crate::repo::snapshot::{Snapshot, snapshot_key};
use crate::repo::status::retained::RetainedSet;
use crate::repo::status::{SnapshotStatus, SnapshotStatuses, compute};
use crate::store::client::Client;
use crate::store::key::ObjectKey;

/// Why the view could not be opened.
#[derive(Debug)]
pub enum UnopenedReason<E> {
    /// No key was given, or none opens it.
    NoKey(E),
    /// The key cannot read snapshots, or lacks the keys from the last rotation.
    InsufficientKey,
    /// The key's slot was removed, and was still there at this time.
    Removed { slot: String, valid_at: Timestamp },
}

/// Opens the repository in a view with a person's key, and with local files that are thrown away.
pub trait ViewOpener {
    type Error;

    fn open(&self, client: Client) -> Result<Repository, Self::Error>;

    fn kind_of(error: &Self::Error) -> ErrorKind;
}

#[derive(Debug)]
pub struct VersionSurvey {
    pub history: VersionHistory,
    /// The slots whose removal is undone.
    pub(super) reinstated_slots: BTreeSet<String>,
    /// The view of all valid versions; `None` without a key that can verify them.
    pub opened: Option<Repository>,
    merged_segments: HashSet<SegmentName>,
}

/// A survey, and why no key has opened its view, if none has.
pub type SurveyResult<E> = (VersionSurvey, Option<UnopenedReason<E>>);

type OpenedView<E> = Result<Repository, UnopenedReason<E>>;

#[derive(Debug)]
pub enum SurveyError<E> {
    Recover(Box<RecoverError>),
    /// The error of the [`ViewOpener`].
    Open(E),
}

impl<E> From<RecoverError> for SurveyError<E> {
    fn from(error: RecoverError) -> Self {
        Self::Recover(Box::new(error))
    }
}

/// The verdicts on the objects that any store hides.
#[derive(Debug)]
pub(super) struct HiddenNeeds {
    pub needs: ObjectNeeds,
    pub retained: RetainedSet,
    /// The hidden records of void snapshots that stay hidden.
    pub void_records: BTreeSet<String>,
}

impl VersionSurvey {
    /// Finds the valid versions in `history`. Without a key, only the config and the slots are verified.
    pub fn run<O: ViewOpener>(
        mut history: VersionHistory,
        options: &RecoverOptions,
        opener: &O,
        context: &LockContext<'_>,
    ) -> Result<SurveyResult<O::Error>, SurveyError<O::Error>> {
        context.monitor.event(MonitorEvent::Stage("verifying versions"));
        let reinstated = keys::choose_valid_versions(&mut history, options, context)?;
        let mut survey =
            Self { history, reinstated_slots: reinstated, opened: None, merged_segments: HashSet::new() };
        let repository = match survey.open(opener)? {
            Ok(repository) => repository,
            Err(why) => return Ok((survey, Some(why))),
        };
        survey.merged_segments = valid::verify(&mut survey.history, repository.keyring(), context)?;
        let view = survey.history.view(|_| true).map_err(RecoverError::from)?;
        survey.opened = Some(repository.with_client(view));
        Ok((survey, None))
    }

    fn open<O: ViewOpener>(&mut self, opener: &O) -> Result<OpenedView<O::Error>, SurveyError<O::Error>> {
        let open = |history: &VersionHistory, is_included: &dyn Fn(&ObjectKey) -> bool| {
            opener.open(history.view(is_included).map_err(RecoverError::from)?).map_err(SurveyError::Open)
        };
        let mut repository = match open(&self.history, &|_| true) {
            Ok(repository) => repository,
            Err(SurveyError::Open(error)) if O::kind_of(&error) == ErrorKind::Key => {
                let is_removal = |key: &ObjectKey| key.as_str().contains(removal::SUFFIX);
                let has_removals = self.history.objects.keys().any(is_removal);
                let opened =
                    has_removals.then(|| open(&self.history, &|key| !is_removal(key)).ok()).flatten();
                return Ok(Err(opened
                    .and_then(|one| self.removal_of(&one))
                    .unwrap_or(UnopenedReason::NoKey(error))));
            }
            Err(error) => return Err(error),
        };
        // The view has the redundant copy of a removed slot, which opens it too.
        if let Some(removed) = self.removal_of(&repository) {
            return Ok(Err(removed));
        }
        if repository.keyring().require_newest_keys().is_err()
            && self.reinstated_slots.contains(repository.keyring().origin())
        {
            // Whoever removed the slot has rotated the keys too, and nobody else can read what they seal.
            let known_key_count = repository.keyring().contents().keys.len();
            self.history.reject(|key| {
                let name = spare::original_of(key.as_str()).unwrap_or(key.as_str());
                generations::number_of(name).is_some_and(|number| number as usize > known_key_count)
            });
            repository = open(&self.history, &|_| true)?;
        }
        let can_classify = repository.keyring().role() >= Role::Maintainer
            && repository.keyring().require_newest_keys().is_ok();
        Ok(if can_classify { Ok(repository) } else { Err(UnopenedReason::InsufficientKey) })
    }

    fn removal_of<E>(&self, repository: &Repository) -> Option<UnopenedReason<E>> {
        let slot = repository.keyring().origin().to_owned();
        let valid_at = keys::removed_at(&self.history, &slot)?.minus(Duration::from_secs(1));
        Some(UnopenedReason::Removed { slot, valid_at })
    }

    /// The objects with a valid version that some store hides.
    pub(super) fn hidden_keys(&self) -> BTreeSet<String> {
        let hidden = self.history.stacks().filter(|stack| stack.valid_index.is_some() && stack.is_hidden());
        hidden.map(|stack| stack.key().to_string()).collect()
    }

    /// Classifies the hidden objects as if the snapshots `revived` were valid again. `statuses` must come from
    /// `repository`.
    pub(super) fn classify(
        &self,
        (repository, statuses): (&Repository, SnapshotStatuses),
        revived: &[Snapshot],
        now: Timestamp,
        context: &LockContext<'_>,
    ) -> Result<HiddenNeeds, RecoverError> {
        let ids: HashSet<_> = revived.iter().map(|one| one.id).collect();
        let void = statuses
            .stored()
            .filter(|(entry, status)| *status == SnapshotStatus::Void && !ids.contains(&entry.id));
        let void = void.map(|(entry, _)| snapshot_key(&entry.host, &entry.id));
        let void: BTreeSet<String> = void.filter(|key| !self.history.is_visible(key)).collect();
        // The prune that deleted them may be too old to be on record, in which case they would look like losses.
        let repository = repository.with_client(self.history.view(|key| !void.contains(key.as_str()))?);
        let mut retained =
            RetainedSet::of(&compute::of_all_versions(&repository, statuses.into_listed())?, now);
        retained.apply_undelete(revived);
        let hidden = &self.hidden_keys() - &void;
        let needs =
            needs::classify(&repository, &retained, &hidden, Some(&self.merged_segments), context.interrupt)?;
        Ok(HiddenNeeds { needs, retained, void_records: void })
    }
}
