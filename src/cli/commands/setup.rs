//! `lifeboat setup`: from an empty machine to scheduled backups.
//!
//! The missing steps are found first and shown as a list, which is then worked through. Each command runs as
//! a separate process, with the displayed arguments and only the configuration, as the timers will run it.
//! After a failure nothing has to be undone: the next run continues with the steps that are still missing.

mod answers;
mod bucket;
mod call;
mod compare;
mod join;
mod key;
mod kit;
mod machine;
mod person;
mod replacement;
mod restic;
mod rules;
mod servers;
mod steps;
mod work;

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use crate::app::choosing::own_host;
use crate::app::context::Context;
use crate::app::exit::{CommandResult, Failure, Outcome};
use crate::app::joining::Invitation;
use crate::app::opening;
use crate::app::secrets::{OtherKeys, ask_new};
use crate::base::error_kind::ErrorKind;
use crate::base::role::Role;
use crate::base::secret::SecretText;
use crate::bootstrap::destination;
use crate::cli::commands::setup::answers::{Answers, NEVER, refuse_changes, source_beside};
use crate::cli::commands::setup::restic::Restic;
use crate::cli::commands::setup::steps::missing;
use crate::cli::commands::setup::work::{Step, Work};
use crate::kit::key::KeyArgs;
use crate::oversight::{health, stating};
use crate::repo::snapshot::session::Session;
use crate::settings::excludes::ExcludeArgs;
use crate::settings::global::GlobalArgs;
use crate::settings::retention::RetentionSettings;
use crate::sys::terminal;
use crate::text::escape;
use crate::timers;

/// Set this machine up: key, repository, configuration, schedule, kit, a first backup and restore
///
/// Asks for everything that is not given as an option, shows what it will do, and writes nothing before you
/// agree. If the machine already has a configuration, it only adds what is still missing. After a failure,
/// run it again: it continues there. It ends by running the scheduled backups in the scheduler's environment.
///
/// On a machine that was recovered, it replaces the lost key and resumes the backups. It asks for a
/// passphrase of the repository then, unless the kit is still unpacked or an option gives a key.
/// It refuses to back up while the data has not been restored.
///
/// With --join, or with a writer's key, the machine only backs up. Restores, checks, retention, alarms and
/// the kit are left to the machine that maintains the repository; see lifeboat-fleet(7).
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat setup": "Ask what to back up, where to, and who is notified; then do the rest.",
    "lifeboat setup /etc /home --repo s3://bucket/web1 --tell https://hooks.slack.com/services/…":
        "Ask only when, for the passphrase of the kit, and whether to go ahead.",
    "lifeboat setup /srv --repo /backup/repo --tell nobody --new-passphrase-file kit.pass --yes":
        "Ask nothing: for tools that set up machines.",
    "lifeboat setup --from-restic sftp:backup@nas:restic --exclude-file /etc/restic/excludes --keep-daily 7":
        "Take over from restic: its snapshots, and the paths that it saves.",
    "lifeboat setup --whole-machine --repo sftp://nas/backups": "Back up all that a rebuild on an empty disk needs.",
    "lifeboat setup --join web1.join /etc /srv --yes": "Become a host of a fleet, with a key that only adds.",
})]
pub struct Args {
    /// Files and directories to back up; --repo gives the destination
    #[arg(value_name = "PATH")]
    pub sources: Vec<PathBuf>,

    /// Back up the whole machine: every local file system, its state and its databases
    ///
    /// From such a backup, `rescue --to-disk` rebuilds it, and `drill --boot` starts it. Needs root.
    #[arg(long, conflicts_with = "sources")]
    pub whole_machine: bool,

    /// Take over from restic: import its snapshots, and back up the paths that it has lately saved here
    ///
    /// The patterns of restic's --exclude are taken over. Its snapshots record no other options, so give exclude
    /// files and the retention policy again; patterns are then read as restic's.
    /// The new repository goes beside restic's, unless --repo names a place.
    #[arg(long, value_name = "REPOSITORY", conflicts_with = "join")]
    pub from_restic: Option<String>,

