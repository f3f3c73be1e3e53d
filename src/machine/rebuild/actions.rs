//! Building blocks for the actions that create, activate and release devices.

use crate::action::{Action, Check, CommandLine, Stage};
use crate::model::storage::Device;
use crate::rebuild::stack::Stack;
use crate::script;

/// A persistent action in the `Disks` stage, which runs only once.
pub(super) fn made(
    stack: &Stack<'_>,
    device: &Device,
    id: String,
    title: String,
    commands: Vec<CommandLine>,
) -> Action {
    Action { destroys: stack.targets(&device.key), ..Action::new(id, title, Stage::Disks, commands) }
}

/// A volatile action that activates what `made` created, and is released at the end of the run.
pub(super) fn activation(id: String, title: String, made: &Action, commands: Vec<CommandLine>) -> Action {
    let needs = vec![made.id.clone()];
    Action { volatile: true, needs, ..Action::new(id, title, Stage::Disks, commands) }
}

/// A shell command that evaluates `test` with `words` as arguments, and runs `then` if it passes. If `then`
/// is empty, the command just returns the test's status. This keeps same-named devices of the running machine
/// from being released or mistaken for finished work.
pub(super) fn ours(test: &str, then: &str, words: &[&str]) -> CommandLine {
    let script = match then {
        "" => test.to_owned(),
        then => format!("if {test}; then {then}; fi"),
    };
    let fixed = ["sh".to_owned(), "-c".to_owned(), script];
    CommandLine::new(fixed.into_iter().chain(words.iter().map(|word| (*word).to_owned())))
}

/// Whether `$0` is a mount with the same contents as `$1`. `mountpoint` compares device numbers, so it does
/// not recognise a bind mount within one file system.
const IS_BOUND: &str = script!("boot/is_bound.sh").trim_ascii();

/// Makes the bind mount `action` volatile, so that it is unmounted at the end of the run.
pub(super) fn bound(action: Action, from: &str, place: &str) -> Action {
    let check = Some(Check::Succeeds(ours(IS_BOUND, "", &[place, from])));
    Action { check, volatile: true, release: vec![ours(IS_BOUND, "umount \"$0\"", &[place, from])], ..action }
}
