//! Adds a project to the plan of a rescue: its volumes, files, containers, dumps and start, in this order.

use std::path::{Path, PathBuf};

use engine::crypto::digest::sha256;
use engine::repo::snapshot::Snapshot;
use machine::action::CommandLine;
use machine::container::record::{DIRECTORY, FILE_NAME};
use machine::model::containers::{Container, ContainerNetwork};

use crate::plan::file::model::{Component, PlanFile};
use crate::rescue::project::start::Start;
use crate::rescue::project::steps::{Steps, words};
use crate::rescue::project::{Project, STOP};

impl Project {
    /// Adds the project to `file`, in which the components of its snapshot `part` end with `suffix`. `inner` are the data
    /// of other projects in its folders.
    pub fn add(&self, file: &mut PlanFile, part: &Snapshot, suffix: &str, inner: &[PathBuf]) {
        let runtime = self.runtime.unwrap_or(self.record.runtime);
        let steps = Steps::new(&self.record, runtime, self.compose.clone(), "", self.is_awaited);
        let mut added = Vec::new();
        let last = if matches!(self.start, Start::Fill | Start::Replace) {
            let (name, others) = (format!("volumes{suffix}"), file.component.get(&format!("files{suffix}")));
            let mut needs = others.map(|files| files.needs.clone()).unwrap_or_default();
            needs.extend(self.awaiting(&steps, file, part, &needs));
            let title = format!("prepare the volumes of {}", self.record.name);
            let id = if self.is_stopped() { STOP } else { "create" };
            added.push((name.clone(), steps.component(id, title, self.preparing(&steps), needs)));
            self.places.add(&self.record, file, (suffix, &name), &mut added)
        } else {
            self.places.spare(file, suffix)
        };
        let (servers, loads, last) = self.place_dumps(file, part, suffix, last);
        if self.runtime.is_some() && self.can_start() && self.start != Start::Refuse {
            self.add_start(&steps, (suffix, inner), (servers, loads, last), &mut added);
        }
        for (name, component) in added {
            file.component.insert(name, Component { snapshot: Some(part.id.to_string()), ..component });
        }
    }

    /// Adds the step that starts a runtime which has just been installed, unless `file` has it; returns its name.
    fn awaiting(
        &self,
        steps: &Steps<'_>,
        file: &mut PlanFile,
        part: &Snapshot,
        needs: &[String],
    ) -> Option<String> {
        let name = self.is_awaited.then(|| format!("runtime-{}", self.record.runtime.program()))?;
        let title = format!("start {} with the restored settings", self.record.runtime.program());
        let step = steps.component("start", title, vec![steps.call(["restart_runtime"])], needs.to_vec());
        file.component
            .entry(name.clone())
            .or_insert(Component { snapshot: Some(part.id.to_string()), ..step });
        Some(name)
    }

    /// The commands that run before the files are restored. Images are fetched first, so nothing is stopped if that
    /// fails.
    fn preparing(&self, steps: &Steps<'_>) -> Vec<CommandLine> {
        let mut calls = Vec::new();
        if self.runtime.is_some() && self.start == Start::Replace {
            calls.extend(steps.fetching());
        }
        calls.push(steps.call(self.mark.call(self.start)));
        if self.runtime.is_none() {
            return calls;
        }
        for one in &self.present {
            if !self.keeps(one) {
                calls.push(steps.call(["remove", &one.id]));
            } else if self.start == Start::Replace {
                calls.push(steps.call(["stop", &one.id]));
            }
        }
        calls.extend(self.places.creating(&self.record).into_iter().map(|call| steps.call(call)));
        calls.extend(self.overrides.iter().map(|file| steps.call(["retire", &file.to_string_lossy()])));
        let replaced = self.replaced_servers();
        calls.extend(replaced.iter().map(|place| steps.call(["set_aside", place])));
        calls
    }

    /// The data directories that are recreated, because the snapshot has no usable file copy of them.
    fn replaced_servers(&self) -> Vec<String> {
        let dumped = self.record.dumped.iter().filter(|_| self.start == Start::Replace);
        let dumped = dumped.filter(|(_, top)| !self.places.has_server(&top.path));
        dumped.map(|(_, top)| self.places.place_of(&self.record, &top.path).display().to_string()).collect()
    }

