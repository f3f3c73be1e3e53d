//! Sets up scheduled backups on a new machine, and changes them later.
//!
//! The missing steps are found first and shown as a list, which is then worked through. Each command runs as
//! a separate process, with the displayed arguments and only the configuration, as the timers will run it.
//! After a failure nothing has to be undone: the next run continues with the steps that are still missing.

mod action;
mod addition;
mod answers;
pub mod awaited;
mod bucket;
mod change;
mod document;
mod in_container;
mod invoke;
mod join;
pub mod key;
mod kit;
pub mod point_in_time;
mod prompt;
mod propose;
pub mod recipients;
mod relocation;
mod replacement;
mod restic;
mod rules;
mod steps;
pub mod take_over;
mod test_restore;
mod values;
mod waiting_hosts;
mod whole_machine;

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use config::excludes::ExcludeArgs;
use config::global::GlobalArgs;
use config::parse;
use config::retention::RetentionSettings;
use context::exit::Failure;
use context::join_file::JoinFile;
use context::opening;
use context::secrets::{OtherKeys, prompt_new};
use context::selection::own_host;
use context::{Context, container};
use engine::base::check::CheckRecord;
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::base::secret::SecretText;
use engine::repo::snapshot::session::WriteSession;
use engine::text::escape;

use crate::bootstrap::config_destination;
use crate::inventory;
use crate::kit::KitRecord;
use crate::kit::key::KitKeyArgs;
use crate::schedule;
use crate::setup::action::{SetupAction, SetupStep};
use crate::setup::addition::ConfigAddition;
use crate::setup::answers::SetupAnswers;
use crate::setup::change::{ConfigChange, PendingSteps, menu, stores};
use crate::setup::restic::ResticMigration;
use crate::setup::steps::missing_steps;
use crate::setup::values::{NEVER, source_on_same_device};
use crate::status::inventory::{ReportedUncovered, job_scopes};
use crate::status::{health, host_report};

/// The options of `lifeboat setup`, whose help explains them.
#[derive(Clone, Debug)]
pub struct SetupOptions {
    pub sources: Vec<PathBuf>,
    pub whole_machine: bool,
    pub from_restic: Option<String>,
    pub restic_password_file: Option<PathBuf>,
    pub join: Option<PathBuf>,
    pub job: Option<String>,
    pub remove: Vec<PathBuf>,
    pub remove_exclude: Vec<String>,
    pub notify: Vec<String>,
    pub remove_notify: Vec<String>,
    pub notify_as: Option<String>,
    pub mail_server: Option<String>,
    pub mail_user: Option<String>,
    pub mail_password_file: Option<PathBuf>,
    pub schedule: Option<String>,
    pub remove_schedule: bool,
    pub mirror: Vec<String>,
    pub remove_mirror: Vec<String>,
    pub swap_within: Option<String>,
    pub move_to: Option<String>,
    pub accept_loss: bool,
    /// True if a person has typed no option that says what to do.
    pub shows_menu: bool,
    pub kit: Option<PathBuf>,
    pub dump_databases: bool,
    pub point_in_time: Option<String>,
    pub laptop: bool,
    pub no_kit: bool,
    pub seal_secrets: bool,
    pub yes: bool,
    pub key: KitKeyArgs,
    pub excludes: ExcludeArgs,
    pub retention: RetentionSettings,
}

pub struct SetupOutcome {
    pub config_path: PathBuf,
    /// The steps that were missing.
    pub completed_steps: Vec<String>,
    /// False if a step has reported that it skipped something.
    pub is_complete: bool,
}

