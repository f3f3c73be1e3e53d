//! Brings a compose project back on the running system: its volumes through the runtime, its files into those, its
//! databases into their containers, and then the other services.
//!
//! An anonymous volume is restored under its old name, and its files are moved into the one that the new container gets.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::browse::cat::cat;
use crate::browse::path::SnapPath;
use crate::browse::reading::root_of;
use crate::browse::walk::look_up;
use crate::crypto::digest::sha256;
use crate::plan::file::model::{Component, PlanFile};
use crate::plan::files::reading;
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::engine::Engine;
use crate::rescue::context::Context;
use crate::rescue::error::RescueError;
use crate::rescue::record::{Rehearsal, Verdict};
use crate::restore::options::literal_pattern;
use crate::sys::exact_path::{ExactPath, bytes_of};
use crate::system::action::{Action, CommandLine, Stage};
use crate::system::container::record::{Backing, DIRECTORY, FILE_NAME, KIND, Record, SavedVolume, Top};
use crate::system::container::{Runtime, find};
use crate::system::model::containers::{Container, ContainerMount, ContainerNetwork};
use crate::text::escape::shell;

const BEGIN: &str = include_str!("project/begin.sh");

/// The project of `snapshot`, if it has one and may be run here. Otherwise `job` is told why not.
pub fn read(
    context: &Context<'_>,
    snapshot: &Snapshot,
    job: &mut Rehearsal,
) -> Result<Option<Record>, RescueError> {
    let Some(attachment) = snapshot.attachments.iter().find(|one| one.kind == KIND && one.fault.is_none())
    else {
        return Ok(None);
    };
    let (path, mut bytes) = (SnapPath::parse(format!("{DIRECTORY}/{FILE_NAME}").as_bytes())?, Vec::new());
    let found = context
        .safeguards
        .admit_author(context.indexed, snapshot, "its author chose what the project runs")
        .and_then(|()| {
            cat(&reading(context.indexed, context.interrupt), snapshot, &path, &mut bytes)
                .map_err(|error| error.to_string())?;
            serde_json::from_slice(&bytes).map_err(|error| format!("its record cannot be read: {error}"))
        });
    Ok(found
        .inspect_err(|why| {
            job.find(Verdict::Partial, KIND, &attachment.name, format!("it was not started: {why}"))
        })
        .ok())
}

/// A project, and what this machine has of it.
pub struct Project {
    record: Record,
    runtime: Runtime,
    /// The command that runs compose for this project; `None` if there is none.
    compose: Option<Vec<String>>,
    /// Where the files of each volume go, in the order of the record; `None` if they are not restored.
    places: Vec<Option<PathBuf>>,
    /// The paths of the project that are restored from its snapshot.
    saved: Vec<PathBuf>,
    /// Whether all containers that belong running do so.
    is_up: bool,
}

