//! `restore --warm-up`: lists packs in cold storage, and warms them up if the user asks.

use std::fmt::Write as _;
use std::time::Duration;

use config::values::parse_duration;
use context::exit::{CommandOutcome, Failure};
use context::{Context, RepositoryChoice};
use engine::base::error_kind::ErrorKind;
use engine::base::ids::PackName;
use engine::base::monitor::{Interrupt, Monitor};
use engine::pack::reader::pack_key;
use engine::restore::cold::ColdCounts;
use engine::restore::cold::warming::{WarmUpOptions, warm_up};
use engine::restore::plan::RestorePlan;
use engine::restore::source::{RestoreSource, SourceError};
use engine::store::archive::{WarmUpRequest, WarmUpSpeed};
use engine::sys::command::{ChildInput, Invocation};
use engine::text::{escape, format};

use crate::cli::values::{Choices, one_of};

const SPEEDS: &Choices<WarmUpSpeed> = &[
    (
        "expedited",
        WarmUpSpeed::Expedited,
        "Minutes; the most expensive, and not available for deep archive classes",
    ),
    ("standard", WarmUpSpeed::Standard, "Some hours"),
    ("bulk", WarmUpSpeed::Bulk, "Half a day to two days; the cheapest"),
];

/// Options for packs in cold storage. Without --warm-up, a restore that needs any exits before it writes
/// anything, with status 13.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "Cold storage")]
pub struct ColdStorageArgs {
    /// Warm up packs in cold storage, wait until they can be read, and continue
    ///
    /// The store charges for it; --plan shows how much data there is. To continue an interrupted wait, run
    /// the same command again; nothing is requested twice.
    #[arg(long, value_name = "SPEED", value_parser = one_of(SPEEDS), num_args = 0..=1, require_equals = true,
          default_missing_value = "standard")]
    pub warm_up: Option<WarmUpSpeed>,

    /// Number of days for which warmed-up packs stay readable
    #[arg(long, value_name = "N", default_value_t = 7, requires = "warm_up",
          value_parser = clap::value_parser!(u32).range(1..=3650))]
    pub warm_up_days: u32,

    /// Request cold packs and exit with status 13; run the same command later to restore
    #[arg(long, requires = "warm_up")]
    pub no_wait: bool,

    /// How often to check whether the packs can be read, such as 10m
    #[arg(long, value_name = "DURATION", requires = "warm_up", value_parser = parse_duration)]
    pub warm_up_poll: Option<Duration>,

    /// Run this command with `sh -c` instead of sending requests to the store; the command reads the object keys
    ///
    /// For stores that are warmed up in another way. The command reads one key per line, and has the
    /// variables LIFEBOAT_WARM_UP_SPEED, LIFEBOAT_WARM_UP_DAYS and LIFEBOAT_REPO. If the store does not
    /// report which packs are cold, the command gets all packs that the restore reads, and they count as
    /// warm when it exits. `warm_up_command` in the configuration does the same for a repository.
    #[arg(long, value_name = "COMMAND", requires = "warm_up")]
    pub warm_up_command: Option<String>,
}