pub fn set_up(request: &SetupOptions, context: &Context) -> Result<SetupOutcome, Failure> {
    let path = config_destination(context)?;
    let reload_context = || context_with_config(&path, context);
    let invitation = request.join.as_deref().map(JoinFile::read).transpose()?;

    let excludes = match request.from_restic {
        Some(_) => restic::patterns::translate_options(&request.excludes, context)?,
        None => request.excludes.clone(),
    };
    let mut request = SetupOptions { excludes, ..request.clone() };
    if path.exists() && request.shows_menu && is_finished(&reload_context())? {
        request = menu::ask(&request, &path, &reload_context())?;
    }
    if request.from_restic.is_none() {
        request.excludes = request.excludes.anchored(&rules::known_sources(&request, &reload_context()));
    }
    let request = &request;
    let old_rpo = reload_context().settings().ok().and_then(|settings| settings.objectives.rpo);
    let restic = ResticMigration::open(request, &reload_context())?;
    let (inventory, mut addition) = (inventory::list_coverable(context.interrupt()?, context), None);
    let (answers, change, key_step) = if path.exists() {
        let mut change = ConfigChange::plan(request, &path, &reload_context())?;
        addition = ConfigAddition::find(request, (&path, &change.text), &inventory, &reload_context())?;
        if let Some(addition) = &addition {
            change.text.clone_from(&addition.text);
        }
        let key_step =
            invitation.as_ref().map(|one| join::rejoin(one, &path, &reload_context())).transpose()?;
        (None, change, key_step.flatten())
    } else {
        ensure_nothing_is_removed(request, &path)?;
        let answers = SetupAnswers::ask(
            request,
            invitation.as_ref(),
            restic.as_ref(),
            (&path, &inventory),
            &reload_context(),
        )?;
        let others =
            Vec::from_iter(answers.sources.iter().cloned().chain(engine::store::directory_of(&answers.url)));
        answers.mirrors.iter().for_each(|url| stores::warn_of_same_disk(url, &others, context));
        let change = answers.configuration()?;
        (Some(answers), change, invitation.as_ref().and_then(|one| join::write_key_step(one, &path)))
    };
    let replaces_key = answers.is_none() && key_step.is_some();
    let mut steps = Vec::from_iter(key_step.into_iter().chain(missing_steps(
        request,
        (answers.as_ref(), addition.as_ref()),
        &change,
        restic.as_ref(),
        &reload_context(),
    )?));
    if replaces_key {
        // The backups have failed since the old key was removed.
        let jobs: Vec<String> = reload_context().settings()?.job.keys().cloned().collect();
        for job in jobs {
            if !steps.iter().any(|step| matches!(&step.action, SetupAction::Backup(name) if *name == job)) {
                steps.push(SetupStep {
                    description: format!("back up {job}"),
                    action: SetupAction::Backup(job),
                });
            }
        }
    }
    let future = parse(&change.text, &path, &context.environment)?;
    let jobs = job_scopes(&future, context);
    let (table, missing) = (propose::coverage_table(&jobs, &inventory, context), jobs.missing(&inventory));
    let shown_text = match &answers {
        // Somebody who is asked for consent sees what will be written.
        Some(_) => (context.output.verbose > 0 || !request.yes).then(|| format_config(&path, &change.text)),
        None => (change.text != change.old_text).then(|| {
            format!("{}:\n\n{}", escape::path(&path), document::difference(&change.old_text, &change.text))
        }),
    };
    let shown = shown_text.into_iter().chain(Some(table).filter(|it| !it.is_empty()));
    shown.for_each(|text| context.output.note(&text));
    // In a configuration that was written by hand, a hook may start the server.
    let stale_dumps =
        if reload_context().is_created_by_setup() { jobs.stale_dumps(&inventory) } else { Vec::new() };
    stale_dumps.iter().for_each(|text| context.output.warning(text));
    let root_check = request.whole_machine.then(|| whole_machine::check_root(&inventory.storage)).flatten();
    let checks: Vec<&CheckRecord> = inventory.not_checked.iter().chain(&root_check).collect();
    checks.iter().for_each(|check| context.output.warning(&check.to_string()));
    let mut is_complete = stale_dumps.is_empty() && !checks.iter().any(|check| check.prevents_success());
    is_complete &= !change.has_unchecked_store;
    if steps.is_empty() {
        ensure_writable(&reload_context())?;
        ensure_runs_unattended(request, &reload_context())?;
        is_complete &= finish_change(false, &reload_context())?;
        let verdict = if is_complete { "nothing is missing, " } else { "" };
        context.output.note(&format!("{verdict}nothing was changed: {}", escape::path(&path)));
    } else if confirm(request, answers.as_ref(), &steps, &reload_context())? {
        let passphrase =
            kit_passphrase(request, &steps)?.or(kit::present_passphrase(request, &steps, &reload_context())?);
        crate::kit::passphrase_files::remember(request.key.files(), &reload_context())?;
        kit::offer_sealing(request, &mut steps, &reload_context())?;
        let partial = run_steps(&steps, passphrase.as_ref(), &reload_context)?;
        is_complete &= partial.is_empty();
        ensure_runs_unattended(request, &reload_context())?;
        if let Some(restic) = &restic {
            let has_explicit_sources =
                request.whole_machine || !request.sources.is_empty() || request.from_restic.is_none();
            is_complete &= restic.is_taken_over(has_explicit_sources, &reload_context())?;
        }
        let is_kit = |step: &SetupStep| matches!(step.action, SetupAction::CreateKit(_));
        let is_kit_renewed = steps.iter().any(is_kit) && !partial.into_iter().any(is_kit);
        is_complete &= finish_change(is_kit_renewed, &reload_context())?;
        let config_option = format!(" --config {}", escape::shell(&path.to_string_lossy()));
        let config_option = if context.global.config.is_some() { config_option.as_str() } else { "" };
        let summary = match Vec::from_iter(missing.iter().map(|(title, _)| escape::text(title))).join(", ") {
            _ if !is_complete => "set up, except for what is reported above".to_owned(),
            titles if titles.is_empty() => "set up".to_owned(),
            titles => format!("set up. NOT covered, or only in part: {titles}"),
        };
        context
            .output
            .note(&format!("\nThis machine is {summary}. `lifeboat status{config_option}` shows its state."));
        if request.no_kit && steps.iter().any(|step| matches!(step.action, SetupAction::InitRepository(..))) {
            context.output.note(
                "There is no kit. Keep a copy of the key elsewhere: without it, nothing can be restored.",
            );
        }
        answers.iter().filter_map(SetupAnswers::schedule_summary).for_each(|text| context.output.note(&text));
        let rpo = future
            .objectives
            .rpo
            .map_or("26h".to_owned(), |rpo| format!("{}h", rpo.as_secs().div_ceil(3600)));
        let mut monitors = change.added_recipients.clone();
        if future.objectives.rpo != old_rpo {
            monitors = recipients::heartbeat_monitors(&future);
        }
        recipients::monitor_advice(&monitors, &rpo).iter().for_each(|text| context.output.note(text));
        if restic.is_some() && is_complete {
            context.output.note("restic is unchanged: disable its timer, and keep its repository until `lifeboat check --read-data` has \
                 passed.");
        }
    } else {
        prompt::forget_answers(context)?;
        return Err(Failure::new(ErrorKind::Failed, "not confirmed; nothing was changed"));
    }
    ReportedUncovered {
        accepted: missing.into_iter().map(|(title, _)| title).collect(),
        ..ReportedUncovered::default()
    }
    .write(context)?;
    bucket::probe_permissions(&reload_context())?;
    for exposure in health::collect_inputs(&reload_context(), false)?.exposures {
        context.output.note(&escape::text(&exposure.text));
    }
    if request.schedule.as_deref() == Some(NEVER) {
        context.output.note(if schedule::has_any_task(&reload_context()) {
            "The schedule that was installed earlier is still in place; `lifeboat schedule remove` removes it."
        } else {
            "No schedule was installed, as you asked."
        });
    } else {
        in_container::explain_schedule(&reload_context());
    }
    Ok(SetupOutcome {
        config_path: path,
        completed_steps: steps.into_iter().map(|step| step.description).collect(),
        is_complete,
    })
}

