//! Attachments: data in a snapshot besides files, such as database dumps and the system's state.
//!
//! Attachments are ordinary files below the directory `/.lifeboat` of the snapshot's tree, so everything that reads
//! trees can read them; the snapshot's record describes them. A source of attachments implements [`Contributor`] and
//! writes to a [`AttachmentSink`], which stores contents as they arrive, without temporary files. Both traits are in this layer
//! because `backup` and `system`, which use them, may not import each other.

use std::collections::BTreeMap;
use std::io::{self, Read};

use serde::{Deserialize, Serialize};

use crate::base::limits;
use crate::base::time::Timestamp;
use crate::repo::snapshot::engine::DatabaseEngine;
use crate::sys::stat::Stat;

/// The directory at the top of the snapshot's tree.
pub const DIRECTORY: &str = ".lifeboat";
pub const KIND_DATABASE: &str = "database";
pub const KIND_SYSTEM: &str = "system";
/// Key of the attachment detail that marks the snapshot's files as a point-in-time copy. Its value lists, one per line,
/// the dumps whose data those files also contain. It is removed if the backup fails to capture that point in time.
pub const POINT_IN_TIME_KEY: &str = "instant";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attachment {
    /// `database`, `system`, …
    pub kind: String,
    /// Unique among attachments of the same kind.
    pub name: String,
    /// Its directory in the snapshot, such as `/.lifeboat/databases/main`.
    pub path: String,
    /// The database engine: `postgres`, `mariadb`, …
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub engine: Option<String>,
    /// The server's version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The name and version of the program that made the dump.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tool: Option<String>,
    /// The position in the server's log: LSN, GTID, or binary log and offset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub position: Option<String>,
    /// When the dump started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<Timestamp>,
    /// Additional metadata from the contributor.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub details: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<AttachedFile>,
    /// Why the attachment is incomplete, if it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<String>,
    /// Data left out of an otherwise usable attachment, as reported to [`AttachmentSink::report_omission`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub omissions: Vec<String>,
}

impl Attachment {
    /// The kind of database; `None` if this is not a dump, or its engine is unknown to this version.
    pub fn engine(&self) -> Option<DatabaseEngine> {
        self.engine.as_deref().and_then(DatabaseEngine::parse)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttachedFile {
    /// The path relative to the attachment's directory.
    pub path: String,
    pub bytes: u64,
    /// The file's purpose, as defined by the contributor, such as `globals` or `dump`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub role: String,
    /// The item that the file belongs to, such as a database name.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub subject: String,
}

/// The effect of an incomplete attachment on the backup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Necessity {
    /// No snapshot is made.
    #[default]
    Required,
    /// The snapshot counts as partial.
    Expected,
    /// Only a warning is given.
    Optional,
}

/// Why an attachment is incomplete, as a sentence that names the failed part.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ContributeError(pub String);

/// Contents that are read straight into the backup's buffer.
pub trait ContentSource {
    /// Appends up to `max_bytes` to `out`, and returns their number; 0 at the end.
    fn fill(&mut self, out: &mut Vec<u8>, max_bytes: usize) -> io::Result<usize>;

    /// Called at the end. True if later backups may reuse these contents until the file's metadata changes.
    fn is_cacheable(&self) -> bool {
        false
    }
}

/// Receives the files of one attachment. Paths are relative to its directory.
pub trait AttachmentSink {
    /// Stores all of `content` as `file`, and adds it to the attachment with its actual length. On failure,
    /// nothing of the file is kept. An error that does not come from `content` means that the whole backup
    /// has failed.
    fn put(&mut self, file: AttachedFile, content: &mut dyn Read) -> io::Result<u64>;

    /// Adds a directory of live files.
    fn put_directory(&mut self, path: &[u8], stat: &Stat) -> io::Result<()>;

    /// True if `directory` is the repository or another Lifeboat directory, which backups always exclude.
    fn is_lifeboat_dir(&self, directory: &Stat) -> bool;

    /// Adds a live file without reading it, if the last backup has read it with the same `stat`.
    fn put_unchanged(&mut self, path: &[u8], stat: &Stat) -> io::Result<bool>;

