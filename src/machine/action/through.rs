//! Filters that transform a dump before the client reads it. `database::mysql::through` implements them, except for
//! PostgreSQL's roles.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// What a restore takes from the dump of one database, and where it goes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scope {
    /// The database's name in the dump.
    pub from: String,
    /// Its name after the restore.
    pub to: String,
    /// Only these tables; the whole database if empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tables: Vec<String>,
}

impl Scope {
    pub fn is_whole(&self) -> bool {
        self.tables.is_empty()
    }

    pub fn is_renamed(&self) -> bool {
        self.from != self.to
    }

    pub fn has(&self, table: &str) -> bool {
        self.is_whole() || self.tables.iter().any(|one| one == table)
    }
}

/// How to recognise the server that a dump came from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Origin {
    /// The server id that the backup recorded.
    pub id: Option<String>,
    /// Whether to assume that the target is the same server if the ids cannot be compared.
    pub is_assumed: bool,
}

/// Creates a database's stored programs beside its staged tables, to test whether the server accepts them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Trial {
    pub scope: Scope,
    /// The temporary name of each database of the restore, by its name in the dump.
    pub staged: BTreeMap<String, String>,
    /// Creates only what the trials of the other databases need.
    pub only_stand_ins: bool,
}

/// Where the tables of a database are from their load until they are moved into place.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Staging {
    pub scope: Scope,
    /// The temporary database.
    pub staged: String,
    /// True for a drill's server, which may lack the storage engines that connect to other servers.
    pub is_rehearsal: bool,
    /// True if the tables are staged in the final database under temporary names, without a temporary database.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_within: bool,
    /// The number of connections; by default one for each CPU.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jobs: Option<u16>,
    /// The tables that the backup has left out, and that stay in the final database.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub omitted: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Through {
    /// In plans of earlier releases.
    Tables(Scope),
    /// The command is a client, which is started for each connection. The same holds for the next three.
    Load(Staging),
    /// Tests the stored programs under temporary names in the live database.
    TrialWithin(Staging),
    /// Renames the loaded tables, and drops the live ones that meet the condition `replaced`.
    SwapWithin { staging: Staging, replaced: String },
    /// Without the grants that contain one of these texts.
    Users { without: Vec<String> },
    /// Views, routines, triggers and events.
    Programs(Scope),
    /// The routines and placeholder views that the views of other databases depend on.
    StandIns,
    /// The command is a client that goes on after errors, and prints them with its rows.
    Trial(Trial),
    /// In plans of earlier releases: the grants on single tables.
    Grants(Scope),
    /// Prints the definers of the programs. The command is not run.
    Definers(Scope),
    /// Only the accounts that these databases need, with their grants.
    NeededUsers { scopes: Vec<Scope>, origin: Origin },
    /// The same for the roles of PostgreSQL.
    NeededRoles,
    /// The command is a client, which is asked for the loaded rows.
    Comparison(Staging),
}

impl Through {
    /// Describes the filter, for display in a plan.
    pub fn title(&self) -> &'static str {
        match self {
            Through::Load(Staging { is_within: true, .. }) | Through::TrialWithin(_) => {
                "under temporary names"
            }
            Through::SwapWithin { .. } => {
                "one RENAME TABLE for its tables; DROP TABLE for those that they replace"
            }
            Through::Users { .. } => "without the grants on databases that are not restored",
            Through::Tables(_) | Through::Load(_) | Through::Programs(_) => "prepared for this load",
            Through::StandIns => "only routines, and stand-ins for views",
            Through::Trial(_) => "changed to refer to the temporary databases",
            Through::Grants(_) => "only the grants on the tables",
            Through::Definers(_) => "only the definers, without starting",
            Through::NeededUsers { .. } | Through::NeededRoles => "only the accounts that are needed",
            Through::Comparison { .. } => "checksums, compared with the rows from",
        }
    }
}