/// Whether an earlier setup has come to its end, so that a new one is most likely meant to change something.
fn is_finished(context: &Context) -> Result<bool, Failure> {
    Ok(ReportedUncovered::read(context).is_some()
        && PendingSteps::read(context) == PendingSteps::default()
        && !context.state_dir()?.join(context::recovered::RECOVERED_MARKER).exists())
}

fn ensure_nothing_is_removed(request: &SetupOptions, path: &Path) -> Result<(), Failure> {
    let names = [&request.remove_exclude, &request.remove_notify, &request.remove_mirror];
    if names.iter().all(|one| one.is_empty())
        && request.remove.is_empty()
        && !request.remove_schedule
        && request.move_to.is_none()
    {
        return Ok(());
    }
    Err(Failure::usage(format!("there is no configuration to change at {}", escape::path(path)))
        .hint("run this as the user who ran `lifeboat setup`, or give --config"))
}

/// Says what may become of the old store of a move. Returns false if the kit does not know a new store.
fn finish_change(is_kit_renewed: bool, context: &Context) -> Result<bool, Failure> {
    let pending = PendingSteps::read(context);
    let kit = KitRecord::read(context).filter(|_| pending.has_new_store);
    // `kit create` may have been run by hand since.
    if let Some(kit) =
        kit.filter(|kit| !is_kit_renewed && (kit.lacks_login || kit.outdated_reason(context).is_some()))
    {
        let archive = escape::shell(&kit.archive.to_string_lossy());
        context.output.warning(&format!(
            "the kit cannot open the new store, so keep the old one until `lifeboat setup --kit {archive} --kit-passphrase-file \
             FILE` has renewed it; with --new-passphrase instead, that makes another if the archive is gone"
        ));
        return Ok(false);
    }
    if pending.has_new_store && is_kit_renewed {
        context.output.note("\nReplace the copies of the kit that you keep elsewhere, and its printed page: they do not know the new store.");
    }
    pending.old_store_advice.inspect(|advice| context.output.note(advice));
    PendingSteps::update(context, |pending| *pending = PendingSteps::default())?;
    Ok(true)
}