impl Project {
    /// Looks at this machine. What cannot be done here becomes a finding of `job`.
    pub fn here(context: &Context<'_>, record: Record, part: &Snapshot, job: &mut Rehearsal) -> Option<Self> {
        let name = job.name.clone();
        let mut tell = |what: &str, why: String| job.find(Verdict::Partial, KIND, what, why);
        let mut runtimes = [record.runtime].into_iter().chain(Runtime::ALL);
        let Some((runtime, store)) = runtimes.find_map(|one| Some((one, one.volume_store()?))) else {
            let program = record.runtime.program();
            tell(
                &record.name,
                format!(
                    "only its files are restored, for {program} does not answer; install and start it, and repeat this"
                ),
            );
            return None;
        };
        for name in &record.orphans {
            tell(name, "it was not created, because no compose file has its service".into());
        }
        let mut places = Vec::new();
        for SavedVolume { volume, top } in &record.volumes {
            let user = record.user_of(volume).filter(|_| volume.is_anonymous());
            let in_use = || {
                user.and_then(|(container, target)| {
                    find(&container.name).ok()?.1.path_outside(target.as_ref())
                })
            };
            places.push(match (volume.backing(), top) {
                (Backing::Runtime, _) => Some(in_use().unwrap_or_else(|| store.join(&volume.name).join("_data"))),
                (Backing::Directory(directory), _) => Some(directory.into()),
                (Backing::Elsewhere, Some(Top { path, .. })) => {
                    let [path, now] = [path, &store.join(&volume.name).join("_data")].map(|path| shell(&path.to_string_lossy()));
                    tell(&record.title(volume), format!(
                        "its files are not restored, because its storage may have newer ones; if they are lost, start \
                         the project, and run: lifeboat restore latest@{name}:{path} --target {now}"
                    ));
                    None
                }
                _ => None,
            });
        }
        let is_up =
            record.wanted().all(|container| find(&container.name).is_ok_and(|(_, found)| found.is_running));
        let compose = match (&record.directory, runtime.compose()) {
            _ if is_up => None,
            (Some(directory), Some(program)) if !record.compose_files.is_empty() => {
                Some(command(&record, directory, program))
            }
            (directory, _) => {
                let why = if directory.is_some() && !record.compose_files.is_empty() {
                    "compose is not installed"
                } else {
                    "its compose file was not on the machine"
                };
                tell(
                    &record.name,
                    format!("it was not started, because {why}; create its containers, and repeat this"),
                );
                None
            }
        };
        let (reading, sources) = (reading(context.indexed, context.interrupt), part.source_paths());
        let is_saved = |path: &&PathBuf| {
            let entry =
                root_of(part).and_then(|root| look_up(&reading, &root, &SnapPath::parse(bytes_of(path))?));
            sources.iter().any(|source| path.starts_with(source)) && entry.is_ok()
        };
        let tops = record.volumes.iter().filter_map(|saved| Some(&saved.top.as_ref()?.path));
        let saved = BTreeSet::from_iter(record.paths.iter().chain(tops).filter(is_saved).cloned())
            .into_iter()
            .collect();
        Some(Self { record, runtime, compose, places, saved, is_up })
    }

    /// Each volume that has files, with their old and their new place.
    fn moves(&self) -> impl Iterator<Item = (&SavedVolume, &Top, Option<&PathBuf>)> {
        let all = self.record.volumes.iter().zip(&self.places);
        all.filter_map(|(saved, place)| Some((saved, saved.top.as_ref()?, place.as_ref())))
    }

    /// Where this machine gets what the old one had at `path`.
    fn place_of(&self, path: &Path) -> PathBuf {
        let moved = |(_, top, place): (_, &Top, Option<&PathBuf>)| {
            Some(place?.join(path.strip_prefix(&top.path).ok()?))
        };
        self.moves().find_map(moved).unwrap_or_else(|| path.to_owned()).components().collect()
    }

    fn step(&self, id: &str, title: String, calls: Vec<Vec<String>>, needs: Vec<String>) -> Component {
        let line = |call: Vec<String>| {
            let script = format!("{BEGIN}\n\"$@\"");
            let words = ["sh", "-c", &script, "sh", self.runtime.program()].map(str::to_owned);
            CommandLine { unconfined: true, ..CommandLine::new(words.into_iter().chain(call)) }
        };
        let action = Action::new(id, title, Stage::Services, calls.into_iter().map(line).collect::<Vec<_>>());
        Component { action: Some(action), ..Component::new(KIND, needs) }
    }

