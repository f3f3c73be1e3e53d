//! Finds the missing steps on this machine, and runs them.

use std::ffi::OsString;
use std::path::PathBuf;

use config::repository::RepositorySettings;
use context::disks;
use context::exit::Failure;
use context::opening;
use context::recovered::RECOVERED_MARKER;
use context::secrets::OtherKeys;
use context::{Context, container};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::base::secret::SecretText;
use engine::crypto::x25519::Identity;
use engine::repo::config::ConfigError;
use engine::repo::config::detect::{StoreContents, detect_contents};
use engine::store::directory_of;
use engine::store::location;
use engine::store::replicas::spec::PRIMARY_NAME;
use engine::sys::child::ExitReason;
use engine::sys::command::ChildInput;
use engine::sys::file::remove_if_present;
use engine::sys::file::{atomic_write, create_private, create_private_dir};
use engine::text::escape;
use monitoring::health::record::TaskHistoryStore;

use crate::bootstrap::config_destination;
use crate::schedule;
use crate::schedule::trial::{self, TrialOutcome};
use crate::setup::action::{LocalKeyFile, SetupAction, SetupStep};
use crate::setup::addition::ConfigAddition;
use crate::setup::answers::SetupAnswers;
use crate::setup::change::{ConfigChange, PendingSteps};
use crate::setup::invoke::run_self;
use crate::setup::key::{self, recipient};
use crate::setup::propose::FILES_JOB;
use crate::setup::recipients::{self, OPERATOR};
use crate::setup::relocation::advice::MoveOutcome;
use crate::setup::relocation::{chain_gaps, ensure_mirrors_current, forget_history, move_repository};
use crate::setup::restic::{self, ResticMigration};
use crate::setup::values::NEVER;
use crate::setup::{
    SetupOptions, bucket, ensure_secrets_exist, join, kit, point_in_time, prompt, replacement, test_restore,
};

/// Marker file in the state directory, written once a test message has been delivered.
const FIRST_MESSAGE_MARKER: &str = "first-message";
/// Marker file in the state directory, present until the schedule has been tested.
const UNTESTED_SCHEDULE_MARKER: &str = "untried-schedule";
/// Exit statuses of a backup that is usable but incomplete.
const PARTIAL_STATUSES: [i32; 2] = [3, 6];

