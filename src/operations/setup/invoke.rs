//! Calls this program the way a timer does, so that a setup tests what will really run.

use std::ffi::OsString;

use config::environment;
use context::Context;
use context::exit::Failure;
use engine::sys::command::{ChildInput, CommandOutput, Invocation};

/// Environment variables that would override the configured repository or key.
pub(super) const OVERRIDING_VARIABLES: [&str; 5] = [
    "LIFEBOAT_REPO",
    "LIFEBOAT_IDENTITY_FILE",
    "LIFEBOAT_PASSPHRASE",
    "LIFEBOAT_PASSPHRASE_FILE",
    "LIFEBOAT_PASSPHRASE_COMMAND",
];

/// Runs this program with only the configuration, as a timer does.
pub(crate) fn run_self(
    arguments: Vec<OsString>,
    input: ChildInput<'_>,
    inherits_output: bool,
    context: &Context,
) -> Result<CommandOutput, Failure> {
    let invocation = Invocation { inherits_output, ..invocation(arguments, context)? };
    Ok(invocation.run(input, Some(context.interrupt()?))?)
}

pub(crate) fn invocation(arguments: Vec<OsString>, context: &Context) -> Result<Invocation, Failure> {
    let program = environment::current_exe()?;
    let mut invocation = Invocation::new(program, arguments);
    let variables = [
        ("LIFEBOAT_CONFIG", &context.global.config),
        ("LIFEBOAT_STATE_DIR", &context.global.state_dir),
        ("LIFEBOAT_CACHE_DIR", &context.global.cache_dir),
    ];
    for (name, value) in variables {
        if let Some(value) = value {
            invocation = invocation.with_env(name, value);
        }
    }
    invocation.environment.removed_variables.extend(OVERRIDING_VARIABLES.map(Into::into));
    Ok(invocation)
}
