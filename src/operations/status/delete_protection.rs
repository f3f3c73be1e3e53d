//! Determines what prevents an attacker on this machine from destroying its backups. A bucket's protection counts only
//! if `setup` has tested it.

use std::path::Path;
use std::sync::Arc;

use context::exit::Failure;
use context::{Context, RepositoryChoice};
use engine::base::hex;
use engine::base::role::Role;
use engine::crypto::derive::random_bytes;
use engine::repo::open::Repository;
use engine::repo::open::pin::LocationPin;
use engine::store::client::Client;
use engine::store::location;
use engine::store::s3::S3Store;
use engine::store::s3::effective_permissions::EffectivePermissions;
use engine::store::scheme::Scheme;
use engine::store::ssh::ServerCapabilities;
use engine::sys::file::{read_json, remove_if_present, write_json};
use monitoring::health::exposure::DeleteProtection;

const PERMISSIONS_FILE: &str = "powers";

/// Tests in each bucket of `choice` whether this machine's access key can replace and delete objects, and records the
/// result.
pub(crate) fn probe_buckets(
    context: &Context,
    choice: &RepositoryChoice,
    repository: &Repository,
) -> Result<(), Failure> {
    for options in choice.urls().filter_map(location::bucket).flatten() {
        let lock =
            options.lock.into_iter().chain(repository.config().lock_policy()).map(|lock| lock.mode).max();
        let file = LocationPin::of(&context.state_dir()?, &options.location()).file(PERMISSIONS_FILE);
        let store = Arc::new(S3Store::new(choice.store_options.apply_to(options), false));
        let client = Client::new(store.clone())?.with_interrupt(context.interrupt_flag());
        match client
            .block_on(store.probe_permissions(&format!("ff{}", hex::encode(&random_bytes::<15>())), lock))
        {
            Ok(permissions) => write_json(&file, &permissions)?,
            Err(error) => {
                remove_if_present(&file)?;
                context.output.warning(
                    Failure::from(error).context("cannot test the access key's permissions").message(),
                );
            }
        }
    }
    Ok(())
}

/// With replicas, the weakest store counts. `None` while a server that has not responded could change the result.
pub(crate) fn evaluate(state: &Path, repository: &Repository) -> Option<DeleteProtection> {
    let servers = repository.client().servers();
    let protections: Vec<Option<DeleteProtection>> =
        servers.iter().map(|(location, server)| evaluate_store(state, location, server.as_ref())).collect();
    let weak = [Some(DeleteProtection::Nothing), Some(DeleteProtection::Overwrites)];
    if let Some(lock) = repository.client().weakest_lock_policy() {
        let has_weak_store = weak.iter().any(|guard| protections.contains(guard));
        return Some(if has_weak_store {
            DeleteProtection::Bypassed
        } else {
            DeleteProtection::Locks(lock.duration.as_secs())
        });
    }
    let mut weakest_first =
        weak.into_iter().chain([None, Some(DeleteProtection::Unknown), Some(DeleteProtection::Versions)]);
    weakest_first.find(|guard| protections.contains(guard)).unwrap_or(Some(DeleteProtection::Refusal))
}

/// What the store at `location` does with a delete. `lifeboat serve` reports the roles to which it restricts this
/// login; the restorer role gives no protection, because it can remove every key.
fn evaluate_store(
    state: &Path,
    location: &str,
    server: Option<&ServerCapabilities>,
) -> Option<DeleteProtection> {
    match (server.and_then(|server| server.roles.as_ref()), Scheme::of(location)) {
        (Some(roles), _) if roles.iter().all(|role| *role == Role::Writer) => Some(DeleteProtection::Refusal),
        (None, Scheme::Serve) if server.is_none() => None,
        (None, Scheme::S3) => {
            Some(match read_json(&LocationPin::of(state, location).file(PERMISSIONS_FILE), 4096) {
                None => DeleteProtection::Unknown,
                Some(EffectivePermissions { destroys: true, replaces: true, deletes: false }) => {
                    DeleteProtection::Overwrites
                }
                Some(EffectivePermissions { destroys: true, .. }) => DeleteProtection::Nothing,
                Some(EffectivePermissions { replaces: false, deletes: false, .. }) => {
                    DeleteProtection::Refusal
                }
                Some(_) => DeleteProtection::Versions,
            })
        }
        _ => Some(DeleteProtection::Nothing),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_that_has_not_answered_is_not_taken_to_allow_deletes() {
        let facts = ServerCapabilities::default();
        let guard = |server| evaluate_store(Path::new("/nonexistent"), "ssh://nas/repo", server);
        assert_eq!(guard(None), None);
        assert_eq!(guard(Some(&facts)), Some(DeleteProtection::Nothing));
    }
}