/// Fails if an unattended run would lack the secret of a channel, or access to a bucket.
fn ensure_runs_unattended(request: &SetupOptions, context: &Context) -> Result<(), Failure> {
    ensure_secrets_exist(context)?;
    // The tasks of a container get its variables.
    let keeps_variables = request.schedule.as_deref() == Some(NEVER) || container::runs_schedule(context);
    if keeps_variables { Ok(()) } else { bucket::ensure_access(context) }
}

fn ensure_secrets_exist(context: &Context) -> Result<(), Failure> {
    let Some(problem) = health::missing_secret_problems(context.settings()?, context).pop() else {
        return Ok(());
    };
    Err(Failure::new(ErrorKind::Failed, problem.text)
        .hint(format!("enter the secret again: {}", problem.command)))
}

/// Fails unless backups can be added to the repositories of the jobs, with the configured keys.
fn ensure_writable(context: &Context) -> Result<(), Failure> {
    let host = own_host(context)?;
    let configured = key::repositories_in_use(context.settings()?)
        .map(|(name, _)| context.other_repository(name, &OtherKeys::default()));
    let mut choices = configured.collect::<Result<Vec<_>, Failure>>()?;
    if choices.is_empty() {
        choices.push(context.repository(None)?);
    }
    for choice in choices {
        let repository = opening::open_choice(context, &choice, Role::Writer)?;
        host_report::record_exposure(context, &choice, &repository);
        let session =
            WriteSession::begin(repository.client(), repository.keyring(), &host, context.clock.now());
        session
            .map_err(|error| {
                Failure::from_error(error.kind(), &error).context("cannot write backups to the repository")
            })?
            .abandon();
    }
    Ok(())
}

/// A copy of `context` with the configuration at `path`, read again; empty if there is none yet.
fn context_with_config(path: &Path, context: &Context) -> Context {
    let config = Some(if path.exists() { path.to_owned() } else { "/dev/null".into() });
    context.with_global_args(GlobalArgs { config, ..context.global.clone() })
}

/// Formats the new `text` of the configuration at `path` for display.
fn format_config(path: &Path, text: &str) -> String {
    let lines: String = text.trim_start().lines().map(|line| format!("    {line}\n")).collect();
    format!("{}:\n\n{lines}", escape::path(path))
}

