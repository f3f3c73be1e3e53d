//! Reports the result of an import for each snapshot, and determines the exit status.

use context::Context;
use context::exit::{CommandOutcome, CommandResult};
use context::{locks, replicas};
use engine::base::error_kind::ErrorKind;
use engine::base::time::Timestamp;
use engine::remake::import::{self, ImportStatus};
use engine::repo::open::Repository;
use engine::text::{escape, format};
use serde::Serialize;

/// Maximum number of lost paths printed per snapshot.
const LOST_PATHS_SHOWN: usize = 10;

#[derive(Serialize)]
pub(crate) struct ImportRow {
    /// The snapshot's id in restic, or the archive's name.
    pub name: String,
    pub host: Option<String>,
    pub time: Option<Timestamp>,
    #[serde(flatten)]
    pub outcome: import::ImportOutcome,
    /// The name used in messages.
    #[serde(skip)]
    pub title: String,
}

pub(crate) struct ImportReport {
    pub from: String,
    pub dry_run: bool,
    pub read_bytes: Option<u64>,
    pub rows: Vec<ImportRow>,
}

impl ImportReport {
    /// Adds `row`, and shows it at once: an import may take days.
    pub(crate) fn add(&mut self, context: &Context, row: ImportRow) -> CommandResult {
        let (output, import::ImportOutcome { result, snapshot, stored_bytes, lost, .. }) =
            (&context.output, &row.outcome);
        let (title, id) = (&row.title, snapshot.map(|id| id.short()).unwrap_or_default());
        let line = match result {
            ImportStatus::Imported => {
                Some(format!("imported {title}: {id}, {} stored", format::size(*stored_bytes)))
            }
            ImportStatus::Planned => Some(format!("would import {title}")),
            ImportStatus::Present => {
                (output.verbose > 0).then(|| format!("{title} was imported before: {id}"))
            }
            ImportStatus::Incomplete => Some(format!("{title} was imported before, incomplete: {id}")),
            ImportStatus::Forgotten => {
                Some(format!("{title} was forgotten here; `lifeboat undelete {id}` recovers it"))
            }
            ImportStatus::Unreadable => None,
        };
        if let Some(line) = line.filter(|_| !output.json && !output.quiet) {
            output.text(&format!("{}\n", escape::text(&line)))?;
        }
        for loss in lost.named.iter().take(LOST_PATHS_SHOWN) {
            match result {
                ImportStatus::Unreadable => {
                    output.warning(&format!("{title} cannot be imported: {}", loss.why))
                }
                _ => output.warning(&format!("{id}:{}: {}", loss.path, loss.why)),
            }
        }
        if lost.count > LOST_PATHS_SHOWN as u64 {
            output.warning(&format!(
                "{id}: {} entries in total are incomplete or skipped",
                format::count(lost.count)
            ));
        }
        self.rows.push(row);
        Ok(CommandOutcome::Done)
    }

    fn count(&self, results: &[ImportStatus]) -> u64 {
        self.rows.iter().filter(|row| results.contains(&row.outcome.result)).count() as u64
    }

    /// Prints the summary, and renews the locks of the `repository` that was imported into.
    pub(crate) fn finish(&self, context: &Context, repository: &Repository) -> CommandResult {
        let Self { from, dry_run, read_bytes, rows } = self;
        let incomplete_count = rows.iter().filter(|row| row.outcome.lost.count > 0).count() as u64;
        let document = object! { schema: "lifeboat.import/1", from, dry_run, read_bytes, snapshots: rows };
        context.output.report(&document, || {
            let new = format::pluralize(
                self.count(&[ImportStatus::Imported, ImportStatus::Planned]),
                "snapshot",
                "snapshots",
            );
            let present_count = format::count(self.count(&[ImportStatus::Present, ImportStatus::Incomplete]));
            let incomplete_note = if incomplete_count > 0 {
                format!("; {incomplete_count} incomplete or unreadable")
            } else {
                String::new()
            };
            format!(
                "{new} {}, {present_count} already there{incomplete_note}\n",
                if *dry_run { "to import" } else { "imported" }
            )
        })?;
        if self.count(&[ImportStatus::Imported]) > 0 && !context.output.json {
            context.output.note(
                "no retention policy forgets imported snapshots, except with `lifeboat forget --imported`",
            );
        }
        let mut outcome = CommandOutcome::Done;
        if !*dry_run {
            locks::renew(context, repository, context.repository(None)?.lock_windows)?;
            outcome = replicas::finish(context, repository.client());
        }
        Ok(match incomplete_count {
            0 => outcome,
            _ if rows.iter().any(|row| row.outcome.is_damaged) => {
                context.output.warning(
                    "restic's repository is damaged, or `restic prune` ran meanwhile; after `restic repair index`, \
                     or with an intact copy, repeat this command to complete the import",
                );
                CommandOutcome::Reported(ErrorKind::Damage)
            }
            _ => CommandOutcome::Reported(ErrorKind::Partial),
        })
    }
}
