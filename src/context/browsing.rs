//! Helpers for commands that browse snapshots: opening the repository and printing entries.
//!
//! With `--json`, long output is one JSON object per line; `find` and `diff` end with a line of counts.

use std::cell::RefCell;
use std::collections::HashMap;
use std::io::{self, Write};
use std::path::Path;

use config::values::SnapshotPath;
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::base::time::Clock as _;
use engine::browse::browse_context::{BrowseContext, root_of};
use engine::browse::path::SnapPath;
use engine::browse::row::{EntryRow, decode_path};
use engine::browse::walk::{UnreadableDirs, look_up_following};
use engine::repo::open::prefetch::OpenPurpose;
use engine::repo::read::IndexedRepository;
use engine::repo::read::damage::{self, DamageSavedTo, KnownDamage};
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::name::SnapshotName;
use engine::repo::tree::{EntryKind, TreeEntry};
use engine::sys::clock::SystemClock;
use engine::sys::parallel;
use engine::text::{escape, format};

use crate::Context;
use crate::console::ProgressDisplay;
use crate::exit::{CommandOutcome, Failure};
use crate::missing_path::expect_path;
use crate::opening;
use crate::selection::{self, FilterArgs};

/// Maximum number of unreadable directories reported by name.
const REASONS_LISTED_MAX: usize = 3;

/// An opened repository with its index, and the progress display.
pub struct BrowseSession<'a> {
    context: &'a Context,
    indexed: IndexedRepository,
    progress: Box<dyn ProgressDisplay>,
    /// The snapshots chosen so far, by name, so that each choice is reported once.
    chosen_snapshots: RefCell<HashMap<String, Snapshot>>,
    /// Whether damage that it finds is recorded at its end.
    pub records_damage: bool,
}

impl<'a> BrowseSession<'a> {
    /// Opens the repository with a key of at least `role`. `operation` names the operation in errors.
    pub fn new(context: &'a Context, role: Role, operation: &str) -> Result<Self, Failure> {
        context.interrupt()?;
        let repository = opening::with_role(context, None, role, operation)?;
        let indexed = repository.load_for_reading(OpenPurpose::Other)?;
        Ok(Self {
            context,
            indexed,
            progress: context.output.progress(),
            chosen_snapshots: RefCell::default(),
            records_damage: true,
        })
    }

    pub fn browse_context(&self) -> Result<BrowseContext<'_>, Failure> {
        Ok(BrowseContext {
            repository: &self.indexed,
            monitor: &*self.progress,
            interrupt: self.context.interrupt()?,
            threads: parallel::worker_count(0),
        })
    }

    /// Finds the snapshot called `name`. Notes about the selection are printed only once.
    pub fn snapshot(&self, name: &SnapshotName, filter: &FilterArgs) -> Result<Snapshot, Failure> {
        self.snapshot_for((name, None), filter)
    }

    /// Like [`Self::snapshot`], for a command that wants only a path of it.
    pub fn snapshot_for(
        &self,
        target: (&SnapshotName, Option<&Path>),
        filter: &FilterArgs,
    ) -> Result<Snapshot, Failure> {
        let key = format!("{}:{:?}", target.0, target.1);
        if let Some(snapshot) = self.chosen_snapshots.borrow().get(&key) {
            return Ok(snapshot.clone());
        }
        let snapshot = selection::choose_for(self.context, &self.browse_context()?, target, filter)?;
        self.chosen_snapshots.borrow_mut().insert(key, snapshot.clone());
        Ok(snapshot)
    }

    /// Finds the snapshot and the path in `snapshot_path`; the path must exist.
    pub fn resolve_path(
        &self,
        snapshot_path: &SnapshotPath,
        filter: &FilterArgs,
    ) -> Result<(Snapshot, SnapPath), Failure> {
        let snapshot = self.snapshot_for((&snapshot_path.snapshot, snapshot_path.path.as_deref()), filter)?;
        let path = expect_path(self.context, &self.browse_context()?, &snapshot, (snapshot_path, filter))?;
        Ok((snapshot, path))
    }

    /// The named snapshots, oldest first; without names, all that `filter` matches.
    pub fn snapshots(&self, names: &[SnapshotName], filter: &FilterArgs) -> Result<Vec<Snapshot>, Failure> {
        Ok(selection::select(self.context, self.indexed.repository(), names, filter)?.snapshots)
    }

    /// The newest snapshot of each job on each host.
    pub fn newest_of_each(&self) -> Result<Vec<Snapshot>, Failure> {
        let no_filter = FilterArgs::default();
        let snapshot_list = selection::select(self.context, self.indexed.repository(), &[], &no_filter)?;
        let now = SystemClock.now();
        snapshot_list.date_warnings(now).iter().for_each(|warning| self.context.output.warn(warning));
        Ok(snapshot_list.newest_of_each(now).into_iter().cloned().collect())
    }

    /// Names another snapshot for which `predicate` is true; see `selection::suggest_other`.
    pub fn suggest_other(&self, predicate: impl Fn(&Snapshot) -> bool) -> Option<String> {
        selection::suggest_other(self.indexed.repository(), predicate)
    }

    pub fn finish(&self) {
        self.progress.finish();
    }

    /// Ends the progress display, and reports unreadable directories.
    pub fn finish_with_unreadable(&self, unreadable: &UnreadableDirs) {
        self.progress.finish();
        if unreadable.count == 0 {
            return;
        }
        let listed: Vec<&str> =
            unreadable.reasons.iter().take(REASONS_LISTED_MAX).map(String::as_str).collect();
        let more = match unreadable.count - listed.len() as u64 {
            0 => String::new(),
            more => format!("; and {} more", format::count(more)),
        };
        let listed = listed.join("; ");
        self.context.report_damage(&format!("skipped: {listed}{more}; `lifeboat check` lists the damage"));
    }
}

