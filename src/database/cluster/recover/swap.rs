//! Moves the old cluster out of its directories, and the new one in: all of it, or nothing.
//!
//! Each step is a rename, and all are written to a journal first.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::PathBuf;

use engine::sys::exact_path::ExactPath;
use engine::sys::file::{sync_dir, sync_file_system};

use crate::cluster::recover::directory::{ClusterDirectory, entry_names, exists, relink, remove};
use crate::cluster::recover::journal::{RenameStep, VERSION_FILE, WORK_DIR, journal, undo};
use crate::cluster::recover::target::{TargetCluster, WAL_DIR};
use crate::error::{LoadError, cannot};
use crate::manifest::layout::remap_path;

/// Gives the new cluster its final links, and discards the staging directories of tablespaces that the WAL dropped.
fn finish_links(target: &mut TargetCluster<'_>) -> Result<(), LoadError> {
    let links = target.data.staging.join("pg_tblspc");
    target.tablespaces.retain(|oid, _| exists(&links.join(oid.to_string())));
    for (dir, place) in std::mem::take(&mut target.external) {
        if target.tablespaces.values().any(|home| home.dir == dir) {
            target.external.insert(dir, place);
        } else {
            place.clear()?;
        }
    }
    let target = &*target;
    let link = || {
        for (oid, home) in &target.tablespaces {
            fs::create_dir_all(target.staging_of(home).join(&target.layout.version_directory))?;
            relink(&links.join(oid.to_string()), &home.link)?;
        }
        match &target.wal {
            Some((_, Some(link))) => relink(&target.data.staging.join(WAL_DIR), link),
            Some((_, None)) if !target.is_delta() => remove(&target.data.staging.join(WAL_DIR)),
            _ => Ok(()),
        }
    };
    target.owner.run_as(link).map_err(cannot("create the links in", &target.data.staging))
}

/// Returns the directories in which the old cluster is kept.
pub(crate) fn put_in_place(target: &mut TargetCluster<'_>) -> Result<Vec<PathBuf>, LoadError> {
    finish_links(target)?;
    let mode = fs::Permissions::from_mode(target.layout.mode.map_or(0o700, |mode| mode & 0o750 | 0o700));
    target
        .owner
        .run_as(|| fs::set_permissions(&target.data.dir, mode))
        .map_err(cannot("protect", &target.data.dir))?;
    target.cluster_dirs().try_for_each(|place| sync_file_system(&place.staging))?;
    if target.is_delta() {
        return Ok(Vec::new());
    }
    target.ensure_stopped()?;
    let (moves, kept) = moves(target)?;
    let (path, text) = (journal(&target.data.staging), serde_json::to_vec(&moves).unwrap_or_default());
    target.owner.run_as(|| fs::write(&path, text)).map_err(cannot("write", &path))?;
    sync_file_system(&path)?;
    for (at, (ExactPath(from), ExactPath(to))) in moves.iter().enumerate() {
        // Sync after the first rename and before the last: changes on different file systems are not ordered.
        let is_turn = at == 1 || at + 1 == moves.len();
        let synced = target
            .cluster_dirs()
            .filter(|_| is_turn)
            .try_for_each(|place| sync_dir(&place.dir))
            .map_err(LoadError::from);
        if let Err(error) =
            synced.and_then(|()| target.owner.run_as(|| fs::rename(from, to)).map_err(cannot("move", from)))
        {
            undo(&target.data, target.owner)?;
            return Err(error);
        }
    }
    sync_dir(&target.data.dir)?;
    target.cluster_dirs().try_for_each(ClusterDirectory::clear)?;
    Ok(kept)
}

/// All moves in order, and the directories that were created for the old cluster.
fn moves(target: &TargetCluster<'_>) -> Result<(Vec<RenameStep>, Vec<PathBuf>), LoadError> {
    let (data, work) = (&target.data, target.data.staging.join(WORK_DIR));
    let (mut out, mut into, mut kept) = (Vec::new(), Vec::new(), Vec::new());
    for place in target.cluster_dirs() {
        let mut old = if place.dir == data.dir { target.old_contents() } else { place.contents() };
        old.sort_by_key(|name| name != VERSION_FILE);
        if !old.is_empty() {
            let aside = place.make_replaced_dir(target.owner)?;
            out.extend(old.iter().map(|name| (place.dir.join(name), aside.join(name))));
            kept.push((place.dir.clone(), aside));
        }
        into.extend(
            entry_names(&place.staging).iter().map(|name| (place.staging.join(name), place.dir.join(name))),
        );
    }
    into.sort_by_key(|(_, to)| *to == data.dir.join(VERSION_FILE));
    target.owner.run_as(|| fs::create_dir(&work)).map_err(cannot("create", &work))?;
    let asides: BTreeMap<PathBuf, PathBuf> = kept.iter().cloned().collect();
    let mut links = target.old_links.clone();
    links.extend(
        target
            .wal
            .iter()
            .filter(|(_, link)| link.is_none())
            .map(|(place, _)| (WAL_DIR.into(), place.dir.clone())),
    );
    // The old cluster's links must point to its own files, or starting it would destroy the new one.
    for (number, (name, old)) in links.iter().enumerate() {
        let inner = || remap_path(old, asides.get_key_value(&data.dir).into_iter());
        let (Some(aside), Some(to)) = (asides.get(&data.dir), asides.get(old).cloned().or_else(inner)) else {
            continue;
        };
        let new = work.join(format!("new-{number}"));
        target.owner.run_as(|| symlink(to, &new)).map_err(cannot("create", &new))?;
        out.extend(
            target
                .old_links
                .contains_key(name)
                .then(|| (aside.join(name), work.join(format!("old-{number}")))),
        );
        out.push((new, aside.join(name)));
    }
    let moves = out.into_iter().chain(into).map(|(from, to)| (ExactPath(from), ExactPath(to)));
    Ok((moves.collect(), kept.into_iter().map(|(_, aside)| aside).collect()))
}
