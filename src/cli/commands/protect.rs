//! `lifeboat protect`: protects snapshots from being forgotten.

use crate::base::role::Role;
use crate::base::time::{Clock as _, Timestamp};
use crate::cli::choosing::{FilterArgs, select};
use crate::cli::context::Context;
use crate::cli::exit::{CommandResult, Failure};
use crate::cli::values::{parse_end, parse_snapshot};
use crate::cli::{opening, replicas};
use crate::repo::choose::name::SnapshotName;
use crate::repo::forget::{Decisions, Deed, New, decide};
use crate::sys::clock::SystemClock;
use crate::text::format;

/// Protect snapshots from being forgotten
///
/// `lifeboat forget` skips protected snapshots, and refuses to forget one by name.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat protect latest": "Keep the newest snapshot, regardless of policies.",
    "lifeboat protect 4f1c2a77 --until 2027-12-31": "Keep one until the end of next year.",
    "lifeboat protect 4f1c2a77 --release": "Let policies decide about it again.",
})]
pub struct Args {
    /// The snapshots: `latest`, `latest@HOST`, or the beginning of an id
    #[arg(value_name = "SNAP", value_parser = parse_snapshot, required = true)]
    pub snapshots: Vec<SnapshotName>,

    /// Protect them only until the end of this day, or until this time
    #[arg(long, value_name = "DATE", value_parser = parse_end)]
    pub until: Option<Timestamp>,

    /// End their protection
    #[arg(long, conflicts_with = "until")]
    pub release: bool,
}

pub fn run(args: &Args, context: &Context) -> CommandResult {
    if let Some(until) = args.until.filter(|until| *until <= SystemClock.now()) {
        return Err(Failure::usage(format!("--until {} is in the past", format::timestamp(until))));
    }
    let repository = opening::changing(context, None, Role::Maintainer, "protecting snapshots")?;
    let (client, keyring) = (repository.client(), repository.keyring());
    let chosen = select(context, &repository, &args.snapshots, &FilterArgs::default())?;
    let snapshots: Vec<_> = chosen.snapshots.iter().map(|snapshot| snapshot.id).collect();
    let new = if args.release {
        Decisions::read(client, keyring)?.undo(Deed::Protect, &snapshots)
    } else {
        New { deed: Deed::Protect, snapshots: snapshots.clone(), until: args.until, undoes: Vec::new() }
    };
    decide(client, keyring, new, SystemClock.now())?;
    if let Some(until) = args.until {
        let ends = Decisions::read(client, keyring)?.protected(until);
        for id in snapshots.iter().filter(|id| ends.contains_key(id)) {
            context.output.warning(&format!(
                "{} is already protected for longer; --release removes the protection",
                id.short()
            ));
        }
    }
    let count = format::counted(snapshots.len() as u64, "snapshot is", "snapshots are");
    let (schema, protected, until) = ("lifeboat.protect/1", !args.release, args.until);
    context.output.report(&object! { schema, snapshots, protected, until }, || match until {
        _ if args.release => format!("{count} no longer protected\n"),
        Some(until) => format!("{count} protected until {}\n", format::timestamp(until)),
        None => format!("{count} protected\n"),
    })?;
    Ok(replicas::ended(context, client))
}
