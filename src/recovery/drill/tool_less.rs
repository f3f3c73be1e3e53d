//! A recovery without Lifeboat: a Python script, which every copy of the program can print, restores a
//! snapshot with `age` and `zstd` alone. Databases remain dumps, which are compared as files.

use std::path::Path;
use std::time::Instant;

use engine::browse::reading::Reading;
use engine::repo::snapshot::Snapshot;
use engine::restore::guard::trust::Withheld;
use engine::restore::options::{OwnerMode, OwnerPolicy};
use engine::restore::plan::owners::Resolver;
use engine::sys::command::{Input, Invocation};
use engine::sys::file::atomic_write;
use engine::sys::parallel;
use engine::sys::process;

use crate::drill::error::DrillError;
use crate::drill::prepare::note_gaps;
use crate::rescue::compare::{Part, compare};
use crate::rescue::context::Context;
use crate::rescue::judge::{NEVER_COMPARED, age, note};
use crate::rescue::record::{FILES, Rehearsal, Verdict};
use crate::rescue::whole::of_nothing;

/// The inputs for a recovery without Lifeboat.
pub struct Tools<'a> {
    pub repository: &'a Path,
    /// An age identity that opens the repository.
    pub identity: &'a Path,
    /// The text of `restore.py`.
    pub script: &'a str,
}

/// Restores and compares `snapshot`; `number` makes the name of its directory unique.
pub fn rehearse(
    context: &Context<'_>,
    tools: &Tools<'_>,
    snapshot: &Snapshot,
    number: usize,
) -> Result<Rehearsal, DrillError> {
    let deed = "restore.py restores its devices and setuid files as they are";
    context.safeguards.admit_author(context.indexed, snapshot, deed).map_err(DrillError::Unfit)?;
    let mut rehearsal = of_nothing(snapshot);
    rehearsal.rpo_seconds = age(&rehearsal, context.clock.now());
    let (script, root) = (context.scratch.join("restore.py"), context.scratch.join(number.to_string()));
    atomic_write(&script, tools.script.as_bytes())?;
    let id = snapshot.id.to_string();
    let words = [script.as_os_str(), tools.repository.as_os_str(), tools.identity.as_os_str()];
    let words = ["-B".as_ref()].into_iter().chain(words).chain([id.as_ref(), root.as_os_str()]);
    let begun = Instant::now();
    let finished = Invocation::new("python3", words).run(Input::Nothing, Some(context.interrupt))?;
    rehearsal.machine_seconds = begun.elapsed().as_secs_f64();
    (rehearsal.rto_seconds, rehearsal.target) = (rehearsal.machine_seconds, root.display().to_string());
    if root.is_dir() {
        let part = Part {
            snapshot,
            from: None,
            paths: &[],
            root,
            exclude: &[],
            sample: None,
            is_root: process::is_root(),
            has_devices: true,
            withheld: Withheld::NOTHING,
            owners: Resolver::new(&OwnerPolicy { mode: OwnerMode::Numeric, ..OwnerPolicy::default() }),
        };
        let (monitor, interrupt) = (context.monitor, context.interrupt);
        let reading =
            Reading { repository: context.indexed, monitor, interrupt, threads: parallel::workers(0) };
        let begun = Instant::now();
        note(&part, compare(&reading, &part)?, &mut rehearsal);
        rehearsal.compare_seconds = begun.elapsed().as_secs_f64();
    }
    if !finished.is_success() && rehearsal.findings.is_empty() {
        rehearsal.find(Verdict::Partial, FILES, "restore.py", finished.describe());
    }
    note_gaps(snapshot, &mut rehearsal);
    for dump in &snapshot.attachments {
        rehearsal.not_compared.push(format!("{} {}: compared as files, not loaded", dump.kind, dump.name));
    }
    rehearsal.not_compared.push(NEVER_COMPARED.into());
    Ok(rehearsal)
}

/// The script that restores without Lifeboat. Embedded so that it can always be saved with the key.
pub const RESTORE_SCRIPT: &str = include_str!("restore.py");
