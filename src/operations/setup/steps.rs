//! Finds the missing steps on this machine, and runs them.

use std::ffi::OsString;
use std::path::PathBuf;

use config::repository::RepositorySettings;
use context::Context;
use context::exit::Failure;
use context::opening;
use context::published::RECOVERED;
use context::secrets::OtherKeys;
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::base::secret::SecretText;
use engine::crypto::x25519::Identity;
use engine::repo::config::ConfigError;
use engine::repo::config::site::{Site, recognise};
use engine::sys::child::Ending;
use engine::sys::command::Input;
use engine::sys::file::remove_if_present;
use engine::sys::file::{atomic_write, create_private, create_private_dir};
use engine::text::escape;
use monitoring::health::record::Records;

use crate::bootstrap::destination;
use crate::schedule;
use crate::schedule::trial::{self, Trial};
use crate::setup::addition::Addition;
use crate::setup::answers::{Answers, NEVER, replacement_hook};
use crate::setup::call::call;
use crate::setup::key::{self, recipient};
use crate::setup::propose::FILES;
use crate::setup::restic::{self, Restic};
use crate::setup::work::{OwnKey, Step, Work};
use crate::setup::{Request, bucket, compare, expect_secrets, join, kit, point_in_time, replacement};
use crate::status::stating::has_key;

/// Marker file in the state directory, written once a test message has been delivered.
const FIRST_MESSAGE: &str = "first-message";
/// Marker file in the state directory, present until the schedule has been tested.
const UNTRIED: &str = "untried-schedule";
/// Exit statuses of a backup that is usable but incomplete.
const IN_PART: [i32; 2] = [3, 6];

