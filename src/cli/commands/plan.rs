//! `lifeboat plan`: plans restores, and applies them step by step.

pub(super) mod apply;
pub(super) mod build;
mod init;
mod runs;
mod show;

use std::path::PathBuf;

use clap::ValueEnum;
use config::values::parse_snapshot;
use context::Context;
use context::exit::CommandResult;
use context::output_file::OutputGuard;
use context::safeguards::TrustedArg;
use context::selection::FilterArgs;
use engine::repo::snapshot::choose::name::SnapshotName;
use recovery::plan::file::model::TargetKind;

use crate::cli::values::{Choices, one_of, parse_secret};
use crate::cli::warm_up::ColdStorageArgs;

/// Commands for plans.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum PlanSubcommand {
    /// Write a plan file for a snapshot
    ///
    /// The file has comments and can be built as it is; edit what it restores, where to, and what it checks
    /// afterwards. Its keys are described in lifeboat-plan-file(5).
    #[command(after_help = examples! {
        "lifeboat plan init latest@web1 --target sandbox > drill.toml":
            "Write a plan file that restores into a sandbox, for you to edit.",
        "lifeboat plan init latest@web1 --target bare-metal --output web1.toml":
            "Write one that rebuilds the machine.",
    })]
    Init(PlanInitArgs),
    /// Build a plan from a plan file
    ///
    /// Pins the snapshots, orders the steps, counts packs, requests and bytes, checks for free space, and
    /// estimates the time. The plan is identified by a hash of everything it will do; it is stored, and can be
    /// reviewed, compared and copied to another machine. Nothing is restored. Exit status 3 if something
    /// would not be restored exactly, 5 if an objective (RTO, RPO) would be missed.
    #[command(after_help = examples! {
        "lifeboat plan build drill.toml": "Build the plan; it is stored under its id.",
        "lifeboat plan build web1.toml --output web1.plan":
            "Write it to a file as well, for another machine.",
    })]
    Build(PlanBuildArgs),
    /// Show a plan, or the result of a run
    #[command(after_help = examples! {
        "lifeboat plan show 3f2a9c": "Show every step in order.",
        "lifeboat plan show web1.plan --format timeline": "Show when each step runs, and for how long.",
        "lifeboat plan show 3f2a9c --format html > plan.html":
            "Write a page for the people who must approve it.",
        "lifeboat plan show 20260412T031500Z-5be1c9d0": "Show what a run did, and how long it took.",
    })]
    Show(PlanShowArgs),
    /// Show what differs between two plans
    #[command(after_help = examples! {
        "lifeboat plan diff 3f2a9c 81d0e4": "Show what differs between two plans.",
    })]
    Diff(PlanDiffArgs),
    /// Check that a plan is still valid, or that a run's record matches its signed copy
    ///
    /// For a plan, checks that the snapshots exist and that the target and the programs have not changed;
    /// exit status 1 if they have. For a run, compares its record and journal on this machine with the
    /// signed copy in the repository, line by line; exit status 4 if they differ, or if nothing was signed.
    #[command(after_help = examples! {
        "lifeboat plan verify 3f2a9c":
            "Check that the plan still matches the snapshot, the target and the installed programs.",
        "lifeboat plan verify 20260412T031500Z-5be1c9d0":
            "Check the record of a run against its signed copy.",
    })]
    Verify(PlanVerifyArgs),
    /// List the runs of plans
    #[command(after_help = examples! {
        "lifeboat plan runs": "List the runs of this machine.",
        "lifeboat plan runs --repository": "List the signed runs of all machines.",
    })]
    Runs(PlanRunsArgs),
    /// Apply a plan
    ///
    /// Independent steps run in parallel. Every step is recorded before it begins and after it is done, so an
    /// interrupted run continues when the command is repeated, and a step that may or may not be done is
    /// checked before it runs again. A disk is overwritten only if it has the identity recorded in the plan,
    /// is not protected, is not in use, and has been confirmed.
    #[command(after_help = examples! {
        "lifeboat plan apply drill.toml":
            "Build the plan and apply it; repeat the command to continue after an interruption.",
        "lifeboat plan apply --dry-run": "Print every command of the newest plan, and do nothing.",
        "lifeboat plan apply web1.plan --confirm serial:S3Z9NX0M":
            "Confirm the disk to overwrite beforehand, for unattended runs.",
        "lifeboat plan apply 3f2a9c --until data": "Stop after the component `data`.",
        "lifeboat plan apply 3f2a9c --warm-up=bulk":
            "Warm up packs in cold storage first, which the store charges for.",
    })]
    Apply(Box<PlanApplyArgs>),
}

#[derive(Clone, Debug, clap::Args)]
pub struct PlanInitArgs {
    /// The snapshot: `latest`, `latest@HOST`, `latest~1`, a time, or an id prefix
    #[arg(value_name = "SNAP", value_parser = parse_snapshot)]
    pub snapshot: SnapshotName,

    #[command(flatten)]
    pub filter: FilterArgs,

    /// Where the plan restores to
    #[arg(long, short, value_name = "KIND", value_parser = one_of(TARGET_KINDS), default_value = "sandbox")]
    pub target: TargetKind,

    /// The plan's name (default: the snapshot's host)
    #[arg(long, value_name = "NAME")]
    pub name: Option<String>,