    /// Read restic's password from a file (default: from its variables, or ask)
    #[arg(long, value_name = "FILE")]
    pub restic_password_file: Option<PathBuf>,

    /// Join a repository with the file that `lifeboat host add` wrote
    ///
    /// Without a terminal, this implies --yes.
    #[arg(long, value_name = "FILE", conflicts_with = "kit")]
    pub join: Option<PathBuf>,

    /// Who is notified of failures: a mail address, the URL of a webhook or of Healthchecks, or `nobody`
    #[arg(long, value_name = "ADDRESS|URL")]
    pub tell: Option<String>,

    /// The kind of that URL, if its host does not show it
    #[arg(long, value_name = "TYPE", requires = "tell", value_parser = person::HOOK_TYPES)]
    pub tell_as: Option<String>,

    /// The mail server for --tell, as HOST or HOST:PORT
    #[arg(long, value_name = "HOST")]
    pub mail_server: Option<String>,

    /// When to back up, such as `daily 02:17` or cron's `17 2 * * *`; `never` installs no schedule
    #[arg(long, value_name = "WHEN")]
    pub schedule: Option<String>,

    /// The kit's archive (default: lifeboat-kit-HOST.tar, here unless that is in a source)
    #[arg(long, value_name = "FILE", conflicts_with = "no_kit")]
    pub kit: Option<PathBuf>,

    /// Dump the database servers that are running, without asking about each
    #[arg(long)]
    pub dump_databases: bool,

    /// Do not make a kit
    #[arg(long)]
    pub no_kit: bool,

    /// Ask no questions, and proceed
    #[arg(long, short)]
    pub yes: bool,

    #[command(flatten)]
    pub key: KeyArgs,

    #[command(flatten)]
    pub excludes: ExcludeArgs,

    #[command(flatten)]
    pub retention: RetentionSettings,
}

pub fn run(args: &Args, context: &Context) -> CommandResult {
    let path = destination(context)?;
    let configured = || at(&path, context);
    let invitation = args.join.as_deref().map(Invitation::read).transpose()?;
    let is_unattended = args.join.is_some() && !terminal::stderr_is_terminal();
    let excludes = match args.from_restic {
        Some(_) => restic::patterns::options(&args.excludes, context)?,
        None => args.excludes.clone(),
    };
    let args = &Args { yes: args.yes || is_unattended, excludes, ..args.clone() };
    let restic = Restic::open(args, &configured())?;
    let (answers, key) = if path.exists() {
        refuse_changes(args, &path, &configured())?;
        (None, invitation.as_ref().map(|one| join::again(one, &path, &configured())).transpose()?.flatten())
    } else {
        let answers = Answers::ask(args, invitation.as_ref(), restic.as_ref(), &path, &configured())?;
        (Some(answers), invitation.as_ref().and_then(|one| join::write_key(one, &path)))
    };
    let replaces_key = answers.is_none() && key.is_some();
    let mut steps = Vec::from_iter(key.into_iter().chain(missing(
        args,
        answers.as_ref(),
        restic.as_ref(),
        &configured(),
    )?));
    if replaces_key {
        // The backups have failed since the old key was removed.
        let jobs: Vec<String> = configured().settings()?.job.keys().cloned().collect();
        for job in jobs {
            if !steps.iter().any(|step| matches!(&step.work, Work::Backup(name) if *name == job)) {
                steps.push(Step { what: format!("back up {job}"), work: Work::Backup(job) });
            }
        }
    }
    let mut is_whole = true;
    if steps.is_empty() {
        expect_writable(&configured())?;
        expect_unattended(args, &configured())?;
        context.output.note(&format!("nothing is missing, nothing was changed: {}", escape::path(&path)));
    } else if is_agreed(args, answers.as_ref(), &steps, &configured())? {
        let passphrase = kit_passphrase(args, &steps)?;
        is_whole = work_through(&steps, passphrase.as_ref(), &configured)?;
        expect_unattended(args, &configured())?;
        if let Some(restic) = &restic {
            let is_named = args.whole_machine || !args.sources.is_empty() || args.from_restic.is_none();
            is_whole &= restic.is_taken_over(is_named, &configured())?;
        }
        let option = format!(" --config {}", escape::shell(&path.to_string_lossy()));
        let option = if context.global.config.is_some() { option.as_str() } else { "" };
        let how = if is_whole { "set up" } else { "set up, except for what is reported above" };
        context.output.note(&format!("\nThis machine is {how}. `lifeboat status{option}` shows its state."));
        if restic.is_some() && is_whole {
            context.output.note("restic is unchanged: end its timer, and keep its repository until `lifeboat check --read-data` has \
                 passed.");
        }
    } else {
        return Err(Failure::new(ErrorKind::Failed, "not confirmed; nothing was changed"));
    }
    for exposure in health::knowledge(&configured(), false)?.exposures {
        context.output.note(&escape::text(&exposure.text));
    }
    if args.schedule.as_deref() == Some(NEVER) {
        context.output.note(if timers::has_any(&configured()) {
            "The schedule that was installed earlier is still there; `lifeboat schedule remove` ends it."
        } else {
            "No schedule was installed, as you asked."
        });
    }
    if context.output.json {
        let done: Vec<&str> = steps.iter().map(|step| step.what.as_str()).collect();
        context.output.document(&object! { schema: "lifeboat.setup/1", configuration: &path, done })?;
    }
    Ok(if is_whole { Outcome::Done } else { Outcome::Told(ErrorKind::Partial) })
}

