//! `lifeboat demo`: tries everything out in a temporary directory.
//!
//! Each step runs this program with the command line that is shown, in an environment of its own, so users
//! get exactly what the demo shows. Whether the data was restored correctly is deliberately not decided by
//! lifeboat's own code: `compare` examines both trees with nothing but the standard library and BLAKE3.

mod compare;
mod sample;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Instant;

use config::environment::VARIABLES;
use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::output::Output;
use context::scratch::ScratchDir;
use engine::base::error_kind::ErrorKind;
use engine::base::monitor::Interrupt;
use engine::crypto::x25519::Identity;
use engine::sys::child::{ChildEnvironment, ExitReason};
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::file::atomic_write;
use engine::text::{escape, format};
use serde::Serialize;
use serde_json::Value;

use crate::cli::commands::demo::compare::TreeListing;

/// Maximum output captured per step for the JSON document.
const OUTPUT_MAX_BYTES: usize = 16 << 20;
const DIFFERENCES_SHOWN_MAX: usize = 20;

const CONFIGURATION: &str = "\
[defaults]
cache_dir = \"cache\"
state_dir = \"state\"

[repository.demo]
url = \"repository\"
identity_file = \"key.txt\"

[job.files]
sources = [\"data\"]
tags = [\"demo\"]
";

/// Try Lifeboat out in a temporary directory
///
/// Creates some files and a repository in a temporary directory, backs the files up twice, destroys them,
/// restores them, and compares them byte by byte with the originals. Shows every command on the way. Touches
/// nothing else and needs no configuration.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat demo": "Create files, back them up, destroy them, restore them, and explain each step.",
    "lifeboat demo --dir /tmp/demo --keep": "The same, but keep everything for inspection.",
})]
pub struct Args {
    /// Work in this directory, which must not exist, instead of a new one below $TMPDIR
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,

    /// Keep the directory at the end
    #[arg(long)]
    pub keep: bool,
}

#[derive(Serialize)]
struct DemoStep {
    command: Vec<String>,
    seconds: f64,
    /// The document that the command printed.
    result: Value,
}

/// A restored tree, compared with the original.
#[derive(Serialize)]
struct TreeComparison {
    what: &'static str,
    entries: u64,
    bytes: u64,
    differences: Vec<String>,
}

struct Demo<'a> {
    scratch: &'a ScratchDir,
    output: Output,
    interrupt: &'a Interrupt,
    environment: ChildEnvironment,
    program: OsString,
    chapter: usize,
    steps: Vec<DemoStep>,
    comparisons: Vec<TreeComparison>,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let interrupt = context.interrupt()?;
    let program = std::env::current_exe()
        .map_err(|error| Failure::new(ErrorKind::Failed, format!("cannot find this program: {error}")))?;
    let mut scratch = ScratchDir::create(args.dir.clone(), "demo", context)
        .map_err(|failure| failure.hint("name a directory that does not exist yet, with --dir"))?;
    scratch.keep = args.keep;
    let mut demo = Demo {
        scratch: &scratch,
        output: context.output,
        interrupt,
        environment: environment(&scratch),
        program: program.into_os_string(),
        chapter: 0,
        steps: Vec::new(),
        comparisons: Vec::new(),
    };
    demo.run_steps()?;
    let Demo { steps, comparisons, .. } = demo;
    let verified = comparisons.iter().all(|comparison| comparison.differences.is_empty());
    conclude(&context.output, &scratch, verified)?;
    if context.output.json {
        let directory = scratch.path.to_string_lossy().into_owned();
        let document = object! { schema: "lifeboat.demo/1", directory, kept: scratch.keep, verified, steps, comparisons };
        context.output.document(&document)?;
    }
    Ok(if verified { CommandOutcome::Done } else { CommandOutcome::Reported(ErrorKind::Failed) })
}

fn conclude(output: &Output, scratch: &ScratchDir, verified: bool) -> CommandResult {
    if !verified {
        output.warn("the demo failed: the restored data differs from the original");
    }
    if output.json || output.quiet {
        return Ok(CommandOutcome::Done);
    }
    let verdict = if verified { "Everything was restored as it was." } else { "The demo FAILED." };
    let cleanup_note = if scratch.keep {
        format!(
            "The files were kept: cd {0}; export LIFEBOAT_CONFIG={0}/lifeboat.toml",
            escape::path(&scratch.path)
        )
    } else {
        "The directory is removed now; use --keep to keep it.".into()
    };
    output.text(&format!("\n{} {cleanup_note}\n", output.style.bold(verdict)))
}

