//! Begins a rescue, or finds the unfinished one that this command continues.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use context::Context;
use context::exit::Failure;
use engine::base::error_kind::ErrorKind;
use engine::base::hex;
use engine::base::time::Clock as _;
use engine::crypto::derive::random_bytes;
use engine::sys::clock::SystemClock;
use engine::sys::file::{absolute, create_private_dir};
use engine::sys::lock::{FileLock, FileLockError};
use engine::sys::process::find_by_environment;
use engine::text::{escape, format};
use recovery::plan::apply::commands::PLAN_VARIABLE;
use recovery::plan::apply::interrupted;
use recovery::rescue::state::{RescueState, unfinished_rescues};

use crate::rescue::scope::RescueScope;
use crate::rescue::{RescueRequest, disks};

/// How long to wait for the processes of an interrupted session to exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

/// Prevents other rescues on this machine until the lock is dropped.
pub(crate) fn lock(state_dir: &Path) -> Result<FileLock, Failure> {
    create_private_dir(state_dir)?;
    FileLock::acquire(&state_dir.join("rescue.lock")).map_err(|error| {
        let failure = Failure::from_error(error.kind(), &error);
        match error {
            FileLockError::Busy { .. } => failure.hint("another rescue is running on this machine"),
            FileLockError::Sys(_) => failure,
        }
    })
}

/// The unfinished rescue that `request` continues. With `--restart` there is none, and such rescues are discarded; they
/// come second.
pub(crate) fn find_unfinished(
    request: &RescueRequest,
    state_dir: &Path,
) -> Result<(Option<RescueState>, Vec<RescueState>), Failure> {
    let is_selected = |names: &[String], target: &PathBuf| {
        (request.names.is_empty() || request.names == names)
            && request.target.as_ref().is_none_or(|wanted| absolute(wanted) == *target)
    };
    let mut rescues = unfinished_rescues(state_dir);
    rescues.retain(|rescue| is_selected(&rescue.names, &rescue.target) && rescue.disks == request.to_disk);
    // A rebuild that was refused before its first step has nothing to continue.
    for idle in rescues
        .extract_if(.., |one| !one.disks.is_empty() && disks::unfinished_plan(one, state_dir).is_none())
    {
        idle.remove(state_dir)?;
    }
    if request.restart && !request.dry_run {
        for rescue in &rescues {
            end_session(rescue, state_dir)?;
            rescue.remove(state_dir)?;
        }
        return Ok((None, rescues));
    }
    Ok((rescues.pop().filter(|_| !request.restart), Vec::new()))
}

pub(crate) fn begin(scope: &RescueScope) -> RescueState {
    let began = SystemClock.now();
    let time: String = format::utc(began).chars().filter(|c| !"-:".contains(*c)).collect();
    RescueState {
        id: format!("{time}-{}", hex::encode(&random_bytes::<4>())),
        began,
        names: scope.names.clone(),
        target: scope.target.clone(),
        disks: scope.disks.clone(),
        network: None,
        until: scope
            .snapshot_list
            .newest_of_each(began)
            .iter()
            .map(|newest| newest.time)
            .max()
            .unwrap_or(began),
        before: None,
        replaces: false,
        plans: Vec::new(),
        loading: BTreeSet::new(),
    }
}

pub(crate) fn note_continuation(rescue: &RescueState, context: &Context) {
    let began = format::timestamp(rescue.began);
    if rescue.disks.is_empty() {
        context.output.note(&format!(
            "continuing the rescue to {} that started at {began}: restored data is compared again; \
             --restart uses newer snapshots",
            escape::path(&rescue.target)
        ));
    } else {
        context
            .output
            .note(&format!("continuing the rebuild that started at {began}; --restart --wipe starts over"));
    }
}

/// Waits for an interrupted session's processes to exit, then abandons its plans, which are rebuilt.
pub(crate) fn end_session(rescue: &RescueState, state_dir: &Path) -> Result<(), Failure> {
    let started = Instant::now();
    for plan in &rescue.plans {
        let plan_variable = [format!("{PLAN_VARIABLE}={plan}")];
        loop {
            let running_pids: Vec<String> =
                find_by_environment(&plan_variable).iter().map(u32::to_string).collect();
            if running_pids.is_empty() {
                break;
            }
            if started.elapsed() > EXIT_TIMEOUT {
                let message = format!(
                    "programs of the interrupted rescue are still running: process {}",
                    running_pids.join(", ")
                );
                return Err(Failure::new(ErrorKind::Waiting, message)
                    .hint("wait for them, or stop them, and run the same command again"));
            }
            thread::sleep(Duration::from_millis(100));
        }
        interrupted::abandon_run(state_dir, plan)?;
    }
    Ok(())
}