    /// Like [`AttachmentSink::put`], for one of the many files of a running server. It is not listed in the attachment's record,
    /// and may change while it is read. `stat` was taken before that.
    fn put_live(&mut self, path: &[u8], stat: &Stat, content: &mut dyn ContentSource) -> io::Result<u64>;

    /// Adds a directory of live files to the attachment's record.
    fn record_directory(&mut self, directory: AttachedFile);

    /// True if the repository has the file `name` in the WAL of the cluster `system_id`.
    fn has_wal_file(&self, system_id: u64, name: &str) -> io::Result<bool>;

    /// The position, in bytes, up to which the repository has that `timeline` of the cluster `system_id`.
    fn archived_wal_end(&self, system_id: u64, timeline: u32) -> io::Result<u64>;

    /// Why a recovery from this backup would refuse WAL that is signed with `key`, a slot's contents.
    fn check_archiver_key(&self, key: &[u8]) -> io::Result<Option<KeyRejection>>;

    /// Adds a warning that does not make the snapshot incomplete.
    fn warn(&mut self, text: &str);

    /// Warns that data may be missing, and marks the snapshot as incomplete.
    fn report_omission(&mut self, text: &str);

    /// True if an interrupt was requested. A contributor that waits without reading must check it regularly.
    fn is_interrupted(&self) -> bool;
}

/// Why WAL signed with a key would be rejected for a backup. The message completes a sentence that begins with "the
/// key".
#[derive(Debug, thiserror::Error)]
pub enum KeyRejection {
    #[error("{0}")]
    Unusable(&'static str),
    #[error("belongs to {key_host}, not to {backup_host} or its group")]
    OtherHost { key_host: String, backup_host: String },
}

/// A source of attachments. Does no work until the single call to [`Contributor::contribute`].
pub trait Contributor: Send {
    /// The metadata known in advance: at least kind, name and path.
    fn attachment(&self) -> Attachment;

    /// The effect of a failure.
    fn necessity(&self) -> Necessity;

    /// Writes everything to `sink` and completes `attachment`. If it fails, the files so far are kept.
    fn contribute(
        &mut self,
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError>;
}

/// The components of `path` below `/.lifeboat`; `None` if it is outside that directory or a name is invalid.
pub(crate) fn path_components(path: &str) -> Option<Vec<&str>> {
    let rest = path.strip_prefix('/')?.strip_prefix(DIRECTORY)?.strip_prefix('/')?;
    let names: Vec<&str> = rest.split('/').collect();
    names.iter().all(|name| is_valid_file_name(name)).then_some(names)
}

/// True if `name` is a valid file name.
pub fn is_valid_file_name(name: &str) -> bool {
    !name.is_empty()
        && name.len() <= limits::NAME_MAX_BYTES
        && name != "."
        && name != ".."
        && !name.contains(['/', '\0'])
}

/// The dumps that a recovery does not need, because the files are a point-in-time copy; `None` if they are not.
pub fn dumps_covered_by_files(attachments: &[Attachment]) -> Option<Vec<&str>> {
    let marker = attachments
        .iter()
        .filter(|one| one.fault.is_none())
        .find_map(|one| one.details.get(POINT_IN_TIME_KEY));
    marker.map(|names| names.lines().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_paths_below_the_directory_can_be_attached() {
        assert_eq!(path_components("/.lifeboat/databases/main"), Some(vec!["databases", "main"]));
        let outside =
            ["/.lifeboat", "/.lifeboat/", "/.lifeboat/a//b", "/.lifeboat/../etc", "/.lifeboats/a", "/a"];
        for path in outside {
            assert_eq!(path_components(path), None, "{path}");
        }
    }

    #[test]
    fn a_record_without_anything_optional_is_short_and_reads_back() {
        let attachment = Attachment { kind: "system".into(), name: "system".into(), ..Attachment::default() };
        let text = serde_json::to_string(&attachment).unwrap();
        assert_eq!(text, r#"{"kind":"system","name":"system","path":""}"#);
        assert_eq!(serde_json::from_str::<Attachment>(&text).unwrap(), attachment);
    }
}
