//! Filters that transform a dump before the client reads it. `database::mysql::dump_filter` implements them, except for
//! PostgreSQL's roles.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// What a restore takes from the dump of one database, and where it goes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LoadScope {
    /// The database's name in the dump.
    pub from: String,
    /// Its name after the restore.
    pub to: String,
    /// Only these tables; the whole database if empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tables: Vec<String>,
    /// The views that read what the backup has left out, each after those that it reads.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dependent_views: Vec<String>,
}

impl LoadScope {
    pub fn includes_all_tables(&self) -> bool {
        self.tables.is_empty()
    }

    pub fn is_renamed(&self) -> bool {
        self.from != self.to
    }

    pub fn includes_table(&self, table: &str) -> bool {
        self.includes_all_tables() || self.tables.iter().any(|one| one == table)
    }
}

/// How to recognise the server that a dump came from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DumpOrigin {
    /// The server id that the backup recorded.
    pub id: Option<String>,
    /// If the server ids cannot be compared: whether to treat the target as the server that was backed up.
    pub is_assumed: bool,
    /// Where that server stood in its history, as the backup recorded it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
    /// True if the whole dump is restored.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_whole: bool,
}

/// Creates a database's stored programs in its staging database, to test whether the server accepts them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProgramTrial {
    pub scope: LoadScope,
    /// The temporary name of each database of the restore, by its name in the dump.
    pub staged: BTreeMap<String, String>,
    /// Creates only the objects that the trials of other databases depend on.
    pub only_stand_ins: bool,
}

/// Where a database's tables are staged after loading, until they are moved into place.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TableStaging {
    pub scope: LoadScope,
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
    /// The tables that were excluded from the backup, and are kept in the final database.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub omitted: Vec<String>,
    /// The tables that were dumped without rows. They replace no live table.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum DumpFilter {
    /// Only used by plans from earlier releases.
    Tables(LoadScope),
    /// The command is a database client, started once per connection. This also applies to the next three variants.
    Load(TableStaging),
    /// Tests the stored programs under temporary names in the live database.
    TrialWithin(TableStaging),
    /// Renames the loaded tables, and drops the live ones that meet the condition `replaced`.
    SwapWithin { staging: TableStaging, replaced: String },
    /// Fails if the live tables have rows that the job leaves out, and that the swap would lose.
    UnsavedRows(TableStaging),
    /// In plans of earlier releases: all users, without the grants that contain any of these strings.
    Users { without: Vec<String> },
    /// Views, routines, triggers and events.
    Programs(LoadScope),
    /// The routines and placeholder views that the views of other databases depend on.
    StandIns,
    /// The command is a client that continues after errors, and prints them along with its result rows.
    Trial(ProgramTrial),
    /// In plans of earlier releases: the grants on single tables.
    Grants(LoadScope),
    /// Prints the definers of the programs. The command is not run.
    Definers(LoadScope),
    /// Notes on the server, before anything is loaded, that it is not the dump's own.
    MarkNewServer(DumpOrigin),
    /// The accounts that these databases need, with their grants. A whole dump gives another server all its accounts.
    NeededUsers {
        scopes: Vec<LoadScope>,
        origin: DumpOrigin,
        /// For a whole dump: omits the grants that contain any of these strings.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        without: Vec<String>,
        /// True if no later step restores accounts.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_last: bool,
    },
    /// The same for the roles of PostgreSQL.
    NeededRoles,
    /// The command is a database client, used to query the loaded rows.
    Comparison(TableStaging),
}

impl DumpFilter {
    /// Describes the filter, for display in a plan.
    pub(crate) fn title(&self) -> &'static str {
        match self {
            DumpFilter::Load(TableStaging { is_within: true, .. }) | DumpFilter::TrialWithin(_) => {
                "under temporary names"
            }
            DumpFilter::SwapWithin { .. } => {
                "one RENAME TABLE for all loaded tables; DROP TABLE for the replaced tables"
            }
            DumpFilter::Users { .. } => "without the grants on databases that are not restored",
            DumpFilter::Tables(_) | DumpFilter::Load(_) | DumpFilter::Programs(_) => "prepared for this load",
            DumpFilter::StandIns => "only routines, and placeholders for views",
            DumpFilter::Trial(_) => "changed to refer to the temporary databases",
            DumpFilter::Grants(_) => "only the grants on the tables",
            DumpFilter::Definers(_) => "only the definers, without running the next command",
            DumpFilter::UnsavedRows(_) => "the tables that lack rows, looked up with",
            DumpFilter::MarkNewServer(_) => "only to find out whether this is the dump's own server, with",
            DumpFilter::NeededUsers { origin: DumpOrigin { is_whole: true, .. }, .. } => {
                "all accounts, unless this is the dump's own server"
            }
            DumpFilter::NeededUsers { .. } | DumpFilter::NeededRoles => "only the required accounts",
            DumpFilter::Comparison { .. } => "checksums, compared with the rows from",
        }
    }
}
