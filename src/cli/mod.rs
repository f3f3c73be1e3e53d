//! The command line.
//!
//! The flags (`args`), the environment and the `terminal` make an `app::context`. A module in `commands` calls the
//! lower layers with it, and prints the result. The command line is part of the library rather than the binary, so that
//! tests and the manual can use its definition.

#[macro_use]
mod macros;

pub mod args;
pub mod commands;
pub mod guides;
pub mod manual;
mod manual_files;
mod other_tools;
mod plain_manual;
mod preprocess;
mod progress;
mod system_report;
mod terminal;
mod values;
mod warm_up;

use std::ffi::OsString;
use std::io::Write as _;
use std::panic;
use std::process::ExitCode;
use std::time::Duration;

use clap::CommandFactory as _;
use config::environment::ProcessEnvironment;
use context::Context;
use context::command_line::CommandLine;
use context::deadline::ExitDeadline;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::rotation;
use engine::base::error_kind::ErrorKind;
use engine::base::warnings;
use engine::sys::clock::SystemClock;
use engine::sys::{process, signal, watchdog};
use operations::notify;

use crate::cli::args::{Cli, Command};
use crate::cli::commands::wal::fetch;

pub fn main() -> ExitCode {
    panic::set_hook(Box::new(report_panic));
    process::forbid_core_dumps();
    let raw_args: Vec<OsString> = std::env::args_os().collect();
    let panic_status = if fetch::is_invoked(&raw_args) { fetch::FATAL_EXIT_STATUS } else { 1 };
    let status = panic::catch_unwind(|| run(raw_args, ProcessEnvironment::from_process()));
    ExitCode::from(status.unwrap_or(panic_status))
}

/// Runs one command line and returns the exit status.
fn run(raw_args: Vec<OsString>, environment: ProcessEnvironment) -> u8 {
    if raw_args.get(1).is_some_and(|word| word == watchdog::WATCHDOG_FLAG) {
        return watchdog::run();
    }
    // If this fails, signals still end the process, just with the default status.
    let _ = signal::exit_on_termination(ErrorKind::Interrupted.exit_status());
    let wants_json = raw_args.iter().take_while(|word| *word != "--").any(|word| word == "--json");
    let is_fetch = fetch::is_invoked(&raw_args);
    let command_line = CommandLine::new(raw_args.iter().skip(1));
    let cli = match args::parse(raw_args, &environment.home()) {
        Ok(cli) => cli,
        Err(error) if is_fetch && error.use_stderr() => {
            return report_parse_error(&error, wants_json).max(fetch::FATAL_EXIT_STATUS);
        }
        Err(error) => return report_parse_error(&error, wants_json),
    };
    let output = terminal::output(&cli.global, &environment);
    let mut context = Context::new(cli.global, environment, output, &SystemClock);
    context.command_line = command_line;
    for warning in cli.doubts.into_iter().chain(preprocess::lint_variables(&context.environment)) {
        context.output.warning(&warning);
    }
    let deadline = grace_period(&cli.command)
        .map(|(grace, status)| ExitDeadline::start(context.interrupt_flag(), grace, status));
    let result = dispatch(&cli.command, &context);
    drop(deadline);
    if matches!(cli.command, Command::Find(_) | Command::History(_)) {
        rotation::report_unsearched_disks(&context);
    }
    report_stores(&context);
    context.warn_if_over_memory_limit();
    warnings::take().iter().for_each(|text| context.output.warning(text));
    if let Command::Wal(commands::wal::WalCommand::Fetch(_)) = &cli.command {
        if let Err(failure) = &result {
            context.output.failure(failure);
        }
        return fetch::exit_status(&result);
    }
    let status = match result {
        Ok(CommandOutcome::Done) => context.skipped_kind().map_or(0, ErrorKind::exit_status),
        Ok(outcome) => outcome.exit_status(),
        Err(failure) => {
            if !failure.is_broken_pipe {
                context.output.failure(&failure);
            }
            failure.exit_status()
        }
    };
    // The account that runs `serve` has no notifications to send.
    if matches!(cli.command, Command::Serve(_)) {
        return status;
    }
    // Monitoring systems wait for the answer, so these commands do not wait for a mail server.
    if !matches!(
        cli.command,
        Command::Status(_)
            | Command::Monitor(_)
            | Command::Wal(_)
            | Command::Schedule(commands::schedule::ScheduleCommand::Health { .. })
    ) {
        notify::finish(&context, status);
    }
    status
}