    /// Adds the project to `file`, in which the components of its snapshot `part` end with `suffix`.
    pub fn add(&self, file: &mut PlanFile, part: &Snapshot, suffix: &str) {
        let mut added = Vec::new();
        let mut last = self.add_files(file, suffix, &mut added);
        let (mut servers, mut fresh) = (Vec::new(), Vec::new());
        let (create, start) = (format!("containers{suffix}"), format!("servers{suffix}"));
        for (name, load) in file
            .component
            .iter_mut()
            .filter(|(name, _)| name.starts_with("database-") && name.ends_with(suffix))
        {
            let Some(dump) =
                part.attachments.iter().find(|dump| dump.engine.is_some() && load.only.contains(&dump.name))
            else {
                continue;
            };
            let container =
                self.record.containers.iter().find(|one| dump.details.get("container") == Some(&one.name));
            if let Some(path) =
                dump.details.get("path").filter(|_| dump.engine().is_some_and(Engine::is_file))
            {
                load.file = Some(self.place_of(path.as_ref()).display().to_string());
                load.needs.extend(added.iter().map(|(name, _)| name.clone()));
                last.push(name.clone());
            } else if let Some(container) = container.filter(|_| self.compose.is_some()) {
                servers.push((container, dump.engine.clone().unwrap_or_default()));
                load.needs.push(start.clone());
                // The usual images make an empty database at their first start.
                if self.is_new(&container.name) {
                    load.method = Some("replace".into());
                    fresh.push(name.clone());
                }
            }
        }
        if let Some(compose) = &self.compose {
            let with = |words: &[&str], services: Vec<&str>| {
                compose
                    .iter()
                    .cloned()
                    .chain(words.iter().map(|word| (*word).to_owned()))
                    .chain(scales(&services))
                    .chain(services.iter().map(|word| (*word).to_owned()))
                    .collect::<Vec<_>>()
            };
            let all = self.record.containers.iter().map(|container| container.service()).collect();
            let calls = self
                .record
                .networks
                .iter()
                .map(making)
                .chain([with(&["up", "--no-start", "--no-recreate"], all)])
                .chain(self.settling())
                .collect();
            added.push((
                create.clone(),
                self.step("create", format!("create the containers of {}", self.record.name), calls, last),
            ));
            let ready = servers.iter().map(|(container, engine)| words(["serve", &container.name, engine]));
            let title = format!("start the database servers of {}", self.record.name);
            added.push((start.clone(), self.step("start", title, ready.collect(), vec![create])));
            let wanted = || self.record.wanted();
            let check = ["stay_up"].into_iter().chain(wanted().map(|container| container.name.as_str()));
            let mut calls = vec![
                with(&["up", "-d", "--no-recreate"], wanted().map(|container| container.service()).collect()),
                words(check),
            ];
            let ran = wanted().filter(|container| container.is_running);
            calls.push(words(
                ["expect_no_end"].into_iter().chain(ran.map(|container| container.name.as_str())),
            ));
            calls.extend(self.record.containers.iter().filter_map(|one| self.expecting_variables(one)));
            fresh.push(start);
            added.push((
                format!("project{suffix}"),
                self.step("up", format!("start the project {}", self.record.name), calls, fresh),
            ));
        }
        for (name, component) in added {
            file.component.insert(name, Component { snapshot: Some(part.id.to_string()), ..component });
        }
    }

    /// Makes the volumes, and then restores the project's files: by the numbers of their owners, which are those of the
    /// containers, and each volume to where it is now. Returns the components after which all files are there.
    fn add_files(
        &self,
        file: &mut PlanFile,
        suffix: &str,
        added: &mut Vec<(String, Component)>,
    ) -> Vec<String> {
        let (volumes, others) = (format!("volumes{suffix}"), format!("files{suffix}"));
        let files = file.component.get_mut(&others);
        let before = files.as_ref().map(|files| files.needs.clone()).unwrap_or_default();
        let title = format!("create the volumes of {}", self.record.name);
        added.push((volumes.clone(), self.step("create", title, self.creating(), before)));
        let Some(files) = files else { return vec![volumes] };
        files.needs.push(volumes.clone());
        let mut own = Component {
            owners: Some("numeric".into()),
            paths: self.saved.iter().cloned().map(ExactPath).collect(),
            ..files.clone()
        };
        let mut last = vec![others];
        let moved = self
            .moves()
            .filter(|(_, top, place)| *place != Some(&top.path) && self.saved.contains(&top.path));
        for (number, (_, top, place)) in moved.enumerate() {
            leave_out(&mut own, &top.path);
            let Some(place) = place else { continue };
            let (from, to) = (Some(ExactPath(top.path.clone())), Some(place.display().to_string()));
            last.push(format!("volume-{number}{suffix}"));
            let volume =
                Component { from, to, owners: own.owners.clone(), ..Component::new("files", [&volumes]) };
            added.push((format!("volume-{number}{suffix}"), volume));
        }
        if files.paths.iter().all(|path| self.saved.contains(&path.0)) {
            *files = own;
        } else if !self.saved.is_empty() {
            self.saved.iter().for_each(|path| leave_out(files, path));
            last.push(format!("project-files{suffix}"));
            added.push((format!("project-files{suffix}"), own));
        }
        last
    }

