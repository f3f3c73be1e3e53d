//! `lifeboat import`: imports backups from other programs as snapshots.

mod report;
mod restic;
mod tar;

use context::Context;
use context::exit::CommandResult;

/// Commands for imports.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum ImportCommand {
    Restic(restic::Args),
    Tar(tar::Args),
}

pub(crate) fn run(command: &ImportCommand, context: &Context) -> CommandResult {
    match command {
        ImportCommand::Restic(args) => restic::run(args, context),
        ImportCommand::Tar(args) => tar::run(args, context),
    }
}
