//! The snapshots outside the connected stores that a prune waits for: on a mirror that is away, or on the store from which
//! the repository has moved.

use context::exit::Failure;
use context::{Context, RepositoryChoice, unacknowledged};
use engine::maintain::collect::AwaitedSnapshots;
use engine::repo::open::Repository;
use engine::text::escape;

use crate::setup::waiting_hosts;

const MIRROR_HINT: &str = "connect it, and run `lifeboat replica sync`; if it is lost, give it up with `lifeboat disk remove` or \
                           `lifeboat setup --remove-mirror`";
const HOSTS_HINT: &str = "run the same `lifeboat setup --move-to` on each; if they are retired, run `lifeboat setup --accept-loss` here";

/// What this machine's records say about `repository`, which was opened from `choice`.
pub fn snapshots(
    choice: &RepositoryChoice,
    repository: &Repository,
    context: &Context,
) -> Result<AwaitedSnapshots, Failure> {
    let awaited =
        |what: String, hint| AwaitedSnapshots::Elsewhere { what: escape::text(&what).into_owned(), hint };
    if let Some(what) = unacknowledged::settle(context, choice, (repository.client(), repository.config())) {
        return Ok(awaited(what, MIRROR_HINT));
    }
    Ok(waiting_hosts::describe(choice, repository, context)?
        .map_or(AwaitedSnapshots::None, |what| awaited(what, HOSTS_HINT)))
}
