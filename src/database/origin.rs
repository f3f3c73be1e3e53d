//! Decides whether a server is the one that a dump came from. That server may have dropped accounts and revoked grants on
//! purpose, so a restore brings none back; any other server needs them.
//!
//! The id of a data directory is not enough, because all servers that start from one image share it. Nor is an address or
//! a host name, which a recreated container changes and a replacement keeps. The own server is the one whose history
//! contains the moment of the dump. A server with the dump's id counts as such unless there is evidence against it.

use machine::action::dump_filter::DumpOrigin;
use serde::{Deserialize, Serialize};

/// The detail of a dump with its server's [`ServerRun`], as JSON.
pub(crate) const RUN_KEY: &str = "server_run";
/// Servers report whole seconds, in separate statements.
const CLOCK_SLACK_SECONDS: i64 = 2;

/// Where a running server stands in its history. Times are Unix seconds by its own clock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ServerRun {
    pub now: i64,
    pub started: i64,
    /// Tells apart servers that have started in the same second. It cannot change without a restart.
    pub place: String,
    /// Counters that a restart keeps, and that never go back.
    pub position: Vec<u64>,
    /// Their values at the start, if the server tells them.
    pub start_position: Vec<u64>,
    /// True if it follows another server, or has done so.
    pub is_replica: bool,
    /// The position in the log that a primary and its replicas share.
    pub log_position: u64,
}

impl ServerRun {
    /// False if this server cannot have gone through the state `dumped`.
    fn continues(&self, dumped: &Self) -> bool {
        let has_reached =
            |position: &[u64]| position.iter().zip(&dumped.position).all(|(own, other)| own >= other);
        let is_same_run =
            self.place == dumped.place && (self.started - dumped.started).abs() <= CLOCK_SLACK_SECONDS;
        let is_later_run =
            self.started >= dumped.now - CLOCK_SLACK_SECONDS && has_reached(&self.start_position);
        (is_same_run || is_later_run) && has_reached(&self.position)
            || (self.is_replica || dumped.is_replica) && self.log_position >= dumped.log_position
    }
}

/// What the target of a restore says about itself. A hosted server may keep its id or its run secret.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct LiveServer {
    pub(crate) id: Option<String>,
    pub(crate) run: Option<ServerRun>,
    /// True if it has no data of any application.
    pub(crate) is_empty: bool,
}

impl LiveServer {
    /// Whether it is the dump's own server, or one from the same image.
    pub(crate) fn has_id_of(&self, origin: &DumpOrigin) -> bool {
        self.id.as_ref().zip(origin.id.as_ref()).map_or(origin.is_assumed, |(own, dumped)| own == dumped)
    }

    pub fn is_origin(&self, origin: &DumpOrigin) -> bool {
        let dumped = origin.run.as_deref().and_then(|json| serde_json::from_str::<ServerRun>(json).ok());
        self.has_id_of(origin)
            && match self.run.as_ref().zip(dumped) {
                Some((run, dumped)) => run.continues(&dumped),
                // An empty server that gets a whole dump is a replacement, as far as anybody can tell.
                None => !(origin.is_whole && self.is_empty),
            }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(place: &str, started: i64, start_position: u64, position: u64) -> ServerRun {
        let (position, start_position, log_position) = (vec![position], vec![start_position], position);
        ServerRun {
            now: 1000,
            started,
            place: place.into(),
            position,
            start_position,
            log_position,
            is_replica: false,
        }
    }

    #[test]
    fn a_server_with_the_dumps_id_is_its_own_unless_its_history_lacks_the_dump() {
        let dumped = serde_json::to_string(&run("a", 100, 10, 50)).ok();
        let origin = DumpOrigin { id: Some("7".into()), run: dumped, ..DumpOrigin::default() };
        for (case, live, is_own) in [
            ("still running", run("a", 101, 10, 50), true),
            ("in a new container", run("b", 2000, 60, 70), true),
            ("a replica that took over", ServerRun { is_replica: true, ..run("b", 500, 20, 70) }, true),
            ("a busy server from the image", run("b", 100, 10, 900), false),
            ("a replacement at the same address", run("a", 2000, 10, 10), false),
            ("that replacement after a load", run("a", 2000, 10, 900), false),
        ] {
            let live = LiveServer { id: Some("7".into()), run: Some(live), is_empty: false };
            assert_eq!(live.is_origin(&origin), is_own, "{case}");
            assert!(!LiveServer { id: Some("8".into()), ..live }.is_origin(&origin), "{case}");
        }
    }

    #[test]
    fn a_dump_that_records_no_run_gives_all_its_accounts_only_to_an_empty_server() {
        let origin = |is_whole| DumpOrigin { is_assumed: true, is_whole, ..DumpOrigin::default() };
        let live = |is_empty| LiveServer { is_empty, ..LiveServer::default() };
        assert!(live(false).is_origin(&origin(true)) && live(true).is_origin(&origin(false)));
        assert!(!live(true).is_origin(&origin(true)));
    }
}
