//! `lifeboat schedule`: runs backups, and the maintenance of repositories, automatically.

use std::path::PathBuf;

use context::Context;
use context::exit::{CommandOutcome, CommandResult};
use engine::text::table::{TextTable, Truncation};
use operations::schedule::location::ScheduleLocation;
use operations::schedule::start::run_task;
use operations::schedule::tasks::tasks;
use operations::schedule::{ScheduleOptions, install, select_tasks};
use support::schedule::files::Scheduler;

/// Commands for scheduled runs.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum ScheduleCommand {
    /// Run the scheduled jobs automatically, by systemd timers or cron
    ///
    /// Jobs with a `schedule` are backed up at that time. Their repositories are maintained as well:
    /// snapshots are forgotten and pruned if a job has a retention policy, checks and drills run as often as
    /// [objectives] requires, replicas are synced, and locks renewed. The key decides what can run: a
    /// writer's key can only back up.
    ///
    /// Run it again after each change of the configuration: it updates changed files, and removes those that
    /// are no longer needed. Files that it did not write are never changed. As root it installs for the
    /// system, otherwise for the user. The system and each user can schedule one configuration each.
    #[command(after_help = examples! {
        "lifeboat schedule install": "Install everything that the configuration schedules.",
        "lifeboat schedule install home": "Only the backups of the job `home`.",
        "lifeboat schedule install --dir ./units --with systemd":
            "Write the files for another machine or an image, and start nothing.",
    })]
    Install(ScheduleArgs),
    /// Show the systemd units or cron lines, and write nothing
    #[command(after_help = examples! {
        "lifeboat schedule print": "Show the files that `install` would write.",
        "lifeboat schedule print --with cron": "Lines for `crontab -e`, for machines without systemd.",
    })]
    Print(ScheduleArgs),
    /// Stop scheduled runs, and remove their files
    #[command(after_help = examples! {
        "lifeboat schedule remove": "Remove all timers.",
        "lifeboat schedule remove home": "Remove only the timer of the job `home`.",
    })]
    Remove(ScheduleArgs),
    /// List the scheduled runs with their times, and whether they are installed as configured
    #[command(after_help = examples! {
        "lifeboat schedule list": "What runs when, and is it installed?",
    })]
    List(ScheduleArgs),
    /// Run a task of `schedule list` like its timer does, unless it should be postponed
    ///
    /// Exits with status 14 if this machine is on battery, its network is metered, the repository's server is
    /// unreachable, or the repository's disk is not mounted; systemd then retries every 15 minutes. An overdue backup
    /// is not postponed: it runs even on battery, and in the other cases it fails and sends a notification, unless
    /// the machine has just been switched on. In all other cases, the exit status is that of the task's command.
    #[command(after_help = examples! {
        "lifeboat schedule run backup-home": "Do what the timer does.",
    })]
    Run {
        /// The task's name in `lifeboat schedule list`
        task: String,
    },
}

#[derive(Clone, Debug, Default, clap::Args)]
pub struct ScheduleArgs {
    /// Only these jobs, or tasks as listed by `lifeboat schedule list`
    #[arg(value_name = "JOB|TASK")]
    pub names: Vec<String>,

    /// Use systemd or cron (default: systemd if it is running)
    #[arg(long, value_name = "systemd|cron", value_parser = parse_scheduler)]
    pub with: Option<Scheduler>,

    /// Write the files to this directory, and start or stop nothing
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,
}

fn parse_scheduler(text: &str) -> Result<Scheduler, String> {
    match text {
        "systemd" => Ok(Scheduler::Systemd),
        "cron" => Ok(Scheduler::Cron),
        _ => Err("expected systemd or cron".into()),
    }
}

pub(crate) fn run(command: &ScheduleCommand, context: &Context) -> CommandResult {
    let (args, handler): (_, fn(&ScheduleOptions, &Context) -> CommandResult) = match command {
        ScheduleCommand::Install(args) => (args, install::install),
        ScheduleCommand::Print(args) => (args, print),
        ScheduleCommand::Remove(args) => (args, install::remove),
        ScheduleCommand::List(args) => (args, list),
        ScheduleCommand::Run { task } => return run_task(task, context),
    };
    handler(&request!(args => ScheduleOptions { names, with, dir }), context)
}

fn print(args: &ScheduleOptions, context: &Context) -> CommandResult {
    let location = ScheduleLocation::new(args, context)?;
    for (task, _) in select_tasks(args, context)?.iter().filter(|(_, is_chosen)| *is_chosen) {
        for (name, text) in location.files(task, context)? {
            context.output.text(&format!("# {}\n{text}\n", location.dir.join(name).display()))?;
        }
    }
    Ok(CommandOutcome::Done)
}

fn list(args: &ScheduleOptions, context: &Context) -> CommandResult {
    let location = ScheduleLocation::new(args, context)?;
    let tasks = tasks(context)?;
    let orphans = if args.names.is_empty() { location.orphans(&tasks, context) } else { Vec::new() };
    let selected =
        if tasks.is_empty() && !orphans.is_empty() { Vec::new() } else { select_tasks(args, context)? };
    let row = |task: &str, when: &str, command: String, installed: &'static str| {
        object! { task: task.to_owned(), when: when.to_owned(), command, installed }
    };
    let mut rows = Vec::new();
    for (task, _) in selected.iter().filter(|(_, is_chosen)| *is_chosen) {
        rows.push(row(&task.name, &task.when, task.arguments.join(" "), location.state(task, context)?));
    }
    rows.extend(orphans.iter().map(|name| row(name, "", String::new(), "orphaned")));
    if context.output.json {
        let document = object! { schema: "lifeboat.schedule/1", directory: &location.dir, tasks: rows };
        return context.output.document(&document);
    }
    let mut table = TextTable::from_header("TASK  WHEN");
    table = table.text_column("INSTALLED", Truncation::Never).text_column("COMMAND", Truncation::End);
    rows.iter().for_each(|row| table.add_row([row.task.as_str(), &row.when, row.installed, &row.command]));
    context.output.table(&table)?;
    if rows.iter().any(|row| row.installed != "yes") {
        context.output.note("to make the schedule match the configuration: lifeboat schedule install");
    }
    Ok(CommandOutcome::Done)
}
