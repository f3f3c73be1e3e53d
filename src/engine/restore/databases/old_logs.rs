//! Finds SQLite logs that a crashed program left at the target and that are not in the snapshot.
//!
//! SQLite replays such a log the next time the database is opened. Replaying it onto a restored database
//! mixes two states or corrupts the file.

use std::collections::{BTreeMap, HashSet};
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::Read as _;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use crate::repo::tree::EntryKind;
use crate::repo::tree::sqlite::{LOG_HEADER_BYTES, database_of_log, is_log};
use crate::restore::error::DatabaseInUse;
use crate::restore::plan::RestorePlan;
use crate::restore::plan::items::EntryAction;
use crate::restore::summary::at_target;
use crate::sys::error::show_path;
use crate::sys::exact_path::path_of;
use crate::text::escape::shell;

/// The databases in `plan` that have a leftover log at the target.
pub(crate) fn find(plan: &RestorePlan) -> Vec<DatabaseInUse> {
    if plan.creates_target {
        return Vec::new();
    }
    let items = &plan.items;
    let items_of_kind = |is_dir: bool| {
        (0..items.len()).filter(move |number| (items.get(*number).kind == EntryKind::Dir) == is_dir)
    };
    // Maps each log's path to its database's path.
    let mut logs: BTreeMap<Vec<u8>, Vec<u8>> = BTreeMap::new();
    for directory in [Vec::new()].into_iter().chain(items_of_kind(true).map(|number| items.path(number))) {
        let full_path = plan.target.join(OsStr::from_bytes(directory.strip_prefix(b"/").unwrap_or_default()));
        for entry in fs::read_dir(full_path).into_iter().flatten().flatten() {
            let log = [&directory, &b"/"[..], entry.file_name().as_bytes()].concat();
            if let Some(database) = database_of_log(&log).filter(|_| has_changes(&entry.path(), &log)) {
                logs.insert(log.clone(), database.to_vec());
            }
        }
    }
    if logs.is_empty() {
        return Vec::new();
    }
    let mut restored = HashSet::new();
    for number in items_of_kind(false) {
        let path = items.path(number);
        logs.remove(&path);
        if !matches!(items.get(number).action, EntryAction::Kept | EntryAction::Refuse | EntryAction::Lost) {
            restored.insert(path);
        }
    }
    plan.deletions.iter().for_each(|deletion| drop(logs.remove(&deletion.path(items))));
    logs.retain(|_, main| restored.contains(main));
    let describe = |(log, database): (Vec<u8>, Vec<u8>)| {
        let description = format!(
            "{} may contain the newest changes of a database, and would be applied to the restored file",
            show_path(&at_target(&plan.target, &log))
        );
        let file = plan.target.join(OsStr::from_bytes(database.strip_prefix(b"/").unwrap_or(&database)));
        let next_step = if file.exists() {
            format!(
                "apply the log with `sqlite3 {} .schema`, and copy the database if you need those changes",
                shell(&file.to_string_lossy())
            )
        } else {
            "its database is missing; move the log to another directory".into()
        };
        let [relative_path, log] = [database, log].map(path_of);
        DatabaseInUse { paths: vec![relative_path.clone(), log], relative_path, description, hint: next_step }
    };
    logs.into_iter().map(describe).collect()
}

fn has_changes(file: &Path, log: &[u8]) -> bool {
    let mut header = [0; 8];
    let is_long =
        fs::symlink_metadata(file).is_ok_and(|stat| stat.is_file() && stat.len() > LOG_HEADER_BYTES);
    is_long
        && File::open(file).and_then(|mut file| file.read_exact(&mut header)).is_ok()
        && is_log(log, &header)
}
