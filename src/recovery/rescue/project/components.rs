//! Adds a project to the plan of a rescue: its volumes, files, containers, dumps and start, in this order.

use std::path::{Path, PathBuf};

use engine::crypto::digest::sha256;
use engine::repo::snapshot::Snapshot;
use machine::action::CommandLine;
use machine::container::record::{DIRECTORY, FILE_NAME};
use machine::model::containers::{Container, ContainerNetwork};

use crate::plan::file::model::{ComponentSpec, PlanFile};
use crate::rescue::project::mode::ProjectMode;
use crate::rescue::project::steps::{ComposeCommands, to_argv};
use crate::rescue::project::{ProjectRescue, STOP};

impl ProjectRescue {
    /// Adds the project to `file`, in which the components of its snapshot `part` end with `suffix`. `inner` are the data
    /// of other projects in its folders.
    pub(crate) fn add(&self, file: &mut PlanFile, part: &Snapshot, suffix: &str, inner: &[PathBuf]) {
        let runtime = self.runtime.unwrap_or(self.record.runtime);
        let steps =
            ComposeCommands::new(&self.record, runtime, self.compose.clone(), "", self.is_runtime_pending);
        let mut added = Vec::new();
        let last = if matches!(self.start, ProjectMode::Restore | ProjectMode::Replace) {
            let (name, others) = (format!("volumes{suffix}"), file.component.get(&format!("files{suffix}")));
            let mut needs = others.map(|files| files.needs.clone()).unwrap_or_default();
            needs.extend(self.add_runtime_start(&steps, file, part, &needs));
            let title = format!("prepare the volumes of {}", self.record.name);
            let id = if self.is_stopped() { STOP } else { "create" };
            added.push((name.clone(), steps.component(id, title, self.prepare_commands(&steps), needs)));
            self.layout.add(&self.record, file, (suffix, &name), &mut added)
        } else {
            self.layout.exclude_project(file, suffix)
        };
        let (servers, loads, last) = self.route_dumps(file, part, suffix, last);
        if self.runtime.is_some() && self.can_start() && self.start != ProjectMode::Refuse {
            self.add_start(&steps, (suffix, inner), (servers, loads, last), &mut added);
        }
        for (name, component) in added {
            file.component.insert(name, ComponentSpec { snapshot: Some(part.id.to_string()), ..component });
        }
    }

    /// Adds the step that starts a runtime which has just been installed, unless `file` has it; returns its name.
    fn add_runtime_start(
        &self,
        steps: &ComposeCommands<'_>,
        file: &mut PlanFile,
        part: &Snapshot,
        needs: &[String],
    ) -> Option<String> {
        let name = self.is_runtime_pending.then(|| format!("runtime-{}", self.record.runtime.program()))?;
        let title = format!("start {} with the restored settings", self.record.runtime.program());
        let step = steps.component("start", title, vec![steps.call(["restart_runtime"])], needs.to_vec());
        file.component
            .entry(name.clone())
            .or_insert(ComponentSpec { snapshot: Some(part.id.to_string()), ..step });
        Some(name)
    }

    /// The commands that run before the files are restored. Images are fetched first, so nothing is stopped if that
    /// fails.
    fn prepare_commands(&self, steps: &ComposeCommands<'_>) -> Vec<CommandLine> {
        let mut calls = Vec::new();
        if self.runtime.is_some() && self.start == ProjectMode::Replace {
            calls.extend(steps.fetch_images());
        }
        calls.push(steps.call(self.marker.call(self.start)));
        if self.runtime.is_none() {
            return calls;
        }
        for one in &self.present {
            if !self.keeps(one) {
                calls.push(steps.call(["remove", &one.id]));
            } else if self.start == ProjectMode::Replace {
                calls.push(steps.call(["stop", &one.id]));
            }
        }
        calls.extend(self.layout.create_volume_calls(&self.record).into_iter().map(|call| steps.call(call)));
        calls.extend(self.overrides.iter().map(|file| steps.call(["retire", &file.to_string_lossy()])));
        let replaced = self.replaced_servers();
        calls.extend(replaced.iter().map(|place| steps.call(["set_aside", place])));
        calls
    }

    /// The data directories that are recreated, because the snapshot has no usable file copy of them.
    fn replaced_servers(&self) -> Vec<String> {
        let dumped = self.record.dumped.iter().filter(|_| self.start == ProjectMode::Replace);
        let dumped = dumped.filter(|(_, top)| !self.layout.has_server(&top.path));
        dumped
            .map(|(_, top)| self.layout.destination_of(&self.record, &top.path).display().to_string())
            .collect()
    }

