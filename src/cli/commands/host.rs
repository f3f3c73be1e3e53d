//! `lifeboat host`: the hosts that back up to a repository.

mod add;
mod authorized_keys;
mod list;
mod mark;

use std::path::PathBuf;
use std::time::Duration;

use config::values::{parse_duration, parse_end_time, parse_host, parse_size};
use context::Context;
use context::exit::{CommandResult, Failure};
use engine::base::time::Timestamp;
use engine::repo::hosts::notes::HostAction;
use engine::repo::hosts::notes::HostDirective;

/// Commands for the hosts of a repository; see lifeboat-fleet(7).
#[derive(Clone, Debug, clap::Subcommand)]
pub enum HostCommand {
    /// Create a writer's key and a join file for a host
    ///
    /// The file contains the repository's address, its fingerprint and the host's key: keep it secret. `lifeboat
    /// setup --join FILE` on the host does the rest. From now on the host is expected to back up.
    ///
    /// Running it again writes the same file, and adds no key. Requires a restorer's key.
    #[command(after_help = examples! {
        "lifeboat host add web1": "Write web1.join, for `lifeboat setup --join web1.join` on that host.",
        "lifeboat host add web2 --group web --recipient web2.pub":
            "Use the host's own public key, so that the file contains no secret.",
    })]
    Add(HostAddArgs),
    /// List every host and job in the repository, with its state
    ///
    /// Each job is evaluated against the objectives that its host has declared. Requires a maintainer's key.
    #[command(after_help = examples! {
        "lifeboat host list": "Show which hosts back up here, and which are overdue.",
    })]
    List,
    /// Stop expecting backups of a host or a job; its snapshots are kept
    ///
    /// A retired host or job raises no alarms, is not drilled, and is skipped by configured retention. Its key stays
    /// valid: see `lifeboat key remove`. Monitoring resumes if it gets a new key, or makes a backup more than a day
    /// later.
    #[command(after_help = examples! {
        "lifeboat host retire web1 --reason replaced": "Retire a machine that was decommissioned.",
        "lifeboat host retire db1/archive": "Retire only one job.",
        "lifeboat host retire 'app[app2]'": "Retire only one of the machines that back up as app.",
    })]
    Retire(HostMarkArgs),
    /// Temporarily suppress alarms for a host or a job
    #[command(after_help = examples! {
        "lifeboat host pause laptop7 --for 14d --reason holiday": "Monitoring resumes after two weeks.",
    })]
    Pause(PauseArgs),
    /// Resume monitoring a paused or retired host or job
    #[command(after_help = examples! {
        "lifeboat host resume laptop7": "End the pause early.",
    })]
    Resume(HostMarkArgs),

    /// Record that a host has been renamed
    ///
    /// The old name is retired, and retention treats the snapshots of both names as one group. Existing snapshots keep
    /// their original host name. A writer's key is valid for one name only: create a new key with `lifeboat host add`.
    #[command(after_help = examples! {
        "lifeboat host rename web1 shop": "web1 is called shop now.",
    })]
    Rename(RenameArgs),
}

#[derive(Clone, Debug, clap::Args)]
pub struct HostAddArgs {
    /// The name under which the host backs up
    #[arg(value_name = "NAME", value_parser = parse_host)]
    pub host: String,

    /// The file to write (default: NAME.join, here)
    #[arg(long, short, value_name = "FILE")]
    pub output: Option<PathBuf>,

    /// The repository's address as the host sees it, if that differs
    #[arg(long, value_name = "URL")]
    pub url: Option<String>,

    /// The host's own public key, or a file that contains it; no key is generated then
    #[arg(long, value_name = "KEY|FILE")]
    pub recipient: Option<String>,

    /// The host's public SSH key for `lifeboat serve`, used in its authorized_keys line
    #[arg(long, value_name = "KEY|FILE")]
    pub ssh_key: Option<String>,

    /// The host's storage quota for `lifeboat serve`, used in its authorized_keys line
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    pub quota: Option<u64>,

    /// Share stored data with the other hosts of this group; see `lifeboat key add`
    #[arg(long, value_name = "NAME")]
    pub group: Option<String>,

    /// Generate a key even if the host already has one that was generated elsewhere
    #[arg(long, conflicts_with = "recipient")]
    pub another_key: bool,
}

#[derive(Clone, Debug, clap::Args)]
pub struct HostMarkArgs {
    /// Hosts, or individual jobs
    #[arg(value_name = "HOST|HOST/JOB", required = true)]
    pub names: Vec<String>,

    /// A comment, shown by `host list`
    #[arg(long, value_name = "TEXT")]
    pub reason: Option<String>,
}

#[derive(Clone, Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("end").required(true))]
pub struct PauseArgs {
    #[command(flatten)]
    pub mark: HostMarkArgs,

    /// For how long, such as 14d
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_duration, group = "end")]
    pub time: Option<Duration>,

    /// Until the end of this day or minute
    #[arg(long, value_name = "TIME", value_parser = parse_end_time, group = "end")]
    pub until: Option<Timestamp>,
}

#[derive(Clone, Debug, clap::Args)]
pub struct RenameArgs {
    /// The host's old name
    #[arg(value_name = "OLD")]
    pub old: String,

    /// The host's new name
    #[arg(value_name = "NEW", value_parser = parse_host)]
    pub new: String,
}

pub(crate) fn run(command: &HostCommand, context: &Context) -> CommandResult {
    let now = context.clock.now();
    match command {
        HostCommand::Add(args) => add::run(args, context),
        HostCommand::List => list::run(context),
        HostCommand::Retire(args) => mark::run(args, &HostDirective::new(HostAction::Retire, now), context),
        HostCommand::Pause(args) => {
            let until = args.until.or(args.time.map(|time| now.plus(time)));
            mark::run(
                &args.mark,
                &HostDirective { until, ..HostDirective::new(HostAction::Pause, now) },
                context,
            )
        }
        HostCommand::Resume(args) => mark::run(args, &HostDirective::new(HostAction::Resume, now), context),
        HostCommand::Rename(RenameArgs { old, new }) if old == new || old.contains(['/', '[']) => {
            Err(Failure::usage("specify a host (not a job), and a different name for it"))
        }
        HostCommand::Rename(RenameArgs { old, new }) => {
            let args = HostMarkArgs { names: vec![old.clone()], reason: Some(format!("renamed to {new}")) };
            mark::run(
                &args,
                &HostDirective {
                    renamed_to: Some(new.clone()),
                    ..HostDirective::new(HostAction::Retire, now)
                },
                context,
            )
        }
    }
}
