//! The single definition of the command line.
//!
//! The parser, help, manual pages and completions are all generated from this module and the `Args` of each
//! file in `commands/`. Flags are not interpreted here: `context` merges them with the environment and the
//! configuration before a command runs. Clap deliberately does not read the environment, because precedence
//! depends on whether a value came from a flag, a variable or the file.

use std::collections::BTreeSet;
use std::ffi::OsString;

use clap::{Args as _, CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use config::global::{GLOBAL_HEADING, GlobalArgs};
use engine::sys::home::HomeDir;

use crate::cli::preprocess::{lint_options, with_home_expansion};
use crate::cli::{commands, other_tools};

const ABOUT: &str = "Encrypted, deduplicated backups, and reliable restores";

const LONG_ABOUT: &str = "\
Lifeboat stores encrypted, deduplicated snapshots of files and of program output in a repository, and \
restores them. Every object in a repository is a standard age file that contains standard zstd frames and JSON, \
so standard tools can read it without Lifeboat. A backup host needs only a writer's key: it can add \
snapshots but cannot read old ones, and the store can prevent it from deleting any.";

#[derive(Debug, Parser)]
#[command(
    name = "lifeboat",
    version,
    about = ABOUT,
    long_about = LONG_ABOUT,
    after_help = examples! {
        "lifeboat setup": "Answer a few questions; this machine is then backed up regularly.",
        "lifeboat status": "See whether everything is backed up.",
        "lifeboat restore latest:/etc --target /tmp/etc": "Restore one directory from the newest snapshot.",
        "lifeboat rescue --target /mnt/new":
            "Recover lost machines; see `lifeboat man disaster`.",
        "lifeboat init --repo /backup/repo":
            "Without `setup`: create a repository, and prompt for its passphrase.",
        "lifeboat backup /etc /home --repo /backup/repo":
            "Back up two directories into it; the next run reads only what has changed.",
        "lifeboat demo": "Try everything in a temporary directory.",
    },
    max_term_width = 100,
    subcommand_value_name = "COMMAND",
    subcommand_help_heading = "Commands",
    disable_help_subcommand = true
)]
pub struct Cli {
    /// Options of every command.
    #[command(flatten)]
    pub global: GlobalArgs,
    #[command(subcommand)]
    pub command: Command,
    /// Warnings about values that are valid but probably unintended.
    #[arg(skip)]
    pub doubts: BTreeSet<String>,
}

impl Cli {
    fn from_matches(mut matches: clap::ArgMatches) -> Result<Self, clap::Error> {
        let warnings = lint_options(&matches);
        Ok(Self { doubts: warnings, ..Self::from_arg_matches_mut(&mut matches)? })
    }
}

/// Help footer that points to the list of global options.
const GLOBAL_OPTIONS_FOOTER: &str = "`lifeboat help options` lists the options that every command takes.";

/// The parser. The help of a command shows only its own options; the global ones have a separate page,
/// because there are so many.
pub(crate) fn parser() -> clap::Command {
    let is_global = |arg: &clap::Arg| arg.get_help_heading() == Some(GLOBAL_HEADING);
    let root = with_footer(Cli::command()).mut_args(|arg| if is_global(&arg) { arg.hide(true) } else { arg });
    let template = help_template(&root);
    root.help_template(template)
}

/// The template of the main help. Clap supports only one list of commands, so each heading's list is rendered
/// separately.
fn help_template(root: &clap::Command) -> String {
    let style = root.get_styles().get_header();
    let width = root.get_subcommands().map(|command| command.get_name().len()).max().unwrap_or(0);
    let row = |command: &clap::Command| {
        let padded = clap::Command::new(format!("{:width$}", command.get_name()));
        padded.about(command.get_about().cloned().unwrap_or_default())
    };
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n\n".to_owned();
    for (heading, names) in HEADINGS {
        let commands = names.iter().filter_map(|name| root.find_subcommand(name.to_ascii_lowercase()));
        let list = clap::Command::new("lifeboat")
            .subcommands(commands.filter(|command| !command.is_hide_set()).map(row))
            .disable_help_subcommand(true)
            .max_term_width(100)
            .help_template("{subcommands}")
            .render_help();
        template += &format!("{style}{heading}:{style:#}\n{}\n\n", list.ansi().to_string().trim_end());
    }
    template + &format!("{style}Options:{style:#}\n{{options}}{{after-help}}")
}

fn with_footer(command: clap::Command) -> clap::Command {
    let examples = command.get_after_help().map(|examples| format!("{examples}\n\n")).unwrap_or_default();
    command.after_help(format!("{examples}{GLOBAL_OPTIONS_FOOTER}")).mut_subcommands(with_footer)
}

