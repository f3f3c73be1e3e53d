//! Databases loaded by an earlier rescue. They may be in use by now, so they are only compared.

use std::collections::BTreeSet;

use crate::base::error_kind::ErrorKind;
use crate::base::monitor::Silent;
use crate::browse::reading::Reading;
use crate::cli::commands::database::restore::manifest_of;
use crate::cli::context::Context;
use crate::cli::exit::Failure;
use crate::cli::guarding::safeguards;
use crate::plan::load::{Inherited, Loader};
use crate::repo::read::IndexedRepository;
use crate::repo::snapshot::Snapshot;
use crate::repo::visible;
use crate::rescue::host::Host;
use crate::rescue::judge::left_out;
use crate::rescue::record::{Finding, Verdict};
use crate::rescue::state::{Loading, loaded};
use crate::rescue::whole::database_of;
use crate::system::database::restore::{Target, actions};
use crate::text::escape::shell;

/// Substring of the error from a load that would have to replace existing databases.
const EXISTS: &str = "these databases already exist:";
/// Prefix of the finding for a dump whose databases already exist.
pub const OCCUPIED: &str = "this dump was not loaded, because the server already has";
/// Prefix of every finding about a database loaded by an earlier rescue.
pub const BEFORE: &str = "it was loaded before";
/// Precedes the command in a finding about databases that are gone.
pub const LOAD: &str = "; to load: ";

/// The result of comparing a loaded database again.
struct Recomparison {
    differs: bool,
    /// Databases that the server no longer has.
    missing: Vec<String>,
    /// Whether a table is missing.
    lacks: bool,
    /// Whether the rows were compared rather than just counted.
    has_rows: bool,
    rows: u64,
}

/// Compares the databases that an earlier rescue loaded, and updates the results of `host`.
pub fn compare(host: &mut Host, context: &Context, indexed: &IndexedRepository) -> Result<(), Failure> {
    let known = loaded(&context.state_dir()?);
    let repository = indexed.repository();
    let reading =
        Reading { repository: indexed, monitor: &Silent, interrupt: context.interrupt()?, threads: 1 };
    for (id, name) in placed(host).intersection(&known) {
        let check = format!("database {name}");
        let Some(job) = host.jobs.iter_mut().find(|job| job.snapshots.iter().any(|own| own.id == *id)) else {
            continue;
        };
        let Some(finding) = job.findings.iter_mut().find(|finding| is_of(finding, &check)) else { continue };
        let snapshot = visible::find(repository.client(), repository.keyring(), &id.to_string())?;
        let again = match compared(&reading, &snapshot, name, context) {
            Ok(again) => again,
            Err(failure) => {
                finding.why = format!("{BEFORE}, and cannot be compared again: {}", failure.message());
                continue;
            }
        };
        if !again.missing.is_empty() {
            let only: Vec<String> = again.missing.iter().map(|name| shell(name)).collect();
            let command = format!(
                "lifeboat database restore {} {} --only {}",
                id.short(),
                shell(name),
                only.join(" --only ")
            );
            let verb = if only.len() == 1 { "is" } else { "are" };
            finding.verdict = Verdict::Partial;
            finding.why = format!("{BEFORE}, and {} {verb} now missing{LOAD}{command}", only.join(", "));
            continue;
        }
        if again.lacks {
            // Only the users know whether the table was dropped on purpose or lost.
            finding.verdict = Verdict::Partial;
            finding.why =
                format!("{BEFORE}, and a table of the dump is now missing; the database is left unchanged");
            continue;
        }
        job.findings.retain(|finding| !is_of(finding, &check));
        job.not_compared.retain(|what| *what != check);
        if again.differs {
            // The database was complete when loaded, so the differences are later changes.
            job.leave(check);
            continue;
        }
        job.not_compared.push(left_out(&check, again.has_rows));
        job.compared.databases += 1;
        job.compared.rows += again.rows;
        context.output.note(&format!("{check} of {} was loaded before, and compared again", job.name));
    }
    for finding in host.jobs.iter_mut().flat_map(|job| &mut job.findings) {
        let Some((_, names)) = finding.why.split_once(EXISTS) else { continue };
        let names = names.trim().replace('\n', ", ");
        finding.why = format!("{OCCUPIED} {names}, which may have newer data; nothing there was changed");
        if known.iter().any(|(_, name)| *name == finding.what) {
            finding.why.push_str(" (an earlier rescue loaded a dump with this name from another snapshot)");
        }
    }
    Ok(())
}

fn is_of(finding: &Finding, check: &str) -> bool {
    finding.check == check && finding.why.contains(EXISTS)
}

/// The dumps of `host` that have been loaded completely.
pub fn loaded_of(host: &Host) -> BTreeSet<Loading> {
    let mut all = placed(host);
    all.retain(|(id, name)| {
        let check = format!("database {name}");
        let mut own = host.jobs.iter().filter(|job| job.snapshots.iter().any(|own| own.id == *id));
        own.any(|job| job.judged().any(|judged| judged == (&check, Verdict::Passed)))
    });
    all
}

/// The dumps in the plan of `host` that are moved into place once fully loaded.
fn placed(host: &Host) -> BTreeSet<Loading> {
    let steps = host.plan.iter().flat_map(|plan| &plan.content.steps);
    let last = steps.filter(|step| step.id.contains(":place:"));
    last.filter_map(|step| Some((step.snapshot, database_of(step)?.to_owned()))).collect()
}

fn compared(
    reading: &Reading<'_>,
    snapshot: &Snapshot,
    name: &str,
    context: &Context,
) -> Result<Recomparison, Failure> {
    let dump = snapshot.attachments.iter().find(|dump| dump.name == name);
    let dump = dump.ok_or_else(|| Failure::new(ErrorKind::Damage, "its dump is gone"))?;
    let manifest = manifest_of(reading, snapshot, dump)?;
    let target = Target { resumes: true, snapshot: snapshot.id.short(), ..Target::default() };
    let actions =
        actions(dump, manifest.as_ref(), &target).map_err(|error| Failure::of(ErrorKind::Failed, &error))?;
    let safeguards = safeguards(&context.repository(None)?, context)?;
    let loader = Loader::new(*reading, snapshot, &safeguards);
    let rows = actions.iter().filter_map(|action| action.rows).sum();
    let mut again = Recomparison { differs: false, missing: Vec::new(), lacks: false, has_rows: false, rows };
    for action in actions.iter().filter(|action| action.id.contains(":verify")) {
        again.has_rows |= action.id.contains(":verify-rows:");
        match loader.execute(action, &Inherited::default()).map_err(Failure::from) {
            Ok(_) => {}
            Err(failure) if is_absent(failure.message()) => {
                again.missing.extend(action.id.split_once(":verify:").map(|(_, name)| name.to_owned()));
            }
            Err(failure) if is_dropped(failure.message()) => again.lacks = true,
            Err(failure) if failure.message().contains("the data differ from the dump") => {
                again.differs = true
            }
            Err(failure) => return Err(failure),
        }
    }
    Ok(again)
}

/// Whether a comparison failed because the server has no such database.
fn is_absent(message: &str) -> bool {
    message.contains("no rows returned for") || message.contains("Unknown database")
}

/// Whether a comparison failed because a table was dropped.
fn is_dropped(message: &str) -> bool {
    message.contains("relation ") && message.contains(" does not exist")
        || message.contains("' doesn't exist")
}