/// Fails if an unattended run would lack the secret of a channel, or access to a bucket.
fn expect_unattended(args: &Args, context: &Context) -> Result<(), Failure> {
    expect_secrets(context)?;
    if args.schedule.as_deref() == Some(NEVER) { Ok(()) } else { bucket::expect_access(context) }
}

fn expect_secrets(context: &Context) -> Result<(), Failure> {
    let Some(lost) = health::lost_secrets(context.settings()?).pop() else { return Ok(()) };
    Err(Failure::new(ErrorKind::Failed, lost.text).hint(format!("enter the secret again: {}", lost.command)))
}

/// Fails unless backups can be added to the repositories of the jobs, with the configured keys.
fn expect_writable(context: &Context) -> Result<(), Failure> {
    let host = own_host(context)?;
    let named = key::in_use(context.settings()?)
        .map(|(name, _)| context.other_repository(name, &OtherKeys::default()));
    let mut choices = named.collect::<Result<Vec<_>, Failure>>()?;
    if choices.is_empty() {
        choices.push(context.repository(None)?);
    }
    for choice in choices {
        let repository = opening::chosen(context, &choice, context.local_paths()?, Role::Writer)?;
        stating::note_exposure(context, &choice, &repository);
        let begun = Session::begin(repository.client(), repository.keyring(), &host, context.clock.now());
        begun
            .map_err(|error| {
                Failure::of(error.kind(), &error).context("cannot write backups to the repository")
            })?
            .abandon();
    }
    Ok(())
}

/// A copy of `context` with the configuration at `path`, read again; empty if there is none yet.
fn at(path: &Path, context: &Context) -> Context {
    let config = Some(if path.exists() { path.to_owned() } else { "/dev/null".into() });
    context.with(GlobalArgs { config, ..context.global.clone() })
}

