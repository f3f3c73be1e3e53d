//! `lifeboat import`: makes snapshots of what other programs have saved.

mod report;
pub mod restic;
mod tar;

use context::Context;
use context::exit::CommandResult;

/// Commands for imports.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum Command {
    Restic(restic::Args),
    Tar(tar::Args),
}

pub fn run(command: &Command, context: &Context) -> CommandResult {
    match command {
        Command::Restic(args) => restic::run(args, context),
        Command::Tar(args) => tar::run(args, context),
    }
}
