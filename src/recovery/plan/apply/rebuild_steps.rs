//! The rebuild steps that are not commands. Each returns its non-fatal problems: the machine will boot, but differs
//! from the original.

use std::path::{Path, PathBuf};

use engine::base::error_kind::chain;
use engine::restore::device::{DeviceProgress, DeviceTarget};
use engine::restore::guard::RestoreGuards;
use engine::text::format::size;
use machine::action::CommandLine;
use machine::capture::current_storage;
use machine::rebuild::inspect::BootInspection;

use crate::plan::apply::commands::StepRunner;
use crate::plan::artefact::FilesStep;
use crate::plan::error::StepError;
use crate::plan::files::{entry_at, new_browse_context};

/// Inspects the rebuilt disks and configuration. Fails if the machine would not boot.
pub(super) fn inspect(
    runner: &StepRunner<'_>,
    inspection: &BootInspection,
) -> Result<Vec<String>, StepError> {
    let (context, likeness, mut probe_output) = (runner.shared.context, &inspection.likeness, String::new());
    for node in &inspection.nodes {
        // One at a time: blkid stops at a device without a signature.
        probe_output.push_str(&runner.run(&CommandLine::new(["blkid", "-p", "-o", "export", node]))?.text());
    }
    let errors = inspection.find_problems(&probe_output).join("; ");
    if !errors.is_empty() {
        return Err(StepError::failed(format!("the machine would not boot: {errors}")));
    }
    let (rebuilt_storage, mut problems) = (current_storage(&probe_output, context.interrupt), Vec::new());
    for expected in &likeness.devices {
        let node = resolve(runner, &expected.node)?;
        problems.extend(
            expected.differences(
                rebuilt_storage
                    .devices
                    .iter()
                    .find(|one| Path::new(&one.name).canonicalize().is_ok_and(|own| own == node)),
            ),
        );
    }
    for file in files_mentioning(runner, &inspection.root, &["/etc"], &likeness.old_names)? {
        context
            .operator
            .note(&format!("{file} still refers to a disk or a network interface of the old machine"));
    }
    let hardware_specific = files_mentioning(
        runner,
        &inspection.root,
        &["/etc/netplan", "/etc/systemd/network"],
        &likeness.old_cards,
    )?;
    problems.extend(hardware_specific.iter().map(|file| {
        format!(
            "{file} refers to the driver or slot of an old network interface, and may not match the new one"
        )
    }));
    Ok(problems)
}

fn resolve(runner: &StepRunner<'_>, node: &str) -> Result<PathBuf, StepError> {
    let node = PathBuf::from(
        runner
            .shared
            .bind_devices(&CommandLine::new([node]))
            .map_err(|error| StepError::failed(chain(&error)))?
            .argv
            .concat(),
    );
    Ok(node.canonicalize().unwrap_or(node))
}

/// The files below the `directories` of `root` that contain one of `words`. LVM's files are skipped, because they only
/// record old metadata.
fn files_mentioning(
    runner: &StepRunner<'_>,
    root: &str,
    directories: &[&str],
    words: &[String],
) -> Result<Vec<String>, StepError> {
    if words.is_empty() {
        return Ok(Vec::new());
    }
    let grep = ["grep", "-rlsiFf-"]
        .map(str::to_owned)
        .into_iter()
        .chain(directories.iter().map(|path| format!("{root}{path}")));
    let output = runner.run(&CommandLine::new(grep).with_stdin(words.join("\n")))?.text();
    Ok(output
        .lines()
        .filter_map(|path| path.strip_prefix(root))
        .filter(|path| !path.starts_with("/etc/lvm/"))
        .map(str::to_owned)
        .collect())
}

/// Writes the saved disk `path` to `node`. Failures are not fatal: a guest's volume must not keep its host from
/// booting.
pub(super) fn restore_disk(
    runner: &StepRunner<'_>,
    path: &str,
    node: &str,
) -> Result<Vec<String>, StepError> {
    let (context, snapshot) = (runner.shared.context, runner.snapshot()?);
    let Some(entry) =
        entry_at(&new_browse_context(context.indexed, context.interrupt), &snapshot, path.as_ref())
    else {
        return Ok(vec![format!("{path} cannot be read from the snapshot")]);
    };
    let trust = context.safeguards.trust_for_files(context.indexed, &snapshot, &FilesStep::default());
    let guards = RestoreGuards { protected: &context.safeguards.protected, trust, user_excludes: &[] };
    let progress = DeviceProgress { monitor: context.monitor, interrupt: context.interrupt };
    let wrong_bytes =
        DeviceTarget::open(context.indexed, &entry, &resolve(runner, node)?, guards).and_then(|target| {
            target.write(&target.compare(progress)?, progress)?;
            Ok(target.compare(progress)?.bytes())
        });
    Ok(match wrong_bytes {
        _ if context.interrupt.is_set() => return Err(StepError::Interrupted),
        Ok(0) => Vec::from_iter(
            entry.fault.as_ref().map(|why| format!("{path} is incomplete in the snapshot: {why}")),
        ),
        Ok(bytes) => vec![format!(
            "{} of {path} differ from the snapshot; see `lifeboat check --read-data`",
            size(bytes)
        )],
        Err(error) => vec![format!("{path} was not restored: {}; see lifeboat-disks(7)", chain(&error))],
    })
}