    /// Write the plan file to this new file (default: standard output)
    #[arg(long, short, value_name = "FILE")]
    pub output: Option<PathBuf>,
}

const TARGET_KINDS: &Choices<TargetKind> = &[
    ("bare-metal", TargetKind::BareMetal, "Empty disks, from a rescue system"),
    ("running-system", TargetKind::RunningSystem, "The freshly installed system that is running"),
    ("converge", TargetKind::RunningSystem, ""),
    ("sandbox", TargetKind::Sandbox, "An isolated location that is removed at the end"),
];

#[derive(Clone, Debug, clap::Args)]
pub struct PlanBuildArgs {
    /// The plan file
    #[arg(value_name = "PLANFILE")]
    pub file: PathBuf,

    /// Write the plan to this file as well
    #[arg(long, short, value_name = "FILE")]
    pub output: Option<PathBuf>,

    #[command(flatten)]
    pub guard: OutputGuard,

    #[command(flatten)]
    pub trust: TrustedArg,
}

#[derive(Clone, Debug, clap::Args)]
pub struct PlanShowArgs {
    /// The plan: a file, or an id prefix; or the id of a run (default: the newest plan)
    #[arg(value_name = "PLAN")]
    pub plan: Option<PathBuf>,

    /// Also show Lifeboat's own scripts, and long lists in full, as --verbose does
    #[arg(long)]
    pub whole: bool,

    /// The format
    #[arg(long, value_name = "FORMAT", value_enum, default_value = "tree")]
    pub format: PlanFormat,
}

/// Formats for showing a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum PlanFormat {
    /// Components and their steps
    Tree,
    /// Steps by time
    Timeline,
    /// An HTML page with a chart
    Html,
}

#[derive(Clone, Debug, clap::Args)]
pub struct PlanDiffArgs {
    /// The first plan: a file, or an id prefix
    #[arg(value_name = "PLAN")]
    pub old: PathBuf,

    /// The second plan
    #[arg(value_name = "PLAN2")]
    pub new: PathBuf,
}

#[derive(Clone, Debug, clap::Args)]
pub struct PlanVerifyArgs {
    /// The plan: a file, or an id prefix; or the id of a run
    #[arg(value_name = "PLAN")]
    pub plan: PathBuf,
}

#[derive(Clone, Debug, clap::Args)]
pub struct PlanRunsArgs {
    /// List the signed runs in the repository, of all machines
    #[arg(long)]
    pub repository: bool,
}

#[derive(Clone, Debug, clap::Args)]
pub struct PlanApplyArgs {
    /// The id or file of a built plan, or a plan file to build first (default: the newest plan)
    #[arg(value_name = "PLAN")]
    pub plan: Option<PathBuf>,

    /// Print every step in order, and do nothing; --verbose adds Lifeboat's own scripts
    #[arg(long, short = 'n')]
    pub dry_run: bool,

    /// Only this step, component or group; repeatable
    #[arg(long, value_name = "NAME")]
    pub step: Vec<String>,

    /// Start with this step, component or group
    #[arg(long, value_name = "NAME")]
    pub from: Option<String>,

    /// Stop after this step, component or group
    #[arg(long, value_name = "NAME")]
    pub until: Option<String>,

    /// Apply the plan even if the target or the programs have changed
    #[arg(long)]
    pub accept_changes: bool,

    /// Confirm that this disk may be overwritten, or this machine changed
    ///
    /// Identify a disk by `serial:…`, `wwn:…`, /dev/… or its image file, and the running machine by its host name.
    #[arg(long, value_name = "NAME")]
    pub confirm: Vec<String>,

    /// Keep the sandbox at the end
    #[arg(long)]
    pub keep_sandbox: bool,

    /// Start over instead of continuing an interrupted run
    #[arg(long)]
    pub restart: bool,

    /// Treat this step, whose outcome is unknown, as done; repeatable
    #[arg(long, value_name = "STEP")]
    pub assume_done: Vec<String>,

    /// Rerun this step, whose outcome is unknown, or all such steps of a component or group; repeatable
    #[arg(long, value_name = "STEP")]
    pub repeat: Vec<String>,

    /// Apply the plan only once per KEY: if a run with this key has succeeded before, show its result instead
    #[arg(long, value_name = "KEY")]
    pub once: Option<String>,

    /// Read the secret NAME from the first line of a file; repeatable
    #[arg(long, value_name = "NAME=FILE", value_parser = parse_secret)]
    pub secret: Vec<(String, PathBuf)>,

    #[command(flatten)]
    pub trust: TrustedArg,

    #[command(flatten)]
    pub cold: ColdStorageArgs,
}

pub(crate) fn run(command: &PlanSubcommand, context: &Context) -> CommandResult {
    match command {
        PlanSubcommand::Init(args) => init::run(args, context),
        PlanSubcommand::Build(args) => build::run(args, context),
        PlanSubcommand::Show(args) => show::show(args, context),
        PlanSubcommand::Diff(args) => show::diff(args, context),
        PlanSubcommand::Verify(args) => show::verify(args, context),
        PlanSubcommand::Runs(args) => runs::list(args, context),
        PlanSubcommand::Apply(args) => apply::run(args, context),
    }
}
