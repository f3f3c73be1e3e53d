//! `lifeboat wal fetch`: PostgreSQL's `restore_command`, with exit statuses of its own.
//!
//! The server treats any status from 1 to 125 as the end of the WAL, and accepts connections with rows missing. So
//! every failure of this command, including a usage error or a panic, exits with [`FATAL_EXIT_STATUS`].

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::opening;
use context::safeguards::TrustedArg;
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::repo::wal::authors::WalReader;
use engine::repo::wal::fetch::{WalSpool, fetch};
use engine::repo::wal::local::system_id_of;
use engine::repo::wal::name::WalFile;
use engine::sys::file::absolute;

/// The exit status that makes the server abort recovery.
pub(crate) const FATAL_EXIT_STATUS: u8 = 200;

/// Fetch a WAL file: PostgreSQL's restore_command
///
/// For a standby, or a manual recovery; `lifeboat database restore --at` does not need it. Requires a
/// restorer's key. The next segments are fetched too, into the cache directory.
///
/// Exits with status 1 only if the WAL ends before this file. Every other failure exits with status 200, which
/// makes the server stop instead of assuming that the WAL has ended.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat wal fetch %f %p --repo s3://backups/db --identity /var/lib/postgresql/restorer.key":
        "As restore_command.",
})]
pub struct Args {
    /// The file's name, as passed by the server in %f
    #[arg(value_name = "NAME")]
    pub name: String,

    /// Where to write it: %p
    #[arg(value_name = "PATH")]
    pub path: PathBuf,

    /// The cluster's system identifier [default: read from the data directory, which is the working directory]
    #[arg(long, value_name = "ID")]
    pub system: Option<u64>,

    #[command(flatten)]
    pub trust: TrustedArg,
}

/// True if the raw arguments, which may be invalid, appear to invoke this command.
pub(crate) fn is_invoked(raw_args: &[OsString]) -> bool {
    raw_args.iter().skip_while(|word| *word != "wal").any(|word| word == "fetch")
}

/// The exit status for the `result` of [`run`].
pub(crate) fn exit_status(result: &CommandResult) -> u8 {
    result.as_ref().map_or(FATAL_EXIT_STATUS, |outcome| outcome.exit_status())
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    if WalFile::parse(&args.name).is_none() {
        return Err(Failure::usage(format!("{:?} is not the name of a WAL file", args.name)));
    }
    let with_hint = |error| Failure::from(error).hint("run this in the data directory, or pass --system");
    let system = args.system.map_or_else(|| system_id_of(Path::new("")), Ok).map_err(with_hint)?;
    let spool_key = format!("{system} {:?} {}", absolute("."), context.repository(None)?.url);
    let spool = WalSpool::new(&context.cache_dir()?, &spool_key);
    if spool.as_ref().is_some_and(|spool| spool.take(&args.name, &args.path)) {
        return Ok(CommandOutcome::Done);
    }
    args.trust.apply(context);
    let repository = opening::repository(context, None, Role::Restorer)?;
    let reader = WalReader::open(&repository, None, context.trusts_removed_keys.get())?;
    let was_found = fetch(&reader, system, &args.name, &args.path, spool.as_ref())?;
    Ok(if was_found { CommandOutcome::Done } else { CommandOutcome::Reported(ErrorKind::Failed) })
}
