//! Decides whether a kit has to be made or renewed, and with which key.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use config::model::JobSettings;
use context::Context;
use context::exit::Failure;
use context::opening;
use context::recovered::RECOVERED_MARKER;
use context::secrets::{OtherKeys, PassphraseSource};
use context::selection::own_host;
use engine::base::error_kind::ErrorKind;
use engine::base::secret::SecretText;
use engine::repo::open::stores::ExpectedContents;
use engine::store::location;
use engine::sys::file::{absolute, atomic_write, create_private_dir};
use engine::text::escape;

use crate::inventory::coverage::JobScope;
use crate::kit::key::{ensure_opens_slot, prompt_passphrase};
use crate::kit::needs::has_local_needs;
use crate::kit::{self, KitArchive, KitRecord, sealing};
use crate::setup::SetupOptions;
use crate::setup::action::{LocalKeyFile, SetupAction, SetupStep};
use crate::setup::answers::SetupAnswers;
use crate::status::inventory::{ReportedUncovered, job_scopes};

const SEAL_OPTION: &str = "--seal-secrets";
const PASSPHRASE_OPTION: &str = "--kit-passphrase-file";

/// The step that creates the kit; `None` if the last kit is valid, up to date and matches the options.
/// With `will_change`, the configuration is about to change; with `has_new_store`, the kit may lack a login.
pub(crate) fn missing_step(
    request: &SetupOptions,
    answers: Option<&SetupAnswers>,
    (will_change, has_new_store): (bool, bool),
    context: &Context,
) -> Result<Option<SetupStep>, Failure> {
    if request.no_kit {
        return Ok(None);
    }
    let (key, passphrase_args) = (&request.key, &request.key.passphrase);
    let has_new_passphrase = passphrase_args.new_passphrase
        || passphrase_args.new_passphrase_file.is_some()
        || passphrase_args.new_passphrase_command.is_some();
    let previous_kit = if answers.is_none() { last_kit(request, context) } else { None };
    let mut arguments: Vec<OsString> = ["kit", "create", "--test"].map(Into::into).to_vec();
    arguments.extend(request.seal_secrets.then(|| SEAL_OPTION.into()));
    let path = match request.kit.as_ref().or(previous_kit.as_ref().map(|(record, _)| &record.archive)) {
        Some(path) => Some(path.clone()),
        None => path_outside_sources(answers, context)?,
    };
    arguments.extend(path.iter().flat_map(|path| ["--output".into(), path.into()]));
    if let Some((record, archive)) = &previous_kit {
        arguments.extend(["--repo".into(), (&record.repository).into()]);
        let (sharing, is_key_inside) = (archive.manifest.sharing, archive.passphrase.is_some());
        let has_key_options = has_new_passphrase || key.shares.is_some() || key.key_inside;
        if !record.has_lost_key
            && (!has_key_options || (key.shares, key.key_inside) == (sharing, is_key_inside))
        {
            let needs_passphrase = has_new_store && !is_key_inside && !has_passphrase(answers, context)?;
            if needs_passphrase && (!request.yes || has_new_passphrase) || key.kit_passphrase_file.is_some() {
                arguments.extend([PASSPHRASE_OPTION, "/dev/stdin"].map(Into::into));
            } else if has_new_passphrase {
                context.output.note("the kit keeps its passphrase; `lifeboat kit create` can set another");
            }
            let lacks_secrets = request.seal_secrets && archive.secrets.is_none() && has_local_needs(context);
            let is_stale = will_change
                || has_new_store
                || lacks_secrets
                || archive.has_clear_site
                || record.outdated_reason(context).is_some();
            return Ok(is_stale.then(|| SetupStep {
                description: "renew the kit".into(),
                action: SetupAction::CreateKit(arguments),
            }));
        }
    }
    if let Some(path) = request.kit.as_ref().filter(|path| is_in_source(&absolute(path), answers, context)) {
        context.output.warning(&format!(
            "{} is inside a source: move the kit away, or it will be backed up",
            escape::path(path)
        ));
    }
    arguments.push("--print".into());
    if let Some(sharing) = key.shares {
        arguments.extend(["--shares".into(), format!("{}/{}", sharing.needed, sharing.total).into()]);
    } else if key.key_inside {
        arguments.push("--key-inside".into());
    } else if has_new_passphrase || !has_passphrase(answers, context)? {
        // The last kit was moved off the machine, or none is wanted. That must not prevent new data from being backed
        // up.
        let was_set_up = ReportedUncovered::read(context).is_some()
            || context.state_dir()?.join(RECOVERED_MARKER).exists();
        let is_repeated = will_change || answers.is_none() && previous_kit.is_none() && was_set_up;
        if is_repeated && request.yes && !has_new_passphrase && request.kit.is_none() {
            context.output.note("there is no kit here to renew; `lifeboat kit create` creates a new one");
            return Ok(None);
        }
        arguments.extend(["--new-passphrase-file", "/dev/stdin"].map(Into::into));
    }
    let description = "create the kit for recovering on a new machine".into();
    Ok(Some(SetupStep { description, action: SetupAction::CreateKit(arguments) }))
}

