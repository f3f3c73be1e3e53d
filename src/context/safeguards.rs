//! Collects what restores must protect on this machine, and the user's consent to trust removed keys.

use std::path::PathBuf;
use std::sync::Arc;

use engine::restore::guard::ProtectedPaths;
use engine::store::directory_of;
use engine::sys::file::absolute;
use recovery::plan::safeguards::Safeguards;

use crate::exit::Failure;
use crate::passwords::JobPasswords;
use crate::secrets::PassphraseSource;
use crate::{Context, RepositoryChoice};

#[derive(Clone, Debug, Default, clap::Args)]
pub struct TrustedArg {
    /// Trust snapshots whose key has been removed from the repository
    ///
    /// Without this, their devices, setuid and setgid bits and file capabilities are not restored, and their
    /// dumps, accounts, packages and services are refused: these can run programs on this machine.
    #[arg(long)]
    pub trusted: bool,
}

impl TrustedArg {
    /// Applies `--trusted` for the rest of the command.
    pub fn apply(&self, context: &Context) {
        context.trusts_removed_keys.set(self.trusted);
    }
}

/// The safeguards of plans and database loads that read from `choice`.
pub fn safeguards(choice: &RepositoryChoice, context: &Context) -> Result<Safeguards, Failure> {
    let protected = protected_paths(Some(choice), context)?;
    let passwords =
        Arc::new(JobPasswords::new(context.settings()?.job.values().flat_map(|job| &job.database)));
    Ok(Safeguards { protected, trusts_removed_keys: context.trusts_removed_keys.get(), passwords })
}

/// The local files of `choice`, the repository in use, of the configured ones, and of Lifeboat itself.
pub fn protected_paths(
    choice: Option<&RepositoryChoice>,
    context: &Context,
) -> Result<ProtectedPaths, Failure> {
    let configured = || Ok::<_, Failure>(context.settings()?.repository.values());
    let other_urls = configured()?.flat_map(|one| {
        let replicas = one.replica.iter().map(|replica| replica.url.as_str());
        replicas.chain([one.url.as_str()])
    });
    let identities = choice.into_iter().flat_map(|choice| &choice.identity_files);
    let passphrase = match choice.and_then(|choice| choice.passphrase.as_ref()) {
        Some(PassphraseSource::File(path)) => Some(path),
        _ => None,
    };
    let other_keys = configured()?.flat_map(|one| one.identity_file.iter().chain(&one.passphrase_file));
    let file = config::locate(context.global.config.as_deref(), &context.environment);
    let rclone_file = choice
        .filter(|choice| choice.rclone_addresses().next().is_some())
        .and_then(|choice| choice.store_options.rclone.config_file.as_ref());
    let (jobs, home) = (&context.settings()?.job, context.environment.home());
    Ok(ProtectedPaths {
        stores: directories(choice.into_iter().flat_map(RepositoryChoice::urls)),
        other_stores: directories(other_urls),
        local_dirs: vec![absolute(context.state_dir()?), absolute(context.cache_dir()?)],
        key_files: identities.chain(passphrase).map(absolute).collect(),
        config_files: other_keys.chain(&file).chain(rclone_file).map(absolute).collect(),
        job_excludes: jobs.iter().map(|(name, job)| (name.clone(), job.excludes(&home))).collect(),
    })
}

fn directories<'a>(urls: impl Iterator<Item = &'a str>) -> Vec<PathBuf> {
    urls.filter_map(directory_of).map(absolute).collect()
}
