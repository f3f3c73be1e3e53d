//! Describes the replay of a binary log onto a dump of MySQL or MariaDB; `database::mysql::binlog` performs it.

use engine::repo::wal::binlog::read::ReplayEnd;
use serde::{Deserialize, Serialize};

use crate::action::CommandLine;

/// Begins the message of a replay that has not reached its end.
pub const STOPPED_SHORT: &str = "the server has stopped before the target";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BinlogReplay {
    /// The dump's name in the snapshot.
    pub dump: String,
    /// `None` if no transaction is to be replayed.
    pub end: Option<ReplayEnd>,
    /// Why the replay stops before the target that was asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shortfall: Option<String>,
    /// True if the state before a transaction that fails is better than none, as in a rescue.
    #[serde(default)]
    pub may_fall_short: bool,
    /// True if the result replaces no data, so that it is loaded even if it may differ from the original.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replaces_nothing: bool,
    pub destination: ReplayDestination,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum ReplayDestination {
    /// A server that this run has started, and loaded with the dump.
    Server {
        client: Box<CommandLine>,
        /// The databases that it has got; all of the dump if empty.
        databases: Vec<String>,
    },
    /// A new dump of `databases`, from a server that exists only during the action. Later actions load it.
    Dump {
        directory: String,
        databases: Vec<String>,
        /// The directory of the server's programs, if it is not to be searched for.
        programs: Option<String>,
    },
}

impl BinlogReplay {
    /// Describes the steps, for display in a plan.
    pub fn outline(&self) -> Vec<String> {
        let Some(ReplayEnd { file, offset }) = self.end else {
            return vec!["no transaction follows the dump".into()];
        };
        let replay = format!("replay the archived binary log up to {offset} in its file {}", file.number);
        match &self.destination {
            ReplayDestination::Server { .. } => vec![replay],
            ReplayDestination::Dump { directory, databases, .. } => vec![
                "load the dump into a temporary server without a network".into(),
                replay,
                format!("dump {} from there to {directory}", databases.join(", ")),
            ],
        }
    }
}
