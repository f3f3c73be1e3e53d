//! Keeps the files from which a kit's passphrase or shares were read out of this machine's backups.
//!
//! Otherwise every key that reads a backup would also yield the kit's, and outlive its own removal. A file counts only
//! while it is unchanged, because its name may be used for something else later.

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use context::Context;
use context::exit::Failure;
use engine::restore::options::literal_pattern;
use engine::sys::file::{create_private_dir, read_json, write_json};
use serde::{Deserialize, Serialize};

use crate::kit::FILE_MAX_BYTES;

const STATE_FILE: &str = "kit-passphrase-files";

#[derive(PartialEq, Serialize, Deserialize)]
struct PassphraseFile {
    path: PathBuf,
    modified: SystemTime,
}

impl PassphraseFile {
    /// `None` unless `path` leads to a regular file, whose path a pattern can spell.
    fn at(path: &Path) -> Option<Self> {
        let path = path.canonicalize().ok().filter(|path| path.is_file() && path.to_str().is_some())?;
        Some(Self { modified: path.metadata().ok()?.modified().ok()?, path })
    }
}

/// The recorded files that are still as they were.
fn unchanged(context: &Context) -> Vec<PassphraseFile> {
    let read = |state: PathBuf| read_json(&state.join(STATE_FILE), FILE_MAX_BYTES);
    let mut files: Vec<PassphraseFile> = context.state_dir().ok().and_then(read).unwrap_or_default();
    files.retain(|file| PassphraseFile::at(&file.path).as_ref() == Some(file));
    files
}

/// Records that `paths` hold a kit's passphrase or shares.
pub(crate) fn remember<'a>(
    paths: impl IntoIterator<Item = &'a PathBuf>,
    context: &Context,
) -> Result<(), Failure> {
    let (mut files, home) = (unchanged(context), context.environment.home());
    let found = paths.into_iter().filter_map(|path| PassphraseFile::at(&home.resolve_argument(path)));
    let new = Vec::from_iter(found.filter(|file| !files.contains(file)));
    if new.is_empty() {
        return Ok(());
    }
    files.extend(new);
    let state = context.state_dir()?;
    create_private_dir(&state)?;
    Ok(write_json(&state.join(STATE_FILE), &files)?)
}

/// The patterns that exclude those files from `sources`. The machine's own key stays: a rebuilt machine needs it.
pub(crate) fn patterns(sources: &[PathBuf], context: &Context) -> Vec<String> {
    let repositories = context.settings().into_iter().flat_map(|settings| settings.repository.values());
    let own_keys =
        Vec::from_iter(repositories.filter_map(|one| one.passphrase_file.as_ref()?.canonicalize().ok()));
    let is_saved = |path: &PathBuf| {
        sources
            .iter()
            .filter_map(|source| source.canonicalize().ok())
            .any(|source| *path != source && path.starts_with(source))
    };
    let paths = unchanged(context).into_iter().map(|file| file.path);
    paths.filter(|path| !own_keys.contains(path) && is_saved(path)).map(literal_pattern).collect()
}
