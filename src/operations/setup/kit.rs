//! Decides whether a kit has to be made or renewed, and with which key.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use config::model::JobSettings;
use context::Context;
use context::choosing::own_host;
use context::exit::Failure;
use context::opening;
use context::published::RECOVERED;
use context::secrets::OtherKeys;
use engine::repo::open::stores::Expect;
use engine::sys::file::{absolute, atomic_write, create_private_dir};
use engine::text::escape;

use crate::inventory::cover::JobScope;
use crate::kit::{self, Archive, Note};
use crate::setup::Request;
use crate::setup::answers::Answers;
use crate::setup::work::{OwnKey, Step, Work};
use crate::status::inventory::{Told, jobs};

/// The step that creates the kit; `None` if the last kit is valid, up to date and matches the options.
/// With `will_change`, the configuration is about to get more jobs.
pub fn missing(
    request: &Request,
    answers: Option<&Answers>,
    will_change: bool,
    context: &Context,
) -> Result<Option<Step>, Failure> {
    if request.no_kit {
        return Ok(None);
    }
    let (key, new) = (&request.key, &request.key.passphrase);
    let has_new =
        new.new_passphrase || new.new_passphrase_file.is_some() || new.new_passphrase_command.is_some();
    let last = if answers.is_none() { last(request, context) } else { None };
    let mut words: Vec<OsString> = ["kit", "create", "--test"].map(Into::into).to_vec();
    let path = match request.kit.as_ref().or(last.as_ref().map(|(note, _)| &note.archive)) {
        Some(path) => Some(path.clone()),
        None => place_apart(answers, context)?,
    };
    words.extend(path.iter().flat_map(|path| ["--output".into(), path.into()]));
    if let Some((note, archive)) = &last {
        words.extend(["--repo".into(), (&note.repository).into()]);
        let (sharing, is_inside) = (archive.manifest.sharing, archive.passphrase.is_some());
        let asks = has_new || key.shares.is_some() || key.key_inside;
        if !note.has_lost_key && (!asks || (key.shares, key.key_inside) == (sharing, is_inside)) {
            if has_new {
                context.output.note("the kit keeps its passphrase; `lifeboat kit create` can set another");
            }
            let is_stale = will_change || note.complaint(context).is_some();
            return Ok(is_stale.then(|| Step { what: "renew the kit".into(), work: Work::Kit(words) }));
        }
    }
    if let Some(path) = request.kit.as_ref().filter(|path| is_in_source(&absolute(path), answers, context)) {
        context.output.warning(&format!(
            "{} is inside a source: move the kit away, or it is backed up",
            escape::path(path)
        ));
    }
    words.push("--print".into());
    if let Some(sharing) = key.shares {
        words.extend(["--shares".into(), format!("{}/{}", sharing.needed, sharing.total).into()]);
    } else if key.key_inside {
        words.push("--key-inside".into());
    } else if has_new || !has_passphrase(answers, context)? {
        // The last kit was moved off the machine, or none is wanted. That must not prevent new data from being backed
        // up.
        let was_set_up = Told::read(context).is_some() || context.state_dir()?.join(RECOVERED).exists();
        let is_repeated = will_change || answers.is_none() && last.is_none() && was_set_up;
        if is_repeated && request.yes && !has_new && request.kit.is_none() {
            context.output.note("there is no kit here to renew; `lifeboat kit create` makes a new one");
            return Ok(None);
        }
        words.extend(["--new-passphrase-file", "/dev/stdin"].map(Into::into));
    }
    let what = "make the kit for recovering on a new machine".into();
    Ok(Some(Step { what, work: Work::Kit(words) }))
}

/// Where the kit goes if the working directory is in a source.
fn place_apart(answers: Option<&Answers>, context: &Context) -> Result<Option<PathBuf>, Failure> {
    if !is_in_source(Path::new("."), answers, context) {
        return Ok(None);
    }
    let home = context
        .environment
        .path("HOME")
        .filter(|home| home.is_dir() && !is_in_source(home, answers, context));
    let name = format!("{}-{}.tar", kit::FOLDER, own_host(context)?);
    Ok(Some(home.map_or_else(|| shelter(context), Ok)?.join(name)))
}

/// The directory for the kit if both the working and the home directory are inside a source.
fn shelter(context: &Context) -> Result<PathBuf, Failure> {
    Ok(context.state_dir()?.join("take-away"))
}

/// Makes that directory, if the given command writes there, and excludes it from every backup.
pub fn prepare_place(words: &[OsString], context: &Context) -> Result<(), Failure> {
    let shelter = shelter(context)?;
    if words.iter().any(|word| Path::new(word).starts_with(&shelter)) {
        create_private_dir(&shelter)?;
        atomic_write(&shelter.join(".lifeboatignore"), b"*\n")?;
    }
    Ok(())
}

fn is_in_source(path: &Path, answers: Option<&Answers>, context: &Context) -> bool {
    let jobs =
        answers.map_or_else(|| Ok(jobs(context.settings()?, context)), |answers| answers.jobs(context));
    let real = path.ancestors().find_map(|path| path.canonicalize().ok()).unwrap_or_default();
    let saves = |job: &JobScope| {
        job.files
            .sources
            .iter()
            .any(|source| real.starts_with(source) && !job.files.rules.name(&real, source))
    };
    jobs.is_ok_and(|jobs| jobs.jobs.iter().any(saves))
}

/// This machine's last kit, if it still exists and `--kit` does not name another file.
fn last(request: &Request, context: &Context) -> Option<(Note, Archive)> {
    let choice = context.other_repository(&Note::read(context)?.repository, &OtherKeys::default()).ok()?;
    if let Ok(client) = opening::store(context, &choice, Expect::Repository) {
        kit::look_for_key(context, &client);
        kit::look_at_access(context, &choice, &client);
    }
    let note = Note::read(context)?;
    let archive = Archive::read(&note.archive).ok()??;
    request.kit.as_ref().is_none_or(|path| absolute(path) == note.archive).then_some((note, archive))
}

/// Whether this machine opens the repository with a passphrase, which can open the kit too.
fn has_passphrase(answers: Option<&Answers>, context: &Context) -> Result<bool, Failure> {
    if let Some(answers) = answers {
        return Ok(matches!(answers.key, OwnKey::Passphrase(_)));
    }
    let (settings, any) = (context.settings()?, JobSettings::default());
    let usual = settings.repository_of(&any).and_then(|name| settings.repository.get(name));
    Ok(usual.is_some_and(|one| one.identity_file.is_empty() && one.names_key() && !kit::is_only_key(one)))
}
