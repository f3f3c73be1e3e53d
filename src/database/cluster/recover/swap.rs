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
use crate::cluster::recover::journal::{RenameStep, VERSION_FILE, WORK_DIR, journal_path, undo};
use crate::cluster::recover::target::{TargetCluster, WAL_DIR};
use crate::error::{LoadError, cannot};
use crate::manifest::layout::remap_path;

/// Gives the new cluster its final links, and discards the staging directories of tablespaces that the WAL dropped.
fn finish_links(target: &mut TargetCluster<'_>) -> Result<(), LoadError> {
    let links = target.data.staging.join("pg_tblspc");
    target.tablespaces.retain(|oid, _| exists(&links.join(oid.to_string())));
    for (dir, directory) in std::mem::take(&mut target.external) {
        if target.tablespaces.values().any(|home| home.dir == dir) {
            target.external.insert(dir, directory);
        } else {
            directory.remove_staging()?;
        }
    }
    let target = &*target;
    let link = || {
        for (oid, location) in &target.tablespaces {
            fs::create_dir_all(target.staging_of(location).join(&target.layout.version_directory))?;
            relink(&links.join(oid.to_string()), &location.link)?;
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
pub(crate) fn swap_in(target: &mut TargetCluster<'_>) -> Result<Vec<PathBuf>, LoadError> {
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
    let (moves, replaced_dirs) = plan_moves(target)?;
    let (path, text) = (journal_path(&target.data.staging), serde_json::to_vec(&moves).unwrap_or_default());
    target.owner.run_as(|| fs::write(&path, text)).map_err(cannot("write", &path))?;
    sync_file_system(&path)?;
    for (index, (ExactPath(from), ExactPath(to))) in moves.iter().enumerate() {
        // Sync after the first rename and before the last: changes on different file systems are not ordered.
        let needs_sync = index == 1 || index + 1 == moves.len();
        let synced = target
            .cluster_dirs()
            .filter(|_| needs_sync)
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
    target.cluster_dirs().try_for_each(ClusterDirectory::remove_staging)?;
    Ok(replaced_dirs)
}

/// All moves in order, and the directories that were created for the old cluster.
fn plan_moves(target: &TargetCluster<'_>) -> Result<(Vec<RenameStep>, Vec<PathBuf>), LoadError> {
    let (data, work) = (&target.data, target.data.staging.join(WORK_DIR));
    let (mut moves_out, mut moves_in, mut replaced_dirs) = (Vec::new(), Vec::new(), Vec::new());
    for directory in target.cluster_dirs() {
        let mut old_names =
            if directory.dir == data.dir { target.old_contents() } else { directory.contents() };
        old_names.sort_by_key(|name| name != VERSION_FILE);
        if !old_names.is_empty() {
            let replaced_dir = directory.create_replaced_dir(target.owner)?;
            moves_out
                .extend(old_names.iter().map(|name| (directory.dir.join(name), replaced_dir.join(name))));
            replaced_dirs.push((directory.dir.clone(), replaced_dir));
        }
        moves_in.extend(
            entry_names(&directory.staging)
                .iter()
                .map(|name| (directory.staging.join(name), directory.dir.join(name))),
        );
    }
    moves_in.sort_by_key(|(_, to)| *to == data.dir.join(VERSION_FILE));
    target.owner.run_as(|| fs::create_dir(&work)).map_err(cannot("create", &work))?;
    let replaced_by_dir: BTreeMap<PathBuf, PathBuf> = replaced_dirs.iter().cloned().collect();
    let mut links = target.old_links.clone();
    links.extend(
        target
            .wal
            .iter()
            .filter(|(_, link)| link.is_none())
            .map(|(place, _)| (WAL_DIR.into(), place.dir.clone())),
    );
    // The old cluster's links must point to its own files, or starting it would destroy the new one.
    for (number, (name, old_target)) in links.iter().enumerate() {
        let nested_target = || remap_path(old_target, replaced_by_dir.get_key_value(&data.dir).into_iter());
        let (Some(replaced_dir), Some(to)) =
            (replaced_by_dir.get(&data.dir), replaced_by_dir.get(old_target).cloned().or_else(nested_target))
        else {
            continue;
        };
        let new_link = work.join(format!("new-{number}"));
        target.owner.run_as(|| symlink(to, &new_link)).map_err(cannot("create", &new_link))?;
        moves_out.extend(
            target
                .old_links
                .contains_key(name)
                .then(|| (replaced_dir.join(name), work.join(format!("old-{number}")))),
        );
        moves_out.push((new_link, replaced_dir.join(name)));
    }
    let moves = moves_out.into_iter().chain(moves_in).map(|(from, to)| (ExactPath(from), ExactPath(to)));
    Ok((moves.collect(), replaced_dirs.into_iter().map(|(_, aside)| aside).collect()))
}
