//! Where the volumes and files of a project go on this machine, and the components that restore them there.
//!
//! An anonymous volume is restored under its old name, and its files are moved into the one that the new container gets.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::dumps_in_instant;
use engine::repo::tree::{EntryKind, TreeEntry};
use engine::restore::options::literal_pattern;
use engine::sys::exact_path::ExactPath;
use engine::text::escape::{glob, shell};
use machine::container::record::{ProjectRecord, RootDirectory, SavedVolume, VolumeBacking, outermost};
use machine::model::containers::Container;

use crate::plan::file::model::{ComponentSpec, PlanFile};
use crate::rescue::context::RescueContext;
use crate::rescue::project::sharing::ReplaceScope;
use crate::rescue::project::steps::to_argv;
use crate::rescue::project::{entry_in, kind_in};

#[derive(Default)]
pub(crate) struct ProjectLayout {
    /// Where the files of each volume go, in the order of the record.
    volumes: Vec<VolumeDestination>,
    /// The paths of the project that are restored from its snapshot.
    saved: Vec<PathBuf>,
    /// Empty without `--replace`.
    sharing: ReplaceScope,
    /// The directories with the project's own data.
    pub own: Vec<PathBuf>,
    /// The data directories of dumped servers that the snapshot has as files, and whether those are a point-in-time
    /// copy.
    servers: (Vec<PathBuf>, bool),
    has_data: bool,
    /// The project's directory, and its entry in the snapshot.
    directory: Option<(PathBuf, TreeEntry)>,
}

struct VolumeDestination {
    path: PathBuf,
    /// False if the files are not restored.
    is_restored: bool,
    /// True if the files are staged there until their container exists.
    is_staged: bool,
}

impl ProjectLayout {
    /// `store` is the runtime's volume directory, if the runtime responds; `kept` are the existing containers that are
    /// reused.
    pub(crate) fn find(
        context: &RescueContext<'_>,
        record: &ProjectRecord,
        part: &Snapshot,
        store: Option<&Path>,
        kept: &[Container],
    ) -> Self {
        let place = |SavedVolume { volume, .. }: &SavedVolume| {
            let user = record.mounted_by(volume).filter(|_| volume.is_anonymous());
            let in_use = user.and_then(|(container, target)| {
                kept.iter().find(|one| one.name == container.name)?.host_path(target.as_ref())
            });
            let usual = store
                .map_or_else(|| volume.path.clone().into(), |store| store.join(&volume.name).join("_data"));
            let is_staged = user.is_some() && in_use.is_none();
            let (path, is_filled) = match volume.backing() {
                VolumeBacking::Runtime => (in_use.unwrap_or(usual), true),
                VolumeBacking::Directory(directory) => (directory.into(), true),
                VolumeBacking::Memory | VolumeBacking::External => (usual, false),
            };
            VolumeDestination { path, is_restored: is_filled, is_staged }
        };
        let kind = |path: &PathBuf| kind_in(context, part, path);
        let tops = record.volumes.iter().filter_map(|saved| Some(&saved.top.as_ref()?.path));
        let saved =
            BTreeSet::from_iter(record.paths.iter().chain(tops).filter(|path| kind(path).is_some()).cloned());
        let dumped: Vec<PathBuf> = record.dumped.iter().map(|(_, top)| top.path.clone()).collect();
        let mut own = record.data_paths();
        own.retain(|path| kind(path) == Some(EntryKind::Dir) || dumped.contains(path));
        let servers = dumped.iter().filter(|path| kind(path).is_some()).cloned().collect();
        let directory = record.directory.as_ref().map(|path| record.real_path(path));
        let mut places = Self {
            volumes: record.volumes.iter().map(place).collect(),
            saved: Vec::from_iter(saved),
            sharing: ReplaceScope::default(),
            own,
            servers: (servers, dumps_in_instant(&part.attachments).is_some()),
            has_data: false,
            directory: directory.and_then(|path| Some((path.clone(), entry_in(context, part, &path)??))),
        };
        places.has_data =
            places.own.iter().chain(&dumped).any(|path| !is_empty(&places.destination_of(record, path)));
        places
    }