/// All missing steps, in order. `context` has the existing configuration, or an empty one.
pub(crate) fn missing_steps(
    request: &SetupOptions,
    (answers, addition): (Option<&SetupAnswers>, Option<&ConfigAddition>),
    change: &ConfigChange,
    restic: Option<&ResticMigration>,
    context: &Context,
) -> Result<Vec<SetupStep>, Failure> {
    let settings = context.settings()?;
    let state = context.state_dir()?;
    let records = TaskHistoryStore::open(&state);
    let future = config::parse(&change.text, &change.path, &context.environment)?;
    let (mut pending, is_changed) = (PendingSteps::read(context), change.text != change.old_text);
    pending.merge(&change.pending);
    let is_new = |job: &&String| records.load("backup", job).is_none_or(|record| record.done.is_none());
    let mut steps = match answers {
        // The repository is somebody else's, and the key comes with the file.
        _ if request.join.is_some() => Vec::new(),
        Some(answers) => repository_steps(&answers.url, Some(&answers.key), context)?,
        None => {
            // Create repositories only before the first backup. Later, a missing repository was lost or is
            // not mounted, and creating a new one would hide that.
            let is_first_run = settings.job.keys().all(|job| is_new(&job));
            let (mut steps, mut new_repositories) = (Vec::new(), Vec::new());
            for (name, repository) in settings.repository.iter().filter(|_| is_first_run) {
                let needed = steps_for_configured(name, repository, context)?;
                new_repositories.extend((!needed.is_empty()).then_some(name));
                steps.extend(needed);
            }
            [key::missing_steps(&new_repositories, context)?, steps].concat()
        }
    };
    let mut kit_step = if request.join.is_some() {
        None
    } else {
        kit::missing_step(
            request,
            answers,
            (answers.is_none() && !change.is_empty(), pending.has_new_store),
            context,
        )?
    };
    let mut needs_restore_test =
        !test_restore::is_done(&state) && (answers.is_some() || !settings.job.is_empty());
    let cannot_restore = || {
        answers.map_or_else(
            || join::cannot_restore(context),
            |answers| answers.permissions.role < Role::Restorer,
        )
    };
    if request.join.is_some() || (needs_restore_test || kit_step.is_some()) && cannot_restore() {
        if request.kit.is_some() {
            return Err(Failure::new(
                ErrorKind::Key,
                "a kit needs a restorer's key, and this machine has none",
            )
            .hint("omit --kit, and create the kit on the machine that maintains the repository"));
        }
        (kit_step, needs_restore_test) = (None, false);
    }
    // A new key slot needs the write quorum, and so the new store.
    let is_moving = change.destination.is_some() || change.emptied_repository.is_some();
    let adds_slot = |step: &mut SetupStep| {
        is_moving && matches!(step.action, SetupAction::AddKey(LocalKeyFile::Identity(_), _))
    };
    let slot_steps = Vec::from_iter(steps.extract_if(.., adds_slot));
    let mut add = |what: String, work: SetupAction| steps.push(SetupStep { description: what, action: work });
    let shown_path = escape::path(&change.path);
    if answers.is_some() {
        add(format!("write {shown_path}"), SetupAction::WriteConfig(change.clone().into()));
    } else if !change.is_empty() {
        let description = match (&change.destination, change.secret_files.first()) {
            (Some((_, url)), _) => format!(
                "copy the repository to {}, read it back, and change {shown_path}",
                location::without_options(url)
            ),
            (None, Some((file, _))) if !is_changed => format!("write {}", escape::path(file)),
            _ => format!("change {shown_path}"),
        };
        let test_note = if change.untested.is_empty() { "" } else { ", and send a test message" };
        add(
            description + test_note,
            SetupAction::ChangeConfig { change: change.clone().into(), accepts_loss: request.accept_loss },
        );
    }
    if let Some(repository) = change.emptied_repository.clone() {
        let action = SetupAction::FillPrimary { repository, accepts_loss: request.accept_loss };
        add("fill the new store from the mirrors, and read it back".into(), action);
    }
    slot_steps.into_iter().for_each(|step| add(step.description, step.action));
    for (repository, mirror) in pending.mirrors.iter().cloned() {
        if future
            .repository
            .get(&repository)
            .is_some_and(|one| one.replica.iter().any(|one| one.name == mirror))
        {
            add(format!("fill the mirror {mirror}"), SetupAction::FillMirror { repository, mirror });
        }
    }
    if let Some(SetupStep { description: what, action: work }) = restic.map(ResticMigration::step) {
        add(what, work);
    }
    let proposal = answers.map(|answers| &answers.proposal).or(addition.map(|addition| &addition.proposal));
    let mut jobs_to_back_up: Vec<String> = settings.job.keys().filter(is_new).cloned().collect();
    for job in answers
        .map(|_| FILES_JOB)
        .into_iter()
        .chain(proposal.iter().flat_map(|it| &it.jobs).map(String::as_str))
        .chain(pending.jobs.iter().filter(|job| future.job.contains_key(*job)).map(String::as_str))
    {
        jobs_to_back_up.extend((!jobs_to_back_up.iter().any(|known| known == job)).then(|| job.to_owned()));
    }
    for (name, job) in settings.job.iter().filter(|(name, _)| !jobs_to_back_up.contains(name)) {
        if point_in_time::has_misplaced_archiver(job, context) {
            let description = format!("put the keys of the WAL archiver of {name} beside the data directory");
            add(description, SetupAction::RepairArchivers(name.clone()));
        }
    }
    // Restart a server only if the user asked for point-in-time recovery, or after a recovery.
    let may_restart = request.point_in_time.is_some() || state.join(RECOVERED_MARKER).exists();
    for job in jobs_to_back_up {
        let has_wal =
            settings.job.get(&job).is_some_and(|job| job.database.iter().any(point_in_time::needs_archiving));
        if may_restart && has_wal || proposal.is_some_and(|proposal| proposal.archiving_jobs.contains(&job)) {
            add(
                "enable log archiving in the database server, and restart it if necessary".into(),
                SetupAction::EnableArchiving(job.clone()),
            );
        }
        add(format!("back up {job}"), SetupAction::Backup(job));
    }
    if needs_restore_test {
        add("restore some files and compare them with their sources".into(), SetupAction::TestRestore);
    }
    let is_scheduled = match answers {
        _ if container::runs_schedule(context) => false,
        Some(answers) => answers.is_scheduled(),
        None => {
            request.schedule.as_deref() != Some(NEVER)
                && future.job.values().any(|job| job.schedule.is_some())
                && (is_changed
                    || !schedule::is_installed(context)?
                    || schedule::lacks_rclone_variables(context)?)
        }
    };
    if is_scheduled {
        if let Some(file) = bucket::credentials_file(&future, context) {
            add(
                format!("save this shell's S3 access key as the default in {}", escape::path(&file.0)),
                SetupAction::WriteFiles(vec![file]),
            );
        }
        add("schedule the backups".into(), SetupAction::Schedule);
    }
    let is_unscheduled = request.remove_schedule && future.job.values().all(|job| job.schedule.is_none());
    if is_unscheduled && schedule::has_any_task(context) {
        add("remove the schedule".into(), SetupAction::RemoveSchedule);
    }
    let mut untested = Vec::from_iter(recipients::configured(&future).into_iter().map(|one| one.name));
    untested
        .retain(|name| name.starts_with(OPERATOR) && (answers.is_some() || !change.untested.contains(name)));
    let is_first_test =
        answers.is_some() || context.is_created_by_setup() && !state.join(FIRST_MESSAGE_MARKER).exists();
    if is_first_test && !untested.is_empty() {
        add("send a test message".into(), SetupAction::TestNotification(untested));
    }
    steps.extend(kit_step);
    let is_schedule_untested = state.join(UNTESTED_SCHEDULE_MARKER).exists()
        && request.schedule.as_deref() != Some(NEVER)
        && !is_unscheduled
        && !container::runs_schedule(context)
        && schedule::has_any_task(context);
    if is_scheduled || is_schedule_untested {
        steps.push(SetupStep {
            description: "run the scheduled backups as the scheduler will".into(),
            action: SetupAction::TestSchedule,
        });
    }
    Ok(steps)
}