/// Parses with only the subcommand that the arguments appear to name. Building every subcommand and its help
/// takes several times as long as the rest of start-up.
fn parse_one_subcommand(raw_args: &[OsString], home: &HomeDir) -> Result<Cli, clap::Error> {
    let subcommand = raw_args.iter().skip(1).find_map(|word| Command::definition(word.to_str()?));
    let root =
        clap::Command::new("lifeboat").version(env!("CARGO_PKG_VERSION")).disable_help_subcommand(true);
    Cli::from_matches(
        with_home_expansion(GlobalArgs::augment_args(root).subcommands(subcommand), home)
            .try_get_matches_from(raw_args)?,
    )
}

pub(crate) fn parse(raw_args: Vec<OsString>, home: &HomeDir) -> Result<Cli, clap::Error> {
    match parse_one_subcommand(&raw_args, home) {
        // Help and errors need the whole parser, and so does a value that only looked like a command.
        Err(error) if error.kind() != clap::error::ErrorKind::DisplayVersion => {}
        parsed => return parsed,
    }
    let mut parser = with_home_expansion(parser(), home);
    let parsed = parser.try_get_matches_from_mut(&raw_args);
    let matches = parsed.map_err(|error| other_tools::add_suggestion(error, &raw_args, &parser))?;
    Cli::from_matches(matches).map_err(|error| error.format(&mut parser))
}

