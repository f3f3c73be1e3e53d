//! `lifeboat protect`: protects snapshots from being forgotten.

use std::collections::BTreeMap;

use config::values::{parse_end_time, parse_snapshot};
use context::Context;
use context::exit::{CommandResult, Failure};
use context::selection::{FilterArgs, select};
use context::{opening, replicas};
use engine::base::error_kind::ErrorKind;
use engine::base::ids::SnapshotId;
use engine::base::role::Role;
use engine::base::time::Timestamp;
use engine::repo::snapshot::choose::name::SnapshotName;
use engine::repo::status::protections;
use engine::repo::validity::decisions::{DecisionKind, Decisions, write_decision};
use engine::text::format;

/// Protect snapshots from being forgotten
///
/// `lifeboat forget` skips protected snapshots, and refuses to forget one by name.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat protect latest": "Keep the newest snapshot, regardless of policies.",
    "lifeboat protect 4f1c2a77 --until 2027-12-31": "Keep one until the end of next year.",
    "lifeboat protect 4f1c2a77 --release": "End the protection, so that policies apply again.",
})]
pub struct Args {
    /// The snapshots: `latest`, `latest@HOST`, or an id prefix
    #[arg(value_name = "SNAP", value_parser = parse_snapshot, required = true)]
    pub snapshots: Vec<SnapshotName>,

    /// Protect them only until the end of this day, or until this time
    #[arg(long, value_name = "DATE", value_parser = parse_end_time)]
    pub until: Option<Timestamp>,

    /// End their protection
    #[arg(long, conflicts_with = "until")]
    pub release: bool,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    if let Some(until) = args.until.filter(|until| *until <= context.clock.now()) {
        return Err(Failure::usage(format!("--until {} is in the past", format::timestamp(until))));
    }
    let repository = opening::for_modification(context, None, Role::Maintainer, "protecting snapshots")?;
    let (client, keyring) = (repository.client(), repository.keyring());
    let snapshots: Vec<SnapshotId> =
        match select(context, &repository, &args.snapshots, &FilterArgs::default()) {
            Ok(chosen) => chosen.snapshots.iter().map(|snapshot| snapshot.id).collect(),
            // An unreadable snapshot can be released by its full id; otherwise it could never be forgotten.
            Err(failure) if args.release && failure.kind() == ErrorKind::Damage => {
                let ids = args.snapshots.iter().map(|name| SnapshotId::parse(&name.to_string()));
                ids.collect::<Option<_>>().ok_or(failure)?
            }
            Err(failure) => return Err(failure),
        };
    if args.release {
        let release = Decisions::read(client, keyring)?.undo(DecisionKind::Protect, &snapshots);
        write_decision(client, keyring, release, context.clock.now())?;
    } else {
        protections::protect(&repository, &snapshots, args.until, context.clock.now())?;
    }
    let longer_protections = match args.until {
        Some(until) => Decisions::read(client, keyring)?.protected(until),
        None => Default::default(),
    };
    let mut counts_by_expiry: BTreeMap<Option<Timestamp>, u64> = BTreeMap::new();
    for id in &snapshots {
        *counts_by_expiry.entry(longer_protections.get(id).copied().unwrap_or(args.until)).or_default() += 1;
        if longer_protections.contains_key(id) {
            context.output.warning(&format!(
                "{} is already protected for longer; to shorten the protection, use --release first",
                id.short()
            ));
        }
    }
    let line = |(expiry, count): (&Option<Timestamp>, &u64)| {
        let count = format::pluralize(*count, "snapshot is", "snapshots are");
        match expiry {
            _ if args.release => format!("{count} no longer protected\n"),
            Some(end) => format!("{count} protected until {}\n", format::timestamp(*end)),
            None => format!("{count} protected\n"),
        }
    };
    let (schema, protected, until) =
        ("lifeboat.protect/1", !args.release, counts_by_expiry.keys().find_map(|end| *end));
    context.output.report(&object! { schema, snapshots, protected, until }, || {
        counts_by_expiry.iter().map(line).collect::<String>()
    })?;
    Ok(replicas::finish(context, client))
}
