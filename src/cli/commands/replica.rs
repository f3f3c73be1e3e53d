//! `lifeboat replica`: manages the stores of a repository that has several.

mod remove;
pub(crate) mod status;
mod sync;

use context::exit::CommandResult;
use context::{Context, rotation};
use operations::notify::{self, Activity};

/// Commands for replicas.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum ReplicaCommand {
    /// List the configured replicas
    #[command(after_help = examples! {
        "lifeboat replica list --repo main": "The replicas of a repository, as they are configured.",
    })]
    List,
    /// Show which replicas are reachable, and which objects each has or lacks
    ///
    /// Compares listings and sizes, which needs no key. Exit status 6 if a replica is down or behind, 4 if
    /// copies differ. If too few replicas have an object, a maintainer's key is required to tell whether it is needed.
    #[command(after_help = examples! {
        "lifeboat replica status --repo main":
            "Show which replicas are reachable, and what each has or lacks.",
        "lifeboat replica status --deep --repo main": "Read all copies as well, and compare their hashes.",
        "lifeboat replica status --repo main --json":
            "The same for monitoring; exit status 6 if a replica is down or behind.",
    })]
    Status(ReplicaStatusArgs),
    /// Synchronize replicas: apply missed changes, and copy missing objects
    ///
    /// Requires no key, and can be interrupted and run again. If copies differ and only a key can tell which is
    /// correct, they are not changed: use --deep. A replica that contains no repository is filled only if you
    /// specify it by name, because it may be an unmounted disk.
    ///
    /// If too few replicas have an object, the others have either lost or deleted it. Only this case requires a
    /// maintainer's key: objects that snapshots need are copied back, and objects that `prune` has deleted are not.
    /// This command deletes the records of deleted snapshots; their data is left for the next `prune`, except on
    /// a mirror in a directory.
    #[command(after_help = examples! {
        "lifeboat replica sync --repo main": "Bring every replica up to date.",
        "lifeboat replica sync offsite --repo main":
            "Fill a replica that was just added to the configuration; it may be empty.",
        "lifeboat replica sync --deep --repo main":
            "Read all copies of everything, and replace the bad ones with good ones.",
    })]
    Sync(ReplicaSyncArgs),
    /// Check that the other replicas have everything, before you remove a replica from the configuration
    #[command(after_help = examples! {
        "lifeboat replica remove offsite --repo main":
            "Check that the other replicas have everything. Nothing is deleted.",
        "lifeboat replica remove offsite --delete-objects --repo main":
            "If the others have everything, delete this replica's contents.",
    })]
    Remove(ReplicaRemoveArgs),
}

#[derive(Clone, Debug, clap::Args)]
pub struct ReplicaStatusArgs {
    /// Read all copies, and compare their hashes
    #[arg(long)]
    pub deep: bool,
}

/// The replicas to bring up to date, and how.
#[derive(Clone, Debug, clap::Args)]
pub struct ReplicaSyncArgs {
    /// Only these replicas
    #[arg(value_name = "NAME")]
    pub names: Vec<String>,

    /// Read all copies, and replace damaged ones; packs are verified with a restorer's key
    #[arg(long)]
    pub deep: bool,

    /// Also copy objects that only this replica has, if it is not known whether the others have lost them
    #[arg(long, value_name = "NAME")]
    pub from: Option<String>,

    /// If a replica has another history, delete the snapshots of one side whose key the other side has removed
    #[arg(long)]
    pub delete_revoked: bool,
}

#[derive(Clone, Debug, clap::Args)]
pub struct ReplicaRemoveArgs {
    /// The replica's name
    #[arg(value_name = "NAME")]
    pub name: String,

    /// Delete the replica's contents if the other replicas have everything; all copies are read and compared first
    #[arg(long)]
    pub delete_objects: bool,
}

/// Runs the command, and sends notifications about the replicas.
pub(crate) fn run(command: &ReplicaCommand, context: &Context) -> CommandResult {
    context.expects_all_replicas.set(context.environment.get("LIFEBOAT_TASK").is_none());
    let (kind, is_deep) = match command {
        ReplicaCommand::Status(args) => ("replica", args.deep),
        ReplicaCommand::Sync(args) => ("replica-sync", args.deep),
        ReplicaCommand::List => return status::list(context),
        ReplicaCommand::Remove(args) => return remove::run(args, context),
    };
    let mut activity = Activity::of_repository(kind, &context.repository(None)?);
    if is_deep {
        // Track deep comparisons as a separate problem: replicas can be reachable yet hold differing copies.
        activity.key_subject = Some(format!("{}/copies", activity.name));
    }
    notify::run_and_report(context, activity, |activity| {
        let result = match command {
            ReplicaCommand::Sync(args) => sync::run(args, context, &mut activity.metrics),
            _ => status::status(context, is_deep, &mut activity.metrics),
        };
        let (choice, state) = (context.repository(None)?, context.state_dir().unwrap_or_default());
        let reported = activity.metrics.replicas.iter().flatten();
        for one in reported.filter(|one| !one.is_up || one.missing_objects > 0) {
            let spec = choice.replicas.iter().find(|spec| spec.name == one.name);
            let title = spec.map_or(one.name.clone(), |spec| rotation::replica_title(&state, spec));
            activity.findings += &format!("replica {title} is down or behind\n");
        }
        result
    })
}
