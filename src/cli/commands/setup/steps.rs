//! Finds the missing steps on this machine, and runs them.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::base::error_kind::ErrorKind;
use crate::base::secret::SecretText;
use crate::cli::commands::setup::answers::{Answers, OwnKey};
use crate::cli::commands::setup::{Args, compare};
use crate::cli::context::Context;
use crate::cli::exit::Failure;
use crate::cli::kits::Note;
use crate::cli::opening;
use crate::cli::secrets::OtherKeys;
use crate::cli::settings::repository::RepositorySettings;
use crate::crypto::x25519::Identity;
use crate::health::record::Records;
use crate::sys::child::Ending;
use crate::sys::command::{Finished, Input, Invocation};
use crate::sys::error::SysError;
use crate::sys::file::{create_private, create_private_dir, read_bounded};
use crate::text::escape;

const IDENTITY_MAX_BYTES: u64 = 1 << 20;
/// Exit statuses of a backup that is usable but incomplete.
const IN_PART: [i32; 2] = [3, 6];
/// Variables that would open the repository instead of the configuration.
const KEYS: [&str; 5] = [
    "LIFEBOAT_REPO",
    "LIFEBOAT_IDENTITY_FILE",
    "LIFEBOAT_PASSPHRASE",
    "LIFEBOAT_PASSPHRASE_FILE",
    "LIFEBOAT_PASSPHRASE_COMMAND",
];

#[derive(Clone)]
pub struct Step {
    /// The action, in words that follow "cannot".
    pub what: String,
    pub work: Work,
}

#[derive(Clone)]
pub enum Work {
    /// Creates an age identity in this file.
    Key(PathBuf),
    /// Makes the repository at this address, for this key, or else that of the configuration.
    Repository(String, Option<OwnKey>),
    Files(Vec<(PathBuf, String)>),
    Command(Vec<OsString>),
    /// Like `Command`, with the kit's passphrase as input.
    Kit(Vec<OsString>),
    /// Restores some files, and compares them with their sources.
    Compare,
}

/// All missing steps, in order. `context` has the existing configuration, or an empty one.
pub fn missing(args: &Args, answers: Option<&Answers>, context: &Context) -> Result<Vec<Step>, Failure> {
    let settings = context.settings()?;
    let state = context.state_dir()?;
    let records = Records::open(&state);
    let is_new = |job: &&String| records.load("backup", job).is_none_or(|record| record.done.is_none());
    let mut steps = match answers {
        Some(answers) => foundation(&answers.url, Some(&answers.key), context)?,
        None => {
            // What was in use and is gone was lost, or its disk is not mounted: a new one would hide that.
            let is_first = settings.job.keys().all(|job| is_new(&job));
            let of = |(name, repository): (&String, &RepositorySettings)| match is_first {
                true => configured(name, repository, context),
                false => Ok(Vec::new()),
            };
            settings.repository.iter().map(of).collect::<Result<Vec<_>, Failure>>()?.concat()
        }
    };
    let mut add = |what: String, work: Work| steps.push(Step { what, work });
    if let Some(answers) = answers {
        let files = vec![(answers.path.clone(), answers.configuration())];
        let files = files.into_iter().chain(answers.hook()).collect();
        add(format!("write {}", escape::path(&answers.path)), Work::Files(files));
    }
    let planned = answers.map(|_| "files".to_owned());
    for job in settings.job.keys().filter(is_new).chain(&planned) {
        add(format!("back up {job}"), Work::Command(["backup", job].map(Into::into).to_vec()));
    }
    if !compare::is_done(&state) && (planned.is_some() || !settings.job.is_empty()) {
        add("restore some files and compare them with their sources".into(), Work::Compare);
    }
    let is_scheduled = match answers {
        Some(answers) => answers.is_scheduled(),
        None => is_schedule_missing(context)?,
    };
    if is_scheduled {
        let words = ["schedule", "install"].map(Into::into).to_vec();
        add("schedule the backups".into(), Work::Command(words));
    }
    let has_kit = Note::read(context).is_some_and(|note| note.archive.exists());
    if !args.no_kit && !has_kit {
        let has_passphrase = match answers {
            Some(answers) => matches!(answers.key, OwnKey::Passphrase(_)),
            None => {
                let choice = context.repository(None)?;
                choice.identity_files.is_empty() && choice.passphrase.is_some()
            }
        };
        add(
            "make the kit from which an empty machine begins again".into(),
            Work::Kit(kit_words(args, has_passphrase)),
        );
    }
    Ok(steps)
}

/// The key and the repository of a configuration that somebody has written, as far as they are missing.
fn configured(name: &str, repository: &RepositorySettings, context: &Context) -> Result<Vec<Step>, Failure> {
    if repository.fingerprint.is_some() || has_repository(name, context)? {
        return Ok(Vec::new());
    }
    let identity = repository.identity_file.first().cloned().map(OwnKey::Identity);
    let key = identity.or_else(|| repository.passphrase_file.clone().map(OwnKey::Passphrase));
    if key.is_none() && repository.passphrase_command.is_none() {
        return Err(Failure::usage(format!("[repository.{name}] names no key")).hint(
            "add `identity_file = \"/etc/lifeboat/lifeboat.key\"` there: `lifeboat setup` makes that file",
        ));
    }
    foundation(name, key.as_ref(), context)
}

