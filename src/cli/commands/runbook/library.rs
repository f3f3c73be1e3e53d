//! `runbook init`, `list`, `lint` and `show`: runbooks as files.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use config::environment::BaseDirectory;
use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::output_file::OutputGuard;
use engine::base::error_kind::ErrorKind;
use engine::sys::file::{create_private_dir, read_bounded};
use engine::text::table::TextTable;
use engine::text::{escape, format};
use operations::notify::contacts::contact_list;
use operations::runbook;
use recovery::runbook::error::RunbookError;
use recovery::runbook::model::Runbook;
use recovery::runbook::show::{RunbookFormat, plan_for_printing, show as render};
use recovery::runbook::templates::{STARTERS, starter};
use recovery::runbook::{library, lint, read};
use serde::Serialize;
use support::schema::diagnostic::{Diagnostic, locate_and_sort};

use crate::cli::commands::runbook::lookup::{OPEN_TIMEOUT, RunLookup};
use crate::cli::values::{Choices, one_of};

/// Option for the directory of the runbooks.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct RunbookDirArgs {
    /// The directory of the runbooks (default: `runbooks` beside lifeboat.toml)
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,
}

/// Options that choose runbooks.
#[derive(Clone, Debug, clap::Args)]
pub struct RunbookNamesArgs {
    /// Names of runbooks (default: all)
    #[arg(value_name = "RUNBOOK")]
    pub names: Vec<String>,
    #[command(flatten)]
    pub place: RunbookDirArgs,
}

#[derive(Clone, Debug, clap::Args)]
pub struct RunbookInitArgs {
    /// The examples to write: full-site-loss, one-host, database-corruption, ransomware, backup-overdue
    #[arg(value_name = "STARTER")]
    pub names: Vec<String>,
    #[command(flatten)]
    pub place: RunbookDirArgs,
}

#[derive(Clone, Debug, clap::Args)]
pub struct RunbookShowArgs {
    /// The runbook
    #[arg(value_name = "RUNBOOK")]
    pub name: String,
    /// The format
    #[arg(long, value_name = "FORMAT", value_parser = one_of(FORMATS), default_value = "tree")]
    pub format: RunbookFormat,
    /// Write the output to a file
    #[arg(long, short, value_name = "FILE")]
    pub output: Option<PathBuf>,
    #[command(flatten)]
    pub guard: OutputGuard,
    #[command(flatten)]
    pub place: RunbookDirArgs,
}

const FORMATS: &Choices<RunbookFormat> = &[
    ("tree", RunbookFormat::Tree, "A tree, for terminals"),
    ("markdown", RunbookFormat::Markdown, "A checklist in Markdown"),
    ("html", RunbookFormat::Html, "An HTML page"),
    ("mermaid", RunbookFormat::Mermaid, "A Mermaid diagram"),
];

pub(crate) fn runbook_dir(args: &RunbookDirArgs, context: &Context) -> Result<PathBuf, Failure> {
    if let Some(dir) = &args.dir {
        return Ok(dir.clone());
    }
    let config_path = config::locate(context.global.config.as_deref(), &context.environment);
    let base = config_path.as_deref().and_then(Path::parent).map(Path::to_owned);
    let default_dir = context.environment.default_dir(BaseDirectory::Configuration);
    let base = base.or(default_dir).ok_or_else(|| {
        Failure::usage("there is no configuration directory for runbooks")
            .hint("specify a directory with --dir")
    })?;
    Ok(base.join("runbooks"))
}

/// The named runbooks (all by default), each with its path.
fn select_runbooks(names: &[String], dir: &Path) -> Result<Vec<(String, PathBuf)>, Failure> {
    let available = library::files(dir);
    if names.is_empty() {
        return if available.is_empty() {
            Err(Failure::usage(format!("there are no runbooks in {}", escape::path(dir)))
                .hint("`lifeboat runbook init` writes examples"))
        } else {
            Ok(available)
        };
    }
    let find = |name: &String| {
        let missing = || Failure::from(RunbookError::NoRunbook { name: name.clone(), dir: dir.to_owned() });
        available.iter().find(|(known, _)| known == name).cloned().ok_or_else(missing)
    };
    names.iter().map(find).collect()
}

