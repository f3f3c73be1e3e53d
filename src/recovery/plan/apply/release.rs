//! Releases mounts, arrays and loop devices at the end of a run.

use std::path::PathBuf;
use std::thread::sleep;
use std::time::{Duration, Instant};

use engine::sys::disk;
use engine::sys::parallel::lock;
use machine::action::CommandLine;

use crate::plan::apply::commands::StepRunner;
use crate::plan::apply::scheduler::{RunProgress, is_volatile};
use crate::plan::apply::shared::StepContext;
use crate::plan::artefact::StepWork;
use crate::plan::error::StepError;

/// How long to wait for a detach to take effect, as another program may still be reading the image.
const DETACH_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval for polling a loop device.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Releases the run's volatile steps in reverse order, and detaches images. Returns failures.
pub(crate) fn release(shared: &StepContext<'_>, progress: &RunProgress) -> Vec<String> {
    let mut warnings = Vec::new();
    let runner = shared.teardown_runner();
    let steps = &shared.context.plan.content.steps;
    for step in steps.iter().rev().filter(|step| is_volatile(step)) {
        let has_run = progress.times.contains_key(&step.id);
        let StepWork::Action(action) = &step.work else { continue };
        for command in action.release.iter().filter(|_| has_run) {
            warnings.extend(describe_failure(runner.run_checked(command), &format!("releasing {}", step.id)));
        }
    }
    let attached = std::mem::take(&mut *lock(&shared.attached));
    for device in attached {
        warnings.extend(detach(&runner, &device));
    }
    warnings
}

/// Detaches a loop device, and returns the reason if that fails. The kernel delays the detachment while a
/// file system on the device is mounted in any namespace; until then, a copy of the image may be incomplete.
fn detach(runner: &StepRunner<'_>, device: &str) -> Option<String> {
    let image = image_of(device);
    let result = runner.run_checked(&CommandLine::new(["losetup", "--detach", device]));
    if result.is_err() {
        return describe_failure(result, &format!("detaching {device}"));
    }
    let (image, started) = (image?, Instant::now());
    while image_of(device).as_ref() == Some(&image) {
        if started.elapsed() > DETACH_TIMEOUT {
            return Some(format!(
                "{device} is still attached to the image {} because it is in use, perhaps a mount in \
                 another namespace; do not copy or boot the image until `losetup` no longer lists it",
                image.display()
            ));
        }
        sleep(POLL_INTERVAL);
    }
    None
}

fn image_of(device: &str) -> Option<PathBuf> {
    disk::disk(device.strip_prefix("/dev/")?)?.backing_file
}

/// Describes the failure of `what`, if it failed.
pub(crate) fn describe_failure<T>(result: Result<T, StepError>, what: &str) -> Option<String> {
    match result.err()? {
        StepError::Failed { why, .. } => Some(format!("{what}: {why}")),
        StepError::Interrupted => Some(format!("{what}: interrupted")),
    }
}