    /// Prepares `--replace` on a machine with the containers `all`. Returns the folders that are left unchanged, or why
    /// the project cannot be replaced.
    pub(crate) fn resolve_sharing(
        &mut self,
        context: &RescueContext<'_>,
        record: &ProjectRecord,
        part: &Snapshot,
        all: &[Container],
    ) -> Result<&BTreeSet<PathBuf>, String> {
        let has_files = |path: &Path| {
            let place = self.destination_of(record, path);
            place.is_dir() && !is_empty(&place)
        };
        self.sharing = ReplaceScope::find(record, &self.own, all, &has_files)?;
        self.saved.retain(|path| !self.sharing.preserves(path));
        let is_lacking = |path: &&PathBuf| {
            self.sharing.preserved.iter().any(|spared| path.starts_with(spared))
                && !self.saved.iter().any(|saved| path.starts_with(saved))
                && kind_in(context, part, path).is_some()
        };
        let within = outermost(self.sharing.needed.iter().filter(is_lacking).cloned());
        self.saved.extend(within);
        Ok(&self.sharing.preserved)
    }

    /// The patterns for the preserved folders below any of `tops`.
    fn preserved_below(&self, tops: &[PathBuf]) -> Vec<String> {
        let is_below = |path: &&PathBuf| tops.iter().any(|top| path.starts_with(top));
        outermost(self.sharing.preserved.iter().filter(is_below).cloned())
            .iter()
            .map(literal_pattern)
            .collect()
    }

    /// Whether the file `path` of this machine is inside one of the project's folders `tops`, and is not preserved.
    pub(crate) fn has_file(&self, record: &ProjectRecord, tops: &[PathBuf], path: &Path) -> bool {
        let in_snapshot =
            |top: &PathBuf| Some(top.join(path.strip_prefix(self.destination_of(record, top)).ok()?));
        tops.iter().filter_map(in_snapshot).any(|path| !self.sharing.preserves(&path))
    }

    pub(crate) fn has_data(&self) -> bool {
        self.has_data
    }

    /// Whether the data directory `path` of a dumped server is restored as files.
    pub(crate) fn has_server(&self, path: &Path) -> bool {
        self.servers.1 && self.servers.0.iter().any(|own| own == path)
    }