/// The steps that create the key and repository of a hand-written configuration, if they are missing.
fn steps_for_configured(
    name: &str,
    repository: &RepositorySettings,
    context: &Context,
) -> Result<Vec<SetupStep>, Failure> {
    if repository.fingerprint.is_some() || has_repository(name, context)? {
        return Ok(Vec::new());
    }
    if context.state_dir()?.join(RECOVERED_MARKER).exists() {
        let is_used = key::repositories_in_use(context.settings()?).any(|(used, _)| used == name);
        let (url, path) = (escape::shell(&repository.url), escape::path(config_destination(context)?));
        let text = format!("the repository {name} of the recovered machine is not at {url}");
        let failure = Failure::new(ErrorKind::NoRepository, text).hint(format!(
            "mount its disk, or correct its `url` in {path}\n\
             or, to start over with an empty repository: lifeboat init --repo {url}"
        ));
        return if is_used { Err(failure) } else { Ok(Vec::new()) };
    }
    let identity = repository.identity_file.first().cloned().map(LocalKeyFile::Identity);
    let key = identity.or_else(|| repository.passphrase_file.clone().map(LocalKeyFile::Passphrase));
    if key.is_none() && repository.passphrase_command.is_none() {
        return Err(Failure::usage(format!("[repository.{name}] specifies no key")).hint(
            "add `identity_file = \"/etc/lifeboat/lifeboat.key\"` there: `lifeboat setup` creates that file",
        ));
    }
    repository_steps(name, key.as_ref(), context)
}