/// The present passphrase of the kit, if one of `steps` renews it with that.
pub(crate) fn present_passphrase(
    request: &SetupOptions,
    steps: &[SetupStep],
    context: &Context,
) -> Result<Option<SecretText>, Failure> {
    let needs_it = |step: &SetupStep| matches!(&step.action, SetupAction::CreateKit(arguments) if arguments.iter().any(|word| word == PASSPHRASE_OPTION));
    let Some((record, archive)) = steps.iter().any(needs_it).then(|| last_kit(request, context)).flatten()
    else {
        return Ok(None);
    };
    let passphrase = match (&request.key.kit_passphrase_file, request.key.passphrase.read()?) {
        (Some(file), _) => PassphraseSource::File(file.clone()).read("")?,
        (None, Some(given)) => given,
        (None, None) => {
            context.output.note("The kit gets the login of the new store, and is then tested.");
            prompt_passphrase(archive.manifest.sharing, context)?
        }
    };
    let choice = context.other_repository(&record.repository, &OtherKeys::default())?;
    let destination = steps.iter().find_map(|step| match &step.action {
        SetupAction::ChangeConfig { change, .. } => change.destination.as_ref().map(|(_, url)| url),
        _ => None,
    });
    // The repository may be at its new address already.
    let try_destination = |failure: Failure| match destination.filter(|_| failure.kind() != ErrorKind::Key) {
        Some(url) => {
            let moved = context.other_repository(url, &OtherKeys::default())?;
            ensure_opens_slot(&passphrase, &record.slot, &moved, context)
                .map_err(|other| if other.kind() == ErrorKind::Key { other } else { failure })
        }
        None => Err(failure),
    };
    ensure_opens_slot(&passphrase, &record.slot, &choice, context).or_else(try_destination).map_err(
        |failure| {
            if failure.kind() != ErrorKind::Key && location::bucket(&choice.url).is_some() {
                return failure.add_hint(
                "nothing was changed; a bucket with another access key needs `?profile=NAME` in its address",
            );
            }
            failure
                .context("the kit's passphrase")
                .hint("nothing was changed; for a kit with a new key, add --kit NEW-FILE")
        },
    )?;
    Ok(Some(passphrase))
}

