//! Separates a project's own data from shared data, so that `--replace` never destroys data of others.
//!
//! A folder is cleared of newer files only if it is known to be the project's: a volume, a mount in a directory that
//! the project has to itself, or its database directory. A folder that others write to is preserved, even inside those.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use machine::container::compose::{directory, holds_data};
use machine::container::record::{PROJECT_LABEL, ProjectRecord, VolumeBacking};
use machine::model::containers::Container;

/// What `--replace` does with the paths of a project, as its snapshot names them.
#[derive(Default)]
pub(crate) struct ReplaceScope {
    /// Paths that are made identical to the snapshot.
    pub cleared: Vec<PathBuf>,
    /// Paths that are left unchanged.
    pub preserved: BTreeSet<PathBuf>,
    /// Paths that are restored, even inside a preserved folder.
    pub needed: BTreeSet<PathBuf>,
}

/// What the containers outside a project use on this machine.
struct OtherContainers<'c> {
    writable_mounts: Vec<(PathBuf, &'c Container)>,
    directories: Vec<PathBuf>,
}

impl<'c> OtherContainers<'c> {
    fn collect(containers: &'c [Container], record: &ProjectRecord) -> Self {
        // Ignore containers that were run manually, for example to inspect a volume, and have exited.
        let is_other = |one: &&Container| match one.labels.get(PROJECT_LABEL) {
            _ if record.has(one) => false,
            Some(_) => true,
            None => one.is_running || !["", "no"].contains(&one.restart.as_str()),
        };
        let canonicalize = |path: PathBuf| path.canonicalize().unwrap_or(path);
        let mut writable_mounts = Vec::new();
        for container in containers.iter().filter(is_other) {
            for mount in container.mounts.iter().filter(|mount| mount.is_writable) {
                let path = record.path_of(mount).or_else(|| mount.path_outside.clone());
                writable_mounts
                    .extend(path.filter(|path| holds_data(path)).map(|path| (canonicalize(path), container)));
            }
        }
        Self {
            writable_mounts,
            directories: containers.iter().filter(is_other).filter_map(directory).map(canonicalize).collect(),
        }
    }
}

impl ReplaceScope {
    /// `own` are the folders that may hold the project's own data, and `containers` are this machine's containers. A folder
    /// for which `has_files` is false has nothing to preserve. Fails if a database cannot be rolled back without
    /// affecting others.
    pub(crate) fn find(
        record: &ProjectRecord,
        own_data_dirs: &[PathBuf],
        containers: &[Container],
        has_files: &dyn Fn(&Path) -> bool,
    ) -> Result<Self, String> {
        let (others, databases) = (OtherContainers::collect(containers, record), databases(record));
        databases.iter().try_for_each(|path| ensure_unshared(path, record, &others))?;
        let directory = record.directory.as_ref().map(|path| record.real_path(path));
        let private_dir = directory.as_ref().filter(|path| !record.is_shared_directory(path));
        let volumes =
            record.volumes.iter().filter_map(|saved| Some((&saved.top.as_ref()?.path, &saved.volume)));
        let volume_at =
            |path: &PathBuf| volumes.clone().find(|(top, _)| *top == path).map(|(_, volume)| volume);
        let is_certainly_own = |path: &&PathBuf| {
            private_dir.is_some()
                || databases.iter().any(|database| database.starts_with(path))
                || volume_at(path).is_some_and(|volume| volume.backing() == VolumeBacking::Runtime)
        };
        let mut cleared: Vec<PathBuf> = own_data_dirs.iter().filter(is_certainly_own).cloned().collect();

        let (writable_paths, other_paths) =
            (record.writable_paths(), || others.writable_mounts.iter().map(|(path, _)| path));
        let is_shared = |path: &PathBuf| {
            let owner = volume_at(path).and_then(|volume| volume.labels.get(PROJECT_LABEL));
            if databases.contains(path) {
                false
            } else if private_dir == Some(path) {
                others.directories.contains(path)
            } else if record.is_shared_directory(path) || owner.is_some_and(|owner| *owner != record.name) {
                true
            } else if cleared.iter().chain(private_dir).any(|own| path.starts_with(own)) {
                // A container that mounts a parent folder, such as a file manager, does not make this one shared.
                other_paths().any(|other| other == path)
            } else {
                !writable_paths.iter().any(|own| path.starts_with(own))
                    || other_paths().any(|other| path.starts_with(other))
                    || cleared.iter().chain(private_dir).any(|own| own.starts_with(path))
            }
        };
        let used = record
            .mounted_paths()
            .chain(volumes.clone().map(|(top, _)| top.clone()))
            .chain(directory.clone());
        let used: BTreeSet<PathBuf> = used.filter(|path| record.saves(path)).collect();
        let nested_foreign =
            other_paths().chain(&others.directories).filter(|path| record.saves_incidentally(path));
        let preserved = used.iter().filter(|path| is_shared(path)).chain(nested_foreign);
        let preserved: BTreeSet<PathBuf> = preserved.filter(|path| has_files(path)).cloned().collect();
        cleared.retain(|path| !preserved.contains(path));
        // A database may have a mount of its own in a preserved folder.
        let is_left = |path: &&PathBuf| {
            own_data_dirs.iter().any(|own| preserved.contains(own) && path.starts_with(own))
        };
        cleared.extend(databases.iter().filter(is_left).filter(|path| has_files(path)).cloned());
        let needed = used.difference(&preserved).cloned().chain(record.files()).collect();
        Ok(Self { cleared, preserved, needed })
    }

    /// Whether `path` is left unchanged.
    pub(crate) fn preserves(&self, path: &Path) -> bool {
        let nearest = |all: &BTreeSet<PathBuf>| all.iter().rfind(|top| path.starts_with(top)).cloned();
        nearest(&self.preserved) > nearest(&self.needed)
    }
}

/// The saved mounts in which the project has a database.
fn databases(record: &ProjectRecord) -> BTreeSet<PathBuf> {
    let mount_of = |data: &Path| record.mounted_paths().filter(|mount| data.starts_with(mount)).max();
    let dumped = record.dumped.iter().filter_map(|(_, top)| mount_of(&top.path));
    record
        .in_use
        .iter()
        .map(|path| record.real_path(path))
        .chain(dumped)
        .filter(|path| record.saves(path))
        .collect()
}

fn ensure_unshared(
    database: &Path,
    record: &ProjectRecord,
    others: &OtherContainers<'_>,
) -> Result<(), String> {
    let place = database.display();
    if record.is_shared_directory(database) {
        return Err(format!(
            "it has a database in {place}, among files that are not its own; stop it, and restore its files with \
             `lifeboat restore`"
        ));
    }
    match others.writable_mounts.iter().find(|(path, one)| path == database && one.is_running) {
        Some((_, one)) => Err(format!(
            "it has a database in {place}, which the container {} also writes to; if that whole folder may be rolled \
             back, stop that container, then rerun this command",
            one.name
        )),
        None => Ok(()),
    }
}
