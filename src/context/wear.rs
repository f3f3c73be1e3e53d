//! Warns about objects that had to be repaired on read, in any command, and records them for `status`.

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use engine::base::error_kind::chain;
use engine::base::setbacks;
use engine::base::time::Clock as _;
use engine::repo::read::wear::Wear;
use engine::store::error::StoreError;
use engine::store::place;
use engine::store::place::Scheme;
use engine::store::side::watch::{Incident, Observer};
use engine::store::{directory_of, side};
use engine::sys::clock::SystemClock;
use monitoring::health::rotation::Rotation;
use monitoring::health::wear::WearNote;

use crate::exit::Failure;
use crate::rotation;
use crate::secrets::OtherKeys;
use crate::{Context, RepositoryChoice};

/// Maximum number of repaired objects that one command names. `check` lists all.
const NAMED_MAX: usize = 3;

/// The canonical location of the repository at `url`, however that is spelled.
fn place_of(url: &str) -> String {
    match directory_of(url) {
        Some(path) => path.canonicalize().unwrap_or(path).to_string_lossy().into_owned(),
        None => url.split('?').next().unwrap_or(url).trim_end_matches('/').to_owned(),
    }
}

fn disks_at(state: &Path, url: &str) -> Rotation {
    place::parse(url).map(|place| rotation::load_from(state, &place.location())).unwrap_or_default()
}

/// Like `place_of`, for the disk that is connected now. Each rotating disk has its own repair log.
fn disk_of(state: &Path, url: &str) -> String {
    let rotation = disks_at(state, url);
    place_of(url) + &rotation.disks.last().map(|disk| disk.id.suffix()).unwrap_or_default()
}

pub fn observer(context: &Context, choice: &RepositoryChoice) -> Observer {
    let (output, title, url) = (context.output, choice.title(), choice.url.clone());
    let state = context.state_dir().ok().filter(|_| choice.as_of.is_none());
    let (is_silent, count) = (context.lists_damage.get(), Mutex::new(0));
    Observer(Arc::new(move |incident| match incident {
        Incident::Unprotected(error) => {
            output.warning(&format!("some data is stored without parity or a spare: {}", refusal(error)));
        }
        Incident::Mended(_) | Incident::Replaced(_) if is_silent => {}
        Incident::Mended(key) | Incident::Replaced(key) => {
            let mut count = count.lock().unwrap_or_else(PoisonError::into_inner);
            *count += 1;
            // The replicas give their own warning.
            if *count <= NAMED_MAX && matches!(incident, Incident::Mended(_)) {
                output.warning(&format!(
                    "{key} is damaged or missing, and was mended in memory; the disk of {title} may be \
                     failing: run `lifeboat repair`"
                ));
            }
            if let Some(state) = &state {
                let mut note = WearNote::load(state, title.clone(), disk_of(state, &url));
                note.wear.found(key.as_str(), SystemClock.now());
                setbacks::note(note.save(state), "`status` does not know of the damage that was mended");
            }
        }
    }))
}

/// Why a sidecar was not stored, and what to do.
pub fn refusal(error: &StoreError) -> String {
    match error {
        StoreError::Denied { location, .. } if Scheme::of(location).has_policy() => {
            format!("{location} refuses {}; {}", side::PREFIX, side::REFUSAL_ADVICE)
        }
        error => format!("{}; once that is put right, `lifeboat repair` adds them", chain(error)),
    }
}

/// Objects in the repository at `url` that this machine had to repair on read, and that no check has found intact
/// since.
pub fn waiting(context: &Context, url: &str) -> Wear {
    let state = context.state_dir().ok().filter(|_| context.global.as_of.is_none());
    let mut wear = state
        .map(|state| WearNote::load(&state, String::new(), disk_of(&state, url)).wear)
        .unwrap_or_default();
    wear.retain(|_, entry| !entry.is_repaired);
    wear
}

/// Saves the repair log that `status` shows for the repository `title` at `url`.
pub fn note(context: &Context, title: &str, url: &str, wear: Wear) -> Result<(), Failure> {
    let state = context.state_dir()?;
    Ok(WearNote { repository: title.to_owned(), place: disk_of(&state, url), disk: None, wear }
        .save(&state)?)
}

/// The repair logs of the configured repositories under their names; without a configuration, all.
pub fn noted(context: &Context) -> Result<Vec<WearNote>, Failure> {
    let names = context.settings()?.repository.keys();
    let configured: Vec<_> =
        names.flat_map(|name| context.other_repository(name, &OtherKeys::default())).collect();
    let state = context.state_dir()?;
    let mut notes = WearNote::list(&state);
    notes.retain_mut(|note| {
        let named = configured.iter().find(|choice| {
            let (place, disks) = (place_of(&choice.url), disks_at(&state, &choice.url).disks);
            let disk = disks.iter().find(|disk| note.place.strip_prefix(&place) == Some(&disk.id.suffix()));
            note.disk = disk.filter(|_| disks.len() > 1).map(|disk| disk.name.clone());
            disk.map_or(place == note.place, |disk| !disk.is_removed)
        });
        named.iter().for_each(|choice| note.repository = choice.title());
        note.wear.expire(context.clock.now());
        !note.wear.is_empty() && (named.is_some() || configured.is_empty())
    });
    Ok(notes)
}
