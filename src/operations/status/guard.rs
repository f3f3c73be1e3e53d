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
use engine::repo::open::pin::Known;
use engine::store::client::Client;
use engine::store::place::{self, Scheme};
use engine::store::s3::S3Store;
use engine::store::s3::powers::Powers;
use engine::store::ssh::ServerFacts;
use engine::sys::file::{read_json, remove_if_present, write_json};
use monitoring::health::exposure::Guard;

const FILE: &str = "powers";

/// Tests in each bucket of `choice` whether this machine's access key can replace and delete objects, and records the
/// result.
pub fn try_buckets(
    context: &Context,
    choice: &RepositoryChoice,
    repository: &Repository,
) -> Result<(), Failure> {
    for options in choice.urls().filter_map(place::bucket).flatten() {
        let lock =
            options.lock.into_iter().chain(repository.config().lock_policy()).map(|lock| lock.mode).max();
        let file = Known::of(&context.state_dir()?, &options.location()).file(FILE);
        let store = Arc::new(S3Store::new(choice.tuning.complete(options), false));
        let client = Client::new(store.clone())?.with_interrupt(context.interrupt_flag());
        match client.finish(store.powers(&format!("ff{}", hex::encode(&random_bytes::<15>())), lock)) {
            Ok(powers) => write_json(&file, &powers)?,
            Err(error) => {
                remove_if_present(&file)?;
                context.output.warning(
                    Failure::from(error).context("what the access key may do has not been tried").message(),
                );
            }
        }
    }
    Ok(())
}

/// With replicas, the weakest store counts. `None` while a server that has not answered could change the result.
pub fn of(state: &Path, repository: &Repository) -> Option<Guard> {
    let servers = repository.client().servers();
    let guards: Vec<Option<Guard>> =
        servers.iter().map(|(location, server)| of_store(state, location, server.as_ref())).collect();
    let weak = [Some(Guard::Nothing), Some(Guard::Overwrites)];
    if let Some(lock) = repository.client().common_lock() {
        let is_open = weak.iter().any(|guard| guards.contains(guard));
        return Some(if is_open { Guard::Bypassed } else { Guard::Locks(lock.duration.as_secs()) });
    }
    let mut weakest_first = weak.into_iter().chain([None, Some(Guard::Unknown), Some(Guard::Versions)]);
    weakest_first.find(|guard| guards.contains(guard)).unwrap_or(Some(Guard::Refusal))
}

/// What the store at `location` does with a delete. `lifeboat serve` reports the roles to which it restricts this
/// login; the restorer role gives no protection, because it can remove every key.
fn of_store(state: &Path, location: &str, server: Option<&ServerFacts>) -> Option<Guard> {
    match (server.and_then(|server| server.roles.as_ref()), Scheme::of(location)) {
        (Some(roles), _) if roles.iter().all(|role| *role == Role::Writer) => Some(Guard::Refusal),
        (None, Scheme::Serve) if server.is_none() => None,
        (None, Scheme::S3) => Some(match read_json(&Known::of(state, location).file(FILE), 4096) {
            None => Guard::Unknown,
            Some(Powers { destroys: true, replaces: true, deletes: false }) => Guard::Overwrites,
            Some(Powers { destroys: true, .. }) => Guard::Nothing,
            Some(Powers { replaces: false, deletes: false, .. }) => Guard::Refusal,
            Some(_) => Guard::Versions,
        }),
        _ => Some(Guard::Nothing),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_that_has_not_answered_is_not_taken_to_allow_deletes() {
        let facts = ServerFacts::default();
        let guard = |server| of_store(Path::new("/nonexistent"), "ssh://nas/repo", server);
        assert_eq!(guard(None), None);
        assert_eq!(guard(Some(&facts)), Some(Guard::Nothing));
    }
}
