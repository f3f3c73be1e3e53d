//! A recovery without Lifeboat: a Python script, which every copy of the program can print, restores a
//! snapshot with `age` and `zstd` alone. Databases remain dumps, which are compared as files.

use std::path::Path;
use std::time::Instant;

use engine::browse::browse_context::BrowseContext;
use engine::repo::snapshot::Snapshot;
use engine::restore::guard::trust::WithheldFeatures;
use engine::restore::options::{OwnerMode, OwnerPolicy};
use engine::restore::plan::owners::OwnerResolver;
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::file::atomic_write;
use engine::sys::parallel;
use engine::sys::process;

use crate::drill::error::DrillError;
use crate::drill::prepare::report_gaps;
use crate::rescue::compare::{RestoredTree, compare};
use crate::rescue::components::empty_result;
use crate::rescue::context::RescueContext;
use crate::rescue::evaluate::{NEVER_COMPARED, data_age_seconds, record_comparison};
use crate::rescue::record::{FILES_CHECK, JobRecovery, RecoveryVerdict};

/// The inputs for a recovery without Lifeboat.
pub struct ScriptInputs<'a> {
    pub repository: &'a Path,
    /// An age identity that opens the repository.
    pub identity: &'a Path,
    /// The text of `restore.py`.
    pub script: &'a str,
}

/// Restores and compares `snapshot`; `number` makes the name of its directory unique.
pub fn run_script_drill(
    context: &RescueContext<'_>,
    inputs: &ScriptInputs<'_>,
    snapshot: &Snapshot,
    number: usize,
) -> Result<JobRecovery, DrillError> {
    let privilege = "restore.py restores its devices and setuid files unchanged";
    context
        .safeguards
        .authorize_author(context.indexed, snapshot, privilege)
        .map_err(DrillError::Infeasible)?;
    let mut recovery = empty_result(snapshot);
    recovery.rpo_seconds = data_age_seconds(&recovery, context.clock.now());
    let (script, root) = (context.scratch.join("restore.py"), context.scratch.join(number.to_string()));
    atomic_write(&script, inputs.script.as_bytes())?;
    let id = snapshot.id.to_string();
    let args = [script.as_os_str(), inputs.repository.as_os_str(), inputs.identity.as_os_str()];
    let args = ["-B".as_ref()].into_iter().chain(args).chain([id.as_ref(), root.as_os_str()]);
    let started = Instant::now();
    let output = Invocation::new("python3", args).run(ChildInput::Nothing, Some(context.interrupt))?;
    recovery.machine_seconds = started.elapsed().as_secs_f64();
    (recovery.rto_seconds, recovery.target) = (recovery.machine_seconds, root.display().to_string());
    if root.is_dir() {
        let restored_tree = RestoredTree {
            snapshot,
            from: None,
            paths: &[],
            root,
            exclude: &[],
            sample: None,
            is_root: process::is_root(),
            has_devices: true,
            withheld_features: WithheldFeatures::NOTHING,
            owners: OwnerResolver::new(&OwnerPolicy { mode: OwnerMode::Numeric, ..OwnerPolicy::default() }),
        };
        let (monitor, interrupt) = (context.monitor, context.interrupt);
        let browse_context = BrowseContext {
            repository: context.indexed,
            monitor,
            interrupt,
            threads: parallel::worker_count(0),
        };
        let started = Instant::now();
        record_comparison(&restored_tree, compare(&browse_context, &restored_tree)?, &mut recovery);
        recovery.compare_seconds = started.elapsed().as_secs_f64();
    }
    if !output.is_success() && recovery.findings.is_empty() {
        recovery.report(RecoveryVerdict::Partial, FILES_CHECK, "restore.py", output.describe());
    }
    report_gaps(snapshot, &mut recovery);
    for dump in &snapshot.attachments {
        recovery.not_compared.push(format!("{} {}: compared as files, not loaded", dump.kind, dump.name));
    }
    recovery.not_compared.push(NEVER_COMPARED.into());
    Ok(recovery)
}

/// The script that restores without Lifeboat. Embedded so that it can always be saved with the key.
pub const RESTORE_SCRIPT: &str = include_str!("restore.py");
