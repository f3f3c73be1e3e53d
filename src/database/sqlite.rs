//! SQLite: an exact copy of the file, made by the backup interface of the `sqlite3` program.
//!
//! The SQL that `.dump` writes is not exact: it truncates strings at the first NUL byte, loses very small
//! numbers, and cannot be loaded without the application's own functions and collations. The copy has the
//! same pages as the file, so it deduplicates well and keeps row ids and all settings.
//!
//! The copy occupies space in a temporary directory until it is stored. In return, writers wait only for the
//! local copy, not for compression and upload, and in WAL mode they do not wait at all. The integrity check
//! runs on the copy, so it blocks nobody.

mod load;

pub mod busy;
pub mod integrity;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use engine::base::hex::percent_encode_except;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::{Attachment, AttachmentSink, ContributeError};
use engine::repo::snapshot::engine::DatabaseEngine;
use engine::repo::tree::sqlite::{LOG_FORMATS, torn_paths};
use engine::sys::meta::owners::OwnerCache;
use engine::sys::space::free;
use engine::text::{escape, format};
use machine::action::{CommandLine, PlanAction};
use machine::script;

use crate::caveats;
use crate::client::{DumpSource, attached_file, io_context};
use crate::driver::{DatabaseDriver, EngineProperties, RestoreCapability, SqlQuery};
use crate::manifest::{DatabaseEntry, DumpManifest};
use crate::restore::{LoadPlanner, LoadRequestError};
use crate::spec::file_name;

/// The role of an exact copy. Older snapshots have SQL text instead, with the role `dump`.
const COPY_ROLE: &str = "copy";
/// Finds all damage that SQLite can recognise.
const INTEGRITY_CHECK: &str = "PRAGMA integrity_check";
/// Separates the integrity check's results from the database copy in the script's output.
const COPY_MARKER: &str = "--lifeboat-copy-follows--";

/// Uses the program `$1` to copy the database `$2` into the directory `$3`, and runs the query `$4` on the
/// copy. Prints the query's results, a marker, and then the copy. Also removes the leftovers of killed runs.
///
/// If the query cannot run at all, it runs for each table, so that one table does not hide damage in others.
///
/// A single read transaction covers the whole copy; otherwise every write would restart it.
const SCRIPT: &str = script!("sqlite/script.sh");

impl DumpSource {
    pub(super) fn dump_sqlite(
        &self,
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        let (server, path) = (&self.spec.server, &self.spec.path);
        let version = self.version_of("sqlite3")?;
        attachment.tool = Some(format!("sqlite3 {}", version.split_whitespace().next().unwrap_or_default()));
        let display_path = path.display().to_string();
        let metadata = fs::metadata(path).map_err(io_context(&display_path))?;
        let owners = OwnerCache::new();
        let user = owners.user_name(metadata.uid()).unwrap_or_else(|| metadata.uid().to_string().into());
        let group = owners.group_name(metadata.gid()).unwrap_or_else(|| metadata.gid().to_string().into());
        attachment.details.insert("owner".into(), format!("{user}:{group}"));
        attachment.details.insert("mode".into(), format!("{:o}", metadata.mode() & 0o777));
        self.check_scratch_space(metadata.len())?;
        if let Ok(link_target) = fs::read_link(path) {
            let description = "its path is a symbolic link, and is restored as a regular file (specify the link's target instead)";
            caveats::record(
                attachment,
                sink,
                description,
                &[format!("{display_path} -> {}", link_target.display())],
            );
        }

        let program = server.invocation("sqlite3", [""]).program;
        let query = if self.spec.verify { INTEGRITY_CHECK } else { "" };
        let args = ["-c", SCRIPT, "sh"].map(OsString::from).into_iter();
        let args = args.chain([program, uri(path), self.spec.scratch_dir.clone().into()]);
        let args = args.chain([query, COPY_MARKER].map(OsString::from));
        let mut session = self.start_without_stdin(server.invocation("/bin/sh", args))?;
        let mut findings = Vec::new();
        loop {
            match session.next_line().map_err(io_context(&display_path))? {
                line if line == COPY_MARKER => break,
                // Skip the indented lines with which newer versions point to an error in the query.
                line if line.starts_with(' ') => {}
                line => findings.push(line),
            }
        }
        let stem = path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
        let name = file_name(&stem);
        sink.put(attached_file(&name, COPY_ROLE, &stem), &mut session).map_err(io_context(&display_path))?;
        let is_intact = findings == ["ok"];
        if !is_intact && !findings.is_empty() {
            let text = format!("{display_path}: {INTEGRITY_CHECK} reports: {}", findings.join("; "));
            if !findings.iter().all(|line| is_benign_finding(line)) {
                return Err(ContributeError(format!("the database is damaged: {text}")));
            }
            sink.warn(&format!("database {}: {text}", self.spec.name));
        }
        let mut manifest = DumpManifest::of(attachment);
        manifest.restore.push(format!("{name} is the database itself: copy it into place"));
        let expect = is_intact.then(|| (INTEGRITY_CHECK.to_owned(), "ok".to_owned()));
        let expect = BTreeMap::from_iter(expect);
        manifest.databases.push(DatabaseEntry { name: stem, file: name, expect, ..DatabaseEntry::default() });
        manifest.put(sink)
    }