/// Shows the planned steps, and asks for consent.
fn confirm(
    request: &SetupOptions,
    answers: Option<&SetupAnswers>,
    steps: &[SetupStep],
    context: &Context,
) -> Result<bool, Failure> {
    let mut text = "To do:\n".to_owned();
    steps.iter().for_each(|step| text.push_str(&format!("  - {}\n", escape::text(&step.description))));
    if context.output.verbose > 0 || !request.yes {
        context.output.note(text.trim_end());
    }
    let settings = context.settings()?;
    let source_on_new_repository_device = |step: &SetupStep| {
        let SetupAction::InitRepository(name, _) = &step.action else { return None };
        let jobs = settings.job.values().filter(|job| settings.repository_of(job) == Some(name.as_str()));
        source_on_same_device(&settings.repository.get(name)?.url, jobs.flat_map(|job| &job.sources))
    };
    let same_device_source = answers.and_then(SetupAnswers::source_beside_repository);
    if let Some(source) =
        same_device_source.or_else(|| steps.iter().find_map(source_on_new_repository_device))
    {
        context.output.warning(&format!(
            "the repository is on the same disk as {}: if that disk fails, the backups are lost too",
            escape::path(source)
        ));
    }
    let has_rules = !request.excludes.exclude.is_empty() && !request.retention.policy().is_empty();
    if answers.is_some() && request.from_restic.is_some() && !has_rules {
        context.output.note("restic's snapshots do not record --exclude-file, --exclude-caches, --one-file-system or --keep-…: \
             setup accepts the same options.");
    }
    if request.yes {
        return Ok(true);
    }
    let input = context.output.prompt("\nGo ahead? [y/N] ", "pass --yes to continue without confirmation")?;
    Ok(["y", "yes"].contains(&input.to_ascii_lowercase().as_str()))
}

/// The passphrase for a new kit, if no option gives its key.
fn kit_passphrase(request: &SetupOptions, steps: &[SetupStep]) -> Result<Option<SecretText>, Failure> {
    let reads_passphrase =
        |arguments: &[OsString]| arguments.iter().any(|word| word == "--new-passphrase-file");
    if !steps
        .iter()
        .any(|step| matches!(&step.action, SetupAction::CreateKit(arguments) if reads_passphrase(arguments)))
    {
        return Ok(None);
    }
    match request.key.passphrase.read()? {
        Some(passphrase) => Ok(Some(passphrase)),
        None if request.yes => Err(Failure::usage("the kit needs a key")
            .hint("give --new-passphrase-file, --shares 2/3 or --key-inside, or --no-kit")),
        None => prompt_new("New passphrase for the kit: ").map(Some),
    }
}

/// Runs the steps in order, and returns those that have succeeded only partly.
fn run_steps<'s>(
    steps: &'s [SetupStep],
    passphrase: Option<&SecretText>,
    reload_context: &dyn Fn() -> Context,
) -> Result<Vec<&'s SetupStep>, Failure> {
    let (mut partial, mut done, mut failures) = (Vec::new(), Vec::new(), Vec::new());
    let mut is_schedule_missing = false;
    for step in steps {
        if is_schedule_missing && matches!(step.action, SetupAction::TestSchedule) {
            continue;
        }
        let context = reload_context();
        if context.output.verbose == 0 {
            context.output.note(&format!("- {}", escape::text(&step.description)));
        }
        match step.run(passphrase, &context) {
            Ok(is_complete) => {
                partial.extend((!is_complete).then_some(step));
                done.push(step.description.as_str());
            }
            Err(failure) => {
                failures.push(failure.context(format!("cannot {}", step.description)));
                is_schedule_missing |= matches!(step.action, SetupAction::Schedule);
                // Later steps do not depend on the import, the schedule, the test message, or one of several jobs. But
                // nothing may be scheduled on a machine whose data has yet to be restored.
                let has_other_jobs = context.settings().is_ok_and(|settings| settings.job.len() > 1);
                let is_needed = match &step.action {
                    SetupAction::Backup(job) => {
                        !has_other_jobs || replacement::ensure_restored(job, &context).is_err()
                    }
                    work => !matches!(
                        work,
                        SetupAction::Import(..) | SetupAction::Schedule | SetupAction::TestNotification(_)
                    ),
                };
                if is_needed || context.interrupt_flag().is_set() {
                    break;
                }
            }
        }
    }
    let Some(failure) = failures.into_iter().reduce(|first, next| first.and(&next)) else {
        return Ok(partial);
    };
    let done = if done.is_empty() { "nothing yet".to_owned() } else { done.join("; ") };
    Err(failure.add_hint(&format!(
        "done: {done}\nfix the cause and run this again: setup resumes at the failed step"
    )))
}
