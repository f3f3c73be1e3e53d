//! Keeps a job from backing up to a store that its host has left, and that may be deleted any day.

use context::exit::Failure;
use context::selection::own_hosts;
use context::{Context, RepositoryChoice, opening, replicas};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::repo::hosts::moves;
use engine::repo::open::Repository;
use engine::text::{escape, format};

/// Fails if `host` has moved away from `repository`, which is at `url`, and this machine has missed that.
pub(super) fn ensure_not_left(repository: &Repository, host: &str, url: &str) -> Result<(), Failure> {
    let Some(moved) = moves::missed(repository, host, url) else { return Ok(()) };
    let (time, to) = (format::timestamp(moved.time), escape::shell(&moved.to));
    let text = format!("on {time}, {host} moved its backups from this store to {to}; nothing was backed up");
    Err(Failure::new(ErrorKind::Failed, text).hint(format!(
        "follow with `lifeboat setup --move-to {to}`; if that store is lost, stay with `lifeboat setup --accept-loss`"
    )))
}

/// Lets this machine's hosts stay in `choice` although they have moved away. A store that cannot be opened is left to the
/// next backup.
pub(crate) fn stay(choice: &RepositoryChoice, context: &Context) -> Result<(), Failure> {
    let quick = replicas::with_short_timeout(choice);
    let Ok(repository) = opening::open_choice(context, &quick, Role::Maintainer) else { return Ok(()) };
    for host in own_hosts(context)? {
        let Some(moved) = moves::missed(&repository, &host, &choice.url) else { continue };
        moves::record((repository.client(), repository.keyring()), (&host, ""), false, context.clock.now())
            .map_err(|error| Failure::from_error(error.kind(), &error))?;
        let to = escape::text(&moved.to);
        context
            .output
            .note(&format!("{host} backs up to this store again, which lacks what it has saved to {to}"));
    }
    Ok(())
}