    /// The calls that make the volumes which are missing.
    fn creating(&self) -> Vec<Vec<String>> {
        let mut calls = Vec::new();
        for (SavedVolume { volume, .. }, place) in self.record.volumes.iter().zip(&self.places) {
            if volume.is_anonymous() && !self.is_staged(&volume.name, place.as_ref()) {
                continue;
            }
            let place = place.as_ref().map(|place| place.display().to_string()).unwrap_or_default();
            let mut call = words(["volume", &volume.name, &place, &format!("--driver={}", volume.driver)]);
            // podman lists what it has read out of `o` under names in capitals.
            let options = volume.options.iter().filter(|(name, _)| name.chars().any(char::is_lowercase));
            call.extend(options.map(|(name, value)| format!("--opt={name}={value}")));
            call.extend(volume.labels.iter().map(|(name, value)| format!("--label={name}={value}")));
            calls.push(call);
        }
        calls
    }

    /// Whether the files of an anonymous volume wait in `place` for their container.
    fn is_staged(&self, name: &str, place: Option<&PathBuf>) -> bool {
        let user =
            self.record.containers.iter().find(|one| one.mounts.iter().any(|mount| mount.source == name));
        place.is_some() && !self.is_up && user.is_some_and(|container| find(&container.name).is_err())
    }

    /// The calls that follow the creation of the containers.
    fn settling(&self) -> Vec<Vec<String>> {
        let owning = |top: &Top| {
            let (owner, mode) = (format!("{}:{}", top.uid, top.gid), format!("{:o}", top.mode));
            words(["own", &self.place_of(&top.path).to_string_lossy(), &owner, &mode])
        };
        let dumped = self.record.dumped.iter().map(|(_, top)| top);
        let mut calls: Vec<Vec<String>> = dumped.clone().map(owning).collect();
        for one in &self.record.containers {
            let binds = one.mounts.iter().filter(|mount| mount.kind == "bind");
            calls.extend(binds.map(|mount| words(["expect_mount", &one.name, &mount.target, &mount.source])));
        }
        let named = |mount: &&ContainerMount| {
            let mut volumes = self.record.volumes.iter().map(|saved| &saved.volume);
            volumes.any(|volume| volume.name == mount.source && !volume.is_anonymous())
        };
        for one in &self.record.containers {
            let call =
                |mount: &ContainerMount| words(["expect_volume", &one.name, &mount.target, &mount.source]);
            calls.extend(one.mounts.iter().filter(named).map(call));
        }
        calls.push(words(
            ["first_mount"].into_iter().chain(self.record.containers.iter().map(|one| one.name.as_str())),
        ));
        calls.extend(
            self.moves()
                .filter(|(.., place)| place.is_some())
                .map(|(_, top, _)| top)
                .chain(dumped)
                .map(owning),
        );
        for (saved, _, place) in self.moves().filter(|(saved, _, place)| {
            saved.volume.is_anonymous() && self.is_staged(&saved.volume.name, *place)
        }) {
            let (user, name) = (self.record.user_of(&saved.volume).zip(place), &saved.volume.name);
            calls.extend(user.map(|((container, target), place)| {
                words(["hand_over", name, &place.to_string_lossy(), &container.name, target])
            }));
        }
        calls
    }

