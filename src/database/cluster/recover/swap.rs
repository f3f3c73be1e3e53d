//! Moves the old cluster out of its directories, and the new one in: all of it, or nothing.
//!
//! Each step is a rename, and all are written to a journal first.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::PathBuf;

use engine::sys::exact_path::ExactPath;
use engine::sys::file::{sync_dir, sync_file_system};

use crate::cluster::recover::journal::{Move, VERSION, WORK, journal, undo};
use crate::cluster::recover::place::{Place, exists, names, relink, remove};
use crate::cluster::recover::site::{LOG, Site};
use crate::error::{LoadError, cannot};
use crate::manifest::layout::moved;

/// Gives the new cluster its final links, and discards the staging directories of tablespaces that the WAL dropped.
fn finish_links(site: &mut Site<'_>) -> Result<(), LoadError> {
    let links = site.data.stage.join("pg_tblspc");
    site.homes.retain(|oid, _| exists(&links.join(oid.to_string())));
    for (dir, place) in std::mem::take(&mut site.apart) {
        if site.homes.values().any(|home| home.dir == dir) {
            site.apart.insert(dir, place);
        } else {
            place.clear()?;
        }
    }
    let site = &*site;
    let link = || {
        for (oid, home) in &site.homes {
            fs::create_dir_all(site.stage_of(home).join(&site.layout.version_directory))?;
            relink(&links.join(oid.to_string()), &home.link)?;
        }
        match &site.log {
            Some((_, Some(link))) => relink(&site.data.stage.join(LOG), link),
            Some((_, None)) if !site.is_delta() => remove(&site.data.stage.join(LOG)),
            _ => Ok(()),
        }
    };
    site.owner.act(link).map_err(cannot("make the links in", &site.data.stage))
}

/// Returns the directories in which the old cluster is kept.
pub fn put_in_place(site: &mut Site<'_>) -> Result<Vec<PathBuf>, LoadError> {
    finish_links(site)?;
    let mode = fs::Permissions::from_mode(site.layout.mode.map_or(0o700, |mode| mode & 0o750 | 0o700));
    site.owner
        .act(|| fs::set_permissions(&site.data.dir, mode))
        .map_err(cannot("protect", &site.data.dir))?;
    site.places().try_for_each(|place| sync_file_system(&place.stage))?;
    if site.is_delta() {
        return Ok(Vec::new());
    }
    site.expect_stopped()?;
    let (moves, kept) = moves(site)?;
    let (path, text) = (journal(&site.data.stage), serde_json::to_vec(&moves).unwrap_or_default());
    site.owner.act(|| fs::write(&path, text)).map_err(cannot("write", &path))?;
    sync_file_system(&path)?;
    for (at, (ExactPath(from), ExactPath(to))) in moves.iter().enumerate() {
        // Sync after the first rename and before the last: changes on different file systems are not ordered.
        let is_turn = at == 1 || at + 1 == moves.len();
        let synced = site
            .places()
            .filter(|_| is_turn)
            .try_for_each(|place| sync_dir(&place.dir))
            .map_err(LoadError::from);
        if let Err(error) =
            synced.and_then(|()| site.owner.act(|| fs::rename(from, to)).map_err(cannot("move", from)))
        {
            undo(&site.data, site.owner)?;
            return Err(error);
        }
    }
    sync_dir(&site.data.dir)?;
    site.places().try_for_each(Place::clear)?;
    Ok(kept)
}

/// All moves in order, and the directories that were made for the old cluster.
fn moves(site: &Site<'_>) -> Result<(Vec<Move>, Vec<PathBuf>), LoadError> {
    let (data, work) = (&site.data, site.data.stage.join(WORK));
    let (mut out, mut into, mut kept) = (Vec::new(), Vec::new(), Vec::new());
    for place in site.places() {
        let mut old = if place.dir == data.dir { site.old_contents() } else { place.contents() };
        old.sort_by_key(|name| name != VERSION);
        if !old.is_empty() {
            let aside = place.make_aside(site.owner)?;
            out.extend(old.iter().map(|name| (place.dir.join(name), aside.join(name))));
            kept.push((place.dir.clone(), aside));
        }
        into.extend(names(&place.stage).iter().map(|name| (place.stage.join(name), place.dir.join(name))));
    }
    into.sort_by_key(|(_, to)| *to == data.dir.join(VERSION));
    site.owner.act(|| fs::create_dir(&work)).map_err(cannot("create", &work))?;
    let asides: BTreeMap<PathBuf, PathBuf> = kept.iter().cloned().collect();
    let mut links = site.old_links.clone();
    links.extend(
        site.log.iter().filter(|(_, link)| link.is_none()).map(|(place, _)| (LOG.into(), place.dir.clone())),
    );
    // The old cluster's links must point to its own files, or starting it would destroy the new one.
    for (number, (name, old)) in links.iter().enumerate() {
        let inner = || moved(old, asides.get_key_value(&data.dir).into_iter());
        let (Some(aside), Some(to)) = (asides.get(&data.dir), asides.get(old).cloned().or_else(inner)) else {
            continue;
        };
        let new = work.join(format!("new-{number}"));
        site.owner.act(|| symlink(to, &new)).map_err(cannot("create", &new))?;
        out.extend(
            site.old_links.contains_key(name).then(|| (aside.join(name), work.join(format!("old-{number}")))),
        );
        out.push((new, aside.join(name)));
    }
    let moves = out.into_iter().chain(into).map(|(from, to)| (ExactPath(from), ExactPath(to)));
    Ok((moves.collect(), kept.into_iter().map(|(_, aside)| aside).collect()))
}