/// Keeps the user's own configuration, keys and repositories out of the demo.
fn environment(scratch: &ScratchDir) -> ChildEnvironment {
    let is_lifeboat_variable = |name: &str| name.starts_with("LIFEBOAT_") || name == "CREDENTIALS_DIRECTORY";
    ChildEnvironment {
        directory: Some(scratch.path.clone()),
        variables: vec![("LIFEBOAT_CONFIG".into(), scratch.path.join("lifeboat.toml").into_os_string())],
        removed_variables: VARIABLES
            .iter()
            .map(|(name, _)| *name)
            .filter(|name| is_lifeboat_variable(name))
            .map(Into::into)
            .collect(),
    }
}

fn failed<'a>(action: &'a str, path: &'a Path) -> impl Fn(std::io::Error) -> Failure + 'a {
    move |error| Failure::new(ErrorKind::Failed, format!("cannot {action} {}: {error}", escape::path(path)))
}

impl Demo<'_> {
    /// Runs all steps. An error means that the demo could not continue.
    fn run_steps(&mut self) -> Result<(), Failure> {
        let data = self.scratch.path.join("data");
        self.introduce()?;
        self.start_chapter("Some data: small files, a large one, links, a sparse file")?;
        sample::create(&data).map_err(failed("create the data in", &data))?;
        let original_listing = self.record_listing("the original data", &data)?;
        self.start_chapter("A repository, opened by a new age identity")?;
        let recipient = self.create_key()?;
        self.run_lifeboat(&["init", "--recipient", &recipient])?;
        self.start_chapter("The first backup")?;
        self.backup()?;
        self.start_chapter("Some files change, and a second backup stores only what is new")?;
        sample::change(&data).map_err(failed("change the data in", &data))?;
        let changed_listing = self.record_listing("the changed data", &data)?;
        self.backup()?;
        self.run_lifeboat(&["snapshots"])?;
        self.start_chapter("Disaster: files overwritten, truncated, deleted, one silently corrupted")?;
        sample::damage_files(&data).map_err(failed("damage the data in", &data))?;
        let damaged_listing = self.record_listing("the data after the disaster", &data)?;
        let lost_count = changed_listing.differences(&damaged_listing).len() as u64;
        self.print(&format!("   {} have changed", format::pluralize(lost_count, "entry", "entries")))?;
        self.start_chapter("The newest snapshot is restored in place: only differences are written")?;
        self.restore("latest", &data, &["--overwrite", "always", "--delete"])?;
        self.compare("the newest snapshot, in place", &changed_listing, &data)?;
        self.start_chapter("The first snapshot is unchanged, and is restored to another directory")?;
        let first_snapshot = self.first_snapshot()?;
        let restore_dir = self.scratch.path.join("before");
        self.restore(&first_snapshot, &restore_dir, &[])?;
        self.compare("the first snapshot, elsewhere", &original_listing, &restore_dir)?;
        self.start_chapter("The whole repository is read, and every byte verified")?;
        self.run_lifeboat(&["check", "--read-data"])
    }

    fn introduce(&self) -> CommandResult {
        let config = self.scratch.path.join("lifeboat.toml");
        atomic_write(&config, CONFIGURATION.as_bytes())
            .map_err(|error| Failure::from_error(ErrorKind::Failed, &error))?;
        let scratch = escape::path(&self.scratch.path);
        self.print(&format!(
            "Lifeboat creates some files, backs them up, destroys them and restores them.\n\n\
             $ cd {scratch}\n$ export LIFEBOAT_CONFIG={scratch}/lifeboat.toml"
        ))
    }

    /// Creates the age identity that opens the repository, and returns its public key.
    fn create_key(&self) -> Result<String, Failure> {
        let identity = Identity::generate();
        // The key needs no special mode: only the owner can enter its directory.
        atomic_write(&self.scratch.path.join("key.txt"), identity.to_secret_text().expose().as_bytes())
            .map_err(|error| Failure::from_error(ErrorKind::Failed, &error))?;
        Ok(identity.to_recipient().to_string())
    }

    fn print(&self, text: &str) -> CommandResult {
        if self.output.json || self.output.quiet {
            Ok(CommandOutcome::Done)
        } else {
            self.output.text(&format!("{text}\n"))
        }
    }

    fn start_chapter(&mut self, title: &str) -> CommandResult {
        if self.interrupt.is_set() {
            return Err(Failure::new(ErrorKind::Interrupted, "interrupted"));
        }
        self.chapter += 1;
        self.print(&format!("\n{}", self.output.style.bold(&format!("{}. {title}", self.chapter))))
    }

    fn record_listing(&self, what: &str, tree: &Path) -> Result<TreeListing, Failure> {
        let listing = TreeListing::of(tree).map_err(failed("read", tree))?;
        self.print(&format!(
            "   {what}: {}, {}",
            format::pluralize(listing.entry_count(), "entry", "entries"),
            format::size(listing.bytes)
        ))?;
        Ok(listing)
    }

    fn backup(&mut self) -> Result<(), Failure> {
        // Without a terminal, a backup reports its success only with --verbose.
        match self.output.width {
            None if !self.output.json && !self.output.quiet => {
                self.run_lifeboat(&["backup", "files", "--verbose"])
            }
            _ => self.run_lifeboat(&["backup", "files"]),
        }
    }

    fn restore(&mut self, snapshot: &str, target: &Path, options: &[&str]) -> Result<(), Failure> {
        let mut from = OsString::from(format!("{snapshot}:"));
        from.push(self.scratch.path.join("data"));
        let mut arguments: Vec<OsString> =
            vec!["restore".into(), from, "--target".into(), target.as_os_str().to_owned()];
        arguments.extend(options.iter().map(OsString::from));
        self.run_step(arguments)
    }

    fn run_lifeboat(&mut self, arguments: &[&str]) -> Result<(), Failure> {
        self.run_step(arguments.iter().map(OsString::from).collect())
    }

    /// Shows a command line, runs it, and checks that it succeeded.
    fn run_step(&mut self, mut arguments: Vec<OsString>) -> Result<(), Failure> {
        if self.output.json {
            arguments.push("--json".into());
        } else if self.output.quiet {
            arguments.push("--quiet".into());
        }
        let words: Vec<String> =
            std::iter::once("lifeboat".into()).chain(arguments.iter().map(escape::path)).collect();
        self.print(&format!("$ {}", words.join(" ")))?;
        let started = Instant::now();
        let result = if self.output.json {
            self.run_captured(&arguments)?
        } else {
            let mut invocation = self.invocation(&arguments);
            invocation.inherits_output = true;
            let finished = invocation.run(ChildInput::Nothing, Some(self.interrupt))?;
            self.expect_success(&arguments, finished.exit)?;
            Value::Null
        };
        self.steps.push(DemoStep { command: words, seconds: started.elapsed().as_secs_f64(), result });
        Ok(())
    }

    fn invocation(&self, arguments: &[OsString]) -> Invocation {
        let environment = self.environment.clone();
        Invocation { environment, ..Invocation::new(&self.program, arguments) }
    }

    /// Runs a command with `--json` among its arguments, and returns its document.
    fn run_captured(&self, arguments: &[OsString]) -> Result<Value, Failure> {
        let mut invocation = self.invocation(arguments);
        invocation.output_max_bytes = Some(OUTPUT_MAX_BYTES);
        let finished = invocation.run(ChildInput::Nothing, Some(self.interrupt))?;
        if !finished.stderr_tail.is_empty() {
            self.output.note(&finished.stderr_tail);
        }
        self.expect_success(arguments, finished.exit)?;
        let parse_error =
            |error| Failure::new(ErrorKind::Failed, format!("cannot read a step's output: {error}"));
        serde_json::from_slice(&finished.stdout).map_err(parse_error)
    }

    fn expect_success(&self, arguments: &[OsString], exit_reason: ExitReason) -> Result<(), Failure> {
        if exit_reason.is_success() {
            return Ok(());
        }
        let kind = if self.interrupt.is_set() || exit_reason == ExitReason::Exited(130) {
            ErrorKind::Interrupted
        } else {
            ErrorKind::Failed
        };
        let name = arguments.first().map(escape::path).unwrap_or_default();
        Err(Failure::new(kind, format!("lifeboat {name} {exit_reason}")))
    }

    fn first_snapshot(&self) -> Result<String, Failure> {
        let listed = self.run_captured(&["snapshots".into(), "--json".into()])?;
        let id = listed["snapshots"][0]["id"].as_str().map(|id| id.chars().take(12).collect());
        id.ok_or_else(|| Failure::new(ErrorKind::Failed, "the list of snapshots is empty"))
    }

    fn compare(&mut self, what: &'static str, expected: &TreeListing, tree: &Path) -> Result<(), Failure> {
        let actual = TreeListing::of(tree).map_err(failed("read", tree))?;
        let mut differences = expected.differences(&actual);
        let style = self.output.style;
        let entries = format::pluralize(expected.entry_count(), "entry", "entries");
        let verdict = match differences.len() as u64 {
            0 => style.green(&format!("{entries} compared, {}: all identical", format::size(expected.bytes))),
            count => style.red(&format!("{} of {entries} differ", format::count(count))),
        };
        self.print(&format!("   {verdict}"))?;
        differences.truncate(DIFFERENCES_SHOWN_MAX);
        for difference in &differences {
            self.print(&format!("   {difference}"))?;
        }
        let (entries, bytes) = (expected.entry_count(), expected.bytes);
        self.comparisons.push(TreeComparison { what, entries, bytes, differences });
        Ok(())
    }
}