/// Defines the enum of all commands, their headings in the help, and a way to build the parser of just one.
macro_rules! commands {
    ($($heading:literal {
        $($(#[doc = $help:literal])? $name:ident($arguments:ty) $(: $group:ident)?,)*
    })*) => {
        /// Every command. Its help text and options are in its own `Args`.
        #[derive(Debug, Subcommand)]
        pub enum Command {
            $($($(#[doc = $help])? $(#[command($group)])? $name($arguments),)*)*
        }

        /// Each help heading, with the `Command` variants listed under it.
        const HEADINGS: &[(&str, &[&str])] = &[$(($heading, &[$(stringify!($name)),*])),*];

        impl Command {
            fn definition(name: &str) -> Option<clap::Command> {
                $($(if name == stringify!($name).to_ascii_lowercase() {
                    let augment = commands!(@augment $arguments $(, $group)?);
                    return Some(augment(clap::Command::new(name.to_owned())));
                })*)*
                None
            }
        }
    };
    (@augment $arguments:ty) => { <$arguments>::augment_args };
    (@augment $arguments:ty, subcommand) => { <$arguments>::augment_subcommands };
}

commands! {
    "Set up and back up" {
        Setup(Box<commands::setup::Args>),
        Init(commands::init::Args),
        Backup(Box<commands::backup::Args>),
        /// Archive PostgreSQL's write-ahead log, for point-in-time recovery
        Wal(commands::wal::WalCommand): subcommand,
        /// Run backups, checks and drills automatically
        Schedule(commands::schedule::ScheduleCommand): subcommand,
        /// Check the configuration file, and store a copy in the repository
        Config(commands::config::ConfigCommand): subcommand,
        /// Manage the keys that open the repository
        Key(commands::key::KeyCommand): subcommand,
        /// Add hosts to a repository, list them, and retire or pause them
        Host(commands::host::HostCommand): subcommand,
        /// Create and test a kit for recovering on an empty machine
        Kit(commands::kit::KitCommand): subcommand,
    }
    "Inspect snapshots" {
        Snapshots(commands::snapshots::Args),
        Ls(commands::ls::Args),
        Cat(commands::cat::Args),
        Dump(commands::dump::Args),
        Mount(commands::mount::Args),
        Browse(commands::browse::Args),
        Find(commands::find::Args),
        History(commands::history::Args),
        Diff(commands::diff::Args),
        Stats(commands::stats::Args),
        Growth(commands::growth::Args),
        /// Examine a machine: disks, boot loader, packages, services, accounts
        System(commands::system::SystemCommand): subcommand,
    }
    "Restore" {
        Restore(Box<commands::restore::Args>),
        Rescue(commands::rescue::Args),
        /// List the database dumps of a snapshot, and load them
        Database(commands::database::DatabaseCommand): subcommand,
        Bootstrap(commands::bootstrap::Args),
        /// Plan restores: build, review and apply them step by step
        Plan(commands::plan::PlanSubcommand): subcommand,
        /// Run a recovery step by step, with approvals and a journal
        Runbook(commands::runbook::RunbookCommand): subcommand,
    }
    "Check and monitor" {
        Status(commands::status::Args),
        Check(commands::check::Args),
        Drill(Box<commands::drill::Args>),
        /// Rehearse restores in a CI system
        Ci(commands::ci::CiCommand): subcommand,
        Watch(commands::watch::Args),
        /// Report the state of all backups to Prometheus, Nagios or Zabbix
        Monitor(commands::monitor::MonitorCommand): subcommand,
        /// Send notifications, and see who acknowledged them
        Notify(commands::notify::NotifyCommand): subcommand,
    }
    "Maintain the repository" {
        Forget(Box<commands::forget::Args>),
        Protect(commands::protect::Args),
        Undelete(commands::undelete::Args),
        Prune(commands::prune::Args),
        Repair(commands::repair::Args),
        Recover(commands::recover::Args),
        Copy(Box<commands::copy::Args>),
        /// Import snapshots from restic or from a tar archive
        Import(commands::import::ImportCommand): subcommand,
        Rewrite(commands::rewrite::Args),
        /// Rotate several backup disks at one mount point
        Disk(commands::disk::DiskCommand): subcommand,
        /// Manage the replicas of a repository on several stores
        Replica(commands::replica::ReplicaCommand): subcommand,
        /// Renew and audit the S3 Object Locks that protect snapshots
        Lock(commands::lock::LockCommand): subcommand,
        /// Test a repository's store, and print a bucket's policies and lifecycle rules
        Store(commands::store::StoreCommand): subcommand,
        Serve(commands::serve::Args),
    }
    "About Lifeboat" {
        Demo(commands::demo::Args),
        Help(commands::help::Args),
        Man(commands::man::Args),
        Completions(commands::completions::Args),
        Version(commands::version::Args),
    }
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, Parser};
    use config::environment::VARIABLES;

    use super::Cli;

    /// Visits every command with its path, such as `lifeboat key add`.
    fn each(command: &clap::Command, visit: &mut impl FnMut(&clap::Command)) {
        visit(command);
        command.get_subcommands().for_each(|sub| each(sub, visit));
    }

    #[test]
    fn the_definition_is_consistent() {
        Cli::command().debug_assert();
        let clash = || Cli::command().arg(clap::Arg::new("second").long("json")).debug_assert();
        assert!(std::panic::catch_unwind(clash).is_err(), "clap was built without its checks");
    }

    #[test]
    fn everything_has_help_and_every_command_has_examples() {
        each(&Cli::command(), &mut |command| {
            let name = command.get_name();
            assert!(command.get_about().is_some(), "{name} has no help");
            let examples = command.get_after_help().map(|text| text.to_string()).unwrap_or_default();
            let leaf = command.get_subcommands().next().is_none() && !command.is_hide_set();
            assert!(!leaf || examples.starts_with("Examples:\n"), "{name} has no examples");
            for arg in command.get_arguments() {
                assert!(arg.get_help().is_some(), "{name}: {} has no help", arg.get_id());
            }
        });
    }

    #[test]
    fn every_example_parses() {
        each(&Cli::command(), &mut |command| {
            let examples = command.get_after_help().map(|text| text.to_string()).unwrap_or_default();
            for line in examples.lines() {
                // Pipelines and redirections belong to the shell.
                let Some(at) =
                    line.find("lifeboat ").filter(|_| line.starts_with("  ") && !line.starts_with("   "))
                else {
                    continue;
                };
                let typed = line[at..].split(['|', '>']).next().unwrap_or_default();
                let words: Vec<String> =
                    typed.split_whitespace().map(|word| word.replace(['\'', '"'], "")).collect();
                if let Err(error) = Cli::try_parse_from(&words) {
                    panic!("{line}\n{error}");
                }
            }
        });
    }

    #[test]
    fn variables_named_in_help_are_variables_that_are_read() {
        each(&Cli::command(), &mut |command| {
            for arg in command.get_arguments() {
                let help = arg.get_help().map(|text| text.to_string()).unwrap_or_default();
                if let Some((_, name)) = help.split_once("[$") {
                    let name = name.trim_end_matches(']');
                    assert!(
                        VARIABLES.iter().any(|(variable, _)| *variable == name),
                        "{name} is read nowhere"
                    );
                }
            }
        });
    }

    #[test]
    fn global_flags_are_understood_on_either_side_of_the_command() {
        for words in [["lifeboat", "--json", "version"], ["lifeboat", "version", "--json"]] {
            assert!(
                super::parse_one_subcommand(&words.map(Into::into), &Default::default()).unwrap().global.json
            );
        }
        let cli = super::parse(
            ["lifeboat", "--repo", "prune", "version"].map(Into::into).into(),
            &Default::default(),
        )
        .unwrap();
        assert!(matches!(cli.command, super::Command::Version(_)), "{cli:?}");
    }
}
