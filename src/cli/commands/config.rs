//! `lifeboat config`: checks the configuration file, and stores a copy where it survives a disaster.

use std::path::{Path, PathBuf};

use config::model::Settings;
use config::{self, SettingsError, deprecated, lints};
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::opening;
use context::published::{PublishedRow, SiteFiles};
use context::{Context, RepositoryChoice};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::text::{escape, format};
use support::schema::diagnostic::{self, Diagnostic};

/// Commands for the configuration.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum ConfigCommand {
    /// List every error in the configuration, with its line number
    ///
    /// Checks keys, values, names and combinations, and warns about values that are probably unintended and
    /// patterns that cannot match. Exits with status 2 if there is an error or no configuration file. If the
    /// configuration has changed and specifies a restorer's key, it is then published as by `config publish`. A
    /// file passed with --config is only checked.
    #[command(after_help = examples! {
        "lifeboat config check": "Check the default configuration file.",
        "lifeboat config check --config ./lifeboat.toml --json": "Check another file, for scripts.",
    })]
    Check,

    /// Store the configuration in the repository, for `lifeboat bootstrap`
    ///
    /// Encrypts and signs the configuration with its contacts, and the `runbooks` directory and plan files next to
    /// it. Requires a restorer's key, because these files make machines run commands. Key and password files are
    /// not included, only their names. Exits with status 3 if a file was skipped, such as a runbook with errors.
    #[command(after_help = examples! {
        "lifeboat config publish": "Store the configuration, runbooks and plans in the repository.",
    })]
    Publish,
}

pub(crate) fn run(command: &ConfigCommand, context: &Context) -> CommandResult {
    let path = path(context)?;
    match command {
        ConfigCommand::Check => check(&path, context),
        ConfigCommand::Publish => publish_files(&path, context),
    }
}

fn path(context: &Context) -> Result<PathBuf, Failure> {
    config::locate(context.global.config.as_deref(), &context.environment).ok_or_else(|| {
        let search_paths: Vec<String> =
            config::search_paths(&context.environment).iter().map(escape::path).collect();
        Failure::usage("there is no configuration file")
            .hint(format!("specify a file with --config, or create one of {}", search_paths.join(", ")))
    })
}

fn check(path: &Path, context: &Context) -> CommandResult {
    let source = config::read(path)?;
    let (settings, mistakes) = match config::parse(&source, path, &context.environment) {
        Ok(loaded) => (loaded, Vec::new()),
        Err(SettingsError::Invalid { diagnostics: mistakes, .. }) => (Settings::default(), mistakes),
        Err(error) => return Err(error.into()),
    };
    let mut warnings = Vec::new();
    if mistakes.is_empty() {
        warnings.extend(lints::lint_values(&source, &settings));
        warnings.extend(lints::lint_patterns(&source, &settings, &context.environment.home()));
        warnings.sort_by_key(|warning| warning.span.start);
    }
    let deprecated_keys = deprecated::deprecated_keys(&settings);
    if context.output.json {
        context.output.document(&object! {
            schema: "lifeboat.config-check/1",
            file: path.to_string_lossy().into_owned(),
            ok: mistakes.is_empty(),
            repositories: settings.repository.keys().map(String::as_str).collect::<Vec<_>>(),
            jobs: settings.job.keys().map(String::as_str).collect::<Vec<_>>(),
            mistakes: &mistakes,
            warnings: &warnings,
            former: &deprecated_keys,
        })?;
    } else if mistakes.is_empty() {
        for deprecated_key in &deprecated_keys {
            let key = escape::text(&deprecated_key.key);
            context
                .output
                .text(&format!("{key} is a setting from an earlier release; {}\n", deprecated_key.instead))?;
        }
        let repositories = format::pluralize(settings.repository.len() as u64, "repository", "repositories");
        let jobs = format::pluralize(settings.job.len() as u64, "job", "jobs");
        let warning_text: String =
            warnings.iter().map(|one| one.render(path, context.output.style)).collect();
        let count = match warnings.len() as u64 {
            0 => String::new(),
            count => format!(", {}", format::pluralize(count, "warning", "warnings")),
        };
        let path = escape::path(path);
        context.output.text(&format!("{warning_text}{path}: no errors{count}; {repositories}, {jobs}\n"))?;
    } else {
        print_errors(path, &mistakes, context)?;
    }
    if !mistakes.is_empty() {
        return Ok(CommandOutcome::Reported(ErrorKind::Usage));
    }
    after_check(path, context);
    Ok(CommandOutcome::Done)
}

fn print_errors(path: &Path, errors: &[Diagnostic], context: &Context) -> CommandResult {
    let mut text: String = errors.iter().map(|mistake| mistake.render(path, context.output.style)).collect();
    text.push_str(&format!("{}\n", diagnostic::format_error_count(errors)));
    context.output.text(&text)
}

/// Request attempts during `config check`; few, so that an unresponsive store causes little delay.
const CHECK_ATTEMPTS_MAX: u32 = 2;

/// `config publish`: keeps the configuration in the repository, so that it survives the loss of the site.
fn publish_files(path: &Path, context: &Context) -> CommandResult {
    // Validate first: a broken configuration would be useless in a disaster.
    context.settings()?;
    let files = SiteFiles::read(path, context)?;
    let rows = publish(&files, &context.repository(None)?, context)?;
    if context.output.json {
        let (host, left_out) = (&files.host, &files.skipped);
        let document = object! { schema: "lifeboat.config-publish/1", host, files: rows, left_out };
        context.output.document(&document)?;
    } else {
        rows.iter().for_each(|row| context.output.note(&row.describe()));
    }
    Ok(if files.skipped.is_empty() {
        CommandOutcome::Done
    } else {
        CommandOutcome::Reported(ErrorKind::Partial)
    })
}

/// Publishes a valid configuration if it has changed and names a key. A failure only prints a note.
fn after_check(path: &Path, context: &Context) {
    if let Err(failure) = publish_if_changed(path, context) {
        context.output.note(&format!(
            "the repository does not have this configuration yet: {}\nrun `lifeboat config publish` to \
             store it",
            escape::lines(failure.message())
        ));
    }
}

fn publish_if_changed(path: &Path, context: &Context) -> Result<(), Failure> {
    // A file given with `--config` may be a draft; without a repository there is nowhere to publish.
    if context.global.config.is_some() || context.settings()?.repository.is_empty() {
        return Ok(());
    }
    let files = SiteFiles::read(path, context)?;
    let mut choice = context.repository(None)?;
    if files.are_published(&choice.title(), context)? {
        return Ok(());
    }
    if choice.identity_files.is_empty() && choice.passphrase.is_none() {
        return Err(Failure::new(ErrorKind::Key, "the configuration specifies no key for the repository"));
    }
    choice.store_options.attempts_max = CHECK_ATTEMPTS_MAX;
    publish(&files, &choice, context)?;
    context
        .output
        .note(&format!("the repository {} has this configuration now", escape::text(&choice.title())));
    Ok(())
}

fn publish(
    files: &SiteFiles,
    choice: &RepositoryChoice,
    context: &Context,
) -> Result<Vec<PublishedRow>, Failure> {
    let repository = opening::open_choice(context, choice, Role::Restorer)?;
    let rows = files.publish(&repository)?;
    for reason in &files.skipped {
        context.output.warn(&escape::text(&format!("not published: {reason}")));
    }
    files.record_published(&choice.title(), context)?;
    Ok(rows)
}