/// Asks whether a new kit among `steps` should have the secrets of channels and runbooks, if there are any.
pub(crate) fn offer_sealing(
    request: &SetupOptions,
    steps: &mut [SetupStep],
    context: &Context,
) -> Result<(), Failure> {
    let writes_secret = |step: &SetupStep| match &step.action {
        SetupAction::WriteConfig(change) | SetupAction::ChangeConfig { change, .. } => {
            !change.secret_files.is_empty()
        }
        _ => false,
    };
    if request.yes || request.seal_secrets || !(steps.iter().any(writes_secret) || has_local_needs(context)) {
        return Ok(());
    }
    for step in steps {
        // A renewal prints no page, and follows the kit that it renews.
        if let SetupAction::CreateKit(arguments) = &mut step.action
            && arguments.iter().any(|word| word == "--print")
        {
            arguments.push(if sealing::ask(context)? { SEAL_OPTION } else { "--no-seal-secrets" }.into());
        }
    }
    Ok(())
}

/// Where the kit goes if the working directory is in a source.
fn path_outside_sources(
    answers: Option<&SetupAnswers>,
    context: &Context,
) -> Result<Option<PathBuf>, Failure> {
    if !is_in_source(Path::new("."), answers, context) {
        return Ok(None);
    }
    let home = context
        .environment
        .path("HOME")
        .filter(|home| home.is_dir() && !is_in_source(home, answers, context));
    let name = format!("{}-{}.tar", kit::KIT_DIR, own_host(context)?);
    Ok(Some(home.map_or_else(|| fallback_dir(context), Ok)?.join(name)))
}

/// The directory for the kit if both the working and the home directory are inside a source.
fn fallback_dir(context: &Context) -> Result<PathBuf, Failure> {
    Ok(context.state_dir()?.join("take-away"))
}

/// Creates the fallback directory, if the given command writes there, and excludes it from every backup.
pub(crate) fn prepare_output_dir(arguments: &[OsString], context: &Context) -> Result<(), Failure> {
    let fallback = fallback_dir(context)?;
    if arguments.iter().any(|word| Path::new(word).starts_with(&fallback)) {
        create_private_dir(&fallback)?;
        atomic_write(&fallback.join(".lifeboatignore"), b"*\n")?;
    }
    Ok(())
}

fn is_in_source(path: &Path, answers: Option<&SetupAnswers>, context: &Context) -> bool {
    let jobs =
        answers.map_or_else(|| Ok(job_scopes(context.settings()?, context)), |answers| answers.jobs(context));
    let canonical = path.ancestors().find_map(|path| path.canonicalize().ok()).unwrap_or_default();
    let saves = |job: &JobScope| {
        job.files.sources.iter().any(|source| {
            canonical.starts_with(source) && !job.files.rules.excludes_directory(&canonical, source)
        })
    };
    jobs.is_ok_and(|jobs| jobs.jobs.iter().any(saves))
}

/// This machine's last kit, if it is where it was made, or where `--kit` says.
fn last_kit(request: &SetupOptions, context: &Context) -> Option<(KitRecord, KitArchive)> {
    let choice =
        context.other_repository(&KitRecord::read(context)?.repository, &OtherKeys::default()).ok()?;
    if let Ok(client) = opening::store(context, &choice, ExpectedContents::Repository) {
        kit::check_key_slots(context, &client);
        kit::check_access_keys(context, &choice, &client);
    }
    let record = KitRecord::read(context)?;
    let path = request.kit.as_ref().map_or(record.archive.clone(), absolute);
    let archive = KitArchive::read(&path).ok()??;
    let is_moved = || KitRecord::for_manifest(&archive.manifest, context).is_some();
    (path == record.archive || is_moved()).then_some((record, archive))
}

/// Whether this machine opens the repository with a passphrase, which can open the kit too.
fn has_passphrase(answers: Option<&SetupAnswers>, context: &Context) -> Result<bool, Failure> {
    if let Some(answers) = answers {
        return Ok(matches!(answers.key, LocalKeyFile::Passphrase(_)));
    }
    let (settings, default_job) = (context.settings()?, JobSettings::default());
    let default_repository =
        settings.repository_of(&default_job).and_then(|name| settings.repository.get(name));
    Ok(default_repository
        .is_some_and(|one| one.identity_file.is_empty() && one.has_key_source() && !kit::is_only_key(one)))
}
