//! What a kit does not cover, found by comparing configurations with the snapshots that the kit's program has listed.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use config::external::{SecretPurpose, describe, external_dependencies};
use config::model::Settings;
use context::Context;
use context::published::RUNBOOKS_DIR;
use engine::repo::layout::host_for_key;
use engine::text::escape;
use serde::{Deserialize, Serialize};

use crate::kit::needs::{NeededSecret, SecretUser};
use crate::kit::{KitManifest, site};
use crate::kit_secrets::{KitSecrets, NamedSecret, is_same_source};

/// A host and a job of which the repository has a snapshot.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BackedUpJob {
    pub host: String,
    pub job: Option<String>,
}

/// Something that a new machine cannot do with the kit alone. The data can still be restored.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct KitLimitation {
    /// `notify`, `runbook`, `database`, `login` or `configuration`.
    pub kind: String,
    pub text: String,
}

impl KitLimitation {
    /// Whether it is about a secret that a kit can hold.
    pub fn is_sealable(&self) -> bool {
        ["notify", "runbook"].contains(&self.kind.as_str())
    }
}

/// The databases of this configuration whose passwords a new machine lacks.
pub(crate) fn database_limitations(settings: &Settings) -> Vec<KitLimitation> {
    let to_limitation = |(source, purpose)| {
        let SecretPurpose::Database { name, job } = purpose else { return None };
        let text = format!("log in to the database {name} of job {job}: it lacks {}", describe(&source)?);
        Some(KitLimitation { kind: "database".into(), text })
    };
    external_dependencies(settings).into_iter().filter_map(to_limitation).collect()
}

/// Those of `needs` that opening the kit has not `unsealed`, or has with another value than this machine reads now.
/// `here` spells their sources.
pub(crate) fn secret_limitations(
    needs: &[NeededSecret],
    (unsealed, here): (&[NamedSecret], &KitSecrets),
    context: &Context,
) -> Vec<KitLimitation> {
    let to_limitation = |need: &NeededSecret| {
        let names = here.names(&need.source);
        let why = match unsealed.iter().find(|secret| is_same_source(&secret.names, &names)) {
            None => format!("it lacks {}", need.origin()),
            Some(sealed) if need.read(context).is_ok_and(|live| live.expose() != sealed.value) => {
                format!("{} has changed since it was sealed", need.origin())
            }
            Some(_) => return None,
        };
        let (kind, what) = match &need.user {
            SecretUser::Channel(name) => ("notify", format!("notify through the channel {name}")),
            SecretUser::Runbook { name, secret } => {
                ("runbook", format!("use the secret {secret} of the runbook {name}"))
            }
        };
        Some(KitLimitation { kind: kind.into(), text: format!("{what}: {why}") })
    };
    needs.iter().filter_map(to_limitation).collect()
}

/// The jobs of `settings`, as (host, job), that use the kit's repository but have no backup there. `own` is the host
/// whose configuration it is.
pub(crate) fn jobs_without_backup(
    kit: &KitManifest,
    (own, settings): (&str, &Settings),
    backed_up: &[BackedUpJob],
) -> Vec<(String, String)> {
    let mut missing_jobs = Vec::new();
    for (name, job) in &settings.job {
        let repository = settings.repository_of(job).and_then(|name| settings.repository.get(name));
        let host = job.host.as_deref().unwrap_or(own);
        // Hosts may share a configuration and run only some of its jobs, but all run the scheduled ones.
        let may_be_shared = job.schedule.is_none() && job.host.is_none();
        let is_same_job = |one: &BackedUpJob| {
            one.job.as_ref() == Some(name) && (may_be_shared || host_for_key(&one.host) == host_for_key(host))
        };
        // A job without a configured repository gets it from an option or a variable, as this host's kit did.
        let is_in_kit =
            repository.map_or(host_for_key(own) == host_for_key(&kit.host), |one| kit.is_for(one));
        if is_in_kit && !backed_up.iter().any(is_same_job) {
            missing_jobs.push((host.to_owned(), name.clone()));
        }
    }
    missing_jobs
}

/// A message for each file in the kit's copy `dir` that opening the kit did not restore.
pub(crate) fn unrestored_files(dir: &Path, written: &[PathBuf]) -> Vec<String> {
    let names: BTreeSet<_> = written.iter().filter_map(|path| path.file_name()).collect();
    let dirs = [dir.to_owned(), dir.join(RUNBOOKS_DIR)];
    let files = dirs.iter().flat_map(|dir| fs::read_dir(dir).into_iter().flatten().flatten());
    let unrestored =
        files.filter(|file| site::is_clear(&file.path()) && !names.contains(file.file_name().as_os_str()));
    let describe = |file: fs::DirEntry| {
        format!("{} is not restored from the repository; renew the kit", escape::path(file.file_name()))
    };
    unrestored.map(describe).collect()
}
