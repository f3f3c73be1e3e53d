//! Retires the old name of a host that was renamed by `hostnamectl` or a rescue, so that its jobs do not become
//! overdue.
//!
//! The jobs are reported as dropped under the old name. If the old host is still running, as the original of a clone
//! is, its next snapshot undoes that.

use std::path::PathBuf;

use context::Context;
use context::exit::Failure;
use engine::repo::hosts::notes::{self, HostNoteBody, JobReport};
use engine::repo::layout::host_for_key;
use engine::repo::open::Repository;
use engine::sys::file::{read_json, write_json};
use engine::sys::process::host_name;

const FILE_MAX_BYTES: u64 = 64 << 10;
const NAMES_MAX: usize = 100;

fn record_path(repository: &Repository) -> PathBuf {
    repository.history_dir().join("host-names")
}

/// The host names under which this machine has run jobs, newest first.
pub(crate) fn past_host_names(repository: &Repository) -> Vec<String> {
    read_json(&record_path(repository), FILE_MAX_BYTES).unwrap_or_default()
}

/// Records that this machine runs the jobs of `host`.
pub(crate) fn record_host_name(repository: &Repository, host: &str) {
    let all: Vec<String> =
        [host.to_owned()].into_iter().chain(past_host_names(repository)).take(NAMES_MAX).collect();
    // If this fails, a former name stays overdue until `host retire`.
    let _ = write_json(&record_path(repository), &all);
}

/// Call this before writing the host report for `host`. A host name set in the configuration says nothing about the
/// machine, and is ignored.
pub(super) fn retire_former_name(
    context: &Context,
    repository: &Repository,
    host: &str,
    job_reports: &[JobReport],
) -> Result<(), Failure> {
    let (client, keyring, now) = (repository.client(), repository.keyring(), context.clock.now());
    let former = past_host_names(repository).into_iter().next();
    if host != host_for_key(&host_name()) || former.as_deref() == Some(host) {
        return Ok(());
    }
    if let Some(former) = former.filter(|former| keyring.require_host(former).is_ok()) {
        let jobs = job_reports
            .iter()
            .map(|duty| JobReport { dropped: Some(now), trouble: None, ..duty.clone() })
            .collect();
        notes::write(
            client,
            keyring,
            (&former, &notes::list(client, Some(&former))?),
            &HostNoteBody::Statement { jobs },
            now,
        )?;
    }
    record_host_name(repository, host);
    Ok(())
}
