//! Building blocks for the actions that create, activate and release devices.

use crate::action::{CommandLine, DoneCheck, PlanAction, RestoreStage};
use crate::model::storage::StorageDevice;
use crate::rebuild::stack::DeviceStack;
use crate::script;

/// A persistent action in the `Disks` stage, which runs only once.
pub(super) fn creation(
    stack: &DeviceStack<'_>,
    device: &StorageDevice,
    id: String,
    title: String,
    commands: Vec<CommandLine>,
) -> PlanAction {
    PlanAction {
        destroys: stack.targets(&device.key),
        ..PlanAction::new(id, title, RestoreStage::Disks, commands)
    }
}

/// A volatile action that activates what `create_action` created, and is released at the end of the run.
pub(super) fn activation(
    id: String,
    title: String,
    create_action: &PlanAction,
    commands: Vec<CommandLine>,
) -> PlanAction {
    let needs = vec![create_action.id.clone()];
    PlanAction { volatile: true, needs, ..PlanAction::new(id, title, RestoreStage::Disks, commands) }
}

/// A shell command that evaluates `test` with `words` as arguments, and runs `then` if it passes. If `then`
/// is empty, the command just returns the test's status. This keeps same-named devices of the running machine
/// from being released or mistaken for finished work.
pub(super) fn guarded_command(test: &str, then: &str, words: &[&str]) -> CommandLine {
    let script = match then {
        "" => test.to_owned(),
        then => format!("if {test}; then {then}; fi"),
    };
    let prefix = ["sh".to_owned(), "-c".to_owned(), script];
    CommandLine::new(prefix.into_iter().chain(words.iter().map(|word| (*word).to_owned())))
}

/// Whether `$0` is a mount with the same contents as `$1`. `mountpoint` compares device numbers, so it does
/// not recognise a bind mount within one file system.
const IS_BOUND_SCRIPT: &str = script!("boot/is_bound.sh").trim_ascii();

/// Makes the bind mount `action` volatile, so that it is unmounted at the end of the run.
pub(super) fn volatile_bind(action: PlanAction, from: &str, mount_point: &str) -> PlanAction {
    let check = Some(DoneCheck::Succeeds(guarded_command(IS_BOUND_SCRIPT, "", &[mount_point, from])));
    PlanAction {
        check,
        volatile: true,
        release: vec![guarded_command(IS_BOUND_SCRIPT, "umount \"$0\"", &[mount_point, from])],
        ..action
    }
}