/// All missing steps, in order. `context` has the existing configuration, or an empty one.
pub fn missing(
    request: &Request,
    (answers, addition): (Option<&Answers>, Option<&Addition>),
    restic: Option<&Restic>,
    context: &Context,
) -> Result<Vec<Step>, Failure> {
    let settings = context.settings()?;
    let state = context.state_dir()?;
    let records = Records::open(&state);
    let is_new = |job: &&String| records.load("backup", job).is_none_or(|record| record.done.is_none());
    let mut steps = match answers {
        // The repository is somebody else's, and the key comes with the file.
        _ if request.join.is_some() => Vec::new(),
        Some(answers) => repository_steps(&answers.url, Some(&answers.key), context)?,
        None => {
            // Create repositories only before the first backup. Later, a missing repository was lost or is
            // not mounted, and creating a new one would hide that.
            let is_first = settings.job.keys().all(|job| is_new(&job));
            let (mut steps, mut new) = (Vec::new(), Vec::new());
            for (name, repository) in settings.repository.iter().filter(|_| is_first) {
                let needed = configured(name, repository, context)?;
                new.extend((!needed.is_empty()).then_some(name));
                steps.extend(needed);
            }
            [key::missing(&new, context)?, steps].concat()
        }
    };
    let mut kit = if request.join.is_some() {
        None
    } else {
        kit::missing(request, answers, addition.is_some(), context)?
    };
    let mut compares = !compare::is_done(&state) && (answers.is_some() || !settings.job.is_empty());
    let is_weak = || {
        answers.map_or_else(|| join::cannot_restore(context), |answers| answers.rights.role < Role::Restorer)
    };
    if request.join.is_some() || (compares || kit.is_some()) && is_weak() {
        if request.kit.is_some() {
            return Err(Failure::new(
                ErrorKind::Key,
                "a kit needs a restorer's key, and this machine has none",
            )
            .hint("leave out --kit, and make the kit on the machine that maintains the repository"));
        }
        (kit, compares) = (None, false);
    }
    let mut add = |what: String, work: Work| steps.push(Step { what, work });
    if let Some(answers) = answers {
        // The configuration comes last: the next run takes it as a sign that this step is done.
        let files =
            answers.hook().into_iter().chain([(answers.path.clone(), answers.configuration())]).collect();
        add(format!("write {}", escape::path(&answers.path)), Work::Files(files));
    }
    if let Some(Addition { path, text, .. }) = addition {
        add(format!("add to {}", escape::path(path)), Work::Files(vec![(path.clone(), text.clone())]));
    }
    let hook = replacement_hook(request, settings);
    let is_untested = hook.is_some() || !state.join(FIRST_MESSAGE).exists();
    if let Some(hook) = hook {
        add(format!("write {}", escape::path(&hook.0)), Work::Files(vec![hook]));
    }
    if let Some(Step { what, work }) = restic.map(Restic::step) {
        add(what, work);
    }
    let proposal = answers.map(|answers| &answers.proposal).or(addition.map(|addition| &addition.proposal));
    let mut planned: Vec<String> = settings.job.keys().filter(is_new).cloned().collect();
    for job in
        answers.map(|_| FILES).into_iter().chain(proposal.iter().flat_map(|it| &it.jobs).map(String::as_str))
    {
        planned.extend((!planned.iter().any(|known| known == job)).then(|| job.to_owned()));
    }
    // Restart a server only if the user asked for point-in-time recovery, or after a recovery.
    let may_restart = request.point_in_time.is_some() || state.join(RECOVERED).exists();
    for job in planned {
        let has_log =
            settings.job.get(&job).is_some_and(|job| job.database.iter().any(point_in_time::archives));
        if may_restart && has_log || job == FILES && proposal.is_some_and(|proposal| proposal.archives) {
            add(
                "make PostgreSQL archive its WAL, and restart it for that if need be".into(),
                Work::Archive(job.clone()),
            );
        }
        add(format!("back up {job}"), Work::Backup(job));
    }
    if compares {
        add("restore some files and compare them with their sources".into(), Work::Compare);
    }
    let is_scheduled = match answers {
        Some(answers) => answers.is_scheduled(),
        None => {
            request.schedule.as_deref() != Some(NEVER)
                && settings.job.values().any(|job| job.schedule.is_some())
                && (addition.is_some() || !schedule::is_installed(context)?)
        }
    };
    if is_scheduled {
        if let Some(file) = bucket::credentials(answers.map(|answers| &answers.url), context) {
            add(
                format!("save this shell's S3 access key as the default in {}", escape::path(&file.0)),
                Work::Files(vec![file]),
            );
        }
        add("schedule the backups".into(), Work::Schedule);
    }
    let has_operator = context.is_made_by_setup()
        && (settings.channel.contains_key("operator") || settings.contact.contains_key("operator"));
    if answers.map_or(has_operator && is_untested, Answers::has_recipients) {
        add("send a test message".into(), Work::Message);
    }
    steps.extend(kit);
    let is_untried = state.join(UNTRIED).exists()
        && request.schedule.as_deref() != Some(NEVER)
        && schedule::has_any(context);
    if is_scheduled || is_untried {
        steps
            .push(Step { what: "run the scheduled backups as the scheduler will".into(), work: Work::Trial });
    }
    Ok(steps)
}

/// The steps that create the key and repository of a hand-written configuration, if they are missing.
fn configured(name: &str, repository: &RepositorySettings, context: &Context) -> Result<Vec<Step>, Failure> {
    if repository.fingerprint.is_some() || has_repository(name, context)? {
        return Ok(Vec::new());
    }
    if context.state_dir()?.join(RECOVERED).exists() {
        let is_used = key::in_use(context.settings()?).any(|(used, _)| used == name);
        let (url, path) = (escape::shell(&repository.url), escape::path(destination(context)?));
        let text = format!("the repository {name} of the recovered machine is not at {url}");
        let failure = Failure::new(ErrorKind::NoRepository, text).hint(format!(
            "mount its disk, or correct its `url` in {path}\n\
             or, to start again with an empty one: lifeboat init --repo {url}"
        ));
        return if is_used { Err(failure) } else { Ok(Vec::new()) };
    }
    let identity = repository.identity_file.first().cloned().map(OwnKey::Identity);
    let key = identity.or_else(|| repository.passphrase_file.clone().map(OwnKey::Passphrase));
    if key.is_none() && repository.passphrase_command.is_none() {
        return Err(Failure::usage(format!("[repository.{name}] names no key")).hint(
            "add `identity_file = \"/etc/lifeboat/lifeboat.key\"` there: `lifeboat setup` makes that file",
        ));
    }
    repository_steps(name, key.as_ref(), context)
}

