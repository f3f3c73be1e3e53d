//! Passes on the writes that replicas have missed, at the end of a command that wrote.

use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

use crate::base::monitor::{Interrupt, Silent};
use crate::repo::objects::spare;
use crate::store::client::Client;
use crate::store::replicas::FillContext;
use crate::store::replicas::breaker::State;
use crate::store::replicas::status::SetState;

/// How long to wait for background work at the end of a command.
const SETTLE_LIMIT: Duration = Duration::from_secs(10);

/// How long to wait for snapshots that another host may be storing right now.
const COMMIT_GRACE: Duration = Duration::from_secs(2);
/// How long a backup may spend on writes that replicas have missed.
const DRAIN_LIMIT: Duration = Duration::from_secs(300);

/// Brings replicas up to date after a backup, within a time limit, and returns their state.
pub fn finish(client: &Client, interrupt: &Interrupt) -> Option<SetState> {
    let set = client.store().replicas()?.set();
    within(client, interrupt, SETTLE_LIMIT, DRAIN_LIMIT);
    client.with_replicas(|set| set.count_thin_snapshots());
    if set.state().thin_snapshots > 0 {
        thread::sleep(COMMIT_GRACE);
        client.with_replicas(|set| set.count_thin_snapshots());
    }
    Some(set.state())
}

/// Waits up to `settling` for the writes that are under way, and works off the queues for up to `draining`.
pub fn within(client: &Client, interrupt: &Interrupt, settling: Duration, draining: Duration) {
    let Some(set) = client.store().replicas().map(|replicas| replicas.set()) else { return };
    client.ask_replicas(|set| set.settle(settling));
    let until = Some(Instant::now() + draining);
    let filling = FillContext { vouching: spare::VOUCHING, monitor: &Silent, interrupt, until };
    for (at, member) in set.members().iter().enumerate() {
        // A replica that still stalls or fails is left to `replica sync` and the next backup.
        let is_well = member.state() == State::Closed && member.tails.load(Ordering::SeqCst) == 0;
        if !member.queue.is_empty() && is_well {
            client.with_replicas(|set| set.drain(at, &filling));
        }
    }
}