/// The steps that create `key` and the repository at `url`. Without `key`, the configured key is used.
fn repository_steps(
    url: &str,
    key: Option<&LocalKeyFile>,
    context: &Context,
) -> Result<Vec<SetupStep>, Failure> {
    let missing_key_file = key.map(LocalKeyFile::path).filter(|path| !path.exists());
    let has_repository = has_repository(url, context)?;
    if missing_key_file.is_some() && has_repository {
        if let Some(identity_key @ LocalKeyFile::Identity(path)) = key
            && (context.output.console.is_interactive()
                || opening::has_key(&context.other_repository(url, &OtherKeys::default())?))
        {
            let message = format!(
                "open {url} with its passphrase, and add a key for this machine in {}",
                escape::path(path)
            );
            return Ok(vec![SetupStep {
                description: message,
                action: SetupAction::AddKey(identity_key.clone(), vec![url.to_owned()]),
            }]);
        }
        let text = format!("there is already a repository at {}, and no key for it", escape::text(url));
        return Err(Failure::usage(text)
            .hint("pass its passphrase with --passphrase-file FILE, or its key with --identity FILE"));
    }
    let key_step = missing_key_file.map(|path| SetupStep {
        description: format!("create a key in {}", escape::path(path)),
        action: SetupAction::CreateKey(path.clone()),
    });
    let location = context.settings()?.repository.get(url).map_or(url, |named| &named.url);
    directory_of(location)
        .filter(|_| !has_repository)
        .map(|dir| disks::ensure_fstab_mounted(&dir))
        .transpose()?;
    let init_step = (!has_repository).then(|| SetupStep {
        description: format!("create a repository at {location}"),
        action: SetupAction::InitRepository(url.to_owned(), key.cloned()),
    });
    Ok(key_step.into_iter().chain(init_step).collect())
}

fn has_repository(url: &str, context: &Context) -> Result<bool, Failure> {
    let choice = context.other_repository(url, &OtherKeys::default())?;
    let (client, config) = match opening::store_and_config(context, &choice) {
        Err(failure) if failure.kind() == ErrorKind::NoRepository => return Ok(false),
        found => found?,
    };
    match config {
        Ok(_) => Ok(true),
        Err(error @ (ConfigError::Foreign { .. } | ConfigError::Occupied { .. })) => {
            Err(Failure::from_error(ErrorKind::Usage, &error))
        }
        Err(error) if error.kind() == ErrorKind::NoRepository => Ok(false),
        // An interrupted `init` can be repeated.
        Err(ConfigError::Missing { .. })
            if matches!(
                detect_contents(&client, &**client.store())?,
                StoreContents::InterruptedInit { .. }
            ) =>
        {
            Ok(false)
        }
        Err(error) => Err(error.into()),
    }
}