/// The names that a runbook may refer to: other runbooks, jobs and recipients.
fn lint_context(dir: &Path, context: &Context) -> lint::LintContext {
    let jobs = context.settings().ok().filter(|settings| !settings.job.is_empty());
    let jobs = jobs.map(|settings| settings.job.keys().cloned().collect::<BTreeSet<String>>());
    lint::LintContext {
        runbooks: library::load_all(dir),
        jobs,
        recipients: runbook::recipients(context),
        is_strict: true,
    }
}

pub(crate) fn init(args: &RunbookInitArgs, context: &Context) -> CommandResult {
    let dir = runbook_dir(&args.place, context)?;
    let mut starters = Vec::new();
    for name in &args.names {
        let names: Vec<&str> = STARTERS.iter().map(|starter| starter.name).collect();
        let unknown = || {
            Failure::usage(format!("there is no example runbook named {name}"))
                .hint(format!("available examples: {}", names.join(", ")))
        };
        starters.push(starter(name).ok_or_else(unknown)?);
    }
    if starters.is_empty() {
        starters.extend(STARTERS.iter());
    }
    if !dir.exists() {
        create_private_dir(&dir)?;
    }
    let (mut written, mut kept) = (Vec::new(), Vec::new());
    for starter in starters {
        let path = dir.join(format!("{}.toml", starter.name));
        match engine::sys::file::create_private(&path, starter.text.as_bytes()) {
            Ok(()) => written.push(path),
            Err(_) if path.exists() => kept.push(path),
            Err(error) => return Err(error.into()),
        }
    }
    if context.output.json {
        return context.output.document(&object! { schema: "lifeboat.runbook-init/1", written, kept });
    }
    let mut text = String::new();
    written.iter().for_each(|path| text.push_str(&format!("wrote {}\n", escape::path(path))));
    kept.iter()
        .for_each(|path| text.push_str(&format!("kept {}, which exists already\n", escape::path(path))));
    context.output.text(&text)?;
    context
        .output
        .note("adapt them, then run `lifeboat runbook lint` and `lifeboat runbook run NAME --dry-run`");
    Ok(CommandOutcome::Done)
}

