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
    /// Give a host a writer's key, and write the file with which it joins
    ///
    /// The file has the repository's address, its fingerprint and the host's key: keep it secret. `lifeboat
    /// setup --join FILE` on the host does the rest. From now on the host is expected to back up.
    ///
    /// Running it again writes the same file, and adds no key. Needs a restorer's key.
    #[command(after_help = examples! {
        "lifeboat host add web1": "Write web1.join, for `lifeboat setup --join web1.join` on that host.",
        "lifeboat host add web2 --group web --recipient web2.pub":
            "The host has made its own key, so the file holds no secret.",
    })]
    Add(HostAddArgs),
    /// List every host and job in the repository, with its state
    ///
    /// Each job is judged by the objectives that its host has stated. Needs a maintainer's key.
    #[command(after_help = examples! {
        "lifeboat host list": "Who backs up here, and is anybody late?",
    })]
    List,
    /// Stop expecting backups of a host or a job; its snapshots stay
    ///
    /// It raises no alarms and is not drilled, and configured retention leaves it alone. Its key stays valid:
    /// see `lifeboat key remove`. It is watched again if it gets a new key, or makes a backup more than a day
    /// later.
    #[command(after_help = examples! {
        "lifeboat host retire web1 --reason replaced": "The machine is gone for good.",
        "lifeboat host retire db1/archive": "Only one job has ended.",
        "lifeboat host retire 'app[app2]'": "Only one of the machines that back up as app.",
    })]
    Retire(HostMarkArgs),
    /// Raise no alarms for a host or a job for some time
    #[command(after_help = examples! {
        "lifeboat host pause laptop7 --for 14d --reason holiday": "After two weeks it is watched again.",
    })]
    Pause(PauseArgs),
    /// Watch a paused or retired host or job again
    #[command(after_help = examples! {
        "lifeboat host resume laptop7": "It is back early.",
    })]
    Resume(HostMarkArgs),

    /// Say that a host goes on under another name
    ///
    /// The old name is retired, and retention counts its snapshots with those of the new one. They keep the
    /// name under which they were made. A writer's key is for one name: `lifeboat host add` makes another.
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

    /// The host's own public key, or a file with it; no key is made then
    #[arg(long, value_name = "KEY|FILE")]
    pub recipient: Option<String>,

    /// The public key with which the host logs in at `lifeboat serve`, for its line in authorized_keys
    #[arg(long, value_name = "KEY|FILE")]
    pub ssh_key: Option<String>,

    /// The most that the host may keep at `lifeboat serve`, for the same line
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    pub quota: Option<u64>,

    /// Share stored data with the other hosts of this group; see `lifeboat key add`
    #[arg(long, value_name = "NAME")]
    pub group: Option<String>,

    /// Make a key even though the host has one that was made elsewhere
    #[arg(long, conflicts_with = "recipient")]
    pub another_key: bool,
}

#[derive(Clone, Debug, clap::Args)]
pub struct HostMarkArgs {
    /// Hosts, or single jobs of theirs
    #[arg(value_name = "HOST|HOST/JOB", required = true)]
    pub names: Vec<String>,

    /// A remark, shown by `host list`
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
    /// The name under which the host has backed up
    #[arg(value_name = "OLD")]
    pub old: String,

    /// The name under which it backs up from now on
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
            Err(Failure::usage("name a whole host, and another name for it"))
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