impl SetupStep {
    /// Runs the step. Returns false after a partial success, which the step has already reported.
    pub(crate) fn run(&self, passphrase: Option<&SecretText>, context: &Context) -> Result<bool, Failure> {
        match &self.action {
            SetupAction::CreateKey(path) => {
                path.parent().map_or(Ok(()), create_private_dir)?;
                create_private(path, Identity::generate().to_secret_text().expose().as_bytes())?;
            }
            SetupAction::InitRepository(url, key) => {
                let mut arguments: Vec<OsString> = ["init", "--repo", url].map(Into::into).to_vec();
                match key {
                    Some(LocalKeyFile::Identity(path)) => {
                        arguments.extend(["--recipient".into(), recipient(path)?.into()]);
                    }
                    Some(LocalKeyFile::Passphrase(path)) => {
                        arguments.extend(["--passphrase-file".into(), path.into()])
                    }
                    None => {}
                }
                init(arguments, context)?;
            }
            SetupAction::AddKey(own, repositories) => key::replace(own, repositories, context)?,
            SetupAction::Import(url, password) => {
                let marker = write_marker(restic::UNFINISHED_MARKER, url, context)?;
                let mut arguments: Vec<OsString> = ["import", "restic", url].map(Into::into).to_vec();
                // A file cannot preserve surrounding whitespace; such a password comes from a variable or another prompt.
                if !password.is_empty() && password.trim_ascii() == &password[..] {
                    arguments.push("--password-file=/dev/stdin".into());
                }
                arguments.extend(password.is_empty().then(|| "--insecure-no-password".into()));
                let is_complete = run(arguments, ChildInput::Bytes(password), context)?;
                remove_if_present(&marker)?;
                return Ok(is_complete);
            }
            SetupAction::TestSchedule => {
                bucket::ensure_access(context)?;
                let trial = trial::run(context)?;
                if trial != TrialOutcome::Postponed {
                    remove_if_present(&context.state_dir()?.join(UNTESTED_SCHEDULE_MARKER))?;
                }
                return Ok(trial == TrialOutcome::Complete);
            }
            SetupAction::Schedule => {
                write_marker(UNTESTED_SCHEDULE_MARKER, "", context)?;
                let installed = run_quietly(&["schedule", "install"], context);
                return installed.map_err(|failure| failure.hint("`--schedule never` skips this step"));
            }
            SetupAction::RemoveSchedule => return run_quietly(&["schedule", "remove"], context),
            SetupAction::TestNotification(names) => {
                ensure_secrets_exist(context)?;
                send_test_messages(names, context)?;
            }
            SetupAction::WriteConfig(change) => {
                PendingSteps::update(context, |pending| *pending = change.pending.clone())?;
                change.path.parent().map_or(Ok(()), create_private_dir)?;
                // The configuration comes last: the next run takes it as a sign that this step is done.
                for (path, text) in
                    change.secret_files.iter().chain([&(change.path.clone(), change.text.clone())])
                {
                    atomic_write(path, text.as_bytes())?;
                }
                prompt::forget_answers(context)?;
            }
            SetupAction::ChangeConfig { change, accepts_loss } => {
                return change_config(change, *accepts_loss, context);
            }
            SetupAction::FillMirror { repository, mirror } => {
                let arguments = ["replica", "sync", mirror, "--repo", repository].map(Into::into).to_vec();
                if !run(arguments, ChildInput::Nothing, context)? {
                    return Err(Failure::new(ErrorKind::Failed, "it is incomplete")
                        .hint(format!("to give it up: lifeboat setup --remove-mirror {mirror}")));
                }
                PendingSteps::update(context, |pending| {
                    pending.mirrors.retain(|(own, name)| (own, name) != (repository, mirror))
                })?;
            }
            SetupAction::FillPrimary { repository, accepts_loss } => {
                let choice = context.other_repository(repository, &OtherKeys::default())?;
                if !accepts_loss {
                    ensure_mirrors_current(&choice, context)?;
                }
                let run_command = |words: &[&str]| {
                    run(
                        words.iter().chain(&["--repo", repository]).map(Into::into).collect(),
                        ChildInput::Nothing,
                        context,
                    )
                };
                let is_filled = run_command(&["replica", "sync", PRIMARY_NAME])?;
                forget_history(&choice, context)?;
                let mut check = vec!["check", "--read-data", "--replicas"];
                let gaps = if *accepts_loss { chain_gaps(&choice, context)? } else { Vec::new() };
                check.extend(gaps.iter().flat_map(|next| ["--accept", next]));
                return Ok(run_command(&check)? && is_filled);
            }
            SetupAction::WriteFiles(files) => {
                for (path, text) in files {
                    path.parent().map_or(Ok(()), create_private_dir)?;
                    atomic_write(path, text.as_bytes())?;
                }
            }
            SetupAction::EnableArchiving(job) => point_in_time::enable_archiving(job, context)?,
            SetupAction::RepairArchivers(name) => {
                let job = context.settings()?.job.get(name);
                job.map_or(Ok(()), |job| point_in_time::repair_archivers(job, context))?;
            }
            SetupAction::Backup(job) => {
                replacement::ensure_restored(job, context)?;
                let is_complete =
                    run(["backup", job].map(Into::into).to_vec(), ChildInput::Nothing, context)?;
                PendingSteps::update(context, |pending| pending.jobs.retain(|other| other != job))?;
                return Ok(is_complete);
            }
            SetupAction::CreateKit(arguments) => {
                kit::prepare_output_dir(arguments, context)?;
                let input = passphrase.map_or("", SecretText::expose);
                return run(arguments.clone(), ChildInput::Bytes(input.as_bytes()), context);
            }
            SetupAction::TestRestore => test_restore::compare(context)?,
        }
        Ok(true)
    }
}