impl Drop for BrowseSession<'_> {
    /// Records newly found damage, however the command ends.
    fn drop(&mut self) {
        if self.records_damage {
            save_new_damage(self.context, &self.indexed);
        }
    }
}

/// The entry at `path` in `snapshot`, or what it leads to if it is a link; `None` for the root.
pub fn resolve_entry(
    browse_context: &BrowseContext<'_>,
    snapshot: &Snapshot,
    path: &Path,
) -> Result<Option<TreeEntry>, Failure> {
    Ok(look_up_following(browse_context, &root_of(snapshot)?, &selection::path_of(Some(path))?)?)
}

/// The path of a row as listings print it. It is made from the exact bytes, so that it matches its file as a pattern.
pub fn listed_path(text: &str, base64: Option<&str>) -> String {
    escape::bytes(&decode_path(text, base64))
}

/// Prints one entry, as text or as one JSON object.
pub fn write_row(out: &mut dyn Write, row: &EntryRow, json: bool, long: bool) -> io::Result<()> {
    if json {
        serde_json::to_writer(&mut *out, row)?;
        return out.write_all(b"\n");
    }
    let path = listed_path(&row.path, row.path_base64.as_deref());
    if !long {
        return writeln!(out, "{path}");
    }
    let owner = row.user.clone().unwrap_or_else(|| row.uid.to_string());
    let group = row.group.clone().unwrap_or_else(|| row.gid.to_string());
    let target = row.target.as_deref().map(|to| format!(" -> {}", escape::text(to))).unwrap_or_default();
    writeln!(
        out,
        "{}{} {:<8} {:<8} {:>12} {} {path}{target}",
        type_letter(row.kind),
        mode_text(row.mode),
        escape::text(&owner),
        escape::text(&group),
        row.size,
        format::timestamp(row.mtime),
    )
}

fn type_letter(kind: EntryKind) -> char {
    match kind {
        EntryKind::File => '-',
        EntryKind::Dir => 'd',
        EntryKind::Symlink => 'l',
        EntryKind::Fifo => 'p',
        EntryKind::Socket => 's',
        EntryKind::CharDev => 'c',
        EntryKind::BlockDev => 'b',
    }
}

/// Permission bits as `ls -l` shows them.
fn mode_text(mode: u32) -> String {
    let mut text = String::with_capacity(9);
    for (shift, special, with, without) in
        [(6, 0o4000, 's', 'S'), (3, 0o2000, 's', 'S'), (0, 0o1000, 't', 'T')]
    {
        let bits = mode >> shift;
        text.push(if bits & 4 != 0 { 'r' } else { '-' });
        text.push(if bits & 2 != 0 { 'w' } else { '-' });
        text.push(match (bits & 1 != 0, mode & special != 0) {
            (true, true) => with,
            (false, true) => without,
            (true, false) => 'x',
            (false, false) => '-',
        });
    }
    text
}

/// Saves the known damage: in the repository if the key allows it, otherwise on this machine.
pub fn save_damage(context: &Context, indexed: &IndexedRepository, known_damage: &KnownDamage) {
    let (repository, previous_damage) = (indexed.repository(), indexed.damage());
    let saved_to = damage::save(
        repository,
        previous_damage,
        known_damage,
        &selection::event_host(context),
        context.clock.now(),
    );
    let text = match saved_to {
        Ok(DamageSavedTo::Repository) => return,
        Ok(DamageSavedTo::StateDir(error)) => {
            let why = Failure::from_error(error.kind(), &error);
            format!("the damage found is recorded on this machine only: {}", why.message())
        }
        Err(error) => {
            let why = Failure::from_error(error.kind(), &error);
            format!(
                "the damage found cannot be recorded, so backups will rely on damaged packs: {}",
                why.message()
            )
        }
    };
    context.output.warning(&text);
}

/// Records damage found while reading from `indexed`, if it was not known before.
pub fn save_new_damage(context: &Context, indexed: &IndexedRepository) {
    // Damage seen with `--as-of` says nothing about the repository's current state.
    if context.global.as_of.is_none()
        && let Some(known) = indexed.updated_damage(context.clock.now())
    {
        save_damage(context, indexed, &known);
    }
}

/// The outcome of a command that has already printed its totals, and found `missing` chunks without a pack.
pub fn outcome_for_missing(missing: u64, context: &Context) -> CommandOutcome {
    if missing == 0 {
        return CommandOutcome::Done;
    }
    let missing = format::pluralize(missing, "chunk is", "chunks are");
    let failure = Failure::new(ErrorKind::Damage, format!("{missing} in no known pack"))
        .hint("run `lifeboat check` to find out which files are affected");
    // Returning it would print a second JSON document.
    context.output.warn(&failure.to_text());
    CommandOutcome::Reported(ErrorKind::Damage)
}
