//! Adjusts the defaults of newly installed packages to match the lost machine.
//!
//! Restoring files only adds and overwrites. It neither disables a package's default site, nor initialises a database
//! server in a relocated data directory.

use std::path::{Path, PathBuf};

use database::resident::Resident;
use engine::browse::error::BrowseError;
use engine::browse::reading::Reading;
use engine::repo::snapshot::Snapshot;
use engine::repo::tree::EntryKind;
use machine::action::{Action, CommandLine, Stage};

use crate::plan::file::model::Component;
use crate::rescue::servers::inside;

const UNLINK: &str = r#"for link; do [ ! -L "$link" ] || rm -- "$link" || exit; done"#;

/// The step for the running system that follows the files of `part`, if there is anything to adapt.
pub fn adapting(reading: &Reading<'_>, part: &Snapshot) -> Result<Option<Component>, BrowseError> {
    let servers = part.attachments.iter().filter_map(|dump| Resident::of(dump, "/"));
    let mut calls: Vec<Vec<String>> = servers.map(|server| server.creating()).collect();
    let links = disabled_links(reading, part)?;
    if !links.is_empty() {
        let links = links.iter().map(|link| link.to_string_lossy().into_owned());
        calls.insert(0, ["sh", "-c", UNLINK, "sh"].map(str::to_owned).into_iter().chain(links).collect());
    }
    let calls: Vec<CommandLine> = calls.into_iter().map(CommandLine::new).collect();
    let title = "switch off the sites and modules that were off, and make missing database servers";
    Ok((!calls.is_empty()).then(|| Component {
        snapshot: Some(part.id.to_string()),
        action: Some(Action::new("adapt", title, Stage::Services, calls)),
        ..Component::new("command", None::<&str>)
    }))
}

/// The links that would enable what `part` has in a folder such as /etc/nginx/sites-available, but not in `sites-enabled`.
fn disabled_links(reading: &Reading<'_>, part: &Snapshot) -> Result<Vec<PathBuf>, BrowseError> {
    let folders = |path: &Path| -> Result<Vec<PathBuf>, BrowseError> {
        let entries = inside(reading, part, path)?.into_iter();
        Ok(entries.filter(|(_, kind)| *kind == EntryKind::Dir).map(|(path, _)| path).collect())
    };
    let (sources, mut links) = (part.source_paths(), Vec::new());
    for program in folders("/etc".as_ref())? {
        for enabled in folders(&program)? {
            let is_whole = sources.iter().any(|source| enabled.starts_with(source));
            let stem = enabled.to_str().and_then(|path| path.strip_suffix("-enabled")).filter(|_| is_whole);
            let Some(stem) = stem else { continue };
            let (on, all) = (
                inside(reading, part, &enabled)?,
                inside(reading, part, format!("{stem}-available").as_ref())?,
            );
            let possible = all.iter().filter_map(|(path, _)| Some(enabled.join(path.file_name()?)));
            links.extend(possible.filter(|link| on.iter().all(|(path, _)| path != link)));
        }
    }
    Ok(links)
}