    /// Directs the loads of `part` into the project. Returns the containers of its servers with their engines, the loads
    /// that the other services wait for, and `last` with those that the containers wait for.
    fn place_dumps<'p>(
        &'p self,
        file: &mut PlanFile,
        part: &'p Snapshot,
        suffix: &str,
        mut last: Vec<String>,
    ) -> (Vec<(&'p Container, &'p str)>, Vec<String>, Vec<String>) {
        let (mut servers, mut loads, files) = (Vec::new(), Vec::new(), last.clone());
        let place = |path: &Path| self.places.place_of(&self.record, path).display().to_string();
        file.component.retain(|name, load| {
            let is_own = name.starts_with("database-") && load.snapshot == Some(part.id.to_string());
            let mut dumps = part.attachments.iter().filter(|dump| is_own && load.only.contains(&dump.name));
            let Some((dump, engine)) = dumps.find_map(|dump| Some((dump, dump.engine()?))) else {
                return true;
            };
            let container =
                self.record.containers.iter().find(|one| dump.details.get("container") == Some(&one.name));
            let path = dump.details.get("path").filter(|_| engine.is_file()).map(Path::new);
            let data =
                self.record.dumped.iter().find(|(name, _)| dump.details.get("container") == Some(name));
            let data = data.filter(|_| engine.is_base_backup()).map(|(_, top)| top.path.as_path());
            if container.is_none() && !path.is_some_and(|path| self.record.saves(path)) {
                return true;
            }
            if path.or(data).is_some() {
                (load.file, load.to) = (path.map(place), data.map(place));
                load.needs.extend(files.iter().cloned());
                last.extend(matches!(self.start, Start::Fill | Start::Replace).then(|| name.clone()));
                return matches!(self.start, Start::Fill | Start::Replace);
            }
            if let Some(container) = container.filter(|_| self.runtime.is_some() && self.can_start()) {
                servers.push((container, engine.name()));
                load.needs.push(format!("servers{suffix}"));
                // The usual images make an empty database at their first start.
                if self.start == Start::Replace || self.places.is_new(&self.record, container) {
                    (load.method, load.restored) = (Some("replace".into()), Vec::new());
                    loads.push(name.clone());
                }
            }
            self.start != Start::Refuse
        });
        (servers, loads, last)
    }

    /// Adds the steps that create the containers, start the database `servers`, and start the rest after the `loads`.
    fn add_start(
        &self,
        steps: &Steps<'_>,
        (suffix, inner): (&str, &[PathBuf]),
        (servers, mut loads, mut last): (Vec<(&Container, &str)>, Vec<String>, Vec<String>),
        added: &mut Vec<(String, Component)>,
    ) {
        let (record, is_new) = (&self.record, self.start != Start::Leave);
        // A rescue goes on after a failed step, so each step that starts a container verifies it first.
        let expecting = |one: &Container| if is_new { steps.expecting(one) } else { Vec::new() };
        if is_new {
            // `--replace` has fetched the images before it stopped anything.
            let mut calls = if self.is_stopped() { Vec::new() } else { steps.fetching() };
            calls.extend(steps.tagging());
            calls.extend(record.networks.iter().map(|network| steps.call(making(network))));
            calls.extend(
                self.pins.iter().map(|(file, text)| steps.call(["mark", &file.to_string_lossy(), text])),
            );
            calls.extend(steps.creating());
            calls.extend(self.places.settling(record).into_iter().map(|call| steps.call(call)));
            calls.extend(self.places.giving_back(record, inner).map(|call| steps.call(call)));
            let (name, title) =
                (format!("containers{suffix}"), format!("create the containers of {}", record.name));
            added.push((
                name.clone(),
                steps.component("create", title, calls, std::mem::replace(&mut last, vec![name])),
            ));
        }
        if !servers.is_empty() {
            let calls =
                servers.iter().flat_map(|(one, engine)| [expecting(one), vec![steps.serving(one, engine)]]);
            let (name, title) =
                (format!("servers{suffix}"), format!("start the database servers of {}", record.name));
            let needs = std::mem::replace(&mut last, vec![name.clone()]);
            added.push((name, steps.component("start", title, calls.flatten().collect(), needs)));
        }
        let mut calls: Vec<_> = record.wanted().flat_map(expecting).collect();
        calls.push(steps.call(self.mark.call(Start::Leave)));
        calls.extend(steps.starting());
        calls.extend(
            record.containers.iter().filter_map(|one| Some(steps.call(self.expecting_variables(one)?))),
        );
        calls.extend(self.replaced_servers().iter().map(|place| steps.call(["drop_aside", place])));
        loads.extend(last);
        let title = format!("start the project {}", record.name);
        added.push((format!("project{suffix}"), steps.component("up", title, calls, loads)));
    }

    /// The call that compares the variables that the compose file leaves open in `container` with their recorded
    /// values. Plans are shown and stored, so it names each value by a digest.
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
