//! `manifest.json`: describes the dumps beside it, so they can be restored with or without Lifeboat.

pub mod layout;

use std::collections::BTreeMap;

use engine::repo::snapshot::attachment::{Attachment, AttachmentSink, ContributeError};
use machine::action::checksums::DatabaseChecksums;
use serde::{Deserialize, Serialize};

use crate::client::{attached_file, io_context};
use crate::manifest::layout::ClusterLayout;

pub(crate) const FILE: &str = "manifest.json";
const SCHEMA: &str = "lifeboat.database/1";
/// The manifest's role among the attachment's files.
pub const ROLE: &str = "manifest";
/// The detail with the directories of tablespaces, one on each line.
pub const TABLESPACE_DIRS_KEY: &str = "tablespace_directories";

/// The origin of a dump, and the expected results of queries on a restored database.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct DumpManifest {
    pub schema: String,
    pub engine: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tool: Option<String>,
    /// The dump's position in the server's log.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub position: Option<String>,
    /// Commands that restore the dump using only the database's own tools, one per line.
    pub restore: Vec<String>,
    pub databases: Vec<DatabaseEntry>,
    /// For a base backup: the layout of its cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<ClusterLayout>,
    /// PostgreSQL only. False in older snapshots, whose row counts may be recorded against the wrong tables.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub counts_in_order: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct DatabaseEntry {
    pub name: String,
    pub file: String,
    /// Maps each query, such as `SELECT count(*) …`, to its result at the time of the dump.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub expect: BTreeMap<String, String>,
    /// Checksums of what the server had, read separately from the dump but at the same moment.
    #[serde(default, skip_serializing_if = "DatabaseChecksums::is_empty")]
    pub contents: DatabaseChecksums,
}

impl DatabaseEntry {
    /// The total row count of all tables, excluding the result of the query `table_count_query`.
    pub(crate) fn total_rows(&self, table_count_query: &str) -> u64 {
        let counts = self.expect.iter().filter(|(query, _)| *query != table_count_query);
        counts.filter_map(|(_, count)| count.parse().ok()).fold(0, u64::saturating_add)
    }
}

impl DumpManifest {
    pub(crate) fn of(attachment: &Attachment) -> Self {
        Self {
            schema: SCHEMA.into(),
            engine: attachment.engine.clone().unwrap_or_default(),
            version: attachment.version.clone(),
            tool: attachment.tool.clone(),
            position: attachment.position.clone(),
            ..Self::default()
        }
    }

    pub(crate) fn put(&self, sink: &mut dyn AttachmentSink) -> Result<(), ContributeError> {
        let mut text =
            serde_json::to_vec_pretty(self).map_err(|error| ContributeError(format!("{FILE}: {error}")))?;
        text.push(b'\n');
        sink.put(attached_file(FILE, ROLE, ""), &mut text.as_slice()).map(drop).map_err(io_context(FILE))
    }
}
