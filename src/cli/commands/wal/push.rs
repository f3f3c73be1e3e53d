//! `lifeboat wal push`: PostgreSQL's `archive_command`.

use std::path::PathBuf;

use bytes::Bytes;
use config::values::parse_size;
use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::{opening, replicas};
use database::cluster::backlog;
use engine::base::role::Role;
use engine::repo::open::Repository;
use engine::repo::wal::PREFIX;
use engine::repo::wal::push::{self, ConfigOrigin, PushReceipts};
use engine::repo::wal::upload::PushStats;
use engine::store::error::StoreError;
use engine::store::key::ObjectKey;
use engine::text::escape;
use operations::wal_archiver;

/// Store a WAL file: PostgreSQL's archive_command
///
/// Exit status 0 means that the file is durable in the repository. Storing the same file again succeeds, and
/// replaces the stored object if that is known to be damaged. Storing different contents under an existing name
/// fails. Files queued after this one are stored with it, so that their own calls return immediately. A writer's
/// key is enough.
///
/// `lifeboat wal setup --apply` configures a server to use this command, with a key that needs no passphrase.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat wal push %p --repo s3://backups/db --identity /var/lib/postgresql/writer.key":
        "As archive_command, if you configure it manually.",
})]
pub struct Args {
    /// The file, as passed by the server in %p
    #[arg(value_name = "PATH", required_unless_present = "check")]
    pub path: Option<PathBuf>,

    /// Use the key that `wal setup` has written to this file
    #[arg(long, value_name = "FILE")]
    pub key: Option<PathBuf>,

    /// Store only this file, not the files queued after it
    #[arg(long)]
    pub alone: bool,

    /// Drop the file, with exit status 0, if this much WAL is queued after it; this leaves a gap
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    pub waiting_limit: Option<u64>,

    /// Only test whether this account and key can store the WAL
    #[arg(long, conflicts_with = "path")]
    pub check: bool,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let choice = context.repository(None)?;
    let receipts = PushReceipts::new(&context.cache_dir()?, &choice.url);
    let pushed = match &args.path {
        Some(path) if receipts.take(path) => PushStats::default(),
        Some(path) if args.waiting_limit.is_some_and(|limit| backlog::should_drop(path, limit)) => {
            let message = "is NOT archived, because too much WAL is queued; nothing after it can be recovered until the next backup";
            context.output.warning(&format!("{} {message}", escape::path(path)));
            PushStats::default()
        }
        path => {
            // With replicas, the config must be read from the store, to check that they agree.
            let may_defer = path.is_some() && args.key.is_some() && choice.replicas.is_empty();
            let config_origin = if may_defer { ConfigOrigin::KeySlot } else { ConfigOrigin::Store };
            let repository = match &args.key {
                Some(file) => wal_archiver::open_with_raw_key(file, config_origin, &choice, context)?,
                None => opening::repository(context, None, Role::Writer)?,
            };
            let pushed = match path {
                Some(path) => {
                    push::push((&repository, config_origin), path, (!args.alone).then_some(&receipts))?
                }
                None => check(&repository)?,
            };
            // A quorum has the file. A lagging replica must not fail the command, or the server would retain its WAL.
            replicas::catch_up_briefly(repository.client(), context);
            pushed
        }
    };
    if context.output.json {
        let PushStats { file_count: files, stored_bytes } = pushed;
        context.output.document(&object! { schema: "lifeboat.wal-push/1", files, stored_bytes })?;
    }
    // Lost snapshots must not fail the command either.
    context.has_lost_snapshots.set(false);
    Ok(CommandOutcome::Done)
}

/// Tests write access by storing an empty object. It is left behind, because a writer cannot delete.
fn check(repository: &Repository) -> Result<PushStats, Failure> {
    push::ensure_key_enrolled(repository)?;
    match repository.client().create(&ObjectKey::new(format!("{PREFIX}probe"))?, Bytes::new()) {
        Ok(()) | Err(StoreError::AlreadyExists { .. }) => Ok(PushStats::default()),
        Err(error) => Err(error.into()),
    }
}