pub(crate) fn list(args: &RunbookDirArgs, context: &Context) -> CommandResult {
    let dir = runbook_dir(args, context)?;
    let known_names = lint_context(&dir, context);
    let mut last_runs: BTreeMap<String, (String, &'static str)> = BTreeMap::new();
    for listed in RunLookup::open(context, OPEN_TIMEOUT)?.list().0.runs {
        if let Ok(loaded) = listed.run {
            last_runs.insert(loaded.state.header.runbook.clone(), (listed.id, loaded.state.status_label()));
        }
    }
    let mut runbooks = Vec::new();
    for (name, path) in library::files(&dir) {
        let (runbook, findings) = match library::load(&path) {
            Ok(text) => lint::lint(&name, &text, &known_names),
            Err(error) => (Runbook::default(), vec![Diagnostic::at(0..0, error.to_string())]),
        };
        let errors = findings.iter().filter(|finding| !finding.is_warning).count();
        let (last_run, last_state) = last_runs.get(&name).cloned().unzip();
        runbooks.push(object! {
            title: runbook.title.clone(),
            steps: runbook.all_steps().len(),
            warnings: findings.len() - errors,
            errors,
            last_run,
            last_state,
            name,
        });
    }
    if context.output.json {
        return context.output.document(&object! { schema: "lifeboat.runbook-list/1", dir, runbooks });
    }
    if runbooks.is_empty() {
        context
            .output
            .note(&format!("no runbooks in {}; `lifeboat runbook init` writes examples", escape::path(&dir)));
        return Ok(CommandOutcome::Done);
    }
    let mut table = TextTable::from_header("RUNBOOK  TITLE…  #STEPS  LINT  LAST RUN…");
    for listed in &runbooks {
        let lint = match (listed.errors, listed.warnings) {
            (0, 0) => "ok".to_owned(),
            (0, warnings) => format::pluralize(warnings as u64, "warning", "warnings"),
            (errors, _) => format::pluralize(errors as u64, "error", "errors"),
        };
        let last = match (&listed.last_run, listed.last_state) {
            (Some(run), Some(state)) => format!("{run}: {state}"),
            _ => "never run".into(),
        };
        table.add_row([&listed.name, &listed.title, &listed.steps.to_string(), &lint, &last]);
    }
    context.output.table(&table)
}

#[derive(Serialize)]
struct LintResult {
    name: String,
    file: PathBuf,
    mistakes: Vec<Diagnostic>,
    warnings: Vec<Diagnostic>,
}

pub(crate) fn lint(args: &RunbookNamesArgs, context: &Context) -> CommandResult {
    let dir = runbook_dir(&args.place, context)?;
    let known_names = lint_context(&dir, context);
    let mut linted = Vec::new();
    for (name, file) in select_runbooks(&args.names, &dir)? {
        // A file that is refused, e.g. because others can write to it, is reported as a lint error.
        let source = match library::load(&file) {
            Ok(source) => source,
            Err(RunbookError::File { why, .. }) => {
                let bytes = read_bounded(&file, read::FILE_MAX_BYTES).unwrap_or_default();
                let source = String::from_utf8_lossy(&bytes).into_owned();
                let mistakes =
                    locate_and_sort(&source, vec![Diagnostic::at(0..0, format!("the file {why}"))]);
                linted.push(LintResult { name, file, mistakes, warnings: Vec::new() });
                continue;
            }
            Err(error) => return Err(error.into()),
        };
        let (_, findings) = lint::lint(&name, &source, &known_names);
        let (warnings, mistakes) = findings.into_iter().partition(|finding| finding.is_warning);
        linted.push(LintResult { name, file, mistakes, warnings });
    }
    let is_ok = linted.iter().all(|one| one.mistakes.is_empty());
    let outcome = if is_ok { CommandOutcome::Done } else { CommandOutcome::Reported(ErrorKind::Usage) };
    if context.output.json {
        let document = object! { schema: "lifeboat.runbook-lint/1", ok: is_ok, runbooks: linted };
        context.output.document(&document)?;
        return Ok(outcome);
    }
    let mut text = String::new();
    for result in &linted {
        for diagnostic in result.mistakes.iter().chain(&result.warnings) {
            text.push_str(&diagnostic.render(&result.file, context.output.style));
        }
        if result.mistakes.is_empty() && !context.output.quiet {
            let warnings = match result.warnings.len() as u64 {
                0 => String::new(),
                count => format!(", {}", format::pluralize(count, "warning", "warnings")),
            };
            text.push_str(&format!("{}: no errors{warnings}\n", result.name));
        }
    }
    context.output.text(&text)?;
    Ok(outcome)
}

pub(crate) fn show(args: &RunbookShowArgs, context: &Context) -> CommandResult {
    let dir = runbook_dir(&args.place, context)?;
    let texts = library::load_with_nested(&args.name, &dir)?;
    let runbooks = read::read_all(&texts);
    let (runbook, findings) = lint::lint(&args.name, &texts[&args.name], &lint_context(&dir, context));
    if lint::has_errors(&findings) {
        context.output.warn(&format!("warning: {} has errors; see `lifeboat runbook lint`", args.name));
    }
    let planned = plan_for_printing(&runbook, &runbooks);
    if context.output.json {
        return context.output.document(&object! {
            schema: "lifeboat.runbook/1",
            name: &runbook.name,
            title: &runbook.title,
            description: &runbook.description,
            inputs: runbook.inputs.iter().map(|input| input.name.as_str()).collect::<Vec<_>>(),
            steps: &planned,
        });
    }
    let contacts = contact_list(context);
    write_output(
        &render(&runbook, &planned, &contacts, args.format),
        args.output.as_deref(),
        &args.guard,
        context,
    )
}

/// Writes text to a file, or to standard output.
pub(crate) fn write_output(
    text: &str,
    file: Option<&Path>,
    guard: &OutputGuard,
    context: &Context,
) -> CommandResult {
    match file {
        None => context.output.text(text),
        Some(file) => {
            guard.write_text(file, text, context)?;
            context.output.note(&format!("wrote {}", escape::path(file)));
            Ok(CommandOutcome::Done)
        }
    }
}