    /// Fails early if the temporary directory has no space for the copy.
    fn check_scratch_space(&self, bytes: u64) -> Result<(), ContributeError> {
        let scratch_dir = &self.spec.scratch_dir;
        let free_bytes = free(scratch_dir)
            .map_err(|error| ContributeError(format!("{error}: {}", error.source)))?
            .free_bytes;
        if free_bytes > bytes {
            return Ok(());
        }
        Err(ContributeError(format!(
            "copying the database needs {}, but {} has only {} free: set TMPDIR to a directory with more space",
            format::size(bytes),
            scratch_dir.display(),
            format::size(free_bytes)
        )))
    }
}

/// True for findings that do not indicate corruption: constraint violations, and checks that need the
/// application's own functions, collations, tokenizers or modules.
fn is_benign_finding(finding: &str) -> bool {
    let application_messages = [
        "no such collation sequence",
        "unknown function",
        "no such function",
        "no such tokenizer",
        "unknown tokenizer",
        "no such module",
        "error in tokenizer constructor",
        "vtable constructor failed",
        // Version 3.53 reports a missing tokenizer only this way. Damage has another code, and each table is checked alone.
        "SQL logic error",
    ];
    finding.starts_with("CHECK constraint failed")
        || ["NULL value in ", "TEXT value in ", "NUMERIC value in "]
            .iter()
            .any(|start| finding.starts_with(start))
        || application_messages.iter().any(|mark| finding.contains(mark))
}

/// Patterns for the files that `snapshot` copied while they were being written, and that a SQLite dump replaces.
pub fn torn_files(snapshot: &Snapshot) -> Vec<String> {
    let dumps = snapshot.attachments.iter().filter(|dump| dump.fault.is_none());
    // A restore that skips a database also skips its journal and WAL, so they must not be expected.
    let with_logs =
        |path: String| LOG_FORMATS.map(|(end, _)| format!("{path}{end}")).into_iter().chain([path]);
    dumps.flat_map(torn_paths).flat_map(with_logs).map(|path| escape::glob(&path)).collect()
}

/// Converts `path` to a URI that never creates the file. `-readonly` is not used, because it cannot read an
/// idle WAL database (the log would have to be created) or a database whose last writer crashed.
fn uri(path: &Path) -> OsString {
    format!("file:{}?mode=rw", percent_encode_except(path.as_os_str().as_bytes(), b"/._-")).into()
}

pub(crate) struct SqliteDriver;

impl DatabaseDriver for SqliteDriver {
    fn dump(
        &self,
        source: &DumpSource,
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        source.dump_sqlite(attachment, sink)
    }

    fn load(&self, planner: &LoadPlanner<'_>) -> Result<Vec<PlanAction>, LoadRequestError> {
        planner.sqlite_actions()
    }

    fn properties(&self) -> EngineProperties {
        EngineProperties {
            capabilities: &[RestoreCapability::Rename, RestoreCapability::Tables, RestoreCapability::Accept],
            clients: &["sqlite3"],
            dialect: Some((DatabaseEngine::Sqlite, "1")),
            ..EngineProperties::default()
        }
    }

    fn query_command(&self, query: &SqlQuery<'_>) -> Option<CommandLine> {
        Some(CommandLine::new(["sqlite3", "-readonly", "-batch", query.database?, query.sql]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_becomes_a_uri_that_makes_no_file() {
        assert_eq!(uri(Path::new("/srv/a b?c.db")), "file:/srv/a%20b%3Fc.db?mode=rw");
    }

    #[test]
    fn damage_is_told_from_contents_that_break_a_rule() {
        let harmless =
            ["CHECK constraint failed in t", "Error: in prepare, unknown function: f()", "NULL value in t.a"];
        assert!(harmless.iter().all(|line| is_benign_finding(line)));
        let damage = [
            "*** in database main ***",
            "row 3 missing from index i",
            "Error: database disk image is malformed",
        ];
        assert!(damage.iter().all(|line| !is_benign_finding(line)));
    }
}
