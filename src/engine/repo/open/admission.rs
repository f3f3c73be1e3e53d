//! Decides which replicas may be used together. Every set of replicas passes through here before it is used.
//!
//! In a set, any object may pass from one replica to another. So each must be equal to the others, behind or ahead of them
//! (`repo::validity::standing`). The required replicas come first, and one that conflicts with an earlier one is left out.
//! So is a mirror that is ahead of the only required replica.

use std::sync::Arc;
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::Duration;

use bytes::Bytes;

use crate::base::error_kind::chain;
use crate::repo::config::Config;
use crate::repo::layout::CONFIG_KEY;
use crate::repo::validity::epoch_store::EpochError;
use crate::repo::validity::standing::{Standing, StoreHistory, standing};
use crate::store::client::Client;
use crate::store::replicas::handshake::{Admission, Applicant};
use crate::store::replicas::timeout_message;

/// Maximum attempts at a comparison, whose lists a prune may delete meanwhile.
const ATTEMPTS_MAX: usize = 3;

#[derive(Clone)]
struct Member {
    history: Arc<StoreHistory>,
    applicant: Applicant,
}

/// The verdict on each of `applicants`, which are stores of the repository with this `config`.
pub(crate) fn judge(config: &Bytes, applicants: &[Applicant]) -> Vec<Admission> {
    let mut verdicts = judge_once(config, applicants);
    for _ in 1..ATTEMPTS_MAX {
        if !verdicts.iter().any(|verdict| matches!(verdict, Err(Some(error)) if error.is_loss())) {
            break;
        }
        verdicts = judge_once(config, applicants);
    }
    let settle = |(verdict, applicant): (Result<Admission, Option<EpochError>>, &Applicant)| match verdict {
        Ok(admission) => admission,
        Err(Some(error)) => Admission::Unknown(chain(&error)),
        Err(None) => Admission::Unknown(timeout_message(applicant.timeout)),
    };
    verdicts.into_iter().zip(applicants).map(settle).collect()
}

/// An error of `None` is a timeout.
fn judge_once(config: &Bytes, applicants: &[Applicant]) -> Vec<Result<Admission, Option<EpochError>>> {
    let read = |applicant: &Applicant| {
        let (store, config) = (Arc::clone(&applicant.store), config.clone());
        in_background(move || {
            let damaged = |error| EpochError::Damaged { key: CONFIG_KEY.into(), what: chain(&error) };
            let public = Config::decode(&config, CONFIG_KEY).map_err(damaged)?.public;
            StoreHistory::read(&Client::new(store).map_err(EpochError::Store)?, &public)
        })
    };
    let (histories, mut members) = (Vec::from_iter(applicants.iter().map(read)), Vec::new());
    let admit = |(applicant, history): (&Applicant, Receiver<_>)| {
        let history = Arc::new(wait(&history, applicant.timeout)?);
        let newcomer = Member { history, applicant: applicant.clone() };
        let (candidate, others) = (newcomer.clone(), members.clone());
        let admission = wait(&in_background(move || compare(&candidate, &others)), applicant.timeout)?;
        members.extend(matches!(admission, Admission::Admitted).then_some(newcomer));
        Ok(admission)
    };
    applicants.iter().zip(histories).map(admit).collect()
}

/// Runs `work` on a thread that nobody joins, because a disk that hangs cannot be interrupted.
fn in_background<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Receiver<T> {
    let (sender, receiver) = mpsc::channel();
    // If the thread cannot start, the receiver reports that.
    let _ = thread::Builder::new().name("standing".into()).spawn(move || drop(sender.send(work())));
    receiver
}

fn wait<T>(result: &Receiver<Result<T, EpochError>>, timeout: Duration) -> Result<T, Option<EpochError>> {
    result.recv_timeout(timeout).map_err(|_| None)?.map_err(Some)
}

fn compare(newcomer: &Member, members: &[Member]) -> Result<Admission, EpochError> {
    for member in members {
        let is_sole_required = member.applicant.is_required && !member.applicant.is_voter;
        let is_related = match standing(&newcomer.history, &member.history) {
            // The next record would be built on one whose lists and snapshots only a mirror has.
            Standing::Ahead if is_sole_required => !member.history.has_gone_back()?,
            Standing::Equal | Standing::Behind | Standing::Ahead => true,
            Standing::Diverged => has_lost_a_vote(newcomer, member)? || has_lost_a_vote(member, newcomer)?,
            Standing::Unknown(error) => return Err(error),
        };
        if !is_related {
            return Ok(Admission::Diverged(newcomer.history.snapshots_unknown_to(&member.history)?));
        }
    }
    Ok(Admission::Admitted)
}

/// Whether only the newest record of `one` keeps it from being behind `other`. The vote of the replicas settles that.
fn has_lost_a_vote(one: &Member, other: &Member) -> Result<bool, EpochError> {
    if !one.applicant.is_voter || one.history.epoch.number > other.history.epoch.number {
        return Ok(false);
    }
    match standing(&one.history.before_newest()?, &other.history) {
        Standing::Unknown(error) => Err(error),
        standing => Ok(matches!(standing, Standing::Behind)),
    }
}
