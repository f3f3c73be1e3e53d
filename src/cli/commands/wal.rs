//! `lifeboat wal`: keeps the write-ahead log of PostgreSQL, for point-in-time recovery.

pub(crate) mod fetch;
mod list;
mod push;
mod setup;

use context::Context;
use context::exit::CommandResult;

/// Commands for PostgreSQL's write-ahead log.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum WalCommand {
    Setup(setup::Args),
    List(list::Args),
    Push(push::Args),
    Fetch(fetch::Args),
}

pub(crate) fn run(command: &WalCommand, context: &Context) -> CommandResult {
    match command {
        WalCommand::Setup(args) => setup::run(args, context),
        WalCommand::List(args) => list::run(args, context),
        WalCommand::Push(args) => push::run(args, context),
        WalCommand::Fetch(args) => fetch::run(args, context),
    }
}