    /// Each volume that has files, with its old and new location.
    fn moves<'p>(
        &'p self,
        record: &'p ProjectRecord,
    ) -> impl Iterator<Item = (&'p SavedVolume, &'p RootDirectory, &'p VolumeDestination)> {
        record
            .volumes
            .iter()
            .zip(&self.volumes)
            .filter_map(|(saved, place)| Some((saved, saved.top.as_ref()?, place)))
    }

    /// Maps `path` on the old machine to its destination on this one.
    pub(crate) fn destination_of(&self, record: &ProjectRecord, path: &Path) -> PathBuf {
        let moved = |(_, top, place): (_, &RootDirectory, &VolumeDestination)| {
            Some(place.path.join(path.strip_prefix(&top.path).ok()?))
        };
        self.moves(record).find_map(moved).unwrap_or_else(|| path.to_owned()).components().collect()
    }

    /// The title of each volume that has its own storage, and what the user may do about it in the job `job`.
    pub(crate) fn external_volume_hints(&self, record: &ProjectRecord, job: &str) -> Vec<(String, String)> {
        let tell = |(saved, top, place): (&SavedVolume, &RootDirectory, &VolumeDestination)| {
            let [path, now] = [&top.path, &place.path].map(|path| shell(&path.to_string_lossy()));
            let why = format!(
                "the volume was not restored, because its storage may have newer files; if they are lost, start \
                 the project, and run: lifeboat restore latest@{job}:{path} --target {now}"
            );
            (record.volume_title(&saved.volume), why)
        };
        self.moves(record)
            .filter(|(_, top, place)| !place.is_restored && record.saves(&top.path))
            .map(tell)
            .collect()
    }

    /// Excludes the project's paths from its snapshot's files component, and returns that component's name.
    pub(crate) fn exclude_project(&self, file: &mut PlanFile, suffix: &str) -> Vec<String> {
        let name = format!("files{suffix}");
        let Some(files) = file.component.get_mut(&name) else { return Vec::new() };
        self.saved.iter().for_each(|path| exclude_path(files, path));
        vec![name]
    }

    /// Restores the project's files after the component `first`, with numeric owners (the ids that the containers use),
    /// and each volume to its new location. Returns the components after which all files are there.
    pub(crate) fn add(
        &self,
        record: &ProjectRecord,
        file: &mut PlanFile,
        (suffix, first): (&str, &str),
        added: &mut Vec<(String, ComponentSpec)>,
    ) -> Vec<String> {
        let mut last = vec![format!("files{suffix}")];
        let Some(files) = file.component.get_mut(&last[0]) else { return vec![first.to_owned()] };
        files.needs.push(first.to_owned());
        // These were read while their servers wrote to them.
        let torn: Vec<&PathBuf> = self.servers.0.iter().filter(|_| !self.servers.1).collect();
        let paths = self.saved.iter().cloned().map(ExactPath).collect();
        let mut own = ComponentSpec { owners: Some("numeric".into()), paths, ..files.clone() };
        own.exclude.extend(torn.iter().map(literal_pattern).chain(self.preserved_below(&self.saved)));
        let mut apart: Vec<(&PathBuf, PathBuf)> = Vec::new();
        for (_, top, place) in self.moves(record).filter(|(_, top, _)| self.saved.contains(&top.path)) {
            if place.path != top.path || !place.is_restored {
                exclude_path(&mut own, &top.path);
                apart.extend(place.is_restored.then(|| (&top.path, place.path.clone())));
            }
        }
        let is_dumped =
            |path: &PathBuf| record.dumped.iter().any(|(_, top)| top.path == *path) && !self.has_server(path);
        for path in self.sharing.cleared.iter().filter(|path| !is_dumped(path)) {
            if apart.iter().all(|(moved, _)| *moved != path) {
                own.exclude.push(format!("{}/*", literal_pattern(path)));
                apart.push((path, path.clone()));
            }
        }
        let all = || self.saved.iter().chain(&self.sharing.preserved);
        let is_all = files.paths.iter().all(|path| all().any(|own| *own == path.0));
        all().for_each(|path| exclude_path(files, path));
        let before = if is_all && !self.saved.is_empty() {
            *files = own;
            last[0].clone()
        } else if !self.saved.is_empty() {
            last.push(format!("project-files{suffix}"));
            added.push((format!("project-files{suffix}"), own));
            format!("project-files{suffix}")
        } else {
            first.to_owned()
        };
        for (number, (path, place)) in apart.into_iter().filter(|(path, _)| !torn.contains(path)).enumerate()
        {
            let mut exclude = self.preserved_below(std::slice::from_ref(path));
            exclude.extend(torn.iter().filter(|data| data.starts_with(path)).map(literal_pattern));
            let volume = ComponentSpec {
                from: Some(ExactPath(path.clone())),
                to: Some(place.display().to_string()),
                owners: Some("numeric".into()),
                delete: self.sharing.cleared.contains(path),
                exclude,
                ..ComponentSpec::new("files", [&before])
            };
            last.push(format!("volume-{number}{suffix}"));
            added.push((format!("volume-{number}{suffix}"), volume));
        }
        last
    }

    /// The calls that create the missing volumes.
    pub(crate) fn create_volume_calls(&self, record: &ProjectRecord) -> Vec<Vec<String>> {
        let mut calls = Vec::new();
        for (SavedVolume { volume, .. }, place) in record.volumes.iter().zip(&self.volumes) {
            if volume.is_anonymous() && !(place.is_staged && place.is_restored) {
                continue;
            }
            let place = if place.is_restored { place.path.display().to_string() } else { String::new() };
            let mut call = to_argv(["volume", &volume.name, &place, &format!("--driver={}", volume.driver)]);
            // podman also lists the values that it parsed from the `o` option, under upper-case names.
            let options = volume.options.iter().filter(|(name, _)| name.chars().any(char::is_lowercase));
            call.extend(options.map(|(name, value)| format!("--opt={name}={value}")));
            call.extend(volume.labels.iter().map(|(name, value)| format!("--label={name}={value}")));
            calls.push(call);
        }
        calls
    }

    /// The calls that follow the creation of the containers.
    pub(crate) fn post_create_calls(&self, record: &ProjectRecord) -> Vec<Vec<String>> {
        let owning = |top: &RootDirectory| top.script_call("own", &self.destination_of(record, &top.path));
        let dumped = record.dumped.iter().map(|(_, top)| top);
        let mut calls: Vec<Vec<String>> = dumped.clone().map(owning).collect();
        calls.extend(
            record
                .left_out
                .iter()
                .map(|top| top.script_call("own_if_empty", &self.destination_of(record, &top.path))),
        );
        calls.push(to_argv(
            ["first_mount"].into_iter().chain(record.containers.iter().map(|one| one.name.as_str())),
        ));
        let filled = || self.moves(record).filter(|(.., place)| place.is_restored);
        calls.extend(filled().map(|(_, top, _)| top).chain(dumped).map(owning));
        for (SavedVolume { volume, .. }, _, place) in filled().filter(|(.., place)| place.is_staged) {
            calls.extend(record.mounted_by(volume).map(|(container, target)| {
                to_argv(["hand_over", &volume.name, &place.path.to_string_lossy(), &container.name, target])
            }));
        }
        calls
    }

    /// The call that restores the owner of the project's directory, whose uid may differ here. Container mounts and
    /// other projects' data (`inner`) keep their numeric owners.
    pub(crate) fn restore_owner_call(
        &self,
        record: &ProjectRecord,
        inner: &[PathBuf],
    ) -> Option<Vec<String>> {
        let (path, entry) = self.directory.as_ref().filter(|(_, entry)| entry.uid != 0)?;
        let kept = record.mounted_paths().chain(inner.iter().chain(&self.sharing.preserved).cloned());
        let kept = kept.filter(|kept| kept.starts_with(path)).map(|kept| glob(&kept.to_string_lossy()));
        let [uid, gid] = [entry.uid, entry.gid].map(|number| number.to_string());
        let (user, group) = (entry.user.as_deref()?, entry.group.as_deref().unwrap_or(&gid));
        Some(
            to_argv(["give_back", &path.to_string_lossy(), &uid, user, &gid, group])
                .into_iter()
                .chain(kept)
                .collect(),
        )
    }

    /// Whether the server in `container` starts without existing data on this machine, so that no data can be lost.
    pub(crate) fn is_new(&self, record: &ProjectRecord, container: &Container) -> bool {
        let volumes = container.mounts.iter().filter(|mount| mount.kind == "volume");
        let dumped = record.dumped.iter().filter(|(name, _)| *name == container.name);
        let paths: Vec<PathBuf> = volumes
            .filter_map(|mount| record.path_of(mount))
            .chain(dumped.map(|(_, top)| top.path.clone()))
            .collect();
        !paths.is_empty() && paths.iter().all(|path| is_empty(&self.destination_of(record, path)))
    }
}

/// Whether `path` has no file at any depth. Empty directories are ignored: runtimes and `mkfs` create them.
fn is_empty(path: &Path) -> bool {
    let is_bare = |entry: std::io::Result<std::fs::DirEntry>| {
        entry.is_ok_and(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()) && is_empty(&entry.path()))
    };
    path.read_dir().map_or(!path.exists(), |mut entries| entries.all(is_bare))
}

fn exclude_path(files: &mut ComponentSpec, path: &Path) {
    files.exclude.push(literal_pattern(path));
    // An empty list would select everything.
    if files.paths.iter().any(|own| !own.0.starts_with(path)) {
        files.paths.retain(|own| !own.0.starts_with(path));
    }
}