/// The steps that create `key` and the repository at `url`. Without `key`, the configured key is used.
fn repository_steps(url: &str, key: Option<&OwnKey>, context: &Context) -> Result<Vec<Step>, Failure> {
    let no_key = key.map(OwnKey::path).filter(|path| !path.exists());
    let has_repository = has_repository(url, context)?;
    if no_key.is_some() && has_repository {
        if let Some(own @ OwnKey::Identity(path)) = key
            && (context.output.console.is_attended()
                || has_key(&context.other_repository(url, &OtherKeys::default())?))
        {
            let what = format!(
                "open {url} with its passphrase, and add a key for this machine in {}",
                escape::path(path)
            );
            return Ok(vec![Step { what, work: Work::NewKey(own.clone(), vec![url.to_owned()]) }]);
        }
        let text = format!("there is already a repository at {}, and no key for it", escape::text(url));
        return Err(Failure::usage(text)
            .hint("give its passphrase with --passphrase-file FILE, or its key with --identity FILE"));
    }
    let new_key = no_key.map(|path| Step {
        what: format!("make a key in {}", escape::path(path)),
        work: Work::Key(path.clone()),
    });
    let place = context.settings()?.repository.get(url).map_or(url, |named| &named.url);
    let new_repository = (!has_repository).then(|| Step {
        what: format!("make a repository at {place}"),
        work: Work::Repository(url.to_owned(), key.cloned()),
    });
    Ok(new_key.into_iter().chain(new_repository).collect())
}

fn has_repository(url: &str, context: &Context) -> Result<bool, Failure> {
    let choice = context.other_repository(url, &OtherKeys::default())?;
    let (client, config) = match opening::in_use(context, &choice) {
        Err(failure) if failure.kind() == ErrorKind::NoRepository => return Ok(false),
        found => found?,
    };
    match config {
        Ok(_) => Ok(true),
        Err(error @ (ConfigError::Foreign { .. } | ConfigError::Occupied { .. })) => {
            Err(Failure::of(ErrorKind::Usage, &error))
        }
        Err(error) if error.kind() == ErrorKind::NoRepository => Ok(false),
        // An interrupted `init` can be repeated.
        Err(ConfigError::Missing { .. })
            if matches!(recognise(&client, &**client.store())?, Site::Unfinished { .. }) =>
        {
            Ok(false)
        }
        Err(error) => Err(error.into()),
    }
}