impl ColdStorageArgs {
    /// Calls `work` with the warm-up options, or with `None` if `--warm-up` was not given.
    pub(crate) fn with_warm_up<T>(
        &self,
        choice: &RepositoryChoice,
        monitor: &dyn Monitor,
        interrupt: &Interrupt,
        work: impl FnOnce(Option<&WarmUpOptions<'_>>) -> T,
    ) -> T {
        let Some(speed) = self.warm_up else { return work(None) };
        let how = WarmUpRequest { speed, days: self.warm_up_days };
        let script = self.warm_up_command.as_ref().or(choice.warm_up_command.as_ref());
        let command = script
            .map(|script| move |packs: &[PackName]| run_command(script, packs, how, &choice.url, interrupt));
        work(Some(&WarmUpOptions {
            request: how,
            command: command.as_ref().map(|command| command as _),
            waits: !self.no_wait,
            poll_interval: self.warm_up_poll,
            monitor,
            interrupt,
        }))
    }
}

/// Shows the cold packs of a plan, after the plan itself.
pub(crate) fn show(context: &Context, plan: &RestorePlan) {
    let counts = ColdCounts::of(plan.cold_packs());
    if counts.packs == 0 || context.output.json {
        return;
    }
    for pack in plan.cold_packs() {
        let state = if pack.is_warming { "warming" } else { "cold" };
        context.output.note(&format!(
            "{state:<9} {} {} {}",
            pack_key(&pack.pack),
            pack.class.as_str(),
            format::size(pack.bytes)
        ));
    }
    context.output.note(&summary(&counts));
}

fn summary(counts: &ColdCounts) -> String {
    let mut text = format!(
        "{} ({}) must be warmed up first",
        format::pluralize(counts.packs, "pack in cold storage", "packs in cold storage"),
        format::size(counts.bytes),
    );
    if counts.warming > 0 {
        // Writing to a string cannot fail.
        let _ = write!(text, ", {} of them already requested", format::count(counts.warming));
    }
    let waits = [WarmUpSpeed::Expedited, WarmUpSpeed::Standard, WarmUpSpeed::Bulk].map(|speed| {
        let wait = counts.expected_wait(speed).map_or("not offered".into(), format_max_wait);
        format!("{} {wait}", speed.as_str())
    });
    // Writing to a string cannot fail.
    let _ = write!(text, "; expected wait: {}", waits.join(", "));
    text
}

fn format_max_wait(wait: Duration) -> String {
    match wait.as_secs() {
        seconds if seconds < 3600 => {
            format!("{} at most", format::pluralize(seconds / 60, "minute", "minutes"))
        }
        seconds => format!("{} at most", format::pluralize(seconds / 3600, "hour", "hours")),
    }
}

/// Warms up the plan's cold packs, if that was requested. Returns an outcome if there is nothing else to do
/// now; fails if packs are cold and `--warm-up` was not given.
pub(crate) fn run(
    args: &ColdStorageArgs,
    context: &Context,
    source: &dyn RestoreSource,
    plan: &mut RestorePlan,
    (monitor, interrupt): (&dyn Monitor, &Interrupt),
) -> Result<Option<CommandOutcome>, Failure> {
    // Without `--warm-up`, the restore itself fails later if any pack is cold.
    let Some(speed) = args.warm_up else { return Ok(None) };
    let choice = context.repository(None)?;
    let has_script = args.warm_up_command.is_some() || choice.warm_up_command.is_some();
    let counts = ColdCounts::of(plan.cold_packs());
    if counts.packs > 0 {
        if !has_script && counts.warming < counts.packs && counts.expected_wait(speed).is_none() {
            return Err(Failure::usage(format!(
                "--warm-up={} is not available for deep archive classes",
                speed.as_str()
            ))
            .hint("use --warm-up=standard or --warm-up=bulk"));
        }
        if !context.output.quiet && !context.output.json {
            context.output.note(&summary(&counts));
        }
    }
    args.with_warm_up(&choice, monitor, interrupt, |warming| {
        warming.map_or(Ok(()), |warming| warm_up(source, plan, warming))
    })?;
    let remaining = ColdCounts::of(plan.cold_packs());
    if remaining.packs == 0 {
        return Ok(None);
    }
    context.output.note(&format!(
        "warm-up requested; nothing was restored yet: {}\nrepeat the command, with or without --no-wait",
        summary(&remaining)
    ));
    Ok(Some(CommandOutcome::Reported(ErrorKind::Waiting)))
}

/// Warms up `packs` with `script`, instead of asking the store.
fn run_command(
    script: &str,
    packs: &[PackName],
    request: WarmUpRequest,
    location: &str,
    interrupt: &Interrupt,
) -> Result<(), SourceError> {
    let mut keys = String::new();
    for pack in packs {
        keys.push_str(&pack_key(pack));
        keys.push('\n');
    }
    let invocation = Invocation::shell(script)
        .with_env("LIFEBOAT_REPO", location)
        .with_env("LIFEBOAT_WARM_UP_SPEED", request.speed.as_str())
        .with_env("LIFEBOAT_WARM_UP_DAYS", request.days.to_string());
    let source_error = |why: String, source: Option<Box<dyn std::error::Error + Send + Sync>>| SourceError {
        kind: ErrorKind::Failed,
        message: format!("the warm-up command {}", escape::text(&why)),
        source,
    };
    let finished = invocation
        .run(ChildInput::Bytes(keys.as_bytes()), Some(interrupt))
        .map_err(|error| source_error("cannot be run".into(), Some(Box::new(error))))?;
    match finished.is_success() {
        true => Ok(()),
        false if interrupt.is_set() => {
            Err(SourceError { kind: ErrorKind::Interrupted, ..source_error("was interrupted".into(), None) })
        }
        false => Err(source_error(finished.describe(), None)),
    }
}