/// The grace period after an interrupt, and the exit status when it expires. `None` for commands that may
/// have work to undo.
fn grace_period(command: &Command) -> Option<(Duration, u8)> {
    let interrupted = ErrorKind::Interrupted.exit_status();
    match command {
        Command::Watch(_) | Command::Monitor(_) => Some((ExitDeadline::SHORT_GRACE, 0)),
        // Safe to abort, because the next restore resumes where this one stopped.
        Command::Restore(_) => Some((Duration::from_secs(10), interrupted)),
        // It has to unmount first.
        Command::Mount(_) => Some((Duration::from_secs(10), interrupted)),
        Command::Recover(_) => None,
        command if supports_as_of(command) => Some((ExitDeadline::SHORT_GRACE, interrupted)),
        _ => None,
    }
}

/// True if the command supports `--as-of`.
fn supports_as_of(command: &Command) -> bool {
    matches!(
        command,
        Command::Snapshots(_)
            | Command::Ls(_)
            | Command::Cat(_)
            | Command::Dump(_)
            | Command::Mount(_)
            | Command::Browse(_)
            | Command::Find(_)
            | Command::History(_)
            | Command::Growth(_)
            | Command::Diff(_)
            | Command::Stats(_)
            | Command::Restore(_)
            | Command::Check(_)
            | Command::Recover(_)
            | Command::Rescue(_)
            | Command::Bootstrap(_)
            | Command::Kit(commands::kit::KitCommand::Open(_))
            | Command::Database(_)
            | Command::Wal(
                commands::wal::WalCommand::List(_)
                    | commands::wal::WalCommand::Show(_)
                    | commands::wal::WalCommand::Fetch(_)
            )
    )
}