fn send_test_messages(names: &[String], context: &Context) -> Result<(), Failure> {
    for name in names {
        run_quietly(&["notify", "test", name], context)
            .map_err(|failure| failure.hint(format!("check the address and the server of {name}")))?;
    }
    if !names.is_empty() {
        write_marker(FIRST_MESSAGE_MARKER, "", context)?;
    }
    Ok(())
}

/// Returns false if a move may have left a part of the history behind.
fn change_config(change: &ConfigChange, accepts_loss: bool, context: &Context) -> Result<bool, Failure> {
    let apply = || {
        change.apply(context, || send_test_messages(&change.untested, context))?;
        prompt::forget_answers(context)
    };
    let Some((repository, url)) = &change.destination else { return apply().map(|()| true) };
    let MoveOutcome { advice, is_complete } =
        move_repository((repository, url), accepts_loss, apply, context)?;
    PendingSteps::update(context, |pending| pending.old_store_advice = Some(advice))?;
    Ok(is_complete)
}

/// Writes the file `name` in the state directory, from which the next run learns that a step is unfinished.
fn write_marker(name: &str, text: &str, context: &Context) -> Result<PathBuf, Failure> {
    let state = context.state_dir()?;
    create_private_dir(&state)?;
    atomic_write(&state.join(name), text.as_bytes())?;
    Ok(state.join(name))
}

/// Runs `init` and shows its output.
fn init(mut arguments: Vec<OsString>, context: &Context) -> Result<(), Failure> {
    announce(&arguments, context);
    arguments.push("--no-next".into());
    let output =
        test_restore::ensure_success(run_self(arguments, ChildInput::Nothing, false, context)?, "init")?;
    let printed =
        if context.output.verbose > 0 { output.text() } else { String::new() } + &output.stderr_tail;
    printed.lines().filter(|line| !line.is_empty()).for_each(|line| context.output.note(line));
    Ok(())
}

fn announce(arguments: &[OsString], context: &Context) {
    let shown: Vec<String> = arguments.iter().map(escape::path).collect();
    context.output.detail(&format!("\n$ lifeboat {}", shown.join(" ")));
}

/// Like `run`, but without `--verbose` it shows only warnings.
fn run_quietly(arguments: &[&str], context: &Context) -> Result<bool, Failure> {
    let args = arguments.iter().map(OsString::from);
    if context.output.verbose > 0 {
        return run(args.collect(), ChildInput::Nothing, context);
    }
    let output = test_restore::ensure_success(
        run_self(args.chain(["--quiet".into()]).collect(), ChildInput::Nothing, false, context)?,
        arguments[0],
    )?;
    output.stderr_tail.lines().for_each(|line| context.output.log(line));
    Ok(true)
}

fn run(arguments: Vec<OsString>, input: ChildInput<'_>, context: &Context) -> Result<bool, Failure> {
    announce(&arguments, context);
    let verb = escape::path(&arguments[0]);
    let output = run_self(arguments, input, !context.output.json, context)?;
    match output.exit {
        ExitReason::Exited(status) if PARTIAL_STATUSES.contains(&status) => Ok(false),
        _ => test_restore::ensure_success(output, &verb).map(|_| true),
    }
}