/// Shows the planned steps, and asks for consent.
fn is_agreed(
    args: &Args,
    answers: Option<&Answers>,
    steps: &[Step],
    context: &Context,
) -> Result<bool, Failure> {
    let mut text = String::new();
    if let Some(answers) = answers {
        text.push_str(&format!("{}:\n\n", escape::path(&answers.path)));
        answers.configuration().lines().for_each(|line| text.push_str(&format!("    {line}\n")));
        text.push('\n');
    }
    text.push_str("To do:\n");
    steps.iter().for_each(|step| text.push_str(&format!("  - {}\n", escape::text(&step.what))));
    context.output.note(text.trim_end());
    let settings = context.settings()?;
    let beside_new = |step: &Step| {
        let Work::Repository(name, _) = &step.work else { return None };
        let jobs = settings.job.values().filter(|job| settings.repository_of(job) == Some(name.as_str()));
        source_beside(&settings.repository.get(name)?.url, jobs.flat_map(|job| &job.sources))
    };
    let beside = answers.and_then(Answers::source_beside_repository);
    if let Some(source) = beside.or_else(|| steps.iter().find_map(beside_new)) {
        context.output.warning(&format!(
            "the repository is on the same disk as {}: if that disk fails, the backups are lost too",
            escape::path(source)
        ));
    }
    let has_rules = !args.excludes.exclude.is_empty() && !args.retention.policy().is_empty();
    if answers.is_some() && args.from_restic.is_some() && !has_rules {
        context.output.note("restic's snapshots do not record --exclude-file, --exclude-caches, --one-file-system or --keep-…: \
             setup takes the same options.");
    }
    if args.yes {
        return Ok(true);
    }
    let typed = context.output.answer("\nGo ahead? [y/N] ", "--yes goes ahead without asking")?;
    Ok(["y", "yes"].contains(&typed.to_ascii_lowercase().as_str()))
}

/// The passphrase for a new kit, if no option gives its key.
fn kit_passphrase(args: &Args, steps: &[Step]) -> Result<Option<SecretText>, Failure> {
    let reads = |words: &[OsString]| words.iter().any(|word| word == "--new-passphrase-file");
    if !steps.iter().any(|step| matches!(&step.work, Work::Kit(words) if reads(words))) {
        return Ok(None);
    }
    match args.key.passphrase.read()? {
        Some(passphrase) => Ok(Some(passphrase)),
        None if args.yes => Err(Failure::usage("the kit needs a key")
            .hint("give --new-passphrase-file, --shares 2/3 or --key-inside, or --no-kit")),
        None => ask_new("New passphrase for the kit: ").map(Some),
    }
}

/// Runs the steps in order; returns false if any succeeded only partly.
fn work_through(
    steps: &[Step],
    passphrase: Option<&SecretText>,
    configured: &dyn Fn() -> Context,
) -> Result<bool, Failure> {
    let (mut is_whole, mut done, mut failures) = (true, Vec::new(), Vec::new());
    let mut lacks_schedule = false;
    for step in steps {
        if lacks_schedule && matches!(step.work, Work::Trial) {
            continue;
        }
        let context = configured();
        match step.run(passphrase, &context) {
            Ok(is_complete) => {
                is_whole &= is_complete;
                done.push(step.what.as_str());
            }
            Err(failure) => {
                failures.push(failure.context(format!("cannot {}", step.what)));
                lacks_schedule |= matches!(step.work, Work::Schedule);
                // The others can do without the import, the schedule, the test message, or one of several jobs. But
                // nothing may be scheduled on a machine whose data has yet to be restored.
                let has_others = context.settings().is_ok_and(|settings| settings.job.len() > 1);
                let is_needed = match &step.work {
                    Work::Backup(job) => !has_others || replacement::expect_restored(job, &context).is_err(),
                    work => !matches!(work, Work::Import(..) | Work::Schedule | Work::Message),
                };
                if is_needed || context.interrupt_flag().is_set() {
                    break;
                }
            }
        }
    }
    let Some(failure) = failures.into_iter().reduce(|first, next| first.and(&next)) else {
        return Ok(is_whole);
    };
    let done = if done.is_empty() { "nothing yet".to_owned() } else { done.join("; ") };
    Err(failure.also_hint(&format!(
        "done: {done}\nfix the cause and run this again: setup resumes at the failed step"
    )))
}