fn dispatch(command: &Command, context: &Context) -> CommandResult {
    if context.global.as_of.is_some() && !supports_as_of(command) {
        return Err(Failure::usage(
            "--as-of works only with commands that read a repository, and with recover",
        )
        .hint(
            "snapshots, ls, cat, dump, mount, browse, find, history, diff, stats, growth, restore, check, rescue, database, \
             bootstrap, kit open, wal list and wal show accept --as-of",
        ));
    }
    match command {
        Command::Setup(args) => commands::setup::run(args, context),
        Command::Init(args) => commands::init::run(args, context),
        Command::Bootstrap(args) => commands::bootstrap::run(args, context),
        Command::Kit(command) => commands::kit::run(command, context),
        Command::Backup(args) => commands::backup::run(args, context),
        Command::Restore(args) => commands::restore::run(args, context),
        Command::Check(args) => commands::check::run(args, context),
        Command::Forget(args) => commands::forget::run(args, context),
        Command::Protect(args) => commands::protect::run(args, context),
        Command::Undelete(args) => commands::undelete::run(args, context),
        Command::Prune(args) => commands::prune::run(args, context),
        Command::Repair(args) => commands::repair::run(args, context),
        Command::Copy(args) => commands::copy::run(args, context),
        Command::Rewrite(args) => commands::rewrite::run(args, context),
        Command::Ls(args) => commands::ls::run(args, context),
        Command::Cat(args) => commands::cat::run(args, context),
        Command::Dump(args) => commands::dump::run(args, context),
        Command::Browse(args) => commands::browse::run(args, context),
        Command::Mount(args) => commands::mount::run(args, context),
        Command::Find(args) => commands::find::run(args, context),
        Command::History(args) => commands::history::run(args, context),
        Command::Growth(args) => commands::growth::run(args, context),
        Command::Import(command) => commands::import::run(command, context),
        Command::Diff(args) => commands::diff::run(args, context),
        Command::Stats(args) => commands::stats::run(args, context),
        Command::Snapshots(args) => commands::snapshots::run(args, context),
        Command::Database(command) => commands::database::run(command, context),
        Command::Wal(command) => commands::wal::run(command, context),
        Command::Key(command) => commands::key::run(command, context),
        Command::Host(command) => commands::host::run(command, context),
        Command::Store(command) => commands::store::run(command, context),
        Command::Serve(args) => commands::serve::run(args),
        Command::Disk(command) => commands::disk::run(command, context),
        Command::Replica(command) => commands::replica::run(command, context),
        Command::Lock(command) => commands::lock::run(command, context),
        Command::Recover(args) => commands::recover::run(args, context),
        Command::Notify(command) => commands::notify::run(command, context),
        Command::Watch(args) => commands::watch::run(args, context),
        Command::Status(args) => commands::status::run(args, context),
        Command::Monitor(command) => commands::monitor::run(command, context),
        Command::Runbook(command) => commands::runbook::run(command, context),
        Command::System(command) => commands::system::run(command, context),
        Command::Config(command) => commands::config::run(command, context),
        Command::Plan(command) => commands::plan::run(command, context),
        Command::Drill(args) => commands::drill::run(args, context),
        Command::Rescue(args) => commands::rescue::run(args, context),
        Command::Schedule(command) => commands::schedule::run(command, context),
        Command::Ci(command) => commands::ci::run(command, context),
        Command::Help(args) => commands::help::run(args, context, args::parser()),
        Command::Completions(args) => commands::completions::run(args, context, Cli::command()),
        Command::Man(args) => commands::man::run(args, context, Cli::command()),
        Command::Demo(args) => commands::demo::run(args, context),
        Command::Version(args) => commands::version::run(args, context),
    }
}

/// Help and version are not failures; everything else that clap refuses is a usage error.
fn report_parse_error(error: &clap::Error, json: bool) -> u8 {
    // Nothing can be done if the output is closed.
    let _ = error.print();
    if !error.use_stderr() {
        return 0;
    }
    let message = error.to_string();
    let message = message.lines().next().unwrap_or_default().trim_start_matches("error: ");
    let failure = Failure::usage(message);
    if json {
        // Nothing can be done if standard output is closed.
        let _ = writeln!(std::io::stdout().lock(), "{}", failure.to_json());
    }
    failure.exit_status()
}

/// With `--verbose`, reports retries and other statistics for remote stores.
fn report_stores(context: &Context) {
    let counts = context.counters.read();
    if context.output.verbose == 0 || counts.operations == 0 {
        return;
    }
    context.output.note(&format!(
        "store: {} operations, {} retried ({} throttled, {} timed out), {} failed; {} lost \
         acknowledgements recognised; at most {} at once, halved {} times",
        counts.operations,
        counts.retries,
        counts.throttled_attempts,
        counts.timeouts,
        counts.abandoned_operations,
        counts.lost_acknowledgements,
        counts.connections_peak,
        counts.back_offs,
    ));
}

/// The panic hook: reports a panic from any thread once, as a bug.
fn report_panic(info: &panic::PanicHookInfo<'_>) {
    let payload = info.payload();
    let owned = payload.downcast_ref::<String>().map(String::as_str);
    let message = owned.or_else(|| payload.downcast_ref::<&str>().copied()).unwrap_or("no message");
    let place =
        info.location().map(|place| format!(" ({}:{})", place.file(), place.line())).unwrap_or_default();
    let _ = write!(
        std::io::stderr().lock(),
        "lifeboat: internal error: {}{place}\nhint: this is a bug in lifeboat {}; nothing that was stored is \
         lost. Please report it with this message and the command\n",
        engine::text::escape::lines(message),
        env!("CARGO_PKG_VERSION"),
    );
}