    /// Redirects the dump loads of `part` to the project's containers. Returns the database containers with their engines,
    /// the loads that the other services depend on, and `last` plus the loads that creating the containers depends on.
    fn route_dumps<'p>(
        &'p self,
        file: &mut PlanFile,
        part: &'p Snapshot,
        suffix: &str,
        mut last: Vec<String>,
    ) -> (Vec<(&'p Container, &'p str)>, Vec<String>, Vec<String>) {
        let (mut servers, mut loads, files) = (Vec::new(), Vec::new(), last.clone());
        let place = |path: &Path| self.layout.destination_of(&self.record, path).display().to_string();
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
                last.extend(
                    matches!(self.start, ProjectMode::Restore | ProjectMode::Replace).then(|| name.clone()),
                );
                return matches!(self.start, ProjectMode::Restore | ProjectMode::Replace);
            }
            if let Some(container) = container.filter(|_| self.runtime.is_some() && self.can_start()) {
                servers.push((container, engine.name()));
                load.needs.push(format!("servers{suffix}"));
                // The standard images create an empty database on first start.
                if self.start == ProjectMode::Replace || self.layout.is_new(&self.record, container) {
                    (load.method, load.restored) = (Some("replace".into()), Vec::new());
                    loads.push(name.clone());
                }
            }
            self.start != ProjectMode::Refuse
        });
        (servers, loads, last)
    }

    /// Adds the steps that create the containers, start the database `servers`, and start the rest after the `loads`.
    fn add_start(
        &self,
        steps: &ComposeCommands<'_>,
        (suffix, inner): (&str, &[PathBuf]),
        (servers, mut loads, mut last): (Vec<(&Container, &str)>, Vec<String>, Vec<String>),
        added: &mut Vec<(String, ComponentSpec)>,
    ) {
        let (record, is_new) = (&self.record, self.start != ProjectMode::Keep);
        // A rescue goes on after a failed step, so each step that starts a container verifies it first.
        let expecting = |one: &Container| if is_new { steps.verify_container(one) } else { Vec::new() };
        if is_new {
            // `--replace` has fetched the images before it stopped anything.
            let mut calls = if self.is_stopped() { Vec::new() } else { steps.fetch_images() };
            calls.extend(steps.tag_images());
            calls.extend(record.networks.iter().map(|network| steps.call(create_network_call(network))));
            calls.extend(
                self.pins.iter().map(|(file, text)| steps.call(["mark", &file.to_string_lossy(), text])),
            );
            calls.extend(steps.create_containers());
            calls.extend(self.layout.post_create_calls(record).into_iter().map(|call| steps.call(call)));
            calls.extend(self.layout.restore_owner_call(record, inner).map(|call| steps.call(call)));
            let (name, title) =
                (format!("containers{suffix}"), format!("create the containers of {}", record.name));
            added.push((
                name.clone(),
                steps.component("create", title, calls, std::mem::replace(&mut last, vec![name])),
            ));
        }
        if !servers.is_empty() {
            let calls = servers
                .iter()
                .flat_map(|(one, engine)| [expecting(one), vec![steps.start_server(one, engine)]]);
            let (name, title) =
                (format!("servers{suffix}"), format!("start the database servers of {}", record.name));
            let needs = std::mem::replace(&mut last, vec![name.clone()]);
            added.push((name, steps.component("start", title, calls.flatten().collect(), needs)));
        }
        let mut calls: Vec<_> = record.containers_to_start().flat_map(expecting).collect();
        calls.push(steps.call(self.marker.call(ProjectMode::Keep)));
        calls.extend(steps.start_services());
        calls.extend(
            record.containers.iter().filter_map(|one| Some(steps.call(self.check_variables_call(one)?))),
        );
        calls.extend(self.replaced_servers().iter().map(|place| steps.call(["drop_aside", place])));
        loads.extend(last);
        let title = format!("start the project {}", record.name);
        added.push((format!("project{suffix}"), steps.component("up", title, calls, loads)));
    }

    /// The call that compares the variables that the compose file leaves open in `container` with their recorded
    /// values. Plans are shown and stored, so it names each value by a digest.
    fn check_variables_call(&self, container: &Container) -> Option<Vec<String>> {
        let digest = |name: &String| {
            let line = format!("{name}={}\n", container.environment.get(name)?.expose()?);
            (line.lines().count() == 1)
                .then(|| format!("{name}={}", sha256(format!("{}{line}", container.id).as_bytes())))
        };
        let digests: Vec<String> = self.record.open_variables.iter().filter_map(digest).collect();
        let record = format!("{DIRECTORY}/{FILE_NAME}");
        (!digests.is_empty()).then(|| {
            [to_argv(["expect_variables", &container.name, &container.id, &record]), digests].concat()
        })
    }
}

/// The call that creates `network` if it is missing.
fn create_network_call(network: &ContainerNetwork) -> Vec<String> {
    let mut call = to_argv(["network", &network.name, &format!("--driver={}", network.driver)]);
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