impl Step {
    /// Runs the step. Returns false after a partial success, which the step has already reported.
    pub fn run(&self, passphrase: Option<&SecretText>, context: &Context) -> Result<bool, Failure> {
        match &self.work {
            Work::Key(path) => {
                path.parent().map_or(Ok(()), create_private_dir)?;
                create_private(path, Identity::generate().to_secret_text().expose().as_bytes())?;
            }
            Work::Repository(url, key) => {
                let mut words: Vec<OsString> = ["init", "--repo", url].map(Into::into).to_vec();
                match key {
                    Some(OwnKey::Identity(path)) => {
                        words.extend(["--recipient".into(), recipient(path)?.into()]);
                    }
                    Some(OwnKey::Passphrase(path)) => words.extend(["--passphrase-file".into(), path.into()]),
                    None => {}
                }
                init(words, context)?;
            }
            Work::NewKey(own, repositories) => key::replace(own, repositories, context)?,
            Work::Import(url, password) => {
                let note = leave_note(restic::UNFINISHED, url, context)?;
                let mut words: Vec<OsString> = ["import", "restic", url].map(Into::into).to_vec();
                // A file cannot hold blanks at the ends; such a password is in a variable, or is asked for again.
                if !password.is_empty() && password.trim_ascii() == &password[..] {
                    words.push("--password-file=/dev/stdin".into());
                }
                words.extend(password.is_empty().then(|| "--insecure-no-password".into()));
                let is_complete = run(words, Input::Bytes(password), context)?;
                remove_if_present(&note)?;
                return Ok(is_complete);
            }
            Work::Trial => {
                bucket::expect_access(context)?;
                let trial = trial::run(context)?;
                if trial != Trial::Postponed {
                    remove_if_present(&context.state_dir()?.join(UNTRIED))?;
                }
                return Ok(trial == Trial::Complete);
            }
            Work::Schedule => {
                leave_note(UNTRIED, "", context)?;
                let installed = run_quietly(&["schedule", "install"], context);
                return installed.map_err(|failure| failure.hint("`--schedule never` leaves this step out"));
            }
            Work::Message => {
                expect_secrets(context)?;
                run_quietly(&["notify", "test", "operator"], context)
                    .map_err(|failure| failure.hint("check the channel in the configuration"))?;
                atomic_write(&context.state_dir()?.join(FIRST_MESSAGE), b"")?;
            }
            Work::Files(files) => {
                for (path, text) in files {
                    path.parent().map_or(Ok(()), create_private_dir)?;
                    atomic_write(path, text.as_bytes())?;
                }
            }
            Work::Archive(job) => point_in_time::switch_on(job, context)?,
            Work::Backup(job) => {
                replacement::expect_restored(job, context)?;
                return run(["backup", job].map(Into::into).to_vec(), Input::Nothing, context);
            }
            Work::Kit(words) => {
                kit::prepare_place(words, context)?;
                let typed = passphrase.map_or("", SecretText::expose);
                return run(words.clone(), Input::Bytes(typed.as_bytes()), context);
            }
            Work::Compare => compare::compare(context)?,
        }
        Ok(true)
    }
}

/// Writes the file `name` in the state directory, from which the next run learns that a step is unfinished.
fn leave_note(name: &str, text: &str, context: &Context) -> Result<PathBuf, Failure> {
    let state = context.state_dir()?;
    create_private_dir(&state)?;
    atomic_write(&state.join(name), text.as_bytes())?;
    Ok(state.join(name))
}

/// Runs `init` and shows its output.
fn init(mut words: Vec<OsString>, context: &Context) -> Result<(), Failure> {
    announce(&words, context);
    words.push("--no-next".into());
    let finished = compare::done(call(words, Input::Nothing, false, context)?, "init")?;
    let printed =
        if context.output.verbose > 0 { finished.text() } else { String::new() } + &finished.stderr_tail;
    printed.lines().filter(|line| !line.is_empty()).for_each(|line| context.output.note(line));
    Ok(())
}

fn announce(words: &[OsString], context: &Context) {
    let shown: Vec<String> = words.iter().map(escape::path).collect();
    context.output.detail(&format!("\n$ lifeboat {}", shown.join(" ")));
}

/// Like `run`, but without `--verbose` it shows only warnings.
fn run_quietly(words: &[&str], context: &Context) -> Result<bool, Failure> {
    let all = words.iter().map(OsString::from);
    if context.output.verbose > 0 {
        return run(all.collect(), Input::Nothing, context);
    }
    let finished = compare::done(
        call(all.chain(["--quiet".into()]).collect(), Input::Nothing, false, context)?,
        words[0],
    )?;
    finished.stderr_tail.lines().for_each(|line| context.output.log(line));
    Ok(true)
}

fn run(words: Vec<OsString>, input: Input<'_>, context: &Context) -> Result<bool, Failure> {
    announce(&words, context);
    let verb = escape::path(&words[0]);
    let finished = call(words, input, !context.output.json, context)?;
    match finished.ending {
        Ending::Exited(status) if IN_PART.contains(&status) => Ok(false),
        _ => compare::done(finished, &verb).map(|_| true),
    }
}