/// The steps that make the repository at `url` and its `key`; the configuration has one if none is given.
fn foundation(url: &str, key: Option<&OwnKey>, context: &Context) -> Result<Vec<Step>, Failure> {
    let no_key = key.map(OwnKey::path).filter(|path| !path.exists());
    let has_repository = has_repository(url, context)?;
    if no_key.is_some() && has_repository {
        let text = format!("there is already a repository at {}, and no key for it", escape::text(url));
        return Err(Failure::usage(text).hint("name its key with --identity FILE; see lifeboat-keys(7)"));
    }
    let new_key = no_key.map(|path| Step {
        what: format!("make a key in {}", escape::path(path)),
        work: Work::Key(path.clone()),
    });
    let new_repository = (!has_repository).then(|| Step {
        what: format!("make a repository at {url}"),
        work: Work::Repository(url.to_owned(), key.cloned()),
    });
    Ok(new_key.into_iter().chain(new_repository).collect())
}

fn has_repository(url: &str, context: &Context) -> Result<bool, Failure> {
    let choice = context.other_repository(url, &OtherKeys::default())?;
    let found = opening::in_use(context, &choice).and_then(|(_, config)| Ok(config.map(drop)?));
    match found {
        Err(failure) if failure.kind() == ErrorKind::NoRepository => Ok(false),
        found => found.map(|()| true),
    }
}

/// Whether the configuration contains a schedule that is not installed, although it could be.
fn is_schedule_missing(context: &Context) -> Result<bool, Failure> {
    if context.settings()?.job.values().all(|job| job.schedule.is_none()) {
        return Ok(false);
    }
    let listed =
        call(["schedule", "list", "--json"].map(Into::into).to_vec(), Input::Nothing, false, context)?;
    let document: Value = serde_json::from_slice(&listed.stdout).unwrap_or_default();
    Ok(document["tasks"].as_array().into_iter().flatten().any(|task| task["installed"] != "yes"))
}

/// `has_passphrase`: a passphrase opens the repository, and the kit too unless a new one is given.
fn kit_words(args: &Args, has_passphrase: bool) -> Vec<OsString> {
    let new = &args.key.passphrase;
    let has_new =
        new.new_passphrase || new.new_passphrase_file.is_some() || new.new_passphrase_command.is_some();
    let mut words: Vec<OsString> = ["kit", "create", "--print"].map(Into::into).to_vec();
    if let Some(path) = &args.kit {
        words.extend(["--output".into(), path.clone().into()]);
    }
    match (args.key.shares, args.key.key_inside) {
        (Some(sharing), _) => {
            words.extend(["--shares".into(), format!("{}/{}", sharing.needed, sharing.total).into()]);
        }
        (None, true) => words.push("--key-inside".into()),
        (None, false) if has_passphrase && !has_new => {}
        (None, false) => words.extend(["--new-passphrase-file", "/dev/stdin"].map(Into::into)),
    }
    words
}

impl Step {
    /// Runs the step. Returns false if it was only partly successful, which was reported.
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
                return run(words, Input::Nothing, context);
            }
            Work::Files(files) => {
                for (path, text) in files {
                    path.parent().map_or(Ok(()), create_private_dir)?;
                    create_private(path, text.as_bytes())?;
                }
            }
            Work::Command(words) => return run(words.clone(), Input::Nothing, context),
            Work::Kit(words) => {
                let typed = passphrase.map_or("", SecretText::expose);
                return run(words.clone(), Input::Bytes(typed.as_bytes()), context);
            }
            Work::Compare => compare::compare(context)?,
        }
        Ok(true)
    }
}

/// The public key of the identity in `path`; that of an ssh key is in the file beside it.
fn recipient(path: &Path) -> Result<String, Failure> {
    let text = read_bounded(path, IDENTITY_MAX_BYTES)?;
    let text = SecretText::new(String::from_utf8_lossy(&text).trim().to_owned());
    let beside = || format!("{}.pub", path.display());
    Ok(Identity::parse(&text).map_or_else(|_| beside(), |identity| identity.to_recipient().to_string()))
}

fn run(words: Vec<OsString>, input: Input<'_>, context: &Context) -> Result<bool, Failure> {
    let shown: Vec<String> = words.iter().map(escape::path).collect();
    context.output.note(&format!("\n$ lifeboat {}", shown.join(" ")));
    let finished = call(words, input, !context.output.json, context)?;
    match finished.ending {
        Ending::Exited(status) if IN_PART.contains(&status) => Ok(false),
        _ if finished.is_success() => Ok(true),
        _ => Err(Failure::new(ErrorKind::Failed, format!("lifeboat {} {}", shown[0], finished.describe()))),
    }
}

/// Runs this program with only the configuration, as a timer does.
pub fn call(
    words: Vec<OsString>,
    input: Input<'_>,
    is_in_sight: bool,
    context: &Context,
) -> Result<Finished, Failure> {
    let program = std::env::current_exe().map_err(|error| SysError::new("find", *b"lifeboat", error))?;
    let mut invocation = Invocation { is_in_sight, ..Invocation::new(program, words) };
    let variables = [
        ("LIFEBOAT_CONFIG", &context.global.config),
        ("LIFEBOAT_STATE_DIR", &context.global.state_dir),
        ("LIFEBOAT_CACHE_DIR", &context.global.cache_dir),
    ];
    for (name, value) in variables {
        if let Some(value) = value {
            invocation = invocation.variable(name, value);
        }
    }
    invocation.environment.without.extend(KEYS.map(Into::into));
    Ok(invocation.run(input, Some(context.interrupt()?))?)
}