    /// The call that compares the open variables of `container` with those that it had. Plans are shown and stored, so
    /// it names each value by a digest.
    fn expecting_variables(&self, container: &Container) -> Option<Vec<String>> {
        let digest = |name: &String| {
            let line = format!("{name}={}\n", container.environment.get(name)?.expose()?);
            (line.lines().count() == 1)
                .then(|| format!("{name}={}", sha256(format!("{}{line}", container.id).as_bytes())))
        };
        let digests: Vec<String> = self.record.open_variables.iter().filter_map(digest).collect();
        let record = format!("{DIRECTORY}/{FILE_NAME}");
        (!digests.is_empty())
            .then(|| [words(["expect_variables", &container.name, &container.id, &record]), digests].concat())
    }

    /// Whether the server in `container` will start without any data of this machine, so that none can be lost.
    fn is_new(&self, container: &str) -> bool {
        let is_empty =
            |path: PathBuf| path.read_dir().map_or(!path.exists(), |mut entries| entries.next().is_none());
        let own =
            self.record.containers.iter().filter(|one| one.name == container).flat_map(|one| &one.mounts);
        let volumes =
            own.flat_map(|mount| self.moves().filter(|(saved, ..)| saved.volume.name == mount.source));
        let dumped = self.record.dumped.iter().filter(|(name, _)| name == container).map(|(_, top)| top);
        let tops: Vec<&Top> = volumes.map(|(_, top, _)| top).chain(dumped).collect();
        !tops.is_empty() && tops.iter().all(|top| is_empty(self.place_of(&top.path)))
    }
}

fn leave_out(files: &mut Component, path: &Path) {
    files.exclude.push(literal_pattern(path));
    // No paths would mean all of them.
    if files.paths.iter().any(|own| !own.0.starts_with(path)) {
        files.paths.retain(|own| !own.0.starts_with(path));
    }
}

fn words<'w>(words: impl IntoIterator<Item = &'w str>) -> Vec<String> {
    words.into_iter().map(str::to_owned).collect()
}

/// The call that makes `network` if it is missing.
fn making(network: &ContainerNetwork) -> Vec<String> {
    let mut call = words(["network", &network.name, &format!("--driver={}", network.driver)]);
    for subnet in &network.subnets {
        call.extend(
            ["--subnet", "--gateway"]
                .iter()
                .zip(subnet.split(" via "))
                .map(|(option, value)| format!("{option}={value}")),
        );
    }
    call.extend(network.subnets.iter().any(|subnet| subnet.contains(':')).then(|| "--ipv6".to_owned()));
    call.extend(network.is_internal.then(|| "--internal".to_owned()));
    call.extend(network.options.iter().map(|(name, value)| format!("--opt={name}={value}")));
    call
}

/// The options for those of `services` that are named several times.
fn scales(services: &[&str]) -> BTreeSet<String> {
    let counted = services.iter().map(|name| (name, services.iter().filter(|other| *other == name).count()));
    counted.filter(|(_, count)| *count > 1).map(|(name, count)| format!("--scale={name}={count}")).collect()
}

/// The call of the compose `program` that finds the project as it was started.
fn command(record: &Record, directory: &Path, program: &[&str]) -> Vec<String> {
    let text = |path: &Path| path.display().to_string();
    let mut call = words(
        ["within", &text(directory)].into_iter().chain(program.iter().copied()).chain(["-p", &record.name]),
    );
    if record.compose_files.first().and_then(|file| file.parent()) != Some(directory) {
        call.extend(["--project-directory".into(), text(directory)]);
    }
    call.extend(record.compose_files.iter().flat_map(|file| ["-f".into(), text(file)]));
    call.extend(record.environment_files.iter().flat_map(|file| ["--env-file".into(), text(file)]));
    call
}
